//! Host addresses in the notations that clients use.
//!
//! An IPv6 address has many notations: Java writes all groups, Go the short form, and Spring Cloud Alibaba adds
//! brackets. An address is stored and returned as it was given. These functions compare addresses, and join them with a
//! port.

use std::fmt::Display;
use std::net::IpAddr;

/// Parses an IP address in any notation, ignoring its zone; `None` for a host name.
pub fn ip(host: &str) -> Option<IpAddr> {
    let (ip, _zone) = parts(host);
    ip.parse().ok().map(|ip: IpAddr| ip.to_canonical())
}

/// Address and zone, without brackets.
fn parts(host: &str) -> (&str, Option<&str>) {
    let bare = strip_brackets(host);
    bare.split_once('%')
        .map_or((bare, None), |(ip, zone)| (ip, Some(zone)))
}

/// Strips the brackets from an IPv6 address.
pub fn strip_brackets(host: &str) -> &str {
    let inside = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    inside.unwrap_or(host)
}

/// Whether two strings denote the same IP address or host name. An address without a zone equals the same address with
/// any zone.
pub fn same_host(one: &str, other: &str) -> bool {
    if one.eq_ignore_ascii_case(other) {
        return true;
    }
    if !one.contains(':') && !other.contains(':') {
        return false;
    }
    let zones = parts(one).1.zip(parts(other).1);
    ip(one).is_some_and(|one| Some(one) == ip(other)) && zones.is_none_or(|(one, other)| one == other)
}

/// The canonical form of an IP address; a host name is unchanged.
pub fn canonical(host: &str) -> String {
    ip(host).map_or_else(|| host.to_owned(), |ip| ip.to_string())
}

/// Like [`same_host`], for two `host:port` strings.
pub fn same(one: &str, other: &str) -> bool {
    let ((one, port), (other, other_port)) = (split(one), split(other));
    port == other_port && same_host(one, other)
}

/// `host:port`, with brackets around an IPv6 address.
pub fn join(host: &str, port: impl Display) -> String {
    if host.contains(':') && !host.starts_with('[') {
        return format!("[{host}]:{port}");
    }
    format!("{host}:{port}")
}

/// The host without brackets, and the port if there is one. An IPv6 address has a port only after brackets.
pub fn split(text: &str) -> (&str, Option<u16>) {
    let found = text.rsplit_once(':');
    let found = found.filter(|(host, _)| !host.contains(':') || host.ends_with(']'));
    match found.and_then(|(host, port)| Some((host, port.parse().ok()?))) {
        Some((host, port)) => (strip_brackets(host), Some(port)),
        None => (strip_brackets(text), None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_notations_compare_equal() {
        for (one, other) in [
            ("fd00::a", "[fd00:0:0:0:0:0:0:A]"),
            ("fd00::a", "fd00:0000:0000:0000:0000:0000:0000:000a%2"),
            ("::ffff:10.0.0.1", "10.0.0.1"),
            ("Shop.example", "shop.example"),
        ] {
            assert!(same_host(one, other) && same_host(other, one), "{one} {other}");
            assert!(same(&join(one, 80), &join(other, 80)), "{one} {other}");
            assert!(!same(&join(one, 80), &join(other, 81)), "{one} {other}");
        }
        for (one, other) in [
            ("fd00::a", "fd00::a:0"),
            ("fe80::1%eth0", "fe80::1%eth1"),
            ("10.0.0.1", "10.0.0.12"),
            ("a:b", "c:d"),
        ] {
            assert!(!same_host(one, other), "{one} {other}");
        }
    }

    #[test]
    fn ipv6_port_requires_brackets() {
        assert_eq!([join("::1", 80), join("[::1]", 80)], ["[::1]:80"; 2]);
        assert_eq!(split("[::1]:80"), ("::1", Some(80)));
        assert_eq!(split("fd00::8:80"), ("fd00::8:80", None));
        assert_eq!(split("[fd00::8]"), ("fd00::8", None));
        assert_eq!(split("shop:80"), ("shop", Some(80)));
    }
}
