//! A copy into a child treats the config that its applications inherit as the one that it replaces.

use serde_json::{Value, json};
use support::http::build_zip;

use super::{Family, v3_key};

const NAME: &str = "db.yaml";
const INHERITED: &str = "url: dev\npool: 1\n";
const COPIED: &str = "url: test\npool: 2\n";

impl Family {
    /// `ann` inherits the config from `dev`, and the unrelated namespace `test` has other content.
    async fn start_with_source() -> Family {
        let family = Family::start().await;
        family.create_namespace("test").await;
        family.publish("dev", NAME, INHERITED).await;
        family.publish("test", NAME, COPIED).await;
        family
    }

    async fn post_json(&self, target: &str, body: Value) -> Value {
        let request = self.server.request("POST", &format!("/nacos{target}"));
        request.token(&self.admin).json(body).await.data()
    }

    async fn clone_into_child(&self, source: &str, policy: &str) -> Value {
        let config = self
            .send("GET", "/v3/admin/cs/config", &v3_key(source, NAME))
            .await
            .data();
        let target = format!("/v3/admin/cs/config/clone?namespaceId=ann&policy={policy}");
        self.post_json(&target, json!([{"cfgId": config["id"]}])).await
    }

    async fn plan_promotion(&self, only_new: bool) -> Value {
        let request = json!({"sourceNamespaceId": "test", "targetNamespaceId": "ann", "onlyNew": only_new});
        let mut plan = self
            .post_json("/v3/console/rnacos/configs/promotion", request)
            .await;
        plan["items"][0].take()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_that_must_not_replace_keeps_inherited_content() {
    let family = Family::start_with_source().await;
    let zip = build_zip(&[("g/db.yaml", COPIED.as_bytes())]);
    for (policy, list) in [("SKIP", "skipData"), ("ABORT", "failData")] {
        let target = format!("/nacos/v3/admin/cs/config/import?namespaceId=ann&policy={policy}");
        let import = family.server.request("POST", &target);
        let imported = import.token(&family.admin).file(&zip).await.data();
        for result in [imported, family.clone_into_child("test", policy).await] {
            assert_eq!(result[list][0]["dataId"], NAME, "{policy}: {result}");
        }
    }
    assert_eq!(family.plan_promotion(true).await["reason"], "exists");
    assert_eq!(family.read("ann", NAME).await.as_deref(), Ok(INHERITED));

    // A copy of the inherited config changes nothing for applications.
    assert_eq!(family.clone_into_child("dev", "ABORT").await["succCount"], 1);
    family.delete("ann", NAME).await;
    assert_eq!(family.clone_into_child("test", "OVERWRITE").await["succCount"], 1);
    assert_eq!(family.read("ann", NAME).await.as_deref(), Ok(COPIED));
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn environment_specific_keys_keep_inherited_values() {
    let family = Family::start_with_source().await;
    family
        .send(
            "PUT",
            "/v3/console/rnacos/namespaces",
            "namespaceId=ann&allow=%5B%22url%22%5D",
        )
        .await
        .assert_ok();

    let merged = "url: dev\npool: 2\n";
    let planned = family.plan_promotion(false).await;
    assert_eq!(planned["action"], "create", "{planned}");
    assert_eq!(planned["change"]["content"], merged);
    assert_eq!(family.clone_into_child("test", "OVERWRITE").await["succCount"], 1);
    assert_eq!(family.read("ann", NAME).await.as_deref(), Ok(merged));
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn proposed_first_override_does_not_revert_a_later_change_of_the_parent() {
    let family = Family::start_with_source().await;
    let propose_and_publish = async |inherited: Option<&str>| {
        let planned = family.plan_promotion(false).await;
        let release = json!({"changes": [planned["change"]], "propose": true, "reason": "promotion"});
        let proposed = family.post_json("/v3/console/rnacos/releases", release).await;
        if let Some(content) = inherited {
            family.publish("dev", NAME, content).await;
        }
        let id = &proposed["proposal"];
        let query = format!("action=publish&id={id}&revision={id}");
        let published = family.send("PUT", "/v3/console/rnacos/proposals", &query).await;
        (planned, published.status)
    };

    let moved = "url: moved\npool: 1\n";
    let (planned, status) = propose_and_publish(Some(moved)).await;
    assert_eq!(planned["servedContent"], INHERITED);
    assert_eq!(status, 409);
    assert_eq!(family.read("ann", NAME).await.as_deref(), Ok(moved));

    let (_, status) = propose_and_publish(None).await;
    assert_eq!(status, 200);
    assert_eq!(family.read("ann", NAME).await.as_deref(), Ok(COPIED));
    family.server.close().await;
}
