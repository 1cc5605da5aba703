//! Selects the configs or persistent instances that need syncing, and holds back mass deletions.
//!
//! A list of the remote registry can be outdated, so it only selects items. Each is read again before it is written.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use parking_lot::Mutex;

use super::item_sync::{AllowedWrites, ItemToSync, SyncAttempt, keep_config};
use crate::follow::error::Result;
use crate::follow::loops::worker::SyncWorker;
use crate::follow::pool::RemoteClientPool;
use crate::follow::{SyncKey, SyncSide};
use client::Product;
use domain::follow::ItemBase;
use domain::follow::report::PendingRemovals;
use domain::follow::{
    Decision, Fingerprint, ItemWrite, KnownBases, RemovalEffect, RemovalGuard, Sides, decide,
};

/// An item as the lists of both sides show it.
pub(in crate::follow) struct ListedItem {
    pub(in crate::follow) key: SyncKey,
    pub(in crate::follow) bases: KnownBases,
    pub(in crate::follow) fingerprints: Sides<Option<Fingerprint>>,
    /// Determines whether a deletion of the item is copied immediately, delayed or held.
    pub(in crate::follow) effect: RemovalEffect,
    /// Whether the config has a gray version that was created or changed locally. Only set if the remote list does not
    /// contain the config.
    pub(in crate::follow) has_own_gray_version: bool,
}

/// The sync progress of either configs or persistent instances.
#[derive(Debug, Default)]
pub(in crate::follow) struct SyncBacklog {
    /// The items that are equal on both sides.
    pub(in crate::follow) equal: HashSet<SyncKey>,
    /// The items to compare again, even if no list changes.
    pub(in crate::follow) unfinished: BTreeSet<SyncKey>,
    /// The items to read individually even if the lists show no change, for example to compare config attributes, which
    /// lists omit.
    pub(in crate::follow) unverified: BTreeSet<SyncKey>,
    /// The deletions that are held back, by the side that they would apply to.
    removals: Sides<RemovalGuard<SyncKey>>,
    /// The numbers of delayed and held deletions, for the report.
    pub(in crate::follow) removal_counts: PendingRemovals,
}

impl SyncBacklog {
    /// The delayed and held deletions. Every comparison must include them, because the mass-deletion thresholds apply
    /// to their total.
    pub(in crate::follow) fn removals(&self) -> impl Iterator<Item = &SyncKey> {
        self.removals
            .local
            .pending_removals()
            .chain(self.removals.remote.pending_removals())
    }
}

impl ListedItem {
    /// Whether neither side has changed the item since its base was stored, and the base needs no update.
    pub(in crate::follow) fn is_unchanged(&self) -> bool {
        let base = &self.bases.own;
        let matches = |versions: Sides<Option<&Fingerprint>>| {
            [SyncSide::Local, SyncSide::Remote].into_iter().all(|side| {
                match (&self.fingerprints[side], versions[side]) {
                    (Some(current), Some(known)) => {
                        current.md5 == known.md5 && current.differences(known).is_empty()
                    }
                    (current, known) => current.is_none() && known.is_none(),
                }
            })
        };
        match (&base.undecided, &base.synced) {
            (Some(versions), _) => matches(versions.map(Option::as_ref)),
            _ if base.pending.is_some()
                || base.is_copied
                || base.is_distrusted
                || base.held_deletion.is_some() =>
            {
                false
            }
            (None, synced) => matches(synced.as_ref().map(|synced| synced.map(Some)).unwrap_or_default()),
        }
    }
}

impl SyncWorker {
    pub(in crate::follow) fn listed_item(
        &self,
        key: SyncKey,
        bases: KnownBases,
        remote: Option<Fingerprint>,
    ) -> ListedItem {
        ListedItem {
            fingerprints: Sides {
                local: self.dependencies.local_fingerprint(&key),
                remote,
            },
            key,
            bases,
            effect: RemovalEffect::LeavesOthers,
            has_own_gray_version: false,
        }
    }

    /// The writes that would be needed if the lists were current.
    pub(in crate::follow) fn predict_decision(&self, item: &ListedItem) -> Decision {
        let mut decision = decide(
            item.fingerprints.map(Option::as_ref),
            &item.bases,
            self.merge_rules(&item.key, &item.bases),
        );
        if item.has_own_gray_version {
            keep_config(&mut decision);
        }
        decision
    }

    /// Syncs the listed items that have changed, and returns the remote versions that were read or written.
    /// `confirmed_removals` is set only after a full listing, to the number of deletions that an operator has
    /// confirmed.
    pub(in crate::follow) async fn sync_listed(
        &self,
        pool: &mut RemoteClientPool,
        backlog: &mut SyncBacklog,
        listed: Vec<ListedItem>,
        confirmed_removals: Option<u64>,
    ) -> Result<Vec<(SyncKey, Option<Fingerprint>)>> {
        if self.is_halted() {
            return Ok(Vec::new());
        }
        let changed = self.select_changed(backlog, listed);
        let md5s: BTreeMap<_, _> = changed
            .iter()
            .map(|item| {
                (
                    item.key.clone(),
                    item.fingerprints
                        .map(|fingerprint| fingerprint.as_ref().map(|version| version.md5)),
                )
            })
            .collect();
        let mut work = self
            .hold_deletions(backlog, changed, confirmed_removals, pool.product)
            .await?;
        backlog.unfinished.extend(work.iter().map(|(key, _)| key.clone()));
        work.retain(|(key, _)| !self.lock_sync_state().is_in_retry_backoff(key, md5s[key]));
        let results = Mutex::new((backlog, Vec::new()));
        let record_result = |key: &SyncKey, result: Result<SyncAttempt>| {
            let (backlog, remote) = &mut *results.lock();
            match result {
                Err(error) => self
                    .lock_sync_state()
                    .record_item_failure(key.clone(), md5s[key], &error),
                Ok(attempt) => {
                    self.lock_sync_state().clear_item_failure(key);
                    if attempt.difference.is_none() {
                        backlog.unfinished.remove(key);
                        backlog.equal.extend(attempt.remote.as_ref().map(|_| key.clone()));
                    } else if !attempt.is_undecided {
                        backlog.unverified.insert(key.clone());
                    }
                    remote.push((key.clone(), attempt.remote));
                }
            }
            if let SyncKey::Config(_) = key {
                self.lock_report().configs = backlog.equal.len() as u64;
            }
        };
        self.sync_items(pool, work, &record_result).await?;
        Ok(results.into_inner().1)
    }

    /// Stops tracking the unfinished items that no longer exist or are no longer synced.
    pub(in crate::follow) fn forget_unlisted(
        &self,
        backlog: &mut SyncBacklog,
        is_listed: impl Fn(&SyncKey) -> bool,
    ) {
        backlog.unverified.retain(&is_listed);
        for key in backlog.unfinished.extract_if(.., |key| !is_listed(key)) {
            self.lock_sync_state().clear_item_failure(&key);
        }
    }

    fn select_changed(&self, backlog: &mut SyncBacklog, mut listed: Vec<ListedItem>) -> Vec<ListedItem> {
        listed.retain(|item| {
            let base = &item.bases.own;
            let is_from_level_5 = base.undecided.is_none()
                && base
                    .synced
                    .as_ref()
                    .is_some_and(|synced| synced.local.fields.is_empty());
            let is_failing = self.lock_sync_state().has_item_failure(&item.key);
            let is_changed = is_failing || !item.is_unchanged();
            // An undecided item is polled, so that a user's choice takes effect promptly.
            if base.undecided.is_some() {
                backlog.unfinished.insert(item.key.clone())
            } else {
                backlog.unfinished.remove(&item.key)
            };
            if !is_changed && base.undecided.is_none() && item.fingerprints.local.is_some() {
                backlog.equal.insert(item.key.clone())
            } else {
                backlog.equal.remove(&item.key)
            };
            backlog.unverified.remove(&item.key) || is_changed || is_from_level_5
        });
        listed
    }

    /// Returns the items to sync now, each with its allowed writes. Delayed and held deletions are recorded in
    /// `backlog` instead.
    async fn hold_deletions(
        &self,
        backlog: &mut SyncBacklog,
        changed: Vec<ListedItem>,
        confirmed_removals: Option<u64>,
        product: Product,
    ) -> Result<Vec<ItemToSync>> {
        let mut work = Vec::new();
        let mut missing = Sides::<Vec<_>>::default();
        let mut deletion_candidates = BTreeMap::new();
        let mut settled_bases = BTreeMap::new();
        let remaining_count = backlog.equal.len()
            + changed
                .iter()
                .filter(|item| item.fingerprints.local.is_some() && item.fingerprints.remote.is_some())
                .count();
        for item in changed {
            let Decision {
                writes,
                base: settled,
                ..
            } = self.predict_decision(&item);
            let base = &item.bases.own;
            let deletion_side = [SyncSide::Local, SyncSide::Remote]
                .into_iter()
                .find(|side| writes[*side] == Some(ItemWrite::Delete));
            let is_new_config = matches!(item.key, SyncKey::Config(_))
                && base.is_tombstone()
                && writes.remote == Some(ItemWrite::Create);
            match deletion_side {
                Some(side) if !base.is_chosen => {
                    let needs_confirmation =
                        base.held_deletion == Some(side) || (base.is_copied && side == SyncSide::Local);
                    let effect = if needs_confirmation && item.effect != RemovalEffect::MayBeRunning {
                        RemovalEffect::Unverified
                    } else {
                        item.effect
                    };
                    missing[side].push((item.key.clone(), effect));
                    settled_bases.insert(item.key.clone(), settled);
                    deletion_candidates.insert(item.key, item.bases);
                }
                None if is_new_config && product == Product::Own => {
                    work.push((item.key, (item.bases, AllowedWrites::CreateRemotely)))
                }
                _ => work.push((item.key, (item.bases, AllowedWrites::Copy(deletion_side)))),
            }
        }
        backlog.removal_counts = PendingRemovals::default();
        let mut newly_held = Vec::new();
        for (side, missing) in [
            (SyncSide::Local, missing.local),
            (SyncSide::Remote, missing.remote),
        ] {
            backlog.removals[side].forget_returned(|key| backlog.equal.contains(key));
            let decision = backlog.removals[side].decide_removals(
                self.now_ms(),
                missing,
                remaining_count,
                confirmed_removals,
            );
            backlog.removal_counts.add(&decision);
            let allowed = decision
                .remove
                .iter()
                .filter_map(|key| deletion_candidates.remove_entry(key));
            work.extend(allowed.map(|(key, bases)| (key, (bases, AllowedWrites::Copy(Some(side))))));
            for (key, bases) in decision
                .needs_confirmation
                .iter()
                .filter_map(|key| deletion_candidates.remove_entry(key))
            {
                // Use the base from the comparison, because the stored base does not reflect a pending write yet.
                let base = settled_bases.remove(&key).unwrap_or_default();
                if bases.own.held_deletion != Some(side) {
                    newly_held.push((
                        key,
                        ItemBase {
                            held_deletion: Some(side),
                            ..base
                        },
                    ));
                }
            }
        }
        self.bases.store(newly_held).await?;
        Ok(work)
    }
}
