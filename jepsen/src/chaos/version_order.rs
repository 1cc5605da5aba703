//! Checks that concurrent rotations of a secret take effect in the order of their version numbers.
//!
//! Linearizability allows either order. But the newest version must win: once it was acknowledged or read, no read that
//! begins later may return an older one.

use std::collections::{BTreeMap, HashMap};

use super::history::{Action, Operation, OperationResult};

/// Returns the first violation of each secret. `versions` has the version number of each acknowledged value; other
/// values are ignored, because their numbers are unknown.
pub(super) fn check(operations: &[Operation], versions: &HashMap<u32, u64>) -> Vec<String> {
    let mut events = Vec::new();
    for operation in operations.iter().filter(|operation| operation.is_on_secret()) {
        let value = match (operation.action, operation.answer) {
            (Action::Write(value), OperationResult::Applied) | (_, OperationResult::Value(value)) => value,
            _ => continue,
        };
        if let Some(version) = versions.get(&value) {
            events.extend([operation.invoked, operation.returned].map(|at| (at, *version, operation)));
        }
    }
    events.sort_unstable_by_key(|(at, ..)| *at);
    // The highest version of each register among the operations that have returned.
    let mut newest = HashMap::<u32, (u64, &Operation)>::new();
    let mut violations = BTreeMap::new();
    for (at, version, operation) in events {
        let known = newest.get(&operation.key).copied();
        if at == operation.returned && known.is_none_or(|(newer, _)| newer < version) {
            newest.insert(operation.key, (version, operation));
        }
        if at == operation.invoked
            && let Some((newer, earlier)) = known.filter(|(newer, _)| *newer > version)
        {
            violations.entry(operation.key).or_insert_with(|| {
                format!(
                    "register {}: the secret went back from version {newer} to version {version}: {earlier:?} was \
                     followed by {operation:?}",
                    operation.key
                )
            });
        }
    }
    violations.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chaos::history::{FIRST_SECRET_REGISTER, HistoryTimestamp};

    fn operation(action: Action, answer: OperationResult, from: u64, to: u64) -> Operation {
        let moment = |order| HistoryTimestamp { order, micros: order };
        Operation {
            client: 0,
            node: 0,
            key: FIRST_SECRET_REGISTER,
            action,
            invoked: moment(from),
            returned: moment(to),
            answer,
        }
    }

    /// Counts the violations of reads during and after two concurrent rotations: value 10 is version 2, and value 20 is
    /// version 1. Each read is a value, a start and an end.
    fn count_violations(reads: &[(u32, u64, u64)]) -> usize {
        let mut history = vec![
            operation(Action::Write(10), OperationResult::Applied, 0, 10),
            operation(Action::Write(20), OperationResult::Applied, 1, 11),
        ];
        let read = |&(value, from, to)| operation(Action::Read, OperationResult::Value(value), from, to);
        history.extend(reads.iter().map(read));
        check(&history, &HashMap::from([(10, 2), (20, 1)])).len()
    }

    #[test]
    fn newest_version_wins() {
        assert_eq!(count_violations(&[(20, 2, 3), (10, 4, 5), (10, 12, 13)]), 0);
        assert_eq!(count_violations(&[(20, 12, 13)]), 1);
        assert_eq!(count_violations(&[(10, 2, 3), (20, 4, 5)]), 1);
    }

    #[test]
    fn overlapping_reads_and_unknown_versions_are_accepted() {
        assert_eq!(count_violations(&[(10, 2, 4), (20, 3, 5)]), 0);
        assert_eq!(count_violations(&[(30, 12, 13)]), 0);
    }
}
