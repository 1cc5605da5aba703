//! A Nacos-compatible configuration centre and service registry. This library offers one thing: starting a server in
//! your own process, for example for a test.
//!
//! ```
//! use rnacos::server::Server;
//! use rnacos::settings::Settings;
//!
//! # #[tokio::main]
//! # async fn main() -> anyhow::Result<()> {
//! let folder = tempfile::tempdir()?;
//! let settings = Settings::with(&[
//!     ("RNACOS_DATA_DIR", &folder.path().to_string_lossy()),
//!     ("RNACOS_SDK_HOST", "127.0.0.1"),
//!     // The system chooses free ports.
//!     ("RNACOS_HTTP_PORT", "0"),
//! ])?;
//! let server = Server::start(settings).await?;
//! println!("clients connect to {} and {}", server.http_address(), server.grpc_address());
//! assert!(server.stop().await);
//! # Ok(())
//! # }
//! ```
//!
//! The five calls of this example are stable across versions. Everything else is internal and may change in any
//! version: the hidden items, and the other crates of the workspace. docs/internals/architecture.md describes them.

pub mod server;
pub mod settings;

use {rnacos_grpc as grpc, rnacos_http as http, rnacos_service as service};

#[cfg(test)]
use watchdog as _;
