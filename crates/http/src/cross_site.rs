//! Rejects requests that a page of another site triggers in a user's browser. Such a page can reach a server on
//! loopback or on an internal network, and a form needs no CORS permission. Non-browser clients send none of the
//! headers that are checked for writes.

use std::net::IpAddr;

use http::StatusCode;

use super::cookie::CONSOLE_HEADER;
use super::reply::Reply;
use super::request::Request;
use super::routes::{Call, Policy, Route, RouteAccess, Verb};
use rnacos_service::Services;
use rnacos_service::access::{ApiArea, Identity};

/// Host name suffixes that no public DNS server can resolve.
const PRIVATE_SUFFIXES: [&str; 4] = [".localhost", ".local", ".internal", ".test"];

/// The error response if the request is a forbidden cross-site request. A request with credentials is trusted, because
/// a page of another site has none.
pub(super) fn cross_site_rejection(call: &Call<'_>) -> Option<Box<Reply>> {
    let node = &call.services.node;
    let request = call.request;
    let is_allowed = |origin: &str| node.trusted.origins.iter().any(|allowed| allowed == origin);
    let reason = if restricts_hosts(call.services) && !is_allowed_host(request, &node.trusted.hosts) {
        "the Host header is not allowed: add the name to RNACOS_HTTP_ALLOWED_HOSTS"
    } else if call.identity == Identity::Anonymous
        && is_write_route(call.route)
        && is_cross_site(request)
        && !request.header("origin").is_some_and(is_allowed)
    {
        "cross-origin write requests require authentication: add the origin to RNACOS_HTTP_ALLOWED_ORIGINS to allow \
         them"
    } else {
        return None;
    };
    Some(Box::new(
        call.route.dialect.rejection_reply(StatusCode::FORBIDDEN, reason),
    ))
}

/// Loopback is the only protection of a node without logins, and DNS rebinding would bypass it. On a network address or
/// behind a proxy, public host names are ordinary.
fn restricts_hosts(services: &Services) -> bool {
    let trusted = &services.node.trusted;
    let areas = [ApiArea::Applications, ApiArea::Administration, ApiArea::Access];
    let is_open = || areas.into_iter().any(|area| !services.access.requires_auth(area));
    !trusted.hosts.is_empty() || (trusted.has_only_local_clients && is_open())
}

fn is_write_route(route: &Route) -> bool {
    match route.access {
        // The Nacos routes that move clients to other nodes use GET, although they are writes.
        RouteAccess::OperatorWrite => true,
        RouteAccess::ConfigRead
        | RouteAccess::ConfigList
        | RouteAccess::NamingRead
        | RouteAccess::NamingList => false,
        _ => route.method != Verb::Get && !route.has(Policy::CrossSite),
    }
}

fn is_cross_site(request: &Request) -> bool {
    if let Some(site) = request.header("sec-fetch-site") {
        return !matches!(site, "same-origin" | "none");
    }
    // Browsers send `Sec-Fetch-Site` only to HTTPS and loopback. Behind a proxy that replaces `Host`, the
    // console is recognized by its own header, which other sites cannot set.
    let Some(origin) = request
        .header("origin")
        .filter(|_| request.header(CONSOLE_HEADER).is_none())
    else {
        return false;
    };
    let origin = origin.split_once("://").map_or(origin, |(_, host)| host);
    // Compare without the port too, because nginx's `proxy_set_header Host $host` removes it.
    let is_same = |host: &str| {
        [origin, without_port(origin)]
            .iter()
            .any(|own| own.eq_ignore_ascii_case(host.trim()))
    };
    let hosts = ["host", "x-forwarded-host"]
        .into_iter()
        .filter_map(|name| request.header(name));
    !hosts.flat_map(|hosts| hosts.split(',')).any(is_same)
}

/// Whether the name in `Host` is safe from DNS rebinding, in which another site resolves its own name to this server.
fn is_allowed_host(request: &Request, allowed: &[String]) -> bool {
    let host = without_port(request.header("host").unwrap_or_default()).to_ascii_lowercase();
    !host.contains('.')
        || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
        || PRIVATE_SUFFIXES.iter().any(|suffix| host.ends_with(suffix))
        || allowed.contains(&host)
}

fn without_port(host: &str) -> &str {
    let split = host
        .rsplit_once(':')
        .filter(|(_, port)| port.parse::<u16>().is_ok());
    split.map_or(host, |(name, _)| name)
}
