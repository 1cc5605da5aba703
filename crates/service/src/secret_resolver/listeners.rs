//! Compares the MD5s that listeners report with those of the content with resolved secrets, without revealing either.

use std::sync::Arc;
use std::time::Duration;

use super::SecretResolver;
use crate::access::{AccessDenied, ApiArea, Credentials};
use crate::peer_queries::{PeerQuery, SecretListenerPermissionQuery};
use domain::config::{Client, ClientConfigVersion, GrayRule, RuleKind, VersionSelector};
use domain::config::{Entry, Publish};
use domain::injected_bugs::{self, ServerBug};
use domain::model::{ConfigKey, Md5, NamespaceId, Reason, SecretPins};
use domain::secret::SecretReader;
use engine::error::{Error, Result};
use engine::push::ConfigListener;

/// Interval at which permissions, encryption keys and secrets are checked for changes.
const RECHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Maximum number of listener addresses that each node reports in an error message.
const LISTENERS_IN_ERROR_MAX: usize = 3;

/// The MD5 of the content that a client would read now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServedMd5 {
    /// The client gets the stored content; `None` if the config has been deleted.
    Stored(Option<Md5>),
    /// The config does not exist, and this cluster knows of no deletion. That is not reported as a change, because SDKs
    /// would discard their copy, which is the last one if the cluster has lost its data.
    Unknown,
    /// The client gets content with the values of secrets.
    Resolved(Md5),
    /// The read would fail, because a permission or an encryption key is missing. The client's MD5 is not compared. It
    /// is not reported as changed either, because SDKs would repeat the failing read in a tight loop.
    Withheld,
}

impl ServedMd5 {
    /// Whether the client is known to have this content.
    pub fn matches(self, seen: ClientConfigVersion) -> bool {
        match self {
            ServedMd5::Stored(md5) => seen.is_up_to_date(md5),
            ServedMd5::Resolved(md5) => seen.is_up_to_date(Some(md5)),
            ServedMd5::Unknown => seen.is_up_to_date(None),
            ServedMd5::Withheld => false,
        }
    }

    /// Whether the client must read the config again.
    pub fn differs_from(self, seen: ClientConfigVersion) -> bool {
        self != ServedMd5::Unknown && self.may_be_older_than(seen)
    }

    /// Whether the client may have a version that this node has not applied yet.
    pub fn may_be_older_than(self, seen: ClientConfigVersion) -> bool {
        self != ServedMd5::Withheld && !self.matches(seen)
    }
}

impl SecretListenerPermissionQuery {
    /// Creates a permission check that covers all listeners of a config.
    pub(crate) fn new<'a>(
        key: &ConfigKey,
        names: impl Iterator<Item = &'a str>,
    ) -> SecretListenerPermissionQuery {
        SecretListenerPermissionQuery {
            namespace: key.namespace().to_owned(),
            group: key.group().to_owned(),
            data_id: key.data_id().to_owned(),
            secrets: names.map(|name| (name.to_owned(), 0)).collect(),
            rule: None,
            source: None,
        }
    }

    /// Creates a permission check for the listeners of an override, which get `inherited` once it is deleted.
    pub(crate) fn for_end_of_override(key: &ConfigKey, inherited: &Entry) -> SecretListenerPermissionQuery {
        SecretListenerPermissionQuery {
            source: Some(inherited.key.public_namespace().to_owned()),
            ..SecretListenerPermissionQuery::new(key, inherited.attributes.secret_versions.names())
        }
    }

    /// Creates a permission check that covers the listeners that can receive a publish.
    pub(crate) fn for_publish(publish: &Publish) -> SecretListenerPermissionQuery {
        SecretListenerPermissionQuery {
            rule: match &publish.version {
                VersionSelector::Stable => None,
                VersionSelector::Gray { rule, .. } => {
                    Some([rule.kind.as_str(), &rule.version, &rule.expression].map(str::to_owned))
                }
            },
            ..SecretListenerPermissionQuery::new(
                &publish.key,
                publish.secrets.iter().map(|request| request.name.as_str()),
            )
        }
    }
}

impl SecretResolver {
    /// The MD5 of the content that a client would read now. `reader` is `None` for tools that read the stored content.
    pub fn served_md5(
        &self,
        key: &ConfigKey,
        client: &Client<'_>,
        reader: Option<&dyn SecretReader>,
    ) -> ServedMd5 {
        let Some(version) = self.state.select_config_version(key, client) else {
            return if self.state.has_withdrawn(key, client) {
                ServedMd5::Stored(None)
            } else {
                ServedMd5::Unknown
            };
        };
        let Some(reader) = reader.filter(|_| !version.pins().is_empty()) else {
            return ServedMd5::Stored(Some(version.md5()));
        };

        // As for a read, secrets need permissions in the namespace that stores the config. The link grants none.
        let checked_key = if injected_bugs::is_enabled(ServerBug::ListenChecksRequestedKey) {
            key
        } else {
            version.key()
        };
        if !reader.may_read(checked_key, version.pins()) {
            return ServedMd5::Withheld;
        }
        self.resolved_md5(&version)
            .map_or(ServedMd5::Withheld, ServedMd5::Resolved)
    }

    fn served_md5_for_listener(&self, listener: &ConfigListener) -> ServedMd5 {
        let watcher = &listener.watcher;
        watcher
            .with_client_properties(|client| self.served_md5(&listener.key, client, watcher.secret_reader()))
    }

    /// The listeners that a config serves on this node, with the versions that operators may see. In a namespace that
    /// gets secrets, that is the MD5 of the stored content if the listener is up to date, and no MD5 otherwise.
    pub(crate) fn displayed_listeners(&self, key: &ConfigKey) -> Vec<ConfigListener> {
        let mut listeners = self.push.listening_clients(key);
        for in_namespace in listeners.chunk_by_mut(|one, next| one.key == next.key) {
            let first = in_namespace.first();
            if first.is_some_and(|listener| self.protects_namespace(&listener.key.namespace_id())) {
                in_namespace
                    .iter_mut()
                    .for_each(|listener| self.mask_version(listener));
            }
        }
        listeners
    }

    fn mask_version(&self, listener: &mut ConfigListener) {
        // The stored MD5 is read first. After a concurrent publish, the listener is then shown as outdated.
        let select = |client: &Client<'_>| self.state.select_config_version(&listener.key, client);
        let shown = match listener.watcher.with_client_properties(select) {
            Some(stored) if self.served_md5_for_listener(listener).matches(listener.seen) => {
                ClientConfigVersion::Md5(stored.md5())
            }
            _ if listener.seen == ClientConfigVersion::Absent => ClientConfigVersion::Absent,
            _ => ClientConfigVersion::Other,
        };
        listener.seen = shown;
        listener.reported = shown;
    }

    /// Notifies the listeners of a config on this node that must read it again. Returns their number.
    pub(crate) fn notify_outdated_listeners(&self, key: &ConfigKey) -> usize {
        self.push.renotify_listeners(key, |listener| {
            self.served_md5_for_listener(listener).differs_from(listener.seen) && !self.is_suspended(listener)
        })
    }

    /// Whether a listener gets no changes of a config, because its login has ended or may not read the config.
    pub(crate) fn is_suspended(&self, listener: &ConfigListener) -> bool {
        let reader = listener.watcher.secret_reader();
        self.access.requires_auth(ApiArea::Applications)
            && reader.is_some_and(|reader| !reader.may_read(&listener.key, &SecretPins::default()))
    }

    /// Notifies listeners once a new permission, encryption key or secret lets them read a config change that they
    /// could not read before. Never returns.
    pub async fn notify_after_access_changes(&self) {
        let inputs = || {
            (
                self.state.access_revision(),
                self.keys.get(),
                self.state.secrets(),
            )
        };
        let mut known = inputs();
        loop {
            tokio::time::sleep(RECHECK_INTERVAL).await;
            let now = inputs();
            if now.0 == known.0 && Arc::ptr_eq(&now.1, &known.1) && Arc::ptr_eq(&now.2, &known.2) {
                continue;
            }
            known = now;
            for version in self.state.versions_with_secrets() {
                self.notify_outdated_listeners(version.key());
                tokio::task::yield_now().await;
            }
        }
    }

    /// Checks that no listener on any node would lose access to a config.
    ///
    /// # Errors
    /// A listener may not read the config with these secrets.
    pub(crate) async fn check_listeners(
        &self,
        check: SecretListenerPermissionQuery,
        warnings: &mut Vec<String>,
    ) -> Result<()> {
        let (mut count, mut addresses) = self.denied_listeners(&check).await;
        let name = match &check.source {
            Some(source) => format!("{source}/{}/{}", check.group, check.data_id),
            None => format!("{}/{}", check.group, check.data_id),
        };
        for (member, response) in self
            .peers
            .query::<(usize, Vec<String>)>(&PeerQuery::SecretListeners(check))
            .await
        {
            let (more, more_addresses) = response.unwrap_or_else(|| {
                warnings.push(format!(
                    "node {} did not respond, so its listeners of {name} were not checked",
                    member.id.0
                ));
                Default::default()
            });
            count += more;
            addresses.extend(more_addresses);
        }
        if count == 0 {
            return Ok(());
        }
        Err(Error::rejected(
            Reason::ListenersDenied,
            format!(
                "listeners of {name} would be denied access (count: {count}, such as {}): give their applications a login with \
             read permission for the config and its secrets, or force the release of this config alone",
                addresses.join(", ")
            ),
        ))
    }

    /// Handles [`PeerQuery::SecretListeners`]. Returns the number of listeners that would be denied, and some
    /// of them as `USER@ADDRESS`, or as `ADDRESS` if they have not logged in.
    pub(crate) async fn denied_listeners(
        &self,
        check: &SecretListenerPermissionQuery,
    ) -> (usize, Vec<String>) {
        // A permission may just have been granted through another node. Without a leader, the local state decides.
        self.access
            .catch_up_before_denial(&Credentials::default(), AccessDenied::NotAllowed)
            .await;
        let key = ConfigKey::new(&NamespaceId::new(&check.namespace), &check.group, &check.data_id);
        let rule = check.rule.as_ref().map(|[kind, version, expression]| GrayRule {
            kind: RuleKind::from_name(kind),
            version: version.as_str().into(),
            expression: expression.as_str().into(),
            priority: 0,
        });
        let stored_key = match &check.source {
            Some(source) => key.in_namespace(&NamespaceId::new(source)),
            None => key.clone(),
        };
        let mut denied = self.push.listening_clients(&key);
        denied.retain(|listener| {
            let watcher = &listener.watcher;
            rule.as_ref()
                .is_none_or(|rule| watcher.with_client_properties(|client| rule.matches(client)))
                && watcher
                    .secret_reader()
                    .is_some_and(|reader| !reader.may_read(&stored_key, &check.secrets))
                && !self.is_suspended(listener)
        });
        let addresses =
            denied
                .iter()
                .take(LISTENERS_IN_ERROR_MAX)
                .map(|ConfigListener { watcher, .. }| match watcher.user() {
                    user if user.is_empty() => watcher.ip().to_owned(),
                    user => format!("{user}@{}", watcher.ip()),
                });
        (denied.len(), addresses.collect())
    }
}
