//! Per-connection state of a naming client. Dropped when the connection closes.

use std::convert::Infallible;
use std::future::Future;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use proto::nacos::naming::NotifySubscriberRequest;
use proto::nacos::remote::ClientDetectionRequest;
use proto::nacos::{Message, Text, TextMap};
use serde::Serialize;
use tokio::sync::oneshot;

use super::SERVICE_INFO_FIELD;
use crate::connection::Client;
use crate::dispatch::{Call, Failure};
use crate::push::PushError;
use engine::shared_json::SharedJson;
use rnacos_service::clients::Clients;
use rnacos_service::naming::client::{NamingClient, NamingClientInfo};
use rnacos_service::naming::proxied_clients::ProxiedClients;
use rnacos_service::naming::watch::NamingPusher;

/// Timeout for the acknowledgement of a push and for the response to a liveness check (nacos-protocol.md, "Pushes").
const ACK_TIMEOUT: Duration = Duration::from_secs(5);

/// A client that has registered an instance or subscribed to a service.
pub(in crate::handlers) struct NamingClientState {
    pub(in crate::handlers) client: Arc<NamingClient>,
    clients: Arc<Clients>,
    /// The address that the client reports.
    ip: Box<str>,
    /// The tracker of proxied clients and the proxy's address, if the connection comes from a configured
    /// proxy.
    proxy: Option<(Arc<ProxiedClients>, IpAddr)>,
    /// Dropping this sender stops the task that serves the client.
    _alive: oneshot::Sender<Infallible>,
}

impl Drop for NamingClientState {
    /// Deregisters the client's instances here instead of in its task, so that they are removed as soon as the
    /// connection closes.
    fn drop(&mut self) {
        self.clients
            .recent_disconnects
            .record(&self.ip, self.client.registered_services(), Vec::new());
        match &self.proxy {
            Some((proxied, address)) => self.client.on_proxy_disconnect(proxied, *address),
            None => self.client.on_disconnect(),
        }
    }
}

impl NamingClientState {
    /// The caller's naming state. On its first registration or subscription, creates the state and starts the task that
    /// serves the client.
    pub(in crate::handlers) fn get_or_create(call: &Call) -> Result<Arc<NamingClientState>, Failure> {
        let client = &call.client;
        let connected = client.get_or_init_extension(|| {
            let naming = Arc::new(
                call.services()
                    .naming
                    .subscribers
                    .open_client(naming_client_info(client)),
            );
            if client.is_asked_to_move() {
                naming.mark_redirected();
            }
            let (alive, gone) = oneshot::channel::<Infallible>();
            let services = Arc::clone(call.services());
            let pusher = NamingStreamPusher(Arc::clone(client));
            let served = Arc::clone(&naming);
            call.shutdown_signal().spawn_until_shutdown(async move {
                tokio::select! {
                    _ = gone => {}
                    () = services.naming.subscribers.run_push_loop(&served, &pusher) => {}
                }
            });
            let proxied = &call.services().naming.proxied;
            let address = client.remote.ip().to_canonical();
            NamingClientState {
                proxy: proxied
                    .on_connection_opened(address)
                    .then(|| (Arc::clone(proxied), address)),
                client: naming,
                clients: Arc::clone(&call.services().clients),
                ip: client.setup.client_ip.clone(),
                _alive: alive,
            }
        });
        connected.ok_or(Failure::unregistered())
    }
}

fn naming_client_info(client: &Client) -> NamingClientInfo {
    NamingClientInfo {
        id: Arc::clone(&client.id),
        ip: client.setup.client_ip.clone(),
        port: client.remote.port(),
        agent: client.setup.version.clone(),
        app: client.setup.app_name.clone(),
    }
}

/// Sends pushes over the client's stream.
struct NamingStreamPusher(Arc<Client>);

impl NamingPusher for NamingStreamPusher {
    fn send_notification(&self, service: SharedJson) -> impl Future<Output = bool> + Send + use<> {
        let client = Arc::clone(&self.0);
        async move {
            let pushed =
                client.push_with_json_field(ACK_TIMEOUT, Notification::new, SERVICE_INFO_FIELD, service);
            pushed.await.is_ok()
        }
    }

    fn probe_liveness(&self) -> impl Future<Output = bool> + Send + use<> {
        let client = Arc::clone(&self.0);
        async move {
            let asked = client.push(ACK_TIMEOUT, |id| ClientDetectionRequest {
                request_id: Some(id),
                ..ClientDetectionRequest::default()
            });
            match asked.await {
                // An error sent by the client also proves that it is alive.
                Ok(()) | Err(PushError::Refused { .. }) => true,
                // The client may only be busy. The keepalive closes its connection if it stays silent.
                Err(PushError::Busy | PushError::Disconnected | PushError::TimedOut) => false,
            }
        }
    }
}

/// A [`NotifySubscriberRequest`] without its `serviceInfo` field, whose pre-rendered JSON is inserted separately.
#[derive(Serialize)]
struct Notification {
    module: &'static str,
    #[serde(rename = "requestId")]
    request_id: Text<'static>,
    headers: TextMap<'static>,
}

impl Notification {
    fn new(request_id: Text<'static>) -> Notification {
        Notification {
            module: "naming",
            request_id,
            headers: TextMap::new(),
        }
    }
}

impl Message for Notification {
    const TYPE: &'static str = NotifySubscriberRequest::TYPE;

    fn json_size(&self) -> usize {
        64 + self.request_id.len()
    }
}
