//! Reads the history of configs.

use std::sync::Arc;

use crate::base::error_mapping::table_read_error;
use domain::config::{ConfigHistoryRow, ConfigId, HistoryId};
use domain::model::{ConfigKey, Page, PageRequest};
use domain::state::Reader;
use engine::error::Result;

/// Number of history rows that are read at a time.
const HISTORY_BATCH_SIZE: usize = 100;

/// Earlier versions of configs.
#[derive(Debug)]
pub struct ConfigHistoryReader {
    pub(super) state: Arc<Reader>,
}

impl ConfigHistoryReader {
    /// A page of a config's history, newest first, without contents. Reads from storage.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn page(&self, key: &ConfigKey, page: PageRequest) -> Result<Page<ConfigHistoryRow>> {
        self.state
            .history_without_contents(key, page)
            .map_err(table_read_error)
    }

    /// The history row before the one with this ID; `None` if either does not exist.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn previous_row(&self, key: &ConfigKey, id: HistoryId) -> Result<Option<ConfigHistoryRow>> {
        let page = |number| PageRequest {
            number,
            size: HISTORY_BATCH_SIZE,
        };
        let mut is_next = false;
        for number in 1.. {
            let rows = self.page(key, page(number))?;
            for row in &rows.items {
                if is_next {
                    return self.row(key, row.id);
                }
                is_next = row.id == id;
            }
            if rows.items.len() < HISTORY_BATCH_SIZE {
                break;
            }
        }
        Ok(None)
    }

    /// A history row of a config by ID. Reads from storage.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn row(&self, key: &ConfigKey, id: HistoryId) -> Result<Option<ConfigHistoryRow>> {
        self.state.history_row(key, id).map_err(table_read_error)
    }

    /// The newest history row of a config. Reads from storage.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn newest_row(&self, key: &ConfigKey, config: ConfigId) -> Result<Option<ConfigHistoryRow>> {
        self.state
            .newest_history_row(key, config)
            .map_err(table_read_error)
    }
}
