//! Records where the node of a data directory listens, so that a command with `--data-dir` cannot reach a different
//! node.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::path::Path;

use serde::{Deserialize, Serialize};

/// Name of the address file in the data directory.
const ADDRESS_FILE_NAME: &str = "address";

/// The addresses of a running node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeAddress {
    /// Address of the HTTP port.
    pub http: SocketAddr,
    /// The gRPC port.
    pub grpc_port: u16,
    /// ID of the process that wrote the file. The file of the previous run remains until a starting node replaces it.
    pid: u32,
}

/// Whether a node is running on a data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LocalNode {
    /// The node is listening at this address.
    Running(NodeAddress),
    /// No process uses the directory.
    Stopped,
    /// The directory is not readable, or the node is starting.
    Unknown,
}

impl NodeAddress {
    /// Writes the addresses of this process.
    ///
    /// # Errors
    /// The directory is not writable.
    pub fn store(directory: &Path, http: SocketAddr, grpc_port: u16) -> io::Result<()> {
        let pid = std::process::id();
        let address = NodeAddress { http, grpc_port, pid };
        fs::write(directory.join(ADDRESS_FILE_NAME), serde_json::to_vec(&address)?)
    }
}

impl LocalNode {
    /// Detects whether a node is running on a data directory by probing its lock. The lock is released immediately, so
    /// a node that is starting concurrently waits only briefly.
    pub fn from_data_dir(directory: &Path) -> LocalNode {
        let lock = storage::Paths {
            root: directory.to_owned(),
        }
        .lock_file();
        match File::open(&lock).map(|file| file.try_lock_shared()) {
            Ok(Err(TryLockError::WouldBlock)) => {}
            Ok(Ok(())) => return LocalNode::Stopped,
            Err(error) if error.kind() == ErrorKind::NotFound => return LocalNode::Stopped,
            Ok(Err(TryLockError::Error(_))) | Err(_) => return LocalNode::Unknown,
        }
        let stored = fs::read(directory.join(ADDRESS_FILE_NAME)).ok();
        let address = stored.and_then(|json| serde_json::from_slice::<NodeAddress>(&json).ok());
        // Windows does not let other processes read a locked file.
        let owner = fs::read_to_string(&lock)
            .ok()
            .and_then(|pid| pid.trim().parse().ok());
        let address = address.filter(|address| owner.is_none_or(|pid: u32| pid == address.pid));
        address.map_or(LocalNode::Unknown, LocalNode::Running)
    }
}
