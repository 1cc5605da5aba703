//! Distinguishes a proxy restart from the shutdown of the applications behind it.
//!
//! Both close connections without a deregistration. So the instances of such a connection are held for
//! [`FAILURE_DETECTION_WINDOW`]. If more than half of the proxy's connections close within that time, the proxy has
//! failed, and the instances are retained for [`INSTANCE_RETENTION`]. A node that had only one connection from the
//! proxy cannot tell, and follows the other nodes.

use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// Time within which connections count as having closed together.
const FAILURE_DETECTION_WINDOW: Duration = Duration::from_secs(2);
/// Minimum number of closed connections that indicates a proxy failure. Fewer are enough if no connection
/// remains open, as in a small deployment.
const CLOSED_CONNECTIONS_MIN: usize = 50;
/// Maximum time for which instances are retained after a proxy failure.
const INSTANCE_RETENTION: Duration = Duration::from_secs(60);
/// Maximum amount by which one tick advances the detector's clock. While the process is paused, clients have
/// no chance to reconnect.
const CLOCK_STEP_MAX: Duration = Duration::from_millis(500);

/// Tracks the connections from configured proxies. Its size is bounded by the open and recently closed connections.
#[derive(Debug, Default)]
pub struct ProxyFailureDetector {
    /// Running time of the process, as accumulated by [`ProxyFailureDetector::advance_time`].
    now: Duration,
    proxies: HashMap<IpAddr, Proxy>,
}

#[derive(Debug, Default)]
struct Proxy {
    open: usize,
    /// True if the last open connection has closed within the window.
    is_suspected: bool,
    /// Close times of the connections within the window, oldest first.
    close_times: VecDeque<Duration>,
    /// Recently closed connections that have not been attributed to a proxy failure.
    recently_closed: VecDeque<(Duration, Arc<str>)>,
    /// Connections that closed in a proxy failure, oldest first.
    retained: VecDeque<(Duration, Arc<str>)>,
}

impl ProxyFailureDetector {
    /// Records a new connection from a proxy.
    pub fn on_connection_opened(&mut self, proxy: IpAddr) {
        self.proxies.entry(proxy).or_default().open += 1;
    }

    /// Records a closed connection from a proxy. `lost` is the connection ID, or `None` if the client deregistered
    /// first.
    pub fn on_connection_closed(&mut self, proxy: IpAddr, lost: Option<Arc<str>>) {
        let proxy = self.proxies.entry(proxy).or_default();
        proxy.open = proxy.open.saturating_sub(1);
        let Some(connection) = lost else { return };
        proxy.close_times.push_back(self.now);
        proxy.recently_closed.push_back((self.now, connection));
        let ended = proxy.close_times.len();
        let open = proxy.open;
        if (ended >= CLOSED_CONNECTIONS_MIN && ended > open) || (ended > 1 && open == 0) {
            proxy.retained.append(&mut proxy.recently_closed);
        }
        proxy.is_suspected |= open == 0;
    }

    /// Whether a proxy may have failed, although too few connections have closed to tell.
    pub fn needs_confirmation(&self) -> bool {
        self.proxies
            .values()
            .any(|proxy| proxy.is_suspected && !proxy.recently_closed.is_empty())
    }

    /// Records that another node has seen this proxy fail.
    pub fn confirm_failure(&mut self, proxy: IpAddr) {
        if let Some(proxy) = self.proxies.get_mut(&proxy).filter(|proxy| proxy.is_suspected) {
            proxy.retained.append(&mut proxy.recently_closed);
        }
    }

    /// Advances the time. Returns the connections whose instances must be removed now.
    pub fn advance_time(&mut self, passed: Duration) -> Vec<Arc<str>> {
        self.now += passed.min(CLOCK_STEP_MAX);
        let now = self.now;
        let mut over = Vec::new();
        self.proxies.retain(|_, proxy| {
            let old = proxy
                .close_times
                .partition_point(|at| *at + FAILURE_DETECTION_WINDOW <= now);
            proxy.close_times.drain(..old);
            proxy.is_suspected &= !proxy.close_times.is_empty();
            for (connections, time) in [
                (&mut proxy.recently_closed, FAILURE_DETECTION_WINDOW),
                (&mut proxy.retained, INSTANCE_RETENTION),
            ] {
                let old = connections.partition_point(|(at, _)| *at + time <= now);
                over.extend(connections.drain(..old).map(|(_, connection)| connection));
            }
            proxy.open + proxy.close_times.len() + proxy.retained.len() > 0
        });
        over
    }

    /// Stops retaining instances. Returns the connections whose instances must be removed now.
    pub fn release_retained_connections(&mut self) -> Vec<Arc<str>> {
        let kept = self
            .proxies
            .values_mut()
            .flat_map(|proxy| proxy.retained.drain(..));
        kept.map(|(_, connection)| connection).collect()
    }

    /// The connections whose instances are retained after a proxy failure.
    pub fn retained_connections(&self) -> impl Iterator<Item = &Arc<str>> {
        let kept = self.proxies.values().flat_map(|proxy| &proxy.retained);
        kept.map(|(_, connection)| connection)
    }

    /// The proxies that have failed within the last minute.
    pub fn failed_proxies(&self) -> impl Iterator<Item = IpAddr> {
        let failed = self
            .proxies
            .iter()
            .filter(|(_, proxy)| !proxy.retained.is_empty());
        failed.map(|(address, _)| *address)
    }
}
