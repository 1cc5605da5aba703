//! Reads metrics of a server in the Prometheus text format.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::time::timeout;

use crate::http::{Connection, write_request};

/// Timeout of a request for `/metrics`.
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(10);

/// Sum of a metric over all its labels, from the server's `/metrics`; `None` if it does not exist.
pub async fn fetch_metric(address: SocketAddr, name: &str) -> Option<f64> {
    metric_sum(&metrics_text(address).await?, name)
}

/// Fetches the server's `/metrics` as text; `None` if it is unavailable.
pub async fn metrics_text(address: SocketAddr) -> Option<String> {
    let mut request = Vec::new();
    write_request(&mut request, "GET", &address.to_string(), "/metrics");
    let mut connection = timeout(SCRAPE_TIMEOUT, Connection::open(address))
        .await
        .ok()?
        .ok()?;
    let response = timeout(SCRAPE_TIMEOUT, connection.exchange(&request))
        .await
        .ok()?
        .ok()?;
    if response.status != 200 {
        return None;
    }
    Some(response.text())
}

/// Sums a metric over all its label sets in Prometheus exposition text.
#[must_use]
pub fn metric_sum(text: &str, name: &str) -> Option<f64> {
    text.lines()
        .filter_map(|line| line.strip_prefix(name)?.strip_prefix([' ', '{']).map(|_| line))
        .filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok())
        .reduce(|sum, one| sum + one)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_are_summed_across_labels() {
        let text = "# TYPE syncs counter\nsyncs{file=\"wal\"} 3\nsyncs{file=\"mark\"} 4\nsyncs_more 100\n";
        assert_eq!(metric_sum(text, "syncs"), Some(7.0));
        assert_eq!(metric_sum(text, "absent"), None);
    }
}
