//! Checks whether the history of a register is linearizable.
//!
//! This is the algorithm of Wing and Gong (Testing and verifying concurrent objects, 1993) with the optimization of
//! Lowe (Testing for linearizability, 2017). It iterates over the events in order, and tries each invoked operation as
//! the next to take effect. If an operation returns before it is linearized, the search backtracks. It caches each pair
//! (set of linearized operations, state), so that none is visited twice.
//!
//! An operation with an unknown outcome may take effect at any time after its invocation, or never. Such operations
//! make the search expensive, so the first pass omits unknown writes whose value was never read. This can reject a
//! valid history, but never accepts an invalid one. If the first pass fails, a second pass includes all operations.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::history::{ABSENT_REGISTER_VALUE, Action, Operation, OperationResult};

/// Maximum number of cached (linearized operations, state) pairs per register, about 100 bytes each. Above this limit
/// the register is undecided and the run is incomplete.
const VISITED_STATES_MAX: usize = 3_000_000;

/// Result of checking a register.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CheckResult {
    /// Some order of the operations is consistent with all responses.
    Linearizable,
    /// No order of the operations is consistent with all responses. The message names the operation at which the
    /// longest partial linearization failed.
    Violation(String),
    /// The search gave up, because too many operations with unknown outcomes overlap.
    Undecided,
}

/// Checks each register of a history independently. This is sufficient, since linearizability is a local property
/// (Herlihy and Wing 1990).
#[must_use]
pub fn check(operations: &[Operation]) -> BTreeMap<u32, CheckResult> {
    let mut of_key: BTreeMap<u32, Vec<&Operation>> = BTreeMap::new();
    for operation in operations {
        of_key.entry(operation.key).or_default().push(operation);
    }
    of_key
        .into_iter()
        .map(|(key, operations)| (key, check_register(&operations)))
        .collect()
}

/// Checks the operations of one register.
#[must_use]
pub fn check_register(operations: &[&Operation]) -> CheckResult {
    let all: Vec<&Operation> = operations
        .iter()
        .copied()
        .filter(|operation| constrains_linearization(operation))
        .collect();
    let seen: HashSet<u32> = all.iter().copied().flat_map(observed_value).collect();
    let without_unseen: Vec<&Operation> = all
        .iter()
        .copied()
        .filter(|operation| match (operation.answer, operation.action) {
            (OperationResult::Unknown, Action::Write(value) | Action::Cas { new: value, .. }) => {
                seen.contains(&value)
            }
            _ => true,
        })
        .collect();
    match LinearizationSearch::new(&without_unseen).run() {
        found if found == CheckResult::Linearizable || without_unseen.len() == all.len() => found,
        _ => LinearizationSearch::new(&all).run(),
    }
}

/// Rejected operations had no effect, and a read without a response gives no information.
fn constrains_linearization(operation: &Operation) -> bool {
    match operation.answer {
        OperationResult::Refused => false,
        OperationResult::Unknown => operation.action != Action::Read,
        OperationResult::Value(_) | OperationResult::Applied | OperationResult::Mismatch => true,
    }
}

/// Returns the value that must have been in the register, according to this operation.
fn observed_value(operation: &Operation) -> Option<u32> {
    match (operation.action, operation.answer) {
        (Action::Read, OperationResult::Value(value)) => Some(value),
        (Action::Cas { expected, .. }, OperationResult::Applied | OperationResult::Unknown) => Some(expected),
        _ => None,
    }
}

/// Returns the value of the register after this operation, or `None` if its response is impossible for the current
/// `value`.
fn apply_to_register(operation: &Operation, value: u32) -> Option<u32> {
    match (operation.action, operation.answer) {
        (Action::Read, OperationResult::Value(read)) => (read == value).then_some(value),
        (Action::Write(new), _) => Some(new),
        (Action::Delete, _) => Some(ABSENT_REGISTER_VALUE),
        (Action::Cas { expected, .. }, OperationResult::Mismatch) => (expected != value).then_some(value),
        (Action::Cas { expected, new }, _) => (expected == value).then_some(new),
        (Action::Read, _) => None,
    }
}

/// State of the register after the operations linearized so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct RegisterState {
    value: u32,
    /// True if the last linearized operation has an unknown outcome. The next operation must then depend on its effect.
    to_be_seen: bool,
}

impl RegisterState {
    /// Returns the state after this operation, or `None` if the operation cannot come next or can be pruned.
    ///
    /// An unknown operation may never have happened. Linearizing it is useful only if it changes the value and the next
    /// operation depends on that change. If a blind write follows, the same order without the unknown operation is
    /// equally valid. Without this rule each unknown outcome would double the search space; with it, dozens are
    /// affordable.
    fn after_operation(self, operation: &Operation) -> Option<Self> {
        let blind = matches!(operation.action, Action::Write(_) | Action::Delete);
        if self.to_be_seen && blind {
            return None;
        }
        let value = apply_to_register(operation, self.value)?;
        let unknown = operation.answer == OperationResult::Unknown;
        if unknown && value == self.value {
            return None;
        }
        Some(Self {
            value,
            to_be_seen: unknown,
        })
    }
}

/// Operations linearized so far, as bit sets.
#[derive(Debug)]
struct LinearizedSet {
    known: Vec<u64>,
    unknown: Vec<u64>,
}

impl LinearizedSet {
    fn empty(operations: usize) -> Self {
        let words = operations.div_ceil(64);
        Self {
            known: vec![0; words],
            unknown: vec![0; words],
        }
    }

    fn set(&mut self, operation: usize, known: bool, to: bool) {
        let words = if known { &mut self.known } else { &mut self.unknown };
        let bit = 1 << (operation % 64);
        if to {
            words[operation / 64] |= bit;
        } else {
            words[operation / 64] &= !bit;
        }
    }
}

/// Cache of the (linearized operations, state) pairs that were already visited.
#[derive(Debug, Default)]
struct VisitedCache {
    /// Maps (linearized operations with known outcomes, register state) to the sets of operations with unknown outcomes
    /// that were linearized to reach that pair.
    unknown_sets: HashMap<(Vec<u64>, RegisterState), Vec<Vec<u64>>>,
    count: usize,
}

impl VisitedCache {
    /// Caches a (linearized operations, state) pair. Returns false if the search can prune it: the same known
    /// operations and state were already reached with a subset of these unknown-outcome operations, which allows at
    /// least the same continuations.
    fn insert(&mut self, placed: &LinearizedSet, state: RegisterState) -> bool {
        let spent = self
            .unknown_sets
            .entry((placed.known.clone(), state))
            .or_default();
        let covers = |less: &Vec<u64>| {
            less.iter()
                .zip(&placed.unknown)
                .all(|(less, more)| less & !more == 0)
        };
        if spent.iter().any(covers) {
            return false;
        }
        spent.push(placed.unknown.clone());
        self.count += 1;
        true
    }
}

/// The invocation or the return of an operation. An operation with an unknown outcome has no return event.
#[derive(Debug, Clone, Copy)]
struct HistoryEvent {
    operation: usize,
    returns: bool,
}

/// State of the search. Events of operations that are not yet linearized form a doubly linked list of indexes into
/// `events`. Index 0 is the list head.
struct LinearizationSearch<'a> {
    operations: &'a [&'a Operation],
    events: Vec<HistoryEvent>,
    next: Vec<usize>,
    previous: Vec<usize>,
    /// Index of each operation's return event; 0 if it has none.
    return_of: Vec<usize>,
    /// For each delete with an unknown outcome, the previous delete with an unknown outcome.
    delete_before: Vec<Option<usize>>,
    /// Number of operations with a known outcome that are not yet linearized.
    required: usize,
}

impl<'a> LinearizationSearch<'a> {
    fn new(operations: &'a [&'a Operation]) -> Self {
        let mut moments = Vec::new();
        let mut required = 0;
        for (index, operation) in operations.iter().enumerate() {
            moments.push((
                operation.invoked.order,
                HistoryEvent {
                    operation: index,
                    returns: false,
                },
            ));
            if operation.answer != OperationResult::Unknown {
                moments.push((
                    operation.returned.order,
                    HistoryEvent {
                        operation: index,
                        returns: true,
                    },
                ));
                required += 1;
            }
        }
        moments.sort_unstable_by_key(|(order, _)| *order);
        let head = HistoryEvent {
            operation: usize::MAX,
            returns: true,
        };
        let events: Vec<HistoryEvent> = std::iter::once(head)
            .chain(moments.into_iter().map(|(_, event)| event))
            .collect();
        let count = events.len();
        let mut return_of = vec![0; operations.len()];
        for (place, event) in events.iter().enumerate().skip(1) {
            if event.returns {
                return_of[event.operation] = place;
            }
        }
        let mut delete_before = vec![None; operations.len()];
        let mut last_delete = None;
        for event in events.iter().skip(1) {
            let Operation { action, answer, .. } = operations[event.operation];
            if *action == Action::Delete && *answer == OperationResult::Unknown {
                delete_before[event.operation] = last_delete.replace(event.operation);
            }
        }
        // The list is circular: the head follows the last event.
        let next = (0..count).map(|place| (place + 1) % count).collect();
        let previous = (0..count).map(|place| (place + count - 1) % count).collect();
        Self {
            operations,
            events,
            next,
            previous,
            return_of,
            delete_before,
            required,
        }
    }

    fn run(mut self) -> CheckResult {
        let mut remembered = VisitedCache::default();
        let mut placed = LinearizedSet::empty(self.operations.len());
        let mut taken: Vec<(usize, RegisterState)> = Vec::new();
        let mut state = RegisterState {
            value: ABSENT_REGISTER_VALUE,
            to_be_seen: false,
        };
        let mut at = self.next[0];
        let (mut deepest, mut stuck) = (0, 0);
        while self.required > 0 {
            assert!(
                at != 0,
                "the search passed the end of the history with a completed operation not yet linearized"
            );
            let HistoryEvent { operation, returns } = self.events[at];
            if !returns {
                let known = self.return_of[operation] != 0;
                let after = state.after_operation(self.operations[operation]);
                if let Some(after) = after.filter(|_| self.is_next_indeterminate_delete(operation, &placed)) {
                    placed.set(operation, known, true);
                    if remembered.insert(&placed, after) {
                        taken.push((at, state));
                        self.remove_operation(at);
                        state = after;
                        at = self.next[0];
                        continue;
                    }
                    placed.set(operation, known, false);
                }
                at = self.next[at];
                continue;
            }
            // This operation has returned, so it must have taken effect, but it is not linearized yet. The search must
            // backtrack.
            if taken.len() >= deepest {
                (deepest, stuck) = (taken.len(), operation);
            }
            if remembered.count > VISITED_STATES_MAX {
                return CheckResult::Undecided;
            }
            let Some(before) = self.backtrack(&mut taken, &mut placed) else {
                return CheckResult::Violation(format!(
                    "no valid linearization for {:?}",
                    self.operations[stuck]
                ));
            };
            (at, state) = before;
        }
        CheckResult::Linearizable
    }

    /// Undoes the last linearized operation. Returns the event at which the search resumes, and the register state at
    /// that point.
    ///
    /// A read is undone together with the operation before it. A read changes nothing, so if it is valid at one point,
    /// linearizing it later cannot yield additional results.
    fn backtrack(
        &mut self,
        taken: &mut Vec<(usize, RegisterState)>,
        placed: &mut LinearizedSet,
    ) -> Option<(usize, RegisterState)> {
        loop {
            let (place, before) = taken.pop()?;
            let operation = self.events[place].operation;
            placed.set(operation, self.return_of[operation] != 0, false);
            self.restore_operation(place);
            if self.operations[operation].action != Action::Read {
                return Some((self.next[place], before));
            }
        }
    }

    /// Deletes with unknown outcomes all have the same effect, and remain possible once invoked. It is therefore
    /// sufficient to try them in invocation order.
    fn is_next_indeterminate_delete(&self, operation: usize, placed: &LinearizedSet) -> bool {
        self.delete_before[operation]
            .is_none_or(|before| placed.unknown[before / 64] & (1 << (before % 64)) != 0)
    }

    /// Removes an operation's invocation and return events from the event list.
    fn remove_operation(&mut self, place: usize) {
        self.unlink(place);
        let back = self.return_of[self.events[place].operation];
        if back != 0 {
            self.unlink(back);
            self.required -= 1;
        }
    }

    /// Reverts the most recent [`Self::remove_operation`] that is still in effect.
    fn restore_operation(&mut self, place: usize) {
        let back = self.return_of[self.events[place].operation];
        if back != 0 {
            self.required += 1;
            self.link(back);
        }
        self.link(place);
    }

    fn unlink(&mut self, place: usize) {
        let (before, after) = (self.previous[place], self.next[place]);
        self.next[before] = after;
        self.previous[after] = before;
    }

    fn link(&mut self, place: usize) {
        let (before, after) = (self.previous[place], self.next[place]);
        self.next[before] = place;
        self.previous[after] = place;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chaos::history::HistoryTimestamp;
    use harness::config_generator::SeededRng;

    fn build_operation(action: Action, answer: OperationResult, from: u64, to: u64) -> Operation {
        let moment = |order| HistoryTimestamp { order, micros: order };
        Operation {
            client: 0,
            node: 0,
            key: 0,
            action,
            invoked: moment(from),
            returned: moment(to),
            answer,
        }
    }

    fn check_operations(operations: &[Operation]) -> CheckResult {
        check_register(&operations.iter().collect::<Vec<_>>())
    }

    fn write_operation(value: u32, from: u64, to: u64) -> Operation {
        build_operation(Action::Write(value), OperationResult::Applied, from, to)
    }

    fn read_operation(value: u32, from: u64, to: u64) -> Operation {
        build_operation(Action::Read, OperationResult::Value(value), from, to)
    }

    #[test]
    fn read_observes_preceding_write() {
        assert_eq!(
            check_operations(&[write_operation(1, 0, 1), read_operation(1, 2, 3)]),
            CheckResult::Linearizable
        );
        assert!(matches!(
            check_operations(&[write_operation(1, 0, 1), read_operation(0, 2, 3)]),
            CheckResult::Violation(_)
        ));
        assert_eq!(
            check_operations(&[write_operation(1, 0, 3), read_operation(0, 1, 2)]),
            CheckResult::Linearizable
        );
    }

    #[test]
    fn reads_are_monotonic() {
        let back = [
            write_operation(1, 0, 1),
            write_operation(2, 2, 9),
            read_operation(2, 3, 4),
            read_operation(1, 5, 6),
        ];
        assert!(matches!(check_operations(&back), CheckResult::Violation(_)));
        let forth = [
            write_operation(1, 0, 1),
            write_operation(2, 2, 9),
            read_operation(1, 3, 4),
            read_operation(2, 5, 6),
        ];
        assert_eq!(check_operations(&forth), CheckResult::Linearizable);
    }

    #[test]
    fn unknown_write_applies_at_most_once_after_invocation() {
        let unknown = |from, to| build_operation(Action::Write(7), OperationResult::Unknown, from, to);
        assert_eq!(
            check_operations(&[
                unknown(0, 1),
                write_operation(1, 2, 3),
                read_operation(1, 4, 5),
                read_operation(7, 6, 8)
            ]),
            CheckResult::Linearizable
        );
        assert_eq!(
            check_operations(&[unknown(0, 1), write_operation(1, 2, 3), read_operation(1, 4, 5)]),
            CheckResult::Linearizable
        );
        assert!(matches!(
            check_operations(&[read_operation(7, 0, 1), unknown(2, 3)]),
            CheckResult::Violation(_)
        ));
        let twice = [
            unknown(0, 1),
            read_operation(7, 2, 3),
            write_operation(1, 4, 5),
            read_operation(1, 6, 7),
            read_operation(7, 8, 9),
        ];
        assert!(matches!(check_operations(&twice), CheckResult::Violation(_)));
    }

    #[test]
    fn unread_write_can_explain_cas_mismatch() {
        let cas = build_operation(
            Action::Cas { expected: 1, new: 2 },
            OperationResult::Mismatch,
            4,
            5,
        );
        assert!(matches!(
            check_operations(&[write_operation(1, 0, 1), cas.clone()]),
            CheckResult::Violation(_)
        ));
        let unseen = build_operation(Action::Write(3), OperationResult::Unknown, 2, 3);
        assert_eq!(
            check_operations(&[write_operation(1, 0, 1), unseen, cas]),
            CheckResult::Linearizable
        );
    }

    #[test]
    fn only_one_of_two_competing_cas_succeeds() {
        let cas = |new, from, to| {
            build_operation(
                Action::Cas { expected: 1, new },
                OperationResult::Applied,
                from,
                to,
            )
        };
        assert_eq!(
            check_operations(&[write_operation(1, 0, 1), cas(2, 2, 3), read_operation(2, 4, 5)]),
            CheckResult::Linearizable
        );
        assert!(matches!(
            check_operations(&[write_operation(1, 0, 1), cas(2, 2, 6), cas(3, 3, 5)]),
            CheckResult::Violation(_)
        ));
    }

    #[test]
    fn deleted_register_is_absent() {
        let delete = build_operation(Action::Delete, OperationResult::Applied, 2, 3);
        assert_eq!(
            check_operations(&[write_operation(1, 0, 1), delete.clone(), read_operation(0, 4, 5)]),
            CheckResult::Linearizable
        );
        assert!(matches!(
            check_operations(&[write_operation(1, 0, 1), delete, read_operation(1, 4, 5)]),
            CheckResult::Violation(_)
        ));
    }

    /// Histories of a correct register with random delays must be accepted. After one read is changed to a value that
    /// was overwritten before the read began, they must be rejected. This tests the checker against the definition,
    /// since the generator knows when each operation took effect.
    #[test]
    fn valid_histories_are_accepted_and_stale_reads_rejected() {
        for seed in 0..100 {
            let mut history = linearizable_history(seed);
            assert_eq!(
                check_operations(&history),
                CheckResult::Linearizable,
                "seed {seed}"
            );
            if make_one_read_stale(&mut history, seed) {
                assert!(
                    matches!(check_operations(&history), CheckResult::Violation(_)),
                    "seed {seed}: {history:?}"
                );
            }
        }
    }

    /// Generates operations that take effect in the middle of their duration. One in fourteen has an unknown outcome.
    fn linearizable_history(seed: u64) -> Vec<Operation> {
        let mut rng = SeededRng::new(seed);
        let mut history = Vec::new();
        let mut value = ABSENT_REGISTER_VALUE;
        for number in 1..=100_u32 {
            // Times are multiples of 1,000 plus a unique offset, so that no two are equal.
            let effect = u64::from(number) * 1000;
            let unique = u64::from(number);
            let from = effect.saturating_sub(rng.next_in_range(0, 3) * 1000) + unique;
            let to = effect + rng.next_in_range(0, 3) * 1000 + 500 + unique;
            let unknown = rng.chance(7);
            let (action, response) = match rng.next_below(4) {
                0 => (Action::Read, OperationResult::Value(value)),
                1 => (Action::Delete, OperationResult::Applied),
                2 => {
                    let expected = if rng.chance(50) { value } else { number + 1000 };
                    let hit = expected == value;
                    (
                        Action::Cas {
                            expected,
                            new: number,
                        },
                        if hit {
                            OperationResult::Applied
                        } else {
                            OperationResult::Mismatch
                        },
                    )
                }
                _ => (Action::Write(number), OperationResult::Applied),
            };
            let happens = !unknown || rng.chance(50);
            match (action, response) {
                (Action::Write(new) | Action::Cas { new, .. }, OperationResult::Applied) if happens => {
                    value = new
                }
                (Action::Delete, _) if happens => value = ABSENT_REGISTER_VALUE,
                _ => {}
            }
            history.push(build_operation(
                action,
                if unknown {
                    OperationResult::Unknown
                } else {
                    response
                },
                from,
                to,
            ));
        }
        history
    }

    /// Changes one read to a value that had been replaced before the read began: its write had returned, and so had a
    /// later write. Returns false if the history has no suitable read.
    fn make_one_read_stale(history: &mut [Operation], seed: u64) -> bool {
        let finished: Vec<(u32, u64, u64)> = history
            .iter()
            .filter_map(|operation| match (operation.action, operation.answer) {
                (Action::Write(value), OperationResult::Applied) => {
                    Some((value, operation.invoked.order, operation.returned.order))
                }
                _ => None,
            })
            .collect();
        let mut rng = SeededRng::new(seed ^ 0xBAD);
        let mut reads: Vec<usize> = (0..history.len())
            .filter(|at| matches!(history[*at].answer, OperationResult::Value(_)))
            .collect();
        while !reads.is_empty() {
            let at = reads.swap_remove(rng.next_below(reads.len()));
            let started = history[at].invoked.order;
            let stale = finished.iter().find(|(_, _, returned)| {
                finished
                    .iter()
                    .any(|(_, invoked, over)| invoked > returned && *over < started)
            });
            if let Some((value, _, _)) = stale {
                history[at].answer = OperationResult::Value(*value);
                return true;
            }
        }
        false
    }
}
