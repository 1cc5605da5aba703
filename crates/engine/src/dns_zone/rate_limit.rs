//! Per-address UDP rate limits: bytes of large responses, and queries while the node is overloaded.
//!
//! An attacker can send a query with a spoofed source address, and so direct the response at that address. This
//! amplification is only useful if responses are much larger than queries. A response may therefore be three times the
//! size of its query, as in QUIC (RFC 9000, 8). Each address has a budget for the bytes above that.

use std::hash::{BuildHasher as _, RandomState};
use std::net::{IpAddr, Ipv6Addr};

/// A response of at most this many times the size of its query is always sent.
pub const ALLOWED_AMPLIFICATION_FACTOR: usize = 3;
/// Rate limit for the response bytes that exceed [`ALLOWED_AMPLIFICATION_FACTOR`] times the query size.
const RESPONSE_BYTES_RATE: Rate = Rate {
    per_second: 32_000,
    burst: 64_000,
};
/// Per-address query rate limit while the node is overloaded. It is high because one address is often the resolver of
/// an entire site; queries at this rate take a few percent of a CPU.
const QUERY_RATE: Rate = Rate {
    per_second: 2_000,
    burst: 2_000,
};
/// Number of token buckets per rate limit. Addresses are mapped to them by a keyed hash, so that spoofed
/// addresses take no memory.
const BUDGET_BUCKET_COUNT: usize = 4_096;

/// The rate limit state of all client addresses.
#[derive(Debug, Default)]
pub struct AddressRateLimits {
    bytes: TokenBuckets,
    queries: TokenBuckets,
}

impl AddressRateLimits {
    /// Returns whether an overloaded node answers this query, and if so counts it against the client's rate limit.
    pub fn admit_query_under_overload(&mut self, now_ms: u64, requester: IpAddr) -> bool {
        self.queries.try_take_tokens(QUERY_RATE, now_ms, requester, 1)
    }

    /// Returns whether a response may be sent, and if so counts its size against the client's rate limit.
    pub(super) fn try_charge_response(
        &mut self,
        now_ms: u64,
        requester: IpAddr,
        question_bytes: usize,
        answer_bytes: usize,
    ) -> bool {
        let excess = answer_bytes.saturating_sub(ALLOWED_AMPLIFICATION_FACTOR * question_bytes);
        excess == 0
            || self
                .bytes
                .try_take_tokens(RESPONSE_BYTES_RATE, now_ms, requester, excess as u64)
    }
}

#[derive(Clone, Copy, Debug)]
struct Rate {
    per_second: u64,
    /// Burst size: the capacity of a full bucket.
    burst: u64,
}

/// A fixed number of token buckets, indexed by a hash of the client address.
#[derive(Debug)]
struct TokenBuckets {
    hashing: RandomState,
    /// For each bucket, the time at which it is full again, expressed as the number of tokens accrued since time 0.
    full_at: Box<[u64]>,
}

impl Default for TokenBuckets {
    fn default() -> TokenBuckets {
        TokenBuckets {
            hashing: RandomState::new(),
            full_at: vec![0; BUDGET_BUCKET_COUNT].into(),
        }
    }
}

impl TokenBuckets {
    fn try_take_tokens(&mut self, rate: Rate, now_ms: u64, requester: IpAddr, tokens: u64) -> bool {
        // Rate-limit IPv6 clients per /64 network, because a single machine may own an entire one.
        let requester = match requester.to_canonical() {
            IpAddr::V6(address) => IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() >> 64 << 64)),
            address => address,
        };
        let place = self.hashing.hash_one(requester) as usize % BUDGET_BUCKET_COUNT;
        let Some(full_at) = self.full_at.get_mut(place) else {
            return false;
        };
        let now = now_ms * rate.per_second / 1_000;
        let after = (*full_at).max(now) + tokens;
        let is_affordable = after - now <= rate.burst;
        if is_affordable {
            *full_at = after;
        }
        is_affordable
    }
}
