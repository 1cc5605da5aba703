//! Tokens for CLI commands on this node's machine. They are issued to any user who can write to the data directory, are
//! stored only in memory, and are valid only on this node.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use domain::access::constant_time_eq;
use engine::clock;

/// Lifetime of a local token.
const LOCAL_TOKEN_TTL: Duration = Duration::from_secs(600);

/// Maximum number of valid tokens. Issuing another token evicts the oldest.
const LOCAL_TOKENS_MAX: usize = 16;

/// Prefix of local CLI tokens. Tokens without this prefix skip the lookup.
const LOCAL_TOKEN_PREFIX: &str = "machine-";

/// The issued tokens with their times of expiry.
#[derive(Default)]
pub(super) struct LocalTokens(Mutex<Vec<(String, Instant)>>);

impl std::fmt::Debug for LocalTokens {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Tickets")
    }
}

impl LocalTokens {
    /// Issues a token.
    pub(super) fn issue(&self) -> String {
        let ticket = format!("{LOCAL_TOKEN_PREFIX}{:032x}", rand::random::<u128>());
        let mut given = self.0.lock();
        if given.len() == LOCAL_TOKENS_MAX {
            given.remove(0);
        }
        given.push((ticket.clone(), clock::now() + LOCAL_TOKEN_TTL));
        ticket
    }

    /// True for a valid token.
    pub(super) fn is_valid(&self, token: &str) -> bool {
        token.starts_with(LOCAL_TOKEN_PREFIX) && {
            let mut given = self.0.lock();
            let now = clock::now();
            given.retain(|(_, until)| *until > now);
            given.iter().any(|(ticket, _)| constant_time_eq(ticket, token))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn token_is_rejected_after_ttl() {
        let tickets = LocalTokens::default();
        let ticket = tickets.issue();
        assert!(tickets.is_valid(&ticket) && !tickets.is_valid("machine-") && !tickets.is_valid(""));
        tokio::time::advance(LOCAL_TOKEN_TTL).await;
        assert!(!tickets.is_valid(&ticket));
        let first = tickets.issue();
        for _ in 0..LOCAL_TOKENS_MAX {
            tickets.issue();
        }
        assert!(!tickets.is_valid(&first));
    }
}
