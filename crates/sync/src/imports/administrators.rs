//! Keeps an import from creating an administrator whose password is publicly known, as in many published SQL files.
//!
//! If applications need no login, such an administrator is left out. Otherwise they may well use that login, and both
//! leaving it out and creating it would do harm. So the import stops, and the operator decides.

use migration::item::{Item, Role, User};

use super::accounts::UserStep;
use super::{ImportOptions, Importer};
use domain::access::{ADMINISTRATOR_ROLE, PasswordHash};
use engine::error::{Error, Result};
use rnacos_service::access::ApiArea;
use rnacos_service::base::blocking::run_blocking;

impl Importer {
    /// Whether an administrator with a publicly known password stops an import.
    pub(super) fn refuses_public_administrators(&self) -> bool {
        self.access.settings.strong_passwords && self.access.requires_auth(ApiArea::Applications)
    }

    /// Checks the administrators among `items` before any of them is written, and records those to leave out.
    ///
    /// # Errors
    /// Applications must log in, and the items would create an administrator with a publicly known password.
    pub(super) async fn check_imported_administrators(
        &self,
        items: &[Item],
        options: &ImportOptions,
    ) -> Result<()> {
        for item in items {
            let Item::Role(binding) = item else { continue };
            if !self.needs_password_check(binding, options) || !self.would_bind(binding, options).await? {
                continue;
            }
            let imported = items.iter().find_map(|item| match item {
                Item::User(user) if user.user == binding.user => Some(user),
                _ => None,
            });
            if !self
                .ends_with_public_password(&binding.user, imported, options)
                .await?
            {
                continue;
            }

            if self.refuses_public_administrators() {
                return Err(public_administrator_error(&binding.user));
            }
            options.accounts.leave_out_administrator(&binding.user);
        }
        Ok(())
    }

    /// Whether the binding makes its user an administrator, and the operator has not accepted that user's password.
    pub(super) fn needs_password_check(&self, binding: &Role, options: &ImportOptions) -> bool {
        let is_configured = options.accounts.configured_password(&binding.user).is_some();
        binding.role == ADMINISTRATOR_ROLE && self.access.settings.strong_passwords && !is_configured
    }

    /// Whether the user will have a publicly known password once `imported` has been handled.
    async fn ends_with_public_password(
        &self,
        name: &str,
        imported: Option<&User>,
        options: &ImportOptions,
    ) -> Result<bool> {
        if let Some(imported) = imported {
            match self.plan_user(imported, options).await {
                Ok(UserStep::Write { is_public, .. }) => return Ok(is_public),
                // The import reports an invalid user when it reaches that item.
                Ok(UserStep::Skip(_)) | Err(Error::Invalid(_)) => {}
                Err(error) => return Err(error),
            }
        }
        self.has_public_password(name).await
    }

    /// Whether a user of this cluster has a publicly known password.
    pub(super) async fn has_public_password(&self, name: &str) -> Result<bool> {
        let directory = self.access.user_directory();
        match directory.user(name) {
            Some(user) => is_publicly_known(&user.password, name).await,
            None => Ok(false),
        }
    }
}

pub(super) async fn is_publicly_known(password: &PasswordHash, user: &str) -> Result<bool> {
    let password = password.clone();
    let user = user.to_owned();
    run_blocking(move || password.is_publicly_known(&user)).await
}

fn public_administrator_error(user: &str) -> Error {
    Error::Invalid(format!(
        "the import was stopped, because {user} would be an administrator with a publicly known password: to keep \
         applications with that login working, set RNACOS_PASSWORD_POLICY=none on the server. Or replace the password, \
         with RNACOS_INIT_ADMIN_USERNAME and RNACOS_INIT_ADMIN_PASSWORD in a new cluster, or with `rnacos user add` \
         or `rnacos user reset-password` in a running one; those applications then need the new password"
    ))
}
