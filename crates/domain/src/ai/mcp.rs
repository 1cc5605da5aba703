//! MCP servers stored as configs. Gateways read these configs directly, so their names and contents are part of the
//! public contract (nacos-protocol.md, "AI registry").
//!
//! | content | group | Data ID |
//! |---|---|---|
//! | [`McpServerSummary`]: the fields shared by all versions, and the list of versions | [`MCP_SUMMARY_GROUP`] | `ID-mcp-versions.json` |
//! | one version, without its tools | [`MCP_SERVER_GROUP`] | `ID-VERSION-mcp-server.json` |
//! | tools of a version | [`MCP_TOOLS_GROUP`] | `ID-VERSION-mcp-tools.json` |
//! | resources of a version | [`MCP_RESOURCES_GROUP`] | `ID-VERSION-mcp-resources.json` |

mod hidden_versions;
mod relocation;
mod specification;

use serde_json::{Value, json};

pub use self::hidden_versions::VersionTransition;
pub(super) use self::relocation::original_namespace;
pub use self::relocation::{relocate_config_content, relocate_specification, set_original_namespace};
pub use self::specification::{
    InvalidEndpointSpec, add_generated_fields, add_service_reference, direct_address, generated_service,
};
use super::{
    JsonObject, agent, array_field, format_utc_timestamp, resource_name_from_service_name, string_field,
    summary,
};
use crate::model::{Md5, ServiceKey, address, validate};

/// Config group of the MCP server summaries.
pub const MCP_SUMMARY_GROUP: &str = "mcp-server-versions";
/// Config group of the MCP server versions.
pub const MCP_SERVER_GROUP: &str = "mcp-server";
/// Config group of the tool specifications.
pub const MCP_TOOLS_GROUP: &str = "mcp-tools";
/// Config group of the resource specifications.
pub const MCP_RESOURCES_GROUP: &str = "mcp-resources";
/// Group of the services whose instances serve an MCP server version.
pub const MCP_ENDPOINT_GROUP: &str = "mcp-endpoints";
/// Tag of all configs that store MCP servers.
pub const MCP_CONFIG_TAG: &str = "nacos.internal.config=mcp";
/// Metadata key that marks a service which the registry created for a direct address and deletes with its MCP
/// server version.
pub const GENERATED_SERVICE_METADATA_KEY: &str = "__nacos.ai.mcp.service__";
/// Instance metadata key for the MCP server version that the instance serves.
pub const INSTANCE_VERSION_KEY: &str = "_mcp_server_version";

/// Server fields that are computed for each response, and therefore not stored.
pub const COMPUTED_FIELDS: [&str; 6] = [
    "allVersions",
    "backendEndpoints",
    "frontendEndpoints",
    "namespaceId",
    "resourceSpec",
    "toolSpec",
];

/// Summary field that an operator uses to disable the MCP server.
pub const ENABLED_FIELD: &str = "enabled";

/// Summary field that lists the draft and the offline versions.
pub(super) const HIDDEN_VERSIONS_FIELD: &str = "hiddenVersions";

const SUMMARY_SUFFIX: &str = "-mcp-versions.json";

/// Fields that an MCP server summary copies from the most recently published version.
const MCP_SUMMARY_FIELDS: [&str; 10] = [
    "name",
    "protocol",
    "frontProtocol",
    "description",
    "repository",
    "packages",
    "icons",
    "websiteUrl",
    "status",
    "capabilities",
];

/// Data ID of an MCP server's summary.
pub fn summary_data_id(id: &str) -> String {
    format!("{id}{SUMMARY_SUFFIX}")
}

/// Extracts the MCP server ID from the Data ID of a summary.
pub fn parse_summary_data_id(data_id: &str) -> Option<&str> {
    data_id.strip_suffix(SUMMARY_SUFFIX)
}

/// Data ID of an MCP server version.
pub fn version_data_id(id: &str, version: &str) -> String {
    format!("{id}-{version}-mcp-server.json")
}

/// Extracts the MCP server ID and the version from the Data ID of a version. Server IDs are UUIDs.
pub fn parse_version_data_id(data_id: &str) -> Option<(&str, &str)> {
    parse_version_config_key(MCP_SERVER_GROUP, data_id)
}

/// Like [`parse_version_data_id`], for any of the [`version_config_keys`].
pub fn parse_version_config_key<'a>(group: &str, data_id: &'a str) -> Option<(&'a str, &'a str)> {
    let suffix = match group {
        MCP_SERVER_GROUP => "-mcp-server.json",
        MCP_TOOLS_GROUP => "-mcp-tools.json",
        MCP_RESOURCES_GROUP => "-mcp-resources.json",
        _ => return None,
    };
    let (id, rest) = data_id.strip_suffix(suffix)?.split_at_checked(36)?;
    Some((id, rest.strip_prefix('-')?))
}

/// Groups and Data IDs of an MCP server version's configs, in the order in which gateways look them up.
pub fn version_config_keys(id: &str, version: &str) -> [(&'static str, String); 3] {
    [
        (MCP_TOOLS_GROUP, tools_data_id(id, version)),
        (MCP_RESOURCES_GROUP, resources_data_id(id, version)),
        (MCP_SERVER_GROUP, version_data_id(id, version)),
    ]
}

/// Data ID of an MCP server version's tools.
pub fn tools_data_id(id: &str, version: &str) -> String {
    format!("{id}-{version}-mcp-tools.json")
}

/// Data ID of an MCP server version's resources.
pub fn resources_data_id(id: &str, version: &str) -> String {
    format!("{id}-{version}-mcp-resources.json")
}

/// Derives the ID of a new server from its name, so that two clients that release the same name concurrently conflict
/// instead of creating two servers.
pub fn derive_server_id(namespace: &str, name: &str) -> String {
    let Md5(mut bytes) = Md5::of(format!("mcp\0{namespace}\0{name}").as_bytes());
    // RFC 9562: version 3 (name-based), variant 10.
    bytes[6] = bytes[6] & 0x0f | 0x30;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    format_uuid(bytes)
}

/// Formats a UUID in the standard hyphenated form.
pub fn format_uuid(bytes: [u8; 16]) -> String {
    let digits = format!("{:032x}", u128::from_be_bytes(bytes));
    let parts = [0..8, 8..12, 12..16, 16..20, 20..32];
    let parts = parts.map(|range| digits.get(range).unwrap_or_default());
    parts.join("-")
}

/// Whether a string is a UUID in the standard hyphenated form.
pub fn is_uuid(text: &str) -> bool {
    let dashes = [8, 13, 18, 23];
    text.len() == 36
        && text.bytes().enumerate().all(|(at, byte)| {
            if dashes.contains(&at) {
                byte == b'-'
            } else {
                byte.is_ascii_hexdigit()
            }
        })
}

/// Returns the version of an MCP server specification: `versionDetail.version`, or else `version`.
pub fn specification_version(server: &JsonObject) -> Option<&str> {
    let detail = server.get("versionDetail").and_then(Value::as_object);
    detail
        .and_then(|detail| string_field(detail, "version"))
        .or_else(|| string_field(server, "version"))
}

/// Whether an MCP server specification requests that its version become the latest.
pub fn is_marked_latest(server: &JsonObject) -> bool {
    let asked = server
        .get("versionDetail")
        .and_then(|detail| detail.get("is_latest"));
    asked == Some(&Value::Bool(true))
}

/// Whether clients start the MCP server as a local process, so that it has no address.
pub fn is_local_process_server(server: &JsonObject) -> bool {
    string_field(server, "protocol").is_some_and(|protocol| protocol.eq_ignore_ascii_case("stdio"))
}

/// A reference to the service whose instances provide an endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServiceRef {
    /// Namespace; empty or `public` for the default one.
    pub namespace: String,
    /// Group of the service.
    pub group: String,
    /// Name of the service.
    pub service: String,
    /// Protocol of the service's instances, if known.
    pub protocol: Option<String>,
}

impl ServiceRef {
    /// Parses a service reference. The namespace, group and service name are required.
    pub fn parse(value: &Value) -> Option<ServiceRef> {
        let fields = value.as_object()?;
        let part = |name| string_field(fields, name).map(str::to_owned);
        Some(ServiceRef {
            namespace: part("namespaceId")?,
            group: part("groupName")?,
            service: part("serviceName")?,
            protocol: part("transportProtocol"),
        })
    }

    /// Serializes the reference for storage.
    pub fn to_config_content(&self) -> Value {
        let mut written = json!({
            "namespaceId": self.namespace,
            "groupName": self.group,
            "serviceName": self.service,
        });
        if let (Some(protocol), Some(fields)) = (&self.protocol, written.as_object_mut()) {
            fields.insert("transportProtocol".to_owned(), protocol.as_str().into());
        }
        written
    }
}

/// Returns the name of the MCP server that owns a generated service. The server is in the service's
/// namespace.
pub fn owning_server_name(service: &ServiceKey) -> Option<String> {
    server_name_from_service(service.name()).filter(|_| service.group() == MCP_ENDPOINT_GROUP)
}

/// Encodes an MCP server name for use in its service names. A name that is invalid for a service is encoded
/// like an agent name. A name that already looks encoded is encoded again, to avoid collisions with the
/// services of another server.
fn encode_server_name(name: &str) -> String {
    if validate::service_name(name).is_ok() && agent::unescape_name(name).is_none() {
        return name.to_owned();
    }
    agent::escape_name(name)
}

/// Extracts the MCP server name from the name of a service that the registry created.
fn server_name_from_service(service: &str) -> Option<String> {
    let name = resource_name_from_service_name(service)?;
    Some(agent::unescape_name(name).unwrap_or_else(|| name.to_owned()))
}

/// Returns the service in which the backend instances of an MCP server version register.
pub fn backend_service_ref(server: &JsonObject) -> Option<ServiceRef> {
    let remote = server.get("remoteServerConfig")?.as_object()?;
    // With the protocol `http`, the backend is an application that does not speak MCP. A gateway in front of it serves
    // MCP.
    if string_field(server, "protocol") == Some("http")
        && let Some(Some(front)) = frontend_service_refs(remote).next()
    {
        return Some(front);
    }
    ServiceRef::parse(remote.get("serviceRef")?)
}

/// All services that an MCP server specification refers to.
pub fn service_references(server: &JsonObject) -> Vec<ServiceRef> {
    let Some(remote) = server.get("remoteServerConfig").and_then(Value::as_object) else {
        return Vec::new();
    };
    let back = remote.get("serviceRef").and_then(ServiceRef::parse);
    back.into_iter()
        .chain(frontend_service_refs(remote).flatten())
        .collect()
}

/// The service of each frontend endpoint of the type `REF`; `None` for an incomplete reference.
fn frontend_service_refs(remote: &JsonObject) -> impl Iterator<Item = Option<ServiceRef>> {
    let front = array_field(remote, "frontEndpointConfigList").iter();
    front
        .filter(|one| one.get("endpointType").is_some_and(|kind| kind == "REF"))
        .map(|one| ServiceRef::parse(one.get("endpointData")?))
}

/// Sets the service reference of an MCP server specification.
pub fn set_service_ref(server: &mut JsonObject, service: &ServiceRef) {
    let remote = server.entry("remoteServerConfig").or_insert_with(|| json!({}));
    if !remote.is_object() {
        *remote = json!({});
    }
    if let Some(remote) = remote.as_object_mut() {
        remote.insert("serviceRef".to_owned(), service.to_config_content());
    }
}

/// Address and port of an instance.
pub type Address = (String, u16);

/// Backend and frontend addresses of an MCP server version. `instances` must return the addresses of a
/// service in a stable order, because clients compare entire responses.
pub fn resolve_endpoints(
    server: &JsonObject,
    instances: impl Fn(&ServiceRef) -> Vec<Address>,
) -> (Vec<Value>, Vec<Value>) {
    let Some(remote) = server.get("remoteServerConfig").and_then(Value::as_object) else {
        return (Vec::new(), Vec::new());
    };
    let service = remote.get("serviceRef").and_then(ServiceRef::parse);
    let back: Vec<_> = service.iter().flat_map(&instances).collect();
    let protocol = service.and_then(|service| service.protocol);
    let back = back.iter().map(|address| {
        let path = remote.get("exportPath").cloned();
        endpoint_json(address, protocol.clone().map(Value::from), path, None)
    });
    let back: Vec<_> = back.collect();
    let mut front = Vec::new();
    for one in array_field(remote, "frontEndpointConfigList")
        .iter()
        .filter_map(Value::as_object)
    {
        let filled = |address: &Address| {
            let field = |name: &str| one.get(name).cloned();
            endpoint_json(address, field("protocol"), field("path"), field("headers"))
        };
        match string_field(one, "endpointType") {
            Some("REF") => {
                let service = one.get("endpointData").and_then(ServiceRef::parse);
                front.extend(
                    service
                        .iter()
                        .flat_map(&instances)
                        .map(|address| filled(&address)),
                );
            }
            Some("DIRECT") => {
                let is_plain = string_field(one, "protocol") == Some("http");
                let address = string_field(one, "endpointData")
                    .map(|text| parse_host_port(text, if is_plain { 80 } else { 443 }));
                front.extend(address.iter().map(filled));
            }
            _ => front.extend(back.iter().cloned()),
        }
    }
    (back, front)
}

fn endpoint_json(
    (address, port): &Address,
    protocol: Option<Value>,
    path: Option<Value>,
    headers: Option<Value>,
) -> Value {
    let mut endpoint = json!({"address": address, "port": port});
    let optional = [("protocol", protocol), ("path", path), ("headers", headers)];
    if let Some(fields) = endpoint.as_object_mut() {
        let given = optional
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?)));
        let given = given.filter(|(_, value)| !value.is_null());
        fields.extend(given.map(|(name, value)| (name.to_owned(), value)));
    }
    endpoint
}

/// Parses `host:port`, or a host without a port.
fn parse_host_port(text: &str, default_port: u16) -> Address {
    let (host, port) = address::split_host_port(text);
    (host.to_owned(), port.unwrap_or(default_port))
}

/// Whether an MCP server version has an address without providers, or needs none.
pub fn has_fixed_address(server: &JsonObject) -> bool {
    let remote = server.get("remoteServerConfig").and_then(Value::as_object);
    let front = remote.map_or(&[][..], |remote| array_field(remote, "frontEndpointConfigList"));
    is_local_process_server(server)
        || direct_address(server).is_some()
        || !array_field(server, "remotes").is_empty()
        || front.iter().any(|endpoint| endpoint["endpointType"] == "DIRECT")
}

/// Name of the JSON field that marks the latest version of an MCP server.
pub const IS_LATEST_FIELD: &str = "is_latest";

/// The fields shared by all versions of an MCP server, and the list of versions.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct McpServerSummary(pub JsonObject);

impl McpServerSummary {
    /// Parses an MCP server summary. `None` if it is not an object with a name, which can happen after a
    /// manual edit.
    pub fn parse(content: &[u8]) -> Option<McpServerSummary> {
        summary::parse_summary(content).map(McpServerSummary)
    }

    /// Name of the MCP server.
    pub fn name(&self) -> &str {
        string_field(&self.0, "name").unwrap_or_default()
    }

    /// Versions of the MCP server, in the order in which they were released.
    pub fn versions(&self) -> impl Iterator<Item = &str> {
        summary::versions(&self.0)
    }

    /// The version that is marked as the latest. Without a mark, this is the version that a withdrawal selects.
    pub fn latest_version(&self) -> Option<&str> {
        summary::latest_version(&self.0)
    }

    /// Returns the details of all published versions, as sent to clients.
    pub fn all_versions(&self) -> Value {
        summary::version_details_with_latest_flag(&self.0, IS_LATEST_FIELD)
    }

    /// Returns the details of one published version, as sent to clients.
    pub fn version(&self, version: &str) -> Option<Value> {
        let Value::Array(all) = self.all_versions() else {
            return None;
        };
        let mut all = all.into_iter();
        all.find(|detail| detail.get("version").is_some_and(|found| found == version))
    }

    /// Adds a version or records that it was released again. With `as_latest` it becomes the latest.
    pub fn release_version(&mut self, id: &str, server: &JsonObject, as_latest: bool, now_ms: i64) {
        let version = specification_version(server).unwrap_or_default().to_owned();
        self.0.insert("id".to_owned(), id.into());
        let is_first = self.versions().next().is_none();
        let is_new = self.versions().all(|known| known != version);
        let has_no_rival = is_first || (is_new && self.latest_version().is_none());
        let mut all = array_field(&self.0, "versionDetails").to_vec();
        all.retain(|detail| detail.is_object());
        let is_it = |detail: &&mut Value| detail.get("version").is_some_and(|found| *found == version);
        let mut detail = json!({"version": version, "release_date": format_utc_timestamp(now_ms)});
        match all.iter_mut().find(is_it) {
            Some(known) => {
                if let Some(target) = known.get(summary::ROLLED_BACK_TO_FIELD) {
                    detail[summary::ROLLED_BACK_TO_FIELD] = target.clone();
                }
                *known = detail;
            }
            None => all.push(detail),
        }
        self.0.insert("versionDetails".to_owned(), all.into());
        self.remove_hidden_version(&version);
        if as_latest || has_no_rival {
            self.copy_shared_fields(server);
            self.0.insert("latestPublishedVersion".to_owned(), version.into());
        }
        self.mark_latest();
    }

    /// Copies the fields that all versions share from one version into the summary. A disabled MCP server
    /// stays disabled.
    pub fn copy_shared_fields(&mut self, server: &JsonObject) {
        let common = MCP_SUMMARY_FIELDS.iter().filter_map(|name| {
            let value = server.get(*name).filter(|value| !value.is_null())?;
            Some(((*name).to_owned(), value.clone()))
        });
        let common: Vec<_> = common.collect();
        self.0
            .retain(|name, _| !MCP_SUMMARY_FIELDS.contains(&name.as_str()));
        self.0.extend(common);
        if self.0.get(ENABLED_FIELD) != Some(&Value::Bool(false)) {
            let is_enabled = server.get(ENABLED_FIELD) != Some(&Value::Bool(false));
            self.0.insert(ENABLED_FIELD.to_owned(), is_enabled.into());
        }
    }

    /// Removes a version. If it was the latest, the highest one that was not rolled back becomes the latest. Returns
    /// whether any version remains.
    pub fn remove_version(&mut self, version: &str) -> bool {
        summary::remove_version(&mut self.0, version, IS_LATEST_FIELD)
    }

    fn mark_latest(&mut self) {
        let marked = self.all_versions();
        self.0.insert("versionDetails".to_owned(), marked);
    }

    /// Converts the MCP server summary into a list item, in which the version `served` is flagged as the latest.
    pub fn into_list_item(mut self, served: Option<&str>) -> JsonObject {
        let all = summary::version_details_with_flag(&self.0, IS_LATEST_FIELD, served);
        if let Some(served) = served {
            let mut details = all.as_array().into_iter().flatten();
            let detail = details.find(|detail| detail["version"] == served).cloned();
            self.0
                .insert("versionDetail".to_owned(), detail.unwrap_or_default());
            self.0.insert("version".to_owned(), served.into());
        }
        self.0.insert(summary::VERSION_DETAILS_FIELD.to_owned(), all);
        self.0.entry(ENABLED_FIELD).or_insert(true.into());
        self.0
    }

    /// Serializes the MCP server summary as config content.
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
    fn ids_are_name_based_uuids() {
        let id = derive_server_id("", "weather");
        assert!(is_uuid(&id), "{id}");
        assert_eq!(id, derive_server_id("", "weather"));
        assert_ne!(id, derive_server_id("dev", "weather"));
        assert_eq!(parse_summary_data_id(&summary_data_id(&id)), Some(id.as_str()));
        for wrong in [
            "",
            "x",
            &id[1..],
            &id.replace('-', "0"),
            &format!("{}g", &id[1..]),
        ] {
            assert!(!is_uuid(wrong), "{wrong}");
        }
    }

    #[test]
    fn summary_tracks_versions() {
        let server = |version: &str| {
            json_object(
                json!({"name": "weather", "protocol": "mcp-sse", "versionDetail": {"version": version},
                "description": version, "frontProtocol": null}),
            )
        };
        let mut summary = McpServerSummary::default();
        summary.release_version("7", &server("1.0.0"), false, 0);
        assert_eq!(
            summary.latest_version(),
            Some("1.0.0"),
            "the first version is the latest"
        );
        summary.release_version("7", &server("1.10.0"), false, 1_000);
        summary.release_version("7", &server("1.9.0"), true, 2_000);
        assert_eq!(
            summary.versions().collect::<Vec<_>>(),
            ["1.0.0", "1.10.0", "1.9.0"]
        );
        assert_eq!(
            (summary.latest_version(), &summary.0["description"]),
            (Some("1.9.0"), &json!("1.9.0"))
        );
        let again = McpServerSummary::parse(summary.to_config_content().as_bytes()).expect("a summary");
        assert_eq!(again, summary);
        assert_eq!(
            summary.version("1.9.0"),
            Some(json!({"version": "1.9.0", "release_date": "1970-01-01T00:00:02Z", "is_latest": true}))
        );
        assert!(summary.remove_version("1.9.0"));
        assert_eq!(summary.latest_version(), Some("1.10.0"));
        assert!(summary.remove_version("1.0.0"));
        assert!(!summary.remove_version("1.10.0"));
        assert_eq!(summary.latest_version(), None);
        for wrong in ["", "[]", "{}", r#"{"name":""}"#, r#"{"name":7}"#] {
            assert_eq!(McpServerSummary::parse(wrong.as_bytes()), None, "{wrong}");
        }
    }

    #[test]
    fn version_changes_keep_server_disabled() {
        let server =
            |version: &str| json_object(json!({"name": "weather", "version": version, "enabled": true}));
        let mut summary = McpServerSummary::default();
        summary.release_version("7", &server("1"), true, 0);
        assert_eq!(summary.0[ENABLED_FIELD], true);
        summary.0.insert(ENABLED_FIELD.to_owned(), false.into());
        summary.release_version("7", &server("2"), true, 0);
        for version in ["1", "2"] {
            summary.hide_version(version, crate::ai::prompts_and_skills::State::Offline, 0);
        }
        summary.release_version("7", &server("3"), true, 0);
        assert_eq!(summary.0[ENABLED_FIELD], false);
    }

    #[test]
    fn addresses_come_from_referenced_services() {
        let server = json_object(json!({"protocol": "http", "remoteServerConfig": {
            "exportPath": "/sse",
            "serviceRef": {"namespaceId": "public", "groupName": "g", "serviceName": "back", "transportProtocol": "http"},
            "frontEndpointConfigList": [
                {"endpointType": "BACKEND"},
                {"endpointType": "DIRECT", "endpointData": "mcp.example.com", "protocol": "https", "path": "/x"},
                {"endpointType": "REF", "path": "/y",
                    "endpointData": {"namespaceId": "public", "groupName": "g", "serviceName": "front"}},
            ],
        }}));
        let instances = |service: &ServiceRef| vec![(format!("10.0.0.{}", service.service.len()), 80)];
        let (back, front) = resolve_endpoints(&server, instances);
        let first = json!({"address": "10.0.0.4", "port": 80, "protocol": "http", "path": "/sse"});
        assert_eq!(back, std::slice::from_ref(&first));
        let others = [
            json!({"address": "mcp.example.com", "port": 443, "protocol": "https", "path": "/x"}),
            json!({"address": "10.0.0.5", "port": 80, "path": "/y"}),
        ];
        assert_eq!(front, [vec![first], others.to_vec()].concat());
        assert_eq!(
            backend_service_ref(&server).map(|service| service.service),
            Some("front".to_owned())
        );
        let mut local = json_object(json!({"protocol": "stdio"}));
        assert!(is_local_process_server(&local) && backend_service_ref(&local).is_none());
        let service = ServiceRef {
            group: "g".to_owned(),
            ..ServiceRef::default()
        };
        set_service_ref(&mut local, &service);
        assert_eq!(local["remoteServerConfig"]["serviceRef"]["groupName"], "g");
    }
}
