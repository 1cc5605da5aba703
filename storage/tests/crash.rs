//! Tests crashes at every point where data becomes durable, power cuts within every batch, and I/O errors.
//!
//! A hook copies the data directory at each failpoint, which yields the image that a process crash would leave. For a
//! power cut, the bytes of the batch in progress are truncated, zeroed by sector, or persisted out of order. Every
//! image must open without suspected data loss and contain every acknowledged write.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use raft::{EntryKind, HardState, Index, NodeId, Persist, Term};
use storage::Table;
use storage::fault::{FailPoint, Faults};

use crate::support::{
    Node, copy_directory, init_data_dir, init_data_dir_with_faults, members, newest_journal, open,
    read_sparse, read_without_trailing_zeros, temp_dir, write_sparse,
};

/// The acknowledged state, and the operations in progress.
#[derive(Clone, Default)]
struct AcknowledgedState {
    /// Payload of each acknowledged entry.
    entries: BTreeMap<u64, Vec<u8>>,
    /// Acknowledged term and vote.
    vote: (u64, Option<u64>),
    /// A truncation in progress may already have removed this index and all later ones.
    truncating_from: Option<u64>,
}

struct CrashImage {
    point: FailPoint,
    dir: PathBuf,
    acknowledged: AcknowledgedState,
}

/// Copies the data directory at each failpoint.
struct CrashImageRecorder {
    source: PathBuf,
    images_dir: PathBuf,
    acknowledged: Arc<Mutex<AcknowledgedState>>,
    images: Arc<Mutex<Vec<CrashImage>>>,
}

impl CrashImageRecorder {
    fn new(source: &Path, album: &Path) -> CrashImageRecorder {
        let (acknowledged, images) = Default::default();
        CrashImageRecorder {
            source: source.to_owned(),
            images_dir: album.to_owned(),
            acknowledged,
            images,
        }
    }

    fn faults(&self) -> Faults {
        let (source, album) = (self.source.clone(), self.images_dir.clone());
        let (promise, images) = (self.acknowledged.clone(), self.images.clone());
        Faults::new(move |point| {
            let mut images = images.lock().unwrap();
            let dir = album.join(images.len().to_string());
            copy_directory(&source, &dir);
            images.push(CrashImage {
                point,
                dir,
                acknowledged: promise.lock().unwrap().clone(),
            });
            Ok(())
        })
    }

    fn update_acknowledged(&self, change: impl FnOnce(&mut AcknowledgedState)) {
        change(&mut self.acknowledged.lock().unwrap());
    }
}

/// Opens a crash image twice (the first open repairs it, the second must find nothing to repair), and
/// compares it with the state that was acknowledged when it was taken.
fn check_crash_image(image: &CrashImage, name: &str) {
    for round in ["first", "second"] {
        let name = format!("{name}, {round} open");
        let opened = open(&image.dir).unwrap_or_else(|error| panic!("{name}: {error}"));
        assert_eq!(opened.recovered.suspicion, None, "{name}: {:?}", opened.findings);
        let node = Node::start(opened);
        let first = node.reader.first_index().0;
        for (index, payload) in &image.acknowledged.entries {
            let may_be_cut = image
                .acknowledged
                .truncating_from
                .is_some_and(|from| *index >= from);
            if *index < first || may_be_cut {
                continue;
            }
            let entries = node.reader.entries(Index(*index)..Index(index + 1), usize::MAX);
            let entries = entries.unwrap_or_else(|error| panic!("{name}: entry {index}: {error}"));
            assert_eq!(entries[0].payload, payload, "{name}: entry {index}");
        }
        let hard_state = node.recovered.hard_state;
        let (term, vote) = image.acknowledged.vote;
        assert!(hard_state.term >= Term(term), "{name}: the term went back");
        if hard_state.term == Term(term) && vote.is_some() {
            assert_eq!(hard_state.vote, vote.map(NodeId), "{name}: the vote is forgotten");
        }
        assert!(
            node.recovered.applied >= node.recovered.base.id.index,
            "{name}: state behind the log"
        );
        assert!(
            node.recovered.applied <= node.recovered.last.index,
            "{name}: state ahead of the log"
        );
        let rows = node.tables.scan(Table(1), b"").map(|row| row.expect("a row").0);
        let expected = (1..=node.recovered.applied.0).map(|index| index.to_be_bytes().to_vec());
        assert!(rows.eq(expected), "{name}: rows beside their applied point");
        // The node must still accept writes.
        let mut node = node;
        let term = hard_state.term.0.max(node.recovered.last.term.0);
        node.append(term, &[b"after"])
            .unwrap_or_else(|error| panic!("{name}: {error}"));
        node.close();
    }
}

/// Runs a workload with every kind of operation: appends, votes, a truncation, applying, a compaction and a snapshot.
fn run_workload(node: &mut Node, camera: &CrashImageRecorder) {
    for round in 0..3u64 {
        let payload = format!("one {round}").into_bytes();
        node.append(1, &[&payload]).unwrap();
        camera.update_acknowledged(|promise| drop(promise.entries.insert(round + 2, payload)));
    }
    node.vote(2, 3).unwrap();
    camera.update_acknowledged(|promise| promise.vote = (2, Some(3)));
    // Let the recorded fsync position reach the end of the log, so that the truncation goes below it (see
    // `RaftBug::SuspectKeepsMatchIndex`).
    camera.update_acknowledged(|promise| promise.truncating_from = Some(3));
    let truncate_from = Some(node.prepare_truncation(3));
    let entries = node.next_entries(3, &[b"over", b"written"]);
    let hard_state = Some(HardState {
        term: Term(3),
        vote: None,
        ..node.hard_state
    });
    node.persist(Persist {
        truncate_from,
        entries,
        hard_state,
        ..Persist::default()
    })
    .unwrap();
    camera.update_acknowledged(|promise| {
        promise.truncating_from = None;
        promise.entries.split_off(&3);
        promise.entries.insert(3, b"over".to_vec());
        promise.entries.insert(4, b"written".to_vec());
        promise.vote = (3, None);
    });
    let configuration = members(&[1, 2, 3]);
    let entry = node.next_entry(3, EntryKind::Configuration, &configuration.encode());
    node.persist(Persist {
        entries: vec![entry],
        ..Persist::default()
    })
    .unwrap();
    node.apply_through_index(4);
    let created = node
        .snapshots
        .create_from_view(&node.tables.view(), &members(&[1]))
        .unwrap();
    assert_eq!(created.last.index, Index(4));
    node.tables.sync().unwrap();
    let compact_to = Some(node.log_position(3));
    node.persist(Persist {
        compact_to,
        ..Persist::default()
    })
    .unwrap();
}

#[test]
fn crash_at_any_failpoint_loses_nothing() {
    let (dir, album) = (temp_dir(), temp_dir());
    init_data_dir(dir.path(), &[1]);
    Node::open(dir.path()).close();
    let camera = CrashImageRecorder::new(dir.path(), album.path());
    let mut node = Node::open_with_faults(dir.path(), camera.faults());
    run_workload(&mut node, &camera);
    node.close();
    let images = camera.images.lock().unwrap();
    let seen = |point| images.iter().filter(|image| image.point == point).count();
    for point in [
        FailPoint::WalCommit,
        FailPoint::WalCommitted,
        FailPoint::MarkSync,
        FailPoint::StateCommit,
        FailPoint::StateStored,
        FailPoint::SnapshotRename,
    ] {
        assert!(seen(point) > 0, "the scenario never met {point:?}");
    }
    for (n, image) in images.iter().enumerate() {
        check_crash_image(image, &format!("image {n} at {:?}", image.point));
    }
}

#[test]
fn power_cut_within_batch_keeps_acknowledged_data() {
    let (dir, album) = (temp_dir(), temp_dir());
    init_data_dir(dir.path(), &[1]);
    let camera = CrashImageRecorder::new(dir.path(), album.path());
    let mut node = Node::open_with_faults(dir.path(), camera.faults());
    for round in 0..3u64 {
        let payload = vec![b'a' + round as u8; 1_300];
        node.append(1, &[&payload, b"x"]).unwrap();
        camera.update_acknowledged(|promise| {
            promise.entries.insert(2 * round + 2, payload);
            promise.entries.insert(2 * round + 3, b"x".to_vec());
        });
    }
    node.close();
    let images = camera.images.lock().unwrap();
    let mut variants = 0;
    for pair in images.windows(2) {
        if (pair[0].point, pair[1].point) == (FailPoint::WalCommit, FailPoint::WalCommitted) {
            variants += check_torn_writes(&pair[0], &pair[1], &album.path().join("torn"));
        }
    }
    assert!(variants >= 30, "{variants} variants");
}

/// Checks every way in which the bytes written between `before` and `after` may have reached the disk.
fn check_torn_writes(before: &CrashImage, after: &CrashImage, scratch: &Path) -> usize {
    let journal = newest_journal(&after.dir.join("wal"));
    let old = read_without_trailing_zeros(&newest_journal(&before.dir.join("wal"))).len();
    let new = read_without_trailing_zeros(&journal);
    let length = std::fs::metadata(&journal).unwrap().len();
    let mut variants: Vec<(String, Vec<u8>)> = Vec::new();
    for cut in (old..new.len()).step_by(97) {
        variants.push((format!("cut at {cut}"), new[..cut].to_vec()));
    }
    let sectors = old / 512..new.len().div_ceil(512);
    for sector in sectors {
        // One sector of the new bytes is missing, but the following ones were written.
        let mut bytes = new.clone();
        let range = (sector * 512).max(old)..((sector + 1) * 512).min(new.len());
        bytes[range].fill(0);
        variants.push((format!("sector {sector} zeroed"), bytes));
    }
    let count = variants.len();
    for (name, bytes) in variants {
        let _ = std::fs::remove_dir_all(scratch);
        copy_directory(&after.dir, scratch);
        write_sparse(
            &scratch.join("wal").join(journal.file_name().unwrap()),
            &bytes,
            length,
        );
        let image = CrashImage {
            point: after.point,
            dir: scratch.to_owned(),
            acknowledged: before.acknowledged.clone(),
        };
        check_crash_image(&image, &name);
    }
    count
}

#[test]
fn state_with_reordered_pages_is_restored_from_log() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let mut node = Node::open(dir.path());
    for round in 0..4u64 {
        node.append(1, &[&[b'a' + round as u8; 700]]).unwrap();
        node.apply_via_fjall_journal(round + 2);
    }
    node.close();
    let journal = newest_journal(&dir.path().join("state"));
    let (bytes, length) = read_sparse(&journal).unwrap();
    let used = read_without_trailing_zeros(&journal).len();
    let scratch = temp_dir();
    for sector in 0..used.div_ceil(512) {
        let image = scratch.path().join(sector.to_string());
        copy_directory(dir.path(), &image);
        let mut bytes = bytes.clone();
        bytes[sector * 512..((sector + 1) * 512).min(used)].fill(0);
        write_sparse(
            &image.join("state").join(journal.file_name().unwrap()),
            &bytes,
            length,
        );
        let node = Node::open(&image);
        assert_eq!(
            node.recovered.suspicion, None,
            "sector {sector}: {:?}",
            node.findings
        );
        assert_eq!(node.recovered.last.index, Index(5));
        assert!(node.recovered.applied < Index(5), "sector {sector}");
        node.apply_through_index(5);
        let rows: Vec<_> = node
            .tables
            .scan(storage::Table(1), b"")
            .map(|row| row.unwrap().1)
            .collect();
        assert_eq!(rows.len(), 5);
        node.close();
    }
}

#[test]
fn failed_write_is_fatal_and_stops_completions() {
    let points = [
        FailPoint::WalCommit,
        FailPoint::WalCommitted,
        FailPoint::MarkWrite,
        FailPoint::MarkSync,
    ];
    for point in points {
        let dir = temp_dir();
        init_data_dir(dir.path(), &[1]);
        // Opening also passes the failpoints of the log checkpoint file, so the fault is armed only afterwards.
        let visits = Arc::new(std::sync::atomic::AtomicUsize::new(0));
        let counter = visits.clone();
        let armed = Arc::new(std::sync::atomic::AtomicBool::new(false));
        let trigger = armed.clone();
        let faults = Faults::new(move |at| {
            use std::sync::atomic::Ordering::SeqCst;
            if at == point && trigger.load(SeqCst) && counter.fetch_add(1, SeqCst) == 0 {
                return Err(std::io::Error::other("injected"));
            }
            Ok(())
        });
        let mut node = Node::open_with_faults(dir.path(), faults);
        node.append(1, &[b"kept"]).unwrap();
        armed.store(true, std::sync::atomic::Ordering::SeqCst);
        let error = node.vote(5, 1).unwrap_err();
        assert!(error.contains("injected"), "{point:?}: {error}");
        // Later writes are rejected: no completion arrives, even after the handle is dropped.
        node.submit(Persist::default());
        let completions = std::mem::replace(&mut node.completions, std::sync::mpsc::channel().1);
        assert_eq!(
            node.handle
                .as_ref()
                .unwrap()
                .metrics()
                .failed
                .load(std::sync::atomic::Ordering::Relaxed),
            1
        );
        node.close();
        assert!(
            completions.try_recv().is_err(),
            "{point:?}: something was answered after the failure"
        );
        let node = Node::open(dir.path());
        assert_eq!(node.recovered.last.index, Index(2));
        assert_eq!(node.recovered.suspicion, None, "{point:?}: {:?}", node.findings);
        node.close();
    }
}

#[test]
fn initialization_survives_crash_at_every_step() {
    let (dir, album) = (temp_dir(), temp_dir());
    let camera = CrashImageRecorder::new(dir.path(), album.path());
    init_data_dir_with_faults(dir.path(), &[1], camera.faults()).unwrap();
    let images = camera.images.lock().unwrap();
    assert!(images.len() >= 8, "{} images", images.len());
    for (n, image) in images.iter().enumerate() {
        let mut directory = storage::DataDir::open(&image.dir).unwrap();
        let stage = directory
            .stage()
            .unwrap_or_else(|error| panic!("image {n} at {:?}: {error}", image.point));
        match stage {
            storage::InitStage::Empty => {
                directory
                    .begin_init(crate::support::NODE, crate::support::INCARNATION, None)
                    .unwrap();
                directory
                    .finish_init(crate::support::TEST_CLUSTER_ID, Some(&members(&[1])))
                    .unwrap();
            }
            storage::InitStage::Started { incarnation, .. } => {
                assert_eq!(incarnation, crate::support::INCARNATION);
                directory
                    .finish_init(crate::support::TEST_CLUSTER_ID, Some(&members(&[1])))
                    .unwrap();
            }
            storage::InitStage::Formed => {}
        }
        drop(directory);
        let node = Node::open(&image.dir);
        assert_eq!(
            node.recovered.configurations,
            vec![(Index(1), members(&[1]))],
            "image {n}"
        );
        assert_eq!(node.recovered.suspicion, None);
        node.close();
    }
}

#[test]
fn entries_above_checkpoint_are_rewritten_before_sending() {
    let (dir, album) = (temp_dir(), temp_dir());
    init_data_dir(dir.path(), &[1]);
    let camera = CrashImageRecorder::new(dir.path(), album.path());
    let mut node = Node::open_with_faults(dir.path(), camera.faults());
    node.append(1, &[b"above the mark"]).unwrap();
    node.close();
    // The crash image just after the commit, when the entry is above the recorded fsync position.
    let images = camera.images.lock().unwrap();
    let image = images
        .iter()
        .find(|image| image.point == FailPoint::WalCommitted)
        .unwrap();
    let before = read_without_trailing_zeros(&newest_journal(&image.dir.join("wal"))).len();
    let opened = open(&image.dir).unwrap();
    assert_eq!(opened.recovered.last.index, Index(2));
    drop(opened);
    let journal = read_without_trailing_zeros(&newest_journal(&image.dir.join("wal")));
    let mut rewritten = 0;
    storage::journal::scan_items(&journal[before..], &mut |item| {
        rewritten += usize::from(item.key == 2u64.to_be_bytes());
    });
    assert_eq!(rewritten, 1, "entry 2 is not in the journal a second time");
}

/// Data that a failed sync left in the page cache must not become a hole before data that is synced later. The other
/// tests in this file verify that the rewrite leaves the bytes unchanged.
#[test]
fn newest_journal_is_rewritten_before_appending() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let mut node = Node::open(dir.path());
    node.append(1, &[b"kept"]).unwrap();
    node.close();
    let order = Arc::new(Mutex::new(Vec::new()));
    let seen = order.clone();
    let faults = Faults::new(move |point| {
        seen.lock().unwrap().push(point);
        Ok(())
    });
    Node::open_with_faults(dir.path(), faults).close();
    assert_eq!(
        order.lock().unwrap().first(),
        Some(&FailPoint::JournalWrittenAgain)
    );
    let failing = Faults::fail_nth(FailPoint::JournalWrittenAgain, 0);
    assert!(crate::support::open_with_faults(dir.path(), failing).is_err());
    let node = Node::open(dir.path());
    assert_eq!(
        (node.recovered.last.index, node.recovered.suspicion),
        (Index(2), None)
    );
}

#[test]
fn both_copies_of_vote_are_durable_before_sending() {
    let (dir, album) = (temp_dir(), temp_dir());
    init_data_dir(dir.path(), &[1, 2, 3]);
    let camera = CrashImageRecorder::new(dir.path(), album.path());
    let mut node = Node::open_with_faults(dir.path(), camera.faults());
    node.vote(7, 2).unwrap();
    copy_directory(dir.path(), &album.path().join("answered"));
    node.close();
    let answered = album.path().join("answered");
    let Ok(storage::checkpoint::CheckpointSlots::Read { mark, .. }) =
        storage::checkpoint::CheckpointSlots::read(&answered.join("mark"))
    else {
        panic!("no mark");
    };
    assert_eq!((mark.term, mark.vote), (Term(7), Some(NodeId(2))));
    // The vote is stored twice: the log still has it when the log checkpoint file is one write behind, and vice versa.
    for image in camera
        .images
        .lock()
        .unwrap()
        .iter()
        .filter(|image| image.point == FailPoint::MarkWrite)
    {
        let Ok(opened) = open(&image.dir) else {
            panic!("does not open")
        };
        assert!(opened.recovered.hard_state.term <= Term(7));
    }
}
