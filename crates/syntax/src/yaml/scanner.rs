//! Splits YAML input into tokens.
//!
//! A mapping key is only recognized by the `:` that follows it. So the scanner records where a key may have started,
//! and inserts the token [`Token::Key`] there when it reaches the `:`. Such a simple key has at most 1,024 characters,
//! all on one line.

use std::collections::VecDeque;

use super::SourcePosition;
use crate::PositionedError;

/// Maximum length of a simple key, in characters.
const SIMPLE_KEY_CHARS_MAX: usize = 1_024;
/// Sentinel for the end of input, which never contains this character.
const END_OF_INPUT: char = '\0';

type Result<T> = std::result::Result<T, PositionedError>;

/// The character range `begin..end`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Span {
    pub(super) begin: usize,
    pub(super) end: usize,
}

/// How a scalar is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Style {
    Plain,
    /// Single-quoted; the span excludes the quotes.
    Single,
    Double,
    /// A block scalar, or a multi-line scalar. The span of a block scalar is from its first content line, without
    /// the indentation, to the end of its last one.
    Long,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Token {
    /// `%YAML`, with the major version.
    Version(u32),
    /// `%TAG`, with the handle.
    TagHandle(Span),
    /// A directive other than `%YAML` and `%TAG`.
    Directive,
    DocumentStart,
    DocumentEnd,
    StreamEnd,
    BlockSequenceStart,
    BlockMappingStart,
    BlockEnd,
    FlowSequenceStart,
    FlowSequenceEnd,
    FlowMappingStart,
    FlowMappingEnd,
    BlockEntry,
    FlowEntry,
    Key,
    Value,
    Alias(Span),
    Anchor(Span),
    /// A tag with its handle; the handle is empty for a verbatim tag.
    Tag(Span),
    Scalar(Style, Span),
}

impl Token {
    /// The name used in error messages.
    pub(super) fn name(self) -> &'static str {
        match self {
            Token::Version(_) | Token::TagHandle(_) | Token::Directive => "a directive",
            Token::DocumentStart => "---",
            Token::DocumentEnd => "...",
            Token::StreamEnd => "the end of the content",
            Token::BlockSequenceStart => "a list",
            Token::BlockMappingStart => "a mapping",
            Token::BlockEnd => "a line with less indentation",
            Token::FlowSequenceStart => "[",
            Token::FlowSequenceEnd => "]",
            Token::FlowMappingStart => "{",
            Token::FlowMappingEnd => "}",
            Token::BlockEntry => "-",
            Token::FlowEntry => ",",
            Token::Key => "a key",
            Token::Value => ":",
            Token::Alias(_) => "an alias",
            Token::Anchor(_) => "an anchor",
            Token::Tag(_) => "a tag",
            Token::Scalar(..) => "a text",
        }
    }
}

/// The possible start of a simple key.
#[derive(Clone, Copy, Debug)]
struct SimpleKey {
    flow_level: usize,
    /// Index of the key's first token.
    token: usize,
    /// Whether the line is invalid without a `:`.
    is_required: bool,
    at: usize,
    position: SourcePosition,
}

pub(super) struct Scanner<'a> {
    chars: &'a [char],
    at: usize,
    position: SourcePosition,
    /// Tokens that have not been consumed yet.
    tokens: VecDeque<(Token, SourcePosition)>,
    taken: usize,
    /// The consumed tokens with their offsets; `None` if they are not recorded.
    recorded: Option<Vec<(Token, usize)>>,
    /// Whether no token can be inserted before the first one of `tokens` any more.
    is_next_final: bool,
    is_done: bool,
    /// Number of open brackets.
    flow_level: usize,
    /// Column of the current block; -1 outside of any block.
    indent: isize,
    /// Columns of the enclosing blocks.
    indents: Vec<isize>,
    /// Whether a simple key may begin here.
    allows_key: bool,
    /// Possible simple keys: at most one per flow level, outermost first.
    keys: VecDeque<SimpleKey>,
}

const fn is_line_break(found: char) -> bool {
    matches!(found, '\n' | '\r' | '\u{85}' | '\u{2028}' | '\u{2029}')
}

const fn is_end_of_line(found: char) -> bool {
    found == END_OF_INPUT || is_line_break(found)
}

const fn is_space_or_tab(found: char) -> bool {
    matches!(found, ' ' | '\t')
}

const fn is_blank(found: char) -> bool {
    is_space_or_tab(found) || is_end_of_line(found)
}

const fn is_word_char(found: char) -> bool {
    found.is_ascii_alphanumeric() || matches!(found, '-' | '_')
}

const fn is_uri_char(found: char) -> bool {
    is_word_char(found)
        || matches!(
            found,
            ';' | '/'
                | '?'
                | ':'
                | '@'
                | '&'
                | '='
                | '+'
                | '$'
                | ','
                | '.'
                | '!'
                | '~'
                | '*'
                | '\''
                | '('
                | ')'
                | '['
                | ']'
                | '%'
        )
}

impl<'a> Scanner<'a> {
    pub(super) fn new(chars: &'a [char]) -> Scanner<'a> {
        Scanner {
            chars,
            at: 0,
            position: SourcePosition::default(),
            tokens: VecDeque::new(),
            taken: 0,
            recorded: None,
            is_next_final: false,
            is_done: false,
            flow_level: 0,
            indent: -1,
            indents: Vec::new(),
            allows_key: true,
            keys: VecDeque::new(),
        }
    }

    /// A scanner that records the tokens that are consumed.
    pub(super) fn recording(chars: &'a [char]) -> Scanner<'a> {
        Scanner {
            recorded: Some(Vec::with_capacity(chars.len() / 4)),
            ..Scanner::new(chars)
        }
    }

    pub(super) fn into_recorded(self) -> Vec<(Token, usize)> {
        self.recorded.unwrap_or_default()
    }

    pub(super) fn span_chars(&self, span: Span) -> &'a [char] {
        self.chars.get(span.begin..span.end).unwrap_or_default()
    }

    /// Returns the next token and its position without consuming it. At the end of input, keeps returning the end
    /// token.
    #[inline]
    pub(super) fn peek(&mut self) -> Result<(Token, SourcePosition)> {
        if !self.is_next_final {
            self.fetch_until_final()?;
        }
        Ok(*self.tokens.front().unwrap_or(&(Token::StreamEnd, self.position)))
    }

    /// Consumes the next token.
    #[inline]
    pub(super) fn take(&mut self) -> Result<(Token, SourcePosition)> {
        let next = self.peek()?;
        if self.tokens.pop_front().is_some() {
            self.taken += 1;
            self.is_next_final = false;
            if let Some(recorded) = &mut self.recorded {
                recorded.push((next.0, next.1.offset));
            }
        }
        Ok(next)
    }

    fn fetch_until_final(&mut self) -> Result<()> {
        while self.needs_more_tokens()? {
            self.fetch_next_token()?;
        }
        self.is_next_final = true;
        Ok(())
    }

    /// Whether more input must be scanned: the next token is only final once it cannot start a simple key.
    fn needs_more_tokens(&mut self) -> Result<bool> {
        if self.is_done {
            return Ok(false);
        }
        if self.tokens.is_empty() {
            return Ok(true);
        }
        self.drop_stale_keys()?;
        Ok(self.keys.front().is_some_and(|key| key.token == self.taken))
    }

    fn fetch_next_token(&mut self) -> Result<()> {
        self.skip_to_token();
        self.drop_stale_keys()?;
        self.unwind_indent(self.column());
        let found = self.peek_char(0);
        let next = self.peek_char(1);
        let in_block = self.flow_level == 0;
        match found {
            END_OF_INPUT => self.scan_stream_end(),
            '%' if self.position.column == 0 => self.scan_directive(),
            '-' | '.' if self.is_document_marker() => self.scan_document_marker(found),
            '-' if is_blank(next) => self.scan_block_entry(),
            '[' => self.scan_flow_start(Token::FlowSequenceStart),
            '{' => self.scan_flow_start(Token::FlowMappingStart),
            ']' => self.scan_flow_end(Token::FlowSequenceEnd),
            '}' => self.scan_flow_end(Token::FlowMappingEnd),
            ',' => self.scan_flow_entry(),
            '?' if !in_block || is_blank(next) => self.scan_key(),
            ':' if !in_block || is_blank(next) => self.scan_value(),
            '*' | '&' => self.scan_anchor(found),
            '!' => self.scan_tag(),
            '|' | '>' if in_block => self.scan_block_scalar(),
            '\'' | '"' => self.scan_quoted_scalar(found),
            _ if self.begins_plain_scalar(found, next) => self.scan_plain_scalar(),
            '\t' => Err(self.error("a tab is not allowed here: indent with spaces")),
            _ => Err(self.error(format!("a value cannot start with `{found}`: quote it"))),
        }
    }

    fn begins_plain_scalar(&self, found: char, next: char) -> bool {
        let is_indicator = matches!(
            found,
            '-' | '?'
                | ':'
                | ','
                | '['
                | ']'
                | '{'
                | '}'
                | '#'
                | '&'
                | '*'
                | '!'
                | '|'
                | '>'
                | '\''
                | '"'
                | '%'
                | '@'
                | '`'
        );
        let may_begin = found == '-' || (self.flow_level == 0 && matches!(found, '?' | ':'));
        (!is_blank(found) && !is_indicator) || (!is_blank(next) && may_begin)
    }

    /// Skips blanks, comments and line breaks.
    fn skip_to_token(&mut self) {
        loop {
            // A tab may separate tokens, but not indent a block.
            let allows_tab = self.flow_level > 0 || !self.allows_key;
            self.skip_while(|found| found == ' ' || (found == '\t' && allows_tab));
            if self.peek_char(0) == '#' {
                self.skip_line();
            }
            if !self.skip_line_break() {
                return;
            }
            if self.flow_level == 0 {
                self.allows_key = true;
            }
        }
    }

    /// Discards possible keys that have become too long or whose line has ended. They are ordered by start position, so
    /// the search stops at the first one that is still possible.
    fn drop_stale_keys(&mut self) -> Result<()> {
        while let Some(key) = self.keys.front() {
            if key.position.line == self.position.line && self.at - key.at <= SIMPLE_KEY_CHARS_MAX {
                break;
            }
            Scanner::fail_if_simple_key_required(*key)?;
            self.keys.pop_front();
        }
        Ok(())
    }

    fn fail_if_simple_key_required(key: SimpleKey) -> Result<()> {
        if key.is_required {
            return Err(key.position.error("missing `:` after this key"));
        }
        Ok(())
    }

    fn save_simple_key(&mut self) -> Result<()> {
        if !self.allows_key {
            return Ok(());
        }
        let is_required = self.flow_level == 0 && self.indent == self.column();
        self.drop_simple_key()?;
        self.keys.push_back(SimpleKey {
            flow_level: self.flow_level,
            token: self.taken + self.tokens.len(),
            is_required,
            at: self.at,
            position: self.position,
        });
        Ok(())
    }

    /// Discards the possible key of this flow level.
    fn drop_simple_key(&mut self) -> Result<()> {
        match self.take_simple_key() {
            Some(key) => Scanner::fail_if_simple_key_required(key),
            None => Ok(()),
        }
    }

    fn take_simple_key(&mut self) -> Option<SimpleKey> {
        let level = self.flow_level;
        self.keys.pop_back_if(|key| key.flow_level == level)
    }

    /// Ends the blocks that are indented more than `column`.
    fn unwind_indent(&mut self, column: isize) {
        while self.flow_level == 0 && self.indent > column {
            self.indent = self.indents.pop().unwrap_or(-1);
            self.push(Token::BlockEnd);
        }
    }

    /// Starts a block at this column, unless the current block already has this indentation.
    fn push_indent(&mut self, column: isize) -> bool {
        let is_deeper = self.indent < column;
        if is_deeper {
            self.indents.push(self.indent);
            self.indent = column;
        }
        is_deeper
    }

    fn scan_stream_end(&mut self) -> Result<()> {
        self.unwind_indent(-1);
        self.drop_simple_key()?;
        self.keys.clear();
        self.push(Token::StreamEnd);
        self.is_done = true;
        Ok(())
    }

    fn scan_document_marker(&mut self, found: char) -> Result<()> {
        self.unwind_indent(-1);
        self.drop_simple_key()?;
        self.allows_key = false;
        self.push(if found == '-' {
            Token::DocumentStart
        } else {
            Token::DocumentEnd
        });
        self.advance_chars(3);
        Ok(())
    }

    fn scan_flow_start(&mut self, token: Token) -> Result<()> {
        self.save_simple_key()?;
        self.flow_level += 1;
        self.allows_key = true;
        self.push_single_char_token(token);
        Ok(())
    }

    fn scan_flow_end(&mut self, token: Token) -> Result<()> {
        if self.flow_level == 0 {
            return Err(self.error(format!("unmatched `{}`", token.name())));
        }
        self.drop_simple_key()?;
        self.flow_level -= 1;
        self.allows_key = false;
        self.push_single_char_token(token);
        Ok(())
    }

    fn scan_flow_entry(&mut self) -> Result<()> {
        self.allows_key = true;
        self.drop_simple_key()?;
        self.push_single_char_token(Token::FlowEntry);
        Ok(())
    }

    fn scan_block_entry(&mut self) -> Result<()> {
        if self.flow_level == 0 {
            if !self.allows_key {
                return Err(self.error("a list item is not allowed here"));
            }
            if self.push_indent(self.column()) {
                self.push(Token::BlockSequenceStart);
            }
        }
        self.allows_key = true;
        self.drop_simple_key()?;
        self.push_single_char_token(Token::BlockEntry);
        Ok(())
    }

    fn scan_key(&mut self) -> Result<()> {
        if self.flow_level == 0 {
            self.begin_mapping("a key is not allowed here")?;
        }
        self.allows_key = self.flow_level == 0;
        self.drop_simple_key()?;
        self.push_single_char_token(Token::Key);
        Ok(())
    }

    fn scan_value(&mut self) -> Result<()> {
        if let Some(key) = self.take_simple_key() {
            let number = key.token.saturating_sub(self.taken).min(self.tokens.len());
            self.tokens.insert(number, (Token::Key, key.position));
            if self.flow_level == 0 && self.push_indent(column_to_isize(key.position.column)) {
                self.tokens
                    .insert(number, (Token::BlockMappingStart, key.position));
            }
            self.allows_key = false;
        } else {
            if self.flow_level == 0 {
                self.begin_mapping("a second `:` is not allowed here: quote the value")?;
            }
            self.allows_key = self.flow_level == 0;
        }
        self.push_single_char_token(Token::Value);
        Ok(())
    }

    fn begin_mapping(&mut self, otherwise: &str) -> Result<()> {
        if !self.allows_key {
            return Err(self.error(otherwise));
        }
        if self.push_indent(self.column()) {
            self.push(Token::BlockMappingStart);
        }
        Ok(())
    }

    /// Scans a directive: `%YAML 1.1`, `%TAG ! tag:example.com,2000:`, or anything else after a `%`.
    fn scan_directive(&mut self) -> Result<()> {
        self.unwind_indent(-1);
        self.drop_simple_key()?;
        self.allows_key = false;
        let place = self.position;
        self.advance_chars(1);
        let name = self.skip_while(is_word_char);
        if name.begin == name.end || !is_blank(self.peek_char(0)) {
            return Err(self.error("expected a directive name"));
        }
        self.skip_while(is_space_or_tab);
        let token = match self.span_chars(name) {
            ['Y', 'A', 'M', 'L'] => self.scan_version_directive()?,
            ['T', 'A', 'G'] => self.scan_tag_directive()?,
            _ => {
                self.skip_line();
                Token::Directive
            }
        };
        self.tokens.push_back((token, place));
        self.scan_rest_of_line()
    }

    fn scan_version_directive(&mut self) -> Result<Token> {
        let major = self.skip_while(char::is_numeric);
        let dot = self.peek_char(0);
        self.advance_chars(1);
        let minor = self.skip_while(char::is_numeric);
        let is_number = |span: Span| (1..=3).contains(&(span.end - span.begin));
        if dot != '.' || !is_number(major) || !is_number(minor) || !is_blank(self.peek_char(0)) {
            return Err(self.error("expected a version such as 1.1"));
        }
        let digits = self.span_chars(major).iter();
        let major = digits.fold(0, |all, digit| all * 10 + digit.to_digit(10).unwrap_or_default());
        Ok(Token::Version(major))
    }

    fn scan_tag_directive(&mut self) -> Result<Token> {
        let handle = self.scan_tag_handle()?;
        if !is_space_or_tab(self.peek_char(0)) {
            return Err(self.error("expected a space after the tag handle"));
        }
        self.skip_while(is_space_or_tab);
        self.scan_tag_uri()?;
        if !is_blank(self.peek_char(0)) {
            return Err(self.error("expected the end of the directive"));
        }
        Ok(Token::TagHandle(handle))
    }

    /// Checks that only blanks and a comment follow on the line.
    fn scan_rest_of_line(&mut self) -> Result<()> {
        self.skip_while(is_space_or_tab);
        if self.peek_char(0) == '#' {
            self.skip_line();
        }
        if self.peek_char(0) != END_OF_INPUT && !self.skip_line_break() {
            return Err(self.error("expected the end of the line"));
        }
        Ok(())
    }

    fn scan_anchor(&mut self, indicator: char) -> Result<()> {
        self.save_simple_key()?;
        self.allows_key = false;
        let place = self.position;
        self.advance_chars(1);
        let ends = |found| {
            is_blank(found) || matches!(found, ':' | ',' | '[' | ']' | '{' | '}' | '/' | '.' | '*' | '&')
        };
        let name = self.skip_while(|found| !ends(found));
        let next = self.peek_char(0);
        let may_follow = is_blank(next) || matches!(next, '?' | ':' | ',' | ']' | '}' | '%' | '@' | '`');
        if name.begin == name.end || !may_follow {
            return Err(self.error(format!("`{indicator}` starts an anchor name: quote the value")));
        }
        let token = if indicator == '*' {
            Token::Alias(name)
        } else {
            Token::Anchor(name)
        };
        self.tokens.push_back((token, place));
        Ok(())
    }

    fn scan_tag(&mut self) -> Result<()> {
        self.save_simple_key()?;
        self.allows_key = false;
        let place = self.position;
        let next = self.peek_char(1);
        let mut handle = Span::default();
        if next == '<' {
            self.advance_chars(2);
            self.scan_tag_uri()?;
            if self.peek_char(0) != '>' {
                return Err(self.error("expected `>` after the tag"));
            }
            self.advance_chars(1);
        } else if is_blank(next) {
            self.advance_chars(1);
        } else {
            let rest = self.chars.get(self.at + 1..).unwrap_or_default();
            let rest = rest.iter().take_while(|found| !is_blank(**found));
            if rest.into_iter().any(|found| *found == '!') {
                handle = self.scan_tag_handle()?;
            } else {
                self.advance_chars(1);
            }
            self.scan_tag_uri()?;
        }
        if !is_blank(self.peek_char(0)) {
            return Err(self.error("expected a space after the tag"));
        }
        self.tokens.push_back((Token::Tag(handle), place));
        Ok(())
    }

    /// Scans a tag handle: `!`, `!!` or `!name!`.
    fn scan_tag_handle(&mut self) -> Result<Span> {
        let begin = self.at;
        let is_begun = self.peek_char(0) == '!';
        self.advance_chars(1);
        if !is_space_or_tab(self.peek_char(0)) {
            self.skip_while(is_word_char);
            if self.peek_char(0) != '!' {
                return Err(self.error("expected `!`"));
            }
            self.advance_chars(1);
        }
        if !is_begun {
            return Err(self.error("a tag must start with `!`"));
        }
        Ok(Span { begin, end: self.at })
    }

    fn scan_tag_uri(&mut self) -> Result<()> {
        let uri = self.skip_while(is_uri_char);
        if uri.begin == uri.end {
            return Err(self.error("expected a tag name"));
        }
        let mut escapes = self.span_chars(uri).split(|found| *found == '%').skip(1);
        // In a percent escape, a `+` or `-` is accepted in place of the first hex digit.
        let is_escape = |text: &[char]| match text {
            [first, second, ..] => {
                (first.is_ascii_hexdigit() || matches!(first, '+' | '-')) && second.is_ascii_hexdigit()
            }
            _ => false,
        };
        if escapes.all(is_escape) {
            return Ok(());
        }
        Err(self.error("a `%` must be followed by two hexadecimal digits"))
    }

    /// Scans a block scalar: the indented lines after `|` or `>`.
    fn scan_block_scalar(&mut self) -> Result<()> {
        self.allows_key = true;
        self.drop_simple_key()?;
        let place = self.position;
        self.advance_chars(1);
        let given = self.scan_block_indicators()?;
        let mut end = self.at;
        self.scan_rest_of_line()?;
        let least = usize::try_from(self.indent + 1).unwrap_or_default().max(1);
        let indent = match given {
            Some(more) => least + more - 1,
            None => self.scan_block_indentation().max(least),
        };
        self.skip_block_breaks(indent);
        let begin = self.at;
        while self.position.column == indent && self.peek_char(0) != END_OF_INPUT {
            self.skip_line();
            end = self.at;
            self.skip_line_break();
            self.skip_block_breaks(indent);
        }
        let span = Span {
            begin: begin.min(end),
            end,
        };
        self.tokens.push_back((Token::Scalar(Style::Long, span), place));
        Ok(())
    }

    /// Scans the chomping indicator (`+` or `-`) and the indentation digit, in any order.
    fn scan_block_indicators(&mut self) -> Result<Option<usize>> {
        let mut given = None;
        let mut has_sign = false;
        while let found @ ('+' | '-' | '0'..='9') = self.peek_char(0) {
            match found.to_digit(10) {
                Some(digit @ 1..) if given.is_none() => given = usize::try_from(digit).ok(),
                None if !has_sign => has_sign = true,
                _ => return Err(self.error("expected an indentation indicator from 1 to 9")),
            }
            self.advance_chars(1);
        }
        if !is_blank(self.peek_char(0)) {
            return Err(self.error("the content of a block scalar must start on the next line"));
        }
        Ok(given)
    }

    /// The maximum indentation of the leading empty lines and the first content line.
    fn scan_block_indentation(&mut self) -> usize {
        let mut max = 0;
        loop {
            if self.peek_char(0) == ' ' {
                self.advance_chars(1);
                max = max.max(self.position.column);
            } else if !self.skip_line_break() {
                return max;
            }
        }
    }

    /// Skips empty lines, and the indentation of the next one.
    fn skip_block_breaks(&mut self, indent: usize) {
        loop {
            while self.position.column < indent && self.peek_char(0) == ' ' {
                self.advance_chars(1);
            }
            if !self.skip_line_break() {
                return;
            }
        }
    }

    fn scan_quoted_scalar(&mut self, quote: char) -> Result<()> {
        self.save_simple_key()?;
        self.allows_key = false;
        let place = self.position;
        self.advance_chars(1);
        let begin = self.at;
        while self.peek_char(0) != quote || (quote == '\'' && self.peek_char(1) == quote) {
            match self.peek_char(0) {
                END_OF_INPUT => return Err(place.error("missing closing quote")),
                '\\' if quote == '"' => self.scan_escape()?,
                '\'' if quote == '\'' => self.advance_chars(2),
                _ if self.skip_line_break() => self.check_no_document_marker()?,
                _ => self.advance_chars(1),
            }
        }
        let span = Span { begin, end: self.at };
        self.advance_chars(1);
        let style = match quote {
            _ if place.line != self.position.line => Style::Long,
            '"' => Style::Double,
            _ => Style::Single,
        };
        self.tokens.push_back((Token::Scalar(style, span), place));
        Ok(())
    }

    fn check_no_document_marker(&self) -> Result<()> {
        if self.is_document_marker() {
            return Err(self.error("unexpected end of document in a quoted string"));
        }
        Ok(())
    }

    fn scan_escape(&mut self) -> Result<()> {
        self.advance_chars(1);
        let digits = match self.peek_char(0) {
            '0' | 'a' | 'b' | 't' | 'n' | 'v' | 'f' | 'r' | 'e' | ' ' | '\t' | '/' | '"' | '\\' | 'N'
            | '_' | 'L' | 'P' => 0,
            'x' => 2,
            'u' => 4,
            'U' => 8,
            END_OF_INPUT => return Ok(()),
            _ if self.skip_line_break() => return self.check_no_document_marker(),
            other => {
                return Err(self.error(format!(
                    "unknown escape sequence `\\{other}`: use `\\\\` or single quotes"
                )));
            }
        };
        self.advance_chars(1);
        let code = self.chars.get(self.at..self.at + digits).unwrap_or_default();
        let number = code.iter().try_fold(0_u32, |all, digit| {
            let digit = digit.to_digit(16)?;
            all.checked_mul(16)?.checked_add(digit)
        });
        let is_char = code.len() == digits && number.is_some_and(|number| number <= u32::from(char::MAX));
        if !is_char {
            return Err(self.error(format!("expected {digits} hexadecimal digits")));
        }
        self.advance_chars(digits);
        Ok(())
    }

    /// Scans a plain (unquoted) scalar, which may continue on the following lines.
    fn scan_plain_scalar(&mut self) -> Result<()> {
        self.save_simple_key()?;
        self.allows_key = false;
        let place = self.position;
        let begin = self.at;
        let mut span = Span { begin, end: begin };
        let mut is_long = false;
        while self.peek_char(0) != '#' {
            let part = self.scan_plain_segment();
            if part.begin == part.end {
                break;
            }
            self.allows_key = false;
            span.end = part.end;
            is_long = self.position.line != place.line;
            let may_go_on = self.skip_plain_blanks();
            if !may_go_on || (self.flow_level == 0 && self.column() <= self.indent) {
                break;
            }
        }
        if span.begin == span.end {
            return Err(place.error("expected a value"));
        }
        let style = if is_long { Style::Long } else { Style::Plain };
        self.tokens.push_back((Token::Scalar(style, span), place));
        Ok(())
    }

    fn scan_plain_segment(&mut self) -> Span {
        let begin = self.at;
        let in_flow = self.flow_level > 0;
        loop {
            // Most characters cannot end a scalar.
            self.skip_while(|found| matches!(found, '-'..='9' | 'A'..='Z' | '_'..='z'));
            let found = self.peek_char(0);
            let next = self.peek_char(1);
            let is_colon =
                found == ':' && (is_blank(next) || (in_flow && matches!(next, ',' | '[' | ']' | '{' | '}')));
            if is_blank(found) || is_colon || (in_flow && matches!(found, ',' | '?' | '[' | ']' | '{' | '}'))
            {
                return Span { begin, end: self.at };
            }
            self.advance_chars(1);
        }
    }

    /// Skips the blanks within a plain scalar. Returns false if the scalar cannot continue after them.
    fn skip_plain_blanks(&mut self) -> bool {
        let blanks = self.skip_while(is_space_or_tab);
        if !self.skip_line_break() {
            return blanks.begin != blanks.end;
        }
        self.allows_key = true;
        loop {
            // Three dashes end a plain scalar, regardless of what follows.
            if self.chars.get(self.at..self.at + 3) == Some(&['-'; 3]) && self.position.column == 0
                || self.is_document_marker()
            {
                return false;
            }
            self.skip_while(|found| found == ' ');
            if self.column() > self.indent {
                self.skip_while(is_space_or_tab);
            }
            if !self.skip_line_break() {
                return true;
            }
        }
    }

    /// True at `---` or `...` at the beginning of a line.
    fn is_document_marker(&self) -> bool {
        let mark = self.chars.get(self.at..self.at + 3);
        let is_mark = mark == Some(&['-'; 3]) || mark == Some(&['.'; 3]);
        self.position.column == 0 && is_mark && is_blank(self.peek_char(3))
    }

    /// The character `ahead` positions after the current one.
    fn peek_char(&self, ahead: usize) -> char {
        self.chars.get(self.at + ahead).copied().unwrap_or(END_OF_INPUT)
    }

    fn advance_chars(&mut self, count: usize) {
        for _ in 0..count {
            let Some(&found) = self.chars.get(self.at) else {
                return;
            };
            self.at += 1;
            self.position.offset = self.at;
            if is_line_break(found) && !(found == '\r' && matches!(self.peek_char(0), '\n' | END_OF_INPUT)) {
                self.position.line += 1;
                self.position.column = 0;
            } else if found != '\u{feff}' {
                self.position.column += 1;
            }
        }
    }

    /// Skips a line break, if there is one at the current position.
    fn skip_line_break(&mut self) -> bool {
        let found = self.peek_char(0);
        if !is_line_break(found) {
            return false;
        }
        self.advance_chars(if found == '\r' && self.peek_char(1) == '\n' {
            2
        } else {
            1
        });
        true
    }

    fn skip_line(&mut self) {
        self.skip_while(|found| !is_end_of_line(found));
    }

    /// Skips characters within the line. `wanted` must reject line breaks.
    fn skip_while(&mut self, wanted: impl Fn(char) -> bool) -> Span {
        let begin = self.at;
        for &found in self.chars.get(begin..).unwrap_or_default() {
            if found == END_OF_INPUT || !wanted(found) {
                break;
            }
            self.at += 1;
            self.position.column += usize::from(found != '\u{feff}');
        }
        self.position.offset = self.at;
        Span { begin, end: self.at }
    }

    fn push(&mut self, token: Token) {
        self.tokens.push_back((token, self.position));
    }

    fn push_single_char_token(&mut self, token: Token) {
        self.push(token);
        self.advance_chars(1);
    }

    fn column(&self) -> isize {
        column_to_isize(self.position.column)
    }

    fn error(&self, reason: impl Into<String>) -> PositionedError {
        self.position.error(reason)
    }
}

fn column_to_isize(column: usize) -> isize {
    isize::try_from(column).unwrap_or(isize::MAX)
}
