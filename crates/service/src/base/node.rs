//! This node, as clients and other nodes see it.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use storage::WriterMetrics;
use tokio::time::Instant;

use domain::model::{Subnet, address};
use engine::capacity::RequestBudgets;
use engine::clock;
use engine::cluster::Identity;
use settings::{Exposure, Network, Settings};

/// Disk space that must remain free while a file is received, in bytes.
const FREE_BYTES_MIN: u64 = 256 << 20;

/// Identity, addresses and limits of this node. They stay the same while it runs.
#[derive(Debug)]
pub struct ThisNode {
    id: u64,
    /// The cluster that this node belongs to.
    pub cluster: ClusterLabel,
    /// `host:port` of the HTTP port, as clients reach it.
    address: String,
    http_port: u16,
    /// `https` if the HTTP port rejects plaintext, otherwise `http`.
    scheme: &'static str,
    /// The configured public URL of the console.
    console_url: Option<String>,
    /// Fingerprint of the settings for looking up external accounts and mapping their roles.
    external_auth_fingerprint: u64,
    /// Highest feature level that this version supports.
    pub(crate) feature_level: u32,
    /// The data directory.
    data_dir: PathBuf,
    /// Metrics of the log writer, which include the free space on the disk.
    pub(crate) writer: Arc<WriterMetrics>,
    pub(crate) started: Instant,
    /// Maximum number of HTTP connections.
    pub connections_max: usize,
    /// Limits the memory of the requests in progress.
    pub request_budgets: RequestBudgets,
    /// Whether this node serves only its own machine.
    pub is_local: bool,
    /// The proxies and web sites that this node trusts.
    pub trusted: TrustedSources,
}

/// The proxies, origins, host names and paths that a node accepts.
#[derive(Debug)]
pub struct TrustedSources {
    /// Proxies and NAT gateways that may report the client address of a request.
    pub proxies: Vec<Subnet>,
    /// Origins of other sites whose pages may write, and read the registry protocols, without a login.
    pub origins: Vec<String>,
    /// Domain names under which the HTTP server responds; empty if the operator has listed none.
    pub hosts: Vec<String>,
    /// Whether only programs on this machine send HTTP requests: all HTTP ports are on loopback, and no proxy is listed.
    pub has_only_local_clients: bool,
    /// A path prefix under which the HTTP server responds, besides `/nacos`.
    pub context_path: Option<String>,
}

/// The identity and display settings of a cluster.
#[derive(Debug)]
pub struct ClusterLabel {
    /// ID of the cluster; empty while it is not known.
    id: String,
    /// ID of the cluster from whose data this one was restored or recovered.
    pub former_id: Option<String>,
    /// Display name of the cluster, if any.
    pub title: Option<String>,
    /// Display colour of the cluster, as `#rrggbb`.
    pub colour: Option<String>,
}

impl ThisNode {
    /// Describes a node that is starting now. `http_port` is the actual port; in the settings it may be 0.
    pub fn new(
        identity: &Identity,
        feature_level: u32,
        http_port: u16,
        writer: Arc<WriterMetrics>,
        settings: &Settings,
    ) -> ThisNode {
        let cluster_id = identity.cluster_id.map(|id| id.to_string());
        ThisNode {
            id: identity.node_id.0,
            cluster: ClusterLabel {
                id: cluster_id.unwrap_or_default(),
                former_id: identity.former_cluster_id.map(|id| id.to_string()),
                title: settings.cluster.name.clone(),
                colour: settings.cluster.colour.clone(),
            },
            address: format!(
                "{}:{http_port}",
                host_from_address(&settings.cluster.node_address)
            ),
            http_port,
            scheme: if settings.network.http_tls_required {
                "https"
            } else {
                "http"
            },
            console_url: settings.network.console_url.clone(),
            external_auth_fingerprint: settings.access.external_auth.fingerprint(),
            feature_level,
            data_dir: settings.storage.dir.clone(),
            writer,
            started: clock::now(),
            connections_max: settings.network.connections_max,
            request_budgets: RequestBudgets::new(settings.operation.memory_bytes),
            is_local: settings.access.exposure == Exposure::Local,
            trusted: TrustedSources {
                proxies: settings.network.trusted_proxies.clone(),
                origins: settings.network.allowed_origins.clone(),
                hosts: settings.network.allowed_hosts.clone(),
                has_only_local_clients: has_only_local_clients(&settings.network),
                context_path: settings.network.context_path.clone(),
            },
        }
    }

    /// ID of this node.
    pub fn id(&self) -> u64 {
        self.id
    }

    /// First characters of the cluster ID; empty while the ID is not known.
    pub fn short_cluster_id(&self) -> &str {
        self.cluster.id.get(..8).unwrap_or_default()
    }

    /// Fingerprint of the settings for looking up external accounts and mapping their roles.
    pub(crate) fn external_auth_fingerprint(&self) -> u64 {
        self.external_auth_fingerprint
    }

    /// ID of the cluster; empty while it is not known.
    pub fn cluster_id(&self) -> &str {
        &self.cluster.id
    }

    /// Name of the console's session cookie. It includes the cluster ID, because browsers share cookies between the
    /// ports of a host.
    pub fn session_cookie_name(&self) -> String {
        format!("rnacos-{}", self.short_cluster_id())
    }

    /// Returns the directory for a temporary file of the given size; `None` if there is not enough free space
    /// for both the file and the data imported from it.
    pub fn temp_dir_with_free_space(&self, bytes: u64) -> Option<&Path> {
        let needed = 2 * bytes + FREE_BYTES_MIN;
        let free = self.writer.free_bytes.load(Ordering::Relaxed);
        (free >= needed).then_some(&*self.data_dir)
    }

    /// The data directory.
    pub fn data_dir(&self) -> &Path {
        &self.data_dir
    }

    /// `host:port` of the HTTP port, as clients reach it.
    pub fn address(&self) -> String {
        self.address.clone()
    }

    /// Address of the web console for a browser.
    pub fn url(&self) -> String {
        format!("{}://{}", self.scheme, self.address)
    }

    /// The URL of a console page.
    pub(crate) fn console_link(&self, page: &str) -> String {
        match &self.console_url {
            Some(url) => format!("{url}/#/{page}"),
            None => format!("{}/nacos/#/{page}", self.url()),
        }
    }

    /// Whether a [`ThisNode::console_link`] can lead to this cluster from another machine.
    pub(crate) fn has_public_links(&self) -> bool {
        self.console_url.is_some() || !address::is_loopback(&self.address)
    }

    /// The HTTP port.
    pub fn http_port(&self) -> u16 {
        self.http_port
    }
}

fn host_from_address(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

fn has_only_local_clients(network: &Network) -> bool {
    let console = network.console.map(|console| console.ip());
    let is_loopback = console
        .into_iter()
        .chain([network.host])
        .all(|ip| ip.to_canonical().is_loopback());
    is_loopback && network.trusted_proxies.is_empty()
}
