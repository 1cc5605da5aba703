//! The patterns that select keys.

use std::collections::{BTreeMap, BTreeSet};

use super::path;
use crate::outline::properties::unescape;

/// Stands for `[*]` in the canonical form of a mark.
const ANY_ITEM: u8 = 0;

/// A set of marks. A mark covers a key and everything below it, in every spelling that Spring treats as the same key.
/// `[*]` stands for any list item, and `*` for any text.
#[derive(Clone, Debug, Default)]
pub struct Marks {
    /// The marks as users wrote them.
    names: BTreeSet<String>,
    /// Each canonical form without a wildcard, with its marks.
    literals: BTreeMap<String, Vec<String>>,
    /// The different lengths of `literals`, in ascending order. A key is looked up only where one of them ends.
    literal_lengths: Vec<usize>,
    /// Each canonical form with a wildcard, with its mark.
    patterns: Vec<(String, String)>,
}

impl Marks {
    /// Creates a set. A mark may have the escape sequences of a properties file.
    pub fn new(marks: impl IntoIterator<Item = impl Into<String>>) -> Marks {
        Marks::from_names(marks.into_iter().map(Into::into).collect())
    }

    fn from_names(names: BTreeSet<String>) -> Marks {
        let any_item = format!("[{}]", char::from(ANY_ITEM));
        let mut marks = Marks::default();
        for name in &names {
            for spelling in BTreeSet::from([name.as_str(), &unescape(name)]) {
                let canonical = path::canonical(&spelling.replace("[*]", &any_item));
                if spelling.contains('*') {
                    marks.patterns.push((canonical, name.clone()));
                } else {
                    marks.literals.entry(canonical).or_default().push(name.clone());
                }
            }
        }
        let lengths = BTreeSet::from_iter(marks.literals.keys().map(String::len));
        marks.literal_lengths = Vec::from_iter(lengths);
        Marks { names, ..marks }
    }

    /// All marks, sorted.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.names.iter().map(String::as_str)
    }

    /// Whether a key is marked, or below a marked key.
    pub fn covers(&self, key: &str) -> bool {
        !self.matching(key).is_empty()
    }

    /// Whether there are no marks.
    pub fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// The marks that cover a key.
    pub(super) fn matching(&self, key: &str) -> Vec<&str> {
        let canonical = path::canonical(key);
        let mut found = Vec::new();
        for &end in self
            .literal_lengths
            .iter()
            .take_while(|end| **end <= canonical.len())
        {
            if matches!(canonical.as_bytes().get(end), None | Some(b'.'))
                && let Some(names) = self.literals.get(&canonical[..end])
            {
                found.extend(names.iter().map(String::as_str));
            }
        }

        let has_named_items = !self.patterns.is_empty() && path::has_name_in_brackets(key);
        for (pattern, name) in &self.patterns {
            if pattern_covers(pattern.as_bytes(), canonical.as_bytes(), has_named_items) {
                found.push(name);
            }
        }
        found
    }

    /// The marks all of whose words occur in a text. Without parsing the text, no other mark can be ruled out.
    pub(super) fn mentioned_in(&self, text: &str) -> impl Iterator<Item = &str> + use<'_> {
        let text = path::canonical(text);
        let literals = self.literals.iter();
        let literals =
            literals.flat_map(|(canonical, names)| names.iter().map(move |name| (canonical, name)));
        let patterns = self.patterns.iter().map(|(canonical, name)| (canonical, name));
        let is_index = |word: &str| word.bytes().all(|byte| byte.is_ascii_digit());
        let mentioned = literals.chain(patterns).filter(move |(canonical, _)| {
            let mut words = canonical.split(['.', '*', char::from(ANY_ITEM)]);
            words.all(|word| is_index(word) || text.contains(word))
        });
        mentioned.map(|(_, name)| name.as_str())
    }
}

/// Compares canonical forms. They do not show where a name in brackets ends, so `[*]` is any text if the key has one.
fn pattern_covers(pattern: &[u8], key: &[u8], has_named_items: bool) -> bool {
    let mut pattern_rest = pattern;
    let mut key_rest = key;
    // What follows the last `*`, in the pattern and in the key.
    let mut after_wildcard = None;
    loop {
        match (pattern_rest, key_rest) {
            ([], [] | [b'.', ..]) => return true,
            ([first, rest @ ..], _) if *first == b'*' || (*first == ANY_ITEM && has_named_items) => {
                pattern_rest = rest;
                after_wildcard = Some((pattern_rest, key_rest));
            }
            ([ANY_ITEM, rest @ ..], [b'0'..=b'9', ..]) => {
                let digits = key_rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
                pattern_rest = rest;
                key_rest = &key_rest[digits..];
            }
            ([expected, rest @ ..], [found, unread @ ..]) if expected == found => {
                pattern_rest = rest;
                key_rest = unread;
            }
            _ => {
                // The wildcard takes one more byte, and then all up to the next one that can follow it.
                let Some((rest, [_, unread @ ..])) = after_wildcard else {
                    return false;
                };
                let next = rest.first().copied().unwrap_or(b'.');
                let skipped = unread.iter().position(|byte| *byte == next || next == ANY_ITEM);
                pattern_rest = rest;
                key_rest = &unread[skipped.unwrap_or(unread.len())..];
                after_wildcard = Some((pattern_rest, key_rest));
            }
        }
    }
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
            ("db.jdbc-url", "DB.jdbcUrl", true),
            ("*.jdbcUrl", "db.jdbc_url", true),
            ("db.url", "db_url", false),
            ("shards[0].url", "shards.0.url", true),
            ("shards[*].url", "shards.0.url", true),
            ("shards[*]", "shards.0a", false),
            ("urls[a.b]", "urls.[a.b]", true),
            ("urls.a", "urls[a]", true),
            ("urls[*]", "urls[a.b]", true),
            ("[*].count", "[3].count", true),
            ("routes[*].uri", "routes[*].uri", true),
        ];
        for (mark, key, expected) in cases {
            assert_eq!(Marks::new([mark]).covers(key), expected, "{mark} {key}");
        }
    }
}
