//! Updates the membership when this node's address has changed since it joined.

use std::time::Duration;

use raft::{Change, Member};

use engine::cluster::{Call, CallRejectionReason, CallReply, Transport};
use engine::consensus::{Handle, NodeStatus};

/// Delay between attempts to update this node's address in the membership.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Timeout for one attempt to update this node's address in the membership.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// Proposes `address` as this node's address whenever the membership lists a different one. Never returns, because a
/// node that starts with an outdated log may see the correct address at first, and replicate a change to it only later.
pub(crate) async fn announce_address(handle: Handle, transport: Transport, address: String) {
    loop {
        let status = handle.status();
        let id = status.identity.id;
        let members = &status.raft.configuration.members;
        // A single node can ask nobody until it has elected itself.
        let can_ask = status.leads() || members.len() > 1;
        // A node that is not a member yet has nothing to correct: joining sets the address.
        if let Some(own) = members.get(&id)
            && can_ask
            && own.incarnation == status.identity.incarnation
            && own.address != address
        {
            let member = Member {
                address: address.clone(),
                ..own.clone()
            };
            tracing::info!(
                from = own.address,
                to = address,
                "the address of this node has changed; notifying the cluster"
            );
            if let Err(obstacle) = try_update_address(&transport, &status, member).await {
                tracing::warn!(
                    obstacle,
                    "failed to update the address of this node in the cluster; retrying"
                );
            }
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

async fn try_update_address(
    transport: &Transport,
    status: &NodeStatus,
    member: Member,
) -> Result<(), String> {
    // A leader may be a single node, which admits no joins without a cluster token.
    let call = if status.leads() {
        Call::Change(Change::Readdress(member.clone()))
    } else {
        Call::Join(member.clone())
    };
    let members = &status.raft.configuration.members;
    let leader = status.leader().and_then(|leader| members.get(&leader));
    let mut obstacle = "no other member is known".to_owned();
    for peer in leader
        .into_iter()
        .chain(members.values().filter(|peer| peer.id != member.id))
    {
        match transport.call(peer, &call, CALL_TIMEOUT).await {
            Ok(CallReply::Done(_)) => return Ok(()),
            Ok(CallReply::Refused(rejected)) => match rejected.reason {
                CallRejectionReason::NotLeader(_) | CallRejectionReason::Unavailable => {
                    obstacle = rejected.sentence
                }
                _ => return Err(rejected.sentence),
            },
            Ok(other) => obstacle = format!("unexpected response: {other:?}"),
            Err(error) => obstacle = error.to_string(),
        }
    }
    Err(obstacle)
}
