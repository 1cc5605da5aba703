//! `storage::mark`: the two slots of the mark file, which records the node's identity, vote and last fsynced log
//! position.
//!
//! * Any bytes decode to an error, or to a slot that round-trips. Of the two slots, the readable one with the higher
//!   sequence number is used.
//! * An incomplete write, flipped bits and zeroed sectors never yield a record that was not written. The result is the
//!   older record, the newer one, or none, and a corrupt slot is reported.

use raft::{Boot, Checksum, EntryId, Incarnation, Index, LogBase, NodeId, Term};
use storage::ClusterId;
use storage::mark::{Mark, SLOT_BYTES, SLOT_STRIDE, SlotError, Slots, decode_slot, encode_slot};

use crate::alloc::assert_memory_limit;
use crate::damage::SECTOR_BYTES;
use crate::input::Input;

const SLOT_STRIDE_BYTES: usize = SLOT_STRIDE as usize;

/// End of the fields in a slot. After them comes a flag, which counts as set if any bit is set, and then zeros.
const FIELDS_END: usize = 136;

/// Maximum number of flipped bits in a slot. At this length its crc32 detects every change of fewer than six bits.
const BIT_FLIPS_MAX: usize = 3;

/// Checks that the newest valid slot is selected and that corrupt slots are detected.
pub fn check(data: &[u8]) {
    check_raw_bytes(data);
    check_generated_file(data);
}

fn check_raw_bytes(data: &[u8]) {
    let slot = assert_memory_limit("decode_slot", 0, || decode_slot(data));
    let parsed = assert_memory_limit("Slots::parse", 0, || Slots::parse(data));
    let second = decode_slot(data.get(SLOT_STRIDE_BYTES..).unwrap_or_default());
    assert_eq!(parsed, select_slot(slot, second));
    if let Ok((sequence, mark)) = slot {
        let again = encode_slot(sequence, &mark);
        assert_eq!(decode_slot(&again), Ok((sequence, mark)));
        assert_eq!(
            again[..FIELDS_END],
            data[..FIELDS_END],
            "two slots with one meaning"
        );
    }
}

/// An independent implementation of the slot selection rule.
fn select_slot(first: Result<(u64, Mark), SlotError>, second: Result<(u64, Mark), SlotError>) -> Slots {
    let one_bad = first.is_err() || second.is_err();
    let newest = [first, second]
        .into_iter()
        .flatten()
        .rev()
        .max_by_key(|(sequence, _)| *sequence);
    match newest {
        Some((sequence, mark)) => Slots::Read {
            mark,
            sequence,
            one_bad,
        },
        None => Slots::Lost,
    }
}

/// Checks a file written by the log writer, after simulated disk errors.
fn check_generated_file(data: &[u8]) {
    let mut input = Input::new(data);
    let sequence = input.number().min(u64::MAX - 1);
    let marks = [arbitrary_mark(&mut input), arbitrary_mark(&mut input)];
    let mut file = vec![0; 2 * SLOT_STRIDE_BYTES];
    // The newer record can be in either slot.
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

/// Flips one bit of each byte in each slot, a different one in each run.
fn check_bit_flips(file: &[u8], newer: usize, marks: [Mark; 2], bit: usize) {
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

/// Damages a slot or the zeros after it. Returns true if the bytes of the slot itself have changed.
fn corrupt_slot(input: &mut Input<'_>, file: &mut [u8], slot: usize) -> bool {
    let start = slot * SLOT_STRIDE_BYTES;
    let before = file[start..start + SLOT_BYTES].to_vec();
    match input.u8() % 4 {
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
            file[byte] = input.u8();
        }
    }
    file[start..start + SLOT_BYTES] != before
}

fn assert_selected_slot(file: &[u8], newer: usize, marks: [Mark; 2], damaged: [bool; 2]) {
    let older = 1 - newer;
    let expected = match (damaged[newer], damaged[older]) {
        (true, true) => None,
        (true, false) => Some((marks[older], true)),
        (false, other) => Some((marks[newer], other)),
    };
    let found = match Slots::parse(file) {
        Slots::Read { mark, one_bad, .. } => Some((mark, one_bad)),
        Slots::Lost | Slots::Missing => None,
    };
    assert_eq!(found, expected, "damaged: {damaged:?}, newer: {newer}");
}

fn arbitrary_mark(input: &mut Input<'_>) -> Mark {
    let some = |number: u64| (number != 0).then_some(number);
    let some_cluster = |id: u128| (id != 0).then_some(ClusterId(id));
    Mark {
        cluster_id: some_cluster(input.u128()),
        node_id: NodeId(input.number()),
        incarnation: Incarnation(input.u64()),
        boot: Boot(input.number()),
        suspicion: some(input.number()).map(Boot),
        term: Term(input.number()),
        vote: some(input.number()).map(NodeId),
        synced: LogBase {
            id: entry_id(input),
            checksum: Checksum(input.u32()),
        },
        snapshot: entry_id(input),
        former_cluster_id: some_cluster(input.u128()),
        is_old_copy: input.u8() % 2 == 1,
    }
}

fn entry_id(input: &mut Input<'_>) -> EntryId {
    EntryId {
        term: Term(input.number()),
        index: Index(input.number()),
    }
}

/// Seed inputs: a slot, a file, and corrupted versions of both.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let mark = Mark {
        cluster_id: Some(ClusterId(0xc1)),
        node_id: NodeId(1),
        incarnation: Incarnation(77),
        boot: Boot(3),
        suspicion: Some(Boot(2)),
        term: Term(5),
        vote: Some(NodeId(2)),
        ..Mark::default()
    };
    let slot = encode_slot(9, &mark).to_vec();
    let mut file = slot.clone();
    file.resize(SLOT_STRIDE_BYTES, 0);
    file.extend(encode_slot(
        10,
        &Mark {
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
