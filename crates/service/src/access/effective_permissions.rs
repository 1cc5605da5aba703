//! Shows what a user may do, and which permission allows it.

use serde::Serialize;

use super::{Access, Identity};
use domain::access::{Action, Kind, Resource, token_name_of};
pub use domain::api::access::PermissionRule;
use domain::api::access::{CallerJson, CallerKind};
use domain::model::NamespaceId;

/// Permissions of a user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EffectivePermissions {
    /// Name of the user.
    pub username: String,
    /// True if the user exists.
    pub exists: bool,
    /// True if the user is locked, or its LDAP account is known to be deleted or disabled. Its roles then grant nothing.
    pub is_inactive: bool,
    /// True if the user may do everything.
    pub is_administrator: bool,
    /// Roles of the user.
    pub roles: Vec<String>,
    /// The permissions of these roles.
    pub permissions: Vec<PermissionRule>,
    /// The children in which the user may read something. That includes what they inherit under the same names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub inherited: Vec<InheritedAccess>,
    /// The access decision for the resource in the request, if the request names one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub decision: Option<AccessDecision>,
}

/// The namespaces from which a user can read through a child, without any permission in them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct InheritedAccess {
    /// ID of the child.
    pub namespace_id: String,
    /// The ancestors whose configs the user can read, unless they use secrets.
    pub configs_from: Vec<String>,
    /// The ancestors whose services the user can read.
    pub services_from: Vec<String>,
}

/// Whether a resource may be read and written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub struct AccessDecision {
    /// The resource that was checked.
    pub resource: String,
    /// The permission that allows reading; `None` if it is not allowed.
    pub read: Option<PermissionRule>,
    /// The permission that allows writing; `None` if it is not allowed.
    pub write: Option<PermissionRule>,
}

impl Access {
    /// The permissions of a client's roles.
    fn permission_rules(&self, who: &Identity) -> Vec<PermissionRule> {
        let directory = self.user_directory();
        let roles: Vec<&str> = who.roles(&directory).collect();
        let of_roles = directory.permissions().filter(|(role, ..)| roles.contains(role));
        let rules = of_roles.map(|(role, resource, actions)| PermissionRule {
            role: role.to_owned(),
            resource: resource.to_owned(),
            action: actions.as_str().to_owned(),
        });
        rules.collect()
    }

    fn inherited_access(&self, who: &Identity) -> Vec<InheritedAccess> {
        let directory = self.user_directory();
        let links = self.state.namespace_links();
        let describe = |child: &str| {
            let may_read = |kind| {
                directory
                    .visibility_filter(who.roles(&directory), kind, Some(child))
                    .is_some()
            };
            let configs_from = links.ancestors(child).filter(|_| may_read(Kind::Config));
            let services_from = links.service_ancestors(child).filter(|_| may_read(Kind::Naming));
            InheritedAccess {
                namespace_id: child.to_owned(),
                configs_from: configs_from.map(NamespaceId::to_string).collect(),
                services_from: services_from.map(NamespaceId::to_string).collect(),
            }
        };

        let mut children = Vec::from_iter(links.child_ids().map(describe));
        children.retain(|child| !child.configs_from.is_empty() || !child.services_from.is_empty());
        children
    }

    /// Permissions of a user, and whether they allow access to `resource`.
    pub fn effective_permissions(&self, user: &str, resource: Option<&Resource<'_>>) -> EffectivePermissions {
        let directory = self.user_directory();
        let is_inactive = directory.user(user).is_some_and(|user| !user.is_active());
        let identity = if is_inactive {
            Identity::Anonymous
        } else {
            Identity::User(user.into())
        };
        let roles: Vec<String> = directory.user_roles(user).map(str::to_owned).collect();
        let by = |resource: &Resource<'_>, action, name: &str| {
            let found = directory.find_permitting_role(identity.roles(&directory), resource, action);
            found.map(|(role, resource)| PermissionRule {
                role: role.to_owned(),
                resource: resource.to_owned(),
                action: name.to_owned(),
            })
        };
        EffectivePermissions {
            username: user.to_owned(),
            exists: directory.user(user).is_some(),
            is_inactive,
            is_administrator: !is_inactive && directory.is_administrator(user),
            permissions: self.permission_rules(&identity),
            inherited: self.inherited_access(&identity),
            decision: resource.map(|resource| AccessDecision {
                resource: resource.to_string(),
                read: by(resource, Action::Read, "r"),
                write: by(resource, Action::Write, "w"),
            }),
            roles,
        }
    }
}

/// A client's own name, roles and permissions.
pub fn describe_identity(access: &Access, who: &Identity) -> CallerJson {
    let directory = access.user_directory();
    let (kind, name) = match who {
        Identity::Anonymous => (CallerKind::Anonymous, ""),
        Identity::User(name) => (CallerKind::User, &**name),
        Identity::Token(name) => (CallerKind::Token, token_name_of(name)),
        Identity::OidcClient(_) => (CallerKind::OidcClient, who.name()),
        Identity::Server | Identity::LocalCli | Identity::RegistrySync => (CallerKind::Operator, who.name()),
    };
    let token = directory.token(name).filter(|_| kind == CallerKind::Token);
    CallerJson {
        kind,
        name: name.to_owned(),
        expires_ms: token.map(|token| token.expires_ms),
        is_administrator: access.is_administrator(who),
        roles: who.roles(&directory).map(str::to_owned).collect(),
        permissions: access.permission_rules(who),
    }
}
