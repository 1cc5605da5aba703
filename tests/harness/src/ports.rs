//! Finds free port pairs: an HTTP port, and the gRPC port 1,000 above it.

use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::sync::atomic::{AtomicUsize, Ordering};

/// Difference between the gRPC port and the HTTP port, as in Nacos clients.
pub const GRPC_OFFSET: u16 = 1000;

/// First port of each HTTP port range, in thousands (20 means 20000 to 20999). The gRPC ports use the odd thousands.
/// All are below the kernel's ephemeral port range, which begins at 32768, so no client connection takes them.
const PORT_RANGE_THOUSANDS: [u16; 5] = [20, 22, 24, 26, 28];

/// Number of ports that were tried in this process.
static TRIED_PORT_COUNT: AtomicUsize = AtomicUsize::new(0);

/// Returns `count` HTTP ports that are free at the moment, together with their gRPC ports.
///
/// A port appears free until its server has started. Each search therefore continues where the last one ended, and the
/// first starts at an offset derived from the process ID, which keeps concurrent runs apart. Fails if no port is left.
pub fn free_port_pairs(count: usize) -> io::Result<Vec<u16>> {
    let total = PORT_RANGE_THOUSANDS.len() * 1000;
    let skip = (std::process::id() as usize).wrapping_mul(37) % total;
    let next = || {
        let place = (skip + TRIED_PORT_COUNT.fetch_add(1, Ordering::Relaxed)) % total;
        PORT_RANGE_THOUSANDS[place / 1000] * 1000 + (place % 1000) as u16
    };
    let found: Vec<u16> = std::iter::repeat_with(next)
        .take(total)
        .filter(|port| is_port_pair_free(*port))
        .take(count)
        .collect();
    if found.len() < count {
        return Err(io::Error::new(
            io::ErrorKind::AddrInUse,
            "no free pair of ports between 20000 and 29999",
        ));
    }
    Ok(found)
}

/// Returns one HTTP port; see [`free_port_pairs`].
pub fn free_port_pair() -> io::Result<u16> {
    Ok(free_port_pairs(1)?[0])
}

fn is_port_pair_free(http: u16) -> bool {
    [http, http + GRPC_OFFSET]
        .iter()
        .all(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pair_with_used_port_is_not_free() {
        let first = free_port_pairs(1).expect("free ports")[0];
        let _grpc = TcpListener::bind((Ipv4Addr::LOCALHOST, first + GRPC_OFFSET)).expect("was free");
        assert!(!is_port_pair_free(first));
    }

    #[test]
    fn pair_is_allocated_once() {
        let (first, more) = (
            free_port_pairs(1).expect("free ports")[0],
            free_port_pairs(3).expect("free ports"),
        );
        assert!(!more.contains(&first), "{first} in {more:?}");
        assert_eq!(more.len(), 3);
    }
}
