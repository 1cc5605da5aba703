//! Keeps the copies there alive.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep_until;

use super::configs::share_login;
use super::leader::Follower;
use client::{Client, ClientError};
use domain::follow::Registered;
use domain::model::{Endpoint, ServiceKey};
use engine::clock;

/// Interval of the beats, as SDKs have it. After 15 s without them, a copy is shown as unhealthy.
const BEAT_EVERY: Duration = Duration::from_secs(5);
/// Number of beats that one connection sends in each round. Over a network, that takes a second or two.
const BEATS_MAX: usize = 100;
/// Maximum number of connections for beats.
const WORKERS_MAX: usize = 64;

impl Follower {
    /// Sends beats for all copies there, again and again.
    pub(super) async fn keep_alive(&self) {
        let mut clients = Vec::new();
        let mut next = clock::now() + BEAT_EVERY;
        loop {
            sleep_until(next).await;
            next = clock::now() + BEAT_EVERY;
            self.beat_with(&mut clients).await;
        }
    }

    /// Sends one beat for each copy there.
    pub(super) async fn beat_all(&self) {
        self.beat_with(&mut Vec::new()).await;
    }

    async fn beat_with(&self, clients: &mut Vec<Client>) {
        // Copies end when another cluster has taken over.
        if !self.report().displaced_by.is_empty() {
            return;
        }
        let copies: Vec<(ServiceKey, Endpoint)> = {
            let memory = self.memory();
            let copies = memory.made.iter();
            copies
                .flat_map(|(service, copies)| {
                    copies.keys().map(|endpoint| (service.clone(), endpoint.clone()))
                })
                .collect()
        };
        if copies.is_empty() {
            return;
        }
        let workers = copies.len().div_ceil(BEATS_MAX).min(WORKERS_MAX);
        if let Err(why) = self.connect(clients, workers) {
            return self.failed(why);
        }
        let share = copies.len().div_ceil(workers);
        // The first beat renews the login if it has expired. Servers limit the number of logins.
        if let (Some(first), Some((service, endpoint))) = (clients.first_mut(), copies.first())
            && let Err(error @ ClientError::Unreachable(_)) = self.beat_one(first, service, endpoint).await
        {
            return self.failed(error.to_string());
        }
        share_login(clients);
        let parts = copies.chunks(share).zip(clients);
        let done = join_all(parts.map(|(part, client)| async move {
            let mut refused = Ok(());
            for (service, endpoint) in part {
                match self.beat_one(client, service, endpoint).await {
                    Ok(()) => {}
                    Err(error @ ClientError::Unreachable(_)) => return Err(error),
                    // The other copies must stay alive.
                    Err(error) => refused = Err(error),
                }
            }
            refused
        }));
        match done.await.into_iter().collect::<Result<Vec<()>, _>>() {
            Ok(_) => self.heard(),
            Err(error) => self.failed(error.to_string()),
        }
    }

    async fn beat_one(
        &self,
        client: &mut Client,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) -> Result<(), ClientError> {
        // Since this round began, the application may have registered there itself.
        let wrote = {
            let memory = self.memory();
            let copy = memory.made.get(service).and_then(|copies| copies.get(endpoint));
            let Some(copy) = copy else { return Ok(()) };
            copy.wrote.clone()
        };
        let discovery = &self.parts.registry.discovery;
        let seen = discovery.with_registry(|registry, _| registry.instance(service, endpoint));
        let seen = seen.map(|seen| Registered {
            instance: seen.instance,
            healthy: seen.healthy,
        });
        let is_healthy = seen.as_ref().is_none_or(|seen| seen.healthy);
        let Some(registered) = seen.or(wrote) else {
            // It is gone here, or this node does not know it yet. A beat without data cannot make it again.
            return Ok(());
        };
        let copy = self.copy_of(service, endpoint, &registered);
        let namespace = service.namespace_id();
        let namespace = namespace.as_public_str();
        // A beat would make it healthy again.
        if is_healthy && client.beat(namespace, &copy).await? {
            return Ok(());
        }
        client.register_instance(namespace, &copy).await
    }
}
