//! A service: the records of its instances, and what consumers see of them.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::sync::Arc;

use crate::model::{Endpoint, ServiceKey};

use super::instance::Instance;
use super::mirrored_instances::merge_with_mirrored_instance;
use super::operator_settings::OperatorSettings;
use super::record::{Origin, Owner, Record, RecordBody};
use super::registry::InstanceKind;
use super::timestamp::Timestamp;

/// An instance as consumers see it.
#[derive(Clone, Debug, PartialEq)]
pub struct InstanceView {
    /// The client's registration, with operator overrides applied.
    pub instance: Arc<Instance>,
    /// True if the instance may get traffic.
    pub healthy: bool,
    /// True if a client keeps the instance alive, false if it is stored in the replicated state.
    pub ephemeral: bool,
    /// True for an instance mirrored from a remote registry.
    pub is_copy: bool,
}

/// An instance in the replicated state: either persistent, or mirrored from a remote registry.
#[derive(Clone, Debug, PartialEq)]
pub struct StoredInstance {
    /// The registered settings.
    pub instance: Arc<Instance>,
    /// Result of the last health check.
    pub healthy: bool,
}

/// The records that all nodes have reported for one instance.
#[derive(Debug, Default)]
pub(crate) struct InstanceEntry {
    /// Instance records of all origin nodes. There is nearly always exactly one.
    pub(super) records: Box<[Record]>,
    pub(super) persistent: Option<Box<StoredInstance>>,
    /// An ephemeral instance mirrored from a remote registry (`crate::follow`). It is visible as long as no
    /// client has registered the instance locally.
    pub(super) copy: Option<Box<StoredInstance>>,
    /// Monotonic time of the last health change, in milliseconds; see
    /// [`HealthDetails::since_ms`](super::health::HealthDetails::since_ms).
    pub(super) health_since_ms: Option<NonZeroU64>,
}

impl InstanceEntry {
    /// Returns the record that consumers see, or the tombstone that hides all records.
    pub(super) fn winning_record(&self) -> Option<&Record> {
        select_winner(self.records.iter())
    }

    /// The tombstones that are newer than a record.
    pub(super) fn tombstones_above<'a>(&'a self, record: &'a Record) -> impl Iterator<Item = &'a Record> {
        let tombstones = self.records.iter().filter(|other| !other.is_live());
        tombstones.filter(|tombstone| tombstone.precedence_key() > record.precedence_key())
    }

    /// The registrations that no tombstone hides.
    pub(super) fn unhidden_records(&self) -> impl Iterator<Item = &Record> {
        let live = self.records.iter().filter(|record| record.is_live());
        live.filter(|record| record.is_exempt || self.tombstones_above(record).next().is_none())
    }

    /// Whether removing a tombstone could bring back a record of another node, or of an earlier run.
    pub(super) fn needs_tombstone(&self, tombstone: &Record) -> bool {
        let mut live = self.records.iter().filter(|record| record.is_live());
        live.any(|record| record.origin != tombstone.origin && record.stamp < tombstone.stamp)
    }

    fn http_records(&self) -> impl Iterator<Item = &Record> + Clone {
        self.records
            .iter()
            .filter(|record| record.owner == Owner::Heartbeats)
    }

    /// The newest record of an HTTP client, or a newer tombstone. Records of connections belong to other clients.
    pub(super) fn heartbeat_record(&self) -> Option<&Record> {
        select_winner(self.http_records())
    }

    /// The settings that an HTTP client registered last, and when. The newest record can have earlier ones, if a
    /// heartbeat wrote it on a node that had missed a registration.
    pub(super) fn latest_http_settings(&self) -> Option<(&Arc<Instance>, Timestamp)> {
        let registered = |record: &Record| record.settings().map(|(_, at)| at);
        self.http_records()
            .max_by_key(|record| (registered(record), record.precedence_key()))?
            .settings()
    }

    /// The settings and health that clients have registered, unless the instance is deregistered.
    pub(super) fn registered_state(&self) -> Option<(&Arc<Instance>, bool)> {
        let winner = self.winning_record()?;
        let RecordBody::Live {
            instance, healthy, ..
        } = &winner.body
        else {
            return None;
        };
        let instance = match winner.owner {
            Owner::Heartbeats => self.latest_http_settings()?.0,
            Owner::Connection(_) => instance,
        };
        Some((instance, *healthy))
    }

    /// The instance record of an origin node with this owner.
    pub(super) fn record(&self, origin: Origin, owner: &Owner) -> Option<&Record> {
        let mut records = self.records.iter();
        records.find(|record| record.origin == origin && record.owner == *owner)
    }

    pub(super) fn record_mut(&mut self, origin: Origin, owner: &Owner) -> Option<&mut Record> {
        let mut records = self.records.iter_mut();
        records.find(|record| record.origin == origin && record.owner == *owner)
    }

    /// Adds an instance record, or replaces the one with the same origin and owner.
    pub(super) fn upsert_record(&mut self, mut record: Record) {
        if record.ends_heartbeats() {
            let ended = self
                .records
                .iter_mut()
                .filter(|other| other.owner == Owner::Heartbeats);
            ended
                .filter(|other| other.stamp < record.stamp)
                .for_each(|other| other.is_exempt = false);
        }
        record.share_metadata_with(&self.records);
        match self.record_mut(record.origin, &record.owner) {
            Some(old) => {
                record.share_settings_with(old);
                record.is_exempt = old.is_exempt && record.is_live() && record.stamp == old.stamp;
                *old = record;
            }
            None => {
                let mut records = std::mem::take(&mut self.records).into_vec();
                records.reserve_exact(1);
                records.push(record);
                self.records = records.into();
            }
        }
    }

    pub(super) fn retain_records(&mut self, keep: impl FnMut(&Record) -> bool) {
        let mut records = std::mem::take(&mut self.records).into_vec();
        records.retain(keep);
        self.records = records.into();
    }

    /// The highest timestamp of all records of the instance.
    pub(super) fn highest_timestamp(&self) -> Timestamp {
        let stamps = self.records.iter().map(|record| record.stamp);
        stamps.max().unwrap_or_default()
    }

    fn is_empty(&self) -> bool {
        self.records.is_empty() && self.persistent.is_none() && self.copy.is_none()
    }
}

/// Selects the record with the highest timestamp, with ties broken identically on every node. A tombstone wins only
/// if no record is exempt from it.
fn select_winner<'a>(records: impl Iterator<Item = &'a Record> + Clone) -> Option<&'a Record> {
    let newest = records.clone().max_by_key(|record| record.precedence_key())?;
    if newest.is_live() {
        return Some(newest);
    }
    let exempt = records.filter(|record| record.is_exempt);
    exempt
        .max_by_key(|record| record.precedence_key())
        .or(Some(newest))
}

/// The visible effect of a change to an instance entry.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct InstanceChangeEffect {
    /// True if consumers see a difference.
    pub(super) is_changed: bool,
    /// True if the instance was deregistered; false if its heartbeats stopped or its connection closed. Meaningless
    /// while the instance exists.
    pub(super) is_deregistered: bool,
    /// True if consumers now see a local registration instead of an instance synced from a remote registry, or the
    /// reverse.
    pub(super) is_replaced: bool,
}

#[derive(Debug)]
pub(super) struct Service {
    pub(super) key: ServiceKey,
    /// Logical timestamp of the service, called `lastRefTime` in Nacos. It increases with every visible change.
    pub(super) stamp: Timestamp,
    /// The timestamp of the last visible change. `stamp` may have been raised since then without a visible
    /// change.
    pub(super) content_timestamp: Timestamp,
    /// True if the service is queued for
    /// [`Registry::take_changed_timestamps`](super::registry::Registry::take_changed_timestamps).
    pub(super) is_restamped: bool,
    pub(super) entries: BTreeMap<Endpoint, InstanceEntry>,
    /// False as long as all entries have been in one cluster.
    pub(super) had_several_clusters: bool,
    /// Number of entries with an instance that consumers may see, as opposed to only a tombstone.
    pub(super) live: usize,
    /// Number of those instances that are not [offline](Instance::is_offline), whatever their health.
    pub(super) online: usize,
    /// Number of entries with a persistent instance.
    pub(super) persistent: usize,
    pub(super) overlay: OperatorSettings,
    /// Monotonic time since which the service has had no instances, in milliseconds; `None` while it has any.
    pub(super) empty_since: Option<u64>,
    /// The kind of the last instance, if it was removed recently. As in Nacos, the service stays listed for a while.
    pub(super) last_kind: Option<InstanceKind>,
    /// True from the creation of the settings until the service has been empty for a minute. Nacos deletes the service
    /// at that point, so that its name accepts either kind of instance again.
    pub(super) is_kind_reserved: bool,
}

impl Service {
    pub(super) fn new(key: ServiceKey, now_ms: u64, stamp: Timestamp) -> Service {
        Service {
            key,
            stamp,
            content_timestamp: stamp,
            is_restamped: false,
            entries: BTreeMap::new(),
            had_several_clusters: false,
            live: 0,
            online: 0,
            persistent: 0,
            overlay: OperatorSettings::default(),
            empty_since: Some(now_ms),
            last_kind: None,
            is_kind_reserved: false,
        }
    }

    /// Changes the registry entry of an instance.
    pub(super) fn update_instance_entry(
        &mut self,
        endpoint: &Endpoint,
        now_ms: u64,
        edit: impl FnOnce(&mut InstanceEntry),
    ) -> InstanceChangeEffect {
        let held = self.is_ephemeral().map(InstanceKind::from_ephemeral);
        let Service { entries, overlay, .. } = self;
        let (stood, stands);
        let mut is_deregistered = false;
        let (before, after) = match entries.get_mut(endpoint) {
            Some(entry) => {
                let before = build_instance_view(overlay, endpoint, entry);
                let output = entry.winning_record().map(|record| record.stamp);
                stood = entry.persistent.is_some();
                edit(entry);
                stands = entry.persistent.is_some();
                // A deregistration leaves a tombstone that is newer than the instance record it hides. An expired
                // record is simply removed, which may expose an older tombstone.
                is_deregistered = stood || entry.winning_record().map(|record| record.stamp) > output;
                let after = build_instance_view(overlay, endpoint, entry);
                entry.record_health_change(now_ms, before.as_ref(), after.as_ref());
                if entry.is_empty() {
                    entries.remove(endpoint);
                }
                (before, after)
            }
            None => {
                let mut entry = InstanceEntry::default();
                edit(&mut entry);
                if let Some((first, first_entry)) = entries.first_key_value() {
                    if let Some((own, other)) = entry.records.first_mut().zip(first_entry.records.first()) {
                        own.share_settings_with(other);
                    }
                    self.had_several_clusters |= first.cluster != endpoint.cluster;
                }
                stood = false;
                stands = entry.persistent.is_some();
                let after = build_instance_view(overlay, endpoint, &entry);
                entry.record_health_change(now_ms, None, after.as_ref());
                if !entry.is_empty() {
                    entries.insert(endpoint.clone(), entry);
                }
                (None, after)
            }
        };
        self.persistent = self.persistent + usize::from(stands) - usize::from(stood);
        self.live = self.live + usize::from(after.is_some()) - usize::from(before.is_some());
        self.recount_online(before.as_ref(), after.as_ref());
        self.empty_since = (self.live == 0).then(|| self.empty_since.unwrap_or(now_ms));
        self.last_kind = if self.live == 0 {
            held.or(self.last_kind)
        } else {
            None
        };
        let is_copy = |seen: &Option<InstanceView>| seen.as_ref().map(|seen| seen.is_copy);
        let is_replaced = is_copy(&before) != is_copy(&after);
        // Ignore `is_copy` in the comparison: only operators see whether an instance is mirrored, so subscribers need
        // no notification.
        let shown = |seen: Option<InstanceView>| {
            seen.map(|seen| InstanceView {
                is_copy: false,
                ..seen
            })
        };
        InstanceChangeEffect {
            is_changed: shown(before) != shown(after),
            is_deregistered,
            is_replaced,
        }
    }

    /// Updates [`Service::online`] after a change of one instance.
    pub(super) fn recount_online(&mut self, before: Option<&InstanceView>, after: Option<&InstanceView>) {
        let is_online = |view: &InstanceView| !view.instance.is_offline();
        self.online += usize::from(after.is_some_and(is_online));
        self.online -= usize::from(before.is_some_and(is_online));
    }

    /// True for a service that appears in service lists.
    pub(super) fn is_listed(&self) -> bool {
        self.live > 0 || self.overlay.service.is_some() || self.last_kind.is_some()
    }

    /// An instance as consumers see it.
    pub(super) fn instance_view(&self, endpoint: &Endpoint) -> Option<InstanceView> {
        build_instance_view(&self.overlay, endpoint, self.entries.get(endpoint)?)
    }

    /// True if the instances are ephemeral, false if any is persistent, `None` if there are none. See
    /// [`Registry::service_kind`].
    ///
    /// [`Registry::service_kind`]: super::registry::Registry::service_kind
    pub(super) fn is_ephemeral(&self) -> Option<bool> {
        (self.live > 0).then_some(self.persistent == 0)
    }

    /// Endpoints of all instance entries, including those of removed instances.
    pub(super) fn endpoints(&self) -> impl Iterator<Item = &Endpoint> {
        self.entries.keys()
    }

    /// All instances, as consumers see them.
    pub(super) fn instances(&self) -> impl Iterator<Item = (&Endpoint, InstanceView)> {
        let entries = self.entries.iter();
        entries.filter_map(|(endpoint, entry)| {
            Some((endpoint, build_instance_view(&self.overlay, endpoint, entry)?))
        })
    }
}

fn build_instance_view(
    overlay: &OperatorSettings,
    endpoint: &Endpoint,
    entry: &InstanceEntry,
) -> Option<InstanceView> {
    let (instance, healthy, ephemeral, is_copy) = match entry.registered_state() {
        Some((instance, healthy)) => (
            merge_with_mirrored_instance(instance, entry.copy.as_deref()),
            healthy,
            true,
            false,
        ),
        None => match (&entry.persistent, &entry.copy) {
            (Some(persistent), _) => (Arc::clone(&persistent.instance), persistent.healthy, false, false),
            (None, Some(copy)) => (Arc::clone(&copy.instance), copy.healthy, true, true),
            (None, None) => return None,
        },
    };
    let instance = match overlay.instances.get(endpoint) {
        Some(set) => set.apply_to_instance(&instance),
        None => instance,
    };
    Some(InstanceView {
        instance,
        healthy,
        ephemeral,
        is_copy,
    })
}
