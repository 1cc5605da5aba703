//! The content of a prompt.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// Maximum size of a prompt's template, in bytes.
pub const TEMPLATE_BYTES_MAX: usize = 1 << 20;

/// A variable of a prompt.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Variable {
    /// Name of the variable, which stands in the template as `{{name}}`.
    pub name: String,
    /// The text for programs that give none.
    pub default_value: Option<String>,
    /// What it means.
    pub description: Option<String>,
}

/// The content of a prompt. Programs fill in the variables, not this server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prompt {
    /// The text.
    pub template: String,
    /// Variables of the prompt.
    pub variables: Vec<Variable>,
}

impl Prompt {
    /// Reads a stored content.
    ///
    /// # Errors
    /// It is not that of a prompt.
    pub fn read(content: &[u8]) -> serde_json::Result<Prompt> {
        serde_json::from_slice(content)
    }

    /// The content as it is stored. The same prompt gives the same bytes.
    ///
    /// # Errors
    /// None in practice: all fields are texts.
    pub fn write(&self) -> serde_json::Result<Bytes> {
        serde_json::to_vec(self).map(Bytes::from)
    }
}
