//! DNS queries over TCP (RFC 7766). Each message is prefixed with its length, and a connection may carry many.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use super::{DnsResponder, SOCKET_ERROR_DELAY};
use engine::clock;
use engine::dns_zone::{QUERY_BYTES_MAX, ResponseBuffers, Transport};
use engine::metrics::DnsOutcome;
use engine::shutdown::Shutdown;

/// Maximum number of DNS connections over TCP. A new connection beyond the limit evicts the longest-idle one, so that
/// idle connections never lock out a client. These connections use file descriptors that the node reserves for internal
/// use.
const CONNECTIONS_MAX: usize = 256;
/// Timeout for receiving the next query and sending its response.
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(10);

/// Accepts connections; never returns.
pub(super) async fn serve(listener: TcpListener, answerer: Arc<DnsResponder>, tasks: Shutdown) {
    let started = clock::now();
    let mut open: Vec<(Arc<AtomicU64>, JoinHandle<()>)> = Vec::new();
    loop {
        let (stream, requester) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::debug!(%error, "failed to accept DNS connection");
                sleep(SOCKET_ERROR_DELAY).await;
                continue;
            }
        };
        open.retain(|(_, task)| !task.is_finished());
        if open.len() >= CONNECTIONS_MAX
            && let Some(silent) = (0..open.len()).min_by_key(|place| open[*place].0.load(Relaxed))
        {
            let (_, task) = open.swap_remove(silent);
            task.abort();
            // Close the evicted socket before accepting the next connection.
            let _aborted = task.await;
            answerer.counters.evicted.fetch_add(1, Relaxed);
        }
        let connection = Connection::new(stream, requester.ip(), started, Arc::clone(&answerer));
        let heard_us = Arc::clone(&connection.last_query_us);
        let stopped = tasks.wait_for_signal();
        let task = tasks.spawn(async move {
            tokio::select! {
                () = stopped => {}
                error = connection.serve() => tracing::debug!(%error, %requester, "DNS connection closed"),
            }
        });
        open.push((heard_us, task));
    }
}

/// A DNS connection over TCP. It is counted as open until it is dropped.
struct Connection {
    stream: TcpStream,
    client_ip: IpAddr,
    /// Time at which the DNS port was opened.
    port_opened: Instant,
    /// Time of the last query (or of the start of the connection), in microseconds since the DNS port was opened.
    last_query_us: Arc<AtomicU64>,
    responder: Arc<DnsResponder>,
}

impl Connection {
    fn new(
        stream: TcpStream,
        client_ip: IpAddr,
        port_opened: Instant,
        responder: Arc<DnsResponder>,
    ) -> Connection {
        responder.counters.connections.fetch_add(1, Relaxed);
        let connection = Connection {
            stream,
            client_ip,
            port_opened,
            last_query_us: Arc::default(),
            responder,
        };
        connection.record_activity();
        connection
    }

    fn record_activity(&self) {
        let since = clock::now() - self.port_opened;
        self.last_query_us.store(since.as_micros() as u64, Relaxed);
    }

    /// Serves the connection and returns the error that ended it.
    async fn serve(mut self) -> io::Error {
        if let Err(error) = self.stream.set_nodelay(true) {
            return error;
        }
        loop {
            match timeout(EXCHANGE_TIMEOUT, self.serve_next_query()).await {
                // Yield after each query: a large response takes a fraction of a millisecond, and a client may pipeline
                // thousands of queries.
                Ok(Ok(())) => tokio::task::yield_now().await,
                Ok(Err(error)) => return error,
                Err(late) => return late.into(),
            }
        }
    }

    async fn serve_next_query(&mut self) -> io::Result<()> {
        let length = usize::from(self.stream.read_u16().await?);
        let mut buffer = [0; QUERY_BYTES_MAX];
        let Some(message) = buffer.get_mut(..length) else {
            self.responder.counters.record_tcp_query(DnsOutcome::Malformed);
            return Err(io::Error::other("the DNS message is too large"));
        };
        self.stream.read_exact(message).await?;
        self.record_activity();
        let framed = self.build_tcp_response(message)?;
        self.stream.write_all(&framed).await
    }

    /// Builds the length-prefixed response. An idle connection retains no response buffer.
    fn build_tcp_response(&self, message: &[u8]) -> io::Result<Vec<u8>> {
        let scratch = &mut ResponseBuffers::default();
        let outcome = self
            .responder
            .build_response(message, self.client_ip, Transport::Tcp, scratch);
        self.responder.counters.record_tcp_query(outcome);
        match u16::try_from(scratch.last_response().len()) {
            Ok(length @ 1..) => Ok([&length.to_be_bytes(), scratch.last_response()].concat()),
            _ => Err(io::Error::other("dropped the DNS message without a response")),
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.responder.counters.connections.fetch_sub(1, Relaxed);
    }
}
