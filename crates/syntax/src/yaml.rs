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

use self::scanner::{Scanner, Style, Token};
use super::PositionedError;
use crate::outline::CONTENT_BYTES_MAX;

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

/// The tokens of a text, each with the number of characters before it.
pub(super) struct Tokens(Vec<(Token, usize)>);

pub(super) fn check(text: &str) -> Result<(), PositionedError> {
    let chars = printable_chars(text)?;
    parser::check(&mut Scanner::new(&chars))
}

/// Checks a text and returns its tokens, so that it is scanned only once. `None` if it has a syntax error.
pub(super) fn checked_tokens(text: &str) -> Option<Tokens> {
    let chars = printable_chars(text).ok()?;
    let mut scanner = Scanner::recording(&chars);
    parser::check(&mut scanner).ok()?;
    Some(Tokens(scanner.into_recorded()))
}

/// The tokens of a text, whatever their order.
pub(super) fn tokens(text: &str) -> Option<Tokens> {
    let chars = Vec::from_iter(text.chars());
    let mut scanner = Scanner::recording(&chars);
    while scanner.take().ok()?.0 != Token::StreamEnd {}
    Some(Tokens(scanner.into_recorded()))
}

/// Adds the spaces that YAML 1.2 requires and applications do not: before the lines that continue brackets or quotes,
/// and between a `:` and a tab. They change no value. `None` if the text is invalid, or would become too large.
pub(super) fn with_strict_spacing(text: &str) -> Option<String> {
    let chars = Vec::from_iter(text.chars());
    let mut scanner = Scanner::new(&chars);
    let mut spaced = String::new();
    let mut flow_level = 0_usize;
    let mut block_column = 0;
    loop {
        let (token, position) = scanner.take().ok()?;
        match token {
            Token::StreamEnd => return Some(spaced),
            Token::FlowSequenceStart | Token::FlowMappingStart => flow_level += 1,
            Token::FlowSequenceEnd | Token::FlowMappingEnd => flow_level = flow_level.checked_sub(1)?,
            Token::Key | Token::BlockEntry if flow_level == 0 => block_column = position.column,
            _ => {}
        }
        let quoted_end = match token {
            Token::Scalar(Style::Long, span) if matches!(chars[position.offset], '"' | '\'') => span.end,
            _ => 0,
        };

        let start = if spaced.is_empty() { 0 } else { position.offset };
        for at in start..scanner.peek().ok()?.1.offset {
            spaced.push(chars[at]);
            if chars[at] == '\n' && (flow_level > 0 || at < quoted_end) {
                spaced.push_str(&" ".repeat(block_column + 1));
            } else if token == Token::Value && at == position.offset && chars.get(at + 1) == Some(&'\t') {
                spaced.push(' ');
            }
            if spaced.len() > 4 * CONTENT_BYTES_MAX {
                return None;
            }
        }
    }
}

fn printable_chars(text: &str) -> Result<Vec<char>, PositionedError> {
    // These two loops are vectorized, unlike the decoding of UTF-8.
    let is_plain = |byte: u8| matches!(byte, b'\n' | b' '..=b'~');
    if text
        .bytes()
        .fold(true, |are_plain, byte| are_plain & is_plain(byte))
    {
        return Ok(text.bytes().map(char::from).collect());
    }

    let mut chars = Vec::with_capacity(text.len());
    for (at, found) in text.char_indices() {
        if !is_printable(found) {
            let reason = format!("the character U+{:04X} is not allowed", u32::from(found));
            return Err(PositionedError::at_byte_offset(text, at, reason));
        }
        chars.push(found);
    }
    Ok(chars)
}

fn is_printable(found: char) -> bool {
    matches!(found, '\t' | '\n' | '\r' | ' '..='~' | '\u{85}' | '\u{a0}'..='\u{fffd}' | '\u{10000}'..)
}
