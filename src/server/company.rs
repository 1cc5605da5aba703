//! Prepares logins with accounts of the company.

use anyhow::Context as _;

use super::blocking;
use crate::service::access::company::CompanyLogins;
use engine::settings::{Company, Proxy};

/// Reads the files that the settings name.
///
/// # Errors
/// One of them cannot be used. The server does not start then: it would refuse everybody who logs in this way.
pub(super) async fn open(settings: &Company, proxy: Option<Proxy>) -> anyhow::Result<CompanyLogins> {
    let settings = settings.clone();
    let opened = blocking(move || CompanyLogins::new(&settings, proxy)).await?;
    opened.context("failed to initialize SSO and LDAP login")
}
