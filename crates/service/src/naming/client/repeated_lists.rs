//! Pushes the lists of a new connection again, because its client may have ignored them.
//!
//! SDKs ignore a list unless its timestamp is higher than that of their last one, and acknowledge it all the same. That last
//! list may have come from a node whose clock a burst of changes had put ahead. This node learns the clock of a connected
//! member within a second, so one repetition is enough. The lead of a lost member stays unknown, and only time covers it.

use std::time::Duration;

use tokio::time::Instant;

use super::NamingClient;

/// The ages of a connection at which its lists may be repeated.
const REPEAT_AGES: [Duration; 3] = [
    Duration::from_secs(2),
    Duration::from_secs(10),
    Duration::from_secs(30),
];

/// The remaining repetitions of one connection.
#[derive(Debug)]
pub(in crate::naming) struct ListRepeats {
    ages: &'static [Duration],
    /// Whether the client may have ignored a list since the last repetition.
    is_owed: bool,
}

impl ListRepeats {
    pub(in crate::naming) fn new(client: &NamingClient) -> ListRepeats {
        ListRepeats {
            ages: &REPEAT_AGES,
            is_owed: client.discovery.has_other_members(),
        }
    }

    /// When [`ListRepeats::repeat_if_due`] must be called next.
    pub(in crate::naming) fn deadline(&self, client: &NamingClient) -> Option<Instant> {
        self.ages.first().map(|age| client.opened + *age)
    }

    /// Schedules a push of each subscribed list, which then gets the current timestamp.
    pub(in crate::naming) fn repeat_if_due(&mut self, client: &NamingClient, now: Instant) {
        let passed = self.ages.partition_point(|age| client.opened + *age <= now);
        if passed == 0 {
            return;
        }
        self.ages = &self.ages[passed..];
        self.is_owed |= client.discovery.has_recently_missed_clock();

        // During a subscription storm, other clients still wait for their first lists.
        let can_wait = client.batch_deadline().is_some() && !self.ages.is_empty();
        if self.is_owed && !can_wait {
            self.is_owed = false;
            for service in client.subscribed_services() {
                client.push(&service);
            }
        }
    }
}
