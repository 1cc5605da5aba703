//! Keeps the configs of both sides equal.
//!
//! Complete lists are compared at the beginning. From then on, only what has changed is read and compared.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::time::{Instant, sleep};

use super::copying::name;
use super::leader::{AGAIN_AFTER, Follower};
use super::memory::{About, Pair};
use super::notices::{CHECK_EVERY, Heard, Notices, REST};
use super::relisting::{LISTED_AGAIN, Pauses, Relisting};
use super::report::Removing;
use super::site::ONLY_HERE;
use super::theirs::{Counted, Theirs, is_followed};
use super::{Followed, Note, Side, source};
use crate::service::caller::Caller;
use client::{Client, ClientError};
use domain::follow::{Agreed, NewNames, RemovalEffect, Step};
use domain::model::{ConfigKey, Md5, NamespaceId};
use domain::state::ReadError;
use engine::clock;

/// Pauses between complete lists without notifications.
const PAUSES: Pauses = Pauses {
    factor: 9,
    max: Duration::from_secs(60),
};
/// Number of configs that are copied at the same time.
const WORKERS: usize = 16;
/// Maximum number of new configs that are looked for one by one.
const NEW_MAX: usize = 50;

/// A config to copy or remove, with the MD5s of both sides.
pub(super) type Work = (ConfigKey, Step, Pair);

/// MD5s to remember or to forget. A content may have lost.
pub(super) type Notes = Vec<(ConfigKey, Option<(Agreed, Option<Md5>)>)>;

/// What a comparison covers.
enum Scope {
    /// Everything, after a complete list was read. The number is that of the removals that an operator has confirmed.
    Listed(u64),
    /// Everything that is known.
    All,
    /// Configs that have changed.
    Changed(HashSet<ConfigKey>),
}

/// What the follower of the configs keeps from one change to the next.
#[derive(Default)]
struct Round {
    clients: Vec<Client>,
    theirs: Theirs,
    notices: Notices<ConfigKey>,
    /// When the newest complete list arrived.
    listed: Option<Instant>,
}

type Result<T> = std::result::Result<T, String>;

fn error_text(error: &dyn std::fmt::Display) -> String {
    error.to_string()
}

impl Follower {
    /// Keeps the configs equal until the future is dropped.
    pub(super) async fn follow_configs(&self) {
        let mut round = Round::default();
        // An operator who confirms removals does not know of later ones.
        let mut confirmed = self.confirmed.configs;
        loop {
            let confirmed = std::mem::take(&mut confirmed);
            if let Err(why) = self.follow_configs_from(&mut round, confirmed).await {
                self.failed(why);
                sleep(AGAIN_AFTER).await;
            }
        }
    }

    /// Compares complete lists, then whatever changes. Returns only with an error.
    async fn follow_configs_from(&self, round: &mut Round, confirmed: u64) -> Result<()> {
        self.connect(&mut round.clients, WORKERS)?;
        let mut client = first(&mut round.clients)?.clone();
        let (began, began_ms) = (clock::now(), clock::wall_ms());
        round.theirs = self.list_configs(&mut client).await?;
        let took = began.elapsed();
        round.listed = Some(clock::now());
        if let Some(first) = round.clients.first_mut() {
            first.log_in_like(&client);
        }
        // With many configs, asking takes seconds. After the copy, the first changes would have to wait for that.
        let relisting = Relisting::default();
        listen_to_all(round, &relisting).await?;
        self.compare_configs(round, Scope::Listed(confirmed)).await?;
        self.report().configs_ms = began_ms;
        let (lists, newer) = mpsc::channel(1);
        tokio::select! {
            ended = Box::pin(self.watch_configs(round, newer, &relisting)) => ended,
            () = Box::pin(self.list_configs_again(client, lists, took, &relisting)) => Ok(()),
        }
    }

    /// Reads complete lists now and then, and hands them over.
    async fn list_configs_again(
        &self,
        mut client: Client,
        lists: Sender<Theirs>,
        mut took: Duration,
        relisting: &Relisting,
    ) {
        loop {
            relisting.rest(took, PAUSES).await;
            let began = clock::now();
            match self.list_configs(&mut client).await {
                Ok(listed) => {
                    took = began.elapsed();
                    if lists.send(listed).await.is_err() {
                        return;
                    }
                }
                Err(why) => {
                    self.failed(why);
                    sleep(AGAIN_AFTER).await;
                }
            }
        }
    }

    /// Compares whatever changes on either side. Returns only with an error.
    async fn watch_configs(
        &self,
        round: &mut Round,
        mut lists: Receiver<Theirs>,
        relisting: &Relisting,
    ) -> Result<()> {
        let mut next_look = clock::now() + CHECK_EVERY;
        loop {
            if !round.notices.is_connected() {
                listen_to_all(round, relisting).await?;
            }
            let here = &self.parts.follow.changes.configs;
            let mut scope = tokio::select! {
                Some(newer) = lists.recv() => {
                    let changed = round.theirs.differences(&newer);
                    drop(newer);
                    self.read_configs(round, changed).await?;
                    round.listed = Some(clock::now());
                    next_look = clock::now() + CHECK_EVERY;
                    Scope::Listed(0)
                }
                Heard { here, there } = round.notices.next(here, next_look) => {
                    let there = there.unwrap_or_default();
                    self.read_configs(round, there.iter().cloned().collect()).await?;
                    here.map_or(Scope::All, |here| Scope::Changed(&here | &there))
                }
            };
            let is_up_to_date = matches!(scope, Scope::Listed(_)) || relisting.is_notified();
            if clock::now() >= next_look {
                scope = self.poll_configs(round, scope, relisting).await?;
                next_look = clock::now() + CHECK_EVERY;
            }
            if !matches!(&scope, Scope::Changed(none) if none.is_empty()) {
                self.compare_configs(round, scope).await?;
                sleep(REST).await;
            }
            if is_up_to_date {
                self.report().configs_ms = clock::wall_ms();
            }
        }
    }

    /// Looks for other followers, for new namespaces, and for new configs, of which no notification can tell.
    async fn poll_configs(
        &self,
        round: &mut Round,
        mut scope: Scope,
        relisting: &Relisting,
    ) -> Result<Scope> {
        let client = first(&mut round.clients)?;
        self.keep_claim(client).await?;
        let namespaces = self
            .namespaces(client)
            .await
            .map_err(|error| error_text(&error))?;
        if round.theirs.follow(&namespaces) && matches!(scope, Scope::Changed(_)) {
            scope = Scope::All;
        }
        let mut new = Vec::new();
        for namespace in &namespaces {
            let total = client.config_count(namespace.as_public_str()).await;
            let total = total.map_err(|error| error_text(&error))?;
            match round.theirs.count(namespace, total) {
                Counted::New(count) if count <= NEW_MAX => {
                    new.extend(new_configs(client, namespace, &round.theirs, total).await?);
                }
                Counted::New(_) | Counted::StillDifferent => relisting.want(),
                Counted::Same | Counted::Different => {}
            }
        }
        self.heard();
        let is_old = round.listed.is_none_or(|listed| listed.elapsed() > LISTED_AGAIN);
        if is_old && self.report().config_removals.waiting > 0 {
            relisting.want();
        }
        if let Scope::Changed(changed) = &mut scope {
            changed.extend(new.iter().cloned());
            changed.extend(self.memory().failed_configs());
        }
        self.read_configs(round, new).await?;
        Ok(scope)
    }

    /// Reads some configs of the other registry again.
    async fn read_configs(&self, round: &mut Round, configs: Vec<ConfigKey>) -> Result<()> {
        share_login(&mut round.clients);
        let share = configs.len().div_ceil(WORKERS).max(1);
        let parts = configs.chunks(share).zip(&mut round.clients);
        let read = join_all(parts.map(|(part, client)| async move {
            let mut read = Vec::with_capacity(part.len());
            for key in part {
                let config = client
                    .config(name(key))
                    .await
                    .map_err(|error| error_text(&error))?;
                read.push((key.clone(), config.map(|config| Md5::from_hex(&config.md5))));
            }
            Ok::<_, String>(read)
        }));
        let mut known = Vec::new();
        for part in read.await {
            for (key, found) in part? {
                match found {
                    Some(md5) => {
                        known.extend(md5.map(|md5| (key.clone(), md5)));
                        round.theirs.put(key, md5);
                    }
                    None => round.theirs.remove(&key),
                }
            }
        }
        self.listen_to(round, &known).await
    }

    /// Asks for notifications of changes of these configs, too, and tells which versions were read.
    async fn listen_to(&self, round: &mut Round, configs: &[(ConfigKey, Md5)]) -> Result<()> {
        if round.notices.is_connected() {
            let client = first(&mut round.clients)?;
            let named = configs.iter().map(|(key, md5)| (key, *md5));
            round.notices.about_configs(client, named).await;
            round.notices.have_read(configs).await;
        }
        Ok(())
    }

    /// Clients that can work at the same time. They share the login of the first one.
    pub(super) fn connect(&self, clients: &mut Vec<Client>, count: usize) -> Result<()> {
        let first = match clients.first() {
            Some(first) => first.clone(),
            None => source::client(&self.task).map_err(|error| error_text(&error))?,
        };
        clients.resize(count.max(clients.len()), first);
        Ok(())
    }

    /// Lists the configs of the other registry.
    async fn list_configs(&self, client: &mut Client) -> Result<Theirs> {
        self.keep_claim(client).await?;
        let namespaces = self
            .namespaces(client)
            .await
            .map_err(|error| error_text(&error))?;
        let mut theirs = Theirs::of(namespaces.clone());
        for namespace in &namespaces {
            let id = namespace.as_public_str();
            // Counted first: a config that is added meanwhile makes a difference later.
            let count = client
                .config_count(id)
                .await
                .map_err(|error| error_text(&error))?;
            let listed = client.configs(id, "", "").await;
            for config in listed.map_err(|error| error_text(&error))? {
                let key = ConfigKey::new(namespace, &config.group, &config.data_id);
                theirs.put(key, Md5::from_hex(config.md5()));
            }
            theirs.set_count(namespace, count);
        }
        self.heard();
        Ok(theirs)
    }

    /// Compares both sides once, and copies what has changed.
    async fn compare_configs(&self, round: &mut Round, scope: Scope) -> Result<()> {
        let (notes, work) = self.differences(&round.theirs, scope);
        self.note_configs(notes).await?;
        let clients = &mut round.clients;
        share_login(clients);
        let share = work.len().div_ceil(WORKERS).max(1);
        let parts = work.chunks(share).zip(clients);
        let done = join_all(parts.map(|(part, client)| self.copy_configs(client, part))).await;
        let mut now_there = Vec::new();
        for (key, md5) in done.into_iter().flatten() {
            match md5 {
                Some(md5) => {
                    round.theirs.put(key.clone(), Some(md5));
                    now_there.push((key, md5));
                }
                None => round.theirs.remove(&key),
            }
        }
        self.count_equal();
        self.listen_to(round, &now_there).await
    }

    /// Reports how many configs are equal.
    pub(super) fn count_equal(&self) {
        let equal = self.memory().equal_configs();
        self.report().configs = equal;
    }

    /// The namespaces to follow. One that exists on one side only is created on the other.
    pub(super) async fn namespaces(
        &self,
        client: &mut Client,
    ) -> std::result::Result<Vec<NamespaceId>, ClientError> {
        let theirs = client.namespaces().await?;
        let ours = self.parts.namespaces.all();
        let is_wanted = |id: &NamespaceId| self.task.covers(id);
        let mut failures = Vec::new();
        let mut found: Vec<NamespaceId> = vec![NamespaceId::default()];
        for namespace in &theirs {
            let id = NamespaceId::new(&namespace.id);
            let is_new = is_wanted(&id) && ours.iter().all(|one| one.id != id);
            if is_new
                && let Err(error) = self
                    .parts
                    .namespaces
                    .create(
                        id.as_str(),
                        &namespace.name,
                        &namespace.description,
                        &Caller::follower(),
                    )
                    .await
                // The loops for configs, services and prompts may each try to create it.
                && !matches!(error, engine::error::Error::NamespaceTaken { .. })
            {
                failures.push((id.clone(), error.to_string()));
            }
            found.push(id);
        }
        if self.task.is_read_only {
            let missing = self.task.namespaces.iter().filter(|id| !found.contains(id));
            let missing = missing.map(|id| (id.clone(), "nobody has created it there".to_owned()));
            failures.extend(missing);
        }
        for namespace in ours.iter().filter(|_| !self.task.is_read_only) {
            let id = &namespace.id;
            if !found.contains(id) && is_wanted(id) {
                let made = client.add_namespace(id.as_str(), &namespace.name, &namespace.description);
                if let Err(error) = made.await {
                    failures.push((id.clone(), error.to_string()));
                }
                found.push(id.clone());
            }
        }
        self.memory().fail_namespaces(failures);
        // Clients can use a namespace that nobody has created.
        found.extend(self.task.namespaces.iter().cloned());
        found.retain(is_wanted);
        found.sort_unstable();
        found.dedup();
        Ok(found)
    }

    /// Names of all configs that either side has, or that were equal before.
    fn all_configs(&self, theirs: &Theirs) -> Vec<ConfigKey> {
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

    /// Compares both sides. Returns what only has to be remembered or forgotten, and what has to be done.
    fn differences(&self, theirs: &Theirs, scope: Scope) -> (Notes, Vec<Work>) {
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
                Step::Nothing => memory.succeed_with(|| About::Config(key)),
                Step::Agree(agreed) => {
                    memory.succeed_with(|| About::Config(key.clone()));
                    notes.push((key, Some((agreed, None))));
                }
                Step::Forget => notes.push((key, None)),
                Step::OnlyHere => memory.fail(About::Config(key), pair, ONLY_HERE.to_owned()),
                Step::RemoveFrom(Side::Theirs) => gone_here.push((key, RemovalEffect::LeavesOthers)),
                Step::RemoveFrom(Side::Ours) => gone_there.push((key, RemovalEffect::LeavesOthers)),
                Step::CopyTo(_) | Step::Settle(_) if memory.has_just_failed(&key, pair) => {}
                step @ (Step::CopyTo(_) | Step::Settle(_)) => work.push((key, step, pair)),
            }
        }
        memory.forget_failures(|about| match about {
            About::Config(key) => pair(key) == (None, None),
            _ => false,
        });
        // What is agreed now is remembered after this.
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

    /// Remembers which configs are equal, first in the log.
    pub(super) async fn note_configs(&self, notes: Notes) -> Result<()> {
        if notes.is_empty() {
            return Ok(());
        }
        let stored = notes.iter().map(|(key, note)| {
            let note = note.map(|(agreed, lost)| Note::Agreed { agreed, lost });
            (Followed::Config(key.clone()), note)
        });
        let mut stored: Vec<_> = stored.collect();
        let state = Arc::clone(&self.parts.follow.state);
        let stored = tokio::task::spawn_blocking(move || {
            for (about, note) in &mut stored {
                if let Some(note) = note {
                    *note = note.after(state.follow_note(about)?);
                }
            }
            Ok::<_, ReadError>(stored)
        });
        let stored = stored.await.map_err(|error| error_text(&error))?;
        let stored = stored.map_err(|error| error_text(&error))?;
        let noted = self.parts.follow.note(stored).await;
        noted.map_err(|error| error_text(&error))?;
        let mut memory = self.memory();
        for (key, note) in notes {
            match note {
                Some((agreed, _)) => memory.configs.insert(key, agreed),
                None => memory.configs.remove(&key),
            };
        }
        Ok(())
    }

    /// Time for the limits of removals, ms.
    pub(super) fn now_ms(&self) -> u64 {
        self.parts.registry.discovery.now_ms()
    }
}

/// Asks for notifications about all configs. The answers name those that have changed since they were listed.
async fn listen_to_all(round: &mut Round, relisting: &Relisting) -> Result<()> {
    let client = first(&mut round.clients)?;
    let is_notified = round.notices.about_configs(client, round.theirs.configs()).await;
    relisting.set_notified(is_notified);
    Ok(())
}

/// The client for single requests.
pub(super) fn first(clients: &mut [Client]) -> Result<&mut Client> {
    clients
        .first_mut()
        .ok_or_else(|| "there is no connection".to_owned())
}

/// Gives the login of the first client, which has just been used, to the others. Servers limit the number of logins.
pub(super) fn share_login(clients: &mut [Client]) {
    if let Some((first, others)) = clients.split_first_mut() {
        others.iter_mut().for_each(|client| client.log_in_like(first));
    }
}

/// Finds configs that the other registry has got since its list was read. If they cannot be found, a complete list will tell.
async fn new_configs(
    client: &mut Client,
    namespace: &NamespaceId,
    theirs: &Theirs,
    total: u64,
) -> Result<Vec<ConfigKey>> {
    let known = theirs.names(namespace);
    let mut search = NewNames::new(&known, usize::try_from(total).unwrap_or_default());
    while let Some(position) = search.position() {
        let row = client.config_at(namespace.as_public_str(), position).await;
        let Some(row) = row.map_err(|error| error_text(&error))? else {
            return Ok(Vec::new());
        };
        if !search.read(ConfigKey::new(namespace, &row.group, &row.data_id)) {
            return Ok(Vec::new());
        }
    }
    Ok(search.found())
}
