//! The wall clock of this node, checked against the clocks of the other members and against the monotonic clock.
//!
//! Every irreversible action that is scheduled by the wall clock reads the current time from this module. Each member's
//! clock is read once a second and extrapolated with the monotonic clock, so a jump of the local clock is detected by
//! the same reading that would act on it.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;
use raft::{Configuration, NodeId};
use tokio::time::Instant;

use domain::injected_bugs::{self, ServerBug};
use engine::clock;
use engine::consensus::Handle;

/// Maximum tolerated difference between two clocks, in milliseconds. A larger step of the local clock counts
/// as a clock jump.
const TOLERANCE_MS: u64 = 60_000;
/// Age at which a member's clock reading is no longer used.
const CLOCK_READING_AGE_MAX: Duration = Duration::from_secs(10);
/// Time for which a node waits for a majority to confirm its clock before it trusts the clock anyway.
const MAJORITY_TIMEOUT: Duration = Duration::from_secs(5);
/// Period after a clock jump during which time-based expiry is suspended.
const SETTLING_PERIOD: Duration = Duration::from_secs(3_600);

/// A wall-clock time, paired with the local monotonic time at which it was read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClockReading {
    pub(crate) wall_ms: i64,
    pub(crate) at: Instant,
}

impl ClockReading {
    fn local() -> ClockReading {
        ClockReading {
            wall_ms: clock::wall_ms(),
            at: clock::now(),
        }
    }

    fn extrapolate_ms(self, to: Instant) -> i64 {
        let passed_ms = to.saturating_duration_since(self.at).as_millis();
        self.wall_ms
            .saturating_add(i64::try_from(passed_ms).unwrap_or(i64::MAX))
    }
}

/// The result of comparing this node's clock with those of the members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClockStatus {
    /// A majority of the voters agrees with the local clock.
    Confirmed,
    /// Too few members have responded, but those that have agree with the local clock.
    Unconfirmed,
    /// A member disagrees, and no majority agrees with any clock.
    Disputed,
    /// These voters form a majority, agree with each other, and disagree with the local clock.
    Wrong(Vec<NodeId>),
}

impl ClockStatus {
    /// The value of the metric `rnacos_clock_mismatch`.
    pub fn severity(&self) -> u64 {
        match self {
            ClockStatus::Confirmed | ClockStatus::Unconfirmed => 0,
            ClockStatus::Disputed => 1,
            ClockStatus::Wrong(_) => 2,
        }
    }
}

/// A node's wall clock, verified against the clocks of its peers.
#[derive(Debug)]
pub struct WallClock {
    consensus: Handle,
    history: Mutex<ClockHistory>,
    /// Whether a member disagreed with the local clock at the last check.
    is_doubtful: AtomicBool,
}

impl WallClock {
    /// Creates the clock without any member readings.
    pub fn new(consensus: Handle) -> WallClock {
        let here = consensus.status().identity.id;
        WallClock {
            consensus,
            is_doubtful: AtomicBool::new(false),
            history: Mutex::new(ClockHistory::new(here, ClockReading::local())),
        }
    }

    /// Stores the members' clock readings from one round of peer queries.
    pub(crate) fn record(&self, readings: impl Iterator<Item = (NodeId, ClockReading)>) {
        self.history.lock().members.extend(readings);
    }

    /// The current result of the clock comparison.
    pub fn status(&self) -> ClockStatus {
        self.check().status
    }

    /// Unix time in milliseconds, or `None` if the local clock is wrong or must first be compared with the
    /// peers again.
    pub fn trusted_now_ms(&self) -> Option<i64> {
        self.check().trusted_ms
    }

    /// Like [`WallClock::trusted_now_ms`], but only if this process has seen no jump within the last hour.
    pub fn now_ms_if_no_recent_jump(&self) -> Option<i64> {
        let check = self.check();
        check
            .trusted_ms
            .filter(|_| check.since_jump.is_none_or(|time| time >= SETTLING_PERIOD))
    }

    /// Like [`WallClock::trusted_now_ms`], but only if the clock has run for `time` without a jump. Startup
    /// counts as a jump, because a wrong clock is often corrected while the machine boots.
    pub fn now_ms_if_stable_for(&self, time: Duration) -> Option<i64> {
        let check = self.check();
        check
            .trusted_ms
            .filter(|_| check.since_jump.unwrap_or(check.since_start) >= time)
    }

    /// Unix time in milliseconds according to the last majority that agreed, or else the local clock.
    pub(crate) fn cluster_now_ms(&self) -> i64 {
        self.check().cluster_ms.unwrap_or_else(clock::wall_ms)
    }

    /// Unix time in milliseconds, if a majority of the voters agrees on it now.
    pub(crate) fn majority_now_ms(&self) -> Option<i64> {
        let check = self.check();
        let is_agreed = matches!(check.status, ClockStatus::Confirmed | ClockStatus::Wrong(_));
        check.cluster_ms.filter(|_| is_agreed)
    }

    /// Whether a time has passed according to the cluster; `None` if only a doubtful local clock says so. In the usual
    /// case, a future time and a correct clock, this takes no lock.
    pub(crate) fn has_passed(&self, time_ms: i64) -> Option<bool> {
        let has_passed_locally = time_ms <= clock::wall_ms();
        if !has_passed_locally && !self.is_doubtful.load(Relaxed) {
            return Some(false);
        }
        match self.check().cluster_ms {
            Some(now_ms) => Some(time_ms <= now_ms),
            None => (!has_passed_locally).then_some(false),
        }
    }

    fn check(&self) -> ClockCheck {
        let status = self.consensus.status();
        let mut history = self.history.lock();
        let now = ClockReading::local();
        if injected_bugs::is_enabled(ServerBug::ClockTrusted) {
            let verdict = ClockStatus::Confirmed;
            let trusted_ms = Some(now.wall_ms);
            return ClockCheck {
                status: verdict,
                trusted_ms,
                cluster_ms: trusted_ms,
                since_jump: None,
                since_start: Duration::MAX,
            };
        }
        let check = history.check(now, &status.raft.configuration);
        self.is_doubtful.store(check.status.severity() > 0, Relaxed);
        check
    }
}

/// The result of checking one reading of the local clock.
#[derive(Debug)]
struct ClockCheck {
    status: ClockStatus,
    trusted_ms: Option<i64>,
    /// The time of the cluster; `None` while it is unknown.
    cluster_ms: Option<i64>,
    since_jump: Option<Duration>,
    since_start: Duration,
}

/// The clock readings collected so far. Performs no I/O.
#[derive(Debug)]
struct ClockHistory {
    local_id: NodeId,
    started: Instant,
    last: ClockReading,
    jumped: Option<Instant>,
    /// The last reading that a majority agreed with.
    agreed: Option<ClockReading>,
    /// Start of the period in which no majority has confirmed or refuted the local clock.
    undecided: Option<Instant>,
    /// The newest clock reading of each member.
    members: BTreeMap<NodeId, ClockReading>,
}

impl ClockHistory {
    fn new(local_id: NodeId, first: ClockReading) -> ClockHistory {
        ClockHistory {
            local_id,
            started: first.at,
            last: first,
            jumped: None,
            agreed: None,
            undecided: None,
            members: BTreeMap::new(),
        }
    }

    fn check(&mut self, now: ClockReading, voters: &Configuration) -> ClockCheck {
        if !clocks_agree(
            std::mem::replace(&mut self.last, now).extrapolate_ms(now.at),
            now.wall_ms,
        ) {
            self.jumped = Some(now.at);
            self.undecided = None;
        }
        self.members
            .retain(|_, reading| now.at < reading.at + CLOCK_READING_AGE_MAX);
        let status = self.compare_with_voters(now, voters);
        let is_undecided = matches!(status, ClockStatus::Unconfirmed | ClockStatus::Disputed);
        self.undecided = is_undecided.then(|| self.undecided.unwrap_or(now.at));
        let has_waited = self
            .undecided
            .is_some_and(|since| now.at - since >= MAJORITY_TIMEOUT);
        self.agreed = match &status {
            ClockStatus::Confirmed => Some(now),
            ClockStatus::Wrong(majority) => majority.first().and_then(|id| self.members.get(id)).copied(),
            ClockStatus::Unconfirmed | ClockStatus::Disputed => self.agreed,
        };
        let undisputed = (status == ClockStatus::Unconfirmed && has_waited).then_some(now);
        ClockCheck {
            cluster_ms: self.agreed.or(undisputed).map(|it| it.extrapolate_ms(now.at)),
            trusted_ms: (status == ClockStatus::Confirmed || has_waited).then_some(now.wall_ms),
            status,
            since_jump: self.jumped.map(|jumped| now.at - jumped),
            since_start: now.at - self.started,
        }
    }

    fn compare_with_voters(&self, now: ClockReading, voters: &Configuration) -> ClockStatus {
        let times = self
            .members
            .iter()
            .map(|(id, reading)| (*id, reading.extrapolate_ms(now.at)));
        let (agreeing, others): (Vec<_>, Vec<_>) = times.partition(|(_, ms)| clocks_agree(*ms, now.wall_ms));
        if voters.has_quorum(|id| id == self.local_id || agreeing.iter().any(|(member, _)| *member == id)) {
            return ClockStatus::Confirmed;
        }
        for (_, reference_ms) in &others {
            let group = others
                .iter()
                .filter(|(id, ms)| voters.is_voter(*id) && clocks_agree(*ms, *reference_ms));
            let group: Vec<NodeId> = group.map(|(id, _)| *id).collect();
            if voters.has_quorum(|id| group.contains(&id)) {
                return ClockStatus::Wrong(group);
            }
        }
        if others.is_empty() {
            ClockStatus::Unconfirmed
        } else {
            ClockStatus::Disputed
        }
    }
}

fn clocks_agree(one_ms: i64, other_ms: i64) -> bool {
    one_ms.abs_diff(other_ms) <= TOLERANCE_MS
}

#[cfg(test)]
mod tests {
    use super::*;

    const YEAR_MS: i64 = 365 * 86_400_000;

    /// A simulated node with ID 1, whose clock is under test.
    struct SimulatedNode {
        history: ClockHistory,
        voters: Configuration,
        /// The correct time in the simulation, without clock errors.
        now: ClockReading,
    }

    impl SimulatedNode {
        fn with_voters(voters: u64) -> SimulatedNode {
            let now = ClockReading {
                wall_ms: 50 * YEAR_MS,
                at: clock::now(),
            };
            let voters = Configuration {
                voters: (1..=voters).map(NodeId).collect(),
                ..Configuration::default()
            };
            SimulatedNode {
                history: ClockHistory::new(NodeId(1), now),
                voters,
                now,
            }
        }

        fn reading(&self, error_ms: i64) -> ClockReading {
            ClockReading {
                wall_ms: self.now.wall_ms + error_ms,
                ..self.now
            }
        }

        /// Advances one second, in which nodes 2, 3, … respond with these clock errors. Then checks the local clock.
        fn run_round(&mut self, own_error_ms: i64, errors_ms: &[i64]) -> ClockCheck {
            self.now = ClockReading {
                wall_ms: self.now.wall_ms + 1_000,
                at: self.now.at + Duration::from_secs(1),
            };
            for (id, error_ms) in (2..).zip(errors_ms) {
                self.history.members.insert(NodeId(id), self.reading(*error_ms));
            }
            self.history.check(self.reading(own_error_ms), &self.voters)
        }
    }

    #[test]
    fn jump_is_detected_before_next_peer_query() {
        for error_ms in [YEAR_MS, -YEAR_MS, 62_000] {
            let mut node = SimulatedNode::with_voters(3);
            assert!(node.run_round(0, &[0, 0]).trusted_ms.is_some());
            let check = node.run_round(error_ms, &[]);
            assert_eq!(check.status, ClockStatus::Wrong(vec![NodeId(2), NodeId(3)]));
            assert_eq!(check.trusted_ms, None);
            assert!((0..100).all(|_| node.run_round(error_ms, &[0, 0]).trusted_ms.is_none()));
            assert!(node.run_round(0, &[0, 0]).trusted_ms.is_some());
        }
    }

    #[test]
    fn clock_is_trusted_despite_small_skew_or_one_wrong_follower() {
        let mut node = SimulatedNode::with_voters(3);
        assert_eq!(node.run_round(0, &[YEAR_MS, 0]).status, ClockStatus::Confirmed);
        assert_eq!(node.run_round(50_000, &[0, 0]).status, ClockStatus::Confirmed);
    }

    #[test]
    fn node_uses_own_clock_after_majority_timeout() {
        for (errors_ms, verdict) in [
            (&[YEAR_MS, -YEAR_MS][..], ClockStatus::Disputed),
            (&[YEAR_MS], ClockStatus::Disputed),
            (&[], ClockStatus::Unconfirmed),
        ] {
            let mut node = SimulatedNode::with_voters(3);
            assert!((0..5).all(|_| node.run_round(0, errors_ms).trusted_ms.is_none()));
            let check = node.run_round(0, errors_ms);
            assert_eq!(
                (check.status, check.trusted_ms),
                (verdict, Some(node.now.wall_ms))
            );
        }
    }

    #[test]
    fn single_node_detects_each_clock_jump() {
        let mut node = SimulatedNode::with_voters(1);
        assert_eq!(node.run_round(0, &[]).since_jump, None);
        assert_eq!(node.run_round(YEAR_MS, &[]).since_jump, Some(Duration::ZERO));
        assert_eq!(
            node.run_round(YEAR_MS, &[]).since_jump,
            Some(Duration::from_secs(1))
        );
        assert_eq!(node.run_round(0, &[]).since_jump, Some(Duration::ZERO));
    }
}
