//! Finds the key of one content that means the same as a key of another. A position is no identity, because list items
//! and documents can be inserted and moved.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use super::index::{KeyIndex, MarkedOutline};
use super::items::{Pairs, pair_items};
use super::path::{self, Step};
use super::{Marks, Side};
use crate::hash::HashMap;
use crate::outline::{Key, Node, Shape};

/// The source and the target of a merge.
pub(super) struct Alignment<'a> {
    pub(super) source: KeyIndex<'a>,
    pub(super) target: KeyIndex<'a>,
    marks: &'a Marks,
    /// The lists in which every value is marked. They are kept as a whole.
    whole_lists: BTreeSet<&'a str>,
    /// For each document, the documents of both sides with its condition.
    documents: HashMap<(Side, usize), Candidates>,
    paired_lists: RefCell<HashMap<ListId<'a>, Rc<Pairs>>>,
}

/// A list, and the document of the other side that it is compared with.
#[derive(PartialEq, Eq, Hash)]
struct ListId<'a> {
    side: Side,
    document: usize,
    path: &'a str,
    other_document: usize,
}

/// The documents that have the same condition as a given one.
struct Candidates {
    own: Vec<usize>,
    other: Vec<usize>,
    /// The only one of `other` with the same unmarked keys.
    with_same_keys: Option<usize>,
}

/// Why a marked key has no counterpart on the other side.
pub(super) enum Unpaired {
    /// No document of the other side has the condition of its document.
    NoDocument,
    /// Several documents could be the counterpart of its document.
    UncertainDocument,
    /// Its list item has no counterpart.
    Item(UnpairedItem),
    /// Its mark names a position, and its item has another one on the other side. The next promotion would overwrite
    /// the value.
    MovedOutOfMark,
}

/// A list item that only one side has.
pub(super) struct UnpairedItem {
    /// Its list.
    pub(super) list: Key,
    pub(super) index: usize,
    /// The key that the list has, or would have, on the other side.
    pub(super) other_list: Key,
    pub(super) pairs: Rc<Pairs>,
}

impl UnpairedItem {
    pub(super) fn key(&self) -> Key {
        self.list.item(self.index)
    }
}

impl<'a> Alignment<'a> {
    pub(super) fn new(
        source: &'a MarkedOutline<'a>,
        target: &'a MarkedOutline<'a>,
        marks: &'a Marks,
    ) -> Alignment<'a> {
        let whole_lists = whole_lists([source, target]);
        let source = KeyIndex::new(source, &whole_lists);
        let target = KeyIndex::new(target, &whole_lists);

        let mut documents = HashMap::default();
        for (side, own, other) in [(Side::Source, &source, &target), (Side::Target, &target, &source)] {
            for (number, document) in &own.documents {
                let similar = |index: &KeyIndex<'_>, has_same_keys: bool| {
                    let found = index.documents.iter().filter(|(_, candidate)| {
                        candidate.condition == document.condition
                            && (!has_same_keys || candidate.unmarked_keys == document.unmarked_keys)
                    });
                    Vec::from_iter(found.map(|(number, _)| *number))
                };
                let candidates = Candidates {
                    own: similar(own, false),
                    other: similar(other, false),
                    with_same_keys: only_pair(&similar(own, true), &similar(other, true)),
                };
                documents.insert((side, *number), candidates);
            }
        }
        Alignment {
            source,
            target,
            marks,
            whole_lists,
            documents,
            paired_lists: RefCell::default(),
        }
    }

    /// Whether a key is marked, or in a list that is kept as a whole.
    pub(super) fn covers(&self, key: &str) -> bool {
        let is_in_whole_list = !self.whole_lists.is_empty()
            && path::prefixes(key).any(|(prefix, _)| self.whole_lists.contains(prefix));
        is_in_whole_list || self.marks.covers(key)
    }

    /// Whether a node is marked. For most nodes, the index of the marked values rules that out more cheaply.
    pub(super) fn is_marked(&self, side: Side, node: &Node) -> bool {
        let (own, _) = self.own_and_other(side);
        let may_have_no_values = node.shape == Shape::Table || node.key.path.contains("<<");
        (may_have_no_values || own.has_values_within(node.key.document, &node.key.path))
            && self.covers(&node.key.path)
    }

    /// The outermost marked list that contains a marked key, or else the key. A marked list is one value, whatever its
    /// length.
    pub(super) fn unit<'k>(&self, key: &'k str) -> &'k str {
        let mut lists = path::indexes(key).map(|(brackets, _)| &key[..brackets.start]);
        lists.find(|list| self.covers(list)).unwrap_or(key)
    }

    /// The key that a marked key of `side` has on the other side.
    pub(super) fn translate(&self, side: Side, key: &'a Key) -> Result<Key, Unpaired> {
        let document = self.other_document(side, key)?;

        let mut indexes = Vec::new();
        let mut has_moved = false;
        for (brackets, index) in path::indexes(self.unit(&key.path)) {
            let list = &key.path[..brackets.start];
            let other_list = || Key {
                document,
                path: path::with_indexes(list, indexes.iter().copied()).into(),
            };
            let id = ListId {
                side,
                document: key.document,
                path: list,
                other_document: document,
            };
            let mut paired_lists = self.paired_lists.borrow_mut();
            let pairs = paired_lists.entry(id).or_insert_with(|| {
                let (own, other) = self.own_and_other(side);
                let other_list = other_list();
                let other_items = other.list(document, &other_list.path);
                Rc::new(pair_items(own.list(key.document, list), other_items))
            });

            let Some(&other_index) = pairs.indexes.get(&index) else {
                return Err(Unpaired::Item(UnpairedItem {
                    list: key.with_path(list),
                    index,
                    other_list: other_list(),
                    pairs: Rc::clone(pairs),
                }));
            };
            has_moved |= other_index != index;
            indexes.push(other_index);
        }

        let mut path = Rc::clone(&key.path);
        if has_moved {
            path = path::with_indexes(&key.path, indexes.into_iter()).into();
            if !self.covers(&path) {
                return Err(Unpaired::MovedOutOfMark);
            }
        }
        Ok(Key { document, path })
    }

    /// Whether the target has a value for a marked key of the source, which is already translated. Each field of a map
    /// needs its own value.
    pub(super) fn target_has_value_for(&self, key: &Key) -> bool {
        let target = &self.target;
        if target.has_value(key) {
            return true;
        }
        let has = |prefix, step| target.has(key.document, prefix, step);
        let mut marked = path::prefixes(&key.path).skip_while(|(prefix, _)| !self.covers(prefix));
        let Some((prefix, step)) = marked.find(|(prefix, step)| *step != Step::Field || !has(prefix, *step))
        else {
            return false;
        };
        let is_value_or_list = has(prefix, Step::End) || has(prefix, Step::Item);
        match step {
            Step::Field => {
                target.is_nested() && is_value_or_list && !target.is_empty_map(key.document, prefix)
            }
            Step::Item | Step::End => is_value_or_list || (target.is_nested() && has(prefix, Step::Field)),
        }
    }

    /// Documents with the same condition are distinguished by their keys: first the marked one, and then all others.
    fn other_document(&self, side: Side, key: &Key) -> Result<usize, Unpaired> {
        let (own, other) = self.own_and_other(side);
        if own.documents.len() <= 1 && other.documents.len() <= 1 {
            return Ok(other.documents.keys().next().copied().unwrap_or(0));
        }
        let candidates = self.documents.get(&(side, key.document));
        let candidates = candidates.filter(|candidates| !candidates.other.is_empty());
        let candidates = candidates.ok_or(Unpaired::NoDocument)?;

        let head = key.path.split('[').next().unwrap_or_default();
        let with_head = |index: &KeyIndex<'_>, documents: &[usize]| {
            let has_head = |document: &usize| {
                index.has_values_within(*document, head) || !index.list(*document, head).is_empty()
            };
            Vec::from_iter(documents.iter().copied().filter(has_head))
        };
        only_pair(&candidates.own, &candidates.other)
            .or_else(|| {
                only_pair(
                    &with_head(own, &candidates.own),
                    &with_head(other, &candidates.other),
                )
            })
            .or(candidates.with_same_keys)
            .ok_or(Unpaired::UncertainDocument)
    }

    pub(super) fn own_and_other(&self, side: Side) -> (&KeyIndex<'a>, &KeyIndex<'a>) {
        match side {
            Side::Source => (&self.source, &self.target),
            Side::Target => (&self.target, &self.source),
        }
    }
}

/// The lists in which every value is marked, on both sides.
fn whole_lists<'a>(outlines: [&'a MarkedOutline<'a>; 2]) -> BTreeSet<&'a str> {
    let values = || outlines.into_iter().flat_map(MarkedOutline::values);
    let mut lists = BTreeSet::new();
    for (value, _) in values().filter(|(_, is_marked)| *is_marked) {
        let key = &*value.key.path;
        lists.extend(path::indexes(key).map(|(brackets, _)| &key[..brackets.start]));
    }
    lists.remove("");

    for (value, _) in values().filter(|(_, is_marked)| !is_marked) {
        if lists.is_empty() {
            break;
        }
        // Neither an empty list nor the tag of a list is a value within it.
        let describes_list = value.is_tag || &*value.text == "[]";
        for (prefix, step) in path::prefixes(&value.key.path) {
            if step != Step::End || !describes_list {
                lists.remove(prefix);
            }
        }
    }
    lists
}

/// The other document, if each side has exactly one.
fn only_pair(own: &[usize], other: &[usize]) -> Option<usize> {
    match (own, other) {
        ([_], [document]) => Some(*document),
        _ => None,
    }
}
