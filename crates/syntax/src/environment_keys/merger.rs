//! Builds a content with the marked values of the target and all other values of the source. The values are decided
//! first, and the text is edited afterwards.

use super::additions::{Selection, add_nodes};
use super::alignment::Alignment;
use super::editor::Editor;
use super::expectation::Expectation;
use super::path::{self, Step};
use super::{Failure, Side};
use crate::hash::HashSet;
use crate::outline::{Key, Node, Outline, Shape, Value};

/// The marked values that follow the source.
#[derive(Default)]
pub(super) struct Exceptions {
    /// Keys of the source whose values are in the result.
    pub(super) copied: HashSet<Key>,
    /// Keys of the target whose values are not.
    pub(super) dropped: HashSet<Key>,
}

/// The documents and paths of the keys above some keys.
type Parents<'a> = HashSet<(usize, &'a str)>;

pub(super) struct Merger<'m, 'a> {
    alignment: &'m Alignment<'a>,
    exceptions: &'m Exceptions,
    above_copied: Parents<'m>,
    above_dropped: Parents<'m>,
    /// The values of the result, under the keys of the source.
    expectation: Expectation<'m>,
    /// Marked keys whose result differs from the source.
    pub(super) kept: Vec<Key>,
    /// Empty maps of the target that get a copied field.
    pub(super) filled: Vec<Key>,
    /// Whether the marked keys have another order in the target. It matters to some applications.
    is_reordered: bool,
    /// Whether a marked value of the target moves to another key.
    has_moves: bool,
    /// The nodes of the target whose values have replaced those of the source.
    placed: HashSet<usize>,
}

impl<'m, 'a> Merger<'m, 'a> {
    /// Decides the values.
    pub(super) fn new(
        alignment: &'m Alignment<'a>,
        exceptions: &'m Exceptions,
    ) -> Result<Merger<'m, 'a>, Failure> {
        let mut merger = Merger {
            alignment,
            exceptions,
            above_copied: parents(&exceptions.copied),
            above_dropped: parents(&exceptions.dropped),
            expectation: Expectation::new(&alignment.source.unmarked),
            kept: Vec::new(),
            filled: Vec::new(),
            is_reordered: false,
            has_moves: false,
            placed: HashSet::default(),
        };
        let replaced = merger.take_source_values()?;
        let taken = merger.take_target_values()?;

        let replaced_keys = replaced.iter().map(|(key, _)| key);
        merger.is_reordered = !replaced_keys.eq(taken.iter().map(|(key, _)| key));
        let in_source = HashSet::from_iter(&replaced);
        let in_target = HashSet::from_iter(&taken);
        let mut seen = HashSet::default();
        let differing = replaced.iter().chain(&taken).filter(|value| {
            (!in_source.contains(value) || !in_target.contains(value)) && seen.insert(&value.0)
        });
        merger.kept = differing.map(|(key, _)| key.clone()).collect();
        Ok(merger)
    }

    /// Returns the marked values of the source that those of the target replace.
    fn take_source_values(&mut self) -> Result<Vec<(Key, &'a str)>, Failure> {
        let alignment = self.alignment;
        let mut replaced = Vec::new();
        for &Value { key, text, .. } in &alignment.source.marked {
            if self.exceptions.copied.contains(key) {
                self.expectation.add(key.clone(), text);
                continue;
            }
            match alignment.translate(Side::Source, key) {
                Ok(in_target) if alignment.target_has_value_for(&in_target) => {
                    replaced.push((key.clone(), &**text))
                }
                _ => return Err(Failure::at(key)),
            }
        }
        Ok(replaced)
    }

    /// Returns the values of the target that are in the result, under the keys of the source.
    fn take_target_values(&mut self) -> Result<Vec<(Key, &'a str)>, Failure> {
        let alignment = self.alignment;
        let mut taken = Vec::new();
        for &Value { key, text, .. } in &alignment.target.marked {
            if self.exceptions.dropped.contains(key) {
                continue;
            }
            let Ok(in_source) = alignment.translate(Side::Target, key) else {
                return Err(Failure::at(key));
            };
            if is_among(&self.above_copied, &in_source)
                && alignment.target.is_empty_map(key.document, &key.path)
            {
                self.filled.push(key.clone());
                continue;
            }
            self.has_moves |= in_source != *key;
            self.expectation.add(in_source.clone(), text);
            taken.push((in_source, &**text));
        }
        Ok(taken)
    }

    /// Returns the merged content.
    pub(super) fn content(&mut self) -> Result<String, Failure> {
        let source = self.alignment.source.outline;
        let target = self.alignment.target.outline;
        let has_same_format = source.format == target.format;
        if self.kept.is_empty() && !(self.is_reordered && has_same_format) {
            return Ok([source.byte_order_mark, source.text].concat());
        }
        if !has_same_format {
            return Err(Failure::unparsable(format!(
                "the source is {}, and the target is {}",
                source.format.as_str(),
                target.format.as_str()
            )));
        }

        if let Some(content) = self.edit_target() {
            let is_unchanged = content[target.byte_order_mark.len()..] == *target.text;
            let verdict = if is_unchanged {
                self.expectation.verify(target)
            } else {
                self.expectation.parse(source.format, &content).map(drop)
            };
            if verdict.is_ok() {
                return Ok(content);
            }
        }
        let content = self.edit_source()?;
        self.expectation.parse(source.format, &content)?;
        Ok(content)
    }

    /// The target with its comments, if only values have to be replaced there.
    fn edit_target(&self) -> Option<String> {
        if self.has_moves || !self.exceptions.copied.is_empty() || !self.exceptions.dropped.is_empty() {
            return None;
        }
        let source = self.alignment.source.outline;
        let target = self.alignment.target.outline;
        if self.alignment.source.unmarked.len() != self.alignment.target.unmarked.len() {
            return None;
        }
        let source_leaves = self.unmarked_leaves(Side::Source);
        let target_leaves = self.unmarked_leaves(Side::Target);
        if source_leaves.len() != target_leaves.len() {
            return None;
        }

        let parent_key =
            |outline: &'a Outline<'a>, node: &Node| node.parent.map(|parent| &outline.nodes[parent].key);
        let mut editor = Editor::new(target, source);
        for (new, old) in source_leaves.into_iter().zip(target_leaves) {
            // `a.b: 1` and `a: {b: 1}` have the same key, but only Spring reads them alike.
            if new.key != old.key || parent_key(source, new) != parent_key(target, old) {
                return None;
            }
            if new.shape != old.shape || matches!(new.shape, Shape::Alias(_)) {
                editor.replace(old, new).ok()?;
            }
        }
        editor.finish().ok()
    }

    /// The unmarked nodes without children.
    fn unmarked_leaves(&self, side: Side) -> Vec<&'a Node> {
        let (index, _) = self.alignment.own_and_other(side);
        let nodes = index.outline.nodes.iter();
        let leaves = nodes.filter(|node| node.parent.is_some() && node.children.is_empty());
        leaves
            .filter(|node| !self.alignment.is_marked(side, node))
            .collect()
    }

    /// The source, in which the marked nodes are those of the target.
    fn edit_source(&mut self) -> Result<String, Failure> {
        let source = self.alignment.source.outline;
        let mut editor = Editor::new(source, self.alignment.target.outline);
        for document in source.nodes.iter().filter(|node| node.parent.is_none()) {
            self.replace_marked_children(&mut editor, document)?;
        }
        add_nodes(&mut editor, self.alignment, &|number| {
            self.select_unplaced(number)
        })?;
        editor.finish()
    }

    /// Replaces or removes the outermost marked nodes within a node of the source. Returns whether it removed the node.
    fn replace_marked(&mut self, editor: &mut Editor<'_>, node: &'a Node) -> Result<bool, Failure> {
        let alignment = self.alignment;
        if !alignment.is_marked(Side::Source, node) {
            self.replace_marked_children(editor, node)?;
            return Ok(false);
        }
        let in_target = alignment.translate(Side::Source, &node.key).ok();
        let Some(in_target) = in_target.filter(|_| !self.exceptions.copied.contains(&node.key)) else {
            return Ok(false);
        };
        let target_nodes = &alignment.target.outline.nodes;
        let counterpart = alignment.target.node_number(&in_target);
        if node.shape == Shape::Table {
            let is_removed = self.replace_marked_children(editor, node)? && counterpart.is_none();
            if is_removed {
                editor.remove(node)?;
            }
            return Ok(is_removed);
        }
        let counterpart = counterpart.filter(|number| target_nodes[*number].shape != Shape::Table);

        let is_scalar = matches!(node.shape, Shape::Scalar(_));
        let is_nested_otherwise =
            counterpart.is_none() && is_map(node) && alignment.target.has_fields_below(&in_target);
        let has_exceptions =
            is_among(&self.above_copied, &node.key) || is_among(&self.above_dropped, &in_target);
        if is_nested_otherwise || (!is_scalar && has_exceptions) {
            self.replace_marked_children(editor, node)?;
            return Ok(false);
        }
        match counterpart {
            Some(number) => {
                self.placed.insert(number);
                editor.replace(node, &target_nodes[number]).map(|()| false)
            }
            None if self.expectation.has(&node.key) => Ok(false),
            None => editor.remove(node).map(|()| true),
        }
    }

    /// Returns whether all children were removed.
    fn replace_marked_children(&mut self, editor: &mut Editor<'_>, node: &Node) -> Result<bool, Failure> {
        let nodes = &self.alignment.source.outline.nodes;
        let mut are_removed = true;
        for child in &node.children {
            are_removed &= self.replace_marked(editor, &nodes[*child])?;
        }
        Ok(are_removed)
    }

    /// Selects the marked nodes of the target that have no place in the source yet.
    fn select_unplaced(&self, number: usize) -> Selection {
        let Alignment { source, target, .. } = self.alignment;
        let node = &target.outline.nodes[number];
        if self.placed.contains(&number) || self.exceptions.dropped.contains(&node.key) {
            return Selection::Skip;
        }
        if node.shape == Shape::Table || !self.alignment.is_marked(Side::Target, node) {
            return Selection::Descend;
        }
        let Ok(key) = self.alignment.translate(Side::Target, &node.key) else {
            return Selection::Skip;
        };

        let is_in_source = source.node_number(&key).is_some();
        let is_shared_map = is_map(node) && (is_in_source || source.has_fields_below(&key));
        if is_shared_map || (!node.children.is_empty() && is_among(&self.above_dropped, &node.key)) {
            return Selection::Descend;
        }
        if is_in_source || (target.has_value(&node.key) && !self.expectation.has(&key)) {
            return Selection::Skip;
        }
        Selection::Add { key, next: None }
    }
}

fn parents(keys: &HashSet<Key>) -> Parents<'_> {
    let mut parents = HashSet::default();
    for key in keys {
        let above = path::prefixes(&key.path).filter(|(_, step)| *step != Step::End);
        parents.extend(above.map(|(parent, _)| (key.document, parent)));
    }
    parents
}

fn is_among(parents: &Parents<'_>, key: &Key) -> bool {
    parents.contains(&(key.document, &*key.path))
}

/// Whether a node is a map with fields.
fn is_map(node: &Node) -> bool {
    matches!(node.shape, Shape::BlockMap | Shape::FlowMap) && !node.children.is_empty()
}
