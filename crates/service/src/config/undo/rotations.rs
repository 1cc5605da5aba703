//! Finds the secret rotations in the config history, and plans their undo. A later rotation does not block the undo of
//! a content change, and vice versa.

use std::collections::{BTreeMap, BTreeSet};

use super::{Configs, UndoEffect, UndoItem};
use crate::access::secrets::SecretAccess;
use crate::base::caller::Caller;
use domain::access::{Action, Resource};
use domain::config::{ConfigHistoryRow, Operation, Rotation};
use domain::model::{Md5, SecretPins};
use domain::secret::SecretId;
use engine::error::Result;

/// The version change of a secret in the releases to undo.
pub(super) struct SecretVersionChange {
    from: u64,
    to: u64,
    at_ms: i64,
    release: u64,
}

pub(super) type RotatedSecrets = BTreeMap<SecretId, SecretVersionChange>;

/// Returns the secrets that a history row rotated: their pins changed, but the content did not. `after` is the content
/// MD5 and the pins after the row's change.
pub(super) fn secrets_rotated_by(row: &ConfigHistoryRow, after: Option<(Md5, SecretPins)>) -> RotatedSecrets {
    let after = after.filter(|(md5, _)| row.operation == Operation::Update && *md5 == row.md5);
    let changed = row.attributes.secret_versions.iter().filter_map(|(name, from)| {
        let to = after.as_ref()?.1.get(name).filter(|to| *to != from)?;
        Some((
            SecretId::new(&row.key.namespace_id(), name),
            SecretVersionChange {
                from,
                to,
                at_ms: row.at_ms,
                release: row.release,
            },
        ))
    });
    changed.collect()
}

/// Adds the rotations of a row. Consecutive rotations of a secret are undone as one.
pub(super) fn merge(rotated_secrets: &mut RotatedSecrets, row_rotations: RotatedSecrets) {
    for (id, new) in row_rotations {
        match rotated_secrets.get_mut(&id) {
            None => drop(rotated_secrets.insert(id, new)),
            Some(existing) if new.to == existing.from && new.release < existing.release => {
                (existing.from, existing.release) = (new.from, new.release)
            }
            Some(existing) if new.from == existing.to && new.release > existing.release => {
                existing.to = new.to
            }
            Some(_) => {}
        }
    }
}

fn item_key(item: &UndoItem) -> [&str; 4] {
    [
        &item.namespace_id,
        &item.group_name,
        &item.data_id,
        &item.gray_name,
    ]
}

impl Configs {
    /// The rotations that restore the previous values. Adds the configs that the caller may read to `items`.
    pub(super) fn plan_rotation_undo(
        &self,
        caller: &Caller,
        rotated_secrets: RotatedSecrets,
        items: &mut Vec<UndoItem>,
    ) -> Result<Vec<Rotation>> {
        let secrets = self.state.secrets();
        let mut rotations = Vec::new();
        for (id, SecretVersionChange { from, to, at_ms, .. }) in rotated_secrets {
            SecretAccess(&self.releases.access).check_write_permission(caller, &id)?;
            let rotation = Rotation::new(&id, from, Some(to), self.settings.history_max);
            let Some(secret) = secrets.get(&id).filter(|secret| secret.released != from) else {
                continue;
            };
            // A secret that was deleted and created again reuses the version numbers.
            let is_current = secret.released == to
                && secret
                    .version(from)
                    .is_none_or(|version| version.created_ms <= at_ms);
            let new_item = |group_name, data_id, gray_name| UndoItem {
                namespace_id: rotation.namespace_id.clone(),
                group_name,
                data_id,
                gray_name,
                is_resource: false,
                action: if is_current {
                    UndoEffect::Change
                } else {
                    UndoEffect::Keep
                },
            };
            let mut config_changes = self.state.rotation_changes(&rotation);
            config_changes.retain(|change| {
                self.releases
                    .check_permission(caller, Resource::config(&change.key()), Action::Read)
                    .is_ok()
            });
            let mut config_items = Vec::from_iter(
                config_changes
                    .into_iter()
                    .map(|change| new_item(change.group_name, change.data_id, change.gray_name)),
            );
            // List the secret itself if the caller may read none of its configs, or if one is already listed for
            // another change.
            let readable_count = config_items.len();
            let listed_keys = BTreeSet::from_iter(items.iter().map(item_key));
            config_items.retain(|config_item| !listed_keys.contains(&item_key(config_item)));
            items.extend(
                (config_items.len() < readable_count.max(1))
                    .then(|| new_item("secret".to_owned(), id.name, String::new())),
            );
            items.extend(config_items);
            rotations.extend(is_current.then_some(rotation));
        }
        Ok(rotations)
    }
}
