//! The test oracle: tracks the committed history, the acknowledgements of each node, and the responses to clients.

use super::invariants::MemberRegistry;
use super::invariants::definite_rejections::DefiniteRejections;
use super::invariants::election_safety::ElectionSafety;
use super::invariants::exactly_once::ExactlyOnceChecker;
use super::invariants::linearizable_reads::ClientObservations;
use super::invariants::log_matching::LogMatching;
use super::invariants::state_machine_safety::History;

/// State of the cluster-wide invariants.
#[derive(Debug, Default)]
pub(crate) struct Oracle {
    pub(crate) members: MemberRegistry,
    pub(crate) elections: ElectionSafety,
    pub(crate) logs: LogMatching,
    pub(crate) history: History,
    pub(crate) exactly_once: ExactlyOnceChecker,
    pub(crate) rejections: DefiniteRejections,
    pub(crate) observations: ClientObservations,
}
