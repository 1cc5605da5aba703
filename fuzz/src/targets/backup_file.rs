//! `storage::backup::BackupFile`: backup files that an operator passes to `rnacos restore` and `backup verify`.
//!
//! * For any bytes, opening and reading yields rows or an error that names the file, and memory usage stays within a
//!   small multiple of the input and the largest manifest.
//! * An intact file returns its manifest and its rows. A damaged one (flipped bits, zeroed sectors, truncation,
//!   trailing bytes) is never read as valid.

use std::fs;
use std::path::Path;

use raft::LogPosition;
use storage::backup::BackupFile;

use super::snapshot_stream::{self, Row};
use crate::alloc::assert_memory_limit;
use crate::damage::FileCorruption;
use crate::input::FuzzInput;

/// Memory allowed in addition to the input: twice the maximum manifest size, plus buffers.
const BACKUP_MEMORY_OVERHEAD_BYTES: usize = (2 << 20) + (64 << 10);

/// Checks that intact backups round-trip and corrupt backups are rejected.
pub fn check(data: &[u8]) {
    let dir = super::temp_dir();
    let path = dir.path().join("a.backup");
    fs::write(&path, data).expect("a file");
    let _any = assert_memory_limit("a backup", 8 * data.len() + BACKUP_MEMORY_OVERHEAD_BYTES, || {
        read_backup(&path)
    });
    let mut input = FuzzInput::new(data);
    let manifest = input.length_prefixed_bytes().to_vec();
    let rows = snapshot_stream::arbitrary_rows(&mut input);
    let file = encode_backup(&manifest, &rows);
    fs::write(&path, &file).expect("a file");
    assert_eq!(read_backup(&path), Some((manifest, rows)), "an intact file");
    let mut damaged = file.clone();
    if let Some(damage) = FileCorruption::from_input(&mut input, file.len()) {
        damage.apply(&mut damaged);
    }
    if input.chance_one_in(8) {
        damaged.push(input.read_u8());
    }
    if damaged != file {
        fs::write(&path, &damaged).expect("a file");
        assert_eq!(read_backup(&path), None, "damage that is not reported");
    }
}

/// Reads the manifest and all rows of a backup; `None` on any error.
fn read_backup(path: &Path) -> Option<(Vec<u8>, Vec<Row>)> {
    let named = |error: storage::OpenError| {
        assert!(error.to_string().contains("a.backup"), "{error}");
    };
    let file = BackupFile::open(path).map_err(named).ok()?;
    let mut rows = Vec::new();
    for row in file.rows().map_err(named).ok()? {
        let (table, key, value) = row.map_err(named).ok()?;
        rows.push(([&[table.0], &key[..]].concat(), value.to_vec()));
    }
    Some((file.manifest().to_vec(), rows))
}

/// A minimal writer for the format in docs/internals/storage-format.md.
fn encode_backup(manifest: &[u8], rows: &[Row]) -> Vec<u8> {
    let mut out = b"rnacosBK".to_vec();
    out.extend(1u32.to_le_bytes());
    out.extend((manifest.len() as u32).to_le_bytes());
    out.extend(manifest);
    out.extend(crc32fast::hash(&out).to_le_bytes());
    let membership = snapshot_stream::sample_membership(1);
    out.extend(snapshot_stream::encode_snapshot(
        LogPosition::default(),
        &membership,
        rows,
        64,
    ));
    out
}

/// Seed inputs: intact files, and some with an invalid header.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let rows: Vec<Row> = (0..5).map(|n| (vec![1, n], vec![n; 30])).collect();
    let whole = encode_backup(b"{\"node\":1}", &rows);
    let mut newer = whole.clone();
    newer[8] = 2;
    let mut long = whole.clone();
    long[12..16].copy_from_slice(&(1u32 << 20).to_le_bytes());
    let mut endless = whole.clone();
    endless[12..16].copy_from_slice(&u32::MAX.to_le_bytes());
    let seeds = [
        ("seed-cut", whole[..whole.len() - 10].to_vec()),
        ("seed-head-alone", whole[..30].to_vec()),
        ("seed-whole", whole),
        ("seed-newer", newer),
        ("seed-long-manifest", long),
        ("seed-endless-manifest", endless),
        ("seed-written", (0..250).collect()),
        ("seed-empty", Vec::new()),
    ];
    seeds.map(|(name, data)| (name.to_owned(), data)).into()
}
