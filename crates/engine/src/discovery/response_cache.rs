//! Cache of rendered instance list responses. A response is rendered once for each service state, filter and format,
//! and then shared by all readers.
//!
//! A change marks the responses of its service as outdated. Queries then need a new version. Pushes keep using the
//! cached one until the next push of the service begins, so that all subscribers share one version however quickly the
//! service changes. The change has scheduled that next push, and a version is only ever replaced by a newer one.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use parking_lot::{Mutex, MutexGuard};
use storage::RandomSeedHashBuilder;

use super::oversized_services::OversizedServices;
use super::rendering::{ResponseFormat, SharedRender, render, with_timestamp};
use crate::capacity::Capacity;
use crate::shared_json::SharedJson;
use domain::model::ServiceKey;
use domain::naming::{
    BUCKET_COUNT, Filter, Registry, RegistryEvent, ServiceSnapshot, Timestamp, View, bucket_index,
};

/// A response that has not been requested for this many cache sweeps is evicted.
const IDLE_SWEEPS_BEFORE_EVICTION: u8 = 3;
/// Maximum number of cached responses per service. Clients can choose any filter, so there may be many.
const RESPONSES_PER_SERVICE_MAX: usize = 16;
/// A service keeps this many responses even if they exceed the limit of the whole cache. Otherwise, each reader of
/// its usual formats would render it again.
const OVERSIZED_RESPONSES_MAX: usize = 3;
/// Approximate number of services scanned per eviction. This bounds the time under the lock.
const EVICTION_SCAN_SERVICES: usize = 10_000;
/// Minimum instance count at which a service's instance snapshot is cached along with its responses. Copying a snapshot
/// costs about 50 ns per instance.
const LARGE_SERVICE_INSTANCES_MIN: usize = 256;

/// The versions of a service that a reader accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Freshness {
    /// The current version, which has every acknowledged write.
    Current,
    /// Any version since the last push of the service began.
    SincePush,
}

/// Cache of rendered responses.
///
/// The cache is accessed under the registry lock, so slow work is done elsewhere: on a cache miss, the caller gets a
/// `RenderJob`, renders it without the lock, and then caches the result. Hits do not need that lock; see
/// [`CacheBuckets::find_rendered`].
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
    /// A recent value of [`Registry::query_timestamp_min`], so that a cache hit needs neither the registry nor a clock.
    query_timestamp_min: AtomicU64,
}

impl Default for CacheBuckets {
    fn default() -> CacheBuckets {
        CacheBuckets {
            buckets: std::array::from_fn(|_| Mutex::default()),
            read_sequence: AtomicU64::new(0),
            query_timestamp_min: AtomicU64::new(0),
        }
    }
}

impl CacheBuckets {
    /// The cached response to a query and the timestamp of its version, if it is rendered and fresh enough.
    /// Does not need the registry lock.
    pub(super) fn find_rendered(
        &self,
        service: &ServiceKey,
        filter: &Filter,
        format: ResponseFormat,
        freshness: Freshness,
    ) -> Option<(Timestamp, SharedJson)> {
        let mut bucket = self.bucket_for_service(service);
        let shown = bucket.get_mut(service)?;
        let is_stale = shown.is_outdated || shown.stamp.0 < self.query_timestamp_min.load(Relaxed);
        if is_stale && freshness == Freshness::Current {
            return None;
        }
        let content_timestamp = shown.content_timestamp;
        let stamp = shown.stamp;
        let cached = shown
            .find_cached(filter, format)
            .filter(|cached| cached.stamp == stamp)?;
        let Body::Rendered(json) = &cached.body else {
            return None;
        };
        cached.idle = 0;
        cached.last_read = self.read_sequence.load(Relaxed);
        Some((content_timestamp, json.clone()))
    }

    pub(super) fn set_query_timestamp_min(&self, stamp: Timestamp) {
        self.query_timestamp_min.store(stamp.0, Relaxed);
    }

    pub(super) fn raise_query_timestamp_min(&self, stamp: Timestamp) {
        self.query_timestamp_min.fetch_max(stamp.0, Relaxed);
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
    /// The highest timestamp of the service in that state. A response with a lower one must not be served as it is.
    stamp: Timestamp,
    /// Whether the service has changed since.
    is_outdated: bool,
    /// Instance snapshot for rendering responses with other filters; only cached for a large service.
    snapshot: Option<Arc<ServiceSnapshot>>,
    ready: Vec<CachedResponse>,
}

#[derive(Clone, Debug)]
struct CachedResponse {
    filter: Filter,
    format: ResponseFormat,
    /// The timestamp (`lastRefTime`) contained in `body`.
    stamp: Timestamp,
    body: Body,
    /// Number of cache sweeps since the response was last read.
    idle: u8,
    /// Value of [`CacheBuckets::read_sequence`] at the last read.
    last_read: u64,
}

#[derive(Clone, Debug)]
enum Body {
    /// The first reader that gets to it renders the list, and the others wait for that.
    Pending(Arc<SharedRender>),
    Rendered(SharedJson),
}

impl Body {
    fn size_bytes(&self) -> usize {
        match self {
            Body::Pending(render) => render.estimated_bytes(),
            Body::Rendered(json) => json.size_bytes(),
        }
    }
}

/// One version of an instance list. [`super::Discovery::render`] returns its JSON.
#[derive(Clone, Debug)]
pub enum ResponseLookup {
    /// The JSON is available.
    Ready(SharedJson),
    /// The response has to be rendered first.
    Job(Box<RenderJob>),
}

/// A response that has to be rendered, or needs a higher timestamp.
#[derive(Clone, Debug)]
pub struct RenderJob {
    service: ServiceKey,
    content_timestamp: Timestamp,
    /// The timestamp that the response must have.
    stamp: Timestamp,
    cached: CachedResponse,
}

impl RenderJob {
    /// The render that this job needs, if it would delay other tasks on this thread.
    pub(super) fn slow_render(&self) -> Option<&Arc<SharedRender>> {
        match &self.cached.body {
            Body::Pending(render) if render.is_slow() => Some(render),
            _ => None,
        }
    }

    pub(super) fn render_response(&self) -> SharedJson {
        let json = match &self.cached.body {
            Body::Pending(render) => render.json(),
            Body::Rendered(json) => json,
        };
        if self.cached.stamp == self.stamp {
            return json.clone();
        }
        with_timestamp(json, self.stamp)
    }
}

impl ServiceResponses {
    fn new(content_timestamp: Timestamp, stamp: Timestamp) -> ServiceResponses {
        ServiceResponses {
            content_timestamp,
            stamp,
            is_outdated: false,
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
                .map(|ready| ready.body.size_bytes())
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
            if ready.stamp <= response.stamp {
                *ready = response;
            }
            return;
        }
        if self.ready.len() >= RESPONSES_PER_SERVICE_MAX {
            self.evict_least_recently_read();
        }
        // Most services are read with one filter and format.
        self.ready.reserve_exact(1);
        self.ready.push(response);
    }

    fn evict_least_recently_read(&mut self) {
        let ages = self.ready.iter().enumerate();
        if let Some((oldest, _)) = ages.min_by_key(|(_, ready)| ready.last_read) {
            self.ready.swap_remove(oldest);
        }
    }
}

impl ResponseCache {
    pub(super) fn new(capacity: Arc<Capacity>) -> ResponseCache {
        ResponseCache {
            capacity,
            ..ResponseCache::default()
        }
    }

    /// Returns the timestamp of a version that is fresh enough, and its response. An unknown service has no timestamp.
    pub(super) fn find(
        &mut self,
        registry: &Registry,
        now_ms: u64,
        service: &ServiceKey,
        filter: &Filter,
        format: ResponseFormat,
        freshness: Freshness,
    ) -> (Option<Timestamp>, ResponseLookup) {
        let Some((mut content_timestamp, mut stamp)) = registry.service_timestamps(service) else {
            let view = View {
                stamp: registry.unknown_service_timestamp(now_ms),
                ..View::default()
            };
            return (
                None,
                ResponseLookup::Ready(render(service, filter, format, &view).into()),
            );
        };
        let last_read = self.by_service.read_sequence.fetch_add(1, Relaxed) + 1;
        let mut cached = None;
        let mut snapshot = None;
        if let Some(shown) = self.by_service.bucket_for_service(service).get_mut(service) {
            let is_current = !shown.is_outdated && shown.content_timestamp == content_timestamp;
            if is_current {
                shown.stamp = stamp;
            }
            if is_current || freshness == Freshness::SincePush {
                cached = shown.find_cached(filter, format).cloned();
                snapshot.clone_from(&shown.snapshot);
            }
            if cached.is_some() || snapshot.is_some() {
                content_timestamp = shown.content_timestamp;
                stamp = shown.stamp;
            }
        }
        let cached = cached.unwrap_or_else(|| {
            let is_new_snapshot = snapshot.is_none();
            let snapshot =
                snapshot.unwrap_or_else(|| Arc::new(registry.service_snapshot(service).unwrap_or_default()));
            let render = SharedRender::new(service, filter, format, stamp, Arc::clone(&snapshot));
            let response = CachedResponse {
                filter: filter.clone(),
                format,
                stamp,
                body: Body::Pending(Arc::new(render)),
                idle: 0,
                last_read,
            };
            self.update_entry(service, |shown| {
                if is_new_snapshot && (shown.is_outdated || shown.content_timestamp != content_timestamp) {
                    *shown = ServiceResponses::new(content_timestamp, stamp);
                }
                shown.snapshot = (snapshot.len() >= LARGE_SERVICE_INSTANCES_MIN).then_some(snapshot);
                shown.insert(response.clone());
            });
            response
        });
        let job = RenderJob {
            service: service.clone(),
            content_timestamp,
            stamp,
            cached,
        };
        (Some(content_timestamp), ResponseLookup::Job(Box::new(job)))
    }

    /// Caches a rendered response, unless its version has been replaced or evicted.
    pub(super) fn store(&mut self, job: RenderJob, json: &SharedJson) {
        let is_whole_list = job.cached.filter == Filter::default();
        self.oversized.record(
            &job.service,
            job.content_timestamp,
            json.size_bytes(),
            is_whole_list,
        );
        let cached_version = self
            .by_service
            .bucket_for_service(&job.service)
            .get(&job.service)
            .map(|shown| shown.content_timestamp);
        if cached_version != Some(job.content_timestamp) {
            return;
        }
        let response = CachedResponse {
            stamp: job.stamp,
            body: Body::Rendered(json.clone()),
            idle: 0,
            last_read: self.by_service.read_sequence.load(Relaxed),
            ..job.cached
        };
        self.update_entry(&job.service, |shown| shown.insert(response));
    }

    /// Drops the outdated responses of a service. Returns the size of its largest response, or 0 if none was cached.
    pub(super) fn begin_push(&mut self, service: &ServiceKey) -> usize {
        let mut bucket = self.by_service.bucket_for_service(service);
        let Some(shown) = bucket.get(service) else {
            return 0;
        };
        let largest = shown.ready.iter().map(|cached| cached.body.size_bytes()).max();
        if shown.is_outdated {
            self.bytes -= shown.size_bytes();
            bucket.remove(service);
        }
        largest.unwrap_or_default()
    }

    /// Updates the cache entry of a service, and the size of the cache. A new entry has no version yet.
    fn update_entry(&mut self, service: &ServiceKey, change: impl FnOnce(&mut ServiceResponses)) {
        let mut bucket = self.by_service.bucket_for_service(service);
        let shown = bucket.entry(service.clone()).or_insert_with(|| ServiceResponses {
            is_outdated: true,
            ..ServiceResponses::new(Timestamp::default(), Timestamp::default())
        });
        self.bytes -= shown.size_bytes();
        change(shown);
        let bytes_max = self.capacity.response_cache_bytes_max();
        while shown.ready.len() > OVERSIZED_RESPONSES_MAX && shown.size_bytes() > bytes_max {
            shown.evict_least_recently_read();
        }
        self.bytes += shown.size_bytes();
        let own_bytes = shown.size_bytes();
        drop(bucket);
        // One service may exceed the limit. Otherwise, each of its readers would render it again.
        while self.bytes.saturating_sub(own_bytes) > bytes_max {
            self.evict_oldest();
        }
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
            RegistryEvent::Changed { service, .. } => {
                if let Some(shown) = self.by_service.bucket_for_service(service).get_mut(service) {
                    shown.is_outdated = true;
                }
            }
            // Subscribers in a child may now switch to this service, and must not get a list from before the switch.
            RegistryEvent::Appeared(service) | RegistryEvent::Vanished(service) => {
                let removed = self.by_service.bucket_for_service(service).remove(service);
                self.bytes -= removed.map_or(0, |shown| shown.size_bytes());
            }
            RegistryEvent::TimestampRaised(service, stamp) => {
                if let Some(shown) = self.by_service.bucket_for_service(service).get_mut(service)
                    && !shown.is_outdated
                {
                    shown.stamp = *stamp;
                }
            }
            RegistryEvent::LinksChanged(_)
            | RegistryEvent::Available { .. }
            | RegistryEvent::Unavailable { .. }
            | RegistryEvent::Deleted(_)
            | RegistryEvent::Replaced(_)
            | RegistryEvent::ProbeConnection(_) => {}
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

#[cfg(test)]
mod tests;
