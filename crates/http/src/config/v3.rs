//! `/v3/admin/cs/config`, `/v3/console/cs/config`, `/v3/client/cs/config`: configs without their history.

use std::borrow::Cow;
use std::io::Write as _;
use std::sync::Arc;

use http::StatusCode;
use serde::Serialize;
use serde_json::{Value, json};

use super::attributes::AttributesJson;
use super::{publishing, reading};
use crate::dialect::Dialect;
use crate::form::Params;
use crate::handler_output::HandlerOutput;
use crate::pagination::{PageJson, parse_page_v3};
use crate::reply::Reply;
use crate::reply::{self, TEXT_PLAIN_UTF8, empty_to_null, with_result_code};
use crate::request_names;
use crate::routes::{Call, Route, route_table};
use domain::access::Kind;
use domain::config::{Entry, EntryWithAuthor, GrayRule, GrayVersion, Pattern, Query, RuleKind};
use domain::model::{ConfigType, NamespaceId, SecretPins};
use engine::error::{Error, Result};
use engine::shared_json::SharedJson;
use rnacos_service::api_code;
use rnacos_service::config::{ChosenVersion, RawConfigName, ServedVersion};
use rnacos_service::release::gray_base::GrayBase;
use rnacos_service::search_pattern::SearchPattern;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get  "/v3/client/cs/config"               Client  ConfigRead  Log     V3 get_for_client [ServesConfigs];
    Get  "/v3/admin/cs/config"                Admin   ConfigRead  Log     V3 get;
    Post "/v3/admin/cs/config"                Admin   ConfigWrite Nothing V3 publish;
    Get  "/v3/admin/cs/config/beta"           Admin   ConfigRead  Log     V3 get_beta;
    Get  "/v3/admin/cs/config/list"           Admin   ConfigList  Log     V3 list;
    Get  "/v3/admin/cs/config/names"          Admin   ConfigList  Log     V3 list_names;
    Get  "/v3/console/cs/config"              Console ConfigRead  Log     V3 get;
    Post "/v3/console/cs/config"              Console ConfigWrite Nothing V3 publish;
    Get  "/v3/console/cs/config/beta"         Console ConfigRead  Log     V3 get_beta;
    Get  "/v3/console/cs/config/list"         Console ConfigList  Log     V3 list;
    Get  "/v3/console/cs/config/searchDetail" Console ConfigList  Log     V3 list;
};

/// Maximum length of the change message of a publish request, in characters.
const MESSAGE_CHARS_MAX: usize = 512;

/// A config in lists (`ConfigBasicInfo`).
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct ConfigBasicInfoJson<'a> {
    id: String,
    namespace_id: &'a str,
    group_name: &'a str,
    data_id: &'a str,
    md5: &'a str,
    r#type: &'a str,
    app_name: &'a str,
    desc: Option<&'a str>,
    config_tags: Option<String>,
    create_time: i64,
    modify_time: i64,
}

impl<'a> From<&'a Entry> for ConfigBasicInfoJson<'a> {
    fn from(entry: &'a Entry) -> ConfigBasicInfoJson<'a> {
        let attributes = AttributesJson::from(&*entry.attributes);
        ConfigBasicInfoJson {
            id: entry.id.0.to_string(),
            namespace_id: entry.key.public_namespace(),
            group_name: entry.key.group(),
            data_id: entry.key.data_id(),
            md5: entry.md5_hex.as_str(),
            r#type: attributes.r#type,
            app_name: attributes.app_name,
            desc: attributes.desc,
            config_tags: Some(attributes.config_tags).filter(|tags| !tags.is_empty()),
            create_time: entry.created_ms,
            modify_time: entry.modified_ms,
        }
    }
}

/// A config with its content (`ConfigDetailInfo`).
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ConfigDetailJson<'a> {
    #[serde(flatten)]
    basic: ConfigBasicInfoJson<'a>,
    content: Cow<'a, str>,
    create_user: Option<&'a str>,
    create_ip: Option<&'a str>,
    schema: Option<&'a str>,
    encrypted_data_key: &'a str,
    #[serde(flatten)]
    extra: ExtraAttributesJson<'a>,
}

impl<'a> From<&'a EntryWithAuthor> for ConfigDetailJson<'a> {
    fn from(detail: &'a EntryWithAuthor) -> ConfigDetailJson<'a> {
        let entry: &Entry = &detail.entry;
        let attributes = AttributesJson::from(&*entry.attributes);
        ConfigDetailJson {
            basic: ConfigBasicInfoJson::from(entry),
            content: entry.text(),
            create_user: empty_to_null(&detail.user),
            create_ip: empty_to_null(&detail.ip),
            schema: attributes.schema,
            encrypted_data_key: attributes.encrypted_data_key,
            extra: ExtraAttributesJson::from(&attributes),
        }
    }
}

/// Attributes that Nacos does not return. They are included if they have a value, so that consoles can send them back
/// with the next publish.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct ExtraAttributesJson<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    r#use: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    effect: Option<&'a str>,
    #[serde(skip_serializing_if = "SecretPins::is_empty")]
    secret_versions: &'a SecretPins,
}

impl<'a> From<&AttributesJson<'a>> for ExtraAttributesJson<'a> {
    fn from(attributes: &AttributesJson<'a>) -> ExtraAttributesJson<'a> {
        ExtraAttributesJson {
            r#use: attributes.r#use,
            effect: attributes.effect,
            secret_versions: attributes.secret_versions,
        }
    }
}

/// GET: a config. If it does not exist, consoles get an empty response instead of an error.
fn get(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let console = call.is_for_console();
    call.reply_blocking(
        move |services| match super::reading::read_config_details(services, &key)? {
            Some(found) => Ok(json!(ConfigDetailJson::from(&found))),
            None if console => Ok(Value::Null),
            None => Err(Error::NotFound(
                "Config not exist, please publish Config first.".to_owned(),
            )),
        },
    )
}

/// POST: publishes a config.
pub(super) fn publish(call: Call<'_>) -> Result<HandlerOutput> {
    call.config_key()?;
    if call
        .params
        .get("content")
        .is_none_or(|text| text.trim().is_empty())
    {
        return Err(Error::Missing {
            name: "content",
            kind: "",
        });
    }
    let message = call
        .params
        .first_present(&["message", "publishMessage", "changeMessage"]);
    if message.is_some_and(|message| message.chars().count() > MESSAGE_CHARS_MAX) {
        return Err(Error::Invalid(format!(
            "too long changeMessage, over {MESSAGE_CHARS_MAX}"
        )));
    }
    publishing::publish(call)
}

/// GET `/beta`: the beta version. Consoles also get the type of the stable version.
fn get_beta(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let console = call.is_for_console();
    call.reply_blocking(move |services| {
        let Some(gray) = services.configs.beta_version(&key) else {
            return if console {
                Ok(Value::Null)
            } else {
                Err(Error::NotFound("Config is not in beta.".to_owned()))
            };
        };
        let stable = if console {
            services.configs.detail(&key)?
        } else {
            None
        };
        let kind = stable.map(|stable| stable.entry.attributes.kind);
        Ok(json!(GrayVersionJson::new(&gray, kind)))
    })
}

/// `grayRule`, a JSON string inside the JSON response.
#[derive(Debug, Serialize)]
struct RuleJson<'a> {
    r#type: &'a str,
    version: &'a str,
    expr: &'a str,
    priority: i32,
}

/// The rule of a gray version, as a JSON string.
pub(super) fn gray_rule_json(rule: &GrayRule) -> String {
    let rule = RuleJson {
        r#type: rule.kind.as_str(),
        version: &rule.version,
        expr: &rule.expression,
        priority: rule.priority,
    };
    serde_json::to_string(&rule).unwrap_or_default()
}

/// A gray version. The author is omitted, as in Nacos.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct GrayVersionJson<'a> {
    id: String,
    namespace_id: &'a str,
    group_name: &'a str,
    data_id: &'a str,
    md5: &'a str,
    r#type: Option<&'a str>,
    app_name: &'a str,
    create_time: i64,
    modify_time: i64,
    content: Cow<'a, str>,
    desc: Option<&'a str>,
    encrypted_data_key: Option<&'a str>,
    create_user: Option<&'a str>,
    create_ip: Option<&'a str>,
    config_tags: Option<String>,
    schema: Option<&'a str>,
    gray_name: &'a str,
    /// The rule that selects the clients, as a JSON string.
    gray_rule: String,
    #[serde(flatten)]
    extra: ExtraAttributesJson<'a>,
    /// Only with `withBase=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) base: Option<GrayBase>,
}

impl<'a> GrayVersionJson<'a> {
    pub(super) fn new(gray: &'a GrayVersion, kind: Option<ConfigType>) -> GrayVersionJson<'a> {
        let attributes = AttributesJson::from(&*gray.attributes);
        GrayVersionJson {
            id: gray.id.0.to_string(),
            namespace_id: gray.key.public_namespace(),
            group_name: gray.key.group(),
            data_id: gray.key.data_id(),
            md5: gray.md5_hex.as_str(),
            r#type: kind.map(ConfigType::as_str),
            app_name: attributes.app_name,
            create_time: 0,
            modify_time: gray.modified_ms,
            content: String::from_utf8_lossy(&gray.content),
            desc: attributes.desc,
            encrypted_data_key: empty_to_null(attributes.encrypted_data_key),
            create_user: None,
            create_ip: None,
            config_tags: empty_to_null(&attributes.config_tags).map(str::to_owned),
            schema: attributes.schema,
            gray_name: &gray.name,
            gray_rule: gray_rule_json(&gray.rule),
            extra: ExtraAttributesJson::from(&attributes),
            base: None,
        }
    }
}

/// GET `/list`: configs by name, where `*` is a wildcard, and by content.
fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let query = parse_search_query(&call.params)?;
    let page = parse_page_v3(&call.params)?;
    let visible = call.visibility_filter(Kind::Config, Some(&query.namespace))?;
    call.reply_with_list(move |services, list| {
        let found = services.configs.search(&query, page, &visible);
        list.reply(PageJson::with_lazy_items(&found, |entry| {
            ConfigBasicInfoJson::from(&**entry)
        }))
    })
}

/// GET `/names`: group, Data ID, type and MD5 of each config that `/list` would return, as one array per line. With
/// `attributes=true`, also all attributes. With `ignoreCase=true`, group and Data ID are matched case-insensitively.
/// Intended for tools that list or compare all configs.
fn list_names(call: Call<'_>) -> Result<HandlerOutput> {
    let mut query = parse_search_query(&call.params)?;
    let name = request_names::raw_config_name(&call.params);
    let mut group = SearchPattern::default();
    let mut data_id = SearchPattern::default();
    if call.params.flag("ignoreCase")?.unwrap_or(false) {
        group = SearchPattern::exact(name.group.unwrap_or_default())?;
        data_id = SearchPattern::exact(name.data_id.unwrap_or_default())?;
        query.group = Pattern::Any;
        query.data_id = Pattern::Any;
    }
    let with_attributes = call.params.get("attributes") == Some("true");
    let visible = call.visibility_filter(Kind::Config, Some(&query.namespace))?;
    let services = Arc::clone(call.services);
    call.reply_export(move || {
        reply::json_lines(move |writer| {
            services.configs.for_each_config(&query, &visible, |entry| {
                let key = &entry.key;
                if !group.matches(key.group()) || !data_id.matches(key.data_id()) {
                    return Ok(());
                }
                let row = [
                    key.group(),
                    key.data_id(),
                    entry.attributes.kind.as_str(),
                    entry.md5_hex.as_str(),
                ];
                if with_attributes {
                    let [group, data_id, kind, md5] = row;
                    let attributes = AttributesJson::from(&*entry.attributes);
                    serde_json::to_writer(&mut *writer, &(group, data_id, kind, md5, attributes))?;
                } else {
                    serde_json::to_writer(&mut *writer, &row)?;
                }
                writer.write_all(b"\n")
            })
        })
    })
}

fn parse_search_query(params: &Params<'_>) -> Result<Query> {
    let pattern = match params.get("search").unwrap_or("blur") {
        "accurate" => Pattern::accurate,
        "blur" => Pattern::blur,
        other => return Err(Error::Invalid(format!("invalid search : {other}"))),
    };
    let name = request_names::raw_config_name(params);
    // Wildcards are allowed in group and Data ID, but the namespace must be a valid ID.
    RawConfigName {
        namespace: name.namespace,
        ..RawConfigName::default()
    }
    .check_characters()?;
    let text = |name: &str| params.get(name).unwrap_or_default();
    Ok(Query {
        namespace: NamespaceId::from(name.namespace),
        data_id: pattern(name.data_id.unwrap_or_default()),
        group: pattern(name.group.unwrap_or_default()),
        app_name: pattern(text("appName")),
        tags: params
            .list_elements("configTags")
            .iter()
            .map(|tag| pattern(tag))
            .collect(),
        kinds: params.list_elements("type"),
        content: Pattern::blur(text("configDetail")),
    })
}

/// GET `/v3/client/cs/config`: the version of a config that the client sees.
fn get_for_client(call: Call<'_>) -> Result<HandlerOutput> {
    let key = match call.config_key() {
        Ok(key) => key,
        // As in Nacos, this is the only route that reports a missing parameter as plain text.
        Err(error @ Error::Missing { .. }) => {
            let text = format!("caused: {};", api_code::to_v3_error(&error).data);
            return Ok(HandlerOutput::Ready(reply::reply(
                StatusCode::BAD_REQUEST,
                Some(TEXT_PLAIN_UTF8),
                text,
            )));
        }
        Err(error) => return Err(error),
    };
    reading::read(&call, key, reading::ConfigRenderer::InJson(render_for_client))
}

fn render_for_client(reading: Option<ServedVersion>, json: Option<SharedJson>) -> Result<Reply> {
    let Some(reading) = reading else {
        // Use status 200, as Nacos does, so that no proxy replaces the response with its own error page.
        return Ok(with_result_code(
            StatusCode::OK,
            20_004,
            "resource not found",
            Value::Null,
        ));
    };
    let fields = ConfigQueryJson::from(&reading);
    match json {
        Some(json) => Dialect::V3.reply_with_field(fields, "content", &json),
        None => Ok(Dialect::V3.reply(ConfigQueryJson {
            content: Some(String::from_utf8_lossy(reading.content())),
            ..fields
        })),
    }
}

/// `ConfigQueryResponse`, which SDKs also get over gRPC.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ConfigQueryJson<'a> {
    result_code: u16,
    error_code: u16,
    message: Option<()>,
    request_id: Option<()>,
    /// The content of the config. Omitted if it is large, because large content is added pre-encoded.
    #[serde(skip_serializing_if = "Option::is_none")]
    content: Option<Cow<'a, str>>,
    encrypted_data_key: &'a str,
    content_type: &'a str,
    md5: &'a str,
    last_modified: i64,
    tag: Option<&'a str>,
    beta: bool,
    success: bool,
}

impl<'a> From<&'a ServedVersion> for ConfigQueryJson<'a> {
    fn from(reading: &'a ServedVersion) -> ConfigQueryJson<'a> {
        let read = |key, kind: ConfigType, md5, modified_ms| ConfigQueryJson {
            result_code: 200,
            error_code: 0,
            message: None,
            request_id: None,
            content: None,
            encrypted_data_key: key,
            content_type: kind.as_str(),
            md5,
            last_modified: modified_ms,
            tag: None,
            beta: false,
            success: true,
        };
        let from_gray = |gray: &'a GrayVersion| {
            let key = &*gray.attributes.encrypted_data_key;
            read(key, gray.attributes.kind, gray.md5_hex.as_str(), gray.modified_ms)
        };
        match reading.chosen() {
            ChosenVersion::Stable(entry) => {
                let key = &*entry.attributes.encrypted_data_key;
                let md5 = entry.md5_hex.as_str();
                read(key, entry.attributes.kind, md5, entry.modified_ms)
            }
            ChosenVersion::Matched(gray) => ConfigQueryJson {
                beta: gray.rule.kind == RuleKind::Beta,
                ..from_gray(gray)
            },
            ChosenVersion::Tag(gray, tag) => ConfigQueryJson {
                tag: Some(tag),
                ..from_gray(gray)
            },
        }
    }
}
