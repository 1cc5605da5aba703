//! The messages in flight. They arrive in any order, or never.
//!
//! The network holds only a few messages. When there are more, the search tries every choice of the ones to lose. It
//! need not try to lose more than that, because a message that stays in flight does not have to arrive.

use super::catalog::MessageId;

/// The largest number of messages in flight that a profile may allow.
const CAPACITY: usize = 4;

/// A set of messages, in ascending order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct InFlight([Option<MessageId>; CAPACITY]);

impl InFlight {
    pub(crate) fn messages(self) -> impl Iterator<Item = MessageId> {
        self.0.into_iter().flatten()
    }

    /// Returns every set that keeps `count` of these messages, or the set of all if there are no more than that.
    pub(crate) fn choices(mut messages: Vec<MessageId>, count: usize) -> impl Iterator<Item = InFlight> {
        messages.sort_unstable();
        messages.dedup();
        let kept = count.min(messages.len());
        let subsets = 0_u32..1 << messages.len();
        subsets
            .filter(move |subset| subset.count_ones() as usize == kept)
            .map(move |subset| InFlight::from_subset(&messages, subset))
    }

    /// The messages whose positions are set in `subset`.
    fn from_subset(messages: &[MessageId], subset: u32) -> InFlight {
        let positions = (0..messages.len()).filter(|position| subset >> position & 1 == 1);
        let mut in_flight = InFlight::default();
        for (slot, position) in positions.enumerate() {
            in_flight.0[slot] = Some(messages[position]);
        }
        in_flight
    }
}
