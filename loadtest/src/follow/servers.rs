//! The two servers of a sync measurement: the local rnacos and the remote registry.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use harness::http::{Connection, encode_form, write_form, write_request};
use harness::instances::{InstanceList, list_request};
use harness::load::{CONFIGS_PATH, VerificationLevel};
use serde_json::Value;
use tokio::time::timeout;

use crate::compared_servers::{ProcessSpec, RunningServer, ServerSpec};

/// The API route for sync operations.
pub(super) const SYNC_API_PATH: &str = "/nacos/v3/console/rnacos/follow";
/// Request timeout. The first list queries on a loaded server are slow.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// Group of all configs.
pub(super) const GROUP: &str = harness::instances::GROUP;

/// A server binary: rnacos or r-nacos.
#[derive(Debug, Clone)]
pub struct ServerBinary {
    /// Path of the program.
    pub path: PathBuf,
    /// Whether the binary is r-nacos rather than rnacos.
    pub is_r_nacos: bool,
}

impl ServerBinary {
    /// Returns the launch specification for this server binary.
    pub(super) fn to_server_spec(&self, nodes: usize) -> ServerSpec {
        let nodes = (1..=nodes).map(|number| self.node_spec(number, nodes)).collect();
        ServerSpec {
            name: if self.is_r_nacos { "r-nacos" } else { "rnacos" }.to_owned(),
            nodes,
            check: VerificationLevel::Content,
            sync_metric: String::new(),
        }
    }

    fn node_spec(&self, number: usize, nodes: usize) -> ProcessSpec {
        let id = number.to_string();
        let mut environment: BTreeMap<String, String> = [
            ("RNACOS_HTTP_PORT", "{http}"),
            ("RNACOS_GRPC_PORT", "{grpc}"),
            ("RNACOS_SDK_HOST", "127.0.0.1"),
            ("RNACOS_DATA_DIR", "{dir}/db"),
            ("RUST_LOG", "warn"),
        ]
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into();
        let mut set = |name: &str, value: &str| environment.insert(name.to_owned(), value.to_owned());
        if self.is_r_nacos {
            set("RNACOS_HTTP_CONSOLE_PORT", "{spare}");
            set("RNACOS_CONSOLE_HOST", "127.0.0.1");
        } else {
            set("RNACOS_HTTP_CONSOLE_PORT", "0");
            set("RNACOS_ENABLE_CONSOLE_AUTH", "false");
        }
        if nodes > 1 {
            set("RNACOS_RAFT_NODE_ID", &id);
            set("RNACOS_RAFT_NODE_ADDR", "127.0.0.1:{grpc}");
            if number > 1 {
                set("RNACOS_RAFT_JOIN_ADDR", "127.0.0.1:{grpc.1}");
            }
        }
        ProcessSpec {
            command: vec![self.path.to_string_lossy().into_owned()],
            environment,
        }
    }

    /// Starts the server in its own directory.
    pub(super) async fn start(&self, nodes: usize, dir: &Path) -> anyhow::Result<RunningServer> {
        let dir = dir.join(if self.is_r_nacos { "r-nacos" } else { "rnacos" });
        RunningServer::start(&self.to_server_spec(nodes), &dir).await
    }
}

/// An HTTP client that sends requests to one registry node sequentially.
#[derive(Debug)]
pub(super) struct RegistryClient {
    pub(super) address: SocketAddr,
    connection: Option<Connection>,
    request: Vec<u8>,
}

impl RegistryClient {
    pub(super) fn new(address: SocketAddr) -> RegistryClient {
        RegistryClient {
            address,
            connection: None,
            request: Vec::new(),
        }
    }

    pub(super) async fn get(&mut self, target: &str) -> anyhow::Result<(u16, Vec<u8>)> {
        write_request(&mut self.request, "GET", &self.address.to_string(), target);
        self.send().await
    }

    pub(super) async fn send_form(
        &mut self,
        verb: &str,
        target: &str,
        form: &[(&str, &str)],
    ) -> anyhow::Result<(u16, Vec<u8>)> {
        let authority = self.address.to_string();
        write_form(
            &mut self.request,
            verb,
            &authority,
            target,
            encode_form(form).as_bytes(),
        );
        self.send().await
    }

    async fn send(&mut self) -> anyhow::Result<(u16, Vec<u8>)> {
        let mut connection = match self.connection.take().filter(Connection::is_usable) {
            Some(connection) => connection,
            None => timeout(REQUEST_TIMEOUT, Connection::open(self.address)).await??,
        };
        let response = timeout(REQUEST_TIMEOUT, connection.exchange(&self.request)).await;
        let response = response.with_context(|| format!("{} is not responding", self.address))??;
        let response = (response.status, response.body.to_vec());
        self.connection = Some(connection);
        Ok(response)
    }

    pub(super) async fn publish(&mut self, data_id: &str, content: &str) -> anyhow::Result<()> {
        let form = [("dataId", data_id), ("group", GROUP), ("content", content)];
        let (status, body) = self.send_form("POST", CONFIGS_PATH, &form).await?;
        let is_done = status == 200 && body == b"true";
        anyhow::ensure!(
            is_done,
            "publish {data_id}: {status} {}",
            String::from_utf8_lossy(&body)
        );
        Ok(())
    }

    pub(super) async fn get_config(&mut self, data_id: &str) -> anyhow::Result<Option<String>> {
        let query = encode_form(&[("dataId", data_id), ("group", GROUP)]);
        let (status, body) = self.get(&format!("{CONFIGS_PATH}?{query}")).await?;
        Ok((status == 200).then(|| String::from_utf8_lossy(&body).into_owned()))
    }

    /// Returns the IDs of the listed instances, or `None` if the server currently cannot serve the query.
    pub(super) async fn list_instances(&mut self, service: &str) -> anyhow::Result<Option<Vec<u32>>> {
        list_request(&mut self.request, &self.address.to_string(), service);
        let (status, body) = self.send().await?;
        if status != 200 {
            return Ok(None);
        }
        Ok(Some(InstanceList::parse(&body)?.instance_ids()))
    }

    /// Starts syncing with the other server.
    pub(super) async fn start_sync(&mut self, other: SocketAddr) -> anyhow::Result<()> {
        let url = format!("http://{other}");
        let (status, body) = self
            .send_form("POST", SYNC_API_PATH, &[("url", &url), ("confirmed", "true")])
            .await?;
        anyhow::ensure!(
            status == 200,
            "follow: {status} {}",
            String::from_utf8_lossy(&body)
        );
        Ok(())
    }

    /// Returns the sync status.
    pub(super) async fn sync_status(&mut self) -> anyhow::Result<Value> {
        let (_, body) = self.get(SYNC_API_PATH).await?;
        let mut response: Value = serde_json::from_slice(&body)?;
        Ok(response["data"].take())
    }
}
