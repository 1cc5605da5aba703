//! When this node follows, and when it stops.
//!
//! Only the leader follows. A node that is cut off may believe for some time that it leads. So it stops when it has not
//! heard a majority for [`HANDOVER_WAIT`], and its successor waits as long after its election. At no time do two nodes follow.

use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

use super::memory::Memory;
use super::{Edit, Follow, Phase, Report, Task, site, source};
use crate::service::ai::resources::Resources;
use crate::service::caller::Caller;
use crate::service::config::Configs;
use crate::service::failure_log::FailureLog;
use crate::service::namespace::Namespaces;
use crate::service::naming::ServiceRegistry;
use client::Client;
use engine::clock;

/// Time after which a node without a majority stops following, and for which a new leader waits before it begins.
const HANDOVER_WAIT: Duration = Duration::from_secs(5);
/// Interval of the checks whether this node leads, and whether the task has changed.
const CHECK_EVERY: Duration = Duration::from_millis(250);
/// Interval in which other nodes read the task for their metrics.
const READ_EVERY: Duration = Duration::from_secs(5);
/// Interval of the reports.
const REPORT_EVERY: Duration = Duration::from_secs(10);
/// The same until both sides were compared for the first time: somebody waits for it.
const REPORT_FIRST_EVERY: Duration = Duration::from_secs(1);
/// Pause after a failure.
pub(super) const AGAIN_AFTER: Duration = Duration::from_secs(2);

/// The parts that the follower reads and writes.
#[derive(Debug)]
pub struct FollowerParts {
    /// The task, and what is remembered of it.
    pub follow: Arc<Follow>,
    /// Configs of this cluster.
    pub configs: Arc<Configs>,
    /// Namespaces of this cluster.
    pub namespaces: Namespaces,
    /// Services and instances of this cluster.
    pub registry: Arc<ServiceRegistry>,
    /// Prompts and skills of this cluster.
    pub resources: Arc<Resources>,
}

/// The leader's work.
pub(super) struct Follower {
    pub(super) parts: Arc<FollowerParts>,
    pub(super) task: Task,
    /// The removals that an operator has just confirmed.
    pub(super) confirmed: Confirmed,
    memory: Mutex<Memory>,
    report: Mutex<Report>,
    report_failures: FailureLog,
}

/// Largest numbers of removals that an operator has confirmed: those that the status showed.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Confirmed {
    pub(super) configs: u64,
    pub(super) instances: u64,
}

/// Follows whenever this node leads and there is a task. Ends with its own task.
pub async fn run(parts: Arc<FollowerParts>) {
    let mut leads_since: Option<Instant> = None;
    let mut confirmed = None;
    let mut read = clock::now();
    loop {
        sleep(CHECK_EVERY).await;
        let now = clock::now();
        if !leads(&parts) {
            leads_since = None;
            if now >= read + READ_EVERY {
                read = now;
                drop(task(&parts).await);
            }
            continue;
        }
        let since = *leads_since.get_or_insert(now);
        if now < since + HANDOVER_WAIT {
            continue;
        }
        let Some(task) = task(&parts).await else {
            confirmed = None;
            sleep(AGAIN_AFTER).await;
            continue;
        };
        let is_confirmed = *confirmed.get_or_insert(task.confirmed) != task.confirmed;
        let Some(follower) = Follower::open(&parts, task, is_confirmed).await else {
            continue;
        };
        // `resume --remove` confirms first. A pause must not use that up.
        if follower.task.phase == Phase::Running {
            confirmed = Some(follower.task.confirmed);
        }
        tracing::info!(url = %follower.task.public_url(), phase = follower.task.phase.as_str(), "following another registry");
        // Boxed, because the compiler cannot tell for so large a future that it can move between threads.
        let work: Pin<Box<dyn Future<Output = ()> + Send>> = Box::pin(Arc::clone(&follower).work());
        tokio::select! {
            () = loses_majority(&parts) => {
                tracing::warn!("no longer following another registry: another node of the cluster goes on");
                leads_since = None;
            }
            () = follower.is_outdated() => {}
            () = work => {}
        }
    }
}

fn leads(parts: &FollowerParts) -> bool {
    parts.follow.log.consensus().status().leads()
}

/// The task; `None` if there is none or it cannot be read at the moment.
async fn task(parts: &Arc<FollowerParts>) -> Option<Task> {
    let follow = Arc::clone(&parts.follow);
    let read = parts.follow.task_failures.check_blocking(move || follow.task());
    read.await.flatten().map(|(task, _)| task)
}

/// Ends when this node no longer leads, or has not heard a majority for [`HANDOVER_WAIT`].
async fn loses_majority(parts: &FollowerParts) {
    let mut heard = clock::now();
    while leads(parts) {
        let asked = clock::now();
        match timeout_at(heard + HANDOVER_WAIT, parts.follow.log.catch_up()).await {
            Ok(Ok(())) => heard = asked,
            Ok(Err(_)) if clock::now() < heard + HANDOVER_WAIT => {}
            _ => return,
        }
        sleep(CHECK_EVERY).await;
    }
}

impl Follower {
    /// Reads what is remembered of the task. `None` if it cannot be read at the moment.
    async fn open(parts: &Arc<FollowerParts>, task: Task, is_confirmed: bool) -> Option<Arc<Follower>> {
        let state = Arc::clone(&parts.follow.state);
        let memory = parts.follow.memory_failures.check_blocking(move || {
            let mut memory = Memory::default();
            let read = state.for_each_followed(|about, note| memory.restore(about, note));
            read.map(|()| memory)
        });
        let memory = memory.await?;
        let before = parts.follow.seen().clone().map(|(_, report)| report);
        let confirmed = match &before {
            Some(report) if is_confirmed => Confirmed {
                configs: report.config_removals.unconfirmed,
                instances: report.instance_removals.unconfirmed,
            },
            _ => Confirmed::default(),
        };
        let mut report = Report {
            node: parts.follow.node.id(),
            since_ms: clock::wall_ms(),
            error: String::new(),
            ..before.unwrap_or_default()
        };
        if task.phase == Phase::Running {
            report.displaced_by.clear();
        }
        Some(Arc::new(Follower {
            parts: Arc::clone(parts),
            task,
            confirmed,
            memory: Mutex::new(memory),
            report: Mutex::new(report),
            report_failures: FailureLog::new("storing how far the follower is"),
        }))
    }

    /// Ends when the task has changed.
    async fn is_outdated(&self) {
        while task(&self.parts).await.is_none_or(|task| task == self.task) {
            sleep(CHECK_EVERY).await;
        }
    }

    async fn work(self: Arc<Self>) {
        match self.task.phase {
            Phase::Running => {
                let _recording = self.parts.follow.changes.record();
                // Copies there may be about to expire.
                self.beat_all().await;
                // A task of its own: comparing long lists takes the processor for a while. It ends with this one.
                let mut alive = JoinSet::new();
                let follower = Arc::clone(&self);
                alive.spawn(async move { follower.keep_alive().await });
                tokio::join!(
                    self.follow_configs(),
                    self.follow_instances(),
                    Box::pin(self.follow_resources()),
                    self.keep_reporting()
                );
            }
            Phase::Paused => {
                self.beat_all().await;
                tokio::join!(self.keep_alive(), self.keep_reporting());
            }
            Phase::Ending | Phase::Dropping => {
                tokio::select! {
                    () = self.end() => {}
                    () = self.keep_reporting() => {}
                }
            }
        }
    }

    /// Reports to all nodes how far this one is, again and again.
    async fn keep_reporting(&self) {
        loop {
            let is_first = self.report().lag_ms(0).is_none();
            self.write_report().await;
            sleep(if is_first {
                REPORT_FIRST_EVERY
            } else {
                REPORT_EVERY
            })
            .await;
        }
    }

    pub(super) async fn write_report(&self) {
        let report = {
            let memory = self.memory();
            let mut report = self.report();
            report.copies_there = memory.made_count();
            report.failures = memory.failures(super::report::NAMES_MAX);
            report.clone()
        };
        let text = serde_json::to_string(&report).unwrap_or_default();
        let stored = self
            .parts
            .follow
            .edit(Edit::Report(text.into()), &Caller::follower())
            .await;
        self.report_failures.check(stored);
    }

    /// A poisoned lock is ignored: no code can panic while it is held.
    pub(super) fn memory(&self) -> MutexGuard<'_, Memory> {
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn report(&self) -> MutexGuard<'_, Report> {
        self.report.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes sure that no other cluster follows the registry, or that another site still owns what is copied from it.
    ///
    /// # Errors
    /// One has taken over, and this one pauses; or the registry or this cluster does not answer.
    pub(super) async fn keep_claim(&self, client: &mut Client) -> Result<(), String> {
        if self.task.is_read_only {
            return site::check(client, &self.task, self.cluster()).await;
        }
        let found = source::follower(client).await;
        let other = match found.map_err(|error| error.to_string())? {
            Some(id) if id == self.cluster() => return Ok(()),
            Some(other) => other,
            None => {
                // Somebody may have deleted the marker.
                let claimed = source::claim(client, self.cluster(), false).await;
                return claimed.map_err(|error| error.to_string());
            }
        };
        let why = format!("the cluster {other} follows it now, so this one pauses");
        self.report().displaced_by = other;
        self.write_report().await;
        let paused = self.parts.follow.turn(Phase::Paused, &Caller::follower()).await;
        paused.map_err(|error| error.to_string())?;
        Err(why)
    }

    /// Records that the other registry has answered.
    pub(super) fn heard(&self) {
        let mut report = self.report();
        report.heard_ms = clock::wall_ms();
        report.error.clear();
    }

    /// Records why the other registry cannot be followed at the moment.
    pub(super) fn failed(&self, why: String) {
        let mut report = self.report();
        if report.error != why {
            tracing::warn!(url = %self.task.public_url(), "the other registry cannot be followed: {why}");
            report.error = why;
        }
    }

    /// Id of this cluster, by which its copies are marked.
    pub(super) fn cluster(&self) -> &str {
        self.parts.follow.node.cluster_id()
    }
}
