//! The r-nacos variables for a plain OAuth 2 identity provider. As in r-nacos, they apply only if OAuth 2 is enabled.

use super::oidc::{Oidc, Provider, parse_callback_url, parse_provider_url};
use super::{GroupRoles, Secret, StoredSecret, parse_or_report, parse_r_nacos_role};
use crate::{Sources, value_parsers};

pub(super) const OAUTH2_ENABLE_SETTING: &str = "RNACOS_OAUTH2_ENABLE";
const OAUTH2_CLIENT_ID_SETTING: &str = "RNACOS_OAUTH2_CLIENT_ID";
const OAUTH2_CLIENT_SECRET_SETTING: &str = "RNACOS_OAUTH2_CLIENT_SECRET";
const REDIRECT_URI_SETTING: &str = "RNACOS_OAUTH2_REDIRECT_URI";
const SERVER_URL_SETTING: &str = "RNACOS_OAUTH2_SERVER_URL";
const AUTHORIZATION_URL_SETTING: &str = "RNACOS_OAUTH2_AUTHORIZATION_URL";
const TOKEN_URL_SETTING: &str = "RNACOS_OAUTH2_TOKEN_URL";
const USERINFO_URL_SETTING: &str = "RNACOS_OAUTH2_USERINFO_URL";
const OAUTH2_SCOPES_SETTING: &str = "RNACOS_OAUTH2_SCOPES";
const USERNAME_CLAIM_SETTING: &str = "RNACOS_OAUTH2_USERNAME_CLAIM_NAME";
const NICKNAME_CLAIM_SETTING: &str = "RNACOS_OAUTH2_NICKNAME_CLAIM_NAME";
const OAUTH2_DEFAULT_ROLE_SETTING: &str = "RNACOS_OAUTH2_USER_DEFAULT_ROLE";
const BUTTON_LABEL_SETTING: &str = "RNACOS_OAUTH2_BUTTON";

/// The unparsed values of the OAuth 2 settings. All are read on every start, so that `--print-settings` shows them.
struct RawOauth2Settings {
    client_id: Option<String>,
    client_secret: Option<Secret>,
    redirect_uri: Option<String>,
    server: Option<String>,
    authorization: Option<String>,
    token: Option<String>,
    user_info: Option<String>,
    scopes: Option<String>,
    username_claim: Option<String>,
    nickname_claim: Option<String>,
    default_role: Option<String>,
    button: Option<String>,
}

impl RawOauth2Settings {
    fn from_sources(sources: &mut Sources) -> RawOauth2Settings {
        let client_secret = sources.read_optional(OAUTH2_CLIENT_SECRET_SETTING, |text| {
            Ok(Secret::new(text.to_owned()))
        });
        let mut text = |name| sources.read_optional(name, value_parsers::parse_string);
        RawOauth2Settings {
            client_id: text(OAUTH2_CLIENT_ID_SETTING),
            client_secret,
            redirect_uri: text(REDIRECT_URI_SETTING),
            server: text(SERVER_URL_SETTING),
            authorization: text(AUTHORIZATION_URL_SETTING),
            token: text(TOKEN_URL_SETTING),
            user_info: text(USERINFO_URL_SETTING),
            scopes: text(OAUTH2_SCOPES_SETTING),
            username_claim: text(USERNAME_CLAIM_SETTING),
            nickname_claim: text(NICKNAME_CLAIM_SETTING),
            default_role: text(OAUTH2_DEFAULT_ROLE_SETTING),
            button: text(BUTTON_LABEL_SETTING),
        }
    }

    /// A provider endpoint: the configured URL, or the default path on the provider's server.
    fn endpoint_url(
        &self,
        sources: &mut Sources,
        name: &'static str,
        given: Option<&String>,
        path: &str,
    ) -> Option<String> {
        let server = self.server.as_deref().map(|server| server.trim_end_matches('/'));
        let Some(text) = given.cloned().or_else(|| Some(format!("{}{path}", server?))) else {
            sources.report_error(
                name,
                &format!("this endpoint URL is required when {SERVER_URL_SETTING} is not set"),
            );
            return None;
        };
        let name = if given.is_some() { name } else { SERVER_URL_SETTING };
        parse_or_report(sources, name, &text, parse_provider_url)
    }
}

/// Reads the OAuth 2 settings. `None` if OAuth 2 is disabled, or if settings are missing, which prevents startup.
pub(super) fn read(sources: &mut Sources) -> Option<Oidc> {
    let is_on = sources.read_or_default(OAUTH2_ENABLE_SETTING, value_parsers::parse_boolean, || false);
    let texts = RawOauth2Settings::from_sources(sources);
    if !is_on {
        return None;
    }
    for name in [
        OAUTH2_CLIENT_ID_SETTING,
        OAUTH2_CLIENT_SECRET_SETTING,
        REDIRECT_URI_SETTING,
    ] {
        if !sources.is_set(name) {
            sources.report_error(name, &format!("required by {OAUTH2_ENABLE_SETTING}"));
        }
    }
    let authorization = texts.endpoint_url(
        sources,
        AUTHORIZATION_URL_SETTING,
        texts.authorization.as_ref(),
        "/oauth/authorize",
    );
    let token = texts.endpoint_url(sources, TOKEN_URL_SETTING, texts.token.as_ref(), "/oauth/token");
    let user_info = texts.endpoint_url(
        sources,
        USERINFO_URL_SETTING,
        texts.user_info.as_ref(),
        "/oauth/userinfo",
    );
    let redirect_url = parse_or_report(
        sources,
        REDIRECT_URI_SETTING,
        texts.redirect_uri.as_deref()?,
        parse_callback_url,
    );
    let mut roles = GroupRoles::default();
    if let Some(text) = &texts.default_role {
        roles.of_all = parse_or_report(sources, OAUTH2_DEFAULT_ROLE_SETTING, text, parse_r_nacos_role);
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
        scopes: texts.scopes.unwrap_or_else(|| "openid profile".to_owned()),
        user_claims: vec![texts.username_claim.unwrap_or_else(|| "username".to_owned())],
        display_name_claim: texts.nickname_claim.unwrap_or_else(|| "name".to_owned()),
        groups_claim: "groups".to_owned(),
        roles,
        button: texts.button,
        audience: None,
    })
}
