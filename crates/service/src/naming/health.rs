//! Health details of instances: the last heartbeat, the last health check, and the time since the last health change.
//!
//! Heartbeats and checks are known only to the node that receives or runs them, so peers are queried. Details that no
//! node knows are omitted.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::ServiceRegistry;
use crate::base::dependencies::SharedDependencies;
use crate::peer_queries::{InstanceName, PeerQuerier, PeerQuery};
use domain::model::{Endpoint, ServiceKey};
use engine::probe::{InstanceKey, ProbeRunner};

/// Maximum number of instances, and total bytes of their names, in a peer query. For additional instances, only local
/// details are shown.
const QUERIED_INSTANCES_MAX: usize = 1_000;
const QUERY_BYTES_MAX: usize = 512 << 10;
/// Number of instances that are looked up per acquisition of the registry lock.
const LOOKUP_BATCH_SIZE: usize = 1_000;

/// What is known about the health of an instance. Times are given as ages, because clocks of nodes differ.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HealthReport {
    /// True if the instance may receive traffic.
    pub healthy: bool,
    /// Time since the last heartbeat, in milliseconds.
    pub beat_age_ms: Option<u64>,
    /// Time since the last health change, in milliseconds.
    pub health_age_ms: Option<u64>,
    /// The last health check.
    pub check: Option<HealthCheckReport>,
    /// True if the settings of the responsible node do not allow the health check.
    pub is_check_forbidden: bool,
    /// True if the instance's connection through a proxy has closed, and it is kept registered until its
    /// client reconnects.
    pub is_kept: bool,
}

/// A health check of a persistent instance.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HealthCheckReport {
    /// Time since the check, in milliseconds.
    pub age_ms: u64,
    /// The reason why the check failed; `None` if it passed.
    pub error: Option<String>,
    /// Number of consecutive failed checks.
    pub failures: u32,
}

impl HealthReport {
    /// Adds what another node knows about the same instance.
    fn merge(&mut self, other: HealthReport) {
        // The time since the last health change is only adopted if the other node reports the same health as this one.
        if self.health_age_ms.is_none() && self.healthy == other.healthy {
            self.health_age_ms = other.health_age_ms;
        }
        self.is_kept |= other.is_kept;
        self.is_check_forbidden |= other.is_check_forbidden;
        self.beat_age_ms = self.beat_age_ms.into_iter().chain(other.beat_age_ms).min();
        let checks = self.check.take().into_iter().chain(other.check);
        self.check = checks.min_by_key(|check| check.age_ms);
    }
}

/// Timeout for instance health reports from peers.
const PEER_TIMEOUT: Duration = Duration::from_secs(1);

/// Reports about the health of instances, for operators.
#[derive(Debug)]
pub struct HealthReports {
    registry: Arc<ServiceRegistry>,
    probes: Arc<ProbeRunner>,
    peers: PeerQuerier,
}

impl HealthReports {
    /// Creates the service that reports instance health. `probes` runs the health checks of this node.
    pub fn new(
        shared: &SharedDependencies,
        registry: Arc<ServiceRegistry>,
        probes: Arc<ProbeRunner>,
    ) -> HealthReports {
        HealthReports {
            registry,
            probes,
            peers: shared.peers.clone(),
        }
    }

    /// The health reports of these instances from all nodes, in the same order.
    pub async fn cluster_reports(&self, instances: &[InstanceKey]) -> Vec<HealthReport> {
        let mut reports = self.local_reports(instances);
        if instances.is_empty() {
            return reports;
        }
        let mut bytes = 0;
        let asked = instances
            .iter()
            .take(QUERIED_INSTANCES_MAX)
            .map(|(service, endpoint)| InstanceName::from_key(service, endpoint));
        let asked = asked.take_while(|name| {
            bytes += name.size_bytes();
            bytes <= QUERY_BYTES_MAX
        });
        let question = PeerQuery::Health {
            instances: asked.collect(),
        };
        // Query only connected members: an unreachable one would delay the response.
        let connected = self.registry.discovery.reachable_members();
        let ask = self
            .peers
            .query_selected::<Vec<HealthReport>>(&question, |member| connected.contains(&member.id.0));
        // Responding without the reports of other nodes is better than responding late.
        let others = tokio::time::timeout(PEER_TIMEOUT, ask).await.unwrap_or_default();
        for (_, response) in others {
            for (report, other) in reports.iter_mut().zip(response.unwrap_or_default()) {
                report.merge(other);
            }
        }
        reports
    }

    /// True if the instance is in this node's service registry.
    pub fn has_instance(&self, service: &ServiceKey, endpoint: &Endpoint) -> bool {
        self.registry
            .discovery
            .with_registry(|registry, _| registry.instance(service, endpoint).is_some())
    }

    /// Handles a peer's query for instance health reports.
    pub(crate) fn handle_query(&self, instances: &[InstanceName]) -> Vec<HealthReport> {
        let instances: Vec<_> = instances.iter().map(InstanceName::key).collect();
        self.local_reports(&instances)
    }

    fn local_reports(&self, instances: &[InstanceKey]) -> Vec<HealthReport> {
        let mut reports = Vec::with_capacity(instances.len());
        for some in instances.chunks(LOOKUP_BATCH_SIZE) {
            self.registry.discovery.with_registry(|registry, now_ms| {
                reports.extend(some.iter().map(|(service, endpoint)| {
                    let facts = registry.health_details(service, endpoint);
                    let age = |at_ms: u64| now_ms.saturating_sub(at_ms);
                    facts.map_or_else(HealthReport::default, |facts| HealthReport {
                        healthy: facts.healthy,
                        beat_age_ms: facts.beat_ms.map(age),
                        health_age_ms: facts.since_ms.map(age),
                        check: None,
                        is_check_forbidden: false,
                        is_kept: registry.is_instance_retained(service, endpoint),
                    })
                }));
            });
            let checked = reports.len() - some.len();
            let checks = self.probes.last_checks(some);
            let checks = checks.into_iter().zip(self.probes.forbidden_checks(some));
            for (report, (last, is_forbidden)) in reports.iter_mut().skip(checked).zip(checks) {
                report.is_check_forbidden = is_forbidden;
                report.check = last.map(|(age, last)| HealthCheckReport {
                    age_ms: duration_to_ms(age),
                    error: last.failure.map(|failure| failure.to_string()),
                    failures: last.failures,
                });
            }
        }
        reports
    }
}

fn duration_to_ms(age: Duration) -> u64 {
    u64::try_from(age.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use domain::model::NamespaceId;

    #[test]
    fn merge_keeps_newest_and_ignores_age_if_health_differs() {
        let check = |age_ms| HealthCheckReport {
            age_ms,
            ..HealthCheckReport::default()
        };
        let mut report = HealthReport {
            check: Some(check(9)),
            ..HealthReport::default()
        };
        report.merge(HealthReport {
            healthy: true,
            beat_age_ms: Some(5),
            health_age_ms: Some(70),
            is_check_forbidden: true,
            check: Some(check(4)),
            is_kept: true,
        });
        assert_eq!(report.health_age_ms, None, "the other node sees another health");
        report.merge(HealthReport {
            beat_age_ms: Some(6),
            health_age_ms: Some(80),
            ..HealthReport::default()
        });
        let merged = HealthReport {
            healthy: false,
            beat_age_ms: Some(5),
            health_age_ms: Some(80),
            is_check_forbidden: true,
            check: Some(check(4)),
            is_kept: true,
        };
        assert_eq!(report, merged);
    }

    #[test]
    fn instance_names_round_trip() {
        let service = ServiceKey::new(&NamespaceId::new("dev"), "g", "s");
        let key = (service, Endpoint::new("10.0.0.1", 80, "c"));
        assert_eq!(InstanceName::from_key(&key.0, &key.1).key(), key);
    }
}
