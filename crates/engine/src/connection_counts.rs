//! Counts open connections per client address.
//!
//! A single application that leaks connections can exhaust a port's connection limit. Above the limit, a port
//! therefore accepts 10% more connections from addresses with few connections. Below the limit no connection
//! is rejected, because a whole fleet may be behind one address.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use storage::RandomSeedHashBuilder;

/// A client address with fewer connections than this may exceed the port's connection limit by 10%.
const HEADROOM_CONNECTIONS_PER_ADDRESS: usize = 100;

/// Number of open connections per address. Addresses without connections have no entry.
#[derive(Debug, Default)]
pub struct ConnectionsByAddress(Mutex<HashMap<IpAddr, usize, RandomSeedHashBuilder>>);

/// Guard that counts a connection until it is dropped.
#[derive(Debug)]
pub struct CountedConnection {
    addresses: Arc<ConnectionsByAddress>,
    address: IpAddr,
    /// Number of connections from the address when this one was opened, including this one.
    number: usize,
}

impl ConnectionsByAddress {
    /// Counts a new connection from this client address until the returned guard is dropped.
    pub fn track(self: &Arc<Self>, address: IpAddr) -> CountedConnection {
        let address = address.to_canonical();
        let mut counts = self.0.lock();
        let count = counts.entry(address).or_default();
        *count += 1;
        CountedConnection {
            addresses: Arc::clone(self),
            address,
            number: *count,
        }
    }
}

impl CountedConnection {
    /// The remote address of the connection.
    pub fn address(&self) -> IpAddr {
        self.address
    }

    /// Position of this connection among the open connections from its client address, starting at 1. It is assigned on
    /// accept, and capped at the current number of those connections.
    pub fn rank(&self) -> usize {
        let count = self.addresses.0.lock().get(&self.address).copied();
        self.number.min(count.unwrap_or_default())
    }

    /// The connection limit that applies to this connection on a port with the limit `max`.
    pub fn effective_limit(&self, max: usize) -> usize {
        if self.number <= HEADROOM_CONNECTIONS_PER_ADDRESS {
            limit_with_headroom(max)
        } else {
            max
        }
    }
}

impl Drop for CountedConnection {
    fn drop(&mut self) {
        let mut counts = self.addresses.0.lock();
        match counts.get_mut(&self.address) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(counts.remove(&self.address)),
        }
    }
}

/// Returns the connection limit plus the 10% headroom for addresses with few connections.
pub fn limit_with_headroom(max: usize) -> usize {
    max.saturating_add(max / 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headroom_is_reserved_for_addresses_with_few_connections() {
        let addresses = Arc::new(ConnectionsByAddress::default());
        let leaking = IpAddr::from([10, 0, 0, 1]);
        let other = IpAddr::from([10, 0, 0, 2]);
        let mut leaked: Vec<_> = (0..HEADROOM_CONNECTIONS_PER_ADDRESS)
            .map(|_| addresses.track(leaking))
            .collect();
        let last = addresses.track(leaking);
        assert_eq!(
            (last.effective_limit(1_000), last.rank()),
            (1_000, HEADROOM_CONNECTIONS_PER_ADDRESS + 1)
        );
        assert_eq!(addresses.track(other).effective_limit(1_000), 1_100);
        leaked.clear();
        assert_eq!(last.rank(), 1);
        drop(last);
        assert!(addresses.0.lock().is_empty());
    }
}
