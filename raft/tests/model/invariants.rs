//! The safety properties. They use only the status of a node and its disk, never its private state.

use std::collections::{BTreeSet, HashMap};

use raft::{Checksum, Configuration, Index, NodeId, RoleKind, Status, Term};

use super::node::Node;
use crate::common::disk::Disk;

/// The largest number of reads that a profile may allow.
const READS_MAX: usize = 2;

/// A description of a violated property.
pub(crate) type Violation = String;

/// A whole log, identified by its last entry. The checksum of an entry covers all entries before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct LogEnd {
    length: u8,
    checksum: Checksum,
}

/// The checksums of a log from index 1, including compacted entries.
#[derive(Debug)]
struct FullLog(Vec<Checksum>);

impl FullLog {
    fn prefix(&self, length: usize) -> LogEnd {
        LogEnd {
            length: length.try_into().expect("a short log"),
            checksum: self.0[..length].last().copied().unwrap_or_default(),
        }
    }

    fn end(&self) -> LogEnd {
        self.prefix(self.0.len())
    }

    fn starts_with(&self, other: LogEnd) -> bool {
        let length = usize::from(other.length);
        length <= self.0.len() && self.prefix(length) == other
    }
}

/// The predecessor of every entry that any node has had in any execution.
#[derive(Debug, Default)]
pub(crate) struct EntryTree(HashMap<Checksum, Checksum>);

impl EntryTree {
    /// Adds the entries of a disk, and returns its log.
    fn add_log(&mut self, disk: &Disk) -> FullLog {
        for entry in &disk.entries {
            let previous = *self.0.entry(entry.checksum).or_insert(entry.previous);
            assert_eq!(previous, entry.previous, "two entries have the same checksum");
        }
        let last = disk
            .entries
            .last()
            .map_or(disk.base.checksum, |entry| entry.checksum);
        self.log_ending_with(last, disk.last_index().0 as usize)
    }

    fn log_ending_with(&self, last: Checksum, length: usize) -> FullLog {
        let ancestors = std::iter::successors(Some(last), |checksum| self.0.get(checksum).copied());
        let mut checksums: Vec<Checksum> = ancestors.take(length).collect();
        assert_eq!(checksums.len(), length, "an entry is unknown");
        checksums.reverse();
        FullLog(checksums)
    }
}

/// What the properties need to know about a node.
#[derive(Debug)]
pub(crate) struct Observation {
    pub(crate) status: Status,
    log: FullLog,
    durable_log: FullLog,
    last_term: Term,
}

impl Observation {
    pub(crate) fn new(node: &Node, tree: &mut EntryTree) -> Observation {
        let in_memory = node.disk_after_pending_writes();
        Observation {
            status: node.raft.status(),
            durable_log: tree.add_log(&node.disk),
            log: tree.add_log(&in_memory),
            last_term: in_memory.recovered_state().last.term,
        }
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.status.role == RoleKind::Leader
    }

    fn committed(&self) -> LogEnd {
        self.log.prefix(self.status.committed.0 as usize)
    }
}

/// One event, as the properties see it.
pub(crate) struct Step<'a> {
    /// The node to which the event happened, before it.
    pub(crate) before: &'a Observation,
    /// The same node afterwards.
    pub(crate) after: &'a Observation,
    /// Returns any node after the event.
    pub(crate) node: &'a dyn Fn(NodeId) -> &'a Observation,
    pub(crate) node_count: u64,
    pub(crate) is_crash: bool,
    pub(crate) served_reads: &'a [(u8, Index)],
}

/// What the properties need to know about the past of an execution.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct History {
    /// One bit for each term that has had a leader.
    led_terms: u16,
    /// The longest log that any node has committed.
    committed: LogEnd,
    /// The term in which that happened.
    commit_term: u8,
    /// For each pending read, the length of the committed log when it began.
    read_minimums: [u8; READS_MAX],
}

impl History {
    /// The history of a cluster whose first leader has committed its log.
    pub(crate) fn new(leader: &Observation) -> History {
        History {
            led_terms: 1 << leader.status.term.0,
            committed: leader.committed(),
            commit_term: leader.status.term.0 as u8,
            read_minimums: [0; READS_MAX],
        }
    }

    pub(crate) fn begin_read(&mut self, number: u8) {
        self.read_minimums[usize::from(number)] = self.committed.length;
    }

    /// Checks all properties after an event, and adds it to the history.
    pub(crate) fn record(&mut self, step: &Step<'_>, tree: &EntryTree) -> Result<(), Violation> {
        self.check_election_safety(step)?;
        self.check_state_machine_safety(step, tree)?;
        self.check_leader_completeness(step)?;
        check_log_retention(step)?;
        self.check_reads(step)
    }

    /// A term has at most one leader (Raft paper §5.2).
    fn check_election_safety(&mut self, step: &Step<'_>) -> Result<(), Violation> {
        let term = step.after.status.term;
        let was_leader = step.before.is_leader() && step.before.status.term == term;
        if !step.after.is_leader() || was_leader {
            return Ok(());
        }
        if self.led_terms & (1 << term.0) != 0 {
            return Err(format!("term {term} has a second leader"));
        }
        self.led_terms |= 1 << term.0;
        Ok(())
    }

    /// All nodes commit the same entry at each index (Raft paper §5.4.3).
    fn check_state_machine_safety(&mut self, step: &Step<'_>, tree: &EntryTree) -> Result<(), Violation> {
        if let Some(conflict) = step.after.status.conflict {
            return Err(format!("a leader contradicts committed entry {}", conflict.index));
        }
        let committed = step.after.committed();
        if committed == step.before.committed() {
            return Ok(());
        }

        let is_longest = committed.length > self.committed.length;
        let agrees = if is_longest {
            step.after.log.starts_with(self.committed)
        } else {
            let longest = tree.log_ending_with(self.committed.checksum, self.committed.length.into());
            longest.starts_with(committed)
        };
        if !agrees {
            return Err("two different entries are committed at one index".to_owned());
        }

        if is_longest {
            check_quorum_durability(step)?;
            self.committed = committed;
            self.commit_term = step.after.status.term.0 as u8;
        }
        Ok(())
    }

    /// The leaders of later terms have every committed entry (Raft paper §5.4).
    fn check_leader_completeness(&self, step: &Step<'_>) -> Result<(), Violation> {
        for id in (1..=step.node_count).map(NodeId) {
            let node = (step.node)(id);
            let is_later_leader = node.is_leader() && node.status.term.0 > self.commit_term.into();
            if is_later_leader && !node.log.starts_with(self.committed) {
                return Err(format!("leader {id} lacks a committed entry"));
            }
        }
        Ok(())
    }

    /// A read sees every entry that was committed before it began (Raft thesis §6.4).
    fn check_reads(&mut self, step: &Step<'_>) -> Result<(), Violation> {
        for (number, index) in step.served_reads {
            let minimum = std::mem::take(&mut self.read_minimums[usize::from(*number)]);
            if index.0 < minimum.into() {
                return Err(format!(
                    "a read is served at index {index}, but {minimum} was committed before"
                ));
            }
        }
        Ok(())
    }
}

/// An entry is on the disks of a quorum when it is committed. A node that was rolled back counts while it is suspect,
/// because its acknowledgement may still have been in flight.
fn check_quorum_durability(step: &Step<'_>) -> Result<(), Violation> {
    let committed = step.after.committed();
    let has_stored = |id: &&NodeId| {
        let node = (step.node)(**id);
        node.durable_log.starts_with(committed) || node.status.suspicion.is_some()
    };
    let is_majority = |voters: &BTreeSet<NodeId>| 2 * voters.iter().filter(has_stored).count() > voters.len();
    let is_quorum = |members: &Configuration| {
        is_majority(&members.voters) && (members.outgoing.is_empty() || is_majority(&members.outgoing))
    };
    // The commit can start the next membership change, or follow its start, within the same event.
    if is_quorum(&step.before.status.configuration) || is_quorum(&step.after.status.configuration) {
        return Ok(());
    }
    Err(format!(
        "entry {} is committed before a quorum has stored it",
        committed.length
    ))
}

/// A running node keeps the entries of its current term. It may have acknowledged them, and only a later leader may
/// replace them (Raft paper §5.3 and §7).
fn check_log_retention(step: &Step<'_>) -> Result<(), Violation> {
    let is_current = step.before.last_term == step.after.status.term;
    if is_current && !step.is_crash && !step.after.log.starts_with(step.before.log.end()) {
        return Err("a node discards an entry of its current term".to_owned());
    }
    Ok(())
}
