//! A2A agent cards, and the configs in which they are stored.
//!
//! | content | group | Data ID |
//! |---|---|---|
//! | [`AgentSummary`]: the fields shared by all versions, and the list of versions | [`AGENT_SUMMARY_GROUP`] | [`encode_agent_name`]d name |
//! | the card of one version | [`AGENT_CARD_GROUP`] | encoded name, `-`, version |
//!
//! **Two card formats.** Since A2A 1.0, a card lists `supportedInterfaces`. Earlier versions have one endpoint in
//! `url`, `preferredTransport` and `protocolVersion`, and the others in `additionalInterfaces`. Clients read one format
//! or the other, so a stored card has both ([`normalize_card`]).

use serde_json::{Value, json};

use super::{JsonObject, array_field, format_utc_timestamp, string_field, summary};
use crate::model::{Md5, address};

/// Config group of the agent summaries.
pub const AGENT_SUMMARY_GROUP: &str = "agent";
/// Config group of the agent cards.
pub const AGENT_CARD_GROUP: &str = "agent-version";
/// Tag of the configs that store agent summaries.
pub const AGENT_TAG: &str = "nacos.internal.config=agent";
/// Tag of the configs that store agent cards.
pub const CARD_TAG: &str = "nacos.internal.config=agent-version";
/// Additional tag of an agent card that an application has released, as opposed to an operator.
pub const RELEASED_BY_APPLICATION_TAG: &str = "rnacos.releasedBy=application";
/// Group of the services whose instances are the endpoints of an agent version.
pub const AGENT_ENDPOINT_GROUP: &str = "agent-endpoints";
/// Maximum length of an agent name, in characters.
pub const AGENT_NAME_CHARS_MAX: usize = 64;

/// Prefix of the metadata keys of an endpoint.
const ENDPOINT_METADATA_PREFIX: &str = "__nacos.agent.endpoint.";

/// Prefix that marks an escaped agent name in a Data ID.
const ENCODED_NAME_PREFIX: &str = "____:";

/// Fields shared by all versions of an agent.
const AGENT_SUMMARY_FIELDS: [&str; 7] = [
    "protocolVersion",
    "name",
    "description",
    "version",
    "iconUrl",
    "capabilities",
    "skills",
];

/// Encodes an agent name for use in a Data ID. Plain names are unchanged.
pub fn encode_agent_name(name: &str) -> String {
    if name.chars().all(is_plain_name_character) {
        return name.to_owned();
    }
    escape_name(name)
}

fn is_plain_name_character(character: char) -> bool {
    character.is_ascii_alphabetic() || matches!(character, '-' | '.' | ':')
}

/// Escapes an agent name unconditionally. [`unescape_name`] is the inverse.
pub(super) fn escape_name(name: &str) -> String {
    let mut encoded = String::from(ENCODED_NAME_PREFIX);
    for character in name.chars() {
        if is_plain_name_character(character) {
            encoded.push(character);
        } else {
            encoded.push_str(&format!("_{:03}", u32::from(character)));
        }
    }
    encoded
}

/// Decodes an agent name that was encoded by [`escape_name`].
pub(super) fn unescape_name(encoded: &str) -> Option<String> {
    let mut parts = encoded.strip_prefix(ENCODED_NAME_PREFIX)?.split('_');
    let mut name = parts.next()?.to_owned();
    for part in parts {
        let rest = part.trim_start_matches(|character: char| character.is_ascii_digit());
        name.push(char::from_u32(part.strip_suffix(rest)?.parse().ok()?)?);
        name.push_str(rest);
    }
    (escape_name(&name) == encoded).then_some(name)
}

/// Data ID of an agent card.
pub fn card_data_id(name: &str, version: &str) -> String {
    format!("{}-{version}", encode_agent_name(name))
}

/// Name of the service that contains the endpoints of an agent version.
pub fn service_name(name: &str, version: &str) -> String {
    format!("{}::{version}", encode_agent_name(name))
}

/// Reason why an agent card is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidAgentCard {
    /// A field is missing. Nacos clients parse the field name in the message, and for some fields resend the
    /// agent card in the old format.
    #[error("Required parameter 'agentCard.{0}' is not present")]
    Missing(&'static str),
    /// The name is invalid.
    #[error("agentCard.name must have 1 to {AGENT_NAME_CHARS_MAX} printable ASCII characters")]
    Name,
}

/// Checks the name of an agent.
///
/// # Errors
/// The name is invalid.
pub fn check_name(name: &str) -> Result<(), InvalidAgentCard> {
    let is_printable = name.bytes().all(|byte| matches!(byte, b' '..=b'~'));
    if name.trim().is_empty() || name.len() > AGENT_NAME_CHARS_MAX || !is_printable {
        return Err(InvalidAgentCard::Name);
    }
    Ok(())
}

/// Validates and normalises an agent card: the result has both formats, and missing strings and lists are set
/// to empty.
///
/// # Errors
/// A required field is missing.
pub fn normalize_card(card: JsonObject) -> Result<JsonObject, InvalidAgentCard> {
    let mut card = super::without_nulls(card);
    let name = string_field(&card, "name").ok_or(InvalidAgentCard::Missing("name"))?;
    check_name(name)?;
    string_field(&card, "version").ok_or(InvalidAgentCard::Missing("version"))?;
    let interfaces = card_interfaces(&card)?;
    set_interfaces(&mut card, &interfaces);
    let empty = [
        ("description", json!("")),
        ("capabilities", json!({})),
        ("skills", json!([])),
        ("defaultInputModes", json!([])),
        ("defaultOutputModes", json!([])),
    ];
    for (name, value) in empty {
        card.entry(name).or_insert(value);
    }
    normalize_extended_card_flag(&mut card);
    Ok(card)
}

/// The interfaces of an agent card in A2A 1.0 format, the preferred one first.
fn card_interfaces(card: &JsonObject) -> Result<Vec<Value>, InvalidAgentCard> {
    let supported = array_field(card, "supportedInterfaces")
        .iter()
        .filter_map(Value::as_object);
    let supported: Vec<_> = supported.map(with_both_transport_fields).collect();
    if !supported.is_empty() {
        if !supported.iter().all(is_complete_interface) {
            return Err(InvalidAgentCard::Missing("supportedInterfaces"));
        }
        return Ok(supported.into_iter().map(Value::Object).collect());
    }
    let old = ["url", "preferredTransport", "protocolVersion"];
    let [url, transport, protocol_version] = old.map(|name| string_field(card, name));
    if [url, transport, protocol_version].iter().all(Option::is_none) {
        return Err(InvalidAgentCard::Missing("supportedInterfaces"));
    }
    let url = url.ok_or(InvalidAgentCard::Missing("url"))?;
    // Fall back to the snake_case field names that Python clients may send, then to the A2A 0.3 defaults.
    let transport = transport
        .or(string_field(card, "preferred_transport"))
        .unwrap_or("JSONRPC");
    let protocol_version = protocol_version
        .or(string_field(card, "protocol_version"))
        .unwrap_or("0.3.0");
    let preferred = json!({
        "url": url,
        "protocolBinding": transport,
        "transport": transport,
        "protocolVersion": protocol_version,
    });
    let mut all = vec![preferred];
    let others = array_field(card, "additionalInterfaces")
        .iter()
        .filter_map(Value::as_object);
    for mut other in others.map(with_both_transport_fields) {
        // Cards from before A2A 1.0 often repeat the preferred interface in `additionalInterfaces`.
        if string_field(&other, "url") == Some(url) && string_field(&other, "transport") == Some(transport) {
            continue;
        }
        other
            .entry("protocolVersion")
            .or_insert_with(|| protocol_version.into());
        // Clients cannot call an interface without its address or transport.
        if is_complete_interface(&other) {
            all.push(Value::Object(other));
        }
    }
    Ok(all)
}

/// Whether an interface has all fields that A2A 1.0 requires.
fn is_complete_interface(interface: &JsonObject) -> bool {
    let needed = ["url", "protocolBinding", "protocolVersion"];
    needed.iter().all(|name| string_field(interface, name).is_some())
}

/// Returns the interface with its transport under both field names.
fn with_both_transport_fields(interface: &JsonObject) -> JsonObject {
    let mut interface = super::without_nulls(interface.clone());
    let transport =
        string_field(&interface, "protocolBinding").or_else(|| string_field(&interface, "transport"));
    if let Some(transport) = transport.map(str::to_owned) {
        interface.insert("protocolBinding".to_owned(), transport.as_str().into());
        interface.insert("transport".to_owned(), transport.into());
    }
    interface
}

fn set_interfaces(card: &mut JsonObject, interfaces: &[Value]) {
    let Some((preferred, others)) = interfaces.split_first() else {
        return;
    };
    let of_preferred = [
        ("url", "url"),
        ("preferredTransport", "protocolBinding"),
        ("protocolVersion", "protocolVersion"),
    ];
    for (name, in_interface) in of_preferred {
        if let Some(value) = preferred.get(in_interface) {
            card.insert(name.to_owned(), value.clone());
        }
    }
    card.insert("supportedInterfaces".to_owned(), interfaces.into());
    card.insert("additionalInterfaces".to_owned(), others.into());
}

/// Sets the extended card flag in both card formats, which use different fields for it. The extended card is served to
/// authenticated clients.
fn normalize_extended_card_flag(card: &mut JsonObject) {
    let old = card.get("supportsAuthenticatedExtendedCard").cloned();
    let Some(capabilities) = card.get_mut("capabilities").and_then(Value::as_object_mut) else {
        return;
    };
    match (capabilities.get("extendedAgentCard").cloned(), old) {
        (Some(new), _) if !new.is_null() => {
            card.insert("supportsAuthenticatedExtendedCard".to_owned(), new);
        }
        (_, Some(old)) => {
            capabilities.insert("extendedAgentCard".to_owned(), old);
        }
        _ => {}
    }
}

/// An endpoint of an agent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Endpoint {
    /// Host name or IP address.
    pub address: String,
    /// Port on which the agent listens.
    pub port: u16,
    /// Metadata of the instance, see [`Endpoint::build_instance_metadata`].
    pub metadata: Vec<(String, String)>,
}

impl Endpoint {
    /// Builds instance metadata from the endpoint that a client sent, with all fields present.
    pub fn build_instance_metadata(sent: &JsonObject) -> Vec<(String, String)> {
        let fields = [
            "path",
            "transport",
            "supportTls",
            "protocol",
            "protocolVersion",
            "query",
            "tenant",
        ];
        let of_field = |name: &str| {
            let value = match sent.get(name) {
                Some(Value::String(text)) => text.clone(),
                Some(Value::Null) | None => String::new(),
                Some(other) => other.to_string(),
            };
            (format!("{ENDPOINT_METADATA_PREFIX}{name}__"), value)
        };
        fields.map(of_field).to_vec()
    }

    fn metadata_value(&self, name: &str) -> Option<&str> {
        let wanted = format!("{ENDPOINT_METADATA_PREFIX}{name}__");
        let found = self.metadata.iter().find(|(key, _)| *key == wanted);
        found
            .map(|(_, value)| value.as_str())
            .filter(|value| !value.trim().is_empty())
    }

    fn url(&self) -> String {
        let is_encrypted = self
            .metadata_value("supportTls")
            .is_some_and(|text| text.eq_ignore_ascii_case("true"));
        let scheme = match self.metadata_value("protocol") {
            Some(protocol) if !protocol.eq_ignore_ascii_case("http") => protocol,
            _ if is_encrypted => "https",
            _ => "http",
        };
        let mut url = format!("{scheme}://{}", address::join_host_port(&self.address, self.port));
        if let Some(path) = self.metadata_value("path") {
            url.push_str(if path.starts_with('/') { "" } else { "/" });
            url.push_str(path);
        }
        if let Some(query) = self.metadata_value("query") {
            url.push('?');
            url.push_str(query);
        }
        url
    }

    fn to_card_interface(&self, card: &JsonObject) -> Value {
        let transport = self
            .metadata_value("transport")
            .or_else(|| string_field(card, "preferredTransport"));
        let protocol_version = self
            .metadata_value("protocolVersion")
            .or_else(|| string_field(card, "protocolVersion"));
        let mut interface = json!({
            "url": self.url(),
            "transport": transport,
            "protocolBinding": transport,
            "protocolVersion": protocol_version,
        });
        if let (Some(tenant), Some(fields)) = (self.metadata_value("tenant"), interface.as_object_mut()) {
            fields.insert("tenant".to_owned(), tenant.into());
        }
        interface
    }
}

/// Replaces the endpoints of an agent card with the registered ones, if there are any. `endpoints` must be sorted.
///
/// Clients compare cards every ten seconds, so the preferred endpoint must be stable for one `client`, and differ
/// between clients. It is chosen by rendezvous hashing among the endpoints with the preferred transport.
pub fn apply_registered_endpoints(card: &mut JsonObject, endpoints: &[Endpoint], client: &str) {
    let mut all: Vec<_> = endpoints
        .iter()
        .map(|endpoint| endpoint.to_card_interface(card))
        .collect();
    let transport = string_field(card, "preferredTransport").unwrap_or_default();
    let is_preferred = |interface: &Value| {
        let found = interface.get("protocolBinding").and_then(Value::as_str);
        found.is_some_and(|found| found.eq_ignore_ascii_case(transport))
    };
    let rank = |at: &usize| {
        (
            is_preferred(&all[*at]),
            Md5::of(format!("{client} {}", all[*at]["url"]).as_bytes()).0,
        )
    };
    if let Some(at) = (0..all.len()).max_by_key(rank) {
        all[..=at].rotate_right(1);
    }
    if !all.is_empty() {
        set_interfaces(card, &all);
        card.insert("additionalInterfaces".to_owned(), all.into());
    }
}

/// URI of the A2A extension that contains the time at which clients returned to a version.
const RETURN_EXTENSION_URI: &str = "urn:rnacos:served-since";

/// Adds the time at which clients returned to this version to a card. An optional extension is the only part of a card
/// that SDKs keep and A2A clients ignore.
pub fn add_time_of_return(card: &mut JsonObject, returned_ms: i64) {
    let Some(capabilities) = card.get_mut("capabilities").and_then(Value::as_object_mut) else {
        return;
    };
    let mut extensions = array_field(capabilities, "extensions").to_vec();
    extensions.retain(|extension| extension["uri"] != RETURN_EXTENSION_URI);
    extensions.push(json!({
        "uri": RETURN_EXTENSION_URI,
        "required": false,
        "params": {"time": format_utc_timestamp(returned_ms)},
    }));
    capabilities.insert("extensions".to_owned(), extensions.into());
}

/// Name of the JSON field that marks the latest version of an agent.
pub(super) const LATEST_FIELD: &str = "latest";

/// The fields shared by all versions of an agent, and the list of versions.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AgentSummary(pub JsonObject);

impl AgentSummary {
    /// Parses an agent summary. `None` if it is not an object with a name, which can happen after a manual
    /// edit.
    pub fn parse(content: &[u8]) -> Option<AgentSummary> {
        summary::parse_summary(content).map(AgentSummary)
    }

    /// Name of the agent.
    pub fn name(&self) -> &str {
        string_field(&self.0, "name").unwrap_or_default()
    }

    /// Versions of the agent, in the order in which they were released.
    pub fn versions(&self) -> impl Iterator<Item = &str> {
        summary::versions(&self.0)
    }

    /// The version that is marked as the latest. Nacos servers can leave an agent without a mark; this is then the
    /// version that a withdrawal selects.
    pub fn latest_version(&self) -> Option<&str> {
        summary::latest_version(&self.0)
    }

    /// How the agent's endpoints are resolved: `URL` or `SERVICE`.
    pub fn registration_type(&self) -> Option<&str> {
        string_field(&self.0, "registrationType")
    }

    /// Adds or updates an agent version. It becomes the latest if it is the first or if `as_latest` is set.
    pub fn release_version(
        &mut self,
        card: &JsonObject,
        registration_type: &str,
        as_latest: bool,
        now_ms: i64,
    ) {
        let version = string_field(card, "version").unwrap_or_default().to_owned();
        let is_first = self.versions().next().is_none();
        let is_new = self.versions().all(|known| known != version);
        let as_latest = as_latest || is_first || (is_new && self.latest_version().is_none());
        let mut all = array_field(&self.0, "versionDetails").to_vec();
        all.retain(|detail| detail.is_object());
        let is_it = |detail: &&mut Value| detail.get("version").is_some_and(|found| *found == version);
        match all.iter_mut().find(is_it).and_then(Value::as_object_mut) {
            Some(known) => drop(known.insert("updatedAt".to_owned(), format_utc_timestamp(now_ms).into())),
            None => all.push(json!({
                "version": version, "createdAt": format_utc_timestamp(now_ms), "updatedAt": format_utc_timestamp(now_ms),
            })),
        }
        self.0.insert("versionDetails".to_owned(), all.into());
        if as_latest {
            let common = AGENT_SUMMARY_FIELDS
                .iter()
                .filter_map(|name| Some(((*name).to_owned(), card.get(*name)?.clone())));
            self.0.extend(common);
            self.0.insert("latestPublishedVersion".to_owned(), version.into());
            self.0
                .insert("registrationType".to_owned(), registration_type.into());
        }
        self.mark_latest();
    }

    /// Removes an agent version. If it was the latest, the highest one that was not rolled back becomes the
    /// latest. Returns whether any version remains.
    pub fn remove_version(&mut self, version: &str) -> bool {
        let was_latest = string_field(&self.0, "latestPublishedVersion") == Some(version);
        let is_any_left = summary::remove_version(&mut self.0, version, LATEST_FIELD);
        if was_latest && let Some(latest) = self.latest_version().map(str::to_owned) {
            self.0.insert("version".to_owned(), latest.into());
        }
        is_any_left
    }

    fn mark_latest(&mut self) {
        let marked = summary::version_details_with_latest_flag(&self.0, LATEST_FIELD);
        self.0.insert("versionDetails".to_owned(), marked);
    }

    /// Converts the agent summary into a list item, in which the version `served` is flagged as the latest.
    pub fn into_list_item(mut self, served: Option<&str>) -> JsonObject {
        let all = summary::version_details_with_flag(&self.0, LATEST_FIELD, served);
        self.0.insert(summary::VERSION_DETAILS_FIELD.to_owned(), all);
        self.0.insert("version".to_owned(), served.into());
        self.0
    }

    /// Serializes the agent summary as config content.
    pub fn to_config_content(&self) -> String {
        Value::Object(self.0.clone()).to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn json_object(value: Value) -> JsonObject {
        match value {
            Value::Object(fields) => fields,
            other => panic!("{other}"),
        }
    }

    #[test]
    fn name_encoding_is_gateway_compatible() {
        for (name, encoded) in [
            ("my_agent", "____:my_095agent"),
            ("a b", "____:a_032b"),
            ("agent2", "____:agent_050"),
            ("plain-Name.x:y", "plain-Name.x:y"),
        ] {
            assert_eq!(encode_agent_name(name), encoded);
        }
        assert_eq!(service_name("a", "1.0"), "a::1.0");
    }

    #[test]
    fn both_card_formats_normalise_identically() {
        let old = json_object(
            json!({"name": "a", "version": "1", "url": "http://x/", "preferredTransport": "JSONRPC",
            "protocolVersion": "0.3.0", "skills": null, "supportsAuthenticatedExtendedCard": true,
            "additionalInterfaces": [{"url": "http://x/", "transport": "JSONRPC"}, {"url": "http://y/", "transport": "GRPC"}]}),
        );
        let new = json_object(
            json!({"name": "a", "version": "1", "capabilities": {"extendedAgentCard": true},
            "supportedInterfaces": [
                {"url": "http://x/", "protocolBinding": "JSONRPC", "protocolVersion": "0.3.0"},
                {"url": "http://y/", "protocolBinding": "GRPC", "protocolVersion": "0.3.0"},
            ]}),
        );
        let card = normalize_card(old).expect("a card");
        assert_eq!(normalize_card(new), Ok(card.clone()));
        assert_eq!(
            normalize_card(card.clone()),
            Ok(card.clone()),
            "a complete card stays as it is"
        );
        assert_eq!((&card["url"], &card["skills"]), (&json!("http://x/"), &json!([])));
        assert_eq!(card["additionalInterfaces"][0]["transport"], "GRPC");
    }

    #[test]
    fn card_gets_protocol_defaults() {
        let card = normalize_card(json_object(
            json!({"name": "a", "version": "1", "url": "http://x/"}),
        ))
        .expect("a card");
        assert_eq!(
            [&card["preferredTransport"], &card["protocolVersion"]],
            ["JSONRPC", "0.3.0"]
        );
    }

    #[test]
    fn error_names_missing_card_field() {
        let refused = |card: Value| {
            normalize_card(json_object(card))
                .expect_err("no card")
                .to_string()
        };
        assert!(refused(json!({"version": "1"})).contains("agentCard.name"));
        assert!(refused(json!({"name": "a"})).contains("agentCard.version"));
        assert!(refused(json!({"name": "a", "version": "1"})).contains("agentCard.supportedInterfaces"));
        let half = json!({"name": "a", "version": "1", "preferredTransport": "GRPC"});
        assert!(refused(half).contains("agentCard.url"));
        assert!(refused(json!({"name": "é", "version": "1"})).contains("ASCII"));
    }

    #[test]
    fn clients_are_spread_and_keep_their_endpoint_when_another_leaves() {
        let card = normalize_card(json_object(
            json!({"name": "a", "version": "1", "url": "http://x/"}),
        ))
        .expect("a card");
        let endpoints = [1, 2, 3].map(|port| Endpoint {
            address: "10.0.0.1".to_owned(),
            port,
            metadata: Vec::new(),
        });
        let url = |endpoints: &[Endpoint], client: u32| {
            let mut card = card.clone();
            apply_registered_endpoints(&mut card, endpoints, &client.to_string());
            card["url"].to_string()
        };
        let chosen = Vec::from_iter((0..90).map(|client| url(&endpoints, client)));
        for endpoint in &endpoints {
            assert!(
                chosen.iter().filter(|url| url.contains(&endpoint.url())).count() >= 15,
                "{chosen:?}"
            );
        }
        for (client, before) in (0..).zip(&chosen).filter(|(_, url)| !url.contains(":3")) {
            assert_eq!(url(&endpoints[..2], client), *before);
        }
    }

    #[test]
    fn registered_endpoints_replace_card_endpoints() {
        let card = json_object(
            json!({"name": "a", "version": "1", "url": "http://x/", "preferredTransport": "jsonrpc",
            "protocolVersion": "0.3.0"}),
        );
        let mut card = normalize_card(card).expect("a card");
        let before = card.clone();
        apply_registered_endpoints(&mut card, &[], "client");
        assert_eq!(card, before);
        let at = |address: &str, sent: Value| Endpoint {
            address: address.to_owned(),
            port: 80,
            metadata: Endpoint::build_instance_metadata(&json_object(sent)),
        };
        let endpoints = [
            at("fd00::1", json!({"transport": "GRPC", "supportTls": true})),
            at(
                "10.0.0.2",
                json!({"transport": "JSONRPC", "path": "a2a", "query": "q=1", "protocolVersion": "1.0"}),
            ),
        ];
        apply_registered_endpoints(&mut card, &endpoints, "client");
        assert_eq!(card["url"], "http://10.0.0.2:80/a2a?q=1");
        assert_eq!(
            (&card["preferredTransport"], &card["protocolVersion"]),
            (&json!("JSONRPC"), &json!("1.0"))
        );
        assert_eq!(card["supportedInterfaces"][1]["url"], "https://[fd00::1]:80");
        assert_eq!(card["supportedInterfaces"], card["additionalInterfaces"]);
    }

    #[test]
    fn summary_tracks_versions() {
        let card =
            |version: &str| json_object(json!({"name": "a", "version": version, "description": version}));
        let mut summary = AgentSummary::default();
        summary.release_version(&card("1.0.0"), "SERVICE", false, 0);
        summary.release_version(&card("2.0.0"), "URL", false, 1_000);
        assert_eq!(
            (summary.latest_version(), summary.registration_type()),
            (Some("1.0.0"), Some("SERVICE"))
        );
        assert!(summary.remove_version("1.0.0"));
        assert_eq!(
            (
                summary.latest_version(),
                &summary.0["versionDetails"][0]["latest"]
            ),
            (Some("2.0.0"), &json!(true))
        );
        assert!(!summary.remove_version("2.0.0"));
        assert_eq!(
            AgentSummary::parse(summary.to_config_content().as_bytes()),
            Some(summary)
        );
    }
}
