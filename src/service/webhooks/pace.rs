//! Limits how often receivers get messages.
//!
//! Chat programs count by robot, and block one that gets too many. So all hooks of one robot share its limit.

use std::collections::{HashMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use http::Uri;
use tokio::time::Instant;

use super::format::Format;
use super::hook::Hook;

/// Time in which the number of messages is limited.
const WITHIN: Duration = Duration::from_mins(1);

/// What this node has lately sent to each receiver. Others are forgotten.
#[derive(Default)]
pub(super) struct Pace(Mutex<HashMap<String, Sent>>);

#[derive(Default)]
struct Sent {
    /// Times of the newest messages within [`WITHIN`], no more than are allowed.
    times: VecDeque<Instant>,
    /// The robot has asked to wait until then.
    not_before: Option<Instant>,
}

impl std::fmt::Debug for Pace {
    /// The keys contain tokens.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Pace")
    }
}

impl Pace {
    /// Counts a message if the receiver may get one now. False if it must wait.
    pub(super) fn admit(&self, hook: &Hook, now: Instant) -> bool {
        let mut all = self.recent(now);
        let sent = all.entry(receiver(hook)).or_default();
        let is_free = sent.not_before.is_none() && sent.times.len() < hook.form.per_minute();
        sent.times.extend(is_free.then_some(now));
        is_free
    }

    /// Counts a message that does not wait: a test.
    pub(super) fn count(&self, hook: &Hook, now: Instant) {
        let mut all = self.recent(now);
        let times = &mut all.entry(receiver(hook)).or_default().times;
        if times.len() >= hook.form.per_minute() {
            times.pop_front();
        }
        times.push_back(now);
    }

    /// Makes all hooks of a robot wait. Other receivers have no shared limit.
    pub(super) fn pause(&self, hook: &Hook, now: Instant, pause: Duration) {
        if hook.form != Format::Plain {
            self.recent(now).entry(receiver(hook)).or_default().not_before = Some(now + pause);
        }
    }

    fn recent(&self, now: Instant) -> MutexGuard<'_, HashMap<String, Sent>> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, sent| {
            sent.times.retain(|time| now < *time + WITHIN);
            sent.not_before.take_if(|time| *time <= now);
            !sent.times.is_empty() || sent.not_before.is_some()
        });
        all
    }
}

/// What tells receivers apart. DingTalk and WeCom name a robot in a parameter, Feishu and Slack in the path.
fn receiver(hook: &Hook) -> String {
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

    fn robot(id: &str, url: &str) -> Hook {
        Hook {
            id: id.to_owned(),
            url: url.to_owned(),
            form: Format::DingTalk,
            ..Hook::default()
        }
    }

    #[test]
    fn hooks_of_one_robot_share_its_limit_and_its_pauses() {
        let one = robot("1", "https://chat.example/send?access_token=a");
        let same = robot("2", "https://Chat.example:443/send?x=1&access_token=a");
        let other = robot("3", "https://chat.example/send?access_token=b");
        let (pace, now) = (Pace::default(), engine::clock::now());
        pace.count(&one, now);
        let admitted = [&one, &same]
            .repeat(20)
            .into_iter()
            .filter(|hook| pace.admit(hook, now));
        assert_eq!(admitted.count(), 14);
        assert!(pace.admit(&other, now));
        assert!(pace.admit(&same, now + WITHIN));

        pace.pause(&one, now + WITHIN, 2 * WITHIN);
        assert!(!pace.admit(&same, now + 2 * WITHIN));
        assert!(pace.admit(&same, now + 3 * WITHIN));
        assert_eq!(pace.recent(now + 4 * WITHIN).len(), 0);
    }
}
