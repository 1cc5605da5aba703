//! Decides when a member with a corrupt LSM table repairs itself. It then restarts within its process, quarantines the
//! corrupt database, and restores its data from its log or from the leader.
//!
//! During the repair it may not count towards the majority. Members therefore repair one at a time, lowest ID first,
//! and only while the others form a majority without them. The leader must have intact tables, because it sends them.

use std::sync::Arc;
use std::time::Duration;

use raft::{Configuration, NodeId};
use tokio::sync::watch;

use crate::service::cluster::Cluster;
use crate::service::cluster::members::{MemberDiskStatus, MemberRole, MemberState};
use domain::state::Reader;
use engine::clock;
use engine::consensus::Handle;

/// Interval at which a member with a corrupt table checks whether it may start its repair.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Number of consecutive checks that must allow a repair, so that two members that detect corruption at the same time
/// notice each other's state before either starts.
const CONSECUTIVE_CHECKS_MIN: u32 = 2;

/// Number of consecutive checks that must allow a repair while a voter is unresponsive. That voter may be restarting
/// for its own repair.
const CONSECUTIVE_CHECKS_MIN_IF_UNRESPONSIVE: u32 = 15;

/// Timeout for a leader with a corrupt table to transfer leadership.
const LEADER_TRANSFER_TIMEOUT: Duration = Duration::from_secs(3);

/// The next action of a member with a corrupt table.
#[derive(Debug, PartialEq, Eq)]
enum RepairStep {
    Wait,
    /// The leader transfers leadership to this member.
    TransferLeadership(NodeId),
    /// Repair the corrupt tables, once this many consecutive checks have allowed it.
    Repair(u32),
}

/// Sets `is_due` when this node must repair its corrupt tables. Runs until its task is stopped.
pub(crate) async fn watch_for_corruption(
    cluster: Arc<Cluster>,
    handle: Handle,
    reader: Arc<Reader>,
    is_due: watch::Sender<bool>,
) {
    let mut looks = 0;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let status = handle.status();
        let members = if reader
            .table_verifier()
            .latest_report()
            .corruption_messages()
            .is_empty()
        {
            Vec::new()
        } else {
            cluster.members().await
        };
        looks = match next_repair_step(&members, status.identity.id, &status.raft.configuration) {
            RepairStep::Wait => 0,
            RepairStep::TransferLeadership(to) => {
                if let Err(refusal) = handle
                    .transfer(Some(to), clock::now() + LEADER_TRANSFER_TIMEOUT)
                    .await
                {
                    tracing::warn!(%refusal, "this leader has a corrupt database table and failed to transfer \
                        leadership; retrying");
                }
                0
            }
            RepairStep::Repair(after) if looks + 1 < after => looks + 1,
            RepairStep::Repair(_) => {
                is_due.send_replace(true);
                return;
            }
        };
    }
}

/// Whether the volume has space for a snapshot and the new tables, in addition to the corrupt tables, which stay in
/// `aside/`.
fn has_space_for_repair(member: &MemberState) -> bool {
    member.space == MemberDiskStatus::Ample && member.free_bytes >= 3 * member.stored_bytes
}

fn next_repair_step(members: &[MemberState], here: NodeId, voters: &Configuration) -> RepairStep {
    let counts = |member: &MemberState| member.folder.as_ref().is_some_and(|dir| dir.counts);
    let is_damaged = |member: &MemberState| member.folder.as_ref().is_some_and(|dir| !dir.damage.is_empty());
    let others = || members.iter().filter(|member| member.id != here.0);
    let other_voters = || others().filter(|member| voters.is_voter(NodeId(member.id)));
    let are_majority = voters.has_quorum(|id| others().any(|member| member.id == id.0 && counts(member)));
    let is_any_catching_up = other_voters().any(|member| member.is_reachable && !counts(member));
    let leader = members
        .iter()
        .filter(|member| member.role == MemberRole::Leader)
        .max_by_key(|member| member.term);
    let Some(leader) = leader else {
        return RepairStep::Wait;
    };
    // The leader transfers leadership even if the other members are not a majority: a new member needs a
    // leader with intact tables.
    if leader.id == here.0 {
        let intact = other_voters().find(|member| counts(member) && !is_damaged(member));
        return intact.map_or(RepairStep::Wait, |member| {
            RepairStep::TransferLeadership(NodeId(member.id))
        });
    }
    let is_next = !others().any(|member| is_damaged(member) && member.id < here.0);
    let has_room = members
        .iter()
        .any(|member| member.id == here.0 && has_space_for_repair(member));
    if !has_room || !are_majority || is_any_catching_up || is_damaged(leader) || !is_next {
        return RepairStep::Wait;
    }
    let is_any_silent = other_voters().any(|member| !member.is_reachable);
    RepairStep::Repair(if is_any_silent {
        CONSECUTIVE_CHECKS_MIN_IF_UNRESPONSIVE
    } else {
        CONSECUTIVE_CHECKS_MIN
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::service::cluster::members::DataDirState;

    /// Returns the repair step for a cluster described by one letter per member, starting at node 1: `i` intact, `d`
    /// damaged, `f` damaged with a full disk, `c` catching up, `s` silent (unresponsive). The leader's letter is upper
    /// case.
    fn repair_step_for_cluster(letters: &str, here: u64) -> RepairStep {
        let member = |(id, letter): (u64, char)| MemberState {
            id,
            is_reachable: letter != 's',
            space: if letter == 'f' {
                MemberDiskStatus::Low
            } else {
                MemberDiskStatus::Ample
            },
            role: if letter.is_uppercase() {
                MemberRole::Leader
            } else {
                MemberRole::Follower
            },
            folder: (letter != 's').then(|| DataDirState {
                counts: letter != 'c',
                damage: Vec::from_iter(matches!(letter, 'd' | 'D' | 'f').then(String::new)),
            }),
            ..MemberState::default()
        };
        let members: Vec<MemberState> = (1..).zip(letters.chars()).map(member).collect();
        let voters = Configuration {
            voters: members.iter().map(|member| NodeId(member.id)).collect(),
            ..Configuration::default()
        };
        next_repair_step(&members, NodeId(here), &voters)
    }

    #[test]
    fn repair_requires_quorum_without_this_node_and_intact_leader() {
        assert_eq!(
            repair_step_for_cluster("Idi", 2),
            RepairStep::Repair(CONSECUTIVE_CHECKS_MIN)
        );
        for letters in ["Ifi", "Ids", "Idc", "Ddi", "idi", "Id"] {
            assert_eq!(repair_step_for_cluster(letters, 2), RepairStep::Wait, "{letters}");
        }
        assert_eq!(repair_step_for_cluster("D", 1), RepairStep::Wait);
        assert_eq!(
            repair_step_for_cluster("Ddi", 1),
            RepairStep::TransferLeadership(NodeId(3))
        );
        assert_eq!(
            repair_step_for_cluster("Di", 1),
            RepairStep::TransferLeadership(NodeId(2))
        );
        assert_eq!(repair_step_for_cluster("Ddd", 1), RepairStep::Wait);
    }

    #[test]
    fn members_repair_one_at_a_time() {
        assert_eq!(
            repair_step_for_cluster("Iddii", 2),
            RepairStep::Repair(CONSECUTIVE_CHECKS_MIN)
        );
        assert_eq!(repair_step_for_cluster("Iddii", 3), RepairStep::Wait);
        assert_eq!(
            repair_step_for_cluster("Isdii", 3),
            RepairStep::Repair(CONSECUTIVE_CHECKS_MIN_IF_UNRESPONSIVE)
        );
        assert_eq!(repair_step_for_cluster("Icdii", 3), RepairStep::Wait);
    }
}
