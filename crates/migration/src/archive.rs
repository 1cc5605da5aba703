//! Reads config zip files exported by the console of Nacos, r-nacos or rnacos.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::Path;

use domain::ai::entries::restore_agent_tag;
use domain::ai::entry_copy::{EntryCopy, HeldConfigs};
use domain::ai::mcp::relocate_config_content;
use domain::application_data::ApplicationData;
use domain::archive::{Archive, ArchiveError, ConfigDescriptor, infer_config_type_name};
use domain::model::NamespaceId;

use crate::item::{Config, Item, ItemName, SkippedItem, SourceEvent};
use crate::notice::Topic;
use crate::source::{ItemCallback, Result, SourceError};
use client::{Attributes, is_cipher_data_id};

/// Maximum size of a config. The server enforces and reports a lower limit.
pub(crate) const CONTENT_BYTES_MAX: usize = 64 << 20;

/// Reads a zip file whose configs belong to `namespace`. Nacos exports encrypted configs without their data key, and as
/// plaintext if it has the encryption plugin. Such configs are skipped unless `decrypts` is true. `confirmed_entries` has
/// the qualified names of the MCP servers and agents that are imported even if they come from another namespace.
///
/// # Errors
/// The file has another format, is corrupt, or does not have a confirmed entry.
pub fn read_archive(
    path: &Path,
    namespace: &str,
    decrypts: bool,
    confirmed_entries: &[String],
    each: ItemCallback<'_>,
) -> Result<()> {
    let file = File::open(path).map_err(SourceError::io_error_mapper(path))?;
    let mut archive = match Archive::open(Box::new(file)) {
        Ok(archive) => archive,
        // An export that matched no configs is not an error.
        Err(ArchiveError::Empty { unrecognized }) => {
            // An archive that contains only unrecognized files is an error.
            let reason = "the file is not in a group directory, or not listed in the archive's metadata";
            let failed = |name| each(SkippedItem::failure_event(format!("file {name}"), reason));
            return unrecognized.iter().try_for_each(failed);
        }
        Err(ArchiveError::Manifest(reason)) if reason.ends_with(domain::archive::EMPTY_MANIFEST) => {
            return Ok(());
        }
        Err(error) => return Err(SourceError::Unreadable(error.to_string())),
    };
    let target = NamespaceId::new(namespace);
    let held = held_configs(&mut archive, &target, confirmed_entries)?;
    for (position, (_, listed)) in archive.configs().iter().enumerate() {
        let name = |about: &ConfigDescriptor| ItemName::new(namespace, &about.group, &about.data_id);
        if let Some(reason) = held.get(&format!("{}/{}", listed.group, listed.data_id)) {
            each(SkippedItem::skip_event(
                format!("config {}", name(listed)),
                reason,
            ))?;
            continue;
        }
        let read = archive.read_config(position, CONTENT_BYTES_MAX);
        let read = read.map(|(mut about, content)| {
            restore_agent_tag(&mut about, &content);
            (about, content)
        });
        if let Ok((about, _)) = &read
            && is_cipher_data_id(&about.data_id)
            && about.attributes.encrypted_data_key.is_empty()
        {
            let topic = if decrypts {
                Topic::Decrypted
            } else {
                Topic::LeftEncrypted
            };
            each(SourceEvent::Notice(topic, Some(name(about).to_string())))?;
            if !decrypts {
                let reason = "the archive has no encryption key for this config, so its content is either plain text or \
                     cannot be decrypted";
                each(SkippedItem::failure_event(
                    format!("config {}", name(about)),
                    reason,
                ))?;
                continue;
            }
        }
        let found = match read {
            Ok((about, content)) => SourceEvent::Item(Item::Config(Box::new(Config {
                name: name(&about),
                content: relocate_config_content(&about.group, &content, None, &target).unwrap_or(content),
                attributes: archived_attributes(&about),
                cleared: about.cleared_attributes(),
                source_namespace: archive.namespace().map(|id| id.as_public_str().to_owned()),
                ..Config::default()
            }))),
            Err(reason) => SkippedItem::failure_event(format!("config {}", name(listed)), reason),
        };
        each(found)?;
    }
    let (unlisted, missing) = archive.unlisted_and_missing_files();
    report_metadata_mismatches(unlisted, missing, each)
}

/// The namespace from which an archive was exported. `None` if it names none, or if [`read_archive`] would reject it.
pub fn source_namespace(path: &Path) -> Option<NamespaceId> {
    open(path)?.namespace().cloned()
}

/// Whether an archive has Dubbo's mappings or metadata, and names another namespace than `target`.
pub fn has_foreign_dubbo_configs(path: &Path, target: &str) -> bool {
    let Some(archive) = open(path) else {
        return false;
    };
    let is_of_dubbo = |about: &ConfigDescriptor| {
        let data = ApplicationData::of_name(&about.group, &about.data_id);
        data.is_some_and(|data| data != ApplicationData::AiEntry)
    };
    let is_foreign = archive
        .namespace()
        .is_some_and(|source| *source != NamespaceId::new(target));
    is_foreign && archive.configs().iter().any(|(_, about)| is_of_dubbo(about))
}

fn open(path: &Path) -> Option<Archive> {
    Archive::open(Box::new(File::open(path).ok()?)).ok()
}

/// The configs of the MCP servers and agents that describe what runs in another namespace.
fn held_configs(archive: &mut Archive, target: &NamespaceId, confirmed: &[String]) -> Result<HeldConfigs> {
    let mut copy = EntryCopy::new(target);
    copy.add_archive(archive, CONTENT_BYTES_MAX, |_, _| {});
    let names = BTreeSet::from_iter(copy.qualified_names());
    if let Some(missing) = confirmed.iter().find(|name| !names.contains(*name)) {
        return Err(SourceError::Unreadable(format!(
            "the archive has no entry {missing}; name an entry as mcp/NAME or agent/NAME"
        )));
    }

    Ok(copy.held_configs(confirmed))
}

/// Reports the files that the metadata does not list, and the listed files that are missing.
fn report_metadata_mismatches(unlisted: &[String], missing: &[String], each: ItemCallback<'_>) -> Result<()> {
    let no_config = |name: &str| {
        SkippedItem::skip_event(
            format!("file {name}"),
            "the file is not listed as a config in the archive's metadata",
        )
    };
    unlisted.iter().try_for_each(|name| each(no_config(name)))?;
    let lost = |name| {
        SkippedItem::failure_event(
            format!("file {name}"),
            "the config is listed in the metadata but missing from the archive",
        )
    };
    missing.iter().try_for_each(|name| each(lost(name)))
}

/// Returns the config attributes stored in the archive. A config type that can be inferred from the Data ID is cleared,
/// because it may have been guessed rather than set.
pub(crate) fn archived_attributes(about: &ConfigDescriptor) -> Attributes {
    let mut attributes = Attributes::from(&about.attributes);
    if attributes.kind == infer_config_type_name(&about.data_id) {
        attributes.kind.clear();
    }
    attributes
}
