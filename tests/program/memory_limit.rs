//! A node rejects registrations before its process exceeds `RNACOS_MEMORY`, whatever their size and route.

use std::net::{Ipv4Addr, SocketAddr};

use futures_util::future::join_all;
use serde_json::{Map, Value, json};
use support::grpc_client::{self, CallOutcome, Client, Stream};
use support::http::request;
use support::process::{Node, write_settings};

/// The time to fill a node is proportional to its memory. A full debug build of this size uses about 130 MiB.
const MEMORY_MIB: u64 = 192;
/// The memory of the node that gets the largest requests, whose budgets have a minimum size.
const CONCURRENT_MEMORY_MIB: u64 = 512;
const FULL_MESSAGE: &str = "this node has reached its instance limit";
const BATCH_SIZE: usize = 7;
/// Keeps instances without heartbeats for longer than a test runs.
const TIMEOUT_KEY: &str = "preserved.ip.delete.timeout";
const TIMEOUT_MS: &str = "3600000";

/// A way to store metadata in the registry.
#[derive(Clone, Copy, Debug)]
enum Route {
    HttpEphemeral,
    HttpPersistent,
    HttpHeartbeat,
    /// Registers an instance without metadata, and then again with it.
    HttpUpdate,
    HttpOverride,
    HttpService,
    GrpcSingle,
    GrpcBatch,
    GrpcPersistent,
}

struct SmallNode {
    node: Node,
    grpc: SocketAddr,
    memory_mib: u64,
    _dir: tempfile::TempDir,
}

struct Provider {
    client: Client,
    _stream: Stream,
}

impl SmallNode {
    fn start(memory_mib: u64) -> SmallNode {
        let dir = tempfile::tempdir().expect("a directory");
        // A debug build on a busy machine can need seconds to apply 10,000 fields.
        let settings = format!("RNACOS_MEMORY={memory_mib}MiB\nRNACOS_WRITE_TIMEOUT_MS=60000");
        let (http, grpc) = write_settings(dir.path(), &settings);
        SmallNode {
            node: Node::start(dir.path(), "env", http).ready(),
            grpc: SocketAddr::from((Ipv4Addr::LOCALHOST, grpc)),
            memory_mib,
            _dir: dir,
        }
    }

    async fn connect(&self) -> Provider {
        let (client, stream, _) = Client::connect(self.grpc).await.register_connection().await;
        Provider {
            client,
            _stream: stream,
        }
    }

    /// Writes through a route until the node is full. Returns the number of accepted requests.
    async fn fill(&self, provider: &mut Provider, route: Route, metadata: &str) -> usize {
        for number in 0.. {
            let written = self.write(provider, route, &format!("s{number}"), metadata).await;
            self.assert_within_memory();
            if let Err(message) = written {
                assert!(message.contains(FULL_MESSAGE), "{route:?}: {message}");
                return number;
            }
        }
        unreachable!("the memory is finite")
    }

    async fn write(
        &self,
        provider: &mut Provider,
        route: Route,
        service: &str,
        metadata: &str,
    ) -> Result<(), String> {
        let described = [("metadata", metadata)];
        let instance = instance_json(80, metadata);
        match route {
            Route::HttpEphemeral => self.send("POST", "instance", service, &described).await,
            Route::HttpPersistent => {
                let fields = [("metadata", metadata), ("ephemeral", "false")];
                self.send("POST", "instance", service, &fields).await
            }
            Route::HttpHeartbeat => {
                self.send("PUT", "instance/beat", service, &[("beat", &instance)])
                    .await
            }
            Route::HttpUpdate => {
                self.send("POST", "instance", service, &[]).await?;
                self.send("POST", "instance", service, &described).await
            }
            Route::HttpOverride => {
                self.send("POST", "instance", service, &[]).await?;
                self.send("PUT", "instance", service, &described).await
            }
            Route::HttpService => self.send("POST", "service", service, &described).await,
            Route::GrpcSingle => {
                provider
                    .call("InstanceRequest", &registration_json(service, &instance))
                    .await
            }
            Route::GrpcPersistent => {
                let body = registration_json(service, &instance);
                provider.call("PersistentInstanceRequest", &body).await
            }
            Route::GrpcBatch => {
                let body = batch_json(service, BATCH_SIZE, metadata);
                provider.call("BatchInstanceRequest", &body).await
            }
        }
    }

    async fn send(
        &self,
        method: &str,
        path: &str,
        service: &str,
        fields: &[(&str, &str)],
    ) -> Result<(), String> {
        let target = format!("/nacos/v1/ns/{path}?serviceName={service}&ip=10.0.0.1&port=80");
        // No value has a character that a form must escape, and escapes are slow in a debug build.
        let pairs = Vec::from_iter(fields.iter().map(|(name, value)| format!("{name}={value}")));
        let response = request(self.node.http, method, &target)
            .form(&pairs.join("&"))
            .await;
        response.into_result().map(drop)
    }

    fn assert_within_memory(&self) -> u64 {
        let peak_bytes = self.node.peak_memory_bytes();
        assert!(
            peak_bytes < (self.memory_mib << 20),
            "the node has used {} MiB",
            peak_bytes >> 20
        );
        peak_bytes
    }
}

impl Provider {
    async fn call(&mut self, kind: &str, body: &str) -> Result<(), String> {
        let response = match self.client.call_with_type(kind, body.as_bytes()).await {
            CallOutcome::Response(payload) => grpc_client::json(&payload),
            failure => return Err(format!("{failure:?}")),
        };
        if response["resultCode"] == 200 {
            Ok(())
        } else {
            Err(response.to_string())
        }
    }
}

/// The most fields that metadata may have over gRPC. They differ from those with another `value`.
fn many_short_fields(value: usize) -> String {
    let letter = |number: u32| char::from_digit(number % 26, 26).expect("a digit");
    let name = |number: u32| String::from_iter([number, number / 26, number / 676].map(letter));
    let mut fields = Map::from_iter((2..10_000).map(|number| (name(number), json!(""))));
    fields.insert(TIMEOUT_KEY.to_owned(), json!(TIMEOUT_MS));
    fields.insert("value".to_owned(), json!(value.to_string()));
    Value::Object(fields).to_string()
}

/// The most characters that metadata may have, with three bytes each.
fn one_long_field() -> String {
    let length = 32_768 - "a".len() - TIMEOUT_KEY.len() - TIMEOUT_MS.len();
    json!({"a": "字".repeat(length), TIMEOUT_KEY: TIMEOUT_MS}).to_string()
}

fn instance_json(port: usize, metadata: &str) -> String {
    format!(
        r#"{{"ip":"10.0.0.1","port":{port},"weight":1,"healthy":true,"enabled":true,"metadata":{metadata}}}"#
    )
}

fn registration_json(service: &str, instance: &str) -> String {
    format!(r#"{{"type":"registerInstance","serviceName":"{service}","instance":{instance}}}"#)
}

fn batch_json(service: &str, count: usize, metadata: &str) -> String {
    let instances = Vec::from_iter((1..=count).map(|port| instance_json(port, metadata))).join(",");
    format!(r#"{{"type":"batchRegisterInstance","serviceName":"{service}","instances":[{instances}]}}"#)
}

async fn assert_routes_are_limited(routes: &[Route], metadata: &str) {
    for route in routes {
        let node = SmallNode::start(MEMORY_MIB);
        let mut provider = node.connect().await;
        let accepted = node.fill(&mut provider, *route, metadata).await;
        assert!(accepted >= 4, "{route:?}: {accepted}");
        eprintln!(
            "{route:?}: {accepted} accepted, {} MiB",
            node.assert_within_memory() >> 20
        );
    }
}

const REGISTRATIONS: [Route; 5] = [
    Route::HttpEphemeral,
    Route::HttpPersistent,
    Route::GrpcSingle,
    Route::GrpcBatch,
    Route::GrpcPersistent,
];

#[tokio::test]
async fn registrations_with_many_short_fields_are_limited() {
    assert_routes_are_limited(&REGISTRATIONS, &many_short_fields(0)).await;
}

#[tokio::test]
async fn registrations_with_one_long_field_are_limited() {
    assert_routes_are_limited(&REGISTRATIONS, &one_long_field()).await;
}

#[tokio::test]
async fn heartbeats_updates_and_settings_are_limited() {
    let routes = [
        Route::HttpHeartbeat,
        Route::HttpUpdate,
        Route::HttpOverride,
        Route::HttpService,
    ];
    assert_routes_are_limited(&routes, &many_short_fields(0)).await;
}

#[tokio::test]
async fn concurrent_batches_fit_beside_a_full_registry() {
    let node = SmallNode::start(CONCURRENT_MEMORY_MIB);
    let metadata = many_short_fields(0);
    node.fill(&mut node.connect().await, Route::GrpcPersistent, &metadata)
        .await;

    // The first batch has 10 MB and too many values. The others have as many values as a request may have.
    let batches = [
        batch_json("too-many-values", 110, &metadata),
        batch_json("illegal name", 49, &metadata),
        batch_json("valid", 49, &metadata),
    ];
    let mut providers = join_all((0..24).map(|_| node.connect())).await;
    let alone = providers[0].call("BatchInstanceRequest", &batches[0]).await;
    assert!(alone.is_err_and(|message| message.contains("more than 500000 values")));

    for batch in &batches {
        let calls = providers
            .iter_mut()
            .map(|provider| provider.call("BatchInstanceRequest", batch));
        assert!(join_all(calls).await.iter().all(Result::is_err));
    }
    eprintln!("{} MiB", node.assert_within_memory() >> 20);
}

#[tokio::test]
async fn full_registry_keeps_its_providers() {
    let node = SmallNode::start(MEMORY_MIB);
    let metadata = many_short_fields(0);
    let mut first = node.connect().await;
    node.fill(&mut first, Route::GrpcSingle, &metadata).await;

    // A provider reconnects before the node has noticed the end of its first connection.
    let mut second = node.connect().await;
    assert_eq!(
        node.write(&mut second, Route::GrpcSingle, "s0", &metadata).await,
        Ok(())
    );

    // The old connection keeps its record, so other metadata would need additional memory.
    let changed = node
        .write(&mut second, Route::GrpcSingle, "s0", &many_short_fields(1))
        .await;
    assert!(changed.is_err_and(|message| message.contains(FULL_MESSAGE)));
    assert_eq!(
        node.write(&mut first, Route::GrpcSingle, "s1", &many_short_fields(1))
            .await,
        Ok(())
    );

    let offline = [("enabled", "false"), ("metadata", &metadata)];
    assert_eq!(node.send("PUT", "instance", "s2", &offline).await, Ok(()));
}
