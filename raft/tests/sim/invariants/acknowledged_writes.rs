//! After the fault-free final phase, every member has every acknowledged write, and all members have the same
//! state.

use raft::Index;

use super::super::state_machine::StateMachine;
use super::state_machine_safety::History;
use super::{CheckResult, Violation};

/// Compares a member's final state with the history. [`super::exactly_once`] ensures that the history contains every
/// acknowledged write, and [`super::state_machine_safety`] that the state matches its applied index.
pub(crate) fn check(
    history: &History,
    reported: Index,
    member: raft::NodeId,
    machine: &StateMachine,
) -> CheckResult {
    let applied = machine.applied.id.index;
    if applied < reported || applied != history.last_index() {
        let text = format!(
            "member {member} holds {applied}, answered {reported}, committed {}",
            history.last_index()
        );
        return Err(Violation::new("acknowledged_writes", text));
    }
    history.check_loaded_state(machine)
}
