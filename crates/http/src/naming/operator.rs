//! State of the registry and its switches: `/ns/operator`, also available as `/ns/ops`.

use std::sync::Arc;

use serde_json::{Value, json};

use super::params::{flag_with_aliases, instance_port};
use crate::form::Params;
use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use domain::model::{format_date_time, validate};
use engine::clock;
use engine::error::{Error, Result};
use rnacos_service::cluster::member_load::Node;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v1/ns/operator/metrics"       Classic Open          Registry V1Naming metrics [Unthrottled];
    Get "/v1/ns/ops/metrics"            Classic Open          Registry V1Naming metrics [Unthrottled];
    Get "/v2/ns/operator/metrics"       Classic Open          Nothing  V2       metrics [Unthrottled];
    Get "/v2/ns/ops/metrics"            Classic Open          Nothing  V2       metrics [Unthrottled];
    Get "/v3/admin/ns/ops/metrics"      Admin   Operator      Nothing  V3       metrics;
    Get "/v1/ns/operator/switches"      Classic Open          Registry V1Naming get_switches;
    Get "/v1/ns/ops/switches"           Classic Open          Registry V1Naming get_switches;
    Get "/v2/ns/operator/switches"      Classic Open          Nothing  V2       get_switches;
    Get "/v2/ns/ops/switches"           Classic Open          Nothing  V2       get_switches;
    Put "/v1/ns/operator/switches"      Classic OperatorWrite Registry V1Naming set_switch [Unblockable];
    Put "/v1/ns/ops/switches"           Classic OperatorWrite Registry V1Naming set_switch [Unblockable];
    Put "/v2/ns/operator/switches"      Classic OperatorWrite Nothing  V2       set_switch [Unblockable];
    Put "/v2/ns/ops/switches"           Classic OperatorWrite Nothing  V2       set_switch [Unblockable];
    Put "/v3/admin/ns/ops/switches"     Admin   OperatorWrite Nothing  V3       set_switch [Unblockable];
    Get "/v1/ns/operator/push/state"    Classic Operator      Registry V1Naming push_state [AnyMethod];
    Get "/v1/ns/ops/push/state"         Classic Operator      Registry V1Naming push_state [AnyMethod];
    Get "/v1/ns/operator/distro/client" Classic Operator      Registry V1Naming responsible_node;
    Get "/v1/ns/ops/distro/client"      Classic Operator      Registry V1Naming responsible_node;
    Get "/v2/ns/client/distro"          Classic Operator      Nothing  V2       responsible_node;
    Get "/v3/admin/ns/client/distro"    Admin   Operator      Nothing  V3       responsible_node;
    Put "/v1/ns/operator/log"           Classic OperatorWrite Registry V1Naming set_log_level;
    Put "/v1/ns/ops/log"                Classic OperatorWrite Registry V1Naming set_log_level;
    Get "/v1/ns/operator/servers"       Classic Operator      Registry V1Naming list_servers;
    Get "/v1/ns/ops/servers"            Classic Operator      Registry V1Naming list_servers;
};

/// GET `/metrics`: SDKs of 1.x use it to check the health of the server.
fn metrics(call: Call<'_>) -> Result<HandlerOutput> {
    if flag_with_aliases(&call.params, &["onlyStatus"]).unwrap_or(true) {
        return call.reply(json!({"status": call.services.naming.registry.status()}));
    }
    call.reply_blocking(|services| Ok(services.naming.subscribers.naming_metrics()))
}

/// GET `/switches`: returns the runtime switches of the naming module.
fn get_switches(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply(&**call.services.naming.registry.switches())
}

/// PUT `/switches`: sets a switch on all nodes, or only on this one (`debug=true`).
fn set_switch(call: Call<'_>) -> Result<HandlerOutput> {
    let entry = call.params.required("entry")?;
    let value = call.params.required("value")?;
    let entry = entry.to_owned();
    let value = value.to_owned();
    let here = flag_with_aliases(&call.params, &["debug"]).unwrap_or(false);
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.await_and_reply_success(
        async move {
            services
                .naming
                .registry
                .set_switch(&entry, &value, here, &caller)
                .await
        },
        "ok",
    )
}

/// GET `/push/state`: statistics of pushes since the start of this node or since the last reset.
fn push_state(call: Call<'_>) -> Result<HandlerOutput> {
    let flag = |name| flag_with_aliases(&call.params, &[name]).unwrap_or(false);
    let state = call.services.naming.subscribers.push_stats(flag("reset"));
    // Without pushes, the ratio is the integer 0 instead of 0.0, as in the Java server.
    let ratio = if state.total == 0 {
        json!(0)
    } else {
        json!(state.succeeded as f64 / state.total as f64)
    };
    let mut body = json!({
        "succeed": state.succeeded,
        "total": state.total,
        "ratio": ratio,
        "reset": flag("reset"),
    });
    if flag("detail") {
        let detail = json!({"avgPushCost": state.average_ms, "maxPushCost": state.longest_ms});
        if let Some(body) = body.as_object_mut() {
            body.insert("detail".to_owned(), detail);
        }
    }
    call.reply(body)
}

/// GET `/distro`, `/distro/client`: the node that is responsible for a client. All nodes return the same result. This
/// server assigns services to nodes, not clients, so other nodes may handle the client's writes. Any node forwards a
/// write to the responsible one.
fn responsible_node(call: Call<'_>) -> Result<HandlerOutput> {
    let client = client_address(&call.params)?;
    let services = Arc::clone(call.services);
    call.reply_async(async move {
        let address = services.responsible_server(&client).await;
        Ok(json!({"responsibleServer": address}))
    })
}

/// `ip:port` of an HTTP client.
fn client_address(params: &Params<'_>) -> Result<String> {
    let (ip, _) = (params.required("ip")?, params.required("port")?);
    let port = instance_port(params)?.ok_or(Error::missing_parameter("port"))?;
    if ip.trim().is_empty() {
        return Err(Error::missing_parameter("ip"));
    }
    validate::ip(ip.trim()).map_err(|invalid| Error::Illegal(invalid.to_string()))?;
    Ok(format!("{}:{port}", ip.trim()))
}

/// GET `/servers`: the nodes in the format of Nacos 1.2, with additional fields of earlier versions (from
/// `servePort` on). With `healthy=true`, only responsive nodes.
fn list_servers(call: Call<'_>) -> Result<HandlerOutput> {
    let healthy = flag_with_aliases(&call.params, &["healthy"]).unwrap_or(false);
    let services = Arc::clone(call.services);
    call.reply_async(async move {
        let nodes = services.cluster.nodes().await;
        let shown = nodes.iter().filter(|node| node.load.is_some() || !healthy);
        let now_ms = clock::wall_ms();
        let shown: Vec<_> = shown.map(|node| server_json(node, now_ms)).collect();
        Ok(json!({ "servers": shown }))
    })
}

/// Renders a node as JSON. The C++ SDK rejects the list if either timestamp is missing. Both are the time of the last
/// contact, or 0 for an unresponsive node.
fn server_json(node: &Node, now_ms: i64) -> Value {
    let (ip, port) = node.address.rsplit_once(':').unwrap_or((&node.address, ""));
    let port: u16 = port.parse().unwrap_or_default();
    let alive = node.load.is_some();
    let heard_ms = if alive { now_ms } else { 0 };
    json!({
        "ip": ip,
        "port": port,
        "address": node.address,
        "state": if alive { "UP" } else { "DOWN" },
        "extendInfo": {},
        "failAccessCnt": 0,
        "servePort": port,
        "site": "unknown",
        "weight": 1,
        "adWeight": 0,
        "alive": alive,
        "key": node.address,
        "lastRefTime": heard_ms,
        "lastRefTimeStr": format_date_time(heard_ms),
    })
}

/// PUT `/log`: sets the level of a logger. An unknown logger is ignored, as in Nacos.
fn set_log_level(call: Call<'_>) -> Result<HandlerOutput> {
    let name = call.params.required("logName")?;
    let level = call.params.required("logLevel")?;
    if let Err(reason) = engine::telemetry::set_level(name, level) {
        tracing::warn!(reason, "failed to change the log level");
    }
    call.reply_success("ok")
}
