//! Ranges of IP addresses.

use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;

/// A range of addresses with a common prefix, such as `10.0.0.0/8` or `fd00::/8`, or a single address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Subnet(IpNet);

/// The string is not a valid address range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected an IP address or a CIDR range such as 127.0.0.0/8")]
pub struct InvalidSubnet;

impl FromStr for Subnet {
    type Err = InvalidSubnet;

    fn from_str(text: &str) -> Result<Subnet, InvalidSubnet> {
        let network = match text.parse::<IpAddr>() {
            Ok(address) => IpNet::from(address),
            Err(_) => text.parse().map_err(|_cause| InvalidSubnet)?,
        };
        // `::ffff:10.0.0.1` is the IPv4-mapped form of `10.0.0.1`, with a 96-bit prefix before the address.
        let network = match (
            network.addr().to_canonical(),
            network.prefix_len().checked_sub(96),
        ) {
            (address @ IpAddr::V4(_), Some(bits)) => {
                IpNet::new(address, bits).map_err(|_cause| InvalidSubnet)?
            }
            _ => network,
        };
        Ok(Subnet(network))
    }
}

impl Subnet {
    /// Whether the range has only one address.
    pub fn is_single_address(&self) -> bool {
        self.0.prefix_len() == self.0.max_prefix_len()
    }

    /// Returns whether the address is in the range.
    pub fn contains(&self, address: IpAddr) -> bool {
        match self.0 {
            IpNet::V4(_) => self.0.contains(&address.to_canonical()),
            IpNet::V6(_) => self.0.contains(&address),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subnets_parse_and_match_by_prefix() {
        for wrong in [
            "",
            "x",
            "10.0.0.0/33",
            "10.0.0.0/",
            "::/129",
            "10.0.0.0/8/8",
            "10.0.0",
        ] {
            assert_eq!(wrong.parse::<Subnet>(), Err(InvalidSubnet), "{wrong:?}");
        }
        let all: Subnet = "0.0.0.0/0".parse().expect("a network");
        assert!(all.contains(IpAddr::from([1, 2, 3, 4])) && !all.contains(IpAddr::from([0; 16])));
        let some: Subnet = "10.1.0.0/15".parse().expect("a network");
        assert!(
            some.contains(IpAddr::from([10, 0, 255, 255])) && !some.contains(IpAddr::from([10, 2, 0, 0]))
        );
        assert_eq!("::ffff:10.1.0.0/111".parse(), Ok(some));
        assert!(some.contains("::ffff:10.1.2.3".parse().expect("an address")));
        let one: Subnet = "fe80::1".parse().expect("a network");
        assert!(one.contains("fe80::1".parse().expect("an address")));
        assert!(!one.contains("fe80::2".parse().expect("an address")));
    }
}
