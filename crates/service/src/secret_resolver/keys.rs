//! Encryption keys for secrets: which ones the members have, and which ones the configs need.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use raft::Member;

use super::SecretResolver;
use crate::peer_queries::PeerQuery;
use domain::config::SelectedVersion;
use domain::model::ConfigKey;
use domain::secret::{EncryptedValue, KeyFingerprint, SecretId, Secrets};
use engine::error::{Error, Result};

const KEY_CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl SecretResolver {
    /// Fingerprints of this node's encryption keys, in the order of its key file.
    pub(crate) fn fingerprints(&self) -> Vec<KeyFingerprint> {
        self.keys.get().fingerprints()
    }

    /// Encrypts a secret value with the last key in the key file that every member has. A member that does not respond
    /// may not have the newest key, so a key that configs already depend on is then preferred, and a warning is added.
    ///
    /// # Errors
    /// The members have no key in common.
    pub(crate) async fn encrypt(
        &self,
        id: &SecretId,
        value: &[u8],
        warnings: &mut Vec<String>,
    ) -> Result<EncryptedValue> {
        let keys = self.keys.get();
        let mut common = keys.fingerprints();
        let mut has_silent_member = false;
        if common.is_empty() {
            return Err(Error::Invalid(format!(
                "node {} has no key for secrets. Create one as the user that runs the server, copy it to all nodes, and \
                 restart each node with the setting:\n  \
                 (umask 077; rnacos secret new-key >> secrets.key)\n  \
                 export RNACOS_SECRETS_KEY_FILE=$PWD/secrets.key",
                self.peers.own_id()
            )));
        }
        for (member, response) in self
            .peers
            .query::<Vec<KeyFingerprint>>(&PeerQuery::SecretKeys {})
            .await
        {
            let Some(theirs) = response else {
                warnings.push(format!(
                    "node {} did not respond, so it is unknown whether it has the key",
                    member.id.0
                ));
                has_silent_member = true;
                continue;
            };
            common.retain(|key| theirs.contains(key));
            if common.is_empty() {
                return Err(Error::Invalid(format!(
                    "node {} has no key in common with the other nodes: use the same RNACOS_SECRETS_KEY_FILE on all nodes",
                    member.id.0
                )));
            }
        }
        let in_use = if has_silent_member {
            self.required_keys()
        } else {
            BTreeSet::new()
        };
        let key = common.iter().rfind(|key| in_use.contains(key)).or(common.last());
        key.and_then(|key| keys.encrypt(*key, id, value))
            .ok_or_else(|| Error::Internal(format!("failed to encrypt secret {id}")))
    }

    /// Checks that some member can decrypt a version of a secret, by default the released one. The state machine checks
    /// that it exists.
    pub(crate) async fn check_any_member_has_key(&self, id: &SecretId, number: Option<u64>) -> Result<()> {
        let secrets = self.state.secrets();
        let version = secrets
            .get(id)
            .and_then(|it| it.version(number.unwrap_or(it.released)));
        let Some((number, key)) = version
            .map(|it| (it.number, it.value.key))
            .filter(|(_, key)| !self.keys.get().contains(*key))
        else {
            return Ok(());
        };
        let members = self
            .peers
            .query::<Vec<KeyFingerprint>>(&PeerQuery::SecretKeys {})
            .await;
        if members
            .iter()
            .flat_map(|(_, keys)| keys)
            .any(|keys| keys.contains(&key))
        {
            return Ok(());
        }
        let text = format!(
            "no responding node can decrypt version {number} of secret {id}: add key {key} to RNACOS_SECRETS_KEY_FILE, or set the secret again"
        );
        Err(if members.iter().all(|(_, keys)| keys.is_some()) {
            Error::Invalid(text)
        } else {
            Error::Unavailable(text)
        })
    }

    /// The IDs of the scheduled rotations that are outdated or have failed.
    pub(crate) fn blocked_rotations(&self) -> Vec<u64> {
        self.state
            .blocked_rotations(engine::clock::wall_ms())
            .inspect_err(|error| tracing::debug!(%error, "failed to read the scheduled rotations"))
            .unwrap_or_default()
    }

    /// The encryption keys of the secret versions that configs pin.
    fn required_keys(&self) -> BTreeSet<KeyFingerprint> {
        let versions = self.state.versions_with_secrets();
        let secrets = self.state.secrets();
        versions
            .iter()
            .flat_map(|version| pinned_secret_key_fingerprints(version, &secrets))
            .collect()
    }

    /// Fails while this starting node lacks a key that configs need, unless no peer has turned out to have it.
    pub(crate) fn check_startup_keys(&self) -> std::result::Result<(), String> {
        if self.has_passed_key_check.load(Ordering::Relaxed) {
            return Ok(());
        }
        let own = self.keys.get();
        match self.required_keys().into_iter().find(|key| !own.contains(*key)) {
            Some(key) => Err(format!(
                "this node cannot decrypt the secrets of some configs: add key {key} to RNACOS_SECRETS_KEY_FILE"
            )),
            None => Ok(()),
        }
    }

    /// Waits while a peer has more of the keys that configs need.
    ///
    /// A peer counts only if it also has all of those that this node has. So two nodes never wait for each other, and
    /// a node with the most keys becomes ready.
    pub(crate) async fn wait_for_keys_of_peers(&self) {
        while self.check_startup_keys().is_err() {
            let members = self.peers.query(&PeerQuery::SecretKeys {}).await;
            if !self.may_peer_have_more_keys(&members) {
                break;
            }
            tokio::time::sleep(KEY_CHECK_INTERVAL).await;
        }
        self.has_passed_key_check.store(true, Ordering::Relaxed);
    }

    fn may_peer_have_more_keys(&self, members: &[(Member, Option<Vec<KeyFingerprint>>)]) -> bool {
        let own = self.keys.get();
        let (held, missing): (Vec<_>, Vec<_>) = self
            .required_keys()
            .into_iter()
            .partition(|key| own.contains(*key));
        let has_more = |theirs: &&Vec<KeyFingerprint>| {
            held.iter().all(|key| theirs.contains(key)) && missing.iter().any(|key| theirs.contains(key))
        };
        let answers = Vec::from_iter(members.iter().filter_map(|(_, keys)| keys.as_ref()));
        let is_unanswered = !members.is_empty() && answers.is_empty();
        is_unanswered || answers.iter().any(has_more)
    }

    /// The config versions that this node cannot serve, because an encryption key or a secret is missing.
    pub fn unresolvable_versions(&self) -> Vec<SelectedVersion> {
        let mut versions = self.state.versions_with_secrets();
        versions.retain(|version| self.pinned_values(version).is_err());
        versions
    }

    /// Problems that require operator action: a key file that failed to reload, and configs whose secrets cannot be
    /// resolved.
    pub(crate) fn problems(&self) -> Vec<String> {
        let failure = self.keys.failure().map(|failure| {
            format!("failed to reload RNACOS_SECRETS_KEY_FILE, so the previous keys stay in use: {failure}")
        });
        let versions = self.unresolvable_versions();
        let first_error = versions
            .first()
            .and_then(|version| self.pinned_values(version).err());
        let unresolvable = first_error.map(|error| {
            format!(
                "configs that use secrets are rejected with 503 (affected: {}); {error}",
                versions.len()
            )
        });
        failure.into_iter().chain(unresolvable).collect()
    }

    /// Checks that this node has the encryption keys for all versions that clients can get under a key.
    pub(crate) fn check_resolvable(&self, key: &ConfigKey) -> Result<()> {
        self.state
            .readable_versions(key)
            .iter()
            .try_for_each(|version| self.pinned_values(version).map(drop))
    }

    /// Whether this node is missing an encryption key for a config, and another member has it.
    pub async fn is_resolvable_only_elsewhere(&self, key: &ConfigKey) -> bool {
        let versions = self.state.readable_versions(key);
        !self.resolvable_only_elsewhere(versions).await.is_empty()
    }

    /// The gRPC connections that listen to a config whose secrets this node cannot resolve, but another member can.
    /// `None` if there is no such config.
    pub async fn connections_to_redirect(&self) -> Option<BTreeSet<String>> {
        let versions = self.resolvable_only_elsewhere(self.unresolvable_versions()).await;
        let listeners = versions
            .iter()
            .flat_map(|version| self.push.listening_clients(version.key()));
        let watchers = listeners.map(|listener| listener.watcher);
        let applications = watchers.filter(|watcher| watcher.secret_reader().is_some());
        (!versions.is_empty()).then(|| applications.map(|watcher| watcher.id().to_owned()).collect())
    }

    async fn resolvable_only_elsewhere(&self, mut versions: Vec<SelectedVersion>) -> Vec<SelectedVersion> {
        if !versions.is_empty() {
            let members = self
                .peers
                .query_connected::<Vec<KeyFingerprint>>(&PeerQuery::SecretKeys {})
                .await;
            let secrets = self.state.secrets();
            let own = self.keys.get();
            versions.retain(|version| {
                let missing: Vec<_> = pinned_secret_key_fingerprints(version, &secrets)
                    .filter(|key| !own.contains(*key))
                    .collect();
                !missing.is_empty()
                    && members
                        .iter()
                        .any(|theirs| missing.iter().all(|key| theirs.contains(key)))
            });
        }
        versions
    }
}

fn pinned_secret_key_fingerprints(
    version: &SelectedVersion,
    secrets: &Secrets,
) -> impl Iterator<Item = KeyFingerprint> {
    version.pins().iter().filter_map(|(name, number)| {
        let secret = secrets.get(&SecretId::new(&version.key().namespace_id(), name))?;
        Some(secret.version(number)?.value.key)
    })
}
