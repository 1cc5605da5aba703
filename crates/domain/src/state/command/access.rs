//! Changes of users, roles and permissions, and their encoding in the log.

use proto::command as wire;
use proto::command::access_edit::Edit as Wire;

use super::CommandError;
use crate::access::{
    Account, Actions, ApiToken, CONFIGURED_SIGNING_SECRETS_MAX, DirectoryEdit, ExternalLogin, ExternalUser,
    Logout, MAPPED_ROLES_MAX, NAME_BYTES_MAX, PasswordHash, SECRET_LENGTH_MAX, SigningSecretsChange,
    TokenHash,
};
use crate::kinds::StoredKind;

/// Returns the kind of object that an edit deletes or revokes. Locking a user counts as deleting the user.
pub(super) fn deleted_object_kind(edit: &DirectoryEdit) -> Option<StoredKind> {
    match edit {
        DirectoryEdit::DeleteUser(_)
        | DirectoryEdit::LockUser { locked: true, .. }
        | DirectoryEdit::LoginDisabled(_)
        | DirectoryEdit::AccountStatus { login_ms: None, .. } => Some(StoredKind::User),
        DirectoryEdit::Unbind { .. } | DirectoryEdit::DeleteRole(_) => Some(StoredKind::Role),
        DirectoryEdit::Revoke { .. } => Some(StoredKind::Permission),
        DirectoryEdit::RevokeToken(_) => Some(StoredKind::Token),
        DirectoryEdit::LogOut { .. } => Some(StoredKind::Logout),
        _ => None,
    }
}

pub(super) fn to_wire(edit: &DirectoryEdit) -> wire::AccessEdit {
    let with_password = |user: &str, password: &PasswordHash, keep_tokens| wire::UserPassword {
        user: user.into(),
        password: password.expose().into(),
        keep_tokens,
    };
    let role_user = |role: &str, user: &str| wire::RoleUser {
        role: role.into(),
        user: user.into(),
    };
    let permission = |role: &str, resource: &str, actions: Actions| wire::RolePermission {
        role: role.into(),
        resource: resource.into(),
        actions: actions.as_str().into(),
        is_mapped: false,
    };
    let edit = match edit {
        DirectoryEdit::CreateFirstAdmin { user, password } => {
            Wire::Begin(with_password(user, password, false))
        }
        DirectoryEdit::CreateUser { user, password } => {
            Wire::CreateUser(with_password(user, password, false))
        }
        DirectoryEdit::SetPassword {
            user,
            password,
            keep_tokens,
        } => Wire::SetPassword(with_password(user, password, *keep_tokens)),
        DirectoryEdit::DeleteUser(user) => Wire::DeleteUser(user.to_string()),
        DirectoryEdit::Bind { role, user } => Wire::Bind(role_user(role, user)),
        DirectoryEdit::Unbind { role, user } => Wire::Unbind(role_user(role, user)),
        DirectoryEdit::DeleteRole(role) => Wire::DeleteRole(role.to_string()),
        DirectoryEdit::Grant {
            role,
            resource,
            actions,
            is_mapped,
        } => Wire::Grant(wire::RolePermission {
            is_mapped: *is_mapped,
            ..permission(role, resource, *actions)
        }),
        DirectoryEdit::Revoke {
            role,
            resource,
            actions,
        } => Wire::Revoke(permission(role, resource, *actions)),
        DirectoryEdit::InitSecret(secret) => Wire::KeepSecret(secret.to_string()),
        DirectoryEdit::RequireLogins(required) => Wire::RequireLogins(*required),
        DirectoryEdit::CreateToken { name, token } => Wire::CreateToken(api_token_to_wire(name, token)),
        DirectoryEdit::RevokeToken(name) => Wire::RevokeToken(name.to_string()),
        DirectoryEdit::ChangeSecrets(change) => Wire::ChangeSecrets(signing_secrets_to_wire(change)),
        DirectoryEdit::PruneSecrets(now_s) => Wire::ForgetSecrets(*now_s),
        DirectoryEdit::ExternalLogin(login) => Wire::CompanyLogin(login_to_wire(login)),
        DirectoryEdit::AccountStatus { account, login_ms } => Wire::CompanyAnswer(wire::CompanyAnswer {
            account: Some(account_to_wire(account)),
            login_ms: *login_ms,
            login_disabled: false,
        }),
        DirectoryEdit::LoginDisabled(account) => Wire::CompanyAnswer(wire::CompanyAnswer {
            account: Some(account_to_wire(account)),
            login_ms: None,
            login_disabled: true,
        }),
        DirectoryEdit::Link { user, account } => Wire::Link(wire::CompanyLink {
            user: user.to_string(),
            account: Some(account_to_wire(account)),
        }),
        DirectoryEdit::LockUser { user, locked } => Wire::LockUser(wire::UserLock {
            user: user.to_string(),
            locked: *locked,
        }),
        DirectoryEdit::LogOut { logout, now_s } => Wire::Logout(wire::Logout {
            session: logout.session,
            until_s: logout.until_s,
            now_s: *now_s,
        }),
    };
    wire::AccessEdit { edit: Some(edit) }
}

fn login_to_wire(login: &ExternalLogin) -> wire::CompanyLogin {
    wire::CompanyLogin {
        account: Some(account_to_wire(&login.external.account)),
        user: login.user.to_string(),
        roles: login.external.roles.iter().map(ToString::to_string).collect(),
        lacks_groups: login.external.groups_missing,
        now_ms: login.external.login_ms,
    }
}

fn api_token_to_wire(name: &str, token: &ApiToken) -> wire::ApiToken {
    wire::ApiToken {
        name: name.to_owned(),
        hash: token.hash.0.to_vec().into(),
        role: token.role.to_string(),
        expires_ms: token.expires_ms,
        created_ms: token.created_ms,
        creator: token.creator.to_string(),
    }
}

fn signing_secrets_to_wire(change: &SigningSecretsChange) -> wire::TokenSecrets {
    wire::TokenSecrets {
        cluster: change.cluster.to_string(),
        made: change.generated.to_string(),
        set: change.configured.iter().map(ToString::to_string).collect(),
        until_s: change.until_s,
        salt: change.salt.as_deref().map(Into::into),
    }
}

pub(in crate::state) fn account_to_wire(account: &Account) -> wire::CompanyAccount {
    wire::CompanyAccount {
        source: account.source.to_string(),
        id: account.id.to_string(),
        name: account.name.to_string(),
    }
}

pub(in crate::state) fn account_from_wire(
    account: Option<wire::CompanyAccount>,
) -> Result<Account, CommandError> {
    let account = account.ok_or(CommandError::Malformed("the external account is missing"))?;
    if account.name.len() > NAME_BYTES_MAX {
        return Err(CommandError::Malformed("the account name is too long"));
    }
    Ok(Account {
        source: name_from_wire(account.source)?.into(),
        id: name_from_wire(account.id)?.into(),
        name: account.name.into(),
    })
}

fn external_login_from_wire(login: wire::CompanyLogin) -> Result<ExternalLogin, CommandError> {
    if login.roles.len() > MAPPED_ROLES_MAX {
        return Err(CommandError::Malformed("too many roles in an SSO or LDAP login"));
    }
    let roles = login
        .roles
        .into_iter()
        .map(|role| Ok(name_from_wire(role)?.into()));
    Ok(ExternalLogin {
        user: name_from_wire(login.user)?,
        external: ExternalUser {
            account: account_from_wire(login.account)?,
            roles: roles.collect::<Result<_, CommandError>>()?,
            groups_missing: login.lacks_groups,
            login_ms: login.now_ms,
            is_deactivated: false,
            is_login_disabled: false,
        },
    })
}

pub(super) fn from_wire(edit: wire::AccessEdit) -> Result<DirectoryEdit, CommandError> {
    Ok(match edit.edit.ok_or(CommandError::Kind)? {
        Wire::Begin(begin) => DirectoryEdit::CreateFirstAdmin {
            user: name_from_wire(begin.user)?,
            password: PasswordHash::from_stored_hash(&begin.password),
        },
        Wire::CreateUser(create) => DirectoryEdit::CreateUser {
            user: name_from_wire(create.user)?,
            password: PasswordHash::from_stored_hash(&create.password),
        },
        Wire::SetPassword(set) => DirectoryEdit::SetPassword {
            user: name_from_wire(set.user)?,
            password: PasswordHash::from_stored_hash(&set.password),
            keep_tokens: set.keep_tokens,
        },
        Wire::DeleteUser(user) => DirectoryEdit::DeleteUser(name_from_wire(user)?),
        Wire::Bind(both) => DirectoryEdit::Bind {
            role: name_from_wire(both.role)?,
            user: name_from_wire(both.user)?,
        },
        Wire::Unbind(both) => DirectoryEdit::Unbind {
            role: name_from_wire(both.role)?,
            user: name_from_wire(both.user)?,
        },
        Wire::DeleteRole(role) => DirectoryEdit::DeleteRole(name_from_wire(role)?),
        Wire::Grant(grant) => DirectoryEdit::Grant {
            actions: actions_from_wire(&grant.actions)?,
            role: name_from_wire(grant.role)?,
            resource: name_from_wire(grant.resource)?,
            is_mapped: grant.is_mapped,
        },
        Wire::Revoke(revoke) => DirectoryEdit::Revoke {
            actions: actions_from_wire(&revoke.actions)?,
            role: name_from_wire(revoke.role)?,
            resource: name_from_wire(revoke.resource)?,
        },
        Wire::KeepSecret(secret) => DirectoryEdit::InitSecret(name_from_wire(secret)?),
        Wire::RequireLogins(required) => DirectoryEdit::RequireLogins(required),
        Wire::CreateToken(token) => create_token_edit_from_wire(token)?,
        Wire::RevokeToken(token) => DirectoryEdit::RevokeToken(name_from_wire(token)?),
        Wire::ChangeSecrets(change) if change.set.len() > CONFIGURED_SIGNING_SECRETS_MAX => {
            return Err(CommandError::Malformed("too many token secrets"));
        }
        Wire::ChangeSecrets(change) => DirectoryEdit::ChangeSecrets(SigningSecretsChange {
            cluster: name_from_wire(change.cluster)?,
            generated: secret_from_wire(change.made)?,
            salt: change.salt.map(salt_from_wire).transpose()?,
            configured: change
                .set
                .into_iter()
                .map(secret_from_wire)
                .collect::<Result<_, _>>()?,
            until_s: change.until_s,
        }),
        Wire::ForgetSecrets(now_s) => DirectoryEdit::PruneSecrets(now_s),
        Wire::CompanyLogin(login) => DirectoryEdit::ExternalLogin(external_login_from_wire(login)?),
        Wire::CompanyAnswer(response) if response.login_disabled => {
            DirectoryEdit::LoginDisabled(account_from_wire(response.account)?)
        }
        Wire::CompanyAnswer(response) => DirectoryEdit::AccountStatus {
            account: account_from_wire(response.account)?,
            login_ms: response.login_ms,
        },
        Wire::Link(link) => DirectoryEdit::Link {
            user: name_from_wire(link.user)?,
            account: account_from_wire(link.account)?,
        },
        Wire::LockUser(lock) => DirectoryEdit::LockUser {
            user: name_from_wire(lock.user)?,
            locked: lock.locked,
        },
        Wire::Logout(logout) => DirectoryEdit::LogOut {
            logout: Logout {
                session: logout.session,
                until_s: logout.until_s,
            },
            now_s: logout.now_s,
        },
    })
}

fn create_token_edit_from_wire(token: wire::ApiToken) -> Result<DirectoryEdit, CommandError> {
    Ok(DirectoryEdit::CreateToken {
        name: name_from_wire(token.name)?,
        token: ApiToken {
            hash: TokenHash::from_stored_bytes(&token.hash)
                .ok_or(CommandError::Malformed("invalid token hash length"))?,
            role: name_from_wire(token.role)?.into(),
            expires_ms: token.expires_ms,
            created_ms: token.created_ms,
            creator: token.creator.into(),
        },
    })
}

fn secret_from_wire(text: String) -> Result<Box<str>, CommandError> {
    if text.is_empty() || text.len() > SECRET_LENGTH_MAX {
        return Err(CommandError::Malformed("invalid token secret"));
    }
    Ok(text.into())
}

fn salt_from_wire(text: String) -> Result<Box<str>, CommandError> {
    if text.is_empty() {
        return Ok(Box::default());
    }
    secret_from_wire(text)
}

/// Names are parts of table keys, where a zero byte is the separator, so they must not contain one.
fn name_from_wire(text: String) -> Result<Box<str>, CommandError> {
    if text.is_empty() || text.len() > NAME_BYTES_MAX || text.contains('\0') {
        return Err(CommandError::Malformed("invalid user, role or resource name"));
    }
    Ok(text.into())
}

fn actions_from_wire(text: &str) -> Result<Actions, CommandError> {
    Actions::parse(text).ok_or(CommandError::Malformed("the action must be r, w or rw"))
}

#[cfg(test)]
mod tests {
    use raft::{Boot, Incarnation, NodeId};

    use super::*;
    use crate::model::OperationId;
    use crate::state::command::{Author, Command, Envelope};

    fn all_edits() -> Vec<DirectoryEdit> {
        let user = "ann";
        let role = "readers";
        let password = PasswordHash::from_stored_hash("$2a$10$x");
        vec![
            DirectoryEdit::CreateFirstAdmin {
                user: user.into(),
                password: password.clone(),
            },
            DirectoryEdit::CreateUser {
                user: user.into(),
                password: password.clone(),
            },
            DirectoryEdit::SetPassword {
                user: user.into(),
                password,
                keep_tokens: true,
            },
            DirectoryEdit::DeleteUser(user.into()),
            DirectoryEdit::Bind {
                role: role.into(),
                user: user.into(),
            },
            DirectoryEdit::Unbind {
                role: role.into(),
                user: user.into(),
            },
            DirectoryEdit::DeleteRole(role.into()),
            DirectoryEdit::Grant {
                role: role.into(),
                resource: "dev:*:*".into(),
                actions: Actions::Both,
                is_mapped: false,
            },
            DirectoryEdit::Revoke {
                role: role.into(),
                resource: "dev:*:*".into(),
                actions: Actions::Read,
            },
            DirectoryEdit::InitSecret("c2VjcmV0".into()),
            DirectoryEdit::RequireLogins(true),
            DirectoryEdit::CreateToken {
                name: "prometheus".into(),
                token: ApiToken {
                    hash: TokenHash([7; 32]),
                    role: role.into(),
                    expires_ms: 9,
                    created_ms: 8,
                    creator: user.into(),
                },
            },
            DirectoryEdit::RevokeToken("prometheus".into()),
            DirectoryEdit::ChangeSecrets(SigningSecretsChange {
                cluster: "1f".into(),
                generated: "bWFkZQ==".into(),
                salt: Some("c2FsdA==".into()),
                configured: vec!["c2V0".into()],
                until_s: 10,
            }),
            DirectoryEdit::PruneSecrets(11),
            DirectoryEdit::ExternalLogin(ExternalLogin {
                user: user.into(),
                external: ExternalUser {
                    account: account(),
                    roles: [role.into()].into(),
                    groups_missing: true,
                    login_ms: 12,
                    is_deactivated: false,
                    is_login_disabled: false,
                },
            }),
            DirectoryEdit::Link {
                user: user.into(),
                account: account(),
            },
            DirectoryEdit::LockUser {
                user: user.into(),
                locked: true,
            },
            DirectoryEdit::Grant {
                role: role.into(),
                resource: "dev:*:*".into(),
                actions: Actions::Both,
                is_mapped: true,
            },
        ]
    }

    fn account() -> Account {
        Account {
            source: "https://login.example.com".into(),
            id: "7".into(),
            name: "Ann".into(),
        }
    }

    #[test]
    fn edits_round_trip_with_author_and_level() {
        let operation = OperationId {
            node: NodeId(1),
            incarnation: Incarnation(2),
            boot: Boot(3),
            counter: 4,
        };
        let author = Author {
            now_ms: 5,
            user: "nacos".into(),
            address: "10.0.0.7".into(),
            ..Author::default()
        };
        for edit in all_edits() {
            let command = Command::Access(Box::new(edit));
            let bytes = command.encode_with_author(Some(&author), operation, 1);
            let envelope = Envelope::decode(&bytes).expect("an envelope");
            assert_eq!(
                (envelope.author.as_ref(), envelope.command),
                (Some(&author), Ok(command))
            );
        }
    }

    #[test]
    fn names_invalid_in_keys_are_malformed() {
        for name in [String::new(), "a\0b".to_owned(), "a".repeat(NAME_BYTES_MAX + 1)] {
            let edit = wire::AccessEdit {
                edit: Some(Wire::DeleteUser(name)),
            };
            assert!(matches!(from_wire(edit), Err(CommandError::Malformed(_))));
        }
        assert_eq!(
            from_wire(wire::AccessEdit { edit: None }),
            Err(CommandError::Kind)
        );
    }
}
