//! Starts the servers of a comparison from their JSON description.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;

use anyhow::Context as _;
use harness::child_process::{Child, Program};
use harness::load::VerificationLevel;
use harness::ports::{self, GRPC_OFFSET};
use harness::readiness::{ReadBackFailed, start_serving};
use serde::Deserialize;

/// Number of attempts to start a server, each with empty directories, before it is reported as [`ReadBackFailed`].
const START_ATTEMPTS_MAX: usize = 4;

/// A server in a comparison: a single node or a cluster.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServerSpec {
    /// Name in the report.
    pub name: String,
    /// The server's processes, which are started one after the other.
    pub nodes: Vec<ProcessSpec>,
    /// How thoroughly the server's responses are checked. `length` is for the minimal baseline server.
    #[serde(default = "default_verification_level")]
    pub check: VerificationLevel,
    /// Name of the server's disk sync counter, if it exports one.
    #[serde(default)]
    pub sync_metric: String,
}

/// A process of a server.
///
/// These placeholders are replaced in its command and environment: `{http}` and `{grpc}` (a free pair of ports),
/// `{spare}` (another free port), `{dir}` (an empty directory), and `{http.N}` and `{grpc.N}` for the N-th node of the
/// server.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProcessSpec {
    /// Program and arguments.
    pub command: Vec<String>,
    /// The complete environment, except for PATH, HOME and TMPDIR.
    #[serde(default)]
    pub environment: BTreeMap<String, String>,
}

fn default_verification_level() -> VerificationLevel {
    VerificationLevel::Content
}

/// A started server. Its processes are killed on drop.
#[derive(Debug)]
pub struct RunningServer {
    /// Description of the server.
    pub peer: ServerSpec,
    /// HTTP `host:port` of each node.
    pub addresses: Vec<String>,
    /// Access tokens for a server that requires authentication.
    pub tokens: Vec<String>,
    programs: Vec<Program>,
    children: Vec<Child>,
}

impl RunningServer {
    /// Starts the nodes one at a time, each after the previous one passes its readiness probe. If a node fails to
    /// return an acknowledged write, all nodes are restarted, up to a limited number of attempts.
    pub async fn start(peer: &ServerSpec, directory: &Path) -> anyhow::Result<Self> {
        let mut starts = 0;
        loop {
            starts += 1;
            match Self::start_once(peer, &directory.join(format!("start{starts}"))).await {
                Err(error) if error.root_cause().is::<ReadBackFailed>() && starts < START_ATTEMPTS_MAX => {}
                started => return started,
            }
        }
    }

    async fn start_once(peer: &ServerSpec, directory: &Path) -> anyhow::Result<Self> {
        let ports = ports::free_port_pairs(peer.nodes.len() * 2)?;
        let http: Vec<u16> = ports.iter().copied().step_by(2).collect();
        let mut running = Self {
            peer: peer.clone(),
            addresses: Vec::new(),
            tokens: Vec::new(),
            programs: Vec::new(),
            children: Vec::new(),
        };
        for (number, node) in peer.nodes.iter().enumerate() {
            let own = directory.join(format!("node{}", number + 1));
            std::fs::create_dir_all(&own)?;
            let fill = |text: &String| expand_placeholders(text, number, &http, ports[number * 2 + 1], &own);
            let mut words = node.command.iter().map(fill);
            let path = words.next().context("a node's command is empty")?;
            // A path is relative to the working directory of the harness. A name without a path is looked up in PATH.
            let path = if path.contains('/') {
                std::fs::canonicalize(&path).with_context(|| format!("failed to find {path}"))?
            } else {
                path.into()
            };
            let program = Program {
                path,
                arguments: words.map(Into::into).collect(),
                environment: node
                    .environment
                    .iter()
                    .map(|(name, value)| (name.clone(), fill(value)))
                    .collect(),
                directory: own.clone(),
                output: own.join("output.log"),
            };
            let address = SocketAddr::from(([127, 0, 0, 1], http[number]));
            let started = start_serving(&program, address, peer.check).await;
            running.check_alive()?;
            running
                .children
                .push(started.with_context(|| format!("node {}", number + 1))?);
            running.programs.push(program);
            running.addresses.push(address.to_string());
        }
        Ok(running)
    }

    /// Process IDs of the nodes.
    #[must_use]
    pub fn pids(&self) -> Vec<u32> {
        self.children.iter().map(Child::pid).collect()
    }

    /// Working directory of the node at this index.
    pub(crate) fn directory(&self, index: usize) -> &Path {
        &self.programs[index].directory
    }

    /// Sends a signal to all nodes.
    pub(crate) fn signal(&mut self, signal: rustix::process::Signal) -> std::io::Result<()> {
        self.children
            .iter_mut()
            .try_for_each(|child| child.signal(signal))
    }

    /// Kills the node at this index.
    pub fn kill(&mut self, place: usize) -> anyhow::Result<()> {
        self.children[place].kill()?;
        Ok(())
    }

    /// Kills and restarts the node at this index. Does not wait until it is ready.
    pub fn kill_and_restart_node(&mut self, place: usize) -> anyhow::Result<()> {
        self.children[place].kill()?;
        self.children[place] = self.programs[place].start()?;
        Ok(())
    }

    /// Returns an error with the node's output if a node has exited.
    pub fn check_alive(&mut self) -> anyhow::Result<()> {
        for (number, child) in (1..).zip(&mut self.children) {
            let is_running = child.ensure_running();
            is_running.with_context(|| format!("{}: node {number}", self.peer.name))?;
        }
        Ok(())
    }
}

fn expand_placeholders(text: &str, number: usize, http: &[u16], spare: u16, directory: &Path) -> String {
    let mut out = text
        .replace("{http}", &http[number].to_string())
        .replace("{grpc}", &(http[number] + GRPC_OFFSET).to_string())
        .replace("{spare}", &spare.to_string())
        .replace("{dir}", &directory.to_string_lossy());
    for (other, port) in http.iter().enumerate() {
        out = out
            .replace(&format!("{{http.{}}}", other + 1), &port.to_string())
            .replace(
                &format!("{{grpc.{}}}", other + 1),
                &(port + GRPC_OFFSET).to_string(),
            );
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_expand_to_own_and_peer_ports() {
        let text = "{http} {grpc} {spare} {dir} {http.1} {grpc.1}";
        let filled = expand_placeholders(text, 1, &[20000, 22000], 24000, Path::new("/x"));
        assert_eq!(filled, "22000 23000 24000 /x 20000 21000");
    }
}
