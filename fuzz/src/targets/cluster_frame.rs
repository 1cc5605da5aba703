//! `engine::cluster`: frames that carry Raft messages between nodes.
//!
//! * Arbitrary bytes decode to an error, or to a message that re-encodes to an equivalent frame.
//! * A generated message round-trips, or is rejected if it is inconsistent: it has corrupt entries, a broken checksum
//!   chain, or a membership whose voters are not members.
//! * If bits of a frame are flipped or the frame is truncated, the decoded entries are still entries that were sent.
//! * Memory usage is bounded by the input size times the worst-case expansion of protobuf decoding.

use bytes::BytesMut;
use engine::cluster::{decode, encode};
use raft::{ADDRESS_BYTES_MAX, AppendRequest, Body, Configuration, Message};

use crate::alloc::assert_memory_limit;
use crate::damage::FileCorruption;
use crate::input::FuzzInput;
use crate::messages::{ReceiverState, arbitrary_message};

/// Maximum memory per byte of input; see [`super::command`].
const MEMORY_PER_INPUT_BYTE_MAX: usize = 160;

/// Size of a frame's length prefix.
const LENGTH_PREFIX_BYTES: usize = 4;

/// Checks that Raft frames decode without panicking and round-trip.
pub fn check(data: &[u8]) {
    let decoded = assert_memory_limit(
        "a frame",
        MEMORY_PER_INPUT_BYTE_MAX * data.len() + (4 << 10),
        || decode(data),
    );
    if let Ok(message) = decoded {
        assert_eq!(decode(&encode_frame(&message)).as_ref(), Ok(&message));
    }
    check_generated_message(data);
}

fn check_generated_message(data: &[u8]) {
    let mut input = FuzzInput::new(data);
    let message = arbitrary_message(&mut input, &ReceiverState::default());
    let frame = encode_frame(&message);
    match decode(&frame) {
        Ok(decoded) => assert_eq!(decoded, message),
        Err(error) => assert!(!is_well_formed_message(&message), "{error}: {message:?}"),
    }
    let mut damaged = frame.clone();
    for _ in 0..1 + input.number_below(3) {
        if let Some(damage) = FileCorruption::from_input(&mut input, frame.len()) {
            damage.apply(&mut damaged);
        }
    }
    if let (Ok(decoded), Body::Append(sent)) = (decode(&damaged), &message.body)
        && let Body::Append(found) = decoded.body
    {
        let were_sent = found.entries.iter().all(|entry| sent.entries.contains(entry));
        assert!(were_sent, "an entry that was not sent");
    }
}

/// Encodes a message as a frame without its length prefix.
fn encode_frame(message: &Message) -> Vec<u8> {
    let mut out = BytesMut::new();
    encode(message, &mut out).expect("a small message");
    let length = u32::from_be_bytes([out[0], out[1], out[2], out[3]]) as usize;
    assert_eq!(length, out.len() - LENGTH_PREFIX_BYTES);
    out[LENGTH_PREFIX_BYTES..].to_vec()
}

/// Whether the Raft message has valid entry checksums and memberships, as every message from a correct peer does.
fn is_well_formed_message(message: &Message) -> bool {
    match &message.body {
        Body::Append(append) => has_valid_checksum_chain(append),
        Body::Snapshot(chunk) => is_valid_membership(&chunk.meta.configuration),
        _ => true,
    }
}

fn has_valid_checksum_chain(append: &AppendRequest) -> bool {
    let mut index = append.previous.index.0;
    let contiguous = append.entries.iter().all(|entry| {
        index = index.wrapping_add(1);
        index != 0 && entry.id.index.0 == index && entry.is_intact()
    });
    let pairs = append.entries.windows(2);
    contiguous && pairs.into_iter().all(|pair| pair[0].checksum == pair[1].previous)
}

fn is_valid_membership(configuration: &Configuration) -> bool {
    let known = |id| configuration.members.contains_key(id);
    let short = |member: &raft::Member| member.address.len() <= ADDRESS_BYTES_MAX;
    configuration
        .voters
        .iter()
        .chain(&configuration.outgoing)
        .all(known)
        && configuration.members.values().all(short)
}

/// Seed inputs: a frame of each message type, and inputs that generate a message of each kind.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let mut seeds = vec![("seed-empty".to_owned(), Vec::new())];
    for kind in 0..22u8 {
        let mut bytes = vec![0, 0, 0, kind];
        for n in 0..40u8 {
            bytes.extend([n, 3, n.wrapping_mul(7), 1]);
        }
        let message = arbitrary_message(&mut FuzzInput::new(&bytes), &ReceiverState::default());
        seeds.push((format!("seed-frame-{kind:02}"), encode_frame(&message)));
        seeds.push((format!("seed-made-{kind:02}"), bytes));
    }
    seeds
}
