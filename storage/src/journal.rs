//! The journal scanner: validates the journals of fjall 3.1 before fjall reads them.
//!
//! fjall's own recovery truncates journals in place, often without an error. After a zeroed sector in the middle, it
//! silently drops all later batches. It does not detect a flipped bit in a sequence number. And it rejects a torn last
//! batch whose end was written before its middle, although such a batch is harmless. So the scanner reads every journal
//! first, without modifying it, and fjall only opens intact journals.
//!
//! The format (fjall 3.1.13, `src/journal/entry.rs`; a test fails when it changes), little-endian:
//!
//! | part | bytes |
//! |---|---|
//! | start | 1, item count u32, sequence number u64 |
//! | item | 2, value type u8, compression u8, keyspace u64, key length u16, value length u32, stored length u32, key, value |
//! | clear | 4, keyspace u64 |
//! | end | 3, xxh3-64 of all items u64, `FJL` 3 |
//!
//! The checksum does not cover the start marker. Sequence numbers are checked by their order instead: a wrong one
//! either breaks the order, which is detected, or preserves it and has no effect.
//!
//! **Corruption or torn write.** In `wal/`, batch N+1 is only written after the sync of batch N has returned. So if an
//! invalid batch is followed by an intact one or by a later journal, it had been synced, and this is corruption. If
//! nothing follows it in the newest journal, it was being written during a crash and was never acknowledged. In
//! `state/`, writes are not synced individually, and pages reach the disk in any order. There, the newest journal is
//! truncated at its first invalid batch, and the lost rows are restored from the log. Older journals were synced, so an
//! invalid batch in them is corruption, and so are intact batches in the wrong order.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use crate::codec::FieldReader;
use crate::error::StorageError;
use crate::fault::{FailPoint, Faults};
use crate::layout::{self, Paths};
use crate::platform::{self, FileExt as _};

const TAG_START: u8 = 1;
const TAG_ITEM: u8 = 2;
const TAG_END: u8 = 3;
const TAG_CLEAR: u8 = 4;
const TRAILER: &[u8; 4] = b"FJL\x03";

/// Size of the marker that starts a fjall journal batch.
const START_MARKER_BYTES: usize = 13;

/// Upper limit for sequence numbers. fjall reserves the highest bit, and with a million batches per second this lasts
/// for 146 years.
const SEQUENCE_MAX: u64 = 1 << 62;

/// Maximum gap between the sequence numbers of two consecutive batches. Changes to the set of SST files also consume
/// sequence numbers, but never this many.
const SEQUENCE_GAP_MAX: u64 = 1 << 32;

/// Maximum cost of the search for an intact batch after a corrupt one, as a multiple of the searched bytes. Only input
/// crafted to look like nested batches reaches this limit. It is then treated as corruption, which is the safe choice.
const BATCH_SEARCH_COST_FACTOR: usize = 16;

/// Size of the chunks in which files are read.
const READ_CHUNK_BYTES: usize = 1 << 20;

/// Result of scanning a fjall journal file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JournalScan {
    /// Number of consecutive intact batches at the start of the fjall journal file.
    pub batches: u64,
    /// Offset of the end of the intact batches, in bytes.
    pub valid_bytes: u64,
    /// Sequence numbers of the first and last intact batch.
    pub sequences: Option<(u64, u64)>,
    /// The first invalid batch, unless only zeros follow the intact ones.
    pub bad: Option<InvalidBatch>,
}

/// The first invalid batch of a fjall journal file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvalidBatch {
    /// Why the batch is invalid.
    pub reason: &'static str,
    /// Number of intact batches at or after the invalid batch, in any order. Includes the invalid batch if only its
    /// sequence number is wrong. Set to 1 if the search for intact batches was aborted.
    pub batches_after: u64,
    /// Whether the batch is intact but out of order: its sequence number, or that of an earlier batch, is corrupt. A
    /// torn write cannot cause this, because the end of the start marker is adjacent to the items.
    pub is_out_of_order: bool,
    /// Offset after the last non-zero byte of the fjall journal file.
    pub ends_at: u64,
}

/// One operation in a fjall journal batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchItem<'a> {
    /// fjall's ID of the keyspace.
    pub keyspace: u64,
    /// Key that the operation writes or removes.
    pub key: &'a [u8],
    /// The value; empty if the key is removed.
    pub value: &'a [u8],
    /// Whether the key is removed.
    pub removed: bool,
}

/// Scans a fjall journal file. Memory use does not depend on the size of the input.
pub fn scan(bytes: &[u8]) -> JournalScan {
    scan_items(bytes, &mut |_| {})
}

/// Like [`scan`], but calls `on_item` with the operations of every intact batch before the first invalid one.
pub fn scan_items<'a>(bytes: &'a [u8], on_item: &mut dyn FnMut(BatchItem<'a>)) -> JournalScan {
    continue_scan(JournalScan::default(), bytes, on_item)
}

/// Continues a scan with the bytes that follow its intact batches.
fn continue_scan<'a>(
    mut scan: JournalScan,
    bytes: &'a [u8],
    on_item: &mut dyn FnMut(BatchItem<'a>),
) -> JournalScan {
    let (start, mut position) = (scan.valid_bytes, 0);
    loop {
        let rest = bytes.get(position..).unwrap_or_default();
        match parse_batch(rest, scan.last_sequence()) {
            Ok(batch) => {
                let items = rest.get(batch.items.clone()).unwrap_or_default();
                for_each_batch_item(items, on_item);
                position += batch.length;
                scan.add(&batch);
            }
            Err(reason) => {
                let content = trim_trailing_zeros(rest);
                scan.bad = (!content.is_empty()).then(|| InvalidBatch {
                    reason,
                    batches_after: count_intact_batches(content),
                    is_out_of_order: parse_batch(rest, None).is_ok(),
                    ends_at: start + (position + content.len()) as u64,
                });
                return scan;
            }
        }
    }
}

/// Scans a fjall journal file. Keeps only one batch in memory at a time, or the rest of the file after the first
/// invalid batch.
fn scan_file(path: &Path) -> Result<JournalScan, StorageError> {
    let error = |source| StorageError::file("cannot read", path, source);
    let file = File::open(path).map_err(error)?;
    let (mut scan, mut rest) = (JournalScan::default(), Vec::new());
    let mut take = |bytes: &[u8], position: u64| {
        append_without_trailing_zeros(&mut rest, bytes, position - scan.valid_bytes);
        let mut used = 0;
        while let Ok(batch) = parse_batch(rest.get(used..).unwrap_or_default(), scan.last_sequence()) {
            used += batch.length;
            scan.add(&batch);
        }
        rest.drain(..used);
        Ok(())
    };
    for_each_file_chunk(&file, &mut take).map_err(error)?;
    Ok(continue_scan(scan, &rest, &mut |_| {}))
}

impl JournalScan {
    fn last_sequence(&self) -> Option<u64> {
        self.sequences.map(|(_, last)| last)
    }

    fn add(&mut self, batch: &ParsedBatch) {
        self.batches += 1;
        self.valid_bytes += batch.length as u64;
        let first = self.sequences.map_or(batch.sequence, |(first, _)| first);
        self.sequences = Some((first, batch.sequence));
    }
}

/// Appends a file chunk at `position` of `content`, without its trailing zeros.
fn append_without_trailing_zeros(content: &mut Vec<u8>, bytes: &[u8], position: u64) {
    let bytes = trim_trailing_zeros(bytes);
    if !bytes.is_empty() {
        // The cast is lossless: the position is within the file, whose contents fit into memory.
        content.resize(position as usize, 0);
        content.extend_from_slice(bytes);
    }
}

/// The bytes up to the last non-zero one. fjall journal files are created with their full size and filled with zeros.
fn trim_trailing_zeros(mut bytes: &[u8]) -> &[u8] {
    while let Some(shorter) = bytes.strip_suffix(&[0; 512]) {
        bytes = shorter;
    }
    while let [shorter @ .., 0] = bytes {
        bytes = shorter;
    }
    bytes
}

struct ParsedBatch {
    sequence: u64,
    items: Range<usize>,
    length: usize,
}

fn parse_start_marker(bytes: &[u8]) -> Option<(u32, u64)> {
    let (start, _) = bytes.split_first_chunk::<START_MARKER_BYTES>()?;
    let mut fields = FieldReader(start);
    (fields.u8() == TAG_START).then(|| (fields.u32(), fields.u64()))
}

/// Parses the batch at the start of `bytes`. Its sequence number must be higher than `after`.
fn parse_batch(bytes: &[u8], after: Option<u64>) -> Result<ParsedBatch, &'static str> {
    let (count, sequence) = parse_start_marker(bytes).ok_or("corrupt WAL batch start marker")?;
    if !is_next_sequence(sequence, after) {
        return Err("WAL batch sequence number out of order");
    }
    if count == 0 {
        return Err("empty batch");
    }
    let mut fields = FieldReader(bytes.get(START_MARKER_BYTES..).unwrap_or_default());
    let total = fields.0.len();
    for _ in 0..count {
        next_item(&mut fields)?;
    }
    let items = START_MARKER_BYTES..START_MARKER_BYTES + (total - fields.0.len());
    if fields.0.len() < 1 + 8 + TRAILER.len() {
        return Err("truncated batch");
    }
    if fields.u8() != TAG_END {
        return Err("missing WAL batch end marker");
    }
    let checksum = fields.u64();
    if fields.bytes(TRAILER.len()) != Some(TRAILER) {
        return Err("corrupt batch trailer");
    }
    if xxhash_rust::xxh3::xxh3_64(bytes.get(items.clone()).unwrap_or_default()) != checksum {
        return Err("batch checksum mismatch");
    }
    Ok(ParsedBatch {
        sequence,
        length: items.end + 1 + 8 + TRAILER.len(),
        items,
    })
}

fn is_next_sequence(sequence: u64, after: Option<u64>) -> bool {
    let leap = |after: u64| sequence > after && sequence - after <= SEQUENCE_GAP_MAX;
    sequence < SEQUENCE_MAX && after.is_none_or(leap)
}

fn next_item<'a>(fields: &mut FieldReader<'a>) -> Result<Option<BatchItem<'a>>, &'static str> {
    if fields.0.len() < 9 {
        return Err("truncated batch");
    }
    match fields.u8() {
        TAG_ITEM => {}
        TAG_CLEAR => {
            fields.u64();
            return Ok(None);
        }
        _ => return Err("corrupt item marker"),
    }
    if fields.0.len() < 20 {
        return Err("truncated batch");
    }
    // 0 is a value, 1 a tombstone, 2 a weak tombstone. A fjall journal file contains no other types.
    let value_type = fields.u8();
    let compression = fields.u8();
    let keyspace = fields.u64();
    let key_length = usize::from(fields.u16());
    let value_length = fields.u32();
    let stored_length = fields.u32();
    if value_type > 2 || compression != 0 || value_length != stored_length {
        return Err("corrupt item header");
    }
    let key = fields.bytes(key_length).ok_or("truncated batch")?;
    let value = fields.bytes(stored_length as usize).ok_or("truncated batch")?;
    Ok(Some(BatchItem {
        keyspace,
        key,
        value,
        removed: value_type != 0,
    }))
}

fn for_each_batch_item<'a>(items: &'a [u8], on_item: &mut dyn FnMut(BatchItem<'a>)) {
    let mut fields = FieldReader(items);
    while !fields.0.is_empty() {
        match next_item(&mut fields) {
            Ok(Some(item)) => on_item(item),
            Ok(None) => {}
            Err(_) => return,
        }
    }
}

/// Counts the intact batches in `bytes`, at any offset.
///
/// NOTE: The order of their sequence numbers is ignored. If corruption increases a sequence number, all later batches
/// are out of order, although they were synced. A torn write never leaves a complete batch, because the start marker
/// ends directly before the items covered by the checksum.
fn count_intact_batches(bytes: &[u8]) -> u64 {
    let mut work_left = bytes
        .len()
        .saturating_mul(BATCH_SEARCH_COST_FACTOR)
        .saturating_add(1 << 16);
    let mut found = 0;
    let mut position = 0;
    while let Some(rest) = bytes.get(position..).filter(|rest| !rest.is_empty()) {
        let plausible = parse_start_marker(rest).is_some_and(|(count, sequence)| {
            let marker = rest.get(START_MARKER_BYTES).copied();
            count > 0 && is_next_sequence(sequence, None) && matches!(marker, Some(TAG_ITEM | TAG_CLEAR))
        });
        if !plausible {
            position += 1;
            continue;
        }
        let cost = batch_parse_cost(rest);
        let Some(left) = work_left.checked_sub(cost) else {
            return found.max(1);
        };
        work_left = left;
        match parse_batch(rest, None) {
            Ok(batch) => {
                found += 1;
                position += batch.length;
            }
            Err(_) => position += 1,
        }
    }
    found
}

/// Number of bytes that [`parse_batch`] will read.
fn batch_parse_cost(bytes: &[u8]) -> usize {
    let Some((count, _)) = parse_start_marker(bytes) else {
        return 0;
    };
    let mut fields = FieldReader(bytes.get(START_MARKER_BYTES..).unwrap_or_default());
    let total = fields.0.len();
    // Parsing has a small cost per item, and hashing has a cost per byte. Both are counted as bytes.
    let mut items = 0;
    for _ in 0..count {
        items += 1;
        if next_item(&mut fields).is_err() {
            return 64 * items;
        }
    }
    64 * items + total - fields.0.len()
}

/// Reads a fjall journal file into memory, up to its last non-zero byte. Journals are created as sparse files of 64
/// MiB; holes are skipped if the file system reports them.
///
/// # Errors
/// The file cannot be read.
pub fn read_content(path: &Path) -> Result<Vec<u8>, StorageError> {
    let error = |source| StorageError::file("cannot read", path, source);
    let file = File::open(path).map_err(error)?;
    let mut content = Vec::new();
    let mut keep = |bytes: &[u8], position: u64| {
        append_without_trailing_zeros(&mut content, bytes, position);
        Ok(())
    };
    for_each_file_chunk(&file, &mut keep).map_err(error)?;
    Ok(content)
}

/// Calls `piece` with the bytes of a file and their position, skipping holes.
fn for_each_file_chunk(file: &File, piece: &mut dyn FnMut(&[u8], u64) -> io::Result<()>) -> io::Result<()> {
    let length = file.metadata()?.len();
    let mut buffer = vec![0u8; READ_CHUNK_BYTES];
    let mut position = 0;
    while position < length {
        position = match platform::next_data_offset(file, position) {
            Some(data) => data,
            None => break,
        };
        let read = file.read_at(&mut buffer, position)?;
        let Some(bytes) = buffer.get(..read).filter(|bytes| !bytes.is_empty()) else {
            break;
        };
        piece(bytes, position)?;
        position += read as u64;
    }
    Ok(())
}

/// The database to which a fjall journal file belongs. It determines whether an invalid batch is a torn write or
/// corruption.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DatabaseKind {
    /// The Raft log: every batch is synced before the next one is written.
    Wal,
    /// The state tables: a fjall journal file is only synced when it is sealed.
    State,
}

impl DatabaseKind {
    /// Returns whether the newest fjall journal file may be truncated before this batch, regardless of what follows it.
    ///
    /// NOTE: This is not allowed if the batch is out of order. A sequence number that corruption has increased would
    /// take precedence over newer rows in table files. An old applied position could then shadow newer rows, and the
    /// log would be applied to them again.
    fn may_truncate_at_batch(self, bad: &InvalidBatch) -> bool {
        self == DatabaseKind::State && !bad.is_out_of_order
    }
}

/// Repairs that the journals of a database need before fjall may open it.
#[derive(Clone, Debug, Default)]
pub struct JournalRepairPlan {
    /// fjall journal files with an unacknowledged write at the end (`wal/`), or with rows that can be restored from the
    /// log (`state/`).
    pub torn: Vec<JournalTruncation>,
    /// fjall journal files that have lost synced data.
    pub damaged: Vec<JournalTruncation>,
    /// Descriptions of additional corruption.
    pub other_corruption: Vec<String>,
    /// Number of intact batches in all fjall journal files.
    pub batches: u64,
}

/// A fjall journal file that must be truncated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalTruncation {
    /// Path of the fjall journal file.
    pub path: PathBuf,
    /// Offset after the last intact batch.
    pub offset: u64,
    /// Offset after the last non-zero byte of the fjall journal file.
    pub ends_at: u64,
    /// Why the batch at the offset is invalid.
    pub reason: &'static str,
    /// Number of intact batches at or after the truncation offset.
    pub batches_after: u64,
}

impl JournalRepairPlan {
    /// Returns whether synced data was lost.
    pub fn is_damaged(&self) -> bool {
        !self.damaged.is_empty() || !self.other_corruption.is_empty()
    }

    /// Describes the corruption in one sentence.
    pub fn describe(&self) -> String {
        let cuts = self.damaged.iter().map(|cut| {
            let name = cut
                .path
                .file_name()
                .unwrap_or_default()
                .to_string_lossy()
                .into_owned();
            format!(
                "WAL file {name} at byte {}: {} (intact batches after this point: {})",
                cut.offset, cut.reason, cut.batches_after
            )
        });
        self.other_corruption
            .iter()
            .cloned()
            .chain(cuts)
            .collect::<Vec<_>>()
            .join("; ")
    }
}

/// Scans the fjall journal files in a database directory without modifying them.
///
/// # Errors
/// A directory or file cannot be read.
pub fn scan_journals(dir: &Path, database: DatabaseKind) -> Result<JournalRepairPlan, StorageError> {
    let mut result = JournalRepairPlan::default();
    let journals = list_journals(dir)?;
    if journals.is_empty() && database == DatabaseKind::Wal {
        result.other_corruption.push("no journal found".to_owned());
    }
    let newest = journals.last().map(|(number, _)| *number);
    let mut before: Option<(u64, Option<u64>)> = None;
    for (number, path) in journals {
        let mut scan = scan_file(&path)?;
        if let Some((number_before, sequence_before)) = before {
            if number != number_before + 1 {
                result.other_corruption.push(format!(
                    "WAL files between {number_before} and {number} are missing"
                ));
            }
            if let (Some(last), Some((first, _))) = (sequence_before, scan.sequences)
                && !is_next_sequence(first, Some(last))
            {
                let ends_at = scan.bad.as_ref().map_or(scan.valid_bytes, |bad| bad.ends_at);
                // These batches are intact, so they were written completely and are not torn.
                let batches_after = scan.batches;
                let reason = "sequence numbers do not continue from the previous WAL file";
                scan = JournalScan {
                    bad: Some(InvalidBatch {
                        reason,
                        batches_after,
                        is_out_of_order: true,
                        ends_at,
                    }),
                    ..JournalScan::default()
                };
            }
        }
        result.batches += scan.batches;
        if let Some(bad) = &scan.bad {
            let cut = JournalTruncation {
                path: path.clone(),
                offset: scan.valid_bytes,
                ends_at: bad.ends_at,
                reason: bad.reason,
                batches_after: bad.batches_after,
            };
            let active = Some(number) == newest;
            let torn = active && (database.may_truncate_at_batch(bad) || bad.batches_after == 0);
            if torn {
                result.torn.push(cut)
            } else {
                result.damaged.push(cut)
            }
        }
        let sequence = scan.last_sequence().or(before.and_then(|(_, last)| last));
        before = Some((number, sequence));
    }
    Ok(result)
}

/// The number in the name of a fjall journal file; `None` for any other file.
pub(crate) fn journal_number(path: &Path) -> Option<u64> {
    layout::parse_canonical_number(path.file_name()?.to_str()?.strip_suffix(".jnl")?)
}

/// Lists the fjall journal files in ascending order of their numbers.
pub(crate) fn list_journals(dir: &Path) -> Result<Vec<(u64, PathBuf)>, StorageError> {
    let numbered = |path: PathBuf| Some((journal_number(&path)?, path));
    let mut journals: Vec<_> = layout::list(dir)?.into_iter().filter_map(numbered).collect();
    journals.sort();
    Ok(journals)
}

/// Overwrites the newest journal with its own contents and syncs it.
///
/// After a failed sync, the kernel may treat pages as written although they are not on disk. They can be read from the
/// page cache until a power failure. Then there would be a gap before all batches that were appended and synced later.
/// Writing them again marks the pages as dirty, so that the sync reports whether they reach the disk. Older journals
/// need no such treatment, because they were synced before the next one was created.
pub(crate) fn rewrite_newest_journal(dir: &Path, faults: &Faults) -> Result<(), StorageError> {
    let Some((_, path)) = list_journals(dir)?.pop() else {
        return Ok(());
    };
    let error = |source| StorageError::file("cannot write", &path, source);
    faults
        .check_failpoint(FailPoint::JournalWrittenAgain)
        .map_err(error)?;
    let file = File::options()
        .read(true)
        .write(true)
        .open(&path)
        .map_err(error)?;
    for_each_file_chunk(&file, &mut |bytes, position| file.write_all_at(bytes, position)).map_err(error)?;
    file.sync_all().map_err(error)
}

/// Copies the part after `cut.offset` (the entire fjall journal file if it is corrupt) into `aside/`, truncates the
/// journal, and syncs the file and the directory. Returns the path of the copy.
pub(crate) fn quarantine_and_truncate(
    paths: &Paths,
    cut: &JournalTruncation,
    whole: bool,
    faults: &Faults,
) -> Result<PathBuf, StorageError> {
    let content = read_content(&cut.path)?;
    let database = cut
        .path
        .parent()
        .and_then(Path::file_name)
        .unwrap_or_default()
        .to_string_lossy();
    let journal = cut.path.file_name().unwrap_or_default().to_string_lossy();
    let from = if whole { 0 } else { cut.offset as usize };
    let end = (cut.ends_at as usize).min(content.len());
    let name = format!("{database}-{journal}-from-{from}");
    let copied = layout::quarantine_path(paths, &name).and_then(|copy| {
        layout::write_file_atomically(&copy, content.get(from..end).unwrap_or_default())?;
        Ok(copy)
    });
    let copy = match copied {
        // Skip the copy on a full volume: preserving a write that was never acknowledged must not prevent startup.
        Err(error) if error.is_disk_full() && !whole => paths.quarantine_dir().join(name),
        copied => copied?,
    };
    truncate(cut, faults)?;
    Ok(copy)
}

/// Truncates a fjall journal file, and syncs the file and the directory.
pub(crate) fn truncate(cut: &JournalTruncation, faults: &Faults) -> Result<(), StorageError> {
    let error = |source| StorageError::file("cannot truncate", &cut.path, source);
    faults.check_failpoint(FailPoint::JournalCut).map_err(error)?;
    let file = File::options().write(true).open(&cut.path).map_err(error)?;
    file.set_len(cut.offset).map_err(error)?;
    file.sync_all().map_err(error)?;
    cut.path.parent().map_or(Ok(()), layout::sync_directory)
}
