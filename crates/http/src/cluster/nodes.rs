//! `/v3/admin/core`, `/v1/core`, `/v2/core`, `/v3/console/core`: nodes and the state of the server.

use std::sync::Arc;

use http::StatusCode;
use serde_json::{Value, json};

use super::health::{liveness, readiness};
use crate::handler_output::HandlerOutput;
use crate::reply::{self, JSON, Reply, with_result_code};
use crate::routes::{Call, Route, route_table};
use domain::model::address;
use engine::error::{Error, Result};
use rnacos_service::Services;
use rnacos_service::api_code::truncate_input;
use rnacos_service::cluster::member_load::Node;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v1/core/cluster/self"              Classic Operator Nothing V1Core local_node;
    Get "/v2/core/cluster/node/self"         Classic Operator Nothing V2     local_node;
    Get "/v3/admin/core/cluster/node/self"   Admin   Operator Nothing V3     local_node;
    Get "/v1/core/cluster/nodes"             Classic Operator Nothing V1Core list_nodes;
    Get "/v2/core/cluster/node/list"         Classic Operator Nothing V2     list_nodes;
    Get "/v3/admin/core/cluster/node/list"   Admin   Operator Nothing V3     list_nodes;
    Get "/v3/console/core/cluster/nodes"     Console Operator Nothing V3     list_nodes;
    Get "/v1/core/cluster/simple/nodes"      Classic Operator Nothing V1Core list_addresses;
    Get "/v1/core/cluster/health"            Classic Operator Nothing V1Core health [InitScripts];
    Get "/v2/core/cluster/node/self/health"  Classic Operator Nothing V2     health [InitScripts];
    Get "/v1/core/ops/idInfo"                Classic Operator Nothing V1Core id_generators_by_name;
    Get "/v2/core/ops/ids"                   Classic Operator Nothing V2Core list_id_generators;
    Get "/v3/admin/core/ops/ids"             Admin   Operator Nothing V3     list_id_generators;
    Get "/v3/admin/core/state"               Admin   Open     Nothing V3     get_server_state;
    Get "/v3/admin/core/state/liveness"      Admin   Open     Nothing V3     liveness [Liveness];
    Get "/v3/admin/core/state/readiness"     Admin   Open     Nothing V3     readiness [Readiness];
    Get "/v3/admin/core/ops/readiness"       Admin   Open     Nothing V3     readiness [Readiness];
    Get "/v3/admin/core/plugin/list"         Admin   Operator Nothing V3     list_plugins;
    Get "/v3/console/server/state"           Console Open     Nothing V3     console_server_state [BeforeLogin];
    Get "/v3/console/health/liveness"        Console Open     Nothing V3     liveness [Liveness];
    Get "/v3/console/health/readiness"       Console Open     Nothing V3     readiness [Readiness];
};

/// A node in the Nacos format (`Member`). Tools read its address, state and version. Raft groups are omitted, because
/// this server has no named Raft groups.
fn node_json(node: &Node) -> Value {
    let (ip, port) = node.address.rsplit_once(':').unwrap_or((&node.address, ""));
    let port: u16 = port.parse().unwrap_or_default();
    json!({
        "ip": ip,
        "port": port,
        "state": state_name(node),
        "extendInfo": {
            "nodeId": node.id,
            "version": env!("CARGO_PKG_VERSION"),
            "supportGrayModel": true,
        },
        "address": node.address,
        "failAccessCnt": 0,
        "abilities": {"remoteAbility": {"supportRemoteConnection": true, "grpcReportEnabled": true}},
        "grpcReportEnabled": true,
    })
}

fn state_name(node: &Node) -> &'static str {
    if node.load.is_some() { "UP" } else { "DOWN" }
}

async fn all_nodes_and_local_node(services: &Services) -> Result<(Vec<Node>, Node)> {
    let nodes = services.cluster.nodes().await;
    let address = services.node.address();
    let own = nodes
        .iter()
        .find(|node| address::same_host_and_port(&node.address, &address))
        .cloned();
    let own =
        own.ok_or_else(|| Error::Internal(format!("node {address} is missing from its own member list")))?;
    Ok((nodes, own))
}

fn local_node(call: Call<'_>) -> Result<HandlerOutput> {
    let services = Arc::clone(call.services);
    call.reply_async(async move {
        let (_, own) = all_nodes_and_local_node(&services).await?;
        Ok(node_json(&own))
    })
}

/// Filter by address prefix (`address`; `keyword` in v1 and consoles) and by `state`.
fn node_filter(call: &Call<'_>) -> std::result::Result<impl Fn(&&Node) -> bool + Send + 'static, Box<Reply>> {
    const STATES: &[&str] = &["STARTING", "UP", "SUSPICIOUS", "DOWN", "ISOLATION"];
    let beginning = call
        .params
        .first_present(&["address", "keyword"])
        .unwrap_or_default()
        .to_owned();
    let state = call.params.get("state").unwrap_or_default().to_ascii_uppercase();
    if !state.is_empty() && !STATES.contains(&state.as_str()) {
        let asked = call.params.get("state").unwrap_or_default();
        let text = format!("Illegal state: {}", truncate_input(asked));
        return Err(Box::new(with_result_code(
            StatusCode::BAD_REQUEST,
            23_000,
            "illegal state",
            text,
        )));
    }
    Ok(move |node: &&Node| {
        node.address.starts_with(&beginning) && (state.is_empty() || state == state_name(node))
    })
}

/// Lists the plugins. This server has none.
fn list_plugins(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply(Vec::<()>::new())
}

fn list_nodes(call: Call<'_>) -> Result<HandlerOutput> {
    let wanted = match node_filter(&call) {
        Ok(wanted) => wanted,
        Err(rejection) => return Ok(HandlerOutput::Ready(*rejection)),
    };
    let services = Arc::clone(call.services);
    call.reply_async(async move {
        let (nodes, _) = all_nodes_and_local_node(&services).await?;
        Ok(nodes.iter().filter(wanted).map(node_json).collect::<Vec<_>>())
    })
}

fn list_addresses(call: Call<'_>) -> Result<HandlerOutput> {
    let services = Arc::clone(call.services);
    call.reply_async(async move {
        let (nodes, _) = all_nodes_and_local_node(&services).await?;
        Ok(nodes.into_iter().map(|node| node.address).collect::<Vec<_>>())
    })
}

fn health(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply("UP")
}

/// The highest config ID and history row ID. Each ID is derived from the Raft log entry that created the item.
fn highest_config_and_history_ids(call: &Call<'_>) -> Vec<(&'static str, Value)> {
    let (id, worker) = call.services.cluster.max_config_id();
    let info = json!({"currentId": id, "workerId": worker});
    ["config-info-id", "config-history-id"]
        .map(|name| (name, info.clone()))
        .into()
}

fn list_id_generators(call: Call<'_>) -> Result<HandlerOutput> {
    let all = highest_config_and_history_ids(&call).into_iter();
    let all = all.map(|(name, info)| json!({"resource": name, "info": info}));
    call.reply(all.collect::<Vec<_>>())
}

fn id_generators_by_name(call: Call<'_>) -> Result<HandlerOutput> {
    let all = highest_config_and_history_ids(&call).into_iter();
    let all = all.map(|(name, info)| (name.to_owned(), info));
    call.reply(all.collect::<serde_json::Map<_, _>>())
}

fn get_server_state(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply(call.services.server_state())
}

/// The server state for consoles. As in Nacos, the response does not have the usual envelope.
fn console_server_state(call: Call<'_>) -> Result<HandlerOutput> {
    let mut state = call.services.server_state();
    // Nacos 3.2 consoles expect the `ai_hub_enabled` field.
    state.insert("ai_hub_enabled".to_owned(), "false".into());
    Ok(HandlerOutput::Ready(reply::json(JSON, &state)))
}
