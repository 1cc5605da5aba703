//! HTTP response bodies.

use bytes::{Bytes, BytesMut};
use http_body_util::{BodyExt as _, Either, Full};
use hyper::body::Incoming;
use tokio::time::timeout;

use super::{HttpError, Limits, Result};

/// A response body that is still being received.
#[derive(Debug)]
pub struct Body {
    incoming: Either<Incoming, Full<Bytes>>,
    limits: Limits,
}

impl Body {
    pub(super) fn new(incoming: Either<Incoming, Full<Bytes>>, limits: Limits) -> Body {
        Body { incoming, limits }
    }

    /// A body that has already been received.
    pub(crate) fn from_bytes(bytes: Bytes, limits: Limits) -> Body {
        Body::new(Either::Right(Full::new(bytes)), limits)
    }

    /// Reads the next chunk of the body; `None` at the end.
    ///
    /// # Errors
    /// The connection was interrupted, or no data arrived for [`Limits::response`].
    pub async fn next_chunk(&mut self) -> Result<Option<Bytes>> {
        loop {
            let within = self.limits.response;
            let frame = timeout(within, self.incoming.frame()).await;
            let frame = frame
                .map_err(|_| HttpError::Broken(format!("no data received for {} s", within.as_secs())))?;
            let Some(frame) = frame else { return Ok(None) };
            let frame = frame.map_err(|error| HttpError::Broken(error.to_string()))?;
            if let Ok(bytes) = frame.into_data() {
                return Ok(Some(bytes));
            }
        }
    }

    /// Reads the entire body into memory.
    ///
    /// # Errors
    /// As [`Body::next_chunk`], or the body is larger than [`Limits::body_bytes`].
    pub async fn read_to_end(mut self) -> Result<Bytes> {
        let max = self.limits.body_bytes;
        let mut whole = BytesMut::new();
        while let Some(part) = self.next_chunk().await? {
            if whole.len() + part.len() > max {
                return Err(HttpError::TooLarge(max));
            }
            whole.extend_from_slice(&part);
        }
        Ok(whole.freeze())
    }
}
