//! Checks what applications saw against the invariants.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use tokio::time::Instant;

use super::returned_clients::{MOVE_DURATION, ReturnedClients};
use crate::verdict::{Report, log_progress};

/// The values that each application got, oldest first.
pub(super) type Timelines<T> = BTreeMap<String, Vec<(Instant, T)>>;

/// How long after the start of a partition a listener can still get a version from before it.
const IN_FLIGHT: Duration = Duration::from_secs(10);

/// The invariants with a time limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Invariant {
    Dead,
    Offline,
    Config,
    Job,
    ConfigAfterQuorum,
    ConfigAfterReturn,
    LateStart,
    LatePythonStart,
}

impl Invariant {
    /// The name, and the limit in seconds. docs/operations/degraded-cluster.md states all but `ConfigAfterReturn`.
    fn describe(self) -> (&'static str, u64) {
        match self {
            Invariant::Dead => ("A2 dead", 90),
            Invariant::Offline => ("A2 offline", 60),
            Invariant::Config => ("A3", 45),
            Invariant::Job => ("A4", 45),
            Invariant::ConfigAfterQuorum => ("A7 config", 60),
            // The node asks again after 27 s, and the Python SDK needs up to 10 s to move.
            Invariant::ConfigAfterReturn => ("A3 after a return", 40),
            Invariant::LateStart => ("A7", 45),
            // This SDK needs up to 10 s to move, and then up to 30 s to register again.
            Invariant::LatePythonStart => ("A7 Python", 75),
        }
    }
}

/// A provider that must leave the lists.
#[derive(Debug)]
pub(super) struct Departure {
    pub(super) kind: Invariant,
    pub(super) port: u64,
    pub(super) at: Instant,
}

#[derive(Debug, Default)]
pub(super) struct Findings {
    violations: Vec<String>,
    /// Figures to compare with the control.
    pub(super) figures: Vec<String>,
    /// The longest delay for each invariant, and what had it.
    delays: BTreeMap<Invariant, (Duration, String)>,
}

impl Findings {
    pub(super) fn require(&mut self, holds: bool, otherwise: impl FnOnce() -> String) {
        self.violations.extend((!holds).then(otherwise));
    }

    pub(super) fn record_delay(&mut self, invariant: Invariant, subject: &str, delay: Duration) {
        let longest = self.delays.entry(invariant).or_default();
        if delay > longest.0 {
            *longest = (delay, subject.to_owned());
        }
    }

    /// Running providers must be listed from `start`. Departed ones must leave in time, unless nginx has delayed that.
    pub(super) fn check_consumers(
        &mut self,
        consumers: &Timelines<Vec<u64>>,
        ports: &[u64],
        departed: &[Departure],
        start: Instant,
        mut returned: Option<ReturnedClients>,
    ) {
        for (name, lists) in consumers {
            self.require(!lists.is_empty(), || format!("{name} has no list"));
            let gap = lists
                .iter()
                .filter(|(at, _)| *at >= start)
                .find_map(|(at, listed)| {
                    let is_running = |port| departed.iter().all(|it| it.port != port || it.at > *at);
                    let missing = Vec::from_iter(
                        ports
                            .iter()
                            .filter(|port| is_running(**port) && !listed.contains(port)),
                    );
                    (!missing.is_empty())
                        .then(|| format!("A1: {name} was missing {missing:?} after {:.1?}", *at - start))
                });
            self.violations.extend(gap);
            for departure @ Departure { kind, port, at } in departed {
                let since_gone = lists
                    .iter()
                    .rev()
                    .take_while(|(_, listed)| !listed.contains(port));
                let gone = since_gone.last().map_or_else(Instant::now, |(at, _)| *at);
                let subject = format!("{name}, provider {port}");
                let mut since = *at;
                if gone - since > Duration::from_secs(kind.describe().1)
                    && let Some(returned) = &mut returned
                    && let Some(returned_at) = returned.explain_delay(name, departure, gone)
                {
                    self.figures
                        .push(format!("nginx delayed {subject}: {:.0?}", gone - since));
                    since = since.max(returned_at);
                }
                self.record_delay(*kind, &subject, gone - since);
            }
        }
    }

    /// Time limits apply from `since`.
    pub(super) fn check_listeners(
        &mut self,
        listeners: &Timelines<u64>,
        published: &[(Instant, u64)],
        since: Instant,
        invariant: Invariant,
    ) {
        let times = Vec::from_iter(
            [since]
                .into_iter()
                .chain(published.iter().map(|(at, _)| since.max(*at))),
        );
        self.require(times.last() > Some(&since), || "no publish succeeded".to_owned());
        times
            .windows(2)
            .for_each(|pair| self.record_delay(Invariant::Job, "publish", pair[1] - pair[0]));
        for (name, versions) in listeners {
            let step_back = versions.windows(2).find(|pair| pair[1].1 < pair[0].1);
            self.violations.extend(
                step_back.map(|pair| format!("A3: {name} got version {} after {}", pair[1].1, pair[0].1)),
            );
            self.require(
                versions.last().map(|it| it.1) >= published.last().map(|it| it.1),
                || format!("A3: {name} did not get the last version"),
            );
            for (at, version) in published {
                let got = versions
                    .iter()
                    .find(|(_, got)| got >= version)
                    .map_or_else(Instant::now, |(at, _)| *at);
                self.record_delay(
                    invariant,
                    &format!("{name}, version {version}"),
                    got - since.max(*at),
                );
            }
        }
    }

    /// Checks and removes the listeners that nginx has returned to a partitioned node.
    pub(super) fn check_returned_listeners(
        &mut self,
        listeners: &mut Timelines<u64>,
        published: &[(Instant, u64)],
        returned: &ReturnedClients,
    ) {
        self.figures.push(format!(
            "nginx returned clients for {:?} s",
            returned.periods_in_seconds()
        ));
        for connection in returned.late_connections() {
            self.check_returned_listener(listeners, published, returned.partition.start, &connection);
        }
    }

    /// Accounts for one `connection` that a proxy has returned to a node that is partitioned since `start`. Removes one
    /// listener that waited until it closed, whose time limit applies from the start of the connection.
    fn check_returned_listener(
        &mut self,
        listeners: &mut Timelines<u64>,
        published: &[(Instant, u64)],
        start: Instant,
        connection: &Range<Instant>,
    ) {
        let move_period = connection.end - MOVE_DURATION..connection.end + MOVE_DURATION;
        let resumed = listeners.iter().filter_map(|(name, versions)| {
            let (at, _) = versions.iter().find(|(at, _)| *at > start + IN_FLIGHT)?;
            move_period.contains(at).then(|| (*at, name.clone()))
        });
        let Some((_, last_resumed)) = resumed.max() else {
            return;
        };
        if let Some(listener) = listeners.remove_entry(&last_resumed) {
            self.check_listeners(
                &Timelines::from([listener]),
                published,
                connection.start,
                Invariant::ConfigAfterReturn,
            );
        }
    }

    pub(super) fn report(mut self, scenario: &str, report: &mut Report) {
        let mut summary = std::mem::take(&mut self.figures);
        for (invariant, (delay, subject)) in std::mem::take(&mut self.delays) {
            let (name, limit) = invariant.describe();
            let measured = format!("{name} {:.0} s ({subject})", delay.as_secs_f64());
            self.require(delay <= Duration::from_secs(limit), || {
                format!("{measured} exceeds {limit} s")
            });
            summary.push(measured);
        }
        log_progress(format!("{scenario}: {} violations", self.violations.len()));
        report.add_measurement(scenario, summary.join("; "));
        self.violations
            .iter()
            .for_each(|it| report.add_violation(format!("{scenario}: {it}")));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn returned_connection_accounts_for_one_waiting_listener() {
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        let published = [(at(2), 2), (at(60), 3)];
        let listener = |name: &str, second| (name.to_owned(), vec![(start, 1), (at(second), 3)]);
        let mut listeners = Timelines::from([
            listener("moved", 21),
            listener("returned", 68),
            listener("slow", 50),
        ]);
        let mut findings = Findings::default();
        findings.check_returned_listener(&mut listeners, &published, start, &(at(41)..at(68)));
        findings.check_returned_listener(&mut listeners, &published, start, &(at(41)..at(68)));
        assert_eq!(Vec::from_iter(listeners.keys()), ["moved", "slow"]);
        assert_eq!(findings.delays[&Invariant::ConfigAfterReturn].0.as_secs(), 27);
    }
}
