//! The `Payload` envelope of Nacos gRPC messages. Decoding is zero-copy, and encoding takes a single allocation.
//!
//! The codec is handwritten because every call uses it. The generated [`wire`](super::wire) types copy each string,
//! build a map of the headers, and can only be written after the JSON is complete. Tests and a fuzz target check that
//! both implementations give the same results.

use std::ops::Range;

use bytes::{Buf as _, Bytes};
use prost::encoding::{self, DecodeContext, WireType};

use super::Message;
use crate::grpc;

/// Maximum number of headers. SDKs send about ten. Each header takes more memory than its bytes on the wire, so a
/// message with very many could exhaust the memory.
pub const HEADERS_MAX: usize = 256;

/// A received message: its type, headers and JSON body, stored as ranges into the received bytes.
#[derive(Debug, Clone)]
pub struct Payload {
    /// The entire protobuf message. The ranges below refer to it.
    bytes: Bytes,
    /// Byte range of the type name, validated as UTF-8.
    type_name: Range<usize>,
    /// Byte range of the client's address, validated as UTF-8.
    client_ip: Range<usize>,
    /// Byte ranges of the header keys and values in received order, validated as UTF-8. If a key occurs twice, the last
    /// one wins.
    headers: Vec<(Range<usize>, Range<usize>)>,
    /// Byte range of the JSON body, which has not been validated yet.
    json: Range<usize>,
}

/// The received bytes are not a valid envelope, so the error cannot be reported in a Nacos message.
#[derive(Debug, thiserror::Error)]
pub enum PayloadError {
    /// The bytes are not protobuf, or are incomplete.
    #[error("invalid Nacos payload: {0}")]
    Protobuf(#[from] prost::DecodeError),
    /// The declared length of a field exceeds the remaining bytes of the message.
    #[error("invalid Nacos payload: field length {length} exceeds the remaining length {left}")]
    Truncated {
        /// Length that the protobuf field declares, in bytes.
        length: u64,
        /// Number of bytes left in the message.
        left: usize,
    },
    /// The type name, the client address or a header is not valid UTF-8.
    #[error("invalid Nacos payload: the type, address or a header is not valid UTF-8")]
    InvalidUtf8,
    /// There are more than [`HEADERS_MAX`] headers.
    #[error("the payload has more than {HEADERS_MAX} headers")]
    TooManyHeaders,
}

/// The body is not the expected JSON. The client gets error 502.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The body is empty or not a JSON object.
    #[error("the body is not a JSON object")]
    NoObject,
    /// The JSON is incomplete or malformed, or a field has a value that cannot be converted to its type.
    #[error("invalid JSON body: {0}")]
    Json(#[from] serde_json::Error),
}

impl Payload {
    /// Parses a message without its gRPC prefix. Unknown fields are skipped, and missing ones are empty.
    ///
    /// # Errors
    /// The bytes are not a valid envelope.
    pub fn decode(bytes: Bytes) -> Result<Self, PayloadError> {
        let mut payload = Self {
            type_name: 0..0,
            client_ip: 0..0,
            headers: Vec::new(),
            json: 0..0,
            bytes: Bytes::new(),
        };
        for_each_field(&bytes, 0..bytes.len(), |number, range| match number {
            2 => payload.decode_metadata(&bytes, range),
            // Ignore field 1 of the protobuf `Any`, which is the type URL.
            3 => for_each_field(&bytes, range, |number, value| {
                if number == 2 {
                    payload.json = value;
                }
                Ok(())
            }),
            _ => Ok(()),
        })?;
        payload.bytes = bytes;
        Ok(payload)
    }

    fn decode_metadata(&mut self, bytes: &[u8], range: Range<usize>) -> Result<(), PayloadError> {
        for_each_field(bytes, range, |number, value| {
            match number {
                3 => self.type_name = validate_utf8(bytes, value)?,
                7 => {
                    let (mut key, mut header) = (0..0, 0..0);
                    for_each_field(bytes, value, |number, part| {
                        match number {
                            1 => key = validate_utf8(bytes, part)?,
                            2 => header = validate_utf8(bytes, part)?,
                            _ => {}
                        }
                        Ok(())
                    })?;
                    if self.headers.len() == HEADERS_MAX {
                        return Err(PayloadError::TooManyHeaders);
                    }
                    self.headers.push((key, header));
                }
                8 => self.client_ip = validate_utf8(bytes, value)?,
                _ => {}
            }
            Ok(())
        })
    }

    /// Unqualified name of the message type. It may be empty, which matches no handler.
    #[must_use]
    pub fn type_name(&self) -> &str {
        self.str_at(&self.type_name)
    }

    /// The client's address as the client itself reports it; may be empty.
    #[must_use]
    pub fn client_ip(&self) -> &str {
        self.str_at(&self.client_ip)
    }

    /// Value of a header, matched case-insensitively. If there are several, the last one wins.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        let mut backwards = self.headers.iter().rev();
        backwards
            .find(|(key, _)| {
                key.len() == name.len() && self.bytes_at(key).eq_ignore_ascii_case(name.as_bytes())
            })
            .map(|(_, value)| self.str_at(value))
    }

    /// All headers in the received order.
    pub fn headers(&self) -> impl Iterator<Item = (&str, &str)> {
        let headers = self.headers.iter();
        headers.map(|(key, value)| (self.str_at(key), self.str_at(value)))
    }

    /// The unvalidated JSON body; may be empty.
    #[must_use]
    pub fn json(&self) -> &[u8] {
        self.bytes_at(&self.json)
    }

    /// Size of the entire message, in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Returns a copy of the payload that does not keep the receive buffer alive.
    #[must_use]
    pub fn clone_without_buffer(&self) -> Payload {
        Payload {
            bytes: Bytes::copy_from_slice(&self.bytes),
            ..self.clone()
        }
    }

    /// Parses the body as `M`. Strings are borrowed from this payload. The type name is not compared.
    ///
    /// # Errors
    /// The body is not a JSON object, or a field cannot be converted to its type.
    pub fn read<'a, M: serde::Deserialize<'a>>(&'a self) -> Result<M, ReadError> {
        read(self.json())
    }

    /// Returns the string at a byte range of the message. The range was already validated as UTF-8, but skipping the
    /// repeated validation would need `unsafe` and save only nanoseconds.
    fn str_at(&self, range: &Range<usize>) -> &str {
        std::str::from_utf8(self.bytes_at(range)).unwrap_or_default()
    }

    fn bytes_at(&self, range: &Range<usize>) -> &[u8] {
        self.bytes.get(range.clone()).unwrap_or_default()
    }
}

/// Calls `on` with the number and position of each length-delimited field, and skips all others.
fn for_each_field(
    bytes: &[u8],
    range: Range<usize>,
    mut on: impl FnMut(u32, Range<usize>) -> Result<(), PayloadError>,
) -> Result<(), PayloadError> {
    let end = range.end;
    let mut rest = bytes.get(range).unwrap_or_default();
    while !rest.is_empty() {
        let (number, wire_type) = encoding::decode_key(&mut rest)?;
        if wire_type != WireType::LengthDelimited {
            encoding::skip_field(wire_type, number, &mut rest, DecodeContext::default())?;
            continue;
        }
        let length = encoding::decode_varint(&mut rest)?;
        let left = rest.len();
        let Some(taken) = usize::try_from(length).ok().filter(|taken| *taken <= left) else {
            return Err(PayloadError::Truncated { length, left });
        };
        let start = end - left;
        rest.advance(taken);
        on(number, start..start + taken)?;
    }
    Ok(())
}

/// Returns the range if its bytes are UTF-8.
fn validate_utf8(bytes: &[u8], range: Range<usize>) -> Result<Range<usize>, PayloadError> {
    match std::str::from_utf8(bytes.get(range.clone()).unwrap_or_default()) {
        Ok(_) => Ok(range),
        Err(_) => Err(PayloadError::InvalidUtf8),
    }
}

/// Parses a JSON text as `M`, which borrows from it.
///
/// # Errors
/// The text is not a JSON object, or a field cannot be converted to its type.
pub fn read<'a, M: serde::Deserialize<'a>>(json: &'a [u8]) -> Result<M, ReadError> {
    if json.trim_ascii_start().first() != Some(&b'{') {
        return Err(ReadError::NoObject);
    }
    // Validating the whole text once is faster than validating each string. Invalid UTF-8 in an ignored field is
    // tolerated.
    Ok(match std::str::from_utf8(json) {
        Ok(text) => serde_json::from_str(text),
        Err(_) => serde_json::from_slice(json),
    }?)
}

/// Encodes a response or a push as a complete gRPC frame: prefix, envelope, JSON.
///
/// A push to many clients is encoded once, and the [`Bytes`] are cloned.
#[must_use]
pub fn frame<M: Message>(message: &M) -> Bytes {
    encode(message, &[], "", true, None)
}

/// Like [`frame`], but with an explicit type name. Used to respond to a request if only the name of its response type
/// is known.
#[must_use]
pub fn frame_with_type_name<M: Message>(type_name: &str, message: &M) -> Bytes {
    encode_with_type_name(type_name, message, &[], "", true, None)
}

/// Like [`frame`], but adds a field whose JSON is already serialized, so that content for many clients is serialized
/// only once. The message must have at least one field, and no field called `name`.
#[must_use]
pub fn frame_with_rendered_field<M: Message>(message: &M, name: &str, json: &[u8]) -> Bytes {
    let ready = RenderedField {
        name,
        json_bytes: json.len(),
        json: Some(json),
    };
    encode(message, &[], "", true, Some(ready))
}

/// Like [`frame_with_rendered_field`], but returns the frame as three chunks to send in order. The second chunk is
/// `json` itself, which avoids copying large content for each client.
#[must_use]
pub fn encode_chunks_with_shared_json<M: Message>(message: &M, name: &str, json: Bytes) -> [Bytes; 3] {
    let (head, tail) = frame_head_and_tail(message, name, json.len());
    [head, json, tail]
}

/// Returns the first and last chunks of [`encode_chunks_with_shared_json`] for a field with `json_bytes` bytes of JSON.
#[must_use]
pub fn frame_head_and_tail<M: Message>(message: &M, name: &str, json_bytes: usize) -> (Bytes, Bytes) {
    let ready = RenderedField {
        name,
        json_bytes,
        json: None,
    };
    let mut head = encode(message, &[], "", true, Some(ready));
    let tail = head.split_off(head.len() - 1);
    (head, tail)
}

/// A message field whose JSON is already serialized.
#[derive(Clone, Copy)]
struct RenderedField<'x> {
    name: &'x str,
    json_bytes: usize,
    /// The field's serialized JSON, or `None` if it is sent as a separate chunk. The frame then only counts its length,
    /// and the chunk must be inserted before the frame's last byte (the closing brace).
    json: Option<&'x [u8]>,
}

/// Encodes a request of a client as a complete gRPC frame.
#[must_use]
pub fn request_frame<M: Message>(message: &M, headers: &[(&str, &str)], client_ip: &str) -> Bytes {
    encode(message, headers, client_ip, true, None)
}

/// Like [`request_frame`], without the gRPC prefix.
#[must_use]
pub fn request_payload<M: Message>(message: &M, headers: &[(&str, &str)], client_ip: &str) -> Bytes {
    encode(message, headers, client_ip, false, None)
}

/// Encodes a message without the gRPC prefix.
#[must_use]
pub fn encode_payload<M: Message>(message: &M) -> Bytes {
    encode(message, &[], "", false, None)
}

fn encode<M: Message>(
    message: &M,
    headers: &[(&str, &str)],
    client_ip: &str,
    framed: bool,
    ready: Option<RenderedField<'_>>,
) -> Bytes {
    encode_with_type_name(M::TYPE, message, headers, client_ip, framed, ready)
}

/// Encodes a message. The length prefixes are known only after the JSON is serialized, so the JSON is written first,
/// after a gap reserved for the prefixes and metadata. The gap is then filled backwards, and its unused start is
/// trimmed.
fn encode_with_type_name<M: Message>(
    type_name: &str,
    message: &M,
    headers: &[(&str, &str)],
    client_ip: &str,
    framed: bool,
    ready: Option<RenderedField<'_>>,
) -> Bytes {
    let header_bytes: usize = headers
        .iter()
        .map(|(key, value)| key.len() + value.len() + 3 * FIELD_BYTES_MAX)
        .sum();
    let gap = grpc::PREFIX_BYTES + type_name.len() + client_ip.len() + header_bytes + 5 * FIELD_BYTES_MAX;
    let ready_bytes = ready.map_or(0, |ready| ready.name.len() + ready.json_bytes + 4);
    let left_out = ready.map_or(0, |ready| ready.json.map_or(ready.json_bytes, |_| 0));
    let mut buffer = Vec::with_capacity(gap + message.json_size() + ready_bytes - left_out);
    buffer.resize(gap, 0);
    serde_json::to_writer(&mut buffer, message)
        .expect("messages are plain values, and writing to a Vec cannot fail");
    if let Some(RenderedField { name, json, .. }) = ready {
        let brace = buffer.pop();
        assert!(
            brace == Some(b'}') && buffer.last() != Some(&b'{'),
            "a message serializes to a non-empty JSON object"
        );
        for part in [b",\"", name.as_bytes(), b"\":", json.unwrap_or_default(), b"}"] {
            buffer.extend_from_slice(part);
        }
    }

    let json_bytes = buffer.len() - gap + left_out;
    let mut front = BackwardWriter {
        buffer: &mut buffer,
        start: gap,
    };
    front.prepend_field_header(2, json_bytes);
    front.prepend_field_header(3, json_bytes + gap - front.start);
    let metadata_end = front.start;
    if !client_ip.is_empty() {
        front.prepend_string_field(8, client_ip);
    }
    for (key, value) in headers.iter().rev() {
        let header_end = front.start;
        front.prepend_string_field(2, value);
        front.prepend_string_field(1, key);
        front.prepend_field_header(7, header_end - front.start);
    }
    front.prepend_string_field(3, type_name);
    front.prepend_field_header(2, metadata_end - front.start);
    if framed {
        let length = u32::try_from(json_bytes + gap - front.start).expect("the message length fits in u32");
        front.prepend_bytes(&length.to_be_bytes());
        front.prepend_bytes(&[0]);
    }
    let start = front.start;
    Bytes::from(buffer).slice(start..)
}

/// Maximum size of a protobuf field's tag and length prefix, for lengths below 4 GiB.
const FIELD_BYTES_MAX: usize = 6;

/// Fills a buffer backwards, from `start` towards its beginning.
struct BackwardWriter<'x> {
    buffer: &'x mut [u8],
    /// Position of the first byte written so far.
    start: usize,
}

impl BackwardWriter<'_> {
    fn prepend_bytes(&mut self, bytes: &[u8]) {
        let from = self.start - bytes.len();
        self.buffer[from..self.start].copy_from_slice(bytes);
        self.start = from;
    }

    fn prepend_string_field(&mut self, number: u8, text: &str) {
        self.prepend_bytes(text.as_bytes());
        self.prepend_field_header(number, text.len());
    }

    /// Writes the number and length of a protobuf field. The number must be below 16, so that it takes one
    /// byte.
    fn prepend_field_header(&mut self, number: u8, length: usize) {
        assert!((1..16).contains(&number));
        let mut varint = [0; 10];
        let mut unwritten: &mut [u8] = &mut varint;
        encoding::encode_varint(length as u64, &mut unwritten);
        let written = encoding::encoded_len_varint(length as u64);
        self.prepend_bytes(&varint[..written]);
        self.prepend_bytes(&[(number << 3) | 2]);
    }
}
