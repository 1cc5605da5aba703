//! Reads the body of a request, enforcing its size limits and idle timeout.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use bytes::{Bytes, BytesMut};
use http::header::CONTENT_LENGTH;
use http::{HeaderMap, StatusCode};
use http_body_util::BodyExt;
use hyper::body::{Body as _, Frame, Incoming};

use super::limits::{BODY_BYTES_MAX, BODY_IDLE_TIMEOUT, BUDGET_EXEMPT_BODY_BYTES_MAX};
use crate::reply::{self, Reply, TEXT_PLAIN_UTF8};
use crate::request_weight::BUDGET_EXHAUSTED_MESSAGE;
use crate::router::RouteMatch;
use engine::capacity::{MemoryBudget, MemoryReservation};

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

/// A body, and the memory that stays reserved for as long as any part of it is in use.
struct ChargedBody {
    bytes: Bytes,
    _reservation: MemoryReservation,
}

impl AsRef<[u8]> for ChargedBody {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// The memory that is reserved for a body while it is read.
struct BodyReservation<'a> {
    budget: &'a MemoryBudget,
    reservation: Option<MemoryReservation>,
    bytes: usize,
}

impl BodyReservation<'_> {
    fn grow_to(&mut self, bytes: usize) -> std::result::Result<(), BodyRejection> {
        if bytes <= self.bytes.max(BUDGET_EXEMPT_BODY_BYTES_MAX) {
            return Ok(());
        }
        // Whole steps avoid rounding errors, which would add up over the chunks of a body.
        let bytes = bytes.next_multiple_of(BUDGET_EXEMPT_BODY_BYTES_MAX);
        let Some(more) = self.budget.try_reserve(bytes - self.bytes) else {
            return Err(body_rejection(
                StatusCode::SERVICE_UNAVAILABLE,
                BUDGET_EXHAUSTED_MESSAGE,
            ));
        };
        match &mut self.reservation {
            Some(reservation) => reservation.merge(more),
            None => self.reservation = Some(more),
        }
        self.bytes = bytes;
        Ok(())
    }

    fn attach_to(self, bytes: Bytes) -> Bytes {
        match self.reservation {
            Some(reservation) => Bytes::from_owner(ChargedBody {
                bytes,
                _reservation: reservation,
            }),
            None => bytes,
        }
    }
}

/// Reads a complete body into memory, enforcing the size limit, the memory budget and the idle timeout.
pub(super) async fn read_body(
    mut body: Incoming,
    headers: &HeaderMap,
    budget: &MemoryBudget,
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
    let mut room = BodyReservation {
        budget,
        reservation: None,
        bytes: 0,
    };
    room.grow_to(announced.unwrap_or_default())?;

    let mut first = Bytes::new();
    let mut whole = BytesMut::new();
    loop {
        let Some(frame) = next_frame(&mut body).await? else {
            break;
        };
        let Ok(data) = frame.into_data() else { continue };
        let received = first.len() + whole.len() + data.len();
        if received > BODY_BYTES_MAX {
            return Err(too_large());
        }
        room.grow_to(received)?;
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
        whole.extend_from_slice(&data);
    }
    read.is_complete = true;
    Ok(room.attach_to(if whole.is_empty() { first } else { whole.freeze() }))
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
