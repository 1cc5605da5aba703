//! The flags of `rnacos dev`.

use std::path::PathBuf;

use clap::{Args, ValueHint};

use settings::InitialData;

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct DevCommand {
    /// Load a directory of GROUP/DATA_ID files, as written by `config pull`, a zip file, an SQL dump or a mysql:// URL.
    /// The default namespace for the first two is public. Can be repeated.
    #[arg(long, value_name = "[NAMESPACE=]SOURCE", value_hint = ValueHint::AnyPath, value_parser = InitialData::parse)]
    pub(crate) load: Vec<InitialData>,
    /// Use two free ports that are 1000 apart, as SDKs require.
    #[arg(long)]
    pub(crate) free_ports: bool,
    /// Print {"serverAddr":"HOST:PORT"} when loading is complete, and exit when standard input is closed.
    #[arg(long)]
    pub(crate) json: bool,
    /// Shadows the global flag, so that the help does not list a flag that this command rejects.
    #[arg(short = 'e', long, hide = true)]
    env_file: Option<PathBuf>,
}
