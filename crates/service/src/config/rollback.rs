//! Plans the rollback of a config: which earlier content replaces its stable version.
//!
//! The command line and the console publish what this plan names, on the condition that the stable version still has
//! the MD5 in the plan. So a rollback means the same everywhere.

use super::ConfigHistoryReader;
use crate::base::error_mapping::table_read_error;
use crate::release::gray_base::history_rows;
use domain::config::rollback::{self, RollbackPlan};
use domain::model::ConfigKey;
use engine::error::Result;

impl ConfigHistoryReader {
    /// Plans the rollback of the latest change, or of the change at `at_ms` and all later ones. Blocks the thread.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn plan_rollback(&self, key: &ConfigKey, at_ms: Option<i64>) -> Result<RollbackPlan> {
        // The versions are read first, so that a concurrent publish makes the MD5 of the plan outdated.
        let stored = self.state.all_versions(key);
        let mut history = Vec::new();
        for row in history_rows(&self.state, key) {
            history.push(row.map_err(table_read_error)?.without_content());
        }
        Ok(rollback::plan(&stored, &history, at_ms))
    }
}
