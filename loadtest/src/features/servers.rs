//! The server processes of a run.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;
use harness::child_process::Child;
use harness::node::NodeSpec;

use crate::authentication::login;

const ADMINISTRATOR: &str = "nacos";
pub(super) const PASSWORD: &str = "loadtest-password";

pub(super) struct Server {
    pub(super) address: SocketAddr,
    /// The login of the administrator, if the server has one.
    pub(super) token: Option<String>,
    binary: PathBuf,
    process: Child,
}

impl Server {
    /// Starts rnacos or r-nacos with a console that requires no login.
    pub(super) async fn start_open(binary: &Path, directory: &Path) -> anyhow::Result<Self> {
        let mut node = node_spec(binary, directory)?;
        node.set("RNACOS_ENABLE_OPEN_API_AUTH", "false");
        // The first is the setting of rnacos, the second that of r-nacos.
        node.set("RNACOS_ENABLE_CONSOLE_AUTH", "false");
        node.set("RNACOS_ENABLE_NO_AUTH_CONSOLE", "true");
        Self::start(node).await
    }

    /// Starts rnacos with an administrator and a key for secrets.
    pub(super) async fn start_with_logins(binary: &Path, directory: &Path) -> anyhow::Result<Self> {
        let mut node = node_spec(binary, directory)?;
        let key = Command::new(&node.server).args(["secret", "new-key"]).output()?;
        anyhow::ensure!(key.status.success(), "`secret new-key` failed");
        let key_file = directory.join("secrets.key");
        std::fs::write(&key_file, key.stdout)?;
        node.set("RNACOS_SECRETS_KEY_FILE", key_file.display());
        node.set("RNACOS_TOKEN_SECRET_KEY", "loadtest".repeat(8));
        node.set("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD);
        node.set("RNACOS_CONFIG_HISTORY_MAX", 1000);
        let mut server = Self::start(node).await?;
        server.token = Some(login(server.address, ADMINISTRATOR, PASSWORD).await?);
        Ok(server)
    }

    async fn start(node: NodeSpec) -> anyhow::Result<Self> {
        Ok(Self {
            process: node.start_serving().await?,
            address: node.address(),
            token: None,
            binary: node.server,
        })
    }

    pub(super) fn pid(&self) -> u32 {
        self.process.pid()
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// The command line, logged in to this server and to any remote registry of the run.
    pub(super) fn command(&self, directory: &Path) -> Command {
        let mut command = Command::new(&self.binary);
        command.env_clear().current_dir(directory);
        command.env("HOME", directory);
        command.env("EDITOR", "/bin/cp edited.txt");
        command.env("RNACOS_URL", self.url());
        command.env("RNACOS_REMOTE_USER", ADMINISTRATOR);
        command.env("RNACOS_REMOTE_PASSWORD", PASSWORD);
        command.envs(self.token.iter().map(|token| ("RNACOS_TOKEN", token)));
        command
    }
}

fn node_spec(binary: &Path, directory: &Path) -> anyhow::Result<NodeSpec> {
    let path = std::fs::canonicalize(binary).with_context(|| binary.display().to_string())?;
    let mut node = NodeSpec::on_free_ports(&path, 1, directory.to_owned())?;
    node.set("RUST_LOG", "warn");
    Ok(node)
}
