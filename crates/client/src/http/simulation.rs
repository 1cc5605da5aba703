//! Lets a simulator replace the network of its process.

use std::pin::Pin;
use std::sync::OnceLock;

use bytes::Bytes;
use http::{Request, Response};

use super::Result;

/// The response to a simulated request.
pub type Exchange = Pin<Box<dyn Future<Output = Result<Response<Bytes>>> + Send>>;

/// Once set, this function receives each HTTP request with the name of its host, and no client opens a socket.
pub static NETWORK: OnceLock<fn(&str, Request<Bytes>) -> Exchange> = OnceLock::new();

/// Once set, this function opens the gRPC connections to a host. It returns `None` to refuse one.
pub static GRPC_NETWORK: OnceLock<fn(&str) -> Option<tokio::io::DuplexStream>> = OnceLock::new();

/// Opens a simulated gRPC connection to the host if the simulator provides one, and the `real` one otherwise.
#[cfg(feature = "grpc")]
pub(super) async fn connect_grpc_or<T>(
    host: &str,
    real: impl Future<Output = Result<T>>,
) -> Result<tokio_util::either::Either<tokio::io::DuplexStream, T>> {
    use tokio_util::either::Either;

    match GRPC_NETWORK.get().and_then(|connect| connect(host)) {
        Some(simulated) => Ok(Either::Left(simulated)),
        None => real.await.map(Either::Right),
    }
}
