//! Three-way comparison: detects which side has changed since both were last in sync.
//!
//! Timestamps are never compared, because the clocks of two registries differ and an imported config carries
//! the time of its import. Instead, the MD5s of both registries are recorded whenever the sides are in sync.

use crate::model::Md5;

/// Reason reported for a config or instance that exists only locally; see [`SyncStep::LocalOnly`].
pub const LOCAL_ONLY_REASON: &str = "this config or instance exists only in the local cluster; it is kept, but cannot \
    be changed while the namespace is a read-only copy";

/// One of the two registries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SyncSide {
    /// The remote registry.
    #[default]
    Remote,
    /// This cluster.
    Local,
}

/// The last-synced state: the MD5s of both registries when they were last in sync. The two can differ,
/// because a server may hash the content in another encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastSyncedMd5Pair {
    /// The MD5 listed by the remote registry.
    pub remote: Md5,
    /// The MD5 listed by this cluster.
    pub local: Md5,
}

/// The sync action for a config or a persistent instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncStep {
    /// Do nothing: neither registry has changed since the last sync.
    Nothing,
    /// Record that both registries are in sync.
    MarkInSync(LastSyncedMd5Pair),
    /// Delete the sync state record: the config or instance no longer exists in either registry.
    DeleteRecord,
    /// Copy the config or instance to the given registry.
    CopyTo(SyncSide),
    /// Remove the config or instance from the given registry, subject to the mass-removal safeguards.
    RemoveFrom(SyncSide),
    /// The config or instance exists only locally and was never copied from the remote registry. It is kept and
    /// reported to operators.
    LocalOnly,
    /// Both registries have changed the config or instance. The given registry's content overwrites the other's. The
    /// overwritten content is kept in this cluster's history.
    ResolveConflict(SyncSide),
}

/// Three-way comparison of one config or instance in both registries. An MD5 of `None` means that it does not exist on
/// that side. The side `decides` wins if both have changed.
pub fn compare(
    remote: Option<Md5>,
    local: Option<Md5>,
    agreed: Option<LastSyncedMd5Pair>,
    decides: SyncSide,
) -> SyncStep {
    let has_changed_there = remote != agreed.map(|agreed| agreed.remote);
    let has_changed_here = local != agreed.map(|agreed| agreed.local);
    match (remote, local) {
        _ if !has_changed_there && !has_changed_here => SyncStep::Nothing,
        (None, None) => SyncStep::DeleteRecord,
        (Some(remote), Some(local)) if remote == local => {
            SyncStep::MarkInSync(LastSyncedMd5Pair { remote, local })
        }
        (Some(_), Some(_)) => match (has_changed_there, has_changed_here) {
            (true, true) => SyncStep::ResolveConflict(decides),
            (true, false) => SyncStep::CopyTo(SyncSide::Local),
            _ => SyncStep::CopyTo(SyncSide::Remote),
        },
        // If one side changed an entry that the other removed, the change wins, because the entry can easily
        // be removed again.
        (Some(_), None) if has_changed_there => SyncStep::CopyTo(SyncSide::Local),
        (Some(_), None) => SyncStep::RemoveFrom(SyncSide::Remote),
        (None, Some(_)) if has_changed_here => SyncStep::CopyTo(SyncSide::Remote),
        (None, Some(_)) => SyncStep::RemoveFrom(SyncSide::Local),
    }
}

/// Whether a step discards a change: both registries changed the content, or one changed an entry that the
/// other removed.
pub fn is_conflict(
    step: SyncStep,
    theirs: Option<Md5>,
    ours: Option<Md5>,
    agreed: Option<LastSyncedMd5Pair>,
) -> bool {
    match (step, agreed) {
        (SyncStep::ResolveConflict(_), _) => true,
        (SyncStep::CopyTo(SyncSide::Local), Some(agreed)) => ours.is_none() && theirs != Some(agreed.remote),
        (SyncStep::CopyTo(SyncSide::Remote), Some(_)) => theirs.is_none(),
        _ => false,
    }
}

/// Compares both registries when this cluster is a read-only mirror: the remote registry is never written to,
/// and local changes are reverted. Entries that were never copied are not removed.
pub fn compare_read_only(
    theirs: Option<Md5>,
    ours: Option<Md5>,
    agreed: Option<LastSyncedMd5Pair>,
) -> SyncStep {
    match compare(theirs, ours, agreed, SyncSide::Remote) {
        SyncStep::CopyTo(SyncSide::Remote) if theirs.is_some() => SyncStep::ResolveConflict(SyncSide::Remote),
        SyncStep::CopyTo(SyncSide::Remote) => SyncStep::LocalOnly,
        SyncStep::RemoveFrom(SyncSide::Remote) => SyncStep::CopyTo(SyncSide::Local),
        step => step,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MD5_A: Option<Md5> = Some(Md5([1; 16]));
    const MD5_B: Option<Md5> = Some(Md5([2; 16]));
    const MD5_C: Option<Md5> = Some(Md5([3; 16]));

    fn last_synced_md5s(remote: Option<Md5>, local: Option<Md5>) -> Option<LastSyncedMd5Pair> {
        let (remote, local) = remote.zip(local)?;
        Some(LastSyncedMd5Pair { remote, local })
    }

    #[test]
    fn changed_side_is_copied() {
        let of = |theirs, ours, known| compare(theirs, ours, known, SyncSide::Remote);
        assert_eq!(of(MD5_A, None, None), SyncStep::CopyTo(SyncSide::Local));
        assert_eq!(of(None, MD5_A, None), SyncStep::CopyTo(SyncSide::Remote));
        assert_eq!(
            of(MD5_B, MD5_A, last_synced_md5s(MD5_A, MD5_A)),
            SyncStep::CopyTo(SyncSide::Local)
        );
        assert_eq!(
            of(MD5_A, MD5_B, last_synced_md5s(MD5_A, MD5_A)),
            SyncStep::CopyTo(SyncSide::Remote)
        );
        assert_eq!(
            of(None, MD5_A, last_synced_md5s(MD5_A, MD5_A)),
            SyncStep::RemoveFrom(SyncSide::Local)
        );
        assert_eq!(
            of(MD5_A, None, last_synced_md5s(MD5_A, MD5_A)),
            SyncStep::RemoveFrom(SyncSide::Remote)
        );
    }

    #[test]
    fn equal_content_is_marked_in_sync_once() {
        let of = |theirs, ours, known| compare(theirs, ours, known, SyncSide::Remote);
        let both = last_synced_md5s(MD5_A, MD5_A).expect("both are there");
        assert_eq!(of(MD5_A, MD5_A, None), SyncStep::MarkInSync(both));
        assert_eq!(
            of(MD5_A, MD5_A, last_synced_md5s(MD5_B, MD5_B)),
            SyncStep::MarkInSync(both)
        );
        assert_eq!(
            of(MD5_A, MD5_A, last_synced_md5s(MD5_A, MD5_A)),
            SyncStep::Nothing
        );
        assert_eq!(of(None, None, None), SyncStep::Nothing);
        assert_eq!(
            of(None, None, last_synced_md5s(MD5_A, MD5_A)),
            SyncStep::DeleteRecord
        );
        // A server that computes a different MD5 for the same content.
        assert_eq!(
            of(MD5_B, MD5_A, last_synced_md5s(MD5_B, MD5_A)),
            SyncStep::Nothing
        );
        assert_eq!(
            of(MD5_C, MD5_A, last_synced_md5s(MD5_B, MD5_A)),
            SyncStep::CopyTo(SyncSide::Local)
        );
    }

    #[test]
    fn preferred_side_wins_conflict() {
        for decides in [SyncSide::Remote, SyncSide::Local] {
            assert_eq!(
                compare(MD5_A, MD5_B, None, decides),
                SyncStep::ResolveConflict(decides)
            );
            assert_eq!(
                compare(MD5_A, MD5_B, last_synced_md5s(MD5_C, MD5_C), decides),
                SyncStep::ResolveConflict(decides)
            );
            // A change wins over a removal in either registry.
            assert_eq!(
                compare(None, MD5_B, last_synced_md5s(MD5_C, MD5_C), decides),
                SyncStep::CopyTo(SyncSide::Remote)
            );
            assert_eq!(
                compare(MD5_B, None, last_synced_md5s(MD5_C, MD5_C), decides),
                SyncStep::CopyTo(SyncSide::Local)
            );
        }
    }

    #[test]
    fn change_and_removal_conflict() {
        let of = |theirs, ours, known| {
            is_conflict(
                compare(theirs, ours, known, SyncSide::Remote),
                theirs,
                ours,
                known,
            )
        };
        assert!(
            of(MD5_A, MD5_B, last_synced_md5s(MD5_C, MD5_C))
                && of(MD5_A, None, last_synced_md5s(MD5_C, MD5_C))
                && of(None, MD5_B, last_synced_md5s(MD5_C, MD5_C))
        );
        assert!(
            !of(MD5_A, MD5_C, last_synced_md5s(MD5_C, MD5_C))
                && !of(None, MD5_C, last_synced_md5s(MD5_C, MD5_C))
        );
        assert!(!of(MD5_A, None, None) && !of(None, MD5_B, None));
    }

    #[test]
    fn read_only_mirror_never_writes_to_remote() {
        for theirs in [None, MD5_A, MD5_B] {
            for ours in [None, MD5_A, MD5_B, MD5_C] {
                for known in [
                    None,
                    last_synced_md5s(MD5_A, MD5_A),
                    last_synced_md5s(MD5_B, MD5_A),
                ] {
                    let step = compare_read_only(theirs, ours, known);
                    let writes_there = matches!(
                        step,
                        SyncStep::CopyTo(SyncSide::Remote)
                            | SyncStep::RemoveFrom(SyncSide::Remote)
                            | SyncStep::ResolveConflict(SyncSide::Local)
                    );
                    assert!(!writes_there, "{theirs:?} {ours:?} {known:?}: {step:?}");
                }
            }
        }
        assert_eq!(
            compare_read_only(MD5_A, MD5_B, last_synced_md5s(MD5_A, MD5_A)),
            SyncStep::ResolveConflict(SyncSide::Remote)
        );
        assert_eq!(
            compare_read_only(MD5_A, None, last_synced_md5s(MD5_A, MD5_A)),
            SyncStep::CopyTo(SyncSide::Local)
        );
        assert_eq!(
            compare_read_only(None, MD5_A, last_synced_md5s(MD5_A, MD5_A)),
            SyncStep::RemoveFrom(SyncSide::Local)
        );
        assert_eq!(compare_read_only(None, MD5_A, None), SyncStep::LocalOnly);
        assert_eq!(
            compare_read_only(None, MD5_B, last_synced_md5s(MD5_A, MD5_A)),
            SyncStep::LocalOnly
        );
    }
}
