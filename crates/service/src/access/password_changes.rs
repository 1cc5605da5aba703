//! Sets passwords. Provisioning jobs repeat the current password, which must not end the logins of applications.

use super::Identity;
use super::accounts::{AccessChange, Accounts};
use super::password_login::local_password_hash;
use crate::base::blocking::run_blocking;
use crate::base::caller::Caller;
use crate::base::error_mapping::table_read_error;
use domain::access::{Directory, DirectoryEdit, PasswordHash};
use engine::error::{Error, Result};

impl Accounts {
    /// Sets the password of a user. With `keep_tokens`, existing tokens stay valid until they expire.
    ///
    /// # Errors
    /// The user does not exist, the password is invalid, or the Raft write fails.
    pub async fn set_password(
        &self,
        user: &str,
        password: &str,
        keep_tokens: bool,
        caller: &Caller,
    ) -> Result<AccessChange> {
        let directory = self.current_directory().await?;
        let known = directory.user(user);
        let known = known.ok_or_else(|| Error::Invalid(format!("user {user} not exist!")))?;
        if is_own_user(user, caller) && known.external.is_some() {
            // Users with an external account may not set their own local password, because it would stay valid after
            // that account is disabled.
            let reason = "you are logged in with an SSO or LDAP account: change the password at your identity provider";
            return Err(Error::Invalid(reason.to_owned()));
        }
        let current = local_password_hash(&directory, user);
        let hash = self.hash_password(password, current).await?;
        self.set_password_hash(user, hash, keep_tokens, caller).await
    }

    /// Like [`Accounts::set_password`], with a password that is already hashed. Only the stored hash itself counts as the
    /// same password. This node must have caught up with the leader.
    pub(super) async fn set_password_hash(
        &self,
        user: &str,
        password: PasswordHash,
        keep_tokens: bool,
        caller: &Caller,
    ) -> Result<AccessChange> {
        let before = self.state.access_directory();
        let edit = DirectoryEdit::SetPassword {
            user: user.into(),
            password,
            keep_tokens,
        };
        let is_repeated = before.repeated_password_user(&edit).is_some();
        if is_repeated && (keep_tokens || !self.may_have_kept_logins(&before, user)?) {
            return Ok(AccessChange::default());
        }
        self.apply_edit(edit, caller).await?;

        let mut warnings = Vec::new();
        if before.login_source(user).is_some() {
            warnings.push(format!(
                "{user} is now a local user; to restore its LDAP or SSO login, link it again"
            ));
        }
        // The console explains the effect before a user changes the own password.
        if !is_repeated && !is_own_user(user, caller) {
            warnings.push(logins_warning(user, keep_tokens));
        }
        Ok(AccessChange::with_warnings(warnings))
    }

    /// Whether logins with an earlier password of this user may still be valid.
    fn may_have_kept_logins(&self, directory: &Directory, user: &str) -> Result<bool> {
        let password_since = self
            .state
            .credential_change_index(user)
            .map_err(table_read_error)?;
        Ok(directory.end_logins_before(user, password_since).is_some())
    }

    /// Hashes a password. Returns the `current` hash if it has the same password.
    pub(super) async fn hash_password(
        &self,
        password: &str,
        current: Option<PasswordHash>,
    ) -> Result<PasswordHash> {
        if self.strong_passwords {
            PasswordHash::check_password_strength(password)
                .map_err(|error| Error::Invalid(error.to_string()))?;
        }
        let password = password.to_owned();
        let hashing = run_blocking(move || match current {
            Some(current) if current.verify(&password) => Ok(current),
            _ => PasswordHash::from_password(&password),
        });
        let hash = hashing.await?;
        hash.map_err(|error| Error::Invalid(error.to_string()))
    }
}

fn is_own_user(user: &str, caller: &Caller) -> bool {
    matches!(&caller.identity, Identity::User(name) if **name == *user)
}

fn logins_warning(user: &str, keep_tokens: bool) -> String {
    if keep_tokens {
        format!(
            "each login of {user} lasts only for the rest of its lifetime, which can be seconds: give its applications \
             the new password now"
        )
    } else {
        format!("the logins of {user} have ended: restart its applications with the new password")
    }
}
