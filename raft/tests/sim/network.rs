//! The simulated network: links that can be cut in one direction, and messages in flight.

use raft::{Incarnation, Message};

use super::plan::{NODES_MAX, SimParameters};
use super::rng::SeededRng;

/// A message in flight.
#[derive(Clone, Debug)]
pub(crate) struct Envelope {
    pub(crate) from: usize,
    pub(crate) to: usize,
    /// The incarnations of the intended recipient: the one in the sender's membership, and the one that last
    /// contacted the sender. The handshake rejects any other. If both are `None`, any incarnation is
    /// accepted.
    pub(crate) recipient_incarnations: [Option<Incarnation>; 2],
    pub(crate) message: Message,
}

/// The links and their messages in flight.
#[derive(Debug, Default)]
pub(crate) struct Network {
    /// If bit `to` of `cut[from]` is set, all messages in this direction are dropped.
    cut: [u8; NODES_MAX],
    /// Latest arrival time on each link, so that FIFO links can preserve the order.
    arrival: [[u64; NODES_MAX]; NODES_MAX],
    slots: Vec<Option<Envelope>>,
    free: Vec<u32>,
}

impl Network {
    /// Stores a message in flight. Returns its slot, which is valid until the message is taken.
    pub(crate) fn store_in_flight(&mut self, envelope: Envelope) -> u32 {
        match self.free.pop() {
            Some(slot) => {
                self.slots[slot as usize] = Some(envelope);
                slot
            }
            None => {
                self.slots.push(Some(envelope));
                self.slots.len() as u32 - 1
            }
        }
    }

    /// Takes a message that has arrived.
    pub(crate) fn take_in_flight(&mut self, slot: u32) -> Envelope {
        self.free.push(slot);
        self.slots[slot as usize].take().expect("a message arrives once")
    }

    /// Returns the arrival time of a message that is sent now.
    pub(crate) fn arrival_time(
        &mut self,
        plan: &SimParameters,
        rng: &mut SeededRng,
        calm: bool,
        now: u64,
        from: usize,
        to: usize,
    ) -> u64 {
        let mut delay = rng.range(plan.delay_min_us, plan.delay_max_us);
        if !calm && rng.chance_ppm(plan.delay_spike_ppm) {
            delay *= rng.range(2, 60);
        }
        let at = now + delay;
        let newest = &mut self.arrival[from][to];
        *newest = at.max(*newest);
        if plan.fifo { *newest } else { at }
    }

    pub(crate) fn is_link_cut(&self, from: usize, to: usize) -> bool {
        self.cut[from] & (1 << to) != 0
    }

    /// Drops all messages in one direction of a link.
    pub(crate) fn cut_link(&mut self, from: usize, to: usize) {
        self.cut[from] |= 1 << to;
    }

    /// Restores all links.
    pub(crate) fn heal_links(&mut self) {
        self.cut = [0; NODES_MAX];
    }
}
