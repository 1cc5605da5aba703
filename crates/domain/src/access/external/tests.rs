//! Tests of users with external accounts.

use super::*;
use crate::access::{ADMINISTRATOR_ROLE, Actions, DirectoryEdit};

fn apply_edit(directory: &mut Directory, index: u64, edit: &DirectoryEdit) -> Result<usize, DirectoryError> {
    let changes = directory.compute_changes(edit, index)?;
    let count = changes.len();
    changes
        .into_iter()
        .for_each(|change| directory.apply_change(change));
    Ok(count)
}

fn first_administrator_edit() -> DirectoryEdit {
    DirectoryEdit::CreateFirstAdmin {
        user: "nacos".into(),
        password: PasswordHash::from_stored_hash("x"),
    }
}

fn directory_with_administrator() -> Directory {
    let mut directory = Directory::default();
    apply_edit(&mut directory, 1, &first_administrator_edit()).unwrap();
    directory
}

fn account(id: &str) -> Account {
    Account {
        source: LDAP_LOGIN_SOURCE.into(),
        id: id.into(),
        name: "Ann".into(),
    }
}

fn external_login_edit(user: &str, id: &str, roles: &[&str]) -> DirectoryEdit {
    DirectoryEdit::ExternalLogin(ExternalLogin {
        user: user.into(),
        external: ExternalUser {
            account: account(id),
            roles: roles.iter().map(|role| Arc::from(*role)).collect(),
            groups_missing: false,
            login_ms: 5,
            is_deactivated: false,
            is_login_disabled: false,
        },
    })
}

fn role_names<'d>(directory: &'d Directory, user: &'d str) -> Vec<&'d str> {
    directory.user_roles(user).collect()
}

#[test]
fn login_keeps_user_and_replaces_mapped_roles() {
    let mut directory = directory_with_administrator();
    assert_eq!(
        apply_edit(&mut directory, 2, &external_login_edit("ann", "1", &["shop"])),
        Ok(1)
    );
    assert_eq!(
        directory
            .user_for_external_account(LDAP_LOGIN_SOURCE, "1")
            .map(AsRef::as_ref),
        Some("ann")
    );
    assert_eq!(
        directory.login_source("ann").map(AsRef::as_ref),
        Some(LDAP_LOGIN_SOURCE)
    );
    assert_eq!(directory.login_source("nacos"), None);
    // A repeated login writes nothing, even if the account was renamed at the source.
    assert_eq!(
        apply_edit(&mut directory, 3, &external_login_edit("anna", "1", &["shop"])),
        Ok(0)
    );
    assert_eq!(
        apply_edit(
            &mut directory,
            4,
            &external_login_edit("anna", "1", &[ADMINISTRATOR_ROLE])
        ),
        Ok(1)
    );
    assert_eq!(role_names(&directory, "ann"), [ADMINISTRATOR_ROLE]);
    assert!(directory.is_administrator("ann") && !directory.has_binding("ann", ADMINISTRATOR_ROLE));
    assert_eq!(
        apply_edit(&mut directory, 5, &external_login_edit("anna", "1", &[])),
        Ok(1)
    );
    assert!(role_names(&directory, "ann").is_empty());
    assert_eq!(
        apply_edit(&mut directory, 6, &DirectoryEdit::DeleteUser("ann".into())),
        Ok(1)
    );
    assert_eq!(directory.user_for_external_account(LDAP_LOGIN_SOURCE, "1"), None);
    assert!(directory.accounts.is_empty());
}

#[test]
fn bound_and_mapped_roles_merge_without_duplicates() {
    let mut directory = directory_with_administrator();
    apply_edit(
        &mut directory,
        2,
        &external_login_edit("ann", "1", &["dev", "shop"]),
    )
    .unwrap();
    let bind = |role: &str| DirectoryEdit::Bind {
        role: role.into(),
        user: "ann".into(),
    };
    apply_edit(&mut directory, 3, &bind("shop")).unwrap();
    apply_edit(&mut directory, 4, &bind("own")).unwrap();
    assert_eq!(role_names(&directory, "ann"), ["own", "shop", "dev"]);
    apply_edit(&mut directory, 5, &external_login_edit("ann", "1", &[])).unwrap();
    assert_eq!(role_names(&directory, "ann"), ["own", "shop"]);
}

#[test]
fn account_cannot_take_existing_user_name() {
    let mut directory = directory_with_administrator();
    let taken = Err(DirectoryError::NameTaken);
    assert_eq!(
        apply_edit(&mut directory, 2, &external_login_edit("nacos", "1", &[])),
        taken
    );
    let create = DirectoryEdit::CreateUser {
        user: "Ann".into(),
        password: PasswordHash::from_stored_hash("x"),
    };
    apply_edit(&mut directory, 3, &create).unwrap();
    assert_eq!(
        apply_edit(&mut directory, 4, &external_login_edit("ann", "1", &[])),
        taken
    );
    apply_edit(&mut directory, 5, &external_login_edit("bob", "2", &[])).unwrap();
    assert_eq!(
        apply_edit(&mut directory, 6, &external_login_edit("bob", "3", &[])),
        taken
    );
}

#[test]
fn first_and_last_administrator_need_local_password() {
    let mut directory = Directory::default();
    let early = apply_edit(
        &mut directory,
        1,
        &external_login_edit("ann", "1", &[ADMINISTRATOR_ROLE]),
    );
    assert_eq!(early, Err(DirectoryError::NotInitialized));
    apply_edit(&mut directory, 2, &first_administrator_edit()).unwrap();
    apply_edit(
        &mut directory,
        3,
        &external_login_edit("ann", "1", &[ADMINISTRATOR_ROLE]),
    )
    .unwrap();
    let last = Err(DirectoryError::LastAdministrator);
    let link = DirectoryEdit::Link {
        user: "nacos".into(),
        account: account("2"),
    };
    let lock = DirectoryEdit::LockUser {
        user: "nacos".into(),
        locked: true,
    };
    for rejected in [&link, &lock, &DirectoryEdit::DeleteUser("nacos".into())] {
        assert_eq!(apply_edit(&mut directory, 4, rejected), last, "{rejected:?}");
    }
    let create = DirectoryEdit::CreateUser {
        user: "eve".into(),
        password: PasswordHash::from_stored_hash("x"),
    };
    apply_edit(&mut directory, 5, &create).unwrap();
    let bind = DirectoryEdit::Bind {
        role: ADMINISTRATOR_ROLE.into(),
        user: "eve".into(),
    };
    apply_edit(&mut directory, 6, &bind).unwrap();
    assert_eq!(apply_edit(&mut directory, 7, &lock), Ok(1));
    assert_eq!(
        apply_edit(&mut directory, 8, &DirectoryEdit::DeleteUser("eve".into())),
        last
    );
}

#[test]
fn password_and_external_account_are_exclusive() {
    let mut directory = directory_with_administrator();
    let create = DirectoryEdit::CreateUser {
        user: "ann".into(),
        password: PasswordHash::from_stored_hash("x"),
    };
    apply_edit(&mut directory, 2, &create).unwrap();
    let link = DirectoryEdit::Link {
        user: "ann".into(),
        account: account("1"),
    };
    assert_eq!(apply_edit(&mut directory, 3, &link), Ok(1));
    let user = directory.user("ann").unwrap();
    assert_eq!(
        (&user.password, user.tokens_since, user.created),
        (&PasswordHash::placeholder(), 3, 2)
    );
    assert_eq!(apply_edit(&mut directory, 4, &link), Err(DirectoryError::Exists));
    apply_edit(&mut directory, 5, &external_login_edit("other", "1", &["shop"])).unwrap();
    assert_eq!(role_names(&directory, "ann"), ["shop"]);

    let password = DirectoryEdit::SetPassword {
        user: "ann".into(),
        password: PasswordHash::from_stored_hash("y"),
        keep_tokens: true,
    };
    apply_edit(&mut directory, 6, &password).unwrap();
    let user = directory.user("ann").unwrap();
    assert!(user.external.is_none() && role_names(&directory, "ann").is_empty());
    assert_eq!(user.tokens_since, 6, "the tokens had the roles of the account");
    assert_eq!(
        apply_edit(&mut directory, 7, &external_login_edit("ann", "1", &[])),
        Err(DirectoryError::NameTaken)
    );
}

#[test]
fn locked_user_loses_tokens_and_cannot_log_in() {
    let mut directory = directory_with_administrator();
    apply_edit(&mut directory, 2, &external_login_edit("ann", "1", &[])).unwrap();
    let lock = |locked| DirectoryEdit::LockUser {
        user: "ann".into(),
        locked,
    };
    assert_eq!(apply_edit(&mut directory, 3, &lock(true)), Ok(1));
    assert_eq!(apply_edit(&mut directory, 4, &lock(true)), Ok(0));
    let again = apply_edit(&mut directory, 5, &external_login_edit("ann", "1", &["shop"]));
    assert_eq!(again, Err(DirectoryError::Locked));
    apply_edit(&mut directory, 6, &lock(false)).unwrap();
    let user = directory.user("ann").unwrap();
    assert_eq!(
        (user.locked, user.tokens_since),
        (false, 3),
        "older tokens stay invalid"
    );
}

#[test]
fn mapped_role_accepts_permissions_without_members() {
    let mut directory = directory_with_administrator();
    let grant = |is_mapped| DirectoryEdit::Grant {
        role: "shop".into(),
        resource: "public:*:*".into(),
        actions: Actions::Read,
        is_mapped,
    };
    assert_eq!(
        apply_edit(&mut directory, 2, &grant(false)),
        Err(DirectoryError::NoRole)
    );
    assert_eq!(apply_edit(&mut directory, 2, &grant(true)), Ok(1));
}
