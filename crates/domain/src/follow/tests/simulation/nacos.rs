//! Simulates one Nacos service, with the behavior of the real servers 1.4, 2.5 and 3.0.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::follow::{InstanceOrigin, Registered, RemoteInstance, RemoteService};
use crate::model::Endpoint;
use crate::naming::{Instance, InstanceOverride};

/// The metadata key that marks an instance registered by the registry sync worker.
pub(super) const SIMULATED_SYNC_MARKER_KEY: &str = "mark";
/// Delay until a change appears in instance lists, in milliseconds.
const LIST_DELAY_MS: u64 = 500;
/// Heartbeat timeout after which instances of HTTP clients are removed, in milliseconds.
const HEARTBEAT_TIMEOUT_MS: u64 = 30_000;
/// An operator's instance override expires this many milliseconds after a deregistration at its address,
/// unless a client registers that address.
const OVERRIDE_EXPIRY_DELAY_MS: u64 = 62_000;

/// The client that registered an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Client {
    Http,
    Grpc,
}

#[derive(Clone, Debug)]
pub(super) struct Record {
    instance: Arc<Instance>,
    /// Whether the registry sync worker made the registration.
    pub(super) is_copy: bool,
    registered_ms: u64,
    last_heartbeat_ms: u64,
}

#[derive(Debug, Default)]
pub(super) struct Nacos {
    /// Whether the server behaves like Nacos 2 and later: each client has its own registration, and operator edits are
    /// stored separately.
    pub(super) keeps_edits: bool,
    pub(super) now_ms: u64,
    pub(super) records: BTreeMap<(Endpoint, Client), Record>,
    /// Operator edits, each with its expiry time, if any.
    edits: BTreeMap<Endpoint, (InstanceOverride, Option<u64>)>,
    /// Time at which one of two clients at the same address last deregistered.
    duplicate_removed_ms: BTreeMap<Endpoint, u64>,
    /// The instances that list requests currently return.
    shown: Vec<(Endpoint, Client, Arc<Instance>)>,
    /// Time of the next list refresh.
    next_refresh_ms: Option<u64>,
}

impl Nacos {
    pub(super) fn new(keeps_edits: bool) -> Nacos {
        Nacos {
            keeps_edits,
            ..Nacos::default()
        }
    }

    fn schedule_list_refresh(&mut self) {
        self.next_refresh_ms.get_or_insert(self.now_ms + LIST_DELAY_MS);
    }

    pub(super) fn register(
        &mut self,
        endpoint: &Endpoint,
        client: Client,
        instance: Arc<Instance>,
        is_copy: bool,
    ) {
        let record = Record {
            instance,
            is_copy,
            registered_ms: self.now_ms,
            last_heartbeat_ms: self.now_ms,
        };
        self.records.insert((endpoint.clone(), client), record);
        if let Some((_, ends_ms)) = self.edits.get_mut(endpoint) {
            *ends_ms = None;
        }
        self.schedule_list_refresh();
    }

    pub(super) fn deregister(&mut self, endpoint: &Endpoint, client: Client) -> Option<Record> {
        let record = self.records.remove(&(endpoint.clone(), client))?;
        if let Some((_, ends_ms)) = self.edits.get_mut(endpoint) {
            ends_ms.get_or_insert(self.now_ms + OVERRIDE_EXPIRY_DELAY_MS);
        }
        if self.records.keys().any(|(at, _)| at == endpoint) {
            self.duplicate_removed_ms.insert(endpoint.clone(), self.now_ms);
        }
        self.schedule_list_refresh();
        Some(record)
    }

    /// Handles a heartbeat. Returns false if the instance is not registered.
    pub(super) fn heartbeat(&mut self, endpoint: &Endpoint, client: Client) -> bool {
        let record = self.records.get_mut(&(endpoint.clone(), client));
        record
            .map(|record| record.last_heartbeat_ms = self.now_ms)
            .is_some()
    }

    pub(super) fn edit_instance(&mut self, endpoint: &Endpoint, instance: Arc<Instance>) {
        if self.keeps_edits {
            self.edits.entry(endpoint.clone()).or_default().0 = InstanceOverride {
                weight: Some(instance.weight),
                enabled: Some(instance.enabled),
                metadata: instance.metadata.clone(),
                ..InstanceOverride::default()
            };
        } else if let Some((_, record)) = self.records.iter_mut().find(|((at, _), _)| at == endpoint) {
            record.instance = instance;
        }
        self.schedule_list_refresh();
    }

    pub(super) fn edit_traffic(&mut self, endpoint: &Endpoint, instance: &Instance) {
        let (edit, _) = self.edits.entry(endpoint.clone()).or_default();
        edit.weight = Some(instance.weight);
        edit.enabled = Some(instance.enabled);
        self.schedule_list_refresh();
    }

    pub(super) fn add_labels(&mut self, endpoint: &Endpoint, instance: &Instance) {
        let (edit, _) = self
            .edits
            .get_mut(endpoint)
            .expect("Nacos would make an edit with default values");
        let merged = BTreeMap::from_iter(edit.metadata.iter().chain(instance.metadata.iter()));
        edit.metadata = merged.into_iter().collect();
        self.schedule_list_refresh();
    }

    pub(super) fn remove_sync_marker(&mut self, endpoint: &Endpoint) {
        let (edit, _) = self
            .edits
            .get_mut(endpoint)
            .expect("Nacos would make an edit with default values");
        edit.metadata = edit
            .metadata
            .iter()
            .filter(|(name, _)| *name != SIMULATED_SYNC_MARKER_KEY)
            .collect();
        self.schedule_list_refresh();
    }

    /// Operator overrides survive a restart.
    pub(super) fn restart(&mut self) {
        self.records.clear();
        self.next_refresh_ms = Some(self.now_ms);
    }

    pub(super) fn advance_time(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        let records = self.records.iter();
        let expired = records.filter(|((_, by), it)| {
            *by == Client::Http && now_ms >= it.last_heartbeat_ms + HEARTBEAT_TIMEOUT_MS
        });
        for (endpoint, client) in expired.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            self.deregister(&endpoint, client);
        }
        // The expiry of an operator override becomes visible with the next change of the service.
        self.edits
            .retain(|_, (_, ends_ms)| ends_ms.is_none_or(|ms| now_ms < ms));
        if self.next_refresh_ms.take_if(|ms| *ms <= now_ms).is_some() {
            let shown = self.records.iter().map(|((endpoint, client), record)| {
                let edit = self.edits.get(endpoint).cloned().unwrap_or_default().0;
                (
                    endpoint.clone(),
                    *client,
                    edit.apply_to_instance(&record.instance),
                )
            });
            self.shown = shown.collect();
        }
    }

    /// Whether a registration is too recent to appear in instance lists, so that no other client can know of it.
    pub(super) fn is_too_new_to_be_listed(&self, record: &Record) -> bool {
        self.now_ms <= record.registered_ms + LIST_DELAY_MS
    }

    /// Whether an operator override is close to its expiry time, although its instance is still registered.
    pub(super) fn is_override_expiring(&self, endpoint: &Endpoint) -> bool {
        let since_ms = self.duplicate_removed_ms.get(endpoint).map(|ms| self.now_ms - ms);
        since_ms.is_some_and(|ms| {
            (OVERRIDE_EXPIRY_DELAY_MS - 6_000..OVERRIDE_EXPIRY_DELAY_MS + 10_000).contains(&ms)
        })
    }

    /// Returns an instance as the console and consumers see it, including the metadata key that marks
    /// mirrored instances.
    pub(super) fn visible_instance(&self, endpoint: &Endpoint) -> Option<Arc<Instance>> {
        let found = self.shown.iter().find(|(at, ..)| at == endpoint);
        found.map(|(.., instance)| Arc::clone(instance))
    }

    /// Lists the service as the registry sync worker reads it.
    pub(super) fn list_instances(&self, contact: u64) -> RemoteService {
        let mut there = RemoteService {
            session_id: Some(contact),
            ..RemoteService::default()
        };
        for (endpoint, _, instance) in self.shown.iter().cloned() {
            let origin = match instance.metadata.get(SIMULATED_SYNC_MARKER_KEY) {
                Some(_) => InstanceOrigin::ByThisCluster,
                None => InstanceOrigin::ByApplication,
            };
            let instance = Arc::new(Instance {
                metadata: instance
                    .metadata
                    .iter()
                    .filter(|(name, _)| *name != SIMULATED_SYNC_MARKER_KEY)
                    .collect(),
                id: None,
                ..*instance
            });
            let healthy = true;
            let registered = Registered { instance, healthy };
            there.ephemeral.push(RemoteInstance {
                endpoint,
                registered,
                origin,
                needs_timeouts: false,
            });
        }
        there
    }
}
