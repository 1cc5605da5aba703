//! Converts r-nacos records into importable items.

use prost::Message;

use super::accounts::Accounts;
use super::messages::{Config, Instance, Namespace, User, Version};
use crate::inventory::ItemKind;
use crate::item::{self, ConfigHistoryEntry, Item, ItemName, Operation, SkippedItem, SourceEvent};
use crate::source::{ItemCallback, Result, SourceError};
use client::Attributes;
use domain::model::address;

/// Tables that are internal to r-nacos: counters, sessions and caches.
const INTERNAL_TABLES: &[&str] = &["T_SEQUENCE", "T_CACHE", "T_DIRECT_CACHE", ""];

/// ID of the marker namespace with which r-nacos records that it has migrated the data of an older version.
const MIGRATION_MARKER_NAMESPACE_ID: &str = "__already_sync";

/// Separates the parts of a config's key.
const SEPARATOR: char = '\u{2}';

/// Converts r-nacos records into importable configs, namespaces, users and instances.
#[derive(Debug, Default)]
pub struct RecordConverter {
    accounts: Accounts,
    mcp: usize,
    /// r-nacos tables that this rnacos version does not know, in the order in which they appear.
    unknown: Vec<String>,
}

impl RecordConverter {
    /// Creates a converter for a source that does not store which namespaces a user may access.
    #[cfg(feature = "sqlite")]
    pub(super) fn without_namespace_permissions() -> RecordConverter {
        let mut records = RecordConverter::default();
        records.accounts.scopes_missing = true;
        records
    }

    /// Converts a record and passes its items to `each`.
    ///
    /// # Errors
    /// The record cannot be decoded, or the callback `each` returns an error.
    pub fn convert_record(
        &mut self,
        table: &str,
        key: &[u8],
        value: &[u8],
        each: ItemCallback<'_>,
    ) -> Result<()> {
        match table {
            "T_CONFIG" => convert_config(key, decode_record(table, value)?, each),
            "T_NAMESPACE" => self.convert_namespace(key, decode_record(table, value)?, each),
            "T_USER" => {
                self.accounts.users.push(decode_record::<User>(table, value)?);
                Ok(())
            }
            "T_NAMING_INSTANCE" => {
                let instance =
                    Instance::decode_length_delimited(value).map_err(|error| decode_error(table, &error))?;
                each(self::convert_instance(instance))
            }
            "T_MCP_SERVER" | "T_MCP_TOOL_SPEC" => {
                self.mcp += 1;
                Ok(())
            }
            other => {
                let is_new =
                    !INTERNAL_TABLES.contains(&other) && !self.unknown.iter().any(|known| known == other);
                if is_new {
                    self.unknown.push(other.to_owned());
                }
                Ok(())
            }
        }
    }

    /// Emits the items that depend on several records: users with their roles and permissions.
    ///
    /// # Errors
    /// The callback `each` returns an error.
    pub fn finish(self, each: ItemCallback<'_>) -> Result<()> {
        self.accounts.emit_accounts(each)?;
        for kind in [
            ItemKind::Namespace,
            ItemKind::Config,
            ItemKind::Instance,
            ItemKind::User,
            ItemKind::Role,
            ItemKind::Permission,
        ] {
            each(SourceEvent::Listed(kind))?;
        }
        if self.mcp > 0 {
            let what = format!("MCP servers and tools ({})", self.mcp);
            each(SkippedItem::skip_event(
                what,
                "importing MCP data from r-nacos is not supported",
            ))?;
        }
        for table in self.unknown {
            each(SkippedItem::skip_event(
                format!("table {table}"),
                "this table is not supported by this version of rnacos",
            ))?;
        }
        Ok(())
    }

    fn convert_namespace(&mut self, key: &[u8], row: Namespace, each: ItemCallback<'_>) -> Result<()> {
        let id = if row.id.is_empty() {
            String::from_utf8_lossy(key).into_owned()
        } else {
            row.id
        };
        if item::namespace_or_empty(&id).is_empty() || id == MIGRATION_MARKER_NAMESPACE_ID {
            return Ok(());
        }
        self.accounts.namespaces.push(id.clone());
        each(SourceEvent::Item(Item::Namespace(item::Namespace {
            name: if row.name.trim().is_empty() {
                id.clone()
            } else {
                row.name
            },
            id,
            description: String::new(),
            is_implicit: false,
        })))
    }
}

fn decode_record<M: Message + Default>(table: &str, value: &[u8]) -> Result<M> {
    M::decode(value).map_err(|error| decode_error(table, &error))
}

fn decode_error(table: &str, error: &prost::DecodeError) -> SourceError {
    SourceError::Unreadable(format!("corrupted record in table {table}: {error}"))
}

fn convert_config(key: &[u8], row: Config, each: ItemCallback<'_>) -> Result<()> {
    let key = String::from_utf8_lossy(key);
    let mut parts = key.split(SEPARATOR);
    let mut next = || parts.next().unwrap_or_default();
    let data_id = next();
    let group = next();
    let namespace = next();
    let name = ItemName::new(namespace, group, data_id);
    let attributes = Attributes {
        kind: row.kind.unwrap_or_default(),
        description: row.description.unwrap_or_default(),
        ..Attributes::default()
    };
    each(SourceEvent::Item(Item::Config(Box::new(item::Config {
        reported: crate::item::ReportedAttributes::default(),
        name,
        content: row.content,
        history: versions_to_history(row.versions, &attributes),
        has_no_beta: false,
        cleared: Vec::new(),
        source_namespace: None,
        attributes,
    }))))
}

/// Converts r-nacos config versions into history entries. r-nacos stores each version with its author. Nacos and rnacos
/// store each update with its author and the content before the update.
fn versions_to_history(versions: Vec<Version>, attributes: &Attributes) -> Vec<ConfigHistoryEntry> {
    let mut changes = Vec::with_capacity(versions.len());
    let mut before: Option<String> = None;
    for version in versions {
        let (operation, content) = match before.take() {
            None => (Operation::Insert, version.content.clone()),
            Some(before) => (Operation::Update, before),
        };
        changes.push(ConfigHistoryEntry {
            operation,
            content,
            attributes: Attributes {
                kind: attributes.kind.clone(),
                ..Attributes::default()
            },
            at_ms: version.at_ms,
            user: version.user.unwrap_or_default(),
            ip: String::new(),
        });
        before = Some(version.content);
    }
    changes
}

fn convert_instance(row: Instance) -> SourceEvent {
    let name = ItemName::new(&row.namespace, &row.group, &row.service);
    let shown = format!(
        "instance {} of {name}",
        address::join_host_port(&row.ip, row.port)
    );
    let Ok(port) = u16::try_from(row.port) else {
        return SkippedItem::skip_event(shown, "invalid port");
    };
    if row.ephemeral {
        return SkippedItem::skip_event(
            shown,
            "ephemeral instances are not imported; their applications register them again",
        );
    }
    SourceEvent::Item(Item::Instance(item::Instance {
        name,
        cluster: row
            .cluster
            .filter(|name| !name.is_empty())
            .unwrap_or("DEFAULT".to_owned()),
        ip: row.ip,
        port,
        weight: weight_to_f64(row.weight),
        enabled: row.enabled,
        healthy: row.healthy,
        metadata: row.metadata.into_iter().collect(),
    }))
}

/// Converts a weight to `f64` via the shortest decimal representation, so that 0.1 does not become
/// 0.10000000149011612.
fn weight_to_f64(weight: f32) -> f64 {
    let weight = weight.to_string().parse().ok();
    weight.filter(|weight: &f64| weight.is_finite()).unwrap_or(1.0)
}
