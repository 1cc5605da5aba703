//! Changes of proposals, and their encoding in the log.

use proto::command as wire;

use super::{CommandError, batch, prompts_and_skills};
use crate::ai::prompts_and_skills::AiResourceWrite;
use crate::config::batch::{BatchStep, BatchStepOperation};
use crate::proposal::{Edit, ProposedChange};

/// A change to a proposal, with its contents.
#[derive(Clone, Debug, PartialEq)]
pub struct ProposalEdit {
    /// The operation on the proposal.
    pub edit: Edit,
    /// The proposed config changes; empty to keep the current ones.
    pub steps: Vec<BatchStep>,
    /// The proposed change to a prompt or a skill, instead of config changes.
    pub resource: Option<Box<AiResourceWrite>>,
    /// The proposed rotation, instead of config changes.
    pub rotation: Option<crate::config::Rotation>,
}

impl From<Edit> for ProposalEdit {
    /// Creates an edit that carries no proposed content.
    fn from(edit: Edit) -> ProposalEdit {
        ProposalEdit {
            edit,
            steps: Vec::new(),
            resource: None,
            rotation: None,
        }
    }
}

impl ProposalEdit {
    /// Returns which configs, prompt or skill the proposal changes.
    pub fn proposed_changes(&self) -> Vec<ProposedChange> {
        match &self.resource {
            Some(put) => vec![ProposedChange::from_ai_resource_write(put)],
            None => {
                let of_step = |step| ProposedChange {
                    subject: self.mcp_server_or_agent_name().map(str::to_owned),
                    ..ProposedChange::from_batch_step(step)
                };
                self.steps.iter().map(of_step).collect()
            }
        }
    }

    fn mcp_server_or_agent_name(&self) -> Option<&str> {
        match &self.edit {
            Edit::Open { subject, .. } => subject.as_deref(),
            _ => None,
        }
    }

    /// Whether the edit is accepted when the disk is nearly full: it closes a proposal, cancels a schedule, or only
    /// proposes or publishes removals. Approvals are accepted too, because they do not identify the proposed change and
    /// add only a user name.
    pub(super) fn is_allowed_on_full_disk(&self) -> bool {
        let is_removal = |step: &BatchStep| matches!(step.change, BatchStepOperation::Remove(_));
        match &self.edit {
            Edit::Open { .. } | Edit::Revise { .. } => match &self.resource {
                Some(put) => put.resource.is_none(),
                None => !self.steps.is_empty() && self.steps.iter().all(is_removal),
            },
            Edit::Publish { only_removes, .. } => *only_removes,
            Edit::Schedule { time, .. } => time.is_none(),
            Edit::Approve { .. }
            | Edit::Reject { .. }
            | Edit::Withdraw { .. }
            | Edit::Fail { .. }
            | Edit::CancelOutdated { .. }
            | Edit::Close { .. }
            | Edit::DropTexts { .. } => true,
            Edit::Comment { .. } | Edit::SetRules(_) => false,
        }
    }
}

pub(super) fn to_wire(edit: &ProposalEdit) -> wire::ProposalEdit {
    wire::ProposalEdit {
        // Serialization cannot fail, because the value contains only strings and numbers.
        edit: serde_json::to_string(&edit.edit).unwrap_or_default(),
        changes: Some(batch::to_wire(&edit.steps)),
        resource: edit.resource.as_deref().map(prompts_and_skills::to_wire),
        rotation: edit
            .rotation
            .as_ref()
            .and_then(|it| serde_json::to_string(it).ok()),
    }
}

pub(super) fn from_wire(edit: wire::ProposalEdit) -> Result<ProposalEdit, CommandError> {
    Ok(ProposalEdit {
        edit: serde_json::from_str(&edit.edit)
            .map_err(|_cause| CommandError::Malformed("unknown proposal operation"))?,
        steps: batch::from_wire(edit.changes.unwrap_or_default())?,
        resource: edit
            .resource
            .map(prompts_and_skills::from_wire)
            .transpose()?
            .map(Box::new),
        rotation: edit
            .rotation
            .as_deref()
            .map(serde_json::from_str)
            .transpose()
            .map_err(|_cause| CommandError::Malformed("invalid rotation"))?,
    })
}
