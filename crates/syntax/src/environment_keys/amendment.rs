//! Applies the keys that are confirmed as kept to the source: it gains the items of the target that stay, and loses the
//! keys that stay absent. Merging the amended source then needs no such confirmation.

use super::additions::{Selection, add_nodes, is_empty_list};
use super::alignment::{Alignment, UnpairedItem};
use super::editor::Editor;
use super::expectation::Expectation;
use super::merger::Exceptions;
use super::review::{Entry, Review};
use super::{Failure, path};
use crate::Format;
use crate::hash::{HashMap, HashSet};
use crate::outline::{Key, Node, Outline};

/// Returns the amended source, and gives the copied keys of `exceptions` the list indexes that they have in it.
pub(super) fn amend(
    alignment: &Alignment<'_>,
    review: &Review<'_>,
    exceptions: &mut Exceptions,
) -> Result<String, Failure> {
    let format = alignment.source.outline.format;
    let insertion = Insertion::new(review);
    let (extended, expectation) = insertion.apply(alignment)?;
    let extended = expectation.parse(format, &extended)?;

    let removal = Removal::new(review, &insertion.shifts);
    let (amended, expectation) = removal.apply(&extended)?;
    expectation.parse(format, &amended)?;

    let copied = exceptions.copied.iter();
    exceptions.copied = copied
        .map(|key| removal.shifts.down(&insertion.shifts.up(key)))
        .collect();
    Ok(amended)
}

/// For each list, the sorted positions at which items are inserted or removed.
#[derive(Default)]
struct Shifts(HashMap<Key, Vec<usize>>);

impl Shifts {
    /// The key after the insertions.
    fn up(&self, key: &Key) -> Key {
        self.renumber(key, |index, positions| {
            index + positions.partition_point(|at| *at <= index)
        })
    }

    /// The key after the removals.
    fn down(&self, key: &Key) -> Key {
        self.renumber(key, |index, positions| {
            index - positions.partition_point(|at| *at < index)
        })
    }

    fn renumber(&self, key: &Key, new_index: fn(usize, &[usize]) -> usize) -> Key {
        let indexes = path::indexes(&key.path).map(|(brackets, index)| {
            let positions = self.0.get(&key.with_path(&key.path[..brackets.start]));
            positions.map_or(index, |positions| new_index(index, positions))
        });
        key.with_path(&path::with_indexes(&key.path, indexes))
    }
}

/// The items of the target that stay.
struct Insertion {
    /// By their keys in the target.
    items: HashMap<Key, Place>,
    shifts: Shifts,
}

/// Where an item of the target goes.
struct Place {
    /// The key of its list in the source.
    list: Key,
    /// The index in the source of the item that follows it, or the length of the list.
    position: usize,
    /// Its index after all insertions.
    index: usize,
}

impl Insertion {
    fn new(review: &Review<'_>) -> Insertion {
        // An item stays before the next one that both sides have, because order matters in lists such as routes.
        let position = |item: &UnpairedItem| {
            let next = item.pairs.indexes.range(item.index..).next();
            next.map_or(item.pairs.other_length, |(_, in_source)| *in_source)
        };
        let mut staying = Vec::from_iter(review.kept().filter_map(Entry::target_item));
        staying.sort_by_key(|item| (position(item), item.index));

        let mut items = HashMap::default();
        let mut shifts = Shifts::default();
        for item in staying {
            items.entry(item.key()).or_insert_with(|| {
                let positions = shifts.0.entry(item.other_list.clone()).or_default();
                let index = position(item) + positions.len();
                positions.push(position(item));
                Place {
                    list: item.other_list.clone(),
                    position: position(item),
                    index,
                }
            });
        }
        Insertion { items, shifts }
    }

    fn apply<'a>(&self, alignment: &Alignment<'a>) -> Result<(String, Expectation<'a>), Failure> {
        let source = alignment.source.outline;
        let target = alignment.target.outline;
        let mut expectation = Expectation::default();
        for value in &source.values {
            let is_filled = self.shifts.0.contains_key(&value.key)
                && alignment.source.is_nested()
                && alignment.source.node(&value.key).is_some_and(is_empty_list);
            if !is_filled {
                expectation.add(self.shifts.up(&value.key), &value.text);
            }
        }
        for value in &target.values {
            if let Some((place, rest)) = self.place_of(&value.key) {
                expectation.add(place.key_in(&self.shifts.up(&place.list), rest), &value.text);
            }
        }

        let mut editor = Editor::new(source, target);
        if source.format == Format::Properties {
            for line in source.nodes.iter().filter(|node| node.parent.is_some()) {
                editor.renumber(line, &self.shifts.up(&line.key));
            }
        }
        let select = |number: usize| {
            let Some((place, rest)) = self.place_of(&target.nodes[number].key) else {
                return Selection::Descend;
            };
            // A line of properties has all its indexes in its name. Elsewhere, the key only locates the list.
            let list = match source.format {
                Format::Properties => self.shifts.up(&place.list),
                _ => place.list.clone(),
            };
            Selection::Add {
                key: place.key_in(&list, rest),
                next: Some(place.list.item(place.position)),
            }
        };
        add_nodes(&mut editor, alignment, &select)?;
        Ok((editor.finish()?, expectation))
    }

    /// The place of the staying item that contains a key of the target, and the rest of that key.
    fn place_of<'k>(&self, key: &'k Key) -> Option<(&Place, &'k str)> {
        path::indexes(&key.path).find_map(|(brackets, _)| {
            let (item, rest) = key.path.split_at(brackets.end);
            Some((self.items.get(&key.with_path(item))?, rest))
        })
    }
}

impl Place {
    fn key_in(&self, list: &Key, rest: &str) -> Key {
        list.with_path(&format!("{}[{}]{rest}", list.path, self.index))
    }
}

/// What stays absent, with the keys that it has after the insertions.
struct Removal {
    values: HashSet<Key>,
    /// The new items all of whose marked keys stay absent. Adding them without those keys would break applications.
    items: HashSet<Key>,
    shifts: Shifts,
}

impl Removal {
    fn new(review: &Review<'_>, inserted: &Shifts) -> Removal {
        let values = review.kept().flat_map(|entry| &entry.source);
        let added = HashSet::from_iter(
            review
                .copied()
                .filter_map(Entry::source_item)
                .map(UnpairedItem::key),
        );
        let items = review
            .kept()
            .filter_map(Entry::source_item)
            .map(UnpairedItem::key);
        let items = HashSet::from_iter(
            items
                .filter(|key| !added.contains(key))
                .map(|key| inserted.up(&key)),
        );

        let mut shifts = Shifts::default();
        for item in &items {
            if let Some((brackets, index)) = path::indexes(&item.path).last() {
                let list = item.with_path(&item.path[..brackets.start]);
                shifts.0.entry(list).or_default().push(index);
            }
        }
        shifts
            .0
            .values_mut()
            .for_each(|positions| positions.sort_unstable());
        Removal {
            values: values.map(|value| inserted.up(&value.key)).collect(),
            items,
            shifts,
        }
    }

    fn apply<'a>(&self, source: &'a Outline<'a>) -> Result<(String, Expectation<'a>), Failure> {
        let mut expectation = Expectation::default();
        for value in source.values.iter().filter(|value| !self.removes(&value.key)) {
            expectation.add(self.shifts.down(&value.key), &value.text);
        }
        let mut editor = Editor::new(source, source);
        for document in source.nodes.iter().filter(|node| node.parent.is_none()) {
            self.edit(&mut editor, source, document);
        }
        Ok((editor.finish()?, expectation))
    }

    /// Edits the inside of a node, unless nothing of it remains. Returns whether the caller must remove it.
    fn edit(&self, editor: &mut Editor<'_>, source: &Outline<'_>, node: &Node) -> bool {
        let is_document = node.parent.is_none();
        if !is_document && self.removes(&node.key) {
            return true;
        }
        if !is_document && source.format == Format::Properties {
            editor.renumber(node, &self.shifts.down(&node.key));
        }

        let children = node.children.iter().map(|child| &source.nodes[*child]);
        let are_removed = Vec::from_iter(children.map(|child| self.edit(editor, source, child)));
        if !is_document && !are_removed.is_empty() && !are_removed.contains(&false) {
            return true;
        }
        editor.remove_children(node, &are_removed);
        false
    }

    fn removes(&self, key: &Key) -> bool {
        let mut items =
            path::indexes(&key.path).map(|(brackets, _)| key.with_path(&key.path[..brackets.end]));
        self.values.contains(key) || items.any(|item| self.items.contains(&item))
    }
}
