//! Output of commands. Readers may stop reading at any time, as `head` does. That is not a failure, and ends no command
//! before it has done its work.

use std::io::{self, ErrorKind, Write};

/// Prints a text to standard output. Returns whether somebody still reads it.
///
/// # Errors
/// The output cannot be written, for example because the disk is full.
pub fn print(text: impl AsRef<[u8]>) -> io::Result<bool> {
    let mut out = io::stdout().lock();
    match out.write_all(text.as_ref()).and_then(|()| out.flush()) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(false),
        Err(error) => Err(error),
    }
}

/// Prints a line to standard error. There is nobody to whom a failure could be told.
pub fn complain(line: impl std::fmt::Display) {
    drop(writeln!(io::stderr().lock(), "{line}"));
}
