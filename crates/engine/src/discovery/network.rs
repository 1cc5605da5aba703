//! Peer communication of the registry: replication streams, and operations forwarded to the responsible node.
//!
//! **Late operations are not executed.** Once a forwarded operation has been in flight for [`FORWARD_TIMEOUT`], its
//! sender has executed it locally, and the client may already have reverted it. The receiver therefore rejects it. It
//! determines the age from the logical clock that nodes share, and also checks that this process was not suspended. An
//! operation is also rejected if a newer record of the same instance exists.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use raft::NodeId;
use tokio::sync::oneshot;

use super::forward::{Frame, InstanceOperation, OperationKind, OperationResult, Reply, Request};
use super::node::{Discovery, DiscoveryState};
use super::wire;
use crate::cluster::{Link, LinkId, LinkKind, LinkService, MalformedFrame};
use domain::distro::Message;
use domain::naming::{Batch, Timestamp};

/// Timeout for the response to a forwarded operation, after which the operation is executed locally.
pub(super) const FORWARD_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of forwarded operations awaiting a response. Above it, operations are executed locally.
const PENDING_FORWARDS_MAX: usize = 65_536;
/// Maximum memory of the metadata in these operations, in bytes. Above it, operations are executed locally.
const PENDING_METADATA_BYTES_MAX: usize = 16 << 20;

/// Operations that were forwarded to other nodes.
#[derive(Debug, Default)]
pub(super) struct PendingForwards(Mutex<PendingForwardsState>);

#[derive(Debug, Default)]
struct PendingForwardsState {
    /// Open request forwarding streams, by node ID.
    links: BTreeMap<u64, Link>,
    newest: u64,
    /// Memory of the metadata in the operations that await a response, in bytes.
    metadata_bytes: usize,
    requests: HashMap<u64, (LinkId, oneshot::Sender<OperationResult>)>,
}

impl PendingForwards {
    fn lock(&self) -> MutexGuard<'_, PendingForwardsState> {
        self.0.lock()
    }

    fn on_link_opened(&self, peer: NodeId, link: Link) {
        self.lock().links.insert(peer.0, link);
    }

    /// Called when a forwarding stream was closed. Operations sent on it will get no response, so the tasks waiting for
    /// them are woken immediately.
    fn on_link_closed(&self, peer: NodeId, link: LinkId) {
        let mut waiting = self.lock();
        if waiting.links.get(&peer.0).is_some_and(|open| open.id() == link) {
            waiting.links.remove(&peer.0);
        }
        waiting.requests.retain(|_, (sent_on, _)| *sent_on != link);
    }

    fn link_to_node(&self, peer: NodeId, link: LinkId) -> Option<Link> {
        let waiting = self.lock();
        let open = waiting.links.get(&peer.0)?;
        (open.id() == link).then(|| open.clone())
    }

    /// Forwards an operation. `None` if there is no stream to the node or too many operations are waiting.
    fn send(
        &self,
        to: u64,
        received_timestamp: Timestamp,
        highest_known_timestamp: Timestamp,
        operation: &InstanceOperation,
    ) -> Option<PendingForward<'_>> {
        let metadata_bytes = match &operation.kind {
            OperationKind::Register { instance, .. } | OperationKind::Beat { full: Some(instance) } => {
                instance.metadata.memory_bytes()
            }
            OperationKind::Beat { full: None }
            | OperationKind::Deregister
            | OperationKind::DeregisterAnywhere => 0,
        };
        let mut waiting = self.lock();
        if waiting.requests.len() >= PENDING_FORWARDS_MAX
            || waiting.metadata_bytes + metadata_bytes > PENDING_METADATA_BYTES_MAX
        {
            return None;
        }
        let link = waiting.links.get(&to)?.clone();
        waiting.newest += 1;
        let id = waiting.newest;
        let request = Request {
            id,
            received_timestamp,
            highest_known_timestamp,
            operation: operation.clone(),
        };
        link.send(wire::encode_forward_frame(&Frame::Request(request)))
            .ok()?;
        let (response, reply) = oneshot::channel();
        waiting.requests.insert(id, (link.id(), response));
        waiting.metadata_bytes += metadata_bytes;
        Some(PendingForward {
            forwards: self,
            id,
            metadata_bytes,
            reply,
        })
    }

    fn on_reply(&self, link: LinkId, reply: Reply) {
        let waits = {
            let mut waiting = self.lock();
            match waiting.requests.get(&reply.id) {
                Some((sent_on, _)) if *sent_on == link => waiting.requests.remove(&reply.id),
                _ => None,
            }
        };
        if let Some((_, response)) = waits {
            // The send fails if the caller has stopped waiting.
            let _given_up = response.send(reply.result);
        }
    }

    /// Number of forwarded operations awaiting a response.
    pub(super) fn in_flight_count(&self) -> usize {
        self.lock().requests.len()
    }
}

/// Guard for an in-flight forwarded operation. Dropping it discards the response, for example when the client has
/// closed its connection.
struct PendingForward<'a> {
    forwards: &'a PendingForwards,
    id: u64,
    metadata_bytes: usize,
    reply: oneshot::Receiver<OperationResult>,
}

impl Drop for PendingForward<'_> {
    fn drop(&mut self) {
        let mut waiting = self.forwards.lock();
        waiting.requests.remove(&self.id);
        waiting.metadata_bytes -= self.metadata_bytes;
    }
}

/// Where an operation is executed.
pub(super) enum Routing {
    Executed(OperationResult),
    Forward {
        operation: InstanceOperation,
        /// The responsible node.
        to: u64,
        /// This node's logical time.
        now: Timestamp,
        /// The highest timestamp that this node knows for the instance.
        highest: Timestamp,
    },
}

impl Discovery {
    /// Executes an operation on the responsible node, or locally if that node does not respond within two seconds.
    ///
    /// # Cancel safety
    /// If the future is dropped, the operation may still be executed; its result is discarded.
    pub async fn handle_operation(&self, operation: InstanceOperation) -> OperationResult {
        let (operation, to, asked, above) = match self.execute_or_route(operation) {
            Routing::Executed(result) => return result,
            Routing::Forward {
                operation,
                to,
                now,
                highest,
            } => (operation, to, now, highest),
        };
        let Some(mut in_flight) = self.forwards.send(to, asked, above, &operation) else {
            return self.execute(operation);
        };
        let response = tokio::time::timeout(FORWARD_TIMEOUT, &mut in_flight.reply).await;
        // A response that arrives later is ignored.
        drop(in_flight);
        match response {
            Ok(Ok(done)) if done != OperationResult::NotExecuted => done,
            _ => self.execute(operation),
        }
    }

    /// Sends the queued Distro messages in order. A stream whose queue is full is closed. The next stream resumes from
    /// what the peer has acknowledged.
    pub(super) fn flush_messages(&self, shared: &mut DiscoveryState) {
        // Peers that need the same changes share one batch, which is encoded once.
        let mut encoded: Vec<(Arc<Batch>, Bytes)> = Vec::new();
        for out in shared.distro.take_outgoing() {
            let Some(link) = shared.links.get(&out.to) else {
                continue;
            };
            let frame = match &out.message {
                Message::Changes(batch) => {
                    match encoded.iter().find(|(known, _)| Arc::ptr_eq(known, batch)) {
                        Some((_, frame)) => frame.clone(),
                        None => {
                            let frame = wire::encode_message(&out.message);
                            encoded.push((Arc::clone(batch), frame.clone()));
                            frame
                        }
                    }
                }
                message => wire::encode_message(message),
            };
            if link.send(frame).is_err() {
                link.close();
            }
        }
    }

    fn on_distro_message(&self, peer: NodeId, link: LinkId, frame: Bytes) -> Result<(), MalformedFrame> {
        let message = wire::decode_message(frame).map_err(|error| MalformedFrame(error.to_string()))?;
        let Some(message) = message else { return Ok(()) };
        let mut shared = self.lock();
        let this = &mut *shared;
        if this.links.get(&peer.0).is_some_and(|open| open.id() == link) {
            this.distro
                .on_message(self.now_ms(), &mut this.registry, peer.0, message);
            self.flush_messages(this);
            self.publish_events(this);
            self.wake_if_unsent_changes(this);
        }
        Ok(())
    }

    fn on_forward_frame(&self, peer: NodeId, link: LinkId, frame: Bytes) -> Result<(), MalformedFrame> {
        match wire::decode_forward_frame(frame).map_err(|error| MalformedFrame(error.to_string()))? {
            // Ignore a message kind from a newer version. The forwarding node gets no response and executes the
            // operation locally.
            None => {}
            Some(Frame::Reply(mut reply)) => {
                let record = reply.record.take();
                if let Some((origin, record)) = record.filter(|(origin, _)| origin.node == peer.0) {
                    self.apply_record(origin, record);
                }
                self.forwards.on_reply(link, reply);
            }
            Some(Frame::Request(request)) => {
                let Some(link) = self.forwards.link_to_node(peer, link) else {
                    return Ok(());
                };
                let Some(reply) = self.execute_forwarded(request) else {
                    link.close();
                    return Ok(());
                };
                if link
                    .send(wire::encode_forward_frame(&Frame::Reply(reply)))
                    .is_err()
                {
                    link.close();
                }
            }
        }
        Ok(())
    }

    fn on_link_opened(&self, kind: LinkKind, peer: NodeId, link: Link) {
        if kind == LinkKind::Forward {
            return self.forwards.on_link_opened(peer, link);
        }
        let mut shared = self.lock();
        let this = &mut *shared;
        if !this.distro.on_connected(self.now_ms(), &this.registry, peer.0) {
            // The stream may have been opened before this node learned the membership. If it stayed open, its messages
            // would be ignored until the peer abandons it. After a reconnect, all messages are handled.
            return link.close();
        }
        this.links.insert(peer.0, link);
        self.flush_messages(this);
    }

    fn on_link_closed(&self, kind: LinkKind, peer: NodeId, link: LinkId) {
        if kind == LinkKind::Forward {
            return self.forwards.on_link_closed(peer, link);
        }
        let mut shared = self.lock();
        if shared.links.get(&peer.0).is_some_and(|open| open.id() == link) {
            shared.links.remove(&peer.0);
            shared.distro.on_disconnected(peer.0);
        }
    }
}

/// Handles the events of all peer streams for the registry. It holds only a weak reference, because the registry owns
/// the streams.
#[derive(Debug)]
pub struct DiscoveryLinkService(Weak<Discovery>);

impl DiscoveryLinkService {
    /// Creates the link event handler for this node's registry.
    pub fn new(discovery: &Arc<Discovery>) -> Arc<DiscoveryLinkService> {
        Arc::new(DiscoveryLinkService(Arc::downgrade(discovery)))
    }
}

impl LinkService for DiscoveryLinkService {
    fn on_link_opened(&self, kind: LinkKind, peer: NodeId, link: Link) {
        if let Some(discovery) = self.0.upgrade() {
            discovery.on_link_opened(kind, peer, link);
        }
    }

    fn on_frame_received(
        &self,
        kind: LinkKind,
        peer: NodeId,
        link: LinkId,
        frame: Bytes,
    ) -> Result<(), MalformedFrame> {
        match (self.0.upgrade(), kind) {
            (None, _) => Ok(()),
            (Some(discovery), LinkKind::Distro) => discovery.on_distro_message(peer, link, frame),
            (Some(discovery), LinkKind::Forward) => discovery.on_forward_frame(peer, link, frame),
        }
    }

    fn on_link_closed(&self, kind: LinkKind, peer: NodeId, link: LinkId) {
        if let Some(discovery) = self.0.upgrade() {
            discovery.on_link_closed(kind, peer, link);
        }
    }

    fn is_stale_after_process_pause(&self, kind: LinkKind) -> bool {
        let discovery = self.0.upgrade();
        discovery.is_some_and(|discovery| discovery.is_link_stale_after_pause(kind))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The HTTP server drops the future of a request whose client has closed the connection.
    #[test]
    fn abandoned_operation_is_removed() {
        let forwards = PendingForwards::default();
        let (response, answered) = oneshot::channel();
        forwards.lock().requests.insert(7, (LinkId(1), response));
        let in_flight = PendingForward {
            forwards: &forwards,
            id: 7,
            metadata_bytes: 0,
            reply: answered,
        };
        assert_eq!(forwards.in_flight_count(), 1);
        drop(in_flight);
        assert_eq!(forwards.in_flight_count(), 0);
        // The response arrives although the request was cancelled.
        let reply = Reply {
            id: 7,
            result: OperationResult::Success,
            record: None,
        };
        forwards.on_reply(LinkId(1), reply);
    }
}
