//! Discards the oldest config history while writes are rejected because data volumes are nearly full. Even
//! deleting a config frees no space until its content has left the history.
//!
//! This is the last resort. Each node first compacts its tables and its log, and then reports how much space it still
//! needs. The leader only acts if the history is large enough to free enough space on itself and a majority, and
//! removes no more than that.

use std::sync::Arc;
use std::time::Duration;

use raft::{Configuration, DiskSpaceLevel, NodeId};

use super::retention;
use crate::server::run_blocking;
use crate::service::cluster::Cluster;
use crate::service::cluster::members::{MemberDiskStatus, MemberState};
use domain::state::Reader;
use engine::consensus::Handle;

/// Interval between free space checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Number of consecutive checks that must find too little disk space before history is deleted. In that time
/// each node has compacted its log twice.
const CONSECUTIVE_CHECKS_MIN: u32 = 5;

/// Retry delay after the config history turned out to be too small to free enough space. It is long because measuring
/// the history reads all tables.
const INSUFFICIENT_HISTORY_RETRY_DELAY: Duration = Duration::from_secs(30);

/// Deletes the oldest config history when disk space runs out, until its task is stopped.
pub(crate) async fn run(cluster: Arc<Cluster>, handle: Handle, reader: Arc<Reader>) {
    // A member's disk space report only counts if it was made at or after the log index `known_index`.
    let mut looks = 0;
    let mut known_index = 1;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let status = handle.status();
        let has_room = |id| {
            status
                .raft
                .peers
                .iter()
                .all(|peer| peer.id != id || peer.space == DiskSpaceLevel::Ample)
        };
        let is_low = status.space == DiskSpaceLevel::Low || !status.raft.configuration.has_quorum(has_room);
        let can_act = status.leads()
            && status.space != DiskSpaceLevel::Critical
            && !reader.table_verifier().has_corrupt_state_file();
        looks = if is_low && can_act { looks + 1 } else { 0 };
        if looks <= CONSECUTIVE_CHECKS_MIN {
            continue;
        }
        let members = cluster.members().await;
        let excess = bytes_to_reclaim(
            &members,
            status.identity.id,
            &status.raft.configuration,
            known_index,
        );
        let Some(bytes) = excess.filter(|bytes| *bytes > 0) else {
            continue;
        };
        match remove_oldest_history(&handle, &reader, bytes).await {
            Ok(0) => {
                tokio::time::sleep(INSUFFICIENT_HISTORY_RETRY_DELAY).await;
                continue;
            }
            Ok(rows) => tracing::warn!(
                rows,
                "the data volume is nearly full; deleted the oldest config history entries"
            ),
            Err(error) => tracing::warn!(%error, "failed to delete config history; retrying"),
        }
        known_index = handle.applied().0;
    }
}

async fn remove_oldest_history(handle: &Handle, reader: &Arc<Reader>, bytes: u64) -> anyhow::Result<u64> {
    let reader = Arc::clone(reader);
    match run_blocking(move || reader.estimate_history_trim(bytes)).await?? {
        Some(oldest) => retention::remove_history(handle, oldest.before_ms, oldest.rows, None).await,
        None => Ok(0),
    }
}

/// The minimum size of config history rows to remove so that the leader and a majority have enough free
/// space. `None` while that is unknown.
fn bytes_to_reclaim(
    members: &[MemberState],
    leader: NodeId,
    voters: &Configuration,
    known_index: u64,
) -> Option<u64> {
    let of_member = |id: NodeId| {
        let member = members.iter().find(|member| member.id == id.0)?;
        let dir = member
            .folder
            .as_ref()
            .filter(|dir| dir.excess_index >= known_index);
        match member.space {
            MemberDiskStatus::Ample => Some(0),
            MemberDiskStatus::Low => dir.map(|dir| dir.excess_bytes),
            MemberDiskStatus::Critical | MemberDiskStatus::Unknown => None,
        }
    };
    let own = of_member(leader)?;
    let sizes = members.iter().filter_map(|member| of_member(NodeId(member.id)));
    let is_enough =
        |size: &u64| *size >= own && voters.has_quorum(|id| of_member(id).is_some_and(|it| it <= *size));
    sizes.filter(is_enough).min()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::service::cluster::members::DataDirState;
    use MemberDiskStatus::{Ample, Critical, Low, Unknown};

    #[test]
    fn reclaims_minimum_bytes_for_leader_and_majority() {
        let voters = Configuration {
            voters: [1, 2, 3].map(NodeId).into(),
            ..Configuration::default()
        };
        let excess = |states: [(MemberDiskStatus, u64, u64); 3]| {
            let member = |(id, (space, excess_bytes, excess_index)): (u64, (MemberDiskStatus, u64, u64))| {
                MemberState {
                    id,
                    space,
                    folder: Some(DataDirState {
                        excess_bytes,
                        excess_index,
                        ..DataDirState::default()
                    }),
                    ..MemberState::default()
                }
            };
            let members: Vec<MemberState> = (1..).zip(states).map(member).collect();
            bytes_to_reclaim(&members, NodeId(1), &voters, 10)
        };
        assert_eq!(excess([(Ample, 0, 0), (Low, 50, 10), (Low, 900, 10)]), Some(50));
        assert_eq!(excess([(Low, 70, 10), (Ample, 0, 0), (Ample, 0, 0)]), Some(70));
        assert_eq!(
            excess([(Low, 0, 10), (Low, 0, 10), (Low, 900, 10)]),
            Some(0),
            "merges are enough"
        );
        assert_eq!(
            excess([(Low, 70, 9), (Ample, 0, 0), (Ample, 0, 0)]),
            None,
            "an outdated report"
        );
        assert_eq!(excess([(Ample, 0, 0), (Critical, 5, 10), (Unknown, 0, 0)]), None);
    }
}
