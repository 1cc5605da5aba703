//! `/v3/auth/oidc`: browser login through an external identity provider (SSO).
//!
//! All responses are redirects without content; the login page displays the messages.

use std::sync::Arc;

use http::StatusCode;
use http::header::{CACHE_CONTROL, HeaderValue, LOCATION, REFERRER_POLICY};

use crate::extension_routes::{extension_routes, parameters};
use crate::handler_output::HandlerOutput;
use crate::openapi::Response;
use crate::reply::{self, Reply};
use crate::routes::{Call, Route, route_table};
use crate::{cookie, guard};
use engine::error::{Error, Result};
use rnacos_service::access::{CallbackParams, LOGIN_COOKIE_TTL_S};
use settings::CALLBACK_PATHS;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v3/auth/oidc/login"    Auth    Open Nothing V3 oidc_login [BeforeLogin];
    Get "/v3/auth/oidc/callback" Auth    Open Nothing V3 oidc_callback_v3 [BeforeLogin];
    Get "/v3/auth/oidc/logout"   Auth    Open Nothing V3 oidc_logout;
};

extension_routes! {
    /// Completes an SSO login. Identity providers that were configured for r-nacos redirect the browser here.
    Get "/rnacos/p/login" Classic Open Nothing Plain [BeforeLogin, ConsolePort]
        completeSsoLogin: oidc_callback(SsoCallbackParams) => Response::Redirect;
}

parameters! {
    struct SsoCallbackParams {
        /// The OIDC `state` value from the authorization request.
        Optional state "state": Option<String>,
        /// The authorization code.
        Optional code "code": Option<String>,
        /// The error code returned by the identity provider.
        Optional error "error": Option<String>,
        /// The issuer.
        Optional iss "iss": Option<String>,
    }
}

/// Relative path from these routes to the console, which may be served under any prefix.
const CONSOLE_RELATIVE_PATH: &str = "../../../";

/// Redirects the browser to the provider. `page` is the console page to return to.
fn oidc_login(call: Call<'_>) -> Result<HandlerOutput> {
    let callback = callback_url(&call)?;
    let page = call.params.get("page").unwrap_or("/").to_owned();
    if call.params.get("here").is_none() {
        // The provider always redirects back to the configured callback URL, so the cookie must be set for that
        // address.
        let own = CALLBACK_PATHS.iter().find_map(|path| callback.strip_suffix(path));
        let page: String = form_urlencoded::byte_serialize(page.as_bytes()).collect();
        let there = format!(
            "{}/v3/auth/oidc/login?here=1&page={page}",
            own.unwrap_or_default()
        );
        return Ok(HandlerOutput::Ready(redirect_reply(&there)?));
    }
    let is_secure = callback.starts_with("https");
    let services = Arc::clone(call.services);
    Ok(HandlerOutput::deferred(async move {
        match services.access.start_sso_login(&page).await {
            Ok(departure) => {
                let mut reply = redirect_reply(&departure.url)?;
                let headers = reply.headers_mut();
                cookie::set_sso_state_cookie(
                    &services,
                    &departure.cookie,
                    LOGIN_COOKIE_TTL_S,
                    is_secure,
                    headers,
                );
                Ok(reply)
            }
            Err(reason) => redirect_reply(&login_page_url(CONSOLE_RELATIVE_PATH, reason.code())),
        }
    }))
}

fn oidc_callback_v3(call: Call<'_>) -> Result<HandlerOutput> {
    let params = call.parse()?;
    oidc_callback(call, params)
}

/// Handles the callback from the provider.
fn oidc_callback(call: Call<'_>, params: SsoCallbackParams) -> Result<HandlerOutput> {
    let is_secure = callback_url(&call)?.starts_with("https");
    let console = if call.route.path == CALLBACK_PATHS[1] {
        "../"
    } else {
        CONSOLE_RELATIVE_PATH
    };
    let cookie = cookie::sso_state(call.services, call.request).map(str::to_owned);
    let services = Arc::clone(call.services);
    let from = guard::trusted_client_ip(call.request);
    Ok(HandlerOutput::deferred(async move {
        let back = CallbackParams {
            cookie: cookie.as_deref(),
            state: params.state.as_deref(),
            code: params.code.as_deref(),
            error: params.error.as_deref(),
            issuer: params.iss.as_deref(),
        };
        let mut reply = match services.access.finish_sso_login(&back, from).await {
            Ok((welcome, page)) => {
                let mut reply = redirect_reply(&format!("{console}#{page}"))?;
                cookie::set_session_cookie(&services, &welcome.token, welcome.ttl_s, reply.headers_mut());
                reply
            }
            Err(reason) => redirect_reply(&login_page_url(console, reason.code()))?,
        };
        cookie::set_sso_state_cookie(&services, "", 0, is_secure, reply.headers_mut());
        Ok(reply)
    }))
}

/// Redirects the browser to the provider's logout page.
fn oidc_logout(call: Call<'_>) -> Result<HandlerOutput> {
    callback_url(&call)?;
    let services = Arc::clone(call.services);
    Ok(HandlerOutput::deferred(async move {
        match services.access.sso_logout_url().await {
            Ok(Some(url)) => redirect_reply(&url),
            Ok(None) => redirect_reply(&login_page_url(CONSOLE_RELATIVE_PATH, "stays")),
            Err(reason) => redirect_reply(&login_page_url(CONSOLE_RELATIVE_PATH, reason.code())),
        }
    }))
}

/// The redirect URI to which the provider sends users back.
fn callback_url<'c>(call: &Call<'c>) -> Result<&'c str> {
    let callback = call.services.access.sso_callback_url();
    callback.ok_or_else(|| Error::NotFound("no identity provider is configured".to_owned()))
}

/// The URL of the login page, with a result code for the SSO login attempt.
fn login_page_url(console: &str, code: &str) -> String {
    format!("{console}#/?login={code}")
}

fn redirect_reply(address: &str) -> Result<Reply> {
    let location = HeaderValue::try_from(address).map_err(|error| Error::Internal(error.to_string()))?;
    let mut reply = reply::reply(StatusCode::FOUND, None, "");
    let headers = reply.headers_mut();
    headers.insert(LOCATION, location);
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    // Send no referrer, because the request URL contains the provider's authorization code.
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    Ok(reply)
}
