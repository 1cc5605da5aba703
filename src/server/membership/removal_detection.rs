//! Detects that this node was removed from the cluster.
//!
//! The entry that removes a voter is not sent to that voter (thesis §4.2.3). It receives no more messages, requests
//! votes without success, and would serve its last state forever. A node that has had no leader for a while therefore
//! queries the members it knows for their status.
//!
//! The membership reported by a leader may be uncommitted, and a later leader may undo it. So it takes two checks to
//! decide:
//!
//! 1. A leader reports a membership without this incarnation. Its term is not lower than the local one, and it has
//!    committed everything that this node knows to be committed. (The second condition excludes a leader that runs on a
//!    stale copy of its data directory.) `last` is the end of its log.
//! 2. The same leader, in the same term, has committed `last` and still does not list this incarnation.
//!
//! The membership seen in the first check is at or below `last`, so it is now committed. A committed removal is final
//! for this incarnation.

use std::fmt;
use std::time::Duration;

use raft::{Index, NodeId, RoleKind, Term};
use tokio::sync::watch;

use engine::cluster::{Call, CallReply, StatusReport, Transport};
use engine::consensus::{Handle, NodeStatus};

/// Interval between checks whether this node was removed from the cluster. An ordinary election takes less
/// time.
const CHECK_INTERVAL: Duration = Duration::from_millis(1_500);

/// Interval between removal checks for a node that has not had a leader since it started. A member hears from
/// the leader within two heartbeats after its first connection. A node that was removed while it was stopped
/// should not serve outdated data for long.
const STARTUP_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Timeout for querying one member.
const QUERY_TIMEOUT: Duration = Duration::from_secs(1);

/// This node was removed from its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Removal {
    /// ID of this node.
    node: NodeId,
    /// The leader that has reported the removal.
    reported_by: NodeId,
}

impl fmt::Display for Removal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Removal { node, reported_by } = self;
        write!(
            f,
            "node {node} was removed from the cluster (reported by leader node {reported_by}) and no longer serves \
             requests. Its data directory is unchanged; to rejoin, start the node with an empty data directory. \
             Unless it has RNACOS_RAFT_MEMBERS, also set RNACOS_RAFT_JOIN_ADDR to a member and \
             RNACOS_RAFT_AUTO_INIT=false"
        )
    }
}

/// An unconfirmed removal: a leader reported a membership without this node, which may not be committed yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct RemovalObservation {
    leader: NodeId,
    term: Term,
    last: Index,
}

/// Polls the other members until this node is found to be removed from the cluster. Reports this once through
/// `removal`.
pub(crate) async fn watch_for_removal(
    handle: Handle,
    transport: Transport,
    removal: watch::Sender<Option<Removal>>,
) {
    let mut sighting = None;
    let mut was_alone = false;
    let mut pause = STARTUP_CHECK_INTERVAL;
    loop {
        tokio::time::sleep(pause).await;
        let status = handle.status();
        if status.leader().is_some() {
            pause = CHECK_INTERVAL;
            sighting = None;
            was_alone = false;
            continue;
        }
        if !std::mem::replace(&mut was_alone, true) {
            continue;
        }
        let Some(report) = find_leader_without_this_node(&transport, &status).await else {
            sighting = None;
            continue;
        };
        let seen = RemovalObservation {
            leader: report.identity.node_id,
            term: report.status.term,
            last: report.status.last,
        };
        match sighting {
            Some(first) if confirms_removal(&first, &report) => {
                let found = Removal {
                    node: status.identity.id,
                    reported_by: seen.leader,
                };
                tracing::error!("{found}");
                removal.send_replace(Some(found));
                return;
            }
            // The same leader has not committed its log up to `last` yet, so keep the first observation of the removal
            // and check again later.
            Some(first) if (first.leader, first.term) == (seen.leader, seen.term) => {}
            _ => sighting = Some(seen),
        }
    }
}

/// The status of a leader that does not list this node, if there is one.
async fn find_leader_without_this_node(transport: &Transport, status: &NodeStatus) -> Option<StatusReport> {
    let members = status.raft.configuration.members.values();
    for member in members.filter(|member| member.id != status.identity.id) {
        let Ok(CallReply::Status(report)) = transport.call(member, &Call::Status, QUERY_TIMEOUT).await else {
            continue;
        };
        if is_leader_excluding_this_node(&report, status) {
            return Some(*report);
        }
    }
    None
}

fn is_leader_excluding_this_node(report: &StatusReport, status: &NodeStatus) -> bool {
    let own = &status.identity;
    report.status.role == RoleKind::Leader
        && report.status.term >= status.raft.term
        && report.status.committed >= status.raft.committed
        && report.status.configuration.member_incarnation(own.id) != Some(own.incarnation)
}

fn confirms_removal(first: &RemovalObservation, report: &StatusReport) -> bool {
    first.leader == report.identity.node_id
        && first.term == report.status.term
        && report.status.committed >= first.last
}
