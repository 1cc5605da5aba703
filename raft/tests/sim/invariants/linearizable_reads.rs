//! A read observes every write that was acknowledged, and every write that another read observed, before it started
//! (Herlihy and Wing 1990; Raft thesis §6.4; see `RaftBug::ReadWithoutQuorum`). With a single log and reads that wait for an index,
//! comparing key versions is enough; no search is needed.

use raft::Index;

use super::super::state_machine::KEYS_MAX;
use super::{CheckResult, Violation};

/// The newest state that any client has observed so far.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ClientObservations {
    /// Highest index of an acknowledged write or a served read.
    pub(crate) index: Index,
    /// Highest version of each key in any response.
    pub(crate) versions: [u64; KEYS_MAX],
}

impl ClientObservations {
    /// Records a key version that was returned to a client.
    pub(crate) fn observe_version(&mut self, key: u8, version: u64) {
        let known = &mut self.versions[usize::from(key)];
        *known = (*known).max(version);
    }

    /// Records a log index that a client has observed through a response.
    pub(crate) fn observe_index(&mut self, index: Index) {
        self.index = self.index.max(index);
    }
}

/// Checks that a read index is not stale. `before` is the state that clients had observed when the read started.
pub(crate) fn check_read_index(before: &ClientObservations, index: Index) -> CheckResult {
    if index >= before.index {
        return Ok(());
    }
    let text = format!(
        "a reader is given index {index} after {} was shown to a client",
        before.index
    );
    Err(Violation::new("linearizable_reads", text))
}

/// Checks that a read does not return a stale version of its key.
pub(crate) fn check_served_read(before: &ClientObservations, key: u8, version: u64) -> CheckResult {
    let known = before.versions[usize::from(key)];
    if version >= known {
        return Ok(());
    }
    let text = format!("a read of key {key} sees version {version} after {known} was shown to a client");
    Err(Violation::new("linearizable_reads", text))
}
