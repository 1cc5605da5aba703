//! The connections over which a lagging or starting node sends the reads of its clients to a current peer.

use std::time::Duration;

use parking_lot::Mutex;
use raft::Member;
use serde::de::DeserializeOwned;
use tokio::sync::Semaphore;

use super::{PeerQuery, connect_to_member, encode_json};
use engine::cluster::{Call, CallReply, Credentials, PeerClient};

const CONNECTIONS_MAX: usize = 8;
/// SDKs wait 3 s, which leaves time to serve the local state instead.
const TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct ReadRelay {
    credentials: Credentials,
    /// The peer, and the idle connections to it. `None` unless this node is lagging or starting.
    source: Mutex<Option<(Member, Vec<PeerClient>)>>,
    slots: Semaphore,
}

impl ReadRelay {
    pub(super) fn new(credentials: Credentials) -> ReadRelay {
        ReadRelay {
            credentials,
            source: Mutex::default(),
            slots: Semaphore::new(CONNECTIONS_MAX),
        }
    }

    /// Selects one of these peers, preferring the present one.
    pub(crate) fn set_sources<'a>(&self, members: impl Iterator<Item = &'a Member>) {
        let mut source = self.source.lock();
        let present = source.as_ref().map(|(known, _)| known);
        let member = members.max_by_key(|member| Some(*member) == present);
        if present != member {
            *source = member.map(|member| (member.clone(), Vec::new()));
        }
    }

    pub(crate) fn has_source(&self) -> bool {
        self.source.lock().is_some()
    }

    /// The response of the peer; `None` if there is none in time.
    pub(crate) async fn query<T: DeserializeOwned>(&self, query: &PeerQuery) -> Option<T> {
        let call = Call::Query(encode_json(query)?);
        match tokio::time::timeout(TIMEOUT, self.call(&call)).await.ok()?? {
            CallReply::Answer(response) => serde_json::from_slice(&response).ok(),
            _ => None,
        }
    }

    async fn call(&self, call: &Call) -> Option<CallReply> {
        let _slot = self.slots.acquire().await.ok()?;
        loop {
            let (member, idle) = self
                .source
                .lock()
                .as_mut()
                .map(|(member, idle)| (member.clone(), idle.pop()))?;
            let (is_reused, mut connection) = match idle {
                Some(connection) => (true, connection),
                None => (
                    false,
                    connect_to_member(&self.credentials, &member, TIMEOUT).await?,
                ),
            };
            let reply = match connection.call(call, TIMEOUT).await {
                Err(_) if is_reused => continue,
                reply => reply.ok()?,
            };
            if let Some((_, idle)) = self.source.lock().as_mut().filter(|(known, _)| *known == member) {
                idle.push(connection);
            }
            return Some(reply);
        }
    }
}
