//! What `follow finish` checks.

use std::thread;

use super::{Migration, instance_request};
use crate::commands::auth_server::PASSWORD;
use domain::model::Md5;
use support::wait::wait_until_blocking;

impl Migration {
    /// Asserts that the sync cannot finish. One line of the reasons has all of `words`.
    #[track_caller]
    fn assert_blocked(&self, words: &[&str]) {
        let reasons = self
            .local
            .run("follow finish")
            .assert_exit(1, "sync is still active");
        let has_words = |line: &str| words.iter().all(|word| line.contains(word));
        assert!(reasons.lines().any(has_words), "{reasons}");
    }
}

#[test]
fn http_listener_blocks_the_finish_and_pollers_get_a_warning() {
    let migration = Migration::start();
    let Migration { local, remote } = &migration;
    let md5 = Md5::of(b"value: 1");
    let poll = format!("/v1/cs/configs/listener?Listening-Configs=app.yaml%02DEFAULT_GROUP%02{md5}%01");

    thread::scope(|scope| {
        // An empty response is the timeout of the long poll.
        scope.spawn(|| while remote.send_admin_request("POST", &poll).is_empty() {});
        let clients = "/v3/admin/cs/config/listener/clients?dataId=app.yaml&groupName=DEFAULT_GROUP";
        wait_until_blocking("the long poll", || {
            remote.send_admin_request("GET", clients).contains(r#""id":"""#)
        });
        let refusal = local.run("follow finish");
        remote.run_ok("config put app.yaml two");
        let reasons = refusal.assert_exit(1, "sync is still active");
        let row = Vec::from_iter(reasons.lines().last().expect("a row").split_whitespace());
        assert_eq!(row, ["public/DEFAULT_GROUP/app.yaml", "listener", "127.0.0.1"]);
    });

    local
        .run("follow finish")
        .assert_exit(0, "warning: other clients: applications that only poll");
}

#[test]
fn gray_release_of_the_remote_registry_blocks_the_finish_until_it_is_imported() {
    let migration = Migration::start();
    let Migration { local, remote } = &migration;
    let item = "gray version beta of public/DEFAULT_GROUP/app.yaml";
    let wait_for_status = |reason: &str| {
        wait_until_blocking(reason, || {
            local
                .run_ok("follow status")
                .contains(&format!("{item}: {reason}"))
        });
    };

    remote.run_ok("config put app.yaml two --ips 10.0.0.1");
    migration.assert_blocked(&[item, "active only in the remote registry"]);
    wait_for_status("this gray release is active only in the remote registry");
    migration.import();

    // The release is expanded, and keeps its content.
    remote.run_ok("config put app.yaml two --ips 10.0.0.1,10.0.0.2 --gray beta");
    migration.assert_blocked(&[item, "the rule differs"]);
    wait_for_status("the content or the rule differs");
    migration.import();

    local.run_ok("config put app.yaml two --ips 10.0.0.3 --gray beta");
    local
        .run("follow finish")
        .assert_exit(0, "changed or stopped only in this cluster");
}

#[test]
fn changed_service_settings_and_namespaces_block_the_finish() {
    let migration = Migration::prepare();
    let Migration { local, remote } = &migration;
    instance_request(remote, "POST", 1, "&ephemeral=false");
    remote.run_ok("namespace add old --name Old");
    migration.import();
    migration.follow(&remote.url(), PASSWORD);

    remote.send_admin_request("PUT", "/v1/ns/service?serviceName=pay&protectThreshold=0.5");
    remote.send_admin_request(
        "PUT",
        "/v1/console/namespaces?namespace=prod&namespaceShowName=Live",
    );
    migration.assert_blocked(&["settings of service public/DEFAULT_GROUP/pay", "import again"]);
    migration.assert_blocked(&["namespace prod", "import again"]);
    migration.import();

    let deletion = "/v1/console/namespaces?namespaceId=old";
    remote.send_admin_request("DELETE", deletion);
    migration.assert_blocked(&["namespace old", "deleted in the remote registry"]);
    local.send_admin_request("DELETE", deletion);

    // A change that was made only in this cluster is no failure.
    local.send_admin_request("PUT", "/v1/ns/service?serviceName=pay&protectThreshold=0.25");
    local.run_ok("follow finish");
}
