//! Which side of a pair has changed since both were equal.
//!
//! Clocks are never compared: those of two registries differ, and an imported config has the time of its import.
//! Instead, the MD5s of both sides are remembered whenever they are equal.

use crate::model::Md5;

/// Why a config or an instance is not copied; see [`Step::OnlyHere`].
pub const ONLY_HERE: &str = "exists only in the local cluster; it is kept, but cannot be changed while the namespace is a read-only copy";

/// One of the two registries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Side {
    /// The registry that is followed.
    #[default]
    Theirs,
    /// This cluster.
    Ours,
}

/// The MD5s that both sides had when they were last equal: the base. They can differ from each other: a server may compute them
/// from texts in another encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Agreed {
    /// As the other registry lists it.
    pub theirs: Md5,
    /// As this cluster lists it.
    pub ours: Md5,
}

/// What to do about a config or a persistent instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Nothing: both sides are as they were when they were last equal.
    Nothing,
    /// Remember that both sides are equal.
    Agree(Agreed),
    /// Forget it: it is gone on both sides.
    Forget,
    /// Copy it to this side.
    CopyTo(Side),
    /// Remove it from this side, within the limits for removals.
    RemoveFrom(Side),
    /// It exists only here, and was never copied from there. It stays, and operators are told.
    OnlyHere,
    /// Both sides have changed it. The content of this side is copied to the other one, whose content is kept in the
    /// history of this cluster.
    Settle(Side),
}

/// Compares both sides; `None`: it does not exist there. `decides` wins if both have changed.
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
        // If one side has changed what the other has removed, the change wins: a removal can be repeated.
        (Some(_), None) if has_changed_there => Step::CopyTo(Side::Ours),
        (Some(_), None) => Step::RemoveFrom(Side::Theirs),
        (None, Some(_)) if has_changed_here => Step::CopyTo(Side::Theirs),
        (None, Some(_)) => Step::RemoveFrom(Side::Ours),
    }
}

/// Whether a step discards a change: both sides have changed the content, or one has changed what the other has removed.
pub fn is_conflict(step: Step, theirs: Option<Md5>, ours: Option<Md5>, agreed: Option<Agreed>) -> bool {
    match (step, agreed) {
        (Step::Settle(_), _) => true,
        (Step::CopyTo(Side::Ours), Some(agreed)) => ours.is_none() && theirs != Some(agreed.theirs),
        (Step::CopyTo(Side::Theirs), Some(_)) => theirs.is_none(),
        _ => false,
    }
}

/// Compares both sides when this one is a read-only copy: nothing is ever written there, and a change here is undone. What
/// was never copied is not removed.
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
        // A server that computes other MD5s of the same text.
        assert_eq!(of(B, A, agreed(B, A)), Step::Nothing);
        assert_eq!(of(C, A, agreed(B, A)), Step::CopyTo(Side::Ours));
    }

    #[test]
    fn the_deciding_side_wins_if_both_have_changed() {
        for decides in [Side::Theirs, Side::Ours] {
            assert_eq!(compare(A, B, None, decides), Step::Settle(decides));
            assert_eq!(compare(A, B, agreed(C, C), decides), Step::Settle(decides));
            // A change outweighs a removal on either side.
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
