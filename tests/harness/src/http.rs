//! A small HTTP/1.1 client with one connection, one request in flight, and reused buffers.
//!
//! It exists for two reasons. A load generator on the same cores as the server must use little CPU time. A checker must
//! know for each failure whether the request may have been executed. The client supports the responses of
//! Nacos-compatible servers: a body with a content length, chunked, or terminated by closing the connection.

use std::fmt;
use std::io;
use std::net::SocketAddr;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

/// Maximum size of a response in bytes, including its headers. A larger one fails as [`ExchangeError::Malformed`]. The
/// responses of the tested servers are much smaller.
pub const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// Initial size of a connection's receive buffer. The buffer grows as needed and is reused.
const INITIAL_RECEIVE_BUFFER_BYTES: usize = 8 << 10;

/// The reason that a request has no response.
#[derive(Debug)]
pub enum ExchangeError {
    /// Nothing was sent, so the request was definitely not executed.
    Unsent(io::Error),
    /// The request was at least partly sent, so it *may* have been executed.
    Unanswered(io::Error),
    /// The response is not valid HTTP, or not supported by this client. The request may have been executed.
    Malformed(&'static str),
}

impl ExchangeError {
    /// Returns true if the request may have been executed although there is no response.
    #[must_use]
    pub fn may_have_been_executed(&self) -> bool {
        !matches!(self, Self::Unsent(_))
    }
}

impl fmt::Display for ExchangeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unsent(error) => write!(f, "request not sent: {error}"),
            Self::Unanswered(error) => write!(f, "request sent, but no response received: {error}"),
            Self::Malformed(what) => write!(f, "invalid HTTP/1.1 response: {what}"),
        }
    }
}

impl std::error::Error for ExchangeError {}

/// A response, borrowed from the connection.
#[derive(Debug, Clone, Copy)]
pub struct HttpResponse<'a> {
    /// Status code.
    pub status: u16,
    /// Status line and header lines, without the empty line.
    pub head: &'a str,
    /// Body; chunks are already joined.
    pub body: &'a [u8],
}

impl HttpResponse<'_> {
    /// Returns the value of the first header with this name, compared case-insensitively; `None` if there is none.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        find_header(self.head, name)
    }

    /// The body as text. Invalid UTF-8 is replaced.
    #[must_use]
    pub fn text(&self) -> String {
        String::from_utf8_lossy(self.body).into_owned()
    }
}

/// A connection with at most one request in flight.
///
/// After an error, or a response with `Connection: close`, the connection cannot be reused ([`Connection::is_usable`]
/// is false).
#[derive(Debug)]
pub struct Connection<S = TcpStream> {
    stream: S,
    /// Bytes of the current response. The next request clears the buffer but keeps its capacity.
    inbound: Vec<u8>,
    /// Reassembled body of the last chunked response.
    joined: Vec<u8>,
    usable: bool,
    token: Option<String>,
}

/// Offsets of the parts of a response in the buffer.
struct ResponseLayout {
    status: u16,
    head_end: usize,
    body: BodyLocation,
}

enum BodyLocation {
    /// The body is `inbound[start..end]`.
    Plain { start: usize, end: usize },
    /// A chunked body, reassembled in the connection's `joined` buffer.
    Joined,
}

impl Connection {
    /// Connects with `TCP_NODELAY`. There is no timeout; the caller must set one.
    pub async fn open(address: SocketAddr) -> io::Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Self::new(stream))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Connection<S> {
    /// Uses a stream that is already connected.
    pub fn new(stream: S) -> Self {
        Self {
            stream,
            inbound: Vec::with_capacity(INITIAL_RECEIVE_BUFFER_BYTES),
            joined: Vec::new(),
            usable: true,
            token: None,
        }
    }

    /// Adds this access token to the query of every request, as SDKs do.
    #[must_use]
    pub fn with_token(self, token: Option<String>) -> Self {
        Self { token, ..self }
    }

    /// True if another request can be sent on this connection.
    #[must_use]
    pub fn is_usable(&self) -> bool {
        self.usable
    }

    /// Sends a complete request and reads the complete response.
    ///
    /// This is not cancel safe: if the future is dropped, as by a timeout, the connection is no longer
    /// [`is_usable`](Self::is_usable), and the outcome of the request is unknown.
    pub async fn exchange(&mut self, request: &[u8]) -> Result<HttpResponse<'_>, ExchangeError> {
        if !self.usable {
            return Err(ExchangeError::Unsent(io::ErrorKind::NotConnected.into()));
        }
        self.usable = false;
        let with_token = self.token.as_ref().and_then(|token| add_token(request, token));
        self.stream
            .write_all(with_token.as_deref().unwrap_or(request))
            .await
            .map_err(ExchangeError::Unanswered)?;
        self.receive(request).await
    }

    /// Reads the response to a request that has already been sent.
    pub async fn receive(&mut self, request: &[u8]) -> Result<HttpResponse<'_>, ExchangeError> {
        self.inbound.clear();
        let (frame, reusable) = self.read_response(request.starts_with(b"HEAD ")).await?;
        self.usable = reusable;
        let head = std::str::from_utf8(&self.inbound[..frame.head_end])
            .map_err(|_| ExchangeError::Malformed("headers are not valid UTF-8"))?;
        let body = match frame.body {
            BodyLocation::Plain { start, end } => &self.inbound[start..end],
            BodyLocation::Joined => &self.joined,
        };
        Ok(HttpResponse {
            status: frame.status,
            head,
            body,
        })
    }

    async fn read_response(&mut self, is_head: bool) -> Result<(ResponseLayout, bool), ExchangeError> {
        let head_end = self.read_head().await?;
        let head = std::str::from_utf8(&self.inbound[..head_end])
            .map_err(|_| ExchangeError::Malformed("headers are not valid UTF-8"))?;
        let status = parse_status(head).ok_or(ExchangeError::Malformed("invalid status line"))?;
        let close = find_header(head, "connection").is_some_and(|value| value.eq_ignore_ascii_case("close"));
        let chunked = find_header(head, "transfer-encoding")
            .is_some_and(|v| v.to_ascii_lowercase().ends_with("chunked"));
        let length = match find_header(head, "content-length") {
            Some(text) => Some(
                text.parse::<usize>()
                    .map_err(|_| ExchangeError::Malformed("length"))?,
            ),
            None => None,
        };
        let start = head_end + 4;
        let body = if is_head || status == 204 || status == 304 {
            BodyLocation::Plain { start, end: start }
        } else if chunked {
            self.read_chunks(start).await?;
            BodyLocation::Joined
        } else if let Some(length) = length {
            let end = start.saturating_add(length);
            while self.inbound.len() < end {
                self.read_more().await?;
            }
            BodyLocation::Plain { start, end }
        } else {
            self.read_to_end().await?;
            return Ok((
                ResponseLayout {
                    status,
                    head_end,
                    body: BodyLocation::Plain {
                        start,
                        end: self.inbound.len(),
                    },
                },
                false,
            ));
        };
        Ok((
            ResponseLayout {
                status,
                head_end,
                body,
            },
            !close,
        ))
    }

    /// Reads until the empty line after the headers, and returns its position.
    async fn read_head(&mut self) -> Result<usize, ExchangeError> {
        let mut searched = 0_usize;
        loop {
            let from = searched.saturating_sub(3);
            if let Some(at) = find_bytes(&self.inbound[from..], b"\r\n\r\n") {
                return Ok(from + at);
            }
            searched = self.inbound.len();
            self.read_more().await?;
        }
    }

    async fn read_chunks(&mut self, start: usize) -> Result<(), ExchangeError> {
        self.joined.clear();
        let mut at = start;
        loop {
            let line_end = loop {
                if let Some(found) = find_bytes(&self.inbound[at.min(self.inbound.len())..], b"\r\n") {
                    break at + found;
                }
                self.read_more().await?;
            };
            let size = parse_chunk_size(&self.inbound[at..line_end])?;
            let from = line_end + 2;
            // The last chunk is followed by optional trailers, which the tested servers never send, and an empty line.
            while self.inbound.len() < from + size + 2 {
                self.read_more().await?;
            }
            if size == 0 {
                return Ok(());
            }
            self.joined.extend_from_slice(&self.inbound[from..from + size]);
            at = from + size + 2;
        }
    }

    async fn read_to_end(&mut self) -> Result<(), ExchangeError> {
        loop {
            match self.read_more().await {
                Ok(()) => {}
                Err(ExchangeError::Unanswered(error)) if error.kind() == io::ErrorKind::UnexpectedEof => {
                    return Ok(());
                }
                Err(error) => return Err(error),
            }
        }
    }

    async fn read_more(&mut self) -> Result<(), ExchangeError> {
        if self.inbound.len() >= RESPONSE_BYTES_MAX {
            return Err(ExchangeError::Malformed(
                "response exceeds the size limit of this client",
            ));
        }
        let read = self
            .stream
            .read_buf(&mut self.inbound)
            .await
            .map_err(ExchangeError::Unanswered)?;
        if read == 0 {
            return Err(ExchangeError::Unanswered(io::ErrorKind::UnexpectedEof.into()));
        }
        Ok(())
    }
}

fn add_token(request: &[u8], token: &str) -> Option<Vec<u8>> {
    let (target, rest) = request.split_at(find_bytes(request, b" HTTP/1.1\r\n")?);
    let separator = if target.contains(&b'?') { b"&" } else { b"?" };
    Some([target, separator, b"accessToken=", token.as_bytes(), rest].concat())
}

fn find_bytes(haystack: &[u8], needle: &[u8]) -> Option<usize> {
    haystack.windows(needle.len()).position(|window| window == needle)
}

fn parse_status(head: &str) -> Option<u16> {
    head.strip_prefix("HTTP/1.")?.get(2..5)?.parse().ok()
}

/// Returns the value of the first header with this name in the head of a message.
#[must_use]
pub fn find_header<'h>(head: &'h str, name: &str) -> Option<&'h str> {
    head.split("\r\n").skip(1).find_map(|line| {
        let (found, value) = line.split_once(':')?;
        found.eq_ignore_ascii_case(name).then(|| value.trim())
    })
}

fn parse_chunk_size(line: &[u8]) -> Result<usize, ExchangeError> {
    let text = std::str::from_utf8(line).map_err(|_| ExchangeError::Malformed("invalid chunk size"))?;
    let digits = text.split(';').next().unwrap_or("").trim();
    let size =
        usize::from_str_radix(digits, 16).map_err(|_| ExchangeError::Malformed("invalid chunk size"))?;
    if size > RESPONSE_BYTES_MAX {
        return Err(ExchangeError::Malformed(
            "chunk exceeds the size limit of this client",
        ));
    }
    Ok(size)
}

/// Replaces the contents of `out` with a request without a body.
pub fn write_request(out: &mut Vec<u8>, method: &str, authority: &str, target: &str) {
    out.clear();
    for part in [method, " ", target, " HTTP/1.1\r\nHost: ", authority, "\r\n\r\n"] {
        out.extend_from_slice(part.as_bytes());
    }
}

/// Replaces the contents of `out` with a request that has a form body.
pub fn write_form(out: &mut Vec<u8>, method: &str, authority: &str, target: &str, form: &[u8]) {
    out.clear();
    for part in [method, " ", target, " HTTP/1.1\r\nHost: ", authority] {
        out.extend_from_slice(part.as_bytes());
    }
    out.extend_from_slice(b"\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: ");
    out.extend_from_slice(form.len().to_string().as_bytes());
    out.extend_from_slice(b"\r\n\r\n");
    out.extend_from_slice(form);
}

/// Appends `name=value` to a form or query with percent encoding, after a `&` if it is not the first pair.
pub fn append_form_field(out: &mut Vec<u8>, name: &str, value: &[u8]) {
    if !out.is_empty() {
        out.push(b'&');
    }
    append_percent_encoded(out, name.as_bytes());
    out.push(b'=');
    append_percent_encoded(out, value);
}

fn append_percent_encoded(out: &mut Vec<u8>, value: &[u8]) {
    const UPPERCASE_HEX_DIGITS: &[u8; 16] = b"0123456789ABCDEF";
    for &byte in value {
        if byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.' | b'~') {
            out.push(byte);
        } else {
            out.extend_from_slice(&[
                b'%',
                UPPERCASE_HEX_DIGITS[usize::from(byte >> 4)],
                UPPERCASE_HEX_DIGITS[usize::from(byte & 15)],
            ]);
        }
    }
}

/// Encodes names and values as a query or form.
#[must_use]
pub fn encode_form(pairs: &[(&str, &str)]) -> String {
    let mut out = Vec::new();
    for (name, value) in pairs {
        append_form_field(&mut out, name, value.as_bytes());
    }
    String::from_utf8_lossy(&out).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Starts a mock server that sends `response` in pieces of `piece` bytes, and then closes the connection.
    async fn start_mock_server(response: &'static [u8], piece: usize) -> SocketAddr {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
            .await
            .expect("loopback");
        let address = listener.local_addr().expect("bound");
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.expect("a client");
            let mut request = [0_u8; 1024];
            let _ = stream.read(&mut request).await;
            for part in response.chunks(piece) {
                stream.write_all(part).await.expect("client reads");
                tokio::task::yield_now().await;
            }
        });
        address
    }

    async fn parse_served_response(
        bytes: &'static [u8],
        piece: usize,
    ) -> Result<(u16, String, bool), ExchangeError> {
        let mut connection = Connection::open(start_mock_server(bytes, piece).await)
            .await
            .expect("connects");
        let response = connection.exchange(b"GET / HTTP/1.1\r\n\r\n").await?;
        let (status, text) = (response.status, response.text());
        Ok((status, text, connection.is_usable()))
    }

    #[tokio::test]
    async fn fragmented_responses_are_reassembled() {
        for piece in [1, 2, 7, 1000] {
            let plain = b"HTTP/1.1 200 OK\r\ncontent-LENGTH: 4\r\n\r\ntrue";
            assert_eq!(
                parse_served_response(plain, piece).await.expect("plain"),
                (200, "true".into(), true)
            );
            let chunked = b"HTTP/1.1 404 Not Found\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n2;x=y\r\nde\r\n0\r\n\r\n";
            assert_eq!(
                parse_served_response(chunked, piece).await.expect("chunked"),
                (404, "abcde".into(), true)
            );
            let ended = b"HTTP/1.0 500 Oops\r\n\r\nto the end";
            assert_eq!(
                parse_served_response(ended, piece).await.expect("ended"),
                (500, "to the end".into(), false)
            );
            let closing = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
            assert_eq!(
                parse_served_response(closing, piece).await.expect("closing"),
                (200, String::new(), false)
            );
        }
    }

    #[tokio::test]
    async fn truncated_response_has_unknown_outcome() {
        let error = parse_served_response(b"HTTP/1.1 200 OK\r\nContent-Length: 40\r\n\r\nhalf", 9)
            .await
            .expect_err("cut");
        assert!(error.may_have_been_executed(), "{error}");
        let error = parse_served_response(b"SSH-2.0-nothing\r\n\r\n", 9)
            .await
            .expect_err("not HTTP");
        assert!(matches!(error, ExchangeError::Malformed(_)), "{error}");
    }

    #[tokio::test]
    async fn response_to_head_has_no_body() {
        let server = start_mock_server(b"HTTP/1.1 200 OK\r\nContent-Length: 40\r\n\r\n", 9).await;
        let mut connection = Connection::open(server).await.expect("connects");
        let response = connection.exchange(b"HEAD / HTTP/1.1\r\n\r\n").await;
        assert_eq!(response.expect("a response").body, b"");
    }

    #[test]
    fn forms_are_percent_encoded() {
        assert_eq!(
            encode_form(&[("dataId", "a b&c"), ("content", "ü=1\n")]),
            "dataId=a%20b%26c&content=%C3%BC%3D1%0A"
        );
    }
}
