//! A2A agents: releasing, reading, listing and deleting their cards.

use std::sync::Arc;

use serde_json::Value;

use super::{Document, Permissions, check_version, refused, resource, while_others_change};
use crate::service::caller::Caller;
use crate::service::config::{Configs, Together};
use crate::service::naming::{ServiceName, ServiceRegistry};
use domain::access::{Action, Resource, Visible};
use domain::ai::agent::{self, BadCard, Summary};
use domain::ai::{Object, name_in_service, text};
use domain::config::batch::Expected;
use domain::config::{Entry, Pattern, Query};
use domain::model::{ConfigKey, NamespaceId, Page, PageRequest, ServiceKey};
use domain::naming::Filter;
use engine::clock;
use engine::error::{AiRefusal, Error, Result};

/// A card as a client releases it.
#[derive(Clone, Debug)]
pub struct AgentRelease {
    /// Namespace of the agent.
    pub namespace: NamespaceId,
    /// The card.
    pub card: Object,
    /// `URL`: the addresses in the card count. `SERVICE`: those that are registered. Blank: as before.
    pub registration_type: String,
    /// Whether the version becomes the latest one.
    pub as_latest: bool,
    /// Whether the agent may be new, and a known version is not an error. This is what SDKs do; operators make and change
    /// agents with different requests.
    pub is_by_client: bool,
}

fn bad_card(error: &BadCard) -> Error {
    Error::Invalid(error.to_string())
}

fn no_agent(name: &str) -> Error {
    refused(AiRefusal::NoAgent, format!("there is no agent {name}"))
}

fn no_version(name: &str, version: &str) -> Error {
    refused(
        AiRefusal::NoAgentVersion,
        format!("the agent {name} has no version {version}"),
    )
}

/// The agents of the AI registry.
#[derive(Debug)]
pub struct Agents {
    /// Holds their cards.
    pub(super) configs: Arc<Configs>,
    /// Holds their addresses.
    pub(super) registry: Arc<ServiceRegistry>,
}

impl Agents {
    /// Makes an agent, or releases a version as an SDK does.
    ///
    /// # Errors
    /// The card is invalid; an operator makes an agent that is there; otherwise as
    /// [`Configs::publish`].
    pub async fn release(&self, release: AgentRelease, caller: &Caller) -> Result<()> {
        let card = agent::complete(release.card.clone()).map_err(|error| bad_card(&error))?;
        check_version(text(&card, "version").unwrap_or_default())?;
        let (release, card) = (&release, &card);
        while_others_change(|| async move {
            let known = self.agent_summary(&release.namespace, text(card, "name").unwrap_or_default());
            let version = text(card, "version").unwrap_or_default();
            match &known {
                Some((_, summary)) if !release.is_by_client => {
                    let text = format!("there is an agent {} already: change it instead", summary.name());
                    return Err(refused(AiRefusal::Exists, text));
                }
                Some((_, summary)) if summary.versions().any(|found| found == version) => return Ok(()),
                _ => {}
            }
            self.put_card(release, card, known, caller).await
        })
        .await
    }

    /// Changes an agent as an operator does: adds a version, or makes a known one the latest.
    ///
    /// # Errors
    /// There is no such agent; the version is there with another content; otherwise as [`Agents::release`].
    pub async fn change(&self, release: AgentRelease, caller: &Caller) -> Result<()> {
        let card = agent::complete(release.card.clone()).map_err(|error| bad_card(&error))?;
        check_version(text(&card, "version").unwrap_or_default())?;
        let (release, card) = (&release, &card);
        while_others_change(|| async move {
            let name = text(card, "name").unwrap_or_default();
            let known = self.agent_summary(&release.namespace, name);
            let known = known.ok_or_else(|| no_agent(name))?;
            let version = text(card, "version").unwrap_or_default();
            if let Ok(stored) = self.stored_card(&release.namespace, name, version) {
                let is_same = card.iter().all(|(field, value)| stored.get(field) == Some(value));
                if !is_same {
                    let text = format!("the agent {name} has another version {version} already");
                    return Err(refused(AiRefusal::AgentVersionExists, text));
                }
            }
            self.put_card(release, card, Some(known), caller).await
        })
        .await
    }

    async fn put_card(
        &self,
        release: &AgentRelease,
        card: &Object,
        known: Option<(Arc<Entry>, Summary)>,
        caller: &Caller,
    ) -> Result<()> {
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
                    "registrationType {kind} is neither URL nor SERVICE"
                )));
            }
        };
        let (name, version) = ["name", "version"]
            .map(|field| text(card, field).unwrap_or_default())
            .into();
        if self.is_card_of_another(namespace, name, version) {
            let text =
                format!("the card of another agent is stored as {name}-{version}: choose another version");
            return Err(refused(AiRefusal::AgentVersionExists, text));
        }
        summary.release(card, &registration_type, release.as_latest, clock::wall_ms());
        let mut stored = card.clone();
        stored.insert("registrationType".to_owned(), registration_type.into());
        let mut changes = Together::default();
        let card_id = agent::card_id(name, version);
        let card = Document {
            namespace,
            group: agent::CARDS,
            data_id: &card_id,
            content: Value::Object(stored).to_string(),
            name,
            tags: agent::CARD_TAG.to_owned(),
        };
        card.publish(&self.configs, &mut changes, Expected::Anything, caller)?;
        let data_id = agent::encode(name);
        let summary = summary_document(namespace, &data_id, &summary, name);
        summary.publish(&self.configs, &mut changes, expected, caller)?;
        self.configs.change_together(changes, caller).await
    }

    fn agent_summary(&self, namespace: &NamespaceId, name: &str) -> Option<(Arc<Entry>, Summary)> {
        let key = ConfigKey::new(namespace, agent::AGENTS, &agent::encode(name));
        let entry = self.configs.state.get(&key)?;
        let summary = Summary::read(&entry.content)?;
        Some((entry, summary))
    }

    /// Whether the config for this version belongs to another agent. Version `b-1` of `a` and version `1` of `a-b` have
    /// the same data id.
    fn is_card_of_another(&self, namespace: &NamespaceId, name: &str, version: &str) -> bool {
        let key = ConfigKey::new(namespace, agent::CARDS, &agent::card_id(name, version));
        let entry = self.configs.state.get(&key);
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
        let entry = self.configs.state.get(&key);
        let entry = entry.filter(|_| !self.is_card_of_another(namespace, name, version));
        let entry = entry.ok_or_else(|| no_version(name, version))?;
        serde_json::from_slice(&entry.content).map_err(|_| {
            Error::Internal(format!(
                "the card of the agent {name} is not valid JSON: somebody has edited the config {}",
                key.data_id()
            ))
        })
    }

    /// The card of an agent with its addresses. Without a version it is the latest one. `registration_type` chooses where
    /// the addresses come from; blank means as it was released.
    ///
    /// # Errors
    /// There is none, this node does not know all instances yet, or as [`agent_service`].
    pub fn card(
        &self,
        namespace: &NamespaceId,
        name: &str,
        version: Option<&str>,
        registration_type: Option<&str>,
        client: &dyn Permissions,
    ) -> Result<Object> {
        let (_, summary) = self
            .agent_summary(namespace, name)
            .ok_or_else(|| no_agent(name))?;
        let version = version.map(str::trim).filter(|version| !version.is_empty());
        let version = version
            .or(summary.latest())
            .ok_or_else(|| no_version(name, "latest"))?;
        let stored = self.stored_card(namespace, name, version)?;
        let stored_type = text(&stored, "registrationType").unwrap_or("SERVICE").to_owned();
        // Servers of Nacos store a card in one form only.
        let mut card = agent::complete(stored).map_err(|error| Error::Internal(error.to_string()))?;
        let asked = registration_type.map(str::trim).filter(|kind| !kind.is_empty());
        if asked.unwrap_or(&stored_type).eq_ignore_ascii_case("SERVICE") {
            let service = agent_service(namespace, name, version, client, Action::Read)?;
            let filter = Filter {
                healthy_only: true,
                ..Filter::default()
            };
            let hosts = self.registry.view(&service, &filter)?.hosts.into_iter();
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
            agent::serve_from(&mut card, &endpoints.collect::<Vec<_>>());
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
        visible: &Visible,
        page: PageRequest,
    ) -> Page<Object> {
        let query = Query {
            group: Pattern::Exact(agent::AGENTS.into()),
            ..Query::all(namespace.clone())
        };
        let mut found = Vec::new();
        self.configs
            .state
            .for_each(&query, &Visible::everything(), |entry| {
                let summary = Summary::read(&entry.content);
                let summary = summary.filter(|summary| pattern.matches(summary.name()));
                found.extend(
                    summary.filter(|summary| visible.shows(&resource(namespace, Some(summary.name())))),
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
    pub fn versions(&self, namespace: &NamespaceId, name: &str) -> Result<Value> {
        let (_, summary) = self
            .agent_summary(namespace, name)
            .ok_or_else(|| no_agent(name))?;
        Ok(summary.0.get("versionDetails").cloned().unwrap_or_default())
    }

    /// Deletes a version of an agent, or the whole agent. It is not an error if there is none.
    ///
    /// # Errors
    /// As [`Configs::publish`].
    pub async fn delete(
        &self,
        namespace: &NamespaceId,
        name: &str,
        version: Option<&str>,
        caller: &Caller,
    ) -> Result<()> {
        /// With one config for each version this stays below the limit of a batch.
        const VERSIONS_AT_ONCE: usize = 900;
        loop {
            let is_done = while_others_change(|| async move {
                let Some((entry, mut summary)) = self.agent_summary(namespace, name) else {
                    return Ok(true);
                };
                let versions: Vec<_> = match version {
                    Some(version) => vec![version.to_owned()],
                    None => summary
                        .versions()
                        .take(VERSIONS_AT_ONCE)
                        .map(str::to_owned)
                        .collect(),
                };
                let mut changes = Together::default();
                for version in &versions {
                    summary.remove(version);
                    if self.is_card_of_another(namespace, name, version) {
                        continue;
                    }
                    let key = ConfigKey::new(namespace, agent::CARDS, &agent::card_id(name, version));
                    changes.remove(&self.configs, key, Expected::Anything, caller);
                }
                let is_gone = summary.versions().next().is_none();
                let expected = Expected::Content(entry.md5);
                if is_gone {
                    changes.remove(&self.configs, entry.key.clone(), expected, caller);
                } else {
                    let document = summary_document(namespace, entry.key.data_id(), &summary, name);
                    document.publish(&self.configs, &mut changes, expected, caller)?;
                }
                self.configs.change_together(changes, caller).await?;
                Ok(is_gone || version.is_some())
            });
            if is_done.await? {
                return Ok(());
            }
        }
    }
}

fn summary_document<'a>(
    namespace: &'a NamespaceId,
    data_id: &'a str,
    summary: &Summary,
    name: &'a str,
) -> Document<'a> {
    Document {
        namespace,
        group: agent::AGENTS,
        data_id,
        content: summary.write(),
        name,
        tags: agent::AGENT_TAG.to_owned(),
    }
}

/// The service whose instances are the addresses of a version. The agent need not exist.
///
/// # Errors
/// A name cannot be used. Or colons in the version spell the service of another agent, and the client has no permission
/// for that service.
pub fn agent_service(
    namespace: &NamespaceId,
    name: &str,
    version: &str,
    client: &dyn Permissions,
    action: Action,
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
        client.permit(&Resource::service(&service), action)?;
    }
    Ok(service)
}
