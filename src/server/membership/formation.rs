//! Prepares the data directory at startup. This node bootstraps a cluster, joins one, completes an interrupted
//! preparation, or reports why it can do none of these (docs/internals/raft.md, "Bootstrap").

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::bail;
use raft::{Boot, Configuration, Incarnation, Member, NodeId};
use storage::{ClusterId, DataDir, InitStage, Marker};

use super::bootstrap;
use super::peers::BootstrapConflict;
use crate::http::StartupState;
use crate::server::start::exposure::{self, JoinObstacle};
use crate::server::start::lost_data;
use engine::clock;
use engine::cluster::{
    Call, CallRejectionReason, CallReply, CallerKind, ClusterToken, Credentials, DialError, ExpectedPeer,
    HandshakeError, HandshakeRejection, Identity, PeerClient,
};
use engine::error::with_causes;
use engine::platform;
use settings::{Exposure, Settings};

/// How long a bootstrapping node with a cluster token waits for connections from members of an existing cluster that
/// list it. Members try to connect to an unreachable member at least once a second.
pub(crate) const BOOTSTRAP_PEER_WAIT: Duration = Duration::from_secs(5);

/// Timeout for joining a cluster. The other nodes may also be starting.
pub(crate) const JOIN_TIMEOUT: Duration = Duration::from_secs(60);
/// The reply of a member that admits no node yet. It restarts the join timeout, because the initial import has none.
pub(super) const MEMBER_IS_LOADING: &str = "the member is still loading or importing its data; see its log";

/// Timeout for one join attempt: connection, handshake, and the leader's commit of the change.
const JOIN_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(15);

/// Interval of log lines about why a node has not joined yet.
const LOG_INTERVAL: Duration = Duration::from_secs(5);

/// Maximum number of leader redirects that a joining node follows without a delay. Otherwise two nodes that each
/// consider the other the leader would keep it in a busy loop.
const LEADER_REDIRECTS_MAX: u32 = 3;

/// Timeout for a DNS lookup that is only needed for a hint to the operator.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(1);

/// Delay between join attempts.
const JOIN_RETRY_DELAY: Duration = Duration::from_millis(300);

/// The action required before the data directory can be opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClusterInitPlan {
    /// No action is needed, because the directory is already part of a cluster.
    Open,
    /// Bootstrap a cluster. The cluster ID is set if an interrupted attempt has already chosen it.
    Bootstrap {
        incarnation: Incarnation,
        cluster_id: ClusterId,
        is_resumed: bool,
    },
    /// Join a cluster.
    Join {
        incarnation: Incarnation,
        is_resumed: bool,
    },
    /// Query the other nodes to decide whether to bootstrap or to join.
    Discover {
        incarnation: Incarnation,
        is_resumed: bool,
    },
}

/// Decides whether to open the data directory, bootstrap a cluster or join one. Changes nothing.
///
/// # Errors
/// The directory belongs to another node, or the settings do not say what to do with an empty directory.
pub(crate) fn plan_cluster_init(
    dir: &DataDir,
    settings: &settings::Cluster,
) -> anyhow::Result<ClusterInitPlan> {
    let node_id = NodeId(settings.node_id);
    match dir.stage()? {
        InitStage::Formed => Ok(ClusterInitPlan::Open),
        InitStage::Started { node_id: found, .. } if found != node_id => bail!(
            "the data directory belongs to node {found}, but this is node {node_id}: set \
             RNACOS_RAFT_NODE_ID={found}, or set RNACOS_DATA_DIR to another directory"
        ),
        InitStage::Started {
            incarnation,
            cluster_id: Some(cluster_id),
            ..
        } => Ok(ClusterInitPlan::Bootstrap {
            incarnation,
            cluster_id,
            is_resumed: true,
        }),
        InitStage::Started {
            incarnation,
            cluster_id: None,
            ..
        } if settings.members.is_empty() => Ok(ClusterInitPlan::Join {
            incarnation,
            is_resumed: true,
        }),
        InitStage::Started { incarnation, .. } => Ok(ClusterInitPlan::Discover {
            incarnation,
            is_resumed: true,
        }),
        InitStage::Empty if !settings.members.is_empty() => Ok(ClusterInitPlan::Discover {
            incarnation: Incarnation(random_id()),
            is_resumed: false,
        }),
        InitStage::Empty if settings.auto_init => {
            check_may_bootstrap(settings).map(|()| ClusterInitPlan::Bootstrap {
                incarnation: Incarnation(random_id()),
                cluster_id: new_cluster_id(),
                is_resumed: false,
            })
        }
        InitStage::Empty if settings.join_address.is_some() => Ok(ClusterInitPlan::Join {
            incarnation: Incarnation(random_id()),
            is_resumed: false,
        }),
        InitStage::Empty => bail!(
            "the data directory is empty and node {node_id} is not configured to bootstrap or join a cluster: set \
             RNACOS_RAFT_JOIN_ADDR to the gRPC address of a member, or RNACOS_RAFT_AUTO_INIT=true on the one node \
             that bootstraps the cluster, or RNACOS_RAFT_MEMBERS to the addresses of all nodes"
        ),
    }
}

/// Why a node on Windows or macOS neither joins a cluster nor lets others join.
pub(crate) const CLUSTER_REQUIRES_LINUX_MESSAGE: &str = "on Windows and macOS, rnacos runs as a single node for development: run the nodes \
     of a cluster on Linux or in containers";

/// On a development-only platform, logs a notice and refuses to form a multi-node cluster.
pub(crate) fn check_platform(plan: ClusterInitPlan) -> anyhow::Result<()> {
    if platform::IS_PRODUCTION_PLATFORM {
        return Ok(());
    }
    if matches!(
        plan,
        ClusterInitPlan::Join { .. } | ClusterInitPlan::Discover { .. }
    ) {
        bail!(
            "{CLUSTER_REQUIRES_LINUX_MESSAGE}. For a single node, unset RNACOS_RAFT_JOIN_ADDR and RNACOS_RAFT_MEMBERS"
        );
    }
    tracing::warn!(
        "recovery from power loss is untested on this platform: use it for development only, and Linux for production"
    );
    Ok(())
}

/// Fails if the settings try to enable authentication in a way that has no effect, because the new cluster would be
/// unprotected.
fn check_may_bootstrap(settings: &settings::Cluster) -> anyhow::Result<()> {
    match &settings.bootstrap_refusal {
        Some(rejection) => bail!("{rejection}"),
        None => Ok(()),
    }
}

/// Bootstraps a cluster with this node as its only member. `prepare` runs once the directory can no longer join another.
///
/// # Errors
/// The settings forbid it, or the disk fails. After a disk failure, the next start can complete the attempt or start
/// over.
pub(crate) fn bootstrap_cluster(
    dir: &mut DataDir,
    settings: &settings::Cluster,
    incarnation: Incarnation,
    cluster_id: ClusterId,
    started: bool,
    prepare: impl FnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    check_may_bootstrap(settings)?;
    let id = NodeId(settings.node_id);
    if !started {
        dir.begin_init(id, incarnation, Some(cluster_id))?;
    }
    let member = Member {
        id,
        incarnation,
        address: settings.node_address.clone(),
    };
    let configuration = Configuration {
        members: [(id, member)].into(),
        voters: [id].into(),
        ..Configuration::default()
    };
    prepare()?;
    dir.finish_init(cluster_id, Some(&configuration))?;
    tracing::info!(cluster = %cluster_id, node = id.0, "bootstrapped a single-node cluster");
    let has_peers = settings.token.is_some() || !domain::model::address::is_loopback(&settings.node_address);
    // The hint is not needed with a member list, because the node then queries the other members before it bootstraps a
    // cluster.
    if has_peers && settings.members.is_empty() {
        tracing::info!(
            "once a second node has joined, set RNACOS_RAFT_AUTO_INIT=false (or a join address) on this node, so \
             that it cannot bootstrap a second cluster if it loses its disk"
        );
    }
    Ok(())
}

/// The error message for a bootstrapping node that another cluster lists as a member.
pub(crate) fn conflict_message(conflict: &BootstrapConflict, node: u64) -> String {
    let BootstrapConflict {
        cluster_id,
        reported_by,
        ..
    } = conflict;
    format!(
        "node {node} is a member of cluster {cluster_id} (reported by node {reported_by}) but has lost its data: \
         remove it from that cluster with `rnacos cluster remove {node}`, then start it with \
         RNACOS_RAFT_JOIN_ADDR set to a member and RNACOS_RAFT_AUTO_INIT=false"
    )
}

/// A node that is joining a cluster.
#[derive(Clone, Debug)]
pub(crate) struct JoiningNode {
    /// Random ID that distinguishes this data directory from earlier ones with the same node ID.
    pub(crate) incarnation: Incarnation,
    /// Whether an earlier join attempt has already stored the incarnation ID in the data directory.
    pub(crate) is_resumed: bool,
    /// Address and cluster of the member to join through, found by querying the other nodes; `None` to use the configured join
    /// address.
    pub(crate) member_address: Option<(String, ExpectedPeer)>,
    /// Highest feature level supported by this server.
    pub(crate) feature_level: u32,
}

/// Joins a cluster as a learner. The leader promotes it to a voter after it has caught up.
///
/// # Errors
/// A node rejects the join permanently (the error contains its message), or no node responds within a minute.
pub(crate) async fn join(
    dir: &mut DataDir,
    all_settings: &Settings,
    token: &ClusterToken,
    joining: JoiningNode,
    startup: &StartupState,
) -> anyhow::Result<()> {
    let settings = &all_settings.cluster;
    let JoiningNode {
        incarnation,
        is_resumed,
        member_address,
        feature_level,
    } = joining;
    let id = NodeId(settings.node_id);
    let member = Member {
        id,
        incarnation,
        address: settings.node_address.clone(),
    };
    let join_address = match (&member_address, &settings.join_address) {
        (Some((address, _)), _) | (None, Some(address)) => address,
        (None, None) => bail!(
            "node {id} has lost its data or has begun to join a cluster, so it does not bootstrap a new one: run \
             `rnacos cluster remove {id}` if that cluster lists it with its old data, and set RNACOS_RAFT_JOIN_ADDR to \
             the gRPC address of a member and RNACOS_RAFT_AUTO_INIT=false. If that cluster no longer exists, empty the \
             data directory, and then restore a backup or start afresh"
        ),
    };
    startup.set_status(&format!(
        "this node is joining the cluster through {join_address}"
    ));
    if member_address.is_none() && is_own_address(join_address, &settings.node_address).await {
        bail!(
            "RNACOS_RAFT_JOIN_ADDR={join_address} is this node's own address: set it to the address of a cluster \
             member, or set the same RNACOS_RAFT_MEMBERS on all nodes instead"
        );
    }
    if !is_resumed {
        // The incarnation is written and synced before it is sent to any node, so a join that is retried after a crash
        // adds the same member and not another one with the same ID.
        dir.begin_init(id, incarnation, None)?;
    }
    let cluster = member_address
        .as_ref()
        .map(|(_, cluster)| *cluster)
        .unwrap_or_default();
    if member_address.is_some() {
        bootstrap::replace_previous_incarnation(&member, join_address, cluster, all_settings, token).await?;
    }
    let joining = request_join(
        join_address,
        cluster,
        token,
        member,
        feature_level,
        all_settings,
        startup,
    );
    let (cluster_id, exposure) = joining.await?;
    Marker::Local.set(&all_settings.storage.dir, exposure == Exposure::Local)?;
    dir.finish_init(cluster_id, None)?;
    tracing::info!(cluster = %cluster_id, node = id.0, "joined the cluster as a learner");
    Ok(())
}

/// The addresses of `host:port`; empty if the name does not resolve yet, as for a pod that is not ready.
async fn resolve_address(address: &str) -> Vec<SocketAddr> {
    let found = tokio::time::timeout(RESOLVE_TIMEOUT, tokio::net::lookup_host(address)).await;
    found.into_iter().flatten().flatten().collect()
}

/// Whether an address resolves only to this node.
async fn is_own_address(address: &str, own: &str) -> bool {
    let (found, own_found) = tokio::join!(resolve_address(address), resolve_address(own));
    domain::model::address::same_host_and_port(address, own)
        || (!found.is_empty() && found.iter().all(|one| own_found.contains(one)))
}

/// Warns if this node advertises an IPv6 address but does not listen on IPv6. This is not an error, because a proxy may
/// forward the connections.
pub(crate) async fn warn_if_ipv6_unreachable(settings: &Settings) {
    let own = &settings.cluster.node_address;
    let host = settings.network.host;
    let found = resolve_address(own).await;
    if host.is_ipv4() && !found.is_empty() && found.iter().all(SocketAddr::is_ipv6) {
        tracing::warn!(
            "RNACOS_RAFT_NODE_ADDR={own} is an IPv6 address, but this node listens only on {host}: other nodes cannot \
             connect to it until you set RNACOS_SDK_HOST=::"
        );
    }
}

/// Retries the join request until the leader has added `member`. Returns the cluster ID, and whom this node serves.
async fn request_join(
    join_address: &str,
    mut cluster: ExpectedPeer,
    token: &ClusterToken,
    member: Member,
    feature_level: u32,
    settings: &Settings,
    startup: &StartupState,
) -> anyhow::Result<(ClusterId, Exposure)> {
    let identity = Identity {
        cluster_id: None,
        node_id: member.id,
        incarnation: member.incarnation,
        boot: Boot(0),
        feature_level,
        address: member.address.clone(),
        ..Identity::for_cli_command()
    };
    let mut credentials = Credentials::new(token.clone(), CallerKind::Joiner, identity);
    let mut deadline = clock::now() + JOIN_TIMEOUT;
    let mut address = join_address.to_owned();
    let mut next_log = clock::now();
    let mut hints = 0;
    loop {
        credentials.identity.has_backups = lost_data::may_have_backups(&settings.storage).await;
        let obstacle = match attempt_join(&address, &mut cluster, &credentials, &member, settings).await {
            JoinAttemptResult::Joined(cluster_id, exposure) => return Ok((cluster_id, exposure)),
            JoinAttemptResult::ChoiceMissing(message) => bail!(message),
            JoinAttemptResult::Redirect(leader)
                if leader != address && leader != member.address && hints < LEADER_REDIRECTS_MAX =>
            {
                hints += 1;
                address = leader;
                continue;
            }
            JoinAttemptResult::Redirect(_) => "the leader is changing".to_owned(),
            JoinAttemptResult::Rejected(sentence) => {
                bail!(
                    "{address} rejected the join request of node {}: {sentence}",
                    member.id
                )
            }
            JoinAttemptResult::RetryLater(obstacle) => obstacle,
        };
        startup.set_status(&format!(
            "this node has not joined the cluster through {join_address} yet: {obstacle}"
        ));
        if obstacle == MEMBER_IS_LOADING {
            deadline = clock::now() + JOIN_TIMEOUT;
        }
        if clock::now() >= deadline {
            bail!(
                "node {} failed to join through {join_address} within {} s: {obstacle}. Check that a member is \
                 running at that address, that RNACOS_RAFT_JOIN_ADDR uses its gRPC port (HTTP port + 1000) and that \
                 no firewall blocks the connection; then restart this node",
                member.id,
                JOIN_TIMEOUT.as_secs()
            );
        }
        if clock::now() >= next_log {
            next_log = clock::now() + LOG_INTERVAL;
            tracing::warn!(
                obstacle,
                "this node has not joined yet, retrying for up to {} s: check that a member is running at \
                 {address} and that RNACOS_RAFT_JOIN_ADDR uses its gRPC port (HTTP port + 1000)",
                JOIN_TIMEOUT.as_secs()
            );
        }
        hints = 0;
        join_address.clone_into(&mut address);
        tokio::time::sleep(JOIN_RETRY_DELAY).await;
    }
}

enum JoinAttemptResult {
    Joined(ClusterId, Exposure),
    ChoiceMissing(String),
    Redirect(String),
    Rejected(String),
    RetryLater(String),
}

/// The first node that responds determines `cluster`, so that a redirect cannot lead to another one.
async fn attempt_join(
    address: &str,
    cluster: &mut ExpectedPeer,
    credentials: &Credentials,
    member: &Member,
    settings: &Settings,
) -> JoinAttemptResult {
    let mut client = match PeerClient::connect(address, credentials, *cluster, JOIN_ATTEMPT_TIMEOUT).await {
        Ok(client) => client,
        Err(error) if is_permanent_error(&error) => return JoinAttemptResult::Rejected(error.to_string()),
        Err(error) => return JoinAttemptResult::RetryLater(with_causes(&error)),
    };
    cluster.cluster_id = client.server_identity().identity.cluster_id;

    let description = match client.call(&Call::Identify, JOIN_ATTEMPT_TIMEOUT).await {
        Ok(CallReply::Presence(description)) => description,
        Ok(CallReply::Refused(rejected)) => return JoinAttemptResult::RetryLater(rejected.sentence),
        Ok(other) => return JoinAttemptResult::Rejected(format!("unexpected response: {other:?}")),
        Err(error) => return JoinAttemptResult::RetryLater(with_causes(&error)),
    };
    let exposure = match exposure::after_joining(settings, &description) {
        Ok(exposure) => exposure,
        Err(JoinObstacle::MemberIsLoading) => {
            return JoinAttemptResult::RetryLater(MEMBER_IS_LOADING.to_owned());
        }
        Err(JoinObstacle::ChoiceMissing(message)) => return JoinAttemptResult::ChoiceMissing(message),
    };

    match client
        .call(&Call::Join(member.clone()), JOIN_ATTEMPT_TIMEOUT)
        .await
    {
        Ok(CallReply::Done(done)) => match done.cluster_id {
            Some(cluster_id) => JoinAttemptResult::Joined(cluster_id, exposure),
            None => JoinAttemptResult::RetryLater("the response contains no cluster ID".to_owned()),
        },
        Ok(CallReply::Refused(rejected)) => match rejected.reason {
            CallRejectionReason::NotLeader(Some(leader)) => JoinAttemptResult::Redirect(leader.address),
            CallRejectionReason::NotLeader(None) | CallRejectionReason::Unavailable => {
                JoinAttemptResult::RetryLater(rejected.sentence)
            }
            CallRejectionReason::Core(_)
            | CallRejectionReason::NotAllowed
            | CallRejectionReason::UnknownCall => JoinAttemptResult::Rejected(rejected.sentence),
        },
        Ok(other) => JoinAttemptResult::Rejected(format!("unexpected response: {other:?}")),
        Err(error) => JoinAttemptResult::RetryLater(with_causes(&error)),
    }
}

/// Returns whether an error is permanent, so that retrying is useless.
pub(crate) fn is_permanent_error(error: &DialError) -> bool {
    match error {
        DialError::TokenNeeded { .. } | DialError::Tls { .. } => true,
        DialError::Handshake { source, .. } => match source {
            HandshakeError::Refused(
                HandshakeRejection::NotFormed { .. } | HandshakeRejection::OtherCluster { .. },
            )
            | HandshakeError::NoAcceptor => false,
            HandshakeError::Refused(_) | HandshakeError::ServerUnauthenticated => true,
        },
        _ => false,
    }
}

pub(crate) fn new_cluster_id() -> ClusterId {
    ClusterId((u128::from(random_id()) << 64) | u128::from(random_id()))
}

fn random_id() -> u64 {
    use rand::RngExt as _;
    // Start at 1, because 0 is reserved to mean "no ID".
    rand::rng().random_range(1..=u64::MAX)
}
