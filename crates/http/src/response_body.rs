//! The body of a response, either complete or streamed in chunks as it is produced.

use std::collections::VecDeque;
use std::io::{self, BufWriter, Write};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Bytes, BytesMut};
use http_body_util::Full;
use hyper::body::{Body, Frame, SizeHint};
use tokio::sync::{mpsc, oneshot};

use engine::error::{Error, Result};
use rnacos_service::clients::expensive_reads::ExpensiveReadPermit;

/// Size of each chunk of a streamed body, in bytes.
const BODY_CHUNK_BYTES: usize = 64 << 10;

/// Maximum number of chunks queued for the client. When the queue is full, the writer blocks.
const QUEUED_CHUNKS_MAX: usize = 4;

/// Bodies up to this size are buffered and sent with their length. Longer ones are streamed in chunks, so
/// that the memory use of a response does not depend on the size of a list.
const BUFFERED_BYTES_MAX: usize = 1 << 20;

/// A response body.
#[derive(Debug)]
pub(super) enum ResponseBody {
    /// A complete body.
    Full(Full<Bytes>),
    /// A complete body in several buffers. The large buffer is shared with other responses.
    Buffers(VecDeque<Bytes>),
    /// A streamed body. If there is an error, or the writer is dropped before the end, the connection is closed, so a
    /// client cannot mistake a truncated response for a complete one.
    Stream(mpsc::Receiver<io::Result<BodyChunk>>),
    /// The body of an expensive read. It holds its permit until the last byte is written to the socket.
    Counted(Box<ResponseBody>, Arc<ExpensiveReadPermit>),
}

/// A chunk of a [`ResponseBody::Counted`] body that holds the read permit until it is written to the socket.
struct BytesWithPermit {
    bytes: Bytes,
    _permit: Arc<ExpensiveReadPermit>,
}

impl AsRef<[u8]> for BytesWithPermit {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// A message from a [`ChunkWriter`] to the response body.
#[derive(Debug)]
pub(super) enum BodyChunk {
    Bytes(Bytes),
    End,
}

impl ResponseBody {
    /// Creates a streamed body and its writer. The writer must be used on a blocking thread.
    fn streamed() -> (ChunkWriter, ResponseBody) {
        let (parts, receiver) = mpsc::channel(QUEUED_CHUNKS_MAX);
        let writer = ChunkWriter {
            parts,
            buffer: BytesMut::new(),
        };
        (writer, ResponseBody::Stream(receiver))
    }

    /// A body that `write` produces on a blocking thread while the first chunks are being sent.
    pub(super) fn from_writer(
        write: impl FnOnce(&mut ChunkWriter) -> io::Result<()> + Send + 'static,
    ) -> ResponseBody {
        let (mut writer, content) = ResponseBody::streamed();
        drop(engine::blocking::spawn_blocking(move || {
            let created = write(&mut writer);
            writer.end(created);
        }));
        content
    }
}

/// A body of unknown length: buffered while it is small, and streamed once it grows large.
#[derive(Debug)]
pub(super) struct AdaptiveBodyWriter {
    buffer: BytesMut,
    /// Receives the body, or an error that occurred before its first chunk. `None` once streaming has
    /// started.
    content: Option<oneshot::Sender<Result<ResponseBody>>>,
    parts: Option<ChunkWriter>,
}

impl AdaptiveBodyWriter {
    /// Creates a writer and a receiver for its body. The writer blocks, so it must be used on a blocking thread.
    pub(super) fn new() -> (AdaptiveBodyWriter, oneshot::Receiver<Result<ResponseBody>>) {
        let (content, created) = oneshot::channel();
        let draft = AdaptiveBodyWriter {
            buffer: BytesMut::new(),
            content: Some(content),
            parts: None,
        };
        (draft, created)
    }

    /// Writes a value as JSON.
    ///
    /// # Errors
    /// The value cannot be written, or the client has closed the connection.
    pub(super) fn write_json(&mut self, value: &impl serde::Serialize) -> Result<()> {
        // The serializer writes a few bytes at a time.
        let mut buffered = BufWriter::new(self);
        serde_json::to_writer(&mut buffered, value).map_err(|error| Error::Internal(error.to_string()))?;
        buffered
            .flush()
            .map_err(|error| Error::Internal(error.to_string()))
    }

    /// Ends the body. An error becomes the response, or closes the connection if chunks were already sent.
    pub(super) fn end(mut self, created: Result<()>) {
        if let Some(parts) = self.parts {
            return parts.end(created.map_err(io::Error::other));
        }
        let whole = created.map(|()| ResponseBody::Full(Full::new(self.buffer.split().freeze())));
        if let Some(content) = self.content {
            // Sending fails if the client has closed the connection; nothing is left to do then.
            drop(content.send(whole));
        }
    }
}

impl Write for AdaptiveBodyWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let Some(parts) = &mut self.parts {
            return parts.write(bytes);
        }
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() > BUFFERED_BYTES_MAX
            && let Some(content) = self.content.take()
        {
            let (mut parts, body) = ResponseBody::streamed();
            let sent = content.send(Ok(body));
            sent.map_err(|_| io::Error::from(io::ErrorKind::BrokenPipe))?;
            parts.buffer = self.buffer.split();
            parts.flush()?;
            self.parts = Some(parts);
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.parts.as_mut().map_or(Ok(()), ChunkWriter::flush)
    }
}

impl Default for ResponseBody {
    fn default() -> ResponseBody {
        ResponseBody::Full(Full::default())
    }
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        match &mut *self {
            ResponseBody::Full(whole) => {
                let frame = ready!(Pin::new(whole).poll_frame(context));
                Poll::Ready(frame.map(|frame| frame.map_err(|never| match never {})))
            }
            ResponseBody::Buffers(pieces) => {
                Poll::Ready(pieces.pop_front().map(|piece| Ok(Frame::data(piece))))
            }
            ResponseBody::Stream(parts) => Poll::Ready(match ready!(parts.poll_recv(context)) {
                Some(Ok(BodyChunk::Bytes(bytes))) => Some(Ok(Frame::data(bytes))),
                Some(Ok(BodyChunk::End)) => None,
                Some(Err(error)) => Some(Err(error)),
                None => Some(Err(io::ErrorKind::UnexpectedEof.into())),
            }),
            ResponseBody::Counted(content, room) => {
                Pin::new(&mut **content).poll_frame(context).map_ok(|frame| {
                    let _permit = Arc::clone(room);
                    frame.map_data(|bytes| Bytes::from_owner(BytesWithPermit { bytes, _permit }))
                })
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        match self {
            ResponseBody::Full(whole) => whole.is_end_stream(),
            ResponseBody::Buffers(pieces) => pieces.is_empty(),
            ResponseBody::Stream(_) => false,
            ResponseBody::Counted(content, _) => content.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            ResponseBody::Full(whole) => whole.size_hint(),
            ResponseBody::Buffers(pieces) => {
                SizeHint::with_exact(pieces.iter().map(|piece| piece.len() as u64).sum())
            }
            ResponseBody::Stream(_) => SizeHint::default(),
            ResponseBody::Counted(content, _) => content.size_hint(),
        }
    }
}

/// Streams a response body in chunks. Blocks while the client is reading too slowly.
#[derive(Debug)]
pub(super) struct ChunkWriter {
    parts: mpsc::Sender<io::Result<BodyChunk>>,
    buffer: BytesMut,
}

impl ChunkWriter {
    /// Ends the body. If `created` is an error, the connection is closed instead.
    pub(super) fn end(mut self, created: io::Result<()>) {
        let end = created.and_then(|()| self.flush()).map(|()| BodyChunk::End);
        // Sending fails if the client has closed the connection; nothing is left to do then.
        drop(self.parts.blocking_send(end));
    }
}

impl Write for ChunkWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() >= BODY_CHUNK_BYTES {
            self.flush()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.buffer.is_empty() {
            return Ok(());
        }
        let part = BodyChunk::Bytes(self.buffer.split().freeze());
        let sent = self.parts.blocking_send(Ok(part));
        sent.map_err(|_| io::ErrorKind::BrokenPipe.into())
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt;

    use super::*;

    async fn received_bytes(write: impl FnOnce(ChunkWriter) + Send + 'static) -> io::Result<usize> {
        let (writer, content) = ResponseBody::streamed();
        let work = engine::blocking::spawn_blocking(move || write(writer));
        let body = content.collect().await.map(|body| body.to_bytes().len());
        work.await.expect("no panic");
        body
    }

    #[tokio::test]
    async fn streamed_body_fails_unless_writer_finishes() {
        let whole = received_bytes(|mut writer| {
            let created = writer.write_all(&vec![7; 1 << 20]);
            writer.end(created);
        });
        assert_eq!(whole.await.expect("a body"), 1 << 20);
        let dropped = received_bytes(|mut writer| writer.write_all(b"half").expect("room"));
        assert_eq!(dropped.await.unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
        let failed = received_bytes(|writer| writer.end(Err(io::Error::other("tables"))));
        assert_eq!(failed.await.unwrap_err().to_string(), "tables");
    }
}
