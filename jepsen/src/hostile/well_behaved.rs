//! Well-behaved clients, which check every response.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use harness::grpc::{CallError, SdkClient, grpc_address, parse_success};
use proto::nacos::config::{
    ConfigBatchListenRequest, ConfigChangeBatchListenResponse, ConfigChangeNotifyRequest,
    ConfigPublishRequest, ConfigPublishResponse, ConfigQueryRequest, ConfigQueryResponse, ListenContext,
};
use proto::nacos::{Message as _, Payload};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use crate::api::{Client, GROUP, md5_hex};
use crate::verdict::DurationSamples;

/// Timeout of requests in SDKs.
pub(super) const SDK_TIMEOUT: Duration = Duration::from_secs(3);
/// Delay between two request rounds of a well-behaved client.
pub(super) const ROUND_INTERVAL: Duration = Duration::from_millis(20);

/// Latencies and errors that a client observed.
#[derive(Debug, Default)]
pub(super) struct ClientResults {
    pub(super) baseline: DurationSamples,
    pub(super) under_attack: DurationSamples,
    pub(super) errors: Vec<String>,
}

/// Records the latencies and errors of all well-behaved clients of one type.
#[derive(Debug, Default)]
pub(super) struct ClientRecorder {
    results: Mutex<ClientResults>,
    pub(super) under_attack: AtomicBool,
    pub(super) stop: AtomicBool,
}

impl ClientRecorder {
    pub(super) fn results(&self) -> MutexGuard<'_, ClientResults> {
        self.results.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn is_running(&self) -> bool {
        !self.stop.load(Ordering::Relaxed)
    }

    pub(super) fn record_latency(&self, since: Instant) {
        let took = since.elapsed();
        let mut found = self.results();
        match self.under_attack.load(Ordering::Relaxed) {
            true => found.under_attack.add(took),
            false => found.baseline.add(took),
        }
    }

    pub(super) fn record_error(&self, what: String) {
        self.results().errors.push(what);
    }
}

/// Publishes over gRPC and reads the content back.
pub(super) async fn run_grpc_client(http: SocketAddr, key: String, diary: Arc<ClientRecorder>) {
    let mut version = 0_u64;
    while diary.is_running() {
        let mut sdk = match timeout(SDK_TIMEOUT, SdkClient::open(grpc_address(http), Arc::new(|_| {}))).await
        {
            Ok(Ok(sdk)) => sdk,
            other => {
                diary.record_error(format!("gRPC client {key} cannot connect: {other:?}"));
                sleep(SDK_TIMEOUT).await;
                continue;
            }
        };
        while diary.is_running() {
            version += 1;
            let content = format!("{key} {version}");
            let started = Instant::now();
            let wrote = timeout(SDK_TIMEOUT, publish(&mut sdk, &key, &content)).await;
            diary.record_latency(started);
            let started = Instant::now();
            let read = timeout(SDK_TIMEOUT, query(&mut sdk, &key)).await;
            diary.record_latency(started);
            match (wrote, read) {
                (Ok(Ok(())), Ok(Ok(read))) if read == content => {}
                (wrote, read) => {
                    diary.record_error(format!("gRPC client {key}: published {wrote:?}, read {read:?}"));
                    break;
                }
            }
            sleep(ROUND_INTERVAL).await;
        }
    }
}

/// Listens to a config that another client changes. Measures the time from before the publish until the push.
pub(super) async fn run_listener(http: SocketAddr, key: String, diary: Arc<ClientRecorder>) {
    let reported = Arc::new(Notify::new());
    let mut version = 0_u64;
    let mut last = String::new();
    while diary.is_running() {
        let (bell, expected) = (Arc::clone(&reported), key.clone());
        let on_push = Arc::new(move |push: &Payload| {
            let is_it = push
                .read::<ConfigChangeNotifyRequest<'_>>()
                .is_ok_and(|change| change.data_id == expected);
            if push.type_name() == ConfigChangeNotifyRequest::TYPE && is_it {
                bell.notify_one();
            }
        });
        let listener = timeout(SDK_TIMEOUT, SdkClient::open(grpc_address(http), on_push)).await;
        let writer = timeout(SDK_TIMEOUT, SdkClient::open(grpc_address(http), Arc::new(|_| {}))).await;
        let (Ok(Ok(mut listener)), Ok(Ok(mut writer))) = (listener, writer) else {
            diary.record_error(format!("listener of {key} cannot connect"));
            sleep(SDK_TIMEOUT).await;
            continue;
        };
        while diary.is_running() {
            version += 1;
            let next = format!("{key} {version}");
            let round = measure_one_push(&mut listener, &mut writer, &reported, &key, &last, &next, &diary);
            if let Err(error) = round.await {
                diary.record_error(format!("listener of {key}, version {version}: {error}"));
                last = next;
                break;
            }
            last = next;
            sleep(ROUND_INTERVAL).await;
        }
    }
}

async fn measure_one_push(
    listener: &mut SdkClient,
    writer: &mut SdkClient,
    reported: &Notify,
    key: &str,
    last: &str,
    next: &str,
    diary: &ClientRecorder,
) -> Result<(), String> {
    let late = |what: &str| format!("{what}: timed out after {} s", SDK_TIMEOUT.as_secs());
    let words = |error: CallError| error.to_string();
    listen(listener, key, last).await.map_err(words)?;
    // Discard any notification of an earlier change that arrived in the meantime.
    let _rung = timeout(Duration::from_millis(1), reported.notified()).await;
    let started = Instant::now();
    let wrote = timeout(SDK_TIMEOUT, publish(writer, key, next)).await;
    wrote.map_err(|_| late("publish"))?.map_err(words)?;
    timeout(SDK_TIMEOUT, reported.notified())
        .await
        .map_err(|_| late("notification"))?;
    diary.record_latency(started);
    let read = timeout(SDK_TIMEOUT, query(listener, key)).await;
    let read = read.map_err(|_| late("query"))?.map_err(words)?;
    match read == next {
        true => Ok(()),
        false => Err(format!("read {read:?} after the notification")),
    }
}

/// Publishes and reads over HTTP.
pub(super) async fn run_http_client(http: SocketAddr, key: String, diary: Arc<ClientRecorder>) {
    let mut client = Client::new(http, SDK_TIMEOUT);
    let mut version = 0_u64;
    while diary.is_running() {
        version += 1;
        let content = format!("{key} {version}");
        let started = Instant::now();
        let wrote = client.publish(&key, &content).await;
        diary.record_latency(started);
        let started = Instant::now();
        let read = client.get(&key, false).await;
        diary.record_latency(started);
        let right = matches!(&read, crate::api::Outcome::Done(Some(read)) if *read == content);
        if !wrote.is_success() || !right {
            diary.record_error(format!("HTTP client {key}: published {wrote:?}, read {read:?}"));
        }
        sleep(ROUND_INTERVAL).await;
    }
}

async fn publish(sdk: &mut SdkClient, key: &str, content: &str) -> Result<(), CallError> {
    let request = ConfigPublishRequest {
        data_id: key.into(),
        group: GROUP.into(),
        content: content.into(),
        ..ConfigPublishRequest::default()
    };
    let response = sdk.send_request(&request).await?;
    parse_success::<ConfigPublishResponse<'_>>(&response).map(drop)
}

async fn query(sdk: &mut SdkClient, key: &str) -> Result<String, CallError> {
    let request = ConfigQueryRequest {
        data_id: key.into(),
        group: GROUP.into(),
        ..ConfigQueryRequest::default()
    };
    let response = sdk.send_request(&request).await?;
    let response: ConfigQueryResponse<'_> = parse_success(&response)?;
    Ok(response.content.unwrap_or_default().into_owned())
}

async fn listen(sdk: &mut SdkClient, key: &str, has: &str) -> Result<(), CallError> {
    let md5 = if has.is_empty() {
        String::new()
    } else {
        md5_hex(has)
    };
    let request = ConfigBatchListenRequest {
        config_listen_contexts: vec![ListenContext {
            data_id: key.into(),
            group: GROUP.into(),
            md5: md5.into(),
            ..ListenContext::default()
        }],
        ..ConfigBatchListenRequest::default()
    };
    let response = sdk.send_request(&request).await?;
    parse_success::<ConfigChangeBatchListenResponse<'_>>(&response).map(drop)
}
