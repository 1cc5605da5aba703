//! Metrics of Raft and of the peer connections.

use raft::{DiskSpaceLevel, Index, RoleKind};

use engine::cluster::{LaneStatus, MessageClass, PeerConnectionStatus};
use engine::consensus::{NodeStatus, QueueLengths};
use engine::metrics::{MetricsWriter, names};

/// Number of Raft ticks per second.
const TICKS_PER_SECOND: f64 = 50.0;

/// Renders the Raft metrics. `status` may be one tick old, while the `applied` index is current. Applied entries are
/// committed and durable.
pub(crate) fn render_raft_metrics(page: &mut MetricsWriter, status: &NodeStatus, applied: Index) {
    let raft = &status.raft;
    page.add_integer(&names::RAFT_TERM, &[], raft.term.0);
    let roles = [
        (RoleKind::Leader, "leader"),
        (RoleKind::Follower, "follower"),
        (RoleKind::Learner, "learner"),
        (RoleKind::PreCandidate, "pre_candidate"),
        (RoleKind::Candidate, "candidate"),
    ];
    for (role, name) in roles {
        page.add_integer(&names::RAFT_ROLE, &[("role", name)], u64::from(raft.role == role));
    }
    page.add_integer(&names::RAFT_LEADER, &[], raft.leader.map_or(0, |id| id.0));
    page.add_integer(&names::RAFT_LAST, &[], raft.last.max(applied).0);
    page.add_integer(&names::RAFT_DURABLE, &[], raft.durable.max(applied).0);
    page.add_integer(&names::RAFT_COMMITTED, &[], raft.committed.max(applied).0);
    page.add_integer(&names::RAFT_APPLIED, &[], applied.0);
    page.add_integer(&names::RAFT_BASE, &[], raft.base.0);
    page.add_integer(&names::RAFT_UNCOMMITTED, &[], raft.uncommitted_bytes as u64);
    let members = raft.configuration.members.len();
    let voters = raft.configuration.voters.len();
    page.add_integer(&names::RAFT_MEMBERS, &[("kind", "voter")], voters as u64);
    page.add_integer(
        &names::RAFT_MEMBERS,
        &[("kind", "other")],
        members.saturating_sub(voters) as u64,
    );
    page.add_integer(&names::RAFT_SUSPECT, &[], u64::from(raft.suspicion.is_some()));
    page.add_integer(&names::RAFT_CONFLICT, &[], u64::from(raft.conflict.is_some()));
    let counts = &status.counts;
    page.add_integer(&names::RAFT_ELECTIONS, &[], counts.elections);
    page.add_integer(&names::RAFT_ELECTIONS_WON, &[], counts.elections_won);
    let leaderless = counts.leaderless_ticks as f64 / TICKS_PER_SECOND;
    page.add_float(&names::RAFT_LEADERLESS, &[], leaderless);
    page.add_integer(&names::RAFT_LEADER_CHANGES, &[], counts.leader_changes);
    page.add_integer(&names::RAFT_SNAPSHOTS, &[], counts.snapshots_installed);
    page.add_integer(&names::RAFT_SNAPSHOTS_MADE, &[], counts.snapshots_made);
    page.add_integer(&names::RAFT_SNAPSHOTS_REFUSED, &[], counts.snapshots_refused);
    render_follower_metrics(page, status);
    let space = match status.space {
        DiskSpaceLevel::Ample => 0,
        DiskSpaceLevel::Low => 1,
        DiskSpaceLevel::Critical => 2,
    };
    page.add_integer(&names::DISK_SPACE, &[], space);
    page.add_integer(&names::LOG_FAILED, &[], u64::from(status.failure.is_some()));
}

/// Renders the replication progress of each peer, as known to the leader.
fn render_follower_metrics(page: &mut MetricsWriter, status: &NodeStatus) {
    let peers = &status.raft.peers;
    let ids: Vec<String> = peers.iter().map(|peer| peer.id.to_string()).collect();
    let peers = || peers.iter().zip(&ids);
    for (peer, id) in peers() {
        page.add_integer(&names::RAFT_PEER_MATCHED, &[("peer", id)], peer.matched.0);
    }
    for (peer, id) in peers() {
        page.add_integer(&names::RAFT_PEER_INFLIGHT, &[("peer", id)], peer.inflight as u64);
    }
    for (peer, id) in peers() {
        page.add_integer(&names::RAFT_PEER_ACTIVE, &[("peer", id)], u64::from(peer.active));
    }
    for (peer, id) in peers() {
        page.add_integer(
            &names::RAFT_PEER_SNAPSHOT,
            &[("peer", id)],
            u64::from(peer.in_snapshot),
        );
    }
}

/// Renders the lengths of the input and output queues of the Raft core.
pub(crate) fn render_queue_metrics(page: &mut MetricsWriter, queues: &QueueLengths) {
    let lengths = [
        ("peer_messages", queues.messages),
        ("requests", queues.requests),
        ("completions", queues.events),
        ("log", queues.log),
        ("apply", queues.apply),
        ("load", queues.load),
    ];
    for (queue, length) in lengths {
        page.add_integer(&names::QUEUE_LENGTH, &[("queue", queue)], length as u64);
    }
    page.add_integer(&names::INBOX_BYTES, &[], queues.messages_bytes as u64);
    page.add_integer(&names::INBOX_DROPPED, &[], queues.messages_dropped);
}

/// Metrics of the peer connections. If a node ID is known with two incarnations, the newer one is shown.
pub(crate) fn render_peer_metrics(page: &mut MetricsWriter, peers: &[PeerConnectionStatus], unknown: u64) {
    let mut shown: Vec<(String, &PeerConnectionStatus)> = Vec::new();
    for peer in peers {
        let id = peer.id.to_string();
        shown.retain(|(earlier, _)| *earlier != id);
        shown.push((id, peer));
    }
    let lanes: [MessageClassMetric; 6] = [
        (&names::PEER_CONNECTED, |lane| u64::from(lane.connected)),
        (&names::PEER_QUEUE, |lane| lane.queued_bytes as u64),
        (&names::PEER_SENT_MESSAGES, |lane| lane.messages),
        (&names::PEER_SENT_BYTES, |lane| lane.bytes),
        (&names::PEER_DROPPED, |lane| lane.dropped),
        (&names::PEER_CONNECTS, |lane| lane.connects),
    ];
    for (family, value) in lanes {
        for (id, peer) in &shown {
            for lane in &peer.lanes {
                let labels = [("peer", id.as_str()), ("lane", message_class_label(lane.class))];
                page.add_integer(family, &labels, value(lane));
            }
        }
    }
    for (id, peer) in &shown {
        page.add_integer(&names::PEER_FAILED_DIALS, &[("peer", id)], peer.failed_dials);
    }
    for (id, peer) in &shown {
        let in_clear_text = u64::from(peer.uses_plaintext);
        page.add_integer(&names::PEER_CLEAR_TEXT, &[("peer", id)], in_clear_text);
    }
    page.add_integer(&names::PEER_UNKNOWN, &[], unknown);
}

/// A metric, and the function that reads it from the statistics of one message class of a peer connection.
type MessageClassMetric = (&'static names::Family, fn(&LaneStatus) -> u64);

fn message_class_label(class: MessageClass) -> &'static str {
    match class {
        MessageClass::Control => "control",
        MessageClass::Log => "log",
        MessageClass::Bulk => "bulk",
    }
}
