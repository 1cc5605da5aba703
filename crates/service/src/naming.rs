//! Registration, heartbeats, deregistration and queries of service instances.

pub mod admin;
pub mod client;
pub mod clients;
pub mod copy_target;
pub mod early_closes;
pub mod find;
pub mod health;
mod inheritance;
pub mod lists;
pub mod lost_services;
pub mod maintenance;
mod memory;
mod metrics;
pub mod proxied_clients;
pub mod service_stats;
pub mod subscribers;
pub mod switches;
pub mod udp;
mod view;
pub mod watch;

use std::borrow::Cow;
use std::sync::Arc;

use self::switches::SwitchStore;
use super::base::dependencies::SharedDependencies;
use super::base::injected_bugs;
use super::base::own_programs::is_own_program;
use super::base::readiness::Readiness as LogReadiness;
use super::base::replicated_log::ReplicatedLog;
use crate::base::caller::Caller;
use domain::injected_bugs::{ServerBug, is_enabled};
use domain::model::{Endpoint, NamespaceId, ServiceKey, validate};
use domain::naming::{Filter, HEARTBEAT_INTERVAL_MS, Instance, InstanceKind, Metadata, Registry};
use domain::state::Reader;
use engine::capacity::MemoryBudget;
use engine::discovery::{Discovery, InstanceOperation, OperationKind, OperationResult, Readiness};
pub use engine::discovery::{ResponseFormat, ResponseLookup, instance_id};
use engine::error::{Error, NamingRejection, Result};
use settings::HealthChecks;

/// The name of a service as sent by a client.
#[derive(Clone, Copy, Debug, Default)]
pub struct ServiceName<'a> {
    /// `namespaceId`; blank means `public`.
    pub namespace: Option<&'a str>,
    /// `groupName`; blank means `DEFAULT_GROUP`.
    pub group: Option<&'a str>,
    /// `serviceName`, which may include the group.
    pub service: Option<&'a str>,
}

impl ServiceName<'_> {
    /// Validates the service name and returns the service key.
    ///
    /// # Errors
    /// A part is missing or invalid.
    pub fn key(&self) -> Result<ServiceKey> {
        let service = self.service.unwrap_or_default().trim();
        if service.is_empty() {
            return Err(Error::Missing {
                name: "serviceName",
                kind: "",
            });
        }
        let namespace = self.namespace.unwrap_or_default().trim();
        validate::namespace_id(namespace).map_err(illegal_name_error)?;
        let namespace = NamespaceId::new(injected_bugs::inject_namespace_bug(namespace));
        let group = injected_bugs::inject_group_bug(self.group.unwrap_or_default());
        let key = ServiceKey::from_client(&namespace, group, service);
        validate::group(key.group()).map_err(illegal_name_error)?;
        validate::service_name(key.name()).map_err(illegal_name_error)?;
        if key.name().is_empty() {
            // The service part is empty, as in `group@@`.
            return Err(missing_group_error());
        }
        Ok(key)
    }
}

/// Error for a name that is not of the form `group@@service`.
pub fn missing_group_error() -> Error {
    Error::Invalid(
        "Param 'serviceName' is illegal, it should be format as 'groupName@@serviceName'".to_owned(),
    )
}

fn illegal_name_error(invalid: validate::ValidationError) -> Error {
    Error::Illegal(invalid.to_string())
}

/// An instance as sent by a client.
#[derive(Clone, Debug, Default)]
pub struct NewInstance<'a> {
    /// Address or host name.
    pub ip: Cow<'a, str>,
    /// Port, 0 to 65,535.
    pub port: u16,
    /// Name of the cluster; blank means `DEFAULT`.
    pub cluster: Cow<'a, str>,
    /// Weight, 0 to 10,000; `None` means 1.
    pub weight: Option<f64>,
    /// Whether the instance is returned to consumers; `None` means true.
    pub enabled: Option<bool>,
    /// Metadata set by the client.
    pub metadata: Metadata,
}

impl NewInstance<'_> {
    /// Validates the instance. Its metadata may have at most `metadata_max` characters
    /// ([`ServiceRegistry::metadata_length_max`]).
    ///
    /// # Errors
    /// A value is invalid.
    pub fn validate(self, metadata_max: usize) -> Result<(Endpoint, Instance)> {
        let (endpoint, instance) = self.validate_in_batch(metadata_max)?;
        // Underscores in cluster names are rejected only here; batches and queries accept them, as in Nacos.
        if endpoint.cluster.contains('_') {
            return Err(Error::Invalid(format!(
                "Instance 'clusterName' should be characters with only 0-9a-zA-Z-. (current: {})",
                endpoint.cluster
            )));
        }
        Ok((endpoint, instance))
    }

    /// Validates the instance in a full heartbeat. Nacos does not limit its metadata, so the highest limit applies.
    ///
    /// # Errors
    /// A value is invalid.
    pub fn validate_in_heartbeat(self) -> Result<(Endpoint, Instance)> {
        validate::metadata(self.metadata.iter(), validate::METADATA_MAX).map_err(illegal_name_error)?;
        self.validate(validate::METADATA_MAX)
    }

    /// Like [`NewInstance::validate`], for an instance in a batch registration.
    ///
    /// # Errors
    /// A value is invalid.
    pub fn validate_in_batch(self, metadata_max: usize) -> Result<(Endpoint, Instance)> {
        let endpoint = self.endpoint()?;
        validate::host(&endpoint.ip).map_err(illegal_name_error)?;
        let mut instance = Instance {
            weight: validate_weight(self.weight.unwrap_or(1.0))?,
            enabled: self.enabled.unwrap_or(true),
            metadata: self.metadata,
            id: None,
        };
        injected_bugs::inject_instance_bug(&mut instance);
        check_metadata(&instance.metadata, metadata_max)?;
        let interval_ms = instance.heartbeat_interval_ms().unwrap_or(HEARTBEAT_INTERVAL_MS);
        if instance.heartbeat_timeout_ms() < interval_ms || instance.delete_timeout_ms() < interval_ms {
            return Err(Error::Invalid(
                "Instance 'heart beat interval' must less than 'heart beat timeout' and 'ip delete timeout'."
                    .to_owned(),
            ));
        }
        Ok((endpoint, instance))
    }

    /// Validates the instance's address and cluster name.
    ///
    /// # Errors
    /// A value is missing or invalid.
    pub fn endpoint(&self) -> Result<Endpoint> {
        if self.ip.trim().is_empty() {
            return Err(Error::Missing { name: "ip", kind: "" });
        }
        let endpoint = Endpoint::new(&self.ip, self.port, &self.cluster);
        validate::ip(&endpoint.ip).map_err(illegal_name_error)?;
        check_cluster(&endpoint.cluster)?;
        Ok(endpoint)
    }
}

/// The instance that a client deregisters.
#[derive(Clone, Debug)]
pub struct Deregistration {
    /// The instance's address and cluster. If the instance is not found in that cluster, the service's other clusters
    /// are searched.
    pub endpoint: Endpoint,
    /// The instance kind (ephemeral or persistent) that the client has specified, if any. If it does not
    /// match the instance, the deregistration is ignored, as observed in Nacos.
    pub kind: Option<InstanceKind>,
}

/// Validates a weight. Weights just above 0 are raised to 0.01, as in Nacos, so that the instance gets some traffic.
///
/// # Errors
/// The weight is out of range.
pub fn validate_weight(given: f64) -> Result<f64> {
    if !(0.0..=10_000.0).contains(&given) {
        return Err(Error::Naming {
            refusal: NamingRejection::Weight,
            text: "instance format invalid: The weights range from 0.0 to 10000.0".to_owned(),
        });
    }
    let least = if given > 0.0 { 0.01 } else { 0.0 };
    Ok(given.max(least))
}

/// Validates the name of a single cluster.
///
/// # Errors
/// The name is invalid.
pub fn check_cluster(name: &str) -> Result<()> {
    if name.contains(',') {
        return Err(illegal_name_error(validate::ValidationError::IllegalCharacters {
            name: "cluster",
        }));
    }
    validate::clusters(name).map_err(illegal_name_error)
}

/// Validates the size of metadata; `max` is [`ServiceRegistry::metadata_length_max`].
///
/// # Errors
/// The metadata is too large.
pub fn check_metadata(metadata: &Metadata, max: usize) -> Result<()> {
    validate::metadata(metadata.iter(), max)
        .map_err(|invalid| Error::Illegal(format!("{invalid} RNACOS_NAMING_METADATA_MAX sets this limit.")))
}

/// Validates the clusters in a query and creates the filter. `agent` is the name and version of the client.
///
/// # Errors
/// The name of a cluster is invalid.
pub fn parse_cluster_filter(clusters: &str, healthy_only: bool, agent: &str) -> Result<Filter> {
    validate::clusters(clusters).map_err(illegal_name_error)?;
    let mut filter = Filter {
        clusters: clusters.into(),
        healthy_only,
        with_disabled: false,
        own_only: is_own_program(agent),
    };
    injected_bugs::inject_filter_bug(&mut filter);
    Ok(filter)
}

/// The service registry: all services and their instances.
#[derive(Debug)]
pub struct ServiceRegistry {
    log: ReplicatedLog,
    state: Arc<Reader>,
    /// The in-memory service registry of this node.
    pub discovery: Arc<Discovery>,
    /// Runtime naming switches (Nacos `SwitchDomain`).
    switch_store: Arc<SwitchStore>,
    /// Reports whether this node has caught up enough to serve replicated data.
    readiness: Arc<LogReadiness>,
    /// Limits the memory of the writes that wait for their commit.
    pending_writes: MemoryBudget,
    settings: settings::Naming,
}

impl ServiceRegistry {
    /// Creates the registry service. `discovery` and `switch_store` must be registered for change events of the
    /// replicated state.
    pub fn new(
        shared: &SharedDependencies,
        discovery: Arc<Discovery>,
        switch_store: Arc<SwitchStore>,
        settings: settings::Naming,
    ) -> ServiceRegistry {
        ServiceRegistry {
            log: shared.log.clone(),
            state: Arc::clone(&shared.state),
            discovery,
            switch_store,
            readiness: Arc::clone(&shared.readiness),
            pending_writes: shared.node.request_budgets.naming_writes.clone(),
            settings,
        }
    }

    /// Maximum length of the metadata of an instance, a cluster or a service, in characters. It is only checked for new
    /// requests of clients and operators: other nodes may have a different setting.
    pub fn metadata_length_max(&self) -> usize {
        self.settings.metadata_max
    }

    /// The health checks that this node runs on persistent instances.
    pub fn health_checks(&self) -> HealthChecks {
        let is_on_by_default = self.state.documents().has_health_checks_by_default();
        HealthChecks::effective(self.settings.health_checks, is_on_by_default)
    }

    /// Registers or updates an instance that is kept alive by heartbeats.
    ///
    /// # Errors
    /// The service has persistent instances, or the registry is full.
    pub async fn register(
        &self,
        service: ServiceKey,
        endpoint: Endpoint,
        mut instance: Instance,
        healthy: bool,
    ) -> Result<()> {
        if injected_bugs::inject_registration_bug(&self.discovery, &service, &endpoint, &mut instance) {
            return Ok(());
        }
        let what = OperationKind::Register {
            instance: Arc::new(instance),
            healthy,
        };
        self.apply_instance_operation(service, endpoint, what)
            .await
            .map(drop)
    }

    /// Deregisters an instance, even if this node does not know it.
    ///
    /// # Errors
    /// This node is still starting, or the Raft write for a persistent instance fails.
    pub async fn deregister(
        &self,
        service: ServiceKey,
        leaving: Deregistration,
        caller: &Caller,
    ) -> Result<()> {
        let Deregistration { mut endpoint, kind } = leaving;
        injected_bugs::inject_deregistration_bug(&mut endpoint);
        let kind = match kind.or_else(|| self.known_instance_kind(&service, &endpoint)) {
            Some(kind) => kind,
            None => self.instance_kind_after_catch_up(&service, &endpoint).await,
        };
        match kind {
            InstanceKind::Ephemeral => {
                let what = OperationKind::DeregisterAnywhere;
                self.apply_instance_operation(service, endpoint, what)
                    .await
                    .map(drop)
            }
            InstanceKind::Persistent => {
                let is_known = |registry: &Registry, _| registry.instance(&service, &endpoint).is_some();
                if !self.discovery.with_registry(is_known) {
                    // Another node may just have registered the address in another cluster.
                    self.log.catch_up().await?;
                }
                let look = |registry: &Registry, _| registry.find_in_any_cluster(&service, &endpoint, kind);
                for place in self.discovery.with_registry(look) {
                    self.deregister_persistent(service.clone(), place, caller).await?;
                }
                Ok(())
            }
        }
    }

    /// Infers whether an instance is ephemeral or persistent, from the existing instance or else from its
    /// service. `None` if this node knows neither.
    fn known_instance_kind(&self, service: &ServiceKey, endpoint: &Endpoint) -> Option<InstanceKind> {
        self.discovery.with_registry(|registry, _| {
            let seen = registry.instance(service, endpoint);
            seen.map_or_else(
                || registry.service_kind(service),
                |seen| Some(InstanceKind::from_ephemeral(seen.ephemeral)),
            )
        })
    }

    /// Like [`ServiceRegistry::known_instance_kind`], but first catches up with the log. If the kind is still
    /// unknown, returns the default set by operators.
    async fn instance_kind_after_catch_up(&self, service: &ServiceKey, endpoint: &Endpoint) -> InstanceKind {
        // Without a quorum, fall back to the local state.
        if self.readiness.wait_until_state_readable().await.is_err() || self.log.catch_up().await.is_err() {
            tracing::debug!(%service, "cannot determine whether the instance to deregister is ephemeral or persistent: no quorum");
        }
        let default = || InstanceKind::from_ephemeral(self.switches().default_instance_ephemeral);
        self.known_instance_kind(service, endpoint)
            .unwrap_or_else(default)
    }

    /// Handles a heartbeat. `full` is the instance as described by a full heartbeat. Returns the time until the next
    /// heartbeat in milliseconds, or `None` if the instance is unknown and the client must register.
    ///
    /// # Errors
    /// Same as [`ServiceRegistry::register`].
    pub async fn heartbeat(
        &self,
        service: ServiceKey,
        endpoint: Endpoint,
        full: Option<Instance>,
    ) -> Result<Option<u64>> {
        if injected_bugs::ignores_heartbeats() {
            return Ok(Some(HEARTBEAT_INTERVAL_MS));
        }
        let full = full.map(Arc::new);
        match self
            .apply_instance_operation(service, endpoint, OperationKind::Beat { full })
            .await?
        {
            // The instance uses the default heartbeat interval, which operators may have changed with a naming switch.
            OperationResult::Beat {
                interval_ms: HEARTBEAT_INTERVAL_MS,
            } => Ok(Some(self.switches().client_beat_interval)),
            OperationResult::Beat { interval_ms } => Ok(Some(interval_ms)),
            _ => Ok(None),
        }
    }

    /// Whether a heartbeat belongs to a persistent instance. The kind of an existing service overrides a wrong claim.
    pub fn is_persistent_heartbeat(&self, service: &ServiceKey, claimed: Option<InstanceKind>) -> bool {
        claimed == Some(InstanceKind::Persistent)
            && self.listed_service_kind(service) != Some(InstanceKind::Ephemeral)
    }

    /// Handles a heartbeat for an instance that the client considers persistent. It has no effect. Returns the time
    /// until the next heartbeat, in milliseconds.
    ///
    /// # Errors
    /// There is no such persistent instance. An "unknown" response would make the client register an ephemeral one.
    pub fn persistent_heartbeat(&self, service: &ServiceKey, endpoint: &Endpoint) -> Result<u64> {
        let found = self.discovery.with_registry(|registry, _| {
            let place = registry.find_endpoint(service, endpoint);
            registry.instance(service, &place)
        });
        match found {
            Some(seen) if !seen.ephemeral => {
                let own = seen.instance.heartbeat_interval_ms();
                Ok(own.unwrap_or_else(|| self.switches().client_beat_interval))
            }
            _ => Err(Error::Invalid(format!(
                "persistent instance {}:{} of {} not found, and heartbeats apply only to ephemeral instances",
                endpoint.ip,
                endpoint.port,
                service.grouped_name()
            ))),
        }
    }

    async fn apply_instance_operation(
        &self,
        service: ServiceKey,
        endpoint: Endpoint,
        kind: OperationKind,
    ) -> Result<OperationResult> {
        let operation = InstanceOperation {
            service,
            endpoint,
            kind,
        };
        let service = operation.service.clone();
        match self.discovery.handle_operation(operation).await {
            OperationResult::WrongKind(holds) => {
                Err(instance_kind_mismatch_error(service.grouped_name(), holds))
            }
            OperationResult::Full => Err(memory::registry_full_error()),
            OperationResult::NotExecuted => Err(Error::Unavailable(
                "the service registry on this node is starting".to_owned(),
            )),
            done @ (OperationResult::Success
            | OperationResult::Beat { .. }
            | OperationResult::UnknownBeat) => Ok(done),
        }
    }

    /// The JSON of a service for applications, which may be inherited (nacos-protocol.md, "Service JSON"). The bytes
    /// are cached until the service changes.
    ///
    /// # Errors
    /// This node has not loaded all instances yet. The query can safely be retried.
    pub fn query(
        &self,
        service: &ServiceKey,
        filter: &Filter,
        form: ResponseFormat,
    ) -> Result<ResponseLookup> {
        self.check_list_readable(service, filter)?;
        Ok(self.discovery.query(service, filter, form))
    }

    /// `ip:port_healthy` for every instance of a service.
    pub fn instance_statuses(&self, service: &ServiceKey) -> Vec<String> {
        self.discovery.with_registry(|registry, _| {
            let instances = registry.instances(service);
            instances
                .map(|(place, seen)| format!("{}:{}_{}", place.ip, place.port, seen.healthy))
                .collect()
        })
    }

    /// Checks that an application can get the instance list of a service. A namespace falls back to its parent only
    /// if its own service is known to be empty, so each service up to the source must be loaded.
    ///
    /// # Errors
    /// Queries for the service cannot be served yet.
    pub fn check_list_readable(&self, service: &ServiceKey, filter: &Filter) -> Result<()> {
        self.readiness.check_instances_readable()?;
        if self.discovery.readiness() == Readiness::Ready {
            return Ok(());
        }

        let mut consulted = self
            .discovery
            .with_registry(|registry, _| registry.consulted_services(service, filter));
        if is_enabled(ServerBug::UnloadedServiceInherits) {
            consulted = Vec::from_iter(consulted.pop());
        }
        consulted
            .iter()
            .try_for_each(|service| self.check_service_loaded(service))
    }

    /// Checks that the own instances of a service can be served, over any protocol.
    ///
    /// # Errors
    /// Queries for the service cannot be served yet.
    pub(crate) fn check_service_readable(&self, service: &ServiceKey) -> Result<()> {
        self.readiness.check_instances_readable()?;
        self.check_service_loaded(service)
    }

    /// Checks that this node is not still loading the ephemeral instances of a service, or waiting for their clients.
    pub(crate) fn check_service_loaded(&self, service: &ServiceKey) -> Result<()> {
        match check_ready(self.discovery.service_readiness(service)) {
            Err(_) if self.service_kind(service) == Some(InstanceKind::Persistent) => Ok(()),
            ready => ready,
        }
    }

    /// Checks that queries of the registry can be served.
    ///
    /// # Errors
    /// Queries cannot be served yet.
    pub fn check_readable(&self) -> Result<()> {
        self.readiness.check_state_readable()?;
        check_ready(self.discovery.readiness())
    }
}

fn check_ready(readiness: Readiness) -> Result<()> {
    let reason = match readiness {
        Readiness::Ready | Readiness::Provisional => return Ok(()),
        Readiness::Loading => "the service registry is loading",
        Readiness::AwaitingClients => "waiting for clients to reconnect",
    };
    Err(Error::Unavailable(format!(
        "server is STARTING now, {reason}, please try again later!"
    )))
}

pub(super) fn instance_kind_mismatch_error(service: &str, holds: InstanceKind) -> Error {
    let (other, kind) = match holds {
        InstanceKind::Ephemeral => ("persistent", "ephemeral"),
        InstanceKind::Persistent => ("ephemeral", "persistent"),
    };
    // The message is copied from Nacos, including the trailing space.
    let text = format!(
        "errCode: 400, errMsg: Current service {service} is {kind} service, can't register {other} instance. "
    );
    Error::Naming {
        refusal: NamingRejection::WrongKind,
        text,
    }
}
