//! An in-memory image of a data directory. It can be modified, written back, and compared with the directory after a
//! server has run.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

/// The quarantine directory, to which the server moves files that it cannot use.
const QUARANTINE_DIR: &str = "aside";

/// All directories and files of a data directory, keyed by relative path.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DataDirImage {
    /// The directories. The root is the empty path.
    pub directories: BTreeSet<PathBuf>,
    /// File contents by relative path.
    pub files: BTreeMap<PathBuf, FileContent>,
}

/// The bytes of a file. WAL files are preallocated with 64 MiB of zeros, so trailing zeros are counted but not stored.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FileContent {
    /// The bytes up to the last non-zero byte.
    pub used: Vec<u8>,
    /// Length of the file.
    pub length: u64,
}

impl FileContent {
    /// The content of a file with these bytes.
    #[must_use]
    pub fn new(mut bytes: Vec<u8>) -> Self {
        const ZEROS: [u8; 4096] = [0; 4096];
        let length = bytes.len() as u64;
        while bytes.ends_with(&ZEROS) {
            bytes.truncate(bytes.len() - ZEROS.len());
        }
        while bytes.last() == Some(&0) {
            bytes.pop();
        }
        bytes.shrink_to_fit();
        Self { used: bytes, length }
    }
}

impl DataDirImage {
    /// Reads the data directory of a stopped node.
    pub fn read(dir: &Path) -> io::Result<Self> {
        let mut image = Self::default();
        for (path, metadata) in list_recursively(dir)? {
            if metadata.is_dir() {
                image.directories.insert(path);
            } else {
                let content = FileContent::new(fs::read(dir.join(&path))?);
                image.files.insert(path, content);
            }
        }
        Ok(image)
    }

    /// Replaces `dir` with this image.
    pub fn write(&self, dir: &Path) -> io::Result<()> {
        ignore_not_found(fs::remove_dir_all(dir))?;
        for directory in &self.directories {
            fs::create_dir_all(dir.join(directory))?;
        }
        for (path, content) in &self.files {
            let mut file = File::create(dir.join(path))?;
            file.write_all(&content.used)?;
            file.set_len(content.length)?;
        }
        Ok(())
    }

    /// Returns the SST and WAL files of this image whose bytes are neither at the same path in `later`, nor in its
    /// quarantine directory.
    #[must_use]
    pub fn lost_files(&self, later: &DataDirImage) -> Vec<PathBuf> {
        let aside = || {
            later
                .files
                .iter()
                .filter(|(path, _)| path.starts_with(QUARANTINE_DIR))
        };
        let is_aside = |bytes: &[u8]| aside().any(|(_, copy)| copy.used.starts_with(bytes));
        let is_kept = |path: &Path, used: &[u8]| {
            let in_place = later.files.get(path).map_or(&[][..], |content| &content.used);
            // The tail of a WAL file may have been truncated and copied to the quarantine directory. There can be zeros
            // on both sides of the truncation point.
            let is_end_aside = |end: &[u8]| {
                aside().any(|(_, copy)| trim_leading_zeros(&copy.used).starts_with(trim_leading_zeros(end)))
            };
            in_place.starts_with(used)
                || is_aside(used)
                || used.strip_prefix(in_place).is_some_and(is_end_aside)
        };
        let files = self.files.iter();
        files
            .filter(|(path, content)| {
                (is_sst_file(path) || is_wal_file(path)) && !is_kept(path, &content.used)
            })
            .map(|(path, _)| path.clone())
            .collect()
    }
}

fn trim_leading_zeros(bytes: &[u8]) -> &[u8] {
    &bytes[bytes.iter().take_while(|byte| **byte == 0).count()..]
}

/// True for an SST file of the log or state database.
#[must_use]
pub fn is_sst_file(path: &Path) -> bool {
    !path.starts_with(QUARANTINE_DIR) && path.parent().is_some_and(|parent| parent.ends_with("tables"))
}

/// True for a WAL file of the log or state database.
#[must_use]
pub fn is_wal_file(path: &Path) -> bool {
    !path.starts_with(QUARANTINE_DIR) && path.extension().is_some_and(|extension| extension == "jnl")
}

/// Returns true if `name` is the quarantine name of a WAL file tail left by an interrupted write.
#[must_use]
pub fn is_quarantined_wal_tail(name: &str) -> bool {
    name.split_once(".jnl-from-").is_some_and(|(_, from)| from != "0")
}

/// Returns the names of the direct children of the quarantine directory (`aside/`) in this data directory.
pub fn quarantined_names(dir: &Path) -> io::Result<Vec<String>> {
    let listing = ignore_not_found(fs::read_dir(dir.join(QUARANTINE_DIR)))?
        .into_iter()
        .flatten();
    listing
        .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
        .collect()
}

/// Counts the files under `database` (`wal` or `state`) that match `is_kind`.
pub fn count_files(dir: &Path, database: &str, is_kind: fn(&Path) -> bool) -> io::Result<usize> {
    let all = list_recursively(&dir.join(database))?;
    Ok(all.iter().filter(|(path, _)| is_kind(path)).count())
}

/// Lists the directory recursively, with relative paths. Skips entries that a running server deletes concurrently.
pub fn list_recursively(dir: &Path) -> io::Result<Vec<(PathBuf, fs::Metadata)>> {
    let (mut found, mut waiting) = (Vec::new(), vec![PathBuf::new()]);
    while let Some(path) = waiting.pop() {
        let Some(metadata) = ignore_not_found(fs::symlink_metadata(dir.join(&path)))? else {
            continue;
        };
        if metadata.is_dir() {
            for entry in ignore_not_found(fs::read_dir(dir.join(&path)))?
                .into_iter()
                .flatten()
            {
                waiting.push(path.join(entry?.file_name()));
            }
        }
        found.push((path, metadata));
    }
    Ok(found)
}

/// Maps a `NotFound` error to `None`.
pub fn ignore_not_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

/// Copies a directory recursively.
pub fn copy_directory(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_directory(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn build_image(files: &[(&str, &[u8])]) -> DataDirImage {
        let mut image = DataDirImage::default();
        for (path, bytes) in files {
            let path = PathBuf::from(path);
            image
                .directories
                .extend(path.ancestors().skip(1).map(PathBuf::from));
            image.files.insert(path, FileContent::new(bytes.to_vec()));
        }
        image
    }

    #[test]
    fn image_replaces_directory_and_round_trips() {
        let scratch = harness::child_process::ScratchDir::new(None, "jepsen-image").expect("scratch");
        let dir = scratch.path().join("db");
        build_image(&[("aside/1-old", b"old")])
            .write(&dir)
            .expect("written");
        assert_eq!(quarantined_names(&dir).expect("listed"), ["1-old"]);
        let journal = [&b"entries"[..], &[0; 10_000]].concat();
        let wanted = build_image(&[("wal/0.jnl", &journal), ("LOCK", b"")]);
        wanted.write(&dir).expect("written");
        assert_eq!(fs::read(dir.join("wal/0.jnl")).expect("read"), journal);
        assert_eq!(DataDirImage::read(&dir).expect("read"), wanted);
        assert!(quarantined_names(&dir).expect("listed").is_empty());
    }

    #[test]
    fn sst_file_is_lost_unless_in_place_or_quarantined() {
        let before = build_image(&[("state/tables/1", b"rows"), ("mark", b"vote")]);
        let lost = |files: &[(&str, &[u8])]| before.lost_files(&build_image(files)).len();
        assert_eq!(lost(&[("state/tables/1", b"rows")]), 0);
        assert_eq!(lost(&[("aside/1-state/tables/1", b"rows")]), 0);
        assert_eq!(lost(&[("mark", b"vote")]), 1);
        assert_eq!(lost(&[("state/tables/1", b"other")]), 1);
        assert_eq!(lost(&[("aside/1-state/tables/1", b"ro")]), 1);
    }

    #[test]
    fn truncated_wal_file_counts_as_data_loss_unless_tail_is_quarantined() {
        let before = build_image(&[("wal/0.jnl", b"one\0\0two\0\0")]);
        let lost = |files: &[(&str, &[u8])]| before.lost_files(&build_image(files)).len();
        assert_eq!(lost(&[("wal/0.jnl", b"one\0\0two\0three")]), 0);
        assert_eq!(lost(&[("wal/0.jnl", b"one\0"), ("aside/1-end", b"\0two")]), 0);
        assert_eq!(lost(&[("wal/0.jnl", b"one\0")]), 1);
        assert_eq!(lost(&[("wal/0.jnl", b"one\0"), ("aside/1-end", b"\0t")]), 1);
    }
}
