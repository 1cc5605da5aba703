//! Logouts of console sessions, which are stored since feature level 9.

use super::run_command;
use super::support::{Log, Node};
use crate::access::{DirectoryEdit, Logout};
use crate::kinds::tables::LOGOUTS;
use crate::state::backup::BackupScope;
use crate::state::{Command, Outcome};

fn node_at_feature_level(level: u32) -> (Node, Log) {
    let (mut node, mut log) = Node::with_session();
    let raised = run_command(&mut node, &mut log, Command::RaiseFeatureLevel(level));
    assert_eq!(raised, Outcome::FeatureLevel(level));
    (node, log)
}

fn log_out(session: u64, until_s: u64, now_s: u64) -> Command {
    let logout = Logout { session, until_s };
    Command::Access(Box::new(DirectoryEdit::LogOut { logout, now_s }))
}

fn ended_sessions(node: &Node) -> Vec<u64> {
    let directory = node.reader().access_directory();
    directory.logouts().iter().map(|logout| logout.session).collect()
}

#[test]
fn logouts_and_their_digest_survive_a_restart_until_they_expire() {
    let (mut node, mut log) = node_at_feature_level(9);
    for (command, expected) in [
        (log_out(1, 100, 0), vec![1]),
        (log_out(u64::MAX, 200, 99), vec![1, u64::MAX]),
        (log_out(3, 300, 100), vec![3, u64::MAX]),
    ] {
        assert!(command.is_allowed_on_full_disk());
        assert_eq!(run_command(&mut node, &mut log, command), Outcome::AccessDone);
        let digest = node.reader().newest_digest();

        // After a flush, the node reads the rows instead of replaying the log.
        node.state_mut().sync().expect("flushes");
        node = node.restart(&log);
        assert_eq!(ended_sessions(&node), expected);
        assert_eq!(node.reader().newest_digest(), digest);
    }
}

/// A backup without secrets needs them too, because the restored cluster may get the same `RNACOS_TOKEN_SECRET_KEY`.
#[test]
fn backups_with_users_contain_logouts() {
    let (mut node, mut log) = node_at_feature_level(9);
    let outcome = run_command(&mut node, &mut log, log_out(1, 100, 0));
    assert_eq!(outcome, Outcome::AccessDone);

    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("backup");
    for (users, secrets) in [(true, true), (true, false), (false, true)] {
        let out = std::fs::File::create(&path).expect("a file");
        let scope = BackupScope { users, secrets };
        let written = node.reader().write_backup(out, scope, false, |_, _| Vec::new());
        written.expect("written");

        let backup = storage::backup::BackupFile::open(&path).expect("opens");
        let mut rows = backup.rows().expect("rows");
        assert_eq!(
            rows.any(|row| row.expect("a row").0 == LOGOUTS),
            users,
            "{scope:?}"
        );
    }
}
