//! Registry operations of HTTP clients, and their results. They are executed on the responsible node, to which other
//! nodes forward them.

use std::sync::Arc;

use domain::model::{Endpoint, ServiceKey};
use domain::naming::{Instance, InstanceKind, Origin, RecordDelta, Timestamp};

/// An operation on an instance that is kept alive by heartbeats.
#[derive(Clone, Debug, PartialEq)]
pub struct InstanceOperation {
    /// The service to which the instance belongs.
    pub service: ServiceKey,
    /// Address and cluster of the instance.
    pub endpoint: Endpoint,
    /// The kind of operation.
    pub kind: OperationKind,
}

/// Kind of operation on an instance: registration, deregistration or heartbeat.
#[derive(Clone, Debug, PartialEq)]
pub enum OperationKind {
    /// Registers or updates the instance.
    Register {
        /// The instance data to register.
        instance: Arc<Instance>,
        /// Whether the instance may receive traffic.
        healthy: bool,
    },
    /// Deregisters the instance.
    Deregister,
    /// Deregisters the instance for a client that did not specify a cluster. If the instance is not in the default
    /// cluster, it is removed from whichever cluster it is in.
    DeregisterAnywhere,
    /// Keeps the instance alive.
    Beat {
        /// The instance data of a full heartbeat; `None` for a light heartbeat.
        full: Option<Arc<Instance>>,
    },
}

/// Result of an instance registration, deregistration or heartbeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OperationResult {
    /// The instance was registered, updated or deregistered.
    Success,
    /// The heartbeat was accepted.
    Beat {
        /// Time until the client should send its next heartbeat, in milliseconds.
        interval_ms: u64,
    },
    /// The instance is not registered and the heartbeat carries no instance data. The client must register.
    UnknownBeat,
    /// The service contains instances of the other kind (ephemeral or persistent).
    WrongKind(InstanceKind),
    /// The registry has reached its memory limit; nothing was changed.
    Full,
    /// The receiving node cannot currently execute the operation, because it is starting or its process was paused.
    /// Nothing was changed.
    NotExecuted,
}

/// An operation that is forwarded to the responsible node.
#[derive(Clone, Debug, PartialEq)]
pub struct Request {
    /// Identifies the request within its forwarding stream.
    pub id: u64,
    /// Logical timestamp at which the forwarding node received the operation from the client.
    pub received_timestamp: Timestamp,
    /// The highest logical timestamp that the forwarding node knows for the instance.
    pub highest_known_timestamp: Timestamp,
    /// The operation to execute.
    pub operation: InstanceOperation,
}

/// The response to a forwarded operation.
#[derive(Clone, Debug, PartialEq)]
pub struct Reply {
    /// ID of the request.
    pub id: u64,
    /// Result of the operation.
    pub result: OperationResult,
    /// The executing node and its new record of the instance, so that the forwarding node can serve the change
    /// immediately. `None` if nothing has changed.
    pub record: Option<(Origin, RecordDelta)>,
}

/// A message on a forwarding stream, in either direction.
#[derive(Clone, Debug, PartialEq)]
pub enum Frame {
    /// A forwarded operation.
    Request(Request),
    /// The response to a forwarded operation.
    Reply(Reply),
}
