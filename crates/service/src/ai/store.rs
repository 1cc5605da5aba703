//! Storage access and permission checks shared by all parts of the AI registry.
//!
//! The permission for an MCP server or an agent covers the services that the registry creates for its versions. Any
//! other service needs its own permission. A reference is checked each time it is resolved, not only when it is
//! released, because any user who may write the config of a server can insert a reference.

use std::sync::Arc;

use super::serving::VersionCatalogs;
use crate::access::{AccessDenied, CallerPermissions};
use crate::base::blocking::run_blocking;
use crate::base::caller::Caller;
use crate::base::error_mapping::table_read_error;
use crate::base::replicated_log::ReplicatedLog;
use crate::config::{ConfigWrite, Configs};
use crate::naming::{ServiceName, ServiceRegistry};
use crate::release::{Release, ReleaseResult, Releases};
use domain::access::{Action, Resource};
use domain::ai::mcp::{self, ServiceRef};
use domain::ai::summary;
use domain::config::batch::BatchStepPrecondition;
use domain::config::{Entry, VersionSelector};
use domain::model::{
    Attributes, ConfigKey, ConfigType, NamespaceId, PageRequest, Reason, ServiceKey, validate,
};
use domain::state::Feature;
use engine::error::{AiRejection, Error, Result};

/// Maximum number of attempts when a change conflicts with concurrent changes.
const CONFLICT_ATTEMPTS_MAX: usize = 5;

/// The components through which the AI registry reads and writes its data.
#[derive(Clone, Debug)]
pub struct AiStore {
    /// Stores MCP servers and agents.
    pub configs: Arc<Configs>,
    /// Stores the addresses of MCP servers and agents as service instances.
    pub registry: Arc<ServiceRegistry>,
    /// The parsed summaries of MCP servers and agents.
    pub catalogs: Arc<VersionCatalogs>,
    /// Commits all changes.
    pub releases: Arc<Releases>,
    /// Reports whether this node is the leader.
    pub log: ReplicatedLog,
    /// Whether resources with the scope `PUBLIC` can be read without permission.
    pub is_public: bool,
}

/// A config of the AI registry.
pub(super) struct AiConfigDocument<'a> {
    pub(super) key: ConfigKey,
    pub(super) content: String,
    /// Name of the server or agent.
    pub(super) name: &'a str,
    pub(super) tags: String,
    pub(super) expected: BatchStepPrecondition,
}

impl AiStore {
    /// Checks read permission. Call this before any lookup, so that the response does not reveal whether a private
    /// entry exists.
    pub(super) fn check_read_permission(
        &self,
        caller: &Caller,
        namespace: &NamespaceId,
        name: &str,
    ) -> Result<()> {
        self.releases.check_permission(
            caller,
            Resource::for_ai_resource(namespace, Some(name)),
            Action::Read,
        )
    }

    /// Like [`AiStore::check_read_permission`], for write routes.
    pub(super) fn check_write_permission(
        &self,
        caller: &Caller,
        namespace: &NamespaceId,
        name: &str,
    ) -> Result<()> {
        self.releases.check_permission(
            caller,
            Resource::for_ai_resource(namespace, Some(name)),
            caller.release_options.required_action(),
        )
    }

    /// Whether the caller may read a resource, which may have the scope `PUBLIC`.
    pub fn is_visible(&self, caller: &Caller, namespace: &NamespaceId, name: &str, is_public: bool) -> bool {
        (is_public && self.is_public) || self.check_read_permission(caller, namespace, name).is_ok()
    }

    /// Checks the permission for a service that an MCP server refers to.
    pub(super) fn check_service_permission(
        &self,
        caller: &Caller,
        service: &ServiceKey,
        action: Action,
    ) -> Result<()> {
        let namespace = service.namespace_id();
        let owner = mcp::owning_server_name(service);
        let server = owner
            .as_deref()
            .map(|name| Resource::for_ai_resource(&namespace, Some(name)));
        if server.is_some_and(|server| self.releases.check_permission(caller, server, action).is_ok()) {
            return Ok(());
        }
        self.releases
            .check_permission(caller, Resource::service(service), action)
    }

    /// Records for `rnacos clients --refused` that a response omits something that the caller may not read.
    pub(super) fn record_omission(&self, caller: &Caller) {
        CallerPermissions::new(&self.releases.access, caller.clone())
            .record_rejected(AccessDenied::NotAllowed);
    }

    /// If the version whose config is `key` was deleted from the entry with this summary, returns the version that has
    /// replaced it. A restarting provider or a pipeline releases the deleted version again. It is then stored as rolled
    /// back: that keeps the withdrawal, and unlike a rejection, lets its providers register.
    pub(super) async fn replacement_of_deleted_version(
        &self,
        stored_summary: &Entry,
        key: ConfigKey,
    ) -> Result<Option<String>> {
        if !self.configs.state.has_deleted(&key) {
            return Ok(None);
        }
        let state = Arc::clone(&self.configs.state);
        let newest = PageRequest { number: 1, size: 1 };
        let history = run_blocking(move || state.history(&key, newest)).await?;
        let deletion = history.map_err(table_read_error)?.items.pop();
        // An earlier deletion belongs to another entry of this name, which was deleted as a whole.
        if deletion.is_none_or(|deletion| deletion.at_ms <= stored_summary.created_ms) {
            return Ok(None);
        }

        let parsed = summary::parse_summary(&stored_summary.content).unwrap_or_default();
        Ok(summary::highest_accepted_version(&parsed).map(str::to_owned))
    }

    /// Adds a config publish step to the release.
    pub(super) fn add_publish_step(
        &self,
        release: &mut Release,
        document: AiConfigDocument<'_>,
        caller: &Caller,
    ) -> Result<()> {
        let attributes = Attributes {
            kind: ConfigType::Json,
            app_name: document.name.into(),
            tags: Attributes::parse_tags(&document.tags),
            ..Attributes::default()
        };
        let write = ConfigWrite {
            expected: document.expected,
            ..ConfigWrite::new(&document.key, document.content.into(), &attributes)
        };
        let mut publication = self.configs.prepare_write(write, caller)?;
        // The description is not part of the document, so one that a user has entered stays.
        publication.publish.keeps_description = self.configs.state.has_feature(Feature::KeptDescriptions);
        release.publish(publication);
        Ok(())
    }

    /// Adds a config removal step to the release, if the config exists.
    pub(super) fn add_removal_step(
        &self,
        release: &mut Release,
        key: ConfigKey,
        expected: BatchStepPrecondition,
        caller: &Caller,
    ) {
        if self.configs.state.get(&key).is_some() {
            release.remove(
                self.configs.removal_step(key, &VersionSelector::Stable, caller),
                expected,
            );
        }
    }

    /// Commits a release that deletes MCP server or agent versions. The deletions may span several log entries, so the
    /// summary config must be updated last.
    pub(super) async fn commit_deletion(&self, release: Release, caller: &Caller) -> Result<ReleaseResult> {
        if !caller.release_options.is_immediate() {
            return self.releases.execute(caller, release).await;
        }
        let mut released = ReleaseResult::default();
        for part in release.into_parts() {
            released = self.releases.execute(caller, part).await?;
        }
        Ok(released)
    }
}

/// Parses the namespace of a request.
///
/// # Errors
/// The value is not a valid namespace ID.
pub fn parse_namespace(text: Option<&str>) -> Result<NamespaceId> {
    let text = text.map(str::trim).unwrap_or_default();
    validate::namespace_id(text).map_err(|invalid| Error::Illegal(invalid.to_string()))?;
    Ok(NamespaceId::new(text))
}

/// The key of a service that an MCP server specification refers to.
pub(super) fn referenced_service_key(service: &ServiceRef) -> Result<ServiceKey> {
    let name = ServiceName {
        namespace: Some(&service.namespace),
        group: Some(&service.group),
        service: Some(&service.service),
    };
    name.key()
}

/// Builds an AI registry rejection error.
pub(super) fn ai_rejection_error(refusal: AiRejection, text: String) -> Error {
    Error::Ai { refusal, text }
}

/// The error for an update that would mark a rolled-back version as the latest.
pub(super) fn rolled_back_error(noun: &str, command: &str, name: &str, version: &str) -> Error {
    let text = format!(
        "version {version} of {noun} {name} was rolled back: to mark it as the latest again, use the console or \
         `rnacos {command} set-latest`"
    );
    ai_rejection_error(AiRejection::Exists, text)
}

/// The warning for the release of a deleted version; see [`AiStore::replacement_of_deleted_version`].
pub(super) fn deleted_version_warning(noun: &str, command: &str, name: &str, version: &str) -> String {
    format!(
        "version {version} of {noun} {name} was deleted earlier, so it counts as rolled back: to mark it as the \
         latest, use the console or `rnacos {command} set-latest`"
    )
}

/// Validates an MCP server or agent version, which becomes part of Data IDs.
pub(super) fn check_version(version: &str) -> Result<()> {
    let max = domain::ai::version::VERSION_LENGTH_MAX;
    if version.len() <= max && validate::data_id(version).is_ok() {
        return Ok(());
    }
    Err(Error::Invalid(format!(
        "invalid version {version:?}: it must be 1 to {max} characters long and contain only letters, digits and - \
         _ . :"
    )))
}

/// Retries a change that conflicts with concurrent changes.
pub(super) async fn retry_on_conflict<T, F: Future<Output = Result<T>>>(
    attempt: impl Fn() -> F,
) -> Result<T> {
    for _ in 1..CONFLICT_ATTEMPTS_MAX {
        match attempt().await {
            Err(Error::Conflict(_)) => {}
            // Another request has just created the MCP server under another ID.
            Err(error) if error.reason() == Some(Reason::NameTaken) => {}
            result => return result,
        }
    }
    attempt().await
}
