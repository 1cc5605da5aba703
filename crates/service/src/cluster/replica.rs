//! Updates the [`ReplicaState`] of this node after each round of peer queries, logs each change, and hands over
//! the duties that this node cannot perform.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use raft::{DiskSpaceLevel, Index, NodeId};
use tokio::time::Instant;

use super::Cluster;
use crate::base::failure_log::FailureLog;
use crate::base::readiness::duties::{CurrentPeer, Impairment, LeaderCondition};
use crate::base::readiness::health_checkers::HealthCheckers;
use crate::base::readiness::move_requests::may_have_majority;
use crate::base::readiness::staleness::{PeerObservation, StalenessDetector};
use crate::base::wall_clock::ClockStatus;
use domain::injected_bugs::{self, ServerBug};
use engine::clock;
use engine::cluster::ReplicaState;
use engine::metrics::{MetricsWriter, names};

/// A disk counts as slow for [`SLOW_DISK_MEMORY`] after a log entry was not durable within this time.
const SLOW_WRITE: Duration = Duration::from_secs(2);
const SLOW_DISK_MEMORY: Duration = Duration::from_secs(30);
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(3);

/// What this node has observed about itself in earlier rounds.
#[derive(Debug)]
pub(super) struct ReplicaMonitor {
    detector: StalenessDetector,
    health_checkers: HealthCheckers,
    logged: Option<ReplicaState>,
    /// A log entry that was not durable yet, and when it was first seen.
    write: (Index, Instant),
    slow_write_at: Option<Instant>,
    /// The applied index, and the last time at which it changed or this node was not lagging.
    progress: (Index, Instant),
    right_clock_at: Instant,
    transfer_failures: FailureLog,
}

impl ReplicaMonitor {
    pub(super) fn new(now: Instant) -> ReplicaMonitor {
        ReplicaMonitor {
            detector: StalenessDetector::default(),
            health_checkers: HealthCheckers::default(),
            logged: None,
            write: (Index(0), now),
            slow_write_at: None,
            progress: (Index(0), now),
            right_clock_at: now,
            transfer_failures: FailureLog::new("transferring leadership to a healthy node"),
        }
    }

    fn observe_disk(&mut self, raft: &raft::Status, now: Instant) -> bool {
        if raft.durable >= self.write.0.min(raft.last) {
            self.write = (raft.last, now);
        } else if now - self.write.1 >= SLOW_WRITE {
            self.slow_write_at = Some(now);
        }
        self.slow_write_at.is_some_and(|at| now - at < SLOW_DISK_MEMORY)
    }
}

impl Cluster {
    /// Updates the state and the duties of this node after a round of peer queries. `off_duty` has the impaired peers.
    pub(super) async fn update_duties(
        &self,
        monitor: &mut ReplicaMonitor,
        mut peers: Vec<CurrentPeer>,
        mut off_duty: BTreeSet<u64>,
    ) {
        let best_peer = peers.iter().max_by_key(|peer| peer.applied).copied();
        self.update_replica_state(monitor, best_peer);
        let consensus = self.log.consensus();
        let now = clock::now();
        let is_lagging = self.readiness.is_lagging();
        let status = consensus.status();
        let applied = consensus.applied();
        self.readiness
            .has_slow_disk
            .store(monitor.observe_disk(&status.raft, now), Relaxed);
        off_duty.extend(self.readiness.impairment().map(|_| self.node.id()));
        self.peers.discovery.set_off_duty_members(off_duty);
        self.update_health_checkers(&mut monitor.health_checkers, &peers);
        let is_behind = is_lagging || !self.readiness.has_caught_up();
        let sources = peers.iter().filter(|_| is_behind);
        self.peers
            .relay
            .set_sources(sources.filter_map(|peer| status.raft.configuration.members.get(&peer.id)));
        self.readiness
            .has_current_peer
            .store(self.peers.relay.has_source(), Relaxed);

        if !is_lagging || monitor.progress.0 != applied {
            monitor.progress = (applied, now);
        }
        let clock_status = self.clock().status();
        let mut condition = LeaderCondition {
            stalled_for: is_lagging.then(|| now - monitor.progress.1),
            ..LeaderCondition::default()
        };
        match &clock_status {
            ClockStatus::Wrong(right) => condition.wrong_clock = Some((now - monitor.right_clock_at, right)),
            _ => monitor.right_clock_at = now,
        }
        peers.retain(|peer| {
            let mut followers = status.raft.peers.iter();
            status.raft.configuration.is_voter(peer.id)
                && followers.any(|it| {
                    it.id == peer.id && it.active && !it.suspect && it.space == DiskSpaceLevel::Ample
                })
        });
        if let Some((to, reason)) = condition.successor(&peers).filter(|_| status.leads()) {
            let transferred = consensus.transfer(Some(to), now + TRANSFER_TIMEOUT).await;
            if monitor.transfer_failures.record_result(transferred).is_some() {
                tracing::warn!(to = to.0, "transferred leadership because {reason}");
            }
        }
    }

    fn update_health_checkers(&self, checkers: &mut HealthCheckers, peers: &[CurrentPeer]) {
        let status = self.log.consensus().status();
        let local = status.identity.id;
        let mut current: BTreeSet<NodeId> = peers.iter().map(|peer| peer.id).collect();
        if self.readiness.state() == ReplicaState::Current {
            current.insert(local);
        }
        let members = status.raft.configuration.members.keys().copied();
        let selected = checkers.select(local, members, &current, clock::now());
        self.peers.discovery.set_health_checkers(selected);
    }

    /// True if reads should go through a current peer. A starting node does not wait until its lag is confirmed,
    /// because its state can be arbitrarily old.
    pub fn relays_reads(&self) -> bool {
        self.readiness.is_lagging() || self.readiness.is_starting_behind_peer()
    }

    /// Waits briefly until this node has caught up, unless it can read through a peer. After that, it serves the
    /// configs of any state that it has loaded.
    ///
    /// # Errors
    /// This node has loaded no state, or serves no applications.
    pub async fn wait_until_configs_are_served(&self) -> engine::error::Result<()> {
        if self.relays_reads() && !self.readiness.is_loading() {
            return Ok(());
        }
        match self.readiness.wait_until_state_readable().await {
            Err(starting) if self.readiness.is_loading() => Err(starting),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// Starts or stops the timer after which an isolated node asks its clients to move.
    pub(super) fn update_partition_timer(&self, mut leaderless: BTreeSet<NodeId>) {
        let status = self.log.consensus().status();
        leaderless.insert(status.identity.id);
        self.readiness.set_possibly_partitioned(
            self.readiness.impairment() == Some(Impairment::Isolated)
                && may_have_majority(&status.raft.configuration.voters, &leaderless)
                && !injected_bugs::is_enabled(ServerBug::IsolatedNodeKeepsClients),
        );
    }

    /// Decides whether heartbeats fail. Call this after [`Cluster::update_partition_timer`].
    pub(super) async fn update_heartbeat_redirection(&self, mut excluded: BTreeSet<NodeId>) {
        let mut may_run_elsewhere = self.readiness.possibly_partitioned_for().is_some();
        if may_run_elsewhere {
            excluded.extend(self.peers.ended_members().await.into_iter().map(NodeId));
            let status = self.log.consensus().status();
            excluded.insert(status.identity.id);
            may_run_elsewhere = may_have_majority(&status.raft.configuration.voters, &excluded);
        }
        self.readiness
            .may_majority_run_elsewhere
            .store(may_run_elsewhere, Relaxed);
    }

    fn update_replica_state(&self, monitor: &mut ReplicaMonitor, best_peer: Option<CurrentPeer>) {
        let best_peer = best_peer.map(|peer| (peer.id, peer.applied));
        if injected_bugs::is_enabled(ServerBug::NeverLagging) {
            return;
        }
        let status = self.log.consensus().status();
        let applied = self.log.consensus().applied();
        let has_leader = status.raft.leader.is_some();
        let seen = PeerObservation {
            applied,
            has_leader,
            best_peer,
        };
        self.readiness
            .set_staleness(monitor.detector.observe(clock::now(), seen));
        let state = self.readiness.state();
        let before = monitor.logged.replace(state).unwrap_or(ReplicaState::Starting);
        match state {
            _ if state == before => {}
            ReplicaState::Lagging => tracing::warn!(
                applied = applied.0,
                peer = best_peer.map(|(peer, _)| peer.0),
                peer_applied = best_peer.map(|(_, index)| index.0),
                "this node is lagging: {}. It rejects writes, forwards config reads, and asks gRPC clients to \
                 reconnect to another node",
                self.lag_cause()
            ),
            ReplicaState::Isolated => tracing::warn!(
                applied = applied.0,
                "this node is isolated: it has no leader and knows of no peer that is more up to date. It rejects \
                 writes, and serves data that may be stale. \
                 Start the other nodes, or check the network"
            ),
            // Do not log the transition from `Starting`: `Readiness::run` has already logged it.
            ReplicaState::Current if before != ReplicaState::Starting => {
                tracing::info!(
                    applied = applied.0,
                    "this node has caught up with the leader and is up to date again"
                );
            }
            ReplicaState::Current | ReplicaState::Starting => {}
        }
    }

    /// The most likely reason why this node is not applying entries.
    pub(super) fn lag_cause(&self) -> &'static str {
        let status = self.log.consensus().status();
        let raft = &status.raft;
        if raft.conflict.is_some() {
            "the local Raft log conflicts with the leader's log"
        } else if status.space != DiskSpaceLevel::Ample {
            "the data volume is low on space"
        } else if raft.leader.is_none() {
            "the node cannot reach the leader"
        } else if raft.durable < raft.last || raft.applied < raft.committed {
            "local disk writes are stalled"
        } else {
            "the node receives no log entries from the leader, or is receiving a snapshot"
        }
    }

    pub(crate) fn render_replica_metrics(&self, page: &mut MetricsWriter) {
        page.add_integer(
            &names::CLUSTER_SPLIT,
            &[],
            u64::from(self.readiness.split.is_split()),
        );
        let present = self.readiness.state();
        for state in ReplicaState::ALL {
            page.add_integer(
                &names::REPLICA_STATE,
                &[("state", state.as_str())],
                u64::from(state == present),
            );
        }
        page.add_integer(&names::CLOCK_MISMATCH, &[], self.clock().status().severity());
    }
}
