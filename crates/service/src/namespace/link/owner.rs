//! Gives a new child to a user, through an ordinary role with read and write permission for the namespace.
//!
//! Permission to read a child includes what it inherits. So the user must be allowed to read all of that already.

use crate::access::AccessRequirement;
use crate::access::accounts::RolePermission;
use crate::base::caller::{ApiArea, Caller};
use crate::service_layer::Services;
use domain::access::{Action, Kind, Resource};
use domain::model::NamespaceId;
use domain::namespace::Link;
use engine::error::{Error, Result};

impl Services {
    /// Checks that a user may get a child with this link. Returns the name of the role for it.
    pub(super) fn check_owner(
        &self,
        caller: &Caller,
        user: &str,
        id: &NamespaceId,
        link: &Link,
    ) -> Result<String> {
        // Roles are protected even while namespaces need no login.
        let access_caller = Caller {
            area: ApiArea::Access,
            ..caller.clone()
        };
        self.access
            .check_caller_permission(&access_caller, &AccessRequirement::Administrator)?;

        let directory = self.namespaces.state.access_directory();
        if !directory.user(user).is_some_and(|user| user.is_active()) {
            return Err(Error::Invalid(format!(
                "user {user} does not exist or is locked: run `rnacos user ls` to list the users"
            )));
        }

        let parent = &link.parent;
        let may_read_all = |kind, namespace: &NamespaceId| {
            let all = Resource::all_in_namespace(kind, namespace.as_str());
            directory.permits_action(directory.user_roles(user), &all, Action::Read)
        };
        if !may_read_all(Kind::Config, parent) || (link.services && !may_read_all(Kind::Naming, parent)) {
            return Err(Error::Invalid(format!(
                "user {user} may not read everything that {id} would inherit: grant read permission for namespace \
                 {parent} first"
            )));
        }

        // The role remains when a child is deleted, so the same user can get it again.
        let role = owner_role(id);
        let resource = owned_resource(id);
        let has_other_use = directory.users_with_role(&role).any(|member| member != user)
            || directory
                .role_permissions(&role)
                .any(|(other, _)| other != resource)
            || self.access.accounts.is_role_mapped_or_in_token(&role);
        if has_other_use {
            return Err(Error::Conflict(format!(
                "role {role} already has other users or permissions: delete it, or choose another namespace ID"
            )));
        }

        // A namespace that was never created, or was deleted, can have the configs of another team.
        let has_configs = self.namespaces.with_configs().contains(id);
        if has_configs && !may_read_all(Kind::Config, id) {
            return Err(Error::Conflict(format!(
                "namespace {id} already has configs that user {user} may not read: choose another namespace ID, or \
                 grant read permission for it first"
            )));
        }
        Ok(role)
    }

    pub(super) async fn grant_ownership(&self, caller: &Caller, user: &str, id: &NamespaceId) -> Result<()> {
        let accounts = &self.access.accounts;
        let role = owner_role(id);
        let resource = owned_resource(id);
        if !self.namespaces.state.access_directory().has_binding(user, &role) {
            accounts.bind_role(&role, user, caller).await?;
        }
        if !accounts.has_permission(&role, &resource, "rw") {
            let permission = RolePermission::new(&role, &resource, "rw");
            accounts.grant_permission(permission, caller).await?;
        }
        Ok(())
    }
}

fn owner_role(id: &NamespaceId) -> String {
    format!("namespace-{id}")
}

/// The pattern for everything in a namespace except its secrets.
fn owned_resource(id: &NamespaceId) -> String {
    format!("{id}:*:*")
}
