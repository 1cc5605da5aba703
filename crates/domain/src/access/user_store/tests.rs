//! Tests of the rules for changing users, roles and permissions, and of reloading them from stored rows.

use super::*;
use crate::access::resource::Kind;

fn test_password_hash(text: &str) -> PasswordHash {
    PasswordHash::from_stored_hash(text)
}

/// Validates and applies an edit. Returns the number of changes.
fn apply_edit(directory: &mut Directory, index: u64, edit: DirectoryEdit) -> Result<usize, DirectoryError> {
    let changes = directory.compute_changes(&edit, index)?;
    let count = changes.len();
    changes
        .into_iter()
        .for_each(|change| directory.apply_change(change));
    Ok(count)
}

fn directory_with_administrator() -> Directory {
    let mut directory = Directory::default();
    let begin = DirectoryEdit::CreateFirstAdmin {
        user: "nacos".into(),
        password: test_password_hash("x"),
    };
    assert_eq!(apply_edit(&mut directory, 1, begin), Ok(3));
    directory
}

fn create_user_edit(user: &str) -> DirectoryEdit {
    DirectoryEdit::CreateUser {
        user: user.into(),
        password: test_password_hash("x"),
    }
}

fn bind_role_edit(role: &str, user: &str) -> DirectoryEdit {
    DirectoryEdit::Bind {
        role: role.into(),
        user: user.into(),
    }
}

fn grant_permission_edit(role: &str, resource: &str, actions: Actions) -> DirectoryEdit {
    DirectoryEdit::Grant {
        role: role.into(),
        resource: resource.into(),
        actions,
        is_mapped: false,
    }
}

#[test]
fn first_administrator_is_created_only_once() {
    let mut directory = directory_with_administrator();
    assert!(directory.has_administrator() && directory.is_administrator("nacos"));
    let again = DirectoryEdit::CreateFirstAdmin {
        user: "other".into(),
        password: test_password_hash("x"),
    };
    assert_eq!(
        apply_edit(&mut directory, 2, again),
        Err(DirectoryError::AlreadyInitialized)
    );
}

#[test]
fn last_administrator_cannot_be_removed() {
    let mut directory = directory_with_administrator();
    let last = Err(DirectoryError::LastAdministrator);
    assert_eq!(
        apply_edit(&mut directory, 2, DirectoryEdit::DeleteUser("nacos".into())),
        last
    );
    assert_eq!(
        apply_edit(
            &mut directory,
            2,
            DirectoryEdit::DeleteRole(ADMINISTRATOR_ROLE.into())
        ),
        last
    );
    let unbind = DirectoryEdit::Unbind {
        role: ADMINISTRATOR_ROLE.into(),
        user: "nacos".into(),
    };
    assert_eq!(apply_edit(&mut directory, 2, unbind.clone()), last);
    apply_edit(&mut directory, 3, create_user_edit("ann")).unwrap();
    apply_edit(&mut directory, 4, bind_role_edit(ADMINISTRATOR_ROLE, "ann")).unwrap();
    assert_eq!(apply_edit(&mut directory, 5, unbind), Ok(1));
    assert_eq!(
        apply_edit(&mut directory, 6, DirectoryEdit::DeleteUser("ann".into())),
        last
    );
    assert_eq!(
        apply_edit(&mut directory, 7, DirectoryEdit::DeleteUser("nacos".into())),
        Ok(1)
    );
}

#[test]
fn permission_applies_only_while_role_is_bound() {
    let mut directory = directory_with_administrator();
    let config = Resource {
        namespace: "dev",
        group: Some("g"),
        kind: Kind::Config,
        name: Some("a"),
    };
    let may = |directory: &Directory, action| {
        directory.permits_action(directory.user_roles("bob"), &config, action)
    };
    assert_eq!(
        apply_edit(
            &mut directory,
            2,
            grant_permission_edit("readers", "dev:*:*", Actions::Read)
        ),
        Err(DirectoryError::NoRole)
    );
    assert_eq!(
        apply_edit(&mut directory, 2, bind_role_edit("readers", "bob")),
        Err(DirectoryError::NoUser)
    );
    apply_edit(&mut directory, 2, create_user_edit("bob")).unwrap();
    apply_edit(&mut directory, 3, bind_role_edit("readers", "bob")).unwrap();
    assert_eq!(
        apply_edit(&mut directory, 3, bind_role_edit("readers", "bob")),
        Err(DirectoryError::Exists)
    );
    assert!(!may(&directory, Action::Read));
    apply_edit(
        &mut directory,
        4,
        grant_permission_edit("readers", "dev:*:*", Actions::Read),
    )
    .unwrap();
    assert!(may(&directory, Action::Read) && !may(&directory, Action::Write));
    apply_edit(
        &mut directory,
        5,
        grant_permission_edit("readers", "dev:g:config/a", Actions::Both),
    )
    .unwrap();
    assert!(may(&directory, Action::Write));
    // A role that is deleted and created again has none of its former permissions.
    assert_eq!(
        apply_edit(&mut directory, 6, DirectoryEdit::DeleteRole("readers".into())),
        Ok(3)
    );
    apply_edit(&mut directory, 7, bind_role_edit("readers", "bob")).unwrap();
    assert!(!may(&directory, Action::Read));
    apply_edit(
        &mut directory,
        8,
        grant_permission_edit("readers", ":*:*", Actions::Read),
    )
    .unwrap();
    let public = Resource {
        namespace: "",
        ..config
    };
    assert!(
        directory.permits_action(directory.user_roles("bob"), &public, Action::Read)
            && !may(&directory, Action::Read)
    );
    apply_edit(&mut directory, 9, DirectoryEdit::DeleteUser("bob".into())).unwrap();
    assert!(!directory.permits_action(directory.user_roles("bob"), &public, Action::Read));
}

#[test]
fn password_change_revokes_tokens_unless_keep_tokens_is_set() {
    let mut directory = directory_with_administrator();
    apply_edit(&mut directory, 5, create_user_edit("bob")).unwrap();
    let set = |keep_tokens| DirectoryEdit::SetPassword {
        user: "bob".into(),
        password: test_password_hash("y"),
        keep_tokens,
    };
    apply_edit(&mut directory, 7, set(true)).unwrap();
    assert_eq!(
        directory
            .user("bob")
            .map(|user| (user.created, user.tokens_since)),
        Some((5, 5))
    );
    apply_edit(&mut directory, 8, set(false)).unwrap();
    assert_eq!(
        directory
            .user("bob")
            .map(|user| (user.created, user.tokens_since)),
        Some((5, 8))
    );
}

/// Property: applying all computed changes in order to an empty directory gives the same directory, so the directory
/// can be loaded from the stored rows.
#[test]
fn replaying_changes_rebuilds_user_directory() {
    for seed in 1..200_u64 {
        let mut random = seed;
        let mut next = |below: u64| {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            (random >> 33) % below
        };
        let mut directory = Directory::default();
        let mut again = Directory::default();
        for index in 1..120 {
            let user = format!("u{}", next(4));
            let role = ["a", "b", ADMINISTRATOR_ROLE][next(3) as usize];
            let wanted = match next(8) {
                0 => DirectoryEdit::CreateFirstAdmin {
                    user: user.into(),
                    password: test_password_hash("x"),
                },
                1 => create_user_edit(&user),
                2 => DirectoryEdit::SetPassword {
                    user: user.into(),
                    password: test_password_hash("z"),
                    keep_tokens: next(2) == 0,
                },
                3 => DirectoryEdit::DeleteUser(user.into()),
                4 => bind_role_edit(role, &user),
                5 => DirectoryEdit::Unbind {
                    role: role.into(),
                    user: user.into(),
                },
                6 => DirectoryEdit::DeleteRole(role.into()),
                _ => grant_permission_edit(
                    role,
                    ["*:*:*", ":g:*"][next(2) as usize],
                    [Actions::Read, Actions::Both][next(2) as usize],
                ),
            };
            for change in directory.compute_changes(&wanted, index).unwrap_or_default() {
                directory.apply_change(change.clone());
                again.apply_change(change);
            }
            assert_eq!(directory, again);
            let administrators = directory
                .role_bindings()
                .filter(|(role, _)| *role == ADMINISTRATOR_ROLE)
                .count();
            assert!(
                !directory.has_administrator() || administrators > 0,
                "seed {seed}: nobody is left"
            );
        }
    }
}
