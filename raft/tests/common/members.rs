//! The members of test clusters.

use raft::{Configuration, Incarnation, Member, NodeId};

pub(crate) fn member(id: u64) -> Member {
    Member {
        id: NodeId(id),
        incarnation: Incarnation(id * 10),
        address: format!("n{id}:1"),
    }
}

pub(crate) fn voters(ids: &[u64]) -> Configuration {
    let mut configuration = Configuration::single_voter(member(ids[0]));
    for id in &ids[1..] {
        configuration.members.insert(NodeId(*id), member(*id));
        configuration.voters.insert(NodeId(*id));
    }
    configuration
}
