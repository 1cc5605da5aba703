//! Options that determine how a caller's changes are released: immediately, as a proposal, or as a dry run.

use std::sync::Arc;

use tokio::sync::Mutex;

use domain::access::Action;

/// Options for how a release is committed. The default is to commit immediately, as for an SDK publish.
#[derive(Clone, Debug, Default)]
pub struct ReleaseOptions {
    /// The change message, shown in the config history and to approvers.
    pub reason: String,
    /// Why the release cannot wait for approvals; empty if it is not an emergency.
    pub emergency: String,
    /// Set if the release becomes a proposal instead of being committed now.
    pub proposal: Option<ProposalOptions>,
    /// If true, nothing is changed, and the result says what would happen.
    pub is_dry_run: bool,
    /// If true, a dry run only finds out whether the release would be rejected, and its warnings are discarded.
    pub is_precheck: bool,
    /// If true, a reference to a secret is added even if current listeners may not read the secret.
    pub is_forced: bool,
    /// Set if the caller needs the ID of its release, or if the release spans several log entries.
    pub multi_part: Option<MultiPartRelease>,
    /// Warnings from planning the release. A proposal stores them for its approvers.
    pub planning_warnings: Vec<String>,
}

impl ReleaseOptions {
    /// Whether a successful release takes effect immediately.
    pub fn is_immediate(&self) -> bool {
        self.proposal.is_none() && !self.is_dry_run
    }

    /// The permission that these options require: read for an unscheduled proposal, and write otherwise.
    pub fn required_action(&self) -> Action {
        match self.proposal {
            Some(ProposalOptions { at_ms: None, .. }) => Action::Read,
            _ => Action::Write,
        }
    }
}

/// Options for a release that becomes a proposal.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProposalOptions {
    /// Scheduled publish time, as Unix time in milliseconds; `None` for manual publishing.
    pub at_ms: Option<i64>,
    /// The open proposal to revise with these changes; `None` to open a new one.
    pub replaces: Option<ProposalRevision>,
}

/// The revision of a proposal that the caller has seen.
#[derive(Clone, Copy, Debug)]
pub struct ProposalRevision {
    /// ID of the proposal.
    pub id: u64,
    /// The proposal revision on which the caller's edit is based.
    pub revision: u64,
}

/// A release in several parts that share one ID, the log index of the first part. The ID is `None` until that part is
/// committed.
#[derive(Clone, Debug, Default)]
pub struct MultiPartRelease {
    pub(crate) id: Arc<Mutex<Option<u64>>>,
    /// The ID of an earlier release that the caller wants to continue.
    pub(crate) continued_id: Option<u64>,
}

impl MultiPartRelease {
    /// The release ID, once the first part is committed.
    pub async fn id(&self) -> Option<u64> {
        *self.id.lock().await
    }

    /// Continues the release with this ID, or starts a new one.
    pub fn from_id(id: Option<u64>) -> MultiPartRelease {
        MultiPartRelease {
            id: Arc::new(Mutex::new(id)),
            continued_id: id,
        }
    }
}
