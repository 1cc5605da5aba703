//! Event counters of a run. A batch of runs in which one of these events never occurred has a coverage gap, and fails.

macro_rules! counters {
    ($($(#[$doc:meta])* $name:ident),+ $(,)?) => {
        /// Event counts of one simulation run, or their sums over many runs.
        #[derive(Clone, Debug, Default)]
        pub(crate) struct Counters {
            $($(#[$doc])* pub(crate) $name: u64,)+
        }

        impl Counters {
            /// Adds the counts of another run.
            pub(crate) fn add(&mut self, other: &Counters) {
                $(self.$name += other.$name;)+
            }

            /// Every count with its name, in the order of declaration.
            pub(crate) fn rows(&self) -> Vec<(&'static str, u64)> {
                vec![$((stringify!($name), self.$name)),+]
            }
        }
    };
}

counters! {
    /// Delivered messages, disk completions, client operations and faults. The length of a run is measured in steps.
    steps,
    /// Number of times that a node became the leader.
    elections,
    /// Writes that truncated a log.
    truncations,
    /// Log compactions.
    compactions,
    /// Snapshots that a node created from its own state.
    snapshots_made,
    /// Snapshot chunks written by a receiver.
    snapshot_chunks,
    /// Snapshots loaded into a state machine.
    snapshots_installed,
    /// Snapshot installations that took longer than 30 election timeouts.
    long_installs,
    /// Conflicts reported by a follower whose leader was missing committed entries.
    conflicts_told,
    /// Disk reads of older log entries for a lagging member.
    loads,
    /// Membership changes accepted by a leader.
    changes_accepted,
    /// Committed membership entries, each counted when it is first applied on any node.
    changes_committed,
    /// Nodes that detected corruption on their disk.
    suspicions_raised,
    /// Nodes with possible data loss that a leader confirmed as caught up.
    suspicions_cleared,
    /// Processes killed.
    kills,
    /// Power cuts of one node.
    power_cuts,
    /// Simultaneous power cuts of all nodes.
    blackouts,
    /// Crashes while a disk write was not yet synced.
    crashes_in_flight,
    /// Crashes after the log was synced, but before the new fsync position was recorded.
    crashes_between_log_and_mark,
    /// Syncs that failed.
    failed_syncs,
    /// Failed syncs after which the page cache still showed the write.
    failed_syncs_cached,
    /// Disks that lost part of their log to bit rot.
    rots,
    /// Logs that lost acknowledged entries without leaving evidence on the disk.
    logs_shortened,
    /// Silent log truncations that a node detected from the last acknowledged entry in a heartbeat.
    losses_noticed,
    /// Data directories that were replaced by an older copy.
    folders_put_back,
    /// Losses of data while a membership change was in progress.
    losses_during_changes,
    /// Recoveries in which a write had to succeed while a minority was unreachable.
    writes_without_minority,
    /// Recoveries in which a leader had to be elected on disks that are slower than an election timeout.
    elections_on_slow_disks,
    /// Disks that were wiped.
    wipes,
    /// Wiped nodes added again under a new incarnation (data directory ID).
    rejoins,
    /// Network partitions, including one-way partitions.
    partitions,
    /// One-way partitions.
    partitions_one_way,
    /// Pauses of a process.
    pauses,
    /// Periods of low disk space.
    low_space,
    /// Dropped messages.
    dropped,
    /// Messages delivered twice.
    duplicated,
    /// Leadership transfers for which `TimeoutNow` was sent.
    transfers,
    /// Writes acknowledged to a client.
    writes_acked,
    /// Writes retried with the same operation ID.
    retries,
    /// Log entries that were skipped as duplicates, because their operation had already been applied.
    duplicates_suppressed,
    /// Writes that were definitively rejected.
    refusals,
    /// Writes whose outcome is unknown to the client because their node crashed.
    unknowns,
    /// Reads served.
    reads_served,
    /// Reads served by a node other than the leader.
    reads_served_by_followers,
    /// Rejected reads.
    reads_refused,
}
