//! Attacks on the service registry, and a well-behaved client that must not be affected by them.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use harness::config_generator::SeededRng;
use harness::frames::encode_message;
use harness::grpc::{CallError, SdkClient, grpc_address, parse_success};
use proto::nacos::naming::{
    BatchInstanceRequest, Instance, InstanceRequest, InstanceResponse, QueryServiceResponse,
    ServiceQueryRequest,
};
use tokio::time::{Instant, sleep, timeout};

use super::attacks::AttackContext;
use super::well_behaved::{ClientRecorder, ROUND_INTERVAL, SDK_TIMEOUT};
use super::wire::RawConnection;

/// Number of instances in an oversized batch: ten times the server's limit, and nearly as many as fit into one message.
const OVERSIZED_BATCH_INSTANCES: usize = 100_000;
/// Number of services to which a connection subscribes before it is replaced.
const SUBSCRIPTIONS_PER_CONNECTION: u64 = 20_000;

impl AttackContext {
    /// Registers instances with metadata and names of all lengths.
    pub(super) async fn register_large_instances(&self, rng: &mut SeededRng) -> io::Result<()> {
        let mut raw = RawConnection::open_registered(self.from, self.to, true).await?;
        for _ in 0..20 {
            let long = "x".repeat(1 << rng.next_below(16));
            for body in [
                format!(
                    r#"{{"serviceName":"s","instance":{{"ip":"a","port":1,"metadata":{{"k":"{long}"}}}}}}"#
                ),
                format!(r#"{{"serviceName":"{long}","instance":{{"ip":"a","port":1}}}}"#),
                format!(
                    r#"{{"serviceName":"s","instance":{{"ip":"{long}","port":1,"clusterName":"{long}"}}}}"#
                ),
            ] {
                let body = body.replacen('{', r#"{"type":"registerInstance","#, 1);
                raw.send_request(&encode_message("InstanceRequest", body.as_bytes(), false), &[])
                    .await?;
                self.count_attempts(1);
            }
            sleep(Duration::from_millis(20)).await;
        }
        Ok(())
    }

    /// Repeatedly sends batches at and far above the instance limit. They exceed the HTTP/2 flow control windows, so
    /// this attack must respect flow control; otherwise the server would not read them.
    pub(super) async fn register_large_batches(&self) -> io::Result<()> {
        let opened = timeout(SDK_TIMEOUT, SdkClient::open(self.to, Arc::new(|_| {}))).await;
        let mut sdk = opened
            .map_err(|_| io::ErrorKind::TimedOut)?
            .map_err(io::Error::other)?;
        let batch = |name: &'static str, count: usize| BatchInstanceRequest {
            kind: "batchRegisterInstance".into(),
            service_name: name.into(),
            instances: (0..count).map(batch_instance).collect(),
            ..BatchInstanceRequest::default()
        };
        let (too_large, large) = (
            batch("too-large", OVERSIZED_BATCH_INSTANCES),
            batch("large", OVERSIZED_BATCH_INSTANCES / 50),
        );
        for _ in 0..5 {
            for request in [&too_large, &large] {
                // Ignore the response: this request only generates load.
                let _refused = timeout(SDK_TIMEOUT, sdk.send_request(request)).await;
                self.count_attempts(1);
            }
            sleep(Duration::from_millis(200)).await;
        }
        Ok(())
    }

    /// Subscribes to and queries a series of nonexistent services.
    pub(super) async fn subscribe(&self, rng: &mut SeededRng) -> io::Result<()> {
        let mut raw = RawConnection::open_registered(self.from, self.to, true).await?;
        let salt = rng.next_u64();
        for number in 0..SUBSCRIPTIONS_PER_CONNECTION {
            let body = format!(
                r#"{{"subscribe":true,"groupName":"flood","serviceName":"{salt:x}-{number}","clusters":"c{number}"}}"#
            );
            raw.send_request(
                &encode_message("SubscribeServiceRequest", body.as_bytes(), false),
                &[],
            )
            .await?;
            self.count_attempts(1);
            if number % 20 == 0 {
                sleep(Duration::from_millis(10)).await;
            }
            if !self.is_running() {
                break;
            }
        }
        Ok(())
    }

    /// Starts fuzzy watches with patterns that match everything, are malformed, or consist only of wildcards.
    pub(super) async fn watch_patterns(&self, rng: &mut SeededRng) -> io::Result<()> {
        let mut raw = RawConnection::open_registered(self.from, self.to, true).await?;
        let stars = "*a".repeat(500);
        for number in 0..400_u64 {
            let pattern = match rng.next_below(5) {
                0 => "public>>*>>*".to_owned(),
                1 => format!("public>>{stars}>>{stars}"),
                2 => format!("public>>g{number}*>>*{number}"),
                3 => "*".repeat(1 << rng.next_below(15)),
                _ => format!("{number}>>>>*>>"),
            };
            let keys = r#""public@@g@@s","#.repeat(rng.next_below(2_000));
            for name in ["NamingFuzzyWatchRequest", "ConfigFuzzyWatchRequest"] {
                let body = format!(
                    r#"{{"watchType":"WATCH","groupKeyPattern":"{pattern}","receivedServiceKeys":[{keys}"x"]}}"#
                );
                raw.send_request(&encode_message(name, body.as_bytes(), false), &[])
                    .await?;
                self.count_attempts(1);
            }
            sleep(Duration::from_millis(5)).await;
        }
        Ok(())
    }
}

/// Builds one instance for a batch registration.
fn batch_instance(number: usize) -> Instance<'static> {
    let (high, low) = (number / 60_000, number % 60_000);
    Instance {
        ip: format!("10.9.0.{high}").into(),
        port: i32::try_from(low).unwrap_or_default(),
        ..Instance::default()
    }
}

/// A well-behaved client: changes the metadata of its instance, and checks that instance lists reflect the change.
pub(super) async fn run_naming_client(http: SocketAddr, key: String, diary: Arc<ClientRecorder>) {
    let mut version = 0_u64;
    while diary.is_running() {
        let Ok(Ok(mut sdk)) =
            timeout(SDK_TIMEOUT, SdkClient::open(grpc_address(http), Arc::new(|_| {}))).await
        else {
            diary.record_error(format!("registry client {key} cannot connect"));
            sleep(SDK_TIMEOUT).await;
            continue;
        };
        while diary.is_running() {
            version += 1;
            let started = Instant::now();
            let wrote = timeout(SDK_TIMEOUT, register(&mut sdk, &key, version)).await;
            diary.record_latency(started);
            let started = Instant::now();
            let read = timeout(SDK_TIMEOUT, query_instance_version(&mut sdk, &key)).await;
            diary.record_latency(started);
            let expected = version.to_string();
            match (wrote, read) {
                (Ok(Ok(())), Ok(Ok(read))) if read == expected => {}
                (wrote, read) => {
                    diary.record_error(format!(
                        "registry client {key}: registered version {version}: {wrote:?}, read {read:?}"
                    ));
                    break;
                }
            }
            sleep(ROUND_INTERVAL).await;
        }
    }
}

async fn register(sdk: &mut SdkClient, key: &str, version: u64) -> Result<(), CallError> {
    let request = InstanceRequest {
        service_name: key.into(),
        kind: "registerInstance".into(),
        instance: Instance {
            ip: "10.8.0.1".into(),
            port: 80,
            metadata: [("v".into(), version.to_string().into())].into(),
            ..Instance::default()
        },
        ..InstanceRequest::default()
    };
    let response = sdk.send_request(&request).await?;
    parse_success::<InstanceResponse<'_>>(&response).map(drop)
}

/// Returns the version in the metadata of the service's only instance, or all versions if there are several instances.
async fn query_instance_version(sdk: &mut SdkClient, key: &str) -> Result<String, CallError> {
    let request = ServiceQueryRequest {
        service_name: key.into(),
        ..ServiceQueryRequest::default()
    };
    let response = sdk.send_request(&request).await?;
    let response: QueryServiceResponse<'_> = parse_success(&response)?;
    let hosts = response
        .service_info
        .map(|service| service.hosts)
        .unwrap_or_default();
    let versions = hosts.iter().filter_map(|host| host.metadata.get("v"));
    Ok(versions.map(ToString::to_string).collect::<Vec<_>>().join(","))
}
