//! HTTP requests to test servers, each on a new connection.

use std::fmt::Display;
use std::io::{Cursor, Write as _};
use std::net::SocketAddr;
use std::pin::Pin;
use std::str::FromStr;

use harness::http::{Connection, ExchangeError, find_header};
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::wait::{block_on, with_timeout};

pub const FORM_CONTENT_TYPE: &str = "application/x-www-form-urlencoded";
pub const MULTIPART_CONTENT_TYPE: &str = "multipart/form-data; boundary=b";

/// A request that is sent when it is awaited. Nothing is validated or escaped, except the fields of [`Request::query`].
#[derive(Clone)]
#[must_use]
pub struct Request {
    address: SocketAddr,
    /// Method and target.
    line: String,
    host: String,
    headers: String,
    body: Option<Vec<u8>>,
}

pub fn request(address: SocketAddr, method: &str, target: &str) -> Request {
    Request {
        address,
        line: format!("{method} {target}"),
        host: "localhost".to_owned(),
        headers: String::new(),
        body: matches!(method, "POST" | "PUT").then(Vec::new),
    }
}

impl Request {
    pub fn query(mut self, fields: &[(&str, &str)]) -> Request {
        self.line.push(if self.line.contains('?') { '&' } else { '?' });
        self.line += &encode_form(fields);
        self
    }

    pub fn header(mut self, name: &str, value: impl Display) -> Request {
        self.headers += &format!("{name}: {value}\r\n");
        self
    }

    pub fn host(mut self, host: impl Display) -> Request {
        self.host = host.to_string();
        self
    }

    /// Adds the `accessToken` header.
    pub fn token(self, token: &str) -> Request {
        self.header("accessToken", token)
    }

    pub fn bearer(self, token: &str) -> Request {
        self.header("authorization", format!("Bearer {token}"))
    }

    pub fn body(mut self, content_type: &str, body: impl Into<Vec<u8>>) -> Request {
        self.body = Some(body.into());
        self.header("content-type", content_type)
    }

    pub fn form(self, form: &str) -> Request {
        self.body(FORM_CONTENT_TYPE, form)
    }

    pub fn json(self, json: impl Display) -> Request {
        self.body("application/json", json.to_string())
    }

    /// Uploads a file in a multipart form.
    pub fn file(self, file: &[u8]) -> Request {
        self.body(MULTIPART_CONTENT_TYPE, encode_multipart(&[], Some(file)))
    }

    /// The bytes of the request.
    pub fn encode(self) -> Vec<u8> {
        let length = self
            .body
            .as_ref()
            .map(|body| format!("content-length: {}\r\n", body.len()));
        let (line, host, headers, length) = (self.line, self.host, self.headers, length.unwrap_or_default());
        let head = format!("{line} HTTP/1.1\r\nhost: {host}\r\n{headers}{length}\r\n");
        [head.into_bytes(), self.body.unwrap_or_default()].concat()
    }

    /// Sends the request to a server that may be down.
    pub async fn try_send(self) -> Result<HttpResponse, ExchangeError> {
        let socket = TcpStream::connect(self.address).await;
        try_exchange(socket.map_err(ExchangeError::Unsent)?, &self.encode()).await
    }

    /// Sends the request from another loopback address.
    pub async fn send_from(self, source: std::net::Ipv4Addr) -> HttpResponse {
        let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
        socket.bind((source, 0).into()).expect("a loopback address");
        let stream = socket.connect(self.address).await.expect("a connection");
        exchange(stream, &self.encode()).await
    }

    /// Sends the request from a test that is not asynchronous.
    pub fn send_blocking(self) -> HttpResponse {
        block_on(self.into_future())
    }
}

impl IntoFuture for Request {
    type Output = HttpResponse;
    type IntoFuture = Pin<Box<dyn Future<Output = HttpResponse> + Send>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async {
            let what = format!("{:.200} at {}", self.line, self.address);
            self.try_send().await.expect(&what)
        })
    }
}

/// Sends bytes on an open connection, and reads the first response.
pub async fn exchange(socket: impl AsyncRead + AsyncWrite + Unpin, request: &[u8]) -> HttpResponse {
    try_exchange(socket, request).await.expect("a response")
}

pub async fn read_response(socket: &mut TcpStream) -> HttpResponse {
    exchange(socket, &[]).await
}

/// Like [`exchange`]; `None` if the server closes the connection instead of responding.
pub async fn exchange_unless_closed(socket: TcpStream, request: &[u8]) -> Option<HttpResponse> {
    try_exchange(socket, request).await.ok()
}

async fn try_exchange(
    mut socket: impl AsyncRead + AsyncWrite + Unpin,
    request: &[u8],
) -> Result<HttpResponse, ExchangeError> {
    // The server may respond and close the connection before it has received the entire request.
    drop(with_timeout("the request is read", socket.write_all(request)).await);
    let mut connection = Connection::new(socket);
    let response = with_timeout("a response", connection.receive(request)).await?;
    Ok(HttpResponse {
        status: response.status,
        head: response.head.to_owned(),
        body: response.text(),
        binary: str::from_utf8(response.body)
            .is_err()
            .then(|| response.body.to_vec()),
    })
}

#[derive(Debug)]
pub struct HttpResponse {
    pub status: u16,
    /// Status line and headers.
    pub head: String,
    /// The body, with invalid UTF-8 replaced.
    pub body: String,
    /// The body, if it is not valid UTF-8.
    binary: Option<Vec<u8>>,
}

impl HttpResponse {
    pub fn header(&self, name: &str) -> Option<&str> {
        find_header(&self.head, name)
    }

    pub fn bytes(&self) -> &[u8] {
        self.binary.as_deref().unwrap_or(self.body.as_bytes())
    }

    #[track_caller]
    pub fn assert_ok(self) -> HttpResponse {
        assert_eq!(self.status, 200, "{self:?}");
        self
    }

    /// The body: `Ok` if the status is 200.
    pub fn into_result(self) -> Result<String, String> {
        if self.status == 200 {
            Ok(self.body)
        } else {
            Err(self.body)
        }
    }

    #[track_caller]
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    /// The `data` field of a response that must have the status 200.
    #[track_caller]
    pub fn data(&self) -> Value {
        assert_eq!(self.status, 200, "{self:?}");
        self.json()["data"].take()
    }

    /// The value of a series on a metrics page.
    pub fn metric<T: FromStr>(&self, series: &str) -> T {
        let mut lines = self.body.lines();
        let value = lines.find_map(|line| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok());
        value.unwrap_or_else(|| panic!("no {series} in {}", self.body))
    }
}

pub fn encode_form(fields: &[(&str, &str)]) -> String {
    let mut form = form_urlencoded::Serializer::new(String::new());
    form.extend_pairs(fields).finish()
}

/// Encodes a body for [`MULTIPART_CONTENT_TYPE`].
pub fn encode_multipart(fields: &[(&str, &str)], file: Option<&[u8]>) -> Vec<u8> {
    let head = "--b\r\nContent-Disposition: form-data; name=";
    let part = |(name, value): &(&str, &str)| format!("{head}\"{name}\"\r\n\r\n{value}\r\n");
    let mut body = String::from_iter(fields.iter().map(part)).into_bytes();
    if let Some(file) = file {
        body.extend(
            [
                head.as_bytes(),
                b"\"file\"; filename=\"a.zip\"\r\n\r\n",
                file,
                b"\r\n",
            ]
            .concat(),
        );
    }
    [&body[..], b"--b--\r\n"].concat()
}

/// Builds a zip file from paths and contents.
pub fn build_zip(files: &[(impl AsRef<str>, &[u8])]) -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (path, content) in files {
        let options = zip::write::SimpleFileOptions::default();
        zip.start_file(path.as_ref(), options).expect("an entry");
        zip.write_all(content).expect("its content");
    }
    zip.finish().expect("a zip file").into_inner()
}
