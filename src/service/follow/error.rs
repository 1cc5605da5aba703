//! Why the follower could not do something, and whether waiting helps.

use std::time::Duration;

use client::ClientError;
use domain::state::ReadError;
use engine::error::Error;

/// Why the follower could not do something.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum FollowError {
    /// The other registry does not answer. Another of its nodes may, or this one later.
    #[error("{0}")]
    Silent(String),
    /// The same may succeed in a moment.
    #[error("{0}")]
    TryAgain(String),
    /// It will fail until an operator acts.
    #[error("{0}")]
    NeedsOperator(String),
}

pub(super) type Result<T> = std::result::Result<T, FollowError>;

impl FollowError {
    /// The pause before the next attempt. Servers limit the number of failed logins.
    pub(super) fn pause(&self) -> Duration {
        match self {
            FollowError::Silent(_) | FollowError::TryAgain(_) => Duration::from_millis(500),
            FollowError::NeedsOperator(_) => Duration::from_secs(3),
        }
    }
}

/// The failure of one config or instance among many. Silence is passed on, because the others would fail as well.
pub(super) fn of_one<T>(done: Result<T>) -> Result<Result<T>> {
    match done {
        Err(silent @ FollowError::Silent(_)) => Err(silent),
        done => Ok(done),
    }
}

impl From<ClientError> for FollowError {
    fn from(error: ClientError) -> FollowError {
        match error {
            ClientError::Unreachable(why) => FollowError::Silent(why),
            ClientError::NotAllowed(why) => FollowError::NeedsOperator(why),
            ClientError::NotFound(why) | ClientError::Conflict(why) | ClientError::Refused(why) => {
                FollowError::TryAgain(why)
            }
        }
    }
}

impl From<Error> for FollowError {
    fn from(error: Error) -> FollowError {
        match error.retryable() || matches!(error, Error::Indeterminate(_) | Error::NotFound(_)) {
            true => FollowError::TryAgain(error.to_string()),
            false => FollowError::NeedsOperator(error.to_string()),
        }
    }
}

impl From<ReadError> for FollowError {
    fn from(error: ReadError) -> FollowError {
        FollowError::TryAgain(error.to_string())
    }
}

impl From<tokio::task::JoinError> for FollowError {
    fn from(error: tokio::task::JoinError) -> FollowError {
        FollowError::TryAgain(error.to_string())
    }
}

impl From<FollowError> for Error {
    /// For the operator who has asked.
    fn from(error: FollowError) -> Error {
        Error::Invalid(format!("remote registry: {error}"))
    }
}
