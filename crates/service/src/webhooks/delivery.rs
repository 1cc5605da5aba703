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
use super::format::Format;
use super::message::{self, CHANGES_PER_MESSAGE_MAX, TextDetail};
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
/// Minimum interval between writes of the delivery position to the Raft log, unless a message was sent.
const CURSOR_CHECKPOINT_INTERVAL: Duration = Duration::from_secs(10);
/// Interval at which a webhook's delivery position is stored even if nothing was sent.
const IDLE_CURSOR_CHECKPOINT_INTERVAL: Duration = Duration::from_mins(10);
/// Maximum retry delay that a receiver can request. The minimum is the first of [`RETRY_DELAYS`].
const RETRY_AFTER_MAX: Duration = Duration::from_hours(1);
/// HTTP status with which a webhook receiver asks to stop all deliveries.
const STATUS_GONE: u16 = 410;
/// HTTP status with which a webhook receiver rejects a message as too large.
const STATUS_PAYLOAD_TOO_LARGE: u16 = 413;
/// HTTP status with which Slack and some proxies reject the text of a message.
const STATUS_BAD_REQUEST: u16 = 400;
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
    /// The size of the message whose last attempt failed. A retry adds nothing to it, so that it keeps its ID.
    failed_message: Option<MessageSize>,
    /// How much the next attempt shows in a chat.
    detail: TextDetail,
}

/// How many of the pending changes and alerts a message contains.
#[derive(Clone, Copy, Debug)]
struct MessageSize {
    changes: usize,
    alerts: usize,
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
    /// `None` if the webhook does not exist or this node is not the leader.
    fn reuse_or_create(
        webhooks: &Webhooks,
        number: u32,
        before: Option<WebhookDeliveryState>,
    ) -> Result<Option<WebhookDeliveryState>> {
        if !webhooks.log.consensus().status().leads() {
            return Ok(None);
        }
        let Some(hook) = webhooks.find_webhook(number)? else {
            return Ok(None);
        };
        let progress = webhooks.delivery_cursor(number)?;
        match before {
            Some(before) if before.hook == hook && before.progress.resumed == progress.resumed => {
                Ok(Some(before))
            }
            before => {
                let mut delivery = WebhookDeliveryState::new(webhooks, number, hook, progress);
                if let Some(before) = before.filter(|before| before.hook.id == delivery.hook.id) {
                    delivery.continue_from(before);
                }
                Ok(Some(delivery))
            }
        }
    }

    /// Keeps what the earlier state of this webhook has not stored: its position, its pending alerts, and the message
    /// that it was retrying.
    fn continue_from(&mut self, before: WebhookDeliveryState) {
        self.progress.next = self.progress.next.max(before.progress.next);
        self.read = self.progress.next;

        // The stored alerts differ if another leader has sent some in the meantime.
        if before.hook.filter != self.hook.filter || before.stored.alerts != self.stored.alerts {
            return;
        }
        self.batch.alerts = before.batch.alerts;
        self.sender.keep_message_id(&before.sender);
        if before.progress.next == self.progress.next {
            self.failed_message = before.failed_message;
        }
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
            failed_message: None,
            detail: TextDetail::Full,
        }
    }

    async fn poll_and_send(&mut self, webhooks: &Webhooks, registry: &Discovery) -> Result<()> {
        if self.progress.is_stopped || !self.hook.is_on {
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
            self.failed_message = None;
        } else if (is_quiet || is_late || has_alerts || self.failed_message.is_some())
            && webhooks.rate_limiter.try_acquire(&self.hook, now)
        {
            self.send(webhooks).await;
            self.update_stored_alerts();
            if self.progress != self.stored {
                // Store the result immediately, so that operators see it, and a new leader rarely repeats a message.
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

    /// Records the alerts that the receiver has accepted in the delivery position.
    fn update_stored_alerts(&mut self) {
        if let Some(known) = self.batch.alerts.alerts_to_persist() {
            self.progress.alerts = known;
        }
    }

    /// Reads the next audit log rows into the pending batch. Returns true if none of them matches the webhook's filter.
    async fn read_changes(&mut self, webhooks: &Webhooks) -> Result<bool> {
        let before = self.batch.changes.len();
        while self.batch.changes.len() < CHANGES_PER_MESSAGE_MAX {
            let state = Arc::clone(&webhooks.state);
            let from = self.read;
            let filter = self.hook.filter.clone();
            let disabled_periods = self.hook.disabled_periods.clone();
            let read = move || -> std::result::Result<(AuditRows, u64, u64), ReadError> {
                let mut rows = state.audit_rows_from_id(from, READ_BATCH_SIZE)?;
                let count = rows.rows.len() as u64;
                rows.rows.retain(|(id, _)| !disabled_periods.contains(*id));
                rows.rows = matching_audit_rows(&state, &filter, rows.rows)?;
                Ok((rows, count, state.restore_time_ms()?))
            };
            let rows = run_blocking(read).await?;
            let (rows, count, restored_ms) = rows.map_err(table_read_error)?;
            self.batch.offset = restored_ms * RESTORE_ID_OFFSET_PER_MS;
            // These audit log rows were removed by retention before they were read.
            self.progress.missed += self.hook.disabled_periods.count_outside(self.read..rows.oldest);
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
        let size_max = self.failed_message.take().unwrap_or(MessageSize {
            changes: self.changes_max,
            alerts: self.changes_max,
        });
        let count = self.batch.changes.len().min(size_max.changes);
        let notices = self.batch.alerts.waiting.len().min(size_max.alerts);
        let mut message = message::changes_message(
            &webhooks.node,
            &self.batch.changes[..count],
            self.batch.offset,
            &self.batch.alerts.waiting[..notices],
            self.progress.missed,
            now_ms,
        );
        message.detail = std::mem::replace(&mut self.detail, TextDetail::Full);
        let response = self.sender.send(&message).await;
        self.sent_at = Some(clock::now());
        let attempt = DeliveryAttempt {
            at_ms: now_ms,
            took_ms: clock::wall_ms() - now_ms,
            changes: count,
            alerts: notices,
            is_accepted: response.is_accepted,
            status: response.status,
            error: response.error.clone(),
        };
        webhooks.attempts.record(self.number, &self.hook.id, attempt);
        if response.is_accepted {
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
        if response.status == Some(STATUS_PAYLOAD_TOO_LARGE) && count.max(notices) > 1 {
            self.changes_max = count.max(notices) / 2;
            return;
        }

        self.failed_message = Some(MessageSize {
            changes: count,
            alerts: notices,
        });
        match message.detail.reduced() {
            Some(detail) if self.may_reject_text(&response) => self.detail = detail,
            _ => self.record_failure(webhooks, response, now_ms),
        }
    }

    /// Whether a chat may have rejected a message for its text. The codes differ between chats, so every error code
    /// counts, except at the first attempt, where it is often temporary. If the shortest text fails too, the cause is
    /// another one, and the next retry has the full text again.
    fn may_reject_text(&self, response: &ReceiverResponse) -> bool {
        let is_rejection = matches!(response.status, Some(200..300 | STATUS_BAD_REQUEST));
        let is_retry = self.progress.failing_since_ms.is_some();
        self.hook.form != Format::Plain && is_rejection && is_retry && response.retry_after.is_none()
    }

    /// Records a failed delivery, and decides whether and when to retry.
    fn record_failure(&mut self, webhooks: &Webhooks, response: ReceiverResponse, now_ms: i64) {
        let now = clock::now();
        if let Some(asked) = response.retry_after {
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
            response.status == Some(STATUS_GONE) || now_ms - since_ms >= RETRY_DURATION_MAX_MS;
        let webhook = self.number;
        let host = self.hook.host();
        tracing::warn!(webhook, host, error = response.error, "webhook delivery failed");
        self.progress.error = response.error;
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
