//! The access control data against which a request was checked, and whether its writes are still allowed
//! after that data changes.
//!
//! A node checks permissions against its own state, which may be stale. Each write therefore carries the
//! revision of the access control data that was checked, and the state machine rejects the write if that
//! revision is outdated. By then the proposer has caught up. It compares the two revisions for this caller,
//! and proposes again unless the caller has lost access.

use std::sync::Arc;

use super::Identity;
use domain::access::{
    ADMINISTRATOR_ROLE, AccessDenied, Action, Directory, Kind, LoginStatus, Resource, TokenError,
};
use domain::state::{Command, NamingCommand};
use engine::error::{Error, Result};

/// The condition under which an API area requires a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoginRequirement {
    /// A login is never required.
    Never,
    /// A login is required while the cluster-wide authentication switch is on.
    BySwitch,
    /// A login is required once the cluster has an administrator, and also while the switch is on.
    WithAdministratorOrSwitch,
    /// A login is always required.
    Always,
}

impl LoginRequirement {
    /// Whether authentication is required, given the current users and settings.
    pub fn is_required(self, directory: &Directory) -> bool {
        match self {
            LoginRequirement::Never => false,
            LoginRequirement::BySwitch => directory.requires_authentication(),
            LoginRequirement::WithAdministratorOrSwitch => {
                directory.has_administrator() || directory.requires_authentication()
            }
            LoginRequirement::Always => true,
        }
    }
}

/// The access control data against which a write request was authorized.
#[derive(Clone, Debug)]
pub struct Authorization {
    /// The access control data that the request was checked against.
    pub(crate) directory: Arc<Directory>,
    pub(crate) requirement: LoginRequirement,
    /// Whether the request had a password instead of a token.
    pub(crate) by_password: bool,
}

impl Authorization {
    /// Checks that `identity` may still write `command` under the access control data `now`.
    ///
    /// # Errors
    /// `Denied` if the login or the permission was revoked. `Unavailable` if the caller has lost a permission, and only
    /// a new request can determine whether the command needs it.
    pub(crate) fn recheck_write(
        &self,
        identity: &Identity,
        command: &Command,
        now: &Directory,
    ) -> Result<()> {
        let checked = &*self.directory;
        if now.revision() == checked.revision() || !self.requirement.is_required(now) {
            return Ok(());
        }
        self.recheck_login(identity, now)?;
        let before = Permissions {
            identity,
            directory: checked,
        };
        let after = Permissions {
            identity,
            directory: now,
        };
        if after.is_administrator() || (self.requirement.is_required(checked) && after.is_superset(&before)) {
            return Ok(());
        }
        match after.permits_command(command) {
            Some(true) if !before.is_administrator() => Ok(()),
            Some(false) if before.permits_command(command) == Some(true) => {
                Err(AccessDenied::NotAllowed.into())
            }
            _ => Err(permissions_changed_error()),
        }
    }

    fn recheck_login(&self, who: &Identity, now: &Directory) -> Result<()> {
        match who {
            Identity::Server | Identity::LocalCli | Identity::RegistrySync => Ok(()),
            Identity::Anonymous => Err(AccessDenied::NoUser.into()),
            Identity::OidcClient(program) if program.is_locked(now) => Err(AccessDenied::Locked.into()),
            Identity::OidcClient(_) => Ok(()),
            Identity::Token(name) => match (
                self.directory.token_by_user_name(name),
                now.token_by_user_name(name),
            ) {
                (Some(before), Some(after)) if before == after => Ok(()),
                _ => Err(AccessDenied::from(TokenError::Expired).into()),
            },
            Identity::User(name) => {
                let (before, after) = self
                    .directory
                    .user(name)
                    .zip(now.user(name))
                    .ok_or(AccessDenied::NoUser)?;
                if after.created != before.created || (self.by_password && after.password != before.password)
                {
                    return Err(AccessDenied::NoUser.into());
                }
                match after.login_status(before.current_login()) {
                    LoginStatus::Valid => Ok(()),
                    // Only a new request can tell whether the caller's own login is among those that have ended.
                    LoginStatus::ValidWhereUsed => Err(permissions_changed_error()),
                    LoginStatus::Invalid => Err(AccessDenied::from(TokenError::Expired).into()),
                }
            }
        }
    }
}

fn permissions_changed_error() -> Error {
    Error::Unavailable(
        "your permissions changed during the request: the change was not written, try again".to_owned(),
    )
}

/// The permissions of a caller under one revision of the access control data.
struct Permissions<'a> {
    identity: &'a Identity,
    directory: &'a Directory,
}

impl Permissions<'_> {
    fn roles(&self) -> impl Iterator<Item = &str> {
        self.identity.roles(self.directory)
    }

    fn is_administrator(&self) -> bool {
        self.roles().any(|role| role == ADMINISTRATOR_ROLE)
    }

    /// Whether these permissions include every role and permission of `other`.
    fn is_superset(&self, other: &Permissions<'_>) -> bool {
        other.roles().all(|role| {
            let is_kept = |rule| self.directory.role_permissions(role).any(|own| own == rule);
            self.roles().any(|own| own == role) && other.directory.role_permissions(role).all(is_kept)
        })
    }

    /// Whether the caller may write all resources that a Raft command changes. `None` if they cannot be
    /// derived from the command.
    fn permits_command(&self, command: &Command) -> Option<bool> {
        let may_write = |resource| {
            self.directory
                .permits_action(self.roles(), &resource, Action::Write)
        };
        Some(match command {
            Command::ConfigPut(publish) => may_write(Resource::config(&publish.key)),
            Command::ConfigRemove(removal) => may_write(Resource::config(&removal.key)),
            Command::ConfigRemoveBatch { configs, .. } => {
                configs.iter().all(|(key, _)| may_write(Resource::config(key)))
            }
            Command::ConfigBatch(steps) => steps.iter().all(|step| may_write(Resource::config(step.key()))),
            Command::Naming(
                NamingCommand::InstancePut { service, .. }
                | NamingCommand::InstanceRemove { service, .. }
                | NamingCommand::OverridePut { service, .. },
            ) => may_write(Resource::service(service)),
            Command::Lock(edit) => may_write(Resource {
                name: Some(&edit.lock_key()?.name),
                ..Resource::all_in_namespace(Kind::Lock, "")
            }),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use domain::access::{Actions, DirectoryChange, DirectoryEdit, PasswordHash};
    use domain::config::{Authorship, Publish};
    use domain::model::{ConfigKey, NamespaceId};

    use super::*;

    fn apply_edits(directory: &Directory, edits: impl IntoIterator<Item = DirectoryEdit>) -> Directory {
        let mut directory = directory.clone();
        for edit in edits {
            let index = directory.revision() + 1;
            for change in directory.compute_changes(&edit, index).expect("a valid edit") {
                directory.apply_change(change);
            }
            directory.apply_change(DirectoryChange::Revision(index));
        }
        directory
    }

    fn create_user_edit(user: &str) -> DirectoryEdit {
        DirectoryEdit::CreateUser {
            user: user.into(),
            password: PasswordHash::from_stored_hash("old"),
        }
    }

    fn bind_role_edit() -> DirectoryEdit {
        DirectoryEdit::Bind {
            role: "dev".into(),
            user: "bob".into(),
        }
    }

    fn permission_edit(resource: &str, is_granted: bool) -> DirectoryEdit {
        let role = "dev".into();
        let resource = resource.into();
        let actions = Actions::parse("rw").expect("actions");
        if is_granted {
            DirectoryEdit::Grant {
                role,
                resource,
                actions,
                is_mapped: false,
            }
        } else {
            DirectoryEdit::Revoke {
                role,
                resource,
                actions,
            }
        }
    }

    fn set_password_edit(keep_tokens: bool) -> DirectoryEdit {
        DirectoryEdit::SetPassword {
            user: "bob".into(),
            password: PasswordHash::from_stored_hash("new"),
            keep_tokens,
        }
    }

    fn publish_command() -> Command {
        let key = ConfigKey::new(&NamespaceId::new("dev"), "G", "app.yaml");
        Command::ConfigPut(Box::new(Publish::new(
            key,
            "a: 1".to_owned(),
            Authorship::default(),
        )))
    }

    /// Rechecks a write by the test user bob, who may write in `dev` and `prod`, after applying the given
    /// access edits.
    fn recheck_write(edits: Vec<DirectoryEdit>, command: &Command, by_password: bool) -> Result<()> {
        let setup = [
            create_user_edit("bob"),
            bind_role_edit(),
            permission_edit("dev:*:*", true),
            permission_edit("prod:*:*", true),
        ];
        let authorization = Authorization {
            directory: Arc::new(apply_edits(&Directory::default(), setup)),
            requirement: LoginRequirement::Always,
            by_password,
        };
        let now = apply_edits(&authorization.directory, edits);
        authorization.recheck_write(&Identity::User("bob".into()), command, &now)
    }

    #[test]
    fn unrelated_changes_do_not_affect_write() {
        for edit in [
            create_user_edit("ann"),
            permission_edit("test:*:*", true),
            permission_edit("prod:*:*", false),
            set_password_edit(true),
        ] {
            assert_eq!(
                recheck_write(vec![edit.clone()], &publish_command(), false),
                Ok(()),
                "{edit:?}"
            );
        }
    }

    #[test]
    fn every_kind_of_revocation_denies_write() {
        let delete = || DirectoryEdit::DeleteUser("bob".into());
        for edits in [
            vec![delete()],
            vec![delete(), create_user_edit("bob"), bind_role_edit()],
            vec![DirectoryEdit::LockUser {
                user: "bob".into(),
                locked: true,
            }],
            vec![set_password_edit(false)],
            vec![DirectoryEdit::Unbind {
                role: "dev".into(),
                user: "bob".into(),
            }],
            vec![DirectoryEdit::DeleteRole("dev".into())],
            vec![permission_edit("dev:*:*", false)],
        ] {
            let result = recheck_write(edits.clone(), &publish_command(), false);
            assert!(matches!(result, Err(Error::Denied(_))), "{edits:?}: {result:?}");
        }
        assert_eq!(
            recheck_write(vec![set_password_edit(true)], &publish_command(), true),
            Err(AccessDenied::NoUser.into())
        );
    }

    #[test]
    fn namespace_deletion_must_be_retried_after_permission_loss() {
        let command = Command::NamespaceDelete(NamespaceId::new("dev"));
        assert_eq!(
            recheck_write(vec![create_user_edit("ann")], &command, false),
            Ok(())
        );
        let result = recheck_write(vec![permission_edit("prod:*:*", false)], &command, false);
        assert!(matches!(result, Err(Error::Unavailable(_))), "{result:?}");
    }

    #[test]
    fn anonymous_write_is_denied_once_logins_are_required() {
        let authorization = Authorization {
            directory: Arc::default(),
            requirement: LoginRequirement::BySwitch,
            by_password: false,
        };
        let confirm = |edit| {
            authorization.recheck_write(
                &Identity::Anonymous,
                &publish_command(),
                &apply_edits(&Directory::default(), [edit]),
            )
        };
        assert_eq!(confirm(create_user_edit("ann")), Ok(()));
        assert_eq!(
            confirm(DirectoryEdit::RequireLogins(true)),
            Err(AccessDenied::NoUser.into())
        );
    }
}
