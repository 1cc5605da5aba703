//! Writes the changes of the applied log entries to the tables, and makes them visible to readers.

use std::collections::HashMap;
use std::sync::Arc;

use storage::{RandomSeedHashBuilder, TablesBatch};

use super::{AppliedEntries, ApplyError, PendingChanges};
use crate::config::Entry;
use crate::model::ConfigKey;
use crate::state::State;
use crate::state::event::Event;
use crate::state::history_ranges::{self, HistoryRangeChange};
use crate::state::row_codec;

impl State {
    /// Writes the pending changes, then makes them visible to readers.
    pub(super) fn commit(
        &mut self,
        pending: PendingChanges,
        done: &mut AppliedEntries,
    ) -> Result<(), ApplyError> {
        let PendingChanges {
            tables: _,
            mut batch,
            point,
            mut configs,
            grays,
            heads,
            mcp_names,
            namespaces,
            access,
            sync_task,
            documents,
            naming: _,
            digest,
            proposals_changed,
            secrets_changed,
            release: _,
            author: _,
            approval: _,
            points,
            done: part,
        } = pending;
        let Some(point) = point else { return Ok(()) };
        for (key, HistoryRangeChange { now, .. }) in &heads {
            if now.is_empty() {
                batch.delete(row_codec::HISTORY_RANGES, key.as_bytes());
            } else {
                row_codec::put(
                    &mut batch,
                    row_codec::HISTORY_RANGES,
                    key.as_bytes(),
                    &row_codec::encode_history_row_range(*now),
                );
            }
        }
        self.write_sessions(&mut batch);
        self.audit.store_row_range(&mut batch);
        batch.commit(point)?;
        self.applied = point;
        self.update_cached_history_ranges(&heads, &mut configs);
        self.update_deletions(&part.events, &heads);
        self.digest = digest;
        self.reader.record_digests(points);
        if let Some(sync_task) = sync_task {
            self.reader.set_sync_task(sync_task);
        }
        if let Some(documents) = documents {
            self.reader.set_documents(documents);
        }
        if secrets_changed {
            self.reader.set_secrets(Arc::clone(&self.secrets));
        }
        if proposals_changed {
            self.reader.set_rules_and_proposals(&self.rules, &self.proposals);
        }
        self.reader.set_mcp_names(mcp_names);
        self.reader
            .publish_changes(configs, grays, namespaces, access, point.id.index, self.level);
        done.applied.extend(part.applied);
        done.events.extend(part.events);
        if proposals_changed {
            let index = point.id.index;
            done.events.push(Event::ProposalsChanged { index });
        }
        Ok(())
    }

    /// Updates the cached row ranges of changed config histories. A range is cached with the stable version
    /// of its config, if there is one.
    fn update_cached_history_ranges(
        &mut self,
        heads: &HashMap<ConfigKey, HistoryRangeChange, RandomSeedHashBuilder>,
        configs: &mut HashMap<ConfigKey, Option<Arc<Entry>>, RandomSeedHashBuilder>,
    ) {
        for (key, change) in heads {
            let mark = history_ranges::pack(change.now);
            let stable = if let Some(changed) = configs.get_mut(key) {
                changed.as_mut()
            } else if let Some(entry) = self.reader.get(key) {
                // A gray version changed or the history was trimmed. Only the history row range cached with the stable
                // version needs an update.
                configs.entry(key.clone()).or_insert(Some(entry)).as_mut()
            } else {
                None
            };
            self.orphans.update_for_change(key, change, stable.is_some());
            if let Some(entry) = stable {
                Arc::make_mut(entry).history = mark;
            }
        }
    }

    fn update_deletions(
        &self,
        events: &[Event],
        heads: &HashMap<ConfigKey, HistoryRangeChange, RandomSeedHashBuilder>,
    ) {
        let deletions = self.reader.deletions();
        for event in events {
            if let Event::ConfigChanged {
                key, before, after, ..
            } = event
            {
                deletions.record_change(key, before, after);
            }
        }
        for (key, change) in heads {
            if change.now.is_empty() {
                deletions.forget(key);
            }
        }
    }

    fn write_sessions(&mut self, batch: &mut TablesBatch) {
        let changes = self.sessions.take_dirty_rows();
        for node in changes.sessions {
            if let Some(session) = self.sessions.get(node) {
                batch.put(
                    row_codec::SESSIONS,
                    &row_codec::session_key(node),
                    row_codec::encode_session(session),
                );
            }
        }
        for (node, block) in changes.blocks {
            let outcomes = self
                .sessions
                .get(node)
                .and_then(|session| row_codec::encode_outcome_block(session.outcomes_in_block(block)));
            match outcomes {
                Some(row) => row_codec::put(
                    batch,
                    row_codec::OPERATION_OUTCOMES,
                    &row_codec::outcome_block_key(node, block),
                    &row,
                ),
                None => batch.delete(
                    row_codec::OPERATION_OUTCOMES,
                    &row_codec::outcome_block_key(node, block),
                ),
            }
        }
    }
}
