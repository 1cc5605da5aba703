//! A push reverts no change that its directory has not seen, and a pull loses no local change.

use std::fs;

use serde_json::{Value, json};
use support::http::request;
use support::process::Node;

use super::auth_server::{CommandOutcome, PASSWORD, TestServer};

const PUSH: &str = "config push tree -n prod --yes";
const CHANGED: &str = "was changed on the server";
const STATE_FILE: &str = "tree/.rnacos-state.json";

impl TestServer {
    /// Starts a server to whose `prod` the directory `tree` has pushed the configs `a` and `b`.
    fn after_first_push() -> TestServer {
        let server = TestServer::start();
        server.commit("a", "a1");
        server.commit("b", "b1");
        server.run_ok(PUSH);
        server
    }

    fn commit(&self, data_id: &str, content: &str) {
        self.write(&format!("tree/DEFAULT_GROUP/{data_id}"), content);
    }

    fn file(&self, path: &str) -> String {
        fs::read_to_string(self.directory.path().join(path)).expect("a file")
    }

    fn delete_file(&self, data_id: &str) {
        let path = self.directory.path().join("tree/DEFAULT_GROUP").join(data_id);
        fs::remove_file(path).expect("it is there");
    }

    /// Publishes a config as the console does. `fields` are additional parameters.
    fn hotfix(&self, data_id: &str, content: &str, fields: &str) {
        let name = format!("namespaceId=prod&groupName=DEFAULT_GROUP&dataId={data_id}");
        self.send_admin_request(
            "POST",
            &format!("/v3/console/cs/config?{name}&content={content}{fields}"),
        );
    }

    /// What applications in `prod` read; empty if the config does not exist.
    fn served(&self, data_id: &str) -> String {
        let target = format!("/nacos/v1/cs/configs?tenant=prod&group=DEFAULT_GROUP&dataId={data_id}");
        let response = self.node.send_request("GET", &target);
        response.into_result().unwrap_or_default()
    }

    fn run_as(&self, token: &str, line: &str) -> CommandOutcome {
        self.run_without_settings(&format!("RNACOS_URL={} RNACOS_TOKEN={token} {line}", self.url()))
    }

    /// Sends a release that is marked as a push, and returns the status.
    fn send_push(&self, change: &Value) -> u16 {
        let mut change = change.clone();
        change["namespaceId"] = "prod".into();
        change["groupName"] = "DEFAULT_GROUP".into();
        let request = request(
            self.node.http_address(),
            "POST",
            "/nacos/v3/admin/rnacos/releases",
        );
        let body = json!({"push": true, "changes": [change]});
        request.bearer(&self.token).json(body).send_blocking().status
    }
}

#[test]
fn rollback_to_the_pulled_content_is_a_conflict_until_the_next_pull() {
    let server = TestServer::after_first_push();
    server.run_ok("config pull tree -n prod");
    let pulled = server.file(STATE_FILE);
    server.commit("a", "bad");
    server.run_ok(PUSH);
    assert_eq!(
        server.file(STATE_FILE),
        pulled,
        "a push leaves the checkout clean"
    );
    server.run_ok("config rollback a -n prod");

    server.commit("b", "b2");
    for flags in ["", " --dry-run", " --propose", " --at 2099-01-01T00:00:00Z"] {
        let shown = server.run(&format!("{PUSH}{flags}")).assert_exit(1, CHANGED);
        assert!(
            shown.contains("~ DEFAULT_GROUP/a (conflict; last changed "),
            "{shown}"
        );
        assert!(shown.contains("\n-a1\n") && shown.contains("\n+bad\n"), "{shown}");
    }
    assert_eq!([server.served("a"), server.served("b")], ["a1", "b1"]);

    assert!(
        server
            .run_ok("config pull tree")
            .contains("! DEFAULT_GROUP/b: kept")
    );
    server.commit("a", "fixed");
    server.run_ok(PUSH);
    assert_eq!([server.served("a"), server.served("b")], ["fixed", "b2"]);
}

#[test]
fn push_adopts_equal_content_without_a_state_file() {
    let server = TestServer::after_first_push();
    server.hotfix("a", "hotfix", "");
    server.run(PUSH).assert_exit(1, CHANGED);

    server.commit("a", "hotfix");
    server.run_ok(&format!("{PUSH} --dry-run"));
    server.run_ok("config diff tree -n prod");
    server.commit("a", "a2");
    server.run(PUSH).assert_exit(1, CHANGED);

    server.commit("a", "hotfix");
    let history = server.run_json("config history a -n prod");
    server.run_ok(PUSH);
    assert_eq!(server.run_json("config history a -n prod"), history);
    server.commit("a", "a2");
    server.run_ok(PUSH);

    server.hotfix("a", "again", "");
    server.run_ok(&format!("{PUSH} --force"));
    server.commit("a", "a3");
    server.run_ok(PUSH);
    assert_eq!(server.served("a"), "a3");
}

#[test]
fn push_neither_recreates_a_deleted_config_nor_prunes_a_created_one() {
    let server = TestServer::after_first_push();
    let prune = format!("{PUSH} --prune");
    server.commit("c", "bad");
    let release = server.run_json(PUSH)["release"].take();
    server.run_ok(&format!("config undo --release {release} --yes"));
    server.run(PUSH).assert_exit(1, "was deleted on the server");
    assert!(
        server
            .run_ok("config pull tree -n prod")
            .contains("! DEFAULT_GROUP/c")
    );
    server.run(PUSH).assert_exit(1, "was deleted on the server");

    // Only a push that covers the whole namespace adopts a deletion.
    for (command, code) in [(PUSH, 1), (&prune, 0)] {
        server.delete_file("c");
        server.run_ok(command);
        server.commit("c", "fixed");
        server.run(PUSH).assert_exit(code, "");
    }

    server.hotfix("created", "hotfix", "");
    server.run(&prune).assert_exit(1, CHANGED);
    server.run_ok("config rm b -n prod");
    server.run_ok("config pull tree --prune --yes");
    server.delete_file("created");
    server.commit("b", "b2");
    server.run_ok(&prune);
    assert_eq!([server.served("created"), server.served("b")], ["", "b2"]);
}

#[test]
fn changed_attributes_are_a_conflict_only_if_the_push_would_lose_them() {
    let server = TestServer::after_first_push();
    server.hotfix("a", "a1", "&desc=first");
    server.commit("a", "a2");
    server.run_ok(PUSH);
    server.run_ok("config pull tree -n prod");

    server.hotfix("a", "a2", "&desc=second");
    let shown = server.run(PUSH).assert_exit(1, CHANGED);
    assert!(
        shown.contains("-description: second\n+description: first"),
        "{shown}"
    );

    server.run_ok("config pull tree");
    server.write(
        "tree/.metadata.yml",
        &server.file("tree/.metadata.yml").replace("second", "mine"),
    );
    assert!(server.run_ok("config pull tree").contains("kept the attributes"));
    server.run_ok(PUSH);
    server.run_ok("config rollback a -n prod");
    server.run(PUSH).assert_exit(1, CHANGED);
    server.run_ok("config pull tree");
    assert!(server.file("tree/.metadata.yml").contains("second"));
}

#[test]
fn rotations_identical_publishes_and_proposals_keep_a_config_pushed() {
    let server = TestServer::start_with(&format!(
        "RNACOS_SECRETS_KEY_FILE={}\n",
        support::accounts::TEST_KEY_FILE
    ));
    let set_secret = |value: &str| {
        let secret = json!({"namespaceId": "prod", "name": "db", "value": value});
        let request = request(
            server.node.http_address(),
            "POST",
            "/nacos/v3/admin/rnacos/secrets",
        );
        request
            .bearer(&server.token)
            .json(secret)
            .send_blocking()
            .assert_ok();
    };
    set_secret("first-value");
    server.commit("a", "1 ${rnacos.secret.db}");
    server.commit("b", "b1");
    server.run_ok(PUSH);
    set_secret("second-value");
    server.hotfix("b", "b1", "");

    for round in 2..4 {
        server.commit("a", &format!("{round} ${{rnacos.secret.db}}"));
        server.commit("b", &format!("b{round}"));
        let proposal = server.run_json(&format!("{PUSH} --propose"))["proposal"].take();
        server.run_ok(&format!("config publish {proposal}"));
    }
    assert_eq!(server.served("b"), "b3");
}

#[test]
fn undo_does_not_revive_the_proposal_of_a_push() {
    for data_id in ["a", "new"] {
        let server = TestServer::after_first_push();
        let propose = || server.run_json(&format!("{PUSH} --propose"))["proposal"].take();
        let before = server.served(data_id);
        server.commit(data_id, "bad");
        let first = propose();
        server.commit("b", "b2");
        let second = propose();
        let release = server.run_json(&format!("config publish {first}"))["release"].take();
        server.run_ok(&format!("config undo --release {release} --yes"));

        assert!(server.run_ok("config proposals").contains("outdated"));
        server.run(&format!("config publish {second}")).assert_exit(1, "");
        assert_eq!([server.served(data_id), server.served("b")], [&before, "b1"]);

        // A directory that has seen the undo gets a new proposal for the same changes.
        server.delete_file(data_id);
        server.run_ok("config pull tree -n prod");
        server.commit(data_id, "bad");
        let third = propose();
        assert_ne!(third, second);
        server.run_ok(&format!("config publish {third}"));
        assert_eq!(server.served(data_id), "bad");
    }
}

#[test]
fn push_is_not_scheduled_behind_another_change() {
    let server = TestServer::after_first_push();
    server.commit("a", "a2");
    server.run_ok(&format!("{PUSH} --at 2099-01-01T00:00:00Z"));
    server.commit("a", "a3");
    server.run_ok(&format!("{PUSH} --at 2099-01-02T00:00:00Z"));
    server.run_ok("config put b one -n prod --at 2099-01-03T00:00:00Z");
    server
        .run(&format!("{PUSH} --at 2099-01-04T00:00:00Z"))
        .assert_exit(1, "DEFAULT_GROUP/b: an earlier scheduled release");
}

#[test]
fn push_respects_gray_releases() {
    let server = TestServer::after_first_push();
    server.run_ok("config put a one -n prod --percent 10");
    server.delete_file("a");
    server
        .run(&format!("{PUSH} --prune"))
        .assert_exit(1, "has a gray release");

    server.run_ok("config gray stop a -n prod");
    server.commit("a", "value: 1");
    server.run(PUSH).assert_exit(1, "was stopped");
    server.commit("a", "a2");
    server.run_ok(PUSH);

    let gray = json!({"dataId": "a", "content": "a3", "grayName": "beta", "grayType": "beta", "grayRuleExp": "10.0.0.1"});
    assert_eq!(server.send_push(&gray), 200);
    server.run_ok("config gray promote a -n prod");
    server.commit("a", "a4");
    server.run_ok(PUSH);
}

#[test]
fn server_rejects_a_conflict_itself() {
    let server = TestServer::after_first_push();
    server.hotfix("a", "hotfix", "");
    server.run_ok("config pull tree -n prod");
    let state: Value = serde_json::from_str(&server.file(STATE_FILE)).expect("JSON");
    let pulled = &state["configs"]["DEFAULT_GROUP/a"];

    let seen = |revision: &Value| json!({"md5": pulled["md5"], "revision": revision});
    for (seen, status) in [
        (Value::Null, 409),
        (seen(&json!(1)), 409),
        (seen(&pulled["revision"]), 200),
    ] {
        let change = json!({"dataId": "a", "content": "a2", "seen": seen});
        assert_eq!(server.send_push(&change), status, "{seen}");
    }
}

#[test]
fn adoption_needs_no_approval_and_a_reader_adopts_only_for_proposals() {
    let server = TestServer::start_with("RNACOS_ENABLE_OPEN_API_AUTH=true\n");
    let reader = server.add_user("reader", "prod:*:*", "r");
    server.hotfix("a", "hotfix", "");
    server.commit("a", "hotfix");
    server
        .run_as(&reader, &format!("{PUSH} --propose"))
        .assert_exit(0, "");

    server.commit("a", "a2");
    server.run(PUSH).assert_exit(1, CHANGED);
    server
        .run_as(&reader, &format!("{PUSH} --propose"))
        .assert_exit(0, "");

    server.run_ok("namespace approvals prod 1 --approver-role *");
    server.commit("a", "hotfix");
    server.run_ok(PUSH);
    server.commit("a", "a3");
    server.run(PUSH).assert_exit(1, "--propose");
}

#[test]
fn marks_survive_a_backup_and_restore() {
    let server = TestServer::after_first_push();
    server.commit("c", "c1");
    server.commit("d", "d1");
    server.run_ok(PUSH);
    server.hotfix("a", "hotfix", "");
    server.hotfix("d", "adopted", "");
    server.run_ok("config rm c -n prod");
    server.write("other/DEFAULT_GROUP/d", "adopted");
    server.run_ok("config push other -n prod --yes");
    server.run_ok("backup all.backup");

    let restored = server.directory.path().join("restored");
    fs::create_dir(&restored).expect("a directory");
    let (port, _) = support::process::write_settings(&restored, "");
    super::run::run(&restored, &["restore", "../all.backup"]);
    let node = Node::start(&restored, "env", port).ready();
    server.commit("b", "b2");
    let login = format!(
        "--url http://{} --user nacos --password {PASSWORD}",
        node.http_address()
    );
    let shown = server.run_without_settings(&format!("{PUSH} --json {login}"));
    let plan: Value = serde_json::from_str(&shown.assert_exit(1, "2 conflicts")).expect("JSON");
    let changes = plan["changes"].as_array().expect("a list");
    let conflicts = Vec::from_iter(
        changes
            .iter()
            .map(|change| json!([change["dataId"], change["conflict"]])),
    );
    assert_eq!(
        json!(conflicts),
        json!([["c", "deleted"], ["a", "changed"], ["b", null], ["d", null]])
    );
}

#[test]
fn versions_from_before_feature_level_9_are_no_conflict() {
    let dir = tempfile::TempDir::new().expect("a directory");
    let dir = dir.path();
    let run = |line: &str| super::run::run(dir, &Vec::from_iter(line.split(' ')));
    // In this data, `a` and `b` were pushed. Then `a` and `c` got a hotfix, and `b` was deleted.
    crate::released::unpack_data_of_level_8("pushes", dir);
    support::process::write_file(dir, "hotfix", "hotfix");
    for data_id in ["a", "b"] {
        support::process::write_file(dir, &format!("tree/DEFAULT_GROUP/{data_id}"), "pushed");
    }

    let node = Node::start_with_settings(dir, "").ready();
    node.wait_for_feature_level();
    assert!(run("config push tree --yes").contains("1 new, 1 changed"));

    // A stopped gray release is a conflict, however old the stable version is.
    support::process::write_file(dir, "gray/DEFAULT_GROUP/c", "bad");
    run("config put c gray/DEFAULT_GROUP/c --percent 10");
    run("config gray stop c");
    super::run::run_expecting_failure(dir, &["config", "push", "gray", "--yes"]);
    assert_eq!(run("config get c"), "hotfix");

    run("config put a hotfix");
    super::run::run_expecting_failure(dir, &["config", "push", "tree", "--yes"]);
}

#[test]
fn pull_overwrites_a_local_change_only_with_force() {
    let server = TestServer::after_first_push();
    server.run_ok("config pull tree -n prod");
    for data_id in ["a", "b"] {
        server.commit(data_id, "mine");
    }
    server.hotfix("a", "hotfix", "");
    server.run_ok("config rm b -n prod");

    let shown = server.run("config pull tree --prune --yes").assert_exit(1, "");
    assert_eq!(shown.matches("add --force").count(), 2, "{shown}");
    for data_id in ["a", "b"] {
        assert_eq!(server.file(&format!("tree/DEFAULT_GROUP/{data_id}")), "mine");
    }
    server.run(PUSH).assert_exit(1, "2 conflicts");

    server.run_ok("config pull tree --prune --yes --force");
    assert_eq!(server.file("tree/DEFAULT_GROUP/a"), "hotfix");
    server.run_ok("config diff tree --prune");
}

#[test]
fn pulled_directory_remembers_its_namespace() {
    let server = TestServer::after_first_push();
    server.run_ok("config pull tree -n prod");
    server.commit("a", "a2");
    server.run_ok("config push tree --yes");
    assert_eq!(server.served("a"), "a2");
    for line in [
        "RNACOS_NAMESPACE=public config push tree --yes",
        "RNACOS_NAMESPACE=public config pull tree",
    ] {
        server.run(line).assert_exit(1, "name one of them with -n");
    }
    server
        .run("config push tree --yes --namespace=")
        .assert_exit(1, "the namespace ID is empty");
    server.run_ok("RNACOS_NAMESPACE=prod config diff tree");
    server.run("config get a").assert_exit(1, "not found");

    server
        .run("config push tree --yes -n public")
        .assert_exit(0, "pulled from the namespace prod");
    assert_eq!(server.run_ok("config get a"), "a2");

    server.write(STATE_FILE, &format!("<<<<<<< HEAD\n{}", server.file(STATE_FILE)));
    for command in [PUSH, "config pull tree"] {
        server
            .run(command)
            .assert_exit(1, "unresolved merge conflict in line 1");
    }
}

#[test]
fn diff_warns_about_syntax_errors() {
    let server = TestServer::after_first_push();
    server.commit("broken.yaml", "a: [");
    server
        .run("config diff tree -n prod")
        .assert_exit(1, "broken.yaml: no valid YAML");
}

#[test]
fn configs_that_applications_write_are_left_alone_unless_included() {
    let server = TestServer::after_first_push();
    let metadata = "com.example.Api:::provider:shop";
    let get_metadata = format!("config get {metadata} -g dubbo -n prod");
    server.run_ok(&format!("config put {metadata} one -g dubbo -n prod"));
    server.run_ok("config put dubbo.properties one -g dubbo -n prod");
    assert!(server.run_ok("config pull tree -n prod").contains("1 written"));
    server.run_ok(&format!("{PUSH} --prune"));
    server.run_ok("config diff tree --prune");

    server.run_ok("config pull tree --include dubbo/*");
    server.write(&format!("tree/dubbo/{metadata}"), "from the file");
    assert!(
        server
            .run_ok(PUSH)
            .contains("skipped 1 file that applications write")
    );
    assert_eq!(server.run_ok(&get_metadata), "value: 1");
    server.run_ok(&format!("{PUSH} --include dubbo/*"));
    assert_eq!(server.run_ok(&get_metadata), "from the file");
}
