//! Renders instance lists as JSON.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use proto::nacos::naming as wire;
use tokio::sync::OnceCell;

use crate::shared_json::{SharedJson, run_cpu_bound};
use domain::model::{Endpoint, ServiceKey};
use domain::naming::{
    Filter, HEARTBEAT_INTERVAL_MS, Instance, InstanceView, Registry, ServiceSnapshot, Timestamp, View,
    preserved,
};

/// How long clients may cache a response, in milliseconds: `cacheMillis`.
pub const CLIENT_CACHE_TTL_MS: u64 = 10_000;
/// Rendering this many instances takes about a millisecond. On a worker thread, it would delay other responses.
const SLOW_RENDER_INSTANCES_MIN: usize = 1_000;
/// Size of an instance without metadata in a response.
const TYPICAL_INSTANCE_BYTES: usize = 350;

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

/// One version of a list with one filter and format. It is rendered once, however many readers wait for it.
#[derive(Debug)]
pub(super) struct SharedRender {
    service: ServiceKey,
    filter: Filter,
    format: ResponseFormat,
    stamp: Timestamp,
    snapshot: Arc<ServiceSnapshot>,
    json: OnceLock<SharedJson>,
    /// Lets tasks wait for a slow render without occupying a thread each.
    background: OnceCell<Option<()>>,
}

impl SharedRender {
    pub(super) fn new(
        service: &ServiceKey,
        filter: &Filter,
        format: ResponseFormat,
        stamp: Timestamp,
        snapshot: Arc<ServiceSnapshot>,
    ) -> SharedRender {
        SharedRender {
            service: service.clone(),
            filter: filter.clone(),
            format,
            stamp,
            snapshot,
            json: OnceLock::new(),
            background: OnceCell::new(),
        }
    }

    pub(super) fn estimated_bytes(&self) -> usize {
        self.snapshot.len() * TYPICAL_INSTANCE_BYTES
    }

    /// Whether [`SharedRender::json`] would delay other tasks on this thread.
    pub(super) fn is_slow(&self) -> bool {
        self.snapshot.len() >= SLOW_RENDER_INSTANCES_MIN && self.json.get().is_none()
    }

    /// Renders the list on another thread, unless another task has done so or is doing it.
    pub(super) async fn render_in_background(self: &Arc<Self>) {
        let render = Arc::clone(self);
        let work = move || {
            render.json();
            Some(())
        };
        self.background
            .get_or_init(|| run_cpu_bound(self.estimated_bytes(), work))
            .await;
    }

    /// Returns the list, which is rendered on this thread if necessary.
    pub(super) fn json(&self) -> &SharedJson {
        self.json.get_or_init(|| {
            let view = View {
                stamp: self.stamp,
                ..self.snapshot.view(&self.filter)
            };
            let json = render(&self.service, &self.filter, self.format, &view);
            // Each new subscriber needs a higher `lastRefTime`, so gRPC responses share only the bytes before it.
            let shared_bytes = match self.format {
                ResponseFormat::Grpc | ResponseFormat::Grpc3 => {
                    last_ref_time_offset(&json).unwrap_or_default()
                }
                ResponseFormat::Http => 0,
            };
            SharedJson::new(json, shared_bytes)
        })
    }
}

/// Returns the same list with another timestamp.
pub(super) fn with_timestamp(json: &SharedJson, stamp: Timestamp) -> SharedJson {
    json.with_suffix(replace_timestamp(json.suffix(), stamp))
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

pub(super) fn render(service: &ServiceKey, filter: &Filter, form: ResponseFormat, view: &View) -> Bytes {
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
