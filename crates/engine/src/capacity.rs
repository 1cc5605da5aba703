//! Divides the memory of a node among connections, service instances, config listeners and cached responses.
//!
//! Each budget is a percentage of the memory that remains after the configs and a baseline, so budgets shrink as
//! configs are added. The baseline and the unassigned 10% are for requests, queues, imports and the allocator.
//!
//! This module only computes the limits. The owner of each resource queries its limit and rejects requests that exceed
//! it. Nothing that was already accepted is dropped when a limit decreases.

mod memory_limit;
mod requests;
mod usage;

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

pub use memory_limit::memory_bytes;
pub use requests::{MemoryBudget, MemoryReservation, RequestBudgets};
pub use usage::{LimitUsage, failover_capacity_notice};

/// Baseline memory usage of a node without clients or configs, including its caches and queues. On a small node, it is
/// half of the memory that the configs leave.
const BASELINE_MEMORY_BYTES: usize = 256 << 20;
/// The memory of a node whose operating system does not report it.
const ASSUMED_MEMORY_BYTES: usize = 2 << 30;

/// Memory budgets, in percent of the available memory. Listeners and subscriptions share one budget.
const CONNECTION_MEMORY_PERCENT: usize = 40;
const REGISTRY_MEMORY_PERCENT: usize = 25;
const WATCH_MEMORY_PERCENT: usize = 20;
const RESPONSE_CACHE_PERCENT: usize = 5;

/// Memory used by a listening gRPC client, including its kernel socket (see `loadtest capacity`).
const MEMORY_BYTES_PER_CONNECTION: usize = 36 << 10;
/// Memory used by an instance without metadata in a service of ten instances. Only for estimates: the registry tracks
/// its actual size.
pub const MEMORY_BYTES_PER_INSTANCE: usize = 600;

/// The resource limits of a node, derived from its memory. There is one instance per server.
#[derive(Debug)]
pub struct Capacity {
    /// Memory that the node may use; 0 if unknown.
    memory_bytes: usize,
    /// The connection limit, if the operator has configured one.
    configured_connections_max: Option<usize>,
    /// Number of gRPC connections that the open file limit allows.
    connections_by_files: usize,
    /// Memory used by all configs.
    stored_bytes: AtomicUsize,
    /// Memory charged to listeners and subscriptions.
    watch_bytes: AtomicUsize,
}

impl Default for Capacity {
    /// Creates the limits of a node whose memory is unknown.
    fn default() -> Capacity {
        Capacity::new(0, connections_max_for_memory(0), usize::MAX)
    }
}

impl Capacity {
    /// Creates the resource limits. A `connections_max` that differs from [`connections_max_for_memory`] was configured
    /// by the operator, and overrides the connection budget.
    pub fn new(memory_bytes: usize, connections_max: usize, connections_by_files: usize) -> Capacity {
        Capacity {
            memory_bytes,
            configured_connections_max: Some(connections_max)
                .filter(|max| *max != connections_max_for_memory(memory_bytes)),
            connections_by_files,
            stored_bytes: AtomicUsize::new(0),
            watch_bytes: AtomicUsize::new(0),
        }
    }

    /// Memory that the node may use; 0 if unknown.
    pub fn memory_bytes(&self) -> usize {
        self.memory_bytes
    }

    /// Sets the memory used by all configs.
    pub fn set_config_bytes(&self, bytes: usize) {
        self.stored_bytes.store(bytes, Relaxed);
    }

    /// Maximum number of gRPC connections, ignoring the open file limit.
    pub fn connections_max(&self) -> usize {
        let by_memory = || self.budget_bytes(CONNECTION_MEMORY_PERCENT) / MEMORY_BYTES_PER_CONNECTION;
        self.configured_connections_max.unwrap_or_else(by_memory)
    }

    /// Returns whether the operator has configured the connection limit.
    pub fn has_configured_connection_limit(&self) -> bool {
        self.configured_connections_max.is_some()
    }

    /// Maximum number of gRPC connections under the current open file limit.
    pub fn effective_connections_max(&self) -> usize {
        self.connections_max().min(self.connections_by_files)
    }

    /// Memory budget for the instances of all nodes, and for the settings of services.
    pub fn registry_bytes_max(&self) -> usize {
        self.budget_bytes(REGISTRY_MEMORY_PERCENT)
    }

    /// Memory budget for cached responses.
    pub fn response_cache_bytes_max(&self) -> usize {
        self.budget_bytes(RESPONSE_CACHE_PERCENT)
    }

    /// Memory used by config listeners and service subscriptions.
    pub fn watch_bytes(&self) -> usize {
        self.watch_bytes.load(Relaxed)
    }

    /// Remaining memory budget for config listeners and service subscriptions.
    pub fn watch_bytes_left(&self) -> usize {
        self.budget_bytes(WATCH_MEMORY_PERCENT)
            .saturating_sub(self.watch_bytes())
    }

    /// Counts the memory of new listeners or subscriptions against their budget.
    pub fn charge_watch_bytes(&self, bytes: usize) {
        self.watch_bytes.fetch_add(bytes, Relaxed);
    }

    /// Returns the memory of removed listeners or subscriptions to their budget.
    pub fn release_watch_bytes(&self, bytes: usize) {
        self.watch_bytes.fetch_sub(bytes, Relaxed);
    }

    fn budget_bytes(&self, percent: usize) -> usize {
        let memory_bytes = usable_memory_bytes(self.memory_bytes);
        // Larger peers can store more configs than this node would accept. It must still serve clients then.
        let stored_bytes = self
            .stored_bytes
            .load(Relaxed)
            .min(config_bytes_max(memory_bytes));
        budget_for_memory(memory_bytes - stored_bytes, percent)
    }
}

/// Maximum number of gRPC connections for a node with this much memory and no configs.
pub fn connections_max_for_memory(memory_bytes: usize) -> usize {
    let budget_bytes = budget_for_memory(usable_memory_bytes(memory_bytes), CONNECTION_MEMORY_PERCENT);
    budget_bytes / MEMORY_BYTES_PER_CONNECTION
}

/// The memory that configs may use on a node with this much memory.
pub fn config_bytes_max(memory_bytes: usize) -> usize {
    memory_bytes / 4 * 3
}

fn usable_memory_bytes(memory_bytes: usize) -> usize {
    if memory_bytes == 0 {
        ASSUMED_MEMORY_BYTES
    } else {
        memory_bytes
    }
}

fn budget_for_memory(memory_bytes: usize, percent: usize) -> usize {
    let baseline_bytes = BASELINE_MEMORY_BYTES.min(memory_bytes / 2);
    (memory_bytes - baseline_bytes) / 100 * percent
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: usize = 1 << 30;

    fn capacity_with_memory(memory_bytes: usize) -> Capacity {
        Capacity::new(memory_bytes, connections_max_for_memory(memory_bytes), usize::MAX)
    }

    fn total_budget_bytes(capacity: &Capacity) -> usize {
        capacity.connections_max() * MEMORY_BYTES_PER_CONNECTION
            + capacity.registry_bytes_max()
            + capacity.watch_bytes_left()
            + capacity.response_cache_bytes_max()
    }

    #[test]
    fn budgets_fit_beside_the_configs_on_every_node() {
        for memory_bytes in [64 << 20, 256 << 20, 512 << 20, GIB, 24 * GIB, 1_024 * GIB] {
            for config_bytes in [0, memory_bytes / 4, config_bytes_max(memory_bytes)] {
                let capacity = capacity_with_memory(memory_bytes);
                capacity.set_config_bytes(config_bytes);
                assert!(total_budget_bytes(&capacity) < (memory_bytes - config_bytes) / 100 * 91);
            }
        }
    }

    #[test]
    fn small_node_serves_clients_however_many_configs_it_has() {
        let capacity = capacity_with_memory(256 << 20);
        assert_eq!(capacity.connections_max(), 1_456);

        capacity.set_config_bytes(GIB);
        assert_eq!(capacity.connections_max(), 364);
        assert!(capacity.registry_bytes_max() / MEMORY_BYTES_PER_INSTANCE > 10_000);
        assert!(capacity.watch_bytes_left() > 6 << 20);
    }

    #[test]
    fn node_with_unknown_memory_gets_the_budgets_of_2_gib() {
        let assumed = total_budget_bytes(&capacity_with_memory(2 * GIB));
        assert_eq!(total_budget_bytes(&Capacity::default()), assumed);
    }

    #[test]
    fn node_with_24_gib_accepts_ten_million_instances() {
        let capacity = capacity_with_memory(24 * GIB);
        assert!(capacity.registry_bytes_max() / MEMORY_BYTES_PER_INSTANCE > 10_000_000);
        assert!(capacity.connections_max() > 200_000);
    }

    #[test]
    fn watches_are_charged_to_their_budget() {
        let capacity = capacity_with_memory(24 * GIB);
        let all = capacity.watch_bytes_left();
        capacity.charge_watch_bytes(GIB);
        assert_eq!(capacity.watch_bytes_left(), all - GIB);
        capacity.charge_watch_bytes(all - GIB);
        assert_eq!(capacity.watch_bytes_left(), 0);
        capacity.release_watch_bytes(all);
        assert_eq!(capacity.watch_bytes_left(), all);
    }

    #[test]
    fn configs_reduce_budgets_but_not_configured_connection_limit() {
        let derived = capacity_with_memory(24 * GIB);
        let chosen = Capacity::new(24 * GIB, 500, 400);
        for capacity in [&derived, &chosen] {
            capacity.set_config_bytes(16 * GIB);
            assert_eq!(
                capacity.registry_bytes_max(),
                capacity_with_memory(8 * GIB).registry_bytes_max()
            );
        }
        assert_eq!(derived.connections_max(), connections_max_for_memory(8 * GIB));
        assert_eq!(
            (chosen.connections_max(), chosen.effective_connections_max()),
            (500, 400)
        );
    }
}
