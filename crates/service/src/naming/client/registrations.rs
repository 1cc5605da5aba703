//! The ephemeral instances that a gRPC connection registers and deregisters.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use super::{BATCH_INSTANCES_MAX, INSTANCES_PER_CONNECTION_MAX, NamingClient};
use crate::base::injected_bugs;
use crate::naming::instance_kind_mismatch_error;
use crate::naming::memory::registry_full_error;
use domain::model::{Endpoint, ServiceKey, address};
use domain::naming::{Instance, Owner, Registry};
use engine::error::{Error, Result};

/// An instance that replaces more addresses than this counts as the remainder of their batch.
const REPLACED_ADDRESSES_MAX: usize = 16;

/// An instance, and whether it is healthy.
type RegisteredInstance = (Endpoint, Instance, bool);

/// An exception to the rule that a deregistration removes the connection's only instance, whatever address it names.
#[derive(Debug)]
pub(super) enum AddressRule {
    /// The connection registers on behalf of others, so each address is a different provider.
    Batch,
    /// The instance replaced these. An application that moves registers its new address before it deregisters the old
    /// one.
    Replaced(Vec<Endpoint>),
}

impl NamingClient {
    /// Replaces all instances that this connection has registered in a service with one instance.
    ///
    /// # Errors
    /// The service has persistent instances, or there are too many instances; nothing is changed.
    pub fn register(&self, service: &ServiceKey, instance: RegisteredInstance) -> Result<()> {
        self.discovery.update_registry(|registry, now_ms| {
            let replaced = self.replace_instances(registry, now_ms, service, vec![instance])?;
            let mut rules = self.address_rules.lock();
            if replaced.len() > REPLACED_ADDRESSES_MAX {
                rules.insert(service.clone(), AddressRule::Batch);
            } else if !replaced.is_empty() {
                rules.insert(service.clone(), AddressRule::Replaced(replaced));
            } else if matches!(rules.get(service), Some(AddressRule::Batch)) {
                rules.remove(service);
            }
            Ok(())
        })
    }

    /// Like [`NamingClient::register`], with any number of instances.
    ///
    /// # Errors
    /// Same as [`NamingClient::register`].
    pub fn register_batch(&self, service: &ServiceKey, instances: Vec<RegisteredInstance>) -> Result<()> {
        let count = instances.len();
        if count > BATCH_INSTANCES_MAX {
            return Err(Error::Invalid(format!(
                "a batch can contain at most {BATCH_INSTANCES_MAX} instances, got {count}"
            )));
        }
        self.discovery.update_registry(|registry, now_ms| {
            self.replace_instances(registry, now_ms, service, instances)?;
            if count == 0 {
                self.address_rules.lock().remove(service);
            } else {
                self.address_rules
                    .lock()
                    .insert(service.clone(), AddressRule::Batch);
            }
            Ok(())
        })
    }

    /// Returns the instances that were removed.
    fn replace_instances(
        &self,
        registry: &mut Registry,
        now_ms: u64,
        service: &ServiceKey,
        mut instances: Vec<RegisteredInstance>,
    ) -> Result<Vec<Endpoint>> {
        registry.extend_reconnect_window(now_ms, &self.id);
        let registered = registry.instance_count_of_connection(&self.id);
        let free_slots = INSTANCES_PER_CONNECTION_MAX.saturating_sub(registered);
        // Repeated registrations do not count against the instance limit.
        let is_new = |(endpoint, ..): &&RegisteredInstance| registry.instance(service, endpoint).is_none();
        if instances.len() > free_slots && instances.iter().filter(is_new).count() > free_slots {
            return Err(Error::Overloaded(
                "this connection has reached its instance limit".to_owned(),
            ));
        }
        let owner = Owner::Connection(Arc::clone(&self.id));
        let settings = instances
            .iter()
            .map(|(endpoint, instance, _)| (endpoint, instance));
        if !registry.has_room_for_instances(&owner, service, settings) {
            return Err(registry_full_error());
        }
        if injected_bugs::inject_batch_registration_bug(registry, now_ms, &self.id, service, &mut instances) {
            return Ok(Vec::new());
        }
        registry
            .register_instance_batch(now_ms, &self.id, service, instances)
            .map_err(|mismatch| instance_kind_mismatch_error(service.grouped_name(), mismatch.holds))
    }

    /// Deregisters the instance that the client means; see [`Registry::deregistration_targets`].
    pub fn deregister(&self, service: &ServiceKey, named: Endpoint) {
        let is_named = |old: &Endpoint| old.port == named.port && address::same_host(&old.ip, &named.ip);
        let accepts_other_address = match self.address_rules.lock().get(service) {
            None => true,
            Some(AddressRule::Batch) => false,
            Some(AddressRule::Replaced(replaced)) => !replaced.iter().any(is_named),
        };
        self.remove_targets(service, &named, accepts_other_address);
    }

    /// Deregisters an instance only if it has this address. For callers that do not know which service has it.
    pub fn deregister_address(&self, service: &ServiceKey, named: Endpoint) {
        self.remove_targets(service, &named, false);
    }

    fn remove_targets(&self, service: &ServiceKey, named: &Endpoint, accepts_other_address: bool) {
        self.has_deregistered.store(true, Relaxed);
        self.discovery.update_registry(|registry, now_ms| {
            for mut target in registry.deregistration_targets(&self.id, service, named, accepts_other_address)
            {
                injected_bugs::inject_deregistration_bug(&mut target);
                registry.deregister_via_grpc(now_ms, &self.id, service, &target);
            }
            let mut rules = self.address_rules.lock();
            if rules.contains_key(service) && !registry.has_instance_of_connection(&self.id, service) {
                rules.remove(service);
            }
        });
    }
}
