//! The callers and dependencies of a service, and the processes of applications.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::http::handler_output::HandlerOutput;
use crate::http::pages::page_v3;
use crate::http::routes::{Call, Route, rows};
use crate::service::clients::processes::Process;
use crate::service::dependencies::{Callers, ServiceDependencies};
use domain::access::{Kind, VisibilityFilter};
use domain::model::{ConfigKey, ServiceKey};
use domain::naming::ServiceCounts;
use engine::error::Result;

/// Maximum number of connections listed for processes that cannot be distinguished.
const CONNECTIONS_MAX: usize = 100;

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = rows! {
    Get "/v3/console/rnacos/services/neighbours" NamingRead Registry V3 neighbours;
    Get "/v3/console/rnacos/clients/processes"   Operator   Nothing  V3 all_processes;
};

fn neighbours(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service()?;
    let naming = call.visible(Kind::Naming, None)?;
    // A user who may not read any config still sees the services.
    let config = call
        .visible(Kind::Config, None)
        .unwrap_or_else(|_| VisibilityFilter::nothing());
    call.reply_searching(move |services| {
        let found = services.service_dependencies(&service, &naming, &config);
        Ok(dependencies_json(
            &tokio::runtime::Handle::current().block_on(found),
        ))
    })
}

fn dependencies_json(found: &ServiceDependencies) -> Value {
    json!({
        "callerCount": found.caller_count,
        "callers": found.callers.iter().map(callers).collect::<Vec<_>>(),
        "called": found.called.iter().map(called).collect::<Vec<_>>(),
        "configs": found.configs.iter().map(config).collect::<Vec<_>>(),
        "isCertain": found.is_certain,
        "silent": found.silent,
    })
}

fn callers(callers: &Callers) -> Value {
    json!({
        "services": callers.services.iter().map(service).collect::<Vec<_>>(),
        "application": callers.application,
        "sdk": callers.sdk,
        "count": callers.count,
        "addresses": callers.addresses,
        "configs": callers.configs.iter().map(config).collect::<Vec<_>>(),
    })
}

fn called((key, tally): &(ServiceKey, ServiceCounts)) -> Value {
    json!({
        "namespaceId": key.namespace_id().as_public_str(),
        "groupName": key.group(),
        "name": key.name(),
        "instances": tally.instances,
        "healthy": tally.serving,
    })
}

fn service(key: &ServiceKey) -> Value {
    json!({"namespaceId": key.namespace_id().as_public_str(), "groupName": key.group(), "name": key.name()})
}

fn config(key: &ConfigKey) -> Value {
    json!({"namespaceId": key.public_namespace(), "groupName": key.group(), "dataId": key.data_id()})
}

/// A page of the clients connected over gRPC to any node, grouped into processes. `part` is as for the client list.
/// With `id`, only the process that has this connection.
fn all_processes(call: Call<'_>) -> Result<HandlerOutput> {
    let text = |name| {
        call.params
            .get(name)
            .map(str::trim)
            .unwrap_or_default()
            .to_owned()
    };
    let (part, id, page) = (text("part"), text("id"), page_v3(&call.params)?);
    let services = Arc::clone(call.services);
    call.reply_later(async move {
        let (mut all, silent) = services.clients.processes(&part).await;
        if !id.is_empty() {
            all.retain(|process| process.connections.iter().any(|(_, client)| client.id == id));
        }
        let shown = all.iter().skip(page.offset()).take(page.size).map(process);
        Ok(json!({"silent": silent, "totalCount": all.len(), "processes": shown.collect::<Vec<_>>()}))
    })
}

fn process(process: &Process) -> Value {
    let connections = process.connections.iter().take(CONNECTIONS_MAX);
    json!({
        "ip": process.ip,
        "application": process.application,
        "sdk": process.sdk,
        "count": process.count,
        "begunMs": process.begun_ms,
        "connections": connections.map(|(node, client)| json!({"node": node, "client": client})).collect::<Vec<_>>(),
    })
}
