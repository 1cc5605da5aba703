//! Reads an r-nacos data directory from a `tar` archive, with or without `gzip`.

use std::io::{self, BufRead, Read};

use flate2::read::MultiGzDecoder;

use super::data_dir::read_data_dir_unlocked;
use crate::source::{ItemCallback, Result, SourceError};

/// Magic bytes of a `gzip` file.
const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];

/// Offset and value of the magic string in a tar header.
const TAR_MAGIC: (usize, &[u8]) = (257, b"ustar");

/// Whether a file that starts with these bytes is an archive.
pub(super) fn is_tarball(head: &[u8]) -> bool {
    head.starts_with(GZIP_MAGIC)
        || head
            .get(TAR_MAGIC.0..)
            .is_some_and(|rest| rest.starts_with(TAR_MAGIC.1))
}

/// Extracts the files of a data directory into a temporary directory and reads them there.
///
/// # Errors
/// The archive is corrupt or does not contain exactly one data directory, or the disk is full.
pub(super) fn read_tarball(mut file: impl BufRead, each: ItemCallback<'_>) -> Result<()> {
    let broken =
        |error: io::Error| SourceError::Unreadable(format!("failed to extract the archive: {error}"));
    let dir = tempfile::tempdir().map_err(broken)?;
    let is_gzip = file.fill_buf().map_err(broken)?.starts_with(GZIP_MAGIC);
    let unpacked: Box<dyn Read> = if is_gzip {
        Box::new(MultiGzDecoder::new(file))
    } else {
        Box::new(file)
    };
    let mut has_index = false;
    for entry in tar::Archive::new(unpacked).entries().map_err(broken)? {
        let mut entry = entry.map_err(broken)?;
        let path = entry.path().map_err(broken)?;
        // Only the file name is used, so nothing is written outside the temporary directory.
        let name = path.file_name().and_then(|name| name.to_str());
        let Some(name) = name.filter(|name| is_data_file(name)).map(str::to_owned) else {
            continue;
        };
        if !entry.header().entry_type().is_file() {
            continue;
        }
        has_index |= name == "index";
        // The files contain configs and password hashes, and other users can enter the directory.
        let target = storage::platform::private_file_options()
            .write(true)
            .create_new(true)
            .open(dir.path().join(name));
        let mut target = match target {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                let reason =
                    "the archive contains multiple data directories; extract it and import one of them";
                return Err(SourceError::Unreadable(reason.to_owned()));
            }
            target => target.map_err(broken)?,
        };
        io::copy(&mut entry, &mut target).map_err(broken)?;
    }
    if !has_index {
        let reason = "the archive contains no r-nacos data directory";
        return Err(SourceError::Unreadable(reason.to_owned()));
    }
    read_data_dir_unlocked(dir.path(), each)
}

/// Whether the import needs this file of the data directory.
fn is_data_file(name: &str) -> bool {
    name == "index" || name.starts_with("log_") || name.starts_with("snapshot_")
}
