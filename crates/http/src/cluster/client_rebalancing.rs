//! `/v2/core/loader`, and its equivalent under `/v3/admin/core`: lists gRPC clients and moves them to other nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Map, Value, json};

use crate::dialect::Dialect;
use crate::form;
use crate::handler_output::HandlerOutput;
use crate::reply::{self, Reply};
use crate::routes::{Call, Route, route_table};
use engine::error::{Error, Result};
use rnacos_service::Services;
use rnacos_service::api_code::truncate_input;
use rnacos_service::cluster::member_load::{Node, NodeLoad};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get  "/v2/core/loader/current"                  Classic Operator      Nothing V1 list_local_clients;
    Get  "/v3/admin/core/loader/current"            Admin   Operator      Nothing V3 list_local_clients;
    Get  "/v2/core/loader/cluster"                  Classic Operator      Nothing V1 get_cluster_load;
    Get  "/v3/admin/core/loader/cluster"            Admin   Operator      Nothing V3 get_cluster_load;
    Get  "/v2/core/loader/reloadCurrent"            Classic OperatorWrite Nothing V1 shed_excess_clients;
    Post "/v3/admin/core/loader/reloadCurrent"      Admin   OperatorWrite Nothing V3 shed_excess_clients;
    Get  "/v2/core/loader/reloadClient"             Classic OperatorWrite Nothing V1 redirect_one_client;
    Post "/v3/admin/core/loader/reloadClient"       Admin   OperatorWrite Nothing V3 redirect_one_client;
    Get  "/v2/core/loader/smartReloadCluster"       Classic OperatorWrite Nothing V1 rebalance_clients;
    Post "/v3/admin/core/loader/smartReloadCluster" Admin   OperatorWrite Nothing V3 rebalance_clients;
};

/// Default load factor: clients are moved if a node's client count deviates from the average by more than this
/// fraction.
const DEFAULT_LOADER_FACTOR: f64 = 0.1;

/// The response to a successful request to move clients: a message in v2, empty in v3.
fn success_reply(dialect: Dialect, text: &'static str) -> Reply {
    match dialect {
        Dialect::V3 => dialect.success_reply(()),
        _ => reply::text(text),
    }
}

/// GET `/current`: all clients of this node by connection ID.
fn list_local_clients(call: Call<'_>) -> Result<HandlerOutput> {
    let mut clients = local_clients_json(call.services);
    if call.route.dialect == Dialect::V3 {
        for client in clients.values_mut() {
            // The maintainer client of Nacos expects all of these fields.
            let about = client.clone();
            if let Some(fields) = client.as_object_mut() {
                fields.insert("metaInfo".to_owned(), about);
                fields.insert("traced".to_owned(), false.into());
                fields.insert("abilityTable".to_owned(), json!({}));
            }
        }
    }
    call.reply(clients)
}

fn local_clients_json(services: &Services) -> Map<String, Value> {
    let clients = services.clients.list().into_iter().map(|client| {
        let labels: BTreeMap<_, _> = client.labels.into_iter().collect();
        let shown = json!({
            "connectionId": client.id,
            "clientIp": client.client_ip,
            "remoteIp": client.remote.ip().to_canonical().to_string(),
            "remotePort": client.remote.port(),
            "connectType": "GRPC",
            "version": client.version,
            "appName": client.app_name,
            "namespaceId": client.namespace,
            "createTime": client.registered_ms,
            "lastActiveTime": client.heard_ms,
            "labels": labels,
        });
        (client.id, shown)
    });
    clients.collect()
}

/// GET `/cluster`: the number of clients of each node.
fn get_cluster_load(call: Call<'_>) -> Result<HandlerOutput> {
    let services = Arc::clone(call.services);
    let is_v3 = call.route.dialect == Dialect::V3;
    call.reply_async(async move {
        let mut shown = cluster_load(
            &services.cluster.nodes().await,
            if is_v3 { node_load_json_v3 } else { node_load_json },
        );
        let threshold = overload_threshold(&shown);
        let threshold = if is_v3 {
            format!("{threshold:?}").into()
        } else {
            threshold.into()
        };
        shown.insert("threshold".to_owned(), threshold);
        Ok(shown)
    })
}

/// The load of a node in the API v2 format. Numbers are sent as strings, to match Nacos.
fn node_load_json(node: &Node, load: &NodeLoad) -> Value {
    json!({
        "address": node.address,
        "metric": {
            "sdkConCount": load.clients.to_string(),
            "conCount": load.clients.to_string(),
            "load": load.load.to_string(),
            "cpu": load.cpu.to_string(),
        },
    })
}

fn node_load_json_v3(node: &Node, load: &NodeLoad) -> Value {
    json!({
        "address": node.address,
        "sdkConCount": load.clients,
        "conCount": load.clients,
        "load": load.load.to_string(),
        "cpu": load.cpu.to_string(),
    })
}

fn cluster_load(nodes: &[Node], one: impl Fn(&Node, &NodeLoad) -> Value) -> Map<String, Value> {
    let loads = || nodes.iter().filter_map(|node| Some((node, node.load.as_ref()?)));
    let detail: Vec<_> = loads().map(|(node, load)| one(node, load)).collect();
    let counts = || loads().map(|(_, load)| load.clients);
    let answered = detail.len();
    let total = counts().sum::<usize>();
    let fields = [
        ("detail", json!(detail)),
        ("memberCount", json!(nodes.len())),
        ("metricsCount", json!(answered)),
        ("completed", json!(answered == nodes.len())),
        ("total", json!(total)),
        ("min", json!(counts().min().unwrap_or_default())),
        ("max", json!(counts().max().unwrap_or_default())),
        ("avg", json!(total / answered.max(1))),
    ];
    fields
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
}

/// Client count above which a node is overloaded, using the default load factor.
fn overload_threshold(shown: &Map<String, Value>) -> f64 {
    let average = shown.get("avg").and_then(Value::as_f64).unwrap_or_default();
    average * (1.0 + DEFAULT_LOADER_FACTOR)
}

/// `/reloadCurrent`: keeps `count` clients and asks the others to connect elsewhere.
fn shed_excess_clients(call: Call<'_>) -> Result<HandlerOutput> {
    let count = call.params.get("count").ok_or(Error::Missing {
        name: "count",
        kind: "Integer",
    })?;
    let count = form::parse_numeric_param(count, "java.lang.Integer")?;
    call.services
        .clients
        .redirect_excess_clients(count, call.params.get("redirectAddress"))?;
    Ok(HandlerOutput::Ready(success_reply(call.route.dialect, "success")))
}

/// `/reloadClient`: asks a client to connect elsewhere.
fn redirect_one_client(call: Call<'_>) -> Result<HandlerOutput> {
    let id = call.params.required("connectionId")?;
    // An unknown connection ID counts as success, as in the Java server.
    match call
        .services
        .clients
        .redirect_client(id, call.params.get("redirectAddress"))
    {
        Ok(()) | Err(Error::NotFound(_)) => {
            Ok(HandlerOutput::Ready(success_reply(call.route.dialect, "success")))
        }
        Err(error) => Err(error),
    }
}

/// `/smartReloadCluster`: moves clients from heavily loaded nodes to lightly loaded ones.
fn rebalance_clients(call: Call<'_>) -> Result<HandlerOutput> {
    let dialect = call.route.dialect;
    // The maintainer client of Nacos sends `loaderFactorStr`.
    let factor = call.params.first_present(&["loaderFactor", "loaderFactorStr"]);
    let factor = match factor.map(str::trim) {
        None | Some("") => DEFAULT_LOADER_FACTOR,
        Some(text) => match text.trim_end_matches(['f', 'F']).parse() {
            Ok(factor) if (0.0..=1.0).contains(&factor) => factor,
            _ => return Err(invalid_factor_error(dialect, text)),
        },
    };
    let services = Arc::clone(call.services);
    Ok(HandlerOutput::deferred(async move {
        let is_done = services.cluster.balance_clients(factor).await;
        Ok(success_reply(dialect, if is_done { "Ok" } else { "Fail" }))
    }))
}

fn invalid_factor_error(dialect: Dialect, text: &str) -> Error {
    match dialect {
        Dialect::V3 => Error::Invalid(format!(
            "Param 'loaderFactor' is illegal, it must be a number from 0 to 1: {}",
            truncate_input(text)
        )),
        _ => Error::Unreadable {
            kind: "float",
            text: text.to_owned(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unresponsive_node_is_counted_as_member_without_load() {
        let counts = [(1, Some(10)), (2, None), (3, Some(5))];
        let nodes = counts.map(|(id, clients)| Node::with_clients(id, clients));
        let shown = cluster_load(&nodes, |node, load| json!([node.address, load.clients]));
        let expected = json!({
            "detail": [["10.0.0.1:8848", 10], ["10.0.0.3:8848", 5]], "memberCount": 3, "metricsCount": 2, "completed": false,
            "total": 15, "min": 5, "max": 10, "avg": 7,
        });
        assert_eq!(Value::Object(shown), expected);
    }
}
