//! Pushes changed services to a connected client, and checks whether the client is alive.
//!
//! - For each service there is at most one unacknowledged push. The content of a push is determined when it is sent,
//!   including on retries. A client therefore never receives an old list after a newer one, however slow it is, and
//!   always receives the last change.
//! - A client that does not accept or acknowledge pushes delays no other client. It costs one dirty flag for each
//!   changed service and receives the current lists later.
//! - A connection carries one large list at a time. The next one is built after the acknowledgement.
//! - An instance list that the client already has, from a response or from a push that covered several changes, is not
//!   pushed. Only the lists of a new connection are repeated, because its client may have ignored them.
//! - During a subscription storm, the pushes to a client are sent in batches, so that they share a system call and
//!   superseded lists are skipped.
//! - Until this node has loaded all instances, nothing is pushed, because clients would trust an empty list.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use tokio::time::Instant;

use super::client::{ListRepeats, NamingClient};
use super::subscribers::Subscribers;
use domain::model::ServiceKey;
use domain::naming::Timestamp;
use engine::clock;
use engine::push::{DirtyItems, InFlightPushes, ItemSelection, Outbox, PushRetryPolicy, WatcherTask};
use engine::shared_json::SharedJson;

/// Sends messages to a client.
pub trait NamingPusher: Sized {
    /// Sends the JSON of a service after the future is first polled. Completes with true if the client has acknowledged
    /// it, and with false if it has not within a few seconds or if sending failed.
    fn send_notification(
        &self,
        service: SharedJson,
    ) -> impl Future<Output = bool> + Send + 'static + use<Self>;

    /// Sends a liveness probe. Completes with true once the client has responded, and with false after a few seconds.
    fn probe_liveness(&self) -> impl Future<Output = bool> + Send + 'static + use<Self>;
}

/// Maximum total size of a client's unacknowledged pushes, in bytes. Above this limit no more are sent. A single push
/// may be larger.
const UNACKNOWLEDGED_BYTES_MAX: usize = 64 << 10;
/// Maximum number of a client's unacknowledged pushes during a subscription storm. The frame queues of an HTTP/2
/// connection start with room for four frames and never shrink, so a larger batch costs memory until it closes.
const STORM_UNACKED_PUSHES_MAX: usize = 4;

/// A push in flight.
struct InFlightPush {
    subject: WatcherTask,
    /// Version of the instance list that the push contains.
    state: Timestamp,
    at: Instant,
    bytes: usize,
}

/// Pushes in flight and their total size.
#[derive(Default)]
struct UnacknowledgedPushes {
    pushes: InFlightPushes<InFlightPush>,
    bytes: usize,
}

impl UnacknowledgedPushes {
    fn add(&mut self, sent: InFlightPush, push: impl Future<Output = bool> + Send + 'static) {
        self.bytes += sent.bytes;
        self.pushes.add(sent, push);
    }

    /// Waits until pushes complete, and returns each with whether the client acknowledged it.
    async fn wait_for_completed(&mut self) -> Vec<(InFlightPush, bool)> {
        let ended = self.pushes.next_completed().await;
        self.bytes -= ended.iter().map(|(sent, _)| sent.bytes).sum::<usize>();
        ended
    }
}

impl Subscribers {
    /// Whether this node may push instance lists now.
    pub(super) fn may_push(&self) -> bool {
        self.registry.switches().push_enabled && self.registry.readiness.check_instances_readable().is_ok()
    }

    /// Pushes service changes to a client as long as it is connected; never returns.
    ///
    /// # Cancel safety
    /// The future must be dropped together with the connection. Changes that were not sent are lost.
    pub async fn run_push_loop(&self, client: &NamingClient, pusher: &impl NamingPusher) {
        let may_push = || self.may_push();
        run_push_loop(client, pusher, &self.metrics.grpc.pushes.retried, may_push).await;
    }
}

/// Pushes service changes to a client. While `may_push` returns false, pushes are held back;
/// afterwards the client gets the current lists.
async fn run_push_loop(
    client: &NamingClient,
    pusher: &impl NamingPusher,
    retried: &AtomicU64,
    may_push: impl Fn() -> bool,
) {
    let mut outbox = Outbox::new(PushRetryPolicy::FIXED_INTERVAL);
    let mut in_flight = UnacknowledgedPushes::default();
    let marks = &client.watcher().marks;
    // While this deadline is set, changes accumulate without waking the push task, and nothing is sent.
    let mut batch_deadline = None;
    let mut repeats = ListRepeats::new(client);
    loop {
        // The acknowledgement of an earlier push would cancel the repetition.
        let mut repeat_deadline = None;
        if in_flight.pushes.count() == 0 {
            repeats.repeat_if_due(client, clock::now());
            repeat_deadline = repeats.deadline(client);
        }
        if batch_deadline.is_none() {
            send_due_pushes(client, pusher, &mut outbox, &mut in_flight, &may_push).await;
            retried.fetch_add(outbox.take_retry_count(), Relaxed);
        }
        let deadline = batch_deadline.or(outbox.next_deadline().into_iter().chain(repeat_deadline).min());
        tokio::select! {
            changes = marks.wait_for_changes(), if batch_deadline.is_none() => {
                enqueue_changes(client, changes, &mut outbox);
                batch_deadline = client.batch_deadline();
            }
            completed = in_flight.wait_for_completed() => {
                // Pending changes are read before the probe response is processed: a deregistration that arrived before
                // the response requires a new probe.
                if let Some(changes) = marks.take() {
                    enqueue_changes(client, changes, &mut outbox);
                }
                for (push, is_acknowledged) in completed {
                    on_push_result(client, push, is_acknowledged, &mut outbox);
                }
            }
            () = sleep_until_deadline(deadline) => {
                batch_deadline = None;
                if let Some(changes) = marks.take() {
                    enqueue_changes(client, changes, &mut outbox);
                }
                outbox.release_due_retries(clock::now());
            }
        }
    }
}

/// Sleeps until the deadline, or forever if there is none.
async fn sleep_until_deadline(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => tokio::time::sleep_until(deadline).await,
        None => std::future::pending().await,
    }
}

/// Sends all pushes that are due.
async fn send_due_pushes(
    client: &NamingClient,
    pusher: &impl NamingPusher,
    outbox: &mut Outbox<WatcherTask>,
    in_flight: &mut UnacknowledgedPushes,
    may_push: &impl Fn() -> bool,
) {
    while in_flight.bytes < UNACKNOWLEDGED_BYTES_MAX
        && (in_flight.pushes.count() < STORM_UNACKED_PUSHES_MAX || client.batch_deadline().is_none())
        && let Some((subject, since)) = outbox.take_next_push()
    {
        let at = clock::now();
        match &subject {
            WatcherTask::LivenessCheck => {
                let sent = InFlightPush {
                    subject,
                    state: Timestamp::default(),
                    at,
                    bytes: 0,
                };
                in_flight.add(sent, pusher.probe_liveness());
            }
            WatcherTask::Service(service) if !may_push() || !client.is_service_loaded(service) => {
                let _again = outbox.on_failure(&subject, at);
            }
            WatcherTask::Service(service) => match client.pending_push(service).await {
                Some((state, json)) => {
                    let delay = at.saturating_duration_since(since);
                    client.metrics().delay.observe(delay);
                    let sent = InFlightPush {
                        subject,
                        state,
                        at,
                        bytes: json.size_bytes(),
                    };
                    in_flight.add(sent, pusher.send_notification(json));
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
        (WatcherTask::LivenessCheck, true) => {
            // If another liveness probe is pending, ignore this response and wait for the next one.
            if outbox.on_ack(&subject) {
                client.confirm_registrations();
            }
        }
        (WatcherTask::Service(service), true) => {
            let cost = now.saturating_duration_since(at);
            client.metrics().record_ack(cost);
            client.record_known_version(service, state);
            outbox.on_ack(&subject);
        }
        (WatcherTask::Service(service), false) => {
            client.metrics().failed.fetch_add(1, Relaxed);
            if client.earliest_push_time(service).is_some() {
                outbox.on_failure(&subject, now);
            } else {
                outbox.cancel_sent_push(&subject);
            }
        }
        (WatcherTask::LivenessCheck, false) => drop(outbox.on_failure(&subject, now)),
    }
}

/// Adds changed services to the client's push queue.
fn enqueue_changes(client: &NamingClient, due: DirtyItems<WatcherTask>, outbox: &mut Outbox<WatcherTask>) {
    // Changes for naming clients always name individual services, never "all".
    let ItemSelection::Some(subjects) = due.selection else {
        return;
    };
    for subject in subjects {
        match &subject {
            WatcherTask::LivenessCheck => outbox.enqueue(subject, due.since),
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
    match client.earliest_push_time(&service) {
        Some(at) if at > clock::now() => outbox.enqueue_delayed(WatcherTask::Service(service), since, at),
        Some(_) => outbox.enqueue(WatcherTask::Service(service), since),
        None => {}
    }
}

#[cfg(test)]
mod tests;
