//! Recognizes the programs of rnacos among the clients of the SDK routes.

/// True for the command line and the sync, given a client's name and version. They are no applications, so they get what
/// a namespace stores, and nothing that it inherits.
pub(crate) fn is_own_program(agent: &str) -> bool {
    agent.starts_with("rnacos-cli:") || agent.starts_with("rnacos-follow:")
}
