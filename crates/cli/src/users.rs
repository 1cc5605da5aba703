//! `rnacos user`, `rnacos role` and `rnacos permission`: manage users and their permissions, and reset a lost
//! administrator password. These commands use the data directory of a running node (see `local_command`), unless a flag
//! or a profile names a server.

mod remote;

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use rand::distr::{Alphanumeric, SampleString as _};

use crate::arguments::access::{AccessCommand, PermissionCommand, RoleCommand, UserCommand};
use crate::arguments::server::ConnectionArgs;
use crate::config::text_file::read_text;
use crate::output::{result_json, warn};
use crate::{CommandResult, Failure, Output};
use domain::access::PasswordHash;
use engine::clock;
use engine::local_command::{
    self, LocalCommand, LocalNode, LocalResponse, NOT_FOUND_ERROR_PREFIX, WARNING_PREFIX,
};
use settings::Settings;

/// Timeout for the node's response. It allows time for a quorum to commit the change.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);
/// Poll interval while waiting for the node's response or for another command to finish.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Runs `rnacos user …`.
pub(crate) async fn run_user_command(
    AccessCommand { command, server }: AccessCommand<UserCommand>,
    settings: &Settings,
) -> CommandResult {
    let password = match command {
        UserCommand::Add { password_stdin, .. } | UserCommand::ResetPassword { password_stdin, .. } => {
            // A remote server applies its own password policy.
            let must_be_strong = settings.access.strong_passwords && !is_remote(&server);
            read_or_generate_password(password_stdin, must_be_strong).map_err(Failure::Failed)?
        }
        UserCommand::Delete { .. }
        | UserCommand::Lock { .. }
        | UserCommand::Unlock { .. }
        | UserCommand::List => NewPassword::default(),
    };
    let stored = match &command {
        UserCommand::ResetPassword { user, .. } if !is_remote(&server) && !password.is_generated => {
            stored_hash_of(&password.text, user, &settings.storage.dir).map_err(Failure::Failed)?
        }
        _ => None,
    };
    let hash = stored.unwrap_or_else(|| password.hash.clone());
    let request = match command {
        UserCommand::Add { user, .. } => LocalCommand::AddUser { user, hash },
        UserCommand::ResetPassword {
            user,
            keep_logins: true,
            ..
        } => LocalCommand::ChangePassword { user, hash },
        UserCommand::ResetPassword { user, .. } => LocalCommand::ResetPassword { user, hash },
        UserCommand::Delete {
            user,
            keep_api_tokens,
        } => LocalCommand::DeleteUser {
            user,
            keep_api_tokens,
        },
        UserCommand::Lock { user } => LocalCommand::LockUser { user, locked: true },
        UserCommand::Unlock { user } => LocalCommand::LockUser { user, locked: false },
        UserCommand::List => LocalCommand::Users,
    };
    run(&request, password, &server, settings, false).await
}

/// The stored hash of a user, if it already has this password. A new hash would end the user's logins.
fn stored_hash_of(password: &str, user: &str, dir: &Path) -> Result<Option<String>, String> {
    if !matches!(LocalNode::from_data_dir(dir), LocalNode::Running(_)) {
        return Ok(None);
    }
    let request = LocalCommand::PasswordHash {
        user: user.to_owned(),
    };
    let hash = match send_local_command(&request, dir)? {
        Some(LocalResponse::Done(lines)) => lines.into_iter().next(),
        Some(LocalResponse::Refused(_)) | None => None,
    };
    Ok(hash.filter(|hash| PasswordHash::from_stored_hash(hash).verify(password)))
}

/// Prints the lines of a refusal that are warnings, and returns the others.
fn print_warnings_of_refusal(refusal: &str) -> String {
    let mut lines: Vec<&str> = refusal.lines().collect();
    lines
        .extract_if(.., |line| line.starts_with(WARNING_PREFIX))
        .for_each(warn);
    lines.join("\n")
}

/// Runs `rnacos role …`.
pub(crate) async fn run_role_command(
    AccessCommand { command, server }: AccessCommand<RoleCommand>,
    settings: &Settings,
) -> CommandResult {
    let must_exist = matches!(command, RoleCommand::Remove { existence, .. } if existence.must_exist);
    let request = match command {
        RoleCommand::Add { role, user } => LocalCommand::Bind { role, user },
        // The node would delete the whole role, as if no user were specified.
        RoleCommand::Remove { user: Some(user), .. } if user.trim().is_empty() => {
            return Err(Failure::Failed(
                "the user name is empty; to delete the role and its permissions, pass --all instead"
                    .to_owned(),
            ));
        }
        RoleCommand::Remove { role, user, .. } => LocalCommand::Unbind { role, user },
        RoleCommand::List if server.json => LocalCommand::RolesAsJson,
        RoleCommand::List => LocalCommand::Roles,
    };
    run(&request, NewPassword::default(), &server, settings, must_exist).await
}

/// Runs `rnacos permission …`.
pub(crate) async fn run_permission_command(
    AccessCommand { command, server }: AccessCommand<PermissionCommand>,
    settings: &Settings,
) -> CommandResult {
    let must_exist = matches!(command, PermissionCommand::Revoke { existence, .. } if existence.must_exist);
    let request = match command {
        PermissionCommand::Grant {
            role,
            resource,
            actions,
        } => LocalCommand::Grant {
            role,
            resource,
            actions,
        },
        PermissionCommand::Revoke {
            role,
            resource,
            actions,
            ..
        } => LocalCommand::Revoke {
            role,
            resource,
            actions,
        },
        PermissionCommand::List if server.json => LocalCommand::PermissionsAsJson,
        PermissionCommand::List => LocalCommand::Permissions,
    };
    run(&request, NewPassword::default(), &server, settings, must_exist).await
}

fn is_remote(server: &ConnectionArgs) -> bool {
    server.url.is_some() || server.profile.is_some()
}

/// Sends the request to the node and returns the result.
async fn run(
    request: &LocalCommand,
    password: NewPassword,
    server: &ConnectionArgs,
    settings: &Settings,
    must_exist: bool,
) -> CommandResult {
    let dir = &settings.storage.dir;
    let json = server.json;
    let response = if is_remote(server) {
        Some(remote::execute(request, &password, server, settings).await?)
    } else if crate::profile::has_login_flag(server) {
        // In `user reset-password --user ann`, the flag does not name the user to change.
        return Err(Failure::Failed(
            "--user, --password and --token are for the login, and require --url or --profile".to_owned(),
        ));
    } else {
        send_local_command(request, dir).map_err(Failure::Failed)?
    };
    let created = password.is_generated.then_some(password.text);
    match response {
        Some(LocalResponse::Done(lines)) if json && request.is_read_only() => {
            let row = |line: &String| match request {
                LocalCommand::Users => Ok(json!({"user": line})),
                _ => serde_json::from_str::<Value>(line),
            };
            let rows: Result<Vec<_>, _> = lines.iter().map(row).collect();
            let rows = rows.map_err(|error| {
                Failure::Failed(format!(
                    "the node sent an invalid list of users, roles or permissions: {error}"
                ))
            })?;
            Ok(Output::json(&rows))
        }
        Some(LocalResponse::Done(mut lines)) => {
            lines
                .extract_if(.., |line| {
                    !request.is_read_only() && line.starts_with(WARNING_PREFIX)
                })
                .for_each(warn);
            if json {
                let mut done = result_json(&lines.join("\n"));
                if let Some(password) = created {
                    done["password"] = password.into();
                }
                return Ok(Output::result(done));
            }
            lines.extend(created.map(|password| format!("password: {password}")));
            let text: String = lines.iter().map(|line| format!("{line}\n")).collect();
            Ok(Output::text(text)
                .with_stderr_message(lines.is_empty().then(|| "no entries found".to_owned())))
        }
        Some(LocalResponse::Refused(refusal)) => {
            let reason = print_warnings_of_refusal(&refusal);
            if reason.starts_with(NOT_FOUND_ERROR_PREFIX) {
                Output::already_removed_result(json, must_exist, reason)
            } else {
                Err(Failure::Failed(reason))
            }
        }
        None => {
            let created = created.map(|password| format!(" The password will be: {password}"));
            Err(Failure::Unknown(format!(
                "the node with data directory {} did not respond within {} s. It will execute the command once it is \
                 running and the cluster has a leader, unless you run another local command first.{}",
                dir.display(),
                RESPONSE_TIMEOUT.as_secs(),
                created.unwrap_or_default()
            )))
        }
    }
}

/// Requests an administrator token from the node with this data directory. Requires write access to the directory.
pub(crate) fn local_admin_token(dir: &Path) -> Option<String> {
    let reason = match send_local_command(&LocalCommand::Ticket, dir) {
        Ok(Some(LocalResponse::Done(lines))) => return lines.into_iter().next(),
        Ok(None) => format!(
            "data directory {}: no node is responding (use --data-dir to select a different directory)",
            dir.display()
        ),
        Err(reason) if dir.is_dir() => reason,
        // If the directory does not exist, the node probably runs on another machine.
        _ => return None,
    };
    engine::terminal::print_error(format!(
        "rnacos: local login failed: {reason}; specify --user and --password, or --token"
    ));
    None
}

/// Sends a request and returns the node's response; `None` on timeout.
fn send_local_command(request: &LocalCommand, dir: &Path) -> Result<Option<LocalResponse>, String> {
    if !dir.is_dir() {
        return Err(format!(
            "data directory {} not found; run this command on a node's host, with the node's settings (-e FILE or \
             --data-dir DIR), or pass --url",
            dir.display()
        ));
    }
    let failed = |error: std::io::Error| format!("data directory {}: {error}", dir.display());
    let started = clock::now();
    // The lock is held until the response is read, so that a second command waits for the first.
    let _reserved = loop {
        match local_command::try_lock(dir).map_err(failed)? {
            Some(reserved) => break reserved,
            None if started.elapsed() >= RESPONSE_TIMEOUT => {
                return Err(
                    "another `rnacos` command is still waiting for a response from this node; try again later"
                        .to_owned(),
                );
            }
            None => std::thread::sleep(POLL_INTERVAL),
        }
    };
    request.submit(dir).map_err(failed)?;
    let started = clock::now();
    while started.elapsed() < RESPONSE_TIMEOUT {
        if let Some(response) = LocalResponse::read_and_remove(dir).map_err(failed)? {
            return Ok(Some(response));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(None)
}

/// Length of a generated password, which gives about 119 random bits.
const GENERATED_PASSWORD_CHARS: usize = 20;

/// The password that a command sets. A generated one must be shown to the user.
#[derive(Default)]
struct NewPassword {
    text: String,
    hash: String,
    is_generated: bool,
}

fn read_or_generate_password(from_input: bool, strong: bool) -> Result<NewPassword, String> {
    let text = if from_input {
        read_password_from_stdin()?
    } else {
        generate_password()
    };
    if strong {
        PasswordHash::check_password_strength(&text).map_err(|error| error.to_string())?;
    }
    let hash = PasswordHash::from_password(&text).map_err(|error| error.to_string())?;
    Ok(NewPassword {
        text,
        hash: hash.expose().to_owned(),
        is_generated: !from_input,
    })
}

/// Only letters and digits, because Dubbo takes a password as part of a URL that it does not decode.
fn generate_password() -> String {
    Alphanumeric.sample_string(&mut rand::rng(), GENERATED_PASSWORD_CHARS)
}

/// Reads the password from standard input, without the line ending and the byte order mark that Windows may add.
fn read_password_from_stdin() -> Result<String, String> {
    let text = read_text(Path::new("-"))
        .map_err(|failure| failure.to_string())?
        .text;
    Ok(text.trim_end_matches(['\r', '\n']).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_passwords_need_no_escaping() {
        for _ in 0..100 {
            let password = generate_password();
            assert!(
                password.bytes().all(|byte| byte.is_ascii_alphanumeric()),
                "{password}"
            );
        }
    }
}
