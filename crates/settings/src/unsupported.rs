//! The r-nacos variables that this server does not support.

/// An r-nacos variable that this server does not support. It is listed so that a warning can explain why it has no
/// effect.
#[derive(Clone, Copy, Debug)]
pub struct UnsupportedVariable {
    /// Name of the variable.
    pub name: &'static str,
    /// Why the variable is not supported, and what to do instead.
    pub why: &'static str,
}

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

/// Renders the unsupported r-nacos variables as a Markdown table.
pub fn unsupported_variables_markdown() -> String {
    let mut text = String::from("| r-nacos variable | Reason, or replacement |\n|---|---|\n");
    for variable in UNSUPPORTED_VARIABLES {
        text.push_str(&format!("| `{}` | {} |\n", variable.name, variable.why));
    }
    text
}
