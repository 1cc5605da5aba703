//! The session cookie of the web console: a token that scripts cannot read.
//!
//! A browser adds cookies to every request to this host, even if another site has caused the request. The cookie is
//! therefore only accepted together with the header [`CONSOLE_HEADER`], which other sites cannot set.

use http::HeaderMap;
use http::header::{COOKIE, HeaderValue, SET_COOKIE};

use super::request::Request;
use rnacos_service::Services;

/// Header by which the console identifies its requests.
pub(super) const CONSOLE_HEADER: &str = "x-rnacos-console";

/// The token from the console's cookie.
pub(super) fn session_token<'a>(services: &Services, request: &'a Request) -> Option<&'a str> {
    request.header(CONSOLE_HEADER)?;
    cookie_value(request, &services.node.session_cookie_name())
}

fn cookie_value<'a>(request: &'a Request, name: &str) -> Option<&'a str> {
    let cookies = request.headers.get_all(COOKIE).iter();
    let cookies = cookies.filter_map(|value| value.to_str().ok());
    let mut pairs = cookies
        .flat_map(|cookies| cookies.split(';'))
        .filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(cookie, _)| *cookie == name).map(|(_, value)| value)
}

/// Sets the cookie with a token, or removes it if the token is empty.
pub(super) fn set_session_cookie(services: &Services, token: &str, seconds: u32, headers: &mut HeaderMap) {
    let name = services.node.session_cookie_name();
    let cookie = format!("{name}={token}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Strict");
    if let Ok(cookie) = HeaderValue::try_from(cookie) {
        headers.insert(SET_COOKIE, cookie);
    }
}

/// The cookie that holds the SSO login state while the user is at the identity provider. It grants no access, so it
/// needs no [`CONSOLE_HEADER`].
pub(super) fn sso_state<'a>(services: &Services, request: &'a Request) -> Option<&'a str> {
    cookie_value(request, &sso_state_cookie_name(services))
}

/// Sets the SSO state cookie, or removes it if the value is empty. It cannot be `SameSite=Strict`, because browsers
/// would then omit it when the provider's page redirects back to this server.
pub(super) fn set_sso_state_cookie(
    services: &Services,
    text: &str,
    seconds: u64,
    is_secure: bool,
    headers: &mut HeaderMap,
) {
    let name = sso_state_cookie_name(services);
    let secure = if is_secure { "; Secure" } else { "" };
    let cookie = format!("{name}={text}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}");
    if let Ok(cookie) = HeaderValue::try_from(cookie) {
        headers.append(SET_COOKIE, cookie);
    }
}

fn sso_state_cookie_name(services: &Services) -> String {
    format!("{}-away", services.node.session_cookie_name())
}
