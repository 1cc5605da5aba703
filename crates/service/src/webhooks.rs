//! Webhooks: notify other systems of changes.
//!
//! ```text
//!  audit rows ──▶ Delivery (one per webhook, on the leader): filters and batches the rows ──▶ one signed message at a time
//!                    │                                                                                │
//!                    └── position, after each message ◀── acknowledged ───────────────────────────────┘
//! ```
//!
//! Each state change has a numbered row in the audit log, so a webhook only needs the number of the next row to send.
//! This position is stored in the Raft log: a new leader continues from it, and a receiver gets each change at least
//! once and in order. Nothing here runs on the request path. An unresponsive receiver only delays its own messages.
//!
//! Webhooks and their positions are [documents](domain::kinds::document). URLs are secrets, because those of chat
//! services contain a token: only their host is ever shown.

mod alerts;
mod attempts;
mod delivery;
mod disabled_periods;
mod filter;
mod format;
mod localization;
mod message;
mod monitor;
mod rate_limit;
mod sender;
mod stored_webhook;

use std::sync::Arc;

use arc_swap::ArcSwapOption;
use rand::RngExt as _;
use tokio::sync::Notify;

use self::alerts::AlertCheckResult;
pub use self::attempts::DeliveryAttempt;
use self::attempts::DeliveryAttemptLog;
pub use self::delivery::run_delivery_loop;
pub use self::filter::{WebhookEventKind, WebhookFilter};
pub use self::format::Format;
pub use self::localization::Language;
pub use self::monitor::AlertMonitor;
pub(super) use self::monitor::local_alerts;
use self::rate_limit::WebhookRateLimiter;
use self::sender::WebhookSender;
pub use self::sender::{EgressSettings, ReceiverResponse};
use self::stored_webhook::DeliveryCursor;
pub use self::stored_webhook::{Webhook, WebhookUpdate};
use super::base::caller::Caller;
use super::base::dependencies::SharedDependencies;
use super::base::documents::{self, ATTEMPTS_MAX, SettingsDocumentStore};
use super::base::error_mapping::table_read_error;
use super::base::node::ThisNode;
use super::base::replicated_log::ReplicatedLog;
use super::peer_queries::PeerQuerier;
use crate::base::blocking::read_storage;
use domain::kinds::StoredKind;
use domain::kinds::document::DocumentSnapshot;
pub use domain::kinds::document::WEBHOOKS_MAX as HOOKS_MAX;
use domain::state::{Event, Reader};
use engine::clock;
use engine::error::{Error, Result};
use engine::metrics::{MetricsWriter, names};

/// A webhook for display, without its URL and secret.
pub type HookStatus = domain::api::webhooks::HookStatus<Format, Language, WebhookFilter>;

/// The service that manages the webhooks of the cluster.
#[derive(Debug)]
pub struct Webhooks {
    log: ReplicatedLog,
    state: Arc<Reader>,
    documents: SettingsDocumentStore,
    wakeups: Arc<WebhookWaker>,
    node: Arc<ThisNode>,
    peers: PeerQuerier,
    egress: EgressSettings,
    rate_limiter: WebhookRateLimiter,
    pub(super) attempts: DeliveryAttemptLog,
    /// The current alerts; `None` before the leader's first check.
    alerts: ArcSwapOption<AlertCheckResult>,
}

/// Wakes the tasks of the webhooks when a webhook has changed.
#[derive(Debug, Default)]
pub struct WebhookWaker(Notify);

impl WebhookWaker {
    /// Wakes the webhook tasks if a webhook has changed. Called on the Raft apply thread.
    pub fn on_change(&self, events: &[Event]) {
        let is_of_hooks = |event: &Event| match event {
            Event::NamingSwitched { name, .. } => StoredKind::from_switch_name(name) == StoredKind::Webhook,
            event => matches!(event, Event::Reloaded { .. }),
        };
        if events.iter().any(is_of_hooks) {
            self.0.notify_waiters();
        }
    }
}

impl Webhooks {
    /// Creates the webhook service. `wakeups` must be registered for change events of the replicated state.
    pub fn new(shared: &SharedDependencies, wakeups: Arc<WebhookWaker>, egress: EgressSettings) -> Webhooks {
        Webhooks {
            log: shared.log.clone(),
            state: Arc::clone(&shared.state),
            documents: SettingsDocumentStore::new(&shared.log, &shared.state),
            wakeups,
            node: Arc::clone(&shared.node),
            peers: shared.peers.clone(),
            egress,
            rate_limiter: WebhookRateLimiter::default(),
            attempts: DeliveryAttemptLog::default(),
            alerts: ArcSwapOption::empty(),
        }
    }

    /// All webhooks, sorted by ID. A webhook that cannot be read is shown as stopped, with the error.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn all(&self) -> Result<Vec<HookStatus>> {
        let end = self
            .state
            .audit_rows_from_id(u64::MAX, 0)
            .map_err(table_read_error)?
            .next;
        Ok(self.statuses(end).collect())
    }

    /// A message for each webhook that sends nothing until an operator acts.
    pub(crate) fn describe_inactive(&self) -> impl Iterator<Item = String> {
        let inactive = self.statuses(0).filter(|hook| !hook.is_on || hook.is_stopped);
        inactive.map(|hook| {
            let number = hook.number;
            if hook.is_on {
                format!("webhook {number} has stopped, and sends nothing (docs/guides/webhooks.md)")
            } else {
                format!("webhook {number} is disabled, and sends nothing (docs/guides/webhooks.md)")
            }
        })
    }

    fn statuses(&self, end: u64) -> impl Iterator<Item = HookStatus> {
        (1..=HOOKS_MAX).filter_map(move |number| {
            let hook = self.find_webhook(number).transpose()?;
            let progress = hook.clone().and_then(|_| self.delivery_cursor(number));
            let progress = progress.unwrap_or_else(|error| DeliveryCursor {
                next: end,
                error: error.to_string(),
                is_stopped: true,
                ..DeliveryCursor::default()
            });
            let hook = hook.unwrap_or_else(|_| Webhook {
                name: number.to_string(),
                is_on: true,
                ..Webhook::default()
            });
            Some(HookStatus {
                number,
                host: hook.host(),
                name: hook.name,
                form: hook.form,
                language: hook.language,
                filter: hook.filter,
                is_on: hook.is_on,
                failing_since_ms: progress.failing_since_ms,
                error: progress.error,
                is_stopped: progress.is_stopped,
                behind: hook.disabled_periods.count_outside(progress.next..end),
            })
        })
    }

    /// Whether a webhook is enabled. A webhook that cannot be read counts as enabled, so that its task
    /// reports the error.
    fn is_enabled(&self, number: u32) -> bool {
        self.find_webhook(number)
            .map_or(true, |hook| hook.is_some_and(|hook| hook.is_on))
    }

    fn has_enabled_webhooks(&self) -> bool {
        (1..=HOOKS_MAX).any(|number| self.is_enabled(number))
    }

    /// Waits until the condition is true. It is only re-evaluated when a webhook changes, so a cluster
    /// without webhooks does no work here.
    async fn wait_until(&self, is_true: impl Fn(&Webhooks) -> bool) {
        loop {
            let changed = self.wakeups.0.notified();
            if is_true(self) {
                return;
            }
            changed.await;
        }
    }

    fn find_webhook(&self, number: u32) -> Result<Option<Webhook>> {
        self.documents.get::<Webhook>(&number)
    }

    fn require_webhook(&self, number: u32) -> Result<Webhook> {
        self.find_webhook(number)?
            .ok_or_else(|| webhook_not_found(number))
    }

    fn delivery_cursor(&self, number: u32) -> Result<DeliveryCursor> {
        Ok(self.documents.get::<DeliveryCursor>(&number)?.unwrap_or_default())
    }

    /// Adds a webhook, which is notified of changes from now on. Returns its ID and its secret, which is
    /// shown only once. A repeated request with the same settings and secret returns the existing webhook.
    ///
    /// # Errors
    /// There are too many webhooks, a value is invalid, or the Raft write fails.
    pub async fn add(&self, change: WebhookUpdate, caller: &Caller) -> Result<(u32, String)> {
        if change.url.is_none() {
            return Err(Error::missing_parameter("url"));
        }
        let id: u64 = rand::rng().random();
        let new = Webhook {
            id: format!("{id:016x}"),
            is_on: true,
            ..Webhook::default()
        };
        let mut hook = self.apply_change(new, &change)?;
        if hook.is_missing_secret() {
            hook.secret = sender::new_secret(rand::rng().random());
        }
        for _ in 0..ATTEMPTS_MAX {
            // Read the audit log position before claiming the webhook ID. Then, even if a concurrent request claims the
            // ID first, the stored position skips no change that its webhook must receive.
            let end = self.next_audit_row_id().await?;
            if let Some(existing) = self.find_with_same_settings(&hook) {
                return Ok((existing, hook.secret));
            }
            let (number, position, free) = self.find_free_webhook_id()?;
            let mut start = DeliveryCursor::restart_from_row(end, &position);
            // Any alerts are those of a deleted webhook with this ID.
            start.alerts.clear();
            if self.documents.replace(caller, &position, Some(&start)).await?
                && self.documents.replace(caller, &free, Some(&hook)).await?
            {
                return Ok((number, hook.secret));
            }
        }
        Err(documents::contention_error())
    }

    fn find_with_same_settings(&self, hook: &Webhook) -> Option<u32> {
        (1..=HOOKS_MAX).find(
            |number| matches!(self.find_webhook(*number), Ok(Some(stored)) if stored.has_same_settings(hook)),
        )
    }

    /// Returns the lowest unused webhook ID, with the settings documents that will store the delivery
    /// position and the webhook.
    fn find_free_webhook_id(&self) -> Result<(u32, DocumentSnapshot, DocumentSnapshot)> {
        let all = self.state.documents();
        let free = (1..=HOOKS_MAX).find(|number| !all.get::<Webhook>(number).exists());
        let number =
            free.ok_or_else(|| Error::Invalid(format!("the maximum of {HOOKS_MAX} webhooks is reached")))?;
        Ok((
            number,
            all.get::<DeliveryCursor>(&number),
            all.get::<Webhook>(&number),
        ))
    }

    /// Validates an update and returns the updated webhook.
    fn apply_change(&self, mut hook: Webhook, change: &WebhookUpdate) -> Result<Webhook> {
        hook.apply_change(change.clone())?;
        if change.url.is_some() {
            hook.check_address(&self.egress.guard)?;
        }
        Ok(hook)
    }

    /// The audit log row ID that the next change will have.
    async fn next_audit_row_id(&self) -> Result<u64> {
        let end = read_storage(&self.state, |state| state.audit_rows_from_id(u64::MAX, 0)).await?;
        Ok(end.next)
    }

    /// Changes a webhook. When it is enabled again, it sends the changes that were pending when it was disabled.
    ///
    /// # Errors
    /// There is no webhook with this ID, a value is invalid, or the Raft write fails.
    pub async fn update(&self, number: u32, change: WebhookUpdate, caller: &Caller) -> Result<()> {
        let before = self.require_webhook(number)?;
        let after = self.apply_change(before.clone(), &change)?;
        if after.is_missing_secret() && (change.format.is_some() || change.secret.is_some()) {
            return Err(Error::Invalid(
                "JSON messages are signed, and this webhook has no secret: set one that is whsec_ followed by 24 to 64 \
                 bytes in base64"
                    .to_owned(),
            ));
        }

        let end = self.next_audit_row_id().await?;
        if after.is_on && !before.is_on {
            self.restart_delivery(number, &before, end, caller).await?;
        }

        // An unreadable position must not prevent disabling the webhook. All periods are then kept.
        let next_to_send = self.delivery_cursor(number).map_or(0, |cursor| cursor.next);
        let changed = |seen: &DocumentSnapshot| {
            let stored: Webhook =
                documents::parse_document(seen)?.ok_or_else(|| webhook_not_found(number))?;
            let was_on = stored.is_on;
            let mut hook = self.apply_change(stored, &change)?;
            if hook.is_on {
                hook.disabled_periods.end(end);
            } else if was_on {
                hook.disabled_periods.begin(end, next_to_send);
            }
            Ok(Some(hook))
        };
        self.documents.update::<Webhook>(caller, &number, changed).await
    }

    /// Clears the errors of a disabled webhook that is about to be enabled, and selects where its delivery continues.
    async fn restart_delivery(&self, number: u32, hook: &Webhook, end: u64, caller: &Caller) -> Result<()> {
        // Without a recorded period, it is unknown which changes were pending. A failing webhook had some, so it gets
        // all changes since then.
        let has_pending =
            |cursor: &DeliveryCursor| hook.disabled_periods.is_open() || !cursor.error.is_empty();
        let restarted = |seen: &DocumentSnapshot| {
            let cursor = match documents::parse_document::<DeliveryCursor>(seen) {
                Ok(Some(before)) if has_pending(&before) => DeliveryCursor {
                    missed: before.missed,
                    ..DeliveryCursor::restart_from_row(before.next, seen)
                },
                Ok(_) | Err(_) => DeliveryCursor::restart_from_row(end, seen),
            };
            Ok(Some(cursor))
        };
        self.documents
            .update::<DeliveryCursor>(caller, &number, restarted)
            .await
    }

    /// Removes a webhook, even one that cannot be read.
    ///
    /// # Errors
    /// There is no webhook with this ID, or the Raft write fails.
    pub async fn remove(&self, number: u32, caller: &Caller) -> Result<()> {
        let removed = |seen: &DocumentSnapshot| {
            seen.exists()
                .then_some(None)
                .ok_or_else(|| webhook_not_found(number))
        };
        self.documents.update::<Webhook>(caller, &number, removed).await
    }

    /// Retries a failing or stopped webhook immediately. With `skips`, the pending changes are skipped, and the next
    /// message reports how many there were. Skipping also replaces a delivery position that cannot be read.
    ///
    /// # Errors
    /// There is no webhook with this ID, or the Raft write fails.
    pub async fn resume(&self, number: u32, skips: bool, caller: &Caller) -> Result<()> {
        let periods = self.require_webhook(number)?.disabled_periods;
        let end = self.next_audit_row_id().await?;
        let resumed = |seen: &DocumentSnapshot| {
            let (next, missed) = match (documents::parse_document::<DeliveryCursor>(seen), skips) {
                (Ok(Some(before)), true) => (end, before.missed + periods.count_outside(before.next..end)),
                (Ok(Some(before)), false) => (before.next, before.missed),
                (Err(error), false) => return Err(error),
                (Ok(None) | Err(_), _) => (end, 0),
            };
            Ok(Some(DeliveryCursor {
                missed,
                ..DeliveryCursor::restart_from_row(next, seen)
            }))
        };
        self.documents
            .update::<DeliveryCursor>(caller, &number, resumed)
            .await
    }

    /// Sends a test message, and returns the response of the receiver.
    ///
    /// # Errors
    /// There is no webhook with this ID. An unresponsive receiver is not an error.
    pub async fn send_test_message(&self, number: u32) -> Result<ReceiverResponse> {
        let hook = self.require_webhook(number)?;
        let message = message::test_message(&self.node, clock::wall_ms());
        self.rate_limiter.record_test_message(&hook, clock::now());
        Ok(WebhookSender::new(&hook, &self.egress).send(&message).await)
    }

    pub(super) fn render_metrics(&self, page: &mut MetricsWriter) {
        let stopped = self.statuses(0).filter(|hook| hook.is_on && hook.is_stopped);
        page.add_integer(&names::WEBHOOKS_STOPPED, &[], stopped.count() as u64);
    }
}

fn webhook_not_found(number: u32) -> Error {
    Error::NotFound(format!("webhook {number} not found"))
}
