//! Converts failures of the replicated state into client errors.

use domain::state::{Outcome, ReadError};
use engine::error::Error;

/// Builds the error for a state machine outcome that is impossible for the proposed command.
pub fn unexpected_outcome_error(outcome: Outcome) -> Error {
    match outcome {
        Outcome::Unknown => Error::from(engine::consensus::ProposeError::Unknown),
        Outcome::ApprovalMissing => Error::NeedsApproval,
        Outcome::Refused(rejected) => Error::Internal(rejected.to_string()),
        other => Error::Internal(format!("unexpected outcome {other:?}")),
    }
}

/// The client error for a failed storage read.
pub fn table_read_error(error: ReadError) -> Error {
    match error {
        ReadError::Reloading => Error::Unavailable(error.to_string()),
        other => Error::Internal(other.to_string()),
    }
}
