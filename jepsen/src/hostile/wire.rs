//! Encodes HTTP/2, gRPC and protobuf byte by byte, so that messages can be deliberately malformed.
//!
//! This module does not parse responses. They are read and discarded, or deliberately left unread.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpSocket;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::task::AbortHandle;
use tokio::time::timeout;

/// Time without progress after which the server is assumed to have stopped reading the connection.
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum size of an HTTP/2 frame unless the server allows more.
const FRAME_BYTES: usize = 16_384;

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const WINDOW_UPDATE: u8 = 8;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;
const ACK: u8 = 1;
const CANCEL: u32 = 8;

/// Path of unary requests.
pub(super) const UNARY_PATH: &str = "/Request/request";
/// gRPC path of the bidirectional stream, on which a client sets up its connection.
pub(super) const STREAM_PATH: &str = "/BiRequestStream/requestBiStream";

/// A connection for sending arbitrary bytes. It is closed on drop.
#[derive(Debug)]
pub(super) struct RawConnection {
    out: OwnedWriteHalf,
    /// Task that discards the received data; `None` if nothing is read.
    drain: Option<AbortHandle>,
    _not_read: Option<OwnedReadHalf>,
    next_stream: u32,
}

impl Drop for RawConnection {
    fn drop(&mut self) {
        if let Some(drain) = &self.drain {
            drain.abort();
        }
    }
}

impl RawConnection {
    /// Connects from a dedicated loopback address, without sending anything.
    pub(super) async fn open(from: Ipv4Addr, to: SocketAddr, reads: bool) -> io::Result<RawConnection> {
        let socket = TcpSocket::new_v4()?;
        if !reads {
            socket.set_recv_buffer_size(4096)?;
        }
        socket.bind(SocketAddr::new(from.into(), 0))?;
        let connected = timeout(WRITE_TIMEOUT, socket.connect(to)).await;
        let (mut back, out) = connected.map_err(|_| io::ErrorKind::TimedOut)??.into_split();
        let (drain, not_read) = match reads {
            false => (None, Some(back)),
            true => {
                let drain = tokio::spawn(async move {
                    let mut sink = vec![0; 64 << 10];
                    while back.read(&mut sink).await.is_ok_and(|read| read > 0) {}
                });
                (Some(drain.abort_handle()), None)
            }
        };
        Ok(RawConnection {
            out,
            drain,
            _not_read: not_read,
            next_stream: 1,
        })
    }

    /// Connects and sends a valid HTTP/2 preface.
    pub(super) async fn open_http2(from: Ipv4Addr, to: SocketAddr, reads: bool) -> io::Result<RawConnection> {
        let mut raw = RawConnection::open(from, to, reads).await?;
        let mut hello = PREFACE.to_vec();
        hello.extend(encode_http2_frame(SETTINGS, 0, 0, &[]));
        if reads {
            hello.extend(encode_http2_frame(
                WINDOW_UPDATE,
                0,
                0,
                &0x7ffe_0000_u32.to_be_bytes(),
            ));
        }
        raw.send(&hello).await?;
        // The server's SETTINGS apply from here on. Wait briefly, so that they have almost certainly arrived.
        tokio::time::sleep(Duration::from_millis(20)).await;
        raw.send(&encode_http2_frame(SETTINGS, ACK, 0, &[])).await?;
        Ok(raw)
    }

    /// Connects and sends the connection setup request on stream 1, like an SDK.
    pub(super) async fn open_registered(
        from: Ipv4Addr,
        to: SocketAddr,
        reads: bool,
    ) -> io::Result<RawConnection> {
        let mut raw = RawConnection::open_http2(from, to, reads).await?;
        let stream = raw.next_stream_id();
        let mut bytes = encode_headers(stream, STREAM_PATH, &[], false);
        let setup = br#"{"clientVersion":"hostile","tenant":"","labels":{"source":"sdk"},"abilityTable":{}}"#;
        bytes.extend(encode_data(
            stream,
            &encode_message("ConnectionSetupRequest", setup, false),
            false,
        ));
        raw.send(&bytes).await?;
        tokio::time::sleep(Duration::from_millis(50)).await;
        Ok(raw)
    }

    /// Sends these bytes unchanged.
    ///
    /// # Errors
    /// Fails if the server has closed the connection or stopped reading.
    pub(super) async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        timeout(WRITE_TIMEOUT, self.out.write_all(bytes))
            .await
            .map_err(|_| io::ErrorKind::TimedOut)?
    }

    /// Sends the complete body of a unary request.
    pub(super) async fn send_request(&mut self, body: &[u8], headers: &[(&str, &str)]) -> io::Result<()> {
        let stream = self.next_stream_id();
        let mut bytes = encode_headers(stream, UNARY_PATH, headers, false);
        bytes.extend(encode_data(stream, body, true));
        self.send(&bytes).await
    }

    /// Returns the next stream ID.
    pub(super) fn next_stream_id(&mut self) -> u32 {
        self.next_stream += 2;
        self.next_stream - 2
    }
}

/// Encodes an HTTP/2 frame.
pub(super) fn encode_http2_frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap_or(u32::MAX).to_be_bytes();
    let mut bytes = vec![length[1], length[2], length[3], kind, flags];
    bytes.extend(stream.to_be_bytes());
    bytes.extend(payload);
    bytes
}

/// Encodes the headers of a request. Names and values are shorter than 128 bytes, except for one that is deliberately
/// too long.
pub(super) fn encode_headers(stream: u32, path: &str, headers: &[(&str, &str)], end: bool) -> Vec<u8> {
    // Literal fields without indexing. The names `:path`, `:authority` and `content-type` are referenced by their
    // static table indexes.
    let mut block = vec![0x83, 0x86];
    encode_hpack_literal(&mut block, &[0x04], path);
    encode_hpack_literal(&mut block, &[0x01], "server");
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
pub(super) fn encode_reset(stream: u32) -> Vec<u8> {
    encode_http2_frame(RST_STREAM, 0, stream, &CANCEL.to_be_bytes())
}

/// Encodes stream data as HTTP/2 `DATA`.
pub(super) fn encode_data(stream: u32, content: &[u8], end: bool) -> Vec<u8> {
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
pub(super) fn encode_grpc_frame(bytes: &[u8], compressed: bool) -> Vec<u8> {
    let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
    let mut framed = vec![u8::from(compressed)];
    framed.extend(length.to_be_bytes());
    framed.extend(bytes);
    framed
}

/// Encodes a Nacos `Payload` envelope with this type name and body as a gRPC message. The body need not be valid JSON.
pub(super) fn encode_message(type_name: &str, json: &[u8], compressed: bool) -> Vec<u8> {
    let mut metadata = Vec::new();
    encode_protobuf_field(&mut metadata, 3, type_name.as_bytes());
    let mut any = Vec::new();
    encode_protobuf_field(&mut any, 2, json);
    let mut payload = Vec::new();
    encode_protobuf_field(&mut payload, 2, &metadata);
    encode_protobuf_field(&mut payload, 3, &any);
    encode_grpc_frame(&payload, compressed)
}

/// Builds a gzip bomb of zeros with a compression ratio of about 159:1: one literal byte, then 258-byte
/// back-references.
pub(super) fn gzip_bomb(count: usize) -> Vec<u8> {
    let mut bits = BitWriter::default();
    // The last block, with fixed Huffman codes: the literal 0, then "copy 258 bytes from distance 1" (length code
    // 285: 11000101, distance code 0).
    bits.push(0b1, 1);
    bits.push(0b01, 2);
    bits.push_code(0b0011_0000, 8);
    for _ in 0..count / 258 {
        bits.push_code(0b1100_0101, 8);
        bits.push_code(0, 5);
    }
    bits.push_code(0, 7);
    let mut bytes = vec![0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 255];
    bytes.extend(bits.bytes);
    bytes.push(u8::try_from(bits.pending & 0xff).unwrap_or_default());
    // The checksum and length are wrong. By the time a server detects this, it has already decompressed everything.
    bytes.extend([0; 8]);
    bytes
}

#[derive(Default)]
struct BitWriter {
    bytes: Vec<u8>,
    pending: u32,
    count: u32,
}

impl BitWriter {
    /// Writes bits, least significant first.
    fn push(&mut self, bits: u32, count: u32) {
        self.pending |= bits << self.count;
        self.count += count;
        while self.count >= 8 {
            self.bytes
                .push(u8::try_from(self.pending & 0xff).unwrap_or_default());
            self.pending >>= 8;
            self.count -= 8;
        }
    }

    /// Writes a Huffman code, most significant bit first.
    fn push_code(&mut self, code: u32, count: u32) {
        (0..count).rev().for_each(|bit| self.push((code >> bit) & 1, 1));
    }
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
