//! Prompts and skills in the replicated state.

use bytes::Bytes;

use super::run_command;
use super::support::{Log, Node};
use crate::ai::prompts_and_skills::{AiResourceWrite, Content, Key, Kind, Resource};
use crate::model::{Md5, NamespaceId};
use crate::state::{Command, Event, FEATURE_LEVEL_MAX, Outcome};

fn prompt(name: &str) -> Key {
    Key {
        kind: Kind::Prompt,
        namespace: NamespaceId::new("dev"),
        name: name.into(),
    }
}

/// A change that adds a version to a prompt or skill.
fn put_with_new_version(key: &Key, before: &Resource, text: &'static str) -> AiResourceWrite {
    let content = Content {
        bytes: Bytes::from_static(text.as_bytes()),
        md5: Md5::of(text.as_bytes()),
        author: "ann".into(),
        message: "why".into(),
        now_ms: 7,
    };
    let mut after = before.clone();
    let (_, contents) = after.create_draft(None, true, content).expect("a draft");
    after.submit(None, 8).expect("a draft");
    after.labels.insert("stable".into(), "0.0.1".into());
    AiResourceWrite {
        key: key.clone(),
        expected: before.revision,
        resource: Some(after),
        contents,
    }
}

fn put(node: &mut Node, log: &mut Log, put: AiResourceWrite) -> Outcome {
    run_command(node, log, Command::Resource(Box::new(put)))
}

fn stored_resources(node: &Node) -> Vec<(Key, Resource)> {
    let mut found = Vec::new();
    let reader = node.reader();
    reader
        .for_each_resource(|key, resource| found.push((key, resource)))
        .expect("reads");
    found
}

#[test]
fn change_requires_matching_base_revision() {
    let (mut node, mut log) = Node::with_session();
    let key = prompt("greeting");
    let first = put_with_new_version(&key, &Resource::default(), "one");
    let raised = run_command(&mut node, &mut log, Command::RaiseFeatureLevel(FEATURE_LEVEL_MAX));
    assert_eq!(raised, Outcome::FeatureLevel(FEATURE_LEVEL_MAX));
    assert_eq!(put(&mut node, &mut log, first.clone()), Outcome::ResourceDone);
    assert_eq!(
        put(&mut node, &mut log, first),
        Outcome::ResourceRefused,
        "it is there already"
    );
    let revision = log.last_index().0 - 1;
    let (found, resource) = stored_resources(&node).remove(0);
    assert_eq!((found, resource.revision), (key.clone(), revision));
    assert_eq!(
        put(&mut node, &mut log, put_with_new_version(&key, &resource, "two")),
        Outcome::ResourceDone
    );
    let content = |version: &str| node.reader().resource_content(&key, version).expect("reads");
    assert_eq!(content("0.0.1"), Some(Bytes::from_static(b"one")));
    assert_eq!(content("0.0.2"), Some(Bytes::from_static(b"two")));
    assert_eq!(content("0.0.3"), None);
}

#[test]
fn resources_survive_restart_and_removal_is_complete() {
    let (mut node, mut log) = Node::with_session();
    run_command(&mut node, &mut log, Command::RaiseFeatureLevel(FEATURE_LEVEL_MAX)).as_row();
    for name in ["a", "b"] {
        let created = put_with_new_version(&prompt(name), &Resource::default(), "one");
        assert_eq!(put(&mut node, &mut log, created), Outcome::ResourceDone);
    }
    let before = stored_resources(&node);
    let digest = node.state().digest;
    let mut node = node.restart(&log);
    assert_eq!(
        (stored_resources(&node), node.state().digest),
        (before.clone(), digest)
    );
    let removal = AiResourceWrite {
        key: prompt("a"),
        expected: before[0].1.revision,
        resource: None,
        contents: Vec::new(),
    };
    let entry = log.append_command(Command::Resource(Box::new(removal)));
    let done = node.state_mut().apply(&[entry]).expect("applies");
    assert!(matches!(
        &done.events[..],
        [Event::ResourceChanged { resource: None, .. }]
    ));
    assert_eq!(stored_resources(&node), before[1..]);
    let content = |name: &str| {
        node.reader()
            .resource_content(&prompt(name), "0.0.1")
            .expect("reads")
    };
    assert_eq!((content("a"), content("b").is_some()), (None, true));
}
