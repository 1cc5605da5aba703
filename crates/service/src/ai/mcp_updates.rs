//! Rules for updates of an existing MCP server (`PUT`). Consumers and pipelines send them too, so an update must not
//! invent a version, or undo a rollback or a withdrawal.

use serde_json::Value;
use serde_json::value::RawValue;

use super::index::IndexedMcpServer;
use super::mcp::McpServers;
use super::mcp_changes::{McpRelease, server_summary_config};
use super::serving::VersionSelection as _;
use super::store::{ai_rejection_error, referenced_service_key, rolled_back_error};
use crate::base::caller::Caller;
use crate::release::Release;
use domain::ai::mcp::{self, McpServerSummary};
use domain::ai::prompts_and_skills::State;
use domain::ai::{JsonObject, array_field, string_field, summary};
use domain::model::{ConfigKey, NamespaceId};
use engine::clock;
use engine::error::{AiRejection, Error, Result};

/// Whether a specification is a response that a client has sent back.
fn is_copy_of_response(server: &JsonObject) -> bool {
    server.contains_key("allVersions")
}

/// Whether an update only reports the tools that a consumer has found. `nacos-mcp-router` sends back the response that
/// it has read, with a `versionDetail` that has nothing but the version from its MCP handshake. Often, that is the
/// version of a library. It never sends a direct address.
pub(super) fn is_tool_report(new: &McpRelease) -> bool {
    let detail = new.server.get("versionDetail").and_then(Value::as_object);
    let endpoint_type = new
        .endpoint
        .as_ref()
        .and_then(|endpoint| string_field(endpoint, "type"));
    is_copy_of_response(&new.server)
        && !endpoint_type.is_some_and(|kind| kind.eq_ignore_ascii_case("DIRECT"))
        && new.tools.is_some()
        && string_field(&new.server, "version").is_some()
        && detail.is_some_and(|detail| detail.keys().eq(["version"]))
}

impl McpServers {
    /// Stores reported tools in the version that the consumer has read. Changes nothing else.
    pub(super) fn plan_tool_report(
        &self,
        new: &McpRelease,
        known: &IndexedMcpServer,
        caller: &Caller,
    ) -> Result<(JsonObject, Release)> {
        let namespace = &new.namespace;
        let name = known.summary.name();
        let version = string_field(&new.server, "version").unwrap_or_default();
        let reported = mcp::specification_version(&new.server).unwrap_or_default();
        let mut server = self.stored_specification(namespace, name, known.id(), version)?;
        let description =
            |server: &JsonObject| string_field(server, "description").unwrap_or_default().to_owned();
        if description(&new.server) != description(&server) {
            return Err(Error::Invalid(format!(
                "this request only reports tools, but has another description than MCP server {name}: to edit the \
                 server, omit the field allVersions"
            )));
        }
        let stored_part = |field, group| {
            let key = ConfigKey::new(namespace, group, string_field(&server, field)?);
            let is_own = key.data_id().starts_with(known.id());
            self.store.configs.state.get(&key).filter(|_| is_own)
        };

        let tools = stored_part("toolsDescriptionRef", mcp::MCP_TOOLS_GROUP);
        let tools = tools.and_then(|tools| serde_json::from_slice::<JsonObject>(&tools.content).ok());
        let has_tools = tools.is_some_and(|tools| !array_field(&tools, "tools").is_empty());
        if reported != version && (has_tools || known.summary.version_state(reported).is_some()) {
            return Err(Error::Invalid(format!(
                "serverSpecification.version is {version}, but versionDetail.version is {reported}: to add or change \
                 a version of MCP server {name}, set both fields"
            )));
        }

        let resources = stored_part("resourceDescriptionRef", mcp::MCP_RESOURCES_GROUP);
        let resources = resources.and_then(|it| serde_json::from_slice::<Box<RawValue>>(&it.content).ok());
        mcp::add_generated_fields(
            &mut server,
            known.id(),
            true,
            resources.is_some(),
            clock::wall_ms(),
        );
        let parts = McpRelease {
            resources,
            ..new.clone()
        };
        let mut release = self.plan_version(&parts, &server, caller)?;

        let mut summary = known.summary.clone();
        if summary.latest_version() == Some(version) {
            summary.copy_shared_fields(&server);
        }
        let document = server_summary_config(known.entry.key.clone(), &summary, known.write_precondition());
        self.store.add_publish_step(&mut release, document, caller)?;
        Ok((server, release))
    }

    /// Applies an update to the summary. `given` is the specification in the request, and `server` the one to store.
    pub(super) fn apply_update(
        &self,
        known: &IndexedMcpServer,
        given: &JsonObject,
        server: &JsonObject,
        wants_latest: bool,
    ) -> Result<McpServerSummary> {
        let name = known.summary.name();
        let version = mcp::specification_version(server).unwrap_or_default();
        let state = known.summary.version_state(version);
        let mut summary = known.summary.clone();
        if state == Some(State::Offline) {
            if wants_latest {
                let text =
                    format!("version {version} of MCP server {name} is offline: bring it online first");
                return Err(ai_rejection_error(AiRejection::Exists, text));
            }
            return Ok(summary);
        }
        if state.is_none() {
            check_has_own_providers(&known.entry.key.namespace_id(), &summary, server)?;
        }

        // A client that has read a version as the latest does not ask to move the mark by sending it back. The mark
        // may have moved since, or the version was served in place of the marked one.
        let detail = given.get("versionDetail");
        let was_not_latest = detail.is_some_and(|detail| detail[mcp::IS_LATEST_FIELD] == false);
        let is_edit = state == Some(State::Online) && is_copy_of_response(given) && !was_not_latest;
        let as_latest = wants_latest && (!is_edit || summary.latest_version() == Some(version));
        if as_latest && !is_edit && state == Some(State::Online) {
            let stored = self.open_indexed(known)?;
            if stored.catalog().is_rolled_back(version) {
                return Err(rolled_back_error("MCP server", "mcp", name, version));
            }
            summary::record_rollback(&mut summary.0, version, &stored.versions_in_use()?);
        }

        summary.release_version(known.id(), server, as_latest, clock::wall_ms());
        // Only an operator can re-enable a disabled MCP server.
        if as_latest && given.get(mcp::ENABLED_FIELD) == Some(&Value::Bool(true)) {
            summary.0.insert(mcp::ENABLED_FIELD.to_owned(), true.into());
        }
        Ok(summary)
    }
}

/// Rejects a new version that refers to the generated service of an existing one, whose providers run other code.
fn check_has_own_providers(
    namespace: &NamespaceId,
    summary: &McpServerSummary,
    server: &JsonObject,
) -> Result<()> {
    let name = summary.name();
    let service = mcp::backend_service_ref(server).and_then(|service| referenced_service_key(&service).ok());
    let Some(service) = service else {
        return Ok(());
    };
    let is_owner = |version: &str| {
        referenced_service_key(&mcp::generated_service(namespace, name, version))
            .is_ok_and(|own| own == service)
    };
    match summary.version_states().find(|(version, _)| is_owner(version)) {
        Some((owner, _)) => Err(Error::Invalid(format!(
            "a new version of MCP server {name} cannot use the providers of version {owner}: omit \
             endpointSpecification, or refer to another service"
        ))),
        None => Ok(()),
    }
}
