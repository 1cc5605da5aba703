//! Writes configs to a zip file.

use std::collections::{BTreeSet, HashSet};
use std::io::{self, Write};

use super::Configs;
use domain::access::VisibilityFilter;
use domain::archive::{ConfigDescriptor, ManifestFormat, Writer};
use domain::config::{ConfigId, Entry, Query};
use domain::model::reserved_names;
use engine::error::{Error, Result};

impl Configs {
    /// Writes an archive of the configs that match a query and that the client may see.
    ///
    /// # Errors
    /// The writer fails, or reading from storage fails.
    pub fn export(
        &self,
        query: &Query,
        visible: &VisibilityFilter,
        form: ManifestFormat,
        into: impl Write,
    ) -> io::Result<()> {
        let mut writer = Writer::new(into, form);
        writer.set_namespace(&query.namespace)?;
        self.state
            .try_for_each(query, visible, |entry| add_to_archive(&mut writer, &entry))?;
        writer.finish()
    }

    /// Checks that the configs with these IDs can be exported to one file.
    ///
    /// # Errors
    /// Two of the configs have the same name in different namespaces, which the file format cannot represent.
    pub fn check_exportable(&self, ids: &[ConfigId]) -> Result<()> {
        let mut names = HashSet::new();
        for entry in ids.iter().filter_map(|id| self.state.config_by_id(*id)) {
            let name = (entry.key.group().to_owned(), entry.key.data_id().to_owned());
            if let Some((group, data_id)) = names.replace(name) {
                return Err(Error::Invalid(format!(
                    "{data_id} in group {group} is selected in more than one namespace: export one namespace at a \
                     time"
                )));
            }
        }
        Ok(())
    }

    /// Writes an archive of the configs with these IDs. Unknown IDs are ignored.
    ///
    /// # Errors
    /// Same as [`Configs::export`].
    pub fn export_configs_by_id(
        &self,
        ids: &[ConfigId],
        form: ManifestFormat,
        into: impl Write,
    ) -> io::Result<()> {
        let mut writer = Writer::new(into, form);
        let mut namespaces = BTreeSet::new();
        for entry in ids.iter().filter_map(|id| self.state.config_by_id(*id)) {
            namespaces.insert(entry.key.namespace_id());
            add_to_archive(&mut writer, &entry)?;
        }
        if let Some(namespace) = namespaces.first().filter(|_| namespaces.len() == 1) {
            writer.set_namespace(namespace)?;
        }
        writer.finish()
    }
}

/// Adds a config to an archive. A config whose group or Data ID denotes a directory is skipped, because it would be
/// extracted outside the target directory.
fn add_to_archive(writer: &mut Writer<impl Write>, entry: &Entry) -> io::Result<()> {
    let is_folder = [entry.key.group(), entry.key.data_id()].map(reserved_names::is_dot_segment);
    if is_folder.contains(&true) {
        return Ok(());
    }
    writer.add(&archive_metadata(entry), &entry.content)
}

pub(super) fn archive_metadata(entry: &Entry) -> ConfigDescriptor {
    let attributes = entry.attributes.as_ref().clone();
    ConfigDescriptor::for_export(entry.key.group(), entry.key.data_id(), attributes)
}
