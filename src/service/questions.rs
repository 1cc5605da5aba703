//! Questions between nodes for operators: which clients are connected to a node, which of them listen to a config or
//! subscribe to a service, and how busy the node is.
//!
//! Most information for operators is the same on every node. Connections, and what belongs to them, are known only to
//! their own node. The node that receives the request therefore asks all other members at the same time, each over a
//! separate connection to its peer port ([`Call::Ask`]). A member that does not answer within `WITHIN` is left out, and
//! the answer says so if the API allows it.
//!
//! Questions and answers are the types below as JSON. Unknown fields are ignored and unknown questions are refused, so
//! nodes of different versions can talk to each other.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft::Member;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use domain::model::{Endpoint, NamespaceId, ServiceKey};
use engine::cluster::{Call, CallReply, Credentials, PeerClient, Target};
use engine::consensus::Handle;
use engine::discovery::Discovery;
use engine::shutdown::Shutdown;

/// Time limit for connecting to a member, and again for its answer. A question that the member passes on to its clients
/// has a shorter limit (`grpc`).
const WITHIN: Duration = Duration::from_secs(4);

/// A question to another node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Question {
    /// How busy is the node? The answer is a [`Load`](super::cluster::nodes::Load).
    Load {},
    /// Which clients subscribe to a service? The answer is [`Watchers`](super::naming::subscribers::Watchers).
    Subscribers {
        /// Id of the namespace.
        namespace: String,
        /// Group of the service.
        group: String,
        /// Name of the service.
        service: String,
        /// Maximum number of subscribers to return, sorted by address. The total number is returned as well.
        first: usize,
    },
    /// Which clients listen to a config? The answer is a map from addresses to MD5s.
    Listeners {
        /// Id of the namespace.
        namespace: String,
        /// Group of the config.
        group: String,
        /// Data id of the config.
        data_id: String,
    },
    /// Which clients listen to a config, and which of them have the newest version? The answer is an `Arrival`.
    Arrival {
        /// Id of the namespace.
        namespace: String,
        /// Group of the config.
        group: String,
        /// Data id of the config.
        data_id: String,
        /// MD5s of the newest versions, by the name of the variant; empty for the formal version.
        newest: BTreeMap<String, String>,
    },
    /// Notifies the clients that listen to a config and do not have the newest version once more. The answer is their
    /// number.
    NotifyLate {
        /// Id of the namespace.
        namespace: String,
        /// Group of the config.
        group: String,
        /// Data id of the config.
        data_id: String,
    },
    /// What do lists say about these services? The answer is a list of [`Note`](super::naming::notes::Note)s.
    ServiceNotes(Vec<NamedService>),
    /// What do these clients subscribe and listen to? The answer is [`Links`](super::neighbours::Links).
    Links(LinksWanted),
    /// Which clients would see a variant of a config? The answer is a `Reach`.
    Reach {
        /// Id of the namespace.
        namespace: String,
        /// Group of the config.
        group: String,
        /// Data id of the config.
        data_id: String,
        /// Kind of the rule.
        kind: String,
        /// The rule.
        expression: String,
    },
    /// Which configs do clients with an address listen to? The answer is a list.
    Listened {
        /// The address.
        ip: String,
    },
    /// Which metrics do the clients with an address report? The answer is a map.
    ClientMetrics(Metered),
    /// Asks the node to keep this number of clients and to send the others to another node. The answer is the number of
    /// clients sent away.
    KeepClients {
        /// Number of clients to keep.
        keep: usize,
        /// `ip:port` of the node for the others. Without it, each client chooses a node.
        to: Option<String>,
    },
    /// Digests of the state after these log entries. The answer is [`Points`](super::cluster::agreement::Points).
    Points {
        /// Indices of the entries.
        at: Vec<u64>,
    },
    /// Which requests would be rejected if logins were required? The answer is a list.
    Observed {},
    /// Which clients have sent the most requests? The answer is a list.
    Busiest {},
    /// Which logins were there, successful or not? The answer is a list.
    Logins {},
    /// When have these users last logged in? The answer is a map from users to times, ms since 1970.
    LastLogins {
        /// Names of the users.
        users: Vec<String>,
    },
    /// Which accounts of the company could not log in, because another user has their name? The answer is a list.
    Strangers {},
    /// What is the state of the member? The answer is a [`MemberState`](super::cluster::members::MemberState).
    Member {},
    /// At which addresses do clients reach the members? The answer is a list.
    ClientAddresses {},
    /// How busy was the node? The answer is a list of [`Point`](super::cluster::trends::Point)s.
    Trends {
        /// If true, the last day, otherwise the last hour.
        day: bool,
    },
    /// What does the node know about the health of instances? The answer is a list of
    /// [`HealthReport`](super::naming::health::HealthReport)s in the same order.
    Health {
        /// The instances.
        instances: Vec<InstanceName>,
    },
    /// What does a client of the registry subscribe to? The answer is a
    /// [`ClientOfNode`](super::naming::clients::ClientOfNode), or null if it is not a client of this node.
    RegistryClient {
        /// Id of the client.
        id: String,
    },
    /// Notes that logins to the console have ended: each with its number, and the time at which its last token expires,
    /// seconds since the epoch. The answer is null.
    EndLogins {
        /// The logins.
        logins: Vec<(u64, u64)>,
    },
    /// Which logins to the console have ended? The answer is a list as in [`Question::EndLogins`].
    EndedLogins {},
    /// Removes a service from the list of lost ones. The answer is null.
    DismissLost(NamedService),
    /// Removes the instances that the node keeps because their proxy has failed. The answer is their number.
    DropKept {},
    /// Which connections have ended around a time? The answer is a list.
    Departed {
        /// The time, ms since 1970.
        at_ms: i64,
        /// Those that had registered an instance of this service.
        service: Option<NamedService>,
        /// Without a service: those with this address that listened to configs.
        ip: String,
    },
    /// Which messages has the node sent to the webhook with this id? The answer is a list.
    Deliveries(String),
    /// What is wrong that only this node knows? The answer is a set of troubles, for webhooks.
    Troubles {},
    /// Which import has the node carried out, or is it carrying out? The answer is a
    /// [`JobStatus`](super::imports::JobStatus), or null.
    ImportJob {},
    /// Cancels the import that the node carries out. The answer says whether there was one.
    CancelImport {},
    /// Which clients are connected over gRPC? The answer is a list.
    Clients {
        /// Text that the client's address, application, version or id must contain.
        part: String,
        /// Maximum number of clients; older nodes do not send it.
        #[serde(default)]
        most: Option<usize>,
    },
}

/// Names a service in a question.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct NamedService {
    /// Id of the namespace.
    namespace: String,
    /// Group of the service.
    group: String,
    /// Name of the service.
    service: String,
}

impl NamedService {
    pub(super) fn of(service: &ServiceKey) -> NamedService {
        NamedService {
            namespace: service.namespace().to_owned(),
            group: service.group().to_owned(),
            service: service.name().to_owned(),
        }
    }

    pub(super) fn key(&self) -> ServiceKey {
        ServiceKey::new(&NamespaceId::new(&self.namespace), &self.group, &self.service)
    }
}

/// Names an instance in a question to another node.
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
    pub(super) fn of(service: &ServiceKey, endpoint: &Endpoint) -> InstanceName {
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

    pub(super) fn bytes(&self) -> usize {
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

/// Clients that a node is asked about.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct LinksWanted {
    /// Ids of connections.
    pub(super) connections: HashSet<String>,
    /// Addresses, of which all clients are meant.
    pub(super) addresses: HashSet<String>,
}

/// A request to clients to report their metrics.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Metered {
    /// Address of the clients: the one that they report, or that of the connection.
    pub ip: String,
    /// Keys of the config in question (`dataId+group+namespace`), in each spelling that a client may use. If empty,
    /// clients report only about themselves.
    pub keys: Vec<String>,
}

/// The other members, for questions.
#[derive(Clone, Debug)]
pub struct OtherNodes {
    consensus: Handle,
    /// Knows which members this node is connected to.
    discovery: Arc<Discovery>,
    /// Identity and token for calls to other nodes.
    pub(super) credentials: Credentials,
    /// Ends questions when the server stops.
    stopping: Shutdown,
}

impl OtherNodes {
    /// The members that `consensus` knows. `stopping` ends questions to them.
    pub fn new(
        consensus: Handle,
        discovery: Arc<Discovery>,
        credentials: Credentials,
        stopping: Shutdown,
    ) -> OtherNodes {
        OtherNodes {
            consensus,
            discovery,
            credentials,
            stopping,
        }
    }

    /// Id of this node.
    pub(super) fn own_id(&self) -> u64 {
        self.consensus.status().identity.id.0
    }

    /// Ids of this node and of the members that it is connected to.
    pub(super) fn connected(&self) -> BTreeSet<u64> {
        self.discovery.living()
    }

    /// Asks every other member and returns the answers, sorted by id; `None` for a member that did not answer.
    pub(super) async fn ask<T>(&self, question: &Question) -> Vec<(Member, Option<T>)>
    where
        T: DeserializeOwned + Send + 'static,
    {
        self.ask_those(question, |_| true).await
    }

    pub(super) async fn ask_one<T>(&self, node: u64, question: &Question) -> Option<T>
    where
        T: DeserializeOwned + Send + 'static,
    {
        let mut answers = self.ask_those(question, |member| member.id.0 == node).await;
        answers.pop().and_then(|(_, answer)| answer)
    }

    /// As [`OtherNodes::ask_those`], for a thread that may block.
    pub(super) fn ask_blocking<T>(
        &self,
        question: &Question,
        are_asked: impl Fn(&Member) -> bool,
    ) -> Vec<(Member, Option<T>)>
    where
        T: DeserializeOwned + Send + 'static,
    {
        tokio::runtime::Handle::current().block_on(self.ask_those(question, are_asked))
    }

    pub(super) async fn ask_those<T>(
        &self,
        question: &Question,
        are_asked: impl Fn(&Member) -> bool,
    ) -> Vec<(Member, Option<T>)>
    where
        T: DeserializeOwned + Send + 'static,
    {
        let Some(question) = written(question) else {
            return Vec::new();
        };
        let status = self.consensus.status();
        let members = status.raft.configuration.members.values();
        let others = members.filter(|member| member.id != status.identity.id && are_asked(member));
        let asked: Vec<_> = others
            .map(|member| {
                let (credentials, question) = (self.credentials.clone(), question.clone());
                let to = member.clone();
                let answer = async move { ask(credentials, &to, question).await };
                (member.clone(), self.stopping.spawn(answer))
            })
            .collect();
        let mut answers = Vec::with_capacity(asked.len());
        for (member, answer) in asked {
            let answer = answer.await.ok().flatten();
            let read = answer.and_then(|answer| serde_json::from_slice(&answer).ok());
            if read.is_none() {
                tracing::info!(
                    node = member.id.0,
                    address = member.address,
                    "member did not respond to a peer query"
                );
            }
            answers.push((member, read));
        }
        answers
    }

    /// Answers of the other members that this node is connected to. Lost ones would only delay them.
    pub(super) async fn ask_connected<T>(&self, question: &Question) -> Vec<T>
    where
        T: DeserializeOwned + Send + 'static,
    {
        let connected = self.connected();
        let answers = self
            .ask_those(question, |member| connected.contains(&member.id.0))
            .await;
        answers.into_iter().filter_map(|(_, answer)| answer).collect()
    }

    /// Sends a question whose answer does not matter to the other members that this node is connected to.
    pub(super) async fn broadcast(&self, question: &Question) {
        let _answers: Vec<()> = self.ask_connected(question).await;
    }
}

/// Never `None` in practice, since all these types can be serialized.
pub(super) fn written(value: &impl Serialize) -> Option<Bytes> {
    serde_json::to_vec(value).ok().map(Bytes::from)
}

async fn ask(credentials: Credentials, member: &Member, question: Bytes) -> Option<Bytes> {
    match call_member(&credentials, member, &Call::Ask(question), WITHIN).await? {
        CallReply::Answer(answer) => Some(answer),
        // The member probably has an older version.
        _ => None,
    }
}

/// Calls a member over a new connection; `None` if it does not answer.
pub(super) async fn call_member(
    credentials: &Credentials,
    member: &Member,
    call: &Call,
    within: Duration,
) -> Option<CallReply> {
    let target = Target {
        cluster_id: credentials.identity.cluster_id,
        node_id: Some(member.id),
        incarnation: Some(member.incarnation),
        ..Target::default()
    };
    let connected = PeerClient::connect(&member.address, credentials, target, within).await;
    connected.ok()?.call(call, within).await.ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::service::cluster::nodes::Load;

    #[test]
    fn questions_survive_the_wire_and_newer_ones_are_told_apart() {
        for question in [
            Question::Load {},
            Question::Subscribers {
                namespace: String::new(),
                group: "g".to_owned(),
                service: "s".to_owned(),
                first: 7,
            },
            Question::Listeners {
                namespace: "dev".to_owned(),
                group: "g".to_owned(),
                data_id: "d".to_owned(),
            },
            Question::Reach {
                namespace: "dev".to_owned(),
                group: "g".to_owned(),
                data_id: "d".to_owned(),
                kind: "tag".to_owned(),
                expression: "canary".to_owned(),
            },
            Question::Listened {
                ip: "10.0.0.1".to_owned(),
            },
            Question::KeepClients {
                keep: 1,
                to: Some("10.0.0.1:8848".to_owned()),
            },
            Question::Points { at: vec![64, 70] },
        ] {
            let bytes = written(&question).expect("JSON");
            assert_eq!(serde_json::from_slice::<Question>(&bytes).ok(), Some(question));
        }
        assert!(serde_json::from_slice::<Question>(br#"{"future":{}}"#).is_err());
        let more = br#"{"address":"a:1","clients":2,"newer":true}"#;
        let load: Load = serde_json::from_slice(more).expect("what is known of it");
        assert_eq!((load.address.as_str(), load.clients), ("a:1", 2));
    }
}
