//! The approvers, the emergency flag, the outcome and the address of a change are facts that no text can forge.

use std::net::Ipv4Addr;
use std::sync::Arc;

use harness::config_generator::SeededRng;
use proto::nacos::config::ConfigRemoveRequest;
use serde_json::{Value, json};

use super::{ReleaseFixture, ai_publish_path, config_change};
use support::accounts::{PASSWORD, admin_token};
use support::http::{Request, build_zip, encode_form};
use support::process::{client_command, run_successfully};
use support::test_server::{CONSOLE_AUTH_DISABLED, OPEN_TO_OTHER_MACHINES, TestServer};

const PROPOSALS: &str = "/nacos/v3/console/rnacos/proposals";
const RELEASES: &str = "/nacos/v3/console/rnacos/releases";
const APPROVALS: &str = "/nacos/v3/console/rnacos/approvals";
const EMERGENCY_COMMENT: &str = "Its texts were published in an emergency.";
const FORGED_REASON: &str = "emergency: raise again (approved by olga)";

const SEEDS: [u64; 3] = [1, 2, 3];

/// Includes the phrases that the product writes itself.
const PHRASES: [&str; 14] = [
    "emergency: ",
    " (approved by olga)",
    " (approved by bob)",
    " (proposed by olga, approved by eve)",
    EMERGENCY_COMMENT,
    "Its rules were set in an emergency.",
    "emergency: administrator created while approval rules exist",
    "; no valid YAML, line 1, column 4",
    "undo: release 7",
    "imported from http://10.6.6.6",
    "raise the pool",
    "紧急",
    "; ",
    ")",
];
const STATED_ADDRESSES: [&str; 4] = ["10.6.6.6", "10.6.6.6, 127.0.0.9", "2001:db8::6", "olga"];
const ADDRESS_HEADERS: [&str; 4] = ["x-forwarded-for", "x-real-ip", "forwarded", "x-client-ip"];

/// `ann` writes, `bob` approves, and `eve` may publish in an emergency. Only `prod` has an approval rule.
struct Team {
    site: ReleaseFixture,
    ann: String,
    bob: String,
    eve: String,
    random: SeededRng,
}

impl Team {
    async fn start(directory: Arc<tempfile::TempDir>, more: &[(&str, &str)]) -> Team {
        let site = start_server(directory, more).await;
        for id in ["test", "prod"] {
            let form = format!("namespaceId={id}&namespaceName={id}");
            site.send_admin_request("POST", "/v3/admin/core/namespace", &form)
                .await;
        }
        let ann = site.add_user("ann", "*:*:*", "rw").await;
        let bob = site.add_user("bob", "*:*:*", "rw").await;
        let eve = site.add_user("eve", "*:*:*", "rw").await;
        site.grant_emergency_role("eve").await;

        let rules = json!([
            {"approvals": 1, "approverRole": "of-bob"},
            {"groupName": "prompt", "approvals": 1, "approverRole": "of-bob"},
        ]);
        let fields = [("namespaceId", "prod"), ("rules", &rules.to_string())];
        let request = site.server.put(APPROVALS).query(&fields);
        request.token(&site.admin).await.assert_ok();
        let random = SeededRng::new(0);
        Team {
            site,
            ann,
            bob,
            eve,
            random,
        }
    }

    async fn start_fresh(more: &[(&str, &str)]) -> Team {
        Team::start(Arc::new(tempfile::tempdir().expect("a directory")), more).await
    }

    fn text(&mut self) -> String {
        let count = 1 + self.random.next_below(3);
        let phrases = (0..count).map(|_| PHRASES[self.random.next_below(PHRASES.len())]);
        phrases.collect()
    }

    fn stated_address(&mut self) -> &'static str {
        STATED_ADDRESSES[self.random.next_below(STATED_ADDRESSES.len())]
    }

    /// A request of this user, with random forwarding headers and a random stated name.
    fn request(&mut self, user: &str, method: &str, target: &str) -> Request {
        let token = match user {
            "ann" => &self.ann,
            "bob" => &self.bob,
            "eve" => &self.eve,
            _ => &self.site.admin,
        };
        let mut request = self.site.server.request(method, target).token(token);
        for header in ADDRESS_HEADERS {
            if self.random.chance(70) {
                request = request.header(header, self.stated_address());
            }
        }
        let name = self.text();
        request.query(&[("src_user", &name), ("srcUser", &name), ("srcIp", "10.6.6.6")])
    }

    /// A change of the config `a` to new content.
    fn new_change(&mut self, namespace: &str) -> Value {
        config_change(namespace, "a", Some(&self.random.next_u64().to_string()))
    }

    async fn propose(&mut self, reason: &str) -> String {
        let body = json!({"changes": [self.new_change("prod")], "reason": reason, "propose": true});
        let response = self.request("ann", "POST", RELEASES).json(body).await;
        response.assert_ok().data()["proposal"].to_string()
    }

    fn action(&mut self, user: &str, id: &str, action: &str) -> Request {
        let fields = [("id", id), ("revision", id), ("action", action)];
        self.request(user, "PUT", PROPOSALS).query(&fields)
    }

    /// Asserts the action, the user and the facts of the newest rows, in the audit log and in the activity list.
    async fn assert_newest_rows(&self, expected: &[&str]) {
        for route in ["audit", "activity"] {
            let rows = newest_rows(&self.site, route, expected.len()).await;
            let found = Vec::from_iter(rows.iter().map(describe_row));
            assert_eq!(found, expected, "{route}: {rows:#?}");
            for row in &rows {
                assert_eq!(row["address"], "127.0.0.1", "{row}");
            }
        }
    }

    /// Asserts the facts of the newest history row of `a`, and the reason that is shown beside them.
    async fn assert_newest_version(&self, namespace: &str, facts: &str, reason: &str) {
        let row = newest_version(&self.site, namespace).await;
        assert_eq!(describe_facts(&row), facts, "{row}");
        assert_eq!(row.get("plainReason").unwrap_or(&row["changeMessage"]), reason);
    }

    async fn write_through_nacos_routes(&mut self) {
        for path in [
            "/v1/cs/configs",
            "/v2/cs/config",
            "/v3/admin/cs/config",
            "/v3/console/cs/config",
        ] {
            let target = format!("/nacos{path}?dataId=a&group=g&groupName=g&tenant=test&namespaceId=test");
            let reason = self.text();
            let form = encode_form(&[("content", "x"), ("message", &reason)]);
            self.request("ann", "POST", &target).form(&form).await.assert_ok();
            self.assert_newest_version("test", "", &reason).await;
            self.request("ann", "DELETE", &target).await.assert_ok();
            self.assert_newest_rows(&["config.publish ann", "config.remove ann"])
                .await;
        }
    }

    async fn write_through_grpc(&mut self) {
        let address = self.stated_address();
        let client = self.site.server.client_with_ip(address).await;
        let mut client = client.with_token(&self.ann);
        let publish = json!({
            "dataId": "sdk", "group": "g", "tenant": "test", "content": "x", "additionMap": {"src_user": self.text()},
        });
        client
            .send_raw_request("ConfigPublishRequest", publish.to_string().as_bytes())
            .await;
        let remove = ConfigRemoveRequest {
            data_id: "sdk".into(),
            group: "g".into(),
            tenant: "test".into(),
            ..ConfigRemoveRequest::default()
        };
        client.send_request(&remove).await;
        self.assert_newest_rows(&["config.publish ann", "config.remove ann"])
            .await;
    }

    async fn write_through_other_routes(&mut self, version: &str) {
        // Without a rule, a declared emergency bypasses nothing.
        let reason = self.text();
        let body =
            json!({"changes": [self.new_change("test")], "reason": reason, "emergencyReason": self.text()});
        self.request("eve", "POST", RELEASES).json(body).await.assert_ok();
        self.assert_newest_version("test", "", &reason).await;

        let import = "/nacos/v3/console/cs/config/import?namespaceId=test&policy=OVERWRITE";
        let zip = build_zip(&[("g/a", version.as_bytes())]);
        let reason = self.text();
        let request = self.request("ann", "POST", import).query(&[("reason", &reason)]);
        request.file(&zip).await.assert_ok();

        let prompt = format!("/nacos{}", ai_publish_path("prompt", "test", version, "text"));
        let reason = self.text();
        let request = self.request("ann", "POST", &prompt);
        request.query(&[("commitMsg", &reason)]).await.assert_ok();
        self.assert_newest_rows(&["config.publish eve", "config.publish ann", "prompt.change ann"])
            .await;
    }

    async fn publish_in_emergency(&mut self) {
        let reason = self.text();
        let body = json!({"changes": [self.new_change("prod")], "reason": reason, "emergencyReason": "fire"});
        self.request("eve", "POST", RELEASES).json(body).await.assert_ok();
        self.assert_newest_rows(&["config.publish eve emergency"]).await;
        self.assert_newest_version("prod", "emergency", &format!("fire; {reason}"))
            .await;
    }

    async fn publish_approved_proposal(&mut self) {
        let reason = self.text();
        let id = self.propose(&reason).await;
        self.action("bob", &id, "approve").await.assert_ok();
        let publish = self.action("eve", &id, "publish");
        publish
            .query(&[("emergencyReason", "needless")])
            .await
            .assert_ok();

        let facts = r#"proposedBy ["ann"] approvedBy ["bob"]"#;
        self.assert_newest_rows(&[
            "proposal.open ann",
            "proposal.approve bob",
            &format!("config.publish eve {facts}"),
            &format!("proposal.publish eve {facts}"),
        ])
        .await;
        self.assert_newest_version("prod", facts, &reason).await;
        assert_eq!(outcome(&self.site, &id).await, json!(["published", false]));
    }

    async fn publish_approved_prompt(&mut self, version: &str) {
        let prompt = format!("/nacos{}", ai_publish_path("prompt", "prod", version, "text"));
        let reason = self.text();
        let request = self.request("ann", "POST", &prompt);
        let response = request.query(&[("reason", &reason), ("propose", "true")]).await;
        let id = response.assert_ok().data()["proposal"].to_string();
        self.action("bob", &id, "approve").await.assert_ok();
        self.action("ann", &id, "publish").await.assert_ok();
        self.assert_newest_rows(&[
            r#"prompt.change ann approvedBy ["bob"]"#,
            r#"proposal.publish ann approvedBy ["bob"]"#,
        ])
        .await;
    }

    async fn publish_proposal_in_emergency(&mut self) {
        let reason = self.text();
        let id = self.propose(&reason).await;
        let emergency = [("emergencyReason", "fire")];
        let without_role = self.action("ann", &id, "publish").query(&emergency).await;
        assert_eq!(without_role.status, 403, "{without_role:?}");
        assert_eq!(self.action("eve", &id, "publish").await.status, 409);
        self.action("eve", &id, "publish")
            .query(&emergency)
            .await
            .assert_ok();

        let facts = r#"emergency proposedBy ["ann"]"#;
        self.assert_newest_rows(&[
            "proposal.open ann",
            &format!("config.publish eve {facts}"),
            &format!("proposal.publish eve {facts}"),
        ])
        .await;
        self.assert_newest_version("prod", facts, &format!("fire; {reason}"))
            .await;
        assert_eq!(outcome(&self.site, &id).await, json!(["published", true]));
    }

    async fn close_proposals(&mut self, comment: &str) {
        let reason = self.text();
        let id = self.propose(&reason).await;
        let reject = self.action("eve", &id, "reject");
        reject.query(&[("text", comment)]).await.assert_ok();
        self.assert_newest_rows(&["proposal.open ann", "proposal.reject eve"])
            .await;
        assert_eq!(outcome(&self.site, &id).await, json!(["rejected", false]));

        let id = self.propose(&reason).await;
        let add_comment = self.action("ann", &id, "comment");
        add_comment.query(&[("text", comment)]).await.assert_ok();
        self.action("ann", &id, "withdraw").await.assert_ok();
        self.assert_newest_rows(&["proposal.open ann", "proposal.withdraw ann"])
            .await;
        assert_eq!(outcome(&self.site, &id).await, json!(["withdrawn", false]));
    }

    /// Runs a command as the administrator, and returns the rows of its table, with `|` between the cells.
    async fn run(&self, arguments: &'static str) -> Vec<String> {
        let address = self.site.server.address();
        let token = self.site.admin.clone();
        let output = tokio::task::spawn_blocking(move || {
            let directory = tempfile::tempdir().expect("a directory");
            run_successfully(&mut client_command(directory.path(), address, &token, arguments))
        });
        let output = output.await.expect("the command ends");
        let columns = |line: &str| {
            let cells = line.split("  ").map(str::trim).filter(|cell| !cell.is_empty());
            Vec::from_iter(cells).join("|")
        };
        output.lines().map(columns).collect()
    }
}

async fn start_server(directory: Arc<tempfile::TempDir>, more: &[(&str, &str)]) -> ReleaseFixture {
    let settings = [
        ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
        ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
    ];
    let server = TestServer::start_in_directory(directory, &[settings.as_slice(), more].concat()).await;
    let admin = admin_token(&server).await;
    ReleaseFixture { server, admin }
}

/// Returns the newest rows of `audit` or `activity`, oldest first.
async fn newest_rows(site: &ReleaseFixture, route: &str, count: usize) -> Vec<Value> {
    let path = format!("/v3/console/rnacos/{route}");
    let page = site
        .send_admin_request("GET", &path, &format!("pageSize={count}"))
        .await;
    let rows = page["items"].as_array().expect("rows");
    rows.iter().rev().cloned().collect()
}

async fn newest_version(site: &ReleaseFixture, namespace: &str) -> Value {
    let query = format!("namespaceId={namespace}&groupName=g&dataId=a&pageNo=1&pageSize=1");
    let page = site
        .send_admin_request("GET", "/v3/console/cs/history/list", &query)
        .await;
    page["pageItems"][0].clone()
}

/// The phase and the emergency flag of a proposal.
async fn outcome(site: &ReleaseFixture, id: &str) -> Value {
    let list = site
        .send_admin_request("GET", "/v3/console/rnacos/proposals", &format!("id={id}"))
        .await;
    json!([list[0]["phase"], list[0]["isEmergency"]])
}

fn describe_facts(row: &Value) -> String {
    let mut facts = Vec::new();
    if row["isEmergency"] == true {
        facts.push("emergency".to_owned());
    }
    for field in ["proposedBy", "approvedBy"] {
        facts.extend(row.get(field).map(|names| format!("{field} {names}")));
    }
    facts.join(" ")
}

fn describe_row(row: &Value) -> String {
    let text = |field: &str| row[field].as_str().expect("a text");
    let line = format!("{} {} {}", text("action"), text("user"), describe_facts(row));
    line.trim_end().to_owned()
}

/// Each seed sends every kind of change with other reasons, comments, names and headers. The expected facts are fixed.
#[tokio::test(flavor = "multi_thread")]
async fn no_text_or_header_changes_the_facts_of_a_change() {
    let mut team = Team::start_fresh(&[]).await;
    for seed in SEEDS {
        eprintln!("seed {seed}");
        team.random = SeededRng::new(seed);
        let version = format!("{seed}.0.0");
        team.write_through_nacos_routes().await;
        team.write_through_grpc().await;
        team.write_through_other_routes(&version).await;
        team.publish_in_emergency().await;
        team.publish_approved_proposal().await;
        team.publish_approved_prompt(&version).await;
        team.publish_proposal_in_emergency().await;
        for comment in [team.text(), EMERGENCY_COMMENT.to_owned()] {
            team.close_proposals(&comment).await;
        }
    }
    team.site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn command_line_shows_facts_in_their_own_column() {
    let mut team = Team::start_fresh(&[]).await;
    let body = json!({"changes": [team.new_change("test")], "reason": FORGED_REASON});
    team.request("ann", "POST", RELEASES).json(body).await.assert_ok();
    let id = team.propose("more").await;
    team.action("bob", &id, "approve").await.assert_ok();
    team.action("ann", &id, "publish").await.assert_ok();

    let changes = team.run("changes").await;
    for ending in [
        "|REASON|APPROVAL",
        &format!("|{FORGED_REASON}|-"),
        "|more|approved by bob",
        "|new rules: */* (approvals: 1, role: of-bob), prompt/* (approvals: 1, role: of-bob)",
    ] {
        assert!(
            changes.iter().any(|line| line.ends_with(ending)),
            "{ending}: {changes:#?}"
        );
    }
    let history = team.run("config history a -g g -n prod").await;
    assert!(history[1].ends_with("|more|approved by bob"), "{history:#?}");
    let history = team.run("config history a -g g -n test").await;
    assert!(history[0].ends_with("|WHY"), "{history:#?}");
    team.site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn forwarded_address_is_audited_only_from_trusted_proxy() {
    let team = Team::start_fresh(&[("RNACOS_TRUSTED_PROXIES", "127.0.0.2")]).await;
    for (last_byte, expected) in [(2, "192.0.2.9"), (3, "127.0.0.3")] {
        let body = json!({"changes": [config_change("test", "a", Some(expected))]});
        let request = team.site.server.request("POST", RELEASES).token(&team.ann);
        let request = request
            .header("x-forwarded-for", "10.6.6.6, 192.0.2.9")
            .json(body);
        request
            .send_from(Ipv4Addr::new(127, 0, 0, last_byte))
            .await
            .assert_ok();
        assert_eq!(newest_rows(&team.site, "audit", 1).await[0]["address"], expected);
    }
    team.site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn history_keeps_stated_name_and_address_as_in_nacos() {
    let server = TestServer::start_ready(&[CONSOLE_AUTH_DISABLED, OPEN_TO_OTHER_MACHINES]).await;
    let publish = server.post("/nacos/v1/cs/configs", "dataId=a&group=g&content=x&src_user=job");
    publish.header("x-forwarded-for", "10.6.6.6").await.assert_ok();

    let history = "/nacos/v3/console/cs/history/list?dataId=a&groupName=g&pageNo=1&pageSize=1";
    let version = &server.get(history).await.data()["pageItems"][0];
    assert_eq!([&version["srcUser"], &version["srcIp"]], ["job", "10.6.6.6"]);
    let row = &server.get("/nacos/v3/console/rnacos/audit").await.data()["items"][0];
    assert_eq!([&row["user"], &row["address"]], ["job", "127.0.0.1"]);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rule_change_is_audited_with_its_rules_on_every_path() {
    let mut team = Team::start_fresh(&[]).await;
    assert_eq!(
        newest_rows(&team.site, "audit", 1).await[0]["rules"][0]["approvals"],
        1
    );
    let promote = team.request("nacos", "POST", "/nacos/v3/console/rnacos/access/administrators");
    promote.form("username=bob").await.assert_ok();
    team.assert_newest_rows(&["role.bind nacos emergency"]).await;

    let narrower = json!([{"groupName": "g", "dataId": "", "approvals": 1, "approverRole": "of-bob"}]);
    let body = json!({"reason": FORGED_REASON, "rules": {"namespaceId": "prod", "rules": narrower}});
    let response = team.request("nacos", "POST", PROPOSALS).json(body).await;
    let id = response.assert_ok().data()["id"].to_string();
    team.action("bob", &id, "approve").await.assert_ok();
    team.action("nacos", &id, "publish").await.assert_ok();
    team.assert_newest_rows(&[
        r#"approvals.set nacos approvedBy ["bob"]"#,
        r#"proposal.publish nacos approvedBy ["bob"]"#,
    ])
    .await;
    assert_eq!(newest_rows(&team.site, "activity", 2).await[0]["rules"], narrower);

    team.site.grant_emergency_role("nacos").await;
    let body = json!({"rules": {"namespaceId": "prod", "rules": []}});
    let response = team.request("nacos", "POST", PROPOSALS).json(body).await;
    let id = response.assert_ok().data()["id"].to_string();
    let publish = team.action("nacos", &id, "publish");
    publish.query(&[("emergencyReason", "fire")]).await.assert_ok();
    team.assert_newest_rows(&[
        "approvals.set nacos emergency",
        "proposal.publish nacos emergency",
    ])
    .await;
    assert_eq!(newest_rows(&team.site, "audit", 2).await[0]["rules"], json!([]));
    team.site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_of_level_9_keep_their_reading() {
    let directory = Arc::new(tempfile::tempdir().expect("a directory"));
    let mut team = Team::start(Arc::clone(&directory), &[("RNACOS_FEATURE_LEVEL_MAX", "9")]).await;
    let id = team.propose("more").await;
    let publish = team.action("eve", &id, "publish");
    let response = publish.query(&[("emergencyReason", "fire")]).await;
    assert!(
        response.body.contains("requires feature level 10"),
        "{response:?}"
    );
    let reject = team.action("eve", &id, "reject");
    reject.query(&[("text", EMERGENCY_COMMENT)]).await.assert_ok();
    let body = json!({"changes": [team.new_change("test")], "reason": FORGED_REASON});
    team.request("ann", "POST", RELEASES).json(body).await.assert_ok();
    team.site.server.close().await;

    let site = start_server(directory, &[]).await;
    let old_facts = r#"emergency approvedBy ["olga"]"#;
    assert_eq!(
        describe_facts(&newest_rows(&site, "audit", 1).await[0]),
        old_facts
    );
    assert_eq!(describe_facts(&newest_version(&site, "test").await), old_facts);
    assert_eq!(outcome(&site, &id).await, json!(["rejected", true]));
    site.server.close().await;
}
