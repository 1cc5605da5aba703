//! Applies several config changes atomically.

use raft::Index;

use super::{ApplyError, PendingChanges, allocate_ids};
use crate::config::batch::{self, DecidedStep, Step};
use crate::state::State;
use crate::state::outcome::Outcome;

impl State {
    /// Executes all steps or none. Nothing is written until every step has been validated.
    pub(super) fn apply_config_batch(
        &mut self,
        pending: &mut PendingChanges,
        steps: &[Step],
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let decided = batch::decide(
            steps,
            |key| self.current(pending, key),
            |position| allocate_ids(index, position as u64),
        );
        let decided = match decided {
            Ok(decided) => decided,
            Err((position, reason)) => {
                let position = u32::try_from(position).unwrap_or(u32::MAX);
                return Ok(Outcome::BatchRefused { position, reason });
            }
        };
        let count = u32::try_from(decided.len()).unwrap_or(u32::MAX);
        for DecidedStep {
            before,
            edit,
            authorship,
        } in decided
        {
            self.store(pending, before, edit, authorship, index)?;
        }
        Ok(Outcome::ConfigsChanged(count))
    }
}
