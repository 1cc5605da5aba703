//! Divides the memory of a node among connections, instances, listeners and cached responses.
//!
//! Each budget is a percentage of the memory that remains after the configs and `BASE_BYTES`, so budgets shrink as
//! configs are added. 10% is left unassigned for requests, imports and the allocator. Each budget has a minimum that is
//! independent of the memory size.
//!
//! This module only computes the limits. The owner of each resource queries its limit and rejects requests that exceed
//! it. Nothing that was already accepted is dropped when a limit decreases.

mod machine;
mod share;

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

pub use machine::memory_bytes;
pub use share::{Share, lost_node_notice};

/// Baseline memory usage of a node without clients or configs, including its caches and queues.
const BASE_BYTES: usize = 256 << 20;

/// Budgets in percent. Listeners and subscriptions share one budget.
const CONNECTIONS_PERCENT: usize = 40;
const REGISTRY_PERCENT: usize = 25;
const WATCHES_PERCENT: usize = 20;
const ANSWERS_PERCENT: usize = 5;

/// Memory used by a listening gRPC client, including its kernel socket (docs/benchmarks.md).
const CONNECTION_BYTES: usize = 36 << 10;
/// Memory used by an instance without metadata in a service of ten instances. Only for estimates: the registry tracks
/// its actual size.
pub const INSTANCE_BYTES: usize = 600;

/// Lower bound of the gRPC connection limit.
pub const CONNECTIONS_MIN: usize = 16_384;
/// Number of records that a node always accepts from its own clients, regardless of how many records it stores for
/// other nodes.
pub const OWN_RECORDS_MIN: usize = 1_000_000;
/// Minimum memory budget for listeners. Subscriptions have a separate minimum of the same size.
pub const WATCH_BYTES_MIN: usize = 256 << 20;
/// Minimum memory budget for cached responses.
const ANSWER_BYTES_MIN: usize = 128 << 20;

/// The kind of resource that clients watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Watched {
    /// Configs, watched by listeners.
    Configs,
    /// Services, watched by subscriptions.
    Services,
}

/// The limits of a node. There is one per server.
#[derive(Debug)]
pub struct Capacity {
    /// Memory that the node may use; 0 if unknown.
    memory_bytes: usize,
    /// The connection limit, if the operator has configured one.
    connections_chosen: Option<usize>,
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
    /// Sets each budget to its minimum.
    fn default() -> Capacity {
        Capacity::new(0, CONNECTIONS_MIN, usize::MAX)
    }
}

impl Capacity {
    /// A `connections_max` that differs from [`connections_for`] was configured by the operator, and overrides the
    /// connection budget.
    pub fn new(memory_bytes: usize, connections_max: usize, connections_by_files: usize) -> Capacity {
        Capacity {
            memory_bytes,
            connections_chosen: Some(connections_max).filter(|max| *max != connections_for(memory_bytes)),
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
    pub fn set_stored_bytes(&self, bytes: usize) {
        self.stored_bytes.store(bytes, Relaxed);
    }

    /// Maximum number of gRPC connections, ignoring the open file limit.
    pub fn connections_max(&self) -> usize {
        let by_memory = || connections_in(self.share(CONNECTIONS_PERCENT));
        self.connections_chosen.unwrap_or_else(by_memory)
    }

    /// Returns whether the operator has configured the connection limit.
    pub fn has_chosen_connections(&self) -> bool {
        self.connections_chosen.is_some()
    }

    /// Maximum number of gRPC connections under the current open file limit.
    pub fn connections_possible(&self) -> usize {
        self.connections_max().min(self.connections_by_files)
    }

    /// Memory budget for the instances of all nodes. Above it, a node still accepts up to [`OWN_RECORDS_MIN`] records
    /// of its own.
    pub fn registry_bytes_max(&self) -> usize {
        self.share(REGISTRY_PERCENT)
    }

    /// Memory budget for cached responses.
    pub fn answer_bytes_max(&self) -> usize {
        self.share(ANSWERS_PERCENT).max(ANSWER_BYTES_MIN)
    }

    /// Memory charged to watches of this kind.
    pub fn watch_bytes(&self, of: Watched) -> usize {
        self.watch_counter(of).load(Relaxed)
    }

    /// Remaining memory budget for watches of this kind.
    pub fn watch_bytes_left(&self, of: Watched) -> usize {
        let all = self.watch_bytes(Watched::Configs) + self.watch_bytes(Watched::Services);
        let of_share = self.share(WATCHES_PERCENT).saturating_sub(all);
        of_share.max(WATCH_BYTES_MIN.saturating_sub(self.watch_bytes(of)))
    }

    /// Charges new watches to the budget.
    pub fn charge(&self, of: Watched, bytes: usize) {
        self.watch_counter(of).fetch_add(bytes, Relaxed);
    }

    /// Releases the memory that was charged to removed watches.
    pub fn release(&self, of: Watched, bytes: usize) {
        self.watch_counter(of).fetch_sub(bytes, Relaxed);
    }

    /// Memory usage of the node when every budget is exhausted. It exceeds [`Capacity::memory_bytes`] on small nodes.
    pub fn full_bytes(&self) -> usize {
        let parts = [
            BASE_BYTES,
            self.stored_bytes.load(Relaxed),
            self.connections_possible().saturating_mul(CONNECTION_BYTES),
            self.registry_bytes_max().max(OWN_RECORDS_MIN * INSTANCE_BYTES),
            self.share(WATCHES_PERCENT).max(2 * WATCH_BYTES_MIN),
            self.answer_bytes_max(),
        ];
        parts.into_iter().fold(0, usize::saturating_add)
    }

    fn share(&self, percent: usize) -> usize {
        let stored_bytes = self.stored_bytes.load(Relaxed);
        share_of(self.memory_bytes.saturating_sub(stored_bytes), percent)
    }

    fn watch_counter(&self, of: Watched) -> &AtomicUsize {
        match of {
            Watched::Configs => &self.listener_bytes,
            Watched::Services => &self.subscription_bytes,
        }
    }
}

/// Maximum number of gRPC connections for a node with this much memory and no configs.
pub fn connections_for(memory_bytes: usize) -> usize {
    connections_in(share_of(memory_bytes, CONNECTIONS_PERCENT))
}

fn connections_in(share_bytes: usize) -> usize {
    (share_bytes / CONNECTION_BYTES).max(CONNECTIONS_MIN)
}

fn share_of(memory_bytes: usize, percent: usize) -> usize {
    memory_bytes.saturating_sub(BASE_BYTES) / 100 * percent
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: usize = 1 << 30;

    fn with(memory_bytes: usize) -> Capacity {
        Capacity::new(memory_bytes, connections_for(memory_bytes), usize::MAX)
    }

    #[test]
    fn a_small_node_has_the_minimum_of_each_share() {
        for memory_bytes in [0, 100 << 20, GIB] {
            let capacity = with(memory_bytes);
            assert_eq!(capacity.connections_max(), 16_384);
            assert_eq!(capacity.answer_bytes_max(), 128 << 20);
            capacity.charge(Watched::Configs, 256 << 20);
            assert_eq!(capacity.watch_bytes_left(Watched::Configs), 0);
            assert_eq!(capacity.watch_bytes_left(Watched::Services), 256 << 20);
            assert!(capacity.full_bytes() > memory_bytes);
        }
    }

    #[test]
    fn full_shares_fit_into_the_memory_from_4_gib_on() {
        for memory_bytes in [4 * GIB, 24 * GIB, 1_024 * GIB] {
            let capacity = with(memory_bytes);
            assert!(capacity.full_bytes() < memory_bytes / 100 * 91);
            capacity.set_stored_bytes(memory_bytes / 4);
            assert!(capacity.full_bytes() < memory_bytes);
        }
    }

    #[test]
    fn a_node_of_24_gib_takes_ten_million_instances() {
        let capacity = with(24 * GIB);
        assert!(capacity.registry_bytes_max() / INSTANCE_BYTES > 10_000_000);
        assert!(capacity.connections_max() > 200_000);
    }

    #[test]
    fn listeners_and_subscriptions_have_one_share() {
        let capacity = with(24 * GIB);
        let all = capacity.watch_bytes_left(Watched::Services);
        capacity.charge(Watched::Configs, GIB);
        assert_eq!(capacity.watch_bytes_left(Watched::Services), all - GIB);
        capacity.charge(Watched::Configs, all - GIB);
        assert_eq!(capacity.watch_bytes_left(Watched::Configs), 0);
        assert_eq!(capacity.watch_bytes_left(Watched::Services), WATCH_BYTES_MIN);
        capacity.release(Watched::Configs, all);
        assert_eq!(capacity.watch_bytes_left(Watched::Configs), all);
    }

    #[test]
    fn configs_reduce_the_shares_but_not_a_chosen_number_of_connections() {
        let (derived, chosen) = (with(24 * GIB), Capacity::new(24 * GIB, 500, 400));
        for capacity in [&derived, &chosen] {
            capacity.set_stored_bytes(16 * GIB);
            assert_eq!(capacity.registry_bytes_max(), with(8 * GIB).registry_bytes_max());
        }
        assert_eq!(derived.connections_max(), connections_for(8 * GIB));
        assert_eq!(
            (chosen.connections_max(), chosen.connections_possible()),
            (500, 400)
        );
    }
}
