//! Removes users, roles, permissions and API tokens, and reports the access that remains.
//!
//! Access can come from overlapping permissions, from the groups of an external account, and from API tokens. Deleting
//! one row therefore does not always end it.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;

use super::accounts::{AccessChange, Accounts, ChangeEffect, RolePermission};
use crate::base::blocking::read_storage;
use crate::base::caller::Caller;
use domain::access::{
    ADMINISTRATOR_ROLE, Actions, Directory, DirectoryEdit, is_secret_pattern, normalize_pattern,
    patterns_overlap, token_name_of,
};
use domain::proposal::EMERGENCY_ROLE;
use domain::state::Feature;
use engine::clock;
use engine::error::{Error, Result};

/// Maximum number of names in one warning.
const NAMES_MAX: usize = 10;

/// What still grants access after a removal. Each item is a sentence.
#[derive(Debug, Default)]
struct RemainingAccess {
    /// Grants of the very access that the removal names.
    named: Vec<String>,
    /// Other access of the same users, which the operator may want to end too.
    related: Vec<String>,
}

impl Accounts {
    /// Deletes a user. It is not an error if the user does not exist, as in Nacos.
    ///
    /// # Errors
    /// The user is an administrator, has created valid API tokens and `keep_api_tokens` is false, or the Raft write fails.
    pub async fn delete_user(
        &self,
        user: &str,
        keep_api_tokens: bool,
        caller: &Caller,
    ) -> Result<AccessChange> {
        let before = self.current_directory().await?;
        if before.has_binding(user, ADMINISTRATOR_ROLE) {
            return Err(Error::Invalid(format!("cannot delete admin: {user}")));
        }
        let stored = before.user(user);
        if stored.is_some()
            && !keep_api_tokens
            && self.state.has_feature(Feature::ExplicitChoices)
            && let Some(names) = valid_token_names(&before, |creator| creator == user)
        {
            return Err(Error::Invalid(format!(
                "user {user} has created API tokens that would stay valid: {names}; revoke them first, or pass \
                 --keep-api-tokens (keepApiTokens=true)"
            )));
        }

        let is_external = stored.is_some_and(|stored| stored.external.is_some());
        let edit = stored.map(|_| DirectoryEdit::DeleteUser(user.into()));
        let remaining = |after: &Directory| RemainingAccess {
            named: Vec::new(),
            related: Vec::from_iter(
                is_external
                    .then(|| returning_account_warning(user))
                    .into_iter()
                    .chain(created_tokens_warning(after, user)),
            ),
        };
        self.remove(&before, edit, remaining, caller).await
    }

    /// Locks or unlocks a user. Locking revokes the user's logins.
    ///
    /// # Errors
    /// The user does not exist or is the last administrator, or the Raft write fails.
    pub async fn set_user_locked(&self, user: &str, locked: bool, caller: &Caller) -> Result<AccessChange> {
        let before = self.current_directory().await?;
        let is_unchanged = before.user(user).is_some_and(|stored| stored.locked == locked);
        let edit = (!is_unchanged).then(|| DirectoryEdit::LockUser {
            user: user.into(),
            locked,
        });
        let remaining = |after: &Directory| RemainingAccess {
            named: Vec::new(),
            related: Vec::from_iter(created_tokens_warning(after, user).filter(|_| locked)),
        };
        self.remove(&before, edit, remaining, caller).await
    }

    /// Removes a role from a user, or deletes the role if no user is given.
    ///
    /// # Errors
    /// The user is the last administrator, or the Raft write fails.
    pub async fn unbind_role(&self, role: &str, user: Option<&str>, caller: &Caller) -> Result<AccessChange> {
        let before = self.current_directory().await?;
        let Some(user) = user.filter(|user| !user.is_empty()) else {
            return self.delete_role(&before, role, caller).await;
        };
        let is_bound = before.has_binding(user, role);
        let edit = is_bound.then(|| DirectoryEdit::Unbind {
            role: role.into(),
            user: user.into(),
        });
        let remaining = |after: &Directory| {
            let mut remaining = RemainingAccess::default();
            if after.mapped_roles(user).any(|mapped| mapped == role) {
                remaining.named.push(format!(
                    "user {user} still has role {role} through a group of its SSO or LDAP account: remove the account \
                     from that group, or lock the user"
                ));
            }
            if role == ADMINISTRATOR_ROLE {
                remaining.related.extend(created_tokens_warning(after, user));
            }
            // Administrators briefly assign a new role to themselves, and know that they remain administrators.
            if is_bound && user != caller.user() {
                remaining.related.extend(other_roles_warning(after, role, user));
            }
            remaining
        };
        self.remove(&before, edit, remaining, caller).await
    }

    /// Deletes a role. Its API tokens are revoked first, or they would get the permissions of a new role with that name.
    async fn delete_role(
        &self,
        before: &Arc<Directory>,
        role: &str,
        caller: &Caller,
    ) -> Result<AccessChange> {
        let deletion = DirectoryEdit::DeleteRole(role.into());
        let changes = before.compute_changes(&deletion, 0);
        let changes = changes.map_err(|rejection| Error::Invalid(rejection.to_string()))?;
        let tokens: Vec<_> = role_tokens(before, role).collect();
        let revocations = tokens
            .iter()
            .map(|name| DirectoryEdit::RevokeToken((*name).into()));
        let mut edits: Vec<_> = revocations.collect();
        edits.extend((!changes.is_empty()).then_some(deletion));

        let remaining = |after: &Directory| {
            let mut remaining = RemainingAccess::default();
            let users = after.users().map(|(name, _)| name);
            let members = name_list(users.filter(|user| after.has_role(user, role))).map(|users| {
                format!(
                    "these users still have role {role} through a group of their SSO or LDAP account: {users}"
                )
            });
            // Other roles grant nothing without their permissions.
            if [ADMINISTRATOR_ROLE, EMERGENCY_ROLE].contains(&role) {
                remaining.named.extend(members);
            } else {
                remaining.related.extend(members);
            }
            let revoked =
                name_list(&tokens).map(|names| format!("revoked the API tokens of role {role}: {names}"));
            remaining.related.extend(revoked);
            remaining
        };
        self.remove(before, edits, remaining, caller).await
    }

    /// Revokes a permission exactly as it was granted. Revoking `w` does not reduce `rw` to `r`, because a script that
    /// grants `rw` and revokes `r` would then cut off readers.
    ///
    /// # Errors
    /// An argument is invalid, or the Raft write fails.
    pub async fn revoke_permission(
        &self,
        permission: RolePermission<'_>,
        caller: &Caller,
    ) -> Result<AccessChange> {
        let actions = permission.validated_actions()?;
        let role = permission.role;
        let pattern = normalize_pattern(permission.resource);
        let before = self.current_directory().await?;
        let is_granted = before
            .role_permissions(role)
            .any(|own| own == (&pattern, actions));
        let edit = is_granted.then(|| DirectoryEdit::Revoke {
            role: role.into(),
            resource: permission.resource.into(),
            actions,
        });
        let remaining = |after: &Directory| {
            let own = name_list(overlapping_permissions(after, role, &pattern, actions)).map(|permissions| {
                format!("role {role} still grants access to these resources through: {permissions}")
            });
            let others = is_granted.then(|| other_grants_warning(after, role, &pattern, actions));
            RemainingAccess {
                named: Vec::from_iter(own),
                related: Vec::from_iter(others.flatten()),
            }
        };
        self.remove(&before, edit, remaining, caller).await
    }

    /// Revokes an API token.
    ///
    /// # Errors
    /// There is no token with this name, or the Raft write fails.
    pub async fn revoke_api_token(&self, name: &str, caller: &Caller) -> Result<AccessChange> {
        let before = self.current_directory().await?;
        if before.token(name).is_none() {
            return Err(Error::Invalid(format!("token {name} not found")));
        }
        let edit = DirectoryEdit::RevokeToken(name.into());
        let remaining = |after: &Directory| RemainingAccess {
            named: Vec::new(),
            related: Vec::from_iter(tokens_warning(after, name, |creator| {
                token_name_of(creator) == name
            })),
        };
        self.remove(&before, [edit], remaining, caller).await
    }

    /// Applies the edits that change something. Without any, nothing is written, so the audit log has no entry.
    async fn remove(
        &self,
        before: &Arc<Directory>,
        edits: impl IntoIterator<Item = DirectoryEdit>,
        find_remaining: impl FnOnce(&Directory) -> RemainingAccess,
        caller: &Caller,
    ) -> Result<AccessChange> {
        let edits = Vec::from_iter(edits);
        let is_changed = !edits.is_empty();
        for edit in edits {
            self.apply_edit(edit, caller).await?;
        }

        let remaining = find_remaining(&self.state.access_directory());
        let effect = match (is_changed, remaining.named.is_empty()) {
            (true, _) => ChangeEffect::Changed,
            (false, true) => ChangeEffect::NothingRemoved,
            (false, false) => ChangeEffect::AccessRemains,
        };
        let mut warnings = remaining.named;
        if is_changed {
            warnings.extend(self.failing_schedules_warning(Arc::clone(before)).await);
        }
        warnings.extend(remaining.related);
        Ok(AccessChange { effect, warnings })
    }

    /// Names the scheduled proposals that would have been published with the users and permissions in `before`.
    async fn failing_schedules_warning(&self, before: Arc<Directory>) -> Option<String> {
        let read = read_storage(&self.state, move |state| {
            state.schedules_failing_since(&before, clock::wall_ms())
        });
        match read.await {
            Ok(ids) => name_list(ids).map(|ids| {
                format!("these scheduled proposals will now fail, unless they are scheduled and approved again: {ids}")
            }),
            // The removal has happened, so this is no failure of the request.
            Err(error) => Some(format!("failed to check the scheduled proposals: {error}")),
        }
    }
}

/// The names of the API tokens that have a role.
pub(super) fn role_tokens<'d>(directory: &'d Directory, role: &'d str) -> impl Iterator<Item = &'d str> {
    let tokens = directory.tokens().filter(move |(_, token)| *token.role == *role);
    tokens.map(|(name, _)| name)
}

fn returning_account_warning(user: &str) -> String {
    format!(
        "the SSO or LDAP account of {user} can log in again, which recreates the user, unlocked and with the roles of its \
         groups: disable the account at its source"
    )
}

fn created_tokens_warning(directory: &Directory, user: &str) -> Option<String> {
    tokens_warning(directory, user, |creator| creator == user)
}

/// Names the unexpired API tokens whose creator is the user or API token `name`.
fn tokens_warning(directory: &Directory, name: &str, is_creator: impl Fn(&str) -> bool) -> Option<String> {
    let names = valid_token_names(directory, is_creator)?;
    Some(format!(
        "the API tokens that {name} has created stay valid until you revoke them: {names}"
    ))
}

fn valid_token_names(directory: &Directory, is_creator: impl Fn(&str) -> bool) -> Option<String> {
    let now_ms = clock::wall_ms();
    let created = directory
        .tokens()
        .filter(|(_, token)| is_creator(&token.creator) && token.expires_ms > now_ms);
    name_list(created.map(|(token_name, _)| token_name))
}

/// Names the roles of a user that grant some of the access of the role `removed`.
fn other_roles_warning(directory: &Directory, removed: &str, user: &str) -> Option<String> {
    let overlaps = |role: &&str| {
        let mut lost = directory.role_permissions(removed);
        *role != removed && lost.any(|(pattern, actions)| grants_some(directory, role, pattern, actions))
    };
    let roles = name_list(directory.user_roles(user).filter(overlaps))?;
    Some(format!(
        "user {user} still has access to the same resources through these roles: {roles}"
    ))
}

/// Names the other roles through which users of a role keep some of a permission that this role has lost.
fn other_grants_warning(
    directory: &Directory,
    role: &str,
    pattern: &str,
    actions: Actions,
) -> Option<String> {
    let users = directory.users().map(|(name, _)| name);
    let holders = users.filter(|user| directory.has_role(user, role));
    let mut others: BTreeSet<_> = holders.flat_map(|user| directory.user_roles(user)).collect();
    others.retain(|other| *other != role && grants_some(directory, other, pattern, actions));
    let roles = name_list(others)?;
    Some(format!(
        "some users of role {role} still have access to these resources through other roles: {roles}"
    ))
}

fn grants_some(directory: &Directory, role: &str, pattern: &str, actions: Actions) -> bool {
    !overlapping_permissions(directory, role, pattern, actions).is_empty()
}

/// The permissions of a role that allow one of the actions on one of the resources, as `resource actions`.
fn overlapping_permissions(
    directory: &Directory,
    role: &str,
    pattern: &str,
    actions: Actions,
) -> Vec<String> {
    let is_secret_read = is_secret_pattern(pattern) && actions == Actions::Read;
    if role == ADMINISTRATOR_ROLE && !is_secret_read {
        return vec!["* rw".to_owned()];
    }
    let overlapping = directory
        .role_permissions(role)
        .filter(|(own, own_actions)| own_actions.overlaps(actions) && patterns_overlap(own, pattern));
    overlapping
        .map(|(own, own_actions)| format!("{own} {}", own_actions.as_str()))
        .collect()
}

/// Joins the first names with commas; `None` if there are none.
pub(super) fn name_list(names: impl IntoIterator<Item = impl Display>) -> Option<String> {
    let mut names = names.into_iter();
    let mut listed: Vec<_> = names
        .by_ref()
        .take(NAMES_MAX)
        .map(|name| name.to_string())
        .collect();
    let more = names.count();
    if more > 0 {
        listed.push(format!("... (+{more})"));
    }
    (!listed.is_empty()).then(|| listed.join(", "))
}
