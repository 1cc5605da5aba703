//! The members among which instances are replicated.

use std::collections::BTreeSet;

use raft::{Configuration, NodeId};

/// The nodes of a cluster. Learners replicate instances like any member, but only voters form a majority.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Membership {
    pub(super) members: BTreeSet<u64>,
    /// The sets of voters. The quorum rule needs no addresses, so these are omitted.
    voters: Configuration,
}

impl Membership {
    /// Number of members, including learners; 0 while they are unknown.
    pub fn count(&self) -> usize {
        self.members.len()
    }

    /// Returns whether these nodes are a quorum, by the rule of Raft.
    pub(super) fn is_quorum(&self, is_included: impl Fn(u64) -> bool) -> bool {
        self.voters.has_quorum(|id| is_included(id.0))
    }
}

impl From<&Configuration> for Membership {
    fn from(configuration: &Configuration) -> Membership {
        Membership {
            members: configuration.members.keys().map(|id| id.0).collect(),
            voters: Configuration {
                voters: configuration.voters.clone(),
                outgoing: configuration.outgoing.clone(),
                ..Configuration::default()
            },
        }
    }
}

/// A membership in which all these nodes are voters.
impl FromIterator<u64> for Membership {
    fn from_iter<Ids: IntoIterator<Item = u64>>(ids: Ids) -> Membership {
        let members: BTreeSet<u64> = ids.into_iter().collect();
        let voters = Configuration {
            voters: members.iter().copied().map(NodeId).collect(),
            ..Configuration::default()
        };
        Membership { members, voters }
    }
}
