//! `.metadata.yml` in a config directory: the attributes of the configs. It has the same format as in exported
//! archives, so an unpacked export can be pushed, and a zipped directory can be imported.
//!
//! Configs that have only content and the type implied by their Data ID are omitted.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use crate::Failure;
use crate::arguments::config::ExcludePatterns;
use crate::config::directory_scan::{ConfigFile, write_file};
use crate::output::warn;
use domain::archive::{ConfigDescriptor, MANIFEST_FILE_NAME, read_manifest, write_manifest};
use domain::model::{Attributes, ConfigType};

/// The metadata file of a config directory.
pub(super) struct MetadataFile {
    path: PathBuf,
    /// Raw contents of the file; empty if it does not exist.
    text: Vec<u8>,
    /// Configs by GROUP/DATA_ID.
    configs: BTreeMap<String, ConfigDescriptor>,
}

impl MetadataFile {
    /// Reads the metadata file of a directory. The file is optional.
    ///
    /// # Errors
    /// The file is unreadable or invalid.
    pub(super) fn read(dir: &Path) -> Result<MetadataFile, Failure> {
        let path = dir.join(MANIFEST_FILE_NAME);
        let text = match fs::read(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(Failure::file_error_mapper(&path)(error)),
        };
        let configs = read_manifest(&text)
            .map_err(|reason| Failure::Failed(format!("nothing was changed: {}: {reason}", dir.display())))?;
        Ok(MetadataFile { path, text, configs })
    }

    /// Returns the metadata of the config at this path, if any.
    pub(super) fn get(&self, path: &str) -> Option<&ConfigDescriptor> {
        self.configs.get(path)
    }

    /// Warns about each entry that has no file. If its name is misspelled, the config is published without its attributes.
    pub(super) fn warn_about_unmatched_entries(&self, files: &[ConfigFile], excluded: &ExcludePatterns) {
        let paths = files
            .iter()
            .map(|file| format!("{}/{}", file.group, file.data_id));
        let paths: BTreeSet<String> = paths.collect();
        for (path, entry) in &self.configs {
            if paths.contains(path) || excluded.contains(&entry.group, &entry.data_id) {
                continue;
            }
            warn(format_args!(
                "{}: the entry for {path} matches no file; correct its group and dataId, or remove it",
                self.path.display()
            ));
        }
    }

    /// Records the attributes of a config. Returns the names of the attributes that changed.
    pub(super) fn record_attributes(
        &mut self,
        group: &str,
        data_id: &str,
        attributes: &client::Attributes,
    ) -> Vec<&'static str> {
        let path = format!("{group}/{data_id}");
        let default_attributes = Attributes {
            kind: ConfigType::from_file_name(data_id),
            ..Attributes::default()
        };
        let attributes = attributes.to_stored_attributes(data_id);
        let before = self
            .configs
            .get(&path)
            .map_or(&default_attributes, |descriptor| &descriptor.attributes);
        let differences = client::Attributes::from(&attributes).differing_attribute_names(&before.into());
        if attributes == default_attributes {
            self.configs.remove(&path);
        } else if !differences.is_empty() || attributes.secret_versions != before.secret_versions {
            let descriptor = ConfigDescriptor {
                group: group.to_owned(),
                data_id: data_id.to_owned(),
                attributes,
                ..ConfigDescriptor::default()
            };
            self.configs.insert(path, descriptor);
        }
        differences
    }

    /// Writes the metadata file, omitting configs that are not in the directory. Deletes the file if no entries remain.
    ///
    /// # Errors
    /// The file cannot be written.
    pub(super) fn write(mut self, dir: &Path) -> Result<(), Failure> {
        self.configs.retain(|path, _| dir.join(path).exists());
        if self.configs.is_empty() {
            return match fs::remove_file(&self.path) {
                Err(error) if error.kind() != ErrorKind::NotFound => {
                    Err(Failure::file_error_mapper(&self.path)(error))
                }
                _ => Ok(()),
            };
        }
        let text = write_manifest(&self.configs);
        if text.as_bytes() == self.text {
            return Ok(());
        }
        write_file(&self.path, &text)
    }
}
