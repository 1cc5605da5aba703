//! Replaces the network between nodes in a simulator.

use std::io;
use std::net::SocketAddr;
use std::sync::OnceLock;

use raft::NodeId;
use tokio::io::DuplexStream;

/// Opens a connection from a node to the peer port at an address.
pub type PeerNetwork = fn(NodeId, SocketAddr) -> io::Result<DuplexStream>;

/// Once this is set, no node of the process opens a socket to a peer.
pub static PEER_NETWORK: OnceLock<PeerNetwork> = OnceLock::new();
