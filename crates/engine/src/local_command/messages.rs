//! The output of `rnacos user`, `role` and `permission`, which is the same for local and remote nodes.

use super::{LocalCommand, NOT_FOUND_ERROR_PREFIX, WARNING_PREFIX};
use domain::model::UnknownNamespace;

impl LocalCommand {
    /// Describes the completed change. Empty for a read-only command.
    pub fn success_message(&self) -> String {
        match self {
            Self::ResetPassword { user, .. } => format!("reset the password of user {user}"),
            Self::ChangePassword { user, .. } => {
                format!("changed the password of user {user}; existing logins stay valid until they expire")
            }
            Self::AddUser { user, .. } => format!("created user {user}"),
            Self::DeleteUser { user, .. } => format!("deleted user {user}"),
            Self::LockUser { user, locked: true } => format!("locked user {user}"),
            Self::LockUser { user, locked: false } => format!("unlocked user {user}"),
            Self::Bind { role, user } => format!("assigned role {role} to user {user}"),
            Self::Unbind { role, user } => format!(
                "removed role {role} from {}",
                user.as_deref().unwrap_or("all users")
            ),
            Self::Grant {
                role,
                resource,
                actions,
            } => format!("granted {actions} on {resource} to role {role}"),
            Self::Revoke {
                role,
                resource,
                actions,
            } => format!("revoked {actions} on {resource} from role {role}"),
            _ => String::new(),
        }
    }

    /// The error if the removal of a role or a permission changes nothing; `None` for other commands. The HTTP API
    /// ignores that case, but the command reports it, because a typo would leave the permission in place.
    pub fn not_found_message(&self) -> Option<String> {
        let missing = match self {
            Self::Unbind { role, user } => {
                let named = user.as_deref().unwrap_or("USER");
                format!("role binding not found: {role} {named} (see `rnacos role list`)")
            }
            Self::Revoke {
                role,
                resource,
                actions,
            } => {
                format!("permission not found: {role} {resource} {actions} (see `rnacos permission list`)")
            }
            _ => return None,
        };
        Some(format!("{NOT_FOUND_ERROR_PREFIX}{missing}"))
    }
}

/// The error if a removal has found nothing to remove, although the access exists.
pub const ACCESS_REMAINS_MESSAGE: &str = "nothing was removed, and the access remains";

/// The warning for the first use of a role, whose name may be a typo.
pub fn new_role_warning(role: &str) -> String {
    format!("{WARNING_PREFIX}role {role} is new and has no permissions")
}

/// A warning if the resource of a permission matches nothing. `namespaces` contains IDs and display names.
pub fn resource_warning(resource: &str, namespaces: &[(&str, &str)]) -> Option<String> {
    let last = resource.splitn(3, ':').nth(2).unwrap_or_default();
    if last == "secret" || (last.starts_with("secret/") && resource.split(':').nth(1) != Some("*")) {
        return Some(format!(
            "{WARNING_PREFIX}this permission matches no secret; use NAMESPACE:*:secret/NAME"
        ));
    }
    if let Some((kind, _)) = last.split_once('/')
        && !kind.contains('*')
        && domain::access::Kind::parse(kind).is_none()
    {
        return Some(format!(
            "{WARNING_PREFIX}unknown resource type {kind}; use config, naming, lock, ai or secret"
        ));
    }
    if !last.is_empty() && !last.contains('/') && !last.contains('*') {
        return Some(format!(
            "{WARNING_PREFIX}this permission matches nothing, because it has no type; use NAMESPACE:GROUP:config/{last}"
        ));
    }
    let id = resource.split(':').next().filter(|id| !id.contains('*'))?;
    Some(format!(
        "{WARNING_PREFIX}{}",
        UnknownNamespace::detect(id, namespaces)?
    ))
}
