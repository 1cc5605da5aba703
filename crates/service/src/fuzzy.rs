//! Fuzzy watches (Nacos 3): watches on all configs or services whose names (namespace, group, and Data ID or service
//! name) match a pattern. Clients are notified when a match is created or deleted, not when its content changes. A
//! service exists as long as it has an instance.
//!
//! With a watch, a client sends the names that it knows. It receives the diff against the existing names in batches of
//! twenty, and then each change. Both work in the same way: for each pattern, the node stores the names that the client
//! *knows*, because it has sent them or acknowledged a push, and sends the diff against the current state. The content
//! of a push is determined when it is sent, including on retries. A client therefore never receives an old state after
//! a newer one, and changes during a push are sent after it.
//!
//! A client is only notified of names that it may read. When its permissions change, it is sent the diff for the names
//! that it may now read. Names that it may no longer read are not reported as deleted, and neither are configs that this
//! cluster has never had.
//!
//! A node that lags behind first applies every write that was committed before the client's request, as for config
//! watches (`service::config::watch`).

mod watchable;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use parking_lot::Mutex;

use super::base::read_index::ReadPoint;
use super::config::listen::ConfigStateSource as _;
use super::service_layer::Services;
use crate::base::blocking::run_blocking;
use domain::access::VisibilityFilter;
use domain::model::GroupedKey;
use engine::clock;
use engine::error::{Error, Result};
use engine::push::{
    FuzzyPattern, FuzzyPush, FuzzyWatcher, FuzzyWatcherChanges, InFlightPushes, MATCHES_PER_PATTERN_MAX,
    Outbox, PushFailureAction,
};

pub use self::watchable::Watchable;

/// Maximum number of fuzzy watch patterns per connection (docs/reference/limits.md, "Names and sizes").
pub const PATTERNS_MAX: usize = 20;
/// Maximum number of config or service names in one fuzzy watch push.
const BATCH_SIZE: usize = 20;
/// Maximum number of already known names that a client may send with a fuzzy watch pattern. Additional ones
/// are ignored.
const KNOWN_NAMES_MAX: usize = 2 * MATCHES_PER_PATTERN_MAX;
/// Maximum number of attempts to search for the matches of a pattern, if concurrent changes keep invalidating the
/// result.
const SEARCH_ATTEMPTS_MAX: usize = 10;
/// ReadIndex timeout and backoff, the same as for config watches.
const READ_INDEX_TIMEOUT: Duration = Duration::from_secs(10);
const READ_INDEX_BACKOFF: Duration = Duration::from_millis(100);

/// The fuzzy watch patterns of a connection. Dropping this value cancels the watches.
#[derive(Debug)]
pub struct FuzzyWatch<K: GroupedKey> {
    push: Arc<FuzzyPush<K>>,
    number: u64,
    watcher: Arc<FuzzyWatcher<K>>,
    requests: Mutex<PatternRequests<K>>,
}

#[derive(Debug)]
struct PatternRequests<K> {
    /// The watched patterns, keyed by pattern string.
    patterns: BTreeMap<Arc<str>, RequestedPattern<K>>,
}

#[derive(Debug)]
struct RequestedPattern<K> {
    /// The client's watch request, until the push task picks it up.
    request: Option<PatternWatchRequest<K>>,
    /// Filter for the config or service names that the client has permission to see.
    visible: VisibilityFilter,
    /// True if the visibility filter has changed and the push task has not picked it up yet.
    is_changed: bool,
}

/// A client's request to watch a pattern.
#[derive(Clone, Debug)]
struct PatternWatchRequest<K> {
    pattern: FuzzyPattern,
    known: BTreeSet<K>,
    initializing: bool,
    /// A read point taken before the watch request. The node catches up to it (ReadIndex) before it pushes anything.
    read_point: ReadPoint,
}

/// All patterns of a connection, and their pending updates.
struct PatternUpdates<K> {
    patterns: BTreeSet<Arc<str>>,
    /// New client requests, each with the names that the client may see.
    requests: Vec<(Arc<str>, PatternWatchRequest<K>, VisibilityFilter)>,
    /// Updated visibility filters for the patterns that have no new watch request.
    visible: Vec<(Arc<str>, VisibilityFilter)>,
}

/// Result of a request to watch a pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PatternWatchResult {
    /// The client is notified of all matches.
    Complete,
    /// The pattern exceeds the maximum number of matches; the client is not notified of the excess matches.
    Truncated,
    /// The pattern is not watched, because the connection or the node has reached its pattern limit.
    TooMany,
}

/// Sends fuzzy watch notifications to a client.
pub trait FuzzyPusher: Sized {
    /// Sends a push when the future is first polled. Completes with true if the client has acknowledged it.
    fn send_notification(
        &self,
        push: FuzzyNotification,
    ) -> impl Future<Output = bool> + Send + 'static + use<Self>;
}

/// A fuzzy watch notification for a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FuzzyNotification {
    /// One batch of the diff between the names that the client knew and the existing ones.
    Batch {
        /// The watched pattern.
        pattern: Arc<str>,
        /// True if this batch is part of the initial sync of the fuzzy watch.
        initializing: bool,
        /// Config or service names in the Nacos format, each with whether it exists.
        contexts: Vec<(String, bool)>,
        /// The 1-based batch number, and the total number of batches.
        number: (usize, usize),
    },
    /// The initial sync of the fuzzy watch is complete.
    Finished {
        /// The watched pattern.
        pattern: Arc<str>,
    },
    /// A config or service was created (true) or deleted.
    Change(String, bool),
}

impl Services {
    /// Creates the empty fuzzy watch state of a connection.
    pub fn open_fuzzy_watch<K: Watchable>(&self) -> FuzzyWatch<K> {
        FuzzyWatch::new(K::watch_registry(self))
    }

    /// Adds a fuzzy watch pattern to a connection. `known` lists the names that the client already knows; `visible`
    /// filters the names that it may read.
    ///
    /// # Errors
    /// `Invalid`: `text` is not a valid pattern.
    pub async fn watch_fuzzy<K: Watchable>(
        self: &Arc<Self>,
        watch: &FuzzyWatch<K>,
        text: &str,
        known: impl Iterator<Item = &str>,
        initializing: bool,
        visible: VisibilityFilter,
    ) -> Result<PatternWatchResult> {
        let read_point = self.configs.current_read_point();
        let pattern = FuzzyPattern::parse(text)
            .ok_or_else(|| Error::Invalid(format!("invalid groupKeyPattern : {text}")))?;
        let known = known.take(KNOWN_NAMES_MAX).filter_map(K::from_group_key);
        let output = PatternWatchRequest {
            known: known.filter(|key| pattern.matches(key)).collect(),
            pattern,
            initializing,
            read_point,
        };
        let text: Arc<str> = text.into();
        let Some(must_search) = watch.register(&text, &output.pattern, visible) else {
            return Ok(PatternWatchResult::TooMany);
        };
        if must_search {
            self.search_pattern_matches::<K>(&text, &output.pattern).await?;
        }
        let is_over = watch.push.matching_names(&text).is_some_and(|(_, over)| over);
        watch.submit_request(text, output);
        Ok(if is_over {
            PatternWatchResult::Truncated
        } else {
            PatternWatchResult::Complete
        })
    }

    /// Searches for the matches of a pattern on the blocking thread pool, because it may scan every name in the
    /// namespace.
    async fn search_pattern_matches<K: Watchable>(
        self: &Arc<Self>,
        text: &str,
        pattern: &FuzzyPattern,
    ) -> Result<()> {
        let Some(started) = K::watch_registry(self).begin_search(text) else {
            return Ok(());
        };
        let services = Arc::clone(self);
        let pattern = pattern.clone();
        let found = run_blocking(move || K::find_matches(&services, &pattern)).await?;
        K::watch_registry(self).finish_search(text, started, found);
        Ok(())
    }

    /// Sends fuzzy watch pushes for as long as the connection is open. Returns if the client stops acknowledging them.
    ///
    /// # Cancel safety
    /// The future must be dropped together with the connection.
    pub async fn run_fuzzy_notifier<K: Watchable>(
        self: &Arc<Self>,
        watch: &FuzzyWatch<K>,
        pusher: &impl FuzzyPusher,
    ) {
        let mut teller = FuzzyNotifier::default();
        let mut in_flight = InFlightPushes::default();
        loop {
            while let Some((subject, _)) = teller.outbox.take_next_push() {
                let exists = |key: &K| K::exists(self, key);
                match teller.build_notification(&subject, exists) {
                    Some((notice, sent)) => in_flight.add((subject, sent), pusher.send_notification(notice)),
                    None => teller.outbox.cancel_sent_push(&subject),
                }
            }
            let pushes = &self.operation.metrics.grpc.pushes;
            pushes
                .retried
                .fetch_add(teller.outbox.take_retry_count(), Relaxed);
            let rest_ends = teller.outbox.next_deadline();
            tokio::select! {
                marks = watch.watcher.wait_for_changes() => {
                    self.process_fuzzy_updates(watch, &mut teller, marks).await;
                }
                ended = in_flight.next_completed() => for ((subject, sent), taken) in ended {
                    let exists = |key: &K| K::exists(self, key);
                    if teller.on_push_result(&subject, sent, taken, exists) == PushFailureAction::GiveUp {
                        pushes.abandoned.fetch_add(1, Relaxed);
                        return;
                    }
                },
                () = tokio::time::sleep_until(rest_ends.unwrap_or_else(clock::now)), if rest_ends.is_some() => {
                    teller.outbox.release_due_retries(clock::now());
                }
            }
        }
    }

    /// Processes a connection's new fuzzy watch requests and pending changes.
    async fn process_fuzzy_updates<K: Watchable>(
        self: &Arc<Self>,
        watch: &FuzzyWatch<K>,
        teller: &mut FuzzyNotifier<K>,
        marks: FuzzyWatcherChanges<K>,
    ) {
        let news = watch.take_updates();
        teller.patterns.retain(|text, _| news.patterns.contains(text));
        let asked = news.requests.iter().map(|(_, output, _)| output.read_point);
        teller.read_point = asked.chain(teller.read_point).max();
        while let Some(asked) = teller.read_point
            && K::wait_until_caught_up(self, asked, clock::now() + READ_INDEX_TIMEOUT)
                .await
                .is_err()
        {
            tokio::time::sleep(READ_INDEX_BACKOFF).await;
        }
        for (text, mut output, visible) in news.requests {
            output
                .known
                .retain(|key| K::exists(self, key) || K::may_report_absence(self, key));
            if let Some(matched) = self.matching_keys::<K>(&text, &output.pattern).await {
                teller.start_diff_sync(text, output, &matched, visible);
            }
        }
        for (text, visible) in news.visible {
            if let Some(pattern) = teller.set_visibility(&text, visible)
                && let Some(matched) = self.matching_keys::<K>(&text, &pattern).await
            {
                teller.enqueue_differences(&text, &matched);
            }
        }
        if marks.everything {
            let patterns: Vec<_> = teller.patterns();
            for (text, pattern) in patterns {
                if let Some(matched) = self.matching_keys::<K>(&text, &pattern).await {
                    teller.enqueue_differences(&text, &matched);
                }
            }
        }
        for key in marks.keys {
            let exists = K::exists(self, &key);
            teller.on_name_change(&key, exists);
        }
    }

    async fn matching_keys<K: Watchable>(
        self: &Arc<Self>,
        text: &str,
        pattern: &FuzzyPattern,
    ) -> Option<BTreeSet<K>> {
        for _ in 0..SEARCH_ATTEMPTS_MAX {
            if let Some((keys, _)) = K::watch_registry(self).matching_names(text) {
                return Some(keys);
            }
            self.search_pattern_matches::<K>(text, pattern).await.ok()?;
        }
        K::watch_registry(self).matching_names(text).map(|(keys, _)| keys)
    }
}

impl<K: GroupedKey> FuzzyWatch<K> {
    fn new(push: &Arc<FuzzyPush<K>>) -> FuzzyWatch<K> {
        FuzzyWatch {
            push: Arc::clone(push),
            number: push.allocate_client_id(),
            watcher: Arc::default(),
            requests: Mutex::new(PatternRequests {
                patterns: BTreeMap::new(),
            }),
        }
    }

    /// Registers a fuzzy watch pattern, before its matches are compared with the names that the client knows. Returns
    /// whether the matches must be searched for; `None` if the pattern limit is reached.
    fn register(&self, text: &Arc<str>, pattern: &FuzzyPattern, visible: VisibilityFilter) -> Option<bool> {
        let mut wanted = self.requests.lock();
        if !wanted.patterns.contains_key(text) && wanted.patterns.len() >= PATTERNS_MAX {
            return None;
        }
        let watched = self.push.watch(text, pattern, self.number, &self.watcher);
        let must_search = watched.ok()?;
        let wanted = wanted.patterns.entry(Arc::clone(text));
        let wanted = wanted.or_insert_with(|| RequestedPattern {
            request: None,
            visible: VisibilityFilter::deny_all(),
            is_changed: false,
        });
        wanted.update_visibility(visible);
        Some(must_search)
    }

    fn submit_request(&self, text: Arc<str>, output: PatternWatchRequest<K>) {
        // The watch may have been cancelled in the meantime.
        if let Some(wanted) = self.requests.lock().patterns.get_mut(&text) {
            wanted.request = Some(output);
            self.watcher.wake();
        }
    }

    /// Applies changed permissions. `find` returns the names that the client may read for a pattern. Returns whether
    /// some matches may be unreadable for the client.
    pub fn recheck_permissions(&self, find: impl Fn(&str) -> VisibilityFilter) -> bool {
        let mut is_changed = false;
        let mut is_partial = false;
        for (text, wanted) in &mut self.requests.lock().patterns {
            let visible = find(text);
            is_partial |= !visible.is_unrestricted();
            is_changed |= wanted.update_visibility(visible);
        }
        if is_changed {
            self.watcher.wake();
        }
        is_partial
    }

    /// All watched patterns.
    pub fn patterns(&self) -> Vec<Arc<str>> {
        self.requests.lock().patterns.keys().cloned().collect()
    }

    /// Stops watching a pattern.
    pub fn cancel(&self, text: &str) {
        if self.requests.lock().patterns.remove(text).is_some() {
            self.push.unwatch(text, self.number);
            self.watcher.wake();
        }
    }

    /// Returns all watched patterns, and takes the watch requests and permission changes since the last call.
    fn take_updates(&self) -> PatternUpdates<K> {
        let mut wanted = self.requests.lock();
        let mut news = PatternUpdates {
            patterns: wanted.patterns.keys().cloned().collect(),
            requests: Vec::new(),
            visible: Vec::new(),
        };
        for (text, wanted) in &mut wanted.patterns {
            let is_changed = std::mem::take(&mut wanted.is_changed);
            let text = Arc::clone(text);
            let visible = wanted.visible.clone();
            match wanted.request.take() {
                Some(output) => news.requests.push((text, output, visible)),
                None if is_changed => news.visible.push((text, visible)),
                None => {}
            }
        }
        news
    }
}

impl<K> RequestedPattern<K> {
    /// Updates the filter for the names that the client may see. Returns whether the filter changed.
    fn update_visibility(&mut self, visible: VisibilityFilter) -> bool {
        let is_new = self.visible != visible;
        self.visible = visible;
        self.is_changed |= is_new;
        is_new
    }
}

impl<K: GroupedKey> Drop for FuzzyWatch<K> {
    fn drop(&mut self) {
        let texts: Vec<_> = self.requests.lock().patterns.keys().cloned().collect();
        for text in texts {
            self.push.unwatch(&text, self.number);
        }
    }
}

/// Identifies a queued fuzzy watch push.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum FuzzyPushKey<K> {
    /// One batch of a diff sync: the pattern, the sync ID, and the batch index.
    Batch(Arc<str>, u64, usize),
    /// The notification that the diff sync of a pattern is complete.
    Finish(Arc<str>, u64),
    /// A config or service that was created or deleted.
    Change(K),
}

/// Tracks which matching names a fuzzy watch client knows, and which pushes are pending for it. Uses a clock only for
/// retries.
#[derive(Debug)]
struct FuzzyNotifier<K> {
    patterns: BTreeMap<Arc<str>, PatternState<K>>,
    outbox: Outbox<FuzzyPushKey<K>>,
    /// Number of diff syncs started so far; used to assign their IDs.
    syncs: u64,
    /// No push is sent until this node has applied all writes that were visible at this read point.
    read_point: Option<ReadPoint>,
}

#[derive(Debug)]
struct PatternState<K> {
    pattern: FuzzyPattern,
    /// Filter for the config or service names that the client has permission to see.
    visible: VisibilityFilter,
    /// Config or service names that the client knows, because it sent them in its watch request or acknowledged a push.
    keys: BTreeSet<K>,
    /// The diff that is being sent to the client for this pattern, if any.
    sync: Option<PatternDiffSync<K>>,
}

#[derive(Debug)]
struct PatternDiffSync<K> {
    number: u64,
    initializing: bool,
    batches: Vec<Vec<K>>,
    /// Number of diff batches that the client has not acknowledged yet.
    remaining: usize,
}

impl<K> Default for FuzzyNotifier<K> {
    fn default() -> FuzzyNotifier<K> {
        FuzzyNotifier {
            patterns: BTreeMap::new(),
            outbox: Outbox::default(),
            syncs: 0,
            read_point: None,
        }
    }
}

impl<K> PatternState<K>
where
    K: Watchable,
{
    /// True if the config or service matches the pattern and the client may see it.
    fn is_watched_and_visible(&self, key: &K) -> bool {
        self.pattern.matches(key) && self.visible.is_visible(&key.resource())
    }
}

impl<K: Watchable> FuzzyNotifier<K> {
    fn patterns(&self) -> Vec<(Arc<str>, FuzzyPattern)> {
        let patterns = self.patterns.iter();
        patterns
            .map(|(text, known)| (Arc::clone(text), known.pattern.clone()))
            .collect()
    }

    /// Starts sending the diff for a pattern, replacing any earlier diff sync of the same pattern.
    fn start_diff_sync(
        &mut self,
        text: Arc<str>,
        output: PatternWatchRequest<K>,
        matched: &BTreeSet<K>,
        visible: VisibilityFilter,
    ) {
        let differing = output.known.symmetric_difference(matched);
        let differing = differing.filter(|key| visible.is_visible(&key.resource()));
        let differing: Vec<_> = differing.cloned().collect();
        self.syncs += 1;
        let sync = PatternDiffSync {
            number: self.syncs,
            initializing: output.initializing,
            batches: differing.chunks(BATCH_SIZE).map(<[K]>::to_vec).collect(),
            remaining: differing.len().div_ceil(BATCH_SIZE),
        };
        for batch in 0..sync.batches.len() {
            let subject = FuzzyPushKey::Batch(Arc::clone(&text), sync.number, batch);
            self.outbox.enqueue(subject, clock::now());
        }
        if sync.batches.is_empty() && sync.initializing {
            let finish = FuzzyPushKey::Finish(Arc::clone(&text), sync.number);
            self.outbox.enqueue(finish, clock::now());
        }
        let known = PatternState {
            pattern: output.pattern,
            visible,
            keys: output.known,
            sync: Some(sync),
        };
        self.patterns.insert(text, known);
    }

    /// Sets the names that the client may see for a pattern. Returns the pattern, unless the watch has ended.
    fn set_visibility(&mut self, text: &str, visible: VisibilityFilter) -> Option<FuzzyPattern> {
        let known = self.patterns.get_mut(text)?;
        known.visible = visible;
        Some(known.pattern.clone())
    }

    /// Queues every difference between the current names and those that the client knows. Used when any name
    /// may have changed.
    fn enqueue_differences(&mut self, text: &str, matched: &BTreeSet<K>) {
        let Some(known) = self.patterns.get(text) else {
            return;
        };
        let differing = known.keys.symmetric_difference(matched);
        for key in differing.filter(|key| known.is_watched_and_visible(key)) {
            self.outbox
                .enqueue(FuzzyPushKey::Change(key.clone()), clock::now());
        }
    }

    /// Handles the creation or deletion of a name. Nothing is sent if the client already knows the change for every
    /// matching pattern. If a push for the name is in flight, its acknowledgement triggers the comparison.
    fn on_name_change(&mut self, key: &K, exists: bool) {
        let mut watches = self
            .patterns
            .values()
            .filter(|known| known.is_watched_and_visible(key));
        if watches.any(|known| known.keys.contains(key) != exists) {
            self.outbox
                .enqueue(FuzzyPushKey::Change(key.clone()), clock::now());
        }
    }

    /// Builds the push for a queued key from the current state, with the names that it reports. `None` if the
    /// watch has ended or was replaced, or if the client may no longer read the name.
    fn build_notification(
        &self,
        subject: &FuzzyPushKey<K>,
        exists: impl Fn(&K) -> bool,
    ) -> Option<(FuzzyNotification, Vec<(K, bool)>)> {
        match subject {
            FuzzyPushKey::Change(key) => {
                let mut watches = self.patterns.values();
                watches.find(|known| known.is_watched_and_visible(key))?;
                let now = exists(key);
                Some((
                    FuzzyNotification::Change(key.group_key(), now),
                    vec![(key.clone(), now)],
                ))
            }
            FuzzyPushKey::Batch(text, number, batch) => {
                let sync = self.active_sync(text, *number)?;
                let known = self.patterns.get(text)?;
                let keys = sync.batches.get(*batch)?.iter();
                let keys = keys.filter(|key| known.is_watched_and_visible(key));
                let sent: Vec<_> = keys.map(|key| (key.clone(), exists(key))).collect();
                let notice = FuzzyNotification::Batch {
                    pattern: Arc::clone(text),
                    initializing: sync.initializing,
                    contexts: sent
                        .iter()
                        .map(|(key, exists)| (key.group_key(), *exists))
                        .collect(),
                    number: (batch + 1, sync.batches.len()),
                };
                Some((notice, sent))
            }
            FuzzyPushKey::Finish(text, number) => {
                self.active_sync(text, *number)?;
                let pattern = Arc::clone(text);
                Some((FuzzyNotification::Finished { pattern }, Vec::new()))
            }
        }
    }

    fn active_sync(&self, text: &str, number: u64) -> Option<&PatternDiffSync<K>> {
        let sync = self.patterns.get(text)?.sync.as_ref();
        sync.filter(|sync| sync.number == number)
    }

    /// Handles the result of a fuzzy watch push: an acknowledgement or a failure.
    fn on_push_result(
        &mut self,
        subject: &FuzzyPushKey<K>,
        sent: Vec<(K, bool)>,
        taken: bool,
        exists: impl Fn(&K) -> bool,
    ) -> PushFailureAction {
        if !taken {
            return self.outbox.on_failure(subject, clock::now());
        }
        self.outbox.on_ack(subject);
        for (key, output) in sent {
            let watches = self.patterns.values_mut();
            for known in watches.filter(|known| known.pattern.matches(&key)) {
                if output {
                    known.keys.insert(key.clone());
                } else {
                    known.keys.remove(&key);
                }
            }
            if exists(&key) != output {
                self.outbox.enqueue(FuzzyPushKey::Change(key), clock::now());
            }
        }
        if let FuzzyPushKey::Batch(text, number, _) = subject {
            self.on_batch_acknowledged(text, *number);
        }
        PushFailureAction::RetryLater
    }

    /// After the last batch of the initial sync is acknowledged, notifies the client that the sync is complete.
    fn on_batch_acknowledged(&mut self, text: &Arc<str>, number: u64) {
        let known = self.patterns.get_mut(text);
        let sync = known.and_then(|known| known.sync.as_mut());
        let Some(sync) = sync.filter(|sync| sync.number == number) else {
            return;
        };
        sync.remaining = sync.remaining.saturating_sub(1);
        if sync.remaining == 0 && sync.initializing {
            let finish = FuzzyPushKey::Finish(Arc::clone(text), number);
            self.outbox.enqueue(finish, clock::now());
        }
    }
}

#[cfg(test)]
mod tests;
