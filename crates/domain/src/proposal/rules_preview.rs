//! The effect of approval rules on the current users, as an administrator sees it before setting them.

use serde::{Deserialize, Serialize};

use super::{AI_GROUPS, EMERGENCY_ROLE, Rule};
use crate::access::{self, ADMINISTRATOR_ROLE, Action, Directory, Resource};
use crate::ai::prompts_and_skills::Kind;
use crate::application_data::DUBBO_MAPPING_GROUP;
use crate::model::NamespaceId;

/// Maximum number of names in each list of a [`RulesPreview`].
const PREVIEW_NAMES_MAX: usize = 100;

/// The effect of approval rules on the users of a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RulesPreview {
    /// For each rule, up to 100 users who could approve all changes that the rule covers.
    pub approvers: Vec<Vec<String>>,
    /// Up to 100 administrators. They approve changes that relax the rules.
    pub administrators: Vec<String>,
    /// Up to 100 users who can publish without approval in an emergency.
    #[serde(default)]
    pub emergency_users: Vec<String>,
    /// Groups that no rule names, although only such a rule covers their Dubbo mappings or AI registry entries.
    pub left_open: Vec<String>,
    /// Warnings about rules for which there are too few approvers.
    pub warnings: Vec<String>,
    /// Those of `warnings` that are about a rule that covers less than its group suggests.
    #[serde(default)]
    pub coverage_warnings: Vec<String>,
}

impl RulesPreview {
    /// Computes the effect of a namespace's rules with the current users.
    pub fn for_namespace(namespace: &NamespaceId, rules: &[Rule], directory: &Directory) -> RulesPreview {
        let find_users = |is_eligible: &dyn Fn(&str) -> bool| -> Vec<String> {
            let eligible_users = directory
                .users()
                .filter(|(name, user)| user.is_active() && is_eligible(name));
            eligible_users
                .take(PREVIEW_NAMES_MAX)
                .map(|(name, _)| name.to_owned())
                .collect()
        };
        let mut preview = RulesPreview {
            administrators: find_users(&|name| directory.has_role(name, ADMINISTRATOR_ROLE)),
            emergency_users: find_users(&|name| directory.has_role(name, EMERGENCY_ROLE)),
            ..RulesPreview::default()
        };
        for rule in rules {
            let [group, name] = [&rule.group_name, &rule.data_id]
                .map(|text| if text.is_empty() { "*" } else { text.as_str() });
            let target = if rule.covers_resources {
                Resource::for_ai_resource(namespace, Some(name))
            } else {
                Resource {
                    group: Some(group),
                    name: Some(name),
                    ..Resource::all_in_namespace(access::Kind::Config, namespace.as_str())
                }
            };
            let eligible_users = find_users(&|user| {
                rule.role().is_none_or(|role| directory.has_role(user, role))
                    && directory.permits_action(directory.user_roles(user), &target, Action::Write)
            });
            let scope = format!("{group}/{name}");
            preview
                .warnings
                .extend(too_few_approvers_warning(rule, &scope, eligible_users.len()));
            if rule.approvals > 0 && !rule.covers_resources && Kind::parse(group).is_some() {
                let text = format!(
                    "the approval rule for group {group} applies only to configs. To include prompts and skills, set \
                     the rule again"
                );
                preview.coverage_warnings.push(text.clone());
                preview.warnings.push(text);
            }
            preview.approvers.push(eligible_users);
        }
        let max_required_approvals = rules.iter().map(|rule| rule.approvals).max().unwrap_or_default();
        let count = preview.administrators.len();
        let needed = max_required_approvals as usize + 1;
        if max_required_approvals > 0 && count < needed {
            let text = format!(
                "relaxing these rules later requires {needed} administrators, and the cluster has {count}. To add one, \
                 assign the role {ADMINISTRATOR_ROLE} in the console, or run `rnacos role add {ADMINISTRATOR_ROLE} USER`"
            );
            preview.warnings.push(text);
        }
        let is_named_by_rule = |group: &str| {
            let covers =
                |rule: &&Rule| rule.approvals > 0 && rule.covers_resources == Kind::parse(group).is_some();
            rules.iter().filter(covers).any(|rule| rule.group_name == group)
        };
        preview.left_open = std::iter::once(DUBBO_MAPPING_GROUP)
            .chain(AI_GROUPS.iter().copied())
            .filter(|group| !is_named_by_rule(group))
            .map(str::to_owned)
            .collect();
        preview
    }
}

/// A warning if `count` eligible users are too few for some proposals. Authors cannot approve their own proposals, and
/// that of an API token needs an additional approval.
fn too_few_approvers_warning(rule: &Rule, scope: &str, count: usize) -> Option<String> {
    let needed = rule.approvals as usize + 1;
    if rule.approvals == 0 || count >= needed {
        return None;
    }

    Some(match rule.role() {
        None => format!(
            "too few users can approve changes to {scope}: the rule requires {needed} users with write permission, \
             including the author, and the cluster has {count}. Grant write permission to more users"
        ),
        Some(role) => format!(
            "too few users can approve changes to {scope}: a proposal of an approver or an API token requires \
             {needed} users with the role {role} and write permission, and the cluster has {count}. Assign the role \
             to more users"
        ),
    })
}
