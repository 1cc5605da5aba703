//! The outline of valid TOML.

use std::borrow::Cow;
use std::collections::HashMap;
use std::iter::Peekable;

use toml_parser::parser::{Event, EventKind, RecursionGuard, parse_document};
use toml_parser::{ParseError, Source};

use super::{DEPTH_MAX, Shape, Tree, field_path};

pub(super) fn read(text: &str) -> Option<Tree> {
    let source = Source::new(text);
    let mut events: Vec<Event> = Vec::new();
    let mut error: Option<ParseError> = None;
    let mut receiver = RecursionGuard::new(&mut events, u32::try_from(DEPTH_MAX).ok()?);
    parse_document(&source.lex().into_vec(), &mut receiver, &mut error);
    if error.is_some() {
        return None;
    }
    events.retain(|event| {
        !matches!(
            event.kind(),
            EventKind::Whitespace
                | EventKind::Comment
                | EventKind::Newline
                | EventKind::KeySep
                | EventKind::ValueSep
        )
    });

    let mut reader = Reader {
        source,
        events: events.into_iter().peekable(),
        tree: Tree::default(),
        array_lengths: HashMap::new(),
    };
    let document = reader.tree.add_document(0)?;
    let mut table = document;
    while let Some(event) = reader.events.peek() {
        match event.kind() {
            EventKind::StdTableOpen | EventKind::ArrayTableOpen => table = reader.read_header(document)?,
            _ => reader.read_field(table)?,
        }
    }
    Some(reader.tree)
}

struct Reader<'a> {
    source: Source<'a>,
    events: Peekable<std::vec::IntoIter<Event>>,
    tree: Tree,
    /// The number of headers such as `[[a]]` so far, by their key.
    array_lengths: HashMap<String, usize>,
}

impl<'a> Reader<'a> {
    fn read_header(&mut self, document: usize) -> Option<usize> {
        let open = self.events.next()?;
        let (parts, _) = self.read_name()?;
        let end = self.events.next()?.span().end();

        let mut path = String::new();
        for (position, part) in parts.iter().enumerate() {
            path = field_path(&path, part);
            if open.kind() == EventKind::ArrayTableOpen && position + 1 == parts.len() {
                *self.array_lengths.entry(path.clone()).or_default() += 1;
            }
            if let Some(length) = self.array_lengths.get(&path) {
                path = format!("{path}[{}]", length - 1);
            }
        }
        let table = self.tree.add_field(document, &path, open.span().start(), end)?;
        self.tree.finish(table, Shape::Table, end);
        Some(table)
    }

    /// Returns the parts of a dotted name, and its end.
    fn read_name(&mut self) -> Option<(Vec<Cow<'a, str>>, usize)> {
        let mut parts = Vec::new();
        let mut end = None;
        while let Some(event) = self.take(EventKind::SimpleKey) {
            let mut part = Cow::Borrowed("");
            self.source.get(event)?.decode_key(&mut part, &mut ());
            parts.push(part);
            end = Some(event.span().end());
        }
        (parts.len() <= DEPTH_MAX).then_some((parts, end?))
    }

    fn read_field(&mut self, table: usize) -> Option<()> {
        let start = self.events.peek()?.span().start();
        let (parts, name_end) = self.read_name()?;
        self.take(EventKind::KeyValSep)?;
        let node = self.tree.add_field(table, &parts.join("."), start, name_end)?;
        self.read_value(node)
    }

    fn read_value(&mut self, node: usize) -> Option<()> {
        let first = self.events.next()?;
        let (shape, last) = match first.kind() {
            EventKind::Scalar => {
                let text = self.source.get(first)?.as_str().replace("\r\n", "\n");
                (Shape::Scalar(text.into()), first)
            }
            EventKind::ArrayOpen => loop {
                if let Some(close) = self.take(EventKind::ArrayClose) {
                    break (Shape::List, close);
                }
                let item = self.tree.add_item(node, self.events.peek()?.span().start())?;
                self.read_value(item)?;
            },
            EventKind::InlineTableOpen => loop {
                if let Some(close) = self.take(EventKind::InlineTableClose) {
                    break (Shape::FlowMap, close);
                }
                self.read_field(node)?;
            },
            _ => return None,
        };
        self.tree.finish(node, shape, last.span().end());
        Some(())
    }

    fn take(&mut self, kind: EventKind) -> Option<Event> {
        self.events.next_if(|event| event.kind() == kind)
    }
}
