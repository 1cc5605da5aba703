//! A running Nacos or r-nacos, read over its HTTP API.

use serde_json::Value;
use tokio::sync::mpsc::Sender;

use crate::intake::Wanted;
use crate::item::{self, Config, Found, Item, Left, Name, Permission, Role, Rule, Service, User, Variant};
use crate::left_behind;
use crate::source::{Result, SourceError};
use client::{AccessList, Client, ClientError, Instance};
use domain::ai::resource;
use domain::kinds::Copier;

/// Which server it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Nacos 1, 2 or 3, or rnacos.
    Nacos,
    /// r-nacos, whose API has fewer functions.
    RNacos,
}

/// Reads everything that is wanted and that the API tells.
///
/// # Errors
/// A refusal, or no answer.
pub async fn read(client: &mut Client, kind: Kind, wanted: &Wanted, out: &Sender<Found>) -> Result<()> {
    let is_rnacos = kind == Kind::Nacos && client.is_rnacos().await?;
    let mut reader = Reader {
        client,
        kind,
        is_rnacos,
        out,
    };
    let mut namespaces = reader.client.namespaces().await?;
    namespaces.retain(|namespace| wanted.has_namespace(&namespace.id));
    let counts = namespaces.iter().map(|one| one.configs.parse().unwrap_or(0));
    reader.hand(Found::Configs(counts.sum())).await?;
    for namespace in namespaces {
        let id = item::default_as_empty(&namespace.id).to_owned();
        if !id.is_empty() {
            let description = namespace.description;
            let name = namespace.name;
            reader
                .hand(Item::Namespace(item::Namespace {
                    id,
                    name,
                    description,
                }))
                .await?;
        }
        reader.configs(&namespace.id).await?;
        reader.services(&namespace.id).await?;
        reader.resources(&namespace.id).await?;
        reader.left_behind(&namespace.id).await?;
    }
    if wanted.has_users() {
        reader.accounts().await?;
    }
    reader.unreadable().await
}

/// Reads what a backup of rnacos does not hand over: settings of services, persistent instances, prompts and skills.
///
/// # Errors
/// As [`read`].
pub async fn read_beside_backup(client: &mut Client, out: &Sender<Found>) -> Result<()> {
    let mut reader = Reader {
        client,
        kind: Kind::Nacos,
        is_rnacos: true,
        out,
    };
    for namespace in reader.client.namespaces().await? {
        reader.services(&namespace.id).await?;
        reader.resources(&namespace.id).await?;
        reader.left_behind(&namespace.id).await?;
    }
    reader
        .hand(Found::Left(left_behind::of_cluster(Copier::Export)))
        .await
}

struct Reader<'a> {
    client: &'a mut Client,
    kind: Kind,
    is_rnacos: bool,
    out: &'a Sender<Found>,
}

impl Reader<'_> {
    async fn hand(&self, found: impl Into<Found>) -> Result<()> {
        self.out
            .send(found.into())
            .await
            .map_err(|_| SourceError::Stopped)
    }

    async fn configs(&mut self, namespace: &str) -> Result<()> {
        for listed in self.client.configs(namespace, "", "").await? {
            let key = (namespace, listed.group.as_str(), listed.data_id.as_str());
            let name = Name::new(namespace, key.1, key.2);
            let config = match self.client.config(key).await {
                Ok(Some(config)) => config,
                // It was deleted since.
                Ok(None) => continue,
                // Nacos lists configs with names that it refuses to read, such as those with blanks.
                Err(ClientError::Refused(why)) => {
                    self.hand(Left::failed(format!("config {name}"), why)).await?;
                    continue;
                }
                Err(error) => return Err(error.into()),
            };
            self.hand(Item::Config(Box::new(Config {
                name: name.clone(),
                content: config.content,
                attributes: config.attributes,
                history: Vec::new(),
            })))
            .await?;
            if self.kind == Kind::RNacos {
                continue;
            }
            for variant in self.client.variants(key).await? {
                let name = name.clone();
                self.hand(self::variant(name, variant)).await?;
            }
        }
        Ok(())
    }

    async fn services(&mut self, namespace: &str) -> Result<()> {
        for service in self.client.services(namespace, "").await? {
            let key = (namespace, service.group.as_str(), service.name.as_str());
            let name = Name::new(namespace, key.1, key.2);
            let instances = match self.client.instances(key).await {
                Ok(instances) => instances,
                Err(ClientError::Refused(why)) => {
                    self.hand(Left::failed(format!("service {name}"), why)).await?;
                    continue;
                }
                Err(error) => return Err(error.into()),
            };
            let persistent: Vec<_> = instances.iter().filter(|it| it.ephemeral == "false").collect();
            let set = match self.kind {
                Kind::Nacos => self.client.service_settings(key).await?.unwrap_or_default(),
                Kind::RNacos => Default::default(),
            };
            let ephemeral = set.ephemeral.unwrap_or(persistent.is_empty());
            if set.protect_threshold > 0.0 || !set.metadata.is_empty() {
                self.hand(Item::Service(Service {
                    name: name.clone(),
                    ephemeral,
                    protect_threshold: set.protect_threshold,
                    metadata: set.metadata,
                }))
                .await?;
            }
            for instance in persistent {
                self.hand(persistent_instance(&name, instance)).await?;
            }
        }
        Ok(())
    }

    /// Prompts and skills with all their versions. Nacos has them since 3.2, and r-nacos has none.
    async fn resources(&mut self, namespace: &str) -> Result<()> {
        if self.kind == Kind::RNacos {
            return Ok(());
        }
        for kind in resource::Kind::ALL {
            let (noun, id) = (kind.as_str(), item::default_as_public(namespace));
            let names = match self.client.resource_names(kind, namespace).await {
                Ok(names) => names.unwrap_or_default(),
                Err(error @ ClientError::Unreachable(_)) => return Err(error.into()),
                Err(error) => {
                    self.hand(Left::because(format!("{noun}s of {id}"), error.to_string()))
                        .await?;
                    continue;
                }
            };
            for name in names {
                match self.resource(kind, namespace, &name).await {
                    Err(SourceError::Client(error)) if !matches!(error, ClientError::Unreachable(_)) => {
                        self.hand(Left::failed(format!("{noun} {id}/{name}"), error.to_string()))
                            .await?;
                    }
                    read => read?,
                }
            }
        }
        Ok(())
    }

    async fn resource(&mut self, kind: resource::Kind, namespace: &str, name: &str) -> Result<()> {
        let mut versions = self.client.resource_versions(kind, namespace, name).await?;
        // Each version is a draft at first in a Nacos, which has one draft at a time.
        versions.sort_by_key(|copy| copy.state == resource::State::Draft);
        for mut copy in versions {
            copy.content = self.client.resource_content(&copy).await?;
            self.hand(Item::Resource(Box::new(copy))).await?;
        }
        Ok(())
    }

    /// Users with their roles and permissions. The server may not tell them, or not to everybody.
    async fn accounts(&mut self) -> Result<()> {
        for (list, what) in [
            (AccessList::Users, "users"),
            (AccessList::Roles, "roles"),
            (AccessList::Permissions, "permissions"),
        ] {
            let rows = match self.client.access_list(list).await {
                Ok(rows) => rows,
                Err(error @ ClientError::Unreachable(_)) => return Err(error.into()),
                Err(ClientError::NotAllowed(_)) => {
                    let why = "only administrators there may read them: log in as one";
                    return self
                        .hand(Left::because("users, roles and permissions", why))
                        .await;
                }
                Err(error) => {
                    let why = match self.kind {
                        Kind::Nacos => error.to_string(),
                        Kind::RNacos => "its API does not tell them: use a transfer file".to_owned(),
                    };
                    self.hand(Left::because(what, why)).await?;
                    continue;
                }
            };
            for row in rows {
                self.hand(account(list, &row)).await?;
            }
        }
        Ok(())
    }

    /// Names what only rnacos has in a namespace. Import and export leave the same kinds behind.
    async fn left_behind(&mut self, namespace: &str) -> Result<()> {
        if self.is_rnacos {
            let id = item::default_as_public(namespace);
            for left in left_behind::of_namespace(self.client, id, Copier::Import, &[]).await? {
                self.hand(Found::Left(left)).await?;
            }
        }
        Ok(())
    }

    async fn unreadable(&mut self) -> Result<()> {
        if self.kind == Kind::Nacos {
            self.hand(Found::Left(left_behind::of_cluster(Copier::Import)))
                .await?;
        }
        let left = match self.kind {
            Kind::Nacos if self.is_rnacos => &[("earlier versions of configs", "no API takes them over")][..],
            Kind::Nacos => &[
                (
                    "earlier versions of configs",
                    "its API tells them only one by one: import them from its MySQL",
                ),
                (
                    "variants by tag",
                    "its API lists them nowhere: import them from its MySQL",
                ),
            ][..],
            Kind::RNacos => &[
                (
                    "earlier versions of configs",
                    "its API does not tell them: use a transfer file",
                ),
                (
                    "descriptions of configs",
                    "its API does not tell them: use a transfer file",
                ),
                (
                    "disabled instances",
                    "its API does not list them: use a transfer file",
                ),
            ],
        };
        for (what, why) in left {
            self.hand(Left::because(*what, *why)).await?;
        }
        Ok(())
    }
}

fn variant(name: Name, it: client::Variant) -> Found {
    let rule = match serde_json::from_value::<Rule>(it.rule) {
        Ok(rule) => rule,
        Err(error) => return Left::because(format!("variant {} of {name}", it.name), error.to_string()),
    };
    Found::Item(Item::Variant(Box::new(Variant {
        variant: it.name,
        rule,
        config: Config {
            name,
            content: it.config.content,
            attributes: it.config.attributes,
            history: Vec::new(),
        },
    })))
}

fn persistent_instance(name: &Name, it: &Instance) -> Found {
    let numbers = it.port.parse().ok().zip(it.weight.parse().ok());
    let Some((port, weight)) = numbers else {
        return Left::because(
            format!("instance {}:{} of {name}", it.ip, it.port),
            "its port or weight cannot be read",
        );
    };
    let metadata = it.metadata.as_object().into_iter().flatten();
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    Found::Item(Item::Instance(item::Instance {
        name: name.clone(),
        cluster: it.cluster.clone(),
        ip: it.ip.clone(),
        port,
        weight,
        enabled: it.enabled != "false",
        healthy: it.healthy == "true",
        metadata: metadata
            .map(|(name, value)| (name.clone(), text(value)))
            .collect(),
    }))
}

/// A row of a list of users, roles or permissions.
fn account(list: AccessList, row: &Value) -> Found {
    let text = |name: &str| {
        row.get(name)
            .and_then(Value::as_str)
            .unwrap_or_default()
            .to_owned()
    };
    match list {
        AccessList::Users if text("password").is_empty() => {
            let what = format!("user {}", text("username"));
            Left::because(what, "the server does not tell the hash of the password")
        }
        AccessList::Users => Found::Item(Item::User(User {
            user: text("username"),
            password: text("password"),
        })),
        AccessList::Roles => Found::Item(Item::Role(Role {
            role: text("role"),
            user: text("username"),
        })),
        AccessList::Permissions => Found::Item(Item::Permission(Permission {
            role: text("role"),
            resource: text("resource"),
            action: text("action"),
        })),
    }
}
