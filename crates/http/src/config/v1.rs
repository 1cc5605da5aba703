//! `/v1/cs/configs`: one path for many operations, which are selected by query parameters (nacos-protocol.md, "Configs
//! over HTTP").

use http::StatusCode;
use serde::Serialize;

use super::attributes::AttributesJson;
use super::reading::{ConfigRenderer, headers_and_content, read};
use super::{import_export, publishing};
use crate::dialect::Dialect;
use crate::form::DefaultNamespaceId;
use crate::handler_output::{HandlerOutput, ListResponseWriter};
use crate::pagination::{PageJson, parse_page};
use crate::reply::{self, JSON_UTF8, Reply, RestResult, empty_to_null};
use crate::request_names;
use crate::routes::{Call, Route, route_table};
use domain::access::Kind;
use domain::config::{Entry, EntryWithAuthor, GrayVersion, Pattern, Query};
use domain::model::NamespaceId;
use domain::model::SecretPins;
use engine::error::{Error, Result};
use rnacos_service::Services;
use rnacos_service::clients::expensive_reads::LIST_RESERVATION_BYTES;
use rnacos_service::config::{RawConfigName, ServedVersion};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get  "/v1/cs/configs"             Classic ConfigReadOrList Log     V1Config get [ServesConfigs];
    Post "/v1/cs/configs"             Classic ConfigWrite      Nothing V1Config publish [BulkByFlag, Upload];
    Get  "/v1/cs/configs/catalog"     Classic ConfigRead       Log     V1Config get_config_catalog;
    Get  "/v2/cs/config/searchDetail" Classic ConfigList       Log     V2       search_by_content;
};

/// GET: reads a config, unless a query parameter requests a list, the details, or the beta version.
fn get(call: Call<'_>) -> Result<HandlerOutput> {
    if let Some(form) = request_names::export_format(&call.params) {
        return import_export::export_archive(&call, form);
    }
    if let Some(mode) = call.params.get("search") {
        return search(&call, mode);
    }
    if call.params.get("show") == Some("all") {
        return get_config_details(&call);
    }
    let key = call.config_key()?;
    if call.params.get("beta") == Some("true") {
        let beta = call.services.configs.beta_version(&key);
        return call.reply(RestResult {
            code: 200,
            message: Some("query beta ok"),
            data: beta.map(|gray| GrayJson::new(&gray, call.params.default_namespace_id()).to_value()),
        });
    }
    read(
        &call,
        key,
        ConfigRenderer::Plain(|reading| Ok(config_reply(reading))),
    )
}

fn config_reply(reading: Option<ServedVersion>) -> Reply {
    match reading {
        None => reply::reply(StatusCode::NOT_FOUND, Some(JSON_UTF8), "config data not exist\n"),
        Some(reading) => {
            let (headers, content) = headers_and_content(&reading);
            reply::with_headers(headers, content)
        }
    }
}

/// POST: publishes a config, unless a query parameter requests an import or a clone.
fn publish(call: Call<'_>) -> Result<HandlerOutput> {
    if call.params.get("import") == Some("true") {
        return import_export::import(call);
    }
    if call.params.get("clone") == Some("true") {
        return import_export::clone_configs(call);
    }
    publishing::publish(call)
}

/// GET `/v2/cs/config/searchDetail`: searches configs by content; the search mode is optional. The response
/// has the v1 format.
fn search_by_content(call: Call<'_>) -> Result<HandlerOutput> {
    search(&call, call.params.get("search").unwrap_or("blur"))
}

fn search(call: &Call<'_>, mode: &str) -> Result<HandlerOutput> {
    let params = &call.params;
    let pattern = match mode {
        "accurate" => Pattern::accurate,
        "blur" => Pattern::blur,
        other => return Err(Error::Invalid(format!("invalid search : {other}"))),
    };
    let name = request_names::raw_config_name(params);
    let visible = call.visibility_filter(Kind::Config, Some(&NamespaceId::from(name.namespace)))?;
    // Wildcards are allowed in group and Data ID, but the namespace must be a valid ID.
    RawConfigName {
        group: None,
        data_id: None,
        ..name
    }
    .check_characters()?;
    let data_id = name.data_id.ok_or(Error::missing_parameter("dataId"))?;
    let group = name.group.ok_or(Error::missing_parameter("group"))?;
    let page = parse_page(params, None)?;
    let query = Query {
        namespace: NamespaceId::from(name.namespace),
        data_id: pattern(data_id),
        group: pattern(group),
        app_name: pattern(params.get("appName").unwrap_or_default()),
        tags: params
            .list_elements("config_tags")
            .iter()
            .map(|tag| pattern(tag))
            .collect(),
        kinds: params.list_elements("types"),
        content: Pattern::contains(params.get("config_detail").unwrap_or_default()),
    };
    // The returned fields depend on the search mode, because the Java server uses four SQL statements that select
    // different columns.
    let accurate = mode == "accurate";
    let by_tags = !query.tags.is_empty();
    let columns = OptionalColumns {
        key: !accurate && !by_tags,
        kind: !(accurate && by_tags),
    };
    let spelling = params.default_namespace_id();
    let write = move |services: &Services, list: &mut ListResponseWriter| {
        let found = services.configs.search(&query, page, &visible);
        list.reply(PageJson::with_lazy_items(&found, |entry| {
            ConfigInfoJson::new(entry, columns, spelling)
        }))
    };
    call.run_with_read_permit(
        LIST_RESERVATION_BYTES,
        HandlerOutput::streamed_list(call.services, Dialect::V1Config, write),
    )
}

fn get_config_details(call: &Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let dialect = call.route.dialect;
    let spelling = call.params.default_namespace_id();
    Ok(HandlerOutput::blocking(call.services, move |services| {
        Ok(match super::reading::read_config_details(services, &key)? {
            None => reply::reply(StatusCode::OK, None, ""),
            Some(detail) => dialect.reply(ConfigAllInfoJson::new(&detail, spelling)),
        })
    }))
}

/// GET `/catalog`: all details of a config except its content.
fn get_config_catalog(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let dialect = call.route.dialect;
    Ok(HandlerOutput::blocking(call.services, move |services| {
        let detail = super::reading::read_config_details(services, &key)?;
        let data = detail.as_ref().map(ConfigAdvanceInfoJson::from);
        Ok(dialect.reply(RestResult::ok(data)))
    }))
}

/// The optional fields that a config list includes.
#[derive(Clone, Copy, Debug)]
struct OptionalColumns {
    /// Whether an empty encrypted data key is shown as an empty string instead of null. A non-empty key is always
    /// shown.
    key: bool,
    kind: bool,
}

/// An item of a config list (`ConfigInfo`).
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ConfigInfoJson<'a> {
    id: String,
    data_id: &'a str,
    group: &'a str,
    content: std::borrow::Cow<'a, str>,
    md5: Option<&'static str>,
    encrypted_data_key: Option<&'a str>,
    tenant: &'a str,
    app_name: &'a str,
    r#type: Option<&'static str>,
}

impl ConfigInfoJson<'_> {
    fn new(entry: &Entry, columns: OptionalColumns, spelling: DefaultNamespaceId) -> ConfigInfoJson<'_> {
        let key = &*entry.attributes.encrypted_data_key;
        ConfigInfoJson {
            id: entry.id.0.to_string(),
            data_id: entry.key.data_id(),
            group: entry.key.group(),
            content: entry.text(),
            // As in Nacos, the MD5 is null in lists.
            md5: None,
            encrypted_data_key: (columns.key || !key.is_empty()).then_some(key),
            tenant: spelling.id_for_response(&entry.key),
            app_name: &entry.attributes.app_name,
            r#type: columns.kind.then_some(entry.attributes.kind.as_str()),
        }
    }
}

/// All details of a config, in the Nacos format (`ConfigAllInfo`).
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ConfigAllInfoJson<'a> {
    id: String,
    data_id: &'a str,
    group: &'a str,
    content: std::borrow::Cow<'a, str>,
    md5: &'a str,
    encrypted_data_key: &'a str,
    tenant: &'a str,
    app_name: &'a str,
    #[serde(flatten)]
    advance: ConfigAdvanceInfoJson<'a>,
}

impl<'a> ConfigAllInfoJson<'a> {
    fn new(detail: &'a EntryWithAuthor, spelling: DefaultNamespaceId) -> ConfigAllInfoJson<'a> {
        let entry = &detail.entry;
        ConfigAllInfoJson {
            id: entry.id.0.to_string(),
            data_id: entry.key.data_id(),
            group: entry.key.group(),
            content: entry.text(),
            md5: entry.md5_hex.as_str(),
            encrypted_data_key: &entry.attributes.encrypted_data_key,
            tenant: spelling.id_for_response(&entry.key),
            app_name: &entry.attributes.app_name,
            advance: ConfigAdvanceInfoJson::from(detail),
        }
    }
}

/// The advanced attributes of a config, in the Nacos format (`ConfigAdvanceInfo`).
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ConfigAdvanceInfoJson<'a> {
    r#type: &'a str,
    create_time: i64,
    modify_time: i64,
    create_user: Option<&'a str>,
    create_ip: Option<&'a str>,
    desc: Option<&'a str>,
    r#use: Option<&'a str>,
    effect: Option<&'a str>,
    schema: Option<&'a str>,
    config_tags: Option<String>,
    #[serde(skip_serializing_if = "SecretPins::is_empty")]
    secret_versions: &'a SecretPins,
}

impl<'a> From<&'a EntryWithAuthor> for ConfigAdvanceInfoJson<'a> {
    fn from(detail: &'a EntryWithAuthor) -> ConfigAdvanceInfoJson<'a> {
        let AttributesJson {
            r#type,
            config_tags,
            desc,
            r#use,
            effect,
            schema,
            app_name: _,
            encrypted_data_key: _,
            secret_versions,
        } = AttributesJson::from(&*detail.entry.attributes);
        ConfigAdvanceInfoJson {
            r#type,
            create_time: detail.entry.created_ms,
            modify_time: detail.entry.modified_ms,
            create_user: empty_to_null(&detail.user),
            create_ip: empty_to_null(&detail.ip),
            desc,
            r#use,
            effect,
            schema,
            config_tags: Some(config_tags).filter(|tags| !tags.is_empty()),
            secret_versions,
        }
    }
}

/// A beta version, in the Nacos format (`ConfigInfo4Beta`).
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct GrayJson<'a> {
    id: String,
    data_id: &'a str,
    group: &'a str,
    content: std::borrow::Cow<'a, str>,
    md5: &'a str,
    encrypted_data_key: Option<&'a str>,
    tenant: &'a str,
    app_name: &'a str,
    r#type: Option<&'static str>,
    beta_ips: &'a str,
}

impl<'a> GrayJson<'a> {
    fn new(gray: &'a GrayVersion, spelling: DefaultNamespaceId) -> GrayJson<'a> {
        GrayJson {
            id: gray.id.0.to_string(),
            data_id: gray.key.data_id(),
            group: gray.key.group(),
            content: String::from_utf8_lossy(&gray.content),
            md5: gray.md5_hex.as_str(),
            encrypted_data_key: empty_to_null(&gray.attributes.encrypted_data_key),
            tenant: spelling.id_for_response(&gray.key),
            app_name: &gray.attributes.app_name,
            r#type: None,
            beta_ips: &gray.rule.expression,
        }
    }

    fn to_value(&self) -> serde_json::Value {
        serde_json::to_value(self).unwrap_or_default()
    }
}
