//! Notifies SDKs of Nacos 1.x of changes over UDP (nacos-protocol.md, "Services over HTTP").
//!
//! A client is notified if it has requested an instance list, has specified a port, and identifies itself as an SDK
//! that supports this.
//!
//! NOTE: datagrams are only sent to the source address of the TCP request. Otherwise any client could make this server
//! send data to a third party. A client that reports a different address, because it is behind NAT or because it is
//! malicious, is not notified and relies on polling every ten seconds. Only trusted proxies (RNACOS_TRUSTED_PROXIES)
//! may specify the address of a client. A client gets at most one datagram per service every half second, and only
//! while it keeps polling.

use std::collections::HashMap;
use std::io::Write;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use serde::Deserialize;
use tokio::net::UdpSocket;
use tokio::time::{Instant, sleep_until};

use super::subscribers::Subscribers;
use super::switches::{Sdk, Switches, version_parts};
use crate::base::failure_log::FailureLog;
use crate::naming;
use domain::model::ServiceKey;
use domain::naming::Filter;
use engine::clock;
use engine::discovery::ResponseFormat;
use engine::push::{UdpClientInfo, UdpNotification, UdpTarget};

/// Maximum number of datagrams sent before other events are handled.
const SEND_BATCH_SIZE: usize = 64;
/// Datagrams of at least this size are compressed with gzip, which clients detect by its header.
const COMPRESSION_THRESHOLD_BYTES: usize = 1_024;
/// Maximum size of a datagram over IPv4. Larger lists are not sent; clients must poll for them.
const DATAGRAM_BYTES_MAX: usize = 65_507;
/// Maximum JSON size of an instance list for UDP push. A larger list cannot fit into a datagram even when compressed.
const JSON_BYTES_MAX: usize = 2 << 20;
/// Instance lists of at least this size are compressed on the blocking thread pool.
const BLOCKING_COMPRESSION_THRESHOLD_BYTES: usize = 64 << 10;
/// Maximum size of a UDP acknowledgement. SDKs send fewer than a hundred bytes.
const ACK_BYTES_MAX: usize = 1_024;
/// Interval at which expired subscriptions are removed.
const SWEEP_INTERVAL: Duration = Duration::from_secs(5);

/// The UDP subscription parameters of a list request.
#[derive(Clone, Copy, Debug)]
pub struct UdpSubscribeRequest<'a> {
    /// The service to subscribe to.
    pub service: &'a ServiceKey,
    /// The cluster and health filter of the client.
    pub filter: &'a Filter,
    /// UDP port of the client; 0 disables notifications.
    pub port: u16,
    /// The address that the client reports; empty means the address of the connection.
    pub claimed_ip: &'a str,
    /// Remote address of the connection, or the address reported by a trusted proxy.
    pub peer: IpAddr,
    /// Name and version of the SDK.
    pub agent: &'a str,
    /// Name of the application.
    pub app: &'a str,
}

impl Subscribers {
    /// Subscribes a client to notifications if it can receive them.
    pub fn subscribe_udp(&self, wish: &UdpSubscribeRequest<'_>) {
        if wish.port == 0 {
            return;
        }
        let peer = wish.peer.to_canonical();
        let reported: Option<IpAddr> = wish.claimed_ip.trim().parse().ok();
        let is_own =
            wish.claimed_ip.trim().is_empty() || reported.is_some_and(|ip| ip.to_canonical() == peer);
        let switches = self.registry.switches();
        if !is_own || !switches.push_enabled || !supports_udp_push(&switches, wish.agent) {
            return;
        }
        let target = UdpTarget {
            address: SocketAddr::new(peer, wish.port),
            clusters: wish.filter.clusters.clone(),
        };
        let short = |text: &str| text.chars().take(128).collect::<String>().into_boxed_str();
        let who = UdpClientInfo {
            agent: short(wish.agent),
            app: short(wish.app),
        };
        let taken = self.udp_push.subscribe(clock::now(), wish.service, target, who);
        if !taken {
            tracing::debug!(%peer, "too many UDP subscribers; this subscriber will not be notified of changes");
        }
    }

    /// Sends datagrams and receives acknowledgements; never returns.
    ///
    /// # Cancel safety
    /// Unsent datagrams are lost; clients get the changes at their next poll.
    pub async fn serve_udp(self: Arc<Self>, socket: UdpSocket) {
        let mut sender = UdpPushSender {
            subscribers: self,
            socket,
            // The initial reference number is higher than any used before the restart, so that late acknowledgements
            // match no datagram. It is below 2^53, because the Node SDK parses the number as a float before echoing it.
            reference: u64::try_from(clock::wall_ms()).unwrap_or_default() * 1_000,
        };
        let mut sweeps_at = clock::now() + SWEEP_INTERVAL;
        let mut buffer = [0; ACK_BYTES_MAX];
        let failures = FailureLog::new("receiving push acknowledgements over UDP");
        loop {
            let push = Arc::clone(&sender.subscribers.udp_push);
            let wakes_at = push.next_deadline().map_or(sweeps_at, |at| at.min(sweeps_at));
            tokio::select! {
                received = sender.socket.recv_from(&mut buffer) => match failures.record_result(received) {
                    Some((length, from)) => sender.on_ack(buffer.get(..length).unwrap_or_default(), from),
                    // The error does not belong to a particular datagram. The pause prevents a busy loop on a broken
                    // socket.
                    None => tokio::time::sleep(Duration::from_millis(10)).await,
                },
                () = push.wait_for_change() => {}
                () = sleep_until(wakes_at) => {}
            }
            let now = clock::now();
            if now >= sweeps_at {
                sweeps_at = now + SWEEP_INTERVAL;
                push.remove_expired(now);
            }
            sender.send_due(now).await;
        }
    }
}

/// Sends UDP pushes to subscribers and processes their acknowledgements.
struct UdpPushSender {
    subscribers: Arc<Subscribers>,
    socket: UdpSocket,
    /// Reference number of the last datagram, which acknowledgements echo. Each distinct payload gets a new
    /// number.
    reference: u64,
}

impl UdpPushSender {
    fn on_ack(&self, datagram: &[u8], from: SocketAddr) {
        let Some(reference) = parse_ack(datagram) else {
            return;
        };
        let from = SocketAddr::new(from.ip().to_canonical(), from.port());
        let subscribers = &self.subscribers;
        if let Some(cost) = subscribers.udp_push.on_ack(clock::now(), from, reference) {
            subscribers.naming_push.metrics.record_ack(cost);
        }
    }

    async fn send_due(&mut self, now: Instant) {
        loop {
            let (mut due, given_up) = self.subscribers.udp_push.take_due(now, SEND_BATCH_SIZE);
            let failed = &self.subscribers.naming_push.metrics.failed;
            failed.fetch_add(given_up, std::sync::atomic::Ordering::Relaxed);
            if due.is_empty() {
                return;
            }
            // A stale list must not replace the one that a client has since got from another node.
            let registry = &self.subscribers.registry;
            if registry.readiness.impairment().is_some() || registry.discovery.has_just_resumed() {
                self.subscribers.udp_push.retain_recently_polled(now, &mut due);
            }
            // Until this node has loaded all instances, lists could be incomplete and are not sent.
            if self.subscribers.may_push() && self.subscribers.registry.check_readable().is_ok() {
                self.send(due).await;
            }
            tokio::task::yield_now().await;
        }
    }

    /// Sends the current list of each service. Subscribers with the same clusters get the same bytes.
    async fn send(&mut self, due: Vec<UdpNotification>) {
        let mut created: HashMap<(ServiceKey, Box<str>), (u64, Option<Bytes>)> = HashMap::new();
        for due in due {
            let (service, target) = &due;
            let key = (service.clone(), target.clusters.clone());
            let (reference, datagram) = match created.get(&key) {
                Some(created) => created.clone(),
                None => {
                    self.reference += 1;
                    let datagram = self.build_datagram(service, &target.clusters).await;
                    let entry = (self.reference, datagram);
                    created.insert(key, entry.clone());
                    entry
                }
            };
            let Some(datagram) = datagram else { continue };
            // If the socket buffer is full, the datagram is dropped and retried like any other lost one.
            let _sent = self.socket.try_send_to(&datagram, target.address);
            self.subscribers
                .udp_push
                .record_sent(clock::now(), &due, reference);
        }
    }

    async fn build_datagram(&self, service: &ServiceKey, clusters: &str) -> Option<Bytes> {
        let filter = naming::parse_cluster_filter(clusters, false, "").ok()?;
        let registry = &self.subscribers.registry;
        let list = registry.query(service, &filter, ResponseFormat::Http).ok()?;
        let json = self.subscribers.render(list).await.into_bytes();
        let reference = self.reference;
        if json.len() < BLOCKING_COMPRESSION_THRESHOLD_BYTES {
            return encode_datagram(&json, reference);
        }
        let work = engine::blocking::spawn_blocking(move || encode_datagram(&json, reference));
        work.await.ok().flatten()
    }
}

/// True if the SDK and version in this user agent support UDP push.
fn supports_udp_push(switches: &Switches, agent: &str) -> bool {
    const UDP_CAPABLE_SDKS: [(&str, Sdk); 6] = [
        ("Nacos-Java-Client", Sdk::Java),
        ("Nacos-DNS", Sdk::Java),
        ("Nacos-C-Client", Sdk::C),
        ("vip-client4cpp", Sdk::C),
        ("Nacos-Go-Client", Sdk::Go),
        ("Nacos-CSharp-Client", Sdk::CSharp),
    ];
    let found = UDP_CAPABLE_SDKS
        .iter()
        .find_map(|(name, sdk)| Some((*sdk, agent.strip_prefix(name)?)));
    let Some((sdk, rest)) = found else { return false };
    let version = rest.trim_start_matches([':', '/', ' ', 'v', 'V']);
    match (
        version_parts(version),
        version_parts(switches.min_push_version(sdk)),
    ) {
        (Some(version), Some(least)) => version >= least,
        _ => false,
    }
}

/// Creates a datagram with the list of a service; `None` if it is too large.
fn encode_datagram(service_json: &[u8], reference: u64) -> Option<Bytes> {
    if service_json.len() > JSON_BYTES_MAX {
        return None;
    }
    let text = std::str::from_utf8(service_json).ok()?;
    let data = serde_json::to_string(text).ok()?;
    let plain = format!(r#"{{"type":"dom","data":{data},"lastRefTime":{reference}}}"#).into_bytes();
    let bytes = if plain.len() < COMPRESSION_THRESHOLD_BYTES {
        plain
    } else {
        let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
        gzip.write_all(&plain).ok()?;
        gzip.finish().ok()?
    };
    (bytes.len() <= DATAGRAM_BYTES_MAX).then(|| bytes.into())
}

/// The datagram reference number in a UDP acknowledgement, where it may be a string or a number; `None` for
/// any other datagram.
fn parse_ack(datagram: &[u8]) -> Option<u64> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Ack<'a> {
        #[serde(borrow)]
        r#type: std::borrow::Cow<'a, str>,
        last_ref_time: serde_json::Value,
    }
    let ack: Ack<'_> = serde_json::from_slice(datagram).ok()?;
    if ack.r#type != "push-ack" {
        return None;
    }
    match &ack.last_ref_time {
        serde_json::Value::String(text) => text.parse().ok(),
        number => number.as_u64(),
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use flate2::read::GzDecoder;

    use super::*;

    #[test]
    fn udp_capable_sdks_are_recognized() {
        let switches = Switches::default();
        for agent in [
            "Nacos-Java-Client:v1.4.2",
            "Nacos-Go-Client:v1.0.9",
            "Nacos-C-Client:v1.0.12",
            "vip-client4cpp:1.1.0",
            "Nacos-DNS:v0.9.9-SNAPSHOT",
            "Nacos-CSharp-Client:v0.9.0",
        ] {
            assert!(supports_udp_push(&switches, agent), "{agent}");
        }
        for agent in [
            "",
            "curl/7.88.1",
            "Nacos-Java-Client",
            "Nacos-Java-Client:vx",
            "Nacos-C-Client:v1.0.11",
            "Nacos-Python-Client:1.0.0",
            "Nacos-Server:v2.0.0",
        ] {
            assert!(!supports_udp_push(&switches, agent), "{agent}");
        }
    }

    #[test]
    fn large_datagrams_are_compressed_and_size_limited() {
        let small = encode_datagram(br#"{"name":"g@@s"}"#, 7).unwrap();
        let text = r#"{"type":"dom","data":"{\"name\":\"g@@s\"}","lastRefTime":7}"#;
        assert_eq!(small, text.as_bytes());
        let json = format!("\"{}\"", "ab".repeat(2_000));
        let large = encode_datagram(json.as_bytes(), 7).unwrap();
        assert!(large.starts_with(&[0x1f, 0x8b]) && large.len() < 500);
        let mut plain = String::new();
        GzDecoder::new(&*large).read_to_string(&mut plain).unwrap();
        let parsed: serde_json::Value = serde_json::from_str(&plain).unwrap();
        assert_eq!(parsed["data"], json);
        assert_eq!(encode_datagram(&vec![b'a'; JSON_BYTES_MAX + 1], 7), None);
        let mut state = 1_u64;
        let noise: String = (0..200_000)
            .map(|_| {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                char::from(b'!' + (state >> 58) as u8)
            })
            .collect();
        assert_eq!(encode_datagram(noise.as_bytes(), 7), None, "it does not fit");
    }

    #[test]
    fn only_acknowledgements_are_parsed() {
        let ack = |text: &str| parse_ack(text.as_bytes());
        let text = r#"{"type": "push-ack", "lastRefTime":"1795342252852000000", "data":""}"#;
        assert_eq!(ack(text), Some(1_795_342_252_852_000_000));
        assert_eq!(ack(r#"{"type":"push-ack","lastRefTime":12}"#), Some(12));
        for other in [
            "",
            "x",
            "[]",
            r#"{"type":"unknown-ack","lastRefTime":"1"}"#,
            r#"{"type":"push-ack"}"#,
            r#"{"type":"push-ack","lastRefTime":"x"}"#,
            r#"{"type":"push-ack","lastRefTime":-1}"#,
            r#"{"type":"push-ack","lastRefTime":{}}"#,
        ] {
            assert_eq!(ack(other), None, "{other}");
        }
        assert_eq!(parse_ack(b"\xff\xfe"), None);
    }
}
