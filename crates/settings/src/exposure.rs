//! Decides whom a node serves. No node serves another machine until an operator has chosen whether applications must
//! log in.

use std::net::{IpAddr, Ipv4Addr};

use storage::{Marker, Paths};

use super::{Cluster, Dns, Network, Settings, Sources};
use domain::model::address;

/// Set by the container images, in which a loopback address is of no use.
pub(super) const IMAGE_VARIABLE: &str = "RNACOS_CONTAINER_IMAGE";

/// Whom a node serves, and on what grounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exposure {
    /// Only this machine, because the operator has not chosen.
    Local,
    /// Any machine, because `RNACOS_ENABLE_OPEN_API_AUTH` is set.
    BySetting,
    /// Any machine, but only while the authentication switch is on. Otherwise the node must not run.
    BySwitch,
}

impl Exposure {
    /// The exposure of a node with these settings and the data that its directory has now. An unreadable directory counts
    /// as new: opening it reports the problem. Blocks on disk I/O.
    pub fn detect(settings: &Settings) -> Exposure {
        let dir = &settings.storage.dir;
        let is_new = !Paths { root: dir.clone() }.format_file().exists();
        Exposure::of(settings, is_new || Marker::Local.path(dir).exists())
    }

    /// `is_data_local` is true for new data, and for data that has only been served to this machine.
    pub fn of(settings: &Settings, is_data_local: bool) -> Exposure {
        if settings.access.applications.is_some() {
            Exposure::BySetting
        } else if is_data_local && settings.network.nonlocal_reason.is_none() {
            Exposure::Local
        } else {
            Exposure::BySwitch
        }
    }
}

impl Settings {
    /// Applies the exposure. A local node listens on loopback instead of on all interfaces.
    pub fn set_exposure(&mut self, exposure: Exposure) {
        self.access.exposure = exposure;
        if exposure != Exposure::Local {
            return;
        }
        let loopback = local_listen_host(&self.cluster);
        let network = &mut self.network;
        if network.host.is_unspecified() {
            network.host = loopback;
        }
        if let Some(console) = network
            .console
            .as_mut()
            .filter(|console| console.ip().is_unspecified())
        {
            console.set_ip(loopback);
        }
    }

    /// Why these settings must not create a cluster, if they serve other machines without a choice.
    pub fn missing_choice_refusal(&self) -> Option<String> {
        let reason = self.network.nonlocal_reason.as_ref()?;
        let problem = format!("this node would serve other machines, because {reason}");
        let is_missing = self.access.applications.is_none();
        is_missing.then(|| choice_required_message(&problem))
    }
}

/// The message for an operator who must choose. `problem` says what cannot be done without a choice.
pub fn choice_required_message(problem: &str) -> String {
    format!(
        "{problem}. Choose whether applications must log in, and set one of these on every node \
         (docs/guides/client-authentication.md):\n  \
         RNACOS_ENABLE_OPEN_API_AUTH=true    applications must log in (recommended)\n  \
         RNACOS_ENABLE_OPEN_API_AUTH=false   anyone who can reach a node can read and change configs and services"
    )
}

/// Other nodes on this machine connect to the node address, which can be any loopback address.
pub(super) fn local_listen_host(cluster: &Cluster) -> IpAddr {
    let (host, _) = address::split_host_port(&cluster.node_address);
    address::parse_ip(host).unwrap_or(Ipv4Addr::LOCALHOST.into())
}

/// Why a node with these settings is meant for other machines; `None` if it has only default and loopback addresses.
pub(super) fn find_nonlocal_reason(
    sources: &Sources,
    network: &Network,
    cluster: &Cluster,
    dns: Option<&Dns>,
) -> Option<String> {
    if sources.is_nacos_mode() {
        return Some("it runs in the Nacos-compatible mode, and NACOS_AUTH_ENABLE is not set".to_owned());
    }
    if sources.is_set(IMAGE_VARIABLE) {
        return Some("it runs in a container".to_owned());
    }

    let listen_hosts = [
        ("RNACOS_SDK_HOST", Some(network.host)),
        ("RNACOS_CONSOLE_HOST", network.console.map(|console| console.ip())),
        ("RNACOS_DNS_HOST", dns.map(|dns| dns.address.ip())),
    ];
    let listen_hosts = listen_hosts.into_iter().filter(|(name, _)| sources.is_set(name));
    let listen_hosts = listen_hosts.filter_map(|(name, host)| Some((name, host?.to_string())));

    let own = [("RNACOS_RAFT_NODE_ADDR", &cluster.node_address)];
    let join = cluster
        .join_address
        .iter()
        .map(|peer| ("RNACOS_RAFT_JOIN_ADDR", peer));
    let members = cluster.members.iter().map(|peer| ("RNACOS_RAFT_MEMBERS", peer));
    let peers = own.into_iter().chain(join).chain(members);
    let peers = peers.map(|(name, peer)| (name, peer.clone()));

    let (name, found) = listen_hosts
        .chain(peers)
        .find(|(_, host)| !address::is_loopback(host))?;
    Some(format!("{name} has the address {found}"))
}
