//! Executes `rnacos user`, `role` and `permission` over the HTTP API, with the responses of a local node.

use http::Method;
use serde_json::json;

use super::NewPassword;
use crate::arguments::server::ConnectionArgs;
use crate::token::TOKENS_API_PATH;
use crate::{Context, Failure};
use client::{Client, ClientError};
use domain::access::{ADMINISTRATOR_ROLE, normalize_pattern};
use domain::model::Reason;
use domain::proposal::EMERGENCY_ROLE;
use engine::local_command::{
    ACCESS_REMAINS_MESSAGE, LocalCommand, LocalResponse, new_role_warning, resource_warning,
};
use settings::Settings;

const USERS_PATH: &str = "/v3/auth/user";
const ROLES_PATH: &str = "/v3/auth/role";
const PERMISSIONS_PATH: &str = "/v3/auth/permission";
const ADMINISTRATORS_PATH: &str = "/v3/console/rnacos/access/administrators";
const LOCK_PATH: &str = "/v3/console/rnacos/access/users/lock";
const PAGE_SIZE: &str = "500";

/// Method, path and parameters.
type Request<'a> = (Method, &'static str, Vec<(&'static str, &'a str)>);

pub(super) async fn execute(
    command: &LocalCommand,
    password: &NewPassword,
    server: &ConnectionArgs,
    settings: &Settings,
) -> Result<LocalResponse, Failure> {
    let Some((method, path, params)) = write_request(command, &password.text) else {
        let client = &mut Context::read_only(server, settings)?.client;
        return Ok(LocalResponse::Done(list(command, client, server.json).await?));
    };
    let mut context = Context::open(server, settings)?;
    let missing = check_existence(command, &mut context.client).await?;
    if let (LocalCommand::DeleteUser { .. } | LocalCommand::LockUser { .. }, Some(missing)) =
        (command, &missing)
    {
        return Ok(LocalResponse::Refused(missing.clone()));
    }
    let done = command.success_message();
    let warning = warning(command, &mut context.client).await?;
    if let Err(unconfirmed) = context.confirm_write(&format!("Result of this command: {done}")) {
        return missing.map(LocalResponse::Refused).ok_or(unconfirmed);
    }
    // A removal is sent even if its object is missing, because only the server knows what else grants the access.
    match context.client.request_change(method, path, &params).await {
        Ok(Some(Reason::AccessRemains)) => Ok(LocalResponse::Refused(ACCESS_REMAINS_MESSAGE.to_owned())),
        Ok(reason) => {
            let reported = command
                .not_found_message()
                .filter(|_| reason == Some(Reason::NothingRemoved));
            Ok(match reported.or(missing) {
                Some(missing) => LocalResponse::Refused(missing),
                None => LocalResponse::Done([done].into_iter().chain(warning).collect()),
            })
        }
        Err(ClientError::Unreachable(reason)) if password.is_generated => Err(Failure::Unknown(format!(
            "{reason}. If the server has executed the command, the password is: {}",
            password.text
        ))),
        Err(error) => Err(error.into()),
    }
}

/// The request for a command; `None` if the command is read-only.
fn write_request<'a>(command: &'a LocalCommand, password: &'a str) -> Option<Request<'a>> {
    Some(match command {
        LocalCommand::AddUser { user, .. } => (
            Method::POST,
            USERS_PATH,
            vec![("username", user), ("password", password)],
        ),
        LocalCommand::ResetPassword { user, .. } => (
            Method::PUT,
            USERS_PATH,
            vec![("username", user), ("newPassword", password)],
        ),
        LocalCommand::ChangePassword { user, .. } => (
            Method::PUT,
            USERS_PATH,
            vec![
                ("username", user),
                ("newPassword", password),
                ("keepTokens", "true"),
            ],
        ),
        LocalCommand::DeleteUser {
            user,
            keep_api_tokens,
        } => {
            let mut params = vec![("username", user.as_str())];
            params.extend(keep_api_tokens.then_some(("keepApiTokens", "true")));
            (Method::DELETE, USERS_PATH, params)
        }
        LocalCommand::LockUser { user, locked } => {
            let locked = if *locked { "true" } else { "false" };
            (
                Method::PUT,
                LOCK_PATH,
                vec![("username", user), ("locked", locked)],
            )
        }
        LocalCommand::Bind { role, user } if role == ADMINISTRATOR_ROLE => {
            (Method::POST, ADMINISTRATORS_PATH, vec![("username", user)])
        }
        LocalCommand::Bind { role, user } => {
            (Method::POST, ROLES_PATH, vec![("role", role), ("username", user)])
        }
        LocalCommand::Unbind { role, user } => (
            Method::DELETE,
            ROLES_PATH,
            vec![("role", role), ("username", user.as_deref().unwrap_or_default())],
        ),
        LocalCommand::Grant {
            role,
            resource,
            actions,
        }
        | LocalCommand::Revoke {
            role,
            resource,
            actions,
        } => {
            let is_granted = matches!(command, LocalCommand::Grant { .. });
            let method = if is_granted { Method::POST } else { Method::DELETE };
            (
                method,
                PERMISSIONS_PATH,
                vec![("role", role), ("resource", resource), ("action", actions)],
            )
        }
        _ => return None,
    })
}

/// Returns an error message if a command removes something that does not exist, which Nacos
/// reports as a plain success.
async fn check_existence(command: &LocalCommand, client: &mut Client) -> client::Result<Option<String>> {
    let exists = match command {
        LocalCommand::DeleteUser { user, .. } | LocalCommand::LockUser { user, .. } => {
            return Ok((!users(client).await?.contains(user)).then(|| format!("user {user} not found")));
        }
        LocalCommand::Unbind { role, user: None } => {
            role_exists(client, role).await? || is_role_of_token(client, role).await?
        }
        LocalCommand::Unbind {
            role,
            user: Some(user),
        } => bindings(client)
            .await?
            .iter()
            .any(|it| it.each_ref() == [role, user]),
        LocalCommand::Revoke {
            role,
            resource,
            actions,
        } => {
            // The server rejects invalid actions.
            let Some(actions) = domain::access::Actions::parse(actions) else {
                return Ok(None);
            };
            let pattern = normalize_pattern(resource);
            let is_named = |[own_role, own_resource, own_actions]: &[String; 3]| {
                own_role == role
                    && normalize_pattern(own_resource) == pattern
                    && own_actions == actions.as_str()
            };
            permissions(client).await?.iter().any(is_named)
        }
        _ => true,
    };
    Ok(command.not_found_message().filter(|_| !exists))
}

async fn warning(command: &LocalCommand, client: &mut Client) -> client::Result<Option<String>> {
    Ok(match command {
        LocalCommand::Grant { resource, .. } => {
            let all = client.namespaces().await?;
            resource_warning(
                resource,
                &Vec::from_iter(all.iter().map(|it| (it.id.as_str(), it.name.as_str()))),
            )
        }
        LocalCommand::Bind { role, .. } if role != ADMINISTRATOR_ROLE && role != EMERGENCY_ROLE => {
            (!role_exists(client, role).await?).then(|| new_role_warning(role))
        }
        _ => None,
    })
}

async fn list(command: &LocalCommand, client: &mut Client, is_json: bool) -> client::Result<Vec<String>> {
    let binding = |[role, user]: [String; 2]| {
        if is_json {
            json!({"role": role, "user": user}).to_string()
        } else {
            format!("{role} {user}")
        }
    };
    let permission = |[role, resource, actions]: [String; 3]| {
        if is_json {
            json!({"role": role, "resource": resource, "actions": actions}).to_string()
        } else {
            format!("{role} {resource} {actions}")
        }
    };
    Ok(match command {
        LocalCommand::Users => users(client).await?,
        LocalCommand::Roles | LocalCommand::RolesAsJson => {
            bindings(client).await?.into_iter().map(binding).collect()
        }
        _ => permissions(client).await?.into_iter().map(permission).collect(),
    })
}

async fn role_exists(client: &mut Client, role: &str) -> client::Result<bool> {
    Ok(bindings(client).await?.iter().any(|[it, _]| it == role)
        || permissions(client).await?.iter().any(|[it, ..]| it == role))
}

async fn is_role_of_token(client: &mut Client, role: &str) -> client::Result<bool> {
    match client.request_extension(Method::GET, TOKENS_API_PATH, &[]).await {
        Ok(tokens) => Ok(tokens
            .as_array()
            .into_iter()
            .flatten()
            .any(|token| token["role"] == role)),
        Err(error @ ClientError::Unreachable(_)) => Err(error),
        // Other products have no API tokens.
        Err(_) => Ok(false),
    }
}

async fn users(client: &mut Client) -> client::Result<Vec<String>> {
    Ok(read_all_pages(client, USERS_PATH, ["username"])
        .await?
        .into_flattened())
}

async fn bindings(client: &mut Client) -> client::Result<Vec<[String; 2]>> {
    read_all_pages(client, ROLES_PATH, ["role", "username"]).await
}

async fn permissions(client: &mut Client) -> client::Result<Vec<[String; 3]>> {
    read_all_pages(client, PERMISSIONS_PATH, ["role", "resource", "action"]).await
}

async fn read_all_pages<const N: usize>(
    client: &mut Client,
    path: &str,
    fields: [&str; N],
) -> client::Result<Vec<[String; N]>> {
    let path = format!("{path}/list");
    let mut rows = Vec::new();
    for number in 1_u64.. {
        let params = [("pageNo", &*number.to_string()), ("pageSize", PAGE_SIZE)];
        let page = client.request_extension(Method::GET, &path, &params).await?;
        let items = page["pageItems"].as_array().into_iter().flatten();
        rows.extend(
            items.map(|item| fields.map(|field| item[field].as_str().unwrap_or_default().to_owned())),
        );
        if page["pagesAvailable"].as_u64() <= Some(number) {
            break;
        }
    }
    Ok(rows)
}
