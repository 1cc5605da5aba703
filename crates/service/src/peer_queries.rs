//! Peer queries for operator views: which clients are connected to a node, which of them listen to a config or
//! subscribe to a service, and the load of the node.
//!
//! Most information for operators is the same on every node, but connections and their state are known only to their
//! own node. The node that receives the request therefore queries all other members concurrently, each over a separate
//! connection to its peer port ([`Call::Query`]). A member that does not respond within `PEER_QUERY_TIMEOUT` is
//! omitted, and the response says so if the API allows it.
//!
//! Queries and responses are the types below, encoded as JSON. Unknown fields are ignored and unknown queries are
//! rejected, so nodes of different versions are compatible.

mod read_relay;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft::Member;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::task::JoinHandle;

use domain::model::{Endpoint, NamespaceId, ServiceKey};
use engine::cluster::{Call, CallReply, Credentials, DialError, ExpectedPeer, PeerClient};
use engine::consensus::Handle;
use engine::discovery::Discovery;
use engine::shutdown::Shutdown;

/// Timeout for connecting to a member, and separately for its response. A query that the member forwards to its clients
/// has a shorter timeout (`grpc`).
const PEER_QUERY_TIMEOUT: Duration = Duration::from_secs(4);

/// Time within which a machine refuses a connection to a port on which no process listens.
const REFUSAL_TIMEOUT: Duration = Duration::from_millis(500);

/// How long a broadcast waits for members that are not connected. They are usually down.
const UNCONNECTED_WAIT: Duration = Duration::from_secs(1);

/// Queries a node for the listeners of a config that do not have permission to read these secrets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SecretListenerPermissionQuery {
    pub(super) namespace: String,
    pub(super) group: String,
    pub(super) data_id: String,
    pub(super) secrets: domain::model::SecretPins,
    /// Kind, format version and expression of a gray rule. Only the listeners that it matches are checked.
    pub(super) rule: Option<[String; 3]>,
    /// The ancestor that has the secrets, if the listeners are about to inherit its config.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) source: Option<String>,
}

/// A client's config read, as a lagging node sends it to a peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelayedConfigRead {
    /// ID of the namespace.
    pub namespace: String,
    /// Group of the config.
    pub group: String,
    /// Data ID of the config.
    pub data_id: String,
    /// The requested tag version.
    pub tag: Option<String>,
    /// Who sent the request.
    #[serde(flatten)]
    pub caller: RelayedCaller,
    /// The address that gray rules match against.
    pub client_ip: String,
    /// The tag that gray rules match against.
    pub client_tag: Option<String>,
    /// The labels that gray rules match against.
    pub labels: domain::config::ClientLabels,
}

/// The client of a lagging node, whose permissions the peer checks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelayedCaller {
    /// The client's token.
    pub token: Option<String>,
    /// The user that the lagging node has authenticated, and the version of the password that it knows. It counts only
    /// for a client that sends a password, or a token that has expired during its connection.
    pub user: Option<(String, (u64, u64))>,
    /// Whether the lagging node requires authentication. The settings of the peer can differ.
    pub requires_auth: bool,
    /// Remote address of the client's connection.
    pub address: std::net::IpAddr,
}

/// A query to a peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum PeerQuery {
    /// The load of the node. Returns a [`NodeLoad`](super::cluster::member_load::NodeLoad).
    Load {},
    /// The addresses among which a gray release by percent selects.
    GrayCandidates {
        namespace: String,
        group: String,
        data_id: String,
        name: String,
    },
    /// The subscribers of a service. Returns [`SubscriberList`](super::naming::subscribers::SubscriberList).
    Subscribers {
        /// ID of the namespace.
        namespace: String,
        /// Group of the service.
        group: String,
        /// Name of the service.
        service: String,
        /// Maximum number of subscribers to return, sorted by address. The total number is returned as well.
        first: usize,
    },
    /// The listeners of a config. Returns a map from addresses to MD5s.
    Listeners {
        /// ID of the namespace.
        namespace: String,
        /// Group of the config.
        group: String,
        /// Data ID of the config.
        data_id: String,
    },
    /// The listeners of a config, and which of them have the latest version. Returns a `DeliveryStatus`.
    Arrival {
        /// ID of the namespace.
        namespace: String,
        /// Group of the config.
        group: String,
        /// Data ID of the config.
        data_id: String,
        /// MD5s of the latest versions, by gray name. The stable version has an empty name.
        newest: BTreeMap<String, String>,
    },
    /// Resends the change notification to the outdated listeners of a config. Returns their number.
    NotifyLate {
        /// ID of the namespace.
        namespace: String,
        /// Group of the config.
        group: String,
        /// Data ID of the config.
        data_id: String,
    },
    /// Statistics of these services. Returns a list of `ServiceStats`.
    ServiceNotes(Vec<QueriedService>),
    /// The services and configs that these clients use. Returns a list of `ClientDependencies`.
    Links(DependencyQuery),
    /// The clients that would see a gray version of a config. Returns `GrayRuleMatches`.
    Reach {
        /// ID of the namespace.
        namespace: String,
        /// Group of the config.
        group: String,
        /// Data ID of the config.
        data_id: String,
        /// Kind of the gray rule.
        kind: String,
        /// Expression of the gray rule.
        expression: String,
    },
    /// The configs that the clients at an address listen to. Returns a list.
    Listened {
        /// IP address of the clients.
        ip: String,
    },
    /// The metrics that the clients at an address report. Returns a map.
    ClientMetrics(ClientMetricsRequest),
    /// Asks the node to keep this number of clients and to redirect the others to another node. Returns the number of
    /// redirected clients.
    KeepClients {
        /// Number of clients to keep.
        keep: usize,
        /// `ip:port` of the node to which the other clients are redirected. Without it, each client chooses a node.
        to: Option<String>,
    },
    /// Digests of the replicated state after these log entries. Returns `StateDigests`.
    Points {
        /// Indices of the Raft log entries.
        at: Vec<u64>,
    },
    /// Reads a config for a client of a lagging node. Returns a `RelayedConfig`.
    Config(RelayedConfigRead),
    /// Lists instances for an HTTP client of a lagging node. Returns the response body.
    InstanceList {
        service: QueriedService,
        clusters: String,
        healthy_only: bool,
        /// Whether the client gets no inherited instances.
        #[serde(default)]
        own_only: bool,
        caller: RelayedCaller,
    },
    /// The requests that would be rejected if authentication were enabled. Returns a list.
    Observed {},
    /// The writes of applications that an approval rule has rejected. Returns a list.
    UnapprovedWrites {},
    /// The clients that have sent the most requests. Returns a list.
    Busiest {},
    /// Successful and failed logins. Returns a list.
    Logins {},
    /// The last logins of these users. Returns a map from users to Unix times in milliseconds.
    LastLogins {
        /// Names of the users.
        users: Vec<String>,
    },
    /// External accounts that could not log in because another user has their name. Returns a list.
    Strangers {},
    /// The state of the member. Returns a [`MemberState`](super::cluster::members::MemberState).
    Member {},
    /// The client-facing addresses of the members. Returns a list.
    ClientAddresses {},
    /// The load history of the node. Returns a list of [`LoadSample`](super::cluster::load_history::LoadSample)s.
    Trends {
        /// If true, returns the history of the last day; otherwise, of the last hour.
        day: bool,
    },
    /// Health details of instances. Returns a list of [`HealthReport`](super::naming::health::HealthReport)s in the
    /// same order.
    Health {
        /// The instances to report on.
        instances: Vec<InstanceName>,
    },
    /// The subscriptions of a naming client. Returns a
    /// [`NamingClientReport`](super::naming::clients::NamingClientReport), or null if the client is not connected to
    /// the node.
    RegistryClient {
        /// ID of the client.
        id: String,
    },
    /// Dismisses the report that a service has lost all instances. Returns null.
    DismissLost(QueriedService),
    /// Removes the instances that the node keeps because their proxy has failed. Returns their number.
    DropKept {},
    /// The proxies that the node has seen fail within the last minute. Returns a list of IP addresses.
    FailedProxies {},
    /// Which of these closed connections may have been replaced by an open one. Returns a list of IDs.
    Reconnected(Vec<domain::naming::ClosedConnection>),
    /// The connections that closed around a given time. Returns a list.
    Departed {
        /// Approximate disconnect time, as Unix time in milliseconds.
        at_ms: i64,
        /// Selects the connections that had registered an instance of this service.
        service: Option<QueriedService>,
        /// If no service is given, selects the connections from this IP address that listened to configs.
        ip: String,
    },
    /// The node's delivery attempts for the webhook with this ID. Returns a list.
    Deliveries(String),
    /// Problems that only the node knows about. Returns a set of alerts, for webhooks.
    #[serde(rename = "troubles")]
    Alerts {},
    /// The running or latest import job of the node. Returns a `JobStatus`, or null.
    ImportJob {},
    /// Cancels the running import of the node. Returns whether there was one.
    CancelImport {},
    /// The fingerprints of the node's encryption keys for secrets.
    SecretKeys {},
    /// The listeners of a config that do not have permission to read its secrets.
    SecretListeners(SecretListenerPermissionQuery),
    /// The clients that are connected over gRPC. Returns a list.
    Clients {
        /// Substring that the client's address, application, version or ID must contain.
        part: String,
        /// Maximum number of clients to return.
        most: usize,
    },
}

/// Identifies a service in a peer query.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct QueriedService {
    /// ID of the namespace.
    namespace: String,
    /// Group of the service.
    group: String,
    /// Name of the service.
    service: String,
}

impl QueriedService {
    pub(super) fn from_key(service: &ServiceKey) -> QueriedService {
        QueriedService {
            namespace: service.namespace().to_owned(),
            group: service.group().to_owned(),
            service: service.name().to_owned(),
        }
    }

    pub(super) fn key(&self) -> ServiceKey {
        ServiceKey::new(&NamespaceId::new(&self.namespace), &self.group, &self.service)
    }
}

/// Identifies an instance in a peer query.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct InstanceName {
    namespace: String,
    group: String,
    service: String,
    ip: String,
    port: u16,
    cluster: String,
}

impl InstanceName {
    pub(super) fn from_key(service: &ServiceKey, endpoint: &Endpoint) -> InstanceName {
        InstanceName {
            namespace: service.namespace().to_owned(),
            group: service.group().to_owned(),
            service: service.name().to_owned(),
            ip: endpoint.ip.to_string(),
            port: endpoint.port,
            cluster: endpoint.cluster.to_string(),
        }
    }

    pub(super) fn key(&self) -> (ServiceKey, Endpoint) {
        let namespace = NamespaceId::new(&self.namespace);
        (
            ServiceKey::new(&namespace, &self.group, &self.service),
            Endpoint::new(&self.ip, self.port, &self.cluster),
        )
    }

    pub(super) fn size_bytes(&self) -> usize {
        let texts = [
            &self.namespace,
            &self.group,
            &self.service,
            &self.ip,
            &self.cluster,
        ];
        100 + texts.iter().map(|text| text.len()).sum::<usize>()
    }
}

/// Selects the clients whose dependencies are queried.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct DependencyQuery {
    /// Connection IDs.
    pub(super) connections: HashSet<String>,
    /// IP addresses; all clients at these addresses are selected.
    pub(super) addresses: HashSet<String>,
}

/// A request to clients to report their metrics.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientMetricsRequest {
    /// IP address of the clients to query: either the address that a client reports, or the remote address of its
    /// connection.
    pub ip: String,
    /// Keys of the queried config (`dataId+group+namespace`), in each form that a client may use. If empty, clients
    /// report only their general metrics.
    pub keys: Vec<String>,
}

/// Sends queries to the other members.
#[derive(Clone, Debug)]
pub struct PeerQuerier {
    consensus: Handle,
    /// Tracks which members this node is connected to.
    pub(super) discovery: Arc<Discovery>,
    /// Identity and token for calls to other nodes.
    pub(super) credentials: Credentials,
    pub(super) relay: Arc<read_relay::ReadRelay>,
    /// Cancels queries at shutdown.
    stopping: Shutdown,
}

impl PeerQuerier {
    /// Creates a querier for the members that `consensus` knows. `stopping` cancels pending queries.
    pub fn new(
        consensus: Handle,
        discovery: Arc<Discovery>,
        credentials: Credentials,
        stopping: Shutdown,
    ) -> PeerQuerier {
        PeerQuerier {
            relay: Arc::new(read_relay::ReadRelay::new(credentials.clone())),
            consensus,
            discovery,
            credentials,
            stopping,
        }
    }

    /// ID of this node.
    pub(super) fn own_id(&self) -> u64 {
        self.consensus.status().identity.id.0
    }

    /// IDs of this node and of the members that it is connected to.
    pub(super) fn connected_member_ids(&self) -> BTreeSet<u64> {
        self.discovery.reachable_members()
    }

    /// The members whose processes have ended. Unlike those that are only silent, they serve no clients.
    pub(super) async fn ended_members(&self) -> BTreeSet<u64> {
        let candidates = self.discovery.possibly_ended_members();
        let status = self.consensus.status();
        let mut ended = BTreeSet::new();
        for member in status.raft.configuration.members.values() {
            if !candidates.contains(&member.id.0) {
                continue;
            }
            let dialled = dial_member(&self.credentials, member, REFUSAL_TIMEOUT).await;
            if dialled.is_err_and(|error| error.is_refusal()) {
                ended.insert(member.id.0);
            }
        }
        ended
    }

    /// Queries every other member and returns the responses, sorted by ID; `None` for a member that did not respond.
    pub(super) async fn query<T>(&self, question: &PeerQuery) -> Vec<(Member, Option<T>)>
    where
        T: DeserializeOwned + Send + 'static,
    {
        self.query_selected(question, |_| true).await
    }

    pub(super) async fn query_one<T>(&self, node: u64, question: &PeerQuery) -> Option<T>
    where
        T: DeserializeOwned + Send + 'static,
    {
        let mut responses = self.query_selected(question, |member| member.id.0 == node).await;
        responses.pop().and_then(|(_, response)| response)
    }

    /// Like [`PeerQuerier::query_selected`], but blocks the calling thread.
    pub(super) fn query_blocking<T>(
        &self,
        question: &PeerQuery,
        are_asked: impl Fn(&Member) -> bool,
    ) -> Vec<(Member, Option<T>)>
    where
        T: DeserializeOwned + Send + 'static,
    {
        tokio::runtime::Handle::current().block_on(self.query_selected(question, are_asked))
    }

    pub(super) async fn query_selected<T>(
        &self,
        question: &PeerQuery,
        are_asked: impl Fn(&Member) -> bool,
    ) -> Vec<(Member, Option<T>)>
    where
        T: DeserializeOwned + Send + 'static,
    {
        let pending = self.send_query(question, &are_asked);
        let mut responses = Vec::with_capacity(pending.len());
        for (member, response) in pending {
            let response = response.await.ok().flatten();
            let read = response.and_then(|response| serde_json::from_slice(&response).ok());
            if read.is_none() {
                log_missing_response(&member);
            }
            responses.push((member, read));
        }
        responses
    }

    /// Starts a task for each selected member. This part is compiled once, and not for each type of response.
    fn send_query(
        &self,
        question: &PeerQuery,
        are_asked: &dyn Fn(&Member) -> bool,
    ) -> Vec<(Member, JoinHandle<Option<Bytes>>)> {
        let Some(question) = encode_json(question) else {
            return Vec::new();
        };
        let status = self.consensus.status();
        let members = status.raft.configuration.members.values();
        let others = members.filter(|member| member.id != status.identity.id && are_asked(member));
        others
            .map(|member| {
                let credentials = self.credentials.clone();
                let question = question.clone();
                let to = member.clone();
                let response = async move { query(credentials, &to, question).await };
                (member.clone(), self.stopping.spawn(response))
            })
            .collect()
    }

    /// Queries only the members that this node is connected to, because unreachable ones would delay the result.
    pub(super) async fn query_connected<T>(&self, question: &PeerQuery) -> Vec<T>
    where
        T: DeserializeOwned + Send + 'static,
    {
        let connected = self.connected_member_ids();
        let responses = self
            .query_selected(question, |member| connected.contains(&member.id.0))
            .await;
        responses
            .into_iter()
            .filter_map(|(_, response)| response)
            .collect()
    }

    /// The running or latest import job of each connected member.
    pub async fn query_import_jobs<Status>(&self) -> Vec<Option<Status>>
    where
        Status: DeserializeOwned + Send + 'static,
    {
        self.query_connected(&PeerQuery::ImportJob {}).await
    }

    /// Cancels the import jobs of the connected members.
    pub async fn cancel_import_jobs(&self) {
        let _were_running: Vec<bool> = self.query_connected(&PeerQuery::CancelImport {}).await;
    }

    /// Sends a query to every other member and ignores the responses. Members that are not connected are included,
    /// because a node serves clients before its links are up.
    pub(super) async fn broadcast(&self, question: &PeerQuery) {
        let connected = self.connected_member_ids();
        let is_connected = |member: &Member| connected.contains(&member.id.0);
        let to_connected = self.query_selected::<()>(question, is_connected);
        let to_others = self.query_selected::<()>(question, |member| !is_connected(member));
        let _responses = tokio::join!(to_connected, tokio::time::timeout(UNCONNECTED_WAIT, to_others));
    }
}

fn log_missing_response(member: &Member) {
    tracing::info!(
        node = member.id.0,
        address = member.address,
        "member did not respond to a peer query"
    );
}

/// Encodes a query or response as JSON. Never `None` in practice, since all these types can be serialized.
pub fn encode_json(value: &impl Serialize) -> Option<Bytes> {
    serde_json::to_vec(value).ok().map(Bytes::from)
}

async fn query(credentials: Credentials, member: &Member, question: Bytes) -> Option<Bytes> {
    match call_member(&credentials, member, &Call::Query(question), PEER_QUERY_TIMEOUT).await? {
        CallReply::Answer(response) => Some(response),
        // Treat any other reply as no response: the member probably runs an older version.
        _ => None,
    }
}

/// Calls a member over a new connection; `None` if it does not respond.
async fn call_member(
    credentials: &Credentials,
    member: &Member,
    call: &Call,
    within: Duration,
) -> Option<CallReply> {
    connect_to_member(credentials, member, within)
        .await?
        .call(call, within)
        .await
        .ok()
}

/// `None` if the member is unreachable, which the transport reports.
pub(super) async fn connect_to_member(
    credentials: &Credentials,
    member: &Member,
    within: Duration,
) -> Option<PeerClient> {
    dial_member(credentials, member, within).await.ok()
}

async fn dial_member(
    credentials: &Credentials,
    member: &Member,
    within: Duration,
) -> Result<PeerClient, DialError> {
    let target = ExpectedPeer {
        cluster_id: credentials.identity.cluster_id,
        node_id: Some(member.id),
        incarnation: Some(member.incarnation),
        ..ExpectedPeer::default()
    };
    PeerClient::connect(&member.address, credentials, target, within).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::member_load::NodeLoad;

    #[test]
    fn queries_round_trip_and_unknown_ones_are_rejected() {
        for question in [
            PeerQuery::Load {},
            PeerQuery::Subscribers {
                namespace: String::new(),
                group: "g".to_owned(),
                service: "s".to_owned(),
                first: 7,
            },
            PeerQuery::Listeners {
                namespace: "dev".to_owned(),
                group: "g".to_owned(),
                data_id: "d".to_owned(),
            },
            PeerQuery::Reach {
                namespace: "dev".to_owned(),
                group: "g".to_owned(),
                data_id: "d".to_owned(),
                kind: "tag".to_owned(),
                expression: "canary".to_owned(),
            },
            PeerQuery::Listened {
                ip: "10.0.0.1".to_owned(),
            },
            PeerQuery::KeepClients {
                keep: 1,
                to: Some("10.0.0.1:8848".to_owned()),
            },
            PeerQuery::Points { at: vec![64, 70] },
        ] {
            let bytes = encode_json(&question).expect("JSON");
            assert_eq!(serde_json::from_slice::<PeerQuery>(&bytes).ok(), Some(question));
        }
        assert!(serde_json::from_slice::<PeerQuery>(br#"{"future":{}}"#).is_err());
        let more = br#"{"address":"a:1","clients":2,"newer":true}"#;
        let load: NodeLoad = serde_json::from_slice(more).expect("what is known of it");
        assert_eq!((load.address.as_str(), load.clients), ("a:1", 2));
    }
}
