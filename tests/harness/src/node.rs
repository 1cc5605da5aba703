//! The settings of a server process, for benchmarks and fault tests.

use std::ffi::OsString;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use crate::child_process::{Child, Program};
use crate::load::VerificationLevel;
use crate::readiness::start_serving;

/// Limits health checks to a port that no test registers. Checks are on, as in any new cluster, but they connect to none
/// of the made-up addresses in tests. A test of the checks allows the ports of its own listeners.
pub const UNUSED_HEALTH_CHECK_PORT: (&str, &str) = ("RNACOS_NAMING_HEALTH_CHECK_PORTS", "65535");

/// Parameters of a node. They are the same on every start, as in a real deployment.
#[derive(Debug, Clone)]
pub struct NodeSpec {
    /// Server binary.
    pub server: PathBuf,
    /// Wrapper command for the binary (`nsenter …`, `strace …`); may be empty.
    pub wrapper: Vec<OsString>,
    /// Node ID (`RNACOS_RAFT_NODE_ID`).
    pub id: u64,
    /// Address on which the node listens.
    pub host: IpAddr,
    /// HTTP port.
    pub http: u16,
    /// gRPC port.
    pub grpc: u16,
    /// Address at which other nodes connect to this node (`RNACOS_RAFT_NODE_ADDR`).
    pub advertised: String,
    /// Address of the node to join (`RNACOS_RAFT_JOIN_ADDR`); `None` if this node bootstraps a cluster.
    pub join: Option<String>,
    /// Working directory, which also contains the log output.
    pub directory: PathBuf,
    /// Data directory (`RNACOS_CONFIG_DB_DIR`).
    pub data: PathBuf,
    /// Additional environment variables. They override those derived from the other fields.
    pub extra: Vec<(String, String)>,
}

impl NodeSpec {
    /// Creates `directory` and a spec for a single node on loopback.
    pub fn standalone(server: PathBuf, id: u64, http: u16, directory: PathBuf) -> io::Result<Self> {
        std::fs::create_dir_all(&directory)?;
        let grpc = http + crate::ports::GRPC_OFFSET;
        Ok(Self {
            server,
            wrapper: Vec::new(),
            id,
            host: IpAddr::from([127, 0, 0, 1]),
            http,
            grpc,
            advertised: format!("127.0.0.1:{grpc}"),
            join: None,
            data: directory.join("db"),
            directory,
            extra: Vec::new(),
        })
    }

    /// Like [`NodeSpec::standalone`], on a free pair of ports.
    pub fn on_free_ports(server: &Path, id: u64, directory: PathBuf) -> io::Result<Self> {
        Self::standalone(server.into(), id, crate::ports::free_port_pair()?, directory)
    }

    /// Creates specs for `count` nodes on loopback, as in r-nacos' three-node example: node 1 bootstraps the
    /// cluster, and the others join it.
    pub fn cluster(server: &Path, count: usize, directory: &Path) -> io::Result<Vec<Self>> {
        let mut specs: Vec<Self> = Vec::new();
        for id in 1..=count as u64 {
            let mut spec = Self::on_free_ports(server, id, directory.join(format!("node{id}")))?;
            spec.join = specs.first().map(|founder| founder.advertised.clone());
            specs.push(spec);
        }
        Ok(specs)
    }

    /// HTTP address.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        SocketAddr::new(self.host, self.http)
    }

    /// Returns the environment variables that configure this node.
    #[must_use]
    pub fn environment(&self) -> Vec<(String, String)> {
        let mut environment: Vec<(String, String)> = [
            ("RNACOS_HTTP_PORT", self.http.to_string()),
            ("RNACOS_HTTP_CONSOLE_PORT", "0".to_owned()),
            ("RNACOS_GRPC_PORT", self.grpc.to_string()),
            ("RNACOS_SDK_HOST", self.host.to_string()),
            // Without a choice, a node would serve no other address, host name or proxy, and open no older data.
            ("RNACOS_ENABLE_OPEN_API_AUTH", "observe".to_owned()),
            (UNUSED_HEALTH_CHECK_PORT.0, UNUSED_HEALTH_CHECK_PORT.1.to_owned()),
            ("RNACOS_RAFT_NODE_ADDR", self.advertised.clone()),
            ("RNACOS_CONFIG_DB_DIR", self.data.to_string_lossy().into_owned()),
            ("RNACOS_RAFT_NODE_ID", self.id.to_string()),
            ("RUST_LOG", "info".to_owned()),
        ]
        .map(|(name, value)| (name.to_owned(), value))
        .into();
        match &self.join {
            Some(join) => environment.push(("RNACOS_RAFT_JOIN_ADDR".to_owned(), join.clone())),
            None => environment.push(("RNACOS_RAFT_AUTO_INIT".to_owned(), "true".to_owned())),
        }
        environment.retain(|(name, _)| self.extra.iter().all(|(other, _)| other != name));
        environment.extend(self.extra.iter().cloned());
        environment
    }

    /// Adds an environment variable.
    pub fn set(&mut self, name: &str, value: impl ToString) {
        self.extra.push((name.to_owned(), value.to_string()));
    }

    /// Starts the node, and waits until it returns a write that it has acknowledged.
    pub async fn start_serving(&self) -> anyhow::Result<Child> {
        start_serving(&self.program(), self.address(), VerificationLevel::Content).await
    }

    /// The command that starts the node.
    #[must_use]
    pub fn program(&self) -> Program {
        let mut words = self
            .wrapper
            .iter()
            .cloned()
            .chain([self.server.clone().into_os_string()]);
        let path = words.next().unwrap_or_default().into();
        Program {
            path,
            arguments: words.collect(),
            environment: self.environment(),
            directory: self.directory.clone(),
            output: self.directory.join("output.log"),
        }
    }
}
