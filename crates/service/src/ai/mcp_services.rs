//! The services that the AI registry creates for MCP server versions with a direct (fixed) endpoint address.
//!
//! These services are derived from the configs, and change only after a commit. The committing request updates them
//! immediately. The leader reconciles them after all other commits, such as that of a proposal, and after a request
//! that failed partway.

use std::sync::Arc;
use std::time::Duration;

use super::mcp::McpServers;
use super::store::referenced_service_key;
use crate::base::blocking::run_blocking;
use crate::base::caller::Caller;
use crate::base::failure_log::FailureLog;
use crate::naming::NewInstance;
use domain::ai::{JsonObject, mcp, string_field};
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::{ClusterMetadata, Filter, Instance, InstanceKind, ServiceMetadata};
use engine::error::{Error, NamingRejection, Result};

/// Interval at which the leader looks for changed MCP server versions.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Service metadata key for the MCP endpoint address that was last registered. Operator changes to the
/// instances are kept as long as the MCP server version has that address.
const ASSIGNED_ADDRESS_KEY: &str = "__rnacos.ai.mcp.address__";

/// The direct endpoint of an MCP server version: a service and the instance to register in it.
pub(super) struct DirectEndpoint(ServiceKey, Endpoint, Instance);

impl McpServers {
    /// Reconciles the auto-created services with the MCP server configs while this node is the leader. Runs
    /// until its task is cancelled.
    pub async fn reconcile_services(self: Arc<Self>) {
        let failures = FailureLog::new("updating the services of MCP servers");
        let mut seen = None;
        loop {
            let changes = self.index.change_count();
            // Give the request that committed the change time to update the services first.
            tokio::time::sleep(CHECK_INTERVAL).await;
            let deleted = self.index.collect_deleted_versions(|namespace, name, version| {
                self.orphaned_service(namespace, name, version)
            });
            if !self.store.log.consensus().status().leads() {
                seen = None;
                continue;
            }
            if seen == Some(changes) && deleted.is_empty() {
                continue;
            }
            let servers = Arc::clone(&self);
            let caller = Caller::default();
            let mut done = Ok(());
            let missing = run_blocking(move || servers.missing_endpoints())
                .await
                .unwrap_or_else(|error| {
                    done = Err(error);
                    Vec::new()
                });
            for service in deleted {
                done = done.and(self.delete_service(service, &caller).await);
            }
            for direct in missing {
                done = done.and(self.create_direct_service(direct, &caller).await);
            }
            seen = failures.record_result(done).map(|()| changes);
        }
    }

    /// Registers the direct endpoint of an MCP server version that was just committed.
    pub(super) async fn register_direct_endpoint(
        &self,
        namespace: &NamespaceId,
        server: &JsonObject,
        caller: &Caller,
    ) {
        if let Ok(Some(direct)) = self.direct_endpoint(namespace, server)
            && let Err(error) = self.create_direct_service(direct, caller).await
        {
            tracing::warn!(%error, "failed to register the endpoint of an MCP server; will retry");
        }
    }

    /// Deletes the auto-created services of MCP server versions that were just deleted.
    pub(super) async fn delete_version_services(
        &self,
        namespace: &NamespaceId,
        name: &str,
        versions: &[String],
        caller: &Caller,
    ) {
        for version in versions {
            if let Some(service) = self.orphaned_service(namespace, name, version)
                && let Err(error) = self.delete_service(service, caller).await
            {
                tracing::warn!(%error, "failed to delete the service of a deleted MCP server; will retry");
            }
        }
    }

    /// The direct endpoint of an MCP server version, if it has one.
    ///
    /// # Errors
    /// The registry would reject the address.
    pub(super) fn direct_endpoint(
        &self,
        namespace: &NamespaceId,
        server: &JsonObject,
    ) -> Result<Option<DirectEndpoint>> {
        let Some((ip, port)) = mcp::direct_address(server) else {
            return Ok(None);
        };
        let name = string_field(server, "name");
        let version = mcp::specification_version(server);
        let service =
            auto_created_service_key(namespace, name.unwrap_or_default(), version.unwrap_or_default())?;
        if self.store.registry.service_kind(&service) == Some(InstanceKind::Ephemeral) {
            return Err(Error::Invalid(format!(
                "service {service} has ephemeral instances; to use a direct endpoint, release a new version"
            )));
        }
        let instance = NewInstance {
            ip: ip.into(),
            port,
            ..NewInstance::default()
        };
        let (endpoint, instance) = instance.validate(self.store.registry.metadata_length_max())?;
        Ok(Some(DirectEndpoint(service, endpoint, instance)))
    }

    /// The direct address of an MCP server version, if `service` will list it but has not been set up yet. The version
    /// is served from its commit on, so responses must not wait for that.
    pub(super) fn pending_direct_address(
        &self,
        server: &JsonObject,
        service: &mcp::ServiceRef,
    ) -> Option<mcp::Address> {
        let address = mcp::direct_address(server)?;
        let key = referenced_service_key(service).ok()?;
        let is_own = mcp::owning_server_name(&key).as_deref() == string_field(server, "name");
        let is_assigned = self.service_metadata_value(&key, ASSIGNED_ADDRESS_KEY).is_some();
        (is_own && !is_assigned).then_some(address)
    }

    /// The direct MCP endpoints that are not yet registered in their services. Reads all versions.
    fn missing_endpoints(&self) -> Vec<DirectEndpoint> {
        let mut found = Vec::new();
        let followed = self.store.configs.state.sync_task();
        for (namespace, name) in self.index.names() {
            // In a read-only namespace that is synced from another site, only the sync writes instances.
            let is_copy = followed
                .as_ref()
                .is_some_and(|task| task.is_namespace_read_only(&namespace));
            let Some(known) = self.index.find(&namespace, &name).filter(|_| !is_copy) else {
                continue;
            };
            for (version, _) in known.summary.version_states() {
                let server = self
                    .stored_specification(&namespace, &name, known.id(), version)
                    .ok();
                // Skip a manually edited config that contains the name or version of another MCP server.
                let server = server.filter(|it| {
                    string_field(it, "name") == Some(&name) && mcp::specification_version(it) == Some(version)
                });
                match server.map_or(Ok(None), |server| self.direct_endpoint(&namespace, &server)) {
                    Ok(direct) => found.extend(direct),
                    Err(error) => {
                        tracing::warn!(%error, "a version of MCP server {name} is missing its endpoint")
                    }
                }
            }
        }
        found.retain(|DirectEndpoint(service, endpoint, _)| {
            self.service_metadata_value(service, ASSIGNED_ADDRESS_KEY) != Some(endpoint.to_string())
        });
        found
    }

    /// Creates a service with one persistent instance. Nothing connects to the address, so it is never health-checked.
    async fn create_direct_service(
        &self,
        DirectEndpoint(service, endpoint, instance): DirectEndpoint,
        caller: &Caller,
    ) -> Result<()> {
        let registry = &self.store.registry;
        let mut set = registry
            .describe(&service)
            .map(|found| found.settings)
            .unwrap_or_else(|| ServiceMetadata {
                ephemeral: false,
                metadata: [(mcp::GENERATED_SERVICE_METADATA_KEY, "true")]
                    .into_iter()
                    .collect(),
                ..ServiceMetadata::default()
            });
        match registry
            .create_service(service.clone(), set.clone(), caller)
            .await
        {
            Err(Error::Naming {
                refusal: NamingRejection::ServiceExists,
                ..
            }) => {}
            created => created?,
        }
        let unchecked = ClusterMetadata {
            checker: r#"{"type":"NONE"}"#.into(),
            ..crate::naming::lists::default_cluster_metadata()
        };
        registry
            .update_cluster(service.clone(), &endpoint.cluster, unchecked, caller)
            .await?;
        let given = endpoint.to_string();
        let before = self.service_addresses(&service)?;
        // Do not re-register an existing instance, so that it keeps the settings made by operators.
        if !before.contains(&endpoint) {
            registry
                .register_persistent(service.clone(), endpoint.clone(), instance, true, caller)
                .await?;
        }
        for other in before.into_iter().filter(|other| *other != endpoint) {
            registry
                .deregister_persistent(service.clone(), other, caller)
                .await?;
        }
        let others = set
            .metadata
            .iter()
            .filter(|(name, _)| *name != ASSIGNED_ADDRESS_KEY);
        set.metadata = others.chain([(ASSIGNED_ADDRESS_KEY, given.as_str())]).collect();
        registry.update_service(service, set, caller).await
    }

    /// The service of a deleted MCP server version, if the AI registry created it and no other version uses
    /// it.
    fn orphaned_service(&self, namespace: &NamespaceId, name: &str, version: &str) -> Option<ServiceKey> {
        let service = auto_created_service_key(namespace, name, version).ok()?;
        let is_listed = self
            .index
            .find(namespace, name)
            .is_some_and(|it| it.summary.version_state(version).is_some());
        let is_used = || {
            self.registration_services(namespace, name)
                .is_ok_and(|all| all.contains(&service))
        };
        let is_copy = self
            .store
            .configs
            .state
            .sync_task()
            .is_some_and(|task| task.is_namespace_read_only(namespace));
        (self.is_auto_created(&service) && !is_listed && !is_copy && !is_used()).then_some(service)
    }

    async fn delete_service(&self, service: ServiceKey, caller: &Caller) -> Result<()> {
        for endpoint in self.service_addresses(&service)? {
            self.store
                .registry
                .deregister_persistent(service.clone(), endpoint, caller)
                .await?;
        }
        self.store.registry.delete_service(service, caller).await
    }

    fn service_addresses(&self, service: &ServiceKey) -> Result<Vec<Endpoint>> {
        let filter = Filter {
            with_disabled: true,
            ..Filter::default()
        };
        let hosts = self.store.registry.consumer_view(service, &filter)?.hosts;
        Ok(hosts.into_iter().map(|(endpoint, _)| endpoint).collect())
    }
}

/// The service that the AI registry creates for an MCP server version.
fn auto_created_service_key(namespace: &NamespaceId, name: &str, version: &str) -> Result<ServiceKey> {
    let service = referenced_service_key(&mcp::generated_service(namespace, name, version))?;
    // Colons in a version, or spaces in a name while name validation is off, can produce the service name of another
    // server.
    if mcp::owning_server_name(&service).as_deref() != Some(name) {
        return Err(Error::Invalid(format!(
            "version {version} of MCP server {name} cannot have a direct endpoint: service {service} belongs to \
             another MCP server"
        )));
    }
    Ok(service)
}
