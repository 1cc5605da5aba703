//! Read access to MCP servers.

use std::cell::RefCell;
use std::sync::Arc;

use serde_json::Value;
use serde_json::value::RawValue;

use super::client_endpoints::ClientEndpointCache;
use super::index::{IndexedMcpServer, McpIndex};
use super::serving::{AddressSource, ReadTransport, VersionCatalog, VersionSelection, VersionStatus};
use super::store::{AiStore, ai_rejection_error, referenced_service_key};
use crate::base::caller::Caller;
use crate::naming::ServiceRegistry;
use domain::access::{Action, Resource, VisibilityFilter};
use domain::ai::mcp::{self, McpServerSummary, ServiceRef};
use domain::ai::prompts_and_skills::State;
use domain::ai::{JsonObject, string_field, summary};
use domain::config::{Entry, Pattern};
use domain::model::{ConfigKey, Endpoint, NamespaceId, Page, PageRequest, ServiceKey};
use domain::naming::{Filter, Instance};
use engine::error::{AiRejection, Error, Result};

/// An MCP server version that is ready to be rendered as JSON. Its tools and resources may be megabytes in
/// size.
#[derive(Debug)]
pub struct McpServerJson {
    server: JsonObject,
    /// The JSON of the field `allVersions`.
    all_versions: Option<String>,
    /// Configs to embed in the JSON, each with its field name.
    parts: Vec<(&'static str, Arc<Entry>)>,
}

impl McpServerJson {
    /// Total size of the embedded configs above which rendering takes too long for a runtime worker thread, in bytes.
    const LARGE_THRESHOLD_BYTES: usize = 256 << 10;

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
        let mut append = |field: &str, value: &str| {
            json.pop();
            json.reserve_exact(field.len() + value.len() + 5);
            json.extend([",\"", field, "\":", value, "}"]);
        };
        if let Some(all_versions) = &self.all_versions {
            append("allVersions", all_versions);
        }
        for (field, part) in self.parts {
            let value: &RawValue =
                serde_json::from_slice(&part.content).map_err(|_| unreadable_config_error(&part.key))?;
            append(field, value.get());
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
    Clients(ReadTransport),
    /// MCP Registry clients, which see only enabled servers, and need no permission for public ones.
    Registry,
}

/// A version of an MCP server, as operators see it in a list.
#[derive(Debug)]
pub struct McpVersion {
    /// The version number.
    pub version: String,
    /// Whether the version is a draft, online or offline.
    pub state: State,
    /// Whether the version runs and is served.
    pub status: VersionStatus,
    /// The description of the server.
    pub description: Option<Value>,
    /// When the version entered its state.
    pub time: Option<Value>,
}

/// A stored MCP server, opened for queries.
pub(super) struct StoredMcpServer<'a> {
    servers: &'a McpServers,
    catalog: Arc<VersionCatalog>,
}

impl StoredMcpServer<'_> {
    fn id(&self) -> &str {
        mcp::parse_summary_data_id(self.catalog.entry.key.data_id()).unwrap_or_default()
    }

    fn specification(&self, version: &str) -> Result<JsonObject> {
        let namespace = self.catalog.entry.key.namespace_id();
        self.servers
            .stored_specification(&namespace, self.catalog.name(), self.id(), version)
    }

    fn summary(&self) -> McpServerSummary {
        McpServerSummary(self.catalog.summary.clone())
    }

    /// The server as an item of a list.
    pub(super) fn list_item(&self) -> JsonObject {
        self.summary().into_list_item(self.served_or_marked())
    }

    /// The version that operators get if none is served: the draft, or else one that was rolled back.
    fn unserved_version(&self) -> Option<String> {
        let summary = self.summary();
        summary.draft().or(summary.versions().last()).map(str::to_owned)
    }

    /// Adds the fields that come from the summary to the specification of a version.
    fn add_response_fields(&self, server: &mut JsonObject, version: &str, is_served: bool) {
        let catalog = &self.catalog;
        let namespace = catalog.entry.key.namespace_id();
        let detail = catalog.detail(version).cloned().map(|mut detail| {
            detail.insert(mcp::IS_LATEST_FIELD.to_owned(), is_served.into());
            Value::Object(detail)
        });
        let fields = [
            ("id", Some(self.id().into())),
            ("name", Some(catalog.name().into())),
            ("namespaceId", Some(namespace.as_public_str().into())),
            ("version", Some(version.into())),
            ("versionDetail", detail),
            (
                mcp::ENABLED_FIELD,
                catalog.summary.get(mcp::ENABLED_FIELD).cloned(),
            ),
            ("status", catalog.summary.get("status").cloned()),
        ];
        let present = fields
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?)));
        server.extend(present);
        server.remove("allVersions");
    }

    /// The date of the served version in responses for SDKs. It changes with each switch to that version.
    fn date_for_subscribers(&self, served: &str, transport: ReadTransport) -> Option<i64> {
        let entry = &self.catalog.entry;
        let changed_ms = Some(entry.modified_ms).filter(|modified_ms| *modified_ms > entry.created_ms);
        changed_ms.max(self.catalog.time_of_return(served, transport))
    }
}

impl VersionSelection for StoredMcpServer<'_> {
    fn catalog(&self) -> &VersionCatalog {
        &self.catalog
    }

    fn registry(&self) -> &ServiceRegistry {
        &self.servers.store.registry
    }

    fn address_source(&self, version: &str) -> AddressSource {
        let Ok(server) = self.specification(version) else {
            return AddressSource::Providers(Vec::new());
        };
        let backend = mcp::backend_service_ref(&server);
        let references = mcp::service_references(&server);
        if mcp::has_fixed_address(&server) || references.is_empty() {
            return AddressSource::Fixed;
        }
        // Other references lead to gateways, which run whether or not this version does.
        let own = backend.iter().chain(references.first());
        AddressSource::Providers(own.filter_map(|it| referenced_service_key(it).ok()).collect())
    }
}

impl McpServers {
    pub(super) fn open_entry(&self, entry: &Arc<Entry>) -> Option<StoredMcpServer<'_>> {
        let catalog = self.store.catalogs.get(entry)?;
        Some(StoredMcpServer {
            servers: self,
            catalog,
        })
    }

    pub(super) fn open_server(&self, namespace: &NamespaceId, name: &str) -> Option<StoredMcpServer<'_>> {
        self.open_entry(&self.index.entry(namespace, name)?)
    }

    pub(super) fn open_indexed(&self, known: &IndexedMcpServer) -> Result<StoredMcpServer<'_>> {
        self.open_entry(&known.entry)
            .ok_or_else(|| unreadable_config_error(&known.entry.key))
    }

    /// Opens the server whose summary has this Data ID.
    pub(super) fn open_summary(&self, namespace: &NamespaceId, data_id: &str) -> Option<StoredMcpServer<'_>> {
        let key = ConfigKey::new(namespace, mcp::MCP_SUMMARY_GROUP, data_id);
        self.open_entry(&self.store.configs.state.get(&key)?)
    }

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
    ) -> Result<StoredMcpServer<'_>> {
        let is_registry = audience == McpClientKind::Registry;
        if !is_registry {
            self.store.check_read_permission(caller, namespace, name)?;
        }
        let is_visible = |server: &StoredMcpServer<'_>| {
            !is_registry || self.is_listed_in_mcp_registry(namespace, &server.catalog.summary, caller)
        };
        let server = self.open_server(namespace, name).filter(is_visible);
        server.ok_or_else(|| server_not_found(namespace, name))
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

    /// The online versions of an MCP server, in the order in which they were released.
    ///
    /// # Errors
    /// The caller may not read the server, or it does not exist.
    pub fn online_versions(
        &self,
        namespace: &NamespaceId,
        name: &str,
        audience: McpClientKind,
        caller: &Caller,
    ) -> Result<Vec<String>> {
        let stored = self.visible_server(namespace, name, audience, caller)?;
        Ok(summary::versions(&stored.catalog.summary)
            .map(str::to_owned)
            .collect())
    }

    /// A page of the versions of an MCP server. `state` restricts it to the state of that name.
    ///
    /// # Errors
    /// Same as [`McpServers::online_versions`].
    pub fn versions(
        &self,
        namespace: &NamespaceId,
        name: &str,
        state: Option<&str>,
        page: PageRequest,
        caller: &Caller,
    ) -> Result<Page<McpVersion>> {
        let stored = self.visible_server(namespace, name, McpClientKind::Operators, caller)?;
        let summary = stored.summary();
        let served = stored.served_or_marked();
        let all = summary.version_states();
        let all = Vec::from_iter(all.filter(|(_, found)| state.is_none_or(|state| state == found.as_str())));

        let items = all.iter().skip(page.offset()).take(page.size);
        let items = items.map(|&(version, state)| {
            let time = match stored.catalog.detail(version) {
                Some(detail) => detail.get("release_date").cloned(),
                None => summary.hidden_since(version).map(Value::from),
            };
            McpVersion {
                version: version.to_owned(),
                state,
                status: stored.version_status(version, served),
                description: summary.0.get("description").cloned(),
                time,
            }
        });
        Ok(Page::new(page, all.len(), items.collect()))
    }

    /// The name of the MCP server with this ID.
    pub fn server_name_by_id(&self, namespace: &NamespaceId, id: &str) -> Option<String> {
        let stored = self.open_summary(namespace, &mcp::summary_data_id(id))?;
        Some(stored.catalog.name().to_owned())
    }

    /// The JSON of an MCP server with its tools and addresses. The version defaults to the served one or, for
    /// operators, falls back to the draft. Addresses in a service that the caller may not read are omitted.
    ///
    /// # Errors
    /// Same as [`McpServers::online_versions`]; one of the configs was edited and can no longer be parsed; or this
    /// node has not loaded all instances yet.
    pub fn server_json(
        &self,
        namespace: &NamespaceId,
        name: &str,
        version: Option<&str>,
        audience: McpClientKind,
        caller: &Caller,
    ) -> Result<McpServerJson> {
        let stored = self.visible_server(namespace, name, audience, caller)?;
        let is_operator = audience == McpClientKind::Operators;
        let named = version.map(str::trim).filter(|version| !version.is_empty());
        let served = match named {
            Some(_) => stored.served_or_marked(),
            None => stored.served()?,
        };
        let version = named.or(served).map(str::to_owned);
        let version = version.or_else(|| stored.unserved_version().filter(|_| is_operator));
        let version = version.as_deref().unwrap_or("latest");
        if !is_operator && stored.catalog.is_hidden(version) {
            return Err(version_not_found(name, version));
        }

        let mut server = stored.specification(version)?;
        let parts = self.take_parts(&mut server, namespace, stored.id(), caller);
        let is_served = served == Some(version);
        stored.add_response_fields(&mut server, version, is_served);
        if !mcp::is_local_process_server(&server) {
            // SDKs do not check whether a server is enabled.
            let is_disabled = server.get(mcp::ENABLED_FIELD) == Some(&Value::Bool(false));
            let (back, front) = if is_disabled && matches!(audience, McpClientKind::Clients(_)) {
                (Vec::new(), Vec::new())
            } else {
                self.endpoints(&server, namespace, name, caller)?
            };
            server.insert("backendEndpoints".to_owned(), back.into());
            server.insert("frontendEndpoints".to_owned(), front.into());
        }

        let date_ms = match audience {
            // The format of the MCP Registry has no tools, resources or other versions.
            McpClientKind::Registry => {
                return Ok(McpServerJson {
                    server,
                    all_versions: None,
                    parts: Vec::new(),
                });
            }
            McpClientKind::Clients(transport) if is_served => stored.date_for_subscribers(version, transport),
            _ => None,
        };
        Ok(McpServerJson {
            server,
            all_versions: Some(stored.catalog.render_all_versions(served, date_ms)),
            parts,
        })
    }

    /// Removes the references to the tools and resources from a specification, and returns those configs.
    fn take_parts(
        &self,
        server: &mut JsonObject,
        namespace: &NamespaceId,
        id: &str,
        caller: &Caller,
    ) -> Vec<(&'static str, Arc<Entry>)> {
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
        let mut found = Vec::new();
        for (field, data_id, group) in parts {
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
                found.push((field, part));
            }
        }
        found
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
            if let Some(address) = self.pending_direct_address(server, service) {
                return vec![address];
            }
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
        // A version from before a rename has the old name. Selecting it must not rename the server again.
        server.insert("name".to_owned(), name.into());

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
            // An error would keep applications that first read their own server from registering.
            self.store.record_omission(caller);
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
        let items = items.filter_map(|(_, data_id)| self.open_summary(namespace, &data_id));
        Page::new(page, total, items.map(|stored| stored.list_item()).collect())
    }

    /// The service in which a provider of this MCP server version registers.
    ///
    /// Without a version, that is the service of the marked version. However, SDKs repeat the request after a
    /// reconnect, when the mark may have moved. So an `endpoint` stays in the version that still lists it, if
    /// `is_same_provider` accepts that instance.
    ///
    /// # Errors
    /// The caller may not write the server or the service, the version does not exist, or the server is started locally
    /// by its clients.
    pub fn registration_service(
        &self,
        namespace: &NamespaceId,
        name: &str,
        version: Option<&str>,
        endpoint: &Endpoint,
        is_same_provider: impl Fn(&Instance) -> bool,
        caller: &Caller,
    ) -> Result<ServiceKey> {
        self.store.releases.check_permission(
            caller,
            Resource::for_ai_resource(namespace, Some(name)),
            Action::Write,
        )?;
        let served = self.require_server(namespace, name)?;
        let hidden = version.and_then(|version| self.index.namesake_with_version(&served, version));
        let known = hidden.unwrap_or(served);
        let lists_provider = |service: &ServiceKey| {
            self.store
                .registry
                .instance(service, endpoint)
                .is_ok_and(|listed| {
                    let has_version = listed.instance.metadata.get(mcp::INSTANCE_VERSION_KEY).is_some();
                    !has_version && is_same_provider(&listed.instance)
                })
        };
        let previous = match version {
            Some(_) => None,
            None => self
                .registration_services(namespace, name)?
                .into_iter()
                .rfind(lists_provider),
        };
        let version = version.or(known.summary.latest_version()).unwrap_or("latest");
        let service = previous.map_or_else(|| self.service_for_version(namespace, &known, version), Ok)?;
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
