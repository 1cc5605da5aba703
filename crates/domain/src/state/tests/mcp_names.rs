//! A namespace has one MCP server with a name.

use std::collections::BTreeMap;

use super::run_command;
use super::support::{Node, Random, authorship};
use crate::ai::mcp::{MCP_SUMMARY_GROUP, summary_data_id};
use crate::config::batch::{BatchStep, BatchStepError, BatchStepPrecondition};
use crate::config::{Publish, Removal};
use crate::model::{ConfigKey, NamespaceId};
use crate::state::{Command, Outcome};

/// The name of each server, by the key of its summary.
type Names = BTreeMap<ConfigKey, &'static str>;

fn summary_key(namespace: &str, id: &str) -> ConfigKey {
    ConfigKey::new(
        &NamespaceId::new(namespace),
        MCP_SUMMARY_GROUP,
        &summary_data_id(id),
    )
}

fn publish(key: &ConfigKey, name: &str) -> Publish {
    Publish::new(key.clone(), format!(r#"{{"name":"{name}"}}"#), authorship(1))
}

/// Builds a command that names or deletes some servers.
fn command(changes: &[(ConfigKey, Option<&'static str>)]) -> Command {
    if let [(key, Some(name))] = changes {
        return Command::ConfigPut(Box::new(publish(key, name)));
    }
    let steps = changes.iter().map(|(key, name)| match name {
        Some(name) => BatchStep::publish(publish(key, name), BatchStepPrecondition::Any),
        None => {
            let removal = Removal {
                key: key.clone(),
                gray_name: None,
                authorship: authorship(1),
            };
            BatchStep::remove(removal, BatchStepPrecondition::Any)
        }
    });
    Command::ConfigBatch(steps.collect())
}

/// Applies the changes to the model, unless a server would get the name of another one.
fn apply_to_model(names: &mut Names, changes: &[(ConfigKey, Option<&'static str>)]) -> bool {
    let mut after = names.clone();
    for (key, name) in changes {
        match name {
            Some(name) => after.insert(key.clone(), name),
            None => after.remove(key),
        };
    }

    let has_namesake = |key: &ConfigKey, name: &str| {
        let mut others = after
            .iter()
            .filter(|(other, _)| *other != key && other.namespace() == key.namespace());
        others.any(|(_, other_name)| *other_name == name)
    };
    let mut renamed = after.iter().filter(|(key, name)| names.get(*key) != Some(*name));
    if renamed.any(|(key, name)| has_namesake(key, name)) {
        return false;
    }
    *names = after;
    true
}

fn is_name_taken(outcome: Outcome) -> bool {
    matches!(
        outcome,
        Outcome::BatchRefused {
            reason: BatchStepError::NameTaken,
            ..
        }
    )
}

/// Starts with duplicates from level 8. Several commands are applied at once, so that some decisions depend on changes
/// that are not committed yet.
#[test]
fn random_changes_create_no_namesake() {
    for seed in 1..=5 {
        let mut random = Random(seed);
        let (mut node, mut log) = Node::at_level(8);
        let mut names = Names::new();
        for id in ["a", "b"] {
            let changes = [(summary_key("prod", id), Some("weather"))];
            assert!(run_command(&mut node, &mut log, command(&changes)).is_change_applied());
            names.insert(summary_key("prod", id), "weather");
        }
        let raised = run_command(&mut node, &mut log, Command::RaiseFeatureLevel(9));
        assert_eq!(raised, Outcome::FeatureLevel(9));

        for round in 0..40 {
            if round % 20 == 0 {
                node = node.restart(&log);
            }
            let mut entries = Vec::new();
            let mut expected = Vec::new();
            for position in 0..=random.random_index(4) {
                let changes = Vec::from_iter((0..=random.random_index(2)).map(|_| {
                    let key = summary_key(
                        random.pick_word(&["prod", "test"]),
                        random.pick_word(&["a", "b", "c"]),
                    );
                    (key, *random.pick(&[Some("weather"), Some("maps"), None]))
                }));
                let is_rejected = !apply_to_model(&mut names, &changes);
                if position == 0 {
                    let predicted = node.reader().predict_rejection(&command(&changes));
                    assert_eq!(predicted.is_some_and(is_name_taken), is_rejected, "seed {seed}");
                }
                expected.push(is_rejected);
                entries.push(log.append_current_command(&command(&changes)));
            }

            let applied = node
                .state_mut()
                .apply(&entries)
                .expect("the entries apply")
                .applied;
            let rejected = Vec::from_iter(applied.iter().map(|command| is_name_taken(command.outcome)));
            assert_eq!(rejected, expected, "seed {seed}, round {round}");
        }
    }
}
