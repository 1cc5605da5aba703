//! TOML 1.1, as Jackson reads it: numbers may have any size, and dotted keys may extend a table that has its own
//! header.

use std::borrow::Cow;
use std::cell::Cell;

use toml_parser::decoder::{Encoding, ScalarKind};
use toml_parser::lexer::{Lexer, Token, TokenKind};
use toml_parser::parser::{EventReceiver, ValidateWhitespace, parse_document};
use toml_parser::{ErrorSink, Expected, ParseError, Raw, Source, Span};

use super::PositionedError;
use crate::hash::HashMap;

/// Larger documents are not checked: the parser uses up to 30 times their size in memory.
const TOML_CHECK_BYTES_MAX: usize = 1 << 20;
/// Values nested more deeply are not checked: the parser uses stack space for each level.
const DEPTH_MAX: usize = 100;
/// Keys with more parts are not checked for duplicates, so that a megabyte of key parts is processed quickly.
const KEY_PARTS_MAX: usize = 1_000;

pub(super) fn check(text: &str) -> Result<(), PositionedError> {
    if text.len() > TOML_CHECK_BYTES_MAX {
        return Ok(());
    }
    let source = Source::new(text);
    let has_failed = Cell::new(false);
    let mut tables = KeyValidator::new(source, &has_failed);
    let mut first = None;
    let mut note = |error: ParseError| {
        has_failed.set(true);
        first.get_or_insert(error);
    };
    let mut receiver = ValidateWhitespace::new(&mut tables, source);
    // The parser needs its tokens in memory and does not stop at an error, so it gets one statement at a time.
    let mut lexer = source.lex();
    let mut statement = Vec::new();
    while !has_failed.get() && read_statement(&mut lexer, &mut statement) {
        parse_document(&statement, &mut receiver, &mut note);
    }
    match first {
        None => Ok(()),
        Some(error) => {
            let span = error.unexpected().or(error.context());
            Err(PositionedError::at_byte_offset(
                text,
                span.map_or(0, |span| span.start()),
                error_reason(&error),
            ))
        }
    }
}

/// Replaces `tokens` with those up to the next newline outside brackets. Returns whether there were any.
fn read_statement(lexer: &mut Lexer<'_>, tokens: &mut Vec<Token>) -> bool {
    tokens.clear();
    let mut depth = 0_usize;
    for token in lexer {
        tokens.push(token);
        match token.kind() {
            TokenKind::LeftSquareBracket | TokenKind::LeftCurlyBracket => depth += 1,
            TokenKind::RightSquareBracket | TokenKind::RightCurlyBracket => depth = depth.saturating_sub(1),
            TokenKind::Newline if depth == 0 => break,
            _ => {}
        }
    }
    !tokens.is_empty()
}

fn error_reason(error: &ParseError) -> String {
    let expected = error.expected().unwrap_or_default().iter().map(|one| match one {
        Expected::Literal("\n") => "a newline".to_owned(),
        Expected::Literal(text) => format!("`{text}`"),
        Expected::Description(text) => (*text).to_owned(),
        _ => "something else".to_owned(),
    });
    let expected: Vec<_> = expected.collect();
    match &*expected {
        [] => error.description().to_owned(),
        some => format!("{}, expected {}", error.description(), some.join(", ")),
    }
}

/// The kind of item that a key refers to.
#[derive(Clone, Copy, Debug)]
enum Node {
    /// A value: nothing can be added to it, even if it is an array or a table.
    Value,
    /// A table. Only one header (`[a]`) may define it, and only before any of its keys is set.
    Table { is_defined: bool },
    /// Tables with headers such as `[[a]]`. Keys are added to the last one.
    Array { last: usize },
}

/// The TOML keys defined so far. Values are checked, but not stored.
struct KeyValidator<'s> {
    source: Source<'s>,
    /// Whether an error has occurred. The parser continues, but only the first error is reported.
    has_failed: &'s Cell<bool>,
    nodes: Vec<Node>,
    /// Nodes by parent table and key.
    keys: HashMap<(usize, Cow<'s, str>), usize>,
    /// The table opened by the most recent table header.
    table: usize,
    /// The enclosing arrays (`None`) and inline tables, innermost last.
    enclosing: Vec<Option<usize>>,
    /// The key that is being read, with its parts.
    path: Vec<(Cow<'s, str>, Span)>,
    /// Whether the current key has more than [`KEY_PARTS_MAX`] parts.
    is_long: bool,
}

type TomlResult<T> = Result<T, ParseError>;

impl<'s> KeyValidator<'s> {
    fn new(source: Source<'s>, has_failed: &'s Cell<bool>) -> KeyValidator<'s> {
        KeyValidator {
            source,
            has_failed,
            nodes: vec![Node::Table { is_defined: true }],
            keys: HashMap::default(),
            table: 0,
            enclosing: Vec::new(),
            path: Vec::new(),
            is_long: false,
        }
    }

    fn span_text(&self, span: Span) -> &'s str {
        let text = self.source.input().get(span.start()..span.end());
        text.unwrap_or_default()
    }

    fn clear_key(&mut self) {
        self.path.clear();
        self.is_long = false;
    }

    fn add_node(&mut self, node: Node) -> usize {
        self.nodes.push(node);
        self.nodes.len() - 1
    }

    fn node(&self, number: usize) -> Node {
        self.nodes.get(number).copied().unwrap_or(Node::Value)
    }

    fn set_node(&mut self, number: usize, node: Node) {
        if let Some(place) = self.nodes.get_mut(number) {
            *place = node;
        }
    }

    /// Finds or creates the table that contains the last part of the key. Returns it with that part, or `None` if the
    /// key is too long or missing.
    fn resolve_parent_table(
        &mut self,
        mut table: usize,
        is_header: bool,
    ) -> TomlResult<Option<(usize, Cow<'s, str>, Span)>> {
        let mut path = std::mem::take(&mut self.path);
        if std::mem::take(&mut self.is_long) {
            return Ok(None);
        }
        let Some((name, at)) = path.pop() else {
            return Ok(None);
        };
        for (part, at) in path {
            let found = self.keys.get(&(table, part.clone())).copied();
            table = match found.map(|number| (number, self.node(number))) {
                None => {
                    let is_defined = !is_header;
                    let new = self.add_node(Node::Table { is_defined });
                    self.keys.insert((table, part), new);
                    new
                }
                Some((_, Node::Value)) => {
                    return Err(parse_error(
                        "cannot add keys to a value that is already defined",
                        at,
                    ));
                }
                Some((_, Node::Array { last })) => last,
                Some((number, Node::Table { .. })) => {
                    if !is_header {
                        self.set_node(number, Node::Table { is_defined: true });
                    }
                    number
                }
            };
        }
        Ok(Some((table, name, at)))
    }

    /// Handles a table header: `[a.b]`, or `[[a.b]]` for an array of tables.
    fn begin_table(&mut self, is_array: bool) -> TomlResult<()> {
        let defined = Node::Table { is_defined: true };
        let Some((parent, name, at)) = self.resolve_parent_table(0, true)? else {
            self.table = self.add_node(defined);
            return Ok(());
        };
        let found = self.keys.get(&(parent, name.clone())).copied();
        self.table = match (found.map(|number| (number, self.node(number))), is_array) {
            (None, _) => {
                let table = self.add_node(defined);
                let named = if is_array {
                    self.add_node(Node::Array { last: table })
                } else {
                    table
                };
                self.keys.insert((parent, name), named);
                table
            }
            (Some((number, Node::Array { .. })), true) => {
                let last = self.add_node(defined);
                self.set_node(number, Node::Array { last });
                last
            }
            (Some((number, Node::Table { is_defined: false })), false) => {
                self.set_node(number, defined);
                number
            }
            _ => return Err(parse_error("duplicate key", at)),
        };
        Ok(())
    }

    fn begin_value(&mut self) -> TomlResult<()> {
        let table = self.enclosing.last().copied().flatten().unwrap_or(self.table);
        let Some((parent, name, at)) = self.resolve_parent_table(table, false)? else {
            return Ok(());
        };
        let value = self.add_node(Node::Value);
        match self.keys.insert((parent, name), value) {
            None => Ok(()),
            Some(_) => Err(parse_error("duplicate key", at)),
        }
    }
}

fn parse_error(reason: &'static str, at: Span) -> ParseError {
    ParseError::new(reason).with_unexpected(at)
}

fn report_error(done: TomlResult<()>, errors: &mut dyn ErrorSink) {
    if let Err(error) = done {
        errors.report_error(error);
    }
}

impl EventReceiver for KeyValidator<'_> {
    fn std_table_open(&mut self, _: Span, _: &mut dyn ErrorSink) {
        self.clear_key();
    }

    fn std_table_close(&mut self, _: Span, errors: &mut dyn ErrorSink) {
        report_error(self.begin_table(false), errors);
    }

    fn array_table_open(&mut self, _: Span, _: &mut dyn ErrorSink) {
        self.clear_key();
    }

    fn array_table_close(&mut self, _: Span, errors: &mut dyn ErrorSink) {
        report_error(self.begin_table(true), errors);
    }

    fn inline_table_open(&mut self, _: Span, _: &mut dyn ErrorSink) -> bool {
        let table = self.add_node(Node::Table { is_defined: true });
        self.enclosing.push(Some(table));
        self.enclosing.len() <= DEPTH_MAX
    }

    fn inline_table_close(&mut self, _: Span, _: &mut dyn ErrorSink) {
        self.enclosing.pop();
    }

    fn array_open(&mut self, _: Span, _: &mut dyn ErrorSink) -> bool {
        self.enclosing.push(None);
        self.enclosing.len() <= DEPTH_MAX
    }

    fn array_close(&mut self, _: Span, _: &mut dyn ErrorSink) {
        self.enclosing.pop();
    }

    fn simple_key(&mut self, span: Span, encoding: Option<Encoding>, errors: &mut dyn ErrorSink) {
        if self.has_failed.get() || self.is_long {
            return;
        }
        if self.path.len() == KEY_PARTS_MAX {
            self.is_long = true;
            return;
        }
        let text = self.span_text(span);
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-';
        let mut key = Cow::Borrowed("");
        if encoding.is_none() && !text.is_empty() && text.bytes().all(is_plain) {
            // Most keys need no decoding, which takes several times as long.
            key = Cow::Borrowed(text);
        } else {
            Raw::new_unchecked(text, encoding, span).decode_key(&mut key, errors);
        }
        self.path.push((key, span));
    }

    fn key_val_sep(&mut self, _: Span, errors: &mut dyn ErrorSink) {
        report_error(self.begin_value(), errors);
    }

    fn scalar(&mut self, span: Span, encoding: Option<Encoding>, errors: &mut dyn ErrorSink) {
        if self.has_failed.get() {
            return;
        }
        let mut value = Cow::Borrowed("");
        let raw = Raw::new_unchecked(self.span_text(span), encoding, span);
        let is_wrong = match raw.decode_scalar(&mut value, errors) {
            ScalarKind::DateTime => !is_date_time(&value),
            ScalarKind::Float => value.parse::<f64>().is_err(),
            ScalarKind::Integer(radix) => !is_integer(&value, radix.value()),
            ScalarKind::String | ScalarKind::Boolean(_) => false,
        };
        if is_wrong {
            errors.report_error(parse_error("invalid number or date-time", span));
        }
    }

    fn newline(&mut self, _: Span, _: &mut dyn ErrorSink) {
        // After an error, a key may have no value.
        self.clear_key();
    }
}

/// The decoder accepts invalid digits, so they are checked here. The number may have any size.
fn is_integer(text: &str, radix: u32) -> bool {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    !digits.is_empty() && digits.chars().all(|found| found.is_digit(radix))
}

/// Whether this looks like a date, a time or both. Jackson does not check that the date exists.
fn is_date_time(text: &str) -> bool {
    let digit = |found: char| if found.is_ascii_digit() { '0' } else { found };
    let shape: String = text.to_ascii_uppercase().chars().map(digit).collect();
    let is_time = |shape: &str| match shape.strip_prefix("00:00").map(|rest| rest.strip_prefix(":00")) {
        None => false,
        Some(None) => shape.len() == 5,
        Some(Some("")) => true,
        Some(Some(rest)) => {
            rest.len() > 1
                && rest
                    .strip_prefix('.')
                    .is_some_and(|part| !part.contains(|found| found != '0'))
        }
    };
    let Some(rest) = shape.strip_prefix("0000-00-00") else {
        return is_time(&shape);
    };
    let Some(time) = rest.strip_prefix(['T', ' ']) else {
        return rest.is_empty();
    };
    let offsets = ["Z", "+00:00", "-00:00"];
    let local = offsets.iter().find_map(|offset| time.strip_suffix(offset));
    is_time(local.unwrap_or(time))
}
