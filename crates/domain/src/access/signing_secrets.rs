//! Token signing secrets in the replicated state, other than the secret that the cluster generated for itself.
//!
//! SDKs keep using a token for hours, even after it was rejected. So a token must stay valid until it expires, even if
//! the secret that signed it is replaced:
//!
//! | event | what happens |
//! |---|---|
//! | The cluster was restored from a backup. | The cluster gets a new secret. The backup's secrets are accepted for one token lifetime. |
//! | The first node starts with `RNACOS_TOKEN_SECRET_KEY`. | All nodes accept that secret from then on. The cluster secret is replaced, and accepted for a grace period. |
//! | The setting is removed again. | Its secret is accepted for a grace period. |
//! | The setting has a new secret, followed by the old one. | Both are accepted. |
//! | The setting has a new secret, without the old one. | The operator wants to revoke the old tokens: no other secret stays valid. |
//! | The leader has a new key in its key file. | The cluster secret is replaced by one that is derived from that key, and accepted for a grace period. |
//!
//! # Derived secrets
//! Anyone who has the signing secret can log in as an application, and request the values of the secrets in configs. So
//! with a key file, the cluster secret is derived from one of its keys and a *salt*, and a backup has only the salt.
//! The state has both, so that a node without that key verifies tokens too.
//!
//! The salt is the last secret that was not derived, and stays the same for a new key. A cluster that is restored from an
//! older backup can therefore derive the secrets that were introduced after that backup.

use std::sync::Arc;

/// Maximum number of configured signing secrets that the cluster stores. Part of the Raft log format.
pub const CONFIGURED_SIGNING_SECRETS_MAX: usize = 8;

/// Maximum number of retired signing secrets; above this limit, the oldest are dropped. Part of the Raft log format.
const RETIRED_SIGNING_SECRETS_MAX: usize = 16;

/// Maximum length of a signing secret in bytes.
pub const SECRET_LENGTH_MAX: usize = 4_096;

/// Token signing secrets other than the one that the cluster generated. All are base64-encoded.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct TokenSecrets {
    /// Name of the cluster that generated the current signing secret; empty before feature level 3. If it differs from
    /// the name of the running cluster, the state was restored from a backup.
    pub cluster: Arc<str>,
    /// Log index at which `cluster` was set.
    pub since: u64,
    /// Signing secrets configured in the node settings.
    pub configured: Vec<Arc<str>>,
    /// Secrets that no longer sign tokens, newest last.
    pub former: Vec<RetiredSecret>,
    /// The salt from which the cluster-generated secret is derived; empty if that secret is random.
    pub salt: Arc<str>,
}

/// A secret that no longer signs tokens.
#[derive(Clone, PartialEq, Eq)]
pub struct RetiredSecret {
    /// The base64-encoded secret; empty if it is derived, and was restored from a backup.
    pub secret: Arc<str>,
    /// The salt from which the secret is derived; empty if the secret is not derived.
    pub salt: Arc<str>,
    /// Time until which tokens signed with this secret are accepted, as Unix time in seconds.
    pub until_s: u64,
}

/// A change of the stored signing secrets, proposed by a node whose settings or cluster name differ from the replicated
/// state.
#[derive(Clone, PartialEq, Eq)]
pub struct SigningSecretsChange {
    /// Name of the cluster.
    pub cluster: Box<str>,
    /// A newly generated signing secret for the cluster.
    pub generated: Box<str>,
    /// The salt from which `generated` is derived; empty if it is not derived. With any value, `generated` replaces the
    /// cluster secret even if nothing else changes. Needs feature level 10.
    pub salt: Option<Box<str>>,
    /// Signing secrets configured in the settings of the proposing node.
    pub configured: Vec<Box<str>>,
    /// Time until which the previous signing secrets are accepted, as Unix time in seconds.
    pub until_s: u64,
}

impl TokenSecrets {
    /// Returns whether the replicated state already matches this cluster name and these configured signing secrets.
    pub fn is_up_to_date(&self, cluster: &str, set: &[Box<str>]) -> bool {
        *self.cluster == *cluster
            && self
                .configured
                .iter()
                .map(AsRef::as_ref)
                .eq(set.iter().map(AsRef::as_ref))
    }

    /// Returns whether any retired signing secret has expired.
    pub fn has_expired_signing_secret(&self, now_s: u64) -> bool {
        self.former.iter().any(|former| former.until_s <= now_s)
    }

    /// Returns the signing secrets after applying a change from the log entry with this index. `created` is the current
    /// cluster-generated secret; it is set only if the change replaces that secret. The salt stays the same.
    pub(super) fn with_change_applied(
        &self,
        change: &SigningSecretsChange,
        created: Option<&Arc<str>>,
        index: u64,
    ) -> TokenSecrets {
        let is_other_cluster = *self.cluster != *change.cluster;
        let configured: Vec<Arc<str>> = change
            .configured
            .iter()
            .map(|secret| secret.as_ref().into())
            .collect();
        let ends_all = !is_other_cluster
            && !self.configured.is_empty()
            && !configured.is_empty()
            && !configured.iter().any(|secret| self.configured.contains(secret));
        let mut former = Vec::new();
        if !ends_all {
            former.extend(self.former.iter().map(|former| RetiredSecret {
                until_s: if is_other_cluster {
                    change.until_s
                } else {
                    former.until_s
                },
                ..former.clone()
            }));
            former.extend(self.configured.iter().map(|secret| RetiredSecret {
                secret: Arc::clone(secret),
                salt: Arc::default(),
                until_s: change.until_s,
            }));
            former.extend(created.map(|secret| RetiredSecret {
                secret: Arc::clone(secret),
                salt: Arc::clone(&self.salt),
                until_s: change.until_s,
            }));
            former.retain(|former| !configured.contains(&former.secret));
            let surplus = former.len().saturating_sub(RETIRED_SIGNING_SECRETS_MAX);
            former.drain(..surplus);
        }
        TokenSecrets {
            cluster: change.cluster.as_ref().into(),
            since: if is_other_cluster { index } else { self.since },
            configured,
            former,
            salt: Arc::clone(&self.salt),
        }
    }

    /// Whether the cluster-generated secret is derived from a key of the key file.
    pub fn is_derived(&self) -> bool {
        !self.salt.is_empty()
    }

    /// Returns what a backup contains: of each derived secret, only the salt. The restored cluster needs a secret of
    /// its own, so a derived cluster secret is among the retired ones.
    pub(crate) fn without_derived_secrets(&self) -> TokenSecrets {
        let mut left = self.clone();
        for former in left.former.iter_mut().filter(|former| !former.salt.is_empty()) {
            former.secret = Arc::default();
        }
        if self.is_derived() {
            left.former.push(RetiredSecret {
                secret: Arc::default(),
                salt: std::mem::take(&mut left.salt),
                until_s: u64::MAX,
            });
        }
        left
    }

    /// Returns a copy without the retired signing secrets that have expired.
    pub(super) fn without_expired(&self, now_s: u64) -> TokenSecrets {
        let mut left = self.clone();
        left.former.retain(|former| former.until_s > now_s);
        left
    }
}

/// Redacts the signing secrets.
impl std::fmt::Debug for TokenSecrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let set = self.configured.len();
        let former = self.former.len();
        write!(
            f,
            "{set} configured and {former} previous secrets of cluster {}",
            self.cluster
        )
    }
}

/// Redacts the signing secrets.
impl std::fmt::Debug for SigningSecretsChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{} configured secrets of cluster {}",
            self.configured.len(),
            self.cluster
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GRACE_PERIOD_END_S: u64 = 500;

    /// The signing secrets after a change, where `created` is the current cluster-generated secret.
    fn secrets_after_change(
        before: &TokenSecrets,
        cluster: &str,
        created: &str,
        set: &[&str],
    ) -> TokenSecrets {
        let change = SigningSecretsChange {
            cluster: cluster.into(),
            generated: "new".into(),
            salt: None,
            configured: set.iter().map(|secret| (*secret).into()).collect(),
            until_s: GRACE_PERIOD_END_S,
        };
        before.with_change_applied(&change, Some(&created.into()), 7)
    }

    fn retired_secrets(secrets: &TokenSecrets) -> Vec<&str> {
        secrets.former.iter().map(|former| &*former.secret).collect()
    }

    #[test]
    fn tokens_survive_graceful_rotation() {
        let started = secrets_after_change(&TokenSecrets::default(), "one", "made 1", &[]);
        assert_eq!((retired_secrets(&started), started.since), (vec!["made 1"], 7));
        let set = secrets_after_change(&started, "one", "made 2", &["a"]);
        assert_eq!(retired_secrets(&set), ["made 1", "made 2"]);
        let both = secrets_after_change(&set, "one", "made 3", &["b", "a"]);
        assert_eq!(retired_secrets(&both), ["made 1", "made 2", "made 3"]);
        let removed = secrets_after_change(&both, "one", "made 4", &[]);
        assert_eq!(retired_secrets(&removed)[3..], ["b", "a", "made 4"]);
        let restored = secrets_after_change(&removed, "two", "made 5", &["c"]);
        assert!(retired_secrets(&restored).contains(&"a") && retired_secrets(&restored).contains(&"made 5"));
        assert!(
            restored.has_expired_signing_secret(GRACE_PERIOD_END_S)
                && !restored.has_expired_signing_secret(GRACE_PERIOD_END_S - 1)
        );
        assert!(restored.without_expired(GRACE_PERIOD_END_S).former.is_empty());
    }

    #[test]
    fn omitting_old_secret_revokes_its_tokens() {
        let set = secrets_after_change(&TokenSecrets::default(), "one", "made", &["a"]);
        let replaced = secrets_after_change(&set, "one", "made 2", &["b"]);
        assert!(retired_secrets(&replaced).is_empty());
        assert!(
            replaced.is_up_to_date("one", &["b".into()]) && !replaced.is_up_to_date("two", &["b".into()])
        );
    }

    #[test]
    fn toggling_configured_secret_keeps_secret_count_bounded() {
        let mut secrets = TokenSecrets::default();
        for turn in 0..100 {
            let created = format!("made {turn}");
            secrets = secrets_after_change(
                &secrets,
                "one",
                &created,
                if turn % 2 == 0 { &["a"] } else { &[] },
            );
        }
        assert_eq!(secrets.former.len(), RETIRED_SIGNING_SECRETS_MAX);
        assert_eq!(retired_secrets(&secrets).last(), Some(&"made 99"));
    }
}
