//! Authentication and authorization settings.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::external_auth::{self, ExternalAuth};
use super::value_parsers::{self, ParseResult};
use super::{Exposure, Secret, Sources};
use crate::definitions::*;
use domain::access::{PasswordHash, TokenKeys};

/// The shortest and longest lifetime of a login token, in seconds.
pub(super) const TOKEN_TTL_MIN_S: u64 = 60;
pub(super) const TOKEN_TTL_MAX_S: u64 = 31_536_000;

/// The server identity used in every Nacos tutorial. Accepting it would grant full access to anyone who has
/// read a tutorial.
const WELL_KNOWN_IDENTITY: (&str, &str) = ("serverIdentity", "security");

/// Authentication and authorization settings.
#[derive(Clone, Debug)]
pub struct Access {
    /// When the application APIs (configs, services, locks) require a login while the cluster-wide switch is off. Only
    /// [`AuthMode::Always`] enforces it. With [`AuthMode::FromFirstAdministrator`] and `None`, requests that would be
    /// rejected are recorded.
    pub applications: Option<AuthMode>,
    /// Whom the node serves. The server sets it when it has inspected the data directory.
    pub exposure: Exposure,
    /// When the administration APIs (namespaces, cluster, switches) require a login.
    pub administration: AuthMode,
    /// Whether the v1 and v2 routes for namespaces and health count as application APIs, as in Nacos 2.
    pub scripts_are_applications: bool,
    /// Whether managing users, roles and permissions requires a login.
    pub access: bool,
    /// True if the settings try to disable authentication for managing users, roles and permissions although other
    /// machines can reach the ports. Authentication then stays enabled.
    pub open_access_refused: bool,
    /// Name and password of the first administrator, which is created if none exists.
    pub first_administrator: Option<(String, Secret)>,
    /// Signing keys for login tokens; with `None`, the cluster generates and stores a secret.
    pub token_keys: Option<Arc<TokenKeys>>,
    /// Path of the file with the keys that encrypt secrets; see [`engine::secret_keys::load`].
    pub secrets_key_file: Option<String>,
    /// Lifetime of login tokens in seconds.
    pub token_ttl_s: u32,
    /// Lifetime of web console tokens in seconds.
    pub console_ttl_s: u32,
    /// SSO and LDAP settings.
    pub external_auth: ExternalAuth,
    /// Maximum number of failed logins per user and address within a minute. Further attempts are rejected without
    /// checking the password.
    pub failures_per_minute: u32,
    /// Audit log retention in days.
    pub audit_days: u32,
    /// Whether new passwords must be hard to guess.
    pub strong_passwords: bool,
    /// Whether anonymous callers may read AI registry entries with the scope `PUBLIC`.
    pub ai_is_public: bool,
    /// Header name and value that authenticate automation as an administrator.
    pub server_identity: Option<(String, Secret)>,
}

/// When a group of APIs requires a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthMode {
    /// A login is never required.
    Never,
    /// A login is required once the cluster has its first administrator.
    FromFirstAdministrator,
    /// A login is always required.
    Always,
}

/// What the settings of a node decide about client authentication.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ClientAuthentication {
    /// Applications must log in, whatever the cluster-wide switch says.
    Required,
    /// The cluster-wide switch decides.
    BySwitch,
}

impl Access {
    /// Whether applications must log in, whatever the cluster-wide switch says.
    pub fn requires_logins(&self) -> bool {
        self.applications == Some(AuthMode::Always)
    }

    /// What these settings decide about client authentication.
    pub fn client_authentication(&self) -> ClientAuthentication {
        if self.requires_logins() {
            ClientAuthentication::Required
        } else {
            ClientAuthentication::BySwitch
        }
    }
}

impl fmt::Display for AuthMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            AuthMode::Never => "false",
            AuthMode::FromFirstAdministrator => "auto",
            AuthMode::Always => "true",
        })
    }
}

impl PartialEq for Access {
    fn eq(&self, other: &Access) -> bool {
        let plain = |access: &Access| {
            (
                (access.applications, access.administration, access.access),
                (access.first_administrator.clone(), access.server_identity.clone()),
                (
                    access.token_ttl_s,
                    access.console_ttl_s,
                    access.failures_per_minute,
                    access.strong_passwords,
                    access.audit_days,
                ),
                (access.token_keys.is_some(), access.external_auth.clone()),
            )
        };
        plain(self) == plain(other)
    }
}

impl Eq for Access {}

/// Reads the access settings. `is_local` is true if all ports listen on this machine only.
pub(super) fn read(sources: &mut Sources, is_local: bool) -> Access {
    let strong_passwords = sources.read(&RNACOS_PASSWORD_POLICY);
    let access = sources.read(&RNACOS_ENABLE_CONSOLE_AUTH);
    let token_ttl = sources.read(&RNACOS_API_LOGIN_TIMEOUT);
    let console_ttl = sources.read_or_else(&RNACOS_CONSOLE_LOGIN_TIMEOUT, || token_ttl);
    let failures = sources.read(&RNACOS_LOGIN_FAILURES_PER_MINUTE);
    let audit_days = sources.read(&RNACOS_AUDIT_DAYS);
    Access {
        applications: sources.read_optional(&RNACOS_ENABLE_OPEN_API_AUTH),
        // Until the server has decided, assume the case that never opens anything.
        exposure: Exposure::BySwitch,
        administration: sources.read(&RNACOS_ENABLE_ADMIN_AUTH),
        scripts_are_applications: sources.is_nacos_mode()
            && !sources.is_explicit(RNACOS_ENABLE_ADMIN_AUTH.name),
        access: access || !is_local,
        open_access_refused: !access && !is_local,
        first_administrator: read_first_administrator(sources),
        token_keys: sources.read_optional(&RNACOS_TOKEN_SECRET_KEY),
        secrets_key_file: sources.read_optional(&RNACOS_SECRETS_KEY_FILE),
        token_ttl_s: u32::try_from(token_ttl).unwrap_or(u32::MAX),
        console_ttl_s: u32::try_from(console_ttl).unwrap_or(u32::MAX),
        failures_per_minute: u32::try_from(failures).unwrap_or(u32::MAX),
        audit_days: u32::try_from(audit_days).unwrap_or(u32::MAX),
        strong_passwords,
        ai_is_public: sources.read(&RNACOS_AI_PUBLIC),
        server_identity: read_server_identity(sources, strong_passwords),
        external_auth: external_auth::read(sources),
    }
}

pub(super) fn parse_administration_auth(text: &str) -> ParseResult<AuthMode> {
    match text.to_ascii_lowercase().as_str() {
        "auto" => Ok(AuthMode::FromFirstAdministrator),
        text => value_parsers::parse_boolean(text)
            .map(auth_requirement)
            .map_err(|_| "expected auto, true or false".to_owned()),
    }
}

pub(super) fn parse_application_auth(text: &str) -> ParseResult<AuthMode> {
    match text.to_ascii_lowercase().as_str() {
        "observe" => Ok(AuthMode::FromFirstAdministrator),
        text => value_parsers::parse_boolean(text)
            .map(auth_requirement)
            .map_err(|_| "expected observe, true or false".to_owned()),
    }
}

/// Returns whether new passwords must be hard to guess.
pub(super) fn parse_password_policy(text: &str) -> ParseResult<bool> {
    match text {
        "default" => Ok(true),
        "none" => Ok(false),
        _ => Err("expected default or none".to_owned()),
    }
}

pub(super) fn parse_token_keys(text: &str) -> ParseResult<Arc<TokenKeys>> {
    TokenKeys::parse(text)
        .map(Arc::new)
        .map_err(|error| error.to_string())
}

pub(super) fn parse_token_lifetime(text: &str) -> ParseResult<u64> {
    value_parsers::parse_integer_in_range(text, TOKEN_TTL_MIN_S, TOKEN_TTL_MAX_S)
}

fn auth_requirement(always: bool) -> AuthMode {
    if always { AuthMode::Always } else { AuthMode::Never }
}

fn read_first_administrator(sources: &mut Sources) -> Option<(String, Secret)> {
    let user = sources.read(&RNACOS_INIT_ADMIN_USERNAME);
    if sources.is_set(RNACOS_INIT_ADMIN_USERNAME.name) && !sources.is_set(RNACOS_INIT_ADMIN_PASSWORD.name) {
        sources.report_error(
            RNACOS_INIT_ADMIN_PASSWORD.name,
            "the first administrator requires a password",
        );
    }
    // An invalid password length is an error only on a new node. A node with existing data still starts, and ignores
    // the password.
    let is_new = !sources.existing_data().has_data;
    let password = sources.read_optional(&RNACOS_INIT_ADMIN_PASSWORD)?;
    if let Err(error) = PasswordHash::check_password_length(password.expose()) {
        if is_new {
            sources.report_error(RNACOS_INIT_ADMIN_PASSWORD.name, &error.to_string());
        } else {
            sources.warn(format!("{RNACOS_INIT_ADMIN_PASSWORD} has no effect: {error}"));
        }
        return None;
    }
    Some((user, password))
}

fn read_server_identity(sources: &mut Sources, strong_passwords: bool) -> Option<(String, Secret)> {
    let header = sources.read_optional(&RNACOS_SERVER_IDENTITY_KEY);
    let value = sources.read_optional(&RNACOS_SERVER_IDENTITY_VALUE);
    if header.is_some() != value.is_some() {
        let missing = match header {
            Some(_) => RNACOS_SERVER_IDENTITY_VALUE.name,
            None => RNACOS_SERVER_IDENTITY_KEY.name,
        };
        sources.report_error(
            missing,
            "set both RNACOS_SERVER_IDENTITY_KEY and RNACOS_SERVER_IDENTITY_VALUE",
        );
    }
    let pair = header.zip(value);
    let is_known = pair.as_ref().is_some_and(|(header, value)| {
        header.eq_ignore_ascii_case(WELL_KNOWN_IDENTITY.0) && value.expose() == WELL_KNOWN_IDENTITY.1
    });
    if is_known && strong_passwords {
        sources.report_error(
            RNACOS_SERVER_IDENTITY_VALUE.name,
            "this key and value are published in Nacos tutorials, so anyone could access the server: choose another \
             value",
        );
    }
    pair
}
