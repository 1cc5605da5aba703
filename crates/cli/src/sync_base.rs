//! Reads and writes the server's sync base (the MD5 of each item at the last sync with another registry), for import
//! and export.

use std::collections::{BTreeMap, BTreeSet};

use http::Method;

use crate::Failure;
use client::{Client, ClientError};
use domain::follow::{BaseMd5s, RegistryId, SyncBaseEntry, SyncKey, matching_registries};
use domain::model::{ConfigKey, Md5};
use engine::terminal::print_error;
use migration::sync_base::{Drift, Row, SYNC_BASE_ROUTE};

/// Maximum number of entries per request.
const ENTRIES_PER_REQUEST_MAX: usize = 1_000;

/// Returns all entries; `None` if the server stores no sync base, or if the user may not read it.
pub(crate) async fn read(own: &mut Client) -> Result<Option<Vec<SyncBaseEntry>>, Failure> {
    let rows = match own.request_extension(Method::GET, SYNC_BASE_ROUTE, &[]).await {
        Ok(rows) => rows,
        Err(ClientError::NotAllowed(_) | ClientError::NotFound(_)) => return Ok(None),
        Err(error) if error.is_unsupported() => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let invalid = |why: &dyn std::fmt::Display| {
        Failure::NotDone(format!("the server sent an invalid sync base: {why}"))
    };
    let rows: Vec<Row> = serde_json::from_value(rows).map_err(|error| invalid(&error))?;
    let entries = rows.iter().map(|row| row.parse().map_err(|why| invalid(&why)));
    let entries: Vec<_> = entries.collect::<Result<_, _>>()?;
    Ok(Some(entries.into_iter().filter_map(|(_, entry)| entry).collect()))
}

/// The sync base (the MD5 of each item at the last sync) for the target registry of an export.
#[derive(Debug, Default)]
pub(crate) struct ExportBase {
    registry: RegistryId,
    /// Last synced MD5s, which the export uses to detect which side has changed.
    entries: BTreeMap<SyncKey, BaseMd5s>,
    /// Keys whose sync base belongs to another registry. An export to a second registry must not overwrite them.
    foreign: BTreeSet<SyncKey>,
    /// Pending updates; `None` removes the entry.
    updates: BTreeMap<SyncKey, Option<BaseMd5s>>,
    /// Whether the server can store a sync base.
    is_stored: bool,
    /// Whether the sync base has several configs and the remote registry has none of them. The registry may have lost
    /// its data.
    pub(crate) is_emptied: bool,
}

impl ExportBase {
    /// Reads the sync base, and selects the entries that belong to the registry at `address`. With `is_ignored`, the
    /// export replaces them without using them.
    pub(crate) async fn open(
        own: &mut Client,
        other: &mut Client,
        address: &str,
        is_ignored: bool,
    ) -> Result<ExportBase, Failure> {
        let stored = read(own).await?;
        let mut base = ExportBase {
            registry: RegistryId::from_address(address),
            is_stored: stored.is_some(),
            ..ExportBase::default()
        };
        let stored = stored.unwrap_or_default();
        let there = remote_md5s(other, &stored).await?;
        let matching = matching_registries(&stored, &[base.registry], |key| *there.get(key)?);
        for entry in stored {
            match matching.contains(&entry.registry) {
                true if is_ignored => {}
                true => drop(base.entries.insert(entry.about, entry.agreed)),
                false => drop(base.foreign.insert(entry.about)),
            }
        }
        let configs = base.entries.keys().filter_map(|about| match about {
            SyncKey::Config(key) => Some(there.contains_key(key)),
            _ => None,
        });
        let present: Vec<bool> = configs.collect();
        base.is_emptied = present.len() > 1 && !present.contains(&true);
        Ok(base)
    }

    /// Whether a sync base exists, so that the export can tell which side has changed.
    pub(crate) fn exists(&self) -> bool {
        !self.entries.is_empty()
    }

    /// Returns the local and remote MD5s from the last time that both sides were in sync.
    pub(crate) fn last_synced_md5s(&self, about: &SyncKey) -> Option<(Md5, Md5)> {
        self.entries.get(about).map(|agreed| (agreed.ours, agreed.theirs))
    }

    /// Compares the MD5s of an item with its last synced MD5s. If there is a sync base but no entry, both
    /// sides have created the item since the last sync, or it changed before its entry was stored. A
    /// difference is then a conflict.
    pub(crate) fn drift(&self, entry: Option<(Md5, Md5)>, ours: Md5, theirs: Option<Md5>) -> Drift {
        match entry {
            None if self.exists() && theirs.is_some_and(|theirs| theirs != ours) => Drift::Conflict,
            _ => Drift::from_md5s(ours, theirs, entry),
        }
    }

    /// Records that both sides now have this MD5, or that neither has the item.
    pub(crate) fn update(&mut self, about: SyncKey, md5: Option<Md5>) {
        if !self.foreign.contains(&about) {
            self.updates.insert(about, md5.map(BaseMd5s::with_same_md5));
        }
    }

    /// Removes the entries for items that neither side has.
    pub(crate) fn retain(&mut self, exists: impl Fn(&SyncKey) -> bool) {
        let gone = self.entries.keys().filter(|about| !exists(about));
        self.updates.extend(gone.map(|about| (about.clone(), None)));
    }

    /// Stores the updates. The other entries are reassigned to the registry ID of this address, so that all entries
    /// share one ID.
    pub(crate) async fn store(&self, own: &mut Client) {
        let unchanged = self
            .entries
            .iter()
            .filter(|(about, _)| !self.updates.contains_key(about));
        let all = unchanged.map(|(about, agreed)| (about, Some(*agreed)));
        let all = all.chain(self.updates.iter().map(|(about, agreed)| (about, *agreed)));
        let rows: Vec<_> = all
            .map(|(about, agreed)| Row::new(about, agreed, self.registry))
            .collect();
        for batch in rows.chunks(ENTRIES_PER_REQUEST_MAX).filter(|_| self.is_stored) {
            if let Err(error) = own
                .post_extension_json(SYNC_BASE_ROUTE, &[], serde_json::json!(batch).to_string())
                .await
            {
                print_error(format!(
                    "warning: cannot update the sync base (the record of what was synced), so a later export may \
                     report conflicts: {error}"
                ));
                return;
            }
        }
    }
}

/// Returns the MD5s of the remote configs in the namespaces of a sync base.
async fn remote_md5s(
    other: &mut Client,
    base: &[SyncBaseEntry],
) -> Result<BTreeMap<ConfigKey, Option<Md5>>, Failure> {
    let namespaces: BTreeSet<_> = base.iter().map(|entry| entry.about.namespace_id()).collect();
    let mut md5s = BTreeMap::new();
    for id in namespaces {
        let listed = match other.configs(id.as_public_str(), "", "").await {
            // Nacos rejects every request for certain namespace IDs.
            Err(ClientError::Refused(_)) => continue,
            listed => listed?,
        };
        md5s.extend(listed.iter().map(|it| {
            (
                ConfigKey::new(&id, &it.group, &it.data_id),
                Md5::from_hex(it.md5()),
            )
        }));
    }
    Ok(md5s)
}
