//! Parses the input file of `rnacos mcp put`: Nacos request parameters, the output of `mcp get`, or a `server.json` of
//! the MCP Registry. The server stores any JSON object without validation, so invalid input is rejected here.

use serde_json::{Value, json};

use domain::ai::{JsonObject, array_field, mcp, string_field};
use domain::model::{NamespaceId, address};

pub(super) const SERVER_SPEC_FIELD: &str = "serverSpecification";
const ENDPOINT_SPEC_FIELD: &str = "endpointSpecification";
/// Maps field names in the input file to request parameters, except for [`SERVER_SPEC_FIELD`].
const MCP_PUBLISH_PARAM_FIELDS: [(&str, &str); 5] = [
    ("toolSpec", "toolSpecification"),
    ("toolSpecification", "toolSpecification"),
    ("resourceSpec", "resourceSpecification"),
    ("resourceSpecification", "resourceSpecification"),
    (ENDPOINT_SPEC_FIELD, ENDPOINT_SPEC_FIELD),
];
/// Protocols that Nacos supports.
const PROTOCOLS: [&str; 6] = ["mcp-streamable", "mcp-sse", "stdio", "http", "https", "dubbo"];

/// A validation error in an input file.
#[derive(Debug)]
pub(super) struct InvalidDocument {
    /// A field name or value to search for in the file, to find the position of the error.
    pub(super) location_hint: String,
    pub(super) reason: String,
}

pub(super) fn invalid_document(near: &str, reason: impl Into<String>) -> InvalidDocument {
    InvalidDocument {
        location_hint: near.to_owned(),
        reason: reason.into(),
    }
}

/// Parses the input of `rnacos mcp put` into the parameters of the release request, keyed by name.
pub(super) fn read(mut given: JsonObject, namespace: &NamespaceId) -> Result<JsonObject, InvalidDocument> {
    let mut parts = take_mcp_publish_params(&mut given);
    let mut server = match given.remove(SERVER_SPEC_FIELD) {
        Some(Value::Object(mut server)) => {
            parts.extend(given.remove_entry("createDraft"));
            if let Some(name) = given.keys().find(|name| *name != "mcpName") {
                return Err(unknown_field_error(name));
            }
            for (name, part) in take_mcp_publish_params(&mut server) {
                parts.entry(name).or_insert(part);
            }
            server
        }
        Some(_) => {
            return Err(invalid_document(
                SERVER_SPEC_FIELD,
                format!("{SERVER_SPEC_FIELD} must be a JSON object"),
            ));
        }
        None => parse_server_spec(given, namespace)?,
    };
    let is_of_registry = ["$schema", "remotes", "packages"]
        .iter()
        .any(|name| server.contains_key(*name));
    if server
        .get("remotes")
        .is_some_and(|remotes| !remotes.is_array() && !remotes.is_null())
    {
        return Err(invalid_document(
            "remotes",
            "remotes must be a JSON array; enclose it in [ and ]",
        ));
    }
    if server.contains_key("remote") {
        return Err(invalid_document(
            "remote",
            "unknown field `remote`; did you mean `remotes`?",
        ));
    }
    check_front_endpoints(&server)?;
    if is_of_registry && string_field(&server, "protocol").is_none() {
        if let Some(endpoint) = add_endpoints_from_remotes(&mut server)? {
            parts.entry(ENDPOINT_SPEC_FIELD).or_insert(endpoint);
        }
    } else if let Some(name) = server
        .keys()
        .find(|name| !is_of_registry && is_misspelled_field(name))
    {
        return Err(unknown_field_error(name));
    }
    for protocol in ["protocol", "frontProtocol"]
        .map(|name| string_field(&server, name))
        .into_iter()
        .flatten()
    {
        if !PROTOCOLS.contains(&protocol) && !protocol.eq_ignore_ascii_case("stdio") {
            let reason = format!(
                "unsupported protocol {protocol}; expected one of {}",
                PROTOCOLS.join(", ")
            );
            return Err(invalid_document(protocol, reason));
        }
    }
    parts.insert(SERVER_SPEC_FIELD.to_owned(), server.into());
    Ok(parts)
}

fn take_mcp_publish_params(from: &mut JsonObject) -> JsonObject {
    let parts = MCP_PUBLISH_PARAM_FIELDS.map(|(name, sent)| Some((sent.to_owned(), from.remove(name)?)));
    parts
        .into_iter()
        .flatten()
        .filter(|(_, part)| !part.is_null())
        .collect()
}

fn unknown_field_error(name: &str) -> InvalidDocument {
    let reason = format!(
        "unknown field {name}; expected {SERVER_SPEC_FIELD}, toolSpecification, resourceSpecification or {ENDPOINT_SPEC_FIELD}"
    );
    invalid_document(name, reason)
}

/// Whether a field of the server specification is probably a misspelling of one of [`MCP_PUBLISH_PARAM_FIELDS`].
fn is_misspelled_field(name: &str) -> bool {
    let begins = ["tool", "resource", "endpoint"]
        .iter()
        .any(|part| name.starts_with(part));
    begins && !name.ends_with("DescriptionRef")
}

/// Parses a file that contains only the server specification. Removes the fields that the registry adds to responses.
fn parse_server_spec(mut server: JsonObject, namespace: &NamespaceId) -> Result<JsonObject, InvalidDocument> {
    let has = |name: &str| server.contains_key(name);
    if let Some(name) = ["mcpServers", "servers"]
        .into_iter()
        .find(|name| has(name) && !has("name"))
    {
        let reason = "this file is an MCP client configuration, not a server definition; specify a server.json or a \
            file with serverSpecification";
        return Err(invalid_document(name, reason));
    }
    if !["protocol", "remotes", "packages"].into_iter().any(has) {
        if let Some(name) = ["skills", "supportedInterfaces"]
            .into_iter()
            .find(|name| has(name))
        {
            return Err(invalid_document(
                name,
                "this file is an agent card; use `rnacos agent put`",
            ));
        }
        if has("url") {
            let reason =
                r#"clients ignore a top-level url; use "remotes": [{"type": "streamable-http", "url": …}]"#;
            return Err(invalid_document("url", reason));
        }
    }
    // The `is_latest` flag describes the state of the registry that the file was exported from.
    if let Some(detail) = server.get_mut("versionDetail").and_then(Value::as_object_mut) {
        detail.remove("is_latest");
    }
    if server.contains_key("namespaceId") {
        mcp::relocate_specification(&mut server, None, namespace);
    }
    server.retain(|name, _| name != "id" && !mcp::COMPUTED_FIELDS.contains(&name.as_str()));
    Ok(server)
}

/// Extends a `server.json` with the protocol and address fields that Nacos clients read. Returns the
/// `endpointSpecification` if the server has an address without variables.
fn add_endpoints_from_remotes(server: &mut JsonObject) -> Result<Option<Value>, InvalidDocument> {
    let mut remotes = Vec::new();
    for remote in array_field(server, "remotes") {
        let protocol = match remote["type"].as_str() {
            Some("streamable-http") => "mcp-streamable",
            Some("sse") => "mcp-sse",
            other => {
                let reason = "each entry in remotes must have the type streamable-http or sse";
                return Err(invalid_document(other.unwrap_or("remotes"), reason));
            }
        };
        let url = remote["url"].as_str();
        let url = url.ok_or_else(|| invalid_document("remotes", "each entry in remotes must have a url"))?;
        let known = RemoteEndpoint::from_url(url, remote);
        if known.is_none() && !url.contains('{') {
            return Err(invalid_document(
                url,
                "invalid URL; expected a URL such as https://example.com:8443/mcp",
            ));
        }
        remotes.push((protocol, known));
    }
    // Nacos has one protocol for all addresses of a server.
    let protocol = remotes.first().map_or("stdio", |(protocol, _)| *protocol);
    let remotes = remotes.into_iter().filter(|(other, _)| *other == protocol);
    let remotes: Vec<_> = remotes.filter_map(|(_, remote)| remote).collect();
    server.insert("protocol".to_owned(), protocol.into());
    server.insert("frontProtocol".to_owned(), protocol.into());
    let Some(first) = remotes.first() else {
        return Ok(None);
    };
    let front: Vec<_> = remotes
        .iter()
        .map(|remote| remote.front_endpoint(protocol))
        .collect();
    let config = json!({"exportPath": first.path, "frontEndpointConfigList": front});
    server.insert("remoteServerConfig".to_owned(), config);
    let data = json!({"address": first.host, "port": first.port, "transportProtocol": first.scheme});
    Ok(Some(json!({"type": "DIRECT", "data": data})))
}

/// Rejects a server whose `remotes` contain an address that is missing from its `remoteServerConfig`. The output of
/// `mcp get` has both fields, and Nacos clients read only the latter.
fn check_front_endpoints(server: &JsonObject) -> Result<(), InvalidDocument> {
    let addresses = |server: &JsonObject| -> Option<Vec<(String, Value)>> {
        let fronts = server.get("remoteServerConfig")?["frontEndpointConfigList"].as_array()?;
        let address = |front: &Value| {
            let host_port = front["endpointData"].as_str().filter(|data| data.contains(':'))?;
            Some((host_port.to_owned(), front["path"].clone()))
        };
        fronts.iter().map(address).collect()
    };
    let given =
        addresses(server).filter(|given| !given.is_empty() && string_field(server, "protocol").is_some());
    let mut derived = server.clone();
    let Some(given) = given.filter(|_| matches!(add_endpoints_from_remotes(&mut derived), Ok(Some(_))))
    else {
        return Ok(());
    };
    let reason = "the addresses in remotes differ from those in remoteServerConfig, which Nacos clients receive; \
        remove the field `protocol` so that remotes takes precedence";
    if addresses(&derived).is_some_and(|all| all.iter().any(|one| !given.contains(one))) {
        Err(invalid_document("remotes", reason))
    } else {
        Ok(())
    }
}

/// A remote endpoint in a `server.json`.
struct RemoteEndpoint {
    scheme: String,
    host: String,
    port: u16,
    /// URL path, including the query string.
    path: String,
    headers: Value,
}

impl RemoteEndpoint {
    /// Parses a URL. Returns `None` if it is malformed or contains variables, which only MCP Registry clients can
    /// substitute.
    fn from_url(url: &str, remote: &Value) -> Option<RemoteEndpoint> {
        let uri: http::Uri = url.parse().ok().filter(|_| !url.contains('{'))?;
        let scheme = uri.scheme_str()?;
        // The URI parser treats an out-of-range port as absent.
        if uri.port().is_none() && !uri.authority()?.as_str().ends_with(uri.host()?) {
            return None;
        }
        Some(RemoteEndpoint {
            scheme: scheme.to_owned(),
            host: address::strip_brackets(uri.host()?).to_owned(),
            port: uri.port_u16().unwrap_or(if scheme == "http" { 80 } else { 443 }),
            path: uri.path_and_query()?.to_string(),
            headers: remote["headers"].clone(),
        })
    }

    fn front_endpoint(&self, protocol: &str) -> Value {
        json!({
            "type": protocol,
            "endpointType": "DIRECT",
            "endpointData": address::join_host_port(&self.host, self.port),
            "protocol": self.scheme,
            "path": self.path,
            "headers": self.headers,
        })
    }
}
