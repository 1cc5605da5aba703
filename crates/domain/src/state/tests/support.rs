//! Test fixtures: a node's state in a real data directory, and a log to apply to it.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, mpsc};

use bytes::{BufMut, Bytes, BytesMut};
use prost::Message;
use proto::command as wire;
use raft::{
    Boot, ChunkWrite, Configuration, Entry, EntryId, EntryKind, HardState, Incarnation, Index, LogPosition,
    Member, NodeId, Persist, SnapshotMeta, Term, Token,
};
use storage::{
    ClusterId, DataDir, OpenedStorage, Options, Snapshots, Table, Volume, WriterEvent, WriterHandle,
};
use tempfile::TempDir;

use crate::config::{Authorship, Publish};
use crate::model::{ConfigKey, NamespaceId, OperationId};
use crate::state::{
    Command, ENVELOPE_VERSION, Envelope, FEATURE_LEVEL_FLOOR, FEATURE_LEVEL_MIN, Outcome, Reader, State,
};

/// Returns a membership with these IDs. The incarnation of each member is ten times its ID.
pub(super) fn members(ids: &[u64]) -> Configuration {
    let member = |id: &u64| {
        let address = format!("127.0.0.1:{id}");
        (
            NodeId(*id),
            Member {
                id: NodeId(*id),
                incarnation: Incarnation(id * 10),
                address,
            },
        )
    };
    Configuration {
        members: ids.iter().map(member).collect(),
        voters: ids.iter().map(|id| NodeId(*id)).collect(),
        ..Configuration::default()
    }
}

pub(super) fn key(data_id: &str) -> ConfigKey {
    ConfigKey::new(&NamespaceId::default(), "g", data_id)
}

pub(super) fn authorship(now_ms: i64) -> Authorship {
    Authorship {
        now_ms,
        user: "u".into(),
        ip: "127.0.0.1".into(),
        message: String::new(),
        history_max: 100,
        ..Authorship::default()
    }
}

pub(super) fn publish_command(data_id: &str, content: &str, now_ms: i64) -> Command {
    Command::ConfigPut(Box::new(Publish::new(
        key(data_id),
        content.to_owned(),
        authorship(now_ms),
    )))
}

pub(super) fn publish_command_without_md5() -> wire::envelope::Command {
    let key = Some(wire::ConfigKey {
        namespace: String::new(),
        group: "g".into(),
        data_id: "d".into(),
    });
    wire::envelope::Command::ConfigPut(wire::ConfigPut {
        key,
        origin: Some(wire::Origin::default()),
        ..wire::ConfigPut::default()
    })
}

/// Returns the deduplication session ID for one run of a node, identified by its start counter `boot`.
pub(super) fn session(node: u64, boot: u64) -> OperationId {
    OperationId {
        node: NodeId(node),
        incarnation: Incarnation(node * 10),
        boot: Boot(boot),
        counter: 0,
    }
}

/// Replaces the feature level in an encoded command.
pub(in crate::state) fn with_level(payload: &Bytes, level: u32) -> Bytes {
    let mut envelope = wire::Envelope::decode(payload.slice(1..)).expect("an envelope");
    envelope.level = level;
    [vec![ENVELOPE_VERSION], envelope.encode_to_vec()].concat().into()
}

/// An append-only test log, and the deduplication session of its proposer. Below the floor, it writes commands as a
/// server of the current level did, so that they are applied with that level's effect.
pub(super) struct Log {
    pub(super) entries: Vec<Entry>,
    pub(super) session: OperationId,
    pub(super) low_watermark: u64,
    /// The highest feature level that an entry has asked for.
    level: u32,
}

impl Log {
    pub(super) fn new(founding: Entry) -> Log {
        Log {
            entries: vec![founding],
            session: session(1, 1),
            low_watermark: 1,
            level: FEATURE_LEVEL_MIN,
        }
    }

    pub(super) fn last_index(&self) -> Index {
        self.last().index()
    }

    fn last(&self) -> &Entry {
        self.entries.last().expect("the founding entry")
    }

    pub(super) fn append_entry(&mut self, kind: EntryKind, mut payload: Bytes) -> Entry {
        if let (EntryKind::Command, Ok(envelope)) = (kind, Envelope::decode(&payload)) {
            if let Ok(Command::RaiseFeatureLevel(level)) = envelope.command {
                self.level = self.level.max(level);
            }
            if envelope.level == FEATURE_LEVEL_FLOOR && self.level < FEATURE_LEVEL_FLOOR {
                payload = with_level(&payload, self.level);
            }
        }
        self.append_unchanged(kind, payload)
    }

    /// Appends a command as this version writes it, whatever the level of the log.
    pub(super) fn append_current_command(&mut self, command: &Command) -> Entry {
        self.session.counter += 1;
        self.append_unchanged(
            EntryKind::Command,
            command.encode(self.session, self.low_watermark),
        )
    }

    fn append_unchanged(&mut self, kind: EntryKind, payload: Bytes) -> Entry {
        let last = self.last();
        let id = EntryId {
            term: last.term(),
            index: last.index().next(),
        };
        let entry = Entry::with_checksum(id, kind, payload, last.checksum);
        self.entries.push(entry.clone());
        entry
    }

    /// Appends a command with the next operation ID of the session.
    pub(super) fn append_command(&mut self, command: Command) -> Entry {
        self.session.counter += 1;
        self.command_with_operation_id(command, self.session, self.low_watermark)
    }

    pub(super) fn command_with_operation_id(
        &mut self,
        command: Command,
        operation: OperationId,
        low_watermark: u64,
    ) -> Entry {
        self.append_entry(EntryKind::Command, command.encode(operation, low_watermark))
    }

    /// Appends a config publish command whose envelope is modified by `change`, to simulate input that this server
    /// version never produces.
    pub(super) fn append_modified_envelope(&mut self, change: impl FnOnce(&mut wire::Envelope)) -> Entry {
        self.session.counter += 1;
        let bytes = publish_command("raw", "raw", 1).encode(self.session, self.low_watermark);
        let mut envelope = wire::Envelope::decode(bytes.slice(1..)).expect("an envelope");
        change(&mut envelope);
        let mut payload = BytesMut::new();
        payload.put_u8(ENVELOPE_VERSION);
        envelope.encode(&mut payload).expect("room");
        self.append_entry(EntryKind::Command, payload.freeze())
    }

    /// Appends the last command again, as a retry would.
    pub(super) fn repeat_last_command(&mut self) -> Entry {
        let newest = self
            .entries
            .iter()
            .rev()
            .find(|entry| entry.kind == EntryKind::Command);
        let payload = newest.expect("a command").payload.clone();
        self.append_entry(EntryKind::Command, payload)
    }
}

/// A test node: its data directory, its state, and the position up to which its log is written.
pub(super) struct Node {
    open: Option<RunningNodeState>,
    written: LogPosition,
    dir: Arc<TempDir>,
}

struct RunningNodeState {
    state: State,
    writer: WriterHandle,
    completions: mpsc::Receiver<WriterEvent>,
    snapshots: Snapshots,
    token: u64,
}

impl Node {
    /// Returns a bootstrapped node that has applied its bootstrap entry.
    pub(super) fn new_bootstrapped() -> (Node, Log) {
        let dir = TempDir::new().expect("a folder");
        init_data_dir(dir.path(), 1, Some(&members(&[1])));
        let opened = open(dir.path());
        let mut entries = opened
            .reader
            .entries(Index(1)..Index(2), usize::MAX)
            .expect("the founding entry");
        let founding = entries.remove(0);
        let mut node = Node::start(opened, Arc::new(dir));
        node.state_mut()
            .apply(std::slice::from_ref(&founding))
            .map(drop)
            .expect("applies");
        (node, Log::new(founding))
    }

    /// Returns a bootstrapped node with the deduplication session of node 1 open.
    pub(super) fn with_session() -> (Node, Log) {
        let (mut node, mut log) = Node::new_bootstrapped();
        let entry = log.append_command(Command::OpenSession);
        let done = node.state_mut().apply(&[entry]).expect("applies");
        assert_eq!(done.applied[0].outcome, Outcome::SessionOpened);
        (node, log)
    }

    /// Like [`Node::with_session`], at this feature level.
    pub(super) fn at_level(level: u32) -> (Node, Log) {
        let (mut node, mut log) = Node::with_session();
        let raised = super::run_command(&mut node, &mut log, Command::RaiseFeatureLevel(level));
        assert_eq!(raised, Outcome::FeatureLevel(level));
        (node, log)
    }

    /// Creates the data directory of a bootstrapped node, with a log that is committed but not yet applied.
    pub(super) fn write_bootstrapped_data_dir(dir: &Path, behind_founding: &[Entry]) {
        init_data_dir(dir, 1, Some(&members(&[1])));
        let unused = Arc::new(TempDir::new().expect("a folder"));
        let mut node = Node::start(open(dir), unused);
        let last = behind_founding.last().expect("entries");
        let hard_state = HardState {
            term: last.term(),
            vote: None,
            commit: last.index(),
        };
        node.persist(Persist {
            entries: behind_founding.to_vec(),
            hard_state: Some(hard_state),
            ..Persist::default()
        });
        node.open.take().expect("open").writer.close();
    }

    /// Returns a joining node, which has an empty log.
    pub(super) fn new_joining(id: u64) -> Node {
        let dir = TempDir::new().expect("a folder");
        init_data_dir(dir.path(), id, None);
        let opened = open(dir.path());
        Node::start(opened, Arc::new(dir))
    }

    fn start(opened: OpenedStorage, dir: Arc<TempDir>) -> Node {
        let (completed, completions) = mpsc::channel();
        // The send result is ignored, because the receiver is dropped only when the test ends.
        let writer = opened
            .writer
            .start(move |completion| drop(completed.send(completion)))
            .expect("a thread");
        let (state, _) = State::open(opened.tables).expect("opens");
        let recovered = &opened.recovered;
        assert_eq!(recovered.suspicion, None, "suspect: {:?}", opened.findings);
        let written = LogPosition {
            id: recovered.last,
            checksum: recovered.last_checksum,
        };
        let open = RunningNodeState {
            state,
            writer,
            completions,
            snapshots: opened.snapshots,
            token: 0,
        };
        Node {
            open: Some(open),
            written,
            dir,
        }
    }

    fn running_state(&self) -> &RunningNodeState {
        self.open.as_ref().expect("open")
    }

    fn running_state_mut(&mut self) -> &mut RunningNodeState {
        self.open.as_mut().expect("open")
    }

    pub(super) fn state(&self) -> &State {
        &self.running_state().state
    }

    pub(super) fn state_mut(&mut self) -> &mut State {
        &mut self.running_state_mut().state
    }

    pub(super) fn reader(&self) -> Arc<Reader> {
        self.state().reader().clone()
    }

    pub(super) fn data_dir(&self) -> &Path {
        self.dir.path()
    }

    pub(super) fn snapshots(&self) -> &Snapshots {
        &self.running_state().snapshots
    }

    /// Returns every row of every table, as a snapshot would contain them.
    pub(super) fn rows(&self) -> BTreeMap<(u8, Bytes), Bytes> {
        let tables = self.state().tables();
        let rows =
            (1..=u8::MAX).flat_map(|table| tables.scan(Table(table), &[]).map(move |row| (table, row)));
        rows.map(|(table, row)| row.map(|(key, value)| ((table, key), value)).expect("reads"))
            .collect()
    }

    /// Restarts the node. First writes the log up to the applied point, as the log writer does before any apply. The
    /// shutdown is clean, with all rows stored, unless the applied index is odd: then it simulates a crash, and the
    /// lost rows are recovered from the log.
    pub(super) fn restart(mut self, log: &Log) -> Node {
        let applied = self.state().last_applied().id.index;
        if applied.0.is_multiple_of(2) {
            self.state().sync().expect("stored");
        }
        let missing: Vec<Entry> = log
            .entries
            .iter()
            .filter(|entry| entry.index() > self.written.id.index && entry.index() <= applied)
            .cloned()
            .collect();
        if let Some(last) = missing.last() {
            let hard_state = Some(HardState {
                term: last.term(),
                vote: None,
                commit: last.index(),
            });
            self.persist(Persist {
                entries: missing,
                hard_state,
                ..Persist::default()
            });
        }
        let dir = self.dir.clone();
        let open = self.open.take().expect("open");
        open.writer.close();
        drop((open.state, open.snapshots));
        let mut node = Node::start(reopen(dir.path()), dir);
        let stored = node.state().last_applied().id.index;
        let of_range = |entry: &&Entry| entry.index() > stored && entry.index() <= applied;
        let again: Vec<Entry> = log.entries.iter().filter(of_range).cloned().collect();
        let _done = node.state_mut().apply(&again).expect("applies again");
        assert_eq!(node.state().last_applied().id.index, applied);
        node
    }

    /// Receives a snapshot in chunks and resets the log to continue after the snapshot's last entry.
    pub(super) fn receive_snapshot(&mut self, from: &Snapshots, meta: &SnapshotMeta) {
        const CHUNK_BYTES: usize = 10_000;
        let mut offset = 0;
        while offset < meta.size_bytes {
            let data = from
                .read_chunk(meta, offset, CHUNK_BYTES)
                .expect("a piece")
                .expect("the snapshot is there");
            let end = offset + data.len() as u64;
            let chunk = ChunkWrite {
                meta: meta.clone(),
                offset,
                data,
                last: end == meta.size_bytes,
            };
            self.persist(Persist {
                chunk: Some(chunk),
                ..Persist::default()
            });
            offset = end;
        }
        let hard_state = HardState {
            term: Term(meta.last.term.0),
            vote: None,
            commit: meta.last.index,
        };
        self.persist(Persist {
            reset_to: Some(meta.clone()),
            hard_state: Some(hard_state),
            ..Persist::default()
        });
        self.written = LogPosition {
            id: meta.last,
            checksum: meta.checksum,
        };
    }

    fn persist(&mut self, persist: Persist) {
        let open = self.running_state_mut();
        open.token += 1;
        let token = Token(open.token);
        open.writer.submit(Persist { token, ..persist });
        loop {
            match open.completions.recv().expect("the writer lives") {
                WriterEvent::Persisted { token: done, .. } if done >= token => return,
                WriterEvent::Failed(error) => panic!("{error}"),
                _ => {}
            }
        }
    }
}

fn init_data_dir(dir: &Path, id: u64, founding: Option<&Configuration>) {
    let mut directory = DataDir::open(dir).expect("a folder");
    let cluster_id = ClusterId(0x5eed);
    directory
        .begin_init(NodeId(id), Incarnation(id * 10), Some(cluster_id))
        .expect("begins");
    directory.finish_init(cluster_id, founding).expect("finishes");
}

pub(super) fn open(dir: &Path) -> OpenedStorage {
    reopen(dir)
}

/// Reopens the directory and reports plenty of free space, regardless of the actual disk.
fn reopen(dir: &Path) -> OpenedStorage {
    let volume = Volume {
        free_bytes: 1 << 40,
        total_bytes: 1 << 41,
    };
    let options = Options {
        space_probe: Some(Arc::new(move || Ok(volume))),
        ..Options::default()
    };
    DataDir::open(dir)
        .expect("a folder")
        .start(options)
        .unwrap_or_else(|error| panic!("does not open: {error}"))
}

/// A splitmix64 generator, so that a seed always produces the same sequence.
pub(super) struct Random(pub(super) u64);

impl Random {
    pub(super) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// Returns a random number below `end`.
    pub(super) fn random_index(&mut self, end: u64) -> u64 {
        self.next() % end
    }

    /// Returns true with a probability of 1 in `n`.
    pub(super) fn one_in_n_chance(&mut self, n: u64) -> bool {
        self.random_index(n) == 0
    }

    pub(super) fn pick_word(&mut self, from: &[&'static str]) -> &'static str {
        from[self.random_index(from.len() as u64) as usize]
    }

    pub(super) fn pick<'a, T>(&mut self, from: &'a [T]) -> &'a T {
        &from[self.random_index(from.len() as u64) as usize]
    }
}
