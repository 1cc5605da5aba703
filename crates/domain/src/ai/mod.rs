//! The registry of what programs with language models use: MCP servers, agents, prompts and skills.
//!
//! - [`mcp`] and [`agent`]: MCP servers and agents are ordinary configs, whose names and contents gateways know. These
//!   modules make and read such configs. `summary` has what both share.
//! - [`resource`]: prompts and skills have versions with a life cycle. These are its rules; [`version`] orders versions.
//! - [`prompt`] and [`skill`]: their contents. Anybody may have made the file of a skill.
//! - [`copy`]: a version of a prompt or skill on its way to another registry.
//!
//! All functions depend only on their arguments: no clock, no random number, no lookup.

pub mod agent;
pub mod change;
pub mod copy;
pub mod mcp;
pub mod owner;
pub mod prompt;
pub mod resource;
pub mod skill;
mod summary;
pub mod version;

use serde_json::{Map, Value};

/// A JSON object with open content. Fields that this server does not know are kept.
pub type Object = Map<String, Value>;

/// A text of an object; `None` if it is missing, no text, or blank.
pub fn text<'a>(object: &'a Object, name: &str) -> Option<&'a str> {
    let text = object.get(name)?.as_str()?;
    (!text.trim().is_empty()).then_some(text)
}

/// A list of an object; empty if there is none.
pub fn list<'a>(object: &'a Object, name: &str) -> &'a [Value] {
    object
        .get(name)
        .and_then(Value::as_array)
        .map_or(&[], Vec::as_slice)
}

/// Removes fields that are null. Clients of Nacos write all fields, and readers treat a missing one as null.
pub fn without_nulls(mut object: Object) -> Object {
    object.retain(|_, value| !value.is_null());
    object
}

/// The name in `NAME::VERSION`, which is the service of a version of an MCP server or an agent. Both parts may contain
/// colons, so two pairs can give one text. The service belongs to the pair with the longest name.
pub fn name_in_service(service: &str) -> Option<&str> {
    service.rsplit_once("::").map(|(name, _)| name)
}

/// Time as the registry shows it: `2026-11-22T10:10:48Z`.
pub fn utc(ms: i64) -> String {
    format!("{}Z", crate::model::date_time(ms).replace(' ', "T"))
}
