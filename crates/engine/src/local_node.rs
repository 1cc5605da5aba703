//! Recognizes requests that have come to a local node from elsewhere, although their connection is from this machine:
//! through a proxy, or from a web page whose name resolves to a loopback address (DNS rebinding).

use http::{HeaderMap, HeaderName, HeaderValue, Uri};

use domain::model::address::{is_loopback, split_host_port};

/// The response to such a request.
pub const REJECTION_MESSAGE: &str = "this node serves only its own machine, as localhost or 127.0.0.1 and without a \
     proxy: to serve other machines, set RNACOS_ENABLE_OPEN_API_AUTH to true (recommended) or false, and restart it. \
     To accept other host names only on this machine, also set RNACOS_SDK_HOST=127.0.0.1";

const FORWARDING_HEADERS: [&str; 7] = [
    "forwarded",
    "via",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-forwarded-proto",
    "x-forwarded-server",
    "x-real-ip",
];

/// Whether a request has a forwarding header, or names a host that could be another machine.
pub fn is_from_elsewhere(uri: &Uri, headers: &HeaderMap) -> bool {
    // Every request of a local node is checked. One pass over its few headers costs less than hashing eight names.
    let is_foreign = |(name, value): (&HeaderName, &HeaderValue)| match name.as_str() {
        "host" => !value.to_str().is_ok_and(names_this_machine),
        name => FORWARDING_HEADERS.contains(&name),
    };
    uri.host().is_some_and(|host| !names_this_machine(host)) || headers.iter().any(is_foreign)
}

/// All names below `localhost` are reserved for loopback (RFC 6761), so no web site can have one.
fn names_this_machine(address: &str) -> bool {
    if is_loopback(address) {
        return true;
    }
    let (host, _) = split_host_port(address);
    host.rsplit_once('.')
        .is_some_and(|(_, domain)| domain.eq_ignore_ascii_case("localhost"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_rejected(uri: &'static str, name: &'static str, value: &str) -> bool {
        let header = (name.parse().expect("a name"), value.parse().expect("a value"));
        is_from_elsewhere(&Uri::from_static(uri), &HeaderMap::from_iter([header]))
    }

    #[test]
    fn only_loopback_names_are_accepted() {
        for host in [
            "localhost",
            "LocalHost:8848",
            "rnacos.localhost:8848",
            "127.0.0.1:8848",
            "127.3.2.1",
            "[::1]:8848",
        ] {
            assert!(!is_rejected("/", "host", host), "{host}");
        }
        for host in [
            "nacos",
            "host.docker.internal",
            "10.0.0.1:8848",
            "0.0.0.0",
            "localhost.example.com",
            "127.0.0.1.example.com",
            "",
        ] {
            assert!(is_rejected("/", "host", host), "{host}");
        }
        assert!(!is_rejected(
            "http://[::1]:9848/Request/request",
            "te",
            "trailers"
        ));
        assert!(is_rejected(
            "http://nacos:9848/Request/request",
            "host",
            "localhost"
        ));
    }

    #[test]
    fn forwarding_headers_are_rejected_with_any_value() {
        for name in FORWARDING_HEADERS {
            assert!(is_rejected("/", name, "127.0.0.1"), "{name}");
        }
    }
}
