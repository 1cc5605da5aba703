//! Client for calls to the peer port by callers that are not members: nodes that want to join, and `rnacos cluster …`.

use std::time::Duration;

use bytes::Bytes;
use h2::client::{Connection, SendRequest};
use tokio::time::timeout;

use super::calls::{Call, CallDecodeError, CallReply};
use super::dial::{Credentials, DialError, Dialled, dial, is_answer, open_stream};
use super::door::CALL_PATH;
use super::identity::{PeerIdentity, Target};
use super::limits::ANSWER_BYTES_MAX;
use super::peer_stream::PeerStream;
use super::stream::{StreamError, read_all, send_all};

/// An authenticated connection to one node, for one call at a time. It has no background task: the connection only
/// makes progress during a call.
pub struct PeerClient {
    send: SendRequest<Bytes>,
    connection: Connection<PeerStream, Bytes>,
    door: PeerIdentity,
}

/// Reason why a call got no answer. Except for [`CallError::Unanswered`], the call was not carried out.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The connection broke or the time limit passed. The call may nevertheless have been carried out. All calls can
    /// safely be repeated.
    #[error("node {node} did not respond: the request may have been executed, and is safe to retry")]
    Unanswered {
        /// The called node.
        node: u64,
    },
    /// No connection could be made.
    #[error(transparent)]
    Dial(#[from] DialError),
    /// The node does not support calls, or its answer cannot be decoded by this version.
    #[error("failed to decode the response of the node (check that the node versions are compatible): {0}")]
    Answer(#[from] CallDecodeError),
}

impl PeerClient {
    /// Connects to the peer port at `address` and authenticates. `target` is the node that is expected there.
    ///
    /// # Errors
    /// See [`DialError`]; each message says what to change.
    pub async fn connect(
        address: &str,
        credentials: &Credentials,
        target: Target,
        within: Duration,
    ) -> Result<PeerClient, DialError> {
        let Dialled {
            send,
            connection,
            door,
            clear_text: _,
        } = dial(address, credentials, target, within).await?;
        Ok(PeerClient {
            send,
            connection,
            door,
        })
    }

    /// Identity of the called node.
    pub fn door(&self) -> &PeerIdentity {
        &self.door
    }

    /// Makes a call and waits for its answer.
    ///
    /// # Errors
    /// See [`CallError`].
    ///
    /// # Cancel safety
    /// If the future is dropped, the call may nevertheless be carried out.
    pub async fn call(&mut self, call: &Call, within: Duration) -> Result<CallReply, CallError> {
        let exchange = exchange(self.send.clone(), Bytes::from(call.encode()));
        tokio::pin!(exchange);
        let work = async {
            let finished = tokio::select! {
                biased;
                result = &mut exchange => Some(result),
                _ = &mut self.connection => None,
            };
            match finished {
                Some(result) => result,
                // A node that is stopping may close the connection after it has sent the answer.
                None => exchange.await,
            }
        };
        match timeout(within, work).await {
            Ok(Ok(bytes)) => Ok(CallReply::decode(&bytes)?),
            Ok(Err(_)) | Err(_) => Err(CallError::Unanswered {
                node: self.door.identity.node_id.0,
            }),
        }
    }
}

async fn exchange(send: SendRequest<Bytes>, call: Bytes) -> Result<Bytes, StreamError> {
    let (_send, response, mut stream) = open_stream(send, CALL_PATH).await?;
    send_all(&mut stream, call, true).await?;
    let response = response.await?;
    if !is_answer(response.status(), response.headers()) {
        return Err(StreamError::Ended);
    }
    Ok(read_all(&mut response.into_body(), ANSWER_BYTES_MAX)
        .await?
        .freeze())
}
