//! Zip archives of configs in the format of Nacos and r-nacos: an entry `group/dataId` for the content of each config,
//! and a manifest with their other attributes (`manifest`).
//!
//! Configs are read and written one at a time. Names in an archive are never used as file paths.
//!
//! Users unpack archives, edit the files and repack them. `paths` locates the configs in such archives.

mod manifest;
pub(crate) mod paths;
mod yaml_1_1;

use std::fmt;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::sync::Arc;

use flate2::Crc;
use flate2::read::DeflateDecoder;
use zip::read::ZipFile;
use zip::result::ZipError;
use zip::write::{SimpleFileOptions, StreamWriter};
use zip::{CompressionMethod, ZipArchive, ZipWriter};

use manifest::Manifest;
pub use manifest::{MANIFEST_FILE_NAME, ManifestFormat, read_manifest, write_manifest};

use crate::model::text::reject_nul;
use crate::model::{Attributes, ConfigType, NamespaceId, OptionalAttribute};

/// The end of the [`ArchiveError::Manifest`] for an export that has matched no configs.
pub const EMPTY_MANIFEST: &str = "it lists no configs";

/// The file in which `rnacos config pull` records what it has pulled. Users may zip it with the directory.
pub const STATE_FILE_NAME: &str = ".rnacos-state.json";

/// Maximum size of the manifest, which is read into memory entirely.
const MANIFEST_BYTES_MAX: u64 = 64 << 20;

/// Entry that lists the configs which the format cannot represent.
const SKIPPED_CONFIGS_ENTRY: &str = "not-exported.txt";

/// The start of the zip comment that records the namespace of an export. Other registries ignore the comment.
const NAMESPACE_COMMENT_PREFIX: &str = "rnacos namespace: ";

/// Group, Data ID and attributes of a config, without its content.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConfigDescriptor {
    /// Group of the config.
    pub group: String,
    /// Data ID of the config.
    pub data_id: String,
    /// Attributes of the config: type, application, tags and others.
    pub attributes: Attributes,
    /// Whether the application is named as empty, instead of being omitted.
    pub clears_app_name: bool,
    /// Whether the tags are named as empty, instead of being omitted.
    pub clears_tags: bool,
}

impl ConfigDescriptor {
    /// Describes a config for an export. As in Nacos 3.3, it always names the application and the tags.
    pub fn for_export(group: &str, data_id: &str, attributes: Attributes) -> ConfigDescriptor {
        ConfigDescriptor {
            group: group.to_owned(),
            data_id: data_id.to_owned(),
            clears_app_name: attributes.app_name.is_empty(),
            clears_tags: attributes.tags.is_empty(),
            attributes,
        }
    }

    /// The attributes that are named as empty.
    pub fn cleared_attributes(&self) -> Vec<OptionalAttribute> {
        let is_empty = |text: &Option<Box<str>>| text.as_deref() == Some("");
        let is_cleared = |attribute: &OptionalAttribute| match attribute {
            OptionalAttribute::AppName => self.clears_app_name,
            OptionalAttribute::ConfigTags => self.clears_tags,
            OptionalAttribute::Desc => is_empty(&self.attributes.description),
            OptionalAttribute::Use => is_empty(&self.attributes.purpose),
            OptionalAttribute::Effect => is_empty(&self.attributes.effect),
            OptionalAttribute::Schema => is_empty(&self.attributes.schema),
        };
        OptionalAttribute::ALL.into_iter().filter(is_cleared).collect()
    }
}

/// Writes an archive to a destination that need not be seekable.
pub struct Writer<W: Write> {
    zip: ZipWriter<StreamWriter<W>>,
    format: ManifestFormat,
    manifest: String,
    /// Configs that were skipped because the format cannot represent them, one per line.
    skipped: String,
    /// Configs that were skipped because they use secrets, one per line.
    with_secrets: String,
}

impl<W: Write> Writer<W> {
    /// Starts a new archive.
    pub fn new(inner: W, format: ManifestFormat) -> Writer<W> {
        Writer {
            zip: ZipWriter::new_stream(inner),
            format,
            manifest: format.header().to_owned(),
            skipped: String::new(),
            with_secrets: String::new(),
        }
    }

    /// Records the namespace that all configs come from.
    ///
    /// # Errors
    /// The ID is too long for a zip comment.
    pub fn set_namespace(&mut self, namespace: &NamespaceId) -> io::Result<()> {
        let comment = format!("{NAMESPACE_COMMENT_PREFIX}{}", namespace.as_public_str());
        Ok(self.zip.set_comment(comment)?)
    }

    /// Adds a config. The V1 manifest cannot store an encrypted data key, so a config that has one is skipped: it could
    /// not be decrypted. A config that uses secrets is always skipped, because Nacos would serve its references
    /// unresolved. The archive then has an entry that lists the skipped configs.
    ///
    /// # Errors
    /// Writing to the destination fails.
    pub fn add(&mut self, about: &ConfigDescriptor, content: &[u8]) -> io::Result<()> {
        if !about.attributes.secret_versions.is_empty() {
            self.with_secrets
                .push_str(&format!("{}/{}\r\n", about.group, about.data_id));
            return Ok(());
        }
        let path = paths::entry_path(&about.group, &about.data_id);
        let is_usual = path == paths::standard_entry_path(&about.group, &about.data_id)
            && ManifestFormat::from_file_name(&about.data_id).is_none();
        let is_encrypted = !about.attributes.encrypted_data_key.is_empty();
        if self.format == ManifestFormat::V1 && (is_encrypted || !is_usual) {
            self.skipped
                .push_str(&format!("{}/{}\r\n", about.group, about.data_id));
            return Ok(());
        }
        self.format.append_config(about, &path, &mut self.manifest);
        self.write_entry(&path, content)
    }

    /// Writes the manifest and finishes the archive.
    ///
    /// # Errors
    /// Writing to the destination fails.
    pub fn finish(mut self) -> io::Result<()> {
        let unsupported = "These configs were skipped. The export format (export=true) cannot store the key of an encrypted \
             config, or certain config names. Export them with exportV2=true.";
        let with_secrets = "These configs were skipped, because they use secrets. To export them with the values, run: \
             rnacos export zip --resolve-secrets";
        let lists = [(unsupported, &self.skipped), (with_secrets, &self.with_secrets)].into_iter();
        let lists = lists.filter(|(_, names)| !names.is_empty());
        let report: String = lists
            .map(|(reason, names)| format!("{reason}\r\n\r\n{names}"))
            .collect();
        if !report.is_empty() {
            self.write_entry(SKIPPED_CONFIGS_ENTRY, report.as_bytes())?;
        }
        let manifest = std::mem::take(&mut self.manifest);
        // Nacos adds the V1 manifest only if it is not empty.
        if !manifest.is_empty() {
            self.write_entry(self.format.name(), self.format.finish(manifest).as_bytes())?;
        }
        self.zip.finish()?.flush()
    }

    fn write_entry(&mut self, name: &str, content: &[u8]) -> io::Result<()> {
        let options = SimpleFileOptions::default().compression_method(CompressionMethod::Deflated);
        self.zip.start_file(name, options)?;
        self.zip.write_all(content)
    }
}

/// Reason why a file cannot be read as an archive of configs.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ArchiveError {
    /// The file is corrupt or not a zip file.
    #[error("invalid zip file: {0}")]
    InvalidZip(String),
    /// The archive contains no config.
    #[error("the file contains no configs")]
    Empty {
        /// Names of the files that the archive contains instead.
        unrecognized: Vec<String>,
    },
    /// The manifest is invalid.
    #[error("{0}")]
    Manifest(String),
}

/// A seekable source of an archive.
pub trait Source: Read + Seek + Send {}

impl<T: Read + Seek + Send> Source for T {}

/// Location and compression of a zip entry's content. Used instead of the `zip` crate's index, which needs ten times as
/// much memory; this matters with hundreds of thousands of configs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntryLocation {
    /// Position of the first byte in the file.
    start: u64,
    stored_bytes: u64,
    crc32: u32,
    /// `None` for an unsupported compression method, and for encrypted entries.
    method: Option<EntryCompression>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EntryCompression {
    Stored,
    Deflated,
}

impl EntryLocation {
    fn from_zip_entry(entry: &ZipFile<'_, Box<dyn Source>>) -> Option<EntryLocation> {
        let method = match entry.compression() {
            _ if entry.encrypted() => None,
            CompressionMethod::Stored => Some(EntryCompression::Stored),
            CompressionMethod::Deflated => Some(EntryCompression::Deflated),
            _ => None,
        };
        Some(EntryLocation {
            start: entry.data_start()?,
            stored_bytes: entry.compressed_size(),
            crc32: entry.crc32(),
            method,
        })
    }
}

/// An open archive. The contents are read one at a time.
pub struct Archive {
    source: Box<dyn Source>,
    /// The configs with the locations of their contents. Reference-counted, because there may be hundreds of
    /// thousands.
    configs: Arc<[(EntryLocation, ConfigDescriptor)]>,
    unrecognized: Vec<String>,
    /// Number of leading elements of `unrecognized` that are files in the archive. The remaining elements are the names
    /// of missing files.
    unlisted_count: usize,
    namespace: Option<NamespaceId>,
}

impl fmt::Debug for Archive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Archive")
            .field("configs", &self.configs.len())
            .finish_non_exhaustive()
    }
}

impl Archive {
    /// Opens an archive.
    ///
    /// # Errors
    /// See [`ArchiveError`].
    pub fn open(source: Box<dyn Source>) -> Result<Archive, ArchiveError> {
        let unreadable = |error: ZipError| ArchiveError::InvalidZip(error.to_string());
        let mut zip = ZipArchive::new(source).map_err(unreadable)?;
        let mut names = Vec::with_capacity(zip.len());
        for place in 0..zip.len() {
            let entry = zip.by_index_raw(place).map_err(unreadable)?;
            if !entry.is_dir() {
                let name = entry.name().map_err(unreadable)?;
                let name = paths::normalize_path(
                    &paths::decode_entry_name(entry.name_raw(), &name).unwrap_or((*name).into()),
                );
                let place = EntryLocation::from_zip_entry(&entry)
                    .ok_or_else(|| ArchiveError::InvalidZip(format!("{name} has no content")))?;
                names.push((place, name));
            }
        }
        let comment = str::from_utf8(zip.comment()).unwrap_or_default();
        let namespace = comment
            .strip_prefix(NAMESPACE_COMMENT_PREFIX)
            .map(NamespaceId::new);
        let mut source = zip.into_inner();
        let root = paths::find_root_directory(names.iter().map(|(_, name)| name.as_str()));
        let of_root = |name: &str| name.strip_prefix(&*root).map(str::to_owned);
        // If an archive has both manifests, the first one is used, as in Nacos.
        let listed = names
            .iter()
            .find_map(|(place, name)| Some((*place, ManifestFormat::from_file_name(&of_root(name)?)?)));
        let mut manifest = match listed {
            Some((place, form)) => {
                let text =
                    read_entry(&mut source, place, MANIFEST_BYTES_MAX).map_err(ArchiveError::InvalidZip)?;
                form.read(&text, names.len() - 1)
                    .map_err(ArchiveError::Manifest)?
            }
            None => Manifest::default(),
        };
        let mut configs = Vec::new();
        let mut unrecognized = Vec::new();
        for (place, name) in names {
            let path = of_root(&name);
            if path
                .as_deref()
                .is_some_and(|path| ManifestFormat::from_file_name(path).is_some() || path == ".ignore")
            {
                continue;
            }
            match path.and_then(|path| manifest.take_descriptor(&path)) {
                Some(about) => configs.push((place, about)),
                None => unrecognized.push(name),
            }
        }
        let unlisted_count = unrecognized.len();
        unrecognized.extend(manifest.unmatched_paths());
        if configs.is_empty() {
            return Err(ArchiveError::Empty { unrecognized });
        }
        Ok(Archive {
            source,
            configs: configs.into(),
            unrecognized,
            unlisted_count,
            namespace,
        })
    }

    /// The namespace that the configs were exported from. Other registries and zip tools do not record it.
    pub fn namespace(&self) -> Option<&NamespaceId> {
        self.namespace.as_ref()
    }

    /// The configs in archive order, with the locations of their contents.
    pub fn configs(&self) -> Arc<[(EntryLocation, ConfigDescriptor)]> {
        Arc::clone(&self.configs)
    }

    /// Entries that are not configs or not in the manifest, and names in the manifest without a zip entry.
    pub fn unrecognized_entries(&self) -> &[String] {
        &self.unrecognized
    }

    /// Splits [`Archive::unrecognized_entries`] into files that are not listed as configs, and listed configs
    /// whose files are missing.
    pub fn unlisted_and_missing_files(&self) -> (&[String], &[String]) {
        self.unrecognized
            .split_at_checked(self.unlisted_count)
            .unwrap_or_default()
    }

    /// A config with its content. `position` is an index into [`Archive::configs`].
    ///
    /// # Errors
    /// The content is corrupt, larger than `bytes_max` or not UTF-8, or has a NUL character.
    pub fn read_config(
        &mut self,
        position: usize,
        bytes_max: usize,
    ) -> Result<(ConfigDescriptor, String), String> {
        let (place, about) = self.configs.get(position).ok_or("archive entry not found")?;
        let content = read_entry(&mut self.source, *place, bytes_max as u64)?;
        let content = String::from_utf8(content).map_err(|_| "the content is not valid UTF-8")?;
        // An export of rnacos has exactly what was stored.
        if self.namespace().is_none() {
            reject_nul(&content).map_err(|error| error.to_string())?;
        }
        Ok((about.clone(), content))
    }
}

/// Reads at most `bytes_max` bytes of a zip entry, regardless of its declared size.
fn read_entry(source: &mut Box<dyn Source>, place: EntryLocation, bytes_max: u64) -> Result<Vec<u8>, String> {
    let method = place
        .method
        .ok_or("the archive entry is encrypted or uses an unsupported compression method")?;
    source
        .seek(SeekFrom::Start(place.start))
        .map_err(|error| error.to_string())?;
    let stored = source.take(place.stored_bytes);
    let mut content = Vec::new();
    let read = match method {
        EntryCompression::Stored => stored.take(bytes_max + 1).read_to_end(&mut content),
        EntryCompression::Deflated => DeflateDecoder::new(stored)
            .take(bytes_max + 1)
            .read_to_end(&mut content),
    };
    read.map_err(|error| error.to_string())?;
    if content.len() as u64 > bytes_max {
        return Err(format!("the archive entry exceeds {bytes_max} bytes"));
    }
    let mut crc32 = Crc::new();
    crc32.update(&content);
    if crc32.sum() != place.crc32 {
        return Err("checksum mismatch in the archive entry".to_owned());
    }
    content.shrink_to_fit();
    Ok(content)
}

/// Infers the name of a config's type from its Data ID.
pub fn infer_config_type_name(data_id: &str) -> &'static str {
    ConfigType::from_file_name(data_id).as_str()
}

#[cfg(test)]
mod tests;
