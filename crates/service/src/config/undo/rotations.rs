//! Separates rotations from the other rows of the history. Neither blocks the undo of the other.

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
pub(super) struct Rotated {
    from: u64,
    to: u64,
    at_ms: i64,
    release: u64,
}

pub(super) type RotatedSecrets = BTreeMap<SecretId, Rotated>;

/// The secrets whose versions a row has changed, if it has kept the content. `after` describes its result.
pub(super) fn rotated_by(row: &ConfigHistoryRow, after: Option<(Md5, SecretPins)>) -> RotatedSecrets {
    let after = after.filter(|(md5, _)| row.operation == Operation::Update && *md5 == row.md5);
    let changed = row.attributes.secret_versions.iter().filter_map(|(name, from)| {
        let to = after.as_ref()?.1.get(name).filter(|to| *to != from)?;
        Some((
            SecretId::new(&row.key.namespace_id(), name),
            Rotated {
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
pub(super) fn merge(all: &mut RotatedSecrets, more: RotatedSecrets) {
    for (id, new) in more {
        match all.get_mut(&id) {
            None => drop(all.insert(id, new)),
            Some(known) if new.to == known.from && new.release < known.release => {
                (known.from, known.release) = (new.from, new.release)
            }
            Some(known) if new.from == known.to && new.release > known.release => known.to = new.to,
            Some(_) => {}
        }
    }
}

fn target(item: &UndoItem) -> [&str; 4] {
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
        all: RotatedSecrets,
        items: &mut Vec<UndoItem>,
    ) -> Result<Vec<Rotation>> {
        let secrets = self.state.secrets();
        let mut rotations = Vec::new();
        for (id, Rotated { from, to, at_ms, .. }) in all {
            SecretAccess(&self.releases.access).check_write_permission(caller, &id)?;
            let rotation = Rotation::new(&id, from, Some(to), self.settings.history_max);
            let Some(secret) = secrets.get(&id).filter(|it| it.released != from) else {
                continue;
            };
            // A secret that was deleted and created again reuses the version numbers.
            let is_current =
                secret.released == to && secret.version(from).is_none_or(|it| it.created_ms <= at_ms);
            let item = |group_name, data_id, gray_name| UndoItem {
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
            let mut users = self.state.rotation_changes(&rotation);
            users.retain(|it| {
                self.releases
                    .check_permission(caller, Resource::config(&it.key()), Action::Read)
                    .is_ok()
            });
            let mut rows = Vec::from_iter(
                users
                    .into_iter()
                    .map(|it| item(it.group_name, it.data_id, it.gray_name)),
            );
            // The secret itself stands for the versions that are unreadable, or already listed for another change.
            let count = rows.len();
            let listed = BTreeSet::from_iter(items.iter().map(target));
            rows.retain(|it| !listed.contains(&target(it)));
            items.extend(
                (rows.len() < count.max(1)).then(|| item("secret".to_owned(), id.name, String::new())),
            );
            items.extend(rows);
            rotations.extend(is_current.then_some(rotation));
        }
        Ok(rotations)
    }
}
