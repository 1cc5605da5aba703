//! Reads a running Nacos or r-nacos server over its HTTP API.

mod configs;
mod services;

use serde_json::Value;
use tokio::sync::mpsc::Sender;

use crate::batcher::ImportFilter;
use crate::inventory::ItemKind;
use crate::item::{self, Item, Permission, ReportedAttributes, Role, SkippedItem, SourceEvent, User};
use crate::links;
use crate::notice::Topic;
use crate::skipped_data;
use crate::source::{Result, SourceError};
use client::{AuthListKind, Client, ClientError, ServerInfo};
use domain::ai::prompts_and_skills;
use domain::kinds::CopyOperation;
use domain::model::NamespaceId;

const UNLISTED_GRAY_VERSIONS_LABEL: &str = "tag gray versions, and beta versions without a stable version";

/// The product that the source server runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SourceProduct {
    /// Nacos 1, 2 or 3, or rnacos.
    Nacos,
    /// r-nacos, whose API has fewer features.
    RNacos,
}

/// Reads the data selected for import from a running server, as far as its API exposes it.
///
/// # Errors
/// The server rejects the request or does not respond.
pub async fn read_live_server(
    client: &mut Client,
    kind: SourceProduct,
    wanted: &ImportFilter,
    out: &Sender<SourceEvent>,
) -> Result<()> {
    let about = match kind {
        SourceProduct::Nacos => client.server_info().await?,
        SourceProduct::RNacos => ServerInfo::default(),
    };
    let mut reader = ServerReader {
        client,
        kind,
        is_rnacos: about.is_rnacos(),
        reported: ReportedAttributes::of_server(&about),
        decrypts: wanted.imports_plaintext(),
        lists_gray_versions: kind == SourceProduct::Nacos,
        out,
    };
    if wanted.needs_only_accounts() {
        return reader.read_accounts().await;
    }
    let links = reader.read_links(wanted).await?;
    for id in reader.read_namespaces(wanted).await? {
        reader.read_configs(&id).await?;
        reader.read_services(&id).await?;
        reader.read_ai_resources(&id).await?;
        reader.report_skipped_data(&id).await?;
    }
    for kind in [ItemKind::Namespace, ItemKind::Config, ItemKind::Instance] {
        reader.emit(SourceEvent::Listed(kind)).await?;
    }
    // The links come last, so that no child inherits a config in place of an override that is still to be imported.
    for link in links {
        reader.emit(Item::Link(link)).await?;
    }
    if reader.is_rnacos {
        reader.emit(SourceEvent::Listed(ItemKind::Link)).await?;
    }
    if wanted.includes_users() {
        reader.read_accounts().await?;
    }
    reader.emit_setting_notices(&about).await?;
    reader.report_data_not_exposed_by_api(&about).await
}

/// Reads the data that an rnacos backup does not provide: service settings, persistent instances, prompts and
/// skills.
///
/// # Errors
/// As [`read_live_server`].
pub async fn read_data_missing_from_backup(client: &mut Client, out: &Sender<SourceEvent>) -> Result<()> {
    let mut reader = ServerReader {
        client,
        kind: SourceProduct::Nacos,
        is_rnacos: true,
        reported: ReportedAttributes::All,
        decrypts: false,
        lists_gray_versions: true,
        out,
    };
    let created = reader.client.namespaces().await?;
    let uncreated = reader.client.find_implicit_namespaces(&created).await?.ids;
    for id in created.into_iter().map(|one| one.id).chain(uncreated) {
        reader.read_services(&id).await?;
        reader.read_ai_resources(&id).await?;
        reader.report_skipped_data(&id).await?;
    }
    reader
        .emit(SourceEvent::Skipped(skipped_data::skipped_cluster_data(
            CopyOperation::Export,
        )))
        .await
}

struct ServerReader<'a> {
    client: &'a mut Client,
    kind: SourceProduct,
    is_rnacos: bool,
    reported: ReportedAttributes,
    /// Whether configs that the server decrypts are emitted as plaintext.
    decrypts: bool,
    /// False once it is known that the server cannot list gray versions.
    lists_gray_versions: bool,
    out: &'a Sender<SourceEvent>,
}

impl ServerReader<'_> {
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

    /// Returns the links of the selected namespaces. Fails if one of their ancestors is not selected.
    async fn read_links(&mut self, wanted: &ImportFilter) -> Result<Vec<item::NamespaceLink>> {
        if !self.is_rnacos {
            return Ok(Vec::new());
        }
        let mut namespaces = self.client.namespaces().await?;
        let is_selected = |id: &NamespaceId| wanted.includes_namespace(id.as_str());
        links::check_ancestors_selected(&links::listed_links(&namespaces), is_selected)
            .map_err(SourceError::Unreadable)?;

        namespaces.retain(|namespace| wanted.includes_namespace(&namespace.id));
        let children = namespaces.into_iter().filter_map(|namespace| {
            Some(item::NamespaceLink {
                namespace: namespace.id,
                link: namespace.link?,
            })
        });
        Ok(children.collect())
    }

    /// Emits the selected namespaces that were explicitly created. Returns their IDs and the IDs of
    /// namespaces that are in use but were never created.
    async fn read_namespaces(&mut self, wanted: &ImportFilter) -> Result<Vec<String>> {
        let mut created = self.client.namespaces_with_descriptions().await?;
        // r-nacos lists every namespace that is in use.
        let mut uncreated = match self.kind {
            SourceProduct::Nacos => self.client.find_implicit_namespaces(&created).await?,
            SourceProduct::RNacos => Default::default(),
        };
        created.retain(|namespace| wanted.includes_namespace(&namespace.id));
        uncreated.ids.retain(|id| wanted.includes_namespace(id));
        for id in &uncreated.ids {
            self.emit_notice(Topic::Uncreated, id).await?;
        }
        if wanted.includes_namespace("") {
            for service in &uncreated.services_without_namespace {
                self.emit_notice(Topic::EmptyNamespace, service).await?;
            }
        }
        if let Some(reason) = uncreated
            .incomplete_reason
            .filter(|_| wanted.selected_namespaces().next().is_none())
        {
            self.emit(SourceEvent::Notice(Topic::UntoldNamespaces, None))
                .await?;
            self.emit(SkippedItem::skip_event(
                "namespaces that are in use but were never created",
                reason,
            ))
            .await?;
        }
        let counts = created.iter().map(|one| one.configs.parse().unwrap_or(0));
        self.emit(SourceEvent::Configs(counts.sum())).await?;
        let mut ids = Vec::new();
        for namespace in created {
            let id = item::namespace_or_empty(&namespace.id).to_owned();
            if !id.is_empty() {
                let name = namespace.name;
                let description = namespace.description;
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
        let named = wanted.selected_namespaces().map(item::namespace_or_public);
        uncreated.ids.extend(named.map(str::to_owned));
        uncreated.ids.retain(|id| !ids.contains(id));
        ids.extend(uncreated.ids);
        Ok(ids)
    }

    /// Reads prompts and skills with all their versions. Nacos has them since 3.2, and r-nacos has none.
    async fn read_ai_resources(&mut self, namespace: &str) -> Result<()> {
        if self.kind == SourceProduct::RNacos {
            return Ok(());
        }
        for kind in prompts_and_skills::Kind::ALL {
            let noun = kind.as_str();
            let id = item::namespace_or_public(namespace);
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
                match self.read_ai_resource(kind, namespace, &name).await {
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

    async fn read_ai_resource(
        &mut self,
        kind: prompts_and_skills::Kind,
        namespace: &str,
        name: &str,
    ) -> Result<()> {
        let mut versions = self.client.resource_versions(kind, namespace, name).await?;
        // Emit the draft last: in Nacos, each version starts as a draft, and only one draft can exist at a time.
        versions.sort_by_key(|copy| copy.state == prompts_and_skills::State::Draft);
        for mut copy in versions {
            copy.content = self.client.resource_content(&copy).await?;
            self.emit(Item::Resource(Box::new(copy))).await?;
        }
        Ok(())
    }

    /// Reads users with their roles and permissions. The server may not expose them, or only to some users.
    async fn read_accounts(&mut self) -> Result<()> {
        for (list, kind, what) in [
            (AuthListKind::Users, ItemKind::User, "users"),
            (AuthListKind::Roles, ItemKind::Role, "roles"),
            (AuthListKind::Permissions, ItemKind::Permission, "permissions"),
        ] {
            let rows = match self.client.fetch_auth_list(list).await {
                Ok(rows) => rows,
                Err(error @ ClientError::Unreachable(_)) => return Err(error.into()),
                Err(ClientError::NotAllowed(_)) => {
                    let reason =
                        "only administrators can read accounts; log in to the source as an administrator";
                    return self
                        .emit(SkippedItem::skip_event("users, roles and permissions", reason))
                        .await;
                }
                Err(error) => {
                    let reason = match self.kind {
                        SourceProduct::Nacos => error.to_string(),
                        SourceProduct::RNacos => {
                            "the r-nacos API does not provide this data; import a file exported from the \
                             r-nacos console"
                                .to_owned()
                        }
                    };
                    self.emit(SkippedItem::skip_event(what, reason)).await?;
                    continue;
                }
            };
            for row in rows {
                self.emit(match convert_account_row(list, &row) {
                    SourceEvent::Item(Item::Permission(it)) if !self.is_rnacos => it.read_from_nacos(),
                    other => other,
                })
                .await?;
            }
            self.emit(SourceEvent::Listed(kind)).await?;
        }
        Ok(())
    }

    /// Reports the rnacos-only data in a namespace as skipped. Import and export skip the same kinds.
    async fn report_skipped_data(&mut self, namespace: &str) -> Result<()> {
        if self.is_rnacos {
            let id = item::namespace_or_public(namespace);
            for left in
                skipped_data::skipped_namespace_data(self.client, id, CopyOperation::Import, &[]).await?
            {
                self.emit(SourceEvent::Skipped(left)).await?;
            }
        }
        Ok(())
    }

    /// Emits migration warnings about the source server's authentication and database.
    async fn emit_setting_notices(&self, about: &ServerInfo) -> Result<()> {
        if about.auth_enabled || (about.major_minor_version().0 == 1 && self.client.requires_login().await?) {
            self.emit(SourceEvent::Notice(Topic::Logins, None)).await?;
        }
        if self.kind == SourceProduct::RNacos || self.is_rnacos {
            return Ok(());
        }
        let topic = if may_use_mysql(about) {
            Topic::Database
        } else {
            Topic::OtherDatabase
        };
        self.emit(SourceEvent::Notice(topic, None)).await
    }

    async fn report_data_not_exposed_by_api(&mut self, about: &ServerInfo) -> Result<()> {
        if self.kind == SourceProduct::Nacos {
            self.emit(SourceEvent::Skipped(skipped_data::skipped_cluster_data(
                CopyOperation::Import,
            )))
            .await?;
        }
        let left = match self.kind {
            SourceProduct::Nacos if self.is_rnacos => {
                &[("config history", "the history cannot be imported through the API")][..]
            }
            SourceProduct::Nacos if may_use_mysql(about) => &[
                (
                    "config history",
                    "not available through the Nacos API; run `rnacos import mysql` if you have not done so yet",
                ),
                (
                    UNLISTED_GRAY_VERSIONS_LABEL,
                    "not available through the Nacos API; run `rnacos import mysql` if you have not done so yet",
                ),
            ][..],
            SourceProduct::Nacos => &[
                (
                    "config history",
                    "the source's API cannot export the history in bulk (only one version per request)",
                ),
                (
                    UNLISTED_GRAY_VERSIONS_LABEL,
                    "these gray versions are not listed by the source's API",
                ),
            ][..],
            SourceProduct::RNacos => &[
                (
                    "config history",
                    "the r-nacos API does not provide this data; import a file exported from the r-nacos \
                     console",
                ),
                (
                    "config descriptions",
                    "the r-nacos API does not provide this data; import a file exported from the r-nacos \
                     console",
                ),
                (
                    "disabled instances",
                    "the r-nacos API does not list these instances; import a file exported from the \
                     r-nacos console",
                ),
            ],
        };
        for (what, reason) in left {
            self.emit(SkippedItem::skip_event(*what, *reason)).await?;
        }
        if about.major_minor_version() >= (3, 0) {
            let what = "config attributes `use`, `effect` and `schema`";
            self.emit(SkippedItem::skip_event(
                what,
                "these attributes are not available through the source's API",
            ))
            .await?;
        }
        Ok(())
    }
}

/// Whether the source may use MySQL. Nacos 1 does not report its database type.
fn may_use_mysql(about: &ServerInfo) -> bool {
    ["", "mysql", "mariadb"].contains(&about.database.as_str())
}

/// Converts a row of a list of users, roles or permissions into an item to import.
fn convert_account_row(list: AuthListKind, row: &Value) -> SourceEvent {
    let text = |name: &str| {
        row.get(name)
            .and_then(Value::as_str)
            .unwrap_or_default()
            .to_owned()
    };
    match list {
        AuthListKind::Users => SourceEvent::Item(Item::User(User {
            user: text("username"),
            password: text("password"),
        })),
        AuthListKind::Roles => SourceEvent::Item(Item::Role(Role {
            role: text("role"),
            user: text("username"),
        })),
        AuthListKind::Permissions => SourceEvent::Item(Item::Permission(Permission {
            role: text("role"),
            resource: text("resource"),
            action: text("action"),
        })),
    }
}
