//! Cache of rendered instance list responses. A response is rendered once for each service state, filter and format,
//! and then shared by all readers.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use proto::nacos::naming as wire;

use super::oversized::OversizedServices;
use crate::capacity::Capacity;
use crate::shared_json::SharedJson;
use domain::model::{Endpoint, ServiceKey};
use domain::naming::{
    BUCKET_COUNT, Filter, HEARTBEAT_INTERVAL_MS, InstanceView, Metadata, Registry, ServiceSnapshot, Stamp,
    View, bucket_index, preserved,
};

/// How long clients may cache a response, in milliseconds: `cacheMillis`.
pub const CACHE_MS: u64 = 10_000;
/// A response that has not been requested for this many sweeps is evicted.
const IDLE_SWEEPS: u8 = 3;
/// Maximum number of cached responses per service. Clients can choose any filter, so there may be many.
const RESPONSES_PER_SERVICE_MAX: usize = 16;
/// Approximate number of services scanned per eviction. This bounds the time under the lock.
const EVICTION_SCAN_SERVICES: usize = 10_000;
/// For a service with at least this many instances, the source data of the responses is cached as well. Copying it
/// costs about 50 ns per instance.
const LARGE_SERVICE_HOSTS: usize = 256;
/// Rendering this many instances takes about a millisecond. Such lists are rendered outside the registry lock: under
/// it, they would delay responses for small services by up to 20 ms.
const SLOW_RENDER_HOSTS: usize = 1_000;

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
/// `RenderJob`, renders it without the lock, and then caches the result.
#[derive(Debug, Default)]
pub(super) struct ResponseCache {
    by_service: CacheBuckets,
    /// The bucket at which the next eviction scan begins.
    next_bucket: usize,
    /// Size of all cached responses and their source data.
    bytes: usize,
    /// Limits `bytes`. Above the limit the least recently used responses are evicted; the next reader renders them
    /// again.
    capacity: Arc<Capacity>,
    /// Number of responses served so far. It acts as a logical clock for the age of cached responses.
    given: u64,
    /// Services whose responses are close to or above the size limit of some SDKs.
    pub(super) wide: OversizedServices,
}

/// One map per registry bucket, so that no step visits or copies the responses of all services.
#[derive(Debug)]
struct CacheBuckets(Vec<HashMap<ServiceKey, ServiceResponses>>);

impl Default for CacheBuckets {
    fn default() -> CacheBuckets {
        CacheBuckets(std::iter::repeat_with(HashMap::new).take(BUCKET_COUNT).collect())
    }
}

impl CacheBuckets {
    fn bucket(&mut self, number: usize) -> &mut HashMap<ServiceKey, ServiceResponses> {
        // Cannot panic: there is one map for each bucket.
        &mut self.0[number % BUCKET_COUNT]
    }

    /// The map of the bucket that contains a service.
    fn bucket_for_service(&mut self, service: &ServiceKey) -> &mut HashMap<ServiceKey, ServiceResponses> {
        self.bucket(bucket_index(service))
    }

    fn get_mut(&mut self, service: &ServiceKey) -> Option<&mut ServiceResponses> {
        self.bucket_for_service(service).get_mut(service)
    }
}

/// Cached responses of a service. All of them reflect the same service state.
#[derive(Debug)]
struct ServiceResponses {
    /// Logical timestamp of the cached service state.
    content: Stamp,
    /// Source data for rendering responses with other filters; only cached for a large service.
    whole: Option<Arc<ServiceSnapshot>>,
    ready: Vec<CachedResponse>,
}

#[derive(Debug)]
struct CachedResponse {
    filter: Filter,
    form: ResponseFormat,
    /// The timestamp (`lastRefTime`) contained in `json`.
    stamp: Stamp,
    json: SharedJson,
    /// Number of sweeps since the last read.
    idle: u8,
    /// Value of [`ResponseCache::given`] at the last read.
    given: u64,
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
    form: ResponseFormat,
    content: Stamp,
    stamp: Stamp,
    from: RenderSource,
}

#[derive(Debug)]
enum RenderSource {
    Whole(Arc<ServiceSnapshot>),
    /// A cached response that is identical except for a lower timestamp.
    Before(SharedJson),
}

impl RenderJob {
    /// True if rendering takes long enough to delay other tasks on this thread.
    pub(super) fn is_slow(&self) -> bool {
        match &self.from {
            RenderSource::Before(_) => false,
            RenderSource::Whole(whole) => whole.len() >= SLOW_RENDER_HOSTS,
        }
    }

    /// Renders the response. Each new subscriber raises the timestamp (`lastRefTime`), so gRPC responses
    /// share all bytes before that field.
    pub(super) fn render_response(&self) -> SharedJson {
        match &self.from {
            RenderSource::Before(json) => json.with_rest(replace_timestamp(json.rest(), self.stamp)),
            RenderSource::Whole(whole) => {
                let view = View {
                    stamp: self.stamp,
                    ..whole.view(&self.filter)
                };
                let json = render(&self.service, &self.filter, self.form, &view);
                let shared_bytes = match self.form {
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
    fn for_stamp(content: Stamp) -> ServiceResponses {
        ServiceResponses {
            content,
            whole: None,
            ready: Vec::new(),
        }
    }

    fn bytes(&self) -> usize {
        let whole = self.whole.as_ref().map_or(0, |whole| whole.bytes());
        whole
            + self
                .ready
                .iter()
                .map(|ready| ready.json.size_bytes())
                .sum::<usize>()
    }

    /// Value of [`ResponseCache::given`] at the last read.
    fn last_used(&self) -> u64 {
        self.ready
            .iter()
            .map(|ready| ready.given)
            .max()
            .unwrap_or_default()
    }

    fn find_cached(&mut self, filter: &Filter, form: ResponseFormat) -> Option<&mut CachedResponse> {
        let mut all = self.ready.iter_mut();
        all.find(|ready| ready.form == form && ready.filter == *filter)
    }

    /// Caches a response. It replaces an older one for the same filter and format; if the service has too many, the
    /// least recently used one is evicted.
    fn insert(&mut self, answer: CachedResponse) {
        if let Some(ready) = self.find_cached(&answer.filter, answer.form) {
            if ready.stamp < answer.stamp {
                *ready = answer;
            }
            return;
        }
        if self.ready.len() >= RESPONSES_PER_SERVICE_MAX {
            let ages = self.ready.iter().enumerate();
            if let Some((oldest, _)) = ages.min_by_key(|(_, ready)| ready.given) {
                self.ready.swap_remove(oldest);
            }
        }
        self.ready.push(answer);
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
        form: ResponseFormat,
    ) -> ResponseLookup {
        let Some((content, stamp)) = registry.service_stamps(service) else {
            // The timestamp is lower than any assigned to a registration in the same millisecond, so that the client
            // accepts the next list.
            let Stamp(now) = registry.logical_times(now_ms).lists;
            let view = View {
                stamp: Stamp(now.saturating_sub(1)),
                ..View::default()
            };
            return ResponseLookup::Ready(render(service, filter, form, &view).into());
        };
        self.given += 1;
        let given = self.given;
        let shown = self.by_service.get_mut(service);
        let mut shown = shown.filter(|shown| shown.content == content);
        let mut before = None;
        if let Some(ready) = shown.as_mut().and_then(|shown| shown.find_cached(filter, form)) {
            (ready.idle, ready.given) = (0, given);
            if ready.stamp == stamp {
                return ResponseLookup::Ready(ready.json.clone());
            }
            before = Some(RenderSource::Before(ready.json.clone()));
        }
        let whole = shown.and_then(|shown| shown.whole.clone());
        let from = match (before, whole) {
            (Some(before), _) => before,
            (None, Some(whole)) => RenderSource::Whole(whole),
            (None, None) => RenderSource::Whole(self.all_instances(registry, content, service)),
        };
        ResponseLookup::Job(Box::new(RenderJob {
            service: service.clone(),
            filter: filter.clone(),
            form,
            content,
            stamp,
            from,
        }))
    }

    /// Returns all instances of a service. For a large service they are cached for later readers.
    fn all_instances(
        &mut self,
        registry: &Registry,
        content: Stamp,
        service: &ServiceKey,
    ) -> Arc<ServiceSnapshot> {
        let whole = Arc::new(registry.service_snapshot(service).unwrap_or_default());
        if whole.len() >= LARGE_SERVICE_HOSTS {
            self.update_entry(service, content, |shown| shown.whole = Some(Arc::clone(&whole)));
        }
        whole
    }

    /// The result of a job if another reader has rendered it in the meantime.
    pub(super) fn find_concurrently_rendered(&mut self, job: &RenderJob) -> Option<SharedJson> {
        let shown = self.by_service.get_mut(&job.service);
        let shown = shown.filter(|shown| shown.content == job.content)?;
        let ready = shown.find_cached(&job.filter, job.form)?;
        (ready.stamp >= job.stamp).then(|| ready.json.clone())
    }

    /// Caches a rendered response, unless the service has changed in the meantime.
    pub(super) fn store(&mut self, registry: &Registry, job: RenderJob, json: &SharedJson) {
        let RenderJob {
            service,
            filter,
            form,
            content,
            stamp,
            ..
        } = job;
        self.wide
            .record(&service, content, json.size_bytes(), filter == Filter::default());
        if registry.service_stamps(&service).map(|(content, _)| content) != Some(content) {
            return;
        }
        let answer = CachedResponse {
            filter,
            form,
            stamp,
            json: json.clone(),
            idle: 0,
            given: self.given,
        };
        self.update_entry(&service, content, |shown| shown.insert(answer));
    }

    /// Updates the cache entry of a service. Data that reflects an earlier state is dropped first.
    fn update_entry(
        &mut self,
        service: &ServiceKey,
        content: Stamp,
        change: impl FnOnce(&mut ServiceResponses),
    ) {
        while self.bytes > self.capacity.response_cache_bytes_max() {
            self.evict_oldest();
        }
        let shown = self.by_service.bucket_for_service(service).entry(service.clone());
        let shown = shown.or_insert_with(|| ServiceResponses::for_stamp(content));
        self.bytes -= shown.bytes();
        if shown.content != content {
            *shown = ServiceResponses::for_stamp(content);
        }
        change(shown);
        self.bytes += shown.bytes();
    }

    /// Scans the next buckets for the least recently read services and evicts their responses: a quarter of the bytes
    /// in these buckets, and at least one service.
    fn evict_oldest(&mut self) {
        let mut buckets = self.next_bucket..self.next_bucket;
        let mut ages: Vec<(u64, usize)> = Vec::new();
        while buckets.len() < BUCKET_COUNT && ages.len() < EVICTION_SCAN_SERVICES {
            let stored = self.by_service.bucket(buckets.end).values();
            ages.extend(stored.map(|shown| (shown.last_used(), shown.bytes())));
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
            let dropped = self
                .by_service
                .bucket(bucket)
                .extract_if(|_, shown| is_old(shown));
            self.bytes -= dropped.map(|(_, shown)| shown.bytes()).sum::<usize>();
        }
    }

    /// Evicts the responses in one bucket that no client has read recently. Polling clients read every ten seconds;
    /// pushed responses are not requested again.
    pub(super) fn sweep(&mut self, bucket: usize) {
        let stored = self.by_service.bucket(bucket);
        stored.retain(|_, shown| {
            self.bytes -= shown.bytes();
            shown.ready.retain_mut(|ready| {
                ready.idle += 1;
                ready.idle < IDLE_SWEEPS
            });
            shown.ready.shrink_to_fit();
            let keep = !shown.ready.is_empty();
            self.bytes += if keep { shown.bytes() } else { 0 };
            keep
        });
        stored.shrink_to(stored.len() * 2);
    }

    /// Evicts the responses of a service that has become empty.
    pub(super) fn remove_service(&mut self, service: &ServiceKey) {
        if let Some(shown) = self.by_service.bucket_for_service(service).remove(service) {
            self.bytes -= shown.bytes();
        }
    }

    /// Total size of the cache, in bytes.
    pub(super) fn bytes(&self) -> usize {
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
            .service_stamps(service)
            .map(|(_, stamp)| stamp)
            .unwrap_or_default(),
        ..View::default()
    };
    render(service, filter, form, &view).into()
}

/// `"lastRefTime":` comes after the instances, so its last occurrence is never part of a client-supplied string.
const LAST_REF_TIME_KEY: &[u8] = b"\"lastRefTime\":";

fn last_ref_time_offset(bytes: &[u8]) -> Option<usize> {
    bytes
        .windows(LAST_REF_TIME_KEY.len())
        .rposition(|window| window == LAST_REF_TIME_KEY)
}

/// Returns a copy of a response, or of its suffix, with a different timestamp (`lastRefTime`).
fn replace_timestamp(bytes: &[u8], stamp: Stamp) -> Bytes {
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
        cache_ms: CACHE_MS as i64,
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
    serde_json::to_vec(&info).unwrap_or_default().into()
}

/// Converts an instance to its representation in responses.
pub(super) fn to_response_host<'a>(
    service: &'a ServiceKey,
    endpoint: &'a Endpoint,
    seen: &'a InstanceView,
) -> wire::Instance<'a> {
    let instance = &seen.instance;
    let millis = |millis: u64| i64::try_from(millis).unwrap_or(i64::MAX);
    let generator = instance.metadata.get(preserved::ID_GENERATOR);
    wire::Instance {
        instance_id: instance_id(service, endpoint, &instance.metadata).into(),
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

/// The ID of an instance: `ip#port#cluster#group@@service`, or `number#cluster#group@@service` if its metadata selects
/// the `snowflake` generator (nacos-protocol.md, "Reserved metadata").
///
/// The number is a hash of the instance's address and service, not a real snowflake ID built from a timestamp and a
/// counter. It is therefore the same on every node and after every restart without being stored. Users of such IDs rely
/// on that, although the Java server does not guarantee it.
pub fn instance_id(service: &ServiceKey, endpoint: &Endpoint, metadata: &Metadata) -> String {
    let Endpoint { ip, port, cluster } = endpoint;
    if metadata.get(preserved::ID_GENERATOR) != Some("snowflake") {
        return format!("{ip}#{port}#{cluster}#{}", service.grouped_name());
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
    use domain::naming::{Instance, Origin, Owner, StampClock};

    fn service() -> ServiceKey {
        ServiceKey::new(&NamespaceId::default(), "g", "s")
    }

    fn cluster_filter(clusters: &str) -> Filter {
        Filter {
            clusters: clusters.into(),
            ..Filter::default()
        }
    }

    fn registry(hosts: u16) -> Registry {
        let mut registry = Registry::new(Origin { node: 1, boot: 1 }, StampClock::new(1_000, 0));
        (1..=hosts).for_each(|port| register(&mut registry, port));
        registry
    }

    fn register(registry: &mut Registry, port: u16) {
        let place = Endpoint::new("10.0.0.1", port, "");
        let done = registry.register(0, &Owner::Beats, &service(), &place, Instance::default(), true);
        assert_eq!(done, Ok(()));
    }

    /// The render job for a query; `None` if the response is cached.
    fn render_job(
        answers: &mut ResponseCache,
        registry: &Registry,
        clusters: &str,
    ) -> Option<Box<RenderJob>> {
        match answers.find(
            registry,
            0,
            &service(),
            &cluster_filter(clusters),
            ResponseFormat::Http,
        ) {
            ResponseLookup::Ready(_) => None,
            ResponseLookup::Job(job) => Some(job),
        }
    }

    fn is_cached(answers: &mut ResponseCache, registry: &Registry, clusters: &str) -> bool {
        let Some(job) = render_job(answers, registry, clusters) else {
            return true;
        };
        let bytes = job.render_response();
        answers.store(registry, *job, &bytes);
        false
    }

    #[test]
    fn stale_response_is_not_cached() {
        let (mut answers, mut registry) = (ResponseCache::default(), registry(2));
        let old = render_job(&mut answers, &registry, "").expect("nothing is ready");
        let bytes = old.render_response();
        register(&mut registry, 3);
        answers.store(&registry, *old, &bytes);
        assert_eq!(answers.bytes(), 0);
        assert!(!is_cached(&mut answers, &registry, ""));
        assert!(is_cached(&mut answers, &registry, ""));
        register(&mut registry, 4);
        assert!(!is_cached(&mut answers, &registry, ""));
    }

    #[test]
    fn lower_timestamp_does_not_replace_cached_response() {
        let (mut answers, mut registry) = (ResponseCache::default(), registry(1));
        assert!(!is_cached(&mut answers, &registry, ""));
        registry.raise_stamp(0, &service());
        let lower = render_job(&mut answers, &registry, "").expect("another stamp");
        assert!(matches!(lower.from, RenderSource::Before(_)));
        registry.raise_stamp(0, &service());
        assert!(!is_cached(&mut answers, &registry, ""));
        let bytes = lower.render_response();
        answers.store(&registry, *lower, &bytes);
        assert!(is_cached(&mut answers, &registry, ""), "with the highest stamp");
    }

    #[test]
    fn concurrently_rendered_response_is_reused() {
        let (mut answers, mut registry) = (ResponseCache::default(), registry(1));
        let waits = render_job(&mut answers, &registry, "").expect("nothing is ready");
        assert!(answers.find_concurrently_rendered(&waits).is_none());
        assert!(!is_cached(&mut answers, &registry, ""));
        let made = answers
            .find_concurrently_rendered(&waits)
            .map(SharedJson::into_bytes);
        assert_eq!(made, Some(waits.render_response().into_bytes()));
        registry.raise_stamp(0, &service());
        let newer = render_job(&mut answers, &registry, "").expect("another stamp");
        assert!(answers.find_concurrently_rendered(&newer).is_none());
    }

    #[test]
    fn large_list_with_new_timestamp_shares_instance_bytes() {
        let (mut answers, mut registry) = (ResponseCache::default(), registry(200));
        let mut answer = |registry: &Registry| {
            let ResponseLookup::Job(job) =
                answers.find(registry, 0, &service(), &cluster_filter(""), ResponseFormat::Grpc)
            else {
                panic!("nothing is ready with this stamp");
            };
            let json = job.render_response();
            answers.store(registry, *job, &json);
            let shared_at = json.shared_prefix().expect("a large list").as_ptr();
            let read: serde_json::Value = serde_json::from_slice(&json.into_bytes()).expect("JSON");
            assert_eq!(read["hosts"].as_array().map(Vec::len), Some(200));
            (shared_at, read["lastRefTime"].as_u64())
        };
        let first = answer(&registry);
        registry.raise_stamp(0, &service());
        let second = answer(&registry);
        assert!(first.0 == second.0 && first.1 < second.1);
    }

    #[test]
    fn rare_filters_do_not_evict_popular_response() {
        let (mut answers, registry) = (ResponseCache::default(), registry(1));
        assert!(!is_cached(&mut answers, &registry, ""));
        for odd in 0..10 * RESPONSES_PER_SERVICE_MAX {
            assert!(!is_cached(&mut answers, &registry, &format!("odd-{odd}")));
            assert!(is_cached(&mut answers, &registry, ""));
        }
        assert!(
            answers.by_service.bucket_for_service(&service())[&service()]
                .ready
                .len()
                <= RESPONSES_PER_SERVICE_MAX
        );
    }

    #[test]
    fn least_recently_read_responses_are_evicted_first() {
        let (mut answers, mut registry) = (ResponseCache::default(), registry(0));
        let services = ["a", "b", "c", "d"].map(|name| ServiceKey::new(&NamespaceId::default(), "g", name));
        let place = Endpoint::new("10.0.0.1", 1, "");
        for service in &services {
            let done = registry.register(0, &Owner::Beats, service, &place, Instance::default(), true);
            assert_eq!(done, Ok(()));
        }
        for service in services.iter().chain(&services[..1]) {
            if let ResponseLookup::Job(job) =
                answers.find(&registry, 0, service, &cluster_filter(""), ResponseFormat::Http)
            {
                let bytes = job.render_response();
                answers.store(&registry, *job, &bytes);
            }
        }
        let half = answers.bytes() / 2;
        answers.evict_oldest();
        answers.evict_oldest();
        let kept = services.map(|service| answers.by_service.get_mut(&service).is_some());
        assert_eq!((kept, answers.bytes()), ([true, false, false, true], half));
    }

    #[test]
    fn eviction_scans_only_part_of_large_cache() {
        let (mut answers, count) = (ResponseCache::default(), 4 * EVICTION_SCAN_SERVICES);
        for given in 0..count {
            let service = ServiceKey::new(&NamespaceId::default(), "g", &format!("s{given}"));
            let answer = CachedResponse {
                filter: Filter::default(),
                form: ResponseFormat::Http,
                stamp: Stamp::default(),
                json: Bytes::from_static(b"{}").into(),
                idle: 0,
                given: given as u64,
            };
            answers.update_entry(&service, Stamp::default(), |shown| shown.insert(answer));
        }
        let each = answers.bytes() / count;
        answers.evict_oldest();
        let dropped = count - answers.bytes() / each;
        assert!(
            (EVICTION_SCAN_SERVICES / 4..EVICTION_SCAN_SERVICES / 3).contains(&dropped),
            "{dropped}"
        );
        while answers.bytes() > 0 {
            answers.evict_oldest();
        }
        assert!(answers.by_service.0.iter().all(HashMap::is_empty));
    }

    #[test]
    fn filters_of_large_service_share_one_registry_read() {
        let (mut answers, mut registry) = (ResponseCache::default(), registry(LARGE_SERVICE_HOSTS as u16));
        let looked = |job: Option<Box<RenderJob>>| match job.map(|job| job.from) {
            Some(RenderSource::Whole(whole)) => whole,
            other => panic!("{other:?}"),
        };
        let first = looked(render_job(&mut answers, &registry, "a"));
        assert!(Arc::ptr_eq(
            &first,
            &looked(render_job(&mut answers, &registry, "b"))
        ));
        assert!(answers.bytes() > 0);
        register(&mut registry, 9_999);
        let changed = looked(render_job(&mut answers, &registry, "b"));
        assert_eq!(changed.len(), LARGE_SERVICE_HOSTS + 1);
        answers.sweep(bucket_index(&service()));
        assert_eq!(answers.bytes(), 0, "nobody asked for what was made of it");
    }
}
