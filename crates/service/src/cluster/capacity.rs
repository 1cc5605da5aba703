//! Usage of each capacity limit on this node, and instance lists that are close to SDK size limits.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use super::notices::Notice;
use engine::capacity::{Capacity, LimitUsage};
use engine::discovery::{Discovery, OVERSIZED_LIST_BYTES};
use engine::metrics::{GrpcMetrics, MetricsWriter, names, process};

/// Reads the usage of each capacity limit from the component that enforces it.
#[derive(Debug)]
pub struct CapacityGauges {
    /// The capacity limits of this node.
    pub capacity: Arc<Capacity>,
    /// Stores instances and rendered responses.
    pub discovery: Arc<Discovery>,
    /// Counts connections.
    pub grpc: Arc<GrpcMetrics>,
}

impl CapacityGauges {
    /// The current usage of each capacity limit.
    pub fn usage(&self) -> Vec<LimitUsage> {
        let capacity = &self.capacity;
        let figures = self.discovery.stats();
        let usage = process::process_resource_usage().filter(|_| capacity.memory_bytes() > 0);
        let memory = usage.map(|usage| {
            LimitUsage::new(
                LimitUsage::MEMORY,
                usage.memory_bytes as usize,
                capacity.memory_bytes(),
            )
        });
        let connections = self
            .grpc
            .open
            .load(Relaxed)
            .saturating_sub(self.grpc.peers.load(Relaxed));
        let watch_bytes = capacity.watch_bytes();
        let registry_bytes = figures.registry_bytes;
        let shares = [
            LimitUsage::new(
                LimitUsage::CONNECTIONS,
                connections as usize,
                capacity.effective_connections_max(),
            ),
            LimitUsage::new(
                LimitUsage::REGISTRY,
                registry_bytes,
                registry_bytes + figures.remaining_bytes,
            ),
            LimitUsage::new(
                LimitUsage::LISTENERS,
                watch_bytes,
                watch_bytes + capacity.watch_bytes_left(),
            ),
            LimitUsage::new(
                LimitUsage::RESPONSE_CACHE,
                figures.response_cache_bytes,
                capacity.response_cache_bytes_max(),
            ),
        ];
        memory.into_iter().chain(shares).collect()
    }

    /// A notice for each service whose instance list is too large for some SDKs, or nearly so.
    pub(super) fn oversized_services(&self) -> impl Iterator<Item = Notice> {
        self.discovery.oversized_services().into_iter().map(|(service, _)| Notice {
            message: format!(
                "the instance list of service {} in namespace {} is larger than {} MiB, and some SDKs accept only 4 \
                 MiB: see docs/operations/large-services.md",
                service.grouped_name(),
                service.namespace_id().as_public_str(),
                OVERSIZED_LIST_BYTES >> 20
            ),
            is_problem: false,
            is_node_specific: false,
        })
    }

    /// Adds the capacity metrics to the metrics page.
    pub(super) fn render_metrics(&self, page: &mut MetricsWriter) {
        page.add_header(&names::NAMING_WIDE_LIST);
        for (service, bytes) in self.discovery.oversized_services() {
            let namespace = service.namespace_id();
            let labels = [
                ("namespace", namespace.as_public_str()),
                ("service", service.grouped_name()),
            ];
            page.add_integer(&names::NAMING_WIDE_LIST, &labels, bytes as u64);
        }
        for share in self.usage() {
            page.add_float(&names::CAPACITY_USED, &[("of", &share.of)], share.fraction_used());
        }
    }
}
