//! A change in a parent, or of a link, cannot bypass an approval rule of a child.

use serde_json::{Value, json};
use support::http::{HttpResponse, encode_form};

use super::{Family, PARENT_ROUTE, assert_rejected};

const BYPASS_MESSAGE: &str = "would bypass";

impl Family {
    async fn allow_emergencies(&self) {
        let binding = "role=ROLE_EMERGENCY&username=nacos";
        self.send("POST", "/v1/auth/roles", binding).await.assert_ok();
    }

    async fn set_rule(&self, namespace: &str, rule: &Value) -> HttpResponse {
        let rules = encode_form(&[("rules", &format!("[{rule}]"))]);
        let query = format!("namespaceId={namespace}&{rules}&emergencyReason=test");
        self.send("PUT", "/v3/console/rnacos/approvals", &query).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rule_of_child_needs_a_covering_rule_in_parent() {
    let family = Family::start().await;
    family.allow_emergencies().await;
    let child_rule = json!({"groupName": "g", "approvals": 2, "approverRole": "dba"});
    let weaker_rules = [
        json!({"groupName": "other", "approvals": 2, "approverRole": "dba"}),
        json!({"groupName": "g", "approvals": 1, "approverRole": "dba"}),
        json!({"groupName": "g", "approvals": 2, "approverRole": "ops"}),
        json!({"approvals": 2, "approverRole": "*"}),
    ];
    for weaker in &weaker_rules {
        family.set_rule("common", weaker).await.assert_ok();
        assert_rejected(&family.set_rule("dev", &child_rule).await, 409, BYPASS_MESSAGE);
    }

    family
        .set_rule("common", &json!({"approvals": 3, "approverRole": "dba"}))
        .await
        .assert_ok();
    // A namespace-wide rule skips Dubbo's mappings.
    let mappings = json!({"groupName": "mapping", "approvals": 1, "approverRole": "*"});
    assert_rejected(&family.set_rule("dev", &mappings).await, 409, BYPASS_MESSAGE);
    family.set_rule("dev", &child_rule).await.assert_ok();
    family.set_rule("common", &child_rule).await.assert_ok();
    for weaker in &weaker_rules {
        assert_rejected(&family.set_rule("common", weaker).await, 409, BYPASS_MESSAGE);
    }

    let publish = family.publish_as(&family.admin, "common", "a", "1", "").await;
    assert_eq!(publish.header("x-rnacos-reason"), Some("approval-required"));
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn link_of_namespace_with_rules_changes_only_in_emergency() {
    let family = Family::start().await;
    family.create_namespace("open").await;
    let rule = json!({"approvals": 1, "approverRole": "*"});
    for namespace in ["public", "common", "dev"] {
        family.set_rule(namespace, &rule).await.assert_ok();
    }
    family.set_parent("ann", "open").await.assert_ok();

    for (method, request) in [
        ("PUT", "namespaceId=dev&parent=public"),
        ("PUT", "namespaceId=dev&parent=common&services=true"),
        ("PUT", "namespaceId=common&parent=public"),
        ("PUT", "namespaceId=dev&parent=public&emergencyReason=no-role"),
        ("DELETE", "namespaceId=dev"),
        ("DELETE", "namespaceId=dev&copy=true"),
        ("DELETE", "namespaceId=dev&dryRun=true"),
    ] {
        let response = family.send(method, PARENT_ROUTE, request).await;
        assert_eq!(
            response.header("x-rnacos-reason"),
            Some("approval-required"),
            "{request}: {response:?}"
        );
    }
    assert_eq!(
        family.link("dev").await,
        json!({"parent": "common", "services": false})
    );

    family.allow_emergencies().await;
    let emergency = |parent: &str| format!("namespaceId=dev&parent={parent}&emergencyReason=move");
    assert_rejected(
        &family.send("PUT", PARENT_ROUTE, &emergency("open")).await,
        400,
        BYPASS_MESSAGE,
    );
    family
        .send("PUT", PARENT_ROUTE, &emergency("public"))
        .await
        .assert_ok();
    let audit = family
        .send("GET", "/v3/console/rnacos/audit", "pageSize=1")
        .await
        .data();
    assert!(
        audit["items"][0]["reason"].to_string().contains("move"),
        "{audit}"
    );
    family.server.close().await;
}
