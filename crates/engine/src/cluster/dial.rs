//! Connects to the peer port of another node: authenticates, and checks that the expected node responds.

mod by_name;

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use h2::SendStream;
use h2::client::{Connection, ResponseFuture, SendRequest};
use http::{Method, Request, StatusCode};
use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpSocket, TcpStream};
use tokio_rustls::rustls;

pub(super) use self::by_name::dial;
use super::BoxFuture;
use super::clone_detection::KnownBoots;
use super::flow_control::{StreamError, next_frame, send_all};
use super::handshake::{ClientHandshake, Frame, HandshakeError};
use super::identity::{CallerKind, ExpectedPeer, Identity, PeerIdentity};
use super::limits::{DIAL_TIMEOUT, HTTP2_WINDOW_BYTES, SEND_BUFFER_BYTES, UNACKED_DATA_TIMEOUT};
use super::peer_stream::PeerStream;
use super::rejection::HandshakeRejection;
use super::server::{HANDSHAKE_PATH, LocalAddressCheck, is_loopback};
use super::token::ClusterToken;
use crate::tls::peer;

/// Identity and token that this node presents to a peer.
#[derive(Clone, Debug)]
pub struct Credentials {
    /// The cluster token.
    pub token: ClusterToken,
    /// Role of this caller: member, joining node or CLI command.
    pub kind: CallerKind,
    /// Identity presented to the peer.
    pub identity: Identity,
    /// The latest known boot record of each other node, see [`KnownBoots`].
    pub(super) known_boots: KnownBoots,
    is_local: LocalAddressCheck,
}

impl Credentials {
    /// Creates credentials for this node or for an operator command.
    pub fn new(token: ClusterToken, kind: CallerKind, identity: Identity) -> Credentials {
        Credentials {
            token,
            kind,
            identity,
            known_boots: KnownBoots::new(Vec::new()),
            is_local: is_loopback,
        }
    }

    /// Sets the known boot records of the peers. The handshake sends each peer its latest known restart counter, so
    /// that the peer can detect an outdated data directory.
    #[must_use]
    pub fn with_known_boots(mut self, starts: KnownBoots) -> Credentials {
        self.known_boots = starts;
        self
    }

    /// Overrides the check whether an address belongs to this machine. For tests, which run on loopback.
    #[must_use]
    pub fn with_local_address_check(mut self, is_local: LocalAddressCheck) -> Credentials {
        self.is_local = is_local;
        self
    }
}

/// Error when connecting to a peer port.
#[derive(Debug, thiserror::Error)]
pub enum DialError {
    /// The name could not be resolved.
    #[error("failed to resolve {address}")]
    Resolve {
        /// The configured address.
        address: String,
        /// The resolver error.
        #[source]
        source: io::Error,
    },
    /// Nothing is listening at the address, or it is unreachable.
    #[error("failed to connect to {address}")]
    Connect {
        /// The configured address.
        address: String,
        /// The OS error.
        #[source]
        source: io::Error,
    },
    /// Without a token, a node only connects to nodes on the same machine, since it cannot authenticate a remote one.
    #[error(
        "{address} is not a loopback address (127.0.0.1), so connecting to it requires a cluster token: set \
         RNACOS_CLUSTER_TOKEN to the same secret on every node"
    )]
    TokenNeeded {
        /// The configured address.
        address: String,
    },
    /// TLS could not be established.
    #[error("the TLS handshake with {address} failed")]
    Tls {
        /// The configured address.
        address: String,
        /// The underlying error.
        #[source]
        source: io::Error,
    },
    /// The server at the address does not speak HTTP/2, or closed the connection.
    #[error(
        "{address}: the server closed the connection, or does not support the peer protocol (is it the gRPC port, \
         HTTP port + 1000?)"
    )]
    NoAcceptor {
        /// The configured address.
        address: String,
        /// The error of TLS or HTTP/2.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The handshake failed.
    #[error("{address}: {source}")]
    Handshake {
        /// The configured address.
        address: String,
        /// The reason why the handshake failed.
        source: HandshakeError,
    },
    /// The connection attempt timed out.
    #[error("{address} did not respond within {} ms", within.as_millis())]
    Timeout {
        /// The configured address.
        address: String,
        /// The connection timeout that expired.
        within: Duration,
    },
}

impl DialError {
    /// Whether the machine has responded that no process listens at the address.
    pub fn is_refusal(&self) -> bool {
        matches!(self, DialError::Connect { source, .. } if source.kind() == io::ErrorKind::ConnectionRefused)
    }
}

/// A connection on which both sides have authenticated.
pub(super) struct PeerConnection {
    /// Handle for opening streams on the connection.
    pub(super) send: SendRequest<Bytes>,
    /// Drives the connection: nothing is sent or received unless this is polled.
    pub(super) connection: Connection<PeerStream, Bytes>,
    /// Identity of the remote node.
    pub(super) server: PeerIdentity,
}

/// Connects to one of the socket addresses of `address`, and authenticates. Tries each cluster token in turn, on a
/// separate connection, until one is accepted.
fn dial_socket<'a>(
    address: &'a str,
    socket: SocketAddr,
    credentials: &'a Credentials,
    target: ExpectedPeer,
) -> BoxFuture<'a, Result<PeerConnection, DialError>> {
    Box::pin(async move {
        let mut rejected = None;
        for place in credentials.token.secret_indices() {
            let token = credentials.token.with_secret_at_index(place);
            match dial_and_authenticate(address, socket, credentials, token, target).await {
                Err(error) if is_token_rejected(&error) => {
                    // Keep the first rejection: it is for the token that the operator expects to be used.
                    rejected.get_or_insert(error);
                }
                result => return result,
            }
        }
        // At least one token was tried, so a rejection has been recorded.
        Err(rejected.unwrap_or_else(|| handshake_error(address, HandshakeError::ServerUnauthenticated)))
    })
}

fn is_token_rejected(error: &DialError) -> bool {
    let rejected = HandshakeError::Refused(HandshakeRejection::TokenWrong);
    matches!(error, DialError::Handshake { source, .. } if *source == rejected)
}

/// A node that restarts closes the connection, and other programs respond with something other than TLS. Neither is a
/// failure of TLS.
fn tls_handshake_error(address: &str, source: io::Error) -> DialError {
    let tls_error = source
        .get_ref()
        .and_then(|inner| inner.downcast_ref::<rustls::Error>());
    match tls_error {
        Some(rustls::Error::InvalidMessage(_)) => handshake_error(address, HandshakeError::NoAcceptor),
        Some(_) => DialError::Tls {
            address: address.to_owned(),
            source,
        },
        None => DialError::NoAcceptor {
            address: address.to_owned(),
            source: Box::new(source),
        },
    }
}

async fn dial_and_authenticate(
    address: &str,
    socket: SocketAddr,
    credentials: &Credentials,
    token: ClusterToken,
    target: ExpectedPeer,
) -> Result<PeerConnection, DialError> {
    #[cfg(any(debug_assertions, feature = "simulation"))]
    if let Some(connect_in_memory) = super::simulation::PEER_NETWORK.get() {
        let stream = connect_in_memory(credentials.identity.node_id, socket);
        let stream = stream.map_err(|source| DialError::Connect {
            address: address.to_owned(),
            source,
        })?;
        return authenticate(
            address,
            socket,
            PeerStream::Memory(stream),
            credentials,
            token,
            target,
        )
        .await;
    }
    let stream = connect(address, socket, credentials).await?;
    let remote = stream.peer_addr().map_err(|source| DialError::Connect {
        address: address.to_owned(),
        source,
    })?;
    let (stream, channel) = if credentials.token.peer_tls().is_some() {
        let failed = |source| tls_handshake_error(address, source);
        let (stream, channel) = peer::connect(stream).await.map_err(failed)?;
        (PeerStream::Tls(Box::new(stream)), Some(channel))
    } else {
        (PeerStream::Plaintext(stream), None)
    };
    let token = token.bound_to_tls_session(channel.as_ref());
    authenticate(address, remote, stream, credentials, token, target).await
}

async fn authenticate(
    address: &str,
    remote: SocketAddr,
    stream: PeerStream,
    credentials: &Credentials,
    token: ClusterToken,
    target: ExpectedPeer,
) -> Result<PeerConnection, DialError> {
    let (send, mut connection) = h2::client::Builder::new()
        .initial_window_size(HTTP2_WINDOW_BYTES)
        .initial_connection_window_size(HTTP2_WINDOW_BYTES)
        .max_send_buffer_size(SEND_BUFFER_BYTES)
        .max_header_list_size(16 << 10)
        .enable_push(false)
        .handshake::<_, Bytes>(stream)
        .await
        .map_err(|source| DialError::NoAcceptor {
            address: address.to_owned(),
            source: Box::new(source),
        })?;
    let shake = run_client_handshake(send, &token, credentials, target);
    tokio::pin!(shake);
    let finished = tokio::select! {
        biased;
        result = &mut shake => Some(result),
        _ = &mut connection => None,
    };
    let result = match finished {
        Some(result) => result,
        // The peer has closed the connection, but its last handshake frame may still be unread.
        None => shake.await,
    };
    let (send, version, identity) = result.map_err(|error| error.into_dial_error(address))?;
    Ok(PeerConnection {
        send,
        connection,
        server: PeerIdentity {
            kind: CallerKind::Member,
            version,
            identity,
            remote,
        },
    })
}

async fn connect(
    address: &str,
    socket: SocketAddr,
    credentials: &Credentials,
) -> Result<TcpStream, DialError> {
    let address = address.to_owned();
    let lacks_token = !credentials.token.is_set() && !(credentials.is_local)(socket.ip());
    if lacks_token && !(credentials.kind == CallerKind::Operator && is_interface_address(socket.ip())) {
        return Err(DialError::TokenNeeded { address });
    }
    let connecting = async {
        if lacks_token {
            connect_from_loopback(socket).await
        } else {
            TcpStream::connect(socket).await
        }
    };
    let connected = if credentials.kind == CallerKind::Member {
        // The kernel repeats a lost SYN ever more slowly, so a new attempt finds a recovered peer sooner.
        match tokio::time::timeout(DIAL_TIMEOUT, connecting).await {
            Ok(connected) => connected,
            Err(_) => {
                return Err(DialError::Timeout {
                    address,
                    within: DIAL_TIMEOUT,
                });
            }
        }
    } else {
        connecting.await
    };
    connected
        .and_then(|stream| set_socket_options(&stream).map(|()| stream))
        .map_err(|source| DialError::Connect { address, source })
}

/// Whether `ip` is an address of this machine other than loopback. Only such an address can be bound.
fn is_interface_address(ip: IpAddr) -> bool {
    !is_loopback(ip) && UdpSocket::bind((ip, 0)).is_ok()
}

/// Reaches a node that has no token and listens only on another address of this machine. It accepts only loopback as
/// the source address, with which no connection can leave the machine.
async fn connect_from_loopback(target: SocketAddr) -> io::Result<TcpStream> {
    let (socket, source) = match target {
        SocketAddr::V4(_) => (TcpSocket::new_v4()?, IpAddr::from(Ipv4Addr::LOCALHOST)),
        SocketAddr::V6(_) => (TcpSocket::new_v6()?, IpAddr::from(Ipv6Addr::LOCALHOST)),
    };
    socket.bind(SocketAddr::new(source, 0))?;
    socket.connect(target).await
}

/// Disables Nagle's algorithm, so that small messages are sent immediately, and enables dead peer detection in the OS.
fn set_socket_options(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let socket = SockRef::from(stream);
    crate::platform::set_tcp_user_timeout(&socket, UNACKED_DATA_TIMEOUT)?;
    socket.set_tcp_keepalive(
        &TcpKeepalive::new()
            .with_time(Duration::from_secs(10))
            .with_interval(Duration::from_secs(5)),
    )
}

enum ClientHandshakeError {
    Stream(StreamError),
    Handshake(HandshakeError),
}

impl ClientHandshakeError {
    fn into_dial_error(self, address: &str) -> DialError {
        match self {
            ClientHandshakeError::Handshake(source) => handshake_error(address, source),
            ClientHandshakeError::Stream(StreamError::Http(source)) => DialError::NoAcceptor {
                address: address.to_owned(),
                source: Box::new(source),
            },
            ClientHandshakeError::Stream(_) => handshake_error(address, HandshakeError::NoAcceptor),
        }
    }
}

impl From<StreamError> for ClientHandshakeError {
    fn from(error: StreamError) -> ClientHandshakeError {
        ClientHandshakeError::Stream(error)
    }
}

impl From<h2::Error> for ClientHandshakeError {
    fn from(error: h2::Error) -> ClientHandshakeError {
        ClientHandshakeError::Stream(error.into())
    }
}

fn handshake_error(address: &str, source: HandshakeError) -> DialError {
    DialError::Handshake {
        address: address.to_owned(),
        source,
    }
}

async fn run_client_handshake(
    send: SendRequest<Bytes>,
    token: &ClusterToken,
    credentials: &Credentials,
    target: ExpectedPeer,
) -> Result<(SendRequest<Bytes>, u32, Identity), ClientHandshakeError> {
    let (send, response, mut stream) = open_stream(send, HANDSHAKE_PATH).await?;
    let response = response.await?;
    if !is_peer_response(response.status(), response.headers()) {
        return Err(ClientHandshakeError::Handshake(HandshakeError::NoAcceptor));
    }
    let mut body = response.into_body();
    let mut buffer = BytesMut::new();
    let challenge = match next_frame(&mut body, &mut buffer).await? {
        Frame::Challenge(challenge) => challenge,
        Frame::Rejected(rejected) => {
            return Err(ClientHandshakeError::Handshake(HandshakeError::Refused(rejected)));
        }
        _ => return Err(ClientHandshakeError::Handshake(HandshakeError::NoAcceptor)),
    };
    let Credentials { kind, identity, .. } = credentials;
    let (hello, caller) = ClientHandshake::respond(token, challenge, *kind, identity, target);
    send_all(&mut stream, hello.to_bytes(), true).await?;
    let frame = next_frame(&mut body, &mut buffer).await?;
    let (version, server) = caller.verify(frame).map_err(ClientHandshakeError::Handshake)?;
    Ok((send, version, server))
}

/// Returns whether the response comes from a peer protocol handler. A server that does not support the peer protocol
/// responds to unknown paths as gRPC does: status 200 with an error in the headers.
pub(super) fn is_peer_response(status: StatusCode, headers: &http::HeaderMap) -> bool {
    status == StatusCode::OK && !headers.contains_key("grpc-status")
}

/// Opens a stream for a path of the peer protocol.
pub(super) async fn open_stream(
    send: SendRequest<Bytes>,
    path: &'static str,
) -> Result<(SendRequest<Bytes>, ResponseFuture, SendStream<Bytes>), h2::Error> {
    let mut request = Request::new(());
    *request.method_mut() = Method::POST;
    *request.uri_mut() = peer_uri(path);
    let mut send = send.ready().await?;
    let (response, stream) = send.send_request(request, false)?;
    Ok((send, response, stream))
}

/// HTTP/2 requires a scheme and an authority; the peer only looks at the path.
fn peer_uri(path: &'static str) -> http::Uri {
    let mut parts = http::uri::Parts::default();
    parts.scheme = Some(http::uri::Scheme::HTTP);
    parts.authority = Some(http::uri::Authority::from_static("peer"));
    parts.path_and_query = Some(http::uri::PathAndQuery::from_static(path));
    http::Uri::from_parts(parts).unwrap_or_default()
}
