//! The flags of `rnacos dev`.

use std::path::PathBuf;

use clap::{Args, ValueHint};

use domain::model::validate;

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct DevCommand {
    /// Publish the configs in a directory of GROUP/DATA_ID files, as written by `config pull`. The default namespace is
    /// public. Can be repeated.
    #[arg(long, value_name = "[NAMESPACE=]DIR", value_hint = ValueHint::DirPath, value_parser = parse_load_flag)]
    pub(crate) load: Vec<ConfigDirToLoad>,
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

/// A directory with the configs of a namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ConfigDirToLoad {
    pub(crate) namespace: String,
    pub(crate) dir: PathBuf,
}

/// Parses a `--load` value: `[NAMESPACE=]DIR`. A path that contains `=` needs a `./` prefix, so that its first part is
/// not parsed as a namespace.
fn parse_load_flag(text: &str) -> Result<ConfigDirToLoad, String> {
    let (namespace, dir) = match text.split_once('=') {
        Some((id, dir)) if !id.is_empty() && validate::namespace_id(id).is_ok() => (id, dir),
        _ => ("public", text),
    };
    if dir.is_empty() {
        return Err("a config directory is required".to_owned());
    }
    Ok(ConfigDirToLoad {
        namespace: namespace.to_owned(),
        dir: dir.into(),
    })
}
