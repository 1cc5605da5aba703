//! The config history on a node that is low on disk space.

use std::fs;

use super::run::{run, run_expecting_failure};
use support::process::Node;
use support::wait::wait_until_blocking;

fn count_history(node: &Node) -> u64 {
    let rows = node.send_request("GET", "/nacos/v1/cs/history?search=accurate&dataId=a&group=g");
    rows.json()["totalCount"].as_u64().expect("a count")
}

#[test]
fn operator_can_follow_the_advice_of_a_rejected_write() {
    for level in ["9", "10"] {
        let dir = tempfile::TempDir::new().expect("a directory");
        let dir = dir.path();
        let settings = format!("RNACOS_FEATURE_LEVEL_MAX={level}\n");
        let node = Node::start_with_settings(dir, &settings).ready();
        for content in ["1", "2", "3"] {
            fs::write(dir.join("a"), content).expect("a file");
            run(dir, &["config", "put", "a", "a", "-g", "g"]);
        }
        node.stop();

        let free = storage::statvfs(dir)().expect("the volume").free_bytes;
        let settings = format!("{settings}RNACOS_DISK_RESERVE={}\n", 2 * free);
        let node = Node::start_with_settings(dir, &settings).ready();
        wait_until_blocking("a publish is rejected with the advice", || {
            let response = node.send_request("POST", "/nacos/v1/cs/configs?dataId=probe&group=g&content=x");
            response.status == 503 && response.body.contains("rnacos config trim-history --older-than")
        });

        let trim = |more: &[&'static str]| [&["config", "trim-history", "--older-than"][..], more].concat();
        assert!(run_expecting_failure(dir, &trim(&["7d", "--yes"])).contains("no history entry"));
        wait_until_blocking("all entries are old enough", || {
            let plan = run(dir, &trim(&["0s", "--dry-run", "--json"]));
            let plan: serde_json::Value = serde_json::from_str(&plan).expect("JSON");
            plan["deleted"] == plan["total"]
        });
        assert!(run_expecting_failure(dir, &trim(&["0s"])).contains("--yes"));
        assert_eq!(count_history(&node), 3);

        run(dir, &trim(&["0s", "--yes"]));
        assert_eq!(count_history(&node), 0);
        assert_eq!(run(dir, &["config", "get", "a", "-g", "g"]), "3");
        node.stop();
    }
}
