//! The replicated state machine of the simulated cluster: a few versioned registers, sessions for
//! exactly-once semantics (see `RaftBug::ReappliesAfterRestart`), and a digest of all applied entries.
//!
//! It is deterministic: it depends only on the entry and its own state.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use raft::{Checksum, Configuration, Entry, EntryId, EntryKind, LogPosition};

use super::bug::SimBug;

/// Number of results that a session keeps for deduplication. The proposer uses the same window, so a pending operation
/// is never older than the window.
pub(crate) const SESSION_WINDOW_SIZE: u64 = 16;

/// Maximum number of keys.
pub(crate) const KEYS_MAX: usize = 4;

/// Unique ID of an operation: node ID, incarnation, boot number (restart counter), and a sequence number within that
/// boot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct OpId {
    pub(crate) node: u64,
    pub(crate) incarnation: u64,
    pub(crate) boot: u64,
    pub(crate) counter: u64,
}

/// A command of the state machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Command {
    /// Opens a client session for this incarnation and boot number (restart counter), and closes the node's previous
    /// session.
    Open(OpId),
    /// Writes a key. The state machine identifies the write by `op`. The invariant checker uses `stamp`, which is
    /// unique even if the runtime assigns operation IDs incorrectly.
    Put { op: OpId, stamp: u64, key: u8 },
}

const COMMAND_BYTES: usize = 42;

impl Command {
    /// Encodes the command, padded to at least `bytes`.
    pub(crate) fn encode(self, bytes: usize) -> Bytes {
        let (tag, op, stamp, key) = match self {
            Command::Open(op) => (1, op, 0, 0),
            Command::Put { op, stamp, key } => (2, op, stamp, key),
        };
        let mut out = Vec::with_capacity(bytes.max(COMMAND_BYTES));
        out.push(tag);
        for field in [op.node, op.incarnation, op.boot, op.counter, stamp] {
            out.extend_from_slice(&field.to_le_bytes());
        }
        out.push(key);
        out.resize(bytes.max(COMMAND_BYTES), 0);
        Bytes::from(out)
    }

    /// Decodes a command; `None` if the payload was not encoded by this module.
    pub(crate) fn decode(payload: &[u8]) -> Option<Command> {
        if payload.len() < COMMAND_BYTES {
            return None;
        }
        let field = |at: usize| Some(u64::from_le_bytes(payload.get(at..at + 8)?.try_into().ok()?));
        let op = OpId {
            node: field(1)?,
            incarnation: field(9)?,
            boot: field(17)?,
            counter: field(25)?,
        };
        match payload[0] {
            1 => Some(Command::Open(op)),
            2 => Some(Command::Put {
                op,
                stamp: field(33)?,
                key: payload[41],
            }),
            _ => None,
        }
    }
}

/// Result of applying an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ApplyOutcome {
    /// A no-op.
    Noop,
    /// The membership changed.
    Membership,
    /// The session was opened.
    Opened(OpId),
    /// A stale or duplicate request to open a session was ignored.
    OpenIgnored(OpId),
    /// The key was written and now has this version.
    Written {
        op: OpId,
        stamp: u64,
        key: u8,
        version: u64,
    },
    /// The operation had already been applied.
    Duplicate(OpId),
    /// The operation is older than the deduplication window or belongs to a closed session, and is not applied.
    Unknown(OpId),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Session {
    incarnation: u64,
    boot: u64,
    /// Set when the member is removed. The session entry is kept, so that a delayed operation finds the session closed.
    closed: bool,
    /// Start of the deduplication window: operations with a lower counter are no longer applied.
    low: u64,
    /// Bit i is set if the operation with sequence number `low + i` was applied.
    seen: u64,
}

/// The replicated state machine of one simulated node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct StateMachine {
    /// Last entry applied.
    pub(crate) applied: LogPosition,
    /// Running hash of the checksums of all applied entries. An entry that is duplicated, skipped or reordered changes
    /// it permanently.
    pub(crate) digest: u64,
    /// Version of each key, which is its number of writes.
    pub(crate) versions: [u64; KEYS_MAX],
    sessions: BTreeMap<u64, Session>,
    /// The membership at `applied`.
    pub(crate) configuration: Arc<Configuration>,
}

impl StateMachine {
    /// Applies the next entry.
    pub(crate) fn apply(&mut self, entry: &Entry, bug: Option<SimBug>) -> ApplyOutcome {
        self.applied = LogPosition {
            id: entry.id,
            checksum: entry.checksum,
        };
        self.digest = (self.digest ^ u64::from(entry.checksum.0))
            .wrapping_mul(0x9E37_79B9_7F4A_7C15)
            .rotate_left(23);
        match entry.kind {
            EntryKind::Noop => ApplyOutcome::Noop,
            EntryKind::Configuration => self.apply_configuration(&entry.payload),
            EntryKind::Command => match Command::decode(&entry.payload) {
                Some(Command::Open(op)) => self.open_session(op),
                Some(Command::Put { op, stamp, key }) => self.put(op, stamp, key, bug),
                None => ApplyOutcome::Noop,
            },
        }
    }

    fn apply_configuration(&mut self, payload: &[u8]) -> ApplyOutcome {
        self.configuration = Arc::new(decode_configuration(payload));
        let members = &self.configuration.members;
        for (node, session) in &mut self.sessions {
            let member = members.get(&raft::NodeId(*node));
            if member.is_none_or(|member| member.incarnation.0 != session.incarnation) {
                session.closed = true;
            }
        }
        ApplyOutcome::Membership
    }

    fn open_session(&mut self, op: OpId) -> ApplyOutcome {
        let session = self.sessions.entry(op.node).or_default();
        if (op.incarnation, op.boot) <= (session.incarnation, session.boot) {
            return ApplyOutcome::OpenIgnored(op);
        }
        *session = Session {
            incarnation: op.incarnation,
            boot: op.boot,
            closed: false,
            low: 0,
            seen: 0,
        };
        ApplyOutcome::Opened(op)
    }

    fn put(&mut self, op: OpId, stamp: u64, key: u8, bug: Option<SimBug>) -> ApplyOutcome {
        if bug == Some(SimBug::NoDedup) {
            return self.write(op, stamp, key);
        }
        let Some(session) = self.sessions.get_mut(&op.node) else {
            return ApplyOutcome::Unknown(op);
        };
        let current = (session.incarnation, session.boot) == (op.incarnation, op.boot) && !session.closed;
        if !current || op.counter < session.low {
            if bug == Some(SimBug::DedupByHighest) && current {
                return ApplyOutcome::Duplicate(op);
            }
            return ApplyOutcome::Unknown(op);
        }
        if op.counter >= session.low + SESSION_WINDOW_SIZE {
            let low = op.counter + 1 - SESSION_WINDOW_SIZE;
            session.seen = session.seen.checked_shr((low - session.low) as u32).unwrap_or(0);
            session.low = low;
        }
        let bit = 1u64 << (op.counter - session.low);
        if session.seen & bit != 0 {
            return ApplyOutcome::Duplicate(op);
        }
        session.seen |= bit;
        if bug == Some(SimBug::DedupByHighest) {
            session.seen = 0;
            session.low = op.counter + 1;
        }
        self.write(op, stamp, key)
    }

    fn write(&mut self, op: OpId, stamp: u64, key: u8) -> ApplyOutcome {
        let version = &mut self.versions[usize::from(key) % KEYS_MAX];
        *version += 1;
        ApplyOutcome::Written {
            op,
            stamp,
            key,
            version: *version,
        }
    }

    /// Encodes the state as snapshot data. The membership is stored in the snapshot header.
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Vec::with_capacity(256);
        let id = self.applied.id;
        for field in [
            id.term.0,
            id.index.0,
            u64::from(self.applied.checksum.0),
            self.digest,
        ] {
            out.extend_from_slice(&field.to_le_bytes());
        }
        for version in self.versions {
            out.extend_from_slice(&version.to_le_bytes());
        }
        for (node, session) in &self.sessions {
            let closed = u64::from(session.closed);
            for field in [
                *node,
                session.incarnation,
                session.boot,
                closed,
                session.low,
                session.seen,
            ] {
                out.extend_from_slice(&field.to_le_bytes());
            }
        }
        Bytes::from(out)
    }

    /// The inverse of [`StateMachine::encode`].
    pub(crate) fn decode(bytes: &[u8], configuration: &Configuration) -> StateMachine {
        let mut words = bytes
            .chunks_exact(8)
            .map(|word| u64::from_le_bytes(word.try_into().expect("8 bytes")));
        let mut next = || words.next();
        let mut machine = StateMachine {
            configuration: Arc::new(configuration.clone()),
            ..StateMachine::default()
        };
        let mut head = || next().expect("the head of a snapshot");
        machine.applied.id = EntryId {
            term: raft::Term(head()),
            index: raft::Index(head()),
        };
        machine.applied.checksum = Checksum(head() as u32);
        machine.digest = head();
        for version in &mut machine.versions {
            *version = head();
        }
        while let Some(node) = next() {
            let mut field = || next().expect("a whole session");
            let (incarnation, boot, closed) = (field(), field(), field() == 1);
            let session = Session {
                incarnation,
                boot,
                closed,
                low: field(),
                seen: field(),
            };
            machine.sessions.insert(node, session);
        }
        machine
    }
}

/// Decodes the membership in an entry. The Raft core encoded it, so decoding cannot fail.
pub(crate) fn decode_configuration(payload: &[u8]) -> Configuration {
    Configuration::decode(payload).expect("a configuration entry holds a configuration")
}
