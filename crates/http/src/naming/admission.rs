//! Rejects naming requests early if an operator has restricted them, this node is still loading, or another node has
//! forwarded them to the wrong node.

use http::StatusCode;

use crate::request::Request;
use crate::routes::{Policy, Route, Verb};
use domain::model::ServiceKey;
use engine::error::{Error, Result};
use rnacos_service::Services;

/// User agent of other nodes in Nacos. Nodes of this server do not use HTTP among themselves, but some tools imitate a
/// Nacos node.
const NACOS_SERVER_USER_AGENT: &str = "Nacos-Server";

/// The status and message with which a naming request must be rejected, if an operator has restricted it or this node
/// is still loading and cannot serve reads. Writes are accepted while loading, because the node learns of instances
/// through registrations.
pub(crate) fn naming_rejection(
    services: &Services,
    request: &Request,
    route: &Route,
) -> Option<(StatusCode, String)> {
    let switches = services.naming.registry.switches();
    // Some reads are requested with methods other than GET.
    let reads = route.method == Verb::Get;
    if route.has(Policy::Unblockable) {
        return None;
    }
    if !switches.limited_url_map.is_empty() {
        let query = request
            .uri
            .query()
            .map(|query| format!("?{query}"))
            .unwrap_or_default();
        // A rule applies under every prefix, whichever it names.
        let prefixes = [
            "",
            "/nacos",
            services.node.trusted.context_path.as_deref().unwrap_or_default(),
        ];
        let targets = prefixes.map(|prefix| format!("{prefix}{}{query}", request.local_path()));
        let is_meant = |beginning: &str| targets.iter().any(|target| target.starts_with(beginning));
        let mut limited = switches.limited_url_map.iter();
        if let Some((_, status)) = limited.find(|(beginning, _)| is_meant(beginning)) {
            let status = StatusCode::from_u16(*status).unwrap_or(StatusCode::SERVICE_UNAVAILABLE);
            return Some((status, String::new()));
        }
    }
    let rejection = match switches.overridden_server_status {
        Some(status) if status.allows_request(reads) => None,
        Some(status) => {
            let text = format!("server is {} now, please try again later!", status.as_str());
            Some((StatusCode::SERVICE_UNAVAILABLE, text))
        }
        None if !reads => None,
        None if route.has(Policy::OwnReadiness) => None,
        None => {
            let error = services.naming.registry.check_readable().err()?;
            Some((StatusCode::SERVICE_UNAVAILABLE, error.to_string()))
        }
    };
    rejection.filter(|_| !has_nacos_server_user_agent(request))
}

fn has_nacos_server_user_agent(request: &Request) -> bool {
    request
        .client_version()
        .is_some_and(|agent| agent.starts_with(NACOS_SERVER_USER_AGENT))
}

/// Rejects a write that another node forwarded here although this node is not responsible for it. Forwarding it again
/// could cause a loop.
pub(super) fn check_no_forwarding_loop(
    services: &Services,
    request: &Request,
    service: &ServiceKey,
) -> Result<()> {
    if has_nacos_server_user_agent(request) && !services.naming.registry.is_responsible_for_service(service) {
        let from = request.peer.ip();
        return Err(Error::Invalid(format!(
            "receive invalid redirect request from peer {from}"
        )));
    }
    Ok(())
}
