//! `storage::mark`: the two slots of the log checkpoint file (`mark`), which records the node's identity,
//! vote and last fsynced log position.
//!
//! * Any bytes decode to an error, or to a slot that round-trips. Of the two slots, the readable one with the higher
//!   sequence number is used.
//! * An incomplete write, flipped bits and zeroed sectors never yield a checkpoint that was not written. The result is
//!   the older checkpoint, the newer one, or none, and a corrupt slot is reported.

use raft::{Boot, Checksum, EntryId, Incarnation, Index, LogPosition, NodeId, Term};
use storage::ClusterId;
use storage::checkpoint::{
    CheckpointSlots, LogCheckpoint, SLOT_BYTES, SLOT_STRIDE, SlotError, decode_slot, encode_slot,
};

use crate::alloc::assert_memory_limit;
use crate::damage::SECTOR_BYTES;
use crate::input::FuzzInput;

const SLOT_STRIDE_BYTES: usize = SLOT_STRIDE as usize;

/// Offset where the fields of a checkpoint slot end. A flag (true if non-zero) and zero padding follow.
const SLOT_FIELDS_END_OFFSET: usize = 136;

/// Maximum number of bits to flip in a checkpoint slot. For data of this length, CRC-32 detects every error of fewer
/// than six bits.
const BIT_FLIPS_MAX: usize = 3;

/// Checks that the newest valid slot of the log checkpoint file is selected and that corrupt slots are detected.
pub fn check(data: &[u8]) {
    check_raw_bytes(data);
    check_generated_file(data);
}

fn check_raw_bytes(data: &[u8]) {
    let slot = assert_memory_limit("decode_slot", 0, || decode_slot(data));
    let parsed = assert_memory_limit("Slots::parse", 0, || CheckpointSlots::parse(data));
    let second = decode_slot(data.get(SLOT_STRIDE_BYTES..).unwrap_or_default());
    assert_eq!(parsed, select_slot(slot, second));
    if let Ok((sequence, mark)) = slot {
        let again = encode_slot(sequence, &mark);
        assert_eq!(decode_slot(&again), Ok((sequence, mark)));
        assert_eq!(
            again[..SLOT_FIELDS_END_OFFSET],
            data[..SLOT_FIELDS_END_OFFSET],
            "two slots with one meaning"
        );
    }
}

/// Reference implementation of how the newest valid slot of the checkpoint file is selected.
fn select_slot(
    first: Result<(u64, LogCheckpoint), SlotError>,
    second: Result<(u64, LogCheckpoint), SlotError>,
) -> CheckpointSlots {
    let one_bad = first.is_err() || second.is_err();
    let newest = [first, second]
        .into_iter()
        .flatten()
        .rev()
        .max_by_key(|(sequence, _)| *sequence);
    match newest {
        Some((sequence, mark)) => CheckpointSlots::Read {
            mark,
            sequence,
            one_bad,
        },
        None => CheckpointSlots::Lost,
    }
}

/// Checks a checkpoint file written by the log writer, after simulated disk errors.
fn check_generated_file(data: &[u8]) {
    let mut input = FuzzInput::new(data);
    let sequence = input.read_mostly_small_number().min(u64::MAX - 1);
    let marks = [arbitrary_checkpoint(&mut input), arbitrary_checkpoint(&mut input)];
    let mut file = vec![0; 2 * SLOT_STRIDE_BYTES];
    // The newer checkpoint can be in either of the file's two slots.
    let newer = input.number_below(2);
    let sequences = if newer == 1 {
        [sequence, sequence + 1]
    } else {
        [sequence + 1, sequence]
    };
    for slot in 0..2 {
        let bytes = encode_slot(sequences[slot], &marks[slot]);
        file[slot * SLOT_STRIDE_BYTES..slot * SLOT_STRIDE_BYTES + SLOT_BYTES].copy_from_slice(&bytes);
    }
    assert_selected_slot(&file, newer, marks, [false; 2]);
    check_bit_flips(&file, newer, marks, input.number_below(8));
    let damaged = [
        corrupt_slot(&mut input, &mut file, 0),
        corrupt_slot(&mut input, &mut file, 1),
    ];
    assert_selected_slot(&file, newer, marks, damaged);
}

/// Flips one bit in each byte of both checkpoint slots. `bit` is the position of the flipped bit within each byte.
fn check_bit_flips(file: &[u8], newer: usize, marks: [LogCheckpoint; 2], bit: usize) {
    let mut file = file.to_vec();
    for slot in 0..2 {
        let mut damaged = [false; 2];
        damaged[slot] = true;
        for byte in slot * SLOT_STRIDE_BYTES..slot * SLOT_STRIDE_BYTES + SLOT_BYTES {
            file[byte] ^= 1 << bit;
            assert_selected_slot(&file, newer, marks, damaged);
            file[byte] ^= 1 << bit;
        }
    }
}

/// Corrupts a checkpoint slot or its zero padding. Returns true if the slot itself changed.
fn corrupt_slot(input: &mut FuzzInput<'_>, file: &mut [u8], slot: usize) -> bool {
    let start = slot * SLOT_STRIDE_BYTES;
    let before = file[start..start + SLOT_BYTES].to_vec();
    match input.read_u8() % 4 {
        0 => {}
        1 => {
            for _ in 0..1 + input.number_below(BIT_FLIPS_MAX) {
                file[start + input.number_below(SLOT_BYTES)] ^= 1 << input.number_below(8);
            }
        }
        2 => file[start..start + SECTOR_BYTES].fill(0),
        _ => {
            let beside = start + SLOT_BYTES..start + SLOT_STRIDE_BYTES;
            let byte = beside.start + input.number_below(beside.len());
            file[byte] = input.read_u8();
        }
    }
    file[start..start + SLOT_BYTES] != before
}

fn assert_selected_slot(file: &[u8], newer: usize, marks: [LogCheckpoint; 2], damaged: [bool; 2]) {
    let older = 1 - newer;
    let expected = match (damaged[newer], damaged[older]) {
        (true, true) => None,
        (true, false) => Some((marks[older], true)),
        (false, other) => Some((marks[newer], other)),
    };
    let found = match CheckpointSlots::parse(file) {
        CheckpointSlots::Read { mark, one_bad, .. } => Some((mark, one_bad)),
        CheckpointSlots::Lost | CheckpointSlots::Missing => None,
    };
    assert_eq!(found, expected, "damaged: {damaged:?}, newer: {newer}");
}

fn arbitrary_checkpoint(input: &mut FuzzInput<'_>) -> LogCheckpoint {
    let some = |number: u64| (number != 0).then_some(number);
    let some_cluster = |id: u128| (id != 0).then_some(ClusterId(id));
    LogCheckpoint {
        cluster_id: some_cluster(input.read_u128()),
        node_id: NodeId(input.read_mostly_small_number()),
        incarnation: Incarnation(input.read_u64()),
        boot: Boot(input.read_mostly_small_number()),
        suspicion: some(input.read_mostly_small_number()).map(Boot),
        term: Term(input.read_mostly_small_number()),
        vote: some(input.read_mostly_small_number()).map(NodeId),
        synced: LogPosition {
            id: arbitrary_entry_id(input),
            checksum: Checksum(input.read_u32()),
        },
        snapshot: arbitrary_entry_id(input),
        former_cluster_id: some_cluster(input.read_u128()),
        is_old_copy: input.read_u8() % 2 == 1,
    }
}

fn arbitrary_entry_id(input: &mut FuzzInput<'_>) -> EntryId {
    EntryId {
        term: Term(input.read_mostly_small_number()),
        index: Index(input.read_mostly_small_number()),
    }
}

/// Seed inputs: a checkpoint slot, a checkpoint file, and corrupted versions of both.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let mark = LogCheckpoint {
        cluster_id: Some(ClusterId(0xc1)),
        node_id: NodeId(1),
        incarnation: Incarnation(77),
        boot: Boot(3),
        suspicion: Some(Boot(2)),
        term: Term(5),
        vote: Some(NodeId(2)),
        ..LogCheckpoint::default()
    };
    let slot = encode_slot(9, &mark).to_vec();
    let mut file = slot.clone();
    file.resize(SLOT_STRIDE_BYTES, 0);
    file.extend(encode_slot(
        10,
        &LogCheckpoint {
            term: Term(6),
            ..mark
        },
    ));
    let mut newer_version = slot.clone();
    newer_version[8] = 2;
    let crc = crc32fast::hash(&newer_version[..SLOT_BYTES - 4]);
    newer_version[SLOT_BYTES - 4..].copy_from_slice(&crc.to_le_bytes());
    let fields: Vec<u8> = (1..=100).collect();
    let mut edges = vec![0xff; 60];
    edges.extend([0xfe; 60]);
    let seeds = [
        ("seed-slot", slot.clone()),
        ("seed-file", file),
        ("seed-cut", slot[..SLOT_BYTES - 1].to_vec()),
        ("seed-version", newer_version),
        ("seed-fields", fields),
        ("seed-edges", edges),
        ("seed-empty", Vec::new()),
    ];
    seeds.map(|(name, data)| (name.to_owned(), data)).into()
}
