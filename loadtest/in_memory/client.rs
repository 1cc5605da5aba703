//! A client that encodes HTTP/2 frames (RFC 9113) directly. A library would use as much memory per connection as the
//! node does, and distort the measurement.

use std::time::Duration;

use anyhow::Context as _;
use bytes::Bytes;
use harness::frames::{
    ACK, DATA, END_STREAM, GOAWAY, HEADERS, RST_STREAM, SETTINGS, SETTINGS_ACK, STREAM_PATH, UNARY_PATH,
    encode_data, encode_headers, encode_preface,
};
use proto::grpc::FrameDecoder;
use proto::nacos::remote::{Ack, ConnectionSetupRequest, HealthCheckRequest, ServerCheckRequest};
use proto::nacos::{self, Payload, SUCCESS};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
use tokio::time::timeout;

/// Timeout of a call, and of the connection setup.
const CALL_TIMEOUT: Duration = Duration::from_secs(15);

pub(crate) struct Client {
    pipe: DuplexStream,
    next_stream: u32,
}

impl Client {
    /// Connects and registers the connection, as an SDK does.
    pub(crate) async fn connect_and_register(pipe: DuplexStream) -> anyhow::Result<Client> {
        let mut client = Client { pipe, next_stream: 1 };
        client.pipe.write_all(&encode_preface(Some(1 << 30))).await?;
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
        client.open_stream(STREAM_PATH, &setup, false).await?;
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
        let stream = self.open_stream(UNARY_PATH, request, true).await?;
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
        end: bool,
    ) -> anyhow::Result<u32> {
        let stream = self.next_stream;
        self.next_stream += 2;
        let mut out = encode_headers(stream, path, &[], false);
        out.extend(encode_data(stream, &nacos::request_frame(message, &[], ""), end));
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
                SETTINGS if flags & ACK == 0 => self.pipe.write_all(&SETTINGS_ACK).await?,
                RST_STREAM if is_awaited => anyhow::bail!("the node reset the HTTP/2 stream"),
                GOAWAY => anyhow::bail!("the node is closing the connection"),
                _ => {}
            }
        }
        let frame = decoder
            .next_frame()?
            .context("the response contains no gRPC message")?;
        Ok(Payload::decode(frame.message)?)
    }
}
