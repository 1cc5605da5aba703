//! Delivers the messages of one hook.
//!
//! Each hook has a task on every node, and that of the leader works. A node that is cut off may believe for some seconds that
//! it leads; a change may then be sent twice, which receivers must expect anyway.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::Webhooks;
use super::hook::{Filter, Hook, Progress};
use super::message::{self, CHANGES_MAX};
use super::sender::Sender;
use super::troubles::{self, TroubleNotice};
use crate::service::failure_log::FailureLog;
use crate::service::node::ThisNode;
use crate::service::outcome::unreadable;
use domain::model::ServiceKey;
use domain::state::{AuditRows, ReadError, Reader, Record};
use engine::clock;
use engine::discovery::Discovery;
use engine::error::{Error, Result};

/// Interval in which new rows are read.
const CHECK_EVERY: Duration = Duration::from_millis(500);
/// Changes are gathered until there was none for [`CHECK_EVERY`], but no longer than this.
const GATHER_MAX: Duration = Duration::from_secs(30);
/// Pauses after failed attempts; the last one is repeated.
const AGAIN_AFTER: [Duration; 3] = [
    Duration::from_secs(5),
    Duration::from_secs(30),
    Duration::from_mins(10),
];
/// The server gives up after failing for this time.
const GIVE_UP_AFTER_MS: i64 = 86_400_000;
/// The position is written to the log at most this often.
const STORE_EVERY: Duration = Duration::from_secs(10);
/// Interval in which the position is written although nothing was sent.
const STORE_IDLE_EVERY: Duration = Duration::from_mins(10);
/// Time in which the number of messages is limited.
const RATE_WITHIN: Duration = Duration::from_mins(1);
/// Status for a message that is larger than the receiver allows.
const TOO_LARGE: u16 = 413;
/// Number of rows that are read at a time.
const ROWS_MAX: usize = 2_000;

/// Delivers the messages of the hook with this number whenever this node leads. Ends with its own task.
pub async fn deliver(webhooks: Arc<Webhooks>, registry: Arc<Discovery>, number: u32) {
    let mut delivery: Option<Delivery> = None;
    let failures = FailureLog::new("reading or storing the changes for a webhook");
    loop {
        webhooks.until(|webhooks| webhooks.is_on(number)).await;
        sleep(CHECK_EVERY).await;
        let hook = webhooks.hook(number).filter(|hook| hook.is_on);
        let leads = webhooks.log.consensus().status().leads();
        let Some(hook) = hook.filter(|_| leads) else {
            delivery = None;
            continue;
        };
        let resumed = webhooks.progress(number).resumed;
        let is_same = |delivery: &Delivery| delivery.hook == hook && delivery.progress.resumed == resumed;
        let mut present = match delivery.take().filter(is_same) {
            Some(present) => present,
            None => Delivery::new(&webhooks, number, hook),
        };
        let stepped = present.step(&webhooks, &registry).await;
        failures.check(stepped.map_err(|error| format!("webhook {number}: {error}")));
        delivery = Some(present);
    }
}

/// The rows that a filter wants.
fn wanted_rows(
    state: &Reader,
    filter: &Filter,
    rows: Vec<(u64, Record)>,
) -> std::result::Result<Vec<(u64, Record)>, ReadError> {
    let mut failure = None;
    let mut wanted = rows;
    wanted.retain(|(_, record)| {
        filter.wants(record, |id| {
            let known = state.proposal(id).unwrap_or_else(|error| {
                failure = Some(error);
                None
            });
            // A proposal that has ended long ago has no configs.
            known.map(|proposal| proposal.configs).unwrap_or_default()
        })
    });
    failure.map_or(Ok(wanted), Err)
}

struct Delivery {
    number: u32,
    hook: Hook,
    sender: Sender,
    progress: Progress,
    /// What the log has.
    stored: Progress,
    stored_at: Instant,
    gathered: Gathered,
    /// Number of the first row that was not read.
    read: u64,
    /// Maximum number of changes in a message. Halved when the receiver says that a message is too large.
    changes_max: usize,
    /// Number of failed attempts since the last message that was accepted.
    attempts: usize,
    /// No attempt is made before.
    due: Instant,
    /// Times of the messages within [`RATE_WITHIN`].
    sent: VecDeque<Instant>,
}

/// What waits for the next message.
struct Gathered {
    /// Rows of the audit log with their numbers.
    changes: Vec<(u64, Record)>,
    troubles: Vec<TroubleNotice>,
    /// When the first of the changes was read.
    since: Instant,
}

impl Delivery {
    fn new(webhooks: &Webhooks, number: u32, hook: Hook) -> Delivery {
        let (now, progress) = (clock::now(), webhooks.progress(number));
        Delivery {
            number,
            sender: Sender::new(&hook, &webhooks.egress),
            hook,
            read: progress.next,
            stored: progress.clone(),
            stored_at: now,
            progress,
            gathered: Gathered {
                changes: Vec::new(),
                troubles: Vec::new(),
                since: now,
            },
            changes_max: CHANGES_MAX,
            attempts: 0,
            due: now,
            sent: VecDeque::new(),
        }
    }

    async fn step(&mut self, webhooks: &Webhooks, registry: &Discovery) -> Result<()> {
        let now = clock::now();
        if self.progress.is_stopped || now < self.due {
            return self.store(webhooks).await;
        }
        let is_quiet = self.gather(webhooks).await?;
        let is_late = now >= self.gathered.since + GATHER_MAX || self.gathered.changes.len() >= CHANGES_MAX;
        self.note_troubles(webhooks, registry).await?;
        let has_news = !self.gathered.changes.is_empty()
            || self.progress.missed > 0
            || !self.gathered.troubles.is_empty();
        if !has_news {
            self.progress.next = self.read;
        } else if (is_quiet || is_late) && self.may_send(now) {
            self.send(&webhooks.node).await;
        }
        self.store(webhooks).await
    }

    /// Notes what is wrong since the last look, or not any more. It is stored at once: a new leader repeats nothing.
    async fn note_troubles(&mut self, webhooks: &Webhooks, registry: &Discovery) -> Result<()> {
        let Some(present) = webhooks.troubles.load_full() else {
            return Ok(());
        };
        let has_instances =
            |service: &ServiceKey| registry.with_registry(|registry, _| registry.has_instances(service));
        let reported = &self.progress.troubles;
        let (news, after) = troubles::news(&self.hook.filter, reported, &present, has_instances);
        if after == *reported {
            return Ok(());
        }
        self.progress.troubles = after;
        self.gathered.troubles.extend(news);
        self.store_now(webhooks).await
    }

    /// Reads the next rows. True if none of them is for this hook.
    async fn gather(&mut self, webhooks: &Webhooks) -> Result<bool> {
        let before = self.gathered.changes.len();
        while self.gathered.changes.len() < CHANGES_MAX {
            let (state, from, filter) = (Arc::clone(&webhooks.state), self.read, self.hook.filter.clone());
            let read = move || -> std::result::Result<(AuditRows, u64), ReadError> {
                let mut rows = state.audit_since(from, ROWS_MAX)?;
                let count = rows.rows.len() as u64;
                rows.rows = wanted_rows(&state, &filter, rows.rows)?;
                Ok((rows, count))
            };
            let rows = tokio::task::spawn_blocking(read).await;
            let rows = rows.map_err(|error| Error::Internal(error.to_string()))?;
            let (rows, count) = rows.map_err(unreadable)?;
            // Trimmed before they were read.
            self.progress.missed += rows.oldest.saturating_sub(self.read);
            self.read = self.read.max(rows.oldest);
            if count == 0 {
                break;
            }
            if self.gathered.changes.is_empty() {
                self.gathered.since = clock::now();
            }
            self.read += count;
            self.gathered.changes.extend(rows.rows);
        }
        Ok(self.gathered.changes.len() == before)
    }

    fn may_send(&mut self, now: Instant) -> bool {
        while self.sent.front().is_some_and(|sent| *sent + RATE_WITHIN <= now) {
            self.sent.pop_front();
        }
        self.sent.len() < self.hook.form.per_minute()
    }

    async fn send(&mut self, node: &ThisNode) {
        let now_ms = clock::wall_ms();
        let count = self.gathered.changes.len().min(self.changes_max);
        let message = message::changes(
            node,
            &self.gathered.changes[..count],
            &self.gathered.troubles,
            self.progress.missed,
            now_ms,
        );
        let answered = self.sender.send(&message).await;
        let now = clock::now();
        self.sent.push_back(now);
        if answered.is_accepted {
            self.gathered.changes.drain(..count);
            self.progress = Progress {
                next: self
                    .gathered
                    .changes
                    .first()
                    .map_or(self.read, |(number, _)| *number),
                resumed: self.progress.resumed,
                troubles: std::mem::take(&mut self.progress.troubles),
                ..Progress::default()
            };
            self.gathered.troubles.clear();
            self.attempts = 0;
            return;
        }
        if answered.status == Some(TOO_LARGE) && count > 1 {
            self.changes_max = count / 2;
            return;
        }
        let pause = AGAIN_AFTER.get(self.attempts).or(AGAIN_AFTER.last());
        self.due = now + pause.copied().unwrap_or_default();
        self.attempts += 1;
        let since_ms = *self.progress.failing_since_ms.get_or_insert(now_ms);
        self.progress.is_stopped = now_ms - since_ms >= GIVE_UP_AFTER_MS;
        let (webhook, host) = (self.number, self.hook.host());
        tracing::warn!(
            webhook,
            host,
            error = answered.error,
            "a webhook was not accepted"
        );
        self.progress.error = answered.error;
    }

    /// Writes the position to the log if it is time.
    async fn store(&mut self, webhooks: &Webhooks) -> Result<()> {
        let now = clock::now();
        if self.progress == self.stored || now < self.stored_at + STORE_EVERY {
            return Ok(());
        }
        let is_idle = Progress {
            next: self.stored.next,
            ..self.progress.clone()
        } == self.stored;
        let has_sent = self.sent.back().is_some_and(|sent| *sent >= self.stored_at);
        if is_idle && !has_sent && now < self.stored_at + STORE_IDLE_EVERY {
            return Ok(());
        }
        self.store_now(webhooks).await
    }

    async fn store_now(&mut self, webhooks: &Webhooks) -> Result<()> {
        self.stored_at = clock::now();
        webhooks.store_progress(self.number, &self.progress).await?;
        self.stored = self.progress.clone();
        Ok(())
    }
}
