//! The AI registry: MCP servers, agents, prompts and skills.
//!
//! - [`mcp`] and [`agent`]: MCP servers and agents are ordinary configs, whose names and contents gateways depend on.
//!   These modules build and parse such configs. [`summary`] has their shared code.
//! - [`prompts_and_skills`]: the life cycle rules for versions of prompts and skills; [`version`] orders versions.
//! - [`prompt`] and [`skill`]: their contents. A skill's zip file is untrusted input.
//! - [`copy`]: transfer of a prompt or skill version to another registry.
//! - [`entries`]: which entry a config belongs to; [`entry_copy`]: which entries may be copied to another namespace.
//! - [`promotion`]: what the target of a promotion keeps of an MCP server or agent.
//!
//! All functions are pure: they use no clock, random numbers or lookups.

pub mod agent;
pub mod change;
pub mod config_ownership;
pub mod copy;
pub mod entries;
pub mod entry_copy;
pub mod mcp;
pub mod promotion;
pub mod prompt;
pub mod prompts_and_skills;
pub mod skill;
pub mod summary;
pub mod version;

use serde_json::{Map, Value};

/// A JSON object without a fixed schema. Unknown fields are preserved.
pub type JsonObject = Map<String, Value>;

/// A string field of an object; `None` if it is missing, not a string, or blank.
pub fn string_field<'a>(object: &'a JsonObject, name: &str) -> Option<&'a str> {
    let text = object.get(name)?.as_str()?;
    (!text.trim().is_empty()).then_some(text)
}

/// An array field of an object; empty if it is missing.
pub fn array_field<'a>(object: &'a JsonObject, name: &str) -> &'a [Value] {
    object
        .get(name)
        .and_then(Value::as_array)
        .map_or(&[], Vec::as_slice)
}

/// Removes null fields. Nacos clients write all fields, and a missing field is parsed as null.
pub fn without_nulls(mut object: JsonObject) -> JsonObject {
    object.retain(|_, value| !value.is_null());
    object
}

/// Extracts the name from `NAME::VERSION`, the service name of an MCP server or agent version. Both parts may contain
/// colons, so the split can be ambiguous; the last `::` is used, which gives the longest name.
pub fn resource_name_from_service_name(service: &str) -> Option<&str> {
    service.rsplit_once("::").map(|(name, _)| name)
}

/// Formats a timestamp for the AI registry: `2026-11-22T10:10:48Z`.
pub fn format_utc_timestamp(ms: i64) -> String {
    format!("{}Z", crate::model::format_date_time(ms).replace(' ', "T"))
}
