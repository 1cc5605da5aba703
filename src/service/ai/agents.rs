//! A2A agents: releasing, reading, listing and deleting their cards.

use std::sync::Arc;

use serde_json::Value;

use super::store::{Document, Store, check_version, rejection, retry_on_conflict};
use crate::service::base::caller::Caller;
use crate::service::naming::ServiceName;
use crate::service::release::{Release, ReleaseResult};
use domain::access::{Action, Resource, VisibilityFilter};
use domain::ai::agent::{self, InvalidAgentCard, Summary};
use domain::ai::{Object, name_in_service, text};
use domain::config::batch::Expected;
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
    pub card: Object,
    /// `URL` uses the addresses in the card, and `SERVICE` uses the registered instances. Blank keeps the previous
    /// value.
    pub registration_type: String,
    /// Whether the version becomes the latest one.
    pub as_latest: bool,
    /// Whether the agent is created if missing, and an existing version is not an error. SDKs rely on this; operators
    /// use separate requests to create and update agents.
    pub is_by_client: bool,
}

fn bad_card(error: &InvalidAgentCard) -> Error {
    Error::Invalid(error.to_string())
}

fn agent_not_found(name: &str) -> Error {
    rejection(AiRejection::NoAgent, format!("agent {name} not found"))
}

fn version_not_found(name: &str, version: &str) -> Error {
    rejection(
        AiRejection::NoAgentVersion,
        format!("agent {name} has no version {version}"),
    )
}

/// The agents of the AI registry.
#[derive(Debug)]
pub struct Agents {
    pub(super) store: Store,
}

impl Agents {
    /// Creates an agent, or releases a version as an SDK does.
    ///
    /// # Errors
    /// The card is invalid, or an operator creates an agent that already exists; otherwise as for any release.
    pub async fn release(&self, new: &AgentRelease, caller: &Caller) -> Result<ReleaseResult> {
        let card = &self.validated_card(new, caller)?;
        let [name, version] = ["name", "version"].map(|field| text(card, field).unwrap_or_default());
        retry_on_conflict(|| async move {
            let release = match self.agent_summary(&new.namespace, name) {
                Some(_) if !new.is_by_client => {
                    let text = format!("agent {name} already exists: update it instead");
                    return Err(rejection(AiRejection::Exists, text));
                }
                Some((_, summary)) if summary.versions().any(|found| found == version) => Release::default(),
                known => self.plan(new, card, known, caller)?,
            };
            self.store.releases.make(caller, release).await
        })
        .await
    }

    /// Updates an agent as an operator does: adds a version, or marks an existing one as the latest.
    ///
    /// # Errors
    /// The agent does not exist, or the version exists with different content; otherwise as [`Agents::release`].
    pub async fn change(&self, new: &AgentRelease, caller: &Caller) -> Result<ReleaseResult> {
        let card = &self.validated_card(new, caller)?;
        let [name, version] = ["name", "version"].map(|field| text(card, field).unwrap_or_default());
        retry_on_conflict(|| async move {
            let known = self
                .agent_summary(&new.namespace, name)
                .ok_or_else(|| agent_not_found(name))?;
            if let Ok(stored) = self.stored_card(&new.namespace, name, version)
                && card.iter().any(|(field, value)| stored.get(field) != Some(value))
            {
                let text = format!("agent {name} already has version {version} with different content");
                return Err(rejection(AiRejection::AgentVersionExists, text));
            }
            let release = self.plan(new, card, Some(known), caller)?;
            self.store.releases.make(caller, release).await
        })
        .await
    }

    /// Validates the card and returns it in both formats.
    fn validated_card(&self, new: &AgentRelease, caller: &Caller) -> Result<Object> {
        self.store.allow_change(
            caller,
            &new.namespace,
            text(&new.card, "name").unwrap_or_default(),
        )?;
        let card = agent::complete(new.card.clone()).map_err(|error| bad_card(&error))?;
        check_version(text(&card, "version").unwrap_or_default())?;
        Ok(card)
    }

    fn plan(
        &self,
        release: &AgentRelease,
        card: &Object,
        known: Option<(Arc<Entry>, Summary)>,
        caller: &Caller,
    ) -> Result<Release> {
        let namespace = &release.namespace;
        let expected = known
            .as_ref()
            .map_or(Expected::Nothing, |(entry, _)| Expected::Content(entry.md5));
        let mut summary = known.map(|(_, summary)| summary).unwrap_or_default();
        let before = summary.registration_type().unwrap_or("SERVICE").to_owned();
        let registration_type = match release.registration_type.trim() {
            "" => before,
            kind if kind.eq_ignore_ascii_case("URL") => "URL".to_owned(),
            kind if kind.eq_ignore_ascii_case("SERVICE") => "SERVICE".to_owned(),
            kind => {
                return Err(Error::Invalid(format!(
                    "invalid registrationType {kind}: expected URL or SERVICE"
                )));
            }
        };
        let (name, version) = ["name", "version"]
            .map(|field| text(card, field).unwrap_or_default())
            .into();
        if self.is_card_of_another(namespace, name, version) {
            let text = format!(
                "the card of another agent is already stored as {name}-{version}: choose a different version"
            );
            return Err(rejection(AiRejection::AgentVersionExists, text));
        }
        summary.release(card, &registration_type, release.as_latest, clock::wall_ms());
        let mut stored = card.clone();
        stored.insert("registrationType".to_owned(), registration_type.into());
        let mut changes = Release::of_ai(namespace, name);
        let card = Document {
            key: ConfigKey::new(namespace, agent::CARDS, &agent::card_id(name, version)),
            content: Value::Object(stored).to_string(),
            name,
            tags: agent::CARD_TAG.to_owned(),
            expected: Expected::Anything,
        };
        self.store.publish(&mut changes, card, caller)?;
        self.store.publish(
            &mut changes,
            summary_document(namespace, name, &summary, expected),
            caller,
        )?;
        Ok(changes)
    }

    fn agent_summary(&self, namespace: &NamespaceId, name: &str) -> Option<(Arc<Entry>, Summary)> {
        let key = ConfigKey::new(namespace, agent::AGENTS, &agent::encode(name));
        let entry = self.store.configs.state.get(&key)?;
        let summary = Summary::read(&entry.content)?;
        Some((entry, summary))
    }

    /// Whether the config for this version belongs to another agent. Version `b-1` of `a` and version `1` of `a-b` have
    /// the same Data ID.
    fn is_card_of_another(&self, namespace: &NamespaceId, name: &str, version: &str) -> bool {
        let key = ConfigKey::new(namespace, agent::CARDS, &agent::card_id(name, version));
        let entry = self.store.configs.state.get(&key);
        let card = entry.and_then(|entry| serde_json::from_slice::<Object>(&entry.content).ok());
        card.is_some_and(|card| {
            let owner = text(&card, "name").zip(text(&card, "version"));
            owner.is_some_and(|(owner, version)| {
                owner != name && agent::card_id(owner, version) == key.data_id()
            })
        })
    }

    fn stored_card(&self, namespace: &NamespaceId, name: &str, version: &str) -> Result<Object> {
        let key = ConfigKey::new(namespace, agent::CARDS, &agent::card_id(name, version));
        let entry = self.store.configs.state.get(&key);
        let entry = entry.filter(|_| !self.is_card_of_another(namespace, name, version));
        let entry = entry.ok_or_else(|| version_not_found(name, version))?;
        serde_json::from_slice(&entry.content).map_err(|_| {
            Error::Internal(format!(
                "the card of agent {name} is not valid JSON: config {} was edited directly",
                key.data_id()
            ))
        })
    }

    /// Returns the card of an agent with its addresses. The version defaults to the latest. `registration_type` selects
    /// the source of the addresses; blank uses the released value.
    ///
    /// # Errors
    /// The card does not exist, this node has not loaded all instances yet, or as [`Agents::service`].
    pub fn card(
        &self,
        namespace: &NamespaceId,
        name: &str,
        version: Option<&str>,
        registration_type: Option<&str>,
        caller: &Caller,
    ) -> Result<Object> {
        self.store.allow_read(caller, namespace, name)?;
        let (_, summary) = self
            .agent_summary(namespace, name)
            .ok_or_else(|| agent_not_found(name))?;
        let version = version.map(str::trim).filter(|version| !version.is_empty());
        let version = version
            .or(summary.latest())
            .ok_or_else(|| version_not_found(name, "latest"))?;
        let stored = self.stored_card(namespace, name, version)?;
        let stored_type = text(&stored, "registrationType").unwrap_or("SERVICE").to_owned();
        // Nacos servers store a card in only one format.
        let mut card = agent::complete(stored).map_err(|error| Error::Internal(error.to_string()))?;
        let asked = registration_type.map(str::trim).filter(|kind| !kind.is_empty());
        if asked.unwrap_or(&stored_type).eq_ignore_ascii_case("SERVICE") {
            let service = self.service(namespace, name, version, Action::Read, caller)?;
            let filter = Filter {
                healthy_only: true,
                ..Filter::default()
            };
            let hosts = self.store.registry.view(&service, &filter)?.hosts.into_iter();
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
            agent::apply_registered_endpoints(&mut card, &endpoints.collect::<Vec<_>>());
        }
        card.insert("registrationType".to_owned(), stored_type.into());
        if summary.latest() == Some(version) {
            card.insert("latestVersion".to_owned(), true.into());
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
    ) -> Page<Object> {
        let query = Query {
            group: Pattern::Exact(agent::AGENTS.into()),
            ..Query::all(namespace.clone())
        };
        let mut found = Vec::new();
        self.store
            .configs
            .state
            .for_each(&query, &VisibilityFilter::everything(), |entry| {
                let summary = Summary::read(&entry.content);
                let summary = summary.filter(|summary| pattern.matches(summary.name()));
                found.extend(
                    summary.filter(|summary| visible.shows(&Resource::ai(namespace, Some(summary.name())))),
                );
            });
        found.sort_by(|one, other| one.name().cmp(other.name()));
        let total = found.len();
        let items = found.into_iter().skip(page.offset()).take(page.size);
        Page::new(page, total, items.map(|summary| summary.0).collect())
    }

    /// The versions of an agent.
    ///
    /// # Errors
    /// There is no such agent.
    pub fn versions(&self, namespace: &NamespaceId, name: &str, caller: &Caller) -> Result<Value> {
        self.store.allow_read(caller, namespace, name)?;
        let (_, summary) = self
            .agent_summary(namespace, name)
            .ok_or_else(|| agent_not_found(name))?;
        Ok(summary.0.get("versionDetails").cloned().unwrap_or_default())
    }

    /// Deletes one version of an agent, or the entire agent. Succeeds if it does not exist.
    ///
    /// # Errors
    /// As for any release.
    pub async fn delete(
        &self,
        namespace: &NamespaceId,
        name: &str,
        version: Option<&str>,
        caller: &Caller,
    ) -> Result<ReleaseResult> {
        self.store.allow_change(caller, namespace, name)?;
        retry_on_conflict(|| async move {
            let mut release = Release::of_ai(namespace, name);
            if let Some((entry, mut summary)) = self.agent_summary(namespace, name) {
                let all = || summary.versions().map(str::to_owned).collect();
                for version in version.map_or_else(all, |version| vec![version.to_owned()]) {
                    summary.remove(&version);
                    if !self.is_card_of_another(namespace, name, &version) {
                        let key = ConfigKey::new(namespace, agent::CARDS, &agent::card_id(name, &version));
                        self.store.remove(&mut release, key, Expected::Anything, caller);
                    }
                }
                let expected = Expected::Content(entry.md5);
                if summary.versions().next().is_none() {
                    self.store
                        .remove(&mut release, entry.key.clone(), expected, caller);
                } else {
                    self.store.publish(
                        &mut release,
                        summary_document(namespace, name, &summary, expected),
                        caller,
                    )?;
                }
            }
            self.store.delete(release, caller).await
        })
        .await
    }

    /// The service whose instances are the addresses of a version. The agent need not exist.
    ///
    /// # Errors
    /// A name is invalid, or colons in the version produce the service name of another agent and the caller has no
    /// permission for that service.
    pub fn service(
        &self,
        namespace: &NamespaceId,
        name: &str,
        version: &str,
        action: Action,
        caller: &Caller,
    ) -> Result<ServiceKey> {
        agent::check_name(name).map_err(|error| bad_card(&error))?;
        check_version(version)?;
        let service = ServiceName {
            namespace: Some(namespace.as_str()),
            group: Some(agent::ENDPOINTS),
            service: Some(&agent::service_name(name, version)),
        }
        .key()?;
        if name_in_service(service.name()) != Some(&agent::encode(name)) {
            self.store
                .releases
                .allow(caller, Resource::service(&service), action)?;
        }
        Ok(service)
    }
}

fn summary_document<'a>(
    namespace: &NamespaceId,
    name: &'a str,
    summary: &Summary,
    expected: Expected,
) -> Document<'a> {
    Document {
        key: ConfigKey::new(namespace, agent::AGENTS, &agent::encode(name)),
        content: summary.write(),
        name,
        tags: agent::AGENT_TAG.to_owned(),
        expected,
    }
}
