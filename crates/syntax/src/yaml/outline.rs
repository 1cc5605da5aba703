//! The outline of valid YAML. Content with keys other than scalars of one line has none.
//!
//! The recursion ends at the depth limit of [`Tree`].

use std::borrow::Cow;
use std::collections::HashMap;
use std::rc::Rc;

use super::Tokens;
use super::scanner::{Span, Style, Token};
use crate::outline::{Shape, Tree, without_indentation};

pub(crate) fn read(text: &str, tokens: &Tokens) -> Option<Tree> {
    let mut reader = Reader {
        text,
        byte_offsets: (!text.is_ascii()).then(|| text.char_indices().map(|(at, _)| at).collect()),
        tokens: &tokens.0,
        tree: Tree::default(),
        anchors: HashMap::new(),
    };
    loop {
        let (token, start) = reader.peek();
        match token {
            Token::StreamEnd => return Some(reader.tree),
            Token::Version(_) | Token::TagHandle(_) | Token::Directive | Token::DocumentEnd => {
                reader.take(token)?;
            }
            _ => {
                reader.take(Token::DocumentStart);
                let document = reader.tree.add_document(start)?;
                reader.read_value(document, start, false)?;
            }
        }
    }
}

struct Reader<'a> {
    text: &'a str,
    /// The byte offset of each character, because the scanner counts characters. `None` for ASCII.
    byte_offsets: Option<Vec<usize>>,
    /// The tokens that have not been consumed yet.
    tokens: &'a [(Token, usize)],
    tree: Tree,
    /// The nodes that are complete, by their anchor.
    anchors: HashMap<&'a str, usize>,
}

impl<'a> Reader<'a> {
    /// Reads the value of a node. An empty value ends at `end`. In a block map, a list need not be indented.
    fn read_value(&mut self, node: usize, mut end: usize, is_in_block_map: bool) -> Option<()> {
        let mut anchor = None;
        let mut tag = None;
        loop {
            let (token, start) = self.peek();
            match token {
                Token::Anchor(name) => {
                    anchor = Some(self.slice(name));
                    self.anchors.remove(self.slice(name));
                    end = self.byte_offset(name.end);
                }
                Token::Tag(_) => {
                    let name = self.text[start..].split(char::is_whitespace).next()?;
                    tag = Some(name);
                    end = start + name.len();
                }
                _ => break,
            }
            self.take(token)?;
        }

        let (token, start) = self.peek();
        let (mut shape, end) = match token {
            Token::Alias(name) => {
                self.take(token)?;
                let anchored = self.anchors.get(self.slice(name))?;
                (Shape::Alias(*anchored), self.byte_offset(name.end))
            }
            Token::Scalar(_, span) => {
                self.take(token)?;
                let (text, end) = self.scalar(start, span)?;
                (Shape::Scalar(text), end)
            }
            Token::BlockMappingStart => (Shape::BlockMap, self.read_block_map(node)?),
            Token::BlockSequenceStart => {
                self.take(token)?;
                let end = self.read_block_items(node)?;
                self.take(Token::BlockEnd)?;
                (Shape::List, end)
            }
            Token::BlockEntry if is_in_block_map => (Shape::List, self.read_block_items(node)?),
            Token::FlowMappingStart => (
                Shape::FlowMap,
                self.read_flow(node, token, Token::FlowMappingEnd)?,
            ),
            Token::FlowSequenceStart => (Shape::List, self.read_flow(node, token, Token::FlowSequenceEnd)?),
            _ => (Shape::Scalar(Rc::default()), end),
        };
        match (tag, &mut shape) {
            (Some(tag), Shape::Scalar(text)) => *text = format!("{tag} {text}").into(),
            (Some(tag), _) => self.tree.set_tag(node, tag),
            (None, _) => {}
        }
        self.tree.finish(node, shape, end);
        self.anchors.extend(anchor.map(|name| (name, node)));
        Some(())
    }

    /// Returns the end of the map.
    fn read_block_map(&mut self, node: usize) -> Option<usize> {
        self.take(Token::BlockMappingStart)?;
        while self.take(Token::BlockEnd).is_none() {
            self.read_field(node, true)?;
        }
        self.tree.end_of_children(node)
    }

    /// Returns the end of the list.
    fn read_block_items(&mut self, node: usize) -> Option<usize> {
        while let Some(dash) = self.take(Token::BlockEntry) {
            let start = match self.peek() {
                (Token::BlockEntry | Token::BlockEnd | Token::Key, _) => dash + 1,
                (_, start) => start,
            };
            let item = self.tree.add_item(node, start)?;
            self.read_value(item, start, false)?;
        }
        self.tree.end_of_children(node)
    }

    /// Reads a map or a list in brackets, and returns its end.
    fn read_flow(&mut self, node: usize, open: Token, close: Token) -> Option<usize> {
        self.take(open)?;
        loop {
            if let Some(bracket) = self.take(close) {
                return Some(bracket + 1);
            }
            if open == Token::FlowMappingStart {
                self.read_field(node, false)?;
            } else {
                let (_, start) = self.peek();
                let item = self.tree.add_item(node, start)?;
                self.read_value(item, start, false)?;
            }
            if self.peek().0 != close {
                self.take(Token::FlowEntry)?;
            }
        }
    }

    fn read_field(&mut self, map: usize, is_in_block_map: bool) -> Option<()> {
        self.take(Token::Key)?;
        let (token @ Token::Scalar(style, span), start) = self.peek() else {
            return None;
        };
        self.take(token)?;
        let name_end = self.byte_offset(span.end + usize::from(style != Style::Plain));
        let written = &self.text[start..name_end];
        let name = match style {
            // In JSON that is labelled as YAML, a comment would become part of the next key.
            Style::Plain if written.starts_with("/*") && written.contains([' ', '"']) => return None,
            Style::Plain => Cow::Borrowed(written),
            Style::Single => Cow::Owned(self.slice(span).replace("''", "'")),
            Style::Double => Cow::Owned(serde_json::from_str(written).ok()?),
            Style::Long => return None,
        };
        let colon = self.take(Token::Value)?;
        let field = self.tree.add_field(map, &name, start, name_end)?;
        self.read_value(field, colon + 1, is_in_block_map)
    }

    /// The text of the scalar at `start`, and its end.
    fn scalar(&self, start: usize, span: Span) -> Option<(Rc<str>, usize)> {
        let end = match self.text[start..].chars().next()? {
            '|' | '>' => return self.block_scalar(start, span),
            '"' | '\'' => self.byte_offset(span.end + 1),
            _ => self.byte_offset(span.end),
        };
        Some((without_indentation(&self.text[start..end]), end))
    }

    /// The text of a block scalar has its indicators, its lines, and the final line breaks that belong to its value.
    fn block_scalar(&self, start: usize, span: Span) -> Option<(Rc<str>, usize)> {
        let indicators = self.text[start..].split(char::is_whitespace).next()?;
        let before_content = &self.text[start..self.byte_offset(span.begin)];
        let indent = before_content.len() - before_content.trim_end_matches(' ').len();

        let mut text = indicators.replace(|indicator: char| indicator.is_ascii_digit(), "");
        text.extend(before_content.matches('\n'));
        for (number, line) in self.slice(span).split('\n').enumerate() {
            if number > 0 {
                text.push('\n');
            }
            let line = line.strip_suffix('\r').unwrap_or(line);
            let skipped = if number > 0 { indent } else { 0 };
            text.push_str(line.get(skipped..).unwrap_or_default());
        }

        let mut end = self.byte_offset(span.end);
        let rest = &self.text[end..];
        let blanks = &rest[..rest.len() - rest.trim_start_matches([' ', '\r', '\n']).len()];
        if indicators.contains('+') {
            text.extend(blanks.matches('\n'));
            let (kept_lines, _) = blanks.rsplit_once('\n').unwrap_or_default();
            end += kept_lines.trim_end_matches('\r').len();
        } else if !indicators.contains('-') && blanks.contains('\n') {
            text.push('\n');
        }
        Some((text.into(), end))
    }

    /// The next token and its start.
    fn peek(&self) -> (Token, usize) {
        match self.tokens.first() {
            Some((token, offset)) => (*token, self.byte_offset(*offset)),
            None => (Token::StreamEnd, self.text.len()),
        }
    }

    /// Consumes the next token if it is the expected one, and returns its start.
    fn take(&mut self, expected: Token) -> Option<usize> {
        let (token, start) = self.peek();
        if token != expected {
            return None;
        }
        self.tokens = self.tokens.get(1..)?;
        Some(start)
    }

    fn byte_offset(&self, character: usize) -> usize {
        match &self.byte_offsets {
            Some(offsets) => offsets.get(character).copied().unwrap_or(self.text.len()),
            None => character.min(self.text.len()),
        }
    }

    fn slice(&self, span: Span) -> &'a str {
        &self.text[self.byte_offset(span.begin)..self.byte_offset(span.end)]
    }
}
