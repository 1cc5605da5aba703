//! DNS queries over UDP. One task handles them sequentially, so a flood occupies at most one worker. The socket buffer
//! is their queue, and the OS drops any overflow.

use std::io::ErrorKind;
use std::sync::Arc;

use tokio::net::UdpSocket;
use tokio::time::sleep;

use super::{DnsResponder, SOCKET_ERROR_DELAY};
use engine::clock;
use engine::dns_zone::{AddressRateLimits, ResponseBuffers, Transport};
use engine::metrics::DnsOutcome;

/// Large enough for any datagram, because Windows reports an error for one that exceeds the buffer.
const DATAGRAM_BYTES_MAX: usize = 1 << 16;

/// Serves UDP queries. Never returns.
pub(super) async fn serve(socket: UdpSocket, answerer: Arc<DnsResponder>) {
    let mut buffer = vec![0; DATAGRAM_BYTES_MAX];
    let mut scratch = ResponseBuffers::default();
    let mut budgets = AddressRateLimits::default();
    let started = clock::now();
    loop {
        let (length, asker) = match socket.recv_from(&mut buffer).await {
            Ok(received) => received,
            // On Windows, this error only means that the recipient of an earlier response has closed its port.
            Err(error) if error.kind() == ErrorKind::ConnectionReset => continue,
            Err(error) => {
                tracing::debug!(%error, "failed to receive DNS query");
                sleep(SOCKET_ERROR_DELAY).await;
                continue;
            }
        };
        let now_ms = (clock::now() - started).as_millis() as u64;
        if answerer.is_node_overloaded() && !budgets.admit_query_under_overload(now_ms, asker.ip()) {
            answerer.counters.record_udp_query(DnsOutcome::Shed);
            continue;
        }
        let transport = Transport::Udp {
            budgets: &mut budgets,
            now_ms,
        };
        let outcome = answerer.build_response(&buffer[..length], asker.ip(), transport, &mut scratch);
        answerer.counters.record_udp_query(outcome);
        if !scratch.last_response().is_empty()
            && let Err(error) = socket.send_to(scratch.last_response(), asker).await
        {
            tracing::debug!(%error, %asker, "failed to send DNS response");
        }
    }
}
