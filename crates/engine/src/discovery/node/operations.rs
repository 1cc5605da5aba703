//! Executes the HTTP writes of instances, whether this node has received them or another has forwarded them.

use super::{Discovery, DiscoveryState, duration_to_ms};
use crate::discovery::forward::{InstanceOperation, OperationKind, OperationResult, Reply, Request};
use crate::discovery::network::{FORWARD_TIMEOUT, Routing};
use domain::model::Endpoint;
use domain::naming::{
    HeartbeatResult, Instance, InstanceKind, InstanceKindMismatch, Origin, Owner, RecordDelta, Registration,
    Registry, Timestamp,
};

impl Discovery {
    /// Executes an operation locally, regardless of which node is responsible.
    pub fn execute(&self, operation: InstanceOperation) -> OperationResult {
        let mut shared = self.lock();
        let now_ms = self.now_ms();
        self.execute_at_time(&mut shared, now_ms, operation, Timestamp::default())
    }

    /// Executes an operation if this node is responsible for it.
    pub(in crate::discovery) fn execute_or_route(&self, operation: InstanceOperation) -> Routing {
        let mut shared = self.lock();
        let to = shared.responsible_node(&operation.service);
        let now_ms = self.now_ms();
        if to == self.node {
            return Routing::Executed(self.execute_at_time(
                &mut shared,
                now_ms,
                operation,
                Timestamp::default(),
            ));
        }
        let registry = &shared.registry;
        Routing::Forward {
            to,
            now: registry.logical_times(now_ms).records,
            highest: registry.highest_timestamp(&operation.service, &operation.endpoint),
            operation,
        }
    }

    /// Like [`Discovery::execute`], for an operation forwarded by another node. `None` if this process was suspended
    /// for so long that the other node may have executed the operation itself.
    pub(in crate::discovery) fn execute_forwarded(&self, request: Request) -> Option<Reply> {
        let Request {
            id,
            received_timestamp,
            highest_known_timestamp,
            operation,
        } = request;
        let mut shared = self.lock();
        let now_ms = self.now_ms();
        if self.since_last_tick_ms(now_ms) > duration_to_ms(FORWARD_TIMEOUT) {
            return None;
        }
        let registry = &mut shared.registry;
        registry.observe_operation_timestamp(now_ms, received_timestamp);
        let old = registry
            .logical_times(now_ms)
            .records
            .0
            .saturating_sub(received_timestamp.0)
            >= duration_to_ms(FORWARD_TIMEOUT);
        let places = affected_endpoints(registry, now_ms, &operation);
        let beaten = places
            .iter()
            .any(|place| registry.highest_timestamp(&operation.service, place) > received_timestamp);
        if old || (beaten && !matches!(operation.kind, OperationKind::Beat { .. })) {
            let result = OperationResult::NotExecuted;
            let record = None;
            return Some(Reply { id, result, record });
        }
        // The response can carry only one instance record. The rare operations that change several, such as a move to
        // another cluster, return the new record; the other records arrive by replication.
        let place = places.into_iter().next();
        let service = operation.service.clone();
        let endpoint = place.unwrap_or_else(|| operation.endpoint.clone());
        // Most heartbeats change nothing, so no instance record has to be returned.
        let known = match operation.kind {
            OperationKind::Beat { .. } => Some(registry.newest_revision()),
            OperationKind::Register { .. }
            | OperationKind::Deregister
            | OperationKind::DeregisterAnywhere => None,
        };
        let result = self.execute_at_time(&mut shared, now_ms, operation, highest_known_timestamp);
        let registry = &shared.registry;
        let is_news = known != Some(registry.newest_revision());
        let record = is_news
            .then(|| registry.heartbeat_record_delta(&service, &endpoint))
            .flatten();
        let record = record.map(|record| (registry.local_origin(), record));
        Some(Reply { id, result, record })
    }

    /// Applies an instance record returned by the node that executed an operation. Readers on this node then see the
    /// change before the client gets its response.
    pub(in crate::discovery) fn apply_record(&self, origin: Origin, record: RecordDelta) {
        let mut shared = self.lock();
        shared.registry.apply_record(self.now_ms(), origin, record);
        self.publish_events(&mut shared);
    }

    fn execute_at_time(
        &self,
        shared: &mut DiscoveryState,
        now_ms: u64,
        mut operation: InstanceOperation,
        above: Timestamp,
    ) -> OperationResult {
        if matches!(operation.kind, OperationKind::Beat { .. }) {
            operation.endpoint =
                shared
                    .registry
                    .heartbeat_target(now_ms, &operation.service, &operation.endpoint);
            // Another node may have the registration. A heartbeat does not have all of its values, and must not
            // replace it.
            if shared.distro.is_loading() && !shared.has_own_newest_record(&operation) {
                return OperationResult::NotExecuted;
            }
        }
        if matches!(operation.kind, OperationKind::Beat { full: None })
            && shared.record_may_be_outdated(now_ms, &operation)
        {
            return OperationResult::UnknownBeat;
        }
        let done = execute_on_registry(&mut shared.registry, now_ms, operation, above);
        self.publish_events(shared);
        done
    }
}

impl DiscoveryState {
    /// True if this node's record of an instance may be older than that of another node. This happens after all nodes
    /// were restarted together and have restored their saved instance records. A light heartbeat would then make the
    /// old record override the newer one. The instance is reported as not registered instead, and the client registers
    /// again with complete data.
    fn record_may_be_outdated(&self, now_ms: u64, operation: &InstanceOperation) -> bool {
        let outdated = |origin: Origin| {
            origin != self.registry.local_origin() && !self.distro.is_origin_connected(origin)
        };
        self.distro.may_have_outdated_records(now_ms)
            && self
                .registry
                .newest_record_origin(&operation.service, &operation.endpoint)
                .is_some_and(outdated)
    }

    fn has_own_newest_record(&self, operation: &InstanceOperation) -> bool {
        let newest = self
            .registry
            .newest_record_origin(&operation.service, &operation.endpoint);
        newest == Some(self.registry.local_origin())
    }
}

/// The instances that an operation applies to.
fn affected_endpoints(registry: &Registry, now_ms: u64, operation: &InstanceOperation) -> Vec<Endpoint> {
    match operation.kind {
        OperationKind::DeregisterAnywhere => {
            registry.http_deregistration_targets(&operation.service, &operation.endpoint)
        }
        OperationKind::Beat { .. } => {
            vec![registry.heartbeat_target(now_ms, &operation.service, &operation.endpoint)]
        }
        OperationKind::Register { .. } | OperationKind::Deregister => vec![operation.endpoint.clone()],
    }
}

/// Executes an operation on the registry of this node.
fn execute_on_registry(
    registry: &mut Registry,
    now_ms: u64,
    operation: InstanceOperation,
    highest_known_timestamp: Timestamp,
) -> OperationResult {
    let InstanceOperation {
        service,
        endpoint,
        kind,
    } = operation;
    let has_room = match &kind {
        OperationKind::Register { instance, .. } => {
            let instances = std::iter::once((&endpoint, &**instance));
            registry.has_room_for_instances(&Owner::Heartbeats, &service, instances)
        }
        OperationKind::Beat { full: Some(full) } => {
            registry.has_room_for_heartbeat(&service, &endpoint, full)
        }
        OperationKind::Beat { full: None }
        | OperationKind::Deregister
        | OperationKind::DeregisterAnywhere => true,
    };
    if !has_room {
        return OperationResult::Full;
    }
    match kind {
        OperationKind::Register { instance, healthy } => {
            let registration = Registration {
                instance,
                healthy,
                highest_known_timestamp,
            };
            match registry.register_forwarded(now_ms, &Owner::Heartbeats, &service, &endpoint, registration) {
                Ok(()) => {
                    registry.remove_from_other_clusters(now_ms, &service, &endpoint);
                    OperationResult::Success
                }
                Err(InstanceKindMismatch { holds, .. }) => OperationResult::WrongKind(holds),
            }
        }
        OperationKind::Deregister => {
            registry.deregister(now_ms, &service, &endpoint);
            OperationResult::Success
        }
        OperationKind::DeregisterAnywhere => {
            for place in registry.http_deregistration_targets(&service, &endpoint) {
                registry.deregister(now_ms, &service, &place);
            }
            OperationResult::Success
        }
        // Persistent instances have no heartbeats. (A light heartbeat gets "not found", as in Nacos.)
        OperationKind::Beat { full: Some(_) }
            if registry.service_kind(&service) == Some(InstanceKind::Persistent)
                && registry
                    .instance(&service, &endpoint)
                    .is_none_or(|seen| !seen.ephemeral) =>
        {
            OperationResult::WrongKind(InstanceKind::Persistent)
        }
        OperationKind::Beat { full } => {
            let full = full.map(|instance| Instance::clone(&instance));
            match registry.heartbeat(now_ms, &service, &endpoint, full) {
                HeartbeatResult::Accepted { interval_ms } => OperationResult::Beat { interval_ms },
                HeartbeatResult::Unknown => OperationResult::UnknownBeat,
            }
        }
    }
}
