//! Metrics of the server. [`names`] lists all of them, [`Page`] renders them as text, and [`Histogram`], [`Http`],
//! [`Grpc`] and [`Push`] hold the counters that are updated for each request.
//!
//! Log positions and queue lengths are not copied into metrics when they change. They are read from their owners when
//! the metrics are requested (`service::metrics`).

mod dns;
mod grpc;
mod histogram;
mod http;
pub mod names;
pub mod process;
mod push;
mod render;

pub use dns::{Dns, DnsOutcome};
pub use grpc::{Grpc, Pushes};
pub use histogram::{Buckets, Histogram};
pub use http::Http;
pub use push::{NamingPush, Push, PushState};
pub use render::{Label, Page};
