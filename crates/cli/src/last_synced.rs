//! Reads and writes the server's last-synced state (the MD5 of each item at the last sync with another registry), for
//! import and export.

use std::collections::{BTreeMap, BTreeSet};

use http::Method;

use crate::Failure;
use client::{Client, ClientError};
use domain::follow::{LastSyncedEntry, LastSyncedMd5Pair, RegistryId, SyncKey, matching_registries};
use domain::model::{ConfigKey, Md5};
use engine::terminal::print_error;
use migration::last_synced::{Drift, LAST_SYNCED_API_PATH, LastSyncedJson};

/// Maximum number of entries per request.
const ENTRIES_PER_REQUEST_MAX: usize = 1_000;

/// Returns the last-synced MD5s of all items; `None` if the server stores none, or if the user may not read them.
pub(crate) async fn read(own: &mut Client) -> Result<Option<Vec<LastSyncedEntry>>, Failure> {
    let rows = match own
        .request_extension(Method::GET, LAST_SYNCED_API_PATH, &[])
        .await
    {
        Ok(rows) => rows,
        Err(ClientError::NotAllowed(_) | ClientError::NotFound(_)) => return Ok(None),
        Err(error) if error.is_unsupported() => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let invalid = |reason: &dyn std::fmt::Display| {
        Failure::Failed(format!(
            "the server sent an invalid record of the last-synced state: {reason}"
        ))
    };
    let rows: Vec<LastSyncedJson> = serde_json::from_value(rows).map_err(|error| invalid(&error))?;
    let entries = rows
        .iter()
        .map(|row| row.parse().map_err(|reason| invalid(&reason)));
    let entries: Vec<_> = entries.collect::<Result<_, _>>()?;
    Ok(Some(entries.into_iter().filter_map(|(_, entry)| entry).collect()))
}

/// The last-synced state (the MD5 of each item at the last sync) for the target registry of an export.
#[derive(Debug, Default)]
pub(crate) struct LastSyncedState {
    registry: RegistryId,
    /// Last synced MD5s, which the export uses to detect which side has changed.
    entries: BTreeMap<SyncKey, LastSyncedMd5Pair>,
    /// Items whose last-synced state belongs to another registry. An export to a second registry must not overwrite
    /// them.
    foreign_keys: BTreeSet<SyncKey>,
    /// Pending updates; `None` removes the entry.
    updates: BTreeMap<SyncKey, Option<LastSyncedMd5Pair>>,
    /// Whether the server can store a last-synced state.
    is_stored: bool,
    /// Whether several configs were synced earlier and the remote registry now has none of them. The registry may have
    /// lost its data.
    pub(crate) is_remote_emptied: bool,
}

impl LastSyncedState {
    /// Reads the last-synced state, and selects the entries that belong to the registry at `address`. With
    /// `is_ignored`, the export replaces them without using them.
    pub(crate) async fn open(
        own: &mut Client,
        other: &mut Client,
        address: &str,
        is_ignored: bool,
    ) -> Result<LastSyncedState, Failure> {
        let stored = read(own).await?;
        let mut base = LastSyncedState {
            registry: RegistryId::from_address(address),
            is_stored: stored.is_some(),
            ..LastSyncedState::default()
        };
        let stored = stored.unwrap_or_default();
        let there = remote_md5s(other, &stored).await?;
        let matching = matching_registries(&stored, &[base.registry], |key| *there.get(key)?);
        for entry in stored {
            match matching.contains(&entry.registry) {
                true if is_ignored => {}
                true => drop(base.entries.insert(entry.key, entry.md5s)),
                false => drop(base.foreign_keys.insert(entry.key)),
            }
        }
        let configs = base.entries.keys().filter_map(|about| match about {
            SyncKey::Config(key) => Some(there.contains_key(key)),
            _ => None,
        });
        let present: Vec<bool> = configs.collect();
        base.is_remote_emptied = present.len() > 1 && !present.contains(&true);
        Ok(base)
    }

    /// Whether a last-synced state exists, so that the export can tell which side has changed.
    pub(crate) fn exists(&self) -> bool {
        !self.entries.is_empty()
    }

    /// Returns the local and remote MD5s from the last time that both sides were in sync.
    pub(crate) fn last_synced_md5s(&self, about: &SyncKey) -> Option<(Md5, Md5)> {
        self.entries
            .get(about)
            .map(|agreed| (agreed.local, agreed.remote))
    }

    /// Determines which side changed an item, by comparing its MD5s with the last-synced MD5s. If the last-synced state
    /// exists but has no entry for the item, either both sides created the item since the last sync, or the item
    /// changed before its entry was stored. Different MD5s are then a conflict.
    pub(crate) fn changes_since_last_sync(
        &self,
        entry: Option<(Md5, Md5)>,
        ours: Md5,
        theirs: Option<Md5>,
    ) -> Drift {
        match entry {
            None if self.exists() && theirs.is_some_and(|theirs| theirs != ours) => Drift::Conflict,
            _ => Drift::from_md5s(ours, theirs, entry),
        }
    }

    /// Records that both sides now have this MD5, or that neither has the item.
    pub(crate) fn update(&mut self, about: SyncKey, md5: Option<Md5>) {
        if !self.foreign_keys.contains(&about) {
            self.updates
                .insert(about, md5.map(LastSyncedMd5Pair::with_same_md5));
        }
    }

    /// Forgets the last-synced MD5s of items that exist in neither registry.
    pub(crate) fn retain(&mut self, exists: impl Fn(&SyncKey) -> bool) {
        let gone = self.entries.keys().filter(|about| !exists(about));
        self.updates.extend(gone.map(|about| (about.clone(), None)));
    }

    /// Saves the updated last-synced MD5s on the server. Unchanged entries are reassigned to the target registry's
    /// current ID, so that all entries share one registry ID.
    pub(crate) async fn store(&self, own: &mut Client) {
        let unchanged = self
            .entries
            .iter()
            .filter(|(about, _)| !self.updates.contains_key(about));
        let all = unchanged.map(|(about, agreed)| (about, Some(*agreed)));
        let all = all.chain(self.updates.iter().map(|(about, agreed)| (about, *agreed)));
        let rows: Vec<_> = all
            .map(|(about, agreed)| LastSyncedJson::new(about, agreed, self.registry))
            .collect();
        for batch in rows.chunks(ENTRIES_PER_REQUEST_MAX).filter(|_| self.is_stored) {
            if let Err(error) = own
                .post_extension_json(LAST_SYNCED_API_PATH, &[], serde_json::json!(batch).to_string())
                .await
            {
                print_error(format!(
                    "warning: cannot record the last-synced state of the exported items, so a later export may \
                     report conflicts: {error}"
                ));
                return;
            }
        }
    }
}

/// Returns the MD5s of the remote configs in the previously synced namespaces.
async fn remote_md5s(
    other: &mut Client,
    base: &[LastSyncedEntry],
) -> Result<BTreeMap<ConfigKey, Option<Md5>>, Failure> {
    let namespaces: BTreeSet<_> = base.iter().map(|entry| entry.key.namespace_id()).collect();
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
