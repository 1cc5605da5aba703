//! The HTTP API of Nacos 2, as far as the commands use it for the items of a run.
//!
//! As in Nacos, only the content of an existing config can be written conditionally, the `md5` column can be outdated,
//! instance lists lag, and a console edit of an instance hides its registrations.

use std::collections::BTreeMap;

use domain::model::Md5;
use serde_json::{Value as Json, json};

use super::items::{Fields, GROUP, IP, Key, Value, WITH_BETA, all_keys};

pub(super) const LIST_DELAY_MS: u64 = 500;
/// How long the console edit of a deregistered instance is kept.
const OVERRIDE_EXPIRY_MS: u64 = 60_000;
pub(super) const MARKER: Key = Key::Config("", "rnacos.follow");

#[derive(Clone, Default)]
pub(super) struct Nacos {
    items: BTreeMap<Key, Fields>,
    /// The instances in `items` as they were registered, without console edits.
    registrations: BTreeMap<Key, Fields>,
    /// Console edits of instances, with their expiry.
    overrides: BTreeMap<Key, (Fields, u64)>,
    /// The config whose `md5` column does not match its content.
    pub(super) outdated_md5: Option<Key>,
    /// The state that instance lists show, and until when.
    stale_list: (BTreeMap<Key, Fields>, u64),
}

pub(super) struct Call {
    pub(super) method: http::Method,
    pub(super) path: String,
    /// Query, form and headers.
    pub(super) params: BTreeMap<String, String>,
}

impl Call {
    pub(super) fn get(&self, name: &str) -> &str {
        self.params.get(name).map_or("", String::as_str)
    }

    /// The single item that the request reads or writes.
    pub(super) fn key(&self) -> Option<Key> {
        let name = (self.get("tenant"), self.get("dataId"));
        match &*self.path {
            "/v1/cs/configs" if self.get("beta") == "true" || !self.get("betaips").is_empty() => {
                (name == ("", WITH_BETA)).then_some(Key::Beta)
            }
            "/v1/cs/configs" => all_keys()
                .chain([MARKER])
                .find(|key| matches!(key, Key::Config(tenant, id) if (*tenant, *id) == name)),
            "/v1/console/namespaces" => Some(Key::Namespace),
            "/v1/ns/service" | "/v1/ns/catalog/service" => Some(Key::Service),
            "/v1/ns/instance" => self.get("port").parse().ok().map(Key::Instance),
            _ => None,
        }
    }

    /// The value that a write request asks for.
    pub(super) fn value(&self, key: Key) -> Value {
        let metadata: Json = serde_json::from_str(self.get("metadata")).unwrap_or_default();
        let field = |name| match name {
            "name" => format!("{}{}", self.get("namespaceName"), self.get("namespaceShowName")),
            "zone" => metadata["zone"].as_str().unwrap_or_default().to_owned(),
            name => self.get(name).to_owned(),
        };
        (self.method != http::Method::DELETE).then(|| {
            key.fields()
                .iter()
                .map(|(name, _)| (*name, field(*name)))
                .collect()
        })
    }
}

impl Nacos {
    pub(super) fn get(&self, key: Key) -> Value {
        self.items.get(&key).cloned()
    }

    /// Writes an item. With `updates`, this is an edit of an existing item in the console.
    pub(super) fn put(&mut self, now: u64, key: Key, mut value: Value, updates: bool) {
        self.outdated_md5.take_if(|outdated| *outdated == key);
        let exists = self.items.contains_key(&key);
        if let Key::Instance(_) = key {
            if self.stale_list.1 <= now {
                self.stale_list = (self.items.clone(), now + LIST_DELAY_MS);
            }
            value = self.put_instance(now, key, value, updates);
        }
        match value {
            Some(_) if updates && !exists && key != Key::Service => None,
            Some(fields) => self.items.insert(key, fields),
            None => self.items.remove(&key),
        };
    }

    /// Stores a registration, or replaces the console edit. Returns the registration with the edit applied.
    fn put_instance(&mut self, now: u64, key: Key, value: Value, updates: bool) -> Value {
        self.overrides.retain(|_, (_, expiry)| now < *expiry);
        match value {
            Some(edit) if updates => drop(self.overrides.insert(key, (edit, u64::MAX))),
            Some(registration) => drop(self.registrations.insert(key, registration)),
            None => drop(self.registrations.remove(&key)),
        }

        let mut listed = self.registrations.get(&key).cloned();
        if let Some((edit, expiry)) = self.overrides.get_mut(&key) {
            if let Some(listed) = &mut listed {
                *expiry = u64::MAX;
                listed.extend(edit.clone().into_iter().filter(|(_, text)| !text.is_empty()));
            } else {
                *expiry = now + OVERRIDE_EXPIRY_MS;
            }
        }
        listed
    }

    /// The response to a write that Nacos rejects.
    pub(super) fn rejection(&self, call: &Call, key: Key) -> Option<(u16, String)> {
        let it = self.items.get(&key)?;
        match key {
            Key::Namespace if call.method == http::Method::POST => Some((200, "false".to_owned())),
            Key::Config(..) if !["", &self.md5_column(key, it)].contains(&call.get("casmd5")) => Some((
                500,
                "caused: Cas publish fail, server md5 may have changed.;".to_owned(),
            )),
            _ => None,
        }
    }

    pub(super) fn read(&self, now: u64, call: &Call) -> (u16, String) {
        let item = call.key().and_then(|key| Some((key, self.items.get(&key)?)));
        let has_service = ["", "public"].contains(&call.get("namespaceId"));
        let body = match &*call.path {
            "/v1/console/server/state" => json!({"version": "2.3.2", "auth_enabled": "false"}),
            "/v1/console/namespaces" => {
                let row = |id, name: &str| json!({"namespace": id, "namespaceShowName": name, "configCount": self.configs(id).len()});
                let rows = [Some(row("", "public")), item.map(|(_, it)| row("dev", &it["name"]))];
                json!({"code": 200, "data": Vec::from_iter(rows.into_iter().flatten())})
            }
            "/v1/cs/configs" => return self.read_configs(call, item),
            "/v1/ns/service/names" => json!({"services": {"public": ["G@@db"]}}),
            "/v1/ns/service/subscribers" => json!({"subscribers": [], "count": 0}),
            "/v1/ns/catalog/services" if call.get("withInstances") == "true" => json!(Vec::from_iter(has_service.then(|| {
                json!({"serviceName": "db", "groupName": GROUP, "clusterMap": {"DEFAULT": {"hosts": self.instances(now, None)}}})
            }))),
            "/v1/ns/catalog/services" => {
                let rows = Vec::from_iter(has_service.then(|| json!({"name": "db", "groupName": GROUP})));
                json!({"count": rows.len(), "serviceList": rows})
            }
            "/v1/ns/catalog/service" => {
                let threshold: f64 = item.map_or(0.0, |(_, it)| it["protectThreshold"].parse().expect("a number"));
                json!({"service": {"protectThreshold": threshold}, "clusters": [{"name": "DEFAULT"}]})
            }
            "/v1/ns/catalog/instances" => {
                let rows = self.instances(now, Some(false));
                json!({"count": rows.len(), "list": rows})
            }
            "/v1/ns/instance/list" => {
                json!({"hosts": Vec::from_iter(self.instances(now, Some(false)).into_iter().filter(|it| it["enabled"] == true))})
            }
            _ => return (404, r#"{"status":404,"message":"No message available"}"#.to_owned()),
        };
        (200, body.to_string())
    }

    fn read_configs(&self, call: &Call, item: Option<(Key, &Fields)>) -> (u16, String) {
        let body = match item {
            _ if !call.get("search").is_empty() => {
                let [number, size] =
                    ["pageNo", "pageSize"].map(|name| call.get(name).parse::<usize>().expect("a number"));
                let all = self.configs(call.get("tenant"));
                let page = all
                    .iter()
                    .skip((number - 1) * size)
                    .take(size)
                    .map(|(tenant, id, it)| {
                        let group = if Key::Config(tenant, id) == MARKER {
                            "DEFAULT_GROUP"
                        } else {
                            GROUP
                        };
                        json!({"tenant": tenant, "group": group, "dataId": id, "content": it["content"]})
                    });
                json!({"totalCount": all.len(), "pageItems": Vec::from_iter(page)})
            }
            _ if call.get("beta") == "true" => {
                json!({"code": 200, "data": item.map(|(_, it)| json!({"betaIps": IP, "content": it["content"]}))})
            }
            None if call.get("show") == "all" => return (200, String::new()),
            None => return (404, "config data not exist".to_owned()),
            Some((key, it)) if call.get("show") == "all" => json!({
                "tenant": call.get("tenant"), "dataId": call.get("dataId"), "md5": self.md5_column(key, it),
                "content": it["content"], "type": it["type"], "desc": it["desc"],
            }),
            Some((_, it)) => return (200, it["content"].clone()),
        };
        (200, body.to_string())
    }

    fn md5_column(&self, key: Key, it: &Fields) -> String {
        Md5::of(if self.outdated_md5 == Some(key) {
            b"outdated"
        } else {
            it["content"].as_bytes()
        })
        .to_string()
    }

    fn configs(&self, wanted: &str) -> Vec<(&'static str, &'static str, &Fields)> {
        let rows = self.items.iter().filter_map(|(key, it)| match *key {
            Key::Config(tenant, id) if [tenant, "*"].contains(&wanted) => Some((tenant, id, it)),
            _ => None,
        });
        rows.collect()
    }

    fn instances(&self, now: u64, ephemeral: Option<bool>) -> Vec<Json> {
        let listed = if now < self.stale_list.1 {
            &self.stale_list.0
        } else {
            &self.items
        };
        let rows = listed.iter().filter_map(|(key, it)| {
            let Key::Instance(port) = key else { return None };
            Some(json!({
                "ip": IP, "port": port, "clusterName": "DEFAULT", "healthy": true, "ephemeral": ephemeral,
                "weight": it["weight"].parse::<f64>().expect("a number"), "enabled": it["enabled"] == "true",
                "metadata": {"zone": it["zone"]},
            }))
        });
        rows.collect()
    }
}
