//! Receives notifications from the remote registry over gRPC, as SDKs do. A separate task maintains the connections, so
//! that no change waits for them.

use std::collections::HashMap;
use std::convert::Infallible;
use std::hash::Hash;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::try_join_all;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::pending_changes::ChangedKeySet;
use crate::follow::error::{Result, SyncError};
use crate::follow::pool::{REQUEST_CONCURRENCY, RemoteClientPool};
use client::{
    ChangeNotification, Client, ClientError, ConfigName, ConnectionModule, Product, RequestSender,
    SYNC_CLIENT_VERSION,
};
use domain::follow::SyncTask;
use domain::model::{ConfigKey, Md5, NamespaceId, ServiceKey};

/// Maximum number of watched configs or services per connection. Servers enforce per-client limits.
const SUBSCRIPTIONS_PER_CONNECTION_MAX: usize = 50_000;
/// Number of configs or services that are subscribed in one batch.
const SUBSCRIBE_BATCH_SIZE: usize = 1_000;
/// Minimum delay before reconnecting after a connection has closed or failed.
const RECONNECT_DELAY: Duration = Duration::from_secs(1);

/// Namespace, group and name of a service that does not exist. Sync connections subscribe to it, so that they can be
/// recognized in subscriber lists.
pub(in crate::follow) const SYNC_MARKER_SERVICE: (&str, &str, &str) =
    (NamespaceId::PUBLIC, "DEFAULT_GROUP", "rnacos.follow");

/// A config or service to subscribe to, with the version that was last read. Services have no version.
type WatchRequest<K> = (K, Option<Md5>);

/// A config or service key that can be watched for notifications.
pub(in crate::follow) trait WatchableKey:
    Clone + Ord + Hash + Send + Sync + 'static
{
    /// The SDK module (config or naming) that the watch connections report to the server.
    const MODULE: ConnectionModule;

    /// The config or service that a notification is about. Notifications about services do not contain the
    /// namespace.
    fn from_notification(notification: ChangeNotification) -> Option<Self>;
    /// Subscribes to notifications. Returns the configs or services that may have changed since they were read.
    fn send_subscriptions(
        requester: RequestSender,
        watches: &[WatchRequest<Self>],
    ) -> impl Future<Output = client::Result<Vec<Self>>> + Send;
}

/// Subscribes to the remote registry's change notifications for configs or for services.
#[derive(Debug)]
pub(in crate::follow) struct RemoteChangeWatcher<K> {
    /// The configs or services that have changed remotely. The set is marked incomplete when a connection closes; all
    /// subscriptions must then be renewed.
    pub(in crate::follow) pending: ChangedKeySet<K>,
    /// The subscriptions that have not been sent yet, each with the last known MD5 if it is for a config.
    requests: Mutex<HashMap<K, Option<Md5>>>,
    request_added: Notify,
    is_connected: AtomicBool,
    /// Number of times that the connection to the remote registry was interrupted.
    connection_epoch: AtomicU64,
}

impl<K> Default for RemoteChangeWatcher<K> {
    fn default() -> RemoteChangeWatcher<K> {
        RemoteChangeWatcher {
            pending: ChangedKeySet::default(),
            requests: Mutex::default(),
            request_added: Notify::new(),
            is_connected: AtomicBool::new(false),
            connection_epoch: AtomicU64::new(0),
        }
    }
}

/// The gRPC connections to the remote registry, and the configs or services that each is subscribed to.
struct WatchConnections<K> {
    /// Each connection with its number of subscriptions.
    senders: Vec<(RequestSender, usize)>,
    connection_by_key: HashMap<K, usize>,
    /// Receiver tasks, which return the reason why their connection closed.
    receivers: JoinSet<ClientError>,
}

impl<K: WatchableKey> RemoteChangeWatcher<K> {
    /// Requests change notifications for these configs or services. For a config, also reports the MD5 that was last
    /// read, because some servers repeat the notification until they receive the current MD5.
    pub(in crate::follow) fn request_watches(&self, watches: impl IntoIterator<Item = WatchRequest<K>>) {
        self.requests.lock().extend(watches);
        self.request_added.notify_one();
    }

    /// Whether the remote registry is sending notifications.
    pub(in crate::follow) fn is_connected(&self) -> bool {
        self.is_connected.load(Ordering::Acquire)
    }

    /// Returns the connection epoch, which changes when the remote registry may have restarted; `None` if a restart
    /// would go unnoticed. Nacos 1 has no gRPC, but polling every second detects its restarts, which take much longer.
    pub(in crate::follow) fn connection_epoch(&self, product: Product) -> Option<u64> {
        let epoch = self.connection_epoch.load(Ordering::Acquire);
        (self.is_connected() || product == Product::Nacos1).then_some(epoch)
    }

    /// Records that the remote registry may have restarted.
    pub(in crate::follow) fn advance_connection_epoch(&self) {
        self.connection_epoch.fetch_add(1, Ordering::AcqRel);
    }

    /// Maintains the gRPC watch connections to the remote registry until the future is dropped.
    pub(in crate::follow) async fn run(self: Arc<Self>, task: SyncTask) {
        let mut pool = RemoteClientPool::default();
        let mut is_outage_logged = false;
        loop {
            let Err(error) = self.maintain_connections(&mut pool, &task).await;
            if self.is_connected.swap(false, Ordering::AcqRel) {
                self.advance_connection_epoch();
                is_outage_logged = false;
            }
            if !std::mem::replace(&mut is_outage_logged, true) {
                tracing::info!(%error, "the remote registry sends no change notifications; polling it more often \
                    instead");
            }
            if task.urls().nth(1).is_some() {
                pool.handle_error(&error);
            }
            sleep(error.backoff().max(RECONNECT_DELAY)).await;
        }
    }

    async fn maintain_connections(
        self: &Arc<Self>,
        pool: &mut RemoteClientPool,
        task: &SyncTask,
    ) -> Result<Infallible> {
        let client = pool.connect(task).await?;
        let mut connections = WatchConnections {
            senders: Vec::new(),
            connection_by_key: HashMap::new(),
            receivers: JoinSet::new(),
        };
        self.connect(client, &mut connections).await?;
        let Err(error) = self.subscribe_all_requested(client, &mut connections).await;
        self.pending.mark_incomplete();
        Err(error)
    }

    async fn subscribe_all_requested(
        self: &Arc<Self>,
        client: &mut Client,
        connections: &mut WatchConnections<K>,
    ) -> Result<Infallible> {
        loop {
            let watches = std::mem::take(&mut *self.requests.lock());
            let changed = self.subscribe_requested(client, connections, watches).await?;
            self.is_connected.store(true, Ordering::Release);
            if !changed.is_empty() {
                self.pending.add(changed);
            }
            tokio::select! {
                biased;
                () = self.request_added.notified() => {}
                Some(close_reason) = connections.receivers.join_next() => return Err(SyncError::from(close_reason?)),
            }
        }
    }

    async fn connect(
        self: &Arc<Self>,
        client: &mut Client,
        connections: &mut WatchConnections<K>,
    ) -> Result<()> {
        let mut connection = client
            .open_named_watch_connection(SYNC_CLIENT_VERSION, K::MODULE)
            .await?;
        let mut requester = connection.request_sender();
        if K::MODULE == ConnectionModule::Naming
            && let Err(error) = requester.watch_service(SYNC_MARKER_SERVICE).await
        {
            let ClientError::NotAllowed(_) = error else {
                return Err(error.into());
            };
            client.refresh_connection_token(&mut requester).await?;
            requester.watch_service(SYNC_MARKER_SERVICE).await?;
        }
        connections.senders.push((requester, 0));
        let watch = Arc::clone(self);
        connections.receivers.spawn(async move {
            loop {
                match connection.next_notification().await {
                    Ok(notification) => watch.pending.add(K::from_notification(notification)),
                    Err(close_reason) => return close_reason,
                }
            }
        });
        Ok(())
    }

    /// Subscribes to the requested configs or services, each on its assigned connection. Returns the ones
    /// that must be read again.
    async fn subscribe_requested(
        self: &Arc<Self>,
        client: &mut Client,
        connections: &mut WatchConnections<K>,
        watches: HashMap<K, Option<Md5>>,
    ) -> Result<Vec<K>> {
        let mut by_connection: HashMap<usize, Vec<WatchRequest<K>>> = HashMap::new();
        for (name, version) in watches {
            let connection_index = match connections.connection_by_key.get(&name) {
                Some(_) if version.is_none() => continue,
                Some(connection_index) => *connection_index,
                None => {
                    if connections.senders.last().is_none_or(|(_, subscription_count)| {
                        *subscription_count >= SUBSCRIPTIONS_PER_CONNECTION_MAX
                    }) {
                        self.connect(client, connections).await?;
                    }
                    if let Some((_, subscription_count)) = connections.senders.last_mut() {
                        *subscription_count += 1;
                    }
                    connections
                        .connection_by_key
                        .insert(name.clone(), connections.senders.len() - 1);
                    connections.senders.len() - 1
                }
            };
            by_connection
                .entry(connection_index)
                .or_default()
                .push((name, version));
        }
        let mut changed = Vec::new();
        for (connection_index, (requester, _)) in connections.senders.iter_mut().enumerate() {
            for batch in by_connection
                .remove(&connection_index)
                .unwrap_or_default()
                .chunks(SUBSCRIBE_BATCH_SIZE)
            {
                let mut result = K::send_subscriptions(requester.clone(), batch).await;
                if let Err(ClientError::NotAllowed(_)) = result {
                    client.refresh_connection_token(requester).await?;
                    result = K::send_subscriptions(requester.clone(), batch).await;
                }
                changed.extend(result?);
            }
        }
        Ok(changed)
    }
}

fn to_config_key(name: &ConfigName) -> ConfigKey {
    ConfigKey::new(&NamespaceId::new(&name.namespace), &name.group, &name.data_id)
}

impl WatchableKey for ConfigKey {
    const MODULE: ConnectionModule = ConnectionModule::Config;

    fn from_notification(notification: ChangeNotification) -> Option<ConfigKey> {
        match notification {
            ChangeNotification::Config(name) => Some(to_config_key(&name)),
            ChangeNotification::Service { .. } => None,
        }
    }

    async fn send_subscriptions(
        mut requester: RequestSender,
        watches: &[WatchRequest<ConfigKey>],
    ) -> client::Result<Vec<ConfigKey>> {
        let md5s = watches.iter().map(|(_, md5)| md5.map(|md5| md5.to_string()));
        let md5s: Vec<String> = md5s.map(Option::unwrap_or_default).collect();
        let mut requests = Vec::with_capacity(watches.len());
        for ((key, _), md5) in watches.iter().zip(&md5s) {
            requests.push(((key.namespace(), key.group(), key.data_id()), md5.as_str()));
        }
        Ok(requester
            .watch_configs(&requests)
            .await?
            .iter()
            .map(to_config_key)
            .collect())
    }
}

impl WatchableKey for ServiceKey {
    const MODULE: ConnectionModule = ConnectionModule::Naming;

    fn from_notification(notification: ChangeNotification) -> Option<ServiceKey> {
        match notification {
            ChangeNotification::Service { group, service, .. } => {
                Some(ServiceKey::new(&NamespaceId::default(), &group, &service))
            }
            ChangeNotification::Config(_) => None,
        }
    }

    async fn send_subscriptions(
        requester: RequestSender,
        watches: &[WatchRequest<ServiceKey>],
    ) -> client::Result<Vec<ServiceKey>> {
        let mut requests = Vec::new();
        for batch in watches.chunks(watches.len().div_ceil(REQUEST_CONCURRENCY).max(1)) {
            requests.push(subscribe(requester.clone(), batch));
        }
        try_join_all(requests).await?;
        Ok(watches.iter().map(|(service, _)| service.clone()).collect())
    }
}

async fn subscribe(mut requester: RequestSender, watches: &[WatchRequest<ServiceKey>]) -> client::Result<()> {
    for (service, _) in watches {
        let namespace = service.namespace_id();
        let key = (namespace.as_public_str(), service.group(), service.name());
        match requester.watch_service(key).await {
            Ok(_) => {}
            // Nacos rejects gRPC subscriptions for some service names, even though it lists those services.
            Err(ClientError::Refused(why)) => {
                tracing::warn!(%service, %why, "failed to subscribe to a remote service; its changes are detected only \
                    by periodic polling");
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}
