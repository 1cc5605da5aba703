//! The approval in a history row or an audit row.

use proto::tables as wire;

use crate::config::Approval;

pub(super) fn to_wire(approval: Approval) -> wire::Approval {
    wire::Approval {
        emergency: approval.is_emergency,
        proposed_by: approval.proposed_by,
        approved_by: approval.approved_by,
    }
}

pub(super) fn from_wire(approval: wire::Approval) -> Approval {
    Approval {
        is_emergency: approval.emergency,
        proposed_by: approval.proposed_by,
        approved_by: approval.approved_by,
    }
}
