//! The flags of `rnacos dev`.

use std::path::PathBuf;

use clap::{Args, ValueHint};

use domain::model::validate;

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct DevCommand {
    /// Publish a folder with files GROUP/DATA_ID, as `config pull` writes it. The default namespace is public. Can be
    /// repeated.
    #[arg(long, value_name = "[NAMESPACE=]FOLDER", value_hint = ValueHint::DirPath, value_parser = load)]
    pub(crate) load: Vec<Load>,
    /// Find two free ports that are 1000 apart, as SDKs need them.
    #[arg(long)]
    pub(crate) free_ports: bool,
    /// Print {"serverAddr":"HOST:PORT"} when all is loaded, and end when standard input is closed.
    #[arg(long)]
    pub(crate) json: bool,
    /// Takes the place of the flag that all commands have, so that the help does not offer what is refused.
    #[arg(short = 'e', long, hide = true)]
    env_file: Option<PathBuf>,
}

/// A folder with the configs of a namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Load {
    pub(crate) namespace: String,
    pub(crate) folder: PathBuf,
}

/// A path can contain `=` too. With `./` in front, it cannot be taken for a namespace.
fn load(text: &str) -> Result<Load, String> {
    let (namespace, folder) = match text.split_once('=') {
        Some((id, folder)) if !id.is_empty() && validate::namespace_id(id).is_ok() => (id, folder),
        _ => ("public", text),
    };
    if folder.is_empty() {
        return Err("a directory is required".to_owned());
    }
    Ok(Load {
        namespace: namespace.to_owned(),
        folder: folder.into(),
    })
}
