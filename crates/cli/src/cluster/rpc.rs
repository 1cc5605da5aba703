//! Sends RPCs to members, and follows their redirects to the leader.

use std::sync::OnceLock;
use std::time::Duration;

use raft::{Member, NodeId};
use tokio::time::sleep;

use super::Failure;
use super::status_error::{StatusError, StatusErrorKind};
use engine::clock;
use engine::cluster::{
    Call, CallError, CallRejection, CallRejectionReason, CallReply, CallerKind, ClusterToken, Credentials,
    ExpectedPeer, Identity, PeerClient, StatusReport,
};
use engine::error::with_causes;

/// Timeout for name resolution, connecting and the handshake. A healthy node responds within milliseconds; the limit
/// allows for slow DNS servers and distant machines.
const DIAL_TIMEOUT: Duration = Duration::from_secs(2);

/// Timeout for a status query.
const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// Timeout for one attempt at a cluster change. The server itself waits for up to 10 s.
const CHANGE_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(12);

/// Overall timeout for finding a leader and retrying a change. Long enough for several elections.
pub(super) const OPERATION_TIMEOUT: Duration = Duration::from_secs(20);

/// Delay between retries.
pub(super) const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Client for cluster administration RPCs. Contains the cluster token and the seed addresses.
#[derive(Clone, Debug)]
pub(super) struct ClusterAdminClient {
    credentials: Credentials,
    /// Addresses of members from the command line or the settings, in the order in which they are tried.
    seed_addresses: Vec<String>,
    /// The cluster of the first node that responded. An outdated DNS record must not lead a change to another one.
    cluster: OnceLock<ExpectedPeer>,
}

/// The leader's response to a membership change or leadership transfer.
#[derive(Debug)]
pub(super) enum LeaderResponse {
    /// The change was applied.
    Done,
    /// The change was rejected permanently. `maybe_done` is set if an earlier attempt of this command got no response,
    /// in which case that attempt may have succeeded and caused the rejection.
    Rejected {
        rejection: CallRejection,
        maybe_done: bool,
    },
}

impl ClusterAdminClient {
    pub(super) fn new(token: ClusterToken, seed_addresses: Vec<String>) -> ClusterAdminClient {
        let credentials = Credentials::new(token, CallerKind::Operator, Identity::for_cli_command());
        ClusterAdminClient {
            credentials,
            seed_addresses,
            cluster: OnceLock::new(),
        }
    }

    fn any_member(&self) -> ExpectedPeer {
        self.cluster.get().copied().unwrap_or_default()
    }

    /// Sends an RPC to the node at `address`.
    async fn call(
        &self,
        address: &str,
        target: ExpectedPeer,
        call: &Call,
        within: Duration,
    ) -> Result<CallReply, CallError> {
        let mut client = PeerClient::connect(address, &self.credentials, target, DIAL_TIMEOUT).await?;
        self.cluster
            .get_or_init(|| ExpectedPeer::in_cluster(client.server_identity().identity.cluster_id));
        client.call(call, within).await
    }

    /// The status of the node at `address`.
    pub(super) async fn status(
        &self,
        address: &str,
        target: ExpectedPeer,
    ) -> Result<StatusReport, StatusError> {
        let (kind, details) = match self.call(address, target, &Call::Status, STATUS_TIMEOUT).await {
            Ok(CallReply::Status(report)) => return Ok(*report),
            Ok(CallReply::Refused(rejected)) => (StatusErrorKind::Busy, rejected.sentence),
            Ok(_) => (
                StatusErrorKind::Version,
                "unexpected status response; check that the CLI and server are compatible".to_owned(),
            ),
            Err(error) => return Err(StatusError::from(error)),
        };
        Err(StatusError { kind, details })
    }

    /// Returns the status from the first known address that responds.
    pub(super) async fn status_from_any_seed(&self) -> Result<StatusReport, Failure> {
        let mut obstacles = Vec::new();
        for address in &self.seed_addresses {
            match self.status(address, self.any_member()).await {
                Ok(report) => return Ok(report),
                Err(obstacle) => obstacles.push((address, obstacle)),
            }
        }
        // Prefer to report a rejection, which is more informative than a missing response.
        let rejection = obstacles.iter().find(|(_, reason)| reason.kind.is_rejection());
        Err(Failure::Failed(match rejection {
            Some((address, reason)) if reason.kind == StatusErrorKind::Token => format!(
                "the node at {address} rejected the cluster token; set RNACOS_CLUSTER_TOKEN to the node's token, or \
                 use its settings file with -e FILE. A node without a token accepts this command only on its \
                 own machine"
            ),
            Some((address, reason)) => {
                format!("the node at {address} is running but did not return its status: {reason}")
            }
            None => {
                let details: Vec<String> = obstacles.iter().map(|(_, reason)| reason.to_string()).collect();
                format!(
                    "no member is responding: {}. Specify a running member with --at HOST:PORT, using its gRPC port \
                     (HTTP port + 1000)",
                    details.join("; ")
                )
            }
        }))
    }

    /// Executes `call` on the leader, even across leader changes. All calls are idempotent, so this retries until it
    /// gets a response or [`OPERATION_TIMEOUT`] has elapsed.
    pub(super) async fn call_leader(&self, call: &Call) -> Result<LeaderResponse, Failure> {
        let deadline = clock::now() + OPERATION_TIMEOUT;
        let mut search = LeaderSearch::new(&self.seed_addresses);
        let mut maybe_done = false;
        loop {
            let address = search.next_address().await;
            match self
                .call(&address, self.any_member(), call, CHANGE_ATTEMPT_TIMEOUT)
                .await
            {
                Ok(CallReply::Done(_)) => return Ok(LeaderResponse::Done),
                Ok(CallReply::Refused(rejection)) => match &rejection.reason {
                    CallRejectionReason::NotLeader(Some(leader)) => search.follow_redirect(leader),
                    CallRejectionReason::NotLeader(None) => search.record_error(rejection.sentence),
                    CallRejectionReason::Unavailable => {
                        // The leader may not know whether the change was applied.
                        maybe_done = true;
                        search.record_error(rejection.sentence);
                    }
                    CallRejectionReason::Core(_)
                    | CallRejectionReason::NotAllowed
                    | CallRejectionReason::UnknownCall => {
                        return Ok(LeaderResponse::Rejected {
                            rejection,
                            maybe_done,
                        });
                    }
                },
                Ok(_) => search.record_error(format!("unexpected response from {address}")),
                Err(error) => {
                    maybe_done |= matches!(error, CallError::NoResponse { .. });
                    search.record_error(with_causes(&error));
                }
            }
            if clock::now() >= deadline {
                return Err(search.timeout_failure(maybe_done));
            }
            if search.hint.is_none() && !search.has_member_list {
                self.discover_members(&mut search).await;
            }
        }
    }

    /// Waits until the leader's status satisfies the predicate, and returns that status.
    pub(super) async fn wait_for_leader_status(
        &self,
        what: &str,
        is_it: impl Fn(&StatusReport) -> bool,
    ) -> Result<StatusReport, Failure> {
        let deadline = clock::now() + OPERATION_TIMEOUT;
        let mut search = LeaderSearch::new(&self.seed_addresses);
        loop {
            let address = search.next_address().await;
            match self.status(&address, self.any_member()).await {
                Ok(report) => {
                    search.add_members(&report);
                    match reported_leader(&report) {
                        Some(leader) if leader.id != report.identity.node_id => {
                            search.follow_redirect(leader)
                        }
                        Some(_) if is_it(&report) => return Ok(report),
                        Some(_) => search.retry_same_address(address).await,
                        None => search.record_error("no leader is known".to_owned()),
                    }
                }
                Err(obstacle) => search.record_error(obstacle.details),
            }
            if clock::now() >= deadline {
                return Err(Failure::Unknown(format!(
                    "{what} within {} s ({}); check `rnacos cluster status` and run the command again",
                    OPERATION_TIMEOUT.as_secs(),
                    search.last_error
                )));
            }
        }
    }

    /// Adds all members to the addresses to try, so that the leader can still be found if the first node fails.
    async fn discover_members(&self, search: &mut LeaderSearch) {
        for address in search.addresses.clone() {
            if let Ok(report) = self.status(&address, self.any_member()).await {
                search.add_members(&report);
                return;
            }
        }
    }
}

/// Selects the next node to call: the one reported to be the leader, otherwise all known members in turn.
struct LeaderSearch {
    /// Known addresses. Never empty.
    addresses: Vec<String>,
    /// Number of addresses that were tried so far in round-robin order.
    attempts: usize,
    /// Address reported to be the leader's. It is tried next, without a pause.
    hint: Option<String>,
    /// Number of consecutive redirects followed. Limited, because two nodes that report each other as the leader would
    /// cause a busy loop.
    redirects: usize,
    last_error: String,
    /// Whether the member list was read from a status response, and not only from the settings.
    has_member_list: bool,
}

const REDIRECTS_MAX: usize = 3;

impl LeaderSearch {
    fn new(servers: &[String]) -> LeaderSearch {
        LeaderSearch {
            addresses: servers.to_vec(),
            attempts: 0,
            hint: None,
            redirects: 0,
            last_error: "no node was contacted".to_owned(),
            has_member_list: false,
        }
    }

    /// Returns the next address to try. Sleeps first, unless this is the first attempt or a redirect to the
    /// leader.
    async fn next_address(&mut self) -> String {
        if let Some(hint) = self.hint.take()
            && self.redirects < REDIRECTS_MAX
        {
            self.redirects += 1;
            return hint;
        }
        self.redirects = 0;
        if self.attempts > 0 {
            sleep(RETRY_DELAY).await;
        }
        let place = self.attempts % self.addresses.len().max(1);
        self.attempts += 1;
        self.addresses.get(place).cloned().unwrap_or_default()
    }

    fn follow_redirect(&mut self, leader: &Member) {
        self.last_error = format!(
            "node {} at {} is reported to be the leader",
            leader.id, leader.address
        );
        self.hint = Some(leader.address.clone());
    }

    fn add_members(&mut self, report: &StatusReport) {
        self.has_member_list = true;
        for member in report.status.configuration.members.values() {
            if !self.addresses.contains(&member.address) {
                self.addresses.push(member.address.clone());
            }
        }
    }

    /// Pauses and then tries the same address again.
    async fn retry_same_address(&mut self, address: String) {
        self.last_error =
            "the leader is still processing the membership change or leadership transfer".to_owned();
        sleep(RETRY_DELAY).await;
        self.hint = Some(address);
        self.redirects = 0;
    }

    fn record_error(&mut self, obstacle: String) {
        self.last_error = obstacle;
    }

    fn timeout_failure(self, maybe_done: bool) -> Failure {
        let obstacle = self.last_error;
        let within = OPERATION_TIMEOUT.as_secs();
        if maybe_done {
            return Failure::Unknown(format!(
                "outcome unknown: no leader confirmed the operation within {within} s ({obstacle}). Check `rnacos \
                 cluster status`; it is safe to run the command again"
            ));
        }
        Failure::Failed(format!(
            "no leader found within {within} s at {} ({obstacle}); nothing was changed. Start enough members for a \
             quorum, or specify a running member with --at HOST:PORT, using its gRPC port (HTTP port + 1000)",
            self.addresses.join(", ")
        ))
    }
}

/// The leader according to this status.
pub(super) fn reported_leader(report: &StatusReport) -> Option<&Member> {
    let leader = report.status.leader?;
    report.status.configuration.members.get(&leader)
}

/// Returns an RPC target that matches only this member of this cluster.
pub(super) fn member_rpc_target(report: &StatusReport, id: NodeId) -> ExpectedPeer {
    let member = report.status.configuration.members.get(&id);
    ExpectedPeer {
        cluster_id: report.identity.cluster_id,
        node_id: Some(id),
        incarnation: member.map(|member| member.incarnation),
        ..ExpectedPeer::default()
    }
}
