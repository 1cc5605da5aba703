//! Tests of tasks, sync records and service edge cases that the simulation does not cover.

mod simulation;

use std::sync::Arc;

use super::*;
use crate::model::{Endpoint, Md5, NamespaceId};
use crate::naming::{Instance, Sides};

#[test]
fn a_lost_content_stays_known_when_the_config_changes() {
    let md5 = |byte| Md5([byte; 16]);
    let note = |both, lost| Note::Agreed {
        registry: super::RegistryId::FOLLOWED,
        agreed: Agreed {
            theirs: md5(both),
            ours: md5(both),
        },
        lost,
    };
    let lost = Some(note(1, Some(md5(7))));
    assert_eq!(note(2, None).after(lost), note(2, Some(md5(7))));
    assert_eq!(note(2, Some(md5(8))).after(lost), note(2, Some(md5(8))));
    assert_eq!(note(2, None).after(Some(note(1, None))), note(2, None));
    assert_eq!(note(2, None).after(None), note(2, None));
}

#[test]
fn a_task_can_change_but_not_its_registry() {
    let task = |url: &str, decides| Task {
        url: url.into(),
        decides,
        ..Task::default()
    };
    let before = task("http://10.0.0.1:8848", Side::Theirs);
    assert_eq!(
        before.replaced_by(&task("http://10.0.0.1:8848", Side::Ours), false),
        Ok(())
    );
    let other = task("http://10.0.0.2:8848", Side::Theirs);
    assert_eq!(before.replaced_by(&other, false), Err(FollowRefusal::Busy));
    assert_eq!(before.replaced_by(&other, true), Ok(()));
}

#[test]
fn a_task_covers_all_namespaces_or_those_that_it_names() {
    let (dev, shop) = (NamespaceId::new("dev"), NamespaceId::new("shop"));
    let mut task = Task::default();
    assert!(task.covers(&dev) && task.covers(&NamespaceId::default()));
    task.namespaces.push(shop.clone());
    assert!(task.covers(&shop) && !task.covers(&dev) && !task.covers(&NamespaceId::default()));
}

fn endpoint() -> Endpoint {
    Endpoint::new("10.0.0.1", 80, "")
}

fn registered(healthy: bool, metadata: &[(&str, &str)]) -> Registered {
    let instance = Arc::new(Instance {
        metadata: metadata.iter().copied().collect(),
        ..Instance::default()
    });
    Registered { instance, healthy }
}

fn listing(made: Made, registered: Registered) -> There {
    let endpoint = endpoint();
    There {
        ephemeral: vec![Listed {
            endpoint,
            registered,
            made,
        }],
        ..There::default()
    }
}

fn plan(memory: &mut ServiceMemory, there: &There, here: &Sides) -> Plan {
    memory.compare(Comparison {
        now_ms: 1,
        there,
        here,
        rules: Rules {
            keeps_edits: true,
            copies_health: true,
            ..Rules::default()
        },
    })
}

#[test]
fn copies_of_other_followers_are_left_alone() {
    let there = listing(Made::ByAnother, registered(true, &[]));
    let plan = plan(&mut ServiceMemory::default(), &there, &Sides::default());
    assert_eq!(plan, Plan::default());
}

#[test]
fn the_mark_alone_makes_no_copy() {
    let there = listing(Made::ByUs, registered(true, &[]));
    let plan = plan(&mut ServiceMemory::default(), &there, &Sides::default());
    assert_eq!((plan.copies.len(), plan.writes.len()), (1, 0));
}

#[test]
fn a_copy_replaces_what_a_killed_application_has_left_and_has_no_beat_times() {
    let there = listing(Made::ByApplication, registered(false, &[]));
    let mut here = Sides::default();
    let metadata = [("preserved.ip.delete.timeout", "3000"), ("zone", "a")];
    here.clients.insert(endpoint(), registered(true, &metadata));
    let writes = plan(&mut ServiceMemory::default(), &there, &here).writes;
    let writes: Vec<_> = writes.into_iter().map(|it| (it.verb, it.registered)).collect();
    assert_eq!(writes, [(Verb::Register, registered(true, &metadata[1..]))]);
}

#[test]
fn a_persistent_instance_that_was_taken_out_before_the_first_comparison_stays_out() {
    let (mut there, mut here) = (There::default(), Sides::default());
    there.persistent.insert(endpoint(), registered(true, &[]));
    here.persistent.insert(endpoint(), registered(true, &[]));
    here.overrides.entry(endpoint()).or_default().enabled = Some(false);
    let plan = plan(&mut ServiceMemory::default(), &there, &here);
    let writes = plan
        .writes
        .iter()
        .map(|it| (it.verb, it.registered.instance.enabled));
    assert_eq!(
        Vec::from_iter(writes),
        [(Verb::Register, false), (Verb::Edit, false)]
    );
    assert_eq!(plan.patches, []);
}

#[test]
fn the_health_of_a_persistent_instance_is_copied_when_it_changes_there() {
    let (mut there, mut here, mut memory) = (There::default(), Sides::default(), ServiceMemory::default());
    let mut stored = |theirs, ours| {
        there.persistent.insert(endpoint(), registered(theirs, &[]));
        here.persistent.insert(endpoint(), registered(ours, &[]));
        let stored = plan(&mut memory, &there, &here).stored;
        stored.first().map(|(_, stored)| stored.healthy)
    };
    assert_eq!(stored(false, true), Some(false));
    assert_eq!(stored(false, false), None);
    assert_eq!(stored(false, true), None, "an operator has set it here");
}
