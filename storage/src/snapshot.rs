//! Snapshot files: all rows of the state tables at one applied position.
//!
//! A file is written under a temporary name, synced and renamed, and then its directory is synced. So a file with its
//! final name is complete. It consists of a header, blocks that are chained by crc32, and a trailer (see
//! docs/internals/storage-format.md). Its name contains the crc32 of the entire file.
//!
//! Only the newest snapshot is kept, and only while the log continues from it. A transfer of any other snapshot is
//! restarted.

mod stream;

use std::fs::{self, File};
use std::io::{self, BufWriter, Read};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use raft::{ChunkWrite, Configuration, Index, LogPosition, SnapshotMeta};

use crate::error::StorageError;
use crate::fault::{FailPoint, Faults};
use crate::incremental_sync::IncrementalSyncFile;
use crate::layout;
use crate::platform::FileExt as _;
use crate::space::{DiskBudget, InsufficientSpace};
use crate::table::TablesView;

pub(crate) use stream::SnapshotWriter;
pub use stream::{BLOCK_BYTES, SnapshotStream, StreamError};

/// A received file is synced each time it has grown by this much, so that the last chunk need not wait for the entire
/// file to be synced.
const RECEIVE_SYNC_INTERVAL_BYTES: u64 = 16 << 20;

/// While a snapshot is being created, the free disk space is checked each time the file has grown by this much.
const SPACE_CHECK_INTERVAL_BYTES: u64 = 16 << 20;

/// Size of a row in a snapshot besides key and value.
const ROW_OVERHEAD_BYTES: usize = 8;

/// Names of the temporary files of snapshots that are being created or received.
const NEW_SNAPSHOT_TEMP_FILE: &str = "making.tmp";
const RECEIVE_TEMP_FILE: &str = "receiving.tmp";

/// Callback that receives the complete key and the value of a row.
pub(crate) type RowCallback<'a> = dyn FnMut(&[u8], &[u8]) -> Result<(), StorageError> + 'a;

/// The snapshots of a data directory. Clones share the same state.
#[derive(Clone)]
pub struct Snapshots(Arc<SnapshotsInner>);

struct SnapshotsInner {
    dir: PathBuf,
    disk_budget: Arc<DiskBudget>,
    faults: Faults,
    state: Mutex<SnapshotsState>,
}

#[derive(Default)]
struct SnapshotsState {
    latest: Option<SnapshotFile>,
    /// The snapshot whose checksum was already verified for sending to a peer.
    verified: Option<SnapshotMeta>,
}

impl Snapshots {
    /// Scans the directory for the newest snapshot. Deletes older and unfinished files. Returns the files whose name or
    /// header cannot be read.
    pub(crate) fn open(
        dir: &Path,
        room: &Arc<DiskBudget>,
        faults: &Faults,
    ) -> Result<(Snapshots, Vec<PathBuf>), StorageError> {
        layout::create_directory_durably(dir)?;
        let error = |source| StorageError::file("cannot read", dir, source);
        let mut files: Vec<SnapshotFile> = Vec::new();
        let mut damaged = Vec::new();
        for entry in fs::read_dir(dir).map_err(error)? {
            let path = entry.map_err(error)?.path();
            match path.extension().and_then(|extension| extension.to_str()) {
                // Delete the temporary file of an unfinished snapshot.
                Some("tmp")
                    if path.ends_with(NEW_SNAPSHOT_TEMP_FILE) || path.ends_with(RECEIVE_TEMP_FILE) =>
                {
                    layout::remove(&path)?
                }
                Some("snapshot") => match SnapshotFile::open(&path) {
                    Ok(file) => files.push(file),
                    Err(StorageError::SnapshotDamaged { .. }) => damaged.push(path),
                    Err(error) => return Err(error),
                },
                _ => {}
            }
        }
        files.sort_by_key(|file| (file.meta.last.index, file.meta.last.term));
        let latest = files.pop();
        for older in files {
            // The older file was left behind by a crash after a new snapshot was renamed and before the old one was
            // deleted.
            fs::remove_file(&older.path).map_err(error)?;
        }
        let state = SnapshotsState {
            latest,
            verified: None,
        };
        let inner = SnapshotsInner {
            dir: dir.to_owned(),
            disk_budget: Arc::clone(room),
            faults: faults.clone(),
            state: Mutex::new(state),
        };
        Ok((Snapshots(Arc::new(inner)), damaged))
    }

    /// The newest complete snapshot.
    pub fn latest(&self) -> Option<SnapshotMeta> {
        self.state().latest.as_ref().map(|file| file.meta.clone())
    }

    /// The file of a snapshot; `None` if it was replaced by a newer one.
    pub fn file(&self, meta: &SnapshotMeta) -> Option<SnapshotFile> {
        self.state()
            .latest
            .as_ref()
            .filter(|file| file.meta == *meta)
            .cloned()
    }

    /// Returns the newest snapshot file.
    pub(crate) fn latest_file(&self) -> Option<SnapshotFile> {
        self.state().latest.clone()
    }

    /// Writes the rows of `view` into a new snapshot. `configuration` is the membership at the position of the view. If
    /// the newest snapshot already has this position, it is returned instead.
    ///
    /// # Errors
    /// There is not enough disk space, or the disk failed. The unfinished file is deleted.
    pub fn create_from_view(
        &self,
        view: &TablesView,
        configuration: &Configuration,
    ) -> Result<SnapshotMeta, StorageError> {
        let point = view.applied_position();
        if let Some(meta) = self.latest().filter(|meta| meta.last == point.id) {
            return Ok(meta);
        }
        self.ensure_disk_space(view)?;
        self.create_from_rows(point, configuration, |put| {
            let mut rows = view.all_user_rows();
            rows.try_for_each(|row| row.and_then(|(key, value)| put(&key, &value)))
        })
    }

    /// Writes a snapshot with the rows that `fill` passes to its callback, in ascending order and with complete keys.
    pub(crate) fn create_from_rows<E: From<StorageError>>(
        &self,
        point: LogPosition,
        configuration: &Configuration,
        fill: impl FnOnce(&mut RowCallback<'_>) -> Result<(), E>,
    ) -> Result<SnapshotMeta, E> {
        let tmp = self.0.dir.join(NEW_SNAPSHOT_TEMP_FILE);
        let created = self.write(&tmp, point, configuration, fill);
        if created.is_err() {
            remove_unfinished_file(&tmp);
        }
        created
    }

    /// Checks whether there is enough disk space for a snapshot of `view`. If necessary, deletes the previous snapshot,
    /// since the state tables and the log contain all of its data.
    fn ensure_disk_space(&self, view: &TablesView) -> Result<(), InsufficientSpace> {
        if self
            .0
            .disk_budget
            .check_space_for_snapshot(view.size_upper_bound_bytes())
            .is_ok()
        {
            return Ok(());
        }
        // The tables may contain many deleted or overwritten rows, so count only the live rows that the snapshot will
        // contain.
        let rows = view.all_user_rows().map_while(Result::ok);
        let needed_bytes = rows
            .map(|(key, value)| (key.len() + value.len() + ROW_OVERHEAD_BYTES) as u64)
            .sum();
        let Err(no_room) = self.0.disk_budget.check_space_for_snapshot(needed_bytes) else {
            return Ok(());
        };
        let older = self
            .state()
            .latest
            .take_if(|older| no_room.free_bytes.saturating_add(older.meta.size_bytes) >= needed_bytes);
        let Some(older) = older else { return Err(no_room) };
        remove_unfinished_file(&older.path);
        self.0.disk_budget.check_space_for_snapshot(needed_bytes)
    }

    fn write<E: From<StorageError>>(
        &self,
        tmp: &Path,
        point: LogPosition,
        configuration: &Configuration,
        fill: impl FnOnce(&mut RowCallback<'_>) -> Result<(), E>,
    ) -> Result<SnapshotMeta, E> {
        let error = |source| StorageError::file("cannot write", tmp, source);
        self.check_failpoint(FailPoint::SnapshotWrite)?;
        let out = IncrementalSyncFile::new(File::create(tmp).map_err(error)?);
        let out = BufWriter::with_capacity(BLOCK_BYTES, out);
        let mut writer = SnapshotWriter::new(out, point, configuration).map_err(error)?;
        let mut unchecked_bytes = 0;
        fill(&mut |key, value| {
            unchecked_bytes += (key.len() + value.len()) as u64;
            if unchecked_bytes >= SPACE_CHECK_INTERVAL_BYTES {
                // Recheck the free space, because other components write to the same disk.
                self.0
                    .disk_budget
                    .check_space_for_snapshot(SPACE_CHECK_INTERVAL_BYTES)?;
                unchecked_bytes = 0;
            }
            writer.write_row(key, value).map_err(error)
        })?;
        let (out, size_bytes, file_checksum) = writer.finish().map_err(error)?;
        let out = out.into_inner().map_err(|failed| error(failed.into_error()))?;
        let file = out.into_file();
        let meta = SnapshotMeta {
            last: point.id,
            checksum: point.checksum,
            configuration: configuration.clone(),
            size_bytes,
            file_checksum,
        };
        self.finalize_file(tmp, &file, meta.clone())?;
        Ok(meta)
    }

    /// Reads a snapshot chunk for a peer: at most `len` bytes starting at `offset`, fewer at the end of the file.
    /// Returns `None` if the snapshot was replaced or is corrupt. The transfer must then restart with another snapshot.
    ///
    /// The entire file is verified when it is first read, so that no corrupt data is sent.
    ///
    /// # Errors
    /// The disk failed.
    pub fn read_chunk(
        &self,
        meta: &SnapshotMeta,
        offset: u64,
        len: usize,
    ) -> Result<Option<Bytes>, StorageError> {
        let Some(file) = self.open_for_transfer(meta)? else {
            return Ok(None);
        };
        let left = meta.size_bytes.saturating_sub(offset);
        let mut bytes = vec![0; usize::try_from(left).unwrap_or(usize::MAX).min(len)];
        let read = file.file.read_exact_at(&mut bytes, offset);
        read.map_err(|source| StorageError::file("cannot read", &file.path, source))?;
        Ok(Some(bytes.into()))
    }

    fn open_for_transfer(&self, meta: &SnapshotMeta) -> Result<Option<SnapshotFile>, StorageError> {
        let Some(file) = self.file(meta) else {
            return Ok(None);
        };
        if self.state().verified.as_ref() == Some(meta) {
            return Ok(Some(file));
        }
        if !file.is_intact()? {
            tracing::error!(path = %file.path.display(), "snapshot file is corrupt; creating a new snapshot");
            self.remove_if(|latest| latest == meta);
            return Ok(None);
        }
        self.state().verified = Some(meta.clone());
        Ok(Some(file))
    }

    /// Deletes the snapshot if it is older than the log's compaction point `base`. Neither a peer nor a restart can use
    /// it then.
    pub(crate) fn remove_if_older_than_log(&self, base: Index) {
        self.remove_if(|latest| latest.last.index < base);
    }

    fn remove_if(&self, is_useless: impl FnOnce(&SnapshotMeta) -> bool) {
        let useless = self.state().latest.take_if(|latest| is_useless(&latest.meta));
        if let Some(useless) = useless {
            remove_unfinished_file(&useless.path);
        }
    }

    /// Writes a chunk of a received snapshot. Before the first chunk, checks the disk space for the file and for the
    /// rows that its installation will write. After the last chunk, verifies and syncs the file and renames it to its
    /// final name.
    pub(crate) fn receive(
        &self,
        receiver: &mut Option<SnapshotReceiver>,
        chunk: &ChunkWrite,
    ) -> Result<(), StorageError> {
        if self.latest().as_ref() == Some(&chunk.meta) {
            return Ok(());
        }
        self.check_failpoint(FailPoint::SnapshotWrite)?;
        if chunk.offset == 0 && !chunk.data.is_empty() {
            // Drop the previous snapshot receiver first, because dropping it deletes a temporary file with the same
            // name.
            *receiver = None;
            self.0
                .disk_budget
                .check_space_for_snapshot(chunk.meta.size_bytes.saturating_mul(2))?;
            *receiver = Some(SnapshotReceiver::create(
                &self.0.dir.join(RECEIVE_TEMP_FILE),
                chunk.meta.clone(),
            )?);
        }
        let path = self.0.dir.join(RECEIVE_TEMP_FILE);
        let Some(active) = receiver.as_mut().filter(|active| active.meta == chunk.meta) else {
            return Err(StorageError::SnapshotDamaged {
                path,
                reason: "the first snapshot chunk is missing",
            });
        };
        if active.is_due_for_sync(chunk) {
            self.0
                .disk_budget
                .check_space_for_snapshot(RECEIVE_SYNC_INTERVAL_BYTES)?;
        }
        active.append(chunk)?;
        if !chunk.last {
            return Ok(());
        }
        let Some(complete) = receiver.take() else {
            return Ok(());
        };
        complete.verify()?;
        self.finalize_file(&complete.path, &complete.file, complete.meta.clone())
    }

    /// Syncs a complete file, renames it, syncs the directory, and deletes the previous snapshot.
    fn finalize_file(&self, tmp: &Path, file: &File, meta: SnapshotMeta) -> Result<(), StorageError> {
        let path = self.0.dir.join(file_name(&meta));
        let error = |source| StorageError::file("cannot write", &path, source);
        self.check_failpoint(FailPoint::SnapshotSync)?;
        file.sync_all().map_err(error)?;
        self.check_failpoint(FailPoint::SnapshotRename)?;
        fs::rename(tmp, &path).map_err(error)?;
        self.check_failpoint(FailPoint::SnapshotRenamed)?;
        layout::sync_directory(&self.0.dir)?;
        let opened = SnapshotFile {
            file: Arc::new(File::open(&path).map_err(error)?),
            meta,
            path,
        };
        let older = {
            let mut state = self.state();
            let newer = state
                .latest
                .as_ref()
                .is_some_and(|latest| latest.meta.last.index > opened.meta.last.index);
            if newer {
                Some(opened)
            } else {
                state.latest.replace(opened)
            }
        };
        // The deletion need not be synced. If the older file reappears after a crash, the newer one still takes
        // precedence.
        if let Some(older) = older
            && self
                .latest()
                .is_some_and(|latest| file_name(&latest) != file_name(&older.meta))
            && let Err(error) = fs::remove_file(&older.path)
        {
            tracing::warn!(path = %older.path.display(), %error, "failed to remove old snapshot");
        }
        Ok(())
    }

    fn state(&self) -> MutexGuard<'_, SnapshotsState> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn check_failpoint(&self, point: FailPoint) -> Result<(), StorageError> {
        self.0
            .faults
            .check_failpoint(point)
            .map_err(|source| StorageError::file("cannot write", &self.0.dir, source))
    }
}

/// Deletes an unfinished or unnecessary file. If this fails, the next startup deletes it.
fn remove_unfinished_file(path: &Path) {
    if let Err(error) = fs::remove_file(path)
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!(path = %path.display(), %error, "failed to remove partial snapshot");
    }
}

/// A snapshot being received. Dropping it deletes the file, unless it already has its final name.
pub(crate) struct SnapshotReceiver {
    meta: SnapshotMeta,
    path: PathBuf,
    file: File,
    /// Number of bytes written, which is the offset of the next chunk.
    offset: u64,
    /// Number of bytes written at the last sync.
    synced: u64,
    hasher: crc32fast::Hasher,
}

impl SnapshotReceiver {
    fn create(path: &Path, meta: SnapshotMeta) -> Result<SnapshotReceiver, StorageError> {
        let file = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .open(path);
        let file = file.map_err(|source| StorageError::file("cannot create", path, source))?;
        let hasher = crc32fast::Hasher::new();
        Ok(SnapshotReceiver {
            meta,
            path: path.to_owned(),
            file,
            offset: 0,
            synced: 0,
            hasher,
        })
    }

    /// Returns whether the file must be synced after this chunk.
    fn is_due_for_sync(&self, chunk: &ChunkWrite) -> bool {
        chunk.offset + chunk.data.len() as u64 - self.synced.min(chunk.offset) >= RECEIVE_SYNC_INTERVAL_BYTES
    }

    /// Appends the new part of a chunk. A duplicate chunk has no effect.
    fn append(&mut self, chunk: &ChunkWrite) -> Result<(), StorageError> {
        let damaged = |reason| StorageError::SnapshotDamaged {
            path: self.path.clone(),
            reason,
        };
        let skip = self
            .offset
            .checked_sub(chunk.offset)
            .ok_or_else(|| damaged("a snapshot chunk is missing"))?;
        let skip = usize::try_from(skip).unwrap_or(usize::MAX).min(chunk.data.len());
        let new = chunk.data.slice(skip..);
        if self.offset + new.len() as u64 > self.meta.size_bytes {
            return Err(damaged("the received data exceeds the expected snapshot size"));
        }
        let error = |source| StorageError::file("cannot write", &self.path, source);
        self.file.write_all_at(&new, self.offset).map_err(error)?;
        self.hasher.update(&new);
        self.offset += new.len() as u64;
        if self.offset - self.synced >= RECEIVE_SYNC_INTERVAL_BYTES {
            self.file.sync_data().map_err(error)?;
            self.synced = self.offset;
        }
        Ok(())
    }

    /// Checks that size, checksum and header match the metadata sent by the leader.
    fn verify(&self) -> Result<(), StorageError> {
        let damaged = |reason| StorageError::SnapshotDamaged {
            path: self.path.clone(),
            reason,
        };
        if self.offset != self.meta.size_bytes {
            return Err(damaged("size mismatch"));
        }
        if self.hasher.clone().finalize() != self.meta.file_checksum {
            return Err(damaged("checksum mismatch"));
        }
        let reader = PositionalReader {
            file: &self.file,
            offset: 0,
        };
        let stream = SnapshotStream::new(reader, self.meta.size_bytes).map_err(|error| match error {
            StreamError::Damaged(reason) => damaged(reason),
            StreamError::Io(source) => StorageError::file("cannot read", &self.path, source),
        })?;
        let point = LogPosition {
            id: self.meta.last,
            checksum: self.meta.checksum,
        };
        if stream.log_position() != point || stream.configuration() != &self.meta.configuration {
            return Err(damaged(
                "the snapshot header does not match the expected metadata",
            ));
        }
        Ok(())
    }
}

impl Drop for SnapshotReceiver {
    fn drop(&mut self) {
        remove_unfinished_file(&self.path);
    }
}

/// An open, complete snapshot file.
#[derive(Clone, Debug)]
pub struct SnapshotFile {
    meta: SnapshotMeta,
    path: PathBuf,
    file: Arc<File>,
}

impl SnapshotFile {
    /// Opens a snapshot file, and parses its name and header. [`SnapshotFile::verify`] checks the blocks.
    pub fn open(path: &Path) -> Result<SnapshotFile, StorageError> {
        let error = |source| StorageError::file("cannot read", path, source);
        let damaged = |reason| StorageError::SnapshotDamaged {
            path: path.to_owned(),
            reason,
        };
        let file = File::open(path).map_err(error)?;
        let size_bytes = file.metadata().map_err(error)?.len();
        let name = path
            .file_name()
            .and_then(|name| name.to_str())
            .unwrap_or_default();
        let file_checksum =
            checksum_from_file_name(name).ok_or_else(|| damaged("invalid snapshot file name"))?;
        let stream = SnapshotStream::new(
            PositionalReader {
                file: &file,
                offset: 0,
            },
            size_bytes,
        );
        let stream = stream.map_err(|cause| match cause {
            StreamError::Damaged(reason) => damaged(reason),
            StreamError::Io(source) => error(source),
        })?;
        let point = stream.log_position();
        let configuration = stream.configuration().clone();
        let meta = SnapshotMeta {
            last: point.id,
            checksum: point.checksum,
            configuration,
            size_bytes,
            file_checksum,
        };
        if file_name(&meta) != name {
            return Err(damaged("the file name does not match the snapshot's metadata"));
        }
        Ok(SnapshotFile {
            meta,
            path: path.to_owned(),
            file: Arc::new(file),
        })
    }

    /// Metadata of the snapshot.
    pub fn meta(&self) -> &SnapshotMeta {
        &self.meta
    }

    /// Log position of the snapshot.
    pub fn log_position(&self) -> LogPosition {
        LogPosition {
            id: self.meta.last,
            checksum: self.meta.checksum,
        }
    }

    /// Reads the entire file and verifies its checksum.
    ///
    /// # Errors
    /// [`StorageError::SnapshotDamaged`], or an I/O error.
    pub fn verify(&self) -> Result<(), StorageError> {
        let mut hasher = crc32fast::Hasher::new();
        let mut buffer = vec![0u8; BLOCK_BYTES];
        let mut reader = PositionalReader {
            file: &self.file,
            offset: 0,
        };
        loop {
            let read = reader.read(&mut buffer);
            let read = read.map_err(|source| StorageError::file("cannot read", &self.path, source))?;
            if read == 0 {
                break;
            }
            hasher.update(buffer.get(..read).unwrap_or_default());
        }
        if hasher.finalize() != self.meta.file_checksum || reader.offset != self.meta.size_bytes {
            let reason = "checksum mismatch";
            return Err(StorageError::SnapshotDamaged {
                path: self.path.clone(),
                reason,
            });
        }
        Ok(())
    }

    /// Like [`SnapshotFile::verify`], but returns false instead of an error if the file is corrupt.
    pub(crate) fn is_intact(&self) -> Result<bool, StorageError> {
        match self.verify() {
            Err(StorageError::SnapshotDamaged { .. }) => Ok(false),
            verified => verified.map(|()| true),
        }
    }

    /// Iterates over the rows in ascending order. Each block is verified before its rows are returned.
    pub(crate) fn rows(
        &self,
    ) -> Result<impl Iterator<Item = Result<(Bytes, Bytes), StorageError>> + '_, StorageError> {
        let convert = |error| match error {
            StreamError::Damaged(reason) => StorageError::SnapshotDamaged {
                path: self.path.clone(),
                reason,
            },
            StreamError::Io(source) => StorageError::file("cannot read", &self.path, source),
        };
        let stream = SnapshotStream::new(
            PositionalReader {
                file: &self.file,
                offset: 0,
            },
            self.meta.size_bytes,
        );
        Ok(stream.map_err(convert)?.map(move |row| row.map_err(convert)))
    }
}

/// Returns the snapshot's file name: `<index>-<term>-<crc32 of the file>.snapshot`.
fn file_name(meta: &SnapshotMeta) -> String {
    format!(
        "{:020}-{:020}-{:08x}.snapshot",
        meta.last.index.0, meta.last.term.0, meta.file_checksum
    )
}

fn checksum_from_file_name(name: &str) -> Option<u32> {
    u32::from_str_radix(name.strip_suffix(".snapshot")?.rsplit('-').next()?, 16).ok()
}

/// Reads a shared file with an independent position.
struct PositionalReader<'a> {
    file: &'a File,
    offset: u64,
}

impl Read for PositionalReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read_at(buffer, self.offset)?;
        self.offset += read as u64;
        Ok(read)
    }
}
