//! Gray versions of configs. The beta version can be read; tagged versions cannot be listed.

use serde_json::{Value, json};

use super::configs::{Key, key, published};
use super::mock::{Kind, MockRequest, MockResponse, State, json, success};

impl State {
    /// Publishes a gray version, if the request is for one. The `betaIps` header takes precedence over the `tag`
    /// parameter.
    fn publish_variant(&mut self, asked: &MockRequest, key: &Key, tags: &str) -> bool {
        let (audience, tag) = match (asked.header("betaIps"), asked.param("tag")) {
            _ if self.kind == Kind::RNacos => return false,
            (Some(addresses), _) if !addresses.is_empty() => (addresses.to_owned(), ""),
            (_, Some(tag)) if !tag.is_empty() => (String::new(), tag),
            _ => return false,
        };
        let has_keys = matches!(self.kind, Kind::Nacos3 | Kind::Nacos24);
        let new = published(asked, None, tags, has_keys);
        let place = (key.clone(), tag.to_owned());
        self.variants.insert(place, (audience, new));
        true
    }

    pub(crate) fn variants_v3(&mut self, asked: &MockRequest) -> Option<MockResponse> {
        let key = key(asked, ["namespaceId", "groupName", "dataId"]);
        Some(match (asked.verb.as_str(), asked.path.as_str()) {
            ("POST", "/v3/admin/cs/config") if self.publish_variant(asked, &key, "configTags") => {
                success(&json!(true))
            }
            ("GET", "/v3/admin/cs/config/beta") => match self.variants.get(&(key.clone(), String::new())) {
                None => success(&Value::Null),
                Some((addresses, it)) => {
                    let rule =
                        json!({"type": "beta", "version": "1.0.0", "expr": addresses, "priority": i32::MAX});
                    success(&json!({
                        "dataId": key.2, "groupName": key.1, "content": it.content, "md5": it.md5(), "type": it.kind,
                        "appName": it.app, "desc": null, "configTags": null, "encryptedDataKey": null,
                        "grayName": "beta", "grayRule": rule.to_string(),
                    }))
                }
            },
            ("DELETE", "/v3/admin/cs/config/beta") => {
                self.variants.remove(&(key, String::new()));
                success(&json!(true))
            }
            _ => return None,
        })
    }

    pub(crate) fn variants_v1(&mut self, asked: &MockRequest) -> Option<MockResponse> {
        let key = key(asked, ["tenant", "group", "dataId"]);
        Some(match (asked.verb.as_str(), asked.path.as_str()) {
            ("POST", "/v1/cs/configs") if self.publish_variant(asked, &key, "config_tags") => {
                json(&json!(true))
            }
            ("DELETE", "/v1/cs/configs") if asked.text("beta") == "true" => {
                self.variants.remove(&(key, String::new()));
                json(&json!({"code": 200, "message": "stop beta ok", "data": true}))
            }
            ("GET", "/v1/cs/configs") if asked.text("beta") == "true" => {
                let found = self.variants.get(&(key.clone(), String::new()));
                let found = found.map(|(addresses, it)| {
                    json!({"dataId": key.2, "group": key.1, "content": it.content, "md5": it.md5(), "appName": it.app,
                        "betaIps": addresses})
                });
                json(&json!({"code": 200, "message": "query beta ok", "data": found}))
            }
            _ => return None,
        })
    }
}
