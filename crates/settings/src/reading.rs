//! Reads each group of settings from their sources, and checks that they are consistent.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use super::declaration::Optional;
use super::{
    BACKUP_TOKEN_BYTES_MIN, Backups, Cluster, Config, GRPC_PORT_OFFSET, Naming, Network, Operation, Settings,
    Sources, Storage, access, dns, exposure, nacos,
};
use crate::definitions::*;
use domain::model::address;
use engine::capacity;

/// File descriptors not available to HTTP connections, reserved for logs, tables, peers and gRPC.
const NON_HTTP_FILE_DESCRIPTORS: u64 = 1_024;
/// Offset of the console port from the HTTP port, as in r-nacos.
const CONSOLE_PORT_OFFSET: u16 = 2_000;

impl Settings {
    /// Reads all settings. Errors are collected in `sources`; the result is only valid if there are none.
    pub(super) fn from_sources(sources: &mut Sources) -> Settings {
        let memory_bytes = sources.read_or_else(&RNACOS_MEMORY, capacity::memory_bytes);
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

/// Reads the HTTP port and the gRPC port.
fn read_ports(sources: &mut Sources) -> (u16, u16) {
    let http_port = sources.read(&RNACOS_HTTP_PORT);
    let derived = if http_port == 0 {
        Some(0)
    } else {
        http_port.checked_add(GRPC_PORT_OFFSET)
    };
    let grpc_port = sources.read_or_else(&RNACOS_GRPC_PORT, || derived.unwrap_or(0));
    if derived.is_none() && !sources.is_set(RNACOS_GRPC_PORT.name) {
        sources.report_error(
            RNACOS_HTTP_PORT.name,
            "the gRPC port (HTTP port + 1000) is out of range: use at most 64535, or set RNACOS_GRPC_PORT",
        );
    }
    if http_port == grpc_port && http_port != 0 {
        sources.report_error(
            RNACOS_GRPC_PORT.name,
            "the gRPC port must differ from the HTTP port",
        );
    }
    (http_port, grpc_port)
}

fn read_network_settings(sources: &mut Sources, memory_bytes: usize) -> Network {
    let (http_port, grpc_port) = read_ports(sources);
    let grpc_tls = read_certificate_paths(sources, [&RNACOS_GRPC_TLS_CERT_FILE, &RNACOS_GRPC_TLS_KEY_FILE]);
    let http_tls = read_certificate_paths(sources, [&RNACOS_HTTP_TLS_CERT_FILE, &RNACOS_HTTP_TLS_KEY_FILE]);
    let grpc_tls_required = sources.read(&RNACOS_GRPC_TLS_REQUIRED);
    if grpc_tls_required && grpc_tls.is_none() {
        sources.report_error(
            RNACOS_GRPC_TLS_REQUIRED.name,
            "TLS requires a certificate: set RNACOS_GRPC_TLS_CERT_FILE and RNACOS_GRPC_TLS_KEY_FILE",
        );
    }
    let http_tls_required = sources.read(&RNACOS_HTTP_TLS_REQUIRED);
    if http_tls_required && http_tls.is_none() && grpc_tls.is_none() {
        sources.report_error(
            RNACOS_HTTP_TLS_REQUIRED.name,
            "TLS requires a certificate: set RNACOS_HTTP_TLS_CERT_FILE and RNACOS_HTTP_TLS_KEY_FILE",
        );
    }
    let authorities = sources.read_optional(&RNACOS_TLS_CLIENT_CA_FILE);
    if authorities.is_some() && grpc_tls.is_none() && http_tls.is_none() {
        sources.report_error(
            RNACOS_TLS_CLIENT_CA_FILE.name,
            "TLS is not enabled on any port: set RNACOS_GRPC_TLS_CERT_FILE and RNACOS_GRPC_TLS_KEY_FILE",
        );
    }
    for name in [RNACOS_GRPC_TLS_REQUIRED.name, RNACOS_HTTP_TLS_REQUIRED.name] {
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
        console_is_wanted: sources.is_explicit(RNACOS_HTTP_CONSOLE_PORT.name),
        console_url: sources.read_optional(&RNACOS_CONSOLE_URL),
        context_path: sources.read(&RNACOS_CONTEXT_PATH),
        http_port,
        grpc_port,
        workers: sources.read_or_else(&RNACOS_HTTP_WORKERS, cores),
        connections_max: sources.read_or_else(&RNACOS_HTTP_CONNECTIONS_MAX, default_connection_limit),
        grpc_connections_max: sources.read_or_else(&RNACOS_GRPC_CONNECTIONS_MAX, || {
            capacity::connections_max_for_memory(memory_bytes)
        }),
        compress: sources.read(&RNACOS_COMPRESS),
        trusted_proxies: sources.read_optional(&RNACOS_TRUSTED_PROXIES).unwrap_or_default(),
        allowed_origins: sources
            .read_optional(&RNACOS_HTTP_ALLOWED_ORIGINS)
            .unwrap_or_default(),
        allowed_hosts: sources
            .read_optional(&RNACOS_HTTP_ALLOWED_HOSTS)
            .unwrap_or_default(),
        param_check: sources.read(&RNACOS_PARAM_CHECK),
        http_tls: http_tls.or_else(|| grpc_tls.clone()),
        grpc_tls,
        grpc_tls_required,
        http_tls_required,
        tls_client_authorities: authorities.map(PathBuf::from),
    }
}

/// Reads the listen address of the console; `None` if its port is 0.
fn read_console_address(sources: &mut Sources, host: IpAddr, http_port: u16) -> Option<SocketAddr> {
    let default = if http_port == 0 {
        None
    } else {
        http_port.checked_add(CONSOLE_PORT_OFFSET)
    };
    let console_port = sources.read_or_else(&RNACOS_HTTP_CONSOLE_PORT, || default.unwrap_or(0));
    let console_host = sources.read_or_else(&RNACOS_CONSOLE_HOST, || host);
    (console_port != 0).then(|| SocketAddr::new(console_host, console_port))
}

/// The address to listen on. The default is all interfaces: IPv6 if the node address or the Kubernetes cluster uses
/// IPv6, else IPv4.
fn read_listen_host(sources: &mut Sources) -> IpAddr {
    let own = sources.value(RNACOS_RAFT_NODE_ADDR.name);
    let own = own.and_then(|own| address::parse_ip(address::split_host_port(own.trim()).0));
    let everywhere = match own.or_else(|| address::parse_ip(&sources.value("KUBERNETES_SERVICE_HOST")?)) {
        Some(IpAddr::V6(_)) => Ipv6Addr::UNSPECIFIED.into(),
        _ => IpAddr::from([0, 0, 0, 0]),
    };
    sources.read_or_else(&RNACOS_SDK_HOST, || everywhere)
}

/// Reads the paths of a certificate chain and its key, which must be set together.
fn read_certificate_paths(
    sources: &mut Sources,
    settings: [&Optional<String>; 2],
) -> Option<(PathBuf, PathBuf)> {
    let files = settings.map(|setting| sources.read_optional(setting));
    match files {
        [Some(certificate), Some(key)] => Some((certificate.into(), key.into())),
        [None, None] => None,
        [certificate, _] => {
            let missing = if certificate.is_some() { 1 } else { 0 };
            let together = format!("set both {} and {}", settings[0], settings[1]);
            sources.report_error(settings[missing].name, &together);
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
    let dir = sources.read(&RNACOS_CONFIG_DB_DIR);
    let dir = sources.read_or_else(&RNACOS_DATA_DIR, || dir);
    let backup_token = sources.read_optional(&RNACOS_BACKUP_TOKEN);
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
        disk_reserve_bytes: sources.read_optional(&RNACOS_DISK_RESERVE),
        retention_interval: Duration::from_millis(sources.read(&RNACOS_RETENTION_INTERVAL_MS)),
        backups: read_backup_settings(sources),
        backup_token,
        initial_data: super::InitialData::read(sources),
        requires_volume: sources.read(&RNACOS_REQUIRE_VOLUME),
    }
}

fn read_backup_settings(sources: &mut Sources) -> Option<Backups> {
    let dir = sources.read_optional(&RNACOS_BACKUP_DIR);
    let every = sources.read(&RNACOS_BACKUP_EVERY);
    let keep = sources.read(&RNACOS_BACKUP_KEEP);
    dir.map(|dir| Backups {
        dir: dir.into(),
        every,
        keep,
    })
}

fn read_cluster_settings(sources: &mut Sources, network: &Network) -> Cluster {
    let grpc = network.grpc_address();
    let node_id = sources.read(&RNACOS_RAFT_NODE_ID);
    let node_address = sources.read_or_else(&RNACOS_RAFT_NODE_ADDR, || {
        // An unspecified address can be used for listening but not for connecting.
        let host = if grpc.ip().is_unspecified() {
            IpAddr::from([127, 0, 0, 1])
        } else {
            grpc.ip()
        };
        SocketAddr::new(host, grpc.port()).to_string()
    });
    let is_own = |other: &str| address::same_host_and_port(other, &node_address);
    let join_address = sources.read_optional(&RNACOS_RAFT_JOIN_ADDR);
    // The r-nacos Helm chart sets the join address of every pod to the first pod, so node 1 must bootstrap the cluster
    // instead of joining itself.
    let is_founder = node_id == 1 && join_address.as_deref().is_none_or(is_own);
    let members = sources.read_optional(&RNACOS_RAFT_MEMBERS);
    let members = members.into_iter().flatten();
    let members: Vec<_> = members
        .map(|one| if is_own(&one) { node_address.clone() } else { one })
        .collect();
    let auto_init = sources.read_or_else(&RNACOS_RAFT_AUTO_INIT, || is_founder && members.is_empty());
    let join_address = join_address.filter(|address| !(auto_init && is_own(address)));
    if !members.is_empty() && (auto_init || join_address.is_some()) {
        sources.report_error(
            RNACOS_RAFT_MEMBERS.name,
            "the member list already determines which node bootstraps the cluster and which nodes join: remove \
             RNACOS_RAFT_AUTO_INIT and RNACOS_RAFT_JOIN_ADDR",
        );
    }
    if auto_init && join_address.is_some() {
        sources.report_error(
            RNACOS_RAFT_AUTO_INIT.name,
            "a node can either bootstrap a cluster (RNACOS_RAFT_AUTO_INIT=true) or join one (RNACOS_RAFT_JOIN_ADDR), \
             not both",
        );
    }
    let token = sources.read_optional(&RNACOS_CLUSTER_TOKEN);
    let peer_tls = sources.read(&RNACOS_PEER_TLS);
    let level_max = sources.read_optional(&RNACOS_FEATURE_LEVEL_MAX);
    Cluster {
        name: sources.read_optional(&RNACOS_CLUSTER_NAME),
        colour: sources.read_optional(&RNACOS_CLUSTER_COLOUR),
        node_id,
        node_address,
        client_address: sources.read_optional(&RNACOS_CLIENT_ADDR),
        auto_init,
        join_address,
        members,
        peer_tls,
        token,
        feature_level_max: level_max.and_then(|level| u32::try_from(level).ok()),
        is_in_maintenance: sources
            .read_optional(&RNACOS_MAINTENANCE_NODES)
            .is_some_and(|nodes| nodes.includes(node_id)),
        bootstrap_refusal: None,
        start_refusal: None,
    }
}

fn read_config_settings(sources: &mut Sources) -> Config {
    let content_bytes_max = sources.read(&RNACOS_CONFIG_MAX_CONTENT);
    let history_max = sources.read(&RNACOS_CONFIG_HISTORY_MAX);
    Config {
        content_bytes_max: usize::try_from(content_bytes_max).unwrap_or(usize::MAX),
        history_max: u32::try_from(history_max).unwrap_or(u32::MAX),
        default_consistency: sources.read(&RNACOS_CONFIG_DEFAULT_CONSISTENCY),
    }
}

fn read_naming_settings(sources: &mut Sources, network: &Network) -> Naming {
    // A trusted range can also contain applications that connect directly, whose exits must not look like a proxy failure.
    let mut single_proxies = network.trusted_proxies.clone();
    single_proxies.retain(|proxy| proxy.is_single_address());
    Naming {
        health_checks: sources.read_optional(&RNACOS_NAMING_HEALTH_CHECKS),
        check_networks: sources
            .read_optional(&RNACOS_NAMING_HEALTH_CHECK_NETWORKS)
            .unwrap_or_default(),
        check_ports: sources.read(&RNACOS_NAMING_HEALTH_CHECK_PORTS),
        keep_lost: sources
            .read_optional(&RNACOS_NAMING_KEEP_LOST)
            .unwrap_or(single_proxies),
        keep_empty_services: sources.read(&RNACOS_NAMING_KEEP_EMPTY_SERVICES),
        metadata_max: sources.read(&RNACOS_NAMING_METADATA_MAX) as usize,
    }
}

fn read_operational_settings(sources: &mut Sources, memory_bytes: usize) -> Operation {
    Operation {
        write_timeout: Duration::from_millis(sources.read(&RNACOS_WRITE_TIMEOUT_MS)),
        shutdown_timeout: Duration::from_secs(sources.read(&RNACOS_SHUTDOWN_TIMEOUT_SECOND)),
        memory_bytes,
        metrics: sources.read(&RNACOS_ENABLE_METRICS),
        webhook_networks: sources
            .read_optional(&RNACOS_WEBHOOK_NETWORKS)
            .unwrap_or_default(),
        http_proxy: sources.read_optional(&RNACOS_HTTP_PROXY),
        no_proxy: sources.read_optional(&RNACOS_NO_PROXY),
        log_filter: sources.read(&RUST_LOG),
        log_format: sources.read(&RNACOS_LOG_FORMAT),
    }
}
