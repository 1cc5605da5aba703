//! Free ports for servers that stop and start again.

/// Returns a free port. The port 1,000 above it, where SDKs expect gRPC, is reserved as well.
pub fn next_free_port() -> u16 {
    harness::ports::free_port_pair().expect("a free port")
}
