//! What a backup contains.

use std::ops::ControlFlow;

use super::proposals::{node_with_approval_rule, publish, run_as_author, user_author};
use super::support::{Node, key, publish_command};
use super::{page, run_command};
use crate::access::{ApiToken, DirectoryEdit, PasswordHash, TokenHash};
use crate::follow::{SyncEdit as FollowEdit, SyncTask};
use crate::state::backup::{BackupScope, has_secret};
use crate::state::{Author, Command, row_codec};

/// rnacos 0.3 stored the address of a synced registry verbatim, including in change reasons.
#[test]
fn stored_credentials_are_stripped_from_reads_and_shared_backups() {
    const URL_WITH_CREDENTIALS: &str = "http://ann:in-the-url@main:8848";
    let (mut node, mut log) = Node::with_session();
    let mut copied = publish_command("a", "1", 1);
    if let Command::ConfigPut(publish) = &mut copied {
        publish.authorship.message = format!("copied from {URL_WITH_CREDENTIALS}");
    }
    let task = SyncTask {
        url: URL_WITH_CREDENTIALS.into(),
        ..SyncTask::default()
    };
    let administrator = DirectoryEdit::CreateFirstAdmin {
        user: "nacos".into(),
        password: PasswordHash::from_stored_hash("$2a$10$hash"),
    };
    let api_token = DirectoryEdit::CreateToken {
        name: "ci".into(),
        token: ApiToken {
            hash: TokenHash(*b"hash of an API token, 32 bytes.."),
            role: "ROLE_ADMIN".into(),
            expires_ms: i64::MAX,
            created_ms: 1,
            creator: "nacos".into(),
        },
    };
    for command in [
        Command::RaiseFeatureLevel(2),
        Command::RaiseFeatureLevel(3),
        Command::Follow(Box::new(FollowEdit::Begin(task))),
        Command::Access(Box::new(administrator)),
        Command::Access(Box::new(api_token)),
        copied,
    ] {
        let _applied = run_command(&mut node, &mut log, command);
    }
    let history = node.reader().history(&key("a"), page(1, 9)).expect("reads");
    assert_eq!(&*history.items[0].message, "copied from http://main:8848");
    let newest = node.reader().for_each_audit_row(None, |_, record| {
        assert_eq!(record.reason, "copied from http://main:8848");
        ControlFlow::Break(())
    });
    newest.expect("reads");

    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join("backup");
    for (users, secrets, is_whole) in [(true, true, true), (true, false, false), (false, true, false)] {
        let out = std::fs::File::create(&path).expect("a file");
        let created = node
            .reader()
            .write_backup(out, BackupScope { users, secrets }, false, |_, _| Vec::new());
        created.expect("written");
        let text = String::from_utf8_lossy(&std::fs::read(&path).expect("a file")).into_owned();
        let found = ["in-the-url", "$2a$10$hash", "hash of an API token"].map(|secret| text.contains(secret));
        assert_eq!(found, [is_whole; 3], "users {users}, secrets {secrets}");
        let backup = storage::backup::BackupFile::open(&path).expect("opens");
        let mut rows = backup.rows().expect("rows");
        assert_eq!(
            rows.any(|row| has_secret(&row.expect("a row")).expect("readable")),
            is_whole
        );
    }
}

/// A backup without secrets rewrites the rows whose reasons contain credentials.
#[test]
fn rewritten_backup_rows_keep_their_approval() {
    let (mut node, mut log) = node_with_approval_rule();
    let mut put = publish("two");
    put.authorship.message = "copied from http://ann:in-the-url@main:8848".to_owned();
    let author = Author {
        emergency: "fire".to_owned(),
        ..user_author("eve")
    };
    let _published = run_as_author(&mut node, &mut log, &author, &Command::ConfigPut(Box::new(put)));

    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join("backup");
    let out = std::fs::File::create(&path).expect("a file");
    let scope = BackupScope {
        users: true,
        secrets: false,
    };
    let created = node.reader().write_backup(out, scope, false, |_, _| Vec::new());
    created.expect("written");

    let mut approvals = Vec::new();
    let backup = storage::backup::BackupFile::open(&path).expect("opens");
    for row in backup.rows().expect("rows") {
        let (table, _, value) = row.expect("a row");
        if table == row_codec::HISTORY {
            let stored = row_codec::read_history(&key("a"), value).expect("readable");
            approvals.push(stored.row.approval);
        } else if table == row_codec::audit::AUDIT {
            approvals.push(row_codec::audit::read_record(value).expect("readable").approval);
        }
    }
    assert!(approvals.iter().all(Option::is_some), "{approvals:?}");
    let emergencies = approvals
        .iter()
        .flatten()
        .filter(|approval| approval.is_emergency);
    assert_eq!(emergencies.count(), 2);
}
