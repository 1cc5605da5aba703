//! Host addresses in the notations that clients use.
//!
//! An IPv6 address has many notations: Java writes all groups, Go the short form, and Spring Cloud Alibaba adds
//! brackets. An address is stored and returned as it was given. These functions compare addresses, and join them with a
//! port.

use std::fmt::Display;
use std::net::IpAddr;

/// Parses an IP address in any notation, ignoring its zone; `None` for a host name.
pub fn parse_ip(host: &str) -> Option<IpAddr> {
    let (ip, _zone) = split_zone(host);
    ip.parse().ok().map(|ip: IpAddr| ip.to_canonical())
}

/// Splits an IP address from its IPv6 zone, and strips the brackets.
fn split_zone(host: &str) -> (&str, Option<&str>) {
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
    let zones = split_zone(one).1.zip(split_zone(other).1);
    parse_ip(one).is_some_and(|one| Some(one) == parse_ip(other))
        && zones.is_none_or(|(one, other)| one == other)
}

/// Formats an IP address in its canonical form. For IPv4, this avoids `Display`, which takes 1,500 instructions.
pub fn format_ip(ip: IpAddr) -> String {
    let IpAddr::V4(ip) = ip.to_canonical() else {
        return ip.to_string();
    };
    let mut text = String::with_capacity("255.255.255.255.".len());
    for octet in ip.octets() {
        text.push_str(itoa::Buffer::new().format(octet));
        text.push('.');
    }
    text.pop();
    text
}

/// The canonical form of an IP address; a host name is unchanged.
pub fn canonical_host(host: &str) -> String {
    parse_ip(host).map_or_else(|| host.to_owned(), format_ip)
}

/// Like [`same_host`], for two `host:port` strings.
pub fn same_host_and_port(one: &str, other: &str) -> bool {
    let (one, port) = split_host_port(one);
    let (other, other_port) = split_host_port(other);
    port == other_port && same_host(one, other)
}

/// `host:port`, with brackets around an IPv6 address.
pub fn join_host_port(host: &str, port: impl Display) -> String {
    if host.contains(':') && !host.starts_with('[') {
        return format!("[{host}]:{port}");
    }
    format!("{host}:{port}")
}

/// The host without brackets, and the port if there is one. An IPv6 address has a port only after brackets.
pub fn split_host_port(text: &str) -> (&str, Option<u16>) {
    let found = text.rsplit_once(':');
    let found = found.filter(|(host, _)| !host.contains(':') || host.ends_with(']'));
    match found.and_then(|(host, port)| Some((host, port.parse().ok()?))) {
        Some((host, port)) => (strip_brackets(host), Some(port)),
        None => (strip_brackets(text), None),
    }
}

/// Whether `host:port` is only reachable on this machine.
pub fn is_loopback(address: &str) -> bool {
    // The usual value of a `Host` header needs no parsing.
    let port = address.strip_prefix("127.0.0.1:");
    if address == "127.0.0.1" || port.is_some_and(|port| port.parse::<u16>().is_ok()) {
        return true;
    }
    let (host, _) = split_host_port(address);
    host.eq_ignore_ascii_case("localhost") || parse_ip(host).is_some_and(|ip| ip.to_canonical().is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn format_ip_matches_the_standard_library() {
        for text in ["0.9.10.99", "100.255.255.0", "::ffff:10.0.0.1", "2001:db8:0::1"] {
            let ip: IpAddr = text.parse().unwrap();
            assert_eq!(format_ip(ip), ip.to_canonical().to_string());
        }
    }

    #[test]
    fn address_notations_compare_equal() {
        for (one, other) in [
            ("fd00::a", "[fd00:0:0:0:0:0:0:A]"),
            ("fd00::a", "fd00:0000:0000:0000:0000:0000:0000:000a%2"),
            ("::ffff:10.0.0.1", "10.0.0.1"),
            ("Shop.example", "shop.example"),
        ] {
            assert!(same_host(one, other) && same_host(other, one), "{one} {other}");
            assert!(
                same_host_and_port(&join_host_port(one, 80), &join_host_port(other, 80)),
                "{one} {other}"
            );
            assert!(
                !same_host_and_port(&join_host_port(one, 80), &join_host_port(other, 81)),
                "{one} {other}"
            );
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
        assert_eq!(
            [join_host_port("::1", 80), join_host_port("[::1]", 80)],
            ["[::1]:80"; 2]
        );
        assert_eq!(split_host_port("[::1]:80"), ("::1", Some(80)));
        assert_eq!(split_host_port("fd00::8:80"), ("fd00::8:80", None));
        assert_eq!(split_host_port("[fd00::8]"), ("fd00::8", None));
        assert_eq!(split_host_port("shop:80"), ("shop", Some(80)));
    }

    #[test]
    fn loopback_addresses_are_detected() {
        for address in [
            "127.0.0.1:9848",
            "localhost:9848",
            "[::1]:9848",
            "127.8.8.8:1",
            "LOCALHOST:1",
        ] {
            assert!(is_loopback(address), "{address}");
        }
        for address in ["10.0.0.1:9848", "node-1.example:9848", "[fe80::1]:9848"] {
            assert!(!is_loopback(address), "{address}");
        }
    }
}
