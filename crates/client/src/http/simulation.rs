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
