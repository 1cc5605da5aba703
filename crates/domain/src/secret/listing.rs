//! Secrets as the API lists them.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Secret, SecretId, SecretVersion};

/// The secrets of a namespace. No response of this API contains a value.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SecretList {
    /// The secrets that the user may read or write, sorted by name.
    pub secrets: Vec<ListedSecret>,
    /// Whether the responding node has an encryption key file.
    pub has_key: bool,
    /// Problems that an operator must fix.
    pub warnings: Vec<String>,
}

/// A secret, without its values.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ListedSecret {
    /// Name of the secret.
    pub name: String,
    /// The released version, which a config pins when it adds a reference to the secret.
    pub version: u64,
    /// The retained versions, oldest first.
    pub versions: Vec<ListedSecretVersion>,
    /// The config versions that use the secret and that the user may read.
    pub configs: Vec<SecretUser>,
    /// Number of config versions that use the secret but that the user may not read.
    pub hidden_configs: usize,
    /// The versions that any config or open proposal pins. Their encryption keys must not be retired.
    #[serde(default)]
    pub pinned_versions: BTreeSet<u64>,
}

/// A version of a secret, without its value.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ListedSecretVersion {
    /// Version number.
    pub version: u64,
    /// Creation time, as Unix time in milliseconds.
    pub created_ms: i64,
    /// The user who set the value.
    pub user: String,
    /// Fingerprint of the encryption key that encrypted the value.
    pub key: String,
}

/// A config version that uses a secret.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SecretUser {
    /// Group of the config.
    pub group_name: String,
    /// Data ID of the config.
    pub data_id: String,
    /// Name of the gray version; empty for the stable version.
    pub gray_name: String,
    /// The version of the secret that the config pins.
    pub version: u64,
}

impl ListedSecret {
    /// `users` has `None` for each config version that the caller may not see.
    pub fn new(
        id: &SecretId,
        secret: &Secret,
        users: Vec<Option<SecretUser>>,
        pinned_versions: BTreeSet<u64>,
    ) -> ListedSecret {
        let list_version = |version: &SecretVersion| ListedSecretVersion {
            version: version.number,
            created_ms: version.created_ms,
            user: version.user.clone(),
            key: version.value.key.to_string(),
        };
        ListedSecret {
            name: id.name.clone(),
            version: secret.released,
            pinned_versions,
            versions: secret.versions.iter().map(list_version).collect(),
            hidden_configs: users.iter().filter(|user| user.is_none()).count(),
            configs: users.into_iter().flatten().collect(),
        }
    }
}
