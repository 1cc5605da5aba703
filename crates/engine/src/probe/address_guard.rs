//! Decides which addresses health checks may contact.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::ops::RangeInclusive;

use domain::model::Subnet;

/// Cloud metadata services, which give credentials to any process on the machine. Link-local ones are rejected anyway.
const CLOUD_METADATA_ADDRESSES: [IpAddr; 4] = [
    // Metadata service of Alibaba Cloud.
    IpAddr::V4(Ipv4Addr::new(100, 100, 100, 200)),
    // Metadata service of Oracle Cloud.
    IpAddr::V4(Ipv4Addr::new(192, 0, 0, 192)),
    // Platform service (WireServer) of Azure.
    IpAddr::V4(Ipv4Addr::new(168, 63, 129, 16)),
    // IPv6 metadata service of AWS.
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254)),
];

/// Decides which addresses health checks may contact. Only addresses that can belong to an instance on another machine
/// are allowed. Loopback, link-local, multicast and unspecified addresses and cloud metadata services are rejected.
#[derive(Clone, Debug)]
pub struct AddressGuard {
    /// Networks that are always allowed.
    allowed: Vec<Subnet>,
    /// Ports that may be contacted.
    ports: Vec<RangeInclusive<u16>>,
}

impl Default for AddressGuard {
    fn default() -> AddressGuard {
        AddressGuard::new(Vec::new(), vec![1..=u16::MAX])
    }
}

impl AddressGuard {
    /// Creates a guard that allows these networks in addition to the defaults, and only these ports.
    pub fn new(allowed: Vec<Subnet>, ports: Vec<RangeInclusive<u16>>) -> AddressGuard {
        AddressGuard { allowed, ports }
    }

    /// True if a health check may contact this port at any address.
    pub fn allows_port(&self, port: u16) -> bool {
        port != 0 && self.ports.iter().any(|ports| ports.contains(&port))
    }

    /// True if a health check may contact this address. Resolve host names first, and connect to exactly the address
    /// that was checked here.
    pub fn allows_address(&self, address: IpAddr, port: u16) -> bool {
        let address = address.to_canonical();
        if !self.allows_port(port) {
            return false;
        }
        if self.allowed.iter().any(|network| network.contains(address)) {
            return true;
        }
        let inner = match address {
            IpAddr::V6(address) => embedded_ipv4(address),
            IpAddr::V4(_) => None,
        };
        is_remote_address(address) && inner.is_none_or(is_remote_address)
    }
}

fn is_remote_address(address: IpAddr) -> bool {
    if CLOUD_METADATA_ADDRESSES.contains(&address) || address.is_unspecified() || address.is_loopback() {
        return false;
    }
    match address {
        IpAddr::V4(v4) => {
            !(v4.is_link_local() || v4.is_multicast() || v4.is_broadcast() || v4.octets().starts_with(&[0]))
        }
        IpAddr::V6(v6) => !(v6.is_unicast_link_local() || v6.is_multicast()),
    }
}

/// The IPv4 address that a translator or tunnel would reach for this IPv6 address (RFC 6052 §2.1, RFC 3056 §2, and the
/// deprecated IPv4-compatible addresses of RFC 4291 §2.5.5.1).
fn embedded_ipv4(address: Ipv6Addr) -> Option<IpAddr> {
    let last_four = |[.., a, b, c, d]: [u8; 16]| Ipv4Addr::new(a, b, c, d);
    let bytes = address.octets();
    match address.segments() {
        [0x64, 0xff9b, 0, 0, 0, 0, ..] | [0, 0, 0, 0, 0, 0, ..] => Some(last_four(bytes).into()),
        [0x2002, ..] => {
            let [_, _, a, b, c, d, ..] = bytes;
            Some(Ipv4Addr::new(a, b, c, d).into())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allows_address(guard: &AddressGuard, address: &str) -> bool {
        guard.allows_address(address.parse().expect("an address"), 80)
    }

    #[test]
    fn loopback_link_local_and_metadata_addresses_are_rejected_in_all_notations() {
        let guard = AddressGuard::default();
        for rejected in [
            "127.0.0.1",
            "127.8.8.8",
            "0.0.0.0",
            "0.1.2.3",
            "169.254.169.254",
            "100.100.100.200",
            "192.0.0.192",
            "168.63.129.16",
            "224.0.0.1",
            "255.255.255.255",
            "::",
            "::1",
            "::ffff:127.0.0.1",
            "::ffff:169.254.169.254",
            "::127.0.0.1",
            "64:ff9b::169.254.169.254",
            "2002:a9fe:a9fe::1",
            "2002:7f00:1::",
            "fe80::1",
            "ff02::1",
            "fd00:ec2::254",
        ] {
            assert!(!allows_address(&guard, rejected), "{rejected}");
        }
        for other_machine in [
            "10.0.0.1",
            "192.168.1.1",
            "172.16.0.9",
            "100.64.0.1",
            "8.8.8.8",
            "::ffff:10.0.0.1",
            "fd00::1",
            "2001:db8::1",
        ] {
            assert!(allows_address(&guard, other_machine), "{other_machine}");
        }
    }

    #[test]
    fn configured_networks_and_ports_apply() {
        let networks =
            ["127.0.0.0/8", "fe80::/10", "169.254.7.7"].map(|text| text.parse().expect("a network"));
        let guard = AddressGuard::new(networks.into(), vec![80..=80, 8_000..=8_999]);
        for allowed in ["127.0.0.1", "127.255.0.1", "fe80::1", "169.254.7.7", "10.0.0.1"] {
            assert!(allows_address(&guard, allowed), "{allowed}");
        }
        for rejected in ["169.254.169.254", "::1", "128.0.0.0.0"] {
            assert!(rejected.parse::<IpAddr>().is_err() || !allows_address(&guard, rejected));
        }
        let at = |port| guard.allows_address(IpAddr::from([10, 0, 0, 1]), port);
        assert!(at(8_000) && at(8_999) && !at(7_999) && !at(9_000) && !at(0) && !at(22));
    }
}
