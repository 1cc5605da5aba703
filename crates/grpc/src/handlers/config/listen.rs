//! Listening to configs and notifying clients of changes (nacos-protocol.md, "Listening over gRPC").

use std::convert::Infallible;
use std::future::Future;
use std::sync::{Arc, Weak};
use std::time::Duration;

use proto::nacos::config::{
    ConfigBatchListenRequest, ConfigChangeBatchListenResponse, ConfigChangeNotifyRequest,
    ConfigKey as ChangedKey, ListenContext,
};
use proto::nacos::{Message, Response};
use tokio::sync::oneshot;

use super::{TAG_HEADER, client_tag, config_name};
use crate::connection::Client;
use crate::dispatch::{Call, EncodedResponse, Failure, HandlerEntry, malformed_body_response};
use crate::gateway::Gateway;
use crate::guard::{self, PermissionCheck};
use crate::push_permissions::ClientPermissions;
use domain::access::{Action, Resource};
use domain::config::ClientConfigVersion;
use domain::model::{ConfigKey, SecretPins};
use domain::secret::SecretReader;
use engine::cluster::BoxFuture;
use engine::error::Error;
use rnacos_service::Services;
use rnacos_service::access::permission_recheck::PermissionRecheckCounts;
use rnacos_service::access::secret_permissions::SecretAccess;
use rnacos_service::access::{Access, AccessRequirement};
use rnacos_service::base::readiness::duties::Impairment;
use rnacos_service::base::readiness::use_another_node_error;
use rnacos_service::clients::Clients;
use rnacos_service::config::listen::ListenedConfig;
use rnacos_service::config::watch::{ConfigNotification, ConfigPusher, ConfigWatch, ListenerInfo};
use rnacos_service::config::{Configs, ServedVersion};

/// Timeout for the acknowledgement of a config change notification, after which the notification counts as lost
/// (nacos-protocol.md, "Pushes").
const ACK_TIMEOUT: Duration = Duration::from_secs(3);

/// The handler entry for listen requests. Its response borrows from the changed configs, which live only as
/// long as the handler.
pub(super) const HANDLERS: &[HandlerEntry] = &[HandlerEntry {
    name: ConfigBatchListenRequest::TYPE,
    run: listen,
}];

fn listen(call: Call) -> BoxFuture<'static, EncodedResponse> {
    Box::pin(async move {
        let request: ConfigBatchListenRequest<'_> = match call.payload.read() {
            Ok(request) => request,
            Err(error) => return malformed_body_response(&call, &error),
        };
        let id = request.request_id.clone();
        let changed = find_changed_configs(&call, &request).await;
        let response = changed.as_deref().map(listen_response).map_err(Clone::clone);
        EncodedResponse::from_result(response, id)
    })
}

async fn find_changed_configs(
    call: &Call,
    request: &ConfigBatchListenRequest<'_>,
) -> Result<Vec<ListenedConfig>, Failure> {
    call.check_admitted()?;
    let admitted = guard::authorize_request(call, request).await;
    let entries = request.config_listen_contexts.iter().map(parse_listened_config);
    let entries = ListenedConfig::collect_valid(entries);
    if !request.listen {
        admitted?;
        if let Some(listening) = call.client.find_extension::<ConfigListenerState>() {
            listening.watch.unlisten(entries?.iter().map(|entry| &entry.key));
        }
        return Ok(Vec::new());
    }
    let move_requested = call.client.move_requested.notified();
    // The Python SDK repeats its listen request every 5 s, and sends a health check only after that has failed.
    if call.client.must_be_urged_to_move() {
        return Err(use_another_node_error().into());
    }
    let permissions = call.client_permissions();
    // A client whose login has ended stays among the listeners. An anonymous one must not use up watches.
    let credentials = guard::request_credentials(&call.payload);
    if !permissions.is_authenticated() && !credentials.has_issued_token(&call.services().access) {
        admitted.clone()?;
    }
    let may_read = |entry: &ListenedConfig| permissions.has_permission(&config_read_permission(&entry.key));
    let (allowed, withheld): (Vec<_>, Vec<_>) = entries?.into_iter().partition(may_read);
    let listening = ConfigListenerState::get_or_create(&call.client, &call.gateway, client_tag(call))
        .ok_or(Failure::unregistered())?;
    if !withheld.is_empty() {
        call.services()
            .configs
            .record_denied_configs(&listening.watch, withheld)
            .map_err(|full| Error::Overloaded(full.to_string()))?;
        call.connections().record_withheld_pushes(&call.client);
        if admitted.is_ok() {
            guard::record_omitted_resource(call);
        }
    }
    admitted?;
    // An isolated node asks its clients to move again and again. The Python SDK repeats this request anyway, so it does not
    // have to wait for a leader, which would expose it to the bug below on every move.
    let must_not_wait = call.gateway.readiness.impairment() == Some(Impairment::Isolated)
        && call.client.setup.is_python_sdk();
    tokio::select! {
        biased;
        changed = call.services().configs.listen(&listening.watch, allowed, client_tag(call)) => Ok(changed?),
        // The Python SDK stops listening for good if it closes a connection on which this request is still waiting.
        () = move_requested => Err(use_another_node_error().into()),
        () = std::future::ready(()), if must_not_wait => Ok(Vec::new()),
    }
}

/// The permission required to be notified of a config.
fn config_read_permission(key: &ConfigKey) -> AccessRequirement<'_> {
    AccessRequirement::Resource(Resource::config(key), Action::Read)
}

fn parse_listened_config(context: &ListenContext<'_>) -> Result<ListenedConfig, Error> {
    let name = config_name(&context.tenant, &context.group, &context.data_id);
    ListenedConfig::new(&name, ClientConfigVersion::parse(&context.md5))
}

/// Builds the list of changed configs. The tenant must be present and spelled as in the request: SDKs use it
/// as a cache key, and the Rust SDK cannot parse a response without it.
fn listen_response(changed: &[ListenedConfig]) -> ConfigChangeBatchListenResponse<'_> {
    let changed = changed.iter().map(|entry| ChangedKey {
        group: entry.key.group().into(),
        data_id: entry.key.data_id().into(),
        tenant: entry.namespace().unwrap_or_default().into(),
    });
    ConfigChangeBatchListenResponse {
        changed_configs: changed.collect(),
        ..ConfigChangeBatchListenResponse::ok()
    }
}

/// Records that the client reads a config over its connection. Returns whether [`record_received_version`] must be
/// called.
pub(super) fn record_read(call: &Call, key: &ConfigKey) -> bool {
    let listening = call.client.find_extension::<ConfigListenerState>();
    listening.is_some_and(|listening| listening.watch.record_read(key))
}

/// Records which version of a config the client has received over its connection.
pub(super) fn record_received_version(call: &Call, key: &ConfigKey, reading: &ServedVersion) {
    if let Some(listening) = call.client.find_extension::<ConfigListenerState>() {
        listening.watch.record_received(key, reading.md5());
    }
}

/// Called when a client has registered. Some SDKs send their listen requests only after a delay; until then, such a
/// client is notified of all changes.
pub(crate) fn notify_all_until_first_listen(client: &Arc<Client>, gateway: &Gateway) {
    if listener_info(client, None).delays_listen_requests() {
        let tag = client.setup.label(TAG_HEADER).filter(|tag| !tag.is_empty());
        // The result is ignored: it is `None` only if the client has already disconnected.
        drop(ConfigListenerState::get_or_create(client, gateway, tag));
    }
}

/// Sends a config notification just before the client's stream ends. Some SDKs take seconds to notice a closed stream;
/// the notification makes them send a request, and so reconnect to another node immediately.
pub(crate) fn notify_to_trigger_reconnect(client: &Client) {
    let Some(listening) = client.find_extension::<ConfigListenerState>() else {
        return;
    };
    let Some(key) = listening.watch.reconnect_trigger_key(&listening.configs) else {
        return;
    };
    // If the client is not currently reading, it notices the closed stream later.
    let _ = client.push_unacknowledged(|id| ConfigChangeNotifyRequest {
        request_id: Some(id),
        data_id: key.data_id().into(),
        group: key.group().into(),
        tenant: (&*client.setup.namespace).into(),
        ..ConfigChangeNotifyRequest::default()
    });
}

/// Suspends notifications for configs that the client may not read, and resumes the permitted ones.
pub(crate) fn recheck_listener_permissions(
    client: &Client,
    gateway: &Gateway,
    permissions: &ClientPermissions<'_>,
) -> PermissionRecheckCounts {
    let Some(listening) = client.find_extension::<ConfigListenerState>() else {
        return PermissionRecheckCounts::default();
    };
    let mut may_read = |key: &ConfigKey| permissions.has_permission(&config_read_permission(key));
    gateway
        .services()
        .configs
        .recheck_watch_permissions(&listening.watch, &mut may_read)
}

/// Returns whether the client listens to a config that it may not read.
pub(crate) fn listens_to_forbidden_config(client: &Client, check: &mut PermissionCheck<'_>) -> bool {
    let keys = client
        .find_extension::<ConfigListenerState>()
        .map(|listening| listening.watch.keys());
    keys.into_iter()
        .flatten()
        .any(|key| check(config_read_permission(&key)).is_err())
}

fn listener_info<'a>(client: &'a Client, tag: Option<&'a str>) -> ListenerInfo<'a> {
    ListenerInfo {
        id: &client.id,
        ip: &client.setup.client_ip,
        tag,
        labels: Some(&client.setup.labels),
        agent: &client.setup.version,
        module: client.setup.label("module"),
        namespace: &client.setup.namespace,
    }
}

/// The configs to which a connection listens. Dropped together with the connection.
struct ConfigListenerState {
    watch: Arc<ConfigWatch>,
    configs: Arc<Configs>,
    clients: Arc<Clients>,
    /// The address that the client reports.
    ip: Box<str>,
    /// Dropping this sender stops the notification task.
    _alive: oneshot::Sender<Infallible>,
}

impl Drop for ConfigListenerState {
    fn drop(&mut self) {
        self.clients
            .recent_disconnects
            .record(&self.ip, Vec::new(), self.watch.keys());
    }
}

impl ConfigListenerState {
    /// The client's listener state. On its first listen request, creates the state and starts the notification task.
    /// `None` if the client is unregistered.
    fn get_or_create(
        client: &Arc<Client>,
        gateway: &Gateway,
        tag: Option<&str>,
    ) -> Option<Arc<ConfigListenerState>> {
        client.get_or_init_extension(|| {
            let services = Arc::clone(gateway.services());
            let login = Arc::new(ConnectionSecretReader {
                client: Arc::downgrade(client),
                access: Arc::clone(&services.access),
            });
            let watch = Arc::new(services.configs.open_watch(&listener_info(client, tag), login));
            let (alive, gone) = oneshot::channel::<Infallible>();
            let pusher = ConfigStreamPusher {
                client: Arc::clone(client),
                services: Arc::clone(&services),
            };
            let watched = Arc::clone(&watch);
            gateway.stopping.spawn_until_shutdown(async move {
                tokio::select! {
                    _ = gone => {}
                    unresponsive = services.configs.run_notifier(&watched, &pusher) => {
                        let client = &pusher.client;
                        tracing::info!(remote = %client.remote, "disconnected client: {unresponsive}");
                        client.close();
                    }
                }
            });
            ConfigListenerState {
                watch,
                configs: Arc::clone(&gateway.services().configs),
                clients: Arc::clone(&gateway.services().clients),
                ip: client.setup.client_ip.clone(),
                _alive: alive,
            }
        })
    }
}

/// The credentials that a client has presented on its connection.
#[derive(Debug)]
struct ConnectionSecretReader {
    client: Weak<Client>,
    access: Arc<Access>,
}

impl SecretReader for ConnectionSecretReader {
    fn may_read(&self, key: &ConfigKey, pins: &SecretPins) -> bool {
        let identities = self
            .client
            .upgrade()
            .map(|client| self.access.connection_identities(&client.credentials));
        identities
            .iter()
            .flatten()
            .any(|who| SecretAccess(&self.access).may_read_config(who, key, pins.names()))
    }

    fn user(&self) -> String {
        let client = self.client.upgrade();
        let user = client.and_then(|client| client.credentials.newest_user());
        user.unwrap_or_default()
    }
}

/// Sends notifications over the client's stream.
struct ConfigStreamPusher {
    client: Arc<Client>,
    services: Arc<Services>,
}

impl ConfigPusher for ConfigStreamPusher {
    /// NOTE: the client may not have presented its credentials yet. Some SDKs send their first authenticated request up
    /// to a minute after a reconnect, and are notified of changes until then. A notification contains only the
    /// namespace, group and Data ID of a config.
    fn may_notify(&self, key: &ConfigKey) -> bool {
        let permissions = ClientPermissions::for_client(Some(&self.services.access), &self.client);
        !permissions.is_authenticated() || permissions.has_permission(&config_read_permission(key))
    }

    fn send_notification(&self, notice: ConfigNotification<'_>) -> impl Future<Output = bool> + Send + use<> {
        let client = Arc::clone(&self.client);
        let key = notice.key.clone();
        let namespace = Box::<str>::from(notice.namespace);
        async move {
            let pushed = client.push(ACK_TIMEOUT, |id| ConfigChangeNotifyRequest {
                request_id: Some(id),
                data_id: key.data_id().into(),
                group: key.group().into(),
                tenant: (&*namespace).into(),
                ..ConfigChangeNotifyRequest::default()
            });
            pushed.await.is_ok()
        }
    }
}
