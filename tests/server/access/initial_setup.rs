//! Routes that require authentication before the first administrator exists.

use rnacos_http::route_table::ROUTES;
use rnacos_http::routes::{Route, RouteAccess};

use support::accounts::PASSWORD;
use support::cluster::Node;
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

/// Without a majority, a node stays in a state that normally lasts only for the first second.
#[tokio::test(flavor = "multi_thread")]
async fn node_with_a_configured_password_decides_nothing_until_the_administrator_exists() {
    let first = Node::with_empty_data_dir(1);
    let founder = first.try_start().await.expect("a cluster");
    let second = Node::joining(2, &founder);
    let member = second.try_start().await.expect("it joins");
    member
        .wait_for_status("both nodes vote", |status| {
            status.raft.configuration.is_voter(raft::NodeId(2))
        })
        .await;
    member.stop().await;
    founder.stop().await;

    let settings = [("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD)];
    let server = second.try_start_with(&settings).await.expect("it starts");
    wait_until("the node serves its own data", async || {
        server
            .get("/nacos/v3/admin/core/namespace/list")
            .await
            .body
            .contains("users are not loaded yet")
    })
    .await;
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
