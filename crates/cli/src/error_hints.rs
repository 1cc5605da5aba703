//! Adds hints on how to fix API errors, such as the flag to set.

use crate::Failure;
use client::ClientError;

const LOGIN_REQUIRED_MESSAGE: &str = "login required; set RNACOS_USER and RNACOS_PASSWORD, or RNACOS_TOKEN";
const INVALID_CREDENTIALS_MESSAGE: &str =
    "incorrect username or password; check --user and --password, or RNACOS_USER and RNACOS_PASSWORD";
const INVALID_TOKEN_MESSAGE: &str =
    "the access token is invalid or has expired; check --token and RNACOS_TOKEN";
const APPROVAL_REQUIRED_MESSAGE: &str = "changes in this namespace require approval";

/// Substrings of server error messages that are meant for SDKs, each with a user-facing replacement.
const LOGIN_ERRORS: [(&str, &str); 7] = [
    ("incorrect username or password", INVALID_CREDENTIALS_MESSAGE),
    // Servers up to version 0.4 report incorrect credentials with this text.
    ("were wrong at the login", INVALID_CREDENTIALS_MESSAGE),
    ("User not found!", LOGIN_REQUIRED_MESSAGE),
    ("user not found!", LOGIN_REQUIRED_MESSAGE),
    ("token invalid!", INVALID_TOKEN_MESSAGE),
    ("token expired!", INVALID_TOKEN_MESSAGE),
    ("Invalid signature", INVALID_TOKEN_MESSAGE),
];

/// Formats an error, and mentions the flags that may fix it.
pub(crate) fn error_with_hint(error: &ClientError) -> String {
    let text = error.to_string();
    let has = |part: &str| text.contains(part);
    if let (ClientError::NotAllowed(_), Some((_, reason))) =
        (error, LOGIN_ERRORS.iter().find(|(part, _)| has(part)))
    {
        return (*reason).to_owned();
    }
    let text = strip_error_codes(&text);
    let advice = match error {
        // These messages name the required permission.
        ClientError::NotAllowed(_) if has("permission for the secret") || has("each of its secrets") => "",
        // Different credentials would not help, because the change requires approvals.
        ClientError::NotAllowed(_) if has("others must approve") || has(APPROVAL_REQUIRED_MESSAGE) => "",
        ClientError::NotAllowed(_) if has("no administrator") => {
            "; to run the command without a login, run it on a node's host without --url"
        }
        ClientError::NotAllowed(_) if has("authorization failed") => {
            "; the user or token does not have the required permission"
        }
        ClientError::NotAllowed(_) => {
            "; specify an authorized user with --user and --password, or a token with --token"
        }
        ClientError::Unreachable(_) if has("CertificateRequired") => {
            "; the server requires a client certificate: specify one with --cert-file and --key-file"
        }
        ClientError::Unreachable(_)
            if has("received fatal alert") && (has("ertificate") || has("UnknownCA")) =>
        {
            "; the server rejected the client certificate"
        }
        ClientError::Unreachable(_) if has("UnknownIssuer") => {
            "; specify the server's CA certificate with --ca-file"
        }
        ClientError::Unreachable(_) if has("a key without its certificate") => {
            "; specify the certificate with --cert-file"
        }
        ClientError::Unreachable(_) if has("in the system trust store") => {
            "; specify a CA certificate with --ca-file"
        }
        ClientError::Unreachable(_) if has("no server answers at") => "; specify the server with --url",
        _ => "",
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
        Failure::Client(ClientError::NotAllowed(reason)) if reason.contains("others must approve") => {
            ClientError::NotAllowed(format!("{APPROVAL_REQUIRED_MESSAGE}: {advice}")).into()
        }
        failure => failure,
    }
}
