//! Workarounds for the Rust SDK (0.8.3), which differs from other clients in three ways.
//!
//! - It reads a config, then sends a listen request for it and ignores the response. Changes between the two must
//!   therefore also be sent as notifications.
//! - After a reconnect it does not report which configs it listens to before its next comparison, which takes place
//!   once a minute. Until then it is notified of every changed config of its namespace. It ignores those that it does
//!   not listen to.
//! - It does not notice a closed connection until it sends a request, which may take ten seconds. It is therefore
//!   notified of one of its configs just before the connection is closed. It tries to read that config, finds the
//!   connection closed, and reconnects two seconds later.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};

use super::ConfigWatch;
use crate::base::own_programs::is_own_program;
use crate::config::Configs;
use crate::config::listen::ConfigStateSource as _;
use crate::secret_resolver::ServedMd5;
use domain::config::{ClientConfigVersion, ClientLabels};
use domain::model::{ConfigKey, NamespaceId};
use engine::clock;
use engine::push::{ClientWithoutListeners, ConfigPush, Outbox};

/// Prefix of the client version string that identifies the Rust SDK.
const RUST_SDK_PREFIX: &str = "Nacos-Rust-Client";

/// Time after which a Rust SDK client has certainly sent a listen request for all its configs. It does so
/// every 60 s.
const LISTEN_REQUEST_DEADLINE: Duration = Duration::from_secs(70);

/// Maximum number of speculative notifications, for configs that a client has not reported. The client finds additional
/// changes at its next comparison. Notifying it of every change in a busy namespace would be too expensive.
const SPECULATIVE_NOTIFICATIONS_MAX: usize = 1_000;

/// Properties of a client that listens to configs.
#[derive(Clone, Copy, Debug, Default)]
pub struct ListenerInfo<'a> {
    /// ID of the connection.
    pub id: &'a str,
    /// Address of the client, which determines the beta version that it sees.
    pub ip: &'a str,
    /// Tag of the client, which determines the tag version that it sees.
    pub tag: Option<&'a str>,
    /// Labels of the connection, which determine the label-based gray versions that the client sees.
    pub labels: Option<&'a Arc<ClientLabels>>,
    /// Name and version of the client's SDK.
    pub agent: &'a str,
    /// The module of the SDK that uses this connection (`config` or `naming`), if the client reports it.
    pub module: Option<&'a str>,
    /// Namespace ID as the client sent it.
    pub namespace: &'a str,
}

impl ListenerInfo<'_> {
    /// True if, for a while after connecting, the client may listen to configs for which it has not sent a listen
    /// request.
    pub fn delays_listen_requests(&self) -> bool {
        self.ignores_listen_response() && self.module.is_none_or(|module| module == "config")
    }

    /// True for `rnacos config watch` and `rnacos follow`, which read configs through the admin API.
    pub(super) fn reads_stored_content(&self) -> bool {
        is_own_program(self.agent)
    }

    /// True if the client ignores the response to a listen request for a single config.
    pub(super) fn ignores_listen_response(&self) -> bool {
        self.agent.starts_with(RUST_SDK_PREFIX)
    }
}

/// State for a reconnected Rust SDK client that has not yet sent listen requests for its configs.
#[derive(Debug)]
pub(super) struct UnreportedListens {
    namespace: NamespaceId,
    /// The namespace ID as the client sent it. The client uses it as a key of its own cache.
    spelling: Box<str>,
    /// Time by which the client will have sent listen requests for all its configs.
    until: Instant,
    /// Subscription to the config changes for a newly connected client. Taken by
    /// [`UnreportedListens::take_speculative_changes`].
    subscription: Mutex<Option<ClientWithoutListeners>>,
}

impl UnreportedListens {
    /// Starts tracking unreported configs; `None` for a client that reports its configs as soon as it
    /// connects.
    pub(super) fn for_client(who: &ListenerInfo<'_>, push: &Arc<ConfigPush>) -> Option<UnreportedListens> {
        who.delays_listen_requests().then(|| UnreportedListens {
            namespace: NamespaceId::new(who.namespace),
            spelling: who.namespace.into(),
            until: clock::now() + LISTEN_REQUEST_DEADLINE,
            subscription: Mutex::new(Some(push.register_new_client(who.namespace))),
        })
    }

    /// The client's spelling of the namespace ID, for a speculative notification about this config. `None` if the
    /// client cannot be listening to this config, or has reported all its configs by now.
    pub(super) fn client_namespace_id(&self, key: &ConfigKey) -> Option<&str> {
        let may_listen = self.is_in_client_namespace(key) && clock::now() < self.until;
        may_listen.then_some(&*self.spelling)
    }

    pub(super) fn is_in_client_namespace(&self, key: &ConfigKey) -> bool {
        key.namespace() == self.namespace.as_str()
    }

    /// The stream of changes to notify the client of; `None` on the second call.
    pub(super) fn take_speculative_changes(&self) -> Option<SpeculativeChanges> {
        let mut newcomer = self.subscription.lock();
        Some(SpeculativeChanges {
            subscription: newcomer.take()?,
            until: self.until,
            remaining: SPECULATIVE_NOTIFICATIONS_MAX,
        })
    }
}

/// Config changes that are pushed speculatively, because the client's listen requests are not known yet.
#[derive(Debug)]
pub(super) struct SpeculativeChanges {
    subscription: ClientWithoutListeners,
    until: Instant,
    /// Number of speculative notifications that may still be sent.
    remaining: usize,
}

impl SpeculativeChanges {
    /// Waits for the next changes. Never completes if there will be no more.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped.
    pub(super) async fn next(guesses: &mut Option<SpeculativeChanges>) -> Vec<ConfigKey> {
        if let Some(them) = guesses
            && them.remaining > 0
            && let Ok(mut changes) = timeout_at(them.until, them.subscription.wait_for_changes()).await
        {
            changes.truncate(them.remaining);
            them.remaining -= changes.len();
            return changes;
        }
        // Drop the subscription, so that later changes do not wake this task.
        *guesses = None;
        std::future::pending().await
    }
}

/// Queues speculative notifications for configs that the client may be listening to. Configs that it has reported get
/// regular notifications instead.
pub(super) fn enqueue_speculative(
    watch: &ConfigWatch,
    changed: Vec<ConfigKey>,
    outbox: &mut Outbox<ConfigKey>,
) {
    let now = clock::now();
    let mut inner = watch.inner.lock();
    for key in changed {
        if inner.watched_mut(&key).is_none() {
            outbox.enqueue(key, now);
        }
    }
}

impl ConfigWatch {
    /// A config that the client listens to, if the client does not detect a closed connection by itself. A notification
    /// for it, sent just before the connection is closed, makes the client reconnect.
    pub fn reconnect_trigger_key(&self, configs: &Configs) -> Option<ConfigKey> {
        let silence = self.unreported.as_ref()?;
        let inner = self.inner.lock();
        // The client reads the config, and would discard its copy of one that this cluster has never had.
        let is_harmless = |key: &ConfigKey| {
            let has_no_copy = inner
                .by_key
                .get(key)
                .and_then(|slot| inner.watch.client_version(*slot))
                == Some(ClientConfigVersion::Absent);
            has_no_copy || configs.md5_for_watcher(key, &self.watcher) != ServedMd5::Unknown
        };
        let mut keys = inner.by_key.keys();
        keys.find(|key| silence.is_in_client_namespace(key) && is_harmless(key))
            .cloned()
    }
}
