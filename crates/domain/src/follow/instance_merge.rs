//! Keeps the weight, `enabled` flag and metadata of an instance in sync while operators and the application
//! change them in both registries.
//!
//! Each field is merged independently: the side that changed it wins, and this cluster wins if both did. Two Nacos
//! behaviors complicate this:
//!
//! * Instance lists reflect a write only after half a second. Until then, an old value is not a remote change.
//! * Since version 2, operator edits are stored separately from the registration and override every later registration.
//!   Only another edit takes effect.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::naming::{Instance, Metadata, MetadataPatch, OverridePatch};

/// If the remote registry does not list a registration within this many milliseconds, an operator edit is
/// assumed to override it.
const FIRST_WRITE_RETRY_MS: u64 = 2_000;
/// Interval between subsequent retries of a write, in milliseconds.
const WRITE_RETRY_MS: u64 = 10_000;
/// How long after a write the remote instance list may still show earlier writes, in milliseconds.
const STALE_WRITE_WINDOW_MS: u64 = 3_000;
/// Maximum number of recent writes to the remote registry that are tracked per instance.
const TRACKED_WRITES_MAX: usize = 16;

/// An instance field that is merged independently of the others.
#[derive(Clone, Copy)]
enum Field<'a> {
    Weight,
    Enabled,
    Metadata(&'a str),
}

impl Field<'_> {
    fn has_equal_value(self, left: &Instance, right: &Instance) -> bool {
        match self {
            Field::Weight => left.weight == right.weight,
            Field::Enabled => left.enabled == right.enabled,
            Field::Metadata(name) => left.metadata.get(name) == right.metadata.get(name),
        }
    }
}

/// Returns a copy of `kept` in which the fields selected by `is_selected` are taken from `other`.
fn merge_selected_fields(
    kept: &Arc<Instance>,
    other: &Instance,
    is_selected: impl Fn(Field<'_>) -> bool,
) -> Arc<Instance> {
    if **kept == *other {
        return Arc::clone(kept);
    }
    let source_of = |field| if is_selected(field) { other } else { kept };
    let kept_metadata = kept.metadata.iter();
    let kept_metadata = kept_metadata.filter(|(name, _)| !is_selected(Field::Metadata(name)));
    let chosen_metadata = other.metadata.iter();
    let chosen_metadata = chosen_metadata.filter(|(name, _)| is_selected(Field::Metadata(name)));
    Arc::new(Instance {
        weight: source_of(Field::Weight).weight,
        enabled: source_of(Field::Enabled).enabled,
        metadata: kept_metadata.chain(chosen_metadata).collect(),
        id: None,
    })
}

/// Whether a write to the remote registry is a first attempt or a retry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WriteAttempt {
    /// The value has not been written before.
    First,
    /// A retry, because the earlier write has not appeared in the remote instance list.
    Retry,
}

/// Merge state of an instance that exists in both registries.
#[derive(Clone, Debug, Default)]
pub(super) struct InstanceMergeState {
    /// The merge base: the last value of each field that was equal in both registries. `None` until the first
    /// comparison.
    pub(super) base: Option<Arc<Instance>>,
    /// Remote writes that may still appear in the remote instance list, oldest first.
    sent: Vec<Arc<Instance>>,
    /// Instance values that this cluster previously wrote to the remote registry for this address. The remote registry
    /// may list them until both registries are in sync.
    earlier_writes: Vec<Arc<Instance>>,
    /// Time of the last write, in milliseconds.
    last_write_ms: u64,
    /// Whether the last write was a retry.
    is_retry: bool,
    /// Whether the remote registry is known to have an operator edit for the instance.
    pub(super) is_edited: bool,
}

impl InstanceMergeState {
    /// Creates the state for an instance that is new in the remote registry. Any listed value that differs
    /// from the registration counts as a remote edit. `earlier_writes` contains the values that this cluster
    /// previously wrote for the address.
    pub(super) fn new(
        registered: &Arc<Instance>,
        earlier_writes: Vec<Arc<Instance>>,
        is_edited: bool,
    ) -> InstanceMergeState {
        InstanceMergeState {
            base: Some(Arc::clone(registered)),
            earlier_writes,
            is_edited,
            ..InstanceMergeState::default()
        }
    }

    /// Merges the current local and remote values, and returns the instance that both registries must have.
    pub(super) fn merge(&mut self, local: &Arc<Instance>, remote: &Arc<Instance>) -> Arc<Instance> {
        let base = self.base.take().unwrap_or_else(|| Arc::clone(remote));
        let is_own_write = |field: Field<'_>| {
            self.sent
                .iter()
                .chain(&self.earlier_writes)
                .any(|sent| field.has_equal_value(sent, remote))
        };
        // If the remote registry lists a value that this cluster did not write, after the local value was written to
        // it, the remote value is assumed to be newer. If this is wrong, the next remote list contains the local value,
        // which then counts as a remote change.
        let was_local_value_sent = |field: Field<'_>| {
            self.sent
                .last()
                .is_some_and(|last| field.has_equal_value(last, local))
        };
        let is_remote_newer =
            |field: Field<'_>| was_local_value_sent(field) && !field.has_equal_value(remote, &base);
        let merged = merge_selected_fields(local, remote, |field| {
            (field.has_equal_value(local, &base) || is_remote_newer(field)) && !is_own_write(field)
        });
        if merged == *remote {
            self.earlier_writes.clear();
        }
        if merged != *local {
            self.is_edited = true;
            for sent in &mut self.sent {
                *sent = merge_selected_fields(sent, &merged, |field| !field.has_equal_value(local, &merged));
            }
        }
        self.base = Some(merge_selected_fields(&base, remote, |field| {
            field.has_equal_value(local, remote)
        }));
        merged
    }

    /// Decides whether to write `wanted` to the remote registry now, and records the write. `remote` is the listed
    /// instance, if any.
    pub(super) fn plan_remote_write(
        &mut self,
        now_ms: u64,
        wanted: &Arc<Instance>,
        remote: Option<&Arc<Instance>>,
    ) -> Option<WriteAttempt> {
        let is_listed = remote == Some(wanted);
        let waited_ms = now_ms.saturating_sub(self.last_write_ms);
        let attempt = match self.sent.last() {
            None if is_listed => return None,
            Some(last) if last == wanted => {
                if waited_ms >= STALE_WRITE_WINDOW_MS && (is_listed || self.is_retry) {
                    self.sent = vec![Arc::clone(wanted)];
                }
                if is_listed && self.sent.len() == 1 {
                    self.sent.clear();
                }
                if is_listed
                    || waited_ms
                        < if self.is_retry {
                            WRITE_RETRY_MS
                        } else {
                            FIRST_WRITE_RETRY_MS
                        }
                {
                    return None;
                }
                WriteAttempt::Retry
            }
            _ => {
                self.sent.retain(|sent| sent != wanted);
                self.sent
                    .drain(..self.sent.len().saturating_sub(TRACKED_WRITES_MAX));
                self.sent.push(Arc::clone(wanted));
                WriteAttempt::First
            }
        };
        self.last_write_ms = now_ms;
        self.is_retry = attempt == WriteAttempt::Retry;
        Some(attempt)
    }

    /// Returns the writes that the remote instance list has not confirmed yet.
    pub(super) fn unconfirmed_writes(&self) -> &[Arc<Instance>] {
        &self.sent
    }

    /// Whether a recent write is expected to appear in the next remote instance list.
    pub(super) fn has_recent_unconfirmed_write(&self, now_ms: u64) -> bool {
        !self.sent.is_empty() && now_ms < self.last_write_ms + STALE_WRITE_WINDOW_MS + FIRST_WRITE_RETRY_MS
    }
}

/// Returns the instance override patches that turn `before` into `after`.
pub fn diff_as_patches(before: &Instance, after: &Instance) -> Vec<OverridePatch> {
    let changed_metadata = after.metadata.iter();
    let changed_metadata: Metadata = changed_metadata
        .filter(|(name, value)| before.metadata.get(name) != Some(value))
        .collect();
    let removed_keys = before.metadata.iter().map(|(name, _)| name);
    let removed_keys = removed_keys.filter(|name| after.metadata.get(name).is_none());
    let removed_keys: BTreeSet<Box<str>> = removed_keys.map(Box::from).collect();
    let update = OverridePatch {
        weight: (before.weight != after.weight).then_some(after.weight),
        enabled: (before.enabled != after.enabled).then_some(after.enabled),
        metadata: if changed_metadata.is_empty() {
            MetadataPatch::Keep
        } else {
            MetadataPatch::Merge(changed_metadata)
        },
        ..OverridePatch::default()
    };
    let removal = OverridePatch {
        metadata: if removed_keys.is_empty() {
            MetadataPatch::Keep
        } else {
            MetadataPatch::Remove(removed_keys)
        },
        ..OverridePatch::default()
    };
    let patches = [update, removal].into_iter();
    patches
        .filter(|patch| *patch != OverridePatch::default())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn test_instance(weight: f64, enabled: bool) -> Arc<Instance> {
        Arc::new(Instance {
            weight,
            enabled,
            ..Instance::default()
        })
    }

    /// Runs one sync comparison. Returns the merged instance and whether it must be written to the remote registry.
    fn run_comparison(
        link: &mut InstanceMergeState,
        now_ms: u64,
        here: &Arc<Instance>,
        there: &Arc<Instance>,
    ) -> (Arc<Instance>, Option<WriteAttempt>) {
        let merged = link.merge(here, there);
        let attempt = link.plan_remote_write(now_ms, &merged, Some(there));
        (merged, attempt)
    }

    fn synced_state() -> InstanceMergeState {
        InstanceMergeState::new(&test_instance(1.0, true), Vec::new(), false)
    }

    #[test]
    fn changes_of_different_fields_are_both_kept() {
        let (merged, attempt) = run_comparison(
            &mut synced_state(),
            1,
            &test_instance(5.0, true),
            &test_instance(1.0, false),
        );
        assert_eq!(
            (merged, attempt),
            (test_instance(5.0, false), Some(WriteAttempt::First))
        );
    }

    #[test]
    fn registration_missing_from_remote_list_is_retried() {
        let mut link = synced_state();
        let off = test_instance(1.0, false);
        let on = test_instance(1.0, true);
        let attempts =
            [1, 1_000, 2_001, 9_000, 12_001].map(|now_ms| run_comparison(&mut link, now_ms, &off, &on));
        assert!(attempts.iter().all(|(merged, _)| *merged == off));
        let first = Some(WriteAttempt::First);
        let again = Some(WriteAttempt::Retry);
        assert_eq!(
            attempts.map(|(_, attempt)| attempt),
            [first, None, again, None, again]
        );
    }

    #[test]
    fn stale_echo_of_own_write_is_not_remote_change() {
        let mut link = synced_state();
        let off = test_instance(1.0, false);
        let on = test_instance(1.0, true);
        run_comparison(&mut link, 1, &off, &on);
        assert_eq!(
            run_comparison(&mut link, 100, &on, &on).1,
            Some(WriteAttempt::First)
        );
        assert_eq!(run_comparison(&mut link, 200, &on, &on), (Arc::clone(&on), None));
        assert_eq!(run_comparison(&mut link, 500, &on, &off), (Arc::clone(&on), None));
        assert_eq!(
            run_comparison(&mut link, 4_000, &on, &on),
            (Arc::clone(&on), None)
        );
        assert_eq!(run_comparison(&mut link, 5_000, &on, &off), (off, None));
    }

    #[test]
    fn later_remote_change_wins_over_unconfirmed_write() {
        let mut link = synced_state();
        run_comparison(&mut link, 1, &test_instance(2.0, true), &test_instance(1.0, true));
        let (merged, attempt) = run_comparison(
            &mut link,
            500,
            &test_instance(2.0, true),
            &test_instance(3.0, true),
        );
        assert_eq!((merged, attempt), (test_instance(3.0, true), None));
    }

    #[test]
    fn change_can_be_reverted_after_remote_registry_lists_it() {
        let mut link = synced_state();
        let off = test_instance(1.0, false);
        let on = test_instance(1.0, true);
        run_comparison(&mut link, 1, &off, &on);
        run_comparison(&mut link, 500, &off, &off);
        assert_eq!(run_comparison(&mut link, 1_000, &off, &on), (on, None));
    }
}
