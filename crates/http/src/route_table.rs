//! The table of all routes. Documentation, access control and metrics are based on it.

use std::sync::LazyLock;

use super::openapi::Operation;
use super::routes::Route;
use super::{access, ai, cluster, config, console, namespace, naming};

/// Collects the tables that `extension_routes!` has defined in these modules.
macro_rules! extension_modules {
    ($($($segment:ident)::+,)*) => {
        static EXTENSION_ROUTES: &[&[Route]] = &[$($($segment)::+::EXTENSION_ROUTES,)*];
        static OPERATIONS: &[&[Operation]] = &[$($($segment)::+::OPERATIONS,)*];
    };
}

extension_modules! {
    access,
    access::audit,
    access::extensions,
    access::oidc,
    access::users,
    cluster::monitoring,
    config::history_trim,
    config::inheritance,
    config::promotion,
    config::proposals,
    config::pushes,
    config::releases,
    config::secrets,
    config::syntax,
    console::backup,
    console::cluster,
    console::dependencies,
    console::dns,
    console::environments,
    console::imports,
    console::inherited_services,
    console::limits,
    console::namespaces,
    console::offline_instances,
    console::preview,
    console::registry_sync,
    console::search,
    console::service_outages,
    console::service_stats,
    console::session,
    console::static_files,
    console::webhooks,
    namespace::counts,
    namespace::links,
}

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
    routes.extend(EXTENSION_ROUTES.concat());
    routes.sort_by_key(|route| (route.path, route.method as usize));
    routes
});

/// The OpenAPI descriptions of the routes that Nacos does not have.
pub fn operations() -> impl Iterator<Item = &'static Operation> {
    OPERATIONS.iter().copied().flatten()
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
