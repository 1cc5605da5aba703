//! Changes of users, roles and permissions, and their encoding in the log.

use proto::command as wire;
use proto::command::access_edit::Edit as Wire;

use super::CommandError;
use crate::access::{
    Account, Actions, ApiToken, CONFIGURED_SECRETS_MAX, Edit, ExternalLogin, ExternalUser, MAPPED_ROLES_MAX,
    NAME_BYTES_MAX, PasswordHash, SECRET_TEXT_MAX, SecretsChange, TokenHash,
};
use crate::kinds::StoredKind;

/// Returns whether the change requires feature level 3.
pub(super) fn requires_level_3(edit: &Edit) -> bool {
    matches!(
        edit,
        Edit::ChangeSecrets(_)
            | Edit::ForgetSecrets(_)
            | Edit::CompanyLogin(_)
            | Edit::Link { .. }
            | Edit::LockUser { .. }
            | Edit::Grant { is_mapped: true, .. }
    )
}

/// Returns the kind of object that an edit deletes or revokes. Locking a user counts as deleting the user.
pub(super) fn removed_kind(edit: &Edit) -> Option<StoredKind> {
    match edit {
        Edit::DeleteUser(_)
        | Edit::LockUser { locked: true, .. }
        | Edit::CompanyAnswer { login_ms: None, .. } => Some(StoredKind::User),
        Edit::Unbind { .. } | Edit::DeleteRole(_) => Some(StoredKind::Role),
        Edit::Revoke { .. } => Some(StoredKind::Permission),
        Edit::RevokeToken(_) => Some(StoredKind::Token),
        _ => None,
    }
}

pub(super) fn to_wire(edit: &Edit) -> wire::AccessEdit {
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
        Edit::Begin { user, password } => Wire::Begin(with_password(user, password, false)),
        Edit::CreateUser { user, password } => Wire::CreateUser(with_password(user, password, false)),
        Edit::SetPassword {
            user,
            password,
            keep_tokens,
        } => Wire::SetPassword(with_password(user, password, *keep_tokens)),
        Edit::DeleteUser(user) => Wire::DeleteUser(user.to_string()),
        Edit::Bind { role, user } => Wire::Bind(role_user(role, user)),
        Edit::Unbind { role, user } => Wire::Unbind(role_user(role, user)),
        Edit::DeleteRole(role) => Wire::DeleteRole(role.to_string()),
        Edit::Grant {
            role,
            resource,
            actions,
            is_mapped,
        } => Wire::Grant(wire::RolePermission {
            is_mapped: *is_mapped,
            ..permission(role, resource, *actions)
        }),
        Edit::Revoke {
            role,
            resource,
            actions,
        } => Wire::Revoke(permission(role, resource, *actions)),
        Edit::KeepSecret(secret) => Wire::KeepSecret(secret.to_string()),
        Edit::RequireLogins(required) => Wire::RequireLogins(*required),
        Edit::CreateToken { name, token } => Wire::CreateToken(api_token_to_wire(name, token)),
        Edit::RevokeToken(name) => Wire::RevokeToken(name.to_string()),
        Edit::ChangeSecrets(change) => Wire::ChangeSecrets(secrets_to_wire(change)),
        Edit::ForgetSecrets(now_s) => Wire::ForgetSecrets(*now_s),
        Edit::CompanyLogin(login) => Wire::CompanyLogin(login_to_wire(login)),
        Edit::CompanyAnswer { account, login_ms } => Wire::CompanyAnswer(wire::CompanyAnswer {
            account: Some(account_to_wire(account)),
            login_ms: *login_ms,
        }),
        Edit::Link { user, account } => Wire::Link(wire::CompanyLink {
            user: user.to_string(),
            account: Some(account_to_wire(account)),
        }),
        Edit::LockUser { user, locked } => Wire::LockUser(wire::UserLock {
            user: user.to_string(),
            locked: *locked,
        }),
    };
    wire::AccessEdit { edit: Some(edit) }
}

fn login_to_wire(login: &ExternalLogin) -> wire::CompanyLogin {
    wire::CompanyLogin {
        account: Some(account_to_wire(&login.company.account)),
        user: login.user.to_string(),
        roles: login.company.roles.iter().map(ToString::to_string).collect(),
        lacks_groups: login.company.lacks_groups,
        now_ms: login.company.login_ms,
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

fn secrets_to_wire(change: &SecretsChange) -> wire::TokenSecrets {
    wire::TokenSecrets {
        cluster: change.cluster.to_string(),
        made: change.made.to_string(),
        set: change.set.iter().map(ToString::to_string).collect(),
        until_s: change.until_s,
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
        source: name(account.source)?.into(),
        id: name(account.id)?.into(),
        name: account.name.into(),
    })
}

fn external_login_from_wire(login: wire::CompanyLogin) -> Result<ExternalLogin, CommandError> {
    if login.roles.len() > MAPPED_ROLES_MAX {
        return Err(CommandError::Malformed("too many roles in a login"));
    }
    let roles = login.roles.into_iter().map(|role| Ok(name(role)?.into()));
    Ok(ExternalLogin {
        user: name(login.user)?,
        company: ExternalUser {
            account: account_from_wire(login.account)?,
            roles: roles.collect::<Result<_, CommandError>>()?,
            lacks_groups: login.lacks_groups,
            login_ms: login.now_ms,
            has_left: false,
        },
    })
}

pub(super) fn from_wire(edit: wire::AccessEdit) -> Result<Edit, CommandError> {
    Ok(match edit.edit.ok_or(CommandError::Kind)? {
        Wire::Begin(begin) => Edit::Begin {
            user: name(begin.user)?,
            password: PasswordHash::stored(&begin.password),
        },
        Wire::CreateUser(create) => Edit::CreateUser {
            user: name(create.user)?,
            password: PasswordHash::stored(&create.password),
        },
        Wire::SetPassword(set) => Edit::SetPassword {
            user: name(set.user)?,
            password: PasswordHash::stored(&set.password),
            keep_tokens: set.keep_tokens,
        },
        Wire::DeleteUser(user) => Edit::DeleteUser(name(user)?),
        Wire::Bind(both) => Edit::Bind {
            role: name(both.role)?,
            user: name(both.user)?,
        },
        Wire::Unbind(both) => Edit::Unbind {
            role: name(both.role)?,
            user: name(both.user)?,
        },
        Wire::DeleteRole(role) => Edit::DeleteRole(name(role)?),
        Wire::Grant(grant) => Edit::Grant {
            actions: actions(&grant.actions)?,
            role: name(grant.role)?,
            resource: name(grant.resource)?,
            is_mapped: grant.is_mapped,
        },
        Wire::Revoke(revoke) => Edit::Revoke {
            actions: actions(&revoke.actions)?,
            role: name(revoke.role)?,
            resource: name(revoke.resource)?,
        },
        Wire::KeepSecret(secret) => Edit::KeepSecret(name(secret)?),
        Wire::RequireLogins(required) => Edit::RequireLogins(required),
        Wire::CreateToken(token) => create_token(token)?,
        Wire::RevokeToken(token) => Edit::RevokeToken(name(token)?),
        Wire::ChangeSecrets(change) if change.set.len() > CONFIGURED_SECRETS_MAX => {
            return Err(CommandError::Malformed("too many token secrets"));
        }
        Wire::ChangeSecrets(change) => Edit::ChangeSecrets(SecretsChange {
            cluster: name(change.cluster)?,
            made: secret(change.made)?,
            set: change.set.into_iter().map(secret).collect::<Result<_, _>>()?,
            until_s: change.until_s,
        }),
        Wire::ForgetSecrets(now_s) => Edit::ForgetSecrets(now_s),
        Wire::CompanyLogin(login) => Edit::CompanyLogin(external_login_from_wire(login)?),
        Wire::CompanyAnswer(answer) => Edit::CompanyAnswer {
            account: account_from_wire(answer.account)?,
            login_ms: answer.login_ms,
        },
        Wire::Link(link) => Edit::Link {
            user: name(link.user)?,
            account: account_from_wire(link.account)?,
        },
        Wire::LockUser(lock) => Edit::LockUser {
            user: name(lock.user)?,
            locked: lock.locked,
        },
    })
}

fn create_token(token: wire::ApiToken) -> Result<Edit, CommandError> {
    Ok(Edit::CreateToken {
        name: name(token.name)?,
        token: ApiToken {
            hash: TokenHash::stored(&token.hash)
                .ok_or(CommandError::Malformed("invalid token hash length"))?,
            role: name(token.role)?.into(),
            expires_ms: token.expires_ms,
            created_ms: token.created_ms,
            creator: token.creator.into(),
        },
    })
}

fn secret(text: String) -> Result<Box<str>, CommandError> {
    if text.is_empty() || text.len() > SECRET_TEXT_MAX {
        return Err(CommandError::Malformed("invalid token secret"));
    }
    Ok(text.into())
}

/// Names are parts of table keys, where a zero byte is the separator, so they must not contain one.
fn name(text: String) -> Result<Box<str>, CommandError> {
    if text.is_empty() || text.len() > NAME_BYTES_MAX || text.contains('\0') {
        return Err(CommandError::Malformed("invalid user, role or resource name"));
    }
    Ok(text.into())
}

fn actions(text: &str) -> Result<Actions, CommandError> {
    Actions::parse(text).ok_or(CommandError::Malformed("the action must be r, w or rw"))
}

#[cfg(test)]
mod tests {
    use raft::{Boot, Incarnation, NodeId};

    use super::*;
    use crate::model::OperationId;
    use crate::state::command::{Author, Command, Envelope};

    fn all() -> Vec<Edit> {
        let (user, role, password) = ("ann", "readers", PasswordHash::stored("$2a$10$x"));
        vec![
            Edit::Begin {
                user: user.into(),
                password: password.clone(),
            },
            Edit::CreateUser {
                user: user.into(),
                password: password.clone(),
            },
            Edit::SetPassword {
                user: user.into(),
                password,
                keep_tokens: true,
            },
            Edit::DeleteUser(user.into()),
            Edit::Bind {
                role: role.into(),
                user: user.into(),
            },
            Edit::Unbind {
                role: role.into(),
                user: user.into(),
            },
            Edit::DeleteRole(role.into()),
            Edit::Grant {
                role: role.into(),
                resource: "dev:*:*".into(),
                actions: Actions::Both,
                is_mapped: false,
            },
            Edit::Revoke {
                role: role.into(),
                resource: "dev:*:*".into(),
                actions: Actions::Read,
            },
            Edit::KeepSecret("c2VjcmV0".into()),
            Edit::RequireLogins(true),
            Edit::CreateToken {
                name: "prometheus".into(),
                token: ApiToken {
                    hash: TokenHash([7; 32]),
                    role: role.into(),
                    expires_ms: 9,
                    created_ms: 8,
                    creator: user.into(),
                },
            },
            Edit::RevokeToken("prometheus".into()),
            Edit::ChangeSecrets(SecretsChange {
                cluster: "1f".into(),
                made: "bWFkZQ==".into(),
                set: vec!["c2V0".into()],
                until_s: 10,
            }),
            Edit::ForgetSecrets(11),
            Edit::CompanyLogin(ExternalLogin {
                user: user.into(),
                company: ExternalUser {
                    account: account(),
                    roles: [role.into()].into(),
                    lacks_groups: true,
                    login_ms: 12,
                    has_left: false,
                },
            }),
            Edit::Link {
                user: user.into(),
                account: account(),
            },
            Edit::LockUser {
                user: user.into(),
                locked: true,
            },
            Edit::Grant {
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
        for edit in all() {
            let is_new = requires_level_3(&edit);
            let command = Command::Access(Box::new(edit));
            let bytes = command.encode_with_author(Some(&author), operation, 1);
            let envelope = Envelope::decode(&bytes).expect("an envelope");
            assert_eq!(envelope.level, if is_new { 3 } else { 2 });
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
