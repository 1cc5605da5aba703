//! Applies the adoption of configs by a push. It changes neither the history nor what clients get.

use std::sync::Arc;

use super::{ApplyError, PendingChanges};
use crate::config::provenance::ChangeSource;
use crate::config::{Entry, EntryWithAuthor};
use crate::model::ConfigKey;
use crate::state::outcome::Outcome;
use crate::state::{State, row_codec};

impl State {
    /// Gives these revisions a new source. The tables must contain all previously applied changes.
    pub(super) fn adopt_configs(
        &self,
        pending: &mut PendingChanges,
        revisions: Vec<(ConfigKey, u64)>,
        source: ChangeSource,
    ) -> Result<Outcome, ApplyError> {
        let mut count = 0;
        for (key, revision) in revisions {
            let is_adopted = match self.current_config_versions(pending, &key).stable {
                Some(entry) => self.adopt_version(pending, &entry, revision, source)?,
                None => self.adopt_deletion(pending, key, revision, source)?,
            };
            count += u32::from(is_adopted);
        }
        Ok(Outcome::ConfigsChanged(count))
    }

    fn adopt_version(
        &self,
        pending: &mut PendingChanges,
        entry: &Entry,
        revision: u64,
        source: ChangeSource,
    ) -> Result<bool, ApplyError> {
        let Some(provenance) = entry.provenance.adopted(revision, source) else {
            return Ok(false);
        };
        let key = &entry.key;
        let Some(row) = self.tables.get(row_codec::CONFIGS, key.as_bytes())? else {
            return Ok(false);
        };

        let adopted = EntryWithAuthor {
            entry: Entry {
                provenance,
                ..entry.clone()
            },
            ..row_codec::read_config(key.as_bytes(), row)?
        };
        let row = row_codec::encode_config(&adopted);
        row_codec::put(&mut pending.batch, row_codec::CONFIGS, key.as_bytes(), &row);
        pending.configs.insert(key.clone(), Some(Arc::new(adopted.entry)));
        Ok(true)
    }

    fn adopt_deletion(
        &self,
        pending: &mut PendingChanges,
        key: ConfigKey,
        revision: u64,
        source: ChangeSource,
    ) -> Result<bool, ApplyError> {
        let mut range = self.history_row_range(pending, &key, None)?;
        let Some(deletion) = range.now.deletion.adopted(revision, source) else {
            return Ok(false);
        };
        range.now.deletion = deletion;
        pending.heads.insert(key, range);
        Ok(true)
    }
}
