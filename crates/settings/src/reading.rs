//! Reads each group of settings from their sources, and checks that they are consistent.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use super::{
    BACKUP_TOKEN_BYTES_MIN, Backups, CONTENT_BYTES_MAX, Cluster, Config, Consistency, DEFAULT_DATA_DIR,
    GRPC_PORT_OFFSET, HealthChecks, LogFormat, Naming, Network, Operation, Settings, Sources, Storage,
    access, dns, exposure, nacos, value_parsers,
};
use engine::capacity;
use engine::tls::peer::PeerTls;
use domain::model::FEATURE_LEVEL_FLOOR;
use domain::model::address;
use domain::model::validate::METADATA_MAX;

/// Minimum of `RNACOS_MEMORY`. A lower value is assumed to be missing its unit.
const MEMORY_BYTES_MIN: u64 = 64 << 20;
/// File descriptors not available to HTTP connections, reserved for logs, tables, peers and gRPC.
const NON_HTTP_FILE_DESCRIPTORS: u64 = 1_024;
/// Offset of the console port from the HTTP port, as in r-nacos.
const CONSOLE_PORT_OFFSET: u16 = 2_000;

impl Settings {
    /// Reads all settings. Errors are collected in `sources`; the result is only valid if there are none.
    pub(super) fn from_sources(sources: &mut Sources) -> Settings {
        let memory_bytes =
            sources.read_or_default("RNACOS_MEMORY", parse_memory_size, capacity::memory_bytes);
        let mut network = read_network_settings(sources, memory_bytes);
        let storage = read_storage_settings(sources);
        let cluster = read_cluster_settings(sources, &network);
        let config = read_config_settings(sources);
        let naming = read_naming_settings(sources, &network);
        let dns = dns::read(sources, &network);
        network.nonlocal_reason = exposure::find_nonlocal_reason(sources, &network, &cluster, dns.as_ref());
        let is_console_local = network.console.is_none_or(|console| console.ip().is_loopback());
        let access = access::read(sources, network.host.is_loopback() && is_console_local);
        let operation = read_operational_settings(sources, memory_bytes);
        let nacos = nacos::check_sources(sources);
        let cluster = Cluster {
            bootstrap_refusal: nacos.bootstrap_refusal_reason(),
            ..cluster
        };
        let ineffective = sources.persistent_warnings().iter().cloned();
        let exposed = access.external_auth.exposure();
        let persistent_warnings = nacos
            .warnings
            .into_iter()
            .chain(ineffective)
            .chain(exposed)
            .collect();
        Settings {
            network,
            storage,
            cluster,
            config,
            naming,
            dns,
            access,
            operation,
            persistent_warnings,
        }
    }
}

fn parse_memory_size(text: &str) -> value_parsers::ParseResult<usize> {
    match value_parsers::parse_byte_size(text)? {
        ..MEMORY_BYTES_MIN => Err("expected a size of at least 64MiB with a unit, such as 24GiB".to_owned()),
        bytes => Ok(usize::try_from(bytes).unwrap_or(usize::MAX)),
    }
}

/// Reads the HTTP port and the gRPC port.
fn read_ports(sources: &mut Sources) -> (u16, u16) {
    let http_port = sources.read_or_default("RNACOS_HTTP_PORT", value_parsers::parse_port, || 8848);
    let derived = if http_port == 0 {
        Some(0)
    } else {
        http_port.checked_add(GRPC_PORT_OFFSET)
    };
    let grpc_port = sources.read_or_default("RNACOS_GRPC_PORT", value_parsers::parse_port, || {
        derived.unwrap_or(0)
    });
    if derived.is_none() && !sources.is_set("RNACOS_GRPC_PORT") {
        sources.report_error(
            "RNACOS_HTTP_PORT",
            "the gRPC port (HTTP port + 1000) is out of range: use at most 64535, or set RNACOS_GRPC_PORT",
        );
    }
    if http_port == grpc_port && http_port != 0 {
        sources.report_error("RNACOS_GRPC_PORT", "the gRPC port must differ from the HTTP port");
    }
    (http_port, grpc_port)
}

fn read_network_settings(sources: &mut Sources, memory_bytes: usize) -> Network {
    let (http_port, grpc_port) = read_ports(sources);
    let grpc_tls = read_certificate_paths(sources, ["RNACOS_GRPC_TLS_CERT_FILE", "RNACOS_GRPC_TLS_KEY_FILE"]);
    let http_tls = read_certificate_paths(sources, ["RNACOS_HTTP_TLS_CERT_FILE", "RNACOS_HTTP_TLS_KEY_FILE"]);
    let grpc_tls_required =
        sources.read_or_default("RNACOS_GRPC_TLS_REQUIRED", value_parsers::parse_boolean, || false);
    if grpc_tls_required && grpc_tls.is_none() {
        sources.report_error(
            "RNACOS_GRPC_TLS_REQUIRED",
            "TLS requires a certificate: set RNACOS_GRPC_TLS_CERT_FILE and RNACOS_GRPC_TLS_KEY_FILE",
        );
    }
    let http_tls_required =
        sources.read_or_default("RNACOS_HTTP_TLS_REQUIRED", value_parsers::parse_boolean, || false);
    if http_tls_required && http_tls.is_none() && grpc_tls.is_none() {
        sources.report_error(
            "RNACOS_HTTP_TLS_REQUIRED",
            "TLS requires a certificate: set RNACOS_HTTP_TLS_CERT_FILE and RNACOS_HTTP_TLS_KEY_FILE",
        );
    }
    let authorities = sources.read_optional("RNACOS_TLS_CLIENT_CA_FILE", value_parsers::parse_string);
    if authorities.is_some() && grpc_tls.is_none() && http_tls.is_none() {
        sources.report_error(
            "RNACOS_TLS_CLIENT_CA_FILE",
            "TLS is not enabled on any port: set RNACOS_GRPC_TLS_CERT_FILE and RNACOS_GRPC_TLS_KEY_FILE",
        );
    }
    for name in ["RNACOS_GRPC_TLS_REQUIRED", "RNACOS_HTTP_TLS_REQUIRED"] {
        if authorities.is_some() && !sources.is_set(name) {
            sources.report_error(
                name,
                "a client that uses plaintext bypasses RNACOS_TLS_CLIENT_CA_FILE: set this to true to reject such \
                 clients (recommended), or to false to serve them without a certificate",
            );
        }
    }
    let cores = || std::thread::available_parallelism().map_or(2, std::num::NonZero::get);
    let host = read_listen_host(sources);
    let console = read_console_address(sources, host, http_port);
    Network {
        host,
        nonlocal_reason: None,
        console,
        console_is_wanted: sources.is_explicit("RNACOS_HTTP_CONSOLE_PORT"),
        console_url: sources.read_optional("RNACOS_CONSOLE_URL", value_parsers::parse_console_url),
        context_path: read_context_path(sources),
        http_port,
        grpc_port,
        workers: sources.read_or_default("RNACOS_HTTP_WORKERS", value_parsers::parse_count, cores),
        connections_max: sources.read_or_default(
            "RNACOS_HTTP_CONNECTIONS_MAX",
            value_parsers::parse_count,
            default_connection_limit,
        ),
        grpc_connections_max: sources.read_or_default(
            "RNACOS_GRPC_CONNECTIONS_MAX",
            value_parsers::parse_count,
            || capacity::connections_max_for_memory(memory_bytes),
        ),
        compress: sources.read_or_default("RNACOS_COMPRESS", value_parsers::parse_boolean, || true),
        trusted_proxies: sources
            .read_optional("RNACOS_TRUSTED_PROXIES", value_parsers::parse_networks)
            .unwrap_or_default(),
        allowed_origins: sources
            .read_optional("RNACOS_HTTP_ALLOWED_ORIGINS", value_parsers::parse_origins)
            .unwrap_or_default(),
        allowed_hosts: sources
            .read_optional("RNACOS_HTTP_ALLOWED_HOSTS", value_parsers::parse_host_names)
            .unwrap_or_default(),
        param_check: sources.read_or_default("RNACOS_PARAM_CHECK", value_parsers::parse_boolean, || true),
        http_tls: http_tls.or_else(|| grpc_tls.clone()),
        grpc_tls,
        grpc_tls_required,
        http_tls_required,
        tls_client_authorities: authorities.map(PathBuf::from),
    }
}

fn read_context_path(sources: &mut Sources) -> Option<String> {
    let is_segment = |it: &str| {
        !it.trim_matches('.').is_empty()
            && it
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-_.~".contains(c))
    };
    sources.read_optional("RNACOS_CONTEXT_PATH", |text| {
        match text.trim().trim_matches('/') {
            "" | "nacos" => Ok(None),
            path if path.split('/').all(is_segment) => Ok(Some(format!("/{path}"))),
            _ => Err("expected a path of letters, digits and -_.~, such as /config".to_owned()),
        }
    })?
}

/// Reads the listen address of the console; `None` if its port is 0.
fn read_console_address(sources: &mut Sources, host: IpAddr, http_port: u16) -> Option<SocketAddr> {
    let default = if http_port == 0 {
        None
    } else {
        http_port.checked_add(CONSOLE_PORT_OFFSET)
    };
    let console_port = sources.read_or_default("RNACOS_HTTP_CONSOLE_PORT", value_parsers::parse_port, || {
        default.unwrap_or(0)
    });
    let console_host =
        sources.read_or_default("RNACOS_CONSOLE_HOST", value_parsers::parse_ip_address, || host);
    (console_port != 0).then(|| SocketAddr::new(console_host, console_port))
}

/// The address to listen on. The default is all interfaces: IPv6 if the node address or the Kubernetes cluster uses
/// IPv6, else IPv4.
fn read_listen_host(sources: &mut Sources) -> IpAddr {
    let own = sources.value("RNACOS_RAFT_NODE_ADDR");
    let own = own.and_then(|own| address::parse_ip(address::split_host_port(own.trim()).0));
    let everywhere = match own.or_else(|| address::parse_ip(&sources.value("KUBERNETES_SERVICE_HOST")?)) {
        Some(IpAddr::V6(_)) => Ipv6Addr::UNSPECIFIED.into(),
        _ => IpAddr::from([0, 0, 0, 0]),
    };
    sources.read_or_default("RNACOS_SDK_HOST", value_parsers::parse_ip_address, || everywhere)
}

/// Reads the paths of a certificate chain and its key, which must be set together.
fn read_certificate_paths(sources: &mut Sources, names: [&'static str; 2]) -> Option<(PathBuf, PathBuf)> {
    let files = names.map(|name| sources.read_optional(name, value_parsers::parse_string));
    match files {
        [Some(certificate), Some(key)] => Some((certificate.into(), key.into())),
        [None, None] => None,
        [certificate, _] => {
            let missing = if certificate.is_some() { 1 } else { 0 };
            let together = format!("set both {} and {}", names[0], names[1]);
            sources.report_error(names[missing], &together);
            None
        }
    }
}

/// Default for the maximum number of connections, derived from the open file limit.
fn default_connection_limit() -> usize {
    match engine::platform::open_files_max() {
        Some(files) => {
            usize::try_from(files.saturating_sub(NON_HTTP_FILE_DESCRIPTORS).max(64)).unwrap_or(usize::MAX)
        }
        None => 10_000,
    }
}

fn read_storage_settings(sources: &mut Sources) -> Storage {
    let dir = sources.read_or_default("RNACOS_CONFIG_DB_DIR", value_parsers::parse_string, || {
        DEFAULT_DATA_DIR.to_owned()
    });
    let dir = sources.read_or_default("RNACOS_DATA_DIR", value_parsers::parse_string, || dir);
    let backup_token = sources.read_optional("RNACOS_BACKUP_TOKEN", value_parsers::parse_secret);
    if backup_token
        .as_ref()
        .is_some_and(|token| token.expose().len() < BACKUP_TOKEN_BYTES_MIN)
    {
        sources.warn(format!(
            "RNACOS_BACKUP_TOKEN has no effect: it must have at least {BACKUP_TOKEN_BYTES_MIN} characters"
        ));
    }
    Storage {
        dir: PathBuf::from(dir),
        disk_reserve_bytes: sources.read_optional("RNACOS_DISK_RESERVE", value_parsers::parse_byte_size),
        retention_interval: Duration::from_millis(sources.read_or_default(
            "RNACOS_RETENTION_INTERVAL_MS",
            value_parsers::parse_positive_integer,
            || 3_600_000,
        )),
        backups: read_backup_settings(sources),
        backup_token,
        initial_data: super::InitialData::read(sources),
        requires_volume: sources.read_or_default(
            "RNACOS_REQUIRE_VOLUME",
            value_parsers::parse_boolean,
            || false,
        ),
    }
}

fn read_backup_settings(sources: &mut Sources) -> Option<Backups> {
    let dir = sources.read_optional("RNACOS_BACKUP_DIR", value_parsers::parse_string);
    let every = sources.read_optional("RNACOS_BACKUP_EVERY", value_parsers::parse_interval);
    let keep = sources.read_or_default("RNACOS_BACKUP_KEEP", value_parsers::parse_count, || 7);
    dir.map(|dir| Backups {
        dir: dir.into(),
        every: every.unwrap_or(Duration::from_secs(86_400)),
        keep,
    })
}

fn read_cluster_settings(sources: &mut Sources, network: &Network) -> Cluster {
    let grpc = network.grpc_address();
    let node_id = sources.read_or_default("RNACOS_RAFT_NODE_ID", value_parsers::parse_node_id, || 1);
    let node_address =
        sources.read_or_default("RNACOS_RAFT_NODE_ADDR", value_parsers::parse_host_port, || {
            // An unspecified address can be used for listening but not for connecting.
            let host = if grpc.ip().is_unspecified() {
                IpAddr::from([127, 0, 0, 1])
            } else {
                grpc.ip()
            };
            SocketAddr::new(host, grpc.port()).to_string()
        });
    let is_own = |other: &str| address::same_host_and_port(other, &node_address);
    let join_address = sources.read_optional("RNACOS_RAFT_JOIN_ADDR", value_parsers::parse_host_port);
    // The r-nacos Helm chart sets the join address of every pod to the first pod, so node 1 must bootstrap the cluster
    // instead of joining itself.
    let is_founder = node_id == 1 && join_address.as_deref().is_none_or(is_own);
    let members = sources.read_optional("RNACOS_RAFT_MEMBERS", value_parsers::parse_addresses);
    let members = members.into_iter().flatten();
    let members: Vec<_> = members
        .map(|one| if is_own(&one) { node_address.clone() } else { one })
        .collect();
    let auto_init = sources.read_or_default("RNACOS_RAFT_AUTO_INIT", value_parsers::parse_boolean, || {
        is_founder && members.is_empty()
    });
    let join_address = join_address.filter(|address| !(auto_init && is_own(address)));
    if !members.is_empty() && (auto_init || join_address.is_some()) {
        sources.report_error(
            "RNACOS_RAFT_MEMBERS",
            "the member list already determines which node bootstraps the cluster and which nodes join: remove \
             RNACOS_RAFT_AUTO_INIT and RNACOS_RAFT_JOIN_ADDR",
        );
    }
    if auto_init && join_address.is_some() {
        sources.report_error(
            "RNACOS_RAFT_AUTO_INIT",
            "a node can either bootstrap a cluster (RNACOS_RAFT_AUTO_INIT=true) or join one (RNACOS_RAFT_JOIN_ADDR), \
             not both",
        );
    }
    let token = sources.read_optional("RNACOS_CLUSTER_TOKEN", value_parsers::parse_secret);
    let peer_tls = read_peer_tls(sources);
    let level = |text: &str| {
        let parsed = value_parsers::parse_integer_in_range(text, FEATURE_LEVEL_FLOOR.into(), 1_000);
        parsed.map_err(|expected| {
            format!(
                "{expected}, because this version runs no lower feature level: remove the setting, or set it to \
                 {FEATURE_LEVEL_FLOOR} to allow a downgrade to 0.{FEATURE_LEVEL_FLOOR}"
            )
        })
    };
    let level_max = sources.read_optional("RNACOS_FEATURE_LEVEL_MAX", level);
    Cluster {
        name: sources.read_optional("RNACOS_CLUSTER_NAME", value_parsers::parse_display_name),
        colour: sources.read_optional("RNACOS_CLUSTER_COLOUR", value_parsers::parse_colour),
        node_id,
        node_address,
        client_address: sources.read_optional("RNACOS_CLIENT_ADDR", value_parsers::parse_client_address),
        auto_init,
        join_address,
        members,
        peer_tls,
        token,
        feature_level_max: level_max.and_then(|level| u32::try_from(level).ok()),
        is_in_maintenance: read_maintenance(sources, node_id),
        bootstrap_refusal: None,
        start_refusal: None,
    }
}

fn read_peer_tls(sources: &mut Sources) -> Option<PeerTls> {
    let mode = |text: &str| match text.to_ascii_lowercase().as_str() {
        "off" => Ok(None),
        "prefer" => Ok(Some(false)),
        "require" => Ok(Some(true)),
        _ => Err("expected off, prefer or require".to_owned()),
    };
    let required = sources
        .read_optional("RNACOS_PEER_TLS", mode)
        .unwrap_or(Some(false));
    required.map(|required| PeerTls { required })
}

fn read_maintenance(sources: &mut Sources, node_id: u64) -> bool {
    let includes_node = |text: &str| match text {
        "all" => Ok(true),
        _ => text.split(',').try_fold(false, |found, id| {
            Ok(value_parsers::parse_node_id(id.trim())? == node_id || found)
        }),
    };
    sources
        .read_optional("RNACOS_MAINTENANCE_NODES", includes_node)
        .unwrap_or_default()
}

fn read_config_settings(sources: &mut Sources) -> Config {
    let content = |text: &str| {
        value_parsers::parse_byte_size(text)
            .and_then(|n| value_parsers::parse_integer_in_range(&n.to_string(), 1, CONTENT_BYTES_MAX))
    };
    let history = |text: &str| value_parsers::parse_integer_in_range(text, 1, 10_000);
    let consistency = |text: &str| {
        let consistency = Consistency::parse(&text.to_ascii_lowercase());
        consistency.ok_or_else(|| "expected local or linearizable".to_owned())
    };
    let content_bytes_max =
        sources.read_or_default("RNACOS_CONFIG_MAX_CONTENT", content, || CONTENT_BYTES_MAX);
    let history_max = sources.read_or_default("RNACOS_CONFIG_HISTORY_MAX", history, || 100);
    Config {
        content_bytes_max: usize::try_from(content_bytes_max).unwrap_or(usize::MAX),
        history_max: u32::try_from(history_max).unwrap_or(u32::MAX),
        default_consistency: sources.read_or_default(
            "RNACOS_CONFIG_DEFAULT_CONSISTENCY",
            consistency,
            Consistency::default,
        ),
    }
}

fn read_naming_settings(sources: &mut Sources, network: &Network) -> Naming {
    let proxies = |text: &str| match text {
        "none" => Ok(Vec::new()),
        _ => value_parsers::parse_networks(text),
    };
    // A trusted range can also contain applications that connect directly, whose exits must not look like a proxy failure.
    let mut single_proxies = network.trusted_proxies.clone();
    single_proxies.retain(|proxy| proxy.is_single_address());
    let checks = |text: &str| match text.to_ascii_lowercase().as_str() {
        "off" => Ok(HealthChecks::Off),
        "tcp" => Ok(HealthChecks::Tcp),
        "all" => Ok(HealthChecks::All),
        _ => Err("expected off, tcp or all".to_owned()),
    };
    let keep = "RNACOS_NAMING_KEEP_EMPTY_SERVICES";
    let metadata =
        |text: &str| value_parsers::parse_integer_in_range(text, 1, METADATA_MAX as u64).map(|n| n as usize);
    Naming {
        health_checks: sources.read_optional("RNACOS_NAMING_HEALTH_CHECKS", checks),
        check_networks: sources
            .read_optional(
                "RNACOS_NAMING_HEALTH_CHECK_NETWORKS",
                value_parsers::parse_networks,
            )
            .unwrap_or_default(),
        check_ports: sources
            .read_optional(
                "RNACOS_NAMING_HEALTH_CHECK_PORTS",
                value_parsers::parse_port_ranges,
            )
            .unwrap_or_else(|| vec![1..=u16::MAX]),
        keep_lost: sources
            .read_optional("RNACOS_NAMING_KEEP_LOST", proxies)
            .unwrap_or(single_proxies),
        keep_empty_services: sources.read_or_default(keep, value_parsers::parse_boolean, || true),
        metadata_max: sources.read_or_default("RNACOS_NAMING_METADATA_MAX", metadata, || METADATA_MAX),
    }
}

fn read_operational_settings(sources: &mut Sources, memory_bytes: usize) -> Operation {
    let timeout = |text: &str| value_parsers::parse_integer_in_range(text, 100, 60_000);
    let stop = |text: &str| value_parsers::parse_integer_in_range(text, 1, 600);
    let format = |text: &str| match text.to_ascii_lowercase().as_str() {
        "text" => Ok(LogFormat::Text),
        "json" => Ok(LogFormat::Json),
        _ => Err("expected text or json".to_owned()),
    };
    Operation {
        write_timeout: Duration::from_millis(sources.read_or_default(
            "RNACOS_WRITE_TIMEOUT_MS",
            timeout,
            || 2_500,
        )),
        shutdown_timeout: Duration::from_secs(sources.read_or_default(
            "RNACOS_SHUTDOWN_TIMEOUT_SECOND",
            stop,
            || 10,
        )),
        memory_bytes,
        metrics: sources.read_or_default("RNACOS_ENABLE_METRICS", value_parsers::parse_boolean, || true),
        webhook_networks: sources
            .read_optional("RNACOS_WEBHOOK_NETWORKS", value_parsers::parse_networks)
            .unwrap_or_default(),
        http_proxy: sources.read_optional("RNACOS_HTTP_PROXY", value_parsers::parse_proxy_url),
        no_proxy: sources.read_optional("RNACOS_NO_PROXY", super::proxy::parse_no_proxy),
        log_filter: sources.read_or_default("RUST_LOG", value_parsers::parse_string, || "info".to_owned()),
        log_format: sources.read_or_default("RNACOS_LOG_FORMAT", format, LogFormat::default),
    }
}
