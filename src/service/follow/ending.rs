//! The end of following: who still uses the other registry, and withdrawing the copies.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::try_join_all;
use serde::Serialize;
use tokio::time::sleep;

use super::leader::{AGAIN_AFTER, Follower};
use super::notices::FOLLOWERS;
use super::services::{is_copy, withdraw};
use super::{Edit, Phase, Task, source};
use crate::service::caller::Caller;
use client::{Client, ClientError, FullInstance};
use domain::model::{NamespaceId, ServiceKey};

/// Number of services whose subscribers are asked for at the same time.
const ASKED_TOGETHER: usize = 16;

/// An application that still uses the other registry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct User {
    /// Namespace, group and name of a service; empty for an application that is only connected.
    pub service: String,
    /// `instance`, `subscriber` or `connection`.
    pub kind: &'static str,
    /// Address and, if known, application and SDK.
    pub who: String,
}

/// Everyone who is registered there, subscribes to a service there, or is connected for something else.
pub(super) async fn users(client: &mut Client, task: &Task, cluster: &str) -> Result<Vec<User>, ClientError> {
    let mut users = BTreeSet::new();
    let mut services = Vec::new();
    for namespace in client.namespaces().await? {
        let id = NamespaceId::new(&namespace.id);
        if !task.covers(&id) {
            continue;
        }
        let instances = client.all_instances(id.as_public_str()).await?;
        let named: BTreeSet<_> = instances
            .iter()
            .map(|one| ServiceKey::new(&id, &one.group, &one.service))
            .collect();
        services.extend(named);
        add_registered(client, &id, &instances, cluster, &mut users).await?;
    }
    // r-nacos does not tell which subscriber is a follower, but each of these also subscribes to this name.
    let followers = client.subscribers_of(FOLLOWERS).await?;
    let share = services.len().div_ceil(ASKED_TOGETHER).max(1);
    let found = services
        .chunks(share)
        .map(|part| subscribers(client.clone(), part));
    let found = try_join_all(found).await?.into_iter().flatten();
    users.extend(found.filter(|user| !followers.contains(&user.who)));
    add_connected(client, &mut users).await?;
    Ok(users.into_iter().collect())
}

async fn subscribers(mut client: Client, services: &[ServiceKey]) -> Result<Vec<User>, ClientError> {
    let mut users = Vec::new();
    for service in services {
        let id = service.namespace_id();
        let key = (id.as_public_str(), service.group(), service.name());
        let found = client.subscribers_of(key).await?;
        users.extend(found.into_iter().map(|who| User {
            service: named(service),
            kind: "subscriber",
            who,
        }));
    }
    Ok(users)
}

/// Namespace, group and name of a service.
fn named(service: &ServiceKey) -> String {
    let id = service.namespace_id();
    format!("{id}/{}/{}", service.group(), service.name())
}

/// Adds the applications that are registered in a namespace.
async fn add_registered(
    client: &mut Client,
    id: &NamespaceId,
    instances: &[FullInstance],
    cluster: &str,
    users: &mut BTreeSet<User>,
) -> Result<(), ClientError> {
    let mut kinds = BTreeMap::new();
    for one in instances {
        if one.is_copy || is_copy(one, cluster) {
            continue;
        }
        let service = ServiceKey::new(id, &one.group, &one.service);
        let known = one.ephemeral.or_else(|| kinds.get(&service).copied());
        let is_ephemeral = match known {
            Some(is_ephemeral) => is_ephemeral,
            // Nacos 1 and 2 do not list it.
            None => client
                .is_ephemeral(id.as_public_str(), one)
                .await?
                .unwrap_or(true),
        };
        if is_ephemeral {
            users.insert(User {
                service: named(&service),
                kind: "instance",
                who: format!("{}:{}", one.ip, one.port),
            });
        }
        kinds.insert(service, is_ephemeral);
    }
    Ok(())
}

/// Adds the connected applications of which nothing else is known. They probably only read configs.
async fn add_connected(client: &mut Client, users: &mut BTreeSet<User>) -> Result<(), ClientError> {
    let is_of = |user: &User, ip: &str| {
        let rest = user.who.strip_prefix(ip);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with([':', ' ']))
    };
    for one in client.connected().await? {
        if !users.iter().any(|user| is_of(user, &one.ip)) {
            let parts = [one.ip, one.application, one.sdk];
            let parts = parts.iter().filter(|part| !part.is_empty() && *part != "unknown");
            users.insert(User {
                service: String::new(),
                kind: "connection",
                who: parts.map(String::as_str).collect::<Vec<_>>().join(" "),
            });
        }
    }
    Ok(())
}

impl Follower {
    /// Withdraws the copies on both sides and forgets the task. Repeats it until it succeeds.
    pub(super) async fn end(&self) {
        while let Err(why) = self.try_to_end().await {
            self.failed(why);
            sleep(AGAIN_AFTER).await;
        }
        tracing::info!(url = %self.task.public_url(), "no longer following another registry");
    }

    async fn try_to_end(&self) -> Result<(), String> {
        if !self.task.is_read_only
            && let Err(error) = self.leave_there().await
        {
            if self.task.phase != Phase::Dropping {
                return Err(error.to_string());
            }
            tracing::warn!(%error, "copies at the registry that was followed end by themselves: it cannot be asked");
        }
        self.remove_copies(&self.list_here()).await?;
        let follow = &self.parts.follow;
        let state = std::sync::Arc::clone(&follow.state);
        let notes = tokio::task::spawn_blocking(move || {
            let mut notes = Vec::new();
            let read = state.for_each_followed(|about, _| notes.push((about, None)));
            read.map(|()| notes)
        });
        let notes = notes.await.map_err(|error| error.to_string())?;
        let notes = notes.map_err(|error| error.to_string())?;
        follow.note(notes).await.map_err(|error| error.to_string())?;
        follow
            .edit(Edit::End, &Caller::follower())
            .await
            .map_err(|error| error.to_string())
    }

    async fn leave_there(&self) -> Result<(), ClientError> {
        let mut client = source::client(&self.task)?;
        for namespace in client.namespaces().await? {
            for copy in client.all_instances(&namespace.id).await? {
                if is_copy(&copy, self.cluster()) {
                    withdraw(&mut client, &namespace.id, copy).await?;
                }
            }
        }
        source::release(&mut client, self.cluster()).await
    }
}
