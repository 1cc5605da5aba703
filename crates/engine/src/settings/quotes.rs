//! Values in quotes. `docker run --env-file` and lists in compose files hand the quotes over. They are not part of the value,
//! as in an env file.
//!
//! Earlier versions took them for a part of the value. So a data folder may have quotes in its name, and other nodes,
//! scripts and users may know secrets with them. What a node has stored decides what counts: an upgrade must not start it on
//! an empty folder, or refuse a value with which it was running.

use std::path::Path;

use super::sources::Sources;

/// What an earlier version has stored, as far as it changes the meaning of the settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Stored {
    /// Whether this node has data, in any of the folders below.
    pub(super) has_data: bool,
    /// The folder with the quotes of the setting in its name, if the data are there and nowhere else.
    pub(super) quoted_folder: Option<String>,
    /// What to do about it.
    pub(super) warnings: Vec<String>,
}

impl Stored {
    /// Looks at the data folder of the settings. `holds_data` returns whether a node has used a folder.
    pub(super) fn find(sources: &Sources, holds_data: impl Fn(&Path) -> bool) -> Stored {
        let mut names = ["RNACOS_DATA_DIR", "RNACOS_CONFIG_DB_DIR"].into_iter();
        let Some((name, folder)) = names.find_map(|name| Some((name, sources.value(name)?))) else {
            return Stored {
                has_data: holds_data(Path::new(super::DEFAULT_FOLDER)),
                ..Stored::default()
            };
        };
        let is_used = holds_data(Path::new(&folder));
        let mut stored = Stored {
            has_data: is_used,
            ..Stored::default()
        };
        let quoted = sources
            .quoted(name)
            .filter(|quoted| holds_data(Path::new(quoted)));
        let Some(quoted) = quoted else {
            return stored;
        };
        stored.has_data = true;
        let (from, to) = (for_shell(&quoted), for_shell(&folder));
        stored.warnings.push(if is_used {
            format!(
                "an earlier version treated the quotes in {name}={quoted} as part of the path, and left data in \
                 {from} under the working directory. That data is not used, because {folder} also contains data: \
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

/// A path as one word of a shell command.
fn for_shell(path: &str) -> String {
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
    fn paths_are_one_word_of_a_command() {
        assert_eq!(for_shell("/data/db-1"), "/data/db-1");
        assert_eq!(for_shell("\"/data\""), "'\"/data\"'");
        assert_eq!(for_shell("'/a b'"), r"''\''/a b'\'''");
    }
}
