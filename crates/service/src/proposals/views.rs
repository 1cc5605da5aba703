//! Read access to proposals and approval rules, filtered by the caller's permissions.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use super::{Proposals, check_change_permissions, check_proposal_permission};
use crate::access::{Access, AccessRequirement, Identity};
use crate::base::blocking::read_storage;
use crate::base::caller::Caller;
use domain::access::Action;
pub use domain::api::proposals::{ApprovalRulesView, ListedProposal};
use domain::kinds::StoredKind;
use domain::model::{ConfigKey, NamespaceId};
use domain::proposal::exemptions::Exemption;
use domain::proposal::review::{ProposalView, ProposedContent, lossy_text};
use domain::proposal::{
    EMERGENCY_ROLE, Proposal, ProposalStatus, ProposedChange, ProposedRules, Rule, RulesPreview,
};
use domain::secret::reference;
use domain::state::{ReadError, Reader};
use engine::clock;
use engine::error::Result;
use syntax::Format;

/// How far back [`automated_writers`] searches the audit log, in milliseconds.
const AUTOMATED_WRITERS_LOOKBACK_MS: i64 = 30 * 86_400_000;
/// Maximum number of audit rows that one query reads.
const SCANNED_AUDIT_ROWS_MAX: usize = 200_000;

type ReadResult<T> = std::result::Result<T, ReadError>;

impl Proposals {
    /// The proposals that the caller may read, the newest first, or only the one with the ID `id`.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub async fn list(&self, caller: &Caller, id: Option<u64>) -> Result<Vec<ListedProposal>> {
        let access = Arc::clone(&self.access);
        let caller = caller.clone();
        read_storage(&self.state, move |state| {
            let mut proposals = match id {
                Some(id) => Vec::from_iter(state.proposal(id)?),
                None => state.proposals()?,
            };
            proposals.retain(|proposal| {
                check_proposal_permission(state, &access, &caller, proposal, Action::Read).is_ok()
            });
            let now_ms = clock::wall_ms();
            let directory = state.access_directory();
            let views = state.proposal_views(proposals, now_ms)?.into_iter().rev();
            let listed = views.map(|mut view| {
                let author_warnings = std::mem::take(&mut view.proposal.author_warnings);
                let is_changed = id.map(|_| is_changed_by_others(state, &view.proposal, caller.user()));
                let mut warnings = Vec::new();
                if id.is_some() {
                    warnings = state.proposal_warnings(&view, now_ms)?;
                    if may_see_author_warnings(state, &access, &caller, &view.proposal) {
                        warnings.extend(author_warnings);
                    }
                }
                let schedule_warning = state.schedule_permission_warning(&view.proposal, &directory, now_ms);
                let is_person = matches!(caller.identity, Identity::User(_));
                Ok(ListedProposal {
                    can_approve: is_person && state.can_approve(&view.proposal, caller.user(), now_ms)?,
                    schedule_warning: schedule_warning.map(|warning| warning.to_string()),
                    is_changed_by_others: is_changed.transpose()?,
                    warnings,
                    can_publish: check_proposal_permission(
                        state,
                        &access,
                        &caller,
                        &view.proposal,
                        Action::Write,
                    )
                    .is_ok(),
                    shown: ProposalView {
                        proposal: with_visible_configs(state, &access, &caller, view.proposal),
                        ..view
                    },
                })
            });
            listed.collect()
        })
        .await
    }

    /// Problems that would block a proposal that was just opened or changed. If they cannot be determined, a warning
    /// says so.
    pub async fn warnings(&self, id: u64) -> Vec<String> {
        let warnings = read_storage(&self.state, move |state| {
            let now_ms = clock::wall_ms();
            let view = state.proposal_views(Vec::from_iter(state.proposal(id)?), now_ms)?;
            let Some(view) = view.first() else {
                return Ok(Vec::new());
            };
            state.submission_warnings(view, now_ms)
        });
        warnings.await.unwrap_or_else(|error| vec![error.to_string()])
    }

    /// The contents of a proposal, in the order of its configs.
    ///
    /// # Errors
    /// The proposal does not exist, the caller may not read it, or reading from storage fails.
    pub async fn proposed_contents(&self, caller: &Caller, id: u64) -> Result<Vec<ProposedContent>> {
        let permit = Arc::clone(&self.review_permits).acquire_owned().await;
        let proposal = self.require_proposal(id).await?;
        check_proposal_permission(&self.state, &self.access, caller, &proposal, Action::Read)?;
        let proposal = with_visible_configs(&self.state, &self.access, caller, proposal);
        read_storage(&self.state, move |state| {
            let _permit = permit;
            let mut contents = state.contents_for_review(&proposal)?;
            for (proposed, change) in contents.iter_mut().zip(&proposal.configs) {
                proposed.syntax_error = find_syntax_error(proposed, change);
            }
            Ok(contents)
        })
        .await
    }

    /// The approval rules of a namespace. Administrators also see their effect, or the effect that the
    /// rules in `proposed_rules` would have.
    ///
    /// # Errors
    /// The requested rules would be rejected, or reading from storage fails.
    pub async fn rules(
        &self,
        caller: &Caller,
        namespace: NamespaceId,
        proposed_rules: Option<ProposedRules>,
    ) -> Result<ApprovalRulesView> {
        let all_rules = self.state.approval_rules();
        let rules = all_rules.for_namespace(&namespace).to_vec();
        if self
            .access
            .check_caller_permission(caller, &AccessRequirement::Administrator)
            .is_err()
        {
            return Ok(ApprovalRulesView {
                exemptions: Exemption::list(&rules),
                rules,
                ..ApprovalRulesView::default()
            });
        }
        let mut previewed_rules = rules.clone();
        let mut relaxes = false;
        if let Some(mut proposed_rules) = proposed_rules {
            for rule in &mut proposed_rules.rules {
                rule.resolve_any_role();
            }
            self.check_rules(&proposed_rules)?;
            relaxes = !all_rules.is_at_least_as_strict(&namespace, &proposed_rules.rules);
            previewed_rules = all_rules
                .with_stored_roles(&namespace, &proposed_rules.rules)
                .iter()
                .map(|rule| rule.to_stored_form(true))
                .collect();
        }
        read_storage(&self.state, move |state| {
            Ok(ApprovalRulesView {
                rules,
                exemptions: Exemption::list(&previewed_rules),
                relaxes,
                programs: automated_writers(state, &namespace)?,
                unmatched_rules: unmatched_rules(state, &namespace, &previewed_rules),
                outlook: Some(RulesPreview::for_namespace(
                    &namespace,
                    &previewed_rules,
                    &state.access_directory(),
                )),
            })
        })
        .await
    }

    /// The number of approvals that a change of a config requires.
    pub fn required_approvals(&self, key: &ConfigKey) -> u32 {
        self.state.required_approvals(key)
    }

    /// Whether a client can change configs without an approval in an emergency.
    pub fn can_bypass_approval(&self, identity: &Identity) -> bool {
        matches!(identity, Identity::User(name) if self.state.access_directory().has_role(name, EMERGENCY_ROLE))
    }
}

/// Whether the caller is the author or a possible approver of an open proposal. Other readers do not get the author's
/// warnings, which can name configs and describe the form of a secret's value.
fn may_see_author_warnings(state: &Reader, access: &Access, caller: &Caller, proposal: &Proposal) -> bool {
    if proposal.phase != ProposalStatus::Open {
        return false;
    }

    let directory = state.access_directory();
    let context = state.approval_context(&directory, clock::wall_ms());
    proposal.is_author(caller.user(), context)
        || check_change_permissions(access, caller, &proposal.configs, Action::Write).is_ok()
}

/// The rules that select configs by name, and match none of the current ones.
fn unmatched_rules(state: &Reader, namespace: &NamespaceId, rules: &[Rule]) -> Vec<Rule> {
    let mut keys = Vec::new();
    state.for_each_key(namespace, |key| keys.push(key.clone()));
    let all_rules = state.approval_rules();
    let matches = |rule: &Rule, key: &ConfigKey| {
        rule.matches_config(key, false)
            && rule.matches_config(key, all_rules.is_exempt(key, state.is_application_data(key)))
    };

    let selecting = rules
        .iter()
        .filter(|rule| rule.approvals > 0 && rule.selects_configs());
    let unmatched = selecting.filter(|rule| !keys.iter().any(|key| matches(rule, key)));
    unmatched.cloned().collect()
}

/// For a proposed rotation, lists only the affected configs that the caller may read. Returns other proposals
/// unchanged.
fn with_visible_configs(
    state: &Reader,
    access: &Access,
    caller: &Caller,
    mut proposal: Proposal,
) -> Proposal {
    if let Some(rotation) = &proposal.rotation {
        if proposal.ensure_open_at_revision(None).is_ok() {
            proposal.configs = state.rotation_changes(rotation);
        }
        proposal.configs.retain(|change| {
            check_change_permissions(access, caller, std::slice::from_ref(change), Action::Read).is_ok()
        });
    }
    proposal
}

/// Whether any user other than `user` has changed the contents or the schedule of a proposal since it was opened. True
/// if the audit log does not reach back that far, or if the account is newer than the proposal, because its name may
/// have belonged to another user.
fn is_changed_by_others(state: &Reader, proposal: &Proposal, user: &str) -> ReadResult<bool> {
    let is_account_newer = state
        .access_directory()
        .user(user)
        .is_some_and(|user| user.created > proposal.id);
    if proposal.revision == proposal.id || is_account_newer {
        return Ok(proposal.revision != proposal.id);
    }
    let mut is_changed = true;
    let mut scanned_rows = 0;
    state.for_each_audit_row(None, |_, record| {
        scanned_rows += 1;
        let is_about_proposal = || record.subject().proposal_id() == Some(proposal.id);
        match &*record.action {
            "proposal.open" if is_about_proposal() => is_changed = false,
            "proposal.change" | "proposal.schedule" if is_about_proposal() && record.user != user => {}
            _ if scanned_rows < SCANNED_AUDIT_ROWS_MAX => return ControlFlow::Continue(()),
            _ => {}
        }
        ControlFlow::Break(())
    })?;
    Ok(is_changed)
}

/// The non-user clients that have changed configs of a namespace within 30 days; these programs would fail
/// under an approval rule. Maps token names, or addresses of anonymous clients, to their numbers of changes.
fn automated_writers(state: &Reader, namespace: &NamespaceId) -> ReadResult<BTreeMap<String, u64>> {
    let directory = state.access_directory();
    let since_ms = clock::wall_ms() - AUTOMATED_WRITERS_LOOKBACK_MS;
    let mut changes_by_writer = BTreeMap::new();
    let mut scanned_rows = 0;
    state.for_each_audit_row(None, |_, record| {
        scanned_rows += 1;
        if record.at_ms < since_ms || scanned_rows > SCANNED_AUDIT_ROWS_MAX {
            return ControlFlow::Break(());
        }
        let subject = record.subject();
        let is_config_change_in_namespace =
            subject.kind == StoredKind::Config && subject.namespace() == Some(namespace.as_public_str());
        if is_config_change_in_namespace && directory.user(&record.user).is_none() {
            let name = Some(record.user).filter(|user| !user.is_empty());
            *changes_by_writer
                .entry(name.unwrap_or(record.address))
                .or_default() += 1;
        }
        ControlFlow::Continue(())
    })?;
    Ok(changes_by_writer)
}

/// The first syntax error in proposed content. References to secrets are masked before the check.
fn find_syntax_error(proposed: &ProposedContent, change: &ProposedChange) -> Option<String> {
    let format = Format::for_config(proposed.plaintext_type?, &change.data_id)?;
    let text = proposed.content.as_deref()?;
    let checked = if change.secret_versions.is_empty() {
        syntax::check(format, text)
    } else {
        syntax::check(
            format,
            &lossy_text(&reference::replace(text.as_bytes(), |_| None)),
        )
    };
    checked.err().map(|error| error.to_string())
}
