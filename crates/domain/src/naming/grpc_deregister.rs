//! Deregistration over a gRPC connection.

use std::sync::Arc;

use crate::model::{Endpoint, ServiceKey};

use super::placeholders::EndReason;
use super::record::Owner;
use super::registry::Registry;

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
    /// Other connections that have registered the instance keep it alive.
    pub fn deregister_via_grpc(
        &mut self,
        now_ms: u64,
        connection: &Arc<str>,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) {
        let owner = Owner::Connection(Arc::clone(connection));
        self.end_registration(now_ms, service, endpoint, &owner, EndReason::Deregistration);
    }
}
