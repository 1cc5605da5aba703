//! Who has approved a published proposal, and whether it was published in an emergency.

use super::{Proposal, ProposalStatus};
use crate::config::Approval;

/// The comments with which the console closes a proposal after an emergency change, below feature level 10.
const CONFIGS_COMMENT: &str = "Its texts were published in an emergency.";
const RULES_COMMENT: &str = "Its rules were set in an emergency.";

impl Proposal {
    /// The proposers and approvers to record when this user publishes the proposal.
    pub(crate) fn approval_for_publisher(&self, publisher: &str) -> Approval {
        let mut approval = Approval {
            approved_by: self.approvals.iter().cloned().collect(),
            ..Approval::default()
        };
        if self.editors.iter().any(|name| name != publisher) {
            approval.proposed_by = self.editors.iter().cloned().collect();
        }
        approval
    }

    /// Whether the changes were published in an emergency. Any user can type the console's comments, so they count only
    /// for a proposal that has finished below feature level 10.
    pub(crate) fn was_published_in_emergency(&self) -> bool {
        self.is_emergency
            .unwrap_or_else(|| self.was_closed_with_emergency_comment())
    }

    fn was_closed_with_emergency_comment(&self) -> bool {
        let expected = match self.rules {
            Some(_) => RULES_COMMENT,
            None => CONFIGS_COMMENT,
        };
        let closing_comment = self
            .comments
            .iter()
            .rfind(|comment| comment.user == self.ended_by && comment.at_ms <= self.ended_ms);
        matches!(self.phase, ProposalStatus::Rejected | ProposalStatus::Withdrawn)
            && closing_comment.is_some_and(|comment| comment.text == expected)
    }
}
