//! Notifications about changes of configs over a gRPC connection, as in Nacos 2.
//!
//! A client sends *listen requests*. Each lists configs, with the MD5 of the content that the client has. The response
//! lists those that differ on this node. Later changes are reported by *notifications*. A notification only names the
//! config, which the client then reads.
//!
//! # Rules, and their reasons
//! 1. *Each config is first registered and then compared.* So a change between the two steps is not lost: it is in the
//!    response or causes a notification.
//! 2. *Before this node reports a change, it makes sure that it is up to date* by a ReadIndex (`read_index`). Otherwise
//!    the client could read an older version than it has. The ReadIndex is omitted if the client cannot know more than
//!    this node: the config is not new on the connection, and its MD5 is the one that the client reported last or the
//!    current one of this node. So it is needed after reconnects, not at every change. Without a leader it fails, and
//!    the change is reported later.
//! 3. *A notification is sent after the change is visible on this node*, because the client reads the config
//!    immediately.
//! 4. *After a notification, the client's version is unknown until its next listen request*, which the Go and Python
//!    SDKs send only seconds later. Suppose a client has reported A, and the config changes to B and back to A. The
//!    client is notified of both changes, because it may have read B.
//! 5. *No notification is sent during a listen request or shortly after its response.* SDKs would lose it. When the
//!    response arrives, the Go SDK (2.3.5) marks all configs of the request as up to date, and does not compare them
//!    for minutes. The Python SDK (2.0, 3.2) does the same for a config that it reads because of the response.
//! 6. *A client that was notified but has not refreshed is reminded* a few times ([`RenotifySchedule`]), because the Go
//!    SDK may take longer to process a large response than notifications are held back. A client refreshes by listening
//!    to the config again, as nearly all SDKs do, or by reading it over this connection, as the Rust SDK does.
//! 7. *After a reconnect, the Rust SDK does not report its configs for up to a minute.* Until then it is notified of
//!    every change in its namespace (`rust_sdk`).
//! 8. *A missing config is reported only if this cluster has deleted it* ([`ServedMd5::Unknown`]).

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use self::rust_sdk::{SpeculativeChanges, UnreportedListens, enqueue_speculative};
use super::Configs;
use super::injected_bugs;
use super::listen::{ClientNamespaceSpelling, ConfigStateSource, ListenedConfig};
use crate::base::read_index::ReadPoint;
use crate::secret_resolver::ServedMd5;
use domain::config::ClientConfigVersion;
use domain::config::gray::STABLE_ONLY_LABEL;
use domain::model::{ConfigKey, Md5};
use domain::secret::SecretReader;
use engine::clock;
use engine::error::{Error, Result};
use engine::metrics;
use engine::push::{
    ClientConfigWatches, ConfigPush, ConfigWatcher, DirtyItems, InFlightPushes, ItemSelection, Outbox,
    PushFailureAction, RenotifySchedule, Slot, TooManyWatches,
};

mod denied_configs;
mod rust_sdk;

pub use rust_sdk::ListenerInfo;

/// Maximum number of configs that a connection may listen to. Some SDKs open one connection for every 3,000, others use
/// a single one.
pub const WATCHED_CONFIGS_MAX: usize = 100_000;

/// Timeout for a listen request that needs a leader. SDKs wait 3 s for the response.
const LISTEN_TIMEOUT: Duration = Duration::from_millis(2_500);

/// Timeout for the ReadIndex that precedes notifications, after which it is retried. A shorter timeout would only cause
/// more warnings in the log.
const READ_INDEX_TIMEOUT: Duration = Duration::from_secs(10);

/// Backoff after a ReadIndex that failed immediately.
const READ_INDEX_BACKOFF: Duration = Duration::from_millis(100);

/// Delay between the end of a listen request and the next notification. The response must arrive first, and the client
/// then reads the configs listed in it.
const POST_RESPONSE_DELAY: Duration = Duration::from_millis(20);

/// Maximum time for which notifications are held back, even if the client sends listen requests continuously.
const NOTIFICATION_DELAY_MAX: Duration = Duration::from_secs(3);

/// Number of configs that are registered or compared before the task yields; this takes about 100 µs.
const KEYS_PER_YIELD: usize = 256;

/// The configs that a connection listens to.
#[derive(Debug)]
pub struct ConfigWatch {
    watcher: Arc<ConfigWatcher>,
    inner: Mutex<ConfigWatchState>,
    listens: watch::Sender<ListenActivity>,
    /// True if the client ignores the response to a listen request for a single config.
    ignores_listen_response: bool,
    /// Set while a reconnected Rust SDK client may be listening to configs for which it has not yet sent a listen
    /// request.
    unreported: Option<UnreportedListens>,
}

/// Tracks the listen requests of a connection, so that notifications can wait for them.
#[derive(Debug, Default)]
struct ListenActivity {
    in_flight: usize,
    /// When the last listen request ended.
    ended: Option<Instant>,
}

/// A listen request in progress.
struct ListenGuard<'a>(&'a ConfigWatch);

impl Drop for ListenGuard<'_> {
    fn drop(&mut self) {
        self.0.listens.send_modify(|listens| {
            listens.in_flight -= 1;
            listens.ended = Some(clock::now());
        });
    }
}

#[derive(Debug)]
struct ConfigWatchState {
    watch: ClientConfigWatches,
    /// Index into `watched`, by config key. A B-tree is used because a hash table that has just doubled would
    /// use more memory than the rest of a listener's state.
    by_key: BTreeMap<ConfigKey, Slot>,
    /// The watched configs, indexed by watch slot ID.
    watched: Vec<Option<WatchedConfig>>,
    /// The watched configs that the client may not read, each with the client's cached version. The client is not
    /// notified of them until it has permission.
    withheld: HashMap<ConfigKey, ClientConfigVersion>,
    /// Notifications and responses must wait for a ReadIndex that began after this read point. `None` while there are
    /// no watches.
    read_point: Option<ReadPoint>,
    /// The client's spelling of the namespace ID in its most recently added config listener.
    spelling: Arc<ClientNamespaceSpelling>,
}

#[derive(Debug)]
struct WatchedConfig {
    key: ConfigKey,
    /// The namespace ID as the client sent it. Shared with the client's other configs, which are usually in
    /// the same namespace.
    spelling: Arc<ClientNamespaceSpelling>,
    /// True if the client was notified since its last listen request, so this node does not know which version the
    /// client has.
    was_notified: bool,
    /// True if the client was notified and has neither listened to the config again nor read it since.
    is_refresh_pending: bool,
}

/// Sends notifications to a client.
pub trait ConfigPusher: Sized {
    /// True if the client may be notified of a config that it does not listen to.
    fn may_notify(&self, key: &ConfigKey) -> bool;

    /// Sends a notification when the future is first polled. Completes with true if the client has acknowledged it, and
    /// with false if it has not within a few seconds or if sending failed.
    fn send_notification(
        &self,
        notice: ConfigNotification<'_>,
    ) -> impl Future<Output = bool> + Send + 'static + use<Self>;
}

/// A notification that a config has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConfigNotification<'a> {
    /// The config that has changed.
    pub key: &'a ConfigKey,
    /// The namespace ID as the client sent it; empty if it sent none.
    pub namespace: &'a str,
}

/// The client has not acknowledged a notification after all retries and must be disconnected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the client did not acknowledge a config change notification")]
pub struct ClientUnresponsive;

impl Configs {
    /// Creates the empty config watch state of a connection. Dropping it removes all its watches.
    pub fn open_watch(&self, who: &ListenerInfo<'_>, login: Arc<dyn SecretReader>) -> ConfigWatch {
        if who.reads_stored_content() {
            let labels = Arc::new([(STABLE_ONLY_LABEL.into(), "true".into())].into());
            let who = ListenerInfo {
                labels: Some(&labels),
                ..*who
            };
            let watch = ConfigWatch::new(&self.push, &who, self.read_index.read_point());
            watch.watcher.set_tool_login(login);
            return watch;
        }
        let watch = ConfigWatch::new(&self.push, who, self.read_index.read_point());
        watch.watcher.set_secret_reader(login);
        watch
    }

    /// Adds config watches to a connection, or updates the config versions that its client has. Returns the
    /// configs that differ from these versions, in the order of the request.
    ///
    /// # Errors
    /// `Overloaded`: there are too many watches; those added so far stay. `Unavailable`: a config differs, and there is
    /// no leader to confirm that this node has the newer version; all watches were added.
    ///
    /// # Cancel safety
    /// Watches that were added stay.
    pub async fn listen(
        &self,
        watch: &ConfigWatch,
        mut entries: Vec<ListenedConfig>,
        tag: Option<&str>,
    ) -> Result<Vec<ListenedConfig>> {
        let deadline = clock::now() + LISTEN_TIMEOUT.min(self.log.write_timeout());
        watch.watcher.set_tag(tag);
        injected_bugs::inject_listen_bug(self, &watch.watcher, &mut entries);
        let response = listen(self, watch, entries, deadline).await;
        if let Err(Error::Overloaded(_)) = response {
            self.push.metrics.refused.fetch_add(1, Relaxed);
        }
        response
    }

    /// Sends notifications to a connection as long as it exists.
    ///
    /// # Errors
    /// Returns only if the client does not acknowledge.
    ///
    /// # Cancel safety
    /// The future must be dropped together with the connection. Notifications that were not sent are lost.
    pub async fn run_notifier(&self, watch: &ConfigWatch, pusher: &impl ConfigPusher) -> ClientUnresponsive {
        deliver_notifications(self, watch, pusher, &self.push.metrics, &self.metrics.grpc.pushes).await
    }
}

impl ConfigWatch {
    /// Creates the watch state of a connection that was opened at `came`. The client may have received its versions
    /// from another node that is ahead of this one.
    fn new(push: &Arc<ConfigPush>, who: &ListenerInfo<'_>, came: ReadPoint) -> ConfigWatch {
        let watch = push.register_client(who.id, who.ip, who.tag, who.labels.cloned());
        let unreported = UnreportedListens::for_client(who, push);
        ConfigWatch {
            watcher: Arc::clone(watch.watcher()),
            inner: Mutex::new(ConfigWatchState {
                watch,
                by_key: BTreeMap::new(),
                watched: Vec::new(),
                withheld: HashMap::new(),
                read_point: unreported.is_some().then_some(came),
                spelling: Arc::new(ClientNamespaceSpelling::Absent),
            }),
            listens: watch::Sender::default(),
            ignores_listen_response: who.ignores_listen_response(),
            unreported,
        }
    }

    fn begin_listen(&self) -> ListenGuard<'_> {
        self.listens.send_modify(|listens| listens.in_flight += 1);
        ListenGuard(self)
    }

    /// Waits until all listen requests have completed and the client has had time to handle the last response.
    async fn wait_for_listen_requests(&self) {
        let deadline = clock::now() + NOTIFICATION_DELAY_MAX;
        let mut listens = self.listens.subscribe();
        loop {
            let quiet = listens.wait_for(|listens| listens.in_flight == 0);
            // An error means a timeout: the channel cannot close, because `self` holds its sender.
            let Ok(Ok(last)) = tokio::time::timeout_at(deadline, quiet)
                .await
                .map(|quiet| quiet.map(|last| last.ended))
            else {
                return;
            };
            // A notification can also be lost while the client handles the response, so wait a little longer.
            let Some(ended) = last else { return };
            let until = (ended + POST_RESPONSE_DELAY).min(deadline);
            if clock::now() >= until {
                return;
            }
            // Another listen request may have begun in the meantime.
            tokio::time::sleep_until(until).await;
        }
    }

    /// Removes watches. Configs without a watch are ignored.
    pub fn unlisten<'a>(&self, keys: impl Iterator<Item = &'a ConfigKey>) {
        // The lock is taken for each config separately: a request may name 10,000, and notifications must not wait for
        // all of them.
        for key in keys {
            self.inner.lock().remove(key);
        }
    }

    /// Records that the client reads a config over this connection, so its notification need not be resent.
    /// Returns whether [`Self::record_received`] must be called: the client was notified, and may report its
    /// new version only minutes later.
    pub fn record_read(&self, key: &ConfigKey) -> bool {
        let mut inner = self.inner.lock();
        let Some(watched) = inner.watched_mut(key) else {
            return false;
        };
        watched.is_refresh_pending = false;
        watched.was_notified || self.ignores_listen_response
    }

    /// Records that the client has received this version of a config.
    pub fn record_received(&self, key: &ConfigKey, md5: Md5) {
        if let Some(slot) = self.inner.lock().by_key.get(key) {
            self.watcher.set_fetched_md5(*slot, Some(md5));
        }
    }

    /// True if the client was notified of this config and has not refreshed it since.
    fn is_refresh_pending(&self, key: &ConfigKey) -> bool {
        self.inner
            .lock()
            .active_watch_mut(key)
            .is_some_and(|watched| watched.is_refresh_pending)
    }

    /// The configs that the connection listens to.
    pub fn keys(&self) -> Vec<ConfigKey> {
        self.inner.lock().by_key.keys().cloned().collect()
    }

    /// Number of watches.
    pub fn len(&self) -> usize {
        self.inner.lock().by_key.len()
    }

    /// True if there are no watches.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Queues a change notification for clients that may ignore the change in the listen response (the Rust
    /// SDK).
    fn notify_if_response_ignored(&self, key: &ConfigKey) {
        if self.ignores_listen_response
            && let Some(slot) = self.inner.lock().by_key.get(key).copied()
        {
            self.watcher.mark_changed(slot, clock::now());
        }
    }

    /// A notification for a config; `None` if the client no longer listens to it, or may not read it.
    fn send_notification<C: ConfigPusher>(
        &self,
        key: &ConfigKey,
        pusher: &C,
    ) -> Option<impl Future<Output = bool> + Send + 'static + use<C>> {
        let mut inner = self.inner.lock();
        if inner.withheld.contains_key(key) {
            return None;
        }
        let namespace = match inner.watched_mut(key) {
            Some(watched) => watched.spelling.as_sent(&watched.key),
            None => self.unreported.as_ref()?.client_namespace_id(key)?,
        };
        Some(pusher.send_notification(ConfigNotification { key, namespace }))
    }
}

impl ConfigWatchState {
    /// Adds or updates watches with the versions that the client has. `asked` is a read point taken before the
    /// client's request. The listeners of all clients are locked once, so the batch must be small.
    ///
    /// # Errors
    /// There are too many watches; those added so far stay.
    fn upsert_watches(
        &mut self,
        truth: &impl ConfigStateSource,
        entries: &mut [ListenedConfig],
        asked: ReadPoint,
    ) -> std::result::Result<(), TooManyWatches> {
        let watcher = Arc::clone(self.watch.watcher());
        let mut updated = Vec::new();
        let mut batch = self.watch.batch();
        let result = entries.iter_mut().try_for_each(|entry| {
            self.withheld.remove(&entry.key);
            if *self.spelling != entry.spelling {
                self.spelling = Arc::new(entry.spelling.clone());
            }
            let slot = match self.by_key.get_key_value(&entry.key) {
                Some((key, &slot)) => {
                    // Share one allocation of the config key among all watches of the config.
                    entry.key = key.clone();
                    watcher.set_fetched_md5(slot, None);
                    updated.extend(batch.set_client_version(slot, entry.seen).then(|| entry.clone()));
                    slot
                }
                None if self.by_key.len() >= WATCHED_CONFIGS_MAX => {
                    return Err(TooManyWatches);
                }
                None => {
                    let slot = batch.add(&mut entry.key, entry.seen)?;
                    self.by_key.insert(entry.key.clone(), slot);
                    self.read_point = self.read_point.max(Some(asked));
                    slot
                }
            };
            if self.watched.capacity() <= slot.0 {
                // Grow in small steps: doubling would leave up to half of the memory unused.
                self.watched.reserve_exact(slot.0 / 4 + 4);
            }
            if self.watched.len() <= slot.0 {
                self.watched.resize_with(slot.0 + 1, || None);
            }
            if let Some(watched) = self.watched.get_mut(slot.0) {
                *watched = Some(WatchedConfig {
                    key: entry.key.clone(),
                    spelling: Arc::clone(&self.spelling),
                    was_notified: false,
                    is_refresh_pending: false,
                });
            }
            Ok(())
        });
        drop(batch);
        let may_be_newer = |entry: &ListenedConfig| {
            truth
                .md5_for_watcher(&entry.key, &watcher)
                .may_be_older_than(entry.seen)
        };
        if updated.iter().any(may_be_newer) {
            self.read_point = self.read_point.max(Some(asked));
        }
        result
    }

    fn watched_mut(&mut self, key: &ConfigKey) -> Option<&mut WatchedConfig> {
        let slot = self.by_key.get(key)?;
        self.watched.get_mut(slot.0)?.as_mut()
    }

    /// Like [`ConfigWatchState::watched_mut`], but `None` if the client may not read the config.
    fn active_watch_mut(&mut self, key: &ConfigKey) -> Option<&mut WatchedConfig> {
        if self.withheld.contains_key(key) {
            return None;
        }
        self.watched_mut(key)
    }

    /// True if the client has the version that it would see on this node, or must not be told to read it.
    fn client_is_current(&self, truth: &impl ConfigStateSource, entry: &ListenedConfig) -> bool {
        !truth
            .md5_for_watcher(&entry.key, self.watch.watcher())
            .differs_from(entry.seen)
    }

    fn remove(&mut self, key: &ConfigKey) {
        self.withheld.remove(key);
        let Some(slot) = self.by_key.remove(key) else {
            return;
        };
        self.watch.remove(slot);
        self.watch.watcher().set_fetched_md5(slot, None);
        if let Some(watched) = self.watched.get_mut(slot.0) {
            *watched = None;
        }
    }

    /// Whether the client already has the content with its secrets resolved, for example after a password was converted
    /// to a secret. The state machine still reports a change in that case, because it cannot decrypt secrets.
    fn has_resolved_content(&self, truth: &impl ConfigStateSource, slot: Slot) -> bool {
        let watched = self.watched.get(slot.0).and_then(Option::as_ref);
        watched
            .filter(|watched| !watched.was_notified)
            .is_some_and(|watched| {
                matches!(truth.md5_for_watcher(&watched.key, self.watch.watcher()), ServedMd5::Resolved(md5)
                if self.watch.client_version(slot) == Some(ClientConfigVersion::Md5(md5)))
            })
    }

    /// Marks the config in this watch slot as notified and returns it. `None` if the watch no longer exists.
    fn mark_notified(&mut self, slot: usize) -> Option<ConfigKey> {
        let watched = self.watched.get_mut(slot)?.as_mut()?;
        watched.was_notified = true;
        watched.is_refresh_pending = true;
        Some(watched.key.clone())
    }

    /// Like [`ConfigWatchState::mark_notified`], but returns `None` if the client certainly has the current version.
    fn mark_if_possibly_stale(&mut self, truth: &impl ConfigStateSource, slot: usize) -> Option<ConfigKey> {
        let watched = self.watched.get_mut(slot)?.as_mut()?;
        if !watched.was_notified {
            let seen = self
                .watch
                .client_version(Slot(slot))
                .unwrap_or(ClientConfigVersion::Other);
            if truth
                .md5_for_watcher(&watched.key, self.watch.watcher())
                .matches(seen)
            {
                return None;
            }
        }
        watched.was_notified = true;
        watched.is_refresh_pending = true;
        Some(watched.key.clone())
    }
}

/// Handles a listen request. The order is explained at the top of this file.
async fn listen(
    truth: &impl ConfigStateSource,
    watch: &ConfigWatch,
    mut entries: Vec<ListenedConfig>,
    deadline: Instant,
) -> Result<Vec<ListenedConfig>> {
    let _listening = watch.begin_listen();
    let asked = truth.current_read_point();
    let mut anything_differs = false;
    for step in entries.chunks_mut(KEYS_PER_YIELD) {
        watch
            .inner
            .lock()
            .upsert_watches(truth, step, asked)
            .map_err(|full| Error::Overloaded(full.to_string()))?;
        anything_differs |= !changed_entries(truth, watch, step, false).is_empty();
        tokio::task::consume_budget().await;
    }
    if !anything_differs {
        return Ok(Vec::new());
    }
    if let [only] = &*entries {
        watch.notify_if_response_ignored(&only.key);
    }
    let asked = watch.inner.lock().read_point.unwrap_or(asked);
    truth.wait_until_caught_up(asked, deadline).await?;
    // Compare again to include changes that were applied during the ReadIndex wait. Their notifications are
    // redundant but harmless.
    let mut changed = Vec::new();
    for step in entries.chunks(KEYS_PER_YIELD) {
        changed.extend(changed_entries(truth, watch, step, true).into_iter().cloned());
        tokio::task::consume_budget().await;
    }
    Ok(changed)
}

/// The configs that differ from what the client has. With `marks_notified`, they are marked as reported to the client.
fn changed_entries<'a>(
    truth: &impl ConfigStateSource,
    watch: &ConfigWatch,
    entries: &'a [ListenedConfig],
    marks_notified: bool,
) -> Vec<&'a ListenedConfig> {
    let mut inner = watch.inner.lock();
    let differ = entries
        .iter()
        .filter(|entry| !inner.client_is_current(truth, entry));
    let differ: Vec<_> = differ.collect();
    if marks_notified {
        for entry in &differ {
            if let Some(slot) = inner.by_key.get(&entry.key).copied() {
                drop(inner.mark_notified(slot.0));
            }
        }
    }
    differ
}

/// Sends notifications until the client fails to acknowledge.
async fn deliver_notifications(
    truth: &impl ConfigStateSource,
    watch: &ConfigWatch,
    pusher: &impl ConfigPusher,
    metrics: &metrics::ConfigPushMetrics,
    pushes: &metrics::PushOutcomeCounters,
) -> ClientUnresponsive {
    let mut outbox = Outbox::default();
    let mut in_flight = InFlightPushes::default();
    let mut reminders = RenotifySchedule::default();
    let mut guesses = watch
        .unreported
        .as_ref()
        .and_then(UnreportedListens::take_speculative_changes);
    loop {
        while let Some((key, since)) = outbox.take_next_push() {
            if truth.md5_for_watcher(&key, &watch.watcher) == ServedMd5::Unknown {
                outbox.cancel_sent_push(&key);
                continue;
            }
            match watch.send_notification(&key, pusher) {
                Some(push) => {
                    in_flight.add(key, push);
                    metrics
                        .delay
                        .observe(clock::now().saturating_duration_since(since));
                    metrics.notifications.fetch_add(1, Relaxed);
                }
                None => outbox.cancel_sent_push(&key),
            }
        }
        pushes.retried.fetch_add(outbox.take_retry_count(), Relaxed);
        let rest_ends = outbox.next_deadline();
        let reminds_at = reminders.next_deadline();
        tokio::select! {
            due = watch.watcher.wait_for_changes() => {
                watch.wait_for_listen_requests().await;
                wait_for_read_index(truth, watch).await;
                enqueue_changes(truth, watch, due, &mut outbox, &mut reminders).await;
            }
            mut changed = SpeculativeChanges::next(&mut guesses) => {
                changed.retain(|key| pusher.may_notify(key));
                watch.wait_for_listen_requests().await;
                wait_for_read_index(truth, watch).await;
                enqueue_speculative(watch, changed, &mut outbox);
            }
            ended = in_flight.next_completed() => for (key, taken) in ended {
                if taken {
                    outbox.on_ack(&key);
                    reminders.on_ack(&key, clock::now());
                } else if watch.inner.lock().active_watch_mut(&key).is_none() {
                    outbox.cancel_sent_push(&key);
                } else if outbox.on_failure(&key, clock::now()) == PushFailureAction::GiveUp {
                    pushes.abandoned.fetch_add(1, Relaxed);
                    return ClientUnresponsive;
                }
            },
            () = tokio::time::sleep_until(rest_ends.unwrap_or_else(clock::now)), if rest_ends.is_some() => {
                outbox.release_due_retries(clock::now());
            }
            () = tokio::time::sleep_until(reminds_at.unwrap_or_else(clock::now)), if reminds_at.is_some() => {
                watch.wait_for_listen_requests().await;
                pushes.retried.fetch_add(resend_due_notification(watch, &mut outbox, &mut reminders), Relaxed);
            }
        }
    }
}

/// Resends a change notification that the client has not acted on, if one is due. Returns the number resent.
fn resend_due_notification(
    watch: &ConfigWatch,
    outbox: &mut Outbox<ConfigKey>,
    reminders: &mut RenotifySchedule<ConfigKey>,
) -> u64 {
    let now = clock::now();
    while let Some(key) = reminders.take_due(now) {
        if watch.is_refresh_pending(&key) {
            outbox.enqueue(key, now);
            reminders.throttle(now);
            return 1;
        }
        reminders.cancel(&key);
    }
    0
}

/// Waits until this node is at least as up to date as every version that the client has reported.
async fn wait_for_read_index(truth: &impl ConfigStateSource, watch: &ConfigWatch) {
    loop {
        let Some(asked) = watch.inner.lock().read_point else {
            return;
        };
        let deadline = clock::now() + READ_INDEX_TIMEOUT;
        match truth.wait_until_caught_up(asked, deadline).await {
            // If another listen request has set a newer read point in the meantime, wait again.
            Ok(()) if watch.inner.lock().read_point == Some(asked) => return,
            Ok(()) => {}
            Err(_not_now) => tokio::time::sleep(READ_INDEX_BACKOFF).await,
        }
    }
}

/// Adds changed configs to the connection's notification queue.
async fn enqueue_changes(
    truth: &impl ConfigStateSource,
    watch: &ConfigWatch,
    due: DirtyItems<Slot>,
    outbox: &mut Outbox<ConfigKey>,
    reminders: &mut RenotifySchedule<ConfigKey>,
) {
    match due.selection {
        ItemSelection::Some(slots) => {
            let mut inner = watch.inner.lock();
            for slot in slots {
                if !inner.has_resolved_content(truth, slot)
                    && let Some(key) = inner.mark_notified(slot.0)
                {
                    reminders.cancel(&key);
                    outbox.enqueue(key, due.since);
                }
            }
        }
        ItemSelection::All => {
            let mut from = 0;
            let mut end = 1;
            while from < end {
                {
                    let mut inner = watch.inner.lock();
                    end = inner.watched.len();
                    for slot in from..end.min(from + KEYS_PER_YIELD) {
                        if let Some(key) = inner.mark_if_possibly_stale(truth, slot) {
                            reminders.cancel(&key);
                            outbox.enqueue(key, due.since);
                        }
                    }
                }
                from += KEYS_PER_YIELD;
                tokio::task::consume_budget().await;
            }
        }
    }
}

#[cfg(test)]
mod tests;
