//! Empty files whose presence records a fact about a data directory.

use std::path::Path;

use crate::error::StorageError;
use crate::layout;

/// A fact about a data directory that must survive a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Marker {
    /// The node has started with an empty log, and has not caught up with a leader since. Its state can be from any
    /// point in the history of the cluster.
    Loading,
}

impl Marker {
    fn file_name(self) -> &'static str {
        match self {
            Marker::Loading => "loading",
        }
    }

    /// Whether the directory has this marker.
    ///
    /// # Errors
    /// The directory cannot be read.
    pub fn exists(self, dir: &Path) -> Result<bool, StorageError> {
        layout::exists(&dir.join(self.file_name()))
    }

    /// Durably creates or deletes the marker. Writes nothing if it is already in that state.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn set(self, dir: &Path, is_present: bool) -> Result<(), StorageError> {
        if self.exists(dir)? == is_present {
            return Ok(());
        }
        let file = dir.join(self.file_name());
        if is_present {
            return layout::write_file_atomically(&file, b"");
        }
        layout::remove(&file)?;
        layout::sync_directory(dir)
    }
}
