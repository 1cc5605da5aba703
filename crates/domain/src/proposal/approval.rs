//! Who may publish a proposal, and how many approvals it requires.
//!
//! From feature level 4, an account that was deleted and recreated with the same name counts as a different account.
//! The reported status of external accounts is also considered.

use super::{Proposal, ProposedChange, Rules};
use crate::access::{ADMINISTRATOR_ROLE, Action, Directory, Resource, User};
use crate::model::NamespaceId;

/// How long after a login the roles of an external account still count for its approvals and schedules, in
/// milliseconds. Part of the Raft log format.
pub const EXTERNAL_ROLES_TTL_MS: i64 = 30 * 86_400_000;

/// The required and received approvals of a proposal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Approvals {
    /// Number of approvals required from other users.
    pub needed: u32,
    /// Number of approvals from users who still have permission to publish the proposal.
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

impl ApprovalContext<'_> {
    /// The ID of an account, as stored in a proposal; `None` below feature level 4.
    pub fn account_id(self, name: &str) -> Option<u64> {
        self.has_account_ids.then(|| self.directory.account_id(name))
    }

    /// Whether `name` still refers to the same account: one that has the given ID and existed at the log
    /// index `index`.
    fn is_same_account(self, name: &str, id: Option<u64>, index: u64) -> bool {
        let existed_at_index = self.directory.user(name).is_none_or(|user| user.created <= index);
        !self.has_account_ids || existed_at_index && id.is_none_or(|id| id == self.directory.account_id(name))
    }
}

impl Proposal {
    /// The approvals that the current approval rules require, and those that are currently valid.
    pub fn current_approvals(&self, rules: &Rules, context: ApprovalContext<'_>) -> Approvals {
        let required_by_rules = match &self.rules {
            Some(proposed_rules) => rules.required_approvals_for_rule_change(
                &NamespaceId::new(&proposed_rules.namespace_id),
                &proposed_rules.rules,
            ),
            None => {
                let needed = self.configs.iter().map(|change| change.required_approvals(rules));
                needed.max().unwrap_or_default()
            }
        };
        let given = self.approvals.len() - self.lapsed_approvals(context).count();
        Approvals {
            needed: required_by_rules
                + u32::from(required_by_rules > 0 && !self.is_edited_only_by_users(context)),
            given: u32::try_from(given).unwrap_or(u32::MAX),
        }
    }

    /// The users whose approvals do not count, because they may no longer publish the proposal.
    pub fn lapsed_approvals(&self, context: ApprovalContext<'_>) -> impl Iterator<Item = &String> {
        // Only accounts that are older than the proposal can approve it.
        let is_valid_approver = move |user: &str| {
            context.is_same_account(user, None, self.id) && self.user_may_still_publish(user, context, false)
        };
        self.approvals.iter().filter(move |user| !is_valid_approver(user))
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
                && self.user_may_still_publish(&schedule.user, context, true)
        })
    }

    /// Whether the calling user or API token has write permission for every config, prompt, skill or rule that the
    /// proposal changes.
    pub fn has_publish_permission(&self, name: &str, context: ApprovalContext<'_>) -> bool {
        self.user_may_publish(name, context, false, |_| true)
    }

    /// Whether a user who approved or scheduled the proposal earlier still has permission to publish it. That user must
    /// have been logged in after this revision was created, so the revision time counts as a login for the expiry of
    /// external roles. Below feature level 4, the revision time and individual logins were not stored, so roles never
    /// expire for such a revision.
    fn user_may_still_publish(
        &self,
        name: &str,
        context: ApprovalContext<'_>,
        accepts_secret_permission: bool,
    ) -> bool {
        self.user_may_publish(name, context, accepts_secret_permission, |login_ms| {
            let last_seen_ms = login_ms.max(self.revised_ms);
            self.revised_ms == 0 || context.now_ms.saturating_sub(last_seen_ms) <= EXTERNAL_ROLES_TTL_MS
        })
    }

    /// Returns whether a user may publish the proposal. `is_login_recent` returns whether the roles from an external
    /// login are still valid. If `accepts_secret_permission` is true, a rotation needs only write permission for its
    /// secret, not for the configs.
    fn user_may_publish(
        &self,
        name: &str,
        context: ApprovalContext<'_>,
        accepts_secret_permission: bool,
        is_login_recent: impl Fn(i64) -> bool,
    ) -> bool {
        let directory = context.directory;
        let has_expired_roles = |user: &User| {
            user.external
                .as_ref()
                .is_some_and(|external| !is_login_recent(external.login_ms))
        };
        let roles: Vec<&str> = match (directory.user(name), directory.token_by_user_name(name)) {
            (Some(user), _) if !user.is_active() => return false,
            (Some(user), _) if has_expired_roles(user) => directory.bound_roles(name).collect(),
            (Some(_), _) => directory.user_roles(name).collect(),
            (None, Some(token)) if context.now_ms < token.expires_ms => vec![&token.role],
            (None, _) => return false,
        };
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
