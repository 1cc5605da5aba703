//! Settings of the DNS port.

use std::net::SocketAddr;

use super::{Network, Sources, value_parsers};
use crate::definitions::{
    RNACOS_DNS_HOST, RNACOS_DNS_NAMESPACES, RNACOS_DNS_PORT, RNACOS_DNS_SUFFIX, RNACOS_DNS_TTL,
};
use domain::model::NamespaceId;
use domain::model::dns::{self, Namespaces};

/// Maximum length of the DNS domain suffix. The rest of a DNS name is needed for service names and addresses.
const DNS_SUFFIX_LENGTH_MAX: usize = 100;

/// Settings of the DNS server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dns {
    /// Listen address, for UDP and TCP.
    pub address: SocketAddr,
    /// The namespaces whose services have DNS names.
    pub namespaces: Namespaces,
    /// TTL of responses, in seconds.
    pub ttl_s: u32,
    /// Name of the zone, in lower case and without leading or trailing dots.
    pub suffix: String,
}

/// Reads the DNS settings; `None` if there is no DNS port.
pub(super) fn read(sources: &mut Sources, network: &Network) -> Option<Dns> {
    let port = sources.read(&RNACOS_DNS_PORT);
    let host = sources.read(&RNACOS_DNS_HOST);
    let namespaces = sources.read_optional(&RNACOS_DNS_NAMESPACES);
    let ttl_s = sources.read(&RNACOS_DNS_TTL);
    let suffix = sources.read(&RNACOS_DNS_SUFFIX);
    if port == 0 {
        let others = [
            RNACOS_DNS_HOST.name,
            RNACOS_DNS_NAMESPACES.name,
            RNACOS_DNS_TTL.name,
            RNACOS_DNS_SUFFIX.name,
        ];
        let given = others.into_iter().find(|name| sources.is_set(name));
        if let Some(name) = given.filter(|_| !sources.is_set(RNACOS_DNS_PORT.name)) {
            sources.warn(format!("{name} has no effect: set RNACOS_DNS_PORT to enable DNS"));
        }
        return None;
    }
    if [network.http_port, network.grpc_port].contains(&port) {
        sources.report_error(
            RNACOS_DNS_PORT.name,
            "the DNS port must differ from the HTTP and gRPC ports",
        );
    }
    if !sources.is_set(RNACOS_DNS_NAMESPACES.name) {
        sources.report_error(
            RNACOS_DNS_NAMESPACES.name,
            "DNS has no logins, so RNACOS_DNS_PORT needs the namespaces that anyone may look up: set this to a list, \
             such as public",
        );
    }
    Some(Dns {
        address: SocketAddr::new(host, port),
        namespaces: namespaces?,
        ttl_s: u32::try_from(ttl_s).unwrap_or(u32::MAX),
        suffix,
    })
}

pub(super) fn parse_dns_namespaces(text: &str) -> value_parsers::ParseResult<Namespaces> {
    if text == "*" {
        return Ok(Namespaces::All);
    }
    let id = |id: &str| {
        if dns::has_valid_labels(id) && !id.contains('.') {
            Ok(NamespaceId::new(id))
        } else {
            Err("expected `*` or namespace IDs such as public,dev, each with at most 63 letters, digits, `-` and `_`"
            .to_owned())
        }
    };
    let ids = text.split(',').map(str::trim).map(id);
    ids.collect::<Result<_, _>>().map(Namespaces::Only)
}

pub(super) fn parse_dns_suffix(text: &str) -> value_parsers::ParseResult<String> {
    let name = text.strip_prefix('.').unwrap_or(text);
    let name = name.strip_suffix('.').unwrap_or(name);
    if name.len() > DNS_SUFFIX_LENGTH_MAX || !dns::has_valid_labels(name) {
        return Err(format!(
            "expected a domain of at most {DNS_SUFFIX_LENGTH_MAX} characters, such as nacos or services.example.com"
        ));
    }
    Ok(name.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::Settings;
    use super::*;

    fn dns_settings_with_value(name: &str, text: &str) -> Option<Dns> {
        let mut given = BTreeMap::from([("RNACOS_DNS_PORT", "5353"), ("RNACOS_DNS_NAMESPACES", "public")]);
        given.insert(name, text);
        Settings::with(&Vec::from_iter(given)).ok()?.dns
    }

    #[test]
    fn dns_port_needs_namespaces() {
        let errors = Settings::with(&[("RNACOS_DNS_PORT", "5353")]).unwrap_err();
        assert!(errors.to_string().contains("RNACOS_DNS_NAMESPACES"), "{errors}");
    }

    #[test]
    fn dns_is_disabled_by_default_and_binds_loopback_if_enabled() {
        assert_eq!(Settings::with(&[]).unwrap().dns, None);
        let expected = Dns {
            address: "127.0.0.1:5353".parse().unwrap(),
            namespaces: Namespaces::Only(vec![NamespaceId::default()]),
            ttl_s: 5,
            suffix: "nacos".to_owned(),
        };
        assert_eq!(
            dns_settings_with_value("RNACOS_SDK_HOST", "0.0.0.0"),
            Some(expected)
        );
    }

    #[test]
    fn invalid_dns_values_are_rejected() {
        assert_eq!(
            dns_settings_with_value("RNACOS_DNS_SUFFIX", ".Svc.Example.")
                .unwrap()
                .suffix,
            "svc.example"
        );
        let named = Namespaces::Only(vec![NamespaceId::default(), NamespaceId::new("Dev")]);
        assert_eq!(
            dns_settings_with_value("RNACOS_DNS_NAMESPACES", "public, Dev")
                .unwrap()
                .namespaces,
            named
        );
        assert_eq!(
            dns_settings_with_value("RNACOS_DNS_NAMESPACES", "*")
                .unwrap()
                .namespaces,
            Namespaces::All
        );
        for (name, text) in [
            ("RNACOS_DNS_SUFFIX", "."),
            ("RNACOS_DNS_SUFFIX", "a..b"),
            ("RNACOS_DNS_SUFFIX", &"a.".repeat(60)),
            ("RNACOS_DNS_NAMESPACES", "dev,"),
            ("RNACOS_DNS_NAMESPACES", "dev,*"),
            ("RNACOS_DNS_NAMESPACES", "a.b"),
            ("RNACOS_DNS_TTL", "3601"),
            ("RNACOS_HTTP_PORT", "5353"),
        ] {
            assert_eq!(dns_settings_with_value(name, text), None, "{name}={text}");
        }
    }
}
