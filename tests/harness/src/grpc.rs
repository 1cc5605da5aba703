//! A Nacos client over gRPC, based on h2: one HTTP/2 connection, registered like that of an SDK.
//!
//! It implements only what SDKs do: the server check, the bidirectional stream with the connection setup, unary calls,
//! and acknowledgements of all pushes. The setup declares no abilities, so servers treat it as a client older than 2.3.

use std::fmt;
use std::future::poll_fn;
use std::io::Read as _;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Context as _;
use bytes::Bytes;
use flate2::read::GzDecoder;
use h2::client::{ResponseFuture, SendRequest};
use h2::{RecvStream, SendStream};
use http::{HeaderMap, Request, Uri};
use proto::grpc::{Frame, FrameDecoder, MESSAGE_BYTES_MAX};
use proto::nacos::remote::{
    ClientDetectionResponse, ConnectResetResponse, ConnectionSetupRequest, HealthCheckRequest,
    HealthCheckResponse, ServerCheckRequest, ServerCheckResponse,
};
use proto::nacos::{self, Message as _, Payload, SUCCESS, Text, config, naming, remote};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpSocket, TcpStream};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep};

use crate::ports::GRPC_OFFSET;

/// Number of leading bytes of a push that are searched for its request ID.
const REQUEST_ID_SCAN_BYTES: u64 = 512;

/// Flow-control window per stream and connection. It is large enough that no response waits for a window update.
const FLOW_CONTROL_WINDOW_BYTES: u32 = 1 << 20;

/// Maximum time until a connection is registered.
const REGISTER_TIMEOUT: Duration = Duration::from_secs(5);

/// Interval at which a client checks whether it is registered.
const REGISTER_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The headers that the Java SDK adds to each config request.
const CONFIG_HEADERS: [(&str, &str); 5] = [
    ("Client-AppName", "loadtest"),
    ("Client-RequestTS", "1763802000123"),
    ("Client-RequestToken", "0c4a1d9f3be27f6a85d0e1c2b3a49587"),
    ("exConfigInfo", "true"),
    ("charset", "UTF-8"),
];

/// Handler that is called with every push before it is acknowledged. It must not block.
pub type PushHandler = Arc<dyn Fn(&Payload) + Send + Sync>;

/// Returns a handler that ignores pushes. They are still acknowledged.
#[must_use]
pub fn ignore_pushes() -> PushHandler {
    Arc::new(|_| {})
}

/// Client options: how the client identifies itself, and how it handles compression.
#[derive(Debug, Clone, Copy)]
pub struct ClientOptions {
    /// Client version sent in the connection setup request.
    pub version: &'static str,
    /// The `module` label in the connection setup. The Java server accepts instances only from `naming`.
    pub module: &'static str,
    /// Whether the client offers gzip.
    pub offers_gzip: bool,
    /// Whether the client acknowledges compressed instance lists without decompressing them. The push handler
    /// is then not called.
    pub skips_decompression: bool,
    /// Whether the client keeps the last pushed list for [`SdkClient::last_list`].
    pub keeps_last_list: bool,
}

impl ClientOptions {
    /// A generic client that triggers no SDK-specific server behaviour.
    pub const GENERIC_CONFIG_CLIENT: Self = Self {
        version: "rnacos-loadtest:1.0",
        module: "config",
        offers_gzip: false,
        skips_decompression: false,
        keeps_last_list: false,
    };

    /// A generic naming client that triggers no SDK-specific server behaviour.
    pub const GENERIC_NAMING_CLIENT: Self = Self {
        module: "naming",
        ..Self::GENERIC_CONFIG_CLIENT
    };

    /// The naming client of the Java SDK.
    pub const JAVA_NAMING_CLIENT: Self = Self {
        version: "Nacos-Java-Client:v2.5.1",
        module: "naming",
        offers_gzip: true,
        skips_decompression: false,
        keeps_last_list: false,
    };

    /// The config client of the Java SDK.
    pub const JAVA_CONFIG_CLIENT: Self = Self {
        module: "config",
        ..Self::JAVA_NAMING_CLIENT
    };
}

/// State that the tasks of a connection share with its owner.
#[derive(Debug, Default)]
struct ConnectionState {
    /// Set when the bidirectional stream ends, which unregisters the connection on the server.
    has_ended: AtomicBool,
    ended: Notify,
    /// Number of pushed instance lists.
    lists: AtomicU64,
    /// Bytes received on the bidirectional stream.
    pushed_bytes: AtomicU64,
    /// The last pushed instance list, and when it arrived.
    last_list: watch::Sender<Option<(Instant, Frame)>>,
}

impl ConnectionState {
    fn mark_ended(&self) {
        self.has_ended.store(true, Ordering::Relaxed);
        self.ended.notify_one();
    }
}

/// The reason that a call has no usable response. Whether the request was executed is unknown.
#[derive(Debug)]
pub enum CallError {
    /// The connection is closed.
    Broken(String),
    /// The response is not gRPC, or has a status other than OK, which Nacos servers never send.
    NotNacos(String),
}

impl fmt::Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Broken(what) => write!(f, "connection broken: {what}"),
            Self::NotNacos(what) => write!(f, "not a valid Nacos response: {what}"),
        }
    }
}

impl std::error::Error for CallError {}

impl From<h2::Error> for CallError {
    fn from(error: h2::Error) -> Self {
        Self::Broken(error.to_string())
    }
}

/// A gRPC connection that the server has registered. It is closed on drop.
pub struct SdkClient {
    requests: SendRequest<Bytes>,
    unary: Uri,
    connection_id: String,
    own_ip: String,
    token: Option<String>,
    options: ClientOptions,
    progress: Arc<ConnectionState>,
    tasks: [tokio::task::AbortHandle; 2],
}

impl fmt::Debug for SdkClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Sdk").field(&self.connection_id).finish()
    }
}

impl Drop for SdkClient {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

/// Returns the gRPC address for an HTTP address.
#[must_use]
pub fn grpc_address(http: SocketAddr) -> SocketAddr {
    SocketAddr::new(http.ip(), http.port() + GRPC_OFFSET)
}

impl SdkClient {
    /// Connects, and returns when the server has registered the connection. Only the registration has a timeout, so the
    /// caller must set an overall timeout.
    pub async fn open(address: SocketAddr, on_push: PushHandler) -> Result<Self, CallError> {
        Self::open_with_options(ClientOptions::GENERIC_CONFIG_CLIENT, address, on_push).await
    }

    /// Like [`SdkClient::open`], with other client options.
    pub async fn open_with_options(
        manner: ClientOptions,
        address: SocketAddr,
        on_push: PushHandler,
    ) -> Result<Self, CallError> {
        let socket = TcpStream::connect(address)
            .await
            .map_err(broken_connection_error)?;
        Self::from_tcp_stream(socket, address, manner, on_push).await
    }

    /// Like [`SdkClient::open`], from this local address.
    pub async fn open_from_address(
        source: IpAddr,
        address: SocketAddr,
        on_push: PushHandler,
    ) -> Result<Self, CallError> {
        let socket = match source {
            IpAddr::V4(_) => TcpSocket::new_v4(),
            IpAddr::V6(_) => TcpSocket::new_v6(),
        };
        let socket = socket.map_err(broken_connection_error)?;
        socket
            .bind(SocketAddr::new(source, 0))
            .map_err(broken_connection_error)?;
        let socket = socket.connect(address).await.map_err(broken_connection_error)?;
        Self::from_tcp_stream(socket, address, ClientOptions::GENERIC_CONFIG_CLIENT, on_push).await
    }

    async fn from_tcp_stream(
        socket: TcpStream,
        address: SocketAddr,
        manner: ClientOptions,
        on_push: PushHandler,
    ) -> Result<Self, CallError> {
        socket.set_nodelay(true).map_err(broken_connection_error)?;
        let own_ip = socket.local_addr().map_err(broken_connection_error)?.ip();
        Self::register(socket, own_ip, address, manner, on_push).await
    }

    /// Like [`SdkClient::open`], but over an already connected stream from `source`, such as a TLS stream. Pushes are
    /// ignored.
    pub async fn open_with_stream(
        stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
        source: IpAddr,
        address: SocketAddr,
    ) -> Result<Self, CallError> {
        Self::register(
            stream,
            source,
            address,
            ClientOptions::GENERIC_CONFIG_CLIENT,
            ignore_pushes(),
        )
        .await
    }

    /// Like [`SdkClient::open_with_options`], over an already connected stream from `own_ip`.
    pub async fn register(
        socket: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
        own_ip: IpAddr,
        address: SocketAddr,
        options: ClientOptions,
        on_push: PushHandler,
    ) -> Result<Self, CallError> {
        let (requests, connection) = h2::client::Builder::new()
            .initial_window_size(FLOW_CONTROL_WINDOW_BYTES)
            .initial_connection_window_size(FLOW_CONTROL_WINDOW_BYTES)
            .enable_push(false)
            .handshake::<_, Bytes>(socket)
            .await?;
        let progress = Arc::new(ConnectionState::default());
        let of_driver = Arc::clone(&progress);
        let driver = tokio::spawn(async move {
            // Ignore the connection error: the failing calls report it.
            let _ = connection.await;
            of_driver.mark_ended();
        });
        let mut sdk = Self {
            requests,
            unary: request_uri(address, "/Request/request"),
            connection_id: String::new(),
            own_ip: own_ip.to_string(),
            token: None,
            options,
            progress,
            tasks: [driver.abort_handle(), driver.abort_handle()],
        };
        let response = sdk.send_request(&ServerCheckRequest::default()).await?;
        let check: ServerCheckResponse<'_> = parse_success(&response)?;
        sdk.connection_id = check.connection_id.into_owned();
        sdk.send_connection_setup(request_uri(address, "/BiRequestStream/requestBiStream"), on_push)
            .await?;
        sdk.wait_until_registered().await?;
        Ok(sdk)
    }

    /// Sends this access token with every later request, except health checks.
    #[must_use]
    pub fn with_token(mut self, token: Option<String>) -> Self {
        self.token = token;
        self
    }

    /// Connection ID, as assigned by the server.
    #[must_use]
    pub fn connection_id(&self) -> &str {
        &self.connection_id
    }

    /// Returns true if the connection can still be used.
    #[must_use]
    pub fn is_usable(&self) -> bool {
        !self.progress.has_ended.load(Ordering::Relaxed)
    }

    /// Completes when the connection can no longer be used. This is cancel safe.
    pub async fn wait_until_closed(&self) {
        while self.is_usable() {
            self.progress.ended.notified().await;
        }
    }

    /// Returns the number of pushed instance lists, and the wire size of all pushes in bytes.
    #[must_use]
    pub fn push_stats(&self) -> (u64, u64) {
        let ConnectionState {
            lists, pushed_bytes, ..
        } = &*self.progress;
        (
            lists.load(Ordering::Relaxed),
            pushed_bytes.load(Ordering::Relaxed),
        )
    }

    /// Decodes the last pushed instance list, and returns it with the time of its arrival.
    pub fn last_list(&self) -> Result<Option<(Instant, Payload)>, CallError> {
        let Some((arrived, frame)) = self.progress.last_list.borrow().clone() else {
            return Ok(None);
        };
        Ok(Some((arrived, decode_payload(frame, self.options)?)))
    }

    async fn send_connection_setup(&mut self, stream: Uri, on_push: PushHandler) -> Result<(), CallError> {
        let (response, mut out) = self.start_request(stream).await?;
        let setup = ConnectionSetupRequest {
            client_version: self.options.version.into(),
            labels: [
                ("source".into(), "sdk".into()),
                ("module".into(), self.options.module.into()),
                ("AppName".into(), "loadtest".into()),
            ]
            .into(),
            ..Default::default()
        };
        out.send_data(nacos::request_frame(&setup, &[], &self.own_ip), false)?;
        let (manner, progress) = (self.options, Arc::clone(&self.progress));
        let pushes = tokio::spawn(async move {
            let _ = handle_pushes(response, out, manner, &progress, on_push).await;
            progress.mark_ended();
        });
        self.tasks[1] = pushes.abort_handle();
        Ok(())
    }

    async fn wait_until_registered(&mut self) -> Result<(), CallError> {
        let deadline = Instant::now() + REGISTER_TIMEOUT;
        loop {
            let response = self.send_request(&HealthCheckRequest::default()).await?;
            match parse_success::<HealthCheckResponse<'_>>(&response) {
                Ok(_) => return Ok(()),
                Err(error) if Instant::now() > deadline => return Err(error),
                Err(_) => sleep(REGISTER_POLL_INTERVAL).await,
            }
        }
    }

    /// Sends a message as a unary call, with the headers of the Java SDK.
    pub async fn send_request<M: nacos::Message>(&mut self, message: &M) -> Result<Payload, CallError> {
        let token = self.token.as_deref().map(|token| ("accessToken", token));
        let headers: Vec<_> = match M::TYPE {
            HealthCheckRequest::TYPE | ServerCheckRequest::TYPE => Vec::new(),
            name if name.starts_with("Config") => CONFIG_HEADERS.into_iter().chain(token).collect(),
            _ => [("app", "loadtest")].into_iter().chain(token).collect(),
        };
        self.call(nacos::request_frame(message, &headers, &self.own_ip))
            .await
    }

    /// Sends an encoded frame as a unary call.
    ///
    /// This is cancel safe: if the future is dropped, the stream is reset and the connection stays usable. Whether the
    /// request was executed is unknown.
    pub async fn call(&mut self, frame: Bytes) -> Result<Payload, CallError> {
        let mut decoder = FrameDecoder::default();
        self.exchange(frame, |chunk| decoder.push(chunk)).await?;
        let frame = decoder.next_frame().map_err(invalid_response_error)?;
        let frame = frame.ok_or_else(|| invalid_response_error("the response contains no message"))?;
        decode_payload(frame, self.options)
    }

    /// Sends a message as a unary call, and returns the wire size of the response. The response is discarded.
    pub async fn send_and_count_bytes<M: nacos::Message>(&mut self, message: &M) -> Result<usize, CallError> {
        let mut bytes = 0;
        let frame = nacos::request_frame(message, &[], "");
        self.exchange(frame, |chunk| bytes += chunk.len()).await?;
        Ok(bytes)
    }

    async fn exchange(&mut self, frame: Bytes, mut take: impl FnMut(Bytes)) -> Result<(), CallError> {
        let (response, mut out) = self.start_request(self.unary.clone()).await?;
        out.send_data(frame, true)?;
        let response = response.await?;
        let (head, mut body) = response.into_parts();
        if head.status != 200 {
            return Err(CallError::NotNacos(format!("HTTP status {}", head.status)));
        }
        while let Some(chunk) = body.data().await {
            let chunk = chunk?;
            body.flow_control().release_capacity(chunk.len())?;
            take(chunk);
        }
        check_status(&head.headers)?;
        body.trailers().await?.as_ref().map_or(Ok(()), check_status)
    }

    async fn start_request(&mut self, uri: Uri) -> Result<(ResponseFuture, SendStream<Bytes>), CallError> {
        poll_fn(|context| self.requests.poll_ready(context)).await?;
        let mut request = Request::post(uri)
            .header("content-type", "application/grpc")
            .header("te", "trailers");
        if self.options.version == ClientOptions::JAVA_NAMING_CLIENT.version {
            request = request.header("user-agent", "grpc-java-netty/1.64.2");
        }
        if self.options.offers_gzip {
            request = request.header("grpc-accept-encoding", "gzip");
        }
        let request = request
            .body(())
            .map_err(|error| CallError::Broken(error.to_string()))?;
        Ok(self.requests.send_request(request, false)?)
    }
}

fn broken_connection_error(error: std::io::Error) -> CallError {
    CallError::Broken(error.to_string())
}

fn request_uri(address: SocketAddr, path: &str) -> Uri {
    format!("http://{address}{path}")
        .parse()
        .unwrap_or_else(|_| unreachable!("an address and a constant path form a valid URI"))
}

/// Checks the gRPC status, which is in the headers if the response has no body, and otherwise in the trailers.
fn check_status(headers: &HeaderMap) -> Result<(), CallError> {
    match headers.get("grpc-status") {
        Some(status) if status != "0" => {
            let words = headers.get("grpc-message").map(|words| words.as_bytes());
            let words = String::from_utf8_lossy(words.unwrap_or_default());
            Err(CallError::NotNacos(format!("gRPC status {status:?} {words}")))
        }
        _ => Ok(()),
    }
}

fn invalid_response_error(error: impl fmt::Display) -> CallError {
    CallError::NotNacos(error.to_string())
}

fn decode_payload(frame: Frame, manner: ClientOptions) -> Result<Payload, CallError> {
    let message = match frame.compressed {
        false => frame.message,
        true if manner.offers_gzip => decompress_prefix(&frame, MESSAGE_BYTES_MAX as u64)?.into(),
        true => {
            return Err(invalid_response_error(
                "the response is compressed although compression was not requested",
            ));
        }
    };
    Payload::decode(message).map_err(invalid_response_error)
}

/// Decompresses the first bytes of a compressed message.
fn decompress_prefix(frame: &Frame, bytes_max: u64) -> Result<Vec<u8>, CallError> {
    let mut message = Vec::new();
    let read = GzDecoder::new(&*frame.message)
        .take(bytes_max)
        .read_to_end(&mut message);
    read.map(|_| message).map_err(invalid_response_error)
}

/// Returns the acknowledgement of a compressed instance list, decompressing only its prefix.
fn ack_for_compressed_push(frame: &Frame) -> Result<Bytes, CallError> {
    let beginning = decompress_prefix(frame, REQUEST_ID_SCAN_BYTES)?;
    let beginning = String::from_utf8_lossy(&beginning);
    let id = beginning
        .split_once("\"requestId\":\"")
        .and_then(|(_, rest)| rest.split('"').next());
    let id = id.ok_or_else(|| invalid_response_error("the push does not start with its request ID"))?;
    Ok(encode_success_response::<naming::NotifySubscriberResponse<'_>>(
        Some(id.into()),
    ))
}

fn encode_success_response<'a, R: nacos::Response<'a>>(id: Option<Text<'a>>) -> Bytes {
    nacos::frame(&R::ok().with_request_id(id))
}

/// Parses the response if it has this type and reports success.
pub fn parse_success<'a, R: nacos::Response<'a> + serde::Deserialize<'a>>(
    response: &'a Payload,
) -> Result<R, CallError> {
    let refused = || {
        let shown = response.json().get(..200).unwrap_or(response.json());
        let shown = String::from_utf8_lossy(shown);
        CallError::NotNacos(format!(
            "got {}, expected {}: {shown}",
            response.type_name(),
            R::TYPE
        ))
    };
    let outcome: remote::Ack<'_> = response.read().map_err(|_| refused())?;
    if response.type_name() != R::TYPE || outcome.result_code != SUCCESS {
        return Err(refused());
    }
    response.read().map_err(|_| refused())
}

/// Reads and acknowledges pushes until the stream ends.
async fn handle_pushes(
    response: ResponseFuture,
    mut out: SendStream<Bytes>,
    manner: ClientOptions,
    progress: &ConnectionState,
    on_push: PushHandler,
) -> Result<(), CallError> {
    let mut body: RecvStream = response.await?.into_body();
    let mut decoder = FrameDecoder::default();
    while let Some(chunk) = body.data().await {
        let chunk = chunk?;
        body.flow_control().release_capacity(chunk.len())?;
        progress
            .pushed_bytes
            .fetch_add(chunk.len() as u64, Ordering::Relaxed);
        decoder.push(chunk);
        while let Some(frame) = decoder.next_frame().map_err(invalid_response_error)? {
            let kept = manner.keeps_last_list.then(|| (Instant::now(), frame.clone()));
            let (answer, is_list) = if frame.compressed && manner.skips_decompression {
                (Some(ack_for_compressed_push(&frame)?), true)
            } else {
                let push = decode_payload(frame, manner)?;
                on_push(&push);
                (
                    ack_for_push(&push),
                    push.type_name() == naming::NotifySubscriberRequest::TYPE,
                )
            };
            if is_list && kept.is_some() {
                progress.last_list.send_replace(kept);
            }
            progress.lists.fetch_add(u64::from(is_list), Ordering::Relaxed);
            if let Some(answer) = answer {
                out.send_data(answer, false)?;
            }
        }
    }
    Ok(())
}

/// Returns an SDK's response to a push; `None` for unknown types and for the acknowledgement of the connection setup.
fn ack_for_push(push: &Payload) -> Option<Bytes> {
    // Read the request ID without parsing the entire message. With lists of a thousand instances, parsing would
    // dominate the load generator's CPU time.
    let id = match leading_request_id(push.json()) {
        Some(id) => Some(id.into()),
        None => push.read::<remote::Ack<'_>>().ok()?.request_id,
    };
    match push.type_name() {
        remote::ClientDetectionRequest::TYPE => {
            Some(encode_success_response::<ClientDetectionResponse<'_>>(id))
        }
        remote::ConnectResetRequest::TYPE => Some(encode_success_response::<ConnectResetResponse<'_>>(id)),
        config::ConfigChangeNotifyRequest::TYPE => Some(encode_success_response::<
            config::ConfigChangeNotifyResponse<'_>,
        >(id)),
        naming::NotifySubscriberRequest::TYPE => Some(encode_success_response::<
            naming::NotifySubscriberResponse<'_>,
        >(id)),
        _ => None,
    }
}

/// Returns the request ID if only empty headers precede it, as in messages from servers.
fn leading_request_id(json: &[u8]) -> Option<&str> {
    let fields = json.strip_prefix(b"{")?;
    let fields = fields.strip_prefix(b"\"headers\":{},").unwrap_or(fields);
    let id = fields.strip_prefix(b"\"requestId\":\"")?;
    let end = id.iter().position(|byte| *byte == b'"')?;
    let id = std::str::from_utf8(id.get(..end)?).ok()?;
    (!id.contains('\\')).then_some(id)
}

/// Waits until each node registers gRPC connections. The nodes are given by HTTP addresses. A server may open its
/// gRPC port later than its HTTP port.
pub async fn wait_for_grpc_ports(http: &[SocketAddr]) -> anyhow::Result<()> {
    const OPEN_TIMEOUT: Duration = Duration::from_secs(30);
    for address in http {
        let deadline = Instant::now() + OPEN_TIMEOUT;
        loop {
            let opened = SdkClient::open(grpc_address(*address), ignore_pushes());
            match tokio::time::timeout(OPEN_TIMEOUT, opened).await {
                Ok(Ok(_)) => break,
                Ok(Err(error)) if Instant::now() > deadline => {
                    return Err(error).with_context(|| format!("gRPC at {}", grpc_address(*address)));
                }
                Err(_) => anyhow::bail!("gRPC at {}: no response", grpc_address(*address)),
                Ok(Err(_)) => sleep(Duration::from_millis(100)).await,
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leading_request_id_is_extracted() {
        assert_eq!(
            leading_request_id(b"{\"requestId\":\"17\",\"module\":\"naming\"}"),
            Some("17")
        );
        assert_eq!(leading_request_id(b"{\"requestId\":\"a\\\"b\"}"), None);
        assert_eq!(
            leading_request_id(b"{\"headers\":{},\"requestId\":\"17\"}"),
            Some("17")
        );
        assert_eq!(leading_request_id(b"{\"requestId\":\"17"), None);
    }
}
