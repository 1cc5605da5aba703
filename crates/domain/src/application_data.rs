//! The configs that applications write for themselves: Dubbo's mappings and metadata, and the storage of the AI
//! registry.
//!
//! They describe what runs in one namespace, so pushes, pruning, promotions and wildcard approval rules leave them
//! alone. A group alone never decides, because people keep their own configs in the same groups.
//!
//! IMPORTANT: the state machine uses this definition for approval rules. Changing it needs a new feature level.

use serde::{Deserialize, Serialize};

use crate::ai::config_ownership::{is_agent_config, is_mcp_config_name};
use crate::model::{Attributes, ConfigKey};

/// The config group of Dubbo's mappings.
pub const DUBBO_MAPPING_GROUP: &str = "mapping";

/// The default group of Dubbo's metadata report, and of the settings and traffic rules that people write for Dubbo.
pub const DUBBO_GROUP: &str = "dubbo";

/// What follows the last dot in the names of config files, and of Dubbo's rules other than its routers.
const CONFIG_EXTENSIONS: [&str; 17] = [
    "cfg",
    "conf",
    "configurators",
    "csv",
    "env",
    "htm",
    "html",
    "ini",
    "json",
    "meshapprule",
    "migration",
    "properties",
    "toml",
    "txt",
    "xml",
    "yaml",
    "yml",
];

/// A kind of config that applications write for themselves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ApplicationData {
    /// Records which applications provide a Dubbo interface.
    DubboMapping,
    /// Describes a Dubbo service or application.
    DubboMetadata,
    /// Stores a part of an MCP server or an agent.
    AiEntry,
}

impl ApplicationData {
    /// Classifies a config; `None` for an ordinary one. Only the configs of agents depend on the attributes, namely on
    /// the tags and the application name.
    pub fn of(group: &str, data_id: &str, attributes: &Attributes) -> Option<ApplicationData> {
        if is_agent_config(group, attributes) {
            return Some(ApplicationData::AiEntry);
        }
        ApplicationData::of_name(group, data_id)
    }

    /// Classifies a config whose attributes are unknown. This does not recognize the configs of agents, which can have
    /// any Data ID.
    pub fn of_name(group: &str, data_id: &str) -> Option<ApplicationData> {
        if is_mapping_name(group, data_id) || is_dubbo_2_mapping(group, data_id) {
            Some(ApplicationData::DubboMapping)
        } else if is_service_metadata(group, data_id) || is_application_metadata(group, data_id) {
            Some(ApplicationData::DubboMetadata)
        } else if is_mcp_config_name(group, data_id) {
            Some(ApplicationData::AiEntry)
        } else {
            None
        }
    }
}

/// Whether a config is only internal storage for an MCP server or an agent.
pub fn is_internal_ai_config(key: &ConfigKey, attributes: &Attributes) -> bool {
    ApplicationData::of(key.group(), key.data_id(), attributes) == Some(ApplicationData::AiEntry)
}

/// Whether a config is a mapping of Dubbo 3, which is named after an interface and lists applications.
pub fn is_mapping_name(group: &str, data_id: &str) -> bool {
    group == DUBBO_MAPPING_GROUP && is_interface_name(data_id)
}

/// Whether Dubbo applications write mappings or metadata in this group.
pub(crate) fn is_dubbo_group(group: &str) -> bool {
    let is_dubbo_2_mapping_group = group.strip_prefix("mapping-").is_some_and(is_interface_name);
    group == DUBBO_MAPPING_GROUP || group == DUBBO_GROUP || is_dubbo_2_mapping_group || is_revision(group)
}

/// Whether a Data ID ends like that of a config file or a Dubbo rule, such as `app.yaml` or `shop.tag-router`.
pub(crate) fn has_config_extension(data_id: &str) -> bool {
    let last_field = data_id.rsplit(':').next().unwrap_or(data_id);
    let Some((_, extension)) = last_field.rsplit_once('.') else {
        return false;
    };
    let is_known = |known: &&str| known.eq_ignore_ascii_case(extension);
    extension.ends_with("-router") || CONFIG_EXTENSIONS.iter().any(is_known)
}

/// Dubbo 2.7 writes one config for each application, in the group `mapping-INTERFACE`.
fn is_dubbo_2_mapping(group: &str, data_id: &str) -> bool {
    group.strip_prefix("mapping-").is_some_and(is_interface_name) && is_application_name(data_id)
}

/// The definition of a service is named `INTERFACE:VERSION:GROUP:SIDE:APPLICATION`. Version and group can be empty, and
/// early releases of Dubbo 2.7 omit them. An exported URL has `PROTOCOL:revisionREVISION` in place of the application.
fn is_service_metadata(group: &str, data_id: &str) -> bool {
    if group != DUBBO_GROUP || has_config_extension(data_id) {
        return false;
    }

    let fields: Vec<&str> = data_id.split(':').collect();
    let (interface, side) = match fields[..] {
        [interface, _, _, side, _, revision] if revision.starts_with("revision") => (interface, side),
        [interface, .., side, application] if fields.len() <= 5 && !application.is_empty() => {
            (interface, side)
        }
        _ => return false,
    };
    !interface.is_empty() && matches!(side, "provider" | "consumer")
}

/// With `metadata-type=remote`, an application describes itself in a group that is the MD5 of its services.
fn is_application_metadata(group: &str, data_id: &str) -> bool {
    is_revision(group) && is_application_name(data_id)
}

fn is_revision(group: &str) -> bool {
    group.len() == 32 && group.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Whether this is the name of a type, with or without a package. Dubbo replaces the `$` of a nested type with
/// underscores.
fn is_interface_name(name: &str) -> bool {
    let is_type_name = match name.rsplit_once('.') {
        Some((_, type_name)) => type_name.contains(char::is_uppercase) && !type_name.contains('-'),
        None => {
            name.starts_with(char::is_uppercase) && name.contains(char::is_lowercase) && !name.contains('-')
        }
    };
    let is_name_character =
        |character: char| character.is_alphanumeric() || matches!(character, '_' | '.' | '-');
    is_type_name && name.chars().all(is_name_character) && !has_config_extension(name)
}

fn is_application_name(name: &str) -> bool {
    !name.contains(':') && !has_config_extension(name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ai::agent::AGENT_TAG;

    const REVISION: &str = "5f0c1b7e9a3d4c2b8e6f7a1d0c9b3e24";

    #[test]
    fn configs_that_dubbo_writes_are_recognized() {
        let mappings = [
            ("mapping", "com.example.OrderService"),
            ("mapping", "com.example.orderService"),
            ("mapping", "shop.Shop___Stock"),
            ("mapping", "Greeter"),
            ("mapping", "com.example.user-api.UserProvider"),
            ("mapping-com.example.OrderService", "order"),
        ];
        for (group, data_id) in mappings {
            let kind = ApplicationData::of_name(group, data_id);
            assert_eq!(kind, Some(ApplicationData::DubboMapping), "{group}/{data_id}");
        }

        let metadata = [
            ("dubbo", "com.example.OrderService:::provider:order"),
            ("dubbo", "com.example.OrderService:1.0.0:blue:consumer:shop"),
            ("dubbo", "com.example.OrderService:provider:order"),
            ("dubbo", "com.example.OrderService:::provider:api-router"),
            ("dubbo", "com.example.OrderService:::provider:dubbo:revision8123"),
            (REVISION, "order"),
            (REVISION, "com.example.order"),
            (&REVISION.to_uppercase(), "order"),
        ];
        for (group, data_id) in metadata {
            let kind = ApplicationData::of_name(group, data_id);
            assert_eq!(kind, Some(ApplicationData::DubboMetadata), "{group}/{data_id}");
        }
    }

    #[test]
    fn configs_of_people_in_the_same_groups_are_ordinary() {
        let ordinary = [
            ("dubbo", "dubbo.properties"),
            ("dubbo", "order.configurators"),
            ("dubbo", "com.example.OrderService:1.0.0:provider.configurators"),
            ("dubbo", "com.example.OrderService:provider:blue.configurators"),
            ("dubbo", "com.example.OrderService:provider:blue.condition-router"),
            ("dubbo", "com.example.OrderService::"),
            ("dubbo", "order.tag-router"),
            ("dubbo", "order.MESHAPPRULE"),
            ("mapping", "routes"),
            ("mapping", "ROUTES"),
            ("mapping", "Shop-Routes"),
            ("mapping", "routes.yaml"),
            ("mapping", "Routes.JSON"),
            ("mapping-rules", "order"),
            (REVISION, "order.yaml"),
            (REVISION, "dubbo.properties"),
            (&REVISION[1..], "order"),
            ("DEFAULT_GROUP", "com.example.OrderService"),
            ("DEFAULT_GROUP", "com.example.OrderService:::provider:order"),
            ("mcp-server", "application.yaml"),
            ("agent", "settings"),
        ];
        for (group, data_id) in ordinary {
            let kind = ApplicationData::of(group, data_id, &Attributes::default());
            assert_eq!(kind, None, "{group}/{data_id}");
        }
    }

    #[test]
    fn mcp_servers_are_recognized_by_name_and_agents_by_their_tag() {
        let entry = Some(ApplicationData::AiEntry);
        assert_eq!(
            ApplicationData::of_name("mcp-server-versions", "7-mcp-versions.json"),
            entry
        );
        assert_eq!(
            ApplicationData::of_name("mcp-tools", "7-1.0.0-mcp-tools.json"),
            entry
        );

        let tagged = Attributes {
            app_name: "planner".into(),
            tags: [AGENT_TAG.into()].into_iter().collect(),
            ..Attributes::default()
        };
        assert_eq!(ApplicationData::of("agent", "planner", &tagged), entry);
        assert_eq!(ApplicationData::of("DEFAULT_GROUP", "planner", &tagged), None);
    }
}
