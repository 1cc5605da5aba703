//! The r-nacos variables for a plain OAuth 2 identity provider. As in r-nacos, they apply only if OAuth 2 is enabled.

use super::oidc::{Oidc, Provider};
use super::{GroupRoles, Secret, StoredSecret};
use crate::Sources;
use crate::declaration::Optional;
use crate::definitions::*;

/// The unparsed values of the OAuth 2 settings. All are read on every start, so that `--print-settings` shows them.
struct RawOauth2Settings {
    client_id: Option<String>,
    client_secret: Option<Secret>,
    redirect_uri: Option<String>,
    server: Option<String>,
    authorization: Option<String>,
    token: Option<String>,
    user_info: Option<String>,
    scopes: String,
    username_claim: String,
    nickname_claim: String,
    default_role: Option<String>,
    button: Option<String>,
}

impl RawOauth2Settings {
    fn from_sources(sources: &mut Sources) -> RawOauth2Settings {
        let client_secret = sources.read_optional(&RNACOS_OAUTH2_CLIENT_SECRET);
        RawOauth2Settings {
            client_id: sources.read_optional(&RNACOS_OAUTH2_CLIENT_ID),
            client_secret,
            redirect_uri: sources.read_text(RNACOS_OAUTH2_REDIRECT_URI.name),
            server: sources.read_text(RNACOS_OAUTH2_SERVER_URL.name),
            authorization: sources.read_text(RNACOS_OAUTH2_AUTHORIZATION_URL.name),
            token: sources.read_text(RNACOS_OAUTH2_TOKEN_URL.name),
            user_info: sources.read_text(RNACOS_OAUTH2_USERINFO_URL.name),
            scopes: sources.read(&RNACOS_OAUTH2_SCOPES),
            username_claim: sources.read(&RNACOS_OAUTH2_USERNAME_CLAIM_NAME),
            nickname_claim: sources.read(&RNACOS_OAUTH2_NICKNAME_CLAIM_NAME),
            default_role: sources.read_text(RNACOS_OAUTH2_USER_DEFAULT_ROLE.name),
            button: sources.read_optional(&RNACOS_OAUTH2_BUTTON),
        }
    }

    /// A provider endpoint: the configured URL, or the default path on the provider's server.
    fn endpoint_url(
        &self,
        sources: &mut Sources,
        setting: &Optional<String>,
        given: Option<&String>,
        path: &str,
    ) -> Option<String> {
        let server = self.server.as_deref().map(|server| server.trim_end_matches('/'));
        let Some(text) = given.cloned().or_else(|| Some(format!("{}{path}", server?))) else {
            sources.report_error(
                setting.name,
                &format!("this endpoint URL is required when {RNACOS_OAUTH2_SERVER_URL} is not set"),
            );
            return None;
        };
        let origin = if given.is_some() {
            setting
        } else {
            &RNACOS_OAUTH2_SERVER_URL
        };
        sources.parse(origin, &text)
    }
}

/// Reads the OAuth 2 settings. `None` if OAuth 2 is disabled, or if settings are missing, which prevents startup.
pub(super) fn read(sources: &mut Sources) -> Option<Oidc> {
    let is_on = sources.read(&RNACOS_OAUTH2_ENABLE);
    let texts = RawOauth2Settings::from_sources(sources);
    if !is_on {
        return None;
    }
    for name in [
        RNACOS_OAUTH2_CLIENT_ID.name,
        RNACOS_OAUTH2_CLIENT_SECRET.name,
        RNACOS_OAUTH2_REDIRECT_URI.name,
    ] {
        if !sources.is_set(name) {
            sources.report_error(name, &format!("required by {RNACOS_OAUTH2_ENABLE}"));
        }
    }
    let authorization = texts.endpoint_url(
        sources,
        &RNACOS_OAUTH2_AUTHORIZATION_URL,
        texts.authorization.as_ref(),
        "/oauth/authorize",
    );
    let token = texts.endpoint_url(
        sources,
        &RNACOS_OAUTH2_TOKEN_URL,
        texts.token.as_ref(),
        "/oauth/token",
    );
    let user_info = texts.endpoint_url(
        sources,
        &RNACOS_OAUTH2_USERINFO_URL,
        texts.user_info.as_ref(),
        "/oauth/userinfo",
    );
    let redirect_url = sources.parse(&RNACOS_OAUTH2_REDIRECT_URI, texts.redirect_uri.as_deref()?);
    let mut roles = GroupRoles::default();
    if let Some(text) = &texts.default_role {
        roles.of_all = sources.parse(&RNACOS_OAUTH2_USER_DEFAULT_ROLE, text);
    }
    let user_info = user_info?;
    Some(Oidc {
        provider: Provider::Plain {
            server: texts.server.unwrap_or_else(|| user_info.clone()),
            authorization: authorization?,
            token: token?,
            user_info,
        },
        client_id: texts.client_id?,
        client_secret: StoredSecret::Text(texts.client_secret?),
        redirect_url: redirect_url?,
        scopes: texts.scopes,
        user_claims: vec![texts.username_claim],
        display_name_claim: texts.nickname_claim,
        groups_claim: "groups".to_owned(),
        roles,
        button: texts.button,
        audience: None,
    })
}
