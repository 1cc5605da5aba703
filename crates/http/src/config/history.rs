//! `/v1/cs/history`, `/v2/cs/history`: the history of configs.

use std::sync::Arc;

use http::StatusCode;
use serde::Serialize;
use serde_json::json;

use super::attributes::ext_info;
use crate::dialect::Dialect;
use crate::form::{self, DefaultNamespaceId, Params};
use crate::handler_output::{HandlerOutput, ListResponseWriter};
use crate::pagination::{PageJson, parse_page};
use crate::reply::{self, JSON_UTF8, LazyList, Reply};
use crate::routes::{Call, Route, route_table};
use domain::access::Kind;
use domain::config::{ConfigHistoryRow, ConfigId, Entry, HistoryId, Pattern, Query, VersionSelector};
use domain::model::format_iso_time;
use domain::model::{NamespaceId, PageRequest};
use engine::error::{Error, Result};
use rnacos_service::config::RawConfigName;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v1/cs/history"          Classic ConfigRead Log V1Config list_or_get_history_row;
    Get "/v2/cs/history/list"     Classic ConfigRead Log V2       list;
    Get "/v2/cs/history"          Classic ConfigRead Log V2       get_history_row;
    Get "/v1/cs/history/previous" Classic ConfigRead Log V1Config get_previous_row;
    Get "/v2/cs/history/previous" Classic ConfigRead Log V2       get_previous_row;
    Get "/v1/cs/history/configs"  Classic ConfigList Log V1Config list_configs;
    Get "/v2/cs/history/configs"  Classic ConfigList Log V2       list_configs;
};

/// Default page number and page size.
const DEFAULT_PAGE: PageRequest = PageRequest { number: 1, size: 100 };
/// The fixed creation time that the Java server returns for every history row.
pub(super) const HISTORY_CREATED_TIME_MS: i64 = 1_273_017_600_000;
/// Maximum page size, as in Nacos. Larger values are clamped to it.
pub(super) const PAGE_SIZE_MAX: usize = 500;

/// GET `/v1/cs/history`: with `search=accurate` a page of rows, otherwise one row.
fn list_or_get_history_row(call: Call<'_>) -> Result<HandlerOutput> {
    match call.params.get("search") {
        Some("accurate") => list(call),
        _ => get_history_row(call),
    }
}

/// A page of the history rows of a config, newest first, without contents.
fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let page = parse_page(&call.params, Some(DEFAULT_PAGE))?.limit_size(PAGE_SIZE_MAX);
    let spelling = call.params.default_namespace_id();
    call.reply_blocking(move |services| {
        let rows = services.configs.history.page(&key, page)?;
        Ok(PageJson::from(
            rows.map(|row| HistoryRowJson::new(&row, false, spelling)),
        ))
    })
}

/// Returns the history row with the ID `nid`.
fn get_history_row(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let id = HistoryId(number_param(&call.params, "nid")?);
    let dialect = call.route.dialect;
    let spelling = call.params.default_namespace_id();
    Ok(HandlerOutput::blocking(call.services, move |services| {
        Ok(row_with_content_reply(
            dialect,
            spelling,
            services.configs.history.row(&key, id)?,
        ))
    }))
}

/// GET `/previous`: the newest history row of a config.
fn get_previous_row(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let id = ConfigId(number_param(&call.params, "id")?);
    let dialect = call.route.dialect;
    let spelling = call.params.default_namespace_id();
    Ok(HandlerOutput::blocking(call.services, move |services| {
        Ok(row_with_content_reply(
            dialect,
            spelling,
            services.configs.history.newest_row(&key, id)?,
        ))
    }))
}

/// Responds with a config history row, including its content and MD5. If there is no row, the v1 response has
/// no body.
fn row_with_content_reply(
    dialect: Dialect,
    spelling: DefaultNamespaceId,
    row: Option<ConfigHistoryRow>,
) -> Reply {
    let row = row.map(|row| HistoryRowJson::new(&row, true, spelling));
    match dialect {
        Dialect::V1Config if row.is_none() => reply::reply(StatusCode::OK, Some(JSON_UTF8), ""),
        Dialect::V1Config => dialect.reply(row),
        _ => dialect.reply(json!(row)),
    }
}

pub(super) fn number_param(params: &Params<'_>, name: &'static str) -> Result<u64> {
    let text = params.get(name).ok_or(Error::Missing { name, kind: "Long" })?;
    form::parse_numeric_param(text, "java.lang.Long")
}

/// GET `/configs`: the configs of a namespace, without their contents.
fn list_configs(call: Call<'_>) -> Result<HandlerOutput> {
    let spelling = call.params.default_namespace_id();
    list_namespace_configs(&call, move |entries, list| {
        list.reply(LazyList(
            entries.iter().map(|entry| ConfigJson::new(entry, spelling)),
        ))
    })
}

/// Lists the configs of a namespace. `write` writes them in the format of an API version.
pub(super) fn list_namespace_configs(
    call: &Call<'_>,
    write: impl FnOnce(&[Arc<Entry>], &mut ListResponseWriter) -> Result<()> + Send + 'static,
) -> Result<HandlerOutput> {
    let name = match call.route.dialect {
        Dialect::V1Config => "tenant",
        _ => "namespaceId",
    };
    let namespace = call.params.first_present(&["tenant", "namespaceId"]);
    let namespace = namespace.ok_or(Error::missing_parameter(name))?;
    RawConfigName {
        namespace: Some(namespace),
        ..RawConfigName::default()
    }
    .check_characters()?;
    let query = Query {
        data_id: Pattern::Any,
        ..Query::all(NamespaceId::new(namespace))
    };
    let visible = call.visibility_filter(Kind::Config, Some(&query.namespace))?;
    let everything = PageRequest {
        number: 1,
        size: usize::MAX,
    };
    call.reply_with_list(move |services, list| {
        write(&services.configs.search(&query, everything, &visible).items, list)
    })
}

/// A history row in the Nacos format (`ConfigHistoryInfo`).
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct HistoryRowJson {
    id: String,
    last_id: i64,
    data_id: String,
    group: String,
    tenant: String,
    app_name: String,
    md5: Option<String>,
    content: Option<String>,
    src_ip: Option<String>,
    src_user: Option<String>,
    op_type: String,
    publish_type: &'static str,
    gray_name: String,
    ext_info: String,
    created_time: String,
    last_modified_time: String,
    encrypted_data_key: Option<String>,
}

impl HistoryRowJson {
    /// Converts a history row. As in Nacos, rows in lists have no content and no MD5.
    fn new(row: &ConfigHistoryRow, whole: bool, spelling: DefaultNamespaceId) -> HistoryRowJson {
        let some = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let publish_type = if row.version == VersionSelector::Stable {
            "formal"
        } else {
            "gray"
        };
        HistoryRowJson {
            id: row.id.0.to_string(),
            last_id: -1,
            data_id: row.key.data_id().to_owned(),
            group: row.key.group().to_owned(),
            tenant: spelling.id_for_response(&row.key).to_owned(),
            app_name: row.attributes.app_name.to_string(),
            md5: whole.then(|| row.md5.hex().to_string()),
            content: whole.then(|| String::from_utf8_lossy(&row.content).into_owned()),
            src_ip: some(&row.ip),
            src_user: some(&row.user),
            op_type: padded_operation_type(row),
            publish_type,
            gray_name: row.version.gray_name().to_owned(),
            ext_info: ext_info(row),
            created_time: format_iso_time(HISTORY_CREATED_TIME_MS),
            last_modified_time: format_iso_time(row.at_ms),
            encrypted_data_key: whole.then(|| row.attributes.encrypted_data_key.to_string()),
        }
    }
}

/// The operation type of a config history row, padded with spaces: the Java server stores it in a CHAR(10)
/// column, and its console trims it.
pub(super) fn padded_operation_type(row: &ConfigHistoryRow) -> String {
    format!("{:<10}", row.operation.as_str())
}

/// A config in the Nacos format (`ConfigInfoWrapper`).
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ConfigJson<'a> {
    id: &'static str,
    data_id: &'a str,
    group: &'a str,
    content: Option<&'static str>,
    md5: Option<&'static str>,
    encrypted_data_key: Option<&'static str>,
    tenant: &'a str,
    app_name: &'a str,
    r#type: &'static str,
    last_modified: i64,
}

impl<'a> ConfigJson<'a> {
    fn new(entry: &'a Entry, spelling: DefaultNamespaceId) -> ConfigJson<'a> {
        ConfigJson {
            id: "0",
            data_id: entry.key.data_id(),
            group: entry.key.group(),
            content: None,
            md5: None,
            encrypted_data_key: None,
            tenant: spelling.id_for_response(&entry.key),
            app_name: &entry.attributes.app_name,
            r#type: entry.attributes.kind.as_str(),
            last_modified: entry.modified_ms,
        }
    }
}
