//! Nacos 1.x subscribers, which are notified over UDP.
//!
//! Delivery is not guaranteed: a client that misses a datagram polls again within ten seconds anyway. Each instance
//! list query renews the client's subscription, which expires when the client stops polling. A client gets at most one
//! datagram per service every half second, and one retransmission if it does not acknowledge.
//!
//! This module decides who is notified and when. The socket and the content of datagrams belong to
//! `service::naming::udp`.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use tokio::time::Instant;

use domain::injected_bugs::{self, ServerBug};
use domain::model::ServiceKey;
use domain::naming::{RegistryEvent, ServiceLinks};

/// Maximum number of subscriptions on this node; they take about 20 MiB. Additional clients are not notified and rely
/// on polling.
const SUBSCRIBERS_MAX: usize = 50_000;
/// Maximum total length of the names in all subscriptions, in bytes. Clients choose these lengths.
const NAME_BYTES_MAX: usize = 16 << 20;
/// Maximum number of subscriptions per address. A client has one for each service that it uses.
const SUBSCRIPTIONS_PER_ADDRESS_MAX: usize = 2_000;
/// Each list query renews the subscription for this long. A Java 1.x client waits 50 s for a frozen node, and sends no
/// other query meanwhile.
const SUBSCRIPTION_TTL: Duration = Duration::from_secs(70);
/// Clients poll every ten seconds, some slightly later.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(15);
/// Minimum interval between two datagrams for a service to a client; changes in between are coalesced.
const MIN_PUSH_INTERVAL: Duration = Duration::from_millis(500);
/// Acknowledgement timeout.
const ACK_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of times a datagram is sent, including the first.
const SEND_ATTEMPTS_MAX: u8 = 2;

/// Address of a subscriber and the clusters that it requests (comma-separated; empty for all).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct UdpTarget {
    /// Destination of datagrams.
    pub address: SocketAddr,
    /// Clusters, as the client sent them.
    pub clusters: Box<str>,
}

/// A subscriber, as shown to operators.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UdpClientInfo {
    /// Name and version of the client, for example `Nacos-Java-Client:v1.4.2`.
    pub agent: Box<str>,
    /// Name of the application; may be empty.
    pub app: Box<str>,
}

/// A service and the subscriber to notify of it.
pub type UdpNotification = (ServiceKey, UdpTarget);

/// All UDP subscribers.
#[derive(Debug, Default)]
pub struct UdpPush {
    subscribers: Mutex<Subscribers>,
    /// Services that have changed since the last [`UdpPush::take_due`]. They have a separate lock, because it is
    /// acquired under the registry lock.
    changed_services: Mutex<HashSet<ServiceKey>>,
    /// The latest links between namespaces.
    links: ArcSwap<ServiceLinks>,
    /// Number of subscriptions. If it is 0, the usual case, changes are not recorded.
    count: AtomicUsize,
    changed: Notify,
}

impl UdpPush {
    /// Records changed services. Called under the lock of the registry; takes a short lock.
    pub fn on_events(&self, events: &[RegistryEvent]) {
        for event in events {
            if let RegistryEvent::LinksChanged(links) = event {
                self.links.store(Arc::clone(links));
                self.changed.notify_one();
            }
        }
        if self.count.load(Ordering::Acquire) == 0 || injected_bugs::is_enabled(ServerBug::NeverNotified) {
            return;
        }
        let mut noted = self.changed_services.lock();
        for event in events {
            if let RegistryEvent::Changed { service, .. } = event {
                noted.insert(service.clone());
            }
        }
        let any = !noted.is_empty();
        drop(noted);
        if any {
            self.changed.notify_one();
        }
    }

    /// Subscribes a client that has queried an instance list. Returns false if there are too many subscriptions. After
    /// this returns, no change is missed.
    pub fn subscribe(
        &self,
        now: Instant,
        service: &ServiceKey,
        target: UdpTarget,
        who: UdpClientInfo,
    ) -> bool {
        let mut subscribers = self.lock();
        let taken = subscribers.subscribe(now, service, target, who);
        self.count.store(subscribers.count, Ordering::Release);
        taken
    }

    /// Subscribers of a service.
    pub fn service_subscribers(&self, now: Instant, service: &ServiceKey) -> Vec<(UdpTarget, UdpClientInfo)> {
        let subscribers = self.lock();
        let all = subscribers.services.get(service).into_iter().flatten();
        let living = all.filter(|(_, one)| one.expires > now);
        living
            .map(|(target, one)| (target.clone(), one.client.clone()))
            .collect()
    }

    /// Whether any client may subscribe to a service. Expired subscriptions count until they are removed.
    pub fn has_subscribers(&self, service: &ServiceKey) -> bool {
        self.lock().services.contains_key(service)
    }

    /// Addresses of all subscribers.
    pub fn subscriber_addresses(&self, now: Instant) -> BTreeSet<SocketAddr> {
        let subscribers = self.lock();
        let all = subscribers.services.values().flatten();
        let living = all.filter(|(_, one)| one.expires > now);
        living.map(|(target, _)| target.address).collect()
    }

    /// Number of subscriptions.
    pub fn subscription_count(&self) -> usize {
        self.count.load(Ordering::Acquire)
    }

    /// Completes when a service has changed since the last call.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped.
    pub async fn wait_for_change(&self) {
        self.changed.notified().await;
    }

    /// When [`UdpPush::take_due`] must be called next.
    pub fn next_deadline(&self) -> Option<Instant> {
        self.lock().due.first().map(|(at, _)| *at)
    }

    /// Takes at most `limit` notifications to send, and the number of datagrams whose acknowledgement did not arrive in
    /// time.
    pub fn take_due(&self, now: Instant, limit: usize) -> (Vec<UdpNotification>, u64) {
        let noted = std::mem::take(&mut *self.changed_services.lock());
        let mut subscribers = self.lock();
        subscribers.set_links(now, self.links.load_full());
        for service in noted {
            subscribers.mark_service_changed(now, &service);
            for descendant in subscribers.links.descendant_services(&service) {
                subscribers.mark_service_changed(now, &descendant);
            }
        }
        subscribers.take_due(now, limit)
    }

    /// Keeps the notifications for clients that may have their current list from this node.
    pub fn retain_recently_polled(&self, now: Instant, notifications: &mut Vec<UdpNotification>) {
        let subscribers = self.lock();
        notifications.retain(|(service, target)| {
            let subscriber = subscribers
                .services
                .get(service)
                .and_then(|targets| targets.get(target));
            subscriber
                .is_some_and(|subscriber| subscriber.expires + POLL_INTERVAL_MAX > now + SUBSCRIPTION_TTL)
        });
    }

    /// Records that a datagram was sent. `reference` identifies it in the acknowledgement.
    pub fn record_sent(&self, now: Instant, (service, target): &UdpNotification, reference: u64) {
        self.lock().record_sent(now, service, target, reference);
    }

    /// Records an acknowledgement. Returns the round-trip time, or `None` if no acknowledgement was expected.
    pub fn on_ack(&self, now: Instant, from: SocketAddr, reference: u64) -> Option<Duration> {
        self.lock().on_ack(now, from, reference)
    }

    /// Removes expired subscriptions. Scans all of them.
    pub fn remove_expired(&self, now: Instant) {
        let mut subscribers = self.lock();
        subscribers.remove_expired(now);
        self.count.store(subscribers.count, Ordering::Release);
    }

    fn lock(&self) -> MutexGuard<'_, Subscribers> {
        self.subscribers.lock()
    }
}

#[derive(Debug, Default)]
struct Subscribers {
    services: HashMap<ServiceKey, BTreeMap<UdpTarget, Subscriber>>,
    count: usize,
    /// The sum of [`name_bytes`] over all subscriptions.
    name_bytes: usize,
    by_address: HashMap<IpAddr, usize>,
    /// The links for which all changes have been scheduled.
    links: Arc<ServiceLinks>,
    /// Subscribers ordered by their next deadline ([`Subscriber::due`]).
    due: BTreeSet<(Instant, UdpNotification)>,
    /// Datagrams that were not acknowledged yet.
    unacknowledged: HashMap<(SocketAddr, u64), UdpNotification>,
}

#[derive(Debug)]
struct Subscriber {
    client: UdpClientInfo,
    expires: Instant,
    sent: Option<Instant>,
    /// True if a change was not sent yet.
    has_unsent_change: bool,
    unacknowledged: Option<SentDatagram>,
    /// The subscriber's next deadline; must equal its entry in [`Subscribers::due`].
    due: Option<Instant>,
}

#[derive(Clone, Copy, Debug)]
struct SentDatagram {
    reference: u64,
    since: Instant,
    tries: u8,
}

impl Subscribers {
    fn subscribe(
        &mut self,
        now: Instant,
        service: &ServiceKey,
        target: UdpTarget,
        client: UdpClientInfo,
    ) -> bool {
        let expires = now + SUBSCRIPTION_TTL;
        let known = self.services.get_mut(service);
        if let Some(one) = known.and_then(|targets| targets.get_mut(&target)) {
            one.expires = expires;
            return true;
        }
        let ip = target.address.ip();
        let of_address = self.by_address.get(&ip).copied().unwrap_or_default();
        if self.count >= SUBSCRIBERS_MAX || of_address >= SUBSCRIPTIONS_PER_ADDRESS_MAX {
            return false;
        }
        let all_name_bytes = self.name_bytes + name_bytes(service, &target, &client);
        if all_name_bytes > NAME_BYTES_MAX {
            return false;
        }
        self.name_bytes = all_name_bytes;
        let fresh = Subscriber {
            client,
            expires,
            sent: None,
            has_unsent_change: false,
            unacknowledged: None,
            due: None,
        };
        self.services
            .entry(service.clone())
            .or_default()
            .insert(target, fresh);
        self.count += 1;
        self.by_address.insert(ip, of_address + 1);
        true
    }

    /// Schedules a datagram for each subscriber of a service whose ancestors have changed.
    fn set_links(&mut self, now: Instant, links: Arc<ServiceLinks>) {
        if Arc::ptr_eq(&links, &self.links) {
            return;
        }
        let relinked = self
            .services
            .keys()
            .filter(|service| links.has_other_ancestors(&self.links, service));
        for service in Vec::from_iter(relinked.cloned()) {
            self.mark_service_changed(now, &service);
        }
        self.links = links;
    }

    fn mark_service_changed(&mut self, now: Instant, service: &ServiceKey) {
        let Some(targets) = self.services.get_mut(service) else {
            return;
        };
        for (target, one) in targets {
            one.has_unsent_change = true;
            let at = one.sent.map_or(now, |sent| now.max(sent + MIN_PUSH_INTERVAL));
            set_deadline(&mut self.due, service, target, one, Some(at));
        }
    }

    fn take_due(&mut self, now: Instant, limit: usize) -> (Vec<UdpNotification>, u64) {
        let mut taken = Vec::new();
        let mut given_up = 0;
        while taken.len() < limit {
            match self.due.first() {
                Some((at, _)) if *at <= now => {}
                _ => break,
            }
            let Some((_, (service, target))) = self.due.pop_first() else {
                break;
            };
            let targets = self.services.get_mut(&service);
            let Some(one) = targets.and_then(|targets| targets.get_mut(&target)) else {
                continue;
            };
            one.due = None;
            if one.expires <= now {
                self.remove(&service, &target);
                continue;
            }
            let tries = one.unacknowledged.map_or(0, |in_flight| in_flight.tries);
            if one.has_unsent_change || tries < SEND_ATTEMPTS_MAX {
                taken.push((service, target));
            } else {
                given_up += 1;
                if let Some(over) = one.unacknowledged.take() {
                    self.unacknowledged.remove(&(target.address, over.reference));
                }
            }
        }
        (taken, given_up)
    }

    fn record_sent(&mut self, now: Instant, service: &ServiceKey, target: &UdpTarget, reference: u64) {
        let targets = self.services.get_mut(service);
        let Some(one) = targets.and_then(|targets| targets.get_mut(target)) else {
            return;
        };
        let before = one.unacknowledged.take();
        if let Some(before) = before {
            self.unacknowledged.remove(&(target.address, before.reference));
        }
        // A new change resets the attempt count; otherwise this is a retransmission.
        let tries = before.map_or(0, |before| if one.has_unsent_change { 0 } else { before.tries }) + 1;
        one.has_unsent_change = false;
        one.sent = Some(now);
        one.unacknowledged = Some(SentDatagram {
            reference,
            since: now,
            tries,
        });
        self.unacknowledged
            .insert((target.address, reference), (service.clone(), target.clone()));
        set_deadline(&mut self.due, service, target, one, Some(now + ACK_TIMEOUT));
    }

    fn on_ack(&mut self, now: Instant, from: SocketAddr, reference: u64) -> Option<Duration> {
        let (service, target) = self.unacknowledged.remove(&(from, reference))?;
        let one = self.services.get_mut(&service)?.get_mut(&target)?;
        let in_flight = one.unacknowledged.take()?;
        if !one.has_unsent_change {
            set_deadline(&mut self.due, &service, &target, one, None);
        }
        Some(now.saturating_duration_since(in_flight.since))
    }

    fn remove_expired(&mut self, now: Instant) {
        let gone: Vec<UdpNotification> = self
            .services
            .iter()
            .flat_map(|(service, targets)| {
                let gone = targets.iter().filter(|(_, one)| one.expires <= now);
                gone.map(|(target, _)| (service.clone(), target.clone()))
            })
            .collect();
        for (service, target) in gone {
            self.remove(&service, &target);
        }
    }

    fn remove(&mut self, service: &ServiceKey, target: &UdpTarget) {
        let Some(targets) = self.services.get_mut(service) else {
            return;
        };
        let Some(mut one) = targets.remove(target) else {
            return;
        };
        set_deadline(&mut self.due, service, target, &mut one, None);
        if let Some(in_flight) = one.unacknowledged {
            self.unacknowledged.remove(&(target.address, in_flight.reference));
        }
        if targets.is_empty() {
            self.services.remove(service);
        }
        self.count -= 1;
        self.name_bytes -= name_bytes(service, target, &one.client);
        let ip = target.address.ip();
        if let Some(count) = self.by_address.get_mut(&ip) {
            *count -= 1;
            if *count == 0 {
                self.by_address.remove(&ip);
            }
        }
    }
}

fn name_bytes(service: &ServiceKey, target: &UdpTarget, client: &UdpClientInfo) -> usize {
    service.grouped_name().len() + target.clusters.len() + client.agent.len() + client.app.len()
}

/// Changes the next deadline of a subscriber.
fn set_deadline(
    due: &mut BTreeSet<(Instant, UdpNotification)>,
    service: &ServiceKey,
    target: &UdpTarget,
    one: &mut Subscriber,
    at: Option<Instant>,
) {
    let key = || (service.clone(), target.clone());
    if let Some(before) = one.due.take() {
        due.remove(&(before, key()));
    }
    if let Some(at) = at {
        due.insert((at, key()));
        one.due = Some(at);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock;
    use domain::model::NamespaceId;
    use domain::naming::Timestamp;

    fn service_key(name: &str) -> ServiceKey {
        ServiceKey::new(&NamespaceId::default(), "g", name)
    }

    fn udp_target(port: u16) -> UdpTarget {
        UdpTarget {
            address: SocketAddr::from(([10, 0, 0, 1], port)),
            clusters: "".into(),
        }
    }

    fn emit_service_change(push: &UdpPush, name: &str) {
        push.on_events(&[RegistryEvent::Changed {
            service: service_key(name),
            stamp: Timestamp(1),
        }]);
    }

    fn subscribe(push: &UdpPush, now: Instant, name: &str, port: u16) {
        assert!(push.subscribe(
            now,
            &service_key(name),
            udp_target(port),
            UdpClientInfo::default()
        ));
    }

    #[tokio::test(start_paused = true)]
    async fn names_of_subscriptions_are_limited_in_bytes() {
        let push = UdpPush::default();
        let start = clock::now();
        let subscribe_long = |port| {
            let target = UdpTarget {
                clusters: "c".repeat(NAME_BYTES_MAX / 2).into(),
                ..udp_target(port)
            };
            push.subscribe(start, &service_key("s"), target, UdpClientInfo::default())
        };
        assert!(subscribe_long(1));
        assert!(!subscribe_long(2));

        push.remove_expired(start + SUBSCRIPTION_TTL);
        assert!(subscribe_long(2));
    }

    #[tokio::test(start_paused = true)]
    async fn first_change_is_sent_immediately_and_later_ones_are_coalesced() {
        let push = UdpPush::default();
        let start = clock::now();
        emit_service_change(&push, "s");
        subscribe(&push, start, "s", 1);
        subscribe(&push, start, "other", 2);
        assert_eq!(push.take_due(start, 10), (vec![], 0), "nothing has changed since");
        emit_service_change(&push, "s");
        let (due, _) = push.take_due(start, 10);
        assert_eq!(due, [(service_key("s"), udp_target(1))]);
        push.record_sent(start, &due[0], 7);
        let soon = start + Duration::from_millis(10);
        assert!(push.on_ack(soon, udp_target(2).address, 7).is_none(), "another's");
        assert!(push.on_ack(soon, udp_target(1).address, 8).is_none());
        let took = push.on_ack(soon, udp_target(1).address, 7);
        assert_eq!(took, Some(Duration::from_millis(10)));
        assert_eq!(push.next_deadline(), None);
        for _ in 0..3 {
            emit_service_change(&push, "s");
            assert_eq!(push.take_due(soon, 10).0, []);
        }
        assert_eq!(push.next_deadline(), Some(start + MIN_PUSH_INTERVAL));
        assert_eq!(push.take_due(start + MIN_PUSH_INTERVAL, 10).0.len(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn unacknowledged_datagram_is_resent_once() {
        let push = UdpPush::default();
        let start = clock::now();
        subscribe(&push, start, "s", 1);
        emit_service_change(&push, "s");
        let (due, _) = push.take_due(start, 10);
        push.record_sent(start, &due[0], 1);
        let second = start + ACK_TIMEOUT;
        assert_eq!(push.take_due(second - Duration::from_millis(1), 10), (vec![], 0));
        let (again, _) = push.take_due(second, 10);
        assert_eq!(again, due);
        push.record_sent(second, &again[0], 2);
        assert!(
            push.on_ack(second, udp_target(1).address, 1).is_none(),
            "too late"
        );
        subscribe(&push, second, "s", 1);
        let (none, given_up) = push.take_due(second + ACK_TIMEOUT, 10);
        assert_eq!((none, given_up), (vec![], 1));
        assert_eq!(push.next_deadline(), None);
        emit_service_change(&push, "s");
        assert_eq!(
            push.take_due(second + ACK_TIMEOUT, 10).0.len(),
            1,
            "the next change is told"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn subscription_expires_without_polling() {
        let push = UdpPush::default();
        let start = clock::now();
        subscribe(&push, start, "s", 1);
        subscribe(&push, start, "s", 2);
        let later = start + Duration::from_secs(10);
        subscribe(&push, later, "s", 2);
        assert_eq!(push.subscription_count(), 2, "a renewal is not another one");
        let end = start + SUBSCRIPTION_TTL;
        let living = push.service_subscribers(end, &service_key("s"));
        assert_eq!(living, [(udp_target(2), UdpClientInfo::default())]);
        emit_service_change(&push, "s");
        assert_eq!(push.take_due(end, 10).0, [(service_key("s"), udp_target(2))]);
        push.remove_expired(later + SUBSCRIPTION_TTL);
        assert_eq!(push.subscription_count(), 0);
        let subscribers = push.lock();
        assert!(subscribers.services.is_empty() && subscribers.by_address.is_empty());
        assert!(subscribers.due.is_empty() && subscribers.unacknowledged.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn subscriptions_per_address_are_limited() {
        let push = UdpPush::default();
        let now = clock::now();
        for port in 0..SUBSCRIPTIONS_PER_ADDRESS_MAX as u16 {
            subscribe(&push, now, "s", port);
        }
        let one_more = push.subscribe(
            now,
            &service_key("s"),
            udp_target(60_000),
            UdpClientInfo::default(),
        );
        assert!(!one_more);
        let other = UdpTarget {
            address: SocketAddr::from(([10, 0, 0, 2], 1)),
            clusters: "".into(),
        };
        assert!(push.subscribe(now, &service_key("s"), other, UdpClientInfo::default()));
        emit_service_change(&push, "s");
        assert_eq!(push.take_due(now, 64).0.len(), 64, "as many as asked for");
    }
}
