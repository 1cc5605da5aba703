//! Reads the body of a request, enforcing its size limits and idle timeout.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use bytes::{Bytes, BytesMut};
use http::header::CONTENT_LENGTH;
use http::{HeaderMap, StatusCode};
use http_body_util::BodyExt;
use hyper::body::{Body as _, Frame, Incoming};

use super::limits::{BODY_BYTES_MAX, BODY_IDLE_TIMEOUT, BUDGET_EXEMPT_BODY_BYTES_MAX, TOTAL_BODY_BYTES_MAX};
use crate::reply::{self, Reply, TEXT_PLAIN_UTF8};
use crate::router::RouteMatch;

/// Limits the total size of request bodies that are being read in this process.
static BODY_MEMORY_BUDGET: tokio::sync::Semaphore = tokio::sync::Semaphore::const_new(TOTAL_BODY_BYTES_MAX);

/// How much of the body was read from the connection.
pub(super) struct BodyReadProgress {
    /// Declared length; `None` for a chunked body.
    pub(super) content_length: Option<u64>,
    pub(super) is_complete: bool,
}

/// Declared length of a body; `None` if it is chunked.
pub(super) fn declared_length(headers: &HeaderMap) -> Option<usize> {
    let length = headers.get(CONTENT_LENGTH)?;
    length.to_str().ok()?.parse().ok()
}

/// Reason why a request body is rejected before it is read completely.
#[derive(Clone, Copy, Debug)]
pub(super) struct BodyRejection {
    status: StatusCode,
    text: &'static str,
}

pub(super) fn body_rejection(status: StatusCode, text: &'static str) -> BodyRejection {
    BodyRejection { status, text }
}

impl BodyRejection {
    /// The error response in the format of the route, or as plain text if no route matches.
    pub(super) fn into_reply(self, found: RouteMatch) -> Reply {
        match found {
            RouteMatch::Route(_, route, _) => route.dialect.rejection_reply(self.status, self.text),
            RouteMatch::MethodNotAllowed(_) | RouteMatch::NotFound => {
                reply::reply(self.status, Some(TEXT_PLAIN_UTF8), self.text)
            }
        }
    }
}

/// Reads a complete body into memory, enforcing the size limit, the memory budget and the idle timeout.
pub(super) async fn read_body(
    mut body: Incoming,
    headers: &HeaderMap,
    read: &mut BodyReadProgress,
) -> std::result::Result<Bytes, BodyRejection> {
    if body.is_end_stream() {
        return Ok(Bytes::new());
    }
    let too_large = || {
        body_rejection(
            StatusCode::PAYLOAD_TOO_LARGE,
            "the request body is larger than 32 MiB",
        )
    };
    let announced = declared_length(headers);
    read.content_length = announced.map(|length| length as u64);
    if announced.is_some_and(|length| length > BODY_BYTES_MAX) {
        return Err(too_large());
    }
    let expected = announced.unwrap_or(BODY_BYTES_MAX);
    let _room = if expected > BUDGET_EXEMPT_BODY_BYTES_MAX {
        // Each permit stands for one byte. 32 MiB fits into u32.
        match BODY_MEMORY_BUDGET.try_acquire_many(u32::try_from(expected).unwrap_or(u32::MAX)) {
            Ok(room) => Some(room),
            Err(_) => {
                let text = "too many concurrent large requests: the request was not processed, try again";
                return Err(body_rejection(StatusCode::SERVICE_UNAVAILABLE, text));
            }
        }
    } else {
        None
    };
    let mut first = Bytes::new();
    let mut whole = BytesMut::new();
    loop {
        let Some(frame) = next_frame(&mut body).await? else {
            break;
        };
        let Ok(data) = frame.into_data() else { continue };
        if first.is_empty() && whole.is_empty() {
            first = data;
            if body.is_end_stream() {
                break;
            }
            continue;
        }
        if whole.is_empty() {
            whole.reserve(announced.unwrap_or(2 * first.len()));
            whole.extend_from_slice(&std::mem::take(&mut first));
        }
        if whole.len() + data.len() > BODY_BYTES_MAX {
            return Err(too_large());
        }
        whole.extend_from_slice(&data);
    }
    read.is_complete = true;
    Ok(if whole.is_empty() { first } else { whole.freeze() })
}

/// The next frame, or a rejection if it does not arrive in time. Usually it has already arrived, and no timer is
/// needed.
pub(super) async fn next_frame(
    body: &mut Incoming,
) -> std::result::Result<Option<Frame<Bytes>>, BodyRejection> {
    let mut frame = pin!(body.frame());
    let at_once = poll_fn(|cx| Poll::Ready(frame.as_mut().poll(cx))).await;
    let arrived = match at_once {
        Poll::Ready(frame) => frame,
        Poll::Pending => tokio::time::timeout(BODY_IDLE_TIMEOUT, frame)
            .await
            .map_err(|_| body_rejection(StatusCode::REQUEST_TIMEOUT, "timed out reading the request body"))?,
    };
    arrived
        .transpose()
        .map_err(|_| body_rejection(StatusCode::BAD_REQUEST, "unexpected end of the request body"))
}
