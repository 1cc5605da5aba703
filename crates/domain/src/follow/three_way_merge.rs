//! Decides which side of an item to write. Import, export and the sync all use [`decide`].
//!
//! Timestamps are never compared, because the clocks of two registries differ. Each field is compared with its base.

use super::fingerprint::{DIVERGED, EMPTY_DIGEST, NO_CONTENT_MD5, UNCERTAIN, digest};
use super::{Field, Fingerprint, ItemBase, KnownBases, Sides, SyncSide, Synced};
use crate::injected_bugs::{self, ServerBug};

/// Reason reported for an item of a read-only namespace that exists only locally.
pub const LOCAL_ONLY_REASON: &str = "this config or instance exists only in the local cluster; it is kept, but cannot \
    be changed while the namespace is a read-only copy";

/// How long an unconfirmed remote write may still become visible, in milliseconds: the request timeout of the sync,
/// plus the delay of instance lists.
pub const IN_FLIGHT_MS: u64 = 12_000;

/// A value of [`ItemBase::synced_at`] that is older than any sync.
const NEVER_SYNCED: u64 = 1;

/// How an item is merged.
#[derive(Clone, Copy, Debug)]
pub struct MergeRules {
    /// The side that wins if both have changed a field.
    pub winner: SyncSide,
    /// Whether the merge is part of an import or export, a live migration, or replication.
    pub mode: MergeMode,
    /// The current Unix time in milliseconds.
    pub now_ms: i64,
}

/// The kind of command that merges an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MergeMode {
    /// An import or export. The source wins conflicts.
    OneWay,
    /// A live migration.
    TwoWay,
    /// A read-only replica, which reverts local changes.
    Replica,
}

/// A write to one side.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ItemWrite {
    /// Copy the item.
    Create,
    /// Copy these fields.
    Update(Vec<Field>),
    /// Delete the item.
    Delete,
}

/// Why a difference is not resolved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hold {
    /// A remote write may still be in flight.
    InFlight,
    /// It cannot be known which side has changed the item.
    Undecided,
    /// It cannot be known which side has changed some attributes. The other fields are synced.
    UndecidedFields,
    /// The item was created or changed on a read-only replica, and the remote registry does not have it.
    LocalOnly,
}

/// The result of comparing one item.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decision {
    /// The write that each side needs.
    pub writes: Sides<Option<ItemWrite>>,
    /// Whether the write to a side discards a change made there.
    pub conflicts: Sides<bool>,
    /// Why a difference remains after the writes; `None` if none remains.
    pub hold: Option<Hold>,
    /// The base, updated with what both sides have in common before the writes.
    pub base: ItemBase,
}

type Versions<'a> = Sides<Option<&'a Fingerprint>>;

/// Compares the two versions of an item with its bases. A side of `current` may be `None` only if the item is known to
/// be missing there, never because a read failed.
pub fn decide(current: Versions<'_>, bases: &KnownBases, rules: MergeRules) -> Decision {
    let base = match &bases.own.pending {
        Some(pending) if pending.is_visible(current.remote) => &bases.own.with_synced(pending.after.clone()),
        _ => &bases.own,
    };
    let decision_on_hold = |hold| Decision {
        hold: Some(hold),
        base: base.clone(),
        ..Decision::default()
    };
    let mut decision = merge(current, base, rules);
    if let Some(pending) = &base.pending {
        let is_in_flight = rules.now_ms.abs_diff(pending.at_ms) < IN_FLIGHT_MS;
        if is_in_flight {
            return decision_on_hold(Hold::InFlight);
        }
        // The pending write either failed, or was applied and then overwritten. Merge under both assumptions, and act
        // only if they lead to the same writes.
        let decision_if_applied = merge(current, &base.with_synced(pending.after.clone()), rules);
        // A remote instance can also differ because an old operator override hides the written values.
        let is_ambiguous = decision.writes.local.is_some()
            && (decision.writes.remote.is_some() || current.remote.is_some_and(Fingerprint::is_instance));
        if decision_if_applied.writes != decision.writes || is_ambiguous {
            decision = decision_on_hold(Hold::Undecided);
        } else if decision.writes != Sides::default() {
            decision.conflicts.local |= decision_if_applied.conflicts.local;
            decision.conflicts.remote |= decision_if_applied.conflicts.remote;
            decision.base.pending.clone_from(&base.pending);
        }
    }
    let may_be_synced_already = bases
        .resembling
        .iter()
        .any(|other| explains_remote_change(other, base, current));
    let is_changed_after_finish = bases.is_finished && depends_on_remote_change(&decision, base, rules.mode);
    if may_be_synced_already || is_changed_after_finish || (base.is_distrusted && !decision.is_in_sync()) {
        decision = decision_on_hold(Hold::Undecided);
    }
    // The item stays undecided when the next sync starts, which trusts later changes again.
    decision.base.is_distrusted |= is_changed_after_finish;
    if may_be_synced_already {
        // A first record would get its own log index, and the next comparison would ignore the other base as older.
        decision.base.synced_at = base.synced_at.max(NEVER_SYNCED);
    }
    let is_undecided = matches!(decision.hold, Some(Hold::Undecided | Hold::UndecidedFields));
    decision.base.undecided = is_undecided.then(|| current.map(|fingerprint| fingerprint.cloned()));
    decision
}

/// Whether a decision takes or discards a remote change that no user has decided about.
fn depends_on_remote_change(decision: &Decision, base: &ItemBase, mode: MergeMode) -> bool {
    if base.is_chosen {
        return false;
    }
    match (mode, &decision.writes.local) {
        // An import is the request to copy what is new, and that replaces nothing.
        (MergeMode::OneWay, Some(ItemWrite::Create)) => decision.conflicts.local,
        (_, Some(_)) => true,
        // The policy of an export says whether it overwrites a conflict.
        (MergeMode::OneWay, None) => false,
        (_, None) => {
            let undoes_deletion = decision.writes.remote == Some(ItemWrite::Create) && base.synced.is_some();
            decision.conflicts.remote || undoes_deletion
        }
    }
}

/// Whether an apparent remote change may have been synced already, through another address of the same registry.
fn explains_remote_change(other: &ItemBase, own: &ItemBase, current: Versions<'_>) -> bool {
    let pending = other.pending.as_ref().map(|write| (&write.after, other.revision));
    let entries = pending.into_iter().chain([(&other.synced, other.synced_at)]);
    let is_just_synced = own.synced_at == 0 && own.revision > 0;
    entries
        .filter(|(_, log_index)| *log_index > own.synced_at && !is_just_synced)
        .any(|(synced, _)| match (synced, current.remote) {
            (None, None) => own.synced.is_some() && current.local.is_some(),
            (Some(synced), Some(remote)) => {
                let changed = remote.differences(
                    own.synced
                        .as_ref()
                        .map_or(&empty_base(remote), |versions| &versions.remote),
                );
                let differs = |field: &Field| {
                    current
                        .local
                        .is_none_or(|local| local.get(*field) != remote.get(*field))
                };
                changed
                    .into_iter()
                    .filter(differs)
                    .any(|field| synced.remote.get(field) == remote.get(field))
            }
            _ => false,
        })
}

/// The base of an item that both sides have created: every field was empty.
fn empty_base(template: &Fingerprint) -> Fingerprint {
    Fingerprint {
        md5: NO_CONTENT_MD5,
        fields: template
            .fields
            .keys()
            .map(|field| (*field, EMPTY_DIGEST))
            .collect(),
    }
}

fn merge(current: Versions<'_>, base: &ItemBase, rules: MergeRules) -> Decision {
    match (current.local, current.remote) {
        (None, None) => Decision {
            base: base.with_synced(None),
            ..Decision::default()
        },
        (Some(local), Some(remote)) => merge_fields(Sides { local, remote }, base, rules),
        (Some(local), None) => merge_one_sided_item(SyncSide::Local, local, base, rules),
        (None, Some(remote)) => merge_one_sided_item(SyncSide::Remote, remote, base, rules),
    }
}

/// Decides whether to copy or delete an item that only `side` has. A change wins over a deletion, because a deletion is
/// easy to repeat.
fn merge_one_sided_item(
    side: SyncSide,
    fingerprint: &Fingerprint,
    base: &ItemBase,
    rules: MergeRules,
) -> Decision {
    let last_synced = base.synced.as_ref().map(|synced| &synced[side]);
    let is_changed = last_synced.is_none_or(|synced| {
        if synced.fields.is_empty() {
            synced.md5 != fingerprint.md5
        } else {
            !synced.differences(fingerprint).is_empty()
        }
    });
    let is_uncertain =
        last_synced.is_some_and(|synced| synced.fields.values().any(|digest| *digest == UNCERTAIN));
    let mut decision = Decision {
        base: base.clone(),
        ..Decision::default()
    };
    decision.base.is_copied &= side == SyncSide::Local;
    match (rules.mode, side) {
        (MergeMode::Replica, SyncSide::Remote) => decision.writes.local = Some(ItemWrite::Create),
        (MergeMode::Replica, SyncSide::Local) if is_changed => decision.hold = Some(Hold::LocalOnly),
        _ if is_uncertain => decision.hold = Some(Hold::Undecided),
        _ if is_changed => {
            decision.writes[side.other()] = Some(ItemWrite::Create);
            decision.conflicts[side.other()] = last_synced.is_some();
        }
        (_, SyncSide::Local) if base.is_registered => decision.writes.remote = Some(ItemWrite::Create),
        _ => decision.writes[side] = Some(ItemWrite::Delete),
    }
    decision
}

fn merge_fields(current: Sides<&Fingerprint>, base: &ItemBase, rules: MergeRules) -> Decision {
    let last_synced = base_fields(current, &base.synced, rules.mode);
    let mut decision = Decision::default();
    let mut common = current.map(|fingerprint| (*fingerprint).clone());
    let mut fields = Sides::<Vec<Field>>::default();
    let mut content_target = None;
    for field in current.local.differences(current.remote) {
        common.local.copy_field(field, &last_synced.local);
        common.remote.copy_field(field, &last_synced.remote);
        let is_changed = |side: SyncSide| {
            let base_digest = last_synced[side]
                .get(field)
                .filter(|digest| *digest != u128::from(UNCERTAIN));
            base_digest.map(|digest| current[side].get(field) != Some(digest))
        };
        let (target, is_conflict) = match is_changed(SyncSide::Local).zip(is_changed(SyncSide::Remote)) {
            // A data key decrypts only its own ciphertext, so it is copied in the same direction as the content.
            _ if field == Field::DATA_KEY && current.local.md5 != current.remote.md5 => {
                (content_target, false)
            }
            _ if field == Field::TYPE && injected_bugs::is_enabled(ServerBug::AttributesUnsynced) => {
                (content_target.or(Some(rules.winner.other())), false)
            }
            Some((false, false)) => (None, false),
            changed if rules.mode == MergeMode::Replica => (
                Some(SyncSide::Local),
                field == Field::CONTENT && matches!(changed, Some((true, _))),
            ),
            Some((true, false)) => (Some(SyncSide::Remote), false),
            Some((false, true)) => (Some(SyncSide::Local), false),
            // An instance that either side has taken offline stays offline.
            Some(_) if field == Field::ENABLED && rules.mode == MergeMode::TwoWay => {
                let is_local_online = current.local.get(field) == Some(digest("true").into());
                (
                    Some(if is_local_online {
                        SyncSide::Local
                    } else {
                        SyncSide::Remote
                    }),
                    true,
                )
            }
            Some(_) => (Some(rules.winner.other()), true),
            None => {
                decision.hold = Some(Hold::UndecidedFields);
                (None, false)
            }
        };
        if let Some(target) = target {
            content_target = content_target.or((field == Field::CONTENT).then_some(target));
            fields[target].push(field);
            decision.conflicts[target] |= is_conflict;
        }
    }
    decision.writes = fields.map(|fields| (!fields.is_empty()).then(|| ItemWrite::Update(fields.clone())));
    let has_writes = decision.writes != Sides::default();
    if has_writes && current.local.is_instance() {
        common.local.md5 = last_synced.local.md5;
        common.remote.md5 = last_synced.remote.md5;
    }
    decision.base = ItemBase {
        is_chosen: base.is_chosen && has_writes,
        is_copied: base.is_copied && has_writes,
        ..base.with_synced(Some(common))
    };
    decision
}

/// Returns the fingerprints against which each side's fields are compared, even if the item has no complete base.
fn base_fields(current: Sides<&Fingerprint>, synced: &Synced, mode: MergeMode) -> Sides<Fingerprint> {
    match synced {
        Some(synced) if !current.local.is_instance() || synced.local.is_instance() => synced.clone(),
        // A base from 0.5 has only one MD5 per instance. A side that still has this MD5 is unchanged, so its fields
        // serve as the base.
        Some(synced) if synced.local.md5 == current.local.md5 => Sides::both(current.local.clone()),
        Some(synced) if synced.remote.md5 == current.remote.md5 => Sides::both(current.remote.clone()),
        // An import or export that overwrites an item without a base replaces it entirely.
        None if mode == MergeMode::OneWay => {
            let fields = current.local.fields.keys().chain(current.remote.fields.keys());
            Sides::both(Fingerprint {
                md5: NO_CONTENT_MD5,
                fields: fields.map(|field| (*field, DIVERGED)).collect(),
            })
        }
        _ => current.map(|fingerprint| empty_base(fingerprint)),
    }
}

impl Decision {
    /// Whether neither side needs a write and no difference is on hold.
    pub fn is_in_sync(&self) -> bool {
        self.writes == Sides::default() && self.hold.is_none()
    }

    /// Whether the local side is missing a change that the remote side has, or may have, made.
    pub fn is_local_outdated(&self) -> bool {
        self.writes.local.is_some() || self.hold.is_some()
    }

    /// The base after the write to `target`, which replaces the version `old`. `after` has the resulting versions.
    pub fn base_after(&self, target: SyncSide, old: Option<&Fingerprint>, after: Versions<'_>) -> ItemBase {
        let mut synced = after.local.zip(after.remote).map(|(local, remote)| Sides {
            local: local.clone(),
            remote: remote.clone(),
        });
        let is_partial = self.hold.is_some() || self.writes[target.other()].is_some();
        if let (true, Some(ItemWrite::Update(fields)), Some(mut common), Some(new)) = (
            is_partial,
            &self.writes[target],
            self.base.synced.clone(),
            &synced,
        ) {
            for field in fields {
                common.local.copy_field(*field, &new.local);
                common.remote.copy_field(*field, &new.remote);
            }
            synced = Some(common);
        }
        let mut base = self.base.with_synced(synced);
        if target == SyncSide::Remote {
            base.is_registered = false;
        }
        if self.conflicts[target] {
            base.conflict = old
                .or(self.base.synced.as_ref().map(|versions| &versions.local))
                .or(after.local)
                .map(|version| version.md5);
        }
        base.undecided = self.hold.map(|_| after.map(|fingerprint| fingerprint.cloned()));
        base
    }
}

#[cfg(test)]
mod tests;
