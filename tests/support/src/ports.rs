//! Free ports for servers that stop and start again.

use std::net::{Ipv4Addr, TcpListener};
use std::sync::atomic::{AtomicU16, Ordering};

/// Start of the port range, which is below the ephemeral ports (32768 and up). An outgoing connection could otherwise
/// take the port of a briefly stopped server.
const FIRST_PORT: u16 = 20_000;
const PORT_COUNT: u16 = 12_000;

/// Number of ports that were tried in this process.
static TRIED_PORT_COUNT: AtomicU16 = AtomicU16::new(0);

/// Returns a free port, never the same one twice. Each process starts at a different port, so that parallel test
/// processes rarely collide.
pub fn next_free_port() -> u16 {
    let skip = std::process::id().wrapping_mul(37) % u32::from(PORT_COUNT);
    let skip = u16::try_from(skip).expect("less than the count");
    loop {
        let tried = TRIED_PORT_COUNT.fetch_add(1, Ordering::Relaxed);
        assert!(tried < PORT_COUNT, "no port is free");
        let port = FIRST_PORT + (skip + tried) % PORT_COUNT;
        if TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok() {
            return port;
        }
    }
}
