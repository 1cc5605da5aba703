//! Notifies clients of changes of the services that they subscribe to.
//!
//! ```text
//!  under the registry's lock      push task                            a client's task
//!  on_events ──▶ PushPacer ─────▶ sets dirty flags in batches ───────▶ DirtySet ──▶ renders, sends, waits
//!   (record)    (schedule)         (once per subscriber)                              for the acknowledgement
//! ```
//!
//! A change is recorded and paced under the key of the changed service. The push task then also wakes the subscribers of
//! the same name in the namespaces that inherit it.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::MutexGuard;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use super::config::{WATCHES_PER_LOCK, yield_periodically};
use super::dirty_set::DirtySet;
use super::fuzzy::FuzzyPush;
use super::listeners::{Slot, WatchIndex, WatcherId};
use super::pacing::{PushPacer, coalescing_window};
use super::subscription_storm::{STORM_CHANGE_DELAY, SubscriptionStormDetector};
use super::unknown_services::PostponedPushes;
use crate::capacity::Capacity;
use crate::clock;
use crate::counted_mutex::CountedMutex;
use crate::metrics::NamingPushMetrics as Counters;
use domain::injected_bugs::{self, ServerBug};
use domain::model::ServiceKey;
use domain::naming::{Filter, RegistryEvent, ServiceLinks};

/// Error: the memory budget for subscriptions is exhausted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the subscription limit of this node or connection has been reached")]
pub struct TooManySubscriptions;

/// A unit of work for a client's task.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum WatcherTask {
    /// Push a service that has changed.
    Service(ServiceKey),
    /// Check whether the client is alive, because another node reports the deregistration of one of its instances.
    LivenessCheck,
}

/// A connected client, as shown to operators.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamingClientInfo {
    /// ID of the connection.
    pub id: Arc<str>,
    /// The address that the client reports.
    pub ip: Box<str>,
    /// Remote port of the connection.
    pub port: u16,
    /// Name and version of the client, for example `Nacos-Java-Client:v2.5.1`.
    pub agent: Box<str>,
    /// Name of the application; may be empty.
    pub app: Box<str>,
}

/// A connected client and its pending work.
#[derive(Debug)]
pub struct NamingWatcher {
    /// Identity of the client.
    pub client: NamingClientInfo,
    /// Pending service pushes and liveness checks for the client.
    pub marks: DirtySet<WatcherTask>,
}

/// Tracks the services that this node's clients subscribe to, and wakes these clients on changes.
#[derive(Debug, Default)]
pub struct NamingPush {
    shared: CountedMutex<ServiceSubscriptions>,
    storm: SubscriptionStormDetector,
    /// Wakes the task that notifies subscribers.
    changed: Notify,
    /// Metrics of service pushes.
    pub metrics: Counters,
    /// Fuzzy watches (by pattern).
    pub fuzzy: Arc<FuzzyPush<ServiceKey>>,
}

#[derive(Debug, Default)]
struct ServiceSubscriptions {
    listeners: WatchIndex<ServiceKey, Arc<Filter>, Arc<NamingWatcher>>,
    /// Clients by connection ID.
    watchers: HashMap<Arc<str>, Arc<NamingWatcher>>,
    /// The links through which subscribers may get the services of other namespaces.
    links: Arc<ServiceLinks>,
    /// Changed services that may have subscribers.
    pacing: PushPacer<ServiceKey>,
    /// When the push task took the changes that it is still dispatching.
    dispatching_since: Option<Instant>,
    postponed: PostponedPushes<Weak<NamingWatcher>>,
}

impl ServiceSubscriptions {
    fn may_have_subscribers(&self, service: &ServiceKey) -> bool {
        self.listeners.is_watched(service) || self.links.may_be_inherited(service)
    }

    /// Schedules a push of each subscribed service whose ancestors have changed.
    fn set_links(&mut self, links: Arc<ServiceLinks>, now: Instant) {
        for service in self.listeners.watched_names() {
            if links.has_other_ancestors(&self.links, service) {
                self.pacing.record_change(service.clone(), now, Duration::ZERO);
            }
        }
        self.links = links;
    }

    /// When the push task has work next.
    fn next_deadline(&self, storm: &SubscriptionStormDetector) -> Option<Instant> {
        let postponed = self.postponed.deadline(storm.empty_at());
        self.pacing.next_deadline().into_iter().chain(postponed).min()
    }
}

impl NamingPush {
    /// Creates the service notifier, without subscriptions. Subscriptions that exceed the capacity are
    /// rejected ([`WatchIndex::has_capacity`]).
    pub fn new(capacity: Arc<Capacity>) -> Arc<NamingPush> {
        let push = NamingPush::default();
        push.lock().listeners = WatchIndex::new(capacity);
        Arc::new(push)
    }

    /// Records service change events. Called under the lock of the registry, in order. Takes a short lock and never
    /// waits.
    pub fn on_events(&self, events: Vec<RegistryEvent>) {
        let now = clock::now();
        let mut shared = self.lock();
        let before = shared.pacing.next_deadline();
        let delay = self
            .storm
            .storm_end(now)
            .map_or(Duration::ZERO, |_| STORM_CHANGE_DELAY);
        for event in events {
            match event {
                RegistryEvent::Changed { .. } if injected_bugs::is_enabled(ServerBug::NeverNotified) => {}
                RegistryEvent::Changed { service, .. } if shared.may_have_subscribers(&service) => {
                    shared.postponed.cancel(&service);
                    shared.pacing.record_change(service, now, delay);
                }
                RegistryEvent::ProbeConnection(connection) => {
                    if let Some(watcher) = shared.watchers.get(&connection) {
                        watcher.marks.mark_dirty(WatcherTask::LivenessCheck, now);
                    }
                }
                RegistryEvent::LinksChanged(links) => shared.set_links(links, now),
                RegistryEvent::Appeared(service) => self.fuzzy.on_existence_change(service, true),
                RegistryEvent::Vanished(service) => self.fuzzy.on_existence_change(service, false),
                RegistryEvent::Changed { .. }
                | RegistryEvent::Available { .. }
                | RegistryEvent::Unavailable { .. }
                | RegistryEvent::Deleted(_)
                | RegistryEvent::Replaced(_)
                | RegistryEvent::TimestampRaised(..) => {}
            }
        }
        let is_sooner = shared.pacing.next_deadline() != before;
        drop(shared);
        if is_sooner {
            self.changed.notify_one();
        }
    }

    /// Called when the registry was restarted: all fuzzy watch matches must be recomputed. Subscribers need no action,
    /// because their connections are closed.
    pub fn on_reload(&self) {
        self.fuzzy.on_reload();
    }

    /// Notifies subscribers of changes; never returns. `begin_push` is called before the subscribers of a service wake,
    /// and returns the approximate size of its instance list.
    ///
    /// # Cancel safety
    /// Changes that were dequeued but not delivered are lost. Drop the future only when no client is waiting any more.
    pub async fn run(self: Arc<Self>, begin_push: impl Fn(&ServiceKey) -> usize + Send) {
        tokio::join!(self.run_service_push_loop(begin_push), self.fuzzy.run());
    }

    async fn run_service_push_loop(&self, begin_push: impl Fn(&ServiceKey) -> usize + Send) {
        loop {
            let wakes_at = self.lock().next_deadline(&self.storm);
            tokio::select! {
                () = self.changed.notified() => {}
                () = sleep_until(wakes_at.unwrap_or_else(clock::now)), if wakes_at.is_some() => {}
            }
            self.dispatch_changes(&begin_push).await;
            self.dispatch_postponed().await;
        }
    }

    async fn dispatch_postponed(&self) {
        let now = clock::now();
        let due = self.lock().postponed.take_due(self.storm.empty_at(), now);
        let mut marked = 0;
        for (service, watchers) in due {
            for watcher in watchers.iter().filter_map(Weak::upgrade) {
                watcher
                    .marks
                    .mark_dirty(WatcherTask::Service(service.clone()), now);
                yield_periodically(&mut marked).await;
            }
        }
    }

    async fn dispatch_changes(&self, begin_push: &(impl Fn(&ServiceKey) -> usize + Send)) {
        let (due, links) = {
            let mut shared = self.lock();
            let now = clock::now();
            shared.dispatching_since = Some(now);
            (shared.pacing.take_due(now), Arc::clone(&shared.links))
        };
        let mut marked = 0;
        for (service, since) in due {
            let bytes = begin_push(&service);
            let mut subscribers = self.notify_subscribers(&service, since, &mut marked).await;
            for descendant in links.descendant_services(&service) {
                subscribers += self.notify_subscribers(&descendant, since, &mut marked).await;
                yield_periodically(&mut marked).await;
            }
            let until = clock::now() + coalescing_window(subscribers, bytes);
            self.lock().pacing.record_sent(service, until);
        }
        self.lock().dispatching_since = None;
    }

    /// How long the oldest due change has been waiting for the push task. Slow subscribers do not affect this.
    pub fn backlog_age(&self) -> Duration {
        let shared = self.lock();
        let since = shared.dispatching_since.or(shared.pacing.next_deadline());
        since.map_or(Duration::ZERO, |since| {
            clock::now().saturating_duration_since(since)
        })
    }

    /// Flags a service as changed for all its subscribers and returns their number. As for config listeners, only a few
    /// are visited per lock acquisition.
    async fn notify_subscribers(&self, service: &ServiceKey, since: Instant, marked: &mut usize) -> usize {
        let mut below = usize::MAX;
        let mut subscribers = 0;
        while below > 0 {
            let step: Vec<_> = {
                let shared = self.lock();
                let (watches, next) =
                    shared
                        .listeners
                        .watches_before_position(service, below, WATCHES_PER_LOCK);
                below = next;
                watches.map(|(watcher, _, _)| Arc::clone(watcher)).collect()
            };
            subscribers += step.len();
            for watcher in step {
                watcher
                    .marks
                    .mark_dirty(WatcherTask::Service(service.clone()), since);
                yield_periodically(marked).await;
            }
        }
        subscribers
    }

    /// Returns the time until which pushes should be batched; `None` unless there is a subscription storm.
    pub fn batch_deadline(&self) -> Option<Instant> {
        self.storm.storm_end(clock::now())
    }

    /// Registers a client without subscriptions.
    pub fn register_client(self: &Arc<Self>, client: NamingClientInfo) -> ClientSubscriptions {
        let watcher = Arc::new(NamingWatcher {
            client,
            marks: DirtySet::default(),
        });
        let mut shared = self.lock();
        let id = shared.listeners.add_watcher(Arc::clone(&watcher));
        let name = Arc::clone(&watcher.client.id);
        shared.watchers.insert(name, Arc::clone(&watcher));
        drop(shared);
        ClientSubscriptions {
            push: Arc::clone(self),
            id,
            watcher,
        }
    }

    /// All connections that have registered an instance or subscribed to a service.
    pub fn watchers(&self) -> Vec<Arc<NamingWatcher>> {
        let shared = self.lock();
        let watchers = shared.listeners.all_watchers();
        watchers.map(|(_, watcher)| Arc::clone(watcher)).collect()
    }

    /// Whether any client subscribes to a service.
    pub fn has_subscribers(&self, service: &ServiceKey) -> bool {
        self.lock().listeners.is_watched(service)
    }

    /// Subscribers of a service, and the clusters that each has requested.
    pub fn service_subscribers(&self, service: &ServiceKey) -> Vec<(Arc<NamingWatcher>, Arc<Filter>)> {
        let shared = self.lock();
        let found = shared.listeners.watches_of_key(service);
        found
            .map(|(watcher, _, filter)| (Arc::clone(watcher), Arc::clone(filter)))
            .collect()
    }

    /// Services that a client subscribes to.
    pub fn subscribed_services(&self, connection: &str) -> Vec<ServiceKey> {
        let shared = self.lock();
        let watchers = shared.listeners.all_watchers();
        let mut own = watchers.filter(|(_, watcher)| &*watcher.client.id == connection);
        let own = own.next().map(|(id, _)| shared.listeners.watches_of_watcher(id));
        own.into_iter()
            .flatten()
            .map(|(service, _)| service.clone())
            .collect()
    }

    /// Number of changed services whose subscribers are still to be notified.
    pub fn pending_service_count(&self) -> usize {
        self.lock().pacing.len()
    }

    /// Numbers of clients, of services with subscribers, and of subscriptions.
    pub fn subscription_counts(&self) -> (usize, usize, usize) {
        let shared = self.lock();
        let listeners = &shared.listeners;
        (
            listeners.watcher_count(),
            listeners.key_count(),
            listeners.watch_count(),
        )
    }

    fn lock(&self) -> MutexGuard<'_, ServiceSubscriptions> {
        self.shared.lock()
    }
}

/// The subscriptions of a client. Dropping this removes them and the client.
#[derive(Debug)]
pub struct ClientSubscriptions {
    push: Arc<NamingPush>,
    id: WatcherId,
    watcher: Arc<NamingWatcher>,
}

impl ClientSubscriptions {
    /// The client and its pending work.
    pub fn watcher(&self) -> &Arc<NamingWatcher> {
        &self.watcher
    }

    /// The [`NamingPush`] that owns these subscriptions.
    pub fn naming_push(&self) -> &Arc<NamingPush> {
        &self.push
    }

    /// Subscribes to a service. After this returns, no change of it is missed. Also returns a copy of the service key
    /// whose memory all subscribers share.
    ///
    /// # Errors
    /// There are too many subscriptions on this node or by this client.
    pub fn add(
        &self,
        service: &ServiceKey,
        filter: Arc<Filter>,
    ) -> Result<(Slot, ServiceKey), TooManySubscriptions> {
        let mut shared = self.push.lock();
        if !shared.listeners.has_capacity(self.id) {
            return Err(TooManySubscriptions);
        }
        self.push.storm.record_subscription(clock::now());
        Ok(shared.listeners.watch(self.id, service, filter))
    }

    /// During a subscription storm, postpones the first push of a service that this node does not know until the
    /// service changes or the storm has subsided. Returns false if the caller must push it now.
    pub fn postpone_first_push(&self, service: &ServiceKey) -> bool {
        let now = clock::now();
        let mut shared = self.push.lock();
        let before = shared.next_deadline(&self.push.storm);
        let is_postponed = self.push.storm.storm_end(now).is_some()
            && shared.postponed.add(service, Arc::downgrade(&self.watcher), now);
        let is_sooner = shared.next_deadline(&self.push.storm) != before;
        drop(shared);
        if is_sooner {
            self.push.changed.notify_one();
        }
        is_postponed
    }

    /// Changes the cluster filter of a subscription.
    ///
    /// # Errors
    /// The filter is longer than the previous one, and the client has no memory left.
    pub fn set_filter(&self, slot: Slot, filter: Arc<Filter>) -> Result<(), TooManySubscriptions> {
        let mut shared = self.push.lock();
        let before = shared.listeners.watch_data(self.id, slot);
        let is_longer = before.is_some_and(|before| filter.clusters.len() > before.clusters.len());
        if is_longer && !shared.listeners.has_capacity(self.id) {
            return Err(TooManySubscriptions);
        }
        shared.listeners.set_watch_data(self.id, slot, filter);
        Ok(())
    }

    /// Removes subscriptions, a few per lock acquisition.
    pub fn remove(&self, slots: &[Slot]) {
        for some in slots.chunks(WATCHES_PER_LOCK) {
            let mut shared = self.push.lock();
            for slot in some {
                shared.listeners.unwatch(self.id, *slot);
            }
        }
    }
}

impl Drop for ClientSubscriptions {
    /// Normally all subscriptions were removed earlier. Any that remain are removed here in a single lock acquisition.
    fn drop(&mut self) {
        let mut shared = self.push.lock();
        shared.listeners.remove_watcher(self.id);
        let name = &self.watcher.client.id;
        let is_own = |kept: &Arc<NamingWatcher>| Arc::ptr_eq(kept, &self.watcher);
        if shared.watchers.get(name).is_some_and(is_own) {
            shared.watchers.remove(name);
        }
    }
}

#[cfg(test)]
mod tests;
