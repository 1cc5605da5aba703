//! Resolves references to secrets for applications. This is the only module that decrypts.
//!
//! The MD5 of resolved content is as sensitive as the secret's value, because it lets a reader verify a guess. It is
//! therefore compared only for clients that may read the value, and never shown in lists of listeners (`listeners.rs`).

mod keys;
mod listeners;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use bytes::Bytes;
use parking_lot::Mutex;
use zeroize::Zeroizing;

pub use self::listeners::ServedMd5;
use super::access::secret_permissions::SecretAccess;
use super::access::{Access, AccessDenied, Credentials, Identity};
use super::base::dependencies::SharedDependencies;
use super::peer_queries::PeerQuerier;
use domain::config::SelectedVersion;
use domain::model::{Md5, NamespaceId};
use domain::secret::{EncryptedValue, SecretId, reference};
use domain::state::Reader;
use engine::error::{Error, Result};
use engine::push::ConfigPush;
use engine::secret_keys::KeyRing;
use engine::tls::Reloadable;
use settings::CONTENT_BYTES_MAX;

/// Maximum number of cached MD5s. A full cache is cleared.
const CACHED_MD5S_MAX: usize = 100_000;

/// The encryption keys of this node, and the operations on secrets that need them.
#[derive(Debug)]
pub struct SecretResolver {
    keys: Arc<Reloadable<KeyRing>>,
    state: Arc<Reader>,
    access: Arc<Access>,
    push: Arc<ConfigPush>,
    peers: PeerQuerier,
    cache: Mutex<ResolvedMd5s>,
    /// Whether this node has had, at some time since its start, every needed key that its peers have.
    has_passed_key_check: AtomicBool,
}

/// Cache of the MD5s of content with resolved secrets, which every listen request needs. The content itself is not
/// cached.
#[derive(Default)]
struct ResolvedMd5s {
    /// MD5s of resolved content, by a hash of the stored content and the nonces of its encrypted secret values.
    by_source: HashMap<Md5, Md5>,
    /// The namespaces in which this node has resolved content since it started.
    namespaces: HashSet<NamespaceId>,
}

impl std::fmt::Debug for ResolvedMd5s {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ResolvedMd5s").finish_non_exhaustive()
    }
}

/// The encrypted secret values that a config version pins, by secret.
type PinnedValues = Vec<(SecretId, EncryptedValue)>;

impl SecretResolver {
    /// Creates the resolver. `push` has the listeners of this node.
    pub fn new(
        shared: &SharedDependencies,
        keys: Arc<Reloadable<KeyRing>>,
        access: Arc<Access>,
        push: Arc<ConfigPush>,
    ) -> SecretResolver {
        SecretResolver {
            keys,
            state: Arc::clone(&shared.state),
            access,
            push,
            peers: shared.peers.clone(),
            cache: Mutex::default(),
            has_passed_key_check: AtomicBool::new(false),
        }
    }

    /// Whether this node has an encryption key, or the cluster has a secret. Clients are then authenticated even where
    /// no login is required.
    pub fn is_enabled(&self) -> bool {
        self.state.has_secrets() || (!self.keys.files().is_empty() && !self.keys.get().is_empty())
    }

    /// Returns the content of a config version with the values of its secrets, and the MD5 of that content.
    ///
    /// # Errors
    /// `Denied` without the permissions. `Unavailable` if this node cannot decrypt a value; never "not found", because
    /// SDKs would delete their copy of the config.
    pub async fn resolve(&self, who: &Identity, version: &SelectedVersion) -> Result<(Bytes, Md5)> {
        let values = self.pinned_values(version)?;
        let may_read =
            || SecretAccess(&self.access).may_read_config(who, version.key(), version.pins().names());
        let denied = AccessDenied::NoSecretReadPermission;
        let is_allowed = may_read()
            || (*who != Identity::Anonymous
                && self
                    .access
                    .catch_up_before_denial(&Credentials::default(), denied.clone())
                    .await
                && may_read());
        if !is_allowed {
            return Err(denied.into());
        }
        let content = self.substitute_secret_values(version, &values)?;
        let md5 = self.cached_md5(version, &values, || Ok(Md5::of(&content)))?;
        Ok((Bytes::from_owner(content), md5))
    }

    /// MD5 of the resolved content. The caller must check the permissions.
    fn resolved_md5(&self, version: &SelectedVersion) -> Result<Md5> {
        let values = self.pinned_values(version)?;
        self.cached_md5(version, &values, || {
            Ok(Md5::of(&self.substitute_secret_values(version, &values)?))
        })
    }

    fn cached_md5(
        &self,
        version: &SelectedVersion,
        values: &PinnedValues,
        compute: impl FnOnce() -> Result<Md5>,
    ) -> Result<Md5> {
        let nonces = values.iter().flat_map(|(_, value)| value.nonce);
        let source = Md5::of(&version.md5().0.into_iter().chain(nonces).collect::<Vec<_>>());
        if let Some(md5) = self.cache.lock().by_source.get(&source) {
            return Ok(*md5);
        }
        let md5 = compute()?;
        let mut cache = self.cache.lock();
        if cache.by_source.len() >= CACHED_MD5S_MAX {
            cache.by_source.clear();
        }
        cache.by_source.insert(source, md5);
        cache.namespaces.insert(version.key().namespace_id());
        Ok(md5)
    }

    /// Looks up the secret values that a config version pins, and checks that this node has their encryption keys.
    fn pinned_values(&self, version: &SelectedVersion) -> Result<PinnedValues> {
        let secrets = self.state.secrets();
        let keys = self.keys.get();
        let look_up = |(name, number)| {
            let id = SecretId::new(&version.key().namespace_id(), name);
            match secrets.get(&id).and_then(|secret| secret.version(number)) {
                Some(stored) if keys.contains(stored.value.key) => Ok((id, stored.value.clone())),
                Some(stored) => Err(undecryptable_error(&id, &stored.value)),
                None => Err(Error::Unavailable(format!(
                    "version {number} of secret {id} does not exist: set the value again under Secrets in the console, or with `rnacos secret set`"
                ))),
            }
        };
        version.pins().iter().map(look_up).collect()
    }

    fn substitute_secret_values(
        &self,
        version: &SelectedVersion,
        values: &PinnedValues,
    ) -> Result<Zeroizing<Vec<u8>>> {
        let decrypted = values
            .iter()
            .map(|(id, value)| Ok((id.name.as_str(), self.decrypt(id, value)?)));
        let decrypted = decrypted.collect::<Result<BTreeMap<_, _>>>()?;
        let value = |name: &str| decrypted.get(name).map(|value| value.as_slice());
        // Releases check the resolved content size, but a concurrent rotation of another secret can still push it over
        // the limit.
        check_resolved_size(version.content(), |name| value(name).map_or(0, <[u8]>::len))
            .map_err(|error| Error::Unavailable(error.to_string()))?;
        Ok(Zeroizing::new(reference::replace(version.content(), value)))
    }

    /// Decrypts the value of a secret. The caller must check the permissions.
    pub(crate) fn decrypt(&self, id: &SecretId, value: &EncryptedValue) -> Result<Zeroizing<Vec<u8>>> {
        self.keys
            .get()
            .decrypt(id, value)
            .ok_or_else(|| undecryptable_error(id, value))
    }

    /// Whether the clients of this namespace may have received resolved content, from it or from an ancestor. They can
    /// still have it after the config has changed or the link has ended, so neither their content nor their MD5s may be
    /// shown.
    pub fn protects_namespace(&self, namespace: &NamespaceId) -> bool {
        let secrets = self.state.secrets();
        let has_served_secrets = |id: &NamespaceId| {
            secrets.in_namespace(id).next().is_some() || self.cache.lock().namespaces.contains(id)
        };
        let links = self.state.namespace_links();
        let mut ancestors = links.current_and_former_ancestors(namespace.as_str());
        has_served_secrets(namespace) || ancestors.any(has_served_secrets)
    }
}

/// Checks that content stays within the size limit when its secret references are replaced by values of the given
/// sizes.
pub(crate) fn check_resolved_size(content: &[u8], value_len: impl Fn(&str) -> usize) -> Result<()> {
    if reference::resolved_len(content, value_len) as u64 <= CONTENT_BYTES_MAX {
        Ok(())
    } else {
        Err(Error::TooLarge(format!(
            "the content could exceed {} MiB with the values of its secrets",
            CONTENT_BYTES_MAX >> 20
        )))
    }
}

fn undecryptable_error(id: &SecretId, value: &EncryptedValue) -> Error {
    Error::Unavailable(format!(
        "this node cannot decrypt secret {id}: add key {} to its RNACOS_SECRETS_KEY_FILE, or use another node",
        value.key
    ))
}
