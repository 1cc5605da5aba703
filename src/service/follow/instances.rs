//! Keeps the services of both sides equal.
//!
//! Complete lists are compared at the beginning. From then on, only services that have changed are read and compared.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::time::{Instant, sleep};

use super::configs::{first, share_login};
use super::leader::{AGAIN_AFTER, Follower};
use super::memory::About;
use super::notices::{CHECK_EVERY, Heard, Notices, REST};
use super::persistent::Compared;
use super::relisting::{LISTED_AGAIN, Pauses, Relisting};
use super::services::{Cache, There, full, withdraw};
use super::tallies::Tallies;
use super::{Edit, Followed, Note};
use crate::service::caller::Caller;
use client::Client;
use domain::follow::{Copy, InstanceStep as Step, Registered, RemovalEffect, Service};
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::Sides;
use domain::state::NAMING_BATCH_MAX;
use engine::clock;
use engine::discovery::Readiness;

/// Pauses between complete lists without notifications.
const PAUSES: Pauses = Pauses {
    factor: 1,
    max: Duration::from_secs(10),
};
/// Maximum number of changed services that are read one by one.
const CHANGED_MAX: usize = 1_000;
/// Number of services that are changed there at the same time.
const WORKERS: usize = 16;

type Result<T> = std::result::Result<T, String>;

/// A copy here that is registered, changed or removed.
type CopyHere = (ServiceKey, Endpoint, Option<Registered>);

/// What a comparison covers.
enum Scope {
    /// Everything, after a complete list was read. The number is that of the removals that an operator has confirmed.
    Listed(u64),
    /// Everything that is known.
    All,
    /// Services that have changed.
    Changed(HashSet<ServiceKey>),
}

/// What the follower of the services keeps from one change to the next.
#[derive(Default)]
struct Round {
    clients: Vec<Client>,
    cache: Cache,
    theirs: OtherSide,
    notices: Notices<ServiceKey>,
    tallies: Tallies,
    /// Services that this cluster has changed there since they were read.
    changed: BTreeSet<ServiceKey>,
    /// When the newest complete list arrived.
    listed: Option<Instant>,
}

/// The services of the other registry.
#[derive(Default)]
struct OtherSide {
    namespaces: Vec<NamespaceId>,
    /// All that it lists, also without instances.
    services: BTreeMap<ServiceKey, There>,
    /// Number of services that it counts besides these.
    others: i64,
}

/// What a comparison has found.
#[derive(Default)]
struct Found {
    /// Steps that concern the other registry, by service.
    there: Vec<(ServiceKey, Vec<Step>)>,
    /// Copies here to register or change.
    copies: Vec<CopyHere>,
    /// Copies here to remove at once.
    replaced: Vec<CopyHere>,
    /// Copies here that are no longer listed, and what their service has without them.
    gone: Vec<((ServiceKey, Endpoint), RemovalEffect)>,
    /// Services that are for different kinds of instances.
    skipped: BTreeSet<ServiceKey>,
}

impl Follower {
    /// Keeps the services equal until the future is dropped.
    pub(super) async fn follow_instances(&self) {
        let mut round = Round::default();
        let mut confirmed = self.confirmed.instances;
        loop {
            let confirmed = std::mem::take(&mut confirmed);
            if let Err(why) = self.follow_instances_from(&mut round, confirmed).await {
                self.failed(why);
                sleep(AGAIN_AFTER).await;
            }
        }
    }

    /// Compares complete lists, then whatever changes. Returns with an error, or if so much has changed that complete lists
    /// are read faster.
    async fn follow_instances_from(&self, round: &mut Round, confirmed: u64) -> Result<()> {
        self.connect(&mut round.clients, WORKERS)?;
        let mut client = first(&mut round.clients)?.clone();
        let (began, began_ms) = (clock::now(), clock::wall_ms());
        round.theirs = self.list_services(&mut client, &mut round.cache).await?;
        let took = began.elapsed();
        round.listed = Some(clock::now());
        round.changed.clear();
        if let Some(first) = round.clients.first_mut() {
            first.log_in_like(&client);
        }
        // A connection from an earlier round knows nothing of the services that are new in this list.
        let relisting = Relisting::default();
        self.subscribe_all(round, &relisting).await?;
        self.compare_instances(round, Scope::Listed(confirmed)).await?;
        self.report().instances_ms = began_ms;
        let (lists, newer) = mpsc::channel(1);
        tokio::select! {
            ended = Box::pin(self.watch_services(round, newer, &relisting)) => ended,
            () = Box::pin(self.list_services_again(client, lists, took, &relisting)) => Ok(()),
        }
    }

    /// Reads complete lists now and then, and hands them over.
    async fn list_services_again(
        &self,
        mut client: Client,
        lists: Sender<OtherSide>,
        mut took: Duration,
        relisting: &Relisting,
    ) {
        let mut cache = Cache::default();
        loop {
            relisting.rest(took, PAUSES).await;
            let began = clock::now();
            match self.list_services(&mut client, &mut cache).await {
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

    /// Compares whatever changes on either side.
    async fn watch_services(
        &self,
        round: &mut Round,
        mut lists: Receiver<OtherSide>,
        relisting: &Relisting,
    ) -> Result<()> {
        let mut next_look = clock::now() + CHECK_EVERY;
        while round.changed.len() <= CHANGED_MAX {
            if !round.notices.is_connected() {
                self.subscribe_all(round, relisting).await?;
            }
            let here = &self.parts.follow.changes.services;
            let mut scope = tokio::select! {
                Some(newer) = lists.recv() => {
                    let changed = round.theirs.differences(newer);
                    round.changed.extend(changed);
                    round.listed = Some(clock::now());
                    next_look = clock::now() + CHECK_EVERY;
                    Scope::Listed(0)
                }
                Heard { here, there } = round.notices.next(here, next_look) => {
                    let there = there.unwrap_or_default();
                    let named = round.notices.of_namespaces(&there, &round.theirs.namespaces);
                    round.changed.extend(named);
                    here.map_or(Scope::All, Scope::Changed)
                }
            };
            let is_up_to_date = matches!(scope, Scope::Listed(_)) || relisting.is_notified();
            if clock::now() >= next_look {
                scope = self.poll_services(round, scope, relisting).await?;
                next_look = clock::now() + CHECK_EVERY;
            }
            if round.changed.len() > CHANGED_MAX {
                break;
            }
            let changed = std::mem::take(&mut round.changed);
            self.read_again(
                &mut round.clients,
                &changed,
                &mut round.cache,
                &mut round.theirs.services,
            )
            .await
            .map_err(|error| error.to_string())?;
            if let Scope::Changed(names) = &mut scope {
                names.extend(changed);
            }
            if !matches!(&scope, Scope::Changed(none) if none.is_empty()) {
                self.compare_instances(round, scope).await?;
                sleep(REST).await;
            }
            if is_up_to_date {
                self.report().instances_ms = clock::wall_ms();
            }
        }
        Ok(())
    }

    /// Asks for notifications about all services. Nobody tells what has changed before, so they are listed again.
    async fn subscribe_all(&self, round: &mut Round, relisting: &Relisting) -> Result<()> {
        let client = first(&mut round.clients)?;
        let new = round
            .notices
            .about_services(client, round.theirs.services.keys())
            .await;
        relisting.set_notified(new.is_some());
        if new.is_some_and(|new| !new.is_empty()) {
            relisting.want();
        }
        Ok(())
    }

    /// Looks for other followers, for new namespaces, and for new services, of which no notification can tell.
    async fn poll_services(
        &self,
        round: &mut Round,
        mut scope: Scope,
        relisting: &Relisting,
    ) -> Result<Scope> {
        let client = first(&mut round.clients)?;
        self.keep_claim(client).await?;
        let namespaces = self.namespaces(client).await.map_err(|error| error.to_string())?;
        if namespaces != round.theirs.namespaces {
            round.theirs.namespaces = namespaces;
            if matches!(scope, Scope::Changed(_)) {
                scope = Scope::All;
            }
        }
        let theirs = &mut round.theirs;
        if theirs.services.len() as i64 + theirs.others
            != self.count_services(client, &theirs.namespaces).await?
        {
            let new = self.list_names(client, theirs).await?;
            if round.notices.is_connected() {
                round.notices.about_services(client, new.iter()).await;
            }
            round.changed.extend(new);
        }
        self.heard();
        let is_old = round.listed.is_none_or(|listed| listed.elapsed() > LISTED_AGAIN);
        if is_old && self.report().instance_removals.waiting > 0 {
            relisting.want();
        }
        if let Scope::Changed(names) = &mut scope {
            names.extend(self.memory().unfinished_services());
        }
        Ok(scope)
    }

    /// Lists the services of the other registry.
    async fn list_services(&self, client: &mut Client, cache: &mut Cache) -> Result<OtherSide> {
        self.keep_claim(client).await?;
        let namespaces = self.namespaces(client).await.map_err(|error| error.to_string())?;
        // Counted first: a service that is added meanwhile makes a difference later.
        let count = self.count_services(client, &namespaces).await?;
        let listed = self.list_there(client, &namespaces, cache).await;
        let services = listed.map_err(|error| error.to_string())?;
        self.heard();
        Ok(OtherSide {
            namespaces,
            others: count - services.len() as i64,
            services,
        })
    }

    /// Number of services that the other registry counts.
    async fn count_services(&self, client: &mut Client, namespaces: &[NamespaceId]) -> Result<i64> {
        let mut count = 0;
        for namespace in namespaces {
            let counted = client.service_count(namespace.as_public_str()).await;
            count += counted.map_err(|error| error.to_string())?.cast_signed();
        }
        Ok(count)
    }

    /// Lists only the names of the services. Returns those that are new or gone.
    async fn list_names(&self, client: &mut Client, theirs: &mut OtherSide) -> Result<Vec<ServiceKey>> {
        let mut names = BTreeSet::new();
        for namespace in &theirs.namespaces {
            let listed = client.services(namespace.as_public_str(), "").await;
            let listed = listed.map_err(|error| error.to_string())?.into_iter();
            names.extend(listed.map(|one| ServiceKey::new(namespace, &one.group, &one.name)));
        }
        theirs
            .services
            .retain(|name, there| names.contains(name) || !there.is_empty());
        let gone = theirs.services.keys().filter(|name| !names.contains(*name));
        let new = names.iter().filter(|name| !theirs.services.contains_key(*name));
        theirs.others = 0;
        Ok(gone.chain(new).cloned().collect())
    }

    /// Compares both sides once, and copies what has changed.
    async fn compare_instances(&self, round: &mut Round, scope: Scope) -> Result<()> {
        if self.parts.registry.discovery.readiness() != Readiness::Ready {
            return Err("this node does not know all instances yet".to_owned());
        }
        let (confirmed, ours, names) = self.both_sides(&round.theirs, scope).await?;
        let client = first(&mut round.clients)?;
        let theirs = &round.theirs.services;
        let mut removing = self
            .compare_persistent(
                client,
                Compared {
                    theirs,
                    ours: &ours,
                    names: &names,
                },
                confirmed,
            )
            .await?;
        let found = self.compare_services(theirs, &ours, &names);
        round.changed.extend(found.changed_there());
        self.keep_results_of(&found, &names);
        // Copies are registered before others are removed, so that no service is without its instances.
        self.store_copies(found.copies).await?;
        self.carry_out_there(&mut round.clients, &mut round.cache, found.there)
            .await?;
        self.store_copies(found.replaced).await?;
        if confirmed.is_some() {
            round.tallies = Tallies::default();
        }
        for name in &names {
            round.tallies.set(name, ours.get(name), theirs.get(name));
        }
        let total = round.tallies.total();
        let kept = (total.copies as usize).saturating_sub(found.gone.len());
        let judged = self
            .memory()
            .copy_removals
            .judge(self.now_ms(), found.gone, kept, confirmed);
        removing.add(&judged);
        let gone = judged.remove.into_iter();
        self.store_copies(
            gone.map(|(service, endpoint)| (service, endpoint, None))
                .collect(),
        )
        .await?;
        let mut report = self.report();
        report.copies_here = total.copies;
        report.registered_here = total.here;
        report.registered_there = total.there;
        report.instance_removals = removing;
        Ok(())
    }

    /// What a comparison covers: the removals that an operator has confirmed, if it is a complete one after a complete list;
    /// the services here; and the names of all services to compare.
    async fn both_sides(
        &self,
        theirs: &OtherSide,
        scope: Scope,
    ) -> Result<(Option<u64>, BTreeMap<ServiceKey, Sides>, BTreeSet<ServiceKey>)> {
        let is_there = |name: &ServiceKey| theirs.namespaces.contains(&name.namespace_id());
        let confirmed = match scope {
            Scope::Listed(confirmed) => Some(confirmed),
            Scope::All => None,
            Scope::Changed(changed) => {
                let mut names: BTreeSet<_> = changed.into_iter().collect();
                names.extend(self.memory().unfinished_services());
                names.retain(is_there);
                return Ok((None, self.sides_of(&names), names));
            }
        };
        let (mut ours, left) = self
            .list_here()
            .into_iter()
            .partition::<BTreeMap<_, _>, _>(|(name, _)| self.task.covers(&name.namespace_id()));
        // An operator has chosen fewer namespaces than before.
        self.remove_copies(&left).await?;
        ours.retain(|name, _| is_there(name));
        let memory = self.memory();
        let known = memory.made.keys().chain(memory.persistent.keys());
        let names = theirs.services.keys().chain(ours.keys()).chain(known);
        let names = names.cloned().collect();
        Ok((confirmed, ours, names))
    }

    /// Forgets what failed earlier and has nothing left to do, and remembers which services are skipped.
    fn keep_results_of(&self, found: &Found, compared: &BTreeSet<ServiceKey>) {
        let with_steps: BTreeSet<&ServiceKey> = found.there.iter().map(|(service, _)| service).collect();
        let mut memory = self.memory();
        memory.forget_failures(|about| match about {
            About::Service(service) => compared.contains(service) && !with_steps.contains(service),
            _ => false,
        });
        memory.skipped.retain(|service| !compared.contains(service));
        memory.skipped.extend(found.skipped.iter().cloned());
    }

    fn compare_services(
        &self,
        theirs: &BTreeMap<ServiceKey, There>,
        ours: &BTreeMap<ServiceKey, Sides>,
        names: &BTreeSet<ServiceKey>,
    ) -> Found {
        let (no_sides, nothing, no_copies) = (Sides::default(), There::default(), BTreeMap::new());
        let memory = self.memory();
        let mut found = Found::default();
        for name in names {
            let there = theirs.get(name).unwrap_or(&nothing);
            let here = ours.get(name).unwrap_or(&no_sides);
            let differs = (!there.ephemeral.is_empty() && !here.persistent.is_empty())
                || (!there.persistent.is_empty() && !here.clients.is_empty());
            if differs {
                found.skipped.insert(name.clone());
                continue;
            }
            let service = Service {
                theirs: &there.ephemeral,
                ours: &here.clients,
                copies: &here.copies,
                changed: &here.changed,
                made: memory.made.get(name).unwrap_or(&no_copies),
            };
            let steps = match self.task.is_read_only {
                true => service.steps_here(),
                false => service.steps(self.now_ms()),
            };
            found.add(name, here, steps);
        }
        found
    }

    /// Removes all copies of some services here.
    pub(super) async fn remove_copies(&self, services: &BTreeMap<ServiceKey, Sides>) -> Result<()> {
        let copies = services.iter().flat_map(|(service, sides)| {
            let copies = sides.copies.keys();
            copies.map(|endpoint| (service.clone(), endpoint.clone(), None))
        });
        self.store_copies(copies.collect()).await
    }

    /// Registers, changes and removes copies here.
    async fn store_copies(&self, copies: Vec<CopyHere>) -> Result<()> {
        for part in copies.chunks(NAMING_BATCH_MAX) {
            let edit = Edit::Copy(part.to_vec());
            let done = self.parts.follow.edit(edit, &Caller::follower()).await;
            done.map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    async fn carry_out_there(
        &self,
        clients: &mut [Client],
        cache: &mut Cache,
        work: Vec<(ServiceKey, Vec<Step>)>,
    ) -> Result<()> {
        if work.is_empty() {
            return Ok(());
        }
        // Copies are remembered before they are registered: a successor must know all of them.
        let mut notes = Vec::new();
        {
            let memory = self.memory();
            for (service, steps) in &work {
                let known = memory.made.get(service);
                for step in steps {
                    if let Step::CopyThere(endpoint, _) = step
                        && known.is_none_or(|known| !known.contains_key(endpoint))
                    {
                        notes.push((
                            Followed::Copy(service.clone(), endpoint.clone()),
                            Some(Note::Made),
                        ));
                    }
                }
            }
        }
        let noted = self.parts.follow.note(notes).await;
        noted.map_err(|error| error.to_string())?;
        for (service, steps) in &work {
            for step in steps {
                if let Step::Arrived(endpoint) = step {
                    cache.sent_changes.remove(&(service.clone(), endpoint.clone()));
                }
            }
        }
        share_login(clients);
        let sent_changes = &cache.sent_changes;
        let share = work.len().div_ceil(clients.len().max(1)).max(1);
        let parts = work.chunks(share).zip(clients);
        let done = join_all(parts.map(|(part, client)| self.change_there(client, sent_changes, part))).await;
        let mut forgotten = Vec::new();
        for (ended, changed) in done {
            forgotten.extend(ended);
            cache.sent_changes.extend(changed);
        }
        let notes = forgotten
            .iter()
            .map(|(service, endpoint)| (Followed::Copy(service.clone(), endpoint.clone()), None));
        let noted = self.parts.follow.note(notes.collect()).await;
        noted.map_err(|error| error.to_string())
    }

    /// Carries out the steps of some services. Returns the copies that have ended, and the changes that were sent.
    async fn change_there(
        &self,
        client: &mut Client,
        sent_changes: &HashMap<(ServiceKey, Endpoint), Registered>,
        work: &[(ServiceKey, Vec<Step>)],
    ) -> (
        Vec<(ServiceKey, Endpoint)>,
        Vec<((ServiceKey, Endpoint), Registered)>,
    ) {
        let (mut ended, mut changed) = (Vec::new(), Vec::new());
        for (service, steps) in work {
            let mut failed = None;
            for step in steps {
                let done = match step {
                    Step::DeleteThere(endpoint) | Step::Forget(endpoint) => {
                        let done = self.end_copy(client, service, step, endpoint).await;
                        if done.is_ok() {
                            ended.push((service.clone(), endpoint.clone()));
                        }
                        done
                    }
                    Step::CopyThere(endpoint, what) => {
                        self.register_there(client, service, endpoint, what).await
                    }
                    Step::Settled(endpoint, listed) => {
                        self.settle(service, endpoint, listed);
                        Ok(())
                    }
                    Step::ChangeHere(endpoint, before, after) => {
                        self.change_here(service, endpoint, before, after).await
                    }
                    Step::ChangeThere(endpoint, what) => {
                        let place = (service.clone(), endpoint.clone());
                        if sent_changes.get(&place) == Some(what) {
                            continue;
                        }
                        let change = full(service, endpoint, what, true);
                        let namespace = service.namespace_id();
                        let done = client.change_registered(namespace.as_public_str(), &change).await;
                        if done.is_ok() {
                            changed.push((place, what.clone()));
                        }
                        done.map_err(|error| error.to_string())
                    }
                    Step::Arrived(endpoint) => self.drop_override(service, endpoint).await.map(drop),
                    Step::CopyHere(..) | Step::Replaced(_) | Step::Gone(_) => Ok(()),
                };
                failed = failed.or(done.err());
            }
            let about = About::Service(service.clone());
            match failed {
                None => self.memory().succeed(&about),
                Some(why) => self.memory().fail(about, (None, None), why),
            }
        }
        (ended, changed)
    }

    async fn end_copy(
        &self,
        client: &mut Client,
        service: &ServiceKey,
        step: &Step,
        endpoint: &Endpoint,
    ) -> Result<()> {
        // First of all no more beats: they could make it again.
        let ended = {
            let mut memory = self.memory();
            let copies = memory.made.get_mut(service);
            copies.and_then(|copies| copies.remove(endpoint))
        };
        if matches!(step, Step::Forget(_)) {
            return Ok(());
        }
        let registered = ended.and_then(|copy| copy.wrote).unwrap_or_else(|| Registered {
            instance: Arc::default(),
            healthy: true,
        });
        let namespace = service.namespace_id();
        let copy = full(service, endpoint, &registered, true);
        let done = withdraw(client, namespace.as_public_str(), copy).await;
        if done.is_err() {
            // The next comparison tries again.
            let mut memory = self.memory();
            let copies = memory.made.entry(service.clone()).or_default();
            copies.insert(endpoint.clone(), Copy::default());
        }
        done.map_err(|error| error.to_string())
    }

    async fn register_there(
        &self,
        client: &mut Client,
        service: &ServiceKey,
        endpoint: &Endpoint,
        what: &Registered,
    ) -> Result<()> {
        let copy = self.copy_of(service, endpoint, what);
        let namespace = service.namespace_id();
        let done = client.register_instance(namespace.as_public_str(), &copy).await;
        let wrote = done.is_ok().then(|| what.clone());
        let made = Copy {
            wrote,
            wrote_ms: self.now_ms(),
            listed: None,
        };
        // Also after a failure: it may have been registered.
        let mut memory = self.memory();
        let copies = memory.made.entry(service.clone()).or_default();
        copies.insert(endpoint.clone(), made);
        done.map_err(|error| error.to_string())
    }

    pub(super) fn settle(&self, service: &ServiceKey, endpoint: &Endpoint, listed: &Registered) {
        let mut memory = self.memory();
        let copies = memory.made.entry(service.clone()).or_default();
        let copy = copies.entry(endpoint.clone()).or_default();
        copy.wrote.get_or_insert_with(|| listed.clone());
        copy.listed = Some(listed.clone());
    }
}

impl OtherSide {
    /// Takes over the counts of a newer complete list. Returns the services of which it says something else.
    fn differences(&mut self, newer: OtherSide) -> Vec<ServiceKey> {
        let changed = newer.services.iter();
        let changed = changed.filter(|(name, there)| self.services.get(*name) != Some(*there));
        let mut found: Vec<ServiceKey> = changed.map(|(name, _)| name.clone()).collect();
        let gone = self
            .services
            .keys()
            .filter(|name| !newer.services.contains_key(*name));
        found.extend(gone.cloned());
        self.others = newer.others;
        found
    }
}

impl Found {
    /// Services that the steps change at the other registry.
    fn changed_there(&self) -> BTreeSet<ServiceKey> {
        let is_change = |step: &Step| {
            matches!(
                step,
                Step::DeleteThere(_) | Step::CopyThere(..) | Step::ChangeThere(..)
            )
        };
        let changed = self.there.iter().filter(|(_, steps)| steps.iter().any(is_change));
        changed.map(|(service, _)| service.clone()).collect()
    }

    fn add(&mut self, name: &ServiceKey, here: &Sides, steps: Vec<Step>) {
        let mut there = Vec::new();
        let mut gone = Vec::new();
        let mut is_kept = !here.clients.is_empty();
        for step in steps {
            match step {
                Step::CopyHere(endpoint, what) => {
                    is_kept = true;
                    self.copies.push((name.clone(), endpoint, Some(what)));
                }
                Step::Replaced(endpoint) => self.replaced.push((name.clone(), endpoint, None)),
                Step::Gone(endpoint) => gone.push((name.clone(), endpoint)),
                step => there.push(step),
            }
        }
        let without = if !gone.is_empty() && here.clients.len() >= gone.len() {
            RemovalEffect::Replaced
        } else if !is_kept && gone.len() == here.copies.len() {
            RemovalEffect::EmptiesService
        } else {
            RemovalEffect::LeavesOthers
        };
        self.gone.extend(gone.into_iter().map(|place| (place, without)));
        if !there.is_empty() {
            self.there.push((name.clone(), there));
        }
    }
}
