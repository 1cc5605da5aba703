//! Tests the initialization of data directories, and directories that are foreign, incomplete or from a newer version.

use raft::{NodeId, Persist};
use storage::{DataDir, InitStage, OpenError};

use crate::support::{INCARNATION, NODE, Node, TEST_CLUSTER_ID, init_data_dir, members, open, temp_dir};

#[test]
fn bootstrap_and_joining_nodes_initialize_directories() {
    let dir = temp_dir();
    let mut directory = DataDir::open(dir.path()).unwrap();
    assert_eq!(directory.stage().unwrap(), InitStage::Empty);
    directory.begin_init(NodeId(2), INCARNATION, None).unwrap();
    let started = InitStage::Started {
        node_id: NodeId(2),
        incarnation: INCARNATION,
        cluster_id: None,
    };
    assert_eq!(directory.stage().unwrap(), started);
    drop(directory);
    let mut directory = DataDir::open(dir.path()).unwrap();
    assert_eq!(directory.stage().unwrap(), started);
    directory.finish_init(TEST_CLUSTER_ID, None).unwrap();
    assert_eq!(directory.stage().unwrap(), InitStage::Formed);
    drop(directory);
    let opened = open(dir.path()).unwrap();
    assert_eq!(opened.cluster_id, TEST_CLUSTER_ID);
    assert_eq!(opened.recovered.configurations, vec![]);
    assert_eq!(opened.recovered.last.index.0, 0);
    drop(opened);
    // A joining node persists the entries that it receives.
    let mut node = Node::open(dir.path());
    let entry = node.next_entry(1, raft::EntryKind::Configuration, &members(&[1, 2]).encode());
    node.persist(Persist {
        entries: vec![entry],
        ..Persist::default()
    })
    .unwrap();
    node.close();
    assert_eq!(open(dir.path()).unwrap().recovered.configurations.len(), 1);
}

#[test]
fn out_of_order_init_steps_are_rejected() {
    let dir = temp_dir();
    let mut directory = DataDir::open(dir.path()).unwrap();
    assert!(matches!(
        directory.finish_init(TEST_CLUSTER_ID, None),
        Err(OpenError::WrongStage { .. })
    ));
    drop(directory);
    init_data_dir(dir.path(), &[1]);
    let mut directory = DataDir::open(dir.path()).unwrap();
    assert!(matches!(
        directory.begin_init(NODE, INCARNATION, None),
        Err(OpenError::WrongStage { .. })
    ));
}

#[test]
fn second_open_fails_and_reports_lock_holder() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let node = Node::open(dir.path());
    let Err(error) = DataDir::open(dir.path()) else {
        panic!("two owners")
    };
    assert!(
        error
            .to_string()
            .contains(&format!("process {}", std::process::id())),
        "{error}"
    );
    node.close();
    Node::open(dir.path()).close();
}

#[test]
fn lock_is_held_until_last_handle_is_dropped() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let opened = open(dir.path()).unwrap();
    let tables = opened.tables.clone();
    drop(opened);
    assert!(matches!(DataDir::open(dir.path()), Err(OpenError::Locked { .. })));
    drop(tables);
    assert!(DataDir::open(dir.path()).is_ok());
}

/// Simulates a newly spawned child process, which briefly keeps its parent's open files, including the lock file.
#[test]
fn open_waits_for_lock_being_released() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let lock = std::fs::File::open(dir.path().join("LOCK")).unwrap();
    lock.lock().unwrap();
    let child = std::thread::spawn(move || {
        std::thread::sleep(std::time::Duration::from_millis(20));
        drop(lock);
    });
    assert!(DataDir::open(dir.path()).is_ok());
    child.join().unwrap();
}

#[test]
fn r_nacos_directory_is_left_untouched() {
    for name in ["index", "log_1", "snapshot_12"] {
        let dir = temp_dir();
        std::fs::write(dir.path().join(name), b"theirs").unwrap();
        let Err(error) = DataDir::open(dir.path()) else {
            panic!("{name} was not recognised")
        };
        assert!(matches!(error, OpenError::ForeignDirectory { .. }), "{error}");
        assert!(error.to_string().contains("RNACOS_DATA_DIR"), "{error}");
        assert_eq!(
            std::fs::read_dir(dir.path()).unwrap().count(),
            1,
            "something was put beside it"
        );
    }
}

#[test]
fn directory_with_foreign_files_is_left_untouched() {
    let dir = temp_dir();
    for harmless in [".keep", "lost+found"] {
        std::fs::create_dir(dir.path().join(harmless)).unwrap();
    }
    std::fs::create_dir(dir.path().join("derby-data")).unwrap();
    let Err(error) = DataDir::open(dir.path()) else {
        panic!("the folder was taken for an empty one")
    };
    assert!(matches!(error, OpenError::NotEmpty { .. }), "{error}");
    let reported = error.to_string();
    assert!(
        reported.contains("(derby-data)") && reported.contains("RNACOS_DATA_DIR"),
        "{reported}"
    );
    assert_eq!(
        std::fs::read_dir(dir.path()).unwrap().count(),
        3,
        "something was put beside it"
    );
    std::fs::remove_dir(dir.path().join("derby-data")).unwrap();
    init_data_dir(dir.path(), &[1]);
    // Files that are added after initialization are ignored.
    std::fs::write(dir.path().join("notes"), b"").unwrap();
    assert!(DataDir::open(dir.path()).is_ok());
}

#[test]
fn newer_format_is_rejected_with_both_versions() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let path = dir.path().join("FORMAT");
    let text = std::fs::read_to_string(&path)
        .unwrap()
        .replace("rnacos-format 1", "rnacos-format 2");
    std::fs::write(&path, text + "and lines nobody knows\n").unwrap();
    let Err(error) = DataDir::open(dir.path()) else {
        panic!("opened")
    };
    assert!(
        matches!(
            error,
            OpenError::NewerFormat {
                found: 2,
                known: 1,
                ..
            }
        ),
        "{error}"
    );
}

#[test]
fn corrupt_format_file_is_rejected() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let path = dir.path().join("FORMAT");
    let good = std::fs::read(&path).unwrap();
    for byte in 0..good.len() {
        let mut bytes = good.clone();
        bytes[byte] ^= 1;
        std::fs::write(&path, bytes).unwrap();
        assert!(DataDir::open(dir.path()).is_err(), "byte {byte} passed");
    }
}

#[test]
fn missing_format_file_is_recreated() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let mut node = Node::open(dir.path());
    node.append(1, &[b"kept"]).unwrap();
    node.close();
    std::fs::remove_file(dir.path().join("FORMAT")).unwrap();
    assert_eq!(
        DataDir::open(dir.path()).unwrap().stage().unwrap(),
        InitStage::Formed
    );
    let node = Node::open(dir.path());
    assert!(node.findings.contains(&storage::RecoveryFinding::FormatRestored));
    assert_eq!(node.recovered.last.index.0, 2);
    node.close();
    assert!(dir.path().join("FORMAT").is_file());
}

#[test]
fn data_without_identity_files_is_rejected_and_untouched() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let mut node = Node::open(dir.path());
    node.append(1, &[b"somebody's"]).unwrap();
    node.close();
    for name in ["FORMAT", "mark"] {
        std::fs::remove_file(dir.path().join(name)).unwrap();
    }
    let mut directory = DataDir::open(dir.path()).unwrap();
    let Err(error) = directory.stage() else {
        panic!("taken for empty")
    };
    assert!(matches!(error, OpenError::UnknownData { .. }), "{error}");
    assert!(
        error.to_string().contains("rnacos recover accept-loss"),
        "{error}"
    );
    assert!(directory.begin_init(NODE, INCARNATION, None).is_err());
    assert!(!dir.path().join("aside").exists());
    drop(directory);
    // The operator can accept the loss: the data is quarantined, and the directory is usable again.
    let report = storage::recover::accept_data_loss(dir.path(), storage::StateLayout::default()).unwrap();
    assert!(!report.findings.is_empty());
    assert_eq!(
        DataDir::open(dir.path()).unwrap().stage().unwrap(),
        InitStage::Empty
    );
    assert!(dir.path().join("aside").is_dir());
}

#[test]
fn leftovers_of_interrupted_initialization_are_quarantined() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    for name in ["FORMAT", "mark"] {
        std::fs::remove_file(dir.path().join(name)).unwrap();
    }
    let mut directory = DataDir::open(dir.path()).unwrap();
    assert_eq!(directory.stage().unwrap(), InitStage::Empty);
    directory
        .begin_init(NODE, INCARNATION, Some(TEST_CLUSTER_ID))
        .unwrap();
    let kept = std::fs::read_dir(dir.path().join("aside")).unwrap().count();
    assert_eq!(kept, 2, "wal and state");
}

#[test]
fn directory_creation_failure_is_reported() {
    let dir = temp_dir();
    std::fs::write(dir.path().join("file"), b"").unwrap();
    let Err(error) = DataDir::open(dir.path().join("file/data")) else {
        panic!("opened")
    };
    assert!(
        error.to_string().contains("check that the directory exists"),
        "{error}"
    );
}
