//! `/v3/console/rnacos/access`: access control routes that Nacos does not have. They cover unauthorized requests, the
//! switch that makes authentication mandatory, API tokens, effective permissions, and recent logins.

use std::sync::Arc;

use serde::Serialize;

use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use crate::{guard, reply};
use domain::access::{Kind, Resource};
use domain::api::access::CreatedApiTokenJson;
use domain::model::NamespaceId;
use engine::error::{Error, Result};
use rnacos_service::access::effective_permissions::describe_identity;
use rnacos_service::access::{ApiArea, Identity};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get    "/v3/console/rnacos/access/observed"  Console Users Nothing V3 list_unauthorized_requests;
    Get    "/v3/console/rnacos/access/logins"    Console Users Nothing V3 list_logins;
    Get    "/v3/console/rnacos/access/required"  Console Users Nothing V3 get_auth_required;
    Put    "/v3/console/rnacos/access/required"  Console Users Leader  V3 set_auth_required;
    Get    "/v3/console/rnacos/access/tokens"    Console Users Nothing V3 list_tokens;
    Post   "/v3/console/rnacos/access/tokens"    Console Users Leader  V3 create_token;
    Delete "/v3/console/rnacos/access/tokens"    Console Users Leader  V3 revoke_token;
    Get    "/v3/console/rnacos/access/effective" Console Users Nothing V3 effective_permissions;
    Get    "/v3/console/rnacos/access/whoami"    Console Checked Log   V3 describe_caller;
};

/// Default validity of an API token, in days.
const DEFAULT_TOKEN_VALIDITY_DAYS: u32 = 90;

/// Requests on all nodes that would be rejected if authentication were required.
fn list_unauthorized_requests(call: Call<'_>) -> Result<HandlerOutput> {
    let services = Arc::clone(call.services);
    call.reply_async(async move {
        Ok(services
            .access
            .cluster_wide(&services.cluster.peers)
            .cluster_rejected_requests()
            .await)
    })
}

/// Successful and failed logins on all nodes.
fn list_logins(call: Call<'_>) -> Result<HandlerOutput> {
    let services = Arc::clone(call.services);
    call.reply_async(async move {
        Ok(services
            .access
            .cluster_wide(&services.cluster.peers)
            .cluster_logins()
            .await)
    })
}

/// Whether applications must authenticate.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct AuthRequirementJson {
    required: bool,
    /// Whether this node's settings require logins, whatever the cluster-wide switch says.
    set_by_environment: bool,
}

/// The new value of the cluster-wide switch that makes authentication mandatory.
#[derive(Debug, Serialize, schemars::JsonSchema)]
pub(super) struct AuthSwitchJson {
    required: bool,
}

fn get_auth_required(call: Call<'_>) -> Result<HandlerOutput> {
    let access = &call.services.access;
    call.reply(AuthRequirementJson {
        required: access.requires_auth(ApiArea::Applications),
        set_by_environment: access.settings.requires_logins(),
    })
}

/// Sets on all nodes whether applications must authenticate. Without `force=true`, this fails while there are requests
/// that would be rejected, or their list is incomplete.
fn set_auth_required(call: Call<'_>) -> Result<HandlerOutput> {
    let wanted = call
        .params
        .flag("required")?
        .ok_or(Error::missing_parameter("required"))?;
    let force = call.params.flag("force")?.unwrap_or(false);
    let cluster = Arc::clone(&call.services.cluster);
    let caller = call.caller();
    let dialect = call.route.dialect;
    Ok(HandlerOutput::deferred(async move {
        let warnings = cluster.set_client_authentication(wanted, force, &caller).await?;
        let reply = dialect.reply(AuthSwitchJson { required: wanted });
        Ok(reply::with_warnings(reply, &warnings))
    }))
}

fn list_tokens(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply(call.services.access.accounts.api_tokens())
}

/// Creates a token. Its value is returned only in this response and cannot be retrieved later.
fn create_token(call: Call<'_>) -> Result<HandlerOutput> {
    let name = call.params.required("name")?.to_owned();
    let role = call.params.required("role")?.to_owned();
    let days = call
        .params
        .number("days", "int")?
        .unwrap_or(DEFAULT_TOKEN_VALIDITY_DAYS);
    let services = Arc::clone(call.services);
    let caller = call.caller();
    let dialect = call.route.dialect;
    Ok(HandlerOutput::deferred(async move {
        let accounts = &services.access.accounts;
        let token = accounts.create_api_token(&name, &role, days, &caller).await?;
        let warning = accounts.empty_role_warning(&role);
        let reply = dialect.reply(CreatedApiTokenJson { name, role, token });
        Ok(reply::with_warnings(reply, warning.as_slice()))
    }))
}

fn revoke_token(call: Call<'_>) -> Result<HandlerOutput> {
    let name = call.params.required("name")?.to_owned();
    super::await_change_and_reply(call, "delete token ok!", move |services, caller| async move {
        services.access.accounts.revoke_api_token(&name, &caller).await
    })
}

/// Permissions of a user. With `type`, `namespaceId`, `groupName` and `name`, also whether the user may read and write
/// this resource.
fn effective_permissions(call: Call<'_>) -> Result<HandlerOutput> {
    let params = &call.params;
    let user = params.required("username")?;
    let given = |name: &str| params.get(name).map(str::trim).filter(|text| !text.is_empty());
    let kind = given("type").map(|text| {
        Kind::parse(text).ok_or_else(|| {
            Error::Invalid(format!(
                "invalid type '{text}': expected config, naming, ai or lock"
            ))
        })
    });
    let namespace = NamespaceId::from(params.get("namespaceId"));
    let resource = kind.transpose()?.map(|kind| Resource {
        namespace: namespace.as_str(),
        group: given("groupName"),
        kind,
        name: given("name"),
    });
    call.reply(
        call.services
            .access
            .effective_permissions(user, resource.as_ref()),
    )
}

/// The client's own identity and permissions, which every client may see.
fn describe_caller(call: Call<'_>) -> Result<HandlerOutput> {
    let identity = call.identity.clone();
    let token = guard::request_token(&call).map(str::to_owned);
    let from = guard::trusted_client_ip(call.request);
    let access = Arc::clone(&call.services.access);
    call.reply_async(async move {
        // A token has not been checked yet if the route requires no login.
        let who = match identity {
            Identity::Anonymous => access.token_identity(token.as_deref(), from).await,
            who => who,
        };
        Ok(describe_identity(&access, &who))
    })
}
