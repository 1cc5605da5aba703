//! Generates random commands of feature level 2, and some that require a higher level.

use raft::{Entry, EntryKind};

use super::support::{Log, Random, authorship, key};
use crate::access::{Actions, ApiToken, DirectoryEdit, PasswordHash, SigningSecretsChange, TokenHash};
use crate::config::{GrayRule, Publish, RULE_VERSION, RuleKind, VersionSelector};
use crate::lock::{self, Kind, LockRequester};
use crate::state::{Author, Command};

/// Generates the next entry. Most commands have an author, as all client commands do on a level 2 server.
pub(super) fn random_entry(random: &mut Random, log: &mut Log, other: Command) -> Entry {
    let command = match random.random_index(10) {
        0..=3 => Command::Access(Box::new(random_access_edit(random))),
        4..=5 => Command::Lock(Box::new(random_lock_operation(random, log.last_index().0))),
        6 => Command::ConfigPut(Box::new(random_label_gray_publish(random))),
        7 => Command::TrimAudit {
            before_ms: random.random_index(5_000) as i64,
            rows_max: random.random_index(9) as u32,
        },
        _ => other,
    };
    let author = Author {
        now_ms: random.random_index(5_000) as i64,
        user: random.pick_word(&["", "ann"]).into(),
        address: "10.0.0.1".into(),
        ..Author::default()
    };
    let author = (!random.one_in_n_chance(4)).then_some(author);
    log.session.counter += 1;
    let payload = command.encode_with_author(author.as_ref(), log.session, log.low_watermark);
    log.append_entry(EntryKind::Command, payload)
}

fn random_access_edit(random: &mut Random) -> DirectoryEdit {
    let user = |random: &mut Random| random.pick_word(&["nacos", "ann", "bob", "eve"]).into();
    let role = |random: &mut Random| random.pick_word(&["ROLE_ADMIN", "reader", "writer"]).into();
    let resource = |random: &mut Random| {
        random
            .pick_word(&["*:*:*", "dev:*:config/*", "public:g:*"])
            .into()
    };
    let actions = |random: &mut Random| *random.pick(&[Actions::Read, Actions::Write, Actions::Both]);
    let password =
        |random: &mut Random| PasswordHash::from_stored_hash(random.pick_word(&["$2a$10$one", "$2a$10$two"]));
    match random.random_index(20) {
        0 => DirectoryEdit::CreateFirstAdmin {
            user: user(random),
            password: password(random),
        },
        1..=3 => DirectoryEdit::CreateUser {
            user: user(random),
            password: password(random),
        },
        4..=5 => DirectoryEdit::SetPassword {
            user: user(random),
            password: password(random),
            keep_tokens: random.one_in_n_chance(2),
        },
        6 => DirectoryEdit::DeleteUser(user(random)),
        7..=9 => DirectoryEdit::Bind {
            role: role(random),
            user: user(random),
        },
        10 => DirectoryEdit::Unbind {
            role: role(random),
            user: user(random),
        },
        11 => DirectoryEdit::DeleteRole(role(random)),
        12..=13 => DirectoryEdit::Grant {
            role: role(random),
            resource: resource(random),
            actions: actions(random),
            is_mapped: false,
        },
        14 => DirectoryEdit::Revoke {
            role: role(random),
            resource: resource(random),
            actions: actions(random),
        },
        15 => DirectoryEdit::InitSecret(random.pick_word(&["one", "two"]).into()),
        16 => DirectoryEdit::RequireLogins(random.one_in_n_chance(2)),
        17 => DirectoryEdit::CreateToken {
            name: random.pick_word(&["ci", "cron"]).into(),
            token: ApiToken {
                hash: TokenHash([random.random_index(3) as u8; 32]),
                role: random.pick_word(&["ROLE_ADMIN", "reader"]).into(),
                expires_ms: random.random_index(9) as i64,
                created_ms: 1,
                creator: "ann".into(),
            },
        },
        18 => DirectoryEdit::RevokeToken(random.pick_word(&["ci", "cron"]).into()),
        _ if random.one_in_n_chance(2) => DirectoryEdit::PruneSecrets(random.random_index(9)),
        _ => DirectoryEdit::ChangeSecrets(SigningSecretsChange {
            cluster: "12345678".into(),
            generated: "made".into(),
            salt: None,
            configured: vec!["set".into()],
            until_s: 9,
        }),
    }
}

fn random_lock_operation(random: &mut Random, index: u64) -> lock::LockEdit {
    let lock = lock::LockKey {
        kind: *random.pick(&[Kind::Plain, Kind::Reentrant, Kind::NonReentrant]),
        name: random.pick_word(&["one", "two"]).into(),
    };
    let owner = random.pick_word(&["a", "b", "c"]);
    let requester = LockRequester {
        owner: owner.into(),
        connection: random.pick_word(&["first", "second"]).into(),
    };
    match random.random_index(8) {
        0..=3 => lock::LockEdit::Acquire {
            lock,
            requester,
            lease_ms: 1_000,
            wait_ms: random.random_index(3),
        },
        4..=5 => lock::LockEdit::Release {
            lock,
            owner: owner.into(),
        },
        6 if random.one_in_n_chance(2) => lock::LockEdit::Renew {
            lock,
            requester,
            lease_ms: 2_000,
        },
        6 => lock::LockEdit::CancelWait {
            lock,
            owner: owner.into(),
        },
        _ => lock::LockEdit::Expire(
            (1..60)
                .map(|back| (lock.clone(), index.saturating_sub(back)))
                .collect(),
        ),
    }
}

/// Generates a gray version with attributes that are stored only since feature level 3.
fn random_label_gray_publish(random: &mut Random) -> Publish {
    // Servers at feature level 2 propose `tagv2` rules without supporting them, and reject them during apply.
    let kinds = [
        RuleKind::Label,
        RuleKind::Label,
        RuleKind::LabelTerms,
        RuleKind::Other("tagv2".into()),
    ];
    let rule = GrayRule {
        kind: random.pick(&kinds).clone(),
        version: RULE_VERSION.into(),
        expression: random.pick_word(&["env=blue", "env=blue,zone=a", "env"]).into(),
        priority: random.random_index(3) as i32,
    };
    let text = |random: &mut Random| {
        random
            .one_in_n_chance(2)
            .then(|| random.pick_word(&["text", "text", "text", ""]).into())
    };
    Publish {
        tags: random.one_in_n_chance(2).then(|| vec!["t".into()]),
        description: text(random),
        purpose: text(random),
        effect: text(random),
        schema: text(random),
        version: if random.one_in_n_chance(3) {
            VersionSelector::Stable
        } else {
            VersionSelector::Gray {
                name: random.pick_word(&["label_one", "label_two"]).into(),
                rule,
            }
        },
        ..Publish::new(
            key("labels"),
            random.pick_word(&["one", "two"]),
            authorship(random.random_index(9) as i64),
        )
    }
}
