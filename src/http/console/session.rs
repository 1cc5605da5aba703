//! The web console session: the current user, and logout.

use std::sync::Arc;

use serde_json::json;

use crate::http::handler_output::HandlerOutput;
use crate::http::routes::{Call, Route, rows};
use crate::http::{cookie, guard};
use crate::service::access::{AccessRequirement, Area, Credentials, Identity};
use engine::error::Result;

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = rows! {
    Get    "/v3/console/rnacos/session" Open Nothing V3 session;
    Delete "/v3/console/rnacos/session" Open Nothing V3 end;
};

/// The console user with their permissions, and whether a login or a first administrator is required. With
/// `active=true`, the user was recently active, and the session is renewed once half of its lifetime has passed.
fn session(call: Call<'_>) -> Result<HandlerOutput> {
    let token = cookie::token(call.services, call.request).map(str::to_owned);
    let (services, from) = (Arc::clone(call.services), guard::address(call.request));
    let is_used = call.params.flag("active")?.unwrap_or(false);
    let dialect = call.route.dialect;
    Ok(HandlerOutput::later(async move {
        // A node that has just started loads its users from the log. Without a quorum it responds from local state, so
        // that operators can see the state of the cluster.
        let _late = services.cluster.readiness.wait_until_log_readable().await;
        let credentials = Credentials {
            token: token.as_deref(),
            ..Credentials::default()
        };
        let access = &services.access;
        let mut who = access.identify(&credentials, from).await;
        // The user may have just logged in through another node.
        if let Err(denied) = who
            && access.should_recheck(&credentials, denied).await
        {
            who = access.identify(&credentials, from).await;
        }
        let who = who.unwrap_or_default();
        let user = (who != Identity::Nobody).then(|| who.name().to_owned());
        let needs_login = access.requires_auth(Area::Access);
        let is_administrator = !needs_login || access.permit(&who, &AccessRequirement::Administrator).is_ok();
        let mut session = json!({
            "user": user,
            "isAdministrator": is_administrator,
            "needsLogin": needs_login && who == Identity::Nobody,
            "needsSetup": access.needs_first_administrator(),
            "outsider": access.no_role_notice(&who).filter(|_| needs_login),
            "companyIsSilent": access.ldap_failure().is_some(),
            "loginOffer": access.login_methods(),
            "loginsRequired": access.requires_auth(Area::Applications),
            "version": env!("CARGO_PKG_VERSION"),
            "node": services.node.id(),
            "cluster": services.node.cluster_name(),
            "healthChecks": services.naming.registry.health_checks().to_string(),
        });
        if !is_administrator {
            // The console offers only the actions that the user is permitted.
            session["permissions"] = json!(access.rules_of(&who));
        }
        let node = &services.node;
        for (field, value) in [
            ("clusterName", &node.cluster.title),
            ("clusterColour", &node.cluster.colour),
        ] {
            if let Some(value) = value {
                session[field] = value.as_str().into();
            }
        }
        let mut reply = dialect.reply(session);
        let renewed = token
            .filter(|_| is_used)
            .and_then(|token| access.renew_token(&token));
        if let Some((token, lifetime_s)) = renewed {
            cookie::set_session_cookie(&services, &token, lifetime_s, reply.headers_mut());
        }
        Ok(reply)
    }))
}

/// Logs out.
fn end(call: Call<'_>) -> Result<HandlerOutput> {
    let token = cookie::token(call.services, call.request).map(str::to_owned);
    let (services, dialect) = (Arc::clone(call.services), call.route.dialect);
    Ok(HandlerOutput::later(async move {
        if let Some(token) = token {
            services
                .access
                .with_others(&services.cluster.others)
                .log_out(&token)
                .await;
        }
        let mut reply = dialect.done(true);
        cookie::set_session_cookie(&services, "", 0, reply.headers_mut());
        Ok(reply)
    }))
}
