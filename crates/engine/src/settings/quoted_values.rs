//! Quoted values. `docker run --env-file` and lists in Compose files pass the quotes through. As in an env file, they
//! are not part of the value.
//!
//! Earlier versions treated them as part of the value. A data directory may therefore have quotes in its name, and
//! other nodes, scripts and users may know secrets in quoted form. The node's stored data decides which form applies:
//! an upgrade must not start the node on an empty directory, or reject a value with which it was running.

use std::path::Path;

use super::sources::Sources;

/// Data stored by an earlier version that affects how the settings are interpreted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ExistingData {
    /// Whether this node has data in any of the candidate directories.
    pub(super) has_data: bool,
    /// The data directory path including the literal quotes, if only that directory contains data.
    pub(super) quoted_folder: Option<String>,
    /// Warnings that tell the operator what to do.
    pub(super) warnings: Vec<String>,
}

impl ExistingData {
    /// Inspects the configured data directory. `holds_data` returns whether a node has used a directory.
    pub(super) fn detect(sources: &Sources, holds_data: impl Fn(&Path) -> bool) -> ExistingData {
        let mut names = ["RNACOS_DATA_DIR", "RNACOS_CONFIG_DB_DIR"].into_iter();
        let Some((name, dir)) = names.find_map(|name| Some((name, sources.value(name)?))) else {
            return ExistingData {
                has_data: holds_data(Path::new(super::DEFAULT_DATA_DIR)),
                ..ExistingData::default()
            };
        };
        let is_used = holds_data(Path::new(&dir));
        let mut stored = ExistingData {
            has_data: is_used,
            ..ExistingData::default()
        };
        let quoted = sources
            .quoted_value(name)
            .filter(|quoted| holds_data(Path::new(quoted)));
        let Some(quoted) = quoted else {
            return stored;
        };
        stored.has_data = true;
        let from = shell_quote(&quoted);
        let to = shell_quote(&dir);
        stored.warnings.push(if is_used {
            format!(
                "an earlier version treated the quotes in {name}={quoted} as part of the path, and left data in \
                 {from} under the working directory. That data is not used, because {dir} also contains data: \
                 delete it if it is no longer needed"
            )
        } else {
            format!(
                "an earlier version treated the quotes in {name}={quoted} as part of the path. The data is in {from} \
                 under the working directory, and stays there until you move it: stop this node, run `mkdir -p {to} \
                 && cp -a {from}/. {to}/ && mv {from} {from}.old` in the working directory, and start the node again"
            )
        });
        if !is_used {
            stored.quoted_folder = Some(quoted);
        }
        stored
    }
}

/// Quotes a path as a single shell word.
fn shell_quote(path: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-".contains(c);
    if path.chars().all(is_plain) {
        return path.to_owned();
    }
    format!("'{}'", path.replace('\'', "'\\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_quoted_as_one_shell_word() {
        assert_eq!(shell_quote("/data/db-1"), "/data/db-1");
        assert_eq!(shell_quote("\"/data\""), "'\"/data\"'");
        assert_eq!(shell_quote("'/a b'"), r"''\''/a b'\'''");
    }
}
