//! Keeps the persistent instances of both sides equal. They are copied like configs: no side owns them, and they need no
//! beats.

use std::collections::{BTreeMap, BTreeSet};

use super::leader::Follower;
use super::memory::About;
use super::report::Removing;
use super::services::{There, full};
use super::site::ONLY_HERE;
use super::{Followed, Note, Side};
use crate::service::caller::Caller;
use client::Client;
use domain::follow::{Agreed, Registered, RemovalEffect, Step};
use domain::model::{Endpoint, Md5, ServiceKey};
use domain::naming::Sides;

type Place = (ServiceKey, Endpoint);
/// The services of both sides.
#[derive(Clone, Copy)]
pub(super) struct Compared<'a> {
    pub(super) theirs: &'a BTreeMap<ServiceKey, There>,
    pub(super) ours: &'a BTreeMap<ServiceKey, Sides>,
    /// Names of the services to compare.
    pub(super) names: &'a BTreeSet<ServiceKey>,
}

type Result<T> = std::result::Result<T, String>;

impl Follower {
    /// Compares the persistent instances once, and copies what has changed. Returns the removals that wait.
    pub(super) async fn compare_persistent(
        &self,
        client: &mut Client,
        Compared { theirs, ours, names }: Compared<'_>,
        confirmed: Option<u64>,
    ) -> Result<Removing> {
        let there = |(service, endpoint): &Place| theirs.get(service)?.persistent.get(endpoint);
        let here = |(service, endpoint): &Place| ours.get(service)?.persistent.get(endpoint);
        let mut removing = Removing::default();
        let work = {
            let mut memory = self.memory();
            let memory = &mut *memory;
            let places = places(&memory.persistent, Compared { theirs, ours, names });
            let mut work = Vec::new();
            let (mut gone_here, mut gone_there) = (Vec::new(), Vec::new());
            for place in places {
                let pair = (there(&place).map(md5), here(&place).map(md5));
                let known = memory.persistent.get(&place.0);
                let known = known.and_then(|known| known.get(&place.1)).copied();
                match self.task.step(pair.0, pair.1, known) {
                    Step::Nothing => memory.succeed_with(|| about(&place)),
                    Step::OnlyHere => memory.fail(about(&place), pair, ONLY_HERE.to_owned()),
                    Step::RemoveFrom(Side::Theirs) => gone_here.push((place, RemovalEffect::LeavesOthers)),
                    Step::RemoveFrom(Side::Ours) => gone_there.push((place, RemovalEffect::LeavesOthers)),
                    step => work.push((place, step)),
                }
            }
            memory.forget_failures(|about| match about {
                About::Persistent(service, endpoint) if names.contains(service) => {
                    let place = (service.clone(), endpoint.clone());
                    there(&place).is_none() && here(&place).is_none()
                }
                _ => false,
            });
            let known: usize = memory.persistent.values().map(BTreeMap::len).sum();
            let kept = known.saturating_sub(gone_here.len() + gone_there.len());
            for (side, gone) in [(Side::Theirs, gone_here), (Side::Ours, gone_there)] {
                let removals = memory.persistent_removals.of(side);
                let judged = removals.judge(self.now_ms(), gone, kept, confirmed);
                removing.add(&judged);
                let remove = judged.remove.into_iter();
                work.extend(remove.map(|place| (place, Step::RemoveFrom(side))));
            }
            work
        };
        for (place, step) in work {
            let done = self
                .copy_persistent(client, &place, step, there(&place), here(&place))
                .await;
            let about = about(&place);
            match done {
                Ok(note) => {
                    self.note_persistent(place, note).await?;
                    self.memory().succeed(&about);
                }
                Err(why) => self.memory().fail(about, (None, None), why),
            }
        }
        Ok(removing)
    }

    /// Carries out a step. Returns what is remembered afterwards.
    async fn copy_persistent(
        &self,
        client: &mut Client,
        (service, endpoint): &Place,
        step: Step,
        there: Option<&Registered>,
        here: Option<&Registered>,
    ) -> Result<Option<Agreed>> {
        let registry = &self.parts.registry;
        let namespace = service.namespace_id();
        let namespace = namespace.as_public_str();
        let equal = |what: &Registered| Agreed {
            theirs: md5(what),
            ours: md5(what),
        };
        match (step, there, here) {
            (Step::Agree(agreed), ..) => Ok(Some(agreed)),
            (Step::CopyTo(Side::Ours) | Step::Settle(Side::Theirs), Some(there), _) => {
                let instance = (*there.instance).clone();
                let place = (service.clone(), endpoint.clone());
                let caller = Caller::follower();
                let done = registry.register_persistent(place.0, place.1, instance, there.healthy, &caller);
                done.await.map_err(|error| error.to_string())?;
                // Earlier changes by operators here would hide the newer one from there.
                let kept = self.drop_override(service, endpoint).await?;
                let shown = Registered {
                    instance: kept.unwrap_or_default().over(&there.instance),
                    healthy: there.healthy,
                };
                Ok(Some(Agreed {
                    theirs: md5(there),
                    ours: md5(&shown),
                }))
            }
            (Step::CopyTo(Side::Theirs) | Step::Settle(Side::Ours), _, Some(here)) => {
                let copy = full(service, endpoint, here, false);
                let done = client.register_instance(namespace, &copy).await;
                done.map_err(|error| error.to_string())?;
                Ok(Some(equal(here)))
            }
            (Step::RemoveFrom(Side::Ours), ..) => {
                let caller = Caller::follower();
                let done = registry.deregister_persistent(service.clone(), endpoint.clone(), &caller);
                done.await.map_err(|error| error.to_string())?;
                Ok(None)
            }
            (Step::RemoveFrom(Side::Theirs), Some(there), _) => {
                let copy = full(service, endpoint, there, false);
                let done = client.deregister_instance(namespace, &copy).await;
                done.map_err(|error| error.to_string())?;
                Ok(None)
            }
            _ => Ok(None),
        }
    }

    async fn note_persistent(&self, (service, endpoint): Place, agreed: Option<Agreed>) -> Result<()> {
        let about = Followed::Persistent(service.clone(), endpoint.clone());
        let note = agreed.map(|agreed| Note::Agreed { agreed, lost: None });
        let noted = self.parts.follow.note(vec![(about, note)]).await;
        noted.map_err(|error| error.to_string())?;
        let mut memory = self.memory();
        match agreed {
            Some(agreed) => {
                let known = memory.persistent.entry(service).or_default();
                known.insert(endpoint, agreed);
            }
            None => {
                if let Some(known) = memory.persistent.get_mut(&service) {
                    known.remove(&endpoint);
                    if known.is_empty() {
                        memory.persistent.remove(&service);
                    }
                }
            }
        }
        Ok(())
    }
}

fn about((service, endpoint): &Place) -> About {
    About::Persistent(service.clone(), endpoint.clone())
}

/// The persistent instances of the named services that are known on either side. Services with ephemeral ones have none.
fn places(
    known: &BTreeMap<ServiceKey, BTreeMap<Endpoint, Agreed>>,
    Compared { theirs, ours, names }: Compared<'_>,
) -> BTreeSet<Place> {
    let mut places = BTreeSet::new();
    for name in names {
        let (there, here) = (theirs.get(name), ours.get(name));
        let is_ephemeral = there.is_some_and(|there| !there.ephemeral.is_empty())
            || here.is_some_and(|here| !here.clients.is_empty());
        if is_ephemeral {
            continue;
        }
        let there = there.into_iter().flat_map(|there| there.persistent.keys());
        let here = here.into_iter().flat_map(|here| here.persistent.keys());
        let known = known.get(name).into_iter().flat_map(BTreeMap::keys);
        let endpoints = there.chain(here).chain(known);
        places.extend(endpoints.map(|endpoint| (name.clone(), endpoint.clone())));
    }
    places
}

/// Stands for everything that is copied. Each side checks the health by itself.
fn md5(what: &Registered) -> Md5 {
    let instance = &what.instance;
    let metadata: Vec<(&str, &str)> = instance.metadata.iter().collect();
    let text = format!("{} {} {metadata:?}", instance.weight, instance.enabled);
    Md5::of(text.as_bytes())
}
