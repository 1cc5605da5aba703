//! Tests of syncing with a remote registry: edge cases that the migration simulation does not cover.

mod simulation;

use std::sync::Arc;

use super::*;
use crate::model::{Endpoint, Md5, NamespaceId};
use crate::naming::{Instance, LocalInstances};

#[test]
fn attribute_of_a_later_publish_is_not_taken_for_a_dropped_one() {
    let version = |content: &str, description| Fingerprint {
        md5: Md5::of(content.as_bytes()),
        ..Fingerprint::of_settings(&[(Field::DESCRIPTION, description)])
    };
    let old = version("0", "old");
    let written = version("1", "written");
    for (content, description, is_dropped) in [
        ("1", "written", false),
        ("1", "", true),
        ("1", "writ", true),
        ("2", "later", false),
        ("2", "old", true),
        ("2", "", true),
    ] {
        let dropped = version(content, description).dropped_attributes(&written, Some(&old));
        assert_eq!(
            dropped,
            Vec::from_iter(is_dropped.then_some(Field::DESCRIPTION)),
            "{content} with {description:?}"
        );
    }
}

#[test]
fn conflict_record_survives_config_change() {
    let synced = |byte| Some(Sides::both(Fingerprint::from(Md5([byte; 16]))));
    let base = ItemBase {
        synced: synced(1),
        conflict: Some(Md5([7; 16])),
        ..ItemBase::default()
    };
    assert_eq!(base.with_synced(synced(2)).conflict, base.conflict);
    assert_eq!(base.with_synced(None).conflict, None);
}

#[test]
fn sync_task_update_cannot_change_remote_registry() {
    let task = |url: &str, conflict_winner| SyncTask {
        url: url.into(),
        conflict_winner,
        ..SyncTask::default()
    };
    let before = task("http://10.0.0.1:8848", SyncSide::Remote);
    assert_eq!(
        before.check_replacement(&task("http://10.0.0.1:8848", SyncSide::Local), false),
        Ok(())
    );
    let other = task("http://10.0.0.2:8848", SyncSide::Remote);
    assert_eq!(
        before.check_replacement(&other, false),
        Err(SyncEditRejection::Busy)
    );
    assert_eq!(before.check_replacement(&other, true), Ok(()));
}

#[test]
fn sync_covers_all_or_listed_namespaces() {
    let dev = NamespaceId::new("dev");
    let shop = NamespaceId::new("shop");
    let mut task = SyncTask::default();
    assert!(task.includes_namespace(&dev) && task.includes_namespace(&NamespaceId::default()));
    task.namespaces.push(shop.clone());
    assert!(
        task.includes_namespace(&shop)
            && !task.includes_namespace(&dev)
            && !task.includes_namespace(&NamespaceId::default())
    );
}

fn endpoint() -> Endpoint {
    Endpoint::new("10.0.0.1", 80, "")
}

fn registered_instance(healthy: bool, metadata: &[(&str, &str)]) -> Registered {
    let instance = Arc::new(Instance {
        metadata: metadata.iter().copied().collect(),
        ..Instance::default()
    });
    Registered { instance, healthy }
}

fn remote_service(origin: InstanceOrigin, registered: Registered) -> RemoteService {
    let endpoint = endpoint();
    RemoteService {
        ephemeral: vec![RemoteInstance {
            endpoint,
            registered,
            origin,
            needs_timeouts: false,
        }],
        ..RemoteService::default()
    }
}

fn compute_plan(memory: &mut ServiceSyncState, remote: &RemoteService, local: &LocalInstances) -> SyncPlan {
    memory.plan_sync(ServiceSyncSnapshot {
        now_ms: 1,
        remote,
        local,
        rules: SyncRules {
            keeps_edits: true,
            copies_health: true,
            ..SyncRules::default()
        },
    })
}

#[test]
fn instances_synced_by_other_clusters_are_ignored() {
    let there = remote_service(InstanceOrigin::ByOtherCluster, registered_instance(true, &[]));
    let plan = compute_plan(
        &mut ServiceSyncState::default(),
        &there,
        &LocalInstances::default(),
    );
    assert_eq!(plan, SyncPlan::default());
}

#[test]
fn metadata_marker_alone_does_not_identify_mirrored_instance() {
    let there = remote_service(InstanceOrigin::ByThisCluster, registered_instance(true, &[]));
    let plan = compute_plan(
        &mut ServiceSyncState::default(),
        &there,
        &LocalInstances::default(),
    );
    assert_eq!((plan.copies.len(), plan.writes.len()), (1, 0));
}

#[test]
fn synced_instance_replaces_stale_one_and_omits_heartbeat_settings() {
    let there = remote_service(InstanceOrigin::ByApplication, registered_instance(false, &[]));
    let mut here = LocalInstances::default();
    let metadata = [("preserved.ip.delete.timeout", "3000"), ("zone", "a")];
    here.clients
        .insert(endpoint(), registered_instance(true, &metadata));
    let writes = compute_plan(&mut ServiceSyncState::default(), &there, &here).writes;
    let writes: Vec<_> = writes
        .into_iter()
        .map(|it| (it.operation, it.registered))
        .collect();
    assert_eq!(
        writes,
        [(
            WriteOperation::Register,
            registered_instance(true, &metadata[1..])
        )]
    );
}

#[test]
fn remote_health_change_of_persistent_instance_is_copied() {
    let mut there = RemoteService::default();
    let mut here = LocalInstances::default();
    let mut memory = ServiceSyncState::default();
    let mut stored = |theirs, ours| {
        there
            .persistent
            .insert(endpoint(), registered_instance(theirs, &[]));
        here.persistent.insert(endpoint(), registered_instance(ours, &[]));
        let stored = compute_plan(&mut memory, &there, &here).health;
        stored.first().map(|(_, healthy)| *healthy)
    };
    assert_eq!(stored(false, true), Some(false));
    assert_eq!(stored(false, false), None);
    assert_eq!(stored(false, true), None, "an operator has set it here");
}

#[test]
fn edit_of_a_remote_instance_does_not_override_its_other_metadata() {
    let registered = registered_instance(true, &[("version", "1")]);
    let there = remote_service(InstanceOrigin::ByApplication, registered.clone());
    let offline = crate::naming::InstanceOverride {
        enabled: Some(false),
        metadata: [("label", "x")].into_iter().collect(),
        ..Default::default()
    };
    let here = LocalInstances {
        copies: [(endpoint(), registered)].into(),
        overrides: [(endpoint(), offline)].into(),
        ..LocalInstances::default()
    };
    let plan = compute_plan(&mut ServiceSyncState::default(), &there, &here);
    let operations = Vec::from_iter(plan.writes.iter().map(|write| write.operation));
    assert_eq!(operations, [WriteOperation::EditTraffic, WriteOperation::Label]);
    let mut expected = registered_instance(true, &[("label", "x")]);
    Arc::make_mut(&mut expected.instance).enabled = false;
    assert_eq!(plan.writes[1].registered, expected);
}
