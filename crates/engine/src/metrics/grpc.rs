//! Metrics of the gRPC port: connections, requests and pushes.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use super::histogram::Histogram;
use super::names;
use super::render::MetricsWriter;

/// Counters of the gRPC port.
#[derive(Debug)]
pub struct GrpcMetrics {
    /// One element per known request type, then one for all unsupported types.
    requests: Box<[RequestTypeMetrics]>,
    /// Connections accepted since the start.
    pub accepted: AtomicU64,
    /// Open connections, including those of peers and those that have not sent anything yet.
    pub open: AtomicU64,
    /// Open connections of registered clients.
    pub registered: AtomicU64,
    /// Open connections of peers.
    pub peers: AtomicU64,
    /// Connections rejected because the connection limit was reached.
    pub rejected_over_limit: AtomicU64,
    /// Connections rejected because the client did not use TLS though the server requires it.
    pub rejected_plaintext: AtomicU64,
    /// Client connections closed because they used TLS without the required client certificate.
    pub rejected_without_certificate: AtomicU64,
    /// Connections closed because the client did not use HTTP/2 (or a TLS version that this node supports),
    /// or timed out before sending the HTTP/2 preface.
    pub not_http2: AtomicU64,
    /// Connections that could not be accepted because of an OS error.
    pub accept_errors: AtomicU64,
    /// Requests rejected because of a concurrency or memory limit.
    pub rejected_requests: AtomicU64,
    /// Requests and stream messages that could not be parsed.
    pub malformed: AtomicU64,
    /// Number of successful client connection setups since the start.
    pub setups: AtomicU64,
    /// Number of rejected client connection setups.
    pub setups_refused: AtomicU64,
    /// Unary requests in progress.
    pub in_flight: AtomicU64,
    /// Panics in request handlers.
    pub panics: AtomicU64,
    /// Pushes by outcome.
    pub pushes: PushOutcomeCounters,
    /// Liveness checks sent to idle clients.
    pub detections: AtomicU64,
    /// Connections closed because the client did not respond to a liveness check, or stopped reading.
    pub detection_closes: AtomicU64,
    /// Requests sent to clients to reconnect to another node.
    pub resets: AtomicU64,
}

#[derive(Debug, Default)]
struct RequestTypeMetrics {
    name: &'static str,
    succeeded: AtomicU64,
    failed: AtomicU64,
    duration: Histogram,
}

/// Pushes by outcome.
#[derive(Debug, Default)]
pub struct PushOutcomeCounters {
    /// Pushes passed to a connection for sending.
    pub sent: AtomicU64,
    /// Pushes acknowledged with success.
    pub acked: AtomicU64,
    /// Pushes acknowledged with an error.
    pub refused: AtomicU64,
    /// Pushes not acknowledged in time.
    pub timed_out: AtomicU64,
    /// Pushes not sent because the client is not reading.
    pub busy: AtomicU64,
    /// Pushes resent, after a failure or because the client has not read the change.
    pub retried: AtomicU64,
    /// Pushes abandoned after the last attempt.
    pub abandoned: AtomicU64,
}

impl GrpcMetrics {
    /// Number of requests completed since the start.
    pub fn total_requests(&self) -> u64 {
        let of_each = self.requests.iter();
        let counts = of_each.map(|request| request.succeeded.load(Relaxed) + request.failed.load(Relaxed));
        counts.sum()
    }

    /// Creates counters for these request types. [`GrpcMetrics::record_request`] takes an index into this list.
    pub fn new(types: impl Iterator<Item = &'static str>) -> GrpcMetrics {
        let request = |name| RequestTypeMetrics {
            name,
            ..RequestTypeMetrics::default()
        };
        GrpcMetrics {
            requests: types.chain(std::iter::once("other")).map(request).collect(),
            accepted: AtomicU64::new(0),
            open: AtomicU64::new(0),
            registered: AtomicU64::new(0),
            peers: AtomicU64::new(0),
            rejected_over_limit: AtomicU64::new(0),
            rejected_plaintext: AtomicU64::new(0),
            rejected_without_certificate: AtomicU64::new(0),
            not_http2: AtomicU64::new(0),
            accept_errors: AtomicU64::new(0),
            rejected_requests: AtomicU64::new(0),
            malformed: AtomicU64::new(0),
            setups: AtomicU64::new(0),
            setups_refused: AtomicU64::new(0),
            in_flight: AtomicU64::new(0),
            panics: AtomicU64::new(0),
            pushes: PushOutcomeCounters::default(),
            detections: AtomicU64::new(0),
            detection_closes: AtomicU64::new(0),
            resets: AtomicU64::new(0),
        }
    }

    /// Records a completed request. `kind` is the index of its type, or `None` for an unknown type.
    pub fn record_request(&self, kind: Option<usize>, succeeded: bool, duration: Duration) {
        let other = self.requests.len().saturating_sub(1);
        let Some(request) = self.requests.get(kind.unwrap_or(other)) else {
            return;
        };
        let count = if succeeded {
            &request.succeeded
        } else {
            &request.failed
        };
        count.fetch_add(1, Relaxed);
        request.duration.observe(duration);
    }

    /// Number of completed requests of a type.
    pub fn requests_of_type(&self, kind: &str) -> u64 {
        let request = self.requests.iter().find(|request| request.name == kind);
        request.map_or(0, |request| {
            request.succeeded.load(Relaxed) + request.failed.load(Relaxed)
        })
    }

    fn used_request_types(&self) -> impl Iterator<Item = &RequestTypeMetrics> {
        // The first request type is always exported, so that these metrics exist before the first request.
        let is_used = |(at, request): &(usize, &RequestTypeMetrics)| {
            *at == 0 || request.succeeded.load(Relaxed) + request.failed.load(Relaxed) > 0
        };
        let requests = self.requests.iter().enumerate().filter(is_used);
        requests.map(|(_, request)| request)
    }

    /// Writes the request durations under the metric names that Nacos uses.
    pub fn render_nacos_metrics(&self, page: &mut MetricsWriter) {
        for request in self.used_request_types() {
            let labels = [("requestClass", request.name)];
            page.add_summary(&names::NACOS_GRPC, &labels, &request.duration.read());
        }
    }

    /// Writes the gRPC metrics. Request types without any request are omitted, except the first.
    pub fn render(&self, page: &mut MetricsWriter) {
        let load = |count: &AtomicU64| count.load(Relaxed);
        for request in self.used_request_types() {
            for (count, result) in [(&request.succeeded, "success"), (&request.failed, "failure")] {
                let labels = [("type", request.name), ("result", result)];
                page.add_integer(&names::GRPC_REQUESTS, &labels, load(count));
            }
        }
        for request in self.used_request_types() {
            let labels = [("type", request.name)];
            page.add_histogram(&names::GRPC_DURATION, &labels, &request.duration.read());
        }
        page.add_integer(&names::GRPC_IN_FLIGHT, &[], load(&self.in_flight));
        let open = load(&self.open);
        let registered = load(&self.registered);
        let peers = load(&self.peers);
        let other = open.saturating_sub(registered + peers);
        for (kind, count) in [("client", registered), ("peer", peers), ("unregistered", other)] {
            page.add_integer(&names::GRPC_CONNECTIONS, &[("kind", kind)], count);
        }
        page.add_integer(&names::GRPC_ACCEPTED, &[], load(&self.accepted));
        for (count, reason) in [
            (&self.rejected_over_limit, "too_many"),
            (&self.not_http2, "not_http2"),
            (&self.rejected_plaintext, "clear_text"),
            (&self.rejected_without_certificate, "no_certificate"),
        ] {
            page.add_integer(
                &names::GRPC_CONNECTIONS_REFUSED,
                &[("reason", reason)],
                load(count),
            );
        }
        page.add_integer(&names::GRPC_ACCEPT_ERRORS, &[], load(&self.accept_errors));
        page.add_integer(&names::GRPC_OVERRUN, &[], load(&self.rejected_requests));
        page.add_integer(&names::GRPC_MALFORMED, &[], load(&self.malformed));
        for (count, result) in [(&self.setups, "registered"), (&self.setups_refused, "refused")] {
            page.add_integer(&names::GRPC_SETUPS, &[("result", result)], load(count));
        }
        page.add_integer(&names::GRPC_PANICS, &[], load(&self.panics));
        let pushes = &self.pushes;
        page.add_integer(&names::GRPC_PUSHES, &[], load(&pushes.sent));
        let results = [
            (&pushes.acked, "acked"),
            (&pushes.refused, "refused"),
            (&pushes.timed_out, "late"),
            (&pushes.busy, "busy"),
        ];
        for (count, result) in results {
            page.add_integer(&names::GRPC_PUSH_RESULTS, &[("result", result)], load(count));
        }
        page.add_integer(&names::GRPC_PUSH_RETRIES, &[], load(&pushes.retried));
        page.add_integer(&names::GRPC_PUSHES_GIVEN_UP, &[], load(&pushes.abandoned));
        page.add_integer(&names::GRPC_DETECTIONS, &[], load(&self.detections));
        page.add_integer(&names::GRPC_DETECTION_CLOSES, &[], load(&self.detection_closes));
        page.add_integer(&names::GRPC_RESETS, &[], load(&self.resets));
    }
}
