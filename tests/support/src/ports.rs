//! Free ports for servers that stop and start again.

use std::net::{Ipv4Addr, TcpListener};
use std::sync::atomic::{AtomicU16, Ordering};

/// The range lies below 32768, where the ports of outgoing connections begin. One of these could otherwise take the port
/// of a server that is stopped for a moment.
const FIRST: u16 = 20_000;
const COUNT: u16 = 12_000;

/// Number of ports that were tried in this process.
static TRIED: AtomicU16 = AtomicU16::new(0);

/// Returns a free port, and never the same one twice. The first one depends on the process, so that tests that run side
/// by side rarely meet.
pub fn free() -> u16 {
    let skip = std::process::id().wrapping_mul(37) % u32::from(COUNT);
    let skip = u16::try_from(skip).expect("less than the count");
    loop {
        let tried = TRIED.fetch_add(1, Ordering::Relaxed);
        assert!(tried < COUNT, "no port is free");
        let port = FIRST + (skip + tried) % COUNT;
        if TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok() {
            return port;
        }
    }
}
