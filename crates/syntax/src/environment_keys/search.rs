//! Finds the marks that match no key of some contents.

use std::collections::{BTreeMap, BTreeSet};

use super::{Content, Marks, may_have_marks, path};
use crate::outline::Outline;

/// Maximum number of keys that are suggested for one mark.
const SUGGESTIONS_MAX: usize = 10;

/// A search for the keys of new marks.
#[derive(Debug)]
pub struct MarkSearch {
    /// The marks that have not matched a key yet.
    unmatched: Marks,
    /// Each of them after `*.`.
    endings: Marks,
    /// By mark, the full keys that end with it.
    suggestions: BTreeMap<String, BTreeSet<String>>,
}

impl MarkSearch {
    /// Starts a search.
    pub fn new(marks: Marks) -> MarkSearch {
        MarkSearch {
            endings: Marks::new(marks.names().map(|mark| format!("*.{mark}"))),
            unmatched: marks,
            suggestions: BTreeMap::new(),
        }
    }

    /// Whether every mark has matched a key.
    pub fn is_complete(&self) -> bool {
        self.unmatched.is_empty()
    }

    /// Searches a content. One that cannot be parsed has no keys.
    pub fn visit(&mut self, content: Content<'_>) {
        let format = content
            .format
            .filter(|_| !content.is_encrypted && may_have_marks(content, &self.unmatched));
        let Some(Ok(outline)) = format.map(|format| Outline::parse(format, content.text)) else {
            return;
        };

        let mut matched = BTreeSet::new();
        for key in outline.values.iter().map(|value| &*value.key.path) {
            matched.extend(self.unmatched.matching(key));
            for ending in self.endings.matching(key) {
                let suggestions = self
                    .suggestions
                    .entry(ending["*.".len()..].to_owned())
                    .or_default();
                if suggestions.len() < SUGGESTIONS_MAX {
                    let mut prefixes = path::prefixes(key).map(|(prefix, _)| prefix);
                    let full_key = prefixes.find(|prefix| self.endings.matching(prefix).contains(&ending));
                    suggestions.extend(full_key.map(path::with_any_index));
                }
            }
        }
        if !matched.is_empty() {
            self.unmatched = Marks::new(self.unmatched.names().filter(|mark| !matched.contains(mark)));
        }
    }

    /// The marks that have matched no key, each with some full keys that end with it.
    pub fn into_unmatched(mut self) -> Vec<(String, Vec<String>)> {
        let unmatched = self.unmatched.names().map(|mark| {
            let suggestions = self.suggestions.remove(mark).unwrap_or_default();
            (mark.to_owned(), Vec::from_iter(suggestions))
        });
        unmatched.collect()
    }
}
