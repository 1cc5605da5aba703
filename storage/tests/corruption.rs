//! Tests corruption: flipped bits, zeroed sectors, missing files. Either no acknowledged data is lost, or the node
//! fails to start or reports possible data loss. Data is never lost silently, except for the one documented limitation,
//! which is also tested.

use std::path::{Path, PathBuf};

use raft::{Boot, Index, NodeId, Persist, Term};
use storage::checkpoint::{CheckpointSlots, SLOT_BYTES, SLOT_STRIDE};
use storage::journal::{DatabaseKind, JournalScan, scan, scan_journals};
use storage::{OpenError, RecoveryFinding};

use crate::support::{
    Node, copy_directory, init_data_dir, newest_journal, open, options, read_without_trailing_zeros,
    temp_dir, write_sparse,
};

/// The data directory of a member of a three-node cluster, with three synced batches of four entries. The
/// last entries are above the recorded fsync position if `marked` is false.
struct SampleDataDir {
    dir: tempfile::TempDir,
    /// Start offset of each sample batch in the journal file, followed by the end offset of the last batch.
    batches: Vec<usize>,
    journal: PathBuf,
}

const SAMPLE_ENTRY_COUNT: u64 = 12;

fn sample_data_dir(ids: &[u64], marked: bool) -> SampleDataDir {
    let dir = temp_dir();
    init_data_dir(dir.path(), ids);
    let mut node = Node::open(dir.path());
    let mut batches = Vec::new();
    let copy = temp_dir();
    for batch in 0..3u8 {
        let payloads: Vec<Vec<u8>> = (0..4).map(|n| vec![b'a' + 4 * batch + n; 40]).collect();
        let payloads: Vec<&[u8]> = payloads.iter().map(Vec::as_slice).collect();
        batches.push(read_without_trailing_zeros(&newest_journal(&dir.path().join("wal"))).len());
        node.append(1, &payloads).unwrap();
    }
    batches.push(read_without_trailing_zeros(&newest_journal(&dir.path().join("wal"))).len());
    if marked {
        node.close();
        let journal = newest_journal(&dir.path().join("wal"))
            .file_name()
            .unwrap()
            .into();
        return SampleDataDir {
            dir,
            batches,
            journal,
        };
    }
    // Simulate a crash now, while the recorded fsync position is still where startup left it.
    copy_directory(dir.path(), copy.path());
    node.close();
    let journal = newest_journal(&copy.path().join("wal"))
        .file_name()
        .unwrap()
        .into();
    SampleDataDir {
        dir: copy,
        batches,
        journal,
    }
}

/// Result of opening a corrupted copy.
#[derive(Debug, PartialEq)]
enum OpenOutcome {
    /// All entries are present.
    Intact,
    /// The node starts, but does not count towards a quorum.
    Suspect,
    /// The node fails to start, with this error message.
    Refused(String),
    /// Entries were lost silently.
    SilentLoss { last: u64 },
}

impl SampleDataDir {
    fn corrupted_copy(&self, change: impl FnOnce(&mut Vec<u8>)) -> tempfile::TempDir {
        let copy = temp_dir();
        copy_directory(self.dir.path(), copy.path());
        let path = copy.path().join("wal").join(&self.journal);
        let mut bytes = read_without_trailing_zeros(&path);
        change(&mut bytes);
        write_sparse(&path, &bytes, 64 << 20);
        copy
    }

    fn open_outcome(&self, change: impl FnOnce(&mut Vec<u8>)) -> OpenOutcome {
        open_outcome(self.corrupted_copy(change).path())
    }
}

fn open_outcome(dir: &Path) -> OpenOutcome {
    let opened = match open(dir) {
        Ok(opened) => opened,
        Err(error) => return OpenOutcome::Refused(error.to_string()),
    };
    if opened.recovered.suspicion.is_some() {
        return OpenOutcome::Suspect;
    }
    let node = Node::start(opened);
    let last = node.recovered.last.index.0;
    if last != SAMPLE_ENTRY_COUNT + 1 {
        return OpenOutcome::SilentLoss { last };
    }
    for (n, payload) in node.payloads()[1..].iter().enumerate() {
        assert_eq!(
            *payload,
            vec![b'a' + n as u8; 40],
            "entry {} is another one",
            n + 2
        );
    }
    OpenOutcome::Intact
}

/// Tests every kind of corruption of a fjall journal file in `wal/`, below the recorded fsync position.
#[test]
fn every_kind_of_journal_corruption_is_reported_as_data_loss() {
    let sample = sample_data_dir(&[1, 2, 3], true);
    let [first, second, third, end] = sample.batches[..] else {
        panic!("three batches")
    };
    type CorruptionFn = Box<dyn FnOnce(&mut Vec<u8>)>;
    let rows: Vec<(&str, CorruptionFn)> = vec![
        (
            "file cut inside the last batch",
            Box::new(move |b| b.truncate(third + 60)),
        ),
        (
            "end marker of the last batch zero",
            Box::new(move |b| b[end - 13..].fill(0)),
        ),
        (
            "last batch: value wrong",
            Box::new(move |b| b[third + 13 + 29 + 35] ^= 1),
        ),
        (
            "last batch: zeros inside a value",
            Box::new(move |b| b[third + 80..third + 100].fill(0)),
        ),
        (
            "middle batch: value flipped",
            Box::new(move |b| b[second + 13 + 29 + 35] ^= 1),
        ),
        ("middle batch: start tag", Box::new(move |b| b[second] = 9)),
        ("middle batch: item tag", Box::new(move |b| b[second + 13] = 9)),
        ("first batch: trailer", Box::new(move |b| b[second - 1] = 0)),
        (
            "middle batch: item count less",
            Box::new(move |b| b[second + 1] -= 1),
        ),
        (
            "middle batch: item count more",
            Box::new(move |b| b[second + 1] += 1),
        ),
        (
            "middle batch: sequence number",
            Box::new(move |b| b[second + 5 + 3] ^= 0x40),
        ),
        (
            "first batch: sequence number",
            Box::new(move |b| b[first + 5 + 3] ^= 0x40),
        ),
        (
            "a zeroed sector in the middle",
            Box::new(move |b| b[second & !511..(second & !511) + 512].fill(0)),
        ),
        (
            "a flipped bit in a length byte",
            Box::new(move |b| b[second + 13 + 11] ^= 4),
        ),
        ("everything gone", Box::new(|b| b.clear())),
    ];
    for (name, damage) in rows {
        assert_eq!(sample.open_outcome(damage), OpenOutcome::Suspect, "{name}");
    }
}

/// The last batch is acknowledged but above the recorded fsync position. It proves that the earlier batches were
/// synced, but corruption within it looks like a write that was never acknowledged. This is the known limitation.
#[test]
fn torn_tail_above_checkpoint_is_truncated_and_only_last_batch_is_ambiguous() {
    let sample = sample_data_dir(&[1, 2, 3], false);
    let [_, second, third, end] = sample.batches[..] else {
        panic!("three batches")
    };
    assert_eq!(sample.open_outcome(|_| ()), OpenOutcome::Intact);
    assert_eq!(
        sample.open_outcome(|b| b[second + 60] ^= 1),
        OpenOutcome::Suspect,
        "a later batch proves it"
    );
    assert_eq!(
        sample.open_outcome(|b| b.truncate(third + 60)),
        OpenOutcome::SilentLoss { last: 9 }
    );
    assert_eq!(
        sample.open_outcome(|b| b[end - 1] = 0),
        OpenOutcome::SilentLoss { last: 9 }
    );
    let dir = sample.corrupted_copy(|b| b.truncate(third + 60));
    let opened = open(dir.path()).unwrap();
    let Some(RecoveryFinding::TornTail { offset, copy, .. }) = opened.findings.first() else {
        panic!("the cut is told: {:?}", opened.findings)
    };
    assert_eq!(*offset as usize, third);
    let kept = std::fs::read(copy).unwrap();
    let cut =
        &read_without_trailing_zeros(&sample.dir.path().join("wal").join(&sample.journal))[third..third + 60];
    assert!(
        kept.len() > 40 && cut.starts_with(&kept),
        "what was cut off is kept, but for zeros"
    );
}

/// A sequence number that jumps ahead makes every later batch look out of order. They are still intact, and prove that
/// the preceding data was synced. So an acknowledged batch above the recorded fsync position must not be mistaken for a
/// torn write.
#[test]
fn corrupt_sequence_number_above_checkpoint_is_not_torn_tail() {
    let sample = sample_data_dir(&[1, 2, 3], false);
    for batch in &sample.batches[..3] {
        for bit in 0..64 {
            let outcome = sample.open_outcome(|b| b[batch + 5 + bit / 8] ^= 1 << (bit % 8));
            let is_last = *batch == sample.batches[2];
            // In the last batch, a bit flip in the sequence number either preserves the order or is indistinguishable
            // from a torn write.
            let limit = is_last && outcome == OpenOutcome::SilentLoss { last: 9 };
            assert!(
                matches!(outcome, OpenOutcome::Intact | OpenOutcome::Suspect) || limit,
                "batch at {batch}, bit {bit}: {outcome:?}"
            );
        }
    }
}

/// A wrong sequence number in the only batch of a new fjall journal file: an intact batch is not a torn write.
#[test]
fn out_of_order_batch_after_rotation_is_corruption() {
    let sample = sample_data_dir(&[1, 2, 3], true);
    let bytes = read_without_trailing_zeros(&sample.dir.path().join("wal").join(&sample.journal));
    let [_, second, third, end] = sample.batches[..] else {
        panic!("three batches")
    };
    let dir = temp_dir();
    std::fs::write(dir.path().join("0.jnl"), &bytes[..third]).unwrap();
    std::fs::write(dir.path().join("1.jnl"), &bytes[third..end]).unwrap();
    assert!(!scan_journals(dir.path(), DatabaseKind::Wal).unwrap().is_damaged());
    std::fs::write(dir.path().join("1.jnl"), &bytes[second..third]).unwrap();
    assert!(scan_journals(dir.path(), DatabaseKind::Wal).unwrap().is_damaged());
}

/// Flips each bit of the fjall journal file and runs only the journal scanner. Each flip is either detected or does not
/// affect the data read.
#[test]
fn scanner_detects_every_journal_bit_flip() {
    let sample = sample_data_dir(&[1, 2, 3], true);
    let bytes = read_without_trailing_zeros(&sample.dir.path().join("wal").join(&sample.journal));
    let whole = scan(&bytes);
    assert!(whole.bad.is_none());
    let items = |bytes: &[u8]| {
        let mut items = Vec::new();
        let scan = storage::journal::scan_items(bytes, &mut |item| {
            items.push((
                item.keyspace,
                item.key.to_vec(),
                item.value.to_vec(),
                item.removed,
            ));
        });
        (scan, items)
    };
    let (_, expected) = items(&bytes);
    let mut passed = Vec::new();
    for bit in 0..bytes.len() * 8 {
        let mut flipped = bytes.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        let (scan, found) = items(&flipped);
        if scan.bad.is_some() {
            continue;
        }
        // A bit flip may go undetected only in a sequence number, and only if the order is preserved. Keys and values
        // are unchanged.
        assert_eq!(found, expected, "bit {bit} changed what is read");
        let order: (Option<u64>, Option<u64>) = (scan.sequences.map(|s| s.0), scan.sequences.map(|s| s.1));
        assert!(order.0 < order.1);
        passed.push(bit);
    }
    // Undetected flips are in the sequence numbers of the batches: at most 62 of the 64 bits of each.
    assert!(
        passed.len() as u64 <= whole.batches * 64,
        "{} bits passed",
        passed.len()
    );
}

/// Opens the data directory after flipping a sample of the fjall journal's bits. Entries are never lost or changed
/// silently.
#[test]
fn bit_flips_below_checkpoint_never_lose_data_silently() {
    let sample = sample_data_dir(&[1, 2, 3], true);
    let length = read_without_trailing_zeros(&sample.dir.path().join("wal").join(&sample.journal)).len();
    for byte in (0..length).step_by(23) {
        let outcome = sample.open_outcome(|bytes| bytes[byte] ^= 1 << (byte % 8));
        assert!(
            matches!(outcome, OpenOutcome::Intact | OpenOutcome::Suspect),
            "byte {byte}: {outcome:?}"
        );
    }
}

#[test]
fn zeroed_sector_below_checkpoint_is_detected_as_data_loss() {
    let sample = sample_data_dir(&[1, 2, 3], true);
    let length = read_without_trailing_zeros(&sample.dir.path().join("wal").join(&sample.journal)).len();
    for sector in 0..length.div_ceil(512) {
        let outcome = sample.open_outcome(|bytes| {
            let end = ((sector + 1) * 512).min(bytes.len());
            bytes[sector * 512..end].fill(0);
        });
        assert_eq!(outcome, OpenOutcome::Suspect, "sector {sector}");
    }
}

#[test]
fn suspected_data_loss_survives_restarts_until_cleared() {
    let sample = sample_data_dir(&[1, 2, 3], true);
    let dir = sample.corrupted_copy(|bytes| bytes.truncate(bytes.len() - 20));
    let since = open(dir.path()).unwrap().recovered.suspicion;
    assert_eq!(since, Some(Boot(2)));
    // After a leader has resent the lost entries and after two restarts, the node still reports possible data loss,
    // with the same restart counter.
    let mut node = Node::open(dir.path());
    node.append(1, &[b"refilled", b"refilled", b"refilled", b"refilled"])
        .unwrap();
    node.close();
    let mut node = Node::open(dir.path());
    assert_eq!(node.recovered.suspicion, since);
    node.persist(Persist {
        clear_suspicion: true,
        ..Persist::default()
    })
    .unwrap();
    node.close();
    let node = Node::open(dir.path());
    assert_eq!(node.recovered.suspicion, None);
}

/// The Raft core can detect data loss that the storage cannot. It then persists a data loss flag with the current
/// restart counter.
#[test]
fn data_loss_detected_by_core_is_persisted() {
    let sample = sample_data_dir(&[1, 2, 3], true);
    let mut node = Node::open(sample.dir.path());
    assert_eq!(node.recovered.suspicion, None);
    node.persist(Persist {
        raise_suspicion: true,
        ..Persist::default()
    })
    .unwrap();
    node.close();
    let mut node = Node::open(sample.dir.path());
    assert_eq!(node.recovered.suspicion, Some(Boot(2)));
    node.persist(Persist {
        clear_suspicion: true,
        ..Persist::default()
    })
    .unwrap();
    node.close();
    assert_eq!(open(sample.dir.path()).unwrap().recovered.suspicion, None);
}

/// A node flagged for possible data loss that loses more data must catch up again. The flag gets a new restart counter,
/// so that a leader that was about to clear the old flag starts over.
#[test]
fn additional_data_loss_renews_data_loss_flag() {
    let sample = sample_data_dir(&[1, 2, 3], true);
    let dir = sample.corrupted_copy(|bytes| bytes.truncate(bytes.len() - 20));
    let mut node = Node::open(dir.path());
    assert_eq!(node.recovered.suspicion, Some(Boot(2)));
    node.append(1, &[b"refilled", b"refilled"]).unwrap();
    node.close();
    let path = newest_journal(&dir.path().join("wal"));
    let bytes = read_without_trailing_zeros(&path);
    write_sparse(&path, &bytes[..bytes.len() - 20], 64 << 20);
    let opened = open(dir.path()).unwrap();
    assert_eq!(opened.recovered.suspicion, Some(Boot(3)), "{:?}", opened.findings);
    assert_eq!(opened.identity.boot, Boot(3));
    drop(opened);
    // Without additional loss, the restart counter in the data loss flag stays the same.
    assert_eq!(open(dir.path()).unwrap().recovered.suspicion, Some(Boot(3)));
}

#[test]
fn data_loss_flag_survives_one_corrupt_checkpoint_file_slot() {
    let sample = sample_data_dir(&[1, 2, 3], true);
    for slot in 0..2 {
        let dir = sample.corrupted_copy(|bytes| bytes.truncate(bytes.len() - 20));
        assert_eq!(open_outcome(dir.path()), OpenOutcome::Suspect);
        let mut bytes = std::fs::read(dir.path().join("mark")).unwrap();
        bytes[slot * SLOT_STRIDE as usize + 30] ^= 1;
        std::fs::write(dir.path().join("mark"), bytes).unwrap();
        assert_eq!(open_outcome(dir.path()), OpenOutcome::Suspect, "slot {slot}");
    }
}

#[test]
fn suspected_data_loss_is_persisted_before_truncation() {
    let sample = sample_data_dir(&[1, 2, 3], true);
    let second = sample.batches[1];
    let dir = sample.corrupted_copy(|bytes| bytes[second + 60] ^= 1);
    let path = dir.path().to_owned();
    let seen = std::sync::Arc::new(std::sync::Mutex::new(Vec::new()));
    let log = seen.clone();
    let faults = storage::fault::Faults::new(move |point| {
        if point == storage::fault::FailPoint::JournalCut {
            let CheckpointSlots::Read { mark, .. } = CheckpointSlots::read(&path.join("mark")).unwrap()
            else {
                panic!("no mark")
            };
            log.lock().unwrap().push(mark.suspicion);
            return Err(std::io::Error::other("a crash before the cut"));
        }
        Ok(())
    });
    assert!(crate::support::open_with_faults(dir.path(), faults).is_err());
    assert_eq!(*seen.lock().unwrap(), [Some(Boot(2))]);
    assert_eq!(
        open(dir.path()).unwrap().recovered.suspicion,
        Some(Boot(3)),
        "found again, named anew"
    );
}

#[test]
fn single_node_with_data_loss_starts_only_after_accept_loss() {
    let sample = sample_data_dir(&[1], true);
    let third = sample.batches[2];
    let dir = sample.corrupted_copy(|bytes| bytes.truncate(third + 60));
    for _ in 0..2 {
        let Err(error) = open(dir.path()) else {
            panic!("a lone suspect serves")
        };
        assert!(
            matches!(error, OpenError::SingleNodeSuspect { since: Boot(2), .. }),
            "{error}"
        );
        assert!(
            error.to_string().contains("rnacos recover accept-loss"),
            "{error}"
        );
    }
    let seen = storage::recover::inspect(dir.path()).unwrap();
    assert!(seen.is_only_voter);
    assert!(seen.to_string().contains("SUSPECT"), "{seen}");
    let report = storage::recover::accept_data_loss(dir.path(), storage::StateLayout::default()).unwrap();
    assert_eq!(
        (report.last.index, report.synced_before),
        (Index(9), Some(Index(13)))
    );
    let mut node = Node::open(dir.path());
    assert_eq!(node.recovered.suspicion, None);
    assert_eq!(node.recovered.last.index, Index(9));
    node.append(1, &[b"on"]).unwrap();
}

#[test]
fn single_node_starts_once_newest_log_is_restored() {
    let sample = sample_data_dir(&[1], true);
    let third = sample.batches[2];
    let mut whole = Vec::new();
    let dir = sample.corrupted_copy(|bytes| {
        whole.clone_from(bytes);
        bytes.truncate(third);
    });
    assert!(matches!(
        open(dir.path()),
        Err(OpenError::SingleNodeSuspect { .. })
    ));
    write_sparse(&dir.path().join("wal").join(&sample.journal), &whole, 64 << 20);
    let recovered = open(dir.path()).unwrap().recovered;
    assert_eq!((recovered.suspicion, recovered.last.index), (None, Index(13)));
}

#[test]
fn single_node_does_not_truncate_corruption_without_operator() {
    let sample = sample_data_dir(&[1], true);
    let second = sample.batches[1];
    let dir = sample.corrupted_copy(|bytes| bytes[second + 60] ^= 1);
    let before = read_without_trailing_zeros(&dir.path().join("wal").join(&sample.journal));
    let Err(error) = open(dir.path()) else {
        panic!("a lone suspect serves")
    };
    assert!(error.to_string().contains("checksum"), "{error}");
    assert_eq!(
        read_without_trailing_zeros(&dir.path().join("wal").join(&sample.journal)),
        before,
        "the evidence was touched"
    );
}

#[test]
fn force_single_makes_member_only_voter_of_new_cluster() {
    let sample = sample_data_dir(&[1, 2, 3], true);
    let dir = sample.corrupted_copy(|bytes| bytes.truncate(bytes.len() - 20));
    assert_eq!(open_outcome(dir.path()), OpenOutcome::Suspect);
    let report = storage::recover::force_single_node(
        dir.path(),
        storage::ClusterId(0xd2),
        storage::StateLayout::default(),
    )
    .unwrap();
    let opened = open(dir.path()).unwrap();
    assert_eq!(opened.cluster_id, storage::ClusterId(0xd2));
    assert_eq!(opened.recovered.suspicion, None);
    let (index, configuration) = opened.recovered.configurations.last().unwrap();
    assert_eq!(*index, report.last.index);
    assert_eq!(configuration.voters, [NodeId(1)].into());
    assert_eq!(configuration.members.len(), 1);
    assert!(opened.recovered.last.term > Term(1));
}

#[test]
fn force_single_records_former_cluster() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1, 2, 3]);
    let before = open(dir.path()).unwrap();
    assert_eq!(before.former_cluster_id, None);
    let left = before.cluster_id;
    drop(before);
    for new_id in [0xd2, 0xd3] {
        storage::recover::force_single_node(
            dir.path(),
            storage::ClusterId(new_id),
            storage::StateLayout::default(),
        )
        .unwrap();
        for _ in 0..2 {
            assert_eq!(open(dir.path()).unwrap().former_cluster_id, Some(left));
        }
    }
}

#[test]
fn stale_data_dir_copy_is_data_loss_and_gets_unused_restart_counter() {
    // Even if the copy predates the other members, the node is not treated as the only voter, because those members can
    // restore its data.
    for members in [&[1][..], &[1, 2, 3]] {
        let dir = temp_dir();
        init_data_dir(dir.path(), members);
        Node::open(dir.path()).close();
        let directory = storage::DataDir::open(dir.path()).unwrap();
        directory.mark_as_stale_copy(Boot(7)).unwrap();
        for boot in [8, 9] {
            let opened = open(dir.path()).unwrap();
            assert_eq!(opened.identity.boot, Boot(boot));
            assert_eq!(opened.recovered.suspicion, Some(Boot(8)));
        }
    }
}

#[test]
fn single_node_without_checkpoint_and_log_gets_unused_restart_counter() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let mut node = Node::open(dir.path());
    node.append(1, &[b"a"]).unwrap();
    node.apply_through_index(2);
    node.tables.sync().unwrap();
    node.close();
    assert!(storage::recover::is_data_intact(dir.path(), storage::StateLayout::default()).unwrap());
    std::fs::remove_file(dir.path().join("mark")).unwrap();
    std::fs::remove_dir_all(dir.path().join("wal")).unwrap();
    assert!(!storage::recover::is_data_intact(dir.path(), storage::StateLayout::default()).unwrap());
    let report = storage::recover::accept_data_loss(dir.path(), storage::StateLayout::default()).unwrap();
    assert!(report.boot > Boot(1_000_000), "{:?}", report.boot);
    let node = Node::open(dir.path());
    assert_eq!(node.recovered.applied, Index(2));
    assert_eq!(node.recovered.suspicion, None);
}

#[test]
fn only_voter_keeps_membership_after_losing_log() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1, 2, 3]);
    let mut node = Node::open(dir.path());
    node.append(1, &[b"a"]).unwrap();
    node.apply_through_index(2);
    node.tables.sync().unwrap();
    node.close();
    // The entry that makes this node the only voter is not in the state yet.
    storage::recover::force_single_node(
        dir.path(),
        storage::ClusterId(0xd2),
        storage::StateLayout::default(),
    )
    .unwrap();
    std::fs::remove_file(dir.path().join("mark")).unwrap();
    std::fs::remove_dir_all(dir.path().join("wal")).unwrap();
    storage::recover::accept_data_loss(dir.path(), storage::StateLayout::default()).unwrap();
    let opened = open(dir.path()).unwrap();
    let (_, configuration) = opened.recovered.configurations.last().unwrap();
    assert_eq!(configuration.voters, [NodeId(1)].into());
}

#[test]
fn every_bit_flip_in_checkpoint_file_is_detected() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1, 2, 3]);
    Node::open(dir.path()).close();
    let good = std::fs::read(dir.path().join("mark")).unwrap();
    let CheckpointSlots::Read {
        mark, one_bad: false, ..
    } = CheckpointSlots::parse(&good)
    else {
        panic!("two good slots")
    };
    for slot in 0..2 {
        for bit in 0..SLOT_BYTES * 8 {
            let mut bytes = good.clone();
            bytes[slot * SLOT_STRIDE as usize + bit / 8] ^= 1 << (bit % 8);
            let CheckpointSlots::Read {
                mark: found,
                one_bad: true,
                ..
            } = CheckpointSlots::parse(&bytes)
            else {
                panic!("slot {slot} bit {bit} passed")
            };
            assert_eq!(found, mark);
        }
    }
}

#[test]
fn corrupt_checkpoint_slot_is_repaired_but_means_data_loss_with_torn_tail() {
    let sample = sample_data_dir(&[1, 2, 3], false);
    let third = sample.batches[2];
    let spoil = |dir: &Path| {
        let mut bytes = std::fs::read(dir.join("mark")).unwrap();
        bytes[20] ^= 1;
        std::fs::write(dir.join("mark"), bytes).unwrap();
    };
    let dir = sample.corrupted_copy(|_| ());
    spoil(dir.path());
    let opened = open(dir.path()).unwrap();
    assert_eq!(opened.recovered.suspicion, None);
    assert!(opened.findings.contains(&RecoveryFinding::MarkSlot));
    drop(opened);
    assert!(
        open(dir.path()).unwrap().findings.is_empty(),
        "the slot is healed"
    );

    let dir = sample.corrupted_copy(|bytes| bytes.truncate(third + 60));
    spoil(dir.path());
    assert_eq!(open_outcome(dir.path()), OpenOutcome::Suspect);
}

#[test]
fn missing_checkpoint_file_flags_data_loss_on_member_and_stops_single_node() {
    for ids in [&[1u64][..], &[1, 2, 3]] {
        for lose in [
            |path: &Path| std::fs::remove_file(path),
            |path: &Path| std::fs::write(path, [0; 8192]),
        ] {
            let sample = sample_data_dir(ids, true);
            lose(&sample.dir.path().join("mark")).unwrap();
            if ids.len() == 1 {
                let error = open(sample.dir.path()).err().expect("it may have lost its end");
                assert!(matches!(error, OpenError::MarkLost { .. }), "{error}");
                storage::recover::accept_data_loss(sample.dir.path(), storage::StateLayout::default())
                    .unwrap();
            }
            let opened = open(sample.dir.path()).unwrap();
            assert_eq!(opened.recovered.last.index, Index(13));
            assert!(opened.identity.boot > Boot(2), "boots rise over the loss");
            assert_eq!(opened.recovered.suspicion.is_some(), ids.len() > 1);
        }
    }
}

#[test]
fn conflicting_votes_in_one_term_are_rejected() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1, 2, 3]);
    let copy = temp_dir();
    let mut node = Node::open(dir.path());
    node.vote(4, 2).unwrap();
    copy_directory(dir.path(), copy.path());
    node.close();
    // Change the vote in the copy's log checkpoint file, so that it conflicts with the vote in the log.
    let slots = CheckpointSlots::read(&copy.path().join("mark")).unwrap();
    let CheckpointSlots::Read {
        mut mark, sequence, ..
    } = slots
    else {
        panic!("a mark")
    };
    mark.vote = Some(NodeId(3));
    let mut bytes = vec![0; 8192];
    for (slot, sequence) in [(0, sequence), (1, sequence + 1)] {
        let at = slot * SLOT_STRIDE as usize;
        bytes[at..at + SLOT_BYTES].copy_from_slice(&storage::checkpoint::encode_slot(sequence, &mark));
    }
    std::fs::write(copy.path().join("mark"), bytes).unwrap();
    let Err(error) = open(copy.path()) else {
        panic!("two votes")
    };
    assert!(
        matches!(error, OpenError::ConflictingVotes { term: Term(4), .. }),
        "{error}"
    );
}

#[test]
fn log_truncated_below_applied_position_is_reset_and_flagged_as_data_loss() {
    let sample = sample_data_dir(&[1, 2, 3], true);
    let node = Node::open(sample.dir.path());
    node.apply_through_index(13);
    node.tables.sync().unwrap();
    node.close();
    let path = newest_journal(&sample.dir.path().join("wal"));
    let third = sample.batches[2];
    let bytes = read_without_trailing_zeros(&path);
    write_sparse(&path, &bytes[..third + 60], 64 << 20);
    let opened = open(sample.dir.path()).unwrap();
    assert!(opened.recovered.suspicion.is_some());
    assert_eq!(opened.recovered.base.id.index, Index(13));
    assert_eq!(opened.recovered.last.index, Index(13));
    assert_eq!(opened.recovered.applied, Index(13));
    assert_eq!(
        opened.recovered.configurations.last().unwrap().1.voters.len(),
        3,
        "the membership is known"
    );
    drop(opened);
    let mut node = Node::open(sample.dir.path());
    node.append(1, &[b"from the leader"]).unwrap();
    node.close();
    let node = Node::open(sample.dir.path());
    assert_eq!(node.recovered.last.index, Index(14));
    assert!(node.recovered.suspicion.is_some());
}

#[test]
fn lost_databases_are_reported_or_rebuilt_never_silently_empty() {
    // `wal/` is missing: the node reports possible data loss, and the log starts at the applied position.
    let sample_a = sample_data_dir(&[1, 2, 3], true);
    let node = Node::open(sample_a.dir.path());
    node.apply_through_index(8);
    node.tables.sync().unwrap();
    node.close();
    std::fs::remove_dir_all(sample_a.dir.path().join("wal")).unwrap();
    let opened = open(sample_a.dir.path()).unwrap();
    assert!(opened.recovered.suspicion.is_some());
    assert_eq!(opened.recovered.last.index, Index(8));
    drop(opened);
    // `state/` is missing, but the log is complete: the log is replayed, and the node reports no data loss.
    let sample_b = sample_data_dir(&[1, 2, 3], true);
    std::fs::remove_dir_all(sample_b.dir.path().join("state")).unwrap();
    let opened = open(sample_b.dir.path()).unwrap();
    assert_eq!(
        (opened.recovered.suspicion, opened.recovered.applied),
        (None, Index(0))
    );
    drop(opened);
    // A fjall manifest is missing: however fjall handles that, the loss must not be silent.
    let sample_c = sample_data_dir(&[1, 2, 3], true);
    std::fs::remove_dir_all(sample_c.dir.path().join("wal/keyspaces/0")).unwrap();
    assert_eq!(open_outcome(sample_c.dir.path()), OpenOutcome::Suspect);
}

#[test]
fn missing_journal_is_corruption() {
    let dir = temp_dir();
    for number in [3, 5] {
        std::fs::write(dir.path().join(format!("{number}.jnl")), []).unwrap();
    }
    assert!(scan_journals(dir.path(), DatabaseKind::Wal).unwrap().is_damaged());
    std::fs::write(dir.path().join("4.jnl"), []).unwrap();
    assert!(!scan_journals(dir.path(), DatabaseKind::Wal).unwrap().is_damaged());
}

#[test]
fn corrupt_sealed_journal_is_detected_in_both_databases() {
    let sample = sample_data_dir(&[1, 2, 3], true);
    let bytes = read_without_trailing_zeros(&sample.dir.path().join("wal").join(&sample.journal));
    let dir = temp_dir();
    std::fs::write(dir.path().join("0.jnl"), &bytes[..bytes.len() - 3]).unwrap();
    let newest = |database| scan_journals(dir.path(), database).unwrap();
    assert!(!newest(DatabaseKind::Wal).is_damaged());
    assert!(!newest(DatabaseKind::State).is_damaged());
    std::fs::write(dir.path().join("1.jnl"), []).unwrap();
    assert!(newest(DatabaseKind::Wal).is_damaged());
    assert!(newest(DatabaseKind::State).is_damaged());
}

#[test]
fn scanner_terminates_on_arbitrary_input() {
    use rand::{RngExt, SeedableRng};
    let seed = 0x5ca7;
    let mut random = rand::rngs::StdRng::seed_from_u64(seed);
    for round in 0..300 {
        let length = random.random_range(0..4_000);
        let bytes: Vec<u8> = (0..length)
            .map(|_| [0, 1, 1, 2, 3, 4, 255][random.random_range(0..7)])
            .collect();
        let JournalScan { valid_bytes, .. } = scan(&bytes);
        assert!(valid_bytes <= length as u64, "seed {seed} round {round}");
    }
    // Nested batch start markers: the worst case for a search at every offset.
    let mut bytes = Vec::new();
    while bytes.len() < 1 << 20 {
        bytes.push(1);
        bytes.extend_from_slice(&u32::MAX.to_le_bytes());
        bytes.extend_from_slice(&1u64.to_le_bytes());
        bytes.extend_from_slice(&[4, 0, 0, 0, 0, 0, 0, 0, 0]);
    }
    bytes[0] = 9;
    assert!(scan(&bytes).bad.is_some());
}

#[test]
fn directory_of_other_node_is_rejected() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let options = storage::Options {
        node_id: Some(NodeId(9)),
        ..options()
    };
    let Err(error) = storage::DataDir::open(dir.path()).unwrap().start(options) else {
        panic!("opened")
    };
    assert!(error.to_string().contains("RNACOS_RAFT_NODE_ID=1"), "{error}");
}
