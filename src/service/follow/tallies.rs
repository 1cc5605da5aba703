//! Numbers of instances. They are kept for each service, so that a change does not count everything again.

use std::collections::HashMap;

use domain::follow::Plan;
use domain::model::ServiceKey;
use domain::naming::Sides;

/// Numbers of instances.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Tally {
    /// Copies here.
    pub(super) copies: u64,
    /// Registered here by applications.
    pub(super) here: u64,
    /// Registered there by applications.
    pub(super) there: u64,
    /// Persistent instances here.
    pub(super) persistent: u64,
}

/// The numbers of all services.
#[derive(Debug, Default)]
pub(super) struct Tallies {
    services: HashMap<ServiceKey, Tally>,
    total: Tally,
}

impl Tallies {
    /// Counts a service anew.
    pub(super) fn set(&mut self, service: &ServiceKey, ours: &Sides, plan: &Plan) {
        let now = Tally {
            copies: ours.copies.len() as u64,
            here: ours.clients.len() as u64,
            there: plan.applications as u64,
            persistent: ours.persistent.len() as u64,
        };
        let before = match now == Tally::default() {
            true => self.services.remove(service),
            false => self.services.insert(service.clone(), now),
        };
        let before = before.unwrap_or_default();
        let total = &mut self.total;
        total.copies = total.copies + now.copies - before.copies;
        total.here = total.here + now.here - before.here;
        total.there = total.there + now.there - before.there;
        total.persistent = total.persistent + now.persistent - before.persistent;
    }

    /// The numbers of all services together.
    pub(super) fn total(&self) -> Tally {
        self.total
    }
}
