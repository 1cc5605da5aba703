//! Sets up SSO and LDAP logins.

use anyhow::Context as _;

use crate::server::run_blocking;
use crate::service::access::external_accounts::ExternalAuthenticator;
use settings::{ExternalAuth, Proxy};

/// Sets up SSO and LDAP login, and reads the files that their settings name.
///
/// # Errors
/// One of the files is unusable. The server then does not start, because it would reject all external accounts.
pub(crate) async fn create_authenticator(
    settings: &ExternalAuth,
    proxy: Option<Proxy>,
) -> anyhow::Result<ExternalAuthenticator> {
    let settings = settings.clone();
    let opened = run_blocking(move || ExternalAuthenticator::new(&settings, proxy)).await?;
    opened.context("failed to initialize SSO and LDAP login")
}
