//! Long polls that were rejected although their client has logged in.
//!
//! Such a client gets no more changes, and repeats its poll every few seconds. This node keeps its watches in between,
//! so that operators see it as a listener with an outdated version.

use std::collections::HashMap;
use std::hash::BuildHasher as _;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::listen::ListenedConfig;
use domain::config::ClientConfigVersion;
use domain::model::ConfigKey;
use engine::clock;
use engine::push::ConfigPush;
use engine::shutdown::Shutdown;

/// How long a client stays listed after a rejected poll. SDKs repeat one after about 2 s.
const RETENTION: Duration = Duration::from_secs(10);

/// The watches of recently rejected long polls.
#[derive(Debug)]
pub struct RejectedPolls {
    /// When the watches of each poll are removed, by a hash of its address and configs. Each entry has a watch, so the
    /// node's limit for watches bounds this map too.
    ends: Mutex<HashMap<u64, Instant>>,
    push: Arc<ConfigPush>,
    stopping: Shutdown,
}

impl RejectedPolls {
    pub(super) fn new(push: Arc<ConfigPush>, stopping: Shutdown) -> RejectedPolls {
        RejectedPolls {
            ends: Mutex::default(),
            push,
            stopping,
        }
    }

    /// Lists the client of a rejected long poll as an outdated listener, unless the node has too many watches.
    pub fn record(self: &Arc<Self>, ip: &str, entries: Vec<ListenedConfig>) {
        let mut keys: Vec<ConfigKey> = entries.into_iter().map(|entry| entry.key).collect();
        keys.sort_unstable();
        let id = self.ends.lock().hasher().hash_one((ip, &keys));
        let is_repeated = self.ends.lock().insert(id, clock::now() + RETENTION).is_some();
        if is_repeated {
            return;
        }

        let outdated = keys.iter_mut().map(|key| (key, ClientConfigVersion::Other));
        let Ok(watches) = self.push.watch(ip, None, outdated) else {
            self.ends.lock().remove(&id);
            return;
        };
        let polls = Arc::clone(self);
        self.stopping.spawn_until_shutdown(async move {
            while let Some(end) = polls.remove_if_ended(id) {
                tokio::time::sleep_until(end).await;
            }
            drop(watches);
        });
    }

    /// Returns the end of the entry, if it remains.
    fn remove_if_ended(&self, id: u64) -> Option<Instant> {
        let mut ends = self.ends.lock();
        let end = ends.get(&id).copied().filter(|end| *end > clock::now());
        if end.is_none() {
            ends.remove(&id);
        }
        end
    }
}
