//! Secrets: encrypted values that configs refer to by name.
//!
//! A secret is a list of immutable versions. A config pins one version of each secret that it refers to, so a new value
//! reaches applications only through a release. This crate handles only ciphertext, and never has an encryption key.

mod escape;
pub mod listing;
pub mod reference;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

pub use self::escape::Escape;
use crate::model::{ConfigKey, NamespaceId, SecretPins};

// These limits are part of the Raft log format, as are those in `state.rs`.

/// Maximum number of secrets in a cluster.
pub const SECRETS_MAX: usize = 10_000;
/// Maximum size of a secret's value, in bytes.
pub const VALUE_BYTES_MAX: usize = 64 << 10;
/// Maximum length of a secret name.
pub const NAME_LENGTH_MAX: usize = 128;
/// Maximum number of secrets that one config version refers to.
pub const SECRETS_PER_CONFIG_MAX: usize = 100;
/// Number of newest versions of a secret that are retained even if no config or proposal pins them.
pub const RETAINED_RECENT_VERSIONS: usize = 5;
/// Maximum number of versions of a secret, including the pinned ones. They must fit into one log entry.
pub const VERSIONS_MAX: usize = 100;

/// Size of the authentication tag at the end of a ciphertext, in bytes.
pub const AUTH_TAG_BYTES: usize = 16;

/// Whether this is a valid secret name: letters, digits, `.`, `_` and `-`.
pub fn is_valid_name(name: &str) -> bool {
    (1..=NAME_LENGTH_MAX).contains(&name.len()) && name.bytes().all(is_name_byte)
}

fn is_name_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-')
}

/// Namespace and name of a secret.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SecretId {
    /// The namespace whose configs can refer to the secret.
    pub namespace: NamespaceId,
    /// Name of the secret.
    pub name: String,
}

impl SecretId {
    /// Identifies the secret with this name in a namespace.
    pub fn new(namespace: &NamespaceId, name: &str) -> SecretId {
        SecretId {
            namespace: namespace.clone(),
            name: name.to_owned(),
        }
    }

    /// `namespace 0 name`: the row key, and the associated data of the encryption.
    pub fn to_bytes(&self) -> Vec<u8> {
        [self.namespace.as_str(), "\0", &self.name].concat().into_bytes()
    }
}

impl fmt::Display for SecretId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace.as_public_str(), self.name)
    }
}

/// Identifies an encryption key: the first 8 bytes of its SHA-256 hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
pub struct KeyFingerprint(pub [u8; 8]);

impl fmt::Display for KeyFingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", u64::from_be_bytes(self.0))
    }
}

/// A value encrypted with AES-256-GCM.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncryptedValue {
    /// Fingerprint of the encryption key that encrypted the value.
    pub key: KeyFingerprint,
    /// The random nonce. It also identifies the value.
    pub nonce: [u8; 12],
    /// The ciphertext, followed by the authentication tag.
    pub ciphertext: Bytes,
}

impl EncryptedValue {
    /// Size of the decrypted value, in bytes.
    pub fn plaintext_len(&self) -> usize {
        self.ciphertext.len().saturating_sub(AUTH_TAG_BYTES)
    }
}

/// An immutable version of a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecretVersion {
    /// Version number, starting at 1.
    pub number: u64,
    /// The encrypted value.
    pub value: EncryptedValue,
    /// Creation time, as Unix time in milliseconds.
    pub created_ms: i64,
    /// The user who set the value; empty without a login.
    pub user: String,
}

/// The retained versions of a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Secret {
    /// The versions, oldest first.
    pub versions: Vec<SecretVersion>,
    /// The released version, which a config pins when it adds a reference to the secret. Newer versions await approval
    /// or their scheduled time, or were reverted.
    pub released: u64,
    /// The newest version whose release was undone; 0 below feature level 6.
    pub reverted: u64,
}

impl Secret {
    /// The version with this number, if it is retained.
    pub fn version(&self, number: u64) -> Option<&SecretVersion> {
        self.versions.iter().find(|version| version.number == number)
    }

    /// Adds a version, and drops the old versions that are neither released nor `pinned`. Returns the new number.
    pub(crate) fn add_version(&mut self, mut version: SecretVersion, pinned: &BTreeSet<u64>) -> u64 {
        // After a restore without secrets, configs pin versions that do not exist. Their numbers must not be reused.
        let newest = self.versions.last().map(|version| version.number);
        let number = newest.max(pinned.last().copied()).unwrap_or(0).saturating_add(1);
        version.number = number;
        self.versions.push(version);
        let mut newer = self.versions.len();
        self.versions.retain(|version| {
            newer -= 1;
            newer < RETAINED_RECENT_VERSIONS
                || version.number == self.released
                || pinned.contains(&version.number)
        });
        number
    }

    fn ciphertext_bytes(&self) -> usize {
        self.versions
            .iter()
            .map(|version| version.value.ciphertext.len())
            .sum()
    }
}

/// All secrets of the cluster.
#[derive(Clone, Debug, Default)]
pub struct Secrets {
    by_id: BTreeMap<SecretId, Arc<Secret>>,
    ciphertext_bytes: usize,
}

impl Secrets {
    /// The secret with this ID.
    pub fn get(&self, id: &SecretId) -> Option<&Arc<Secret>> {
        self.by_id.get(id)
    }

    /// The secrets of a namespace, sorted by name.
    pub fn in_namespace<'a>(
        &'a self,
        namespace: &'a NamespaceId,
    ) -> impl Iterator<Item = (&'a SecretId, &'a Arc<Secret>)> {
        let from_first = self.by_id.range(SecretId::new(namespace, "")..);
        from_first.take_while(move |(id, _)| id.namespace == *namespace)
    }

    /// The namespaces that have secrets.
    pub fn namespaces(&self) -> BTreeSet<&NamespaceId> {
        self.by_id.keys().map(|id| &id.namespace).collect()
    }

    /// Number of secrets in all namespaces.
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Whether the cluster has no secrets.
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// Total ciphertext size of all secret versions, in bytes.
    pub fn ciphertext_bytes(&self) -> usize {
        self.ciphertext_bytes
    }

    /// Stores a secret, or removes it.
    pub(crate) fn set(&mut self, id: SecretId, secret: Option<Secret>) {
        self.ciphertext_bytes += secret.as_ref().map_or(0, Secret::ciphertext_bytes);
        let old = match secret {
            Some(secret) => self.by_id.insert(id, Arc::new(secret)),
            None => self.by_id.remove(&id),
        };
        self.ciphertext_bytes -= old.map_or(0, |old| old.ciphertext_bytes());
    }

    /// Selects the secret versions that a publish pins. `current` returns the version of a secret that the config pins
    /// now.
    ///
    /// # Errors
    /// A requested secret or version does not exist.
    pub fn select_pins(
        &self,
        key: &ConfigKey,
        requests: &[PinRequest],
        current: impl Fn(&str) -> Option<u64>,
    ) -> Result<SecretPins, SecretError> {
        let select = |request: &PinRequest| {
            let secret = self.get(&SecretId::new(&key.namespace_id(), &request.name));
            let version = match (request.version, current(&request.name)) {
                (PinnedVersion::AtLeast(number), Some(current)) if current > number => current,
                (PinnedVersion::Exact(number) | PinnedVersion::AtLeast(number), _) => {
                    secret?.version(number)?.number
                }
                (PinnedVersion::Current | PinnedVersion::CurrentOrReleased, Some(number)) => number,
                (PinnedVersion::CurrentOrReleased, None) => secret?.released,
                (PinnedVersion::Current, None) => return None,
            };
            Some((request.name.clone(), version))
        };
        let pins: Option<_> = requests.iter().map(select).collect();
        pins.ok_or(SecretError::Missing)
    }
}

/// A secret that a publish refers to, and the version to pin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PinRequest {
    /// Name of the secret.
    pub name: String,
    /// The secret version to pin.
    pub version: PinnedVersion,
}

impl PinRequest {
    /// Creates one request for each pin of a config. `select` gets the name and the pinned version.
    pub fn for_pins(pins: &SecretPins, select: impl Fn(&str, u64) -> PinnedVersion) -> Vec<PinRequest> {
        let request = |(name, number): (&str, u64)| PinRequest {
            name: name.to_owned(),
            version: select(name, number),
        };
        pins.iter().map(request).collect()
    }
}

/// Selects a version of a secret when a publish is applied. A proposal therefore does not revert a password rotation
/// that happens while it is open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PinnedVersion {
    /// The version that the config already pins. The author needs no permission for the secret.
    Current,
    /// The version that the config already pins, or else the released version.
    CurrentOrReleased,
    /// This version, which becomes the released version.
    Exact(u64),
    /// This version, unless the config already pins a newer one. Of two concurrent rotations, the newer version
    /// therefore wins.
    AtLeast(u64),
}

impl PinnedVersion {
    /// The version number, if the request specifies one.
    pub fn number(self) -> Option<u64> {
        match self {
            PinnedVersion::Exact(number) | PinnedVersion::AtLeast(number) => Some(number),
            PinnedVersion::Current | PinnedVersion::CurrentOrReleased => None,
        }
    }
}

/// Reason why the state machine rejects an operation on a secret, or a reference to one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum SecretError {
    /// The secret or the requested version does not exist.
    #[error("a required secret or secret version does not exist")]
    Missing,
    /// A config, a gray version or an open proposal refers to the secret.
    #[error("the secret is used by a config, a gray version or an open proposal")]
    InUse,
    /// The cluster has [`SECRETS_MAX`] secrets.
    #[error("the limit of {SECRETS_MAX} secrets is reached")]
    TooMany,
    /// The secret has [`VERSIONS_MAX`] versions that cannot be dropped.
    #[error(
        "the limit of {VERSIONS_MAX} versions is reached; publish or withdraw the open proposals that pin them"
    )]
    TooManyVersions,
    /// A newer rotation has taken effect.
    #[error("the secret has been rotated again in the meantime")]
    Superseded,
}

/// The authenticated identity of a config listener, used to check its permissions for secrets.
pub trait SecretReader: fmt::Debug + Send + Sync {
    /// Whether the client may currently read the config with the values of these secrets.
    fn may_read(&self, key: &ConfigKey, pins: &SecretPins) -> bool;

    /// The user or API token of the client; empty if it has not logged in.
    fn user(&self) -> String;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delayed_rotation_keeps_a_newer_version() {
        let key = ConfigKey::new(&NamespaceId::new(""), "group", "app.yaml");
        let mut secret = Secret::default();
        let mut secrets = Secrets::default();
        let version = SecretVersion {
            number: 0,
            value: EncryptedValue {
                key: KeyFingerprint([0; 8]),
                nonce: [0; 12],
                ciphertext: Bytes::new(),
            },
            created_ms: 0,
            user: String::new(),
        };
        for _ in 0..3 {
            secret.add_version(version.clone(), &BTreeSet::new());
        }
        secrets.set(SecretId::new(&key.namespace_id(), "db"), Some(secret));
        let select = |version, current| {
            let request = PinRequest {
                name: "db".to_owned(),
                version,
            };
            secrets
                .select_pins(&key, &[request], |_| Some(current))
                .unwrap()
                .get("db")
        };
        assert_eq!(select(PinnedVersion::AtLeast(2), 1), Some(2));
        assert_eq!(select(PinnedVersion::AtLeast(2), 3), Some(3));
        assert_eq!(select(PinnedVersion::Exact(2), 3), Some(2));
    }
}
