//! The proxy for outgoing requests, and the hosts that bypass it.

use std::net::IpAddr;

use super::{Secret, value_parsers};
use domain::model::Subnet;

/// The proxy for requests to identity providers and webhook receivers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proxy {
    /// The proxy URL, which may contain a password.
    pub url: Secret,
    /// Hosts that bypass the proxy; `None` if not configured.
    pub direct: Option<NoProxyHosts>,
}

/// A list in the form of the environment variable `NO_PROXY`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NoProxyHosts(Vec<(HostPattern, Option<u16>)>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum HostPattern {
    All,
    /// This domain, in lower case, and all its subdomains.
    Domain(String),
    Network(Subnet),
}

impl Proxy {
    /// Returns the proxy URL, unless this host bypasses the proxy. No name is resolved for the check.
    pub fn url_for_host(&self, host: &str, port: u16) -> Option<&str> {
        let host = host.trim_end_matches('.').to_ascii_lowercase();
        let address = host.parse::<IpAddr>().ok().map(|address| address.to_canonical());
        let mut entries = self.direct.iter().flat_map(|direct| &direct.0);
        let is_direct = entries.any(|(hosts, only_port)| {
            let has_host = match (hosts, address) {
                (HostPattern::All, _) => true,
                (HostPattern::Network(network), Some(address)) => network.contains(address),
                (HostPattern::Domain(domain), None) => host
                    .strip_suffix(domain)
                    .is_some_and(|rest| rest.is_empty() || rest.ends_with('.')),
                _ => false,
            };
            has_host && only_port.is_none_or(|only| only == port)
        });
        (!is_direct).then(|| self.url.expose())
    }
}

/// Parses names, addresses and networks, separated by commas or spaces.
pub(super) fn parse_no_proxy(text: &str) -> value_parsers::ParseResult<NoProxyHosts> {
    let entries = text.split([',', ' ']).filter(|text| !text.is_empty());
    let entries = entries.map(parse_no_proxy_entry).collect::<Option<_>>();
    let expected = "expected a comma-separated list of host names, IP addresses and CIDR ranges, such as example.com,10.0.0.0/8";
    entries.map(NoProxyHosts).ok_or_else(|| expected.to_owned())
}

fn parse_no_proxy_entry(text: &str) -> Option<(HostPattern, Option<u16>)> {
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) if !host.contains(':') || host.ends_with(']') => (host, Some(port.parse().ok()?)),
        _ => (text, None),
    };
    if host == "*" {
        return Some((HostPattern::All, port));
    }
    if let Ok(network) = host.trim_matches(['[', ']']).parse() {
        return Some((HostPattern::Network(network), port));
    }
    let domain = host.strip_prefix("*.").unwrap_or(host).trim_matches('.');
    let is_name = |sign: char| sign.is_ascii_alphanumeric() || matches!(sign, '.' | '-' | '_');
    (!domain.is_empty() && domain.chars().all(is_name))
        .then(|| (HostPattern::Domain(domain.to_ascii_lowercase()), port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listed_hosts_are_reached_directly() {
        let list = "Corp.test, .a.test,*.b.test,c.test:8443,10.0.0.0/8,fd00::/8,[::1]:80";
        let proxy = Proxy {
            url: Secret::new("http://proxy:3128".to_owned()),
            direct: Some(parse_no_proxy(list).unwrap()),
        };
        for direct in [
            "corp.test",
            "Login.CORP.test.",
            "a.test",
            "x.b.test",
            "10.1.2.3",
            "::ffff:10.0.0.1",
            "FD00:0::7",
            "::1",
        ] {
            assert_eq!(proxy.url_for_host(direct, 80), None, "{direct}");
        }
        for other in ["notcorp.test", "corp.test.example", "c.test", "11.0.0.1", "::2"] {
            assert_eq!(
                proxy.url_for_host(other, 80),
                Some("http://proxy:3128"),
                "{other}"
            );
        }
        assert_eq!(proxy.url_for_host("c.test", 8443), None);
        for wrong in ["http://a.test", "10.*", "10.0.0.0/33", "a;b", "."] {
            assert!(parse_no_proxy(wrong).is_err(), "{wrong}");
        }
    }
}
