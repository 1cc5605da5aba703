//! Routes that require authentication before the first administrator exists.

use rnacos::http::route_table::ROUTES;
use rnacos::http::routes::{Route, RouteAccess};

use support::accounts::PASSWORD;
use support::test_server::TestServer;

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

/// Feature level 1 does not support users, so the server stays in a state that normally lasts only for the first
/// second.
#[tokio::test(flavor = "multi_thread")]
async fn configured_password_protects_admin_routes_from_first_request() {
    let settings = [
        ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
        ("RNACOS_FEATURE_LEVEL_MAX", "1"),
    ];
    let server = TestServer::start_ready(&settings).await;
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
    server.close().await;
}
