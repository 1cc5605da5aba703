//! The DNS name of a service, or the reason why it has none.

use serde_json::{Value, json};

use crate::http::handler_output::HandlerOutput;
use crate::http::routes::{Call, Route, rows};
use domain::access::{Kind, Resource};
use domain::model::ServiceKey;
use domain::naming::DnsNameError;
use engine::error::Result;

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = rows! {
    Get "/v3/console/rnacos/services/dns" NamingRead Registry V3 name;
};

fn name(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service()?;
    let Some(dns) = &call.services.naming.dns else {
        return call.reply(json!({"reason": "off", "others": []}));
    };
    let reach = dns.dns_names(&service);
    let owner = match &reach.name {
        Err(DnsNameError::Taken(owner)) => Some(owner),
        _ => None,
    };
    let visible = call.rights().readable(Kind::Naming);
    let others = owner.into_iter().chain(&reach.rivals);
    let is_visible = |other: &&ServiceKey| visible.shows(&Resource::service(other));
    let others = others.filter(is_visible);
    call.reply(json!({
        "address": dns.settings.address,
        "name": reach.name.as_ref().ok(),
        "fullName": reach.full_name,
        "isShadowed": reach.shadowed_by.is_some(),
        "shadowedBy": reach.shadowed_by.iter().find(is_visible).map(other),
        "reason": reach.name.as_ref().err().map(reason),
        "others": others.map(other).collect::<Vec<_>>(),
    }))
}

fn reason(why: &DnsNameError) -> &'static str {
    match why {
        DnsNameError::Namespace => "namespace",
        DnsNameError::Characters => "characters",
        DnsNameError::Length => "length",
        DnsNameError::Reserved => "reserved",
        DnsNameError::Case => "case",
        DnsNameError::Taken(_) => "taken",
        DnsNameError::Unknown => "unknown",
    }
}

fn other(key: &ServiceKey) -> Value {
    json!({"namespaceId": key.namespace_id().as_public_str(), "groupName": key.group(), "name": key.name()})
}
