//! Changes to MCP servers. Each change is one release of their configs.

use serde_json::Value;
use serde_json::value::RawValue;

use super::index::IndexedMcpServer;
use super::mcp::{McpServers, server_not_found, version_not_found};
use super::mcp_updates::is_tool_report;
use super::serving::VersionSelection as _;
use super::store::{
    AiConfigDocument, ai_rejection_error, check_version, deleted_version_warning, referenced_service_key,
    retry_on_conflict,
};
use crate::base::caller::Caller;
use crate::release::{Release, ReleaseResult};
use domain::access::{Action, Resource};
use domain::ai::mcp::{self, McpServerSummary, VersionTransition};
use domain::ai::prompts_and_skills::State;
use domain::ai::{JsonObject, string_field, summary, version};
use domain::config::batch::BatchStepPrecondition;
use domain::model::{ConfigKey, NamespaceId};
use engine::clock;
use engine::error::{AiRejection, Error, Result};

/// Maximum length of the name of an MCP server, in characters.
const SERVER_NAME_LENGTH_MAX: usize = 255;

/// An MCP server version as submitted by a client.
#[derive(Clone, Debug)]
pub struct McpRelease {
    /// Namespace of the server.
    pub namespace: NamespaceId,
    /// The server definition (`serverSpecification` in the request).
    pub server: JsonObject,
    /// `toolSpecification`. Stored verbatim, because clients compare what they read with what they released.
    pub tools: Option<Box<RawValue>>,
    /// The resource definitions (`resourceSpecification` in the request).
    pub resources: Option<Box<RawValue>>,
    /// The endpoint definition (`endpointSpecification` in the request).
    pub endpoint: Option<JsonObject>,
}

/// The kind of change that an MCP server release may make.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum McpReleaseMode {
    /// Adds a version, and creates the MCP server if it is missing. Used by SDKs.
    Version,
    /// Creates a server with a new name.
    Server,
    /// Changes a server, and adds or replaces a version of it.
    Change {
        /// Whether the version becomes the latest one.
        as_latest: bool,
    },
    /// Adds or updates a draft, which clients do not see yet. The version number defaults to the next one.
    Draft {
        /// Whether the version must already exist as a draft.
        must_exist: bool,
    },
}

impl McpServers {
    /// Releases a version of an MCP server. Returns its specification as it is stored.
    ///
    /// # Errors
    /// The specification is invalid or conflicts with the stored one, the caller has no permission for a
    /// referenced service, or the release fails.
    pub async fn release(
        &self,
        new: &McpRelease,
        how: McpReleaseMode,
        caller: &Caller,
    ) -> Result<(JsonObject, ReleaseResult)> {
        let name =
            string_field(&new.server, "name").ok_or(Error::missing_parameter("serverSpecification.name"))?;
        self.store.check_write_permission(caller, &new.namespace, name)?;
        if name.chars().count() > SERVER_NAME_LENGTH_MAX || name.chars().any(char::is_control) {
            return Err(Error::Invalid(format!(
                "serverSpecification.name must be 1 to {SERVER_NAME_LENGTH_MAX} printable characters"
            )));
        }
        let (server, released) = retry_on_conflict(|| async move {
            let replacement = self.replacement_if_deleted(new, name, how).await?;
            let (server, release) = self.plan_release(new, name, how, replacement.as_deref(), caller)?;
            let mut released = self.store.releases.execute(caller, release).await?;
            if replacement.is_some() {
                let version = mcp::specification_version(&server).unwrap_or_default();
                released
                    .warnings
                    .push(deleted_version_warning("MCP server", "mcp", name, version));
            }
            Ok((server, released))
        })
        .await?;
        if caller.release_options.is_immediate() {
            self.register_direct_endpoint(&new.namespace, &server, caller)
                .await;
        }
        Ok((server, released))
    }

    /// If a release brings a deleted version back to clients, returns the version that has replaced it.
    async fn replacement_if_deleted(
        &self,
        new: &McpRelease,
        name: &str,
        how: McpReleaseMode,
    ) -> Result<Option<String>> {
        if matches!(how, McpReleaseMode::Draft { .. }) || is_tool_report(new) {
            return Ok(None);
        }
        let known = self.index.find(&new.namespace, name);
        let Some((known, version)) = known.zip(mcp::specification_version(&new.server)) else {
            return Ok(None);
        };
        check_version(version)?;
        if known.summary.version_state(version).is_some() {
            return Ok(None);
        }

        let data_id = mcp::version_data_id(known.id(), version);
        let key = ConfigKey::new(&new.namespace, mcp::MCP_SERVER_GROUP, &data_id);
        self.store.replacement_of_deleted_version(&known.entry, key).await
    }

    /// With `rolled_back_to`, the version is stored as rolled back.
    fn plan_release(
        &self,
        new: &McpRelease,
        name: &str,
        how: McpReleaseMode,
        rolled_back_to: Option<&str>,
        caller: &Caller,
    ) -> Result<(JsonObject, Release)> {
        let namespace = &new.namespace;
        let now_ms = clock::wall_ms();
        let given_id = string_field(&new.server, "id");
        let known = self.find_release_target(namespace, name, given_id, how, caller)?;
        if let (McpReleaseMode::Change { .. }, Some(known)) = (how, &known)
            && is_tool_report(new)
        {
            return self.plan_tool_report(new, known, caller);
        }
        let id = match &known {
            Some(known) => known.id().to_owned(),
            None => self.new_id(namespace, name, given_id)?,
        };
        let expected = known.as_ref().map_or(
            BatchStepPrecondition::Absent,
            IndexedMcpServer::write_precondition,
        );
        let mut summary = known
            .as_ref()
            .map(|known| known.summary.clone())
            .unwrap_or_default();
        let mut given = new.server.clone();
        if matches!(how, McpReleaseMode::Draft { .. }) && mcp::specification_version(&given).is_none() {
            given.insert("version".to_owned(), summary.next_version().into());
        }
        let version = mcp::specification_version(&given).ok_or(Error::missing_parameter(
            "serverSpecification.versionDetail.version",
        ))?;
        check_version(version)?;
        check_release_mode(known.is_some().then_some(&summary), how, namespace, name, version)?;
        let endpoint = new.endpoint.clone();
        let endpoint = endpoint.or_else(|| self.own_service_for_copy(&given, namespace, name, version));
        let server = mcp::add_service_reference(&given, endpoint.as_ref(), namespace);
        let mut server = server.map_err(|bad| Error::Invalid(bad.to_string()))?;
        self.check_reference_permissions(namespace, &server, caller)?;
        mcp::add_generated_fields(
            &mut server,
            &id,
            new.tools.is_some(),
            new.resources.is_some(),
            now_ms,
        );
        let may_be_latest = rolled_back_to.is_none();
        match how {
            McpReleaseMode::Draft { .. } => summary.add_draft(&id, name, version, now_ms),
            McpReleaseMode::Version => {
                let as_latest = may_be_latest && mcp::is_marked_latest(&given);
                summary.release_version(&id, &server, as_latest, now_ms)
            }
            McpReleaseMode::Server => summary.release_version(&id, &server, true, now_ms),
            McpReleaseMode::Change { as_latest } => {
                let known = known.ok_or_else(|| server_not_found(namespace, name))?;
                summary = self.apply_update(&known, &given, &server, may_be_latest && as_latest)?;
            }
        }
        if let Some(target) = rolled_back_to {
            summary::set_rolled_back(&mut summary.0, version, target);
        }
        let mut release = self.plan_version(new, &server, caller)?;
        let key = ConfigKey::new(namespace, mcp::MCP_SUMMARY_GROUP, &mcp::summary_data_id(&id));
        self.store.add_publish_step(
            &mut release,
            server_summary_config(key, &summary, expected),
            caller,
        )?;
        Ok((server, release))
    }

    /// A specification that was read and edited still refers to the generated service of its old version. Returns the
    /// endpoint of the new version, so that the providers of the two are not mixed.
    fn own_service_for_copy(
        &self,
        given: &JsonObject,
        namespace: &NamespaceId,
        name: &str,
        version: &str,
    ) -> Option<JsonObject> {
        let copied = mcp::ServiceRef::parse(given.get("remoteServerConfig")?.get("serviceRef")?)?;
        let service = referenced_service_key(&copied).ok()?;
        let origin = string_field(given, "namespaceId").map_or_else(|| namespace.clone(), NamespaceId::new);
        let is_own =
            service.namespace_id() == origin && mcp::owning_server_name(&service).as_deref() == Some(name);
        let has_fixed_address = mcp::direct_address(given).is_some() || self.is_auto_created(&service);
        let known = self.index.find(namespace, name);
        let is_new = known.is_none_or(|known| known.summary.version_state(version).is_none());
        if !is_own || has_fixed_address || !is_new {
            return None;
        }
        let own = mcp::ServiceRef {
            protocol: copied.protocol,
            ..mcp::generated_service(namespace, name, version)
        };
        let endpoint = [("type", "REF".into()), ("data", own.to_config_content())];
        Some(
            endpoint
                .map(|(field, value)| (field.to_owned(), value))
                .into_iter()
                .collect(),
        )
    }

    /// Finds the existing MCP server that a release changes: by name, or by ID for a rename. A rename also
    /// requires the write permission for the old name.
    fn find_release_target(
        &self,
        namespace: &NamespaceId,
        name: &str,
        given_id: Option<&str>,
        how: McpReleaseMode,
        caller: &Caller,
    ) -> Result<Option<IndexedMcpServer>> {
        let mut known = self.index.find(namespace, name);
        if let (McpReleaseMode::Change { .. }, Some(named), Some(id)) = (how, &known, given_id)
            && self
                .server_name_by_id(namespace, id)
                .is_some_and(|other| other != named.summary.name())
        {
            return Err(Error::Invalid(
                "serverSpecification.id belongs to another MCP server".to_owned(),
            ));
        }
        if let (McpReleaseMode::Change { .. }, None, Some(id)) = (how, &known, given_id) {
            // This is a rename. It cannot be proposed, because approvers would be checked only against the
            // new name.
            known = self.index.find_by_id(namespace, id);
            if known.is_some() && caller.release_options.proposal.is_some() {
                return Err(Error::Invalid(
                    "a proposal cannot rename an MCP server: propose creating a new one and deleting the old one"
                        .to_owned(),
                ));
            }
            let before = Resource::for_ai_resource(
                namespace,
                Some(known.as_ref().map_or(name, |it| it.summary.name())),
            );
            self.store
                .releases
                .check_permission(caller, before, Action::Write)?;
        }
        Ok(known)
    }

    /// Builds a release that publishes the configs of a fully specified MCP server version.
    pub(super) fn plan_version(
        &self,
        new: &McpRelease,
        server: &JsonObject,
        caller: &Caller,
    ) -> Result<Release> {
        let namespace = &new.namespace;
        let [id, name, version] =
            ["id", "name", "version"].map(|field| string_field(server, field).unwrap_or_default());
        let mut release = Release::for_mcp_server_or_agent(namespace, name);
        let [tools, resources] =
            [&new.tools, &new.resources].map(|part| part.as_ref().map(|it| it.get().to_owned()));
        let contents = [tools, resources, Some(Value::Object(server.clone()).to_string())];
        for ((group, data_id), content) in mcp::version_config_keys(id, version).into_iter().zip(contents) {
            let key = ConfigKey::new(namespace, group, &data_id);
            let expected = BatchStepPrecondition::Any;
            let Some(content) = content else {
                // Remove the config in case an earlier release of the same version created it.
                self.store.add_removal_step(&mut release, key, expected, caller);
                continue;
            };
            let tags = mcp::MCP_CONFIG_TAG.to_owned();
            self.store.add_publish_step(
                &mut release,
                AiConfigDocument {
                    key,
                    content,
                    name,
                    tags,
                    expected,
                },
                caller,
            )?;
        }
        Ok(release)
    }

    fn check_reference_permissions(
        &self,
        namespace: &NamespaceId,
        server: &JsonObject,
        caller: &Caller,
    ) -> Result<()> {
        let allow = |service: &_, action| self.store.check_service_permission(caller, service, action);
        for reference in mcp::service_references(server) {
            let service = referenced_service_key(&reference).map_err(|reason| {
                let group = &reference.group;
                let name = &reference.service;
                Error::Invalid(format!(
                    "the MCP server references {group}@@{name} for its endpoints, which is not a valid service name: \
                     {reason}"
                ))
            })?;
            // Write permission is accepted too, because a client that only registers itself may have no read
            // permission.
            allow(&service, Action::Read)
                .or_else(|denied| allow(&service, Action::Write).map_err(|_| denied))?;
        }
        self.direct_endpoint(namespace, server).map(drop)
    }

    /// Returns the ID for a new MCP server.
    fn new_id(&self, namespace: &NamespaceId, name: &str, given: Option<&str>) -> Result<String> {
        let is_used = |id: &str| self.index.find_by_id(namespace, id).is_some();
        let created = mcp::derive_server_id(namespace.as_str(), name);
        match given {
            // The ID derived from the name is still used by a server that was renamed, so generate a random one.
            None if is_used(&created) => Ok(mcp::format_uuid(rand::random())),
            None => Ok(created),
            Some(id) if !mcp::is_uuid(id) => {
                Err(Error::Invalid("serverSpecification.id is not a UUID".to_owned()))
            }
            Some(id) if is_used(id) => Err(Error::Invalid(
                "serverSpecification.id belongs to another MCP server".to_owned(),
            )),
            Some(id) => Ok(id.to_owned()),
        }
    }

    /// Deletes the MCP server versions that `chosen` selects from the summary. Deleting the last version
    /// deletes the server.
    ///
    /// # Errors
    /// There is no such server or version, or the release fails.
    pub async fn delete(
        &self,
        namespace: &NamespaceId,
        name: &str,
        chosen: impl Fn(&McpServerSummary) -> Result<Vec<String>> + Sync,
        caller: &Caller,
    ) -> Result<ReleaseResult> {
        self.store.check_write_permission(caller, namespace, name)?;
        let chosen = &chosen;
        let (versions, released) = retry_on_conflict(|| async move {
            let known = self.require_server(namespace, name)?;
            let mut release = Release::for_mcp_server_or_agent(namespace, name);
            let mut summary = known.summary.clone();
            let versions = chosen(&summary)?;
            for version in &versions {
                summary
                    .version_state(version)
                    .ok_or_else(|| version_not_found(name, version))?;
                summary.remove_version(version);
                summary.remove_hidden_version(version);
                for (group, data_id) in mcp::version_config_keys(known.id(), version).into_iter().rev() {
                    let key = ConfigKey::new(namespace, group, &data_id);
                    self.store
                        .add_removal_step(&mut release, key, BatchStepPrecondition::Any, caller);
                }
            }
            let new_latest = summary
                .latest_version()
                .filter(|latest| Some(*latest) != known.summary.latest_version());
            if let Some(latest) = new_latest {
                let specification = self.stored_specification(namespace, name, known.id(), latest)?;
                summary.copy_shared_fields(&specification);
            }
            let key = known.entry.key.clone();
            let expected = known.write_precondition();
            if summary.version_states().next().is_none() {
                self.store.add_removal_step(&mut release, key, expected, caller);
            } else {
                self.store.add_publish_step(
                    &mut release,
                    server_summary_config(key, &summary, expected),
                    caller,
                )?;
            }
            Ok((versions, self.store.commit_deletion(release, caller).await?))
        })
        .await?;
        if caller.release_options.is_immediate() {
            self.delete_version_services(namespace, name, &versions, caller)
                .await;
        }
        Ok(released)
    }

    /// Changes the fields shared by all versions of an MCP server.
    ///
    /// # Errors
    /// The server does not exist, `change` fails, or the release fails.
    pub async fn update_summary<T>(
        &self,
        namespace: &NamespaceId,
        name: &str,
        change: impl Fn(&mut McpServerSummary) -> Result<T> + Sync,
        caller: &Caller,
    ) -> Result<(T, ReleaseResult)> {
        self.change_summary(namespace, name, |summary, _| change(summary), caller)
            .await
    }

    /// Like [`McpServers::update_summary`]. `change` also receives the stored server.
    async fn change_summary<T>(
        &self,
        namespace: &NamespaceId,
        name: &str,
        change: impl Fn(&mut McpServerSummary, &IndexedMcpServer) -> Result<T> + Sync,
        caller: &Caller,
    ) -> Result<(T, ReleaseResult)> {
        self.store.check_write_permission(caller, namespace, name)?;
        let change = &change;
        retry_on_conflict(|| async move {
            let known = self.require_server(namespace, name)?;
            let mut release = Release::for_mcp_server_or_agent(namespace, name);
            let mut summary = known.summary.clone();
            let value = change(&mut summary, &known)?;
            if summary != known.summary {
                let document =
                    server_summary_config(known.entry.key.clone(), &summary, known.write_precondition());
                self.store.add_publish_step(&mut release, document, caller)?;
            }
            Ok((value, self.store.releases.execute(caller, release).await?))
        })
        .await
    }

    /// Changes the state of an MCP server version, by default the draft. Returns the version and the new
    /// summary.
    ///
    /// # Errors
    /// There is no such version, or its state does not allow this; for other errors, see
    /// [`McpServers::update_summary`].
    pub async fn change_version_state(
        &self,
        namespace: &NamespaceId,
        name: &str,
        version: Option<&str>,
        turn: VersionTransition,
        caller: &Caller,
    ) -> Result<((String, McpServerSummary), ReleaseResult)> {
        let change = |summary: &mut McpServerSummary, known: &IndexedMcpServer| {
            let id = known.id();
            let version = version.or(summary.draft()).map(str::to_owned);
            let version = version.ok_or_else(|| version_not_found(name, "in draft state"))?;
            let from = summary
                .version_state(&version)
                .ok_or_else(|| version_not_found(name, &version))?;
            let to = turn.target_state(from).ok_or_else(|| {
                let from = from.as_str();
                Error::Invalid(format!(
                    "version {version} of MCP server {name} is {from}; the operation is not allowed in this state"
                ))
            })?;
            let wants_latest = matches!(turn, VersionTransition::MakeLatest);
            if wants_latest {
                let stored = self.open_indexed(known)?;
                summary::record_rollback(&mut summary.0, &version, &stored.versions_in_use()?);
            }
            if (from != to || wants_latest) && to == State::Online {
                let latest = summary.latest_version();
                // A version that was rolled back stays so, unless it is the only one to mark.
                let keeps_rollback = !wants_latest && latest.is_some();
                let rolled_back_to = summary
                    .rollback_target(&version)
                    .filter(|_| keeps_rollback)
                    .map(str::to_owned);
                let is_higher = latest.is_none_or(|latest| version::compare(&version, latest).is_gt());
                let is_newer = wants_latest || (is_higher && rolled_back_to.is_none());
                summary.release_version(
                    id,
                    &self.stored_specification(namespace, name, id, &version)?,
                    is_newer,
                    clock::wall_ms(),
                );
                if let Some(target) = rolled_back_to {
                    summary::set_rolled_back(&mut summary.0, &version, &target);
                }
            } else if from != to {
                summary.hide_version(&version, to, clock::wall_ms());
                if let Some(latest) = summary.latest_version().map(str::to_owned) {
                    summary.copy_shared_fields(&self.stored_specification(namespace, name, id, &latest)?);
                }
            }
            Ok((version, summary.clone()))
        };
        self.change_summary(namespace, name, change, caller).await
    }
}

pub(super) fn server_summary_config(
    key: ConfigKey,
    summary: &McpServerSummary,
    expected: BatchStepPrecondition,
) -> AiConfigDocument<'_> {
    AiConfigDocument {
        key,
        content: summary.to_config_content(),
        name: summary.name(),
        tags: format!("{},mcpServerName={}", mcp::MCP_CONFIG_TAG, summary.name()),
        expected,
    }
}

/// Checks that the release is allowed for the existing MCP server. There is at most one draft at a time.
fn check_release_mode(
    known: Option<&McpServerSummary>,
    how: McpReleaseMode,
    namespace: &NamespaceId,
    name: &str,
    version: &str,
) -> Result<()> {
    let Some(summary) = known else {
        let needs_one = matches!(
            how,
            McpReleaseMode::Change { .. } | McpReleaseMode::Draft { must_exist: true }
        );
        return if needs_one {
            Err(server_not_found(namespace, name))
        } else {
            Ok(())
        };
    };
    match (how, summary.draft()) {
        (McpReleaseMode::Draft { must_exist: true }, draft) if draft == Some(version) => Ok(()),
        (McpReleaseMode::Draft { must_exist: true }, _) => {
            Err(version_not_found(name, &format!("{version} in draft state")))
        }
        (McpReleaseMode::Draft { .. }, Some(draft)) => Err(ai_rejection_error(
            AiRejection::Exists,
            format!("version {draft} of MCP server {name} is still a draft: submit or delete it first"),
        )),
        (McpReleaseMode::Draft { .. } | McpReleaseMode::Version, _)
            if summary.version_state(version).is_some() =>
        {
            Err(ai_rejection_error(
                AiRejection::ServerVersionExists,
                format!("MCP server {name} already has version {version}"),
            ))
        }
        (McpReleaseMode::Server, _) => Err(ai_rejection_error(
            AiRejection::Exists,
            format!("MCP server {name} already exists: update it instead"),
        )),
        _ => Ok(()),
    }
}
