//! The format of responses and errors in each API version.

use bytes::Bytes;
use http::StatusCode;
use http::header::{HeaderValue, RETRY_AFTER};
use serde::Serialize;
use serde_json::{Value, json};

use super::form::ApiVersion;
use super::reply::{self, JSON, JSON_UTF8, Reply, RestResult, ResultV2, TEXT_PLAIN_UTF8, with_result_code};
use crate::routes::Api;
use engine::error::Error;
use engine::shared_json::{SHARED_JSON_BYTES_MIN, SharedJson};
use rnacos_service::api_code::{self, CodedError, PlainTextError};

/// The API version to which a route belongs. It determines the format of responses and errors, and the names of
/// parameters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dialect {
    /// API v1 below `/v1/cs`: values without an envelope. Errors are text.
    V1Config,
    /// API v1 below `/v1/ns`: values without an envelope, and text for a write. Errors are text without the
    /// `caused:` prefix, or an empty body while the registry is loading.
    V1Naming,
    /// Other routes of v1: values without an envelope, and `{"code":200,"message":null,"data":…}` for a
    /// write. Errors are text.
    V1,
    /// Routes of v1 for nodes and namespaces: always `{"code":200,…}`. Errors are text.
    V1Core,
    /// API v2: `{"code":0,"message":"success","data":…}`, also for errors.
    V2,
    /// API v2 below `/v2/core/ops`: values as in [`Dialect::V1Core`], errors as in v2.
    V2Core,
    /// API v3, used since Nacos 3 by tools, consoles and clients without an SDK. The format is that of v2, with
    /// different messages for some errors. Routes below `/v3/admin` are for operators and their tools, those below
    /// `/v3/console` for web consoles. If both do the same, they share a handler.
    V3,
    /// Routes that Nacos does not have: values without an envelope. Errors are plain text with standard HTTP status
    /// codes.
    Plain,
}

/// A value in the envelope of an API version.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(super) enum ResponseEnvelope<T> {
    Without(T),
    Rest(RestResult<T>),
    Result(ResultV2<T>),
}

impl Dialect {
    pub(super) fn version(self) -> ApiVersion {
        match self {
            Dialect::V3 => ApiVersion::V3,
            Dialect::V2 | Dialect::V2Core => ApiVersion::V2,
            Dialect::V1Config | Dialect::V1Naming | Dialect::V1 | Dialect::V1Core | Dialect::Plain => {
                ApiVersion::V1
            }
        }
    }

    pub(super) fn content_type(self) -> HeaderValue {
        match self {
            Dialect::V1Config => JSON_UTF8,
            _ => JSON,
        }
    }

    pub(super) fn envelope<T>(self, value: T) -> ResponseEnvelope<T> {
        match self {
            Dialect::V1Config | Dialect::V1Naming | Dialect::V1 | Dialect::Plain => {
                ResponseEnvelope::Without(value)
            }
            Dialect::V1Core | Dialect::V2Core => ResponseEnvelope::Rest(RestResult::ok(value)),
            Dialect::V2 | Dialect::V3 => ResponseEnvelope::Result(ResultV2::ok(value)),
        }
    }

    /// Builds a success response with a value, in the format of this API version.
    pub(super) fn reply(self, value: impl Serialize) -> Reply {
        reply::json(self.content_type(), &self.envelope(value))
    }

    /// Like [`Dialect::reply`], for a value that is already JSON.
    pub(super) fn reply_json(self, value: Bytes) -> Reply {
        let beginning: &[u8] = match self.envelope(()) {
            ResponseEnvelope::Without(()) => {
                return reply::reply(StatusCode::OK, Some(self.content_type()), value);
            }
            ResponseEnvelope::Rest(_) => br#"{"code":200,"message":null,"data":"#,
            ResponseEnvelope::Result(_) => br#"{"code":0,"message":"success","data":"#,
        };
        if value.len() >= SHARED_JSON_BYTES_MIN {
            return reply::with_buffers(
                self.content_type(),
                [Bytes::from_static(beginning), value, "}".into()],
            );
        }
        let body = [beginning, &value, b"}"].concat();
        reply::reply(StatusCode::OK, Some(self.content_type()), body)
    }

    /// Like [`Dialect::reply`] for a non-empty object, with one additional field whose large JSON is already encoded.
    pub(super) fn reply_with_field(
        self,
        object: impl Serialize,
        name: &str,
        json: &SharedJson,
    ) -> Result<Reply, Error> {
        let text = serde_json::to_string(&self.envelope(object));
        let mut head = text.map_err(|error| Error::Internal(error.to_string()))?;
        // The object is the envelope's last field, so the new field is inserted before the closing braces.
        let braces = if matches!(self.envelope(()), ResponseEnvelope::Without(())) {
            "}"
        } else {
            "}}"
        };
        head.truncate(head.len() - braces.len());
        let head = format!("{head},\"{name}\":");
        let shared = json.shared_prefix().into_iter().chain([json.suffix()]).cloned();
        let pieces = [head.into()].into_iter().chain(shared).chain([braces.into()]);
        Ok(reply::with_buffers(self.content_type(), pieces))
    }

    /// The response to a successful write.
    pub(super) fn success_reply(self, value: impl Serialize) -> Reply {
        match self {
            Dialect::V1Naming => match json!(value) {
                Value::String(text) => reply::text(text),
                value => self.reply(value),
            },
            Dialect::V1 => reply::json(JSON, &RestResult::ok(value)),
            _ => self.reply(value),
        }
    }

    /// Renders a route-independent rejection: plain text, or `{code,message,data}` in API v3.
    pub(super) fn rejection_reply(self, status: StatusCode, text: &str) -> Reply {
        if self != Dialect::V3 {
            let content_type = (!text.is_empty()).then_some(TEXT_PLAIN_UTF8);
            return reply::reply(status, content_type, text.to_owned());
        }
        let (code, message) = match status {
            StatusCode::PAYLOAD_TOO_LARGE => (5_034, "over max size"),
            status if status.is_client_error() => (20_002, "parameter validate error"),
            _ => (30_000, "server error"),
        };
        with_result_code(status, code, message, text)
    }

    /// Renders an error.
    pub(super) fn render_error(self, error: &Error) -> Reply {
        let status = |status: u16| StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        if matches!(error, Error::Illegal(_)) && !matches!(self, Dialect::Plain | Dialect::V3) {
            // In Nacos 2, these errors come from a servlet filter shared by API v1 and v2. The response has a content
            // type only under /v1/cs.
            let PlainTextError { status: code, text } = api_code::to_v1_error(error);
            let content_type = (self == Dialect::V1Config).then_some(JSON_UTF8);
            let mut reply = reply::reply(status(code), content_type, text);
            reply::disable_caching(reply.headers_mut());
            return reply;
        }
        let text =
            |PlainTextError { status: code, text }| reply::reply(status(code), Some(TEXT_PLAIN_UTF8), text);
        let coded =
            |error: CodedError| with_result_code(status(error.status), error.code, error.message, error.data);
        match self {
            Dialect::V1Config | Dialect::V1 | Dialect::V1Core => text(api_code::to_v1_error(error)),
            Dialect::V1Naming => text(api_code::to_v1_naming_error(error)),
            // Nacos reports this as a server error, with the error text as the message.
            Dialect::V2 | Dialect::V2Core | Dialect::V3 if matches!(error, Error::Unreadable { .. }) => {
                let error = api_code::to_v2_error(error);
                reply::with_result_code(status(error.status), error.code, &error.data, ())
            }
            Dialect::V2 | Dialect::V2Core => coded(api_code::to_v2_error(error)),
            Dialect::V3 => coded(api_code::to_v3_error(error)),
            Dialect::Plain => text(PlainTextError {
                status: api_code::http_status(error),
                text: api_code::error_message(error),
            }),
        }
    }

    /// The error for an unsupported HTTP method. As in Nacos, its status is 500 in most API versions.
    pub(super) fn render_wrong_method(self, api: Api, method: &str, path: &str) -> Reply {
        let method = api_code::truncate_input(method);
        let caused = |text: String| format!("caused: {};", api_code::escape_html(&text));
        match self {
            Dialect::V1Config | Dialect::V1Naming | Dialect::V1 | Dialect::V1Core => {
                let text = caused(format!("Request method '{method}' not supported"));
                reply::reply(StatusCode::INTERNAL_SERVER_ERROR, Some(TEXT_PLAIN_UTF8), text)
            }
            Dialect::V2 | Dialect::V2Core => {
                let text = caused(format!("Request method '{method}' not supported"));
                with_result_code(StatusCode::INTERNAL_SERVER_ERROR, 500, &text, ())
            }
            Dialect::V3 if api == Api::Console => {
                let text = caused(format!("Request method '{method}' is not supported"));
                reply::reply(StatusCode::INTERNAL_SERVER_ERROR, Some(TEXT_PLAIN_UTF8), text)
            }
            Dialect::V3 => {
                let text = format!("Method '{method}' is not supported.");
                reply::spring_error(StatusCode::METHOD_NOT_ALLOWED, JSON, &text, path)
            }
            Dialect::Plain => reply::reply(
                StatusCode::METHOD_NOT_ALLOWED,
                Some(TEXT_PLAIN_UTF8),
                "method not allowed",
            ),
        }
    }
}

/// An error in the format of the route's API version.
pub(super) fn error_reply(dialect: Dialect, error: &Error) -> Reply {
    let mut reply = reply::with_reason(dialect.render_error(error), error.reason());
    if error.is_retryable() {
        reply
            .headers_mut()
            .insert(RETRY_AFTER, HeaderValue::from_static("1"));
    }
    reply
}
