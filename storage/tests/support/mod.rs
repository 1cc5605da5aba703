//! A small test driver: initializes data directories, appends entries, and uses the log writer as the runtime does.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use bytes::Bytes;
use raft::{
    Configuration, Entry, EntryId, EntryKind, HardState, Incarnation, Index, LogPosition, Member, NodeId,
    Persist, Term, Token,
};
use storage::fault::Faults;
use storage::{
    ClusterId, DataDir, LogReader, OpenError, OpenedStorage, Options, Snapshots, Tables, WriterEvent,
    WriterHandle,
};

pub(crate) const TEST_CLUSTER_ID: ClusterId = ClusterId(0xc1);
pub(crate) const NODE: NodeId = NodeId(1);
pub(crate) const INCARNATION: Incarnation = Incarnation(77);

/// Timeout for all waits. It expires only in a failing test.
pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// A membership of these voters.
pub(crate) fn members(ids: &[u64]) -> Configuration {
    let member = |id: &u64| {
        let address = format!("10.0.0.{id}:9848");
        (
            NodeId(*id),
            Member {
                id: NodeId(*id),
                incarnation: INCARNATION,
                address,
            },
        )
    };
    Configuration {
        members: ids.iter().map(member).collect(),
        voters: ids.iter().map(|id| NodeId(*id)).collect(),
        outgoing: Default::default(),
    }
}

/// Initializes a data directory for node 1, whose first entry is the membership of `ids`.
pub(crate) fn init_data_dir(dir: &Path, ids: &[u64]) {
    init_data_dir_with_faults(dir, ids, Faults::default()).expect("a folder can be formed");
}

pub(crate) fn init_data_dir_with_faults(dir: &Path, ids: &[u64], faults: Faults) -> Result<(), OpenError> {
    let mut directory = DataDir::open_with_faults(dir, faults)?;
    if directory.stage()? == storage::InitStage::Empty {
        directory.begin_init(NODE, INCARNATION, Some(TEST_CLUSTER_ID))?;
    }
    directory.finish_init(TEST_CLUSTER_ID, Some(&members(ids)))
}

pub(crate) fn open(dir: &Path) -> Result<OpenedStorage, OpenError> {
    open_with_faults(dir, Faults::default())
}

pub(crate) fn open_with_faults(dir: &Path, faults: Faults) -> Result<OpenedStorage, OpenError> {
    DataDir::open_with_faults(dir, faults)?.start(options())
}

/// Options that report plenty of free space, regardless of the machine's disk.
pub(crate) fn options() -> Options {
    let volume = storage::Volume {
        free_bytes: 1 << 40,
        total_bytes: 1 << 41,
    };
    Options {
        space_probe: Some(Arc::new(move || Ok(volume))),
        ..Options::default()
    }
}

/// The storage of a running node, and the end of its log.
pub(crate) struct Node {
    pub(crate) handle: Option<WriterHandle>,
    pub(crate) completions: Receiver<WriterEvent>,
    pub(crate) reader: LogReader,
    pub(crate) tables: Tables,
    pub(crate) snapshots: Snapshots,
    pub(crate) recovered: raft::RecoveredState,
    pub(crate) identity: raft::Identity,
    pub(crate) findings: Vec<storage::RecoveryFinding>,
    pub(crate) last: LogPosition,
    pub(crate) hard_state: HardState,
    token: u64,
    has_space: Arc<AtomicBool>,
}

impl Node {
    pub(crate) fn start(opened: OpenedStorage) -> Node {
        let (completed, completions) = mpsc::channel();
        let last = LogPosition {
            id: opened.recovered.last,
            checksum: opened.recovered.last_checksum,
        };
        let hard_state = opened.recovered.hard_state;
        let has_space = Arc::new(AtomicBool::new(true));
        let reported = Arc::clone(&has_space);
        let handle = opened.writer.start(move |completion| {
            if let WriterEvent::Space(space) = completion {
                reported.store(space == raft::DiskSpaceLevel::Ample, Ordering::SeqCst);
            }
            let _ = completed.send(completion);
        });
        Node {
            handle: Some(handle.expect("a thread")),
            completions,
            reader: opened.reader,
            tables: opened.tables,
            snapshots: opened.snapshots,
            recovered: opened.recovered,
            identity: opened.identity,
            findings: opened.findings,
            last,
            hard_state,
            token: 0,
            has_space,
        }
    }

    /// Returns whether there is enough free space for writes to be accepted.
    pub(crate) fn has_enough_space(&self) -> bool {
        self.has_space.load(Ordering::SeqCst)
    }

    pub(crate) fn open(dir: &Path) -> Node {
        Node::start(open(dir).unwrap_or_else(|error| panic!("does not open: {error}")))
    }

    pub(crate) fn open_with_faults(dir: &Path, faults: Faults) -> Node {
        Node::start(open_with_faults(dir, faults).unwrap_or_else(|error| panic!("does not open: {error}")))
    }

    /// Creates entries that continue the log.
    pub(crate) fn next_entries(&mut self, term: u64, payloads: &[&[u8]]) -> Vec<Entry> {
        payloads
            .iter()
            .map(|payload| self.next_entry(term, EntryKind::Command, payload))
            .collect()
    }

    pub(crate) fn next_entry(&mut self, term: u64, kind: EntryKind, payload: &[u8]) -> Entry {
        let id = EntryId {
            term: Term(term),
            index: self.last.id.index.next(),
        };
        let entry = Entry::with_checksum(id, kind, Bytes::copy_from_slice(payload), self.last.checksum);
        self.last = LogPosition {
            id,
            checksum: entry.checksum,
        };
        entry
    }

    /// Submits a write without waiting, and returns its token.
    pub(crate) fn submit(&mut self, persist: Persist) -> Token {
        self.token += 1;
        let token = Token(self.token);
        if let Some(hard_state) = persist.hard_state {
            self.hard_state = hard_state;
        }
        self.handle
            .as_ref()
            .expect("running")
            .submit(Persist { token, ..persist });
        token
    }

    /// Waits until the log write `token` is durable; `Err` when the writer failed first.
    pub(crate) fn wait_until_persisted(&self, token: Token) -> Result<(), String> {
        loop {
            match self.completions.recv_timeout(WAIT_TIMEOUT).expect("an answer") {
                WriterEvent::Persisted { token: done, .. } if done >= token => return Ok(()),
                WriterEvent::Failed(error) => return Err(error.to_string()),
                WriterEvent::Persisted { .. }
                | WriterEvent::SnapshotRefused { .. }
                | WriterEvent::Space(_) => {}
            }
        }
    }

    /// Waits for a log writer event for which `wanted` returns `Some`.
    pub(crate) fn wait_for_completion<T>(&self, wanted: impl Fn(WriterEvent) -> Option<T>) -> T {
        loop {
            let completion = self.completions.recv_timeout(WAIT_TIMEOUT).expect("an answer");
            if let Some(found) = wanted(completion) {
                return found;
            }
        }
    }

    pub(crate) fn persist(&mut self, persist: Persist) -> Result<(), String> {
        let token = self.submit(persist);
        self.wait_until_persisted(token)
    }

    /// Appends command entries in `term` and waits until they are durable.
    pub(crate) fn append(&mut self, term: u64, payloads: &[&[u8]]) -> Result<(), String> {
        let entries = self.next_entries(term, payloads);
        let newer = self.hard_state.term < Term(term);
        let hard_state = newer.then_some(HardState {
            term: Term(term),
            vote: None,
            ..self.hard_state
        });
        self.persist(Persist {
            entries,
            hard_state,
            ..Persist::default()
        })
    }

    /// Prepares a truncation: the next entry will have the index `from`.
    pub(crate) fn prepare_truncation(&mut self, from: u64) -> Index {
        self.last = self.log_position(from - 1);
        Index(from)
    }

    /// The ID and checksum of the entry at `index`.
    pub(crate) fn log_position(&self, index: u64) -> LogPosition {
        if Index(index) == self.recovered.base.id.index {
            return self.recovered.base;
        }
        let entries = self
            .reader
            .entries(Index(index)..Index(index + 1), usize::MAX)
            .expect("an entry");
        LogPosition {
            id: entries[0].id,
            checksum: entries[0].checksum,
        }
    }

    pub(crate) fn vote(&mut self, term: u64, vote: u64) -> Result<(), String> {
        let hard_state = HardState {
            term: Term(term),
            vote: Some(NodeId(vote)),
            ..self.hard_state
        };
        self.persist(Persist {
            hard_state: Some(hard_state),
            ..Persist::default()
        })
    }

    /// Applies all entries up to `index`, writing one row per entry to table 1.
    pub(crate) fn apply_through_index(&self, index: u64) {
        let (batch, point) = self.build_apply_batch(index);
        batch.commit(point).expect("applied");
    }

    /// Like `apply_through_index`, but writes through fjall's journal, like the versions without a write buffer.
    pub(crate) fn apply_via_fjall_journal(&self, index: u64) {
        let (batch, point) = self.build_apply_batch(index);
        batch.commit_journaled(point).expect("applied");
    }

    fn build_apply_batch(&self, index: u64) -> (storage::TablesBatch, LogPosition) {
        let from = self.tables.applied_position().id.index.next();
        let entries = self
            .reader
            .entries(from..Index(index + 1), usize::MAX)
            .expect("entries");
        let mut batch = self.tables.batch();
        for entry in &entries {
            batch.put(
                storage::Table(1),
                &entry.id.index.0.to_be_bytes(),
                entry.payload.clone(),
            );
        }
        let last = entries.last().expect("at least one");
        let point = LogPosition {
            id: last.id,
            checksum: last.checksum,
        };
        (batch, point)
    }

    /// Stops the writer and drops all handles, so that the data directory can be reopened.
    pub(crate) fn close(mut self) {
        if let Some(handle) = self.handle.take() {
            handle.close();
        }
    }

    pub(crate) fn payloads(&self) -> Vec<Vec<u8>> {
        let first = self.reader.first_index();
        let end = Index(self.recovered.last.index.0.max(self.last.id.index.0) + 1);
        if first >= end {
            return Vec::new();
        }
        let entries = self.reader.entries(first..end, usize::MAX).expect("entries");
        entries.iter().map(|entry| entry.payload.to_vec()).collect()
    }
}

/// Recursively copies `from` in the state that a process crash would leave.
pub(crate) fn copy_directory(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("a folder");
    for entry in std::fs::read_dir(from).expect("readable").flatten() {
        let target = to.join(entry.file_name());
        match entry.file_type().expect("a type") {
            kind if kind.is_dir() => copy_directory(&entry.path(), &target),
            _ => {
                // A file may vanish between the listing and the copy, because fjall's worker deletes obsolete files.
                if let Ok(bytes) = read_sparse(&entry.path()) {
                    write_sparse(&target, &bytes.0, bytes.1);
                }
            }
        }
    }
}

/// Reads a sparse file. Returns its content without the trailing hole, and its full length.
pub(crate) fn read_sparse(path: &Path) -> std::io::Result<(Vec<u8>, u64)> {
    use std::os::unix::fs::FileExt;
    let file = std::fs::File::open(path)?;
    let length = file.metadata()?.len();
    let mut end = 0;
    while let Ok(data) = rustix::fs::seek(&file, rustix::fs::SeekFrom::Data(end)) {
        end = rustix::fs::seek(&file, rustix::fs::SeekFrom::Hole(data))?;
    }
    let mut bytes = vec![0; end as usize];
    file.read_exact_at(&mut bytes, 0)?;
    Ok((bytes, length))
}

/// Reads a file without its trailing zeros.
pub(crate) fn read_without_trailing_zeros(path: &Path) -> Vec<u8> {
    let (mut bytes, _) = read_sparse(path).expect("readable");
    let end = bytes
        .iter()
        .rposition(|byte| *byte != 0)
        .map_or(0, |last| last + 1);
    bytes.truncate(end);
    bytes
}

/// A temporary directory, in memory if possible. These tests sync often, and verify the order of writes rather than the
/// disk.
pub(crate) fn temp_dir() -> tempfile::TempDir {
    tempfile::tempdir_in("/dev/shm")
        .or_else(|_| tempfile::tempdir())
        .expect("a folder")
}

pub(crate) fn write_sparse(path: &Path, bytes: &[u8], length: u64) {
    std::fs::write(path, bytes).expect("written");
    std::fs::OpenOptions::new()
        .write(true)
        .open(path)
        .and_then(|file| file.set_len(length))
        .expect("sized");
}

/// The newest fjall journal file in a database directory.
pub(crate) fn newest_journal(database: &Path) -> std::path::PathBuf {
    let mut journals: Vec<(u64, std::path::PathBuf)> = std::fs::read_dir(database)
        .expect("readable")
        .flatten()
        .map(|entry| entry.path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "jnl"))
        .map(|path| (path.file_stem().unwrap().to_str().unwrap().parse().unwrap(), path))
        .collect();
    journals.sort();
    journals.pop().expect("a journal").1
}

/// Bytes allocated to a directory on its volume. Tolerates files being created and deleted concurrently.
pub(crate) fn allocated_bytes(dir: &Path) -> u64 {
    use std::os::unix::fs::MetadataExt;
    let mut bytes = 0;
    for entry in std::fs::read_dir(dir).into_iter().flatten().flatten() {
        let Ok(metadata) = entry.metadata() else { continue };
        bytes += if metadata.is_dir() {
            allocated_bytes(&entry.path())
        } else {
            metadata.blocks() * 512
        };
    }
    bytes
}

pub(crate) fn wait_until(what: &str, holds: impl Fn() -> bool) {
    let deadline = Instant::now() + WAIT_TIMEOUT;
    while !holds() {
        assert!(Instant::now() < deadline, "waited a minute until {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Generates incompressible bytes.
pub(crate) fn incompressible_bytes(seed: u64, length: usize) -> Bytes {
    use rand::{Rng, SeedableRng};
    let mut bytes = vec![0; length];
    rand::rngs::SmallRng::seed_from_u64(seed).fill_bytes(&mut bytes);
    bytes.into()
}
