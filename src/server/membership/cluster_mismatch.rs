//! Detects when the configured nodes belong to a different cluster than the data directory.
//!
//! `RNACOS_RAFT_JOIN_ADDR` and `RNACOS_RAFT_MEMBERS` only matter for an empty directory. If a node bootstrapped a
//! cluster before they were set, they have no effect, and two separate clusters could go unnoticed.

use std::sync::Arc;
use std::time::Duration;

use raft::Configuration;
use storage::ClusterId;

use super::peers::PeerHandler;
use domain::model::address;
use engine::cluster::{CallerKind, ClusterToken, Credentials, ExpectedPeer, Identity, PeerClient};
use engine::consensus::Handle;
use engine::settings::Cluster;

/// Interval between checks for a cluster ID mismatch.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// Delay before the first cluster ID check, to allow time for a leader election.
const FIRST_CHECK_DELAY: Duration = Duration::from_secs(3);

/// Timeout for connecting to one node.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Checks for a cluster ID mismatch until the task is dropped. A mismatch is logged once, and shown by
/// `rnacos cluster status` as long as it exists.
pub(crate) async fn watch_for_mismatch(
    handle: Handle,
    token: ClusterToken,
    settings: Cluster,
    peers: Arc<PeerHandler>,
) {
    let named = configured_nodes(&settings);
    if named.is_empty() {
        return;
    }
    let credentials = Credentials::new(token, CallerKind::Operator, Identity::for_cli_command());
    let mut logged = None;
    let mut pause = FIRST_CHECK_DELAY;
    loop {
        tokio::time::sleep(pause).await;
        let status = handle.status();
        if status.leader().is_none() {
            continue;
        }
        let own = peers.cluster_id();
        let mut found = None;
        for (setting, address) in &named {
            if is_member(&status.raft.configuration, address) {
                continue;
            }
            let other = query_cluster_id(address, &credentials).await;
            if let Some(other) = other.filter(|other| Some(*other) != own) {
                found = Some(mismatch_message(
                    setting,
                    address,
                    other,
                    &status.raft.configuration,
                ));
                break;
            }
        }
        if found.is_some() && found != logged {
            tracing::warn!("{}", found.as_deref().unwrap_or_default());
            logged.clone_from(&found);
        }
        peers.warnings.set_cluster_mismatch(found);
        pause = CHECK_INTERVAL;
    }
}

/// The other nodes in the settings, each with the name of its setting.
fn configured_nodes(settings: &Cluster) -> Vec<(&'static str, String)> {
    let join = settings.join_address.iter();
    let join = join.map(|address| ("RNACOS_RAFT_JOIN_ADDR", address.clone()));
    let members = settings.members.iter();
    let members = members.map(|address| ("RNACOS_RAFT_MEMBERS", address.clone()));
    join.chain(members)
        .filter(|(_, address)| *address != settings.node_address)
        .collect()
}

fn is_member(configuration: &Configuration, address: &str) -> bool {
    configuration
        .members
        .values()
        .any(|member| address::same_host_and_port(&member.address, address))
}

/// The cluster ID of the node at this address; `None` if it does not respond or has none yet.
async fn query_cluster_id(address: &str, credentials: &Credentials) -> Option<ClusterId> {
    let client = PeerClient::connect(address, credentials, ExpectedPeer::default(), CONNECT_TIMEOUT).await;
    client.ok()?.server_identity().identity.cluster_id
}

fn mismatch_message(setting: &str, address: &str, other: ClusterId, configuration: &Configuration) -> String {
    let members: Vec<String> = configuration.members.keys().map(ToString::to_string).collect();
    format!(
        "{setting} has no effect: {address} belongs to cluster {other}, but this data directory belongs to a \
         different cluster (members: {}). To join that cluster, stop this node, move its data directory away, and \
         start it again. First copy any configs that exist only in this data directory (rnacos config pull)",
        members.join(", ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::settings::Settings;

    #[test]
    fn only_other_nodes_are_queried() {
        let with = |overrides: &[(&str, &str)]| {
            let settings = Settings::with(overrides).expect("settings");
            configured_nodes(&settings.cluster)
        };
        assert!(with(&[]).is_empty());
        let named = with(&[
            ("RNACOS_RAFT_NODE_ADDR", "b:9848"),
            ("RNACOS_RAFT_MEMBERS", "a:9848,b:9848,c:9848"),
        ]);
        let addresses: Vec<&str> = named.iter().map(|(_, address)| &**address).collect();
        assert_eq!(addresses, ["a:9848", "c:9848"]);
    }
}
