//! The patterns that select keys.

use std::collections::{BTreeSet, HashMap};

use super::path;
use crate::outline::properties::unescape;

/// A set of marks. A mark covers a key and everything below it. `[*]` stands for any list item, and `*` for any text.
#[derive(Clone, Debug, Default)]
pub struct Marks {
    /// The marks as users wrote them.
    names: BTreeSet<String>,
    /// Each spelling without a wildcard, with its mark.
    literals: HashMap<String, String>,
    /// Each spelling with a wildcard, with its mark.
    patterns: Vec<(String, String)>,
}

impl Marks {
    /// Creates a set. A mark may have the escape sequences of a properties file.
    pub fn new(marks: impl IntoIterator<Item = impl Into<String>>) -> Marks {
        let names = BTreeSet::from_iter(marks.into_iter().map(Into::into));
        let mut marks = Marks::default();
        for name in &names {
            for spelling in BTreeSet::from([name.clone(), unescape(name)]) {
                if spelling.contains('*') {
                    marks.patterns.push((spelling, name.clone()));
                } else {
                    marks.literals.insert(spelling, name.clone());
                }
            }
        }
        Marks { names, ..marks }
    }

    /// All marks, sorted.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.names.iter().map(String::as_str)
    }

    /// Whether a key is marked, or below a marked key.
    pub fn covers(&self, key: &str) -> bool {
        self.matching(key).next().is_some()
    }

    /// Whether the set has exactly this mark.
    pub(super) fn has(&self, mark: &str) -> bool {
        self.names.contains(mark)
    }

    /// The marks that cover a key.
    pub(super) fn matching<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a str> {
        let literals = path::prefixes(key).filter_map(|(prefix, _)| self.literals.get(prefix));
        let patterns = self
            .patterns
            .iter()
            .filter(|(pattern, _)| pattern_covers(pattern, key));
        literals.chain(patterns.map(|(_, name)| name)).map(String::as_str)
    }

    /// The marks all of whose words occur in a text. Without parsing the text, no other mark can be ruled out.
    pub(super) fn mentioned_in<'a>(&'a self, text: &'a str) -> impl Iterator<Item = &'a str> {
        let literals = self.literals.iter();
        let patterns = self.patterns.iter().map(|(pattern, name)| (pattern, name));
        let is_index = |word: &str| word.bytes().all(|byte| byte.is_ascii_digit());
        let mentioned = literals.chain(patterns).filter(move |(spelling, _)| {
            let mut words = spelling.split(['.', '*', '[', ']']);
            words.all(|word| is_index(word) || text.contains(word))
        });
        mentioned.map(|(_, name)| name.as_str())
    }

    /// Marks one more key, in which `*` is no wildcard.
    pub(super) fn add_literal(&mut self, key: &str) {
        self.literals.insert(key.to_owned(), key.to_owned());
    }
}

fn pattern_covers(pattern: &str, key: &str) -> bool {
    let mut parts = pattern.split('*');
    let first = parts.next().unwrap_or_default();
    if !key.starts_with(first) {
        return false;
    }

    // The positions in the key at which the pattern so far can end, in ascending order.
    let key = key.as_bytes();
    let mut ends = vec![first.len()];
    for part in parts.map(str::as_bytes) {
        let Some(&earliest) = ends.first() else {
            return false;
        };
        let mut previous_ends = ends.iter().peekable();
        let mut next_ends = Vec::new();
        let mut is_reachable = false;
        for at in earliest..=key.len() {
            is_reachable |= previous_ends.next_if_eq(&&at).is_some();
            if is_reachable && key[at..].starts_with(part) {
                next_ends.push(at + part.len());
            }
            // A wildcard in brackets does not extend beyond them.
            if part.starts_with(b"]") && key.get(at) == Some(&b']') {
                is_reachable = false;
            }
        }
        ends = next_ends;
    }
    ends.iter()
        .any(|end| matches!(key.get(*end), None | Some(b'.' | b'[')))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mark_covers_its_key_and_keys_below() {
        let cases = [
            ("db", "db", true),
            ("db", "db.url", true),
            ("db", "db[0]", true),
            ("db", "dbs", false),
            ("db.url", "db", false),
            ("*.host", "sms.primary.host", true),
            ("*.host", "sms.hostname", false),
            ("routes[*].uri", "routes[12].uri", true),
            ("routes[*].uri", "routes[1].filters[0].uri", false),
            ("a\\:b", "a:b", true),
            ("*", "任何.key", true),
        ];
        for (mark, key, expected) in cases {
            assert_eq!(Marks::new([mark]).covers(key), expected, "{mark} {key}");
        }
    }
}
