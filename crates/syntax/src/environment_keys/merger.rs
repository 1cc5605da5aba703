//! Builds a content with the marked values of the target and all other values of the source.
//!
//! The values are decided first, and the text is edited afterwards. The meaning of a text can depend on its place, as
//! with anchors and values of several lines. So an edited text counts only if parsing it gives exactly those values.

use std::collections::{HashMap, HashSet};

use super::alignment::{KeyIndex, Translator};
use super::editor::{Addition, Editor};
use super::path::{self, Step};
use super::{Ambiguous, Marks};
use crate::outline::{Key, Node, Outline, Shape};

/// The values of a merge. All keys are those of the source.
#[derive(Default)]
pub(super) struct Values<'a> {
    /// The text of every value of the result.
    wanted: HashMap<Key, &'a str>,
    /// Marked keys whose result differs from the source.
    pub(super) kept: Vec<Key>,
    /// Marked keys that have no value in the target. They get that of the source.
    pub(super) missing: Vec<&'a Key>,
    /// The keys above those in `missing`.
    above_missing: HashSet<(usize, &'a str)>,
    /// Whether the marked keys have another order in the target. It matters to some applications.
    is_reordered: bool,
    /// Whether a marked value of the target moves to another key, or is removed with its list item.
    has_moves: bool,
}

pub(super) struct Merger<'a> {
    source: &'a KeyIndex<'a>,
    target: &'a KeyIndex<'a>,
    marks: &'a Marks,
    to_target: Translator<'a>,
    to_source: Translator<'a>,
    source_nodes: HashMap<&'a Key, usize>,
    target_nodes: HashMap<&'a Key, usize>,
    /// The nodes of the target whose values have replaced those of the source.
    placed: HashSet<usize>,
    pub(super) values: Values<'a>,
}

impl<'a> Merger<'a> {
    /// Decides the values.
    pub(super) fn new(
        source: &'a KeyIndex<'a>,
        target: &'a KeyIndex<'a>,
        marks: &'a Marks,
    ) -> Result<Merger<'a>, Ambiguous> {
        let numbers =
            |outline: &'a Outline<'a>| outline.nodes.iter().map(|node| &node.key).zip(0..).collect();
        let mut merger = Merger {
            source,
            target,
            marks,
            to_target: Translator::new(source, target, marks),
            to_source: Translator::new(target, source, marks),
            source_nodes: numbers(source.outline),
            target_nodes: numbers(target.outline),
            placed: HashSet::new(),
            values: Values::default(),
        };
        let replaced = merger.take_source_values()?;
        let taken = merger.take_target_values()?;

        let values = &mut merger.values;
        values.is_reordered = replaced != taken;
        let mut seen = HashSet::new();
        let differing = replaced
            .iter()
            .chain(&taken)
            .filter(|key| source.text(key) != values.wanted.get(key).copied() && seen.insert(*key));
        values.kept = differing.cloned().collect();
        Ok(merger)
    }

    /// Returns the marked keys of the source for which the target has a value.
    fn take_source_values(&mut self) -> Result<Vec<Key>, Ambiguous> {
        let mut replaced = Vec::new();
        for value in &self.source.outline.values {
            let key = &value.key;
            if self.marks.covers(&key.path) {
                let in_target = self.to_target.translate(key)?;
                if in_target.is_some_and(|key| self.target.has_value_for(&key, self.marks)) {
                    replaced.push(key.clone());
                    continue;
                }
                let parents = path::prefixes(&key.path).filter(|(_, step)| *step != Step::End);
                self.values
                    .above_missing
                    .extend(parents.map(|(parent, _)| (key.document, parent)));
                self.values.missing.push(key);
            }
            self.values.wanted.insert(key.clone(), &value.text);
        }
        Ok(replaced)
    }

    /// Returns the keys that get a value of the target.
    fn take_target_values(&mut self) -> Result<Vec<Key>, Ambiguous> {
        let mut taken = Vec::new();
        for value in &self.target.outline.values {
            if !self.marks.covers(&value.key.path) {
                continue;
            }
            if self.to_source.is_in_unshared_document(&value.key) {
                return Err(Ambiguous);
            }
            let in_source = self.to_source.translate(&value.key)?;
            self.values.has_moves |= in_source.as_ref() != Some(&value.key);
            let Some(key) = in_source else { continue };
            if self.is_above_missing(&key) && self.target.is_empty_map(value.key.document, &value.key.path) {
                continue;
            }
            if self.values.wanted.insert(key.clone(), &value.text).is_some() {
                return Err(Ambiguous);
            }
            taken.push(key);
        }
        Ok(taken)
    }

    /// Returns the merged content; `None` if it is that of the source.
    pub(super) fn content(&mut self) -> Result<Option<String>, Ambiguous> {
        let has_same_format = self.source.outline.format == self.target.outline.format;
        if self.values.kept.is_empty() && !(self.values.is_reordered && has_same_format) {
            return Ok(None);
        }
        if !has_same_format {
            return Err(Ambiguous);
        }
        if let Some(content) = self
            .edit_target()
            .filter(|content| self.has_wanted_values(content))
        {
            return Ok(Some(content));
        }
        let content = self.edit_source()?;
        if !self.has_wanted_values(&content) {
            return Err(Ambiguous);
        }
        Ok(Some(content))
    }

    fn has_wanted_values(&self, content: &str) -> bool {
        let wanted = &self.values.wanted;
        Outline::parse(self.source.outline.format, content).is_some_and(|result| {
            let mut values = result.values.iter();
            values.len() == wanted.len() && values.all(|value| wanted.get(&value.key) == Some(&&*value.text))
        })
    }

    /// The target with its comments, if only values have to be replaced there.
    fn edit_target(&self) -> Option<String> {
        if self.values.has_moves || !self.values.missing.is_empty() {
            return None;
        }
        let source = self.source.outline;
        let target = self.target.outline;
        let source_leaves = self.unmarked_leaves(source);
        let target_leaves = self.unmarked_leaves(target);
        if source_leaves.len() != target_leaves.len() {
            return None;
        }

        let mut editor = Editor::new(target, source);
        for ((new_parent, new), (old_parent, old)) in source_leaves.into_iter().zip(target_leaves) {
            // `a.b: 1` and `a: {b: 1}` have the same key, but only Spring reads them alike.
            if new.key != old.key || new_parent != old_parent {
                return None;
            }
            if new.shape != old.shape || matches!(new.shape, Shape::Alias(_)) {
                editor.replace(old, new).ok()?;
            }
        }
        editor.finish().ok()
    }

    /// The unmarked nodes without children, each with the key of its parent.
    fn unmarked_leaves(&self, outline: &'a Outline<'a>) -> Vec<(&'a Key, &'a Node)> {
        let leaves = outline
            .nodes
            .iter()
            .filter(|node| node.children.is_empty() && !self.marks.covers(&node.key.path));
        let with_parents = leaves.filter_map(|node| Some((&outline.nodes[node.parent?].key, node)));
        with_parents.collect()
    }

    /// The source, in which the marked nodes are those of the target.
    fn edit_source(&mut self) -> Result<String, Ambiguous> {
        let source = self.source.outline;
        let target = self.target.outline;
        let mut editor = Editor::new(source, target);
        for document in source.nodes.iter().filter(|node| node.parent.is_none()) {
            self.replace_marked(&mut editor, document)?;
        }
        for (number, node) in target.nodes.iter().enumerate() {
            if node.parent.is_none()
                && let Some(addition) = self.find_unplaced(number)?
            {
                let document = self.source_nodes.get(&addition.key).ok_or(Ambiguous)?;
                self.insert_children(&mut editor, *document, &addition)?;
            }
        }
        editor.finish()
    }

    /// Replaces or removes the outermost marked nodes within a node of the source. Returns whether it removed the node.
    fn replace_marked(&mut self, editor: &mut Editor<'_>, node: &'a Node) -> Result<bool, Ambiguous> {
        let is_marked = node.parent.is_some() && self.marks.covers(&node.key.path);
        if !is_marked {
            self.replace_marked_children(editor, node)?;
            return Ok(false);
        }
        let Some(in_target) = self.to_target.translate(&node.key)? else {
            return Ok(false);
        };
        let target_nodes = &self.target.outline.nodes;
        let counterpart = self.target_nodes.get(&in_target).copied();
        if node.shape == Shape::Table {
            let is_removed = self.replace_marked_children(editor, node)? && counterpart.is_none();
            if is_removed {
                editor.remove(node)?;
            }
            return Ok(is_removed);
        }
        let counterpart = counterpart.filter(|number| target_nodes[*number].shape != Shape::Table);

        let is_scalar = matches!(node.shape, Shape::Scalar(_));
        let is_spelled_otherwise =
            counterpart.is_none() && is_map(node) && self.target.has_fields_below(&in_target);
        if is_spelled_otherwise || (!is_scalar && self.is_above_missing(&node.key)) {
            self.replace_marked_children(editor, node)?;
            return Ok(false);
        }
        match counterpart {
            Some(number) => {
                self.placed.insert(number);
                editor.replace(node, &target_nodes[number]).map(|()| false)
            }
            None if self.values.wanted.contains_key(&node.key) => Ok(false),
            None => editor.remove(node).map(|()| true),
        }
    }

    /// Returns whether all children were removed.
    fn replace_marked_children(&mut self, editor: &mut Editor<'_>, node: &Node) -> Result<bool, Ambiguous> {
        let mut are_removed = true;
        for child in &node.children {
            are_removed &= self.replace_marked(editor, &self.source.outline.nodes[*child])?;
        }
        Ok(are_removed)
    }

    /// The marked nodes within a node of the target that have no place in the source yet.
    fn find_unplaced(&mut self, number: usize) -> Result<Option<Addition>, Ambiguous> {
        let node = &self.target.outline.nodes[number];
        if self.placed.contains(&number) {
            return Ok(None);
        }
        if node.parent.is_some() && node.shape != Shape::Table && self.marks.covers(&node.key.path) {
            let Some(key) = self.to_source.translate(&node.key)? else {
                return Ok(None);
            };
            let is_in_source = self.source_nodes.contains_key(&key);
            let is_shared_map = is_map(node) && (is_in_source || self.source.has_fields_below(&key));
            if !is_shared_map {
                let is_dropped =
                    self.target.text(&node.key).is_some() && !self.values.wanted.contains_key(&key);
                let addition = Addition {
                    node: number,
                    key,
                    children: Vec::new(),
                };
                return Ok((!is_in_source && !is_dropped).then_some(addition));
            }
        }

        let mut children = Vec::new();
        for child in &node.children {
            children.extend(self.find_unplaced(*child)?);
        }
        let Some(first) = children.first() else {
            return Ok(None);
        };
        let indexes = path::indexes(&first.key.path).map(|(_, index)| index);
        let key = Key {
            document: first.key.document,
            path: path::with_indexes(&node.key.path, indexes),
        };
        Ok(Some(Addition {
            node: number,
            key,
            children,
        }))
    }

    /// Adds the children of `addition` to a node of the source, each before the same neighbor as in the target.
    fn insert_children(
        &self,
        editor: &mut Editor<'_>,
        parent: usize,
        addition: &Addition,
    ) -> Result<(), Ambiguous> {
        let source_nodes = &self.source.outline.nodes;
        let target_nodes = &self.target.outline.nodes;
        let target_parent = &target_nodes[addition.node];
        let mut additions = addition.children.iter().peekable();
        let mut pending = Vec::new();
        for number in &target_parent.children {
            let sibling = &target_nodes[*number];
            if let Some(child) = additions.next_if(|child| child.node == *number) {
                match self.source_nodes.get(&child.key) {
                    Some(existing) => self.insert_children(editor, *existing, child)?,
                    None if sibling.shape == Shape::Table => editor.append_table(child)?,
                    None => {
                        pending.push(child);
                        continue;
                    }
                }
            }

            let name = &sibling.key.path[target_parent.key.path.len()..];
            let key = Key {
                document: addition.key.document,
                path: format!("{}{name}", addition.key.path),
            };
            let neighbor = self.source_nodes.get(&key).map(|number| &source_nodes[*number]);
            if neighbor.is_some_and(|node| node.parent == Some(parent) && node.shape != Shape::Table) {
                for child in pending.drain(..) {
                    editor.insert(&source_nodes[parent], neighbor, child)?;
                }
            }
        }
        pending
            .into_iter()
            .try_for_each(|child| editor.insert(&source_nodes[parent], None, child))
    }

    fn is_above_missing(&self, key: &Key) -> bool {
        self.values
            .above_missing
            .contains(&(key.document, key.path.as_str()))
    }
}

/// Whether a node is a map with fields.
fn is_map(node: &Node) -> bool {
    matches!(node.shape, Shape::BlockMap | Shape::FlowMap) && !node.children.is_empty()
}
