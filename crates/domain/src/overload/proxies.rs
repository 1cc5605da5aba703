//! Tells the restart of a proxy from the end of the applications behind it.
//!
//! Both end connections without a deregistration. So the instances of such a connection are held for [`WINDOW`]. If more
//! than half of the proxy's connections end within that time, the proxy has failed, and they stay for [`KEPT`].

use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// Time within which connections count as having ended together.
const WINDOW: Duration = Duration::from_secs(2);
/// Fewer connections than this are taken for the failure of a proxy only if no other one is left, as on a small site.
const ENDED_MIN: usize = 50;
/// Longest time for which instances are kept after a failure.
const KEPT: Duration = Duration::from_secs(60);
/// Most time that passes in one step. A process that has stood still has given clients no time to return.
const STEP_MAX: Duration = Duration::from_millis(500);

/// The connections from named proxies. Its size follows from the connections that are open or have ended lately.
#[derive(Debug, Default)]
pub struct Proxies {
    /// Time for which the process has run, by [`Proxies::advance`].
    now: Duration,
    proxies: HashMap<IpAddr, Proxy>,
}

#[derive(Debug, Default)]
struct Proxy {
    open: usize,
    /// When connections have ended within the window, oldest first.
    ended: VecDeque<Duration>,
    /// Those of them that are not kept yet.
    held: VecDeque<(Duration, Arc<str>)>,
    /// Connections that have ended in a failure, oldest first.
    kept: VecDeque<(Duration, Arc<str>)>,
}

impl Proxies {
    /// A connection from a proxy has begun.
    pub fn opened(&mut self, proxy: IpAddr) {
        self.proxies.entry(proxy).or_default().open += 1;
    }

    /// A connection from a proxy has ended. `lost` is its id, unless its client has deregistered before.
    pub fn ended(&mut self, proxy: IpAddr, lost: Option<Arc<str>>) {
        let proxy = self.proxies.entry(proxy).or_default();
        proxy.open = proxy.open.saturating_sub(1);
        let Some(connection) = lost else { return };
        proxy.ended.push_back(self.now);
        proxy.held.push_back((self.now, connection));
        let (ended, open) = (proxy.ended.len(), proxy.open);
        if (ended >= ENDED_MIN && ended > open) || (ended > 1 && open == 0) {
            proxy.kept.append(&mut proxy.held);
        }
    }

    /// Lets time pass. Returns the connections whose instances must be removed now.
    pub fn advance(&mut self, passed: Duration) -> Vec<Arc<str>> {
        self.now += passed.min(STEP_MAX);
        let (now, mut over) = (self.now, Vec::new());
        self.proxies.retain(|_, proxy| {
            let old = proxy.ended.partition_point(|at| *at + WINDOW <= now);
            proxy.ended.drain(..old);
            for (connections, time) in [(&mut proxy.held, WINDOW), (&mut proxy.kept, KEPT)] {
                let old = connections.partition_point(|(at, _)| *at + time <= now);
                over.extend(connections.drain(..old).map(|(_, connection)| connection));
            }
            proxy.open + proxy.ended.len() + proxy.kept.len() > 0
        });
        over
    }

    /// Ends all keeping. Returns the connections whose instances must be removed now.
    pub fn give_up(&mut self) -> Vec<Arc<str>> {
        let kept = self.proxies.values_mut().flat_map(|proxy| proxy.kept.drain(..));
        kept.map(|(_, connection)| connection).collect()
    }

    /// The connections whose instances are kept after a failure.
    pub fn kept(&self) -> impl Iterator<Item = &Arc<str>> {
        let kept = self.proxies.values().flat_map(|proxy| &proxy.kept);
        kept.map(|(_, connection)| connection)
    }

    /// The proxies that have failed within the last minute.
    pub fn failed(&self) -> impl Iterator<Item = IpAddr> {
        let failed = self.proxies.iter().filter(|(_, proxy)| !proxy.kept.is_empty());
        failed.map(|(address, _)| *address)
    }
}
