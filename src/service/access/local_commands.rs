//! Changes that anyone with write access to the data folder may make without a login.

use std::net::{IpAddr, Ipv4Addr};

use super::accounts::{AccessFilter, RolePermission};
use super::{Access, Identity};
use crate::service::caller::Caller;
use domain::access::{ADMINISTRATOR, Edit, PasswordHash};
use domain::model::PageRequest;
use engine::error::{Error, Result};
use engine::local_command::LocalCommand;

/// Address shown in the audit log.
const HERE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

const EVERYTHING: PageRequest = PageRequest {
    number: 1,
    size: usize::MAX,
};

impl Access {
    /// Executes the change and returns the lines of a list, if it is one.
    ///
    /// # Errors
    /// [`Error::Invalid`]: it is impossible. Any other error: trying again may help.
    pub async fn run(&self, command: LocalCommand) -> Result<Vec<String>> {
        if !command.only_reads() {
            // Each change first compares with the stored users, which must not be stale.
            self.log.catch_up().await?;
        }
        let caller = Caller::at(Identity::Machine, HERE);
        let done = match command {
            LocalCommand::ResetPassword { user, hash } => {
                self.replace_hash(&user, &hash, false).await?;
                format!("the password of {user} was reset")
            }
            LocalCommand::ChangePassword { user, hash } => {
                self.replace_hash(&user, &hash, true).await?;
                format!("the password of {user} was changed, and logins stay valid until they expire")
            }
            LocalCommand::AddUser { user, hash } => {
                self.accounts
                    .add_user(&user, PasswordHash::stored(&hash), &caller)
                    .await?;
                format!("the user {user} was made")
            }
            LocalCommand::DeleteUser { user } => {
                self.must_be_there(&user)?;
                self.accounts.delete_user(&user, &caller).await?;
                format!("the user {user} was deleted")
            }
            LocalCommand::Bind { role, user } => {
                self.accounts.bind(&role, &user, &caller).await?;
                format!("the role {role} was given to {user}")
            }
            LocalCommand::Unbind { role, user } => {
                let unbind = self.accounts.unbind(&role, user.as_deref(), &caller);
                let named = user.as_deref().unwrap_or("USER");
                let missing = format!("`rnacos role list` has no line {role} {named}");
                self.must_change(unbind, missing).await?;
                format!(
                    "the role {role} was taken from {}",
                    user.as_deref().unwrap_or("everybody")
                )
            }
            LocalCommand::Grant {
                role,
                resource,
                actions,
            } => {
                let permission = RolePermission::new(&role, &resource, &actions);
                self.accounts.set_permission(permission, true, &caller).await?;
                format!("{role} may {actions} {resource}")
            }
            LocalCommand::Revoke {
                role,
                resource,
                actions,
            } => {
                let permission = RolePermission::new(&role, &resource, &actions);
                let revoke = self.accounts.set_permission(permission, false, &caller);
                let missing = format!("`rnacos permission list` has no line {role} {resource} {actions}");
                self.must_change(revoke, missing).await?;
                format!("{role} may not {actions} {resource} any more")
            }
            LocalCommand::Ticket => return Ok(vec![self.tickets.give()]),
            LocalCommand::Users => return Ok(self.user_lines()),
            LocalCommand::Roles => return Ok(self.binding_lines()),
            LocalCommand::Permissions => return Ok(self.permission_lines()),
        };
        tracing::warn!(target: "rnacos::audit", "on this machine: {done}");
        Ok(vec![done])
    }

    fn user_lines(&self) -> Vec<String> {
        self.accounts.users(&AccessFilter::default(), EVERYTHING).items
    }

    async fn replace_hash(&self, user: &str, hash: &str, keep_tokens: bool) -> Result<()> {
        self.must_be_there(user)?;
        let edit = Edit::SetPassword {
            user: user.into(),
            password: PasswordHash::stored(hash),
            keep_tokens,
        };
        self.accounts
            .edit(edit, &Caller::at(Identity::Machine, HERE))
            .await
    }

    fn binding_lines(&self) -> Vec<String> {
        let all = self
            .accounts
            .bindings(&AccessFilter::default(), EVERYTHING)
            .items
            .into_iter();
        all.map(|(role, user)| format!("{role} {user}")).collect()
    }

    fn permission_lines(&self) -> Vec<String> {
        let all = self
            .accounts
            .permissions(&AccessFilter::default(), EVERYTHING)
            .items
            .into_iter();
        all.map(|(role, resource, actions)| format!("{role} {resource} {}", actions.as_str()))
            .collect()
    }

    /// Takes a role or a permission away. Over HTTP it is not an error if there is none. Here it is, because a typing
    /// mistake would leave the right in place.
    async fn must_change(&self, removal: impl Future<Output = Result<()>>, missing: String) -> Result<()> {
        let rights = || (self.binding_lines(), self.permission_lines());
        let before = rights();
        removal.await?;
        if rights() == before {
            let why = format!("nothing was changed: {missing}");
            return Err(Error::Invalid(why));
        }
        Ok(())
    }

    /// Checks that a user exists. Over HTTP, deleting an unknown user is not an error; on the command line it is
    /// reported as a probable typing mistake.
    fn must_be_there(&self, user: &str) -> Result<()> {
        let directory = self.directory();
        if directory.user(user).is_some() {
            return Ok(());
        }
        let roles = directory.bindings().filter(|(role, _)| *role == ADMINISTRATOR);
        let administrators: Vec<_> = roles.map(|(_, user)| user).collect();
        Err(Error::Invalid(if administrators.is_empty() {
            "there is no administrator yet: every node prints at its start how to make one".to_owned()
        } else {
            format!(
                "there is no user {user}; administrators: {}",
                administrators.join(", ")
            )
        }))
    }
}
