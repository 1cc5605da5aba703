//! The command line and the settings, for other programs that start a server. The library `rnacos` re-exports this.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::path::Path;

use crate::arguments;
pub use crate::arguments::ArgumentsError;
use engine::settings::{self, Settings};

/// The action that the command line requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Run the server.
    Serve,
    /// Print the settings in effect.
    PrintSettings,
    /// Run a command, such as `config get`. Only the `rnacos` binary does that.
    Command,
}

/// A parsed command line and the resulting settings.
#[derive(Clone, Debug)]
pub struct Invocation {
    /// The requested action.
    pub action: Action,
    /// The effective settings.
    pub settings: Settings,
    /// Warnings about unknown names and settings without effect.
    pub warnings: Vec<String>,
    /// Output of `--print-settings`.
    pub printed: String,
}

/// Reads the settings from the flags and the environment of this process, and from its settings file.
///
/// # Errors
/// The command line or the settings are invalid.
pub fn from_process() -> Result<Invocation, ArgumentsError> {
    arguments::from_process().map(to_invocation)
}

/// Reads the settings from the given arguments (the first one is the name of the program), environment and files.
///
/// # Errors
/// The command line or the settings are invalid.
pub fn read<A>(
    arguments: impl IntoIterator<Item = A>,
    environment: BTreeMap<String, String>,
    read_file: impl Fn(&Path) -> io::Result<Vec<u8>>,
) -> Result<Invocation, ArgumentsError>
where
    A: Into<OsString> + Clone,
{
    arguments::parse_command_line(arguments, environment, read_file).map(to_invocation)
}

fn to_invocation(parsed: arguments::ParsedCommandLine) -> Invocation {
    let settings::LoadedSettings {
        settings,
        warnings,
        printed,
        ..
    } = parsed.loaded;
    let action = match parsed.action {
        arguments::Action::Serve => Action::Serve,
        arguments::Action::PrintSettings => Action::PrintSettings,
        arguments::Action::Run(_) | arguments::Action::Dev(..) => Action::Command,
    };
    Invocation {
        action,
        settings,
        warnings,
        printed,
    }
}
