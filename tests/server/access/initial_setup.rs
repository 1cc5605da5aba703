//! Routes that require authentication before the first administrator exists.

use rnacos_http::route_table::ROUTES;
use rnacos_http::routes::{Route, RouteAccess};

use support::accounts::PASSWORD;
use support::cluster::Node;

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

/// Only a leader creates the administrator. This one has no password, so its follower stays in a state that normally
/// lasts only for the first second.
#[tokio::test(flavor = "multi_thread")]
async fn configured_password_protects_admin_routes_from_first_request() {
    let leader = Node::with_empty_data_dir(1)
        .try_start_with(&[])
        .await
        .expect("a cluster");
    let settings = [("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD)];
    let server = Node::joining(2, &leader)
        .try_start_with(&settings)
        .await
        .expect("it joins");
    server.wait_until_ready().await;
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
    // Applications continue to work without credentials.
    let config = server
        .post("/nacos/v1/cs/configs", "dataId=a&group=g&content=1")
        .await;
    assert_eq!(config.body, "true");
    server.stop().await;
    leader.stop().await;
}
