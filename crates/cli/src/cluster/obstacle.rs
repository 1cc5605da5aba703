//! Reasons why a node does not report its status. A refusal is an answer: that node runs, and something must be corrected
//! before it counts. Advice for nodes that are gone would do harm there.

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
    /// Nothing answers at its address.
    Silent,
    /// It is starting or stopping.
    Busy,
    /// It has another cluster token, or one of both sides has none.
    Token,
    /// No TLS connection can be made, or one side requires TLS.
    Tls,
    /// The two versions do not understand each other.
    Version,
    /// A node of another cluster answers at the address.
    OtherCluster,
    /// A node with another id or another data folder answers at the address.
    OtherNode,
}

impl ObstacleKind {
    /// Whether a node answered.
    pub(super) fn is_refusal(self) -> bool {
        self != ObstacleKind::Silent
    }

    /// For the column STATE.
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
