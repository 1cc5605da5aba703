//! What an address may use over UDP: bytes of large answers, and questions while the node is under pressure.
//!
//! Anybody can send a question in the name of another address, and so direct the answer at it. This is only worth the
//! effort if answers are much larger than questions. An answer may therefore have three times the size of its question, as
//! in QUIC (RFC 9000, 8). Each address has a budget for the bytes beyond that.

use std::hash::{BuildHasher as _, RandomState};
use std::net::{IpAddr, Ipv6Addr};

/// An answer of at most this many times the size of its question is always sent.
pub const FREE_FACTOR: usize = 3;
/// The bytes beyond that size.
const BYTES: Rate = Rate {
    per_second: 32_000,
    at_once: 64_000,
};
/// Questions under pressure. One address is often the resolver of a whole site, so only a rate that itself loads the node is
/// limited. This one takes a few percent of a processor.
const QUESTIONS: Rate = Rate {
    per_second: 2_000,
    at_once: 2_000,
};
/// Number of budgets of each kind. Addresses share them by a secret hash, so that forged addresses take no memory.
const BUDGETS: usize = 4_096;

/// The budgets of all addresses.
#[derive(Debug, Default)]
pub struct Budgets {
    bytes: Buckets,
    questions: Buckets,
}

impl Budgets {
    /// Returns whether a node under pressure answers this question, and charges it if so.
    pub fn admit_under_pressure(&mut self, now_ms: u64, asker: IpAddr) -> bool {
        self.questions.take(QUESTIONS, now_ms, asker, 1)
    }

    /// Returns whether an answer may be sent, and charges it if so.
    pub(super) fn spend(
        &mut self,
        now_ms: u64,
        asker: IpAddr,
        question_bytes: usize,
        answer_bytes: usize,
    ) -> bool {
        let excess = answer_bytes.saturating_sub(FREE_FACTOR * question_bytes);
        excess == 0 || self.bytes.take(BYTES, now_ms, asker, excess as u64)
    }
}

#[derive(Clone, Copy, Debug)]
struct Rate {
    per_second: u64,
    /// Size of a full budget.
    at_once: u64,
}

/// Token buckets.
#[derive(Debug)]
struct Buckets {
    hashing: RandomState,
    /// For each, the time at which it is full again, counted in the tokens that accrue since time 0.
    full_at: Box<[u64]>,
}

impl Default for Buckets {
    fn default() -> Buckets {
        Buckets {
            hashing: RandomState::new(),
            full_at: vec![0; BUDGETS].into(),
        }
    }
}

impl Buckets {
    fn take(&mut self, rate: Rate, now_ms: u64, asker: IpAddr, tokens: u64) -> bool {
        // A single machine may receive for a whole /64 network.
        let asker = match asker.to_canonical() {
            IpAddr::V6(address) => IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() >> 64 << 64)),
            address => address,
        };
        let place = self.hashing.hash_one(asker) as usize % BUDGETS;
        let Some(full_at) = self.full_at.get_mut(place) else {
            return false;
        };
        let now = now_ms * rate.per_second / 1_000;
        let after = (*full_at).max(now) + tokens;
        let is_affordable = after - now <= rate.at_once;
        if is_affordable {
            *full_at = after;
        }
        is_affordable
    }
}
