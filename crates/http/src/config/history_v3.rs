//! `/v3/admin/cs/history`, `/v3/console/cs/history`: the history of configs.

use http::StatusCode;
use serde_json::{Value, json};

use super::attributes::{ext_info, history_row_attributes};
use super::history::{self, number_param};
use super::v3::gray_rule_json;
use crate::dialect::Dialect;
use crate::handler_output::HandlerOutput;
use crate::pagination::{parse_page_v3, to_page_json};
use crate::reply::{LazyList, Reply, empty_to_null, with_result_code};
use crate::routes::{Call, Route, route_table};
use domain::config::{ConfigHistoryRow, ConfigId, HistoryId, VersionSelector};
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
            let mut shown = history_summary_json(row);
            if let Some(shown) = shown.as_object_mut().filter(|_| with_md5) {
                shown.insert("md5".to_owned(), json!(row.md5.hex().as_str()));
                if let VersionSelector::Gray { name, rule: selected } = &row.version {
                    shown.insert("grayName".to_owned(), json!(name));
                    shown.insert("grayRule".to_owned(), gray_rule_json(selected).into());
                }
            }
            shown
        };
        let shown = rows.items.iter().map(listed).collect();
        Ok(to_page_json::<Value>(page, rows.total, shown))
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
    let mut shown = history_summary_json(row);
    if let Some(shown) = shown.as_object_mut() {
        let more = [
            ("md5", json!(row.md5.hex().as_str())),
            ("content", json!(String::from_utf8_lossy(&row.content))),
            ("encryptedDataKey", json!(&*row.attributes.encrypted_data_key)),
            ("grayName", json!(row.version.gray_name())),
            ("extInfo", json!(ext_info(row))),
            ("schema", json!(row.attributes.schema)),
            ("attributes", history_row_attributes(row)),
        ];
        if let VersionSelector::Gray { rule: selected, .. } = &row.version {
            shown.insert("grayRule".to_owned(), gray_rule_json(selected).into());
        }
        shown.extend(more.map(|(name, value)| (name.to_owned(), value)));
    }
    Dialect::V3.reply(shown)
}

fn history_summary_json(row: &ConfigHistoryRow) -> Value {
    let is_stable = row.version == VersionSelector::Stable;
    let mut shown = json!({
        "id": row.id.0.to_string(),
        "namespaceId": row.key.public_namespace(),
        "groupName": row.key.group(),
        "dataId": row.key.data_id(),
        "md5": null,
        "type": null,
        "appName": &*row.attributes.app_name,
        "createTime": history::HISTORY_CREATED_TIME_MS,
        "modifyTime": row.at_ms,
        "srcIp": empty_to_null(&row.ip),
        "srcUser": empty_to_null(&row.user),
        "opType": history::padded_operation_type(row),
        "publishType": if is_stable { "formal" } else { "gray" },
    });
    if let Some(shown) = shown.as_object_mut().filter(|_| !row.message.is_empty()) {
        shown.insert("changeMessage".to_owned(), json!(&*row.message));
    }
    if let Some(shown) = shown.as_object_mut().filter(|_| row.release != 0) {
        shown.insert("release".to_owned(), row.release.into());
    }
    shown
}
