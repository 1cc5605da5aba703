//! The clients of a naming run. Each has one instance and simulates the behaviour of SDKs and their users.
//!
//! The clients have only the information that an SDK has. After a failed request they try the next node. After a broken
//! connection, or a heartbeat that returns 20404, they re-register. Their requests and responses are recorded, and the
//! last ones determine which instances must exist at the end.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use harness::config_generator::SeededRng;
use harness::instances::Registration;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::grpc_client::GrpcClient;
use super::history::{
    ClientProtocol, EndReason, IndeterminateRequest, Micros, RecordedRequest, RegistrationEnd, RequestKind,
    SECOND, SharedRunRecord,
};
use crate::api::{Client, Outcome, Reply};

/// Number of services to which the instances belong.
pub const SERVICES: u32 = 4;

/// Request timeout. It is the same as in SDKs, and longer than a node's timeout for forwarding a request.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);

/// Interval between heartbeats or health checks. SDKs use 5 s; shorter intervals find more bugs.
const HEARTBEAT_INTERVAL_MS: (u64, u64) = (600, 1200);

/// Number of heartbeats after which a client chooses its next action.
const HEARTBEATS_PER_ACTION: (u64, u64) = (4, 14);

/// How long a client stays unregistered after it deregisters or crashes, in milliseconds.
const UNREGISTERED_DURATION_MS: (u64, u64) = (1000, 6000);

/// Pause before the next node is tried.
const FAILOVER_DELAY: Duration = Duration::from_millis(50);

/// Metadata key that identifies the registration to which a listed instance belongs.
pub const REGISTRATION_ID_KEY: &str = "keeper";

/// Client types, assigned round-robin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientKind {
    /// An HTTP client that uses the same node as long as it responds.
    Bound,
    /// An HTTP client that uses a different node for each request.
    Roaming,
    /// An HTTP client with a short heartbeat timeout that occasionally crashes, and changes node for each request.
    Crashing,
    /// A gRPC client that occasionally switches nodes, crashes or deregisters.
    Connected,
}

impl ClientKind {
    const ALL: [Self; 6] = [
        Self::Bound,
        Self::Connected,
        Self::Roaming,
        Self::Connected,
        Self::Crashing,
        Self::Connected,
    ];

    fn for_client(client: usize) -> Self {
        Self::ALL[client % Self::ALL.len()]
    }

    fn heartbeat_timeout(self) -> Duration {
        match self {
            Self::Crashing => Duration::from_secs(6),
            Self::Bound | Self::Roaming | Self::Connected => Duration::from_secs(30),
        }
    }
}

/// Data shared by all clients.
#[derive(Debug)]
pub struct SharedClientState {
    /// History of all requests and observed instance lists.
    pub log: Arc<SharedRunRecord>,
    /// HTTP addresses of the nodes, by index.
    pub addresses: Vec<SocketAddr>,
    /// Set at the end of the run. Each client must then register or deregister its instance for the last time.
    pub settle: AtomicBool,
    /// Number of clients that have completed their final registration or deregistration.
    pub settled: AtomicUsize,
}

impl SharedClientState {
    pub(super) fn is_run_ending(&self) -> bool {
        self.settle.load(Ordering::Relaxed)
    }

    pub(super) fn record_request(
        &self,
        node: usize,
        what: RequestKind,
        way: ClientProtocol,
        asked: Micros,
        wrong: Option<String>,
    ) {
        self.log.record_request(RecordedRequest {
            node,
            what,
            way,
            asked,
            answered: self.log.now(),
            wrong,
        });
    }

    pub(super) fn record_unknown_outcome(&self, instance: u32) {
        self.log.record_unknown_outcome(instance);
    }
}

/// The next action of a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ClientAction {
    Stay,
    Deregister,
    Die,
    Move,
}

impl ClientAction {
    pub(super) fn choose_random(rng: &mut SeededRng, habit: ClientKind) -> Self {
        match (habit, rng.next_below(10)) {
            (ClientKind::Connected, 0..=2) => Self::Move,
            (ClientKind::Connected, 3..=5) | (ClientKind::Bound | ClientKind::Roaming, 0..=4) => {
                Self::Deregister
            }
            (ClientKind::Connected, 6..=7) | (ClientKind::Crashing, 0..=5) => Self::Die,
            (ClientKind::Crashing, 6..=7) => Self::Deregister,
            _ => Self::Stay,
        }
    }
}

pub(super) fn random_duration(rng: &mut SeededRng, (from, to): (u64, u64)) -> Duration {
    Duration::from_millis(rng.next_in_range(from, to))
}

pub(super) fn heartbeat_interval(rng: &mut SeededRng) -> Duration {
    random_duration(rng, HEARTBEAT_INTERVAL_MS)
}

pub(super) fn random_heartbeat_count(rng: &mut SeededRng) -> u64 {
    rng.next_in_range(HEARTBEATS_PER_ACTION.0, HEARTBEATS_PER_ACTION.1)
}

/// Waits without a registered instance. When the run ends, half of the clients register immediately.
pub(super) async fn stay_unregistered(world: &SharedClientState, rng: &mut SeededRng) -> bool {
    let back = rng.chance(50);
    let end = tokio::time::Instant::now() + random_duration(rng, UNREGISTERED_DURATION_MS);
    while tokio::time::Instant::now() < end && !world.is_run_ending() {
        sleep(Duration::from_millis(50)).await;
    }
    back || !world.is_run_ending()
}

/// Counts this client as finished once it has completed its final registration or deregistration.
pub(super) fn mark_client_finished(world: &SharedClientState, counted: &mut bool) {
    if !std::mem::replace(counted, true) {
        world.settled.fetch_add(1, Ordering::Relaxed);
    }
}

/// Name of a service.
#[must_use]
pub fn service_name(number: u32) -> String {
    format!("jepsen.naming.{number}")
}

/// Starts `count` naming clients, which run until they are aborted.
#[must_use]
pub fn start(count: usize, seed: u64, world: &Arc<SharedClientState>) -> Vec<JoinHandle<()>> {
    (0..count)
        .map(|number| {
            let (world, habit) = (Arc::clone(world), ClientKind::for_client(number));
            let rng = SeededRng::new(seed ^ ((number as u64 + 1) << 40));
            let instance = u32::try_from(number).unwrap_or(0);
            if habit == ClientKind::Connected {
                tokio::spawn(GrpcClient::new(world, instance, rng).run())
            } else {
                tokio::spawn(HttpClient::new(world, instance, habit, rng).run())
            }
        })
        .collect()
}

/// A client that uses HTTP.
struct HttpClient {
    shared: Arc<SharedClientState>,
    instance: u32,
    kind: ClientKind,
    rng: SeededRng,
    /// One HTTP client per node.
    clients: Vec<Client>,
    /// Index of the node for the next request.
    at: usize,
    request: Vec<u8>,
}

/// Outcome of a request that was tried on each node in turn.
struct AttemptResult {
    node: usize,
    sent: Micros,
    body: String,
}

impl HttpClient {
    fn new(shared: Arc<SharedClientState>, instance: u32, kind: ClientKind, rng: SeededRng) -> Self {
        let clients = shared
            .addresses
            .iter()
            .map(|address| Client::new(*address, REQUEST_TIMEOUT))
            .collect();
        Self {
            at: instance as usize,
            shared,
            instance,
            kind,
            rng,
            clients,
            request: Vec::new(),
        }
    }

    async fn run(mut self) {
        let mut counted = false;
        'registered: loop {
            let keeper = self.register().await;
            let mut beats_left = random_heartbeat_count(&mut self.rng);
            loop {
                if self.shared.is_run_ending() {
                    mark_client_finished(&self.shared, &mut counted);
                }
                sleep(heartbeat_interval(&mut self.rng)).await;
                if !self.heartbeat(keeper).await {
                    continue 'registered;
                }
                beats_left = beats_left.saturating_sub(1);
                if beats_left > 0 || self.shared.is_run_ending() {
                    continue;
                }
                beats_left = random_heartbeat_count(&mut self.rng);
                match ClientAction::choose_random(&mut self.rng, self.kind) {
                    ClientAction::Stay | ClientAction::Move => continue,
                    ClientAction::Deregister => self.deregister(keeper).await,
                    ClientAction::Die => self.record_registration_end(
                        keeper,
                        EndReason::Died,
                        self.shared.log.now(),
                        None,
                        self.at,
                    ),
                }
                if !stay_unregistered(&self.shared, &mut self.rng).await {
                    mark_client_finished(&self.shared, &mut counted);
                    return;
                }
                continue 'registered;
            }
        }
    }

    async fn register(&mut self) -> u32 {
        let (service_number, expires) = (self.instance % SERVICES, self.kind.heartbeat_timeout());
        let node = self.choose_node();
        let expires_us = Micros::try_from(expires.as_micros()).unwrap_or(30 * SECOND);
        let keeper = self.shared.log.begin_registration(
            self.instance,
            service_number,
            ClientProtocol::Http,
            node,
            expires_us,
        );
        let metadata = match self.kind {
            ClientKind::Crashing => format!(
                "{{\"{REGISTRATION_ID_KEY}\":\"{keeper}\",\"preserved.heart.beat.interval\":\"1000\",\
                 \"preserved.heart.beat.timeout\":\"{}\",\"preserved.ip.delete.timeout\":\"{}\"}}",
                expires.as_millis() / 2,
                expires.as_millis()
            ),
            _ => format!("{{\"{REGISTRATION_ID_KEY}\":\"{keeper}\"}}"),
        };
        let tried = self
            .try_all_nodes(RequestKind::Register, &metadata, |body| body == "ok")
            .await;
        let answered = self.shared.log.now();
        self.shared.log.update_registration(keeper, |life| {
            life.acknowledged = Some(answered);
            life.node = tried.node;
        });
        keeper
    }

    /// Sends one heartbeat. Returns false if the servers do not know the instance.
    async fn heartbeat(&mut self, keeper: u32) -> bool {
        let right = |body: &str| {
            let code = harness::instances::heartbeat_response_code(body.as_bytes());
            code == Some(10200) || code == Some(20404)
        };
        let tried = self.try_all_nodes(RequestKind::Beat, "", right).await;
        if harness::instances::heartbeat_response_code(tried.body.as_bytes()) == Some(10200) {
            let answered = self.shared.log.now();
            self.shared.log.update_registration(keeper, |life| {
                life.kept.push(tried.sent);
                life.answered = Some(answered);
            });
            return true;
        }
        self.record_registration_end(keeper, EndReason::Forgotten, tried.sent, None, tried.node);
        false
    }

    async fn deregister(&mut self, keeper: u32) {
        let asked = self.shared.log.now();
        // Record the deregistration before sending it: from then on, no node is required to list the instance.
        self.record_registration_end(keeper, EndReason::Deregistered, asked, None, self.at);
        let tried = self
            .try_all_nodes(RequestKind::Deregister, "", |body| body == "ok")
            .await;
        let acknowledged = Some(self.shared.log.now());
        self.record_registration_end(keeper, EndReason::Deregistered, asked, acknowledged, tried.node);
    }

    fn record_registration_end(
        &self,
        keeper: u32,
        how: EndReason,
        asked: Micros,
        acknowledged: Option<Micros>,
        node: usize,
    ) {
        self.shared.log.update_registration(keeper, |life| {
            life.end = Some(RegistrationEnd {
                how,
                asked,
                acknowledged,
                node,
            });
        });
    }

    /// Returns the index of the node for a request: the same as before, or a different one each time.
    fn choose_node(&mut self) -> usize {
        if self.kind != ClientKind::Bound {
            self.at = self.rng.next_below(self.clients.len());
        }
        self.at % self.clients.len()
    }

    /// Tries the request on each node until one responds as expected.
    async fn try_all_nodes(
        &mut self,
        what: RequestKind,
        metadata: &str,
        is_right: impl Fn(&str) -> bool,
    ) -> AttemptResult {
        let mut node = self.choose_node();
        loop {
            let sent = self.shared.log.now();
            let connections = self.clients[node].connection_count();
            let outcome = self.send(node, what, metadata).await;
            // An idle connection may have been closed in the meantime. HTTP libraries then retry on a new one.
            let was_idle = self.clients[node].connection_count() == connections
                && matches!(outcome, Outcome::Unknown(_))
                && self.shared.log.now() - sent < SECOND;
            let (tried, wrong, in_doubt) = match outcome {
                Outcome::Done(Reply { status: 200, body }) if is_right(&body) => (Some(body), None, false),
                Outcome::Done(Reply { status, body }) => {
                    (None, Some(format!("{status} {body}")), status != 503)
                }
                Outcome::Refused(reason) => (None, Some(reason), false),
                Outcome::Unknown(reason) => (None, Some(reason), true),
            };
            if in_doubt {
                self.shared.record_unknown_outcome(self.instance);
            }
            if was_idle {
                continue;
            }
            self.shared
                .record_request(node, what, ClientProtocol::Http, sent, wrong);
            if let Some(body) = tried {
                return AttemptResult { node, sent, body };
            }
            sleep(FAILOVER_DELAY).await;
            // Like an SDK, fail over to the next node and keep using it.
            node = (node + 1) % self.clients.len();
            self.at = node;
        }
    }

    async fn send(&mut self, node: usize, what: RequestKind, metadata: &str) -> Outcome<Reply> {
        let name = service_name(self.instance % SERVICES);
        let registration = Registration {
            service: &name,
            instance: self.instance,
            metadata,
        };
        let authority = self.shared.addresses[node].to_string();
        match what {
            RequestKind::Register => registration.register(&mut self.request, &authority),
            RequestKind::Deregister => registration.deregister(&mut self.request, &authority),
            RequestKind::Beat | RequestKind::List => registration.heartbeat(&mut self.request, &authority),
        }
        self.clients[node].send(&self.request).await
    }
}

/// Returns true if a request for the instance may still be applied at this time.
#[must_use]
pub fn has_indeterminate_request(doubts: &[IndeterminateRequest], instance: u32, since: Micros) -> bool {
    doubts
        .iter()
        .any(|doubt| doubt.instance == instance && doubt.at >= since)
}
