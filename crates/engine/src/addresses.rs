//! Counts open connections per client address.
//!
//! A single application that leaks connections can exhaust a port's connection limit. Above the limit, a port therefore
//! accepts 10% more connections from addresses that have few. Below the limit no connection is rejected, because a
//! whole fleet may be behind one address.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// An address with fewer connections than this may use the 10% headroom.
const FEW: usize = 100;

/// Number of open connections per address. Addresses without connections have no entry.
#[derive(Debug, Default)]
pub struct Addresses(Mutex<HashMap<IpAddr, usize>>);

/// Guard that counts a connection until it is dropped.
#[derive(Debug)]
pub struct Held {
    addresses: Arc<Addresses>,
    address: IpAddr,
    /// Number of connections from the address when this one was opened, including this one.
    number: usize,
}

impl Addresses {
    /// Counts a new connection.
    pub fn hold(self: &Arc<Self>, address: IpAddr) -> Held {
        let address = address.to_canonical();
        let mut counts = self.counts();
        let count = counts.entry(address).or_default();
        *count += 1;
        Held {
            addresses: Arc::clone(self),
            address,
            number: *count,
        }
    }

    fn counts(&self) -> MutexGuard<'_, HashMap<IpAddr, usize>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Held {
    /// The remote address of the connection.
    pub fn address(&self) -> IpAddr {
        self.address
    }

    /// Rank of this connection among those from its address, starting at 1. The rank only decreases when the number of
    /// connections falls below it.
    pub fn place(&self) -> usize {
        let count = self.addresses.counts().get(&self.address).copied();
        self.number.min(count.unwrap_or_default())
    }

    /// The connection limit that applies to this connection on a port with the limit `max`.
    pub fn room(&self, max: usize) -> usize {
        if self.number <= FEW { with_tenth(max) } else { max }
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        let mut counts = self.addresses.counts();
        match counts.get_mut(&self.address) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(counts.remove(&self.address)),
        }
    }
}

/// Returns the connection limit plus 10% headroom.
pub fn with_tenth(max: usize) -> usize {
    max.saturating_add(max / 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_further_tenth_is_for_addresses_with_few_connections() {
        let addresses = Arc::new(Addresses::default());
        let (leaking, other) = (IpAddr::from([10, 0, 0, 1]), IpAddr::from([10, 0, 0, 2]));
        let mut leaked: Vec<_> = (0..FEW).map(|_| addresses.hold(leaking)).collect();
        let last = addresses.hold(leaking);
        assert_eq!((last.room(1_000), last.place()), (1_000, FEW + 1));
        assert_eq!(addresses.hold(other).room(1_000), 1_100);
        leaked.clear();
        assert_eq!(last.place(), 1);
        drop(last);
        assert!(addresses.counts().is_empty());
    }
}
