//! The secret versions that a config uses.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

/// The `secretVersions` attribute of a config: the version of each secret that its content refers to, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, schemars::JsonSchema)]
pub struct SecretPins(BTreeMap<String, u64>);

impl SecretPins {
    /// Whether the config uses no secret. Its content is then served as it is stored.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The pinned version of a secret.
    pub fn get(&self, name: &str) -> Option<u64> {
        self.0.get(name).copied()
    }

    /// Names and versions, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, u64)> + Clone {
        self.0.iter().map(|(name, version)| (name.as_str(), *version))
    }

    /// The names of the secrets, sorted.
    pub fn names(&self) -> impl Iterator<Item = &str> + Clone {
        self.0.keys().map(String::as_str)
    }

    /// Parses the output of [`fmt::Display`]. A missing or invalid version becomes 0, which no secret has.
    pub fn parse(text: &str) -> SecretPins {
        let pins = text.split(',').filter(|pin| !pin.is_empty());
        pins.map(|pin| pin.split_once('=').unwrap_or((pin, "")))
            .map(|(name, version)| (name.to_owned(), version.parse().unwrap_or_default()))
            .collect()
    }
}

impl FromIterator<(String, u64)> for SecretPins {
    fn from_iter<I: IntoIterator<Item = (String, u64)>>(pins: I) -> SecretPins {
        SecretPins(pins.into_iter().collect())
    }
}

impl fmt::Display for SecretPins {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pins: Vec<_> = self
            .iter()
            .map(|(name, version)| format!("{name}={version}"))
            .collect();
        f.write_str(&pins.join(","))
    }
}
