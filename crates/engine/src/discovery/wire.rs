//! Encodes messages between registries as protobuf (proto/naming.proto), one message per frame.
//!
//! Decoding validates all values and limits memory use in proportion to the frame size. It never panics. The receiver
//! checks whether a message is valid in the current protocol state.

mod size;

use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use proto::naming as pb;

use super::forward::{Frame, InstanceOperation, OperationKind, OperationResult, Reply, Request};
use domain::distro::{IncompleteRegistryStatus, Message, OriginDigest};
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::{
    BUCKET_COUNT, Batch, BucketPage, Instance, InstanceKind, LogicalTimes, Origin, Owner, RecordBody,
    RecordDelta, RecordKey, Revision, Timestamp,
};

/// Error when decoding a frame.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The frame is not valid protobuf.
    #[error("failed to decode service registry message: {0}")]
    Protobuf(#[from] prost::DecodeError),
    /// The frame contains an invalid value.
    #[error("invalid service registry message: {0}")]
    InvalidValue(&'static str),
}

/// Encodes a message of the replication protocol.
pub fn encode_message(message: &Message) -> Bytes {
    use pb::distro::Message as Wire;
    let wire = match message {
        Message::Hello {
            origin,
            known_revision,
            incomplete,
        } => Wire::Hello(pb::Hello {
            origin: origin_to_wire(*origin),
            knows_origin: known_revision.and_then(|(origin, _)| origin_to_wire(origin)),
            knows_revision: known_revision.map(|(_, revision)| revision.0).unwrap_or_default(),
            lacks: incomplete.is_some(),
            awaits_ms: client_wait_ms_to_wire(incomplete),
        }),
        Message::Changes(batch) => Wire::Changes(pb::Batch {
            origin: origin_to_wire(batch.origin),
            from: batch.from.0,
            through: batch.through.0,
            services: deltas_to_wire(&batch.deltas),
        }),
        Message::Ack {
            origin,
            known,
            resume,
        } => Wire::Known(pb::Known {
            origin: origin_to_wire(*origin),
            known: known.0,
            go_on: *resume,
        }),
        Message::Verify {
            digests,
            times,
            incomplete,
            resync,
        } => Wire::Verify(pb::Verify {
            heard: digests.iter().map(origin_digest_to_wire).collect(),
            clock: times.lists.0,
            acts_clock: times.records.0,
            lacks: incomplete.is_some(),
            begin_again: *resync,
            awaits_ms: client_wait_ms_to_wire(incomplete),
        }),
        Message::Heartbeat { times } => Wire::Alive(pb::Alive {
            clock: times.lists.0,
            acts_clock: times.records.0,
        }),
        Message::RequestDigests => Wire::Tell(pb::Tell {}),
        Message::RequestBuckets {
            origin,
            buckets,
            after,
        } => Wire::Ask(pb::Ask {
            origin: origin_to_wire(*origin),
            buckets: buckets.iter().map(|bucket| *bucket as u32).collect(),
            after: after.as_ref().map(record_key_to_wire),
        }),
        Message::Bucket(bucket) => Wire::Bucket(pb::Bucket {
            origin: origin_to_wire(bucket.origin),
            bucket: bucket.bucket as u32,
            through: bucket.through.0,
            services: deltas_to_wire(&bucket.deltas),
            after: bucket.after.as_ref().map(record_key_to_wire),
            more: bucket.more,
        }),
        Message::Stamps(stamps) => Wire::Stamps(pb::Stamps {
            stamps: stamps.iter().map(timestamp_to_wire).collect(),
        }),
    };
    pb::Distro { message: Some(wire) }.encode_to_vec().into()
}

/// Decodes a message of the replication protocol; `None` if only newer versions know its kind.
///
/// # Errors
/// See [`WireError`].
pub fn decode_message(frame: Bytes) -> Result<Option<Message>, WireError> {
    use pb::distro::Message as Wire;
    size::check_decoded_size(&frame, &size::DISTRO_MESSAGE_SCHEMA)?;
    let Some(wire) = pb::Distro::decode(frame)?.message else {
        return Ok(None);
    };
    Ok(Some(match wire {
        Wire::Hello(hello) => Message::Hello {
            origin: required_origin_from_wire(hello.origin)?,
            known_revision: hello
                .knows_origin
                .map(|origin| (origin_from_wire(origin), Revision(hello.knows_revision))),
            incomplete: incomplete_registry_status_from_wire(hello.lacks, hello.awaits_ms),
        },
        Wire::Changes(batch) => Message::Changes(Arc::new(Batch {
            origin: required_origin_from_wire(batch.origin)?,
            from: Revision(batch.from),
            through: Revision(batch.through),
            deltas: deltas_from_wire(batch.services)?,
        })),
        Wire::Known(known) => Message::Ack {
            origin: required_origin_from_wire(known.origin)?,
            known: Revision(known.known),
            resume: known.go_on,
        },
        Wire::Verify(verify) => Message::Verify {
            digests: verify
                .heard
                .into_iter()
                .map(origin_digest_from_wire)
                .collect::<Result<_, _>>()?,
            times: logical_times_from_wire(verify.clock, verify.acts_clock),
            incomplete: incomplete_registry_status_from_wire(verify.lacks, verify.awaits_ms),
            resync: verify.begin_again,
        },
        Wire::Alive(alive) => Message::Heartbeat {
            times: logical_times_from_wire(alive.clock, alive.acts_clock),
        },
        Wire::Tell(pb::Tell {}) => Message::RequestDigests,
        Wire::Ask(ask) => Message::RequestBuckets {
            origin: required_origin_from_wire(ask.origin)?,
            buckets: buckets_from_wire(ask.buckets)?,
            after: ask.after.map(record_key_from_wire).transpose()?,
        },
        Wire::Bucket(all) => Message::Bucket(BucketPage {
            origin: required_origin_from_wire(all.origin)?,
            bucket: bucket_from_wire(all.bucket)?,
            through: Revision(all.through),
            after: all.after.map(record_key_from_wire).transpose()?,
            more: all.more,
            deltas: deltas_from_wire(all.services)?,
        }),
        Wire::Stamps(all) => {
            let stamped = |one: pb::ServiceStamp| Ok((service_from_wire(one.service)?, Timestamp(one.stamp)));
            let stamps: Result<_, WireError> = all.stamps.into_iter().map(stamped).collect();
            Message::Stamps(stamps?)
        }
    }))
}

/// Encodes a message of a forwarding stream.
pub fn encode_forward_frame(frame: &Frame) -> Bytes {
    use pb::forward::Frame as Wire;
    let wire = match frame {
        Frame::Request(request) => pb::Forward {
            id: request.id,
            asked: request.received_timestamp.0,
            above: request.highest_known_timestamp.0,
            frame: Some(Wire::Act(operation_to_wire(&request.operation))),
        },
        Frame::Reply(reply) => pb::Forward {
            id: reply.id,
            frame: Some(Wire::Done(reply_to_wire(reply))),
            ..pb::Forward::default()
        },
    };
    wire.encode_to_vec().into()
}

/// Decodes a message of a forwarding stream; `None` if only newer versions know its kind.
///
/// # Errors
/// See [`WireError`].
pub fn decode_forward_frame(frame: Bytes) -> Result<Option<Frame>, WireError> {
    use pb::forward::Frame as Wire;
    size::check_decoded_size(&frame, &size::FORWARD_MESSAGE_SCHEMA)?;
    let pb::Forward {
        id,
        frame,
        asked,
        above,
    } = pb::Forward::decode(frame)?;
    Ok(match frame {
        None => None,
        Some(Wire::Act(operation)) => operation_from_wire(operation)?.map(|operation| {
            Frame::Request(Request {
                id,
                received_timestamp: Timestamp(asked),
                highest_known_timestamp: Timestamp(above),
                operation,
            })
        }),
        Some(Wire::Done(done)) => Some(Frame::Reply(reply_from_wire(id, done)?)),
    })
}

fn origin_to_wire(origin: Origin) -> Option<pb::Origin> {
    let Origin { node, boot } = origin;
    Some(pb::Origin { node, boot })
}

fn origin_from_wire(origin: pb::Origin) -> Origin {
    let pb::Origin { node, boot } = origin;
    Origin { node, boot }
}

fn required_origin_from_wire(origin: Option<pb::Origin>) -> Result<Origin, WireError> {
    origin
        .map(origin_from_wire)
        .ok_or(WireError::InvalidValue("missing origin"))
}

fn bucket_from_wire(bucket: u32) -> Result<usize, WireError> {
    let bucket = bucket as usize;
    let impossible = WireError::InvalidValue("Distro hash bucket index is out of range");
    (bucket < BUCKET_COUNT).then_some(bucket).ok_or(impossible)
}

fn buckets_from_wire(asked: Vec<u32>) -> Result<Vec<usize>, WireError> {
    // Limit the number of requested hash buckets, because the response contains all instance records of each.
    if asked.len() > BUCKET_COUNT {
        return Err(WireError::InvalidValue("too many buckets"));
    }
    asked.into_iter().map(bucket_from_wire).collect()
}

fn client_wait_ms_to_wire(lacks: &Option<IncompleteRegistryStatus>) -> u64 {
    lacks.map(|lacks| lacks.remaining_wait_ms).unwrap_or_default()
}

fn logical_times_from_wire(lists: u64, records: u64) -> LogicalTimes {
    LogicalTimes {
        lists: Timestamp(lists),
        records: Timestamp(records),
    }
}

fn incomplete_registry_status_from_wire(
    lacks: bool,
    remaining_wait_ms: u64,
) -> Option<IncompleteRegistryStatus> {
    lacks.then_some(IncompleteRegistryStatus { remaining_wait_ms })
}

fn origin_digest_to_wire(heard: &OriginDigest) -> pb::Heard {
    pb::Heard {
        origin: origin_to_wire(heard.origin),
        known: heard.known.0,
        sums: heard.checksums.to_vec(),
        absent_ms: heard.absent_ms,
        newest: if heard.newest > heard.known {
            heard.newest.0
        } else {
            0
        },
        silent_ms: heard.since_contact_ms,
    }
}

fn origin_digest_from_wire(heard: pb::Heard) -> Result<OriginDigest, WireError> {
    let sums: Result<Box<[u64; BUCKET_COUNT]>, _> = heard.sums.into_boxed_slice().try_into();
    Ok(OriginDigest {
        origin: required_origin_from_wire(heard.origin)?,
        known: Revision(heard.known),
        newest: Revision(heard.newest.max(heard.known)),
        checksums: sums.map_err(|_| WireError::InvalidValue("invalid digest size"))?,
        since_contact_ms: heard.silent_ms,
        absent_ms: heard.absent_ms,
    })
}

fn service_to_wire(key: &ServiceKey) -> pb::Service {
    pb::Service {
        namespace: key.namespace().to_owned(),
        group: key.group().to_owned(),
        name: key.name().to_owned(),
    }
}

fn service_from_wire(service: Option<pb::Service>) -> Result<ServiceKey, WireError> {
    let service = service.ok_or(WireError::InvalidValue("missing service"))?;
    let namespace = NamespaceId::new(&service.namespace);
    Ok(ServiceKey::new(&namespace, &service.group, &service.name))
}

fn timestamp_to_wire((service, stamp): &(ServiceKey, Timestamp)) -> pb::ServiceStamp {
    pb::ServiceStamp {
        service: Some(service_to_wire(service)),
        stamp: stamp.0,
    }
}

fn endpoint_from_wire(ip: &str, port: u32, cluster: &str) -> Result<Endpoint, WireError> {
    let port = u16::try_from(port).map_err(|_| WireError::InvalidValue("port above 65535"))?;
    Ok(Endpoint::new_without_defaults(ip, port, cluster))
}

/// Groups consecutive changes of one service, so that its name is sent only once.
fn deltas_to_wire(deltas: &[RecordDelta]) -> Vec<pb::Deltas> {
    let of_one_service = |a: &RecordDelta, b: &RecordDelta| {
        a.key.service == b.key.service && a.service_stamp == b.service_stamp
    };
    let groups = deltas.chunk_by(of_one_service);
    groups
        .filter_map(|group| {
            let first = group.first()?;
            Some(pb::Deltas {
                service: Some(service_to_wire(&first.key.service)),
                service_stamp: first.service_stamp.0,
                deltas: group.iter().map(delta_to_wire).collect(),
            })
        })
        .collect()
}

fn delta_to_wire(delta: &RecordDelta) -> pb::Delta {
    let RecordKey { endpoint, owner, .. } = &delta.key;
    pb::Delta {
        ip: (&*endpoint.ip).into(),
        port: endpoint.port.into(),
        cluster: (&*endpoint.cluster).into(),
        connection: owner_to_wire(owner),
        revision: delta.revision.0,
        stamp: delta
            .written
            .as_ref()
            .map(|(stamp, _)| stamp.0)
            .unwrap_or_default(),
        settings_age_ms: match delta.written {
            Some((_, RecordBody::Live { settings_age_ms, .. })) => settings_age_ms,
            _ => 0,
        },
        superseded: match delta.written {
            Some((_, RecordBody::Live { is_superseded, .. })) => is_superseded,
            _ => false,
        },
        written: delta.written.as_ref().map(|(_, body)| match body {
            RecordBody::Live {
                instance, healthy, ..
            } => pb::delta::Written::Live(instance_with_health_to_wire(instance, *healthy)),
            RecordBody::Tombstone {
                keep_ms,
                ends_heartbeats,
            } => pb::delta::Written::Tombstone(pb::Tombstone {
                keep_ms: *keep_ms,
                keeps_heartbeats: !ends_heartbeats,
            }),
        }),
    }
}

fn deltas_from_wire(services: Vec<pb::Deltas>) -> Result<Vec<RecordDelta>, WireError> {
    let mut all = Vec::with_capacity(services.iter().map(|group| group.deltas.len()).sum());
    for group in services {
        let service = service_from_wire(group.service)?;
        for delta in group.deltas {
            all.push(delta_from_wire(&service, Timestamp(group.service_stamp), delta)?);
        }
    }
    Ok(all)
}

fn record_key_to_wire(key: &RecordKey) -> pb::RecordName {
    pb::RecordName {
        service: Some(service_to_wire(&key.service)),
        ip: (&*key.endpoint.ip).into(),
        port: key.endpoint.port.into(),
        cluster: (&*key.endpoint.cluster).into(),
        connection: owner_to_wire(&key.owner),
    }
}

fn record_key_from_wire(name: pb::RecordName) -> Result<RecordKey, WireError> {
    Ok(RecordKey {
        service: service_from_wire(name.service)?,
        endpoint: endpoint_from_wire(&name.ip, name.port, &name.cluster)?,
        owner: owner_from_wire(&name.connection),
    })
}

/// Returns the connection ID; empty for an instance that is kept alive by heartbeats.
fn owner_to_wire(owner: &Owner) -> String {
    match owner {
        Owner::Heartbeats => String::new(),
        Owner::Connection(id) => id.to_string(),
    }
}

fn owner_from_wire(connection: &str) -> Owner {
    match connection {
        "" => Owner::Heartbeats,
        id => Owner::Connection(id.into()),
    }
}

fn delta_from_wire(
    service: &ServiceKey,
    service_stamp: Timestamp,
    delta: pb::Delta,
) -> Result<RecordDelta, WireError> {
    let owner = owner_from_wire(&delta.connection);
    let body = match delta.written {
        None => None,
        Some(pb::delta::Written::Live(live)) => {
            let (instance, healthy) = instance_with_health_from_wire(live)?;
            let instance = Arc::new(instance);
            Some(RecordBody::Live {
                instance,
                healthy,
                settings_age_ms: delta.settings_age_ms,
                is_superseded: delta.superseded,
            })
        }
        Some(pb::delta::Written::Tombstone(pb::Tombstone {
            keep_ms,
            keeps_heartbeats,
        })) => {
            if owner != Owner::Heartbeats {
                return Err(WireError::InvalidValue(
                    "an instance tombstone must not have a connection ID",
                ));
            }
            Some(RecordBody::Tombstone {
                keep_ms,
                ends_heartbeats: !keeps_heartbeats,
            })
        }
    };
    Ok(RecordDelta {
        key: RecordKey {
            service: service.clone(),
            endpoint: endpoint_from_wire(&delta.ip, delta.port, &delta.cluster)?,
            owner,
        },
        revision: Revision(delta.revision),
        written: body.map(|body| (Timestamp(delta.stamp), body)),
        service_stamp,
    })
}

fn instance_to_wire(instance: &Instance) -> pb::Instance {
    let pair = |(name, value): (&str, &str)| pb::Pair {
        name: name.to_owned(),
        value: value.to_owned(),
    };
    pb::Instance {
        weight: instance.weight,
        disabled: !instance.enabled,
        id: instance.id().to_owned(),
        metadata: instance.metadata.iter().map(pair).collect(),
    }
}

fn instance_from_wire(instance: pb::Instance) -> Result<Instance, WireError> {
    if !instance.weight.is_finite() {
        return Err(WireError::InvalidValue("instance weight is not a finite number"));
    }
    let pairs = instance.metadata.into_iter();
    Ok(Instance {
        weight: instance.weight,
        enabled: !instance.disabled,
        id: Instance::parse_id(instance.id),
        metadata: pairs.map(|pair| (pair.name, pair.value)).collect(),
    })
}

fn instance_with_health_to_wire(instance: &Instance, healthy: bool) -> pb::Live {
    pb::Live {
        instance: Some(instance_to_wire(instance)),
        unhealthy: !healthy,
    }
}

fn instance_with_health_from_wire(live: pb::Live) -> Result<(Instance, bool), WireError> {
    let instance = live.instance.ok_or(WireError::InvalidValue("missing instance"))?;
    Ok((instance_from_wire(instance)?, !live.unhealthy))
}

fn operation_to_wire(operation: &InstanceOperation) -> pb::Act {
    use pb::act::What as Wire;
    pb::Act {
        service: Some(service_to_wire(&operation.service)),
        ip: (&*operation.endpoint.ip).into(),
        port: operation.endpoint.port.into(),
        cluster: (&*operation.endpoint.cluster).into(),
        what: Some(match &operation.kind {
            OperationKind::Register { instance, healthy } => {
                Wire::Register(instance_with_health_to_wire(instance, *healthy))
            }
            OperationKind::Deregister => Wire::Deregister(pb::Deregister { anywhere: false }),
            OperationKind::DeregisterAnywhere => Wire::Deregister(pb::Deregister { anywhere: true }),
            OperationKind::Beat { full } => Wire::Beat(pb::Beat {
                full: full.as_deref().map(instance_to_wire),
            }),
        }),
    }
}

fn operation_from_wire(operation: pb::Act) -> Result<Option<InstanceOperation>, WireError> {
    use pb::act::What as Wire;
    let kind = match operation.what {
        None => return Ok(None),
        Some(Wire::Register(live)) => {
            let (instance, healthy) = instance_with_health_from_wire(live)?;
            OperationKind::Register {
                instance: Arc::new(instance),
                healthy,
            }
        }
        Some(Wire::Deregister(pb::Deregister { anywhere: false })) => OperationKind::Deregister,
        Some(Wire::Deregister(pb::Deregister { anywhere: true })) => OperationKind::DeregisterAnywhere,
        Some(Wire::Beat(pb::Beat { full })) => OperationKind::Beat {
            full: full.map(instance_from_wire).transpose()?.map(Arc::new),
        },
    };
    Ok(Some(InstanceOperation {
        service: service_from_wire(operation.service)?,
        endpoint: endpoint_from_wire(&operation.ip, operation.port, &operation.cluster)?,
        kind,
    }))
}

fn reply_to_wire(
    Reply {
        id: _,
        result,
        record,
    }: &Reply,
) -> pb::Done {
    use pb::Outcome as Wire;
    let (outcome, interval_ms) = match result {
        OperationResult::Success => (Wire::Yes, 0),
        OperationResult::Beat { interval_ms } => (Wire::Beat, *interval_ms),
        OperationResult::UnknownBeat => (Wire::UnknownBeat, 0),
        OperationResult::WrongKind(InstanceKind::Ephemeral) => (Wire::HoldsEphemeral, 0),
        OperationResult::WrongKind(InstanceKind::Persistent) => (Wire::HoldsPersistent, 0),
        OperationResult::Full => (Wire::Full, 0),
        OperationResult::NotExecuted => (Wire::NotHere, 0),
    };
    let group = |delta| deltas_to_wire(std::slice::from_ref(delta)).pop();
    pb::Done {
        outcome: outcome.into(),
        interval_ms,
        origin: record.as_ref().and_then(|(origin, _)| origin_to_wire(*origin)),
        word: record.as_ref().and_then(|(_, delta)| group(delta)),
    }
}

fn reply_from_wire(id: u64, done: pb::Done) -> Result<Reply, WireError> {
    use pb::Outcome as Wire;
    let outcome = match done.outcome() {
        Wire::Yes => OperationResult::Success,
        Wire::Beat => OperationResult::Beat {
            interval_ms: done.interval_ms,
        },
        Wire::UnknownBeat => OperationResult::UnknownBeat,
        Wire::HoldsEphemeral => OperationResult::WrongKind(InstanceKind::Ephemeral),
        Wire::HoldsPersistent => OperationResult::WrongKind(InstanceKind::Persistent),
        Wire::Full => OperationResult::Full,
        // Result codes that only newer versions know are treated as "not executed", so that the sender executes the
        // operation itself.
        Wire::NotHere | Wire::Unknown => OperationResult::NotExecuted,
    };
    let record = match done.word {
        None => None,
        Some(record) => deltas_from_wire(vec![record])?
            .pop()
            .map(|delta| Ok::<_, WireError>((required_origin_from_wire(done.origin)?, delta)))
            .transpose()?,
    };
    Ok(Reply {
        id,
        result: outcome,
        record,
    })
}

#[cfg(test)]
mod tests;
