//! The web console session: the current user, and logout.

use std::sync::Arc;

use serde::Serialize;

use crate::extension_routes::{extension_routes, parameters};
use crate::handler_output::HandlerOutput;
use crate::routes::Call;
use crate::{cookie, guard};
use engine::error::Result;
use rnacos_service::access::effective_permissions::{PermissionRule, describe_identity};
use rnacos_service::access::sso::LoginMethods;
use rnacos_service::access::user_list::NoRoleNotice;
use rnacos_service::access::{AccessRequirement, ApiArea, Credentials, Identity};

extension_routes! {
    /// Returns the user of the session cookie, and whether a login is required.
    Get "/v3/console/rnacos/session" Console Open Nothing V3 [BeforeLogin]
        getSession: get_session(SessionParams) -> SessionJson<'_>;

    /// Ends the session that the cookie identifies.
    Delete "/v3/console/rnacos/session" Console Open Nothing V3 [BeforeLogin]
        endSession: logout() -> bool;
}

parameters! {
    struct SessionParams {
        /// Renews the session if half of its lifetime has passed.
        Optional active "active": bool,
    }
}

/// The current user, and the server information that the console needs before login.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct SessionJson<'a> {
    /// Name of the logged-in user; null without a session.
    user: Option<String>,
    is_administrator: bool,
    needs_login: bool,
    /// Whether the first administrator must be created.
    needs_setup: bool,
    /// The notice shown to an SSO or LDAP user who has no role.
    outsider: Option<NoRoleNotice>,
    /// Whether the LDAP server is failing.
    company_is_silent: bool,
    login_offer: LoginMethods,
    /// Whether applications must authenticate.
    logins_required: bool,
    version: &'static str,
    node: u64,
    /// The HTTP port of this node for applications.
    http_port: u16,
    cluster: &'a str,
    health_checks: String,
    /// The user's permissions; absent for administrators. The console offers only the permitted actions.
    #[serde(skip_serializing_if = "Option::is_none")]
    permissions: Option<Vec<PermissionRule>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster_name: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster_colour: Option<&'a str>,
}

fn get_session(call: Call<'_>, params: SessionParams) -> Result<HandlerOutput> {
    let token = cookie::session_token(call.services, call.request).map(str::to_owned);
    let services = Arc::clone(call.services);
    let from = guard::trusted_client_ip(call.request);
    let dialect = call.route.dialect;
    Ok(HandlerOutput::deferred(async move {
        // A node that has just started must first load its users from the Raft log. Without a quorum, it responds from
        // local state after a timeout, so that operators can still see the cluster status.
        let _late = services.cluster.readiness.wait_until_state_readable().await;
        let credentials = Credentials {
            token: token.as_deref(),
            ..Credentials::default()
        };
        let access = &services.access;
        let mut who = access.authenticate(&credentials, from).await;
        // Catch up and retry before denying access: the user may have just logged in through another node.
        if let Err(denied) = &who
            && access.catch_up_before_denial(&credentials, denied.clone()).await
        {
            who = access.authenticate(&credentials, from).await;
        }
        let who = who.unwrap_or_default();
        let user = (who != Identity::Anonymous).then(|| who.name().to_owned());
        let needs_login = access.requires_auth(ApiArea::Access);
        let is_administrator = !needs_login
            || access
                .check_permission(&who, &AccessRequirement::Administrator)
                .is_ok();
        let node = &services.node;
        let session = SessionJson {
            user,
            is_administrator,
            needs_login: needs_login && who == Identity::Anonymous,
            needs_setup: access.needs_first_administrator(),
            outsider: access.no_role_notice(&who).filter(|_| needs_login),
            company_is_silent: access.ldap_failure().is_some(),
            login_offer: access.login_methods(),
            logins_required: access.requires_auth(ApiArea::Applications),
            version: env!("CARGO_PKG_VERSION"),
            node: node.id(),
            http_port: node.http_port(),
            cluster: node.short_cluster_id(),
            health_checks: services.naming.registry.health_checks().to_string(),
            permissions: (!is_administrator).then(|| describe_identity(access, &who).permissions),
            cluster_name: node.cluster.title.as_deref(),
            cluster_colour: node.cluster.colour.as_deref(),
        };
        let mut reply = dialect.reply(session);
        let renewed = token
            .filter(|_| params.active)
            .and_then(|token| access.renew_token(&token));
        if let Some((token, lifetime_s)) = renewed {
            cookie::set_session_cookie(&services, &token, lifetime_s, reply.headers_mut());
        }
        Ok(reply)
    }))
}

/// Ends the session. If that fails, the browser keeps its cookie, so that the user can try again.
fn logout(call: Call<'_>) -> Result<HandlerOutput> {
    let token = cookie::session_token(call.services, call.request).map(str::to_owned);
    let services = Arc::clone(call.services);
    let dialect = call.route.dialect;
    Ok(HandlerOutput::deferred(async move {
        if let Some(token) = token {
            services
                .access
                .cluster_wide(&services.cluster.peers)
                .log_out(&token)
                .await?;
        }
        let mut reply = dialect.success_reply(true);
        cookie::set_session_cookie(&services, "", 0, reply.headers_mut());
        Ok(reply)
    }))
}
