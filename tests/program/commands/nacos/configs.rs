//! The controllers for configs and their history: `ConfigControllerV3`, `HistoryControllerV3`, and those of API v1.

use std::collections::BTreeMap;

use domain::model::Md5;
use serde_json::{Value, json};

use super::mock::{Kind, MockRequest, MockResponse, State, failure, json, success};

/// Namespace, group and Data ID.
pub(crate) type Key = (String, String, String);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Stored {
    pub(crate) content: String,
    pub(crate) kind: String,
    pub(crate) app: String,
    pub(crate) tags: String,
    pub(crate) description: String,
    pub(crate) purpose: String,
    pub(crate) effect: String,
    pub(crate) schema: String,
    pub(crate) encrypted_data_key: String,
}

impl Stored {
    pub(crate) fn md5(&self) -> String {
        Md5::of(self.content.as_bytes()).to_string()
    }

    /// The content as the admin API returns it.
    pub(super) fn shown(&self, has_plugin: bool) -> String {
        if has_plugin && !self.encrypted_data_key.is_empty() {
            return self.content.chars().rev().collect();
        }
        self.content.clone()
    }
}

#[derive(Default)]
pub(crate) struct Configs {
    pub(crate) all: BTreeMap<Key, Stored>,
    /// Key, operation, and the content before an update or a deletion.
    history: Vec<(Key, char, Stored)>,
}

impl Configs {
    pub(crate) fn put(&mut self, namespace: &str, group: &str, data_id: &str, stored: Stored) {
        let key = (namespace.to_owned(), group.to_owned(), data_id.to_owned());
        let row = match self.all.get(&key) {
            None => ('I', stored.clone()),
            Some(before) => ('U', before.clone()),
        };
        self.history.push((key.clone(), row.0, row.1));
        self.all.insert(key, stored);
    }

    pub(crate) fn get(&self, namespace: &str, group: &str, data_id: &str) -> Option<Stored> {
        let key = (namespace.to_owned(), group.to_owned(), data_id.to_owned());
        self.all.get(&key).cloned()
    }

    fn remove(&mut self, key: &Key) {
        if let Some(before) = self.all.remove(key) {
            self.history.push((key.clone(), 'D', before));
        }
    }

    /// The configs of a namespace whose names match the patterns.
    fn like(&self, (namespace, group, data_id): &Key) -> Vec<(&Key, &Stored)> {
        let fits = |name: &str, pattern: &str| match pattern.trim_matches('*') {
            "" => true,
            part if part.len() == pattern.len() => name == part,
            part => name.contains(part),
        };
        let all = self.all.iter();
        all.filter(|(key, _)| {
            (key.0 == *namespace || namespace == "*") && fits(&key.1, group) && fits(&key.2, data_id)
        })
        .collect()
    }
}

/// Reads the config key from the parameters with these names.
pub(super) fn key(asked: &MockRequest, names: [&str; 3]) -> Key {
    let [namespace, group, data_id] = names.map(|name| asked.text(name).to_owned());
    (namespace, group, data_id)
}

/// Whether `ParamUtils` and the parameter check accept the names.
fn is_legal((_, group, data_id): &Key) -> bool {
    let is_word = |name: &str| {
        name.chars()
            .all(|c| c.is_ascii_alphanumeric() || "_-.:".contains(c))
    };
    is_word(group) && is_word(data_id)
}

/// The attributes of a publish. Missing ones are deleted, except application and tags.
pub(super) fn published(asked: &MockRequest, before: Option<&Stored>, tags: &str, has_keys: bool) -> Stored {
    let text = |name: &str| asked.text(name).to_owned();
    let or_before = |name: &str, field: fn(&Stored) -> &String| match asked.param(name) {
        Some(value) => value.to_owned(),
        None => before.map(field).cloned().unwrap_or_default(),
    };
    Stored {
        content: text("content"),
        kind: asked.param("type").unwrap_or("text").to_owned(),
        app: or_before("appName", |it| &it.app),
        tags: or_before(tags, |it| &it.tags),
        description: text("desc"),
        purpose: text("use"),
        effect: text("effect"),
        schema: text("schema"),
        encrypted_data_key: if has_keys {
            text("encryptedDataKey")
        } else {
            String::new()
        },
    }
}

fn history_row(at: usize, (key, operation, stored): &(Key, char, Stored), is_whole: bool) -> Value {
    let more = json!({"type": stored.kind, "c_desc": stored.description, "config_tags": stored.tags});
    let mut row = json!({
        "id": at.to_string(), "dataId": key.2, "groupName": key.1, "group": key.1, "opType": format!("{operation:<10}"),
        "publishType": "formal", "modifyTime": 0, "srcUser": "nacos", "appName": stored.app,
    });
    if is_whole {
        row["content"] = json!(stored.content);
        row["md5"] = json!(stored.md5());
        row["encryptedDataKey"] = json!(stored.encrypted_data_key);
        row["extInfo"] = json!(more.to_string());
    }
    row
}

impl State {
    /// Publishes, unless the condition in the header fails.
    fn publish(&mut self, asked: &MockRequest, key: &Key, tags: &str) -> bool {
        if let Some(meanwhile) = self.meanwhile.take() {
            meanwhile(&mut self.configs);
        }
        let before = self.configs.all.get(key).cloned();
        let condition = asked
            .header("casMd5")
            .filter(|_| matches!(self.kind, Kind::Nacos3 | Kind::Nacos24));
        if condition.is_some_and(|md5| before.as_ref().is_some_and(|before| before.md5() != md5)) {
            return false;
        }
        let has_keys = matches!(self.kind, Kind::Nacos3 | Kind::Nacos24);
        let mut new = published(asked, before.as_ref(), tags, has_keys);
        if self.kind == Kind::RNacos {
            // This server stores no other attributes.
            new = Stored {
                content: new.content,
                kind: new.kind,
                description: new.description,
                ..Stored::default()
            };
        }
        self.configs.put(&key.0, &key.1, &key.2, new);
        true
    }

    fn history(&self, asked: &MockRequest, key: &Key) -> Value {
        let rows = self.configs.history.iter().enumerate().rev();
        let rows = rows.filter(|(_, row)| row.0 == *key);
        let rows: Vec<_> = rows.map(|(at, row)| history_row(at, row, false)).collect();
        json!({"totalCount": rows.len(), "pageItems": asked.page(&rows)})
    }

    fn history_detail(&self, asked: &MockRequest) -> Option<Value> {
        let at: usize = asked.text("nid").parse().ok()?;
        let row = self.configs.history.get(at)?;
        Some(history_row(at, row, true))
    }

    pub(crate) fn configs_v3(&mut self, asked: &MockRequest) -> Option<MockResponse> {
        let key = key(asked, ["namespaceId", "groupName", "dataId"]);
        let missing = || failure(404, 20_004, "resource not found", "Config not exist");
        if !is_legal(&key) && !asked.path.ends_with("/list") {
            return Some(failure(
                400,
                10_001,
                "parameter validate error",
                "Param 'dataId' is illegal",
            ));
        }
        Some(match (asked.verb.as_str(), asked.path.as_str()) {
            ("GET", "/v3/admin/cs/config") => match self.configs.all.get(&key) {
                None => missing(),
                Some(it) => success(&json!({
                    "dataId": key.2, "groupName": key.1, "namespaceId": key.0, "content": it.shown(self.has_plugin), "md5": it.md5(),
                    "type": it.kind, "appName": it.app, "desc": it.description, "configTags": it.tags,
                    "encryptedDataKey": it.encrypted_data_key,
                })),
            },
            ("POST", "/v3/admin/cs/config") if asked.text("content").trim().is_empty() => failure(
                400,
                10_000,
                "parameter missing",
                "Required parameter 'content' type String is not present",
            ),
            ("POST", "/v3/admin/cs/config") if self.publish(asked, &key, "configTags") => {
                success(&json!(true))
            }
            ("POST", "/v3/admin/cs/config") => failure(500, 20_005, "resource conflict", "Cas publish fail"),
            ("DELETE", "/v3/admin/cs/config") => {
                self.configs.remove(&key);
                success(&json!(true))
            }
            ("GET", "/v3/admin/cs/config/list") => {
                let rows = self.configs.like(&key).into_iter().map(|(key, it)| {
                    json!({"dataId": key.2, "groupName": key.1, "namespaceId": key.0, "md5": it.md5(), "type": it.kind,
                        "appName": it.app})
                });
                let rows: Vec<_> = rows.collect();
                success(&json!({"totalCount": rows.len(), "pageItems": asked.page(&rows)}))
            }
            ("GET", "/v3/client/cs/config") => self.configs.all.get(&key).map_or_else(missing, |it| {
                success(&json!({"content": it.content, "md5": it.md5(), "encryptedDataKey": it.encrypted_data_key}))
            }),
            ("GET", "/v3/admin/cs/config/listener") => success(&json!({"listenersStatus": {}})),
            ("GET", "/v3/admin/cs/history/list") => success(&self.history(asked, &key)),
            ("GET", "/v3/admin/cs/history") => self
                .history_detail(asked)
                .map_or_else(missing, |row| success(&row)),
            _ => return None,
        })
    }

    pub(crate) fn configs_v1(&mut self, asked: &MockRequest) -> Option<MockResponse> {
        let key = key(asked, ["tenant", "group", "dataId"]);
        let is_mock_of_r_nacos = self.kind == Kind::RNacos;
        Some(match (asked.verb.as_str(), asked.path.as_str()) {
            ("GET", "/v1/cs/configs") if asked.text("search") == "blur" => {
                let rows = self.configs.like(&key).into_iter().map(|(key, it)| {
                    json!({"dataId": key.2, "group": key.1, "tenant": key.0, "content": it.shown(self.has_plugin), "type": it.kind,
                        "md5": null, "appName": it.app})
                });
                let rows: Vec<_> = rows.collect();
                json(&json!({"totalCount": rows.len(), "pageItems": asked.page(&rows)}))
            }
            ("GET", "/v1/cs/configs") => match self.configs.all.get(&key) {
                None if asked.text("show") == "all" && !is_mock_of_r_nacos => {
                    (200, Vec::new(), String::new())
                }
                None => (404, Vec::new(), "config data not exist".to_owned()),
                Some(it) if asked.text("show") == "all" && !is_mock_of_r_nacos => json(&json!({
                    "dataId": key.2, "group": key.1, "tenant": key.0, "content": it.shown(self.has_plugin), "md5": it.md5(),
                    "type": it.kind, "appName": it.app, "desc": it.description, "configTags": it.tags, "use": it.purpose,
                    "effect": it.effect, "schema": it.schema, "encryptedDataKey": it.encrypted_data_key,
                })),
                Some(it) => (200, vec![("content-md5", it.md5())], it.content.clone()),
            },
            ("POST", "/v1/cs/configs") if self.publish(asked, &key, "config_tags") => json(&json!(true)),
            ("POST", "/v1/cs/configs") => (500, Vec::new(), "caused: Cas publish fail".to_owned()),
            ("DELETE", "/v1/cs/configs") => {
                self.configs.remove(&key);
                json(&json!(true))
            }
            _ if is_mock_of_r_nacos => return None,
            ("GET", "/v1/cs/configs/listener") => json(&json!({"lisentersGroupkeyStatus": {}})),
            ("GET", "/v1/cs/history") if asked.text("search") == "accurate" => {
                json(&self.history(asked, &key))
            }
            ("GET", "/v1/cs/history") => self
                .history_detail(asked)
                .map_or_else(|| (500, Vec::new(), String::new()), |row| json(&row)),
            _ => return None,
        })
    }
}
