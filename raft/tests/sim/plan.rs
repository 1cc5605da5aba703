//! Swarm testing: every seed selects its own sizes, limits, windows, thresholds and fault rates, many of them zero, so
//! that rare combinations are not masked by one fixed mix (Groce et al., "Swarm testing", 2012).

use raft::{Config, Entry};

use super::bug::SimBug;
use super::rng::SeededRng;

/// One millisecond in microseconds, the unit of virtual time.
pub(crate) const MICROS_PER_MS: u64 = 1_000;

/// Maximum number of nodes in a simulation, including spare nodes.
pub(crate) const NODES_MAX: usize = 7;

/// Relative probability of each kind of fault.
#[derive(Clone, Debug, Default)]
pub(crate) struct FaultWeights {
    pub(crate) kill: u64,
    pub(crate) power_cut: u64,
    pub(crate) blackout: u64,
    pub(crate) bit_rot: u64,
    pub(crate) wipe: u64,
    pub(crate) truncate: u64,
    pub(crate) restore_old_copy: u64,
    pub(crate) partition: u64,
    pub(crate) one_way: u64,
    pub(crate) isolate: u64,
    pub(crate) pause: u64,
    pub(crate) low_space: u64,
    pub(crate) slow_disk: u64,
}

/// Relative probability of each kind of client operation.
#[derive(Clone, Debug, Default)]
pub(crate) struct OperationWeights {
    pub(crate) write: u64,
    pub(crate) read: u64,
    pub(crate) change: u64,
    pub(crate) transfer: u64,
}

/// All parameters that are derived from the seed before the simulation starts.
#[derive(Clone, Debug)]
pub(crate) struct SimParameters {
    /// Initial number of voters: 1..=5, including even numbers.
    pub(crate) voters: usize,
    /// Number of spare nodes, which have empty data directories and may be added as members.
    pub(crate) spares: usize,
    pub(crate) config: Config,
    /// Tick length of each node's clock, in µs. The clocks run at different rates.
    pub(crate) tick_us: Vec<u64>,
    pub(crate) delay_min_us: u64,
    pub(crate) delay_max_us: u64,
    /// Probability of a latency spike for a message, in parts per million.
    pub(crate) delay_spike_ppm: u32,
    /// Whether links preserve message order, like one stream per peer. Otherwise messages may be reordered.
    pub(crate) fifo: bool,
    pub(crate) drop_ppm: u32,
    pub(crate) duplicate_ppm: u32,
    /// Whether a node that is already suspected of data loss records each further loss with its current restart
    /// counter.
    pub(crate) renews_suspicion: bool,
    /// Whether the transport rejects a peer with an unexpected incarnation (data directory ID). Otherwise the Raft core
    /// alone must distinguish incarnations.
    pub(crate) handshake: bool,
    /// Probability that a sender is notified of a lost message, in parts per million.
    pub(crate) unreachable_ppm: u32,
    pub(crate) sync_min_us: u64,
    pub(crate) sync_max_us: u64,
    pub(crate) sync_fail_ppm: u32,
    /// Maximum number of write requests merged into one sync.
    pub(crate) fold_max: usize,
    /// Probability that the recorded fsync position advances to the end of the log after a sync, in parts per million.
    pub(crate) mark_raise_ppm: u32,
    pub(crate) apply_max_us: u64,
    /// Whether installing a snapshot takes at least 30 election timeouts, while writes continue.
    pub(crate) slow_installs: bool,
    /// Number of applied entries between two compactions; 0 disables compaction.
    pub(crate) compact_every: u64,
    pub(crate) payload_max: usize,
    pub(crate) keys: u8,
    pub(crate) client_every_us: u64,
    pub(crate) operations: OperationWeights,
    /// Mean time between two faults. With `None`, only the network and disk error rates apply.
    pub(crate) fault_every_us: Option<u64>,
    pub(crate) faults: FaultWeights,
    /// Maximum number of wipes and bit rot faults per simulation, so that the cluster also makes progress.
    pub(crate) damage_max: u32,
    /// The bug injected into the simulated storage, state machine or runtime, if any.
    pub(crate) bug: Option<SimBug>,
}

impl SimParameters {
    /// Generates the simulation parameters from a seed.
    pub(crate) fn generate(rng: &mut SeededRng, bug: Option<SimBug>) -> SimParameters {
        let voters = rng.pick(&[1, 2, 3, 3, 3, 3, 3, 4, 5, 5]);
        let spares = rng.size_in_range(0, 2);
        let config = random_config(rng);
        let drift = rng.pick(&[0u64, 2, 10, 30]);
        let tick_us = (0..NODES_MAX)
            .map(|_| 20 * MICROS_PER_MS + 200 * rng.next_below(drift + 1))
            .collect();
        let calm_network = rng.one_in(3);
        let delay_min_us = rng.range(50, 500);
        let delay_max_us =
            delay_min_us + rng.pick(&[200, MICROS_PER_MS, 5 * MICROS_PER_MS, 20 * MICROS_PER_MS]);
        let sync_min_us = rng.range(50, 1_000);
        let sync_max_us =
            sync_min_us + rng.pick(&[100, MICROS_PER_MS, 8 * MICROS_PER_MS, 40 * MICROS_PER_MS]);
        SimParameters {
            voters,
            spares,
            payload_max: rng.size_in_range(40, config.entry_bytes_max),
            config,
            tick_us,
            delay_min_us,
            delay_max_us,
            delay_spike_ppm: if calm_network {
                0
            } else {
                rng.pick(&[0, 1_000, 20_000])
            },
            fifo: rng.one_in(2),
            drop_ppm: if calm_network {
                0
            } else {
                rng.pick(&[0, 5_000, 50_000, 200_000])
            },
            duplicate_ppm: if calm_network {
                0
            } else {
                rng.pick(&[0, 10_000, 100_000])
            },
            renews_suspicion: rng.one_in(2),
            handshake: rng.one_in(2),
            unreachable_ppm: rng.pick(&[0, 300_000]),
            sync_min_us,
            sync_max_us,
            sync_fail_ppm: rng.pick(&[0, 0, 200, 2_000]),
            fold_max: rng.pick(&[1, 2, 8, 1_000]),
            mark_raise_ppm: rng.pick(&[20_000, 200_000, 1_000_000]),
            apply_max_us: rng.pick(&[0, 0, MICROS_PER_MS, 30 * MICROS_PER_MS]),
            slow_installs: rng.one_in(30),
            compact_every: rng.pick(&[0, 5, 10, 40, 40]),
            keys: rng.range(1, 4) as u8,
            client_every_us: rng.pick(&[300, MICROS_PER_MS, 4 * MICROS_PER_MS, 40 * MICROS_PER_MS]),
            operations: OperationWeights {
                write: 100,
                read: rng.pick(&[0, 20, 100]),
                change: rng.pick(&[0, 1, 6]),
                transfer: rng.pick(&[0, 1, 6]),
            },
            fault_every_us: rng.pick(&[
                None,
                Some(60 * MICROS_PER_MS),
                Some(120 * MICROS_PER_MS),
                Some(200 * MICROS_PER_MS),
                Some(600 * MICROS_PER_MS),
            ]),
            faults: random_fault_weights(rng),
            damage_max: rng.pick(&[1, 3, 12]),
            bug,
        }
    }
}

/// Generates small limits, so that every flow control window fills up and drains within a run.
fn random_config(rng: &mut SeededRng) -> Config {
    // A membership of all nodes must fit into one entry.
    let entry_bytes_max = rng.size_in_range(450, 900);
    let minimum = 2 * (entry_bytes_max + Entry::OVERHEAD_BYTES);
    let heartbeat_ticks = rng.range(1, 4) as u32;
    Config {
        heartbeat_ticks,
        election_ticks: heartbeat_ticks * rng.range(2, 5) as u32 + rng.range(0, 4) as u32,
        entry_bytes_max,
        append_bytes_max: rng.pick(&[1, 300, 2_000, 1 << 20]),
        inflight_count_max: rng.pick(&[1, 2, 8, 256]),
        inflight_bytes_max: minimum * rng.pick(&[1, 2, 16]),
        uncommitted_bytes_max: minimum * rng.pick(&[1, 4, 64]),
        unapplied_bytes_max: minimum * rng.pick(&[1, 4, 64]),
        cache_bytes_max: rng.pick(&[0, 500, 4_000, 1 << 20]),
        retained_bytes_max: rng.pick(&[0, 1_000, 8_000]),
        chunk_bytes_max: rng.pick(&[32, 100, 300, 4_096]),
        chunk_inflight_max: rng.size_in_range(1, 4),
        readers_max: rng.pick(&[2, 16, 1_000]),
        #[cfg(feature = "seeded-bugs")]
        bug: None,
    }
}

fn random_fault_weights(rng: &mut SeededRng) -> FaultWeights {
    let mut weight = |high: u64| if rng.one_in(2) { rng.range(1, high) } else { 0 };
    FaultWeights {
        kill: weight(6),
        power_cut: weight(8),
        blackout: weight(3),
        bit_rot: weight(10),
        wipe: weight(4),
        truncate: weight(6),
        restore_old_copy: weight(6),
        partition: weight(6),
        one_way: weight(8),
        isolate: weight(10),
        pause: weight(6),
        low_space: weight(3),
        slow_disk: weight(3),
    }
}
