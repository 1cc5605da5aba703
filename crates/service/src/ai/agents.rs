//! A2A agents: releasing, reading, listing and deleting their cards.

use std::sync::Arc;

use serde_json::Value;

use super::serving::{AddressSource, ReadTransport, VersionCatalog, VersionSelection, VersionStatus};
use super::store::{
    AiConfigDocument, AiStore, ai_rejection_error, check_version, deleted_version_warning, retry_on_conflict,
    rolled_back_error,
};
use crate::base::caller::Caller;
use crate::naming::{ServiceName, ServiceRegistry};
use crate::release::{Release, ReleaseResult};
use domain::access::{Action, Resource, VisibilityFilter};
use domain::ai::agent::{self, AgentSummary, InvalidAgentCard};
use domain::ai::{JsonObject, resource_name_from_service_name, string_field, summary};
use domain::config::batch::BatchStepPrecondition;
use domain::config::{Entry, Pattern, Query};
use domain::model::{ConfigKey, NamespaceId, Page, PageRequest, ServiceKey};
use domain::naming::Filter;
use engine::clock;
use engine::error::{AiRejection, Error, Result};

/// An agent card as submitted by a client.
#[derive(Clone, Debug)]
pub struct AgentRelease {
    /// Namespace of the agent.
    pub namespace: NamespaceId,
    /// The agent card.
    pub card: JsonObject,
    /// Source of the agent's addresses: `URL` for those in the card, or `SERVICE` for the registered instances. Blank
    /// keeps the previous value.
    pub registration_type: String,
    /// Whether the version becomes the latest one.
    pub as_latest: bool,
    /// Upsert mode: a missing agent is created, and an existing version is not an error. SDKs rely on this;
    /// operators use separate requests to create and update agents.
    pub is_by_client: bool,
}

/// A request for the card of an agent.
#[derive(Clone, Copy, Debug)]
pub struct AgentQuery<'a> {
    /// Name of the agent.
    pub name: &'a str,
    /// The version; `None` for the served one.
    pub version: Option<&'a str>,
    /// The source of the addresses; `None` for the type that is stored with the card.
    pub registration_type: Option<&'a str>,
    /// Each client ID gets a stable choice among the registered addresses.
    pub client: &'a str,
    /// Only SDKs subscribe to agents, and they use gRPC.
    pub transport: ReadTransport,
}

/// Card field with the source of the addresses.
const REGISTRATION_TYPE_FIELD: &str = "registrationType";
/// Card field that flags the served version in a response.
const LATEST_VERSION_FIELD: &str = "latestVersion";

/// A stored agent, opened for queries.
pub(super) struct StoredAgent<'a> {
    agents: &'a Agents,
    catalog: Arc<VersionCatalog>,
}

impl VersionSelection for StoredAgent<'_> {
    fn catalog(&self) -> &VersionCatalog {
        &self.catalog
    }

    fn registry(&self) -> &ServiceRegistry {
        &self.agents.store.registry
    }

    fn address_source(&self, version: &str) -> AddressSource {
        let namespace = self.catalog.entry.key.namespace_id();
        let name = self.catalog.name();
        match self.agents.stored_card(&namespace, name, version) {
            Ok(card) if !registration_type(&card).eq_ignore_ascii_case("SERVICE") => AddressSource::Fixed,
            Ok(_) => AddressSource::Providers(service_key(&namespace, name, version).into_iter().collect()),
            Err(_) => AddressSource::Providers(Vec::new()),
        }
    }
}

fn registration_type(stored_card: &JsonObject) -> &str {
    string_field(stored_card, REGISTRATION_TYPE_FIELD).unwrap_or("SERVICE")
}

/// The service in which the endpoints of an agent version are registered.
fn service_key(namespace: &NamespaceId, name: &str, version: &str) -> Result<ServiceKey> {
    let service = ServiceName {
        namespace: Some(namespace.as_str()),
        group: Some(agent::AGENT_ENDPOINT_GROUP),
        service: Some(&agent::service_name(name, version)),
    };
    service.key()
}

fn invalid_card_error(error: &InvalidAgentCard) -> Error {
    Error::Invalid(error.to_string())
}

fn agent_not_found(name: &str) -> Error {
    ai_rejection_error(AiRejection::NoAgent, format!("agent {name} not found"))
}

fn version_not_found(name: &str, version: &str) -> Error {
    ai_rejection_error(
        AiRejection::NoAgentVersion,
        format!("agent {name} has no version {version}"),
    )
}

/// The agents of the AI registry.
#[derive(Debug)]
pub struct Agents {
    pub(super) store: AiStore,
}

impl Agents {
    /// Creates an agent, or, for an SDK request, adds a version to an existing agent.
    ///
    /// # Errors
    /// The card is invalid, an operator creates an agent that already exists, or the release fails.
    pub async fn release(&self, new: &AgentRelease, caller: &Caller) -> Result<ReleaseResult> {
        let card = &self.validated_card(new, caller)?;
        let [name, version] = ["name", "version"].map(|field| string_field(card, field).unwrap_or_default());
        retry_on_conflict(|| async move {
            match self.agent_summary(&new.namespace, name) {
                Some(_) if !new.is_by_client => {
                    let text = format!("agent {name} already exists: update it instead");
                    Err(ai_rejection_error(AiRejection::Exists, text))
                }
                Some((_, summary)) if summary.versions().any(|found| found == version) => {
                    self.store.releases.execute(caller, Release::default()).await
                }
                known => self.publish_version(new, card, known, caller).await,
            }
        })
        .await
    }

    /// Updates an existing agent: adds a version, or marks an existing one as the latest.
    ///
    /// # Errors
    /// The agent does not exist, or the version exists with different content; for other errors, see
    /// [`Agents::release`].
    pub async fn update(&self, new: &AgentRelease, caller: &Caller) -> Result<ReleaseResult> {
        let card = &self.validated_card(new, caller)?;
        let [name, version] = ["name", "version"].map(|field| string_field(card, field).unwrap_or_default());
        retry_on_conflict(|| async move {
            let mut known = self
                .agent_summary(&new.namespace, name)
                .ok_or_else(|| agent_not_found(name))?;
            if let Ok(stored) = self.stored_card(&new.namespace, name, version) {
                if card.iter().any(|(field, value)| stored.get(field) != Some(value)) {
                    let text = format!("agent {name} already has version {version} with different content");
                    return Err(ai_rejection_error(AiRejection::AgentVersionExists, text));
                }
                let asked_type = new.registration_type.trim();
                let keeps_type =
                    asked_type.is_empty() || asked_type.eq_ignore_ascii_case(registration_type(&stored));
                let is_listed = known.1.versions().any(|listed| listed == version);
                if is_listed && keeps_type && !new.as_latest {
                    return self.store.releases.execute(caller, Release::default()).await;
                }
                if new.as_latest {
                    let agent = self.open_entry(&known.0).ok_or_else(|| agent_not_found(name))?;
                    if agent.catalog.is_rolled_back(version) {
                        return Err(rolled_back_error("agent", "agent", name, version));
                    }
                    summary::record_rollback(&mut known.1.0, version, &agent.versions_in_use()?);
                }
            }
            self.publish_version(new, card, Some(known), caller).await
        })
        .await
    }

    /// Marks an existing version as the latest, even if it was rolled back.
    ///
    /// # Errors
    /// The agent or the version does not exist, or the release fails.
    pub async fn set_latest(
        &self,
        namespace: &NamespaceId,
        name: &str,
        version: &str,
        caller: &Caller,
    ) -> Result<ReleaseResult> {
        self.store.check_write_permission(caller, namespace, name)?;
        retry_on_conflict(|| async move {
            let agent = self.open_agent(namespace, name)?;
            let card = self.stored_card(namespace, name, version)?;
            let mut summary = AgentSummary(agent.catalog.summary.clone());
            summary::record_rollback(&mut summary.0, version, &agent.versions_in_use()?);
            summary.release_version(&card, registration_type(&card), true, clock::wall_ms());

            let expected = BatchStepPrecondition::Content(agent.catalog.entry.md5);
            let document = agent_summary_config(namespace, name, &summary, expected);
            let mut release = Release::for_mcp_server_or_agent(namespace, name);
            self.store.add_publish_step(&mut release, document, caller)?;
            self.store.releases.execute(caller, release).await
        })
        .await
    }

    /// Validates an agent card and returns it with the fields of both A2A card formats.
    fn validated_card(&self, new: &AgentRelease, caller: &Caller) -> Result<JsonObject> {
        self.store.check_write_permission(
            caller,
            &new.namespace,
            string_field(&new.card, "name").unwrap_or_default(),
        )?;
        let mut card = agent::normalize_card(new.card.clone()).map_err(|error| invalid_card_error(&error))?;
        // A card that was read has the fields of a response.
        card.remove(REGISTRATION_TYPE_FIELD);
        card.remove(LATEST_VERSION_FIELD);
        check_version(string_field(&card, "version").unwrap_or_default())?;
        Ok(card)
    }

    async fn publish_version(
        &self,
        new: &AgentRelease,
        card: &JsonObject,
        known: Option<(Arc<Entry>, AgentSummary)>,
        caller: &Caller,
    ) -> Result<ReleaseResult> {
        let [name, version] = ["name", "version"].map(|field| string_field(card, field).unwrap_or_default());
        let key = ConfigKey::new(
            &new.namespace,
            agent::AGENT_CARD_GROUP,
            &agent::card_data_id(name, version),
        );
        let replacement = match &known {
            Some((entry, summary)) if summary.versions().all(|listed| listed != version) => {
                self.store.replacement_of_deleted_version(entry, key).await?
            }
            _ => None,
        };

        let release = self.plan_release(new, card, known, replacement.as_deref(), caller)?;
        let mut released = self.store.releases.execute(caller, release).await?;
        if replacement.is_some() {
            released
                .warnings
                .push(deleted_version_warning("agent", "agent", name, version));
        }
        Ok(released)
    }

    /// With `rolled_back_to`, the version is stored as rolled back.
    fn plan_release(
        &self,
        release: &AgentRelease,
        card: &JsonObject,
        known: Option<(Arc<Entry>, AgentSummary)>,
        rolled_back_to: Option<&str>,
        caller: &Caller,
    ) -> Result<Release> {
        let namespace = &release.namespace;
        let expected = known
            .as_ref()
            .map_or(BatchStepPrecondition::Absent, |(entry, _)| {
                BatchStepPrecondition::Content(entry.md5)
            });
        let mut summary = known.map(|(_, summary)| summary).unwrap_or_default();
        let [name, version] = ["name", "version"].map(|field| string_field(card, field).unwrap_or_default());
        let registration_type = match release.registration_type.trim() {
            "" => match self.stored_card(namespace, name, version) {
                Ok(stored) => registration_type(&stored).to_owned(),
                Err(_) => summary.registration_type().unwrap_or("SERVICE").to_owned(),
            },
            kind if kind.eq_ignore_ascii_case("URL") => "URL".to_owned(),
            kind if kind.eq_ignore_ascii_case("SERVICE") => "SERVICE".to_owned(),
            kind => {
                return Err(Error::Invalid(format!(
                    "invalid registrationType {kind}: expected URL or SERVICE"
                )));
            }
        };
        if self.is_card_of_another_agent(namespace, name, version) {
            let text = format!(
                "the card of another agent is already stored as {name}-{version}: choose a different version"
            );
            return Err(ai_rejection_error(AiRejection::AgentVersionExists, text));
        }
        let as_latest = release.as_latest && rolled_back_to.is_none();
        summary.release_version(card, &registration_type, as_latest, clock::wall_ms());
        if let Some(target) = rolled_back_to {
            summary::set_rolled_back(&mut summary.0, version, target);
        }
        let mut stored = card.clone();
        stored.insert(REGISTRATION_TYPE_FIELD.to_owned(), registration_type.into());
        let mut changes = Release::for_mcp_server_or_agent(namespace, name);
        let key = ConfigKey::new(
            namespace,
            agent::AGENT_CARD_GROUP,
            &agent::card_data_id(name, version),
        );
        let has_application_tag = |card: Arc<Entry>| {
            card.attributes
                .tags
                .iter()
                .any(|tag| **tag == *agent::RELEASED_BY_APPLICATION_TAG)
        };
        let tags = if release.is_by_client
            || self
                .store
                .configs
                .state
                .get(&key)
                .is_some_and(has_application_tag)
        {
            format!("{},{}", agent::CARD_TAG, agent::RELEASED_BY_APPLICATION_TAG)
        } else {
            agent::CARD_TAG.to_owned()
        };
        let card = AiConfigDocument {
            key,
            content: Value::Object(stored).to_string(),
            name,
            tags,
            expected: BatchStepPrecondition::Any,
        };
        self.store.add_publish_step(&mut changes, card, caller)?;
        self.store.add_publish_step(
            &mut changes,
            agent_summary_config(namespace, name, &summary, expected),
            caller,
        )?;
        Ok(changes)
    }

    fn agent_summary(&self, namespace: &NamespaceId, name: &str) -> Option<(Arc<Entry>, AgentSummary)> {
        let catalog = self.open_agent(namespace, name).ok()?.catalog;
        Some((Arc::clone(&catalog.entry), AgentSummary(catalog.summary.clone())))
    }

    fn open_entry(&self, entry: &Arc<Entry>) -> Option<StoredAgent<'_>> {
        let catalog = self.store.catalogs.get(entry)?;
        Some(StoredAgent {
            agents: self,
            catalog,
        })
    }

    fn open_agent(&self, namespace: &NamespaceId, name: &str) -> Result<StoredAgent<'_>> {
        let key = ConfigKey::new(
            namespace,
            agent::AGENT_SUMMARY_GROUP,
            &agent::encode_agent_name(name),
        );
        let entry = self.store.configs.state.get(&key);
        let agent = entry.and_then(|entry| self.open_entry(&entry));
        agent.ok_or_else(|| agent_not_found(name))
    }

    /// All agents of a namespace, sorted by name.
    pub(super) fn open_all(&self, namespace: &NamespaceId) -> Vec<StoredAgent<'_>> {
        let query = Query {
            group: Pattern::Exact(agent::AGENT_SUMMARY_GROUP.into()),
            ..Query::all(namespace.clone())
        };
        let mut entries = Vec::new();
        let state = &self.store.configs.state;
        state.for_each(&query, &VisibilityFilter::allow_all(), |entry| {
            entries.push(entry)
        });

        let mut agents = Vec::from_iter(entries.iter().filter_map(|entry| self.open_entry(entry)));
        // A copy of a summary under another Data ID is not an agent.
        agents.retain(|agent| {
            agent::encode_agent_name(agent.catalog.name()) == agent.catalog.entry.key.data_id()
        });
        agents.sort_by(|one, other| one.catalog.name().cmp(other.catalog.name()));
        agents
    }

    /// Whether the config for this version belongs to another agent. For example, version `b-1` of agent `a` and
    /// version `1` of agent `a-b` have the same Data ID.
    fn is_card_of_another_agent(&self, namespace: &NamespaceId, name: &str, version: &str) -> bool {
        let key = ConfigKey::new(
            namespace,
            agent::AGENT_CARD_GROUP,
            &agent::card_data_id(name, version),
        );
        let entry = self.store.configs.state.get(&key);
        let card = entry.and_then(|entry| serde_json::from_slice::<JsonObject>(&entry.content).ok());
        card.is_some_and(|card| {
            let owner = string_field(&card, "name").zip(string_field(&card, "version"));
            owner.is_some_and(|(owner, version)| {
                owner != name && agent::card_data_id(owner, version) == key.data_id()
            })
        })
    }

    fn stored_card(&self, namespace: &NamespaceId, name: &str, version: &str) -> Result<JsonObject> {
        let key = ConfigKey::new(
            namespace,
            agent::AGENT_CARD_GROUP,
            &agent::card_data_id(name, version),
        );
        let entry = self.store.configs.state.get(&key);
        let entry = entry.filter(|_| !self.is_card_of_another_agent(namespace, name, version));
        let entry = entry.ok_or_else(|| version_not_found(name, version))?;
        serde_json::from_slice(&entry.content).map_err(|_| {
            Error::Internal(format!(
                "the card of agent {name} is not valid JSON: config {} was edited directly",
                key.data_id()
            ))
        })
    }

    /// Returns the card of an agent with its addresses.
    ///
    /// # Errors
    /// The card does not exist, this node has not loaded all instances yet, or [`Agents::endpoint_service`]
    /// fails.
    pub fn card(
        &self,
        namespace: &NamespaceId,
        query: AgentQuery<'_>,
        caller: &Caller,
    ) -> Result<JsonObject> {
        let name = query.name;
        self.store.check_read_permission(caller, namespace, name)?;
        let stored_agent = self.open_agent(namespace, name)?;
        let named = query.version.map(str::trim).filter(|version| !version.is_empty());
        let served = match named {
            Some(_) => stored_agent.served_or_marked(),
            None => stored_agent.served()?,
        };
        let version = named
            .or(served)
            .ok_or_else(|| version_not_found(name, "latest"))?;
        let stored = self.stored_card(namespace, name, version)?;
        let stored_type = registration_type(&stored).to_owned();
        // Normalize the agent card, because Nacos servers store only one of the two A2A card formats.
        let mut card = agent::normalize_card(stored).map_err(|error| Error::Internal(error.to_string()))?;
        let asked = query
            .registration_type
            .map(str::trim)
            .filter(|kind| !kind.is_empty());
        if asked.unwrap_or(&stored_type).eq_ignore_ascii_case("SERVICE") {
            let service = self.endpoint_service(namespace, name, version, Action::Read, caller)?;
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
            let endpoints = hosts.map(|(endpoint, seen)| agent::Endpoint {
                address: endpoint.ip.to_string(),
                port: endpoint.port,
                metadata: seen
                    .instance
                    .metadata
                    .iter()
                    .map(|(name, value)| (name.to_owned(), value.to_owned()))
                    .collect(),
            });
            agent::apply_registered_endpoints(&mut card, &endpoints.collect::<Vec<_>>(), query.client);
        }
        card.insert(REGISTRATION_TYPE_FIELD.to_owned(), stored_type.into());
        card.remove(LATEST_VERSION_FIELD);
        if served == Some(version) {
            card.insert(LATEST_VERSION_FIELD.to_owned(), true.into());
            if query.transport == ReadTransport::Grpc
                && let Some(returned_ms) = stored_agent.catalog.time_of_return(version, query.transport)
            {
                agent::add_time_of_return(&mut card, returned_ms);
            }
        }
        Ok(card)
    }

    /// A page of the agents of a namespace that the client may see.
    pub fn list(
        &self,
        namespace: &NamespaceId,
        pattern: &Pattern,
        visible: &VisibilityFilter,
        page: PageRequest,
    ) -> Page<JsonObject> {
        let mut found = self.open_all(namespace);
        found.retain(|agent| {
            let name = agent.catalog.name();
            pattern.matches(name) && visible.is_visible(&Resource::for_ai_resource(namespace, Some(name)))
        });
        let items = found.iter().skip(page.offset()).take(page.size);
        let items = items.map(|agent| {
            AgentSummary(agent.catalog.summary.clone()).into_list_item(agent.served_or_marked())
        });
        Page::new(page, found.len(), items.collect())
    }

    /// The versions of an agent: their stored details, and their status.
    ///
    /// # Errors
    /// There is no such agent.
    pub fn versions(
        &self,
        namespace: &NamespaceId,
        name: &str,
        caller: &Caller,
    ) -> Result<Vec<(JsonObject, VersionStatus)>> {
        self.store.check_read_permission(caller, namespace, name)?;
        let agent = self.open_agent(namespace, name)?;
        let served = agent.served_or_marked();
        let versions = summary::versions(&agent.catalog.summary).filter_map(|version| {
            let detail = agent.catalog.detail(version)?.clone();
            Some((detail, agent.version_status(version, served)))
        });
        Ok(versions.collect())
    }

    /// Deletes one version of an agent, or the entire agent. Succeeds if it does not exist.
    ///
    /// # Errors
    /// The release fails.
    pub async fn delete(
        &self,
        namespace: &NamespaceId,
        name: &str,
        version: Option<&str>,
        caller: &Caller,
    ) -> Result<ReleaseResult> {
        self.store.check_write_permission(caller, namespace, name)?;
        retry_on_conflict(|| async move {
            let mut release = Release::for_mcp_server_or_agent(namespace, name);
            if let Some((entry, mut summary)) = self.agent_summary(namespace, name) {
                let all = || summary.versions().map(str::to_owned).collect();
                for version in version.map_or_else(all, |version| vec![version.to_owned()]) {
                    summary.remove_version(&version);
                    if !self.is_card_of_another_agent(namespace, name, &version) {
                        let key = ConfigKey::new(
                            namespace,
                            agent::AGENT_CARD_GROUP,
                            &agent::card_data_id(name, &version),
                        );
                        self.store
                            .add_removal_step(&mut release, key, BatchStepPrecondition::Any, caller);
                    }
                }
                let expected = BatchStepPrecondition::Content(entry.md5);
                if summary.versions().next().is_none() {
                    self.store
                        .add_removal_step(&mut release, entry.key.clone(), expected, caller);
                } else {
                    self.store.add_publish_step(
                        &mut release,
                        agent_summary_config(namespace, name, &summary, expected),
                        caller,
                    )?;
                }
            }
            self.store.commit_deletion(release, caller).await
        })
        .await
    }

    /// Returns the service in which the endpoints of an agent version are registered. The agent need not
    /// exist.
    ///
    /// # Errors
    /// A name is invalid, or colons in the version produce the service name of another agent and the caller has no
    /// permission for that service.
    pub fn endpoint_service(
        &self,
        namespace: &NamespaceId,
        name: &str,
        version: &str,
        action: Action,
        caller: &Caller,
    ) -> Result<ServiceKey> {
        agent::check_name(name).map_err(|error| invalid_card_error(&error))?;
        check_version(version)?;
        let service = service_key(namespace, name, version)?;
        if resource_name_from_service_name(service.name()) != Some(&agent::encode_agent_name(name)) {
            self.store
                .releases
                .check_permission(caller, Resource::service(&service), action)?;
        }
        Ok(service)
    }
}

fn agent_summary_config<'a>(
    namespace: &NamespaceId,
    name: &'a str,
    summary: &AgentSummary,
    expected: BatchStepPrecondition,
) -> AiConfigDocument<'a> {
    AiConfigDocument {
        key: ConfigKey::new(
            namespace,
            agent::AGENT_SUMMARY_GROUP,
            &agent::encode_agent_name(name),
        ),
        content: summary.to_config_content(),
        name,
        tags: agent::AGENT_TAG.to_owned(),
        expected,
    }
}
