//! Tests of the directory's rules, and of rebuilding it from its changes.

use super::*;
use crate::access::resource::Kind;

fn hash(text: &str) -> PasswordHash {
    PasswordHash::stored(text)
}

/// Validates and applies an edit. Returns the number of changes.
fn edit(directory: &mut Directory, index: u64, edit: Edit) -> Result<usize, DirectoryError> {
    let changes = directory.decide(&edit, index)?;
    let count = changes.len();
    changes.into_iter().for_each(|change| directory.take(change));
    Ok(count)
}

fn with_administrator() -> Directory {
    let mut directory = Directory::default();
    let begin = Edit::Begin {
        user: "nacos".into(),
        password: hash("x"),
    };
    assert_eq!(edit(&mut directory, 1, begin), Ok(3));
    directory
}

fn create(user: &str) -> Edit {
    Edit::CreateUser {
        user: user.into(),
        password: hash("x"),
    }
}

fn bind(role: &str, user: &str) -> Edit {
    Edit::Bind {
        role: role.into(),
        user: user.into(),
    }
}

fn grant(role: &str, resource: &str, actions: Actions) -> Edit {
    Edit::Grant {
        role: role.into(),
        resource: resource.into(),
        actions,
        is_mapped: false,
    }
}

#[test]
fn first_administrator_is_created_only_once() {
    let mut directory = with_administrator();
    assert!(directory.is_initialized() && directory.is_administrator("nacos"));
    let again = Edit::Begin {
        user: "other".into(),
        password: hash("x"),
    };
    assert_eq!(edit(&mut directory, 2, again), Err(DirectoryError::Begun));
}

#[test]
fn last_administrator_cannot_be_removed() {
    let mut directory = with_administrator();
    let last = Err(DirectoryError::LastAdministrator);
    assert_eq!(edit(&mut directory, 2, Edit::DeleteUser("nacos".into())), last);
    assert_eq!(
        edit(&mut directory, 2, Edit::DeleteRole(ADMINISTRATOR.into())),
        last
    );
    let unbind = Edit::Unbind {
        role: ADMINISTRATOR.into(),
        user: "nacos".into(),
    };
    assert_eq!(edit(&mut directory, 2, unbind.clone()), last);
    edit(&mut directory, 3, create("ann")).unwrap();
    edit(&mut directory, 4, bind(ADMINISTRATOR, "ann")).unwrap();
    assert_eq!(edit(&mut directory, 5, unbind), Ok(1));
    assert_eq!(edit(&mut directory, 6, Edit::DeleteUser("ann".into())), last);
    assert_eq!(edit(&mut directory, 7, Edit::DeleteUser("nacos".into())), Ok(1));
}

#[test]
fn permission_applies_only_while_role_is_bound() {
    let mut directory = with_administrator();
    let config = Resource {
        namespace: "dev",
        group: Some("g"),
        kind: Kind::Config,
        name: Some("a"),
    };
    let may = |directory: &Directory, action| directory.permits(directory.roles_of("bob"), &config, action);
    assert_eq!(
        edit(&mut directory, 2, grant("readers", "dev:*:*", Actions::Read)),
        Err(DirectoryError::NoRole)
    );
    assert_eq!(
        edit(&mut directory, 2, bind("readers", "bob")),
        Err(DirectoryError::NoUser)
    );
    edit(&mut directory, 2, create("bob")).unwrap();
    edit(&mut directory, 3, bind("readers", "bob")).unwrap();
    assert_eq!(
        edit(&mut directory, 3, bind("readers", "bob")),
        Err(DirectoryError::Exists)
    );
    assert!(!may(&directory, Action::Read));
    edit(&mut directory, 4, grant("readers", "dev:*:*", Actions::Read)).unwrap();
    assert!(may(&directory, Action::Read) && !may(&directory, Action::Write));
    edit(
        &mut directory,
        5,
        grant("readers", "dev:g:config/a", Actions::Both),
    )
    .unwrap();
    assert!(may(&directory, Action::Write));
    // A role that is deleted and created again has none of its former permissions.
    assert_eq!(edit(&mut directory, 6, Edit::DeleteRole("readers".into())), Ok(3));
    edit(&mut directory, 7, bind("readers", "bob")).unwrap();
    assert!(!may(&directory, Action::Read));
    edit(&mut directory, 8, grant("readers", ":*:*", Actions::Read)).unwrap();
    let public = Resource {
        namespace: "",
        ..config
    };
    assert!(
        directory.permits(directory.roles_of("bob"), &public, Action::Read) && !may(&directory, Action::Read)
    );
    edit(&mut directory, 9, Edit::DeleteUser("bob".into())).unwrap();
    assert!(!directory.permits(directory.roles_of("bob"), &public, Action::Read));
}

#[test]
fn password_change_revokes_tokens_unless_kept() {
    let mut directory = with_administrator();
    edit(&mut directory, 5, create("bob")).unwrap();
    let set = |keep_tokens| Edit::SetPassword {
        user: "bob".into(),
        password: hash("y"),
        keep_tokens,
    };
    edit(&mut directory, 7, set(true)).unwrap();
    assert_eq!(
        directory
            .user("bob")
            .map(|user| (user.created, user.tokens_since)),
        Some((5, 5))
    );
    edit(&mut directory, 8, set(false)).unwrap();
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
fn changes_rebuild_directory() {
    for seed in 1..200_u64 {
        let mut random = seed;
        let mut next = |below: u64| {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            (random >> 33) % below
        };
        let (mut directory, mut again) = (Directory::default(), Directory::default());
        for index in 1..120 {
            let (user, role) = (
                format!("u{}", next(4)),
                ["a", "b", ADMINISTRATOR][next(3) as usize],
            );
            let wanted = match next(8) {
                0 => Edit::Begin {
                    user: user.into(),
                    password: hash("x"),
                },
                1 => create(&user),
                2 => Edit::SetPassword {
                    user: user.into(),
                    password: hash("z"),
                    keep_tokens: next(2) == 0,
                },
                3 => Edit::DeleteUser(user.into()),
                4 => bind(role, &user),
                5 => Edit::Unbind {
                    role: role.into(),
                    user: user.into(),
                },
                6 => Edit::DeleteRole(role.into()),
                _ => grant(
                    role,
                    ["*:*:*", ":g:*"][next(2) as usize],
                    [Actions::Read, Actions::Both][next(2) as usize],
                ),
            };
            for change in directory.decide(&wanted, index).unwrap_or_default() {
                directory.take(change.clone());
                again.take(change);
            }
            assert_eq!(directory, again);
            let administrators = directory
                .bindings()
                .filter(|(role, _)| *role == ADMINISTRATOR)
                .count();
            assert!(
                !directory.is_initialized() || administrators > 0,
                "seed {seed}: nobody is left"
            );
        }
    }
}
