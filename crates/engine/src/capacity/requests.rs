//! Limits the memory of the requests that a node is reading or handling.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::usable_memory_bytes;

/// Large HTTP bodies, large gRPC messages and parsed values may each use 1/N of the node's memory.
const REQUEST_MEMORY_DIVISOR: usize = 8;
/// Each of these budgets has room for the largest request, even on the smallest node.
const LARGEST_REQUEST_BYTES: usize = 32 << 20;
/// Upper limit of each of these budgets. Additional concurrent requests would only wait for the CPU.
const REQUEST_BYTES_MAX: usize = 512 << 20;
/// Granularity of a budget, in bytes.
const UNIT_BYTES: usize = 1 << 10;

/// The memory budgets for the requests in progress on a node. They are separate, so that a request that holds memory
/// of one can still get the next, and so that the clients of one protocol cannot block those of the other.
/// Clones share them.
#[derive(Clone, Debug)]
pub struct RequestBudgets {
    /// Large HTTP bodies.
    pub http_bodies: MemoryBudget,
    /// Large or incomplete gRPC messages.
    pub grpc_messages: MemoryBudget,
    /// The values that handlers parse from large requests.
    pub parsed_values: MemoryBudget,
    /// Rejected gRPC requests that the node retries.
    pub grpc_retries: MemoryBudget,
    /// Persistent instances and operator settings that wait for their commit.
    pub naming_writes: MemoryBudget,
}

impl RequestBudgets {
    /// Creates the budgets of a node that may use this much memory; 0 if that is unknown.
    pub fn new(memory_bytes: usize) -> RequestBudgets {
        let share = usable_memory_bytes(memory_bytes) / REQUEST_MEMORY_DIVISOR;
        let bytes = share.clamp(LARGEST_REQUEST_BYTES, REQUEST_BYTES_MAX);
        RequestBudgets {
            http_bodies: MemoryBudget::new(bytes),
            grpc_messages: MemoryBudget::new(bytes),
            parsed_values: MemoryBudget::new(bytes),
            grpc_retries: MemoryBudget::new(bytes / 4),
            naming_writes: MemoryBudget::new(bytes / 4),
        }
    }
}

/// A number of bytes from which requests reserve memory. Clones share it.
#[derive(Clone, Debug)]
pub struct MemoryBudget {
    units: Arc<Semaphore>,
    total_bytes: usize,
}

/// Memory that returns to its budget when this is dropped.
pub type MemoryReservation = OwnedSemaphorePermit;

impl MemoryBudget {
    /// Creates a budget of this size.
    pub fn new(bytes: usize) -> MemoryBudget {
        let units = bytes / UNIT_BYTES;
        MemoryBudget {
            units: Arc::new(Semaphore::new(units)),
            total_bytes: units * UNIT_BYTES,
        }
    }

    /// The size of the budget, including what is reserved.
    pub fn total_bytes(&self) -> usize {
        self.total_bytes
    }

    /// Reserves this number of bytes if they are available.
    pub fn try_reserve(&self, bytes: usize) -> Option<MemoryReservation> {
        let units = u32::try_from(bytes.div_ceil(UNIT_BYTES)).ok()?;
        Arc::clone(&self.units).try_acquire_many_owned(units).ok()
    }

    /// Like [`MemoryBudget::try_reserve`], but a request that exceeds the whole budget may run while no other does.
    pub fn try_reserve_or_all(&self, bytes: usize) -> Option<MemoryReservation> {
        self.try_reserve(bytes.min(self.total_bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropped_reservation_returns_to_budget() {
        let budget = MemoryBudget::new(10 << 10);
        let taken = budget.try_reserve(9 << 10).unwrap();
        assert!(budget.try_reserve(2 << 10).is_none());
        drop(taken);
        assert!(budget.try_reserve(10 << 10).is_some());
    }

    #[test]
    fn request_above_the_budget_runs_alone() {
        let budget = MemoryBudget::new(10_500);
        let large = budget.try_reserve_or_all(1 << 20).unwrap();
        assert!(budget.try_reserve(1).is_none());
        drop(large);

        let _small = budget.try_reserve(1).unwrap();
        assert!(budget.try_reserve_or_all(1 << 20).is_none());
    }

    #[test]
    fn budgets_follow_the_memory_of_the_node() {
        let mebibytes = |memory: usize| RequestBudgets::new(memory << 20).http_bodies.total_bytes() >> 20;
        assert_eq!([64, 512, 2_048, 65_536].map(mebibytes), [32, 64, 256, 512]);
    }
}
