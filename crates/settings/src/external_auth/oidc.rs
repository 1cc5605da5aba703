//! Settings of the identity provider.

use super::{GroupRoles, StoredSecret, read_stored_secret};
use crate::definitions::*;
use crate::{Sources, value_parsers};

/// Paths on this server to which a provider may redirect users. The second one is the r-nacos path.
pub const CALLBACK_PATHS: [&str; 2] = ["/v3/auth/oidc/callback", "/rnacos/p/login"];

/// The identity provider, and how its claims are mapped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Oidc {
    /// Type and URLs of the identity provider.
    pub provider: Provider,
    /// Client ID of this server at the provider.
    pub client_id: String,
    /// The secret with which this server authenticates to the provider.
    pub client_secret: StoredSecret,
    /// URL of this server to which the provider redirects users. All logins go through it.
    pub redirect_url: String,
    /// The requested scopes, separated by spaces.
    pub scopes: String,
    /// Claims that contain the user name; the first one present is used.
    pub user_claims: Vec<String>,
    /// Claim with the display name.
    pub display_name_claim: String,
    /// Claim with the groups, or a path to it.
    pub groups_claim: String,
    /// Roles by group, or by `client:NAME` for applications.
    pub roles: GroupRoles,
    /// Label of the button on the login page; `None` for the default.
    pub button: Option<String>,
    /// Audience of the tokens that applications may use; `None` if such tokens are not accepted.
    pub audience: Option<String>,
}

/// An identity provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Provider {
    /// An OpenID Connect provider, which serves its discovery document below this URL.
    Issuer(String),
    /// A plain OAuth 2 provider.
    Plain {
        /// URL of the provider, which scopes the account IDs.
        server: String,
        /// Authorization endpoint, where users log in.
        authorization: String,
        /// Token endpoint, which exchanges a code for a token.
        token: String,
        /// User info endpoint, which identifies the owner of a token.
        user_info: String,
    },
}

impl Provider {
    /// The provider URL that is recorded as the identity source of its accounts.
    pub fn identity_provider_url(&self) -> &str {
        match self {
            Provider::Issuer(issuer) => issuer,
            Provider::Plain { server, .. } => server,
        }
    }
}

impl Oidc {
    /// The settings that determine user identities, as a comparable string.
    pub(super) fn identity_settings_summary(&self) -> String {
        let roles: Vec<_> = self.roles.groups().collect();
        let claims = (&self.user_claims, &self.groups_claim);
        let client = (&self.client_id, &self.audience);
        let source = self.provider.identity_provider_url();
        format!("{:?}", (source, client, claims, roles, &self.roles.of_all))
    }

    /// Returns a warning if secrets and tokens are sent in plaintext.
    pub fn plaintext_warning(&self) -> Option<String> {
        let addresses = match &self.provider {
            Provider::Issuer(issuer) => vec![issuer],
            Provider::Plain {
                authorization,
                token,
                user_info,
                ..
            } => vec![authorization, token, user_info],
        };
        let clear = addresses.into_iter().find(|url| !url.starts_with("https://"))?;
        Some(format!(
            "logins through the identity provider {clear} are sent in plaintext and can be intercepted: use https://"
        ))
    }
}

/// The unparsed values of the OIDC settings. All are read on every start, so that `--print-settings` shows them.
struct RawOidcSettings {
    issuer: Option<String>,
    client_id: Option<String>,
    client_secret: Option<StoredSecret>,
    redirect_url: Option<String>,
    scopes: String,
    user_claim: Option<String>,
    groups_claim: String,
    roles: Option<GroupRoles>,
    button: Option<String>,
    audience: Option<String>,
}

impl RawOidcSettings {
    fn from_sources(sources: &mut Sources) -> RawOidcSettings {
        RawOidcSettings {
            issuer: sources.read_optional(&RNACOS_OIDC_ISSUER),
            client_id: sources.read_optional(&RNACOS_OIDC_CLIENT_ID),
            client_secret: read_stored_secret(
                sources,
                &RNACOS_OIDC_CLIENT_SECRET,
                &RNACOS_OIDC_CLIENT_SECRET_FILE,
            ),
            redirect_url: sources.read_optional(&RNACOS_OIDC_REDIRECT_URL),
            scopes: sources.read(&RNACOS_OIDC_SCOPES),
            user_claim: sources.read_optional(&RNACOS_OIDC_USER_CLAIM),
            groups_claim: sources.read(&RNACOS_OIDC_GROUPS_CLAIM),
            roles: sources.read_optional(&RNACOS_OIDC_ROLES),
            button: sources.read_optional(&RNACOS_OIDC_BUTTON),
            audience: sources.read_optional(&RNACOS_OIDC_AUDIENCE),
        }
    }
}

/// Reads the OIDC settings. `None` if no provider is configured, or if settings are missing, which prevents startup.
pub(super) fn read(sources: &mut Sources) -> Option<Oidc> {
    let texts = RawOidcSettings::from_sources(sources);
    let all = [
        RNACOS_OIDC_ISSUER.name,
        RNACOS_OIDC_CLIENT_ID.name,
        RNACOS_OIDC_CLIENT_SECRET.name,
        RNACOS_OIDC_CLIENT_SECRET_FILE.name,
        RNACOS_OIDC_REDIRECT_URL.name,
        RNACOS_OIDC_SCOPES.name,
        RNACOS_OIDC_USER_CLAIM.name,
        RNACOS_OIDC_GROUPS_CLAIM.name,
        RNACOS_OIDC_ROLES.name,
        RNACOS_OIDC_BUTTON.name,
        RNACOS_OIDC_AUDIENCE.name,
    ];
    let given = all.into_iter().find(|name| sources.is_set(name))?;
    for (name, is_given) in [
        (RNACOS_OIDC_ISSUER.name, sources.is_set(RNACOS_OIDC_ISSUER.name)),
        (
            RNACOS_OIDC_CLIENT_ID.name,
            sources.is_set(RNACOS_OIDC_CLIENT_ID.name),
        ),
        (RNACOS_OIDC_CLIENT_SECRET.name, texts.client_secret.is_some()),
        (
            RNACOS_OIDC_REDIRECT_URL.name,
            sources.is_set(RNACOS_OIDC_REDIRECT_URL.name),
        ),
    ] {
        if !is_given {
            sources.report_error(name, &format!("this setting is required when {given} is set"));
        }
    }
    Some(Oidc {
        provider: Provider::Issuer(texts.issuer?),
        client_id: texts.client_id?,
        client_secret: texts.client_secret?,
        redirect_url: texts.redirect_url?,
        scopes: texts.scopes,
        user_claims: match texts.user_claim {
            Some(claim) => vec![claim],
            None => ["preferred_username", "email", "sub"].map(str::to_owned).to_vec(),
        },
        display_name_claim: "name".to_owned(),
        groups_claim: texts.groups_claim,
        roles: texts.roles.unwrap_or_default(),
        button: texts.button,
        audience: texts.audience,
    })
}

/// Parses an HTTP URL without credentials.
pub(crate) fn parse_provider_url(text: &str) -> value_parsers::ParseResult<String> {
    let expected = || "expected a URL such as https://login.example.com".to_owned();
    let uri: http::Uri = text.parse().map_err(|_| expected())?;
    let is_http = matches!(uri.scheme_str(), Some("http" | "https"));
    let has_host = uri.host().is_some_and(|host| !host.is_empty());
    let has_login = uri
        .authority()
        .is_some_and(|authority| authority.as_str().contains('@'));
    if !is_http || !has_host || has_login {
        return Err(expected());
    }
    Ok(text.to_owned())
}

/// Parses a URL of this server that the provider may redirect users to.
pub(crate) fn parse_callback_url(text: &str) -> value_parsers::ParseResult<String> {
    let expected = format!(
        "expected a URL of this server that ends with {}",
        CALLBACK_PATHS[0]
    );
    let url = parse_provider_url(text).map_err(|_| expected.clone())?;
    if CALLBACK_PATHS.iter().any(|path| url.ends_with(path)) {
        Ok(url)
    } else {
        Err(expected)
    }
}

pub(crate) fn parse_scopes(text: &str) -> value_parsers::ParseResult<String> {
    if !text.split_whitespace().any(|scope| scope == "openid") {
        return Err("expected space-separated scopes that include `openid`".to_owned());
    }
    Ok(text.to_owned())
}
