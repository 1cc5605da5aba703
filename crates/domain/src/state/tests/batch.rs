//! Several changes of configs in one command.

use std::collections::BTreeMap;

use super::support::{Log, Node, Random, authorship, key};
use super::{page, run_command};
use crate::config::batch::{BatchStep, BatchStepError, BatchStepOperation, BatchStepPrecondition};
use crate::config::{GrayError, Publish, PublishPrecondition, Removal, VersionSelector};
use crate::model::{ConfigKey, Md5};
use crate::proposal::PublishedVersion;
use crate::state::{BATCH_STEPS_MAX, Command, Event, FEATURE_LEVEL_MAX, InvalidCommand, Outcome};

/// Returns a node at the feature level that supports batches.
fn node() -> (Node, Log) {
    let (mut node, mut log) = Node::with_session();
    let raised = run_command(&mut node, &mut log, Command::RaiseFeatureLevel(FEATURE_LEVEL_MAX));
    assert_eq!(raised, Outcome::FeatureLevel(FEATURE_LEVEL_MAX));
    (node, log)
}

fn publish(data_id: &str, content: &str, expected: BatchStepPrecondition) -> BatchStep {
    BatchStep::publish(
        Publish::new(key(data_id), content.to_owned(), authorship(1)),
        expected,
    )
}

fn remove(data_id: &str, expected: BatchStepPrecondition) -> BatchStep {
    let removal = Removal {
        key: key(data_id),
        gray_name: None,
        authorship: authorship(2),
    };
    BatchStep::remove(removal, expected)
}

fn config_content(node: &Node, key: &ConfigKey) -> Option<String> {
    let entry = node.reader().get(key)?;
    Some(String::from_utf8(entry.content.to_vec()).expect("a text"))
}

#[test]
fn step_is_rejected_if_only_the_attributes_have_changed() {
    let (mut node, mut log) = node();
    let describe = |description: &str, expected_attributes| {
        let publish = Publish {
            description: Some(description.to_owned()),
            ..Publish::new(key("a"), "same".to_owned(), authorship(1))
        };
        Command::ConfigBatch(vec![BatchStep {
            expected_attributes,
            ..BatchStep::publish(publish, BatchStepPrecondition::Any)
        }])
    };
    let created = run_command(&mut node, &mut log, describe("first", None));
    assert_eq!(created, Outcome::ConfigsChanged(1));
    let published = PublishedVersion::from_stored_versions(&node.reader().all_versions(&key("a")), "");
    let base = published.map(|version| version.attributes_digest());

    let accepted = run_command(&mut node, &mut log, describe("second", base));
    assert_eq!(accepted, Outcome::ConfigsChanged(1));
    let rejected = run_command(&mut node, &mut log, describe("third", base));
    let reason = BatchStepError::PreconditionFailed;
    assert_eq!(rejected, Outcome::BatchRefused { position: 0, reason });
}

#[test]
fn batch_is_applied_in_one_entry() {
    let (mut node, mut log) = node();
    let first = vec![
        publish("a", "one", BatchStepPrecondition::Absent),
        publish("b", "two", BatchStepPrecondition::Any),
    ];
    assert_eq!(
        run_command(&mut node, &mut log, Command::ConfigBatch(first)),
        Outcome::ConfigsChanged(2)
    );
    let second = log.append_command(Command::ConfigBatch(vec![
        publish("a", "more", BatchStepPrecondition::Content(Md5::of(b"one"))),
        remove("b", BatchStepPrecondition::Content(Md5::of(b"two"))),
        remove("nosuch", BatchStepPrecondition::Any),
        publish("c", "three", BatchStepPrecondition::Absent),
    ]));
    let index = second.index();
    let done = node.state_mut().apply(&[second]).expect("applies");
    assert_eq!(done.applied[0].outcome, Outcome::ConfigsChanged(3));
    let reported = done.events.iter().map(|event| match event {
        Event::ConfigChanged { key, index: at, .. } => (key.data_id().to_owned(), *at == index),
        other => panic!("{other:?}"),
    });
    let reported: Vec<_> = reported.collect();
    let expected = ["a", "b", "c"].map(|data_id| (data_id.to_owned(), true));
    assert_eq!(reported, expected);
    let contents = ["a", "b", "c"].map(|data_id| config_content(&node, &key(data_id)));
    assert_eq!(contents, [Some("more".into()), None, Some("three".into())]);
    // Each change has a history row and an audit row, and the IDs differ.
    let rows = ["a", "b", "c"].map(|data_id| {
        node.reader()
            .history(&key(data_id), page(1, 9))
            .expect("reads")
            .items
    });
    assert_eq!(rows.each_ref().map(Vec::len), [2, 2, 1]);
    let [a, b, c] = rows.each_ref().map(|rows| rows[0].id);
    assert!(a < b && b < c, "{a:?} {b:?} {c:?}");
    assert_eq!(node.state().audit.row_range().next, 5);
}

#[test]
fn rejected_step_aborts_entire_batch() {
    let (mut node, mut log) = node();
    run_batch_ok(
        &mut node,
        &mut log,
        vec![publish("a", "one", BatchStepPrecondition::Any)],
    );
    let eleven = (0..11).map(|number| {
        let gray = Publish {
            version: VersionSelector::tag(&format!("t{number}")),
            ..Publish::new(key("gray"), "gray", authorship(1))
        };
        BatchStep::publish(gray, BatchStepPrecondition::Absent)
    });
    let unexpected = BatchStepError::PreconditionFailed;
    let rejected = [
        (
            vec![
                publish("b", "x", BatchStepPrecondition::Any),
                publish("a", "x", BatchStepPrecondition::Absent),
            ],
            1,
            unexpected,
        ),
        (
            vec![
                publish("b", "x", BatchStepPrecondition::Any),
                remove("a", BatchStepPrecondition::Content(Md5([7; 16]))),
            ],
            1,
            unexpected,
        ),
        (
            vec![
                remove("a", BatchStepPrecondition::Any),
                publish("b", "x", BatchStepPrecondition::Content(Md5([7; 16]))),
            ],
            1,
            unexpected,
        ),
        (eleven.collect(), 10, BatchStepError::Gray(GrayError::TooMany)),
    ];
    for (steps, position, reason) in rejected {
        let before = (node.state().digest, node.state().audit.row_range().next);
        let outcome = run_command(&mut node, &mut log, Command::ConfigBatch(steps));
        assert_eq!(outcome, Outcome::BatchRefused { position, reason });
        assert_eq!((node.state().digest, node.state().audit.row_range().next), before);
    }
    assert_eq!(config_content(&node, &key("a")).as_deref(), Some("one"));
    assert_eq!(config_content(&node, &key("b")), None);
}

fn run_batch_ok(node: &mut Node, log: &mut Log, steps: Vec<BatchStep>) {
    let outcome = run_command(node, log, Command::ConfigBatch(steps));
    assert!(matches!(outcome, Outcome::ConfigsChanged(_)), "{outcome:?}");
}

#[test]
fn batch_has_size_limit() {
    let (mut node, mut log) = node();
    let many = |count| vec![remove("a", BatchStepPrecondition::Any); count];
    assert_eq!(
        BATCH_STEPS_MAX, 1_000,
        "older versions apply the same log with this limit"
    );
    assert_eq!(
        run_command(&mut node, &mut log, Command::ConfigBatch(many(1_000))),
        Outcome::ConfigsChanged(0)
    );
    let malformed = Outcome::Refused(InvalidCommand::Malformed);
    assert_eq!(
        run_command(&mut node, &mut log, Command::ConfigBatch(many(1_001))),
        malformed
    );
    let conditional = Publish {
        precondition: PublishPrecondition::Md5(Md5([7; 16])),
        ..Publish::new(key("a"), "one", authorship(1))
    };
    let conditional = vec![BatchStep::publish(conditional, BatchStepPrecondition::Any)];
    assert_eq!(
        run_command(&mut node, &mut log, Command::ConfigBatch(conditional)),
        malformed
    );
}

/// Contents by Data ID and gray version.
type Model = BTreeMap<(ConfigKey, String), String>;

/// Applies a batch to the model. Returns `None` if the batch must be rejected.
fn apply_to_model(model: &Model, steps: &[BatchStep]) -> Option<Model> {
    let mut model = model.clone();
    for step in steps {
        let gray_name = match &step.change {
            BatchStepOperation::Publish(publish) => publish.version.gray_name().to_owned(),
            BatchStepOperation::Remove(removal) => removal.gray_name.clone().unwrap_or_default(),
        };
        let name = (step.key().clone(), gray_name);
        let found = model.get(&name).map(|content| Md5::of(content.as_bytes()));
        let is_expected = match step.expected {
            BatchStepPrecondition::Any => true,
            BatchStepPrecondition::Absent => found.is_none(),
            BatchStepPrecondition::Content(md5) => found == Some(md5),
        };
        if !is_expected {
            return None;
        }
        match &step.change {
            BatchStepOperation::Publish(publish) => {
                let content = String::from_utf8(publish.content.to_vec()).expect("a text");
                model.insert(name, content);
            }
            BatchStepOperation::Remove(_) => drop(model.remove(&name)),
        }
    }
    for key in steps.iter().map(BatchStep::key) {
        let names_gray = steps.iter().any(|it| it.key() == key && it.gray_name().is_some());
        if !model.contains_key(&(key.clone(), String::new())) && !names_gray {
            model.retain(|name, _| name.0 != *key);
        }
    }
    Some(model)
}

fn random_step(random: &mut Random) -> BatchStep {
    let data_id = random.pick_word(&["a", "b", "c", "d"]);
    let contents = ["one", "two"];
    let expected = match random.random_index(8) {
        0 => BatchStepPrecondition::Absent,
        1 => BatchStepPrecondition::Content(Md5::of(random.pick_word(&contents).as_bytes())),
        _ => BatchStepPrecondition::Any,
    };
    let gray = random.one_in_n_chance(4);
    if random.one_in_n_chance(3) {
        let removal = Removal {
            key: key(data_id),
            gray_name: gray.then(|| "tag_t".to_owned()),
            authorship: authorship(1),
        };
        return BatchStep::remove(removal, expected);
    }
    let version = if gray {
        VersionSelector::tag("t")
    } else {
        VersionSelector::Stable
    };
    let publish = Publish {
        version,
        ..Publish::new(key(data_id), random.pick_word(&contents), authorship(1))
    };
    BatchStep::publish(publish, expected)
}

/// A random batch, which may contain a config several times, either has the same effect as its steps in sequence or has
/// no effect. The tables are the same regardless of how the log is split.
#[test]
fn random_batches_are_atomic() {
    for seed in 0..6 {
        let mut random = Random(seed);
        let ((mut node, mut log), (mut other, _)) = (node(), node());
        let mut model = Model::new();
        let mut entries = Vec::new();
        let mut rejected = 0;
        for _ in 0..60 {
            let steps: Vec<_> = (0..random.random_index(6))
                .map(|_| random_step(&mut random))
                .collect();
            let entry = log.append_command(Command::ConfigBatch(steps.clone()));
            let done = node
                .state_mut()
                .apply(std::slice::from_ref(&entry))
                .expect("applies");
            entries.push(entry);
            let outcome = done.applied[0].outcome;
            match apply_to_model(&model, &steps) {
                Some(after) => {
                    assert!(
                        matches!(outcome, Outcome::ConfigsChanged(_)),
                        "seed {seed}: {outcome:?}"
                    );
                    model = after;
                }
                None => {
                    assert!(
                        matches!(outcome, Outcome::BatchRefused { .. }),
                        "seed {seed}: {outcome:?}"
                    );
                    rejected += 1;
                }
            }
            for data_id in ["a", "b", "c", "d"].map(key) {
                let stable = model.get(&(data_id.clone(), String::new()));
                assert_eq!(config_content(&node, &data_id).as_ref(), stable, "seed {seed}");
                let gray = node
                    .reader()
                    .gray_version(&data_id, "tag_t")
                    .map(|gray| gray.content.to_vec());
                let expected = model.get(&(data_id, "tag_t".to_owned()));
                assert_eq!(
                    gray,
                    expected.map(|content| content.clone().into_bytes()),
                    "seed {seed}"
                );
            }
        }
        assert!((5..55).contains(&rejected), "seed {seed}: {rejected} refused");
        other.state_mut().apply(&entries).map(drop).expect("applies");
        assert!(node.rows() == other.rows(), "seed {seed}: tables differ");
        assert_eq!(node.state().digest, other.state().digest, "seed {seed}");
        let node = node.restart(&log);
        assert_eq!(node.state().digest, other.state().digest, "seed {seed}");
    }
}
