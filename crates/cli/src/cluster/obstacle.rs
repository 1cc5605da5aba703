//! Reasons why a node does not report its status. A rejection shows that the node is running and that something must be
//! fixed before it can participate. The advice for lost nodes would be harmful in that case.

use std::fmt;

use engine::cluster::{CallError, DialError, HandshakeError, Refused};
use engine::error::with_causes;

/// Why a node did not report its status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Obstacle {
    pub(super) kind: ObstacleKind,
    /// The details, for the operator.
    pub(super) sentence: String,
}

/// Kind of an [`Obstacle`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ObstacleKind {
    /// No response from the node's address.
    Silent,
    /// The node is starting or stopping.
    Busy,
    /// The node has a different cluster token, or only one side has a token.
    Token,
    /// The TLS connection failed, or only one side requires TLS.
    Tls,
    /// The two versions are incompatible.
    Version,
    /// A node of another cluster responds at the address.
    OtherCluster,
    /// A node with a different ID or data directory responds at the address.
    OtherNode,
}

impl ObstacleKind {
    /// Whether a node responded.
    pub(super) fn is_refusal(self) -> bool {
        self != ObstacleKind::Silent
    }

    /// Value for the STATE column.
    pub(super) fn state(self) -> &'static str {
        match self {
            ObstacleKind::Silent => "unreachable",
            ObstacleKind::Busy => "starting or stopping",
            ObstacleKind::Token => "refuses: other token",
            ObstacleKind::Tls => "refuses: TLS",
            ObstacleKind::Version => "refuses: version",
            ObstacleKind::OtherCluster => "other cluster there",
            ObstacleKind::OtherNode => "other data there",
        }
    }

    fn of(error: &CallError) -> ObstacleKind {
        let error = match error {
            CallError::Dial(error) => error,
            CallError::Answer(_) => return ObstacleKind::Version,
            CallError::Unanswered { .. } => return ObstacleKind::Silent,
        };
        match error {
            DialError::TokenNeeded { .. } => ObstacleKind::Token,
            DialError::Tls { .. } => ObstacleKind::Tls,
            DialError::Handshake { source, .. } => match source {
                HandshakeError::Refused(refused) => ObstacleKind::of_refusal(refused),
                HandshakeError::Unproved => ObstacleKind::Token,
                HandshakeError::NoDoor => ObstacleKind::Silent,
            },
            _ => ObstacleKind::Silent,
        }
    }

    fn of_refusal(refused: &Refused) -> ObstacleKind {
        match refused {
            Refused::LoopbackOnly | Refused::TokenUnset | Refused::TokenMissing | Refused::TokenWrong => {
                ObstacleKind::Token
            }
            Refused::TlsNeeded => ObstacleKind::Tls,
            Refused::Malformed | Refused::Unknown(_) | Refused::Version { .. } => ObstacleKind::Version,
            Refused::OtherCluster { .. } | Refused::LeftBehind { .. } => ObstacleKind::OtherCluster,
            Refused::NotFormed { .. }
            | Refused::OtherNode { .. }
            | Refused::OtherIncarnation { .. }
            | Refused::SameNode(_)
            | Refused::Twice { .. }
            | Refused::OldCopy { .. } => ObstacleKind::OtherNode,
        }
    }
}

impl From<CallError> for Obstacle {
    fn from(error: CallError) -> Obstacle {
        Obstacle {
            kind: ObstacleKind::of(&error),
            sentence: with_causes(&error),
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.sentence)
    }
}
