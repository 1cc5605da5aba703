//! Three-way comparison: detects which side has changed since both were last in sync.
//!
//! Timestamps are never compared, because the clocks of two registries differ and an imported config carries the time
//! of its import. Instead, the MD5s of both sides are recorded whenever the sides are in sync.

use crate::model::Md5;

/// Reason reported for a config or instance that exists only locally; see [`SyncStep::OnlyHere`].
pub const LOCAL_ONLY_REASON: &str = "exists only in the local cluster; it is kept, but cannot be changed while the namespace is a read-only copy";

/// One of the two registries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Side {
    /// The remote registry.
    #[default]
    Theirs,
    /// This cluster.
    Ours,
}

/// The sync base: the MD5s of both sides when they were last in sync. The two can differ, because a server may hash the
/// content in another encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BaseMd5s {
    /// The MD5 listed by the remote registry.
    pub theirs: Md5,
    /// The MD5 listed by this cluster.
    pub ours: Md5,
}

/// The sync action for a config or a persistent instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncStep {
    /// Do nothing: neither side has changed since the last sync.
    Nothing,
    /// Record that both sides are in sync.
    Agree(BaseMd5s),
    /// Delete the sync record: the entry is gone on both sides.
    Forget,
    /// Copy the entry to the given side.
    CopyTo(Side),
    /// Remove the entry from the given side, subject to the removal limits.
    RemoveFrom(Side),
    /// The entry exists only locally and was never copied from the remote registry. It is kept and reported to
    /// operators.
    OnlyHere,
    /// Both sides have changed the entry. The content of the given side overwrites the other, which is kept in the
    /// history of this cluster.
    Settle(Side),
}

/// Compares both sides. An MD5 of `None` means that the entry does not exist on that side. `decides` wins if both have
/// changed.
pub fn compare(theirs: Option<Md5>, ours: Option<Md5>, agreed: Option<BaseMd5s>, decides: Side) -> SyncStep {
    let has_changed_there = theirs != agreed.map(|agreed| agreed.theirs);
    let has_changed_here = ours != agreed.map(|agreed| agreed.ours);
    match (theirs, ours) {
        _ if !has_changed_there && !has_changed_here => SyncStep::Nothing,
        (None, None) => SyncStep::Forget,
        (Some(theirs), Some(ours)) if theirs == ours => SyncStep::Agree(BaseMd5s { theirs, ours }),
        (Some(_), Some(_)) => match (has_changed_there, has_changed_here) {
            (true, true) => SyncStep::Settle(decides),
            (true, false) => SyncStep::CopyTo(Side::Ours),
            _ => SyncStep::CopyTo(Side::Theirs),
        },
        // If one side changed an entry that the other removed, the change wins, because the entry can easily
        // be removed again.
        (Some(_), None) if has_changed_there => SyncStep::CopyTo(Side::Ours),
        (Some(_), None) => SyncStep::RemoveFrom(Side::Theirs),
        (None, Some(_)) if has_changed_here => SyncStep::CopyTo(Side::Theirs),
        (None, Some(_)) => SyncStep::RemoveFrom(Side::Ours),
    }
}

/// Whether a step discards a change: both sides changed the content, or one changed an entry that the other removed.
pub fn is_conflict(step: SyncStep, theirs: Option<Md5>, ours: Option<Md5>, agreed: Option<BaseMd5s>) -> bool {
    match (step, agreed) {
        (SyncStep::Settle(_), _) => true,
        (SyncStep::CopyTo(Side::Ours), Some(agreed)) => ours.is_none() && theirs != Some(agreed.theirs),
        (SyncStep::CopyTo(Side::Theirs), Some(_)) => theirs.is_none(),
        _ => false,
    }
}

/// Compares both sides when this cluster is a read-only mirror: the remote registry is never written to, and local
/// changes are reverted. Entries that were never copied are not removed.
pub fn compare_read_only(theirs: Option<Md5>, ours: Option<Md5>, agreed: Option<BaseMd5s>) -> SyncStep {
    match compare(theirs, ours, agreed, Side::Theirs) {
        SyncStep::CopyTo(Side::Theirs) if theirs.is_some() => SyncStep::Settle(Side::Theirs),
        SyncStep::CopyTo(Side::Theirs) => SyncStep::OnlyHere,
        SyncStep::RemoveFrom(Side::Theirs) => SyncStep::CopyTo(Side::Ours),
        step => step,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MD5_A: Option<Md5> = Some(Md5([1; 16]));
    const MD5_B: Option<Md5> = Some(Md5([2; 16]));
    const MD5_C: Option<Md5> = Some(Md5([3; 16]));

    fn base_md5s(theirs: Option<Md5>, ours: Option<Md5>) -> Option<BaseMd5s> {
        let (theirs, ours) = theirs.zip(ours)?;
        Some(BaseMd5s { theirs, ours })
    }

    #[test]
    fn changed_side_is_copied() {
        let of = |theirs, ours, known| compare(theirs, ours, known, Side::Theirs);
        assert_eq!(of(MD5_A, None, None), SyncStep::CopyTo(Side::Ours));
        assert_eq!(of(None, MD5_A, None), SyncStep::CopyTo(Side::Theirs));
        assert_eq!(
            of(MD5_B, MD5_A, base_md5s(MD5_A, MD5_A)),
            SyncStep::CopyTo(Side::Ours)
        );
        assert_eq!(
            of(MD5_A, MD5_B, base_md5s(MD5_A, MD5_A)),
            SyncStep::CopyTo(Side::Theirs)
        );
        assert_eq!(
            of(None, MD5_A, base_md5s(MD5_A, MD5_A)),
            SyncStep::RemoveFrom(Side::Ours)
        );
        assert_eq!(
            of(MD5_A, None, base_md5s(MD5_A, MD5_A)),
            SyncStep::RemoveFrom(Side::Theirs)
        );
    }

    #[test]
    fn equal_sides_are_recorded_once() {
        let of = |theirs, ours, known| compare(theirs, ours, known, Side::Theirs);
        let both = base_md5s(MD5_A, MD5_A).expect("both are there");
        assert_eq!(of(MD5_A, MD5_A, None), SyncStep::Agree(both));
        assert_eq!(of(MD5_A, MD5_A, base_md5s(MD5_B, MD5_B)), SyncStep::Agree(both));
        assert_eq!(of(MD5_A, MD5_A, base_md5s(MD5_A, MD5_A)), SyncStep::Nothing);
        assert_eq!(of(None, None, None), SyncStep::Nothing);
        assert_eq!(of(None, None, base_md5s(MD5_A, MD5_A)), SyncStep::Forget);
        // A server that computes a different MD5 for the same content.
        assert_eq!(of(MD5_B, MD5_A, base_md5s(MD5_B, MD5_A)), SyncStep::Nothing);
        assert_eq!(
            of(MD5_C, MD5_A, base_md5s(MD5_B, MD5_A)),
            SyncStep::CopyTo(Side::Ours)
        );
    }

    #[test]
    fn preferred_side_wins_conflict() {
        for decides in [Side::Theirs, Side::Ours] {
            assert_eq!(compare(MD5_A, MD5_B, None, decides), SyncStep::Settle(decides));
            assert_eq!(
                compare(MD5_A, MD5_B, base_md5s(MD5_C, MD5_C), decides),
                SyncStep::Settle(decides)
            );
            // A change wins over a removal on either side.
            assert_eq!(
                compare(None, MD5_B, base_md5s(MD5_C, MD5_C), decides),
                SyncStep::CopyTo(Side::Theirs)
            );
            assert_eq!(
                compare(MD5_B, None, base_md5s(MD5_C, MD5_C), decides),
                SyncStep::CopyTo(Side::Ours)
            );
        }
    }

    #[test]
    fn change_and_removal_conflict() {
        let of = |theirs, ours, known| {
            is_conflict(compare(theirs, ours, known, Side::Theirs), theirs, ours, known)
        };
        assert!(
            of(MD5_A, MD5_B, base_md5s(MD5_C, MD5_C))
                && of(MD5_A, None, base_md5s(MD5_C, MD5_C))
                && of(None, MD5_B, base_md5s(MD5_C, MD5_C))
        );
        assert!(!of(MD5_A, MD5_C, base_md5s(MD5_C, MD5_C)) && !of(None, MD5_C, base_md5s(MD5_C, MD5_C)));
        assert!(!of(MD5_A, None, None) && !of(None, MD5_B, None));
    }

    #[test]
    fn read_only_mirror_never_writes_to_remote() {
        for theirs in [None, MD5_A, MD5_B] {
            for ours in [None, MD5_A, MD5_B, MD5_C] {
                for known in [None, base_md5s(MD5_A, MD5_A), base_md5s(MD5_B, MD5_A)] {
                    let step = compare_read_only(theirs, ours, known);
                    let writes_there = matches!(
                        step,
                        SyncStep::CopyTo(Side::Theirs)
                            | SyncStep::RemoveFrom(Side::Theirs)
                            | SyncStep::Settle(Side::Ours)
                    );
                    assert!(!writes_there, "{theirs:?} {ours:?} {known:?}: {step:?}");
                }
            }
        }
        assert_eq!(
            compare_read_only(MD5_A, MD5_B, base_md5s(MD5_A, MD5_A)),
            SyncStep::Settle(Side::Theirs)
        );
        assert_eq!(
            compare_read_only(MD5_A, None, base_md5s(MD5_A, MD5_A)),
            SyncStep::CopyTo(Side::Ours)
        );
        assert_eq!(
            compare_read_only(None, MD5_A, base_md5s(MD5_A, MD5_A)),
            SyncStep::RemoveFrom(Side::Ours)
        );
        assert_eq!(compare_read_only(None, MD5_A, None), SyncStep::OnlyHere);
        assert_eq!(
            compare_read_only(None, MD5_B, base_md5s(MD5_A, MD5_A)),
            SyncStep::OnlyHere
        );
    }
}
