//! Encodes HTTP/2 (RFC 9113), gRPC and protobuf byte by byte: for messages that are deliberately malformed, and for
//! clients that must use less memory than an HTTP/2 library.

#![expect(
    missing_docs,
    reason = "the frame types and flags have their names from the RFC"
)]

/// Maximum size of an HTTP/2 frame unless the server allows more.
const FRAME_BYTES: usize = 16_384;

pub const DATA: u8 = 0;
pub const HEADERS: u8 = 1;
pub const RST_STREAM: u8 = 3;
pub const SETTINGS: u8 = 4;
pub const GOAWAY: u8 = 7;
const WINDOW_UPDATE: u8 = 8;
pub const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;
pub const ACK: u8 = 1;
const CANCEL: u32 = 8;

/// The frame that acknowledges the server's settings.
pub const SETTINGS_ACK: [u8; 9] = [0, 0, 0, SETTINGS, ACK, 0, 0, 0, 0];
/// Path of unary requests.
pub const UNARY_PATH: &str = "/Request/request";
/// gRPC path of the bidirectional stream, on which a client sets up its connection.
pub const STREAM_PATH: &str = "/BiRequestStream/requestBiStream";

/// Encodes the first bytes of a connection, optionally with an increase of its flow-control window.
#[must_use]
pub fn encode_preface(window: Option<u32>) -> Vec<u8> {
    let mut bytes = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    bytes.extend(encode_http2_frame(SETTINGS, 0, 0, &[]));
    if let Some(window) = window {
        bytes.extend(encode_http2_frame(WINDOW_UPDATE, 0, 0, &window.to_be_bytes()));
    }
    bytes
}

/// Encodes an HTTP/2 frame.
#[must_use]
pub fn encode_http2_frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap_or(u32::MAX).to_be_bytes();
    let mut bytes = vec![length[1], length[2], length[3], kind, flags];
    bytes.extend(stream.to_be_bytes());
    bytes.extend(payload);
    bytes
}

/// Encodes the headers of a request. Names and values are shorter than 128 bytes, except for one that is deliberately
/// too long.
#[must_use]
pub fn encode_headers(stream: u32, path: &str, headers: &[(&str, &str)], end: bool) -> Vec<u8> {
    // Literal fields without indexing. The names `:path`, `:authority` and `content-type` are referenced by their
    // static table indexes.
    let mut block = vec![0x83, 0x86];
    encode_hpack_literal(&mut block, &[0x04], path);
    encode_hpack_literal(&mut block, &[0x01], "localhost");
    encode_hpack_literal(&mut block, &[0x0f, 0x10], "application/grpc");
    for (name, value) in headers {
        let mut named = vec![0x00];
        hpack_string(&mut named, name);
        encode_hpack_literal(&mut block, &named, value);
    }
    let mut bytes = Vec::new();
    let mut pieces = block.chunks(FRAME_BYTES).peekable();
    let (mut kind, ends) = (HEADERS, if end { END_STREAM } else { 0 });
    while let Some(piece) = pieces.next() {
        let last = if pieces.peek().is_none() { END_HEADERS } else { 0 };
        let flags = last | if kind == HEADERS { ends } else { 0 };
        bytes.extend(encode_http2_frame(kind, flags, stream, piece));
        // The rest of the header block follows in CONTINUATION frames.
        kind = 9;
    }
    bytes
}

/// Encodes an `RST_STREAM` frame.
#[must_use]
pub fn encode_reset(stream: u32) -> Vec<u8> {
    encode_http2_frame(RST_STREAM, 0, stream, &CANCEL.to_be_bytes())
}

/// Encodes stream data as HTTP/2 `DATA`.
#[must_use]
pub fn encode_data(stream: u32, content: &[u8], end: bool) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(content.len() + 64);
    let mut pieces = content.chunks(FRAME_BYTES).peekable();
    while let Some(piece) = pieces.next() {
        let flags = if end && pieces.peek().is_none() {
            END_STREAM
        } else {
            0
        };
        bytes.extend(encode_http2_frame(DATA, flags, stream, piece));
    }
    bytes
}

/// Encodes a gRPC message: flag, length, bytes.
#[must_use]
pub fn encode_grpc_frame(bytes: &[u8], compressed: bool) -> Vec<u8> {
    let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
    let mut framed = vec![u8::from(compressed)];
    framed.extend(length.to_be_bytes());
    framed.extend(bytes);
    framed
}

/// Encodes a Nacos `Payload` envelope with this type name and body as a gRPC message. The body need not be valid JSON.
#[must_use]
pub fn encode_message(type_name: &str, json: &[u8], compressed: bool) -> Vec<u8> {
    let mut metadata = Vec::new();
    encode_protobuf_field(&mut metadata, 3, type_name.as_bytes());
    let mut any = Vec::new();
    encode_protobuf_field(&mut any, 2, json);
    let mut payload = Vec::new();
    encode_protobuf_field(&mut payload, 2, &metadata);
    encode_protobuf_field(&mut payload, 3, &any);
    encode_grpc_frame(&payload, compressed)
}

fn encode_protobuf_field(out: &mut Vec<u8>, number: u8, bytes: &[u8]) {
    out.push((number << 3) | 2);
    let mut length = bytes.len();
    while length >= 0x80 {
        out.push(u8::try_from(length & 0x7f).unwrap_or_default() | 0x80);
        length >>= 7;
    }
    out.push(u8::try_from(length).unwrap_or_default());
    out.extend(bytes);
}

fn encode_hpack_literal(block: &mut Vec<u8>, name: &[u8], value: &str) {
    block.extend(name);
    hpack_string(block, value);
}

/// Encodes an HPACK string without Huffman coding. Its length is an integer with a 7-bit prefix.
fn hpack_string(block: &mut Vec<u8>, text: &str) {
    let mut length = text.len();
    if length < 127 {
        block.push(u8::try_from(length).unwrap_or_default());
    } else {
        block.push(127);
        length -= 127;
        while length >= 0x80 {
            block.push(u8::try_from(length & 0x7f).unwrap_or_default() | 0x80);
            length >>= 7;
        }
        block.push(u8::try_from(length).unwrap_or_default());
    }
    block.extend(text.as_bytes());
}
