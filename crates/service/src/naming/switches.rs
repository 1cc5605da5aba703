//! Runtime naming switches, with the names that Nacos uses (`SwitchDomain`).
//!
//! A switch is set on all nodes through the Raft log, or with `debug=true` on a single node. In the latter case it is
//! lost after a restart, or when the same switch is set on all nodes. Most switches exist only for compatibility with
//! Nacos tools. The following have an effect:
//!
//! | switch | effect |
//! |---|---|
//! | `check` | `false`: instances without heartbeats are not removed |
//! | `clientBeatInterval` | heartbeat interval for instances that do not specify one |
//! | `defaultInstanceEphemeral` | kind of an instance if its registration does not specify one |
//! | `lightBeatEnabled` | `false`: clients send full heartbeats |
//! | `limitedUrlMap` | requests whose target has this prefix get this status |
//! | `overriddenServerStatus` | the status that this node reports; requests are rejected accordingly |
//! | `pushEnabled` | `false`: subscribers of services are not notified of changes |
//! | `pushVersion` | lowest versions of SDKs that are notified over UDP |

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::ServiceRegistry;
use crate::base::caller::Caller;
use crate::base::error_mapping::unexpected_outcome_error;
use domain::kinds::StoredKind;
use domain::kinds::document::HEALTH_CHECKS_DEFAULT;
use domain::state::{Command, Event, NAMING_SWITCH_BYTES_MAX, NamingCommand, Outcome, Reader};
use engine::discovery::Discovery;
use engine::error::{Error, Result};

/// Minimum heartbeat interval that can be set, in milliseconds. All clients would use it, so a very short
/// interval would overload the servers.
const HEARTBEAT_INTERVAL_MIN_MS: u64 = 1_000;
/// Maximum number of prefixes in `limitedUrlMap`. Every request is compared with all of them.
const LIMITED_URLS_MAX: usize = 100;

/// All naming switches, as shown by the API.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Switches {
    masters: Option<Vec<String>>,
    ad_weight_map: BTreeMap<String, i32>,
    default_push_cache_millis: u64,
    /// Heartbeat interval for clients, in milliseconds.
    pub client_beat_interval: u64,
    default_cache_millis: u64,
    distro_threshold: f64,
    /// If true, instances without heartbeats become unhealthy and are removed.
    pub health_check_enabled: bool,
    auto_change_health_check_enabled: bool,
    distro_enabled: bool,
    enable_standalone: bool,
    /// If true, clients are notified of changes.
    pub push_enabled: bool,
    check_times: u32,
    http_health_params: HealthParams,
    tcp_health_params: HealthParams,
    mysql_health_params: HealthParams,
    incremental_list: Vec<String>,
    server_status_synchronization_period_millis: u64,
    service_status_synchronization_period_millis: u64,
    #[serde(rename = "disableAddIP")]
    disable_add_ip: bool,
    send_beat_only: bool,
    /// If true, clients may send heartbeats without a description of the instance.
    pub light_beat_enabled: bool,
    /// Prefixes of request targets, and the status code that is returned for them.
    pub limited_url_map: BTreeMap<String, u16>,
    distro_server_expired_millis: u64,
    push_go_version: String,
    push_java_version: String,
    push_python_version: String,
    push_c_version: String,
    #[serde(rename = "pushCSharpVersion")]
    push_c_sharp_version: String,
    enable_authentication: bool,
    /// The status that this node reports instead of its actual status, if set.
    pub overridden_server_status: Option<ServerStatus>,
    /// Whether an instance is ephemeral if its registration does not specify the kind.
    pub default_instance_ephemeral: bool,
    health_check_white_list: Vec<String>,
    name: &'static str,
    checksum: Option<String>,
}

/// Parameters of the interval between health checks. They are shown but have no effect.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct HealthParams {
    max: u32,
    min: u32,
    factor: f64,
}

/// Status of a node, with the values that Nacos uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum ServerStatus {
    /// Serves all requests.
    Up,
    /// Serves no requests.
    Down,
    /// Not ready yet.
    Starting,
    /// Temporarily out of service.
    Paused,
    /// Serves only writes.
    WriteOnly,
    /// Serves only reads.
    ReadOnly,
}

impl ServerStatus {
    /// Name of the status.
    pub fn as_str(self) -> &'static str {
        match self {
            ServerStatus::Up => "UP",
            ServerStatus::Down => "DOWN",
            ServerStatus::Starting => "STARTING",
            ServerStatus::Paused => "PAUSED",
            ServerStatus::WriteOnly => "WRITE_ONLY",
            ServerStatus::ReadOnly => "READ_ONLY",
        }
    }

    fn from_name(name: &str) -> Option<ServerStatus> {
        use ServerStatus::{Down, Paused, ReadOnly, Starting, Up, WriteOnly};
        let all = [Up, Down, Starting, Paused, WriteOnly, ReadOnly];
        all.into_iter().find(|status| status.as_str() == name)
    }

    /// True if a node with this status serves a read (`reads`) or write request.
    pub fn allows_request(self, reads: bool) -> bool {
        match self {
            ServerStatus::Up => true,
            ServerStatus::ReadOnly => reads,
            ServerStatus::WriteOnly => !reads,
            ServerStatus::Down | ServerStatus::Starting | ServerStatus::Paused => false,
        }
    }
}

impl Default for Switches {
    fn default() -> Switches {
        let params = |max, min, factor| HealthParams { max, min, factor };
        Switches {
            masters: None,
            ad_weight_map: BTreeMap::new(),
            default_push_cache_millis: 10_000,
            client_beat_interval: 5_000,
            default_cache_millis: 3_000,
            distro_threshold: 0.7,
            health_check_enabled: true,
            auto_change_health_check_enabled: true,
            distro_enabled: true,
            enable_standalone: true,
            push_enabled: true,
            check_times: 3,
            http_health_params: params(5_000, 500, 0.85),
            tcp_health_params: params(5_000, 1_000, 0.75),
            mysql_health_params: params(3_000, 2_000, 0.65),
            incremental_list: Vec::new(),
            server_status_synchronization_period_millis: 2_000,
            service_status_synchronization_period_millis: 5_000,
            disable_add_ip: false,
            send_beat_only: false,
            light_beat_enabled: true,
            limited_url_map: BTreeMap::new(),
            distro_server_expired_millis: 10_000,
            push_go_version: "0.1.0".to_owned(),
            push_java_version: "0.1.0".to_owned(),
            push_python_version: "0.4.3".to_owned(),
            push_c_version: "1.0.12".to_owned(),
            push_c_sharp_version: "0.9.0".to_owned(),
            enable_authentication: false,
            overridden_server_status: None,
            default_instance_ephemeral: true,
            health_check_white_list: Vec::new(),
            name: "00-00---000-NACOS_SWITCH_DOMAIN-000---00-00",
            checksum: None,
        }
    }
}

impl Switches {
    /// Lowest version of an SDK that is notified over UDP.
    pub fn min_push_version(&self, sdk: Sdk) -> &str {
        match sdk {
            Sdk::Java => &self.push_java_version,
            Sdk::Go => &self.push_go_version,
            Sdk::Python => &self.push_python_version,
            Sdk::C => &self.push_c_version,
            Sdk::CSharp => &self.push_c_sharp_version,
        }
    }

    /// Sets a switch by its name in the API.
    ///
    /// # Errors
    /// There is no such switch, or the value is invalid; nothing is changed.
    pub(crate) fn set(&mut self, entry: &str, value: &str) -> Result<()> {
        match entry {
            "distroThreshold" => self.distro_threshold = parse_positive(entry, value)?,
            "clientBeatInterval" => {
                self.client_beat_interval = parse_with_minimum(entry, value, HEARTBEAT_INTERVAL_MIN_MS)?
            }
            "pushVersion" => self.set_push_version(value)?,
            "pushCacheMillis" => self.default_push_cache_millis = parse_with_minimum(entry, value, 10_000)?,
            "defaultCacheMillis" => self.default_cache_millis = parse_with_minimum(entry, value, 1_000)?,
            "masters" => self.masters = Some(value.split(',').map(str::to_owned).collect()),
            "distro" => self.distro_enabled = parse_bool(value),
            "check" => self.health_check_enabled = parse_bool(value),
            "autoChangeHealthCheckEnabled" => self.auto_change_health_check_enabled = parse_bool(value),
            "pushEnabled" => self.push_enabled = parse_bool(value),
            "serviceStatusSynchronizationPeriodMillis" => {
                self.service_status_synchronization_period_millis = parse_with_minimum(entry, value, 5_000)?;
            }
            "serverStatusSynchronizationPeriodMillis" => {
                self.server_status_synchronization_period_millis = parse_with_minimum(entry, value, 1_000)?;
            }
            "healthCheckTimes" => self.check_times = parse_number(value)?,
            "disableAddIP" => self.disable_add_ip = parse_bool(value),
            "sendBeatOnly" => self.send_beat_only = parse_bool(value),
            "limitedUrlMap" => self.limited_url_map = parse_limited_urls(value)?,
            "enableStandalone" => self.enable_standalone = parse_bool(value),
            "overriddenServerStatus" => self.overridden_server_status = parse_overridden_status(value)?,
            "defaultInstanceEphemeral" => self.default_instance_ephemeral = parse_bool(value),
            "distroServerExpiredMillis" => self.distro_server_expired_millis = parse_number(value)?,
            "lightBeatEnabled" => self.light_beat_enabled = parse_bool(value),
            "httpHealthParams" => self.http_health_params = parse_health_params(value)?,
            "tcpHealthParams" => self.tcp_health_params = parse_health_params(value)?,
            "mysqlHealthParams" => self.mysql_health_params = parse_health_params(value)?,
            _ => return Err(Error::Invalid(format!("update entry not found: {entry}"))),
        }
        Ok(())
    }

    fn set_push_version(&mut self, value: &str) -> Result<()> {
        let wrong = || Error::Invalid(format!("illegal push version, expected type:1.2.3: {value}"));
        let (sdk, version) = value.split_once(':').ok_or_else(wrong)?;
        if version_parts(version).is_none() || version.len() > 32 {
            return Err(wrong());
        }
        let place = match sdk {
            "java" => &mut self.push_java_version,
            "go" => &mut self.push_go_version,
            "python" => &mut self.push_python_version,
            "c" => &mut self.push_c_version,
            "csharp" => &mut self.push_c_sharp_version,
            _ => return Err(Error::Invalid(format!("unsupported client type: {sdk}"))),
        };
        version.clone_into(place);
        Ok(())
    }
}

/// The current switches of this node and the origin of their values.
#[derive(Debug)]
pub struct SwitchStore {
    current: ArcSwap<Switches>,
    values: Mutex<SwitchOverrides>,
    /// The service registry, which applies some of the switches.
    discovery: Arc<Discovery>,
    state: Arc<Reader>,
}

/// Switch values by name. `pushVersion` has one entry per SDK, named `pushVersion:<sdk>`.
type SwitchValues = BTreeMap<Box<str>, Box<str>>;

#[derive(Debug, Default)]
struct SwitchOverrides {
    /// Switch values that are set on all nodes through the Raft log.
    cluster_wide: SwitchValues,
    /// Switch values that are set on this node only. They take precedence over cluster-wide values.
    local: SwitchValues,
}

impl SwitchOverrides {
    fn switches(&self) -> Switches {
        let mut switches = Switches::default();
        for (name, value) in self.cluster_wide.iter().chain(&self.local) {
            let entry = name.split(':').next().unwrap_or_default();
            if let Err(error) = switches.set(entry, value) {
                // The switch was probably set by a newer version.
                tracing::warn!(name = &**name, %error, "ignored a naming switch that this version does not support");
            }
        }
        switches
    }
}

impl SwitchStore {
    /// Reads the switches from the replicated state. Blocks the thread.
    ///
    /// # Errors
    /// The state cannot be read.
    pub fn open(state: Arc<Reader>, discovery: Arc<Discovery>) -> Result<Arc<SwitchStore>> {
        let board = SwitchStore {
            current: ArcSwap::default(),
            values: Mutex::default(),
            discovery,
            state,
        };
        board.reload()?;
        Ok(Arc::new(board))
    }

    /// The current naming switches.
    pub fn current(&self) -> arc_swap::Guard<Arc<Switches>> {
        self.current.load()
    }

    /// Applies switch changes from the Raft log. Called on the Raft apply thread, in log order.
    pub fn on_change(&self, events: &[Event]) {
        for event in events {
            match event {
                Event::NamingSwitched { name, value, .. } if is_switch(name) => {
                    let mut values = self.values.lock();
                    values.local.remove(name);
                    values.cluster_wide.insert(name.clone(), value.clone());
                    tracing::warn!(
                        name = &**name,
                        value = &**value,
                        "changed a naming switch on all nodes"
                    );
                    self.publish(&values);
                }
                Event::Reloaded { .. } => {
                    if let Err(error) = self.reload() {
                        tracing::error!(%error, "failed to read naming switches: restart this node");
                    }
                }
                _ => {}
            }
        }
    }

    fn reload(&self) -> Result<()> {
        let read = self.state.naming_switches();
        let read = read.map_err(|error| Error::Internal(error.to_string()))?;
        let mut values = self.values.lock();
        values.cluster_wide = read.into_iter().filter(|(name, _)| is_switch(name)).collect();
        self.publish(&values);
        Ok(())
    }

    fn set_local(&self, name: Box<str>, value: &str) {
        tracing::warn!(name = &*name, value, "changed a naming switch on this node");
        let mut values = self.values.lock();
        values.local.insert(name, value.into());
        self.publish(&values);
    }

    /// Publishes the current switches. IMPORTANT: must be called under the lock, so that the newest values are
    /// published last.
    fn publish(&self, values: &SwitchOverrides) {
        let switches = values.switches();
        self.discovery.set_expiry_enabled(switches.health_check_enabled);
        self.current.store(Arc::new(switches));
    }
}

impl ServiceRegistry {
    /// The current naming switches.
    pub fn switches(&self) -> arc_swap::Guard<Arc<Switches>> {
        self.switch_store.current()
    }

    /// Sets a switch on all nodes, or only on this one if `here` is true.
    ///
    /// # Errors
    /// There is no such switch, or the value is invalid; a cluster-wide change can also fail like any Raft
    /// write. Nothing is changed.
    pub async fn set_switch(&self, entry: &str, value: &str, here: bool, caller: &Caller) -> Result<()> {
        Switches::default().set(entry, value)?;
        if value.len() > NAMING_SWITCH_BYTES_MAX {
            return Err(Error::Invalid(format!(
                "the value of {entry} is longer than {NAMING_SWITCH_BYTES_MAX} bytes"
            )));
        }
        let name = storage_name(entry, value);
        if here {
            self.switch_store.set_local(name, value);
            return Ok(());
        }
        let value = value.into();
        match self
            .log
            .propose(
                caller,
                Command::Naming(NamingCommand::SwitchPut {
                    name,
                    value,
                    expected: None,
                }),
            )
            .await?
        {
            Outcome::NamingDone => Ok(()),
            other => Err(unexpected_outcome_error(other)),
        }
    }
}

/// Whether an entry of the switch table is a naming switch; the table also stores settings documents, such as
/// webhooks.
fn is_switch(name: &str) -> bool {
    StoredKind::from_switch_name(name) == StoredKind::Switch && name != HEALTH_CHECKS_DEFAULT
}

/// The name under which a switch value is stored.
fn storage_name(entry: &str, value: &str) -> Box<str> {
    match value.split_once(':') {
        Some((sdk, _)) if entry == "pushVersion" => format!("{entry}:{sdk}").into(),
        _ => entry.into(),
    }
}

/// SDKs of Nacos 1.x that can be notified over UDP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sdk {
    /// `Nacos-Java-Client`, and `Nacos-DNS`, which uses the same switch.
    Java,
    /// The Go SDK (`Nacos-Go-Client`).
    Go,
    /// The Python SDK (`Nacos-Python-Client`).
    Python,
    /// The C and C++ SDKs (`Nacos-C-Client`, `vip-client4cpp`).
    C,
    /// The C# SDK (`Nacos-CSharp-Client`).
    CSharp,
}

/// Parses `1.2.3`. Anything after the third number is ignored.
pub fn version_parts(version: &str) -> Option<[u32; 3]> {
    let mut parts = version.split(['.', '-', '_']);
    let mut part = || parts.next()?.parse().ok();
    Some([part()?, part()?, part()?])
}

/// Parses a boolean, accepting the same strings for true as Nacos.
pub fn parse_bool(text: &str) -> bool {
    ["true", "on", "yes", "y", "t", "1"]
        .iter()
        .any(|yes| text.trim().eq_ignore_ascii_case(yes))
}

fn parse_number<T: std::str::FromStr>(value: &str) -> Result<T> {
    let parsed = value.trim().parse();
    parsed.map_err(|_| Error::Invalid(format!("For input string: \"{value}\"")))
}

fn parse_positive(entry: &str, value: &str) -> Result<f64> {
    let number: f64 = parse_number(value)?;
    if number > 0.0 && number.is_finite() {
        Ok(number)
    } else {
        let shown = if number.fract() == 0.0 {
            format!("{number:.1}")
        } else {
            number.to_string()
        };
        Err(Error::Invalid(format!(
            "{entry} can not be zero or negative: {shown}"
        )))
    }
}

fn parse_with_minimum(entry: &str, value: &str, least: u64) -> Result<u64> {
    match parse_number(value)? {
        number if number >= least => Ok(number),
        _ => Err(Error::Invalid(format!(
            "{entry} is too small (<{least}): {value}"
        ))),
    }
}

fn parse_limited_urls(value: &str) -> Result<BTreeMap<String, u16>> {
    let mut urls = BTreeMap::new();
    for pair in value.split(',').filter(|pair| !pair.trim().is_empty()) {
        let parts = pair.rsplit_once(':');
        let parsed = parts.and_then(|(url, status)| Some((url.trim(), status.trim().parse().ok()?)));
        match parsed {
            Some((url, status @ 200..=599)) if !url.is_empty() => urls.insert(url.to_owned(), status),
            _ => return Err(Error::Invalid(format!("illegal limited url: {pair}"))),
        };
        if urls.len() > LIMITED_URLS_MAX {
            return Err(Error::Invalid(format!(
                "limitedUrlMap can contain at most {LIMITED_URLS_MAX} URL prefixes"
            )));
        }
    }
    Ok(urls)
}

fn parse_overridden_status(value: &str) -> Result<Option<ServerStatus>> {
    if value.is_empty() || value.eq_ignore_ascii_case("null") {
        return Ok(None);
    }
    let status = ServerStatus::from_name(value);
    status
        .map(Some)
        .ok_or_else(|| Error::Invalid(format!("invalid server status: {value}")))
}

fn parse_health_params(value: &str) -> Result<HealthParams> {
    let params: Option<HealthParams> = serde_json::from_str(value).ok();
    params
        .filter(|params| params.min <= params.max && (0.0..=1.0).contains(&params.factor))
        .ok_or_else(|| Error::Invalid(format!("json param invalid: {value}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn switches_accept_valid_values_and_reject_others() {
        let mut switches = Switches::default();
        for (entry, value) in [
            ("check", "false"),
            ("clientBeatInterval", "7000"),
            ("pushVersion", "go:1.2.3"),
            ("limitedUrlMap", "/nacos/v1/ns/instance/list:503,/x:404"),
            ("overriddenServerStatus", "READ_ONLY"),
            ("httpHealthParams", r#"{"max":1,"min":1,"factor":0.5}"#),
            ("masters", "a,b"),
        ] {
            assert_eq!(switches.set(entry, value), Ok(()), "{entry}");
        }
        assert!(!switches.health_check_enabled);
        assert_eq!(switches.client_beat_interval, 7_000);
        assert_eq!(switches.min_push_version(Sdk::Go), "1.2.3");
        assert_eq!(
            switches.limited_url_map.get("/nacos/v1/ns/instance/list"),
            Some(&503)
        );
        assert_eq!(switches.overridden_server_status, Some(ServerStatus::ReadOnly));
        let before = switches.clone();
        for (entry, value) in [
            ("distroThreshold", "-1"),
            ("distroThreshold", "NaN"),
            ("clientBeatInterval", "x"),
            ("clientBeatInterval", "0"),
            ("pushVersion", "go"),
            ("pushVersion", "go:x"),
            ("pushVersion", "ruby:1.0.0"),
            ("pushCacheMillis", "9999"),
            ("limitedUrlMap", "/x"),
            ("limitedUrlMap", ":1"),
            ("limitedUrlMap", "/x:99"),
            ("overriddenServerStatus", "GONE"),
            ("httpHealthParams", r#"{"max":1,"min":2,"factor":0.5}"#),
            ("nosuch", "1"),
        ] {
            assert!(switches.set(entry, value).is_err(), "{entry} {value}");
        }
        assert_eq!(switches, before);
        assert_eq!(switches.set("overriddenServerStatus", "NULL"), Ok(()));
        assert_eq!(switches.overridden_server_status, None);
    }

    #[test]
    fn local_value_overrides_replicated_value() {
        let mut values = SwitchOverrides::default();
        let entries = [
            ("check", "false"),
            ("clientBeatInterval", "7000"),
            ("pushVersion", "go:1.2.3"),
            ("pushVersion", "java:2.0.0"),
        ];
        for (entry, value) in entries {
            values
                .cluster_wide
                .insert(storage_name(entry, value), value.into());
        }
        values.local.insert("clientBeatInterval".into(), "9000".into());
        values.cluster_wide.insert("ofANewerVersion".into(), "1".into());
        let shown = values.switches();
        assert!(!shown.health_check_enabled);
        assert_eq!(shown.client_beat_interval, 9_000);
        let versions = [Sdk::Go, Sdk::Java, Sdk::C].map(|sdk| shown.min_push_version(sdk));
        assert_eq!(versions, ["1.2.3", "2.0.0", "1.0.12"]);
    }

    #[test]
    fn values_parse_as_in_java_server() {
        let refusal = |entry, value| Switches::default().set(entry, value).unwrap_err().to_string();
        assert_eq!(
            refusal("distroThreshold", "-1"),
            "distroThreshold can not be zero or negative: -1.0"
        );
        assert_eq!(refusal("clientBeatInterval", "x"), "For input string: \"x\"");
        assert_eq!(refusal("nosuch", "1"), "update entry not found: nosuch");
    }

    #[test]
    fn versions_parse_as_numbers() {
        assert_eq!(version_parts("1.0.12"), Some([1, 0, 12]));
        assert_eq!(version_parts("1.4.2-SNAPSHOT"), Some([1, 4, 2]));
        assert_eq!(version_parts("1.4"), None);
        assert_eq!(version_parts(""), None);
    }
}
