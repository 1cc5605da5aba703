//! When a removal on one side is carried out on the other.
//!
//! A server that restarts can list too little without any error. The more is missing at once, the less likely it was
//! removed on purpose:
//!
//! | missing within a minute | what happens |
//! |---|---|
//! | up to a tenth, and no service becomes empty | it is removed at once |
//! | more, or it empties a service | it is removed if it is still missing in a list 30 s later |
//! | more than half | nothing, until an operator confirms it |
//!
//! A single removal counts as neither a tenth nor half of a small registry. Copies of applications that seem to have moved
//! do not count towards the half: at the end of a move, all that is left there goes.
//!
//! An instance that the server has listed and then dropped during one unbroken contact was not lost in a restart. It is removed
//! at once, unless more than ten go together and are more than half.

use std::collections::{BTreeMap, VecDeque};

/// Time for which something must be missing if its removal waits for another list, ms.
const AGAIN_MS: u64 = 30_000;
/// Time within which removals count together, ms.
const TOGETHER_MS: u64 = 60_000;
/// Number of witnessed removals of one comparison that never need an operator.
const WITNESSED_MAX: usize = 10;

/// What a removal means for readers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemovalEffect {
    /// Other configs or instances remain.
    LeavesOthers,
    /// A service is left without instances.
    EmptiesService,
    /// At least as many instances have registered here as the service misses copies. The applications have probably
    /// moved, and have another address here.
    Replaced,
    /// The other registry has dropped it while it was running, so readers there do not get it either.
    Witnessed,
}

/// What was missing and what was removed a moment ago, for one kind of things on one side.
#[derive(Debug)]
pub struct Removals<K> {
    /// What waits, with the time of the first list without it, ms.
    waiting: BTreeMap<K, u64>,
    /// Recent removals, oldest first.
    recent: VecDeque<Removed>,
}

/// Removals of one comparison.
#[derive(Clone, Copy, Debug)]
struct Removed {
    at_ms: u64,
    count: usize,
    /// Those of them that were not replaced.
    lost: usize,
}

/// The result of a comparison.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Judged<K> {
    /// What is to be removed now.
    pub remove: Vec<K>,
    /// Number of removals that wait for another list.
    pub waiting: usize,
    /// Number of removals that wait for an operator.
    pub asked: usize,
}

impl<K> Default for Removals<K> {
    fn default() -> Removals<K> {
        Removals {
            waiting: BTreeMap::new(),
            recent: VecDeque::new(),
        }
    }
}

impl<K: Ord + Clone> Removals<K> {
    /// What waits for another list or for an operator.
    pub fn waiting(&self) -> impl Iterator<Item = &K> {
        self.waiting.keys()
    }

    /// Judges what is missing. `kept` is the number of things that are still there. An operator may have confirmed removals:
    /// then `confirmed` is the largest number that goes without any limit.
    ///
    /// `confirmed` is `None` if no complete list was read since the last time. Then what waits for another list goes on
    /// waiting, and `missing` must still have it.
    pub fn judge(
        &mut self,
        now_ms: u64,
        mut missing: Vec<(K, RemovalEffect)>,
        kept: usize,
        confirmed: Option<u64>,
    ) -> Judged<K> {
        while let Some(removed) = self.recent.front()
            && removed.at_ms + TOGETHER_MS <= now_ms
        {
            self.recent.pop_front();
        }
        let is_witnessed = |(_, effect): &(K, RemovalEffect)| *effect == RemovalEffect::Witnessed;
        let witnessed = missing.iter().filter(|one| is_witnessed(one)).count();
        let is_plausible = witnessed <= WITNESSED_MAX.max(kept);
        let certain = missing.extract_if(.., |one| is_plausible && is_witnessed(one));
        let certain: Vec<K> = certain.map(|(thing, _)| thing).collect();
        let is_lost = |effect: RemovalEffect| effect != RemovalEffect::Replaced;
        let lost_now = missing.iter().filter(|(_, effect)| is_lost(*effect)).count();
        let is_confirmed = confirmed.is_some_and(|confirmed| lost_now as u64 <= confirmed);
        let lost = lost_now + self.recent.iter().map(|removed| removed.lost).sum::<usize>();
        let together = missing.len() + self.recent.iter().map(|removed| removed.count).sum::<usize>();
        let is_most = lost > 1 && lost * 2 > kept + lost;
        let is_much = together > 1 && together * 10 > kept + together;
        let before = std::mem::take(&mut self.waiting);
        let (mut remove, mut lost, mut asked) = (Vec::new(), 0, 0);
        for (thing, effect) in missing {
            let since_ms = before.get(&thing).copied().unwrap_or(now_ms);
            let is_listed_again = confirmed.is_some() && now_ms - since_ms >= AGAIN_MS;
            let is_sure = is_listed_again || !(is_much || effect == RemovalEffect::EmptiesService);
            let needs_operator = is_most && is_lost(effect);
            if (is_confirmed && is_lost(effect)) || (is_sure && !needs_operator) {
                lost += usize::from(is_lost(effect));
                remove.push(thing);
            } else {
                asked += usize::from(needs_operator);
                self.waiting.insert(thing, since_ms);
            }
        }
        if !remove.is_empty() {
            self.recent.push_back(Removed {
                at_ms: now_ms,
                count: remove.len(),
                lost,
            });
        }
        remove.extend(certain);
        Judged {
            remove,
            waiting: self.waiting.len() - asked,
            asked,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    use super::RemovalEffect::{EmptiesService, LeavesOthers, Replaced, Witnessed};

    fn missing(range: std::ops::Range<u32>, effect: RemovalEffect) -> Vec<(u32, RemovalEffect)> {
        range.map(|thing| (thing, effect)).collect()
    }

    fn counts(judged: &Judged<u32>) -> (usize, usize, usize) {
        (judged.remove.len(), judged.waiting, judged.asked)
    }

    #[test]
    fn a_single_removal_is_carried_out_at_once() {
        let mut removals = Removals::default();
        let judged = removals.judge(0, missing(0..1, LeavesOthers), 1, Some(0));
        assert_eq!(judged.remove, [0]);
        let mut removals = Removals::default();
        assert_eq!(
            counts(&removals.judge(0, missing(0..10, LeavesOthers), 90, Some(0))),
            (10, 0, 0)
        );
    }

    #[test]
    fn what_empties_a_service_must_be_missing_for_half_a_minute() {
        let mut removals = Removals::default();
        assert_eq!(
            counts(&removals.judge(0, missing(0..1, EmptiesService), 99, Some(0))),
            (0, 1, 0)
        );
        assert_eq!(
            counts(&removals.judge(29_999, missing(0..1, EmptiesService), 99, Some(0))),
            (0, 1, 0)
        );
        assert_eq!(
            counts(&removals.judge(30_000, missing(0..1, EmptiesService), 99, Some(0))),
            (1, 0, 0)
        );
        // It was there again in between.
        let mut removals = Removals::default();
        assert_eq!(
            counts(&removals.judge(0, missing(0..1, EmptiesService), 99, Some(0))),
            (0, 1, 0)
        );
        assert_eq!(counts(&removals.judge(10_000, vec![], 100, Some(0))), (0, 0, 0));
        assert_eq!(
            counts(&removals.judge(30_000, missing(0..1, EmptiesService), 99, Some(0))),
            (0, 1, 0)
        );
    }

    #[test]
    fn only_a_complete_list_is_another_list() {
        let mut removals = Removals::default();
        assert_eq!(
            counts(&removals.judge(0, missing(0..1, EmptiesService), 99, Some(0))),
            (0, 1, 0)
        );
        assert_eq!(
            counts(&removals.judge(31_000, missing(0..1, EmptiesService), 99, None)),
            (0, 1, 0)
        );
        let one_more = [missing(0..1, EmptiesService), missing(1..2, LeavesOthers)].concat();
        assert_eq!(counts(&removals.judge(32_000, one_more, 98, None)), (1, 1, 0));
        assert_eq!(
            counts(&removals.judge(33_000, missing(0..1, EmptiesService), 98, Some(0))),
            (1, 0, 0)
        );
    }

    #[test]
    fn more_than_a_tenth_within_a_minute_waits() {
        let mut removals = Removals::default();
        assert_eq!(
            counts(&removals.judge(0, missing(0..10, LeavesOthers), 90, Some(0))),
            (10, 0, 0)
        );
        assert_eq!(
            counts(&removals.judge(1_000, missing(10..11, LeavesOthers), 89, Some(0))),
            (0, 1, 0)
        );
        assert_eq!(
            counts(&removals.judge(31_000, missing(10..11, LeavesOthers), 89, Some(0))),
            (1, 0, 0)
        );
        assert_eq!(
            counts(&removals.judge(92_000, missing(11..15, LeavesOthers), 85, Some(0))),
            (4, 0, 0)
        );
    }

    #[test]
    fn the_last_applications_can_move_to_other_addresses() {
        let mut removals = Removals::default();
        let last = || missing(0..5, Replaced);
        assert_eq!(counts(&removals.judge(0, last(), 0, Some(0))), (0, 5, 0));
        assert_eq!(counts(&removals.judge(30_000, last(), 0, Some(0))), (5, 0, 0));
        // What has no successors still needs an operator, and does not keep the others waiting.
        let mut removals = Removals::default();
        let both = || [last(), missing(5..8, LeavesOthers)].concat();
        assert_eq!(counts(&removals.judge(0, both(), 1, Some(0))), (0, 5, 3));
        assert_eq!(counts(&removals.judge(30_000, both(), 1, Some(0))), (5, 0, 3));
        // One of many goes at once, as before.
        let mut removals = Removals::default();
        assert_eq!(
            counts(&removals.judge(0, missing(0..1, Replaced), 20, Some(0))),
            (1, 0, 0)
        );
    }

    #[test]
    fn witnessed_removals_wait_only_if_very_many_go_together() {
        let mut removals = Removals::default();
        for (gone, kept, expected) in [(10, 0, (10, 0, 0)), (30, 30, (30, 0, 0)), (11, 10, (0, 0, 11))] {
            let judged = removals.judge(0, missing(0..gone, Witnessed), kept, None);
            assert_eq!(counts(&judged), expected);
        }
    }

    #[test]
    fn more_than_half_waits_for_an_operator() {
        let mut removals = Removals::default();
        for now_ms in [0, 40_000, 3_600_000] {
            assert_eq!(
                counts(&removals.judge(now_ms, missing(0..51, LeavesOthers), 49, Some(0))),
                (0, 0, 51)
            );
        }
        // What is missing besides was not confirmed.
        let judged = removals.judge(3_600_001, missing(0..52, LeavesOthers), 48, Some(51));
        assert_eq!(counts(&judged), (0, 0, 52));
        let judged = removals.judge(3_600_002, missing(0..51, LeavesOthers), 49, Some(51));
        assert_eq!(counts(&judged), (51, 0, 0));
        // Most of it came back by itself.
        let mut removals = Removals::default();
        assert_eq!(
            counts(&removals.judge(0, missing(0..51, LeavesOthers), 49, Some(0))),
            (0, 0, 51)
        );
        assert_eq!(
            counts(&removals.judge(60_000, missing(0..20, LeavesOthers), 80, Some(0))),
            (20, 0, 0)
        );
    }
}
