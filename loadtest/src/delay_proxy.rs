//! Simulates network delay: data arrives later, but in the same order and with the same throughput.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep_until};

/// Maximum number of chunks in flight per direction of a connection.
const CHUNKS_IN_FLIGHT_MAX: usize = 4_096;

/// Maximum number of bytes read at a time.
const CHUNK_BYTES: usize = 64 << 10;

/// A TCP proxy that forwards data with a delay. It stops on drop.
#[derive(Debug)]
pub struct DelayProxy {
    /// Port on which the proxy listens.
    pub port: u16,
    task: AbortHandle,
}

impl Drop for DelayProxy {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl DelayProxy {
    /// Listens on a free port of 127.0.0.1. Data in each direction arrives after `delay`.
    pub async fn open(to: SocketAddr, delay: Duration) -> io::Result<DelayProxy> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let port = listener.local_addr()?.port();
        let task = tokio::spawn(async move {
            // Connections are closed when the proxy is dropped.
            let mut connections = JoinSet::new();
            while let Ok((near, _)) = listener.accept().await {
                connections.spawn(relay_connection(near, to, delay));
                while connections.try_join_next().is_some() {}
            }
        });
        Ok(DelayProxy {
            port,
            task: task.abort_handle(),
        })
    }
}

async fn relay_connection(near: TcpStream, to: SocketAddr, delay: Duration) -> io::Result<()> {
    let far = TcpStream::connect(to).await?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    let ((near_in, near_out), (far_in, far_out)) = (near.into_split(), far.into_split());
    tokio::try_join!(
        forward_one_way(near_in, far_out, delay),
        forward_one_way(far_in, near_out, delay)
    )?;
    Ok(())
}

async fn forward_one_way(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, delay: Duration) -> io::Result<()> {
    let (sent, mut in_flight) = mpsc::channel::<(Instant, Vec<u8>)>(CHUNKS_IN_FLIGHT_MAX);
    let reading = async move {
        let mut piece = vec![0; CHUNK_BYTES];
        loop {
            let length = from.read(&mut piece).await?;
            let arrives = Instant::now() + delay;
            if length == 0 || sent.send((arrives, piece[..length].to_vec())).await.is_err() {
                return Ok(());
            }
        }
    };
    let writing = async move {
        while let Some((arrives, piece)) = in_flight.recv().await {
            sleep_until(arrives).await;
            to.write_all(&piece).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(reading, writing).map(|((), ())| ())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn bytes_arrive_later_and_in_order() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a port");
        let delay = Duration::from_millis(50);
        let relay = DelayProxy::open(listener.local_addr().expect("its address"), delay)
            .await
            .expect("a port");
        let mut near = TcpStream::connect((Ipv4Addr::LOCALHOST, relay.port))
            .await
            .expect("it listens");
        let (mut far, _) = listener.accept().await.expect("a connection");
        let sent = Instant::now();
        for part in ["one ", "two ", "three"] {
            near.write_all(part.as_bytes()).await.expect("sent");
        }
        let mut found = [0; 13];
        far.read_exact(&mut found).await.expect("arrives");
        assert_eq!(&found, b"one two three");
        assert!(sent.elapsed() >= delay);
    }
}
