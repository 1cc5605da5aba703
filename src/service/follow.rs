//! Follows another registry. There are two uses:
//!
//! * Applications move here from a running Nacos or r-nacos, one by one. Configs, services and instances of both sides are
//!   kept equal.
//! * The other registry is another site: a cluster of ours, of which this one has read-only copies (`site`).
//!
//! The replicated state holds the task and what is remembered. `domain::follow` makes all decisions. The leader carries them
//! out ([`run`]), in these loops:
//!
//! | loop | does |
//! |---|---|
//! | `keeping`, once for `configs` and once for `instances` | reads what has changed, compares, and copies |
//! | `watch`, for each of these | keeps the connections for notifications |
//! | `alive` | sends beats for the copies there |
//! | `check` | compares what applications get on both sides |
//! | `seldom` | looks at variants, prompts, skills, and namespaces that nobody has created |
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

/// The task, and how far it is.
#[derive(Debug)]
pub struct Follow {
    log: ReplicatedLog,
    state: Arc<Reader>,
    node: Arc<ThisNode>,
    /// Wakes the follower.
    changes: Arc<Changes>,
    /// The newest task and report that this node has read, for metrics.
    seen: Mutex<Option<(Task, Report)>>,
    /// Errors of the follower when it reads the task, and what it remembers.
    task_failures: FailureLog,
    memory_failures: FailureLog,
}

/// The task as operators see it.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    /// Address of the other registry.
    pub url: Box<str>,
    /// User there.
    pub user: Box<str>,
    /// `running`, `paused` or `ending`.
    pub phase: &'static str,
    /// The side that wins if both have changed a config: `theirs` or `ours`.
    pub decides: &'static str,
    /// Only these namespaces; empty: all.
    pub namespaces: Vec<String>,
    /// Whether the other registry is another site, whose configs and persistent instances cannot be changed here.
    pub is_read_only: bool,
    /// Whether configs that the other registry can decrypt are stored as plain text.
    pub decrypts: bool,
    /// Whether it has paused because the other site is another cluster now, probably one from a backup.
    pub is_restored: bool,
    /// Time since both sides were compared completely, ms; `None`: not yet.
    pub lag_ms: Option<i64>,
    /// Whether the other registry has not answered for so long that copies of its instances may be outdated.
    pub is_stale: bool,
    /// How far the follower is.
    #[serde(flatten)]
    pub report: Report,
    /// Configs for which one side has won. The content of the other one is in the history.
    pub lost: Vec<LostContent>,
    /// Persistent instances that both sides have changed, each with its service.
    pub instance_conflicts: Vec<String>,
    /// Whether the task began with a sync base. Without one, any difference at the start counts as a conflict.
    pub has_base: bool,
}

/// A content that has lost against that of the other side.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LostContent {
    /// Namespace of the config.
    pub namespace_id: String,
    /// Group of the config.
    pub group_name: String,
    /// Data id of the config.
    pub data_id: String,
    /// MD5 of the content.
    pub md5: String,
}

impl Follow {
    /// Creates this part of the services.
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

    /// Pauses or resumes the follower, or lets it end. Whoever resumes it accepts another site that was restored.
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

    /// Confirms the removals that wait for an operator.
    ///
    /// # Errors
    /// As [`Follow::turn`].
    pub async fn confirm(&self, caller: &Caller) -> Result<()> {
        self.edit(Edit::Confirm, caller).await
    }

    /// Takes the contents that have lost off the list. They stay in the history.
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

    /// The task and how far it is; `None` if nothing is followed. Reads the tables, so it must be called where blocking is
    /// allowed.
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

    /// Remembers or forgets any number of things.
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
                // Until the first comparison it is the time since the beginning.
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
