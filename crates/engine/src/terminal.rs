//! Output of CLI commands. The reader may close the pipe at any time, as `head` does. That is not a failure, and does
//! not abort a command before it has finished its work.
//!
//! Any message can contain text of other users. It is escaped here, so that a terminal shows it and does not execute it.

use std::cell::RefCell;
use std::io::{self, ErrorKind, IsTerminal as _, Write};

/// Prints to standard output: [escaped](escape_lines) to a terminal, and otherwise unchanged. Returns whether the output is still being read.
///
/// # Errors
/// The output cannot be written, for example because the disk is full.
pub fn print(text: impl AsRef<[u8]>) -> io::Result<bool> {
    let capture = |captured: &mut String| captured.push_str(&String::from_utf8_lossy(text.as_ref()));
    if CAPTURED_OUTPUT
        .with_borrow_mut(|captured| captured.as_mut().map(capture))
        .is_some()
    {
        return Ok(true);
    }
    let mut out = io::stdout().lock();
    let written = if out.is_terminal() {
        out.write_all(escape_lines(&String::from_utf8_lossy(text.as_ref())).as_bytes())
    } else {
        out.write_all(text.as_ref())
    };
    match written.and_then(|()| out.flush()) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(false),
        Err(error) => Err(error),
    }
}

/// Prints an [escaped](escape_lines) line to standard error. Write errors are ignored, since there is nowhere to report them.
pub fn print_error(line: impl std::fmt::Display) {
    let line = escape_lines(&line.to_string());
    CAPTURED_OUTPUT.with_borrow_mut(|captured| match captured {
        Some(text) => text.push_str(&format!("{line}\n")),
        None => drop(writeln!(io::stderr().lock(), "{line}")),
    });
}

/// Whether a character can hide or move text: a control character, a line separator, a bidirectional control or a
/// zero-width character.
pub fn is_unprintable(character: char) -> bool {
    let is_invisible = matches!(
        character,
        '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}'
    );
    is_invisible || character.is_control()
}

/// Escapes all [unprintable](is_unprintable) characters, in a form that is also valid in a JSON string.
pub fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    text.chars()
        .for_each(|character| push_escaped(&mut escaped, character));
    escaped
}

/// Like [`escape`], but keeps tabs and line endings. A carriage return before a line feed cannot hide text.
pub fn escape_lines(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '\t' | '\n' => escaped.push(character),
            '\r' if characters.peek() == Some(&'\n') => escaped.push(character),
            _ => push_escaped(&mut escaped, character),
        }
    }
    escaped
}

fn push_escaped(escaped: &mut String, character: char) {
    match character {
        '\n' => escaped.push_str("\\n"),
        '\r' => escaped.push_str("\\r"),
        _ if is_unprintable(character) => escaped.push_str(&format!("\\u{:04x}", u32::from(character))),
        _ => escaped.push(character),
    }
}

thread_local! {
    /// If a simulator sets this, it receives what the thread prints.
    pub static CAPTURED_OUTPUT: RefCell<Option<String>> = const { RefCell::new(None) };
}
