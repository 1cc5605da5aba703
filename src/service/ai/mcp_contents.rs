//! The configs of an MCP server, as a release writes them.

use serde_json::Value;
use serde_json::value::RawValue;

use super::Document;
use crate::service::caller::Caller;
use crate::service::config::{Configs, Together};
use domain::ai::mcp::{self, Summary};
use domain::ai::{Object, text, utc};
use domain::config::batch::Expected;
use domain::model::{ConfigKey, NamespaceId};
use engine::error::Result;

/// The configs of a version.
pub(super) struct Contents<'a> {
    pub(super) id: &'a str,
    pub(super) version: &'a str,
    pub(super) tools: Option<&'a RawValue>,
    pub(super) resources: Option<&'a RawValue>,
}

impl Contents<'_> {
    /// Adds to a specification what the registry knows of it.
    pub(super) fn complete(&self, server: &mut Object, now_ms: i64) {
        let mut capabilities = Vec::new();
        let references = [
            (
                "toolsDescriptionRef",
                self.tools,
                "TOOL",
                mcp::tools_id(self.id, self.version),
            ),
            (
                "resourceDescriptionRef",
                self.resources,
                "RESOURCE",
                mcp::resources_id(self.id, self.version),
            ),
        ];
        for (name, part, capability, data_id) in references {
            server.remove(name);
            if part.is_some() {
                server.insert(name.to_owned(), data_id.into());
                capabilities.push(Value::from(capability));
            }
        }
        let detail = serde_json::json!({"version": self.version, "release_date": utc(now_ms)});
        server.insert("capabilities".to_owned(), capabilities.into());
        server.insert("id".to_owned(), self.id.into());
        server.insert("version".to_owned(), self.version.into());
        server.insert("versionDetail".to_owned(), detail);
        server.entry("enabled").or_insert(true.into());
    }

    /// Adds the configs to changes that are made together, in the order in which gateways look for them.
    pub(super) fn publish(
        &self,
        configs: &Configs,
        namespace: &NamespaceId,
        server: &Object,
        changes: &mut Together,
        caller: &Caller,
    ) -> Result<()> {
        let name = text(server, "name").unwrap_or_default();
        let parts = [
            (mcp::TOOLS, mcp::tools_id(self.id, self.version), self.tools),
            (
                mcp::RESOURCES,
                mcp::resources_id(self.id, self.version),
                self.resources,
            ),
        ];
        let document = |group, data_id, content| Document {
            namespace,
            group,
            data_id,
            content,
            name,
            tags: mcp::TAG.to_owned(),
        };
        for (group, data_id, part) in &parts {
            match part {
                Some(part) => document(*group, data_id.as_str(), part.get().to_owned()).publish(
                    configs,
                    changes,
                    Expected::Anything,
                    caller,
                )?,
                // A version that is released again may have had one before.
                None => {
                    let key = ConfigKey::new(namespace, group, data_id);
                    if configs.state.get(&key).is_some() {
                        changes.remove(configs, key, Expected::Anything, caller);
                    }
                }
            }
        }
        let content = Value::Object(server.clone()).to_string();
        let data_id = mcp::server_id(self.id, self.version);
        document(mcp::SERVERS, &data_id, content).publish(configs, changes, Expected::Anything, caller)
    }
}

/// Groups and data ids of a version's configs, in the order in which they are removed.
pub(super) fn of_version(id: &str, version: &str) -> [(&'static str, String); 3] {
    [
        (mcp::SERVERS, mcp::server_id(id, version)),
        (mcp::RESOURCES, mcp::resources_id(id, version)),
        (mcp::TOOLS, mcp::tools_id(id, version)),
    ]
}

/// Adds the publish of a summary to changes that are made together.
pub(super) fn publish_summary(
    configs: &Configs,
    namespace: &NamespaceId,
    id: &str,
    summary: &Summary,
    changes: &mut Together,
    expected: Expected,
    caller: &Caller,
) -> Result<()> {
    let data_id = mcp::summary_id(id);
    let document = Document {
        namespace,
        group: mcp::VERSIONS,
        data_id: &data_id,
        content: summary.write(),
        name: summary.name(),
        tags: format!("{},mcpServerName={}", mcp::TAG, summary.name()),
    };
    document.publish(configs, changes, expected, caller)
}
