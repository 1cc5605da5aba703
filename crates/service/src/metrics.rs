//! Request counters.

use std::sync::Arc;

use engine::metrics::{GrpcMetrics, HttpMetrics};

/// Counters that are updated by requests.
#[derive(Debug)]
pub struct Metrics {
    /// Counters of the HTTP server, one for each route.
    pub http: HttpMetrics,
    /// Counters of the gRPC server.
    pub grpc: Arc<GrpcMetrics>,
    /// Whether the metrics page is enabled.
    pub is_enabled: bool,
    /// Number of lines that the server log has dropped so far.
    pub log_lines_dropped: fn() -> u64,
}
