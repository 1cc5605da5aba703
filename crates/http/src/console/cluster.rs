//! Cluster functions of the console: members, leadership, charts and connected clients.

use std::sync::Arc;

use serde::Serialize;

use crate::form::{self, Params};
use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use engine::error::{Error, Result};
use rnacos_service::clients::ConnectedClient;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get    "/v3/console/rnacos/members" Console Operator      Nothing V3 list_members;
    Delete "/v3/console/rnacos/members" Console OperatorWrite Nothing V3 remove_member;
    Post   "/v3/console/rnacos/leader"  Console OperatorWrite Nothing V3 transfer_leadership;
    Get    "/v3/console/rnacos/trends"  Console Operator      Nothing V3 get_load_trends;
    Get    "/v3/console/rnacos/clients" Console Operator      Nothing V3 list_clients;
    Get    "/v3/console/rnacos/clients/busiest" Console Operator Nothing V3 busiest_clients;
};

fn list_members(call: Call<'_>) -> Result<HandlerOutput> {
    let services = Arc::clone(call.services);
    call.reply_async(async move { Ok(services.cluster.members().await) })
}

fn node_id_param(params: &Params<'_>) -> Result<u64> {
    form::parse_numeric_param(params.required("node")?, "long")
}

fn remove_member(call: Call<'_>) -> Result<HandlerOutput> {
    let node = node_id_param(&call.params)?;
    let services = Arc::clone(call.services);
    call.await_and_reply_success(async move { services.cluster.remove_member(node).await }, true)
}

fn transfer_leadership(call: Call<'_>) -> Result<HandlerOutput> {
    let node = node_id_param(&call.params)?;
    let services = Arc::clone(call.services);
    call.await_and_reply_success(
        async move { services.cluster.transfer_leadership(node).await },
        true,
    )
}

/// Load of the nodes during the last hour, or with `range=day` during the last day.
fn get_load_trends(call: Call<'_>) -> Result<HandlerOutput> {
    let day = match call.params.get("range") {
        None | Some("" | "hour") => false,
        Some("day") => true,
        Some(other) => {
            return Err(Error::Invalid(format!(
                "invalid range '{other}': expected hour or day"
            )));
        }
    };
    let services = Arc::clone(call.services);
    call.reply_async(async move { Ok(services.cluster.cluster_load_history(day).await) })
}

/// The clients of all nodes.
#[derive(Debug, Serialize, schemars::JsonSchema)]
pub(super) struct ClusterClientsJson {
    /// IDs of the nodes that did not respond.
    silent: Vec<u64>,
    clients: Vec<ConnectionJson>,
}

/// A client, and the node to which it is connected.
#[derive(Debug, Serialize, schemars::JsonSchema)]
pub(super) struct ConnectionJson {
    pub(super) node: u64,
    pub(super) client: ConnectedClient,
}

/// Clients connected over gRPC to any node. With `part`, only those whose address, application, version or ID contains
/// that substring.
fn list_clients(call: Call<'_>) -> Result<HandlerOutput> {
    let part = call.params.get("part").map(str::trim).unwrap_or_default();
    let part = part.to_owned();
    let services = Arc::clone(call.services);
    call.reply_async(async move {
        let (clients, silent) = services.clients.cluster_clients(&part).await;
        let clients = clients
            .into_iter()
            .map(|(node, client)| ConnectionJson { node, client });
        Ok(ClusterClientsJson {
            silent,
            clients: clients.collect(),
        })
    })
}

/// Clients that caused the most load on any node in the last few minutes.
fn busiest_clients(call: Call<'_>) -> Result<HandlerOutput> {
    let services = Arc::clone(call.services);
    call.reply_async(async move { Ok(services.clients.cluster_busiest_clients().await) })
}
