//! Every setting once: its names, its default, its meaning. `--help`, `--print-settings`, the check for
//! unknown names and the tables in docs/settings.md are made from these rows.

/// One setting.
#[derive(Clone, Copy, Debug)]
pub struct Setting {
    /// Name in the environment and in env files.
    pub name: &'static str,
    /// Name of the flag, without the dashes.
    pub flag: &'static str,
    /// What kind of value, as `--help` shows it.
    pub value: &'static str,
    /// Default in words that an operator can read.
    pub default: &'static str,
    /// Unit, meaning, effect.
    pub help: &'static str,
    /// Where it stands in `--help`.
    pub group: &'static str,
    /// Never shown.
    pub secret: bool,
    /// Version that had it first.
    pub since: &'static str,
}

/// A variable r-nacos knows and this server does not take, so that nobody wonders why it does nothing.
#[derive(Clone, Copy, Debug)]
pub struct NotTaken {
    /// Its name.
    pub name: &'static str,
    /// Why not, and what to do instead.
    pub why: &'static str,
}

const NETWORK: &str = "Network";
const STORAGE: &str = "Storage";
const CLUSTER: &str = "Cluster";
const CONFIG: &str = "Configuration store";
const NAMING: &str = "Service registry";
const ACCESS: &str = "Logins and permissions";
const COMPANY: &str = "Logins with accounts of the company";
const OPERATION: &str = "Operation";

const fn row(
    group: &'static str,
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
        since: "0.1.0",
    }
}

/// Every setting, in the order `--help` shows them.
pub const SETTINGS: &[Setting] = &[
    row(
        NETWORK,
        "RNACOS_HTTP_PORT",
        "http-port",
        "PORT",
        "8848",
        "Port of the HTTP API. 0 picks a free port.",
    ),
    row(
        NETWORK,
        "RNACOS_GRPC_PORT",
        "grpc-port",
        "PORT",
        "HTTP port + 1000",
        "Port of the gRPC API. Other nodes use it too. SDKs compute it as HTTP port + 1000: change it only if you change it in the SDKs too.",
    ),
    row(
        NETWORK,
        "RNACOS_HTTP_CONSOLE_PORT",
        "http-console-port",
        "PORT",
        "HTTP port + 2000",
        "Port that serves only the web console, for networks in which people must not reach the API. 0 switches it off. The HTTP port serves the console too.",
    ),
    row(
        NETWORK,
        "RNACOS_CONSOLE_HOST",
        "console-host",
        "IP",
        "RNACOS_SDK_HOST",
        "Address that the console port listens on.",
    ),
    row(
        NETWORK,
        "RNACOS_SDK_HOST",
        "sdk-host",
        "IP",
        "0.0.0.0",
        "Address that the HTTP port and the gRPC port listen on. With 127.0.0.1, only this machine can connect.",
    ),
    row(
        NETWORK,
        "RNACOS_HTTP_WORKERS",
        "http-workers",
        "COUNT",
        "number of cores",
        "Threads that serve requests. HTTP, gRPC and the connections of other nodes share them.",
    ),
    row(
        NETWORK,
        "RNACOS_HTTP_CONNECTIONS_MAX",
        "http-connections-max",
        "COUNT",
        "open-file limit - 1024",
        "Maximum number of open HTTP connections. Further connections get 503 and are closed. HTTP and gRPC connections also share the limit of open files.",
    ),
    row(
        NETWORK,
        "RNACOS_GRPC_CONNECTIONS_MAX",
        "grpc-connections-max",
        "COUNT",
        "16384",
        "Maximum number of open gRPC connections of clients. Further connections are closed.",
    ),
    row(
        NETWORK,
        "RNACOS_TRUSTED_PROXIES",
        "trusted-proxies",
        "LIST",
        "none",
        "Networks of the proxies in front of the HTTP port, such as `10.0.0.0/8`. If set, the server accepts `X-Forwarded-For` only from these proxies, and notifies the clients behind them over UDP.",
    ),
    row(
        NETWORK,
        "RNACOS_PARAM_CHECK",
        "param-check",
        "BOOL",
        "true",
        "Accept only the characters that Nacos allows in names of namespaces, groups and services. `false` accepts all visible characters, as `nacos.core.param.check.enabled=false` does in Nacos. Use the same value on all nodes.",
    ),
    row(
        NETWORK,
        "RNACOS_GRPC_TLS_CERT_FILE",
        "grpc-tls-cert-file",
        "FILE",
        "none: no TLS on the gRPC port",
        "Certificate chain (PEM) for TLS on the gRPC port, which accepts clear text too. The server reads the file again when it changes, and on SIGHUP.",
    ),
    row(
        NETWORK,
        "RNACOS_GRPC_TLS_KEY_FILE",
        "grpc-tls-key-file",
        "FILE",
        "none",
        "Private key (PEM) of the certificate in RNACOS_GRPC_TLS_CERT_FILE.",
    ),
    row(
        NETWORK,
        "RNACOS_GRPC_TLS_REQUIRED",
        "grpc-tls-required",
        "BOOL",
        "false",
        "Refuse gRPC requests that clients send in clear text. Connections between nodes depend on `RNACOS_PEER_TLS` instead.",
    ),
    row(
        NETWORK,
        "RNACOS_HTTP_TLS_REQUIRED",
        "http-tls-required",
        "BOOL",
        "false",
        "Refuse HTTP requests in clear text, except those from this machine. The console is included.",
    ),
    row(
        NETWORK,
        "RNACOS_HTTP_TLS_CERT_FILE",
        "http-tls-cert-file",
        "FILE",
        "that of the gRPC port",
        "Certificate chain (PEM) for TLS on the HTTP port, which accepts clear text too. The server reads the file again when it changes, and on SIGHUP.",
    ),
    row(
        NETWORK,
        "RNACOS_HTTP_TLS_KEY_FILE",
        "http-tls-key-file",
        "FILE",
        "that of the gRPC port",
        "Private key (PEM) of the certificate in RNACOS_HTTP_TLS_CERT_FILE.",
    ),
    row(
        NETWORK,
        "RNACOS_TLS_CLIENT_CA_FILE",
        "tls-client-ca-file",
        "FILE",
        "none: clients need no certificate",
        "Certificates (PEM) of authorities. If set, whoever connects with TLS to either port must present a certificate that one of these authorities has signed. Other nodes need none.",
    ),
    row(
        STORAGE,
        "RNACOS_DATA_DIR",
        "data-dir",
        "FOLDER",
        "RNACOS_CONFIG_DB_DIR",
        "Folder for all data of this node. Takes precedence over RNACOS_CONFIG_DB_DIR.",
    ),
    row(
        STORAGE,
        "RNACOS_CONFIG_DB_DIR",
        "config-db-dir",
        "FOLDER",
        "nacos_db",
        "Older name of RNACOS_DATA_DIR. A relative path starts at the working directory.",
    ),
    row(
        STORAGE,
        "RNACOS_DISK_RESERVE",
        "disk-reserve",
        "BYTES",
        "512MiB, a tenth of the volume if it is below 5GiB",
        "Free space to keep on the data volume. With less, the server refuses writes, so that the log never fills the disk; reads and deletes still work. The next merge of the tables needs up to about 900 MiB in addition. Units: KiB, MiB, GiB.",
    ),
    row(
        STORAGE,
        "RNACOS_BACKUP_DIR",
        "backup-dir",
        "FOLDER",
        "none: no backups are made",
        "Folder for the scheduled backups of this node, preferably on another volume. Several nodes can share it.",
    ),
    row(
        STORAGE,
        "RNACOS_BACKUP_EVERY",
        "backup-every",
        "TIME",
        "24h",
        "Time between two scheduled backups. Units: m, h, d.",
    ),
    row(
        STORAGE,
        "RNACOS_BACKUP_KEEP",
        "backup-keep",
        "N",
        "7",
        "Number of scheduled backups of this node to keep.",
    ),
    Setting {
        secret: true,
        ..row(
            STORAGE,
            "RNACOS_BACKUP_TOKEN",
            "backup-token",
            "SECRET",
            "none: that address gives nothing",
            "Token for `GET /rnacos/backup?token=…`, which returns a backup to scripts written for r-nacos. At least 32 characters.",
        )
    },
    row(
        CLUSTER,
        "RNACOS_RAFT_NODE_ID",
        "raft-node-id",
        "ID",
        "1",
        "Id of this node: a number from 1, unique in the cluster. The name of a Kubernetes pod works too: `rnacos-0` is node 1.",
    ),
    row(
        CLUSTER,
        "RNACOS_RAFT_NODE_ADDR",
        "raft-node-addr",
        "HOST:PORT",
        "RNACOS_SDK_HOST (127.0.0.1 if that is 0.0.0.0) and gRPC port",
        "Address at which the other nodes reach the gRPC port of this node. The host can be a DNS name.",
    ),
    row(
        CLUSTER,
        "RNACOS_RAFT_AUTO_INIT",
        "raft-auto-init",
        "BOOL",
        "true if the node id is 1 and neither RNACOS_RAFT_JOIN_ADDR nor RNACOS_RAFT_MEMBERS is given, else false",
        "Found a new cluster if the data folder is empty. Used only at the first start. Set it to false on the founder once a second node has joined.",
    ),
    row(
        CLUSTER,
        "RNACOS_RAFT_JOIN_ADDR",
        "raft-join-addr",
        "HOST:PORT",
        "none",
        "gRPC address of any member of the cluster that this node joins. Used only at the first start; later, the node knows the members from its data folder.",
    ),
    row(
        CLUSTER,
        "RNACOS_RAFT_MEMBERS",
        "raft-members",
        "HOST:PORT,...",
        "none",
        "gRPC addresses of all nodes of a new cluster, written as in their RNACOS_RAFT_NODE_ADDR. Give all nodes the same list, and leave out RNACOS_RAFT_AUTO_INIT and RNACOS_RAFT_JOIN_ADDR. The first node of the list founds the cluster when all nodes answer. A node that has lost its disk joins again automatically.",
    ),
    row(
        CLUSTER,
        "RNACOS_CLUSTER_NAME",
        "cluster-name",
        "NAME",
        "none: the console shows the id",
        "Name of the cluster that the web console shows, such as `shanghai-prod`, so that nobody confuses two clusters. At most 40 characters of any language. Give all nodes the same.",
    ),
    row(
        CLUSTER,
        "RNACOS_CLUSTER_COLOUR",
        "cluster-colour",
        "COLOUR",
        "none",
        "Colour of a band at the top of the web console, as `#rrggbb`. Put it in quotes in env files, where `#` begins a comment. Give all nodes the same.",
    ),
    Setting {
        secret: true,
        ..row(
            CLUSTER,
            "RNACOS_CLUSTER_TOKEN",
            "cluster-token",
            "SECRET",
            "none: other nodes are served on loopback only",
            "Secret shared by all nodes of the cluster. A node must prove that it knows the secret before others accept its messages. With two secrets, separated by a comma, it uses the first and accepts both. Prefer the environment or a file: a flag is visible in the process list.",
        )
    },
    row(
        CLUSTER,
        "RNACOS_PEER_TLS",
        "peer-tls",
        "off|prefer|require",
        "off",
        "TLS between nodes. `prefer`: with nodes that have a certificate (`RNACOS_GRPC_TLS_CERT_FILE`). `require`: with all nodes on other machines.",
    ),
    Setting {
        since: "0.1.0",
        ..row(
            CLUSTER,
            "RNACOS_FEATURE_LEVEL_MAX",
            "feature-level-max",
            "LEVEL",
            "none: as far as every member's version knows",
            "Highest feature level that the cluster may reach while a member runs with this setting. It keeps a downgrade to the previous version possible. It does not lower a level that the cluster has reached.",
        )
    },
    row(
        CONFIG,
        "RNACOS_CONFIG_MAX_CONTENT",
        "config-max-content",
        "BYTES",
        "10485760",
        "Maximum size of the content of a config. Larger contents are refused. At most 10 MiB.",
    ),
    row(
        CONFIG,
        "RNACOS_CONFIG_HISTORY_MAX",
        "config-history-max",
        "COUNT",
        "100",
        "History entries to keep for each config. The oldest are deleted first, and all that are older than 30 days.",
    ),
    row(
        CONFIG,
        "RNACOS_CONFIG_DEFAULT_CONSISTENCY",
        "config-default-consistency",
        "local|linearizable",
        "local",
        "Consistency of config reads that do not specify `consistency=`. `local`: the data of the node that answers, which can be milliseconds old. `linearizable`: includes every write that was acknowledged before the read began; needs the leader.",
    ),
    row(
        NAMING,
        "RNACOS_NAMING_HEALTH_CHECKS",
        "naming-health-checks",
        "off|tcp|all",
        "off",
        "Health checks of persistent instances: none, TCP connections, or TCP connections and HTTP requests. Anyone who may register instances can use these checks to probe hosts that this server reaches. With `off`, an instance keeps the health with which it was registered, or which a client or operator sets.",
    ),
    row(
        NAMING,
        "RNACOS_NAMING_HEALTH_CHECK_NETWORKS",
        "naming-health-check-networks",
        "LIST",
        "none",
        "Additional networks that health checks may reach, such as `127.0.0.0/8,fe80::/10`. By default, checks reach neither this machine nor link-local, multicast and cloud metadata addresses.",
    ),
    row(
        NAMING,
        "RNACOS_NAMING_HEALTH_CHECK_PORTS",
        "naming-health-check-ports",
        "LIST",
        "1-65535",
        "Ports that health checks may reach, such as `80,8000-8999`.",
    ),
    row(
        NAMING,
        "RNACOS_NAMING_METADATA_MAX",
        "naming-metadata-max",
        "CHARACTERS",
        "1024",
        "Maximum length of the metadata of an instance, cluster or service, names and values together. At most 32768. Use the same value on all nodes. Nacos calls it `nacos.naming.service.metadata.length`.",
    ),
    row(
        NAMING,
        "RNACOS_NAMING_KEEP_EMPTY_SERVICES",
        "naming-keep-empty-services",
        "BOOL",
        "false",
        "Keep services that were created explicitly or have settings when they have no instance. By default they are removed with their settings after 60 s without an instance, as in Nacos.",
    ),
    row(
        ACCESS,
        "RNACOS_ENABLE_OPEN_API_AUTH",
        "enable-open-api-auth",
        "observe|BOOL",
        "the switch of the cluster",
        "Require a login with permissions for configs, services and locks, over HTTP and gRPC. `observe`: require none, but record the requests that a login would refuse, as soon as there is an administrator. By default, administrators switch logins on for all nodes at once; until then, nodes behave as with `observe`.",
    ),
    row(
        ACCESS,
        "RNACOS_ENABLE_ADMIN_AUTH",
        "enable-admin-auth",
        "auto|BOOL",
        "auto",
        "Require a login for administration: namespaces, cluster, switches, connections and `/v3/admin/`. `auto`: as soon as there is an administrator, or from the first request on if RNACOS_INIT_ADMIN_PASSWORD is set.",
    ),
    row(
        ACCESS,
        "RNACOS_ENABLE_CONSOLE_AUTH",
        "enable-console-auth",
        "BOOL",
        "true",
        "Require a login for all routes under `/v3/console/`, and for users, roles and permissions. `false` only works if RNACOS_SDK_HOST is a loopback address.",
    ),
    row(
        ACCESS,
        "RNACOS_INIT_ADMIN_USERNAME",
        "init-admin-username",
        "NAME",
        "nacos",
        "Name of the first administrator. Needs RNACOS_INIT_ADMIN_PASSWORD.",
    ),
    Setting {
        secret: true,
        ..row(
            ACCESS,
            "RNACOS_INIT_ADMIN_PASSWORD",
            "init-admin-password",
            "SECRET",
            "none",
            "Password of the first administrator, who is created if the cluster has none. Prefer the environment or a file.",
        )
    },
    Setting {
        secret: true,
        ..row(
            ACCESS,
            "RNACOS_TOKEN_SECRET_KEY",
            "token-secret-key",
            "SECRET",
            "none: the cluster makes a secret and keeps it",
            "Secret that signs login tokens: base64 of at least 32 bytes, the same on all nodes. With two secrets, separated by a comma, the first signs and both are accepted.",
        )
    },
    row(
        ACCESS,
        "RNACOS_API_LOGIN_TIMEOUT",
        "api-login-timeout",
        "SECONDS",
        "18000",
        "Time for which a login token is valid.",
    ),
    row(
        ACCESS,
        "RNACOS_AI_PUBLIC",
        "ai-public",
        "BOOL",
        "false",
        "Let anybody read the MCP servers and skills whose scope is `PUBLIC`, without a login: below `/v0.1/servers` and `/registry`, and `GET /v3/client/ai/skills`.",
    ),
    row(
        ACCESS,
        "RNACOS_CONSOLE_LOGIN_TIMEOUT",
        "console-login-timeout",
        "SECONDS",
        "RNACOS_API_LOGIN_TIMEOUT",
        "Time after which an unused login to the web console ends.",
    ),
    row(
        ACCESS,
        "RNACOS_LOGIN_FAILURES_PER_MINUTE",
        "login-failures-per-minute",
        "COUNT",
        "5",
        "Number of wrong passwords for a user from one address. After that, further attempts are refused for a minute.",
    ),
    row(
        ACCESS,
        "RNACOS_AUDIT_DAYS",
        "audit-days",
        "DAYS",
        "90",
        "Days to keep the audit, which records who changed what. It holds at most a million changes.",
    ),
    row(
        ACCESS,
        "RNACOS_PASSWORD_POLICY",
        "password-policy",
        "default|none",
        "default",
        "Rules for new passwords. `default`: at least 8 characters, and no well-known password.",
    ),
    row(
        ACCESS,
        "RNACOS_SERVER_IDENTITY_KEY",
        "server-identity-key",
        "HEADER",
        "none",
        "Name of an HTTP header that gives scripts the rights of an administrator.",
    ),
    Setting {
        secret: true,
        ..row(
            ACCESS,
            "RNACOS_SERVER_IDENTITY_VALUE",
            "server-identity-value",
            "SECRET",
            "none",
            "Secret value that this header must have.",
        )
    },
    row(
        COMPANY,
        "RNACOS_LDAP_URL",
        "ldap-url",
        "URL",
        "none: no directory is asked",
        "Address of the LDAP directory, such as `ldaps://ldap.example.com`. Several servers of the same directory are separated by commas. [logins.md](logins.md) describes all settings together.",
    ),
    row(
        COMPANY,
        "RNACOS_LDAP_STARTTLS",
        "ldap-starttls",
        "BOOL",
        "false",
        "Use TLS on `ldap://` connections, before anything else is sent.",
    ),
    row(
        COMPANY,
        "RNACOS_LDAP_CA_FILE",
        "ldap-ca-file",
        "FILE",
        "the authorities that this machine trusts",
        "Certificates (PEM) of the authorities that sign the certificate of the directory.",
    ),
    row(
        COMPANY,
        "RNACOS_LDAP_BIND_DN",
        "ldap-bind-dn",
        "DN",
        "none: users bind with RNACOS_LDAP_USER_DN",
        "Account that finds users and their groups in the directory. It only needs to read.",
    ),
    Setting {
        secret: true,
        ..row(
            COMPANY,
            "RNACOS_LDAP_BIND_PASSWORD",
            "ldap-bind-password",
            "SECRET",
            "none",
            "Password of this account.",
        )
    },
    row(
        COMPANY,
        "RNACOS_LDAP_BIND_PASSWORD_FILE",
        "ldap-bind-password-file",
        "FILE",
        "none",
        "File with this password, in place of the setting. The server reads it again when it needs the password.",
    ),
    row(
        COMPANY,
        "RNACOS_LDAP_USER_BASE_DN",
        "ldap-user-base-dn",
        "DN",
        "none",
        "Entry below which users are.",
    ),
    row(
        COMPANY,
        "RNACOS_LDAP_USER_FILTER",
        "ldap-user-filter",
        "FILTER",
        "(uid=%s)",
        "Filter that finds a user; `%s` stands for the name. For Active Directory: `(sAMAccountName=%s)`.",
    ),
    row(
        COMPANY,
        "RNACOS_LDAP_USER_DN",
        "ldap-user-dn",
        "DN",
        "cn=%s,RNACOS_LDAP_USER_BASE_DN",
        "DN with which users bind if there is no RNACOS_LDAP_BIND_DN; `%s` stands for the name.",
    ),
    row(
        COMPANY,
        "RNACOS_LDAP_GROUP_BASE_DN",
        "ldap-group-base-dn",
        "DN",
        "none",
        "Entry below which groups are.",
    ),
    row(
        COMPANY,
        "RNACOS_LDAP_GROUP_FILTER",
        "ldap-group-filter",
        "FILTER",
        "none: the attribute memberOf",
        "Filter that finds the groups of a member; `%s` stands for the DN of the member. For example `(member=%s)`.",
    ),
    row(
        COMPANY,
        "RNACOS_LDAP_ROLES",
        "ldap-roles",
        "ROLE=GROUP;...",
        "none: groups give no role",
        "Roles that groups give, such as `ROLE_ADMIN=ops;shop=cn=shop,ou=teams,dc=example,dc=com`. A group is a whole DN, or the `cn` of an entry directly below RNACOS_LDAP_GROUP_BASE_DN. Use the same value on all nodes.",
    ),
    row(
        COMPANY,
        "RNACOS_LDAP_ENABLE",
        "ldap-enable",
        "BOOL",
        "true if RNACOS_LDAP_URL is set",
        "Variable of r-nacos. With `false`, the other settings of the directory have no effect.",
    ),
    row(
        COMPANY,
        "RNACOS_LDAP_USER_ADMIN_GROUP",
        "ldap-user-admin-group",
        "GROUP,...",
        "none",
        "Variable of r-nacos: groups that give ROLE_ADMIN.",
    ),
    row(
        COMPANY,
        "RNACOS_LDAP_USER_DEVELOPER_GROUP",
        "ldap-user-developer-group",
        "GROUP,...",
        "none",
        "Variable of r-nacos: groups that give the role `developer`.",
    ),
    row(
        COMPANY,
        "RNACOS_LDAP_USER_DEFAULT_ROLE",
        "ldap-user-default-role",
        "MANAGER|DEVELOPER|VISITOR",
        "none",
        "Variable of r-nacos: role of everybody who logs in through the directory: ROLE_ADMIN, `developer` or `visitor`.",
    ),
    row(
        COMPANY,
        "RNACOS_OIDC_ISSUER",
        "oidc-issuer",
        "URL",
        "none: there is no identity provider",
        "Address of the identity provider with OpenID Connect, exactly as the provider calls itself (`issuer`). [logins.md](logins.md) has the settings of several providers.",
    ),
    row(
        COMPANY,
        "RNACOS_OIDC_CLIENT_ID",
        "oidc-client-id",
        "ID",
        "none",
        "Name of this server at the provider.",
    ),
    Setting {
        secret: true,
        ..row(
            COMPANY,
            "RNACOS_OIDC_CLIENT_SECRET",
            "oidc-client-secret",
            "SECRET",
            "none",
            "Secret of this server at the provider.",
        )
    },
    row(
        COMPANY,
        "RNACOS_OIDC_CLIENT_SECRET_FILE",
        "oidc-client-secret-file",
        "FILE",
        "none",
        "File with the secret, in place of RNACOS_OIDC_CLIENT_SECRET. It is read at each login, so it can be replaced while the server runs.",
    ),
    row(
        COMPANY,
        "RNACOS_OIDC_REDIRECT_URL",
        "oidc-redirect-url",
        "URL",
        "none",
        "Address of this server to which the provider sends people back, such as `https://nacos.example.com/v3/auth/oidc/callback`. Register the same address at the provider. Any node may answer there.",
    ),
    row(
        COMPANY,
        "RNACOS_OIDC_SCOPES",
        "oidc-scopes",
        "SCOPES",
        "openid profile email",
        "What the server asks the provider for, separated by spaces.",
    ),
    row(
        COMPANY,
        "RNACOS_OIDC_USER_CLAIM",
        "oidc-user-claim",
        "CLAIM",
        "preferred_username, else email, else sub",
        "Claim with the name that a new user gets.",
    ),
    row(
        COMPANY,
        "RNACOS_OIDC_GROUPS_CLAIM",
        "oidc-groups-claim",
        "CLAIM",
        "groups",
        "Claim with the groups, or a path to it, such as `realm_access.roles`.",
    ),
    row(
        COMPANY,
        "RNACOS_OIDC_ROLES",
        "oidc-roles",
        "ROLE=GROUP;...",
        "none: groups give no role",
        "Roles that groups give, such as `ROLE_ADMIN=ops;shop=/shop/dev`, or programs: `shop=client:shop-ci`. Use the same value on all nodes.",
    ),
    row(
        COMPANY,
        "RNACOS_OIDC_BUTTON",
        "oidc-button",
        "TEXT",
        "Log in with your company account",
        "Text of the button on the login page.",
    ),
    row(
        COMPANY,
        "RNACOS_OIDC_AUDIENCE",
        "oidc-audience",
        "AUDIENCE",
        "none: programs cannot use tokens of the provider",
        "Audience (`aud`) of the access tokens that programs may use in place of a token of this server.",
    ),
    row(
        COMPANY,
        "RNACOS_PASSWORD_LOGIN",
        "password-login",
        "BOOL",
        "true",
        "Let people log in to the console with a password of this server. With `false`, only administrators can. Applications are not affected.",
    ),
    row(
        COMPANY,
        "RNACOS_OAUTH2_ENABLE",
        "oauth2-enable",
        "BOOL",
        "false",
        "Variable of r-nacos: log in at a provider with plain OAuth 2. Without it, the other settings RNACOS_OAUTH2_* have no effect.",
    ),
    row(
        COMPANY,
        "RNACOS_OAUTH2_CLIENT_ID",
        "oauth2-client-id",
        "ID",
        "none",
        "Variable of r-nacos: name of this server at the provider.",
    ),
    Setting {
        secret: true,
        ..row(
            COMPANY,
            "RNACOS_OAUTH2_CLIENT_SECRET",
            "oauth2-client-secret",
            "SECRET",
            "none",
            "Variable of r-nacos: secret of this server at the provider.",
        )
    },
    row(
        COMPANY,
        "RNACOS_OAUTH2_REDIRECT_URI",
        "oauth2-redirect-uri",
        "URL",
        "none",
        "Variable of r-nacos: address to which the provider sends people back. It ends with `/rnacos/p/login` or `/v3/auth/oidc/callback`.",
    ),
    row(
        COMPANY,
        "RNACOS_OAUTH2_SERVER_URL",
        "oauth2-server-url",
        "URL",
        "none",
        "Variable of r-nacos: address of the provider.",
    ),
    row(
        COMPANY,
        "RNACOS_OAUTH2_AUTHORIZATION_URL",
        "oauth2-authorization-url",
        "URL",
        "RNACOS_OAUTH2_SERVER_URL/oauth/authorize",
        "Variable of r-nacos: page on which people log in.",
    ),
    row(
        COMPANY,
        "RNACOS_OAUTH2_TOKEN_URL",
        "oauth2-token-url",
        "URL",
        "RNACOS_OAUTH2_SERVER_URL/oauth/token",
        "Variable of r-nacos: address that gives a token for a code.",
    ),
    row(
        COMPANY,
        "RNACOS_OAUTH2_USERINFO_URL",
        "oauth2-userinfo-url",
        "URL",
        "RNACOS_OAUTH2_SERVER_URL/oauth/userinfo",
        "Variable of r-nacos: address that tells who somebody is.",
    ),
    row(
        COMPANY,
        "RNACOS_OAUTH2_SCOPES",
        "oauth2-scopes",
        "SCOPES",
        "openid profile",
        "Variable of r-nacos: what the server asks the provider for.",
    ),
    row(
        COMPANY,
        "RNACOS_OAUTH2_USERNAME_CLAIM_NAME",
        "oauth2-username-claim-name",
        "FIELD",
        "username",
        "Variable of r-nacos: field with the name that a new user gets.",
    ),
    row(
        COMPANY,
        "RNACOS_OAUTH2_NICKNAME_CLAIM_NAME",
        "oauth2-nickname-claim-name",
        "FIELD",
        "name",
        "Variable of r-nacos: field with the name that the console shows beside it.",
    ),
    row(
        COMPANY,
        "RNACOS_OAUTH2_USER_DEFAULT_ROLE",
        "oauth2-user-default-role",
        "MANAGER|DEVELOPER|VISITOR",
        "none",
        "Variable of r-nacos: role of everybody who logs in at the provider: ROLE_ADMIN, `developer` or `visitor`.",
    ),
    row(
        COMPANY,
        "RNACOS_OAUTH2_BUTTON",
        "oauth2-button",
        "TEXT",
        "Log in with your company account",
        "Variable of r-nacos: text of the button on the login page.",
    ),
    row(
        OPERATION,
        "RNACOS_WRITE_TIMEOUT_MS",
        "write-timeout-ms",
        "MILLISECONDS",
        "2500",
        "Maximum time that a write or a linearizable read waits for a leader and a majority. Then the server returns an error. Keep it below 3 s, the timeout of the SDKs.",
    ),
    row(
        OPERATION,
        "RNACOS_SHUTDOWN_TIMEOUT_SECOND",
        "shutdown-timeout-second",
        "SECONDS",
        "10",
        "Maximum time for open requests to finish after SIGTERM. Then the process ends.",
    ),
    row(
        OPERATION,
        "RNACOS_ENABLE_METRICS",
        "enable-metrics",
        "BOOL",
        "true",
        "Serve `/metrics` in the text format of Prometheus.",
    ),
    row(
        OPERATION,
        "RNACOS_WEBHOOK_NETWORKS",
        "webhook-networks",
        "LIST",
        "none",
        "Additional networks that webhooks may reach, such as `127.0.0.0/8`. By default, they reach neither this machine nor link-local, multicast and cloud metadata addresses.",
    ),
    Setting {
        secret: true,
        ..row(
            OPERATION,
            "RNACOS_HTTP_PROXY",
            "http-proxy",
            "URL",
            "none",
            "Proxy through which webhooks are sent, such as `http://proxy:3128`. It resolves names itself, so the server checks only addresses that are written in the URL of a webhook.",
        )
    },
    row(
        OPERATION,
        "RUST_LOG",
        "log",
        "FILTER",
        "info",
        "Log level, or levels by module: `level,module=level,...`. Logs go to standard error.",
    ),
    row(
        OPERATION,
        "RNACOS_LOG_FORMAT",
        "log-format",
        "text|json",
        "text",
        "Format of log lines.",
    ),
];

const fn no(name: &'static str, why: &'static str) -> NotTaken {
    NotTaken { name, why }
}

const WRONG_PASSWORDS: &str = "RNACOS_LOGIN_FAILURES_PER_MINUTE limits wrong passwords";
const BEAT_TIMEOUTS: &str = "the timeouts are 15 s and 30 s without a heartbeat, as in Nacos; instances set others in their metadata \
     (preserved.heart.beat.timeout, preserved.ip.delete.timeout)";

/// The variables of r-nacos that are not taken.
pub const NOT_TAKEN: &[NotTaken] = &[
    no("RNACOS_CONFIG_DB_FILE", "it has no effect in r-nacos either"),
    no(
        "RNACOS_RUN_IN_DOCKER",
        "the defaults do not depend on where the server runs",
    ),
    no(
        "RNACOS_RAFT_SNAPSHOT_LOG_SIZE",
        "the server truncates the log automatically, by size in bytes",
    ),
    no(
        "RNACOS_ENABLE_NO_AUTH_CONSOLE",
        "RNACOS_ENABLE_CONSOLE_AUTH=false opens the console, but only if RNACOS_SDK_HOST is a loopback address",
    ),
    no("RNACOS_CONSOLE_LOGIN_ONE_HOUR_LIMIT", WRONG_PASSWORDS),
    no("RNACOS_CONSOLE_ENABLE_CAPTCHA", WRONG_PASSWORDS),
    no(
        "RNACOS_API_LOGIN_ONE_MINUTE_LIMIT",
        "only wrong passwords are limited, by RNACOS_LOGIN_FAILURES_PER_MINUTE",
    ),
    no("RNACOS_GMT_OFFSET_HOURS", "logs are in UTC"),
    no(
        "RNACOS_METRICS_ENABLE_LOG",
        "metrics are not logged: scrape /metrics",
    ),
    no(
        "RNACOS_METRICS_COLLECT_INTERVAL_SECOND",
        "the server collects metrics on each request to /metrics",
    ),
    no(
        "RNACOS_METRICS_LOG_INTERVAL_SECOND",
        "metrics are not logged: scrape /metrics",
    ),
    no("RNACOS_NAMING_HEALTH_TIMEOUT_SECOND", BEAT_TIMEOUTS),
    no("RNACOS_NAMING_INSTANCE_TIMEOUT_SECOND", BEAT_TIMEOUTS),
    no(
        "RNACOS_NAMING_PERPETUAL_INSTANCE_PROBE_INTERVAL_SECOND",
        "the interval depends on how fast an instance answers; see RNACOS_NAMING_HEALTH_CHECKS",
    ),
    no(
        "RNACOS_NAMING_INSTANCE_METADATA_PERSISTENCE_ENABLE",
        "changes that operators make to instances are always stored",
    ),
    no(
        "RNACOS_GRPC_DETECTION_TIMEOUT_SECOND",
        "a client that is silent for 20 s is probed and has 5 s to answer, as in Nacos",
    ),
    no(
        "RNACOS_ENABLE_GRPC_DETECTION_LOG",
        "the server always logs closed connections, and counts them in /metrics",
    ),
    no("RNACOS_MCP_HTTP_TIMEOUT_SECOND", "there is no MCP server"),
];

/// The row of a name.
pub fn find(name: &str) -> Option<&'static Setting> {
    SETTINGS.iter().find(|setting| setting.name == name)
}

/// The settings in Markdown, for docs/settings.md: a section with a table for each group.
pub fn markdown() -> String {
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

/// The variables of r-nacos that are not taken, as a table in Markdown.
pub fn not_taken_markdown() -> String {
    let mut text = String::from("| Variable of r-nacos | Reason, or replacement |\n|---|---|\n");
    for variable in NOT_TAKEN {
        text.push_str(&format!("| `{}` | {} |\n", variable.name, variable.why));
    }
    text
}
