//! Connections that send deliberately malformed HTTP/2 and gRPC, and a gzip bomb.
//!
//! This module does not parse responses. They are read and discarded, or deliberately left unread.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use harness::frames::{
    SETTINGS_ACK, STREAM_PATH, UNARY_PATH, encode_data, encode_headers, encode_message, encode_preface,
};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpSocket;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::task::AbortHandle;
use tokio::time::timeout;

/// Time without progress after which the server is assumed to have stopped reading the connection.
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);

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
        raw.send(&encode_preface(reads.then_some(0x7ffe_0000))).await?;
        // The server's SETTINGS apply from here on. Wait briefly, so that they have almost certainly arrived.
        tokio::time::sleep(Duration::from_millis(20)).await;
        raw.send(&SETTINGS_ACK).await?;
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
