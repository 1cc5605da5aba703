//! Divides the memory of a node among connections, service instances, config listeners and cached responses.
//!
//! Each budget is a percentage of the memory that remains after the configs and `BASELINE_MEMORY_BYTES`, so budgets
//! shrink as configs are added. 10% is left unassigned for requests, imports and the allocator. Each budget has a
//! minimum that is independent of the memory size.
//!
//! This module only computes the limits. The owner of each resource queries its limit and rejects requests that exceed
//! it. Nothing that was already accepted is dropped when a limit decreases.

mod memory_limit;
mod usage;

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

pub use memory_limit::memory_bytes;
pub use usage::{LimitUsage, failover_capacity_notice};

/// Baseline memory usage of a node without clients or configs, including its caches and queues.
const BASELINE_MEMORY_BYTES: usize = 256 << 20;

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

/// Lower bound of the gRPC connection limit.
pub const CONNECTIONS_MIN: usize = 16_384;
/// Number of service instances that a node always accepts from its own clients, regardless of how many it replicates
/// from other nodes.
pub const LOCAL_RECORD_CAPACITY_MIN: usize = 1_000_000;
/// Minimum memory budget for listeners. Subscriptions have a separate minimum of the same size.
pub const WATCH_BYTES_MIN: usize = 256 << 20;
/// Minimum memory budget for cached responses.
const RESPONSE_CACHE_BYTES_MIN: usize = 128 << 20;

/// The kind of resource that clients watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchKind {
    /// Configs, watched by listeners.
    Configs,
    /// Services, watched by subscriptions.
    Services,
}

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
    /// Memory charged to listeners.
    listener_bytes: AtomicUsize,
    /// Memory charged to subscriptions.
    subscription_bytes: AtomicUsize,
}

impl Default for Capacity {
    /// Creates limits with each memory budget at its minimum.
    fn default() -> Capacity {
        Capacity::new(0, CONNECTIONS_MIN, usize::MAX)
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
            listener_bytes: AtomicUsize::new(0),
            subscription_bytes: AtomicUsize::new(0),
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
        let by_memory = || connections_in_budget(self.budget_bytes(CONNECTION_MEMORY_PERCENT));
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

    /// Memory budget for the instances of all nodes. When it is exceeded, a node still accepts up to
    /// [`LOCAL_RECORD_CAPACITY_MIN`] instance records from its own clients.
    pub fn registry_bytes_max(&self) -> usize {
        self.budget_bytes(REGISTRY_MEMORY_PERCENT)
    }

    /// Memory budget for cached responses.
    pub fn response_cache_bytes_max(&self) -> usize {
        self.budget_bytes(RESPONSE_CACHE_PERCENT)
            .max(RESPONSE_CACHE_BYTES_MIN)
    }

    /// Memory used by config listeners or service subscriptions, depending on the kind.
    pub fn watch_bytes(&self, of: WatchKind) -> usize {
        self.watch_bytes_counter(of).load(Relaxed)
    }

    /// Remaining memory budget for config listeners or service subscriptions, depending on the kind.
    pub fn watch_bytes_left(&self, of: WatchKind) -> usize {
        let all = self.watch_bytes(WatchKind::Configs) + self.watch_bytes(WatchKind::Services);
        let of_share = self.budget_bytes(WATCH_MEMORY_PERCENT).saturating_sub(all);
        of_share.max(WATCH_BYTES_MIN.saturating_sub(self.watch_bytes(of)))
    }

    /// Counts the memory of new listeners or subscriptions against their budget.
    pub fn charge_watch_bytes(&self, of: WatchKind, bytes: usize) {
        self.watch_bytes_counter(of).fetch_add(bytes, Relaxed);
    }

    /// Returns the memory of removed listeners or subscriptions to their budget.
    pub fn release_watch_bytes(&self, of: WatchKind, bytes: usize) {
        self.watch_bytes_counter(of).fetch_sub(bytes, Relaxed);
    }

    /// Memory usage of the node if every budget were fully used. On small nodes this exceeds
    /// [`Capacity::memory_bytes`].
    pub fn total_budget_bytes(&self) -> usize {
        let parts = [
            BASELINE_MEMORY_BYTES,
            self.stored_bytes.load(Relaxed),
            self.effective_connections_max()
                .saturating_mul(MEMORY_BYTES_PER_CONNECTION),
            self.registry_bytes_max()
                .max(LOCAL_RECORD_CAPACITY_MIN * MEMORY_BYTES_PER_INSTANCE),
            self.budget_bytes(WATCH_MEMORY_PERCENT).max(2 * WATCH_BYTES_MIN),
            self.response_cache_bytes_max(),
        ];
        parts.into_iter().fold(0, usize::saturating_add)
    }

    fn budget_bytes(&self, percent: usize) -> usize {
        let stored_bytes = self.stored_bytes.load(Relaxed);
        budget_for_memory(self.memory_bytes.saturating_sub(stored_bytes), percent)
    }

    fn watch_bytes_counter(&self, of: WatchKind) -> &AtomicUsize {
        match of {
            WatchKind::Configs => &self.listener_bytes,
            WatchKind::Services => &self.subscription_bytes,
        }
    }
}

/// Maximum number of gRPC connections for a node with this much memory and no configs.
pub fn connections_max_for_memory(memory_bytes: usize) -> usize {
    connections_in_budget(budget_for_memory(memory_bytes, CONNECTION_MEMORY_PERCENT))
}

fn connections_in_budget(share_bytes: usize) -> usize {
    (share_bytes / MEMORY_BYTES_PER_CONNECTION).max(CONNECTIONS_MIN)
}

fn budget_for_memory(memory_bytes: usize, percent: usize) -> usize {
    memory_bytes.saturating_sub(BASELINE_MEMORY_BYTES) / 100 * percent
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: usize = 1 << 30;

    fn capacity_with_memory(memory_bytes: usize) -> Capacity {
        Capacity::new(memory_bytes, connections_max_for_memory(memory_bytes), usize::MAX)
    }

    #[test]
    fn small_node_gets_minimum_budgets() {
        for memory_bytes in [0, 100 << 20, GIB] {
            let capacity = capacity_with_memory(memory_bytes);
            assert_eq!(capacity.connections_max(), 16_384);
            assert_eq!(capacity.response_cache_bytes_max(), 128 << 20);
            capacity.charge_watch_bytes(WatchKind::Configs, 256 << 20);
            assert_eq!(capacity.watch_bytes_left(WatchKind::Configs), 0);
            assert_eq!(capacity.watch_bytes_left(WatchKind::Services), 256 << 20);
            assert!(capacity.total_budget_bytes() > memory_bytes);
        }
    }

    #[test]
    fn budgets_fit_in_memory_from_4_gib() {
        for memory_bytes in [4 * GIB, 24 * GIB, 1_024 * GIB] {
            let capacity = capacity_with_memory(memory_bytes);
            assert!(capacity.total_budget_bytes() < memory_bytes / 100 * 91);
            capacity.set_config_bytes(memory_bytes / 4);
            assert!(capacity.total_budget_bytes() < memory_bytes);
        }
    }

    #[test]
    fn node_with_24_gib_accepts_ten_million_instances() {
        let capacity = capacity_with_memory(24 * GIB);
        assert!(capacity.registry_bytes_max() / MEMORY_BYTES_PER_INSTANCE > 10_000_000);
        assert!(capacity.connections_max() > 200_000);
    }

    #[test]
    fn listeners_and_subscriptions_share_one_budget() {
        let capacity = capacity_with_memory(24 * GIB);
        let all = capacity.watch_bytes_left(WatchKind::Services);
        capacity.charge_watch_bytes(WatchKind::Configs, GIB);
        assert_eq!(capacity.watch_bytes_left(WatchKind::Services), all - GIB);
        capacity.charge_watch_bytes(WatchKind::Configs, all - GIB);
        assert_eq!(capacity.watch_bytes_left(WatchKind::Configs), 0);
        assert_eq!(capacity.watch_bytes_left(WatchKind::Services), WATCH_BYTES_MIN);
        capacity.release_watch_bytes(WatchKind::Configs, all);
        assert_eq!(capacity.watch_bytes_left(WatchKind::Configs), all);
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
