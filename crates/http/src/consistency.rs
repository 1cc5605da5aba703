//! Decides how up to date this node's state must be for a request.

use super::routes::{Call, RequiredData, RouteAccess, Verb};
use engine::error::Result;
use engine::settings::Consistency;

/// Parameters that turn a `/v1/cs/configs` request into a bulk operation, which depends on this node's local
/// state.
const BULK_PARAMETERS: [&str; 4] = ["import", "clone", "delType", "beta"];

/// Rejects reads of the replicated state on a lagging node, unless the client accepts stale data.
pub(super) fn check_not_lagging(call: &Call<'_>) -> Result<()> {
    let readiness = &call.services.cluster.readiness;
    if call.route.required_data != RequiredData::Log
        || !readiness.is_lagging()
        || requested_consistency(call) == Some(Consistency::Local)
    {
        return Ok(());
    }
    readiness.check_not_lagging()
}

/// True if this node must catch up with the leader before the handler runs: for a linearizable read, and for
/// a write that first compares its input with the stored data. On stale state, such a write could succeed as
/// a no-op.
pub(super) fn needs_linearizable_read(call: &Call<'_>) -> bool {
    let route = call.route;
    match (route.method, route.required_data) {
        (Verb::Get, needs) => {
            (needs != RequiredData::Nothing || route.access == RouteAccess::Users)
                && requested_consistency(call) == Some(Consistency::Linearizable)
        }
        (_, RequiredData::Leader) => true,
        _ => {
            route.path == "/v1/cs/configs"
                && BULK_PARAMETERS.iter().any(|name| {
                    call.params
                        .get(name)
                        .is_some_and(|value| !["", "false"].contains(&value))
                })
        }
    }
}

fn requested_consistency(call: &Call<'_>) -> Option<Consistency> {
    call.params.get("consistency").and_then(Consistency::parse)
}
