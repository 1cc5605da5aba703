//! Splits the received bytes of a link into frames.

use bytes::{Buf, Bytes, BytesMut};

use super::super::limits::LINK_FRAME_BYTES_MAX;

/// Size of the length field before each frame.
pub(super) const LINK_LENGTH_PREFIX_BYTES: usize = 4;

/// The length field of a frame exceeds [`LINK_FRAME_BYTES_MAX`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the frame exceeds 64 MiB")]
pub(super) struct FrameTooLong;

/// Frame decoder that buffers an incomplete frame between chunks.
#[derive(Debug, Default)]
pub(super) struct LinkFrameDecoder {
    /// Received part of the frame, including its length field. The buffer grows with the received bytes, not with the
    /// announced length, so a peer cannot cause a large allocation by announcing one.
    partial: BytesMut,
}

impl LinkFrameDecoder {
    /// Removes the next frame from `chunk`; `None` when the chunk is exhausted.
    ///
    /// A frame that is contained in one chunk is not copied, and keeps the memory of the entire chunk alive. Copy any
    /// part that is retained for a long time.
    pub(super) fn next(&mut self, chunk: &mut Bytes) -> Result<Option<Bytes>, FrameTooLong> {
        if self.partial.is_empty()
            && let Some(length) = chunk.first_chunk::<LINK_LENGTH_PREFIX_BYTES>()
        {
            let length = parse_frame_length(length)?;
            if chunk.len() >= LINK_LENGTH_PREFIX_BYTES + length {
                chunk.advance(LINK_LENGTH_PREFIX_BYTES);
                return Ok(Some(chunk.split_to(length)));
            }
        }
        loop {
            let missing = match self.partial.first_chunk::<LINK_LENGTH_PREFIX_BYTES>() {
                None => LINK_LENGTH_PREFIX_BYTES - self.partial.len(),
                Some(length) => LINK_LENGTH_PREFIX_BYTES + parse_frame_length(length)? - self.partial.len(),
            };
            if missing == 0 {
                let mut frame = std::mem::take(&mut self.partial).freeze();
                frame.advance(LINK_LENGTH_PREFIX_BYTES);
                return Ok(Some(frame));
            }
            if chunk.is_empty() {
                return Ok(None);
            }
            let now = chunk.split_to(missing.min(chunk.len()));
            self.partial.extend_from_slice(&now);
        }
    }
}

fn parse_frame_length(length: &[u8; LINK_LENGTH_PREFIX_BYTES]) -> Result<usize, FrameTooLong> {
    let length = u32::from_be_bytes(*length) as usize;
    if length > LINK_FRAME_BYTES_MAX {
        return Err(FrameTooLong);
    }
    Ok(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encode_frames(frames: &[&[u8]]) -> Vec<u8> {
        let mut out = Vec::new();
        for frame in frames {
            out.extend_from_slice(&(frame.len() as u32).to_be_bytes());
            out.extend_from_slice(frame);
        }
        out
    }

    #[test]
    fn frames_decode_across_chunk_boundaries() {
        let sent: [&[u8]; 5] = [b"one", b"", b"three", &[7; 300], b""];
        let bytes = encode_frames(&sent);
        for size in 1..=bytes.len() {
            let mut frames = LinkFrameDecoder::default();
            let mut received = Vec::new();
            for piece in bytes.chunks(size) {
                let mut chunk = Bytes::copy_from_slice(piece);
                while let Some(frame) = frames.next(&mut chunk).unwrap() {
                    received.push(frame);
                }
                assert!(chunk.is_empty());
            }
            assert_eq!(received, sent, "pieces of {size} bytes");
            assert!(frames.partial.is_empty());
        }
    }

    #[test]
    fn length_prefix_allocates_nothing_and_invalid_length_is_rejected() {
        let mut frames = LinkFrameDecoder::default();
        let longest = (LINK_FRAME_BYTES_MAX as u32).to_be_bytes();
        assert_eq!(frames.next(&mut Bytes::copy_from_slice(&longest)), Ok(None));
        assert!(frames.partial.capacity() < 1_000);
        let too_long = (LINK_FRAME_BYTES_MAX as u32 + 1).to_be_bytes();
        for cut in 0..LINK_LENGTH_PREFIX_BYTES {
            let (first, second) = too_long.split_at(cut);
            let mut frames = LinkFrameDecoder::default();
            assert_eq!(frames.next(&mut Bytes::copy_from_slice(first)), Ok(None));
            assert_eq!(
                frames.next(&mut Bytes::copy_from_slice(second)),
                Err(FrameTooLong)
            );
        }
    }
}
