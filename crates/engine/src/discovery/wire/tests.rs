//! Messages round-trip through encoding and decoding, and invalid ones are rejected.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;
use domain::naming::PAGE_RECORDS_MAX;

struct MessageGenerator(StdRng);

impl MessageGenerator {
    fn random_number(&mut self) -> u64 {
        match self.0.random_range(0..4) {
            0 => 0,
            1 => self.0.random_range(0..1_000),
            2 => u64::MAX,
            _ => self.0.random(),
        }
    }

    fn random_bool(&mut self) -> bool {
        self.0.random()
    }

    fn random_string(&mut self) -> String {
        let texts = ["", "a", "a@@b", "10.0.0.1", "ä b", "x\0y"];
        texts[self.0.random_range(0..texts.len())].to_owned()
    }

    fn origin(&mut self) -> Origin {
        Origin {
            node: self.random_number(),
            boot: self.random_number(),
        }
    }

    fn service(&mut self) -> ServiceKey {
        let namespace = NamespaceId::new(&self.random_string());
        let group = self.random_string();
        let name = self.random_string();
        ServiceKey::new(&namespace, &group, &name)
    }

    fn endpoint(&mut self) -> Endpoint {
        Endpoint {
            ip: self.random_string().into(),
            port: self.0.random(),
            cluster: self.random_string().into(),
        }
    }

    fn instance(&mut self) -> Instance {
        let pairs = self.0.random_range(0..4);
        Instance {
            weight: self.0.random_range(0.0..10_000.0),
            enabled: self.random_bool(),
            metadata: (0..pairs)
                .map(|_| (self.random_string(), self.random_string()))
                .collect(),
            id: None,
        }
    }

    fn delta(&mut self, service: &ServiceKey, service_stamp: Timestamp) -> RecordDelta {
        let beats = self.random_bool();
        let owner = if beats {
            Owner::Heartbeats
        } else {
            Owner::Connection(format!("c{}", self.random_number()).into())
        };
        let body = match self.0.random_range(0..3) {
            0 => None,
            1 if beats => Some(RecordBody::Tombstone {
                ends_heartbeats: self.random_bool(),
                keep_ms: self.random_number(),
            }),
            _ => Some(RecordBody::Live {
                instance: Arc::new(self.instance()),
                healthy: self.random_bool(),
                settings_age_ms: self.0.random(),
                is_superseded: self.random_bool(),
            }),
        };
        RecordDelta {
            key: RecordKey {
                service: service.clone(),
                endpoint: self.endpoint(),
                owner,
            },
            revision: Revision(self.random_number()),
            written: body.map(|body| (Timestamp(self.random_number()), body)),
            service_stamp,
        }
    }

    fn logical_times(&mut self) -> LogicalTimes {
        LogicalTimes {
            lists: Timestamp(self.random_number()),
            records: Timestamp(self.random_number()),
        }
    }

    fn deltas(&mut self) -> Vec<RecordDelta> {
        let mut all = Vec::new();
        for _ in 0..self.0.random_range(0..4) {
            let service = self.service();
            let stamp = Timestamp(self.random_number());
            for _ in 0..self.0.random_range(1..4) {
                all.push(self.delta(&service, stamp));
            }
        }
        all
    }

    fn origin_digest(&mut self) -> OriginDigest {
        let mut checksums = Box::new([0; BUCKET_COUNT]);
        checksums.iter_mut().for_each(|sum| *sum = self.random_number());
        let known = self.random_number();
        let newest = self.random_number();
        OriginDigest {
            origin: self.origin(),
            known: Revision(known),
            newest: Revision(newest.max(known)),
            checksums,
            since_contact_ms: self.random_number(),
            absent_ms: self.random_bool().then(|| self.random_number()),
        }
    }

    fn message(&mut self) -> Message {
        match self.0.random_range(0..9) {
            0 => Message::Hello {
                origin: self.origin(),
                known_revision: self
                    .random_bool()
                    .then(|| (self.origin(), Revision(self.random_number()))),
                incomplete: self.random_bool().then(|| IncompleteRegistryStatus {
                    remaining_wait_ms: self.random_number(),
                }),
            },
            1 => Message::Changes(Arc::new(Batch {
                origin: self.origin(),
                from: Revision(self.random_number()),
                through: Revision(self.random_number()),
                deltas: self.deltas(),
            })),
            2 => Message::Ack {
                origin: self.origin(),
                known: Revision(self.random_number()),
                resume: self.random_bool(),
            },
            3 => Message::Verify {
                digests: (0..self.0.random_range(0..3))
                    .map(|_| self.origin_digest())
                    .collect(),
                times: self.logical_times(),
                incomplete: self.random_bool().then(|| IncompleteRegistryStatus {
                    remaining_wait_ms: self.random_number(),
                }),
                resync: self.random_bool(),
            },
            4 => Message::Heartbeat {
                times: self.logical_times(),
            },
            5 => Message::RequestDigests,
            7 => Message::Stamps(
                (0..3)
                    .map(|_| (self.service(), Timestamp(self.random_number())))
                    .collect(),
            ),
            6 => Message::RequestBuckets {
                origin: self.origin(),
                buckets: vec![self.0.random_range(0..BUCKET_COUNT), 0],
                after: self
                    .random_bool()
                    .then(|| self.deltas().pop())
                    .flatten()
                    .map(|delta| delta.key),
            },
            _ => Message::Bucket(BucketPage {
                origin: self.origin(),
                bucket: self.0.random_range(0..BUCKET_COUNT),
                through: Revision(self.random_number()),
                after: self
                    .random_bool()
                    .then(|| self.deltas().pop())
                    .flatten()
                    .map(|delta| delta.key),
                more: self.random_bool(),
                deltas: self.deltas(),
            }),
        }
    }

    fn frame(&mut self) -> Frame {
        let id = self.random_number();
        if self.random_bool() {
            let result = [
                OperationResult::Success,
                OperationResult::Beat {
                    interval_ms: self.random_number(),
                },
                OperationResult::UnknownBeat,
                OperationResult::WrongKind(InstanceKind::Ephemeral),
                OperationResult::WrongKind(InstanceKind::Persistent),
                OperationResult::Full,
                OperationResult::NotExecuted,
            ];
            let result = result[self.0.random_range(0..result.len())].clone();
            let record = self.random_bool().then(|| self.deltas().pop()).flatten();
            let record = record.map(|delta| (self.origin(), delta));
            return Frame::Reply(Reply { id, result, record });
        }
        let kind = match self.0.random_range(0..4) {
            0 => OperationKind::Register {
                instance: Arc::new(self.instance()),
                healthy: self.random_bool(),
            },
            1 => OperationKind::Deregister,
            2 => OperationKind::DeregisterAnywhere,
            _ => OperationKind::Beat {
                full: self.random_bool().then(|| Arc::new(self.instance())),
            },
        };
        let operation = InstanceOperation {
            service: self.service(),
            endpoint: self.endpoint(),
            kind,
        };
        Frame::Request(Request {
            id,
            received_timestamp: Timestamp(self.random_number()),
            highest_known_timestamp: Timestamp(self.random_number()),
            operation,
        })
    }
}

#[test]
fn messages_round_trip() {
    for seed in 0..2_000 {
        let mut maker = MessageGenerator(StdRng::seed_from_u64(seed));
        let message = maker.message();
        let decoded = decode_message(encode_message(&message));
        assert_eq!(decoded, Ok(Some(message)), "seed {seed}");
        let frame = maker.frame();
        assert_eq!(
            decode_forward_frame(encode_forward_frame(&frame)),
            Ok(Some(frame)),
            "seed {seed}"
        );
    }
}

#[test]
fn corrupt_frames_do_not_panic() {
    for seed in 0..500 {
        let mut maker = MessageGenerator(StdRng::seed_from_u64(seed));
        let mut bytes = encode_message(&maker.message()).to_vec();
        for _ in 0..maker.0.random_range(1..8) {
            if let Some(place) = bytes
                .len()
                .checked_sub(1)
                .map(|last| maker.0.random_range(0..=last))
            {
                bytes[place] = maker.0.random();
            }
        }
        bytes.truncate(maker.0.random_range(0..=bytes.len()));
        // Any result is acceptable as long as decoding does not panic or trust a length beyond the end of the data.
        let _whatever = decode_message(bytes.clone().into());
        let _whatever = decode_forward_frame(bytes.into());
    }
}

#[test]
fn invalid_values_are_rejected() {
    let delta = |connection: &str, port, written| pb::Deltas {
        service: Some(pb::Service::default()),
        service_stamp: 1,
        deltas: vec![pb::Delta {
            port,
            connection: connection.to_owned(),
            written: Some(written),
            ..pb::Delta::default()
        }],
    };
    let live = |weight| {
        pb::delta::Written::Live(pb::Live {
            instance: Some(pb::Instance {
                weight,
                ..pb::Instance::default()
            }),
            unhealthy: false,
        })
    };
    let tombstone = pb::delta::Written::Tombstone(pb::Tombstone {
        keep_ms: 1,
        keeps_heartbeats: false,
    });
    assert!(deltas_from_wire(vec![delta("", 65_535, live(1.0))]).is_ok());
    assert!(deltas_from_wire(vec![delta("", 65_536, live(1.0))]).is_err());
    assert!(deltas_from_wire(vec![delta("", 1, live(f64::NAN))]).is_err());
    assert!(deltas_from_wire(vec![delta("", 1, tombstone.clone())]).is_ok());
    assert!(deltas_from_wire(vec![delta("c", 1, tombstone)]).is_err());
    assert!(bucket_from_wire(BUCKET_COUNT as u32).is_err());
    let short = pb::Heard {
        origin: Some(pb::Origin::default()),
        sums: vec![0; BUCKET_COUNT - 1],
        ..pb::Heard::default()
    };
    assert!(origin_digest_from_wire(short).is_err());
}

#[test]
fn largest_distro_page_fits_frame_and_queue_limits() {
    /// Maximum size of a frame, and of all frames queued for a peer (`cluster::limits`).
    const FRAME_BYTES_MAX: usize = 64 << 20;
    const QUEUED_BYTES_MAX: usize = 96 << 20;
    use domain::model::validate::METADATA_MAX;
    let text = |length: usize| "\u{10348}".repeat(length);
    let delta = |number: usize| {
        // One record can exceed the limit of a page.
        let share = domain::naming::MESSAGE_METADATA_BYTES / domain::naming::PAGE_RECORDS_MAX / text(1).len();
        let length = if number == 0 { METADATA_MAX } else { share };
        let instance = Instance {
            metadata: [(&*text(length / 2), &*text(length / 2))].into_iter().collect(),
            ..Instance::default()
        };
        RecordDelta {
            key: RecordKey {
                service: ServiceKey::new(
                    &NamespaceId::new(&text(128)),
                    &text(128),
                    &format!("{number}{}", text(512)),
                ),
                endpoint: Endpoint::new_without_defaults(&text(128), 80, &text(64)),
                owner: Owner::Connection(text(128).into()),
            },
            revision: Revision(u64::MAX),
            written: Some((
                Timestamp(u64::MAX),
                RecordBody::Live {
                    instance: Arc::new(instance),
                    healthy: true,
                    settings_age_ms: u32::MAX,
                    is_superseded: true,
                },
            )),
            service_stamp: Timestamp(u64::MAX),
        }
    };
    let page = Message::Bucket(BucketPage {
        origin: Origin { node: 1, boot: 1 },
        bucket: 0,
        through: Revision(u64::MAX),
        after: Some(delta(0).key),
        more: true,
        deltas: (0..PAGE_RECORDS_MAX).map(delta).collect(),
    });
    let frame = encode_message(&page);
    // Distro requests 16 hash buckets at a time, so the queue must hold 16 such frames.
    assert!(frame.len() < FRAME_BYTES_MAX && 16 * frame.len() < QUEUED_BYTES_MAX);
    assert_eq!(decode_message(frame), Ok(Some(page)));
}
