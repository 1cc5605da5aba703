//! Responses: text, JSON, and errors of each API version.

use std::borrow::Cow;
use std::io;

use bytes::Bytes;
use domain::model::{REASON_HEADER, Reason};
use http::header::{CACHE_CONTROL, CONTENT_LENGTH, CONTENT_TYPE, EXPIRES, HeaderName, HeaderValue, PRAGMA};
use http::{HeaderMap, Response, StatusCode};
use http_body_util::Full;
use serde::{Serialize, Serializer};

use super::response_body::{ChunkWriter, ResponseBody};
use rnacos_service::api_code::truncate_input;

/// A response that has not been sent yet.
pub(super) type Reply = Response<ResponseBody>;

/// Content type of text responses.
pub(super) const TEXT_PLAIN_UTF8: HeaderValue = HeaderValue::from_static("text/plain;charset=UTF-8");
/// Content type of JSON responses under `/v1/cs`, as in Nacos.
pub(super) const JSON_UTF8: HeaderValue = HeaderValue::from_static("application/json;charset=UTF-8");
/// Content type of JSON responses outside `/v1/cs`.
pub(super) const JSON: HeaderValue = HeaderValue::from_static("application/json");
/// Content type of responses with one JSON value per line.
const JSON_LINES: HeaderValue = HeaderValue::from_static("application/x-ndjson;charset=UTF-8");

const NOSNIFF: HeaderValue = HeaderValue::from_static("nosniff");
const X_CONTENT_TYPE_OPTIONS: HeaderName = HeaderName::from_static("x-content-type-options");

/// A response with a body and its content type.
pub(super) fn reply(status: StatusCode, content_type: Option<HeaderValue>, body: impl Into<Bytes>) -> Reply {
    let mut reply = Response::new(ResponseBody::Full(Full::new(body.into())));
    *reply.status_mut() = status;
    if let Some(content_type) = content_type {
        reply.headers_mut().insert(CONTENT_TYPE, content_type);
    }
    if status.is_client_error() || status.is_server_error() {
        // Error messages echo data from the request. This header prevents browsers from interpreting them as HTML.
        reply.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, NOSNIFF);
    }
    reply
}

/// Builds a 200 response with a plain-text body.
pub(super) fn text(body: impl Into<Bytes>) -> Reply {
    reply(StatusCode::OK, Some(TEXT_PLAIN_UTF8), body)
}

/// Builds a 200 response with a JSON body.
pub(super) fn json(content_type: HeaderValue, value: &impl Serialize) -> Reply {
    json_with_status(StatusCode::OK, content_type, value)
}

/// Builds a JSON response with the given status.
pub(super) fn json_with_status(
    status: StatusCode,
    content_type: HeaderValue,
    value: &impl Serialize,
) -> Reply {
    match serde_json::to_vec(value) {
        Ok(body) => reply(status, Some(content_type), body),
        // The response types of this server can always be serialized. If serialization fails anyway, the error is
        // reported.
        Err(error) => reply(
            StatusCode::INTERNAL_SERVER_ERROR,
            Some(TEXT_PLAIN_UTF8),
            error.to_string(),
        ),
    }
}

/// A response with an explicit Nacos result code, for errors whose usual code differs or is undefined.
pub(super) fn with_result_code(status: StatusCode, code: i32, message: &str, data: impl Serialize) -> Reply {
    json_with_status(status, JSON, &ResultEnvelope { code, message, data })
}

/// Builds a 200 response with a JSON Lines body, which is streamed while `write` runs.
pub(super) fn json_lines(write: impl FnOnce(&mut ChunkWriter) -> io::Result<()> + Send + 'static) -> Reply {
    with_content(JSON_LINES, ResponseBody::from_writer(write))
}

/// Builds a 200 response with a complete or streamed body.
pub(super) fn with_content(content_type: HeaderValue, content: ResponseBody) -> Reply {
    let mut reply = Response::new(content);
    reply.headers_mut().insert(CONTENT_TYPE, content_type);
    reply
}

/// Builds a 200 response with a body that consists of these buffers. They are not copied.
pub(super) fn with_buffers(content_type: HeaderValue, pieces: impl IntoIterator<Item = Bytes>) -> Reply {
    let pieces = pieces.into_iter().filter(|piece| !piece.is_empty());
    with_content(content_type, ResponseBody::Buffers(pieces.collect()))
}

/// Builds a 200 response with the given headers.
pub(super) fn with_headers(headers: HeaderMap, body: Bytes) -> Reply {
    let mut reply = Response::new(ResponseBody::Full(Full::new(body)));
    *reply.headers_mut() = headers;
    reply
}

/// The response to HEAD: the headers of GET, including the length of its body, without the body.
pub(super) fn without_body(reply: Reply) -> Reply {
    use hyper::body::Body;
    let (mut head, body) = reply.into_parts();
    if let Some(length) = body.size_hint().exact() {
        head.headers.insert(CONTENT_LENGTH, HeaderValue::from(length));
    }
    Response::from_parts(head, ResponseBody::default())
}

/// Adds a warning to the response of a change that was applied despite a problem.
pub(super) fn add_warning_header(headers: &mut HeaderMap, warning: &str) {
    add_text_header(headers, HeaderName::from_static("x-rnacos-warning"), warning);
}

/// Adds a header with any text. Non-ASCII characters and `%` are percent-encoded.
pub(super) fn add_text_header(headers: &mut HeaderMap, name: HeaderName, value: &str) {
    let mut text = String::with_capacity(value.len());
    for byte in value.bytes() {
        match byte {
            b' '..=b'~' if byte != b'%' => text.push(byte.into()),
            _ => text.push_str(&format!("%{byte:02X}")),
        }
    }
    // The escaped string is always a valid header value.
    if let Ok(text) = HeaderValue::try_from(text) {
        headers.insert(name, text);
    }
}

/// Adds warnings to the response of a change, one on each line of the header. They are cut off at the size that proxies
/// accept.
pub(super) fn with_warnings(mut reply: Reply, warnings: &[String]) -> Reply {
    /// Percent-encoding can triple this, and nginx accepts 4 KiB of response headers by default.
    const WARNING_BYTES_MAX: usize = 1_200;

    let mut text = warnings.join("\n");
    if text.len() > WARNING_BYTES_MAX {
        text.truncate(text.floor_char_boundary(WARNING_BYTES_MAX));
        text.push_str("...");
    }
    if !text.is_empty() {
        add_warning_header(reply.headers_mut(), &text);
    }
    reply
}

/// Prevents proxies and clients from caching the response.
pub(super) fn disable_caching(headers: &mut HeaderMap) {
    headers.insert(PRAGMA, HeaderValue::from_static("no-cache"));
    headers.insert(EXPIRES, HeaderValue::from_static("Thu, 01 Jan 1970 00:00:00 GMT"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-cache,no-store"));
}

/// `{"code":…,"message":…,"data":…}`: results of most API versions.
#[derive(Debug, Serialize, schemars::JsonSchema)]
pub(super) struct ResultEnvelope<Message, Data> {
    /// 200 (Nacos 1) or 0 (Nacos 2 and 3) means success; see `api_code` for others.
    pub code: i32,
    /// Short message for the Nacos result code.
    pub message: Message,
    /// The value, or a detailed error message.
    pub data: Data,
}

/// `{"code":200,"message":null,"data":…}`, used by Nacos 1 and in parts of Nacos 2.
pub(super) type RestResult<Data> = ResultEnvelope<Option<&'static str>, Data>;

impl<Data> RestResult<Data> {
    /// A successful result without a message.
    pub(super) fn ok(data: Data) -> RestResult<Data> {
        RestResult {
            code: 200,
            message: None,
            data,
        }
    }
}

/// `{"code":0,"message":"success","data":…}` of Nacos 2 and 3.
pub(super) type ResultV2<Data> = ResultEnvelope<&'static str, Data>;

impl<Data> ResultV2<Data> {
    /// A successful result.
    pub(super) fn ok(data: Data) -> ResultV2<Data> {
        ResultV2 {
            code: 0,
            message: "success",
            data,
        }
    }
}

/// A list whose items are produced during serialization, so that they need not all be in memory.
#[derive(Debug)]
pub(super) struct LazyList<Items>(pub(super) Items);

impl<Items: Iterator<Item: Serialize> + Clone> Serialize for LazyList<Items> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.clone())
    }
}

/// An error in the format of Spring's error page, which Nacos uses.
pub(super) fn spring_error(
    status: StatusCode,
    content_type: HeaderValue,
    message: &str,
    path: &str,
) -> Reply {
    #[derive(Serialize)]
    struct SpringError<'a> {
        timestamp: String,
        status: u16,
        error: &'static str,
        message: &'a str,
        path: Cow<'a, str>,
    }
    let body = SpringError {
        timestamp: domain::model::format_iso_time(engine::clock::wall_ms()),
        status: status.as_u16(),
        error: status.canonical_reason().unwrap_or_default(),
        message,
        path: truncate_input(path),
    };
    json_with_status(status, content_type, &body)
}

/// Maps an empty string to null, as the Java server does.
pub(super) fn empty_to_null(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

/// Adds the stable code of an error.
pub(super) fn with_reason(mut reply: Reply, reason: Option<Reason>) -> Reply {
    if let Some(reason) = reason {
        reply
            .headers_mut()
            .insert(REASON_HEADER, HeaderValue::from_static(reason.code()));
    }
    reply
}
