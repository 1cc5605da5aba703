//! How configs with syntax errors are handled, per namespace and per Data ID pattern. The checks themselves are in
//! the crate `syntax`.

use serde::{Deserialize, Serialize};

use crate::config::Pattern;

/// Maximum number of Data ID patterns in the syntax rules of a namespace.
pub const PATTERNS_MAX: usize = 100;

/// How a config with a syntax error is handled.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema,
)]
#[schemars(rename = "SyntaxMode")]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    /// The syntax is not checked.
    #[default]
    Off,
    /// The config is published, and the publisher gets a warning.
    Warn,
    /// The config is rejected.
    Refuse,
}

impl Mode {
    /// The name of the mode.
    pub fn as_str(self) -> &'static str {
        match self {
            Mode::Off => "off",
            Mode::Warn => "warn",
            Mode::Refuse => "refuse",
        }
    }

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

/// The syntax check mode for the configs that match a Data ID pattern.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "SyntaxRule")]
#[serde(rename_all = "camelCase")]
pub struct Rule {
    /// Data ID pattern, with `*` as a wildcard.
    pub data_id: String,
    /// How syntax errors in matching configs are handled.
    pub mode: Mode,
}

/// The syntax check rules of a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "SyntaxRules")]
#[serde(rename_all = "camelCase", default)]
pub struct Rules {
    /// The default mode, for configs that match no pattern.
    pub mode: Mode,
    /// Overrides of the default mode. The first match wins.
    pub patterns: Vec<Rule>,
}

impl Rules {
    /// The syntax check mode for a config.
    pub fn mode_for_data_id(&self, data_id: &str) -> Mode {
        let mut patterns = self.patterns.iter();
        let found = patterns.find(|rule| Pattern::blur(&rule.data_id).matches(data_id));
        found.map_or(self.mode, |rule| rule.mode)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_matching_pattern_selects_mode() {
        let rule = |data_id: &str, mode| Rule {
            data_id: data_id.to_owned(),
            mode,
        };
        let rules = Rules {
            mode: Mode::Warn,
            patterns: vec![rule("a*.yaml", Mode::Off), rule("*.yaml", Mode::Refuse)],
        };
        let modes = ["ab.yaml", "b.yaml", "b.json"].map(|data_id| rules.mode_for_data_id(data_id));
        assert_eq!(modes, [Mode::Off, Mode::Refuse, Mode::Warn]);
        let text = serde_json::to_string(&rules).expect("JSON");
        assert_eq!(serde_json::from_str::<Rules>(&text).expect("rules"), rules);
    }
}
