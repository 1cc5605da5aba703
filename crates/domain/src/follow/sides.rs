//! Three-way comparison: detects which side has changed since both were last in sync.
//!
//! Timestamps are never compared, because the clocks of two registries differ and an imported config carries the time
//! of its import. Instead, the MD5s of both sides are recorded whenever the sides are in sync.

use crate::model::Md5;

/// Reason reported for a config or instance that exists only locally; see [`Step::OnlyHere`].
pub const ONLY_HERE: &str = "exists only in the local cluster; it is kept, but cannot be changed while the namespace is a read-only copy";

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
pub struct Agreed {
    /// The MD5 listed by the remote registry.
    pub theirs: Md5,
    /// The MD5 listed by this cluster.
    pub ours: Md5,
}

/// The sync action for a config or a persistent instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Do nothing: neither side has changed since the last sync.
    Nothing,
    /// Record that both sides are in sync.
    Agree(Agreed),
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
pub fn compare(theirs: Option<Md5>, ours: Option<Md5>, agreed: Option<Agreed>, decides: Side) -> Step {
    let has_changed_there = theirs != agreed.map(|agreed| agreed.theirs);
    let has_changed_here = ours != agreed.map(|agreed| agreed.ours);
    match (theirs, ours) {
        _ if !has_changed_there && !has_changed_here => Step::Nothing,
        (None, None) => Step::Forget,
        (Some(theirs), Some(ours)) if theirs == ours => Step::Agree(Agreed { theirs, ours }),
        (Some(_), Some(_)) => match (has_changed_there, has_changed_here) {
            (true, true) => Step::Settle(decides),
            (true, false) => Step::CopyTo(Side::Ours),
            _ => Step::CopyTo(Side::Theirs),
        },
        // If one side changed an entry that the other removed, the change wins, because a removal can be repeated.
        (Some(_), None) if has_changed_there => Step::CopyTo(Side::Ours),
        (Some(_), None) => Step::RemoveFrom(Side::Theirs),
        (None, Some(_)) if has_changed_here => Step::CopyTo(Side::Theirs),
        (None, Some(_)) => Step::RemoveFrom(Side::Ours),
    }
}

/// Whether a step discards a change: both sides changed the content, or one changed an entry that the other removed.
pub fn is_conflict(step: Step, theirs: Option<Md5>, ours: Option<Md5>, agreed: Option<Agreed>) -> bool {
    match (step, agreed) {
        (Step::Settle(_), _) => true,
        (Step::CopyTo(Side::Ours), Some(agreed)) => ours.is_none() && theirs != Some(agreed.theirs),
        (Step::CopyTo(Side::Theirs), Some(_)) => theirs.is_none(),
        _ => false,
    }
}

/// Compares both sides when this cluster is a read-only mirror: the remote registry is never written to, and local
/// changes are reverted. Entries that were never copied are not removed.
pub fn mirror(theirs: Option<Md5>, ours: Option<Md5>, agreed: Option<Agreed>) -> Step {
    match compare(theirs, ours, agreed, Side::Theirs) {
        Step::CopyTo(Side::Theirs) if theirs.is_some() => Step::Settle(Side::Theirs),
        Step::CopyTo(Side::Theirs) => Step::OnlyHere,
        Step::RemoveFrom(Side::Theirs) => Step::CopyTo(Side::Ours),
        step => step,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: Option<Md5> = Some(Md5([1; 16]));
    const B: Option<Md5> = Some(Md5([2; 16]));
    const C: Option<Md5> = Some(Md5([3; 16]));

    fn agreed(theirs: Option<Md5>, ours: Option<Md5>) -> Option<Agreed> {
        let (theirs, ours) = theirs.zip(ours)?;
        Some(Agreed { theirs, ours })
    }

    #[test]
    fn the_side_that_has_changed_is_copied() {
        let of = |theirs, ours, known| compare(theirs, ours, known, Side::Theirs);
        assert_eq!(of(A, None, None), Step::CopyTo(Side::Ours));
        assert_eq!(of(None, A, None), Step::CopyTo(Side::Theirs));
        assert_eq!(of(B, A, agreed(A, A)), Step::CopyTo(Side::Ours));
        assert_eq!(of(A, B, agreed(A, A)), Step::CopyTo(Side::Theirs));
        assert_eq!(of(None, A, agreed(A, A)), Step::RemoveFrom(Side::Ours));
        assert_eq!(of(A, None, agreed(A, A)), Step::RemoveFrom(Side::Theirs));
    }

    #[test]
    fn equal_sides_are_remembered_once() {
        let of = |theirs, ours, known| compare(theirs, ours, known, Side::Theirs);
        let both = agreed(A, A).expect("both are there");
        assert_eq!(of(A, A, None), Step::Agree(both));
        assert_eq!(of(A, A, agreed(B, B)), Step::Agree(both));
        assert_eq!(of(A, A, agreed(A, A)), Step::Nothing);
        assert_eq!(of(None, None, None), Step::Nothing);
        assert_eq!(of(None, None, agreed(A, A)), Step::Forget);
        // A server that computes a different MD5 for the same content.
        assert_eq!(of(B, A, agreed(B, A)), Step::Nothing);
        assert_eq!(of(C, A, agreed(B, A)), Step::CopyTo(Side::Ours));
    }

    #[test]
    fn the_deciding_side_wins_if_both_have_changed() {
        for decides in [Side::Theirs, Side::Ours] {
            assert_eq!(compare(A, B, None, decides), Step::Settle(decides));
            assert_eq!(compare(A, B, agreed(C, C), decides), Step::Settle(decides));
            // A change wins over a removal on either side.
            assert_eq!(
                compare(None, B, agreed(C, C), decides),
                Step::CopyTo(Side::Theirs)
            );
            assert_eq!(compare(B, None, agreed(C, C), decides), Step::CopyTo(Side::Ours));
        }
    }

    #[test]
    fn change_against_removal_is_a_conflict() {
        let of = |theirs, ours, known| {
            is_conflict(compare(theirs, ours, known, Side::Theirs), theirs, ours, known)
        };
        assert!(of(A, B, agreed(C, C)) && of(A, None, agreed(C, C)) && of(None, B, agreed(C, C)));
        assert!(!of(A, C, agreed(C, C)) && !of(None, C, agreed(C, C)));
        assert!(!of(A, None, None) && !of(None, B, None));
    }

    #[test]
    fn a_read_only_copy_never_changes_the_other_side() {
        for theirs in [None, A, B] {
            for ours in [None, A, B, C] {
                for known in [None, agreed(A, A), agreed(B, A)] {
                    let step = mirror(theirs, ours, known);
                    let writes_there = matches!(
                        step,
                        Step::CopyTo(Side::Theirs)
                            | Step::RemoveFrom(Side::Theirs)
                            | Step::Settle(Side::Ours)
                    );
                    assert!(!writes_there, "{theirs:?} {ours:?} {known:?}: {step:?}");
                }
            }
        }
        assert_eq!(mirror(A, B, agreed(A, A)), Step::Settle(Side::Theirs));
        assert_eq!(mirror(A, None, agreed(A, A)), Step::CopyTo(Side::Ours));
        assert_eq!(mirror(None, A, agreed(A, A)), Step::RemoveFrom(Side::Ours));
        assert_eq!(mirror(None, A, None), Step::OnlyHere);
        assert_eq!(mirror(None, B, agreed(A, A)), Step::OnlyHere);
    }
}
