//! Reasons why a node does not report its status. A node that rejects the request is running and must be fixed before
//! it can participate in the cluster. Advising the operator to treat it as lost would be harmful.

use std::fmt;

use engine::cluster::{CallError, DialError, HandshakeError, HandshakeRejection};
use engine::error::with_causes;

/// Why a node did not report its status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct StatusError {
    pub(super) kind: StatusErrorKind,
    /// Error details to show to the operator.
    pub(super) details: String,
}

/// Kind of a [`StatusError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StatusErrorKind {
    /// No response from the node's address.
    Unreachable,
    /// The node is starting or stopping.
    Busy,
    /// The node has a different cluster token, or only one side has a token.
    Token,
    /// The TLS connection failed, or only one side requires TLS.
    Tls,
    /// The node runs an incompatible version.
    Version,
    /// A node of another cluster responds at the address.
    OtherCluster,
    /// A node with a different ID or data directory responds at the address.
    OtherNode,
}

impl StatusErrorKind {
    /// Whether the node responded but rejected the request.
    pub(super) fn is_rejection(self) -> bool {
        self != StatusErrorKind::Unreachable
    }

    /// Value for the STATE column.
    pub(super) fn state_label(self) -> &'static str {
        match self {
            StatusErrorKind::Unreachable => "unreachable",
            StatusErrorKind::Busy => "starting or stopping",
            StatusErrorKind::Token => "refuses: other token",
            StatusErrorKind::Tls => "refuses: TLS",
            StatusErrorKind::Version => "refuses: version",
            StatusErrorKind::OtherCluster => "other cluster there",
            StatusErrorKind::OtherNode => "other data there",
        }
    }

    fn from_call_error(error: &CallError) -> StatusErrorKind {
        let error = match error {
            CallError::Dial(error) => error,
            CallError::InvalidResponse(_) => return StatusErrorKind::Version,
            CallError::NoResponse { .. } => return StatusErrorKind::Unreachable,
        };
        match error {
            DialError::TokenNeeded { .. } => StatusErrorKind::Token,
            DialError::Tls { .. } => StatusErrorKind::Tls,
            DialError::Handshake { source, .. } => match source {
                HandshakeError::Refused(rejected) => StatusErrorKind::from_rejection(rejected),
                HandshakeError::ServerUnauthenticated => StatusErrorKind::Token,
                HandshakeError::NoAcceptor => StatusErrorKind::Unreachable,
            },
            _ => StatusErrorKind::Unreachable,
        }
    }

    fn from_rejection(rejected: &HandshakeRejection) -> StatusErrorKind {
        match rejected {
            HandshakeRejection::LoopbackOnly
            | HandshakeRejection::TokenUnset
            | HandshakeRejection::TokenMissing
            | HandshakeRejection::TokenWrong => StatusErrorKind::Token,
            HandshakeRejection::TlsNeeded => StatusErrorKind::Tls,
            HandshakeRejection::Malformed
            | HandshakeRejection::Unknown(_)
            | HandshakeRejection::TooOld { .. }
            | HandshakeRejection::Version { .. } => StatusErrorKind::Version,
            HandshakeRejection::OtherCluster { .. } | HandshakeRejection::LeftBehind { .. } => {
                StatusErrorKind::OtherCluster
            }
            HandshakeRejection::NotFormed { .. }
            | HandshakeRejection::OtherNode { .. }
            | HandshakeRejection::OtherIncarnation { .. }
            | HandshakeRejection::SameNode(_)
            | HandshakeRejection::DuplicateProcess { .. }
            | HandshakeRejection::StaleDataDirectory { .. } => StatusErrorKind::OtherNode,
        }
    }
}

impl From<CallError> for StatusError {
    fn from(error: CallError) -> StatusError {
        StatusError {
            kind: StatusErrorKind::from_call_error(&error),
            details: with_causes(&error),
        }
    }
}

impl fmt::Display for StatusError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.details)
    }
}
