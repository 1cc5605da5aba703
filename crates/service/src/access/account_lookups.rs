//! The leader periodically looks up every linked LDAP account by its ID, with the service account.
//!
//! An account that is missing or disabled loses its logins. It gets them back when a lookup finds it again, because a
//! directory also omits an entry while an access rule is wrong, or while a replica is being refilled.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use identity::ldap::{AccountState, LdapAuthenticator};

use super::Access;
use super::external_accounts::log_account_status;
use crate::base::error_mapping::unexpected_outcome_error;
use crate::base::failure_log::FailureLog;
use domain::access::{Directory, DirectoryEdit, ExternalLogin, ExternalUser, LDAP_LOGIN_SOURCE};
use domain::state::{Command, Outcome};
use domain::test_timers;
use engine::clock;
use engine::consensus::ProposeError;
use engine::error::Result;

/// Pause between two rounds of lookups.
const LOOKUP_INTERVAL: Duration = Duration::from_mins(2);

/// Runs the rounds of lookups while this node is the leader. Returns only if there is no LDAP service account.
pub async fn run(access: Arc<Access>) {
    let ldap = access.external_auth.ldap.as_ref();
    let Some(ldap) = ldap.filter(|ldap| ldap.has_service_account()) else {
        return;
    };
    let failures = FailureLog::new("checking for deleted and disabled LDAP accounts");
    loop {
        tokio::time::sleep(test_timers::select(LOOKUP_INTERVAL, Duration::from_secs(1))).await;
        let ids = linked_account_ids(&access.user_directory());
        let leads = access.log.consensus().status().leads();
        if leads && !ids.is_empty() {
            failures.record_result(access.look_up_accounts(ldap, &ids).await);
        } else {
            access.external_auth.finds_no_account.store(false, Relaxed);
        }
    }
}

impl Access {
    /// Whether this node is the leader, and its last round of lookups has found no account at all.
    pub(crate) fn finds_no_ldap_account(&self) -> bool {
        self.external_auth.finds_no_account.load(Relaxed) && self.log.consensus().status().leads()
    }

    async fn look_up_accounts(
        &self,
        ldap: &LdapAuthenticator,
        ids: &[String],
    ) -> std::result::Result<(), String> {
        let found = ldap.look_up_accounts(ids.to_vec()).await?;
        self.external_auth
            .finds_no_account
            .store(found.is_empty(), Relaxed);
        // A wrong base, filter or access rule is more likely than the deletion of all accounts.
        if found.is_empty() {
            return Ok(());
        }

        // A failure must not keep the remaining accounts from being revoked.
        let mut result = Ok(());
        for id in ids {
            if !self.log.consensus().status().leads() {
                break;
            }
            result = result.and(self.store_account_status(id, found.get(id).copied()).await);
        }
        result.map_err(|error| error.to_string())
    }

    async fn store_account_status(&self, id: &str, found: Option<AccountState>) -> Result<()> {
        let deadline = clock::now() + self.log.write_timeout();
        loop {
            let directory = self.user_directory();
            let Some((user, edit)) = status_edit(&directory, id, found) else {
                return Ok(());
            };
            let is_deactivated = matches!(edit, DirectoryEdit::AccountStatus { .. });

            // IMPORTANT: the revision keeps the edit from recreating a deleted user, or from reverting newer roles.
            let revision = Some(directory.revision());
            let command = Command::Access(Box::new(edit));
            let consensus = self.log.consensus();
            match consensus
                .propose_with_access_revision(None, revision, &command, deadline)
                .await?
            {
                Outcome::AccessDone => {
                    log_account_status(user, is_deactivated);
                    return Ok(());
                }
                Outcome::AccessOutdated if clock::now() < deadline => {}
                Outcome::AccessOutdated => return Err(ProposeError::Overloaded.into()),
                other => return Err(unexpected_outcome_error(other)),
            }
        }
    }
}

fn linked_account_ids(directory: &Directory) -> Vec<String> {
    let linked = directory.users().filter_map(|(_, user)| user.external.as_ref());
    linked
        .filter(|external| &*external.account.source == LDAP_LOGIN_SOURCE)
        .map(|external| external.account.id.to_string())
        .collect()
}

/// The user of an account, and the edit that stores the result of its lookup; `None` if there is nothing to change.
fn status_edit<'d>(
    directory: &'d Directory,
    id: &str,
    found: Option<AccountState>,
) -> Option<(&'d str, DirectoryEdit)> {
    let name = directory.user_for_external_account(LDAP_LOGIN_SOURCE, id)?;
    let user = directory.user(name)?;
    let stored = user.external.as_deref()?;
    let is_deactivated = match found {
        None if !stored.is_deactivated => true,
        Some(AccountState::Disabled) if !stored.is_deactivated || stored.is_login_disabled => true,
        Some(AccountState::Enabled) if stored.is_deactivated => false,
        // IMPORTANT: a lookup that has not seen the account disabled cannot tell that it is enabled again.
        Some(AccountState::Unmarked) if stored.is_deactivated && !stored.is_login_disabled => false,
        _ => return None,
    };

    let edit = if is_deactivated {
        DirectoryEdit::AccountStatus {
            account: stored.account.clone(),
            login_ms: None,
        }
    } else if user.locked {
        // The state rejects the login of a locked user. The first round after an unlock stores it.
        return None;
    } else {
        // Storing the last login again keeps its time and its roles.
        DirectoryEdit::ExternalLogin(ExternalLogin {
            user: name.as_ref().into(),
            external: ExternalUser {
                is_deactivated: false,
                is_login_disabled: false,
                ..stored.clone()
            },
        })
    };
    Some((name, edit))
}
