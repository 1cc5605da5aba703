//! Maps rnacos users to r-nacos roles.
//!
//! An r-nacos user may read, or read and write, in all namespaces or in some. No user gains permissions: a user whose
//! permissions cannot be mapped is skipped.

use std::collections::BTreeMap;

use super::messages::{ALL_NAMESPACES_ALLOWED, NAMESPACE_LISTS_ENABLED};
use crate::item::{Permission, Role, User, namespace_or_empty};

/// Name of the administrator role.
const ADMINISTRATOR_ROLE_NAME: &str = "ROLE_ADMIN";

/// Wildcard for all namespaces in the resource of a permission.
const ALL_NAMESPACES_WILDCARD: &str = "*";

/// Users, their roles, and the permissions of those roles.
#[derive(Debug, Default)]
pub(super) struct Grants {
    pub(super) users: Vec<User>,
    pub(super) roles: Vec<Role>,
    pub(super) permissions: Vec<Permission>,
}

impl Grants {
    /// Whether the user has non-administrator roles, which must be mapped to a built-in r-nacos role.
    pub(super) fn has_non_admin_roles(&self, user: &str) -> bool {
        self.roles
            .iter()
            .any(|role| role.user == user && role.role != ADMINISTRATOR_ROLE_NAME)
    }

    /// The r-nacos role, the namespace access flags, and the IDs of the namespaces that the user may access.
    pub(super) fn r_nacos_access_for_user(
        &self,
        user: &str,
    ) -> Result<(&'static str, u32, Vec<String>), String> {
        let roles: Vec<_> = self.roles.iter().filter(|role| role.user == user).collect();
        if roles.iter().any(|role| role.role == ADMINISTRATOR_ROLE_NAME) {
            return Ok(("0", NAMESPACE_LISTS_ENABLED | ALL_NAMESPACES_ALLOWED, Vec::new()));
        }
        let mut namespaces: BTreeMap<&str, (bool, bool)> = BTreeMap::new();
        for permission in &self.permissions {
            if !roles.iter().any(|role| role.role == permission.role) {
                continue;
            }
            let whole = permission.resource.strip_suffix(":*:*");
            let namespace = whole.filter(|id| *id == ALL_NAMESPACES_WILDCARD || !id.contains(['*', ':']));
            let Some(namespace) = namespace else {
                let Permission { resource, action, .. } = permission;
                return Err(format!(
                    "r-nacos cannot represent the permission {resource} {action}"
                ));
            };
            let may = namespaces.entry(namespace_or_empty(namespace)).or_default();
            may.0 |= permission.action.contains('r');
            may.1 |= permission.action.contains('w');
        }
        let everywhere = namespaces.get(ALL_NAMESPACES_WILDCARD).copied();
        // A global permission does not need to be repeated for a namespace.
        namespaces.retain(|id, may| {
            let (reads, writes) = everywhere.unwrap_or_default();
            *id == ALL_NAMESPACES_WILDCARD || (may.0 && !reads) || (may.1 && !writes)
        });
        let mut kinds: Vec<_> = namespaces.values().copied().collect();
        kinds.dedup();
        let role = match kinds.as_slice() {
            [] => return Err("the user has no permissions, and r-nacos has no equivalent role".to_owned()),
            [(true, true)] => "1",
            [(true, false)] => "2",
            _ => return Err("r-nacos has no role with these permissions".to_owned()),
        };
        Ok(match everywhere {
            Some(_) => (role, NAMESPACE_LISTS_ENABLED | ALL_NAMESPACES_ALLOWED, Vec::new()),
            None => (
                role,
                NAMESPACE_LISTS_ENABLED,
                namespaces.into_keys().map(str::to_owned).collect(),
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn role_mapping_never_widens_permissions() {
        let of = |permissions: &[(&str, &str)]| {
            let role = "team".to_owned();
            let permissions = permissions.iter().map(|(resource, action)| Permission {
                role: role.clone(),
                resource: (*resource).to_owned(),
                action: (*action).to_owned(),
            });
            let grants = Grants {
                users: Vec::new(),
                permissions: permissions.collect(),
                roles: vec![Role {
                    role: role.clone(),
                    user: "anna".to_owned(),
                }],
            };
            grants.r_nacos_access_for_user("anna").map_err(drop)
        };
        let some = |role, ids: &[&str]| {
            Ok((
                role,
                NAMESPACE_LISTS_ENABLED,
                ids.iter().map(|id| (*id).to_owned()).collect(),
            ))
        };
        let all = |role| Ok((role, NAMESPACE_LISTS_ENABLED | ALL_NAMESPACES_ALLOWED, Vec::new()));
        for (permissions, expected) in [
            (&[("*:*:*", "rw")][..], all("1")),
            (&[("*:*:*", "r")], all("2")),
            (
                &[("dev:*:*", "rw"), ("public:*:*", "rw")],
                some("1", &["", "dev"]),
            ),
            (&[(":*:*", "r")], some("2", &[""])),
            (&[("dev:*:*", "r"), ("dev:*:*", "w")], some("1", &["dev"])),
            (&[("*:*:*", "rw"), ("dev:*:*", "r")], all("1")),
            (&[("*:*:*", "r"), ("dev:*:*", "rw")], Err(())),
            (&[("dev:*:*", "r"), ("test:*:*", "rw")], Err(())),
            (&[("dev:*:*", "w")], Err(())),
            (&[("dev:g:*", "r")], Err(())),
            (&[("dev-*:*:*", "r")], Err(())),
            (&[], Err(())),
        ] {
            assert_eq!(of(permissions), expected, "{permissions:?}");
        }
    }
}
