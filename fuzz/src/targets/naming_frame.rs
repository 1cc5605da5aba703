//! `engine::discovery::wire`: frames between registries, including forwarded requests.
//!
//! * Any bytes give an error, a message of an unknown kind, or a message that encodes to a frame with the same meaning.
//! * Memory usage is bounded by the input size times the worst-case expansion of protobuf decoding. Large frames have
//!   a lower limit, which that module tests itself: a change takes about 200 bytes, and as few as two on the wire.

use std::sync::Arc;

use bytes::Bytes;
use domain::distro::{IncompleteData, Message, OriginDigest};
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::{
    BUCKET_COUNT, Batch, Body, BucketPage, Delta, Instance, Kind, LogicalTimes, Origin, Owner, RecordKey,
    Revision, Stamp,
};
use engine::discovery::forward::{Frame, Reply, Request};
use engine::discovery::wire::{decode_forward, decode_message, encode_forward, encode_message};
use engine::discovery::{InstanceOperation, OperationKind, OperationResult};

use crate::alloc::assert_memory_limit;

/// Maximum memory per input byte. It covers an empty change, its copy during list reallocation, and the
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
    let forward = assert_memory_limit("a forwarded act", bytes_max, || decode_forward(frame));
    if let Ok(Some(forward)) = forward {
        assert_eq!(decode_forward(encode_forward(&forward)), Ok(Some(forward)));
    }
}

/// Seed inputs: a frame of each kind.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let mut seeds = vec![("seed-empty".to_owned(), Vec::new())];
    for (number, message) in sample_messages().iter().enumerate() {
        seeds.push((format!("seed-message-{number}"), encode_message(message).to_vec()));
    }
    for (number, frame) in forwarded_request_frames().iter().enumerate() {
        seeds.push((
            format!("seed-forward-{number:02}"),
            encode_forward(frame).to_vec(),
        ));
    }
    seeds
}

const ORIGIN: Origin = Origin { node: 2, boot: 7 };

fn sample_messages() -> Vec<Message> {
    let times = LogicalTimes {
        lists: Stamp(1_790_000_060_000),
        records: Stamp(1_790_000_000_000),
    };
    let heard = |absent_ms| OriginDigest {
        origin: ORIGIN,
        known: Revision(300),
        newest: Revision(302),
        sums: Box::new(std::array::from_fn(|bucket| bucket as u64 * 0x0101_0101)),
        silent_ms: 40,
        absent_ms,
    };
    vec![
        Message::Hello {
            origin: ORIGIN,
            knows: Some((Origin { node: 1, boot: 3 }, Revision(12))),
            lacks: Some(IncompleteData { awaits_ms: 14_000 }),
        },
        Message::Changes(Arc::new(Batch {
            origin: ORIGIN,
            from: Revision(1),
            through: Revision(4),
            deltas: sample_deltas(),
        })),
        Message::Known {
            origin: ORIGIN,
            known: Revision(4),
            go_on: true,
        },
        Message::Verify {
            heard: vec![heard(None), heard(Some(1_500))],
            times,
            lacks: None,
            begin_again: true,
        },
        Message::Alive { times },
        Message::AskVerify,
        Message::Ask {
            origin: ORIGIN,
            buckets: vec![0, 7, BUCKET_COUNT - 1],
            after: None,
        },
        Message::Ask {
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

/// A change of each kind, for two services.
fn sample_deltas() -> Vec<Delta> {
    let live = Body::Live {
        instance: instance(),
        healthy: true,
    };
    let bodies = [
        (Owner::Beats, Some(live.clone())),
        (
            Owner::Connection("1790000000000_10.0.0.9_40000".into()),
            Some(live),
        ),
        (Owner::Beats, Some(Body::Tombstone { keep_ms: 90_000 })),
        (Owner::Beats, None),
    ];
    let numbered = bodies.into_iter().zip(1u16..);
    numbered
        .map(|((owner, body), number)| Delta {
            key: RecordKey {
                service: service(if number < 4 { "orders" } else { "users" }),
                endpoint: Endpoint::new("10.0.0.1", 8_080 + number, ""),
                owner,
            },
            revision: Revision(number.into()),
            written: body.map(|body| (Stamp(1_790_000_000_000), body)),
            service_stamp: Stamp(1_790_000_000_001),
        })
        .collect()
}

fn service(name: &str) -> ServiceKey {
    ServiceKey::new(&NamespaceId::new("dev"), "DEFAULT_GROUP", name)
}

fn instance() -> Arc<Instance> {
    Arc::new(Instance {
        weight: 2.5,
        enabled: false,
        metadata: [("version", "1.2"), ("preserved.heart.beat.interval", "2000")]
            .into_iter()
            .collect(),
    })
}

fn forwarded_request_frames() -> Vec<Frame> {
    let full = instance();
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
    let done = [
        OperationResult::Yes,
        OperationResult::Beat { interval_ms: 5_000 },
        OperationResult::UnknownBeat,
        OperationResult::WrongKind(Kind::Ephemeral),
        OperationResult::WrongKind(Kind::Persistent),
        OperationResult::Full,
        OperationResult::NotHere,
    ];
    let requests = operations.map(|what| {
        Frame::Request(Request {
            id: 300,
            asked: Stamp(1_790_000_000_000),
            above: Stamp(1_789_999_999_000),
            operation: InstanceOperation {
                service: service("orders"),
                endpoint: Endpoint::new("host.example", 80, "c1"),
                what,
            },
        })
    });
    let mut records = sample_deltas().into_iter();
    let replies = done.map(|done| {
        let record = records.next().map(|delta| (ORIGIN, delta));
        Frame::Reply(Reply {
            id: 301,
            done,
            record,
        })
    });
    requests.into_iter().chain(replies).collect()
}
