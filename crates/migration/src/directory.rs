//! Reads a directory of GROUP/DATA_ID files, as written by `rnacos config pull`.

use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use crate::archive::{CONTENT_BYTES_MAX, archived_attributes};
use crate::item::{Config, Item, ItemName, SkippedItem};
use crate::source::{self, ItemCallback, SourceError};
use domain::archive::{ConfigDescriptor, MANIFEST_FILE_NAME, read_manifest};
use domain::model::text::decode_text;
use domain::secret::reference;

/// Files that operating systems create in directories.
const OS_METADATA_FILES: [&str; 4] = ["thumbs.db", "ehthumbs.db", "desktop.ini", "__macosx"];

/// False for hidden files, editor backups and operating system files.
pub fn is_config_name(name: &str) -> bool {
    !name.is_empty()
        && !name.starts_with('.')
        && !name.ends_with('~')
        && !OS_METADATA_FILES.contains(&name.to_ascii_lowercase().as_str())
}

/// Reads a directory whose configs belong to `namespace`.
///
/// # Errors
/// A file cannot be read, or there is no config.
pub fn read_directory(dir: &Path, namespace: &str, each: ItemCallback<'_>) -> source::Result<()> {
    let manifest = dir.join(MANIFEST_FILE_NAME);
    let manifest = if manifest.exists() {
        read_text(&manifest)?
    } else {
        String::new()
    };
    let mut manifest = read_manifest(manifest.as_bytes()).map_err(SourceError::Unreadable)?;
    let misplaced =
        |path: &Path| SkippedItem::skip_event(format!("file {}", path.display()), "not at GROUP/DATA_ID");
    let mut result = Err(SourceError::Unreadable(
        "the directory has no files at GROUP/DATA_ID".to_owned(),
    ));
    for (path, group) in list_entries(dir)? {
        if path.is_file() {
            each(misplaced(&path))?;
            continue;
        }
        for (path, data_id) in list_entries(&path)? {
            if path.is_dir() {
                each(misplaced(&path))?;
                continue;
            }
            let listed = manifest.remove(&format!("{group}/{data_id}"));
            let listed = listed.as_ref();
            let (group, data_id) = listed.map_or((&group, &data_id), |it| (&it.group, &it.data_id));
            let mut config = Config {
                name: ItemName::new(namespace, group, data_id),
                content: read_text(&path)?,
                attributes: listed.map(archived_attributes).unwrap_or_default(),
                cleared: listed
                    .map(ConfigDescriptor::cleared_attributes)
                    .unwrap_or_default(),
                ..Config::default()
            };
            // No registry has served a file, so its references must resolve. The server ignores the version numbers.
            if reference::is_in(config.content.as_bytes()) && config.attributes.secret_versions.is_empty() {
                config.attributes.secret_versions = [(String::new(), 0)].into_iter().collect();
            }
            each(Item::Config(Box::new(config)).into())?;
            result = Ok(());
        }
    }
    for path in manifest.keys() {
        let entry = format!("entry {path} of {MANIFEST_FILE_NAME}");
        each(SkippedItem::skip_event(entry, "it matches no file"))?;
    }
    result
}

fn list_entries(dir: &Path) -> source::Result<Vec<(PathBuf, String)>> {
    let entries = fs::read_dir(dir).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let entries = entries.map_err(SourceError::io_error_mapper(dir))?.into_iter();
    let entries = entries.map(|entry| (entry.path(), entry.file_name().to_string_lossy().into_owned()));
    Ok(entries.filter(|(_, name)| is_config_name(name)).collect())
}

/// Reads a file. The server rejects one that reaches the limit.
fn read_text(path: &Path) -> source::Result<String> {
    let mut bytes = Vec::new();
    let read =
        fs::File::open(path).and_then(|file| file.take(CONTENT_BYTES_MAX as u64).read_to_end(&mut bytes));
    let text = read.and_then(|_| decode_text(&bytes).map_err(std::io::Error::other));
    Ok(text.map_err(SourceError::io_error_mapper(path))?.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::item::SourceEvent;

    #[test]
    fn manifest_entry_without_a_file_is_reported() {
        let temporary = tempfile::tempdir().unwrap();
        let dir = temporary.path();
        let manifest = "metadata:\n- {group: shop, dataId: app}\n- {group: Shop, dataId: app}\n";
        fs::write(dir.join(MANIFEST_FILE_NAME), manifest).unwrap();
        fs::create_dir(dir.join("shop")).unwrap();
        fs::write(dir.join("shop/app"), "a: 1").unwrap();

        let mut skipped = Vec::new();
        read_directory(dir, "public", &mut |event| {
            if let SourceEvent::Skipped(item) = event {
                skipped.push(item.to_string());
            }
            Ok(())
        })
        .unwrap();
        assert_eq!(skipped, ["entry Shop/app of .metadata.yml: it matches no file"]);
    }
}
