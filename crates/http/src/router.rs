//! Finds the route for a method and a path.

use std::collections::HashMap;
use std::sync::LazyLock;

use http::Method;
use storage::RandomSeedHashBuilder;

use super::route_table::ROUTES;
use super::routes::{Policy, Route, Verb};

/// Result of looking up a request.
#[derive(Clone, Copy, Debug)]
pub(super) enum RouteMatch {
    /// A route with its position in the table. The flag is true if the response must be sent without a body (HEAD).
    Route(usize, &'static Route, bool),
    /// The path exists, but not for this method.
    MethodNotAllowed(&'static Route),
    /// The path does not exist.
    NotFound,
}

type RoutesByMethod = [Option<usize>; Verb::COUNT];
type RoutesByPath = HashMap<&'static str, RoutesByMethod, RandomSeedHashBuilder>;

static ROUTES_BY_PATH: LazyLock<RoutesByPath> = LazyLock::new(|| {
    let mut table = RoutesByPath::default();
    for (position, route) in ROUTES.iter().enumerate() {
        let methods = table.entry(route.path).or_insert([None; Verb::COUNT]);
        let before = methods[route.method as usize].replace(position);
        assert!(
            before.is_none(),
            "duplicate route {:?} {}",
            route.method,
            route.path
        );
    }
    table
});

/// Routes with a `{key}` path parameter, which an exact path lookup cannot find.
static PARAMETERIZED_ROUTES: LazyLock<matchit::Router<&'static RoutesByMethod>> = LazyLock::new(|| {
    let mut router = matchit::Router::new();
    for (path, methods) in ROUTES_BY_PATH.iter().filter(|(path, _)| path.contains('{')) {
        router
            .insert(*path, methods)
            .unwrap_or_else(|error| panic!("{path}: {error}"));
    }
    router
});

/// Finds the route of a request.
///
/// `path` is a result of [`local_path`]. Each route has one spelling, apart from an optional trailing `/`; `{key}`
/// stands for any single segment. Paths with doubled slashes, dot segments, `;` or percent escapes do not match. A
/// proxy that checks permissions by path can therefore never disagree with this server.
pub(super) fn find(method: &Method, path: &str) -> RouteMatch {
    let Some((methods, any)) = look_up_path(path) else {
        return RouteMatch::NotFound;
    };
    let (verb, head) = match *method {
        Method::GET => (Verb::Get, false),
        Method::HEAD => (Verb::Get, true),
        Method::OPTIONS if any.is_probe() || any.has(Policy::AcceptsOptions) => (Verb::Get, false),
        Method::POST => (Verb::Post, false),
        Method::PUT => (Verb::Put, false),
        Method::DELETE => (Verb::Delete, false),
        Method::PATCH => (Verb::Patch, false),
        _ => return RouteMatch::MethodNotAllowed(any),
    };
    let row = |verb: Verb| methods[verb as usize].and_then(|at| Some((at, ROUTES.get(at)?)));
    match row(verb).or_else(|| row(Verb::Get).filter(|_| any.has(Policy::AnyMethod))) {
        Some((at, route)) => RouteMatch::Route(at, route, head),
        None => RouteMatch::MethodNotAllowed(any),
    }
}

fn look_up_path(path: &str) -> Option<(&'static RoutesByMethod, &'static Route)> {
    let exact = ROUTES_BY_PATH.get(path);
    let methods = exact.or_else(|| {
        let path = path.strip_suffix('/').unwrap_or(path);
        ROUTES_BY_PATH
            .get(path)
            .or_else(|| Some(*PARAMETERIZED_ROUTES.at(path).ok()?.value))
    })?;
    let any = methods.iter().flatten().next().and_then(|at| ROUTES.get(*at))?;
    Some((methods, any))
}

/// The path without its prefix, which is `/nacos` or the configured context path. At most one prefix is removed. If the
/// context path also begins a route, such as `/registry`, both work.
pub(super) fn local_path<'a>(context_path: Option<&str>, path: &'a str) -> &'a str {
    let standard = strip_prefix("/nacos", path).unwrap_or(path);
    match context_path.and_then(|prefix| strip_prefix(prefix, path)) {
        Some(rest) if look_up_path(rest).is_some() || look_up_path(standard).is_none() => rest,
        _ => standard,
    }
}

/// A bare prefix, as users enter it in a browser, is the root path.
fn strip_prefix<'a>(prefix: &str, path: &'a str) -> Option<&'a str> {
    match path.strip_prefix(prefix)? {
        "" => Some("/"),
        rest => rest.starts_with('/').then_some(rest),
    }
}

/// The methods of a path for the `Allow` header.
pub(super) fn allowed_methods(path: &str) -> String {
    let Some((methods, any)) = look_up_path(path) else {
        return String::new();
    };
    if any.has(Policy::AnyMethod) {
        return "GET, POST, PUT, DELETE, PATCH".to_owned();
    }
    let verbs = methods.iter().flatten().filter_map(|at| ROUTES.get(*at));
    verbs
        .map(|route| route.method.as_str())
        .collect::<Vec<_>>()
        .join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matched_path(method: Method, path: &str) -> Option<&'static str> {
        match find(&method, local_path(None, path)) {
            RouteMatch::Route(_, route, _) => Some(route.path),
            _ => None,
        }
    }

    #[test]
    fn routes_match_with_and_without_context_and_trailing_slash() {
        for (position, route) in ROUTES.iter().enumerate() {
            let method = Method::from_bytes(route.method.as_str().as_bytes()).unwrap();
            for path in [
                route.path.to_owned(),
                format!("/nacos{}", route.path),
                format!("/nacos{}/", route.path),
            ] {
                assert!(
                    matches!(find(&method, local_path(None, &path)), RouteMatch::Route(at, ..) if at == position),
                    "{method} {path}"
                );
            }
        }
    }

    #[test]
    fn probes_treat_options_like_get() {
        for path in [
            "/health",
            "/actuator/health",
            "/v1/console/health/liveness",
            "/v3/console/health/readiness",
        ] {
            assert_eq!(matched_path(Method::OPTIONS, path), Some(path));
        }
        assert_eq!(matched_path(Method::OPTIONS, "/v1/cs/configs"), None);
    }

    #[test]
    fn some_reads_accept_any_method() {
        for path in ROUTES
            .iter()
            .filter(|route| route.has(Policy::AnyMethod))
            .map(|route| route.path)
        {
            for method in [
                Method::GET,
                Method::POST,
                Method::PUT,
                Method::DELETE,
                Method::PATCH,
            ] {
                assert_eq!(matched_path(method, path), Some(path));
            }
            assert_eq!(matched_path(Method::TRACE, path), None);
        }
    }

    #[test]
    fn bare_context_path_serves_console() {
        for path in ["/nacos", "/nacos/", "/"] {
            assert_eq!(matched_path(Method::GET, path), Some("/"), "{path}");
        }
    }

    #[test]
    fn only_one_prefix_is_removed() {
        for (path, expected) in [
            ("/config/metrics", "/metrics"),
            ("/nacos/metrics", "/metrics"),
            ("/config/nacos/metrics", "/nacos/metrics"),
            ("/nacos/config/metrics", "/config/metrics"),
        ] {
            assert_eq!(local_path(Some("/config"), path), expected);
        }
        assert!(matches!(
            find(&Method::GET, "/nacos/metrics"),
            RouteMatch::NotFound
        ));
    }

    /// A row that names the wrong API would get the wrong authentication area.
    #[test]
    fn declared_api_matches_the_path() {
        use crate::routes::Api;
        for route in ROUTES.iter() {
            for (api, prefix) in [
                (Api::Admin, "/v3/admin/"),
                (Api::Console, "/v3/console/"),
                (Api::Auth, "/v3/auth/"),
            ] {
                assert_eq!(route.api == api, route.path.starts_with(prefix), "{}", route.path);
            }
        }
    }

    /// In Nacos, a non-canonical path could bypass authorization by being checked as a different path.
    #[test]
    fn non_canonical_paths_do_not_match() {
        assert_eq!(
            matched_path(Method::GET, "/nacos/v1/cs/configs"),
            Some("/v1/cs/configs")
        );
        for odd in [
            "//nacos/v1/cs/configs",
            "/nacos//v1/cs/configs",
            "/nacos/v1/cs/configs//",
            "/nacos/./v1/cs/configs",
            "/nacos/x/../v1/cs/configs",
            "/nacos/v1/cs/configs;x=1",
            "/nacos/v1/cs%2fconfigs",
            "/nacos/v1/cs/%63onfigs",
            "/NACOS/v1/cs/configs",
            "/nacos/v1/CS/configs",
            "/nacos/v1/cs/configs.json",
            "/nacos/nacos/v1/cs/configs",
            "/nacosv1/cs/configs",
            "",
        ] {
            assert_eq!(matched_path(Method::GET, odd), None, "{odd}");
        }
    }

    #[test]
    fn path_parameter_matches_one_segment() {
        let statuses = "/v2/ns/instance/statuses/{key}";
        for path in ["g@@s", "g%40%40s", "{key}", "g@@s/"] {
            let path = format!("/nacos/v2/ns/instance/statuses/{path}");
            assert_eq!(matched_path(Method::GET, &path), Some(statuses), "{path}");
        }
        for path in ["", "/", "/a/b", "//", "/a//"] {
            let path = format!("/v2/ns/instance/statuses{path}");
            assert_eq!(matched_path(Method::GET, &path), None, "{path}");
        }
        let of_service = "/prometheus/namespaceId/{key}/service/{key}";
        assert_eq!(
            matched_path(Method::GET, "/nacos/prometheus/namespaceId/a/service/b"),
            Some(of_service)
        );
        for path in [
            "/a/service/",
            "//service/b",
            "/a/services/b",
            "/a/service/b/c",
            "/a/b",
        ] {
            let path = format!("/prometheus/namespaceId{path}");
            assert_eq!(matched_path(Method::GET, &path), None, "{path}");
        }
    }

    #[test]
    fn head_matches_get_routes_and_wrong_methods_are_detected() {
        assert!(matches!(
            find(&Method::HEAD, "/v1/cs/configs"),
            RouteMatch::Route(_, _, true)
        ));
        assert!(matches!(
            find(&Method::PATCH, "/v1/cs/configs"),
            RouteMatch::MethodNotAllowed(_)
        ));
        assert!(matches!(
            find(&Method::POST, "/health"),
            RouteMatch::MethodNotAllowed(_)
        ));
        assert!(matches!(find(&Method::PATCH, "/nothing"), RouteMatch::NotFound));
    }
}
