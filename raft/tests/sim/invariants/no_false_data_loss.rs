//! A node suspects data loss only if its disk was corrupted (see `RaftBug::SuspectKeepsMatchIndex`). A legal truncation, a crash
//! between syncing the log and recording the fsync position, or a torn write must not make a healthy majority
//! unavailable.

use raft::NodeId;

use super::super::disk::Disk;
use super::{CheckResult, Violation};

/// Checks that a node reports data loss only if it has lost data, after startup or leader contact. `newly_suspect` is
/// true if the node has just detected possible data loss.
pub(crate) fn check(id: NodeId, disk: &Disk, newly_suspect: bool) -> CheckResult {
    if newly_suspect && !disk.has_lost_data() {
        let text = format!(
            "node {id} is suspect and its disk was never harmed: {:?}",
            disk.mark
        );
        return Err(Violation::new("justified_suspicion", text));
    }
    Ok(())
}
