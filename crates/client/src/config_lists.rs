//! Lists of configs.

use std::cmp::Ordering;

use http::Method;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use smol_str::SmolStr;

use super::configs::{v1_config_params, v3_config_params};
use super::{Attributes, Client, ClientError, ResourceKey, Result, first_field_as_string, parse_page};
use domain::model::{Md5, Md5Hex};

/// Number of rows per page.
const CONFIG_LIST_PAGE_SIZE: usize = 500;

/// Maximum size in bytes of the compact config list that rnacos returns; enough for more than 3,000,000 configs.
const COMPACT_LIST_BYTES_MAX: usize = 256 << 20;

/// A config in a list. Lists can have hundreds of thousands of entries, so short strings are stored inline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", from = "CompactListRow")]
pub struct ListedConfig {
    /// Group of the config.
    pub group: SmolStr,
    /// Data ID of the config.
    pub data_id: SmolStr,
    /// MD5 of the config's content. `None` if the server does not return it.
    #[serde(serialize_with = "serialize_md5")]
    pub md5: Option<Md5Hex>,
    /// Name of the config type.
    pub kind: SmolStr,
    /// Attributes of the config. `None` if they were not requested, or if the server's lists do not contain them.
    #[serde(skip)]
    pub attributes: Option<Box<Attributes>>,
}

impl ListedConfig {
    /// The MD5 of the config's content; empty if the server did not return it.
    pub fn md5(&self) -> &str {
        self.md5.as_ref().map_or("", Md5Hex::as_str)
    }
}

/// Group, Data ID, type and MD5 of a config in the compact list, and its attributes if requested.
#[derive(Deserialize)]
struct CompactListRow(
    SmolStr,
    SmolStr,
    SmolStr,
    #[serde(deserialize_with = "deserialize_md5")] Option<Md5Hex>,
    #[serde(default)] Option<Value>,
);

impl From<CompactListRow> for ListedConfig {
    fn from(CompactListRow(group, data_id, kind, md5, attributes): CompactListRow) -> ListedConfig {
        ListedConfig {
            group,
            data_id,
            md5,
            kind,
            attributes: attributes.map(|attributes| Box::new(Attributes::from_api_row(&attributes))),
        }
    }
}

fn deserialize_md5<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> std::result::Result<Option<Md5Hex>, D::Error> {
    <&str>::deserialize(deserializer).map(parse_md5_hex)
}

fn serialize_md5<S: Serializer>(md5: &Option<Md5Hex>, serializer: S) -> std::result::Result<S::Ok, S::Error> {
    serializer.serialize_str(md5.as_ref().map_or("", Md5Hex::as_str))
}

fn parse_md5_hex(text: &str) -> Option<Md5Hex> {
    Md5::from_hex(text).map(|md5| md5.hex())
}

/// Builds a substring search pattern. Servers match a pattern without `*` against the entire name.
pub fn substring_pattern(text: &str) -> String {
    if text.is_empty() || text.contains('*') {
        return text.to_owned();
    }
    format!("*{text}*")
}

/// Sort order of config lists.
fn compare_by_name(a: &ListedConfig, b: &ListedConfig) -> Ordering {
    (&*a.group, &*a.data_id).cmp(&(&*b.group, &*b.data_id))
}

/// Sorts a list and removes duplicates, which occur if a config moves to another page while the list is read.
fn sort_and_dedup(mut found: Vec<ListedConfig>) -> Vec<ListedConfig> {
    found.sort_by(compare_by_name);
    found.dedup_by(|a, b| compare_by_name(a, b).is_eq());
    found
}

impl Client {
    /// The configs of a namespace whose group and Data ID contain these strings, or match them if they contain `*`.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn configs(
        &mut self,
        namespace: &str,
        group: &str,
        data_id: &str,
    ) -> Result<Vec<ListedConfig>> {
        let group = substring_pattern(group);
        let data_id = substring_pattern(data_id);
        self.list_configs((namespace, &group, &data_id), None).await
    }

    /// Like [`Client::configs`], but case-insensitive on rnacos, for searches.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn find_configs(
        &mut self,
        namespace: &str,
        group: &str,
        data_id: &str,
    ) -> Result<Vec<ListedConfig>> {
        let group = substring_pattern(group);
        let data_id = substring_pattern(data_id);
        self.list_configs((namespace, &group, &data_id), Some("ignoreCase"))
            .await
    }

    /// Number of configs of a namespace.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn config_count(&mut self, namespace: &str) -> Result<u64> {
        let page = [("search", "blur"), ("pageNo", "1"), ("pageSize", "1")];
        let (_, total) = self.fetch_config_page((namespace, "", ""), &page).await?;
        Ok(total)
    }

    /// The config at a zero-based position in the list of a namespace; `None` if the list is shorter.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn config_at_position(
        &mut self,
        namespace: &str,
        position: usize,
    ) -> Result<Option<ListedConfig>> {
        let number = (position + 1).to_string();
        let page = [("search", "blur"), ("pageNo", number.as_str()), ("pageSize", "1")];
        let (rows, _) = self.fetch_config_page((namespace, "", ""), &page).await?;
        Ok(rows.first().map(parse_listed_config))
    }

    /// All configs of a namespace, with their attributes if the server lists them.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn configs_with_attributes(&mut self, namespace: &str) -> Result<Vec<ListedConfig>> {
        self.list_configs((namespace, "", ""), Some("attributes")).await
    }

    async fn list_configs(
        &mut self,
        key: ResourceKey<'_>,
        option: Option<&'static str>,
    ) -> Result<Vec<ListedConfig>> {
        if let Some(found) = self.fetch_compact_list(key, option).await? {
            return Ok(sort_and_dedup(found));
        }
        let mut found = self.list_config_pages(key).await?;
        if let Some(key) = self.key_in_public_tenant(key).await? {
            found.extend(self.list_config_pages(key).await?);
        }
        Ok(sort_and_dedup(found))
    }

    async fn list_config_pages(&mut self, key: ResourceKey<'_>) -> Result<Vec<ListedConfig>> {
        let size = CONFIG_LIST_PAGE_SIZE.to_string();
        let mut found = Vec::new();
        let mut seen = 0;
        for number in 1_u64.. {
            let number = number.to_string();
            let page = [
                ("search", "blur"),
                ("pageNo", number.as_str()),
                ("pageSize", &size),
            ];
            let (items, total) = self.fetch_config_page(key, &page).await?;
            // Nacos searches with SQL's LIKE, so the list of `test_env` also has the configs of `test-env`.
            let is_other = |row: &&Value| {
                let id = first_field_as_string(row, &["namespaceId", "tenant"]);
                key.0.contains('_') && !id.is_empty() && id != key.0
            };
            found.extend(items.iter().filter(|row| !is_other(row)).map(parse_listed_config));
            seen += items.len() as u64;
            if items.is_empty() || seen >= total {
                break;
            }
        }
        Ok(found)
    }

    /// Fetches one page of the config list. Returns its rows and the total number of configs.
    pub(super) async fn fetch_config_page(
        &mut self,
        key: ResourceKey<'_>,
        page: &[(&'static str, &str)],
    ) -> Result<(Vec<Value>, u64)> {
        let params = [&v3_config_params(key)[..], page].concat();
        let response = match self
            .request_v3(Method::GET, "/v3/admin/cs/config/list", &params)
            .await?
        {
            Some(response) => response,
            None => {
                let params = [&v1_config_params(key)[..], page].concat();
                self.request_v1_json(Method::GET, "/v1/cs/configs", &params)
                    .await?
            }
        };
        parse_page(&response)
    }

    /// All configs of a namespace, unsorted. `None` if the server is not rnacos or rejects the request; other requests
    /// then report the reason.
    async fn fetch_compact_list(
        &mut self,
        key: ResourceKey<'_>,
        option: Option<&'static str>,
    ) -> Result<Option<Vec<ListedConfig>>> {
        match self.stream_compact_list(key, option).await {
            // The node has stopped during its response, so the next request fails over.
            Err(ClientError::Unreachable(cause))
                if cause.reason.is_none() && self.transport.node_count() > 1 =>
            {
                self.stream_compact_list(key, option).await
            }
            result => result,
        }
    }

    async fn stream_compact_list(
        &mut self,
        key: ResourceKey<'_>,
        option: Option<&'static str>,
    ) -> Result<Option<Vec<ListedConfig>>> {
        if self.is_v1_only {
            return Ok(None);
        }
        let path = "/v3/admin/cs/config/names";
        let mut params = v3_config_params(key);
        params.extend(option.map(|option| (option, "true")));
        let Ok(mut lines) = self.transport.stream(path, &params).await? else {
            return Ok(None);
        };
        let mut found = Vec::new();
        let mut received = Vec::new();
        let mut bytes = 0;
        while let Some(part) = lines.next_chunk().await? {
            bytes += part.len();
            if bytes > COMPACT_LIST_BYTES_MAX {
                return Err(ClientError::Refused(
                    "the config list from the server exceeds the size limit".into(),
                ));
            }
            received.extend_from_slice(&part);
            let whole_lines = memchr::memrchr(b'\n', &received).map_or(0, |at| at + 1);
            for row in serde_json::Deserializer::from_slice(&received[..whole_lines]).into_iter() {
                let Ok(row) = row else { return Ok(None) };
                found.push(row);
            }
            received.drain(..whole_lines);
        }
        Ok(received.is_empty().then_some(found))
    }
}

fn parse_listed_config(row: &Value) -> ListedConfig {
    let content = row.get("content").and_then(Value::as_str);
    ListedConfig {
        group: first_field_as_string(row, &["groupName", "group"]).into(),
        data_id: first_field_as_string(row, &["dataId"]).into(),
        md5: match parse_md5_hex(&first_field_as_string(row, &["md5"])) {
            // The stored MD5 can be outdated, but only it identifies the ciphertext of a decrypted config.
            Some(stored)
                if content.is_none_or(str::is_empty)
                    || super::is_cipher_data_id(&first_field_as_string(row, &["dataId"])) =>
            {
                Some(stored)
            }
            _ => content.map(|content| Md5::of(content.as_bytes()).hex()),
        },
        kind: first_field_as_string(row, &["type"]).into(),
        attributes: None,
    }
}
