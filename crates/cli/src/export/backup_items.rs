//! Reads export items from a backup of the server. No other API exposes both the history of all configs and the
//! password hashes.
//!
//! Services and instances are omitted, because their operator overrides are stored in separate rows.

use std::iter::Peekable;

use client::Attributes;
use domain::access::DirectoryChange;
use domain::model::ConfigKey;
use engine::backup::{
    Backup, BackupError, BackupRow, ConfigHistoryRow, EntryWithAuthor, GrayVersion, Operation, Version,
};
use migration::item::{
    self, Config, ConfigHistoryEntry, GrayVersionItem, Item, ItemName, Namespace, Permission, Role, Rule,
    SourceEvent, User,
};
use migration::source::{ItemCallback, Result, SourceError};

/// Reads namespaces, configs with their history, gray versions, users, roles and permissions.
///
/// # Errors
/// The file is corrupt.
pub(super) fn read_backup(backup: &Backup, on_item: ItemCallback<'_>) -> Result<()> {
    // History rows come after all config rows, in the same order.
    let history = backup.rows().map_err(to_source_error)?;
    let mut history = history
        .filter(|row| matches!(row, Ok(BackupRow::History { .. }) | Err(_)))
        .peekable();
    for row in backup.rows().map_err(to_source_error)? {
        let item = match row.map_err(to_source_error)? {
            BackupRow::Namespace(id, row) => Item::Namespace(Namespace {
                id: id.as_str().to_owned(),
                name: row.name,
                description: row.description,
                is_implicit: false,
            }),
            BackupRow::Config(detail) => {
                let changes = take_config_history(&detail, &mut history)?;
                Item::Config(Box::new(to_config_item(&detail, changes)))
            }
            BackupRow::Gray(gray) => Item::Gray(Box::new(to_gray_version(&gray))),
            BackupRow::Access(change) => match to_access_item(change) {
                Some(item) => item,
                None => continue,
            },
            BackupRow::History { .. }
            | BackupRow::Instance
            | BackupRow::Secret(..)
            | BackupRow::AuthenticationSwitch
            | BackupRow::Other => {
                continue;
            }
        };
        on_item(SourceEvent::Item(item))?;
    }
    Ok(())
}

/// Takes the changes of one config from the history rows, skipping the rows of deleted configs that sort before it.
fn take_config_history(
    config: &EntryWithAuthor,
    history: &mut Peekable<impl Iterator<Item = std::result::Result<BackupRow, BackupError>>>,
) -> Result<Vec<ConfigHistoryEntry>> {
    let key = &config.entry.key;
    let mut changes = Vec::new();
    // Config history entries whose content is not known yet, because it is stored in the row of the next change.
    let mut awaiting_content = Vec::new();
    let is_at_or_before_config = |row: &std::result::Result<BackupRow, BackupError>| match row {
        Ok(BackupRow::History { row, .. }) => row.key.as_bytes() <= key.as_bytes(),
        _ => true,
    };
    while let Some(row) = history.next_if(is_at_or_before_config) {
        let BackupRow::History { row, content_follows } = row.map_err(to_source_error)? else {
            continue;
        };
        if row.key != *key || row.version != Version::Stable {
            continue;
        }
        let change = to_history_entry(&row)?;
        for index in awaiting_content.drain(..) {
            set_history_entry_content(&mut changes, index, &change.content);
        }
        if content_follows {
            awaiting_content.push(changes.len());
        }
        changes.push(change);
    }
    for index in awaiting_content {
        set_history_entry_content(&mut changes, index, content_as_utf8(&config.entry.content)?);
    }
    Ok(changes)
}

fn set_history_entry_content(changes: &mut [ConfigHistoryEntry], index: usize, content: &str) {
    if let Some(change) = changes.get_mut(index) {
        content.clone_into(&mut change.content);
    }
}

fn to_history_entry(row: &ConfigHistoryRow) -> Result<ConfigHistoryEntry> {
    Ok(ConfigHistoryEntry {
        operation: match row.operation {
            Operation::Insert => item::Operation::Insert,
            Operation::Update => item::Operation::Update,
            Operation::Delete => item::Operation::Delete,
        },
        content: content_as_utf8(&row.content)?.to_owned(),
        attributes: Attributes::from(&*row.attributes),
        at_ms: row.at_ms,
        user: row.user.to_string(),
        ip: row.ip.to_string(),
    })
}

fn to_config_item(detail: &EntryWithAuthor, history: Vec<ConfigHistoryEntry>) -> Config {
    let entry = &detail.entry;
    Config {
        reported: migration::item::ReportedAttributes::All,
        name: to_config_name(&entry.key),
        content: entry.text().into_owned(),
        attributes: Attributes::from(&*entry.attributes),
        history,
        has_no_beta: false,
        cleared: Vec::new(),
        source_namespace: None,
    }
}

fn to_gray_version(gray: &GrayVersion) -> GrayVersionItem {
    GrayVersionItem {
        gray_name: gray.name.to_string(),
        rule: Rule {
            kind: gray.rule.kind.as_str().to_owned(),
            version: gray.rule.version.to_string(),
            expression: gray.rule.expression.to_string(),
            priority: gray.rule.priority,
        },
        config: Config {
            name: to_config_name(&gray.key),
            content: String::from_utf8_lossy(&gray.content).into_owned(),
            attributes: Attributes::from(&*gray.attributes),
            ..Config::default()
        },
    }
}

fn to_access_item(change: DirectoryChange) -> Option<Item> {
    Some(match change {
        DirectoryChange::User(name, Some(user)) => Item::User(User {
            user: name.to_string(),
            password: user.password.expose().to_owned(),
        }),
        DirectoryChange::Binding { role, user, .. } => Item::Role(Role {
            role: role.to_string(),
            user: user.to_string(),
        }),
        DirectoryChange::Permission {
            role,
            resource,
            actions,
            ..
        } => Item::Permission(Permission {
            role: role.to_string(),
            resource: resource.to_string(),
            action: actions.as_str().to_owned(),
        }),
        _ => return None,
    })
}

fn to_config_name(key: &ConfigKey) -> ItemName {
    ItemName::new(key.public_namespace(), key.group(), key.data_id())
}

fn content_as_utf8(content: &[u8]) -> Result<&str> {
    std::str::from_utf8(content)
        .map_err(|error| SourceError::Unreadable(format!("corrupted content: {error}")))
}

fn to_source_error(error: BackupError) -> SourceError {
    SourceError::Unreadable(error.to_string())
}
