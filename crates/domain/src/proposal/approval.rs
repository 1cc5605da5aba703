//! Who may publish a proposal, and how many approvals it requires.
//!
//! From feature level 4, an account that was deleted and recreated with the same name counts as a different account.
//! The reported status of external accounts is also considered.

use std::collections::BTreeMap;

use super::{Proposal, ProposalError, ProposedChange, Rules};
use crate::access::{ADMINISTRATOR_ROLE, Action, Directory, Resource, User};
use crate::model::NamespaceId;

/// How long after a login the roles of an external account still count for its approvals and schedules, in
/// milliseconds. Part of the Raft log format.
pub const EXTERNAL_ROLES_TTL_MS: i64 = 30 * 86_400_000;

/// The required and received approvals of a proposal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Approvals {
    /// Number of approvals required from other users. It grows if the given ones leave a rule's role without enough.
    pub needed: u32,
    /// Number of approvals from users who may still approve the proposal.
    pub given: u32,
}

impl Approvals {
    /// Returns the approval counts of a finished proposal, without applying the current approval rules.
    pub fn for_finished_proposal(proposal: &Proposal) -> Approvals {
        let given = u32::try_from(proposal.approvals.len()).unwrap_or(u32::MAX);
        Approvals { needed: given, given }
    }

    /// Whether the proposal has the required number of approvals.
    pub fn meets_required_count(self) -> bool {
        self.given >= self.needed
    }
}

/// The number of approvals that a proposal requires from each role; the key `None` stands for any approver.
#[derive(Clone, Debug, Default)]
pub struct RequiredApprovals<'a>(BTreeMap<Option<&'a str>, u32>);

impl<'a> RequiredApprovals<'a> {
    /// The approver roles that the rules name.
    pub fn roles(&self) -> impl Iterator<Item = &'a str> {
        self.0.keys().copied().flatten()
    }

    /// Whether a user with these roles may approve. Once any rule names a role, other users count for no rule.
    pub fn accepts(&self, user_roles: &[&str]) -> bool {
        self.roles().next().is_none() || self.roles().any(|role| user_roles.contains(&role))
    }

    /// Subtracts the approval of a user with these roles.
    pub fn subtract(&mut self, user_roles: &[&str]) {
        for (role, count) in &mut self.0 {
            if role.is_none_or(|role| user_roles.contains(&role)) {
                *count = count.saturating_sub(1);
            }
        }
    }

    /// The highest number of approvals that any role must give.
    pub fn count(&self) -> u32 {
        self.0.values().copied().max().unwrap_or_default()
    }
}

/// Users and permissions at the time of a check.
#[derive(Clone, Copy, Debug)]
pub struct ApprovalContext<'a> {
    /// Users, tokens, roles and permissions.
    pub directory: &'a Directory,
    /// Time of the check, as Unix time in milliseconds.
    pub now_ms: i64,
    /// Whether accounts are identified by ID. True from feature level 4.
    pub has_account_ids: bool,
}

impl<'a> ApprovalContext<'a> {
    /// The ID of an account, as stored in a proposal; `None` below feature level 4.
    pub fn account_id(self, name: &str) -> Option<u64> {
        self.has_account_ids.then(|| self.directory.account_id(name))
    }

    /// The roles of a user or API token; `None` if it cannot be used. `is_login_recent` returns whether the roles from
    /// an external login are still valid.
    fn roles(self, name: &'a str, is_login_recent: impl Fn(i64) -> bool) -> Option<Vec<&'a str>> {
        let directory = self.directory;
        let has_expired_roles = |user: &User| {
            user.external
                .as_ref()
                .is_some_and(|external| !is_login_recent(external.login_ms))
        };
        match (directory.user(name), directory.token_by_user_name(name)) {
            (Some(user), _) if !user.is_active() => None,
            (Some(user), _) if has_expired_roles(user) => Some(directory.bound_roles(name).collect()),
            (Some(_), _) => Some(directory.user_roles(name).collect()),
            (None, Some(token)) if self.now_ms < token.expires_ms => Some(vec![&token.role]),
            (None, _) => None,
        }
    }

    /// Whether `name` still refers to the same account: one that has the given ID and existed at the log
    /// index `index`.
    fn is_same_account(self, name: &str, id: Option<u64>, index: u64) -> bool {
        let existed_at_index = self.directory.user(name).is_none_or(|user| user.created <= index);
        !self.has_account_ids || existed_at_index && id.is_none_or(|id| id == self.directory.account_id(name))
    }
}

impl Proposal {
    /// The approvals that the current approval rules require. Each rule must be satisfied on its own.
    pub fn required_approvals<'a>(
        &self,
        rules: &'a Rules,
        context: ApprovalContext<'_>,
    ) -> RequiredApprovals<'a> {
        let mut by_role = BTreeMap::new();
        match &self.rules {
            Some(proposed) => {
                let namespace = NamespaceId::new(&proposed.namespace_id);
                by_role.insert(
                    None,
                    rules.required_approvals_for_rule_change(&namespace, &proposed.rules),
                );
            }
            None => {
                for rule in self
                    .configs
                    .iter()
                    .flat_map(|change| change.covering_rules(rules))
                {
                    let count = by_role.entry(rule.role()).or_insert(0);
                    *count = rule.approvals.max(*count);
                }
            }
        }

        by_role.retain(|_, count| *count > 0);
        if !self.is_edited_only_by_users(context) {
            by_role.values_mut().for_each(|count| *count += 1);
        }
        RequiredApprovals(by_role)
    }

    /// The approvals that the current approval rules require, and those that are currently valid.
    pub fn current_approvals(&self, rules: &Rules, context: ApprovalContext<'_>) -> Approvals {
        let required = self.required_approvals(rules, context);
        let mut missing = required.clone();
        let mut given = 0;
        for user in &self.approvals {
            if let Some(roles) = self.roles_of_valid_approver(user, &required, context) {
                missing.subtract(&roles);
                given += 1;
            }
        }

        let needed = match missing.count() {
            0 => required.count(),
            missing_count => given + missing_count,
        };
        Approvals { needed, given }
    }

    /// The users whose approvals do not count, because they may no longer approve the proposal.
    pub fn lapsed_approvals(&self, rules: &Rules, context: ApprovalContext<'_>) -> Vec<String> {
        let required = self.required_approvals(rules, context);
        let is_lapsed = |user: &&String| self.roles_of_valid_approver(user, &required, context).is_none();
        self.approvals.iter().filter(is_lapsed).cloned().collect()
    }

    /// The roles of a user who has approved the proposal; `None` if that approval no longer counts.
    fn roles_of_valid_approver<'a>(
        &self,
        user: &'a str,
        required: &RequiredApprovals<'_>,
        context: ApprovalContext<'a>,
    ) -> Option<Vec<&'a str>> {
        let roles = self.remaining_roles(user, context)?;
        // Only accounts that are older than the proposal can approve it.
        let is_valid = context.is_same_account(user, None, self.id)
            && self.roles_may_publish(&roles, context.directory, false)
            && required.accepts(&roles);
        is_valid.then_some(roles)
    }

    /// Checks that the calling user has an approver role, if the rules name any, and write permission for every config,
    /// prompt, skill or rule that the proposal changes.
    ///
    /// # Errors
    /// The permission or the role is missing.
    pub fn check_approver(
        &self,
        name: &str,
        required: &RequiredApprovals<'_>,
        context: ApprovalContext<'_>,
    ) -> Result<(), ProposalError> {
        let roles = context.roles(name, |_| true);
        let roles = roles.filter(|roles| self.roles_may_publish(roles, context.directory, false));
        match roles {
            None => Err(ProposalError::NoWritePermission),
            Some(roles) if !required.accepts(&roles) => Err(ProposalError::NoApproverRole),
            Some(_) => Ok(()),
        }
    }

    /// Whether the proposal has enough approvals for its own configs, but too few for at least one of `changes`.
    pub fn misses_approvals_for(
        &self,
        changes: Vec<ProposedChange>,
        rules: &Rules,
        context: ApprovalContext<'_>,
    ) -> bool {
        let is_approved =
            |proposal: &Proposal| proposal.current_approvals(rules, context).meets_required_count();
        let mut single_change_proposal = self.clone();
        is_approved(self)
            && changes.into_iter().any(|change| {
                single_change_proposal.configs = vec![change];
                !is_approved(&single_change_proposal)
            })
    }

    /// Whether all editors are users. Otherwise one additional approval is required: an API token or an
    /// unauthenticated local request does not identify the person behind it, who may be one of the approvers.
    fn is_edited_only_by_users(&self, context: ApprovalContext<'_>) -> bool {
        self.editors.iter().all(|name| {
            context.directory.user(name).is_some()
                && context.is_same_account(name, self.accounts.get(name).copied(), self.revision)
        })
    }

    /// Whether the account with this name opened the proposal.
    pub fn is_author(&self, name: &str, context: ApprovalContext<'_>) -> bool {
        self.author == name && context.is_same_account(name, self.accounts.get(name).copied(), self.id)
    }

    /// Whether the user who scheduled the proposal may publish it.
    pub fn is_scheduling_user_authorized(&self, context: ApprovalContext<'_>) -> bool {
        let schedule_to_authorize = self.schedule.as_ref().filter(|schedule| schedule.time.is_guarded);
        schedule_to_authorize.is_none_or(|schedule| {
            context.is_same_account(&schedule.user, schedule.account, self.revision)
                && self
                    .remaining_roles(&schedule.user, context)
                    .is_some_and(|roles| self.roles_may_publish(&roles, context.directory, true))
        })
    }

    /// The roles that remain to a user who approved or scheduled the proposal earlier. That user must have been logged
    /// in after this revision was created, so the revision time counts as a login for the expiry of external roles.
    /// Below feature level 4, the revision time and individual logins were not stored, so roles never expire for such a
    /// revision.
    fn remaining_roles<'a>(&self, name: &'a str, context: ApprovalContext<'a>) -> Option<Vec<&'a str>> {
        context.roles(name, |login_ms| {
            let last_seen_ms = login_ms.max(self.revised_ms);
            self.revised_ms == 0 || context.now_ms.saturating_sub(last_seen_ms) <= EXTERNAL_ROLES_TTL_MS
        })
    }

    /// Returns whether these roles may publish the proposal. If `accepts_secret_permission` is true, a rotation needs
    /// only write permission for its secret, not for the configs.
    fn roles_may_publish(
        &self,
        roles: &[&str],
        directory: &Directory,
        accepts_secret_permission: bool,
    ) -> bool {
        if let Some(id) = self
            .rotation
            .as_ref()
            .filter(|_| accepts_secret_permission)
            .map(|rotation| rotation.secret())
        {
            let may_write_secret = directory.permits_action(
                roles.iter().copied(),
                &Resource::secret(id.namespace.as_str(), &id.name),
                Action::Write,
            );
            if may_write_secret || self.configs.is_empty() {
                return may_write_secret;
            }
        }
        match &self.rules {
            Some(_) => roles.contains(&ADMINISTRATOR_ROLE),
            None => self.configs.iter().all(|change| {
                change.with_permission_resource(|target| {
                    directory.permits_action(roles.iter().copied(), target, Action::Write)
                })
            }),
        }
    }
}
