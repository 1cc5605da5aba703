//! Long polls, and lists of listening clients (nacos-protocol.md, "Long polls").

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use form_urlencoded::byte_serialize;
use http::StatusCode;
use http::header::{HeaderName, HeaderValue};
use serde::Serialize;

use crate::dialect::Dialect;
use crate::form::{self, Params};
use crate::handler_output::HandlerOutput;
use crate::reply::{self, JSON_UTF8, Reply, disable_caching};
use crate::request::Request;
use crate::request_names;
use crate::routes::{Call, Route, route_table};
use domain::access::{Action, Resource};
use domain::config::ClientConfigVersion;
use domain::model::{ConfigKey, NamespaceId};
use engine::error::{Error, Result};
use rnacos_service::Services;
use rnacos_service::clients::Clients;
use rnacos_service::config::RawConfigName;
use rnacos_service::config::listen::{LISTENED_CONFIGS_MAX, ListenRequest, ListenedConfig};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Post "/v1/cs/configs/listener"             Classic Checked    Log V1Config long_poll [LongPoll];
    Get  "/v1/cs/configs/listener"             Classic ConfigRead Log V1Config listeners_of_config;
    Get  "/v3/admin/cs/config/listener"        Admin   ConfigRead Log V3       listeners_of_config;
    Get  "/v3/console/cs/config/listener"      Console ConfigRead Log V3       listeners_of_config;
    Get  "/v1/cs/listener"                     Classic Checked    Log V1Config configs_of_listener;
    Get  "/v3/admin/cs/listener"               Admin   Checked    Log V3       configs_of_listener;
    Get  "/v3/console/cs/config/listener/ip"   Console Checked    Log V3       configs_of_listener;
    Get  "/v1/cs/communication/configWatchers" Classic ConfigRead Log V1Config list_local_listeners;
    Get  "/v1/cs/communication/watcherConfigs" Classic Checked    Log V1Config watched_configs;
};

/// Separates the fields of an entry in `Listening-Configs`.
const FIELD_SEPARATOR: char = '\u{2}';
/// Ends an entry in `Listening-Configs`.
const ENTRY_TERMINATOR: char = '\u{1}';

/// How long before the client's timeout the response is sent, in milliseconds.
const RESPONSE_MARGIN_MS: u64 = 500;
/// Minimum time that a long poll is held, regardless of its timeout, in milliseconds.
const LONG_POLL_HOLD_MIN_MS: u64 = 10_000;
/// Maximum time that a long poll is held, in milliseconds. SDKs request 30 s.
const LONG_POLL_HOLD_MAX_MS: u64 = 120_000;

/// Maximum length of a result that is also sent as headers, for short polls of very old clients.
const RESULT_HEADER_BYTES_MAX: usize = 4 << 10;
const PROBE_RESPONSE_HEADER: HeaderName = HeaderName::from_static("probe-modify-response");
const PROBE_RESPONSE_NEW_HEADER: HeaderName = HeaderName::from_static("probe-modify-response-new");

/// POST: returns the configs whose MD5 differs from the client's, or waits until one of them changes.
fn long_poll(mut call: Call<'_>) -> Result<HandlerOutput> {
    let permissions = call.permissions();
    let request = call.request;
    let text = call.params.take("Listening-Configs").unwrap_or_default();
    if text.trim().is_empty() {
        return Err(invalid_listen_request_error());
    }
    // The parameter is already URL-decoded, but the Java server decodes it a second time. This has no effect on valid
    // Data IDs, groups and namespace IDs.
    let text = form::decode(text.as_bytes()).map_err(|_| invalid_listen_request_error())?;
    let Some(entries) = parse_listen_entries(&text)? else {
        // Use the same error format as the Java server, which returns this error from a servlet filter.
        let path = request.uri.path();
        let status = StatusCode::INTERNAL_SERVER_ERROR;
        return Ok(HandlerOutput::Ready(reply::spring_error(
            status,
            JSON_UTF8,
            "invalid probeModify",
            path,
        )));
    };
    let listened = entries.iter().map(|entry| Resource::config(&entry.key));
    if let Err(denied) = permissions.check_any_permitted(listened, Action::Read) {
        let configs = &call.services.configs;
        configs.rejected_polls.record(&request.client_ip(), entries);
        return Err(denied);
    }
    let timeout = request.header("long-pulling-timeout");
    let is_short = timeout.is_none();
    let hold = match timeout {
        Some(timeout) if !has_no_hangup_header(request) => Some(poll_hold_duration(timeout)?),
        _ => None,
    };
    let permissions = Arc::new(permissions);
    let listen = ListenRequest {
        secret_reader: Some(permissions.clone()),
        entries,
        ip: request.client_ip(),
        tag: request.header("vipserver-tag").map(str::to_owned),
    };
    let services = Arc::clone(call.services);
    Ok(HandlerOutput::deferred(async move {
        // Rechecked for each change: the client may have gained or lost permissions in the meantime.
        let may_read = |key: &ConfigKey| {
            permissions
                .check_permission(&Resource::config(key), Action::Read)
                .is_ok()
        };
        let mut poll = PendingPoll {
            listen,
            clients: &services.clients,
            is_answered: false,
        };
        let changed = tokio::select! {
            biased;
            changed = services.configs.long_poll(&mut poll.listen, hold, &may_read) => changed,
            error = services.cluster.readiness.wait_until_poll_should_move() => Err(error),
        };
        poll.is_answered = true;
        Ok(poll_reply(&changed?, is_short))
    }))
}

/// Lists the client of a long poll whose login has ended as an outdated listener. A malformed poll names no configs.
pub(crate) fn record_poll_after_login(services: &Services, request: &Request, params: &Params<'_>) {
    let text = params.get("Listening-Configs").unwrap_or_default();
    if let Ok(text) = form::decode(text.as_bytes())
        && let Ok(Some(entries)) = parse_listen_entries(&text)
    {
        services
            .configs
            .rejected_polls
            .record(&request.client_ip(), entries);
    }
}

/// Guard that records which configs a client listened to if it disconnects during a long poll. This helps to diagnose a
/// service outage.
struct PendingPoll<'a> {
    listen: ListenRequest,
    clients: &'a Clients,
    is_answered: bool,
}

impl Drop for PendingPoll<'_> {
    fn drop(&mut self) {
        if !self.is_answered {
            let configs = self.listen.entries.drain(..).map(|entry| entry.key).collect();
            self.clients
                .recent_disconnects
                .record(&self.listen.ip, Vec::new(), configs);
        }
    }
}

fn invalid_listen_request_error() -> Error {
    Error::Invalid("invalid probeModify".to_owned())
}

/// Parses `dataId FIELD_SEPARATOR group FIELD_SEPARATOR md5 [FIELD_SEPARATOR tenant] ENTRY_TERMINATOR …`; `None` if an
/// entry has another format. The last entry need not end with `ENTRY_TERMINATOR`.
fn parse_listen_entries(text: &str) -> Result<Option<Vec<ListenedConfig>>> {
    let mut entries = Vec::new();
    for line in text.split(ENTRY_TERMINATOR).filter(|line| !line.is_empty()) {
        if entries.len() == LISTENED_CONFIGS_MAX {
            return Err(invalid_listen_request_error());
        }
        let mut fields = line.split(FIELD_SEPARATOR);
        let (Some(data_id), Some(group), Some(md5), namespace, None) = (
            fields.next(),
            fields.next(),
            fields.next(),
            fields.next(),
            fields.next(),
        ) else {
            return Ok(None);
        };
        let name = RawConfigName {
            namespace,
            group: Some(group),
            data_id: Some(data_id),
        };
        entries.push(ListenedConfig::new(&name, ClientConfigVersion::parse(md5)));
    }
    let mut entries = ListenedConfig::collect_valid(entries)?;
    // Release unused capacity: the parsed entries stay in memory for as long as the long poll waits.
    entries.shrink_to_fit();
    Ok(if entries.is_empty() { None } else { Some(entries) })
}

fn has_no_hangup_header(request: &Request) -> bool {
    let header = request.header("long-pulling-timeout-no-hangup");
    header.is_some_and(|text| text.trim().eq_ignore_ascii_case("true"))
}

/// How long a long poll with this timeout is held: 29.5 s for the usual 30 s.
fn poll_hold_duration(timeout_ms: &str) -> Result<Duration> {
    let timeout_ms: i64 = timeout_ms
        .trim()
        .parse()
        .map_err(|_| Error::Invalid(format!("For input string: \"{timeout_ms}\"")))?;
    let timeout_ms = u64::try_from(timeout_ms).unwrap_or(0);
    let hold_ms = timeout_ms
        .saturating_sub(RESPONSE_MARGIN_MS)
        .clamp(LONG_POLL_HOLD_MIN_MS, LONG_POLL_HOLD_MAX_MS);
    Ok(Duration::from_millis(hold_ms))
}

/// Builds the long poll response with the changed configs, named exactly as in the request. As in Nacos, an empty
/// response has no cache headers.
fn poll_reply(changed: &[ListenedConfig], is_short: bool) -> Reply {
    if changed.is_empty() {
        return reply::reply(StatusCode::OK, Some(JSON_UTF8), "");
    }
    // `byte_serialize` escapes the same characters as `java.net.URLEncoder`.
    let mut text = String::with_capacity(64 * changed.len());
    for entry in changed {
        text.extend(byte_serialize(entry.key.data_id().as_bytes()));
        text.push_str("%02");
        text.extend(byte_serialize(entry.key.group().as_bytes()));
        // As in Nacos, a blank namespace is omitted.
        if let Some(namespace) = entry.namespace().filter(|namespace| !namespace.is_empty()) {
            text.push_str("%02");
            text.extend(byte_serialize(namespace.as_bytes()));
        }
        text.push_str("%01");
    }
    let headers =
        (is_short && text.len() <= RESULT_HEADER_BYTES_MAX).then(|| legacy_poll_headers(changed, &text));
    text.push('\n');
    let mut reply = reply::reply(StatusCode::OK, Some(JSON_UTF8), text);
    disable_caching(reply.headers_mut());
    for (name, value) in headers.into_iter().flatten() {
        if let Ok(value) = HeaderValue::try_from(value) {
            reply.headers_mut().insert(name, value);
        }
    }
    reply
}

/// Headers for clients before 2.0.4: one lists the changed configs without namespaces, and the other repeats the
/// response body. Both are valid header values, because valid Data IDs and groups are ASCII.
fn legacy_poll_headers(changed: &[ListenedConfig], result: &str) -> [(HeaderName, String); 2] {
    let names = changed
        .iter()
        .map(|entry| format!("{}:{};", entry.key.data_id(), entry.key.group()));
    [
        (PROBE_RESPONSE_HEADER, names.collect()),
        (PROBE_RESPONSE_NEW_HEADER, result.to_owned()),
    ]
}

/// Listening clients in the format of the Java server. The misspelled field name is part of the protocol.
#[derive(Debug, Serialize)]
struct ListenersJson {
    #[serde(rename = "collectStatus", skip_serializing_if = "Option::is_none")]
    collect_status: Option<u16>,
    #[serde(rename = "lisentersGroupkeyStatus")]
    listeners: BTreeMap<String, String>,
}

/// Listeners in the format of API v3.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ListenerStatusJson {
    query_type: &'static str,
    /// The MD5 that the client has, by address or by `dataId+group+namespace`.
    listeners_status: BTreeMap<String, String>,
}

/// Renders the listeners of a config (`kind` is `config`) or the configs of a client (`ip`) in the format of the API
/// version.
fn listeners_reply(dialect: Dialect, kind: &'static str, found: BTreeMap<String, String>) -> Reply {
    match dialect {
        Dialect::V3 => dialect.reply(ListenerStatusJson {
            query_type: kind,
            listeners_status: found,
        }),
        _ => dialect.reply(ListenersJson {
            collect_status: Some(200),
            listeners: found,
        }),
    }
}

/// Addresses that listen to a config, with the MD5s that they have. Covers all nodes unless `aggregation=false`.
fn listeners_of_config(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let dialect = call.route.dialect;
    let services = Arc::clone(call.services);
    let here = is_local_only(&call.params);
    Ok(HandlerOutput::deferred(async move {
        let found = if here {
            services.configs.listeners.local_listeners(&key)
        } else {
            services.configs.listeners.cluster_listeners(&key).await
        };
        Ok(listeners_reply(dialect, "config", md5_by_address(found)))
    }))
}

/// GET `/v1/cs/communication/configWatchers`: addresses that listen to a config on this node only.
fn list_local_listeners(call: Call<'_>) -> Result<HandlerOutput> {
    let found = call
        .services
        .configs
        .listeners
        .local_listeners(&call.config_key()?);
    call.reply(ListenersJson {
        collect_status: None,
        listeners: md5_by_address(found),
    })
}

fn md5_by_address(found: BTreeMap<String, ClientConfigVersion>) -> BTreeMap<String, String> {
    found
        .into_iter()
        .map(|(ip, seen)| (ip, seen.md5_string()))
        .collect()
}

fn is_local_only(params: &Params<'_>) -> bool {
    params.get("aggregation") == Some("false")
}

/// Configs that a client address listens to, on all nodes unless `aggregation=false`. If no namespace is given, lists
/// only the default namespace, or all namespaces with `all=true`.
fn configs_of_listener(call: Call<'_>) -> Result<HandlerOutput> {
    let permissions = call.permissions();
    let params = &call.params;
    let dialect = call.route.dialect;
    let namespace = NamespaceId::from(params.namespace());
    let all = namespace.is_default() && params.get("all") == Some("true");
    let ip = ip_param(params)?.to_owned();
    let services = Arc::clone(call.services);
    let here = is_local_only(params);
    Ok(HandlerOutput::deferred(async move {
        let found = if here {
            services.configs.listeners.local_listened_configs(&ip)
        } else {
            services.configs.listeners.cluster_listened_configs(&ip).await
        };
        let found = found
            .into_iter()
            .filter(|(key, _)| all || key.namespace() == namespace.as_str())
            .filter(|(key, _)| {
                permissions
                    .check_permission(&Resource::config(key), Action::Read)
                    .is_ok()
            });
        Ok(listeners_reply(dialect, "ip", md5_by_group_key(found)))
    }))
}

/// GET `/v1/cs/communication/watcherConfigs`: configs that an address listens to on this node.
fn watched_configs(call: Call<'_>) -> Result<HandlerOutput> {
    let permissions = call.permissions();
    let found = call
        .services
        .configs
        .listeners
        .local_listened_configs(ip_param(&call.params)?);
    let may_read = |(key, _): &(ConfigKey, ClientConfigVersion)| {
        permissions
            .check_permission(&Resource::config(key), Action::Read)
            .is_ok()
    };
    call.reply(ListenersJson {
        collect_status: None,
        listeners: md5_by_group_key(found.into_iter().filter(may_read)),
    })
}

fn ip_param<'a>(params: &'a Params<'_>) -> Result<&'a str> {
    request_names::raw_config_name(params).check_characters()?;
    params.get("ip").ok_or(Error::missing_parameter("ip"))
}

/// Maps configs to their MD5s, keyed by the Nacos group key `dataId+group[+tenant]`.
fn md5_by_group_key(
    found: impl Iterator<Item = (ConfigKey, ClientConfigVersion)>,
) -> BTreeMap<String, String> {
    found
        .map(|(key, seen)| {
            let mut text = format!("{}+{}", key.data_id(), key.group());
            if !key.namespace().is_empty() {
                text.push('+');
                text.push_str(key.namespace());
            }
            (text, seen.md5_string())
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use domain::model::Md5;

    const MD5: &str = "0123456789abcdef0123456789abcdef";

    fn parse_entries(text: &str) -> Vec<ListenedConfig> {
        parse_listen_entries(text)
            .expect("valid names")
            .expect("the form")
    }

    #[test]
    fn entries_have_three_or_four_fields() {
        let text = format!("a\u{2}g\u{2}{MD5}\u{1}b\u{2}g\u{2}\u{2}dev\u{1}c\u{2}g\u{2}x\u{2}public\u{1}");
        let read = parse_entries(&text);
        let parts: Vec<_> = read
            .iter()
            .map(|entry| {
                (
                    entry.key.data_id(),
                    entry.key.namespace(),
                    entry.seen,
                    entry.namespace(),
                )
            })
            .collect();
        let md5 = ClientConfigVersion::Md5(Md5::from_hex(MD5).unwrap());
        assert_eq!(
            parts,
            [
                ("a", "", md5, None),
                ("b", "dev", ClientConfigVersion::Absent, Some("dev")),
                ("c", "", ClientConfigVersion::Other, Some("public")),
            ]
        );
    }

    #[test]
    fn malformed_entries_are_rejected_without_panic() {
        for other in [
            "abc",
            "\u{1}",
            "a\u{2}g",
            "a\u{2}g\u{2}m\u{2}t\u{2}x",
            "a\u{2}g\u{2}m\u{1}b\u{1}",
        ] {
            assert_eq!(parse_listen_entries(other), Ok(None), "{other:?}");
        }
        for blank in ["\u{2}g\u{2}m", "a\u{2}\u{2}m", " \u{2}g\u{2}m"] {
            assert!(parse_listen_entries(blank).is_err(), "{blank:?}");
        }
        for illegal in [
            "a b\u{2}g\u{2}m",
            "a\u{2}g/\u{2}m",
            "a\u{2}g\u{2}m\u{2}t t",
            "名\u{2}g\u{2}m",
        ] {
            assert!(
                matches!(parse_listen_entries(illegal), Err(Error::Illegal(_))),
                "{illegal:?}"
            );
        }
        let long = format!("{}\u{2}g\u{2}m", "a".repeat(100_000));
        assert!(matches!(parse_listen_entries(&long), Err(Error::Illegal(_))));
    }

    #[test]
    fn entries_are_limited_to_ten_thousand() {
        let mut text = "a\u{2}g\u{2}\u{1}".repeat(LISTENED_CONFIGS_MAX);
        assert_eq!(parse_entries(&text).len(), LISTENED_CONFIGS_MAX);
        text.push_str("a\u{2}g\u{2}\u{1}");
        assert_eq!(parse_listen_entries(&text), Err(invalid_listen_request_error()));
    }

    /// Any mix of separators and strings is parsed or rejected without a panic, and the order of entries is preserved.
    #[test]
    fn random_separators_are_parsed_or_rejected() {
        let pieces = ["\u{1}", "\u{2}", "a", "g", MD5, "%", " ", "public", "\u{0}", "é"];
        for seed in 0..5_000_u64 {
            let mut random = seed;
            let mut text = String::new();
            for _ in 0..seed % 24 {
                random = random
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1_442_695_040_888_963_407);
                text.push_str(pieces[(random >> 33) as usize % pieces.len()]);
            }
            if let Ok(Some(read)) = parse_listen_entries(&text) {
                assert!(
                    read.iter().all(|entry| entry.key.is_storable()),
                    "seed {seed}: {text:?}"
                );
                assert_eq!(
                    read.len(),
                    text.split(ENTRY_TERMINATOR)
                        .filter(|line| !line.is_empty())
                        .count()
                );
            }
        }
    }

    #[test]
    fn poll_returns_half_second_before_client_timeout() {
        let ms = |text: &str| poll_hold_duration(text).map(|hold| hold.as_millis());
        assert_eq!(ms("30000"), Ok(29_500));
        assert_eq!(ms(" 10000 "), Ok(10_000));
        assert_eq!(ms("-1"), Ok(10_000));
        assert_eq!(ms("9223372036854775807"), Ok(120_000));
        assert_eq!(
            poll_hold_duration("soon"),
            Err(Error::Invalid("For input string: \"soon\"".to_owned()))
        );
    }

    #[test]
    fn poll_response_echoes_config_names_as_sent() {
        let text = format!("a:b\u{2}g\u{2}{MD5}\u{1}a\u{2}g\u{2}\u{2}\u{1}a\u{2}g\u{2}\u{2}PUBLIC\u{1}");
        let reply = poll_reply(&parse_entries(&text), true);
        assert_eq!(
            reply.headers().get(PROBE_RESPONSE_HEADER).unwrap(),
            "a:b:g;a:g;a:g;"
        );
        let new = "a%3Ab%02g%01a%02g%01a%02g%02PUBLIC%01";
        assert_eq!(reply.headers().get(PROBE_RESPONSE_NEW_HEADER).unwrap(), new);
    }
}
