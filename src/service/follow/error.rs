//! Sync errors, classified by whether a retry can help.

use std::time::Duration;

use client::ClientError;
use domain::state::ReadError;
use engine::error::Error;

/// An error of the sync.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum FollowError {
    /// The remote registry does not respond. Another of its nodes may respond, or this one later.
    #[error("{0}")]
    Silent(String),
    /// A transient error; a retry may succeed.
    #[error("{0}")]
    TryAgain(String),
    /// A permanent error that requires operator action.
    #[error("{0}")]
    NeedsOperator(String),
}

pub(super) type Result<T> = std::result::Result<T, FollowError>;

impl FollowError {
    /// The backoff before the next attempt. Servers rate-limit failed logins.
    pub(super) fn backoff(&self) -> Duration {
        match self {
            FollowError::Silent(_) | FollowError::TryAgain(_) => Duration::from_millis(500),
            FollowError::NeedsOperator(_) => Duration::from_secs(3),
        }
    }
}

/// Isolates the failure of one config or instance in a batch. An unresponsive registry is propagated as the outer
/// error, because the other items would fail as well.
pub(super) fn isolate_failure<T>(done: Result<T>) -> Result<Result<T>> {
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
    /// Converts the error for the operator who made the request.
    fn from(error: FollowError) -> Error {
        Error::Invalid(format!("remote registry: {error}"))
    }
}
