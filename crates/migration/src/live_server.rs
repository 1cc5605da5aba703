//! Reads a running Nacos or r-nacos server over its HTTP API.

mod configs;
mod services;

use serde_json::Value;
use tokio::sync::mpsc::Sender;

use crate::batcher::ImportFilter;
use crate::item::{self, Item, Permission, Role, SkippedItem, SourceEvent, User};
use crate::notice::Topic;
use crate::skipped;
use crate::source::{Result, SourceError};
use client::{AccessList, Client, ClientError, ServerInfo};
use domain::ai::resource;
use domain::kinds::CopyOperation;

const UNLISTED_GRAY_VERSIONS: &str = "tag gray versions, and beta versions without a stable version";

/// The product that the source server runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Nacos 1, 2 or 3, or rnacos.
    Nacos,
    /// r-nacos, whose API has fewer features.
    RNacos,
}

/// Reads all selected data that the API exposes.
///
/// # Errors
/// The server rejects the request or does not respond.
pub async fn read(
    client: &mut Client,
    kind: Kind,
    wanted: &ImportFilter,
    out: &Sender<SourceEvent>,
) -> Result<()> {
    let about = match kind {
        Kind::Nacos => client.server_info().await?,
        Kind::RNacos => ServerInfo::default(),
    };
    let mut reader = Reader {
        client,
        kind,
        is_rnacos: about.is_rnacos(),
        decrypts: wanted.imports_plaintext(),
        out,
    };
    for id in reader.namespaces(wanted).await? {
        reader.configs(&id).await?;
        reader.services(&id).await?;
        reader.resources(&id).await?;
        reader.report_skipped_kinds(&id).await?;
    }
    if wanted.has_users() {
        reader.read_accounts().await?;
    }
    reader.emit_setting_notices(&about).await?;
    reader.report_unreadable(&about).await
}

/// Reads the data that an rnacos backup does not provide: service settings, persistent instances, prompts and
/// skills.
///
/// # Errors
/// As [`read`].
pub async fn read_backup_supplement(client: &mut Client, out: &Sender<SourceEvent>) -> Result<()> {
    let mut reader = Reader {
        client,
        kind: Kind::Nacos,
        is_rnacos: true,
        decrypts: false,
        out,
    };
    let created = reader.client.namespaces().await?;
    let uncreated = reader.client.implicit_namespaces(&created).await?.ids;
    for id in created.into_iter().map(|one| one.id).chain(uncreated) {
        reader.services(&id).await?;
        reader.resources(&id).await?;
        reader.report_skipped_kinds(&id).await?;
    }
    reader
        .emit(SourceEvent::Left(skipped::skipped_cluster_data(
            CopyOperation::Export,
        )))
        .await
}

struct Reader<'a> {
    client: &'a mut Client,
    kind: Kind,
    is_rnacos: bool,
    /// Whether configs that the server decrypts are emitted as plaintext.
    decrypts: bool,
    out: &'a Sender<SourceEvent>,
}

impl Reader<'_> {
    async fn emit(&self, found: impl Into<SourceEvent>) -> Result<()> {
        self.out
            .send(found.into())
            .await
            .map_err(|_| SourceError::Stopped)
    }

    async fn emit_notice(&self, topic: Topic, name: &impl ToString) -> Result<()> {
        self.emit(SourceEvent::Notice(topic, Some(name.to_string())))
            .await
    }

    /// Emits the selected namespaces that were explicitly created. Returns their IDs and those of the implicit
    /// namespaces in use.
    async fn namespaces(&mut self, wanted: &ImportFilter) -> Result<Vec<String>> {
        let mut created = self.client.namespaces_with_descriptions().await?;
        // r-nacos lists every namespace that is in use.
        let mut uncreated = match self.kind {
            Kind::Nacos => self.client.implicit_namespaces(&created).await?,
            Kind::RNacos => Default::default(),
        };
        created.retain(|namespace| wanted.has_namespace(&namespace.id));
        uncreated.ids.retain(|id| wanted.has_namespace(id));
        for id in &uncreated.ids {
            self.emit_notice(Topic::Uncreated, id).await?;
        }
        if let Some(why) = uncreated
            .gap
            .filter(|_| wanted.named_namespaces().next().is_none())
        {
            self.emit(SourceEvent::Notice(Topic::UntoldNamespaces, None))
                .await?;
            self.emit(SkippedItem::skip_event(
                "namespaces that are in use but were never created",
                why,
            ))
            .await?;
        }
        let counts = created.iter().map(|one| one.configs.parse().unwrap_or(0));
        self.emit(SourceEvent::Configs(counts.sum())).await?;
        let mut ids = Vec::new();
        for namespace in created {
            let id = item::default_as_empty(&namespace.id).to_owned();
            if !id.is_empty() {
                let (name, description) = (namespace.name, namespace.description);
                self.emit(Item::Namespace(item::Namespace {
                    id,
                    name,
                    description,
                    is_implicit: false,
                }))
                .await?;
            }
            ids.push(namespace.id);
        }
        let named = wanted.named_namespaces().map(item::default_as_public);
        uncreated.ids.extend(named.map(str::to_owned));
        uncreated.ids.retain(|id| !ids.contains(id));
        ids.extend(uncreated.ids);
        Ok(ids)
    }

    /// Reads prompts and skills with all their versions. Nacos has them since 3.2, and r-nacos has none.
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
                    self.emit(SkippedItem::skip_event(
                        format!("{noun}s in {id}"),
                        error.to_string(),
                    ))
                    .await?;
                    continue;
                }
            };
            for name in names {
                match self.resource(kind, namespace, &name).await {
                    Err(SourceError::Client(error)) if !matches!(error, ClientError::Unreachable(_)) => {
                        self.emit(SkippedItem::failure_event(
                            format!("{noun} {id}/{name}"),
                            error.to_string(),
                        ))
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
        // In Nacos, each version starts as a draft, and only one draft can exist at a time.
        versions.sort_by_key(|copy| copy.state == resource::State::Draft);
        for mut copy in versions {
            copy.content = self.client.resource_content(&copy).await?;
            self.emit(Item::Resource(Box::new(copy))).await?;
        }
        Ok(())
    }

    /// Reads users with their roles and permissions. The server may not expose them, or only to some users.
    async fn read_accounts(&mut self) -> Result<()> {
        for (list, what) in [
            (AccessList::Users, "users"),
            (AccessList::Roles, "roles"),
            (AccessList::Permissions, "permissions"),
        ] {
            let rows = match self.client.access_list(list).await {
                Ok(rows) => rows,
                Err(error @ ClientError::Unreachable(_)) => return Err(error.into()),
                Err(ClientError::NotAllowed(_)) => {
                    let why = "only administrators can read accounts; log in to the source as an administrator";
                    return self
                        .emit(SkippedItem::skip_event("users, roles and permissions", why))
                        .await;
                }
                Err(error) => {
                    let why = match self.kind {
                        Kind::Nacos => error.to_string(),
                        Kind::RNacos => {
                            "not available through the source's API; use a transfer file".to_owned()
                        }
                    };
                    self.emit(SkippedItem::skip_event(what, why)).await?;
                    continue;
                }
            };
            for row in rows {
                self.emit(account_event(list, &row)).await?;
            }
        }
        Ok(())
    }

    /// Reports the rnacos-only data in a namespace as skipped. Import and export skip the same kinds.
    async fn report_skipped_kinds(&mut self, namespace: &str) -> Result<()> {
        if self.is_rnacos {
            let id = item::default_as_public(namespace);
            for left in skipped::skipped_namespace_data(self.client, id, CopyOperation::Import, &[]).await? {
                self.emit(SourceEvent::Left(left)).await?;
            }
        }
        Ok(())
    }

    /// Emits the notices that result from the server's settings.
    async fn emit_setting_notices(&self, about: &ServerInfo) -> Result<()> {
        if about.has_logins || (about.major_minor_version().0 == 1 && self.client.requires_login().await?) {
            self.emit(SourceEvent::Notice(Topic::Logins, None)).await?;
        }
        if self.kind == Kind::RNacos || self.is_rnacos {
            return Ok(());
        }
        let topic = if may_have_mysql(about) {
            Topic::Database
        } else {
            Topic::OtherDatabase
        };
        self.emit(SourceEvent::Notice(topic, None)).await
    }

    async fn report_unreadable(&mut self, about: &ServerInfo) -> Result<()> {
        if self.kind == Kind::Nacos {
            self.emit(SourceEvent::Left(skipped::skipped_cluster_data(
                CopyOperation::Import,
            )))
            .await?;
        }
        let left = match self.kind {
            Kind::Nacos if self.is_rnacos => &[("config history", "cannot be imported through the API")][..],
            Kind::Nacos if may_have_mysql(about) => &[
                (
                    "config history",
                    "not listed by the Nacos API; use `rnacos import mysql`, unless you have already run it",
                ),
                (
                    UNLISTED_GRAY_VERSIONS,
                    "not listed by the Nacos API; use `rnacos import mysql`, unless you have already run it",
                ),
            ][..],
            Kind::Nacos => &[
                (
                    "config history",
                    "the source's API returns only one version per request",
                ),
                (UNLISTED_GRAY_VERSIONS, "not listed by the source's API"),
            ][..],
            Kind::RNacos => &[
                (
                    "config history",
                    "not available through the source's API; use a transfer file",
                ),
                (
                    "config descriptions",
                    "not available through the source's API; use a transfer file",
                ),
                (
                    "disabled instances",
                    "not listed by the source's API; use a transfer file",
                ),
            ],
        };
        for (what, why) in left {
            self.emit(SkippedItem::skip_event(*what, *why)).await?;
        }
        if about.major_minor_version() >= (3, 0) {
            let what = "config attributes `use`, `effect` and `schema`";
            self.emit(SkippedItem::skip_event(
                what,
                "not available through the source's API",
            ))
            .await?;
        }
        Ok(())
    }
}

/// Whether the source may use MySQL. Nacos 1 does not report its database type.
fn may_have_mysql(about: &ServerInfo) -> bool {
    ["", "mysql", "mariadb"].contains(&about.database.as_str())
}

/// Converts a row of a list of users, roles or permissions.
fn account_event(list: AccessList, row: &Value) -> SourceEvent {
    let text = |name: &str| {
        row.get(name)
            .and_then(Value::as_str)
            .unwrap_or_default()
            .to_owned()
    };
    match list {
        AccessList::Users => SourceEvent::Item(Item::User(User {
            user: text("username"),
            password: text("password"),
        })),
        AccessList::Roles => SourceEvent::Item(Item::Role(Role {
            role: text("role"),
            user: text("username"),
        })),
        AccessList::Permissions => SourceEvent::Item(Item::Permission(Permission {
            role: text("role"),
            resource: text("resource"),
            action: text("action"),
        })),
    }
}
