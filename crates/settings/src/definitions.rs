//! The single definition of every setting: its names, default and description. `--help`, `--print-settings`, the check
//! for unknown names and the tables in docs/reference/settings.md are generated from these rows.

/// Definition of a setting.
#[derive(Clone, Copy, Debug)]
pub struct Setting {
    /// Name in the environment and in env files.
    pub name: &'static str,
    /// Name of the flag, without the dashes.
    pub flag: &'static str,
    /// The value placeholder shown in `--help`.
    pub value: &'static str,
    /// Human-readable description of the default.
    pub default: &'static str,
    /// Help text: unit, meaning and effect.
    pub help: &'static str,
    /// The section of `--help` in which the setting appears.
    pub group: &'static str,
    /// Whether the value is a secret, which is never shown.
    pub secret: bool,
    /// The version that introduced the setting, as its heading in CHANGELOG.md.
    pub since: &'static str,
}

/// An r-nacos variable that this server does not support. It is listed so that a warning can explain why it has no
/// effect.
#[derive(Clone, Copy, Debug)]
pub struct UnsupportedVariable {
    /// Name of the variable.
    pub name: &'static str,
    /// Why the variable is not supported, and what to do instead.
    pub why: &'static str,
}

const NETWORK_HELP_GROUP: &str = "Network";
const STORAGE_HELP_GROUP: &str = "Storage";
const CLUSTER_HELP_GROUP: &str = "Cluster";
const CONFIG_HELP_GROUP: &str = "Configuration store";
const NAMING_HELP_GROUP: &str = "Service registry";
const DNS_HELP_GROUP: &str = "DNS";
const ACCESS_HELP_GROUP: &str = "Authentication and permissions";
const EXTERNAL_AUTH_HELP_GROUP: &str = "SSO and LDAP";
const OPERATION_HELP_GROUP: &str = "Operation";

const fn define_setting(
    group: &'static str,
    since: &'static str,
    name: &'static str,
    flag: &'static str,
    value: &'static str,
    default: &'static str,
    help: &'static str,
) -> Setting {
    Setting {
        name,
        flag,
        value,
        default,
        help,
        group,
        secret: false,
        since,
    }
}

/// Every setting, in the order `--help` shows them.
pub const SETTINGS: &[Setting] = &[
    define_setting(
        NETWORK_HELP_GROUP,
        "0.1",
        "RNACOS_HTTP_PORT",
        "http-port",
        "PORT",
        "8848",
        "Port of the HTTP API. 0 picks a free port.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.1",
        "RNACOS_GRPC_PORT",
        "grpc-port",
        "PORT",
        "HTTP port + 1000",
        "Port of the gRPC API, also used between nodes. SDKs compute it as HTTP port + 1000: change it only if you \
         also change it in the SDKs.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.2",
        "RNACOS_HTTP_CONSOLE_PORT",
        "http-console-port",
        "PORT",
        "HTTP port + 2000",
        "Port that serves only the web console, for networks in which users must not reach the API. 0 disables it. \
         The HTTP port also serves the console.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.2",
        "RNACOS_CONSOLE_HOST",
        "console-host",
        "IP",
        "RNACOS_SDK_HOST",
        "Address that the console port listens on.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.1",
        "RNACOS_SDK_HOST",
        "sdk-host",
        "IP",
        "0.0.0.0, or 127.0.0.1 on a local node",
        "Address that the HTTP port and the gRPC port listen on. Any address other than loopback needs `RNACOS_ENABLE_OPEN_API_AUTH`. `::` listens on IPv6 too, and replaces the default 0.0.0.0 if RNACOS_RAFT_NODE_ADDR is an IPv6 address, and in an IPv6 Kubernetes cluster.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.6.0",
        "RNACOS_CONTEXT_PATH",
        "context-path",
        "PATH",
        "/nacos",
        "Path prefix of the HTTP API and the console. They are also served below `/nacos` and `/`.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.1",
        "RNACOS_HTTP_WORKERS",
        "http-workers",
        "COUNT",
        "number of cores",
        "Number of worker threads. HTTP, gRPC and peer connections share them.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.1",
        "RNACOS_HTTP_CONNECTIONS_MAX",
        "http-connections-max",
        "COUNT",
        "open-file limit - 1024",
        "Maximum number of open HTTP connections. Client IPs with few connections may exceed it by 10% in total. Other \
         excess connections get 503 and are closed. HTTP and gRPC connections also share the open file limit.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.3",
        "RNACOS_GRPC_CONNECTIONS_MAX",
        "grpc-connections-max",
        "COUNT",
        "derived from RNACOS_MEMORY",
        "Maximum number of open gRPC client connections. Client IPs with few connections may exceed it by 10% in \
         total. Other excess connections are closed.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.4",
        "RNACOS_COMPRESS",
        "compress",
        "BOOL",
        "true",
        "Compress instance lists and configs of 32 KiB or more with gzip, for gRPC clients that support it. HTTP \
         responses are never compressed.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.2",
        "RNACOS_TRUSTED_PROXIES",
        "trusted-proxies",
        "LIST",
        "none",
        "CIDR ranges of the proxies in front of the server, such as `10.0.0.0/8`. If set, the server accepts \
         `X-Forwarded-For` only from these proxies, and notifies the clients behind them over UDP. During overload, \
         each gRPC connection from such a proxy has its own quota.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.5.0",
        "RNACOS_HTTP_ALLOWED_ORIGINS",
        "http-allowed-origins",
        "LIST",
        "none",
        "Origins that may send cross-site writes without authentication, such as `https://tools.example.com`. Such \
         writes from any other origin get 403. These origins may also read `/v0.1/servers` and `/registry`.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.5.0",
        "RNACOS_HTTP_ALLOWED_HOSTS",
        "http-allowed-hosts",
        "LIST",
        "all; none on loopback without logins or trusted proxies",
        "Domain names allowed in the `Host` header, to protect against DNS rebinding. IP addresses, names without a \
         dot, and names ending in `.localhost`, `.local`, `.internal` or `.test` need no entry. A local node accepts only the names of loopback, whatever this setting says.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.2",
        "RNACOS_PARAM_CHECK",
        "param-check",
        "BOOL",
        "true",
        "Accept only the characters that Nacos allows in namespace, service and service group names. `false` accepts \
         all visible characters, as `nacos.core.param.check.enabled=false` does in Nacos. Use the same value on all \
         nodes.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.1",
        "RNACOS_GRPC_TLS_CERT_FILE",
        "grpc-tls-cert-file",
        "FILE",
        "none: no TLS on the gRPC port",
        "Certificate chain (PEM) for TLS on the gRPC port, which also accepts plaintext. The server reloads the file \
         when it changes, and on SIGHUP.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.1",
        "RNACOS_GRPC_TLS_KEY_FILE",
        "grpc-tls-key-file",
        "FILE",
        "none",
        "Private key (PEM) of the certificate in RNACOS_GRPC_TLS_CERT_FILE.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.1",
        "RNACOS_GRPC_TLS_REQUIRED",
        "grpc-tls-required",
        "BOOL",
        "false",
        "Reject plaintext gRPC requests from clients. Connections between nodes are controlled by `RNACOS_PEER_TLS` \
         instead.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.3",
        "RNACOS_HTTP_TLS_REQUIRED",
        "http-tls-required",
        "BOOL",
        "false",
        "Reject plaintext HTTP requests, except over loopback. Also applies to the console.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.2",
        "RNACOS_HTTP_TLS_CERT_FILE",
        "http-tls-cert-file",
        "FILE",
        "same as for the gRPC port",
        "Certificate chain (PEM) for TLS on the HTTP port, which also accepts plaintext. The server reloads the file \
         when it changes, and on SIGHUP.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.2",
        "RNACOS_HTTP_TLS_KEY_FILE",
        "http-tls-key-file",
        "FILE",
        "same as for the gRPC port",
        "Private key (PEM) of the certificate in RNACOS_HTTP_TLS_CERT_FILE.",
    ),
    define_setting(
        NETWORK_HELP_GROUP,
        "0.2",
        "RNACOS_TLS_CLIENT_CA_FILE",
        "tls-client-ca-file",
        "FILE",
        "none: client certificates are not required",
        "CA certificates (PEM) for verifying clients. If set, a client that connects to either port with TLS must \
         present a certificate signed by one of these CAs. Other nodes are exempt. Plaintext has no certificates, so \
         `RNACOS_GRPC_TLS_REQUIRED` and `RNACOS_HTTP_TLS_REQUIRED` must be set too.",
    ),
    define_setting(
        STORAGE_HELP_GROUP,
        "0.1",
        "RNACOS_DATA_DIR",
        "data-dir",
        "DIR",
        "RNACOS_CONFIG_DB_DIR",
        "Data directory of this node. Takes precedence over RNACOS_CONFIG_DB_DIR.",
    ),
    define_setting(
        STORAGE_HELP_GROUP,
        "0.1",
        "RNACOS_CONFIG_DB_DIR",
        "config-db-dir",
        "DIR",
        "nacos_db",
        "The r-nacos name of RNACOS_DATA_DIR. A relative path is resolved against the working directory.",
    ),
    define_setting(
        STORAGE_HELP_GROUP,
        "0.1",
        "RNACOS_DISK_RESERVE",
        "disk-reserve",
        "BYTES",
        "512MiB, or 10% of a volume smaller than 5GiB",
        "Free space to reserve on the data volume. Below this, the server rejects writes so that the log never fills \
         the disk; reads and deletes still work. Storage compaction needs up to about 900 MiB on top of this reserve. \
         Units: KiB, MiB, GiB.",
    ),
    define_setting(
        STORAGE_HELP_GROUP,
        "0.5.0",
        "RNACOS_RETENTION_INTERVAL_MS",
        "retention-interval-ms",
        "MS",
        "3600000",
        "Interval between cleanups of expired config history and audit log entries. Each cleanup deletes at most one \
         day of entries. After a jump of the system clock, cleanup pauses for one interval. Reduce it only for tests.",
    ),
    define_setting(
        STORAGE_HELP_GROUP,
        "0.2",
        "RNACOS_BACKUP_DIR",
        "backup-dir",
        "DIR",
        "none: no scheduled backups",
        "Directory for the scheduled backups of this node, preferably on another volume. Multiple nodes can share it.",
    ),
    define_setting(
        STORAGE_HELP_GROUP,
        "0.2",
        "RNACOS_BACKUP_EVERY",
        "backup-every",
        "TIME",
        "24h",
        "Interval between scheduled backups. Units: m, h, d.",
    ),
    define_setting(
        STORAGE_HELP_GROUP,
        "0.2",
        "RNACOS_BACKUP_KEEP",
        "backup-keep",
        "N",
        "7",
        "Number of scheduled backups of this node to keep.",
    ),
    Setting {
        secret: true,
        ..define_setting(
            STORAGE_HELP_GROUP,
            "0.2",
            "RNACOS_BACKUP_TOKEN",
            "backup-token",
            "SECRET",
            "none: the backup endpoint is disabled",
            "Token for `GET /rnacos/backup?token=…`, which returns a backup to scripts written for r-nacos. At least 32 characters.",
        )
    },
    Setting {
        secret: true,
        ..define_setting(
            STORAGE_HELP_GROUP,
            "0.6.0",
            "RNACOS_INIT_DATA",
            "init-data",
            "SOURCE",
            "none",
            "Data that a new cluster imports before it serves clients: an SQL dump, a `mysql://` URL, or a zip file or \
             config directory, optionally after `NAMESPACE=`. It is never imported into an existing cluster.",
        )
    },
    define_setting(
        STORAGE_HELP_GROUP,
        "0.6.0",
        "RNACOS_INIT_DATA_TIMEZONE",
        "init-data-timezone",
        "ZONE",
        "UTC, or that of the database server",
        "Time zone of the history in RNACOS_INIT_DATA, such as Asia/Shanghai.",
    ),
    define_setting(
        STORAGE_HELP_GROUP,
        "0.6.0",
        "RNACOS_REQUIRE_VOLUME",
        "require-volume",
        "BOOL",
        "false",
        "Refuse to start unless the data directory is on a mount. An `emptyDir` or `tmpfs` causes a warning. \
         The Nacos-compatible mode enables this.",
    ),
    define_setting(
        CLUSTER_HELP_GROUP,
        "0.1",
        "RNACOS_RAFT_NODE_ID",
        "raft-node-id",
        "ID",
        "1",
        "ID of this node: a positive integer, unique in the cluster. A Kubernetes pod name also works: `rnacos-0` is \
         node 1.",
    ),
    define_setting(
        CLUSTER_HELP_GROUP,
        "0.1",
        "RNACOS_RAFT_NODE_ADDR",
        "raft-node-addr",
        "HOST:PORT",
        "RNACOS_SDK_HOST (127.0.0.1 if that is 0.0.0.0) and gRPC port",
        "Address at which the other nodes reach the gRPC port of this node. The host can be a DNS name.",
    ),
    define_setting(
        CLUSTER_HELP_GROUP,
        "0.4",
        "RNACOS_CLIENT_ADDR",
        "client-addr",
        "HOST:PORT",
        "none: /nacos/serverlist is disabled",
        "Address at which clients reach the HTTP port of this node. If it is set on every node, `/nacos/serverlist` \
         lists these addresses without authentication, for SDKs configured with an `endpoint`.",
    ),
    define_setting(
        CLUSTER_HELP_GROUP,
        "0.1",
        "RNACOS_RAFT_AUTO_INIT",
        "raft-auto-init",
        "BOOL",
        "true if the node ID is 1, RNACOS_RAFT_JOIN_ADDR does not point to another node, and RNACOS_RAFT_MEMBERS is \
         not set",
        "Bootstrap a new cluster if the data directory is empty. Used only at the first start. Set it to false on \
         the first node once a second node has joined.",
    ),
    define_setting(
        CLUSTER_HELP_GROUP,
        "0.1",
        "RNACOS_RAFT_JOIN_ADDR",
        "raft-join-addr",
        "HOST:PORT",
        "none",
        "gRPC address of any member of the cluster to join. Used only at the first start; after that, the node reads \
         the members from its data directory.",
    ),
    define_setting(
        CLUSTER_HELP_GROUP,
        "0.2",
        "RNACOS_RAFT_MEMBERS",
        "raft-members",
        "HOST:PORT,...",
        "none",
        "gRPC addresses of all nodes of a new cluster, exactly as in their RNACOS_RAFT_NODE_ADDR. Use the same list \
         on all nodes, and do not set RNACOS_RAFT_AUTO_INIT or RNACOS_RAFT_JOIN_ADDR. The first node in the list \
         bootstraps the cluster when all nodes are reachable. A node that has lost its disk rejoins automatically.",
    ),
    define_setting(
        CLUSTER_HELP_GROUP,
        "0.6.0",
        "RNACOS_MAINTENANCE_NODES",
        "maintenance-nodes",
        "ID,...",
        "none",
        "Nodes that start in maintenance mode, as in their RNACOS_RAFT_NODE_ID, or `all`. Such a node answers only \
         probes, so that `rnacos restore` and `rnacos recover` can use its data directory in the running container.",
    ),
    define_setting(
        CLUSTER_HELP_GROUP,
        "0.3",
        "RNACOS_CLUSTER_NAME",
        "cluster-name",
        "NAME",
        "none: the console shows the cluster ID",
        "Cluster name shown in the web console, such as `shanghai-prod`, to distinguish clusters. At most 40 \
         characters in any language. Use the same value on all nodes.",
    ),
    define_setting(
        CLUSTER_HELP_GROUP,
        "0.3",
        "RNACOS_CLUSTER_COLOUR",
        "cluster-colour",
        "COLOUR",
        "none",
        "Colour of the banner at the top of the web console, as `#rrggbb`. Quote it in env files, where `#` starts a \
         comment. Use the same value on all nodes.",
    ),
    Setting {
        secret: true,
        ..define_setting(
            CLUSTER_HELP_GROUP,
            "0.1",
            "RNACOS_CLUSTER_TOKEN",
            "cluster-token",
            "SECRET",
            "none: peers are accepted only over loopback",
            "Secret shared by all nodes of the cluster. A node must prove that it knows the secret before others \
             accept its messages. With two comma-separated secrets, a node uses the first and accepts both. Several \
             nodes that require logins need it, also on one machine. Prefer an environment variable or a file: flags are visible in the process list.",
        )
    },
    define_setting(
        CLUSTER_HELP_GROUP,
        "0.2",
        "RNACOS_PEER_TLS",
        "peer-tls",
        "off|prefer|require",
        "prefer",
        "TLS between nodes. `prefer`: use TLS, but accept plaintext from other nodes. `require`: reject plaintext from nodes on other machines. A node without a certificate generates one for this purpose.",
    ),
    define_setting(
        CLUSTER_HELP_GROUP,
        "0.2",
        "RNACOS_FEATURE_LEVEL_MAX",
        "feature-level-max",
        "LEVEL",
        "none: the highest level that all members support",
        "Highest feature level that the cluster may reach while a member runs with this setting. Use it to allow a \
         downgrade to the previous version. It must be at least 9, and does not lower a level that the cluster has already reached.",
    ),
    define_setting(
        CONFIG_HELP_GROUP,
        "0.1",
        "RNACOS_CONFIG_MAX_CONTENT",
        "config-max-content",
        "BYTES",
        "10485760",
        "Maximum size of the content of a config. Larger content is rejected. At most 10 MiB.",
    ),
    define_setting(
        CONFIG_HELP_GROUP,
        "0.1",
        "RNACOS_CONFIG_HISTORY_MAX",
        "config-history-max",
        "COUNT",
        "100",
        "Number of history entries to keep per config. The oldest are deleted first. Entries older than 30 days are \
         also deleted.",
    ),
    define_setting(
        CONFIG_HELP_GROUP,
        "0.1",
        "RNACOS_CONFIG_DEFAULT_CONSISTENCY",
        "config-default-consistency",
        "local|linearizable",
        "local",
        "Consistency of config reads that do not specify `consistency=`. `local`: reads the data of the serving \
         node, which can be milliseconds behind. `linearizable`: includes every write acknowledged before the read \
         started; requires the leader.",
    ),
    define_setting(
        NAMING_HELP_GROUP,
        "0.1",
        "RNACOS_NAMING_HEALTH_CHECKS",
        "naming-health-checks",
        "off|tcp|all",
        "depends on the cluster",
        "Health checks of persistent instances: none, TCP only, or TCP and HTTP. The default is `all` in a cluster \
         that was created at feature level 9 or later, and otherwise `off`. Anyone who can register instances \
         can use these checks to probe hosts that this server can reach. With `off`, an instance keeps the health \
         status set at registration, or later by a client or operator.",
    ),
    define_setting(
        NAMING_HELP_GROUP,
        "0.4",
        "RNACOS_NAMING_KEEP_LOST",
        "naming-keep-lost",
        "LIST",
        "the single addresses in RNACOS_TRUSTED_PROXIES",
        "CIDR ranges of the proxies in front of the gRPC port, such as `10.0.9.0/24`, or `none`. If such a proxy fails, the \
         instances registered through it are kept for up to 60 s while the clients reconnect. A proxy counts as failed \
         if all its connections, or a majority of at least 50, close at the same time. Otherwise, an instance behind \
         the proxy is removed 2 s after its connection closes.",
    ),
    define_setting(
        NAMING_HELP_GROUP,
        "0.1",
        "RNACOS_NAMING_HEALTH_CHECK_NETWORKS",
        "naming-health-check-networks",
        "LIST",
        "none",
        "Additional CIDR ranges that health checks may connect to, such as `127.0.0.0/8,fe80::/10`. By default, \
         loopback, link-local, multicast and cloud metadata addresses are blocked.",
    ),
    define_setting(
        NAMING_HELP_GROUP,
        "0.1",
        "RNACOS_NAMING_HEALTH_CHECK_PORTS",
        "naming-health-check-ports",
        "LIST",
        "1-65535",
        "Ports that health checks may connect to, such as `80,8000-8999`.",
    ),
    define_setting(
        NAMING_HELP_GROUP,
        "0.2",
        "RNACOS_NAMING_METADATA_MAX",
        "naming-metadata-max",
        "CHARACTERS",
        "32768",
        "Maximum total length of the metadata keys and values of an instance, cluster or service. At most 32768. Use \
         the same value on all nodes. Corresponds to `nacos.naming.service.metadata.length` in Nacos.",
    ),
    define_setting(
        NAMING_HELP_GROUP,
        "0.1",
        "RNACOS_NAMING_KEEP_EMPTY_SERVICES",
        "naming-keep-empty-services",
        "BOOL",
        "true",
        "Keep empty services that were created explicitly or have settings. With `false`, they are deleted with their \
         settings after 60 s without an instance, as in Nacos.",
    ),
    define_setting(
        DNS_HELP_GROUP,
        "0.4",
        "RNACOS_DNS_PORT",
        "dns-port",
        "PORT",
        "0",
        "Port on which this node serves DNS queries for services over UDP and TCP, such as 5353. 0 disables it.",
    ),
    define_setting(
        DNS_HELP_GROUP,
        "0.4",
        "RNACOS_DNS_HOST",
        "dns-host",
        "IP",
        "127.0.0.1",
        "Address that the DNS port listens on. Any client that can reach it can look up services in the served \
         namespaces without authentication.",
    ),
    define_setting(
        DNS_HELP_GROUP,
        "0.4",
        "RNACOS_DNS_NAMESPACES",
        "dns-namespaces",
        "LIST",
        "none",
        "IDs of the namespaces whose services have DNS names, such as `public,dev`, or `*` for all. Required with a DNS port.",
    ),
    define_setting(
        DNS_HELP_GROUP,
        "0.4",
        "RNACOS_DNS_TTL",
        "dns-ttl",
        "SECONDS",
        "5",
        "TTL of DNS responses: how long resolvers may cache them. At most 3600.",
    ),
    define_setting(
        DNS_HELP_GROUP,
        "0.4",
        "RNACOS_DNS_SUFFIX",
        "dns-suffix",
        "DOMAIN",
        "nacos",
        "Domain suffix of the DNS names of services.",
    ),
    define_setting(
        ACCESS_HELP_GROUP,
        "0.2",
        "RNACOS_ENABLE_OPEN_API_AUTH",
        "enable-open-api-auth",
        "observe|BOOL",
        "none: a new node serves only this machine",
        "Whether applications must log in to use configs, services and locks. A node needs this setting to serve other \
         machines, unless the authentication switch is on. `observe`: allow all requests, but once an administrator \
         exists, record those that would be rejected. While the switch is on, logins are required with any value.",
    ),
    define_setting(
        ACCESS_HELP_GROUP,
        "0.2",
        "RNACOS_ENABLE_ADMIN_AUTH",
        "enable-admin-auth",
        "auto|BOOL",
        "auto",
        "Require authentication for administration: namespaces, cluster, switches, connections and `/v3/admin/`. \
         `auto`: while client authentication is required, once an administrator exists, or from the first request if \
         RNACOS_INIT_ADMIN_PASSWORD is set.",
    ),
    define_setting(
        ACCESS_HELP_GROUP,
        "0.2",
        "RNACOS_ENABLE_CONSOLE_AUTH",
        "enable-console-auth",
        "BOOL",
        "true",
        "Require authentication for all routes under `/v3/console/`, and for users, roles and permissions. `false` \
         takes effect only if RNACOS_SDK_HOST and RNACOS_CONSOLE_HOST are loopback addresses.",
    ),
    define_setting(
        ACCESS_HELP_GROUP,
        "0.2",
        "RNACOS_INIT_ADMIN_USERNAME",
        "init-admin-username",
        "NAME",
        "nacos",
        "Username of the first administrator. Requires RNACOS_INIT_ADMIN_PASSWORD.",
    ),
    Setting {
        secret: true,
        ..define_setting(
            ACCESS_HELP_GROUP,
            "0.2",
            "RNACOS_INIT_ADMIN_PASSWORD",
            "init-admin-password",
            "SECRET",
            "none",
            "Password of the first administrator, who is created if the cluster has none. Prefer an environment \
             variable or a file.",
        )
    },
    Setting {
        secret: true,
        ..define_setting(
            ACCESS_HELP_GROUP,
            "0.2",
            "RNACOS_TOKEN_SECRET_KEY",
            "token-secret-key",
            "SECRET",
            "none: the cluster generates and stores a secret",
            "Secret that signs login tokens: at least 32 bytes, base64-encoded, and the same on all nodes. With two \
             comma-separated secrets, the first is used for signing and both are accepted.",
        )
    },
    define_setting(
        ACCESS_HELP_GROUP,
        "0.5.0",
        "RNACOS_SECRETS_KEY_FILE",
        "secrets-key-file",
        "FILE",
        "none: secrets cannot be used",
        "File with the keys that encrypt secrets, one per line, from `rnacos secret new-key`. It must be the same on all \
         nodes and outside the data directory, and is reloaded when it changes. With a leading `-`, the file may be missing.",
    ),
    define_setting(
        ACCESS_HELP_GROUP,
        "0.2",
        "RNACOS_API_LOGIN_TIMEOUT",
        "api-login-timeout",
        "SECONDS",
        "18000",
        "Lifetime of a login token.",
    ),
    define_setting(
        ACCESS_HELP_GROUP,
        "0.3",
        "RNACOS_AI_PUBLIC",
        "ai-public",
        "BOOL",
        "false",
        "Allow anonymous read access to MCP servers and skills with scope `PUBLIC`: under `/v0.1/servers` and \
         `/registry`, and `GET /v3/client/ai/skills`.",
    ),
    define_setting(
        ACCESS_HELP_GROUP,
        "0.3",
        "RNACOS_CONSOLE_LOGIN_TIMEOUT",
        "console-login-timeout",
        "SECONDS",
        "RNACOS_API_LOGIN_TIMEOUT",
        "Idle timeout of a web console session.",
    ),
    define_setting(
        ACCESS_HELP_GROUP,
        "0.2",
        "RNACOS_LOGIN_FAILURES_PER_MINUTE",
        "login-failures-per-minute",
        "COUNT",
        "5",
        "Maximum number of failed logins per user from one address. Additional attempts are rejected for up to a \
         minute. The limit per address across all users is 20 times as high.",
    ),
    define_setting(
        ACCESS_HELP_GROUP,
        "0.2",
        "RNACOS_AUDIT_DAYS",
        "audit-days",
        "DAYS",
        "90",
        "Number of days to keep audit log entries, which record who changed what. At most one million entries are \
         kept.",
    ),
    define_setting(
        ACCESS_HELP_GROUP,
        "0.2",
        "RNACOS_PASSWORD_POLICY",
        "password-policy",
        "default|none",
        "default",
        "Policy for new passwords. `default`: at least 8 characters, and not one of ten well-known passwords. \
         `none` also lets an import create an administrator with a publicly known password.",
    ),
    define_setting(
        ACCESS_HELP_GROUP,
        "0.2",
        "RNACOS_SERVER_IDENTITY_KEY",
        "server-identity-key",
        "HEADER",
        "none",
        "Name of an HTTP header that grants administrator permissions to scripts.",
    ),
    Setting {
        secret: true,
        ..define_setting(
            ACCESS_HELP_GROUP,
            "0.2",
            "RNACOS_SERVER_IDENTITY_VALUE",
            "server-identity-value",
            "SECRET",
            "none",
            "Secret value of the header named by RNACOS_SERVER_IDENTITY_KEY.",
        )
    },
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_LDAP_URL",
        "ldap-url",
        "URL",
        "none: LDAP is disabled",
        "URL of the LDAP server, such as `ldaps://ldap.example.com`. Separate multiple servers of the same directory \
         with commas. See docs/guides/ldap.md for all LDAP settings.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_LDAP_STARTTLS",
        "ldap-starttls",
        "BOOL",
        "none: required with `ldap://`",
        "Use StartTLS on `ldap://` connections before sending anything else. With `false`, passwords are sent in \
         plaintext.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_LDAP_CA_FILE",
        "ldap-ca-file",
        "FILE",
        "the system CA certificates",
        "CA certificates (PEM) for verifying the LDAP server, or the certificate of the LDAP server itself.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_LDAP_BIND_DN",
        "ldap-bind-dn",
        "DN",
        "none: users bind with RNACOS_LDAP_USER_DN",
        "DN of the account used to search for users and their groups. It needs only read access.",
    ),
    Setting {
        secret: true,
        ..define_setting(
            EXTERNAL_AUTH_HELP_GROUP,
            "0.3",
            "RNACOS_LDAP_BIND_PASSWORD",
            "ldap-bind-password",
            "SECRET",
            "none",
            "Password for RNACOS_LDAP_BIND_DN.",
        )
    },
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_LDAP_BIND_PASSWORD_FILE",
        "ldap-bind-password-file",
        "FILE",
        "none",
        "File that contains the bind password, instead of RNACOS_LDAP_BIND_PASSWORD. The server reads it each time \
         it needs the password.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_LDAP_USER_BASE_DN",
        "ldap-user-base-dn",
        "DN",
        "none",
        "Base DN under which LDAP users are searched.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_LDAP_USER_FILTER",
        "ldap-user-filter",
        "FILTER",
        "(uid=%s)",
        "Search filter for users; `%s` is replaced by the username. For Active Directory: `(sAMAccountName=%s)`. The \
         default applies only with RNACOS_LDAP_BIND_DN.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_LDAP_USER_DN",
        "ldap-user-dn",
        "DN",
        "cn=%s and uid=%s, under RNACOS_LDAP_USER_BASE_DN",
        "DN with which users bind if RNACOS_LDAP_BIND_DN is not set; `%s` is replaced by the username.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_LDAP_GROUP_BASE_DN",
        "ldap-group-base-dn",
        "DN",
        "none",
        "Base DN under which LDAP groups are searched.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_LDAP_GROUP_FILTER",
        "ldap-group-filter",
        "FILTER",
        "none: the memberOf attribute is used",
        "Search filter for the groups of a member; `%s` is replaced by the DN of the member. For example \
         `(member=%s)`.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_LDAP_ROLES",
        "ldap-roles",
        "ROLE=GROUP;...",
        "none: no groups are mapped to roles",
        "Mapping of LDAP groups to roles, such as `ROLE_ADMIN=ops;shop=cn=shop,ou=teams,dc=example,dc=com`. A group \
         is a full DN, or the `cn` of an entry directly under RNACOS_LDAP_GROUP_BASE_DN. Use the same value on all \
         nodes.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_LDAP_ENABLE",
        "ldap-enable",
        "BOOL",
        "true if RNACOS_LDAP_URL is set",
        "For r-nacos compatibility. With `false`, the other LDAP settings have no effect.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_LDAP_USER_ADMIN_GROUP",
        "ldap-user-admin-group",
        "GROUP,...",
        "none",
        "For r-nacos compatibility: LDAP groups mapped to ROLE_ADMIN.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_LDAP_USER_DEVELOPER_GROUP",
        "ldap-user-developer-group",
        "GROUP,...",
        "none",
        "For r-nacos compatibility: LDAP groups mapped to the role `developer`.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_LDAP_USER_DEFAULT_ROLE",
        "ldap-user-default-role",
        "MANAGER|DEVELOPER|VISITOR",
        "none",
        "For r-nacos compatibility: role of every user who logs in with LDAP: ROLE_ADMIN, `developer` or `visitor`.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OIDC_ISSUER",
        "oidc-issuer",
        "URL",
        "none: OIDC is disabled",
        "Issuer URL of the OpenID Connect identity provider, exactly as in its `issuer` field. See \
         docs/guides/sso.md for the settings of several providers.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OIDC_CLIENT_ID",
        "oidc-client-id",
        "ID",
        "none",
        "Client ID of this server at the identity provider.",
    ),
    Setting {
        secret: true,
        ..define_setting(
            EXTERNAL_AUTH_HELP_GROUP,
            "0.3",
            "RNACOS_OIDC_CLIENT_SECRET",
            "oidc-client-secret",
            "SECRET",
            "none",
            "Client secret of this server at the identity provider.",
        )
    },
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OIDC_CLIENT_SECRET_FILE",
        "oidc-client-secret-file",
        "FILE",
        "none",
        "File that contains the client secret, instead of RNACOS_OIDC_CLIENT_SECRET. It is read at each login, so it \
         can be replaced without a restart.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OIDC_REDIRECT_URL",
        "oidc-redirect-url",
        "URL",
        "none",
        "URL of this server to which the identity provider redirects users after login, such as \
         `https://nacos.example.com/v3/auth/oidc/callback`. Register the same URL at the provider. Any node can \
         serve it.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OIDC_SCOPES",
        "oidc-scopes",
        "SCOPES",
        "openid profile email",
        "Scopes to request from the identity provider, separated by spaces.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OIDC_USER_CLAIM",
        "oidc-user-claim",
        "CLAIM",
        "preferred_username, else email, else sub",
        "Claim that contains the username for a new user.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OIDC_GROUPS_CLAIM",
        "oidc-groups-claim",
        "CLAIM",
        "groups",
        "Claim that contains the groups, or a path to it, such as `realm_access.roles`.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OIDC_ROLES",
        "oidc-roles",
        "ROLE=GROUP;...",
        "none: no groups are mapped to roles",
        "Mapping of groups to roles, such as `ROLE_ADMIN=ops;shop=/shop/dev`, or of OAuth clients to roles: \
         `shop=client:shop-ci`. Use the same value on all nodes.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OIDC_BUTTON",
        "oidc-button",
        "TEXT",
        "Log in with your company account",
        "Label of the SSO button on the login page.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OIDC_AUDIENCE",
        "oidc-audience",
        "AUDIENCE",
        "none: access tokens of the provider are not accepted",
        "Required audience (`aud`) of access tokens from the identity provider. If set, applications can authenticate \
         with such tokens.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_PASSWORD_LOGIN",
        "password-login",
        "BOOL",
        "true",
        "Allow users to log in to the console with a local password. With `false`, only administrators can. \
         Applications are not affected.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OAUTH2_ENABLE",
        "oauth2-enable",
        "BOOL",
        "false",
        "For r-nacos compatibility: enable login with a plain OAuth 2 provider. Otherwise, the other RNACOS_OAUTH2_* \
         settings have no effect.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OAUTH2_CLIENT_ID",
        "oauth2-client-id",
        "ID",
        "none",
        "For r-nacos compatibility: client ID of this server at the OAuth 2 provider.",
    ),
    Setting {
        secret: true,
        ..define_setting(
            EXTERNAL_AUTH_HELP_GROUP,
            "0.3",
            "RNACOS_OAUTH2_CLIENT_SECRET",
            "oauth2-client-secret",
            "SECRET",
            "none",
            "For r-nacos compatibility: client secret of this server at the OAuth 2 provider.",
        )
    },
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OAUTH2_REDIRECT_URI",
        "oauth2-redirect-uri",
        "URL",
        "none",
        "For r-nacos compatibility: URL to which the provider redirects users after login. It must end with \
         `/rnacos/p/login` or `/v3/auth/oidc/callback`.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OAUTH2_SERVER_URL",
        "oauth2-server-url",
        "URL",
        "none",
        "For r-nacos compatibility: base URL of the OAuth 2 provider.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OAUTH2_AUTHORIZATION_URL",
        "oauth2-authorization-url",
        "URL",
        "RNACOS_OAUTH2_SERVER_URL/oauth/authorize",
        "For r-nacos compatibility: URL of the authorization endpoint.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OAUTH2_TOKEN_URL",
        "oauth2-token-url",
        "URL",
        "RNACOS_OAUTH2_SERVER_URL/oauth/token",
        "For r-nacos compatibility: URL of the token endpoint.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OAUTH2_USERINFO_URL",
        "oauth2-userinfo-url",
        "URL",
        "RNACOS_OAUTH2_SERVER_URL/oauth/userinfo",
        "For r-nacos compatibility: URL of the user info endpoint.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OAUTH2_SCOPES",
        "oauth2-scopes",
        "SCOPES",
        "openid profile",
        "For r-nacos compatibility: scopes to request from the OAuth 2 provider.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OAUTH2_USERNAME_CLAIM_NAME",
        "oauth2-username-claim-name",
        "FIELD",
        "username",
        "For r-nacos compatibility: OAuth 2 user info field that contains the username for a new user.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OAUTH2_NICKNAME_CLAIM_NAME",
        "oauth2-nickname-claim-name",
        "FIELD",
        "name",
        "For r-nacos compatibility: OAuth 2 user info field that contains the display name shown in the console.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OAUTH2_USER_DEFAULT_ROLE",
        "oauth2-user-default-role",
        "MANAGER|DEVELOPER|VISITOR",
        "none",
        "For r-nacos compatibility: role of every user who logs in through the provider: ROLE_ADMIN, `developer` or \
         `visitor`.",
    ),
    define_setting(
        EXTERNAL_AUTH_HELP_GROUP,
        "0.3",
        "RNACOS_OAUTH2_BUTTON",
        "oauth2-button",
        "TEXT",
        "Log in with your company account",
        "For r-nacos compatibility: label of the SSO button on the login page.",
    ),
    define_setting(
        OPERATION_HELP_GROUP,
        "0.6.0",
        "RNACOS_NACOS_COMPAT",
        "nacos-compat",
        "BOOL",
        "false",
        "Use the variables and properties of a Nacos container for settings that are not set.",
    ),
    define_setting(
        OPERATION_HELP_GROUP,
        "0.1",
        "RNACOS_WRITE_TIMEOUT_MS",
        "write-timeout-ms",
        "MILLISECONDS",
        "2500",
        "Maximum time that a write or a linearizable read waits for a leader and a quorum before the server returns \
         an error. Keep it below 3 s, the SDK timeout.",
    ),
    define_setting(
        OPERATION_HELP_GROUP,
        "0.4",
        "RNACOS_MEMORY",
        "memory",
        "BYTES",
        "cgroup limit, or total memory of the machine",
        "Memory that this node may use, such as `24GiB`. The limits for connections, instances, listeners and \
         subscriptions are derived from it. Set it if the node shares a machine with other programs and has no \
         memory limit of its own.",
    ),
    define_setting(
        OPERATION_HELP_GROUP,
        "0.1",
        "RNACOS_SHUTDOWN_TIMEOUT_SECOND",
        "shutdown-timeout-second",
        "SECONDS",
        "10",
        "Maximum time for in-flight requests to finish after SIGTERM before the process exits.",
    ),
    define_setting(
        OPERATION_HELP_GROUP,
        "0.1",
        "RNACOS_ENABLE_METRICS",
        "enable-metrics",
        "BOOL",
        "true",
        "Serve `/metrics` in the Prometheus text format.",
    ),
    define_setting(
        OPERATION_HELP_GROUP,
        "0.3",
        "RNACOS_WEBHOOK_NETWORKS",
        "webhook-networks",
        "LIST",
        "none",
        "Additional CIDR ranges that webhooks may connect to, such as `127.0.0.0/8`. By default, loopback, \
         link-local, multicast and cloud metadata addresses are blocked.",
    ),
    define_setting(
        OPERATION_HELP_GROUP,
        "0.8.0",
        "RNACOS_CONSOLE_URL",
        "console-url",
        "URL",
        "none",
        "Public URL of the console, such as `https://nacos.example.com/nacos`, for links in webhook messages. By \
         default, links use the host of the node's address, and chat messages omit links to a loopback address.",
    ),
    Setting {
        secret: true,
        ..define_setting(
            OPERATION_HELP_GROUP,
            "0.3",
            "RNACOS_HTTP_PROXY",
            "http-proxy",
            "URL",
            "none",
            "Proxy for webhooks and the identity provider, such as `http://proxy:3128`. The proxy resolves host \
             names, so the server checks only literal IP addresses in webhook URLs.",
        )
    },
    define_setting(
        OPERATION_HELP_GROUP,
        "0.4",
        "RNACOS_NO_PROXY",
        "no-proxy",
        "LIST",
        "none",
        "Hosts that bypass RNACOS_HTTP_PROXY, such as `example.com,10.0.0.0/8`. A domain includes its subdomains. A \
         CIDR range matches only literal IP addresses in a URL.",
    ),
    define_setting(
        OPERATION_HELP_GROUP,
        "0.1",
        "RUST_LOG",
        "log",
        "FILTER",
        "info",
        "Log level, or levels by module: `level,module=level,...`. Logs go to standard error.",
    ),
    define_setting(
        OPERATION_HELP_GROUP,
        "0.1",
        "RNACOS_LOG_FORMAT",
        "log-format",
        "text|json",
        "text",
        "Format of log lines.",
    ),
];

const fn unsupported_variable(name: &'static str, why: &'static str) -> UnsupportedVariable {
    UnsupportedVariable { name, why }
}

const LOGIN_FAILURES_ADVICE: &str = "use RNACOS_LOGIN_FAILURES_PER_MINUTE to limit failed logins";
const HEARTBEAT_TIMEOUTS_ADVICE: &str = "the heartbeat timeouts are 15 s and 30 s, as in Nacos; instances can override them in their metadata \
     (preserved.heart.beat.timeout, preserved.ip.delete.timeout)";

/// The r-nacos variables that are not supported.
pub const UNSUPPORTED_VARIABLES: &[UnsupportedVariable] = &[
    unsupported_variable("RNACOS_CONFIG_DB_FILE", "r-nacos also ignores this variable"),
    unsupported_variable(
        "RNACOS_RUN_IN_DOCKER",
        "the default settings are the same inside and outside a container",
    ),
    unsupported_variable(
        "RNACOS_RAFT_SNAPSHOT_LOG_SIZE",
        "the server compacts the raft log automatically, based on its size in bytes",
    ),
    unsupported_variable(
        "RNACOS_ENABLE_NO_AUTH_CONSOLE",
        "RNACOS_ENABLE_CONSOLE_AUTH=false disables the console login, but only if RNACOS_SDK_HOST is a loopback \
         address",
    ),
    unsupported_variable("RNACOS_CONSOLE_LOGIN_ONE_HOUR_LIMIT", LOGIN_FAILURES_ADVICE),
    unsupported_variable("RNACOS_CONSOLE_ENABLE_CAPTCHA", LOGIN_FAILURES_ADVICE),
    unsupported_variable(
        "RNACOS_API_LOGIN_ONE_MINUTE_LIMIT",
        "only failed logins are limited, by RNACOS_LOGIN_FAILURES_PER_MINUTE",
    ),
    unsupported_variable("RNACOS_GMT_OFFSET_HOURS", "logs are in UTC"),
    unsupported_variable(
        "RNACOS_METRICS_ENABLE_LOG",
        "metrics are not logged: scrape /metrics",
    ),
    unsupported_variable(
        "RNACOS_METRICS_COLLECT_INTERVAL_SECOND",
        "the server collects metrics on each request to /metrics",
    ),
    unsupported_variable(
        "RNACOS_METRICS_LOG_INTERVAL_SECOND",
        "metrics are not logged: scrape /metrics",
    ),
    unsupported_variable("RNACOS_NAMING_HEALTH_TIMEOUT_SECOND", HEARTBEAT_TIMEOUTS_ADVICE),
    unsupported_variable("RNACOS_NAMING_INSTANCE_TIMEOUT_SECOND", HEARTBEAT_TIMEOUTS_ADVICE),
    unsupported_variable(
        "RNACOS_NAMING_PERPETUAL_INSTANCE_PROBE_INTERVAL_SECOND",
        "the health check interval depends on the response time of the instance; see RNACOS_NAMING_HEALTH_CHECKS",
    ),
    unsupported_variable(
        "RNACOS_NAMING_INSTANCE_METADATA_PERSISTENCE_ENABLE",
        "changes that operators make to instances are always stored",
    ),
    unsupported_variable(
        "RNACOS_GRPC_DETECTION_TIMEOUT_SECOND",
        "a client that is idle for 20 s is probed and has 5 s to respond, as in Nacos",
    ),
    unsupported_variable(
        "RNACOS_ENABLE_GRPC_DETECTION_LOG",
        "the server always logs closed connections, and counts them in /metrics",
    ),
    unsupported_variable(
        "RNACOS_MCP_HTTP_TIMEOUT_SECOND",
        "the server lists MCP servers (docs/guides/ai-registry.md), but does not call their tools",
    ),
];

/// Looks up a setting by name.
pub fn find(name: &str) -> Option<&'static Setting> {
    SETTINGS.iter().find(|setting| setting.name == name)
}

/// Renders the settings as Markdown, for docs/reference/settings.md: a section with a table for each group.
pub fn settings_markdown() -> String {
    let mut text = String::new();
    let mut group = "";
    for setting in SETTINGS {
        if setting.group != group {
            group = setting.group;
            text.push_str(&format!(
                "\n## {group}\n| Variable | Flag | Default | Meaning | Since |\n|---|---|---|---|---|\n"
            ));
        }
        text.push_str(&format!(
            "| `{}` | `--{} {}` | {} | {} | {} |\n",
            setting.name,
            setting.flag,
            setting.value.replace('|', "\\|"),
            setting.default,
            setting.help,
            setting.since
        ));
    }
    text.push('\n');
    text
}

/// Renders the unsupported r-nacos variables as a Markdown table.
pub fn unsupported_variables_markdown() -> String {
    let mut text = String::from("| r-nacos variable | Reason, or replacement |\n|---|---|\n");
    for variable in UNSUPPORTED_VARIABLES {
        text.push_str(&format!("| `{}` | {} |\n", variable.name, variable.why));
    }
    text
}
