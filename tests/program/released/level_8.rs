//! Data that only feature level 8 could write keeps its meaning.

use tempfile::TempDir;

use super::unpack_data_of_level_8;
use support::process::Node;

/// The data has an approval rule for all configs, and `mapping/routes.yaml`, which level 8 exempted from that rule.
#[test]
fn rule_skips_application_data_after_the_upgrade_and_a_restart() {
    const DUBBO_REVISION: &str = "5f0c1b7e9a3d4c2b8e6f7a1d0c9b3e24";
    let dir = TempDir::new().expect("a directory");
    unpack_data_of_level_8("rule", dir.path());
    for _ in 0..2 {
        let node = Node::start_with_settings(dir.path(), "").ready();
        node.wait_for_feature_level();

        let config =
            |group: &str, data_id: &str| format!("/nacos/v1/cs/configs?group={group}&dataId={data_id}");
        let publish = |config: &str| node.send_request("POST", &format!("{config}&content=new")).status;
        assert_eq!(publish(&config(DUBBO_REVISION, "stock")), 200);
        let routes = config("mapping", "routes.yaml");
        assert_eq!(publish(&routes), 403);
        assert_eq!(node.send_request("GET", &routes).body, "old");
        node.stop();
    }
}
