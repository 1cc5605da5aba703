//! The callers and dependencies of a service, and the client processes connected to the cluster.

use serde::Serialize;

use super::cluster::{ClientFilterParams, ConnectionJson};
use crate::extension_routes::{Context, extension_routes, parameters};
use crate::handler_output::HandlerOutput;
use crate::routes::Call;
use domain::access::{Kind, VisibilityFilter};
use domain::api::services::{CalledServiceJson, CallersJson, DependenciesJson};
use domain::model::{NamespaceId, PageRequest, ServiceKey};
use engine::error::Result;
use rnacos_service::clients::processes::ClientProcess;
use rnacos_service::service_graph::{CalledService, CallerGroup, ServiceDependencies};

/// Maximum number of connections listed for a group of client processes that the server cannot tell apart.
const CONNECTIONS_MAX: usize = 100;

extension_routes! {
    /// Returns the callers and dependencies of a service.
    Get "/v3/console/rnacos/services/neighbours" Console NamingRead Registry V3
        getServiceDependencies: service_dependencies(ServiceKey) -> DependenciesJson;

    /// Lists the gRPC connections of all nodes, grouped by process.
    Get "/v3/console/rnacos/clients/processes" Console Operator Nothing V3
        listClientProcesses: async list_processes(ProcessListParams) -> ProcessPageJson;
}

parameters! {
    struct ProcessListParams {
        ..filter: ClientFilterParams,
        ..page: PageRequest,
        /// Returns only the client process that owns the connection with this ID.
        Optional id "id": String,
    }
}

fn service_dependencies(call: Call<'_>, service: ServiceKey) -> Result<HandlerOutput> {
    let naming = call.visibility_filter(Kind::Naming, None)?;
    // A user without read permission for any config still sees the service dependencies.
    let config = call
        .visibility_filter(Kind::Config, None)
        .unwrap_or_else(|_| VisibilityFilter::deny_all());
    call.reply_expensive_read(move |services| {
        let found = services.service_dependencies(&service, &naming, &config);
        Ok(dependencies_json(
            tokio::runtime::Handle::current().block_on(found),
        ))
    })
}

fn dependencies_json(found: ServiceDependencies) -> DependenciesJson {
    DependenciesJson {
        caller_count: found.caller_count,
        callers: found.callers.into_iter().map(callers_json).collect(),
        called: found.called.iter().map(called_service_json).collect(),
        configs: found.configs.iter().map(Into::into).collect(),
        is_certain: found.is_certain,
        silent: found.unresponsive_nodes,
    }
}

fn callers_json(callers: CallerGroup) -> CallersJson {
    CallersJson {
        namespace_id: callers.child_namespace,
        services: callers.services.iter().map(Into::into).collect(),
        application: callers.application,
        sdk: callers.sdk,
        count: callers.count,
        addresses: callers.addresses,
        configs: callers.configs.iter().map(Into::into).collect(),
    }
}

fn called_service_json(called: &CalledService) -> CalledServiceJson {
    CalledServiceJson {
        key: (&called.service).into(),
        source: called.source.as_ref().map(NamespaceId::to_string),
        instances: called.counts.instances,
        healthy: called.counts.serving,
    }
}

/// A page of client processes.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct ProcessPageJson {
    /// IDs of the nodes that did not respond.
    silent: Vec<u64>,
    total_count: usize,
    processes: Vec<ProcessJson>,
}

/// A client process with its connections.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct ProcessJson {
    ip: String,
    application: String,
    sdk: String,
    count: usize,
    begun_ms: i64,
    connections: Vec<ConnectionJson>,
}

async fn list_processes(
    Context { services, .. }: Context,
    params: ProcessListParams,
) -> Result<ProcessPageJson> {
    let (mut all, silent) = services.clients.processes(params.filter.part.trim()).await;
    let id = params.id.trim();
    if !id.is_empty() {
        all.retain(|process| process.connections.iter().any(|(_, client)| client.id == id));
    }
    let total_count = all.len();
    let shown = all.into_iter().skip(params.page.offset()).take(params.page.size);
    Ok(ProcessPageJson {
        silent,
        total_count,
        processes: shown.map(process_json).collect(),
    })
}

fn process_json(process: ClientProcess) -> ProcessJson {
    let connections = process.connections.into_iter().take(CONNECTIONS_MAX);
    ProcessJson {
        ip: process.ip,
        application: process.application,
        sdk: process.sdk,
        count: process.count,
        begun_ms: process.begun_ms,
        connections: connections
            .map(|(node, client)| ConnectionJson { node, client })
            .collect(),
    }
}
