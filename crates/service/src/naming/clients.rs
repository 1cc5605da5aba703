//! Naming clients as the operator API of Nacos 2 shows them. Each connection is a client, and so is each instance kept
//! alive by heartbeats (`ip:port#true`) and each persistent instance (`ip:port#false`).
//!
//! Every node knows the instances of all clients. Subscriptions are only known to the node that a client is connected
//! to, so peers are queried for clients that are not connected locally. SDKs do not use these functions. Those that
//! scan all services release the registry lock after every thousand names.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::subscribers::{RESPONSE_BYTES_MAX, Subscriber, Subscribers};
use crate::peer_queries::PeerQuery;
use domain::model::address;
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::{Publisher, Timestamp};
use engine::clock;
use engine::error::{Error, Result};
use engine::push::{NamingClientInfo, NamingWatcher};

/// A client of the registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamingClientView {
    /// ID of the client.
    pub id: String,
    /// True if the client's instances are removed when the client disappears.
    pub ephemeral: bool,
    /// Time of the last registration, as Unix time in milliseconds.
    pub updated_ms: u64,
    /// The connection: `None` for an HTTP client, `Some(None)` if its node does not respond and only the ID is known.
    pub connection: Option<Option<NamingClientInfo>>,
}

/// A naming client as reported to a peer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NamingClientReport {
    /// False for an HTTP client.
    is_connected: bool,
    ip: String,
    port: u16,
    agent: String,
    app: String,
    /// Namespace, group and name of each service that the client subscribes to.
    services: Vec<(String, String, String)>,
    /// True if the list of services was truncated to fit the response size limit.
    is_cut: bool,
}

impl NamingClientReport {
    fn client_info(&self, id: &str) -> Option<NamingClientInfo> {
        self.is_connected.then(|| NamingClientInfo {
            id: id.into(),
            ip: self.ip.as_str().into(),
            port: self.port,
            agent: self.agent.as_str().into(),
            app: self.app.as_str().into(),
        })
    }
}

impl Subscribers {
    /// IDs of all clients. Scans all services.
    pub fn client_ids(&self) -> BTreeSet<String> {
        let watchers = self.naming_push.watchers().into_iter();
        let mut ids: BTreeSet<String> = watchers.map(|watcher| watcher.client.id.to_string()).collect();
        ids.extend(
            self.udp_push
                .subscriber_addresses(clock::now())
                .iter()
                .map(|target| heartbeat_client_id(target.ip(), target.port())),
        );
        self.registry.scan_all(|registry, service| {
            let publishers = registry.publishers(service);
            ids.extend(publishers.map(|(endpoint, publisher, _)| publisher_client_id(endpoint, &publisher)));
        });
        ids
    }

    /// A client by ID. Scans all services and may query other nodes, so it must be called from a blocking
    /// thread.
    ///
    /// # Errors
    /// There is no client with this ID.
    pub fn client_view(&self, id: &str) -> Result<NamingClientView> {
        let mut who = self.find_watcher(id).map(|watcher| watcher.client.clone());
        let published = self.find_published_instances(id);
        let newest = published.iter().map(|(_, _, since)| since.0).max();
        let is_connection = !id.ends_with("#true") && !id.ends_with("#false");
        if who.is_none() && (is_connection || (newest.is_none() && !self.is_udp_subscriber(id))) {
            let elsewhere = self.remote_client(id);
            if newest.is_none() && elsewhere.is_none() {
                return Err(client_not_found(id));
            }
            who = elsewhere.and_then(|client| client.client_info(id));
        }
        Ok(NamingClientView {
            id: id.to_owned(),
            ephemeral: !id.ends_with("#false"),
            updated_ms: newest.unwrap_or_default(),
            connection: is_connection.then_some(who),
        })
    }

    /// Instances of a client, with their services. Must be called from a blocking thread, like
    /// [`Subscribers::client_view`].
    ///
    /// # Errors
    /// There is no client with this ID.
    pub fn published_instances(&self, id: &str) -> Result<Vec<(ServiceKey, Endpoint)>> {
        let published = self.find_published_instances(id);
        if published.is_empty() {
            self.client_view(id)?;
        }
        let published = published.into_iter();
        Ok(published
            .map(|(service, endpoint, _)| (service, endpoint))
            .collect())
    }

    /// Services that a client subscribes to, each with the client's connection details. Must be called from a blocking
    /// thread, like [`Subscribers::client_view`].
    ///
    /// # Errors
    /// There is no client with this ID, or it is connected to another node and subscribes to more services than that
    /// node can list.
    pub fn subscribed_services(&self, id: &str) -> Result<Vec<(ServiceKey, NamingClientInfo)>> {
        if let Some(watcher) = self.find_watcher(id) {
            let services = self.naming_push.subscribed_services(id).into_iter();
            return Ok(services
                .map(|service| (service, watcher.client.clone()))
                .collect());
        }
        let elsewhere = self.remote_client(id).unwrap_or_default();
        if elsewhere.is_cut {
            return Err(Error::Invalid(format!(
                "client {id} is connected to another node and has too many subscriptions to list here: query that node \
                 directly"
            )));
        }
        let Some(who) = elsewhere.client_info(id) else {
            // Subscriptions of HTTP clients are indexed only by service, so they cannot be listed per client.
            return self.client_view(id).map(|_| Vec::new());
        };
        let services = elsewhere.services.iter().map(|(namespace, group, name)| {
            let service = ServiceKey::new(&NamespaceId::new(namespace), group, name);
            (service, who.clone())
        });
        Ok(services.collect())
    }

    /// Queries the peers for a client that is not connected to this node.
    fn remote_client(&self, id: &str) -> Option<NamingClientReport> {
        let question = PeerQuery::RegistryClient { id: id.to_owned() };
        let connected = self.registry.discovery.reachable_members();
        let responses = self
            .peers
            .query_blocking::<Option<NamingClientReport>>(&question, |member| {
                connected.contains(&member.id.0)
            });
        responses.into_iter().find_map(|(_, client)| client.flatten())
    }

    /// A client of this node, for reporting to a peer.
    pub(crate) fn local_client(&self, id: &str) -> Option<NamingClientReport> {
        let Some(watcher) = self.find_watcher(id) else {
            return self.is_udp_subscriber(id).then(NamingClientReport::default);
        };
        let mut bytes = 0;
        let mut services = Vec::new();
        let mut all = self.naming_push.subscribed_services(id).into_iter();
        let is_cut = all.any(|service| {
            let names = (service.namespace(), service.group(), service.name());
            bytes += 20 + names.0.len() + names.1.len() + names.2.len();
            services.push((names.0.to_owned(), names.1.to_owned(), names.2.to_owned()));
            bytes > RESPONSE_BYTES_MAX
        });
        let who = &watcher.client;
        Some(NamingClientReport {
            is_connected: true,
            ip: who.ip.to_string(),
            port: who.port,
            agent: who.agent.to_string(),
            app: who.app.to_string(),
            services,
            is_cut,
        })
    }

    /// Clients that have registered an instance of a service, optionally filtered by address and port.
    pub fn service_publishers(
        &self,
        service: &ServiceKey,
        ip: Option<&str>,
        port: Option<u16>,
    ) -> Vec<(String, Endpoint)> {
        let found: BTreeSet<_> = self.registry.discovery.with_registry(|registry, _| {
            let all = registry.publishers(service);
            let meant = all.filter(|(endpoint, ..)| {
                ip.is_none_or(|ip| address::same_host(&endpoint.ip, ip))
                    && port.is_none_or(|port| endpoint.port == port)
            });
            meant
                .map(|(endpoint, publisher, _)| (publisher_client_id(endpoint, &publisher), endpoint.clone()))
                .collect()
        });
        found.into_iter().collect()
    }

    /// Subscribers of a service on this node, optionally filtered by address and port.
    pub fn service_subscribers(
        &self,
        service: &ServiceKey,
        ip: Option<&str>,
        port: Option<u16>,
    ) -> Vec<Subscriber> {
        let mut all = self.sorted_local_subscribers(service);
        all.retain(|one| {
            ip.is_none_or(|ip| address::same_host(&one.ip, ip)) && port.is_none_or(|port| one.port == port)
        });
        all
    }

    fn find_watcher(&self, id: &str) -> Option<Arc<NamingWatcher>> {
        let mut watchers = self.naming_push.watchers().into_iter();
        watchers.find(|watcher| *watcher.client.id == *id)
    }

    fn is_udp_subscriber(&self, id: &str) -> bool {
        let targets = self.udp_push.subscriber_addresses(clock::now());
        targets
            .iter()
            .any(|target| heartbeat_client_id(target.ip(), target.port()) == id)
    }

    fn find_published_instances(&self, id: &str) -> Vec<(ServiceKey, Endpoint, Timestamp)> {
        let mut found: Vec<(ServiceKey, Endpoint, Timestamp)> = Vec::new();
        self.registry.scan_all(|registry, service| {
            for (endpoint, publisher, since) in registry.publishers(service) {
                let is_known = found
                    .last()
                    .is_some_and(|(other, place, _)| other == service && place == endpoint);
                if !is_known && has_client_id(endpoint, &publisher, id) {
                    found.push((service.clone(), endpoint.clone(), since));
                }
            }
        });
        found
    }
}

fn client_not_found(id: &str) -> Error {
    Error::NotFound(format!("clientId [ {id} ] not exist"))
}

fn heartbeat_client_id(ip: impl std::fmt::Display, port: u16) -> String {
    format!("{ip}:{port}#true")
}

fn publisher_client_id(Endpoint { ip, port, .. }: &Endpoint, publisher: &Publisher) -> String {
    match publisher {
        Publisher::Heartbeats => heartbeat_client_id(ip, *port),
        Publisher::Persistent => format!("{ip}:{port}#false"),
        Publisher::Connection(id) => id.to_string(),
    }
}

/// Whether an instance belongs to the client `id`. Does not allocate, because it is called for every
/// instance.
fn has_client_id(endpoint: &Endpoint, publisher: &Publisher, id: &str) -> bool {
    let end = match publisher {
        Publisher::Connection(own) => return **own == *id,
        Publisher::Heartbeats => "#true",
        Publisher::Persistent => "#false",
    };
    let place = id.strip_suffix(end).and_then(|place| place.rsplit_once(':'));
    place.is_some_and(|(ip, port)| address::same_host(ip, &endpoint.ip) && port.parse() == Ok(endpoint.port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_id_matches_only_its_own_instances() {
        let endpoint = Endpoint::new("10.0.0.1", 80, "c");
        let connection = Publisher::Connection("1_10.0.0.1_80".into());
        for (publisher, id) in [
            (Publisher::Heartbeats, "10.0.0.1:80#true"),
            (Publisher::Persistent, "10.0.0.1:80#false"),
            (connection, "1_10.0.0.1_80"),
        ] {
            assert_eq!(publisher_client_id(&endpoint, &publisher), id);
            assert!(has_client_id(&endpoint, &publisher, id), "{id}");
            for other in [
                "",
                "10.0.0.1:81#true",
                "10.0.0.2:80#false",
                ":80#true",
                "10.0.0.1:x#true",
            ] {
                assert!(!has_client_id(&endpoint, &publisher, other), "{other}");
            }
        }
    }
}
