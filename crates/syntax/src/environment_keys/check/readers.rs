//! Flattens a content into properties, as Spring does before it binds them.

use std::collections::BTreeMap;
use std::fmt::Write;

use serde_json::Value;

use super::{Marks, Version, properties, toml, yaml};
use crate::hash::HashSet;
use crate::{Format, without_comments};

/// Maximum number of elements in a key. It limits all recursion of the check.
pub(super) const DEPTH_MAX: usize = 128;
/// Maximum total size of all keys and values. Aliases and long parent keys can multiply a small content.
const EXPANDED_BYTES_MAX: usize = 64 << 20;
/// The size that each step of reading counts in addition to its text.
const OVERHEAD_BYTES: usize = 100;

/// The properties of a content that are marked, or that may identify a list item.
#[derive(Default)]
pub(super) struct Properties {
    pub(super) all: Vec<Property>,
    /// For each document that has values, the unmarked ones that select when it applies.
    pub(super) conditions: BTreeMap<usize, Vec<String>>,
}

pub(super) struct Property {
    pub(super) document: usize,
    /// The key as it is written.
    pub(super) key: String,
    /// The key in the form of [`normalize`].
    name: String,
    /// The length of the part of `name` before its first number.
    head_length: usize,
    /// The value, with escape sequences decoded.
    pub(super) text: String,
    is_quoted: bool,
    /// Whether this is the YAML tag of the key.
    pub(super) is_tag: bool,
    pub(super) is_marked: bool,
    /// Whether it is marked, and no change of it is confirmed.
    pub(super) is_protected: bool,
}

/// How a value is written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Plain,
    Quoted,
    Tag,
}

/// Receives the values that a parser finds. Its methods return `None` at a limit.
pub(super) struct Collector<'a> {
    /// The key of the next value.
    pub(super) key: String,
    /// The number of the current document.
    pub(super) document: usize,
    marks: &'a Marks,
    confirmed: HashSet<(usize, String)>,
    properties: Properties,
    bytes: usize,
}

impl Properties {
    /// `None` if the content is invalid, or exceeds a limit.
    pub(super) fn read(version: &Version<'_>, marks: &Marks) -> Option<Properties> {
        let confirmed = version.confirmed.iter();
        let mut collector = Collector {
            key: String::new(),
            document: 0,
            marks,
            confirmed: confirmed
                .map(|(document, key)| (*document, comparable(&normalize(key))))
                .collect(),
            properties: Properties::default(),
            bytes: 0,
        };
        let text = version.text.strip_prefix('\u{feff}').unwrap_or(version.text);
        match version.format {
            Format::Yaml => yaml::read(text, &mut collector)?,
            Format::Json => collector.add_json(&serde_json::from_slice(&without_comments(text)).ok()?)?,
            Format::Toml => toml::read(text, &mut collector)?,
            Format::Properties => properties::read(text, &mut collector)?,
            Format::Xml => return None,
        }
        Some(collector.properties)
    }
}

impl Property {
    /// The normalized name of the outermost list that it may be in, or else its own.
    pub(super) fn head(&self) -> &str {
        &self.name[..self.head_length]
    }

    /// The other elements of its name, each with its number if it is a list index.
    pub(super) fn elements_after_head(&self) -> impl Iterator<Item = (&str, Option<usize>)> {
        let elements = self.name[self.head_length..].split('.').skip(1);
        elements.map(|element| {
            (
                element,
                element.strip_prefix('[').and_then(|index| index.parse().ok()),
            )
        })
    }

    /// All that decides which value an application gets.
    pub(super) fn reading(&self) -> (&str, bool, bool) {
        (&self.text, self.is_quoted, self.is_tag)
    }
}

impl Collector<'_> {
    /// Appends a field to the key, and returns the previous length of the key.
    pub(super) fn push_field(&mut self, name: &str) -> usize {
        let length = self.key.len();
        if length > 0 {
            self.key.push('.');
        }
        self.key.push_str(name);
        length
    }

    /// Appends a list index to the key, and returns the previous length of the key.
    pub(super) fn push_index(&mut self, index: usize) -> usize {
        let length = self.key.len();
        write!(self.key, "[{index}]").expect("writing to a string succeeds");
        length
    }

    /// Adds a value under the current key.
    pub(super) fn add(&mut self, text: &str, kind: Kind) -> Option<()> {
        let key = &self.key;
        // An empty document has no values.
        if key.is_empty() && kind != Kind::Tag {
            return Some(());
        }
        let is_marked = self.marks.covers(key);
        let condition = self.properties.conditions.entry(self.document).or_default();
        let is_profile = key
            .strip_prefix("spring.profiles")
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('['));
        if !is_marked && (is_profile || key.starts_with("spring.config.activate.")) {
            condition.push(text.to_owned());
        }

        let bytes = key.as_bytes();
        let starts_number =
            |at: usize| bytes[at].is_ascii_digit() && (at == 0 || matches!(bytes[at - 1], b'.' | b'['));
        if is_marked || (0..bytes.len()).any(starts_number) {
            let name = normalize(key);
            if name.len() > DEPTH_MAX && name.matches('.').count() > DEPTH_MAX {
                return None;
            }
            let is_confirmed =
                !self.confirmed.is_empty() && self.confirmed.contains(&(self.document, comparable(&name)));
            let head = name
                .split('.')
                .skip(1)
                .take_while(|element| !is_number(element.trim_start_matches('[')));
            self.properties.all.push(Property {
                document: self.document,
                key: key.clone(),
                head_length: head.map(|element| 1 + element.len()).sum(),
                name,
                text: text.to_owned(),
                is_quoted: kind == Kind::Quoted,
                is_tag: kind == Kind::Tag,
                is_marked,
                is_protected: is_marked && !is_confirmed,
            });
        }
        self.charge(self.key.len() + text.len())
    }

    /// Counts a step of reading.
    pub(super) fn charge(&mut self, bytes: usize) -> Option<()> {
        self.bytes += bytes + OVERHEAD_BYTES;
        (self.bytes <= EXPANDED_BYTES_MAX).then_some(())
    }

    /// The parser has limited the depth.
    fn add_json(&mut self, value: &Value) -> Option<()> {
        match value {
            Value::String(text) => self.add(text, Kind::Quoted),
            Value::Array(items) if !items.is_empty() => {
                items.iter().enumerate().try_for_each(|(index, item)| {
                    let length = self.push_index(index);
                    self.add_json(item)?;
                    self.key.truncate(length);
                    Some(())
                })
            }
            Value::Object(fields) if !fields.is_empty() => fields.iter().try_for_each(|(name, field)| {
                let length = self.push_field(name);
                self.add_json(field)?;
                self.key.truncate(length);
                Some(())
            }),
            other => self.add(&other.to_string(), Kind::Plain),
        }
    }
}

/// Puts a dot before each element of a key, and removes case, `-`, `_` and brackets. A list index keeps its `[`.
fn normalize(key: &str) -> String {
    let mut name = String::with_capacity(key.len() + 8);
    for (position, part) in key.split('[').enumerate() {
        let part = part.strip_suffix('.').unwrap_or(part);
        if position == 0 && part.is_empty() {
            continue;
        }
        name.push('.');
        if position > 0 && part.split_once(']').is_some_and(|(index, _)| is_number(index)) {
            name.push('[');
        }
        let significant = part
            .chars()
            .filter(|character| !matches!(character, '-' | '_' | ']'));
        name.extend(significant.map(|character| character.to_ascii_lowercase()));
    }
    name
}

/// A normalized name in which `a[0]` and `a.0` are equal.
fn comparable(name: &str) -> String {
    name.replace('[', "")
}

fn is_number(element: &str) -> bool {
    !element.is_empty() && element.bytes().all(|byte| byte.is_ascii_digit())
}
