//! Simulates partitions with a TCP proxy in front of each node's gRPC port, for machines that do not allow network
//! namespaces.
//!
//! Each node advertises the address of its proxy, so all messages from peers pass through it. The proxy learns from
//! the kernel which node has connected: it finds the inode of the connecting socket in `/proc/net/tcp`, and the
//! process that has this socket open in `/proc/<pid>/fd`.
//!
//! While a direction is cut, the proxy buffers its data and forwards it after healing, like TCP over a broken link,
//! unless a node has closed the connection in the meantime. Unlike on a broken link, new connections can still be
//! established, but carry no data.

use std::collections::HashSet;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::Context as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use crate::node::NodeSpec;

/// Maximum number of bytes forwarded per chunk.
const CHUNK_BYTES: usize = 64 << 10;

/// The proxies of all nodes.
#[derive(Debug)]
pub struct PartitionProxy {
    shared: Arc<ProxyState>,
    tasks: Vec<JoinHandle<()>>,
}

#[derive(Debug)]
struct ProxyState {
    /// Directed links (source node, target node) that are currently cut.
    cut: watch::Sender<HashSet<(usize, usize)>>,
    /// PID of each node, by index.
    pids: Mutex<Vec<Option<u32>>>,
}

impl PartitionProxy {
    /// Starts a proxy for each node, and makes the node advertise its address.
    pub async fn start(specs: &mut [NodeSpec]) -> anyhow::Result<Self> {
        let (cut, _) = watch::channel(HashSet::new());
        let shared = Arc::new(ProxyState {
            cut,
            pids: Mutex::new(vec![None; specs.len()]),
        });
        let mut tasks = Vec::new();
        for (place, spec) in specs.iter_mut().enumerate() {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
                .await
                .context("failed to bind a proxy port")?;
            spec.advertised = listener.local_addr()?.to_string();
            let behind = SocketAddr::new(spec.host, spec.grpc);
            tasks.push(tokio::spawn(accept(Arc::clone(&shared), listener, place, behind)));
        }
        Ok(Self { shared, tasks })
    }

    /// Cuts or heals the link from one node to another, in that direction only.
    pub fn set_link_cut(&self, from: usize, to: usize, cut: bool) {
        self.shared.cut.send_modify(|all| {
            if cut {
                all.insert((from, to));
            } else {
                all.remove(&(from, to));
            }
        });
    }

    /// Updates the PIDs of the nodes.
    pub fn set_pids(&self, pids: &[Option<u32>]) {
        *self.shared.pids.lock().unwrap_or_else(PoisonError::into_inner) = pids.to_vec();
    }
}

impl Drop for PartitionProxy {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

async fn accept(shared: Arc<ProxyState>, listener: TcpListener, place: usize, behind: SocketAddr) {
    loop {
        match listener.accept().await {
            Ok((stream, dialler)) => {
                tokio::spawn(proxy_connection(
                    Arc::clone(&shared),
                    stream,
                    dialler,
                    place,
                    behind,
                ));
            }
            Err(_) => sleep(Duration::from_millis(10)).await,
        }
    }
}

/// Forwards the data of one connection until either side closes it.
async fn proxy_connection(
    shared: Arc<ProxyState>,
    front: TcpStream,
    dialler: SocketAddr,
    to: usize,
    behind: SocketAddr,
) {
    let pids = shared.pids.lock().unwrap_or_else(PoisonError::into_inner).clone();
    // Connections that do not come from another node, such as those from CLI tools or from the first node to itself,
    // are never cut.
    let from = find_connecting_node(dialler, &pids).unwrap_or(to);
    let Ok(back) = TcpStream::connect(behind).await else {
        return;
    };
    let (_, _) = (front.set_nodelay(true), back.set_nodelay(true));
    let (front_read, front_write) = front.into_split();
    let (back_read, back_write) = back.into_split();
    let there = forward_one_way(shared.cut.subscribe(), front_read, back_write, (from, to));
    let back_again = forward_one_way(shared.cut.subscribe(), back_read, front_write, (to, from));
    // If one direction ends, the connection is closed. Peers do not use half-closed connections.
    tokio::select! {
        () = there => {}
        () = back_again => {}
    }
}

async fn forward_one_way(
    mut cut: watch::Receiver<HashSet<(usize, usize)>>,
    mut read: OwnedReadHalf,
    mut write: OwnedWriteHalf,
    direction: (usize, usize),
) {
    let mut piece = vec![0_u8; CHUNK_BYTES];
    loop {
        let Ok(count) = read.read(&mut piece).await else {
            return;
        };
        if cut.wait_for(|cut| !cut.contains(&direction)).await.is_err() || count == 0 {
            return;
        }
        if write.write_all(&piece[..count]).await.is_err() {
            return;
        }
    }
}

/// Finds the node whose process has the local socket with this address.
fn find_connecting_node(dialler: SocketAddr, pids: &[Option<u32>]) -> Option<usize> {
    let inode = find_socket_inode(dialler).ok().flatten()?;
    let name = format!("socket:[{inode}]");
    pids.iter()
        .position(|pid| pid.is_some_and(|pid| process_owns_socket(pid, &name).unwrap_or(false)))
}

/// Finds the inode of the socket with this local IPv4 address in `/proc/net/tcp`. Column 2 has the local address as
/// little-endian hexadecimal digits, column 10 the inode.
fn find_socket_inode(address: SocketAddr) -> io::Result<Option<String>> {
    let SocketAddr::V4(address) = address else {
        return Ok(None);
    };
    let wanted = format!(
        "{:08X}:{:04X}",
        u32::from_le_bytes(address.ip().octets()),
        address.port()
    );
    let table = std::fs::read_to_string("/proc/net/tcp")?;
    Ok(table.lines().skip(1).find_map(|line| {
        let mut columns = line.split_ascii_whitespace();
        let local = columns.nth(1)?;
        let inode = columns.nth(7)?;
        // Inode 0 belongs to an earlier, closed connection from the same port.
        (local == wanted && inode != "0").then(|| inode.to_owned())
    }))
}

fn process_owns_socket(pid: u32, name: &str) -> io::Result<bool> {
    for entry in std::fs::read_dir(format!("/proc/{pid}/fd"))? {
        if std::fs::read_link(entry?.path()).is_ok_and(|link| link.to_string_lossy() == name) {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness::child_process::ScratchDir;
    use tokio::time::timeout;

    /// Cutting a link in one direction leaves the other open. Buffered data arrives after healing.
    #[tokio::test]
    async fn one_way_cut_buffers_data_until_healed() {
        let behind = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("listen");
        let scratch = ScratchDir::new(None, "jepsen-cutter").expect("scratch");
        let mut spec = NodeSpec::standalone("x".into(), 1, 20000, scratch.path().join("n")).expect("spec");
        spec.grpc = behind.local_addr().expect("bound").port();
        let mut specs = [spec.clone(), spec];
        let cutter = PartitionProxy::start(&mut specs).await.expect("proxies");
        // This process acts as node 1, which connects. Node 2 listens behind its proxy.
        cutter.set_pids(&[Some(std::process::id()), None]);
        let mut dialled = TcpStream::connect(&specs[1].advertised).await.expect("proxy");
        let (mut accepted, _) = behind.accept().await.expect("carried through");
        let mut byte = [0_u8];

        dialled.write_all(b"a").await.expect("write");
        accepted.read_exact(&mut byte).await.expect("carried");
        cutter.set_link_cut(0, 1, true);
        dialled.write_all(b"b").await.expect("write");
        accepted.write_all(b"c").await.expect("write");
        dialled
            .read_exact(&mut byte)
            .await
            .expect("the other direction is open");
        assert_eq!(byte, *b"c");
        assert!(
            timeout(Duration::from_millis(50), accepted.read_exact(&mut byte))
                .await
                .is_err(),
            "cut"
        );
        cutter.set_link_cut(0, 1, false);
        accepted.read_exact(&mut byte).await.expect("held bytes arrive");
        assert_eq!(byte, *b"b");
    }
}
