//! Finds the key of one content that means the same as a key of another. A position is no identity, because list items
//! and documents can be inserted and moved.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap, HashSet};

use super::path::{self, Step};
use super::{Ambiguous, Marks};
use crate::Format;
use crate::outline::{Key, Outline, Value};

/// Fields that name a list item.
const IDENTITY_FIELDS: [&str; 5] = [".id", ".name", ".key", ".data-id", ".dataId"];

/// The unmarked values of a list item, each with the rest of its key.
type Item<'a> = Vec<(&'a str, &'a str)>;
/// The items of a list, by their index.
type List<'a> = BTreeMap<usize, Item<'a>>;

/// The keys of one content, indexed for lookups.
pub(super) struct KeyIndex<'a> {
    pub(super) outline: &'a Outline<'a>,
    values: HashMap<(usize, &'a str), &'a Value>,
    /// Each key that has values or is one, with its document and what follows it.
    prefixes: HashSet<(usize, &'a str, Step)>,
    lists: HashMap<(usize, &'a str), List<'a>>,
    documents: BTreeMap<usize, Document<'a>>,
}

/// What identifies a document.
#[derive(Default)]
struct Document<'a> {
    /// The values that select when Spring Boot uses it; `None` for a marked one.
    condition: Vec<Option<&'a str>>,
    unmarked_keys: Vec<&'a str>,
}

impl<'a> KeyIndex<'a> {
    pub(super) fn new(outline: &'a Outline<'a>, marks: &Marks) -> KeyIndex<'a> {
        let mut index = KeyIndex {
            outline,
            values: HashMap::new(),
            prefixes: HashSet::new(),
            lists: HashMap::new(),
            documents: BTreeMap::new(),
        };
        for value in &outline.values {
            index.add(value, marks.covers(&value.key.path));
        }
        index
    }

    fn add(&mut self, value: &'a Value, is_marked: bool) {
        let number = value.key.document;
        let key = value.key.path.as_str();
        self.values.insert((number, key), value);
        self.prefixes
            .extend(path::prefixes(key).map(|(prefix, step)| (number, prefix, step)));

        for (brackets, index) in path::indexes(key) {
            let list = self.lists.entry((number, &key[..brackets.start])).or_default();
            let item = list.entry(index).or_default();
            if !is_marked {
                item.push((&key[brackets.end..], value.unquoted()));
            }
        }

        let document = self.documents.entry(number).or_default();
        let is_condition = key.starts_with("spring.config.activate.")
            || key == "spring.profiles"
            || key.starts_with("spring.profiles[");
        if is_condition {
            document.condition.push((!is_marked).then(|| value.unquoted()));
        }
        if !is_marked {
            document.unmarked_keys.push(key);
        }
    }

    pub(super) fn text(&self, key: &Key) -> Option<&'a str> {
        let value = self.values.get(&(key.document, key.path.as_str()))?;
        Some(&value.text)
    }

    pub(super) fn has_fields_below(&self, key: &Key) -> bool {
        self.has(key.document, &key.path, Step::Field)
    }

    /// Whether a key is a map that has no fields yet.
    pub(super) fn is_empty_map(&self, document: usize, key: &str) -> bool {
        let value = self.values.get(&(document, key));
        self.is_nested() && value.is_some_and(|value| matches!(&*value.text, "" | "{}" | "~" | "null"))
    }

    /// Whether this content has a value for a marked key of the other one. Each field of a map needs its own value,
    /// whereas a marked list is one value, whatever its length.
    pub(super) fn has_value_for(&self, key: &Key, marks: &Marks) -> bool {
        let document = key.document;
        let mut marked = path::prefixes(&key.path).skip_while(|(prefix, _)| !marks.covers(prefix));
        let unshared =
            marked.find(|(prefix, step)| *step != Step::Field || !self.has(document, prefix, *step));
        let Some((prefix, step)) = unshared else {
            return false;
        };
        let is_value_or_list =
            self.has(document, prefix, Step::End) || self.has(document, prefix, Step::Item);
        match step {
            Step::Field => self.is_nested() && is_value_or_list && !self.is_empty_map(document, prefix),
            Step::Item | Step::End => {
                is_value_or_list || (self.is_nested() && self.has(document, prefix, Step::Field))
            }
        }
    }

    /// In properties, `a` and `a.b` are unrelated values.
    fn is_nested(&self) -> bool {
        self.outline.format != Format::Properties
    }

    fn has(&self, document: usize, key: &str, step: Step) -> bool {
        self.prefixes.contains(&(document, key, step))
    }
}

/// Adds the lists in which every value is marked, so that they are kept as a whole.
pub(super) fn with_whole_lists(marks: &Marks, outlines: [&Outline<'_>; 2]) -> Marks {
    let mut lists = HashSet::new();
    let mut above_unmarked = HashSet::new();
    for value in outlines.iter().flat_map(|outline| &outline.values) {
        let key = &value.key.path;
        if marks.covers(key) {
            lists.extend(path::indexes(key).map(|(brackets, _)| &key[..brackets.start]));
        } else {
            // An empty list has no unmarked value.
            let prefixes = path::prefixes(key).filter(|(_, step)| *step != Step::End || value.text != "[]");
            above_unmarked.extend(prefixes.map(|(prefix, _)| prefix));
        }
    }
    let mut extended = marks.clone();
    for list in lists.difference(&above_unmarked).filter(|list| !list.is_empty()) {
        extended.add_literal(list);
    }
    extended
}

/// Translates the marked keys of one content to the other.
pub(super) struct Translator<'a> {
    own: &'a KeyIndex<'a>,
    other: &'a KeyIndex<'a>,
    marks: &'a Marks,
    documents: HashMap<usize, Candidates>,
    /// The index of each item in the other content, by the list and the other document.
    matched_items: HashMap<(Key, usize), HashMap<usize, usize>>,
}

/// The documents that have the same condition as one of the own content.
struct Candidates {
    own: Vec<usize>,
    other: Vec<usize>,
    /// The only one of `other` with the same unmarked keys.
    with_same_keys: Option<usize>,
}

impl<'a> Translator<'a> {
    pub(super) fn new(own: &'a KeyIndex<'a>, other: &'a KeyIndex<'a>, marks: &'a Marks) -> Translator<'a> {
        let documents = own.documents.iter().map(|(number, document)| {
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
            (*number, candidates)
        });
        Translator {
            own,
            other,
            marks,
            documents: documents.collect(),
            matched_items: HashMap::new(),
        }
    }

    /// Whether no document of the other content has the condition of this key's document.
    pub(super) fn is_in_unshared_document(&self, key: &Key) -> bool {
        let candidates = self.documents.get(&key.document);
        !self.has_single_documents() && candidates.is_some_and(|candidates| candidates.other.is_empty())
    }

    /// The key in the other content; `None` if that does not have its list item or its document.
    pub(super) fn translate(&mut self, key: &Key) -> Result<Option<Key>, Ambiguous> {
        if self.is_in_unshared_document(key) {
            return Ok(None);
        }
        let document = self.other_document(key).ok_or(Ambiguous)?;

        let mut indexes = Vec::new();
        for (brackets, index) in path::indexes(&key.path) {
            let list = &key.path[..brackets.start];
            if self.marks.covers(list) {
                break;
            }
            let own_list = Key {
                document: key.document,
                path: list.to_owned(),
            };
            let matches = match self.matched_items.entry((own_list, document)) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(unknown) => {
                    let other_list = path::with_indexes(list, indexes.iter().copied());
                    let own_items = self.own.lists.get(&(key.document, list));
                    let other_items = self.other.lists.get(&(document, other_list.as_str()));
                    unknown.insert(match own_items.zip(other_items) {
                        Some((own_items, other_items)) => match_items(own_items, other_items)?,
                        None => HashMap::new(),
                    })
                }
            };
            match matches.get(&index) {
                Some(other_index) => indexes.push(*other_index),
                // An item that is marked as a whole must be neither added nor removed.
                None if self.marks.covers(&key.path[..brackets.end]) => return Err(Ambiguous),
                None => return Ok(None),
            }
        }

        let path = path::with_indexes(&key.path, indexes.into_iter());
        // If the mark names a position that the item has left, the next promotion would overwrite its value.
        if !self.marks.covers(&path) {
            return Err(Ambiguous);
        }
        Ok(Some(Key { document, path }))
    }

    fn has_single_documents(&self) -> bool {
        self.own.documents.len() <= 1 && self.other.documents.len() <= 1
    }

    /// Documents with the same condition are distinguished by their keys: first the marked one, and then all others.
    fn other_document(&self, key: &Key) -> Option<usize> {
        if self.has_single_documents() {
            return Some(self.other.documents.keys().next().copied().unwrap_or(0));
        }
        let candidates = self.documents.get(&key.document)?;
        let head = key.path.split('[').next()?;
        let with_head = |index: &KeyIndex<'_>, documents: &[usize]| {
            let steps = [Step::Field, Step::Item, Step::End];
            let has_head = |document: &usize| steps.iter().any(|step| index.has(*document, head, *step));
            Vec::from_iter(documents.iter().copied().filter(has_head))
        };
        only_pair(&candidates.own, &candidates.other)
            .or_else(|| {
                only_pair(
                    &with_head(self.own, &candidates.own),
                    &with_head(self.other, &candidates.other),
                )
            })
            .or(candidates.with_same_keys)
    }
}

/// The other document, if each side has exactly one.
fn only_pair(own: &[usize], other: &[usize]) -> Option<usize> {
    match (own, other) {
        ([_], [document]) => Some(*document),
        _ => None,
    }
}

/// The index in `other` of each item that both lists have.
fn match_items(own: &List<'_>, other: &List<'_>) -> Result<HashMap<usize, usize>, Ambiguous> {
    let field = IDENTITY_FIELDS
        .into_iter()
        .find(|field| is_unique_field(own, field) && is_unique_field(other, field));
    let own_identities = identities(own, field);
    let other_identities = identities(other, field);
    if own_identities == other_identities {
        return Ok(own.keys().copied().zip(other.keys().copied()).collect());
    }

    let own_indexes: HashMap<_, _> = own_identities.iter().zip(own.keys()).collect();
    let other_indexes: HashMap<_, _> = other_identities.iter().zip(other.keys()).collect();
    let matches = own_indexes
        .iter()
        .filter_map(|(identity, index)| Some((**index, **other_indexes.get(identity)?)));
    let matches: HashMap<_, _> = matches.collect();

    let has_duplicates = own_indexes.len() < own.len() || other_indexes.len() < other.len();
    // If both lists have an item of their own, it may have been edited rather than replaced.
    let may_be_edited = matches.len() < own.len() && matches.len() < other.len();
    if has_duplicates || may_be_edited {
        return Err(Ambiguous);
    }
    Ok(matches)
}

fn is_unique_field(list: &List<'_>, field: &str) -> bool {
    let values = list.values().flatten().filter(|(name, _)| *name == field);
    HashSet::<_>::from_iter(values).len() == list.len()
}

/// What identifies each item: the given field, or else all of its unmarked values.
fn identities<'a>(list: &List<'a>, field: Option<&str>) -> Vec<Item<'a>> {
    let identities = list.values().map(|item| {
        let mut values = item.clone();
        values.retain(|(name, _)| field.is_none_or(|field| *name == field));
        values.sort_unstable();
        values
    });
    identities.collect()
}
