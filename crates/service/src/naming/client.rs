//! gRPC clients of the registry. Their instances live as long as the connection, and they are notified of changes of
//! the services that they subscribe to.

mod denied_subscriptions;
mod registrations;
mod repeated_lists;

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::time::Duration;

use parking_lot::Mutex;
use storage::RandomSeedHashBuilder;
use tokio::time::Instant;

pub(super) use self::repeated_lists::ListRepeats;
use super::proxied_clients::ProxiedClients;
use super::subscribers::Subscribers;
use crate::base::injected_bugs;
use domain::model::ServiceKey;
use domain::naming::{Filter, Timestamp};
use engine::clock;
pub use engine::discovery::ResponseFormat;
use engine::discovery::{Discovery, Readiness, ResponseLookup};
use engine::error::{Error, Result};
use engine::metrics;
pub use engine::push::NamingClientInfo;
use engine::push::{ClientSubscriptions, NamingPush, NamingWatcher, Slot, TooManySubscriptions, WatcherTask};
use engine::shared_json::SharedJson;
use engine::shutdown::Shutdown;

/// Maximum number of instances per connection. Programs that mirror another registry register thousands.
pub const INSTANCES_PER_CONNECTION_MAX: usize = 100_000;
/// Maximum number of instances in a batch registration. The whole batch is written while holding the registry lock, at
/// about 2 µs per instance.
pub const BATCH_INSTANCES_MAX: usize = 10_000;
/// Number of a closed connection's instances that are removed per acquisition of the registry lock, at about 2 µs per
/// instance.
const REMOVAL_BATCH_SIZE: usize = 1_000;
/// Pause between two removal batches, so that other tasks can take the lock.
const REMOVAL_BATCH_PAUSE: Duration = Duration::from_millis(1);
/// A connection that closes within this time after its client was asked to move counts as moved, in seconds.
const MOVE_TIMEOUT_S: u32 = 30;
/// Maximum number of services that a connection subscribes to. Gateways subscribe to all services.
pub const SUBSCRIPTIONS_PER_CONNECTION_MAX: usize = 100_000;

/// SDKs that read the instance list from the subscribe response. Nacos also pushes the list after each subscription,
/// and many clients rely on that; these versions were tested to work without the push.
const SDKS_USING_SUBSCRIBE_RESPONSE: [&str; 2] = ["Nacos-Go-Client:v2.3.", "Nacos-Python-Client:v3.2."];

/// Delay between the response to a subscriber and the first push of the same service. The response must arrive first:
/// an SDK that receives an older list last would treat it as current.
pub(crate) const POST_RESPONSE_DELAY: Duration = Duration::from_millis(20);
/// The same delay for the Java SDK, as long as that of Nacos. A JVM that has just started can need several hundred
/// milliseconds for the response, and then overwrites a newer list that another thread has received meanwhile.
pub(crate) const JAVA_POST_RESPONSE_DELAY: Duration = Duration::from_millis(500);

/// A connected client of the registry.
#[derive(Debug)]
pub struct NamingClient {
    /// ID of the connection, unique on this node.
    id: Arc<str>,
    discovery: Arc<Discovery>,
    stopping: Shutdown,
    format: ResponseFormat,
    /// When this naming client was created for its connection.
    opened: Instant,
    watch: ClientSubscriptions,
    /// Whether the client has ever deregistered an instance, as it does on graceful shutdown.
    has_deregistered: AtomicBool,
    /// The end of the last request to move to another node, in seconds since [`NamingClient::opened`].
    moving_until_s: AtomicU32,
    /// The services in which a deregistration must name the right address. Locked after the registry.
    address_rules: Mutex<BTreeMap<ServiceKey, registrations::AddressRule>>,
    subscriptions: Mutex<HashMap<ServiceKey, Subscription, RandomSeedHashBuilder>>,
    /// Subscriptions for which the client has no permission. This lock is never held together with the `subscriptions`
    /// lock.
    withheld: Mutex<denied_subscriptions::DeniedSubscriptions>,
}

#[derive(Debug)]
struct Subscription {
    slot: Slot,
    /// The instance filter, shared with the client's other subscriptions that have the same filter.
    filter: Arc<Filter>,
    /// Version of the instance list that the client knows, from a response or from an acknowledged push.
    known: Timestamp,
    /// Nothing is pushed before this time, in µs since [`NamingClient::opened`]. Stored as an integer, which
    /// is half the size of an `Instant`.
    held_until_us: u64,
    /// Number of subscribe responses that are being prepared. A push must not overtake them.
    pending_responses: u16,
    /// Whether a push must follow those responses.
    is_push_due: bool,
}

/// The response to a subscribe request. The service is not pushed until shortly after this is dropped.
#[derive(Debug)]
pub struct SubscribeResponse<'a> {
    client: &'a NamingClient,
    service: ServiceKey,
    list: ResponseLookup,
    /// The version of the list; `None` for an unknown service.
    version: Option<Timestamp>,
}

impl SubscribeResponse<'_> {
    /// The instance list at the time of the subscription.
    pub async fn json(&self) -> SharedJson {
        self.client.discovery.render(self.list.clone()).await
    }
}

impl Drop for SubscribeResponse<'_> {
    fn drop(&mut self) {
        self.client.resume_pushes(&self.service, self.version);
    }
}

impl Subscribers {
    /// Creates the naming client for a new connection. No other connection may use its ID before
    /// [`NamingClient::on_disconnect`] was called.
    pub fn open_client(&self, who: NamingClientInfo) -> NamingClient {
        NamingClient::new(&self.registry.discovery, &self.naming_push, &self.stopping, who)
    }

    /// Records that a naming client has connected with this ID. It may have been connected to another node, or to this
    /// one before a restart.
    pub fn on_client_connected(&self, id: &str) {
        self.registry
            .discovery
            .update_registry(|registry, now_ms| registry.on_client_connected(now_ms, id));
    }

    /// Records that a connection has closed for which [`Subscribers::on_client_connected`] was called.
    pub fn on_client_disconnected(&self, id: &str) {
        // A stopping node closes the connections itself, so their clients must not seem to have exited.
        if self.stopping.has_begun() {
            return;
        }
        self.registry
            .discovery
            .update_registry(|registry, now_ms| registry.on_client_disconnected(now_ms, id));
    }

    /// Waits for the JSON of a list that a query has returned. A large list is shared, not copied.
    pub async fn render(&self, list: ResponseLookup) -> SharedJson {
        self.registry.discovery.render(list).await
    }

    /// The component that tracks service subscriptions and pushes changes to subscribers.
    pub fn naming_push(&self) -> &Arc<NamingPush> {
        &self.naming_push
    }
}

impl NamingClient {
    pub(crate) fn new(
        discovery: &Arc<Discovery>,
        push: &Arc<NamingPush>,
        stopping: &Shutdown,
        who: NamingClientInfo,
    ) -> NamingClient {
        NamingClient {
            id: Arc::clone(&who.id),
            discovery: Arc::clone(discovery),
            stopping: stopping.clone(),
            format: ResponseFormat::for_grpc_client(&who.agent),
            opened: clock::now(),
            watch: push.register_client(who),
            has_deregistered: AtomicBool::new(false),
            moving_until_s: AtomicU32::new(0),
            address_rules: Mutex::default(),
            subscriptions: Mutex::default(),
            withheld: Mutex::default(),
        }
    }

    /// Confirms this connection's registrations after its client has answered a probe.
    pub(crate) fn confirm_registrations(&self) {
        self.discovery
            .update_registry(|registry, now_ms| registry.confirm_registrations(now_ms, &self.id));
    }

    /// Subscribes to a service, or changes the clusters of a subscription. Returns the current JSON of the service;
    /// later changes are pushed.
    ///
    /// # Errors
    /// There are too many subscriptions.
    pub fn subscribe(&self, service: &ServiceKey, filter: Filter) -> Result<SubscribeResponse<'_>> {
        let service = self.add_subscription(service, &filter).inspect_err(|_| {
            self.metrics().refused.fetch_add(1, Relaxed);
        })?;
        // The subscription is registered before the response is built. A change in between is therefore either in the
        // response or pushed.
        if let Some(subscription) = self.subscriptions.lock().get_mut(&service) {
            subscription.pending_responses = subscription.pending_responses.saturating_add(1);
        }
        let (version, list) = self.discovery.initial_response(&service, &filter, self.format);
        Ok(SubscribeResponse {
            client: self,
            service,
            list,
            version,
        })
    }

    /// Records that a subscribe response with this version is being sent, and schedules the push that follows it.
    fn resume_pushes(&self, service: &ServiceKey, state: Option<Timestamp>) {
        let mut is_push_due = false;
        let agent = &self.watcher().client.agent;
        let needs_push = !SDKS_USING_SUBSCRIBE_RESPONSE
            .iter()
            .any(|sdk| agent.starts_with(sdk));
        if let Some(subscription) = self.subscriptions.lock().get_mut(service) {
            subscription.known = state.filter(|_| !needs_push).unwrap_or_default();
            subscription.pending_responses = subscription.pending_responses.saturating_sub(1);
            is_push_due = std::mem::take(&mut subscription.is_push_due);
            subscription.held_until_us = self.earliest_push_us();
        }
        if is_push_due || (needs_push && (state.is_some() || !self.watch.postpone_first_push(service))) {
            self.mark_changed(service.clone());
        }
    }

    /// Pushes the instance list of a subscribed service, even if the client should already have the current version.
    pub fn push(&self, service: &ServiceKey) {
        if let Some(subscription) = self.subscriptions.lock().get_mut(service) {
            subscription.known = Timestamp::default();
        }
        self.mark_changed(service.clone());
    }

    fn mark_changed(&self, service: ServiceKey) {
        let task = WatcherTask::Service(service);
        self.watcher().marks.mark_dirty(task, clock::now());
    }

    /// Like [`NamingClient::subscribe`], for use while this node has not loaded all instances. The service is
    /// pushed once loading is complete.
    ///
    /// # Errors
    /// Same as [`NamingClient::subscribe`].
    pub fn subscribe_deferred(&self, service: &ServiceKey, filter: &Filter) -> Result<()> {
        let service = self.add_subscription(service, filter).inspect_err(|_| {
            self.metrics().refused.fetch_add(1, Relaxed);
        })?;
        self.mark_changed(service);
        Ok(())
    }

    fn add_subscription(&self, service: &ServiceKey, filter: &Filter) -> Result<ServiceKey> {
        self.lock_denied_subscriptions().remove(service);
        self.discovery
            .update_registry(|registry, now_ms| registry.extend_reconnect_window(now_ms, &self.id));
        let full = || Error::Overloaded(TooManySubscriptions.to_string());
        let mut subscriptions = self.subscriptions.lock();
        let is_full = subscriptions.len() >= SUBSCRIPTIONS_PER_CONNECTION_MAX;
        // Share the filter, because most clients request the same clusters in all their subscriptions.
        let filter = match subscriptions.values().next() {
            Some(other) if *other.filter == *filter => Arc::clone(&other.filter),
            _ => Arc::new(filter.clone()),
        };
        match subscriptions.entry(service.clone()) {
            Entry::Occupied(mut found) => {
                let subscription = found.get_mut();
                if subscription.filter != filter {
                    let changed = self.watch.set_filter(subscription.slot, Arc::clone(&filter));
                    changed.map_err(|_| full())?;
                    subscription.filter = filter;
                }
                subscription.held_until_us = self.earliest_push_us();
                Ok(found.key().clone())
            }
            Entry::Vacant(_) if is_full => Err(full()),
            Entry::Vacant(_) => {
                let (slot, name) = self.watch.add(service, Arc::clone(&filter)).map_err(|_| full())?;
                let subscription = Subscription {
                    slot,
                    filter,
                    known: Timestamp::default(),
                    held_until_us: self.earliest_push_us(),
                    pending_responses: 0,
                    is_push_due: false,
                };
                // All subscribers of a service share its name in memory.
                subscriptions.insert(name.clone(), subscription);
                Ok(name)
            }
        }
    }

    /// The value of [`Subscription::held_until_us`] for a response that is sent now.
    fn earliest_push_us(&self) -> u64 {
        let is_java = self.watcher().client.agent.starts_with("Nacos-Java-Client");
        let delay = if is_java {
            JAVA_POST_RESPONSE_DELAY
        } else {
            POST_RESPONSE_DELAY
        };
        // The microsecond count cannot overflow for 500,000 years.
        (clock::now() + delay - self.opened).as_micros() as u64
    }

    /// Ends a subscription.
    pub fn unsubscribe(&self, service: &ServiceKey) {
        self.lock_denied_subscriptions().remove(service);
        self.take_subscription(service);
    }

    fn take_subscription(&self, service: &ServiceKey) -> Option<Filter> {
        let subscription = self.subscriptions.lock().remove(service)?;
        self.watch.remove(&[subscription.slot]);
        Some(Arc::unwrap_or_clone(subscription.filter))
    }

    /// Services that the connection subscribes to.
    pub fn subscribed_services(&self) -> Vec<ServiceKey> {
        self.subscriptions.lock().keys().cloned().collect()
    }

    /// Services in which the connection has registered instances.
    pub fn registered_services(&self) -> Vec<ServiceKey> {
        self.discovery
            .with_registry(|registry, _| registry.services_of_connection(&self.id))
    }

    /// Number of subscriptions.
    pub fn subscription_count(&self) -> usize {
        self.subscriptions.lock().len()
    }

    /// Removes the subscriptions and instances of a closed connection.
    ///
    /// NOTE: instances are not removed if this node is shutting down. Its clients then register on other nodes
    /// immediately, while peers keep their replicas of the instances for the grace period. Subscribers therefore always
    /// see the instances.
    pub fn on_disconnect(&self) {
        self.end_subscriptions();
        if self.stopping.has_begun() || injected_bugs::keeps_dead_instances() {
            return;
        }
        if let Some(paused_ms) = self.discovery.recent_pause_start_ms() {
            self.discovery
                .update_registry(|registry, now_ms| registry.retain_after_pause(now_ms, paused_ms, &self.id))
        } else if self.is_moving() {
            self.discovery
                .update_registry(|registry, now_ms| registry.retain_moved_instances(now_ms, &self.id))
        } else {
            self.remove_instances()
        }
    }

    /// Records that the client has a reason to move to another node, so closing its connection does not mean that
    /// its instances are gone.
    pub fn mark_redirected(&self) {
        self.moving_until_s.store(self.age_s() + MOVE_TIMEOUT_S, Relaxed);
    }

    fn is_moving(&self) -> bool {
        self.age_s() < self.moving_until_s.load(Relaxed) || self.discovery.has_just_resumed()
    }

    fn age_s(&self) -> u32 {
        // This overflows after 136 years.
        self.opened.elapsed().as_secs() as u32
    }

    /// Like [`NamingClient::on_disconnect`], for a connection from a configured proxy. Its instances are kept for a
    /// grace period.
    pub fn on_proxy_disconnect(&self, proxied: &ProxiedClients, proxy: IpAddr) {
        let keeps_some = self
            .discovery
            .with_registry(|registry, _| registry.instance_count_of_connection(&self.id) > 0);
        let is_expected = self.is_moving() || (!keeps_some && self.has_deregistered.load(Relaxed));
        if self.stopping.has_begun() || is_expected {
            proxied.on_connection_closed(proxy, None);
            return self.on_disconnect();
        }
        self.end_subscriptions();
        proxied.on_connection_closed(proxy, Some(&self.id));
    }

    fn end_subscriptions(&self) {
        let subscriptions = std::mem::take(&mut *self.subscriptions.lock());
        let slots: Vec<Slot> = subscriptions
            .values()
            .map(|subscription| subscription.slot)
            .collect();
        self.watch.remove(&slots);
    }

    /// Removes the instances of the connection, unless its client may be reconnecting. If there are many, all but the
    /// first batch are removed in the background, so that other tasks do not wait for the registry lock.
    fn remove_instances(&self) {
        let discovery = Arc::clone(&self.discovery);
        let id = Arc::clone(&self.id);
        let some = move || {
            discovery.update_registry(|registry, now_ms| {
                !registry.retain_if_reconnecting(now_ms, &id)
                    && registry.disconnect_incrementally(now_ms, &id, REMOVAL_BATCH_SIZE)
            })
        };
        if some() {
            self.stopping.spawn_until_shutdown(async move {
                while some() {
                    tokio::time::sleep(REMOVAL_BATCH_PAUSE).await;
                }
            });
        }
    }

    /// During a burst of subscriptions, the time until which this client's pushes are batched.
    pub(crate) fn batch_deadline(&self) -> Option<Instant> {
        self.watch.naming_push().batch_deadline()
    }

    pub(crate) fn metrics(&self) -> &metrics::NamingPushMetrics {
        &self.watch.naming_push().metrics
    }

    /// True once this node has loaded all instances of a service.
    pub(crate) fn is_service_loaded(&self, service: &ServiceKey) -> bool {
        self.discovery.service_readiness(service) == Readiness::Ready
    }

    pub(crate) fn watcher(&self) -> &Arc<NamingWatcher> {
        self.watch.watcher()
    }

    /// The earliest time at which a change of the service may be pushed; `None` without a subscription.
    pub(crate) fn earliest_push_time(&self, service: &ServiceKey) -> Option<Instant> {
        let held_until_us = self.subscriptions.lock().get(service)?.held_until_us;
        Some(self.opened + Duration::from_micros(held_until_us))
    }

    /// The instance list to push now, with its version. `None` if the client already has that version, is not
    /// subscribed, or is about to get a subscribe response.
    pub(crate) async fn pending_push(&self, service: &ServiceKey) -> Option<(Timestamp, SharedJson)> {
        let (filter, known) = {
            let mut subscriptions = self.subscriptions.lock();
            let subscription = subscriptions.get_mut(service)?;
            if subscription.pending_responses > 0 {
                subscription.is_push_due = true;
                return None;
            }
            (Arc::clone(&subscription.filter), subscription.known)
        };
        let (version, list) = self
            .discovery
            .response_if_changed(service, &filter, self.format, known)?;
        if let ResponseLookup::Ready(json) = list {
            return Some((version, json));
        }
        let held_until = self.earliest_push_time(service);
        let json = self.discovery.render(list).await;
        // A client that has subscribed again in the meantime may already have a newer list.
        if self.earliest_push_time(service) != held_until {
            self.mark_changed(service.clone());
            return None;
        }
        Some((version, json))
    }

    /// Records that the client has this version of the service's instance list.
    pub(crate) fn record_known_version(&self, service: &ServiceKey, state: Timestamp) {
        if let Some(subscription) = self.subscriptions.lock().get_mut(service) {
            subscription.known = subscription.known.max(state);
        }
    }
}
