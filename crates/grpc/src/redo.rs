//! Retries registrations and subscriptions that were rejected for a temporary reason.
//!
//! The Go SDK sends them once per connection and treats a 503 as success, so its application would silently be missing
//! from the registry. The node therefore stores the newest rejected request for each service and retries it as if the
//! client had sent it: admission and permissions are checked again. A later request for the service, or the end of the
//! connection, cancels the retry.

use std::collections::HashMap;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use parking_lot::Mutex;
use proto::nacos::naming::{BatchInstanceRequest, InstanceRequest, SubscribeServiceRequest};
use proto::nacos::{Message as _, Payload, Text};
use rand::seq::SliceRandom as _;
use serde::Deserialize;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::connection::Client;
use super::dispatch::{EncodedResponse, HandlerEntry};
use super::handlers;
use domain::model::ServiceKey;
use engine::capacity::{MemoryBudget, MemoryReservation};

/// SDK versions that were tested to retry rejected requests themselves.
const RETRYING_SDKS: [&str; 3] = [
    "Nacos-Java-Client:v2.5.",
    "Nacos-Java-Client:v3.",
    "Nacos-Python-Client:v3.2.",
];

/// Delay before the first round of retries. It doubles with each round and includes jitter.
const RETRY_DELAY_MIN: Duration = Duration::from_secs(1);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(8);

/// Maximum size of the rejected requests stored for retry for one connection.
const CONNECTION_BYTES_MAX: usize = 8 << 20;
/// Memory overhead of a request stored for retry, in addition to its message.
const OVERHEAD_BYTES: usize = 512;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum RedoRequestKind {
    Registration,
    Subscription,
}

/// Request kind and service. Only the newest request with each key is retried.
type RedoKey = (RedoRequestKind, ServiceKey);

/// Tracks one connection's registration and subscription requests that are in progress or await a retry.
#[derive(Debug)]
struct RedoTracker {
    state: Mutex<RedoState>,
    bytes: Arc<Semaphore>,
}

#[derive(Debug, Default)]
struct RedoState {
    last_id: u64,
    /// The ID of the newest request for each key, and the request itself once it has been rejected.
    requests: HashMap<RedoKey, (u64, Option<RejectedRequest>)>,
    /// A request that began while no other was tracked, which is the usual case. Computing its `RedoKey` requires
    /// parsing the message again, so it enters `requests` only if it is rejected or another request begins.
    unparsed: Option<(u64, RedoRequestKind, Payload)>,
    /// Whether a rejected request exceeded the memory budget.
    has_overflowed: bool,
    is_retrying: bool,
}

#[derive(Debug)]
struct RejectedRequest {
    handler: &'static HandlerEntry,
    payload: Payload,
    _permits: (OwnedSemaphorePermit, MemoryReservation),
}

/// A tracked request in progress. Dropping it stops the tracking, unless the request was stored for a retry.
#[derive(Debug)]
pub(super) struct TrackedRequest {
    redo: Arc<RedoTracker>,
    kind: RedoRequestKind,
    /// `None` if the message has not been parsed.
    key: Option<RedoKey>,
    id: u64,
    handler: &'static HandlerEntry,
    payload: Payload,
}

/// Parses the key of a request. `None` if the request is invalid.
fn parse_key(kind: RedoRequestKind, payload: &Payload) -> Option<RedoKey> {
    #[derive(Default, Deserialize)]
    #[serde(rename_all = "camelCase", default)]
    struct ServiceNameFields<'a> {
        namespace: Option<Text<'a>>,
        group_name: Option<Text<'a>>,
        service_name: Text<'a>,
    }
    let named: ServiceNameFields<'_> = payload.read().ok()?;
    let namespace = named.namespace.unwrap_or_default();
    let group = named.group_name.unwrap_or_default();
    Some((
        kind,
        handlers::service_key(&namespace, &group, &named.service_name).ok()?,
    ))
}

/// Starts tracking a request, and cancels the retries of earlier requests for the same service. Returns `None` for a
/// request that is never retried.
pub(super) fn track_request(
    client: &Client,
    handler: &'static HandlerEntry,
    payload: &Payload,
) -> Option<TrackedRequest> {
    let kind = match handler.name {
        InstanceRequest::TYPE | BatchInstanceRequest::TYPE => RedoRequestKind::Registration,
        SubscribeServiceRequest::TYPE => RedoRequestKind::Subscription,
        _ => return None,
    };
    if RETRYING_SDKS
        .iter()
        .any(|sdk| client.setup.version.starts_with(sdk))
    {
        return None;
    }
    let redo = client.get_or_init_extension(|| RedoTracker {
        state: Mutex::default(),
        bytes: Arc::new(Semaphore::new(CONNECTION_BYTES_MAX)),
    })?;
    let mut state = redo.state.lock();
    state.last_id += 1;
    let id = state.last_id;
    state.insert_unparsed();
    let key = if state.requests.is_empty() {
        state.unparsed = Some((id, kind, payload.clone()));
        None
    } else {
        let key = parse_key(kind, payload)?;
        state.requests.insert(key.clone(), (id, None));
        Some(key)
    };
    drop(state);
    Some(TrackedRequest {
        redo,
        kind,
        key,
        id,
        handler,
        payload: payload.clone(),
    })
}

impl TrackedRequest {
    fn key(&self) -> Option<RedoKey> {
        self.key.clone().or_else(|| parse_key(self.kind, &self.payload))
    }

    /// Stores the rejected request in the budget of the node. Returns the retry task, unless one is already running.
    pub(super) fn store_for_retry(self, budget: &MemoryBudget) -> Option<RetryTask> {
        let mut state = self.redo.state.lock();
        state.insert_unparsed();
        let (_, slot) = state
            .requests
            .get_mut(&self.key()?)
            .filter(|(id, _)| *id == self.id)?;
        let bytes = self.payload.size_bytes() + OVERHEAD_BYTES;
        let permits = u32::try_from(bytes).unwrap_or(u32::MAX);
        let own = Arc::clone(&self.redo.bytes).try_acquire_many_owned(permits).ok();
        *slot = own.zip(budget.try_reserve(bytes)).map(|charges| RejectedRequest {
            handler: self.handler,
            payload: self.payload.clone_without_buffer(),
            _permits: charges,
        });
        state.has_overflowed |= slot.is_none();
        let is_running = std::mem::replace(&mut state.is_retrying, true);
        (!is_running).then(|| RetryTask(Arc::clone(&self.redo)))
    }
}

impl Drop for TrackedRequest {
    fn drop(&mut self) {
        let mut state = self.redo.state.lock();
        if state.unparsed.take_if(|(id, ..)| *id == self.id).is_none()
            && let Some(key) = self.key()
            && matches!(state.requests.get(&key), Some((id, None)) if *id == self.id)
        {
            state.requests.remove(&key);
        }
    }
}

/// The task that retries the rejected requests of a connection.
#[derive(Debug)]
pub(super) struct RetryTask(Arc<RedoTracker>);

impl RetryTask {
    /// Retries the rejected requests until none is left or the client has disconnected. `handle` executes one request.
    pub(super) async fn run<F: Future<Output = EncodedResponse>>(
        self,
        client: &Client,
        handle: impl Fn(&'static HandlerEntry, Payload) -> F,
    ) {
        let mut pause = RETRY_DELAY_MIN;
        loop {
            tokio::time::sleep(pause.mul_f64(rand::random_range(1.0..1.5))).await;
            pause = (pause * 2).min(RETRY_DELAY_MAX);
            if client.is_unregistered() {
                return;
            }
            // After one rejection, skip the other requests of that kind until the next retry round, to limit the load
            // on an overloaded node.
            let mut blocked = Vec::new();
            for (key, id) in self.0.shuffled_rejected_requests() {
                if !blocked.contains(&key.0)
                    && self
                        .retry_request(client, &key, id, &handle)
                        .await
                        .is_some_and(|response| response.is_temporary)
                {
                    blocked.push(key.0);
                }
            }
            let mut state = self.0.state.lock();
            if state.requests.values().all(|(_, rejected)| rejected.is_none()) {
                state.is_retrying = false;
                state.requests.shrink_to_fit();
                if std::mem::take(&mut state.has_overflowed) {
                    // Some rejected requests could not be stored, so force a reconnect: the SDK then resends all its
                    // registrations and subscriptions.
                    handlers::expect_move(client);
                    client.close();
                }
                return;
            }
        }
    }

    /// Retries a request. `None` if it was cancelled.
    async fn retry_request<F: Future<Output = EncodedResponse>>(
        &self,
        client: &Client,
        key: &RedoKey,
        id: u64,
        handle: &impl Fn(&'static HandlerEntry, Payload) -> F,
    ) -> Option<EncodedResponse> {
        let (row, payload) = self
            .0
            .state
            .lock()
            .rejected_request(key, id)
            .map(|rejected| (rejected.handler, rejected.payload.clone()))?;
        let mut attempt = pin!(handle(row, payload));
        poll_fn(|context| {
            // The lock is held while the handler runs, so that the retry cannot take effect after a deregistration has
            // cancelled it.
            let mut state = self.0.state.lock();
            if state.rejected_request(key, id).is_none() {
                return Poll::Ready(None);
            }
            let response = std::task::ready!(attempt.as_mut().poll(context));
            if !response.is_temporary {
                state.requests.remove(key);
            }
            if response.succeeded && key.0 == RedoRequestKind::Subscription {
                // The client does not receive the response to a retry, so the service is pushed instead.
                handlers::push_service(client, &key.1);
            }
            Poll::Ready(Some(response))
        })
        .await
    }
}

impl RedoTracker {
    fn shuffled_rejected_requests(&self) -> Vec<(RedoKey, u64)> {
        let state = self.state.lock();
        let rejected = state
            .requests
            .iter()
            .filter(|(_, (_, rejected))| rejected.is_some());
        let mut rejected: Vec<_> = rejected.map(|(key, (id, _))| (key.clone(), *id)).collect();
        rejected.shuffle(&mut rand::rng());
        rejected
    }
}

impl RedoState {
    fn insert_unparsed(&mut self) {
        if let Some((id, kind, payload)) = self.unparsed.take()
            && let Some(key) = parse_key(kind, &payload)
        {
            self.requests.insert(key, (id, None));
        }
    }

    fn rejected_request(&self, key: &RedoKey, id: u64) -> Option<&RejectedRequest> {
        self.requests
            .get(key)
            .filter(|(newest, _)| *newest == id)?
            .1
            .as_ref()
    }
}
