//! Sequences with change messages, which the model does not have.

use serde_json::{Value, json};
use tokio::task::LocalSet;

use super::cluster::{self, ADMIN, Cluster};
use super::model::{CONFIGS, REFERENCE, SECRET};
use super::proposals::run_scheduler;
use crate::harness::{in_virtual_time, use_network};

fn with_used_secret(test: impl AsyncFnOnce(&mut Cluster)) {
    use_network(cluster::send);
    in_virtual_time(LocalSet::new().run_until(async {
        let mut cluster = Cluster::start().await;
        cluster.set_secret("pw1", "").await;
        cluster.edit("old", "").await;
        test(&mut cluster).await;
        cluster.stop();
    }));
}

impl Cluster {
    async fn post(&mut self, target: &str, body: Value) -> Value {
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        self.call(ADMIN, &format!("POST /v3/console/rnacos/{target}"), Some(body))
            .await
            .expect("accepted")
    }

    async fn set_secret(&mut self, value: &str, options: &str) -> Value {
        self.post(
            &format!("secrets?{options}"),
            json!({"namespaceId": "prod", "name": SECRET, "value": value}),
        )
        .await
    }

    async fn edit(&mut self, text: &str, reason: &str) {
        let content = format!("{text} {REFERENCE}");
        let change =
            json!({"namespaceId": "prod", "groupName": "DEFAULT_GROUP", "dataId": "a", "content": content});
        self.post("releases", json!({"changes": [change], "reason": reason}))
            .await;
    }

    async fn undo(&mut self, reason: &str, propose: bool) -> Value {
        self.post(
            "releases",
            json!({"undo": {"reason": reason}, "propose": propose}),
        )
        .await
    }

    async fn content(&self) -> String {
        self.read_all().await[&(CONFIGS[0], "")].1.clone()
    }
}

#[test]
fn outdated_rotation_stays_outdated_after_undo() {
    for is_undo in [false, true] {
        with_used_secret(async |cluster| {
            cluster.set_secret("pw2", "reason=second").await;
            let id = &match is_undo {
                true => cluster.undo("second", true).await,
                false => cluster.set_secret("pw3", "propose=true").await,
            }["proposal"];
            cluster.set_secret("pw4", "reason=newer").await;
            cluster.undo("newer", false).await;
            let line = format!("PUT /v3/console/rnacos/proposals?id={id}&revision={id}&action=publish");
            let error = cluster.call(ADMIN, &line, None).await.expect_err("rejected");
            assert!(error.contains("outdated"), "{error}");
            assert_eq!(cluster.content().await, "old pw2");
        });
    }
}

#[test]
fn undo_by_message_reverts_edit_and_rotation() {
    for order in [[true, false], [false, true]] {
        with_used_secret(async |cluster| {
            for is_edit in order {
                match is_edit {
                    true => cluster.edit("new", "both").await,
                    false => drop(cluster.set_secret("pw2", "reason=both").await),
                }
            }
            let undone = cluster.undo("both", false).await;
            assert_eq!(
                Vec::from_iter(
                    undone["changes"]
                        .as_array()
                        .expect("a list")
                        .iter()
                        .map(|it| &it["dataId"])
                ),
                ["a", SECRET]
            );
            assert_eq!(cluster.content().await, "old pw1");
        });
    }
}

#[test]
fn release_after_withdrawn_creation_keeps_config_created_by_hand() {
    with_used_secret(async |cluster| {
        let now = engine::clock::wall_ms();
        let release = |content: &str, description: &str, delay_ms: Option<i64>| {
            let change = json!({"namespaceId": "prod", "groupName": "DEFAULT_GROUP", "dataId": "b", "content": content, "desc": description});
            json!({"changes": [change], "atMs": delay_ms.map(|it| now + it)})
        };
        let id = &cluster.post("releases", release("1", "first", Some(1_000))).await["proposal"];
        cluster
            .post("releases", release("2", "second", Some(2_000)))
            .await;
        let line = format!("PUT /v3/console/rnacos/proposals?id={id}&revision={id}&action=reject");
        cluster.call(ADMIN, &line, None).await.expect("withdrawn");
        cluster.post("releases", release("1", "by hand", None)).await;
        run_scheduler().await;
        assert_eq!(
            cluster.read_all().await[&(CONFIGS[1], "")].0.description,
            "by hand"
        );
    });
}
