//! Deduplication sessions and operation IDs: an operation that is proposed several times under one ID is applied once.
//!
//! A proposer that forwards an operation may get no response, because the leader failed or was unreachable. It then
//! retries, and both copies may end up in the log. So for each node, the state records its current session, which
//! operations of that session were applied, and their outcomes.
//!
//! This data is bounded:
//! - Each command carries the proposer's *low watermark*: all operations below it have completed and are never retried.
//!   Their outcomes are discarded, and a late copy of such an operation is *not applied*.
//! - The outcomes of at most [`DEDUP_WINDOW`] operations per session are retained in any case. The proposer has fewer
//!   operations in flight.
//! - A restarted node opens a new session, which closes its previous one. Operations of a closed session are never
//!   applied, so copies that were in transit during the restart have no effect.
//! - Removing a member closes its session.
//!
//! An operation rejected for one of these reasons gets the outcome *unknown*, because an earlier copy may have been
//! applied.
//!
//! Sessions and outcomes are stored in two tables, and are written in the same batch as the effects of the commands.
//! Outcomes are stored in blocks of [`OUTCOME_BLOCK_SIZE`] counters: one row per block instead of one per operation.
//! The contents of a block depend only on the session, not on how the log was split into batches.

use std::collections::{BTreeMap, BTreeSet};

use raft::{Boot, Configuration, Incarnation, NodeId};

use super::outcome::Outcome;
use crate::injected_bugs::{self, ServerBug};
use crate::model::OperationId;

/// Maximum number of operations per deduplication session whose outcomes are retained. Part of the Raft log
/// format, as are the limits in `state.rs`.
pub const DEDUP_WINDOW: u64 = 65_536;

/// Number of operations whose outcomes share a row. Part of the Raft log format.
pub(super) const OUTCOME_BLOCK_SIZE: u64 = 64;

/// The result of checking whether a command is a duplicate, based on its operation ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DedupResult {
    /// Not seen before: apply the command and [`Sessions::record_outcome`] its outcome.
    Fresh,
    /// Already applied with this outcome; must not be applied again.
    Repeated(Outcome),
    /// The operation must not be applied, and it is not known whether an earlier attempt was applied:
    /// [`Outcome::Unknown`].
    Unknown,
}

/// The newest deduplication session of each node that has ever opened one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Sessions {
    nodes: BTreeMap<NodeId, Session>,
    /// Changes not yet written to the tables, collected until [`Sessions::take_dirty_rows`].
    changes: DirtyRows,
}

/// The deduplication state for one process lifetime of a proposing node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Session {
    pub(super) incarnation: Incarnation,
    pub(super) boot: Boot,
    /// The node was removed, so no operation of this deduplication session is applied any more. The closed
    /// session is kept: otherwise a late duplicate of its `OpenSession` command could open it again.
    pub(super) closed: bool,
    /// Operations with a lower counter are never applied. At least 1, because counter 0 identifies the deduplication
    /// session itself.
    pub(super) low_watermark: u64,
    /// Outcomes of the applied operations at or above the low watermark, by operation counter.
    pub(super) outcomes: BTreeMap<u64, Outcome>,
}

/// The deduplication rows that must be rewritten. Their contents are read from the sessions when they are
/// written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct DirtyRows {
    /// Nodes whose deduplication session row has changed.
    pub(super) sessions: BTreeSet<NodeId>,
    /// Blocks of outcomes that have changed.
    pub(super) blocks: BTreeSet<(NodeId, u64)>,
}

impl Sessions {
    /// Adds a deduplication session that was loaded from the tables.
    pub(super) fn restore(&mut self, node: NodeId, session: Session) {
        self.nodes.insert(node, session);
    }

    /// Adds a stored outcome while loading. Its deduplication session must have been added before; returns
    /// false otherwise.
    pub(super) fn restore_outcome(&mut self, node: NodeId, counter: u64, outcome: Outcome) -> bool {
        let session = self.nodes.get_mut(&node);
        session.is_some_and(|session| session.outcomes.insert(counter, outcome).is_none())
    }

    /// The newest deduplication session of a node.
    pub(super) fn get(&self, node: NodeId) -> Option<&Session> {
        self.nodes.get(&node)
    }

    /// Opens the deduplication session of this operation if it is newer than the node's current session, which it
    /// closes. A repeated or older `OpenSession` changes nothing.
    ///
    /// `members` is the current membership. A node that is not a member with this incarnation cannot open a session:
    /// otherwise a late duplicate of the command would give a removed node a session again.
    pub(super) fn open(&mut self, operation: OperationId, members: Option<&Configuration>) {
        let OperationId {
            node,
            incarnation,
            boot,
            ..
        } = operation;
        let is_member = members.is_none_or(|members| {
            members
                .members
                .get(&node)
                .is_some_and(|member| member.incarnation == incarnation)
        });
        let is_newer = self.nodes.get(&node).is_none_or(|present| {
            if present.incarnation == incarnation {
                boot > present.boot
            } else {
                // Incarnation IDs are random numbers and cannot be ordered by value. Their order follows from the log:
                // a node can join with another incarnation only after the earlier one was removed.
                present.closed || incarnation > present.incarnation
            }
        });
        if is_member && is_newer {
            self.discard_outcomes(node);
            let outcomes = BTreeMap::new();
            self.nodes.insert(
                node,
                Session {
                    incarnation,
                    boot,
                    closed: false,
                    low_watermark: 1,
                    outcomes,
                },
            );
            self.changes.sessions.insert(node);
        }
    }

    /// Closes the deduplication sessions of all nodes that are no longer members.
    pub(super) fn close_non_member_sessions(&mut self, members: &Configuration) {
        let is_stranger = |node: &NodeId, session: &Session| {
            let member = members.members.get(node);
            !session.closed && member.is_none_or(|member| member.incarnation != session.incarnation)
        };
        let strangers: Vec<NodeId> = self
            .nodes
            .iter()
            .filter(|(node, session)| is_stranger(node, session))
            .map(|(node, _)| *node)
            .collect();
        for node in strangers {
            self.discard_outcomes(node);
            if let Some(session) = self.nodes.get_mut(&node) {
                session.closed = true;
            }
            self.changes.sessions.insert(node);
        }
    }

    /// Checks whether an operation is a duplicate, and advances the deduplication session's low watermark.
    pub(super) fn check_duplicate(&mut self, operation: OperationId, low_watermark: u64) -> DedupResult {
        let Some(session) = self.nodes.get_mut(&operation.node) else {
            return DedupResult::Unknown;
        };
        let current = (session.incarnation, session.boot) == (operation.incarnation, operation.boot);
        if !current || session.closed {
            return DedupResult::Unknown;
        }
        // Clamp the low watermark: it cannot exceed the operation's own counter, or trail it by more than the
        // deduplication window.
        let counter = operation.counter;
        let window_start = counter.saturating_sub(DEDUP_WINDOW - 1);
        let low_watermark = low_watermark.min(counter).max(window_start);
        self.raise_watermark(operation.node, low_watermark);
        let Some(session) = self.nodes.get(&operation.node) else {
            return DedupResult::Unknown;
        };
        if counter < session.low_watermark {
            return DedupResult::Unknown;
        }
        match session.outcomes.get(&counter) {
            Some(outcome) if !injected_bugs::is_enabled(ServerBug::DoubleApply) => {
                DedupResult::Repeated(*outcome)
            }
            Some(_) | None => DedupResult::Fresh,
        }
    }

    /// Stores the outcome of an operation for which [`Sessions::check_duplicate`] returned [`DedupResult::Fresh`].
    pub(super) fn record_outcome(&mut self, operation: OperationId, outcome: Outcome) {
        let Some(session) = self.nodes.get_mut(&operation.node) else {
            return;
        };
        let before = session.outcomes.insert(operation.counter, outcome);
        assert!(
            before.is_none() || injected_bugs::is_enabled(ServerBug::DoubleApply),
            "operation {operation:?} was applied twice"
        );
        self.changes
            .blocks
            .insert((operation.node, operation.counter / OUTCOME_BLOCK_SIZE));
    }

    /// Returns the rows that must be written to bring the tables up to date.
    pub(super) fn take_dirty_rows(&mut self) -> DirtyRows {
        std::mem::take(&mut self.changes)
    }

    fn raise_watermark(&mut self, node: NodeId, low_watermark: u64) {
        let Some(session) = self.nodes.get_mut(&node) else {
            return;
        };
        if low_watermark <= session.low_watermark {
            return;
        }
        let kept = session.outcomes.split_off(&low_watermark);
        for counter in session.outcomes.keys() {
            self.changes.blocks.insert((node, counter / OUTCOME_BLOCK_SIZE));
        }
        session.outcomes = kept;
        session.low_watermark = low_watermark;
        self.changes.sessions.insert(node);
    }

    fn discard_outcomes(&mut self, node: NodeId) {
        let Some(session) = self.nodes.get_mut(&node) else {
            return;
        };
        for counter in std::mem::take(&mut session.outcomes).into_keys() {
            self.changes.blocks.insert((node, counter / OUTCOME_BLOCK_SIZE));
        }
    }
}

impl Session {
    pub(super) fn outcomes_in_block(&self, block: u64) -> impl Iterator<Item = (u64, Outcome)> {
        let first = block * OUTCOME_BLOCK_SIZE;
        self.outcomes
            .range(first..=first + (OUTCOME_BLOCK_SIZE - 1))
            .map(|(counter, outcome)| (*counter, *outcome))
    }
}

#[cfg(test)]
mod tests;
