//! Only a cluster that is created at feature level 9 or later has health checks by default.

use super::run_command;
use super::support::{Node, publish_command};
use crate::state::{Command, FEATURE_LEVEL_MAX};

fn has_checks(node: &Node) -> bool {
    node.reader().documents().has_health_checks_by_default()
}

#[test]
fn new_cluster_has_checks() {
    let (node, log) = Node::at_level(FEATURE_LEVEL_MAX);
    assert!(has_checks(&node));
    node.state().sync().expect("syncs");
    assert!(has_checks(&node.restart(&log)));
}

#[test]
fn upgrade_starts_no_checks() {
    let (mut node, mut log) = Node::at_level(8);
    let _raised = run_command(&mut node, &mut log, Command::RaiseFeatureLevel(9));
    assert!(!has_checks(&node));

    let (mut node, mut log) = Node::with_session();
    let _published = run_command(&mut node, &mut log, publish_command("d", "1", 1));
    let _raised = run_command(&mut node, &mut log, Command::RaiseFeatureLevel(9));
    assert!(!has_checks(&node));
}
