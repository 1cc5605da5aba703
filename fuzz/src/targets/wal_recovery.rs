//! `storage::DataDir::start`: a real data directory with arbitrary damage, opened twice.
//!
//! * The directory is opened, or rejected with an explanation. Nothing panics.
//! * The log and the rows after opening are a prefix of what was written, and never other data.
//! * If the node is healthy (not suspected of data loss), every log entry up to the recorded fsync position exists, no
//!   intact batch was dropped, and term and vote are those that were written last.
//! * A directory that is rejected or suspected of data loss stays so after the next start. A healthy directory stays
//!   healthy.
//!
//! The directories contain the data of a member of a three-node cluster: after a crash (the recorded fsync position is
//! far behind), after a clean shutdown (it is at the end of the log), and with a snapshot and a compacted log. They are
//! created once by the real storage. An input selects files and how to corrupt them.

use std::error::Error;
use std::fs::{self, File};
use std::panic;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, Once, OnceLock, mpsc};

use bytes::Bytes;
use raft::{Boot, Entry, EntryId, EntryKind, HardState, Index, LogPosition, NodeId, Persist, Term, Token};
use storage::checkpoint::{CheckpointSlots, LogCheckpoint};
use storage::{ClusterId, DataDir, OpenedStorage, Options, Table, Volume, WriterEvent, WriterHandle};

use crate::damage::FileCorruption;
use crate::input::FuzzInput;
use crate::messages::{membership_with_voters, node_incarnation};

const FUZZ_CLUSTER_ID: ClusterId = ClusterId(0xc1);
const ROWS_TABLE: Table = Table(1);

/// Number of WAL batches in each generated data directory, and of log entries per batch.
const WAL_BATCH_COUNT: u64 = 4;
const ENTRIES_PER_WAL_BATCH: u64 = 3;

/// Maximum number of corruptions in one directory.
const CORRUPTIONS_MAX: usize = 3;

/// Corrupts a data directory as the input specifies, opens it twice, and checks the recovered data.
pub fn check(data: &[u8]) {
    ignore_third_party_panics();
    let mut input = FuzzInput::new(data);
    let images = data_dir_images();
    let image = &images[input.number_below(images.len())];
    let files = image.corrupted_files(&mut input);
    let dir = super::temp_dir();
    image.write(dir.path(), &files);
    let mark = readable_checkpoint(&files);
    let first = image.open(dir.path(), &files, mark);
    let second = image.open(dir.path(), &files, mark);
    match first {
        OpenOutcome::Healthy { last } => assert_eq!(second, OpenOutcome::Healthy { last }),
        OpenOutcome::Suspect | OpenOutcome::Refused => {
            let healed = matches!(second, OpenOutcome::Healthy { .. });
            assert!(!healed, "{first:?}, and after a restart nobody knows of it");
        }
    }
}

/// Result of opening a possibly corrupt data directory.
#[derive(Debug, PartialEq)]
enum OpenOutcome {
    Healthy { last: Index },
    Suspect,
    Refused,
}

/// A file in a data directory: its name, its bytes without trailing zeros, and its length.
#[derive(Clone, Debug, PartialEq)]
struct FileImage {
    name: PathBuf,
    bytes: Vec<u8>,
    length: u64,
}

/// A data directory, and the data that was written to it.
struct DataDirImage {
    /// All directories below the root, including empty ones, which fjall needs.
    directories: Vec<PathBuf>,
    files: Vec<FileImage>,
    /// The written log entries, starting at index 1.
    entries: Vec<Entry>,
    /// Start and end offset of each batch in the WAL file, and the index of its last log entry.
    batches: Vec<(usize, usize, Index)>,
    /// Path of the WAL file in `wal/`.
    journal: String,
    hard: HardState,
    boot: Boot,
    applied: Index,
    /// The recorded vote and fsync position, before any corruption.
    mark: LogCheckpoint,
}

// --- invariants -----------------------------------------------------------------------------------

impl DataDirImage {
    fn corrupted_files(&self, input: &mut FuzzInput<'_>) -> Vec<FileImage> {
        let mut files = self.files.clone();
        for _ in 0..input.number_below(CORRUPTIONS_MAX + 1) {
            // Half of the corruptions target the files that recovery depends on most.
            let chosen = match input.read_u8() {
                0..=95 => files.iter().position(|file| file.name.ends_with(&self.journal)),
                96..=127 => files.iter().position(|file| file.name == Path::new("mark")),
                other => Some(usize::from(other) % files.len()),
            };
            let file = &mut files[chosen.expect("journal and mark are there")];
            if let Some(damage) = FileCorruption::from_input(input, file.bytes.len()) {
                damage.apply(&mut file.bytes);
                file.length = match damage {
                    FileCorruption::Truncate { length } if input.read_bool() => length as u64,
                    _ => file.length,
                };
            }
        }
        files
    }

    fn open(&self, dir: &Path, files: &[FileImage], mark: Option<LogCheckpoint>) -> OpenOutcome {
        let opened = match DataDir::open(dir).and_then(|directory| directory.start(storage_options())) {
            Ok(opened) => opened,
            Err(error) => {
                assert!(error.to_string().len() > 20, "refused without a word: {error}");
                return OpenOutcome::Refused;
            }
        };
        self.assert_log_is_prefix(&opened);
        self.assert_rows_match_applied_index(&opened);
        let last = opened.recovered.last.index;
        if opened.recovered.suspicion.is_some() {
            return OpenOutcome::Suspect;
        }
        let mark = mark.expect("a folder without a mark is refused");
        assert!(
            last >= mark.synced.id.index,
            "healthy, and it ends at {last} before the mark"
        );
        self.assert_no_intact_batch_lost(last, files);
        let is_newest_mark = mark == self.mark;
        if is_newest_mark {
            let found = opened.recovered.hard_state;
            assert_eq!(
                (found.term, found.vote),
                (self.hard.term, self.hard.vote),
                "another promise"
            );
            assert!(opened.identity.boot > self.boot, "a boot number twice");
        }
        OpenOutcome::Healthy { last }
    }

    /// Checks that the recovered log contains only entries that were written.
    fn assert_log_is_prefix(&self, opened: &OpenedStorage) {
        let (base, last) = (opened.recovered.base, opened.recovered.last);
        assert_eq!(opened.identity.id, NodeId(1));
        for (point, what) in [(base.id, "base"), (last, "end")] {
            let known = self.entry(point.index).map(|entry| entry.id);
            assert!(
                point.index == Index(0) || known == Some(point),
                "a {what} that was not written: {point:?}"
            );
        }
        if last.index == base.id.index {
            return;
        }
        let range = base.id.index.next()..last.index.next();
        let found = opened
            .reader
            .entries(range.clone(), usize::MAX)
            .expect("what it says it has");
        assert_eq!(found.len() as u64, range.end.0 - range.start.0);
        for entry in found {
            assert_eq!(
                Some(&entry),
                self.entry(entry.id.index),
                "an entry that was not written"
            );
        }
    }

    fn entry(&self, index: Index) -> Option<&Entry> {
        self.entries.get(usize::try_from(index.0.checked_sub(1)?).ok()?)
    }

    /// Checks that the state matches its applied index: it must have the rows of all entries up to that index, and no
    /// others.
    fn assert_rows_match_applied_index(&self, opened: &OpenedStorage) {
        let applied = opened.tables.applied_position().id.index;
        assert!(applied <= self.applied, "applied {applied} of {}", self.applied);
        let mut expected = self.entries.iter().take(applied.0 as usize);
        for row in opened.tables.scan(ROWS_TABLE, &[]) {
            // Damage in a table file is only detected when the file is read.
            let Ok((key, value)) = row else { return };
            let entry = expected.next().expect("a row beyond the applied point");
            assert_eq!(key[..], entry.id.index.0.to_be_bytes());
            assert_eq!(value, entry.payload);
        }
        assert!(expected.next().is_none(), "rows are missing");
    }

    /// Checks that recovery dropped only corrupt WAL batches. An intact batch after a corrupt one proves that
    /// the corrupt one had been synced.
    fn assert_no_intact_batch_lost(&self, last: Index, files: &[FileImage]) {
        let now = file_content(files, &format!("wal/{}", self.journal));
        let before = file_content(&self.files, &format!("wal/{}", self.journal));
        for (start, end, batch_last) in &self.batches {
            let is_intact = now.get(*start..*end) == before.get(*start..*end);
            assert!(
                !is_intact || *batch_last <= last,
                "the batch that ends at {batch_last} is intact, and the log ends at {last} and is healthy"
            );
        }
    }
}

/// The vote and fsync position that can still be read after the corruption.
fn readable_checkpoint(files: &[FileImage]) -> Option<LogCheckpoint> {
    match CheckpointSlots::parse(file_content(files, "mark")) {
        CheckpointSlots::Read { mark, .. } => Some(mark),
        CheckpointSlots::Missing | CheckpointSlots::Lost => None,
    }
}

fn file_content<'a>(files: &'a [FileImage], name: &str) -> &'a [u8] {
    let file = files.iter().find(|file| file.name == Path::new(name));
    file.map_or(&[], |file| &file.bytes)
}

// --- data directories -----------------------------------------------------------------------------

fn data_dir_images() -> &'static [DataDirImage] {
    static IMAGES: OnceLock<Vec<DataDirImage>> = OnceLock::new();
    IMAGES.get_or_init(|| {
        vec![
            create_image(false, false),
            create_image(true, false),
            create_image(true, true),
        ]
    })
}

/// A running log writer.
struct RunningLogWriter {
    handle: Option<WriterHandle>,
    completions: mpsc::Receiver<WriterEvent>,
    token: u64,
    last: LogPosition,
    entries: Vec<Entry>,
}

impl RunningLogWriter {
    fn persist(&mut self, persist: Persist) {
        self.token += 1;
        let token = Token(self.token);
        let handle = self.handle.as_ref().expect("running");
        handle.submit(Persist { token, ..persist });
        loop {
            match self.completions.recv().expect("an answer") {
                WriterEvent::Persisted { token: done, .. } if done == token => return,
                WriterEvent::Failed(error) => panic!("the disk of this machine failed: {error}"),
                _ => {}
            }
        }
    }

    fn append_batch(&mut self, term: Term) -> Vec<Entry> {
        let first = self.entries.len();
        for _ in 0..ENTRIES_PER_WAL_BATCH {
            let index = self.last.id.index.next();
            let payload = Bytes::from(format!(
                "entry {index} of term {term}, {}",
                "x".repeat(index.0 as usize)
            ));
            let id = EntryId { term, index };
            let entry = Entry::with_checksum(id, EntryKind::Command, payload, self.last.checksum);
            self.last = LogPosition {
                id,
                checksum: entry.checksum,
            };
            self.entries.push(entry);
        }
        self.entries[first..].to_vec()
    }
}

/// Creates a data directory image. If `is_closed`, the log writer is shut down cleanly, so the recorded fsync position
/// is at the end of the log. If `is_cut`, a snapshot is taken halfway, and the log is compacted up to it.
fn create_image(is_closed: bool, is_cut: bool) -> DataDirImage {
    let dir = super::temp_dir();
    let mut directory = DataDir::open(dir.path()).expect("a folder");
    directory
        .begin_init(NodeId(1), node_incarnation(1), Some(FUZZ_CLUSTER_ID))
        .expect("begun");
    directory
        .finish_init(FUZZ_CLUSTER_ID, Some(&membership_with_voters([1, 2, 3])))
        .expect("formed");
    let opened = directory.start(storage_options()).expect("open");
    let boot = opened.identity.boot;
    let founding = opened
        .reader
        .entries(Index(1)..Index(2), usize::MAX)
        .expect("entry 1");
    let (completed, completions) = mpsc::channel();
    let handle = opened.writer.start(move |completion| {
        let _ = completed.send(completion);
    });
    let mut writer = RunningLogWriter {
        handle: Some(handle.expect("a thread")),
        completions,
        token: 0,
        last: LogPosition {
            id: opened.recovered.last,
            checksum: opened.recovered.last_checksum,
        },
        entries: founding,
    };
    let journal = newest_wal_file(&dir.path().join("wal"));
    let mut batches = Vec::new();
    let mut hard = opened.recovered.hard_state;
    for batch in 0..WAL_BATCH_COUNT {
        let start = read_without_trailing_zeros(&journal).len();
        let term = Term(1 + batch / 2);
        let entries = writer.append_batch(term);
        hard = HardState {
            term,
            vote: Some(NodeId(1 + batch / 2)),
            commit: entries[0].id.index,
        };
        writer.persist(Persist {
            entries,
            hard_state: Some(hard),
            ..Persist::default()
        });
        batches.push((
            start,
            read_without_trailing_zeros(&journal).len(),
            writer.last.id.index,
        ));
    }
    let applied = Index(1 + ENTRIES_PER_WAL_BATCH * WAL_BATCH_COUNT / 2);
    apply_entries(&opened.tables, &writer.entries, applied);
    if is_cut {
        let configuration = membership_with_voters([1, 2, 3]);
        let meta = opened
            .snapshots
            .create_from_view(&opened.tables.view(), &configuration)
            .expect("a snapshot");
        let base = LogPosition {
            id: meta.last,
            checksum: meta.checksum,
        };
        let start = read_without_trailing_zeros(&journal).len();
        writer.persist(Persist {
            compact_to: Some(base),
            hard_state: Some(hard),
            ..Persist::default()
        });
        batches.push((
            start,
            read_without_trailing_zeros(&journal).len(),
            writer.last.id.index,
        ));
    }
    if is_closed {
        writer.handle.take().expect("running").close();
    }
    // Files copied at this point look as they would after a crash: they contain all writes, synced or not.
    let (directories, files) = read_files_at_rest(dir.path());
    let mark = readable_checkpoint(&files).expect("a mark");
    if let Some(handle) = writer.handle.take() {
        handle.close();
    }
    DataDirImage {
        directories,
        files,
        entries: writer.entries,
        batches,
        journal: journal
            .file_name()
            .expect("a name")
            .to_string_lossy()
            .into_owned(),
        hard,
        boot,
        applied,
        mark,
    }
}

/// Writes and syncs a row for each entry up to `applied`.
fn apply_entries(tables: &storage::Tables, entries: &[Entry], applied: Index) {
    for entry in entries.iter().take(applied.0 as usize) {
        let mut batch = tables.batch();
        batch.put(ROWS_TABLE, &entry.id.index.0.to_be_bytes(), entry.payload.clone());
        let point = LogPosition {
            id: entry.id,
            checksum: entry.checksum,
        };
        batch.commit(point).expect("applied");
    }
    tables.sync().expect("synced");
}

/// Options that report sufficient disk space, regardless of the actual disk.
fn storage_options() -> Options {
    let volume = Volume {
        free_bytes: 1 << 40,
        total_bytes: 1 << 41,
    };
    Options {
        space_probe: Some(Arc::new(move || Ok(volume))),
        ..Options::default()
    }
}

fn newest_wal_file(database: &Path) -> PathBuf {
    let files = fs::read_dir(database)
        .expect("readable")
        .flatten()
        .map(|entry| entry.path());
    let journals = files.filter(|path| path.extension().is_some_and(|extension| extension == "jnl"));
    journals.max().expect("a journal")
}

/// Reads a file, omitting its trailing zeros.
fn read_without_trailing_zeros(path: &Path) -> Vec<u8> {
    storage::journal::read_content(path).expect("readable")
}

/// Reads the files until two copies are equal, because background threads replace and delete files meanwhile.
fn read_files_at_rest(root: &Path) -> (Vec<PathBuf>, Vec<FileImage>) {
    const ATTEMPTS_MAX: usize = 100;
    let mut previous = read_files(root);
    for _ in 0..ATTEMPTS_MAX {
        match (previous, read_files(root)) {
            (Ok(first), Ok(second)) if first == second => return second,
            (_, latest) => previous = latest,
        }
    }
    panic!(
        "the data directory keeps changing; last error: {:?}",
        previous.err()
    );
}

/// Lists the directories below `root` and their files, without the lock file.
fn read_files(root: &Path) -> Result<(Vec<PathBuf>, Vec<FileImage>), Box<dyn Error>> {
    let (mut dirs, mut files) = (Vec::new(), Vec::new());
    let mut unread = vec![root.to_owned()];
    while let Some(dir) = unread.pop() {
        for entry in fs::read_dir(&dir)? {
            let entry = entry?;
            let path = entry.path();
            let name = path.strip_prefix(root).expect("below the root").to_owned();
            if path.is_dir() {
                unread.push(path);
                dirs.push(name);
            } else if !name.ends_with("LOCK") {
                files.push(FileImage {
                    name,
                    length: entry.metadata()?.len(),
                    bytes: storage::journal::read_content(&path)?,
                });
            }
        }
    }
    files.sort_by(|a, b| a.name.cmp(&b.name));
    Ok((dirs, files))
}

impl DataDirImage {
    /// Writes these files to disk as a data directory.
    fn write(&self, root: &Path, files: &[FileImage]) {
        for dir in &self.directories {
            fs::create_dir_all(root.join(dir)).expect("created");
        }
        for content in files {
            let path = root.join(&content.name);
            fs::write(&path, &content.bytes).expect("written");
            let file = File::options().write(true).open(&path).expect("open");
            file.set_len(content.length).expect("sized");
        }
    }
}

/// fjall panics on some kinds of damage. `storage` catches these panics and converts them to errors, but libFuzzer's
/// hook would abort the process. So the hook ignores panics that originate in third-party code. If such a panic is not
/// caught, the run still fails.
fn ignore_third_party_panics() {
    static INSTALL_PANIC_HOOK: Once = Once::new();
    INSTALL_PANIC_HOOK.call_once(|| {
        let usual = Mutex::new(panic::take_hook());
        panic::set_hook(Box::new(move |info| {
            let is_ours = info
                .location()
                .is_none_or(|location| !location.file().contains("/registry/"));
            if is_ours && let Ok(usual) = usual.lock() {
                usual(info);
            }
        }));
    });
}

/// Seed inputs: no corruption, and one corruption of each kind in each file.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let mut seeds = vec![("seed-empty".to_owned(), Vec::new())];
    for image in 0..3u8 {
        seeds.push((format!("seed-{image}-whole"), vec![image, 0]));
        for (name, place) in [("wal", 0u8), ("mark", 100), ("other", 131), ("another", 138)] {
            for kind in [0u8, 2, 3] {
                let bytes = vec![image, 1, place, kind, 0x80, 0x01, 3, 1];
                seeds.push((format!("seed-{image}-{name}-{kind}"), bytes));
            }
        }
        seeds.push((
            format!("seed-{image}-two"),
            vec![image, 2, 0, 0, 0, 2, 5, 0, 100, 0, 30, 0, 1, 0],
        ));
    }
    seeds
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Intact directories must open. Otherwise a storage layer that rejects everything would pass this
    /// target.
    #[test]
    fn undamaged_directory_is_healthy_and_complete() {
        for image in data_dir_images() {
            let dir = super::super::temp_dir();
            image.write(dir.path(), &image.files);
            for _ in 0..2 {
                let last = image.entries.last().expect("entries").id.index;
                let outcome = image.open(dir.path(), &image.files, Some(image.mark));
                assert_eq!(outcome, OpenOutcome::Healthy { last });
            }
        }
    }

    /// A cluster member recovers from most corruption, so random inputs rarely make it refuse to start.
    #[test]
    fn directory_without_format_and_checkpoint_files_is_rejected() {
        for image in data_dir_images() {
            let mut files = image.files.clone();
            files.retain(|file| file.name != Path::new("FORMAT") && file.name != Path::new("mark"));
            let dir = super::super::temp_dir();
            image.write(dir.path(), &files);
            assert_eq!(image.open(dir.path(), &files, None), OpenOutcome::Refused);
        }
    }

    #[test]
    fn random_corruption_yields_both_clean_recovery_and_suspected_data_loss() {
        ignore_third_party_panics();
        let mut seen = [0; 3];
        let mut rng = crate::mutate::SplitMix64::new(7);
        for _ in 0..80 {
            let data = rng.random_bytes(24);
            let mut input = FuzzInput::new(&data);
            let image = &data_dir_images()[input.number_below(data_dir_images().len())];
            let files = image.corrupted_files(&mut input);
            let dir = super::super::temp_dir();
            image.write(dir.path(), &files);
            match image.open(dir.path(), &files, readable_checkpoint(&files)) {
                OpenOutcome::Healthy { .. } => seen[0] += 1,
                OpenOutcome::Suspect => seen[1] += 1,
                OpenOutcome::Refused => seen[2] += 1,
            }
        }
        assert!(seen[0] > 0 && seen[1] > 0, "healthy, suspect, refused: {seen:?}");
    }
}
