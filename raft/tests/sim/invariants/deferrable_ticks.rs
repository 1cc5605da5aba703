//! A tick that the Raft core reports as deferrable has no effect, so the driver may deliver it later, or together with
//! other ticks.

use raft::Effects;

use super::{CheckResult, Violation};

/// Checks that a tick which the Raft core reported as safe to delay produced no output.
pub(crate) fn check(node: usize, effects: &Effects) -> CheckResult {
    let Effects {
        send,
        persist,
        load,
        apply,
        reads,
        outcomes,
        snapshot,
        role,
        configuration,
    } = effects;
    let is_empty = send.is_empty()
        && persist.is_none()
        && load.is_empty()
        && apply.is_empty()
        && reads.is_empty()
        && outcomes.is_empty()
        && snapshot.is_none()
        && role.is_none()
        && configuration.is_none();
    if is_empty {
        return Ok(());
    }
    let text = format!("a spare tick of node {} has effects: {effects:?}", node + 1);
    Err(Violation::new("spare_ticks", text))
}
