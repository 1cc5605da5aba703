//! Which changes need approvals, and which users can give them.

use super::{ReadError, Reader};
use crate::application_data::ApplicationData;
use crate::model::ConfigKey;
use crate::proposal::exemptions::changes_application_data;
use crate::proposal::{ApprovalContext, Proposal, ProposalStatus, RequiredApprovals};

impl Reader {
    /// Number of approvals required to edit this config, or to create it as an ordinary config.
    pub fn required_approvals(&self, key: &ConfigKey) -> u32 {
        self.approval_rules()
            .required_approvals(key, || self.is_application_data(key))
    }

    /// Whether an application has written this config for itself, or would do so under this name.
    pub fn is_application_data(&self, key: &ConfigKey) -> bool {
        match self.get(key) {
            Some(_) => changes_application_data(key, None, || self.all_versions(key)),
            None => ApplicationData::of_name(key.group(), key.data_id()).is_some(),
        }
    }

    /// Whether an approval of this user would be accepted now.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn can_approve(&self, proposal: &Proposal, name: &str, now_ms: i64) -> Result<bool, ReadError> {
        if proposal.phase != ProposalStatus::Open {
            return Ok(false);
        }

        let rules = self.approval_rules();
        let directory = self.access_directory();
        let context = self.approval_context(&directory, now_ms);
        self.is_possible_approver(
            proposal,
            name,
            &proposal.required_approvals(&rules, context),
            context,
        )
    }

    /// Whether an open proposal has too few eligible approvers to ever be approved.
    pub(super) fn has_too_few_approvers(&self, proposal: &Proposal, now_ms: i64) -> Result<bool, ReadError> {
        let rules = self.approval_rules();
        let directory = self.access_directory();
        let context = self.approval_context(&directory, now_ms);
        let required = proposal.required_approvals(&rules, context);

        let mut missing = required.clone();
        for (name, _) in directory.users() {
            if missing.count() == 0 {
                break;
            }
            if self.is_possible_approver(proposal, name, &required, context)? {
                missing.subtract(&Vec::from_iter(directory.user_roles(name)));
            }
        }
        self.check_not_reloading(missing.count() > 0)
    }

    fn is_possible_approver(
        &self,
        proposal: &Proposal,
        name: &str,
        required: &RequiredApprovals<'_>,
        context: ApprovalContext<'_>,
    ) -> Result<bool, ReadError> {
        let user = context.directory.user(name);
        let is_permitted = user.is_some_and(|user| user.created <= proposal.id)
            && !proposal.editors.contains(name)
            && proposal.check_approver(name, required, context).is_ok();
        if !is_permitted {
            return Ok(false);
        }
        Ok(proposal.approvals.contains(name) || self.credential_change_index(name)? <= proposal.id)
    }
}
