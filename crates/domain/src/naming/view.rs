//! Filtered views of a service, as returned to consumers and operators.

use std::sync::Arc;

use crate::model::Endpoint;

use super::service::{InstanceView, Service};
use super::timestamp::Timestamp;

/// Selects the instances that a query returns.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Filter {
    /// Cluster names separated by commas, as the client sent them. Blank means all clusters.
    pub clusters: Box<str>,
    /// If true, unhealthy instances are omitted.
    pub healthy_only: bool,
    /// If true, disabled instances are included. Only operators see them.
    pub with_disabled: bool,
    /// If true, the reader gets no instances of a parent namespace; see [`super::Registry::list_source`].
    pub own_only: bool,
}

impl Filter {
    fn matches(&self, endpoint: &Endpoint, seen: &InstanceView) -> bool {
        let cluster = self.clusters.trim().is_empty()
            || self
                .clusters
                .split(',')
                .any(|cluster| cluster.trim() == &*endpoint.cluster);
        let healthy = seen.healthy || !self.healthy_only;
        cluster && healthy && (seen.instance.enabled || self.with_disabled)
    }
}

/// The instances of a service that match a query's filter.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct View {
    /// Logical timestamp of the instance list, called `lastRefTime` in Nacos.
    pub stamp: Timestamp,
    /// The instances, sorted by endpoint.
    pub hosts: Vec<(Endpoint, InstanceView)>,
    /// True if the protection threshold was reached and all instances are therefore shown as healthy.
    pub reach_protection: bool,
}

impl Service {
    /// Applies the filter of a query; see [`ServiceSnapshot::view`].
    pub(super) fn view(&self, filter: &Filter) -> View {
        let seen = self.instances();
        let taken = seen.filter(|(endpoint, seen)| filter.matches(endpoint, seen));
        let hosts = taken.map(|(endpoint, seen)| (endpoint.clone(), seen)).collect();
        apply_protection_threshold(self.stamp, self.protect_threshold(), hosts)
    }

    pub(super) fn snapshot(&self) -> ServiceSnapshot {
        let seen = self.instances();
        ServiceSnapshot {
            stamp: self.stamp,
            hosts: seen.map(|(endpoint, seen)| (endpoint.clone(), seen)).collect(),
            threshold: self.protect_threshold(),
        }
    }

    fn protect_threshold(&self) -> f64 {
        let set = self.overlay.service.as_ref();
        set.map_or(0.0, |set| set.protect_threshold)
    }
}

/// A snapshot of all visible instances of a service. Creating it copies a few reference-counted pointers per instance.
/// Filtering and rendering cost a hundred times as much, and can then be done without access to the registry.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ServiceSnapshot {
    stamp: Timestamp,
    /// The instances, sorted by endpoint.
    hosts: Vec<(Endpoint, InstanceView)>,
    threshold: f64,
}

impl ServiceSnapshot {
    /// Applies the filter of a query: cluster, enabled, healthy. The protection threshold is then applied to the
    /// remaining instances, in this order (Nacos 2.5 `ServiceUtil.selectInstancesWithHealthyProtection`). In contrast
    /// to Nacos, a threshold of 0 disables the protection even if all instances are unhealthy.
    pub fn view(&self, filter: &Filter) -> View {
        let taken = self.hosts.iter();
        let taken = taken.filter(|(endpoint, seen)| filter.matches(endpoint, seen));
        apply_protection_threshold(self.stamp, self.threshold, taken.cloned().collect())
    }

    /// Number of instances.
    pub fn len(&self) -> usize {
        self.hosts.len()
    }

    /// Returns the additional memory used by this snapshot, in bytes.
    pub fn memory_bytes(&self) -> usize {
        size_of_val(&*self.hosts)
    }

    /// True if there are no instances.
    pub fn is_empty(&self) -> bool {
        self.hosts.is_empty()
    }
}

fn apply_protection_threshold(
    stamp: Timestamp,
    threshold: f64,
    mut hosts: Vec<(Endpoint, InstanceView)>,
) -> View {
    let healthy = hosts.iter().filter(|(_, seen)| seen.healthy).count();
    let share = healthy as f64 / hosts.len() as f64;
    let reach_protection = threshold > 0.0 && !hosts.is_empty() && share <= threshold;
    if reach_protection {
        for (_, seen) in &mut hosts {
            seen.healthy = true;
        }
    }
    View {
        stamp,
        hosts,
        reach_protection,
    }
}

/// The instance and cluster counts shown in service lists.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ServiceCounts {
    /// Number of instances.
    pub instances: usize,
    /// Number of healthy instances.
    pub healthy: usize,
    /// Number of healthy instances that receive traffic because they are not offline and have a weight.
    pub serving: usize,
    /// Number of unhealthy instances that were not taken offline.
    failing: usize,
    /// Number of instances that were taken offline.
    pub offline: usize,
    /// Number of clusters with an instance.
    pub clusters: usize,
}

impl ServiceCounts {
    /// Returns the number of unhealthy instances that were not taken offline.
    pub fn unhealthy_online_count(&self) -> usize {
        self.failing
    }
}

impl Service {
    pub(super) fn service_counts(&self) -> ServiceCounts {
        let mut tally = ServiceCounts::default();
        let mut clusters: Vec<Arc<str>> = Vec::new();
        for (endpoint, seen) in self.instances() {
            tally.instances += 1;
            tally.healthy += usize::from(seen.healthy);
            tally.serving += usize::from(seen.healthy && !seen.instance.is_offline());
            tally.failing += usize::from(!seen.healthy && seen.instance.enabled);
            tally.offline += usize::from(!seen.instance.enabled);
            if !clusters.contains(&endpoint.cluster) {
                clusters.push(Arc::clone(&endpoint.cluster));
            }
        }
        tally.clusters = clusters.len();
        tally
    }
}
