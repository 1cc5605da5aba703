//! Converts error responses into errors with readable messages.
//!
//! Nacos responds with Java exception messages: nested, HTML-escaped, or inside the JSON of Spring's error page.

use serde_json::Value;

use super::{ClientError, HttpResponse, Message, first_field_as_string};
use domain::model::{REASON_HEADER, Reason};

/// API v3 code for an item that does not exist.
const RESOURCE_NOT_FOUND_CODE: i64 = 20_004;
/// API v3 code for an MD5 mismatch.
const MD5_CONFLICT_CODE: i64 = 20_005;
/// API v3 code for a service that does not exist. It is sent with status 400.
const SERVICE_NOT_FOUND_CODE: i64 = 21_008;
/// Maximum length of server-provided text in a message, in characters.
const SERVER_MESSAGE_CHARS_MAX: usize = 10_000;

/// Size of the largest form that Nacos reads with its default settings, in bytes.
pub(super) const NACOS_FORM_BYTES_MAX: usize = 2 << 20;

/// Replaces the misleading error that an oversized form causes. Tomcat drops an oversized form, and Nacos
/// then reports a missing parameter.
pub(super) fn explain_oversized_form(error: ClientError, params: &[(&str, &str)]) -> ClientError {
    let bytes: usize = params.iter().map(|(_, value)| value.len()).sum();
    match error {
        // Percent-encoding at most triples the size of the form.
        ClientError::Refused(reason)
            if reason.ends_with("is not present") && bytes > NACOS_FORM_BYTES_MAX / 3 =>
        {
            let reason = "the request exceeds the Nacos form size limit of 2 MiB; increase \
                 server.tomcat.max-http-form-post-size in Nacos";
            ClientError::Refused(reason.into())
        }
        error => error,
    }
}

/// Parts of the messages with which Nacos and r-nacos deny access, because they send no [`REASON_HEADER`]. The messages
/// of rnacos do not belong here.
const REASONS_BY_TEXT: &[(&str, Reason)] = &[
    ("User not found!", Reason::LoginRequired),
    ("user not found!", Reason::LoginRequired),
    ("unknown user!", Reason::LoginRequired),
    ("token invalid!", Reason::InvalidToken),
    ("token expired!", Reason::InvalidToken),
    ("Invalid signature", Reason::InvalidToken),
    ("authorization failed", Reason::PermissionDenied),
];

/// The cause of a denial that has no [`REASON_HEADER`].
pub(super) fn denial_reason(text: &str) -> Option<Reason> {
    let found = REASONS_BY_TEXT.iter().find(|(part, _)| text.contains(part));
    found.map(|(_, reason)| *reason)
}

/// The cause of an error response.
pub(super) fn reason_of(response: &HttpResponse) -> Option<Reason> {
    match response.headers.get(REASON_HEADER) {
        Some(code) => Reason::from_code(code.to_str().ok()?),
        None if matches!(response.status.as_u16(), 401 | 403) => denial_reason(&response.body_text()),
        None => None,
    }
}

/// The error for a failed login.
pub(super) fn login_error(name: &str, response: &HttpResponse) -> ClientError {
    let body = response.body_text().to_lowercase();
    let is_denial = matches!(response.status.as_u16(), 401 | 403);
    let is_web_page = body.trim_start().starts_with('<');
    if !is_denial && is_web_page {
        let status = response.status;
        let text = format!("the server answered {status} with a web page: check the address");
        return ClientError::Refused(Message::new(text, Reason::RemoteUnreachable));
    }
    // Some versions of Nacos report wrong credentials with status 500.
    let is_about_credentials = body.contains("user") || body.contains("password");
    if response.status.is_server_error() && !is_about_credentials {
        return error_from_response(response);
    }

    let (text, reason) = match error_from_response(response) {
        // Servers do not distinguish a wrong password from an unknown user.
        error
            if matches!(
                error.reason(),
                Some(Reason::LoginRequired | Reason::InvalidCredentials)
            ) =>
        {
            (
                "wrong user name or password".to_owned(),
                Some(Reason::InvalidCredentials),
            )
        }
        error => (error.to_string(), error.reason()),
    };
    ClientError::NotAllowed(Message::new(
        format!("failed to log in as {name}: {text}"),
        reason,
    ))
}

/// Converts an HTTP error response that has no API v3 result code.
pub(super) fn error_from_response(response: &HttpResponse) -> ClientError {
    let body = serde_json::from_slice::<Value>(&response.body).unwrap_or_default();
    let reported = match first_field_as_string(&body, &["message"]) {
        message if message == "No message available" => String::new(),
        // Spring's error page may have no message, only the status.
        message if message.is_empty() && body.get("timestamp").is_some() => String::new(),
        message if message.is_empty() => response.body_text(),
        message => message,
    };
    error_from_message(response, None, &reported)
}

/// Converts the response to a rejected download into an error. API v3 has the explanation in `data`.
pub(super) fn error_from_download(response: &HttpResponse) -> ClientError {
    let body = serde_json::from_slice::<Value>(&response.body).unwrap_or_default();
    match body.get("code").and_then(Value::as_i64) {
        Some(code) => error_from_v3_code(response, code, &body),
        None => error_from_response(response),
    }
}

/// The message of a server's error response, or the status of a proxy's.
pub(super) fn describe_failure(response: &HttpResponse) -> String {
    let body = serde_json::from_slice::<Value>(&response.body).unwrap_or_default();
    match body.get("data").and_then(Value::as_str) {
        Some(message) => readable_message(message),
        None => format!("the server answered {}", response.status),
    }
}

/// Converts the result code of a failed API v3 request into an error.
pub(super) fn error_from_v3_code(response: &HttpResponse, code: i64, body: &Value) -> ClientError {
    let part = |name: &str| body.get(name).and_then(Value::as_str).unwrap_or_default();
    let reported = match (part("message"), part("data")) {
        (message, "") => message.to_owned(),
        ("", data) => data.to_owned(),
        (message, data) => format!("{message}: {data}"),
    };
    error_from_message(response, Some(code), &reported)
}

fn error_from_message(response: &HttpResponse, code: Option<i64>, reported: &str) -> ClientError {
    let status = response.status.as_u16();
    let mut cause = reason_of(response);
    let reason = match readable_message(reported) {
        reason if !reason.is_empty() => reason,
        // Nacos 3 rejects role and permission requests with a successful HTTP status.
        _ if response.status.is_success() => {
            "the server rejected the request without giving a reason".to_owned()
        }
        // A 404 or 405 without a message means that the route does not exist: an existing route would name the missing
        // item.
        _ if matches!(status, 404 | 405) => {
            cause = Some(Reason::Unsupported);
            format!(
                "the server does not support this operation (HTTP {})",
                response.status
            )
        }
        _ => format!("the server answered {}", response.status),
    };
    let reason = Message::new(reason, cause);
    match (status, code) {
        (401 | 403, _) => ClientError::NotAllowed(reason),
        (_, Some(RESOURCE_NOT_FOUND_CODE | SERVICE_NOT_FOUND_CODE)) | (404, _) => {
            ClientError::NotFound(reason)
        }
        (_, Some(MD5_CONFLICT_CODE)) | (409, _) => ClientError::Conflict(reason),
        _ if reason.starts_with("service not found") => ClientError::NotFound(reason),
        _ if reason.starts_with("Cas publish") => {
            ClientError::Conflict("the config was modified concurrently".into())
        }
        _ => ClientError::Refused(reason),
    }
}

/// Strips the Java exception details from a server message.
pub(super) fn readable_message(reported: &str) -> String {
    let reported = unescape_html(reported.trim());
    if reported.contains("Incorrect string value") {
        let reason = "the Nacos database cannot store one of the characters, such as an emoji; convert its tables to utf8mb4";
        return reason.to_owned();
    }
    if let Some((_, rest)) = reported.rsplit_once("Data too long for column '") {
        let column = rest.split('\'').next().unwrap_or_default();
        return format!("the value is too long for column {column} in the Nacos database");
    }
    // In nested Java exception messages, the root cause comes last.
    let cause = match reported.rsplit_once("caused: ") {
        Some((_, cause)) => cause.trim_end_matches(';'),
        None => &reported,
    };
    let cause = match cause.split_once("errMsg: ") {
        Some((before, message)) if before.starts_with("errCode: ") => message,
        _ => cause,
    };
    cause.trim().chars().take(SERVER_MESSAGE_CHARS_MAX).collect()
}

fn unescape_html(reported: &str) -> String {
    let entities = [
        ("&#39;", "'"),
        ("&quot;", "\""),
        ("&lt;", "<"),
        ("&gt;", ">"),
        ("&amp;", "&"),
    ];
    let replace = |reported: String, (entity, character)| reported.replace(entity, character);
    entities.into_iter().fold(reported.to_owned(), replace)
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, StatusCode};

    use super::*;

    #[test]
    fn only_an_error_about_credentials_is_a_rejected_login() {
        for (status, body, is_rejected) in [
            (403, "user not found!", true),
            (401, "<html>Unauthorized</html>", true),
            (500, "caused: User nacos not found;", true),
            (500, "out of memory", false),
            (502, "<html>Bad Gateway</html>", false),
            (200, "<!doctype html><input name=user>", false),
        ] {
            let response = HttpResponse {
                status: StatusCode::from_u16(status).expect("a status"),
                headers: HeaderMap::new(),
                body: body.into(),
            };
            let error = login_error("nacos", &response);
            assert_eq!(
                matches!(error, ClientError::NotAllowed(_)),
                is_rejected,
                "{error}"
            );
        }
    }

    fn error_for_body(status: u16, body: &'static str) -> ClientError {
        error_from_response(&HttpResponse {
            status: StatusCode::from_u16(status).expect("a status"),
            headers: HeaderMap::new(),
            body: body.into(),
        })
    }

    #[test]
    fn nacos_errors_become_readable_messages() {
        let refused = |reason: &str| ClientError::Refused(reason.into());
        let no_parameter = "caused: Required request parameter &#39;dataId&#39; for method parameter type String is not present;";
        let large = "x".repeat(NACOS_FORM_BYTES_MAX);
        let of_content = |content: &str| {
            explain_oversized_form(error_for_body(500, no_parameter), &[("content", content)]).to_string()
        };
        assert!(of_content(&large).starts_with("the request exceeds the Nacos form size limit"));
        assert!(of_content("x").starts_with("Required request parameter 'dataId' for"));
        let emoji = "caused: PreparedStatementCallback; Data truncation: Incorrect string value: '\\xF0' for column `content`;";
        assert!(error_for_body(500, emoji).to_string().contains("utf8mb4"));
        assert_eq!(
            error_for_body(
                500,
                "caused: SQL [INSERT];caused: Data truncation: Data too long for column 'c_desc' at row 1;"
            ),
            refused("the value is too long for column c_desc in the Nacos database")
        );
        assert_eq!(
            error_for_body(400, "caused: user &#39;ann&#39; not found!;"),
            refused("user 'ann' not found!")
        );
        assert_eq!(
            error_for_body(500, "caused: errCode: 400, errMsg: it is persistent ;"),
            refused("it is persistent")
        );
        assert_eq!(
            error_for_body(
                403,
                r#"{"timestamp":"","status":403,"message":"authorization failed!"}"#
            ),
            ClientError::NotAllowed(Message::new("authorization failed!", Reason::PermissionDenied))
        );
        assert_eq!(
            error_for_body(
                500,
                r#"{"timestamp":"","status":500,"error":"Internal Server Error"}"#
            ),
            refused("the server answered 500 Internal Server Error")
        );
    }

    #[test]
    fn header_determines_reason_whatever_the_message() {
        for (code, reason) in [
            ("approval-required", Some(Reason::ApprovalRequired)),
            ("of-a-later-version", None),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(REASON_HEADER, code.parse().expect("a header value"));
            let response = HttpResponse {
                status: StatusCode::FORBIDDEN,
                headers,
                body: "token expired!".into(),
            };
            assert_eq!(error_from_response(&response).reason(), reason);
        }
    }

    #[test]
    fn message_determines_kind_when_status_is_ambiguous() {
        let missing = error_for_body(400, "service not found, namespace: prod, serviceName: g@@none");
        assert!(matches!(missing, ClientError::NotFound(_)));
        let changed = error_for_body(500, "caused: Cas publish fail, server md5 may have changed.;");
        assert!(matches!(changed, ClientError::Conflict(_)));
    }
}
