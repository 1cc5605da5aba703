//! Cache of the endpoints of clients that send heartbeats over HTTP, by client ID.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::naming::ServiceRegistry;
use domain::model::{Endpoint, ServiceKey};
use engine::clock;

/// Instance metadata keys for the ID of the client that sends the heartbeats, and for the name of the MCP server.
pub(super) const CLIENT_ID_METADATA_KEY: &str = "__nacos.ai.client__";
pub(super) const SERVER_NAME_METADATA_KEY: &str = "__nacos.ai.mcp.name__";

/// Interval at which the service registry is rescanned for client endpoints.
const RESCAN_INTERVAL_MS: u64 = 2_000;
/// Rescan interval for an unknown client, which may have just registered through another node.
const UNKNOWN_CLIENT_RESCAN_MS: u64 = 200;
/// The interval between registry scans is at least the last scan's duration multiplied by this factor.
const SCAN_INTERVAL_FACTOR: u32 = 50;

/// An MCP server endpoint that an HTTP client has registered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ClientEndpoint {
    pub(super) server: Box<str>,
    pub(super) service: ServiceKey,
    pub(super) endpoint: Endpoint,
}

/// The endpoints of each client, as of the last scan of the service registry.
#[derive(Debug, Default)]
pub(super) struct ClientEndpointCache(Mutex<EndpointScan>);

#[derive(Debug, Default)]
struct EndpointScan {
    /// Time and duration of the last scan.
    last_scan: Option<(Instant, Duration)>,
    by_client: HashMap<Box<str>, Vec<ClientEndpoint>>,
}

impl ClientEndpointCache {
    pub(super) fn endpoints(&self, registry: &ServiceRegistry, client: &str) -> Vec<ClientEndpoint> {
        let mut seen = self.0.lock();
        let pause = if seen.by_client.contains_key(client) {
            RESCAN_INTERVAL_MS
        } else {
            UNKNOWN_CLIENT_RESCAN_MS
        };
        let started = clock::now();
        let is_due = seen.last_scan.is_none_or(|(at, took)| {
            started.duration_since(at) >= Duration::from_millis(pause).max(took * SCAN_INTERVAL_FACTOR)
        });
        if is_due {
            seen.by_client = scan_endpoints(registry);
            seen.last_scan = Some((started, clock::now().duration_since(started)));
        }
        seen.by_client.get(client).cloned().unwrap_or_default()
    }

    /// Adds an endpoint that was just registered on this node, because its first heartbeat may arrive before the next
    /// scan.
    pub(super) fn add(&self, client: &str, place: ClientEndpoint) {
        let mut seen = self.0.lock();
        let places = seen.by_client.entry(client.into()).or_default();
        if !places.contains(&place) {
            places.push(place);
        }
    }

    pub(super) fn remove(&self, client: &str, place: &ClientEndpoint) {
        let mut seen = self.0.lock();
        if let Some(places) = seen.by_client.get_mut(client) {
            places.retain(|known| known != place);
        }
    }

    /// Evicts a client whose cached endpoints are stale.
    pub(super) fn evict(&self, client: &str) {
        let mut seen = self.0.lock();
        seen.by_client.remove(client);
    }
}

fn scan_endpoints(registry: &ServiceRegistry) -> HashMap<Box<str>, Vec<ClientEndpoint>> {
    let mut places: HashMap<Box<str>, Vec<ClientEndpoint>> = HashMap::new();
    registry.scan_all(|registry, service| {
        for (endpoint, seen) in registry.instances(service) {
            let metadata = &seen.instance.metadata;
            if let (Some(client), Some(server)) = (
                metadata.get(CLIENT_ID_METADATA_KEY),
                metadata.get(SERVER_NAME_METADATA_KEY),
            ) {
                let place = ClientEndpoint {
                    server: server.into(),
                    service: service.clone(),
                    endpoint: endpoint.clone(),
                };
                places.entry(client.into()).or_default().push(place);
            }
        }
    });
    places
}
