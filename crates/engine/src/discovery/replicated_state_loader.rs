//! Loads all naming data from the replicated state: at startup, after a snapshot, and when the registry has to restart.
//!
//! Loading reads from disk, so it runs on a separate thread without the registry lock. In the meantime the applier
//! continues to deliver changes, which may or may not be included in the loaded data. They are recorded and replayed
//! afterwards. This is safe because each change contains the complete new value: the newest one wins, no matter how
//! often older ones are repeated.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::node::Discovery;
use crate::clock;
use crate::error::Result;
use domain::naming::ReplicatedNamingValue;

/// Retry delay after a failed read.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Maximum number of naming changes buffered while naming data is loaded from the state machine. Above it, the load is
/// restarted.
const BUFFERED_NAMING_CHANGES_MAX: usize = 10_000;

/// Whether the registry has loaded the persistent naming data from the raft state machine.
#[derive(Debug)]
pub(super) enum NamingLoadState {
    /// The naming data is loaded from the state machine.
    Loaded,
    /// All naming data still has to be loaded from the state machine.
    NotLoaded,
    /// A read is in progress. Contains the changes that have arrived since it began.
    Reading(Vec<ReplicatedNamingValue>),
}

impl NamingLoadState {
    /// Buffers naming changes that arrive while the state machine is being read.
    fn buffer_changes(&mut self, changes: &[ReplicatedNamingValue]) {
        let NamingLoadState::Reading(missed) = self else {
            return;
        };
        if missed.len() + changes.len() > BUFFERED_NAMING_CHANGES_MAX {
            *self = NamingLoadState::NotLoaded;
        } else {
            missed.extend_from_slice(changes);
        }
    }
}

/// Tracks the background read of naming data from the replicated state.
#[derive(Debug, Default)]
pub(super) struct NamingDataLoader {
    in_progress: Option<JoinHandle<()>>,
    /// Earliest time at which the naming data may be read again.
    next: Option<Instant>,
}

impl Discovery {
    /// Applies changes of the persistent naming data to the registry. They must come in log order, from one thread.
    pub fn apply_replicated_changes(&self, changes: &[ReplicatedNamingValue]) {
        let mut shared = self.lock();
        let now_ms = self.now_ms();
        for change in changes {
            shared.registry.apply_replicated_value(now_ms, change);
        }
        shared.row_load_state.buffer_changes(changes);
        self.publish_events(&mut shared);
    }

    /// Reloads the naming data after a snapshot has replaced the replicated state. Blocks. Must be called from the
    /// thread that calls [`Discovery::apply_replicated_changes`].
    ///
    /// # Errors
    /// The state cannot be read. Readers still see the previous content, and the read is retried.
    pub fn reload(&self) -> Result<()> {
        let rows = (self.rows)();
        let mut shared = self.lock();
        let now_ms = self.now_ms();
        // On an error, also discard any background load in progress: it may have begun before the snapshot replaced the
        // state.
        let rows = rows.inspect_err(|_| shared.row_load_state = NamingLoadState::NotLoaded)?;
        shared.registry.replace_replicated_values(now_ms, rows);
        shared.row_load_state = NamingLoadState::Loaded;
        self.publish_events(&mut shared);
        Ok(())
    }

    /// Starts loading the naming data from the state machine if necessary, unless a load is in progress. Called
    /// regularly.
    pub(super) fn start_load_if_needed(self: &Arc<Self>, reads: &mut NamingDataLoader) {
        let busy = reads.in_progress.as_ref().is_some_and(|read| !read.is_finished());
        if busy || reads.next.is_some_and(|next| clock::now() < next) {
            return;
        }
        {
            let mut shared = self.lock();
            if matches!(shared.row_load_state, NamingLoadState::Loaded) {
                return;
            }
            shared.row_load_state = NamingLoadState::Reading(Vec::new());
        }
        reads.next = Some(clock::now() + RETRY_DELAY);
        let this = Arc::clone(self);
        reads.in_progress = Some(tokio::task::spawn_blocking(move || this.load_naming_data()));
    }

    fn load_naming_data(&self) {
        let rows = (self.rows)();
        let mut shared = self.lock();
        let now_ms = self.now_ms();
        // If the load state is no longer `Reading`, newer data has been applied, so discard this result.
        let NamingLoadState::Reading(missed) = &mut shared.row_load_state else {
            return;
        };
        let missed = std::mem::take(missed);
        match rows {
            Ok(rows) => {
                shared.registry.replace_replicated_values(now_ms, rows);
                for change in &missed {
                    shared.registry.apply_replicated_value(now_ms, change);
                }
                shared.row_load_state = NamingLoadState::Loaded;
                self.publish_events(&mut shared);
            }
            Err(error) => {
                shared.row_load_state = NamingLoadState::NotLoaded;
                tracing::error!(
                    %error,
                    "failed to read persistent instances, so service queries are rejected; will retry"
                );
            }
        }
    }
}
