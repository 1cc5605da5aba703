//! Metrics of the HTTP port. Each route has its counters at a fixed index, so counting a request takes three atomic
//! operations and no map lookup.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use super::histogram::Histogram;
use super::names;
use super::render::MetricsWriter;

/// Counters of the HTTP port.
#[derive(Debug)]
pub struct HttpMetrics {
    /// One element per route, then one for requests that match no route.
    routes: Box<[RouteMetrics]>,
    /// Requests in progress.
    pub in_flight: AtomicU64,
    /// Open connections.
    pub connections: AtomicU64,
    /// Connections rejected because the connection limit was reached.
    pub refused: AtomicU64,
    /// Connections that could not be accepted because of an OS error.
    pub accept_errors: AtomicU64,
    /// Panics in request handlers.
    pub panics: AtomicU64,
}

#[derive(Debug, Default)]
struct RouteMetrics {
    method: &'static str,
    path: &'static str,
    /// Number of responses by status class, 1xx to 5xx.
    classes: [AtomicU64; 5],
    duration: Histogram,
}

impl HttpMetrics {
    /// Creates counters for these routes, at the same indices.
    pub fn new(routes: impl Iterator<Item = (&'static str, &'static str)>) -> HttpMetrics {
        let other = std::iter::once(("any", "other"));
        let route = |(method, path)| RouteMetrics {
            method,
            path,
            ..RouteMetrics::default()
        };
        HttpMetrics {
            routes: routes.chain(other).map(route).collect(),
            in_flight: AtomicU64::new(0),
            connections: AtomicU64::new(0),
            refused: AtomicU64::new(0),
            accept_errors: AtomicU64::new(0),
            panics: AtomicU64::new(0),
        }
    }

    /// Records a completed request. `route` is the index of its route, or `None` if it matched no route.
    pub fn record_request(&self, route: Option<usize>, status: u16, duration: Duration) {
        let other = self.routes.len().saturating_sub(1);
        let Some(route) = self.routes.get(route.unwrap_or(other)) else {
            return;
        };
        let class = usize::from(status / 100).saturating_sub(1);
        if let Some(count) = route.classes.get(class) {
            count.fetch_add(1, Relaxed);
        }
        route.duration.observe(duration);
    }

    /// Number of requests completed since the start.
    pub fn total_requests(&self) -> u64 {
        let counts = self.routes.iter().flat_map(|route| route.classes.iter());
        counts.map(|count| count.load(Relaxed)).sum()
    }

    /// Number of 5xx responses since the start.
    pub fn total_server_errors(&self) -> u64 {
        let counts = self.routes.iter().filter_map(|route| route.classes.get(4));
        counts.map(|count| count.load(Relaxed)).sum()
    }

    /// Number of completed requests for a route.
    pub fn requests_for_route(&self, method: &str, path: &str) -> u64 {
        let is_it = |route: &&RouteMetrics| route.method == method && route.path == path;
        let route = self.routes.iter().find(is_it);
        route.map_or(0, |route| {
            route.classes.iter().map(|count| count.load(Relaxed)).sum()
        })
    }

    fn used_routes(&self) -> impl Iterator<Item = &RouteMetrics> {
        let is_used = |route: &&RouteMetrics| route.classes.iter().any(|count| count.load(Relaxed) > 0);
        self.routes.iter().filter(is_used)
    }

    /// Writes the request durations under the metric names that Nacos uses.
    pub fn render_nacos_metrics(&self, page: &mut MetricsWriter) {
        for route in self.used_routes() {
            let labels = [("method", route.method), ("uri", route.path)];
            page.add_summary(&names::NACOS_HTTP, &labels, &route.duration.read());
        }
    }

    /// Writes the HTTP metrics. Routes without any request are omitted.
    pub fn render(&self, page: &mut MetricsWriter) {
        for route in self.used_routes() {
            for (count, class) in route.classes.iter().zip(["1xx", "2xx", "3xx", "4xx", "5xx"]) {
                let count = count.load(Relaxed);
                if count > 0 {
                    let labels = [("method", route.method), ("path", route.path), ("status", class)];
                    page.add_integer(&names::HTTP_REQUESTS, &labels, count);
                }
            }
        }
        for route in self.used_routes() {
            let labels = [("method", route.method), ("path", route.path)];
            page.add_histogram(&names::HTTP_DURATION, &labels, &route.duration.read());
        }
        page.add_integer(&names::HTTP_IN_FLIGHT, &[], self.in_flight.load(Relaxed));
        page.add_integer(&names::HTTP_CONNECTIONS, &[], self.connections.load(Relaxed));
        page.add_integer(&names::HTTP_CONNECTIONS_REFUSED, &[], self.refused.load(Relaxed));
        page.add_integer(&names::HTTP_ACCEPT_ERRORS, &[], self.accept_errors.load(Relaxed));
        page.add_integer(&names::HTTP_PANICS, &[], self.panics.load(Relaxed));
    }
}
