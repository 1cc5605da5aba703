//! Determines the origin of a request that passed through proxies or NAT.

use std::net::IpAddr;

use http::HeaderMap;

use domain::model::Subnet;

/// The origin of a request, as determined from its forwarding headers and the list of trusted proxies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProxyInfo {
    /// No trusted proxies are configured. Forwarding headers are used but not trusted.
    Unchecked,
    /// The client is connected directly, not through a trusted proxy.
    Direct,
    /// A trusted proxy opened the connection and reports this client address.
    Forwarded(IpAddr),
    /// A trusted address opened the connection without a forwarding header: a NAT gateway.
    Nat,
}

impl ProxyInfo {
    /// Reads the forwarding headers of a request from `peer`.
    pub(crate) fn from_headers(headers: &HeaderMap, peer: IpAddr, trusted: &[Subnet]) -> ProxyInfo {
        if trusted.is_empty() {
            return ProxyInfo::Unchecked;
        }
        let is_trusted = |address: IpAddr| {
            let address = address.to_canonical();
            trusted.iter().any(|network| network.contains(address))
        };
        if !is_trusted(peer) {
            return ProxyInfo::Direct;
        }
        let addresses = |name: &str| {
            let values = headers
                .get_all(name)
                .iter()
                .filter_map(|value| value.to_str().ok());
            let all = values.flat_map(|value| value.split(',')).map(str::trim);
            all.filter(|text| !text.is_empty())
                .map(str::to_owned)
                .collect::<Vec<_>>()
        };
        // Each proxy appends the address of its own client. Everything before the first address that is not trusted
        // comes from the client and may be forged.
        let chain = addresses("x-forwarded-for");
        let chain = if chain.is_empty() {
            addresses("x-real-ip")
        } else {
            chain
        };
        let mut client = None;
        for text in chain.iter().rev() {
            let Some(address) = parse_forwarded_address(text) else {
                break;
            };
            client = Some(address);
            if !is_trusted(address) {
                break;
            }
        }
        client.map_or(ProxyInfo::Nat, ProxyInfo::Forwarded)
    }
}

/// Parses an address as written by proxies, some of which add a port and, for IPv6, brackets.
fn parse_forwarded_address(text: &str) -> Option<IpAddr> {
    let bare = text.strip_prefix('[').and_then(|text| text.split(']').next());
    let address = bare.unwrap_or(text).parse().ok();
    let address = address.or_else(|| {
        text.parse::<std::net::SocketAddr>()
            .ok()
            .map(|address| address.ip())
    });
    address.map(|address| address.to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_trusted_proxies_set_client_address() {
        let trusted: Vec<Subnet> = ["10.0.0.0/8", "::1"]
            .iter()
            .map(|text| text.parse().expect("a network"))
            .collect();
        let of = |peer: &str, headers: &[(&'static str, &str)]| {
            let headers = headers.iter().map(|(name, value)| {
                let name = http::HeaderName::from_static(name);
                (name, value.parse().expect("a value"))
            });
            ProxyInfo::from_headers(&headers.collect(), peer.parse().expect("an address"), &trusted)
        };
        let client = |text: &str| ProxyInfo::Forwarded(text.parse().expect("an address"));
        assert_eq!(
            of("192.0.2.1", &[("x-forwarded-for", "192.0.2.9")]),
            ProxyInfo::Direct
        );
        assert_eq!(
            of("10.0.0.1", &[("x-forwarded-for", "192.0.2.9")]),
            client("192.0.2.9")
        );
        assert_eq!(
            of("::ffff:10.0.0.1", &[("x-real-ip", "192.0.2.9")]),
            client("192.0.2.9")
        );
        // A forged address from the client precedes the addresses that proxies have added, and is ignored.
        let forged = [("x-forwarded-for", "192.0.2.66, 192.0.2.9:4711,10.0.0.2")];
        assert_eq!(of("10.0.0.1", &forged), client("192.0.2.9"));
        assert_eq!(
            of("::1", &[("x-forwarded-for", "[2001:db8::1]:80")]),
            client("2001:db8::1")
        );
        assert_eq!(
            of("10.0.0.1", &[("x-forwarded-for", "nonsense, 10.0.0.2")]),
            client("10.0.0.2")
        );
        assert_eq!(of("10.0.0.1", &[]), ProxyInfo::Nat);
        assert_eq!(of("10.0.0.1", &[("x-forwarded-for", "unknown")]), ProxyInfo::Nat);
        assert_eq!(
            ProxyInfo::from_headers(&HeaderMap::new(), IpAddr::from([10, 0, 0, 1]), &[]),
            ProxyInfo::Unchecked
        );
    }
}
