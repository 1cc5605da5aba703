//! Asks the user for confirmation before a change.

use std::io::{self, IsTerminal as _, Write as _};

use crate::Failure;
use engine::terminal::print_error;

/// Who can confirm a change.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Confirmer {
    /// Only a user at a terminal. Standard input may be a file that was piped into the command for another purpose.
    Terminal,
    /// A user at a terminal, or a script that writes `yes` to standard input. Used for changes that lose data, so `y`
    /// is not accepted.
    Anyone,
}

/// Shows what would be done and asks for confirmation. Both go to standard error, because standard output may be a file.
pub(crate) fn confirm(shown: &str, by: Confirmer) -> Result<(), Failure> {
    print_error(shown.trim_end());
    if by == Confirmer::Terminal && !io::stdin().is_terminal() {
        return Err(Failure::NotDone(
            "nothing was changed: confirmation requires a terminal; run the command interactively, or pass --yes \
             (not accepted if RNACOS_PROTECTED is set)"
                .to_owned(),
        ));
    }
    // A reply is accepted only if the prompt could be printed.
    let is_asked = writeln!(io::stderr().lock(), "Type yes to continue:").is_ok();
    let mut answer = String::new();
    let is_read = is_asked && io::stdin().read_line(&mut answer).is_ok();
    match answer.trim() {
        "yes" if is_read => Ok(()),
        "y" if is_read && by == Confirmer::Terminal => Ok(()),
        _ => Err(Failure::NotDone("nothing was changed".to_owned())),
    }
}
