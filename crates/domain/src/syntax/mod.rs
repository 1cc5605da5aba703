//! Checks that a text is what its format says: JSON, YAML, TOML, XML or properties.
//!
//! What counts is what applications read. A text that their parsers accept is never refused here (`tests/suites/syntax` compares
//! both on random texts); where the parsers of applications disagree with a standard, they are right. In turn, some texts
//! pass that an application refuses, for example numbers out of its range. docs/changes.md lists them.
//!
//! A check takes less than 50 ms for each megabyte, whatever the text.

mod properties;
mod rules;
mod toml;
mod xml;
mod yaml;

use std::fmt;

use serde::de::IgnoredAny;

pub use rules::{Mode, PATTERNS_MAX, Rule, Rules};

use crate::model::ConfigType;

/// A format with rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// JSON with comments, as Spring Cloud Alibaba reads it. A name may occur twice in an object, and the last one counts.
    Json,
    /// YAML 1.1, with any number of documents. A key must occur once in a mapping.
    Yaml,
    /// TOML
    Toml,
    /// XML 1.0 with document type definitions.
    Xml,
    /// Properties of Java.
    Properties,
}

impl Format {
    /// All of them.
    pub const ALL: [Format; 5] = [
        Format::Json,
        Format::Yaml,
        Format::Toml,
        Format::Xml,
        Format::Properties,
    ];

    /// The format of a config. Without a type, the extension of its name counts. `None`: any text is allowed.
    pub fn of(kind: ConfigType, data_id: &str) -> Option<Format> {
        let kind = match kind {
            ConfigType::Text | ConfigType::Unset => ConfigType::of_file(data_id),
            kind => kind,
        };
        match kind {
            ConfigType::Json => Some(Format::Json),
            ConfigType::Yaml => Some(Format::Yaml),
            ConfigType::Toml => Some(Format::Toml),
            ConfigType::Xml => Some(Format::Xml),
            ConfigType::Properties => Some(Format::Properties),
            ConfigType::Html | ConfigType::Text | ConfigType::Unset => None,
        }
    }

    /// The name for people.
    pub fn as_str(self) -> &'static str {
        match self {
            Format::Json => "JSON",
            Format::Yaml => "YAML",
            Format::Toml => "TOML",
            Format::Xml => "XML",
            Format::Properties => "properties",
        }
    }
}

/// The first syntax error of a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyntaxError {
    /// The format that the text should have.
    pub format: Format,
    /// Line, from 1.
    pub line: usize,
    /// Character in the line, from 1.
    pub column: usize,
    /// What is wrong there.
    pub why: String,
}

impl fmt::Display for SyntaxError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let SyntaxError {
            format,
            line,
            column,
            why,
        } = self;
        let format = format.as_str();
        write!(f, "no valid {format}, line {line}, column {column}: {why}")
    }
}

/// A message that ends with a [`SyntaxError`], up to the column of the error. What follows may quote the text.
pub fn without_quotes(message: &str) -> &str {
    let ends = message.match_indices("no valid ").filter_map(|(at, _)| {
        let (place, _) = message[at..].split_once(": ")?;
        (place.contains(", line ") && place.contains(", column ")).then_some(at + place.len())
    });
    ends.min().map_or(message, |end| &message[..end])
}

/// Finds the first syntax error of a text.
///
/// # Errors
/// There is one.
pub fn check(format: Format, text: &str) -> Result<(), SyntaxError> {
    // Editors on Windows begin files with this mark, and parsers skip it.
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let found = match format {
        Format::Json => check_json(text),
        Format::Yaml => yaml::check(text),
        Format::Toml => toml::check(text),
        Format::Xml => xml::check(text),
        Format::Properties => properties::check(text),
    };
    found.map_err(|Fault { line, column, why }| SyntaxError {
        format,
        line,
        column,
        why,
    })
}

/// An error at a place: line and column from 1, the column in characters.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Fault {
    line: usize,
    column: usize,
    why: String,
}

impl Fault {
    /// An error at a byte of the text.
    fn at(text: &str, byte: usize, why: impl Into<String>) -> Fault {
        let before = text.as_bytes().get(..byte).unwrap_or(text.as_bytes());
        let line_begin = before
            .iter()
            .rposition(|&byte| byte == b'\n')
            .map_or(0, |at| at + 1);
        let in_line = before.get(line_begin..).unwrap_or_default();
        // Counts the first byte of each character.
        let is_first = |byte: &&u8| **byte & 0xc0 != 0x80;
        Fault {
            line: 1 + before.iter().filter(|&&byte| byte == b'\n').count(),
            column: 1 + in_line.iter().filter(is_first).count(),
            why: why.into(),
        }
    }
}

fn check_json(text: &str) -> Result<(), Fault> {
    // Skips values without recursion, so that depth costs no stack.
    let Err(error) = serde_json::from_slice::<IgnoredAny>(&without_comments(text)) else {
        return Ok(());
    };
    let whole = error.to_string();
    let why = whole.split(" at line ").next().unwrap_or(&whole);
    let lines_before = text.split_inclusive('\n').take(error.line().saturating_sub(1));
    let line_begin: usize = lines_before.map(str::len).sum();
    let byte = line_begin + error.column().saturating_sub(1);
    Err(Fault::at(text, byte, why))
}

/// JSON with spaces in place of `// …` and `/* … */`. All else keeps its line and byte. A comment without an end stays.
fn without_comments(text: &str) -> Vec<u8> {
    let mut bytes = text.as_bytes().to_vec();
    let (mut at, mut is_quoted) = (0, false);
    while let Some(&byte) = bytes.get(at) {
        match byte {
            b'"' => is_quoted = !is_quoted,
            b'\\' if is_quoted => at += 1,
            b'/' if !is_quoted => {
                let rest = &text[at..];
                let length = match rest.strip_prefix("/*") {
                    Some(inner) => inner.find("*/").map(|length| length + "/**/".len()),
                    None => rest
                        .starts_with("//")
                        .then(|| rest.find(['\n', '\r']).unwrap_or(rest.len())),
                };
                let Some(length) = length else { break };
                for byte in bytes[at..at + length].iter_mut().filter(|byte| **byte != b'\n') {
                    *byte = b' ';
                }
                at += length - 1;
            }
            _ => {}
        }
        at += 1;
    }
    bytes
}

#[cfg(test)]
mod tests;
