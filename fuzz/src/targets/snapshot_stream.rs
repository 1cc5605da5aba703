//! `storage::snapshot::SnapshotStream`: snapshot files, created locally or received from other nodes.
//!
//! * For arbitrary bytes, the rows have strictly ascending keys, nothing is returned after an error, and memory usage
//!   stays within a small multiple of the input.
//! * An intact file returns its last applied entry, its membership and its rows. A corrupted file (flipped bits, zeroed
//!   sectors, truncation, trailing bytes) returns a prefix of its rows and then an error, never a normal end of stream.

use raft::{Checksum, Configuration, EntryId, Incarnation, Index, LogPosition, Member, NodeId, Term};
use storage::snapshot::SnapshotStream;

use crate::alloc::assert_memory_limit;
use crate::damage::FileCorruption;
use crate::input::FuzzInput;

/// Memory allowed in addition to the input: the membership and the current block are copied once.
const OVERHEAD_BYTES: usize = 16 << 10;

pub(super) type Row = (Vec<u8>, Vec<u8>);

/// Result of reading a stream: its header, the rows before the first error, and whether it ended without an error.
struct SnapshotReadResult {
    head: Option<(LogPosition, Configuration)>,
    rows: Vec<Row>,
    is_complete: bool,
}

/// Checks that intact snapshots round-trip and corrupt snapshots end with an error.
pub fn check(data: &[u8]) {
    let found = assert_memory_limit("a snapshot", 8 * data.len() + OVERHEAD_BYTES, || {
        read_snapshot(data)
    });
    assert!(found.rows.is_sorted_by(|a, b| a.0 < b.0), "rows out of order");
    check_generated_file(data);
}

fn read_snapshot(data: &[u8]) -> SnapshotReadResult {
    let mut found = SnapshotReadResult {
        head: None,
        rows: Vec::new(),
        is_complete: false,
    };
    let Ok(mut stream) = SnapshotStream::new(data, data.len() as u64) else {
        return found;
    };
    found.head = Some((stream.log_position(), stream.configuration().clone()));
    for row in stream.by_ref() {
        match row {
            Ok((key, value)) => found.rows.push((key.to_vec(), value.to_vec())),
            Err(_) => {
                assert!(stream.next().is_none(), "a stream goes on after an error");
                return found;
            }
        }
    }
    found.is_complete = true;
    found
}

fn check_generated_file(data: &[u8]) {
    let mut input = FuzzInput::new(data);
    let point = LogPosition {
        id: EntryId {
            term: Term(input.read_mostly_small_number()),
            index: Index(input.read_mostly_small_number()),
        },
        checksum: Checksum(input.read_u32()),
    };
    let configuration = sample_membership(1 + input.number_below(3) as u64);
    let rows = arbitrary_rows(&mut input);
    let file = encode_snapshot(point, &configuration, &rows, 1 + input.number_below(200));
    let whole = read_snapshot(&file);
    assert!(whole.is_complete);
    assert_eq!(whole.head, Some((point, configuration.clone())));
    assert_eq!(whole.rows, rows);
    let mut damaged = file.clone();
    for _ in 0..1 + input.number_below(3) {
        if let Some(damage) = FileCorruption::from_input(&mut input, file.len()) {
            damage.apply(&mut damaged);
        }
    }
    if input.chance_one_in(8) {
        damaged.push(input.read_u8());
    }
    if damaged == file {
        return;
    }
    let found = read_snapshot(&damaged);
    assert!(!found.is_complete, "damage that is not told");
    assert!(rows.starts_with(&found.rows), "a row that was not written");
    if let Some(head) = found.head {
        assert_eq!(head, (point, configuration), "another head");
    }
}

pub(super) fn arbitrary_rows(input: &mut FuzzInput<'_>) -> Vec<Row> {
    let mut key = vec![1, 0];
    let mut rows = Vec::new();
    for _ in 0..input.number_below(20) {
        // Keys must ascend strictly.
        match key.last_mut() {
            Some(last) if *last < 0xff => *last += 1,
            _ => key.push(0),
        }
        rows.push((key.clone(), input.length_prefixed_bytes().to_vec()));
    }
    rows
}

pub(super) fn sample_membership(voters: u64) -> Configuration {
    let member = |id| Member {
        id: NodeId(id),
        incarnation: Incarnation(70 + id),
        address: format!("10.0.0.{id}:9848"),
    };
    Configuration {
        members: (1..=voters).map(|id| (NodeId(id), member(id))).collect(),
        voters: (1..=voters).map(NodeId).collect(),
        ..Configuration::default()
    }
}

/// A minimal writer for the format in docs/internals/storage-format.md.
pub(super) fn encode_snapshot(
    point: LogPosition,
    configuration: &Configuration,
    rows: &[Row],
    block_bytes: usize,
) -> Vec<u8> {
    let mut out = b"rnacosSN".to_vec();
    out.extend(1u32.to_le_bytes());
    out.extend(point.id.index.0.to_le_bytes());
    out.extend(point.id.term.0.to_le_bytes());
    out.extend(point.checksum.0.to_le_bytes());
    let membership = configuration.encode();
    out.extend((membership.len() as u32).to_le_bytes());
    out.extend(&membership);
    let mut chain = crc32fast::hash(&out);
    out.extend(chain.to_le_bytes());
    let mut block = Vec::new();
    for (n, (key, value)) in rows.iter().enumerate() {
        block.extend((key.len() as u32).to_le_bytes());
        block.extend((value.len() as u32).to_le_bytes());
        block.extend(key);
        block.extend(value);
        if block.len() >= block_bytes || n + 1 == rows.len() {
            let length = (block.len() as u32).to_le_bytes();
            chain = compute_crc(&[&chain.to_le_bytes(), &length, &block]);
            out.extend(length);
            out.extend(chain.to_le_bytes());
            out.append(&mut block);
        }
    }
    let count = (rows.len() as u64).to_le_bytes();
    out.extend(0u32.to_le_bytes());
    out.extend(count);
    out.extend(b"rnacosND");
    out.extend(compute_crc(&[&chain.to_le_bytes(), &count]).to_le_bytes());
    out
}

fn compute_crc(parts: &[&[u8]]) -> u32 {
    crc32fast::hash(&parts.concat())
}

/// Seed inputs: files with zero, one and several blocks, intact and corrupted.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let point = LogPosition {
        id: EntryId {
            term: Term(2),
            index: Index(40),
        },
        checksum: Checksum(0xabcd),
    };
    let rows: Vec<Row> = (0..5).map(|n| (vec![1, n], vec![n; 30])).collect();
    let one = encode_snapshot(point, &sample_membership(1), &rows, 1 << 10);
    let many = encode_snapshot(point, &sample_membership(3), &rows, 1);
    let mut flipped = many.clone();
    flipped[many.len() / 2] ^= 4;
    let mut backwards = rows.clone();
    backwards.swap(1, 3);
    let mut huge = encode_snapshot(point, &sample_membership(1), &[], 1);
    let trailer = huge.len() - 24;
    huge[trailer..trailer + 4].copy_from_slice(&(60u32 << 20).to_le_bytes());
    let seeds = [
        (
            "seed-empty-tables",
            encode_snapshot(point, &sample_membership(1), &[], 1),
        ),
        ("seed-cut", one[..one.len() - 10].to_vec()),
        ("seed-one-block", one),
        ("seed-many-blocks", many),
        ("seed-flipped", flipped),
        (
            "seed-backwards",
            encode_snapshot(point, &sample_membership(1), &backwards, 1 << 10),
        ),
        ("seed-huge-block", huge),
        ("seed-written", (0..250).collect()),
        ("seed-empty", Vec::new()),
    ];
    seeds.map(|(name, data)| (name.to_owned(), data)).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// This target's minimal snapshot writer uses the real format: a file written by `storage` gives the same result.
    #[test]
    fn reference_writer_matches_storage() {
        let dir = tempfile::tempdir().expect("a folder");
        let mut directory = storage::DataDir::open(dir.path()).expect("a folder");
        let configuration = sample_membership(1);
        let (cluster, incarnation) = (storage::ClusterId(1), Incarnation(71));
        directory
            .begin_init(NodeId(1), incarnation, Some(cluster))
            .expect("begun");
        directory
            .finish_init(cluster, Some(&configuration))
            .expect("formed");
        let opened = directory.start(storage::Options::default()).expect("open");
        let point = LogPosition {
            id: opened.recovered.last,
            checksum: opened.recovered.last_checksum,
        };
        let rows: Vec<Row> = (0..50).map(|n| (vec![1, n], vec![n; 30])).collect();
        let mut batch = opened.tables.batch();
        for (key, value) in &rows {
            batch.put(
                storage::Table(key[0]),
                &key[1..],
                bytes::Bytes::from(value.clone()),
            );
        }
        batch.commit(point).expect("written");
        let meta = opened
            .snapshots
            .create_from_view(&opened.tables.view(), &configuration)
            .expect("a snapshot");
        let all = opened
            .snapshots
            .read_chunk(&meta, 0, usize::MAX)
            .expect("readable")
            .expect("there");
        assert_eq!(
            all,
            encode_snapshot(point, &configuration, &rows, storage::snapshot::BLOCK_BYTES)
        );
    }
}
