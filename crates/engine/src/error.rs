//! Errors of the service layer, independent of the protocol of the request. Only `api_code` converts them into Nacos
//! codes and HTTP statuses.

pub use domain::model::with_causes;

use crate::consensus::{ProposeError, ReadError};
use domain::model::Reason;

/// Result of an operation of the service layer.
pub type Result<T> = std::result::Result<T, Error>;

/// Reason why an operation failed. There is one variant for each distinction that matters to clients.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// A required parameter is missing.
    #[error("parameter {name} is missing")]
    Missing {
        /// Name of the parameter in the request.
        name: &'static str,
        /// Type of the parameter as Nacos names it in its error response. Empty for a form field, for which Nacos uses
        /// a different message.
        kind: &'static str,
    },
    /// A parameter cannot be converted to its type.
    #[error("{text:?} is not a valid {kind}")]
    Unreadable {
        /// Name of the expected type, as Nacos reports it.
        kind: &'static str,
        /// The value that was supplied.
        text: String,
    },
    /// A parameter violates the rules for characters and lengths, which apply to all requests
    /// (docs/reference/limits.md, "Names and sizes").
    #[error("{0}")]
    Illegal(String),
    /// A value is not allowed for this operation.
    #[error("{0}")]
    Invalid(String),
    /// Like [`Error::Invalid`], for a rejection that programs handle.
    #[error("{text}")]
    Rejected {
        /// The stable code.
        reason: Reason,
        /// The error message.
        text: String,
    },
    /// The requested item does not exist.
    #[error("{0}")]
    NotFound(String),
    /// There is no namespace with this ID.
    #[error("namespaceId [ {id} ] not exist")]
    NoNamespace {
        /// The requested namespace ID.
        id: String,
    },
    /// A namespace with this ID already exists.
    #[error("the namespaceId is existed, namespaceId: {id}")]
    NamespaceTaken {
        /// The namespace ID.
        id: String,
    },
    /// The namespace ID or name is invalid.
    #[error("{0}")]
    NamespaceIllegal(String),
    /// Compare-and-set failed, because the content differs from the expected one.
    #[error("Cas publish fail, server md5 may have changed.")]
    CasMismatch,
    /// Compare-and-set failed for a config with secrets, whose stored MD5 differs from the one that SDKs receive.
    #[error(
        "Cas publish fail, server md5 may have changed. The config uses secrets: send the MD5 of the content with its references"
    )]
    CasMismatchWithSecrets,
    /// The request conflicts with the stored state. Nothing was changed.
    #[error("{0}")]
    Conflict(String),
    /// An approval rule requires other users to approve the change first.
    #[error(
        "others must approve this change first: propose it in the console, or add --propose to the command; --emergency needs the role ROLE_EMERGENCY"
    )]
    NeedsApproval,
    /// Like [`Error::NeedsApproval`], for a caller who has declared an emergency without the role for it.
    #[error(
        "the role ROLE_EMERGENCY is missing: only a logged-in user with this role can publish in an emergency, so others must approve this change first"
    )]
    NeedsEmergencyRole,
    /// A gray version cannot be published.
    #[error("{text}")]
    Gray {
        /// Nacos error code (20010 to 20013).
        code: i32,
        /// The error message.
        text: String,
    },
    /// A naming request was rejected.
    #[error("{text}")]
    Naming {
        /// The reason why the naming request was rejected.
        refusal: NamingRejection,
        /// The error message, worded as in Nacos.
        text: String,
    },
    /// An AI registry request was rejected.
    #[error("{text}")]
    Ai {
        /// The reason why the AI registry request was rejected.
        refusal: AiRejection,
        /// The human-readable error message.
        text: String,
    },
    /// The request exceeds a size or count limit.
    #[error("{0}")]
    TooLarge(String),
    /// Temporarily unavailable. Nothing was changed, so a retry is safe.
    #[error("{0}")]
    Unavailable(String),
    /// The operation requires a higher feature level. Clients see it as [`Error::Unavailable`].
    #[error("{0}")]
    FeatureLevel(String),
    /// The server is overloaded. Nothing was changed, so a later retry is safe.
    #[error("{0}")]
    Overloaded(String),
    /// It is unknown whether the operation was executed. A retry may execute it twice.
    #[error("{0}")]
    Indeterminate(String),
    /// A temporary error has stopped an import or a clone. The items that it has written remain.
    #[error("{0}")]
    ImportInterrupted(String),
    /// The caller does not have the required permission.
    #[error(transparent)]
    Denied(#[from] domain::access::AccessDenied),
    /// An internal server error.
    #[error("{0}")]
    Internal(String),
}

/// Reason why a naming request was rejected. Each has its own code in API v2 and later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NamingRejection {
    /// The requested change is not allowed for the instance.
    Instance,
    /// The selector type is unknown.
    Selector,
    /// The service already exists.
    ServiceExists,
    /// The service does not exist.
    NoService,
    /// The service still has instances.
    ServiceNotEmpty,
    /// The health status cannot be set, because it is determined by health checks.
    HealthCheckEnabled,
    /// The weight is invalid.
    Weight,
    /// The service has instances of the other kind (ephemeral or persistent).
    WrongKind,
    /// Any rejection without a specific Nacos code, such as updating a cluster of a nonexistent service.
    Other,
}

/// Reason why an AI registry request was rejected. Each has its own code in Nacos.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AiRejection {
    /// There is no such MCP server.
    NoServer,
    /// The MCP server has no such version.
    NoServerVersion,
    /// This version of the MCP server already exists.
    ServerVersionExists,
    /// There is no such agent.
    NoAgent,
    /// The agent has no such version.
    NoAgentVersion,
    /// This version of the agent already exists, with a different agent card.
    AgentVersionExists,
    /// A resource with this name already exists.
    Exists,
    /// No endpoints are registered for this client. The client then registers all its endpoints again.
    NoClient,
}

impl Error {
    /// The stable code, if programs handle this error.
    pub fn reason(&self) -> Option<Reason> {
        match self {
            Error::Denied(denied) => denied.reason(),
            Error::Rejected { reason, .. } => Some(*reason),
            Error::NeedsApproval | Error::NeedsEmergencyRole => Some(Reason::ApprovalRequired),
            Error::ImportInterrupted(_) => Some(Reason::ImportInterrupted),
            Error::FeatureLevel(_) => Some(Reason::FeatureLevel),
            Error::Ai {
                refusal: AiRejection::ServerVersionExists | AiRejection::AgentVersionExists,
                ..
            } => Some(Reason::VersionExists),
            _ => None,
        }
    }

    /// Returns whether nothing was changed and the same request can safely be retried.
    pub fn is_retryable(&self) -> bool {
        matches!(
            self,
            Error::Unavailable(_) | Error::FeatureLevel(_) | Error::Overloaded(_)
        )
    }

    /// Returns whether the error is unrelated to what was written, and may not recur.
    pub fn is_transient(&self) -> bool {
        self.is_retryable() || matches!(self, Error::Indeterminate(_) | Error::Internal(_))
    }

    /// The error for a rejection that programs handle.
    pub fn rejected(reason: Reason, text: String) -> Error {
        Error::Rejected { reason, text }
    }

    /// The error for a missing parameter of type `String`.
    pub fn missing_parameter(name: &'static str) -> Error {
        Error::Missing { name, kind: "String" }
    }
}

impl From<ProposeError> for Error {
    /// IMPORTANT: all errors except `Unknown` guarantee that nothing was written. Clients rely on this when they
    /// receive "unavailable".
    fn from(error: ProposeError) -> Error {
        let text = error.to_string();
        match error {
            ProposeError::NoLeader
            | ProposeError::Stopping
            | ProposeError::LowOnSpace
            | ProposeError::Failed(_) => Error::Unavailable(text),
            ProposeError::Overloaded => Error::Overloaded(text),
            ProposeError::TooLarge => Error::TooLarge(text),
            ProposeError::Unknown => Error::Indeterminate(text),
        }
    }
}

impl From<ReadError> for Error {
    fn from(error: ReadError) -> Error {
        match error {
            ReadError::NoLeader | ReadError::Late | ReadError::Stopping => {
                Error::Unavailable(error.to_string())
            }
            ReadError::Overloaded => Error::Overloaded(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("cannot write /data/log: {source}; check the disk")]
    struct ErrorPrintingItsCause {
        source: std::io::Error,
    }

    #[derive(Debug, thiserror::Error)]
    #[error("the node cannot start")]
    struct ErrorOmittingItsCause(#[source] ErrorPrintingItsCause);

    #[test]
    fn cause_is_printed_once() {
        let error = ErrorPrintingItsCause {
            source: std::io::Error::other("no space left"),
        };
        let text = "cannot write /data/log: no space left; check the disk";
        assert_eq!(with_causes(&error), text);
        assert_eq!(
            with_causes(&ErrorOmittingItsCause(error)),
            format!("the node cannot start: {text}")
        );
    }
}
