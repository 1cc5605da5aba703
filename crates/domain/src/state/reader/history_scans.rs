//! Scans the histories of all configs, to find the changes that a release has made.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};

use super::{ReadError, Reader, TablesView, history_error, read_history_rows};
use crate::config::ConfigHistoryRow;
use crate::model::{ConfigKey, NamespaceId};
use crate::state::row_codec;

impl Reader {
    /// Calls `visit` with the history rows of all configs, including deleted ones, in one namespace or in all. The rows
    /// of a config are visited newest first, and `Break` skips to the next config. The row that created a config may be
    /// missing its content.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn for_each_history_row(
        &self,
        namespace: Option<&NamespaceId>,
        mut visit: impl FnMut(ConfigHistoryRow) -> ControlFlow<()>,
    ) -> Result<(), ReadError> {
        let tables = self.tables()?;
        for history in history_sequences(&tables, namespace) {
            let (key, sequences) = history?;
            for stored in read_history_rows(&tables, &key, sequences.rev()) {
                if visit(stored?.1.row).is_break() {
                    break;
                }
            }
        }
        self.check_not_reloading(())
    }

    /// Calls `visit` with the history rows of one namespace or of all, newest first across all configs, until it returns
    /// `Break`. The rows have empty content.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn for_each_latest_change(
        &self,
        namespace: Option<&NamespaceId>,
        mut visit: impl FnMut(ConfigHistoryRow) -> ControlFlow<()>,
    ) -> Result<(), ReadError> {
        let tables = self.tables()?;
        // The newest unvisited row of each config, with the sequence numbers of its older rows.
        let mut unvisited = BTreeMap::new();
        let add_newest = |unvisited: &mut BTreeMap<_, _>, key: ConfigKey, sequences: Range<u64>| {
            let newest = read_history_rows(&tables, &key, sequences.clone().rev()).next();
            if let Some((sequence, stored)) = newest.transpose()? {
                let row = stored.row.without_content();
                unvisited.insert((row.id, key), (row, sequences.start..sequence));
            }
            Ok::<(), ReadError>(())
        };

        for history in history_sequences(&tables, namespace) {
            let (key, sequences) = history?;
            add_newest(&mut unvisited, key, sequences)?;
        }
        while let Some(((_, key), (row, older))) = unvisited.pop_last() {
            if visit(row).is_break() {
                break;
            }
            add_newest(&mut unvisited, key, older)?;
        }
        self.check_not_reloading(())
    }
}

/// Each config that has a history, in one namespace or in all, with the sequence numbers of its rows.
fn history_sequences(
    tables: &TablesView,
    namespace: Option<&NamespaceId>,
) -> impl Iterator<Item = Result<(ConfigKey, Range<u64>), ReadError>> {
    let histories = tables.scan(row_codec::HISTORY_RANGES, &[]).map(move |stored| {
        let (key, row_range) = stored?;
        let key = ConfigKey::from_bytes(&key).ok_or_else(|| history_error("malformed row key".into()))?;
        if namespace.is_some_and(|namespace| namespace.as_str() != key.namespace()) {
            return Ok(None);
        }
        let row_range = row_codec::read_history_row_range(row_range)?;
        Ok(Some((key, row_range.oldest..row_range.next)))
    });
    histories.filter_map(Result::transpose)
}
