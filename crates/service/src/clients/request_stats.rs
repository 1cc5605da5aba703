//! Counts the requests of each client over the last few minutes, and their cost, so that operators can find the client
//! that overloads a node.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::BuildHasher as _;
use std::net::IpAddr;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use storage::RandomSeedHashBuilder;
use tokio::time::Instant;

use super::Clients;
use crate::peer_queries::PeerQuery;
pub use domain::api::clients::{BusyClient, ClusterBusiestClients};
use domain::overload::{ThrottleReason, WRITE_COST};
use engine::clock;

/// Number of complete minutes in the request statistics, in addition to the current one.
const WINDOW_MINUTES: usize = 5;

/// Number of shards, each with its own lock, to reduce contention.
const SHARDS: usize = 16;

/// One shard of the per-client request counters, keyed by a hash of the client's identity.
type Shard = HashMap<u64, ClientCounters, RandomSeedHashBuilder>;

/// Maximum number of clients per shard. When it is reached, the half of the clients with the lowest request cost is
/// evicted.
const CLIENTS_PER_SHARD_MAX: usize = 640;

/// Maximum length of each string that a client reports about itself, in bytes.
const CLIENT_FIELD_BYTES_MAX: usize = 128;

/// Number of kinds of requests that are counted separately for a client.
const TRACKED_REQUEST_KINDS: usize = 4;

/// Number of clients that are returned, busiest first.
const BUSIEST_CLIENTS_MAX: usize = 100;

/// Request rate per second, over a complete minute, at which a client is logged. SDKs normally send a few requests per
/// minute.
const LOG_THRESHOLD_PER_SECOND: f64 = 500.0;

/// Interval at which the same client is logged again.
const LOG_INTERVAL: Duration = Duration::from_secs(3_600);

/// Time span of one request counter bucket.
const MINUTE: Duration = Duration::from_secs(60);

/// A request to be counted, with the details of its client.
#[derive(Clone, Copy, Debug)]
pub struct CountedRequest<'a> {
    /// Remote address of the connection, or the one that a trusted proxy reports.
    pub from: IpAddr,
    /// Name and version of the SDK, as sent by the client.
    pub client: &'a str,
    /// Name of the application; may be empty.
    pub application: &'a str,
    /// HTTP method and path, or `gRPC` and the type of the request.
    pub operation: (&'static str, &'static str),
    /// Whether the request is a write.
    pub is_write: bool,
}

/// Handle to a client's request counters, used to add the cost or delay of a request later.
#[derive(Clone, Copy, Debug, Default)]
pub struct ClientCounterKey(u64);

/// Per-client request counters of this node.
#[derive(Debug)]
pub struct ClientRequestStats {
    started: Instant,
    hasher: RandomSeedHashBuilder,
    shards: [Mutex<Shard>; SHARDS],
}

#[derive(Debug)]
struct ClientCounters {
    from: IpAddr,
    client: Box<str>,
    application: Box<str>,
    /// Ring buffer of per-minute counts, indexed by the minute number modulo the length.
    counts: [MinuteBucket; WINDOW_MINUTES + 1],
    /// The reason for the last delay, and whether the rate limit was observe-only.
    delayed_by: Option<(ThrottleReason, bool)>,
    /// Index of the last minute with a request.
    minute: u64,
    kinds: [((&'static str, &'static str), u32); TRACKED_REQUEST_KINDS],
}

#[derive(Clone, Copy, Debug, Default)]
struct MinuteBucket {
    requests: u32,
    cost: u32,
    delayed: u32,
}

impl ClientCounters {
    /// Advances the ring buffer to the given minute and clears the expired buckets.
    fn advance(&mut self, minute: u64) {
        if minute <= self.minute {
            return;
        }
        let passed = minute - self.minute;
        for old in self.minute + 1..=self.minute + passed.min(self.counts.len() as u64) {
            if let Some(count) = self.counts.get_mut(bucket_index(old)) {
                *count = MinuteBucket::default();
            }
        }
        // Decay the counts, so that a request kind that has become rare frees its slot.
        for (_, count) in &mut self.kinds {
            *count = count
                .checked_shr(u32::try_from(passed).unwrap_or(u32::MAX))
                .unwrap_or(0);
        }
        self.minute = minute;
    }

    fn bucket_mut(&mut self, minute: u64) -> &mut MinuteBucket {
        self.advance(minute);
        &mut self.counts[bucket_index(minute)]
    }

    fn record_request(&mut self, minute: u64, asked: (&'static str, &'static str), cost: u32) {
        let count = self.bucket_mut(minute);
        count.requests = count.requests.saturating_add(1);
        count.cost = count.cost.saturating_add(cost);
        let known = self
            .kinds
            .iter_mut()
            .find(|(kind, count)| *kind == asked && *count > 0);
        if let Some((_, count)) = known {
            *count = count.saturating_add(1);
        } else if let Some(free) = self.kinds.iter_mut().find(|(_, count)| *count == 0) {
            *free = (asked, 1);
        } else {
            // Misra-Gries algorithm: a kind that accounts for more than a fifth of the requests is retained.
            for (_, count) in &mut self.kinds {
                *count -= 1;
            }
        }
    }

    /// Number of requests in the last complete minute.
    fn requests_last_minute(&self) -> u64 {
        let before = self.minute.checked_sub(1).map(bucket_index);
        before
            .and_then(|place| self.counts.get(place))
            .map_or(0, |count| u64::from(count.requests))
    }

    /// The most frequent kind of request, and a lower bound on its count.
    fn most_frequent_kind(&self) -> (String, u64) {
        let max = self.kinds.iter().max_by_key(|(_, count)| *count);
        max.map_or_else(
            || (String::new(), 0),
            |((verb, what), count)| (format!("{verb} {what}"), u64::from(*count)),
        )
    }

    fn summary(&self, requests: u64, seconds: f64) -> BusyClient {
        let (mostly, of_these) = self.most_frequent_kind();
        let delayed = self.sum(|count| count.delayed);
        let delayed_by = match self.delayed_by.filter(|_| delayed > 0) {
            Some((reason, true)) => format!("{reason} (observed)"),
            Some((reason, false)) => reason.to_string(),
            None => String::new(),
        };
        let cost_of_one = self.cost() as f64 / self.sum(|count| count.requests).max(1) as f64;
        BusyClient {
            address: self.from.to_string(),
            client: self.client.to_string(),
            application: self.application.to_string(),
            requests,
            per_second: requests as f64 / seconds,
            mostly,
            of_these,
            cost_per_second: cost_of_one * requests as f64 / seconds,
            delayed,
            delayed_by,
        }
    }

    fn sum(&self, part: impl Fn(&MinuteBucket) -> u32) -> u64 {
        self.counts.iter().map(|count| u64::from(part(count))).sum()
    }

    fn cost(&self) -> u64 {
        self.sum(|count| count.cost)
    }
}

fn bucket_index(minute: u64) -> usize {
    usize::try_from(minute % (WINDOW_MINUTES as u64 + 1)).unwrap_or(0)
}

impl ClientRequestStats {
    /// Creates the counters, with `started` as the time origin.
    pub fn new(started: Instant) -> ClientRequestStats {
        ClientRequestStats {
            started,
            hasher: RandomSeedHashBuilder::default(),
            shards: Default::default(),
        }
    }

    fn minute_index(&self, now: Instant) -> u64 {
        now.saturating_duration_since(self.started).as_secs() / 60
    }

    fn lock_shard(part: &Mutex<Shard>) -> MutexGuard<'_, Shard> {
        part.lock()
    }

    /// Counts a request.
    pub fn record_request(&self, request: &CountedRequest<'_>, now: Instant) -> ClientCounterKey {
        let CountedRequest {
            from,
            client,
            application,
            operation,
            is_write,
        } = *request;
        let cost = if is_write { WRITE_COST } else { 1 };
        let client = truncate(client);
        let application = truncate(application);
        let key = self.hasher.hash_one((from, client, application));
        let minute = self.minute_index(now);
        let mut rows = self.lock_shard_for_key(key);
        if let Some(row) = rows.get_mut(&key) {
            row.record_request(minute, operation, cost);
            return ClientCounterKey(key);
        }
        if rows.len() >= CLIENTS_PER_SHARD_MAX {
            evict_half(&mut rows, minute);
        }
        let mut row = ClientCounters {
            from,
            client: client.into(),
            application: application.into(),
            counts: Default::default(),
            delayed_by: None,
            minute,
            kinds: [(("", ""), 0); TRACKED_REQUEST_KINDS],
        };
        row.record_request(minute, operation, cost);
        rows.insert(key, row);
        ClientCounterKey(key)
    }

    /// Adds to a client's request cost after the request was counted.
    pub(super) fn add_request_cost(&self, ClientCounterKey(key): ClientCounterKey, cost: u32, now: Instant) {
        if let Some(row) = self.lock_shard_for_key(key).get_mut(&key) {
            let count = row.bucket_mut(self.minute_index(now));
            count.cost = count.cost.saturating_add(cost);
        }
    }

    /// Records that a counted request is delayed or rejected.
    pub(super) fn record_delay(
        &self,
        ClientCounterKey(key): ClientCounterKey,
        reason: ThrottleReason,
        is_observed: bool,
        now: Instant,
    ) {
        if let Some(row) = self.lock_shard_for_key(key).get_mut(&key) {
            row.delayed_by = Some((reason, is_observed));
            let count = row.bucket_mut(self.minute_index(now));
            count.delayed = count.delayed.saturating_add(1);
        }
    }

    fn lock_shard_for_key(&self, key: u64) -> MutexGuard<'_, Shard> {
        ClientRequestStats::lock_shard(&self.shards[usize::try_from(key % SHARDS as u64).unwrap_or(0)])
    }

    /// The busiest clients, highest cost first. Clients without a request in the counting window are evicted.
    pub fn list(&self, now: Instant) -> Vec<BusyClient> {
        let minute = self.minute_index(now);
        let seconds = self.window_seconds(now);
        let mut all = Vec::new();
        for part in &self.shards {
            let mut rows = ClientRequestStats::lock_shard(part);
            rows.retain(|_, row| {
                row.advance(minute);
                row.cost() > 0
            });
            all.extend(
                rows.values()
                    .map(|row| row.summary(row.sum(|count| count.requests), seconds)),
            );
        }
        sort_busiest_first(&mut all);
        all
    }

    /// Calls `look` for each client, with its number of requests during the last complete minute.
    fn visit_last_minute_counts(&self, now: Instant, mut look: impl FnMut(&ClientCounters, u64)) {
        let minute = self.minute_index(now);
        for part in &self.shards {
            for row in ClientRequestStats::lock_shard(part).values_mut() {
                row.advance(minute);
                look(row, row.requests_last_minute());
            }
        }
    }

    /// Clients that sent at least this many requests per second during the last complete minute, highest cost first.
    fn clients_above_rate(&self, per_second: f64, now: Instant) -> Vec<BusyClient> {
        let mut busy = Vec::new();
        self.visit_last_minute_counts(now, |row, requests| {
            if requests as f64 >= per_second * MINUTE.as_secs_f64() {
                busy.push(row.summary(requests, MINUTE.as_secs_f64()));
            }
        });
        sort_busiest_first(&mut busy);
        busy
    }

    /// Requests per second of the busiest client during the last complete minute.
    pub(crate) fn max_request_rate(&self, now: Instant) -> f64 {
        let mut max = 0;
        self.visit_last_minute_counts(now, |_, requests| max = max.max(requests));
        max as f64 / MINUTE.as_secs_f64()
    }

    /// Length of the counting window, in seconds.
    fn window_seconds(&self, now: Instant) -> f64 {
        let running = now.saturating_duration_since(self.started);
        let counted = Duration::from_secs(60 * WINDOW_MINUTES as u64 + running.as_secs() % 60);
        running.min(counted).as_secs_f64().max(1.0)
    }
}

/// Evicts the half of the clients with the lowest cost.
fn evict_half(rows: &mut Shard, minute: u64) {
    let mut sums: Vec<u64> = rows
        .values_mut()
        .map(|row| {
            row.advance(minute);
            row.cost()
        })
        .collect();
    let middle = sums.len() / 2;
    let (_, median, _) = sums.select_nth_unstable(middle);
    let median = *median;
    let mut equal = rows.len() / 2;
    rows.retain(|_, row| {
        let sum = row.cost();
        if sum == median && equal > 0 {
            equal -= 1;
            return false;
        }
        sum >= median
    });
}

fn sort_busiest_first(clients: &mut Vec<BusyClient>) {
    clients.sort_by(|one, other| {
        let names = |client: &BusyClient| (client.address.clone(), client.client.clone());
        other
            .cost_per_second
            .total_cmp(&one.cost_per_second)
            .then_with(|| names(one).cmp(&names(other)))
    });
    clients.truncate(BUSIEST_CLIENTS_MAX);
}

fn truncate(text: &str) -> &str {
    text.get(..text.floor_char_boundary(CLIENT_FIELD_BYTES_MAX))
        .unwrap_or_default()
}

/// Merges the counts that several nodes report for the same client.
fn merge(lists: impl Iterator<Item = Vec<BusyClient>>) -> Vec<BusyClient> {
    let mut all: HashMap<(String, String, String), BusyClient> = HashMap::new();
    for client in lists.flatten() {
        let key = (
            client.address.clone(),
            client.client.clone(),
            client.application.clone(),
        );
        let Some(sum) = all.get_mut(&key) else {
            all.insert(key, client);
            continue;
        };
        sum.requests += client.requests;
        sum.per_second += client.per_second;
        sum.cost_per_second += client.cost_per_second;
        if client.delayed > sum.delayed {
            sum.delayed_by = client.delayed_by;
        }
        sum.delayed += client.delayed;
        if client.mostly == sum.mostly {
            sum.of_these += client.of_these;
        } else if client.of_these > sum.of_these {
            sum.mostly = client.mostly;
            sum.of_these = client.of_these;
        }
    }
    let mut all: Vec<_> = all.into_values().collect();
    sort_busiest_first(&mut all);
    all
}

impl Clients {
    /// The busiest clients of this node.
    pub(crate) fn local_busiest_clients(&self) -> Vec<BusyClient> {
        self.request_stats.list(clock::now())
    }

    /// Logs each client with a very high request rate, at most once an hour. Runs until its task is cancelled.
    pub async fn log_busiest_clients(&self) {
        let mut logged: HashMap<(String, String, String), Instant> = HashMap::new();
        loop {
            tokio::time::sleep(MINUTE).await;
            let now = clock::now();
            logged.retain(|_, at| now.saturating_duration_since(*at) < LOG_INTERVAL);
            for client in self
                .request_stats
                .clients_above_rate(LOG_THRESHOLD_PER_SECOND, now)
            {
                let BusyClient {
                    address,
                    client: sdk,
                    application,
                    per_second,
                    mostly,
                    ..
                } = client;
                let key = (address.clone(), sdk.clone(), application.clone());
                if let Entry::Vacant(free) = logged.entry(key) {
                    free.insert(now);
                    tracing::warn!(
                        %address, client = sdk, application, mostly,
                        "client sent {per_second:.0} requests per second for one minute (see `rnacos clients`)"
                    );
                }
            }
        }
    }

    /// The clients that caused the most load during the last few minutes, across all nodes.
    pub async fn cluster_busiest_clients(&self) -> ClusterBusiestClients {
        let mut lists = vec![self.local_busiest_clients()];
        let mut silent = Vec::new();
        for (member, clients) in self.peers.query(&PeerQuery::Busiest {}).await {
            match clients {
                Some(clients) => lists.push(clients),
                None => silent.push(member.id.0),
            }
        }
        ClusterBusiestClients {
            silent,
            clients: merge(lists.into_iter()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    const CONFIG_READ_ROUTE: (&str, &str) = ("GET", "/v1/cs/configs");
    const HEARTBEAT_ROUTE: (&str, &str) = ("PUT", "/v1/ns/instance/beat");

    fn request(last: u8, client: &str) -> CountedRequest<'_> {
        CountedRequest {
            from: IpAddr::V4(Ipv4Addr::new(10, 0, 0, last)),
            client,
            application: "shop",
            operation: CONFIG_READ_ROUTE,
            is_write: false,
        }
    }

    fn seconds_later(start: Instant, seconds: u64) -> Instant {
        start + Duration::from_secs(seconds)
    }

    #[test]
    fn busiest_recent_client_is_listed_first() {
        let start = clock::now();
        let busiest = ClientRequestStats::new(start);
        for _ in 0..300 {
            busiest.record_request(&request(1, "Go"), seconds_later(start, 10));
        }
        for second in 0..100 {
            busiest.record_request(&request(2, "Go"), seconds_later(start, 200 + second));
            let beat = CountedRequest {
                operation: HEARTBEAT_ROUTE,
                ..request(2, "Go")
            };
            busiest.record_request(&beat, seconds_later(start, 200 + second));
            busiest.record_request(&beat, seconds_later(start, 200 + second));
        }
        let list = busiest.list(seconds_later(start, 299));
        let counts: Vec<_> = list
            .iter()
            .map(|client| (client.address.as_str(), client.requests))
            .collect();
        assert_eq!(counts, [("10.0.0.1", 300), ("10.0.0.2", 300)]);
        assert_eq!(list[1].mostly, "PUT /v1/ns/instance/beat");
        assert!((list[0].per_second - 300.0 / 299.0).abs() < 0.01);

        let list = busiest.list(seconds_later(start, 8 * 60));
        assert_eq!(list.len(), 1, "the first client has been silent for too long");
        assert!(busiest.list(seconds_later(start, 3_600)).is_empty());
    }

    #[test]
    fn clients_are_ranked_by_request_cost() {
        let start = clock::now();
        let busiest = ClientRequestStats::new(start);
        for _ in 0..4 {
            busiest.record_request(&request(1, "reads"), start);
        }
        let write = CountedRequest {
            is_write: true,
            ..request(2, "writes")
        };
        busiest.record_delay(
            busiest.record_request(&write, start),
            ThrottleReason::Limit(2),
            true,
            start,
        );
        busiest.add_request_cost(busiest.record_request(&request(3, "exports"), start), 99, start);
        let list = busiest.list(start);
        let shown = list
            .iter()
            .map(|one| (&*one.client, one.cost_per_second, &*one.delayed_by));
        let expected = [
            ("exports", 100.0, ""),
            ("writes", 5.0, "limit 2 (observed)"),
            ("reads", 4.0, ""),
        ];
        assert_eq!(shown.collect::<Vec<_>>(), expected);
    }

    #[test]
    fn memory_is_bounded_and_busy_clients_stay() {
        let start = clock::now();
        let busiest = ClientRequestStats::new(start);
        for _ in 0..50 {
            busiest.record_request(&request(1, "busy"), start);
        }
        for number in 0..5 * SHARDS * CLIENTS_PER_SHARD_MAX {
            busiest.record_request(&request(2, &number.to_string()), start);
        }
        let kept: usize = busiest
            .shards
            .iter()
            .map(|part| ClientRequestStats::lock_shard(part).len())
            .sum();
        assert!(kept <= SHARDS * CLIENTS_PER_SHARD_MAX, "{kept}");
        let list = busiest.list(start);
        assert_eq!((list.len(), list[0].requests), (BUSIEST_CLIENTS_MAX, 50));
    }

    #[test]
    fn busy_client_is_reported_after_complete_minute() {
        let start = clock::now();
        let busiest = ClientRequestStats::new(start);
        for _ in 0..600 {
            busiest.record_request(&request(1, "busy"), start);
        }
        busiest.record_request(&request(2, "calm"), start);
        let names = |at| -> Vec<_> {
            let busy = busiest.clients_above_rate(10.0, at);
            busy.into_iter()
                .map(|client| (client.client, client.per_second))
                .collect()
        };
        assert_eq!(names(seconds_later(start, 59)), []);
        assert_eq!(names(seconds_later(start, 60)), [("busy".to_owned(), 10.0)]);
        assert!((busiest.max_request_rate(seconds_later(start, 60)) - 10.0).abs() < 1e-9);
        assert_eq!(names(seconds_later(start, 120)), []);
    }

    #[test]
    fn counts_are_summed_across_nodes() {
        let start = clock::now();
        let nodes = [ClientRequestStats::new(start), ClientRequestStats::new(start)];
        for node in &nodes {
            for _ in 0..3 {
                node.record_request(&request(1, "Go"), start);
            }
            node.record_request(&request(2, "Java"), start);
        }
        let all = merge(nodes.iter().map(|node| node.list(start)));
        let counts: Vec<_> = all
            .iter()
            .map(|client| (client.client.as_str(), client.requests))
            .collect();
        assert_eq!(counts, [("Go", 6), ("Java", 2)]);
    }
}
