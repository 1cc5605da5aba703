//! Asks clients to move to another node while this one is impaired, or cannot decrypt the secrets of their configs.
//!
//! A 503 does not make an SDK switch nodes, and closing the connection would remove the instances of a client that
//! knows only this node.

use std::sync::Arc;
use std::time::Duration;

use super::connection::Client;
use super::gateway::Gateway;
use super::redirect::redirect_in_batches;
use engine::clock;
use rnacos_service::base::readiness::duties::Impairment;
use rnacos_service::base::readiness::move_requests::{
    JAVA_CONFIG_CONNECTION_AGE, MoveRequests, URGENT_CONNECTION_AGE,
};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The Python SDK is not asked to leave a connection that is younger than this, in milliseconds. It may have queued a
/// second reconnect, which it drops if the new connection works. That reconnect could cancel a listen request, after
/// which the SDK never listens again. It moves no sooner than after 5 s anyway.
const PYTHON_SETTLE_MS: u64 = 3_000;
/// An SDK that can reach this node is never silent for longer, in milliseconds.
const SILENCE_MAX_MS: u64 = 10_000;

/// Never returns.
pub(super) async fn evacuate_clients(gateway: Arc<Gateway>) {
    let mut requests = MoveRequests::default();
    let mut before = None;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        if gateway.readiness.possibly_partitioned_for().is_some() {
            expect_silent_clients_to_move(&gateway);
        }
        let impairment = gateway.readiness.impairment();
        let resolver = &gateway.services().configs.releases.resolver;
        let without_key = match impairment {
            Some(_) => None,
            None => resolver.connections_to_redirect().await,
        };
        // With a missing key or another cluster, as with lag, a better node is known to exist.
        let reason = if without_key.is_some() || gateway.readiness.split.blocks_applications() {
            Some(Impairment::Lagging)
        } else {
            impairment
        };
        if std::mem::replace(&mut before, reason) != reason {
            requests = MoveRequests::default();
            if reason.is_none() {
                gateway
                    .connections
                    .clients()
                    .iter()
                    .for_each(|client| client.cancel_move_request());
            }
        }
        let Some(reason) = reason else {
            continue;
        };
        let now = clock::now();
        let isolation_age = gateway.readiness.isolation_connection_age();
        let mut clients = gateway.connections.clients();
        clients.retain(|client| !client.is_asked_to_move());
        clients.retain(|client| match reason {
            Impairment::Isolated => isolation_age.is_some_and(|age| is_old_enough(&gateway, client, age)),
            Impairment::Lagging => {
                without_key.as_ref().is_none_or(|ids| ids.contains(&*client.id))
                    && !is_settling(client)
                    && requests.take(application_key(client), now)
            }
        });
        redirect_in_batches(&clients, None, &gateway.metrics, || {
            gateway.readiness.impairment() == impairment
        })
        .await;
    }
}

/// A partition can also separate this node from its clients, which then move without being asked. This node sees their
/// connections close when the partition ends, possibly before they have registered elsewhere.
fn expect_silent_clients_to_move(gateway: &Gateway) {
    for client in gateway.connections.clients() {
        if client.idle_ms() > SILENCE_MAX_MS {
            super::handlers::expect_move(&client);
        }
    }
}

fn is_old_enough(gateway: &Gateway, client: &Client, usual_age: Duration) -> bool {
    let age_min = match client.setup.label("module") {
        // A node that has been isolated since its start lacks the instances of its peers, so consumers must leave soon.
        Some("naming") if !gateway.readiness.has_caught_up() => URGENT_CONNECTION_AGE,
        _ if client.setup.is_java_config_client() => usual_age.min(JAVA_CONFIG_CONNECTION_AGE),
        _ => usual_age,
    };
    Duration::from_millis(client.connection.age_ms()) >= age_min
}

fn is_settling(client: &Client) -> bool {
    client.setup.is_python_sdk() && client.connection.age_ms() < PYTHON_SETTLE_MS
}

/// What stays the same when a client reconnects.
fn application_key(client: &Client) -> impl std::hash::Hash {
    let setup = &client.setup;
    (
        client.remote.ip(),
        &setup.client_ip,
        &setup.app_name,
        &setup.version,
        setup.label("module"),
    )
}
