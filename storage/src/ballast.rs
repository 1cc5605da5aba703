//! A ballast file: reserves a little disk space while there is plenty, and releases it when other programs have filled
//! the volume.
//!
//! Large writes are not started without enough free space. But a vote must be written even on a full disk, and startup
//! rewrites the end of the log. Both need a few KiB. The file shrinks only just before such a write, and only by a
//! small amount, because another program may consume any space that is released.

use std::fs::{self, File};
use std::io;
use std::path::PathBuf;

use crate::platform;

/// Full size of the ballast file.
const BALLAST_BYTES: u64 = 4 << 20;

/// Space that is released in addition to the size of a write, for file system metadata.
const RELEASE_MARGIN_BYTES: u64 = 64 << 10;

/// A preallocated file that is shrunk to free space for essential writes when the disk is full.
pub(crate) struct Ballast {
    path: PathBuf,
    bytes: u64,
    /// Set if the file system does not support preallocation. No ballast file is used in that case.
    is_unsupported: bool,
}

impl Ballast {
    /// Opens the ballast file of an earlier run, if it exists.
    pub(crate) fn open(path: PathBuf) -> Ballast {
        Ballast {
            bytes: fs::metadata(&path).map_or(0, |metadata| metadata.len()),
            path,
            is_unsupported: false,
        }
    }

    /// Grows the ballast file to its full size. Call this while the volume has enough space.
    pub(crate) fn fill(&mut self) {
        if self.bytes >= BALLAST_BYTES || self.is_unsupported {
            return;
        }
        let allocate = |file| platform::allocate(&file, BALLAST_BYTES);
        match self.file().and_then(allocate) {
            Ok(()) => self.bytes = BALLAST_BYTES,
            Err(error) => {
                self.is_unsupported = !crate::space::is_disk_full_error(&error);
                tracing::debug!(path = %self.path.display(), %error, "failed to reserve disk space");
            }
        }
    }

    /// Shrinks the ballast file to free space for a write of this size, if necessary and possible. Returns
    /// whether there is enough free space.
    pub(crate) fn release_for_write(&mut self, free_bytes: u64, write_bytes: u64) -> bool {
        if free_bytes >= write_bytes + RELEASE_MARGIN_BYTES / 2 {
            return true;
        }
        let Some(rest) = self
            .bytes
            .checked_sub(write_bytes + RELEASE_MARGIN_BYTES - free_bytes)
        else {
            return false;
        };
        match self.file().and_then(|file| file.set_len(rest)) {
            Ok(()) => self.bytes = rest,
            Err(error) => {
                tracing::warn!(path = %self.path.display(), %error, "failed to shrink the file that reserves disk space");
            }
        }
        self.bytes == rest
    }

    fn file(&self) -> io::Result<File> {
        File::options()
            .write(true)
            .create(true)
            .truncate(false)
            .open(&self.path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ballast_file_shrinks_stepwise_and_regrows() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("ballast");
        let size = || path.metadata().unwrap().len();
        let mut ballast = Ballast::open(path.clone());
        assert!(!ballast.release_for_write(0, 100));
        ballast.fill();
        assert!(!ballast.is_unsupported, "preallocation failed in {path:?}");
        assert!(ballast.release_for_write(1 << 20, 100));
        assert!(
            !ballast.release_for_write(0, BALLAST_BYTES),
            "this write would not fit anyway"
        );
        assert_eq!(size(), BALLAST_BYTES);
        assert!(ballast.release_for_write(0, 100));
        assert_eq!(size(), BALLAST_BYTES - RELEASE_MARGIN_BYTES - 100);
        let mut ballast = Ballast::open(path.clone());
        ballast.fill();
        assert_eq!(size(), BALLAST_BYTES);
    }
}
