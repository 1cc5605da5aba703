//! Read access to MCP servers.

use std::cell::RefCell;
use std::sync::Arc;

use serde_json::Value;
use serde_json::value::RawValue;

use super::client_endpoints::ClientEndpointCache;
use super::index::{IndexedMcpServer, McpIndex};
use super::store::{AiStore, ai_rejection_error, referenced_service_key};
use crate::base::caller::Caller;
use domain::access::{Action, Resource, VisibilityFilter};
use domain::ai::mcp::{self, McpServerSummary, ServiceRef};
use domain::ai::{JsonObject, string_field};
use domain::config::Pattern;
use domain::model::{ConfigKey, NamespaceId, Page, PageRequest, ServiceKey};
use domain::naming::Filter;
use engine::error::{AiRejection, Error, Result};

/// An MCP server version that is ready to be rendered as JSON. Its tools and resources may be megabytes in
/// size.
#[derive(Debug)]
pub struct McpServerJson {
    server: JsonObject,
    /// Configs to embed in the JSON, each with its field name.
    parts: Vec<(&'static str, Arc<domain::config::Entry>)>,
}

impl McpServerJson {
    /// Total size of the embedded configs above which rendering takes too long for a runtime worker thread, in bytes.
    const LARGE_THRESHOLD_BYTES: usize = 256 << 10;

    fn new(server: JsonObject) -> McpServerJson {
        let parts = Vec::new();
        McpServerJson { server, parts }
    }

    /// Returns the total size of the embedded configs, if it is large. Rendering then needs an expensive-read
    /// permit and a blocking thread.
    pub fn size_if_large(&self) -> Option<usize> {
        let bytes = self.parts.iter().map(|(_, part)| part.content.len()).sum();
        (bytes > Self::LARGE_THRESHOLD_BYTES).then_some(bytes)
    }

    /// Renders the server as JSON.
    ///
    /// # Errors
    /// An embedded config is not valid JSON.
    pub fn render(self) -> Result<String> {
        let mut json = Value::Object(self.server).to_string();
        for (field, part) in self.parts {
            let value: &RawValue =
                serde_json::from_slice(&part.content).map_err(|_| unreadable_config_error(&part.key))?;
            json.pop();
            json.reserve_exact(field.len() + value.get().len() + 5);
            json.extend([",\"", field, "\":", value.get(), "}"]);
        }
        Ok(json)
    }
}

/// The MCP servers of the AI registry.
#[derive(Debug)]
pub struct McpServers {
    pub(super) store: AiStore,
    /// Index of MCP servers by name.
    pub(super) index: Arc<McpIndex>,
    /// Cache of the endpoints that clients have registered over HTTP.
    pub(super) client_endpoints: ClientEndpointCache,
}

/// The kind of client that reads an MCP server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum McpClientKind {
    /// Operators, who also see drafts and offline versions.
    Operators,
    /// Nacos clients, which see published versions, and no endpoints of a disabled server.
    Clients,
    /// MCP Registry clients, which see only enabled servers, and need no permission for public ones.
    Registry,
}

impl McpServers {
    pub(super) fn require_server(&self, namespace: &NamespaceId, name: &str) -> Result<IndexedMcpServer> {
        self.index
            .find(namespace, name)
            .ok_or_else(|| server_not_found(namespace, name))
    }

    fn visible_server(
        &self,
        namespace: &NamespaceId,
        name: &str,
        audience: McpClientKind,
        caller: &Caller,
    ) -> Result<IndexedMcpServer> {
        if audience != McpClientKind::Registry {
            self.store.check_read_permission(caller, namespace, name)?;
            return self.require_server(namespace, name);
        }
        let known = self.index.find(namespace, name);
        let known = known.filter(|known| self.is_listed_in_mcp_registry(namespace, &known.summary.0, caller));
        known.ok_or_else(|| server_not_found(namespace, name))
    }

    /// Whether the server with this summary is visible to [`McpClientKind::Registry`].
    pub fn is_listed_in_mcp_registry(
        &self,
        namespace: &NamespaceId,
        summary: &JsonObject,
        caller: &Caller,
    ) -> bool {
        let name = string_field(summary, "name");
        let is_public = string_field(summary, "scope") == Some("PUBLIC");
        summary.get(mcp::ENABLED_FIELD) != Some(&Value::Bool(false))
            && self
                .store
                .is_visible(caller, namespace, name.unwrap_or_default(), is_public)
    }

    /// The fields shared by all versions of an MCP server.
    ///
    /// # Errors
    /// The caller may not read the server, or it does not exist.
    pub fn summary(
        &self,
        namespace: &NamespaceId,
        name: &str,
        audience: McpClientKind,
        caller: &Caller,
    ) -> Result<McpServerSummary> {
        Ok(self.visible_server(namespace, name, audience, caller)?.summary)
    }

    /// The name of the MCP server with this ID.
    pub fn server_name_by_id(&self, namespace: &NamespaceId, id: &str) -> Option<String> {
        Some(self.index.find_by_id(namespace, id)?.summary.name().to_owned())
    }

    /// The JSON of an MCP server with its tools and addresses. The version defaults to the latest or, for
    /// operators, falls back to the draft. Addresses in a service that the caller may not read are omitted.
    ///
    /// # Errors
    /// Same as [`McpServers::summary`]; one of the configs was edited and can no longer be parsed; or this
    /// node has not loaded all instances yet.
    pub fn server_json(
        &self,
        namespace: &NamespaceId,
        name: &str,
        version: Option<&str>,
        audience: McpClientKind,
        caller: &Caller,
    ) -> Result<McpServerJson> {
        let known = self.visible_server(namespace, name, audience, caller)?;
        let id = known.id();
        let summary = &known.summary;
        let version = version.map(str::trim).filter(|version| !version.is_empty());
        let draft = summary.draft().filter(|_| audience == McpClientKind::Operators);
        let version = version.or(summary.latest_version()).or(draft).unwrap_or("latest");
        if audience != McpClientKind::Operators
            && summary.hidden_versions().any(|(hidden, _)| hidden == version)
        {
            return Err(version_not_found(name, version));
        }
        let mut server = self.stored_specification(namespace, name, id, version)?;
        let parts = [
            (
                "toolSpec",
                server.remove("toolsDescriptionRef"),
                mcp::MCP_TOOLS_GROUP,
            ),
            (
                "resourceSpec",
                server.remove("resourceDescriptionRef"),
                mcp::MCP_RESOURCES_GROUP,
            ),
        ];
        summary.add_response_fields(&mut server, id, namespace, version);
        let is_latest = summary.latest_version() == Some(version);
        let has_changed = known.entry.modified_ms > known.entry.created_ms;
        if audience == McpClientKind::Clients && is_latest && has_changed {
            mcp::date_latest_version(&mut server, known.entry.modified_ms);
        }
        if !mcp::is_local_process_server(&server) {
            // SDKs do not check whether a server is enabled.
            let is_disabled = server.get(mcp::ENABLED_FIELD) == Some(&Value::Bool(false));
            let (back, front) = if is_disabled && audience == McpClientKind::Clients {
                (Vec::new(), Vec::new())
            } else {
                self.endpoints(&server, namespace, name, caller)?
            };
            server.insert("backendEndpoints".to_owned(), back.into());
            server.insert("frontendEndpoints".to_owned(), front.into());
        }
        let mut json = McpServerJson::new(server);
        // The format of the MCP Registry has neither tools nor resources.
        for (field, data_id, group) in parts.into_iter().filter(|_| audience != McpClientKind::Registry) {
            let Some(Value::String(data_id)) = data_id else {
                continue;
            };
            let key = ConfigKey::new(namespace, group, &data_id);
            // A manually edited config may reference the tools of another MCP server, which require their own read
            // permission.
            let is_own = data_id.strip_prefix(id).is_some_and(|rest| rest.starts_with('-'));
            if !is_own
                && self
                    .store
                    .releases
                    .check_permission(caller, Resource::config(&key), Action::Read)
                    .is_err()
            {
                continue;
            }
            if let Some(part) = self.store.configs.state.get(&key) {
                json.parts.push((field, part));
            }
        }
        Ok(json)
    }

    /// The backend and frontend endpoints of a version of the server `name`.
    fn endpoints(
        &self,
        server: &JsonObject,
        namespace: &NamespaceId,
        name: &str,
        caller: &Caller,
    ) -> Result<(Vec<Value>, Vec<Value>)> {
        let failed = RefCell::new(None);
        let endpoints = mcp::resolve_endpoints(server, |service| {
            let found = self.healthy_addresses(service, namespace, name, caller);
            found
                .map_err(|error| failed.replace(Some(error)))
                .unwrap_or_default()
        });
        failed.into_inner().map_or(Ok(endpoints), Err)
    }

    /// Returns the stored specification of an MCP server version. If it was copied verbatim from another
    /// namespace, its references are rewritten to this namespace.
    pub(super) fn stored_specification(
        &self,
        namespace: &NamespaceId,
        name: &str,
        id: &str,
        version: &str,
    ) -> Result<JsonObject> {
        let key = ConfigKey::new(
            namespace,
            mcp::MCP_SERVER_GROUP,
            &mcp::version_data_id(id, version),
        );
        let stored = self
            .store
            .configs
            .state
            .get(&key)
            .ok_or_else(|| version_not_found(name, version))?;
        let mut server: JsonObject =
            serde_json::from_slice(&stored.content).map_err(|_| unreadable_config_error(&key))?;
        // An MCP server stored before rnacos 0.4 keeps its fixed endpoint address only in the service of the original
        // namespace. Rewriting the references of such a copy would lose that address.
        let service =
            mcp::backend_service_ref(&server).and_then(|service| referenced_service_key(&service).ok());
        let elsewhere = service.filter(|service| service.namespace_id() != *namespace);
        if mcp::direct_address(&server).is_some()
            || !elsewhere.is_some_and(|service| self.is_auto_created(&service))
        {
            mcp::relocate_specification(&mut server, None, namespace);
        }
        Ok(server)
    }

    /// Whether the AI registry created this service to hold the fixed endpoint address of an MCP server.
    pub(super) fn is_auto_created(&self, service: &ServiceKey) -> bool {
        self.service_metadata_value(service, mcp::GENERATED_SERVICE_METADATA_KEY)
            .is_some_and(|mark| mark == "true")
    }

    pub(super) fn service_metadata_value(&self, service: &ServiceKey, name: &str) -> Option<String> {
        Some(
            self.store
                .registry
                .describe(service)?
                .settings
                .metadata
                .get(name)?
                .to_owned(),
        )
    }

    /// Addresses of the healthy instances of a service that the server `name` refers to, sorted.
    fn healthy_addresses(
        &self,
        service: &ServiceRef,
        namespace: &NamespaceId,
        name: &str,
        caller: &Caller,
    ) -> Result<Vec<mcp::Address>> {
        // An invalid service name refers to nothing. Such names occur in manually edited configs and in
        // configs written by rnacos 0.3.
        let Ok(service) = referenced_service_key(service) else {
            return Ok(Vec::new());
        };
        let is_own = service.namespace_id() == *namespace
            && mcp::owning_server_name(&service).as_deref() == Some(name);
        if !is_own
            && self
                .store
                .check_service_permission(caller, &service, Action::Read)
                .is_err()
        {
            return Ok(Vec::new());
        }
        let filter = Filter {
            healthy_only: true,
            ..Filter::default()
        };
        let hosts = self
            .store
            .registry
            .consumer_view(&service, &filter)?
            .hosts
            .into_iter();
        Ok(hosts
            .map(|(endpoint, _)| (endpoint.ip.to_string(), endpoint.port))
            .collect())
    }

    /// A page of the MCP servers in a namespace that the client may see, sorted by name.
    pub fn list(
        &self,
        namespace: &NamespaceId,
        pattern: &Pattern,
        visible: &VisibilityFilter,
        page: PageRequest,
    ) -> Page<JsonObject> {
        let mut names = self.index.find_matching(namespace, pattern);
        names.retain(|(name, _)| visible.is_visible(&Resource::for_ai_resource(namespace, Some(name))));
        let total = names.len();
        let items = names.into_iter().skip(page.offset()).take(page.size);
        let items = items.filter_map(|(_, data_id)| {
            self.index
                .find_by_id(namespace, mcp::parse_summary_data_id(&data_id)?)
        });
        Page::new(
            page,
            total,
            items.map(|known| known.summary.into_list_item()).collect(),
        )
    }

    /// The service in which providers of this MCP server version register.
    ///
    /// # Errors
    /// The caller may not write the server or the service, the version does not exist, or the server is started locally
    /// by its clients.
    pub fn registration_service(
        &self,
        namespace: &NamespaceId,
        name: &str,
        version: Option<&str>,
        caller: &Caller,
    ) -> Result<ServiceKey> {
        self.store.releases.check_permission(
            caller,
            Resource::for_ai_resource(namespace, Some(name)),
            Action::Write,
        )?;
        let known = self.require_server(namespace, name)?;
        let service = self.service_for_version(
            namespace,
            &known,
            version.or(known.summary.latest_version()).unwrap_or_default(),
        )?;
        self.store
            .check_service_permission(caller, &service, Action::Write)?;
        Ok(service)
    }

    /// The services in which providers of any version of an MCP server register.
    ///
    /// # Errors
    /// There is no such server.
    pub fn registration_services(&self, namespace: &NamespaceId, name: &str) -> Result<Vec<ServiceKey>> {
        let known = self.require_server(namespace, name)?;
        let versions = known.summary.version_states();
        Ok(versions
            .filter_map(|(version, _)| self.service_for_version(namespace, &known, version).ok())
            .collect())
    }

    fn service_for_version(
        &self,
        namespace: &NamespaceId,
        known: &IndexedMcpServer,
        version: &str,
    ) -> Result<ServiceKey> {
        let name = known.summary.name();
        let service =
            mcp::backend_service_ref(&self.stored_specification(namespace, name, known.id(), version)?);
        referenced_service_key(
            &service.ok_or_else(|| Error::Invalid(format!("MCP server {name} has no endpoint")))?,
        )
    }
}

pub(super) fn server_not_found(namespace: &NamespaceId, name: &str) -> Error {
    let namespace = namespace.as_public_str();
    ai_rejection_error(
        AiRejection::NoServer,
        format!("MCP server {name} not found in namespace {namespace}"),
    )
}

pub(super) fn version_not_found(name: &str, version: &str) -> Error {
    ai_rejection_error(
        AiRejection::NoServerVersion,
        format!("MCP server {name} has no version {version}"),
    )
}

fn unreadable_config_error(key: &ConfigKey) -> Error {
    Error::Internal(format!(
        "config {} in group {} belongs to the AI registry but is not valid JSON: it was edited directly",
        key.data_id(),
        key.group()
    ))
}
