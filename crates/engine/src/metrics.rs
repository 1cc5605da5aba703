//! Metrics of the server. [`names`] lists all of them, [`MetricsWriter`] renders them as text, and [`Histogram`],
//! [`HttpMetrics`], [`GrpcMetrics`] and [`ConfigPushMetrics`] hold the counters that are updated for each request.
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

pub use dns::{DnsMetrics, DnsOutcome};
pub use grpc::{GrpcMetrics, PushOutcomeCounters};
pub use histogram::{Histogram, HistogramSnapshot};
pub use http::HttpMetrics;
pub use push::{ConfigPushMetrics, NamingPushMetrics, PushStatistics};
pub use render::{Label, MetricsWriter};
