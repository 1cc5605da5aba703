//! Starts the compared servers from the files in `loadtest/compare`.
//!
//! Nacos starts once, so that it keeps its JIT-compiled code. It is suspended while other servers are measured.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use harness::child_process::ScratchDir;
use harness::http::{Connection, write_request};
use harness::load::REQUEST_TIMEOUT;
use harness::procfs::wait_until_idle;
use rustix::process::Signal;
use tokio::time::timeout;

use super::results::Server;
use super::{ReportOptions, production};
use crate::compare::Comparison;
use crate::compared_servers::{RunningServer, ServerSpec};
use crate::statistics::alternating_order;

/// Maximum time for a server to finish the background work of its startup or of an earlier measurement.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Topology {
    SingleNode,
    Cluster,
    /// Single nodes with and without production settings.
    Production,
}

pub(super) struct Servers {
    peers: BTreeMap<(Topology, Server), ServerSpec>,
    running: BTreeMap<Server, (RunningServer, ScratchDir)>,
    nacos_version: Option<String>,
}

impl Servers {
    /// Checks that all servers exist, without starting any.
    pub(super) fn new(options: &ReportOptions) -> anyhow::Result<Self> {
        let mut peers = BTreeMap::new();
        for (server, name, path, flag) in [
            (Server::Rnacos, "rnacos", Some(&options.server), "--server"),
            (
                Server::Baseline,
                "rnacos",
                options.baseline.as_ref(),
                "--baseline",
            ),
            (
                Server::RNacos,
                "r-nacos",
                Some(&options.r_nacos),
                "--r-nacos or --without r-nacos",
            ),
            (
                Server::Nacos,
                "Nacos",
                Some(&options.nacos),
                "--nacos or --without nacos",
            ),
        ] {
            let Some(path) = path.filter(|_| !options.without.contains(&server)) else {
                continue;
            };
            let path = path
                .canonicalize()
                .with_context(|| format!("failed to find {}; specify {flag}", path.display()))?;
            peers.insert(
                (Topology::SingleNode, server),
                load_server_spec("with-nacos.json", name, server, &path)?,
            );
            if server != Server::Nacos {
                let peer =
                    load_server_spec("three-nodes.json", &format!("{name}, three nodes"), server, &path)?;
                peers.insert((Topology::Cluster, server), peer);
            }
        }
        for (topology, server) in [
            (Topology::SingleNode, Server::WithLogins),
            (Topology::Production, Server::Rnacos),
            (Topology::Production, Server::Enforcing),
            (Topology::Production, Server::Observing),
        ] {
            let mut peer = peers[&(Topology::SingleNode, Server::Rnacos)].clone();
            peer.name = server.to_string();
            let environment = &mut peer.nodes[0].environment;
            if server != Server::Rnacos {
                let password = production::ADMIN_PASSWORD.to_owned();
                environment.insert("RNACOS_INIT_ADMIN_PASSWORD".to_owned(), password);
            }
            if server == Server::Observing {
                environment.insert("RNACOS_ENABLE_OPEN_API_AUTH".to_owned(), "observe".to_owned());
            }
            peers.insert((topology, server), peer);
        }
        Ok(Self {
            peers,
            running: BTreeMap::new(),
            nacos_version: None,
        })
    }

    pub(super) fn is_configured(&self, topology: Topology, server: Server) -> bool {
        self.peers.contains_key(&(topology, server))
    }

    /// Returns the (round, server) pairs in the order of measurement, for a workload that cannot log in.
    pub(super) fn measurement_order(&self, topology: Topology, rounds: usize) -> Vec<(usize, Server)> {
        let mut order = self.measurement_order_with_logins(topology, rounds);
        order.retain(|(_, server)| *server != Server::WithLogins);
        order
    }

    /// Returns all (round, server) pairs in the order of measurement.
    pub(super) fn measurement_order_with_logins(
        &self,
        topology: Topology,
        rounds: usize,
    ) -> Vec<(usize, Server)> {
        let of_round =
            |round| alternating_order(Server::ALL.len(), round).map(move |index| (round, Server::ALL[index]));
        (0..rounds)
            .flat_map(of_round)
            .filter(|(_, server)| self.is_configured(topology, *server))
            .collect()
    }

    /// Starts or resumes a server. Call [`Self::stop_all_except_nacos`] before changing the topology.
    pub(super) async fn start_or_resume(
        &mut self,
        topology: Topology,
        server: Server,
    ) -> anyhow::Result<&mut RunningServer> {
        if let Some((nacos, _)) = self.running.get_mut(&Server::Nacos) {
            nacos.signal(if server == Server::Nacos {
                Signal::CONT
            } else {
                Signal::STOP
            })?;
        }
        let (running, _) = match self.running.entry(server) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let scratch = ScratchDir::new(None, "loadtest-report")?;
                let started = RunningServer::start(&self.peers[&(topology, server)], scratch.path()).await;
                let mut running = started.with_context(|| format!("failed to start {server}"))?;
                match server {
                    Server::Nacos => self.nacos_version = query_version(&running.addresses[0]).await,
                    Server::WithLogins => production::require_logins(&mut running).await?,
                    Server::Enforcing | Server::Observing => {
                        production::prepare(&mut running, server).await?
                    }
                    Server::Rnacos | Server::Baseline | Server::RNacos => {}
                }
                entry.insert((running, scratch))
            }
        };
        running.check_alive()?;
        Ok(running)
    }

    /// Like [`Self::start_or_resume`], but restarts any server other than Nacos with empty data, and waits until the
    /// server is idle.
    pub(super) async fn start_fresh_or_resume(
        &mut self,
        topology: Topology,
        server: Server,
    ) -> anyhow::Result<&mut RunningServer> {
        self.stop_all_except_nacos();
        let running = self.start_or_resume(topology, server).await?;
        wait_until_idle(&running.pids(), IDLE_TIMEOUT).await?;
        Ok(running)
    }

    /// Kills all servers except Nacos, and deletes their data.
    pub(super) fn stop_all_except_nacos(&mut self) {
        self.running.retain(|server, _| *server == Server::Nacos);
    }

    pub(super) fn nacos_version(&self) -> Option<(Server, String)> {
        Some((Server::Nacos, self.nacos_version.clone()?))
    }
}

/// Reads a server's description from a comparison file, and replaces its installation path.
fn load_server_spec(file: &str, name: &str, server: Server, path: &Path) -> anyhow::Result<ServerSpec> {
    let mut comparison = Comparison::load(&Path::new("loadtest/compare").join(file))
        .context("run this command in the root of the repository")?;
    comparison.retain_servers(&[name.to_owned()])?;
    let mut peer = comparison.peers.swap_remove(0);
    peer.name = server.to_string();
    for node in &mut peer.nodes {
        let path = path.to_string_lossy().into_owned();
        match server {
            Server::Nacos => node.command.push(path),
            _ => node.command[0] = path,
        }
    }
    Ok(peer)
}

async fn query_version(address: &str) -> Option<String> {
    let mut connection = Connection::open(address.parse().ok()?).await.ok()?;
    let mut request = Vec::new();
    write_request(&mut request, "GET", address, "/nacos/v1/console/server/state");
    let response = timeout(REQUEST_TIMEOUT, connection.exchange(&request))
        .await
        .ok()?
        .ok()?;
    let state: serde_json::Value = serde_json::from_slice(response.body).ok()?;
    state["version"].as_str().map(str::to_owned)
}
