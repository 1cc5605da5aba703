//! The history of a config.
//!
//! For an update, Nacos stores the previous content with the update's message; it stores the new content only for an
//! insert. A user who looks up the version "port 81" expects the content that was published with that message. The
//! content of an update is therefore taken from the next change or, for the latest one, from the config itself.

use http::Method;
use serde::Serialize;
use serde_json::Value;

use super::configs::{v1_config_params, v3_config_params};
use super::{
    Attributes, Client, ClientError, ResourceKey, Result, first_field_as_string, page_rows_and_total,
};

/// Number of rows per page.
const HISTORY_PAGE_SIZE: usize = 100;

/// A change of a config.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Version {
    /// ID of the config history entry.
    pub id: String,
    /// Kind of change: `I`, `U` or `D` for inserted, updated or deleted.
    pub operation: String,
    /// Whether the change affected a gray version, such as a beta version.
    pub is_variant: bool,
    /// Time of the change, as formatted by the server.
    pub at: String,
    /// Author of the change.
    pub user: String,
    /// Change message.
    pub message: String,
    /// ID of the release that made the change; empty if the server reports none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub release: String,
}

impl Client {
    /// The name of the gray version that a history entry has changed; empty if the server does not report it.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn gray_name_of_change(&mut self, key: ResourceKey<'_>, change: &Version) -> Result<String> {
        let Ok(id) = change.id.parse() else {
            return Ok(String::new());
        };
        let row = self.fetch_history_row(key, id).await?;
        Ok(first_field_as_string(&row, &["grayName"]))
    }

    /// The latest 100 versions of a config, newest first.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn fetch_config_history(&mut self, key: ResourceKey<'_>) -> Result<Vec<Version>> {
        Ok(self.history_page(key, 1).await?.0)
    }

    async fn history_page(&mut self, key: ResourceKey<'_>, number: usize) -> Result<(Vec<Version>, u64)> {
        let number = number.to_string();
        let size = HISTORY_PAGE_SIZE.to_string();
        let page = [("pageNo", number.as_str()), ("pageSize", &size)];
        let params = [v3_config_params(key), page.to_vec()].concat();
        let response = match self
            .request_v3(Method::GET, "/v3/admin/cs/history/list", &params)
            .await?
        {
            Some(response) => response,
            None => {
                let params = [v1_config_params(key), page.to_vec(), vec![("search", "accurate")]].concat();
                self.request_v1_json(Method::GET, "/v1/cs/history", &params)
                    .await?
            }
        };
        let version = |row: &Value| Version {
            id: first_field_as_string(row, &["id"]),
            operation: first_field_as_string(row, &["opType"]).trim().to_owned(),
            is_variant: first_field_as_string(row, &["publishType"]) == "gray",
            at: first_field_as_string(row, &["modifyTime", "lastModifiedTime"]),
            user: first_field_as_string(row, &["srcUser"]),
            message: first_field_as_string(row, &["changeMessage"]),
            release: first_field_as_string(row, &["release"]),
        };
        let (items, total) = page_rows_and_total(&response);
        Ok((items.iter().map(version).collect(), total))
    }

    /// Content and attributes that a config history entry published or, for a deletion, deleted.
    ///
    /// # Errors
    /// The version does not exist or belongs to a gray release, or the server rejects the request or does not respond.
    pub async fn fetch_history_version(
        &mut self,
        key: ResourceKey<'_>,
        number: u64,
    ) -> Result<(String, Attributes)> {
        let row = self.fetch_history_row(key, number).await?;
        if first_field_as_string(&row, &["publishType"]) == "gray" {
            let reason = format!("version {number} belongs to a gray release; view it in the console");
            return Err(ClientError::Refused(reason.into()));
        }
        if first_field_as_string(&row, &["opType"]).trim() != "U" {
            return Ok(parse_history_content(&row));
        }
        // Read the current config before the history: if the config changes in between, the new history row provides
        // the content.
        let current = self.get_config(key).await?;
        if let Some(next) = self.next_history_id(key, number).await? {
            return Ok(parse_history_content(&self.fetch_history_row(key, next).await?));
        }
        let current = current.map(|config| (config.content, config.attributes));
        current.ok_or_else(|| ClientError::NotFound("the config was deleted concurrently".into()))
    }

    /// Content and attributes that a config history entry replaced; `None` if the config did not exist
    /// before.
    ///
    /// # Errors
    /// There is no such change; otherwise as [`Client::fetch_config_history`].
    pub async fn content_before_change(
        &mut self,
        key: ResourceKey<'_>,
        change: &Version,
    ) -> Result<Option<(String, Attributes)>> {
        if change.operation == "I" {
            return Ok(None);
        }
        let number = change.id.parse();
        let number =
            number.map_err(|_| ClientError::NotFound(format!("invalid version {}", change.id).into()))?;
        Ok(Some(parse_history_content(
            &self.fetch_history_row(key, number).await?,
        )))
    }

    /// ID of the next entry in the config's history, skipping changes to gray versions.
    async fn next_history_id(&mut self, key: ResourceKey<'_>, number: u64) -> Result<Option<u64>> {
        let mut next = None;
        let mut seen = 0;
        for page in 1.. {
            let (versions, total) = self.history_page(key, page).await?;
            seen += versions.len() as u64;
            let is_last = versions.is_empty() || seen >= total;
            for version in versions.into_iter().filter(|version| !version.is_variant) {
                match version.id.parse::<u64>() {
                    Ok(id) if id > number => next = Some(id),
                    _ => return Ok(next),
                }
            }
            if is_last {
                break;
            }
        }
        Ok(next)
    }

    /// Fetches a config history row as the server stores it.
    async fn fetch_history_row(&mut self, key: ResourceKey<'_>, number: u64) -> Result<Value> {
        let number = number.to_string();
        let params = [v3_config_params(key), vec![("nid", number.as_str())]].concat();
        let none = || ClientError::NotFound(format!("config version {number} not found").into());
        let found = match self
            .request_v3(Method::GET, "/v3/admin/cs/history", &params)
            .await
        {
            // Nacos returns these errors for a version of another config and for one that does not exist.
            Err(ClientError::NotAllowed(text)) if text.starts_with("access denied") => return Err(none()),
            Err(ClientError::Refused(text)) if text.ends_with("Source must not be null") => {
                return Err(none());
            }
            found => found?,
        };
        let found = match found {
            Some(found) => found,
            None => {
                let params = [v1_config_params(key), vec![("nid", number.as_str())]].concat();
                self.request_v1_json(Method::GET, "/v1/cs/history", &params)
                    .await?
            }
        };
        if !found.is_object() {
            return Err(none());
        }
        Ok(found)
    }
}

fn parse_history_content(row: &Value) -> (String, Attributes) {
    (
        first_field_as_string(row, &["content"]),
        Attributes::from_history_row(row),
    )
}
