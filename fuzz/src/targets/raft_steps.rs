//! `raft::Raft`: a single node that receives arbitrary inputs in any order. Its disk and state machine are simulated,
//! and its peers may send anything.
//!
//! * No message causes a panic, and neither does a restart with the data on the disk.
//! * Term and commit index never decrease while the node runs; applied <= committed <= last, and durable <= last.
//! * Entries that are emitted for applying are contiguous and already on disk. Each is emitted only once between two
//!   restarts.
//! * The node sends no message about state that a crash would lose. A vote, the term in which the node leads, and
//!   acknowledged entries are on disk before a message reports them. There is one vote per term, also after restarts.
//! * Disk writes have increasing sequence numbers (tokens) and are consistent with the existing log. Every read gets
//!   exactly one response.
//!
//! The simulator in `raft/tests/sim` checks the guarantees of entire clusters with correct peers.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use raft::{
    AppendReply, Body, Boot, Change, Checksum, Config, Configuration, DiskSpaceLevel, Entry, EntryId,
    EntryKind, HardState, Identity, Index, Input as Step, LoadRequest, LoadResult, LoadTarget, LogPosition,
    Message, NodeId, Persist, Proposal, ProposalId, Raft, ReadId, RecoveredState, SnapshotMeta, SnapshotTask,
    Status, Term, Token,
};

use crate::input::FuzzInput;
use crate::messages::{
    ReceiverState, arbitrary_membership, arbitrary_message, build_member, membership_with_voters,
    node_incarnation,
};
use crate::mutate::SplitMix64;

/// Maximum number of actions applied to the Raft node per fuzz input.
const STEPS_MAX: usize = 600;

const LOCAL_NODE_ID: NodeId = NodeId(1);

/// Drives one Raft node with actions derived from the input, and checks its safety invariants.
pub fn check(data: &[u8]) {
    let mut input = FuzzInput::new(data);
    let mut node = SimulatedNode::new(&mut input);
    for _ in 0..STEPS_MAX {
        if input.is_empty() {
            break;
        }
        node.perform_arbitrary_action(&mut input);
        // Sometimes run several actions before collecting the Raft node's output.
        if !input.chance_one_in(6) {
            node.process_effects();
        }
    }
    node.process_effects();
    node.restart(usize::MAX);
    node.process_effects();
}

// --- simulated disk -------------------------------------------------------------------------------

/// Contents of the simulated disk.
#[derive(Clone, Debug, Default)]
struct SimulatedDisk {
    log: ReceiverState,
    /// The membership in effect at the log's compaction point.
    configuration: Configuration,
    hard: HardState,
    suspicion: Option<Boot>,
    snapshot: Option<SnapshotMeta>,
}

impl SimulatedDisk {
    fn last_index(&self) -> Index {
        Index(self.log.last_index())
    }

    /// Applies a write to the simulated disk, field by field in the order that [`Persist`] requires.
    fn write(&mut self, persist: &Persist, boot: Boot) {
        if let Some(chunk) = persist.chunk.as_ref().filter(|chunk| chunk.last) {
            self.snapshot = Some(chunk.meta.clone());
        }
        if let Some(meta) = &persist.reset_to {
            assert!(
                self.snapshot.as_ref() == Some(meta),
                "a restart after a file that is not there"
            );
            self.log.base = LogPosition {
                id: meta.last,
                checksum: meta.checksum,
            };
            self.log.log.clear();
            // The membership is stored with the log's compaction point, so it must round-trip.
            let decoded = Configuration::decode(&meta.configuration.encode());
            self.configuration = decoded.expect("a membership that comes back");
        }
        if let Some(from) = persist.truncate_from {
            assert!(
                from > self.log.base.id.index && from <= self.last_index(),
                "a truncation beside the log"
            );
            self.log
                .log
                .truncate((from.0 - self.log.base.id.index.0 - 1) as usize);
        }
        for entry in &persist.entries {
            assert!(
                entry.id.index == self.last_index().next(),
                "a gap before {}",
                entry.id.index
            );
            let last = self
                .log
                .log_position_at(self.log.last_index())
                .expect("the end of the log");
            assert!(
                entry.previous == last.checksum,
                "entry {} hangs on another chain",
                entry.id.index
            );
            assert!(entry.id.term >= last.id.term, "terms fall at {}", entry.id.index);
            assert!(entry.is_intact(), "entry {} is not intact", entry.id.index);
            self.log.log.push(entry.clone());
        }
        if let Some(hard) = persist.hard_state {
            assert!(hard.term >= self.hard.term, "the term falls");
            let same = hard.term == self.hard.term && self.hard.vote.is_some();
            assert!(!same || hard.vote == self.hard.vote, "the vote of a term changes");
            self.hard = hard;
        }
        if let Some(base) = persist
            .compact_to
            .filter(|base| base.id.index > self.log.base.id.index)
        {
            assert!(
                self.log.log_position_at(base.id.index.0) == Some(base),
                "a cut beside the log"
            );
            if let Some((_, configuration)) = self
                .stored_memberships()
                .into_iter()
                .rfind(|(at, _)| *at <= base.id.index)
            {
                self.configuration = configuration;
            }
            self.log
                .log
                .drain(..(base.id.index.0 - self.log.base.id.index.0) as usize);
            self.log.base = base;
        }
        if persist.raise_suspicion {
            self.suspicion = Some(boot);
        }
        if persist.clear_suspicion {
            self.suspicion = None;
        }
    }

    /// True if the log writer would abort the process because the entries break the checksum chain. Only a faulty
    /// leader can cause this, by replacing entries whose predecessor is no longer in memory. In all other cases the
    /// Raft core drops such entries itself.
    fn would_abort_on_write(&self, persist: &Persist) -> bool {
        let Some((from, first)) = persist.truncate_from.zip(persist.entries.first()) else {
            return false;
        };
        let before = self.log.log_position_at(from.prev().0);
        persist.reset_to.is_none() && before.is_none_or(|before| before.checksum != first.previous)
    }

    fn stored_memberships(&self) -> Vec<(Index, Configuration)> {
        let base = self.log.base.id.index;
        let is_known = base.0 > 0 || !self.configuration.members.is_empty();
        let at_base = is_known.then(|| (base, self.configuration.clone()));
        let later = self
            .log
            .log
            .iter()
            .filter(|entry| entry.kind == EntryKind::Configuration);
        let later = later.map(|entry| {
            let decoded = Configuration::decode(&entry.payload);
            (
                entry.id.index,
                decoded.expect("the core took it for a membership"),
            )
        });
        at_base.into_iter().chain(later).collect()
    }

    /// The data recovered at startup. An interrupted snapshot install has been completed by `storage`.
    fn recovered_state(&self, applied: Index) -> RecoveredState {
        let base = self.log.base;
        let last = self
            .log
            .log_position_at(self.log.last_index())
            .expect("the end of the log");
        let mut terms: Vec<(Index, Term)> = Vec::new();
        for entry in &self.log.log {
            if terms.last().is_none_or(|run| run.1 != entry.id.term) {
                terms.push((entry.id.index, entry.id.term));
            }
        }
        RecoveredState {
            hard_state: self.hard,
            base,
            terms,
            sizes: Vec::new(),
            last: last.id,
            last_checksum: last.checksum,
            configurations: self.stored_memberships(),
            applied: applied.max(base.id.index),
            snapshot: self.snapshot.clone(),
            suspicion: self.suspicion,
        }
    }
}

// --- simulated node -------------------------------------------------------------------------------

/// A Raft node with its simulated disk and state machine.
struct SimulatedNode {
    raft: Raft,
    config: Config,
    seed: u64,
    boot: u64,
    /// The disk contents that would survive a crash now.
    disk: SimulatedDisk,
    /// The disk contents after all issued writes, as in the page cache.
    page_cache: SimulatedDisk,
    /// Writes that were issued and are not confirmed yet.
    queue: VecDeque<Persist>,
    token: Token,
    loads: VecDeque<LoadRequest>,
    /// Last log index handed to the state machine, and last index that it has applied.
    emitted: Index,
    applied: Index,
    pending_snapshot: Option<Index>,
    installing: Option<SnapshotMeta>,
    /// Reads that have no response yet.
    readers: BTreeSet<ReadId>,
    next_id: u64,
    /// The node for which this node has voted in each term, according to its messages.
    votes: BTreeMap<Term, NodeId>,
    /// Raft status after the previous action.
    status: Status,
}

impl SimulatedNode {
    fn new(input: &mut FuzzInput<'_>) -> SimulatedNode {
        let choice = input.read_u8();
        let config = small_limits_config(input);
        let disk = initial_disk(choice);
        let applied = disk.log.base.id.index;
        let seed = u64::from(input.read_u8());
        let raft = start_raft(config, 1, disk.recovered_state(applied), seed);
        let status = raft.status();
        SimulatedNode {
            raft,
            config,
            seed,
            boot: 1,
            page_cache: disk.clone(),
            disk,
            queue: VecDeque::new(),
            token: Token(0),
            loads: VecDeque::new(),
            emitted: applied,
            applied,
            pending_snapshot: None,
            installing: None,
            readers: BTreeSet::new(),
            next_id: 1,
            votes: BTreeMap::new(),
            status,
        }
    }

    fn perform_arbitrary_action(&mut self, input: &mut FuzzInput<'_>) {
        match input.read_u8() % 32 {
            0..=2 => (0..=input.number_below(8)).for_each(|_| self.raft.step(Step::Tick)),
            3..=14 => {
                let message = arbitrary_message(input, &self.receiver_state());
                self.raft.step(Step::Message(message));
            }
            15 | 16 => self.propose(input),
            17 => self.change_membership(input),
            18 => self.request_read(input),
            19 => {
                let (id, to) = (
                    ProposalId(self.next_request_id()),
                    input.read_bool().then(|| NodeId(u64::from(input.read_u8() % 5))),
                );
                self.raft.step(Step::Transfer { id, to });
            }
            20..=23 => self.sync_pending_writes(1 + input.number_below(3)),
            24 => self.apply_committed(input),
            25 => {
                let index = self.applied.0.saturating_sub(u64::from(input.read_u8() % 4));
                self.raft.step(Step::Compact(Index(index)));
            }
            26 | 27 => self.complete_disk_read(input),
            28 => self.complete_snapshot_operation(input),
            29 => self
                .raft
                .step(Step::Unreachable(NodeId(u64::from(input.read_u8() % 5)))),
            30 => {
                let space = [
                    DiskSpaceLevel::Ample,
                    DiskSpaceLevel::Ample,
                    DiskSpaceLevel::Low,
                    DiskSpaceLevel::Critical,
                ][input.number_below(4)];
                self.raft.step(Step::Space(space));
            }
            _ if input.chance_one_in(4) => {
                self.process_effects();
                self.restart(input.number_below(4));
            }
            _ => self.sync_pending_writes(usize::MAX),
        }
    }

    fn receiver_state(&self) -> ReceiverState {
        ReceiverState {
            term: self.raft.status().term.0,
            boot: self.boot,
            ..self.page_cache.log.clone()
        }
    }

    fn next_request_id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id
    }

    fn propose(&mut self, input: &mut FuzzInput<'_>) {
        let proposals = (0..input.number_below(3)).map(|_| Proposal {
            id: ProposalId(self.next_request_id()),
            payload: Bytes::copy_from_slice(input.length_prefixed_bytes()),
            essential: input.read_bool(),
        });
        let proposals = proposals.collect();
        self.raft.step(Step::Propose(proposals));
    }

    fn change_membership(&mut self, input: &mut FuzzInput<'_>) {
        let id = 1 + u64::from(input.read_u8() % 4);
        let mut member = build_member(id);
        if input.chance_one_in(8) {
            member.address = input.read_string();
        }
        let change = match input.read_u8() % 3 {
            0 => Change::Add(member),
            1 => Change::Remove(NodeId(id)),
            _ => Change::Readdress(member),
        };
        let id = ProposalId(self.next_request_id());
        self.raft.step(Step::Change { id, change });
    }

    fn request_read(&mut self, input: &mut FuzzInput<'_>) {
        let ids: Vec<ReadId> = (0..input.number_below(4))
            .map(|_| ReadId(self.next_request_id()))
            .collect();
        self.readers.extend(&ids);
        self.raft.step(Step::ReadIndex(ids));
    }

    fn apply_committed(&mut self, input: &mut FuzzInput<'_>) {
        let waiting = self.emitted.0.saturating_sub(self.applied.0);
        if waiting == 0 || self.installing.is_some() {
            return;
        }
        self.applied = Index(self.applied.0 + 1 + input.read_u8() as u64 % waiting);
        self.raft.step(Step::Applied(self.applied));
    }

    /// Completes a pending disk read with the correct data, with `Loaded::Gone`, or with entries that are not in the
    /// log.
    fn complete_disk_read(&mut self, input: &mut FuzzInput<'_>) {
        if self.loads.is_empty() {
            return;
        }
        let place = input.number_below(self.loads.len().min(200));
        let Some(load) = self.loads.remove(place) else {
            return;
        };
        let result = match (load.target, input.read_u8()) {
            (_, 0xf8..) => LoadResult::Gone,
            (LoadTarget::Entries { range, bytes_max }, odd) => {
                let first = range.start.0.saturating_sub(u64::from(odd == 0xf7));
                self.load_entries(first, range.end.0, bytes_max, odd == 0xf6)
            }
            (
                LoadTarget::Chunk {
                    meta,
                    offset,
                    bytes_max,
                },
                _,
            ) => {
                let is_there = self.disk.snapshot.as_ref() == Some(&meta);
                let end = meta.size_bytes.min(offset.saturating_add(bytes_max as u64));
                if is_there {
                    LoadResult::Chunk((offset..end).map(|byte| byte as u8).collect())
                } else {
                    LoadResult::Gone
                }
            }
        };
        self.raft.step(Step::Loaded { id: load.id, result });
    }

    fn load_entries(&self, first: u64, end: u64, bytes_max: usize, spoil: bool) -> LoadResult {
        let log = &self.disk.log;
        let Some(start) = first.checked_sub(log.base.id.index.0 + 1) else {
            return LoadResult::Gone;
        };
        let mut bytes = 0;
        let count = end.saturating_sub(first) as usize;
        let mut entries: Vec<Entry> = Vec::new();
        for entry in log.log.iter().skip(start as usize).take(count) {
            bytes += entry.size_bytes();
            if bytes > bytes_max && !entries.is_empty() {
                break;
            }
            entries.push(entry.clone());
        }
        if let Some(entry) = entries.last_mut().filter(|_| spoil) {
            entry.payload = Bytes::from_static(b"not what was written");
        }
        if entries.is_empty() {
            LoadResult::Gone
        } else {
            LoadResult::Entries(entries)
        }
    }

    fn complete_snapshot_operation(&mut self, input: &mut FuzzInput<'_>) {
        if let Some(meta) = self.installing.take() {
            (self.applied, self.emitted) = (meta.last.index, meta.last.index);
            self.raft.step(Step::Installed(meta));
            return;
        }
        let Some(at_least) = self.pending_snapshot.take() else {
            return;
        };
        let point = self.disk.log.log_position_at(self.applied.0);
        let known = self.raft.configuration_at(self.applied).cloned();
        let meta = match (point, known) {
            (Some(point), Some(configuration)) if self.applied >= at_least && !input.chance_one_in(4) => {
                Some(SnapshotMeta {
                    last: point.id,
                    checksum: point.checksum,
                    configuration,
                    size_bytes: 8,
                    file_checksum: 2,
                })
            }
            _ => None,
        };
        if meta.is_some() {
            self.disk.snapshot = meta.clone();
            self.page_cache.snapshot = meta.clone();
        }
        self.raft.step(Step::SnapshotCreated(meta));
    }

    /// Makes the oldest pending writes durable, and sends the Raft messages that waited for them.
    fn sync_pending_writes(&mut self, count: usize) {
        let mut confirmed = None;
        for _ in 0..count {
            let Some(persist) = self.queue.pop_front() else {
                break;
            };
            self.disk.write(&persist, Boot(self.boot));
            let is_cut = persist.truncate_from.is_some() || persist.reset_to.is_some();
            for (to, message) in &persist.then_send {
                self.assert_durable_before_send(*to, message, is_cut);
            }
            confirmed = Some(persist.token);
        }
        if let Some(token) = confirmed {
            self.raft.step(Step::Persisted(token));
        }
    }

    /// Simulates a crash in which `written` of the unconfirmed writes have reached the disk, and starts the node
    /// again.
    fn restart(&mut self, written: usize) {
        for persist in self.queue.drain(..).take(written) {
            self.disk.write(&persist, Boot(self.boot));
        }
        self.page_cache = self.disk.clone();
        self.boot += 1;
        if self.installing.take().is_some() || self.applied < self.disk.log.base.id.index {
            self.applied = self.applied.max(self.disk.log.base.id.index);
        }
        self.emitted = self.applied;
        self.loads.clear();
        self.readers.clear();
        self.pending_snapshot = None;
        self.token = Token(0);
        let recovered = self.disk.recovered_state(self.applied);
        self.raft = start_raft(self.config, self.boot, recovered, self.seed);
        self.status = self.raft.status();
    }

    // --- invariants -----------------------------------------------------------------------------

    /// Collects the Raft node's output (writes, messages, committed entries), checks it, and records it.
    fn process_effects(&mut self) {
        let effects = self.raft.take_effects();
        if effects
            .persist
            .as_ref()
            .is_some_and(|persist| self.page_cache.would_abort_on_write(persist))
        {
            self.restart(usize::MAX);
            return;
        }
        for (to, message) in &effects.send {
            self.assert_durable_before_send(*to, message, false);
        }
        for entry in effects.apply {
            assert!(
                entry.id.index == self.emitted.next(),
                "applies {} after {}",
                entry.id.index,
                self.emitted
            );
            let at = entry.id.index.0;
            let found = self.disk.log.log_position_at(at).map(|point| point.id);
            assert!(
                found == Some(entry.id),
                "applies {at}, the disk has {found:?} there"
            );
            self.emitted = entry.id.index;
        }
        if let Some(persist) = effects.persist {
            assert!(
                persist.token > self.token,
                "write {} after {}",
                persist.token,
                self.token
            );
            self.token = persist.token;
            self.page_cache.write(&persist, Boot(self.boot));
            self.queue.push_back(persist);
        }
        self.loads.extend(effects.load);
        for read in effects.reads {
            assert!(
                self.readers.remove(&read.id),
                "reader {} was answered twice",
                read.id
            );
        }
        match effects.snapshot {
            None => {}
            Some(SnapshotTask::Create { at_least }) => self.pending_snapshot = Some(at_least),
            Some(SnapshotTask::Install(meta)) => {
                assert!(
                    self.disk.log.base.id == meta.last,
                    "an install before the log starts there"
                );
                assert!(
                    self.disk.snapshot.as_ref() == Some(&meta),
                    "an install without its file"
                );
                self.installing = Some(meta);
            }
        }
        self.assert_indices_monotonic();
    }

    fn assert_indices_monotonic(&mut self) {
        let (before, now) = (&self.status, self.raft.status());
        assert!(now.term >= before.term, "the term falls");
        assert!(now.committed >= before.committed, "the commit index falls");
        assert!(now.applied >= before.applied, "the applied index falls");
        assert!(now.applied <= now.committed && now.committed <= now.last);
        assert!(now.durable <= now.last && now.base <= now.last);
        assert!(
            now.durable <= self.disk.last_index(),
            "durable {} of {}",
            now.durable,
            self.disk.last_index()
        );
        assert!(
            now.last == self.page_cache.last_index(),
            "the log ends at {}, it was given {}",
            now.last,
            self.page_cache.last_index()
        );
        self.status = now;
    }

    /// Checks that all state reported in a message is on disk when the message is sent. `is_cut` is true if the same
    /// write truncated the log; an acknowledgement may then refer to an entry that the leader has since replaced.
    fn assert_durable_before_send(&mut self, to: NodeId, message: &Message, is_cut: bool) {
        assert!(to != LOCAL_NODE_ID, "a message to itself");
        assert!(message.sender.id == LOCAL_NODE_ID && message.sender.boot == Boot(self.boot));
        let hard = self.disk.hard;
        let reaches = |index: Index| is_cut || index <= self.disk.last_index();
        match &message.body {
            Body::Vote(request) => self.assert_single_vote_per_term(request.term, LOCAL_NODE_ID),
            Body::VoteReply(reply) if reply.granted => self.assert_single_vote_per_term(reply.term, to),
            Body::Append(_) | Body::Heartbeat(_) | Body::Snapshot(_) => {
                assert!(
                    hard.term >= message.term,
                    "leads term {}, promised {}",
                    message.term,
                    hard.term
                );
            }
            Body::AppendReply(AppendReply::Accepted { matched }) => {
                assert!(
                    hard.term >= message.term,
                    "acknowledges in a term that is not on the disk"
                );
                assert!(
                    reaches(*matched),
                    "acknowledges {matched} of {}",
                    self.disk.last_index()
                );
            }
            Body::HeartbeatReply(reply) => assert!(reaches(reply.durable)),
            Body::SnapshotReply(reply) => assert!(reply.installed.is_none_or(reaches)),
            _ => {}
        }
    }

    fn assert_single_vote_per_term(&mut self, term: Term, vote: NodeId) {
        let hard = self.disk.hard;
        assert!(hard.term >= term, "votes in term {term}, promised {}", hard.term);
        assert!(
            hard.term > term || hard.vote == Some(vote),
            "a vote that is not on the disk"
        );
        let earlier = *self.votes.entry(term).or_insert(vote);
        assert!(earlier == vote, "two votes in term {term}: {earlier} and {vote}");
    }
}

fn start_raft(config: Config, boot: u64, recovered: RecoveredState, seed: u64) -> Raft {
    let identity = Identity {
        id: LOCAL_NODE_ID,
        incarnation: node_incarnation(1),
        boot: Boot(boot),
    };
    Raft::new(config, identity, recovered, seed).expect("a sound configuration")
}

/// Returns a Raft configuration with limits small enough for the fuzzer to reach.
fn small_limits_config(input: &mut FuzzInput<'_>) -> Config {
    let choice = input.read_u8();
    Config {
        heartbeat_ticks: 2,
        election_ticks: 5,
        entry_bytes_max: 128,
        append_bytes_max: 256,
        inflight_count_max: 3,
        inflight_bytes_max: 1_024,
        uncommitted_bytes_max: 1_024,
        unapplied_bytes_max: 512,
        cache_bytes_max: if choice & 1 == 0 { 0 } else { 2_048 },
        retained_bytes_max: if choice & 2 == 0 { 0 } else { 512 },
        chunk_bytes_max: 4,
        chunk_inflight_max: 2,
        readers_max: 4,
    }
}

/// Returns an initial disk state: a bootstrap node, a member of a three-node cluster, a joint membership, or an empty
/// node. The node may be suspected of data loss, and its log may be compacted.
fn initial_disk(choice: u8) -> SimulatedDisk {
    let mut disk = SimulatedDisk {
        suspicion: (choice & 0x30 == 0x30).then_some(Boot(1)),
        ..SimulatedDisk::default()
    };
    let configuration = match choice & 3 {
        0 => membership_with_voters([1, 2, 3]),
        1 => membership_with_voters([1]),
        2 => arbitrary_membership(&mut FuzzInput::new(&[0x07, 0xf5])),
        _ => return disk,
    };
    let base = LogPosition {
        id: EntryId {
            term: Term(2),
            index: Index(9),
        },
        checksum: Checksum(99),
    };
    if choice & 4 == 0 {
        disk.log.base = base;
        disk.configuration = configuration;
    } else {
        let id = EntryId {
            term: Term(1),
            index: Index(1),
        };
        disk.log.log = vec![Entry::with_checksum(
            id,
            EntryKind::Configuration,
            configuration.encode(),
            Checksum(0),
        )];
    }
    let last = disk.log.log_position_at(disk.log.last_index()).expect("the end");
    disk.hard = HardState {
        term: last.id.term,
        vote: None,
        commit: last.id.index,
    };
    disk
}

/// Seed inputs: random bytes for each initial state.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let run = |n: u8| {
        let mut rng = SplitMix64::new(u64::from(n));
        let length = 300 + rng.next_below(900);
        let mut bytes = rng.random_bytes(length);
        bytes[0] = n;
        (format!("seed-{n:02}"), bytes)
    };
    let mut seeds: Vec<_> = [
        0, 1, 2, 3, 4, 5, 6, 0x30, 0x34, 0x31, 0x36, 0x40, 0x41, 0x44, 0x45,
    ]
    .map(run)
    .into();
    seeds.push(("seed-empty".to_owned(), Vec::new()));
    seeds
}
