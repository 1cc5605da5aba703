//! Delivers the messages of one webhook.
//!
//! Each webhook has a task on every node, but only the leader's task sends. A partitioned node may believe
//! for a few seconds that it is still the leader; a change may then be sent twice, which receivers must
//! expect anyway.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::Webhooks;
use super::alerts::{AlertCheckResult, WebhookAlerts};
use super::attempts::DeliveryAttempt;
use super::filter::WebhookFilter;
use super::message::{self, CHANGES_PER_MESSAGE_MAX};
use super::sender::{ReceiverResponse, WebhookSender};
use super::stored_webhook::{DeliveryCursor, Webhook};
use crate::base::blocking::run_blocking;
use crate::base::caller::Caller;
use crate::base::documents;
use crate::base::error_mapping::table_read_error;
use crate::base::failure_log::FailureLog;
use domain::model::ServiceKey;
use domain::state::{AuditRows, ReadError, Reader, Record};
use engine::clock;
use engine::cluster::BoxFuture;
use engine::discovery::Discovery;
use engine::error::{Error, Result};

/// Interval at which new audit log rows are read.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Maximum batching delay. A batch is sent earlier if no change arrives for [`POLL_INTERVAL`].
const BATCH_DELAY_MAX: Duration = Duration::from_secs(30);
/// Backoff delays after failed attempts; the last one is repeated.
const RETRY_DELAYS: [Duration; 3] = [
    Duration::from_secs(5),
    Duration::from_secs(30),
    Duration::from_mins(10),
];
/// Time of continuous delivery failures after which the server stops retrying a webhook, in milliseconds.
const RETRY_DURATION_MAX_MS: i64 = 86_400_000;
/// Minimum interval between writes of the delivery position to the Raft log.
const CURSOR_CHECKPOINT_INTERVAL: Duration = Duration::from_secs(10);
/// Interval at which a webhook's delivery position is stored even if nothing was sent.
const IDLE_CURSOR_CHECKPOINT_INTERVAL: Duration = Duration::from_mins(10);
/// Maximum retry delay that a receiver can request. The minimum is the first of [`RETRY_DELAYS`].
const RETRY_AFTER_MAX: Duration = Duration::from_hours(1);
/// HTTP status with which a webhook receiver asks to stop all deliveries.
const STATUS_GONE: u16 = 410;
/// HTTP status with which a webhook receiver rejects a message as too large.
const STATUS_PAYLOAD_TOO_LARGE: u16 = 413;
/// Number of audit log rows that are read at a time.
const READ_BATCH_SIZE: usize = 2_000;
/// A cluster that was restored from a backup reuses audit log row IDs that webhook receivers may have seen.
/// Its messages therefore offset the IDs by the restore time in milliseconds, multiplied by this factor. No
/// cluster makes this many changes in a millisecond, and the sum stays below 2^53, which any JSON parser can
/// represent.
const RESTORE_ID_OFFSET_PER_MS: u64 = 1_000;

/// Delivers the messages of the webhook with this ID whenever this node is the leader. Runs until its task is
/// cancelled.
pub fn run_delivery_loop(
    webhooks: Arc<Webhooks>,
    registry: Arc<Discovery>,
    number: u32,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut delivery: Option<WebhookDeliveryState> = None;
        let failures =
            FailureLog::new("reading the audit log or storing the delivery position for a webhook");
        loop {
            webhooks.wait_until(|webhooks| webhooks.is_enabled(number)).await;
            sleep(POLL_INTERVAL).await;
            let stepped = async {
                delivery = WebhookDeliveryState::reuse_or_create(&webhooks, number, delivery.take())?;
                match &mut delivery {
                    Some(delivery) => delivery.poll_and_send(&webhooks, &registry).await,
                    None => Ok(()),
                }
            };
            failures.record_result(
                stepped
                    .await
                    .map_err(|error: Error| format!("webhook {number}: {error}")),
            );
        }
    })
}

/// The audit log rows that match a webhook's filter.
fn matching_audit_rows(
    state: &Reader,
    filter: &WebhookFilter,
    rows: Vec<(u64, Record)>,
) -> std::result::Result<Vec<(u64, Record)>, ReadError> {
    // The configs of a proposal that was closed long ago are no longer stored.
    let proposed = |id| {
        Ok(state
            .proposal(id)?
            .map(|proposal| proposal.configs)
            .unwrap_or_default())
    };
    let mut selected = Vec::new();
    for (number, record) in rows {
        selected.extend(
            filter
                .filter_audit_row(record, proposed)?
                .map(|record| (number, record)),
        );
    }
    Ok(selected)
}

struct WebhookDeliveryState {
    number: u32,
    hook: Webhook,
    sender: WebhookSender,
    progress: DeliveryCursor,
    /// The delivery position as last stored in the Raft log.
    stored: DeliveryCursor,
    stored_at: Instant,
    batch: PendingBatch,
    /// ID of the first audit log row that has not been read yet.
    read: u64,
    /// Maximum number of changes, and of alerts, in a message. Halved when the receiver reports that a message is too
    /// large.
    changes_max: usize,
    /// Number of failed attempts since the last message that was accepted.
    attempts: usize,
    /// Earliest time of the next attempt.
    due: Instant,
    /// Time of the last attempt.
    sent_at: Option<Instant>,
}

/// The changes and alerts collected for the next webhook message.
struct PendingBatch {
    /// The audit log rows to deliver, with their IDs.
    changes: Vec<(u64, Record)>,
    /// Offset that is added to audit log row IDs in messages, to keep them unique after a restore.
    offset: u64,
    alerts: WebhookAlerts,
    /// The latest alert check result that has been processed for this webhook.
    last_alert_check: Option<Arc<AlertCheckResult>>,
    /// When the oldest change in this batch was read.
    since: Instant,
}

impl WebhookDeliveryState {
    /// Returns the delivery state to use: `before`, or a new state if the webhook was changed or resumed.
    /// `None` if the webhook is disabled or this node is not the leader.
    fn reuse_or_create(
        webhooks: &Webhooks,
        number: u32,
        before: Option<WebhookDeliveryState>,
    ) -> Result<Option<WebhookDeliveryState>> {
        if !webhooks.log.consensus().status().leads() {
            return Ok(None);
        }
        let Some(hook) = webhooks.find_webhook(number)?.filter(|hook| hook.is_on) else {
            return Ok(None);
        };
        let progress = webhooks.delivery_cursor(number)?;
        let before =
            before.filter(|before| before.hook == hook && before.progress.resumed == progress.resumed);
        Ok(before.or_else(|| Some(WebhookDeliveryState::new(webhooks, number, hook, progress))))
    }

    fn new(
        webhooks: &Webhooks,
        number: u32,
        hook: Webhook,
        progress: DeliveryCursor,
    ) -> WebhookDeliveryState {
        let now = clock::now();
        WebhookDeliveryState {
            number,
            sender: WebhookSender::new(&hook, &webhooks.egress),
            hook,
            read: progress.next,
            stored: progress.clone(),
            stored_at: now,
            batch: PendingBatch {
                changes: Vec::new(),
                offset: 0,
                alerts: WebhookAlerts::new(progress.alerts.clone()),
                last_alert_check: None,
                since: now,
            },
            progress,
            changes_max: CHANGES_PER_MESSAGE_MAX,
            attempts: 0,
            due: now,
            sent_at: None,
        }
    }

    async fn poll_and_send(&mut self, webhooks: &Webhooks, registry: &Discovery) -> Result<()> {
        if self.progress.is_stopped {
            return self.checkpoint_cursor_if_due(webhooks).await;
        }
        self.queue_alerts(webhooks, registry);
        let now = clock::now();
        if now < self.due {
            return self.checkpoint_cursor_if_due(webhooks).await;
        }
        let is_quiet = self.read_changes(webhooks).await?;
        let is_late =
            now >= self.batch.since + BATCH_DELAY_MAX || self.batch.changes.len() >= CHANGES_PER_MESSAGE_MAX;
        let has_alerts = !self.batch.alerts.waiting.is_empty();
        if self.batch.changes.is_empty() && self.progress.missed == 0 && !has_alerts {
            self.progress.next = self.read;
            // A new filter or a new leader can drop the message that failed.
            self.progress.failing_since_ms = None;
            self.progress.error.clear();
            self.attempts = 0;
        } else if (is_quiet || is_late || has_alerts) && webhooks.rate_limiter.try_acquire(&self.hook, now) {
            self.send(webhooks).await;
            if self.update_stored_alerts() || self.progress.is_stopped {
                // Store the delivery position immediately, so that a new leader rarely repeats a message.
                return self.checkpoint_cursor(webhooks).await;
            }
        }
        self.checkpoint_cursor_if_due(webhooks).await
    }

    /// Queues the alerts that were raised or resolved since the leader's last check.
    fn queue_alerts(&mut self, webhooks: &Webhooks, registry: &Discovery) {
        let PendingBatch {
            alerts,
            last_alert_check,
            ..
        } = &mut self.batch;
        let is_new = |found: &Arc<AlertCheckResult>| {
            last_alert_check
                .as_ref()
                .is_none_or(|last_alert_check| !Arc::ptr_eq(last_alert_check, found))
        };
        let Some(found) = webhooks.alerts.load_full().filter(is_new) else {
            return;
        };
        let has_instances =
            |service: &ServiceKey| registry.with_registry(|registry, _| registry.has_instances(service));
        self.progress.missed += alerts.update(&self.hook.filter, &found, has_instances);
        *last_alert_check = Some(found);
        self.update_stored_alerts();
    }

    /// Records the alerts that the receiver has accepted in the delivery position. Returns true if they
    /// changed.
    fn update_stored_alerts(&mut self) -> bool {
        let known = self.batch.alerts.alerts_to_persist();
        let Some(known) = known.filter(|known| *known != self.progress.alerts) else {
            return false;
        };
        self.progress.alerts = known;
        true
    }

    /// Reads the next audit log rows into the pending batch. Returns true if none of them matches the webhook's filter.
    async fn read_changes(&mut self, webhooks: &Webhooks) -> Result<bool> {
        let before = self.batch.changes.len();
        while self.batch.changes.len() < CHANGES_PER_MESSAGE_MAX {
            let state = Arc::clone(&webhooks.state);
            let from = self.read;
            let filter = self.hook.filter.clone();
            let read = move || -> std::result::Result<(AuditRows, u64, u64), ReadError> {
                let mut rows = state.audit_rows_from_id(from, READ_BATCH_SIZE)?;
                let count = rows.rows.len() as u64;
                rows.rows = matching_audit_rows(&state, &filter, rows.rows)?;
                Ok((rows, count, state.restore_time_ms()?))
            };
            let rows = run_blocking(read).await?;
            let (rows, count, restored_ms) = rows.map_err(table_read_error)?;
            self.batch.offset = restored_ms * RESTORE_ID_OFFSET_PER_MS;
            // These audit log rows were removed by retention before they were read.
            self.progress.missed += rows.oldest.saturating_sub(self.read);
            self.read = self.read.max(rows.oldest);
            if count == 0 {
                break;
            }
            if self.batch.changes.is_empty() {
                self.batch.since = clock::now();
            }
            self.read += count;
            self.batch.changes.extend(rows.rows);
        }
        Ok(self.batch.changes.len() == before)
    }

    async fn send(&mut self, webhooks: &Webhooks) {
        let now_ms = clock::wall_ms();
        let count = self.batch.changes.len().min(self.changes_max);
        let notices = self.batch.alerts.waiting.len().min(self.changes_max);
        let message = message::changes_message(
            &webhooks.node,
            &self.batch.changes[..count],
            self.batch.offset,
            &self.batch.alerts.waiting[..notices],
            self.progress.missed,
            now_ms,
        );
        let answered = self.sender.send(&message).await;
        self.sent_at = Some(clock::now());
        let attempt = DeliveryAttempt {
            at_ms: now_ms,
            took_ms: clock::wall_ms() - now_ms,
            changes: count,
            alerts: notices,
            is_accepted: answered.is_accepted,
            status: answered.status,
            error: answered.error.clone(),
        };
        webhooks.attempts.record(self.number, &self.hook.id, attempt);
        if answered.is_accepted {
            self.batch.changes.drain(..count);
            self.progress = DeliveryCursor {
                next: self
                    .batch
                    .changes
                    .first()
                    .map_or(self.read, |(number, _)| *number),
                resumed: self.progress.resumed,
                alerts: std::mem::take(&mut self.progress.alerts),
                ..DeliveryCursor::default()
            };
            self.batch.alerts.waiting.drain(..notices);
            self.attempts = 0;
            return;
        }
        if answered.status == Some(STATUS_PAYLOAD_TOO_LARGE) && count.max(notices) > 1 {
            self.changes_max = count.max(notices) / 2;
            return;
        }
        self.record_failure(webhooks, answered, now_ms);
    }

    /// Records a failed delivery, and decides whether and when to retry.
    fn record_failure(&mut self, webhooks: &Webhooks, answered: ReceiverResponse, now_ms: i64) {
        let now = clock::now();
        if let Some(asked) = answered.retry_after {
            let pause = asked.clamp(RETRY_DELAYS[0], RETRY_AFTER_MAX);
            webhooks.rate_limiter.pause(&self.hook, now, pause);
            self.due = now + pause;
        } else {
            let pause = RETRY_DELAYS.get(self.attempts).or(RETRY_DELAYS.last());
            self.due = now + pause.copied().unwrap_or_default();
            self.attempts += 1;
        }
        let since_ms = *self.progress.failing_since_ms.get_or_insert(now_ms);
        self.progress.is_stopped =
            answered.status == Some(STATUS_GONE) || now_ms - since_ms >= RETRY_DURATION_MAX_MS;
        let webhook = self.number;
        let host = self.hook.host();
        tracing::warn!(webhook, host, error = answered.error, "webhook delivery failed");
        self.progress.error = answered.error;
    }

    /// Writes the webhook's delivery position to the Raft log if a checkpoint is due.
    async fn checkpoint_cursor_if_due(&mut self, webhooks: &Webhooks) -> Result<()> {
        let now = clock::now();
        if self.progress == self.stored || now < self.stored_at + CURSOR_CHECKPOINT_INTERVAL {
            return Ok(());
        }
        let is_idle = DeliveryCursor {
            next: self.stored.next,
            ..self.progress.clone()
        } == self.stored;
        let has_sent = self.sent_at.is_some_and(|sent| sent >= self.stored_at);
        if is_idle && !has_sent && now < self.stored_at + IDLE_CURSOR_CHECKPOINT_INTERVAL {
            return Ok(());
        }
        self.checkpoint_cursor(webhooks).await
    }

    /// Writes the delivery position to the Raft log. Writes nothing if the webhook was resumed in the
    /// meantime; the next delivery starts from the resumed position.
    async fn checkpoint_cursor(&mut self, webhooks: &Webhooks) -> Result<()> {
        self.stored_at = clock::now();
        let seen = webhooks.documents.current::<DeliveryCursor>(&self.number);
        let resumed = documents::parse_document::<DeliveryCursor>(&seen)?
            .unwrap_or_default()
            .resumed;
        if resumed == self.progress.resumed
            && webhooks
                .documents
                .replace(&Caller::default(), &seen, Some(&self.progress))
                .await?
        {
            self.stored = self.progress.clone();
        }
        Ok(())
    }
}
