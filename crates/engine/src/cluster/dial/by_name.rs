//! Tries the known socket addresses of a peer concurrently, each shortly after the one before.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep_until, timeout};

use super::{Credentials, DialError, PeerConnection, dial_socket};
use crate::clock;
use crate::cluster::identity::{CallerKind, ExpectedPeer};
use crate::cluster::resolver::KnownAddresses;

/// Delay until the next address is tried, if the previous attempt is still running.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);
/// How long commands and joining nodes wait for a lookup. The resolver asks a second name server after 5 s.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(12);

/// Connects to `address` (`host:port`) with a timeout.
pub(in crate::cluster) async fn dial(
    address: &str,
    credentials: &Credentials,
    target: ExpectedPeer,
    within: Duration,
) -> Result<PeerConnection, DialError> {
    let timed_out = || DialError::Timeout {
        address: address.to_owned(),
        within,
    };
    if let Ok(socket) = address.parse() {
        return timeout(within, dial_socket(address, socket, credentials, target))
            .await
            .map_err(|_| timed_out())?;
    }
    let mut known = credentials.token.resolver.resolve(address);
    // Members retry on a timer, and find the result of a slow lookup then.
    if credentials.kind != CallerKind::Member {
        let wait = if known.borrow().resolved.is_empty() {
            LOOKUP_TIMEOUT
        } else {
            ATTEMPT_DELAY
        };
        drop(timeout(wait, known.wait_for(|known| !known.is_resolving)).await);
    }
    let mut errors = Vec::new();
    if let Ok(Some(connection)) = timeout(
        within,
        race(address, credentials, target, &mut known, &mut errors),
    )
    .await
    {
        credentials
            .token
            .resolver
            .record_connection(address, connection.server.remote);
        return Ok(connection);
    }
    // Only what happened at the configured address is reported. Of several errors, one from a server says the most.
    let known = known.borrow().clone();
    errors.retain(|(socket, _)| known.resolved.contains(socket));
    let error = errors
        .into_iter()
        .map(|(_, error)| error)
        .min_by_key(|error| matches!(error, DialError::Connect { .. }));
    Err(error.unwrap_or_else(|| {
        if known.resolved.is_empty() {
            DialError::Resolve {
                address: address.to_owned(),
                source: io::Error::other(
                    known
                        .error
                        .unwrap_or_else(|| "the name server has not responded yet".to_owned()),
                ),
            }
        } else {
            timed_out()
        }
    }))
}

/// The first connection that succeeds; `None` once the lookup has ended and all addresses have failed.
async fn race(
    address: &str,
    credentials: &Credentials,
    target: ExpectedPeer,
    known: &mut watch::Receiver<KnownAddresses>,
    errors: &mut Vec<(SocketAddr, DialError)>,
) -> Option<PeerConnection> {
    let mut attempts = JoinSet::new();
    let mut tried = Vec::new();
    let mut next_at = clock::now();
    loop {
        let addresses = known.borrow_and_update().clone();
        let next = addresses
            .candidates(target.node_id.is_some())
            .find(|it| !tried.contains(it));
        if let Some(socket) = next.filter(|_| attempts.is_empty() || clock::now() >= next_at) {
            let address = address.to_owned();
            let credentials = credentials.clone();
            attempts.spawn(async move {
                dial_socket(&address, socket, &credentials, target)
                    .await
                    .map_err(|error| (socket, error))
            });
            tried.push(socket);
            next_at = clock::now() + ATTEMPT_DELAY;
            continue;
        }
        if attempts.is_empty() && !addresses.is_resolving {
            return None;
        }
        tokio::select! {
            Some(attempt) = attempts.join_next() => match attempt.ok()? {
                Ok(connection) => return Some(connection),
                Err(error) => errors.push(error),
            },
            changed = known.changed() => changed.ok()?,
            () = sleep_until(next_at), if next.is_some() => {}
        }
    }
}
