//! A client that encodes HTTP/2 frames (RFC 9113) directly. A library would use as much memory per connection as the
//! node does, and distort the measurement.

use std::time::Duration;

use anyhow::Context as _;
use bytes::Bytes;
use proto::grpc::FrameDecoder;
use proto::nacos::remote::{Ack, ConnectionSetupRequest, HealthCheckRequest, ServerCheckRequest};
use proto::nacos::{self, Payload, SUCCESS};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
use tokio::time::timeout;

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// Timeout of a call, and of the connection setup.
const CALL_TIMEOUT: Duration = Duration::from_secs(15);

// HTTP/2 frame types.
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RESET: u8 = 3;
const SETTINGS: u8 = 4;
const GO_AWAY: u8 = 7;
const WINDOW_UPDATE: u8 = 8;

// HTTP/2 frame flags.
const END_STREAM: u8 = 1;
const ACK: u8 = 1;
const END_HEADERS: u8 = 4;

pub(crate) struct Client {
    pipe: DuplexStream,
    next_stream: u32,
}

impl Client {
    /// Connects and registers the connection, as an SDK does.
    pub(crate) async fn connect_and_register(pipe: DuplexStream) -> anyhow::Result<Client> {
        let mut client = Client { pipe, next_stream: 1 };
        let mut out = PREFACE.to_vec();
        append_frame(&mut out, SETTINGS, 0, 0, &[]);
        append_frame(&mut out, WINDOW_UPDATE, 0, 0, &(1_u32 << 30).to_be_bytes());
        client.pipe.write_all(&out).await?;
        let is_checked = client.call(&ServerCheckRequest::default()).await?;
        anyhow::ensure!(is_checked, "the node rejected the server check request");
        let setup = ConnectionSetupRequest {
            client_version: "Nacos-Java-Client:v2.5.1".into(),
            labels: [
                ("source".into(), "sdk".into()),
                ("module".into(), "naming".into()),
            ]
            .into(),
            ..Default::default()
        };
        client
            .open_stream("/BiRequestStream/requestBiStream", &setup, 0)
            .await?;
        let known = async {
            while !client.is_registered().await? {}
            anyhow::Ok(())
        };
        timeout(CALL_TIMEOUT, known).await.context("not registered")??;
        Ok(client)
    }

    /// Sends a health check. Returns false if the node does not know this client.
    pub(crate) async fn is_registered(&mut self) -> anyhow::Result<bool> {
        self.call(&HealthCheckRequest::default()).await
    }

    /// Sends a request, and returns whether it succeeded.
    async fn call(&mut self, request: &impl nacos::Message) -> anyhow::Result<bool> {
        let stream = self.open_stream("/Request/request", request, END_STREAM).await?;
        let response = timeout(CALL_TIMEOUT, self.read_response(stream))
            .await
            .context("no answer")??;
        Ok(response.read::<Ack<'_>>()?.result_code == SUCCESS)
    }

    /// Opens a stream with one message, and returns the stream ID.
    async fn open_stream(
        &mut self,
        path: &str,
        message: &impl nacos::Message,
        flags: u8,
    ) -> anyhow::Result<u32> {
        let stream = self.next_stream;
        self.next_stream += 2;
        // HPACK static table entries (RFC 7541): POST and http; then `:path`, `:authority` and `content-type` with
        // literal values.
        let mut headers = vec![0x83, 0x86];
        for (name, value) in [(&[4][..], path), (&[1], "node"), (&[15, 16], "application/grpc")] {
            headers.extend([name, &[u8::try_from(value.len())?], value.as_bytes()].concat());
        }
        let mut out = Vec::new();
        append_frame(&mut out, HEADERS, END_HEADERS, stream, &headers);
        append_frame(
            &mut out,
            DATA,
            flags,
            stream,
            &nacos::request_frame(message, &[], ""),
        );
        self.pipe.write_all(&out).await?;
        Ok(stream)
    }

    /// Reads frames until this stream ends.
    async fn read_response(&mut self, awaited: u32) -> anyhow::Result<Payload> {
        let mut decoder = FrameDecoder::default();
        loop {
            let mut head = [0; 9];
            self.pipe.read_exact(&mut head).await?;
            let [l2, l1, l0, kind, flags, stream @ ..] = head;
            let mut body = vec![0; u32::from_be_bytes([0, l2, l1, l0]) as usize];
            self.pipe.read_exact(&mut body).await?;
            let is_awaited = u32::from_be_bytes(stream) == awaited;
            match kind {
                DATA if is_awaited => decoder.push(Bytes::from(body)),
                HEADERS if is_awaited && flags & END_STREAM != 0 => break,
                SETTINGS if flags & ACK == 0 => {
                    self.pipe.write_all(&[0, 0, 0, SETTINGS, ACK, 0, 0, 0, 0]).await?
                }
                RESET if is_awaited => anyhow::bail!("the node reset the HTTP/2 stream"),
                GO_AWAY => anyhow::bail!("the node is closing the connection"),
                _ => {}
            }
        }
        let frame = decoder
            .next_frame()?
            .context("the response contains no gRPC message")?;
        Ok(Payload::decode(frame.message)?)
    }
}

fn append_frame(out: &mut Vec<u8>, kind: u8, flags: u8, stream: u32, body: &[u8]) {
    out.extend_from_slice(&(body.len() as u32).to_be_bytes()[1..]);
    out.extend_from_slice(&[kind, flags]);
    out.extend_from_slice(&stream.to_be_bytes());
    out.extend_from_slice(body);
}
