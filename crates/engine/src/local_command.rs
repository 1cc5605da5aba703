//! Requests from the commands `rnacos user`, `role` and `permission` to the running node. They are exchanged through
//! two files in its data directory. No login is required, because a user with write access to the directory has access
//! to all data anyway.

mod address;
mod messages;
mod watcher;

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Write as _};
use std::path::Path;

use serde::{Deserialize, Serialize};

pub use self::address::{LocalNode, NodeAddress};
pub use self::messages::{ACCESS_REMAINS_MESSAGE, new_role_warning, resource_warning};
pub use self::watcher::DirectoryWatcher;
use crate::platform;

/// Name of the request file, which the CLI command writes. The node removes it after responding.
const REQUEST_FILE: &str = "errand";
/// Name of the response file, which the node writes. The CLI command removes it after reading it.
const RESPONSE_FILE: &str = "errand.answer";

/// Prefix of the error for removing a user, role or permission that does not exist. CLI commands recognize it.
pub const NOT_FOUND_ERROR_PREFIX: &str = "nothing was changed: ";
/// Prefix of a response line that the command must print to standard error.
pub const WARNING_PREFIX: &str = "warning: ";

/// A request from a CLI command to the node that runs on the same data directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LocalCommand {
    /// Set a new password for a user.
    ResetPassword {
        /// Name of the user.
        user: String,
        /// Hash of the password.
        hash: String,
    },
    /// Like [`LocalCommand::ResetPassword`], but existing logins stay valid until their tokens expire.
    ChangePassword {
        /// Name of the user.
        user: String,
        /// Hash of the password.
        hash: String,
    },
    /// Return the hash of a user's local password, if it has one. Requires version 0.8.
    PasswordHash {
        /// Name of the user.
        user: String,
    },
    /// Create a user.
    AddUser {
        /// Name of the user.
        user: String,
        /// Hash of the password.
        hash: String,
    },
    /// Delete a user.
    DeleteUser {
        /// Name of the user.
        user: String,
        /// Whether the API tokens that the user has created may stay valid.
        #[serde(default)]
        keep_api_tokens: bool,
    },
    /// Lock or unlock a user.
    LockUser {
        /// Name of the user.
        user: String,
        /// False to unlock the user.
        locked: bool,
    },
    /// List users.
    Users,
    /// Assign a role to a user.
    Bind {
        /// Name of the role.
        role: String,
        /// Name of the user.
        user: String,
    },
    /// Remove a role from a user, or delete the role.
    Unbind {
        /// Name of the role.
        role: String,
        /// The user; `None` to delete the role with its permissions.
        user: Option<String>,
    },
    /// List roles with their users.
    Roles,
    /// Grant a permission to a role.
    Grant {
        /// Name of the role.
        role: String,
        /// The resource, as `namespace:group:type/name`.
        resource: String,
        /// The granted actions: `r`, `w` or `rw`.
        actions: String,
    },
    /// Revoke a permission.
    Revoke {
        /// Name of the role.
        role: String,
        /// The resource exactly as it was granted.
        resource: String,
        /// The actions exactly as they were granted.
        actions: String,
    },
    /// List permissions.
    Permissions,
    /// Like [`LocalCommand::Roles`], with one JSON object per line.
    RolesAsJson,
    /// Like [`LocalCommand::Permissions`], with one JSON object per line.
    PermissionsAsJson,
    /// Create a temporary token with administrator permissions.
    Ticket,
}

impl LocalCommand {
    /// True if the command writes nothing to the raft log.
    pub fn is_read_only(&self) -> bool {
        matches!(
            self,
            Self::Ticket
                | Self::PasswordHash { .. }
                | Self::Users
                | Self::Roles
                | Self::Permissions
                | Self::RolesAsJson
                | Self::PermissionsAsJson
        )
    }
}

/// The node's response to a local CLI command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LocalResponse {
    /// The request was executed. Contains the lines of a list, if one was requested.
    Done(Vec<String>),
    /// The request was rejected, with the reason.
    Refused(String),
}

/// Locks the request and response files for one command. Returns `None` while another command is using them.
///
/// # Errors
/// The directory cannot be opened or locked.
pub fn try_lock(dir: &Path) -> io::Result<Option<File>> {
    let dir = platform::open_directory_lock(dir)?;
    match dir.try_lock() {
        Ok(()) => Ok(Some(dir)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

impl LocalCommand {
    /// Writes the request for the node, replacing an earlier one.
    ///
    /// # Errors
    /// The directory is not writable.
    pub fn submit(&self, dir: &Path) -> io::Result<()> {
        remove_if_exists(&dir.join(RESPONSE_FILE))?;
        write_private_file(dir, REQUEST_FILE, &serde_json::to_string(self)?)
    }

    /// Reads the pending request, if there is one.
    ///
    /// # Errors
    /// The file cannot be read or is not a valid request.
    pub fn read_pending(dir: &Path) -> io::Result<Option<LocalCommand>> {
        let text = read_if_exists(&dir.join(REQUEST_FILE))?;
        Ok(text.map(|text| serde_json::from_str(&text)).transpose()?)
    }
}

impl LocalResponse {
    /// Removes the request and writes the response for the command. Does nothing if another request has replaced it in
    /// the meantime, because the command that is now waiting would mistake the response for its own.
    ///
    /// # Errors
    /// The directory is not writable.
    pub fn write_response(&self, to: &LocalCommand, dir: &Path) -> io::Result<()> {
        if LocalCommand::read_pending(dir)?.as_ref() != Some(to) {
            return Ok(());
        }
        // The request is removed first: once the response exists, the next command can write its own request.
        remove_if_exists(&dir.join(REQUEST_FILE))?;
        write_private_file(dir, RESPONSE_FILE, &serde_json::to_string(self)?)
    }

    /// Reads and removes the node's response, if there is one.
    ///
    /// # Errors
    /// The file cannot be read or removed.
    pub fn read_and_remove(dir: &Path) -> io::Result<Option<LocalResponse>> {
        let path = dir.join(RESPONSE_FILE);
        let Some(text) = read_if_exists(&path)? else {
            return Ok(None);
        };
        remove_if_exists(&path)?;
        Ok(Some(serde_json::from_str(&text)?))
    }
}

/// Writes a file that only the owner of the directory can read. The owner is set explicitly, because the command may
/// run as root and the node as another user.
fn write_private_file(dir: &Path, name: &str, text: &str) -> io::Result<()> {
    crate::atomic_file::replace(
        &dir.join(name),
        storage::platform::private_file_options(),
        |file| {
            platform::chown_to_directory_owner(dir, file)?;
            file.write_all(text.as_bytes())
        },
    )
}

fn read_if_exists(path: &Path) -> io::Result<Option<String>> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

fn remove_if_exists(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt as _;

    use super::*;

    #[test]
    fn request_and_response_are_read_once() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        assert_eq!(LocalCommand::read_pending(dir).unwrap(), None);
        let request = LocalCommand::ResetPassword {
            user: "nacos\n".to_owned(),
            hash: "hash".to_owned(),
        };
        request.submit(dir).unwrap();
        assert_eq!(LocalCommand::read_pending(dir).unwrap().as_ref(), Some(&request));
        let mode = fs::metadata(dir.join(REQUEST_FILE)).unwrap().mode();
        assert_eq!(mode & 0o777, 0o600);
        let response = LocalResponse::Done(vec!["a".to_owned()]);
        let other = LocalCommand::Users;
        response.write_response(&other, dir).unwrap();
        assert_eq!(LocalResponse::read_and_remove(dir).unwrap(), None);
        response.write_response(&request, dir).unwrap();
        assert_eq!(LocalCommand::read_pending(dir).unwrap(), None);
        assert_eq!(LocalResponse::read_and_remove(dir).unwrap(), Some(response));
        assert_eq!(LocalResponse::read_and_remove(dir).unwrap(), None);
    }

    #[test]
    fn request_before_first_start_does_not_prevent_it() {
        let dir = tempfile::tempdir().unwrap();
        LocalCommand::Users.submit(dir.path()).unwrap();
        storage::DataDir::open(dir.path()).unwrap();
    }

    #[test]
    fn only_one_command_can_lock_request_files() {
        let dir = tempfile::tempdir().unwrap();
        let first = try_lock(dir.path()).unwrap();
        assert!(first.is_some() && try_lock(dir.path()).unwrap().is_none());
        drop(first);
        assert!(try_lock(dir.path()).unwrap().is_some());
    }

    #[test]
    fn unrelated_file_is_not_valid_request() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(REQUEST_FILE), "nacos").unwrap();
        let error = LocalCommand::read_pending(dir.path()).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::InvalidData);
    }
}
