//! Deletes old config history at the request of an operator. This also works while disk space is low.

use std::sync::Arc;

use crate::base::blocking::read_storage;
use crate::base::caller::Caller;
use crate::base::error_mapping::unexpected_outcome_error;
use crate::base::replicated_log::ReplicatedLog;
use domain::api::configs::HistoryTrimJson;
use domain::state::{HistoryTrimPlan, Outcome, Reader};
use engine::consensus::ProposeError;
use engine::error::{Error, Result};

/// The usual error for low disk space advises this very operation.
const VOLUME_FULL_MESSAGE: &str =
    "the data volume is too full to delete history: remove other files from the volume, or expand it";

/// Shortens the history of all configs.
#[derive(Debug)]
pub struct HistoryTrimmer {
    pub(super) log: ReplicatedLog,
    pub(super) state: Arc<Reader>,
}

impl HistoryTrimmer {
    /// Deletes the history entries from before `before_ms`, unless the caller asks for a dry run.
    ///
    /// # Errors
    /// Reading from storage or a Raft write fails. Repeating the request deletes the remaining entries.
    pub async fn trim(&self, before_ms: i64, caller: &Caller) -> Result<HistoryTrimJson> {
        let plan = read_storage(&self.state, move |state| state.plan_history_trim(before_ms)).await?;
        let mut deleted = plan.selected;
        if deleted.entries > 0 && !caller.release_options.is_dry_run {
            tracing::warn!(
                entries = deleted.entries,
                user = caller.user(),
                "deleting old config history at the request of an operator"
            );
            deleted.entries = self.delete_selected(&plan, caller).await?;
        }
        Ok(HistoryTrimJson {
            deleted,
            total: plan.total,
        })
    }

    /// Returns the number of deleted entries.
    async fn delete_selected(&self, plan: &HistoryTrimPlan, caller: &Caller) -> Result<u64> {
        let mut deleted = 0;
        loop {
            match self.log.propose(caller, plan.command()).await {
                Ok(Outcome::HistoryTrimmed { rows, more }) => {
                    deleted += u64::from(rows);
                    if !more {
                        return Ok(deleted);
                    }
                }
                Ok(other) => return Err(unexpected_outcome_error(other)),
                Err(error) if error == Error::from(ProposeError::LowOnSpace) => {
                    return Err(Error::Unavailable(VOLUME_FULL_MESSAGE.to_owned()));
                }
                Err(error) => return Err(error),
            }
        }
    }
}
