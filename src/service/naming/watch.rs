//! Pushes changed services to a connected client, and checks whether the client is alive.
//!
//! - For each service there is at most one unacknowledged push. The content of a push is determined when it is sent,
//!   including on retries. A client therefore never receives an old list after a newer one, however slow it is, and
//!   always receives the last change.
//! - A client that does not accept or acknowledge pushes delays no other client. It costs one dirty flag for each
//!   changed service and receives the current lists later.
//! - A connection carries one large list at a time. The next one is built after the acknowledgement.
//! - A state that the client already knows, from a response or from a push that covered several changes, is not pushed.
//! - Until this node has loaded all instances, nothing is pushed, because clients would trust an empty list.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use tokio::time::Instant;

use super::client::NamingClient;
use super::subscribers::Subscribers;
use domain::model::ServiceKey;
use domain::naming::Stamp;
use engine::clock;
use engine::push::{ItemSelection, MarkedItems, Outbox, PushRetryPolicy, RunningPushes, WatcherTask};
use engine::shared_json::SharedJson;

/// Sends messages to a client.
pub trait NamingPusher: Sized {
    /// Sends the JSON of a service after the future is first polled. Completes with true if the client has acknowledged
    /// it, and with false if it has not within a few seconds or if sending failed.
    fn send_notification(
        &self,
        service: SharedJson,
    ) -> impl Future<Output = bool> + Send + 'static + use<Self>;

    /// Sends a liveness probe. Completes with true once the client has responded; otherwise the connection is closed.
    fn probe_liveness(&self) -> impl Future<Output = bool> + Send + 'static + use<Self>;
}

/// Maximum total size of a client's unacknowledged pushes, in bytes. Above this limit no more are sent. A single push
/// may be larger.
const UNACKNOWLEDGED_BYTES_MAX: usize = 64 << 10;

/// A push in flight.
struct InFlightPush {
    subject: WatcherTask,
    /// The state of the service that the push contains.
    state: Stamp,
    at: Instant,
    bytes: usize,
}

/// Pushes in flight and their total size.
#[derive(Default)]
struct UnacknowledgedPushes {
    pushes: RunningPushes<InFlightPush>,
    bytes: usize,
}

impl UnacknowledgedPushes {
    fn add(&mut self, sent: InFlightPush, push: impl Future<Output = bool> + Send + 'static) {
        self.bytes += sent.bytes;
        self.pushes.add(sent, push);
    }

    /// Same as [`RunningPushes::wait_for_completed`].
    async fn wait_for_completed(&mut self) -> Vec<(InFlightPush, bool)> {
        let ended = self.pushes.next_completed().await;
        self.bytes -= ended.iter().map(|(sent, _)| sent.bytes).sum::<usize>();
        ended
    }
}

impl Subscribers {
    /// Serves a client as long as it is connected; never returns.
    ///
    /// # Cancel safety
    /// The future must be dropped together with the connection. Changes that were not sent are lost.
    pub async fn serve(&self, client: &NamingClient, pusher: &impl NamingPusher) {
        let may_push = || self.registry.switches().push_enabled;
        serve(client, pusher, &self.metrics.grpc.pushes.retried, may_push).await;
    }
}

/// Serves a client. While `may_push` returns false, an operator has disabled pushes; afterwards the client gets the
/// current lists.
async fn serve(
    client: &NamingClient,
    pusher: &impl NamingPusher,
    retried: &AtomicU64,
    may_push: impl Fn() -> bool,
) {
    let mut outbox = Outbox::new(PushRetryPolicy::FIXED_INTERVAL);
    let mut under_way = UnacknowledgedPushes::default();
    loop {
        send_due_pushes(client, pusher, &mut outbox, &mut under_way, &may_push);
        retried.fetch_add(outbox.take_retries(), Relaxed);
        let rest_ends = outbox.next_deadline();
        tokio::select! {
            due = client.watcher().marks.wait_for_changes() => enqueue_changes(client, due, &mut outbox),
            ended = under_way.wait_for_completed() => {
                // Pending changes are read before the probe response is processed: a deregistration that arrived before
                // the response requires a new probe.
                if let Some(due) = client.watcher().marks.take() {
                    enqueue_changes(client, due, &mut outbox);
                }
                for (sent, taken) in ended {
                    on_push_result(client, sent, taken, &mut outbox);
                }
            }
            () = tokio::time::sleep_until(rest_ends.unwrap_or_else(clock::now)), if rest_ends.is_some() => {
                outbox.release_due_retries(clock::now());
            }
        }
    }
}

/// Sends all pushes that are due.
fn send_due_pushes(
    client: &NamingClient,
    pusher: &impl NamingPusher,
    outbox: &mut Outbox<WatcherTask>,
    under_way: &mut UnacknowledgedPushes,
    may_push: &impl Fn() -> bool,
) {
    while under_way.bytes < UNACKNOWLEDGED_BYTES_MAX
        && let Some((subject, since)) = outbox.take()
    {
        let at = clock::now();
        match &subject {
            WatcherTask::Proof => {
                let sent = InFlightPush {
                    subject,
                    state: Stamp::default(),
                    at,
                    bytes: 0,
                };
                under_way.add(sent, pusher.probe_liveness());
            }
            WatcherTask::Service(service) if !may_push() || !client.is_service_loaded(service) => {
                let _again = outbox.on_failure(&subject, at);
            }
            WatcherTask::Service(service) => match client.pending_push(service) {
                Some((state, json)) => {
                    let delay = at.saturating_duration_since(since);
                    client.metrics().delay.observe(delay);
                    let sent = InFlightPush {
                        subject,
                        state,
                        at,
                        bytes: json.size_bytes(),
                    };
                    under_way.add(sent, pusher.send_notification(json));
                }
                None => outbox.cancel_sent_push(&subject),
            },
        }
    }
}

/// Handles the result of a push or probe.
fn on_push_result(client: &NamingClient, sent: InFlightPush, taken: bool, outbox: &mut Outbox<WatcherTask>) {
    let InFlightPush {
        subject, state, at, ..
    } = sent;
    let now = clock::now();
    match (&subject, taken) {
        (WatcherTask::Proof, true) => {
            // If another liveness probe is pending, ignore this response and wait for the next one.
            if outbox.on_ack(&subject) {
                client.reregister_hidden_instances();
            }
        }
        (WatcherTask::Service(service), true) => {
            let cost = now.saturating_duration_since(at);
            client.metrics().record_ack(cost);
            client.record_known_state(service, state);
            outbox.on_ack(&subject);
        }
        (WatcherTask::Service(service), false) => {
            client.metrics().failed.fetch_add(1, Relaxed);
            if client.earliest_push(service).is_some() {
                outbox.on_failure(&subject, now);
            } else {
                outbox.cancel_sent_push(&subject);
            }
        }
        (WatcherTask::Proof, false) => drop(outbox.on_failure(&subject, now)),
    }
}

/// Adds changed services to the outbox.
fn enqueue_changes(client: &NamingClient, due: MarkedItems<WatcherTask>, outbox: &mut Outbox<WatcherTask>) {
    // Changes for naming clients always name individual services, never "all".
    let ItemSelection::Some(subjects) = due.which else {
        return;
    };
    for subject in subjects {
        match &subject {
            WatcherTask::Proof => outbox.mark_pending(subject, due.since),
            WatcherTask::Service(service) => enqueue_service(client, service.clone(), due.since, outbox),
        }
    }
}

fn enqueue_service(
    client: &NamingClient,
    service: ServiceKey,
    since: Instant,
    outbox: &mut Outbox<WatcherTask>,
) {
    match client.earliest_push(&service) {
        Some(at) if at > clock::now() => {
            outbox.mark_pending_after_delay(WatcherTask::Service(service), since, at)
        }
        Some(_) => outbox.mark_pending(WatcherTask::Service(service), since),
        None => {}
    }
}

#[cfg(test)]
mod tests;
