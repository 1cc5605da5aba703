//! Attacks on the gRPC port. Each uses its own loopback address, so that the log can distinguish them. The attackers
//! respect no limits and ignore responses.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use harness::config_generator::SeededRng;
use harness::frames::{
    STREAM_PATH, UNARY_PATH, encode_data, encode_grpc_frame, encode_headers, encode_http2_frame,
    encode_message, encode_reset,
};
use tokio::time::{Instant, sleep, sleep_until};

use super::wire::{RawConnection, gzip_bomb};

/// All attacks. The second argument is true if the server must log the attacker's address.
pub(super) const ATTACKS: &[Attack] = &[
    define_attack("fuzzed bodies", true),
    define_attack("garbage in frames", true),
    define_attack("garbage for HTTP/2", true),
    define_attack("stream resets", false),
    define_attack("rapid resets", true),
    define_attack("pushes never read", true),
    define_attack("half-open peers", false),
    define_attack("half requests", true),
    define_attack("silent connections", false),
    define_attack("too large", true),
    define_attack("gzip bombs", true),
    define_attack("a stranger as peer", true),
    define_attack("large instances", false),
    define_attack("large batches", false),
    define_attack("subscriptions", false),
    define_attack("patterns", false),
];

/// A kind of attack.
#[derive(Clone, Copy, Debug)]
pub(super) struct Attack {
    pub(super) name: &'static str,
    pub(super) logged: bool,
}

const fn define_attack(name: &'static str, logged: bool) -> Attack {
    Attack { name, logged }
}

/// Target and duration of an attack, and a counter of its attempts.
#[derive(Clone, Debug)]
pub(super) struct AttackContext {
    pub(super) from: Ipv4Addr,
    pub(super) to: SocketAddr,
    pub(super) until: Instant,
    /// Number of connections that send nothing.
    pub(super) idle_connections: usize,
    /// Data ID of a config that is republished continuously.
    pub(super) busy_key: String,
    pub(super) done: Arc<AtomicU64>,
}

/// Pause before a closed connection is replaced.
const RECONNECT_DELAY: Duration = Duration::from_millis(50);

impl AttackContext {
    pub(super) fn is_running(&self) -> bool {
        Instant::now() < self.until
    }

    pub(super) fn count_attempts(&self, more: u64) {
        self.done.fetch_add(more, Ordering::Relaxed);
    }

    /// Repeats the attack until the round ends. Usually the server closes the connection, which is not an
    /// error.
    pub(super) async fn run_attack(self, name: &'static str, seed: u64) {
        let mut rng = SeededRng::new(seed);
        while self.is_running() {
            let _closed: io::Result<()> = match name {
                "fuzzed bodies" => self.send_fuzzed_bodies(&mut rng).await,
                "garbage in frames" => self.send_garbage_frames(&mut rng).await,
                "garbage for HTTP/2" => self.send_garbage(&mut rng).await,
                "stream resets" => self.send_slow_resets().await,
                "rapid resets" => self.send_rapid_resets().await,
                "pushes never read" => self.never_read_responses().await,
                "half-open peers" => self.open_stalled_connections().await,
                "half requests" => self.send_partial_requests().await,
                "silent connections" => self.open_idle_connections().await,
                "too large" => self.send_oversized_messages().await,
                "gzip bombs" => self.send_gzip_bombs().await,
                "large instances" => self.register_large_instances(&mut rng).await,
                "large batches" => self.register_large_batches().await,
                "subscriptions" => self.subscribe(&mut rng).await,
                "patterns" => self.watch_patterns(&mut rng).await,
                _ => self.impersonate_peer(&mut rng).await,
            };
            sleep(RECONNECT_DELAY).await;
        }
    }

    async fn send_fuzzed_bodies(&self, rng: &mut SeededRng) -> io::Result<()> {
        let mut raw = RawConnection::open_registered(self.from, self.to, true).await?;
        for _ in 0..200 {
            let body = fuzzed_body(rng);
            let name = rng.pick(FUZZ_REQUEST_TYPES).copied().unwrap_or_default();
            raw.send_request(&encode_message(name, &body, false), &[]).await?;
            self.count_attempts(1);
            if rng.chance(5) {
                raw.send(&encode_data(
                    1,
                    &encode_message(name, &fuzzed_body(rng), false),
                    false,
                ))
                .await?;
            }
            sleep(Duration::from_millis(2)).await;
        }
        Ok(())
    }

    async fn send_garbage_frames(&self, rng: &mut SeededRng) -> io::Result<()> {
        let mut raw = RawConnection::open_registered(self.from, self.to, true).await?;
        for _ in 0..100 {
            let noise = random_bytes(rng, 200);
            let body = match rng.next_below(4) {
                0 => encode_grpc_frame(&noise, false),
                1 => [&[7, 0, 0, 0, 4][..], &noise].concat(),
                2 => [&[0, 255, 255, 255, 255][..], &noise].concat(),
                _ => encode_grpc_frame(&noise, true),
            };
            raw.send_request(&body, &[("grpc-encoding", "gzip")]).await?;
            self.count_attempts(1);
            sleep(Duration::from_millis(5)).await;
        }
        // An invalid gRPC frame on the bidirectional stream closes the connection.
        raw.send(&encode_data(1, &random_bytes(rng, 100), false)).await
    }

    async fn send_garbage(&self, rng: &mut SeededRng) -> io::Result<()> {
        for round in 0..20 {
            let bytes = match round % 4 {
                0 => random_bytes(rng, 400),
                1 => [&[0x16, 3, 1, 2, 0, 1][..], &random_bytes(rng, 200)].concat(),
                2 => b"GET / HTTP/1.1\r\nHost: x\r\n\r\n".to_vec(),
                _ => Vec::new(),
            };
            self.count_attempts(1);
            if bytes.is_empty() {
                let mut raw = RawConnection::open_http2(self.from, self.to, true).await?;
                let kind = u8::try_from(rng.next_below(12)).unwrap_or_default();
                let stream = u32::try_from(rng.next_below(4)).unwrap_or_default();
                let _closed = raw
                    .send(&encode_http2_frame(kind, 0xff, stream, &random_bytes(rng, 64)))
                    .await;
            } else {
                let mut raw = RawConnection::open(self.from, self.to, true).await?;
                let _closed = raw.send(&bytes).await;
                sleep(Duration::from_millis(10)).await;
            }
        }
        Ok(())
    }

    /// Resets accepted HTTP/2 streams a few at a time, to stay below the server's rapid reset limit.
    async fn send_slow_resets(&self) -> io::Result<()> {
        let mut raw = RawConnection::open_registered(self.from, self.to, true).await?;
        let body = encode_message("ConfigQueryRequest", br#"{"dataId":"x","group":"g"}"#, false);
        for _ in 0..100 {
            let mut opened = Vec::new();
            let mut bytes = Vec::new();
            for _ in 0..20 {
                let stream = raw.next_stream_id();
                opened.push(stream);
                bytes.extend(encode_headers(stream, UNARY_PATH, &[], false));
                // The message is incomplete, so the server waits for the rest.
                bytes.extend(encode_data(stream, body.get(..20).unwrap_or_default(), false));
            }
            raw.send(&bytes).await?;
            sleep(Duration::from_millis(10)).await;
            let resets: Vec<u8> = opened.iter().flat_map(|stream| encode_reset(*stream)).collect();
            raw.send(&resets).await?;
            self.count_attempts(20);
        }
        Ok(())
    }

    /// Continues until the server closes the connection, whatever its limit is.
    async fn send_rapid_resets(&self) -> io::Result<()> {
        const BURST: u64 = 2_000;
        let mut raw = RawConnection::open_http2(self.from, self.to, true).await?;
        while self.is_running() {
            let mut bytes = Vec::new();
            for _ in 0..BURST {
                let stream = raw.next_stream_id();
                bytes.extend(encode_headers(stream, UNARY_PATH, &[], false));
                bytes.extend(encode_reset(stream));
            }
            self.count_attempts(BURST);
            raw.send(&bytes).await?;
        }
        Ok(())
    }

    /// Listens to a config that changes continuously, and sends many queries, but never reads the responses.
    async fn never_read_responses(&self) -> io::Result<()> {
        let mut raw = RawConnection::open_registered(self.from, self.to, false).await?;
        let listen = format!(
            r#"{{"listen":true,"configListenContexts":[{{"dataId":"{0}","group":"jepsen","tenant":"","md5":""}}]}}"#,
            self.busy_key
        );
        let listen = encode_message("ConfigBatchListenRequest", listen.as_bytes(), false);
        let query = format!(
            r#"{{"dataId":"{}","group":"jepsen"}}"#,
            super::LARGE_CONFIG_DATA_ID
        );
        let query = encode_message("ConfigQueryRequest", query.as_bytes(), false);
        raw.send_request(&listen, &[]).await?;
        while self.is_running() {
            raw.send_request(&query, &[]).await?;
            raw.send_request(&listen, &[]).await?;
            self.count_attempts(2);
            sleep(Duration::from_millis(2)).await;
        }
        Ok(())
    }

    /// Opens connections that each stall at a different stage of the protocol.
    async fn open_stalled_connections(&self) -> io::Result<()> {
        let mut held = Vec::new();
        for _ in 0..20 {
            let mut raw = RawConnection::open(self.from, self.to, true).await?;
            raw.send(b"PRI * HTTP/2.0\r\n").await?;
            held.push(raw);
            let mut raw = RawConnection::open_http2(self.from, self.to, true).await?;
            let whole = encode_headers(1, UNARY_PATH, &[], false);
            raw.send(whole.get(..whole.len() / 2).unwrap_or_default()).await?;
            held.push(raw);
            let mut raw = RawConnection::open_http2(self.from, self.to, true).await?;
            raw.send(&encode_headers(1, STREAM_PATH, &[], false)).await?;
            held.push(raw);
            let mut raw = RawConnection::open_registered(self.from, self.to, true).await?;
            raw.send(&encode_data(1, &[0, 0, 0, 1, 0, 1], false)).await?;
            held.push(raw);
            self.count_attempts(4);
        }
        sleep_until(self.until).await;
        Ok(())
    }

    /// Sends 900 incomplete requests on each of several connections.
    async fn send_partial_requests(&self) -> io::Result<()> {
        let mut held = Vec::new();
        let max = encode_grpc_frame(&vec![b'x'; 64 << 10], false);
        for _ in 0..8 {
            let mut raw = RawConnection::open_http2(self.from, self.to, true).await?;
            for _ in 0..900 {
                let stream = raw.next_stream_id();
                let mut bytes = encode_headers(stream, UNARY_PATH, &[], false);
                bytes.extend(encode_data(
                    stream,
                    max.get(..60 << 10).unwrap_or_default(),
                    false,
                ));
                // This client ignores HTTP/2 flow control. At least half of the flow control window is always
                // available.
                if raw.send(&bytes).await.is_err() {
                    break;
                }
                self.count_attempts(1);
                sleep(Duration::from_millis(1)).await;
            }
            held.push(raw);
        }
        sleep_until(self.until).await;
        Ok(())
    }

    async fn open_idle_connections(&self) -> io::Result<()> {
        let mut held = Vec::new();
        for _ in 0..self.idle_connections {
            held.push(RawConnection::open(self.from, self.to, true).await?);
            self.count_attempts(1);
        }
        sleep_until(self.until).await;
        Ok(())
    }

    async fn send_oversized_messages(&self) -> io::Result<()> {
        let mut raw = RawConnection::open_registered(self.from, self.to, true).await?;
        let long = "x".repeat(64 << 10);
        for _ in 0..20 {
            // Send, in order: a message that declares 11 MB, a list of 50,000 empty elements, deeply nested JSON, and a
            // 64 KiB header. After the loop, a message on the bidirectional stream also declares 11 MB.
            raw.send_request(&[0, 0, 0xb0, 0, 0, 1, 2, 3], &[]).await?;
            let many = [
                br#"{"configListenContexts":["#.as_slice(),
                &b"{},".repeat(50_000),
                b"{}]}",
            ]
            .concat();
            raw.send_request(&encode_message("ConfigBatchListenRequest", &many, false), &[])
                .await?;
            let nested = [b"{\"x\":".repeat(20_000), b"}".repeat(20_000)].concat();
            raw.send_request(&encode_message("ConfigQueryRequest", &nested, false), &[])
                .await?;
            raw.send_request(
                &encode_message("HealthCheckRequest", b"{}", false),
                &[("x", &long)],
            )
            .await?;
            self.count_attempts(4);
            sleep(Duration::from_millis(20)).await;
        }
        raw.send(&encode_data(1, &[0, 0, 0xb0, 0, 0, 1], false)).await
    }

    async fn send_gzip_bombs(&self) -> io::Result<()> {
        let mut raw = RawConnection::open_registered(self.from, self.to, true).await?;
        let bomb = encode_grpc_frame(&gzip_bomb(9 << 20), true);
        let larger = encode_grpc_frame(&gzip_bomb(30 << 20), true);
        for _ in 0..20 {
            raw.send_request(&bomb, &[("grpc-encoding", "gzip")]).await?;
            raw.send_request(&larger, &[("grpc-encoding", "gzip")]).await?;
            self.count_attempts(2);
            sleep(Duration::from_millis(50)).await;
        }
        Ok(())
    }

    /// Sends peer messages without the cluster token.
    async fn impersonate_peer(&self, rng: &mut SeededRng) -> io::Result<()> {
        let mut raw = RawConnection::open_http2(self.from, self.to, true).await?;
        for path in ["Handshake", "Raft", "Call", "Raft", "Elsewhere"] {
            let stream = raw.next_stream_id();
            let path = format!("/rnacos.cluster.Peer/{path}");
            let mut bytes = encode_headers(stream, &path, &[], false);
            bytes.extend(encode_data(
                stream,
                &encode_grpc_frame(&random_bytes(rng, 300), false),
                true,
            ));
            raw.send(&bytes).await?;
            self.count_attempts(1);
        }
        for name in ["DistroDataRequest", "ServerReloadRequest"] {
            raw.send_request(&encode_message(name, b"{}", false), &[]).await?;
            self.count_attempts(1);
        }
        sleep(Duration::from_millis(20)).await;
        Ok(())
    }
}

const FUZZ_REQUEST_TYPES: &[&str] = &[
    "ServerCheckRequest",
    "HealthCheckRequest",
    "ConnectionSetupRequest",
    "ConfigQueryRequest",
    "ConfigPublishRequest",
    "ConfigRemoveRequest",
    "ConfigBatchListenRequest",
    "ConfigFuzzyWatchRequest",
    "InstanceRequest",
    "ServiceQueryRequest",
    "SubscribeServiceRequest",
    "LockOperationRequest",
    "DistroDataRequest",
    "NoSuchRequest",
    "",
];

const FUZZ_FIELD_NAMES: &[&str] = &[
    "dataId",
    "group",
    "tenant",
    "content",
    "casMd5",
    "additionMap",
    "listen",
    "configListenContexts",
    "groupKeyPattern",
    "receivedGroupKeys",
    "watchType",
    "initializing",
    "requestId",
    "headers",
    "labels",
    "abilityTable",
    "clientVersion",
    "tag",
    "module",
    "resultCode",
];

const FUZZ_FIELD_VALUES: &[&str] = &[
    "null",
    "true",
    "-1",
    "1e308",
    "9223372036854775808",
    "\"\"",
    "\"x\"",
    "\"\\u0000\\ud83d\"",
    "[]",
    "{}",
    "[null,1,{}]",
    "{\"a\":{\"b\":[[[[]]]]}}",
    "[{\"dataId\":7,\"md5\":[]}]",
    "\"public>>*>>*\"",
    "\"WATCH\"",
    "{\"betaIps\":\"%00\",\"type\":3}",
    "\"\u{202e}\u{1F600}\"",
    "0x1",
    "\"\\",
    "NaN",
];

/// Generates a body with known field names and invalid values, sometimes truncated or corrupted.
fn fuzzed_body(rng: &mut SeededRng) -> Vec<u8> {
    let mut json = String::from("{");
    for at in 0..rng.next_below(8) {
        let name = rng.pick(FUZZ_FIELD_NAMES).copied().unwrap_or_default();
        let value = rng.pick(FUZZ_FIELD_VALUES).copied().unwrap_or_default();
        json.push_str(if at > 0 { "," } else { "" });
        json.push_str(&format!("\"{name}\":{value}"));
    }
    json.push('}');
    let mut bytes = json.into_bytes();
    if rng.chance(20) {
        let at = rng.next_below(bytes.len());
        bytes.truncate(at);
    }
    if rng.chance(20) && !bytes.is_empty() {
        let at = rng.next_below(bytes.len());
        if let Some(byte) = bytes.get_mut(at) {
            *byte ^= 0x80;
        }
    }
    bytes
}

fn random_bytes(rng: &mut SeededRng, count: usize) -> Vec<u8> {
    let words = std::iter::repeat_with(|| rng.next_u64().to_le_bytes()).take(count.div_ceil(8));
    words.flatten().collect()
}
