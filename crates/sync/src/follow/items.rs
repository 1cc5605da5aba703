//! Syncs stored items, such as configs and persistent instances, by comparing each with its base.

pub(super) mod ai_resources;
pub(super) mod attributes;
pub(super) mod bases;
pub(super) mod configs;
pub(super) mod dubbo_mapping;
pub(super) mod finish_records;
pub(super) mod gray_versions;
pub(super) mod inventory;
pub(super) mod item_sync;
pub(super) mod links;
pub(super) mod local_items;
pub(super) mod mcp_namesakes;
pub(super) mod moved_instances;
pub(super) mod namespaces;
pub(super) mod persistent_instances;
pub(super) mod read_back;
pub(super) mod registries;
pub(super) mod remote_configs;
pub(super) mod secrets;
pub(super) mod selection;
