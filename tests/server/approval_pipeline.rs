//! Approval rules as a pipeline meets them: what applications may write, who may approve, and repeated jobs.

use std::process::Output;

use proto::nacos::config::{
    ConfigBatchListenRequest, ConfigPublishRequest, ConfigRemoveRequest, ListenContext,
};
use serde_json::{Value, json};
use tempfile::TempDir;

use support::accounts::{PASSWORD, admin_token, create_user, post_with_token};
use support::http::HttpResponse;
use support::process::{client_command, combined_output, run_and_capture_output};
use support::test_server::TestServer;

const PROPOSALS_PATH: &str = "/nacos/v3/console/rnacos/proposals";
const RULES_PATH: &str = "/nacos/v3/console/rnacos/approvals";
const CONFIGS_PATH: &str = "/nacos/v1/cs/configs";
const REVISION: &str = "5f0c1b7e9a3d4c2b8e6f7a1d0c9b3e24";

/// A server with an administrator, and the users `ann`, `bob` and `app`, who may write everything in `public`.
struct Site {
    server: TestServer,
    dir: TempDir,
    admin: String,
    ann: String,
    bob: String,
    app: String,
}

impl Site {
    async fn start() -> Site {
        Site::start_with(&[("RNACOS_ENABLE_OPEN_API_AUTH", "true")]).await
    }

    async fn start_with(settings: &[(&str, &str)]) -> Site {
        let settings = [settings, &[("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD)]].concat();
        let server = TestServer::start_ready(&settings).await;
        let admin = admin_token(&server).await;
        Site {
            ann: create_user(&server, &admin, "ann", "public:*:*", "rw").await,
            bob: create_user(&server, &admin, "bob", "public:*:*", "rw").await,
            app: create_user(&server, &admin, "app", "public:*:*", "rw").await,
            dir: tempfile::tempdir().expect("a directory"),
            admin,
            server,
        }
    }

    async fn set_rules(&self, rules: Value) -> HttpResponse {
        let request = self.server.put(RULES_PATH).token(&self.admin);
        request.query(&[("rules", &rules.to_string())]).await
    }

    async fn stored_rules(&self) -> Value {
        self.server.get(RULES_PATH).token(&self.admin).await.data()["rules"].take()
    }

    async fn assign_role(&self, role: &str, user: &str) {
        let form = format!("role={role}&username={user}");
        let assigned = post_with_token(&self.server, "/nacos/v1/auth/roles", &form, &self.admin);
        assigned.await.assert_ok();
    }

    /// Publishes as the application, and returns the status.
    async fn publish(&self, group: &str, data_id: &str, more: &[(&str, &str)]) -> u16 {
        let fields = [&[("group", group), ("dataId", data_id), ("content", "x")], more].concat();
        let request = self.server.request("POST", CONFIGS_PATH).token(&self.app);
        request.query(&fields).await.status
    }

    /// Proposes `content` for the config `a` in each of these groups.
    async fn propose(&self, token: &str, groups: &[&str], content: &str, reason: &str) -> Value {
        let change = |group| json!({"groupName": group, "dataId": "a", "content": content});
        let body = json!({"reason": reason, "changes": Vec::from_iter(groups.iter().map(change))});
        self.server
            .request("POST", PROPOSALS_PATH)
            .token(token)
            .json(body)
            .await
            .data()
    }

    async fn act(&self, token: &str, action: &str, id: &Value) -> HttpResponse {
        let target = format!("{PROPOSALS_PATH}?id={id}&revision={id}&action={action}");
        self.server.put(&target).token(token).await
    }

    async fn proposal(&self, token: &str, id: &Value) -> Value {
        self.server
            .get(&format!("{PROPOSALS_PATH}?id={id}"))
            .token(token)
            .await
            .data()[0]
            .take()
    }

    /// Returns a client that listens to `stuck/a`, and never reads it.
    async fn listen_without_reading(&self) -> impl Sized + use<> {
        let mut sdk = self.server.client().await.with_token(&self.app);
        let listen = ConfigBatchListenRequest {
            listen: true,
            config_listen_contexts: vec![ListenContext {
                data_id: "a".into(),
                group: "stuck".into(),
                tenant: "".into(),
                md5: "".into(),
            }],
            ..ConfigBatchListenRequest::default()
        };
        sdk.send_request(&listen).await;
        sdk
    }

    fn try_run(&self, token: &str, arguments: &str) -> Output {
        let mut command = client_command(self.dir.path(), self.server.address(), token, arguments);
        run_and_capture_output(&mut command)
    }

    /// Runs a command that must succeed, and returns all its output.
    #[track_caller]
    fn run(&self, token: &str, arguments: &str) -> String {
        let output = self.try_run(token, arguments);
        assert!(output.status.success(), "{arguments}: {output:?}");
        combined_output(&output)
    }
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is missing in {text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn wildcard_rule_skips_only_what_applications_write() {
    let site = Site::start().await;
    assert_eq!(site.publish("agent", "settings", &[]).await, 200);
    let output = site.run(&site.admin, "namespace approvals public 1 --approver-role *");
    assert_contains(&output, "Dubbo metadata: dubbo/");
    assert_contains(&output, "--approver-role");
    assert_contains(&output, "role add ROLE_EMERGENCY");
    assert_contains(
        &site.run(&site.ann, "namespace approvals public"),
        "Dubbo mappings: mapping/",
    );

    let definition = "com.example.Stock:::provider:stock";
    for (group, data_id, status) in [
        ("mapping", "com.example.Stock", 200),
        ("mapping-com.example.Stock", "stock", 200),
        ("dubbo", definition, 200),
        (REVISION, "stock", 200),
        ("dubbo", "dubbo.properties", 403),
        ("dubbo", "stock.configurators", 403),
        ("dubbo", "stock.tag-router", 403),
        ("mapping", "routes.yaml", 403),
        (REVISION, "stock.yaml", 403),
        ("mcp-server", "application.yaml", 403),
        ("agent", "other", 403),
    ] {
        assert_eq!(
            site.publish(group, data_id, &[]).await,
            status,
            "{group}/{data_id}"
        );
    }

    // The tag of an agent does not exempt an ordinary config, and an agent cannot become one.
    let as_agent = [("config_tags", "nacos.internal.config=agent"), ("appName", "x")];
    assert_eq!(site.publish("agent", "settings", &as_agent).await, 403);
    assert_eq!(site.publish("agent", "app.yaml", &as_agent).await, 403);
    let removal = site
        .server
        .delete(&format!("{CONFIGS_PATH}?group=agent&dataId=settings"));
    assert_eq!(removal.token(&site.app).await.status, 403);
    let card = json!({"name": "planner", "version": "1", "protocolVersion": "0.3.0", "preferredTransport": "JSONRPC", "url": "http://a"});
    let release = site
        .server
        .request("POST", "/nacos/v3/admin/ai/a2a")
        .token(&site.admin);
    release
        .query(&[("agentCard", &card.to_string())])
        .await
        .assert_ok();
    assert_eq!(
        site.publish("agent", "planner", &[("config_tags", "own")]).await,
        403
    );

    site.run(
        &site.admin,
        "namespace approvals public 1 --of-group dubbo --approver-role *",
    );
    assert_eq!(site.publish("dubbo", definition, &[]).await, 403);
    assert!(
        !site
            .run(&site.ann, "namespace approvals public")
            .contains("dubbo/INTERFACE")
    );
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_writes_of_applications_are_listed_and_do_not_block_the_switch() {
    let site = Site::start_with(&[("RNACOS_ENABLE_OPEN_API_AUTH", "observe")]).await;
    site.set_rules(json!([{"approvals": 1, "approverRole": "*"}]))
        .await
        .assert_ok();

    assert_eq!(site.publish("g", "by-http", &[]).await, 403);
    let removal = site
        .server
        .delete(&format!("{CONFIGS_PATH}?group=g&dataId=removed-by-http"));
    assert_eq!(removal.token(&site.app).await.status, 403);
    let mut sdk = site.server.client().await.with_token(&site.app);
    let publish = ConfigPublishRequest {
        group: "g".into(),
        data_id: "by-grpc".into(),
        content: "x".into(),
        ..ConfigPublishRequest::default()
    };
    sdk.send_request(&publish).await;
    let remove = ConfigRemoveRequest {
        group: "g".into(),
        data_id: "removed-by-grpc".into(),
        ..ConfigRemoveRequest::default()
    };
    sdk.send_request(&remove).await;
    std::fs::write(site.dir.path().join("text"), "x").expect("a file");
    assert!(
        !site
            .try_run(&site.ann, "config put by-person text")
            .status
            .success()
    );

    let listed = site.run(&site.admin, "clients --refused");
    for data_id in ["by-http", "removed-by-http", "by-grpc", "removed-by-grpc"] {
        assert_contains(&listed, &format!("an approval rule covers public/g/{data_id}"));
    }
    assert!(!listed.contains("by-person"), "{listed}");
    let switch = site
        .server
        .put("/nacos/v3/console/rnacos/access/required?required=true");
    switch.token(&site.admin).await.assert_ok();
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_rule_must_name_its_approver_role() {
    const REFUSAL: &str = "must name its approver role";
    let site = Site::start().await;
    let without_roles = [
        json!([{"approvals": 1}]),
        json!([{"approvals": 1, "approverRole": ""}]),
    ];
    for rules in without_roles {
        assert_contains(&site.set_rules(rules).await.body, REFUSAL);
    }
    for flags in ["", " --approver-role=", " --with-ai", " --propose why"] {
        let output = site.try_run(&site.admin, &format!("namespace approvals public 1{flags}"));
        assert!(!output.status.success(), "{flags}");
        assert_contains(&combined_output(&output), REFUSAL);
    }
    assert_eq!(site.stored_rules().await, json!([]));

    site.run(&site.admin, "namespace approvals public 1 --approver-role *");
    site.run(&site.admin, "namespace approvals public 2");
    site.run(
        &site.admin,
        "namespace approvals public 1 --of-group db --approver-role dba",
    );
    let expected = json!([
        {"groupName": "", "dataId": "", "approvals": 2},
        {"groupName": "db", "dataId": "", "approvals": 1, "approverRole": "dba"},
    ]);
    assert_eq!(site.stored_rules().await, expected);
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_members_of_the_approver_role_approve() {
    let site = Site::start().await;
    site.set_rules(json!([{"approvals": 1, "approverRole": "*"}]))
        .await
        .assert_ok();
    let id = &site.propose(&site.ann, &["g"], "1", "").await["id"];
    site.act(&site.app, "approve", id).await.assert_ok();

    let output = site.run(&site.admin, "namespace approvals public 1 --approver-role ops");
    assert_contains(&output, "1 approval by the role ops");
    assert_contains(&output, "too few users can approve");
    let shown = site.proposal(&site.app, id).await;
    assert_eq!(shown["lapsedApprovals"], json!(["app"]));
    assert_eq!(shown["approverRoles"], json!(["ops"]));
    assert_eq!(shown["canApprove"], false);
    assert_contains(&shown["warnings"].to_string(), "assign the approver role");
    for token in [&site.app, &site.admin] {
        assert_contains(&site.act(token, "approve", id).await.body, "approver role");
    }

    site.assign_role("ops", "bob").await;
    assert_eq!(site.proposal(&site.bob, id).await["canApprove"], true);
    site.act(&site.bob, "approve", id).await.assert_ok();
    let removal = site.server.delete("/nacos/v1/auth/roles?role=ops&username=bob");
    removal.token(&site.admin).await.assert_ok();
    assert_contains(
        &site.act(&site.ann, "publish", id).await.body,
        "needs more approvals",
    );

    site.assign_role("ops", "bob").await;
    site.act(&site.ann, "publish", id).await.assert_ok();
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_rule_needs_approvals_of_its_own_role() {
    let site = Site::start().await;
    site.assign_role("ops", "bob").await;
    site.assign_role("dba", "nacos").await;
    let rules = json!([
        {"groupName": "web", "approvals": 1, "approverRole": "ops"},
        {"groupName": "db", "approvals": 1, "approverRole": "dba"},
        {"approvals": 1, "approverRole": "*"},
    ]);
    site.set_rules(rules).await.assert_ok();

    let id = &site.propose(&site.ann, &["web", "db"], "1", "").await["id"];
    assert_contains(&site.act(&site.app, "approve", id).await.body, "approver role");
    site.act(&site.bob, "approve", id).await.assert_ok();
    let shown = site.proposal(&site.ann, id).await;
    assert_eq!([&shown["given"], &shown["needed"]], [1, 2]);
    assert_contains(
        &site.act(&site.ann, "publish", id).await.body,
        "needs more approvals",
    );

    site.act(&site.admin, "approve", id).await.assert_ok();
    site.act(&site.ann, "publish", id).await.assert_ok();
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn approver_role_is_kept_unless_its_removal_is_approved() {
    let site = Site::start().await;
    site.set_rules(json!([{"approvals": 1, "approverRole": "ops"}]))
        .await
        .assert_ok();
    site.set_rules(json!([{"approvals": 2}])).await.assert_ok();
    assert_eq!(site.stored_rules().await[0]["approverRole"], "ops");
    site.run(&site.admin, "namespace approvals public 2 --with-ai");
    let rules = site.stored_rules().await;
    assert!(
        rules
            .as_array()
            .expect("a list")
            .iter()
            .all(|rule| rule["approverRole"] == "ops"),
        "{rules}"
    );

    for role in ["", "*", "of-app"] {
        let mut relaxed = rules.clone();
        relaxed[0]["approverRole"] = role.into();
        let preview = site.server.get(RULES_PATH).token(&site.admin);
        assert_eq!(
            preview.query(&[("rules", &relaxed.to_string())]).await.data()["relaxes"],
            true
        );
        assert_eq!(site.set_rules(relaxed).await.status, 403);
    }

    let relax = "namespace approvals public 1 --emergency outage";
    let rejection = combined_output(&site.try_run(&site.admin, relax));
    assert_contains(&rejection, "the role ROLE_EMERGENCY is missing");
    site.assign_role("ROLE_EMERGENCY", "nacos").await;
    assert_contains(&site.run(&site.admin, relax), "1 approval by the role ops");
    site.run(&site.admin, &format!("{relax} --approver-role=*"));
    let rules = site.stored_rules().await;
    let wildcard = rules
        .as_array()
        .expect("a list")
        .iter()
        .find(|rule| rule["groupName"] == "");
    assert_eq!(
        wildcard,
        Some(&json!({"groupName": "", "dataId": "", "approvals": 1}))
    );
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_proposal_returns_the_open_one() {
    let site = Site::start().await;
    let (first, second) = tokio::join!(
        site.propose(&site.ann, &["g", "h"], "1", "run 1"),
        site.propose(&site.ann, &["h", "g"], "1", "run 2"),
    );
    let id = &first["id"];
    assert_eq!(second["id"], *id);
    assert_ne!(first["existing"], second["existing"]);

    site.act(&site.bob, "approve", id).await.assert_ok();
    let repeated = site.propose(&site.ann, &["g", "h"], "1", "run 3").await;
    assert_eq!((&repeated["id"], &repeated["existing"]), (id, &json!(true)));
    assert_eq!(site.proposal(&site.ann, id).await["given"], 1);

    assert_ne!(site.propose(&site.ann, &["g", "h"], "2", "").await["id"], *id);
    assert_ne!(site.propose(&site.ann, &["g"], "1", "").await["id"], *id);
    assert_ne!(site.propose(&site.bob, &["g", "h"], "1", "").await["id"], *id);
    site.act(&site.bob, "reject", id).await.assert_ok();
    let reopened = site.propose(&site.ann, &["g", "h"], "1", "").await;
    assert_ne!(reopened["id"], *id);

    // The limit of open proposals does not hide the existing one.
    for number in 3..50 {
        site.propose(&site.ann, &["g"], &number.to_string(), "").await;
    }
    assert_eq!(
        site.propose(&site.ann, &["g", "h"], "1", "").await["id"],
        reopened["id"]
    );
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_proposals_of_the_ai_registry_ignore_their_times() {
    let site = Site::start().await;
    let server = json!({"name": "pay", "protocol": "stdio", "versionDetail": {"version": "1"}}).to_string();
    let propose_both = async || {
        let mut ids = Vec::new();
        for (path, fields) in [
            ("mcp", &[("serverSpecification", server.as_str())][..]),
            (
                "prompt",
                &[("promptKey", "greet"), ("version", "1.0.0"), ("template", "Hi")],
            ),
        ] {
            let request = site.server.request("POST", &format!("/nacos/v3/admin/ai/{path}"));
            let fields = [fields, &[("propose", "true")]].concat();
            let proposed = request.query(&fields).token(&site.admin).await.data();
            ids.push(
                proposed["proposal"]
                    .as_u64()
                    .unwrap_or_else(|| panic!("{proposed}")),
            );
        }
        ids
    };

    let first_ids = propose_both().await;
    // An MCP server records its release time in seconds.
    tokio::time::sleep(std::time::Duration::from_millis(1_050)).await;
    assert_eq!(propose_both().await, first_ids);
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn proposal_is_opened_again_for_a_new_approver() {
    let site = Site::start().await;
    site.set_rules(json!([{"approvals": 1, "approverRole": "of-cat"}]))
        .await
        .assert_ok();
    let blocked = site.propose(&site.ann, &["g"], "1", "").await;
    assert_eq!(
        site.propose(&site.ann, &["g"], "1", "").await["id"],
        blocked["id"]
    );

    let cat = create_user(&site.server, &site.admin, "cat", "public:*:*", "rw").await;
    let id = &site.propose(&site.ann, &["g"], "1", "").await["id"];
    site.act(&cat, "approve", id).await.assert_ok();
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn publish_prints_its_release_and_reports_listeners_that_stay_behind() {
    let site = Site::start().await;
    let _listener = site.listen_without_reading().await;

    let id = &site.propose(&site.ann, &["g"], "1", "more threads").await["id"];
    let output = site.run(&site.ann, &format!("config publish {id} --wait"));
    let release = site.proposal(&site.ann, id).await["release"]
        .as_u64()
        .expect("a release ID");
    assert_contains(
        &output,
        &format!("published proposal {id} as release {release}\n"),
    );
    let changes = site.run(&site.ann, "changes");
    let row = changes
        .lines()
        .find(|line| line.contains("config.publish"))
        .expect("a row");
    assert_contains(row, &format!(" {release} "));
    assert_contains(row, "more threads");
    site.run(&site.ann, &format!("config undo --release {release} --yes"));

    let id = &site.propose(&site.ann, &["g", "stuck"], "2", "").await["id"];
    let output = site.try_run(&site.ann, &format!("config publish {id} --json --wait 1"));
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let documents = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
    let documents = Vec::from_iter(documents.map(|document| document.expect("JSON")));
    assert_eq!(documents[0]["published"], true);
    assert_eq!(
        documents[0]["release"],
        site.proposal(&site.ann, id).await["release"]
    );
    assert_contains(
        &documents[1].to_string(),
        "stuck/a: listeners with the new version: 0 of 1",
    );
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn push_and_promote_wait_for_the_listeners_of_changed_configs() {
    let site = Site::start().await;
    let group_dir = site.dir.path().join("configs/stuck");
    std::fs::create_dir_all(&group_dir).expect("a directory");
    std::fs::write(group_dir.join("a"), "1").expect("a file");
    let pushed = site.run(&site.admin, "config push configs -n dev --yes --wait");
    assert_contains(&pushed, "no listeners: 1 changed config");
    assert_contains(&pushed, "config undo --release ");

    let _listener = site.listen_without_reading().await;
    let promoted = site.try_run(&site.admin, "config promote dev public --yes --wait 1");
    assert_eq!(promoted.status.code(), Some(1), "{promoted:?}");
    assert_contains(
        &combined_output(&promoted),
        "stuck/a: listeners with the new version: 0 of 1",
    );
    assert_eq!(site.run(&site.admin, "config get a -g stuck").trim(), "1");

    std::fs::write(group_dir.join("a"), "2").expect("a file");
    let pushed = site.try_run(
        &site.admin,
        "config push configs -n public --force --yes --wait 1",
    );
    assert_eq!(pushed.status.code(), Some(1), "{pushed:?}");
    assert_contains(
        &combined_output(&pushed),
        "stuck/a: listeners with the new version: 0 of 1",
    );
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn gray_release_has_an_age_until_it_ends() {
    const AGE: &str = "rnacos_config_oldest_gray_release_age_seconds";
    let site = Site::start_with(&[("RNACOS_ENABLE_OPEN_API_AUTH", "false")]).await;
    assert_eq!(site.publish("g", "a", &[]).await, 200);
    assert_eq!(site.publish("g", "a", &[("tag", "blue")]).await, 200);
    support::wait::wait_until("the gray release is a second old", async || {
        site.server.metric(AGE).await > 0
    })
    .await;

    site.run(&site.admin, "config gray stop a -g g");
    assert_eq!(site.server.metric(AGE).await, 0);
    let changes = site.run(&site.admin, "changes");
    assert_contains(&changes, "gray.end");
    assert!(!changes.contains("config.remove"), "{changes}");
    site.server.close().await;
}
