//! Sync errors, classified by whether a retry can help.

use std::time::Duration;

use client::ClientError;
use domain::model::Reason;
use domain::state::ReadError;
use engine::error::Error;

/// An error while syncing with a remote registry.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum SyncError {
    /// The remote registry does not respond. A retry may succeed later or on another remote node.
    #[error("{0}")]
    Unreachable(String),
    /// A transient error; a retry may succeed.
    #[error("{0}")]
    Transient(String),
    /// The remote registry rejects the credentials. This requires operator action.
    #[error("{0}")]
    Denied(String),
    /// A permanent error that requires operator action.
    #[error("{0}")]
    NeedsOperator(String),
}

pub(super) type Result<T> = std::result::Result<T, SyncError>;

impl SyncError {
    /// The backoff before the next attempt. Servers rate-limit failed logins.
    pub(super) fn backoff(&self) -> Duration {
        match self {
            SyncError::Unreachable(_) | SyncError::Transient(_) => Duration::from_millis(500),
            SyncError::Denied(_) | SyncError::NeedsOperator(_) => Duration::from_secs(3),
        }
    }
}

/// Isolates the failure of one config or instance in a batch. An unresponsive registry is propagated as the outer
/// error, because the other items would fail as well.
pub(super) fn isolate_item_failure<T>(result: Result<T>) -> Result<Result<T>> {
    match result {
        Err(outage @ SyncError::Unreachable(_)) => Err(outage),
        result => Ok(result),
    }
}

impl From<ClientError> for SyncError {
    fn from(error: ClientError) -> SyncError {
        match error {
            ClientError::Unreachable(reason) => SyncError::Unreachable(reason.into()),
            ClientError::NotAllowed(reason) => SyncError::Denied(reason.into()),
            ClientError::NotFound(reason) | ClientError::Conflict(reason) | ClientError::Refused(reason) => {
                SyncError::Transient(reason.into())
            }
        }
    }
}

impl From<Error> for SyncError {
    fn from(error: Error) -> SyncError {
        if error.is_retryable() || matches!(error, Error::Indeterminate(_) | Error::NotFound(_)) {
            SyncError::Transient(error.to_string())
        } else {
            SyncError::NeedsOperator(error.to_string())
        }
    }
}

impl From<ReadError> for SyncError {
    fn from(error: ReadError) -> SyncError {
        SyncError::Transient(error.to_string())
    }
}

impl From<tokio::task::JoinError> for SyncError {
    fn from(error: tokio::task::JoinError) -> SyncError {
        SyncError::Transient(error.to_string())
    }
}

impl From<SyncError> for Error {
    /// Converts a sync error into an API error for the operator who made the request.
    fn from(error: SyncError) -> Error {
        let text = format!("remote registry: {error}");
        match error {
            SyncError::Unreachable(_) => Error::rejected(Reason::RemoteUnreachable, text),
            SyncError::Denied(_) => Error::rejected(Reason::RemoteLoginFailed, text),
            SyncError::Transient(_) | SyncError::NeedsOperator(_) => Error::Invalid(text),
        }
    }
}
