//! Replaces `grpc` in builds without that feature. Connecting always fails, so these types are never instantiated.

use std::convert::Infallible;

use bytes::Bytes;
use proto::nacos::Payload;
use tokio::sync::mpsc;

use super::{ClientError, Result, Transport};

impl Transport {
    /// Has no effect, because this build has no gRPC.
    #[must_use]
    pub fn with_grpc_port(self, _port: Option<u16>) -> Transport {
        self
    }

    pub(super) async fn connect_grpc(&mut self) -> Result<(GrpcChannel, String)> {
        Err(ClientError::Unreachable(
            "cannot connect over gRPC: this binary was built without the `notifications` feature".into(),
        ))
    }
}

#[derive(Clone)]
pub(super) struct GrpcChannel(Infallible);

impl GrpcChannel {
    pub(super) async fn request(&mut self, _request: Bytes) -> Result<Payload> {
        match self.0 {}
    }

    pub(super) async fn run_stream(
        self,
        _waiting: mpsc::Receiver<Bytes>,
        _pushes: &mpsc::Sender<Result<Payload>>,
    ) -> Result<Infallible> {
        match self.0 {}
    }
}
