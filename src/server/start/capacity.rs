//! Logs the limits derived from memory at startup, and warns about limits that exceed the available
//! resources.

use engine::capacity::{self, Capacity, MEMORY_BYTES_PER_INSTANCE};
use engine::push::MEMORY_BYTES_PER_WATCH;

/// An open file limit that allows fewer gRPC connections than this, and than the memory does, is always reported.
const FEW_CONNECTIONS: usize = 16_384;

/// Logs the capacity limits and any warnings about them.
pub(crate) fn log_limits(capacity: &Capacity) {
    tracing::info!(
        memory_mib = capacity.memory_bytes() >> 20,
        connections = capacity.effective_connections_max(),
        instances = capacity.registry_bytes_max() / MEMORY_BYTES_PER_INSTANCE,
        listeners = capacity.watch_bytes_left() / MEMORY_BYTES_PER_WATCH,
        answers_mib = capacity.response_cache_bytes_max() >> 20,
        "capacity"
    );
    for warning in capacity_warnings(capacity, capacity::memory_bytes()) {
        tracing::warn!("{warning}");
    }
}

/// Warnings about limits that exceed the resources. `machine_bytes` is the memory actually available to the
/// process; 0 if unknown.
fn capacity_warnings(capacity: &Capacity, machine_bytes: usize) -> Vec<String> {
    let mut warnings = Vec::new();
    let memory_bytes = capacity.memory_bytes();
    if (1..memory_bytes).contains(&machine_bytes) {
        warnings.push(format!(
            "RNACOS_MEMORY is {} MiB, but the host or cgroup allows only {} MiB: lower it, or this node may run out \
             of memory before it rejects clients",
            memory_bytes >> 20,
            machine_bytes >> 20
        ));
    }
    let wanted = capacity.connections_max();
    let possible = capacity.effective_connections_max();
    // With the default connection limit, warn only if the open file limit allows very few connections: a large machine
    // has memory for more connections than its operator may ever need.
    let is_chosen = memory_bytes != machine_bytes || capacity.has_configured_connection_limit();
    if possible < wanted && (is_chosen || possible < FEW_CONNECTIONS) {
        warnings.push(format!(
            "the open file limit allows only {possible} of {wanted} gRPC connections: raise it with LimitNOFILE= in \
             systemd, or `ulimit -n` in a shell"
        ));
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: usize = 1 << 30;

    fn warnings_text(memory_bytes: usize, machine_bytes: usize, files: usize) -> String {
        let capacity = Capacity::new(
            memory_bytes,
            capacity::connections_max_for_memory(memory_bytes),
            files,
        );
        capacity_warnings(&capacity, machine_bytes).join("\n")
    }

    #[test]
    fn typical_nodes_get_no_warning() {
        for memory_bytes in [0, GIB / 4, GIB, 4 * GIB, 64 * GIB] {
            assert_eq!(warnings_text(memory_bytes, memory_bytes, 20_000), "");
        }
    }

    #[test]
    fn insufficient_resources_are_reported() {
        assert!(warnings_text(8 * GIB, 4 * GIB, usize::MAX).contains("allows only 4096 MiB"));
        assert!(
            warnings_text(8 * GIB, 64 * GIB, 20_000).contains("allows only 20000 of 90294 gRPC connections")
        );
        assert!(
            warnings_text(8 * GIB, 8 * GIB, 3_000).contains("allows only 3000 of 90294 gRPC connections")
        );
    }
}
