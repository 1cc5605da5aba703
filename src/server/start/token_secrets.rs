//! Keeps the stored token signing secrets in line with the settings and the key file. [`domain::access::TokenSecrets`]
//! has the rules.

use std::sync::Arc;
use std::time::Duration;

use super::access::{SETUP_CHECK_INTERVAL, propose_access_change};
use crate::service::base::failure_log::FailureLog;
use crate::service::base::node::ThisNode;
use crate::service::base::wall_clock::WallClock;
use domain::access::{
    CONFIGURED_SIGNING_SECRETS_MAX, Directory, DirectoryEdit, SECRET_LENGTH_MAX, SigningSecretsChange,
    TokenKeys,
};
use domain::state::{Feature, Reader};
use engine::clock;
use engine::consensus::Handle;
use engine::secret_keys::KeyRing;
use engine::tls::Reloadable;

/// Interval between checks of the token secrets in normal operation.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The task that maintains the token signing secrets.
pub(super) struct TokenSecretKeeper {
    pub(super) handle: Handle,
    pub(super) reader: Arc<Reader>,
    pub(super) node: Arc<ThisNode>,
    pub(super) settings: settings::Access,
    pub(super) key_file: Arc<Reloadable<KeyRing>>,
    pub(super) wall_clock: Arc<WallClock>,
}

impl TokenSecretKeeper {
    /// Reports this node's configured secrets to the cluster once, and replaces the generated secret after a restore.
    /// From then on, only the leader changes the secrets.
    pub(super) async fn run(self) {
        let failures = FailureLog::new("storing the token secrets");
        loop {
            tokio::time::sleep(SETUP_CHECK_INTERVAL).await;
            let Some(edit) = self.edit_for_settings(&self.reader.access_directory()) else {
                break;
            };
            if propose_access_change(&self.handle, &failures, edit).await {
                break;
            }
        }

        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            if !self.handle.status().leads() {
                continue;
            }
            let directory = self.reader.access_directory();
            let edit = self.edit_for_key_file(&directory);
            if let Some(edit) = edit.or_else(|| self.edit_for_expiry(&directory)) {
                propose_access_change(&self.handle, &failures, edit).await;
            }
        }
    }

    /// `None` if the state has a secret for this cluster, and the configured ones.
    fn edit_for_settings(&self, directory: &Directory) -> Option<DirectoryEdit> {
        let cluster = self.node.short_cluster_id();
        let configured = self.configured_secrets();
        let secrets = directory.secrets();
        if directory.generated_signing_secret().is_some() && secrets.is_up_to_date(cluster, &configured) {
            return None;
        }

        let random = new_secret();
        let (generated, salt) = match self.derive(&random) {
            Some(derived) => (derived, Some(random.into())),
            None => (random, None),
        };
        Some(DirectoryEdit::ChangeSecrets(SigningSecretsChange {
            cluster: cluster.into(),
            generated: generated.into(),
            salt,
            configured,
            until_s: self.end_of_grace_period_s(directory),
        }))
    }

    /// `None` if the generated secret is the one that the last key of the key file derives.
    fn edit_for_key_file(&self, directory: &Directory) -> Option<DirectoryEdit> {
        let secrets = directory.secrets();
        // Without an administrator, the setup code in the log depends on the secret. With configured secrets, backups
        // omit all of them.
        if !directory.has_administrator() || !secrets.configured.is_empty() {
            return None;
        }

        let current = directory.generated_signing_secret()?;
        let salt = if secrets.is_derived() {
            &secrets.salt
        } else {
            current
        };
        let (generated, salt) = match self.derive(salt) {
            Some(derived) => (derived, &**salt),
            // Only this node may lack the key file, and the backups of the others must not get the secret.
            None if self.reader.has_secrets() => return None,
            None => (salt.to_string(), ""),
        };
        if *generated == **current {
            return None;
        }
        Some(DirectoryEdit::ChangeSecrets(SigningSecretsChange {
            cluster: secrets.cluster.as_ref().into(),
            generated: generated.into(),
            salt: Some(salt.into()),
            configured: Vec::new(),
            until_s: self.end_of_grace_period_s(directory),
        }))
    }

    /// `None` if no retired secret has expired.
    fn edit_for_expiry(&self, directory: &Directory) -> Option<DirectoryEdit> {
        let now_s = self.wall_clock.now_ms_if_no_recent_jump()?.unsigned_abs() / 1_000;
        let has_expired = directory.secrets().has_expired_signing_secret(now_s);
        has_expired.then_some(DirectoryEdit::PruneSecrets(now_s))
    }

    /// `None` without a key file, and while the cluster cannot store a salt.
    fn derive(&self, salt: &str) -> Option<String> {
        if !self.reader.has_feature(Feature::DerivedTokenSecret) {
            return None;
        }
        self.key_file.get().derive_token_secrets(salt).next()
    }

    fn configured_secrets(&self) -> Vec<Box<str>> {
        let own = self.settings.token_keys.as_deref().map(TokenKeys::secrets);
        let own = own.unwrap_or_default().iter();
        own.filter(|secret| secret.len() <= SECRET_LENGTH_MAX)
            .take(CONFIGURED_SIGNING_SECRETS_MAX)
            .cloned()
            .collect()
    }

    /// Within the same cluster, the previous secrets are kept for two token lifetimes: nodes are reconfigured one by
    /// one, and those with the old settings continue to sign tokens.
    fn end_of_grace_period_s(&self, directory: &Directory) -> u64 {
        let lifetime_s = u64::from(self.settings.token_ttl_s.max(self.settings.console_ttl_s));
        let is_same_cluster = *directory.secrets().cluster == *self.node.short_cluster_id();
        let lifetimes = if is_same_cluster { 2 } else { 1 };
        clock::wall_ms().unsigned_abs() / 1_000 + lifetime_s * lifetimes
    }
}

/// Generates a token signing secret: 32 random bytes in base64, the form also used in the settings.
fn new_secret() -> String {
    domain::access::encode_base64(&rand::random::<[u8; 32]>())
}
