//! Detects clients that are unresponsive or have stopped reading.

use std::collections::HashMap;
use std::fmt::Write as _;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use proto::nacos::remote::ClientDetectionRequest;
use tokio::time::{MissedTickBehavior, interval};

use super::connection::Client;
use super::gateway::Gateway;

/// Idle time after which a client is sent a liveness probe. SDKs send a message every five seconds.
pub(super) const IDLE_BEFORE_PROBE: Duration = Duration::from_secs(20);
/// Timeout for the client's response to a probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// A client is disconnected if it has read nothing for this long while data is pending for it.
const READ_STALL_TIMEOUT: Duration = Duration::from_secs(300);
/// Interval between liveness checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// The action to take after checking a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LivenessAction {
    None,
    Probe,
    /// The client was probed and still has time to respond.
    Wait,
    Close,
}

/// Decides what to do with a client. `asked` is the time since the client was probed, if it has sent nothing since.
fn liveness_action(silent: Duration, stuck: Duration, asked: Option<Duration>) -> LivenessAction {
    match asked {
        _ if stuck >= READ_STALL_TIMEOUT => LivenessAction::Close,
        Some(ago) if ago >= PROBE_TIMEOUT => LivenessAction::Close,
        Some(_) => LivenessAction::Wait,
        None if silent >= IDLE_BEFORE_PROBE => LivenessAction::Probe,
        None => LivenessAction::None,
    }
}

/// The time of a liveness probe and of the client's last message before it, both as `ConnectionHandle::age_ms`. A
/// message received after the probe always has a different timestamp, because it arrives at least twenty seconds later.
#[derive(Clone, Copy, Debug)]
struct PendingProbe {
    at_ms: u64,
    last_message_ms: u64,
}

/// Checks all clients periodically. Never returns.
///
/// # Cancel safety
/// Cancel safe.
pub(super) async fn monitor_clients(gateway: Arc<Gateway>) {
    let mut ticks = interval(CHECK_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut asked: HashMap<Arc<str>, PendingProbe> = HashMap::new();
    loop {
        ticks.tick().await;
        let mut still_asked = HashMap::new();
        let mut gone = DisconnectSummary::default();
        for client in gateway.connections.clients() {
            let before = asked.get(&client.id).copied();
            if let Some(since) = check_client_liveness(&gateway, &client, before, &mut gone) {
                still_asked.insert(client.id.clone(), since);
            }
        }
        asked = still_asked;
        if let Some(who) = gone.log_message() {
            tracing::info!(
                clients = gone.count,
                "closed the connections of unresponsive clients: {who}"
            );
        }
    }
}

/// Checks one client. Returns the time of the probe if a response is pending.
fn check_client_liveness(
    gateway: &Gateway,
    client: &Client,
    asked: Option<PendingProbe>,
    gone: &mut DisconnectSummary,
) -> Option<PendingProbe> {
    let now = client.connection.age_ms();
    let last_message_ms = client.last_message_ms();
    let ms = Duration::from_millis;
    let asked = asked.filter(|asked| asked.last_message_ms == last_message_ms);
    let ago = asked.map(|asked| ms(now.saturating_sub(asked.at_ms)));
    let silent = ms(client.idle_ms());
    let stuck = ms(client.pushes.queue().stall_duration_ms());
    match liveness_action(silent, stuck, ago) {
        LivenessAction::None => None,
        LivenessAction::Wait => asked,
        LivenessAction::Probe => {
            gateway.metrics.detections.fetch_add(1, Relaxed);
            // Any message counts as a response. If the probe cannot be sent, the client never receives it and will be
            // disconnected.
            let _ = client.push_unacknowledged(|id| ClientDetectionRequest {
                request_id: Some(id),
                ..ClientDetectionRequest::default()
            });
            Some(PendingProbe {
                at_ms: now,
                last_message_ms,
            })
        }
        LivenessAction::Close => {
            gateway.metrics.detection_closes.fetch_add(1, Relaxed);
            gone.add(&client.id, &client.setup.client_ip, silent, stuck);
            client.close();
            None
        }
    }
}

/// The clients disconnected in one liveness check. After a network failure there may be thousands, so they are logged
/// in a single line with a few examples.
#[derive(Debug, Default, PartialEq, Eq)]
struct DisconnectSummary {
    count: usize,
    examples: String,
}

impl DisconnectSummary {
    fn add(&mut self, id: &str, ip: &str, silent: Duration, stuck: Duration) {
        if self.count < EXAMPLES_MAX {
            let comma = if self.count == 0 { "" } else { ", " };
            let silent = silent.as_secs();
            let stuck = stuck.as_secs();
            // Writing to a string never fails.
            let _ = write!(
                self.examples,
                "{comma}{id} from {ip:?} (no message for {silent} s, send queue blocked for {stuck} s)"
            );
        }
        self.count += 1;
    }

    /// The log message; `None` if no client was disconnected.
    fn log_message(&self) -> Option<String> {
        let others = match self.count.saturating_sub(EXAMPLES_MAX) {
            0 => String::new(),
            others => format!(", and {others} more"),
        };
        (self.count > 0).then(|| format!("{}{others}", self.examples))
    }
}

/// Maximum number of disconnected clients that the log line names.
const EXAMPLES_MAX: usize = 3;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_client_is_probed_once_and_disconnected_unless_it_responds() {
        let s = Duration::from_secs;
        let none = Duration::ZERO;
        assert_eq!(liveness_action(s(19), none, None), LivenessAction::None);
        assert_eq!(liveness_action(s(20), none, None), LivenessAction::Probe);
        assert_eq!(liveness_action(s(23), none, Some(s(3))), LivenessAction::Wait);
        assert_eq!(liveness_action(s(25), none, Some(s(5))), LivenessAction::Close);
        assert_eq!(
            liveness_action(s(1), READ_STALL_TIMEOUT, None),
            LivenessAction::Close,
            "it talks and takes nothing"
        );
    }

    #[test]
    fn disconnects_are_logged_in_one_line_with_examples() {
        let s = Duration::from_secs;
        let mut gone = DisconnectSummary::default();
        assert_eq!(gone.log_message(), None);
        gone.add("1_10.0.0.1_7", "10.0.0.1", s(26), s(0));
        assert_eq!(
            gone.log_message().as_deref(),
            Some(r#"1_10.0.0.1_7 from "10.0.0.1" (no message for 26 s, send queue blocked for 0 s)"#)
        );
        for number in 0..9_999 {
            gone.add(&number.to_string(), "forged\nline", s(1), s(300));
        }
        let line = gone.log_message().expect("somebody is gone");
        assert!(
            line.ends_with(
                r#"1 from "forged\nline" (no message for 1 s, send queue blocked for 300 s), and 9997 more"#
            ),
            "{line}"
        );
        assert!(line.len() < 300 && gone.count == 10_000);
    }
}
