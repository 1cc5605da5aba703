//! `engine::discovery::wire`: naming replication frames between nodes, including forwarded requests.
//!
//! * Arbitrary bytes decode to an error, a message of an unknown type, or a message that re-encodes to an equivalent
//!   frame.
//! * Memory usage is bounded by the input size times the worst-case expansion of protobuf decoding: a registry delta
//!   takes about 200 bytes in memory, and as few as two on the wire. Large frames have a stricter limit, tested in the
//!   `wire` module.

use std::sync::Arc;

use bytes::Bytes;
use domain::distro::{IncompleteRegistryStatus, Message, OriginDigest};
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::{
    BUCKET_COUNT, Batch, BucketPage, Instance, InstanceKind, LogicalTimes, Origin, Owner, RecordBody,
    RecordDelta, RecordKey, Revision, Timestamp,
};
use engine::discovery::forward::{Frame, Reply, Request};
use engine::discovery::wire::{decode_forward_frame, decode_message, encode_forward_frame, encode_message};
use engine::discovery::{InstanceOperation, OperationKind, OperationResult};

use crate::alloc::assert_memory_limit;

/// Maximum memory per input byte. It covers an empty registry delta, its copy during list reallocation, and the
/// converted value.
const MEMORY_PER_INPUT_BYTE_MAX: usize = 640;

/// Checks that registry frames decode without panicking and round-trip.
pub fn check(data: &[u8]) {
    let frame = Bytes::copy_from_slice(data);
    let bytes_max = MEMORY_PER_INPUT_BYTE_MAX * data.len() + (4 << 10);
    let message = assert_memory_limit("a message", bytes_max, || decode_message(frame.clone()));
    if let Ok(Some(message)) = message {
        assert_eq!(decode_message(encode_message(&message)), Ok(Some(message)));
    }
    let forward = assert_memory_limit("a forwarded act", bytes_max, || decode_forward_frame(frame));
    if let Ok(Some(forward)) = forward {
        assert_eq!(
            decode_forward_frame(encode_forward_frame(&forward)),
            Ok(Some(forward))
        );
    }
}

/// Seed inputs: a frame of each message type.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let mut seeds = vec![("seed-empty".to_owned(), Vec::new())];
    for (number, message) in sample_messages().iter().enumerate() {
        seeds.push((format!("seed-message-{number}"), encode_message(message).to_vec()));
    }
    for (number, frame) in forwarded_request_frames().iter().enumerate() {
        seeds.push((
            format!("seed-forward-{number:02}"),
            encode_forward_frame(frame).to_vec(),
        ));
    }
    seeds
}

const ORIGIN: Origin = Origin { node: 2, boot: 7 };

fn sample_messages() -> Vec<Message> {
    let times = LogicalTimes {
        lists: Timestamp(1_790_000_060_000),
        records: Timestamp(1_790_000_000_000),
    };
    let heard = |absent_ms| OriginDigest {
        origin: ORIGIN,
        known: Revision(300),
        newest: Revision(302),
        checksums: Box::new(std::array::from_fn(|bucket| bucket as u64 * 0x0101_0101)),
        since_contact_ms: 40,
        absent_ms,
    };
    vec![
        Message::Hello {
            origin: ORIGIN,
            known_revision: Some((Origin { node: 1, boot: 3 }, Revision(12))),
            incomplete: Some(IncompleteRegistryStatus {
                remaining_wait_ms: 14_000,
            }),
        },
        Message::Changes(Arc::new(Batch {
            origin: ORIGIN,
            from: Revision(1),
            through: Revision(4),
            deltas: sample_deltas(),
        })),
        Message::Ack {
            origin: ORIGIN,
            known: Revision(4),
            resume: true,
        },
        Message::Verify {
            digests: vec![heard(None), heard(Some(1_500))],
            times,
            incomplete: None,
            resync: true,
        },
        Message::Heartbeat { times },
        Message::RequestDigests,
        Message::RequestBuckets {
            origin: ORIGIN,
            buckets: vec![0, 7, BUCKET_COUNT - 1],
            after: None,
        },
        Message::RequestBuckets {
            origin: ORIGIN,
            buckets: vec![7],
            after: sample_deltas().pop().map(|delta| delta.key),
        },
        Message::Bucket(BucketPage {
            origin: ORIGIN,
            bucket: 7,
            through: Revision(4),
            after: sample_deltas().pop().map(|delta| delta.key),
            more: true,
            deltas: sample_deltas(),
        }),
    ]
}

/// Returns one registry delta of each type, for two services.
fn sample_deltas() -> Vec<RecordDelta> {
    let live = RecordBody::Live {
        instance: sample_instance(),
        healthy: true,
        settings_age_ms: 0,
        is_superseded: false,
    };
    let bodies = [
        (Owner::Heartbeats, Some(live.clone())),
        (
            Owner::Connection("1790000000000_10.0.0.9_40000".into()),
            Some(live),
        ),
        (
            Owner::Heartbeats,
            Some(RecordBody::Tombstone {
                keep_ms: 90_000,
                ends_heartbeats: true,
            }),
        ),
        (Owner::Heartbeats, None),
    ];
    let numbered = bodies.into_iter().zip(1u16..);
    numbered
        .map(|((owner, body), number)| RecordDelta {
            key: RecordKey {
                service: sample_service(if number < 4 { "orders" } else { "users" }),
                endpoint: Endpoint::new("10.0.0.1", 8_080 + number, ""),
                owner,
            },
            revision: Revision(number.into()),
            written: body.map(|body| (Timestamp(1_790_000_000_000), body)),
            service_stamp: Timestamp(1_790_000_000_001),
        })
        .collect()
}

fn sample_service(name: &str) -> ServiceKey {
    ServiceKey::new(&NamespaceId::new("dev"), "DEFAULT_GROUP", name)
}

fn sample_instance() -> Arc<Instance> {
    Arc::new(Instance {
        weight: 2.5,
        enabled: false,
        metadata: [("version", "1.2"), ("preserved.heart.beat.interval", "2000")]
            .into_iter()
            .collect(),
        id: None,
    })
}

fn forwarded_request_frames() -> Vec<Frame> {
    let full = sample_instance();
    let operations = [
        OperationKind::Register {
            instance: Arc::clone(&full),
            healthy: true,
        },
        OperationKind::Deregister,
        OperationKind::DeregisterAnywhere,
        OperationKind::Beat { full: None },
        OperationKind::Beat { full: Some(full) },
    ];
    let result = [
        OperationResult::Success,
        OperationResult::Beat { interval_ms: 5_000 },
        OperationResult::UnknownBeat,
        OperationResult::WrongKind(InstanceKind::Ephemeral),
        OperationResult::WrongKind(InstanceKind::Persistent),
        OperationResult::Full,
        OperationResult::NotExecuted,
    ];
    let requests = operations.map(|kind| {
        Frame::Request(Request {
            id: 300,
            received_timestamp: Timestamp(1_790_000_000_000),
            highest_known_timestamp: Timestamp(1_789_999_999_000),
            operation: InstanceOperation {
                service: sample_service("orders"),
                endpoint: Endpoint::new("host.example", 80, "c1"),
                kind,
            },
        })
    });
    let mut records = sample_deltas().into_iter();
    let replies = result.map(|result| {
        let record = records.next().map(|delta| (ORIGIN, delta));
        Frame::Reply(Reply {
            id: 301,
            result,
            record,
        })
    });
    requests.into_iter().chain(replies).collect()
}
