//! What a node remembers about other clusters among its members.

use std::path::{Path, PathBuf};

use crate::ClusterId;
use crate::error::StorageError;
use crate::layout;

/// The files `former-members`, `yielded` and `seen-members` in a data directory.
#[derive(Clone, Debug)]
pub struct SplitFiles {
    former_members: PathBuf,
    yielded: PathBuf,
    seen_members: PathBuf,
}

impl SplitFiles {
    /// The files in this data directory. They need not exist.
    pub fn in_directory(dir: &Path) -> SplitFiles {
        SplitFiles {
            former_members: dir.join("former-members"),
            yielded: dir.join("yielded"),
            seen_members: dir.join("seen-members"),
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

    /// Records the addresses that are or were members of `cluster`.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn store_seen_members(&self, cluster: ClusterId, addresses: &[String]) -> Result<(), StorageError> {
        let text = format!("{cluster}\n{}", addresses.join("\n"));
        layout::write_file_atomically(&self.seen_members, text.as_bytes())
    }

    /// The addresses that were stored for `cluster`. A recovered node has another cluster, which has removed no member.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn seen_members(&self, cluster: ClusterId) -> Result<Vec<String>, StorageError> {
        let bytes = layout::read(&self.seen_members)?.unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let mut lines = text.lines();
        if lines.next() != Some(cluster.to_string().as_str()) {
            return Ok(Vec::new());
        }
        Ok(lines.map(str::to_owned).collect())
    }

    /// Deletes the files that matter only until the node is ready: `former-members` and `yielded`.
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
