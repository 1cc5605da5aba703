//! Parsers for setting values. An error says what is expected; the caller adds the name and the value.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;
use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

use super::{CONTENT_BYTES_MAX, Consistency, HealthChecks};
use domain::model::{FEATURE_LEVEL_FLOOR, Subnet};
use engine::telemetry::LogFormat;
use engine::tls::peer::PeerTls;

/// A string that is never shown, not even by `Debug`.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps `text` so that it does not appear in logs.
    pub fn new(text: String) -> Secret {
        Secret(text)
    }

    /// Returns the secret in plaintext. Call this only where the value is needed.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("(hidden)")
    }
}

pub(super) type ParseResult<T> = Result<T, String>;

pub(super) fn parse_string(value: &str) -> ParseResult<String> {
    Ok(value.to_owned())
}

/// Maximum length of a cluster name in characters, so that it fits in the console's menu.
const CLUSTER_NAME_CHARS_MAX: usize = 40;

/// Parses a display name.
pub(super) fn parse_display_name(value: &str) -> ParseResult<String> {
    let is_short = value.chars().nth(CLUSTER_NAME_CHARS_MAX).is_none();
    if !is_short || value.chars().any(char::is_control) {
        return Err(format!(
            "expected at most {CLUSTER_NAME_CHARS_MAX} characters, without control characters"
        ));
    }
    Ok(value.to_owned())
}

/// Parses a CSS colour with six hex digits.
pub(super) fn parse_colour(value: &str) -> ParseResult<String> {
    let digits = value.strip_prefix('#').unwrap_or_default();
    if digits.len() != 6 || !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return Err("expected a colour such as #1a7f37".to_owned());
    }
    Ok(value.to_owned())
}

pub(super) fn parse_secret(value: &str) -> ParseResult<Secret> {
    if value.len() < 8 {
        return Err("expected at least 8 characters".to_owned());
    }
    Ok(Secret::new(value.to_owned()))
}

/// Accepts a secret of any length.
pub(super) fn parse_any_secret(value: &str) -> ParseResult<Secret> {
    Ok(Secret::new(value.to_owned()))
}

/// Parses a proxy URL, which may contain a password.
pub(super) fn parse_proxy_url(value: &str) -> ParseResult<Secret> {
    let address = value
        .strip_prefix("http://")
        .map(|rest| rest.trim_end_matches('/'));
    let port = address.and_then(|address| address.rsplit_once(':')?.1.parse::<u16>().ok());
    match port {
        Some(_) => Ok(Secret::new(value.to_owned())),
        None => Err("expected a URL such as http://proxy:3128".to_owned()),
    }
}

/// Parses a URL to which the path of a console page can be appended.
pub(super) fn parse_console_url(value: &str) -> ParseResult<String> {
    let is_http = |uri: http::Uri| {
        let has_host = uri.host().is_some_and(|host| !host.is_empty());
        has_host && matches!(uri.scheme_str(), Some("http" | "https"))
    };
    if !value.parse().is_ok_and(is_http) || value.contains(['?', '#', '@']) {
        return Err("expected a URL such as https://nacos.example.com/nacos".to_owned());
    }
    Ok(value.trim_end_matches('/').to_owned())
}

pub(super) fn parse_port(value: &str) -> ParseResult<u16> {
    value
        .parse()
        .map_err(|_| "expected a port (0 to 65535)".to_owned())
}

pub(super) fn parse_positive_integer(value: &str) -> ParseResult<u64> {
    value
        .parse()
        .ok()
        .filter(|n| *n > 0)
        .ok_or_else(|| "expected a positive integer".to_owned())
}

pub(super) fn parse_count(value: &str) -> ParseResult<usize> {
    parse_positive_integer(value)
        .and_then(|n| usize::try_from(n).map_err(|_| "the number is too large".to_owned()))
}

pub(super) fn parse_integer_in_range(value: &str, least: u64, max: u64) -> ParseResult<u64> {
    let expected = || format!("expected an integer from {least} to {max}");
    value
        .parse()
        .ok()
        .filter(|n| (least..=max).contains(n))
        .ok_or_else(expected)
}

/// Parses a boolean, case-insensitively.
///
/// # Errors
/// The value is not a boolean.
pub fn parse_boolean(value: &str) -> ParseResult<bool> {
    match value.to_ascii_lowercase().as_str() {
        "true" | "1" | "yes" | "on" => Ok(true),
        "false" | "0" | "no" | "off" => Ok(false),
        _ => Err("expected true or false".to_owned()),
    }
}

pub(super) fn is_true(value: &str) -> bool {
    parse_boolean(value) == Ok(true)
}

pub(super) fn is_false(value: &str) -> bool {
    parse_boolean(value) == Ok(false)
}

pub(super) fn parse_ip_address(value: &str) -> ParseResult<IpAddr> {
    if value.eq_ignore_ascii_case("localhost") {
        return Ok(IpAddr::V4(Ipv4Addr::LOCALHOST));
    }
    let bare = value.strip_prefix('[').and_then(|value| value.strip_suffix(']'));
    bare.unwrap_or(value)
        .parse()
        .map_err(|_| "expected an IP address such as 0.0.0.0 or 127.0.0.1".to_owned())
}

/// Checks a `host:port`. The host is a name, an IPv4 address, or an IPv6 address in brackets.
///
/// # Errors
/// Returns a description of the expected format.
pub fn parse_host_port(value: &str) -> Result<String, String> {
    let expected = || "expected host:port, such as 10.0.0.1:9848".to_owned();
    let (host, port) = value.rsplit_once(':').ok_or_else(expected)?;
    let is_v6 = host.starts_with('[') && host.ends_with(']');
    let is_name = !host.contains([':', '[', ']', '/', ' ']) && !host.is_empty() && host.len() <= 255;
    if !(is_v6 || is_name) || port.parse::<u16>().ok().filter(|port| *port > 0).is_none() {
        return Err(expected());
    }
    Ok(value.to_owned())
}

/// Parses the `host:port` at which clients can reach the HTTP port.
pub(super) fn parse_client_address(value: &str) -> ParseResult<String> {
    let is_any = value
        .parse()
        .is_ok_and(|address: SocketAddr| address.ip().is_unspecified());
    let address = parse_host_port(value).ok().filter(|_| !is_any);
    address.ok_or_else(|| {
        "expected the host:port at which clients reach this node, such as 10.0.0.1:8848".to_owned()
    })
}

/// Parses a comma-separated list of `host:port`.
pub(super) fn parse_addresses(value: &str) -> ParseResult<Vec<String>> {
    value.split(',').map(|one| parse_host_port(one.trim())).collect()
}

/// Parses a positive number, or the name of a StatefulSet pod: `rnacos-0` is node 1.
pub(super) fn parse_node_id(value: &str) -> ParseResult<u64> {
    match value.rsplit_once('-') {
        Some((name, ordinal)) if !name.is_empty() => {
            let ordinal: Option<u64> = ordinal.parse().ok();
            let id = ordinal.and_then(|ordinal| ordinal.checked_add(1));
            id.ok_or_else(|| "expected a positive integer, or a name that ends in -NUMBER".to_owned())
        }
        _ => parse_positive_integer(value),
    }
}

/// Parses a size with an optional unit: `536870912`, `512MiB`, `512M`, `1g`. Units are powers of 1024.
pub(super) fn parse_byte_size(value: &str) -> ParseResult<u64> {
    let size = parse_size::Config::new().with_binary().parse_size(value);
    size.map_err(|_| "expected a number of bytes with an optional unit (KiB, MiB or GiB)".to_owned())
}

/// Parses a duration of at least a minute, with its unit: `90m`, `6h`, `1d`.
///
/// # Errors
/// Returns a description of the expected format.
pub fn parse_interval(value: &str) -> Result<Duration, String> {
    let span = value.to_ascii_lowercase().parse::<Span>();
    let signed = span.and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()));
    match signed.and_then(Duration::try_from) {
        Ok(duration) if duration >= Duration::from_secs(60) => Ok(duration),
        _ => Err("expected a duration such as 90m, 6h or 1d".to_owned()),
    }
}

/// Parses a comma-separated list of origins, as browsers send them.
pub(super) fn parse_origins(value: &str) -> ParseResult<Vec<String>> {
    let origin = |text: &str| {
        let text = text.trim().trim_end_matches('/').to_ascii_lowercase();
        let (_, host) = text.split_once("://")?;
        (!host.is_empty() && !host.contains(['/', '*', ' '])).then_some(text)
    };
    let origins: Option<_> = value.split(',').map(origin).collect();
    origins.ok_or_else(|| {
        "expected a comma-separated list of origins such as https://tools.example.com".to_owned()
    })
}

/// Parses a comma-separated list of host names.
pub(super) fn parse_host_names(value: &str) -> ParseResult<Vec<String>> {
    let name = |text: &str| {
        let text = text.trim().to_ascii_lowercase();
        (!text.is_empty() && !text.contains([':', '/', '*', ' '])).then_some(text)
    };
    let names: Option<_> = value.split(',').map(name).collect();
    names.ok_or_else(|| "expected a comma-separated list of host names such as nacos.example.com".to_owned())
}

/// Parses a comma-separated list of networks.
pub(super) fn parse_networks(value: &str) -> ParseResult<Vec<Subnet>> {
    let each = value.split(',').map(|text| text.trim().parse::<Subnet>());
    each.collect::<Result<_, _>>()
        .map_err(|_| "expected a comma-separated list of CIDR ranges such as 127.0.0.0/8".to_owned())
}

/// Parses a comma-separated list of ports and port ranges.
pub(super) fn parse_port_ranges(value: &str) -> ParseResult<Vec<RangeInclusive<u16>>> {
    let range = |text: &str| {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        let range = first.trim().parse().ok()?..=last.trim().parse().ok()?;
        (!range.is_empty() && *range.start() > 0).then_some(range)
    };
    let ranges: Option<Vec<_>> = value.split(',').map(range).collect();
    ranges.ok_or_else(|| "expected a comma-separated list of ports such as 80,8000-8999".to_owned())
}

pub(super) fn parse_networks_or_none(value: &str) -> ParseResult<Vec<Subnet>> {
    match value {
        "none" => Ok(Vec::new()),
        _ => parse_networks(value),
    }
}

/// Minimum of `RNACOS_MEMORY`. A lower value is assumed to be missing its unit.
const MEMORY_BYTES_MIN: u64 = 64 << 20;

pub(super) fn parse_memory_size(text: &str) -> ParseResult<usize> {
    match parse_byte_size(text)? {
        ..MEMORY_BYTES_MIN => Err("expected a size of at least 64MiB with a unit, such as 24GiB".to_owned()),
        bytes => Ok(usize::try_from(bytes).unwrap_or(usize::MAX)),
    }
}

pub(super) fn parse_content_size(value: &str) -> ParseResult<u64> {
    let bytes = parse_byte_size(value)?;
    parse_integer_in_range(&bytes.to_string(), 1, CONTENT_BYTES_MAX)
}

/// Parses a path prefix; `None` for those that are always served.
pub(super) fn parse_context_path(value: &str) -> ParseResult<Option<String>> {
    let is_segment = |it: &str| {
        !it.trim_matches('.').is_empty()
            && it
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-_.~".contains(c))
    };
    match value.trim().trim_matches('/') {
        "" | "nacos" => Ok(None),
        path if path.split('/').all(is_segment) => Ok(Some(format!("/{path}"))),
        _ => Err("expected a path of letters, digits and -_.~, such as /config".to_owned()),
    }
}

/// Some nodes of a cluster, or all.
pub(super) enum NodeSelection {
    All,
    Only(Vec<u64>),
}

impl NodeSelection {
    pub(super) fn includes(&self, node_id: u64) -> bool {
        match self {
            NodeSelection::All => true,
            NodeSelection::Only(ids) => ids.contains(&node_id),
        }
    }
}

pub(super) fn parse_node_selection(value: &str) -> ParseResult<NodeSelection> {
    if value == "all" {
        return Ok(NodeSelection::All);
    }
    let ids = value.split(',').map(|id| parse_node_id(id.trim()));
    ids.collect::<Result<_, _>>().map(NodeSelection::Only)
}

pub(super) fn parse_feature_level(value: &str) -> ParseResult<u64> {
    let parsed = parse_integer_in_range(value, FEATURE_LEVEL_FLOOR.into(), 1_000);
    parsed.map_err(|expected| {
        format!(
            "{expected}, because this version runs no lower feature level: remove the setting, or set it to \
             {FEATURE_LEVEL_FLOOR} to allow a downgrade to 0.{FEATURE_LEVEL_FLOOR}"
        )
    })
}

pub(super) fn parse_peer_tls(value: &str) -> ParseResult<Option<PeerTls>> {
    match value.to_ascii_lowercase().as_str() {
        "off" => Ok(None),
        "prefer" => Ok(Some(PeerTls { required: false })),
        "require" => Ok(Some(PeerTls { required: true })),
        _ => Err("expected off, prefer or require".to_owned()),
    }
}

pub(super) fn parse_consistency(value: &str) -> ParseResult<Consistency> {
    let consistency = Consistency::parse(&value.to_ascii_lowercase());
    consistency.ok_or_else(|| "expected local or linearizable".to_owned())
}

pub(super) fn parse_health_checks(value: &str) -> ParseResult<HealthChecks> {
    match value.to_ascii_lowercase().as_str() {
        "off" => Ok(HealthChecks::Off),
        "tcp" => Ok(HealthChecks::Tcp),
        "all" => Ok(HealthChecks::All),
        _ => Err("expected off, tcp or all".to_owned()),
    }
}

pub(super) fn parse_log_format(value: &str) -> ParseResult<LogFormat> {
    match value.to_ascii_lowercase().as_str() {
        "text" => Ok(LogFormat::Text),
        "json" => Ok(LogFormat::Json),
        _ => Err("expected text or json".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_sizes_with_units_are_parsed() {
        assert_eq!(parse_byte_size("536870912"), Ok(512 << 20));
        assert_eq!(parse_byte_size("512MiB"), Ok(512 << 20));
        assert_eq!(parse_byte_size("512 m"), Ok(512 << 20));
        assert_eq!(parse_byte_size("1g"), Ok(1 << 30));
        assert!(parse_byte_size("x").is_err());
        assert!(parse_byte_size("").is_err());
        assert!(parse_byte_size("-1").is_err());
        assert!(parse_byte_size("99999999999999g").is_err());
        assert!(parse_byte_size("1,5g").is_err());
        assert_eq!(parse_byte_size("1.5g"), Ok(3 << 29));
        assert_eq!(parse_byte_size("512MB"), Ok(512 << 20));
    }

    #[test]
    fn intervals_of_at_least_a_minute_are_parsed() {
        for (given, minutes) in [
            ("1m", 1),
            ("90M", 90),
            ("5 min", 5),
            ("6h", 360),
            ("2d", 2_880),
            ("1h30m", 90),
        ] {
            assert_eq!(
                parse_interval(given),
                Ok(Duration::from_secs(minutes * 60)),
                "{given}"
            );
        }
        for bad in ["", "90", "0m", "30s", "-1h", "1mo", "99999999999999d"] {
            assert!(parse_interval(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn addresses_are_parsed() {
        for good in ["127.0.0.1:9848", "node-1.example:9848", "[::1]:9848"] {
            assert_eq!(parse_host_port(good).as_deref(), Ok(good));
        }
        for bad in [
            "",
            ":1",
            "host",
            "host:",
            "host:0",
            "host:65536",
            "::1:9848",
            "http://h:1",
            "a b:1",
        ] {
            assert!(parse_host_port(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn port_ranges_and_networks_are_parsed() {
        assert_eq!(
            parse_port_ranges("80, 8000-8999"),
            Ok(vec![80..=80, 8_000..=8_999])
        );
        for bad in ["", "0", "80-", "90-80", "65536", "a", "1-2-3", "80,"] {
            assert!(parse_port_ranges(bad).is_err(), "{bad}");
        }
        assert_eq!(parse_networks("127.0.0.0/8, ::1").map(|all| all.len()), Ok(2));
        assert!(parse_networks("").is_err() && parse_networks("10.0.0.0/8,x").is_err());
    }

    #[test]
    fn secrets_are_masked() {
        assert_eq!(format!("{:?}", Secret::new("hunter22".to_owned())), "(hidden)");
    }
}
