//! Memberships and their changes: joint consensus (Raft thesis §4.3) with learners (§4.2.1).

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use crate::error::RejectionReason;
use crate::types::{Incarnation, Index, NodeId};

/// A member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Member {
    /// ID of the member.
    pub id: NodeId,
    /// The member's incarnation (data directory ID). Messages from another incarnation are not from this member.
    pub incarnation: Incarnation,
    /// The member's peer address, as `host:port`.
    pub address: String,
}

/// A cluster membership. If `outgoing` is not empty, it is a joint configuration, and decisions need a majority in both
/// sets of voters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Configuration {
    /// All members by ID: voters of both sets, and learners.
    pub members: BTreeMap<NodeId, Member>,
    /// IDs of the voters; in a joint configuration, the incoming voters.
    pub voters: BTreeSet<NodeId>,
    /// IDs of the outgoing voters; empty if the configuration is not joint.
    pub outgoing: BTreeSet<NodeId>,
}

/// A requested membership change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Adds a learner, which the leader promotes after it has caught up. If the member already exists with the same
    /// incarnation and address, this succeeds without a change. With another address it is equivalent to
    /// [`Change::Readdress`].
    Add(Member),
    /// Removes a voter or learner.
    Remove(NodeId),
    /// Changes the address of a member.
    Readdress(Member),
}

/// Reason why bytes cannot be decoded as a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigurationError {
    /// The input is truncated.
    #[error("the membership configuration is truncated")]
    Short,
    /// The configuration was written by a newer version.
    #[error("unknown configuration format {0}")]
    Version(u8),
    /// The bytes are invalid, or have trailing data after the configuration.
    #[error("the membership configuration is malformed")]
    Malformed,
}

/// Maximum number of members. A change that exceeds it is rejected as too large.
pub const MEMBERS_MAX: usize = 64;
/// Maximum length of an address in bytes. A change that exceeds it is rejected as too large.
pub const ADDRESS_BYTES_MAX: usize = 512;

const ENCODING_VERSION: u8 = 1;
const FLAG_VOTER: u8 = 1;
const FLAG_OUTGOING: u8 = 2;

impl Configuration {
    /// The configuration of a new cluster with a single voter.
    pub fn single_voter(member: Member) -> Configuration {
        let id = member.id;
        Configuration {
            members: BTreeMap::from([(id, member)]),
            voters: BTreeSet::from([id]),
            outgoing: BTreeSet::new(),
        }
    }

    /// Returns whether decisions need a majority in two sets of voters.
    pub fn is_joint(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Returns whether the node is a voter in either set.
    pub fn is_voter(&self, id: NodeId) -> bool {
        self.voters.contains(&id) || self.outgoing.contains(&id)
    }

    /// Returns whether the node is a member that does not vote.
    pub fn is_learner(&self, id: NodeId) -> bool {
        self.members.contains_key(&id) && !self.is_voter(id)
    }

    /// The incarnation (data directory ID) of a member.
    pub fn member_incarnation(&self, id: NodeId) -> Option<Incarnation> {
        self.members.get(&id).map(|member| member.incarnation)
    }

    /// Returns whether the configuration has a voter and can be encoded by [`Configuration::encode`]. This is true of
    /// all configurations created by correct nodes, but not necessarily of received ones.
    pub(crate) fn is_well_formed(&self) -> bool {
        let is_known = |id: &NodeId| self.members.contains_key(id);
        let is_filed = |(id, member): (&NodeId, &Member)| {
            *id != NodeId(0) && member.id == *id && member.address.len() <= ADDRESS_BYTES_MAX
        };
        !self.voters.is_empty()
            && self.members.len() <= MEMBERS_MAX
            && self.voters.iter().chain(&self.outgoing).all(is_known)
            && self.members.iter().all(is_filed)
    }

    /// Returns the configuration after a change, or `Ok(None)` if the change has no effect. Voter changes use a joint
    /// configuration. Learner and address changes do not affect majorities, so they are made directly.
    ///
    /// # Errors
    /// The change is not possible with the current members.
    pub fn with_change(&self, change: &Change) -> Result<Option<Configuration>, RejectionReason> {
        match change {
            Change::Add(member) => match self.members.get(&member.id) {
                Some(present) if present == member => Ok(None),
                Some(_) => self.with_member(member),
                None if member.id == NodeId(0) => Err(RejectionReason::UnknownMember(member.id)),
                None if self.members.len() >= MEMBERS_MAX => Err(RejectionReason::TooLarge),
                None => self.with_member(member),
            },
            Change::Readdress(member) => match self.members.get(&member.id) {
                None => Err(RejectionReason::UnknownMember(member.id)),
                Some(present) if present == member => Ok(None),
                Some(_) => self.with_member(member),
            },
            Change::Remove(id) => self.without_member(*id).map(Some),
        }
    }

    /// A joint configuration in which the learner becomes a voter.
    pub(crate) fn with_promoted_learner(&self, learner: NodeId) -> Configuration {
        assert!(
            !self.is_joint(),
            "cannot promote a learner during joint consensus"
        );
        assert!(self.is_learner(learner), "node {learner} is not a learner");
        let mut next = self.clone();
        next.outgoing = self.voters.clone();
        next.voters.insert(learner);
        next
    }

    /// Returns the final configuration after joint consensus. Nodes that were only outgoing voters are
    /// removed.
    pub(crate) fn leave_joint(&self) -> Configuration {
        assert!(
            self.is_joint(),
            "cannot leave joint consensus: the configuration is not joint"
        );
        let mut next = self.clone();
        for id in &self.outgoing {
            if !self.voters.contains(id) {
                next.members.remove(id);
            }
        }
        next.outgoing.clear();
        next
    }

    fn with_member(&self, member: &Member) -> Result<Option<Configuration>, RejectionReason> {
        if let Some(present) = self.members.get(&member.id)
            && present.incarnation != member.incarnation
        {
            return Err(RejectionReason::OtherIncarnation(member.id));
        }
        if member.address.len() > ADDRESS_BYTES_MAX {
            return Err(RejectionReason::TooLarge);
        }
        let taken = self
            .members
            .values()
            .find(|other| other.id != member.id && other.address == member.address);
        if let Some(other) = taken {
            return Err(RejectionReason::AddressTaken(other.id));
        }
        let mut next = self.clone();
        next.members.insert(member.id, member.clone());
        Ok(Some(next))
    }

    fn without_member(&self, id: NodeId) -> Result<Configuration, RejectionReason> {
        if !self.members.contains_key(&id) {
            return Err(RejectionReason::UnknownMember(id));
        }
        let mut next = self.clone();
        if self.is_learner(id) {
            next.members.remove(&id);
            return Ok(next);
        }
        next.outgoing = self.voters.clone();
        next.voters.remove(&id);
        if next.voters.is_empty() {
            return Err(RejectionReason::LastVoter);
        }
        Ok(next)
    }

    /// Encodes a configuration for a log entry (all numbers little-endian):
    ///
    /// ```text
    /// version u8 = 1 | members u16 | per member, ascending by id:
    ///   id u64 | incarnation u64 | flags u8 (1 voter, 2 outgoing voter) | address length u16 | address
    /// ```
    ///
    /// Equal configurations have equal bytes.
    pub fn encode(&self) -> Bytes {
        assert!(
            self.members.len() <= MEMBERS_MAX,
            "{} members",
            self.members.len()
        );
        assert!(
            self.voters
                .iter()
                .chain(&self.outgoing)
                .all(|id| self.members.contains_key(id))
        );
        let mut out = Vec::with_capacity(3 + self.members.len() * 40);
        out.push(ENCODING_VERSION);
        out.extend_from_slice(&(self.members.len() as u16).to_le_bytes());
        for (id, member) in &self.members {
            assert!(
                *id == member.id,
                "member {} is stored under the wrong node ID {id}",
                member.id
            );
            assert!(
                member.address.len() <= ADDRESS_BYTES_MAX,
                "the address of node {id} is too long"
            );
            let voter = if self.voters.contains(id) { FLAG_VOTER } else { 0 };
            let outgoing = if self.outgoing.contains(id) {
                FLAG_OUTGOING
            } else {
                0
            };
            out.extend_from_slice(&id.0.to_le_bytes());
            out.extend_from_slice(&member.incarnation.0.to_le_bytes());
            out.push(voter | outgoing);
            out.extend_from_slice(&(member.address.len() as u16).to_le_bytes());
            out.extend_from_slice(member.address.as_bytes());
        }
        Bytes::from(out)
    }

    /// Decodes a configuration from untrusted bytes.
    ///
    /// # Errors
    /// Any input that `encode` cannot produce. No input causes a panic, and memory use is limited to a small multiple
    /// of its size.
    pub fn decode(bytes: &[u8]) -> Result<Configuration, ConfigurationError> {
        let mut input = Reader { rest: bytes };
        let version = input.u8()?;
        if version != ENCODING_VERSION {
            return Err(ConfigurationError::Version(version));
        }
        let count = input.u16()? as usize;
        if count > MEMBERS_MAX {
            return Err(ConfigurationError::Malformed);
        }
        let mut configuration = Configuration::default();
        for _ in 0..count {
            let member = input.read_member(&mut configuration)?;
            configuration.members.insert(member.id, member);
        }
        let learners_only = configuration.voters.is_empty() && count > 0;
        let orphaned = configuration.voters.is_empty() && !configuration.outgoing.is_empty();
        if !input.rest.is_empty() || orphaned || learners_only {
            return Err(ConfigurationError::Malformed);
        }
        Ok(configuration)
    }
}

/// Reads numbers from the front of untrusted bytes.
struct Reader<'a> {
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    fn take(&mut self, count: usize) -> Result<&'a [u8], ConfigurationError> {
        let (taken, rest) = self
            .rest
            .split_at_checked(count)
            .ok_or(ConfigurationError::Short)?;
        self.rest = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], ConfigurationError> {
        self.take(N)?.try_into().map_err(|_| ConfigurationError::Short)
    }

    fn u8(&mut self) -> Result<u8, ConfigurationError> {
        self.array::<1>().map(u8::from_le_bytes)
    }

    fn u16(&mut self) -> Result<u16, ConfigurationError> {
        self.array().map(u16::from_le_bytes)
    }

    fn u64(&mut self) -> Result<u64, ConfigurationError> {
        self.array().map(u64::from_le_bytes)
    }

    /// Reads a member and adds it to the sets of voters. IDs must ascend, so that equal configurations have equal
    /// bytes.
    fn read_member(&mut self, into: &mut Configuration) -> Result<Member, ConfigurationError> {
        let id = NodeId(self.u64()?);
        let incarnation = Incarnation(self.u64()?);
        let flags = self.u8()?;
        let length = self.u16()? as usize;
        let newest = into.members.last_key_value().map_or(NodeId(0), |(id, _)| *id);
        if id <= newest || flags > (FLAG_VOTER | FLAG_OUTGOING) || length > ADDRESS_BYTES_MAX {
            return Err(ConfigurationError::Malformed);
        }
        let address = std::str::from_utf8(self.take(length)?).map_err(|_| ConfigurationError::Malformed)?;
        if flags & FLAG_VOTER != 0 {
            into.voters.insert(id);
        }
        if flags & FLAG_OUTGOING != 0 {
            into.outgoing.insert(id);
        }
        Ok(Member {
            id,
            incarnation,
            address: address.to_owned(),
        })
    }
}

/// All memberships in the log: the one in effect at the compaction point and all later ones.
///
/// A configuration takes effect as soon as it is appended (Raft thesis §4.1), so the last one applies. If its entry is
/// truncated, the previous one takes effect again (see `RaftBug::OverlappingMembershipChanges`).
#[derive(Clone, Debug)]
pub(crate) struct MembershipHistory {
    /// Configurations with their log indices, in ascending order. Never empty; the first is at or before the compaction
    /// point.
    history: Vec<(Index, Configuration)>,
}

impl MembershipHistory {
    /// Creates the history from the memberships found on disk. There is no membership at the compaction point
    /// if the log was never compacted.
    pub(crate) fn new(recovered: Vec<(Index, Configuration)>, base: Index) -> MembershipHistory {
        let mut history = recovered;
        if history.first().is_none_or(|(index, _)| *index > base) {
            assert!(
                base == Index(0),
                "no cluster membership is recorded at the log compaction point {base}"
            );
            history.insert(0, (base, Configuration::default()));
        }
        assert!(
            history.is_sorted_by(|a, b| a.0 < b.0),
            "the recovered membership configurations are out of order"
        );
        MembershipHistory { history }
    }

    /// The current membership.
    pub(crate) fn current(&self) -> &Configuration {
        &self.history[self.history.len() - 1].1
    }

    /// Index of the entry that contains the current membership.
    pub(crate) fn current_entry_index(&self) -> Index {
        self.history[self.history.len() - 1].0
    }

    /// The membership in effect at `index`; `None` before the compaction point.
    pub(crate) fn configuration_at_index(&self, index: Index) -> Option<&Configuration> {
        self.history
            .iter()
            .rev()
            .find(|(at, _)| *at <= index)
            .map(|(_, configuration)| configuration)
    }

    pub(crate) fn push(&mut self, index: Index, configuration: Configuration) {
        assert!(
            index > self.current_entry_index(),
            "configuration {index} after {}",
            self.current_entry_index()
        );
        self.history.push((index, configuration));
    }

    /// Removes memberships from the index `from` on. Returns whether the current membership has changed.
    pub(crate) fn truncate_from(&mut self, from: Index) -> bool {
        let before = self.history.len();
        self.history.retain(|(index, _)| *index < from);
        assert!(
            !self.history.is_empty(),
            "the membership configuration at the compaction point was truncated"
        );
        self.history.len() != before
    }

    /// Drops the memberships that are obsolete after a log compaction up to `base`.
    pub(crate) fn compact_to(&mut self, base: Index) {
        let kept = self
            .history
            .iter()
            .rposition(|(index, _)| *index <= base)
            .unwrap_or(0);
        self.history.drain(..kept);
    }

    /// Replaces all memberships with that of the snapshot to which the log was reset.
    pub(crate) fn reset(&mut self, base: Index, configuration: Configuration) {
        self.history = vec![(base, configuration)];
    }
}
