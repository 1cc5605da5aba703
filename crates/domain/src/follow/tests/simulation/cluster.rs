//! Simulates one service of this cluster, and a registry sync worker that executes the planned sync actions.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::nacos::{Client, Nacos, SIMULATED_SYNC_MARKER_KEY};
use crate::follow::{
    Registered, RemoteWrite, RemovalGuard, ServiceSyncSnapshot, ServiceSyncState, SyncPlan, SyncRecord,
    SyncRules, WriteOperation, WriteTarget,
};
use crate::model::Endpoint;
use crate::naming::{Instance, LocalInstances, OverridePatch, merge_with_mirrored_instance};

#[derive(Debug, Default)]
pub(super) struct Cluster {
    pub(super) sides: LocalInstances,
    /// The replicated sync state of each instance.
    pub(super) records: BTreeMap<Endpoint, SyncRecord>,
    pub(super) sync_state: ServiceSyncState,
    removals: RemovalGuard<Endpoint>,
    pub(super) session_id: u64,
    /// Number of requests that changed the remote registry.
    pub(super) written: usize,
}

fn with_sync_marker(registered: &Registered) -> Arc<Instance> {
    let instance = &registered.instance;
    Arc::new(Instance {
        metadata: instance
            .metadata
            .iter()
            .chain([(SIMULATED_SYNC_MARKER_KEY, "ours")])
            .collect(),
        id: None,
        ..**instance
    })
}

impl Cluster {
    /// Returns an instance as consumers see it.
    pub(super) fn visible_instance(&self, endpoint: &Endpoint) -> Option<Arc<Instance>> {
        let copy = self.sides.copies.get(endpoint);
        let registered = match self.sides.clients.get(endpoint) {
            Some(client) => merge_with_mirrored_instance(&client.instance, copy),
            None => Arc::clone(&copy?.instance),
        };
        Some(self.sides.with_overrides(endpoint, &registered))
    }

    pub(super) fn patch_override(&mut self, endpoint: &Endpoint, patch: &OverridePatch) {
        let set = self.sides.overrides.entry(endpoint.clone()).or_default();
        *set = set.with_patch(patch);
    }

    /// Fails over to another node, which has only the sync state records.
    pub(super) fn fail_over(&mut self) {
        (self.sync_state, self.removals) = Default::default();
        for (endpoint, note) in &self.records {
            self.sync_state.set_sync_record(endpoint, Some(*note));
        }
    }

    pub(super) fn send_heartbeats(&self, nacos: &mut Nacos) {
        for endpoint in self.sync_state.mirrored_endpoints() {
            let Some(client) = self.sides.clients.get(endpoint) else {
                continue;
            };
            if let (false, Some(Some(content))) = (
                nacos.heartbeat(endpoint, Client::Http),
                self.sync_state.mirrored_instance(endpoint),
            ) {
                assert!(client.healthy);
                nacos.register(endpoint, Client::Http, with_sync_marker(content), true);
            }
        }
    }

    /// Compares both registries once. `is_lost` decides for each request whether it is dropped.
    pub(super) fn run_sync_cycle(&mut self, nacos: &mut Nacos, mut is_lost: impl FnMut() -> bool) {
        let now_ms = nacos.now_ms;
        let plan = self.sync_state.plan_sync(ServiceSyncSnapshot {
            now_ms,
            remote: &nacos.list_instances(self.session_id),
            local: &self.sides,
            rules: SyncRules {
                keeps_edits: nacos.keeps_edits,
                ..SyncRules::default()
            },
        });
        self.apply_local_changes(&plan);
        // Assume that other services have 1,000 instances, which count towards the mass-removal safeguards.
        let judged = self
            .removals
            .decide_removals(now_ms, plan.stale_copies, 1_000, Some(0));
        for endpoint in judged.remove {
            self.sides.copies.remove(&endpoint);
        }
        for write in plan.writes {
            if is_lost() {
                return;
            }
            self.written += 1;
            send_remote_write(nacos, &write);
        }
        for endpoint in plan.finished_copies {
            self.store_sync_record(&endpoint, None);
        }
    }

    fn apply_local_changes(&mut self, plan: &SyncPlan) {
        for (endpoint, note) in &plan.records {
            self.store_sync_record(endpoint, *note);
        }
        for (endpoint, patch) in &plan.patches {
            self.patch_override(endpoint, patch);
        }
        for (endpoint, copy) in plan.copies.iter().cloned() {
            match copy {
                Some(copy) => self.sides.copies.insert(endpoint, copy),
                None => self.sides.copies.remove(&endpoint),
            };
        }
    }

    fn store_sync_record(&mut self, endpoint: &Endpoint, note: Option<SyncRecord>) {
        match note {
            Some(note) => self.records.insert(endpoint.clone(), note),
            None => self.records.remove(endpoint),
        };
        self.sync_state.set_sync_record(endpoint, note);
    }
}

fn send_remote_write(nacos: &mut Nacos, write: &RemoteWrite) {
    let endpoint = &write.endpoint;
    let plain = Arc::clone(&write.registered.instance);
    match (write.operation, write.target) {
        (WriteOperation::Register, WriteTarget::Copy) => {
            nacos.register(endpoint, Client::Http, with_sync_marker(&write.registered), true)
        }
        (WriteOperation::Register, _) => panic!("the sync registers only its own copies"),
        (WriteOperation::Edit, WriteTarget::Copy) if !nacos.keeps_edits => {
            nacos.edit_instance(endpoint, with_sync_marker(&write.registered))
        }
        (WriteOperation::Edit, _) => nacos.edit_instance(endpoint, plain),
        (WriteOperation::EditTraffic, _) => nacos.edit_traffic(endpoint, &plain),
        (WriteOperation::Label, _) => nacos.add_labels(endpoint, &plain),
        (WriteOperation::Unmark, _) => nacos.remove_sync_marker(endpoint),
        (WriteOperation::Deregister, _) => {
            let record = nacos.deregister(endpoint, Client::Http);
            assert!(
                record.is_none_or(|record| record.is_copy || nacos.is_too_new_to_be_listed(&record)),
                "{endpoint} is an application"
            );
        }
    }
}
