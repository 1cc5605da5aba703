//! Reads fjall's manifests and verifies its table files, without fjall.
//!
//! Each keyspace has a manifest `v<number>` with the list of its tables, and a file `current` that references the
//! newest list. fjall (3.1.13, with lsm-tree 3.1.10) writes checksums of both kinds of files, but does not verify them.
//! With a corrupt list, it may omit tables or use them in the wrong order, and some corruption aborts the process.
//!
//! Numbers are little-endian, and checksums are xxh3-128. Lists and tables both end with a table of contents and a
//! trailer.
//!
//! | part | bytes |
//! |---|---|
//! | `current` | number of the list u64, checksum of its file u128, 0 |
//! | section `tables` of a list | levels u8; for each, runs u8; for each, tables u32; for each, an entry |
//! | entry | number of the table u64, 0, checksum of its file u128, sequence number u64 |
//! | table of contents | `TOC!`, sections u32; for each, offset u64, length u64, length of the name u16, name |
//! | trailer | `SFA!`, 1, 0, checksum of the table of contents u128, its offset u64, its length u64 |

use std::fs::File;
use std::io;
use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use xxhash_rust::xxh3::{Xxh3Default, xxh3_128};

use crate::codec::FieldReader;
use crate::error::StorageError;
use crate::layout;
use crate::platform::{self, FileExt as _};

const CURRENT_FILE_BYTES: usize = 8 + 16 + 1;
const ENTRY_BYTES: usize = 8 + 1 + 16 + 8;
const TRAILER_BYTES: usize = 6 + 16 + 8 + 8;

/// Number of bytes read from the end of each table at startup. They include the table of contents, which has about 200
/// bytes.
const TABLE_TAIL_BYTES: u64 = 4 << 10;

/// Size of the chunks in which a table is verified.
const VERIFY_CHUNK_BYTES: usize = 1 << 20;

/// A message that describes the corruption in a file and names the file.
pub(crate) type CorruptionMessage = String;

/// The current manifest of a keyspace: the list of its SST files.
pub(crate) struct Manifest {
    pub(crate) number: u64,
    pub(crate) tables: Vec<TableFile>,
}

impl Manifest {
    /// Reads the manifest that `current` references.
    ///
    /// # Errors
    /// The outer `Err` is an OS error; the inner `Err` describes corruption.
    pub(crate) fn read(keyspace: &Path) -> Result<Result<Manifest, CorruptionMessage>, StorageError> {
        let path = keyspace.join("current");
        let Some(current) = layout::read(&path)? else {
            return Ok(Err(missing_file_message(&path)));
        };
        if current.len() != CURRENT_FILE_BYTES {
            let (path, found) = (path.display(), current.len());
            return Ok(Err(format!(
                "{path} has size {found}, expected {CURRENT_FILE_BYTES} bytes"
            )));
        }
        let mut fields = FieldReader(&current);
        let (number, checksum, kind) = (fields.u64(), fields.u128(), fields.u8());
        let path = keyspace.join(format!("v{number}"));
        let Some(list) = layout::read(&path)? else {
            return Ok(Err(missing_file_message(&path)));
        };
        let is_intact = kind == 0 && xxh3_128(&list) == checksum;
        let tables = is_intact.then(|| listed_tables(keyspace, &list)).flatten();
        Ok(tables
            .map(|tables| Manifest { number, tables })
            .ok_or_else(|| checksum_mismatch_message(&path)))
    }

    /// Rewrites `current` to reference the newest manifest whose tables are all intact. Returns false if there is none.
    pub(crate) fn restore_current_file(keyspace: &Path) -> Result<bool, StorageError> {
        let names = layout::list(keyspace)?;
        let mut numbers: Vec<u64> = names
            .iter()
            .filter_map(|path| parse_manifest_number(path))
            .collect();
        numbers.sort_unstable();
        for number in numbers.into_iter().rev() {
            let list = layout::read(&keyspace.join(format!("v{number}")))?.unwrap_or_default();
            let Some(tables) = listed_tables(keyspace, &list) else {
                continue;
            };
            if super::verify_tables(&tables)?.is_empty() {
                let current = [&number.to_le_bytes()[..], &xxh3_128(&list).to_le_bytes(), &[0]].concat();
                layout::write_file_atomically(&keyspace.join("current"), &current)?;
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Parses the number in the file name of a manifest.
pub(super) fn parse_manifest_number(path: &Path) -> Option<u64> {
    layout::parse_canonical_number(path.file_name()?.to_str()?.strip_prefix('v')?)
}

/// An SST file that a manifest lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TableFile {
    pub(crate) path: PathBuf,
    checksum: u128,
}

impl TableFile {
    /// Checks the trailer of the table file. fjall trusts its offsets and lengths, and can run out of memory
    /// if they are wrong.
    pub(crate) fn check_trailer(&self) -> Result<Option<CorruptionMessage>, StorageError> {
        self.check(|file| {
            let size = file.metadata()?.len();
            let offset = size.saturating_sub(TABLE_TAIL_BYTES);
            let mut end = vec![0; (size - offset) as usize];
            file.read_exact_at(&mut end, offset)?;
            Ok(table_of_contents(&end, offset).is_some())
        })
    }

    /// Verifies the checksum of the entire file.
    pub(crate) fn verify(&self) -> Result<Option<CorruptionMessage>, StorageError> {
        self.check(|file| self.has_checksum(file, &mut |_| ControlFlow::Continue(())))
    }

    /// Like [`TableFile::verify`], but bypasses the page cache. After each chunk, `pause` is called with the
    /// time that the chunk took. If `pause` returns `Break`, verification stops and no corruption is
    /// reported.
    pub(crate) fn verify_throttled(
        &self,
        pause: &mut dyn FnMut(Duration) -> ControlFlow<()>,
    ) -> Result<Option<CorruptionMessage>, StorageError> {
        self.check(|file| {
            platform::evict_from_page_cache(file)?;
            self.has_checksum(file, pause)
        })
    }

    fn check(
        &self,
        is_intact: impl FnOnce(&File) -> io::Result<bool>,
    ) -> Result<Option<CorruptionMessage>, StorageError> {
        match File::open(&self.path).and_then(|file| is_intact(&file)) {
            Ok(is_intact) => Ok((!is_intact).then(|| checksum_mismatch_message(&self.path))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                Ok(Some(missing_file_message(&self.path)))
            }
            Err(source) => Err(StorageError::file("cannot read", &self.path, source)),
        }
    }

    fn has_checksum(
        &self,
        file: &File,
        pause: &mut dyn FnMut(Duration) -> ControlFlow<()>,
    ) -> io::Result<bool> {
        let (mut hasher, mut buffer, mut offset) = (Xxh3Default::new(), vec![0; VERIFY_CHUNK_BYTES], 0);
        loop {
            let started = Instant::now();
            let read = file.read_at(&mut buffer, offset)?;
            if read == 0 {
                return Ok(hasher.digest128() == self.checksum);
            }
            hasher.update(buffer.get(..read).unwrap_or_default());
            offset += read as u64;
            if pause(started.elapsed()).is_break() {
                return Ok(true);
            }
        }
    }
}

fn missing_file_message(path: &Path) -> CorruptionMessage {
    format!("{} is missing", path.display())
}

fn checksum_mismatch_message(path: &Path) -> CorruptionMessage {
    format!("{} does not match its checksum", path.display())
}

/// Parses the tables in a manifest; `None` if it is malformed.
fn listed_tables(keyspace: &Path, list: &[u8]) -> Option<Vec<TableFile>> {
    let mut fields = FieldReader(list.get(find_section(table_of_contents(list, 0)?, b"tables")?)?);
    let mut tables = Vec::new();
    for _level in 0..fields.u8() {
        for _run in 0..fields.u8() {
            for _table in 0..fields.u32() {
                let mut entry = FieldReader(fields.bytes(ENTRY_BYTES)?);
                let (number, _kind, checksum) = (entry.u64(), entry.u8(), entry.u128());
                let path = keyspace.join("tables").join(number.to_string());
                tables.push(TableFile { path, checksum });
            }
        }
    }
    fields.0.is_empty().then_some(tables)
}

/// Verifies and returns the table of contents in `end`, the part of a file that starts at `offset`.
fn table_of_contents(end: &[u8], offset: u64) -> Option<&[u8]> {
    let (before, trailer) = end.split_last_chunk::<TRAILER_BYTES>()?;
    let mut fields = FieldReader(trailer.strip_prefix(b"SFA!\x01\x00")?);
    let (checksum, start) = (fields.u128(), fields.u64());
    let contents = before.get(usize::try_from(start.checked_sub(offset)?).ok()?..)?;
    (xxh3_128(contents) == checksum).then_some(contents)
}

fn find_section(contents: &[u8], wanted: &[u8]) -> Option<Range<usize>> {
    let mut fields = FieldReader(contents.strip_prefix(b"TOC!")?);
    for _ in 0..fields.u32() {
        let mut head = FieldReader(fields.bytes(8 + 8 + 2)?);
        let (start, length) = (
            usize::try_from(head.u64()).ok()?,
            usize::try_from(head.u64()).ok()?,
        );
        if fields.bytes(usize::from(head.u16()))? == wanted {
            return Some(start..start.checked_add(length)?);
        }
    }
    None
}
