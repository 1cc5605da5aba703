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
/// Maximum number of changes recorded during a read. Above it, the read is discarded and restarted.
const CHANGES_DURING_READ_MAX: usize = 10_000;

/// Whether the registry contains the replicated state.
#[derive(Debug)]
pub(super) enum RowLoadState {
    /// The replicated state is loaded.
    Yes,
    /// The entire replicated state has to be read.
    No,
    /// A read is in progress. Contains the changes that have arrived since it began.
    Reading(Vec<ReplicatedNamingValue>),
}

impl RowLoadState {
    /// Records changes that arrive during a read.
    fn record(&mut self, changes: &[ReplicatedNamingValue]) {
        let RowLoadState::Reading(missed) = self else {
            return;
        };
        if missed.len() + changes.len() > CHANGES_DURING_READ_MAX {
            *self = RowLoadState::No;
        } else {
            missed.extend_from_slice(changes);
        }
    }
}

/// Tracks the background read of naming data from the replicated state.
#[derive(Debug, Default)]
pub(super) struct RowLoader {
    under_way: Option<JoinHandle<()>>,
    /// Earliest time of the next read.
    next: Option<Instant>,
}

impl Discovery {
    /// Applies changes of the replicated state. They must come in log order, from one thread.
    pub fn apply_replicated(&self, changes: &[ReplicatedNamingValue]) {
        let mut shared = self.lock();
        let now_ms = self.now_ms();
        for change in changes {
            shared.registry.apply_replicated(now_ms, change);
        }
        shared.fed.record(changes);
        self.publish_events(&mut shared);
    }

    /// Reloads the replicated state after it was replaced entirely. Blocks. Must be called from the thread that calls
    /// [`Discovery::apply_replicated`].
    ///
    /// # Errors
    /// The state cannot be read. Readers still see the previous content, and the read is retried.
    pub fn reload(&self) -> Result<()> {
        let rows = (self.rows)();
        let mut shared = self.lock();
        let now_ms = self.now_ms();
        // On an error, a read that is already in progress is discarded too: it may have begun before the state was
        // replaced.
        let rows = rows.inspect_err(|_| shared.fed = RowLoadState::No)?;
        shared.registry.replace_replicated(now_ms, rows);
        shared.fed = RowLoadState::Yes;
        self.publish_events(&mut shared);
        Ok(())
    }

    /// Starts a read if one is needed and none is in progress. Called regularly.
    pub(super) fn read_rows(self: &Arc<Self>, reads: &mut RowLoader) {
        let busy = reads.under_way.as_ref().is_some_and(|read| !read.is_finished());
        if busy || reads.next.is_some_and(|next| clock::now() < next) {
            return;
        }
        {
            let mut shared = self.lock();
            if matches!(shared.fed, RowLoadState::Yes) {
                return;
            }
            shared.fed = RowLoadState::Reading(Vec::new());
        }
        reads.next = Some(clock::now() + RETRY_DELAY);
        let this = Arc::clone(self);
        reads.under_way = Some(tokio::task::spawn_blocking(move || this.read_rows_now()));
    }

    fn read_rows_now(&self) {
        let rows = (self.rows)();
        let mut shared = self.lock();
        let now_ms = self.now_ms();
        // If the state is no longer `Reading`, newer data has been applied.
        let RowLoadState::Reading(missed) = &mut shared.fed else {
            return;
        };
        let missed = std::mem::take(missed);
        match rows {
            Ok(rows) => {
                shared.registry.replace_replicated(now_ms, rows);
                for change in &missed {
                    shared.registry.apply_replicated(now_ms, change);
                }
                shared.fed = RowLoadState::Yes;
                self.publish_events(&mut shared);
            }
            Err(error) => {
                shared.fed = RowLoadState::No;
                tracing::error!(
                    %error,
                    "failed to read persistent instances, so service queries are rejected; will retry"
                );
            }
        }
    }
}
