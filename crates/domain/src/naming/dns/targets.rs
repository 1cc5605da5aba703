//! The instances of a service as DNS shows them: addresses, and hosts with port and weight.
//!
//! Each list is sorted by a hash that all nodes share, and is read as a ring. If a message cannot hold a whole list, an
//! asker gets the part that begins at the hash of its own address. That part is the same on every node, and an instance
//! that comes or goes moves at most one other in or out of it.

use std::cmp::Reverse;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::LazyLock;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::model::{ServiceKey, address, dns};

use super::super::view::View;

/// One state of a service.
#[derive(Debug)]
pub struct DnsService {
    /// The service.
    pub key: ServiceKey,
    /// Made by the first reader, because it takes milliseconds for a large service, and the registry is unlocked by then.
    targets: LazyLock<Targets, Box<dyn FnOnce() -> Targets + Send>>,
}

/// The instances that may get traffic. No list has an item twice.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Targets {
    /// For A records.
    pub v4: Box<[Ipv4Addr]>,
    /// For AAAA records.
    pub v6: Box<[Ipv6Addr]>,
    /// For SRV records.
    pub ports: Box<[Target]>,
}

/// The content of an SRV record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// Where the instance is.
    pub host: Host,
    /// Its port.
    pub port: u16,
    /// Its weight times 100, from 1 to 65,535.
    pub weight: u16,
}

/// What an instance is registered with.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Host {
    /// An IP address.
    Address(IpAddr),
    /// A host name that DNS can hold, without a final dot.
    Name(Box<str>),
}

impl DnsService {
    pub(super) fn new(key: ServiceKey, view: View) -> DnsService {
        DnsService {
            key,
            targets: LazyLock::new(Box::new(move || Targets::of(&view))),
        }
    }

    /// The instances that may get traffic. Call this without the lock of the registry.
    pub fn targets(&self) -> &Targets {
        &self.targets
    }
}

impl Targets {
    /// The protection threshold is already applied in `view`. As in an SDK, health and weight decide after it.
    fn of(view: &View) -> Targets {
        let serving = view.hosts.iter();
        let serving = serving.filter(|(_, seen)| seen.healthy && !seen.instance.is_out());
        let mut ports: Vec<Target> = serving
            .filter_map(|(endpoint, seen)| {
                Some(Target {
                    host: Host::parse(&endpoint.ip)?,
                    port: endpoint.port,
                    // The conversion saturates.
                    weight: ((seen.instance.weight * 100.0).round() as u16).max(1),
                })
            })
            .collect();
        // An instance may be registered in several clusters, or in several spellings. The highest weight stays.
        ports.sort_by_cached_key(|target| (target.place(), Reverse(target.weight)));
        ports.dedup_by_key(|target| target.place());
        let (mut v4, mut v6) = (Vec::new(), Vec::new());
        for target in &ports {
            match target.host {
                Host::Address(IpAddr::V4(address)) => v4.push(address),
                Host::Address(IpAddr::V6(address)) => v6.push(address),
                Host::Name(_) => {}
            }
        }
        Targets {
            v4: ring(v4),
            v6: ring(v6),
            ports: ports.into(),
        }
    }
}

impl Host {
    /// `None` for a host name that DNS cannot hold.
    pub fn parse(text: &str) -> Option<Host> {
        if let Some(address) = address::ip(text) {
            return Some(Host::Address(address));
        }
        let name = text.strip_suffix('.').unwrap_or(text);
        (name.len() <= dns::NAME_MAX && dns::is_labels(name)).then(|| Host::Name(name.into()))
    }
}

/// An item of a ring.
pub trait Placed {
    /// Its place in the ring.
    fn place(&self) -> u64;
}

impl<Address: Copy + Into<IpAddr>> Placed for Address {
    fn place(&self) -> u64 {
        hash((*self).into(), 0)
    }
}

impl Placed for Target {
    fn place(&self) -> u64 {
        let seed = u64::from(self.port);
        match &self.host {
            Host::Address(address) => hash(*address, seed),
            Host::Name(name) => xxh3_64_with_seed(name.to_ascii_lowercase().as_bytes(), seed),
        }
    }
}

/// All positions of a list of [`Targets`], beginning with those that this asker gets if not all fit.
pub fn part_for(asker: IpAddr, ring: &[impl Placed]) -> impl Iterator<Item = usize> {
    // Another seed than that of any item, so that an instance does not always get itself.
    let place = hash(asker, u64::MAX);
    let start = ring.partition_point(|item| item.place() < place);
    (start..ring.len()).chain(0..start)
}

fn ring<Address: Placed + PartialEq>(mut addresses: Vec<Address>) -> Box<[Address]> {
    addresses.sort_by_cached_key(Placed::place);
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
