//! Routes that require authentication before the first administrator exists.

use rnacos_http::route_table::ROUTES;
use rnacos_http::routes::{Route, RouteAccess};

use storage::Marker;
use support::accounts::PASSWORD;
use support::cluster::{Node, RunningNode};
use support::wait::wait_until;

fn is_admin_route(route: &Route) -> bool {
    let by_class = matches!(
        route.access,
        RouteAccess::NamespaceRead
            | RouteAccess::NamespaceWrite
            | RouteAccess::Operator
            | RouteAccess::OperatorWrite
    );
    by_class || route.access != RouteAccess::Open && route.path.starts_with("/v3/admin/")
}

/// Restarts one of two members with the password of an administrator, while the other one is stopped. Without a majority,
/// it stays in a state that normally lasts only for the first second. Returns the running node and the stopped one.
pub(crate) async fn node_that_awaits_its_administrator(settings: &[(&str, &str)]) -> (RunningNode, Node) {
    let founder = Node::with_empty_data_dir(1).try_start_with(settings).await;
    let founder = founder.expect("a cluster");
    let member = Node::joining(2, &founder).try_start_with(settings).await;
    let member = member.expect("it joins");
    member
        .wait_for_status("both nodes vote", |status| {
            let configuration = &status.raft.configuration;
            configuration.is_voter(raft::NodeId(2)) && !configuration.is_joint()
        })
        .await;
    member.wait_until_ready().await;
    let second = member.stop_keeping_data().await;
    let first = founder.stop_keeping_data().await;
    // The node has caught up, but may have stopped before it could record that.
    Marker::Loading
        .set(second.data_dir(), false)
        .expect("a data directory");

    let settings = [settings, &[("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD)]].concat();
    let server = second.try_start_with(&settings).await.expect("it starts");
    wait_until("the node serves its own data", async || {
        let response = server.get("/nacos/v3/admin/core/namespace/list").await;
        response.body.contains("users are not loaded yet")
    })
    .await;
    (server, first)
}

#[tokio::test(flavor = "multi_thread")]
async fn node_with_a_configured_password_decides_nothing_until_the_administrator_exists() {
    let (server, first) = node_that_awaits_its_administrator(&[]).await;
    let about = "namespaceId=dev&customNamespaceId=dev&namespaceName=dev&groupName=g&dataId=a&serviceName=s&content=1";
    let mut open = Vec::new();
    for route in ROUTES.iter().filter(|route| is_admin_route(route)) {
        let (verb, path) = (
            route.method.as_str(),
            route.path.replace("{key}", "dev%23%23g%40%40s"),
        );
        let target = format!("/nacos{path}?{about}");
        let response = server.request(verb, &target).await;
        if response.status != 503 || !response.body.contains("users are not loaded yet") {
            open.push(format!("{verb} {path}: {} {}", response.status, response.body));
        }
    }
    assert!(open.is_empty(), "{open:#?}");
    let credentials = format!("username=nacos&password={PASSWORD}");
    let login = server.post("/nacos/v1/auth/login", &credentials).await;
    assert_eq!(login.status, 503, "{login:?}");
    let namespaces = "/nacos/v3/console/core/namespace/list";
    assert_eq!(server.get(namespaces).token("AUTH_DISABLED").await.status, 503);

    // The other node has no password, and may become the leader.
    let founder = first.try_start().await.expect("it starts");
    server.wait_until_ready().await;
    let state = server.server().replicated_state().expect("it runs");
    assert!(state.access_directory().has_administrator());
    drop(state);
    let login = server
        .post("/nacos/v1/auth/login", &credentials)
        .await
        .assert_ok()
        .json();
    let token = login["accessToken"].as_str().expect("a token");
    server.get(namespaces).token(token).await.assert_ok();
    server.stop().await;
    founder.stop().await;
}
