//! The exception for clients that nginx returns to a partitioned node, which is a known issue.
//!
//! The log of nginx does not name its clients. So each connection can explain the delay of one consumer or provider, if
//! their times match. All other clients keep their time limits.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use tokio::time::Instant;

use super::checker::{Departure, Invariant};

/// A client that moves closes its old connection and gets current data within this time of each other.
pub(super) const MOVE_DURATION: Duration = Duration::from_secs(6);
/// The time limits assume that clients have left a partitioned node by then.
const MOVE_DEADLINE: Duration = Duration::from_secs(45);
/// A later return explains nothing. Clients are asked to move after about 20, 47 and 74 s.
const RETURN_DEADLINE: Duration = Duration::from_secs(80);
/// The Python SDK registers and subscribes again within this time after a move.
const REREGISTRATION: Duration = Duration::from_secs(30);

#[derive(Debug, PartialEq, Eq)]
enum Client {
    Consumer(String),
    Provider(u64),
}

#[derive(Debug)]
pub(super) struct ReturnedClients {
    pub(super) partition: Range<Instant>,
    /// The connections from nginx to the partitioned node.
    connections: Vec<Range<Instant>>,
    /// The client that each connection is attributed to, by the index of the connection.
    clients: BTreeMap<usize, Client>,
}

impl ReturnedClients {
    pub(super) fn new(partition: Range<Instant>, connections: Vec<Range<Instant>>) -> ReturnedClients {
        ReturnedClients {
            partition,
            connections,
            clients: BTreeMap::new(),
        }
    }

    /// The connections that were opened during the partition, in seconds since its start.
    pub(super) fn periods_in_seconds(&self) -> Vec<Range<u64>> {
        let second = |at: Instant| (at - self.partition.start).as_secs();
        let returns = self
            .connections
            .iter()
            .filter(|connection| self.partition.contains(&connection.start));
        returns
            .map(|connection| second(connection.start)..second(connection.end))
            .collect()
    }

    /// The returns that were still open when all clients should have left.
    pub(super) fn late_connections(&self) -> Vec<Range<Instant>> {
        let start = self.partition.start;
        let is_late = |connection: &&Range<Instant>| {
            (start..start + RETURN_DEADLINE).contains(&connection.start)
                && connection.end > start + MOVE_DEADLINE
        };
        self.connections.iter().filter(is_late).cloned().collect()
    }

    /// Returns the time from which the limit applies, if a return explains that a consumer listed a provider until `gone`.
    pub(super) fn explain_delay(
        &mut self,
        consumer: &str,
        departure: &Departure,
        gone: Instant,
    ) -> Option<Instant> {
        let late = self.late_connections();
        let last_return = late.iter().map(|connection| connection.start).max()?;
        let mut earliest_move = gone - MOVE_DURATION;
        if consumer.starts_with("python") {
            earliest_move -= REREGISTRATION;
        }
        let kept_consumer = |connection: &Range<Instant>| {
            late.contains(connection) && (earliest_move..gone + MOVE_DURATION).contains(&connection.end)
        };
        if let Some(connection) = self.attribute(Client::Consumer(consumer.to_owned()), kept_consumer) {
            return Some(connection.start);
        }

        // The majority has not seen the end of a provider that never reached it. It keeps that instance for as long as
        // clients arrive from the address of the proxy.
        let unseen = departure.at - REREGISTRATION..departure.at + MOVE_DURATION;
        let kept_provider = |connection: &Range<Instant>| {
            departure.kind == Invariant::Dead && unseen.contains(&connection.end)
        };
        self.attribute(Client::Provider(departure.port), kept_provider)
            .map(|_| last_return)
    }

    /// Finds a matching connection that no other client has.
    fn attribute(
        &mut self,
        client: Client,
        matches: impl Fn(&Range<Instant>) -> bool,
    ) -> Option<&Range<Instant>> {
        let is_available = |index: &usize| self.clients.get(index).is_none_or(|known| *known == client);
        let mut connections = self.connections.iter().enumerate();
        let (index, connection) =
            connections.find(|(index, connection)| is_available(index) && matches(connection))?;
        self.clients.insert(index, client);
        Some(connection)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn return_explains_one_consumer_and_only_until_the_deadline() {
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        let mut returned = ReturnedClients::new(start..at(130), vec![at(47)..at(74), at(101)..at(128)]);
        let offline = Departure {
            kind: Invariant::Offline,
            port: 1,
            at: at(10),
        };

        assert_eq!(returned.explain_delay("slow", &offline, at(90)), None);
        assert_eq!(returned.explain_delay("returned", &offline, at(75)), Some(at(47)));
        assert_eq!(returned.explain_delay("another", &offline, at(75)), None);
        assert_eq!(returned.explain_delay("stuck", &offline, at(128)), None);

        let mut returned = ReturnedClients::new(start..at(130), vec![at(36)..at(66)]);
        assert_eq!(returned.explain_delay("python3", &offline, at(110)), None);
        assert_eq!(returned.explain_delay("python3", &offline, at(85)), Some(at(36)));
    }
}
