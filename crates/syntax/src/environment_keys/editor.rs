//! Copies parts of one content into another. All other characters stay as they are.

use std::cmp::Reverse;
use std::ops::Range;

use super::{Ambiguous, path};
use crate::Format;
use crate::outline::{CONTENT_BYTES_MAX, Key, Node, Outline, Shape};

/// A node of the other content that the edited one does not have completely.
pub(super) struct Addition {
    /// Its number in the other content.
    pub(super) node: usize,
    /// Its key in the edited content.
    pub(super) key: Key,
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
    pub(super) fn replace(&mut self, node: &Node, other: &Node) -> Result<(), Ambiguous> {
        let text = self.value_text(other, self.base.column(node.start))?;
        self.push(node.name_end..node.end, text, 0);
        Ok(())
    }

    /// Removes the lines of a node.
    pub(super) fn remove(&mut self, node: &Node) -> Result<(), Ambiguous> {
        if !self.base.begins_line(node.start) {
            return Err(Ambiguous);
        }
        let end = self.base.next_line_start(node.end);
        let end = end.unwrap_or(self.base.outline.text.len());
        self.push(self.base.line_start(node.start)..end, String::new(), 0);
        Ok(())
    }

    /// Adds a field to a map, before the field `next` or else after the last one.
    pub(super) fn insert(
        &mut self,
        map: &Node,
        next: Option<&Node>,
        field: &Addition,
    ) -> Result<(), Ambiguous> {
        let nodes = &self.base.outline.nodes;
        // The tables of a TOML document follow its fields.
        let fields = map
            .children
            .partition_point(|child| nodes[*child].shape != Shape::Table);
        let last = map.children[..fields].last().map(|child| &nodes[*child]);
        match (&map.shape, last) {
            (Shape::FlowMap, Some(last)) => self.insert_in_braces(next, last, field),
            (Shape::BlockMap | Shape::Table, _) => self.insert_lines(map, next, last, field),
            _ => Err(Ambiguous),
        }
    }

    fn insert_in_braces(
        &mut self,
        next: Option<&Node>,
        last: &Node,
        field: &Addition,
    ) -> Result<(), Ambiguous> {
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

    fn insert_lines(
        &mut self,
        map: &Node,
        next: Option<&Node>,
        last: Option<&Node>,
        field: &Addition,
    ) -> Result<(), Ambiguous> {
        let indent = last.map_or(0, |last| self.base.column(last.start));
        let spaces = self.spaces(indent)?;
        let text = self.field_text(field, indent, self.base.outline.format == Format::Toml)?;
        let line_break = self.line_break;

        if let Some(next) = next.filter(|next| !self.base.begins_line(next.start)) {
            self.push(
                next.start..next.start,
                format!("{text}{line_break}{spaces}"),
                indent,
            );
            return Ok(());
        }
        let line_start = match (next, last.unwrap_or(map).end) {
            (Some(next), _) => Some(self.base.line_start(next.start)),
            (None, 0) => Some(0),
            (None, end) => self.base.next_line_start(end),
        };
        let end = self.base.outline.text.len();
        match line_start {
            Some(at) => self.push(at..at, format!("{spaces}{text}{line_break}"), indent),
            None => self.push(end..end, format!("{line_break}{spaces}{text}"), indent),
        }
        Ok(())
    }

    /// Adds a TOML table at the end.
    pub(super) fn append_table(&mut self, table: &Addition) -> Result<(), Ambiguous> {
        let header = &self.other.outline.nodes[table.node];
        let line_break = self.line_break;
        let mut text = format!(
            "{line_break}{}",
            &self.other.outline.text[header.start..header.end]
        );
        for field in &table.children {
            text.push_str(line_break);
            text.push_str(&self.field_text(field, 0, true)?);
        }
        let end = self.base.outline.text.len();
        self.push(end..end, text + line_break, 0);
        Ok(())
    }

    /// Returns the edited content.
    pub(super) fn finish(mut self) -> Result<String, Ambiguous> {
        self.edits
            .sort_by_key(|edit| (edit.range.start, edit.range.end, Reverse(edit.indent)));
        let base = self.base.outline;
        let mut content = base.byte_order_mark.to_owned();
        let mut copied = 0;
        for edit in &self.edits {
            content.push_str(base.text.get(copied..edit.range.start).ok_or(Ambiguous)?);
            content.push_str(&edit.text);
            copied = edit.range.end;
        }
        Ok(content + &base.text[copied..])
    }

    /// The name and the value of a field that starts in the column `indent`.
    fn field_text(&mut self, field: &Addition, indent: usize, is_flow: bool) -> Result<String, Ambiguous> {
        let other = self.other.outline;
        let node = &other.nodes[field.node];
        // In properties, the name has the list indexes.
        let name = &other.text[node.start..node.name_end];
        let indexes = Vec::from_iter(path::indexes(&field.key.path).map(|(_, index)| index));
        let outer_indexes = indexes.len().saturating_sub(path::indexes(name).count());
        let name = path::with_indexes(name, indexes.into_iter().skip(outer_indexes));
        if field.children.is_empty() {
            return Ok(name + &self.value_text(node, indent)?);
        }
        if node.shape == Shape::List {
            return Err(Ambiguous);
        }

        let children = field
            .children
            .iter()
            .map(|child| self.field_text(child, indent + 2, is_flow));
        let children = children.collect::<Result<Vec<_>, _>>()?;
        if is_flow {
            let separator = if other.format == Format::Toml { " =" } else { ":" };
            return Ok(format!("{name}{separator} {{{}}}", children.join(", ")));
        }
        let mut text = name + ":";
        for child in children {
            text.push_str(self.line_break);
            text.push_str(&self.spaces(indent + 2)?);
            text.push_str(&child);
        }
        Ok(text)
    }

    /// The text after the name of a node of the other content, for a name in the column `indent`.
    fn value_text(&mut self, node: &Node, indent: usize) -> Result<String, Ambiguous> {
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

    fn spaces(&mut self, count: usize) -> Result<String, Ambiguous> {
        self.indentation_bytes += count;
        if self.indentation_bytes > CONTENT_BYTES_MAX {
            return Err(Ambiguous);
        }
        Ok(" ".repeat(count))
    }

    fn push(&mut self, range: Range<usize>, text: String, indent: usize) {
        self.edits.push(Edit { range, text, indent });
    }
}
