//! The handshake logic, without any I/O: frames in, frames out. The modules `server` and [`super::dial`] transfer the
//! frames. The called node is the server.
//!
//! ```text
//! caller                                            server
//!   |  POST /rnacos.cluster.Peer/Handshake            |
//!   |------------------------------------------------>|  no token and not this machine: refused, number 1
//!   |                          challenge: 32 bytes    |
//!   |<------------------------------------------------|
//!   |  hello: caller's proof, Hello                   |
//!   |------------------------------------------------>|  proof checked over the bytes,
//!   |                                                 |  only then is Hello parsed
//!   |                   answer: server's proof, Answer|
//!   |<------------------------------------------------|  the caller checks the proof before it parses
//! ```
//!
//! The caller authenticates first, so that a port scanner receives no data from which it could guess the token. The
//! caller's proof covers the server's challenge and all of Hello: the caller's nonce, its identity and *the node it
//! expects*. The server's proof covers the same data plus the response. Neither proof can therefore be replayed,
//! reflected to its sender or used with another node.
//!
//! | bytes | handshake frame |
//! |---|---|
//! | 1 | 1 challenge, 2 hello, 3 answer, 4 rejected without proof |
//! | 4 | length of the rest, big-endian, at most 4 KiB |
//! | n | 1: nonce (32). 2: proof (32), `cluster.Hello`. 3: proof (32), `cluster.Answer`. 4: a number (1) |

use bytes::{BufMut, Bytes, BytesMut};
use prost::Message as _;

use super::identity::{CallerKind, ExpectedPeer, Hello, Identity};
use super::limits::{HANDSHAKE_BYTES_MAX, PEER_PROTOCOL_VERSION, PEER_PROTOCOL_VERSION_MIN};
use super::rejection::HandshakeRejection;
use super::token::{ClusterToken, Nonce, Proof, fresh_nonce};
use domain::model::{FEATURE_LEVEL_FLOOR, FEATURE_LEVEL_MIN};
use proto::cluster as pb;

const CHALLENGE_FRAME_TYPE: u8 = 1;
const HELLO_FRAME_TYPE: u8 = 2;
const RESPONSE_FRAME_TYPE: u8 = 3;
const REJECTION_FRAME_TYPE: u8 = 4;
/// Size of the frame header: type and length.
const HEADER_BYTES: usize = 5;

/// A handshake frame whose HMAC proof of the cluster token has not been verified yet.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Frame {
    /// Nonce of the server.
    Challenge(Nonce),
    /// The caller's HMAC proof of the cluster token, and the unparsed hello message that it covers.
    Hello(Proof, Bytes),
    /// The server's HMAC proof of the cluster token, and the unparsed response message that it covers.
    Response(Proof, Bytes),
    /// An unauthenticated rejection: any process at the dialled address could have sent it.
    Rejected(HandshakeRejection),
}

/// Error: the data is not a valid handshake frame.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct BadFrame;

impl Frame {
    /// Removes the first frame from `buffer` and returns it; `None` while it is incomplete.
    pub(super) fn take_from_buffer(buffer: &mut BytesMut) -> Result<Option<Frame>, BadFrame> {
        let Some((head, _)) = buffer.split_first_chunk::<HEADER_BYTES>() else {
            return Ok(None);
        };
        let [tag, length @ ..] = *head;
        let length = u32::from_be_bytes(length) as usize;
        if length > HANDSHAKE_BYTES_MAX || !(CHALLENGE_FRAME_TYPE..=REJECTION_FRAME_TYPE).contains(&tag) {
            return Err(BadFrame);
        }
        if buffer.len() < HEADER_BYTES + length {
            return Ok(None);
        }
        let body = buffer
            .split_to(HEADER_BYTES + length)
            .freeze()
            .slice(HEADER_BYTES..);
        Frame::parse(tag, &body).map(Some).ok_or(BadFrame)
    }

    fn parse(tag: u8, body: &Bytes) -> Option<Frame> {
        let proved = || Some((*body.first_chunk::<32>()?, body.slice(32..)));
        Some(match tag {
            CHALLENGE_FRAME_TYPE => Frame::Challenge(body.as_ref().try_into().ok()?),
            HELLO_FRAME_TYPE => proved().map(|(proof, bytes)| Frame::Hello(proof, bytes))?,
            RESPONSE_FRAME_TYPE => proved().map(|(proof, bytes)| Frame::Response(proof, bytes))?,
            _ => match body.as_ref() {
                [number] => Frame::Rejected(HandshakeRejection::from_unauthenticated_code(*number)),
                _ => return None,
            },
        })
    }

    pub(super) fn to_bytes(&self) -> Bytes {
        match self {
            Frame::Challenge(nonce) => encode_frame(CHALLENGE_FRAME_TYPE, nonce, &[]),
            Frame::Hello(proof, hello) => encode_frame(HELLO_FRAME_TYPE, proof, hello),
            Frame::Response(proof, response) => encode_frame(RESPONSE_FRAME_TYPE, proof, response),
            Frame::Rejected(rejected) => encode_frame(
                REJECTION_FRAME_TYPE,
                &[rejected.code_for_unauthenticated_caller().unwrap_or(0)],
                &[],
            ),
        }
    }
}

fn encode_frame(tag: u8, first: &[u8], second: &[u8]) -> Bytes {
    let length = first.len() + second.len();
    let mut out = BytesMut::with_capacity(HEADER_BYTES + length);
    out.put_u8(tag);
    out.put_u32(length as u32);
    out.put_slice(first);
    out.put_slice(second);
    out.freeze()
}

// ------------------------------------------------------------------ server side

/// Result of a handshake on the server side.
#[derive(Debug)]
pub(super) struct HandshakeResult {
    /// The handshake response frame to send to the caller.
    pub(super) reply: Frame,
    /// Identity of the caller. `None` unless its proof of the cluster token was valid and its hello message could be
    /// parsed.
    pub(super) caller: Option<(CallerKind, Identity, ExpectedPeer)>,
    /// Index of the cluster token with which the caller authenticated; 0 if its proof was invalid.
    pub(super) secret_index: usize,
    /// The negotiated protocol version, or the reason for the rejection.
    pub(super) result: Result<u32, HandshakeRejection>,
}

/// Verifies the hello message of a connecting peer. The HMAC proof is verified before any byte of `hello` is parsed.
pub(super) fn verify_hello(
    token: &ClusterToken,
    server: &Identity,
    challenge: &Nonce,
    proof: &Proof,
    hello: &Bytes,
) -> HandshakeResult {
    let Some(secret_index) = token.verify_caller_proof(challenge, hello, proof) else {
        return unauthenticated_rejection(diagnose_invalid_proof(token, challenge, proof, hello));
    };
    let Some(parsed) = pb::Hello::decode(hello.as_ref()).ok().and_then(Hello::from_proto) else {
        return unauthenticated_rejection(HandshakeRejection::Malformed);
    };
    let (Some(kind), true) = (parsed.kind, parsed.has_nonce) else {
        return unauthenticated_rejection(HandshakeRejection::Malformed);
    };
    let result = check_caller_identity(kind, &parsed, server);
    HandshakeResult {
        reply: build_reply(
            &token.with_secret_at_index(secret_index),
            server,
            challenge,
            hello,
            &result,
        ),
        caller: Some((kind, parsed.caller, parsed.target)),
        secret_index,
        result,
    }
}

/// Creates the handshake response for an authenticated caller. `token` contains only the secret with which the caller
/// authenticated.
pub(super) fn build_reply(
    token: &ClusterToken,
    server: &Identity,
    challenge: &Nonce,
    hello: &Bytes,
    result: &Result<u32, HandshakeRejection>,
) -> Frame {
    let body = match result {
        Ok(version) => pb::answer::Body::Welcome(pb::Welcome {
            version: *version,
            door: Some(server.to_proto()),
        }),
        Err(rejected) => pb::answer::Body::Refused(rejected.to_proto(server)),
    };
    let response = Bytes::from(pb::Answer { body: Some(body) }.encode_to_vec());
    let proof = token.server_proof(challenge, hello, &response);
    Frame::Response(proof, response)
}

fn unauthenticated_rejection(rejected: HandshakeRejection) -> HandshakeResult {
    HandshakeResult {
        reply: Frame::Rejected(rejected.clone()),
        caller: None,
        secret_index: 0,
        result: Err(rejected),
    }
}

/// Determines the most helpful rejection reason for an invalid proof of the cluster token. Reporting that an empty
/// token was used is safe, because an empty token is not secret.
fn diagnose_invalid_proof(
    token: &ClusterToken,
    challenge: &Nonce,
    proof: &Proof,
    hello: &[u8],
) -> HandshakeRejection {
    if !token.is_set() {
        HandshakeRejection::TokenUnset
    } else if ClusterToken::unset()
        .verify_caller_proof(challenge, hello, proof)
        .is_some()
    {
        HandshakeRejection::TokenMissing
    } else {
        HandshakeRejection::TokenWrong
    }
}

/// Accepts a connecting peer only if both nodes agree on each other's identity. A mismatch occurs when an address was
/// reused, a data directory was restored elsewhere, or a node has lost its data.
fn check_caller_identity(
    kind: CallerKind,
    hello: &Hello,
    server: &Identity,
) -> Result<u32, HandshakeRejection> {
    if hello.version < PEER_PROTOCOL_VERSION_MIN {
        return Err(HandshakeRejection::Version {
            min: PEER_PROTOCOL_VERSION_MIN,
            max: PEER_PROTOCOL_VERSION,
        });
    }
    let Some(ours) = server.cluster_id else {
        return Err(HandshakeRejection::NotFormed {
            node: server.node_id,
            incarnation: server.incarnation,
            has_backups: server.has_backups,
        });
    };
    let theirs = match kind {
        CallerKind::Member => hello.caller.cluster_id,
        // Joining nodes and CLI commands may not know the cluster ID yet. If they send one, it must match.
        CallerKind::Joiner | CallerKind::Operator => {
            hello.caller.cluster_id.or(hello.target.cluster_id).or(Some(ours))
        }
    };
    let meant = hello.target.cluster_id.unwrap_or(ours);
    if theirs != Some(ours) || meant != ours {
        return Err(HandshakeRejection::for_cluster_mismatch(
            theirs.filter(|theirs| *theirs != ours).or(Some(meant)),
            server,
        ));
    }
    check_expected_peer(&hello.target, server)?;
    if kind == CallerKind::Member && (hello.caller.node_id == server.node_id || hello.caller.node_id.0 == 0) {
        return Err(HandshakeRejection::SameNode(server.node_id));
    }
    check_feature_level(&hello.caller)?;
    Ok(hello.version.min(PEER_PROTOCOL_VERSION))
}

/// Rejects a node that cannot apply the log of this version. Commands and probes announce no level.
fn check_feature_level(peer: &Identity) -> Result<(), HandshakeRejection> {
    if (FEATURE_LEVEL_MIN..FEATURE_LEVEL_FLOOR).contains(&peer.feature_level) {
        return Err(HandshakeRejection::TooOld {
            node: peer.node_id,
            level: peer.feature_level,
        });
    }
    Ok(())
}

/// Checks that this node is the one that the connecting peer intended to reach.
fn check_expected_peer(target: &ExpectedPeer, server: &Identity) -> Result<(), HandshakeRejection> {
    if let Some(expected) = target.node_id.filter(|expected| *expected != server.node_id) {
        return Err(HandshakeRejection::OtherNode {
            expected,
            found: server.node_id,
        });
    }
    if let Some(expected) = target
        .incarnation
        .filter(|expected| *expected != server.incarnation)
    {
        return Err(HandshakeRejection::OtherIncarnation {
            node: server.node_id,
            expected,
            found: server.incarnation,
        });
    }
    Ok(())
}

// ------------------------------------------------------------------ client side

/// Client-side state of a peer handshake.
#[derive(Debug)]
pub(super) struct ClientHandshake {
    token: ClusterToken,
    kind: CallerKind,
    identity: Identity,
    target: ExpectedPeer,
    challenge: Nonce,
    hello: Bytes,
}

/// Client-side error of a peer handshake.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HandshakeError {
    /// The remote node rejected this node.
    #[error("the remote node rejected the connection: {0}")]
    Refused(#[source] HandshakeRejection),
    /// The server could not prove that it has the cluster token, or does not speak the peer protocol.
    #[error("the remote server did not prove that it has the same cluster token")]
    ServerUnauthenticated,
    /// The server does not support the peer protocol.
    #[error(
        "the remote server does not support the peer protocol (is it the gRPC port of a node, HTTP port + 1000?)"
    )]
    NoAcceptor,
}

impl ClientHandshake {
    /// Responds to the server's handshake challenge. Returns the frame to send and the state needed to verify the
    /// reply.
    pub(super) fn respond(
        token: &ClusterToken,
        challenge: Nonce,
        kind: CallerKind,
        caller: &Identity,
        target: ExpectedPeer,
    ) -> (Frame, ClientHandshake) {
        let hello = Hello {
            version: PEER_PROTOCOL_VERSION,
            kind: Some(kind),
            has_nonce: true,
            caller: caller.clone(),
            target,
        };
        let hello = Bytes::from(hello.to_proto(kind, &fresh_nonce()).encode_to_vec());
        let proof = token.caller_proof(&challenge, &hello);
        let frame = Frame::Hello(proof, hello.clone());
        (
            frame,
            ClientHandshake {
                token: token.clone(),
                kind,
                identity: caller.clone(),
                target,
                challenge,
                hello,
            },
        )
    }

    /// Verifies the server's handshake response. Returns the negotiated protocol version and the server's identity.
    ///
    /// # Errors
    /// The response is invalid or a rejection, or the server is not the expected node. Client and server check the
    /// identity independently.
    pub(super) fn verify(&self, frame: Frame) -> Result<(u32, Identity), HandshakeError> {
        let (proof, response) = match frame {
            Frame::Response(proof, response) => (proof, response),
            Frame::Rejected(rejected) => return Err(HandshakeError::Refused(rejected)),
            Frame::Challenge(_) | Frame::Hello(..) => return Err(HandshakeError::NoAcceptor),
        };
        if !self
            .token
            .verify_server_proof(&self.challenge, &self.hello, &response, &proof)
        {
            return Err(HandshakeError::ServerUnauthenticated);
        }
        let response = pb::Answer::decode(response.as_ref()).map_err(|_| HandshakeError::NoAcceptor)?;
        let welcome = match response.body.ok_or(HandshakeError::NoAcceptor)? {
            pb::answer::Body::Welcome(welcome) => welcome,
            pb::answer::Body::Refused(rejected) => {
                return Err(HandshakeError::Refused(HandshakeRejection::from_proto(
                    &rejected,
                    &self.identity,
                    &self.target,
                )));
            }
        };
        let server = welcome
            .door
            .and_then(Identity::from_proto)
            .ok_or(HandshakeError::NoAcceptor)?;
        self.check_server_identity(&server)
            .map_err(HandshakeError::Refused)?;
        Ok((welcome.version, server))
    }

    fn check_server_identity(&self, server: &Identity) -> Result<(), HandshakeRejection> {
        if self.target.cluster_id.is_some() && self.target.cluster_id != server.cluster_id {
            return Err(HandshakeRejection::OtherCluster {
                ours: self.target.cluster_id,
                theirs: server.cluster_id,
                node: server.node_id,
            });
        }
        check_expected_peer(&self.target, server)?;
        // Operators must still see such a node, and the split check must still find its cluster.
        if self.kind != CallerKind::Operator {
            check_feature_level(server)?;
        }
        match self.target.conflicting_boot(server) {
            Some(seen) => Err(HandshakeRejection::StaleDataDirectory {
                node: server.node_id,
                boot: server.boot,
                seen,
            }),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests;
