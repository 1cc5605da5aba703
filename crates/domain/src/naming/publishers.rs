//! Lists the publishers of each instance, for operators.

use std::sync::Arc;

use super::record::Owner;
use super::registry::Registry;
use super::timestamp::Timestamp;
use crate::model::{Endpoint, ServiceKey};

/// The source that keeps an instance registered.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Publisher {
    /// An HTTP client that sends heartbeats to any node.
    Heartbeats,
    /// A gRPC connection to any node, identified by its ID.
    Connection(Arc<str>),
    /// The instance is persistent, and is stored in the replicated state.
    Persistent,
}

impl Registry {
    /// Returns the visible instances of a service, each with all its publishers and the timestamps of their
    /// last registrations. An instance has several publishers while its client moves from one connection to
    /// another.
    pub fn publishers(
        &self,
        service: &ServiceKey,
    ) -> impl Iterator<Item = (&Endpoint, Publisher, Timestamp)> {
        let found = self.services.get(service);
        let content = found.map(|service| service.content_timestamp).unwrap_or_default();
        let entries = found.into_iter().flat_map(|service| &service.entries);
        entries.flat_map(move |(endpoint, entry)| {
            let clients = entry.unhidden_records().map(|record| match &record.owner {
                Owner::Heartbeats => (Publisher::Heartbeats, record.stamp),
                Owner::Connection(id) => (Publisher::Connection(Arc::clone(id)), record.stamp),
            });
            let kept = entry
                .persistent
                .iter()
                .map(move |_| (Publisher::Persistent, content));
            clients
                .chain(kept)
                .map(move |(publisher, since)| (endpoint, publisher, since))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::NamespaceId;
    use crate::naming::{Instance, Origin, TimestampClock};

    #[test]
    fn all_publishers_are_listed_until_deregistration() {
        let me = Origin { node: 1, boot: 1 };
        let mut registry = Registry::new(me, TimestampClock::new(1_000, 0));
        let service = ServiceKey::new(&NamespaceId::default(), "g", "s");
        let endpoint = Endpoint::new("10.0.0.1", 80, "");
        let connection = Owner::Connection("1_a_2".into());
        for owner in [&Owner::Heartbeats, &connection] {
            let output = Instance::default();
            let taken = registry.register(0, owner, &service, &endpoint, output, true);
            assert_eq!(taken, Ok(()));
        }
        let told = |registry: &Registry| {
            let all = registry.publishers(&service);
            let mut all: Vec<_> = all.map(|(_, publisher, _)| publisher).collect();
            all.sort();
            all
        };
        let both = vec![Publisher::Heartbeats, Publisher::Connection("1_a_2".into())];
        assert_eq!(told(&registry), both);
        registry.deregister(1, &service, &endpoint);
        assert_eq!(told(&registry), both[1..]);
        registry.deregister_via_grpc(2, &"1_a_2".into(), &service, &endpoint);
        assert_eq!(told(&registry), vec![]);
    }
}
