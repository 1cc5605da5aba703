//! Asks all members whether the client of a closed connection has reconnected again, and removes its instances if not.
//!
//! `domain::naming` decides which connections need this check, and explains why.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use super::ServiceRegistry;
use crate::base::dependencies::SharedDependencies;
use crate::peer_queries::{PeerQuerier, PeerQuery};
use domain::naming::{ClosedConnection, Registry};
use engine::discovery::Discovery;

/// Interval at which closed connections are checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Tells clients that have reconnected twice from those that have exited.
#[derive(Debug)]
pub struct EarlyCloses {
    discovery: Arc<Discovery>,
    peers: PeerQuerier,
}

impl EarlyCloses {
    /// Creates the check for the connections of this registry.
    pub fn new(shared: &SharedDependencies, registry: &ServiceRegistry) -> EarlyCloses {
        EarlyCloses {
            discovery: Arc::clone(&registry.discovery),
            peers: shared.peers.clone(),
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

    /// Returns the connections whose clients no member has seen again. Any client may be on a member that does not
    /// respond.
    async fn find_exited(&self, closed: Vec<ClosedConnection>) -> Vec<Arc<str>> {
        if closed.is_empty() || !self.peers.is_connected_to_all_members() {
            return Vec::new();
        }
        let mut reconnected = HashSet::<String>::new();
        let question = PeerQuery::Reconnected(closed.clone());
        for (_, response) in self.peers.query::<Vec<String>>(&question).await {
            let Some(ids) = response else {
                return Vec::new();
            };
            reconnected.extend(ids);
        }
        reconnected.extend(self.find_reconnected_locally(&closed));

        let exited = closed
            .into_iter()
            .filter(|closed| !reconnected.contains(&closed.id));
        exited.map(|closed| closed.id.into()).collect()
    }
}
