//! The sync state of one service, and the comparison of its local and remote sides.

use std::collections::BTreeSet;

use super::copies_here::CopiesHere;
use super::copies_there::CopiesThere;
use super::persistent::PersistentPairs;
use super::plan::{Comparison, Plan, Target};
use super::{Note, Registered, RemovalEffect, Side};
use crate::model::Endpoint;

/// Reason reported for a service that is not synced because its instance types differ.
const MIXED: &str =
    "the service has persistent instances in one registry and ephemeral instances in the other";

/// The sync state of one service. Only its sync records survive a leader change.
#[derive(Clone, Debug, Default)]
pub struct ServiceMemory {
    there: CopiesThere,
    here: CopiesHere,
    persistent: PersistentPairs,
    /// The session in which the service was last read.
    contact: Option<u64>,
    /// Instances that were missing remotely when that session began. They may have been lost in a restart.
    doubted: BTreeSet<Endpoint>,
    /// Whether a removal is pending.
    is_removing: bool,
}

impl ServiceMemory {
    /// Compares both sides. The returned plan is assumed to be attempted; actions that have no visible effect are
    /// planned again after a delay.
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

    /// Marks the removals that the remote registry performed within one uninterrupted session.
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

    /// Loads the sync record of an instance from the replicated state. Called on startup, and after a record from a
    /// plan is stored.
    pub fn noted(&mut self, target: Target, endpoint: &Endpoint, note: Option<Note>) {
        match target {
            Target::Persistent => self.persistent.noted(endpoint, note),
            Target::Copy | Target::Application => self.there.noted(endpoint, note),
        }
    }

    /// Records that a persistent instance was deregistered remotely. It stays listed for a short time.
    pub fn deregistered(&mut self, now_ms: u64, endpoint: &Endpoint) {
        self.persistent.deregistered(now_ms, endpoint);
    }

    /// Returns the remote copies that need heartbeats.
    pub fn copies_there(&self) -> impl Iterator<Item = &Endpoint> {
        self.there.living()
    }

    /// Returns the registered content of a remote copy: `None` if it was removed, `Some(None)` if it has not been
    /// compared yet.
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

    /// Whether the remote service must also be read again, because a write is about to become visible.
    pub fn expects_news(&self, now_ms: u64) -> bool {
        self.there.expects_news(now_ms)
            || self.here.expects_news(now_ms)
            || self.persistent.expects_news(now_ms)
    }

    /// Whether this state can be dropped without loss, provided that the service has no instances.
    pub fn is_empty(&self) -> bool {
        !self.is_unfinished() && self.there.is_empty() && self.persistent.is_empty()
    }
}
