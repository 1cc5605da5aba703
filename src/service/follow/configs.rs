//! The config part of the sync loop.

use std::collections::HashSet;
use std::time::Duration;

use futures_util::future::try_join_all;

use super::error::{FollowError, Result};
use super::follower::Follower;
use super::keeping::{Polled, Scope, Subject, Tools};
use super::keys::name;
use super::memory::Pair;
use super::notices::{Changes, PendingNames};
use super::pool::WORKERS;
use super::progress::Part;
use super::relisting::Pauses;
use super::report::Removing;
use super::theirs::{Counted, Theirs, is_followed};
use super::watch::Watch;
use super::{Followed, Note, Side};
use client::{Client, is_cipher};
use domain::follow::{Agreed, NewNames, ONLY_HERE, RemovalEffect, Step};
use domain::model::{ConfigKey, Md5, NamespaceId};

/// Maximum number of new configs that are searched for individually.
const NEW_MAX: usize = 50;

/// A config to copy or remove, with the MD5s of both sides.
pub(super) type Work = (ConfigKey, Step, Pair);

/// MD5s to store or delete, each with the MD5 of any content that was overwritten in a conflict.
pub(super) type Notes = Vec<(ConfigKey, Option<(Agreed, Option<Md5>)>)>;

impl Subject for Theirs {
    type Key = ConfigKey;
    const PART: Part = Part::Configs;
    const PAUSES: Pauses = Pauses {
        factor: 9,
        max: Duration::from_secs(60),
    };
    /// Changed configs must be read for copying anyway.
    const CHANGED_MAX: usize = usize::MAX;

    fn changes_here(changes: &Changes) -> &PendingNames<ConfigKey> {
        &changes.configs
    }

    async fn list(tools: &mut Tools<ConfigKey>) -> Result<Theirs> {
        let client = tools.pool.first()?;
        let mut theirs = Theirs::of(&tools.namespaces);
        for namespace in &tools.namespaces {
            let id = namespace.as_public_str();
            // Count first, so that a config that is added during the listing changes a later count.
            let count = client.config_count(id).await?;
            for config in client.configs(id, "", "").await? {
                let key = ConfigKey::new(namespace, &config.group, &config.data_id);
                let md5 = match is_cipher(key.data_id()) {
                    // Nacos 2 lists contain only the decrypted content, whose MD5 differs from the stored one.
                    true => md5_there(client, &key).await?.flatten(),
                    false => Md5::from_hex(config.md5()),
                };
                theirs.put(key, md5);
            }
            theirs.set_count(namespace, count);
        }
        Ok(theirs)
    }

    fn watch_all(&self, watch: &Watch<ConfigKey>) {
        watch.wish(self.configs().map(|(key, md5)| (key.clone(), Some(md5))));
    }

    fn meant(&self, noticed: HashSet<ConfigKey>, _: &[NamespaceId]) -> Vec<ConfigKey> {
        Vec::from_iter(noticed)
    }

    fn differences(&mut self, newer: Theirs) -> Vec<ConfigKey> {
        self.changed_in(&newer)
    }

    async fn poll(&mut self, tools: &mut Tools<ConfigKey>) -> Result<Polled<ConfigKey>> {
        let (client, mut changed, mut wants_list) = (tools.pool.first()?, Vec::new(), false);
        for namespace in &tools.namespaces {
            let total = client.config_count(namespace.as_public_str()).await?;
            match self.count(namespace, total) {
                Counted::New(count) if count <= NEW_MAX => {
                    changed.extend(new_configs(client, namespace, self, total).await?);
                }
                Counted::New(_) | Counted::StillDifferent => wants_list = true,
                Counted::Same | Counted::Different => {}
            }
        }
        let is_removing = tools.follower.report().config_removals.waiting > 0;
        Ok(Polled {
            changed,
            due: tools.follower.memory().failed_configs().collect(),
            wants_list,
            is_removing,
        })
    }

    async fn read(&mut self, tools: &mut Tools<ConfigKey>, names: &[ConfigKey]) -> Result<()> {
        let mut asked = Vec::new();
        for (client, part) in tools.pool.share(names, WORKERS) {
            asked.push(md5s_there(client, part));
        }
        let read = try_join_all(asked).await?.into_iter().flatten();
        self.update(&tools.watch, names.iter().cloned().zip(read));
        Ok(())
    }

    async fn compare(&mut self, tools: &mut Tools<ConfigKey>, scope: Scope<ConfigKey>) -> Result<()> {
        let follower = &tools.follower;
        let (notes, work) = follower.differences(self, scope);
        follower.note_configs(notes).await?;
        let mut copied = Vec::new();
        for (client, part) in tools.pool.share(&work, WORKERS) {
            copied.push(follower.copy_configs(client, part));
        }
        let now_there = try_join_all(copied).await?.into_iter().flatten();
        self.update(&tools.watch, now_there.map(|(key, md5)| (key, md5.map(Some))));
        follower.count_equal();
        Ok(())
    }
}

impl Theirs {
    /// Records the remote state of configs that were read or written, and subscribes to their changes.
    fn update(
        &mut self,
        watch: &Watch<ConfigKey>,
        known: impl Iterator<Item = (ConfigKey, Option<Option<Md5>>)>,
    ) {
        for (key, found) in known {
            match found {
                Some(md5) => self.put(key.clone(), md5),
                None => self.remove(&key),
            }
            watch.wish([(key, found.flatten())]);
        }
    }
}

/// The remote MD5 of a config: `None` if it does not exist, `Some(None)` if the server returns no MD5.
async fn md5_there(client: &mut Client, key: &ConfigKey) -> Result<Option<Option<Md5>>> {
    let config = client.config(name(key)).await?;
    Ok(config.map(|config| Md5::from_hex(&config.md5)))
}

async fn md5s_there(client: &mut Client, keys: &[ConfigKey]) -> Result<Vec<Option<Option<Md5>>>> {
    let mut read = Vec::with_capacity(keys.len());
    for key in keys {
        read.push(md5_there(client, key).await?);
    }
    Ok(read)
}

impl Follower {
    /// Reports how many configs are equal.
    pub(super) fn count_equal(&self) {
        let equal = self.memory().equal_configs();
        self.report().configs = equal;
    }

    /// Names of all configs that either side has, or that were equal before.
    pub(super) fn all_configs(&self, theirs: &Theirs) -> Vec<ConfigKey> {
        let state = &self.parts.configs.state;
        let mut keys: Vec<ConfigKey> = theirs.configs().map(|(key, _)| key.clone()).collect();
        for namespace in theirs.namespaces() {
            state.for_each_key(&namespace, |key| {
                if theirs.md5(key).is_none() {
                    keys.push(key.clone());
                }
            });
        }
        let memory = self.memory();
        let known = memory.configs.keys();
        let gone = known.filter(|key| theirs.md5(key).is_none() && state.get(key).is_none());
        keys.extend(gone.cloned());
        keys
    }

    /// Compares both sides. Returns the notes to store or delete, and the configs to copy or remove.
    fn differences(&self, theirs: &Theirs, scope: Scope<ConfigKey>) -> (Notes, Vec<Work>) {
        let state = &self.parts.configs.state;
        let pair = |key: &ConfigKey| (theirs.md5(key), state.get(key).map(|entry| entry.md5));
        let (confirmed, mut keys) = match scope {
            Scope::Listed(confirmed) => (Some(confirmed), self.all_configs(theirs)),
            Scope::All => (None, self.all_configs(theirs)),
            Scope::Changed(mut changed) => {
                changed.extend(self.memory().waiting_configs());
                (None, changed.into_iter().collect())
            }
        };
        keys.retain(|key| theirs.covers(key) && is_followed(key));
        let mut memory = self.memory();
        let memory = &mut *memory;
        let (mut notes, mut work) = (Vec::new(), Vec::new());
        let (mut gone_here, mut gone_there) = (Vec::new(), Vec::new());
        for key in keys {
            let pair = pair(&key);
            let known = memory.configs.get(&key).copied();
            match self.task.step(pair.0, pair.1, known) {
                Step::Nothing => memory.config_done(&key),
                Step::Agree(agreed) => {
                    memory.config_done(&key);
                    notes.push((key, Some((agreed, None))));
                }
                Step::Forget => notes.push((key, None)),
                Step::OnlyHere => {
                    memory.config_failed(key, pair, &FollowError::NeedsOperator(ONLY_HERE.to_owned()))
                }
                Step::RemoveFrom(Side::Theirs) => gone_here.push((key, RemovalEffect::LeavesOthers)),
                Step::RemoveFrom(Side::Ours) => gone_there.push((key, RemovalEffect::LeavesOthers)),
                Step::CopyTo(_) | Step::Settle(_) if memory.has_just_failed(&key, pair) => {}
                step @ (Step::CopyTo(_) | Step::Settle(_)) => work.push((key, step, pair)),
            }
        }
        let failed: Vec<ConfigKey> = memory.failed_configs().collect();
        for gone in failed.iter().filter(|key| pair(key) == (None, None)) {
            memory.config_done(gone);
        }
        // Configs that are now in sync are recorded only after this.
        let agreed = notes.iter().filter(|(_, note)| note.is_some()).count();
        let kept = (memory.configs.len() + agreed).saturating_sub(gone_here.len() + gone_there.len());
        let now_ms = self.now_ms();
        let mut removing = Removing::default();
        for (side, gone) in [(Side::Theirs, gone_here), (Side::Ours, gone_there)] {
            let judged = memory
                .config_removals
                .of(side)
                .judge(now_ms, gone, kept, confirmed);
            removing.add(&judged);
            let remove = judged.remove.into_iter();
            work.extend(remove.map(|key| {
                let pair = pair(&key);
                (key, Step::RemoveFrom(side), pair)
            }));
        }
        self.report().config_removals = removing;
        (notes, work)
    }

    /// Records which configs are in sync, first in the log and then in memory.
    pub(super) async fn note_configs(&self, notes: Notes) -> Result<()> {
        let stored = notes.iter().map(|(key, note)| {
            let note = note.map(|(agreed, lost)| Note::followed(agreed, lost));
            (Followed::Config(key.clone()), note)
        });
        self.parts.follow.update_notes(stored.collect()).await?;
        let mut memory = self.memory();
        for (key, note) in notes {
            match note {
                Some((agreed, _)) => memory.configs.insert(key, agreed),
                None => memory.configs.remove(&key),
            };
        }
        Ok(())
    }
}

/// Finds configs that were added to the remote registry since its list was read. If they cannot be found, the next full
/// listing finds them.
async fn new_configs(
    client: &mut Client,
    namespace: &NamespaceId,
    theirs: &Theirs,
    total: u64,
) -> Result<Vec<ConfigKey>> {
    let known = theirs.names(namespace);
    let mut search = NewNames::new(&known, usize::try_from(total).unwrap_or_default());
    while let Some(position) = search.position() {
        let Some(row) = client.config_at(namespace.as_public_str(), position).await? else {
            return Ok(Vec::new());
        };
        if !search.read(ConfigKey::new(namespace, &row.group, &row.data_id)) {
            return Ok(Vec::new());
        }
    }
    Ok(search.found())
}
