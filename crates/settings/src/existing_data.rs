//! Whether the data directory already contains data.
//!
//! Quotes around a value are removed, but an old data directory can have them in its name. The node must then not start
//! on the empty directory without the quotes.

use std::path::Path;

use domain::model::text::shell_word;

use super::sources::Sources;
use crate::definitions::{RNACOS_CONFIG_DB_DIR, RNACOS_DATA_DIR};

/// What the configured data directory contains.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ExistingData {
    /// Whether this node has been started before.
    pub(super) has_data: bool,
    /// Why a server must not start, if the data is only in a directory with quotes in its name.
    pub(super) start_refusal: Option<String>,
}

impl ExistingData {
    /// Inspects the configured data directory. `holds_data` returns whether a node has used a directory.
    pub(super) fn detect(sources: &Sources, holds_data: impl Fn(&Path) -> bool) -> ExistingData {
        let name = if sources.is_set(RNACOS_DATA_DIR.name) {
            RNACOS_DATA_DIR.name
        } else {
            RNACOS_CONFIG_DB_DIR.name
        };
        let dir = sources.value(name);
        let dir = dir.as_deref().unwrap_or(RNACOS_CONFIG_DB_DIR.default);
        if holds_data(Path::new(dir)) {
            return ExistingData {
                has_data: true,
                start_refusal: None,
            };
        }

        match sources.raw_value(name) {
            Some((quoted, _)) if holds_data(Path::new(quoted)) => ExistingData {
                has_data: true,
                start_refusal: Some(quoted_directory_message(name, quoted, dir)),
            },
            _ => ExistingData::default(),
        }
    }
}

fn quoted_directory_message(name: &str, quoted: &str, dir: &str) -> String {
    let from = shell_word(quoted);
    let to = shell_word(dir);
    format!(
        "{name}={quoted} means the directory {dir}, which has no data. The data of this node is in {from} under the \
         working directory, with the quotes in its name. To move it, run `mkdir -p {to} && cp -a {from}/. {to}/ && \
         mv {from} {from}.old` in the working directory, and start the node again"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_quoted_as_one_shell_word() {
        assert_eq!(shell_word("/data/db-1"), "/data/db-1");
        assert_eq!(shell_word("\"/data\""), "'\"/data\"'");
        assert_eq!(shell_word("'/a b'"), r"''\''/a b'\'''");
    }
}
