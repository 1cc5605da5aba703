//! Estimates the memory that a frame needs before it is decoded.
//!
//! An empty instance change takes two bytes in the frame and about two hundred in memory. Without this check a frame of
//! 64 MiB could take several GB. Real messages contain names and stay far below these limits.

use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};

use super::WireError;
use domain::naming::BUCKET_COUNT;

/// Decoded size that is allowed for a frame of any length, in units of about 64 bytes.
const BASE_DECODED_SIZE_UNITS: usize = 65_536;
/// A frame is allowed one additional 64-byte unit of decoded size per this many encoded bytes. The smallest
/// metadata pair takes eight bytes, and a change also contains an address.
const ENCODED_BYTES_PER_SIZE_UNIT: usize = 8;
/// Maximum size of [`Message::RequestBuckets`](domain::distro::Message::RequestBuckets): enough for all buckets, for an
/// instance key with the longest names, and for some fields of newer versions.
const BUCKET_REQUEST_BYTES_MAX: usize = 64 * BUCKET_COUNT;

/// Schema of a message: which of its nested messages are counted, by field number.
pub(super) struct MessageSchema {
    /// Memory usage of one decoded message, in units of about 64 bytes.
    weight: usize,
    bytes_max: usize,
    nested: &'static [(u32, &'static MessageSchema)],
}

const fn message_schema(weight: usize, nested: &'static [(u32, &'static MessageSchema)]) -> MessageSchema {
    MessageSchema {
        weight,
        bytes_max: usize::MAX,
        nested,
    }
}

static METADATA_PAIR_SCHEMA: MessageSchema = message_schema(1, &[]);
static INSTANCE_SCHEMA: MessageSchema = message_schema(0, &[(3, &METADATA_PAIR_SCHEMA)]);
static INSTANCE_WITH_HEALTH_SCHEMA: MessageSchema = message_schema(0, &[(1, &INSTANCE_SCHEMA)]);
static DELTA_SCHEMA: MessageSchema = message_schema(4, &[(6, &INSTANCE_WITH_HEALTH_SCHEMA)]);
static DELTA_LIST_SCHEMA: MessageSchema = message_schema(4, &[(3, &DELTA_SCHEMA)]);
static RECORD_LIST_SCHEMA: MessageSchema = message_schema(0, &[(4, &DELTA_LIST_SCHEMA)]);
static ORIGIN_DIGEST_SCHEMA: MessageSchema = message_schema(2, &[]);
static VERIFY_MESSAGE_SCHEMA: MessageSchema = message_schema(0, &[(1, &ORIGIN_DIGEST_SCHEMA)]);
static BUCKET_REQUEST_SCHEMA: MessageSchema = MessageSchema {
    weight: 0,
    bytes_max: BUCKET_REQUEST_BYTES_MAX,
    nested: &[],
};
static SERVICE_TIMESTAMP_SCHEMA: MessageSchema = message_schema(4, &[]);
static SERVICE_TIMESTAMP_LIST_SCHEMA: MessageSchema = message_schema(0, &[(1, &SERVICE_TIMESTAMP_SCHEMA)]);
static HEARTBEAT_SCHEMA: MessageSchema = message_schema(0, &[(1, &INSTANCE_SCHEMA)]);
static FORWARD_REPLY_SCHEMA: MessageSchema = message_schema(0, &[(4, &DELTA_LIST_SCHEMA)]);
static FORWARDED_OPERATION_SCHEMA: MessageSchema =
    message_schema(0, &[(5, &INSTANCE_WITH_HEALTH_SCHEMA), (7, &HEARTBEAT_SCHEMA)]);

/// Schema of the messages on a Distro replication stream.
pub(super) static DISTRO_MESSAGE_SCHEMA: MessageSchema = message_schema(
    0,
    &[
        (2, &RECORD_LIST_SCHEMA),
        (4, &VERIFY_MESSAGE_SCHEMA),
        (7, &BUCKET_REQUEST_SCHEMA),
        (8, &RECORD_LIST_SCHEMA),
        (9, &SERVICE_TIMESTAMP_LIST_SCHEMA),
    ],
);
/// Schema of the messages on a request forwarding stream.
pub(super) static FORWARD_MESSAGE_SCHEMA: MessageSchema =
    message_schema(0, &[(2, &FORWARDED_OPERATION_SCHEMA), (3, &FORWARD_REPLY_SCHEMA)]);

/// Rejects a frame that would take more memory than about ten times its size.
pub(super) fn check_decoded_size(frame: &[u8], shape: &MessageSchema) -> Result<(), WireError> {
    let mut left = BASE_DECODED_SIZE_UNITS + frame.len() / ENCODED_BYTES_PER_SIZE_UNIT;
    sum_decoded_sizes(frame, shape, &mut left)
}

/// Sums the estimated decoded sizes of nested messages. The recursion depth is bounded by the message schemas.
fn sum_decoded_sizes(mut message: &[u8], shape: &MessageSchema, left: &mut usize) -> Result<(), WireError> {
    while !message.is_empty() {
        let (number, kind) = decode_key(&mut message)?;
        let nested = shape.nested.iter().find(|(field, _)| *field == number);
        let (Some((_, inner)), WireType::LengthDelimited) = (nested, kind) else {
            skip_field(kind, number, &mut message, DecodeContext::default())?;
            continue;
        };
        let length = usize::try_from(decode_varint(&mut message)?).unwrap_or(usize::MAX);
        let (body, rest) = message
            .split_at_checked(length)
            .ok_or(WireError::InvalidValue("field length exceeds message length"))?;
        if length > inner.bytes_max {
            return Err(WireError::InvalidValue("too many buckets"));
        }
        *left = left
            .checked_sub(inner.weight)
            .ok_or(WireError::InvalidValue("too many values"))?;
        sum_decoded_sizes(body, inner, left)?;
        message = rest;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use prost::Message as _;
    use proto::naming as pb;

    use super::*;

    fn encode_changes(deltas: Vec<pb::Delta>) -> Vec<u8> {
        let services = vec![pb::Deltas {
            service: None,
            service_stamp: 0,
            deltas,
        }];
        let batch = pb::Batch {
            services,
            ..pb::Batch::default()
        };
        pb::Distro {
            message: Some(pb::distro::Message::Changes(batch)),
        }
        .encode_to_vec()
    }

    #[test]
    fn frame_of_many_empty_changes_is_rejected_but_realistic_frame_is_accepted() {
        let count = 100_000;
        let empty = encode_changes(vec![pb::Delta::default(); count]);
        assert_eq!(
            check_decoded_size(&empty, &DISTRO_MESSAGE_SCHEMA),
            Err(WireError::InvalidValue("too many values"))
        );
        // The smallest realistic change: one letter for each string, and ten metadata pairs.
        let pair = pb::Pair {
            name: "a".to_owned(),
            value: "b".to_owned(),
        };
        let instance = pb::Instance {
            weight: 1.0,
            disabled: false,
            metadata: vec![pair; 10],
            id: String::new(),
        };
        let real = pb::Delta {
            ip: "1.1.1.1".to_owned(),
            port: 80,
            cluster: "DEFAULT".to_owned(),
            revision: u64::MAX / 2,
            stamp: 1_700_000_000_000,
            written: Some(pb::delta::Written::Live(pb::Live {
                instance: Some(instance),
                unhealthy: false,
            })),
            ..pb::Delta::default()
        };
        assert_eq!(
            check_decoded_size(&encode_changes(vec![real; count]), &DISTRO_MESSAGE_SCHEMA),
            Ok(())
        );
    }

    #[test]
    fn excessive_metadata_is_rejected_on_both_link_kinds() {
        let full = pb::Instance {
            metadata: vec![pb::Pair::default(); 100_000],
            ..pb::Instance::default()
        };
        let beat = pb::Act {
            what: Some(pb::act::What::Beat(pb::Beat { full: Some(full) })),
            ..pb::Act::default()
        };
        let forward = pb::Forward {
            id: 1,
            frame: Some(pb::forward::Frame::Act(beat)),
            ..pb::Forward::default()
        };
        assert!(check_decoded_size(&forward.encode_to_vec(), &FORWARD_MESSAGE_SCHEMA).is_err());
    }

    #[test]
    fn bucket_request_is_limited_to_bucket_count() {
        let ask = |buckets: Vec<u32>| {
            let ask = pb::Ask {
                origin: Some(pb::Origin {
                    node: u64::MAX,
                    boot: u64::MAX,
                }),
                buckets,
                after: None,
            };
            pb::Distro {
                message: Some(pb::distro::Message::Ask(ask)),
            }
            .encode_to_vec()
        };
        assert_eq!(
            check_decoded_size(&ask((0..BUCKET_COUNT as u32).collect()), &DISTRO_MESSAGE_SCHEMA),
            Ok(())
        );
        assert!(check_decoded_size(&ask(vec![0; BUCKET_REQUEST_BYTES_MAX]), &DISTRO_MESSAGE_SCHEMA).is_err());
    }
}
