//! Exit codes of all commands, and error reporting on exit.

use std::fmt::Display;
use std::process::ExitCode;

use engine::terminal::print_error;

/// Exit status of a command. The discriminant is the exit code.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Exit {
    /// The command succeeded.
    #[default]
    Success = 0,
    /// The command failed, or its result is negative (for example, `config diff` found differences).
    Failed = 1,
    /// The command line is invalid, or `config diff DIR` has failed.
    InvalidArguments = 2,
    /// The outcome is unknown: the command may have taken effect, or may take effect later.
    Unknown = 3,
    /// The cluster has a problem.
    NeedsAttention = 4,
}

const EXIT_CODE_DESCRIPTIONS: &[(Exit, &str)] = &[
    (Exit::Success, "success"),
    (
        Exit::Failed,
        "failure or negative result (for example, `config diff` found differences); the message says what to do",
    ),
    (
        Exit::InvalidArguments,
        "invalid arguments, or any error of `config diff DIR`",
    ),
    (
        Exit::Unknown,
        "outcome unknown. A `cluster` command is safe to retry; a `user`, `role` or `permission` command stays queued \
         until the node can execute it",
    ),
    (
        Exit::NeedsAttention,
        "`cluster status`: there is no leader, or a member has a problem",
    ),
];

/// The exit codes as a table in Markdown, for docs/reference/commands.md.
pub fn exit_codes_markdown() -> String {
    let mut text = String::from("| Exit code | Meaning |\n|---|---|\n");
    for (exit, meaning) in EXIT_CODE_DESCRIPTIONS {
        text.push_str(&format!("| {} | {meaning} |\n", *exit as u8));
    }
    text
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> ExitCode {
        ExitCode::from(exit as u8)
    }
}

/// Prints an error message and returns the failure exit code.
pub fn report_failure(reason: impl Display) -> ExitCode {
    fail(Exit::Failed, reason)
}

/// Like [`report_failure`], but with the given exit code.
pub(crate) fn fail(exit: Exit, reason: impl Display) -> ExitCode {
    print_error(format_args!("rnacos: {reason}"));
    exit.into()
}
