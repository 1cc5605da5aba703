//! Logs when the clock of this node disagrees with the cluster, and transfers the leadership if it stays wrong. A
//! leader with a wrong clock would otherwise delay scheduled releases for as long as the error lasts.

use std::sync::Arc;
use std::time::Duration;

use raft::{DiskSpaceLevel, NodeId};

use crate::service::base::failure_log::FailureLog;
use crate::service::base::wall_clock::{ClockStatus, WallClock};
use engine::clock;
use engine::consensus::Handle;

/// Interval between clock checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long the clock must be wrong before leadership is transferred.
const LEADER_TRANSFER_DELAY: Duration = Duration::from_secs(15);
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(3);

/// Monitors the clock until its task is stopped.
pub(crate) async fn monitor_clock_skew(handle: Handle, wall_clock: Arc<WallClock>) {
    let failures = FailureLog::new("transferring leadership to a node with a correct clock");
    let (mut severity, mut since) = (0, clock::now());
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let verdict = wall_clock.status();
        if verdict.severity() != severity {
            (severity, since) = (verdict.severity(), clock::now());
            log_clock_status(&verdict);
        }
        if let ClockStatus::Wrong(majority) = verdict
            && since.elapsed() >= LEADER_TRANSFER_DELAY
            && let Some(to) = choose_next_leader(&handle, &majority)
            && failures
                .record_result(handle.transfer(Some(to), clock::now() + TRANSFER_TIMEOUT).await)
                .is_some()
        {
            tracing::warn!(
                to = to.0,
                "transferred leadership because the clock of this node is wrong"
            );
        }
    }
}

/// The healthy member in `among` with the most up-to-date log, as the target of a leadership transfer. `None` unless
/// this node is the leader.
fn choose_next_leader(handle: &Handle, among: &[NodeId]) -> Option<NodeId> {
    let status = handle.status();
    let peers = status.raft.peers.iter();
    let fit = peers.filter(|peer| {
        among.contains(&peer.id) && peer.active && !peer.suspect && peer.space == DiskSpaceLevel::Ample
    });
    fit.max_by_key(|peer| peer.matched).map(|peer| peer.id)
}

fn log_clock_status(verdict: &ClockStatus) {
    match verdict {
        ClockStatus::Wrong(_) => tracing::warn!(
            "the clock of this node differs from a majority of the cluster by more than 60 s, so this node runs no \
             tasks scheduled by wall-clock time; check its time synchronization (NTP)"
        ),
        ClockStatus::Disputed => tracing::warn!(
            "the clocks of the members differ by more than 60 s and no majority agrees, so the leader uses its own \
             clock; check the time synchronization (NTP) of all nodes"
        ),
        ClockStatus::Confirmed | ClockStatus::Unconfirmed => {
            tracing::info!("the clock of this node is back in sync with the other members")
        }
    }
}
