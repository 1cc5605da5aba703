//! Notifies clients that have connected but not yet registered their listeners. Until they do, they are notified of
//! every config that their namespace has or inherits, and that changes or has changed shortly before.
//!
//! This is needed for the Rust SDK (0.8.3): after a lost connection it sends its list of configs only with its next MD5
//! comparison, a minute later. The node that knew the list may be down. The SDK ignores notifications for configs that
//! it does not listen to.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use super::config::ConfigPush;
use domain::injected_bugs::{self, ServerBug};
use domain::model::{ConfigKey, NamespaceId};
use domain::state::Reader;

/// Maximum number of remembered config changes. Above it the oldest are dropped; clients then detect them at their
/// next MD5 comparison.
const RECENT_CHANGES_MAX: usize = 1_024;

/// Clients are notified of changes up to this long before they connected. It is the longest time for which they are
/// disconnected when their node fails.
const LOOKBACK_WINDOW: Duration = Duration::from_secs(60);

/// A change that may affect the configs of a client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RecentChange {
    /// This stored config has changed.
    Config(ConfigKey),
    /// The link of this namespace to its parent has changed.
    Link(NamespaceId),
}

/// The most recently changed configs, in order. Does not read the clock.
#[derive(Debug, Default)]
pub(super) struct RecentConfigChanges {
    changes: VecDeque<(Instant, RecentChange)>,
    /// Total number of changes recorded so far, which is also the sequence number of the last one in `changes`.
    total_recorded: u64,
}

impl RecentConfigChanges {
    pub(super) fn record(&mut self, change: RecentChange, now: Instant) {
        if self.changes.len() >= RECENT_CHANGES_MAX {
            self.changes.pop_front();
        }
        self.changes.push_back((now, change));
        self.total_recorded += 1;
    }

    /// Sequence number of the latest recorded config change.
    pub(super) fn last_sequence(&self) -> u64 {
        self.total_recorded
    }

    /// The remembered configs that changed after this sequence number and not before `since`. The newest come first; a
    /// config may occur twice.
    fn changes_after_sequence(
        &self,
        number: u64,
        since: Option<Instant>,
    ) -> impl Iterator<Item = &RecentChange> {
        let count = usize::try_from(self.total_recorded.saturating_sub(number)).unwrap_or(usize::MAX);
        let newest = self.changes.iter().rev().take(count);
        newest
            .take_while(move |(at, _)| since.is_none_or(|since| *at >= since))
            .map(|(_, change)| change)
    }
}

/// A client that has not registered its listeners yet.
#[derive(Debug)]
pub struct ClientWithoutListeners {
    push: Arc<ConfigPush>,
    namespace: NamespaceId,
    /// Sequence number of the last config change that was processed for this client.
    processed_sequence: u64,
    /// The first call of [`ClientWithoutListeners::wait_for_changes`] ignores changes before this time.
    since: Option<Instant>,
    /// Receives the sequence number of the latest config change on this node.
    last_change: watch::Receiver<u64>,
}

impl ClientWithoutListeners {
    pub(super) fn new(
        push: Arc<ConfigPush>,
        namespace: NamespaceId,
        last_change: watch::Receiver<u64>,
        now: Instant,
    ) -> ClientWithoutListeners {
        ClientWithoutListeners {
            push,
            namespace,
            processed_sequence: 0,
            since: now.checked_sub(LOOKBACK_WINDOW),
            last_change,
        }
    }

    /// Waits for changes in the client's namespace and returns them. The first call also returns those from shortly
    /// before the client connected.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped: changes are taken in the poll that returns them.
    pub async fn wait_for_changes(&mut self) -> Vec<ConfigKey> {
        loop {
            let changes = self.take_changes();
            if !changes.is_empty() && !injected_bugs::is_enabled(ServerBug::NeverNotified) {
                return changes;
            }
            if self.last_change.changed().await.is_err() {
                // The channel cannot be closed, because `push` holds its sender.
                std::future::pending::<()>().await;
            }
        }
    }

    /// The changed configs, with their keys in the client's namespace.
    fn take_changes(&mut self) -> Vec<ConfigKey> {
        let state = self.push.state_with_links();
        let links = state.map(Reader::namespace_links);
        let mut chain = vec![self.namespace.as_str()];
        if let Some(links) = &links {
            chain.extend(links.ancestors(self.namespace.as_str()).map(NamespaceId::as_str));
        }

        let mut keys = Vec::new();
        let mut is_relinked = false;
        let shared = self.push.lock();
        for change in shared
            .recent
            .changes_after_sequence(self.processed_sequence, self.since.take())
        {
            match change {
                RecentChange::Config(key) if chain.contains(&key.namespace()) => keys.push(key.clone()),
                RecentChange::Config(_) => {}
                RecentChange::Link(namespace) => is_relinked |= chain.contains(&namespace.as_str()),
            }
        }
        self.processed_sequence = shared.recent.last_sequence();
        drop(shared);

        if let Some(state) = state {
            if is_relinked {
                keys.extend(keys_of_ancestors(state, &self.namespace));
            }
            keys = Vec::from_iter(
                keys.iter()
                    .filter_map(|key| state.key_in_receiver(key, &self.namespace)),
            );
        }
        keys.sort_unstable();
        keys.dedup();
        keys
    }
}

/// The configs that a namespace may have gained or lost through a change of a link, up to [`RECENT_CHANGES_MAX`].
fn keys_of_ancestors(state: &Reader, namespace: &NamespaceId) -> Vec<ConfigKey> {
    let mut keys = Vec::new();
    for ancestor in state
        .namespace_links()
        .current_and_former_ancestors(namespace.as_str())
    {
        state.for_each_key(ancestor, |key| {
            if keys.len() < RECENT_CHANGES_MAX {
                keys.push(key.clone());
            }
        });
    }
    keys
}

#[cfg(test)]
mod tests {
    use raft::Index;

    use super::*;
    use crate::clock;
    use domain::config::ConfigVersionMd5s;
    use domain::state::Event;

    fn config_key(namespace: &str, name: &str) -> ConfigKey {
        ConfigKey::new(&NamespaceId::new(namespace), "g", name)
    }

    fn emit_config_change(push: &Arc<ConfigPush>, namespace: &str, name: &str) {
        push.on_change(vec![Event::ConfigChanged {
            key: config_key(namespace, name),
            index: Index(1),
            before: ConfigVersionMd5s::default(),
            after: ConfigVersionMd5s::default(),
        }]);
    }

    async fn wait_for_notification(
        push: &Arc<ConfigPush>,
        newcomer: &mut ClientWithoutListeners,
    ) -> Option<Vec<String>> {
        let changes = tokio::select! {
            changes = tokio::time::timeout(Duration::from_secs(1), newcomer.wait_for_changes()) => changes.ok()?,
            () = Arc::clone(push).run() => unreachable!("the pusher does not end"),
        };
        Some(changes.iter().map(|key| key.data_id().to_owned()).collect())
    }

    fn expected_data_ids(names: &[&str]) -> Option<Vec<String>> {
        Some(names.iter().map(|name| (*name).to_owned()).collect())
    }

    #[tokio::test(start_paused = true)]
    async fn new_client_is_notified_of_recent_changes_in_its_namespace() {
        let push = ConfigPush::new(Arc::default());
        emit_config_change(&push, "dev", "old");
        tokio::time::advance(LOOKBACK_WINDOW / 2).await;
        emit_config_change(&push, "dev", "lately");
        emit_config_change(&push, "other", "foreign");
        tokio::time::advance(LOOKBACK_WINDOW / 2 + Duration::from_secs(1)).await;
        let mut newcomer = push.register_new_client("dev");
        assert_eq!(
            wait_for_notification(&push, &mut newcomer).await,
            expected_data_ids(&["lately"])
        );
        assert_eq!(wait_for_notification(&push, &mut newcomer).await, None);
        for name in ["b", "a", "b"] {
            emit_config_change(&push, "dev", name);
        }
        emit_config_change(&push, "other", "foreign");
        assert_eq!(
            wait_for_notification(&push, &mut newcomer).await,
            expected_data_ids(&["a", "b"])
        );
        emit_config_change(&push, "other", "foreign");
        assert_eq!(wait_for_notification(&push, &mut newcomer).await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn changes_without_listeners_wake_no_client_and_use_bounded_memory() {
        let push = ConfigPush::new(Arc::default());
        for number in 0..2 * RECENT_CHANGES_MAX {
            emit_config_change(&push, "dev", &format!("{number:05}"));
        }
        let mut newcomer = push.register_new_client("dev");
        let notified = wait_for_notification(&push, &mut newcomer)
            .await
            .expect("changes");
        assert_eq!(notified.len(), RECENT_CHANGES_MAX);
        assert_eq!(
            notified.first(),
            Some(&format!("{RECENT_CHANGES_MAX:05}")),
            "the newest"
        );
        assert_eq!(push.lock().recent.changes.len(), RECENT_CHANGES_MAX);
        let now = clock::now();
        push.lock()
            .recent
            .record(RecentChange::Config(config_key("dev", "x")), now);
        assert_eq!(
            push.lock().recent.changes_after_sequence(0, Some(now)).count(),
            RECENT_CHANGES_MAX,
            "all at one moment"
        );
    }
}
