//! A committed entry is durable on a majority of non-suspect voters (Raft paper §5.4; thesis §10.2.1: the
//! leader counts itself only after its own sync; see `RaftBug::AckBeforeSync`).

use raft::{Configuration, EntryId};

use super::log_matching::LogMatching;
use super::{CheckResult, MemberRegistry, Violation};

/// Checks that an entry newly committed by a leader is durable on a quorum. `configurations` are its current
/// and previous memberships, one of which was in effect at the time of the commit.
pub(crate) fn check<'a>(
    roll: &MemberRegistry,
    logs: &LogMatching,
    id: EntryId,
    configurations: impl Iterator<Item = &'a Configuration>,
) -> CheckResult {
    let holders = logs.members_with_entry(id);
    let mut known = false;
    for configuration in configurations {
        if roll.is_quorum(configuration, holders) {
            return Ok(());
        }
        known = true;
    }
    if !known {
        return Ok(());
    }
    let text = format!("{id:?} is committed; members with it durable: {holders:#b}");
    Err(Violation::new("quorum_durability", text))
}
