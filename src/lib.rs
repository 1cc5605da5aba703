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
//! The documented API is stable across versions. Everything else is internal and may change in any version: the hidden
//! modules, and the other crates of the workspace. docs/internals/architecture.md describes them.

pub mod server;

/// The settings of a server. docs/reference/settings.md lists their names and values.
///
/// [`Settings::with`](settings::Settings::with) takes them from a list. `from_process` reads them as the program
/// `rnacos` does, and needs the feature `cli`.
pub mod settings {
    #[cfg(feature = "cli")]
    pub use cli::invocation::{Action, ArgumentsError as Refusal, Invocation, from_process, read};
    pub use engine::settings::{
        Access, Backups, CONTENT_BYTES_MAX, Cluster, Company, Config, Consistency, Dns, Exposure,
        GRPC_PORT_OFFSET, Guarded, HealthChecks, LogFormat, Mistake, Mistakes, Naming, Network, Operation,
        SETTINGS, Secret, Setting, Settings, Storage, ValueSource, find,
    };
    // Alias for compatibility with version 0.1.
    #[doc(hidden)]
    pub use engine::settings::ValueSource as Origin;
}

/// The state of a running node, from [`Server::consensus`](server::Server::consensus).
pub mod consensus {
    pub use engine::consensus::{Counts, Handle, NodeStatus, ProposeError, QueueLengths, ReadError};
}

/// The clock used for the deadlines passed to [`consensus::Handle`].
pub mod clock {
    pub use engine::clock::{now, wall_ms};
}

/// Formats an error with all its causes.
pub mod error {
    pub use engine::error::with_causes;
}

/// Logging as in the program `rnacos`. Any other subscriber of `tracing` works as well.
pub mod telemetry {
    pub use engine::telemetry::{Guard, dropped_lines, set_level, start};
}

// These modules are internal, but are exported because public settings and methods use their types.
#[doc(hidden)]
pub use domain::{access, model, state};
#[doc(hidden)]
pub use engine::tls;

// Internal modules, public only for this package's tests.
#[doc(hidden)]
pub use {rnacos_grpc as grpc, rnacos_http as http, rnacos_service as service, rnacos_service::api_code};

#[cfg(test)]
use watchdog as _;
