//! Postpones the first push of services that this node does not know, during a subscription storm.
//!
//! While a fleet starts, many applications subscribe to a service before its first instance registers. Their first push
//! would repeat the empty list of the response, only to be superseded by the push of the instances. It cannot be
//! omitted: the Java SDK discards the response after a reconnect, and may still list instances of a deleted service.

use std::collections::HashMap;
use std::time::Duration;

use tokio::time::Instant;

use domain::model::ServiceKey;

/// Maximum time for which a push is postponed, if the storm does not end.
pub const UNKNOWN_SERVICE_DELAY_MAX: Duration = Duration::from_secs(60);
/// Maximum numbers of services and of pushes. Additional pushes are not postponed.
const SERVICES_MAX: usize = 10_000;
const PUSHES_MAX: usize = 1_000_000;

/// The clients `C` whose first push of a service is postponed. Does not read the clock.
#[derive(Debug)]
pub(super) struct PostponedPushes<C> {
    clients: HashMap<ServiceKey, Vec<C>>,
    /// Total length of the lists in `clients`.
    push_count: usize,
    /// When the first push was postponed; `None` if there was none since [`PostponedPushes::take_due`].
    since: Option<Instant>,
}

impl<C> Default for PostponedPushes<C> {
    fn default() -> Self {
        PostponedPushes {
            clients: HashMap::new(),
            push_count: 0,
            since: None,
        }
    }
}

impl<C> PostponedPushes<C> {
    /// Postpones a push. Returns false if too many are postponed.
    pub(super) fn add(&mut self, service: &ServiceKey, client: C, now: Instant) -> bool {
        if self.clients.len() >= SERVICES_MAX || self.push_count >= PUSHES_MAX {
            return false;
        }
        self.clients.entry(service.clone()).or_default().push(client);
        self.push_count += 1;
        self.since.get_or_insert(now);
        true
    }

    /// Cancels the pushes of a service, because all of its subscribers are about to be notified of a change.
    pub(super) fn cancel(&mut self, service: &ServiceKey) {
        self.push_count -= self.clients.remove(service).map_or(0, |clients| clients.len());
    }

    /// When the postponed pushes are due, given the time at which the storm will have subsided.
    pub(super) fn deadline(&self, subsided_at: Option<Instant>) -> Option<Instant> {
        let latest = self.since? + UNKNOWN_SERVICE_DELAY_MAX;
        Some(subsided_at.map_or(latest, |subsided_at| subsided_at.min(latest)))
    }

    /// Takes all postponed pushes if they are due.
    pub(super) fn take_due(
        &mut self,
        subsided_at: Option<Instant>,
        now: Instant,
    ) -> HashMap<ServiceKey, Vec<C>> {
        match self.deadline(subsided_at) {
            Some(deadline) if deadline <= now => std::mem::take(self).clients,
            _ => HashMap::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use domain::model::NamespaceId;

    use super::*;
    use crate::clock;

    #[test]
    fn services_and_pushes_are_limited_until_they_are_cancelled() {
        let key = |number: usize| ServiceKey::new(&NamespaceId::default(), "g", &number.to_string());
        let mut postponed = PostponedPushes::default();
        let now = clock::now();
        let added = (0..).take_while(|number| postponed.add(&key(*number), (), now));
        assert_eq!(added.count(), SERVICES_MAX);
        postponed.cancel(&key(0));
        let service = key(1);
        let added = (0..).take_while(|_| postponed.add(&service, (), now));
        assert_eq!(added.count(), PUSHES_MAX - SERVICES_MAX + 1);
        postponed.cancel(&service);
        assert!(postponed.add(&service, (), now));
    }
}
