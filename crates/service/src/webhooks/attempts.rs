//! The latest delivery attempts of this node for each webhook, kept in memory.

use std::collections::VecDeque;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::{HOOKS_MAX, Webhooks};
use crate::peer_queries::PeerQuery;
use engine::error::Result;

/// Maximum number of delivery attempts that are kept per webhook.
const ATTEMPTS_PER_WEBHOOK_MAX: usize = 50;

/// An attempt to send a webhook message.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "WebhookDelivery")]
#[serde(rename_all = "camelCase", default)]
pub struct DeliveryAttempt {
    /// Start time, as Unix time in milliseconds.
    pub(super) at_ms: i64,
    pub(super) took_ms: i64,
    /// Number of changes in the message.
    pub(super) changes: usize,
    /// Number of alerts in the message.
    #[serde(rename = "troubles")]
    pub(super) alerts: usize,
    pub(super) is_accepted: bool,
    /// HTTP status of the response; `None` if there was no response.
    pub(super) status: Option<u16>,
    pub(super) error: String,
}

/// Recent delivery attempts, indexed by numeric webhook ID. Each slot holds the webhook's random ID and its attempts,
/// oldest first.
#[derive(Debug, Default)]
pub(crate) struct DeliveryAttemptLog(Mutex<[(String, VecDeque<DeliveryAttempt>); HOOKS_MAX as usize]>);

impl DeliveryAttemptLog {
    pub(super) fn record(&self, number: u32, hook: &str, attempt: DeliveryAttempt) {
        let mut all = self.0.lock();
        let (id, kept) = &mut all[(number % HOOKS_MAX) as usize];
        if id != hook {
            hook.clone_into(id);
            kept.clear();
        }
        if kept.len() == ATTEMPTS_PER_WEBHOOK_MAX {
            kept.pop_front();
        }
        kept.push_back(attempt);
    }

    /// Returns this node's delivery attempts for a webhook, for [`PeerQuery::Deliveries`].
    pub(crate) fn for_webhook(&self, hook: &str) -> Vec<DeliveryAttempt> {
        let all = self.0.lock();
        let found = all.iter().filter(|(id, _)| id == hook);
        found.flat_map(|(_, kept)| kept.iter().cloned()).collect()
    }
}

impl Webhooks {
    /// The latest delivery attempts for a webhook on all nodes, newest first.
    ///
    /// # Errors
    /// There is no webhook with this ID.
    pub async fn deliveries(&self, number: u32) -> Result<Vec<DeliveryAttempt>> {
        let id = self.require_webhook(number)?.id;
        let mut all = self.attempts.for_webhook(&id);
        let others = self
            .peers
            .query_connected::<Vec<DeliveryAttempt>>(&PeerQuery::Deliveries(id))
            .await;
        all.extend(others.into_iter().flatten());
        all.sort_by_key(|attempt| std::cmp::Reverse(attempt.at_ms));
        all.truncate(ATTEMPTS_PER_WEBHOOK_MAX);
        Ok(all)
    }
}
