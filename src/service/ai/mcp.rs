//! MCP servers: releasing, reading, listing and deleting them.

use std::cell::RefCell;
use std::sync::Arc;

use serde_json::Value;
use serde_json::value::RawValue;

use super::http_clients::HttpClients;
use super::index::McpIndex;
use super::mcp_contents::{Contents, of_version, publish_summary};
use super::permissions::{Permissions, is_own_service, permit_service};
use super::{check_version, refused, resource, while_others_change};
use crate::service::caller::Caller;
use crate::service::config::{Configs, Together};
use crate::service::naming::ServiceRegistry;
use domain::access::{Action, Resource, Visible};
use domain::ai::mcp::{self, ServiceRef, Summary};
use domain::ai::resource::State;
use domain::ai::{Object, text, without_nulls};
use domain::config::batch::Expected;
use domain::config::{Entry, Pattern};
use domain::model::{ConfigKey, NamespaceId, Page, PageRequest, ServiceKey};
use domain::naming::Filter;
use engine::clock;
use engine::error::{AiRefusal, Error, Result};

/// Maximum length of the name of a server, in characters.
const NAME_MAX: usize = 255;

/// A version of a server, as a client releases it.
#[derive(Clone, Debug)]
pub struct McpRelease {
    /// Namespace of the server.
    pub namespace: NamespaceId,
    /// `serverSpecification`
    pub server: Object,
    /// `toolSpecification`. Its text is stored as it is: programs compare what they get with what they released.
    pub tools: Option<Box<RawValue>>,
    /// `resourceSpecification`
    pub resources: Option<Box<RawValue>>,
    /// `endpointSpecification`
    pub endpoint: Option<Object>,
}

/// What a release may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReleaseAs {
    /// Adds a version or a server. This is what SDKs do.
    Version,
    /// Makes a server whose name is new.
    Server,
    /// Changes a server, and adds or replaces a version of it.
    Change {
        /// Whether the version becomes the latest one.
        as_latest: bool,
    },
    /// Adds a version that clients do not get yet, or changes it.
    Draft {
        /// Whether the version must be the draft that is there.
        is_there: bool,
    },
}

impl ReleaseAs {
    /// Whether the version of this specification becomes the latest one.
    fn makes_latest(self, server: &Object) -> bool {
        match self {
            ReleaseAs::Version => mcp::wants_latest(server),
            ReleaseAs::Server => true,
            ReleaseAs::Change { as_latest } => as_latest,
            ReleaseAs::Draft { .. } => false,
        }
    }
}

/// How a client names a server.
#[derive(Clone, Copy, Debug, Default)]
pub struct McpName<'a> {
    /// Name of the server.
    pub name: Option<&'a str>,
    /// Id of the server; counts if there is no name.
    pub id: Option<&'a str>,
}

impl<'a> McpName<'a> {
    /// The server with this id.
    fn with_id(id: &'a str) -> McpName<'a> {
        McpName {
            name: None,
            id: Some(id),
        }
    }
}

/// A server that is stored.
pub(super) struct Known {
    pub(super) entry: Arc<Entry>,
    pub(super) summary: Summary,
}

impl Known {
    pub(super) fn id(&self) -> &str {
        mcp::id_of(self.entry.key.data_id()).unwrap_or_default()
    }

    pub(super) fn expected(&self) -> Expected {
        Expected::Content(self.entry.md5)
    }
}

impl McpIndex {
    pub(super) fn known(&self, namespace: &NamespaceId, named: McpName<'_>) -> Option<Known> {
        let found = match (named.name, named.id) {
            (Some(name), _) => self.find(namespace, name),
            (None, Some(id)) => self.with_id(namespace, id),
            (None, None) => None,
        };
        found.map(|(entry, summary)| Known { entry, summary })
    }
}

pub(super) fn no_server(namespace: &NamespaceId, named: McpName<'_>) -> Error {
    let name = named.name.or(named.id).unwrap_or_default();
    let namespace = namespace.as_public_str();
    refused(
        AiRefusal::NoServer,
        format!("there is no MCP server {name} in the namespace {namespace}"),
    )
}

pub(super) fn no_version(name: &str, version: &str) -> Error {
    refused(
        AiRefusal::NoServerVersion,
        format!("the MCP server {name} has no version {version}"),
    )
}

/// The MCP servers of the AI registry.
#[derive(Debug)]
pub struct McpServers {
    /// Holds their specifications.
    pub(super) configs: Arc<Configs>,
    /// Holds their addresses.
    pub(super) registry: Arc<ServiceRegistry>,
    /// The servers by name.
    pub(super) index: Arc<McpIndex>,
    /// Programs that register addresses over HTTP.
    pub(super) http_clients: HttpClients,
}

impl McpServers {
    /// Releases a version of a server: all of its configs with one entry of the log. Returns the id of the server.
    ///
    /// # Errors
    /// The specification is invalid, or does not fit what is stored; the client has no permission for a service that it
    /// refers to; otherwise as [`Configs::publish`].
    pub async fn release(
        &self,
        release: &McpRelease,
        how: ReleaseAs,
        caller: &Caller,
        client: &dyn Permissions,
    ) -> Result<String> {
        let name = text(&release.server, "name").ok_or(Error::missing("serverSpecification.name"))?;
        if name.chars().count() > NAME_MAX || name.chars().any(char::is_control) {
            return Err(Error::Invalid(format!(
                "serverSpecification.name must have 1 to {NAME_MAX} visible characters"
            )));
        }
        let version = mcp::version_of(&release.server)
            .ok_or(Error::missing("serverSpecification.versionDetail.version"))?;
        check_version(version)?;
        while_others_change(|| self.try_release_mcp(release, how, caller, client)).await
    }

    async fn try_release_mcp(
        &self,
        release: &McpRelease,
        how: ReleaseAs,
        caller: &Caller,
        client: &dyn Permissions,
    ) -> Result<String> {
        let name = text(&release.server, "name").unwrap_or_default();
        let version = mcp::version_of(&release.server).unwrap_or_default();
        let (namespace, now_ms) = (&release.namespace, clock::wall_ms());
        let given_id = text(&release.server, "id");
        let named = McpName {
            name: Some(name),
            id: None,
        };
        let mut known = self.index.known(namespace, named);
        if let (ReleaseAs::Change { .. }, None, Some(id)) = (how, &known, given_id) {
            // The server gets another name.
            known = self.index.known(namespace, McpName::with_id(id));
        }
        check_known(known.as_ref(), how, namespace, name, version)?;
        let id = match &known {
            Some(known) => known.id().to_owned(),
            None => self.new_mcp_id(namespace, name, given_id)?,
        };
        let mut server = without_nulls(release.server.clone());
        // Programs read a server, change its tools and send all of it back.
        server.retain(|name, _| !mcp::ONLY_SHOWN.contains(&name.as_str()));
        self.attach_service(release, &mut server, client, caller).await?;
        let expected = known.as_ref().map_or(Expected::Nothing, Known::expected);
        let mut summary = known.map(|known| known.summary).unwrap_or_default();
        let contents = Contents {
            id: &id,
            version,
            tools: release.tools.as_deref(),
            resources: release.resources.as_deref(),
        };
        contents.complete(&mut server, now_ms);
        if matches!(how, ReleaseAs::Draft { .. }) {
            summary.0.insert("id".to_owned(), id.as_str().into());
            summary.0.insert("name".to_owned(), name.into());
            summary.hide(version, State::Draft, now_ms);
        } else {
            summary.release(&id, &server, how.makes_latest(&release.server), now_ms);
        }
        let mut changes = Together::default();
        contents.publish(&self.configs, namespace, &server, &mut changes, caller)?;
        publish_summary(
            &self.configs,
            namespace,
            &id,
            &summary,
            &mut changes,
            expected,
            caller,
        )?;
        self.configs.change_together(changes, caller).await?;
        Ok(id)
    }

    /// The id for a server whose name is new.
    fn new_mcp_id(&self, namespace: &NamespaceId, name: &str, given: Option<&str>) -> Result<String> {
        let is_used = |id: &str| self.index.with_id(namespace, id).is_some();
        let Some(given) = given else {
            let id = mcp::new_id(namespace.as_str(), name);
            // A server that had this name before and got another one keeps its id.
            return Ok(if is_used(&id) {
                mcp::uuid(rand::random())
            } else {
                id
            });
        };
        if !mcp::is_uuid(given) {
            return Err(Error::Invalid("serverSpecification.id is not a UUID".to_owned()));
        }
        if is_used(given) {
            return Err(Error::Invalid(
                "serverSpecification.id belongs to another MCP server".to_owned(),
            ));
        }
        Ok(given.to_owned())
    }

    /// The JSON of a server with its tools and addresses. Without a version it is the latest one. Addresses in a service
    /// that the client may not read are left out.
    ///
    /// # Errors
    /// There is none; one of its configs was edited and is not readable any more; or this node does not know all instances
    /// yet.
    pub fn server(
        &self,
        namespace: &NamespaceId,
        named: McpName<'_>,
        version: Option<&str>,
        client: &dyn Permissions,
    ) -> Result<String> {
        let known = self.index.known(namespace, named);
        let known = known.ok_or_else(|| no_server(namespace, named))?;
        let version = version.map(str::trim).filter(|version| !version.is_empty());
        let version = version.or(known.summary.latest()).unwrap_or("latest");
        if known.summary.hidden().any(|(hidden, _)| hidden == version) {
            return Err(no_version(known.summary.name(), version));
        }
        self.mcp_version(namespace, &known, version, client)
    }

    /// As [`McpServers::server`], for an operator: also of versions that clients do not get. Without a version it is the
    /// latest one, or else the draft.
    ///
    /// # Errors
    /// As [`McpServers::server`].
    pub fn any_server(
        &self,
        namespace: &NamespaceId,
        named: McpName<'_>,
        version: Option<&str>,
        client: &dyn Permissions,
    ) -> Result<String> {
        let known = self.index.known(namespace, named);
        let known = known.ok_or_else(|| no_server(namespace, named))?;
        let version = version.map(str::trim).filter(|version| !version.is_empty());
        let version = version.or(known.summary.latest()).or(known.summary.draft());
        self.mcp_version(namespace, &known, version.unwrap_or("latest"), client)
    }

    fn mcp_version(
        &self,
        namespace: &NamespaceId,
        known: &Known,
        version: &str,
        client: &dyn Permissions,
    ) -> Result<String> {
        let (id, summary) = (known.id(), &known.summary);
        let missing = |version: &str| no_version(summary.name(), version);
        let key = ConfigKey::new(namespace, mcp::SERVERS, &mcp::server_id(id, version));
        let stored = self.configs.state.get(&key).ok_or_else(|| missing(version))?;
        let mut server: Object = serde_json::from_slice(&stored.content).map_err(|_| unreadable(&key))?;
        let parts = [
            ("toolSpec", server.remove("toolsDescriptionRef"), mcp::TOOLS),
            (
                "resourceSpec",
                server.remove("resourceDescriptionRef"),
                mcp::RESOURCES,
            ),
        ];
        server.insert("id".to_owned(), id.into());
        server.insert("name".to_owned(), summary.name().into());
        server.insert("namespaceId".to_owned(), namespace.as_public_str().into());
        server.insert("version".to_owned(), version.into());
        if let Some(detail) = summary.version(version) {
            server.insert("versionDetail".to_owned(), detail);
        }
        server.insert("allVersions".to_owned(), summary.all_versions());
        for name in ["enabled", "status"] {
            if let Some(value) = summary.0.get(name) {
                server.insert(name.to_owned(), value.clone());
            }
        }
        if !mcp::is_local(&server) {
            let may_read = |service: &ServiceKey| {
                is_own_service(service, namespace, summary.name())
                    || permit_service(client, service, Action::Read).is_ok()
            };
            let (back, front) = self.mcp_addresses(&server, may_read)?;
            server.insert("backendEndpoints".to_owned(), back.into());
            server.insert("frontendEndpoints".to_owned(), front.into());
        }
        let mut json = Value::Object(server).to_string();
        for (name, data_id, group) in parts {
            let Some(Value::String(data_id)) = data_id else {
                continue;
            };
            let key = ConfigKey::new(namespace, group, &data_id);
            // An edited config can name the tools of another server.
            let is_own = data_id.strip_prefix(id).is_some_and(|rest| rest.starts_with('-'));
            if !is_own && client.permit(&Resource::config(&key), Action::Read).is_err() {
                continue;
            }
            if let Some(part) = self.configs.state.get(&key) {
                let part: &RawValue = serde_json::from_slice(&part.content).map_err(|_| unreadable(&key))?;
                json.truncate(json.len() - 1);
                json.push_str(&format!(",\"{name}\":{}}}", part.get()));
            }
        }
        Ok(json)
    }

    fn mcp_addresses(
        &self,
        server: &Object,
        may_read: impl Fn(&ServiceKey) -> bool,
    ) -> Result<(Vec<Value>, Vec<Value>)> {
        let failed = RefCell::new(None);
        let addresses = mcp::addresses(server, |service| match self.instances_of(service, &may_read) {
            Ok(found) => found,
            Err(error) => {
                *failed.borrow_mut() = Some(error);
                Vec::new()
            }
        });
        failed.into_inner().map_or(Ok(addresses), Err)
    }

    /// Addresses of the healthy instances of a service, sorted.
    fn instances_of(
        &self,
        service: &ServiceRef,
        may_read: impl Fn(&ServiceKey) -> bool,
    ) -> Result<Vec<mcp::Address>> {
        let service = key_of(service)?;
        if !may_read(&service) {
            return Ok(Vec::new());
        }
        let filter = Filter {
            healthy_only: true,
            ..Filter::default()
        };
        let hosts = self.registry.view(&service, &filter)?.hosts;
        Ok(hosts
            .into_iter()
            .map(|(endpoint, _)| (endpoint.ip.to_string(), endpoint.port))
            .collect())
    }

    /// A page of the servers of a namespace that the client may see, by name.
    pub fn list(
        &self,
        namespace: &NamespaceId,
        pattern: &Pattern,
        visible: &Visible,
        page: PageRequest,
    ) -> Page<Object> {
        let mut names = self.index.matching(namespace, pattern);
        names.retain(|(name, _)| visible.shows(&resource(namespace, Some(name))));
        let total = names.len();
        let items = names.into_iter().skip(page.offset()).take(page.size);
        let items = items.filter_map(|(_, data_id)| {
            let (_, summary) = self.index.with_id(namespace, mcp::id_of(&data_id)?)?;
            Some(list_entry(summary))
        });
        Page::new(page, total, items.collect())
    }

    /// The service where a program that serves a version registers itself.
    ///
    /// # Errors
    /// There is no such version, clients start the server themselves, or the client may not write the service.
    pub fn service_to_join(
        &self,
        namespace: &NamespaceId,
        name: &str,
        version: Option<&str>,
        client: &dyn Permissions,
    ) -> Result<ServiceKey> {
        let service = self.service(namespace, name, version)?;
        permit_service(client, &service, Action::Write)?;
        Ok(service)
    }

    fn service(&self, namespace: &NamespaceId, name: &str, version: Option<&str>) -> Result<ServiceKey> {
        let named = McpName {
            name: Some(name),
            id: None,
        };
        let known = self.index.known(namespace, named);
        let known = known.ok_or_else(|| no_server(namespace, named))?;
        let version = version.or(known.summary.latest()).unwrap_or_default();
        let key = ConfigKey::new(namespace, mcp::SERVERS, &mcp::server_id(known.id(), version));
        let stored = self
            .configs
            .state
            .get(&key)
            .ok_or_else(|| no_version(name, version))?;
        let server: Object = serde_json::from_slice(&stored.content).map_err(|_| unreadable(&key))?;
        let service = mcp::service_of(&server);
        let service =
            service.ok_or_else(|| Error::Invalid(format!("the MCP server {name} has no address")))?;
        key_of(&service)
    }

    /// The services where programs that serve any version register themselves.
    ///
    /// # Errors
    /// There is no such server.
    pub fn services(&self, namespace: &NamespaceId, name: &str) -> Result<Vec<ServiceKey>> {
        let named = McpName {
            name: Some(name),
            id: None,
        };
        let summary = self.summary(namespace, named)?;
        let services = summary.versions();
        let services = services.filter_map(|version| self.service(namespace, name, Some(version)).ok());
        Ok(services.collect())
    }

    /// Deletes a version of a server, or the whole server, with one entry of the log.
    ///
    /// # Errors
    /// There is none; otherwise as [`Configs::publish`].
    pub async fn delete(
        &self,
        namespace: &NamespaceId,
        named: McpName<'_>,
        version: Option<&str>,
        caller: &Caller,
        client: &dyn Permissions,
    ) -> Result<()> {
        let versions = while_others_change(|| self.try_delete_mcp(namespace, named, version, caller)).await?;
        for (name, version) in versions {
            self.delete_made_service(namespace, &name, &version, client, caller)
                .await;
        }
        Ok(())
    }

    async fn try_delete_mcp(
        &self,
        namespace: &NamespaceId,
        named: McpName<'_>,
        version: Option<&str>,
        caller: &Caller,
    ) -> Result<Vec<(String, String)>> {
        /// With three configs for each version this stays below the limit of a batch.
        const VERSIONS_AT_ONCE: usize = 300;
        let mut deleted = Vec::new();
        loop {
            let Some(known) = self.index.known(namespace, named) else {
                return if deleted.is_empty() {
                    Err(no_server(namespace, named))
                } else {
                    Ok(deleted)
                };
            };
            let (id, mut summary) = (known.id().to_owned(), known.summary.clone());
            let name = summary.name().to_owned();
            let versions: Vec<_> = match version {
                Some(version) if summary.state(version).is_some() => vec![version.to_owned()],
                Some(version) => return Err(no_version(&name, version)),
                None => summary
                    .states()
                    .take(VERSIONS_AT_ONCE)
                    .map(|(version, _)| version.to_owned())
                    .collect(),
            };
            let mut changes = Together::default();
            for version in &versions {
                summary.remove(version);
                summary.forget_hidden(version);
                for (group, data_id) in of_version(&id, version) {
                    let key = ConfigKey::new(namespace, group, &data_id);
                    changes.remove(&self.configs, key, Expected::Anything, caller);
                }
            }
            let is_gone = summary.states().next().is_none();
            if is_gone {
                changes.remove(&self.configs, known.entry.key.clone(), known.expected(), caller);
            } else {
                let expected = known.expected();
                publish_summary(
                    &self.configs,
                    namespace,
                    &id,
                    &summary,
                    &mut changes,
                    expected,
                    caller,
                )?;
            }
            self.configs.change_together(changes, caller).await?;
            deleted.extend(versions.into_iter().map(|version| (name.clone(), version)));
            if is_gone || version.is_some() {
                return Ok(deleted);
            }
        }
    }

    /// Sets a field that all versions of a server have in common, such as `enabled`.
    ///
    /// # Errors
    /// There is none; otherwise as [`Configs::publish`].
    pub async fn set(
        &self,
        namespace: &NamespaceId,
        named: McpName<'_>,
        field: &str,
        value: Value,
        caller: &Caller,
    ) -> Result<()> {
        let value = &value;
        while_others_change(|| async move {
            let known = self.index.known(namespace, named);
            let known = known.ok_or_else(|| no_server(namespace, named))?;
            let mut summary = known.summary.clone();
            summary.0.insert(field.to_owned(), value.clone());
            let mut changes = Together::default();
            publish_summary(
                &self.configs,
                namespace,
                known.id(),
                &summary,
                &mut changes,
                known.expected(),
                caller,
            )?;
            self.configs.change_together(changes, caller).await
        })
        .await
    }

    /// The name of the server with this id.
    pub fn name(&self, namespace: &NamespaceId, id: &str) -> Option<String> {
        let known = self.index.known(namespace, McpName::with_id(id))?;
        Some(known.summary.name().to_owned())
    }

    /// What the versions of a server have in common.
    ///
    /// # Errors
    /// There is no such server.
    pub fn summary(&self, namespace: &NamespaceId, named: McpName<'_>) -> Result<Summary> {
        let known = self.index.known(namespace, named);
        known
            .map(|known| known.summary)
            .ok_or_else(|| no_server(namespace, named))
    }
}

/// Checks whether a release may do what it asks for.
fn check_known(
    known: Option<&Known>,
    how: ReleaseAs,
    namespace: &NamespaceId,
    name: &str,
    version: &str,
) -> Result<()> {
    let state = known.and_then(|known| known.summary.state(version));
    let has_version = state.is_some();
    if let (ReleaseAs::Draft { is_there }, Some(known)) = (how, known) {
        return check_draft(&known.summary, version, is_there);
    }
    match (how, known) {
        (ReleaseAs::Version, Some(_)) if has_version => Err(refused(
            AiRefusal::ServerVersionExists,
            format!("the MCP server {name} has a version {version} already"),
        )),
        (ReleaseAs::Server, Some(_)) => Err(refused(
            AiRefusal::Exists,
            format!("there is an MCP server {name} already: change it instead of making it"),
        )),
        (ReleaseAs::Change { .. } | ReleaseAs::Draft { is_there: true }, None) => Err(no_server(
            namespace,
            McpName {
                name: Some(name),
                id: None,
            },
        )),
        _ => Ok(()),
    }
}

/// There is one draft at a time.
fn check_draft(summary: &Summary, version: &str, is_there: bool) -> Result<()> {
    let name = summary.name();
    match (summary.draft(), summary.state(version)) {
        (Some(draft), _) if is_there && draft == version => Ok(()),
        (_, _) if is_there => Err(no_version(name, &format!("{version} that is a draft"))),
        (Some(draft), _) => Err(refused(
            AiRefusal::Exists,
            format!("version {draft} of the MCP server {name} is still a draft: submit or delete it first"),
        )),
        (None, Some(_)) => Err(refused(
            AiRefusal::ServerVersionExists,
            format!("the MCP server {name} has a version {version} already"),
        )),
        (None, None) => Ok(()),
    }
}

/// A server in a list.
fn list_entry(mut summary: Summary) -> Object {
    let latest = summary.latest().map(str::to_owned);
    if let Some(latest) = latest {
        let detail = summary.version(&latest).unwrap_or_default();
        summary.0.insert("versionDetail".to_owned(), detail);
        summary.0.insert("version".to_owned(), latest.into());
    }
    summary.0.entry("enabled").or_insert(true.into());
    summary.0
}

/// The key of a service that a specification refers to.
pub(super) fn key_of(service: &ServiceRef) -> Result<ServiceKey> {
    crate::service::naming::ServiceName {
        namespace: Some(&service.namespace),
        group: Some(&service.group),
        service: Some(&service.service),
    }
    .key()
}

pub(super) fn unreadable(key: &ConfigKey) -> Error {
    Error::Internal(format!(
        "the config {} of the group {} belongs to the AI registry, and is not valid JSON: somebody has edited it",
        key.data_id(),
        key.group()
    ))
}
