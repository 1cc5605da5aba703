//! Scans a directory that stores a namespace as GROUP/DATA_ID files.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use crate::Failure;
use engine::platform;

/// Maximum number of misplaced files to report.
const MISPLACED_FILES_MAX: usize = 100;

/// Whether this group or Data ID can be used as a file name.
pub(super) fn is_valid_file_name(name: &str) -> bool {
    migration::directory::is_config_name(name) && platform::is_valid_file_name(name)
}

/// A file at GROUP/DATA_ID.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ConfigFile {
    pub(super) group: String,
    pub(super) data_id: String,
    pub(super) path: PathBuf,
}

/// The contents of a config directory.
#[derive(Debug, Default)]
pub(super) struct ConfigDirListing {
    pub(super) configs: Vec<ConfigFile>,
    /// One message for each misplaced file, and for each entry that is not a regular file.
    pub(super) misplaced: BTreeSet<String>,
    /// One message for each broken symlink. Each is also in `misplaced`.
    pub(super) broken_links: Vec<String>,
}

impl ConfigDirListing {
    /// Scans a directory.
    ///
    /// # Errors
    /// The directory or a subdirectory cannot be read.
    pub(super) fn read(dir: &Path) -> Result<ConfigDirListing, Failure> {
        let mut listing = ConfigDirListing::default();
        for (path, group) in list_config_entries(dir)? {
            if !path.is_dir() {
                listing.record_misplaced(dir, &path);
                continue;
            }
            listing.add_group(dir, &path, &group)?;
        }
        listing.configs.sort();
        Ok(listing)
    }

    /// Scans a directory whose files are the configs of one group.
    pub(super) fn read_flat(dir: &Path, group: &str) -> Result<ConfigDirListing, Failure> {
        let mut listing = ConfigDirListing::default();
        listing.add_group(dir, dir, group)?;
        listing.configs.sort();
        Ok(listing)
    }

    fn add_group(&mut self, root: &Path, dir: &Path, group: &str) -> Result<(), Failure> {
        for (path, data_id) in list_config_entries(dir)? {
            if path.is_file() {
                let group = group.to_owned();
                self.configs.push(ConfigFile { group, data_id, path });
            } else {
                self.record_misplaced(root, &path);
            }
        }
        Ok(())
    }

    /// Records an entry that is not a config. For a directory, records each file in it.
    fn record_misplaced(&mut self, dir: &Path, path: &Path) {
        if self.misplaced.len() >= MISPLACED_FILES_MAX {
            return;
        }
        let relative_path = path.strip_prefix(dir).unwrap_or(path).display();
        let Ok(metadata) = fs::symlink_metadata(path) else {
            self.misplaced.insert(format!("{relative_path}: cannot be read"));
            return;
        };
        // Symlinks to directories are not followed here, because they may form a cycle.
        if metadata.is_dir() {
            match list_config_entries(path) {
                Ok(entries) => entries
                    .iter()
                    .for_each(|(path, _)| self.record_misplaced(dir, path)),
                Err(failure) => drop(self.misplaced.insert(format!("{relative_path}: {failure}"))),
            }
            return;
        }
        let reason = if path.is_file() || path.is_dir() {
            "not at GROUP/DATA_ID"
        } else if metadata.is_symlink() {
            self.broken_links
                .push(format!("{relative_path}: broken symbolic link"));
            "broken symbolic link"
        } else {
            "not a regular file or directory"
        };
        self.misplaced.insert(format!("{relative_path}: {reason}"));
    }
}

/// The names in a directory on a case-insensitive file system, where `App.yaml` would overwrite `app.yaml`, and a
/// config of group `Shop` would end up in the directory of `shop`.
#[derive(Debug, Default)]
pub(super) struct CaseInsensitiveNames {
    /// Each GROUP and GROUP/DATA_ID, keyed by its lowercase form.
    by_lowercase: BTreeMap<String, String>,
}

impl CaseInsensitiveNames {
    /// Collects the names in a directory; `None` on a case-sensitive system.
    pub(super) fn from_dir(dir: &Path) -> Result<Option<CaseInsensitiveNames>, Failure> {
        if !platform::IS_FILE_SYSTEM_CASE_INSENSITIVE {
            return Ok(None);
        }
        let mut spellings = CaseInsensitiveNames::default();
        let groups = if dir.is_dir() {
            list_config_entries(dir)?
        } else {
            Vec::new()
        };
        for (path, group) in groups.into_iter().filter(|(path, _)| path.is_dir()) {
            let files = list_config_entries(&path)?.into_iter();
            let files = files.map(|(_, data_id)| format!("{group}/{data_id}"));
            let names = files.chain([group.clone()]);
            spellings
                .by_lowercase
                .extend(names.map(|name| (name.to_lowercase(), name)));
        }
        Ok(Some(spellings))
    }

    /// Reserves the directory and file names for a config. If one is already used with different case, returns the
    /// existing spelling.
    pub(super) fn reserve_names(&mut self, group: &str, data_id: &str) -> Option<String> {
        [group.to_owned(), format!("{group}/{data_id}")]
            .into_iter()
            .find_map(|name| {
                let existing_spelling = self
                    .by_lowercase
                    .entry(name.to_lowercase())
                    .or_insert_with(|| name.clone());
                (*existing_spelling != name).then(|| existing_spelling.clone())
            })
    }
}

/// Returns the directory entries that can be a group or a config.
fn list_config_entries(dir: &Path) -> Result<Vec<(PathBuf, String)>, Failure> {
    let mut entries = Vec::new();
    for entry in fs::read_dir(dir).map_err(Failure::file_error_mapper(dir))? {
        let entry = entry.map_err(Failure::file_error_mapper(dir))?;
        let name = entry.file_name().into_string();
        let name = name.map_err(|name| {
            Failure::Failed(format!(
                "{}: the file name is not valid UTF-8",
                dir.join(name).display()
            ))
        })?;
        if is_valid_file_name(&name) {
            entries.push((entry.path(), name));
        }
    }
    Ok(entries)
}

/// Writes a file atomically. An existing file keeps its permissions, which may protect passwords.
pub(super) fn write_file(path: &Path, content: &str) -> Result<(), Failure> {
    if let Some(dir) = path.parent() {
        fs::create_dir_all(dir).map_err(Failure::file_error_mapper(dir))?;
    }
    let permissions = match fs::metadata(path) {
        Ok(metadata) => Some(metadata.permissions()),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => None,
        Err(error) => return Err(Failure::file_error_mapper(path)(error)),
    };
    let options = match permissions {
        Some(_) => storage::platform::private_file_options(),
        None => fs::File::options(),
    };
    let write = |file: &mut fs::File| {
        file.write_all(content.as_bytes())?;
        permissions.map_or(Ok(()), |permissions| file.set_permissions(permissions))
    };
    engine::atomic_file::replace(path, options, write).map_err(Failure::file_error_mapper(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_name_is_kept_on_case_collision() {
        let mut spellings = CaseInsensitiveNames::default();
        assert_eq!(spellings.reserve_names("shop", "app.yaml"), None);
        assert_eq!(
            spellings.reserve_names("shop", "App.yaml").as_deref(),
            Some("shop/app.yaml")
        );
        assert_eq!(
            spellings.reserve_names("Shop", "db.yaml").as_deref(),
            Some("shop")
        );
        assert_eq!(spellings.reserve_names("shop", "app.yaml"), None);
        assert_eq!(spellings.reserve_names("pay", "App.yaml"), None);
    }
}
