//! The cluster-wide authentication switch, beside nodes whose settings override it.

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
async fn switch_is_refused_while_a_node_would_stay_open() {
    let first = TestServer::start_ready(&COMMON_SETTINGS).await;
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
        refused.status == 400 && refused.body.contains("is set on node 2"),
        "{refused:?}"
    );
    let forced = first.put(&format!("{SWITCH_PATH}?required=true&force=true"));
    let forced = forced.token(&admin).await.assert_ok();
    let warning = forced.header("x-rnacos-warning").expect("a warning");
    assert!(warning.contains("is set on node 2"), "{warning}");
    wait_for_notice(
        &first,
        &admin,
        "node 2: client authentication is enabled for the cluster, but",
    )
    .await;
    second.stop().await;
    first.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_is_replaced_by_the_switch_without_opening_a_node() {
    let first = TestServer::start_ready(&settings_with_auth("true")).await;
    let admin = admin_token(&first).await;
    assert_eq!(first.get(CONFIG_PATH).await.status, 403);
    let joining = Node::joining(2, &first);
    let second = joining.try_start_with(&COMMON_SETTINGS).await.expect("it joins");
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
