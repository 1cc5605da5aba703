//! An in-memory disk with a log, a snapshot file and a state machine.

use bytes::Bytes;
use raft::{
    Boot, Configuration, Entry, EntryKind, HardState, Index, Input, LoadRequest, LoadResult, LoadTarget,
    LogPosition, Persist, Raft, RecoveredState, SnapshotMeta, SnapshotTask, Term,
};

/// Contents of a node's disk.
#[derive(Clone, Debug, Default)]
pub(crate) struct Disk {
    pub(crate) hard_state: HardState,
    pub(crate) base: LogPosition,
    pub(crate) base_configuration: Configuration,
    pub(crate) entries: Vec<Entry>,
    pub(crate) suspicion: Option<Boot>,
    pub(crate) snapshot: Option<(SnapshotMeta, Vec<u8>)>,
    /// The received part of a snapshot file.
    pub(crate) partial: Vec<u8>,
    /// Contents of the state machine: the index and payload of every command.
    pub(crate) state: Vec<(Index, Bytes)>,
    pub(crate) applied: Index,
}

impl Disk {
    pub(crate) fn last_index(&self) -> Index {
        Index(self.base.id.index.0 + self.entries.len() as u64)
    }

    pub(crate) fn entry(&self, index: Index) -> Option<&Entry> {
        let offset = index.0.checked_sub(self.base.id.index.0 + 1)?;
        self.entries.get(offset as usize)
    }

    fn configurations(&self) -> Vec<(Index, Configuration)> {
        let mut all = vec![(self.base.id.index, self.base_configuration.clone())];
        let found = self
            .entries
            .iter()
            .filter(|entry| entry.kind == EntryKind::Configuration);
        all.extend(found.map(|entry| (entry.index(), Configuration::decode(&entry.payload).unwrap())));
        all
    }

    fn configuration_at(&self, index: Index) -> Configuration {
        let all = self.configurations();
        all.into_iter()
            .rev()
            .find(|(at, _)| *at <= index)
            .map(|(_, configuration)| configuration)
            .unwrap()
    }

    pub(crate) fn recovered_state(&self) -> RecoveredState {
        let mut terms: Vec<(Index, Term)> = Vec::new();
        for entry in &self.entries {
            if terms.last().is_none_or(|run| run.1 != entry.term()) {
                terms.push((entry.index(), entry.term()));
            }
        }
        RecoveredState {
            hard_state: self.hard_state,
            base: self.base,
            terms,
            sizes: Vec::new(),
            last: self.entries.last().map_or(self.base.id, |entry| entry.id),
            last_checksum: self
                .entries
                .last()
                .map_or(self.base.checksum, |entry| entry.checksum),
            configurations: self.configurations(),
            applied: self.applied,
            snapshot: self.snapshot.as_ref().map(|(meta, _)| meta.clone()),
            suspicion: self.suspicion,
        }
    }

    pub(crate) fn write(&mut self, persist: &Persist, boot: Boot) {
        if let Some(chunk) = &persist.chunk {
            self.partial.truncate(chunk.offset as usize);
            assert_eq!(
                self.partial.len() as u64,
                chunk.offset,
                "a gap in the snapshot file"
            );
            self.partial.extend_from_slice(&chunk.data);
            if chunk.last {
                assert_eq!(crc32fast::hash(&self.partial), chunk.meta.file_checksum);
                self.snapshot = Some((chunk.meta.clone(), std::mem::take(&mut self.partial)));
            }
        }
        if let Some(meta) = &persist.reset_to {
            assert_eq!(self.snapshot.as_ref().map(|(held, _)| held), Some(meta));
            self.base = LogPosition {
                id: meta.last,
                checksum: meta.checksum,
            };
            self.base_configuration = meta.configuration.clone();
            self.entries.clear();
        }
        if let Some(from) = persist.truncate_from {
            self.entries
                .truncate((from.0 - self.base.id.index.0 - 1) as usize);
        }
        for entry in &persist.entries {
            assert_eq!(entry.index(), self.last_index().next(), "a gap in the log");
            self.entries.push(entry.clone());
        }
        self.hard_state = persist.hard_state.unwrap_or(self.hard_state);
        if let Some(base) = persist.compact_to {
            self.base_configuration = self.configuration_at(base.id.index);
            self.entries
                .drain(..(base.id.index.0 - self.base.id.index.0) as usize);
            self.base = base;
        }
        if persist.raise_suspicion {
            self.suspicion = Some(boot);
        }
        if persist.clear_suspicion {
            self.suspicion = None;
        }
    }

    /// Applies committed entries to the state machine. Returns the input that confirms it, unless there are none.
    pub(crate) fn apply(&mut self, entries: &[Entry]) -> Option<Input> {
        self.applied = entries.last()?.index();
        let commands = entries.iter().filter(|entry| entry.kind == EntryKind::Command);
        self.state
            .extend(commands.map(|entry| (entry.index(), entry.payload.clone())));
        Some(Input::Applied(self.applied))
    }

    pub(crate) fn read(&self, load: LoadRequest) -> Input {
        let result = match load.target {
            LoadTarget::Entries { range, bytes_max } => {
                let mut entries: Vec<Entry> = Vec::new();
                let mut bytes = 0;
                let mut index = range.start;
                while index < range.end {
                    let Some(entry) = self.entry(index) else { break };
                    bytes += entry.size_bytes();
                    if bytes > bytes_max && !entries.is_empty() {
                        break;
                    }
                    entries.push(entry.clone());
                    index = index.next();
                }
                if entries.is_empty() {
                    LoadResult::Gone
                } else {
                    LoadResult::Entries(entries)
                }
            }
            LoadTarget::Chunk {
                meta,
                offset,
                bytes_max,
            } => match &self.snapshot {
                Some((held, file)) if *held == meta => {
                    let end = (offset as usize + bytes_max).min(file.len());
                    LoadResult::Chunk(Bytes::copy_from_slice(&file[offset as usize..end]))
                }
                _ => LoadResult::Gone,
            },
        };
        Input::Loaded { id: load.id, result }
    }

    /// Creates or installs a snapshot. Returns the input that confirms it.
    pub(crate) fn run_snapshot_task(&mut self, task: SnapshotTask, raft: &Raft) -> Input {
        match task {
            SnapshotTask::Create { .. } => {
                let (meta, file) = self.create_snapshot(raft);
                self.snapshot = Some((meta.clone(), file));
                Input::SnapshotCreated(Some(meta))
            }
            SnapshotTask::Install(meta) => {
                assert_eq!(self.install_snapshot(), meta);
                Input::Installed(meta)
            }
        }
    }

    /// Loads the snapshot file into the state machine.
    pub(crate) fn install_snapshot(&mut self) -> SnapshotMeta {
        let (meta, file) = self.snapshot.clone().unwrap();
        self.state = read_snapshot(&file);
        self.applied = meta.last.index;
        meta
    }

    fn create_snapshot(&self, raft: &Raft) -> (SnapshotMeta, Vec<u8>) {
        let index = self.applied;
        let (id, checksum) = match self.entry(index) {
            Some(entry) => (entry.id, entry.checksum),
            None => (self.base.id, self.base.checksum),
        };
        assert_eq!(id.index, index);
        let mut file = b"snapshot ".to_vec();
        for (index, payload) in &self.state {
            file.extend_from_slice(format!("{index}={};", String::from_utf8_lossy(payload)).as_bytes());
        }
        let meta = SnapshotMeta {
            last: id,
            checksum,
            configuration: raft.configuration_at(index).unwrap().clone(),
            size_bytes: file.len() as u64,
            file_checksum: crc32fast::hash(&file),
        };
        (meta, file)
    }
}

fn read_snapshot(file: &[u8]) -> Vec<(Index, Bytes)> {
    let text = std::str::from_utf8(file)
        .unwrap()
        .strip_prefix("snapshot ")
        .unwrap();
    let pairs = text
        .split_terminator(';')
        .map(|pair| pair.split_once('=').unwrap());
    pairs
        .map(|(index, payload)| {
            (
                Index(index.parse().unwrap()),
                Bytes::copy_from_slice(payload.as_bytes()),
            )
        })
        .collect()
}
