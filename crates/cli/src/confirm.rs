//! Asks the user for confirmation before a change.

use std::io::{self, IsTerminal as _, Write as _};

use crate::Failure;
use engine::terminal::print_error;

/// Who can confirm a change.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ConfirmationSource {
    /// Only a user at a terminal. Standard input may be a file that was piped into the command for another purpose.
    Terminal,
    /// A user at a terminal, or a script that writes `yes` to standard input. Used for changes that lose data, so `y`
    /// is not accepted.
    TerminalOrScript,
}

/// Shows the planned changes and asks for confirmation. Both are written to standard error, because standard output may
/// be redirected to a file.
pub(crate) fn confirm(shown: &str, by: ConfirmationSource) -> Result<(), Failure> {
    print_error(shown.trim_end());
    if by == ConfirmationSource::Terminal && !io::stdin().is_terminal() {
        return Err(Failure::Failed(
            "nothing was changed: confirmation requires a terminal; run the command interactively, or pass --yes \
             (not accepted if RNACOS_PROTECTED is set)"
                .to_owned(),
        ));
    }
    // A reply is accepted only if the prompt could be printed.
    let is_asked = writeln!(io::stderr().lock(), "Type yes to continue:").is_ok();
    let mut response = String::new();
    let is_read = is_asked && io::stdin().read_line(&mut response).is_ok();
    match response.trim() {
        "yes" if is_read => Ok(()),
        "y" if is_read && by == ConfirmationSource::Terminal => Ok(()),
        _ => Err(Failure::Failed("nothing was changed".to_owned())),
    }
}
