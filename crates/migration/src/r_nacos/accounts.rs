//! Maps r-nacos users to rnacos users, roles and permissions.
//!
//! A manager becomes an administrator. Developers get read and write permissions, and visitors get read permission.
//! Users with access to all namespaces get the role `developer` or `visitor`; the others get a dedicated role.

use std::collections::BTreeSet;

use super::messages::{ALL_NAMESPACES_ALLOWED, ALL_NAMESPACES_DENIED, NAMESPACE_LISTS_ENABLED, User};
use crate::item::{self, ADMIN_ROLE_NAME, Item, Permission, Role, SkippedItem, SourceEvent};
use crate::source::{ItemCallback, Result};

/// The r-nacos users, and the known namespaces against which their deny lists are resolved.
#[derive(Debug, Default)]
pub(super) struct Accounts {
    pub(super) users: Vec<User>,
    pub(super) namespaces: Vec<String>,
    /// Whether the imported file omits which namespaces a user may access, so access to all must not be
    /// assumed.
    pub(super) scopes_missing: bool,
}

/// The namespaces that a user may access.
enum NamespaceScope {
    All,
    /// Namespace IDs as displayed to users.
    Some(BTreeSet<String>),
}

impl Accounts {
    pub(super) fn emit_accounts(self, each: ItemCallback<'_>) -> Result<()> {
        let mut granted = BTreeSet::new();
        for user in &self.users {
            let what = || format!("user {}", user.name);
            let hash = user.password_hash.as_deref().filter(|hash| !hash.is_empty());
            let Some(hash) = hash.filter(|_| user.is_enabled) else {
                let reason = match (user.is_enabled, &user.source) {
                    (false, _) => "the user is disabled",
                    (true, Some(source)) if !source.is_empty() => {
                        "external account: the password is managed by another system"
                    }
                    (true, _) => "the password hash is missing",
                };
                each(SkippedItem::skip_event(what(), reason))?;
                continue;
            };
            each(SourceEvent::Item(Item::User(item::User {
                user: user.name.clone(),
                password: hash.to_owned(),
            })))?;
            let (role, permissions) = match self.role_and_permissions(user) {
                Ok(found) => found,
                Err(reason) => {
                    each(SkippedItem::skip_event(
                        format!("permissions of {}", user.name),
                        reason,
                    ))?;
                    continue;
                }
            };
            each(SourceEvent::Item(Item::Role(Role {
                role,
                user: user.name.clone(),
            })))?;
            for permission in permissions {
                let name = (permission.role.clone(), permission.resource.clone());
                if granted.insert(name) {
                    each(SourceEvent::Item(Item::Permission(permission)))?;
                }
            }
        }
        Ok(())
    }

    /// The role of a user and its permissions.
    fn role_and_permissions(
        &self,
        user: &User,
    ) -> std::result::Result<(String, Vec<Permission>), &'static str> {
        let has = |role: &str| user.roles.iter().any(|one| one == role);
        let (shared, action) = if has("0") {
            return Ok((ADMIN_ROLE_NAME.to_owned(), Vec::new()));
        } else if has("1") {
            ("developer", "rw")
        } else if has("2") {
            ("visitor", "r")
        } else {
            return Err("unknown role");
        };
        if self.scopes_missing {
            return Err(
                "the file does not specify which namespaces the user can access; assign a role to the user",
            );
        }
        let permission = |role: &str, namespace: &str| Permission {
            role: role.to_owned(),
            resource: format!("{namespace}:*:*"),
            action: action.to_owned(),
        };
        match self.namespace_scope(user) {
            NamespaceScope::All => Ok((shared.to_owned(), vec![permission(shared, "*")])),
            NamespaceScope::Some(namespaces) if namespaces.is_empty() => {
                Err("the user has no access to any namespace")
            }
            NamespaceScope::Some(namespaces) => {
                let role = format!("{shared}-{}", user.name);
                let permissions = namespaces.iter().map(|id| permission(&role, id)).collect();
                Ok((role, permissions))
            }
        }
    }

    fn namespace_scope(&self, user: &User) -> NamespaceScope {
        let flags = user.flags.unwrap_or_default();
        let ids = |list: &[String]| -> BTreeSet<String> {
            let ids = list
                .iter()
                .map(|id| item::namespace_or_public(item::namespace_or_empty(id)));
            ids.map(str::to_owned).collect()
        };
        if flags & NAMESPACE_LISTS_ENABLED == 0 {
            return NamespaceScope::All;
        }
        if flags & ALL_NAMESPACES_DENIED != 0 {
            return NamespaceScope::Some(BTreeSet::new());
        }
        let denied = ids(&user.denied);
        if flags & ALL_NAMESPACES_ALLOWED == 0 {
            return NamespaceScope::Some(ids(&user.allowed).difference(&denied).cloned().collect());
        }
        if denied.is_empty() {
            return NamespaceScope::All;
        }
        let mut all = ids(&self.namespaces);
        all.insert("public".to_owned());
        NamespaceScope::Some(all.difference(&denied).cloned().collect())
    }
}
