//! Adds hints on how to fix API errors, such as the flag to set.

use crate::Failure;
use client::{ClientError, Message, Reason};

const LOGIN_REQUIRED_MESSAGE: &str = "login required; set RNACOS_USER and RNACOS_PASSWORD, or RNACOS_TOKEN";
const INVALID_CREDENTIALS_MESSAGE: &str =
    "incorrect username or password; check --user and --password, or RNACOS_USER and RNACOS_PASSWORD";
const INVALID_TOKEN_MESSAGE: &str =
    "the access token is invalid or has expired; check --token and RNACOS_TOKEN";
const APPROVAL_REQUIRED_MESSAGE: &str = "changes in this namespace require approval";

/// Formats an error, and mentions the flags that may fix it.
pub(crate) fn error_with_hint(error: &ClientError) -> String {
    let text = strip_error_codes(&error.to_string());
    let advice = match error.reason() {
        // The server's messages for these are meant for SDKs.
        Some(Reason::LoginRequired) => return LOGIN_REQUIRED_MESSAGE.to_owned(),
        Some(Reason::InvalidCredentials) => return INVALID_CREDENTIALS_MESSAGE.to_owned(),
        Some(Reason::InvalidToken) => return INVALID_TOKEN_MESSAGE.to_owned(),
        Some(Reason::NoAdministrator) => {
            "; to run the command without a login, run it on a node's host without --url"
        }
        Some(Reason::PermissionDenied) => "; ask an administrator for the permission",
        Some(Reason::VersionExists) => "; set a new version in the file",
        Some(Reason::UnmatchedMark) => "; to add it anyway, pass --force",
        Some(Reason::CertificateRequired) => {
            "; the server requires a client certificate: specify one with --cert-file and --key-file"
        }
        Some(Reason::CertificateRejected) => "; the server rejected the client certificate",
        Some(Reason::UnknownIssuer) => "; specify the server's CA certificate with --ca-file",
        Some(Reason::KeyWithoutCertificate) => "; specify the certificate with --cert-file",
        Some(Reason::ConnectionFailed) => "; specify the server with --url",
        None if matches!(error, ClientError::NotAllowed(_)) => {
            "; specify an authorized user with --user and --password, or a token with --token"
        }
        Some(
            Reason::SecretPermissionDenied
            | Reason::ApprovalRequired
            | Reason::FeatureLevel
            | Reason::NameTaken
            | Reason::ListenersDenied
            | Reason::EnvironmentKeys
            | Reason::ImportInterrupted
            | Reason::NoLeader
            | Reason::RemoteUnreachable
            | Reason::RemoteLoginFailed
            | Reason::AlreadySyncing
            | Reason::NothingRemoved
            | Reason::AccessRemains
            | Reason::Unsupported,
        )
        | None => "",
    };
    match advice {
        "" => text,
        advice => text.trim_end_matches(['.', '!']).to_owned() + advice,
    }
}

/// Strips the error code prefix that API v3 adds for SDKs.
fn strip_error_codes(text: &str) -> String {
    text.replace("Code: 403, Message: ", "")
}

/// Replaces the server's hint to propose a change with `advice`. Used by commands that have no `--propose` flag.
pub(crate) fn replace_propose_hint(failure: Failure, advice: &str) -> Failure {
    match failure {
        Failure::Client(error) if error.reason() == Some(Reason::ApprovalRequired) => {
            ClientError::NotAllowed(Message::new(
                format!("{APPROVAL_REQUIRED_MESSAGE}: {advice}"),
                error.reason(),
            ))
            .into()
        }
        failure => failure,
    }
}
