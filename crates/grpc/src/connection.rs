//! Registered clients, the state that handlers keep for them, and pushing to them.

use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use super::message_queue::MessageQueue;
use super::push::PushTracker;
use domain::config::ClientLabels;
use engine::listener::ConnectionHandle;
use engine::metrics::GrpcMetrics;
use engine::shutdown::Shutdown;
use rnacos_service::access::connection_credentials::ConnectionCredentials;

/// A registered client, that is, one that has sent its `ConnectionSetupRequest` on the stream of its connection.
///
/// It stays registered as long as the stream is open. Code that keeps a reference for longer must check
/// [`Client::is_unregistered`].
#[derive(Debug)]
pub struct Client {
    /// Connection ID: `<epochMillis>_<remoteIp>_<remotePort>`, known to the client and shown in consoles.
    pub id: Arc<str>,
    /// Remote address of the connection.
    pub remote: SocketAddr,
    /// The client details from its `ConnectionSetupRequest`.
    pub setup: ClientSetup,
    /// Registration time, as Unix time in milliseconds.
    pub registered_ms: i64,
    pub(super) connection: Arc<ConnectionHandle>,
    /// Time of the client's last message, in milliseconds since the connection was opened
    /// ([`ConnectionHandle::age_ms`]).
    last_message_ms: AtomicU64,
    pub(super) pushes: PushTracker,
    /// The credentials that the client has presented. They determine which pushes it may receive.
    pub(super) credentials: ConnectionCredentials,
    /// True if pushes are withheld from the client until it has permission for them.
    pub(super) has_withheld_pushes: AtomicBool,
    /// The end of the last request to move to another node, in milliseconds since the connection was opened.
    pub(super) move_request_end_ms: AtomicU64,
    /// True if a health check has failed because of the last request to move.
    pub(super) has_failed_health_check: AtomicBool,
    /// Wakes the requests that are waiting when the client is asked to move.
    pub(super) move_requested: Notify,
    /// True if the client is queued for a permission recheck in [`Connections::to_review`].
    needs_review: AtomicBool,
    extensions: Mutex<Option<Extensions>>,
}

/// Data that a client sends when it registers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientSetup {
    /// The address that the client reports, or the socket address if it reports none. Behind NAT, many clients share
    /// the latter.
    pub client_ip: Box<str>,
    /// SDK name and version, such as `Nacos-Java-Client:v2.5.1`.
    pub version: Box<str>,
    /// Name of the application, taken from the labels; may be empty.
    pub app_name: Box<str>,
    /// The namespace as sent by the client. Only shown in client lists.
    pub namespace: Box<str>,
    /// Connection labels: `source`, `module`, `AppName`, `Vipserver-Tag`, `app_<name>` …
    pub labels: Arc<ClientLabels>,
}

impl ClientSetup {
    /// The value of a label. The name is case-insensitive.
    pub fn label(&self, name: &str) -> Option<&str> {
        let mut labels = self.labels.iter();
        labels
            .find(|(label, _)| label.eq_ignore_ascii_case(name))
            .map(|(_, value)| &**value)
    }

    pub(super) fn is_python_sdk(&self) -> bool {
        self.version.starts_with("Nacos-Python-Client")
    }

    pub(super) fn is_java_sdk(&self) -> bool {
        self.version.starts_with("Nacos-Java-Client")
    }

    pub(super) fn is_java_config_client(&self) -> bool {
        self.is_java_sdk() && self.label("module") == Some("config")
    }
}

/// Per-client state that handlers store, keyed by Rust type.
type Extensions = Vec<(TypeId, Arc<dyn Any + Send + Sync>)>;

impl Client {
    pub(super) fn new(
        id: Arc<str>,
        connection: Arc<ConnectionHandle>,
        setup: ClientSetup,
        queue: Arc<MessageQueue>,
        metrics: Arc<GrpcMetrics>,
    ) -> Client {
        Client {
            id,
            remote: connection.remote,
            setup,
            registered_ms: engine::clock::wall_ms(),
            last_message_ms: AtomicU64::new(connection.age_ms()),
            connection,
            pushes: PushTracker::new(queue, metrics),
            credentials: ConnectionCredentials::default(),
            has_withheld_pushes: AtomicBool::new(false),
            move_request_end_ms: AtomicU64::new(0),
            has_failed_health_check: AtomicBool::new(false),
            move_requested: Notify::new(),
            needs_review: AtomicBool::new(false),
            extensions: Mutex::new(Some(Extensions::new())),
        }
    }

    /// The state of type `T` for this client, created by `init` if there is none. It is dropped when the client is
    /// unregistered, so all state that must end with the connection belongs here. `init` must not call this method.
    ///
    /// Returns `None` if the client is already unregistered. No state may be stored for it then, and the request should
    /// fail with [`super::dispatch::Failure::unregistered`].
    pub fn get_or_init_extension<T: Any + Send + Sync>(&self, init: impl FnOnce() -> T) -> Option<Arc<T>> {
        let mut extensions = self.extensions.lock();
        let extensions = extensions.as_mut()?;
        let kind = TypeId::of::<T>();
        let kept = extensions.iter().find(|(of, _)| *of == kind);
        if let Some((_, kept)) = kept {
            return Arc::clone(kept).downcast().ok();
        }
        let created = Arc::new(init());
        extensions.push((kind, created.clone()));
        Some(created)
    }

    /// Like [`Client::get_or_init_extension`], but does not create missing state.
    pub fn find_extension<T: Any + Send + Sync>(&self) -> Option<Arc<T>> {
        let extensions = self.extensions.lock();
        let kind = TypeId::of::<T>();
        let (_, kept) = extensions.as_ref()?.iter().find(|(of, _)| *of == kind)?;
        Arc::clone(kept).downcast().ok()
    }

    /// Returns whether the client is unregistered.
    pub fn is_unregistered(&self) -> bool {
        self.extensions.lock().is_none()
    }

    /// Closes the connection. The state kept for the client is dropped soon after.
    pub fn close(&self) {
        self.connection.disconnect();
    }

    /// Milliseconds since the last message of the client.
    pub fn idle_ms(&self) -> u64 {
        self.connection.age_ms().saturating_sub(self.last_message_ms())
    }

    /// Time of the client's last message, in milliseconds since the connection was opened
    /// ([`ConnectionHandle::age_ms`]).
    pub(super) fn last_message_ms(&self) -> u64 {
        self.last_message_ms.load(Ordering::Relaxed)
    }

    pub(super) fn record_message(&self) {
        self.last_message_ms
            .store(self.connection.age_ms(), Ordering::Relaxed);
    }

    /// Drops all state kept for the client. Returns false if it was already dropped.
    fn drop_extensions(&self) -> bool {
        let kept = self.extensions.lock().take();
        self.pushes.fail_all_pending();
        // The state is dropped after the lock is released, because destructors may access the client.
        kept.is_some()
    }
}

/// The connections of all registered clients of this node.
#[derive(Debug)]
pub struct Connections {
    /// Clients by connection handle ID. Bounded by the number of connections.
    clients: Mutex<HashMap<u64, Arc<Client>>>,
    /// Clients whose permissions must be rechecked, because pushes were withheld from them and they have presented new
    /// credentials.
    to_review: Mutex<Vec<Arc<Client>>>,
    metrics: Arc<GrpcMetrics>,
    /// Triggered when clients are to be disconnected.
    stopping: Shutdown,
}

impl Connections {
    pub(super) fn new(metrics: Arc<GrpcMetrics>, stopping: Shutdown) -> Connections {
        Connections {
            clients: Mutex::default(),
            to_review: Mutex::default(),
            metrics,
            stopping,
        }
    }

    /// All currently registered clients.
    pub fn clients(&self) -> Vec<Arc<Client>> {
        self.lock().values().cloned().collect()
    }

    /// The client with this connection ID.
    pub fn find(&self, id: &str) -> Option<Arc<Client>> {
        self.lock().values().find(|client| &*client.id == id).cloned()
    }

    /// Records that the client has presented credentials that are new on its connection.
    pub(super) fn on_new_credentials(&self, client: &Arc<Client>) {
        let lacks = client.has_withheld_pushes.load(Ordering::Acquire);
        if lacks && !client.needs_review.swap(true, Ordering::AcqRel) {
            self.to_review.lock().push(Arc::clone(client));
        }
    }

    /// Records that a request caused pushes to be withheld from the client. Its permissions are rechecked, since they
    /// may have changed in the meantime.
    pub(super) fn record_withheld_pushes(&self, client: &Arc<Client>) {
        client.has_withheld_pushes.store(true, Ordering::Release);
        self.on_new_credentials(client);
    }

    /// Takes the clients that were queued for a permission recheck since the last call.
    pub(super) fn take_pending_permission_checks(&self) -> Vec<Arc<Client>> {
        let clients = std::mem::take(&mut *self.to_review.lock());
        for client in &clients {
            client.needs_review.store(false, Ordering::Release);
        }
        clients
    }

    /// Closes all client connections, because this node has lost their registrations and subscriptions. The clients
    /// reconnect and register again.
    pub fn close_all(&self) {
        for client in self.clients() {
            client.close();
        }
    }

    /// Number of registered clients.
    pub fn len(&self) -> usize {
        self.lock().len()
    }

    /// Returns whether no client is registered.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn metrics(&self) -> &Arc<GrpcMetrics> {
        &self.metrics
    }

    pub(super) fn shutdown_signal(&self) -> &Shutdown {
        &self.stopping
    }

    pub(super) fn add(&self, client: Arc<Client>) {
        self.metrics.setups.fetch_add(1, Ordering::Relaxed);
        self.metrics.registered.fetch_add(1, Ordering::Relaxed);
        let before = self.lock().insert(client.connection.id, client);
        assert!(before.is_none(), "a connection has at most one active stream");
    }

    /// Unregisters a client. All state kept for it is dropped before this returns.
    pub(super) fn remove(&self, client: &Client) {
        let removed = self.lock().remove(&client.connection.id);
        if removed.is_some() {
            self.metrics.registered.fetch_sub(1, Ordering::Relaxed);
        }
        client.drop_extensions();
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<u64, Arc<Client>>> {
        self.clients.lock()
    }
}
