//! Copies parts of one content into another. All other characters stay as they are.

use std::cmp::Reverse;
use std::ops::Range;

use super::{Failure, path};
use crate::Format;
use crate::outline::{CONTENT_BYTES_MAX, Key, Node, Outline, Shape};

/// A node of the other content that the edited one does not have completely.
pub(super) struct Addition {
    /// Its number in the other content.
    pub(super) node: usize,
    /// Its key in the edited content.
    pub(super) key: Key,
    /// For a list item, the key of the item of the edited content that follows it.
    pub(super) next: Option<Key>,
    /// What to add of its children; empty to add the whole node.
    pub(super) children: Vec<Addition>,
}

struct Edit {
    range: Range<usize>,
    text: String,
    /// Of several insertions at one place, the most deeply indented comes first.
    indent: usize,
}

/// A content with the starts of its lines.
struct Lines<'a> {
    outline: &'a Outline<'a>,
    starts: Vec<usize>,
}

impl<'a> Lines<'a> {
    fn new(outline: &'a Outline<'a>) -> Lines<'a> {
        let later_starts = outline.text.match_indices('\n').map(|(at, _)| at + 1);
        Lines {
            outline,
            starts: [0].into_iter().chain(later_starts).collect(),
        }
    }

    fn line_start(&self, at: usize) -> usize {
        self.starts[self.starts.partition_point(|start| *start <= at) - 1]
    }

    /// `None` in a last line without a line break.
    fn next_line_start(&self, at: usize) -> Option<usize> {
        let next = self.starts.partition_point(|start| *start <= at);
        self.starts.get(next).copied()
    }

    fn column(&self, at: usize) -> usize {
        at - self.line_start(at)
    }

    /// The position of the `-` before an item of a YAML block list.
    fn dash_before(&self, item: &Node) -> Option<usize> {
        let before = self.outline.text[..item.start].trim_end();
        Some(before.strip_suffix('-')?.len()).filter(|_| self.outline.format == Format::Yaml)
    }

    fn begins_line(&self, at: usize) -> bool {
        let before = &self.outline.text[self.line_start(at)..at];
        before.bytes().rev().all(|byte| matches!(byte, b' ' | b'\t'))
    }
}

/// Collects the edits of one content.
pub(super) struct Editor<'a> {
    base: Lines<'a>,
    other: Lines<'a>,
    line_break: &'static str,
    edits: Vec<Edit>,
    /// The indentation that was generated so far. It could otherwise grow quadratically.
    indentation_bytes: usize,
}

impl<'a> Editor<'a> {
    pub(super) fn new(base: &'a Outline<'a>, other: &'a Outline<'a>) -> Editor<'a> {
        Editor {
            base: Lines::new(base),
            other: Lines::new(other),
            line_break: if base.text.contains("\r\n") { "\r\n" } else { "\n" },
            edits: Vec::new(),
            indentation_bytes: 0,
        }
    }

    /// Gives a node the value of a node of the other content.
    pub(super) fn replace(&mut self, node: &Node, other: &Node) -> Result<(), Failure> {
        let text = self.value_text(other, self.base.column(node.start))?;
        self.push(node.name_end..node.end, text, 0);
        Ok(())
    }

    /// Gives the name of a node the list indexes of a key.
    pub(super) fn renumber(&mut self, node: &Node, key: &Key) {
        if node.key != *key {
            let name = name_with_indexes(self.base.outline, node, key);
            self.push(node.start..node.name_end, name, 0);
        }
    }

    /// Removes the lines of a node.
    pub(super) fn remove(&mut self, node: &Node) -> Result<(), Failure> {
        if !self.base.begins_line(node.start) {
            return Err(Failure::at(&node.key));
        }
        self.remove_lines(node.start..node.end);
        Ok(())
    }

    /// Removes some children of a node, with their separators.
    pub(super) fn remove_children(&mut self, parent: &Node, are_removed: &[bool]) {
        let outline = self.base.outline;
        let child = |position: usize| Some(&outline.nodes[*parent.children.get(position)?]);
        let is_flow = self.is_flow(parent);
        let start_of = |base: &Lines<'_>, node: &Node| {
            let dash = base.dash_before(node).filter(|_| parent.shape == Shape::List);
            dash.unwrap_or(node.start)
        };

        let mut position = 0;
        for run in are_removed.chunk_by(bool::eq) {
            let positions = position..position + run.len();
            position = positions.end;
            let (true, Some(first), Some(last)) = (run[0], child(positions.start), child(positions.end - 1))
            else {
                continue;
            };

            let start = start_of(&self.base, first);
            if !is_flow && self.base.begins_line(start) {
                self.remove_lines(start..outline.end_of(last));
                continue;
            }
            let previous = positions.start.checked_sub(1).and_then(child);
            let range = match (previous, child(positions.end)) {
                (_, Some(next)) => start..start_of(&self.base, next),
                (Some(previous), None) => previous.end..last.end,
                (None, None) => start..last.end,
            };
            self.push(range, String::new(), 0);
        }
    }

    fn remove_lines(&mut self, range: Range<usize>) {
        let end = self.base.next_line_start(range.end);
        let end = end.unwrap_or(self.base.outline.text.len());
        self.push(self.base.line_start(range.start)..end, String::new(), 0);
    }

    /// Adds a field to a map, before the field `next` or else after the last one.
    pub(super) fn insert_field(
        &mut self,
        map: &Node,
        next: Option<&Node>,
        field: &Addition,
    ) -> Result<(), Failure> {
        let nodes = &self.base.outline.nodes;
        // The tables of a TOML document follow its fields.
        let fields = map
            .children
            .partition_point(|child| nodes[*child].shape != Shape::Table);
        let last = map.children[..fields].last().map(|child| &nodes[*child]);
        match (&map.shape, last) {
            (Shape::FlowMap, Some(last)) => self.insert_in_brackets(next, last, field),
            (Shape::BlockMap | Shape::Table, _) => {
                let indent = last.map_or(0, |last| self.base.column(last.start));
                let text = self.field_text(field, indent, self.base.outline.format == Format::Toml)?;
                self.insert_lines(
                    &text,
                    indent,
                    next.map(|next| next.start),
                    last.unwrap_or(map).end,
                )
            }
            _ => Err(Failure::at(&field.key)),
        }
    }

    /// Adds an item to a list that has some, before the item `next` or else after the last one.
    pub(super) fn insert_item(
        &mut self,
        list: &Node,
        next: Option<&Node>,
        item: &Addition,
    ) -> Result<(), Failure> {
        let last = list.children.last().filter(|_| list.shape == Shape::List);
        let last = &self.base.outline.nodes[*last.ok_or_else(|| Failure::at(&item.key))?];
        let Some(dash) = self.base.dash_before(last) else {
            return self.insert_in_brackets(next, last, item);
        };
        let indent = self.base.column(dash);
        let text = format!("- {}", self.field_text(item, indent + 2, false)?);
        let next_dash = next.and_then(|next| self.base.dash_before(next));
        self.insert_lines(&text, indent, next_dash, last.end)
    }

    /// Gives an empty list the children of `list` as its items.
    pub(super) fn fill_list(&mut self, empty: &Node, list: &Addition) -> Result<(), Failure> {
        let parent = empty.parent.map(|parent| &self.base.outline.nodes[parent]);
        let is_flow = self.base.outline.format != Format::Yaml || parent.is_some_and(|map| self.is_flow(map));
        let mut text = self.children_text(list, self.base.column(empty.start), is_flow)?;
        if empty.start < empty.name_end {
            text.insert_str(0, self.separator(is_flow));
        }
        self.push(empty.name_end..empty.end, text, 0);
        Ok(())
    }

    fn insert_in_brackets(
        &mut self,
        next: Option<&Node>,
        last: &Node,
        field: &Addition,
    ) -> Result<(), Failure> {
        let indent = self.base.column(last.start);
        let separator = if self.base.begins_line(last.start) {
            let spaces = self.spaces(indent)?;
            format!(",{}{spaces}", self.line_break)
        } else {
            ", ".to_owned()
        };
        let text = self.field_text(field, indent, true)?;
        match next {
            Some(next) => self.push(next.start..next.start, text + &separator, 0),
            None => self.push(last.end..last.end, separator + &text, 0),
        }
        Ok(())
    }

    /// Inserts text in the column `indent`: before the position `next`, or else after the line with the position
    /// `after`.
    fn insert_lines(
        &mut self,
        text: &str,
        indent: usize,
        next: Option<usize>,
        after: usize,
    ) -> Result<(), Failure> {
        let spaces = self.spaces(indent)?;
        let line_break = self.line_break;
        if let Some(next) = next.filter(|next| !self.base.begins_line(*next)) {
            self.push(next..next, format!("{text}{line_break}{spaces}"), indent);
            return Ok(());
        }

        let line_start = match (next, after) {
            (Some(next), _) => Some(self.base.line_start(next)),
            (None, 0) => Some(0),
            (None, after) => self.base.next_line_start(after),
        };
        let end = self.base.outline.text.len();
        match line_start {
            Some(at) => self.push(at..at, format!("{spaces}{text}{line_break}"), indent),
            None => self.push(end..end, format!("{line_break}{spaces}{text}"), indent),
        }
        Ok(())
    }

    /// Adds a TOML table before the table `next`, or else at the end.
    pub(super) fn insert_table(&mut self, next: Option<&Node>, table: &Addition) -> Result<(), Failure> {
        let other = self.other.outline;
        let header = &other.nodes[table.node];
        let line_break = self.line_break;
        let end = if table.children.is_empty() {
            other.end_of(header)
        } else {
            header.end
        };
        let mut text = Vec::from_iter(other.text[header.start..end].lines()).join(line_break);
        for field in &table.children {
            text.push_str(line_break);
            text.push_str(&self.field_text(field, 0, true)?);
        }

        let end = self.base.outline.text.len();
        match next {
            Some(next) => self.push(next.start..next.start, text + line_break, 0),
            None => self.push(end..end, format!("{line_break}{text}{line_break}"), 0),
        }
        Ok(())
    }

    /// Returns the edited content.
    pub(super) fn finish(mut self) -> Result<String, Failure> {
        self.edits
            .sort_by_key(|edit| (edit.range.start, edit.range.end, Reverse(edit.indent)));
        let base = self.base.outline;
        let mut content = String::with_capacity(base.text.len() + base.text.len() / 8);
        content.push_str(base.byte_order_mark);
        let mut copied = 0;
        for edit in &self.edits {
            let unchanged = base.text.get(copied..edit.range.start);
            content
                .push_str(unchanged.ok_or_else(|| Failure::ambiguous("two edits of the content overlap"))?);
            content.push_str(&edit.text);
            copied = edit.range.end;
        }
        Ok(content + &base.text[copied..])
    }

    /// The name and the value of a field, or the value of an item, that starts in the column `indent`.
    fn field_text(&mut self, field: &Addition, indent: usize, is_flow: bool) -> Result<String, Failure> {
        let other = self.other.outline;
        let node = &other.nodes[field.node];
        let name = name_with_indexes(other, node, &field.key);
        if field.children.is_empty() {
            return Ok(name + &self.value_text(node, indent)?);
        }
        // Part of an item would be a new item.
        if name.is_empty() {
            return Err(Failure::at(&field.key));
        }
        Ok(name + self.separator(is_flow) + &self.children_text(field, indent, is_flow)?)
    }

    /// A map or a list with only some of its children, for a name in the column `indent`.
    fn children_text(&mut self, parent: &Addition, indent: usize, is_flow: bool) -> Result<String, Failure> {
        let is_list = self.other.outline.nodes[parent.node].shape == Shape::List;
        let dash = if is_list && !is_flow { "- " } else { "" };
        let children = parent.children.iter();
        let children = children.map(|child| self.field_text(child, indent + 2 + dash.len(), is_flow));
        let children = children.collect::<Result<Vec<_>, _>>()?;
        if is_flow && is_list {
            return Ok(format!("[{}]", children.join(", ")));
        }
        if is_flow {
            return Ok(format!("{{{}}}", children.join(", ")));
        }

        let mut text = String::new();
        for child in children {
            text.push_str(self.line_break);
            text.push_str(&self.spaces(indent + 2)?);
            text.push_str(dash);
            text.push_str(&child);
        }
        Ok(text)
    }

    /// What is between a name and a map or a list.
    fn separator(&self, is_flow: bool) -> &'static str {
        match self.base.outline.format {
            Format::Toml => " = ",
            _ if is_flow => ": ",
            _ => ":",
        }
    }

    /// Whether the children of a node are in brackets.
    fn is_flow(&self, node: &Node) -> bool {
        let first = node
            .children
            .first()
            .map(|child| &self.base.outline.nodes[*child]);
        let has_dash = first.and_then(|first| self.base.dash_before(first)).is_some();
        node.shape == Shape::FlowMap || (node.shape == Shape::List && !has_dash)
    }

    /// The text after the name of a node of the other content, for a name in the column `indent`.
    fn value_text(&mut self, node: &Node, indent: usize) -> Result<String, Failure> {
        let other = self.other.outline;
        let old_indent = self.other.column(node.start);
        let is_indented = matches!(other.format, Format::Yaml | Format::Json);
        let mut text = String::new();
        for (number, line) in other.text[node.name_end..node.end].split('\n').enumerate() {
            let mut line = line.strip_suffix('\r').unwrap_or(line);
            if number > 0 {
                text.push_str(self.line_break);
            }
            if number > 0 && is_indented && !line.is_empty() {
                let spaces = line.len() - line.trim_start_matches(' ').len();
                line = &line[spaces..];
                text.push_str(&self.spaces((spaces + indent).saturating_sub(old_indent))?);
            }
            text.push_str(line);
        }
        Ok(text)
    }

    fn spaces(&mut self, count: usize) -> Result<String, Failure> {
        self.indentation_bytes += count;
        if self.indentation_bytes > CONTENT_BYTES_MAX {
            return Err(Failure::ambiguous("the merged content would be too large"));
        }
        Ok(" ".repeat(count))
    }

    fn push(&mut self, range: Range<usize>, text: String, indent: usize) {
        self.edits.push(Edit { range, text, indent });
    }
}

/// The name of a node with the list indexes of `key`. In properties, the indexes are part of the name.
fn name_with_indexes(outline: &Outline<'_>, node: &Node, key: &Key) -> String {
    let name = &outline.text[node.start..node.name_end];
    let indexes = Vec::from_iter(path::indexes(&key.path).map(|(_, index)| index));
    let outer_indexes = indexes.len().saturating_sub(path::indexes(name).count());
    path::with_indexes(name, indexes.into_iter().skip(outer_indexes))
}
