//! Tests of proposals and approval rules.

use raft::EntryKind;

use super::support::{Log, Node, authorship, key};
use super::{page, run_command};
use crate::access::{Account, Actions, DirectoryEdit as AccessEdit, PasswordHash};
use crate::config::batch::{BatchStep, BatchStepPrecondition};
use crate::config::{Approval, ConfigId, Publish, Removal, VersionSelector};
use crate::model::{Md5, NamespaceId};
use crate::proposal::{Approvals, EMERGENCY_ROLE, Edit, ProposalError, ProposedRules, Rule, ScheduledTime};
use crate::state::{Author, AuthorType, Command, FEATURE_LEVEL_MAX, Feature, Outcome, ProposalEdit};

/// Users with the role `dev`, which may write all resources in the default namespace. `eve` may bypass approvals in an
/// emergency.
const USERS: [&str; 4] = ["ann", "bob", "cat", "eve"];

pub(super) fn run_as_author(node: &mut Node, log: &mut Log, author: &Author, command: &Command) -> Outcome {
    log.session.counter += 1;
    let payload = command.encode_with_author(Some(author), log.session, log.low_watermark);
    let entry = log.append_entry(EntryKind::Command, payload);
    node.state_mut().apply(&[entry]).expect("applies").applied[0].outcome
}

pub(super) fn user_author(name: &str) -> Author {
    Author {
        now_ms: 9,
        user: name.to_owned(),
        author_type: AuthorType::Person,
        ..Author::default()
    }
}

pub(super) fn run_access_edit(node: &mut Node, log: &mut Log, edit: AccessEdit) {
    let outcome = run_command(node, log, Command::Access(Box::new(edit)));
    assert_eq!(outcome, Outcome::AccessDone);
}

pub(super) fn run_proposal_edit(
    node: &mut Node,
    log: &mut Log,
    author: &Author,
    edit: Edit,
    steps: Vec<BatchStep>,
) -> Outcome {
    run_as_author(
        node,
        log,
        author,
        &Command::Proposal(Box::new(ProposalEdit { steps, ..edit.into() })),
    )
}

pub(super) fn rules(approvals: u32) -> ProposedRules {
    ProposedRules {
        namespace_id: "public".to_owned(),
        rules: vec![Rule {
            approvals,
            ..Rule::default()
        }],
    }
}

/// A cluster in which changes of the config `a` need one approval.
pub(super) fn node_with_approval_rule() -> (Node, Log) {
    node_with_rule_at_level(FEATURE_LEVEL_MAX)
}

pub(super) fn node_with_rule_at_level(level: u32) -> (Node, Log) {
    let (mut node, mut log) = Node::with_session();
    let one = &mut node;
    let two = &mut log;
    let _raised = run_command(one, two, Command::RaiseFeatureLevel(level));
    for user in USERS {
        let password = PasswordHash::from_stored_hash("$2a$10$secret");
        run_access_edit(
            one,
            two,
            AccessEdit::CreateUser {
                user: user.into(),
                password,
            },
        );
        run_access_edit(
            one,
            two,
            AccessEdit::Bind {
                role: "dev".into(),
                user: user.into(),
            },
        );
    }
    run_access_edit(
        one,
        two,
        AccessEdit::Bind {
            role: EMERGENCY_ROLE.into(),
            user: "eve".into(),
        },
    );
    let grant = AccessEdit::Grant {
        role: "dev".into(),
        resource: "*:*:*".into(),
        actions: Actions::parse("rw").expect("actions"),
        is_mapped: false,
    };
    run_access_edit(one, two, grant);
    let _first = run_command(one, two, Command::ConfigPut(Box::new(publish("one"))));
    let set = run_proposal_edit(
        one,
        two,
        &user_author("ann"),
        Edit::SetRules(rules(1)),
        Vec::new(),
    );
    assert_eq!(set, Outcome::ProposalDone(0));
    (node, log)
}

pub(super) fn publish(content: &str) -> Publish {
    Publish::new(key("a"), content.to_owned(), authorship(1))
}

pub(super) fn current_content(node: &Node) -> String {
    let entry = node.reader().get(&key("a")).expect("the config");
    String::from_utf8(entry.content.to_vec()).expect("a text")
}

/// Returns every command that changes what clients read from `a`, or changes the approval rule itself.
fn commands_requiring_approval(node: &Node) -> Vec<(&'static str, Command)> {
    let gray = |version| Publish {
        version,
        ..publish("x")
    };
    let removal = |version: Option<&str>| Removal {
        key: key("a"),
        gray_name: version.map(str::to_owned),
        authorship: authorship(1),
    };
    let id: ConfigId = node.reader().get(&key("a")).expect("the config").id;
    let lowered = ProposalEdit::from(Edit::SetRules(rules(0)));
    vec![
        ("publish", Command::ConfigPut(Box::new(publish("x")))),
        (
            "beta",
            Command::ConfigPut(Box::new(gray(VersionSelector::beta("10.0.0.1")))),
        ),
        (
            "tag",
            Command::ConfigPut(Box::new(gray(VersionSelector::tag("t")))),
        ),
        ("remove", Command::ConfigRemove(removal(None))),
        ("remove a variant", Command::ConfigRemove(removal(Some("tag_t")))),
        (
            "remove by id",
            Command::ConfigRemoveBatch {
                configs: vec![(key("a"), id)],
                authorship: authorship(1),
            },
        ),
        (
            "batch",
            Command::ConfigBatch(vec![BatchStep::publish(publish("x"), BatchStepPrecondition::Any)]),
        ),
        (
            "delete the namespace",
            Command::NamespaceDelete(NamespaceId::new("")),
        ),
        ("lower the rule", Command::Proposal(Box::new(lowered))),
    ]
}

#[test]
fn only_emergency_change_bypasses_approval_rule() {
    let (mut node, mut log) = node_with_approval_rule();
    let emergency = |author: Author| Author {
        emergency: "fire".to_owned(),
        ..author
    };
    let program = Author {
        user: "eve".to_owned(),
        ..Author::default()
    };
    let authors = [
        Author::default(),
        user_author("ann"),
        emergency(user_author("ann")),
        user_author("eve"),
        program.clone(),
        emergency(program),
    ];
    for (way, command) in commands_requiring_approval(&node) {
        for author in &authors {
            let outcome = run_as_author(&mut node, &mut log, author, &command);
            assert_eq!(outcome, Outcome::ApprovalMissing, "{way} by {author:?}");
        }
        assert_eq!(
            run_command(&mut node, &mut log, command),
            Outcome::ApprovalMissing,
            "{way}"
        );
    }
    assert_eq!(current_content(&node), "one");
    let put = Command::ConfigPut(Box::new(publish("two")));
    let outcome = run_as_author(&mut node, &mut log, &emergency(user_author("eve")), &put);
    assert!(matches!(outcome, Outcome::ConfigUpdated(_)), "{outcome:?}");
    assert_eq!(current_content(&node), "two");
}

#[test]
fn approval_is_stored_in_rows_only_from_its_feature_level() {
    let level = Feature::AuditFacts.level();
    let emergency = Approval {
        is_emergency: true,
        ..Approval::default()
    };
    for (level, expected) in [(level - 1, None), (level, Some(emergency))] {
        let (mut node, mut log) = node_with_rule_at_level(level);
        let author = Author {
            emergency: "fire".to_owned(),
            ..user_author("eve")
        };
        let put = Command::ConfigPut(Box::new(publish("two")));
        let _published = run_as_author(&mut node, &mut log, &author, &put);

        let history = node.reader().history(&key("a"), page(1, 1)).expect("reads");
        assert_eq!(history.items[0].approval, expected);
        assert_eq!(&*history.items[0].message, "emergency: fire");
        let audit = node.reader().audit_rows_from_id(0, 100).expect("reads");
        let (_, newest) = audit.rows.last().expect("a row");
        assert_eq!(newest.approval, expected);
    }
}

pub(super) fn open_proposal(node: &mut Node, log: &mut Log, author: &str, content: &str) -> u64 {
    let step = BatchStep::publish(
        publish(content),
        BatchStepPrecondition::Content(Md5::of(current_content(node).as_bytes())),
    );
    let open = Edit::Open {
        subject: None,
        reason: "why".to_owned(),
        rules: None,
        time: None,
        warnings: Vec::new(),
    };
    match run_proposal_edit(node, log, &user_author(author), open, vec![step]) {
        Outcome::ProposalDone(id) => id,
        other => panic!("{other:?}"),
    }
}

#[test]
fn proposal_is_published_once_after_approval_by_another_user() {
    let (mut node, mut log) = node_with_approval_rule();
    let one = &mut node;
    let two = &mut log;
    let id = open_proposal(one, two, "ann", "two");
    let publish = |is_due| Edit::Publish {
        id,
        revision: id,
        is_due,
        only_removes: false,
    };
    let approve = || Edit::Approve { id, revision: id };
    let refused = Outcome::ProposalRefused;
    assert_eq!(
        run_proposal_edit(one, two, &user_author("ann"), publish(false), vec![]),
        refused(ProposalError::NotApproved)
    );
    assert_eq!(
        run_proposal_edit(one, two, &user_author("ann"), approve(), vec![]),
        refused(ProposalError::SelfApproval)
    );
    let program = Author {
        user: "bob".to_owned(),
        ..Author::default()
    };
    assert_eq!(
        run_proposal_edit(one, two, &program, approve(), vec![]),
        refused(ProposalError::NotLoggedInUser)
    );
    let password = AccessEdit::SetPassword {
        user: "cat".into(),
        password: PasswordHash::from_stored_hash("$2a$10$other"),
        keep_tokens: true,
    };
    run_access_edit(one, two, password);
    assert_eq!(
        run_proposal_edit(one, two, &user_author("cat"), approve(), vec![]),
        refused(ProposalError::AccountTooNew)
    );
    assert_eq!(
        run_proposal_edit(one, two, &user_author("bob"), approve(), vec![]),
        Outcome::ProposalDone(id)
    );
    assert_eq!(
        run_proposal_edit(one, two, &Author::default(), publish(true), vec![]),
        refused(ProposalError::Superseded),
        "it has no time"
    );
    assert_eq!(
        run_proposal_edit(one, two, &user_author("ann"), publish(false), vec![]),
        Outcome::ProposalDone(id)
    );
    assert_eq!(current_content(one), "two");
    assert_eq!(
        run_proposal_edit(one, two, &user_author("ann"), publish(false), vec![]),
        refused(ProposalError::Ended)
    );
}

#[test]
fn revision_resets_approvals_and_outdated_proposal_stays_open() {
    let (mut node, mut log) = node_with_approval_rule();
    let one = &mut node;
    let two = &mut log;
    let first = open_proposal(one, two, "ann", "two");
    let second = open_proposal(one, two, "ann", "three");
    for id in [first, second] {
        let approve = Edit::Approve { id, revision: id };
        assert_eq!(
            run_proposal_edit(one, two, &user_author("bob"), approve, vec![]),
            Outcome::ProposalDone(id)
        );
    }
    let publish = |id, revision| Edit::Publish {
        id,
        revision,
        is_due: false,
        only_removes: false,
    };
    assert_eq!(
        run_proposal_edit(one, two, &user_author("ann"), publish(first, first), vec![]),
        Outcome::ProposalDone(first)
    );
    let outdated = run_proposal_edit(one, two, &user_author("ann"), publish(second, second), vec![]);
    assert!(matches!(outdated, Outcome::BatchRefused { .. }), "{outdated:?}");
    let step = BatchStep::publish(
        self::publish("three"),
        BatchStepPrecondition::Content(Md5::of(b"two")),
    );
    let revise = Edit::Revise {
        id: second,
        revision: second,
        reason: "again".to_owned(),
        time: None,
        warnings: Vec::new(),
    };
    assert_eq!(
        run_proposal_edit(one, two, &user_author("ann"), revise, vec![step]),
        Outcome::ProposalDone(second)
    );
    let superseded = run_proposal_edit(one, two, &user_author("ann"), publish(second, second), vec![]);
    assert_eq!(superseded, Outcome::ProposalRefused(ProposalError::Superseded));
    let revision = one.reader().proposals().expect("reads")[1].revision;
    let missing = run_proposal_edit(one, two, &user_author("ann"), publish(second, revision), vec![]);
    assert_eq!(missing, Outcome::ProposalRefused(ProposalError::NotApproved));
    assert_eq!(current_content(one), "two");
}

#[test]
fn approver_needs_write_permission_and_preexisting_account() {
    let (mut node, mut log) = node_with_approval_rule();
    let one = &mut node;
    let two = &mut log;
    let unbind = AccessEdit::Unbind {
        role: "dev".into(),
        user: "bob".into(),
    };
    run_access_edit(one, two, unbind);
    let id = open_proposal(one, two, "ann", "two");
    let approve = || Edit::Approve { id, revision: id };
    assert_eq!(
        run_proposal_edit(one, two, &user_author("bob"), approve(), vec![]),
        Outcome::ProposalRefused(ProposalError::NoWritePermission)
    );
    // Link Ann's external account to another user, who is allowed to approve.
    let link = AccessEdit::Link {
        user: "cat".into(),
        account: Account {
            source: "ldap".into(),
            id: "7".into(),
            name: "ann".into(),
        },
    };
    run_access_edit(one, two, link);
    assert_eq!(
        run_proposal_edit(one, two, &user_author("cat"), approve(), vec![]),
        Outcome::ProposalRefused(ProposalError::AccountTooNew)
    );
    assert_eq!(
        run_proposal_edit(one, two, &user_author("nobody"), approve(), vec![]),
        Outcome::ProposalRefused(ProposalError::NotLoggedInUser)
    );
}

#[test]
fn scheduled_publish_requires_approvals_and_scheduler_permissions() {
    let (mut node, mut log) = node_with_approval_rule();
    let one = &mut node;
    let two = &mut log;
    let id = open_proposal(one, two, "ann", "two");
    let time = Some(ScheduledTime {
        at_ms: 50,
        is_guarded: true,
    });
    let schedule = Edit::Schedule {
        id,
        revision: id,
        time,
    };
    assert_eq!(
        run_proposal_edit(one, two, &user_author("cat"), schedule, vec![]),
        Outcome::ProposalDone(id)
    );
    assert_eq!(one.reader().next_scheduled_time_ms(), Some(50));
    let revision = one.reader().proposals().expect("reads")[0].revision;
    let publish = || Edit::Publish {
        id,
        revision,
        is_due: true,
        only_removes: false,
    };
    let server = Author::default();
    assert_eq!(
        run_proposal_edit(one, two, &server, publish(), vec![]),
        Outcome::ProposalRefused(ProposalError::NotApproved)
    );
    let approve = Edit::Approve { id, revision };
    assert_eq!(
        run_proposal_edit(one, two, &user_author("bob"), approve, vec![]),
        Outcome::ProposalDone(id)
    );
    let role = |there: bool| {
        let role = "dev".into();
        let user = "cat".into();
        if there {
            AccessEdit::Bind { role, user }
        } else {
            AccessEdit::Unbind { role, user }
        }
    };
    run_access_edit(one, two, role(false));
    assert_eq!(
        run_proposal_edit(one, two, &server, publish(), vec![]),
        Outcome::ProposalRefused(ProposalError::NotAllowed)
    );
    run_access_edit(one, two, role(true));
    assert_eq!(
        run_proposal_edit(one, two, &server, publish(), vec![]),
        Outcome::ProposalDone(id)
    );
    assert_eq!(current_content(one), "two");
    assert_eq!(one.reader().next_scheduled_time_ms(), None);
    let rejected = run_proposal_edit(one, two, &server, publish(), vec![]);
    assert_eq!(rejected, Outcome::ProposalRefused(ProposalError::Ended));
}

#[test]
fn approved_proposal_relaxes_rule() {
    let (mut node, mut log) = node_with_approval_rule();
    let one = &mut node;
    let two = &mut log;
    for user in ["ann", "bob"] {
        let role = "ROLE_ADMIN".into();
        run_access_edit(
            one,
            two,
            AccessEdit::Bind {
                role,
                user: user.into(),
            },
        );
    }
    let open = Edit::Open {
        subject: None,
        reason: "enough".to_owned(),
        rules: Some(rules(0)),
        time: None,
        warnings: Vec::new(),
    };
    let Outcome::ProposalDone(id) = run_proposal_edit(one, two, &user_author("ann"), open, vec![]) else {
        panic!("not opened");
    };
    let publish = || Edit::Publish {
        id,
        revision: id,
        is_due: false,
        only_removes: false,
    };
    assert_eq!(
        run_proposal_edit(one, two, &user_author("ann"), publish(), vec![]),
        Outcome::ProposalRefused(ProposalError::NotApproved)
    );
    let approve = Edit::Approve { id, revision: id };
    assert_eq!(
        run_proposal_edit(one, two, &user_author("bob"), approve, vec![]),
        Outcome::ProposalDone(id)
    );
    assert_eq!(
        run_proposal_edit(one, two, &user_author("ann"), publish(), vec![]),
        Outcome::ProposalDone(id)
    );
    assert!(!one.reader().has_approval_rules());
}

/// Returns the approval counts that the console shows for a proposal: required and received.
pub(super) fn approval_counts(node: &Node, id: u64) -> (u32, u32) {
    let reader = node.reader();
    let proposal = reader.proposal(id).expect("reads").expect("a proposal");
    let Approvals { needed, given } = proposal.current_approvals(
        &reader.approval_rules(),
        reader.approval_context(&reader.access_directory(), 9),
    );
    (needed, given)
}

#[test]
fn displayed_approvals_match_publish_requirements() {
    let (mut node, mut log) = node_with_approval_rule();
    let one = &mut node;
    let two = &mut log;
    let publish = |id| Edit::Publish {
        id,
        revision: id,
        is_due: false,
        only_removes: false,
    };
    // A change that only adds rules needs no approval.
    let open = Edit::Open {
        subject: None,
        reason: "more".to_owned(),
        rules: Some(rules(2)),
        time: None,
        warnings: Vec::new(),
    };
    let Outcome::ProposalDone(stricter) = run_proposal_edit(one, two, &user_author("ann"), open, vec![])
    else {
        panic!("it is not opened");
    };
    assert_eq!(approval_counts(one, stricter), (0, 0));
    assert_eq!(
        run_proposal_edit(one, two, &user_author("ann"), publish(stricter), vec![]),
        Outcome::ProposalDone(stricter)
    );

    let id = open_proposal(one, two, "ann", "two");
    for (user, given) in [("bob", 1), ("cat", 2)] {
        let approve = Edit::Approve { id, revision: id };
        assert_eq!(
            run_proposal_edit(one, two, &user_author(user), approve, vec![]),
            Outcome::ProposalDone(id)
        );
        assert_eq!(approval_counts(one, id), (2, given));
    }
    let unbind = AccessEdit::Unbind {
        role: "dev".into(),
        user: "cat".into(),
    };
    run_access_edit(one, two, unbind);
    assert_eq!(approval_counts(one, id), (2, 1));
    assert_eq!(
        run_proposal_edit(one, two, &user_author("ann"), publish(id), vec![]),
        Outcome::ProposalRefused(ProposalError::NotApproved)
    );
}
