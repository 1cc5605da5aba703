//! Operations on naming that go through the Raft log: persistent instances, and settings of services,
//! clusters and instances (nacos-protocol.md, "Services over HTTP").
//!
//! Whether a service has instances is looked up in the registry of this node, because the replicated state does not
//! contain ephemeral ones. The state machine checks its own part again when the command is applied. Two concurrent
//! requests can still interleave. In the worst case, a service is deleted while its first ephemeral instance registers;
//! the instance then stays.

use std::collections::HashSet;
use std::sync::Arc;

use super::{ServiceRegistry, instance_kind_mismatch_error};
use crate::base::caller::Caller;
use crate::base::error_mapping::unexpected_outcome_error;
use crate::base::injected_bugs;
use domain::model::{Endpoint, ServiceKey};
use domain::naming::{
    Checker, ClusterMetadata, EnableIntent, Filter, Instance, InstanceKind, MetadataPatch, OverridePatch,
    Registry, ServiceMetadata, ServiceRejection, StoredInstance,
};
use domain::state::{Command, NAMING_BATCH_MAX, NamingCommand, Outcome};
use engine::error::{Error, NamingRejection, Result};
use settings::HealthChecks;

/// Maximum length of the JSON of a selector or a health checker, in bytes.
const JSON_BYTES_MAX: usize = 4_096;

/// Validates the JSON of a selector; blank means none.
///
/// # Errors
/// The type of the selector is unknown.
pub fn validate_selector(json: &str) -> Result<Box<str>> {
    let unknown = || naming_rejection_error(NamingRejection::Selector, "not match any type of selector!");
    let json = json.trim();
    if json.is_empty() {
        return Ok(Box::default());
    }
    if json.len() > JSON_BYTES_MAX {
        return Err(unknown());
    }
    let value: serde_json::Value = serde_json::from_str(json).map_err(|_cause| unknown())?;
    match value.get("type").and_then(serde_json::Value::as_str) {
        Some("none" | "label") => Ok(json.into()),
        _ => Err(unknown()),
    }
}

/// Validates the JSON of a health checker.
///
/// # Errors
/// The health checker is invalid.
pub fn validate_health_checker(json: &str) -> Result<Box<str>> {
    let json = json.trim();
    if json.len() > JSON_BYTES_MAX {
        return Err(Error::Invalid(format!(
            "the health checker is longer than {JSON_BYTES_MAX} bytes"
        )));
    }
    match Checker::parse(json) {
        Ok(_) => Ok(json.into()),
        Err(wrong) => Err(Error::Invalid(wrong.to_string())),
    }
}

/// A selection of instances of a service.
#[derive(Clone, Debug, Default)]
pub struct InstanceSelection {
    /// Only instances of this kind; `None`: both.
    pub kind: Option<InstanceKind>,
    /// Only these instances; `None`: all.
    pub endpoints: Option<HashSet<Endpoint>>,
}

impl ServiceRegistry {
    /// Registers or updates a persistent instance. On success it is visible on this node, and stays until it is
    /// deregistered.
    ///
    /// # Errors
    /// The service has ephemeral instances, or the Raft write fails.
    pub async fn register_persistent(
        &self,
        service: ServiceKey,
        endpoint: Endpoint,
        instance: Instance,
        healthy: bool,
        caller: &Caller,
    ) -> Result<()> {
        let named = service.grouped_name().to_owned();
        if self.service_kind(&service) == Some(InstanceKind::Ephemeral) {
            return Err(instance_kind_mismatch_error(&named, InstanceKind::Ephemeral));
        }
        let persistent = StoredInstance {
            instance: Arc::new(instance),
            healthy,
        };
        if injected_bugs::inject_persistent_instance_bug(&self.discovery, &service, &endpoint, &persistent) {
            return Ok(());
        }
        // A service has at most one instance per address (nacos-protocol.md, "Data model"). A previous instance in
        // another cluster is removed only after the new one is registered, so that consumers always see the address.
        let before =
            |registry: &Registry, _| registry.persistent_instances_in_other_clusters(&service, &endpoint);
        let before = self.discovery.with_registry(before);
        let command = NamingCommand::InstancePut {
            service: service.clone(),
            endpoint,
            persistent,
        };
        match self.propose_within_budget(caller, command).await? {
            Outcome::NamingDone => {
                for place in before {
                    self.deregister_persistent(service.clone(), place, caller).await?;
                }
                Ok(())
            }
            Outcome::NamingRefused(ServiceRejection::WrongKind) => {
                Err(instance_kind_mismatch_error(&named, InstanceKind::Ephemeral))
            }
            other => Err(unexpected_outcome_error(other)),
        }
    }

    /// Deregisters a persistent instance, even if this node does not know it.
    ///
    /// # Errors
    /// The Raft write fails.
    pub(crate) async fn deregister_persistent(
        &self,
        service: ServiceKey,
        mut endpoint: Endpoint,
        caller: &Caller,
    ) -> Result<()> {
        injected_bugs::inject_deregistration_bug(&mut endpoint);
        let command = Command::Naming(NamingCommand::InstanceRemove { service, endpoint });
        match self.log.propose(caller, command).await? {
            Outcome::NamingChanged(_) => Ok(()),
            other => Err(unexpected_outcome_error(other)),
        }
    }

    /// Creates a service.
    ///
    /// # Errors
    /// The service has settings or instances already, or the Raft write fails.
    pub async fn create_service(
        &self,
        service: ServiceKey,
        settings: ServiceMetadata,
        caller: &Caller,
    ) -> Result<()> {
        check_protect_threshold(&settings)?;
        let exists = naming_rejection_error(
            NamingRejection::ServiceExists,
            format!("specified service {} already exists!", service.grouped_name()),
        );
        if self.service_kind(&service).is_some() {
            return Err(exists);
        }
        let command = NamingCommand::ServiceCreate { service, settings };
        match self.propose_within_budget(caller, command).await? {
            Outcome::NamingDone => Ok(()),
            Outcome::NamingRefused(ServiceRejection::Exists) => Err(exists),
            other => Err(unexpected_outcome_error(other)),
        }
    }

    /// Changes the settings of a service, except its kind.
    ///
    /// # Errors
    /// The service does not exist, or the Raft write fails.
    pub async fn update_service(
        &self,
        service: ServiceKey,
        mut settings: ServiceMetadata,
        caller: &Caller,
    ) -> Result<()> {
        check_protect_threshold(&settings)?;
        let named = service.grouped_name().to_owned();
        let Some(kind) = self.listed_service_kind(&service) else {
            return Err(service_not_found(&service));
        };
        settings.ephemeral = kind == InstanceKind::Ephemeral;
        let command = NamingCommand::ServicePut { service, settings };
        match self.propose_within_budget(caller, command).await? {
            Outcome::NamingDone => Ok(()),
            Outcome::NamingRefused(ServiceRejection::WrongKind) => {
                Err(instance_kind_mismatch_error(&named, InstanceKind::Persistent))
            }
            other => Err(unexpected_outcome_error(other)),
        }
    }

    /// Deletes a service and all settings of its clusters and instances.
    ///
    /// # Errors
    /// The service does not exist or has instances, or the Raft write fails.
    pub async fn delete_service(&self, service: ServiceKey, caller: &Caller) -> Result<()> {
        let missing = service_not_found(&service);
        let not_empty = naming_rejection_error(
            NamingRejection::ServiceNotEmpty,
            format!(
                "Service {} is not empty, can't be delete. Please unregister instance first",
                service.grouped_name()
            ),
        );
        let Some(kind) = self.listed_service_kind(&service) else {
            return Err(missing);
        };
        if !self
            .selected_instances(&service, &InstanceSelection::default())
            .is_empty()
        {
            return Err(not_empty);
        }
        let has_settings = |registry: &Registry, _| {
            let settings = registry.operator_settings(&service);
            settings.is_some_and(|settings| settings.service.is_some())
        };
        if !self.discovery.with_registry(has_settings) {
            // The service was created implicitly by registrations, so it is not in the log. Create it there first, so
            // that its deletion reaches every node.
            let settings = ServiceMetadata {
                ephemeral: kind == InstanceKind::Ephemeral,
                ..ServiceMetadata::default()
            };
            let service = service.clone();
            match self
                .log
                .propose(
                    caller,
                    Command::Naming(NamingCommand::ServiceCreate { service, settings }),
                )
                .await?
            {
                // Another request may have created the service in the meantime.
                Outcome::NamingDone | Outcome::NamingRefused(ServiceRejection::Exists) => {}
                other => return Err(unexpected_outcome_error(other)),
            }
        }
        match self
            .log
            .propose(caller, Command::Naming(NamingCommand::ServiceRemove(service)))
            .await?
        {
            Outcome::NamingDone => Ok(()),
            Outcome::NamingRefused(ServiceRejection::Missing) => Err(missing),
            Outcome::NamingRefused(ServiceRejection::NotEmpty) => Err(not_empty),
            other => Err(unexpected_outcome_error(other)),
        }
    }

    /// Changes the settings of a cluster, which need not have instances. The checker must have been validated
    /// by [`validate_health_checker`].
    ///
    /// # Errors
    /// The service does not exist, or the Raft write fails.
    pub async fn update_cluster(
        &self,
        service: ServiceKey,
        cluster: &str,
        settings: ClusterMetadata,
        caller: &Caller,
    ) -> Result<()> {
        let named = service.grouped_name().to_owned();
        let Some(kind) = self.listed_service_kind(&service) else {
            return Err(naming_rejection_error(
                NamingRejection::Other,
                format!("service not found:{named}"),
            ));
        };
        let command = NamingCommand::ClusterPut {
            service,
            cluster: cluster.into(),
            settings,
            ephemeral: kind == InstanceKind::Ephemeral,
        };
        match self.propose_within_budget(caller, command).await? {
            Outcome::NamingDone => Ok(()),
            Outcome::NamingRefused(ServiceRejection::WrongKind) => {
                Err(instance_kind_mismatch_error(&named, InstanceKind::Persistent))
            }
            other => Err(unexpected_outcome_error(other)),
        }
    }

    /// Sets weight, `enabled` and metadata of an instance, which override the client's values. The instance need not
    /// exist yet.
    ///
    /// # Errors
    /// The service does not exist, or the Raft write fails.
    pub async fn set_instance(
        &self,
        service: ServiceKey,
        endpoint: Endpoint,
        instance: Instance,
        intent: EnableIntent,
        caller: &Caller,
    ) -> Result<()> {
        if self.listed_service_kind(&service).is_none() {
            let namespace = service.namespace_id();
            // The error message is copied from Nacos, including the Java class fields that it prints.
            return Err(naming_rejection_error(
                NamingRejection::Instance,
                format!(
                    "service not found, namespace: {0}, service: Service{{namespace='{0}', group='{1}', name='{2}', \
                     ephemeral=true, revision=0}}",
                    namespace.as_public_str(),
                    service.group(),
                    service.name()
                ),
            ));
        }
        let patch = OverridePatch {
            weight: Some(instance.weight),
            enabled: Some(instance.enabled),
            intent,
            metadata: MetadataPatch::Set(instance.metadata),
            ..OverridePatch::default()
        };
        let place = self.stored_endpoint(&service, &endpoint);
        self.put_override(&service, place, patch, caller).await
    }

    /// Overrides some of the values that the client registered for an instance.
    ///
    /// # Errors
    /// The instance does not exist, or the Raft write fails.
    pub async fn patch_instance(
        &self,
        service: ServiceKey,
        endpoint: Endpoint,
        patch: OverridePatch,
        caller: &Caller,
    ) -> Result<()> {
        let endpoint = self.stored_endpoint(&service, &endpoint);
        let known = self
            .discovery
            .with_registry(|registry, _| registry.instance(&service, &endpoint).is_some());
        if !known {
            return Err(Error::NotFound("no matched ip found!".to_owned()));
        }
        self.put_override(&service, endpoint, patch, caller).await
    }

    /// Changes an instance so that consumers see the values of `patch`. Enabling an instance that an operator
    /// took offline first removes the operator override. If the application has disabled the instance too, a
    /// second write overrides that.
    async fn put_override(
        &self,
        service: &ServiceKey,
        place: Endpoint,
        mut patch: OverridePatch,
        caller: &Caller,
    ) -> Result<()> {
        // The state ignores such a value, but the audit log would still report it.
        let is_ignored = |registry: &Registry, _| {
            let current = registry
                .operator_settings(service)
                .and_then(|settings| settings.instances.get(&place));
            current.is_some_and(|current| current.ignores_enabled(&patch))
        };
        if self.discovery.with_registry(is_ignored) {
            patch.enabled = None;
        }
        let enables = patch.enabled == Some(true);
        self.put_overrides(service, vec![place.clone()], patch.clone(), caller)
            .await?;
        let is_disabled = |registry: &Registry, _| {
            registry
                .instance(service, &place)
                .is_some_and(|seen| !seen.instance.enabled)
        };
        if enables && self.discovery.with_registry(is_disabled) {
            return self.put_overrides(service, vec![place], patch, caller).await;
        }
        Ok(())
    }

    /// Changes the metadata of several instances. Returns those that exist, with their kind.
    ///
    /// # Errors
    /// The Raft write fails. With more than [`NAMING_BATCH_MAX`] instances, some may have been changed.
    pub async fn update_metadata_batch(
        &self,
        service: ServiceKey,
        chosen: InstanceSelection,
        metadata: MetadataPatch,
        caller: &Caller,
    ) -> Result<Vec<(Endpoint, InstanceKind)>> {
        let updated = self.selected_instances(&service, &chosen);
        let patch = OverridePatch {
            metadata,
            ..OverridePatch::default()
        };
        for part in updated.chunks(NAMING_BATCH_MAX) {
            let endpoints = part.iter().map(|(endpoint, _)| endpoint.clone()).collect();
            self.put_overrides(&service, endpoints, patch.clone(), caller)
                .await?;
        }
        Ok(updated)
    }

    /// Sets the health of a persistent instance that has no health checks. The instance need not be known.
    ///
    /// # Errors
    /// The service has ephemeral instances, health checks are enabled for the cluster, or the Raft write
    /// fails.
    pub async fn set_health(
        &self,
        service: ServiceKey,
        endpoint: Endpoint,
        healthy: bool,
        caller: &Caller,
    ) -> Result<()> {
        let (place, cluster, checker) = self.discovery.with_registry(|registry, _| {
            let place = registry.find_endpoint(&service, &endpoint);
            // As in Nacos, the cluster named in the request determines whether health checks apply, even if
            // the instance is in another cluster.
            let is_named = &*endpoint.cluster != Endpoint::DEFAULT_CLUSTER;
            let cluster = Arc::clone(if is_named {
                &endpoint.cluster
            } else {
                &place.cluster
            });
            let overlay = registry.operator_settings(&service);
            let set = overlay.and_then(|overlay| overlay.clusters.get(&cluster));
            let checker = set.map(|set| Checker::parse(&set.checker).unwrap_or(Checker::None));
            (place, cluster, checker.unwrap_or_default())
        });
        let is_checked = match checker {
            Checker::Tcp => self.health_checks() != HealthChecks::Off,
            Checker::Http(_) => self.health_checks() == HealthChecks::All,
            Checker::None | Checker::Mysql => false,
        };
        let kind = self.service_kind(&service);
        let is_ephemeral = kind == Some(InstanceKind::Ephemeral);
        // Reject manual health updates for instances that are health-checked or send heartbeats. Nacos gives
        // the same response for an unknown service.
        if checker != Checker::None && (kind != Some(InstanceKind::Persistent) || is_checked) {
            return Err(naming_rejection_error(
                NamingRejection::HealthCheckEnabled,
                format!(
                    "health check is still working, service: {}, cluster: {cluster}",
                    service.grouped_name(),
                ),
            ));
        }
        if is_ephemeral {
            let named = service.grouped_name();
            return Err(naming_rejection_error(
                NamingRejection::HealthCheckEnabled,
                format!(
                    "{named} has ephemeral instances: their health depends on their clients and cannot be set \
                     manually"
                ),
            ));
        }
        self.store_health(&[(service, place, healthy)], caller).await
    }

    /// Stores the health of persistent instances. Instances that no longer exist are skipped.
    ///
    /// # Errors
    /// The Raft write fails.
    pub(crate) async fn store_health(
        &self,
        changes: &[(ServiceKey, Endpoint, bool)],
        caller: &Caller,
    ) -> Result<()> {
        for batch in changes.chunks(NAMING_BATCH_MAX) {
            match self
                .log
                .propose(caller, Command::Naming(NamingCommand::Health(batch.to_vec())))
                .await?
            {
                Outcome::NamingChanged(_) => {}
                other => return Err(unexpected_outcome_error(other)),
            }
        }
        Ok(())
    }

    pub(super) async fn put_overrides(
        &self,
        service: &ServiceKey,
        endpoints: Vec<Endpoint>,
        patch: OverridePatch,
        caller: &Caller,
    ) -> Result<()> {
        // Operator overrides for ephemeral instances that were synced from another site apply only locally.
        if self.service_kind(service) == Some(InstanceKind::Persistent) {
            self.check_namespace_writable(service, caller)?;
        }
        let command = NamingCommand::OverridePut {
            service: service.clone(),
            endpoints,
            patch,
        };
        match self.propose_within_budget(caller, command).await? {
            Outcome::NamingDone => Ok(()),
            Outcome::NamingRefused(rejection @ ServiceRejection::TooLarge) => Err(naming_rejection_error(
                NamingRejection::Instance,
                rejection.to_string(),
            )),
            other => Err(unexpected_outcome_error(other)),
        }
    }

    /// Checks that a service is not a read-only copy of another site's.
    pub(crate) fn check_namespace_writable(&self, service: &ServiceKey, caller: &Caller) -> Result<()> {
        self.log.check_namespace_writable(caller, &service.namespace_id())
    }

    /// Returns the endpoint under which the registry stores an instance, whose address may be formatted
    /// differently.
    fn stored_endpoint(&self, service: &ServiceKey, there: &Endpoint) -> Endpoint {
        self.discovery
            .with_registry(|registry, _| registry.find_endpoint(service, there))
    }

    /// Whether a listed service is ephemeral or persistent; an empty service has the kind of its last
    /// instance.
    pub(super) fn listed_service_kind(&self, service: &ServiceKey) -> Option<InstanceKind> {
        self.discovery
            .with_registry(|registry, _| registry.last_known_service_kind(service))
    }

    /// Whether a service is ephemeral or persistent; `None` if it accepts either kind.
    pub(crate) fn service_kind(&self, service: &ServiceKey) -> Option<InstanceKind> {
        self.discovery
            .with_registry(|registry, _| registry.service_kind(service))
    }

    fn selected_instances(
        &self,
        service: &ServiceKey,
        chosen: &InstanceSelection,
    ) -> Vec<(Endpoint, InstanceKind)> {
        let everything = Filter {
            with_disabled: true,
            ..Filter::default()
        };
        let view = self
            .discovery
            .with_registry(|registry, _| registry.view(service, &everything));
        let hosts = view.unwrap_or_default().hosts.into_iter();
        let hosts = hosts.map(|(endpoint, seen)| (endpoint, InstanceKind::from_ephemeral(seen.ephemeral)));
        hosts
            .filter(|(endpoint, kind)| {
                chosen.kind.is_none_or(|wanted| wanted == *kind)
                    && chosen
                        .endpoints
                        .as_ref()
                        .is_none_or(|endpoints| endpoints.contains(endpoint))
            })
            .collect()
    }
}

fn naming_rejection_error(refusal: NamingRejection, text: impl Into<String>) -> Error {
    Error::Naming {
        refusal,
        text: text.into(),
    }
}

fn service_not_found(service: &ServiceKey) -> Error {
    naming_rejection_error(
        NamingRejection::NoService,
        format!("service {} not found!", service.grouped_name()),
    )
}

/// Validates the protection threshold. Any number is accepted, as in Nacos. Above 1, a service is always protected;
/// below 0, never.
fn check_protect_threshold(set: &ServiceMetadata) -> Result<()> {
    if set.protect_threshold.is_finite() {
        Ok(())
    } else {
        Err(Error::Invalid("protectThreshold is not a number".to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selector_type_must_be_known() {
        assert_eq!(validate_selector(" "), Ok(Box::default()));
        assert_eq!(
            validate_selector("{\"type\":\"none\"}"),
            Ok("{\"type\":\"none\"}".into())
        );
        assert!(validate_selector("{\"type\":\"label\",\"expression\":\"\"}").is_ok());
        for unknown in ["{}", "{\"type\":\"nosuch\"}", "nope", "[]", "{\"type\":1}"] {
            let Err(Error::Naming { refusal, text }) = validate_selector(unknown) else {
                panic!("{unknown} was taken")
            };
            assert_eq!(
                (refusal, text.as_str()),
                (NamingRejection::Selector, "not match any type of selector!")
            );
        }
    }

    #[test]
    fn only_supported_health_checkers_are_accepted() {
        assert!(validate_health_checker("{\"type\":\"TCP\"}").is_ok());
        assert!(matches!(
            validate_health_checker("{\"type\":\"NOSUCH\"}"),
            Err(Error::Invalid(_))
        ));
        let long = format!(
            "{{\"type\":\"HTTP\",\"path\":\"/{}\"}}",
            "x".repeat(JSON_BYTES_MAX)
        );
        assert!(matches!(validate_health_checker(&long), Err(Error::Invalid(_))));
    }
}
