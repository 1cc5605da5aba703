//! Finds the secret rotations in the config history, and plans their undo. A later rotation does not block the undo of
//! a content change, and vice versa.

use std::collections::{BTreeMap, BTreeSet};

use super::{Configs, UndoEffect, UndoItem};
use crate::access::secret_permissions::SecretAccess;
use crate::base::caller::Caller;
use domain::access::{Action, Resource};
use domain::config::{ConfigHistoryRow, Operation, Rotation};
use domain::model::{Md5, SecretPins};
use domain::secret::SecretId;
use engine::error::Result;

/// How the releases being undone changed the pinned version of one secret.
pub(super) struct SecretVersionChange {
    old_version: u64,
    new_version: u64,
    at_ms: i64,
    release: u64,
}

pub(super) type RotatedSecrets = BTreeMap<SecretId, SecretVersionChange>;

/// Returns the secrets that a history row rotated: their pins changed, but the content did not. `after` is the content
/// MD5 and the pins after the row's change.
pub(super) fn secrets_rotated_by(row: &ConfigHistoryRow, after: Option<(Md5, SecretPins)>) -> RotatedSecrets {
    let after = after.filter(|(md5, _)| row.operation == Operation::Update && *md5 == row.md5);
    let version_changes = row
        .attributes
        .secret_versions
        .iter()
        .filter_map(|(name, old_version)| {
            let new_version = after
                .as_ref()?
                .1
                .get(name)
                .filter(|new_version| *new_version != old_version)?;
            Some((
                SecretId::new(&row.key.namespace_id(), name),
                SecretVersionChange {
                    old_version,
                    new_version,
                    at_ms: row.at_ms,
                    release: row.release,
                },
            ))
        });
    version_changes.collect()
}

/// Adds the rotations of one history row to `rotated_secrets`. Consecutive rotations of a secret are combined, so that
/// they are undone together.
pub(super) fn merge(rotated_secrets: &mut RotatedSecrets, row_rotations: RotatedSecrets) {
    for (id, row_change) in row_rotations {
        match rotated_secrets.get_mut(&id) {
            None => drop(rotated_secrets.insert(id, row_change)),
            Some(existing)
                if row_change.new_version == existing.old_version
                    && row_change.release < existing.release =>
            {
                (existing.old_version, existing.release) = (row_change.old_version, row_change.release)
            }
            Some(existing)
                if row_change.old_version == existing.new_version
                    && row_change.release > existing.release =>
            {
                existing.new_version = row_change.new_version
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
    /// Returns the rotations that restore the previous version of each secret. Adds the affected configs that the
    /// caller may read to `items`.
    pub(super) fn plan_rotation_undo(
        &self,
        caller: &Caller,
        rotated_secrets: RotatedSecrets,
        items: &mut Vec<UndoItem>,
    ) -> Result<Vec<Rotation>> {
        let secrets = self.state.secrets();
        let mut rotations = Vec::new();
        for (
            id,
            SecretVersionChange {
                old_version,
                new_version,
                at_ms,
                ..
            },
        ) in rotated_secrets
        {
            SecretAccess(&self.releases.access).check_write_permission(caller, &id)?;
            let rotation = Rotation::new(&id, old_version, Some(new_version), self.settings.history_max);
            let Some(secret) = secrets.get(&id).filter(|secret| secret.released != old_version) else {
                continue;
            };
            // Also compare the creation time, because a secret that was deleted and recreated reuses its version
            // numbers.
            let is_revertible = secret.released == new_version
                && secret
                    .version(old_version)
                    .is_none_or(|version| version.created_ms <= at_ms);
            let new_item = |group_name, data_id, gray_name| UndoItem {
                namespace_id: rotation.namespace_id.clone(),
                group_name,
                data_id,
                gray_name,
                is_resource: false,
                action: if is_revertible {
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
            rotations.extend(is_revertible.then_some(rotation));
        }
        Ok(rotations)
    }
}
