//! The files of a folder that holds a namespace as GROUP/DATA_ID.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use crate::Failure;
use engine::platform;

/// Maximum number of files that are named because they have another place.
const MISPLACED_MAX: usize = 100;

/// Files that systems leave in folders.
const LEFTOVERS: [&str; 4] = ["thumbs.db", "ehthumbs.db", "desktop.ini", "__macosx"];

/// Whether a folder can hold a config of this group or with this data id. Hidden files, backups of editors and leftovers
/// of systems are not configs.
pub(super) fn is_file_name(name: &str) -> bool {
    !name.is_empty()
        && !name.starts_with('.')
        && !name.ends_with('~')
        && platform::can_name_file(name)
        && !LEFTOVERS.contains(&name.to_ascii_lowercase().as_str())
}

/// A file at GROUP/DATA_ID.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ConfigFile {
    pub(super) group: String,
    pub(super) data_id: String,
    pub(super) path: PathBuf,
}

/// What a folder contains.
#[derive(Debug, Default)]
pub(super) struct Tree {
    pub(super) configs: Vec<ConfigFile>,
    /// One line for each file in another place, and for each entry that is not a file.
    pub(super) misplaced: BTreeSet<String>,
    /// The lines among these of links that lead nowhere.
    pub(super) broken_links: Vec<String>,
}

impl Tree {
    /// Reads a folder.
    ///
    /// # Errors
    /// The folder or a folder in it cannot be read.
    pub(super) fn read(dir: &Path) -> Result<Tree, Failure> {
        let mut tree = Tree::default();
        for (path, group) in entries(dir)? {
            if !path.is_dir() {
                tree.misplace(dir, &path);
                continue;
            }
            for (path, data_id) in entries(&path)? {
                if path.is_file() {
                    let group = group.clone();
                    tree.configs.push(ConfigFile { group, data_id, path });
                } else {
                    tree.misplace(dir, &path);
                }
            }
        }
        tree.configs.sort();
        Ok(tree)
    }

    /// Names an entry that is not a config; of a folder each file in it.
    fn misplace(&mut self, dir: &Path, path: &Path) {
        if self.misplaced.len() >= MISPLACED_MAX {
            return;
        }
        let shown = path.strip_prefix(dir).unwrap_or(path).display();
        let Ok(about) = fs::symlink_metadata(path) else {
            self.misplaced.insert(format!("{shown}: cannot be read"));
            return;
        };
        // A link to a folder is not followed here, because it may lead back.
        if about.is_dir() {
            match entries(path) {
                Ok(entries) => entries.iter().for_each(|(path, _)| self.misplace(dir, path)),
                Err(failure) => drop(self.misplaced.insert(format!("{shown}: {failure}"))),
            }
            return;
        }
        let why = if path.is_file() || path.is_dir() {
            "not at GROUP/DATA_ID"
        } else if about.is_symlink() {
            self.broken_links.push(format!("{shown}: broken symbolic link"));
            "broken symbolic link"
        } else {
            "not a regular file or directory"
        };
        self.misplaced.insert(format!("{shown}: {why}"));
    }
}

/// The names in a folder whose file system ignores case. There, `App.yaml` would overwrite `app.yaml`, and a config of the
/// group `Shop` would get into the folder of `shop`.
#[derive(Debug, Default)]
pub(super) struct Spellings {
    /// Each GROUP and GROUP/DATA_ID, by its form in lower case.
    taken: BTreeMap<String, String>,
}

impl Spellings {
    /// The names that a folder has; `None` on a system that tells cases apart.
    pub(super) fn of(dir: &Path) -> Result<Option<Spellings>, Failure> {
        if !platform::IGNORES_CASE {
            return Ok(None);
        }
        let mut spellings = Spellings::default();
        let groups = if dir.is_dir() { entries(dir)? } else { Vec::new() };
        for (path, group) in groups.into_iter().filter(|(path, _)| path.is_dir()) {
            let files = entries(&path)?.into_iter();
            let files = files.map(|(_, data_id)| format!("{group}/{data_id}"));
            let names = files.chain([group.clone()]);
            spellings
                .taken
                .extend(names.map(|name| (name.to_lowercase(), name)));
        }
        Ok(Some(spellings))
    }

    /// Takes the names for a config. If one is taken in another spelling, that is returned.
    pub(super) fn take(&mut self, group: &str, data_id: &str) -> Option<String> {
        [group.to_owned(), format!("{group}/{data_id}")]
            .into_iter()
            .find_map(|name| {
                let first = self
                    .taken
                    .entry(name.to_lowercase())
                    .or_insert_with(|| name.clone());
                (*first != name).then(|| first.clone())
            })
    }
}

/// The entries of a folder that can be a group or a config.
fn entries(dir: &Path) -> Result<Vec<(PathBuf, String)>, Failure> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).map_err(Failure::file(dir))? {
        let entry = entry.map_err(Failure::file(dir))?;
        let name = entry.file_name().into_string();
        let name = name.map_err(|name| {
            Failure::NotDone(format!(
                "{}: the file name is not valid UTF-8",
                dir.join(name).display()
            ))
        })?;
        if is_file_name(&name) {
            found.push((entry.path(), name));
        }
    }
    Ok(found)
}

/// Writes a file, which is complete at any time.
pub(super) fn write_file(path: &Path, content: &str) -> Result<(), Failure> {
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder).map_err(Failure::file(folder))?;
    }
    let mut unfinished = path.as_os_str().to_owned();
    unfinished.push("~");
    fs::write(&unfinished, content).map_err(Failure::file(path))?;
    fs::rename(&unfinished, path).map_err(Failure::file(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_spelling_keeps_a_name() {
        let mut spellings = Spellings::default();
        assert_eq!(spellings.take("shop", "app.yaml"), None);
        assert_eq!(
            spellings.take("shop", "App.yaml").as_deref(),
            Some("shop/app.yaml")
        );
        assert_eq!(spellings.take("Shop", "db.yaml").as_deref(), Some("shop"));
        assert_eq!(spellings.take("shop", "app.yaml"), None);
        assert_eq!(spellings.take("pay", "App.yaml"), None);
    }
}
