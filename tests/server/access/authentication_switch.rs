//! The cluster-wide authentication switch, beside the settings of the nodes.

use support::accounts::{PASSWORD, admin_token};
use support::cluster::Node;
use support::test_server::TestServer;
use support::wait::wait_until;

const SWITCH_PATH: &str = "/nacos/v3/console/rnacos/access/required";
const CONFIG_PATH: &str = "/nacos/v1/cs/configs?dataId=a&group=g";
const COMMON_SETTINGS: [(&str, &str); 2] = [
    ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
    ("RNACOS_CLUSTER_TOKEN", "correct-horse-battery"),
];

fn settings_with_auth(value: &str) -> Vec<(&str, &str)> {
    [&COMMON_SETTINGS[..], &[("RNACOS_ENABLE_OPEN_API_AUTH", value)]].concat()
}

async fn wait_for_notice(server: &TestServer, admin: &str, text: &str) {
    wait_until(text, async || {
        let members = server.get("/nacos/v3/console/rnacos/members").token(admin).await;
        members.body.contains(text)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn switch_also_applies_to_a_node_that_does_not_record_its_clients() {
    let first = TestServer::start_ready(&settings_with_auth("observe")).await;
    let admin = admin_token(&first).await;
    let joining = Node::joining(2, &first);
    let second = joining
        .try_start_with(&settings_with_auth("false"))
        .await
        .expect("it joins");
    admin_token(&second).await;

    let refused = first
        .put(&format!("{SWITCH_PATH}?required=true"))
        .token(&admin)
        .await;
    assert!(
        refused.status == 400 && refused.body.contains("node 2 cannot tell"),
        "{refused:?}"
    );
    let forced = first.put(&format!("{SWITCH_PATH}?required=true&force=true"));
    forced.token(&admin).await.assert_ok();
    wait_until("the other node requires a login", async || {
        second.get(CONFIG_PATH).await.status == 403
    })
    .await;
    second.stop().await;
    first.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_that_differs_is_reported_until_the_switch_closes_it() {
    let first = TestServer::start_ready(&settings_with_auth("true")).await;
    let admin = admin_token(&first).await;
    assert_eq!(first.get(CONFIG_PATH).await.status, 403);
    let joining = Node::joining(2, &first);
    let second = joining
        .try_start_with(&settings_with_auth("observe"))
        .await
        .expect("it joins");
    wait_for_notice(
        &first,
        &admin,
        "node 2: client authentication is required on node 1, but",
    )
    .await;

    let off = first
        .put(&format!("{SWITCH_PATH}?required=false"))
        .token(&admin)
        .await;
    assert_eq!(off.status, 400, "{off:?}");
    first
        .put(&format!("{SWITCH_PATH}?required=true"))
        .token(&admin)
        .await
        .assert_ok();
    wait_until("the other node requires a login", async || {
        second.get(CONFIG_PATH).await.status == 403
    })
    .await;
    second.stop().await;
    first.close().await;
}
