//! An encoded outgoing message. A chunk that is identical for many clients is shared between them.

use bytes::Bytes;
use proto::nacos::{self, Message};

use engine::shared_json::SharedJson;

/// JSON smaller than this is copied into each message instead of shared, so that a small message is sent in a single
/// HTTP/2 frame, as Nacos does. nginx-nacos-upstream cannot read a message that is split across frames.
const COPY_THRESHOLD_BYTES: usize = 16 << 10;

/// A gRPC message with its prefix, as chunks that are sent in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Frame([Bytes; 3]);

impl From<Bytes> for Frame {
    fn from(whole: Bytes) -> Frame {
        Frame([whole, Bytes::new(), Bytes::new()])
    }
}

impl Frame {
    /// A message with one additional field, whose JSON is already encoded. With `takes_gzip`, the message is compressed
    /// if [`SharedJson::compress`] was called.
    pub(super) fn with_json_field<M: Message>(
        message: &M,
        name: &str,
        json: &SharedJson,
        takes_gzip: bool,
    ) -> Frame {
        let Some(large) = json.shared_prefix() else {
            return match json.suffix().len() {
                ..COPY_THRESHOLD_BYTES => {
                    nacos::frame_with_rendered_field(message, name, json.suffix()).into()
                }
                _ => Frame(nacos::encode_chunks_with_shared_json(
                    message,
                    name,
                    json.suffix().clone(),
                )),
            };
        };
        let (head, brace) = nacos::frame_head_and_tail(message, name, json.size_bytes());
        let tail = [&json.suffix()[..], &brace].concat();
        let compressed = takes_gzip.then(|| json.gzip_frame(&head, &tail)).flatten();
        Frame(compressed.unwrap_or_else(|| [head, large.clone(), tail.into()]))
    }

    /// True if the prefix marks the message as compressed. Only meaningful before any bytes are consumed.
    pub(super) fn is_compressed(&self) -> bool {
        let [first, ..] = &self.0;
        first.first() == Some(&1)
    }

    pub(super) fn len(&self) -> usize {
        self.0.iter().map(Bytes::len).sum()
    }

    /// Removes and returns up to `max` bytes from the start of the frame, without copying. Returns no bytes once the
    /// frame is consumed.
    pub(super) fn take(&mut self, max: usize) -> Bytes {
        let left = self.0.iter_mut().find(|piece| !piece.is_empty());
        left.map_or_else(Bytes::new, |piece| piece.split_to(max.min(piece.len())))
    }

    /// The non-empty chunks.
    pub(super) fn into_chunks(self) -> impl Iterator<Item = Bytes> {
        self.0.into_iter().filter(|piece| !piece.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_message_is_one_chunk() {
        let json = Bytes::from(vec![b'1'; 16_000]).into();
        let frame = Frame::with_json_field(
            &nacos::naming::QueryServiceResponse::default(),
            "more",
            &json,
            false,
        );
        assert!(frame.len() <= 16_384);
        assert_eq!(frame.into_chunks().count(), 1);
    }

    #[test]
    fn chunks_are_consumed_in_order_at_any_size() {
        for portion in 1..9 {
            let mut frame = Frame(["abc", "", "defg"].map(|piece| Bytes::from_static(piece.as_bytes())));
            let mut taken = Vec::new();
            let mut left = frame.len();
            while left > 0 {
                let piece = frame.take(portion);
                assert!(!piece.is_empty() && piece.len() <= portion);
                left -= piece.len();
                assert_eq!(frame.len(), left);
                taken.extend_from_slice(&piece);
            }
            assert_eq!(taken, b"abcdefg");
            assert!(frame.take(portion).is_empty());
        }
    }
}
