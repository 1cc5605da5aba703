//! Checks and prepares the directory of a fjall database before fjall opens it.
//!
//! fjall's recovery deletes unexpected files: a keyspace without `current`, tables that no manifest lists, and every
//! file whose name begins with `v`. It fails or panics on other foreign files. Its errors also do not distinguish a
//! corrupt file from a temporarily unreadable one. So a [`DatabaseScan`] reads the directory first, and fjall only
//! opens a directory in which its recovery would delete nothing except outdated manifests.
//!
//! **Only a directory scan or a checksum can prove corruption.** An OS error or a fjall error is never treated as
//! corruption.

mod manifest;

use std::panic::AssertUnwindSafe;
use std::path::{Path, PathBuf};

use fjall::CompressionType;

use crate::error::StorageError;
use crate::fjall_internals::{self, LsmTree};
use crate::journal::{self, DatabaseKind};
use crate::layout::{self, Paths};
use crate::platform;
use crate::recovery_finding::RecoveryFinding;
pub(crate) use manifest::{CorruptionMessage, Manifest, TableFile};

/// Content of the file `version`.
const VERSION_FILE_CONTENT: &[u8] = b"FJL\x03";

/// Total size of sealed journals at which fjall flushes all memtables that prevent the oldest one from being
/// deleted. A journal is sealed at about 64 MiB.
const JOURNAL_BYTES_MAX: u64 = 128 << 20;

/// Name prefix of orphaned files that are moved to the data directory during startup.
pub(crate) const ORPHAN_PREFIX: &str = "leftover-";

/// Result of scanning the directory of a database.
#[derive(Debug, Default)]
pub(crate) struct DatabaseScan {
    /// Manifests and keyspaces that are missing or invalid.
    pub(crate) damage: Vec<CorruptionMessage>,
    /// The SST files listed in all manifests.
    pub(crate) tables: Vec<TableFile>,
    /// Keyspaces with a missing or invalid manifest.
    pub(crate) without_manifest: Vec<PathBuf>,
    /// Files of other programs that fjall would delete or fail on.
    strays: Vec<PathBuf>,
    /// Orphaned files: tables and newer manifests that `current` does not reference. A crash during a compaction leaves
    /// them behind.
    leftovers: Vec<PathBuf>,
    /// Missing or invalid files that have fixed content and can be recreated.
    invalid_static_files: Vec<(PathBuf, &'static [u8])>,
    /// Directories and files that fjall writes to.
    writable_paths: Vec<PathBuf>,
}

impl DatabaseScan {
    /// Scans the directory without modifying it.
    pub(crate) fn scan_directory(dir: &Path, database: DatabaseKind) -> Result<DatabaseScan, StorageError> {
        let mut survey = DatabaseScan::default();
        if !layout::exists(dir)? {
            survey.damage.push(format!("{} is missing", dir.display()));
            return Ok(survey);
        }
        survey.read_top_level(dir, database)?;
        let mut keyspaces = Vec::new();
        for path in layout::list(&dir.join("keyspaces"))? {
            match layout::file_number(&path) {
                Some(number) if layout::is_directory(&path)? => keyspaces.push((number, path)),
                _ => survey.strays.push(path),
            }
        }
        keyspaces.sort();
        // Keyspace 0 is internal to fjall, and stores the names of the other keyspaces.
        let count = if database == DatabaseKind::Wal { 3 } else { 2 };
        if keyspaces.len() < count || keyspaces.first().is_some_and(|(number, _)| *number != 0) {
            let dir = dir.display();
            survey
                .damage
                .push(format!("a directory in {dir}/keyspaces is missing"));
        }
        for (position, (_, path)) in keyspaces.into_iter().enumerate() {
            if position < count {
                survey.read_keyspace(&path)?;
            } else {
                survey.strays.push(path);
            }
        }
        Ok(survey)
    }

    fn read_top_level(&mut self, dir: &Path, database: DatabaseKind) -> Result<(), StorageError> {
        let (version, lock) = (dir.join("version"), dir.join("lock"));
        if layout::read(&version)?.as_deref() != Some(VERSION_FILE_CONTENT) {
            self.invalid_static_files.push((version, VERSION_FILE_CONTENT));
        }
        if layout::exists(&lock)? {
            self.writable_paths.push(lock);
        } else {
            self.invalid_static_files.push((lock, b""));
        }
        let mut has_journal = false;
        for path in layout::list(dir)? {
            let name = path.file_name().and_then(|name| name.to_str());
            if journal::journal_number(&path).is_some() {
                has_journal = true;
                self.writable_paths.push(path);
            } else if name.is_none_or(|name| name.to_ascii_lowercase().ends_with(".jnl")) {
                self.strays.push(path);
            }
        }
        // Only version 0.1 wrote rows to the fjall journal of the state database. The applied index in the tables shows
        // whether any rows are missing.
        if !has_journal && database == DatabaseKind::State {
            self.invalid_static_files.push((dir.join("0.jnl"), b""));
        }
        self.writable_paths.push(dir.to_owned());
        Ok(())
    }

    fn read_keyspace(&mut self, keyspace: &Path) -> Result<(), StorageError> {
        let manifest = match Manifest::read(keyspace)? {
            Ok(manifest) => manifest,
            Err(damage) => {
                self.damage.push(damage);
                self.without_manifest.push(keyspace.to_owned());
                return Ok(());
            }
        };
        for path in layout::list(keyspace)? {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            match manifest::parse_manifest_number(&path) {
                Some(number) if number > manifest.number => self.leftovers.push(path),
                Some(_) => {}
                None if name == "tables" => self.writable_paths.push(path),
                None if name.starts_with('v') || name == "blobs" => self.strays.push(path),
                None => {}
            }
        }
        for path in layout::list(&keyspace.join("tables"))? {
            if manifest.tables.iter().any(|table| table.path == path) {
                continue;
            }
            if layout::file_number(&path).is_some() && !layout::is_directory(&path)? {
                self.leftovers.push(path);
            } else {
                self.strays.push(path);
            }
        }
        self.writable_paths.push(keyspace.to_owned());
        self.tables.extend(manifest.tables);
        Ok(())
    }

    /// Checks that this process has write permission for every path that fjall writes to.
    pub(crate) fn check_permissions(&self) -> Result<(), StorageError> {
        self.writable_paths
            .iter()
            .try_for_each(|path| check_writable(path))
    }

    /// Like [`DatabaseScan::scan_directory`], but also runs the cheap corruption checks: the trailer of each
    /// table, and all of fjall's small internal tables.
    pub(crate) fn scan_with_quick_checks(
        dir: &Path,
        database: DatabaseKind,
    ) -> Result<DatabaseScan, StorageError> {
        let mut survey = DatabaseScan::scan_directory(dir, database)?;
        for table in &survey.tables {
            let is_own = table
                .path
                .parent()
                .is_some_and(|tables| tables.ends_with("0/tables"));
            let found = if is_own {
                table.verify()
            } else {
                table.check_trailer()
            };
            survey.damage.extend(found?);
        }
        Ok(survey)
    }

    /// Verifies every table in full, and returns all corruption found.
    pub(crate) fn verify(&self) -> Result<Vec<CorruptionMessage>, StorageError> {
        let mut damage = self.damage.clone();
        let in_tables = verify_tables(&self.tables)?;
        damage.extend(in_tables.into_iter().filter(|found| !self.damage.contains(found)));
        Ok(damage)
    }

    /// Moves all files that fjall would delete or fail on out of the directory, and writes any missing files that have
    /// fixed content. Orphaned files remain in the data directory until [`dispose_of_orphans`].
    pub(crate) fn prepare_for_open(
        &self,
        paths: &Paths,
        findings: &mut Vec<RecoveryFinding>,
    ) -> Result<(), StorageError> {
        for stray in &self.strays {
            let moved = layout::move_to_quarantine(paths, stray)?;
            findings.extend(moved.map(|moved| RecoveryFinding::Stray {
                path: stray.clone(),
                moved,
            }));
        }
        for path in &self.leftovers {
            let within = path.strip_prefix(&paths.root).unwrap_or(path);
            let parts: Vec<_> = within.iter().map(|part| part.to_string_lossy()).collect();
            let name = parts.join("-");
            layout::rename(path, &paths.root.join(format!("{ORPHAN_PREFIX}{name}")))?;
        }
        for (path, content) in &self.invalid_static_files {
            layout::move_to_quarantine(paths, path)?;
            layout::write_file_atomically(path, content)?;
            findings.push(RecoveryFinding::Rewritten(path.clone()));
        }
        Ok(())
    }
}

fn verify_tables(tables: &[TableFile]) -> Result<Vec<CorruptionMessage>, StorageError> {
    let found = tables.iter().filter_map(|table| table.verify().transpose());
    found.collect()
}

/// Checks that this process may read and write a file or directory.
pub(crate) fn check_writable(path: &Path) -> Result<(), StorageError> {
    platform::check_writable(path).map_err(|source| StorageError::file("cannot use", path, source))
}

/// Disposes of the orphaned files. They are deleted if startup has detected no missing data. Otherwise they are
/// quarantined in `aside/`, because with an outdated manifest they are the newest tables.
pub(crate) fn dispose_of_orphans(paths: &Paths, are_needless: bool) -> Result<(), StorageError> {
    for path in layout::list(&paths.root)? {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if !name.starts_with(ORPHAN_PREFIX) {
            continue;
        }
        if are_needless {
            layout::remove(&path)?;
        } else {
            layout::move_to_quarantine(paths, &path)?;
        }
    }
    Ok(())
}

/// Opens or creates a database. An existing directory and its fjall journal files must have been scanned first.
///
/// `journal_compression(None)`: recovery recompresses values to verify them, so a different version of lz4 would reject
/// intact journals. There is at most one worker, because flushes are short and a machine may have only two cores.
/// Without a worker, the caller must flush and compact.
pub(crate) fn open(dir: &Path, cache_bytes: u64, has_worker: bool) -> fjall::Result<fjall::Database> {
    if !dir.is_dir() {
        std::fs::create_dir_all(dir)?;
        crate::layout::make_private(dir);
    }
    let open = AssertUnwindSafe(|| {
        fjall_internals::builder(dir, has_worker)
            .journal_compression(CompressionType::None)
            .max_journaling_size(JOURNAL_BYTES_MAX)
            .cache_size(cache_bytes)
            .max_cached_files(Some(64))
            .open()
    });
    // NOTE: fjall panics on some files that it cannot read. Treat that as an error, not as a bug.
    std::panic::catch_unwind(open).unwrap_or(Err(fjall::Error::Unrecoverable))
}

/// Deletes the tables numbered `first` or higher that a failed write has left behind. No table may be written
/// concurrently.
///
/// # Errors
/// [`StorageError::Poisoned`] if the write failed after its manifest became the current one. The disk and this process
/// then disagree about the tables, and a restart is required.
pub(crate) fn remove_unfinished_tables(tree: &LsmTree, first: u64) -> Result<(), StorageError> {
    let manifest = read_and_verify_active_manifest(tree)?;
    for path in layout::list(&tree.keyspace.path().join("tables"))? {
        let is_new = layout::file_number(&path).is_some_and(|number| number >= first);
        if is_new && manifest.tables.iter().all(|table| table.path != path) {
            layout::remove(&path)?;
        }
    }
    Ok(())
}

/// Reads the manifest from disk, and fails if it differs from the one that this process uses. See
/// [`remove_unfinished_tables`].
pub(crate) fn read_and_verify_active_manifest(tree: &LsmTree) -> Result<Manifest, StorageError> {
    let manifest = Manifest::read(tree.keyspace.path())?.ok();
    let in_use = manifest.filter(|manifest| manifest.number == tree.manifest_number());
    in_use.ok_or(StorageError::Poisoned)
}
