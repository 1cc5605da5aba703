//! Reads TOML from the events of `toml_parser`.

use std::borrow::Cow;

use toml_parser::decoder::ScalarKind;
use toml_parser::parser::{Event, EventKind, RecursionGuard, parse_document};
use toml_parser::{ParseError, Source};

use super::readers::{Collector, DEPTH_MAX, Kind};
use crate::hash::HashMap;

/// An open array or inline table.
struct Container {
    /// The length of its key.
    key_length: usize,
    is_array: bool,
    children: usize,
}

pub(super) fn read(text: &str, collector: &mut Collector<'_>) -> Option<()> {
    let source = Source::new(text);
    let mut events: Vec<Event> = Vec::new();
    let mut error: Option<ParseError> = None;
    let mut receiver = RecursionGuard::new(&mut events, u32::try_from(DEPTH_MAX).ok()?);
    parse_document(&source.lex().into_vec(), &mut receiver, &mut error);

    // The index of the last table with a header such as `[[a]]`, by its key.
    let mut last_tables: HashMap<String, usize> = HashMap::default();
    let mut table_length = 0;
    let mut containers: Vec<Container> = Vec::new();
    for event in events {
        let kind = event.kind();
        let starts_value = matches!(
            kind,
            EventKind::Scalar | EventKind::ArrayOpen | EventKind::InlineTableOpen
        );
        if starts_value && let Some(container) = containers.last_mut() {
            if container.is_array {
                collector.push_index(container.children);
            }
            container.children += 1;
        }

        let mut decoded = Cow::Borrowed("");
        match kind {
            EventKind::StdTableOpen | EventKind::ArrayTableOpen => collector.key.clear(),
            EventKind::SimpleKey => {
                collector.charge(collector.key.len())?;
                if let Some(index) = last_tables.get(&collector.key) {
                    collector.push_index(*index);
                }
                source.get(event)?.decode_key(&mut decoded, &mut error);
                collector.push_field(&decoded);
            }
            EventKind::StdTableClose => table_length = collector.key.len(),
            EventKind::ArrayTableClose => {
                let last = last_tables.entry(collector.key.clone());
                collector.push_index(*last.and_modify(|index| *index += 1).or_default());
                table_length = collector.key.len();
            }
            EventKind::ArrayOpen | EventKind::InlineTableOpen => containers.push(Container {
                key_length: collector.key.len(),
                is_array: kind == EventKind::ArrayOpen,
                children: 0,
            }),
            EventKind::ArrayClose | EventKind::InlineTableClose => {
                let container = containers.pop()?;
                if container.children == 0 {
                    collector.add(if container.is_array { "[]" } else { "{}" }, Kind::Plain)?;
                }
            }
            EventKind::Scalar => match source.get(event)?.decode_scalar(&mut decoded, &mut error) {
                ScalarKind::String => collector.add(&decoded.replace("\r\n", "\n"), Kind::Quoted)?,
                _ => collector.add(source.get(event)?.as_str(), Kind::Plain)?,
            },
            _ => {}
        }

        if matches!(
            kind,
            EventKind::Scalar | EventKind::ArrayClose | EventKind::InlineTableClose
        ) {
            let parent_length = containers
                .last()
                .map_or(table_length, |container| container.key_length);
            collector.key.truncate(parent_length);
        }
    }
    error.is_none().then_some(())
}
