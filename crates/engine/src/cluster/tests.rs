//! Tests with several nodes over loopback sockets. Instead of sleeping, they wait up to [`support::TEST_TIMEOUT`] for a
//! node to reach the expected state.

mod clone_detection;
mod links;
mod malicious_peers;
mod messages;
mod rejections;
mod support;
