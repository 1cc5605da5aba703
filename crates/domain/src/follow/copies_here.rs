//! The copies here of instances that applications have registered there.
//!
//! An application that is registered on both sides has a copy, too: nobody sees it before the application leaves here.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use super::copies_there::{Address, CopiesThere, Sorted, address};
use super::link::Link;
use super::plan::{Comparison, Plan, Target, Verb};
use super::{Registered, RemovalEffect};
use crate::model::Endpoint;

/// Time for which Nacos keeps an instance offline after it has gone, ms.
const HELD_MS: u64 = 60_000;

/// What is known of the copies here, besides what the registry has.
#[derive(Clone, Debug, Default)]
pub(super) struct CopiesHere {
    /// Instances with a change from here that is on its way there.
    edited: BTreeMap<Endpoint, Link>,
    /// Copies of offline instances that are gone there, with the time since when, ms. Such a copy keeps its application
    /// offline if that starts here (`naming::service`), until the other registry has shown whether an operator wants that.
    held: BTreeMap<Endpoint, u64>,
}

impl CopiesHere {
    pub(super) fn compare(
        &mut self,
        sides: Comparison<'_>,
        sorted: &Sorted<'_>,
        made: &CopiesThere,
        plan: &mut Plan,
    ) {
        let here = sides.here;
        let ours: HashSet<Address<'_>> = here.clients.keys().map(address).collect();
        let is_elsewhere =
            |endpoint: &Endpoint| ours.contains(&address(endpoint)) && !here.clients.contains_key(endpoint);
        let (mut edited, held) = (std::mem::take(&mut self.edited), std::mem::take(&mut self.held));
        for (&endpoint, &listed) in &sorted.applications {
            if is_elsewhere(endpoint) {
                continue;
            }
            if here.copies.get(endpoint) != Some(listed) {
                plan.copies.push((endpoint.clone(), Some(listed.clone())));
            }
            let link = edited.remove(endpoint);
            if !sides.rules.is_read_only && (link.is_some() || here.overrides.contains_key(endpoint)) {
                let mut link = link.unwrap_or_default();
                let may_end = made.may_end_edit(sides.now_ms, endpoint);
                carry_edits(sides, endpoint, listed, &mut link, may_end, plan);
                if !link.sent().is_empty() || link.is_edited {
                    self.edited.insert(endpoint.clone(), link);
                }
            }
        }
        let mut gone = Vec::new();
        for (endpoint, copy) in &here.copies {
            if sorted.applications.contains_key(endpoint) && !is_elsewhere(endpoint) {
                continue;
            }
            let has_moved =
                ours.contains(&address(endpoint)) || sorted.addresses.contains(&address(endpoint));
            let can_hold = sides.rules.keeps_edits && !sides.rules.is_read_only && copy.instance.is_out();
            let since_ms = held.get(endpoint).copied().unwrap_or(sides.now_ms);
            // Changes by operators are made before copies are removed.
            if can_hold && !made.is_listed(endpoint) && sides.now_ms < since_ms + HELD_MS {
                self.held.insert(endpoint.clone(), since_ms);
            } else if has_moved || can_hold {
                plan.copies.push((endpoint.clone(), None));
            } else {
                gone.push(endpoint.clone());
            }
        }
        let effect = if here.clients.len() >= gone.len() {
            RemovalEffect::Replaced
        } else if here.clients.is_empty() && sorted.applications.is_empty() {
            RemovalEffect::EmptiesService
        } else {
            RemovalEffect::LeavesOthers
        };
        plan.gone
            .extend(gone.into_iter().map(|endpoint| (endpoint, effect)));
    }

    pub(super) fn is_unfinished(&self) -> bool {
        !(self.edited.is_empty() && self.held.is_empty())
    }

    pub(super) fn expects_news(&self, now_ms: u64) -> bool {
        self.edited.values().any(|link| link.expects_news(now_ms))
    }
}

/// Merges what an operator has set here with what is listed there. The stored copy is the base: it is the list before.
/// While the edit there `may_end` with no operator's doing, ours wins unless the instance goes offline. It is made again
/// afterwards.
fn carry_edits(
    sides: Comparison<'_>,
    endpoint: &Endpoint,
    listed: &Registered,
    link: &mut Link,
    may_end: bool,
    plan: &mut Plan,
) {
    let there = &listed.instance;
    let has_ended = link.is_edited && !may_end;
    let stored = sides
        .here
        .copies
        .get(endpoint)
        .filter(|_| !(may_end && there.enabled));
    let base = stored.map_or(there, |copy| &copy.instance);
    link.base = Some(Arc::clone(base));
    let wanted = Registered {
        instance: link.merge(&sides.here.shown(endpoint, base), there),
        healthy: listed.healthy,
    };
    link.is_edited = may_end;
    plan.patch(endpoint, &sides.here.shown(endpoint, there), &wanted.instance);
    if link.write(sides.now_ms, &wanted.instance, Some(there)).is_some() || has_ended {
        plan.write(Verb::Edit, Target::Application, endpoint, &wanted);
    }
}
