//! Tests of proposal behavior since feature level 4, and of behavior that must not change below it.

use bytes::Bytes;

use super::proposals::{
    access, approvals_of, by, edit, guarded, guarded_at, opened, person, publish, rules, text,
};
use super::run;
use super::support::{Log, Node, authorship, key};
use crate::access::{Account, CompanyLogin, CompanyUser, Edit as AccessEdit, PasswordHash};
use crate::ai::resource::{Content, Key, Kind, Put, Resource};
use crate::config::batch::{Expected, Step};
use crate::config::{Publish, Removal};
use crate::model::{Md5, NamespaceId};
use crate::proposal::review::ShownProposal;
use crate::proposal::{COMPANY_ROLES_MS, Edit, KEPT_MS, ProposalRefusal, Time};
use crate::state::{Author, Command, LEVEL_3, LEVEL_4, Outcome, ProposalEdit};

struct Cluster(Node, Log);

impl Cluster {
    /// Changes of the config `a` need one approval.
    fn at(level: u32) -> Cluster {
        let (node, log) = guarded_at(level);
        Cluster(node, log)
    }

    fn act(&mut self, author: &Author, change: Edit) -> Outcome {
        edit(&mut self.0, &mut self.1, author, change, Vec::new())
    }

    fn done(&mut self, user: &str, change: Edit) {
        let outcome = self.act(&person(user), change);
        assert!(matches!(outcome, Outcome::ProposalDone(_)), "{outcome:?}");
    }

    fn access(&mut self, change: AccessEdit) {
        access(&mut self.0, &mut self.1, change);
    }

    fn make_again(&mut self, user: &str) {
        self.access(AccessEdit::DeleteUser(user.into()));
        let password = PasswordHash::stored("$2a$10$new");
        self.access(AccessEdit::CreateUser {
            user: user.into(),
            password,
        });
        self.access(AccessEdit::Bind {
            role: "dev".into(),
            user: user.into(),
        });
    }

    /// Proposes a change to the initial content of `a`, approved by bob.
    fn approved(&mut self, author: &str, publish: Publish, at_ms: Option<i64>) -> u64 {
        let step = Step::publish(publish, Expected::Content(Md5::of(b"one")));
        let outcome = edit(&mut self.0, &mut self.1, &person(author), open(at_ms), vec![step]);
        let Outcome::ProposalDone(id) = outcome else {
            panic!("{outcome:?}")
        };
        self.done("bob", Edit::Approve { id, revision: id });
        id
    }

    fn publish_at(&mut self, id: u64, now_ms: i64) -> Outcome {
        self.act(
            &Author {
                now_ms,
                ..Author::default()
            },
            publishing(id, true),
        )
    }

    fn shown(&self, id: u64) -> ShownProposal {
        let reader = self.0.reader();
        let proposal = reader.proposal(id).expect("reads").expect("a proposal");
        reader.show_proposals(vec![proposal], 9).expect("reads").remove(0)
    }

    fn warnings(&self, id: u64) -> String {
        self.0
            .reader()
            .proposal_warnings(&self.shown(id), 9)
            .expect("reads")
            .join("\n")
    }
}

fn open(at_ms: Option<i64>) -> Edit {
    Edit::Open {
        subject: None,
        reason: "why".to_owned(),
        rules: None,
        time: at_ms.map(|at_ms| Time {
            at_ms,
            is_guarded: true,
        }),
    }
}

fn publishing(id: u64, is_due: bool) -> Edit {
    Edit::Publish {
        id,
        revision: id,
        is_due,
        only_removes: false,
    }
}

fn emergency() -> Author {
    Author {
        emergency: "fire".to_owned(),
        ..person("eve")
    }
}

#[test]
fn a_new_account_inherits_nothing_of_a_deleted_one() {
    for (level, counts) in [(LEVEL_3, (1, 1)), (LEVEL_4, (2, 0))] {
        let mut cluster = Cluster::at(level);
        let id = cluster.approved("ann", publish("two"), None);
        cluster.make_again("ann");
        cluster.make_again("bob");
        assert_eq!(approvals_of(&cluster.0, id), counts);
        // The same applies to this proposal once the level is raised.
        let _raised = run(
            &mut cluster.0,
            &mut cluster.1,
            Command::RaiseFeatureLevel(LEVEL_4),
        );
        assert_eq!(approvals_of(&cluster.0, id), (2, 0));
        let reader = cluster.0.reader();
        assert!(
            !cluster
                .shown(id)
                .proposal
                .is_by("ann", reader.people(&reader.access(), 9))
        );
    }
    let mut cluster = Cluster::at(LEVEL_4);
    let id = cluster.approved("ann", publish("two"), Some(50));
    cluster.done("cat", Edit::Approve { id, revision: id });
    cluster.make_again("ann");
    assert_eq!(
        cluster.publish_at(id, 50),
        Outcome::ProposalRefused(ProposalRefusal::NotAllowed)
    );
}

#[test]
fn a_proposal_of_level_3_has_no_new_fields_and_is_published_after_the_raise() {
    let mut cluster = Cluster::at(LEVEL_3);
    let id = cluster.approved("ann", publish("two"), Some(50));
    let row = serde_json::to_string(&cluster.shown(id).proposal).expect("JSON");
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
    let _raised = run(
        &mut cluster.0,
        &mut cluster.1,
        Command::RaiseFeatureLevel(LEVEL_4),
    );
    assert_eq!(cluster.publish_at(id, 50), Outcome::ProposalDone(id));
    assert_eq!(text(&cluster.0), "two");
}

#[test]
fn texts_stay_after_the_end_until_they_are_dropped() {
    for (level, kept) in [(LEVEL_3, 0), (LEVEL_4, 1)] {
        let mut cluster = Cluster::at(level);
        let id = cluster.approved("ann", publish("two"), None);
        cluster.done("ann", publishing(id, false));
        let review = |cluster: &Cluster| {
            cluster
                .0
                .reader()
                .review(&cluster.shown(id).proposal)
                .expect("reads")
        };
        assert_eq!(review(&cluster).len(), kept);
        if level == LEVEL_4 {
            let one = review(&cluster).remove(0);
            assert_eq!(
                (one.base.as_deref(), one.content.as_deref()),
                (Some("one"), Some("two"))
            );
            cluster.done("", Edit::DropTexts { id });
            cluster.done(
                "bob",
                Edit::Comment {
                    id,
                    text: "late".to_owned(),
                },
            );
            assert_eq!(
                (review(&cluster).len(), cluster.shown(id).proposal.kept_bytes),
                (0, 0)
            );
        }
    }
}

#[test]
fn attributes_are_guarded_as_texts_are() {
    for (level, is_guarded) in [(LEVEL_3, false), (LEVEL_4, true)] {
        let mut cluster = Cluster::at(level);
        let id = cluster.approved("ann", publish("two"), None);
        let described = Publish {
            description: Some("ask the shop".to_owned()),
            ..publish("one")
        };
        let _put = by(
            &mut cluster.0,
            &mut cluster.1,
            &emergency(),
            &Command::ConfigPut(Box::new(described)),
        );
        assert_eq!(cluster.shown(id).is_outdated, is_guarded);
        let outcome = cluster.act(&person("ann"), publishing(id, false));
        assert_eq!(
            matches!(outcome, Outcome::BatchRefused { .. }),
            is_guarded,
            "{outcome:?}"
        );
    }
}

#[test]
fn an_author_has_50_open_proposals() {
    for (level, is_limited) in [(LEVEL_3, false), (LEVEL_4, true)] {
        let Cluster(mut node, mut log) = Cluster::at(level);
        let ids: Vec<_> = (0..50)
            .map(|_| opened(&mut node, &mut log, "ann", "two"))
            .collect();
        let step = Step::publish(publish("two"), Expected::Anything);
        let outcome = edit(&mut node, &mut log, &person("ann"), open(None), vec![step]);
        assert_eq!(
            outcome == Outcome::ProposalRefused(ProposalRefusal::TooManyOwn),
            is_limited
        );
        opened(&mut node, &mut log, "bob", "two");
        let close = Edit::Close {
            id: ids[0],
            revision: ids[0],
        };
        let closed = edit(&mut node, &mut log, &Author::default(), close, Vec::new());
        assert_eq!(closed == Outcome::ProposalDone(ids[0]), level == LEVEL_4);
        opened(&mut node, &mut log, "ann", "two");
    }
}

#[test]
fn given_times_for_one_config_follow_each_other_in_whatever_order_they_were_set() {
    let mut cluster = Cluster::at(LEVEL_4);
    let described = Publish {
        description: Some("sale".to_owned()),
        ..publish("at 20")
    };
    let last = cluster.approved("ann", publish("at 30"), Some(30));
    let first = cluster.approved("ann", publish("at 10"), Some(10));
    let second = cluster.approved("cat", described, Some(20));
    assert!(
        cluster
            .warnings(last)
            .starts_with(&format!("proposal {second} is scheduled to change"))
    );
    for (id, at_ms) in [(first, 10), (second, 20), (last, 30)] {
        assert!(!cluster.shown(last).is_outdated);
        assert_eq!(cluster.publish_at(id, at_ms), Outcome::ProposalDone(id));
        assert_eq!(text(&cluster.0), format!("at {at_ms}"));
    }
}

#[test]
fn a_later_time_does_not_publish_what_was_withdrawn() {
    let mut cluster = Cluster::at(LEVEL_4);
    let older = cluster.approved("ann", publish("older"), Some(30));
    let first = cluster.approved("ann", publish("one, two"), Some(10));
    let second = cluster.approved("ann", publish("one, two, three"), Some(20));
    cluster.done("ann", Edit::Withdraw { id: first });
    assert!(cluster.shown(second).is_outdated);
    assert!(matches!(
        cluster.publish_at(second, 20),
        Outcome::BatchRefused { .. }
    ));
    assert_eq!(cluster.publish_at(older, 30), Outcome::ProposalDone(older));
}

#[test]
fn roles_from_the_company_count_for_30_days_and_not_for_who_has_left() {
    let account = Account {
        source: "ldap".into(),
        id: "7".into(),
        name: "Lin".into(),
    };
    let login = AccessEdit::CompanyLogin(CompanyLogin {
        user: "lin".into(),
        company: CompanyUser {
            account: account.clone(),
            roles: ["dev".into()].into(),
            lacks_groups: false,
            login_ms: 1,
            has_left: false,
        },
    });
    let answer = |login_ms| AccessEdit::CompanyAnswer {
        account: account.clone(),
        login_ms,
    };
    let (mut cluster, at_ms) = (Cluster::at(LEVEL_4), COMPANY_ROLES_MS + 100);
    cluster.access(AccessEdit::Begin {
        user: "nacos".into(),
        password: PasswordHash::stored("$2a$10$first"),
    });
    cluster.access(login.clone());
    let id = cluster.approved("lin", publish("two"), Some(at_ms));
    let refused = Outcome::ProposalRefused(ProposalRefusal::NotAllowed);
    assert!(cluster.warnings(id).contains("30 days"));
    assert_eq!(cluster.publish_at(id, at_ms), refused);
    cluster.access(answer(Some(100)));
    assert_eq!(cluster.warnings(id), "");
    cluster.access(answer(None));
    assert_eq!(cluster.publish_at(id, at_ms), refused);
    cluster.access(login);
    assert_eq!(cluster.publish_at(id, 50), Outcome::ProposalDone(id));
}

const PROMPT: &[u8] = br#"{"template":"be brief","variables":[]}"#;

fn prompt(expected: u64) -> Box<Put> {
    let content = Content {
        bytes: Bytes::from_static(PROMPT),
        md5: Md5::of(PROMPT),
        author: "ann".into(),
        message: "".into(),
        now_ms: 1,
    };
    let mut resource = Resource::default();
    let (_, contents) = resource.make_draft(None, false, content).expect("a draft");
    let key = Key {
        kind: Kind::Prompt,
        namespace: NamespaceId::default(),
        name: "system".into(),
    };
    Box::new(Put {
        key,
        expected,
        resource: Some(resource),
        contents,
    })
}

#[test]
fn a_rule_covers_prompts_if_it_names_them_at_level_4() {
    let mut named = rules(1);
    named.rules.push(named.rules[0].clone());
    named.rules[1].group_name = "prompt".to_owned();
    let mut cluster = Cluster::at(LEVEL_3);
    cluster.done("ann", Edit::SetRules(named.clone()));
    let _raised = run(
        &mut cluster.0,
        &mut cluster.1,
        Command::RaiseFeatureLevel(LEVEL_4),
    );
    let put = |cluster: &mut Cluster, author: Author, expected| {
        by(
            &mut cluster.0,
            &mut cluster.1,
            &author,
            &Command::Resource(prompt(expected)),
        )
    };
    assert_eq!(
        put(&mut cluster, person("ann"), 1),
        Outcome::ResourceRefused,
        "no rule covers it"
    );
    cluster.done("ann", Edit::SetRules(named));
    assert_eq!(put(&mut cluster, person("ann"), 0), Outcome::ApprovalMissing);
    assert_eq!(
        put(&mut cluster, emergency(), 1),
        Outcome::ResourceRefused,
        "it gets past the rule"
    );

    let command = Command::Proposal(Box::new(ProposalEdit {
        resource: Some(prompt(0)),
        ..open(None).into()
    }));
    let ids = [(); 2].map(
        |()| match by(&mut cluster.0, &mut cluster.1, &person("ann"), &command) {
            Outcome::ProposalDone(id) => id,
            other => panic!("{other:?}"),
        },
    );
    let review = cluster
        .0
        .reader()
        .review(&cluster.shown(ids[0]).proposal)
        .expect("reads");
    assert!(
        review[0]
            .content
            .as_ref()
            .is_some_and(|text| text.contains("be brief")),
        "{review:?}"
    );
    let early = cluster.act(&person("ann"), publishing(ids[0], false));
    assert_eq!(early, Outcome::ProposalRefused(ProposalRefusal::NotApproved));
    for (id, outcome) in [
        (ids[0], Outcome::ProposalDone(ids[0])),
        (ids[1], Outcome::ResourceRefused),
    ] {
        cluster.done("bob", Edit::Approve { id, revision: id });
        assert_eq!(cluster.act(&person("ann"), publishing(id, false)), outcome);
    }
    assert!(cluster.shown(ids[1]).is_outdated);
    let stored = cluster
        .0
        .reader()
        .resource_content(&prompt(0).key, "0.0.1")
        .expect("reads");
    assert_eq!(stored.as_deref(), Some(PROMPT));
}

#[test]
fn a_proposal_that_nobody_can_approve_names_the_way_out() {
    let (node, log) = guarded();
    let mut cluster = Cluster(node, log);
    let id = opened(&mut cluster.0, &mut cluster.1, "ann", "two");
    for user in ["bob", "cat", "eve"] {
        assert_eq!(cluster.warnings(id), "");
        cluster.make_again(user);
    }
    assert!(cluster.warnings(id).contains("ROLE_EMERGENCY"));
}

#[test]
fn a_nearly_full_disk_accepts_what_ends_a_proposal_or_removes() {
    let accepts = |edit: Edit, steps: &[Step]| {
        Command::Proposal(Box::new(ProposalEdit {
            steps: steps.to_vec(),
            ..edit.into()
        }))
        .frees_space()
    };
    let removal = Removal {
        key: key("a"),
        variant: None,
        authorship: authorship(1),
    };
    let steps = [
        Step::remove(removal, Expected::Anything),
        Step::publish(publish("x"), Expected::Anything),
    ];
    assert!(accepts(open(None), &steps[..1]) && !accepts(open(None), &steps));
    assert!(accepts(Edit::Withdraw { id: 1 }, &[]) && accepts(Edit::Approve { id: 1, revision: 1 }, &[]));
    assert!(accepts(
        Edit::Reject {
            id: 1,
            text: String::new()
        },
        &[]
    ));
    assert!(!accepts(publishing(1, false), &[]));
}

#[test]
fn after_30_days_outdated_proposals_are_closed_and_ended_ones_lose_their_texts() {
    let mut cluster = Cluster::at(LEVEL_4);
    let [published, outdated] = ["two", "three"].map(|text| cluster.approved("ann", publish(text), None));
    cluster.done("ann", publishing(published, false));
    opened(&mut cluster.0, &mut cluster.1, "ann", "still possible");
    let old = |now_ms| cluster.0.reader().old_proposals(now_ms).expect("reads");
    assert_eq!(old(KEPT_MS), []);
    let close = Edit::Close {
        id: outdated,
        revision: outdated,
    };
    assert_eq!(old(KEPT_MS + 10), [Edit::DropTexts { id: published }, close]);
}
