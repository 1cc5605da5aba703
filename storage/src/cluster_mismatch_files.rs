//! What a node remembers about other clusters among its members, until it first becomes ready.

use std::path::{Path, PathBuf};

use crate::error::StorageError;
use crate::layout;

/// The files `former-members` and `yielded` in a data directory.
#[derive(Clone, Debug)]
pub struct SplitFiles {
    former_members: PathBuf,
    yielded: PathBuf,
}

impl SplitFiles {
    /// The files in this data directory. They need not exist.
    pub fn in_directory(dir: &Path) -> SplitFiles {
        SplitFiles {
            former_members: dir.join("former-members"),
            yielded: dir.join("yielded"),
        }
    }

    pub(crate) fn store_former_members(&self, addresses: &[String]) -> Result<(), StorageError> {
        layout::write_file_atomically(&self.former_members, addresses.join("\n").as_bytes())
    }

    /// The addresses of the members in the backup from which this node was restored.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn former_members(&self) -> Result<Vec<String>, StorageError> {
        let bytes = layout::read(&self.former_members)?.unwrap_or_default();
        Ok(String::from_utf8_lossy(&bytes)
            .lines()
            .map(str::to_owned)
            .collect())
    }

    /// Records that this node has found another cluster ready.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn store_yielded(&self) -> Result<(), StorageError> {
        layout::write_file_atomically(&self.yielded, b"")
    }

    /// Whether [`SplitFiles::store_yielded`] was called.
    ///
    /// # Errors
    /// The directory cannot be read.
    pub fn has_yielded(&self) -> Result<bool, StorageError> {
        layout::exists(&self.yielded)
    }

    /// Deletes both files.
    ///
    /// # Errors
    /// A file cannot be deleted.
    pub fn clear(&self) -> Result<(), StorageError> {
        for file in [&self.former_members, &self.yielded] {
            if layout::exists(file)? {
                layout::remove(file)?;
            }
        }
        Ok(())
    }
}
