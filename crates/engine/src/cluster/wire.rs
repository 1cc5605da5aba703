//! Encoding of raft messages.
//!
//! Each message is one frame, and a stream is a sequence of frames:
//!
//! | bytes | field |
//! |---|---|
//! | 4 | length of all that follows, big-endian, at most [`FRAME_BYTES_MAX`] |
//! | 4 | length of the head, big-endian |
//! | h | head: `cluster.Message` (proto/cluster.proto) |
//! | t | tail: the log records of an append (`storage::codec`) or a snapshot chunk; otherwise empty |
//!
//! Large payloads are in the tail rather than the head, so that each side copies them only once. Log records are
//! transferred with the bytes and checksums that the leader created; a record that does not match its checksum is
//! rejected here. This module does not panic on any input.

mod conversions;
mod message;

use bytes::{BufMut, Bytes, BytesMut};
use prost::Message as _;
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use raft::{Body, Entry, Message};
use storage::codec::{self, CodecError};

use super::limits::FRAME_BYTES_MAX;
pub(super) use conversions::{
    change_from_proto, change_to_proto, configuration_from_proto, configuration_to_proto,
    disk_space_level_from_proto, disk_space_level_to_proto, entry_id_from_proto, entry_id_to_proto,
    member_from_proto, member_to_proto, raft_rejection_from_proto, raft_rejection_to_proto,
};
use proto::cluster as pb;

const FRAME_LENGTH_PREFIX_BYTES: usize = 4;
/// Upper bound for the size of a message without its payload. It is counted for each message in a queue.
const MESSAGE_OVERHEAD_BYTES: usize = 96;

/// Reason why a message cannot be encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    /// The message exceeds the maximum frame size; nothing was written.
    #[error("a message of {bytes} bytes exceeds the maximum frame size ({FRAME_BYTES_MAX})")]
    TooLarge {
        /// Size of the message, in bytes.
        bytes: usize,
    },
}

/// Reason why bytes cannot be decoded as a message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// A well-formed message of an unknown kind, probably from a newer version. It should be ignored and counted.
    #[error("this server version does not support the raft message type")]
    Unknown,
    /// The data is invalid in every protocol version, so the stream can no longer be trusted.
    #[error("{0}")]
    Malformed(&'static str),
    /// The frame header is not a valid protobuf message.
    #[error("invalid message header: {0}")]
    Head(#[from] prost::DecodeError),
    /// A log entry is corrupt.
    #[error("invalid log entry: {0}")]
    Entry(#[from] CodecError),
}

/// The size of a message as counted against queue limits: the payload plus a fixed overhead.
pub fn estimated_size_bytes(message: &Message) -> usize {
    let payload = match &message.body {
        Body::Append(append) => append.entries.iter().map(Entry::size_bytes).sum(),
        Body::Snapshot(chunk) => chunk.data.len() + 64 * chunk.meta.configuration.members.len(),
        Body::Forward(proposals) => proposals.iter().map(|proposal| proposal.payload.len() + 16).sum(),
        Body::ForwardReply(outcomes) => 32 * outcomes.len(),
        Body::ReadIndex(ids) => 10 * ids.len(),
        Body::ReadIndexReply(reply) => 10 * reply.ids.len(),
        _ => 0,
    };
    payload + MESSAGE_OVERHEAD_BYTES
}

/// Appends the frame of `message`.
///
/// # Errors
/// [`EncodeError::TooLarge`]; `out` is left unchanged.
pub fn encode(message: &Message, out: &mut BytesMut) -> Result<(), EncodeError> {
    let start = out.len();
    out.reserve(estimated_size_bytes(message));
    out.put_bytes(0, 2 * FRAME_LENGTH_PREFIX_BYTES);
    let head = message::to_proto(message);
    let head_bytes = head.encoded_len();
    head.encode_raw(out);
    match &message.body {
        Body::Append(append) => append.entries.iter().for_each(|entry| codec::encode(entry, out)),
        Body::Snapshot(chunk) => out.put_slice(&chunk.data),
        _ => {}
    }
    let bytes = out.len() - start - FRAME_LENGTH_PREFIX_BYTES;
    if bytes > FRAME_BYTES_MAX {
        out.truncate(start);
        return Err(EncodeError::TooLarge { bytes });
    }
    // Both lengths fit in a `u32`: the larger one is below 16 MiB.
    let lengths = [(bytes as u32).to_be_bytes(), (head_bytes as u32).to_be_bytes()];
    if let Some(place) = out.get_mut(start..start + 2 * FRAME_LENGTH_PREFIX_BYTES) {
        place.copy_from_slice(lengths.as_flattened());
    }
    Ok(())
}

/// Decodes a frame without its length field. Payloads are copied: otherwise a small, long-lived entry would keep a
/// large receive buffer alive.
///
/// # Errors
/// See [`DecodeError`]. Decoding never panics, and memory use is limited to a small multiple of the input size.
pub fn decode(frame: &[u8]) -> Result<Message, DecodeError> {
    let (length, rest) = frame
        .split_first_chunk::<FRAME_LENGTH_PREFIX_BYTES>()
        .ok_or(DecodeError::Malformed("the raft message frame has no header"))?;
    let (head, tail) = rest
        .split_at_checked(u32::from_be_bytes(*length) as usize)
        .ok_or(DecodeError::Malformed(
            "the raft message header is longer than its frame",
        ))?;
    check_header_size(head)?;
    let head = pb::Message::decode(head)?;
    let carries_tail = matches!(
        head.body,
        Some(pb::message::Body::Append(_) | pb::message::Body::Snapshot(_)) | None
    );
    if !tail.is_empty() && !carries_tail {
        return Err(DecodeError::Malformed("unexpected data after the message header"));
    }
    message::from_proto(head, Bytes::copy_from_slice(tail))
}

/// Maximum number of repeated values in a message: four times the number of operations that a node can have in flight.
/// An empty proposal needs two bytes on the wire but about 70 in memory, so without this limit a frame of 16 MiB would
/// need 590 MB.
const REPEATED_VALUES_MAX: usize = 65_536;

/// Maximum size of the protobuf header of a message without proposals. The largest header sent (65,536 read request
/// IDs) is 0.7 MiB.
const MESSAGE_HEADER_BYTES_MAX: usize = 4 << 20;

/// Protobuf field number of forwarded proposals, whose payloads are in the protobuf header.
const PROPOSALS_FIELD_NUMBER: u32 = 26;
/// Field numbers of the message bodies known to this version. Other fields are skipped without being parsed.
const BODY_FIELD_NUMBERS: std::ops::RangeInclusive<u32> = 16..=31;

/// Rejects a protobuf header that would need too much memory, before it is parsed.
fn check_header_size(head: &[u8]) -> Result<(), DecodeError> {
    let mut rest = head;
    while !rest.is_empty() {
        let (number, kind) = decode_key(&mut rest)?;
        if !BODY_FIELD_NUMBERS.contains(&number) || kind != WireType::LengthDelimited {
            skip_field(kind, number, &mut rest, DecodeContext::default())?;
            continue;
        }
        let length = usize::try_from(decode_varint(&mut rest)?).unwrap_or(usize::MAX);
        let (body, after) = rest.split_at_checked(length).ok_or(DecodeError::Malformed(
            "the length of the raft message body exceeds the enclosing protobuf message",
        ))?;
        if number != PROPOSALS_FIELD_NUMBER && body.len() > MESSAGE_HEADER_BYTES_MAX {
            return Err(DecodeError::Malformed(
                "the message header exceeds the size limit",
            ));
        }
        check_repeated_value_count(body)?;
        rest = after;
    }
    Ok(())
}

fn check_repeated_value_count(mut body: &[u8]) -> Result<(), DecodeError> {
    let mut values = 0;
    while !body.is_empty() {
        let (number, kind) = decode_key(&mut body)?;
        skip_field(kind, number, &mut body, DecodeContext::default())?;
        values += 1;
        if values > REPEATED_VALUES_MAX {
            return Err(DecodeError::Malformed(
                "the raft message has too many repeated field values",
            ));
        }
    }
    Ok(())
}

/// Splits a stream of bytes into frames.
#[derive(Debug, Default)]
pub(super) struct MessageFrameDecoder {
    /// The beginning of an incomplete frame, including its length field.
    partial: BytesMut,
}

impl MessageFrameDecoder {
    /// Adds the next bytes of the stream and calls `each` for every complete frame, in order.
    ///
    /// # Errors
    /// A frame is longer than [`FRAME_BYTES_MAX`], or `each` returned an error.
    pub(super) fn feed(
        &mut self,
        mut chunk: &[u8],
        mut each: impl FnMut(&[u8]) -> Result<(), DecodeError>,
    ) -> Result<(), DecodeError> {
        while !chunk.is_empty() {
            if self.partial.is_empty()
                && let Some((frame, rest)) = split_frame(chunk)?
            {
                each(frame)?;
                chunk = rest;
                continue;
            }
            // Only the bytes missing from this frame are copied, so that the next frame can be read from the chunk
            // directly.
            let (now, rest) = chunk.split_at(self.missing_bytes()?.min(chunk.len()));
            self.partial.extend_from_slice(now);
            chunk = rest;
            if let Some((frame, _)) = split_frame(&self.partial)? {
                each(frame)?;
                self.partial.clear();
                // Release the buffer after a large frame; otherwise it would stay allocated for the lifetime of the
                // connection.
                if self.partial.capacity() > 1 << 20 {
                    self.partial = BytesMut::new();
                }
            }
        }
        Ok(())
    }

    /// Number of bytes missing from the length field, or from the frame if its length is known.
    fn missing_bytes(&self) -> Result<usize, DecodeError> {
        match self.partial.first_chunk::<FRAME_LENGTH_PREFIX_BYTES>() {
            None => Ok(FRAME_LENGTH_PREFIX_BYTES - self.partial.len()),
            Some(length) => Ok(FRAME_LENGTH_PREFIX_BYTES + parse_frame_length(length)? - self.partial.len()),
        }
    }
}

type FrameAndRest<'a> = (&'a [u8], &'a [u8]);

/// The first frame of `bytes`, without its length field, and the bytes that follow; `None` while it is incomplete.
fn split_frame(bytes: &[u8]) -> Result<Option<FrameAndRest<'_>>, DecodeError> {
    let Some((length, rest)) = bytes.split_first_chunk::<FRAME_LENGTH_PREFIX_BYTES>() else {
        return Ok(None);
    };
    Ok(rest.split_at_checked(parse_frame_length(length)?))
}

fn parse_frame_length(length: &[u8; FRAME_LENGTH_PREFIX_BYTES]) -> Result<usize, DecodeError> {
    let length = u32::from_be_bytes(*length) as usize;
    if length > FRAME_BYTES_MAX {
        return Err(DecodeError::Malformed("the raft message frame exceeds 16 MiB"));
    }
    Ok(length)
}

#[cfg(test)]
mod tests;
