//! Decides whether this node may serve reads from the replicated state. Routes, gRPC, DNS, probes, `cluster status`,
//! the console and the metrics all read the [`ReplicaState`] that is computed here.
//!
//! A starting node may be missing changes that were acknowledged while it was down, changes that a crash removed from
//! its state or, as a new member, all data. That is dangerous: a client that receives "not found" deletes its own copy
//! of a config, and one that receives an empty list loses its providers. Configs, namespaces and persistent instances
//! are therefore served only after this node has caught up with a leader. If it finds no leader but has local data, it
//! serves that data after a while, because a stale config is better than none. It then knows that it may be stale
//! ([`Readiness::is_up_to_date`]) and never returns "not found".
//!
//! The log also says who may do what, so a node decides no request until it has loaded a state
//! ([`Readiness::has_loaded_state`]). A new member must catch up first. A restarted node only replays its own log.
//!
//! Ephemeral instances do not depend on the log. A restarted node therefore accepts clients without a leader, and
//! they can register and keep their instances alive. Their consumers wait, because the log says which instances are offline.
//! Meanwhile, requests for replicated data wait briefly, since a leader is usually found soon, and then fail with
//! "starting".
//!
//! A running node can also become stale, and recover. `staleness` detects both, and `duties` decides what it gives up.

pub mod duties;
pub(crate) mod health_checkers;
pub mod move_requests;
pub mod split;
pub mod staleness;

use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use raft::Index;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use self::duties::Impairment;
use self::staleness::Staleness;
use engine::clock;
use engine::cluster::ReplicaState;
use engine::consensus::Handle;
use engine::error::{Error, Result};

/// Time that a starting node waits for a leader before it serves its local data. An election takes a second.
const LEADER_WAIT_TIMEOUT: Duration = Duration::from_secs(5);
/// Time without progress after which a starting node stops waiting to catch up with the leader. Progress
/// stops if its disk is full or if it cannot reach the leader.
const NO_PROGRESS_TIMEOUT: Duration = Duration::from_secs(15);
/// Time after which a starting node serves its own instance lists although it knows a current peer. Consumers that are
/// still connected then have no other node.
const BETTER_NODE_WAIT: Duration = Duration::from_secs(30);
/// Delay between attempts to catch up. An attempt fails only once it is certain that there is no leader.
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Time for which requests for replicated data wait for this node to catch up. SDKs wait 3 s for a response.
const CATCH_UP_WAIT: Duration = Duration::from_secs(2);

/// How often a long poll on an isolated node checks whether it should fail.
const POLL_CHECK_INTERVAL: Duration = Duration::from_secs(1);

const STAGE_LOADING: u8 = 0;
const STAGE_IMPORTING: u8 = 1;
const STAGE_NAMING_ONLY: u8 = 2;
const STAGE_LEADERLESS: u8 = 3;
const STAGE_UP_TO_DATE: u8 = 4;

/// The state that a node has in its data directory from an earlier run, or as the first node of its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OwnState {
    /// The last entry that the node knows to be committed.
    pub committed: Index,
    /// Whether the authentication switch is on at the end of the log. Only a leader can tell whether the entries after
    /// `committed` are committed.
    pub is_switched_on: bool,
}

/// Tracks whether the state of this node is up to date.
#[derive(Debug, Default)]
pub struct Readiness {
    /// Whether the listed members belong to this cluster.
    pub split: split::SplitCheck,
    /// `None` if the node has started without a state of its own.
    own_state: Option<OwnState>,
    /// Startup stage. It never decreases.
    stage: AtomicU8,
    /// The current [`Staleness`], stored as an integer.
    staleness: AtomicU8,
    /// Wakes long polls when the staleness changes.
    staleness_changed: Notify,
    /// Since when this node has been isolated while a majority may exist without it.
    partitioned_since: Mutex<Option<Instant>>,
    /// Like `partitioned_since`, but voters whose processes have ended do not count toward that majority.
    pub(crate) may_majority_run_elsewhere: AtomicBool,
    /// Wakes waiting requests when the startup stage changes.
    stage_changed: Notify,
    /// Whether this node is behind, and knows a current peer through which it can read.
    pub(crate) has_current_peer: AtomicBool,
    /// Whether this node has not caught up within [`BETTER_NODE_WAIT`].
    is_start_overdue: AtomicBool,
    /// Whether a recent write of the log took seconds.
    pub(crate) has_slow_disk: AtomicBool,
}

impl Readiness {
    /// The readiness of a node that is starting.
    pub fn new(own_state: Option<OwnState>) -> Readiness {
        Readiness {
            own_state,
            ..Readiness::default()
        }
    }

    fn stage(&self) -> u8 {
        self.stage.load(Ordering::Acquire)
    }

    fn advance_stage(&self, stage: u8) {
        self.stage.fetch_max(stage, Ordering::AcqRel);
        self.stage_changed.notify_waiters();
    }

    /// True while clients may not connect yet.
    pub fn is_loading(&self) -> bool {
        self.stage() < STAGE_NAMING_ONLY || self.split.blocks_applications()
    }

    /// Whether the state has the cluster's users and rules. Until then, no request may be decided.
    pub fn has_loaded_state(&self) -> bool {
        self.stage() > STAGE_LOADING
    }

    /// Whether an entry that is not applied yet may have turned the authentication switch on.
    pub(crate) fn may_have_unapplied_switch(&self) -> bool {
        self.own_state.is_some_and(|own| own.is_switched_on) && !self.has_caught_up()
    }

    /// Sets or clears the reason why another cluster keeps this node from becoming ready.
    pub fn set_split_obstacle(&self, obstacle: Option<split::Obstacle>) {
        self.split.set_obstacle(obstacle);
        self.stage_changed.notify_waiters();
    }

    /// Checks that no other cluster keeps this node from serving applications.
    ///
    /// # Errors
    /// Another cluster has precedence, or may have it.
    pub fn check_not_blocked(&self) -> Result<()> {
        if self.split.blocks_applications() {
            return Err(Error::Unavailable(
                "server is STARTING now, its members may belong to another cluster; see `rnacos health`"
                    .to_owned(),
            ));
        }
        Ok(())
    }

    /// Returns the replica state that is reported to operators and peers.
    pub fn state(&self) -> ReplicaState {
        if self.is_lagging() {
            ReplicaState::Lagging
        } else if !self.has_caught_up() || self.split.blocks_applications() {
            ReplicaState::Starting
        } else if self.has_staleness(Staleness::None) {
            ReplicaState::Current
        } else {
            ReplicaState::Isolated
        }
    }

    /// True once this node has applied all writes that were acknowledged before it started.
    pub fn has_caught_up(&self) -> bool {
        self.stage() == STAGE_UP_TO_DATE
    }

    /// True once this node has caught up, and no other cluster among its members takes precedence.
    pub fn has_been_ready(&self) -> bool {
        self.has_caught_up() && self.split.check().is_ok()
    }

    /// Whether this node may return "not found": it has caught up, and knows of no log entry that it is missing.
    pub fn is_up_to_date(&self) -> bool {
        self.has_caught_up()
            && (self.has_staleness(Staleness::None) || self.has_staleness(Staleness::Isolated))
    }

    /// True while this node is behind the cluster, so clients should use another node. A node that does not
    /// serve replicated data yet counts as starting, not as lagging.
    pub fn is_lagging(&self) -> bool {
        self.has_staleness(Staleness::Lagging) && self.stage() >= STAGE_LEADERLESS
    }

    /// Rejects a request if this node is lagging, so that the client tries another node.
    ///
    /// # Errors
    /// This node is lagging.
    pub fn check_not_lagging(&self) -> Result<()> {
        if self.is_lagging() {
            Err(lagging_error())
        } else {
            Ok(())
        }
    }

    /// Why this node gives up its duties, if it does.
    pub fn impairment(&self) -> Option<Impairment> {
        if self.is_lagging() {
            return Some(Impairment::Lagging);
        }
        let is_isolated =
            self.has_staleness(Staleness::Isolated) || self.has_staleness(Staleness::IsolatedBehind);
        is_isolated.then_some(Impairment::Isolated)
    }

    /// The age from which connections are asked to move because this node is isolated; `None` if none is asked.
    pub fn isolation_connection_age(&self) -> Option<Duration> {
        self.possibly_partitioned_for()
            .and_then(move_requests::isolation_connection_age)
    }

    /// For how long this node has been isolated while a majority may exist without it.
    pub fn possibly_partitioned_for(&self) -> Option<Duration> {
        self.partitioned_since.lock().map(|since| clock::now() - since)
    }

    /// Records whether this node is isolated while a majority may exist without it.
    pub(crate) fn set_possibly_partitioned(&self, is_possible: bool) {
        let mut since = self.partitioned_since.lock();
        *since = is_possible.then(|| since.unwrap_or_else(clock::now));
    }

    /// Completes when a long poll that starts now should fail, so that its SDK tries another node.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped.
    pub async fn wait_until_poll_should_move(&self) -> Error {
        let earliest = clock::now() + move_requests::POLL_AGE;
        loop {
            let notified = self.staleness_changed.notified();
            match self.impairment() {
                Some(Impairment::Lagging) => return lagging_error(),
                Some(Impairment::Isolated) => {
                    if clock::now() >= earliest && self.isolation_connection_age().is_some() {
                        return use_another_node_error();
                    }
                    drop(timeout(POLL_CHECK_INTERVAL, notified).await);
                }
                None => notified.await,
            }
        }
    }

    fn has_staleness(&self, staleness: Staleness) -> bool {
        self.staleness.load(Ordering::Acquire) == staleness as u8
    }

    /// Stores the latest result of the staleness detector.
    pub fn set_staleness(&self, staleness: Staleness) {
        if self.staleness.swap(staleness as u8, Ordering::AcqRel) != staleness as u8 {
            self.staleness_changed.notify_waiters();
        }
    }

    /// Checks that replicated data may be served.
    ///
    /// # Errors
    /// This node is still starting.
    pub fn check_state_readable(&self) -> Result<()> {
        if self.stage() >= STAGE_LEADERLESS {
            return self.check_not_blocked();
        }
        Err(starting_error())
    }

    /// True while this node is starting and knows a current peer. Its own state can be arbitrarily old.
    pub fn is_starting_behind_peer(&self) -> bool {
        !self.has_caught_up() && self.has_current_peer.load(Ordering::Relaxed)
    }

    /// Checks that consumers may get instances from the local state, which says who is offline. A starting node serves
    /// an old state only if it knows no better node, or its consumers have had time to move there.
    ///
    /// # Errors
    /// This node is still starting.
    pub fn check_instances_readable(&self) -> Result<()> {
        if self.is_starting_behind_peer() && !self.is_start_overdue.load(Ordering::Relaxed) {
            return Err(starting_error());
        }
        self.check_state_readable()
    }

    /// Waits briefly until replicated data may be served.
    ///
    /// # Errors
    /// Same as [`Readiness::check_state_readable`].
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped.
    pub async fn wait_until_state_readable(&self) -> Result<()> {
        self.wait_for_stage(Readiness::check_state_readable).await
    }

    /// Waits briefly until [`Readiness::has_loaded_state`] is true.
    ///
    /// # Errors
    /// This node is still starting.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped.
    pub async fn wait_until_loaded(&self) -> Result<()> {
        let check = |readiness: &Readiness| {
            readiness
                .has_loaded_state()
                .then_some(())
                .ok_or_else(starting_error)
        };
        self.wait_for_stage(check).await
    }

    /// Completes when [`Readiness::has_been_ready`] is true.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped.
    pub async fn wait_until_ready(&self) {
        let check = |readiness: &Readiness| {
            readiness
                .has_been_ready()
                .then_some(())
                .ok_or_else(starting_error)
        };
        while self.wait_for_stage(check).await.is_err() {}
    }

    async fn wait_for_stage(&self, check: fn(&Readiness) -> Result<()>) -> Result<()> {
        let risen = async {
            loop {
                let mut risen = std::pin::pin!(self.stage_changed.notified());
                // Registers for notifications before the check, so that no change in between is missed.
                risen.as_mut().enable();
                if check(self).is_ok() {
                    return;
                }
                risen.await;
            }
        };
        if check(self).is_err() {
            // Ignore a timeout: readiness is checked again below.
            let _late = timeout(CATCH_UP_WAIT, risen).await;
        }
        check(self)
    }

    /// Marks the state of a new cluster as loaded for its initial import, during which no client may connect.
    pub fn begin_initial_import(&self) {
        self.advance_stage(STAGE_IMPORTING);
    }

    /// Marks this node as up to date.
    pub fn set_up_to_date(&self) {
        self.advance_stage(STAGE_UP_TO_DATE);
    }

    /// Allows clients to connect, while replicated data is not available yet.
    pub fn allow_naming_requests(&self) {
        self.advance_stage(STAGE_NAMING_ONLY);
    }

    /// Catches up with the leader and advances the startup stage; returns when this node is up to date.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped.
    pub async fn run(&self, consensus: &Handle, read_timeout: Duration) {
        let started = clock::now();
        if let Some(OwnState { committed, .. }) = self.own_state {
            // After a crash, the tables are behind the log.
            while consensus
                .wait_applied(committed, clock::now() + read_timeout)
                .await
                .is_err()
            {
                sleep(RETRY_DELAY).await;
            }
            self.allow_naming_requests();
        }
        let mut applied = consensus.applied();
        let mut moved = started;
        loop {
            if consensus.read_index(clock::now() + read_timeout).await.is_ok() {
                if consensus.status().raft.configuration.members.len() != 1 {
                    let ms = started.elapsed().as_millis() as u64;
                    tracing::info!(ms, "caught up with the leader");
                }
                return self.set_up_to_date();
            }
            if consensus.applied() > applied {
                applied = consensus.applied();
                moved = clock::now();
            }
            self.is_start_overdue
                .store(started.elapsed() >= BETTER_NODE_WAIT, Ordering::Relaxed);
            let leader = consensus.status().raft.leader;
            let until = match leader {
                None => started + LEADER_WAIT_TIMEOUT,
                Some(_) => moved + NO_PROGRESS_TIMEOUT,
            };
            if clock::now() >= until && self.stage() == STAGE_NAMING_ONLY {
                let reason = match leader {
                    None => "no leader found",
                    Some(_) => "no updates received from the leader",
                };
                tracing::warn!("{reason}; serving locally committed data, which may be stale");
                self.advance_stage(STAGE_LEADERLESS);
            }
            sleep(RETRY_DELAY).await;
        }
    }
}

fn starting_error() -> Error {
    Error::Unavailable(
        "server is STARTING now, it has not caught up with its leader, please try again later!".to_owned(),
    )
}

fn lagging_error() -> Error {
    Error::Unavailable(
        "this node is lagging behind the cluster and did not process the request; retry on another node"
            .to_owned(),
    )
}

/// The error that makes a client or a proxy try another node.
pub fn use_another_node_error() -> Error {
    Error::Unavailable("this node is redirecting its clients; retry on another node".to_owned())
}
