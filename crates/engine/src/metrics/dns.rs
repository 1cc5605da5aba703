//! Counters of the DNS port.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::{MetricsWriter, names};

/// Outcome of handling a DNS message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DnsOutcome {
    /// The response has records.
    Answered,
    /// The name exists, but has no record of this type.
    Empty,
    /// The name does not exist.
    Unknown,
    /// Not all SRV records fit, so the client must retry over TCP.
    Truncated,
    /// The client's address has exhausted its budget for large responses, so it must retry over TCP.
    Limited,
    /// This node is starting or stopping.
    Unavailable,
    /// The query is for another zone, or of a type that is not served.
    Refused,
    /// The message was dropped because it is not a query.
    Malformed,
    /// The message was dropped because this node is overloaded.
    Shed,
}

/// Metric label values of the DNS outcomes, in the order of the enum variants.
const OUTCOME_LABELS: [&str; 9] = [
    "answered",
    "empty",
    "unknown",
    "truncated",
    "limited",
    "unavailable",
    "refused",
    "malformed",
    "shed",
];

/// Counters of the DNS port.
#[derive(Debug, Default)]
pub struct DnsMetrics {
    udp: [AtomicU64; OUTCOME_LABELS.len()],
    tcp: [AtomicU64; OUTCOME_LABELS.len()],
    /// Open TCP connections.
    pub connections: AtomicU64,
    /// TCP connections that were evicted in favour of new ones.
    pub evicted: AtomicU64,
}

impl DnsMetrics {
    /// Counts a DNS message received over UDP.
    pub fn record_udp_query(&self, outcome: DnsOutcome) {
        self.udp[outcome as usize].fetch_add(1, Relaxed);
    }

    /// Counts a DNS message received over TCP.
    pub fn record_tcp_query(&self, outcome: DnsOutcome) {
        self.tcp[outcome as usize].fetch_add(1, Relaxed);
    }

    /// Writes the metrics. A node without a DNS port has no `counters`, and no time series.
    pub fn render(counters: Option<&DnsMetrics>, page: &mut MetricsWriter) {
        let Some(counters) = counters else {
            let families = [names::DNS_QUESTIONS, names::DNS_CONNECTIONS, names::DNS_EVICTED];
            return families.iter().for_each(|family| page.add_header(family));
        };
        for (transport, counts) in [("udp", &counters.udp), ("tcp", &counters.tcp)] {
            for (result, count) in OUTCOME_LABELS.into_iter().zip(counts) {
                let labels = [("transport", transport), ("result", result)];
                page.add_integer(&names::DNS_QUESTIONS, &labels, count.load(Relaxed));
            }
        }
        page.add_integer(&names::DNS_CONNECTIONS, &[], counters.connections.load(Relaxed));
        page.add_integer(&names::DNS_EVICTED, &[], counters.evicted.load(Relaxed));
    }
}
