//! The table of all routes. Documentation, access control and metrics are based on it.

use std::sync::LazyLock;

use super::routes::Route;
use super::{access, ai, cluster, config, console, namespace, naming};

/// All routes, sorted by path. They are defined next to their handlers.
pub static ROUTES: LazyLock<Vec<Route>> = LazyLock::new(|| {
    let topics = [
        config::ROUTE_TABLE,
        naming::ROUTE_TABLE,
        namespace::ROUTE_TABLE,
        cluster::ROUTE_TABLE,
        access::ROUTE_TABLE,
        ai::ROUTE_TABLE,
        console::ROUTE_TABLE,
    ];
    let mut routes = topics.concat().concat();
    routes.sort_by_key(|route| (route.path, route.method as usize));
    routes
});

/// The OpenAPI descriptions of the routes that Nacos does not have.
pub fn operations() -> impl Iterator<Item = &'static super::openapi::Operation> {
    [
        access::openapi::OPERATIONS,
        config::openapi::OPERATIONS,
        console::openapi::OPERATIONS,
    ]
    .into_iter()
    .flatten()
}

/// The response types of routes that Nacos also has.
pub fn nacos_responses() -> impl Iterator<Item = &'static super::openapi::NacosResponse> {
    [
        access::NACOS_RESPONSES,
        ai::NACOS_RESPONSES,
        config::NACOS_RESPONSES,
        namespace::NACOS_RESPONSES,
        naming::NACOS_RESPONSES,
    ]
    .into_iter()
    .flatten()
}

/// The table of routes in Markdown, for docs/reference/routes.md.
pub fn routes_markdown() -> String {
    let mut text = String::from("| Method | Path below `/nacos` | Access |\n|---|---|---|\n");
    for route in ROUTES.iter() {
        text.push_str(&format!(
            "| {} | `{}` | {:?} |\n",
            route.method.as_str(),
            route.path,
            route.access
        ));
    }
    text
}
