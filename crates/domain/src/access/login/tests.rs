//! The rule for logins, checked against a model with seeded random changes of a user.

use rand::{RngExt as _, SeedableRng as _};

use super::*;
use crate::access::{Directory, DirectoryEdit, PasswordHash};

/// A login, and what has happened to it since.
struct ModelLogin {
    login: Login,
    password: u64,
    is_revoked: bool,
}

fn apply(directory: &mut Directory, edit: &DirectoryEdit, index: u64) {
    for change in directory.compute_changes(edit, index).expect("a valid edit") {
        directory.apply_change(change);
    }
}

fn hash(number: u64) -> PasswordHash {
    PasswordHash::from_stored_hash(&format!("password {number}"))
}

/// A connection keeps working exactly while its login was not revoked or its password is right. A revoked login never
/// counts on a new connection.
#[test]
fn login_counts_where_used_while_its_password_is_right() {
    for seed in 0..200 {
        let mut random = rand::rngs::StdRng::seed_from_u64(seed);
        let mut directory = Directory::default();
        let create = DirectoryEdit::CreateUser {
            user: "shop".into(),
            password: hash(1),
        };
        apply(&mut directory, &create, 1);
        let mut password = 1;
        let mut is_locked = false;
        let mut logins: Vec<ModelLogin> = Vec::new();

        for index in 2..40 {
            let revokes = if random.random_bool(0.6) {
                is_locked = !is_locked;
                let user = "shop".into();
                let locked = is_locked;
                apply(&mut directory, &DirectoryEdit::LockUser { user, locked }, index);
                is_locked
            } else {
                password = index;
                let keep_tokens = random.random_bool(0.5);
                let edit = DirectoryEdit::SetPassword {
                    user: "shop".into(),
                    password: hash(password),
                    keep_tokens,
                };
                apply(&mut directory, &edit, index);
                !keep_tokens
            };
            let user = directory.user("shop").expect("the user");
            for model in &mut logins {
                model.is_revoked |= revokes;
                let expected = match (is_locked, model.is_revoked) {
                    (false, false) => LoginStatus::Valid,
                    (false, true) if model.password == password => LoginStatus::ValidWhereUsed,
                    _ => LoginStatus::Invalid,
                };
                assert_eq!(
                    user.login_status(model.login),
                    expected,
                    "seed {seed}, index {index}"
                );
            }
            if !is_locked {
                let login = Login {
                    issued: index,
                    ..user.current_login()
                };
                logins.push(ModelLogin {
                    login,
                    password,
                    is_revoked: false,
                });
            }
        }
    }
}

#[test]
fn login_of_deleted_user_does_not_count_for_its_successor() {
    let first = User::new(hash(1), 1);
    let successor = User::new(hash(1), 2);
    assert_eq!(
        successor.login_status(first.current_login()),
        LoginStatus::Invalid
    );
}
