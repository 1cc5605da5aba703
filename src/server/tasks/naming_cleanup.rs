//! Removes the overrides of instances that have been gone for a minute. With `RNACOS_NAMING_KEEP_EMPTY_SERVICES=false`,
//! it also removes the settings of services that have been empty for as long (nacos-protocol.md, "Services over HTTP").
//! Only the leader does this, with Raft commands that skip settings and overrides that were changed in the meantime.
//!
//! Imported settings are kept until their service has had an instance, because its applications may migrate weeks
//! later. The same command ends that exemption.
//!
//! A machine under maintenance may be down for a long time, and must not receive traffic as soon as it returns. Its
//! overrides are kept until their time limit, or for a day if they have none.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;

use raft::Index;

use crate::service::base::failure_log::FailureLog;
use domain::model::{Endpoint, ServiceKey};
use domain::state::{Command, NamingCommand, Outcome, ReadError, Reader};
use engine::clock;
use engine::consensus::Handle;
use engine::discovery::{Discovery, Readiness};

/// Interval between scans for unused service settings and instance overrides.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// How long the settings of an empty service are kept, in milliseconds (Nacos: `empty-service.expired-time`).
const UNUSED_SETTINGS_RETENTION_MS: u64 = 60_000;
/// How long an instance that is offline for maintenance may be absent before its override ends, in milliseconds.
const MAINTENANCE_RETENTION_MS: u64 = 24 * 3_600_000;
/// Timeout for applying the removal of unused service settings. When it expires, the next check retries.
const SWEEP_TIMEOUT: Duration = Duration::from_secs(10);
/// Number of services, and of instances, in one cleanup command. Each service costs the Raft apply thread
/// three scans, and writes wait meanwhile.
const SWEEP_BATCH_SIZE: usize = 64;
/// Number of registry lookups per lock acquisition.
const LOOKUP_BATCH_SIZE: usize = 256;

/// Unused service settings or instance overrides, with the time at which they became unused and the log index
/// of their last change.
#[derive(Debug)]
struct IdleTracker<T> {
    since: HashMap<T, (u64, Index)>,
    retention_ms: u64,
}

impl<T: Clone + Eq + Hash> IdleTracker<T> {
    fn new(retention_ms: u64) -> IdleTracker<T> {
        IdleTracker {
            since: HashMap::new(),
            retention_ms,
        }
    }

    /// Records the settings or overrides that are unused now. Returns those that have been unused and unchanged for the
    /// retention period.
    fn update(&mut self, now_ms: u64, idle: Vec<(T, Index)>) -> Vec<(T, Index)> {
        let mut since = HashMap::with_capacity(idle.len());
        let mut due = Vec::new();
        for (thing, changed) in idle {
            let began_ms = match self.since.get(&thing) {
                Some((began_ms, before)) if *before == changed => *began_ms,
                _ => now_ms,
            };
            if now_ms >= began_ms + self.retention_ms {
                due.push((thing.clone(), changed));
            }
            since.insert(thing, (began_ms, changed));
        }
        self.since = since;
        due
    }

    fn clear(&mut self) {
        self.since.clear();
    }
}

/// Removes unused service settings and instance overrides. Runs until its task is stopped. With
/// `keep_services`, only instance overrides are removed.
pub(crate) async fn remove_unused_settings(
    handle: Handle,
    reader: Arc<Reader>,
    discovery: Arc<Discovery>,
    keep_services: bool,
) {
    let mut services = IdleTracker::new(UNUSED_SETTINGS_RETENTION_MS);
    let mut instances = IdleTracker::new(UNUSED_SETTINGS_RETENTION_MS);
    let mut machines = IdleTracker::new(MAINTENANCE_RETENTION_MS);
    let reading = FailureLog::new("searching for empty services");
    let writing = FailureLog::new("removing empty services");
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        // Until the service registry has loaded all instances, services would wrongly appear to be empty.
        if !handle.status().leads() || discovery.readiness() != Readiness::Ready {
            services.clear();
            instances.clear();
            machines.clear();
            continue;
        }
        let state = Arc::clone(&reader);
        let registry = Arc::clone(&discovery);
        let found = reading
            .run_blocking(move || find_sweep_candidates(&state, &registry, keep_services))
            .await;
        let Some(SweepCandidates {
            empty,
            populated,
            orphaned_overrides,
            in_maintenance,
        }) = found
        else {
            continue;
        };
        let now_ms = discovery.now_ms();
        let mut empty = services.update(now_ms, empty);
        empty.extend(populated);
        let mut orphaned_overrides = instances.update(now_ms, orphaned_overrides);
        orphaned_overrides.extend(machines.update(now_ms, in_maintenance));
        propose_settings_cleanup(&handle, empty, orphaned_overrides, &writing).await;
    }
}

type ServicesWithLogIndex = Vec<(ServiceKey, Index)>;
type RemovedInstanceOverrides = Vec<((ServiceKey, Endpoint), Index)>;

/// Service settings and instance overrides that may need cleanup.
struct SweepCandidates {
    /// Services with settings but no instances, except imported services that await their first instance.
    empty: ServicesWithLogIndex,
    /// Imported services that were awaiting their first instance and now have one.
    populated: ServicesWithLogIndex,
    /// Operator overrides whose instance no longer exists.
    orphaned_overrides: RemovedInstanceOverrides,
    /// Likewise, for instances that are offline for maintenance.
    in_maintenance: RemovedInstanceOverrides,
}

fn find_sweep_candidates(
    reader: &Reader,
    discovery: &Discovery,
    keep_services: bool,
) -> Result<SweepCandidates, ReadError> {
    let mut empty = Vec::new();
    let mut populated = Vec::new();
    let services = if keep_services {
        Vec::new()
    } else {
        reader.naming_services()?
    };
    for part in services.chunks(LOOKUP_BATCH_SIZE) {
        discovery.with_registry(|registry, _| {
            for (service, changed, awaits_instances) in part {
                match (awaits_instances, registry.is_service_empty(service)) {
                    (false, true) => empty.push((service.clone(), *changed)),
                    (true, false) => populated.push((service.clone(), *changed)),
                    _ => {}
                }
            }
        });
    }

    let mut overrides = reader.naming_overrides()?;
    // Removing a service would also remove the overrides of its instances.
    let retained = overrides.iter().filter(|stored| stored.outlives_instance());
    let retained_services: HashSet<_> = retained.map(|stored| &stored.service).collect();
    empty.retain(|(service, _)| !retained_services.contains(service));

    let mut orphaned_overrides = Vec::new();
    let mut in_maintenance = Vec::new();
    overrides.retain(|stored| stored.until_ms.is_none());
    for batch in overrides.chunks(LOOKUP_BATCH_SIZE) {
        discovery.with_registry(|registry, _| {
            for stored in batch {
                if registry.instance(&stored.service, &stored.endpoint).is_some() {
                    continue;
                }
                let candidate = ((stored.service.clone(), stored.endpoint.clone()), stored.changed);
                if stored.is_maintenance {
                    in_maintenance.push(candidate);
                } else {
                    orphaned_overrides.push(candidate);
                }
            }
        });
    }
    Ok(SweepCandidates {
        empty,
        populated,
        orphaned_overrides,
        in_maintenance,
    })
}

async fn propose_settings_cleanup(
    handle: &Handle,
    empty: ServicesWithLogIndex,
    gone: RemovedInstanceOverrides,
    failures: &FailureLog,
) {
    let mut empty = empty.into_iter().peekable();
    let mut gone = gone.into_iter().peekable();
    while empty.peek().is_some() || gone.peek().is_some() {
        let overrides = gone.by_ref().take(SWEEP_BATCH_SIZE);
        let command = Command::Naming(NamingCommand::Sweep {
            services: empty.by_ref().take(SWEEP_BATCH_SIZE).collect(),
            overrides: overrides
                .map(|((service, endpoint), index)| (service, endpoint, index))
                .collect(),
        });
        match failures.record_result(handle.propose(command, clock::now() + SWEEP_TIMEOUT).await) {
            Some(Outcome::NamingChanged(0)) => {}
            Some(Outcome::NamingChanged(count)) => {
                tracing::info!(
                    count,
                    "removed the settings of empty services and deregistered instances"
                );
            }
            Some(outcome) => tracing::warn!(?outcome, "failed to remove empty services"),
            None => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_time_counts_from_latest_change() {
        let mut idle = IdleTracker::new(UNUSED_SETTINGS_RETENTION_MS);
        let one = |index| vec![("a", Index(index))];
        assert_eq!(idle.update(0, one(1)), []);
        assert_eq!(idle.update(59_999, one(1)), []);
        assert_eq!(idle.update(60_000, one(1)), one(1));
        assert_eq!(idle.update(60_001, one(2)), [], "changed");
        assert_eq!(idle.update(120_000, vec![]), [], "of use again");
        assert_eq!(idle.update(130_000, one(2)), []);
        assert_eq!(idle.update(190_000, one(2)), one(2));
        idle.clear();
        assert_eq!(idle.update(200_000, one(2)), []);
    }
}
