//! Queries clients for their cached configs (`ClientConfigMetricRequest`).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use proto::json_weight;
use proto::nacos::config::{ClientConfigMetricRequest, ClientConfigMetricResponse, MetricsKey};
use serde_json::Value;

use super::connection::{Client, Connections};
use domain::model::address;
use rnacos_service::clients::ClientMetricsRequest;

/// Timeout for the client's response. It must be shorter than the timeout of the peer that requested the client
/// metrics.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum number of clients queried per address. Behind NAT there may be thousands.
const CLIENTS_MAX: usize = 100;
/// Maximum total size of the responses. Additional responses are omitted.
const RESPONSES_BYTES_MAX: usize = 4 << 20;

/// The client caches that are queried: configs in memory, and configs in snapshot files.
const CLIENT_CACHE_KINDS: [&str; 2] = ["cacheData", "snapshotData"];

impl Client {
    /// Returns whether this is a config connection from the given address. SDKs also open naming connections, which
    /// have the label `module=naming`.
    fn is_config_client_with_ip(&self, ip: &str) -> bool {
        let is_there = address::same_host(&self.setup.client_ip, ip)
            || address::parse_ip(ip) == Some(self.remote.ip().to_canonical());
        is_there && self.setup.label("module").is_none_or(|module| module != "naming")
    }

    async fn query_config_metrics(&self, asked: &ClientMetricsRequest) -> Option<Vec<u8>> {
        let keys = asked.keys.iter();
        let asked = keys.flat_map(|key| {
            CLIENT_CACHE_KINDS.map(|kind| MetricsKey {
                kind: kind.into(),
                key: key.as_str().into(),
            })
        });
        let asked = asked.collect();
        let response = self.send_request(RESPONSE_TIMEOUT, |id| ClientConfigMetricRequest {
            request_id: Some(id),
            metrics_keys: asked,
            ..ClientConfigMetricRequest::default()
        });
        // A client that does not respond or does not support the request is omitted.
        response.await.ok().map(Vec::from)
    }
}

/// The responses of all clients at an address, keyed by the name that each client reports (usually a random ID).
pub(super) async fn collect_config_metrics(
    clients: &Connections,
    asked: &ClientMetricsRequest,
) -> BTreeMap<String, Value> {
    let mut metered = clients.clients();
    metered.retain(|client| client.is_config_client_with_ip(&asked.ip));
    metered.truncate(CLIENTS_MAX);
    let asked = Arc::new(asked.clone());
    let responses: Vec<_> = metered
        .into_iter()
        .map(|client| {
            let asked = Arc::clone(&asked);
            clients
                .shutdown_signal()
                .spawn(async move { client.query_config_metrics(&asked).await })
        })
        .collect();
    let mut all = BTreeMap::new();
    let mut bytes = 0;
    let mut weight = 0;
    for answer in responses {
        let Some(answer) = answer.await.ok().flatten() else {
            continue;
        };
        bytes += answer.len();
        weight += json_weight::weigh(&answer);
        if bytes > RESPONSES_BYTES_MAX || weight > json_weight::WEIGHT_MAX {
            break;
        }
        let Ok(response) = proto::nacos::read::<ClientConfigMetricResponse<'_>>(&answer) else {
            continue;
        };
        let response = response.metrics.into_iter();
        all.extend(response.map(|(name, value)| (name.into_owned(), value)));
    }
    all
}
