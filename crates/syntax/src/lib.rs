//! Parsers of config content: JSON, YAML, TOML, XML and properties. They check its syntax ([`check`]), and merge the
//! contents of two namespaces ([`environment_keys`]).
//!
//! The checks match the parsers that applications use. Content that those parsers accept is never rejected
//! (`tests/suites/syntax` compares both on random input); where those parsers disagree with a standard, they take
//! precedence. Conversely, some content passes that an application rejects, for example numbers out of its range.
//! docs/guides/validate-syntax.md lists these cases.
//!
//! A check takes less than 50 ms per megabyte, for any input.

pub mod environment_keys;
mod hash;
pub mod outline;
pub mod properties;
pub mod reference_position;
mod toml;
mod xml;
mod yaml;

use std::fmt;

use serde::de::IgnoredAny;

use domain::model::ConfigType;

/// A format whose syntax can be checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// JSON with comments, as Spring Cloud Alibaba reads it. Duplicate keys are allowed, and the last one wins.
    Json,
    /// YAML 1.1, with any number of documents. Keys must be unique within a mapping.
    Yaml,
    /// TOML 1.1, as Jackson reads it.
    Toml,
    /// XML 1.0 with document type definitions.
    Xml,
    /// Java properties.
    Properties,
}

impl Format {
    /// All formats.
    pub const ALL: [Format; 5] = [
        Format::Json,
        Format::Yaml,
        Format::Toml,
        Format::Xml,
        Format::Properties,
    ];

    /// The format of a config. Without a type, it is inferred from the extension of the Data ID. `None` if any content
    /// is allowed.
    pub fn for_config(kind: ConfigType, data_id: &str) -> Option<Format> {
        let kind = match kind {
            ConfigType::Text | ConfigType::Unset => ConfigType::from_file_name(data_id),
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

    /// The display name.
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

/// The first syntax error in a document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyntaxError {
    /// The expected format.
    pub format: Format,
    /// Line number, starting at 1.
    pub line: usize,
    /// Column in characters, starting at 1.
    pub column: usize,
    /// Description of the error.
    pub reason: String,
}

impl fmt::Display for SyntaxError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let SyntaxError {
            format,
            line,
            column,
            reason,
        } = self;
        let format = format.as_str();
        write!(f, "no valid {format}, line {line}, column {column}: {reason}")
    }
}

/// Truncates a message that ends with a [`SyntaxError`] after the column number, because the rest may quote the
/// content.
pub fn without_content_excerpt(message: &str) -> &str {
    let ends = message.match_indices("no valid ").filter_map(|(at, _)| {
        let (place, _) = message[at..].split_once(": ")?;
        (place.contains(", line ") && place.contains(", column ")).then_some(at + place.len())
    });
    ends.min().map_or(message, |end| &message[..end])
}

/// Checks the syntax of a document.
///
/// # Errors
/// The first syntax error.
pub fn check(format: Format, text: &str) -> Result<(), SyntaxError> {
    // Windows editors start files with a byte order mark, and parsers skip it.
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let found = match format {
        Format::Json => check_json(text),
        Format::Yaml => yaml::check(text),
        Format::Toml => toml::check(text),
        Format::Xml => xml::check(text),
        Format::Properties => properties::check(text),
    };
    found.map_err(|PositionedError { line, column, reason }| SyntaxError {
        format,
        line,
        column,
        reason,
    })
}

/// An error with its position: line and column start at 1, and the column is in characters.
#[derive(Clone, Debug, PartialEq, Eq)]
struct PositionedError {
    line: usize,
    column: usize,
    reason: String,
}

impl PositionedError {
    /// Creates an error at a byte offset.
    fn at_byte_offset(text: &str, byte: usize, reason: impl Into<String>) -> PositionedError {
        let before = text.as_bytes().get(..byte).unwrap_or(text.as_bytes());
        let line_begin = before
            .iter()
            .rposition(|&byte| byte == b'\n')
            .map_or(0, |at| at + 1);
        let in_line = before.get(line_begin..).unwrap_or_default();
        // Counts the first byte of each character.
        let is_first = |byte: &&u8| **byte & 0xc0 != 0x80;
        PositionedError {
            line: 1 + before.iter().filter(|&&byte| byte == b'\n').count(),
            column: 1 + in_line.iter().filter(is_first).count(),
            reason: reason.into(),
        }
    }
}

fn check_json(text: &str) -> Result<(), PositionedError> {
    // Skips values without recursion, so that deep nesting cannot overflow the stack.
    let Err(error) = serde_json::from_slice::<IgnoredAny>(&without_comments(text)) else {
        return Ok(());
    };
    let whole = error.to_string();
    let reason = whole.split(" at line ").next().unwrap_or(&whole);
    let lines_before = text.split_inclusive('\n').take(error.line().saturating_sub(1));
    let line_begin: usize = lines_before.map(str::len).sum();
    let byte = line_begin + error.column().saturating_sub(1);
    Err(PositionedError::at_byte_offset(text, byte, reason))
}

/// Replaces `// …` and `/* … */` comments in JSON with spaces, preserving line numbers and byte offsets. An
/// unterminated comment is left in place.
fn without_comments(text: &str) -> Vec<u8> {
    let mut bytes = text.as_bytes().to_vec();
    let mut at = 0;
    let mut is_quoted = false;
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

#[cfg(test)]
use watchdog as _;
