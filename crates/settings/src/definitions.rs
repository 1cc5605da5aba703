//! The declaration of every setting. `--help`, `--print-settings`, the check for unknown names and the tables in
//! docs/reference/settings.md are generated from these rows, in this order.
//!
//! A row has the description, the name, the type and the parser, and then the flag with its placeholder, the default
//! and the version that introduced the setting. The default of a [`WithDefault`] is a value, which its parser reads.
//! That of an [`Optional`] only describes what happens without the setting.

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use crate::declaration::{Declaration, Optional, Setting, WithDefault, declare_settings};
use crate::external_auth::{ldap, oidc, parse_group_roles, parse_r_nacos_role};
use crate::value_parsers::*;
use crate::{
    AuthMode, Consistency, GroupRoles, HealthChecks, InitialData, LdapUrl, NoProxyHosts, access, dns, proxy,
};
use domain::access::TokenKeys;
use domain::model::Subnet;
use domain::model::dns::Namespaces;
use domain::model::validate::METADATA_MAX;
use engine::telemetry::LogFormat;
use engine::tls::peer::PeerTls;

declare_settings! {
    "Network" {
        /// Port of the HTTP API. 0 picks a free port.
        RNACOS_HTTP_PORT: WithDefault<u16> = parse_port,
            flag "http-port" "PORT", default "8848", since "0.1";

        /// Port of the gRPC API, also used between nodes. SDKs compute it as HTTP port + 1000: change it only if you
        /// also change it in the SDKs.
        RNACOS_GRPC_PORT: Optional<u16> = parse_port,
            flag "grpc-port" "PORT", default "HTTP port + 1000", since "0.1";

        /// Port that serves only the web console, for networks in which users must not reach the API. 0 disables it.
        /// The HTTP port also serves the console.
        RNACOS_HTTP_CONSOLE_PORT: Optional<u16> = parse_port,
            flag "http-console-port" "PORT", default "HTTP port + 2000", since "0.2";

        /// Address that the console port listens on.
        RNACOS_CONSOLE_HOST: Optional<IpAddr> = parse_ip_address,
            flag "console-host" "IP", default "RNACOS_SDK_HOST", since "0.2";

        /// Address that the HTTP port and the gRPC port listen on. Any address other than loopback needs
        /// `RNACOS_ENABLE_OPEN_API_AUTH`. `::` listens on IPv6 too, and replaces the default 0.0.0.0 if
        /// RNACOS_RAFT_NODE_ADDR is an IPv6 address, and in an IPv6 Kubernetes cluster.
        RNACOS_SDK_HOST: Optional<IpAddr> = parse_ip_address,
            flag "sdk-host" "IP", default "0.0.0.0, or 127.0.0.1 on a local node", since "0.1";

        /// Path prefix of the HTTP API and the console. They are also served below `/nacos` and `/`.
        RNACOS_CONTEXT_PATH: WithDefault<Option<String>> = parse_context_path,
            flag "context-path" "PATH", default "/nacos", since "0.6.0";

        /// Number of worker threads. HTTP, gRPC and peer connections share them.
        RNACOS_HTTP_WORKERS: Optional<usize> = parse_count,
            flag "http-workers" "COUNT", default "number of cores", since "0.1";

        /// Maximum number of open HTTP connections. Client IPs with few connections may exceed it by 10% in total.
        /// Other excess connections get 503 and are closed. HTTP and gRPC connections also share the open file limit.
        RNACOS_HTTP_CONNECTIONS_MAX: Optional<usize> = parse_count,
            flag "http-connections-max" "COUNT", default "open-file limit - 1024", since "0.1";

        /// Maximum number of open gRPC client connections. Client IPs with few connections may exceed it by 10% in
        /// total. Other excess connections are closed.
        RNACOS_GRPC_CONNECTIONS_MAX: Optional<usize> = parse_count,
            flag "grpc-connections-max" "COUNT", default "derived from RNACOS_MEMORY", since "0.3";

        /// Compress instance lists and configs of 32 KiB or more with gzip, for gRPC clients that support it. HTTP
        /// responses are never compressed.
        RNACOS_COMPRESS: WithDefault<bool> = parse_boolean,
            flag "compress" "BOOL", default "true", since "0.4";

        /// CIDR ranges of the proxies in front of the server, such as `10.0.0.0/8`. If set, the server accepts
        /// `X-Forwarded-For` only from these proxies, and notifies the clients behind them over UDP. During overload,
        /// each gRPC connection from such a proxy has its own quota.
        RNACOS_TRUSTED_PROXIES: Optional<Vec<Subnet>> = parse_networks,
            flag "trusted-proxies" "LIST", default "none", since "0.2";

        /// Origins that may send cross-site writes without authentication, such as `https://tools.example.com`. Such
        /// writes from any other origin get 403. These origins may also read `/v0.1/servers` and `/registry`.
        RNACOS_HTTP_ALLOWED_ORIGINS: Optional<Vec<String>> = parse_origins,
            flag "http-allowed-origins" "LIST", default "none", since "0.5.0";

        /// Domain names allowed in the `Host` header, to protect against DNS rebinding. IP addresses, names without a
        /// dot, and names ending in `.localhost`, `.local`, `.internal` or `.test` need no entry. A local node
        /// accepts only the names of loopback, whatever this setting says.
        RNACOS_HTTP_ALLOWED_HOSTS: Optional<Vec<String>> = parse_host_names,
            flag "http-allowed-hosts" "LIST",
            default "all; none on loopback without logins or trusted proxies",
            since "0.5.0";

        /// Accept only the characters that Nacos allows in namespace, service and service group names. `false`
        /// accepts all visible characters, as `nacos.core.param.check.enabled=false` does in Nacos. Use the same
        /// value on all nodes.
        RNACOS_PARAM_CHECK: WithDefault<bool> = parse_boolean,
            flag "param-check" "BOOL", default "true", since "0.2";

        /// Certificate chain (PEM) for TLS on the gRPC port, which also accepts plaintext. The server reloads the
        /// file when it changes, and on SIGHUP.
        RNACOS_GRPC_TLS_CERT_FILE: Optional<String> = parse_string,
            flag "grpc-tls-cert-file" "FILE", default "none: no TLS on the gRPC port", since "0.1";

        /// Private key (PEM) of the certificate in RNACOS_GRPC_TLS_CERT_FILE.
        RNACOS_GRPC_TLS_KEY_FILE: Optional<String> = parse_string,
            flag "grpc-tls-key-file" "FILE", default "none", since "0.1";

        /// Reject plaintext gRPC requests from clients. Connections between nodes are controlled by `RNACOS_PEER_TLS`
        /// instead.
        RNACOS_GRPC_TLS_REQUIRED: WithDefault<bool> = parse_boolean,
            flag "grpc-tls-required" "BOOL", default "false", since "0.1";

        /// Reject plaintext HTTP requests, except over loopback. Also applies to the console.
        RNACOS_HTTP_TLS_REQUIRED: WithDefault<bool> = parse_boolean,
            flag "http-tls-required" "BOOL", default "false", since "0.3";

        /// Certificate chain (PEM) for TLS on the HTTP port, which also accepts plaintext. The server reloads the
        /// file when it changes, and on SIGHUP.
        RNACOS_HTTP_TLS_CERT_FILE: Optional<String> = parse_string,
            flag "http-tls-cert-file" "FILE", default "same as for the gRPC port", since "0.2";

        /// Private key (PEM) of the certificate in RNACOS_HTTP_TLS_CERT_FILE.
        RNACOS_HTTP_TLS_KEY_FILE: Optional<String> = parse_string,
            flag "http-tls-key-file" "FILE", default "same as for the gRPC port", since "0.2";

        /// CA certificates (PEM) for verifying clients. If set, a client that connects to either port with TLS must
        /// present a certificate signed by one of these CAs. Other nodes are exempt. Plaintext has no certificates,
        /// so `RNACOS_GRPC_TLS_REQUIRED` and `RNACOS_HTTP_TLS_REQUIRED` must be set too.
        RNACOS_TLS_CLIENT_CA_FILE: Optional<String> = parse_string,
            flag "tls-client-ca-file" "FILE", default "none: client certificates are not required", since "0.2";
    }

    "Storage" {
        /// Data directory of this node. Takes precedence over RNACOS_CONFIG_DB_DIR.
        RNACOS_DATA_DIR: Optional<String> = parse_string,
            flag "data-dir" "DIR", default "RNACOS_CONFIG_DB_DIR", since "0.1";

        /// The r-nacos name of RNACOS_DATA_DIR. A relative path is resolved against the working directory.
        RNACOS_CONFIG_DB_DIR: WithDefault<String> = parse_string,
            flag "config-db-dir" "DIR", default "nacos_db", since "0.1";

        /// Free space to reserve on the data volume. Below this, the server rejects writes so that the log never
        /// fills the disk; reads and deletes still work. Storage compaction needs up to about 900 MiB on top of this
        /// reserve. Units: KiB, MiB, GiB.
        RNACOS_DISK_RESERVE: Optional<u64> = parse_byte_size,
            flag "disk-reserve" "BYTES", default "512MiB, or 10% of a volume smaller than 5GiB", since "0.1";

        /// Interval between cleanups of expired config history and audit log entries. Each cleanup deletes at most
        /// one day of entries. After a jump of the system clock, cleanup pauses for one interval. Reduce it only for
        /// tests.
        RNACOS_RETENTION_INTERVAL_MS: WithDefault<u64> = parse_positive_integer,
            flag "retention-interval-ms" "MS", default "3600000", since "0.5.0";

        /// Directory for the scheduled backups of this node, preferably on another volume. Multiple nodes can share
        /// it.
        RNACOS_BACKUP_DIR: Optional<String> = parse_string,
            flag "backup-dir" "DIR", default "none: no scheduled backups", since "0.2";

        /// Interval between scheduled backups. Units: m, h, d.
        RNACOS_BACKUP_EVERY: WithDefault<Duration> = parse_interval,
            flag "backup-every" "TIME", default "24h", since "0.2";

        /// Number of scheduled backups of this node to keep.
        RNACOS_BACKUP_KEEP: WithDefault<usize> = parse_count,
            flag "backup-keep" "N", default "7", since "0.2";

        /// Token for `GET /rnacos/backup?token=…`, which returns a backup to scripts written for r-nacos. At least 32
        /// characters.
        RNACOS_BACKUP_TOKEN: Optional<Secret> = parse_secret,
            flag "backup-token" "SECRET", default "none: the backup endpoint is disabled", since "0.2", secret true;

        /// Data that a new cluster imports before it serves clients: an SQL dump, a `mysql://` URL, or a zip file or
        /// config directory, optionally after `NAMESPACE=`. It is never imported into an existing cluster.
        RNACOS_INIT_DATA: Optional<InitialData> = InitialData::parse,
            flag "init-data" "SOURCE", default "none", since "0.6.0", secret true;

        /// Time zone of the history in RNACOS_INIT_DATA, such as Asia/Shanghai.
        RNACOS_INIT_DATA_TIMEZONE: Optional<String> = parse_string,
            flag "init-data-timezone" "ZONE", default "UTC, or that of the database server", since "0.6.0";

        /// Refuse to start unless the data directory is on a mount. An `emptyDir` or `tmpfs` causes a warning. The
        /// Nacos-compatible mode enables this.
        RNACOS_REQUIRE_VOLUME: WithDefault<bool> = parse_boolean,
            flag "require-volume" "BOOL", default "false", since "0.6.0";
    }

    "Cluster" {
        /// ID of this node: a positive integer, unique in the cluster. A Kubernetes pod name also works: `rnacos-0`
        /// is node 1.
        RNACOS_RAFT_NODE_ID: WithDefault<u64> = parse_node_id,
            flag "raft-node-id" "ID", default "1", since "0.1";

        /// Address at which the other nodes reach the gRPC port of this node. The host can be a DNS name.
        RNACOS_RAFT_NODE_ADDR: Optional<String> = parse_host_port,
            flag "raft-node-addr" "HOST:PORT",
            default "RNACOS_SDK_HOST (127.0.0.1 if that is 0.0.0.0) and gRPC port",
            since "0.1";

        /// Address at which clients reach the HTTP port of this node. If it is set on every node, `/nacos/serverlist`
        /// lists these addresses without authentication, for SDKs configured with an `endpoint`.
        RNACOS_CLIENT_ADDR: Optional<String> = parse_client_address,
            flag "client-addr" "HOST:PORT", default "none: /nacos/serverlist is disabled", since "0.4";

        /// Bootstrap a new cluster if the data directory is empty. Used only at the first start. Set it to false on
        /// the first node once a second node has joined.
        RNACOS_RAFT_AUTO_INIT: Optional<bool> = parse_boolean,
            flag "raft-auto-init" "BOOL",
            default "true if the node ID is 1, RNACOS_RAFT_JOIN_ADDR does not point to another node, \
                     and RNACOS_RAFT_MEMBERS is not set",
            since "0.1";

        /// gRPC address of any member of the cluster to join. Used only at the first start; after that, the node
        /// reads the members from its data directory.
        RNACOS_RAFT_JOIN_ADDR: Optional<String> = parse_host_port,
            flag "raft-join-addr" "HOST:PORT", default "none", since "0.1";

        /// gRPC addresses of all nodes of a new cluster, exactly as in their RNACOS_RAFT_NODE_ADDR. Use the same list
        /// on all nodes, and do not set RNACOS_RAFT_AUTO_INIT or RNACOS_RAFT_JOIN_ADDR. The first node in the list
        /// bootstraps the cluster when all nodes are reachable. A node that has lost its disk rejoins automatically.
        RNACOS_RAFT_MEMBERS: Optional<Vec<String>> = parse_addresses,
            flag "raft-members" "HOST:PORT,...", default "none", since "0.2";

        /// Nodes that start in maintenance mode, as in their RNACOS_RAFT_NODE_ID, or `all`. Such a node answers only
        /// probes, so that `rnacos restore` and `rnacos recover` can use its data directory in the running container.
        RNACOS_MAINTENANCE_NODES: Optional<NodeSelection> = parse_node_selection,
            flag "maintenance-nodes" "ID,...", default "none", since "0.6.0";

        /// Cluster name shown in the web console, such as `shanghai-prod`, to distinguish clusters. At most 40
        /// characters in any language. Use the same value on all nodes.
        RNACOS_CLUSTER_NAME: Optional<String> = parse_display_name,
            flag "cluster-name" "NAME", default "none: the console shows the cluster ID", since "0.3";

        /// Colour of the banner at the top of the web console, as `#rrggbb`. Quote it in env files, where `#` starts
        /// a comment. Use the same value on all nodes.
        RNACOS_CLUSTER_COLOUR: Optional<String> = parse_colour,
            flag "cluster-colour" "COLOUR", default "none", since "0.3";

        /// Secret shared by all nodes of the cluster. A node must prove that it knows the secret before others accept
        /// its messages. With two comma-separated secrets, a node uses the first and accepts both. Several nodes that
        /// require logins need it, also on one machine. Prefer an environment variable or a file: flags are visible
        /// in the process list.
        RNACOS_CLUSTER_TOKEN: Optional<Secret> = parse_secret,
            flag "cluster-token" "SECRET",
            default "none: peers are accepted only over loopback",
            since "0.1",
            secret true;

        /// TLS between nodes. `prefer`: use TLS, but accept plaintext from other nodes. `require`: reject plaintext
        /// from nodes on other machines. A node without a certificate generates one for this purpose.
        RNACOS_PEER_TLS: WithDefault<Option<PeerTls>> = parse_peer_tls,
            flag "peer-tls" "off|prefer|require", default "prefer", since "0.2";

        /// Highest feature level that the cluster may reach while a member runs with this setting. Use it to allow a
        /// downgrade to the previous version. It must be at least 9, and does not lower a level that the cluster has
        /// already reached.
        RNACOS_FEATURE_LEVEL_MAX: Optional<u64> = parse_feature_level,
            flag "feature-level-max" "LEVEL", default "none: the highest level that all members support", since "0.2";
    }

    "Configuration store" {
        /// Maximum size of the content of a config. Larger content is rejected. At most 10 MiB.
        RNACOS_CONFIG_MAX_CONTENT: WithDefault<u64> = parse_content_size,
            flag "config-max-content" "BYTES", default "10485760", since "0.1";

        /// Number of history entries to keep per config. The oldest are deleted first. Entries older than 30 days are
        /// also deleted.
        RNACOS_CONFIG_HISTORY_MAX: WithDefault<u64> = |text| parse_integer_in_range(text, 1, 10_000),
            flag "config-history-max" "COUNT", default "100", since "0.1";

        /// Consistency of config reads that do not specify `consistency=`. `local`: reads the data of the serving
        /// node, which can be milliseconds behind. `linearizable`: includes every write acknowledged before the read
        /// started; requires the leader.
        RNACOS_CONFIG_DEFAULT_CONSISTENCY: WithDefault<Consistency> = parse_consistency,
            flag "config-default-consistency" "local|linearizable", default "local", since "0.1";
    }

    "Service registry" {
        /// Health checks of persistent instances: none, TCP only, or TCP and HTTP. The default is `all` in a cluster
        /// that was created at feature level 9 or later, and otherwise `off`. Anyone who can register instances can
        /// use these checks to probe hosts that this server can reach. With `off`, an instance keeps the health
        /// status set at registration, or later by a client or operator.
        RNACOS_NAMING_HEALTH_CHECKS: Optional<HealthChecks> = parse_health_checks,
            flag "naming-health-checks" "off|tcp|all", default "depends on the cluster", since "0.1";

        /// CIDR ranges of the proxies in front of the gRPC port, such as `10.0.9.0/24`, or `none`. If such a proxy
        /// fails, the instances registered through it are kept for up to 60 s while the clients reconnect. A proxy
        /// counts as failed if all its connections, or a majority of at least 50, close at the same time. Otherwise,
        /// an instance behind the proxy is removed 2 s after its connection closes.
        RNACOS_NAMING_KEEP_LOST: Optional<Vec<Subnet>> = parse_networks_or_none,
            flag "naming-keep-lost" "LIST", default "the single addresses in RNACOS_TRUSTED_PROXIES", since "0.4";

        /// Additional CIDR ranges that health checks may connect to, such as `127.0.0.0/8,fe80::/10`. By default,
        /// loopback, link-local, multicast and cloud metadata addresses are blocked.
        RNACOS_NAMING_HEALTH_CHECK_NETWORKS: Optional<Vec<Subnet>> = parse_networks,
            flag "naming-health-check-networks" "LIST", default "none", since "0.1";

        /// Ports that health checks may connect to, such as `80,8000-8999`.
        RNACOS_NAMING_HEALTH_CHECK_PORTS: WithDefault<Vec<RangeInclusive<u16>>> = parse_port_ranges,
            flag "naming-health-check-ports" "LIST", default "1-65535", since "0.1";

        /// Maximum total length of the metadata keys and values of an instance, cluster or service. At most 32768.
        /// Use the same value on all nodes. Corresponds to `nacos.naming.service.metadata.length` in Nacos.
        RNACOS_NAMING_METADATA_MAX: WithDefault<u64> = |text| parse_integer_in_range(text, 1, METADATA_MAX as u64),
            flag "naming-metadata-max" "CHARACTERS", default "32768", since "0.2";

        /// Keep empty services that were created explicitly or have settings. With `false`, they are deleted with
        /// their settings after 60 s without an instance, as in Nacos.
        RNACOS_NAMING_KEEP_EMPTY_SERVICES: WithDefault<bool> = parse_boolean,
            flag "naming-keep-empty-services" "BOOL", default "true", since "0.1";
    }

    "DNS" {
        /// Port on which this node serves DNS queries for services over UDP and TCP, such as 5353. 0 disables it.
        RNACOS_DNS_PORT: WithDefault<u16> = parse_port,
            flag "dns-port" "PORT", default "0", since "0.4";

        /// Address that the DNS port listens on. Any client that can reach it can look up services in the served
        /// namespaces without authentication.
        RNACOS_DNS_HOST: WithDefault<IpAddr> = parse_ip_address,
            flag "dns-host" "IP", default "127.0.0.1", since "0.4";

        /// IDs of the namespaces whose services have DNS names, such as `public,dev`, or `*` for all. Required with a
        /// DNS port.
        RNACOS_DNS_NAMESPACES: Optional<Namespaces> = dns::parse_dns_namespaces,
            flag "dns-namespaces" "LIST", default "none", since "0.4";

        /// TTL of DNS responses: how long resolvers may cache them. At most 3600.
        RNACOS_DNS_TTL: WithDefault<u64> = |text| parse_integer_in_range(text, 0, 3_600),
            flag "dns-ttl" "SECONDS", default "5", since "0.4";

        /// Domain suffix of the DNS names of services.
        RNACOS_DNS_SUFFIX: WithDefault<String> = dns::parse_dns_suffix,
            flag "dns-suffix" "DOMAIN", default "nacos", since "0.4";
    }

    "Authentication and permissions" {
        /// Whether applications must log in to use configs, services and locks. A node needs this setting to serve
        /// other machines, unless the authentication switch is on. `observe`: allow all requests, but once an
        /// administrator exists, record those that would be rejected. While the switch is on, logins are required
        /// with any value.
        RNACOS_ENABLE_OPEN_API_AUTH: Optional<AuthMode> = access::parse_application_auth,
            flag "enable-open-api-auth" "observe|BOOL",
            default "none: a new node serves only this machine",
            since "0.2";

        /// Require authentication for administration: namespaces, cluster, switches, connections and `/v3/admin/`.
        /// `auto`: while client authentication is required, once an administrator exists, or from the first request
        /// if RNACOS_INIT_ADMIN_PASSWORD is set.
        RNACOS_ENABLE_ADMIN_AUTH: WithDefault<AuthMode> = access::parse_administration_auth,
            flag "enable-admin-auth" "auto|BOOL", default "auto", since "0.2";

        /// Require authentication for all routes under `/v3/console/`, and for users, roles and permissions. `false`
        /// takes effect only if RNACOS_SDK_HOST and RNACOS_CONSOLE_HOST are loopback addresses.
        RNACOS_ENABLE_CONSOLE_AUTH: WithDefault<bool> = parse_boolean,
            flag "enable-console-auth" "BOOL", default "true", since "0.2";

        /// Username of the first administrator. Requires RNACOS_INIT_ADMIN_PASSWORD.
        RNACOS_INIT_ADMIN_USERNAME: WithDefault<String> = parse_string,
            flag "init-admin-username" "NAME", default "nacos", since "0.2";

        /// Password of the first administrator, who is created if the cluster has none. Prefer an environment
        /// variable or a file.
        RNACOS_INIT_ADMIN_PASSWORD: Optional<Secret> = parse_any_secret,
            flag "init-admin-password" "SECRET", default "none", since "0.2", secret true;

        /// Secret that signs login tokens: at least 32 bytes, base64-encoded, and the same on all nodes. With two
        /// comma-separated secrets, the first is used for signing and both are accepted.
        RNACOS_TOKEN_SECRET_KEY: Optional<Arc<TokenKeys>> = access::parse_token_keys,
            flag "token-secret-key" "SECRET",
            default "none: the cluster generates and stores a secret",
            since "0.2",
            secret true;

        /// File with the keys that encrypt secrets, one per line, from `rnacos secret new-key`. It must be the same
        /// on all nodes and outside the data directory, and is reloaded when it changes. With a leading `-`, the file
        /// may be missing.
        RNACOS_SECRETS_KEY_FILE: Optional<String> = parse_string,
            flag "secrets-key-file" "FILE", default "none: secrets cannot be used", since "0.5.0";

        /// Lifetime of a login token.
        RNACOS_API_LOGIN_TIMEOUT: WithDefault<u64> = access::parse_token_lifetime,
            flag "api-login-timeout" "SECONDS", default "18000", since "0.2";

        /// Allow anonymous read access to MCP servers and skills with scope `PUBLIC`: under `/v0.1/servers` and
        /// `/registry`, and `GET /v3/client/ai/skills`.
        RNACOS_AI_PUBLIC: WithDefault<bool> = parse_boolean,
            flag "ai-public" "BOOL", default "false", since "0.3";

        /// Idle timeout of a web console session.
        RNACOS_CONSOLE_LOGIN_TIMEOUT: Optional<u64> = access::parse_token_lifetime,
            flag "console-login-timeout" "SECONDS", default "RNACOS_API_LOGIN_TIMEOUT", since "0.3";

        /// Maximum number of failed logins per user from one address. Additional attempts are rejected for up to a
        /// minute. The limit per address across all users is 20 times as high.
        RNACOS_LOGIN_FAILURES_PER_MINUTE: WithDefault<u64> = parse_positive_integer,
            flag "login-failures-per-minute" "COUNT", default "5", since "0.2";

        /// Number of days to keep audit log entries, which record who changed what. At most one million entries are
        /// kept.
        RNACOS_AUDIT_DAYS: WithDefault<u64> = parse_positive_integer,
            flag "audit-days" "DAYS", default "90", since "0.2";

        /// Policy for new passwords. `default`: at least 8 characters, and not one of ten well-known passwords.
        /// `none` also lets an import create an administrator with a publicly known password.
        RNACOS_PASSWORD_POLICY: WithDefault<bool> = access::parse_password_policy,
            flag "password-policy" "default|none", default "default", since "0.2";

        /// Name of an HTTP header that grants administrator permissions to scripts.
        RNACOS_SERVER_IDENTITY_KEY: Optional<String> = parse_string,
            flag "server-identity-key" "HEADER", default "none", since "0.2";

        /// Secret value of the header named by RNACOS_SERVER_IDENTITY_KEY.
        RNACOS_SERVER_IDENTITY_VALUE: Optional<Secret> = parse_any_secret,
            flag "server-identity-value" "SECRET", default "none", since "0.2", secret true;
    }

    "SSO and LDAP" {
        /// URL of the LDAP server, such as `ldaps://ldap.example.com`. Separate multiple servers of the same
        /// directory with commas. See docs/guides/ldap.md for all LDAP settings.
        RNACOS_LDAP_URL: Optional<Vec<LdapUrl>> = ldap::parse_ldap_urls,
            flag "ldap-url" "URL", default "none: LDAP is disabled", since "0.3";

        /// Use StartTLS on `ldap://` connections before sending anything else. With `false`, passwords are sent in
        /// plaintext.
        RNACOS_LDAP_STARTTLS: Optional<bool> = parse_boolean,
            flag "ldap-starttls" "BOOL", default "none: required with `ldap://`", since "0.3";

        /// CA certificates (PEM) for verifying the LDAP server, or the certificate of the LDAP server itself.
        RNACOS_LDAP_CA_FILE: Optional<String> = parse_string,
            flag "ldap-ca-file" "FILE", default "the system CA certificates", since "0.3";

        /// DN of the account used to search for users and their groups. It needs only read access.
        RNACOS_LDAP_BIND_DN: Optional<String> = parse_string,
            flag "ldap-bind-dn" "DN", default "none: users bind with RNACOS_LDAP_USER_DN", since "0.3";

        /// Password for RNACOS_LDAP_BIND_DN.
        RNACOS_LDAP_BIND_PASSWORD: Optional<Secret> = parse_any_secret,
            flag "ldap-bind-password" "SECRET", default "none", since "0.3", secret true;

        /// File that contains the bind password, instead of RNACOS_LDAP_BIND_PASSWORD. The server reads it each time
        /// it needs the password.
        RNACOS_LDAP_BIND_PASSWORD_FILE: Optional<String> = parse_string,
            flag "ldap-bind-password-file" "FILE", default "none", since "0.3";

        /// Base DN under which LDAP users are searched.
        RNACOS_LDAP_USER_BASE_DN: Optional<String> = parse_string,
            flag "ldap-user-base-dn" "DN", default "none", since "0.3";

        /// Search filter for users; `%s` is replaced by the username. For Active Directory: `(sAMAccountName=%s)`.
        /// The default applies only with RNACOS_LDAP_BIND_DN.
        RNACOS_LDAP_USER_FILTER: WithDefault<String> = ldap::parse_filter_with_placeholder,
            flag "ldap-user-filter" "FILTER", default "(uid=%s)", since "0.3";

        /// DN with which users bind if RNACOS_LDAP_BIND_DN is not set; `%s` is replaced by the username.
        RNACOS_LDAP_USER_DN: Optional<String> = ldap::parse_dn_with_placeholder,
            flag "ldap-user-dn" "DN", default "cn=%s and uid=%s, under RNACOS_LDAP_USER_BASE_DN", since "0.3";

        /// Base DN under which LDAP groups are searched.
        RNACOS_LDAP_GROUP_BASE_DN: Optional<String> = parse_string,
            flag "ldap-group-base-dn" "DN", default "none", since "0.3";

        /// Search filter for the groups of a member; `%s` is replaced by the DN of the member. For example
        /// `(member=%s)`.
        RNACOS_LDAP_GROUP_FILTER: Optional<String> = ldap::parse_filter_with_placeholder,
            flag "ldap-group-filter" "FILTER", default "none: the memberOf attribute is used", since "0.3";

        /// Mapping of LDAP groups to roles, such as `ROLE_ADMIN=ops;shop=cn=shop,ou=teams,dc=example,dc=com`. A group
        /// is a full DN, or the `cn` of an entry directly under RNACOS_LDAP_GROUP_BASE_DN. Use the same value on all
        /// nodes.
        RNACOS_LDAP_ROLES: Optional<GroupRoles> = parse_group_roles,
            flag "ldap-roles" "ROLE=GROUP;...", default "none: no groups are mapped to roles", since "0.3";

        /// For r-nacos compatibility. With `false`, the other LDAP settings have no effect.
        RNACOS_LDAP_ENABLE: Optional<bool> = parse_boolean,
            flag "ldap-enable" "BOOL", default "true if RNACOS_LDAP_URL is set", since "0.3";

        /// For r-nacos compatibility: LDAP groups mapped to ROLE_ADMIN.
        RNACOS_LDAP_USER_ADMIN_GROUP: Optional<String> = parse_string,
            flag "ldap-user-admin-group" "GROUP,...", default "none", since "0.3";

        /// For r-nacos compatibility: LDAP groups mapped to the role `developer`.
        RNACOS_LDAP_USER_DEVELOPER_GROUP: Optional<String> = parse_string,
            flag "ldap-user-developer-group" "GROUP,...", default "none", since "0.3";

        /// For r-nacos compatibility: role of every user who logs in with LDAP: ROLE_ADMIN, `developer` or `visitor`.
        RNACOS_LDAP_USER_DEFAULT_ROLE: Optional<Box<str>> = parse_r_nacos_role,
            flag "ldap-user-default-role" "MANAGER|DEVELOPER|VISITOR", default "none", since "0.3";

        /// Issuer URL of the OpenID Connect identity provider, exactly as in its `issuer` field. See
        /// docs/guides/sso.md for the settings of several providers.
        RNACOS_OIDC_ISSUER: Optional<String> = oidc::parse_provider_url,
            flag "oidc-issuer" "URL", default "none: OIDC is disabled", since "0.3";

        /// Client ID of this server at the identity provider.
        RNACOS_OIDC_CLIENT_ID: Optional<String> = parse_string,
            flag "oidc-client-id" "ID", default "none", since "0.3";

        /// Client secret of this server at the identity provider.
        RNACOS_OIDC_CLIENT_SECRET: Optional<Secret> = parse_any_secret,
            flag "oidc-client-secret" "SECRET", default "none", since "0.3", secret true;

        /// File that contains the client secret, instead of RNACOS_OIDC_CLIENT_SECRET. It is read at each login, so
        /// it can be replaced without a restart.
        RNACOS_OIDC_CLIENT_SECRET_FILE: Optional<String> = parse_string,
            flag "oidc-client-secret-file" "FILE", default "none", since "0.3";

        /// URL of this server to which the identity provider redirects users after login, such as
        /// `https://nacos.example.com/v3/auth/oidc/callback`. Register the same URL at the provider. Any node can
        /// serve it.
        RNACOS_OIDC_REDIRECT_URL: Optional<String> = oidc::parse_callback_url,
            flag "oidc-redirect-url" "URL", default "none", since "0.3";

        /// Scopes to request from the identity provider, separated by spaces.
        RNACOS_OIDC_SCOPES: WithDefault<String> = oidc::parse_scopes,
            flag "oidc-scopes" "SCOPES", default "openid profile email", since "0.3";

        /// Claim that contains the username for a new user.
        RNACOS_OIDC_USER_CLAIM: Optional<String> = parse_string,
            flag "oidc-user-claim" "CLAIM", default "preferred_username, else email, else sub", since "0.3";

        /// Claim that contains the groups, or a path to it, such as `realm_access.roles`.
        RNACOS_OIDC_GROUPS_CLAIM: WithDefault<String> = parse_string,
            flag "oidc-groups-claim" "CLAIM", default "groups", since "0.3";

        /// Mapping of groups to roles, such as `ROLE_ADMIN=ops;shop=/shop/dev`, or of OAuth clients to roles:
        /// `shop=client:shop-ci`. Use the same value on all nodes.
        RNACOS_OIDC_ROLES: Optional<GroupRoles> = parse_group_roles,
            flag "oidc-roles" "ROLE=GROUP;...", default "none: no groups are mapped to roles", since "0.3";

        /// Label of the SSO button on the login page.
        RNACOS_OIDC_BUTTON: Optional<String> = parse_display_name,
            flag "oidc-button" "TEXT", default "Log in with your company account", since "0.3";

        /// Required audience (`aud`) of access tokens from the identity provider. If set, applications can
        /// authenticate with such tokens.
        RNACOS_OIDC_AUDIENCE: Optional<String> = parse_string,
            flag "oidc-audience" "AUDIENCE",
            default "none: access tokens of the provider are not accepted",
            since "0.3";

        /// Allow users to log in to the console with a local password. With `false`, only administrators can.
        /// Applications are not affected.
        RNACOS_PASSWORD_LOGIN: WithDefault<bool> = parse_boolean,
            flag "password-login" "BOOL", default "true", since "0.3";

        /// For r-nacos compatibility: enable login with a plain OAuth 2 provider. Otherwise, the other
        /// RNACOS_OAUTH2_* settings have no effect.
        RNACOS_OAUTH2_ENABLE: WithDefault<bool> = parse_boolean,
            flag "oauth2-enable" "BOOL", default "false", since "0.3";

        /// For r-nacos compatibility: client ID of this server at the OAuth 2 provider.
        RNACOS_OAUTH2_CLIENT_ID: Optional<String> = parse_string,
            flag "oauth2-client-id" "ID", default "none", since "0.3";

        /// For r-nacos compatibility: client secret of this server at the OAuth 2 provider.
        RNACOS_OAUTH2_CLIENT_SECRET: Optional<Secret> = parse_any_secret,
            flag "oauth2-client-secret" "SECRET", default "none", since "0.3", secret true;

        /// For r-nacos compatibility: URL to which the provider redirects users after login. It must end with
        /// `/rnacos/p/login` or `/v3/auth/oidc/callback`.
        RNACOS_OAUTH2_REDIRECT_URI: Optional<String> = oidc::parse_callback_url,
            flag "oauth2-redirect-uri" "URL", default "none", since "0.3";

        /// For r-nacos compatibility: base URL of the OAuth 2 provider.
        RNACOS_OAUTH2_SERVER_URL: Optional<String> = oidc::parse_provider_url,
            flag "oauth2-server-url" "URL", default "none", since "0.3";

        /// For r-nacos compatibility: URL of the authorization endpoint.
        RNACOS_OAUTH2_AUTHORIZATION_URL: Optional<String> = oidc::parse_provider_url,
            flag "oauth2-authorization-url" "URL", default "RNACOS_OAUTH2_SERVER_URL/oauth/authorize", since "0.3";

        /// For r-nacos compatibility: URL of the token endpoint.
        RNACOS_OAUTH2_TOKEN_URL: Optional<String> = oidc::parse_provider_url,
            flag "oauth2-token-url" "URL", default "RNACOS_OAUTH2_SERVER_URL/oauth/token", since "0.3";

        /// For r-nacos compatibility: URL of the user info endpoint.
        RNACOS_OAUTH2_USERINFO_URL: Optional<String> = oidc::parse_provider_url,
            flag "oauth2-userinfo-url" "URL", default "RNACOS_OAUTH2_SERVER_URL/oauth/userinfo", since "0.3";

        /// For r-nacos compatibility: scopes to request from the OAuth 2 provider.
        RNACOS_OAUTH2_SCOPES: WithDefault<String> = parse_string,
            flag "oauth2-scopes" "SCOPES", default "openid profile", since "0.3";

        /// For r-nacos compatibility: OAuth 2 user info field that contains the username for a new user.
        RNACOS_OAUTH2_USERNAME_CLAIM_NAME: WithDefault<String> = parse_string,
            flag "oauth2-username-claim-name" "FIELD", default "username", since "0.3";

        /// For r-nacos compatibility: OAuth 2 user info field that contains the display name shown in the console.
        RNACOS_OAUTH2_NICKNAME_CLAIM_NAME: WithDefault<String> = parse_string,
            flag "oauth2-nickname-claim-name" "FIELD", default "name", since "0.3";

        /// For r-nacos compatibility: role of every user who logs in through the provider: ROLE_ADMIN, `developer` or
        /// `visitor`.
        RNACOS_OAUTH2_USER_DEFAULT_ROLE: Optional<Box<str>> = parse_r_nacos_role,
            flag "oauth2-user-default-role" "MANAGER|DEVELOPER|VISITOR", default "none", since "0.3";

        /// For r-nacos compatibility: label of the SSO button on the login page.
        RNACOS_OAUTH2_BUTTON: Optional<String> = parse_string,
            flag "oauth2-button" "TEXT", default "Log in with your company account", since "0.3";
    }

    "Operation" {
        /// Use the variables and properties of a Nacos container for settings that are not set.
        RNACOS_NACOS_COMPAT: WithDefault<bool> = parse_boolean,
            flag "nacos-compat" "BOOL", default "false", since "0.6.0";

        /// Maximum time that a write or a linearizable read waits for a leader and a quorum before the server returns
        /// an error. Keep it below 3 s, the SDK timeout.
        RNACOS_WRITE_TIMEOUT_MS: WithDefault<u64> = |text| parse_integer_in_range(text, 100, 60_000),
            flag "write-timeout-ms" "MILLISECONDS", default "2500", since "0.1";

        /// Memory that this node may use, such as `24GiB`. The limits for connections, instances, listeners and
        /// subscriptions are derived from it. Set it if the node shares a machine with other programs and has no
        /// memory limit of its own.
        RNACOS_MEMORY: Optional<usize> = parse_memory_size,
            flag "memory" "BYTES", default "cgroup limit, or total memory of the machine", since "0.4";

        /// Maximum time for in-flight requests to finish after SIGTERM before the process exits.
        RNACOS_SHUTDOWN_TIMEOUT_SECOND: WithDefault<u64> = |text| parse_integer_in_range(text, 1, 600),
            flag "shutdown-timeout-second" "SECONDS", default "10", since "0.1";

        /// Serve `/metrics` in the Prometheus text format.
        RNACOS_ENABLE_METRICS: WithDefault<bool> = parse_boolean,
            flag "enable-metrics" "BOOL", default "true", since "0.1";

        /// Additional CIDR ranges that webhooks may connect to, such as `127.0.0.0/8`. By default, loopback,
        /// link-local, multicast and cloud metadata addresses are blocked.
        RNACOS_WEBHOOK_NETWORKS: Optional<Vec<Subnet>> = parse_networks,
            flag "webhook-networks" "LIST", default "none", since "0.3";

        /// Public URL of the console, such as `https://nacos.example.com/nacos`, for links in webhook messages. By
        /// default, links use the host of the node's address, and chat messages omit links to a loopback address.
        RNACOS_CONSOLE_URL: Optional<String> = parse_console_url,
            flag "console-url" "URL", default "none", since "0.8.0";

        /// Proxy for webhooks and the identity provider, such as `http://proxy:3128`. The proxy resolves host names,
        /// so the server checks only literal IP addresses in webhook URLs.
        RNACOS_HTTP_PROXY: Optional<Secret> = parse_proxy_url,
            flag "http-proxy" "URL", default "none", since "0.3", secret true;

        /// Hosts that bypass RNACOS_HTTP_PROXY, such as `example.com,10.0.0.0/8`. A domain includes its subdomains. A
        /// CIDR range matches only literal IP addresses in a URL.
        RNACOS_NO_PROXY: Optional<NoProxyHosts> = proxy::parse_no_proxy,
            flag "no-proxy" "LIST", default "none", since "0.4";

        /// Log level, or levels by module: `level,module=level,...`. Logs go to standard error.
        RUST_LOG: WithDefault<String> = parse_string,
            flag "log" "FILTER", default "info", since "0.1";

        /// Format of log lines.
        RNACOS_LOG_FORMAT: WithDefault<LogFormat> = parse_log_format,
            flag "log-format" "text|json", default "text", since "0.1";
    }
}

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
