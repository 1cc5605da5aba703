//! The permission that a logged-in client would need for a request that was denied.

use std::fmt;

use super::{ADMINISTRATOR_ROLE, Action, Actions, Kind, Resource};

/// A permission that a client does not have. It is displayed as `rnacos permission grant` takes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MissingPermission {
    /// The administrator role.
    Administrator,
    /// An action on a resource.
    Exact(Action, ResourceName),
    /// An action on at least one of the resources that a pattern covers.
    Partial(Action, ResourceName),
}

/// A [`Resource`] that owns its names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResourceName {
    namespace: Box<str>,
    group: Option<Box<str>>,
    kind: Kind,
    name: Option<Box<str>>,
}

impl ResourceName {
    /// The resource, for a permission check.
    pub fn as_resource(&self) -> Resource<'_> {
        Resource {
            namespace: &self.namespace,
            group: self.group.as_deref(),
            kind: self.kind,
            name: self.name.as_deref(),
        }
    }
}

impl From<Resource<'_>> for ResourceName {
    fn from(resource: Resource<'_>) -> ResourceName {
        ResourceName {
            namespace: resource.namespace.into(),
            group: resource.group.map(Box::from),
            kind: resource.kind,
            name: resource.name.map(Box::from),
        }
    }
}

impl MissingPermission {
    /// The permission to read anything of a kind, in one namespace or in any.
    pub fn to_list(kind: Kind, namespace: Option<&str>, group: Option<&str>) -> MissingPermission {
        let scope = Resource {
            group,
            ..Resource::all_in_namespace(kind, namespace.unwrap_or("*"))
        };
        MissingPermission::Partial(Action::Read, scope.into())
    }

    /// Removes the group and the name of the resource, unless `is_known` returns true for it. A request that selects a
    /// resource by a number, such as that of a proposal, must not reveal its name.
    #[must_use]
    pub fn without_unknown_name(
        &self,
        is_known: impl FnOnce(&Resource<'_>, &str) -> bool,
    ) -> MissingPermission {
        let MissingPermission::Exact(action, owned) = self else {
            return self.clone();
        };
        let resource = owned.as_resource();
        if resource.name.is_none_or(|name| is_known(&resource, name)) {
            return self.clone();
        }
        let scope = Resource::all_in_namespace(resource.kind, resource.namespace);
        MissingPermission::Partial(*action, scope.into())
    }
}

impl fmt::Display for MissingPermission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let letter = |action: &Action| match action {
            Action::Read => Actions::Read.as_str(),
            Action::Write => Actions::Write.as_str(),
        };
        match self {
            MissingPermission::Administrator => write!(f, "role {ADMINISTRATOR_ROLE}"),
            MissingPermission::Exact(action, name) => {
                write!(f, "{} on {}", letter(action), name.as_resource())
            }
            MissingPermission::Partial(action, scope) => {
                write!(f, "{} on a part of {}", letter(action), scope.as_resource())
            }
        }
    }
}
