//! Uses the metrics of the nodes to check that they have the same state. Nodes compare state digests once a second.

use std::net::SocketAddr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio::time::{Instant, sleep};

use crate::api::{Client, Outcome, Reply};
use crate::node::POLL_INTERVAL;
use crate::verdict::Report;

const STATE_DIVERGENCE_METRIC: &str = "rnacos_state_differs";
const LAST_COMPARISON_METRIC: &str = "rnacos_state_compared_timestamp_seconds";

/// Seconds within which a state divergence must be reported. A node reports it after two digest comparisons have found
/// it.
const DIVERGENCE_DETECTION_TIMEOUT_S: f64 = 3.0;

/// Returns the number of members whose state differs from this node's, and the Unix time of its last comparison.
/// Returns `None` if the node does not report these metrics.
pub async fn divergence_metrics(address: SocketAddr) -> Option<(u64, f64)> {
    let mut client = Client::new(address, Duration::from_secs(5));
    let Outcome::Done(Reply { status: 200, body }) = client.call("GET", "/metrics").await else {
        return None;
    };
    let number = |name: &str| {
        let mut lines = body.lines();
        lines.find_map(|line| line.strip_prefix(name)?.trim().parse::<f64>().ok())
    };
    Some((
        number(STATE_DIVERGENCE_METRIC)? as u64,
        number(LAST_COMPARISON_METRIC)?,
    ))
}

/// Checks a cluster without faults: every node must have compared its state digest with its peers after this
/// call began, and found no difference.
pub async fn check_consistency(addresses: &[SocketAddr], timeout: Duration, report: &mut Report) {
    let started = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let enough = started.as_secs_f64() + DIVERGENCE_DETECTION_TIMEOUT_S;
    let deadline = Instant::now() + timeout;
    for (place, address) in addresses.iter().enumerate() {
        let mut output = divergence_metrics(*address).await;
        if output.is_none() {
            report.add_measurement("data compared", "the nodes export no state digest metrics");
            return;
        }
        while output.is_none_or(|(_, compared)| compared < enough) && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
            output = divergence_metrics(*address).await;
        }
        let node = place + 1;
        match output {
            Some((0, compared)) if compared >= enough => {}
            Some((0, _)) | None => {
                report.add_violation(format!(
                    "node {node} has not compared its data with other members"
                ));
            }
            Some((count, _)) => report.add_violation(format!(
                "node {node} reports that its data differs from other members (count: {count})"
            )),
        }
    }
}
