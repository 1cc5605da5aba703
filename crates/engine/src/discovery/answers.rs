//! Cache of rendered instance list responses. A response is rendered once for each service state, filter and format,
//! and then shared by all readers.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use proto::nacos::naming as wire;

use super::wide::WideServices;
use crate::capacity::Capacity;
use crate::shared_json::SharedJson;
use domain::model::{Endpoint, ServiceKey};
use domain::naming::{
    BEAT_INTERVAL_MS, BUCKETS, Filter, InstanceView, Metadata, Registry, Stamp, View, Whole, bucket_of,
    preserved,
};

/// How long clients may cache a response, in milliseconds: `cacheMillis`.
pub const CACHE_MS: u64 = 10_000;
/// A response that has not been requested for this many sweeps is evicted.
const IDLE_SWEEPS: u8 = 3;
/// Maximum number of cached responses per service. Clients can choose any filter, so there may be many.
const PER_SERVICE_MAX: usize = 16;
/// Approximate number of services scanned per eviction. This bounds the time under the lock.
const SEARCHED_SERVICES: usize = 10_000;
/// For a service with at least this many instances, the source data of the responses is cached as well. Copying it
/// costs about 50 ns per instance.
const WIDE_HOSTS: usize = 256;
/// Rendering this many instances takes about a millisecond. Such lists are rendered outside the registry lock: under
/// it, they would delay responses for small services by up to 20 ms.
const LONG_HOSTS: usize = 1_000;

/// Response format. The protocols differ in a few fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Form {
    /// For HTTP and UDP: `name` is `group@@service`.
    Http,
    /// For gRPC: `name` is the service name without its group.
    Grpc,
    /// For gRPC clients of Nacos 3, which spells `allIPs` as `allIps`.
    Grpc3,
}

impl Form {
    /// The format for a gRPC client with this version, such as `Nacos-Java-Client:v3.0.3`. The version of an unofficial
    /// SDK is unrelated to the Nacos version: `Nacos-Hyperf-Client:v3.0` throws on a field that Nacos 2 does not send.
    pub fn of_grpc_client(version: &str) -> Form {
        let sdks = [
            "Nacos-Java-Client:v",
            "Nacos-Python-Client:v",
            "Nacos-Go-Client:v",
        ];
        let number = sdks.iter().find_map(|sdk| version.strip_prefix(sdk));
        match number.and_then(|number| number.split('.').next()?.parse::<u32>().ok()) {
            Some(3..) => Form::Grpc3,
            _ => Form::Grpc,
        }
    }

    /// A service with default values in exactly the fields of this format.
    pub fn empty_service(self) -> wire::ServiceInfo<'static> {
        wire::ServiceInfo {
            all_ips_2x: (self != Form::Grpc3).then_some(false),
            all_ips: (self != Form::Grpc).then_some(false),
            ..wire::ServiceInfo::default()
        }
    }
}

/// Cache of rendered responses.
///
/// It is accessed under the registry lock, so slow work is done elsewhere: on a cache miss, the caller gets a [`Job`],
/// renders it without the lock, and then caches the result.
#[derive(Debug, Default)]
pub(super) struct Answers {
    by_service: ByService,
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
    pub(super) wide: WideServices,
}

/// One map per registry bucket, so that no step visits or copies the responses of all services.
#[derive(Debug)]
struct ByService(Vec<HashMap<ServiceKey, OfService>>);

impl Default for ByService {
    fn default() -> ByService {
        ByService(std::iter::repeat_with(HashMap::new).take(BUCKETS).collect())
    }
}

impl ByService {
    fn bucket(&mut self, number: usize) -> &mut HashMap<ServiceKey, OfService> {
        // Cannot panic: there are this many maps.
        &mut self.0[number % BUCKETS]
    }

    /// The map of the bucket that contains a service.
    fn near(&mut self, service: &ServiceKey) -> &mut HashMap<ServiceKey, OfService> {
        self.bucket(bucket_of(service))
    }

    fn get_mut(&mut self, service: &ServiceKey) -> Option<&mut OfService> {
        self.near(service).get_mut(service)
    }
}

/// Cached responses of a service. All of them reflect the same service state.
#[derive(Debug)]
struct OfService {
    /// The stamp of the cached service state.
    content: Stamp,
    /// Source data for rendering responses with other filters; only cached for a large service.
    whole: Option<Arc<Whole>>,
    ready: Vec<Ready>,
}

#[derive(Debug)]
struct Ready {
    filter: Filter,
    form: Form,
    /// The stamp contained in `json`.
    stamp: Stamp,
    json: SharedJson,
    /// Number of sweeps since the last read.
    idle: u8,
    /// Value of [`Answers::given`] at the last read.
    given: u64,
}

/// Result of a cache lookup.
#[derive(Debug)]
pub(super) enum AnswerLookup {
    /// The cached response.
    Ready(SharedJson),
    /// Cache miss: the response has to be rendered first.
    Job(Box<Job>),
}

/// A response that has to be rendered.
#[derive(Debug)]
pub(super) struct Job {
    service: ServiceKey,
    filter: Filter,
    form: Form,
    content: Stamp,
    stamp: Stamp,
    from: Material,
}

#[derive(Debug)]
enum Material {
    Whole(Arc<Whole>),
    /// A cached response that is identical except for a lower stamp.
    Before(SharedJson),
}

impl Job {
    /// True if rendering takes long enough to delay other tasks on this thread.
    pub(super) fn is_long(&self) -> bool {
        match &self.from {
            Material::Before(_) => false,
            Material::Whole(whole) => whole.len() >= LONG_HOSTS,
        }
    }

    /// Renders the response. Each new subscriber raises the stamp, so gRPC responses share all bytes before the stamp.
    pub(super) fn make(&self) -> SharedJson {
        match &self.from {
            Material::Before(json) => json.with_rest(restamped(json.rest(), self.stamp)),
            Material::Whole(whole) => {
                let view = View {
                    stamp: self.stamp,
                    ..whole.view(&self.filter)
                };
                let json = render(&self.service, &self.filter, self.form, &view);
                let shared_bytes = match self.form {
                    Form::Grpc | Form::Grpc3 => stamp_name_at(&json).unwrap_or_default(),
                    Form::Http => 0,
                };
                SharedJson::new(json, shared_bytes)
            }
        }
    }
}

impl OfService {
    fn showing(content: Stamp) -> OfService {
        OfService {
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

    /// Value of [`Answers::given`] at the last read.
    fn given(&self) -> u64 {
        self.ready
            .iter()
            .map(|ready| ready.given)
            .max()
            .unwrap_or_default()
    }

    fn ready(&mut self, filter: &Filter, form: Form) -> Option<&mut Ready> {
        let mut all = self.ready.iter_mut();
        all.find(|ready| ready.form == form && ready.filter == *filter)
    }

    /// Caches a response. It replaces an older one for the same filter and format; if the service has too many, the
    /// least recently used one is evicted.
    fn keep(&mut self, answer: Ready) {
        if let Some(ready) = self.ready(&answer.filter, answer.form) {
            if ready.stamp < answer.stamp {
                *ready = answer;
            }
            return;
        }
        if self.ready.len() >= PER_SERVICE_MAX {
            let ages = self.ready.iter().enumerate();
            if let Some((oldest, _)) = ages.min_by_key(|(_, ready)| ready.given) {
                self.ready.swap_remove(oldest);
            }
        }
        self.ready.push(answer);
    }
}

impl Answers {
    pub(super) fn new(capacity: Arc<Capacity>) -> Answers {
        Answers {
            capacity,
            ..Answers::default()
        }
    }

    /// Returns the cached response to a query, or the job to render it.
    pub(super) fn find(
        &mut self,
        registry: &Registry,
        now_ms: u64,
        service: &ServiceKey,
        filter: &Filter,
        form: Form,
    ) -> AnswerLookup {
        let Some((content, stamp)) = registry.version(service) else {
            // Lower than any stamp assigned to a registration in the same millisecond, so that the client accepts the
            // next list.
            let Stamp(now) = registry.times(now_ms).lists;
            let view = View {
                stamp: Stamp(now.saturating_sub(1)),
                ..View::default()
            };
            return AnswerLookup::Ready(render(service, filter, form, &view).into());
        };
        self.given += 1;
        let given = self.given;
        let shown = self.by_service.get_mut(service);
        let mut shown = shown.filter(|shown| shown.content == content);
        let mut before = None;
        if let Some(ready) = shown.as_mut().and_then(|shown| shown.ready(filter, form)) {
            (ready.idle, ready.given) = (0, given);
            if ready.stamp == stamp {
                return AnswerLookup::Ready(ready.json.clone());
            }
            before = Some(Material::Before(ready.json.clone()));
        }
        let whole = shown.and_then(|shown| shown.whole.clone());
        let from = match (before, whole) {
            (Some(before), _) => before,
            (None, Some(whole)) => Material::Whole(whole),
            (None, None) => Material::Whole(self.whole(registry, content, service)),
        };
        AnswerLookup::Job(Box::new(Job {
            service: service.clone(),
            filter: filter.clone(),
            form,
            content,
            stamp,
            from,
        }))
    }

    /// Returns all instances of a service. For a large service they are cached for later readers.
    fn whole(&mut self, registry: &Registry, content: Stamp, service: &ServiceKey) -> Arc<Whole> {
        let whole = Arc::new(registry.whole(service).unwrap_or_default());
        if whole.len() >= WIDE_HOSTS {
            self.change(service, content, |shown| shown.whole = Some(Arc::clone(&whole)));
        }
        whole
    }

    /// The result of a job if another reader has rendered it in the meantime.
    pub(super) fn made_meanwhile(&mut self, job: &Job) -> Option<SharedJson> {
        let shown = self.by_service.get_mut(&job.service);
        let shown = shown.filter(|shown| shown.content == job.content)?;
        let ready = shown.ready(&job.filter, job.form)?;
        (ready.stamp >= job.stamp).then(|| ready.json.clone())
    }

    /// Caches a rendered response, unless the service has changed in the meantime.
    pub(super) fn put_back(&mut self, registry: &Registry, job: Job, json: &SharedJson) {
        let Job {
            service,
            filter,
            form,
            content,
            stamp,
            ..
        } = job;
        self.wide
            .note(&service, content, json.size_bytes(), filter == Filter::default());
        if registry.version(&service).map(|(content, _)| content) != Some(content) {
            return;
        }
        let answer = Ready {
            filter,
            form,
            stamp,
            json: json.clone(),
            idle: 0,
            given: self.given,
        };
        self.change(&service, content, |shown| shown.keep(answer));
    }

    /// Updates the cache entry of a service. Data that reflects an earlier state is dropped first.
    fn change(&mut self, service: &ServiceKey, content: Stamp, change: impl FnOnce(&mut OfService)) {
        while self.bytes > self.capacity.answer_bytes_max() {
            self.drop_oldest();
        }
        let shown = self.by_service.near(service).entry(service.clone());
        let shown = shown.or_insert_with(|| OfService::showing(content));
        self.bytes -= shown.bytes();
        if shown.content != content {
            *shown = OfService::showing(content);
        }
        change(shown);
        self.bytes += shown.bytes();
    }

    /// Scans the next buckets for the least recently read services and evicts their responses: a quarter of the bytes
    /// in these buckets, and at least one service.
    fn drop_oldest(&mut self) {
        let mut buckets = self.next_bucket..self.next_bucket;
        let mut ages: Vec<(u64, usize)> = Vec::new();
        while buckets.len() < BUCKETS && ages.len() < SEARCHED_SERVICES {
            let stored = self.by_service.bucket(buckets.end).values();
            ages.extend(stored.map(|shown| (shown.given(), shown.bytes())));
            buckets.end += 1;
        }
        self.next_bucket = buckets.end % BUCKETS;
        ages.sort_unstable();
        let mut wanted = ages.iter().map(|(_, bytes)| bytes).sum::<usize>() / 4;
        let last_dropped = ages.into_iter().find(|(_, bytes)| {
            wanted = wanted.saturating_sub(*bytes);
            wanted == 0
        });
        let is_old = |shown: &OfService| last_dropped.is_some_and(|(given, _)| shown.given() <= given);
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
    pub(super) fn forget(&mut self, service: &ServiceKey) {
        if let Some(shown) = self.by_service.near(service).remove(service) {
            self.bytes -= shown.bytes();
        }
    }

    /// Total size of the cache, in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }
}

/// A response without instances, for servers built with a deliberate bug.
pub(super) fn empty(registry: &Registry, service: &ServiceKey, filter: &Filter, form: Form) -> SharedJson {
    let view = View {
        stamp: registry
            .version(service)
            .map(|(_, stamp)| stamp)
            .unwrap_or_default(),
        ..View::default()
    };
    render(service, filter, form, &view).into()
}

/// `"lastRefTime":` comes after the instances, so its last occurrence is never part of a client-supplied string.
const STAMP_NAME: &[u8] = b"\"lastRefTime\":";

fn stamp_name_at(bytes: &[u8]) -> Option<usize> {
    bytes
        .windows(STAMP_NAME.len())
        .rposition(|window| window == STAMP_NAME)
}

/// Returns a copy of a response, or of its suffix, with a different stamp.
fn restamped(bytes: &[u8], stamp: Stamp) -> Bytes {
    let Some(at) = stamp_name_at(bytes).map(|at| at + STAMP_NAME.len()) else {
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

fn render(service: &ServiceKey, filter: &Filter, form: Form, view: &View) -> Bytes {
    let info = wire::ServiceInfo {
        name: match form {
            Form::Http => service.grouped().into(),
            Form::Grpc | Form::Grpc3 => service.name().into(),
        },
        group_name: service.group().into(),
        clusters: (&*filter.clusters).into(),
        cache_ms: CACHE_MS as i64,
        hosts: view
            .hosts
            .iter()
            .map(|(endpoint, seen)| host(service, endpoint, seen))
            .collect(),
        last_ref_time: i64::try_from(view.stamp.0).unwrap_or(i64::MAX),
        reach_protection_threshold: view.reach_protection,
        ..form.empty_service()
    };
    // Cannot fail: all map keys are strings.
    serde_json::to_vec(&info).unwrap_or_default().into()
}

/// Converts an instance to its representation in responses.
pub(super) fn host<'a>(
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
        service_name: service.grouped().into(),
        metadata: instance
            .metadata
            .iter()
            .map(|(name, value)| (name.into(), value.into()))
            .collect(),
        heart_beat_interval_ms: millis(instance.beat_interval_ms().unwrap_or(BEAT_INTERVAL_MS)),
        heart_beat_timeout_ms: millis(instance.beat_timeout_ms()),
        ip_delete_timeout_ms: millis(instance.delete_timeout_ms()),
        instance_id_generator: generator.unwrap_or("simple").into(),
    }
}

/// The ID of an instance: `ip#port#cluster#group@@service`, or `number#cluster#group@@service` if its metadata selects
/// the `snowflake` generator (nacos-protocol.md, "Metadata with a meaning").
///
/// The number is a hash of the instance's address and service, not a real snowflake ID built from a timestamp and a
/// counter. It is therefore the same on every node and after every restart without being stored. Users of such IDs rely
/// on that, although the Java server does not guarantee it.
pub fn instance_id(service: &ServiceKey, endpoint: &Endpoint, metadata: &Metadata) -> String {
    let Endpoint { ip, port, cluster } = endpoint;
    if metadata.get(preserved::ID_GENERATOR) != Some("snowflake") {
        return format!("{ip}#{port}#{cluster}#{}", service.grouped());
    }
    let mut hash = xxhash_rust::xxh3::Xxh3::new();
    for part in [service.as_bytes(), ip.as_bytes(), cluster.as_bytes()] {
        hash.update(&(part.len() as u64).to_le_bytes());
        hash.update(part);
    }
    hash.update(&port.to_le_bytes());
    // Fits into a positive Java `long`, as every snowflake ID does.
    let number = hash.digest() >> 1;
    format!("{number}#{cluster}#{}", service.grouped())
}

#[cfg(test)]
mod tests {
    use super::*;
    use domain::model::NamespaceId;
    use domain::naming::{Instance, Origin, Owner, StampClock};

    fn service() -> ServiceKey {
        ServiceKey::new(&NamespaceId::default(), "g", "s")
    }

    fn of(clusters: &str) -> Filter {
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
    fn job(answers: &mut Answers, registry: &Registry, clusters: &str) -> Option<Box<Job>> {
        match answers.find(registry, 0, &service(), &of(clusters), Form::Http) {
            AnswerLookup::Ready(_) => None,
            AnswerLookup::Job(job) => Some(job),
        }
    }

    fn is_ready(answers: &mut Answers, registry: &Registry, clusters: &str) -> bool {
        let Some(job) = job(answers, registry, clusters) else {
            return true;
        };
        let bytes = job.make();
        answers.put_back(registry, *job, &bytes);
        false
    }

    #[test]
    fn what_was_made_of_an_earlier_state_is_given_to_nobody_else() {
        let (mut answers, mut registry) = (Answers::default(), registry(2));
        let old = job(&mut answers, &registry, "").expect("nothing is ready");
        let bytes = old.make();
        register(&mut registry, 3);
        answers.put_back(&registry, *old, &bytes);
        assert_eq!(answers.bytes(), 0);
        assert!(!is_ready(&mut answers, &registry, ""));
        assert!(is_ready(&mut answers, &registry, ""));
        register(&mut registry, 4);
        assert!(!is_ready(&mut answers, &registry, ""));
    }

    #[test]
    fn an_answer_with_a_lower_stamp_takes_no_higher_ones_place() {
        let (mut answers, mut registry) = (Answers::default(), registry(1));
        assert!(!is_ready(&mut answers, &registry, ""));
        registry.raise(0, &service());
        let lower = job(&mut answers, &registry, "").expect("another stamp");
        assert!(matches!(lower.from, Material::Before(_)));
        registry.raise(0, &service());
        assert!(!is_ready(&mut answers, &registry, ""));
        let bytes = lower.make();
        answers.put_back(&registry, *lower, &bytes);
        assert!(is_ready(&mut answers, &registry, ""), "with the highest stamp");
    }

    #[test]
    fn what_somebody_else_has_made_meanwhile_is_not_made_again() {
        let (mut answers, mut registry) = (Answers::default(), registry(1));
        let waits = job(&mut answers, &registry, "").expect("nothing is ready");
        assert!(answers.made_meanwhile(&waits).is_none());
        assert!(!is_ready(&mut answers, &registry, ""));
        let made = answers.made_meanwhile(&waits).map(SharedJson::into_bytes);
        assert_eq!(made, Some(waits.make().into_bytes()));
        registry.raise(0, &service());
        let newer = job(&mut answers, &registry, "").expect("another stamp");
        assert!(answers.made_meanwhile(&newer).is_none());
    }

    #[test]
    fn a_long_list_with_a_raised_stamp_shares_its_instances() {
        let (mut answers, mut registry) = (Answers::default(), registry(200));
        let mut answer = |registry: &Registry| {
            let AnswerLookup::Job(job) = answers.find(registry, 0, &service(), &of(""), Form::Grpc) else {
                panic!("nothing is ready with this stamp");
            };
            let json = job.make();
            answers.put_back(registry, *job, &json);
            let shared_at = json.large().expect("a large list").as_ptr();
            let read: serde_json::Value = serde_json::from_slice(&json.into_bytes()).expect("JSON");
            assert_eq!(read["hosts"].as_array().map(Vec::len), Some(200));
            (shared_at, read["lastRefTime"].as_u64())
        };
        let first = answer(&registry);
        registry.raise(0, &service());
        let second = answer(&registry);
        assert!(first.0 == second.0 && first.1 < second.1);
    }

    #[test]
    fn odd_filters_do_not_push_out_what_everybody_asks_for() {
        let (mut answers, registry) = (Answers::default(), registry(1));
        assert!(!is_ready(&mut answers, &registry, ""));
        for odd in 0..10 * PER_SERVICE_MAX {
            assert!(!is_ready(&mut answers, &registry, &format!("odd-{odd}")));
            assert!(is_ready(&mut answers, &registry, ""));
        }
        assert!(answers.by_service.near(&service())[&service()].ready.len() <= PER_SERVICE_MAX);
    }

    #[test]
    fn the_answers_that_were_read_longest_ago_are_dropped_first() {
        let (mut answers, mut registry) = (Answers::default(), registry(0));
        let services = ["a", "b", "c", "d"].map(|name| ServiceKey::new(&NamespaceId::default(), "g", name));
        let place = Endpoint::new("10.0.0.1", 1, "");
        for service in &services {
            let done = registry.register(0, &Owner::Beats, service, &place, Instance::default(), true);
            assert_eq!(done, Ok(()));
        }
        for service in services.iter().chain(&services[..1]) {
            if let AnswerLookup::Job(job) = answers.find(&registry, 0, service, &of(""), Form::Http) {
                let bytes = job.make();
                answers.put_back(&registry, *job, &bytes);
            }
        }
        let half = answers.bytes() / 2;
        answers.drop_oldest();
        answers.drop_oldest();
        let kept = services.map(|service| answers.by_service.get_mut(&service).is_some());
        assert_eq!((kept, answers.bytes()), ([true, false, false, true], half));
    }

    #[test]
    fn of_very_many_answers_only_a_part_is_searched_at_a_time() {
        let (mut answers, count) = (Answers::default(), 4 * SEARCHED_SERVICES);
        for given in 0..count {
            let service = ServiceKey::new(&NamespaceId::default(), "g", &format!("s{given}"));
            let answer = Ready {
                filter: Filter::default(),
                form: Form::Http,
                stamp: Stamp::default(),
                json: Bytes::from_static(b"{}").into(),
                idle: 0,
                given: given as u64,
            };
            answers.change(&service, Stamp::default(), |shown| shown.keep(answer));
        }
        let each = answers.bytes() / count;
        answers.drop_oldest();
        let dropped = count - answers.bytes() / each;
        assert!(
            (SEARCHED_SERVICES / 4..SEARCHED_SERVICES / 3).contains(&dropped),
            "{dropped}"
        );
        while answers.bytes() > 0 {
            answers.drop_oldest();
        }
        assert!(answers.by_service.0.iter().all(HashMap::is_empty));
    }

    #[test]
    fn all_filters_of_a_wide_service_are_answered_from_one_look() {
        let (mut answers, mut registry) = (Answers::default(), registry(WIDE_HOSTS as u16));
        let looked = |job: Option<Box<Job>>| match job.map(|job| job.from) {
            Some(Material::Whole(whole)) => whole,
            other => panic!("{other:?}"),
        };
        let first = looked(job(&mut answers, &registry, "a"));
        assert!(Arc::ptr_eq(&first, &looked(job(&mut answers, &registry, "b"))));
        assert!(answers.bytes() > 0);
        register(&mut registry, 9_999);
        let changed = looked(job(&mut answers, &registry, "b"));
        assert_eq!(changed.len(), WIDE_HOSTS + 1);
        answers.sweep(bucket_of(&service()));
        assert_eq!(answers.bytes(), 0, "nobody asked for what was made of it");
    }
}
