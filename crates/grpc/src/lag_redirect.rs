//! Asks clients to move to another node while this one is lagging, or is missing an encryption key for secrets.
//!
//! A 503 does not make an SDK switch nodes, and closing the connection would remove the instances of a client that
//! knows only this node. Such a client returns on a new connection after each request, so the backoff is tracked per
//! address and application.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::connection::Client;
use super::gateway::Gateway;
use super::redirect::redirect_in_batches;
use engine::clock;

/// Interval between checks for clients that are due for another reconnect request.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Delay between the first and the second reconnect request to a client. It doubles with each additional
/// request.
const BACKOFF_MIN: Duration = Duration::from_secs(5);
const BACKOFF_MAX: Duration = Duration::from_secs(300);
/// How long a client stays marked as redirected because of a missing encryption key, in seconds. Each periodic check
/// renews the mark.
const MISSING_KEY_REDIRECT_TTL_S: i64 = 3;

/// Remote address, reported address and application name.
type ApplicationKey = (IpAddr, Box<str>, Box<str>);

/// Per application, the time of the next reconnect request and the current backoff. Bounded by the
/// applications that were connected within [`BACKOFF_MAX`].
#[derive(Debug, Default)]
struct ReconnectBackoffs(HashMap<ApplicationKey, (Instant, Duration)>);

impl ReconnectBackoffs {
    /// Whether the application is due for a reconnect request in the check that started at `now`. The result is the
    /// same for all its connections.
    fn is_due(&mut self, application: ApplicationKey, now: Instant) -> bool {
        let (next, backoff) = self.0.entry(application).or_insert((now, Duration::ZERO));
        if *next <= now {
            *backoff = (*backoff * 2).clamp(BACKOFF_MIN, BACKOFF_MAX);
            *next = now + *backoff;
        }
        *next == now + *backoff
    }

    fn remove_disconnected(&mut self, now: Instant) {
        self.0.retain(|_, (next, _)| now < *next + BACKOFF_MIN);
    }
}

/// Asks clients to reconnect to another node while this node is lagging. Never returns.
pub(super) async fn redirect_clients_while_lagging(gateway: Arc<Gateway>) {
    let is_lagging = || gateway.readiness.is_lagging();
    loop {
        gateway.readiness.wait_until_lagging().await;
        let mut backoffs = ReconnectBackoffs::default();
        while is_lagging() {
            let now = clock::now();
            let mut clients = gateway.connections.clients();
            clients.retain(|client| backoffs.is_due(application_key(client), now));
            backoffs.remove_disconnected(now);
            for client in &clients {
                client.is_evacuated.store(true, Relaxed);
            }
            redirect_in_batches(&clients, None, &gateway.metrics, is_lagging).await;
            sleep(CHECK_INTERVAL).await;
        }
    }
}

/// Asks the listeners of configs that only other nodes can decrypt to reconnect. Never returns.
pub(super) async fn redirect_clients_without_secret_key(gateway: Arc<Gateway>) {
    let mut backoffs = ReconnectBackoffs::default();
    loop {
        sleep(CHECK_INTERVAL).await;
        let ids = gateway
            .services()
            .configs
            .releases
            .resolver
            .connections_to_redirect()
            .await;
        let now = clock::now();
        if !ids.is_empty() {
            let mut clients = gateway.connections.clients();
            clients.retain(|client| ids.contains(&*client.id));
            clients.retain(|client| {
                let is_due = backoffs.is_due(application_key(client), now);
                if is_due || client.is_redirected_for_missing_key() {
                    client.mark_redirected_for_missing_key();
                }
                is_due
            });
            redirect_in_batches(&clients, None, &gateway.metrics, || true).await;
        }
        backoffs.remove_disconnected(now);
    }
}

impl Client {
    /// Whether the client was asked to reconnect because this node is missing an encryption key, and that request has
    /// not expired.
    pub(super) fn is_redirected_for_missing_key(&self) -> bool {
        let until_s = self.missing_key_until_s.load(Relaxed);
        until_s != 0 && i64::from(until_s) > clock::wall_ms() / 1_000
    }

    /// Makes the client's health checks and listen requests fail for a few seconds. Some SDKs reconnect only after such
    /// a failure.
    pub(super) fn mark_redirected_for_missing_key(&self) {
        let until_s = u32::try_from(clock::wall_ms() / 1_000 + MISSING_KEY_REDIRECT_TTL_S);
        self.missing_key_until_s.store(until_s.unwrap_or(0), Relaxed);
    }
}

fn application_key(client: &Client) -> ApplicationKey {
    (
        client.remote.ip(),
        client.setup.client_ip.clone(),
        client.setup.app_name.clone(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn returning_client_is_redirected_with_backoff() {
        let (mut backoffs, start) = (ReconnectBackoffs::default(), clock::now());
        let shop = || (IpAddr::from([10, 0, 0, 1]), "10.0.0.1".into(), "shop".into());
        let mut is_due = |second: &u64| {
            let now = start + Duration::from_secs(*second);
            let is_due = backoffs.is_due(shop(), now);
            assert_eq!(backoffs.is_due(shop(), now), is_due, "its second connection");
            backoffs.remove_disconnected(now);
            is_due
        };
        let asked: Vec<u64> = (0..1_000).filter(&mut is_due).collect();
        assert_eq!(asked, [0, 5, 15, 35, 75, 155, 315, 615, 915]);
        backoffs.remove_disconnected(start + Duration::from_secs(2_000));
        assert!(backoffs.0.is_empty());
    }
}
