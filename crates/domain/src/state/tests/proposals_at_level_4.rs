//! Tests of proposal behavior since feature level 4, and of behavior that must not change below it.

use bytes::Bytes;

use super::proposals::{
    approval_counts, current_content, node_with_approval_rule, node_with_rule_at_level, open_proposal,
    publish, rules, run_access_edit, run_as_author, run_proposal_edit, user_author,
};
use super::run_command;
use super::support::{Log, Node, authorship, key};
use crate::access::{Account, DirectoryEdit as AccessEdit, ExternalLogin, ExternalUser, PasswordHash};
use crate::ai::prompts_and_skills::{AiResourceWrite, Content, Key, Kind, Resource};
use crate::config::batch::{BatchStep, BatchStepPrecondition};
use crate::config::{Publish, Removal};
use crate::model::{Md5, NamespaceId};
use crate::proposal::review::ProposalView;
use crate::proposal::{EXTERNAL_ROLES_TTL_MS, Edit, PROPOSAL_RETENTION_MS, ProposalError, ScheduledTime};
use crate::state::{Author, Command, Outcome, ProposalEdit};

struct Cluster(Node, Log);

impl Cluster {
    /// Creates a cluster at this feature level in which changes of the config `a` need one approval.
    fn with_feature_level(level: u32) -> Cluster {
        let (node, log) = node_with_rule_at_level(level);
        Cluster(node, log)
    }

    fn run_edit(&mut self, author: &Author, change: Edit) -> Outcome {
        run_proposal_edit(&mut self.0, &mut self.1, author, change, Vec::new())
    }

    fn run_edit_ok(&mut self, user: &str, change: Edit) {
        let outcome = self.run_edit(&user_author(user), change);
        assert!(matches!(outcome, Outcome::ProposalDone(_)), "{outcome:?}");
    }

    fn run_access_edit(&mut self, change: AccessEdit) {
        run_access_edit(&mut self.0, &mut self.1, change);
    }

    fn recreate_user(&mut self, user: &str) {
        self.run_access_edit(AccessEdit::DeleteUser(user.into()));
        let password = PasswordHash::from_stored_hash("$2a$10$new");
        self.run_access_edit(AccessEdit::CreateUser {
            user: user.into(),
            password,
        });
        self.run_access_edit(AccessEdit::Bind {
            role: "dev".into(),
            user: user.into(),
        });
    }

    /// Proposes a change to the initial content of `a`, approved by bob.
    fn approved_proposal(&mut self, author: &str, publish: Publish, at_ms: Option<i64>) -> u64 {
        let step = BatchStep::publish(publish, BatchStepPrecondition::Content(Md5::of(b"one")));
        let outcome = run_proposal_edit(
            &mut self.0,
            &mut self.1,
            &user_author(author),
            open_proposal_edit(at_ms),
            vec![step],
        );
        let Outcome::ProposalDone(id) = outcome else {
            panic!("{outcome:?}")
        };
        self.run_edit_ok("bob", Edit::Approve { id, revision: id });
        id
    }

    fn publish_at_time(&mut self, id: u64, now_ms: i64) -> Outcome {
        self.run_edit(
            &Author {
                now_ms,
                ..Author::default()
            },
            publish_edit(id, true),
        )
    }

    fn proposal_view(&self, id: u64) -> ProposalView {
        let reader = self.0.reader();
        let proposal = reader.proposal(id).expect("reads").expect("a proposal");
        reader.proposal_views(vec![proposal], 9).expect("reads").remove(0)
    }

    fn warnings(&self, id: u64) -> String {
        self.0
            .reader()
            .proposal_warnings(&self.proposal_view(id), 9)
            .expect("reads")
            .join("\n")
    }
}

fn open_proposal_edit(at_ms: Option<i64>) -> Edit {
    Edit::Open {
        subject: None,
        reason: "why".to_owned(),
        rules: None,
        time: at_ms.map(|at_ms| ScheduledTime {
            at_ms,
            is_guarded: true,
        }),
        warnings: Vec::new(),
    }
}

fn publish_edit(id: u64, is_due: bool) -> Edit {
    Edit::Publish {
        id,
        revision: id,
        is_due,
        only_removes: false,
    }
}

fn emergency_author() -> Author {
    Author {
        emergency: "fire".to_owned(),
        ..user_author("eve")
    }
}

#[test]
fn recreated_account_inherits_no_approvals_or_authorship() {
    for (level, counts) in [(3, (1, 1)), (4, (2, 0))] {
        let mut cluster = Cluster::with_feature_level(level);
        let id = cluster.approved_proposal("ann", publish("two"), None);
        cluster.recreate_user("ann");
        cluster.recreate_user("bob");
        assert_eq!(approval_counts(&cluster.0, id), counts);
        // After the feature level is raised, a recreated account also loses its rights to proposals opened before the
        // upgrade.
        let _raised = run_command(&mut cluster.0, &mut cluster.1, Command::RaiseFeatureLevel(4));
        assert_eq!(approval_counts(&cluster.0, id), (2, 0));
        let reader = cluster.0.reader();
        assert!(
            !cluster
                .proposal_view(id)
                .proposal
                .is_author("ann", reader.approval_context(&reader.access_directory(), 9))
        );
    }
    let mut cluster = Cluster::with_feature_level(4);
    let id = cluster.approved_proposal("ann", publish("two"), Some(50));
    cluster.run_edit_ok("cat", Edit::Approve { id, revision: id });
    cluster.recreate_user("ann");
    assert_eq!(
        cluster.publish_at_time(id, 50),
        Outcome::ProposalRefused(ProposalError::NotAllowed)
    );
}

#[test]
fn level_3_proposal_has_no_new_fields_and_publishes_after_upgrade() {
    let mut cluster = Cluster::with_feature_level(3);
    let id = cluster.approved_proposal("ann", publish("two"), Some(50));
    let row = serde_json::to_string(&cluster.proposal_view(id).proposal).expect("JSON");
    for field in [
        "account",
        "revisedMs",
        "keptBytes",
        "oldAttributes",
        "after",
        "resourceRevision",
    ] {
        assert!(!row.contains(field), "{field} in {row}");
    }
    let _raised = run_command(&mut cluster.0, &mut cluster.1, Command::RaiseFeatureLevel(4));
    assert_eq!(cluster.publish_at_time(id, 50), Outcome::ProposalDone(id));
    assert_eq!(current_content(&cluster.0), "two");
}

#[test]
fn ended_proposal_keeps_contents_until_dropped() {
    for (level, kept) in [(3, 0), (4, 1)] {
        let mut cluster = Cluster::with_feature_level(level);
        let id = cluster.approved_proposal("ann", publish("two"), None);
        cluster.run_edit_ok("ann", publish_edit(id, false));
        let review = |cluster: &Cluster| {
            cluster
                .0
                .reader()
                .contents_for_review(&cluster.proposal_view(id).proposal)
                .expect("reads")
        };
        assert_eq!(review(&cluster).len(), kept);
        if level == 4 {
            let one = review(&cluster).remove(0);
            assert_eq!(
                (one.base.as_deref(), one.content.as_deref()),
                (Some("one"), Some("two"))
            );
            cluster.run_edit_ok("", Edit::DropTexts { id });
            cluster.run_edit_ok(
                "bob",
                Edit::Comment {
                    id,
                    text: "late".to_owned(),
                },
            );
            assert_eq!(
                (
                    review(&cluster).len(),
                    cluster.proposal_view(id).proposal.kept_bytes
                ),
                (0, 0)
            );
        }
    }
}

#[test]
fn attributes_are_protected_like_content() {
    for (level, is_guarded) in [(3, false), (4, true)] {
        let mut cluster = Cluster::with_feature_level(level);
        let id = cluster.approved_proposal("ann", publish("two"), None);
        let described = Publish {
            description: Some("ask the shop".to_owned()),
            ..publish("one")
        };
        let _put = run_as_author(
            &mut cluster.0,
            &mut cluster.1,
            &emergency_author(),
            &Command::ConfigPut(Box::new(described)),
        );
        assert_eq!(cluster.proposal_view(id).is_outdated, is_guarded);
        let outcome = cluster.run_edit(&user_author("ann"), publish_edit(id, false));
        assert_eq!(
            matches!(outcome, Outcome::BatchRefused { .. }),
            is_guarded,
            "{outcome:?}"
        );
    }
}

#[test]
fn author_is_limited_to_50_open_proposals() {
    for (level, is_limited) in [(3, false), (4, true)] {
        let Cluster(mut node, mut log) = Cluster::with_feature_level(level);
        let ids: Vec<_> = (0..50)
            .map(|_| open_proposal(&mut node, &mut log, "ann", "two"))
            .collect();
        let step = BatchStep::publish(publish("two"), BatchStepPrecondition::Any);
        let outcome = run_proposal_edit(
            &mut node,
            &mut log,
            &user_author("ann"),
            open_proposal_edit(None),
            vec![step],
        );
        assert_eq!(
            outcome == Outcome::ProposalRefused(ProposalError::TooManyOwn),
            is_limited
        );
        open_proposal(&mut node, &mut log, "bob", "two");
        if is_limited {
            let close = Edit::Close {
                id: ids[0],
                revision: ids[0],
            };
            let closed = run_proposal_edit(&mut node, &mut log, &Author::default(), close, Vec::new());
            assert_eq!(closed, Outcome::ProposalDone(ids[0]));
        }
        open_proposal(&mut node, &mut log, "ann", "two");
    }
}

#[test]
fn scheduled_changes_chain_regardless_of_creation_order() {
    let mut cluster = Cluster::with_feature_level(4);
    let described = Publish {
        description: Some("sale".to_owned()),
        ..publish("at 20")
    };
    let last = cluster.approved_proposal("ann", publish("at 30"), Some(30));
    let first = cluster.approved_proposal("ann", publish("at 10"), Some(10));
    let second = cluster.approved_proposal("cat", described, Some(20));
    for earlier in [first, second] {
        let expected = format!("proposal {earlier} is scheduled to change");
        assert!(cluster.warnings(last).contains(&expected));
    }
    for (id, at_ms) in [(first, 10), (second, 20), (last, 30)] {
        assert!(!cluster.proposal_view(last).is_outdated);
        assert_eq!(cluster.publish_at_time(id, at_ms), Outcome::ProposalDone(id));
        assert_eq!(current_content(&cluster.0), format!("at {at_ms}"));
    }
}

#[test]
fn later_schedule_does_not_publish_withdrawn_content() {
    let mut cluster = Cluster::with_feature_level(4);
    let older = cluster.approved_proposal("ann", publish("older"), Some(30));
    let first = cluster.approved_proposal("ann", publish("one, two"), Some(10));
    let second = cluster.approved_proposal("ann", publish("one, two, three"), Some(20));
    cluster.run_edit_ok("ann", Edit::Withdraw { id: first });
    assert!(cluster.proposal_view(second).is_outdated);
    assert!(matches!(
        cluster.publish_at_time(second, 20),
        Outcome::BatchRefused { .. }
    ));
    assert_eq!(cluster.publish_at_time(older, 30), Outcome::ProposalDone(older));
}

#[test]
fn external_roles_expire_after_30_days_or_on_deactivation() {
    let account = Account {
        source: "ldap".into(),
        id: "7".into(),
        name: "Lin".into(),
    };
    let login = AccessEdit::ExternalLogin(ExternalLogin {
        user: "lin".into(),
        external: ExternalUser {
            account: account.clone(),
            roles: ["dev".into()].into(),
            groups_missing: false,
            login_ms: 1,
            is_deactivated: false,
            is_login_disabled: false,
        },
    });
    let answer = |login_ms| AccessEdit::AccountStatus {
        account: account.clone(),
        login_ms,
    };
    let mut cluster = Cluster::with_feature_level(4);
    let at_ms = EXTERNAL_ROLES_TTL_MS + 100;
    cluster.run_access_edit(AccessEdit::CreateFirstAdmin {
        user: "nacos".into(),
        password: PasswordHash::from_stored_hash("$2a$10$first"),
    });
    cluster.run_access_edit(login.clone());
    let id = cluster.approved_proposal("lin", publish("two"), Some(at_ms));
    let rejected = Outcome::ProposalRefused(ProposalError::NotAllowed);
    assert!(cluster.warnings(id).contains("30 days"));
    assert_eq!(cluster.publish_at_time(id, at_ms), rejected);
    cluster.run_access_edit(answer(Some(100)));
    assert_eq!(cluster.warnings(id), "");
    cluster.run_access_edit(answer(None));
    assert_eq!(cluster.publish_at_time(id, at_ms), rejected);
    cluster.run_access_edit(login);
    assert_eq!(cluster.publish_at_time(id, 50), Outcome::ProposalDone(id));
}

const PROMPT_CONTENT: &[u8] = br#"{"template":"be brief","variables":[]}"#;

fn prompt(expected: u64) -> Box<AiResourceWrite> {
    let content = Content {
        bytes: Bytes::from_static(PROMPT_CONTENT),
        md5: Md5::of(PROMPT_CONTENT),
        author: "ann".into(),
        message: "".into(),
        now_ms: 1,
    };
    let mut resource = Resource::default();
    let (_, contents) = resource.create_draft(None, false, content).expect("a draft");
    let key = Key {
        kind: Kind::Prompt,
        namespace: NamespaceId::default(),
        name: "system".into(),
    };
    Box::new(AiResourceWrite {
        key,
        expected,
        resource: Some(resource),
        contents,
    })
}

#[test]
fn rule_applies_to_named_prompts_at_level_4() {
    let mut named = rules(1);
    named.rules.push(named.rules[0].clone());
    named.rules[1].group_name = "prompt".to_owned();
    let mut cluster = Cluster::with_feature_level(3);
    cluster.run_edit_ok("ann", Edit::SetRules(named.clone()));
    let _raised = run_command(&mut cluster.0, &mut cluster.1, Command::RaiseFeatureLevel(4));
    let put = |cluster: &mut Cluster, author: Author, expected| {
        run_as_author(
            &mut cluster.0,
            &mut cluster.1,
            &author,
            &Command::Resource(prompt(expected)),
        )
    };
    assert_eq!(
        put(&mut cluster, user_author("ann"), 1),
        Outcome::ResourceRefused,
        "no rule covers it"
    );
    cluster.run_edit_ok("ann", Edit::SetRules(named));
    assert_eq!(put(&mut cluster, user_author("ann"), 0), Outcome::ApprovalMissing);
    assert_eq!(
        put(&mut cluster, emergency_author(), 1),
        Outcome::ResourceRefused,
        "it gets past the rule"
    );

    let command = Command::Proposal(Box::new(ProposalEdit {
        resource: Some(prompt(0)),
        ..open_proposal_edit(None).into()
    }));
    let ids = [(); 2].map(|()| {
        match run_as_author(&mut cluster.0, &mut cluster.1, &user_author("ann"), &command) {
            Outcome::ProposalDone(id) => id,
            other => panic!("{other:?}"),
        }
    });
    let review = cluster
        .0
        .reader()
        .contents_for_review(&cluster.proposal_view(ids[0]).proposal)
        .expect("reads");
    assert!(
        review[0]
            .content
            .as_ref()
            .is_some_and(|text| text.contains("be brief")),
        "{review:?}"
    );
    let early = cluster.run_edit(&user_author("ann"), publish_edit(ids[0], false));
    assert_eq!(early, Outcome::ProposalRefused(ProposalError::NotApproved));
    for (id, outcome) in [
        (ids[0], Outcome::ProposalDone(ids[0])),
        (ids[1], Outcome::ResourceRefused),
    ] {
        cluster.run_edit_ok("bob", Edit::Approve { id, revision: id });
        assert_eq!(
            cluster.run_edit(&user_author("ann"), publish_edit(id, false)),
            outcome
        );
    }
    assert!(cluster.proposal_view(ids[1]).is_outdated);
    let stored = cluster
        .0
        .reader()
        .resource_content(&prompt(0).key, "0.0.1")
        .expect("reads");
    assert_eq!(stored.as_deref(), Some(PROMPT_CONTENT));
}

#[test]
fn unapprovable_proposal_warning_includes_remedy() {
    let (node, log) = node_with_approval_rule();
    let mut cluster = Cluster(node, log);
    let id = open_proposal(&mut cluster.0, &mut cluster.1, "ann", "two");
    for user in ["bob", "cat", "eve"] {
        assert_eq!(cluster.warnings(id), "");
        cluster.recreate_user(user);
    }
    assert!(cluster.warnings(id).contains("ROLE_EMERGENCY"));
}

#[test]
fn nearly_full_disk_accepts_closing_and_removal_edits() {
    let accepts = |edit: Edit, steps: &[BatchStep]| {
        Command::Proposal(Box::new(ProposalEdit {
            steps: steps.to_vec(),
            ..edit.into()
        }))
        .is_allowed_on_full_disk()
    };
    let removal = Removal {
        key: key("a"),
        gray_name: None,
        authorship: authorship(1),
    };
    let steps = [
        BatchStep::remove(removal, BatchStepPrecondition::Any),
        BatchStep::publish(publish("x"), BatchStepPrecondition::Any),
    ];
    assert!(accepts(open_proposal_edit(None), &steps[..1]) && !accepts(open_proposal_edit(None), &steps));
    assert!(accepts(Edit::Withdraw { id: 1 }, &[]) && accepts(Edit::Approve { id: 1, revision: 1 }, &[]));
    assert!(accepts(
        Edit::Reject {
            id: 1,
            text: String::new()
        },
        &[]
    ));
    assert!(!accepts(publish_edit(1, false), &[]));
}

#[test]
fn cleanup_closes_outdated_proposals_and_drops_old_content() {
    let mut cluster = Cluster::with_feature_level(4);
    let [published, outdated] =
        ["two", "three"].map(|text| cluster.approved_proposal("ann", publish(text), None));
    cluster.run_edit_ok("ann", publish_edit(published, false));
    open_proposal(&mut cluster.0, &mut cluster.1, "ann", "still possible");
    let old = |now_ms| cluster.0.reader().proposal_cleanup_edits(now_ms).expect("reads");
    assert_eq!(old(PROPOSAL_RETENTION_MS), []);
    let close = Edit::Close {
        id: outdated,
        revision: outdated,
    };
    assert_eq!(
        old(PROPOSAL_RETENTION_MS + 10),
        [Edit::DropTexts { id: published }, close]
    );
}
