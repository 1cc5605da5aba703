//! `/v1/auth`, `/v3/auth`: logins, users, roles and permissions (nacos-protocol.md, "Authentication").

pub(super) mod audit;
pub(super) mod extensions;
pub(super) mod oidc;
pub(super) mod users;

use std::sync::Arc;

use http::StatusCode;
use http::header::{AUTHORIZATION, HeaderValue};
use serde::Serialize;
use serde_json::json;

use super::dialect::Dialect;
use super::extension_routes::{extension_routes, parameters};
use super::handler_output::HandlerOutput;
use super::openapi::{NacosResponse, json};
use super::pagination::{PageJson, parse_page};
use super::reply::{self, JSON_UTF8, Reply, TEXT_PLAIN_UTF8};
use super::routes::{Call, Route, Verb, route_table};
use super::{cookie, guard};
use domain::model::Reason;
use domain::model::{Page, PageRequest};
use engine::error::{Error, Result};
use rnacos_service::access::accounts::{AccessChange, AccessFilter, ChangeEffect, RolePermission};
use rnacos_service::access::password_login::LoginGrant;
use rnacos_service::access::{Access, AccessDenied, AccessRequirement, ApiArea, Identity};
use rnacos_service::{Caller, Services};

/// Routes of this module.
pub(super) static ROUTE_TABLE: &[&[Route]] = &[AUTH_ROUTE_TABLE, oidc::ROUTE_TABLE];

/// Response types of the routes that Nacos also has.
#[rustfmt::skip]
pub(super) static NACOS_RESPONSES: &[NacosResponse] = &[
    NacosResponse::v3::<CredentialsJson>(Verb::Post, "/v3/auth/user/admin"),
    NacosResponse::v3::<PageJson<Vec<CredentialsJson>>>(Verb::Get, "/v3/auth/user/list"),
    NacosResponse::v3::<Vec<String>>(Verb::Get, "/v3/auth/user/search"),
    NacosResponse::v3::<PageJson<Vec<RoleMemberJson>>>(Verb::Get, "/v3/auth/role/list"),
    NacosResponse::v3::<PageJson<Vec<RolePermissionJson>>>(Verb::Get, "/v3/auth/permission/list"),
];

#[rustfmt::skip]
static AUTH_ROUTE_TABLE: &[Route] = route_table! {
    Post   "/v1/auth/login"                     Classic Open        Nothing V1 login_v1 [BeforeLogin, CrossSite, BindsClient];
    Post   "/v1/auth/users/login"               Classic Open        Nothing V1 login_v1 [BeforeLogin, CrossSite, BindsClient];
    Post   "/v1/auth/users/admin"               Classic Open        Nothing V1 create_first_admin;
    Post   "/v1/auth/admin"                     Classic Open        Nothing V1 create_first_admin;
    Post   "/v1/auth"                           Classic Users       Leader  V1 create_user;
    Put    "/v1/auth"                           Classic OwnPassword Leader  V1 set_password;
    Delete "/v1/auth"                           Classic Users       Leader  V1 delete_user;
    Get    "/v1/auth"                           Classic Users       Nothing V1 list_users;
    Get    "/v1/auth/search"                    Classic Users       Nothing V1 search_user_names;
    Post   "/v1/auth/users"                     Classic Users       Leader  V1 create_user;
    Put    "/v1/auth/users"                     Classic OwnPassword Leader  V1 set_password;
    Delete "/v1/auth/users"                     Classic Users       Leader  V1 delete_user;
    Get    "/v1/auth/users"                     Classic Users       Nothing V1 list_users;
    Get    "/v1/auth/users/search"              Classic Users       Nothing V1 search_user_names;
    Post   "/v1/auth/roles"                     Classic Users       Leader  V1 assign_role;
    Delete "/v1/auth/roles"                     Classic Users       Leader  V1 remove_role;
    Get    "/v1/auth/roles"                     Classic Users       Nothing V1 list_roles;
    Get    "/v1/auth/roles/search"              Classic Users       Nothing V1 search_role_names;
    Post   "/v1/auth/permissions"               Classic Users       Leader  V1 grant_permission;
    Delete "/v1/auth/permissions"               Classic Users       Leader  V1 revoke_permission;
    Get    "/v1/auth/permissions"               Classic Users       Nothing V1 list_permissions;
    Post   "/v3/auth/user/admin"                Auth    Open        Nothing V3 create_first_admin;
    Post   "/v3/auth/user"                      Auth    Users       Leader  V3 create_user;
    Put    "/v3/auth/user"                      Auth    OwnPassword Leader  V3 set_password;
    Delete "/v3/auth/user"                      Auth    Users       Leader  V3 delete_user;
    Get    "/v3/auth/user/list"                 Auth    Users       Nothing V3 list_users;
    Get    "/v3/auth/user/search"               Auth    Users       Nothing V3 search_user_names;
    Post   "/v3/auth/role"                      Auth    Users       Leader  V3 assign_role;
    Delete "/v3/auth/role"                      Auth    Users       Leader  V3 remove_role;
    Get    "/v3/auth/role/list"                 Auth    Users       Nothing V3 list_roles;
    Get    "/v3/auth/role/search"               Auth    Users       Nothing V3 search_role_names;
    Post   "/v3/auth/permission"                Auth    Users       Leader  V3 grant_permission;
    Delete "/v3/auth/permission"                Auth    Users       Leader  V3 revoke_permission;
    Get    "/v3/auth/permission/list"           Auth    Users       Nothing V3 list_permissions;
    Get    "/v3/auth/permission"                Auth    Users       Nothing V3 has_permission;
};

extension_routes! {
    /// Logs in, and returns an access token.
    Post "/v3/auth/user/login" Auth Open Nothing V3 [BeforeLogin, CrossSite, BindsClient]
        login: login(LoginParams) => json::<AccessTokenJson<'_>>();
}

parameters! {
    struct LoginParams {
        /// The user.
        Required username "username": String,
        /// The password.
        Required password "password": String,
    }
}

fn login_v1(call: Call<'_>) -> Result<HandlerOutput> {
    let params = call.parse()?;
    login(call, params)
}

/// POST `/login`: the response is the same in all API versions. The console identifies itself with a header; it gets an
/// error for a wrong password even while applications need no authentication.
fn login(call: Call<'_>, params: LoginParams) -> Result<HandlerOutput> {
    let services = call.services;
    let request = call.request;
    let LoginParams {
        username: user,
        password,
    } = params;
    let from = guard::trusted_client_ip(request);
    let strict = request.header(cookie::CONSOLE_HEADER).is_some();
    let services = Arc::clone(services);
    let is_blank = user.trim().is_empty() || password.trim().is_empty();
    Ok(HandlerOutput::deferred(async move {
        Ok(
            match services.access.login(&user, &password, from, strict).await {
                Ok(welcome) if strict => {
                    // The token is only sent as a cookie that scripts cannot read.
                    let mut reply = reply::json(JSON_UTF8, &json!({"username": welcome.user}));
                    cookie::set_session_cookie(&services, &welcome.token, welcome.ttl_s, reply.headers_mut());
                    reply
                }
                Ok(welcome) => login_success_reply(&welcome),
                // Nacos 2 returns a different error message for a blank user name or password.
                Err(AccessDenied::NoUser) if is_blank => {
                    let text = AccessDenied::NoUser.to_string();
                    let reply = reply::reply(StatusCode::FORBIDDEN, Some(TEXT_PLAIN_UTF8), text);
                    reply::with_reason(reply, Some(Reason::InvalidCredentials))
                }
                Err(denied) => login_denied_reply(denied),
            },
        )
    }))
}

/// The result of a login.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct AccessTokenJson<'a> {
    /// The bearer token for later requests.
    access_token: &'a str,
    global_admin: bool,
    /// Lifetime of the token, in seconds.
    token_ttl: u32,
    username: &'a str,
}

fn login_success_reply(welcome: &LoginGrant) -> Reply {
    let mut reply = reply::json(
        JSON_UTF8,
        &AccessTokenJson {
            access_token: &welcome.token,
            global_admin: welcome.is_administrator,
            token_ttl: welcome.ttl_s,
            username: &welcome.user,
        },
    );
    if let Ok(bearer) = HeaderValue::try_from(format!("Bearer {}", welcome.token)) {
        reply.headers_mut().insert(AUTHORIZATION, bearer);
    }
    reply
}

fn login_denied_reply(denied: AccessDenied) -> Reply {
    let status = match denied {
        AccessDenied::TooManyFailures => StatusCode::TOO_MANY_REQUESTS,
        _ if denied.is_temporary() => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::FORBIDDEN,
    };
    let text = match denied {
        // Same message as in Nacos 3. It does not reveal whether the user exists.
        AccessDenied::NoUser => "User not found! Please check user exist or password is right!".to_owned(),
        _ => denied.to_string(),
    };
    let reason = match denied {
        AccessDenied::NoUser => Some(Reason::InvalidCredentials),
        denied => denied.reason(),
    };
    reply::with_reason(reply::reply(status, Some(TEXT_PLAIN_UTF8), text), reason)
}

/// POST `/users/admin`: creates the first administrator. Requires the setup code from the log of a node.
fn create_first_admin(call: Call<'_>) -> Result<HandlerOutput> {
    let dialect = call.route.dialect;
    let password = call.params.get("password").map(str::to_owned);
    let code = call.params.get("setupCode").unwrap_or_default().to_owned();
    let services = Arc::clone(call.services);
    let from = guard::trusted_client_ip(call.request);
    Ok(HandlerOutput::deferred(async move {
        if services.access.user_directory().has_administrator() {
            return Ok(admin_exists_reply(dialect));
        }
        if !services.access.is_setup_code(&code) {
            let text =
                "the setup code (parameter setupCode) is missing or wrong: every node prints it in its log";
            return Err(Error::Invalid(text.to_owned()));
        }
        let (user, password) = services
            .access
            .accounts
            .create_first_administrator(password.as_deref(), from)
            .await?;
        Ok(dialect.reply(CredentialsJson {
            username: user.to_string(),
            password: password.to_string(),
        }))
    }))
}

/// The error response if an administrator already exists.
fn admin_exists_reply(dialect: Dialect) -> Reply {
    let (message, data) = match dialect {
        Dialect::V3 => (Some("have admin user cannot use it."), None),
        _ => (None, Some("have admin user cannot use it")),
    };
    let body = json!({"code": 409, "message": message, "data": data});
    reply::json(dialect.content_type(), &body)
}

/// POST `/users`: creates a user.
fn create_user(call: Call<'_>) -> Result<HandlerOutput> {
    let user = call.params.required("username")?.to_owned();
    let password = call.params.required("password")?.to_owned();
    await_change_and_reply(call, "create user ok!", move |services, caller| async move {
        services
            .access
            .accounts
            .create_user(&user, &password, &caller)
            .await
    })
}

/// PUT `/users`: administrators can set any password, other users only their own. With `keepTokens=true`, existing
/// tokens stay valid until they expire. With `oldPassword`, the current password must match it. Console users must
/// provide it to change their own password, because another person may be using their session.
fn set_password(call: Call<'_>) -> Result<HandlerOutput> {
    let user = call.params.required("username")?.to_owned();
    let password = call.params.required("newPassword")?.to_owned();
    let is_own = matches!(&call.identity, Identity::User(name) if **name == *user);
    let access = &call.services.access;
    if access.requires_auth(ApiArea::Access)
        && !is_own
        && let Err(denied) = access.check_permission(&call.identity, &AccessRequirement::Administrator)
    {
        return Err(denied.into());
    }
    let keep_tokens = call.params.flag("keepTokens")?.unwrap_or(false);
    let old = call.params.get("oldPassword").map(str::to_owned);
    if old.is_none() && is_own && cookie::session_token(call.services, call.request).is_some() {
        return Err(Error::missing_parameter("oldPassword"));
    }
    let from = guard::trusted_client_ip(call.request);
    await_change_and_reply(call, "update user ok!", move |services, caller| async move {
        let access = &services.access;
        if let Some(old) = old {
            access.confirm_password(&user, &old, from).await?;
        }
        access
            .accounts
            .set_password(&user, &password, keep_tokens, &caller)
            .await
    })
}

/// DELETE `/users`: with `keepApiTokens=true`, the API tokens that the user has created do not prevent the deletion.
fn delete_user(call: Call<'_>) -> Result<HandlerOutput> {
    let user = call.params.required("username")?.to_owned();
    let keep_api_tokens = call.params.flag("keepApiTokens")?.unwrap_or(false);
    await_change_and_reply(call, "delete user ok!", move |services, caller| async move {
        services
            .access
            .accounts
            .delete_user(&user, keep_api_tokens, &caller)
            .await
    })
}

/// POST `/roles`: assigns a role to a user.
fn assign_role(call: Call<'_>) -> Result<HandlerOutput> {
    let role = call.params.required("role")?.to_owned();
    let user = call.params.required("username")?.to_owned();
    await_change_and_reply(call, "add role ok!", move |services, caller| async move {
        services.access.accounts.bind_role(&role, &user, &caller).await
    })
}

/// DELETE `/roles`: removes a role from a user, or deletes the role.
fn remove_role(call: Call<'_>) -> Result<HandlerOutput> {
    let role = call.params.required("role")?.to_owned();
    let user = call.params.get("username").unwrap_or_default().to_owned();
    let done = format!("delete role of user {user} ok!");
    await_change_and_reply(call, done, move |services, caller| async move {
        services
            .access
            .accounts
            .unbind_role(&role, Some(&user), &caller)
            .await
    })
}

/// POST `/permissions`: grants a permission to a role.
fn grant_permission(call: Call<'_>) -> Result<HandlerOutput> {
    let [role, resource, actions] = permission_params(&call)?;
    await_change_and_reply(call, "add permission ok!", move |services, caller| async move {
        let permission = RolePermission::new(&role, &resource, &actions);
        services
            .access
            .accounts
            .grant_permission(permission, &caller)
            .await
    })
}

/// DELETE `/permissions`: revokes a permission from a role.
fn revoke_permission(call: Call<'_>) -> Result<HandlerOutput> {
    let [role, resource, actions] = permission_params(&call)?;
    await_change_and_reply(
        call,
        "delete permission ok!",
        move |services, caller| async move {
            let permission = RolePermission::new(&role, &resource, &actions);
            services
                .access
                .accounts
                .revoke_permission(permission, &caller)
                .await
        },
    )
}

fn permission_params(call: &Call<'_>) -> Result<[String; 3]> {
    let role = call.params.required("role")?;
    let resource = call.params.required("resource")?;
    let actions = call.params.required("action")?;
    Ok([role, resource, actions].map(str::to_owned))
}

/// Waits for a user, role or permission change to complete and responds with `done`, as Nacos does even if nothing was
/// removed. Headers report that, and any warnings.
fn await_change_and_reply<Work, Change>(
    call: Call<'_>,
    done: impl Into<String>,
    work: impl FnOnce(Arc<Services>, Caller) -> Work + Send + 'static,
) -> Result<HandlerOutput>
where
    Work: Future<Output = Result<Change>> + Send + 'static,
    Change: Into<AccessChange>,
{
    let done = done.into();
    let dialect = call.route.dialect;
    let changing = work(Arc::clone(call.services), call.caller());
    Ok(HandlerOutput::deferred(async move {
        let change: AccessChange = changing.await?.into();
        let reason = match change.effect {
            ChangeEffect::Changed => None,
            ChangeEffect::NothingRemoved => Some(Reason::NothingRemoved),
            ChangeEffect::AccessRemains => Some(Reason::AccessRemains),
        };
        let reply = reply::with_warnings(dialect.success_reply(done), &change.warnings);
        Ok(reply::with_reason(reply, reason))
    }))
}

/// A user and its password.
#[derive(Debug, Serialize, schemars::JsonSchema)]
struct CredentialsJson {
    username: String,
    /// Empty in lists.
    password: String,
}

/// A user that has a role.
#[derive(Debug, Serialize, schemars::JsonSchema)]
struct RoleMemberJson {
    role: String,
    username: String,
    /// Set if the user has the role only through an SSO or LDAP group. Rows of assigned roles have only the fields of
    /// Nacos.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    mapped: bool,
}

/// A permission of a role.
#[derive(Debug, Serialize, schemars::JsonSchema)]
struct RolePermissionJson {
    role: String,
    resource: String,
    action: &'static str,
}

fn list_users(call: Call<'_>) -> Result<HandlerOutput> {
    paginated_list_reply(call, |access, wanted, page| {
        // Password hashes are never shown. The empty field remains for clients that expect it.
        let shown = |username: String| CredentialsJson {
            username,
            password: String::new(),
        };
        access.accounts.users(wanted, page).map(shown)
    })
}

fn list_roles(call: Call<'_>) -> Result<HandlerOutput> {
    paginated_list_reply(call, |access, wanted, page| {
        access
            .accounts
            .role_members(wanted, page)
            .map(|member| RoleMemberJson {
                role: member.role,
                username: member.user,
                mapped: member.is_mapped,
            })
    })
}

/// GET `/permissions`: a list of permissions, or (v1, without `search`) whether a certain one exists.
fn list_permissions(call: Call<'_>) -> Result<HandlerOutput> {
    if call.route.dialect != Dialect::V3 && call.params.get("search").is_none() {
        return has_permission(call);
    }
    paginated_list_reply(call, |access, wanted, page| {
        let shown =
            |(role, resource, actions): (String, String, domain::access::Actions)| RolePermissionJson {
                role,
                resource,
                action: actions.as_str(),
            };
        access.accounts.permissions(wanted, page).map(shown)
    })
}

/// GET `/permission`: whether a role has exactly the given permission. The response has the v3 format, even in API v1.
fn has_permission(call: Call<'_>) -> Result<HandlerOutput> {
    let params = &call.params;
    let role = params.required("role")?;
    let resource = params.required("resource")?;
    let actions = params.required("action")?;
    let has = call
        .services
        .access
        .accounts
        .has_permission(role, resource, actions);
    Ok(HandlerOutput::Ready(Dialect::V3.reply(has)))
}

fn paginated_list_reply<Row: Serialize>(
    call: Call<'_>,
    list: impl FnOnce(&Access, &AccessFilter<'_>, PageRequest) -> Page<Row>,
) -> Result<HandlerOutput> {
    let wanted = AccessFilter {
        user: call.params.get("username").unwrap_or_default(),
        role: call.params.get("role").unwrap_or_default(),
        is_substring: call.params.get("search") == Some("blur"),
        ignores_case: call.params.flag("ignoreCase")?.unwrap_or(false),
    };
    let page = parse_page(&call.params, None)?;
    let found = list(&call.services.access, &wanted, page);
    call.reply(PageJson::from(found))
}

/// GET `/users/search`: names that contain a substring, for autocompletion.
fn search_user_names(call: Call<'_>) -> Result<HandlerOutput> {
    let part = call.params.required("username")?;
    let wanted = AccessFilter {
        user: part,
        is_substring: true,
        ..AccessFilter::default()
    };
    let names = call
        .services
        .access
        .accounts
        .users(&wanted, autocomplete_page_request())
        .items;
    call.reply(names)
}

fn search_role_names(call: Call<'_>) -> Result<HandlerOutput> {
    let part = call.params.required("role")?;
    let wanted = AccessFilter {
        role: part,
        is_substring: true,
        ..AccessFilter::default()
    };
    let mut names: Vec<_> = call
        .services
        .access
        .accounts
        .role_members(&wanted, autocomplete_page_request())
        .items
        .into_iter()
        .map(|member| member.role)
        .collect();
    names.sort_unstable();
    names.dedup();
    call.reply(names)
}

/// The page size for name searches. Forms use the response for autocompletion, and some tools treat it as the complete
/// list.
fn autocomplete_page_request() -> PageRequest {
    PageRequest {
        number: 1,
        size: usize::MAX,
    }
}
