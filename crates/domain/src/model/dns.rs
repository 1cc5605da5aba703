//! DNS names: label syntax, the names of IP addresses, and the namespaces exposed through DNS.

use std::fmt;
use std::io::Write as _;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::NamespaceId;

/// Maximum length of a DNS name, excluding the trailing dot (RFC 1035, 2.3.4).
pub const NAME_MAX: usize = 253;
/// Maximum length of a label, the text between two dots.
const LABEL_MAX: usize = 63;
/// The parent label of DNS names that encode an IP address, as in `10-0-0-7.addr`.
pub const ADDRESS_PARENT_LABEL: &str = "addr";

/// Whether a byte is allowed in a label. DNS itself allows any byte, but client resolvers reject special
/// characters.
pub fn is_label_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_')
}

/// Whether a string consists of dot-separated labels. The total length is not checked.
pub fn has_valid_labels(text: &str) -> bool {
    let is_label = |label: &str| (1..=LABEL_MAX).contains(&label.len()) && label.bytes().all(is_label_byte);
    text.split('.').all(is_label)
}

/// Returns the part of a DNS name before `.addr`; `None` if the name has another suffix.
pub fn strip_address_suffix(name: &str) -> Option<&str> {
    name.strip_suffix(ADDRESS_PARENT_LABEL)?.strip_suffix('.')
}

/// The DNS label that encodes an IP address: `10-0-0-7`, or 32 hexadecimal digits for IPv6.
#[derive(Clone, Copy, Debug)]
pub struct AddressLabel {
    bytes: [u8; 32],
    len: usize,
}

impl AddressLabel {
    /// The label of this address.
    pub fn from_ip(address: IpAddr) -> AddressLabel {
        let mut bytes = [0; 32];
        let mut rest = &mut bytes[..];
        let written = match address {
            IpAddr::V4(address) => {
                let [a, b, c, d] = address.octets();
                write!(rest, "{a}-{b}-{c}-{d}")
            }
            IpAddr::V6(address) => write!(rest, "{:032x}", address.to_bits()),
        };
        assert!(
            written.is_ok(),
            "the DNS label of an IP address has at most 32 bytes"
        );
        let len = 32 - rest.len();
        AddressLabel { bytes, len }
    }

    /// Parses a label into its address.
    pub fn parse(label: &str) -> Option<IpAddr> {
        let address = match label.len() {
            32 => IpAddr::V6(Ipv6Addr::from_bits(u128::from_str_radix(label, 16).ok()?)),
            _ => {
                let mut numbers = label.split('-').map(str::parse);
                let mut next = || numbers.next()?.ok();
                IpAddr::V4(Ipv4Addr::new(next()?, next()?, next()?, next()?))
            }
        };
        // Each IP address has exactly one valid label. The round trip rejects `+` signs, leading zeros and extra
        // octets.
        (AddressLabel::from_ip(address).as_bytes() == label.as_bytes()).then_some(address)
    }

    /// The label as bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes[..self.len]
    }
}

/// The namespaces whose services have names in DNS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Namespaces {
    /// All namespaces, including those created later.
    All,
    /// Only the listed namespaces.
    Only(Vec<NamespaceId>),
}

impl Namespaces {
    /// Whether a namespace is included. The ID of the default namespace is empty.
    pub fn contains(&self, id: &str) -> bool {
        match self {
            Namespaces::All => true,
            Namespaces::Only(ids) => ids.iter().any(|one| one.as_str() == id),
        }
    }
}

impl fmt::Display for Namespaces {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Namespaces::All => f.write_str("all namespaces"),
            Namespaces::Only(ids) => {
                let ids: Vec<&str> = ids.iter().map(NamespaceId::as_public_str).collect();
                let plural = if ids.len() == 1 { "" } else { "s" };
                write!(f, "namespace{plural} {}", ids.join(", "))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_has_exactly_one_label() {
        for (address, label) in [
            ("10.0.0.7", "10-0-0-7"),
            ("255.255.255.255", "255-255-255-255"),
            ("2001:db8::1", "20010db8000000000000000000000001"),
        ] {
            let address: IpAddr = address.parse().unwrap();
            assert_eq!(AddressLabel::from_ip(address).as_bytes(), label.as_bytes());
            assert_eq!(AddressLabel::parse(label), Some(address));
        }
        let signed = format!("+{}", "0".repeat(31));
        for label in [
            "",
            "10-0-0",
            "10-0-0-7-1",
            "10-0-0-07",
            "10-0-0-256",
            "10.0.0.7",
            &signed,
        ] {
            assert_eq!(AddressLabel::parse(label), None, "{label}");
        }
    }

    #[test]
    fn labels_have_1_to_63_valid_characters() {
        for text in ["a", "DEFAULT_GROUP", "com.shop.Orders-2", &"a".repeat(63)] {
            assert!(has_valid_labels(text), "{text}");
        }
        for text in [
            "",
            "a.",
            ".a",
            "a..b",
            "providers:a",
            "订单",
            "a b",
            &"a".repeat(64),
        ] {
            assert!(!has_valid_labels(text), "{text}");
        }
    }
}
