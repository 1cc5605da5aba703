//! Output of CLI commands. The reader may close the pipe at any time, as `head` does. That is not a failure, and does
//! not abort a command before it has finished its work.

use std::io::{self, ErrorKind, Write};

/// Prints to standard output. Returns whether the output is still being read.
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

/// Prints a line to standard error. Write errors are ignored, since there is nowhere to report them.
pub fn print_error(line: impl std::fmt::Display) {
    drop(writeln!(io::stderr().lock(), "{line}"));
}
