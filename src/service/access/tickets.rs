//! Tokens for the command line on this node's machine. They are issued to any user who can write to the data directory,
//! are stored only in memory, and are valid only on this node.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use super::tokens::equal;
use engine::clock;

/// Validity of a token.
const FOR: Duration = Duration::from_secs(600);

/// Maximum number of valid tokens. An additional one evicts the oldest.
const MAX: usize = 16;

/// Prefix of these tokens, by which other tokens are excluded quickly.
const BEGINNING: &str = "machine-";

/// The issued tokens with their times of expiry.
#[derive(Default)]
pub(super) struct Tickets(Mutex<Vec<(String, Instant)>>);

impl std::fmt::Debug for Tickets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Tickets")
    }
}

impl Tickets {
    /// Issues a token.
    pub(super) fn give(&self) -> String {
        let ticket = format!("{BEGINNING}{:032x}", rand::random::<u128>());
        let mut given = self.given();
        if given.len() == MAX {
            given.remove(0);
        }
        given.push((ticket.clone(), clock::now() + FOR));
        ticket
    }

    /// True for a valid token.
    pub(super) fn has(&self, token: &str) -> bool {
        token.starts_with(BEGINNING) && {
            let mut given = self.given();
            let now = clock::now();
            given.retain(|(_, until)| *until > now);
            given.iter().any(|(ticket, _)| equal(ticket, token))
        }
    }

    fn given(&self) -> MutexGuard<'_, Vec<(String, Instant)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_ticket_counts_for_a_while() {
        let tickets = Tickets::default();
        let ticket = tickets.give();
        assert!(tickets.has(&ticket) && !tickets.has("machine-") && !tickets.has(""));
        tokio::time::advance(FOR).await;
        assert!(!tickets.has(&ticket));
        let first = tickets.give();
        for _ in 0..MAX {
            tickets.give();
        }
        assert!(!tickets.has(&first));
    }
}
