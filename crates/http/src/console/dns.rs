//! The DNS name of a service, or the reason why it has none.

use std::net::SocketAddr;

use serde::Serialize;

use crate::extension_routes::extension_routes;
use crate::handler_output::HandlerOutput;
use crate::routes::Call;
use domain::access::{Kind, Resource};
use domain::api::services::ServiceKeyJson;
use domain::model::ServiceKey;
use domain::naming::DnsNameError;
use engine::error::Result;

extension_routes! {
    /// Returns the DNS name of a service, or the reason why it has none.
    Get "/v3/console/rnacos/services/dns" Console NamingRead Registry V3
        getServiceDnsName: get_dns_name(ServiceKey) -> ServiceDnsJson<'_>;
}

/// The DNS name of a service. If DNS is disabled, only the fields `reason` and `others` are present.
#[derive(Debug, Serialize, schemars::JsonSchema)]
struct ServiceDnsJson<'a> {
    #[serde(flatten)]
    names: Option<DnsNamesJson<'a>>,
    /// Why the service has no DNS name: `off`, `namespace`, `characters`, `length`, `reserved`, `case`,
    /// `taken` or `unknown`.
    reason: Option<&'static str>,
    /// Other services that map to the same DNS name.
    others: Vec<ServiceKeyJson>,
}

/// The DNS names of a service, and the DNS server that resolves them.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct DnsNamesJson<'a> {
    /// Address of the DNS server.
    address: SocketAddr,
    name: Option<&'a str>,
    full_name: Option<&'a str>,
    is_shadowed: bool,
    shadowed_by: Option<ServiceKeyJson>,
}

fn get_dns_name(call: Call<'_>, service: ServiceKey) -> Result<HandlerOutput> {
    let Some(dns) = &call.services.naming.dns else {
        return call.reply(ServiceDnsJson {
            names: None,
            reason: Some("off"),
            others: Vec::new(),
        });
    };
    let reach = dns.dns_names(&service);
    let owner = match &reach.name {
        Err(DnsNameError::Taken(owner)) => Some(owner),
        _ => None,
    };
    let visible = call.permissions().visibility_filter_or_empty(Kind::Naming);
    let others = owner.into_iter().chain(&reach.case_conflicts);
    let is_visible = |other: &&ServiceKey| visible.is_visible(&Resource::service(other));
    let others = others.filter(is_visible);
    call.reply(ServiceDnsJson {
        names: Some(DnsNamesJson {
            address: dns.settings.address,
            name: reach.name.as_deref().ok(),
            full_name: reach.full_name.as_deref(),
            is_shadowed: reach.shadowed_by.is_some(),
            shadowed_by: reach.shadowed_by.iter().find(is_visible).map(Into::into),
        }),
        reason: reach.name.as_ref().err().map(dns_name_error_reason),
        others: others.map(Into::into).collect(),
    })
}

fn dns_name_error_reason(reason: &DnsNameError) -> &'static str {
    match reason {
        DnsNameError::Namespace => "namespace",
        DnsNameError::Characters => "characters",
        DnsNameError::Length => "length",
        DnsNameError::Reserved => "reserved",
        DnsNameError::Case => "case",
        DnsNameError::Taken(_) => "taken",
        DnsNameError::Unknown => "unknown",
    }
}
