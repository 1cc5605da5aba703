//! Which ephemeral instances of a service are copied to the other side, and which copies end.
//!
//! Only what an application has registered itself is copied, never a copy. Copies here are known from the replicated
//! state. Copies there carry a mark in their metadata, and the replicated state lists them too, because anybody can
//! overwrite metadata.
//!
//! An application is recognized by its address and port. If it registers on both sides, its copy there ends.

use std::collections::{BTreeMap, HashSet};

use super::Registered;
use crate::model::Endpoint;
use crate::naming::{Metadata, MetadataPatch, OverridePatch};

/// Time after which a copy there is taken as it is listed, ms. Until then, a list may be older than the copy. After it,
/// a difference means that the server has changed what it was given.
const SETTLED_MS: u64 = 10_000;

/// Who has registered an instance there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Made {
    /// The instance's application, or somebody in its place.
    ByApplication,
    /// This cluster: it is a copy.
    ByUs,
    /// The follower of another cluster.
    ByAnother,
}

/// An instance as the other registry lists it.
#[derive(Clone, Debug, PartialEq)]
pub struct Listed {
    /// IP address, port and cluster of the instance.
    pub endpoint: Endpoint,
    /// Settings of the instance, without the mark of a copy.
    pub registered: Registered,
    /// Who has registered it, by its mark.
    pub made: Made,
}

/// A copy there, as this cluster remembers it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Copy {
    /// What was registered last; `None` if another node did it.
    pub wrote: Option<Registered>,
    /// When it was registered, ms.
    pub wrote_ms: u64,
    /// How the other registry lists it; `None` until that is certain.
    pub listed: Option<Registered>,
}

/// What both sides and this cluster's memory say about a service.
#[derive(Clone, Copy, Debug)]
pub struct Service<'a> {
    /// Everything that the other registry lists. It can list an address twice: Nacos 2 does so if the application is
    /// connected by gRPC and its copy is kept alive over HTTP.
    pub theirs: &'a [Listed],
    /// Instances that applications have registered here, as readers see them.
    pub ours: &'a BTreeMap<Endpoint, Registered>,
    /// Copies here, as the other registry listed them.
    pub copies: &'a BTreeMap<Endpoint, Registered>,
    /// Copies here that an operator has changed here, as readers see them.
    pub changed: &'a BTreeMap<Endpoint, Registered>,
    /// Copies there.
    pub made: &'a BTreeMap<Endpoint, Copy>,
}

/// Something to do. Steps are carried out in the order in which they are returned.
#[derive(Clone, Debug, PartialEq)]
pub enum Step {
    /// Deregister a copy there, then forget it.
    DeleteThere(Endpoint),
    /// Send no more beats for a copy there, and forget it. It is gone, or its application has registered in its place.
    Forget(Endpoint),
    /// Remember a copy there, then register it or update it.
    CopyThere(Endpoint, Registered),
    /// Remember how the other registry lists a copy.
    Settled(Endpoint, Registered),
    /// An operator has changed a copy there: make the change here. The instance was listed with the first content and is
    /// now listed with the second.
    ChangeHere(Endpoint, Registered, Registered),
    /// Register a copy here or update it.
    CopyHere(Endpoint, Registered),
    /// An operator has changed a copy here: make the change there.
    ChangeThere(Endpoint, Registered),
    /// The other registry has taken over a change that was made to a copy here.
    Arrived(Endpoint),
    /// Remove a copy here. Its application has registered here, or at another place there.
    Replaced(Endpoint),
    /// Remove a copy here, within the limits for removals: the other registry no longer lists the instance.
    Gone(Endpoint),
}

type Address<'a> = (&'a str, u16);

fn address(endpoint: &Endpoint) -> Address<'_> {
    (&endpoint.ip, endpoint.port)
}

/// What the other registry lists, by who has registered it.
struct Sorted<'a> {
    applications: BTreeMap<&'a Endpoint, &'a Registered>,
    addresses: HashSet<Address<'a>>,
    copies: BTreeMap<&'a Endpoint, &'a Registered>,
}

impl Service<'_> {
    /// Everything to do for this service.
    pub fn steps(&self, now_ms: u64) -> Vec<Step> {
        let there = self.sorted();
        let mut steps = Vec::new();
        self.end_copies_there(&there, &mut steps);
        for (endpoint, registered) in self.ours {
            if !there.addresses.contains(&address(endpoint)) {
                let listed = there.copies.get(endpoint).copied();
                steps.extend(self.copy_there(now_ms, endpoint, registered, listed));
            }
        }
        self.copy_here(&there, &mut steps);
        steps
    }

    /// What to do here, for a registry where nothing may be written.
    pub fn steps_here(&self) -> Vec<Step> {
        let mut steps = Vec::new();
        self.copy_here(&self.sorted(), &mut steps);
        steps.retain(|step| !matches!(step, Step::ChangeThere(..) | Step::Arrived(_)));
        steps
    }

    fn sorted(&self) -> Sorted<'_> {
        let copies = self.theirs.iter().filter(|listed| listed.made == Made::ByUs);
        let mut copies: BTreeMap<_, _> = copies.map(|one| (&one.endpoint, &one.registered)).collect();
        let mut applications = BTreeMap::new();
        for listed in self.theirs {
            if listed.made != Made::ByApplication {
                continue;
            }
            if !copies.contains_key(&listed.endpoint) && self.has_lost_its_mark(listed) {
                copies.insert(&listed.endpoint, &listed.registered);
            } else {
                applications.insert(&listed.endpoint, &listed.registered);
            }
        }
        let addresses = applications.keys().map(|endpoint| address(endpoint)).collect();
        Sorted {
            applications,
            addresses,
            copies,
        }
    }

    /// True for a copy whose metadata somebody has replaced. An application that has registered in its place has the
    /// metadata that it has here.
    fn has_lost_its_mark(&self, listed: &Listed) -> bool {
        let copy = self
            .made
            .get(&listed.endpoint)
            .and_then(|copy| copy.wrote.as_ref());
        let here = self.ours.get(&listed.endpoint);
        let differs = |known: &Registered| known.instance.metadata != listed.registered.instance.metadata;
        copy.is_some_and(differs) && here.is_some_and(differs)
    }

    /// Ends copies there whose application is gone here, or is registered there itself.
    fn end_copies_there(&self, there: &Sorted<'_>, steps: &mut Vec<Step>) {
        let ended = |endpoint: &Endpoint| {
            !self.ours.contains_key(endpoint) || there.addresses.contains(&address(endpoint))
        };
        // Copies are looked for in the list, too: a node may have stopped between two steps.
        let listed = there.copies.keys().filter(|endpoint| ended(endpoint));
        steps.extend(listed.map(|endpoint| Step::DeleteThere((*endpoint).clone())));
        let known = self.made.keys().filter(|endpoint| ended(endpoint));
        let gone = known.filter(|endpoint| !there.copies.contains_key(endpoint));
        steps.extend(gone.map(|endpoint| Step::Forget(endpoint.clone())));
    }

    /// What to do for an instance here that is not registered there by its application.
    fn copy_there(
        &self,
        now_ms: u64,
        endpoint: &Endpoint,
        registered: &Registered,
        listed: Option<&Registered>,
    ) -> Option<Step> {
        let copy = || Some(Step::CopyThere(endpoint.clone(), registered.clone()));
        let (Some(made), Some(listed)) = (self.made.get(endpoint), listed) else {
            return copy();
        };
        let settled = || Some(Step::Settled(endpoint.clone(), listed.clone()));
        match (&made.wrote, &made.listed) {
            // Another node made this copy.
            (None, _) if is_same(registered, listed) => settled(),
            (None, _) => copy(),
            (Some(wrote), _) if !is_same(wrote, registered) => copy(),
            (Some(wrote), None) => {
                let is_certain = is_same(wrote, listed) || now_ms >= made.wrote_ms + SETTLED_MS;
                is_certain.then(settled).flatten()
            }
            (Some(_), Some(before)) if is_same(before, listed) => None,
            (Some(_), Some(before)) => {
                Some(Step::ChangeHere(endpoint.clone(), before.clone(), listed.clone()))
            }
        }
    }

    /// Updates the copies here. New ones come first, so that readers never see a service without its instances. An
    /// application that is registered on both sides has a copy, too: nobody sees it before the application leaves here.
    fn copy_here(&self, there: &Sorted<'_>, steps: &mut Vec<Step>) {
        let ours: HashSet<Address<'_>> = self.ours.keys().map(address).collect();
        let is_elsewhere = |endpoint: &Endpoint| {
            let is_here = self.ours.contains_key(endpoint);
            ours.contains(&address(endpoint)) && !is_here
        };
        for (endpoint, registered) in &there.applications {
            if !is_elsewhere(endpoint) && self.copies.get(endpoint) != Some(registered) {
                steps.push(Step::CopyHere((*endpoint).clone(), (*registered).clone()));
            }
        }
        for (endpoint, changed) in self.changed {
            match there.applications.get(endpoint) {
                Some(listed) if is_same(listed, changed) => steps.push(Step::Arrived(endpoint.clone())),
                Some(_) => steps.push(Step::ChangeThere(endpoint.clone(), changed.clone())),
                None => {}
            }
        }
        for endpoint in self.copies.keys() {
            let address = address(endpoint);
            let is_listed = there.applications.contains_key(endpoint);
            if is_elsewhere(endpoint) || (!is_listed && ours.contains(&address)) {
                steps.push(Step::Replaced(endpoint.clone()));
            } else if !is_listed {
                steps.push(match there.addresses.contains(&address) {
                    true => Step::Replaced(endpoint.clone()),
                    false => Step::Gone(endpoint.clone()),
                });
            }
        }
    }
}

/// Compares everything except the health, which each side finds out for itself.
fn is_same(one: &Registered, other: &Registered) -> bool {
    one.instance == other.instance
}

/// The changes that lead from one content of an instance to another, as changes by an operator.
pub fn changes(before: &Registered, after: &Registered) -> Vec<OverridePatch> {
    let (before, after) = (&before.instance, &after.instance);
    let given: Metadata = after
        .metadata
        .iter()
        .filter(|(name, value)| before.metadata.get(name) != Some(value))
        .collect();
    let taken = before.metadata.iter().map(|(name, _)| name);
    let taken = taken.filter(|name| after.metadata.get(name).is_none());
    let taken: std::collections::BTreeSet<Box<str>> = taken.map(Box::from).collect();
    let first = OverridePatch {
        weight: (before.weight != after.weight).then_some(after.weight),
        enabled: (before.enabled != after.enabled).then_some(after.enabled),
        metadata: match given.is_empty() {
            true => MetadataPatch::Keep,
            false => MetadataPatch::Merge(given),
        },
        ..OverridePatch::default()
    };
    let second = OverridePatch {
        metadata: match taken.is_empty() {
            true => MetadataPatch::Keep,
            false => MetadataPatch::Remove(taken),
        },
        ..OverridePatch::default()
    };
    let patches = [first, second].into_iter();
    patches
        .filter(|patch| *patch != OverridePatch::default())
        .collect()
}
