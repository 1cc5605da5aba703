//! Parses rows of the Nacos database tables.

use std::sync::Arc;

use crate::item::{ConfigHistoryEntry, Operation, Rule};
use client::Attributes;
use domain::model::SecretPins;

/// A row whose values are text, or NULL.
pub(crate) struct Row {
    pub(crate) names: Arc<[String]>,
    pub(crate) values: Vec<Option<Vec<u8>>>,
}

impl Row {
    pub(super) fn get(&self, column: &str) -> Option<&[u8]> {
        self.values
            .get(self.names.iter().position(|name| name == column)?)?
            .as_deref()
    }
}

/// The text in a column; empty for NULL, and if there is no such column.
pub(super) fn string_column(row: &Row, column: &str) -> String {
    str::from_utf8(row.get(column).unwrap_or_default())
        .unwrap_or_default()
        .to_owned()
}

/// Reads the `content` column of a config row.
pub(super) fn config_content(row: &Row) -> Result<String, String> {
    let content = row.get("content").ok_or("the row has no content")?;
    String::from_utf8(content.to_vec()).map_err(|_| "the content is not valid UTF-8".to_owned())
}

/// Reads the enabled flag, whose column is a number, a bit or a boolean, depending on the Nacos version.
pub(super) fn is_enabled(row: &Row) -> bool {
    !matches!(row.get("enabled"), Some(b"0" | b"\0"))
}

/// Reads a config's attributes, except the tags, which have their own table.
pub(super) fn config_attributes(row: &Row) -> Attributes {
    Attributes {
        kind: string_column(row, "type"),
        description: string_column(row, "c_desc"),
        app: string_column(row, "app_name"),
        tags: String::new(),
        purpose: string_column(row, "c_use"),
        effect: string_column(row, "effect"),
        schema: string_column(row, "c_schema"),
        encrypted_data_key: Some(string_column(row, "encrypted_data_key")),
        secret_versions: SecretPins::default(),
    }
}

/// Parses a config history row; `None` if it concerns a gray version or is not UTF-8.
pub(super) fn parse_history_row(row: &Row) -> Option<ConfigHistoryEntry> {
    let operation = match string_column(row, "op_type").trim() {
        "I" => Operation::Insert,
        "U" => Operation::Update,
        "D" => Operation::Delete,
        _ => return None,
    };
    if string_column(row, "publish_type") == "gray" {
        return None;
    }
    Some(ConfigHistoryEntry {
        operation,
        content: config_content(row).ok()?,
        attributes: config_attributes(row),
        at_ms: string_column(row, super::MODIFIED_MS_COLUMN)
            .parse()
            .unwrap_or_default(),
        user: string_column(row, "src_user"),
        ip: string_column(row, "src_ip"),
    })
}

/// Name and rule of a gray version.
pub(super) fn parse_gray_rule(table: &str, row: &Row) -> Result<(String, Rule), String> {
    let rule = |kind: &str, expression: String, priority| Rule {
        kind: kind.to_owned(),
        version: "1.0.0".to_owned(),
        expression,
        priority,
    };
    match table {
        "config_info_beta" => Ok((
            "beta".to_owned(),
            rule("beta", string_column(row, "beta_ips"), i32::MAX),
        )),
        "config_info_tag" => {
            let tag = string_column(row, "tag_id");
            Ok((format!("tag_{tag}"), rule("tag", tag, i32::MAX - 1)))
        }
        _ => {
            let rule = serde_json::from_str(&string_column(row, "gray_rule"));
            let rule = rule.map_err(|error| format!("failed to parse the gray rule: {error}"))?;
            Ok((string_column(row, "gray_name"), rule))
        }
    }
}
