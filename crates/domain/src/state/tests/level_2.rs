//! Random commands of feature level 2, and commands that need a later one.

use raft::{Entry, EntryKind};

use super::support::{Log, Random, authorship, key};
use crate::access::{Actions, ApiToken, Edit, PasswordHash, SecretsChange, TokenHash};
use crate::config::{GrayRule, Publish, RULE_VERSION, RuleKind, VersionSelector};
use crate::lock::{self, Kind, LockRequester};
use crate::state::{Author, Command};

/// Generates the next entry. Most commands have an author, as all client commands do on a level 2 server.
pub(super) fn entry(random: &mut Random, log: &mut Log, other: Command) -> Entry {
    let command = match random.below(10) {
        0..=3 => Command::Access(Box::new(access(random))),
        4..=5 => Command::Lock(Box::new(lock(random, log.last_index().0))),
        6 => Command::ConfigPut(Box::new(gray_version_by_label(random))),
        7 => Command::TrimAudit {
            before_ms: random.below(5_000) as i64,
            rows_max: random.below(9) as u32,
        },
        _ => other,
    };
    let author = Author {
        now_ms: random.below(5_000) as i64,
        user: random.word(&["", "ann"]).into(),
        address: "10.0.0.1".into(),
        ..Author::default()
    };
    let author = (!random.once_in(4)).then_some(author);
    log.session.counter += 1;
    let payload = command.encode_with_author(author.as_ref(), log.session, log.low_watermark);
    log.entry(EntryKind::Command, payload)
}

fn access(random: &mut Random) -> Edit {
    let user = |random: &mut Random| random.word(&["nacos", "ann", "bob", "eve"]).into();
    let role = |random: &mut Random| random.word(&["ROLE_ADMIN", "reader", "writer"]).into();
    let resource = |random: &mut Random| random.word(&["*:*:*", "dev:*:config/*", "public:g:*"]).into();
    let actions = |random: &mut Random| *random.pick(&[Actions::Read, Actions::Write, Actions::Both]);
    let password = |random: &mut Random| PasswordHash::stored(random.word(&["$2a$10$one", "$2a$10$two"]));
    match random.below(20) {
        0 => Edit::Begin {
            user: user(random),
            password: password(random),
        },
        1..=3 => Edit::CreateUser {
            user: user(random),
            password: password(random),
        },
        4..=5 => Edit::SetPassword {
            user: user(random),
            password: password(random),
            keep_tokens: random.once_in(2),
        },
        6 => Edit::DeleteUser(user(random)),
        7..=9 => Edit::Bind {
            role: role(random),
            user: user(random),
        },
        10 => Edit::Unbind {
            role: role(random),
            user: user(random),
        },
        11 => Edit::DeleteRole(role(random)),
        12..=13 => Edit::Grant {
            role: role(random),
            resource: resource(random),
            actions: actions(random),
            is_mapped: false,
        },
        14 => Edit::Revoke {
            role: role(random),
            resource: resource(random),
            actions: actions(random),
        },
        15 => Edit::KeepSecret(random.word(&["one", "two"]).into()),
        16 => Edit::RequireLogins(random.once_in(2)),
        17 => Edit::CreateToken {
            name: random.word(&["ci", "cron"]).into(),
            token: ApiToken {
                hash: TokenHash([random.below(3) as u8; 32]),
                role: random.word(&["ROLE_ADMIN", "reader"]).into(),
                expires_ms: random.below(9) as i64,
                created_ms: 1,
                creator: "ann".into(),
            },
        },
        18 => Edit::RevokeToken(random.word(&["ci", "cron"]).into()),
        _ if random.once_in(2) => Edit::ForgetSecrets(random.below(9)),
        _ => Edit::ChangeSecrets(SecretsChange {
            cluster: "12345678".into(),
            made: "made".into(),
            set: vec!["set".into()],
            until_s: 9,
        }),
    }
}

fn lock(random: &mut Random, index: u64) -> lock::Edit {
    let lock = lock::LockKey {
        kind: *random.pick(&[Kind::Plain, Kind::Reentrant, Kind::NonReentrant]),
        name: random.word(&["one", "two"]).into(),
    };
    let owner = random.word(&["a", "b", "c"]);
    let asker = LockRequester {
        owner: owner.into(),
        connection: random.word(&["first", "second"]).into(),
    };
    match random.below(8) {
        0..=3 => lock::Edit::Acquire {
            lock,
            asker,
            lease_ms: 1_000,
            wait_ms: random.below(3),
        },
        4..=5 => lock::Edit::Release {
            lock,
            owner: owner.into(),
        },
        6 if random.once_in(2) => lock::Edit::Renew {
            lock,
            asker,
            lease_ms: 2_000,
        },
        6 => lock::Edit::Leave {
            lock,
            owner: owner.into(),
        },
        _ => lock::Edit::End(
            (1..60)
                .map(|back| (lock.clone(), index.saturating_sub(back)))
                .collect(),
        ),
    }
}

/// Generates a gray version with attributes that are stored only since level 3.
fn gray_version_by_label(random: &mut Random) -> Publish {
    // Level 2 servers propose the last kind as an unknown one, and reject it during apply.
    let kinds = [
        RuleKind::Label,
        RuleKind::Label,
        RuleKind::LabelTerms,
        RuleKind::Other("tagv2".into()),
    ];
    let rule = GrayRule {
        kind: random.pick(&kinds).clone(),
        version: RULE_VERSION.into(),
        expression: random.word(&["env=blue", "env=blue,zone=a", "env"]).into(),
        priority: random.below(3) as i32,
    };
    let text = |random: &mut Random| {
        random
            .once_in(2)
            .then(|| random.word(&["text", "text", "text", ""]).into())
    };
    Publish {
        tags: random.once_in(2).then(|| vec!["t".into()]),
        description: text(random),
        purpose: text(random),
        effect: text(random),
        schema: text(random),
        variant: match random.once_in(3) {
            true => VersionSelector::Formal,
            false => VersionSelector::Gray {
                name: random.word(&["label_one", "label_two"]).into(),
                rule,
            },
        },
        ..Publish::new(
            key("labels"),
            random.word(&["one", "two"]),
            authorship(random.below(9) as i64),
        )
    }
}
