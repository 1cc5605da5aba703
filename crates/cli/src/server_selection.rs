//! Ensures that a command reaches the server that the user selected. A URL, a profile, a data directory and a port can
//! each select a server, and not every command uses all of them. None of them is ignored without a warning.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs as _, UdpSocket};
use std::path::PathBuf;

use crate::output::warn;
use crate::{Failure, profile};
use domain::model::nearest_name;
use engine::local_command::LocalNode;
use settings::{CLI_VARIABLES, Settings};

const DATA_DIR_SETTINGS: [&str; 2] = ["RNACOS_DATA_DIR", "RNACOS_CONFIG_DB_DIR"];
const HTTP_PORT_SETTINGS: [&str; 1] = ["RNACOS_HTTP_PORT"];

/// The flags, environment variables and settings file values that can select a server.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServerSelection {
    /// The value of `--url`, or of `RNACOS_URL` if the command supports that flag.
    pub(crate) url: Option<String>,
    /// The value of `--profile`, or of its environment variable if the command supports that flag.
    pub(crate) profile: Option<String>,
    /// Settings that are given as flags.
    pub(crate) flags: BTreeMap<String, String>,
    pub(crate) environment: BTreeMap<String, String>,
    /// The settings file, and its values.
    pub(crate) file: (PathBuf, BTreeMap<String, String>),
    /// Whether a flag names the settings file.
    pub(crate) is_file_named: bool,
    /// Whether the command needs a namespace, and none is given.
    pub(crate) uses_default_namespace: bool,
}

impl ServerSelection {
    /// Selects the server for a command that uses the HTTP API. Stores the address of the local node in the settings.
    ///
    /// # Errors
    /// A flag selects a node that is not running, or a different node than the URL; or only the settings file selects the
    /// server or the namespace.
    pub(crate) fn select_server(&self, settings: &mut Settings) -> Result<(), Failure> {
        self.check_settings_file()?;
        self.warn_about_misspelled_variables();
        let directory = settings.storage.dir.clone();
        let node = self
            .is_any_setting_set(&DATA_DIR_SETTINGS)
            .then(|| LocalNode::from_data_dir(&directory));
        let directory = directory.display();
        let url = self.effective_url();
        let network = &mut settings.network;
        match node {
            Some(LocalNode::Running(node)) => {
                let port = node.http.port();
                if url.is_none()
                    && self.is_any_setting_set(&HTTP_PORT_SETTINGS)
                    && ![0, port].contains(&network.http_port)
                {
                    let reason = format!(
                        "the node with data directory {directory} uses HTTP port {port}, not {}",
                        network.http_port
                    );
                    // The configured HTTP port takes precedence over the data directory, unless the directory was given
                    // as a flag.
                    if !self.is_set_by_flag(&DATA_DIR_SETTINGS) {
                        warn(reason);
                        return Ok(());
                    }
                    self.reject_if_set_by_flag(
                        &HTTP_PORT_SETTINGS,
                        &reason,
                        "remove either --data-dir or --http-port",
                    )?;
                }
                if !self.is_set_by_flag(&HTTP_PORT_SETTINGS) || network.http_port == 0 || url.is_none() {
                    network.host = node.http.ip();
                    network.http_port = port;
                    network.grpc_port = node.grpc_port;
                }
            }
            Some(LocalNode::Stopped) if url.is_none() || self.is_set_by_flag(&DATA_DIR_SETTINGS) => {
                let reason = format!("no node is running with data directory {directory}");
                self.reject_if_set_by_flag(
                    &DATA_DIR_SETTINGS,
                    &reason,
                    "start the node, or select a server with --url only",
                )?;
            }
            Some(LocalNode::Unknown)
                if self.is_set_by_flag(&DATA_DIR_SETTINGS)
                    && !self.is_any_setting_set(&HTTP_PORT_SETTINGS) =>
            {
                warn(format_args!(
                    "cannot read the node's port from {directory}; set --http-port if the port is not {}",
                    network.http_port
                ));
            }
            _ => {}
        }
        let is_local =
            matches!(node, Some(LocalNode::Running(_))) || self.is_any_setting_set(&HTTP_PORT_SETTINGS);
        let local = SocketAddr::new(network.host, network.http_port);
        match url.filter(|url| is_local && !is_url_of_local_node(url, local)) {
            Some(url) => self.reject_url_mismatch(&url, local),
            None => Ok(()),
        }
    }

    /// Reports that `url` is not the local node: an error if a flag selected that node, otherwise a warning.
    fn reject_url_mismatch(&self, url: &str, local: SocketAddr) -> Result<(), Failure> {
        let reason = format!(
            "URL {} does not match the local node at {local} (selected by the data directory or HTTP port \
             setting)",
            domain::model::without_credentials(url)
        );
        self.reject_if_set_by_flag(
            &[&DATA_DIR_SETTINGS[..], &HTTP_PORT_SETTINGS].concat(),
            &reason,
            "select either a local node (--data-dir, --http-port) or a URL (--url, RNACOS_URL, --profile), not both",
        )
    }

    /// Warns if a URL is given to a command that does not use the HTTP API. `instead` describes what the command uses.
    pub(crate) fn warn_if_url_ignored(&self, instead: &str) {
        for (name, value) in [("RNACOS_URL", &self.url), ("RNACOS_PROFILE", &self.profile)] {
            if value.is_some() || self.environment.get(name).is_some_and(|value| !value.is_empty()) {
                warn(format_args!("{name} is ignored: this command uses {instead}"));
            }
        }
    }

    /// For a command that changes the local node, and ignores `RNACOS_URL` and profiles. `flag` selects another node.
    ///
    /// # Errors
    /// They name another server, and neither `-e` nor `--data-dir` confirms the local node.
    pub(crate) fn check_url_is_local(&self, settings: &Settings, flag: &str) -> Result<(), Failure> {
        let variable = |name: &str| {
            self.environment
                .get(name)
                .filter(|value| !value.is_empty())
                .cloned()
        };
        let from_environment = ServerSelection {
            url: variable("RNACOS_URL"),
            profile: variable("RNACOS_PROFILE"),
            ..ServerSelection::default()
        };
        let Some(url) = from_environment.effective_url() else {
            return Ok(());
        };
        let local = match LocalNode::from_data_dir(&settings.storage.dir) {
            LocalNode::Running(node) => node.http,
            _ => SocketAddr::new(settings.network.host, settings.network.http_port),
        };
        if self.is_file_named || self.is_set_by_flag(&DATA_DIR_SETTINGS) || is_url_of_local_node(&url, local)
        {
            return Ok(());
        }
        Err(Failure::Failed(format!(
            "nothing was changed: RNACOS_URL or RNACOS_PROFILE selects {}, but this command would use the local node; \
             name the server with {flag}, or the local node with -e or --data-dir",
            domain::model::without_credentials(&url)
        )))
    }

    /// Checks that the port settings select the same node as the data directory, for a command that reaches the node
    /// through that directory.
    ///
    /// # Errors
    /// `--http-port` selects another node.
    pub(crate) fn select_directory(&self, settings: &Settings) -> Result<(), Failure> {
        let directory = settings.storage.dir.display();
        self.warn_if_url_ignored(&format!("the node with data directory {directory}"));
        match LocalNode::from_data_dir(&settings.storage.dir) {
            LocalNode::Running(node)
                if self.is_any_setting_set(&HTTP_PORT_SETTINGS)
                    && ![0, node.http.port()].contains(&settings.network.http_port) =>
            {
                let reason = format!(
                    "the node with data directory {directory} uses HTTP port {}, not {}",
                    node.http.port(),
                    settings.network.http_port
                );
                self.reject_if_set_by_flag(&HTTP_PORT_SETTINGS, &reason, "select the node with --data-dir")
            }
            _ => Ok(()),
        }
    }

    /// For `rnacos cluster` without `--at`: the gRPC address of the node whose data directory is given.
    ///
    /// # Errors
    /// `--data-dir` selects a node that is not running.
    pub(crate) fn select_member(&self, settings: &Settings) -> Result<Option<String>, Failure> {
        if !self.is_any_setting_set(&DATA_DIR_SETTINGS)
            || self.is_any_setting_set(&["RNACOS_RAFT_NODE_ADDR", "RNACOS_RAFT_JOIN_ADDR"])
        {
            return Ok(None);
        }
        let directory = &settings.storage.dir;
        match LocalNode::from_data_dir(directory) {
            LocalNode::Running(node) => Ok(Some(
                SocketAddr::new(connect_address(node.http.ip()), node.grpc_port).to_string(),
            )),
            LocalNode::Stopped => {
                let reason = format!("no node is running with data directory {}", directory.display());
                self.reject_if_set_by_flag(&DATA_DIR_SETTINGS, &reason, "select a cluster member with --at")
                    .map(|()| None)
            }
            LocalNode::Unknown => Ok(None),
        }
    }

    /// Fails if one of these settings is given as a flag. An environment variable or a settings file may be
    /// meant for a server in the same environment, so it only causes a warning.
    fn reject_if_set_by_flag(&self, names: &[&str], reason: &str, advice: &str) -> Result<(), Failure> {
        if self.is_set_by_flag(names) {
            return Err(Failure::Failed(format!("{reason}; {advice}")));
        }
        warn(reason);
        Ok(())
    }

    fn is_set_by_flag(&self, names: &[&str]) -> bool {
        contains_any_key(&self.flags, names)
    }

    fn is_any_setting_set(&self, names: &[&str]) -> bool {
        [&self.flags, &self.environment, &self.file.1]
            .iter()
            .any(|values| contains_any_key(values, names))
    }

    /// Returns the URL in effect. An invalid profile is not reported here, but when the client is created.
    fn effective_url(&self) -> Option<String> {
        let given = self
            .url
            .as_ref()
            .map(|url| settings::strip_quotes(url).unwrap_or_else(|| url.clone()));
        given.or_else(|| profile::read(self.profile.as_ref()?).ok()?.remove("RNACOS_URL"))
    }

    /// The settings file selects no server and no namespace, so the command would silently use the defaults.
    fn check_settings_file(&self) -> Result<(), Failure> {
        let (path, file) = &self.file;
        let has_server = self.url.is_some() || self.profile.is_some();
        let variables = [
            ("RNACOS_URL", has_server),
            ("RNACOS_PROFILE", has_server),
            ("RNACOS_NAMESPACE", !self.uses_default_namespace),
        ];
        for (name, is_replaced) in variables {
            if contains_any_key(file, &[name]) && !is_replaced {
                return Err(Failure::Failed(format!(
                    "{name} has no effect in {}: move it to the environment or to a CLI profile",
                    path.display()
                )));
            }
        }
        Ok(())
    }

    fn warn_about_misspelled_variables(&self) {
        let is_unknown =
            |name: &&String| settings::find(name).is_none() && !CLI_VARIABLES.contains(&name.as_str());
        for name in self.environment.keys().filter(is_unknown) {
            // Kubernetes sets RNACOS_PORT for a Service named rnacos, and NACOS_URL belongs to other tools.
            let is_ours = name.to_ascii_uppercase().starts_with("RNACOS_");
            if is_ours && let Some(meant) = nearest_name(name, CLI_VARIABLES, 2) {
                warn(format_args!(
                    "unknown environment variable {name} is ignored; did you mean {meant}?"
                ));
            }
        }
    }
}

fn contains_any_key(values: &BTreeMap<String, String>, names: &[&str]) -> bool {
    names
        .iter()
        .any(|name| values.get(*name).is_some_and(|value| !value.trim().is_empty()))
}

/// Returns the local address to connect to for a server that listens on `ip`.
pub(crate) fn connect_address(ip: IpAddr) -> IpAddr {
    if ip.is_unspecified() {
        Ipv4Addr::LOCALHOST.into()
    } else {
        ip
    }
}

/// Whether one of the URLs points to the local node that listens on this address. An invalid URL is reported later.
fn is_url_of_local_node(urls: &str, node: SocketAddr) -> bool {
    let Ok(urls) = client::parse_nacos_urls(urls) else {
        return true;
    };
    let is_node = |at: SocketAddr| {
        if node.ip().is_unspecified() {
            // Binding succeeds only if the IP address belongs to this machine.
            UdpSocket::bind((at.ip(), 0)).is_ok()
        } else {
            at.ip() == node.ip()
        }
    };
    urls.iter().filter(|url| url.port == node.port()).any(|url| {
        let addresses = (url.host.as_str(), url.port).to_socket_addrs();
        addresses.is_ok_and(|mut all| all.any(is_node))
    })
}
