//! Recognizes requests that have come to a local node from elsewhere, although their connection is from this machine:
//! through a proxy, or from a web page whose name resolves to a loopback address (DNS rebinding).

use http::{HeaderMap, HeaderName, HeaderValue, Uri};

use domain::model::address::is_loopback;

/// The response to such a request.
pub const REJECTION_MESSAGE: &str = "this node serves only its own machine, as localhost or 127.0.0.1 and without a \
     proxy: to serve other machines, set RNACOS_ENABLE_OPEN_API_AUTH to true (recommended) or false, and restart it";

const FORWARDING_HEADERS: [&str; 7] = [
    "forwarded",
    "via",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-forwarded-proto",
    "x-forwarded-server",
    "x-real-ip",
];

/// Whether a request has a forwarding header, or names a host other than localhost or a loopback address.
pub fn is_from_elsewhere(uri: &Uri, headers: &HeaderMap) -> bool {
    // Every request of a local node is checked. One pass over its few headers costs less than hashing eight names.
    let is_foreign = |(name, value): (&HeaderName, &HeaderValue)| match name.as_str() {
        "host" => !value.to_str().is_ok_and(is_loopback),
        name => FORWARDING_HEADERS.contains(&name),
    };
    uri.host().is_some_and(|host| !is_loopback(host)) || headers.iter().any(is_foreign)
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
            "127.0.0.1:8848",
            "127.3.2.1",
            "[::1]:8848",
        ] {
            assert!(!is_rejected("/", "host", host), "{host}");
        }
        for host in [
            "nacos",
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
