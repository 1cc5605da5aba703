//! Fills namespaces and reads them over HTTP, which costs less than commands.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::cases::{NamespaceSetup, Section, TargetState, Version};
use crate::commands::auth_server::TestServer;
use support::http::{Request, build_zip, request};

const SECRETS_PATH: &str = "/v3/admin/rnacos/secrets";

/// A config to publish: its group, its Data ID and its version.
type Config<'a> = (&'a str, &'a str, Version);

/// The MD5 and the attributes of a stored config.
#[derive(PartialEq)]
pub(super) struct StoredConfig {
    pub(super) md5: Value,
    pub(super) attributes: Value,
}

pub(super) struct Namespace<'a> {
    pub(super) server: &'a TestServer,
    pub(super) id: String,
}

impl<'a> Namespace<'a> {
    pub(super) fn create(server: &'a TestServer, id: String) -> Namespace<'a> {
        let namespace = Namespace { server, id };
        let creation = namespace.request("POST", "/v3/admin/core/namespace");
        send(creation.query(&[("namespaceName", &namespace.id)]));
        namespace
    }

    /// A request of the administrator with the parameter `namespaceId`.
    pub(super) fn request(&self, method: &str, path: &str) -> Request {
        self.request_without_id(method, path)
            .query(&[("namespaceId", &self.id)])
    }

    pub(super) fn request_without_id(&self, method: &str, path: &str) -> Request {
        request(self.server.node.http_address(), method, &format!("/nacos{path}")).bearer(&self.server.token)
    }

    pub(super) fn fill_as_source(&self, section: &Section) {
        let cases = section.cases.iter();
        let configs = cases.map(|case| (case.group, case.data_id.as_str(), case.source));
        self.fill(configs.collect(), &section.source);
    }

    pub(super) fn fill_as_target(&self, section: &Section) {
        let configs = section.cases.iter().filter_map(|case| match case.target {
            TargetState::Stored(version) => Some((case.group, case.data_id.as_str(), version)),
            TargetState::Counterpart(data_id, version) => Some((case.group, data_id, version)),
            TargetState::Absent | TargetState::Inherited(_) => None,
        });
        self.fill(configs.collect(), &section.target);
    }

    pub(super) fn fill_as_parent(&self, section: &Section) {
        let configs = section.cases.iter().filter_map(|case| match case.target {
            TargetState::Inherited(version) => Some((case.group, case.data_id.as_str(), version)),
            _ => None,
        });
        self.fill(configs.collect(), &NamespaceSetup::default());
    }

    /// References stay literal only if they are imported from a registry before their secret exists. A mark needs its key.
    fn fill(&self, configs: Vec<Config<'_>>, setup: &NamespaceSetup) {
        let mut imported = Vec::new();
        let mut published = Vec::new();
        for (group, data_id, version) in configs {
            if version.is_literal {
                imported.push(json!({
                    "item": "config", "namespace": self.id, "group": group, "name": data_id, "content": version.content,
                }));
                continue;
            }
            let label = Some(version.label).filter(|label| !label.is_empty());
            published.push(json!({
                "namespaceId": self.id, "groupName": group, "dataId": data_id, "content": version.content,
                "type": version.kind, "desc": label, "configTags": label, "appName": label,
            }));
        }

        if !imported.is_empty() {
            let path = "/v3/console/rnacos/import?source=dump.sql&ignoreBase=true";
            let done = send(self.request_without_id("POST", path).json(json!(imported)));
            let mut results = done["results"].as_array().expect("results").iter();
            assert!(results.all(|result| result["outcome"] == "created"), "{done}");
        }
        if let Some(name) = setup.secret {
            let secret = json!({"namespaceId": self.id, "name": name, "value": "hidden-value"});
            send(self.request_without_id("POST", SECRETS_PATH).json(secret));
        }
        if !published.is_empty() {
            send(self.release(published));
        }
        if let Some(mark) = setup.mark {
            let settings = self.request("PUT", "/v3/console/rnacos/namespaces");
            send(settings.query(&[("allow", &json!([mark]).to_string())]));
        }
    }

    /// Removes what [`Namespace::fill_as_source`] has added, except the mark.
    pub(super) fn clear_source(&self, section: &Section) {
        let cases = section.cases.iter();
        let removals = cases
            .map(|case| json!({"namespaceId": self.id, "groupName": case.group, "dataId": case.data_id}));
        send(self.release(removals.collect()));
        if let Some(name) = section.source.secret {
            send(self.request("DELETE", SECRETS_PATH).query(&[("name", name)]));
        }
    }

    pub(super) fn release(&self, changes: Vec<Value>) -> Request {
        self.request_without_id("POST", "/v3/console/rnacos/releases")
            .json(json!({"changes": changes}))
    }

    pub(super) fn set_parent(&self, parent: &Namespace<'_>) {
        let link = self.request("PUT", "/v3/console/rnacos/namespaces/parent");
        send(link.query(&[("parent", &parent.id)]));
    }

    /// The configs that the namespace stores, by `GROUP/DATA_ID`.
    pub(super) fn stored_configs(&self) -> BTreeMap<String, StoredConfig> {
        let listing = self.request("GET", "/v3/admin/cs/config/names?attributes=true");
        let mut configs = BTreeMap::new();
        for line in listing.send_blocking().assert_ok().body.lines() {
            let (group, data_id, _, md5, attributes): (String, String, Value, Value, Value) =
                serde_json::from_str(line).expect("a config");
            configs.insert(format!("{group}/{data_id}"), StoredConfig { md5, attributes });
        }
        configs
    }

    pub(super) fn content(&self, group: &str, data_id: &str) -> Value {
        let name = [("groupName", group), ("dataId", data_id)];
        send(self.request("GET", "/v3/admin/cs/config").query(&name))["content"].take()
    }

    /// The body of a request that clones all configs.
    pub(super) fn clone_selection(&self) -> Value {
        let page = send(self.request("GET", "/v3/admin/cs/config/list?pageNo=1&pageSize=100"));
        let configs = page["pageItems"].as_array().expect("configs").iter();
        configs.map(|config| json!({"cfgId": config["id"]})).collect()
    }

    pub(super) fn export(&self) -> Vec<u8> {
        let export = self.request("GET", "/v3/admin/cs/config/export");
        export.send_blocking().assert_ok().bytes().to_vec()
    }
}

/// Sends a request that must succeed, and returns its data.
#[track_caller]
pub(super) fn send(request: Request) -> Value {
    request.send_blocking().data()
}

/// The source configs as Nacos 2 exports them.
pub(super) fn nacos_export(section: &Section) -> Vec<u8> {
    let mut manifest = "metadata:\n".to_owned();
    let mut files = Vec::new();
    for case in &section.cases {
        let Version {
            content, kind, label, ..
        } = case.source;
        manifest += &format!("- dataId: '{}'\n  group: {}\n", case.data_id, case.group);
        manifest += &format!("  type: {kind}\n  appName: '{label}'\n");
        if !label.is_empty() {
            manifest += &format!("  desc: {label}\n");
        }
        files.push((format!("{}/{}", case.group, case.data_id), content.as_bytes()));
    }
    files.push((".metadata.yml".to_owned(), manifest.as_bytes()));
    build_zip(&files)
}
