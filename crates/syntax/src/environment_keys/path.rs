//! The parts of a key such as `routes[0].uri`.

use std::ops::Range;

/// What follows a prefix of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Step {
    Field,
    Item,
    End,
}

/// The keys above a key, outermost first, and then the key itself.
pub(super) fn prefixes(key: &str) -> impl Iterator<Item = (&str, Step)> {
    let parents = key.match_indices(['.', '[']).map(|(at, _)| {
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
pub(super) fn with_indexes(key: &str, replacements: impl Iterator<Item = usize>) -> String {
    let mut result = String::new();
    let mut copied = 0;
    for ((brackets, _), index) in indexes(key).zip(replacements) {
        result.push_str(&key[copied..brackets.start]);
        result.push_str(&format!("[{index}]"));
        copied = brackets.end;
    }
    result + &key[copied..]
}

/// The number in a leading `[12]`, and the length of that text.
fn leading_index(text: &str) -> Option<(usize, usize)> {
    let rest = text.strip_prefix('[')?;
    let digits = &rest[..rest.bytes().take_while(u8::is_ascii_digit).count()];
    let is_index = rest[digits.len()..].starts_with(']') && (digits == "0" || !digits.starts_with('0'));
    is_index.then_some((digits.parse().ok()?, digits.len() + "[]".len()))
}
