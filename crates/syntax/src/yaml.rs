//! YAML, as SnakeYAML 2 reads it, which Spring uses. Tabs between tokens are allowed too, as in libyaml and Go's
//! yaml.v3.
//!
//! YAML 1.2 parsers reject some input that applications have read for years, such as a `]` at the start of a line, and
//! accept other input that breaks applications. So this checker uses the YAML 1.1 grammar of PyYAML, which SnakeYAML
//! and libyaml share: [`scanner`] produces tokens, [`parser`] checks their order. Values are never built.
//!
//! Both work without recursion, and in time linear in the input length.

pub(super) mod outline;
mod parser;
mod scanner;

use super::PositionedError;

/// Position of a character.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct SourcePosition {
    /// Zero-based line.
    line: usize,
    /// Zero-based column.
    column: usize,
    /// Number of characters before it.
    offset: usize,
}

impl SourcePosition {
    fn error(self, reason: impl Into<String>) -> PositionedError {
        PositionedError {
            line: self.line + 1,
            column: self.column + 1,
            reason: reason.into(),
        }
    }
}

pub(super) fn check(text: &str) -> Result<(), PositionedError> {
    if let Some((at, found)) = text.char_indices().find(|(_, found)| !is_printable(*found)) {
        let code = u32::from(found);
        return Err(PositionedError::at_byte_offset(
            text,
            at,
            format!("the character U+{code:04X} is not allowed"),
        ));
    }
    let chars: Vec<char> = text.chars().collect();
    parser::check(&chars)
}

fn is_printable(found: char) -> bool {
    matches!(found, '\t' | '\n' | '\r' | ' '..='~' | '\u{85}' | '\u{a0}'..='\u{fffd}' | '\u{10000}'..)
}
