//! Server settings. The order of precedence is: flag, environment, env file, default. All values are validated before
//! the server starts, and all errors are reported together.
//!
//! The sources are plain maps, so tests can use them without a process. Only [`environment`],
//! [`read_file`] and [`Settings::with`] use the real environment and file system.

mod access;
mod declaration;
mod definitions;
mod dns;
mod env_file;
mod existing_data;
mod exposure;
mod external_auth;
mod initial_data;
mod nacos;
mod persistent_volume_check;
mod proxy;
mod reading;
mod service_links;
mod sources;
mod unsupported;
mod value_parsers;

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, Read as _};
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

pub use self::access::{Access, AuthMode, ClientAuthentication};
pub use self::declaration::Setting;
use self::definitions::{RNACOS_AUDIT_DAYS, RNACOS_CONSOLE_HOST, RNACOS_SDK_HOST};
pub use self::definitions::{SETTINGS, find, settings_markdown};
pub use self::dns::Dns;
pub use self::env_file::{
    EnvFile, MalformedLine, parse as parse_env_file, strip_quotes, without_foreign_errors,
};
pub use self::exposure::{Exposure, choice_required_message};
pub use self::external_auth::{
    CALLBACK_PATHS, ExternalAuth, GroupRoles, Ldap, LdapLogin, LdapUrl, Oidc, Provider, StoredSecret,
};
pub use self::initial_data::{DataLocation, InitialData};
pub use self::nacos::nacos_variables_markdown;
use self::persistent_volume_check::VolumeProblem;
pub use self::proxy::{NoProxyHosts, Proxy};
pub use self::sources::{CLI_VARIABLES, SettingError, SettingErrors, Sources, ValueSource};
pub use self::unsupported::{UNSUPPORTED_VARIABLES, UnsupportedVariable, unsupported_variables_markdown};
pub use self::value_parsers::{Secret, parse_boolean, parse_host_port, parse_interval};
use domain::model::Subnet;
use engine::cluster::ClusterToken;
use engine::telemetry::LogFormat;
use engine::tls::peer::PeerTls;
use storage::Marker;

/// Minimum length of a backup token. Shorter ones are never accepted, as in r-nacos.
pub const BACKUP_TOKEN_BYTES_MIN: usize = 32;

/// Upper bound of the configurable maximum config content size (docs/reference/limits.md, "Names and sizes":
/// `maxContent`).
pub const CONTENT_BYTES_MAX: u64 = 10_485_760;
/// Maximum size of a settings file.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// Offset of the gRPC port from the HTTP port. SDKs rely on it.
pub const GRPC_PORT_OFFSET: u16 = 1_000;

/// All settings of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Settings for ports and sockets.
    pub network: Network,
    /// Settings for the data directory and backups.
    pub storage: Storage,
    /// Settings for cluster membership and peer connections.
    pub cluster: Cluster,
    /// Config store settings.
    pub config: Config,
    /// Service registry settings.
    pub naming: Naming,
    /// DNS server settings; `None` if the DNS port is disabled.
    pub dns: Option<Dns>,
    /// Authentication and authorization settings.
    pub access: Access,
    /// Operational settings: logging, timeouts and metrics.
    pub operation: Operation,
    /// Warnings about settings that the operator should change. The running server repeats them.
    pub persistent_warnings: Vec<String>,
}

/// Settings for ports and sockets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Network {
    /// Address on which the HTTP and gRPC ports listen.
    pub host: IpAddr,
    /// Why this node is meant for other machines; `None` if it has only default and loopback addresses.
    pub nonlocal_reason: Option<String>,
    /// HTTP port; 0 for any free port.
    pub http_port: u16,
    /// Port for gRPC and peers; 0 for any free port.
    pub grpc_port: u16,
    /// Address of the separate port for the console; `None` if there is none.
    pub console: Option<SocketAddr>,
    /// Whether the console port was set explicitly.
    pub console_is_wanted: bool,
    /// The URL at which users open the console, without a trailing slash.
    pub console_url: Option<String>,
    /// A path prefix for all routes besides `/nacos`, without a trailing slash.
    pub context_path: Option<String>,
    /// Number of runtime threads.
    pub workers: usize,
    /// Maximum number of HTTP connections.
    pub connections_max: usize,
    /// Maximum number of gRPC client connections. The default decreases as configs use more memory.
    pub grpc_connections_max: usize,
    /// Whether large gRPC messages are compressed for clients that support compression.
    pub compress: bool,
    /// Proxies and NAT gateways that are trusted to report the client's address in a request header.
    pub trusted_proxies: Vec<Subnet>,
    /// Origins whose web pages may send cross-site write requests without authentication.
    pub allowed_origins: Vec<String>,
    /// Host names that the HTTP server accepts; empty for all.
    pub allowed_hosts: Vec<String>,
    /// Whether namespace, service and group names may only contain the characters allowed by Nacos.
    pub param_check: bool,
    /// PEM files with certificate chain and key of the gRPC port; `None` for no TLS.
    pub grpc_tls: Option<(PathBuf, PathBuf)>,
    /// Whether gRPC clients must use TLS. Only true if there is a certificate.
    pub grpc_tls_required: bool,
    /// PEM files with certificate chain and key of the HTTP port; `None` for no TLS.
    pub http_tls: Option<(PathBuf, PathBuf)>,
    /// Whether HTTP clients on other machines must use TLS. Only true if there is a certificate.
    pub http_tls_required: bool,
    /// PEM file with the CA certificates for verifying client certificates; `None` if clients need no certificate.
    pub tls_client_authorities: Option<PathBuf>,
}

impl Network {
    /// Address of the HTTP port.
    pub fn http_address(&self) -> SocketAddr {
        SocketAddr::new(self.host, self.http_port)
    }

    /// Address of the port for gRPC and peers.
    pub fn grpc_address(&self) -> SocketAddr {
        SocketAddr::new(self.host, self.grpc_port)
    }
}

/// Storage settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Storage {
    /// Directory with all data of this node.
    pub dir: PathBuf,
    /// Free space in bytes below which writes are rejected. `None` for the default: 512 MiB, or a tenth of a volume
    /// smaller than 5 GiB.
    pub disk_reserve_bytes: Option<u64>,
    /// Interval at which expired history and audit rows are removed.
    pub retention_interval: Duration,
    /// Settings for automatic backups; `None` if they are disabled.
    pub backups: Option<Backups>,
    /// Token with which backup scripts written for r-nacos authenticate.
    pub backup_token: Option<Secret>,
    /// The data that a new cluster imports.
    pub initial_data: Option<InitialData>,
    /// Whether the data directory must be on a mount.
    pub requires_volume: bool,
}

/// Default of `RNACOS_AUDIT_DAYS`.
pub fn default_audit_days() -> u32 {
    u32::try_from(RNACOS_AUDIT_DAYS.default_value()).unwrap_or(u32::MAX)
}

/// Settings for automatic backups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backups {
    /// The backup directory.
    pub dir: PathBuf,
    /// Interval between two backups.
    pub every: Duration,
    /// Number of backups to retain.
    pub keep: usize,
}

/// Settings for cluster membership and peer connections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    /// Display name of the cluster.
    pub name: Option<String>,
    /// Display colour of the cluster, `#rrggbb`.
    pub colour: Option<String>,
    /// ID of this node, starting at 1.
    pub node_id: u64,
    /// Address at which other nodes reach this one, `host:port`.
    pub node_address: String,
    /// Address at which clients reach the HTTP port, `host:port`; `None` if the node does not serve a server list.
    pub client_address: Option<String>,
    /// Whether to bootstrap a cluster if the data directory is empty.
    pub auto_init: bool,
    /// Member through which to join a cluster if the data directory is empty.
    pub join_address: Option<String>,
    /// Addresses of all nodes that bootstrap the cluster together, including this one. If empty, `auto_init` and
    /// `join_address` apply.
    pub members: Vec<String>,
    /// TLS settings for connections between nodes; `None` for no TLS.
    pub peer_tls: Option<PeerTls>,
    /// Shared secret for the authentication of nodes. Without it, only nodes on the same machine are accepted.
    pub token: Option<Secret>,
    /// Highest feature level allowed by the operator; `None` for the level supported by all members.
    pub feature_level_max: Option<u32>,
    /// If true, the node answers only probes, and leaves its data directory to `rnacos restore` and `rnacos recover`.
    pub is_in_maintenance: bool,
    /// If set, this node must not bootstrap a cluster. Contains the error message with the reason and the fix.
    pub bootstrap_refusal: Option<String>,
    /// If set, a server must not start with these settings, for this reason. Commands can still use them.
    pub start_refusal: Option<String>,
}

impl Cluster {
    /// The token with which this node authenticates to its peers.
    pub fn token_for_node(&self) -> ClusterToken {
        ClusterToken::for_node(self.token_text(), self.peer_tls)
    }

    /// The token with which a CLI command authenticates to the nodes.
    pub fn token_for_cli_command(&self) -> ClusterToken {
        ClusterToken::for_cli_command(self.token_text(), self.peer_tls)
    }

    fn token_text(&self) -> &str {
        self.token.as_ref().map_or("", Secret::expose)
    }
}

/// Default consistency of reads without the parameter `consistency`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Consistency {
    /// Reads from the applied state of this node, which may lag behind.
    #[default]
    Local,
    /// Reads a state that includes every write acknowledged before the read began (ReadIndex).
    Linearizable,
}

impl Consistency {
    /// Parses the value of the request parameter.
    pub fn parse(text: &str) -> Option<Consistency> {
        match text {
            "local" => Some(Consistency::Local),
            "linearizable" => Some(Consistency::Linearizable),
            _ => None,
        }
    }
}

/// Config store settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Config {
    /// Maximum size of a config's content in bytes.
    pub content_bytes_max: usize,
    /// Number of history rows kept per config.
    pub history_max: u32,
    /// Consistency of reads that do not specify one.
    pub default_consistency: Consistency,
}

/// Service registry settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Naming {
    /// Kinds of health checks for persistent instances; `None` for the default of the cluster.
    pub health_checks: Option<HealthChecks>,
    /// Networks that health checks may access although they are excluded by default.
    pub check_networks: Vec<Subnet>,
    /// Ports that health checks may access.
    pub check_ports: Vec<RangeInclusive<u16>>,
    /// Networks of proxies between clients and this node. If a proxy fails, the instances registered through it are
    /// retained until their clients have reconnected.
    pub keep_lost: Vec<Subnet>,
    /// Whether services without instances are kept if they were created explicitly or have settings.
    pub keep_empty_services: bool,
    /// Maximum size in characters of the metadata of an instance, a cluster or a service.
    pub metadata_max: usize,
}

/// Kinds of health checks for persistent instances.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HealthChecks {
    /// No checks.
    Off,
    /// Only TCP checks, which open a connection.
    Tcp,
    /// TCP checks and HTTP requests.
    All,
}

impl HealthChecks {
    /// The checks that a node with this setting runs, given the default of its cluster.
    pub fn effective(setting: Option<HealthChecks>, is_on_by_default: bool) -> HealthChecks {
        match setting {
            Some(checks) => checks,
            None if is_on_by_default => HealthChecks::All,
            None => HealthChecks::Off,
        }
    }
}

/// Operational settings: logging, timeouts and metrics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    /// Timeout for a write or a linearizable read.
    pub write_timeout: Duration,
    /// Timeout for graceful shutdown.
    pub shutdown_timeout: Duration,
    /// Memory that the node may use, in bytes; 0 if unknown.
    pub memory_bytes: usize,
    /// Whether `/metrics` is available.
    pub metrics: bool,
    /// Networks that webhooks may reach although they are local or link-local.
    pub webhook_networks: Vec<Subnet>,
    /// URL of the proxy for webhooks and for requests to the identity provider.
    pub http_proxy: Option<Secret>,
    /// Hosts that bypass the proxy.
    pub no_proxy: Option<NoProxyHosts>,
    /// Log filter in the syntax of `tracing`.
    pub log_filter: String,
    /// Format of log lines.
    pub log_format: LogFormat,
}

impl Operation {
    /// The proxy for outgoing requests, if there is one.
    pub fn proxy(&self) -> Option<Proxy> {
        Some(Proxy {
            url: self.http_proxy.clone()?,
            direct: self.no_proxy.clone(),
        })
    }
}

impl fmt::Display for Consistency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Consistency::Local => "local",
            Consistency::Linearizable => "linearizable",
        })
    }
}

impl fmt::Display for HealthChecks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            HealthChecks::Off => "off",
            HealthChecks::Tcp => "tcp",
            HealthChecks::All => "all",
        })
    }
}

/// The settings of a node, with the warnings for its operator.
#[derive(Clone, Debug)]
pub struct LoadedSettings {
    /// The validated server settings.
    pub settings: Settings,
    /// Warnings about unknown setting names and settings without effect, logged once logging has started. Excludes
    /// those in [`Settings::persistent_warnings`], which the running server repeats.
    pub warnings: Vec<String>,
    /// Output of `--print-settings`.
    pub printed: String,
}

/// Reads the settings from flags (keyed by setting name), the environment and a file. If no file is specified, `.env`
/// is read if it exists.
///
/// # Errors
/// Returns all errors that were found.
pub fn read(
    flags: BTreeMap<String, String>,
    environment: BTreeMap<String, String>,
    file: Option<&Path>,
    read_file: impl Fn(&Path) -> io::Result<Vec<u8>>,
) -> Result<LoadedSettings, SettingErrors> {
    let mut sources = Sources::new(flags, environment);
    sources.add_file(file, &read_file);
    load(sources, read_file)
}

/// Reads and validates the settings. `read_file` also inspects the data directory and the files of Nacos.
fn load(
    mut sources: Sources,
    read_file: impl Fn(&Path) -> io::Result<Vec<u8>>,
) -> Result<LoadedSettings, SettingErrors> {
    let mut refusals = nacos::compat::adopt(&mut sources, &read_file);
    refusals.bootstrap.extend(sources.bootstrap_refusals());
    sources.detect_existing_data(|dir| {
        let mut files = ["FORMAT", "mark"].iter();
        files.any(|file| read_file(&dir.join(file)).is_ok())
    });
    let mut settings = Settings::from_sources(&mut sources);
    let mut reasons = refusals.always;
    reasons.extend(sources.existing_data().start_refusal.clone());
    let is_new = !sources.existing_data().has_data;
    if is_new {
        reasons.extend(refusals.without_data);
    }
    let is_single = settings.cluster.members.len() <= 1 && settings.cluster.join_address.is_none();
    if is_new && is_single {
        reasons.extend(refusals.bootstrap);
        reasons.extend(
            settings
                .missing_choice_refusal()
                .filter(|_| settings.cluster.auto_init),
        );
    } else if !refusals.bootstrap.is_empty() {
        let earlier = settings.cluster.bootstrap_refusal.take();
        let all = Vec::from_iter(earlier.into_iter().chain(refusals.bootstrap.iter().cloned()));
        settings.cluster.bootstrap_refusal = Some(all.join("\n"));
        settings.persistent_warnings.extend(refusals.bootstrap);
    }
    if settings.storage.requires_volume {
        let mounts = read_file(Path::new("/proc/self/mountinfo")).unwrap_or_default();
        let imports = settings
            .storage
            .initial_data
            .as_ref()
            .is_some_and(|data| data.location != DataLocation::Nowhere);
        match persistent_volume_check::find_problem(&settings.storage.dir, &String::from_utf8_lossy(&mounts))
        {
            Some(VolumeProblem::Missing(message)) => reasons.push(message),
            // Each replacement of the node would silently return to the initial data.
            Some(VolumeProblem::Temporary(message)) if is_new && is_single && imports => {
                reasons.push(message)
            }
            Some(VolumeProblem::Temporary(message)) => sources.warn_once(message),
            None => {}
        }
    }
    settings.cluster.start_refusal = (!reasons.is_empty()).then(|| reasons.join("\n"));
    if sources.is_nacos_mode()
        && reasons.is_empty()
        && settings.storage.initial_data.is_none()
        && !sources.existing_data().has_data
    {
        sources.warn_once(nacos::compat::EMPTY_START_WARNING.to_owned());
    }
    let warnings = sources.warnings();
    let is_data_local = is_new || read_file(&Marker::Local.path(&settings.storage.dir)).is_ok();
    if Exposure::of(&settings, is_data_local) == Exposure::Local {
        let host = exposure::local_listen_host(&settings.cluster).to_string();
        sources.show_default(&[RNACOS_SDK_HOST.name, RNACOS_CONSOLE_HOST.name], &host);
    }
    let mut printed = sources.render_effective_settings();
    for warning in warnings.iter().chain(&settings.persistent_warnings) {
        printed.push_str(&format!("# warning: {warning}\n"));
    }
    sources.finish()?;
    Ok(LoadedSettings {
        settings,
        warnings,
        printed,
    })
}

/// The environment of this process.
pub fn environment() -> BTreeMap<String, String> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.to_string_lossy().into_owned())))
        .collect()
}

/// Reads a settings file.
///
/// # Errors
/// The file cannot be read, or is larger than 1 MiB.
pub fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path)?;
    file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(io::Error::other("the file exceeds 1 MiB"));
    }
    Ok(bytes)
}

impl Settings {
    /// Like [`read`], with only these flags (setting name, value), and without the environment and an env file.
    ///
    /// # Errors
    /// Same as [`read`].
    pub fn with(overrides: &[(&str, &str)]) -> Result<Settings, SettingErrors> {
        let given = overrides
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect();
        let sources = Sources::new(given, BTreeMap::new());
        let loaded = load(sources, read_file)?;
        Ok(loaded.settings)
    }
}

#[cfg(test)]
mod tests;

#[cfg(test)]
use watchdog as _;
