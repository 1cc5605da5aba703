//! Opens and reopens the bidirectional streams (links) to members with a higher node ID.

use std::sync::Arc;
use std::time::Duration;

use raft::NodeId;
use tokio::time::{sleep_until, timeout};
use tracing::debug;

use super::super::dial::{PeerConnection, dial, is_peer_response, open_stream};
use super::super::flow_control::StreamError;
use super::super::lane::{ReconnectSignal, backoff, dial_timeout, ping_until_timeout};
use super::super::limits::{DIAL_TIMEOUT, DISTRO_PING_TIMEOUT, LINK_PING_INTERVAL, PING_TIMEOUT};
use super::super::peer::Peer;
use super::LinkKind;
use super::manager::{LinkEndReason, LinkManager};
use crate::clock;

/// Keeps a link to a member open until the member leaves the cluster.
pub(super) async fn maintain_link(hub: Arc<LinkManager>, peer: Arc<Peer>, kind: LinkKind) {
    tokio::select! {
        () = redial_loop(&hub, &peer, kind) => {}
        () = peer.wait_until_removed() => {}
    }
}

async fn redial_loop(hub: &LinkManager, peer: &Peer, kind: LinkKind) {
    let mut failures = 0;
    loop {
        let started = clock::now();
        let mut renewal = peer.watch_reconnects();
        let mut calls = peer.watch_inbound_connections();
        // The reset count (epoch) is read before the peer can send anything, as `Links::reset` requires.
        let epoch = hub.reset_count(kind);
        let result = dial(
            &peer.address(),
            peer.credentials(),
            peer.expected_identity(),
            dial_timeout(failures),
        )
        .await;
        let has_failed = result.is_err();
        match result {
            // Logged at debug level only, because the raft connections to the same peer already log the error.
            Err(error) => debug!(peer = peer.id().0, ?kind, "failed to open peer link: {error}"),
            Ok(dialled) => run_outbound_link(hub, peer.id(), kind, epoch, dialled, &mut renewal).await,
        }
        // A link that ended within `DIAL_TIMEOUT` counts as a failure. Otherwise a peer that accepts and
        // closes links, for example because it does not know this member yet, would be dialled in a tight
        // loop.
        failures = if has_failed || clock::now() < started + DIAL_TIMEOUT {
            failures + 1
        } else {
            0
        };
        let mut renewal = peer.watch_reconnects();
        tokio::select! {
            () = sleep_until(started + backoff(failures)) => {}
            // The peer has a new address, or has connected to this node.
            _ = renewal.changed() => {}
            _ = calls.changed() => {}
        }
    }
}

async fn run_outbound_link(
    hub: &LinkManager,
    peer: NodeId,
    kind: LinkKind,
    epoch: u64,
    dialled: PeerConnection,
    renewal: &mut ReconnectSignal,
) {
    let PeerConnection {
        send, mut connection, ..
    } = dialled;
    let pings = connection.ping_pong();
    let link = hub.create_link(kind, peer, epoch);
    let talk = async {
        // `_send` must stay alive: HTTP/2 closes a connection that has no handles left.
        let (_send, response, mut stream) = match open_stream(send, kind.path()).await {
            Ok(opened) => opened,
            Err(error) => return LinkEndReason::Broken(error.into()),
        };
        let response = match timeout(DIAL_TIMEOUT, response).await {
            Ok(Ok(response)) if is_peer_response(response.status(), response.headers()) => response,
            Ok(Ok(_)) | Err(_) => return LinkEndReason::Broken(StreamError::Ended),
            Ok(Err(error)) => return LinkEndReason::Broken(error.into()),
        };
        let end = hub.run_link(&link, &mut response.into_body(), &mut stream).await;
        stream.send_reset(end.http2_reset_reason());
        end
    };
    let silence = async {
        match pings {
            Some(pings) => ping_until_timeout(pings, LINK_PING_INTERVAL, ping_timeout(kind)).await,
            None => std::future::pending().await,
        }
    };
    let end = tokio::select! {
        biased;
        end = talk => end,
        result = &mut connection => {
            LinkEndReason::Broken(result.err().map_or(StreamError::Ended, StreamError::Http))
        }
        () = silence => LinkEndReason::Broken(StreamError::Unresponsive),
        _ = renewal.changed() => LinkEndReason::Closed,
    };
    hub.record_link_closed(&link, &end);
}

/// On a Distro link, the ping response may be queued behind a full window of data.
fn ping_timeout(kind: LinkKind) -> Duration {
    match kind {
        LinkKind::Distro => DISTRO_PING_TIMEOUT,
        LinkKind::Forward => PING_TIMEOUT,
    }
}
