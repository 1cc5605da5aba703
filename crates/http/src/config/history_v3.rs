//! `/v3/admin/cs/history`, `/v3/console/cs/history`: the history of configs.

use std::borrow::Cow;

use http::StatusCode;
use serde::Serialize;
use serde_json::json;

use super::attributes::{HistoryAttributesJson, ext_info};
use super::history::{self, number_param};
use super::v3::gray_rule_json;
use crate::dialect::Dialect;
use crate::handler_output::HandlerOutput;
use crate::pagination::{parse_page_v3, to_page_json};
use crate::reply::{LazyList, Reply, empty_to_null, with_result_code};
use crate::routes::{Call, Route, route_table};
use domain::config::{ApprovalView, ConfigHistoryRow, ConfigId, HistoryId, VersionSelector};
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v3/admin/cs/history"            Admin   ConfigRead Log V3 get_history_row;
    Get "/v3/admin/cs/history/list"       Admin   ConfigRead Log V3 list;
    Get "/v3/admin/cs/history/previous"   Admin   ConfigRead Log V3 get_previous_row;
    Get "/v3/admin/cs/history/configs"    Admin   ConfigList Log V3 list_configs;
    Get "/v3/console/cs/history"          Console ConfigRead Log V3 get_history_row;
    Get "/v3/console/cs/history/list"     Console ConfigRead Log V3 list;
    Get "/v3/console/cs/history/previous" Console ConfigRead Log V3 get_previous_row;
    Get "/v3/console/cs/history/configs"  Console ConfigList Log V3 list_configs;
};

/// Config history row IDs are multiples of this value, except for configs that were deleted in one batch. If a
/// requested row is not found, a multiple is reported as possibly belonging to another config, and any other ID as
/// unknown.
const ROW_ID_STEP: u64 = 1 << 12;

/// GET `/list`: the history rows of a config, newest first, without contents. With `withMd5=true`, which the
/// console sends, each row includes the MD5 of its content (Nacos leaves it empty), and rows of gray versions
/// include their name and rule.
fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let page = parse_page_v3(&call.params)?.limit_size(history::PAGE_SIZE_MAX);
    let with_md5 = call.params.flag("withMd5")?.unwrap_or(false);
    call.reply_blocking(move |services| {
        let rows = services.configs.history.page(&key, page)?;
        let listed = |row: &ConfigHistoryRow| {
            if with_md5 {
                HistoryRowJson::with_md5(row)
            } else {
                HistoryRowJson::new(row)
            }
        };
        let shown = rows.items.iter().map(listed).collect();
        Ok(to_page_json(page, rows.total, shown))
    })
}

/// GET: the history row with the ID `nid`.
fn get_history_row(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let id = HistoryId(number_param(&call.params, "nid")?);
    Ok(HandlerOutput::blocking(
        call.services,
        move |services| match services.configs.history.row(&key, id)? {
            Some(row) => Ok(row_with_content_reply(&row)),
            None => missing_row_reply(id.0.is_multiple_of(ROW_ID_STEP)),
        },
    ))
}

/// GET `/previous`: the newest history row of the config with this ID. Tools also send the ID of a history
/// row, in which case the preceding row is returned.
fn get_previous_row(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let id = ConfigId(number_param(&call.params, "id")?);
    Ok(HandlerOutput::blocking(call.services, move |services| {
        let newest = match services.configs.history.newest_row(&key, id)? {
            None => services.configs.history.previous_row(&key, HistoryId(id.0))?,
            newest => newest,
        };
        match newest {
            Some(row) => Ok(row_with_content_reply(&row)),
            None => missing_row_reply(!services.configs.keys_by_id(&[id]).is_empty()),
        }
    }))
}

/// GET `/configs`: the configs of a namespace.
fn list_configs(call: Call<'_>) -> Result<HandlerOutput> {
    history::list_namespace_configs(&call, |entries, list| {
        let shown = entries.iter().map(|entry| {
            json!({
                "id": "0",
                "namespaceId": entry.key.public_namespace(),
                "groupName": entry.key.group(),
                "dataId": entry.key.data_id(),
                "md5": null,
                "type": entry.attributes.kind.as_str(),
                "appName": &*entry.attributes.app_name,
                "createTime": 0,
                "modifyTime": entry.modified_ms,
            })
        });
        list.reply(LazyList(shown))
    })
}

/// The Nacos error response for a history row that does not exist or, with `is_elsewhere`, may belong to another
/// config.
fn missing_row_reply(is_elsewhere: bool) -> Result<Reply> {
    if !is_elsewhere {
        return Err(Error::Invalid("Source must not be null".to_owned()));
    }
    let text = "Please check dataId, group or namespaceId.";
    Ok(with_result_code(
        StatusCode::FORBIDDEN,
        10_001,
        "access denied",
        text,
    ))
}

fn row_with_content_reply(row: &ConfigHistoryRow) -> Reply {
    Dialect::V3.reply(HistoryDetailJson {
        row: HistoryRowJson {
            gray_name: Some(row.version.gray_name().to_owned()),
            ..HistoryRowJson::with_md5(row)
        },
        content: String::from_utf8_lossy(&row.content),
        encrypted_data_key: &row.attributes.encrypted_data_key,
        ext_info: ext_info(row),
        schema: row.attributes.schema.as_deref(),
        attributes: HistoryAttributesJson::from(row),
    })
}

/// A history row with its content.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct HistoryDetailJson<'a> {
    #[serde(flatten)]
    row: HistoryRowJson,
    content: Cow<'a, str>,
    encrypted_data_key: &'a str,
    ext_info: String,
    schema: Option<&'a str>,
    attributes: HistoryAttributesJson<'a>,
}

/// A history row without its content.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct HistoryRowJson {
    id: String,
    namespace_id: String,
    group_name: String,
    data_id: String,
    /// MD5 of the row's content. In lists, only with `withMd5=true`, like `grayName` and `grayRule`.
    md5: Option<String>,
    /// Always null, as in Nacos.
    r#type: Option<String>,
    app_name: String,
    create_time: i64,
    modify_time: i64,
    src_ip: Option<String>,
    src_user: Option<String>,
    op_type: String,
    publish_type: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    change_message: Option<String>,
    /// The approvers and the emergency flag, unless the change was an ordinary one.
    #[serde(flatten)]
    approval: Option<ApprovalView>,
    /// ID of the release that made the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    release: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    gray_name: Option<String>,
    /// The rule that selected the clients of a gray version, as a JSON string.
    #[serde(skip_serializing_if = "Option::is_none")]
    gray_rule: Option<String>,
}

impl HistoryRowJson {
    fn new(row: &ConfigHistoryRow) -> HistoryRowJson {
        let is_stable = row.version == VersionSelector::Stable;
        HistoryRowJson {
            id: row.id.0.to_string(),
            namespace_id: row.key.public_namespace().to_owned(),
            group_name: row.key.group().to_owned(),
            data_id: row.key.data_id().to_owned(),
            md5: None,
            r#type: None,
            app_name: row.attributes.app_name.to_string(),
            create_time: history::HISTORY_CREATED_TIME_MS,
            modify_time: row.at_ms,
            src_ip: empty_to_null(&row.ip).map(str::to_owned),
            src_user: empty_to_null(&row.user).map(str::to_owned),
            op_type: history::padded_operation_type(row),
            publish_type: if is_stable { "formal" } else { "gray" },
            change_message: empty_to_null(&row.message).map(str::to_owned),
            approval: row.approval_view().unless_ordinary(),
            release: (row.release != 0).then_some(row.release),
            gray_name: None,
            gray_rule: None,
        }
    }

    /// Also includes the name and the rule of a gray version.
    fn with_md5(row: &ConfigHistoryRow) -> HistoryRowJson {
        let mut shown = HistoryRowJson::new(row);
        shown.md5 = Some(row.md5.hex().as_str().to_owned());
        if let VersionSelector::Gray { name, rule } = &row.version {
            shown.gray_name = Some(name.to_string());
            shown.gray_rule = Some(gray_rule_json(rule));
        }
        shown
    }
}
