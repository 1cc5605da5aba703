//! An SDK-style gRPC connection on which the server pushes change notifications.
//!
//! This file handles the Nacos messages; `grpc` transports them.

use std::convert::Infallible;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use proto::nacos::config::{
    ConfigBatchListenRequest, ConfigChangeBatchListenResponse, ConfigChangeNotifyRequest,
    ConfigChangeNotifyResponse, ListenContext,
};
use proto::nacos::naming::{
    NotifySubscriberRequest, NotifySubscriberResponse, ServiceInfo, SubscribeServiceRequest,
    SubscribeServiceResponse,
};
use proto::nacos::remote::{
    Ack, ClientDetectionRequest, ClientDetectionResponse, ConnectResetRequest, ConnectionSetupRequest,
    HealthCheckRequest, ServerCheckRequest,
};
use proto::nacos::{Message, Payload, Response, SUCCESS, encode_payload, request_payload};
use serde_json::json;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::grpc::GrpcChannel;
use super::{Client, ClientError, Instance, ResourceKey, Result, grpc_connection_error};

/// Client version that CLI commands send to the server.
const CLI_CLIENT_VERSION: &str = concat!("rnacos-cli:v", env!("CARGO_PKG_VERSION"));
/// Client version that an rnacos cluster reports to the remote registry that it syncs with.
pub const SYNC_CLIENT_VERSION: &str = concat!("rnacos-follow:v", env!("CARGO_PKG_VERSION"));
/// Timeout for the server to register the connection after the setup request.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval at which the client polls whether the connection is registered.
const REGISTRATION_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Health check interval, the same as in the SDKs. Nacos closes a connection that has been idle for 20 s.
const HEALTH_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Maximum number of queued messages in each direction.
const QUEUED_MESSAGES_MAX: usize = 16;

/// Purpose of a connection. Nacos accepts subscriptions only on a naming connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionModule {
    /// The connection listens to configs.
    Config,
    /// The connection subscribes to services.
    Naming,
}

/// A notification from the server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangeNotification {
    /// A config has changed. The client must read it and send a new listen request.
    Config(ConfigName),
    /// A service has changed.
    Service {
        /// Group of the service.
        group: String,
        /// Name of the service. The notification does not include the namespace.
        service: String,
        /// Current instances of the service.
        instances: Vec<Instance>,
    },
}

/// Namespace, group and Data ID of a config.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ConfigName {
    /// Namespace of the config; empty for the default one.
    pub namespace: String,
    /// Group of the config.
    pub group: String,
    /// Data ID of the config.
    pub data_id: String,
}

/// A gRPC connection that the server has registered and pushes notifications on.
pub struct WatchConnection {
    sender: RequestSender,
    acks: mpsc::Sender<Bytes>,
    pushes: mpsc::Receiver<Result<Payload>>,
    /// The background task that runs the gRPC stream and the health checks. Aborted on drop.
    _task: JoinSet<()>,
}

/// Sends requests on a registered connection. Requests can run concurrently.
#[derive(Clone)]
pub struct RequestSender {
    channel: GrpcChannel,
    token: String,
}

impl std::fmt::Debug for RequestSender {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Asker")
    }
}

impl std::fmt::Debug for WatchConnection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Listening")
    }
}

impl Client {
    /// Opens a connection for notifications, in addition to the one for HTTP requests. It uses the HTTP port + 1000,
    /// like SDKs.
    ///
    /// # Errors
    /// The login failed, the server did not respond, or the crate was built without the feature `grpc`.
    pub async fn open_watch_connection(&mut self, module: ConnectionModule) -> Result<WatchConnection> {
        for _ in 1..self.transport.node_count() {
            match self.open_named_watch_connection(CLI_CLIENT_VERSION, module).await {
                Err(error) if error.is_transient() => self.transport.use_next_node(),
                result => return result,
            }
        }
        self.open_named_watch_connection(CLI_CLIENT_VERSION, module).await
    }

    /// Opens a connection for notifications under a program name that operators see in client lists.
    ///
    /// # Errors
    /// As [`Client::open_watch_connection`].
    pub fn open_named_watch_connection(
        &mut self,
        program: &'static str,
        module: ConnectionModule,
    ) -> BoxFuture<'_, Result<WatchConnection>> {
        Box::pin(async move {
            let (mut channel, token) = self.transport.connect_grpc().await?;
            send_grpc_request(&mut channel, "", &ServerCheckRequest::default()).await?;
            let module = match module {
                ConnectionModule::Config => "config",
                ConnectionModule::Naming => "naming",
            };
            let setup = ConnectionSetupRequest {
                client_version: program.into(),
                labels: [("source".into(), "sdk".into()), ("module".into(), module.into())].into(),
                ..ConnectionSetupRequest::default()
            };
            let (acks, waiting) = mpsc::channel(QUEUED_MESSAGES_MAX);
            let first = acks.send(request_payload(&setup, &[], "")).await;
            first.map_err(|error| grpc_connection_error(&error))?;
            let (received, pushes) = mpsc::channel(QUEUED_MESSAGES_MAX);
            let sender = RequestSender { channel, token };
            let mut task = JoinSet::new();
            let checker = sender.clone();
            task.spawn(async move {
                let Err(ended) = tokio::select! {
                    ended = checker.channel.clone().run_stream(waiting, &received) => ended,
                    ended = checker.run_health_checks() => ended,
                };
                // A send error means that the receiver was dropped and no longer needs the reason why the stream
                // ended.
                drop(received.send(Err(ended)).await);
            });
            let mut listening = WatchConnection {
                sender,
                acks,
                pushes,
                _task: task,
            };
            listening.wait_until_registered().await?;
            Ok(listening)
        })
    }

    /// Logs in again and passes the new token to a connection whose token has expired.
    ///
    /// # Errors
    /// The login failed.
    pub async fn refresh_connection_token(&mut self, requester: &mut RequestSender) -> Result<()> {
        self.transport.token = None;
        self.transport.log_in().await?;
        requester.token = self.transport.token.clone().unwrap_or_default();
        Ok(())
    }
}

impl WatchConnection {
    async fn wait_until_registered(&mut self) -> Result<()> {
        let mut cause = String::new();
        let known = async {
            while let Err(error) = self
                .sender
                .send_grpc_request(&HealthCheckRequest::default())
                .await
            {
                cause = format!(" ({error})");
                tokio::time::sleep(REGISTRATION_POLL_INTERVAL).await;
            }
        };
        let known = tokio::time::timeout(REGISTRATION_TIMEOUT, known).await;
        known.map_err(|_| {
            grpc_connection_error(&format_args!(
                "the server did not accept the connection within 5 s{cause}"
            ))
        })
    }

    /// Listens to a config. `md5` is the MD5 of the client's current version; empty if it has none. Returns whether the
    /// server's version already differs.
    ///
    /// # Errors
    /// The server rejects the request, or the connection fails.
    pub async fn watch_config(&mut self, key: ResourceKey<'_>, md5: &str) -> Result<bool> {
        let changed = self.sender.watch_configs(&[(key, md5)]).await?;
        Ok(!changed.is_empty())
    }

    /// Subscribes to a service and returns its current instances.
    ///
    /// # Errors
    /// The server rejects the request, or the connection fails.
    pub async fn watch_service(&mut self, key: ResourceKey<'_>) -> Result<Vec<Instance>> {
        self.sender.watch_service(key).await
    }

    /// Returns a handle for sending requests while the connection waits for notifications.
    pub fn request_sender(&self) -> RequestSender {
        self.sender.clone()
    }

    /// Waits for the next notification.
    ///
    /// # Errors
    /// The connection has ended, or the server asks the client to reconnect.
    pub async fn next_notification(&mut self) -> Result<ChangeNotification> {
        loop {
            let push = self.pushes.recv().await;
            let push = push.ok_or_else(|| grpc_connection_error(&"the stream was closed"))??;
            let news = match push.type_name() {
                ClientDetectionRequest::TYPE => {
                    self.acknowledge_push::<ClientDetectionResponse<'_>>(&push)
                        .await?;
                    None
                }
                ConfigChangeNotifyRequest::TYPE => {
                    self.acknowledge_push::<ConfigChangeNotifyResponse<'_>>(&push)
                        .await?;
                    let request: ConfigChangeNotifyRequest<'_> =
                        push.read().map_err(|error| grpc_connection_error(&error))?;
                    Some(ChangeNotification::Config(ConfigName {
                        namespace: request.tenant.into_owned(),
                        group: request.group.into_owned(),
                        data_id: request.data_id.into_owned(),
                    }))
                }
                NotifySubscriberRequest::TYPE => {
                    self.acknowledge_push::<NotifySubscriberResponse<'_>>(&push)
                        .await?;
                    let request: NotifySubscriberRequest<'_> =
                        push.read().map_err(|error| grpc_connection_error(&error))?;
                    let info = request.service_info;
                    Some(ChangeNotification::Service {
                        group: info.group_name.to_string(),
                        service: info.name.to_string(),
                        instances: instances_from_service_info(info),
                    })
                }
                ConnectResetRequest::TYPE => {
                    return Err(grpc_connection_error(
                        &"the server asked its clients to reconnect",
                    ));
                }
                _ => None,
            };
            if let Some(news) = news {
                return Ok(news);
            }
        }
    }

    async fn acknowledge_push<'p, R: Response<'p> + Message>(&self, push: &'p Payload) -> Result<()> {
        let asked: Ack<'p> = push.read().map_err(|error| grpc_connection_error(&error))?;
        let response = encode_payload(&R::ok().with_request_id(asked.request_id));
        self.acks
            .send(response)
            .await
            .map_err(|error| grpc_connection_error(&error))
    }
}

impl RequestSender {
    /// Listens to configs; see [`WatchConnection::watch_config`]. Returns the configs whose MD5 already
    /// differs on the server.
    ///
    /// # Errors
    /// The server rejects the request, or the connection fails.
    pub async fn watch_configs(&mut self, configs: &[(ResourceKey<'_>, &str)]) -> Result<Vec<ConfigName>> {
        let asked = configs
            .iter()
            .map(|((namespace, group, data_id), md5)| ListenContext {
                data_id: (*data_id).into(),
                group: (*group).into(),
                tenant: if *namespace == "public" { "" } else { namespace }.into(),
                md5: (*md5).into(),
            });
        let asked = ConfigBatchListenRequest {
            listen: true,
            config_listen_contexts: asked.collect(),
            ..ConfigBatchListenRequest::default()
        };
        let response = self.send_grpc_request(&asked).await?;
        let response: ConfigChangeBatchListenResponse<'_> =
            response.read().map_err(|error| grpc_connection_error(&error))?;
        let changed = response.changed_configs.into_iter().map(|config| ConfigName {
            namespace: config.tenant.into_owned(),
            group: config.group.into_owned(),
            data_id: config.data_id.into_owned(),
        });
        Ok(changed.collect())
    }

    /// Subscribes to a service, like [`WatchConnection::watch_service`].
    ///
    /// # Errors
    /// The server rejects the request, or the connection fails.
    pub async fn watch_service(
        &mut self,
        (namespace, group, service): ResourceKey<'_>,
    ) -> Result<Vec<Instance>> {
        let asked = SubscribeServiceRequest {
            namespace: namespace.into(),
            group_name: group.into(),
            service_name: service.into(),
            subscribe: true,
            ..SubscribeServiceRequest::default()
        };
        let response = self.send_grpc_request(&asked).await?;
        let response: SubscribeServiceResponse<'_> =
            response.read().map_err(|error| grpc_connection_error(&error))?;
        Ok(response
            .service_info
            .map(instances_from_service_info)
            .unwrap_or_default())
    }

    /// Sends health checks until one fails, and returns that error.
    async fn run_health_checks(mut self) -> Result<Infallible> {
        loop {
            tokio::time::sleep(HEALTH_CHECK_INTERVAL).await;
            let checked = self.send_grpc_request(&HealthCheckRequest::default()).await;
            checked.map_err(|error| grpc_connection_error(&error))?;
        }
    }

    pub(super) async fn send_grpc_request<M: Message>(&mut self, message: &M) -> Result<Payload> {
        send_grpc_request(&mut self.channel, &self.token, message).await
    }
}

/// Sends a request. A rejection is returned as an error.
async fn send_grpc_request<M: Message>(calls: &mut GrpcChannel, token: &str, message: &M) -> Result<Payload> {
    let request = request_payload(message, &[("accessToken", token)], "");
    let response = calls.request(request).await?;
    let ack: Ack<'_> = response.read().map_err(|error| grpc_connection_error(&error))?;
    if ack.result_code == SUCCESS {
        return Ok(response);
    }
    let reason = ack.message.unwrap_or_default().into_owned();
    Err(match ack.error_code {
        401 | 403 => ClientError::NotAllowed(crate::Message::new(
            &*reason,
            crate::error_responses::denial_reason(&reason),
        )),
        _ => ClientError::Refused(reason.into()),
    })
}

fn instances_from_service_info(info: ServiceInfo<'_>) -> Vec<Instance> {
    let found = info.hosts.into_iter().map(|host| Instance {
        ip: host.ip.into_owned(),
        port: host.port.to_string(),
        cluster: host.cluster_name.into_owned(),
        weight: host.weight.to_string(),
        healthy: host.healthy.to_string(),
        enabled: host.enabled.to_string(),
        ephemeral: host.ephemeral.to_string(),
        metadata: json!(host.metadata),
        site: String::new(),
    });
    found.collect()
}
