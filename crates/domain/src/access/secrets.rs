//! The secrets that sign login tokens, as far as the replicated state knows them besides the one that the cluster has
//! made for itself.
//!
//! SDKs keep a token for hours, also after it was refused. So a token must stay valid until it expires, whatever happens
//! to the secret that signed it:
//!
//! | event | what happens |
//! |---|---|
//! | The cluster was restored from a backup. | It gets a new secret. Those of the backup are accepted for as long as tokens live. |
//! | The first node starts with `RNACOS_TOKEN_SECRET_KEY`. | All nodes accept that secret from then on. The secret of the cluster is replaced, and accepted for a while. |
//! | The setting is removed again. | Its secret is accepted for a while. |
//! | The setting has another secret, followed by the old one. | Both are accepted. |
//! | The setting has another secret, without the old one. | The operator wants the old tokens to end: nothing else stays valid. |

use std::sync::Arc;

/// Maximum number of secrets in the settings that the cluster keeps. Part of the log format.
pub const SET_MAX: usize = 8;

/// Maximum number of former secrets; beyond it the oldest are forgotten. Part of the log format.
const FORMER_MAX: usize = 16;

/// Maximum length of a secret in bytes.
pub const SECRET_TEXT_MAX: usize = 4_096;

/// Secrets besides the one of the cluster. All are in base64.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct TokenSecrets {
    /// Name of the cluster for which the secret of the cluster was made; empty before feature level 3. Another name than
    /// that of the running cluster means that the state comes from a backup.
    pub cluster: Arc<str>,
    /// Log index at which `cluster` was entered.
    pub since: u64,
    /// Secrets in the settings of the nodes.
    pub set: Vec<Arc<str>>,
    /// Secrets that no longer sign, the newest last.
    pub former: Vec<FormerSecret>,
}

/// A secret that no longer signs tokens.
#[derive(Clone, PartialEq, Eq)]
pub struct FormerSecret {
    /// The secret.
    pub secret: Arc<str>,
    /// Time until which its tokens are accepted, seconds since the epoch.
    pub until_s: u64,
}

/// A change of the secrets in the state, made by a node whose settings or cluster are not those of the state.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretsChange {
    /// Name of the cluster.
    pub cluster: Box<str>,
    /// A new secret for the cluster.
    pub made: Box<str>,
    /// Secrets in the settings of the node.
    pub set: Vec<Box<str>>,
    /// Time until which the secrets before are accepted, seconds since the epoch.
    pub until_s: u64,
}

impl TokenSecrets {
    /// Returns whether the state already says what a node of this cluster with these settings needs.
    pub fn fits(&self, cluster: &str, set: &[Box<str>]) -> bool {
        *self.cluster == *cluster
            && self
                .set
                .iter()
                .map(AsRef::as_ref)
                .eq(set.iter().map(AsRef::as_ref))
    }

    /// Returns whether a former secret is no longer needed.
    pub fn has_ended(&self, now_s: u64) -> bool {
        self.former.iter().any(|former| former.until_s <= now_s)
    }

    /// The secrets after a change in the log entry with this index. `made` is the present secret of the cluster, if the
    /// change replaces it.
    pub(super) fn changed(
        &self,
        change: &SecretsChange,
        made: Option<&Arc<str>>,
        index: u64,
    ) -> TokenSecrets {
        let is_other_cluster = *self.cluster != *change.cluster;
        let set: Vec<Arc<str>> = change.set.iter().map(|secret| secret.as_ref().into()).collect();
        let ends_all = !is_other_cluster
            && !self.set.is_empty()
            && !set.is_empty()
            && !set.iter().any(|secret| self.set.contains(secret));
        let mut former = Vec::new();
        if !ends_all {
            former.extend(self.former.iter().map(|former| FormerSecret {
                secret: Arc::clone(&former.secret),
                until_s: if is_other_cluster {
                    change.until_s
                } else {
                    former.until_s
                },
            }));
            former.extend(self.set.iter().chain(made).map(|secret| FormerSecret {
                secret: Arc::clone(secret),
                until_s: change.until_s,
            }));
            former.retain(|former| !set.contains(&former.secret));
            let surplus = former.len().saturating_sub(FORMER_MAX);
            former.drain(..surplus);
        }
        TokenSecrets {
            cluster: change.cluster.as_ref().into(),
            since: if is_other_cluster { index } else { self.since },
            set,
            former,
        }
    }

    /// The secrets without the former ones whose time is over.
    pub(super) fn without_ended(&self, now_s: u64) -> TokenSecrets {
        let mut left = self.clone();
        left.former.retain(|former| former.until_s > now_s);
        left
    }
}

/// Shows no secret.
impl std::fmt::Debug for TokenSecrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (set, former) = (self.set.len(), self.former.len());
        write!(
            f,
            "{set} configured and {former} previous secrets of cluster {}",
            self.cluster
        )
    }
}

/// Shows no secret.
impl std::fmt::Debug for SecretsChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{} configured secrets of cluster {}",
            self.set.len(),
            self.cluster
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const UNTIL_S: u64 = 500;

    /// The secrets after a change, whose present secret of the cluster is `made`.
    fn after(before: &TokenSecrets, cluster: &str, made: &str, set: &[&str]) -> TokenSecrets {
        let change = SecretsChange {
            cluster: cluster.into(),
            made: "new".into(),
            set: set.iter().map(|secret| (*secret).into()).collect(),
            until_s: UNTIL_S,
        };
        before.changed(&change, Some(&made.into()), 7)
    }

    fn former(secrets: &TokenSecrets) -> Vec<&str> {
        secrets.former.iter().map(|former| &*former.secret).collect()
    }

    #[test]
    fn tokens_survive_each_smooth_change() {
        let begun = after(&TokenSecrets::default(), "one", "made 1", &[]);
        assert_eq!((former(&begun), begun.since), (vec!["made 1"], 7));
        let set = after(&begun, "one", "made 2", &["a"]);
        assert_eq!(former(&set), ["made 1", "made 2"]);
        let both = after(&set, "one", "made 3", &["b", "a"]);
        assert_eq!(former(&both), ["made 1", "made 2", "made 3"]);
        let removed = after(&both, "one", "made 4", &[]);
        assert_eq!(former(&removed)[3..], ["b", "a", "made 4"]);
        let restored = after(&removed, "two", "made 5", &["c"]);
        assert!(former(&restored).contains(&"a") && former(&restored).contains(&"made 5"));
        assert!(restored.has_ended(UNTIL_S) && !restored.has_ended(UNTIL_S - 1));
        assert!(restored.without_ended(UNTIL_S).former.is_empty());
    }

    #[test]
    fn a_setting_without_the_old_secret_ends_its_tokens() {
        let set = after(&TokenSecrets::default(), "one", "made", &["a"]);
        let replaced = after(&set, "one", "made 2", &["b"]);
        assert!(former(&replaced).is_empty());
        assert!(replaced.fits("one", &["b".into()]) && !replaced.fits("two", &["b".into()]));
    }

    #[test]
    fn restarts_with_and_without_the_setting_keep_few_secrets() {
        let mut secrets = TokenSecrets::default();
        for turn in 0..100 {
            let made = format!("made {turn}");
            secrets = after(&secrets, "one", &made, if turn % 2 == 0 { &["a"] } else { &[] });
        }
        assert_eq!(secrets.former.len(), FORMER_MAX);
        assert_eq!(former(&secrets).last(), Some(&"made 99"));
    }
}
