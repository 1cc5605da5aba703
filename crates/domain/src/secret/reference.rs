//! Finds and replaces `${rnacos.secret.NAME}` in the content of a config.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::LazyLock;

use memchr::memmem::Finder;

use super::{Escape, NAME_LENGTH_MAX, is_name_byte};

/// The start of a secret reference. The secret name, an optional escape and `}` follow.
pub const PREFIX: &str = "${rnacos.secret.";

/// The text that replaces secret references for the syntax check. It is valid in every supported format, both inside
/// and outside of quotes.
const PLACEHOLDER: &[u8] = b"true";

static PREFIX_FINDER: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(PREFIX));

/// A secret reference in the content of a config.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reference<'a> {
    /// Name of the secret.
    pub name: &'a str,
    /// How the value is written.
    pub escape: Escape,
    /// Position of the entire reference, in bytes.
    pub range: Range<usize>,
}

/// [`PREFIX`] without a valid name and a closing brace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid secret reference in line {line}: expected ${{rnacos.secret.NAME}}, without a default value; `|json`, `|properties` or `|xml` may follow the name"
)]
pub struct InvalidReference {
    /// Line number, starting at 1.
    pub line: usize,
}

/// Whether the content contains a secret reference, valid or not.
pub fn is_in(content: &[u8]) -> bool {
    PREFIX_FINDER.find(content).is_some()
}

/// The valid secret references, in order.
pub fn find_all(content: &[u8]) -> impl Iterator<Item = Reference<'_>> {
    PREFIX_FINDER
        .find_iter(content)
        .filter_map(|start| parse_at(content, start))
}

/// The names of the secrets that the content refers to.
///
/// # Errors
/// A reference is invalid. It would reach applications unresolved.
pub fn names(content: &[u8]) -> Result<BTreeSet<&str>, InvalidReference> {
    let name_at = |start| match parse_at(content, start) {
        Some(reference) => Ok(reference.name),
        None => Err(InvalidReference {
            line: 1 + content.iter().take(start).filter(|byte| **byte == b'\n').count(),
        }),
    };
    PREFIX_FINDER.find_iter(content).map(name_at).collect()
}

fn parse_at(content: &[u8], start: usize) -> Option<Reference<'_>> {
    let rest = content.get(start + PREFIX.len()..)?;
    let length = rest
        .iter()
        .take(NAME_LENGTH_MAX + 1)
        .position(|byte| !is_name_byte(*byte))?;
    let (name, rest) = rest.split_at(length);
    let escape = Escape::ALL
        .into_iter()
        .find(|it| rest.starts_with(it.suffix().as_bytes()))?;
    (length > 0).then_some(Reference {
        escape,
        name: std::str::from_utf8(name).ok()?,
        range: start..start + PREFIX.len() + length + escape.suffix().len(),
    })
}

/// The maximum size of the content after each secret reference is replaced by a value of `value_len` bytes.
pub fn resolved_len(content: &[u8], value_len: impl Fn(&str) -> usize) -> usize {
    let references = find_all(content);
    references.fold(content.len(), |size, found| {
        size - found.range.len() + found.escape.len_max(value_len(found.name))
    })
}

/// Replaces each secret reference with its value, in one pass: references inside values are not resolved. A reference
/// without a value becomes a placeholder of the same length, so that a syntax check reports the right line and column.
pub fn replace<'v>(content: &[u8], value: impl Fn(&str) -> Option<&'v [u8]>) -> Vec<u8> {
    let length = |name: &str| value(name).map_or(PREFIX.len() + name.len() + 1, <[u8]>::len);
    // The buffer must not grow, because a reallocation would leave a copy of the secret values in freed memory.
    let mut resolved = Vec::with_capacity(resolved_len(content, length));
    let mut copied = 0;
    for Reference { name, escape, range } in find_all(content) {
        resolved.extend_from_slice(content.get(copied..range.start).unwrap_or_default());
        match value(name) {
            Some(value) => escape.append(value, &mut resolved),
            None => resolved.extend(
                PLACEHOLDER
                    .iter()
                    .chain(std::iter::repeat(&b' '))
                    .take(range.len()),
            ),
        }
        copied = range.end;
    }
    resolved.extend_from_slice(content.get(copied..).unwrap_or_default());
    resolved
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::seq::IndexedRandom;
    use rand::{RngExt, SeedableRng};

    use super::*;

    #[test]
    fn invalid_reference_reports_its_line() {
        let long = format!("{}}}", "a".repeat(NAME_LENGTH_MAX + 1));
        for rest in ["}", "a", "a:default}", "a b}", "${env}}", "ä}", &long] {
            let content = format!("a: {PREFIX}ok}}\nb: {PREFIX}{rest}");
            assert_eq!(
                names(content.as_bytes()),
                Err(InvalidReference { line: 2 }),
                "{rest}"
            );
        }
        let longest = "a".repeat(NAME_LENGTH_MAX);
        assert_eq!(
            names(format!("{PREFIX}{longest}}}").as_bytes()),
            Ok([&*longest].into())
        );
    }

    /// Builds random content from text and secret references, together with its expected resolved form, and compares.
    #[test]
    fn random_content_resolves_in_one_pass() {
        let texts = [
            "$",
            "${",
            "}",
            "\n",
            "ä",
            "rnacos-secret.a}",
            "${rnacos.secret}",
            "${other}",
        ];
        let values = [("a", "${rnacos.secret.b.1}"), ("b.1", "p\"w\n"), ("C_-", "")];
        for seed in 0..2_000 {
            let mut random = StdRng::seed_from_u64(seed);
            let mut content = String::new();
            let mut expected = String::new();
            let mut used = BTreeSet::new();
            for _ in 0..random.random_range(0..12) {
                if random.random_bool(0.4) {
                    let (name, value) = values.choose(&mut random).unwrap();
                    content.push_str(&format!("{PREFIX}{name}}}"));
                    expected.push_str(value);
                    used.insert(*name);
                } else {
                    let text = texts.choose(&mut random).unwrap();
                    content.push_str(text);
                    expected.push_str(text);
                }
            }
            let content = content.as_bytes();
            let value = |name: &str| {
                values
                    .iter()
                    .find(|one| one.0 == name)
                    .map(|one| one.1.as_bytes())
            };
            assert_eq!(is_in(content), !used.is_empty(), "seed {seed}");
            assert_eq!(names(content), Ok(used), "seed {seed}");
            assert_eq!(replace(content, value), expected.as_bytes(), "seed {seed}");
            assert_eq!(
                resolved_len(content, |name| value(name).unwrap().len()),
                expected.len(),
                "seed {seed}"
            );
            let masked = replace(content, |_| None);
            assert!(masked.len() == content.len() && !is_in(&masked), "seed {seed}");
        }
    }
}
