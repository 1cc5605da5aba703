//! Splits a dump into statements and tokens, as the MySQL client and server do together.

use super::input::{Input, LOOKAHEAD_BYTES};
use super::{DIALECT_ADVICE, Fault, Parsed, STATEMENT_BYTES_MAX};

/// `mariadb-dump` uses this version for a comment that only its client executes.
const CLIENT_COMMENT: &[u8] = b"/*M!999999";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Token {
    /// A keyword, name, number or variable, in lowercase.
    Word(String),
    /// A quoted name, in lowercase.
    Name(String),
    Text(Vec<u8>),
    Symbol(u8),
    /// The end of the statement. It repeats until the next one begins.
    End,
}

pub(super) struct Lexer<'a> {
    pub(super) input: Input<'a>,
    delimiter: Vec<u8>,
    peeked: Option<Token>,
    statement_offset: u64,
    pub(super) statement_line: usize,
    /// True within `/*! … */`, whose content is executed.
    is_in_versioned_comment: bool,
    /// True between the header and the footer of `mysqldump`.
    expects_footer: bool,
    /// True within a command of the client, which needs no delimiter.
    pub(super) ends_with_line: bool,
    pub(super) has_backslash_escapes: bool,
    pub(super) has_ansi_quotes: bool,
    /// The strings of the current statement or row that have escape sequences, as other databases would read them.
    pub(super) verbatim_strings: Vec<Vec<u8>>,
}

impl Lexer<'_> {
    pub(super) fn new(input: Input<'_>) -> Lexer<'_> {
        Lexer {
            input,
            delimiter: b";".to_vec(),
            peeked: None,
            statement_offset: 0,
            statement_line: 1,
            is_in_versioned_comment: false,
            expects_footer: false,
            ends_with_line: false,
            has_backslash_escapes: true,
            has_ansi_quotes: false,
            verbatim_strings: Vec::new(),
        }
    }

    /// Moves to the next statement. Returns false at the end of the file.
    pub(super) fn begin_statement(&mut self) -> Parsed<bool> {
        loop {
            (self.peeked, self.statement_offset, self.ends_with_line) = (None, self.input.offset, false);
            self.verbatim_strings.clear();
            self.read_while(|byte| byte.is_ascii_whitespace())?;
            self.statement_line = self.input.line;
            self.skip_blanks()?;
            self.statement_line = self.input.line;
            if self.input.peek()?.is_empty() && !self.is_in_versioned_comment {
                return if self.expects_footer {
                    Err(Fault::file(
                        "the file is incomplete: it lacks the line `-- Dump completed`. If you shortened it on purpose, append that line",
                    ))
                } else {
                    Ok(false)
                };
            }
            // Between statements, the client needs no space after the dashes.
            if self.input.peek()?.starts_with(b"--") {
                self.read_line()?;
                continue;
            }
            if !self.accept("delimiter")? {
                return Ok(true);
            }
            self.delimiter = self.read_line()?.trim_ascii().to_vec();
            if !(1..=LOOKAHEAD_BYTES).contains(&self.delimiter.len()) {
                return Err(Fault::file("invalid DELIMITER"));
            }
        }
    }

    pub(super) fn peek(&mut self) -> Parsed<&Token> {
        let token = self.next()?;
        Ok(self.peeked.insert(token))
    }

    pub(super) fn next(&mut self) -> Parsed<Token> {
        let token = self.peeked.take().map_or_else(|| self.read_token(), Ok)?;
        self.peeked = (token == Token::End).then_some(Token::End);
        Ok(token)
    }

    /// Consumes the next token if it is this keyword or symbol.
    pub(super) fn accept(&mut self, wanted: &str) -> Parsed<bool> {
        let is_found = match self.peek()? {
            Token::Word(word) => word == wanted,
            Token::Symbol(symbol) => [*symbol] == wanted.as_bytes(),
            _ => false,
        };
        self.peeked.take_if(|_| is_found);
        Ok(is_found)
    }

    /// Consumes any sequence of these keywords. Returns whether there was one.
    pub(super) fn accept_any(&mut self, words: &[&str]) -> Parsed<bool> {
        let mut is_found = false;
        while matches!(self.peek()?, Token::Word(word) if words.contains(&word.as_str())) {
            self.peeked = None;
            is_found = true;
        }
        Ok(is_found)
    }

    pub(super) fn expect(&mut self, wanted: &str) -> Parsed<()> {
        if self.accept(wanted)? {
            Ok(())
        } else {
            Err(self.next()?.unsupported())
        }
    }

    pub(super) fn expect_end(&mut self) -> Parsed<()> {
        match self.next()? {
            Token::End => Ok(()),
            other => Err(other.unsupported()),
        }
    }

    pub(super) fn name(&mut self) -> Parsed<String> {
        match self.next()? {
            Token::Word(name) | Token::Name(name) => Ok(name),
            other => Err(other.unsupported()),
        }
    }

    /// Consumes the rest of a list element, up to its `,` or `)`. `each` sees the tokens outside of parentheses.
    pub(super) fn finish_element(
        &mut self,
        mut each: impl FnMut(&mut Self, Token) -> Parsed<()>,
    ) -> Parsed<()> {
        let mut depth = 0_usize;
        while !matches!(
            (self.peek()?, depth),
            (Token::End, _) | (Token::Symbol(b',' | b')'), 0)
        ) {
            match self.next()? {
                Token::Symbol(b'(') => depth += 1,
                Token::Symbol(b')') => depth -= 1,
                token if depth == 0 => each(self, token)?,
                _ => {}
            }
        }
        Ok(())
    }

    fn read_token(&mut self) -> Parsed<Token> {
        if self.ends_with_line {
            self.read_while(|byte| byte == b' ' || byte == b'\t')?;
            if let [b'\r' | b'\n', ..] = self.input.peek()? {
                return Ok(Token::End);
            }
        }
        self.skip_blanks()?;
        if self.input.peek()?.starts_with(&self.delimiter) {
            self.input.advance(self.delimiter.len());
            return Ok(Token::End);
        }
        let first = self.read_byte()?;
        let delimiter = self.delimiter.first().copied();
        let is_in_word = |byte: u8| {
            (byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$' | b'@' | 0x80..))
                && Some(byte) != delimiter
        };
        let lowercase = |name: &[u8]| String::from_utf8_lossy(name).to_ascii_lowercase();
        Ok(match first {
            b'`' => Token::Name(lowercase(&self.read_quoted(first, false)?)),
            b'"' if self.has_ansi_quotes => Token::Name(lowercase(&self.read_quoted(first, false)?)),
            b'"' | b'\'' => Token::Text(self.read_quoted(first, self.has_backslash_escapes)?),
            _ if is_in_word(first) => {
                Token::Word(lowercase(&[vec![first], self.read_while(is_in_word)?].concat()))
            }
            _ => Token::Symbol(first),
        })
    }

    fn skip_blanks(&mut self) -> Parsed<()> {
        loop {
            self.read_while(|byte| byte.is_ascii_whitespace())?;
            match self.input.peek()? {
                [b'#', ..] | [b'-', b'-'] | [b'-', b'-', ..=b' ' | b'-', ..] => {
                    let comment = self.read_line()?;
                    if comment.starts_with(b"-- PostgreSQL database dump") {
                        return Err(Fault::other_dialect("this is a PostgreSQL dump"));
                    }
                    self.expects_footer |=
                        comment.starts_with(b"-- MySQL dump 1") || comment.starts_with(b"-- MariaDB dump 1");
                    self.expects_footer &= !comment.starts_with(b"-- Dump completed");
                }
                next @ ([b'/', b'*', b'!', ..] | [b'/', b'*', b'M', b'!', ..])
                    if !next.starts_with(CLIENT_COMMENT) =>
                {
                    self.read_while(|byte| byte != b'!')?;
                    self.read_while(|byte| byte == b'!' || byte.is_ascii_digit())?;
                    self.is_in_versioned_comment = true;
                }
                [b'/', b'*', ..] => {
                    self.input.advance(2);
                    while !self.input.peek()?.starts_with(b"*/") {
                        self.read_byte()?;
                    }
                    self.input.advance(2);
                }
                [b'*', b'/', ..] if self.is_in_versioned_comment => {
                    self.input.advance(2);
                    self.is_in_versioned_comment = false;
                }
                _ => return Ok(()),
            }
        }
    }

    fn read_quoted(&mut self, quote: u8, has_escapes: bool) -> Parsed<Vec<u8>> {
        let mut text = Vec::new();
        let mut verbatim = Vec::new();
        // The length of the part of `text` that `verbatim` covers.
        let mut covered = 0;
        loop {
            self.append_while(&mut text, |byte| byte != quote && byte != b'\\' && byte != b'\r')?;
            match self.read_byte()? {
                b'\\' if has_escapes => {
                    let escaped = self.read_byte()?;
                    verbatim.extend_from_slice(&text[covered..]);
                    verbatim.extend([b'\\', escaped]);
                    push_escaped(&mut text, escaped);
                    covered = text.len();
                }
                other if other != quote => text.push(other),
                _ if self.input.peek()?.first() == Some(&quote) => text.push(self.read_byte()?),
                _ => break,
            }
        }

        if covered > 0 {
            verbatim.extend_from_slice(&text[covered..]);
            self.verbatim_strings.push(verbatim);
        }
        Ok(text)
    }

    /// Like the MySQL client, reads CRLF as LF, even in strings.
    fn read_byte(&mut self) -> Parsed<u8> {
        let (byte, length) = match self.input.peek()? {
            [b'\r', b'\n', ..] => (b'\n', 2),
            [byte, ..] => (*byte, 1),
            [] => {
                return Err(Fault::file(
                    "the file ends inside this statement; it is incomplete, or lacks the final `;`",
                ));
            }
        };
        self.input.advance(length);
        Ok(byte)
    }

    /// A single CR ends a line too. Otherwise a comment would hide statements that editors show below it.
    fn read_line(&mut self) -> Parsed<Vec<u8>> {
        self.read_while(|byte| byte != b'\n' && byte != b'\r')
    }

    fn read_while(&mut self, is_wanted: impl Fn(u8) -> bool) -> Parsed<Vec<u8>> {
        let mut bytes = Vec::new();
        self.append_while(&mut bytes, is_wanted).map(|()| bytes)
    }

    fn append_while(&mut self, bytes: &mut Vec<u8>, is_wanted: impl Fn(u8) -> bool) -> Parsed<()> {
        while self.input.offset - self.statement_offset <= STATEMENT_BYTES_MAX as u64 {
            let next = self.input.peek()?;
            let end = next.iter().position(|byte| !is_wanted(*byte));
            let length = end.unwrap_or(next.len());
            bytes.extend_from_slice(&next[..length]);
            self.input.advance(length);
            if end.is_some() || length == 0 {
                return Ok(());
            }
        }
        Err(Fault::File(format!(
            "the statement exceeds the limit of {} MiB",
            STATEMENT_BYTES_MAX >> 20
        )))
    }
}

/// Appends the meaning of the byte after a backslash.
fn push_escaped(text: &mut Vec<u8>, escaped: u8) {
    match escaped {
        b'0' => text.push(0),
        b'b' => text.push(8),
        b'n' => text.push(b'\n'),
        b'r' => text.push(b'\r'),
        b't' => text.push(b'\t'),
        b'Z' => text.push(26),
        b'%' | b'_' => text.extend([b'\\', escaped]),
        other => text.push(other),
    }
}

impl Token {
    /// The error for this token. It never quotes a string, which may be a password.
    pub(super) fn unsupported(&self) -> Fault {
        let token = match self {
            Token::Word(word) | Token::Name(word) => String::from_iter(word.escape_debug().take(40)),
            Token::Symbol(symbol) => symbol.escape_ascii().to_string(),
            Token::Text(_) => "'…'".to_owned(),
            Token::End => ";".to_owned(),
        };
        Fault::Statement(format!(
            "unsupported SQL at `{token}`; remove the statement, or load the file into MySQL and use `rnacos import mysql`; \
             {DIALECT_ADVICE}"
        ))
    }
}
