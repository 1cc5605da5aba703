//! Asks all members whether the client of a closed connection has reconnected again, and removes its instances if not.
//!
//! `domain::naming` decides which connections need this check, and explains why.

use std::sync::Arc;
use std::time::Duration;

use super::ServiceRegistry;
use crate::base::dependencies::SharedDependencies;
use crate::peer_queries::{PeerQuerier, PeerQuery};
use domain::model::Subnet;
use domain::naming::{ClosedConnection, Registry};
use engine::discovery::Discovery;
use engine::discovery::ExitEvidence;

/// Interval at which closed connections are checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Tells clients that have reconnected twice from those that have exited.
#[derive(Debug)]
pub struct EarlyCloses {
    discovery: Arc<Discovery>,
    peers: PeerQuerier,
    /// The addresses that the settings name as proxies.
    proxies: Vec<Subnet>,
}

impl EarlyCloses {
    /// Creates the check for the connections of this registry.
    pub fn new(shared: &SharedDependencies, registry: &ServiceRegistry) -> EarlyCloses {
        EarlyCloses {
            discovery: Arc::clone(&registry.discovery),
            peers: shared.peers.clone(),
            proxies: [&shared.node.trusted.proxies[..], &registry.settings.keep_lost].concat(),
        }
    }

    /// Removes the instances of clients that have exited. Runs until its task is cancelled.
    pub async fn run(&self) {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            self.release_retained_instances().await;
            self.end_placeholders().await;
        }
    }

    /// Handles [`PeerQuery::Reconnected`].
    pub(crate) fn find_reconnected_locally(&self, closed: &[ClosedConnection]) -> Vec<String> {
        self.discovery
            .with_registry(|registry, now_ms| registry.find_reconnected(now_ms, closed))
    }

    async fn release_retained_instances(&self) {
        let closed = self
            .discovery
            .update_registry(Registry::take_retained_connections);
        for id in self.find_exited(closed).await {
            let remove_batch =
                |registry: &mut Registry, now_ms| registry.remove_retained_instance_batch(now_ms, &id);
            while self.discovery.update_registry(remove_batch) {
                tokio::task::yield_now().await;
            }
        }
    }

    async fn end_placeholders(&self) {
        let closed = self.discovery.update_registry(Registry::take_unused_connections);
        let exited = self.find_exited(closed).await;
        let mut next_bucket = Some(0);
        while let Some(bucket) = next_bucket {
            next_bucket = self.discovery.update_registry(|registry, now_ms| {
                registry.end_placeholders_of_exited(now_ms, &exited, bucket)
            });
            tokio::task::yield_now().await;
        }
    }

    /// Returns the connections whose clients no member has seen again.
    async fn find_exited(&self, closed: Vec<ClosedConnection>) -> Vec<Arc<str>> {
        if closed.is_empty() || self.discovery.has_silent_member() {
            return Vec::new();
        }
        let mut evidence = ExitEvidence {
            ended: self.peers.ended_members().await,
            ..ExitEvidence::default()
        };

        let question = PeerQuery::Reconnected(closed.clone());
        let responses = self
            .peers
            .query_selected::<Vec<String>>(&question, |member| !evidence.ended.contains(&member.id.0))
            .await;
        for (member, response) in responses {
            if let Some(ids) = response {
                evidence.responded.insert(member.id.0);
                evidence.reconnected.extend(ids);
            }
        }
        self.discovery.find_exited(&closed, evidence, &self.proxies)
    }
}
