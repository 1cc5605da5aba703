//! Cache of rendered instance list responses. A response is rendered once for each service state, filter and format,
//! and then shared by all readers.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use proto::nacos::naming as wire;
use storage::RandomSeedHashBuilder;

use super::oversized_services::OversizedServices;
use crate::capacity::Capacity;
use crate::shared_json::SharedJson;
use domain::model::{Endpoint, ServiceKey};
use domain::naming::{
    BUCKET_COUNT, Filter, HEARTBEAT_INTERVAL_MS, Instance, InstanceView, Registry, RegistryEvent,
    ServiceSnapshot, Timestamp, View, bucket_index, preserved,
};

/// How long clients may cache a response, in milliseconds: `cacheMillis`.
pub const CLIENT_CACHE_TTL_MS: u64 = 10_000;
/// A response that has not been requested for this many cache sweeps is evicted.
const IDLE_SWEEPS_BEFORE_EVICTION: u8 = 3;
/// Maximum number of cached responses per service. Clients can choose any filter, so there may be many.
const RESPONSES_PER_SERVICE_MAX: usize = 16;
/// Approximate number of services scanned per eviction. This bounds the time under the lock.
const EVICTION_SCAN_SERVICES: usize = 10_000;
/// Minimum instance count at which a service's instance snapshot is cached along with its responses. Copying a snapshot
/// costs about 50 ns per instance.
const LARGE_SERVICE_INSTANCES_MIN: usize = 256;
/// Rendering this many instances takes about a millisecond. Such lists are rendered one at a time in `block_in_place`:
/// on a worker thread, they would delay responses for small services by up to 20 ms.
const SLOW_RENDER_INSTANCES_MIN: usize = 1_000;

/// Response format. The protocols differ in a few fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ResponseFormat {
    /// For HTTP and UDP: `name` is `group@@service`.
    Http,
    /// For gRPC: `name` is the service name without its group.
    Grpc,
    /// For gRPC clients of Nacos 3, which spells `allIPs` as `allIps`.
    Grpc3,
}

impl ResponseFormat {
    /// The format for a gRPC client with this version, such as `Nacos-Java-Client:v3.0.3`. The version of an unofficial
    /// SDK is unrelated to the Nacos version: `Nacos-Hyperf-Client:v3.0` throws on a field that Nacos 2 does not send.
    pub fn for_grpc_client(version: &str) -> ResponseFormat {
        let sdks = [
            "Nacos-Java-Client:v",
            "Nacos-Python-Client:v",
            "Nacos-Go-Client:v",
        ];
        let number = sdks.iter().find_map(|sdk| version.strip_prefix(sdk));
        match number.and_then(|number| number.split('.').next()?.parse::<u32>().ok()) {
            Some(3..) => ResponseFormat::Grpc3,
            _ => ResponseFormat::Grpc,
        }
    }

    /// An empty service response that has exactly the fields of this format.
    pub fn empty_service(self) -> wire::ServiceInfo<'static> {
        wire::ServiceInfo {
            all_ips_2x: (self != ResponseFormat::Grpc3).then_some(false),
            all_ips: (self != ResponseFormat::Grpc).then_some(false),
            ..wire::ServiceInfo::default()
        }
    }
}

/// Cache of rendered responses.
///
/// The cache is accessed under the registry lock, so slow work is done elsewhere: on a cache miss, the caller gets a
/// `RenderJob`, renders it without the lock, and then caches the result. Hits do not need that lock; see
/// [`CacheBuckets::find_current`].
#[derive(Debug, Default)]
pub(super) struct ResponseCache {
    pub(super) by_service: Arc<CacheBuckets>,
    /// The bucket at which the next eviction scan begins.
    next_bucket: usize,
    /// Size of all cached responses and the instance snapshots from which they are rendered.
    bytes: usize,
    /// Limits `bytes`. Above the limit the least recently used responses are evicted; the next reader renders them
    /// again.
    capacity: Arc<Capacity>,
    /// Services whose responses are close to or above the size limit of some SDKs.
    pub(super) oversized: OversizedServices,
}

type Bucket = HashMap<ServiceKey, ServiceResponses, RandomSeedHashBuilder>;

/// One cache map per registry hash bucket, so that no operation has to scan or copy the responses of all services.
/// Entries are added, updated and removed only under the registry lock, which is taken before that of a bucket.
#[derive(Debug)]
pub(super) struct CacheBuckets {
    buckets: [Mutex<Bucket>; BUCKET_COUNT],
    /// Number of lookups under the registry lock. It acts as a logical clock for the age of cached responses.
    read_sequence: AtomicU64,
}

impl Default for CacheBuckets {
    fn default() -> CacheBuckets {
        CacheBuckets {
            buckets: std::array::from_fn(|_| Mutex::default()),
            read_sequence: AtomicU64::new(0),
        }
    }
}

impl CacheBuckets {
    /// The cached response to a query and the timestamp of the service's last change, if the response is current.
    /// Does not need the registry lock.
    pub(super) fn find_current(
        &self,
        service: &ServiceKey,
        filter: &Filter,
        format: ResponseFormat,
    ) -> Option<(Timestamp, SharedJson)> {
        let mut bucket = self.bucket_for_service(service);
        let shown = bucket.get_mut(service)?;
        let content_timestamp = shown.content_timestamp;
        let stamp = shown.stamp;
        let ready = shown
            .find_cached(filter, format)
            .filter(|ready| ready.stamp == stamp)?;
        ready.idle = 0;
        ready.last_read = self.read_sequence.load(Relaxed);
        Some((content_timestamp, ready.json.clone()))
    }

    fn bucket(&self, number: usize) -> MutexGuard<'_, Bucket> {
        // Cannot panic: there is one map for each bucket.
        let bucket = &self.buckets[number % BUCKET_COUNT];
        bucket.lock()
    }

    /// The map of the bucket that contains a service.
    fn bucket_for_service(&self, service: &ServiceKey) -> MutexGuard<'_, Bucket> {
        self.bucket(bucket_index(service))
    }
}

/// Cached responses of a service. All of them reflect the same service state.
#[derive(Debug)]
struct ServiceResponses {
    /// Logical timestamp of the cached service state.
    content_timestamp: Timestamp,
    /// The current timestamp of the service. A response with a lower one must not be served as it is.
    stamp: Timestamp,
    /// Instance snapshot for rendering responses with other filters; only cached for a large service.
    snapshot: Option<Arc<ServiceSnapshot>>,
    ready: Vec<CachedResponse>,
}

#[derive(Debug)]
struct CachedResponse {
    filter: Filter,
    format: ResponseFormat,
    /// The timestamp (`lastRefTime`) contained in `json`.
    stamp: Timestamp,
    json: SharedJson,
    /// Number of cache sweeps since the response was last read.
    idle: u8,
    /// Value of [`CacheBuckets::read_sequence`] at the last read.
    last_read: u64,
}

/// Result of a cache lookup.
#[derive(Debug)]
pub(super) enum ResponseLookup {
    /// The cached response.
    Ready(SharedJson),
    /// Cache miss: the response has to be rendered first.
    Job(Box<RenderJob>),
}

/// A response that has to be rendered.
#[derive(Debug)]
pub(super) struct RenderJob {
    service: ServiceKey,
    filter: Filter,
    format: ResponseFormat,
    content_timestamp: Timestamp,
    stamp: Timestamp,
    from: RenderSource,
}

#[derive(Debug)]
enum RenderSource {
    Snapshot(Arc<ServiceSnapshot>),
    /// A cached response with the same instances, in which only the timestamp must be updated.
    PreviousResponse(SharedJson),
}

impl RenderJob {
    /// True if rendering takes long enough to delay other tasks on this thread.
    pub(super) fn is_slow(&self) -> bool {
        match &self.from {
            RenderSource::PreviousResponse(_) => false,
            RenderSource::Snapshot(whole) => whole.len() >= SLOW_RENDER_INSTANCES_MIN,
        }
    }

    /// Renders the response. Each new subscriber needs a higher timestamp (`lastRefTime`), so gRPC responses share only
    /// the bytes before that field.
    pub(super) fn render_response(&self) -> SharedJson {
        match &self.from {
            RenderSource::PreviousResponse(json) => {
                json.with_suffix(replace_timestamp(json.suffix(), self.stamp))
            }
            RenderSource::Snapshot(whole) => {
                let view = View {
                    stamp: self.stamp,
                    ..whole.view(&self.filter)
                };
                let json = render(&self.service, &self.filter, self.format, &view);
                let shared_bytes = match self.format {
                    ResponseFormat::Grpc | ResponseFormat::Grpc3 => {
                        last_ref_time_offset(&json).unwrap_or_default()
                    }
                    ResponseFormat::Http => 0,
                };
                SharedJson::new(json, shared_bytes)
            }
        }
    }
}

impl ServiceResponses {
    fn new(content_timestamp: Timestamp, stamp: Timestamp) -> ServiceResponses {
        ServiceResponses {
            content_timestamp,
            stamp,
            snapshot: None,
            ready: Vec::new(),
        }
    }

    fn size_bytes(&self) -> usize {
        let whole = self.snapshot.as_ref().map_or(0, |whole| whole.memory_bytes());
        whole
            + self
                .ready
                .iter()
                .map(|ready| ready.json.size_bytes())
                .sum::<usize>()
    }

    /// Value of [`CacheBuckets::read_sequence`] at the last read.
    fn last_used(&self) -> u64 {
        self.ready
            .iter()
            .map(|ready| ready.last_read)
            .max()
            .unwrap_or_default()
    }

    fn find_cached(&mut self, filter: &Filter, form: ResponseFormat) -> Option<&mut CachedResponse> {
        let mut all = self.ready.iter_mut();
        all.find(|ready| ready.format == form && ready.filter == *filter)
    }

    /// Caches a response. It replaces an older one for the same filter and format; if the service has too many, the
    /// least recently used one is evicted.
    fn insert(&mut self, response: CachedResponse) {
        if let Some(ready) = self.find_cached(&response.filter, response.format) {
            if ready.stamp < response.stamp {
                *ready = response;
            }
            return;
        }
        if self.ready.len() >= RESPONSES_PER_SERVICE_MAX {
            let ages = self.ready.iter().enumerate();
            if let Some((oldest, _)) = ages.min_by_key(|(_, ready)| ready.last_read) {
                self.ready.swap_remove(oldest);
            }
        }
        // Most services are read with one filter and format.
        self.ready.reserve_exact(1);
        self.ready.push(response);
    }
}

impl ResponseCache {
    pub(super) fn new(capacity: Arc<Capacity>) -> ResponseCache {
        ResponseCache {
            capacity,
            ..ResponseCache::default()
        }
    }

    /// Returns the cached response to a query, or the job to render it.
    pub(super) fn find(
        &mut self,
        registry: &Registry,
        now_ms: u64,
        service: &ServiceKey,
        filter: &Filter,
        format: ResponseFormat,
    ) -> ResponseLookup {
        let Some((content_timestamp, stamp)) = registry.service_timestamps(service) else {
            // The service is not in the registry. Give the empty list a timestamp below that of any registration in the
            // same millisecond, so that the client accepts the next list.
            let Timestamp(now) = registry.logical_times(now_ms).lists;
            let view = View {
                stamp: Timestamp(now.saturating_sub(1)),
                ..View::default()
            };
            return ResponseLookup::Ready(render(service, filter, format, &view).into());
        };
        let given = self.by_service.read_sequence.fetch_add(1, Relaxed) + 1;
        let mut bucket = self.by_service.bucket_for_service(service);
        let mut shown = bucket
            .get_mut(service)
            .filter(|shown| shown.content_timestamp == content_timestamp);
        if let Some(shown) = &mut shown {
            shown.stamp = stamp;
        }
        let mut before = None;
        if let Some(ready) = shown.as_mut().and_then(|shown| shown.find_cached(filter, format)) {
            ready.idle = 0;
            ready.last_read = given;
            if ready.stamp == stamp {
                return ResponseLookup::Ready(ready.json.clone());
            }
            before = Some(RenderSource::PreviousResponse(ready.json.clone()));
        }
        let whole = shown.and_then(|shown| shown.snapshot.clone());
        drop(bucket);
        let from = match (before, whole) {
            (Some(before), _) => before,
            (None, Some(whole)) => RenderSource::Snapshot(whole),
            (None, None) => {
                RenderSource::Snapshot(self.all_instances(registry, (content_timestamp, stamp), service))
            }
        };
        ResponseLookup::Job(Box::new(RenderJob {
            service: service.clone(),
            filter: filter.clone(),
            format,
            content_timestamp,
            stamp,
            from,
        }))
    }

    /// Returns all instances of a service. For a large service they are cached for later readers.
    fn all_instances(
        &mut self,
        registry: &Registry,
        timestamps: (Timestamp, Timestamp),
        service: &ServiceKey,
    ) -> Arc<ServiceSnapshot> {
        let whole = Arc::new(registry.service_snapshot(service).unwrap_or_default());
        if whole.len() >= LARGE_SERVICE_INSTANCES_MIN {
            self.update_entry(service, timestamps, |shown| {
                shown.snapshot = Some(Arc::clone(&whole))
            });
        }
        whole
    }

    /// Returns the cached response for a render job, if a concurrent request has rendered it in the meantime.
    pub(super) fn find_concurrently_rendered(&self, job: &RenderJob) -> Option<SharedJson> {
        let mut bucket = self.by_service.bucket_for_service(&job.service);
        let shown = bucket.get_mut(&job.service);
        let shown = shown.filter(|shown| shown.content_timestamp == job.content_timestamp)?;
        let ready = shown.find_cached(&job.filter, job.format)?;
        (ready.stamp >= job.stamp).then(|| ready.json.clone())
    }

    /// Caches a rendered response, unless the service has changed in the meantime.
    pub(super) fn store(&mut self, registry: &Registry, job: RenderJob, json: &SharedJson) {
        let RenderJob {
            service,
            filter,
            format,
            content_timestamp,
            stamp,
            ..
        } = job;
        self.oversized.record(
            &service,
            content_timestamp,
            json.size_bytes(),
            filter == Filter::default(),
        );
        let timestamps = registry.service_timestamps(&service);
        let Some(timestamps) = timestamps.filter(|(current, _)| *current == content_timestamp) else {
            return;
        };
        let response = CachedResponse {
            filter,
            format,
            stamp,
            json: json.clone(),
            idle: 0,
            last_read: self.by_service.read_sequence.load(Relaxed),
        };
        self.update_entry(&service, timestamps, |shown| shown.insert(response));
    }

    /// Updates the cache entry of a service. Data that reflects an earlier state is dropped first.
    fn update_entry(
        &mut self,
        service: &ServiceKey,
        (content, stamp): (Timestamp, Timestamp),
        change: impl FnOnce(&mut ServiceResponses),
    ) {
        while self.bytes > self.capacity.response_cache_bytes_max() {
            self.evict_oldest();
        }
        let mut bucket = self.by_service.bucket_for_service(service);
        let shown = bucket
            .entry(service.clone())
            .or_insert_with(|| ServiceResponses::new(content, stamp));
        self.bytes -= shown.size_bytes();
        if shown.content_timestamp != content {
            *shown = ServiceResponses::new(content, stamp);
        }
        change(shown);
        self.bytes += shown.size_bytes();
    }

    /// Scans the next buckets for the least recently read services and evicts their responses: a quarter of the bytes
    /// in these buckets, and at least one service.
    fn evict_oldest(&mut self) {
        let mut buckets = self.next_bucket..self.next_bucket;
        let mut ages: Vec<(u64, usize)> = Vec::new();
        while buckets.len() < BUCKET_COUNT && ages.len() < EVICTION_SCAN_SERVICES {
            let stored = self.by_service.bucket(buckets.end);
            ages.extend(
                stored
                    .values()
                    .map(|shown| (shown.last_used(), shown.size_bytes())),
            );
            buckets.end += 1;
        }
        self.next_bucket = buckets.end % BUCKET_COUNT;
        ages.sort_unstable();
        let mut wanted = ages.iter().map(|(_, bytes)| bytes).sum::<usize>() / 4;
        let last_dropped = ages.into_iter().find(|(_, bytes)| {
            wanted = wanted.saturating_sub(*bytes);
            wanted == 0
        });
        let is_old =
            |shown: &ServiceResponses| last_dropped.is_some_and(|(given, _)| shown.last_used() <= given);
        for bucket in buckets {
            let mut stored = self.by_service.bucket(bucket);
            let dropped = stored.extract_if(|_, shown| is_old(shown));
            self.bytes -= dropped.map(|(_, shown)| shown.size_bytes()).sum::<usize>();
        }
    }

    /// Evicts the responses in one bucket that no client has read recently. Polling clients read every ten seconds;
    /// pushed responses are not requested again. Also evicts those of services that the registry has removed.
    pub(super) fn sweep(&mut self, registry: &Registry, bucket: usize) {
        let mut stored = self.by_service.bucket(bucket);
        stored.retain(|service, shown| {
            self.bytes -= shown.size_bytes();
            shown.ready.retain_mut(|ready| {
                ready.idle += 1;
                ready.idle < IDLE_SWEEPS_BEFORE_EVICTION
            });
            shown.ready.shrink_to_fit();
            let keep = !shown.ready.is_empty() && registry.has_service(service);
            self.bytes += if keep { shown.size_bytes() } else { 0 };
            keep
        });
        let capacity = stored.len() * 2;
        stored.shrink_to(capacity);
    }

    /// Follows a change of the registry. Must be called before the registry lock is released.
    pub(super) fn on_event(&mut self, event: &RegistryEvent) {
        match event {
            RegistryEvent::Changed { service, .. } | RegistryEvent::Vanished { service, .. } => {
                let removed = self.by_service.bucket_for_service(service).remove(service);
                self.bytes -= removed.map_or(0, |shown| shown.size_bytes());
            }
            RegistryEvent::TimestampRaised(service, stamp) => {
                if let Some(shown) = self.by_service.bucket_for_service(service).get_mut(service) {
                    shown.stamp = *stamp;
                }
            }
            RegistryEvent::Appeared(_) | RegistryEvent::Replaced(_) | RegistryEvent::HiddenByTombstone(_) => {
            }
        }
    }

    /// Evicts everything, because the registry was restarted.
    pub(super) fn clear(&mut self) {
        (0..BUCKET_COUNT).for_each(|bucket| self.by_service.bucket(bucket).clear());
        self.bytes = 0;
        self.oversized = OversizedServices::default();
    }

    /// Total size of the cache, in bytes.
    pub(super) fn size_bytes(&self) -> usize {
        self.bytes
    }
}

/// A response without instances, for bug injection in tests.
pub(super) fn empty_response(
    registry: &Registry,
    service: &ServiceKey,
    filter: &Filter,
    form: ResponseFormat,
) -> SharedJson {
    let view = View {
        stamp: registry
            .service_timestamps(service)
            .map(|(_, stamp)| stamp)
            .unwrap_or_default(),
        ..View::default()
    };
    render(service, filter, form, &view).into()
}

/// JSON key of the timestamp. It comes after the instances, so its last occurrence is never part of a client-supplied
/// string.
const LAST_REF_TIME_KEY: &[u8] = b"\"lastRefTime\":";

fn last_ref_time_offset(bytes: &[u8]) -> Option<usize> {
    bytes
        .windows(LAST_REF_TIME_KEY.len())
        .rposition(|window| window == LAST_REF_TIME_KEY)
}

/// Returns a copy of a response, or of its suffix, with a different timestamp (`lastRefTime`).
fn replace_timestamp(bytes: &[u8], stamp: Timestamp) -> Bytes {
    let Some(at) = last_ref_time_offset(bytes).map(|at| at + LAST_REF_TIME_KEY.len()) else {
        return Bytes::copy_from_slice(bytes);
    };
    let (before, rest) = bytes.split_at(at);
    let digits = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let mut out = Vec::with_capacity(bytes.len() + 1);
    out.extend_from_slice(before);
    out.extend_from_slice(stamp.0.to_string().as_bytes());
    out.extend_from_slice(rest.get(digits..).unwrap_or_default());
    out.into()
}

fn render(service: &ServiceKey, filter: &Filter, form: ResponseFormat, view: &View) -> Bytes {
    let info = wire::ServiceInfo {
        name: match form {
            ResponseFormat::Http => service.grouped_name().into(),
            ResponseFormat::Grpc | ResponseFormat::Grpc3 => service.name().into(),
        },
        group_name: service.group().into(),
        clusters: (&*filter.clusters).into(),
        cache_ms: CLIENT_CACHE_TTL_MS as i64,
        hosts: view
            .hosts
            .iter()
            .map(|(endpoint, seen)| to_response_host(service, endpoint, seen))
            .collect(),
        last_ref_time: i64::try_from(view.stamp.0).unwrap_or(i64::MAX),
        reach_protection_threshold: view.reach_protection,
        ..form.empty_service()
    };
    // Cannot fail: all map keys are strings.
    let json = serde_json::to_vec(&info).unwrap_or_default();
    // Spare capacity could double the memory of a cached response, and the budget does not count it.
    json.into_boxed_slice().into()
}

/// Converts an instance to its representation in responses.
pub(super) fn to_response_host<'a>(
    service: &'a ServiceKey,
    endpoint: &'a Endpoint,
    seen: &'a InstanceView,
) -> wire::Instance<'a> {
    let instance = &seen.instance;
    let millis = |millis: u64| i64::try_from(millis).unwrap_or(i64::MAX);
    let generator = instance.metadata.get(preserved::ID_GENERATOR_KEY);
    wire::Instance {
        instance_id: instance_id(service, endpoint, instance).into(),
        ip: (&*endpoint.ip).into(),
        port: i32::from(endpoint.port),
        weight: instance.weight,
        healthy: seen.healthy,
        enabled: instance.enabled,
        ephemeral: seen.ephemeral,
        cluster_name: (&*endpoint.cluster).into(),
        service_name: service.grouped_name().into(),
        metadata: instance
            .metadata
            .iter()
            .map(|(name, value)| (name.into(), value.into()))
            .collect(),
        heart_beat_interval_ms: millis(instance.heartbeat_interval_ms().unwrap_or(HEARTBEAT_INTERVAL_MS)),
        heart_beat_timeout_ms: millis(instance.heartbeat_timeout_ms()),
        ip_delete_timeout_ms: millis(instance.delete_timeout_ms()),
        instance_id_generator: generator.unwrap_or("simple").into(),
    }
}

/// The ID of an instance, unless its application has set one:
/// `ip#port#cluster#group@@service`, or `number#cluster#group@@service` if its metadata selects
/// the `snowflake` generator (nacos-protocol.md, "Reserved metadata").
///
/// The number is a hash of the instance's address and service, not a real snowflake ID built from a timestamp and a
/// counter. It is therefore the same on every node and after every restart without being stored. Users of such IDs rely
/// on that, although the Java server does not guarantee it.
pub fn instance_id(service: &ServiceKey, endpoint: &Endpoint, instance: &Instance) -> String {
    if instance.id.is_some() {
        return instance.id().to_owned();
    }
    let Endpoint { ip, port, cluster } = endpoint;
    if instance.metadata.get(preserved::ID_GENERATOR_KEY) != Some("snowflake") {
        return [&**ip, &port.to_string(), cluster, service.grouped_name()].join("#");
    }
    let mut hash = xxhash_rust::xxh3::Xxh3::new();
    for part in [service.as_bytes(), ip.as_bytes(), cluster.as_bytes()] {
        hash.update(&(part.len() as u64).to_le_bytes());
        hash.update(part);
    }
    hash.update(&port.to_le_bytes());
    // Fits into a positive Java `long`, as every snowflake ID does.
    let number = hash.digest() >> 1;
    format!("{number}#{cluster}#{}", service.grouped_name())
}

#[cfg(test)]
mod tests {
    use super::*;
    use domain::model::NamespaceId;
    use domain::naming::{Instance, Origin, Owner, TimestampClock};

    fn service_key() -> ServiceKey {
        ServiceKey::new(&NamespaceId::default(), "g", "s")
    }

    fn cluster_filter(clusters: &str) -> Filter {
        Filter {
            clusters: clusters.into(),
            ..Filter::default()
        }
    }

    fn test_registry(hosts: u16) -> Registry {
        let mut registry = Registry::new(Origin { node: 1, boot: 1 }, TimestampClock::new(1_000, 0));
        (1..=hosts).for_each(|port| register(&mut registry, port));
        registry
    }

    fn register(registry: &mut Registry, port: u16) {
        let place = Endpoint::new("10.0.0.1", port, "");
        let done = registry.register(
            0,
            &Owner::Heartbeats,
            &service_key(),
            &place,
            Instance::default(),
            true,
        );
        assert_eq!(done, Ok(()));
    }

    /// The render job for a query; `None` if the response is cached.
    fn render_job(
        responses: &mut ResponseCache,
        registry: &Registry,
        clusters: &str,
    ) -> Option<Box<RenderJob>> {
        match responses.find(
            registry,
            0,
            &service_key(),
            &cluster_filter(clusters),
            ResponseFormat::Http,
        ) {
            ResponseLookup::Ready(_) => None,
            ResponseLookup::Job(job) => Some(job),
        }
    }

    fn is_cached(responses: &mut ResponseCache, registry: &Registry, clusters: &str) -> bool {
        let Some(job) = render_job(responses, registry, clusters) else {
            return true;
        };
        let bytes = job.render_response();
        responses.store(registry, *job, &bytes);
        false
    }

    #[test]
    fn stale_response_is_not_cached() {
        let mut responses = ResponseCache::default();
        let mut registry = test_registry(2);
        let old = render_job(&mut responses, &registry, "").expect("nothing is ready");
        let bytes = old.render_response();
        register(&mut registry, 3);
        responses.store(&registry, *old, &bytes);
        assert_eq!(responses.size_bytes(), 0);
        assert!(!is_cached(&mut responses, &registry, ""));
        assert!(is_cached(&mut responses, &registry, ""));
        register(&mut registry, 4);
        assert!(!is_cached(&mut responses, &registry, ""));
    }

    #[test]
    fn lower_timestamp_does_not_replace_cached_response() {
        let mut responses = ResponseCache::default();
        let mut registry = test_registry(1);
        assert!(!is_cached(&mut responses, &registry, ""));
        registry.raise_timestamp(0, &service_key());
        let lower = render_job(&mut responses, &registry, "").expect("another stamp");
        assert!(matches!(lower.from, RenderSource::PreviousResponse(_)));
        registry.raise_timestamp(0, &service_key());
        assert!(!is_cached(&mut responses, &registry, ""));
        let bytes = lower.render_response();
        responses.store(&registry, *lower, &bytes);
        assert!(is_cached(&mut responses, &registry, ""), "with the highest stamp");
    }

    #[test]
    fn concurrently_rendered_response_is_reused() {
        let mut responses = ResponseCache::default();
        let mut registry = test_registry(1);
        let waits = render_job(&mut responses, &registry, "").expect("nothing is ready");
        assert!(responses.find_concurrently_rendered(&waits).is_none());
        assert!(!is_cached(&mut responses, &registry, ""));
        let created = responses
            .find_concurrently_rendered(&waits)
            .map(SharedJson::into_bytes);
        assert_eq!(created, Some(waits.render_response().into_bytes()));
        registry.raise_timestamp(0, &service_key());
        let newer = render_job(&mut responses, &registry, "").expect("another stamp");
        assert!(responses.find_concurrently_rendered(&newer).is_none());
    }

    #[test]
    fn large_list_with_new_timestamp_shares_instance_bytes() {
        let mut responses = ResponseCache::default();
        let mut registry = test_registry(200);
        let mut answer = |registry: &Registry| {
            let ResponseLookup::Job(job) = responses.find(
                registry,
                0,
                &service_key(),
                &cluster_filter(""),
                ResponseFormat::Grpc,
            ) else {
                panic!("nothing is ready with this stamp");
            };
            let json = job.render_response();
            responses.store(registry, *job, &json);
            let shared_at = json.shared_prefix().expect("a large list").as_ptr();
            let read: serde_json::Value = serde_json::from_slice(&json.into_bytes()).expect("JSON");
            assert_eq!(read["hosts"].as_array().map(Vec::len), Some(200));
            (shared_at, read["lastRefTime"].as_u64())
        };
        let first = answer(&registry);
        registry.raise_timestamp(0, &service_key());
        let second = answer(&registry);
        assert!(first.0 == second.0 && first.1 < second.1);
    }

    #[test]
    fn rare_filters_do_not_evict_popular_response() {
        let mut responses = ResponseCache::default();
        let registry = test_registry(1);
        assert!(!is_cached(&mut responses, &registry, ""));
        for odd in 0..10 * RESPONSES_PER_SERVICE_MAX {
            assert!(!is_cached(&mut responses, &registry, &format!("odd-{odd}")));
            assert!(is_cached(&mut responses, &registry, ""));
        }
        assert!(
            responses.by_service.bucket_for_service(&service_key())[&service_key()]
                .ready
                .len()
                <= RESPONSES_PER_SERVICE_MAX
        );
    }

    #[test]
    fn least_recently_read_responses_are_evicted_first() {
        let mut responses = ResponseCache::default();
        let mut registry = test_registry(0);
        let services = ["a", "b", "c", "d"].map(|name| ServiceKey::new(&NamespaceId::default(), "g", name));
        let place = Endpoint::new("10.0.0.1", 1, "");
        for service in &services {
            let done = registry.register(0, &Owner::Heartbeats, service, &place, Instance::default(), true);
            assert_eq!(done, Ok(()));
        }
        for service in services.iter().chain(&services[..1]) {
            if let ResponseLookup::Job(job) =
                responses.find(&registry, 0, service, &cluster_filter(""), ResponseFormat::Http)
            {
                let bytes = job.render_response();
                responses.store(&registry, *job, &bytes);
            }
        }
        let half = responses.size_bytes() / 2;
        responses.evict_oldest();
        responses.evict_oldest();
        let kept = services.map(|service| {
            responses
                .by_service
                .bucket_for_service(&service)
                .contains_key(&service)
        });
        assert_eq!((kept, responses.size_bytes()), ([true, false, false, true], half));
    }

    #[test]
    fn eviction_scans_only_part_of_large_cache() {
        let mut responses = ResponseCache::default();
        let count = 4 * EVICTION_SCAN_SERVICES;
        for given in 0..count {
            let service = ServiceKey::new(&NamespaceId::default(), "g", &format!("s{given}"));
            let response = CachedResponse {
                filter: Filter::default(),
                format: ResponseFormat::Http,
                stamp: Timestamp::default(),
                json: Bytes::from_static(b"{}").into(),
                idle: 0,
                last_read: given as u64,
            };
            responses.update_entry(&service, Default::default(), |shown| shown.insert(response));
        }
        let each = responses.size_bytes() / count;
        responses.evict_oldest();
        let dropped = count - responses.size_bytes() / each;
        assert!(
            (EVICTION_SCAN_SERVICES / 4..EVICTION_SCAN_SERVICES / 3).contains(&dropped),
            "{dropped}"
        );
        while responses.size_bytes() > 0 {
            responses.evict_oldest();
        }
        assert!((0..BUCKET_COUNT).all(|bucket| responses.by_service.bucket(bucket).is_empty()));
    }

    #[test]
    fn filters_of_large_service_share_one_registry_read() {
        let mut responses = ResponseCache::default();
        let mut registry = test_registry(LARGE_SERVICE_INSTANCES_MIN as u16);
        let looked = |job: Option<Box<RenderJob>>| match job.map(|job| job.from) {
            Some(RenderSource::Snapshot(whole)) => whole,
            other => panic!("{other:?}"),
        };
        let first = looked(render_job(&mut responses, &registry, "a"));
        assert!(Arc::ptr_eq(
            &first,
            &looked(render_job(&mut responses, &registry, "b"))
        ));
        assert!(responses.size_bytes() > 0);
        register(&mut registry, 9_999);
        let changed = looked(render_job(&mut responses, &registry, "b"));
        assert_eq!(changed.len(), LARGE_SERVICE_INSTANCES_MIN + 1);
        responses.sweep(&registry, bucket_index(&service_key()));
        assert_eq!(responses.size_bytes(), 0, "nobody asked for what was made of it");
    }
}
