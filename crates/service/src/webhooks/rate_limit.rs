//! Rate-limits the messages to each receiver.
//!
//! Chat services count messages per bot, and block a bot that gets too many. All webhooks of one bot
//! therefore share its limit.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use http::Uri;
use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use super::format::Format;
use super::stored_webhook::Webhook;

/// The rate limit window.
const RATE_WINDOW: Duration = Duration::from_mins(1);

/// Recent messages of this node, by receiver. Idle receivers are evicted.
#[derive(Default)]
pub(super) struct WebhookRateLimiter(Mutex<HashMap<String, ReceiverWindow>>);

#[derive(Default)]
struct ReceiverWindow {
    /// Times of the latest messages within [`RATE_WINDOW`], at most as many as the limit allows.
    times: VecDeque<Instant>,
    /// Earliest time of the next message, as requested by the bot.
    not_before: Option<Instant>,
}

impl std::fmt::Debug for WebhookRateLimiter {
    /// Omits the receiver keys from debug output, because they contain bot tokens.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Pace")
    }
}

impl WebhookRateLimiter {
    /// Counts a message if the rate limit allows it. Returns false if it must wait.
    pub(super) fn try_acquire(&self, hook: &Webhook, now: Instant) -> bool {
        let mut all = self.lock_recent_windows(now);
        let sent = all.entry(receiver_key(hook)).or_default();
        let is_free = sent.not_before.is_none() && sent.times.len() < hook.form.messages_per_minute_max();
        sent.times.extend(is_free.then_some(now));
        is_free
    }

    /// Counts a test message, which is exempt from the limit.
    pub(super) fn record_test_message(&self, hook: &Webhook, now: Instant) {
        let mut all = self.lock_recent_windows(now);
        let times = &mut all.entry(receiver_key(hook)).or_default().times;
        if times.len() >= hook.form.messages_per_minute_max() {
            times.pop_front();
        }
        times.push_back(now);
    }

    /// Pauses all webhooks of a chat bot. Other receivers have no shared limit.
    pub(super) fn pause(&self, hook: &Webhook, now: Instant, pause: Duration) {
        if hook.form != Format::Plain {
            self.lock_recent_windows(now)
                .entry(receiver_key(hook))
                .or_default()
                .not_before = Some(now + pause);
        }
    }

    fn lock_recent_windows(&self, now: Instant) -> MutexGuard<'_, HashMap<String, ReceiverWindow>> {
        let mut all = self.0.lock();
        all.retain(|_, sent| {
            sent.times.retain(|time| now < *time + RATE_WINDOW);
            sent.not_before.take_if(|time| *time <= now);
            !sent.times.is_empty() || sent.not_before.is_some()
        });
        all
    }
}

/// The rate limit key of a receiver. DingTalk and WeCom identify a bot by a query parameter, Feishu and Slack by the
/// path.
fn receiver_key(hook: &Webhook) -> String {
    if hook.form == Format::Plain {
        return hook.id.clone();
    }
    let uri: Uri = hook.url.parse().unwrap_or_default();
    let query = uri.query().unwrap_or_default();
    let token = query
        .split('&')
        .find(|pair| pair.starts_with("access_token=") || pair.starts_with("key="));
    let host = uri.host().unwrap_or_default().to_ascii_lowercase();
    let port = uri.port_u16().filter(|port| !matches!(port, 80 | 443));
    format!(
        "{host} {port:?} {} {}",
        uri.path().trim_end_matches('/'),
        token.unwrap_or(query)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dingtalk_webhook(id: &str, url: &str) -> Webhook {
        Webhook {
            id: id.to_owned(),
            url: url.to_owned(),
            form: Format::DingTalk,
            ..Webhook::default()
        }
    }

    #[test]
    fn hooks_of_one_bot_share_rate_limit_and_pauses() {
        let one = dingtalk_webhook("1", "https://chat.example/send?access_token=a");
        let same = dingtalk_webhook("2", "https://Chat.example:443/send?x=1&access_token=a");
        let other = dingtalk_webhook("3", "https://chat.example/send?access_token=b");
        let pace = WebhookRateLimiter::default();
        let now = engine::clock::now();
        pace.record_test_message(&one, now);
        let admitted = [&one, &same]
            .repeat(20)
            .into_iter()
            .filter(|hook| pace.try_acquire(hook, now));
        assert_eq!(admitted.count(), 14);
        assert!(pace.try_acquire(&other, now));
        assert!(pace.try_acquire(&same, now + RATE_WINDOW));

        pace.pause(&one, now + RATE_WINDOW, 2 * RATE_WINDOW);
        assert!(!pace.try_acquire(&same, now + 2 * RATE_WINDOW));
        assert!(pace.try_acquire(&same, now + 3 * RATE_WINDOW));
        assert_eq!(pace.lock_recent_windows(now + 4 * RATE_WINDOW).len(), 0);
    }
}
