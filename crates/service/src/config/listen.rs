//! Long polling for changes of configs, as in Nacos 1.
//!
//! # Why this order
//! 1. *The current `ReadPoint` is taken first.* Every config version that the client has seen is older.
//! 2. *Then the client is registered, and only then are its MD5s compared.* In the other order, a change between the
//!    two steps would be found by neither, and the client would wait although it has an old config
//!    (nacos-protocol.md, "Failure handling").
//! 3. *A difference is reported only after a ReadIndex that began after that read point has been applied.* Otherwise
//!    the client could read an older version after a newer one:
//!
//!    ```text
//!    client   reads version 3 from node A, then polls node B with its MD5
//!    node B   lags behind and has version 2; if it reported a change, the client would read version 2
//!    ```
//!
//!    The same applies to a change that arrives while the poll is waiting: a lagging node may apply version 2 next.
//!    After one successful round, every change that this node applies is newer than the client's version, so later
//!    changes during the same poll need no round.
//! 4. *Without a leader no change is reported.* The round waits for a leader for the duration of the poll. The response
//!    is then an error, which makes the client try another node.
//! 5. *Configs that the client may not read are omitted.* Otherwise it would read them, be denied, and poll again
//!    immediately. The other configs are served.
//! 6. *A missing config is reported only if this cluster has deleted it* ([`ServedMd5::Unknown`]).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::time::Instant;

use super::Configs;
use super::RawConfigName;
use crate::base::read_index::ReadPoint;
use crate::secret_resolver::ServedMd5;
use domain::access::AccessDenied;
use domain::config::{Client, ClientConfigVersion};
use domain::model::ConfigKey;
use domain::secret::SecretReader;
use engine::clock;
use engine::consensus::ReadError;
use engine::error::{Error, Result};
use engine::push::{ConfigPush, ConfigWatcher, ItemSelection, Slot};
use engine::shutdown::Shutdown;

/// Maximum number of configs in a request.
pub const LISTENED_CONFIGS_MAX: usize = 10_000;

/// Delay before an overloaded server returns its error, in milliseconds. It is jittered, because many clients retry
/// immediately after an error.
const REJECTION_DELAY_MS: std::ops::Range<u64> = 1_000..3_000;

/// Interval at which a long poll checks whether the client has been granted permission for a changed config.
const PERMISSION_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Returns whether the client may currently read a config.
pub type ReadPermissionCheck<'a> = &'a (dyn Fn(&ConfigKey) -> bool + Send + Sync);

/// The configs that a client listens to.
#[derive(Clone, Debug, Default)]
pub struct ListenRequest {
    /// The configs, in the order of the request.
    pub entries: Vec<ListenedConfig>,
    /// Address of the client, which determines the beta version that it sees.
    pub ip: String,
    /// Tag of the client, which determines the tag version that it sees.
    pub tag: Option<String>,
    /// The credentials of the client, which determine whether it gets the values of secrets.
    pub secret_reader: Option<Arc<dyn SecretReader>>,
}

/// A config that a client listens to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenedConfig {
    /// Namespace, group and Data ID of the config.
    pub key: ConfigKey,
    /// The version that the client has.
    pub seen: ClientConfigVersion,
    /// The namespace ID as the client sent it.
    pub spelling: ClientNamespaceSpelling,
}

/// The namespace ID exactly as a client sent it; the default namespace has several aliases. The client uses
/// the ID as a cache key, so responses must echo it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientNamespaceSpelling {
    /// The client sent no namespace, which means the default one.
    Absent,
    /// The client sent the canonical namespace ID.
    Same,
    /// The client sent an alias of the default namespace.
    Other(Box<str>),
}

impl ListenedConfig {
    /// Validates the namespace, group and Data ID of a config that a client listens to.
    ///
    /// # Errors
    /// The name is invalid.
    pub fn new(name: &RawConfigName<'_>, seen: ClientConfigVersion) -> Result<ListenedConfig> {
        let key = name.key()?;
        let spelling = match name.namespace {
            None => ClientNamespaceSpelling::Absent,
            Some(namespace) if namespace == key.namespace() => ClientNamespaceSpelling::Same,
            Some(namespace) => ClientNamespaceSpelling::Other(namespace.into()),
        };
        Ok(ListenedConfig { key, seen, spelling })
    }

    /// Omits the entries with invalid names. No such config can exist, and an SDK sends all its listeners in one request.
    ///
    /// # Errors
    /// All names are invalid.
    pub fn collect_valid(
        entries: impl IntoIterator<Item = Result<ListenedConfig>>,
    ) -> Result<Vec<ListenedConfig>> {
        let mut valid = Vec::new();
        let mut first_error = None;
        for entry in entries {
            match entry {
                Ok(entry) => valid.push(entry),
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        first_error.filter(|_| valid.is_empty()).map_or(Ok(valid), Err)
    }

    /// The namespace ID as the client sent it; `None` if it sent none.
    pub fn namespace(&self) -> Option<&str> {
        match &self.spelling {
            ClientNamespaceSpelling::Absent => None,
            other => Some(other.as_sent(&self.key)),
        }
    }
}

impl ClientNamespaceSpelling {
    /// The namespace ID of `key` as the client sent it; empty if the client sent none.
    pub fn as_sent<'a>(&'a self, key: &'a ConfigKey) -> &'a str {
        match self {
            ClientNamespaceSpelling::Absent => "",
            ClientNamespaceSpelling::Same => key.namespace(),
            ClientNamespaceSpelling::Other(spelling) => spelling,
        }
    }
}

impl Configs {
    /// The configs that the client must read again, in the order of its request. With `hold`, waits up to that time for
    /// a change. Empty if there is no change or if the server is stopping.
    ///
    /// # Errors
    /// `Unavailable`: a config differs, and there is no leader to confirm that this node has the newer version;
    /// or nothing has changed, and this node cannot decrypt the secrets of a config.
    /// `Overloaded`: there are too many watches; this error is delayed so that the client does not retry immediately.
    /// `AccessDenied`: the client may no longer read any of the configs.
    ///
    /// # Cancel safety
    /// Dropping the future removes the client's watches.
    pub async fn long_poll(
        &self,
        listen: &mut ListenRequest,
        hold: Option<Duration>,
        may_read: ReadPermissionCheck<'_>,
    ) -> Result<Vec<ListenedConfig>> {
        match hold {
            None => compare_once(self, listen, clock::now() + self.log.write_timeout(), may_read).await,
            Some(hold) => {
                let deadline = clock::now() + hold;
                let keys = listen.entries.iter().map(|entry| &entry.key);
                let checked: Vec<_> = if self.state.has_secrets() {
                    let uses_secrets = |key: &&ConfigKey| {
                        let versions = self.state.readable_versions(key);
                        versions.iter().any(|version| !version.pins().is_empty())
                    };
                    keys.filter(uses_secrets).cloned().collect()
                } else {
                    Vec::new()
                };
                let changed =
                    wait_for_changes(self, &self.push, &self.stopping, listen, deadline, may_read).await?;
                // The error makes the SDK try another node. It comes last, so that the changes of other configs still
                // reach a client that knows only this node.
                if changed.is_empty() {
                    checked
                        .iter()
                        .try_for_each(|key| self.releases.resolver.check_resolvable(key))?;
                }
                Ok(changed)
            }
        }
    }
}

/// The config state against which client MD5s are compared. It is implemented by the server and by a scripted test
/// double.
pub(crate) trait ConfigStateSource: Sync {
    /// MD5 of the version that this client currently sees on this node.
    fn md5(&self, key: &ConfigKey, client: &Client<'_>, reader: Option<&dyn SecretReader>) -> ServedMd5;

    /// Like [`ConfigStateSource::md5`], for a registered listener.
    fn md5_for_watcher(&self, key: &ConfigKey, watcher: &ConfigWatcher) -> ServedMd5 {
        watcher.with_client_properties(|client| self.md5(key, client, watcher.secret_reader()))
    }

    /// Returns the current read point, for a later ReadIndex wait.
    fn current_read_point(&self) -> ReadPoint;

    /// Waits until this node has applied every write that any node could have served at the given read point.
    fn wait_until_caught_up(
        &self,
        since: ReadPoint,
        deadline: Instant,
    ) -> impl Future<Output = std::result::Result<(), ReadError>> + Send;
}

impl ConfigStateSource for Configs {
    fn md5(&self, key: &ConfigKey, client: &Client<'_>, reader: Option<&dyn SecretReader>) -> ServedMd5 {
        self.releases.resolver.served_md5(key, client, reader)
    }

    fn current_read_point(&self) -> ReadPoint {
        self.read_index.read_point()
    }

    async fn wait_until_caught_up(
        &self,
        since: ReadPoint,
        deadline: Instant,
    ) -> std::result::Result<(), ReadError> {
        let round = |ends| self.log.consensus().read_index(ends);
        self.read_index.wait_for_read_index(since, deadline, round).await
    }
}

/// Compares the client's config MD5s with the current ones, without waiting for changes.
async fn compare_once(
    truth: &impl ConfigStateSource,
    listen: &mut ListenRequest,
    deadline: Instant,
    may_read: ReadPermissionCheck<'_>,
) -> Result<Vec<ListenedConfig>> {
    let asked = truth.current_read_point();
    let mut differing = changed_entries(truth, listen, &ItemSelection::All, may_read)?;
    if !differing.readable.is_empty() {
        truth.wait_until_caught_up(asked, deadline).await?;
        differing = self::changed_entries(truth, listen, &ItemSelection::All, may_read)?;
    }
    Ok(take_entries(listen, &differing.readable))
}

/// Registers the client as a listener, compares its config MD5s, and waits for changes. The order is
/// explained at the top of this file.
async fn wait_for_changes(
    truth: &impl ConfigStateSource,
    push: &Arc<ConfigPush>,
    stopping: &Shutdown,
    listen: &mut ListenRequest,
    deadline: Instant,
    may_read: ReadPermissionCheck<'_>,
) -> Result<Vec<ListenedConfig>> {
    let asked = truth.current_read_point();
    let keys = listen
        .entries
        .iter_mut()
        .map(|entry| (&mut entry.key, entry.seen));
    let Ok(watch) = push.watch(&listen.ip, listen.tag.as_deref(), keys) else {
        push.metrics.refused.fetch_add(1, Relaxed);
        listen.entries = Vec::new();
        return Err(reject_after_delay(stopping).await);
    };
    if let Some(reader) = listen.secret_reader.clone() {
        watch.watcher().set_secret_reader(reader);
    }
    let stop = stopping.wait_for_signal();
    tokio::pin!(stop);
    let mut which = ItemSelection::All;
    let mut since = None;
    let mut is_fresh = false;
    // Changed configs that the client may not read.
    let mut withheld = BTreeSet::new();
    loop {
        let mut found = changed_entries(truth, listen, &which, may_read)?;
        if !found.readable.is_empty() && !is_fresh {
            tokio::select! {
                biased;
                () = &mut stop => return Ok(Vec::new()),
                caught_up = truth.wait_until_caught_up(asked, deadline) => caught_up?,
            }
            is_fresh = true;
            // Compare again to include changes that were applied during the ReadIndex wait. Their pending
            // notifications will then find no difference.
            found = changed_entries(truth, listen, &ItemSelection::All, may_read)?;
        }
        if !found.readable.is_empty() {
            if let Some(since) = since {
                let delay = clock::now().saturating_duration_since(since);
                push.metrics.delay.observe(delay);
            }
            push.metrics
                .notifications
                .fetch_add(found.readable.len() as u64, Relaxed);
            return Ok(take_entries(listen, &found.readable));
        }
        withheld.extend(found.withheld);
        tokio::select! {
            biased;
            () = &mut stop => return Ok(Vec::new()),
            due = watch.watcher().wait_for_changes() => (which, since) = (due.selection, Some(due.since)),
            () = tokio::time::sleep_until(deadline) => return Ok(Vec::new()),
            () = tokio::time::sleep(PERMISSION_CHECK_INTERVAL), if !withheld.is_empty() => {
                which = ItemSelection::Some(std::mem::take(&mut withheld));
            }
        }
    }
}

/// Indexes, in the listen request, of the configs whose MD5 differs from the client's. A long poll also uses
/// them as watch slot IDs.
#[derive(Debug, Default)]
struct ChangedEntries {
    /// Changed configs that the client may read.
    readable: Vec<usize>,
    /// Changed configs that the client may not read.
    withheld: Vec<Slot>,
}

/// Finds the listened configs whose MD5 differs from that of the client.
///
/// # Errors
/// `AccessDenied`: a config has changed, and the client may read none of those that it listens to.
fn changed_entries(
    truth: &impl ConfigStateSource,
    listen: &ListenRequest,
    which: &ItemSelection<Slot>,
    may_read: ReadPermissionCheck<'_>,
) -> Result<ChangedEntries> {
    let client = Client {
        ip: &listen.ip,
        tag: listen.tag.as_deref(),
        labels: None,
    };
    let reader = listen.secret_reader.as_deref();
    let mut found = ChangedEntries::default();
    let mut look = |at: usize| {
        let entry = listen.entries.get(at);
        let Some(entry) =
            entry.filter(|entry| truth.md5(&entry.key, &client, reader).differs_from(entry.seen))
        else {
            return;
        };
        if may_read(&entry.key) {
            found.readable.push(at)
        } else {
            found.withheld.push(Slot(at))
        }
    };
    match which {
        ItemSelection::All => (0..listen.entries.len()).for_each(&mut look),
        ItemSelection::Some(slots) => slots.iter().for_each(|slot| look(slot.0)),
    }
    let is_refused = !found.withheld.is_empty()
        && found.readable.is_empty()
        && !listen.entries.iter().any(|entry| may_read(&entry.key));
    if is_refused {
        return Err(AccessDenied::NotAllowed.into());
    }
    Ok(found)
}

/// The listened configs at these indexes, which must be in ascending order.
fn take_entries(listen: &mut ListenRequest, positions: &[usize]) -> Vec<ListenedConfig> {
    let mut wanted = positions.iter().peekable();
    let entries = std::mem::take(&mut listen.entries).into_iter().enumerate();
    entries
        .filter_map(|(at, entry)| (wanted.next_if_eq(&&at)).map(|_| entry))
        .collect()
}

async fn reject_after_delay(stopping: &Shutdown) -> Error {
    let pause = Duration::from_millis(rand::random_range(REJECTION_DELAY_MS));
    tokio::select! {
        () = stopping.wait_for_signal() => {}
        () = tokio::time::sleep(pause) => {}
    }
    Error::Overloaded(engine::push::TooManyWatches.to_string())
}

#[cfg(test)]
pub(crate) mod tests;
