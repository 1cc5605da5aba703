//! A test cluster of server processes.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::api::RaftStatus;
use crate::node::{Node, NodeSpec, POLL_INTERVAL};

/// Maximum time until a node accepts writes, on its first start or when started under load.
pub const START_TIMEOUT: Duration = Duration::from_secs(90);

/// Maximum time until a cluster without faults has a leader and the same state on all nodes.
pub const HEAL_TIMEOUT: Duration = Duration::from_secs(60);

/// The cluster token. Nodes need it unless they are on loopback, have no administrator, and require no logins.
pub const CLUSTER_TOKEN_ENV: (&str, &str) =
    ("RNACOS_CLUSTER_TOKEN", "a-token-known-to-the-nodes-of-this-run");

/// The nodes of a cluster, by index: node ID = index + 1.
#[derive(Debug)]
pub struct Cluster {
    /// The nodes in ID order.
    pub nodes: Vec<Node>,
}

impl Cluster {
    /// Creates a cluster without starting its nodes.
    #[must_use]
    pub fn new(specs: Vec<NodeSpec>) -> Self {
        let nodes = specs.into_iter().map(Node::new).collect();
        Self { nodes }
    }

    /// Starts the nodes for the first time, each after the previous one accepts writes.
    pub async fn bootstrap(specs: Vec<NodeSpec>) -> anyhow::Result<Self> {
        let mut cluster = Self::new(specs);
        for node in &mut cluster.nodes {
            node.start()?;
            node.wait_until_writable(START_TIMEOUT).await?;
        }
        cluster.wait_until_converged(HEAL_TIMEOUT).await?;
        Ok(cluster)
    }

    /// Starts a cluster of `count` nodes on loopback, with data directories under `directory`.
    pub async fn start_on_loopback(server: &Path, count: usize, directory: &Path) -> anyhow::Result<Self> {
        Self::bootstrap(NodeSpec::cluster(server, count, directory)?).await
    }

    /// Returns the HTTP addresses of all nodes.
    #[must_use]
    pub fn addresses(&self) -> Vec<SocketAddr> {
        self.nodes.iter().map(|node| node.spec.address()).collect()
    }

    /// Returns the Raft status of every node; `None` for nodes that do not respond.
    pub async fn raft_statuses(&mut self) -> Vec<Option<RaftStatus>> {
        let mut statuses = Vec::new();
        for node in &mut self.nodes {
            statuses.push(if node.is_serving() {
                node.raft_status().await
            } else {
                None
            });
        }
        statuses
    }

    /// Returns the index of the node that claims leadership in the highest term, or `None` if there is none.
    pub async fn leader(&mut self) -> Option<usize> {
        let statuses = self.raft_statuses().await;
        let leads = statuses
            .iter()
            .enumerate()
            .filter_map(|(place, status)| Some((status.as_ref()?, place)));
        leads
            .filter(|(status, _)| status.is_leader)
            .max_by_key(|(status, _)| status.term)
            .map(|(_, place)| place)
    }

    /// Waits until there is a leader.
    pub async fn wait_for_leader(&mut self, timeout: Duration) -> anyhow::Result<usize> {
        let deadline = Instant::now() + timeout;
        loop {
            if let Some(leader) = self.leader().await {
                return Ok(leader);
            }
            anyhow::ensure!(
                Instant::now() < deadline,
                "no leader within {} s: {:?}",
                timeout.as_secs(),
                self.raft_statuses().await
            );
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until all nodes report the same leader and have applied the leader's entire log.
    ///
    /// The cluster must not receive writes in the meantime, or this may time out.
    pub async fn wait_until_converged(&mut self, timeout: Duration) -> anyhow::Result<()> {
        let deadline = Instant::now() + timeout;
        loop {
            let statuses = self.raft_statuses().await;
            if is_converged(&statuses) {
                return Ok(());
            }
            anyhow::ensure!(
                Instant::now() < deadline,
                "nodes have not converged after {} s: {statuses:?}",
                timeout.as_secs()
            );
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Kills these nodes simultaneously with SIGKILL, and waits for their processes to exit.
    pub fn kill(&mut self, places: &[usize]) -> anyhow::Result<()> {
        places
            .iter()
            .try_for_each(|place| self.nodes[*place].send_sigkill())?;
        places.iter().try_for_each(|place| self.nodes[*place].kill())
    }

    /// Starts stopped nodes, resumes paused ones, and waits up to `timeout` per node until it accepts writes.
    pub async fn restart_and_resume_all(&mut self, timeout: Duration) -> anyhow::Result<()> {
        for node in &mut self.nodes {
            node.resume()?;
            if !node.is_running() {
                node.start()?;
            }
        }
        for node in &mut self.nodes {
            node.wait_until_writable(timeout).await?;
        }
        Ok(())
    }

    /// PIDs of the running nodes.
    #[must_use]
    pub fn pids(&self) -> Vec<u32> {
        self.nodes.iter().filter_map(Node::pid).collect()
    }
}

/// Returns true if all nodes have responded, report the same leader, and have applied the highest log index of any
/// node.
fn is_converged(statuses: &[Option<RaftStatus>]) -> bool {
    let Some(all) = statuses.iter().map(Option::as_ref).collect::<Option<Vec<_>>>() else {
        return false;
    };
    let Some(first) = all.first() else { return true };
    let end = all.iter().map(|status| status.last_log_index).max().unwrap_or(0);
    first.leader.is_some()
        && all.iter().all(|status| {
            status.leader == first.leader && status.term == first.term && status.last_applied == end
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn raft_status(leader: Option<u64>, last_log_index: u64, last_applied: u64) -> Option<RaftStatus> {
        Some(RaftStatus {
            is_leader: false,
            term: 1,
            last_log_index,
            last_applied,
            leader,
        })
    }

    #[test]
    fn convergence_requires_same_leader_and_fully_applied_log() {
        assert!(is_converged(&[
            raft_status(Some(1), 5, 5),
            raft_status(Some(1), 5, 5)
        ]));
        assert!(!is_converged(&[
            raft_status(Some(1), 5, 5),
            raft_status(Some(2), 5, 5)
        ]));
        assert!(!is_converged(&[
            raft_status(Some(1), 5, 5),
            raft_status(Some(1), 4, 4)
        ]));
        assert!(!is_converged(&[
            raft_status(Some(1), 5, 5),
            raft_status(Some(1), 5, 4)
        ]));
        assert!(!is_converged(&[raft_status(None, 5, 5), raft_status(None, 5, 5)]));
        assert!(!is_converged(&[raft_status(Some(1), 5, 5), None]));
    }
}
