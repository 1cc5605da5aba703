//! The framing of gRPC messages in the data of an HTTP/2 stream: one flag byte, the length in four bytes
//! (big-endian), then the message.
//!
//! This module does not handle HTTP/2, compression or the contents of messages.

use bytes::{Buf as _, Bytes, BytesMut};

/// Length of the prefix of each message: flag and length.
pub const PREFIX_BYTES: usize = 5;

/// Maximum size of a message in both directions (Nacos: 10 MiB). A longer one is rejected before any of it is buffered.
pub const MESSAGE_BYTES_MAX: usize = 10_485_760;

/// Maximum memory reserved for a message before its bytes arrive. The length comes from the sender: if it were trusted,
/// five bytes would be enough to make the server reserve 10 MiB.
const PREALLOCATION_BYTES_MAX: usize = 64 * 1024;

/// A received message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frame {
    /// True if the message is compressed with the stream's `grpc-encoding`. The caller must decompress it and limit the
    /// decompressed size, since the decoder limits only the compressed size.
    pub compressed: bool,
    /// The message bytes. If the message arrived in a single chunk, they share that chunk's memory.
    pub message: Bytes,
}

/// The received bytes are not gRPC. The rest of the stream cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The first byte of a message is neither 0 nor 1.
    #[error("invalid gRPC message: the first byte is {0:#04x}, expected 0 or 1")]
    Flag(u8),
    /// The message is longer than the decoder allows.
    #[error("a message of {length} bytes exceeds the limit of {limit}")]
    TooLong {
        /// Length in the prefix of the message.
        length: usize,
        /// Maximum message length that the decoder allows, in bytes.
        limit: usize,
    },
}

/// Prepends the five-byte prefix to an uncompressed message.
#[must_use]
pub fn encode_frame(message: &[u8]) -> Bytes {
    let length = u32::try_from(message.len()).expect("the message length fits in u32");
    let mut bytes = BytesMut::with_capacity(PREFIX_BYTES + message.len());
    bytes.extend_from_slice(&[0]);
    bytes.extend_from_slice(&length.to_be_bytes());
    bytes.extend_from_slice(message);
    bytes.freeze()
}

/// Splits the received data of a stream into messages.
///
/// Call [`push`](Self::push) with each chunk, then [`next_frame`](Self::next_frame) until it returns `None`. The
/// decoder buffers at most one incomplete message and one chunk. After an error, every later call returns the same
/// error.
#[derive(Debug)]
pub struct FrameDecoder {
    /// Beginning of a message that has not arrived completely, including its prefix.
    partial: BytesMut,
    /// Received bytes after `partial`.
    rest: Bytes,
    message_bytes_max: usize,
    failed: Option<FrameError>,
}

impl Default for FrameDecoder {
    fn default() -> Self {
        Self::new(MESSAGE_BYTES_MAX)
    }
}

impl FrameDecoder {
    /// Creates a decoder for the beginning of a stream.
    #[must_use]
    pub fn new(message_bytes_max: usize) -> Self {
        Self {
            partial: BytesMut::new(),
            rest: Bytes::new(),
            message_bytes_max,
            failed: None,
        }
    }

    /// Adds received bytes.
    pub fn push(&mut self, chunk: Bytes) {
        if self.failed.is_some() {
            return;
        }
        if self.rest.is_empty() {
            self.rest = chunk;
        } else {
            let mut both = BytesMut::from(std::mem::take(&mut self.rest));
            both.extend_from_slice(&chunk);
            self.rest = both.freeze();
        }
    }

    /// Returns the next complete message, or `None` if more bytes are needed.
    ///
    /// # Errors
    /// The bytes are not gRPC, or a message is too long. The caller must end the stream.
    pub fn next_frame(&mut self) -> Result<Option<Frame>, FrameError> {
        if let Some(error) = self.failed {
            return Err(error);
        }
        let frame = self.decode_frame();
        if let Err(error) = frame {
            self.failed = Some(error);
            self.partial = BytesMut::new();
            self.rest = Bytes::new();
        }
        frame
    }

    /// True if no partial message is buffered, so the stream may end here.
    #[must_use]
    pub fn is_at_message_boundary(&self) -> bool {
        self.failed.is_none() && self.partial.is_empty() && self.rest.is_empty()
    }

    /// Memory used for a partial message and the bytes received after it. This can exceed the received bytes, since
    /// memory is reserved for the declared length, up to 64 KiB at a time.
    #[must_use]
    pub fn buffered_bytes(&self) -> usize {
        self.partial.capacity() + self.rest.len()
    }

    fn decode_frame(&mut self) -> Result<Option<Frame>, FrameError> {
        if self.partial.is_empty() {
            let Some((compressed, length)) = parse_prefix(&self.rest, self.message_bytes_max)? else {
                return Ok(self.fill_partial_message(PREFIX_BYTES));
            };
            if self.rest.len() < PREFIX_BYTES + length {
                return Ok(self.fill_partial_message(PREFIX_BYTES + length));
            }
            self.rest.advance(PREFIX_BYTES);
            let message = self.rest.split_to(length);
            return Ok(Some(Frame { compressed, message }));
        }
        self.fill_partial_message(PREFIX_BYTES);
        let Some((compressed, length)) = parse_prefix(&self.partial, self.message_bytes_max)? else {
            return Ok(None);
        };
        self.fill_partial_message(PREFIX_BYTES + length);
        if self.partial.len() < PREFIX_BYTES + length {
            return Ok(None);
        }
        let mut message = std::mem::take(&mut self.partial).freeze();
        message.advance(PREFIX_BYTES);
        Ok(Some(Frame { compressed, message }))
    }

    /// Moves bytes from `rest` to `partial` until `partial` has `wanted` bytes, or `rest` is empty.
    fn fill_partial_message(&mut self, wanted: usize) -> Option<Frame> {
        let missing = wanted.saturating_sub(self.partial.len());
        let taken = self.rest.split_to(missing.min(self.rest.len()));
        if !taken.is_empty() {
            self.partial
                .reserve(missing.min(PREALLOCATION_BYTES_MAX).max(taken.len()));
            self.partial.extend_from_slice(&taken);
        }
        None
    }
}

/// Parses the prefix of a message. Returns `None` if `bytes` has fewer than five bytes; even then an invalid first
/// byte is an error.
fn parse_prefix(bytes: &[u8], message_bytes_max: usize) -> Result<Option<(bool, usize)>, FrameError> {
    let Some((&flag, rest)) = bytes.split_first() else {
        return Ok(None);
    };
    if flag > 1 {
        return Err(FrameError::Flag(flag));
    }
    let Some(length) = rest.first_chunk::<4>() else {
        return Ok(None);
    };
    let length = u32::from_be_bytes(*length) as usize;
    if length > message_bytes_max {
        return Err(FrameError::TooLong {
            length,
            limit: message_bytes_max,
        });
    }
    Ok(Some((flag == 1, length)))
}
