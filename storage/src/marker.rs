//! Empty files whose presence records a fact about a data directory.

use std::path::{Path, PathBuf};

use crate::error::StorageError;
use crate::layout;

/// A fact about a data directory that must survive a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Marker {
    /// The node has started with an empty log, and has not caught up with a leader since. Its state can be from any
    /// point in the history of the cluster.
    Loading,
    /// The data has been served only to this machine, because the operator has not chosen whether applications must log
    /// in.
    Local,
}

impl Marker {
    /// The path of the marker in this data directory.
    pub fn path(self, dir: &Path) -> PathBuf {
        dir.join(match self {
            Marker::Loading => "loading",
            Marker::Local => "local",
        })
    }

    /// Whether the directory has this marker.
    ///
    /// # Errors
    /// The directory cannot be read.
    pub fn exists(self, dir: &Path) -> Result<bool, StorageError> {
        layout::exists(&self.path(dir))
    }

    /// Durably creates or deletes the marker. Writes nothing if it is already in that state.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn set(self, dir: &Path, is_present: bool) -> Result<(), StorageError> {
        if self.exists(dir)? == is_present {
            return Ok(());
        }
        let file = self.path(dir);
        if is_present {
            return layout::write_file_atomically(&file, b"");
        }
        layout::remove(&file)?;
        layout::sync_directory(dir)
    }
}
