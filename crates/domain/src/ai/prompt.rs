//! The content of a prompt.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// Maximum size of a prompt's template, in bytes.
pub const TEMPLATE_BYTES_MAX: usize = 1 << 20;

/// A variable of a prompt.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Variable {
    /// Name of the variable, written in the template as `{{name}}`.
    pub name: String,
    /// The value used when a client provides none.
    pub default_value: Option<String>,
    /// Description of the variable.
    pub description: Option<String>,
}

/// The content of a prompt. Clients substitute the variables; the server does not.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Prompt {
    /// The template text.
    pub template: String,
    /// Variables of the prompt.
    pub variables: Vec<Variable>,
}

impl Prompt {
    /// Parses stored content.
    ///
    /// # Errors
    /// The content is not a valid prompt.
    pub fn from_json(content: &[u8]) -> serde_json::Result<Prompt> {
        serde_json::from_slice(content)
    }

    /// Serializes the prompt for storage. The output is deterministic.
    ///
    /// # Errors
    /// Never fails in practice, because all fields are strings.
    pub fn to_json(&self) -> serde_json::Result<Bytes> {
        serde_json::to_vec(self).map(Bytes::from)
    }
}
