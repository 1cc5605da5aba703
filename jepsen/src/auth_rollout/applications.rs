//! Simulated applications. Each keeps an instance registered, which must appear in every instance list. Some use HTTP,
//! some use gRPC, and one registers over gRPC and then stays idle.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;

use harness::grpc::{SdkClient, grpc_address, ignore_pushes};
use harness::http::encode_form;
use harness::instances::{
    GROUP, INSTANCE_PATH, InstanceList, PORT, REGISTER_REQUEST_TYPE, Registration, heartbeat_response_code,
    instance_ip,
};
use proto::nacos::config::ConfigPublishRequest;
use proto::nacos::naming::SubscribeServiceRequest;
use proto::nacos::remote::{Ack, HealthCheckRequest};
use proto::nacos::{Message, SUCCESS, request_frame};
use serde_json::Value;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use crate::api::{Client, Outcome, Reply};
use crate::node::POLL_INTERVAL;
use crate::upgrade::RETRY_WINDOW;
use crate::verdict::{DurationSamples, Report};

const SERVICE: &str = "logins";
/// Number of applications of each type. HTTP applications are numbered first, then gRPC applications, then the idle
/// one.
const HTTP_APPLICATIONS: u32 = 3;
const GRPC_APPLICATIONS: u32 = 3;
const TOTAL_APPLICATIONS: u32 = HTTP_APPLICATIONS + GRPC_APPLICATIONS + 1;
/// Pause between two requests of an application.
const REQUEST_INTERVAL: Duration = Duration::from_millis(200);
/// How long the old and new connections of a restarted application overlap. The new process takes ownership of the
/// instance during this time.
const CONNECTION_OVERLAP: Duration = Duration::from_millis(500);
/// Timeout of a gRPC call.
const GRPC_CALL_TIMEOUT: Duration = Duration::from_secs(2);

/// Access token that the applications send.
#[derive(Debug, Clone)]
pub(super) struct AccessToken(pub(super) String);

/// Data shared by all applications.
struct SharedApplicationState {
    addresses: Vec<SocketAddr>,
    timeout_multiplier: u32,
    stop: AtomicBool,
    /// True once all instances are registered. From then on, every instance list must be complete.
    all_registered: AtomicBool,
    login: RwLock<Option<AccessToken>>,
    errors: Mutex<Vec<String>>,
    latencies: Mutex<DurationSamples>,
}

impl SharedApplicationState {
    fn is_stopping(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    fn token(&self) -> String {
        let login = self.login.read().unwrap_or_else(PoisonError::into_inner);
        login.as_ref().map(|login| login.0.clone()).unwrap_or_default()
    }

    fn record_error(&self, what: String) {
        self.errors
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(what);
    }
}

/// Local address of an application that uses gRPC.
fn application_address(application: u32) -> IpAddr {
    IpAddr::V4(Ipv4Addr::from_bits(
        Ipv4Addr::new(127, 0, 67, 0).to_bits() + application,
    ))
}

fn application_user_agent(application: u32) -> String {
    format!("application-{application}")
}

/// Maps an entry in the server's list of unauthenticated clients to its application. HTTP applications are identified
/// by name, gRPC applications by address.
pub(super) fn application_identifier(row: &Value) -> String {
    let text = |name: &str| row[name].as_str().unwrap_or_default().to_owned();
    if text("request").starts_with("gRPC") {
        text("address")
    } else {
        text("client")
    }
}

/// The running applications.
pub(super) struct Applications {
    shared: Arc<SharedApplicationState>,
    tasks: Vec<JoinHandle<()>>,
}

impl Applications {
    pub(super) fn start(addresses: &[SocketAddr], timeout_multiplier: u32) -> Applications {
        let shared = Arc::new(SharedApplicationState {
            addresses: addresses.to_vec(),
            timeout_multiplier,
            stop: AtomicBool::default(),
            all_registered: AtomicBool::default(),
            login: RwLock::default(),
            errors: Mutex::default(),
            latencies: Mutex::default(),
        });
        let tasks = (0..TOTAL_APPLICATIONS).map(|number| {
            let shared = Arc::clone(&shared);
            if number < HTTP_APPLICATIONS {
                tokio::spawn(HttpApplication::new(shared, number).run())
            } else {
                tokio::spawn(GrpcApplication { shared, number }.run())
            }
        });
        Applications {
            tasks: tasks.collect(),
            shared,
        }
    }

    /// Waits until every node lists every application. From then on each instance list must be complete.
    pub(super) async fn wait_until_listed(&self, timeout: Duration) -> anyhow::Result<()> {
        let deadline = Instant::now() + timeout;
        for address in &self.shared.addresses {
            let mut client = Client::new(*address, timeout);
            loop {
                let list = client.call("GET", &instance_list_path("")).await;
                if matches!(&list, Outcome::Done(reply) if missing_instances(&reply.body).is_empty()) {
                    break;
                }
                anyhow::ensure!(
                    Instant::now() < deadline,
                    "not all instances are listed: {list:?}"
                );
                sleep(POLL_INTERVAL).await;
            }
        }
        self.shared.all_registered.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Returns the entries that the server's list of unauthenticated clients should have for the applications.
    pub(super) fn expected_unauthenticated(&self) -> BTreeSet<String> {
        let http = (0..HTTP_APPLICATIONS).map(application_user_agent);
        http.chain(
            (HTTP_APPLICATIONS..TOTAL_APPLICATIONS).map(|number| application_address(number).to_string()),
        )
        .collect()
    }

    /// Gives all applications credentials. The gRPC applications are restarted with them.
    pub(super) async fn log_in(&self, login: AccessToken) {
        *self.shared.login.write().unwrap_or_else(PoisonError::into_inner) = Some(login);
        // Wait until each application has picked up the credentials, reconnected, and closed its old connection.
        sleep((REQUEST_INTERVAL + CONNECTION_OVERLAP) * 3 * self.shared.timeout_multiplier).await;
    }

    pub(super) async fn stop(self, report: &mut Report) {
        self.shared.stop.store(true, Ordering::Relaxed);
        for task in self.tasks {
            if let Err(error) = task.await {
                report.mark_incomplete(format!("an application failed: {error}"));
            }
        }
        let take = |wrong: &Mutex<Vec<String>>| {
            std::mem::take(&mut *wrong.lock().unwrap_or_else(PoisonError::into_inner))
        };
        take(&self.shared.errors)
            .into_iter()
            .for_each(|what| report.add_violation(what));
        let responses = self
            .shared
            .latencies
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        report.add_measurement("request latency, including retries", &*responses);
        report.mark_incomplete_unless(responses.count() > 100, || {
            "too few requests received a response".to_owned()
        });
    }
}

fn instance_list_path(token: &str) -> String {
    let query = encode_form(&[
        ("serviceName", SERVICE),
        ("groupName", GROUP),
        ("accessToken", token),
    ]);
    format!("{INSTANCE_PATH}/list?{query}")
}

/// Returns the applications whose instances are missing from an instance list.
fn missing_instances(body: &str) -> Vec<u32> {
    let listed = InstanceList::parse(body.as_bytes()).map(|listed| listed.instance_ids());
    let listed = listed.unwrap_or_default();
    (0..TOTAL_APPLICATIONS)
        .filter(|number| !listed.contains(number))
        .collect()
}

/// An HTTP application. Repeatedly sends a heartbeat for its instance, writes a config, reads it back, and checks the
/// instance list.
struct HttpApplication {
    shared: Arc<SharedApplicationState>,
    number: u32,
    clients: Vec<Client>,
}

impl HttpApplication {
    fn new(shared: Arc<SharedApplicationState>, number: u32) -> HttpApplication {
        let timeout = RETRY_WINDOW * shared.timeout_multiplier;
        let clients = shared
            .addresses
            .iter()
            .map(|address| Client::new(*address, timeout));
        HttpApplication {
            number,
            clients: clients.collect(),
            shared,
        }
    }

    async fn run(mut self) {
        let config = format!("logins.{}", self.number);
        let (ip, port) = (instance_ip(self.number).to_string(), PORT.to_string());
        let instance = [
            ("serviceName", SERVICE),
            ("groupName", GROUP),
            ("ip", &ip),
            ("port", &port),
        ];
        for change in 0_u64.. {
            if self.shared.is_stopping() {
                return;
            }
            let content = change.to_string();
            let key = [("dataId", config.as_str()), ("group", "logins")];
            let written = [key[0], key[1], ("content", &content)];
            self.request("POST", harness::load::CONFIGS_PATH, &written).await;
            let read = self.request("GET", harness::load::CONFIGS_PATH, &key).await;
            // A follower may lag behind the node that acknowledged the write, but must never return content that was
            // not written.
            let is_content = |text: &str| text.parse::<u64>().is_ok_and(|read| read <= change);
            if read.as_deref().is_some_and(|text| !is_content(text)) {
                self.shared
                    .record_error(format!("{config}: wrote {content}, but read {read:?}"));
            }
            let beat = format!("{INSTANCE_PATH}/beat");
            let beat = self.request("PUT", &beat, &instance).await;
            if beat.is_some_and(|response| heartbeat_response_code(response.as_bytes()) != Some(10_200)) {
                self.request("POST", INSTANCE_PATH, &instance).await;
            }
            self.check_instance_list().await;
            sleep(REQUEST_INTERVAL).await;
        }
    }

    async fn check_instance_list(&mut self) {
        let must_be_whole = self.shared.all_registered.load(Ordering::Relaxed);
        let service = [("serviceName", SERVICE), ("groupName", GROUP)];
        let Some(list) = self
            .request("GET", &format!("{INSTANCE_PATH}/list"), &service)
            .await
        else {
            return;
        };
        let missing = missing_instances(&list);
        if must_be_whole && !missing.is_empty() {
            self.shared
                .record_error(format!("instances {missing:?} are missing from a list"));
        }
    }

    /// Tries each node until one responds. Returns `None` if none responded in time, or if the request was rejected.
    /// Both are reported as errors.
    async fn request(&mut self, method: &str, path: &str, pairs: &[(&str, &str)]) -> Option<String> {
        let token = self.shared.token();
        let mut pairs = pairs.to_vec();
        pairs.push(("accessToken", &token));
        let request = format!(
            "{method} {path}?{} HTTP/1.1\r\nHost: node\r\nUser-Agent: {}\r\nContent-Length: 0\r\n\r\n",
            encode_form(&pairs),
            application_user_agent(self.number)
        );
        let (started, mut last) = (Instant::now(), String::new());
        while started.elapsed() < RETRY_WINDOW * self.shared.timeout_multiplier {
            match self.clients[0].send(request.as_bytes()).await {
                Outcome::Done(Reply { status: 200, body }) => {
                    let mut responses = self
                        .shared
                        .latencies
                        .lock()
                        .unwrap_or_else(PoisonError::into_inner);
                    responses.add(started.elapsed());
                    return Some(body);
                }
                Outcome::Done(Reply {
                    status: status @ (401 | 403),
                    body,
                }) => {
                    self.shared
                        .record_error(format!("{method} {path} was rejected: {status} {body}"));
                    return None;
                }
                other => last = format!("{other:?}"),
            }
            self.clients.rotate_left(1);
            sleep(POLL_INTERVAL).await;
        }
        self.shared
            .record_error(format!("{method} {path} failed after retries: {last}"));
        None
    }
}

/// A gRPC application. Registers, subscribes and keeps its connection open. If the connection breaks, it fails over to
/// the next node.
struct GrpcApplication {
    shared: Arc<SharedApplicationState>,
    number: u32,
}

/// The reason that a call failed.
enum CallError {
    /// The connection is broken; a new one is needed.
    Broken,
    /// The request was rejected, with or without credentials.
    Refused(String),
}

impl GrpcApplication {
    async fn run(self) {
        let mut node = self.number as usize;
        let mut former: Option<SdkClient> = None;
        while !self.shared.is_stopping() {
            node = (node + 1) % self.shared.addresses.len();
            let token = self.shared.token();
            let Some(mut sdk) = self.connect(self.shared.addresses[node], &token).await else {
                sleep(POLL_INTERVAL).await;
                continue;
            };
            if let Some(old) = former.take() {
                sleep(CONNECTION_OVERLAP).await;
                drop(old);
            }
            if self.keep_alive(&mut sdk, &token).await {
                former = Some(sdk);
            }
        }
    }

    async fn connect(&self, address: SocketAddr, token: &str) -> Option<SdkClient> {
        let opened = SdkClient::open_from_address(
            application_address(self.number),
            grpc_address(address),
            ignore_pushes(),
        );
        let mut sdk = timeout(GRPC_CALL_TIMEOUT, opened).await.ok()?.ok()?;
        let registration = Registration {
            service: SERVICE,
            instance: self.number,
            metadata: "",
        };
        let subscribe = SubscribeServiceRequest {
            service_name: SERVICE.into(),
            group_name: GROUP.into(),
            subscribe: true,
            ..SubscribeServiceRequest::default()
        };
        let registered = request(
            &mut sdk,
            &registration.grpc_request(REGISTER_REQUEST_TYPE, &[]),
            token,
        )
        .await;
        self.record_result(&registered);
        let subscribed = request(&mut sdk, &subscribe, token).await;
        self.record_result(&subscribed);
        (registered.is_ok() && subscribed.is_ok()).then_some(sdk)
    }

    /// Runs until the connection breaks or the credentials change. Returns true if the credentials have changed.
    async fn keep_alive(&self, sdk: &mut SdkClient, token: &str) -> bool {
        let config = format!("logins.{}", self.number);
        while !self.shared.is_stopping() {
            if self.shared.token() != token {
                return true;
            }
            let is_idle = self.number == TOTAL_APPLICATIONS - 1;
            let response = if is_idle {
                request(sdk, &HealthCheckRequest::default(), "").await
            } else {
                let publish = ConfigPublishRequest {
                    data_id: config.as_str().into(),
                    group: "logins".into(),
                    content: "1".into(),
                    ..ConfigPublishRequest::default()
                };
                request(sdk, &publish, token).await
            };
            self.record_result(&response);
            if matches!(response, Err(CallError::Broken)) {
                return false;
            }
            sleep(REQUEST_INTERVAL).await;
        }
        false
    }

    fn record_result(&self, response: &Result<(), CallError>) {
        if let Err(CallError::Refused(reason)) = response {
            self.shared
                .record_error(format!("application {} was rejected: {reason}", self.number));
        }
    }
}

/// Sends one request. If the response asks for a retry, the connection counts as broken, since SDKs then fail over to
/// the next node.
async fn request<M: Message>(sdk: &mut SdkClient, message: &M, token: &str) -> Result<(), CallError> {
    let frame = request_frame(message, &[("accessToken", token)], "");
    let response = timeout(GRPC_CALL_TIMEOUT, sdk.call(frame)).await;
    let Ok(Ok(response)) = response else {
        return Err(CallError::Broken);
    };
    let ack: Ack<'_> = response.read().map_err(|_| CallError::Broken)?;
    match ack.error_code {
        _ if ack.result_code == SUCCESS => Ok(()),
        403 => Err(CallError::Refused(ack.message.unwrap_or_default().into_owned())),
        _ => Err(CallError::Broken),
    }
}
