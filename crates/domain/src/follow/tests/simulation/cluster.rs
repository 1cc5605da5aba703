//! Simulates one service of this cluster, and a sync worker that executes the plans.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::nacos::{Client, MARK, Nacos};
use crate::follow::{
    Comparison, Note, Plan, Registered, Removals, Rules, ServiceMemory, Side, Target, Verb, Write,
};
use crate::model::Endpoint;
use crate::naming::{Instance, OverridePatch, Sides, beside_copy};

#[derive(Debug, Default)]
pub(super) struct Cluster {
    pub(super) sides: Sides,
    /// The sync records in the replicated state.
    pub(super) notes: BTreeMap<Endpoint, (Target, Note)>,
    pub(super) memory: ServiceMemory,
    removals: Removals<(Option<Side>, Endpoint)>,
    pub(super) contact: u64,
    /// Number of requests that changed the remote registry.
    pub(super) written: usize,
}

fn marked(registered: &Registered) -> Arc<Instance> {
    let instance = &registered.instance;
    Arc::new(Instance {
        metadata: instance.metadata.iter().chain([(MARK, "ours")]).collect(),
        ..**instance
    })
}

impl Cluster {
    /// Returns an instance as consumers see it.
    pub(super) fn shown(&self, endpoint: &Endpoint) -> Option<Arc<Instance>> {
        let copy = self.sides.copies.get(endpoint);
        let registered = match self.sides.clients.get(endpoint) {
            Some(client) => beside_copy(&client.instance, copy),
            None => Arc::clone(&self.sides.persistent.get(endpoint).or(copy)?.instance),
        };
        Some(self.sides.shown(endpoint, &registered))
    }

    pub(super) fn patch(&mut self, endpoint: &Endpoint, patch: &OverridePatch) {
        let set = self.sides.overrides.entry(endpoint.clone()).or_default();
        *set = set.patched(patch);
    }

    /// Fails over to another node, which has only the sync records.
    pub(super) fn hand_over(&mut self) {
        (self.memory, self.removals) = Default::default();
        for (endpoint, (target, note)) in &self.notes {
            self.memory.noted(*target, endpoint, Some(*note));
        }
    }

    pub(super) fn beat(&self, nacos: &mut Nacos) {
        for endpoint in self.memory.copies_there() {
            let Some(client) = self.sides.clients.get(endpoint) else {
                continue;
            };
            if let (false, Some(Some(content))) = (
                nacos.beat(endpoint, Client::Http),
                self.memory.copy_there(endpoint),
            ) {
                assert!(client.healthy);
                nacos.register(endpoint, Client::Http, marked(content), true);
            }
        }
    }

    /// Compares both sides once. `is_lost` decides for each request whether it is dropped.
    pub(super) fn compare(&mut self, nacos: &mut Nacos, mut is_lost: impl FnMut() -> bool) {
        let now_ms = nacos.now_ms;
        let plan = self.memory.compare(Comparison {
            now_ms,
            there: &nacos.list(self.contact),
            here: &self.sides,
            rules: Rules {
                keeps_edits: nacos.keeps_edits,
                ..Rules::default()
            },
        });
        self.change_here(&plan);
        let gone = plan.gone.into_iter().map(|(at, effect)| ((None, at), effect));
        let removed = plan.removed.into_iter();
        let removed = removed.map(|(side, at, effect)| ((Some(side), at), effect));
        // Other services have a thousand instances.
        let judged = self
            .removals
            .judge(now_ms, gone.chain(removed).collect(), 1_000, Some(0));
        for (side, endpoint) in judged.remove {
            match side {
                None => drop(self.sides.copies.remove(&endpoint)),
                Some(Side::Ours) => drop(self.sides.persistent.remove(&endpoint)),
                Some(Side::Theirs) => {
                    nacos.deregister(&endpoint, Client::Persistent);
                    self.memory.deregistered(now_ms, &endpoint);
                }
            }
        }
        for write in plan.writes {
            if is_lost() {
                return;
            }
            self.written += 1;
            send(nacos, &write);
        }
        for endpoint in plan.ended {
            self.note(Target::Copy, &endpoint, None);
        }
    }

    fn change_here(&mut self, plan: &Plan) {
        for (target, endpoint, note) in &plan.notes {
            self.note(*target, endpoint, *note);
        }
        self.sides.persistent.extend(plan.stored.iter().cloned());
        for (endpoint, patch) in &plan.patches {
            self.patch(endpoint, patch);
        }
        for (endpoint, copy) in plan.copies.iter().cloned() {
            match copy {
                Some(copy) => self.sides.copies.insert(endpoint, copy),
                None => self.sides.copies.remove(&endpoint),
            };
        }
    }

    fn note(&mut self, target: Target, endpoint: &Endpoint, note: Option<Note>) {
        match note {
            Some(note) => self.notes.insert(endpoint.clone(), (target, note)),
            None => self.notes.remove(endpoint),
        };
        self.memory.noted(target, endpoint, note);
    }
}

fn send(nacos: &mut Nacos, write: &Write) {
    let (endpoint, plain) = (&write.endpoint, Arc::clone(&write.registered.instance));
    match (write.verb, write.target) {
        (Verb::Register, Target::Copy) => {
            nacos.register(endpoint, Client::Http, marked(&write.registered), true)
        }
        (Verb::Register, _) => nacos.register(endpoint, Client::Persistent, plain, false),
        (Verb::Edit, Target::Copy) if !nacos.keeps_edits => nacos.edit(endpoint, marked(&write.registered)),
        (Verb::Edit, _) => nacos.edit(endpoint, plain),
        (Verb::Unmark, _) => nacos.unmark(endpoint),
        (Verb::Deregister, _) => {
            let record = nacos.deregister(endpoint, Client::Http);
            assert!(
                record.is_none_or(|record| record.is_copy || nacos.is_unlisted(&record)),
                "{endpoint} is an application"
            );
        }
    }
}
