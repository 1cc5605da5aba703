//! The bidirectional stream of a client. It registers the connection, and transfers pushes and their acknowledgements.
//!
//! A small task per client reads messages and sends those that could not be sent immediately. All other work for pushes
//! is done by the tasks that send them (`push`, `message_queue`).

use std::future::{Future, ready};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};

use bytes::Bytes;
use h2::RecvStream;
use h2::server::SendResponse;
use http::Request;
use proto::grpc::{FrameDecoder, MESSAGE_BYTES_MAX};
use proto::nacos::remote::{AbilityTable, Ack, ConnectionSetupRequest, SetupAckRequest};
use proto::nacos::{Message as _, Payload, TextMap};
use tokio::time::{Sleep, sleep};
use tracing::debug;

use super::body::{
    BODY_TIMEOUT, BodyError, BodyReservation, Encoding, RESERVATION_STEP_BYTES, decompress_message,
};
use super::connection::{Client, ClientSetup};
use super::message_queue::MessageQueue;
use super::session::{GrpcSession, response_headers};
use domain::config::ClientLabels;
use engine::cluster::BoxFuture;
use engine::listener::{GrpcStatus, reject_with_status};

/// A partly received message counts against the memory budget only if it exceeds this size. Regular messages on this
/// stream are smaller, and must not be rejected when they arrive in two chunks while other clients have exhausted the
/// budget.
const BUDGET_EXEMPT_BYTES: usize = RESERVATION_STEP_BYTES;
/// Maximum number of messages read per poll before yielding to other tasks.
const MESSAGES_PER_POLL: usize = 32;
/// Maximum number of labels in a `ConnectionSetupRequest`. Additional ones are ignored.
const LABELS_MAX: usize = 64;
/// Maximum length in bytes of a string in a `ConnectionSetupRequest`. Longer ones are truncated.
const SETUP_VALUE_BYTES_MAX: usize = 512;

/// Client version prefix of the Rust SDK (0.8.3). It writes headers and body separately without TCP_NODELAY, so the
/// body is sent only after the TCP segment with the headers was acknowledged.
const SPLIT_WRITE_CLIENT_PREFIX: &str = "Nacos-Rust-Client";

/// Features that this server reports to clients. Without them, clients use a fallback.
const ABILITIES: &[&str] = &[
    "agent",
    "agentCardV1",
    "fuzzyWatch",
    "lock",
    "mcp",
    "mcpDraftRelease",
    "supportPersistentInstanceByGrpc",
];

/// Returns the task that serves a newly opened bidirectional stream.
pub(super) fn open_stream(
    session: Arc<GrpcSession>,
    request: Request<RecvStream>,
    mut respond: SendResponse<Bytes>,
) -> BoxFuture<'static, ()> {
    if !session.try_claim_stream() {
        reject_with_status(respond, DUPLICATE_STREAM_STATUS);
        return Box::pin(ready(()));
    }
    let encoding = Encoding::from_headers(request.headers());
    let takes_gzip = session.gateway.may_compress(request.headers());
    // The client treats the stream as open only after it has received the headers.
    let Ok(stream) = respond.send_response(response_headers(takes_gzip), false) else {
        session.unregister();
        return Box::pin(ready(()));
    };
    let queue = Arc::new(MessageQueue::new(session.connection.clone(), stream, takes_gzip));
    session.set_queue(queue.clone());
    Box::pin(ClientStream {
        queue: Some(queue),
        client: None,
        body: request.into_body(),
        decoder: FrameDecoder::new(MESSAGE_BYTES_MAX),
        encoding,
        unfinished: None,
        session,
        ended: false,
    })
}

/// The open stream of a client. Dropping it unregisters the client.
struct ClientStream {
    session: Arc<GrpcSession>,
    /// The outgoing message queue until the client is registered; afterwards the client owns it.
    queue: Option<Arc<MessageQueue>>,
    client: Option<Arc<Client>>,
    body: RecvStream,
    decoder: FrameDecoder,
    encoding: Encoding,
    /// A message that was only partly received.
    unfinished: Option<Box<PartialMessage>>,
    /// Whether this stream has already unregistered its client. A client registered later belongs to the connection's
    /// next stream and must not be unregistered on drop.
    ended: bool,
}

/// A message that was only partly received.
struct PartialMessage {
    /// Memory reserved for the received part.
    reservation: BodyReservation,
    /// Deadline for the rest of the message.
    deadline: Pin<Box<Sleep>>,
}

/// Reason why a stream ends.
enum StreamEndReason {
    /// The client has ended the stream or disconnected, or the server has already ended it.
    Closed,
    /// The node is not currently accepting clients.
    Refused(&'static str),
    /// The client has sent a malformed message.
    Malformed(BodyError),
}

impl Future for ClientStream {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let this = self.get_mut();
        match this.poll_until_closed(cx) {
            Poll::Pending => Poll::Pending,
            Poll::Ready(end) => {
                this.end(end);
                Poll::Ready(())
            }
        }
    }
}

impl ClientStream {
    fn poll_until_closed(&mut self, cx: &mut Context<'_>) -> Poll<StreamEndReason> {
        for _ in 0..MESSAGES_PER_POLL {
            let queue = match &self.client {
                Some(client) => Some(client.pushes.queue()),
                None => self.queue.as_deref(),
            };
            if queue.is_none_or(|queue| queue.poll_send(cx).is_ready()) {
                return Poll::Ready(StreamEndReason::Closed);
            }
            let unfinished = self.unfinished.as_mut();
            if unfinished.is_some_and(|message| message.deadline.as_mut().poll(cx).is_ready()) {
                return Poll::Ready(StreamEndReason::Malformed(BodyError::TimedOut));
            }
            match self.body.poll_data(cx) {
                Poll::Pending => return Poll::Pending,
                Poll::Ready(Some(Ok(chunk))) => {
                    if self.body.flow_control().release_capacity(chunk.len()).is_err() {
                        return Poll::Ready(StreamEndReason::Closed);
                    }
                    self.decoder.push(chunk);
                    if let Err(end) = self
                        .process_messages()
                        .and_then(|()| self.track_partial_message())
                    {
                        return Poll::Ready(end);
                    }
                }
                Poll::Ready(Some(Err(_)) | None) => return Poll::Ready(StreamEndReason::Closed),
            }
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    fn process_messages(&mut self) -> Result<(), StreamEndReason> {
        loop {
            let frame = self.decoder.next_frame();
            let Some(frame) = frame.map_err(|error| StreamEndReason::Malformed(error.into()))? else {
                return Ok(());
            };
            self.unfinished = None;
            let message = decompress_message(frame, self.encoding, MESSAGE_BYTES_MAX)
                .map_err(StreamEndReason::Malformed)?;
            if let Some(client) = &self.client {
                client.record_message();
            }
            match Payload::decode(message) {
                Ok(payload) => self.handle_message(&payload)?,
                // The gRPC frame was valid, so the next message can be read.
                Err(error) => self.log_client_error(&error),
            }
        }
    }

    /// Reserves memory and sets a deadline for a partly received message, if there is one.
    fn track_partial_message(&mut self) -> Result<(), StreamEndReason> {
        if self.decoder.is_at_message_boundary() {
            return Ok(());
        }
        let unfinished = self.unfinished.get_or_insert_with(|| {
            let session = &self.session;
            Box::new(PartialMessage {
                reservation: BodyReservation::new(
                    &session.body_budget,
                    &session.gateway.budgets.grpc_messages,
                ),
                deadline: Box::pin(sleep(BODY_TIMEOUT)),
            })
        });
        match self.decoder.buffered_bytes() {
            ..=BUDGET_EXEMPT_BYTES => Ok(()),
            held => unfinished
                .reservation
                .grow_to(held)
                .map_err(StreamEndReason::Malformed),
        }
    }

    fn handle_message(&mut self, payload: &Payload) -> Result<(), StreamEndReason> {
        if payload.type_name() == ConnectionSetupRequest::TYPE {
            return match payload.read() {
                Ok(setup) => self.handle_connection_setup(payload, &setup),
                Err(error) => {
                    self.log_client_error(&error);
                    Err(StreamEndReason::Refused("malformed connection setup request"))
                }
            };
        }
        // All other messages are treated as responses to a push, which is looked up by ID.
        let Some(client) = &self.client else { return Ok(()) };
        match payload.read::<Ack<'_>>() {
            Ok(ack) => client.pushes.on_response(&ack, payload.json()),
            Err(error) => self.log_client_error(&error),
        }
        Ok(())
    }

    fn handle_connection_setup(
        &mut self,
        payload: &Payload,
        setup: &ConnectionSetupRequest<'_>,
    ) -> Result<(), StreamEndReason> {
        let gateway = &self.session.gateway;
        if gateway.readiness.is_loading() {
            gateway.metrics.setups_refused.fetch_add(1, Ordering::Relaxed);
            return Err(StreamEndReason::Refused("this node is starting"));
        }
        if gateway.stopping.has_begun() {
            gateway.metrics.setups_refused.fetch_add(1, Ordering::Relaxed);
            return Err(StreamEndReason::Refused("this node is stopping"));
        }
        // Check the connection limits here too, because the Rust SDK sends its `ConnectionSetupRequest` before the
        // server check.
        if self.client.is_none() && self.session.check_connection_limits().is_err() {
            gateway.metrics.setups_refused.fetch_add(1, Ordering::Relaxed);
            return Err(StreamEndReason::Refused("too many connections from this address"));
        }
        // A second `ConnectionSetupRequest` is ignored.
        let Some(queue) = self.queue.take() else {
            return Ok(());
        };
        let line = self.session.connection.clone();
        let client = Arc::new(Client::new(
            self.session.id.clone(),
            line,
            parse_client_setup(payload, setup, self.session.connection.remote.ip()),
            queue,
            gateway.metrics.clone(),
        ));
        if client.setup.version.starts_with(SPLIT_WRITE_CLIENT_PREFIX) {
            client.connection.enable_quick_ack();
        }
        debug!(id = %client.id, version = %client.setup.version, "registered client");
        self.client = Some(client.clone());
        self.session.register(client.clone());
        // Clients that sent no ability table do not support `SetupAckRequest` and would log an error.
        if setup.ability_table.is_some() {
            let sent = client.push_unacknowledged(|id| SetupAckRequest {
                request_id: Some(id),
                ability_table: ABILITIES
                    .iter()
                    .map(|ability| ((*ability).into(), true))
                    .collect::<AbilityTable<'_>>(),
                ..SetupAckRequest::default()
            });
            // The client waits for the `SetupAckRequest` and gives up without it, so force a reconnect if sending
            // fails.
            sent.map_err(|_| StreamEndReason::Refused("failed to send the setup acknowledgement"))?;
        }
        self.session.gateway.on_client_registered(&client);
        Ok(())
    }

    fn log_client_error(&self, reason: &dyn std::fmt::Display) {
        let session = &self.session;
        session
            .gateway
            .record_malformed_request(session.connection.remote, reason);
    }

    fn end(&mut self, end: StreamEndReason) {
        let line = &self.session.connection;
        match end {
            StreamEndReason::Closed => {}
            StreamEndReason::Refused(reason) => {
                debug!(remote = %line.remote, "rejected client registration: {reason}");
                line.disconnect();
            }
            StreamEndReason::Malformed(error) => {
                self.log_client_error(&error);
                line.disconnect();
            }
        }
        if let Some(queue) = &self.queue {
            queue.end_stream();
        }
        // Unregistering also ends the message queue of a registered client.
        self.ended = true;
        self.session.unregister();
    }
}

impl Drop for ClientStream {
    fn drop(&mut self) {
        if !self.ended {
            self.session.unregister();
        }
    }
}

fn parse_client_setup(
    payload: &Payload,
    setup: &ConnectionSetupRequest<'_>,
    ip: std::net::IpAddr,
) -> ClientSetup {
    let labels = read_labels(&setup.labels);
    let app_name = ["AppName", "app"]
        .iter()
        .find_map(|name| labels.get(*name))
        .cloned()
        .unwrap_or_default();
    let client_ip = match payload.client_ip() {
        "" => ip.to_canonical().to_string(),
        given => truncate_setup_value(given).into(),
    };
    ClientSetup {
        client_ip: client_ip.into(),
        version: truncate_setup_value(&setup.client_version).into(),
        app_name,
        namespace: truncate_setup_value(&setup.tenant).into(),
        labels: Arc::new(labels),
    }
}

fn read_labels(labels: &TextMap<'_>) -> ClientLabels {
    if labels.len() > LABELS_MAX {
        // Once, because any client can cause this with each connection.
        static WARNING: std::sync::Once = std::sync::Once::new();
        WARNING.call_once(|| {
            tracing::warn!("a client sent more than {LABELS_MAX} labels; gray rules ignore the others")
        });
    }
    let kept = labels.iter().take(LABELS_MAX);
    kept.map(|(label, value)| {
        (
            truncate_setup_value(label).into(),
            truncate_setup_value(value).into(),
        )
    })
    .collect()
}

/// Truncates a string to the maximum length.
fn truncate_setup_value(text: &str) -> &str {
    let end = text.floor_char_boundary(SETUP_VALUE_BYTES_MAX);
    text.get(..end).unwrap_or_default()
}

const DUPLICATE_STREAM_STATUS: GrpcStatus = GrpcStatus {
    code: "8",
    message: "only one stream is allowed per connection",
};
