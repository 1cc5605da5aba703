//! Peer port client for callers that are not members: joining nodes and `rnacos cluster …`.

use std::time::Duration;

use bytes::Bytes;
use h2::client::{Connection, SendRequest};
use tokio::time::timeout;

use super::calls::{Call, CallDecodeError, CallReply};
use super::dial::{Credentials, DialError, PeerConnection, dial, is_peer_response, open_stream};
use super::flow_control::{StreamError, read_all, send_all};
use super::identity::{ExpectedPeer, PeerIdentity};
use super::limits::CALL_REPLY_BYTES_MAX;
use super::peer_stream::PeerStream;
use super::server::CALL_PATH;

/// An authenticated connection to one node, for one call at a time. It has no background task: the connection only
/// makes progress during a call.
pub struct PeerClient {
    send: SendRequest<Bytes>,
    connection: Connection<PeerStream, Bytes>,
    server: PeerIdentity,
}

impl std::fmt::Debug for PeerClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("PeerClient").field(&self.server).finish()
    }
}

/// Reason why a call got no response. Except for [`CallError::NoResponse`], the call was not executed.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The connection failed or the call timed out. The call may still have been executed. All calls are safe to retry.
    #[error("node {node} did not respond: the request may have been executed, and is safe to retry")]
    NoResponse {
        /// ID of the node that did not respond.
        node: u64,
    },
    /// The connection could not be established.
    #[error(transparent)]
    Dial(#[from] DialError),
    /// The node does not support calls, or this version cannot decode its response.
    #[error("failed to decode the response of the node (check that the node versions are compatible): {0}")]
    InvalidResponse(#[from] CallDecodeError),
}

impl PeerClient {
    /// Connects to the peer port at `address` and authenticates. `target` is the node expected at that address.
    ///
    /// # Errors
    /// See [`DialError`]; each message says what to change.
    pub async fn connect(
        address: &str,
        credentials: &Credentials,
        target: ExpectedPeer,
        within: Duration,
    ) -> Result<PeerClient, DialError> {
        let PeerConnection {
            send,
            connection,
            server,
        } = dial(address, credentials, target, within).await?;
        Ok(PeerClient {
            send,
            connection,
            server,
        })
    }

    /// Identity of the remote node.
    pub fn server_identity(&self) -> &PeerIdentity {
        &self.server
    }

    /// Sends a call and waits for the response.
    ///
    /// # Errors
    /// See [`CallError`].
    ///
    /// # Cancel safety
    /// If the future is dropped, the call may still be executed.
    pub async fn call(&mut self, call: &Call, within: Duration) -> Result<CallReply, CallError> {
        let exchange = send_call_and_read_reply(self.send.clone(), Bytes::from(call.encode()));
        tokio::pin!(exchange);
        let work = async {
            let finished = tokio::select! {
                biased;
                result = &mut exchange => Some(result),
                _ = &mut self.connection => None,
            };
            match finished {
                Some(result) => result,
                // The connection has closed, but a node that is shutting down may have sent the response first.
                None => exchange.await,
            }
        };
        match timeout(within, work).await {
            Ok(Ok(bytes)) => Ok(CallReply::decode(&bytes)?),
            Ok(Err(_)) | Err(_) => Err(CallError::NoResponse {
                node: self.server.identity.node_id.0,
            }),
        }
    }
}

async fn send_call_and_read_reply(send: SendRequest<Bytes>, call: Bytes) -> Result<Bytes, StreamError> {
    let (_send, response, mut stream) = open_stream(send, CALL_PATH).await?;
    send_all(&mut stream, call, true).await?;
    let response = response.await?;
    if !is_peer_response(response.status(), response.headers()) {
        return Err(StreamError::Ended);
    }
    Ok(read_all(&mut response.into_body(), CALL_REPLY_BYTES_MAX)
        .await?
        .freeze())
}
