//! Services whose last online instance disappeared without being deregistered: the application has crashed, or cannot
//! reach the cluster. Offline instances do not count: they receive no traffic, and are expected to stop.
//!
//! Each node keeps its own list in memory. Deregistrations are replicated, so all nodes know why an instance
//! disappeared and their lists are similar; nodes that have restarted since have shorter ones. A service that an
//! operator dismisses is removed on all connected nodes. A second list keeps the services that recovered or were
//! dismissed, for later investigation.
//!
//! Services whose last instance was recently deregistered are not lost, but are listed separately: the console must not
//! report that all is healthy, and an application also deregisters if a bad config makes it shut down.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::time::Duration;

use parking_lot::Mutex;

use super::subscribers::Subscribers;
use crate::clients::Clients;
use crate::peer_queries::{PeerQuery, QueriedService};
use domain::access::{Resource, VisibilityFilter};
use domain::model::{ConfigKey, Endpoint, NamespaceId, ServiceKey};
use domain::naming::{RegistryEvent, Timestamp};
use domain::test_timers;
use engine::clock;

/// Maximum number of tracked services that have lost all instances; the oldest are dropped.
const SERVICES_MAX: usize = 1_000;

/// Time for which a service that has lost all instances stays listed, in milliseconds.
const RETENTION_MS: i64 = 24 * 3_600_000;

/// Clients that reconnect, for example after a proxy restart, re-register their instances within this time.
/// Only then is a service without instances reported as lost.
fn reconnect_grace() -> Duration {
    Duration::from_secs(test_timers::select(30, 3))
}

/// Time for which a service whose last instance was deregistered is listed as empty, in milliseconds.
const DEREGISTERED_RETENTION_MS: i64 = 30 * 60_000;

/// Interval at which the details of empty services are collected. A process that deregisters exits within this time.
const DETAILS_DELAY: Duration = Duration::from_secs(5);

/// Maximum number of lost services (no instances left) that are shown, and whose subscribers are counted.
const SHOWN_SERVICES_MAX: usize = 20;

/// Maximum number of lost-service events in one response.
const LISTED_OUTAGES_MAX: usize = 500;

/// A service that has lost its last instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnavailableService {
    /// The service that has lost its last instance.
    pub service: ServiceKey,
    /// Time at which the last instance disappeared, as Unix time in milliseconds.
    pub at_ms: i64,
    /// Number of clients that subscribed to the service at the time of the loss, on all nodes; `None` until they are
    /// counted.
    pub subscribers: Option<usize>,
    /// Address of the service's last instance.
    pub last: Endpoint,
    /// The configs that the last instance's application process had read. Filled in when the subscribers are counted.
    pub configs: Vec<ConfigKey>,
}

/// The services that most recently became empty, newest first.
#[derive(Debug)]
pub struct EmptyServices {
    /// The lost services.
    pub lost: Vec<UnavailableService>,
    /// Number of lost services, including those omitted from the list.
    pub lost_count: usize,
    /// Services that will be lost unless a client reconnects within the grace period.
    pub disconnected: Vec<UnavailableService>,
    /// Services whose last instance was recently deregistered.
    pub deregistered: Vec<UnavailableService>,
}

/// Why a service that had lost all instances is no longer reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutageResolution {
    /// The service has an instance again.
    Recovered,
    /// An operator dismissed the lost service.
    Dismissed,
}

/// A period during which a service had lost all its instances.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceOutage {
    /// The service, and when it was lost.
    pub lost: UnavailableService,
    /// When (as Unix time in milliseconds) and how the loss ended; `None` if the service is still lost.
    pub end: Option<(i64, OutageResolution)>,
}

/// The list of services that have lost all instances, without locking or I/O.
#[derive(Debug, Default)]
struct UnavailableServiceList {
    /// Total number of services ever added to the list; used to assign sequence numbers.
    added: u64,
    /// The lost services by sequence number, oldest first.
    services: BTreeMap<u64, UnavailableService>,
    numbers: HashMap<ServiceKey, u64>,
    /// Services that recovered or were dismissed, in chronological order. At most [`SERVICES_MAX`]; the
    /// oldest are dropped.
    ended: VecDeque<ServiceOutage>,
}

impl UnavailableServiceList {
    fn add(&mut self, service: ServiceKey, last: Endpoint, now_ms: i64) {
        self.remove(&service);
        let is_old = |lost: &UnavailableService| lost.at_ms <= now_ms - RETENTION_MS;
        while let Some(first) = self.services.first_entry()
            && (self.numbers.len() >= SERVICES_MAX || is_old(first.get()))
        {
            self.numbers.remove(&first.remove().service);
        }
        self.added += 1;
        self.numbers.insert(service.clone(), self.added);
        let lost = UnavailableService {
            service,
            at_ms: now_ms,
            subscribers: None,
            last,
            configs: Vec::new(),
        };
        self.services.insert(self.added, lost);
    }

    fn remove(&mut self, service: &ServiceKey) {
        if let Some(number) = self.numbers.remove(service) {
            self.services.remove(&number);
        }
    }

    /// Removes a service that has recovered or was dismissed from the lost-service list. An outage shorter than the
    /// reconnect grace period was never shown, and is not recorded.
    fn resolve_outage(&mut self, service: &ServiceKey, now_ms: i64, how: OutageResolution) {
        let number = self.numbers.remove(service);
        let lost = number.and_then(|number| self.services.remove(&number));
        let was_shown =
            |lost: &UnavailableService| lost.at_ms <= now_ms - reconnect_grace().as_millis() as i64;
        let Some(lost) = lost.filter(was_shown) else {
            return;
        };
        if self.ended.len() == SERVICES_MAX {
            self.ended.pop_front();
        }
        let end = Some((now_ms, how));
        self.ended.push_back(ServiceOutage { lost, end });
    }

    /// Lost-service events since the given time (at most one day ago), including resolved ones, newest first.
    fn outages_since(&self, from_ms: i64, now_ms: i64) -> Vec<ServiceOutage> {
        let open = self.unrecovered_services(now_ms).map(|lost| ServiceOutage {
            lost: lost.clone(),
            end: None,
        });
        let from_ms = from_ms.max(now_ms - RETENTION_MS);
        let mut all: Vec<_> = open.chain(self.ended.iter().cloned()).collect();
        all.retain(|loss| loss.lost.at_ms >= from_ms);
        all.sort_by_key(|loss| std::cmp::Reverse(loss.lost.at_ms));
        all
    }

    /// Services that have had no instances for longer than the reconnect grace period, newest first.
    fn unrecovered_services(&self, now_ms: i64) -> impl Iterator<Item = &UnavailableService> {
        let shown = now_ms - RETENTION_MS + 1..=now_ms - reconnect_grace().as_millis() as i64;
        let latest_first = self.services.values().rev();
        latest_first.filter(move |lost| shown.contains(&lost.at_ms))
    }

    /// Services that became empty after the given time, newest first.
    fn emptied_after(&self, from_ms: i64) -> impl Iterator<Item = &UnavailableService> {
        self.services
            .values()
            .rev()
            .take_while(move |one| one.at_ms > from_ms)
    }

    fn set_outage_details(&mut self, service: &ServiceKey, count: usize, configs: Vec<ConfigKey>) {
        let number = self.numbers.get(service);
        if let Some(lost) = number.and_then(|number| self.services.get_mut(number)) {
            lost.subscribers = Some(count);
            lost.configs = configs;
        }
    }
}

/// The services that have lost all instances, as known to this node.
#[derive(Debug, Default)]
pub struct UnavailableServices {
    list: Mutex<UnavailableServiceList>,
    /// Services whose last instance was deregistered. They have their own list, so that they displace no lost service.
    deregistered: Mutex<UnavailableServiceList>,
}

impl UnavailableServices {
    /// Updates the lost-service list from service registry events. Called under the lock of the registry, in
    /// order. Takes a short lock and never waits.
    pub fn on_events(&self, events: &[RegistryEvent]) {
        for event in events {
            match event {
                RegistryEvent::Unavailable {
                    service,
                    saved_at,
                    is_deregistered,
                    last,
                } => {
                    let list = if *is_deregistered {
                        &self.deregistered
                    } else {
                        &self.list
                    };
                    list.lock()
                        .add(service.clone(), last.clone(), event_time_ms(*saved_at));
                }
                RegistryEvent::Available { service, saved_at } => {
                    self.deregistered.lock().remove(service);
                    self.list.lock().resolve_outage(
                        service,
                        event_time_ms(*saved_at),
                        OutageResolution::Recovered,
                    );
                }
                RegistryEvent::Deleted(service) => self.deregistered.lock().remove(service),
                _ => {}
            }
        }
    }

    /// Returns the services in these namespaces that have no instances, match the search, and are visible to the
    /// caller.
    pub fn list_visible(
        &self,
        visible: &VisibilityFilter,
        namespaces: &[NamespaceId],
        is_named: impl Fn(&ServiceKey) -> bool,
    ) -> EmptyServices {
        let is_shown = |one: &&UnavailableService| {
            namespaces.contains(&one.service.namespace_id())
                && is_named(&one.service)
                && visible.is_visible(&Resource::service(&one.service))
        };
        let latest_since = |list: &UnavailableServiceList, from_ms| {
            let shown = list.emptied_after(from_ms).filter(is_shown);
            shown.take(SHOWN_SERVICES_MAX).cloned().collect()
        };
        let now_ms = clock::wall_ms();
        let deregistered = latest_since(&self.deregistered.lock(), now_ms - DEREGISTERED_RETENTION_MS);
        let list = self.list.lock();
        let mut older = list.unrecovered_services(now_ms).filter(is_shown);
        let lost: Vec<_> = older.by_ref().take(SHOWN_SERVICES_MAX).cloned().collect();
        EmptyServices {
            lost_count: lost.len() + older.count(),
            lost,
            disconnected: latest_since(&list, now_ms - reconnect_grace().as_millis() as i64),
            deregistered,
        }
    }

    /// The namespaces of the services that have recently lost or deregistered their last instance.
    pub fn namespaces(&self) -> Vec<NamespaceId> {
        let mut all = Vec::new();
        for list in [&self.list, &self.deregistered] {
            all.extend(
                list.lock()
                    .services
                    .values()
                    .map(|one| one.service.namespace_id()),
            );
        }
        all
    }

    /// Lost-service events since the given time that the caller may see, newest first, including resolved
    /// ones. Limited to one day and `LISTED_OUTAGES_MAX`.
    pub fn outages_since(&self, from_ms: i64, visible: &VisibilityFilter) -> Vec<ServiceOutage> {
        let mut all = self.list.lock().outages_since(from_ms, clock::wall_ms());
        all.retain(|loss| visible.is_visible(&Resource::service(&loss.lost.service)));
        all.truncate(LISTED_OUTAGES_MAX);
        all
    }

    /// The lost services that have not recovered.
    pub fn unrecovered_service_keys(&self) -> Vec<ServiceKey> {
        let list = self.list.lock();
        let lost = list.unrecovered_services(clock::wall_ms());
        lost.map(|lost| lost.service.clone()).collect()
    }

    /// Removes a service from the lists of this node.
    pub(crate) fn dismiss(&self, service: &ServiceKey) {
        self.deregistered.lock().remove(service);
        self.list
            .lock()
            .resolve_outage(service, clock::wall_ms(), OutageResolution::Dismissed);
    }
}

impl Subscribers {
    /// Dismisses the report that a service has lost all instances, on all nodes.
    pub async fn dismiss_service_outage(&self, service: &ServiceKey) {
        self.lost.dismiss(service);
        self.peers
            .broadcast(&PeerQuery::DismissLost(QueriedService::from_key(service)))
            .await;
    }

    /// Finds the subscribers of empty services, and the configs that their last instances have read; never returns.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped.
    pub async fn collect_outage_details(&self, clients: &Clients) {
        loop {
            tokio::time::sleep(DETAILS_DELAY).await;
            for (list, age) in [
                (&self.lost.list, reconnect_grace()),
                (&self.lost.deregistered, DETAILS_DELAY),
            ] {
                while let Some(lost) = next_outage_without_details(list, age) {
                    let count = self.cluster_subscribers(&lost.service, 0).await.count;
                    let configs = clients
                        .last_read_configs(&lost.service, &lost.last.ip, lost.at_ms)
                        .await;
                    list.lock().set_outage_details(&lost.service, count, configs);
                }
            }
        }
    }
}

/// The time of a registry event, as Unix time in milliseconds. A logical timestamp can be ahead of the wall clock.
fn event_time_ms(saved_at: Option<Timestamp>) -> i64 {
    let now_ms = clock::wall_ms();
    let saved_ms = saved_at.and_then(|stamp| i64::try_from(stamp.0).ok());
    saved_ms.map_or(now_ms, |saved_ms| saved_ms.min(now_ms))
}

/// Returns a shown service that has been empty for at least `age`, and whose details have not been collected.
fn next_outage_without_details(
    list: &Mutex<UnavailableServiceList>,
    age: Duration,
) -> Option<UnavailableService> {
    let list = list.lock();
    let until_ms = clock::wall_ms() - age.as_millis() as i64;
    let old_enough = list.services.values().rev().filter(|one| one.at_ms <= until_ms);
    let mut shown = old_enough.take(SHOWN_SERVICES_MAX);
    shown.find(|lost| lost.subscribers.is_none()).cloned()
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECONNECT_GRACE_MS: i64 = 30_000;

    fn service(name: &str) -> ServiceKey {
        ServiceKey::new(&NamespaceId::default(), "g", name)
    }

    fn last_endpoint() -> Endpoint {
        Endpoint::new("10.0.0.1", 80, "DEFAULT")
    }

    fn names(list: &UnavailableServiceList, now_ms: i64) -> Vec<String> {
        list.unrecovered_services(now_ms)
            .map(|lost| lost.service.name().to_owned())
            .collect()
    }

    #[test]
    fn unavailable_service_is_shown_until_recovery_or_for_one_day() {
        let mut list = UnavailableServiceList::default();
        list.add(service("a"), last_endpoint(), 0);
        assert_eq!(
            names(&list, RECONNECT_GRACE_MS - 1),
            [""; 0],
            "it may come back at once"
        );
        list.add(service("b"), last_endpoint(), 10);
        list.add(service("c"), last_endpoint(), 20);
        assert_eq!(names(&list, 20 + RECONNECT_GRACE_MS), ["c", "b", "a"]);
        list.remove(&service("b"));
        list.add(service("a"), last_endpoint(), 30);
        assert_eq!(names(&list, 30 + RECONNECT_GRACE_MS), ["a", "c"], "lost again");
        assert_eq!(names(&list, 20 + RETENTION_MS), ["a"]);
        list.add(service("d"), last_endpoint(), 30 + RETENTION_MS);
        assert_eq!((list.services.len(), list.numbers.len()), (1, 1));
    }

    #[test]
    fn ended_outages_are_kept_for_one_day() {
        let mut list = UnavailableServiceList::default();
        for (name, at_ms) in [("a", 0), ("b", 10), ("quick", 20), ("d", 30)] {
            list.add(service(name), last_endpoint(), at_ms);
        }
        list.resolve_outage(&service("quick"), 21, OutageResolution::Recovered);
        list.resolve_outage(&service("a"), RECONNECT_GRACE_MS, OutageResolution::Recovered);
        list.resolve_outage(
            &service("b"),
            10 + RECONNECT_GRACE_MS,
            OutageResolution::Dismissed,
        );
        let outages = |from_ms, now_ms| -> Vec<_> {
            let all = list.outages_since(from_ms, now_ms).into_iter();
            all.map(|loss| (loss.lost.service.name().to_owned(), loss.end.map(|(_, how)| how)))
                .collect()
        };
        let b = ("b".to_owned(), Some(OutageResolution::Dismissed));
        let d = ("d".to_owned(), None);
        let a = ("a".to_owned(), Some(OutageResolution::Recovered));
        assert_eq!(outages(0, 30 + RECONNECT_GRACE_MS), [d.clone(), b.clone(), a]);
        assert_eq!(outages(5, 30 + RECONNECT_GRACE_MS), [d.clone(), b]);
        assert_eq!(outages(0, 20 + RETENTION_MS), [d]);
    }

    #[test]
    fn list_is_bounded() {
        let mut list = UnavailableServiceList::default();
        for number in 0..SERVICES_MAX + 2 {
            list.add(service(&number.to_string()), last_endpoint(), 0);
        }
        assert_eq!(
            (list.services.len(), list.numbers.len()),
            (SERVICES_MAX, SERVICES_MAX)
        );
        assert_eq!(
            names(&list, RECONNECT_GRACE_MS).last().map(String::as_str),
            Some("2")
        );
    }

    #[test]
    fn subscribers_are_counted_once_per_outage() {
        let mut list = UnavailableServiceList::default();
        list.add(service("a"), last_endpoint(), 0);
        list.set_outage_details(&service("a"), 12, Vec::new());
        list.set_outage_details(&service("gone"), 1, Vec::new());
        let counts = |list: &UnavailableServiceList| -> Vec<_> {
            let shown = list.unrecovered_services(RECONNECT_GRACE_MS);
            shown.map(|lost| lost.subscribers).collect()
        };
        assert_eq!(counts(&list), [Some(12)]);
        list.add(service("a"), last_endpoint(), 0);
        assert_eq!(counts(&list), [None]);
    }

    #[test]
    fn deregistered_service_is_not_reported_as_outage() {
        let lost = UnavailableServices::default();
        let vanished = |name: &str, is_deregistered| RegistryEvent::Unavailable {
            service: service(name),
            saved_at: None,
            is_deregistered,
            last: last_endpoint(),
        };
        lost.on_events(&[vanished("a", false), vanished("b", true), vanished("c", false)]);
        lost.on_events(&[RegistryEvent::Available {
            service: service("a"),
            saved_at: None,
        }]);
        lost.on_events(&[
            vanished("deleted", true),
            RegistryEvent::Deleted(service("deleted")),
        ]);
        let left: Vec<_> = lost.list.lock().numbers.keys().cloned().collect();
        assert_eq!(left, [service("c")]);
        let empty = lost.list_visible(&VisibilityFilter::allow_all(), &[NamespaceId::default()], |_| {
            true
        });
        let listed = [empty.lost, empty.disconnected, empty.deregistered];
        let listed = listed.map(|all| all.into_iter().map(|one| one.service).collect::<Vec<_>>());
        assert_eq!(listed, [vec![], vec![service("c")], vec![service("b")]]);
        lost.dismiss(&service("c"));
        assert!(lost.list.lock().services.is_empty());
    }

    #[test]
    fn latest_outages_are_listed_and_all_are_counted() {
        let lost = UnavailableServices::default();
        let longer_ago = clock::wall_ms() - RECONNECT_GRACE_MS;
        for number in 0..SHOWN_SERVICES_MAX + 3 {
            lost.list
                .lock()
                .add(service(&number.to_string()), last_endpoint(), longer_ago);
        }
        let EmptyServices {
            lost: latest,
            lost_count: count,
            ..
        } = lost.list_visible(&VisibilityFilter::allow_all(), &[NamespaceId::default()], |_| {
            true
        });
        assert_eq!(
            (latest.len(), count),
            (SHOWN_SERVICES_MAX, SHOWN_SERVICES_MAX + 3)
        );
        assert_eq!(latest[0].service, service("22"));
        let is_oldest = |name: &ServiceKey| *name == service("0");
        let EmptyServices {
            lost: found,
            lost_count: count,
            ..
        } = lost.list_visible(
            &VisibilityFilter::allow_all(),
            &[NamespaceId::default()],
            is_oldest,
        );
        assert_eq!(
            (found.len(), count),
            (1, 1),
            "a search finds more than the latest"
        );
    }
}
