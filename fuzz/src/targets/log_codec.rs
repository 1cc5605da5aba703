//! `storage::codec`: Raft log records, as stored on disk and sent between nodes.
//!
//! * Arbitrary bytes decode to an error, or to a record that re-encodes to exactly the same bytes. Both decoders
//!   agree. A truncated record is an error.
//! * An encoded record round-trips, regardless of the bytes that follow it.
//! * Every flipped bit in a record is detected: it causes an error, or a wrong length that leaves trailing bytes, which
//!   every reader rejects.
//! * Decoding takes no more memory than the size of the input.

use bytes::Bytes;
use raft::{Checksum, Entry, EntryId, EntryKind, Index, Term};
use storage::codec::{self, HEADER_BYTES};

use crate::alloc::assert_memory_limit;
use crate::input::FuzzInput;

/// Memory allowed in addition to the payload: the shared header of `Bytes`.
const OVERHEAD_BYTES: usize = 128;

/// Checks that log records round-trip and that bit flips are detected.
pub fn check(data: &[u8]) {
    check_raw_bytes(data);
    check_generated_record(data);
}

fn check_raw_bytes(data: &[u8]) {
    let shared = Bytes::copy_from_slice(data);
    let decoded = assert_memory_limit("decode", OVERHEAD_BYTES, || codec::decode(&shared));
    let copied = assert_memory_limit("decode_slice", data.len() + OVERHEAD_BYTES, || {
        codec::decode_slice(data)
    });
    assert_eq!(decoded, copied, "the two decoders disagree");
    let Ok((entry, length)) = decoded else { return };
    assert_eq!(codec::encoded_len(&entry), length);
    assert_eq!(
        encode_entry(&entry),
        data[..length],
        "another record has the same meaning"
    );
    for cut in [0, 1, HEADER_BYTES - 1, HEADER_BYTES, length - 1] {
        if cut < length {
            codec::decode_slice(&data[..cut]).expect_err("a record that is cut off");
        }
    }
}

fn check_generated_record(data: &[u8]) {
    let mut input = FuzzInput::new(data);
    let id = EntryId {
        term: Term(input.read_mostly_small_number()),
        index: Index(input.read_mostly_small_number()),
    };
    let kind = [EntryKind::Noop, EntryKind::Command, EntryKind::Configuration][input.number_below(3)];
    let previous = Checksum(input.read_u32());
    let payload = Bytes::copy_from_slice(input.length_prefixed_bytes());
    let entry = Entry::with_checksum(id, kind, payload, previous);
    let record = encode_entry(&entry);
    let mut followed = record.clone();
    followed.extend_from_slice(input.remaining_bytes());
    assert_eq!(codec::decode_slice(&followed), Ok((entry, record.len())));
    // Flip every bit of a short record. In a long record, flip all header bits and every tenth remaining bit.
    let step = if record.len() <= 64 { 1 } else { 10 };
    let header = 0..8 * HEADER_BYTES;
    let payload = (8 * HEADER_BYTES..8 * record.len()).step_by(step);
    for bit in header.chain(payload) {
        let mut flipped = record.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        if let Ok((_, length)) = codec::decode_slice(&flipped) {
            assert!(length < record.len(), "bit {bit} was flipped and not found");
        }
    }
}

fn encode_entry(entry: &Entry) -> Vec<u8> {
    let mut out = Vec::new();
    codec::encode(entry, &mut out);
    out
}

/// Seed inputs: a record of each kind, and nearly valid records.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let record = |kind, payload: &'static [u8]| {
        let id = EntryId {
            term: Term(3),
            index: Index(7),
        };
        encode_entry(&Entry::with_checksum(
            id,
            kind,
            Bytes::from_static(payload),
            Checksum(0x1234),
        ))
    };
    let command = record(EntryKind::Command, b"a command of some length");
    let mut two = command.clone();
    two.extend(record(EntryKind::Noop, b""));
    let mut long = command.clone();
    long[2..6].copy_from_slice(&u32::MAX.to_le_bytes());
    let mut newer = command.clone();
    newer[0] = 2;
    let seeds = [
        ("seed-command", command.clone()),
        ("seed-noop", record(EntryKind::Noop, b"")),
        (
            "seed-membership",
            record(EntryKind::Configuration, b"\x01\x00\x00"),
        ),
        ("seed-two", two),
        ("seed-cut", command[..command.len() - 1].to_vec()),
        ("seed-long", long),
        ("seed-newer", newer),
        ("seed-empty", Vec::new()),
    ];
    seeds.map(|(name, data)| (name.to_owned(), data)).into()
}
