//! Applies the memory budget of the registry to the writes that go through the Raft log.

use super::ServiceRegistry;
use crate::base::caller::Caller;
use domain::naming::Registry;
use domain::state::{Command, NamingCommand, Outcome};
use engine::error::{Error, Result};

/// The memory that a command needs, in bytes.
#[derive(Debug, Default)]
struct Demand {
    /// The growth of the registry when the command is applied.
    growth_bytes: usize,
    /// The remaining budget of the registry for such a command.
    remaining_bytes: usize,
    /// The metadata in the command itself.
    metadata_bytes: usize,
}

impl ServiceRegistry {
    /// Proposes a command, unless this node has no memory for what it stores.
    pub(super) async fn propose_within_budget(
        &self,
        caller: &Caller,
        command: NamingCommand,
    ) -> Result<Outcome> {
        let demand = self
            .discovery
            .with_registry(|registry, _| demand_of(registry, &command));
        if demand.growth_bytes > demand.remaining_bytes {
            return Err(registry_full_error());
        }

        // The registry counts a command only after its commit, so this limits how far concurrent ones can overshoot.
        let pending_bytes = demand.growth_bytes.max(demand.metadata_bytes);
        let Some(_pending) = self.pending_writes.try_reserve_or_all(pending_bytes) else {
            return Err(Error::Overloaded(
                "too many concurrent large requests: the request was not processed, try again".to_owned(),
            ));
        };
        self.log.propose(caller, Command::Naming(command)).await
    }
}

/// The error for a write that exceeds the memory budget of the registry.
pub(super) fn registry_full_error() -> Error {
    Error::Overloaded(
        "this node has reached its instance limit: remove instances or metadata, or add memory (RNACOS_MEMORY)"
            .to_owned(),
    )
}

fn demand_of(registry: &Registry, command: &NamingCommand) -> Demand {
    match command {
        NamingCommand::InstancePut {
            service,
            endpoint,
            persistent,
        } => Demand {
            growth_bytes: registry.persistent_instance_growth(service, endpoint, &persistent.instance),
            remaining_bytes: registry.remaining_bytes(),
            metadata_bytes: persistent.instance.metadata.memory_bytes(),
        },
        NamingCommand::ServiceCreate { service, settings }
        | NamingCommand::ServicePut { service, settings } => {
            // The reserve for settings does not cover the services themselves.
            let remaining_bytes = if registry.has_service(service) {
                registry.remaining_settings_bytes()
            } else {
                registry.remaining_bytes()
            };
            Demand {
                growth_bytes: registry.service_settings_growth(service, settings),
                remaining_bytes,
                metadata_bytes: settings.metadata.memory_bytes(),
            }
        }
        NamingCommand::ClusterPut {
            service,
            cluster,
            settings,
            ..
        } => Demand {
            growth_bytes: registry.cluster_settings_growth(service, cluster, settings),
            remaining_bytes: registry.remaining_settings_bytes(),
            metadata_bytes: settings.metadata.memory_bytes(),
        },
        NamingCommand::OverridePut {
            service,
            endpoints,
            patch,
        } => {
            let growths = endpoints
                .iter()
                .map(|endpoint| registry.override_growth(service, endpoint, patch));
            Demand {
                growth_bytes: growths.sum(),
                remaining_bytes: registry.remaining_settings_bytes(),
                metadata_bytes: patch.metadata.memory_bytes(),
            }
        }
        NamingCommand::InstanceRemove { .. }
        | NamingCommand::Health(_)
        | NamingCommand::ServiceRemove(_)
        | NamingCommand::Sweep { .. }
        | NamingCommand::SwitchPut { .. } => Demand::default(),
    }
}
