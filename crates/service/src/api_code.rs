//! Converts errors into the responses of each API version: HTTP status, Nacos code and message. No other module does
//! this. Messages and statuses were recorded from Nacos 2.5.1 wherever it has a response for the case.
//!
//! # Definite and unknown results
//! If a write was rejected before it was appended to the log, the status is 503 (or 4xx): nothing was changed, and a
//! retry is safe. If the outcome of a write is unknown, the status is 504, and the message says so. These must never be
//! confused, because clients retry a write after 503.

use std::borrow::Cow;

use domain::access::AccessDenied;
use engine::error::{AiRejection, Error, NamingRejection};

/// Maximum length of an error message, in characters; longer client input is truncated. The limit is large enough for
/// the longest names that Nacos allows.
const ERROR_MESSAGE_CHARS_MAX: usize = 1_024;
/// Maximum length in characters of a client value that an error message echoes twice or in escaped form.
const ECHOED_INPUT_CHARS_MAX: usize = 256;

/// An error as plain text with a status, for API v1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlainTextError {
    /// HTTP status.
    pub status: u16,
    /// Plain-text body of the response.
    pub text: String,
}

/// An error as `{"code","message","data"}`, for API v2 and later.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CodedError {
    /// HTTP status.
    pub status: u16,
    /// Nacos code (nacos-protocol.md, "Errors").
    pub code: i32,
    /// Short message for the Nacos result code.
    pub message: &'static str,
    /// Detailed message.
    pub data: String,
}

/// HTTP status of an error for which no Nacos response was recorded.
pub fn http_status(error: &Error) -> u16 {
    match error {
        Error::Missing { .. }
        | Error::Unreadable { .. }
        | Error::Illegal(_)
        | Error::Invalid(_)
        | Error::Rejected { .. }
        | Error::NamespaceTaken { .. }
        | Error::NamespaceIllegal(_)
        | Error::Gray { .. }
        | Error::Naming { .. } => 400,
        Error::NotFound(_) | Error::NoNamespace { .. } => 404,
        Error::Denied(_) | Error::NeedsApproval | Error::NeedsEmergencyRole => 403,
        Error::Conflict(_) => 409,
        Error::Ai { refusal, .. } => ai_error_code(*refusal).0,
        Error::CasMismatch | Error::CasMismatchWithSecrets | Error::Internal(_) => 500,
        Error::TooLarge(_) => 413,
        Error::Unavailable(_)
        | Error::FeatureLevel(_)
        | Error::Overloaded(_)
        | Error::ImportInterrupted(_) => 503,
        Error::Indeterminate(_) => 504,
    }
}

/// Converts an error to the API v1 format.
pub fn to_v1_error(error: &Error) -> PlainTextError {
    let text = match error {
        Error::Missing { name, kind } => {
            let kind = if kind.is_empty() { "String" } else { kind };
            let text = format!(
                "Required request parameter '{name}' for method parameter type {kind} is not present"
            );
            return PlainTextError {
                status: 500,
                text: with_caused_prefix(&escape_html(&text)),
            };
        }
        Error::NoNamespace { .. } => {
            return PlainTextError {
                status: 500,
                text: with_caused_prefix(&escape_html(&error_message(error))),
            };
        }
        // The only message that is not prefixed with `caused:`, because the Java server performs this check
        // before any other.
        Error::Illegal(text) => {
            return PlainTextError {
                status: 400,
                text: format!("{}\r\n", truncate_with_size_suffix(text, ERROR_MESSAGE_CHARS_MAX)),
            };
        }
        Error::Unreadable { kind, text } => {
            let text = truncate_with_size_suffix(text, ECHOED_INPUT_CHARS_MAX);
            format!(
                "Failed to convert value of type 'java.lang.String' to required type '{kind}'; nested exception is \
                 java.lang.NumberFormatException: For input string: \"{text}\";caused: For input string: \"{text}\""
            )
        }
        other => error_message(other),
    };
    PlainTextError {
        status: http_status(error),
        text: with_caused_prefix(&text),
    }
}

/// Converts an error to the naming API v1 format, whose messages are not prefixed with `caused:`.
pub fn to_v1_naming_error(error: &Error) -> PlainTextError {
    let text = match error {
        Error::Missing { name, kind: "" } => format!("Param '{name}' is required."),
        Error::Missing { name, .. } => format!("Parameter '{name}' is missing"),
        // The web framework of the Java server converts these parameters before any handler is called.
        Error::Unreadable { .. } => {
            let text = to_v1_error(error);
            return PlainTextError { status: 500, ..text };
        }
        Error::Illegal(_) => return to_v1_error(error),
        other => error_message(other),
    };
    let status = match error {
        Error::Missing { .. } => 400,
        other => http_status(other),
    };
    PlainTextError { status, text }
}

/// Converts an error to the API v2 format. [`Error::Illegal`] has the same format as in v1.
pub fn to_v2_error(error: &Error) -> CodedError {
    let (code, message) = match error {
        Error::Missing { .. } => (10_000, "parameter missing"),
        // The web framework of the Java server fails to convert these parameters, which results in a server error.
        Error::Unreadable { .. } => (30_000, "server error"),
        Error::Illegal(_) | Error::Invalid(_) | Error::Rejected { .. } => {
            (20_002, "parameter validate error")
        }
        Error::NotFound(_) => (20_004, "resource not found"),
        Error::NoNamespace { .. } => (22_001, "namespace not exist"),
        // Nacos reports an existing namespace ID as illegal here, not with code 22002.
        Error::NamespaceTaken { .. } | Error::NamespaceIllegal(_) => (22_000, "illegal namespace"),
        Error::CasMismatch | Error::CasMismatchWithSecrets | Error::Conflict(_) => {
            (20_005, "resource conflict")
        }
        Error::Gray { code, .. } => (*code, "gray version error"),
        Error::Naming { refusal, .. } => naming_error_code(*refusal),
        Error::Ai { refusal, .. } => {
            let (_, code, message) = ai_error_code(*refusal);
            (code, message)
        }
        Error::TooLarge(_) => (5_034, "over max size"),
        Error::Denied(_) | Error::NeedsApproval | Error::NeedsEmergencyRole => (10_001, "access denied"),
        Error::Unavailable(_)
        | Error::FeatureLevel(_)
        | Error::Overloaded(_)
        | Error::Indeterminate(_)
        | Error::ImportInterrupted(_)
        | Error::Internal(_) => (30_000, "server error"),
    };
    let data = match error {
        Error::Missing { name, kind } => missing_parameter_message(name, kind),
        other => error_message(other),
    };
    CodedError {
        status: match error {
            Error::Unreadable { .. } => 500,
            other => http_status(other),
        },
        code,
        message,
        data,
    }
}

/// Converts an error to the API v3 format.
pub fn to_v3_error(error: &Error) -> CodedError {
    let in_v2 = to_v2_error(error);
    match error {
        // API v3 reports these parameters as missing form fields, unlike v2.
        Error::Missing {
            name: name @ ("serviceName" | "entry" | "value"),
            ..
        } => CodedError {
            data: missing_field_message(name, "String"),
            ..in_v2
        },
        Error::NamespaceTaken { id } => CodedError {
            code: 22_002,
            message: "namespace already exist",
            data: format!("namespaceId [{}] already exist.", truncate_input(id)),
            ..in_v2
        },
        _ => in_v2,
    }
}

/// The message for a missing parameter. It differs between fields of self-validating forms, fields of other forms, and
/// method parameters.
fn missing_parameter_message(name: &str, kind: &str) -> String {
    match (name, kind) {
        ("namespaceId" | "namespaceName" | "type" | "nodes", "") => {
            format!("required parameter '{name}' is missing")
        }
        ("port" | "checkPort", "") => missing_field_message(name, "Integer"),
        ("healthy" | "useInstancePort4Check", "") => missing_field_message(name, "Boolean"),
        (_, "") => missing_field_message(name, "String"),
        _ => format!("Required request parameter '{name}' for method parameter type {kind} is not present"),
    }
}

fn missing_field_message(name: &str, kind: &str) -> String {
    format!("Required parameter '{name}' type {kind} is not present")
}

/// Code and short message for a rejected naming request, matching the recorded Nacos 3.0.3 responses.
fn naming_error_code(rejection: NamingRejection) -> (i32, &'static str) {
    match rejection {
        // Nacos 2.5.1 returns the same code.
        NamingRejection::Weight => (21_001, "weight error"),
        NamingRejection::Instance => (21_004, "instance error"),
        NamingRejection::Selector => (21_006, "selector error"),
        NamingRejection::ServiceExists => (21_007, "service already exist"),
        NamingRejection::NoService => (21_008, "service not exist"),
        NamingRejection::ServiceNotEmpty => (21_009, "service delete failure"),
        // Nacos returns 30000 here, although it defines the code 21011 for this case.
        NamingRejection::HealthCheckEnabled | NamingRejection::WrongKind | NamingRejection::Other => {
            (30_000, "server error")
        }
    }
}

/// HTTP status, code and short message for a rejected AI registry request.
fn ai_error_code(rejection: AiRejection) -> (u16, i32, &'static str) {
    match rejection {
        AiRejection::NoServer => (404, 50_000, "MCP server not found"),
        AiRejection::NoServerVersion => (404, 50_001, "MCP server version not found"),
        AiRejection::ServerVersionExists => (409, 50_002, "MCP server version has existed"),
        AiRejection::NoAgent => (404, 50_100, "Agent not found"),
        AiRejection::NoAgentVersion => (404, 50_101, "Agent version not found"),
        AiRejection::AgentVersionExists => (409, 50_102, "Agent version has existed"),
        AiRejection::Exists => (409, 20_005, "resource conflict"),
        AiRejection::NoClient => (404, 50_404, "HTTP client not found"),
    }
}

/// An error in the format of the gRPC API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GrpcError {
    /// Nacos code (nacos-protocol.md, "Errors").
    pub code: i32,
    /// True for an `ErrorResponse`, which clients throw as an exception and usually retry. False for the request's own
    /// response type, which they return to the application.
    pub throws: bool,
    /// Error message.
    pub message: String,
}

/// Converts an error to the gRPC API format. If the request definitely had no effect, a retry is safe, and the error is
/// sent as an `ErrorResponse`. Otherwise it is a regular response, so that no client retries automatically.
pub fn to_grpc_error(error: &Error) -> GrpcError {
    let (code, throws) = match error {
        Error::Missing { .. }
        | Error::Unreadable { .. }
        | Error::Illegal(_)
        | Error::Invalid(_)
        | Error::Rejected { .. }
        | Error::NamespaceTaken { .. }
        | Error::NamespaceIllegal(_)
        | Error::Gray { .. }
        | Error::Naming { .. }
        | Error::TooLarge(_) => (400, false),
        Error::Denied(_) | Error::NeedsApproval | Error::NeedsEmergencyRole => (403, false),
        Error::NotFound(_) | Error::NoNamespace { .. } => (404, false),
        Error::Conflict(_) => (409, false),
        Error::Ai { refusal, .. } => (ai_error_code(*refusal).0.into(), false),
        Error::CasMismatch | Error::CasMismatchWithSecrets | Error::Indeterminate(_) => (500, false),
        Error::Overloaded(_) | Error::ImportInterrupted(_) => (503, false),
        Error::Unavailable(_) | Error::FeatureLevel(_) => (503, true),
        Error::Internal(_) => (500, true),
    };
    let message = match error {
        // Uses the exact Nacos error message, because users search the web for it.
        Error::Illegal(text) | Error::Invalid(text) | Error::Rejected { text, .. } => {
            format!(
                "Param check invalid:{}",
                truncate_with_size_suffix(text, ERROR_MESSAGE_CHARS_MAX)
            )
        }
        Error::Missing { name, .. } => format!("Param check invalid:Param '{name}' is required."),
        other => error_message(other),
    };
    GrpcError {
        code,
        throws,
        message,
    }
}

/// The message of a denial, followed by the missing permission if it is known.
pub fn denial_message(denied: &AccessDenied) -> String {
    match missing_permission(denied) {
        Some(permission) => format!("{denied} missing permission: {permission}"),
        None => denied.to_string(),
    }
}

/// The permission that would have allowed a request.
pub fn missing_permission(denied: &AccessDenied) -> Option<String> {
    let AccessDenied::Missing(permission) = denied else {
        return None;
    };
    Some(truncate_with_size_suffix(&permission.to_string(), ERROR_MESSAGE_CHARS_MAX).into_owned())
}

/// The error's own message, for APIs that do not require a specific text.
pub fn error_message(error: &Error) -> String {
    match truncate_with_size_suffix(&error.to_string(), ERROR_MESSAGE_CHARS_MAX) {
        Cow::Borrowed(whole) => whole.to_owned(),
        Cow::Owned(beginning) => beginning,
    }
}

/// Truncates client input for use in a response. A truncated string is followed by its original length.
pub fn truncate_input(text: &str) -> Cow<'_, str> {
    truncate_with_size_suffix(text, ECHOED_INPUT_CHARS_MAX)
}

fn truncate_with_size_suffix(text: &str, chars_max: usize) -> Cow<'_, str> {
    match text.char_indices().nth(chars_max) {
        None => Cow::Borrowed(text),
        Some((end, _)) => {
            let beginning = text.get(..end).unwrap_or_default();
            Cow::Owned(format!("{beginning}... ({} bytes)", text.len()))
        }
    }
}

fn with_caused_prefix(text: &str) -> String {
    format!("caused: {text};")
}

/// Escapes like Spring's HtmlUtils, which the Java server applies to some of its messages.
pub fn escape_html(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len() + 16);
    for c in text.chars() {
        match c {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\'' => escaped.push_str("&#39;"),
            c => escaped.push(c),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_match_recorded_nacos_responses() {
        let missing = to_v1_error(&Error::missing_parameter("dataId"));
        let text = "caused: Required request parameter &#39;dataId&#39; for method parameter type String is not present;";
        assert_eq!(
            missing,
            PlainTextError {
                status: 500,
                text: text.to_owned()
            }
        );
        let cas = to_v1_error(&Error::CasMismatch);
        assert_eq!(
            cas.text,
            "caused: Cas publish fail, server md5 may have changed.;"
        );
        assert_eq!(cas.status, 500);
        let taken = to_v2_error(&Error::NamespaceTaken { id: "a".to_owned() });
        assert_eq!(
            (taken.status, taken.code, taken.message),
            (400, 22_000, "illegal namespace")
        );
        assert_eq!(taken.data, "the namespaceId is existed, namespaceId: a");
    }

    #[test]
    fn naming_errors_match_recorded_nacos_responses() {
        let refused = |refusal, text: &str| Error::Naming {
            refusal,
            text: text.to_owned(),
        };
        let exists = refused(
            NamingRejection::ServiceExists,
            "specified service g@@s already exists!",
        );
        let coded = to_v2_error(&exists);
        assert_eq!(
            (coded.status, coded.code, coded.message),
            (400, 21_007, "service already exist")
        );
        assert_eq!(coded.data, "specified service g@@s already exists!");
        let text = to_v1_naming_error(&refused(NamingRejection::NoService, "service g@@s not found!"));
        assert_eq!(
            (text.status, text.text.as_str()),
            (400, "service g@@s not found!")
        );
    }

    /// The size of an error response does not depend on the size of the request.
    #[test]
    fn echoed_client_input_is_truncated() {
        let long = "\u{1f980}".repeat(1 << 20);
        for error in [
            Error::Invalid(long.clone()),
            Error::Illegal(long.clone()),
            Error::NotFound(long.clone()),
            Error::NoNamespace { id: long.clone() },
            Error::Unreadable {
                kind: "int",
                text: long.clone(),
            },
        ] {
            for text in [
                to_v1_error(&error).text,
                to_v1_naming_error(&error).text,
                to_v2_error(&error).data,
                to_grpc_error(&error).message,
                error_message(&error),
            ] {
                assert!(text.len() < 6_000, "{} bytes", text.len());
                assert!(
                    text.contains("\u{1f980}... (") || text.contains("bytes"),
                    "{text}"
                );
            }
        }
        assert_eq!(truncate_input("short"), "short");
        assert_eq!(
            error_message(&Error::Invalid("a".repeat(ERROR_MESSAGE_CHARS_MAX))).len(),
            ERROR_MESSAGE_CHARS_MAX
        );
    }

    /// Clients retry a write after status 503, so only errors that definitely had no effect may use it.
    #[test]
    fn retryable_status_is_used_only_if_write_had_no_effect() {
        let text = || "x".to_owned();
        assert_eq!(to_v1_error(&Error::Indeterminate(text())).status, 504);
        assert_eq!(to_v2_error(&Error::Indeterminate(text())).status, 504);
        for error in [Error::Unavailable(text()), Error::Overloaded(text())] {
            assert!(error.is_retryable());
            assert_eq!(http_status(&error), 503);
        }
        assert!(!Error::Indeterminate(text()).is_retryable());
    }
}
