//! Reading messages from HTTP/2 streams. This module reads the single message of a unary request; `stream` reads those
//! of a bidirectional stream.

use std::future::poll_fn;
use std::io::Read;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use engine::capacity::{MemoryBudget, MemoryReservation};
use engine::listener::GrpcStatus;
use flate2::read::GzDecoder;
use h2::RecvStream;
use http::{HeaderMap, header::HeaderName};
use proto::grpc::{Frame, FrameDecoder, FrameError, MESSAGE_BYTES_MAX};
use tokio::time::{Instant, timeout_at};

use engine::clock;

/// Timeout from the headers of a request to the end of its message. When it expires, the stream is reset.
pub(super) const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum total size of one connection's requests: three of the largest messages, so that no connection can use the
/// whole budget of the node.
pub(super) const CONNECTION_BODY_BYTES_MAX: usize = 32 << 20;
/// A message up to this size is not charged to the memory budget if it arrives in one piece. Incomplete
/// messages are always charged, even small ones: otherwise a thousand unfinished streams of 64 KiB would use
/// 64 MiB for a single connection. The flow-control windows do not prevent this, because they are released as
/// bytes arrive.
const BUDGET_EXEMPT_MESSAGE_BYTES_MAX: usize = 64 << 10;
/// Minimum number of bytes reserved from the memory budget at a time.
pub(super) const RESERVATION_STEP_BYTES: usize = 4 << 10;

/// The memory reserved for a message, in the budgets of its connection and of the process.
#[derive(Debug)]
pub(super) struct BodyReservation {
    budgets: [MemoryBudget; 2],
    permits: [Option<MemoryReservation>; 2],
    bytes: usize,
}

impl BodyReservation {
    pub(super) fn new(connection: &MemoryBudget, process: &MemoryBudget) -> BodyReservation {
        BodyReservation {
            budgets: [connection.clone(), process.clone()],
            permits: [None, None],
            bytes: 0,
        }
    }

    /// Grows the reservation to this size.
    pub(super) fn grow_to(&mut self, bytes: usize) -> Result<(), BodyError> {
        if bytes <= self.bytes {
            return Ok(());
        }
        let step = (bytes - self.bytes).max(RESERVATION_STEP_BYTES);
        for (budget, taken) in self.budgets.iter().zip(&mut self.permits) {
            let more = budget.try_reserve(step).ok_or(BodyError::BudgetExhausted)?;
            match taken {
                Some(taken) => taken.merge(more),
                None => *taken = Some(more),
            }
        }
        self.bytes += step;
        Ok(())
    }
}

/// Compression of the messages in a stream, from its `grpc-encoding` header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Encoding {
    /// No message is compressed.
    Identity,
    /// Messages may be compressed with gzip.
    Gzip,
    /// An unsupported encoding. Compressed messages cannot be read.
    Other,
}

impl Encoding {
    pub(super) fn from_headers(headers: &HeaderMap) -> Encoding {
        const GRPC_ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");
        match headers.get(GRPC_ENCODING).map(http::HeaderValue::as_bytes) {
            None | Some(b"identity") => Encoding::Identity,
            Some(b"gzip") => Encoding::Gzip,
            Some(_) => Encoding::Other,
        }
    }
}

/// Reason why a message could not be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum BodyError {
    /// The client has closed or reset the stream, or the connection was lost.
    #[error("the stream was interrupted")]
    Disconnected,
    /// The message did not arrive in time.
    #[error("the message was not fully received within {} s", BODY_TIMEOUT.as_secs())]
    TimedOut,
    /// The bytes are not a gRPC message, or it is too long.
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// The message is compressed in an unsupported way.
    #[error("unsupported message compression: only gzip is supported")]
    Encoding,
    /// The compressed message is corrupt or too long.
    #[error("the compressed message is corrupt or larger than {0} bytes")]
    Compressed(usize),
    /// The memory budget is used up.
    #[error("too many concurrent large requests")]
    BudgetExhausted,
}

impl BodyError {
    /// The corresponding gRPC status.
    pub(super) fn status(&self) -> GrpcStatus {
        let (code, message) = match self {
            BodyError::Disconnected => ("1", "cancelled"),
            BodyError::TimedOut => ("4", "timed out receiving the request"),
            BodyError::Frame(FrameError::TooLong { .. }) | BodyError::Compressed(_) => {
                ("8", "the message is corrupt or larger than 10485760 bytes")
            }
            BodyError::Frame(FrameError::Flag(_)) => ("13", "not a gRPC message"),
            BodyError::Encoding => ("12", "only gzip compression is supported"),
            BodyError::BudgetExhausted => ("8", "too many concurrent large requests"),
        };
        GrpcStatus { code, message }
    }
}

/// A message with its reserved memory.
#[derive(Debug)]
pub(super) struct Body {
    pub(super) bytes: Bytes,
    _reservation: BodyReservation,
}

/// Reads the message of a unary request.
///
/// # Cancel safety
/// Not cancel safe: bytes already read are lost, and the stream cannot be used any more.
pub(super) async fn read_unary_message(
    body: &mut RecvStream,
    encoding: Encoding,
    mut room: BodyReservation,
) -> Result<Body, BodyError> {
    let mut decoder = FrameDecoder::new(MESSAGE_BYTES_MAX);
    let mut deadline = None;
    let mut read = 0;
    loop {
        let chunk = next_chunk(body, &mut deadline).await?;
        read += chunk.len();
        decoder.push(chunk);
        let frame = decoder.next_frame()?;
        if frame.is_none() || read > BUDGET_EXEMPT_MESSAGE_BYTES_MAX {
            // Memory is reserved for the announced length before the bytes arrive.
            room.grow_to(read.max(decoder.buffered_bytes().min(BUDGET_EXEMPT_MESSAGE_BYTES_MAX)))?;
        }
        let Some(frame) = frame else { continue };
        let is_compressed = frame.compressed;
        let bytes = decompress_message(frame, encoding, MESSAGE_BYTES_MAX)?;
        if is_compressed {
            room.grow_to(read.saturating_add(bytes.len()))?;
        }
        return Ok(Body {
            bytes,
            _reservation: room,
        });
    }
}

/// Reads the next bytes of a stream and immediately releases their flow-control capacity. The deadline is set on the
/// first wait, so requests that have already arrived need no timer.
async fn next_chunk(body: &mut RecvStream, deadline: &mut Option<Instant>) -> Result<Bytes, BodyError> {
    let here = poll_fn(|cx| Poll::Ready(body.poll_data(cx))).await;
    let chunk = match here {
        Poll::Ready(chunk) => chunk,
        Poll::Pending => {
            let deadline = *deadline.get_or_insert_with(|| clock::now() + BODY_TIMEOUT);
            let next = timeout_at(deadline, poll_fn(|cx| body.poll_data(cx)));
            next.await.map_err(|_| BodyError::TimedOut)?
        }
    };
    let chunk = chunk
        .ok_or(BodyError::Disconnected)?
        .map_err(|_| BodyError::Disconnected)?;
    body.flow_control()
        .release_capacity(chunk.len())
        .map_err(|_| BodyError::Disconnected)?;
    Ok(chunk)
}

/// The message in a frame, decompressed if needed. It may have up to `bytes_max` bytes.
pub(super) fn decompress_message(
    frame: Frame,
    encoding: Encoding,
    bytes_max: usize,
) -> Result<Bytes, BodyError> {
    if !frame.compressed {
        return Ok(frame.message);
    }
    if encoding != Encoding::Gzip {
        return Err(BodyError::Encoding);
    }
    let mut plain = Vec::new();
    // One byte more than allowed is read, to detect messages that are too long.
    let mut limited = GzDecoder::new(&*frame.message).take(bytes_max as u64 + 1);
    match limited.read_to_end(&mut plain) {
        Ok(read) if read <= bytes_max => Ok(Bytes::from(plain)),
        _ => Err(BodyError::Compressed(bytes_max)),
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    fn gzip(bytes: &[u8]) -> Frame {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(bytes).unwrap();
        Frame {
            compressed: true,
            message: encoder.finish().unwrap().into(),
        }
    }

    #[test]
    fn size_limit_applies_after_decompression() {
        let fits = decompress_message(gzip(&[7; 1000]), Encoding::Gzip, 1000).unwrap();
        assert_eq!(&*fits, &[7; 1000]);
        let bomb = gzip(&vec![0; 4 << 20]);
        assert!(bomb.message.len() < 64 << 10);
        assert!(matches!(
            decompress_message(bomb, Encoding::Gzip, 1000),
            Err(BodyError::Compressed(1000))
        ));
    }

    #[test]
    fn corrupt_or_unknown_compression_is_rejected() {
        let mut damaged = gzip(b"some text that is long enough to be damaged");
        damaged.message = damaged.message.slice(..damaged.message.len() - 9);
        assert!(matches!(
            decompress_message(damaged, Encoding::Gzip, 1000),
            Err(BodyError::Compressed(_))
        ));
        for encoding in [Encoding::Identity, Encoding::Other] {
            assert!(matches!(
                decompress_message(gzip(b"x"), encoding, 1000),
                Err(BodyError::Encoding)
            ));
        }
    }

    #[test]
    fn connection_cannot_exceed_its_budget() {
        let connection = MemoryBudget::new(64 << 10);
        let process = MemoryBudget::new(1 << 20);
        let mut room = BodyReservation::new(&connection, &process);
        room.grow_to(1).unwrap();
        room.grow_to(40 << 10).unwrap();
        assert!(
            BodyReservation::new(&connection, &process)
                .grow_to(40 << 10)
                .is_err()
        );
        assert!(connection.try_reserve(25 << 10).is_none());
        let other = MemoryBudget::new(64 << 10);
        BodyReservation::new(&other, &process).grow_to(60 << 10).unwrap();
        drop(room);
        assert!(connection.try_reserve(64 << 10).is_some() && process.try_reserve(1 << 20).is_some());
    }
}
