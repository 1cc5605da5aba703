//! The global observer: tracks the history, the acknowledgements of each node, and the responses to clients.

use super::invariants::Roll;
use super::invariants::definite_refusals::DefiniteRefusals;
use super::invariants::election_safety::ElectionSafety;
use super::invariants::exactly_once::ExactlyOnce;
use super::invariants::linearizable_reads::Told;
use super::invariants::log_matching::LogMatching;
use super::invariants::state_machine_safety::History;

/// State of the cluster-wide invariants.
#[derive(Debug, Default)]
pub(crate) struct Oracle {
    pub(crate) roll: Roll,
    pub(crate) elections: ElectionSafety,
    pub(crate) logs: LogMatching,
    pub(crate) history: History,
    pub(crate) once: ExactlyOnce,
    pub(crate) refusals: DefiniteRefusals,
    pub(crate) told: Told,
}
