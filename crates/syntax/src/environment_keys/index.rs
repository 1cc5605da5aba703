//! The keys of one content, indexed for lookups. Most keys are not marked, so they are indexed only on demand.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use super::Marks;
use super::items::List;
use super::path::{self, Step};
use crate::Format;
use crate::hash::HashMap;
use crate::outline::{Key, Node, Outline, Value};

/// A content whose values have been compared with the marks.
pub(super) struct MarkedOutline<'a> {
    pub(super) outline: Outline<'a>,
    /// The marks that cover any of its values.
    pub(super) matched_marks: BTreeSet<&'a str>,
    /// For each value, whether it is marked.
    are_marked: Vec<bool>,
}

impl<'a> MarkedOutline<'a> {
    pub(super) fn new(outline: Outline<'a>, marks: &'a Marks) -> MarkedOutline<'a> {
        let mut matched_marks = BTreeSet::new();
        let mut are_marked = Vec::with_capacity(outline.values.len());
        for value in &outline.values {
            let matching = marks.matching(&value.key.path);
            are_marked.push(!matching.is_empty());
            matched_marks.extend(matching);
        }
        MarkedOutline {
            outline,
            matched_marks,
            are_marked,
        }
    }

    /// Each value, and whether it is marked.
    pub(super) fn values(&self) -> impl Iterator<Item = (&Value, bool)> {
        self.outline.values.iter().zip(self.are_marked.iter().copied())
    }
}

pub(super) struct KeyIndex<'a> {
    pub(super) outline: &'a Outline<'a>,
    pub(super) marked: Vec<&'a Value>,
    pub(super) unmarked: Vec<&'a Value>,
    /// The documents that have values.
    pub(super) documents: BTreeMap<usize, Document<'a>>,
    /// The text of each marked value, by its document and path.
    texts: HashMap<(usize, &'a str), &'a str>,
    /// Each key that has marked values or is one, with its document and what follows it.
    prefixes: BTreeSet<(usize, &'a str, Step)>,
    lists: OnceCell<HashMap<(usize, &'a str), List<'a>>>,
    nodes: OnceCell<HashMap<&'a Key, usize>>,
}

/// What identifies a document.
#[derive(Default)]
pub(super) struct Document<'a> {
    /// The values that select when Spring Boot uses it; `None` for a marked one.
    pub(super) condition: Vec<Option<&'a str>>,
    pub(super) unmarked_keys: Vec<&'a str>,
}

impl<'a> KeyIndex<'a> {
    pub(super) fn new(content: &'a MarkedOutline<'a>, whole_lists: &BTreeSet<&str>) -> KeyIndex<'a> {
        let mut index = KeyIndex {
            outline: &content.outline,
            marked: Vec::new(),
            unmarked: Vec::new(),
            documents: BTreeMap::new(),
            texts: HashMap::default(),
            prefixes: BTreeSet::new(),
            lists: OnceCell::new(),
            nodes: OnceCell::new(),
        };
        for (value, is_marked) in content.values() {
            index.add(value, is_marked || whole_lists.contains(&*value.key.path));
        }
        index
    }

    fn add(&mut self, value: &'a Value, is_marked: bool) {
        let number = value.key.document;
        let key = &*value.key.path;
        let document = self.documents.entry(number).or_default();
        let is_condition = key.starts_with("spring.config.activate.")
            || key == "spring.profiles"
            || key.starts_with("spring.profiles[");
        if is_condition {
            document.condition.push((!is_marked).then(|| value.unquoted()));
        }
        if !is_marked {
            document.unmarked_keys.push(key);
            self.unmarked.push(value);
            return;
        }

        self.marked.push(value);
        if !value.is_tag {
            self.texts.insert((number, key), &value.text);
            self.prefixes
                .extend(path::prefixes(key).map(|(prefix, step)| (number, prefix, step)));
        }
    }

    /// Whether a marked key has a value of its own.
    pub(super) fn has_value(&self, key: &Key) -> bool {
        self.texts.contains_key(&(key.document, &*key.path))
    }

    /// Whether a marked key has fields.
    pub(super) fn has_fields_below(&self, key: &Key) -> bool {
        self.has(key.document, &key.path, Step::Field)
    }

    /// Whether a marked key is a map that has no fields yet.
    pub(super) fn is_empty_map(&self, document: usize, key: &str) -> bool {
        let text = self.texts.get(&(document, key));
        self.is_nested() && text.is_some_and(|text| matches!(*text, "" | "{}" | "~" | "null"))
    }

    /// In properties, `a` and `a.b` are unrelated values.
    pub(super) fn is_nested(&self) -> bool {
        self.outline.format != Format::Properties
    }

    /// Whether the key of a marked value starts with `key`, followed by `step`.
    pub(super) fn has(&self, document: usize, key: &str, step: Step) -> bool {
        self.prefixes.contains(&(document, key, step))
    }

    /// Whether a key is that of a marked value, or above one.
    pub(super) fn has_values_within(&self, document: usize, key: &str) -> bool {
        let prefixes: &BTreeSet<(usize, &str, Step)> = &self.prefixes;
        let next = prefixes.range((document, key, Step::Field)..).next();
        next.is_some_and(|next| next.0 == document && next.1 == key)
    }

    /// The items of a list; empty if there is no such list.
    pub(super) fn list<'s>(&'s self, document: usize, key: &'s str) -> &'s List<'s> {
        const NO_ITEMS: &List<'static> = &List::new();
        let lists: &HashMap<(usize, &str), List<'s>> = self.lists.get_or_init(|| self.collect_lists());
        lists.get(&(document, key)).unwrap_or(NO_ITEMS)
    }

    /// The number of the node with a key.
    pub(super) fn node_number(&self, key: &Key) -> Option<usize> {
        let nodes = self.outline.nodes.iter();
        let numbers = self
            .nodes
            .get_or_init(|| nodes.map(|node| &node.key).zip(0..).collect());
        numbers.get(key).copied()
    }

    pub(super) fn node(&self, key: &Key) -> Option<&'a Node> {
        Some(&self.outline.nodes[self.node_number(key)?])
    }

    fn collect_lists(&self) -> HashMap<(usize, &'a str), List<'a>> {
        let mut lists: HashMap<_, List<'a>> = HashMap::default();
        for (values, is_marked) in [(&self.marked, true), (&self.unmarked, false)] {
            for value in values {
                let key = &*value.key.path;
                for (brackets, index) in path::indexes(key) {
                    let list = lists.entry((value.key.document, &key[..brackets.start]));
                    let item = list.or_default().entry(index).or_default();
                    if !is_marked {
                        item.push((&key[brackets.end..], value.unquoted()));
                    }
                }
            }
        }
        lists
    }
}
