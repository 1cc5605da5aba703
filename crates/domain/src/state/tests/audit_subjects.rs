//! The parser of audit targets reads what the state writes, for seeded names that resemble the notes after them.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::access::{Actions, DirectoryEdit, PasswordHash};
use crate::kinds::{AuditNote, AuditSubject, SubjectType};
use crate::model::{ConfigKey, Endpoint, FEATURE_LEVEL_MAX, NamespaceId, ServiceKey};
use crate::naming::OverridePatch;
use crate::proposal::{Proposal, ProposedChange};
use crate::secret::SecretId;
use crate::state::audit::describe_command;
use crate::state::command::NamingCommand;
use crate::state::{Command, Record, SecretEdit};

const SEEDS: u64 = 500;

#[rustfmt::skip]
const WORDS: &[&str] = &[
    "a", "shop.yaml", "订单", "(old)", "(", ")", "7", "and", "more", "cluster", "proposal", "version", "in", "r",
    "metadata", "(taken out)", "x=y", "a/b", "a,b",
];

fn random_name(random: &mut StdRng) -> String {
    let count = random.random_range(1..=4);
    Vec::from_iter((0..count).map(|_| *WORDS.choose(random).expect("words"))).join(" ")
}

fn for_each_seed(check: impl Fn(&mut StdRng)) {
    (0..SEEDS).for_each(|seed| check(&mut StdRng::seed_from_u64(seed)));
}

/// Writes the target of a command, and parses it. `accounts` are the users and roles that exist.
fn round_trip(command: &Command, level: u32, accounts: &[(SubjectType, &str)]) -> AuditSubject {
    let (action, target) = describe_command(command, level).expect("a row");
    AuditSubject::from_audit_row_with_accounts(action, &target, &|found, name| {
        accounts.contains(&(found, name))
    })
}

#[test]
fn instance_changes_round_trip_at_every_level() {
    for_each_seed(|random| {
        let group = random_name(random) + ":x";
        let name = random_name(random) + ":naming/" + &random_name(random);
        let service = ServiceKey::new(&NamespaceId::new("dev"), &group, &name);
        let removal = Command::Naming(NamingCommand::ServiceRemove(service.clone()));
        let subject = round_trip(&removal, FEATURE_LEVEL_MAX, &[]);
        assert_eq!(subject.item(), Some((&*group, &*name)));

        let count: u16 = random.random_range(1..4);
        let until_ms = random
            .random_bool(0.5)
            .then(|| random.random_range(0..4_000_000_000_i64) * 1_000);
        let weight = random.random_range(0.0..10_000.0);
        let change = Command::Naming(NamingCommand::OverridePut {
            service,
            endpoints: (0..count)
                .map(|at| Endpoint::new("::1", 80 + at, "east"))
                .collect(),
            patch: OverridePatch {
                enabled: Some(false),
                until_ms,
                weight: Some(weight),
                ..OverridePatch::default()
            },
        });
        let mut notes = vec![AuditNote::Instance {
            address: "::1:80".to_owned(),
            cluster: "east".to_owned(),
        }];
        notes.extend((count > 1).then(|| AuditNote::More {
            count: u64::from(count) - 1,
        }));
        assert_eq!(round_trip(&change, 2, &[]).notes, notes, "{name}");
        notes.extend([AuditNote::TakenOffline { until_ms }, AuditNote::Weight { weight }]);
        let subject = round_trip(&change, FEATURE_LEVEL_MAX, &[]);
        assert_eq!(subject.namespace(), Some("dev"));
        assert_eq!(subject.item(), Some((&*group, &*name)));
        assert_eq!(subject.notes, notes, "{name}");
    });
}

#[test]
fn proposals_and_secret_exports_round_trip() {
    for_each_seed(|random| {
        let group = random_name(random);
        let data_id = random_name(random);
        let config = ProposedChange {
            namespace_id: "dev".to_owned(),
            group_name: group.clone(),
            data_id: data_id.clone(),
            ..ProposedChange::default()
        };
        let others = random.random_range(0..3);
        let proposal = Proposal {
            id: random.random(),
            configs: vec![config; others + 1],
            ..Proposal::default()
        };
        let record = Record {
            action: "proposal.open".to_owned(),
            target: proposal.to_string(),
            ..Record::default()
        };
        let subject = record.subject();
        assert_eq!(subject.item(), Some((&*group, &*data_id)));
        assert_eq!(subject.proposal_id(), Some(proposal.id));
        assert_eq!(subject.more_count().unwrap_or_default(), others as u64);

        let namespace = NamespaceId::new("dev");
        let export = SecretEdit::Export(ConfigKey::new(&namespace, &group, &data_id));
        let secret = SecretId {
            namespace,
            name: "db".into(),
        };
        let subject = round_trip(
            &Command::Secret(Box::new((secret, export))),
            FEATURE_LEVEL_MAX,
            &[],
        );
        assert_eq!(subject.name, "db");
        assert_eq!(
            subject.notes,
            [AuditNote::ExportedIn {
                config: format!("{group}/{data_id}")
            }]
        );
    });
}

#[test]
fn account_changes_round_trip() {
    for_each_seed(|random| {
        let user = random_name(random);
        let role = random_name(random);
        let resource = format!("dev:*:naming/{}", random_name(random));
        let check = |edit, accounts: &[(SubjectType, &str)], name: &str, notes: Vec<AuditNote>| {
            let subject = round_trip(&Command::Access(Box::new(edit)), FEATURE_LEVEL_MAX, accounts);
            assert_eq!((&*subject.name, subject.notes), (name, notes));
        };

        let keep_tokens = random.random();
        let password = DirectoryEdit::SetPassword {
            user: user.as_str().into(),
            password: PasswordHash::from_stored_hash("$2a$10$secret"),
            keep_tokens,
        };
        check(
            password,
            &[],
            &user,
            Vec::from_iter(keep_tokens.then_some(AuditNote::LoginsKept)),
        );
        check(
            DirectoryEdit::DeleteUser(user.as_str().into()),
            &[],
            &user,
            Vec::new(),
        );

        // One of the two names is enough, so the row stays correct after the other account is deleted.
        for known in [(SubjectType::User, &*user), (SubjectType::Role, &*role)] {
            let assignment = DirectoryEdit::Bind {
                role: role.as_str().into(),
                user: user.as_str().into(),
            };
            check(
                assignment,
                &[known],
                &user,
                vec![AuditNote::Role { name: role.clone() }],
            );
        }

        let revocation = DirectoryEdit::Revoke {
            role: role.as_str().into(),
            resource: resource.as_str().into(),
            actions: Actions::Both,
        };
        let actions = "rw".to_owned();
        check(
            revocation,
            &[],
            &role,
            vec![AuditNote::Permission { resource, actions }],
        );
    });
}
