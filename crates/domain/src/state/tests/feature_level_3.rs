//! Random commands of feature level 3.

use bytes::Bytes;
use raft::{Entry, EntryKind};

use super::support::{Log, Node, Random, authorship, key};
use crate::access::{self, Account, Actions, PasswordHash};
use crate::ai::prompts_and_skills::{AiResourceWrite, Content, Key, Kind, Resource};
use crate::config::batch::{BatchStep, BatchStepPrecondition};
use crate::config::{Publish, Removal};
use crate::follow::{self, LastSyncedMd5Pair, Registered, SyncKey, SyncPhase, SyncRecord, SyncTask};
use crate::model::{Endpoint, Md5, NamespaceId, ServiceKey};
use crate::proposal::{self, EMERGENCY_ROLE, ProposedRules, Rule, ScheduledTime};
use crate::state::{Author, AuthorType, Command, NamingCommand, ProposalEdit};

const USERS: [&str; 3] = ["ann", "bob", "eve"];
const SAMPLE_CONTENTS: [&str; 3] = ["one", "two", "three"];

/// A time in the year 2096, so that no proposal becomes due while a server applies the log.
const FAR_FUTURE_MS: i64 = 4_000_000_000_000;

/// Generates the next entry. It refers to the proposals and resources of `node`, so that most commands succeed.
pub(super) fn random_entry(random: &mut Random, node: &Node, log: &mut Log) -> Entry {
    let command = match random.random_index(12) {
        0..=1 => Command::Access(Box::new(random_access_edit(random))),
        2..=3 => Command::ConfigBatch(random_config_changes(random)),
        4 => Command::Resource(Box::new(random_resource_write(random, node))),
        5..=6 => Command::Follow(Box::new(random_sync_edit(random))),
        7 => Command::Naming(NamingCommand::SwitchPut {
            name: "webhook:1".into(),
            value: random
                .pick_word(&["", r#"{"name":"chat","url":"http://127.0.0.1:1/token"}"#])
                .into(),
            expected: None,
        }),
        _ => Command::Proposal(Box::new(random_proposal_edit(random, node))),
    };
    let author = Author {
        now_ms: random.random_index(5_000) as i64,
        user: random.pick_word(&USERS).into(),
        address: "10.0.0.1".into(),
        author_type: if random.one_in_n_chance(4) {
            *random.pick(&[AuthorType::Program, AuthorType::SyncWorker])
        } else {
            AuthorType::Person
        },
        emergency: if random.one_in_n_chance(10) { "outage" } else { "" }.into(),
        ..Author::default()
    };
    log.session.counter += 1;
    let payload = command.encode_with_author(Some(&author), log.session, log.low_watermark);
    log.append_entry(EntryKind::Command, payload)
}

/// Generates an edit of the approvers and their external accounts.
fn random_access_edit(random: &mut Random) -> access::DirectoryEdit {
    let user = random.pick_word(&USERS).into();
    match random.random_index(8) {
        0..=1 => access::DirectoryEdit::CreateUser {
            user,
            password: PasswordHash::from_stored_hash("$2a$10$one"),
        },
        2..=5 => access::DirectoryEdit::Bind {
            role: random.pick_word(&["dev", "dev", EMERGENCY_ROLE]).into(),
            user,
        },
        6 => access::DirectoryEdit::Grant {
            role: "dev".into(),
            resource: "*:*:config/*".into(),
            actions: Actions::Both,
            is_mapped: random.one_in_n_chance(2),
        },
        _ => access::DirectoryEdit::Link {
            user,
            account: Account {
                source: "ldap".into(),
                id: random.pick_word(&["7", "8"]).into(),
                name: random.pick_word(&USERS).into(),
            },
        },
    }
}

/// Generates changes of one or two configs.
fn random_config_changes(random: &mut Random) -> Vec<BatchStep> {
    let names = &["guarded", "free"][random.random_index(2) as usize..];
    let step = |name: &&str| {
        let expected = match random.random_index(6) {
            0 => BatchStepPrecondition::Absent,
            1 => BatchStepPrecondition::Content(random_md5(random)),
            _ => BatchStepPrecondition::Any,
        };
        let authorship = authorship(random.random_index(9) as i64);
        if random.one_in_n_chance(5) {
            let removal = Removal {
                key: key(name),
                gray_name: None,
                authorship,
            };
            return BatchStep::remove(removal, expected);
        }
        BatchStep::publish(
            Publish::new(key(name), random.pick_word(&SAMPLE_CONTENTS), authorship),
            expected,
        )
    };
    names.iter().map(step).collect()
}

fn random_md5(random: &mut Random) -> Md5 {
    Md5::of(random.pick_word(&SAMPLE_CONTENTS).as_bytes())
}

fn random_proposal_edit(random: &mut Random, node: &Node) -> ProposalEdit {
    use proposal::Edit;
    let mut open = node.reader().proposals().expect("reads");
    open.retain(|proposal| proposal.phase == proposal::ProposalStatus::Open);
    let chosen = (!open.is_empty()).then(|| random.pick(&open));
    let (id, revision) = chosen.map_or((1, 1), |proposal| (proposal.id, proposal.revision));
    let text = random.pick_word(&SAMPLE_CONTENTS).to_owned();
    let time = random.one_in_n_chance(3).then(|| ScheduledTime {
        at_ms: FAR_FUTURE_MS,
        is_guarded: random.one_in_n_chance(2),
    });
    let rules = ProposedRules {
        namespace_id: "public".to_owned(),
        rules: vec![Rule {
            data_id: "guarded".to_owned(),
            approvals: random.random_index(3) as u32,
            ..Rule::default()
        }],
    };
    let edit = match random.random_index(16) {
        0..=2 => Edit::Open {
            subject: None,
            reason: text,
            rules: random.one_in_n_chance(5).then_some(rules),
            time,
            warnings: Vec::new(),
        },
        3 => Edit::Revise {
            id,
            revision,
            reason: text,
            time,
            warnings: Vec::new(),
        },
        4 => Edit::Schedule { id, revision, time },
        5..=8 => Edit::Approve { id, revision },
        9 if random.one_in_n_chance(2) => Edit::Reject { id, text },
        9 => Edit::Withdraw { id },
        10 => Edit::Comment { id, text },
        11..=13 => Edit::Publish {
            id,
            revision,
            is_due: random.one_in_n_chance(4),
            only_removes: false,
        },
        14 => Edit::Fail {
            id,
            revision,
            why: text,
        },
        _ => Edit::SetRules(rules),
    };
    let steps = match edit {
        Edit::Open { rules: None, .. } | Edit::Revise { .. } => random_config_changes(random),
        _ => Vec::new(),
    };
    ProposalEdit { steps, ..edit.into() }
}

/// Adds a version to a prompt or a skill, or removes it with all versions.
fn random_resource_write(random: &mut Random, node: &Node) -> AiResourceWrite {
    let key = Key {
        kind: *random.pick(&[Kind::Prompt, Kind::Skill]),
        namespace: NamespaceId::new("dev"),
        name: random.pick_word(&["one", "two"]).into(),
    };
    let mut resource = Resource::default();
    let read = node.reader().for_each_resource(|found, stored| {
        if found == key {
            resource = stored;
        }
    });
    read.expect("reads");
    let expected = resource.revision + u64::from(random.one_in_n_chance(6));
    let text = random.pick_word(&SAMPLE_CONTENTS).as_bytes();
    let content = Content {
        bytes: Bytes::from_static(text),
        md5: Md5::of(text),
        author: "ann".into(),
        message: "why".into(),
        now_ms: 7,
    };
    let (_, contents) = resource.create_draft(None, true, content).expect("a draft");
    resource.submit(None, 8).expect("a draft");
    let stays = !random.one_in_n_chance(5);
    AiResourceWrite {
        key,
        expected,
        resource: stays.then_some(resource),
        contents: if stays { contents } else { Vec::new() },
    }
}

fn random_sync_edit(random: &mut Random) -> follow::SyncEdit {
    use follow::SyncEdit;
    let service = ServiceKey::new(&NamespaceId::new("followed"), "g", "a");
    let endpoint = Endpoint::new("127.0.0.1", 1, "c1");
    match random.random_index(10) {
        0..=1 => SyncEdit::Begin(SyncTask {
            url: random
                .pick_word(&["http://127.0.0.1:1", "http://127.0.0.2:1"])
                .into(),
            namespaces: vec![NamespaceId::new("followed")],
            is_read_only: random.one_in_n_chance(3),
            ..SyncTask::default()
        }),
        2 => SyncEdit::SetPhase(*random.pick(&[
            SyncPhase::Running,
            SyncPhase::Paused,
            SyncPhase::Ending,
            SyncPhase::Dropping,
        ])),
        3 => SyncEdit::Confirm,
        4..=5 => {
            let note = SyncRecord::InSync {
                registry: follow::RegistryId::CURRENT_SYNC_TASK,
                md5s: LastSyncedMd5Pair {
                    remote: random_md5(random),
                    local: random_md5(random),
                },
                loser_md5: random.one_in_n_chance(3).then(|| random_md5(random)),
            };
            let about = [
                SyncKey::Config(key("free")),
                SyncKey::Persistent(service, endpoint),
            ];
            SyncEdit::PutRecords(vec![(
                random.pick(&about).clone(),
                random.one_in_n_chance(2).then_some(note),
            )])
        }
        6..=7 => {
            let copy = Registered {
                instance: std::sync::Arc::default(),
                healthy: random.one_in_n_chance(2),
            };
            SyncEdit::Copy(vec![(
                service,
                endpoint,
                random.one_in_n_chance(2).then_some(copy),
            )])
        }
        8 => SyncEdit::Report(random.pick_word(&SAMPLE_CONTENTS).into()),
        _ => SyncEdit::End,
    }
}
