//! Exports roles and permissions to Nacos. Users are only looked up, because no API accepts a password hash.

use std::collections::BTreeSet;

use client::{AuthListKind, Client, ClientError, ServerInfo};
use domain::access::normalize_pattern;
use migration::item::{Item, Permission, Role};
use migration::remote_writes;
use migration::report::{ItemImportResult, Outcome};
use serde_json::Value;

/// The users, roles and permissions that the registry had when the export started.
#[derive(Default)]
pub(super) struct Accounts {
    users: Vec<Value>,
    roles: Vec<Value>,
    permissions: Vec<Value>,
    server_info: ServerInfo,
    /// Roles that this export has assigned to users, or would have assigned in a dry run.
    added_roles: BTreeSet<String>,
}

impl Accounts {
    /// Reads the users, roles and permissions of the target. A list that cannot be read is treated as empty;
    /// the later write reports the error.
    pub(super) async fn read(client: &mut Client, server_info: ServerInfo) -> Accounts {
        Accounts {
            users: client
                .fetch_auth_list(AuthListKind::Users)
                .await
                .unwrap_or_default(),
            roles: client
                .fetch_auth_list(AuthListKind::Roles)
                .await
                .unwrap_or_default(),
            permissions: client
                .fetch_auth_list(AuthListKind::Permissions)
                .await
                .unwrap_or_default(),
            server_info,
            added_roles: BTreeSet::new(),
        }
    }

    /// Returns why an account cannot be exported before a user is created in the target, if so.
    pub(super) fn missing_user_reason(&self, item: &Item) -> Option<&'static str> {
        match item {
            Item::User(user) if !self.has_user(&user.user) => Some(
                "the user does not exist in the target, and its API does not accept password hashes; create the \
                 user in the target",
            ),
            // The user list always includes the logged-in user, so an empty list means that Nacos did not return it.
            _ if self.users.is_empty() => None,
            Item::Role(binding) if !self.has_user(&binding.user) => {
                Some("the user does not exist in the target; create the user, then export again")
            }
            Item::Permission(permission) if !self.has_role(&permission.role) => {
                Some("no user in the target has this role; create the users, then export again")
            }
            _ => None,
        }
    }

    fn has_user(&self, name: &str) -> bool {
        self.users.iter().any(|row| row["username"] == name)
    }

    fn has_role(&self, name: &str) -> bool {
        self.added_roles.contains(name) || self.roles.iter().any(|row| row["role"] == name)
    }

    pub(super) async fn export_role(
        &mut self,
        client: &mut Client,
        binding: &Role,
        dry_run: bool,
    ) -> Result<ItemImportResult, ClientError> {
        let is_same_binding =
            |row: &Value| row["role"] == binding.role.as_str() && row["username"] == binding.user.as_str();
        if self.roles.iter().any(is_same_binding) {
            return Ok(Outcome::Equal.into());
        }
        if !dry_run {
            remote_writes::add_role(client, binding).await?;
        }
        self.added_roles.insert(binding.role.clone());
        Ok(Outcome::Created.into())
    }

    pub(super) async fn export_permission(
        &self,
        client: &mut Client,
        permission: &Permission,
        dry_run: bool,
    ) -> Result<ItemImportResult, ClientError> {
        if permission
            .action
            .chars()
            .all(|action| self.grants_permission(permission, action))
        {
            return Ok(Outcome::Equal.into());
        }
        if permission.is_regular_expression() && !self.server_info.is_rnacos() {
            let reason = "Nacos would read this resource as a regular expression, and grant other access than rnacos does";
            return Ok(ItemImportResult::new(Outcome::Refused, reason));
        }
        let resources = self.target_resource_names(&permission.resource);
        for resource in resources.iter().filter(|_| !dry_run) {
            let resource = resource.clone();
            remote_writes::add_permission(
                client,
                &Permission {
                    resource,
                    ..permission.clone()
                },
            )
            .await?;
        }
        if resources == [permission.resource.as_str()] {
            return Ok(Outcome::Created.into());
        }
        Ok(ItemImportResult::new(
            Outcome::Created,
            format!("as {}", resources.join(" and ")),
        ))
    }

    fn grants_permission(&self, permission: &Permission, action: char) -> bool {
        let target_resource = self
            .target_resource_names(&permission.resource)
            .into_iter()
            .next();
        self.permissions.iter().any(|row| {
            let column = |name: &str| row[name].as_str().unwrap_or_default();
            let resource = if self.is_older_than_nacos_3() {
                column("resource").to_owned()
            } else {
                normalize_pattern(column("resource"))
            };
            column("role") == permission.role
                && Some(resource) == target_resource
                && column("action").contains(action)
        })
    }

    /// Returns the resource strings under which a permission must be granted in the target. Nacos 1 and 2 use an empty
    /// ID for the default namespace.
    fn target_resource_names(&self, resource: &str) -> Vec<String> {
        let normalized = normalize_pattern(resource);
        let Some(rest) = normalized
            .strip_prefix("public:")
            .filter(|_| self.is_older_than_nacos_3())
        else {
            return vec![normalized];
        };
        let mut resources = vec![format!(":{rest}")];
        // Early versions of Nacos 2 authorize gRPC naming requests against the namespace ID that the SDK sends.
        if ((2, 0)..(2, 5)).contains(&self.server_info.major_minor_version()) && !rest.contains(":config/") {
            resources.push(normalized);
        }
        resources
    }

    fn is_older_than_nacos_3(&self) -> bool {
        matches!(self.server_info.major_minor_version(), (1 | 2, _))
    }
}
