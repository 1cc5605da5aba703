//! Registry protocols for clients that are not Nacos-aware: the MCP Registry (`/v0.1/servers`) and the Agent Skills
//! index (`/registry/NAMESPACE/.well-known/agent-skills/index.json`).
//!
//! Clients see the resources that their credentials permit. With `RNACOS_AI_PUBLIC=true`, anonymous clients also see
//! resources with the scope `PUBLIC`.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::header::{ACCESS_CONTROL_ALLOW_ORIGIN, CONTENT_TYPE, HeaderValue, VARY};
use serde_json::{Value, json};

use super::request::{non_blank_param, requested_namespace};
use crate::handler_output::HandlerOutput;
use crate::reply::{self, JSON, Reply};
use crate::routes::{Call, Route, route_table};
use domain::access::VisibilityFilter;
use domain::ai::prompts_and_skills::{Kind, Resource, StoredVersion};
use domain::ai::{JsonObject, array_field, skill, string_field};
use domain::config::Pattern;
use domain::model::{NamespaceId, address, parse_rfc3339_ms};
use engine::error::{Error, Result};
use rnacos_service::Services;
use rnacos_service::ai::skills::resource_key;
use rnacos_service::ai::{self, McpClientKind};
use rnacos_service::base::caller::Caller;
use rnacos_service::clients::expensive_reads::{LIST_RESERVATION_BYTES, SKILL_RESERVATION_BYTES};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v0/servers"                                                   Classic Shown Log Plain list_servers;
    Get "/v0/servers/{key}/versions"                                    Classic Shown Log Plain list_versions;
    Get "/v0/servers/{key}/versions/{key}"                              Classic Shown Log Plain get_version;
    Get "/v0.1/servers"                                                 Classic Shown Log Plain list_servers;
    Get "/v0.1/servers/{key}/versions"                                  Classic Shown Log Plain list_versions;
    Get "/v0.1/servers/{key}/versions/{key}"                            Classic Shown Log Plain get_version;
    Get "/registry/{key}/.well-known/agent-skills/index.json"           Classic Shown Log Plain get_skill_index;
    Get "/registry/{key}/.well-known/agent-skills/{key}"                Classic Shown Log Plain skill_archive;
    Get "/registry/{key}/.well-known/agent-skills/{key}/SKILL.md"       Classic Shown Log Plain skill_markdown;
    Get "/registry/{key}/api/search"                                    Classic Shown Log Plain search_skills;
};

/// Maximum and default number of MCP servers on a page.
const PAGE_SIZE_MAX: usize = 100;
const DEFAULT_PAGE_SIZE: usize = 30;

/// The schema URL by which clients recognize the Agent Skills index format.
const SKILLS_SCHEMA: &str = "https://schemas.agentskills.io/discovery/0.2.0/schema.json";

/// The origin of the desktop application VS Code, which reads the MCP Registry. No web page can have it.
const VS_CODE_ORIGIN: &str = "vscode-file://vscode-app";

/// A view of the registry, restricted to the resources that a client may see.
struct AiRegistryView {
    services: Arc<Services>,
    caller: Caller,
    /// The value of `Access-Control-Allow-Origin`; `None` if the page that has sent the request may not read the response.
    allowed_origin: Option<HeaderValue>,
}

impl AiRegistryView {
    fn from_request(call: &Call<'_>) -> AiRegistryView {
        let caller = call.caller_with_denial_log();
        AiRegistryView {
            services: Arc::clone(call.services),
            allowed_origin: allowed_origin(call, &caller),
            caller,
        }
    }

    fn with_cors_headers(&self, mut reply: Reply) -> Reply {
        let headers = reply.headers_mut();
        headers.append(VARY, HeaderValue::from_static("Origin"));
        if let Some(origin) = &self.allowed_origin {
            headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
        }
        reply
    }

    /// A version of a server in the format of the MCP Registry.
    fn server_json(&self, namespace: &NamespaceId, name: &str, version: Option<&str>) -> Result<Value> {
        let servers = &self.services.ai.mcp;
        let found = servers
            .server_json(namespace, name, version, McpClientKind::Registry, &self.caller)?
            .render()?;
        let found: JsonObject =
            serde_json::from_str(&found).map_err(|error| Error::Internal(error.to_string()))?;
        Ok(registry_json(&found))
    }
}

/// If logins are required, any page may read: without credentials, it sees only public entries. Otherwise it would see
/// all entries, so its origin must be trusted.
fn allowed_origin(call: &Call<'_>, caller: &Caller) -> Option<HeaderValue> {
    if call.services.access.requires_auth(caller.area) {
        return Some(HeaderValue::from_static("*"));
    }
    let origin = call.request.header("origin")?;
    let trusted = &call.services.node.trusted.origins;
    let is_trusted = origin == VS_CODE_ORIGIN || trusted.iter().any(|trusted| trusted == origin);
    HeaderValue::from_str(origin).ok().filter(|_| is_trusted)
}

/// Runs an expensive read on a blocking thread. `bytes` is the maximum memory that it needs.
fn reply_on_blocking_thread(
    call: &Call<'_>,
    bytes: usize,
    read: impl FnOnce(&AiRegistryView) -> Result<Reply> + Send + 'static,
) -> Result<HandlerOutput> {
    let reader = AiRegistryView::from_request(call);
    let response = HandlerOutput::blocking(call.services, move |_| {
        Ok(reader.with_cors_headers(read(&reader)?))
    });
    call.run_with_read_permit(bytes, response)
}

/// The page size that the client requests.
fn parse_page_limit(call: &Call<'_>) -> Result<usize> {
    let Some(text) = non_blank_param(&call.params, "limit") else {
        return Ok(DEFAULT_PAGE_SIZE);
    };
    let limit = text.trim().parse().ok();
    let limit = limit.filter(|limit| (1..=PAGE_SIZE_MAX).contains(limit));
    limit.ok_or_else(|| Error::Invalid(format!("limit must be a number from 1 to {PAGE_SIZE_MAX}")))
}

/// The pagination cursor. It includes the search term, because VS Code sends the term only for the first page. The
/// cursor contains no URL-reserved characters, because VS Code does not escape them.
#[derive(Default)]
struct Cursor {
    /// Substring that names must contain.
    search: String,
    /// Last name on the previous page; empty for the first page.
    last: String,
}

impl Cursor {
    fn from_request(call: &Call<'_>) -> Result<Cursor> {
        let search = non_blank_param(&call.params, "search").map(str::to_owned);
        let Some(text) = non_blank_param(&call.params, "cursor") else {
            let search = search.unwrap_or_default();
            return Ok(Cursor {
                search,
                ..Cursor::default()
            });
        };
        let bytes = URL_SAFE_NO_PAD.decode(text).ok();
        let read: Option<(String, String)> = bytes.and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let (before, last) = read.ok_or_else(|| {
            Error::Invalid("invalid cursor: use a cursor returned by this server".to_owned())
        })?;
        Ok(Cursor {
            search: search.unwrap_or(before),
            last,
        })
    }

    fn next(&self, last: &str) -> String {
        URL_SAFE_NO_PAD.encode(json!([self.search, last]).to_string())
    }
}

/// Query filters for the MCP server list.
struct ServerListFilter {
    /// Substring that names must contain, in lower case.
    search: String,
    /// The MCP server version to list; `None` for the latest version.
    version: Option<String>,
    /// Only versions released since this Unix time in milliseconds.
    since_ms: Option<i64>,
}

impl ServerListFilter {
    fn from_request(call: &Call<'_>, cursor: &Cursor) -> Result<ServerListFilter> {
        // The `+` of a UTC offset becomes a space if the client does not escape it.
        let since = non_blank_param(&call.params, "updated_since").map(|text| {
            parse_rfc3339_ms(&text.trim().replace(' ', "+")).ok_or_else(|| {
                Error::Invalid("updated_since must be a timestamp such as 2026-01-31T12:00:00Z".to_owned())
            })
        });
        let version = non_blank_param(&call.params, "version").filter(|version| *version != "latest");
        Ok(ServerListFilter {
            search: cursor.search.to_lowercase(),
            version: version.map(str::to_owned),
            since_ms: since.transpose()?,
        })
    }

    /// Whether an MCP server passes the filters.
    fn matches_server(&self, server: &JsonObject) -> bool {
        let detail = match &self.version {
            Some(version) => array_field(server, "versionDetails")
                .iter()
                .find(|it| it["version"] == **version),
            None => server.get("versionDetail"),
        };
        let released_ms = detail.and_then(|detail| parse_rfc3339_ms(detail["release_date"].as_str()?));
        // Release times have a resolution of one second.
        let is_recent = |since_ms: i64| released_ms.is_none_or(|ms| ms > since_ms - 1_000);
        let name = string_field(server, "name").unwrap_or_default().to_lowercase();
        name.contains(&self.search) && detail.is_some() && self.since_ms.is_none_or(is_recent)
    }
}

/// Lists one version of each MCP server, sorted by name.
fn list_servers(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = requested_namespace(&call)?;
    let cursor = Cursor::from_request(&call)?;
    let limit = parse_page_limit(&call)?;
    let wanted = ServerListFilter::from_request(&call, &cursor)?;
    let pattern = Pattern::contains("");
    reply_on_blocking_thread(&call, LIST_RESERVATION_BYTES, move |reader| {
        let whole = domain::model::PageRequest {
            number: 1,
            size: usize::MAX,
        };
        let all = reader
            .services
            .ai
            .mcp
            .list(&namespace, &pattern, &VisibilityFilter::allow_all(), whole);
        let mut rest = all.items.iter().filter(|server| {
            let name = string_field(server, "name").unwrap_or_default();
            name > cursor.last.as_str()
                && wanted.matches_server(server)
                && reader
                    .services
                    .ai
                    .mcp
                    .is_listed_in_mcp_registry(&namespace, server, &reader.caller)
        });
        let mut shown = Vec::new();
        let mut last = None;
        for server in rest.by_ref().take(limit) {
            let name = string_field(server, "name").unwrap_or_default();
            // Skip a server that was deleted concurrently or is unreadable after an edit, so that the others are still
            // listed.
            shown.extend(
                reader
                    .server_json(&namespace, name, wanted.version.as_deref())
                    .ok(),
            );
            last = Some(name);
        }
        let next = last.filter(|_| rest.next().is_some());
        let mut metadata = json!({"count": shown.len()});
        if let Some(next) = next {
            metadata["nextCursor"] = cursor.next(next).into();
        }
        Ok(reply::json(
            JSON,
            &json!({"servers": shown, "metadata": metadata}),
        ))
    })
}

fn list_versions(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = requested_namespace(&call)?;
    let name = call.request.segment_from_end(1)?;
    reply_on_blocking_thread(&call, LIST_RESERVATION_BYTES, move |reader| {
        let servers = &reader.services.ai.mcp;
        let versions = servers.online_versions(&namespace, &name, McpClientKind::Registry, &reader.caller)?;
        let versions = versions
            .iter()
            .map(|version| reader.server_json(&namespace, &name, Some(version)));
        // Skip unreadable versions, so that the others are still listed.
        let (read, failed): (Vec<_>, Vec<_>) = versions.partition(Result::is_ok);
        let versions = if read.is_empty() { failed } else { read };
        let versions = versions.into_iter().collect::<Result<Vec<_>>>()?;
        let response = json!({"servers": versions, "metadata": {"count": versions.len()}});
        Ok(reply::json(JSON, &response))
    })
}

fn get_version(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = requested_namespace(&call)?;
    let name = call.request.segment_from_end(2)?;
    let version = call.request.segment_from_end(0)?;
    let version = (version != "latest").then_some(version.as_str());
    let reader = AiRegistryView::from_request(&call);
    let server = reader.server_json(&namespace, &name, version)?;
    Ok(HandlerOutput::Ready(
        reader.with_cors_headers(reply::json(JSON, &server)),
    ))
}

/// Renders an MCP server in the JSON format of the MCP Registry.
fn registry_json(server: &JsonObject) -> Value {
    let mut shown = JsonObject::new();
    for name in [
        "$schema",
        "_meta",
        "name",
        "title",
        "description",
        "version",
        "repository",
        "websiteUrl",
        "icons",
        "packages",
    ] {
        if let Some(value) = server.get(name).filter(|value| !value.is_null()) {
            shown.insert(name.to_owned(), value.clone());
        }
    }
    // VS Code shows an empty page if the first server on it has no description.
    if string_field(&shown, "description").is_none() {
        let name = shown.get("name").cloned().unwrap_or_default();
        shown.insert("description".to_owned(), name);
    }
    let remotes = remote_endpoints(server);
    if !remotes.is_empty() {
        shown.insert("remotes".to_owned(), remotes.into());
    }
    let detail = server.get("versionDetail").and_then(Value::as_object);
    let field = |name: &str| detail.and_then(|detail| detail.get(name)).cloned();
    json!({
        "server": shown,
        "_meta": {"io.modelcontextprotocol.registry/official": {
            "status": string_field(server, "status").unwrap_or("active"),
            "publishedAt": field("release_date"),
            "updatedAt": field("release_date"),
            "isLatest": field("is_latest").unwrap_or_default(),
        }},
    })
}

/// Addresses at which clients reach the MCP server: those in its `server.json`, those of a gateway, or else its own
/// endpoints.
fn remote_endpoints(server: &JsonObject) -> Vec<Value> {
    if let named @ [_, ..] = array_field(server, "remotes") {
        return named.to_vec();
    }
    let front = array_field(server, "frontendEndpoints");
    let protocol = string_field(server, "frontProtocol").or_else(|| string_field(server, "protocol"));
    let kind = match protocol {
        Some("mcp-sse") => "sse",
        Some("mcp-streamable") => "streamable-http",
        // Other protocols are not MCP transports.
        _ => return Vec::new(),
    };
    let endpoints = if front.is_empty() {
        array_field(server, "backendEndpoints")
    } else {
        front
    };
    let remote = |endpoint: &JsonObject| {
        let scheme = string_field(endpoint, "protocol")
            .filter(|scheme| *scheme == "https")
            .unwrap_or("http");
        let address = address::join_host_port(string_field(endpoint, "address")?, endpoint.get("port")?);
        let path = string_field(endpoint, "path").unwrap_or_default();
        let slash = if path.is_empty() || path.starts_with('/') {
            ""
        } else {
            "/"
        };
        let mut remote = json!({"type": kind, "url": format!("{scheme}://{address}{slash}{path}")});
        if let Some(headers) = endpoint.get("headers") {
            remote["headers"] = headers.clone();
        }
        Some(remote)
    };
    endpoints
        .iter()
        .filter_map(Value::as_object)
        .filter_map(remote)
        .collect()
}

impl AiRegistryView {
    /// The skills that the client can install.
    fn installable_skills(
        &self,
        namespace: &NamespaceId,
    ) -> impl Iterator<Item = (Box<str>, Arc<Resource>, StoredVersion)> {
        let all = self
            .services
            .ai
            .resources
            .list(Kind::Skill, namespace)
            .into_iter();
        all.filter_map(move |(name, resource)| {
            let latest = resource.select_version(Kind::Skill, None, None)?.clone();
            let is_seen =
                self.services
                    .ai
                    .store
                    .is_visible(&self.caller, namespace, &name, resource.is_public);
            is_seen.then_some((name, resource, latest))
        })
    }
}

/// The index of the skills that clients can install.
fn get_skill_index(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = ai::parse_namespace(Some(&call.request.segment_from_end(3)?))?;
    reply_on_blocking_thread(&call, SKILL_RESERVATION_BYTES, move |reader| {
        let mut shown = Vec::new();
        for (name, resource, latest) in reader.installable_skills(&namespace) {
            let key = resource_key(Kind::Skill, &namespace, &name);
            let digest = match key.and_then(|key| reader.services.ai.resources.skill_digest(&key, &latest)) {
                Ok(digest) => digest,
                Err(error) => {
                    tracing::warn!(%error, "skill {name} is missing from the skill index: publish a new version of it");
                    continue;
                }
            };
            let description: String = resource.description.chars().take(1_024).collect();
            shown.push(json!({
                "name": name,
                "type": "archive",
                "description": description,
                "url": format!("{name}.zip"),
                "digest": format!("sha256:{digest}"),
            }));
        }
        Ok(reply::json(
            JSON,
            &json!({"$schema": SKILLS_SCHEMA, "skills": shown}),
        ))
    })
}

/// Skills that have every word of `q` in their name, description or tags. With `SKILLS_API_URL` set to
/// `http://HOST/registry/NAMESPACE`, `npx skills find` calls this route and installs from the `source` in the response.
fn search_skills(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = ai::parse_namespace(Some(&call.request.segment_from_end(2)?))?;
    let words = non_blank_param(&call.params, "q")
        .unwrap_or_default()
        .to_lowercase();
    let limit = parse_page_limit(&call)?;
    let header = |name| call.request.header(name).map(str::to_owned);
    let scheme = header("x-forwarded-proto").filter(|scheme| scheme == "https");
    // Keep the request's path prefix in the URL, because a proxy may forward only paths that start with `/nacos`.
    let path = call.request.uri.path();
    let prefix = path.strip_suffix(call.request.local_path()).unwrap_or_default();
    let source = format!(
        "{}://{}{prefix}/registry/{}",
        scheme.as_deref().unwrap_or("http"),
        header("host").unwrap_or_default(),
        namespace.as_public_str()
    );
    reply_on_blocking_thread(&call, LIST_RESERVATION_BYTES, move |reader| {
        let has_words = |(name, resource, _): &(Box<str>, Arc<Resource>, StoredVersion)| {
            let text = format!("{name} {} {}", resource.description, resource.tags.join(" "));
            let text = text.to_lowercase();
            words.split_whitespace().all(|word| text.contains(word))
        };
        let found = reader
            .installable_skills(&namespace)
            .filter(has_words)
            .take(limit);
        let found = found.map(|(name, resource, _)| {
            json!({
                "id": name,
                "name": name,
                "description": resource.description,
                "installs": 0,
                "source": source,
            })
        });
        let found: Vec<Value> = found.collect();
        let response = json!({"count": found.len(), "skills": found});
        Ok(reply::json(JSON, &response))
    })
}

/// The files of the latest version of a skill.
fn latest_skill_files(reader: &AiRegistryView, namespace: &NamespaceId, name: &str) -> Result<skill::Files> {
    let missing = || Error::NotFound(format!("skill {name} not found"));
    let key = resource_key(Kind::Skill, namespace, name).map_err(|_| missing())?;
    let resources = &reader.services.ai.resources;
    let latest = resources
        .resolve_version(&key, None, None, &reader.caller)
        .map_err(|_| missing())?;
    Ok(resources.skill_files(&key, &latest.version)?.files)
}

/// Serves a skill as `NAME.zip`, with `SKILL.md` at its root.
fn skill_archive(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = ai::parse_namespace(Some(&call.request.segment_from_end(3)?))?;
    let file = call.request.segment_from_end(0)?;
    let name = file.strip_suffix(".zip").map(str::to_owned);
    let name = name.ok_or_else(|| Error::NotFound(format!("file {file} not found")))?;
    reply_on_blocking_thread(&call, SKILL_RESERVATION_BYTES, move |reader| {
        let packed = skill::pack_files(&latest_skill_files(reader, &namespace, &name)?, "");
        let packed = packed.map_err(|error| Error::Internal(error.to_string()))?;
        let mut reply = reply::json(JSON, &());
        *reply.body_mut() = reply::text(packed).into_body();
        let zip = HeaderValue::from_static("application/zip");
        reply.headers_mut().insert(CONTENT_TYPE, zip);
        Ok(reply)
    })
}

fn skill_markdown(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = ai::parse_namespace(Some(&call.request.segment_from_end(4)?))?;
    let name = call.request.segment_from_end(1)?;
    reply_on_blocking_thread(&call, SKILL_RESERVATION_BYTES, move |reader| {
        let main = latest_skill_files(reader, &namespace, &name)?
            .remove(skill::SKILL_MD_FILE_NAME)
            .unwrap_or_default();
        let mut reply = reply::text(main.content);
        let markdown = HeaderValue::from_static("text/markdown;charset=UTF-8");
        reply.headers_mut().insert(CONTENT_TYPE, markdown);
        Ok(reply)
    })
}
