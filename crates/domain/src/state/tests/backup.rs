//! What a backup contains at each feature level.

use super::run;
use super::support::Node;
use crate::access::Edit;
use crate::state::backup::BackupScope;
use crate::state::{ACCESS_LEVEL, Command, LEVEL_3};

#[test]
fn the_secret_of_tokens_is_in_backups_from_level_3_on() {
    let (mut node, mut log) = Node::with_session();
    let folder = tempfile::tempdir().expect("a folder");
    let secrets = |node: &Node| {
        let path = folder.path().join("backup");
        let scope = BackupScope {
            users: true,
            secrets: true,
        };
        let out = std::fs::File::create(&path).expect("a file");
        let made = node.reader().write_backup(out, scope, |_, _| Vec::new());
        made.expect("written");
        let backup = storage::backup::BackupFile::open(&path).expect("opens");
        let rows = backup.rows().expect("rows").map(|row| row.expect("a row"));
        rows.filter(|(_, key, _)| &key[..] == b"secret").count()
    };
    for (level, expected) in [(ACCESS_LEVEL, 0), (LEVEL_3, 1)] {
        let _raised = run(&mut node, &mut log, Command::RaiseFeatureLevel(level));
        let keep = Edit::KeepSecret("a secret".into());
        let _kept = run(&mut node, &mut log, Command::Access(Box::new(keep)));
        assert_eq!(secrets(&node), expected, "level {level}");
    }
}
