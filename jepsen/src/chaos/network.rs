//! Links between nodes that can be cut in each direction separately, by one of two methods.
//!
//! *Namespaces*: each node has its own network namespace and its own address on a bridge. A link is cut with a
//! permanent neighbour (ARP) entry for an unused MAC address. Packets are sent and lost, as with a broken switch, and
//! no packet filter is needed. The entire run takes place inside a network namespace (created by `unshare` as root, or
//! with `-Ur` as any user), so the host network is never changed, and everything is cleaned up when the harness exits.
//!
//! *Proxy*: a TCP proxy per node, for machines that do not allow namespaces; see [`super::partition_proxy`].

use std::collections::HashMap;
use std::net::IpAddr;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use harness::child_process::{Child, Program};

use super::partition_proxy::PartitionProxy;
use crate::cluster::CLUSTER_TOKEN_ENV;
use crate::disk::run_to_completion;
use crate::node::NodeSpec;

/// Environment variable that is set if the harness runs inside its own network namespace.
const INSIDE_NAMESPACE_VAR: &str = "JEPSEN_INSIDE_NAMESPACE";

/// An unused MAC address.
const UNUSED_MAC_ADDRESS: &str = "02:00:00:00:00:01";

/// How network partitions are simulated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum PartitionMethod {
    /// Use network namespaces if they can be created, otherwise TCP proxies.
    Auto,
    /// Network namespaces on a bridge.
    Namespaces,
    /// A TCP proxy per node.
    Cutter,
}

/// The simulated network between the nodes, whose links can be cut.
#[derive(Debug)]
pub struct Network {
    links: PartitionBackend,
    /// Number of active faults that cut each directed link. A link is healed when the last of these faults ends.
    cuts: HashMap<(usize, usize), usize>,
}

#[derive(Debug)]
enum PartitionBackend {
    Namespaces {
        /// A sleeping process per node that keeps its namespace alive.
        holders: Vec<Child>,
    },
    Proxy(PartitionProxy),
}

/// If network namespaces are requested and allowed, re-executes this process inside one and does not return. Otherwise
/// returns the partition method to use.
pub fn enter_network_namespace(kind: PartitionMethod) -> anyhow::Result<PartitionMethod> {
    if kind == PartitionMethod::Cutter {
        return Ok(PartitionMethod::Cutter);
    }
    if std::env::var_os(INSIDE_NAMESPACE_VAR).is_some() {
        run_ip_command(&["link", "set", "lo", "up"])?;
        return Ok(PartitionMethod::Namespaces);
    }
    // As root, the harness may also mount disks. A separate mount namespace ensures that they are unmounted when the
    // harness exits for any reason.
    let options = if rustix::process::geteuid().is_root() {
        "-nm"
    } else {
        "-Urn"
    };
    let allowed = Command::new("unshare")
        .args([options, "ip", "link", "add", "probe", "type", "bridge"])
        .output();
    if allowed.is_ok_and(|output| output.status.success()) {
        let myself = std::env::current_exe()?;
        let error = Command::new("unshare")
            .arg(options)
            .arg(myself)
            .args(std::env::args_os().skip(1))
            .env(INSIDE_NAMESPACE_VAR, "1")
            .exec();
        return Err(error).context("failed to re-execute inside a network namespace");
    }
    anyhow::ensure!(
        kind == PartitionMethod::Auto,
        "not permitted to create network namespaces (unshare {options})"
    );
    Ok(PartitionMethod::Cutter)
}

impl Network {
    /// Creates the network and changes the specs of the nodes to use it.
    pub async fn create(
        kind: PartitionMethod,
        specs: &mut [NodeSpec],
        directory: &Path,
    ) -> anyhow::Result<Self> {
        let links = match kind {
            PartitionMethod::Namespaces => PartitionBackend::Namespaces {
                holders: create_namespaces(specs, directory)?,
            },
            PartitionMethod::Auto | PartitionMethod::Cutter => {
                PartitionBackend::Proxy(PartitionProxy::start(specs).await?)
            }
        };
        let founder = specs[0].advertised.clone();
        specs
            .iter_mut()
            .skip(1)
            .for_each(|spec| spec.join = Some(founder.clone()));
        Ok(Self {
            links,
            cuts: HashMap::new(),
        })
    }

    /// Name of the partition method, for the report.
    #[must_use]
    pub fn method_name(&self) -> &'static str {
        match self.links {
            PartitionBackend::Namespaces { .. } => "network namespaces",
            PartitionBackend::Proxy(_) => "TCP proxy",
        }
    }

    /// Drops all packets from one node to another, until each call has been undone by [`Self::heal`].
    pub fn cut(&mut self, from: usize, to: usize) -> anyhow::Result<()> {
        let count = self.cuts.entry((from, to)).or_insert(0);
        *count += 1;
        if *count == 1 {
            self.set_link_cut(from, to, true)
        } else {
            Ok(())
        }
    }

    /// Undoes one call of [`Self::cut`].
    pub fn heal(&mut self, from: usize, to: usize) -> anyhow::Result<()> {
        let Some(count) = self.cuts.get_mut(&(from, to)) else {
            return Ok(());
        };
        *count -= 1;
        if *count == 0 {
            self.cuts.remove(&(from, to));
            return self.set_link_cut(from, to, false);
        }
        Ok(())
    }

    fn set_link_cut(&self, from: usize, to: usize, cut: bool) -> anyhow::Result<()> {
        match &self.links {
            PartitionBackend::Proxy(cutter) => cutter.set_link_cut(from, to, cut),
            PartitionBackend::Namespaces { holders } => {
                let target = node_address(to).to_string();
                let words: &[&str] = if cut {
                    &[
                        "neigh",
                        "replace",
                        &target,
                        "lladdr",
                        UNUSED_MAC_ADDRESS,
                        "nud",
                        "permanent",
                        "dev",
                        "eth0",
                    ]
                } else {
                    &["neigh", "del", &target, "dev", "eth0"]
                };
                run_in_namespace(&holders[from], words)?;
            }
        }
        Ok(())
    }

    /// Makes connections from one node to another fail at once, instead of timing out, or undoes that.
    pub fn set_link_rejected(&self, from: usize, to: usize, is_rejected: bool) -> anyhow::Result<()> {
        let PartitionBackend::Namespaces { holders } = &self.links else {
            anyhow::bail!("this fault needs network namespaces");
        };
        let action = if is_rejected { "add" } else { "del" };
        run_in_namespace(
            &holders[from],
            &["route", action, "prohibit", &node_address(to).to_string()],
        )
    }

    /// Disconnects the machine of a node from peers and clients, or reconnects it. Needs network namespaces.
    pub fn set_unplugged(node: usize, is_unplugged: bool) -> anyhow::Result<()> {
        run_ip_command(&[
            "link",
            "set",
            &link_name(node),
            if is_unplugged { "down" } else { "up" },
        ])
    }

    /// Drops the packets from clients to a node, or stops that. Needs network namespaces.
    pub fn set_cut_from_clients(node: usize, is_cut: bool) -> anyhow::Result<()> {
        let target = node_address(node).to_string();
        let change: &[&str] = if is_cut {
            &[
                "replace",
                &target,
                "lladdr",
                UNUSED_MAC_ADDRESS,
                "nud",
                "permanent",
            ]
        } else {
            &["del", &target]
        };
        run_ip_command(&[&["neigh"], change, &["dev", "jepsen"]].concat())
    }

    /// Passes the node PIDs to the proxies, which use them to identify connecting nodes. Not needed with namespaces.
    pub fn set_pids(&self, pids: &[Option<u32>]) {
        if let PartitionBackend::Proxy(cutter) = &self.links {
            cutter.set_pids(pids);
        }
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        if let PartitionBackend::Namespaces { holders } = &self.links {
            // Delete the links explicitly: the next run in this process creates its own network, and the kernel removes
            // a namespace only some time after its last process exits. Ignore errors, since the links of a removed
            // namespace no longer exist.
            for place in 0..holders.len() {
                let _ = run_ip_command(&["link", "del", &link_name(place)]);
            }
            let _ = run_ip_command(&["link", "del", "jepsen"]);
        }
    }
}

/// Name of the bridge-side interface of a node's veth pair.
fn link_name(place: usize) -> String {
    format!("node{}", place + 1)
}

/// Address of a node on the bridge.
fn node_address(place: usize) -> IpAddr {
    IpAddr::from([10, 77, 0, u8::try_from(place + 1).unwrap_or(u8::MAX)])
}

fn create_namespaces(specs: &mut [NodeSpec], directory: &Path) -> anyhow::Result<Vec<Child>> {
    run_ip_command(&["link", "add", "jepsen", "type", "bridge"])?;
    run_ip_command(&["addr", "add", "10.77.0.254/24", "dev", "jepsen"])?;
    run_ip_command(&["link", "set", "jepsen", "up"])?;
    let mut holders = Vec::new();
    for (place, spec) in specs.iter_mut().enumerate() {
        let holder =
            Program::new("unshare", &["-n", "sleep", "infinity"], directory, "holders.log").start()?;
        wait_for_namespace(holder.pid())?;
        let (link, pid, host) = (link_name(place), holder.pid().to_string(), node_address(place));
        run_ip_command(&[
            "link", "add", &link, "type", "veth", "peer", "name", "eth0", "netns", &pid,
        ])?;
        run_ip_command(&["link", "set", &link, "master", "jepsen", "up"])?;
        run_in_namespace(&holder, &["addr", "add", &format!("{host}/24"), "dev", "eth0"])?;
        run_in_namespace(&holder, &["link", "set", "eth0", "up"])?;
        run_in_namespace(&holder, &["link", "set", "lo", "up"])?;
        spec.host = host;
        spec.advertised = format!("{host}:{}", spec.grpc);
        spec.wrapper = vec!["nsenter".into(), nsenter_net_option(&holder).into(), "--".into()];
        spec.set(CLUSTER_TOKEN_ENV.0, CLUSTER_TOKEN_ENV.1);
        holders.push(holder);
    }
    Ok(holders)
}

/// Waits until the `unshare` process has entered its new network namespace.
fn wait_for_namespace(pid: u32) -> anyhow::Result<()> {
    let own = std::fs::read_link("/proc/self/ns/net")?;
    let deadline = Instant::now() + Duration::from_secs(5);
    while std::fs::read_link(format!("/proc/{pid}/ns/net"))? == own {
        anyhow::ensure!(
            Instant::now() < deadline,
            "network namespace was not created within 5 s"
        );
        std::thread::sleep(Duration::from_millis(2));
    }
    Ok(())
}

fn nsenter_net_option(holder: &Child) -> String {
    format!("--net=/proc/{}/ns/net", holder.pid())
}

fn run_in_namespace(holder: &Child, words: &[&str]) -> anyhow::Result<()> {
    run_to_completion(
        Command::new("nsenter")
            .arg(nsenter_net_option(holder))
            .arg("ip")
            .args(words),
    )
}

fn run_ip_command(words: &[&str]) -> anyhow::Result<()> {
    run_to_completion(Command::new("ip").args(words))
}
