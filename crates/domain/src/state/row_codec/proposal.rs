//! Rows of proposals and approval rules.

use bytes::Bytes;
use prost::Message;
use proto::command as wire;
use storage::Table;

use super::{RowError, row_error};
use crate::ai::prompts_and_skills::AiResourceWrite;
use crate::config::batch::BatchStep;
use crate::proposal::{Proposal, Rule};
use crate::state::command::{batch_from_wire, batch_to_wire, put_from_wire, put_to_wire};

pub(in crate::state) use crate::kinds::tables::{
    APPROVAL_RULES, CREDENTIAL_CHANGE_INDEXES, PROPOSAL_CONTENTS, PROPOSALS,
};

/// The tables that store proposals and the data for approving them.
pub(in crate::state) const TABLES: [Table; 4] = [
    PROPOSALS,
    PROPOSAL_CONTENTS,
    APPROVAL_RULES,
    CREDENTIAL_CHANGE_INDEXES,
];

const PROPOSALS_TABLE_NAME: &str = "proposals";

pub(in crate::state) fn key(id: u64) -> Vec<u8> {
    id.to_be_bytes().to_vec()
}

pub(in crate::state) fn encode_proposal(proposal: &Proposal) -> Bytes {
    // Serialization cannot fail, because the value contains only strings and numbers.
    serde_json::to_vec(proposal).unwrap_or_default().into()
}

pub(in crate::state) fn read_proposal(row: Bytes) -> Result<Proposal, RowError> {
    serde_json::from_slice(&row).map_err(row_error(PROPOSALS_TABLE_NAME))
}

pub(in crate::state) fn encode_contents(steps: &[BatchStep], resource: Option<&AiResourceWrite>) -> Bytes {
    let Some(put) = resource else {
        return batch_to_wire(steps).encode_to_vec().into();
    };
    // `ConfigBatch` does not use the protobuf tag of `resource`, so this row decodes as an empty batch.
    let row = wire::ProposalEdit {
        resource: Some(put_to_wire(put)),
        ..wire::ProposalEdit::default()
    };
    row.encode_to_vec().into()
}

/// Decodes the contents of a proposal that changes a prompt or a skill.
pub(in crate::state) fn read_resource(row: Bytes) -> Result<AiResourceWrite, RowError> {
    let row = wire::ProposalEdit::decode(row).map_err(row_error(PROPOSALS_TABLE_NAME))?;
    put_from_wire(row.resource.unwrap_or_default()).map_err(row_error(PROPOSALS_TABLE_NAME))
}

pub(in crate::state) fn read_contents(row: Bytes) -> Result<Vec<BatchStep>, RowError> {
    let batch = wire::ConfigBatch::decode(row).map_err(row_error(PROPOSALS_TABLE_NAME))?;
    batch_from_wire(batch).map_err(row_error(PROPOSALS_TABLE_NAME))
}

pub(in crate::state) fn encode_rules(rules: &[Rule]) -> Bytes {
    serde_json::to_vec(rules).unwrap_or_default().into()
}

pub(in crate::state) fn read_rules(row: &Bytes) -> Result<Vec<Rule>, RowError> {
    serde_json::from_slice(row).map_err(row_error("approval rules"))
}

pub(in crate::state) fn encode_credential_change_index(index: u64) -> Bytes {
    Bytes::copy_from_slice(&index.to_be_bytes())
}

pub(in crate::state) fn read_credential_change_index(row: Bytes) -> u64 {
    <[u8; 8]>::try_from(&*row).map_or(u64::MAX, u64::from_be_bytes)
}

/// Cancels the schedule in a proposal row, so that a restored cluster publishes nothing automatically.
/// `None` if there is no schedule.
pub(in crate::state) fn cancel_schedule_for_restore(row: &Bytes) -> Option<Bytes> {
    let mut stored = read_proposal(row.clone()).ok()?;
    stored.schedule.take()?;
    "the cluster was restored from a backup: set the time again".clone_into(&mut stored.error);
    Some(encode_proposal(&stored))
}
