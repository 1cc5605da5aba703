//! Handles membership changes requested by other nodes and by commands: joins, removals and leadership transfers.

use std::time::Duration;

use raft::{Change, EntryId, Member, NodeId, RejectionReason};

use super::{AttachedRaftCore, PeerHandler};
use domain::model::address::is_loopback;
use engine::clock;
use engine::cluster::{CallRejectionReason, CallReply, MembershipChange, PeerIdentity};
use engine::consensus::{Handle, NodeStatus};

/// Timeout for applying a membership change. When it expires, the result is unknown.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);

/// Delay before the liveness of members is checked. It is longer than the time for which the Raft core treats an
/// unresponsive member as active (an election timeout, 0.5 s).
const LIVENESS_SETTLE_DELAY: Duration = Duration::from_millis(700);

/// Timeout for transferring leadership. The Raft core gives up after an election timeout (0.5 s), and the
/// transfer can be requested again.
const LEADER_TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);

impl PeerHandler {
    pub(super) async fn transfer_leadership(&self, handle: &Handle, to: Option<NodeId>) -> CallReply {
        let status = handle.status();
        if status.leads() && to == Some(status.identity.id) {
            return self.membership_changed_reply(handle, None);
        }
        match handle.transfer(to, clock::now() + LEADER_TRANSFER_TIMEOUT).await {
            Ok(()) => self.membership_changed_reply(handle, None),
            Err(rejection) => rejection_reply(handle, rejection),
        }
    }

    pub(super) async fn join(&self, handle: &Handle, from: &PeerIdentity, member: Member) -> CallReply {
        let status = handle.status();
        if !status.leads() {
            return not_leader_reply(&status);
        }
        if let Some(sentence) = self.loopback_address_rejection(&status, from, &member) {
            let own = status.raft.configuration.members.get(&status.identity.id);
            if own.is_some_and(|own| own.address != self.local.get().address) {
                return CallReply::rejection(
                    CallRejectionReason::Unavailable,
                    "the leader is changing its address: try again",
                );
            }
            return CallReply::rejection(CallRejectionReason::NotAllowed, sentence);
        }
        let change = match status.raft.configuration.members.get(&member.id) {
            // The member may have been added by a change that is not committed yet, and the joining node does not retry
            // after a success response. So propose the change anyway: the Raft core returns the pending change, and the
            // response waits for its commit.
            Some(known) if *known == member => Change::Add(member),
            Some(known) if known.incarnation == member.incarnation => Change::Readdress(member),
            Some(_) if membership_includes_change(&status, &Change::Remove(member.id)) => {
                return rejection_reply(handle, RejectionReason::ChangeInProgress);
            }
            Some(_) => {
                let id = member.id;
                return CallReply::rejection(
                    CallRejectionReason::Core(RejectionReason::OtherIncarnation(id)),
                    format!(
                        "node {id} is already a member, with a different data directory: if that node no longer \
                         exists, run `rnacos cluster remove {id}` on a member and restart this node; if it still \
                         exists, set a different RNACOS_RAFT_NODE_ID on this node"
                    ),
                );
            }
            None => Change::Add(member),
        };
        self.change_membership(handle, change).await
    }

    /// Rejects a member on another machine if this node's own address is 127.0.0.1, because that member could not
    /// connect to it.
    fn loopback_address_rejection(
        &self,
        status: &NodeStatus,
        from: &PeerIdentity,
        member: &Member,
    ) -> Option<String> {
        let elsewhere = !from.remote.ip().to_canonical().is_loopback();
        let loopback = status
            .raft
            .configuration
            .members
            .values()
            .find(|known| is_loopback(&known.address));
        match loopback {
            Some(known) if elsewhere => Some(format!(
                "node {} of this cluster has the address {}, which is not reachable from other hosts: set its \
                 RNACOS_RAFT_NODE_ADDR to an address that all nodes can reach, restart it, then let node {} join",
                known.id, known.address, member.id
            )),
            _ if elsewhere && is_loopback(&member.address) => Some(loopback_address_message(member)),
            _ => None,
        }
    }

    /// Proposes a membership change and responds once it is committed.
    pub(super) async fn change_membership(&self, handle: &Handle, change: Change) -> CallReply {
        if matches!(change, Change::Remove(_)) && handle.status().leads() {
            // After this delay, members that count as active have responded since the request arrived. Otherwise a
            // member that has just failed could still be counted.
            tokio::time::sleep(LIVENESS_SETTLE_DELAY).await;
        }
        let status = handle.status();
        if !status.leads() {
            return not_leader_reply(&status);
        }
        let objection = match &change {
            Change::Remove(id) => quorum_loss_reason(&status, *id),
            Change::Readdress(member) => unreachable_address_reason(&status, member),
            Change::Add(_) => None,
        };
        if let Some(sentence) = objection {
            return CallReply::rejection(CallRejectionReason::NotAllowed, sentence);
        }

        let at = match handle.change(change.clone()).await {
            Ok(at) => at,
            Err(rejection) => return rejection_reply(handle, rejection),
        };
        let applied = handle.wait_applied(at.index, clock::now() + CHANGE_TIMEOUT).await;
        let obstacle = match applied {
            // The applied entry is the proposed change only if this node is still the leader in the entry's term, or
            // the change predates its term. Otherwise another leader may have overwritten that index. Because this node
            // may have lost and regained leadership, also check that the membership contains the change.
            Ok(())
                if is_leader_since_entry(&handle.status(), at)
                    && membership_includes_change(&handle.status(), &change) =>
            {
                return self.membership_changed_reply(handle, Some(at));
            }
            Ok(()) => "the leader has changed".to_owned(),
            Err(error) => error.to_string(),
        };
        CallReply::rejection(
            CallRejectionReason::Unavailable,
            format!("the membership change was started, but its outcome is unknown ({obstacle}): try again"),
        )
    }

    fn membership_changed_reply(&self, handle: &Handle, at: Option<EntryId>) -> CallReply {
        CallReply::Done(MembershipChange {
            at,
            cluster_id: self.local.get().cluster_id,
            configuration: handle.status().raft.configuration.clone(),
        })
    }
}

/// Checks that can reject a node's request to join the cluster.
impl AttachedRaftCore {
    /// A joining node gets all data, the password hashes and the secret that signs tokens. Without a cluster token, any
    /// user of this machine can start one. So a token is needed if logins are required, and to extend a single node that
    /// has an administrator.
    pub(super) fn missing_token_rejection(&self, member: &Member) -> Option<String> {
        let status = self.handle.status();
        let members = &status.raft.configuration.members;
        if self.has_token {
            return None;
        }
        let directory = self.reader.access_directory();
        let requires_logins = self.access.requires_logins() || directory.requires_authentication();
        let is_extended = members.len() == 1 && !members.contains_key(&member.id);
        (requires_logins || (is_extended && directory.has_administrator())).then(|| {
            "this node stores user credentials or requires logins, and has no cluster token, so it rejects joining nodes: set the same \
             RNACOS_CLUSTER_TOKEN on both nodes, then restart this node first and the joining node second"
                .to_owned()
        })
    }
}

pub(super) fn feature_level_rejection(level: u32, from: &PeerIdentity) -> Option<String> {
    let known = from.identity.feature_level;
    (known < level).then(|| {
        format!(
            "the cluster is at feature level {level}, but node {} supports only levels up to {known}: run the same \
             version as the members, or a newer one",
            from.identity.node_id
        )
    })
}

/// A leader that has removed itself steps down in the same term, in which no other node can have overwritten the entry.
fn is_leader_since_entry(status: &NodeStatus, at: EntryId) -> bool {
    status.raft.term == at.term || (status.leads() && status.raft.term > at.term)
}

/// Returns the reason why `member` must not get its new address: no member on another machine could connect to it.
fn unreachable_address_reason(status: &NodeStatus, member: &Member) -> Option<String> {
    let members = status.raft.configuration.members.values();
    let mut others = members.filter(|other| other.id != member.id).peekable();
    let are_all_remote = others.peek().is_some() && others.all(|other| !is_loopback(&other.address));
    (are_all_remote && is_loopback(&member.address)).then(|| loopback_address_message(member))
}

fn loopback_address_message(member: &Member) -> String {
    format!(
        "node {} advertises the address {}, which is not reachable from other hosts: set its RNACOS_RAFT_NODE_ADDR to \
         an address that all nodes can reach",
        member.id, member.address
    )
}

fn membership_includes_change(status: &NodeStatus, change: &Change) -> bool {
    let configuration = &status.raft.configuration;
    match change {
        Change::Add(member) | Change::Readdress(member) => {
            configuration.members.get(&member.id) == Some(member)
        }
        // During joint consensus, a removed member is still listed, but votes only in the old configuration.
        Change::Remove(id) => !configuration.voters.contains(id) && !configuration.is_learner(*id),
    }
}

/// Returns the reason why voter `id` must not be removed now: the remaining members would have no majority, so the
/// cluster could neither accept writes nor ever add a member again. The failed members must be removed first, while the
/// healthy ones still have a majority.
fn quorum_loss_reason(status: &NodeStatus, id: NodeId) -> Option<String> {
    let configuration = &status.raft.configuration;
    if !configuration.voters.contains(&id) {
        return None;
    }
    let is_well = |voter: NodeId| {
        voter == status.identity.id
            || status
                .raft
                .peers
                .iter()
                .any(|peer| peer.id == voter && peer.active && !peer.suspect)
    };
    let staying = configuration.voters.iter().filter(|voter| **voter != id);
    let (well, silent): (Vec<NodeId>, Vec<NodeId>) = staying.copied().partition(|voter| is_well(*voter));
    let majority = (well.len() + silent.len()) / 2 + 1;
    if well.len() >= majority || silent.is_empty() {
        // If there are no other voters, the Raft core rejects the change with its own reason.
        return None;
    }
    let silent: Vec<String> = silent.iter().map(ToString::to_string).collect();
    let silent = silent.join(", ");
    Some(format!(
        "removing node {id} would leave the cluster without a majority, because node {silent} is not responding or \
         may have lost data: restart node {silent}, or remove it first"
    ))
}

fn rejection_reply(handle: &Handle, rejection: RejectionReason) -> CallReply {
    match rejection {
        RejectionReason::NotLeader(_) | RejectionReason::NoLeader => not_leader_reply(&handle.status()),
        RejectionReason::ChangeInProgress
        | RejectionReason::TermNotCommitted
        | RejectionReason::Transferring
        | RejectionReason::Overloaded => CallReply::rejection(
            CallRejectionReason::Unavailable,
            format!("{rejection}: try again"),
        ),
        _ => CallReply::rejection(
            CallRejectionReason::Core(rejection),
            match rejection_advice(rejection) {
                Some(advice) => format!("{rejection}: {advice}"),
                None => rejection.to_string(),
            },
        ),
    }
}

/// Advice for the operator after the Raft core has permanently rejected a membership change or leadership
/// transfer.
fn rejection_advice(rejection: RejectionReason) -> Option<&'static str> {
    Some(match rejection {
        RejectionReason::LastVoter => {
            "to shut down a single-node cluster, stop the node instead of removing it"
        }
        RejectionReason::CannotLead(_) => {
            "the new leader must be a reachable voter that has caught up, has enough disk space and has not lost data; \
             see `rnacos cluster status`"
        }
        RejectionReason::UnknownMember(_) => "see `rnacos cluster status`",
        RejectionReason::AddressTaken(_) => {
            "give each node a unique RNACOS_RAFT_NODE_ADDR, or remove the other node"
        }
        RejectionReason::LowOnSpace => "free up space on the data volumes",
        RejectionReason::TooLarge => {
            "a cluster can have at most 64 members, and an address at most 512 bytes"
        }
        _ => return None,
    })
}

fn not_leader_reply(status: &NodeStatus) -> CallReply {
    let leader = status
        .leader()
        .and_then(|id| status.raft.configuration.members.get(&id))
        .cloned();
    let sentence = match &leader {
        Some(leader) => format!(
            "node {} at {} is the leader: send the request there",
            leader.id, leader.address
        ),
        None => "no leader is known: try again".to_owned(),
    };
    CallReply::rejection(CallRejectionReason::NotLeader(leader), sentence)
}

#[cfg(test)]
mod tests {
    use raft::{Boot, Identity, Incarnation};

    use super::*;

    fn member(id: u64, address: &str) -> Member {
        Member {
            id: NodeId(id),
            incarnation: Incarnation(id),
            address: address.to_owned(),
        }
    }

    #[test]
    fn leader_cannot_move_to_loopback_while_the_others_are_remote() {
        let is_rejected = |addresses: &[&str]| {
            let mut status = NodeStatus::of(Identity {
                id: NodeId(1),
                incarnation: Incarnation(1),
                boot: Boot(1),
            });
            for (id, address) in (1..).zip(addresses) {
                status
                    .raft
                    .configuration
                    .members
                    .insert(NodeId(id), member(id, address));
            }
            unreachable_address_reason(&status, &member(1, "127.0.0.1:9848")).is_some()
        };
        assert!(is_rejected(&["10.0.0.1:9848", "10.0.0.2:9848"]));
        assert!(!is_rejected(&["10.0.0.1:9848"]));
        assert!(!is_rejected(&["127.0.0.1:9849", "127.0.0.1:9850"]));
    }
}
