//! Syncs with a remote registry. There are two use cases:
//!
//! * Live migration: applications move from a running Nacos or r-nacos to this cluster, one by one. Configs, services
//!   and instances are synced in both directions.
//! * Replication from another site: the remote registry is an rnacos cluster, of which this one keeps read-only copies
//!   (`site`).
//!
//! The replicated state contains the sync task and its sync state. `domain::follow` makes all decisions. The leader
//! executes them ([`run`]) in these loops:
//!
//! | loop | purpose |
//! |---|---|
//! | `keeping`, once for `configs` and once for `instances` | reads changes, compares, and copies |
//! | `watch`, for each of these | maintains the connections for notifications |
//! | `alive` | sends heartbeats for the remote copies |
//! | `check` | compares what applications receive on both sides |
//! | `seldom` | syncs gray versions, prompts, skills, and implicit namespaces |
//! | `progress` | stores the report |

mod alive;
mod attributes;
mod base;
mod beginning;
mod check;
mod claim;
mod configs;
mod copying;
mod ending;
mod error;
mod follower;
mod instances;
mod keeping;
mod keys;
mod leader;
mod memory;
mod namespaces;
pub mod notices;
mod plans;
mod pool;
mod preview;
mod progress;
mod relisting;
mod report;
mod resources;
mod seldom;
mod services;
mod site;
mod tallies;
mod theirs;
mod variants;
mod watch;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::Serialize;

pub use self::beginning::Options;
pub use self::follower::FollowerParts;
pub use self::leader::run;
use self::notices::Changes;
pub use self::preview::{PlannedWrite, Preview};
pub use self::report::{Removing, Report};
pub use self::site::Site;
pub(in crate::service) use self::site::is_cluster;
use super::failure_log::FailureLog;
use super::log::ReplicatedLog;
use super::node::ThisNode;
use super::outcome::{unexpected, unreadable};
use super::shared::Shared;
use crate::service::caller::Caller;
use domain::follow::{Edit, FollowRefusal, Followed, Note};
pub use domain::follow::{Phase, Side, Task};
use domain::state::{Command, NAMING_BATCH_MAX, Outcome, Reader};
use engine::clock;
use engine::error::{Error, Result};
use engine::metrics::{Page, names};

/// The sync task and its progress.
#[derive(Debug)]
pub struct Follow {
    log: ReplicatedLog,
    state: Arc<Reader>,
    node: Arc<ThisNode>,
    /// Wakes the sync loops.
    changes: Arc<Changes>,
    /// The latest task and report that this node has read, for metrics.
    seen: Mutex<Option<(Task, Report)>>,
    /// Logs failures to read the task and its sync state.
    task_failures: FailureLog,
    memory_failures: FailureLog,
}

/// Status of the sync task, for operators.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    /// Address of the remote registry.
    pub url: Box<str>,
    /// User name at the remote registry.
    pub user: Box<str>,
    /// `running`, `paused` or `ending`.
    pub phase: &'static str,
    /// The side that wins if both have changed a config: `theirs` or `ours`.
    pub decides: &'static str,
    /// The namespaces to sync; empty for all.
    pub namespaces: Vec<String>,
    /// Whether the remote registry is another site, whose configs and persistent instances are read-only locally.
    pub is_read_only: bool,
    /// Whether configs that the remote registry can decrypt are stored as plain text.
    pub decrypts: bool,
    /// Whether the sync has paused because the cluster ID of the other site has changed, probably after a restore from
    /// a backup.
    pub is_restored: bool,
    /// Time since the last full comparison of both sides, in milliseconds; `None` before the first one.
    pub lag_ms: Option<i64>,
    /// Whether the remote registry has been unresponsive for so long that copies of its instances may be stale.
    pub is_stale: bool,
    /// Progress of the sync.
    #[serde(flatten)]
    pub report: Report,
    /// Config conflicts that were resolved in favour of one side. The overwritten content is in the history.
    pub lost: Vec<LostContent>,
    /// Persistent instances that both sides have changed, each with its service.
    pub instance_conflicts: Vec<String>,
    /// Whether the task began with a sync base. Without one, any difference at the start counts as a conflict.
    pub has_base: bool,
}

/// Content that was overwritten by the other side in a conflict.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LostContent {
    /// Namespace of the config.
    pub namespace_id: String,
    /// Group of the config.
    pub group_name: String,
    /// Data ID of the config.
    pub data_id: String,
    /// MD5 of the content.
    pub md5: String,
}

impl Follow {
    /// Creates the sync service.
    pub fn new(shared: &Shared, changes: Arc<Changes>) -> Follow {
        Follow {
            log: shared.log.clone(),
            state: Arc::clone(&shared.state),
            node: Arc::clone(&shared.node),
            changes,
            seen: Mutex::default(),
            task_failures: FailureLog::new("reading the sync task"),
            memory_failures: FailureLog::new("reading the sync state"),
        }
    }

    /// Pauses, resumes or ends the sync. Resuming accepts a remote site that was restored from a backup.
    ///
    /// # Errors
    /// There is no task; otherwise as for any write.
    pub async fn turn(&self, phase: Phase, caller: &Caller) -> Result<()> {
        let is_restored = |(_, report): (Task, Report)| report.kept.restored.is_some();
        if phase == Phase::Running && self.task()?.is_some_and(is_restored) {
            self.confirm(caller).await?;
        }
        self.edit(Edit::Turn(phase), caller).await
    }

    /// Confirms the removals that are awaiting operator confirmation.
    ///
    /// # Errors
    /// As [`Follow::turn`].
    pub async fn confirm(&self, caller: &Caller) -> Result<()> {
        self.edit(Edit::Confirm, caller).await
    }

    /// Clears the list of overwritten contents. They remain in the history.
    ///
    /// # Errors
    /// As [`Follow::turn`].
    pub async fn dismiss_lost(&self) -> Result<()> {
        let mut notes = Vec::new();
        self.for_each_lost(|about, agreed, _| {
            notes.push((about, Some(Note::followed(agreed, None))));
        })?;
        self.note(notes).await
    }

    /// The task and its progress; `None` if there is no sync task. Reads the tables, so it must be called where
    /// blocking is allowed.
    ///
    /// # Errors
    /// The tables cannot be read.
    pub fn status(&self) -> Result<Option<Status>> {
        let Some((task, mut report)) = self.task()? else {
            return Ok(None);
        };
        let (mut lost, mut instance_conflicts) = (Vec::new(), Vec::new());
        self.for_each_lost(|about, _, md5| match about {
            Followed::Config(key) => lost.push(LostContent {
                namespace_id: key.namespace_id().to_string(),
                group_name: key.group().to_owned(),
                data_id: key.data_id().to_owned(),
                md5: md5.to_string(),
            }),
            Followed::Persistent(service, at) => {
                instance_conflicts.push(format!("{at} of {}", keys::named(&service)))
            }
            Followed::Copy(..) | Followed::Namespace(_) => {}
        })?;
        let now_ms = clock::wall_ms();
        Ok(Some(Status {
            url: task.public_url().into(),
            user: task.user,
            phase: task.phase.as_str(),
            decides: match task.decides {
                Side::Theirs => "theirs",
                Side::Ours => "ours",
            },
            namespaces: task.namespaces.iter().map(ToString::to_string).collect(),
            is_read_only: task.is_read_only,
            decrypts: task.decrypts,
            is_restored: std::mem::take(&mut report.kept).restored.is_some(),
            lag_ms: report.lag_ms(now_ms),
            is_stale: report.stale(task.is_read_only, now_ms) > 0,
            report,
            lost,
            instance_conflicts,
            has_base: !task.bases.is_empty(),
        }))
    }

    fn for_each_lost(
        &self,
        mut found: impl FnMut(Followed, domain::follow::Agreed, domain::model::Md5),
    ) -> Result<()> {
        let read = self.state.for_each_followed(|about, note| {
            if let Note::Agreed {
                agreed,
                lost: Some(md5),
                ..
            } = note
            {
                found(about, agreed, md5);
            }
        });
        read.map_err(unreadable)
    }

    /// The task and the newest report.
    fn task(&self) -> Result<Option<(Task, Report)>> {
        let found = self.state.followed().map_err(unreadable)?;
        let found = found.map(|(task, report)| (task, Report::read(&report)));
        (*self.seen()).clone_from(&found);
        Ok(found)
    }

    async fn edit(&self, edit: Edit, caller: &Caller) -> Result<()> {
        match self.log.propose(caller, Command::Follow(Box::new(edit))).await? {
            Outcome::FollowDone => Ok(()),
            Outcome::FollowRefused(refusal @ FollowRefusal::Nothing) => {
                Err(Error::NotFound(refusal.to_string()))
            }
            Outcome::FollowRefused(refusal) => Err(Error::Invalid(refusal.to_string())),
            other => Err(unexpected(other)),
        }
    }

    /// Stores or deletes any number of sync notes.
    async fn note(&self, notes: Vec<(Followed, Option<Note>)>) -> Result<()> {
        for part in notes.chunks(NAMING_BATCH_MAX) {
            self.edit(Edit::Note(part.to_vec()), &Caller::follower()).await?;
        }
        Ok(())
    }

    fn seen(&self) -> MutexGuard<'_, Option<(Task, Report)>> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn render(&self, page: &mut Page) {
        let seen = self.seen().clone();
        let now_ms = clock::wall_ms();
        // Without a running task there is no value, so that no alert is raised.
        let lag_s = match &seen {
            Some((task, report)) if task.phase == Phase::Running => {
                // Before the first comparison, the lag is the time since the task started.
                let lag_ms = report.lag_ms(now_ms).unwrap_or(now_ms - report.since_ms);
                lag_ms as f64 / 1_000.0
            }
            _ => f64::NAN,
        };
        let is_read_only = seen.as_ref().is_some_and(|(task, _)| task.is_read_only);
        let report = seen.map(|(_, report)| report);
        page.number(&names::FOLLOW_LAG, &[], lag_s);
        let report = report.unwrap_or_default();
        let is_halted = report.kept.restored.is_some() || !report.displaced_by.is_empty();
        let stale = report.stale(is_read_only, now_ms);
        page.count(&names::FOLLOW_COPIES, &[("side", "here")], report.copies_here);
        page.count(&names::FOLLOW_COPIES, &[("side", "there")], report.copies_there);
        page.count(&names::FOLLOW_WAITING, &[], report.removals());
        page.count(&names::FOLLOW_STALE, &[], stale);
        page.count(&names::FOLLOW_DIFFERENCES, &[], report.difference_count);
        page.number(
            &names::FOLLOW_STANDSTILL,
            &[],
            report.standstill_ms as f64 / 1_000.0,
        );
        page.count(&names::FOLLOW_HALTED, &[], u64::from(is_halted));
    }
}
