//! The DNS view of the instances of a service: addresses, and hosts with port and weight.
//!
//! Each list is sorted by a hash that is the same on all nodes, and is read as a ring. If the full list does not fit in
//! a response, a client gets the subset that starts at the hash of its own address. That subset is the same on every
//! node, and adding or removing an instance moves at most one other instance into or out of it.

use std::cmp::Reverse;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::LazyLock;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::model::{ServiceKey, address, dns};

use super::super::view::View;

/// A snapshot of a service for DNS queries.
#[derive(Debug)]
pub struct DnsService {
    /// Key of the service.
    pub key: ServiceKey,
    /// Computed lazily by the first DNS query after the registry is unlocked, because it takes milliseconds for a large
    /// service.
    targets: LazyLock<Targets, Box<dyn FnOnce() -> Targets + Send>>,
}

/// The instances that may receive traffic. The lists contain no duplicates.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Targets {
    /// IPv4 addresses, for A records.
    pub v4: Box<[Ipv4Addr]>,
    /// IPv6 addresses, for AAAA records.
    pub v6: Box<[Ipv6Addr]>,
    /// Hosts with port and weight, for SRV records.
    pub ports: Box<[SrvTarget]>,
}

/// The content of an SRV record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SrvTarget {
    /// The host of the instance.
    pub host: Host,
    /// The port of the instance.
    pub port: u16,
    /// The instance weight times 100, from 1 to 65,535.
    pub weight: u16,
}

/// The host with which an instance is registered.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Host {
    /// An IP address.
    Address(IpAddr),
    /// A valid DNS host name, without a trailing dot.
    Name(Box<str>),
}

impl DnsService {
    pub(super) fn new(key: ServiceKey, view: View) -> DnsService {
        DnsService {
            key,
            targets: LazyLock::new(Box::new(move || Targets::from_view(&view))),
        }
    }

    /// Returns the instances that may receive traffic. Do not call this while holding the registry lock.
    pub fn targets(&self) -> &Targets {
        &self.targets
    }
}

impl Targets {
    /// Selects the DNS targets from a view. The protection threshold is already applied in `view`. As in an SDK,
    /// instances are then filtered by health and weight.
    fn from_view(view: &View) -> Targets {
        let serving = view.hosts.iter();
        let serving = serving.filter(|(_, seen)| seen.healthy && !seen.instance.is_offline());
        let mut ports: Vec<SrvTarget> = serving
            .filter_map(|(endpoint, seen)| {
                Some(SrvTarget {
                    host: Host::parse(&endpoint.ip)?,
                    port: endpoint.port,
                    // The cast of the weight to `u16` saturates instead of overflowing.
                    weight: ((seen.instance.weight * 100.0).round() as u16).max(1),
                })
            })
            .collect();
        // An instance may be registered in several clusters or with several spellings. Keep the highest weight.
        ports.sort_by_cached_key(|target| (target.ring_position(), Reverse(target.weight)));
        ports.dedup_by_key(|target| target.ring_position());
        let mut v4 = Vec::new();
        let mut v6 = Vec::new();
        for target in &ports {
            match target.host {
                Host::Address(IpAddr::V4(address)) => v4.push(address),
                Host::Address(IpAddr::V6(address)) => v6.push(address),
                Host::Name(_) => {}
            }
        }
        Targets {
            v4: sort_into_ring(v4),
            v6: sort_into_ring(v6),
            ports: ports.into(),
        }
    }
}

impl Host {
    /// Parses an IP address or host name. Returns `None` if the host name is not valid in DNS.
    pub fn parse(text: &str) -> Option<Host> {
        if let Some(address) = address::parse_ip(text) {
            return Some(Host::Address(address));
        }
        let name = text.strip_suffix('.').unwrap_or(text);
        (name.len() <= dns::NAME_MAX && dns::has_valid_labels(name)).then(|| Host::Name(name.into()))
    }
}

/// An item on a hash ring.
pub trait RingItem {
    /// Returns the position of the item on the ring.
    fn ring_position(&self) -> u64;
}

impl<Address: Copy + Into<IpAddr>> RingItem for Address {
    fn ring_position(&self) -> u64 {
        hash((*self).into(), 0)
    }
}

impl RingItem for SrvTarget {
    fn ring_position(&self) -> u64 {
        let seed = u64::from(self.port);
        match &self.host {
            Host::Address(address) => hash(*address, seed),
            Host::Name(name) => xxh3_64_with_seed(name.to_ascii_lowercase().as_bytes(), seed),
        }
    }
}

/// Returns all indexes of a list in [`Targets`], starting with those that this client gets if the response is
/// truncated.
pub fn ring_indexes_for_client(requester: IpAddr, ring: &[impl RingItem]) -> impl Iterator<Item = usize> {
    // Use a seed that no ring item uses, so that a client that is also an instance does not always get its
    // own address.
    let place = hash(requester, u64::MAX);
    let start = ring.partition_point(|item| item.ring_position() < place);
    (start..ring.len()).chain(0..start)
}

fn sort_into_ring<Address: RingItem + PartialEq>(mut addresses: Vec<Address>) -> Box<[Address]> {
    addresses.sort_by_cached_key(RingItem::ring_position);
    addresses.dedup();
    addresses.into()
}

fn hash(address: IpAddr, seed: u64) -> u64 {
    let address = match address {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    };
    xxh3_64_with_seed(&address.octets(), seed)
}
