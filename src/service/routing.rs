//! How a caller wants its changes to be released.

use std::sync::Arc;

use tokio::sync::Mutex;

use domain::access::Action;

/// The route of a release. The default is at once, as the SDKs publish.
#[derive(Clone, Debug, Default)]
pub struct Routing {
    /// The reason, for the history and for those who approve.
    pub reason: String,
    /// Why the release cannot wait for approvals; empty: there is no emergency.
    pub emergency: String,
    /// Set if the release becomes a proposal instead of being committed now.
    pub proposal: Option<Proposing>,
    /// If true, nothing is changed, and the result says what would happen.
    pub is_dry_run: bool,
    /// Set if the caller wants to know the id of its release, or makes one of several log entries.
    pub series: Option<Series>,
}

impl Routing {
    /// Whether a release that succeeds has taken effect.
    pub fn is_now(&self) -> bool {
        self.proposal.is_none() && !self.is_dry_run
    }

    /// Whoever may read something may propose to change it. Every other route needs the permission to write.
    pub fn action(&self) -> Action {
        match self.proposal {
            Some(Proposing { at_ms: None, .. }) => Action::Read,
            _ => Action::Write,
        }
    }
}

/// The proposal that a release becomes.
#[derive(Clone, Copy, Debug, Default)]
pub struct Proposing {
    /// When it is published by itself, ms since 1970; `None`: when somebody does it.
    pub at_ms: Option<i64>,
    /// The open proposal that gets these changes; `None`: a new one.
    pub replaces: Option<Revision>,
}

/// A proposal as somebody has seen it.
#[derive(Clone, Copy, Debug)]
pub struct Revision {
    /// Number of the proposal.
    pub id: u64,
    /// The revision that was seen.
    pub revision: u64,
}

/// Releases that share one id, the log index of the first. It is `None` until that one is committed.
#[derive(Clone, Debug, Default)]
pub struct Series {
    pub(super) id: Arc<Mutex<Option<u64>>>,
    /// The id that the caller has named.
    pub(super) claimed: Option<u64>,
}

impl Series {
    /// The id, once the first release is committed.
    pub async fn id(&self) -> Option<u64> {
        *self.id.lock().await
    }

    /// Goes on with the release that has this id, or begins one.
    pub fn of(id: Option<u64>) -> Series {
        Series {
            id: Arc::new(Mutex::new(id)),
            claimed: id,
        }
    }
}
