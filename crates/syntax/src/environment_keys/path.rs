//! The parts of a key such as `routes[0].uri`.

use std::iter;
use std::ops::Range;

/// What follows a prefix of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Step {
    Field,
    Item,
    End,
}

/// The form in which all spellings of a key are equal, as in Spring: in lower case, without `-` and `_`, and with dots
/// instead of brackets.
pub(super) fn canonical(key: &str) -> String {
    let mut bytes = key.as_bytes().to_ascii_lowercase();
    let mut length = 0;
    for at in 0..bytes.len() {
        let mut byte = bytes[at];
        // One comparison rules out letters, which are most of a key.
        if byte < b'a' {
            match byte {
                b'-' | b'_' | b']' => continue,
                b'[' if length == 0 || bytes[length - 1] == b'.' => continue,
                b'[' => byte = b'.',
                _ => {}
            }
        }
        bytes[length] = byte;
        length += 1;
    }
    bytes.truncate(length);
    String::from_utf8(bytes).expect("only ASCII was changed")
}

/// The keys above a key, outermost first, and then the key itself.
pub(super) fn prefixes(key: &str) -> impl Iterator<Item = (&str, Step)> {
    let separators = key
        .bytes()
        .enumerate()
        .filter(|(_, byte)| matches!(byte, b'.' | b'['));
    let parents = separators.map(|(at, _)| {
        let step = match leading_index(&key[at..]) {
            Some(_) => Step::Item,
            None => Step::Field,
        };
        (&key[..at], step)
    });
    parents.chain([(key, Step::End)])
}

/// The list indexes of a key, each with the place of its brackets.
pub(super) fn indexes(key: &str) -> impl Iterator<Item = (Range<usize>, usize)> {
    key.match_indices('[').filter_map(|(at, _)| {
        let (index, length) = leading_index(&key[at..])?;
        Some((at..at + length, index))
    })
}

/// Replaces the list indexes of a key, as far as there are replacements.
pub(super) fn with_indexes(key: &str, mut replacements: impl Iterator<Item = usize>) -> String {
    replace_indexes(key, &mut || Some(format!("[{}]", replacements.next()?)))
}

/// Replaces all list indexes of a key with `[*]`.
pub(super) fn with_any_index(key: &str) -> String {
    replace_indexes(key, &mut || Some("[*]".to_owned()))
}

fn replace_indexes(key: &str, replacement: &mut dyn FnMut() -> Option<String>) -> String {
    let mut result = String::new();
    let mut copied = 0;
    for ((brackets, _), replacement) in indexes(key).zip(iter::from_fn(replacement)) {
        result.push_str(&key[copied..brackets.start]);
        result.push_str(&replacement);
        copied = brackets.end;
    }
    result + &key[copied..]
}

/// Whether a key has brackets around something other than a list index, as `urls[a.b]` does.
pub(super) fn has_name_in_brackets(key: &str) -> bool {
    key.match_indices('[')
        .any(|(at, _)| leading_index(&key[at..]).is_none())
}

/// The number in a leading `[12]`, and the length of that text.
fn leading_index(text: &str) -> Option<(usize, usize)> {
    let rest = text.strip_prefix('[')?;
    let digits = &rest[..rest.bytes().take_while(u8::is_ascii_digit).count()];
    let is_index = rest[digits.len()..].starts_with(']') && (digits == "0" || !digits.starts_with('0'));
    is_index.then_some((digits.parse().ok()?, digits.len() + "[]".len()))
}
