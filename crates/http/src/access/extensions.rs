//! `/v3/console/rnacos/access`: access control routes that Nacos does not have. They cover unauthorized requests, the
//! switch that makes authentication mandatory, API tokens, effective permissions, and recent logins.

use std::sync::Arc;

use serde::Serialize;

use crate::extension_routes::{Context, extension_routes, parameters};
use crate::form::non_blank;
use crate::handler_output::HandlerOutput;
use crate::routes::Call;
use crate::{guard, reply};
use domain::access::{Kind, Resource};
use domain::api::access::{CallerJson, CreateTokenParams, CreatedApiTokenJson, TokenParams};
use domain::model::NamespaceId;
use engine::error::{Error, Result};
use rnacos_service::access::api_tokens::ListedApiToken;
use rnacos_service::access::cluster_wide::{ClusterLogins, ClusterUnauthorizedRequests};
use rnacos_service::access::effective_permissions::{EffectivePermissions, describe_identity};
use rnacos_service::access::{ApiArea, Identity};

extension_routes! {
    /// Lists the requests that would be rejected if authentication were required.
    Get "/v3/console/rnacos/access/observed" Console Users Nothing V3
        listObservedRequests: async list_unauthorized_requests() -> ClusterUnauthorizedRequests;

    /// Lists recent successful and failed logins.
    Get "/v3/console/rnacos/access/logins" Console Users Nothing V3
        listLogins: async list_logins() -> ClusterLogins;

    /// Returns whether applications must authenticate.
    Get "/v3/console/rnacos/access/required" Console Users Nothing V3
        getAuthRequirement: get_auth_required() -> AuthRequirementJson;

    /// Sets whether applications must authenticate.
    Put "/v3/console/rnacos/access/required" Console Users Leader V3
        setAuthRequirement: set_auth_required(SetAuthParams) -> AuthSwitchJson;

    /// Lists API tokens.
    Get "/v3/console/rnacos/access/tokens" Console Users Nothing V3
        listApiTokens: list_tokens() -> Vec<ListedApiToken>;

    /// Creates an API token.
    Post "/v3/console/rnacos/access/tokens" Console Users Leader V3
        createApiToken: create_token(CreateTokenParams) -> CreatedApiTokenJson;

    /// Revokes an API token.
    Delete "/v3/console/rnacos/access/tokens" Console Users Leader V3
        revokeApiToken: revoke_token(TokenParams) -> String;

    /// Returns the permissions of a user. With `type`, also whether the user may read and write a resource.
    Get "/v3/console/rnacos/access/effective" Console Users Nothing V3
        getEffectivePermissions: effective_permissions(EffectivePermissionParams) -> EffectivePermissions;

    /// Returns the name, roles and permissions of the caller.
    Get "/v3/console/rnacos/access/whoami" Console Checked Log V3
        getCaller: describe_caller(CallerParams) -> CallerJson;
}

parameters! {
    struct SetAuthParams {
        /// Whether applications must authenticate.
        Required required "required": bool,
        /// Enables client authentication even if it would have rejected recent client requests.
        Optional force "force": bool,
    }

    struct EffectivePermissionParams {
        /// The user.
        Required username "username": String,
        /// Type of the resource: `config`, `naming`, `ai` or `lock`.
        Optional kind "type": String,
        /// Namespace of the resource whose permissions are checked.
        Optional namespace_id "namespaceId": String,
        /// Group of the resource whose permissions are checked.
        Optional group_name "groupName": String,
        /// Name of the resource whose permissions are checked.
        Optional name "name": String,
    }

    #[expect(dead_code, reason = "`guard` finds the token, which may also be in a header")]
    struct CallerParams {
        /// The token of the caller, unless it is sent in a header.
        Optional access_token "accessToken": String,
    }
}

/// Default validity of an API token, in days.
const DEFAULT_TOKEN_VALIDITY_DAYS: u32 = 90;

async fn list_unauthorized_requests(
    Context { services, .. }: Context,
) -> Result<ClusterUnauthorizedRequests> {
    let cluster = services.access.cluster_wide(&services.cluster.peers);
    Ok(cluster.cluster_rejected_requests().await)
}

async fn list_logins(Context { services, .. }: Context) -> Result<ClusterLogins> {
    let cluster = services.access.cluster_wide(&services.cluster.peers);
    Ok(cluster.cluster_logins().await)
}

/// Whether applications must authenticate.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct AuthRequirementJson {
    required: bool,
    /// Whether this node's settings require logins, whatever the cluster-wide switch says.
    set_by_environment: bool,
}

/// The new value of the cluster-wide switch that makes authentication mandatory.
#[derive(Debug, Serialize, schemars::JsonSchema)]
struct AuthSwitchJson {
    required: bool,
}

fn get_auth_required(call: Call<'_>) -> Result<HandlerOutput> {
    let access = &call.services.access;
    call.reply(AuthRequirementJson {
        required: access.requires_auth(ApiArea::Applications),
        set_by_environment: access.settings.requires_logins(),
    })
}

/// Without `force`, this fails while there are requests that would be rejected, or their list is incomplete.
fn set_auth_required(call: Call<'_>, params: SetAuthParams) -> Result<HandlerOutput> {
    let SetAuthParams { required, force } = params;
    let cluster = Arc::clone(&call.services.cluster);
    let caller = call.caller();
    let dialect = call.route.dialect;
    Ok(HandlerOutput::deferred(async move {
        let warnings = cluster
            .set_client_authentication(required, force, &caller)
            .await?;
        let reply = dialect.reply(AuthSwitchJson { required });
        Ok(reply::with_warnings(reply, &warnings))
    }))
}

fn list_tokens(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply(call.services.access.accounts.api_tokens())
}

/// The value of the token is returned only in this response and cannot be retrieved later.
fn create_token(call: Call<'_>, params: CreateTokenParams) -> Result<HandlerOutput> {
    let CreateTokenParams { name, role, days } = params;
    let days = days.unwrap_or(DEFAULT_TOKEN_VALIDITY_DAYS);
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

fn revoke_token(call: Call<'_>, params: TokenParams) -> Result<HandlerOutput> {
    super::await_change_and_reply(call, "delete token ok!", move |services, caller| async move {
        services
            .access
            .accounts
            .revoke_api_token(&params.name, &caller)
            .await
    })
}

fn effective_permissions(call: Call<'_>, params: EffectivePermissionParams) -> Result<HandlerOutput> {
    let kind = non_blank(&params.kind).map(|text| {
        Kind::parse(text).ok_or_else(|| {
            Error::Invalid(format!(
                "invalid type '{text}': expected config, naming, ai or lock"
            ))
        })
    });
    let namespace = NamespaceId::new(&params.namespace_id);
    let resource = kind.transpose()?.map(|kind| Resource {
        namespace: namespace.as_str(),
        group: non_blank(&params.group_name),
        kind,
        name: non_blank(&params.name),
    });
    call.reply(
        call.services
            .access
            .effective_permissions(&params.username, resource.as_ref()),
    )
}

fn describe_caller(call: Call<'_>, _params: CallerParams) -> Result<HandlerOutput> {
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
