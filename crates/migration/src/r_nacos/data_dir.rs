//! Reads the data directory of a stopped r-nacos node.

use std::fs::File;
use std::io::{BufReader, Seek as _, SeekFrom};
use std::path::Path;

use prost::Message;

use super::messages::{LogRecord, RaftIndex, SnapshotHeader, SnapshotRecord, read_frames};
use super::records::RecordConverter;
use super::replay::ReplayState;
use crate::source::{ItemCallback, Result, SourceError};

/// Size of the header of an r-nacos Raft log file.
const LOG_FILE_HEADER_BYTES: u64 = 4_096;
/// Size of the header of the `index` file.
const INDEX_FILE_HEADER_BYTES: u64 = 8;

/// Reads the latest snapshot of a node and the log entries after it.
///
/// # Errors
/// The directory is not an r-nacos data directory, r-nacos is running on it, or a file is corrupt.
pub fn read_data_dir(dir: &Path, each: ItemCallback<'_>) -> Result<()> {
    let _lock = lock_data_dir(dir)?;
    read_data_dir_unlocked(dir, each)
}

/// Reads a copy of a data directory, without taking the lock.
pub(super) fn read_data_dir_unlocked(dir: &Path, each: ItemCallback<'_>) -> Result<()> {
    let index_file = dir.join("index");
    let index = read_messages(&index_file, INDEX_FILE_HEADER_BYTES)?.next();
    let index = index.ok_or_else(|| corrupt_file_error(&index_file, &"the file is empty"))??;
    let index = RaftIndex::decode(&*index).map_err(|error| corrupt_file_error(&index_file, &error))?;
    let mut replay = ReplayState::default();
    let mut last = 0;
    if let Some(newest) = index.snapshots.last() {
        let file = dir.join(format!("snapshot_{}", newest.id));
        let mut found = read_messages(&file, 0)?;
        let head = found
            .next()
            .ok_or_else(|| corrupt_file_error(&file, &"the file is empty"))??;
        let head = SnapshotHeader::decode(&*head).map_err(|error| corrupt_file_error(&file, &error))?;
        last = head.last_index;
        for record in found {
            let record =
                SnapshotRecord::decode(&*record?).map_err(|error| corrupt_file_error(&file, &error))?;
            replay.put(&record.table, record.key, record.value)?;
        }
    }
    for log in index.logs.iter().filter(|log| !log.is_removed) {
        let file = dir.join(format!("log_{}", log.id));
        for record in read_messages(&file, LOG_FILE_HEADER_BYTES)? {
            let record = LogRecord::decode(&*record?).map_err(|error| corrupt_file_error(&file, &error))?;
            if record.index > last {
                replay.apply(&record.value)?;
                last = record.index;
            }
        }
    }
    let mut records = RecordConverter::default();
    for ((table, key), value) in &replay.records {
        records.convert_record(table, key, value, each)?;
    }
    records.finish(each)
}

/// Takes a shared lock on the `db_lock` file, which fails while r-nacos is running.
fn lock_data_dir(dir: &Path) -> Result<File> {
    let path = dir.join("db_lock");
    let file = File::open(&path).map_err(|error| {
        SourceError::Unreadable(format!(
            "not an r-nacos data directory: {}: {error}",
            path.display()
        ))
    })?;
    match file.try_lock_shared() {
        Ok(()) => Ok(file),
        Err(_) => Err(SourceError::Unreadable(format!(
            "{} is in use by a running r-nacos; stop it, or import a copy of the directory",
            dir.display()
        ))),
    }
}

fn read_messages(path: &Path, from: u64) -> Result<impl Iterator<Item = Result<Vec<u8>>>> {
    let mut file = File::open(path).map_err(SourceError::io_error_mapper(path))?;
    file.seek(SeekFrom::Start(from))
        .map_err(SourceError::io_error_mapper(path))?;
    let path = path.to_owned();
    Ok(read_frames(BufReader::new(file))
        .map(move |message| message.map_err(SourceError::io_error_mapper(&path))))
}

fn corrupt_file_error(path: &Path, reason: &dyn std::fmt::Display) -> SourceError {
    SourceError::Unreadable(format!("{}: {reason}", path.display()))
}
