//! What happens to a config with a syntax error, for each namespace and for patterns of names.

use serde::{Deserialize, Serialize};

use crate::config::Pattern;

/// Maximum number of patterns of a namespace.
pub const PATTERNS_MAX: usize = 100;

/// What happens to a config with a syntax error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    /// It is published. Nothing is checked.
    #[default]
    Off,
    /// It is published, and the publisher is told.
    Warn,
    /// It is refused.
    Refuse,
}

impl Mode {
    /// The mode with this name.
    pub fn from_name(name: &str) -> Option<Mode> {
        match name {
            "off" => Some(Mode::Off),
            "warn" => Some(Mode::Warn),
            "refuse" => Some(Mode::Refuse),
            _ => None,
        }
    }
}

/// The mode for some configs of a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Rule {
    /// Data ID, in which `*` stands for any characters.
    pub data_id: String,
    /// The mode.
    pub mode: Mode,
}

/// The rules of a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Rules {
    /// For all configs that no pattern matches.
    pub mode: Mode,
    /// Exceptions. The first one that matches counts.
    pub patterns: Vec<Rule>,
}

impl Rules {
    /// The mode for a config.
    pub fn mode_of(&self, data_id: &str) -> Mode {
        let mut patterns = self.patterns.iter();
        let found = patterns.find(|rule| Pattern::blur(&rule.data_id).matches(data_id));
        found.map_or(self.mode, |rule| rule.mode)
    }
}
