//! Writes a backup file, so that only a complete one gets its final name.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use storage::IncrementalSyncFile;

use super::{Backup, BackupError, BackupItemCounts, Manifest};
use domain::state::FEATURE_LEVEL_MAX;

/// What reading a backup back has shown.
#[derive(Debug)]
pub struct VerifiedBackup {
    /// Manifest of the backup.
    pub manifest: Manifest,
    /// `None` if the feature level is too new for this version, which has then verified only the checksums.
    pub counts: Option<BackupItemCounts>,
    /// Size of the file.
    pub bytes: u64,
}

/// A backup that is being written. The file is renamed to its final name once it has been read back and verified, and
/// is deleted otherwise.
#[derive(Debug)]
pub struct PartialBackup {
    path: PathBuf,
    file: IncrementalSyncFile,
}

impl PartialBackup {
    /// Creates a file that only its owner can read, since configs may contain passwords.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn create(path: PathBuf) -> Result<PartialBackup, BackupError> {
        let mut options = storage::platform::private_file_options();
        let options = options.write(true).create(true).truncate(true);
        match options.open(&path) {
            Ok(file) => Ok(PartialBackup {
                path,
                file: IncrementalSyncFile::new(file),
            }),
            Err(source) => Err(BackupError::Store { path, source }),
        }
    }

    /// Syncs the file, and reads it back.
    ///
    /// # Errors
    /// The file is incomplete, or an I/O error occurred.
    pub fn verify(&self) -> Result<VerifiedBackup, BackupError> {
        self.file.sync_all().map_err(store_error(&self.path))?;
        let backup = Backup::open_any_level(&self.path)?;
        let counts = if backup.manifest.feature_level > FEATURE_LEVEL_MAX {
            backup.file.rows()?.try_for_each(|row| row.map(drop))?;
            None
        } else {
            Some(backup.verify()?)
        };
        Ok(VerifiedBackup {
            bytes: backup.size_bytes(),
            manifest: backup.manifest,
            counts,
        })
    }

    /// Gives the verified file its final name.
    ///
    /// # Errors
    /// An I/O error occurred.
    pub fn persist(self, path: &Path) -> Result<(), BackupError> {
        fs::rename(&self.path, path).map_err(store_error(path))?;
        let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
        let dir = dir.unwrap_or(Path::new("."));
        storage::platform::sync_directory(dir).map_err(store_error(dir))
    }
}

fn store_error(path: &Path) -> impl FnOnce(io::Error) -> BackupError {
    move |source| BackupError::Store {
        path: path.to_owned(),
        source,
    }
}

impl Write for PartialBackup {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for PartialBackup {
    fn drop(&mut self) {
        // After `persist` the file has been renamed, so this is a no-op. If a partial file cannot be
        // deleted, its name shows that it is incomplete.
        drop(fs::remove_file(&self.path));
    }
}
