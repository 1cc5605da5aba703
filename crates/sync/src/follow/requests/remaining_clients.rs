//! Lists the clients that still use the remote registry, and names those that cannot be seen.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::try_join_all;

use crate::follow::error::Result;
use crate::follow::key_format::service_path;
use crate::follow::loops::watch::SYNC_MARKER_SERVICE;
use crate::follow::mirrors::services::{has_sync_marker, instance_endpoint};
use crate::follow::pool::{RemoteClientPool, new_remote_client};
use crate::follow::{RegistrySync, SyncKey, SyncTask};
use client::{Client, FullInstance, Product};
use domain::api::sync::RemainingClient;
use domain::model::{NamespaceId, ServiceKey, address, without_credentials};
use migration::difference::{Difference, Finding};

/// Number of services whose subscribers are queried concurrently.
const QUERY_CONCURRENCY: usize = 16;
/// Describes the clients that no registry lists.
const UNLISTED_CLIENTS_REASON: &str = "applications that only poll instance lists or configs cannot be seen, nor can \
    the connections of a node whose address was not given; check the access log of the remote registry";

/// The clients of the remote registry.
#[derive(Default)]
pub(super) struct RemoteClients {
    /// The namespaces that were searched.
    pub(super) namespaces: BTreeSet<NamespaceId>,
    pub(super) remaining: BTreeSet<RemainingClient>,
    /// The kinds of clients that `remaining` may be missing.
    pub(super) unseen: Vec<Finding>,
}

impl RemoteClients {
    /// Lists the clients that are registered in the remote registry, subscribe to one of its services, or are connected
    /// to one of its nodes.
    pub(super) async fn list(
        follow: &RegistrySync,
        task: &SyncTask,
        pool: &mut RemoteClientPool,
    ) -> Result<RemoteClients> {
        let mut clients = RemoteClients {
            namespaces: list_namespaces(pool.connect(task).await?, task).await?,
            ..RemoteClients::default()
        };
        clients.add_unseen("other clients", UNLISTED_CLIENTS_REASON.to_owned());
        let services = clients.add_providers(follow, pool).await?;

        // Nacos and rnacos list the subscribers of all their nodes.
        let has_subscribers_per_node = pool.product == Product::RNacos;
        let primary = pool.primary_client()?;
        if !has_subscribers_per_node
            && let Err(error) = add_subscribers(primary, &services, &mut clients.remaining).await
        {
            clients.add_unseen("subscribers", format!("failed to list them: {error}"));
        }

        for url in task.urls() {
            let mut node = new_remote_client(task, url)?;
            node.reuse_token_of(primary);
            let listed = async {
                if has_subscribers_per_node {
                    add_subscribers(&mut node, &services, &mut clients.remaining).await?;
                }
                add_connected_clients(&mut node, &mut clients.remaining).await
            };
            if let Err(error) = listed.await {
                let item = format!("clients of {}", without_credentials(url));
                clients.add_unseen(&item, format!("failed to list them: {error}"));
            }
        }
        Ok(clients)
    }

    pub(super) fn add_unseen(&mut self, item: &str, reason: String) {
        self.unseen.push(Finding {
            item: item.to_owned(),
            reason,
            difference: Difference::Unverifiable,
        });
    }

    /// Adds the applications with ephemeral instances. Returns all services, because even an empty one can have
    /// subscribers.
    async fn add_providers(
        &mut self,
        follow: &RegistrySync,
        pool: &mut RemoteClientPool,
    ) -> Result<Vec<ServiceKey>> {
        let records = follow.stored_sync_records().await?;
        let product = pool.product;
        let client = pool.primary_client()?;
        let mut services = Vec::new();
        for id in &self.namespaces {
            let mut listed = client.all_services(id.as_public_str(), product).await?;
            services.extend(
                listed
                    .names
                    .iter()
                    .map(|(group, name)| ServiceKey::new(id, group, name)),
            );
            listed.instances.retain(|instance| {
                let service = ServiceKey::new(id, &instance.group, &instance.service);
                let has_record = records.contains_key(&SyncKey::Copy(service, instance_endpoint(instance)));
                !(instance.is_copy || (has_record && has_sync_marker(instance, follow.node.cluster_id())))
            });
            add_registered_clients(client, id, &listed.instances, &mut self.remaining).await?;
        }
        Ok(services)
    }
}

async fn list_namespaces(client: &mut Client, task: &SyncTask) -> Result<BTreeSet<NamespaceId>> {
    if !task.namespaces.is_empty() {
        return Ok(task.namespaces.iter().cloned().collect());
    }
    let explicit = client.namespaces().await?;
    let implicit = client.find_implicit_namespaces(&explicit).await?.ids;
    let ids = explicit.into_iter().map(|namespace| namespace.id).chain(implicit);
    Ok(ids.map(|id| NamespaceId::new(&id)).collect())
}

async fn add_subscribers(
    client: &mut Client,
    services: &[ServiceKey],
    remaining: &mut BTreeSet<RemainingClient>,
) -> Result<()> {
    // r-nacos does not report which subscribers are sync connections, so identify them by their subscription
    // to the marker service.
    let sync_connections = client.service_subscribers(SYNC_MARKER_SERVICE).await?;
    let batch_size = services.len().div_ceil(QUERY_CONCURRENCY).max(1);
    let subscribers = services
        .chunks(batch_size)
        .map(|batch| list_remote_subscribers(client.clone(), batch));
    let subscribers = try_join_all(subscribers).await?.into_iter().flatten();
    remaining.extend(subscribers.filter(|subscriber| !sync_connections.contains(&subscriber.who)));
    Ok(())
}

async fn list_remote_subscribers(
    mut client: Client,
    services: &[ServiceKey],
) -> Result<Vec<RemainingClient>> {
    let mut remaining = Vec::new();
    for service in services {
        let id = service.namespace_id();
        let key = (id.as_public_str(), service.group(), service.name());
        let subscribers = client.service_subscribers(key).await?;
        remaining.extend(subscribers.into_iter().map(|who| RemainingClient {
            service: service_path(service),
            kind: "subscriber".into(),
            who,
        }));
    }
    Ok(remaining)
}

/// Adds the applications with instances in a remote namespace to the list of remaining clients.
async fn add_registered_clients(
    client: &mut Client,
    id: &NamespaceId,
    instances: &[FullInstance],
    remaining: &mut BTreeSet<RemainingClient>,
) -> Result<()> {
    let mut is_ephemeral_by_service = BTreeMap::new();
    for instance in instances {
        let service = ServiceKey::new(id, &instance.group, &instance.service);
        let known = instance
            .ephemeral
            .or_else(|| is_ephemeral_by_service.get(&service).copied());
        let is_ephemeral = match known {
            Some(is_ephemeral) => is_ephemeral,
            // The listings of Nacos 1 and 2 do not report whether an instance is ephemeral.
            None => client
                .fetch_ephemeral_flag(id.as_public_str(), instance)
                .await?
                .unwrap_or(true),
        };
        if is_ephemeral {
            remaining.insert(RemainingClient {
                service: service_path(&service),
                kind: "instance".into(),
                who: address::join_host_port(&instance.ip, instance.port),
            });
        }
        is_ephemeral_by_service.insert(service, is_ephemeral);
    }
    Ok(())
}

/// Adds the connected applications that have neither instances nor subscriptions. They probably only read
/// configs.
async fn add_connected_clients(client: &mut Client, remaining: &mut BTreeSet<RemainingClient>) -> Result<()> {
    let has_ip = |remaining_client: &RemainingClient, ip: &str| {
        let rest = remaining_client.who.strip_prefix(ip);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with([':', ' ']))
    };
    for connection in client.connected_applications().await? {
        if !remaining
            .iter()
            .any(|remaining_client| has_ip(remaining_client, &connection.ip))
        {
            let details = [connection.ip, connection.application, connection.sdk];
            let details = details
                .iter()
                .filter(|detail| !detail.is_empty() && *detail != "unknown");
            remaining.insert(RemainingClient {
                service: String::new(),
                kind: "connection".into(),
                who: details.map(String::as_str).collect::<Vec<_>>().join(" "),
            });
        }
    }
    Ok(())
}
