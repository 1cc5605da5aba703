//! Finds the Nacos properties that protect a server, and that cannot be converted: TLS and listen addresses.

use std::net::IpAddr;

use super::super::properties::Properties;
use crate::Sources;
use crate::value_parsers::{is_false, is_true};

/// A protection of Nacos, and the settings that give it to this server.
struct Protection {
    /// Alternative names of the property.
    names: &'static [&'static str],
    is_on: fn(&str) -> bool,
    /// A property that must be `true` for this one to have an effect.
    switch: Option<&'static str>,
    /// What the property does, as the predicate of a sentence.
    effect: &'static str,
    /// Any of these settings counts as the operator's decision, whatever its value.
    replacements: &'static [&'static str],
}

const GRPC_TLS: &str = "nacos.remote.server.rpc.tls.enableTls";
const HTTP_TLS: &str = "server.ssl.enabled";
const HTTP_KEYS: &[&str] = &[
    "server.ssl.key-store",
    "server.ssl.certificate",
    "server.ssl.bundle",
];
const HTTP_CERTIFICATES: &[&str] = &["RNACOS_HTTP_TLS_CERT_FILE", "RNACOS_GRPC_TLS_CERT_FILE"];

const PROTECTIONS: &[Protection] = &[
    Protection {
        names: &[GRPC_TLS],
        is_on: is_true,
        switch: None,
        effect: "enables TLS for gRPC",
        replacements: &["RNACOS_GRPC_TLS_CERT_FILE"],
    },
    Protection {
        names: &["nacos.remote.server.rpc.tls.compatibility"],
        is_on: is_false,
        switch: Some(GRPC_TLS),
        effect: "rejects gRPC without TLS",
        replacements: &["RNACOS_GRPC_TLS_REQUIRED"],
    },
    Protection {
        names: &["nacos.remote.server.rpc.tls.mutualAuthEnable"],
        is_on: is_true,
        switch: Some(GRPC_TLS),
        effect: "requires client certificates",
        replacements: &["RNACOS_TLS_CLIENT_CA_FILE"],
    },
    Protection {
        names: &["nacos.remote.peer.rpc.tls.enableTls"],
        is_on: is_true,
        switch: None,
        effect: "enables TLS between the nodes",
        replacements: &["RNACOS_PEER_TLS"],
    },
    Protection {
        names: &["server.address"],
        is_on: is_specific_address,
        switch: None,
        effect: "limits the listen address",
        replacements: &["RNACOS_SDK_HOST"],
    },
    Protection {
        names: &["nacos.remote.grpc.listen.ip"],
        is_on: is_specific_address,
        switch: None,
        effect: "limits the listen address of gRPC",
        replacements: &["RNACOS_SDK_HOST"],
    },
    Protection {
        names: &["nacos.console.address"],
        is_on: is_specific_address,
        switch: None,
        effect: "limits the listen address of the console",
        replacements: &["RNACOS_CONSOLE_HOST", "RNACOS_SDK_HOST"],
    },
];

/// These apply only if the HTTP port of Nacos has TLS.
const HTTP_TLS_PROTECTIONS: &[Protection] = &[
    Protection {
        names: &[HTTP_TLS, HTTP_KEYS[0], HTTP_KEYS[1], HTTP_KEYS[2]],
        is_on: |_| true,
        switch: None,
        effect: "enables TLS for HTTP",
        replacements: HTTP_CERTIFICATES,
    },
    Protection {
        names: &[HTTP_TLS, HTTP_KEYS[0], HTTP_KEYS[1], HTTP_KEYS[2]],
        is_on: |_| true,
        switch: None,
        effect: "rejects HTTP without TLS",
        replacements: &["RNACOS_HTTP_TLS_REQUIRED"],
    },
    Protection {
        names: &["server.ssl.client-auth"],
        is_on: |text| text.eq_ignore_ascii_case("need"),
        switch: None,
        effect: "requires client certificates",
        replacements: &["RNACOS_TLS_CLIENT_CA_FILE"],
    },
];

fn is_specific_address(text: &str) -> bool {
    let address = text.trim_matches(['[', ']']).parse::<IpAddr>();
    !address.is_ok_and(|address| address.is_unspecified())
}

/// Returns a sentence for each protection that Nacos had and this server lacks.
pub(super) fn find_dropped(sources: &Sources, nacos: &Properties) -> Vec<String> {
    // Spring enables TLS as soon as it has a key.
    let has_http_tls = match nacos.get(&[HTTP_TLS]) {
        Some(switch) => is_true(&switch.value),
        None => nacos.get(HTTP_KEYS).is_some(),
    };
    let protections = PROTECTIONS
        .iter()
        .chain(HTTP_TLS_PROTECTIONS.iter().filter(|_| has_http_tls));
    let mut dropped = Vec::new();
    for protection in protections {
        let is_switched_on = |name| nacos.get(&[name]).is_some_and(|switch| is_true(&switch.value));
        if let Some(property) = nacos.get(protection.names)
            && (protection.is_on)(&property.value)
            && protection.switch.is_none_or(is_switched_on)
            && !protection.replacements.iter().any(|name| sources.is_set(name))
        {
            dropped.push(format!(
                "{} {} in Nacos, but has no effect here: set {}, or remove the property",
                property.origin, protection.effect, protection.replacements[0]
            ));
        }
    }
    dropped
}
