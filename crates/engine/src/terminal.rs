//! Output of CLI commands. The reader may close the pipe at any time, as `head` does. That is not a failure, and does
//! not abort a command before it has finished its work.

use std::cell::RefCell;
use std::io::{self, ErrorKind, Write};

/// Prints to standard output. Returns whether the output is still being read.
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
    match out.write_all(text.as_ref()).and_then(|()| out.flush()) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(false),
        Err(error) => Err(error),
    }
}

/// Prints a line to standard error. Write errors are ignored, since there is nowhere to report them.
pub fn print_error(line: impl std::fmt::Display) {
    CAPTURED_OUTPUT.with_borrow_mut(|captured| match captured {
        Some(text) => text.push_str(&format!("{line}\n")),
        None => drop(writeln!(io::stderr().lock(), "{line}")),
    });
}

thread_local! {
    /// If a simulator sets this, it receives what the thread prints.
    pub static CAPTURED_OUTPUT: RefCell<Option<String>> = const { RefCell::new(None) };
}
