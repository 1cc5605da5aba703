//! Deregistration over a gRPC connection.

use std::sync::Arc;

use crate::model::{Endpoint, ServiceKey};

use super::record::{Owner, Record, RecordBody};
use super::registry::{Registry, RegistryEvent};

impl Registry {
    /// The instances that a connection means when it deregisters `named`. The first rule that matches applies:
    ///
    /// 1. Its own instances at that address.
    /// 2. With `accepts_other_address`, its only instance of the service, as in Nacos. Some frameworks register their
    ///    advertised address and deregister their listen address.
    /// 3. Any instance at that address, which a previous connection of the client may have registered.
    pub fn deregistration_targets(
        &self,
        connection: &Arc<str>,
        service: &ServiceKey,
        named: &Endpoint,
        accepts_other_address: bool,
    ) -> Vec<Endpoint> {
        let owner = Owner::Connection(Arc::clone(connection));
        let at_address = self.find_at_address(service, named, |entry| {
            entry.record(self.local_origin, &owner).is_some()
        });
        if !at_address.is_empty() {
            return at_address;
        }
        if accepts_other_address {
            let own = self.instances_of_connection(connection, service);
            if own.len() == 1 {
                return own;
            }
        }
        vec![self.find_endpoint(service, named)]
    }

    /// Deregisters an instance on behalf of a gRPC connection, even if this node does not know the instance.
    ///
    /// Several connections may keep the same instance alive, and each deregisters independently: when an SDK switches
    /// to a new connection, it re-registers instances that the old connection still keeps alive (nacos-protocol.md,
    /// "Failure handling"). Therefore:
    ///
    /// 1. Registrations by other connections to this node are kept. Those connections are probed to confirm that their
    ///    client is alive ([`RegistryEvent::HiddenByTombstone`]), because an old connection of the same client may be
    ///    half-open.
    /// 2. An instance record of another node is kept if it is newer than that of this connection, because the client
    ///    has moved to that node.
    /// 3. Otherwise a tombstone hides the instance record from consumers, whether or not this node has received it.
    ///    Such a record belongs to an old connection of the same client on a node that may be lost or paused, and a
    ///    deregistered instance must not reappear. If that connection is in fact alive, it proves this to its own node.
    pub fn deregister_via_grpc(
        &mut self,
        now_ms: u64,
        connection: &Arc<str>,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) {
        let owner = Owner::Connection(Arc::clone(connection));
        let me = self.local_origin;
        let records = self
            .instance_entry(service, endpoint)
            .map(|entry| &*entry.records);
        let live = records
            .unwrap_or_default()
            .iter()
            .filter(|record| record.is_live());
        let (own, others): (Vec<&Record>, Vec<&Record>) =
            live.partition(|record| record.origin == me && record.owner == owner);
        let output = own.first().map(|record| record.stamp);
        let lives_here = |record: &Record| record.origin == me && !self.is_retained_for_reconnect(record);
        let stays = others
            .iter()
            .any(|record| lives_here(record) || output.is_some_and(|output| record.stamp > output));
        if stays {
            self.remove_local_record(now_ms, service, endpoint, &owner);
        } else if output.is_some() || !others.is_empty() {
            self.deregister(now_ms, service, endpoint);
        }
        let asked = self
            .instance_entry(service, endpoint)
            .map_or_else(Vec::new, |entry| self.local_connections_of_instance(entry));
        self.events
            .extend(asked.into_iter().map(RegistryEvent::HiddenByTombstone));
    }

    /// Connections of this node that keep an instance alive.
    pub(super) fn local_connections_of_instance(
        &self,
        entry: &super::service::InstanceEntry,
    ) -> Vec<Arc<str>> {
        let own = entry
            .records
            .iter()
            .filter(|record| record.origin == self.local_origin);
        own.filter_map(|record| match (&record.owner, &record.body) {
            (Owner::Connection(id), RecordBody::Live { .. }) => Some(Arc::clone(id)),
            _ => None,
        })
        .collect()
    }
}
