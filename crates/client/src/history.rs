//! The history of a config.
//!
//! For an update, Nacos stores the previous content with the update's message; it stores the new content only for an
//! insert. A user who looks up the version "port 81" expects the content that was published with that message. The
//! content of an update is therefore taken from the next change or, for the latest one, from the config itself.

use http::Method;
use serde::Serialize;
use serde_json::Value;

use super::configs::{v1_config_params, v3_config_params};
use super::releases::parse_response;
use super::{
    Attributes, Client, ClientError, ResourceKey, Result, first_field_as_string, page_rows_and_total,
};
use domain::api::parameters::Text;
use domain::api::releases::RollbackParams;
use domain::config::ApprovalView;
use domain::config::rollback::{RollbackPlan, initial_version_number};
use domain::model::{ConfigKey, NamespaceId};

/// Number of rows per page.
const HISTORY_PAGE_SIZE: usize = 100;
/// Number of rows that are read to find the latest change of the stable version.
const NEWEST_CHANGES_PAGE_SIZE: usize = 20;

/// A change of a config.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Version {
    /// ID of the config history entry.
    pub id: String,
    /// Kind of change: `I`, `U` or `D` for inserted, updated or deleted.
    pub operation: String,
    /// Whether the change affected a gray version, such as a beta version.
    #[serde(rename = "isVariant")]
    pub is_gray: bool,
    /// Time of the change, as formatted by the server; `0` if it has expired from the history.
    pub at: String,
    /// Author of the change.
    pub user: String,
    /// Change message.
    pub message: String,
    /// The approvers and the emergency flag, unless the change was an ordinary one.
    #[serde(flatten)]
    pub approval: Option<ApprovalView>,
    /// ID of the release that made the change; empty if the server reports none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub release: String,
}

impl Client {
    /// The server's plan for the rollback of a config. `None` if the server is not rnacos.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn plan_rollback(&mut self, key: ResourceKey<'_>) -> Result<Option<RollbackPlan>> {
        let path = "/v3/admin/rnacos/releases/rollback";
        let (namespace, group, data_id) = key;
        let params = RollbackParams {
            key: ConfigKey::new(&NamespaceId::new(namespace), group, data_id),
            changed_at_ms: Text::default(),
        };
        let plan = self
            .request_typed_if_supported(Method::GET, path, &params)
            .await?;
        plan.map(parse_response).transpose()
    }

    /// The latest 100 versions of a config, newest first.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn fetch_config_history(&mut self, key: ResourceKey<'_>) -> Result<Vec<Version>> {
        Ok(self.history_page(key, 1).await?.0)
    }

    /// Like [`Client::fetch_config_history`], followed by an entry for the content from before the oldest change, if
    /// the list reaches that far.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn list_config_versions(&mut self, key: ResourceKey<'_>) -> Result<Vec<Version>> {
        let (mut versions, total) = self.history_page(key, 1).await?;
        if versions.len() as u64 >= total
            && let Some((number, _)) = initial_version(&versions)
        {
            versions.push(Version {
                id: number.to_string(),
                operation: "U".to_owned(),
                at: "0".to_owned(),
                message: "the content before the oldest change in the history".to_owned(),
                ..Version::default()
            });
        }
        Ok(versions)
    }

    /// The latest change of the stable version, if it is among the newest few changes.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn newest_stable_change(&mut self, key: ResourceKey<'_>) -> Result<Option<Version>> {
        let (versions, _) = self
            .history_page_of_size(key, 1, NEWEST_CHANGES_PAGE_SIZE)
            .await?;
        Ok(versions.into_iter().find(|version| !version.is_gray))
    }

    /// The history ID and the MD5 of each version that the config has had after the change `id`, and no longer has,
    /// newest first. Only rnacos reports them, for the latest 100 changes.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn versions_replaced_since(
        &mut self,
        key: ResourceKey<'_>,
        id: u64,
    ) -> Result<Vec<(String, String)>> {
        let size = HISTORY_PAGE_SIZE.to_string();
        let page = vec![("pageNo", "1"), ("pageSize", &size), ("withMd5", "true")];
        let params = [v3_config_params(key), page].concat();
        let response = self
            .request_v3(Method::GET, "/v3/admin/cs/history/list", &params)
            .await?;
        let (rows, _) = page_rows_and_total(&response.unwrap_or_default());

        let mut replaced = Vec::new();
        for row in &rows {
            let field = |name: &str| first_field_as_string(row, &[name]);
            // The rows of updates and deletions describe the version from before the change. The update of a gray
            // version may have kept its content.
            let is_replaced = match field("opType").trim() {
                "D" => true,
                "U" => field("publishType") != "gray",
                _ => false,
            };
            if is_replaced && field("id").parse().is_ok_and(|own: u64| own > id) {
                replaced.push((field("id"), field("md5")));
            }
        }
        Ok(replaced)
    }

    async fn history_page(&mut self, key: ResourceKey<'_>, number: usize) -> Result<(Vec<Version>, u64)> {
        self.history_page_of_size(key, number, HISTORY_PAGE_SIZE).await
    }

    async fn history_page_of_size(
        &mut self,
        key: ResourceKey<'_>,
        number: usize,
        size: usize,
    ) -> Result<(Vec<Version>, u64)> {
        let number = number.to_string();
        let size = size.to_string();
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
        let version = |row: &Value| {
            Ok(Version {
                id: first_field_as_string(row, &["id"]),
                operation: first_field_as_string(row, &["opType"]).trim().to_owned(),
                is_gray: first_field_as_string(row, &["publishType"]) == "gray",
                at: first_field_as_string(row, &["modifyTime", "lastModifiedTime"]),
                user: first_field_as_string(row, &["srcUser"]),
                message: first_field_as_string(row, &["changeMessage"]),
                approval: parse_response::<ApprovalView>(row.clone())?.unless_ordinary(),
                release: first_field_as_string(row, &["release"]),
            })
        };
        let (items, total) = page_rows_and_total(&response);
        Ok((items.iter().map(version).collect::<Result<_>>()?, total))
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
        let row = match self.fetch_history_row(key, number).await {
            Err(
                error @ (ClientError::NotFound(_) | ClientError::Refused(_) | ClientError::NotAllowed(_)),
            ) => {
                return self.fetch_initial_version(key, number).await?.ok_or(error);
            }
            row => row?,
        };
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

    /// The content from before the oldest change in the history, if `number` names it.
    async fn fetch_initial_version(
        &mut self,
        key: ResourceKey<'_>,
        number: u64,
    ) -> Result<Option<(String, Attributes)>> {
        let mut history = Vec::new();
        for page in 1.. {
            let (versions, total) = self.history_page(key, page).await?;
            let is_empty = versions.is_empty();
            history.extend(versions);
            if is_empty || history.len() as u64 >= total {
                break;
            }
        }
        match initial_version(&history) {
            Some((initial, oldest)) if initial == number => {
                self.fetch_stored_content(key, &oldest.id).await.map(Some)
            }
            _ => Ok(None),
        }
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
        self.fetch_stored_content(key, &change.id).await.map(Some)
    }

    /// Content and attributes that a history row stores. For an update or a deletion, they are those from before it.
    ///
    /// # Errors
    /// There is no such row; otherwise as [`Client::fetch_config_history`].
    pub async fn fetch_stored_content(
        &mut self,
        key: ResourceKey<'_>,
        id: &str,
    ) -> Result<(String, Attributes)> {
        let number = id
            .parse()
            .map_err(|_| ClientError::NotFound(format!("invalid version {id}").into()))?;
        Ok(parse_history_content(&self.fetch_history_row(key, number).await?))
    }

    /// ID of the next entry in the config's history, skipping changes to gray versions.
    async fn next_history_id(&mut self, key: ResourceKey<'_>, number: u64) -> Result<Option<u64>> {
        let mut next = None;
        let mut seen = 0;
        for page in 1.. {
            let (versions, total) = self.history_page(key, page).await?;
            seen += versions.len() as u64;
            let is_last = versions.is_empty() || seen >= total;
            for version in versions.into_iter().filter(|version| !version.is_gray) {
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

/// If a complete history begins with an update: the number of the version before it, and that update.
fn initial_version(history: &[Version]) -> Option<(u64, &Version)> {
    let oldest_stable = history.iter().rfind(|version| !version.is_gray)?;
    let oldest_id = history.last()?.id.parse().ok()?;
    (oldest_stable.operation == "U").then_some((initial_version_number(oldest_id), oldest_stable))
}
