//! Proposals and approval rules over HTTP.

use serde_json::{Value, json};

use crate::ldap::{ldap_account, login_token, server_with_settings};
use engine::clock;
use support::accounts::{access_token_for, create_user};
use support::mock_ldap::MockLdapServer;
use support::test_server::TestServer;
use support::wait::wait_until;

const PROPOSALS_PATH: &str = "/v3/console/rnacos/proposals";
const APPROVAL_RULES_PATH: &str = "/v3/console/rnacos/approvals";
const ONE_APPROVAL_RULE_PARAMS: &str = "rules=%5B%7B%22approvals%22%3A1%2C%22approverRole%22%3A%22*%22%7D%5D";

struct Client<'a>(&'a TestServer, String);

impl Client<'_> {
    /// Returns the `data` field of the response, or the entire body of a rejection.
    async fn send_request(&self, verb: &str, target: &str, body: &str) -> Result<Value, String> {
        let request = self.0.request(verb, &format!("/nacos{target}"));
        let response = request.token(&self.1).json(body).await;
        match response.status {
            200 => Ok(response.json()["data"].take()),
            _ => Err(response.body),
        }
    }

    async fn send_ok(&self, verb: &str, target: &str) -> Value {
        self.send_request(verb, target, "").await.expect(target)
    }

    /// Proposes content for `a.yaml`, optionally scheduled `after_ms` milliseconds from now.
    async fn propose(&self, content: &str, after_ms: Option<i64>) -> Result<Value, String> {
        let change = json!({"groupName": "g", "dataId": "a.yaml", "content": content});
        let body = json!({"changes": [change], "atMs": after_ms.map(|ms| clock::wall_ms() + ms)});
        self.send_request("POST", PROPOSALS_PATH, &body.to_string()).await
    }

    async fn apply_proposal_action(&self, action: &str, id: &Value) -> Result<Value, String> {
        self.send_request(
            "PUT",
            &format!("{PROPOSALS_PATH}?id={id}&revision={id}&action={action}"),
            "",
        )
        .await
    }

    /// Waits until a proposal satisfies `is_wanted`.
    async fn wait_for_proposal(&self, id: &Value, is_wanted: impl Fn(&Value) -> bool) {
        wait_until("the state of the proposal", async || {
            is_wanted(&self.send_ok("GET", &format!("{PROPOSALS_PATH}?id={id}")).await[0])
        })
        .await;
    }
}

async fn admin_client(server: &TestServer) -> Client<'_> {
    Client(server, access_token_for(server, "nacos").await)
}

fn assert_rejection_contains(response: Result<Value, String>, part: &str) {
    assert!(
        response.as_ref().is_err_and(|body| body.contains(part)),
        "{part}: {response:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_approval_rule_reports_its_effects() {
    let directory = MockLdapServer::start_with_entries(&[]).await;
    let server = server_with_settings(&directory, &[]).await;
    let admin = admin_client(&server).await;
    let missing = admin
        .send_request(
            "PUT",
            &format!("{APPROVAL_RULES_PATH}?namespaceId=prod&{ONE_APPROVAL_RULE_PARAMS}"),
            "",
        )
        .await;
    assert_rejection_contains(missing, "no namespace has the ID prod");

    let rule = format!("{APPROVAL_RULES_PATH}?namespaceId=public&{ONE_APPROVAL_RULE_PARAMS}");
    let meant = admin.send_ok("GET", &rule).await;
    assert_eq!(
        (&meant["rules"], &meant["approvers"]),
        (&json!([]), &json!([["nacos"]]))
    );
    assert_eq!(meant["warnings"].as_array().map(Vec::len), Some(2), "{meant}");
    assert!(meant["leftOpen"].to_string().contains("\"prompt\""), "{meant}");
    let mistyped = format!(
        "{APPROVAL_RULES_PATH}?rules=%5B%7B%22approvals%22:1,%22approverRole%22:%22*%22,%22dataId%22:%22a.yml%22%7D%5D"
    );
    let preview = admin.send_ok("GET", &mistyped).await;
    assert_eq!(preview["unmatchedRules"][0]["dataId"], "a.yml");
    admin.send_ok("PUT", &rule).await;
    let created = admin.propose("a: 1", None).await.expect("a proposal");
    assert!(
        created["warnings"]
            .to_string()
            .contains("too few users can approve"),
        "{created}"
    );

    let writer = Client(
        &server,
        create_user(&server, &admin.1, "will", "public:*:*", "rw").await,
    );
    assert_eq!(
        admin.send_ok("GET", &rule).await["approvers"],
        json!([["nacos", "will"]])
    );
    assert!(writer.send_ok("GET", &rule).await["approvers"].is_null());
    let lower = json!({"rules": {"namespaceId": "public", "rules": []}}).to_string();
    assert_rejection_contains(
        writer.send_request("POST", PROPOSALS_PATH, &lower).await,
        "authorization failed",
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn read_only_user_has_proposal_limit_and_rejected_content_is_kept() {
    let directory = MockLdapServer::start_with_entries(&[]).await;
    let server = server_with_settings(&directory, &[]).await;
    let admin = admin_client(&server).await;
    let reader = Client(
        &server,
        create_user(&server, &admin.1, "rita", "public:*:*", "r").await,
    );
    let stranger = Client(
        &server,
        create_user(&server, &admin.1, "sam", "dev:*:*", "rw").await,
    );
    let mut id = Value::Null;
    for number in (10..60).rev() {
        id = reader
            .propose(&format!("pool: [{number}"), None)
            .await
            .expect("a proposal")["id"]
            .take();
    }
    assert_rejection_contains(reader.propose("a: 1", None).await, "publish or withdraw some");
    let others = admin.propose("a: 1", None).await.expect("others still can");
    assert_rejection_contains(
        reader.apply_proposal_action("withdraw", &others["id"]).await,
        "authorization failed",
    );

    admin
        .send_ok("PUT", "/v3/console/rnacos/syntax?namespaceId=public&mode=refuse")
        .await;
    assert_rejection_contains(admin.apply_proposal_action("publish", &id).await, "g/a.yaml: ");
    admin
        .apply_proposal_action("reject", &id)
        .await
        .expect("it is rejected");
    let texts = format!("{PROPOSALS_PATH}/texts?id={id}");
    let kept = reader.send_ok("GET", &texts).await;
    assert!(
        kept[0]["content"] == "pool: [10" && kept[0]["syntaxError"].is_string(),
        "{kept}"
    );
    assert_rejection_contains(
        stranger.send_request("GET", &texts, "").await,
        "authorization failed",
    );
    assert_eq!(stranger.send_ok("GET", PROPOSALS_PATH).await, json!([]));
    reader.propose("a: 1", None).await.expect("there is room again");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_scheduled_changes_both_apply() {
    let directory = MockLdapServer::start_with_entries(&[]).await;
    let server = server_with_settings(&directory, &[]).await;
    let admin = admin_client(&server).await;
    let off = admin.propose("sale: off", Some(3_500)).await.expect("a time");
    let on = admin
        .propose("sale: on", Some(2_000))
        .await
        .expect("an earlier time");
    for created in [on, off] {
        admin
            .wait_for_proposal(&created["id"], |one| one["phase"] == "published")
            .await;
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn approval_is_invalidated_only_if_account_is_deleted() {
    let people = ["ann", "bob", "cat"].map(|name| ldap_account(name, "right", "ops"));
    let directory = MockLdapServer::start_with_entries(&people).await;
    let server = server_with_settings(&directory, &[]).await;
    let admin = admin_client(&server).await;
    let mut approvers = Vec::new();
    for name in ["ann", "bob", "cat"] {
        approvers.push(Client(&server, login_token(&server, name, "right").await));
    }
    let id = admin.propose("a: 1", None).await.expect("a proposal")["id"].take();
    for approver in &approvers {
        approver
            .apply_proposal_action("approve", &id)
            .await
            .expect("an approval");
    }
    // In LDAP, Ann is renamed and Cat is deleted; Bob enters a wrong password.
    directory.modify_entries(|entries| {
        entries.retain(|entry| !entry.dn.starts_with("uid=cat"));
        let values = entries.iter_mut().flat_map(|entry| &mut entry.attributes);
        values
            .filter(|(name, value)| name == "uid" && value == "ann")
            .for_each(|(_, value)| value.push('a'));
    });
    for name in ["ann", "bob", "cat"] {
        let response = server
            .post("/nacos/v1/auth/login", &format!("username={name}&password=other"))
            .await;
        assert_eq!(response.status, 403, "{response:?}");
    }
    admin
        .wait_for_proposal(&id, |one| {
            one["given"] == 2 && one["lapsedApprovals"] == json!(["cat"])
        })
        .await;
    assert_rejection_contains(
        approvers[2].apply_proposal_action("approve", &id).await,
        "token expired",
    );
    for approver in &approvers[..2] {
        approver
            .apply_proposal_action("approve", &id)
            .await
            .expect("it still counts");
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn later_schedule_cannot_publish_the_unapproved_one_before_it() {
    let directory = MockLdapServer::start_with_entries(&[]).await;
    let server = server_with_settings(&directory, &[]).await;
    let admin = admin_client(&server).await;
    let writer = Client(
        &server,
        create_user(&server, &admin.1, "will", "public:*:*", "rw").await,
    );
    let rule = format!("{APPROVAL_RULES_PATH}?namespaceId=public&{ONE_APPROVAL_RULE_PARAMS}");
    admin.send_ok("PUT", &rule).await;
    let first = writer.propose("a: 1", Some(3_600_000)).await.expect("a proposal");
    let second = writer
        .propose("a: 1\nb: 2", Some(7_200_000))
        .await
        .expect("a proposal");
    admin
        .apply_proposal_action("approve", &second["id"])
        .await
        .expect("an approval");
    assert_rejection_contains(
        writer.apply_proposal_action("publish", &second["id"]).await,
        "which is not approved yet",
    );
    admin
        .apply_proposal_action("approve", &first["id"])
        .await
        .expect("an approval");
    writer
        .apply_proposal_action("publish", &second["id"])
        .await
        .expect("both are approved");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn corrected_schedule_outdates_the_one_that_contains_it() {
    let directory = MockLdapServer::start_with_entries(&[]).await;
    let server = server_with_settings(&directory, &[]).await;
    let admin = admin_client(&server).await;
    let first = admin.propose("a: 90", Some(3_600_000)).await.expect("a proposal");
    let second = admin
        .propose("a: 90\nb: 2", Some(7_200_000))
        .await
        .expect("a proposal");
    let change = json!({"groupName": "g", "dataId": "a.yaml", "content": "a: 9"});
    let at_ms = clock::wall_ms() + 3_600_000;
    let revision = json!({"id": first["id"], "revision": first["id"], "changes": [change], "atMs": at_ms});
    admin
        .send_request("POST", PROPOSALS_PATH, &revision.to_string())
        .await
        .expect("a revision");
    let shown = admin
        .send_ok("GET", &format!("{PROPOSALS_PATH}?id={}", second["id"]))
        .await;
    assert_eq!(shown[0]["isOutdated"], true, "{shown}");
    server.close().await;
}
