//! What the follower knows of one service, and the comparison of its two sides.

use std::collections::BTreeSet;

use super::copies_here::CopiesHere;
use super::copies_there::CopiesThere;
use super::persistent::PersistentPairs;
use super::plan::{Comparison, Plan, Target};
use super::{Note, Registered, RemovalEffect, Side};
use crate::model::Endpoint;

/// Why nothing is copied of a service.
const MIXED: &str =
    "the service has persistent instances in one registry and ephemeral instances in the other";

/// What the follower knows of one service. Only its notes outlast a change of the leader.
#[derive(Clone, Debug, Default)]
pub struct ServiceMemory {
    there: CopiesThere,
    here: CopiesHere,
    persistent: PersistentPairs,
    /// The contact during which the service was last read.
    contact: Option<u64>,
    /// What was missing there when that contact began. A restart may have lost it.
    doubted: BTreeSet<Endpoint>,
    /// Whether a removal waits.
    is_removing: bool,
}

impl ServiceMemory {
    /// Compares both sides. The plan counts as tried: what does not show is planned again after a while.
    pub fn compare(&mut self, sides: Comparison<'_>) -> Plan {
        let (there, here) = (sides.there, sides.here);
        let mut plan = Plan::default();
        let is_mixed = (!there.ephemeral.is_empty() && !here.persistent.is_empty())
            || (!there.persistent.is_empty() && !here.clients.is_empty());
        if is_mixed {
            plan.refusal = Some(MIXED);
            return plan;
        }
        let sorted = self.there.sort(sides);
        plan.applications = sorted.applications.len();
        if !sides.rules.is_read_only {
            self.there.compare(sides, &sorted, &mut plan);
        }
        self.here.compare(sides, &sorted, &self.there, &mut plan);
        if there.ephemeral.is_empty() && here.clients.is_empty() {
            self.persistent.compare(sides, &mut plan);
        }
        self.witness(there.contact, &mut plan);
        self.is_removing = !(plan.gone.is_empty() && plan.removed.is_empty());
        plan
    }

    /// Marks the removals that the other registry has made during one unbroken contact.
    fn witness(&mut self, contact: Option<u64>, plan: &mut Plan) {
        let is_unbroken = contact.is_some() && std::mem::replace(&mut self.contact, contact) == contact;
        let copies = plan.gone.iter_mut().map(|(endpoint, effect)| (endpoint, effect));
        let persistent = plan.removed.iter_mut().filter(|(side, ..)| *side == Side::Ours);
        let before = std::mem::take(&mut self.doubted);
        for (endpoint, effect) in copies.chain(persistent.map(|(_, endpoint, effect)| (endpoint, effect))) {
            match is_unbroken && !before.contains(endpoint) {
                true => *effect = RemovalEffect::Witnessed,
                false => drop(self.doubted.insert(endpoint.clone())),
            }
        }
    }

    /// Takes over what the replicated state has of an instance: at the beginning, and after a note of a plan was stored.
    pub fn noted(&mut self, target: Target, endpoint: &Endpoint, note: Option<Note>) {
        match target {
            Target::Persistent => self.persistent.noted(endpoint, note),
            Target::Copy | Target::Application => self.there.noted(endpoint, note),
        }
    }

    /// Records that a persistent instance was deregistered there. It is listed a little longer.
    pub fn deregistered(&mut self, now_ms: u64, endpoint: &Endpoint) {
        self.persistent.deregistered(now_ms, endpoint);
    }

    /// The copies there that need beats.
    pub fn copies_there(&self) -> impl Iterator<Item = &Endpoint> {
        self.there.living()
    }

    /// What a copy there is registered as. `None` if it has ended; `Some(None)` if it was not compared yet.
    pub fn copy_there(&self, endpoint: &Endpoint) -> Option<Option<&Registered>> {
        self.there.content(endpoint)
    }

    /// Whether the service must be compared again, even if nothing changes.
    pub fn is_unfinished(&self) -> bool {
        self.is_removing
            || self.there.is_unfinished()
            || self.here.is_unfinished()
            || self.persistent.is_unfinished()
    }

    /// Whether it must also be read again, because a write is about to show.
    pub fn expects_news(&self, now_ms: u64) -> bool {
        self.there.expects_news(now_ms)
            || self.here.expects_news(now_ms)
            || self.persistent.expects_news(now_ms)
    }

    /// Whether nothing would be lost without it, for a service that has no instances.
    pub fn is_empty(&self) -> bool {
        !self.is_unfinished() && self.there.is_empty() && self.persistent.is_empty()
    }
}
