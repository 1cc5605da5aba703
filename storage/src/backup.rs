//! Backup files. A file contains the state of a cluster at one position of its log, and a manifest that describes it.
//!
//! | bytes | content |
//! |---|---|
//! | 8 | `rnacosBK` |
//! | 4 | version, 1 |
//! | 4 | length of the manifest |
//! | n | manifest: JSON metadata provided by the writer |
//! | 4 | crc32 of the preceding bytes |
//! | – | rows, as in a snapshot (`snapshot.rs`) |
//!
//! Checksums cover every byte, and the end is marked, so that a truncated file is detected.

mod restore;

use std::fs::File;
use std::io::{self, BufReader, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use bytes::{BufMut, Bytes};
use raft::Configuration;

use crate::codec::FieldReader;
use crate::error::{OpenError, StorageError};
use crate::snapshot::{SnapshotStream, SnapshotWriter, StreamError};
use crate::table::{Table, TablesView};

pub use restore::{NewNode, check_restore_target, restore};

const MAGIC: &[u8; 8] = b"rnacosBK";
const VERSION: u32 = 1;

/// Maximum accepted size of a manifest.
const MANIFEST_BYTES_MAX: usize = 1 << 20;

/// Writes a backup of the rows of `view`. The callback `kept(table, key, value)` returns the value to write, or `None`
/// to skip the row. `configuration` is the membership at the view's log position.
///
/// # Errors
/// Fails if `out` cannot be written or rows cannot be read. The file is then incomplete, which is detected when it is
/// read.
pub fn write(
    mut out: impl Write,
    manifest: &[u8],
    view: &TablesView,
    configuration: &Configuration,
    kept: impl Fn(Table, &[u8], Bytes) -> io::Result<Option<Bytes>>,
) -> io::Result<()> {
    let mut head = MAGIC.to_vec();
    head.put_u32_le(VERSION);
    head.put_u32_le(manifest.len() as u32);
    head.put_slice(manifest);
    let crc = crc32fast::hash(&head);
    head.put_u32_le(crc);
    out.write_all(&head)?;
    let mut writer = SnapshotWriter::new(out, view.applied_position(), configuration)?;
    for row in view.all_user_rows() {
        let (key, value) = row.map_err(io::Error::other)?;
        if let Some((table, rest)) = key.split_first()
            && let Some(value) = kept(Table(*table), rest, value)?
        {
            writer.write_row(&key, &value)?;
        }
    }
    let (mut out, _, _) = writer.finish()?;
    out.flush()
}

/// A backup file with a valid header.
#[derive(Clone, Debug)]
pub struct BackupFile {
    path: PathBuf,
    manifest: Vec<u8>,
    size_bytes: u64,
    /// Number of bytes read from the file by the current row iterator, for progress bars.
    read_bytes: Arc<AtomicU64>,
}

/// A reader that counts the bytes read.
struct CountingReader {
    file: File,
    read_bytes: Arc<AtomicU64>,
}

impl Read for CountingReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read(buffer)?;
        self.read_bytes.fetch_add(read as u64, Relaxed);
        Ok(read)
    }
}

/// A row with its table. Rows are returned in ascending order.
pub type Row = (Table, Bytes, Bytes);

impl BackupFile {
    /// Opens a backup file and verifies its header. The rows are verified later, as they are read.
    ///
    /// # Errors
    /// [`OpenError::Backup`], or a failed read.
    pub fn open(path: impl AsRef<Path>) -> Result<BackupFile, OpenError> {
        let path = path.as_ref().to_owned();
        let wrong = |reason: &str| OpenError::Backup {
            path: path.clone(),
            reason: reason.to_owned(),
        };
        let error = |source: io::Error| match source.kind() {
            io::ErrorKind::UnexpectedEof => wrong("the backup file is truncated"),
            io::ErrorKind::IsADirectory => wrong("the path is a directory"),
            io::ErrorKind::NotFound => OpenError::NoBackup { path: path.clone() },
            _ => OpenError::io("cannot read", &path, source),
        };
        let mut file = File::open(&path).map_err(error)?;
        let size_bytes = file.metadata().map_err(error)?.len();
        let mut head = vec![0; 16];
        file.read_exact(&mut head).map_err(error)?;
        let mut fields = FieldReader(&head);
        if fields.bytes(8) != Some(MAGIC) {
            return Err(wrong("invalid file header"));
        }
        let version = fields.u32();
        if version != VERSION {
            return Err(wrong(&format!(
                "the backup has format version {version}, but this server supports version {VERSION}: use a newer \
                 server"
            )));
        }
        let length = fields.u32() as usize;
        if length > MANIFEST_BYTES_MAX {
            return Err(wrong("the backup manifest exceeds the size limit"));
        }
        let mut rest = vec![0; length + 4];
        file.read_exact(&mut rest).map_err(error)?;
        let crc = rest.split_off(length);
        head.extend_from_slice(&rest);
        if crc32fast::hash(&head).to_le_bytes() != *crc {
            return Err(wrong("manifest checksum mismatch"));
        }
        Ok(BackupFile {
            path,
            manifest: rest,
            size_bytes,
            read_bytes: Arc::default(),
        })
    }

    /// Number of bytes read so far by the current or last row iterator. Another thread may read it to display progress.
    pub fn read_bytes(&self) -> Arc<AtomicU64> {
        Arc::clone(&self.read_bytes)
    }

    /// Returns the raw JSON manifest.
    pub fn manifest(&self) -> &[u8] {
        &self.manifest
    }

    /// Size of the file in bytes.
    pub fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    /// Iterates over the rows. Each block is verified before its rows are returned, and the end of the file is verified
    /// after the last row.
    ///
    /// # Errors
    /// As [`BackupFile::open`].
    pub fn rows(&self) -> Result<impl Iterator<Item = Result<Row, OpenError>> + '_, OpenError> {
        let (stream, _) = self.stream()?;
        Ok(stream.map(|row| {
            let (key, value) = row.map_err(|error| self.to_open_error(error))?;
            // The stream only returns keys that begin with the one-byte table prefix.
            let table = Table(key.first().copied().unwrap_or_default());
            Ok((table, key.slice(1.min(key.len())..), value))
        }))
    }

    /// Opens the stream of rows, and returns it with the log position of the backup.
    fn stream(&self) -> Result<(SnapshotStream<impl Read + use<>>, raft::LogPosition), OpenError> {
        let error = |source| StorageError::file("cannot read", &self.path, source);
        let mut file = File::open(&self.path).map_err(error)?;
        let head_bytes = 20 + self.manifest.len() as u64;
        file.seek(SeekFrom::Start(head_bytes)).map_err(error)?;
        let left = self.size_bytes.saturating_sub(head_bytes);
        self.read_bytes.store(head_bytes, Relaxed);
        let reader = CountingReader {
            file,
            read_bytes: self.read_bytes(),
        };
        let stream =
            SnapshotStream::new(BufReader::new(reader), left).map_err(|error| self.to_open_error(error))?;
        let point = stream.log_position();
        Ok((stream, point))
    }

    fn to_open_error(&self, error: StreamError) -> OpenError {
        match error {
            StreamError::Damaged(reason) => OpenError::Backup {
                path: self.path.clone(),
                reason: reason.to_owned(),
            },
            StreamError::Io(source) => StorageError::file("cannot read", &self.path, source).into(),
        }
    }
}
