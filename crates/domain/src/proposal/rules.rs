//! Approval rules: which configs, prompts and skills can only be changed through approved proposals.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::is_default;
use crate::access::{self, ADMINISTRATOR_ROLE, Action, Directory, Resource};
use crate::ai::prompts_and_skills::{Key, Kind};
use crate::config::Pattern;
use crate::model::{ConfigKey, NamespaceId, validate};

/// Maximum number of approval rules of a namespace.
pub const RULES_MAX: usize = 100;

/// Users with this role can change configs without approval, if the request gives a reason.
pub const EMERGENCY_ROLE: &str = "ROLE_EMERGENCY";

/// Config groups that an approval rule covers only if it names them explicitly: first the groups that applications
/// write to automatically, then those that represent prompts and skills.
const GROUPS_EXCLUDED_FROM_WILDCARDS: [&str; 9] = [
    "mapping",
    "mcp-server-versions",
    "mcp-server",
    "mcp-tools",
    "mcp-resources",
    "agent",
    "agent-version",
    "prompt",
    "skill",
];

/// The groups that rules must name to cover MCP servers, agents, prompts and skills.
pub const AI_GROUPS: &[&str] = GROUPS_EXCLUDED_FROM_WILDCARDS.split_at(1).1;

/// The groups that applications write to. Configs in a group named `prompt` or `skill` are ordinary configs.
const APPLICATION_WRITTEN_GROUPS: &[&str] = GROUPS_EXCLUDED_FROM_WILDCARDS.split_at(7).0;

/// Maximum number of names in each list of a [`RulesPreview`].
const PREVIEW_NAMES_MAX: usize = 100;

/// An approval rule of a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ApprovalRule")]
#[serde(rename_all = "camelCase", default)]
pub struct Rule {
    /// Group pattern, with `*` as a wildcard; empty for all groups.
    pub group_name: String,
    /// Data ID pattern, with `*` as a wildcard; empty for all Data IDs.
    pub data_id: String,
    /// Number of approvals required from other users.
    pub approvals: u32,
    /// Whether a rule for the group `prompt` or `skill` also covers the prompts or skills themselves. The state machine
    /// sets this from feature level 4; older rules cover only the configs in those groups.
    #[serde(skip_serializing_if = "is_default")]
    pub covers_resources: bool,
}

/// The effect of approval rules on the users of a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RulesPreview {
    /// For each rule, up to 100 users who could approve all changes that the rule covers.
    pub approvers: Vec<Vec<String>>,
    /// Up to 100 administrators. They approve changes that relax the rules.
    pub administrators: Vec<String>,
    /// Groups that no approval rule covers, because a rule must name them explicitly.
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
                directory.permits_action(directory.user_roles(user), &target, Action::Write)
            });
            let count = eligible_users.len();
            let needed = rule.approvals as usize + 1;
            if rule.approvals > 0 && count < needed {
                let text = format!(
                    "too few users can approve changes to {group}/{name}: the rule requires {needed} users with \
                     write permission, including the author, and the cluster has {count}. Grant write permission to \
                     more users"
                );
                preview.warnings.push(text);
            }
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
        preview.left_open = GROUPS_EXCLUDED_FROM_WILDCARDS
            .into_iter()
            .filter(|group| !is_named_by_rule(group))
            .map(str::to_owned)
            .collect();
        preview
    }
}

impl Rule {
    /// Returns the rule as it is stored: `covers_resources` is set for the groups `prompt` and `skill` if
    /// `has_proposal_checks` is true, which it is from feature level 4.
    #[must_use]
    pub fn to_stored_form(&self, has_proposal_checks: bool) -> Rule {
        Rule {
            covers_resources: has_proposal_checks && Kind::parse(&self.group_name).is_some(),
            ..self.clone()
        }
    }

    /// The pattern that prevents the rule from ever applying, if there is one.
    pub fn impossible_pattern(&self) -> Option<&str> {
        if !validate::is_config_name_pattern(&self.group_name) {
            return Some(&self.group_name);
        }

        let is_possible = if Kind::parse(&self.group_name) == Some(Kind::Prompt) {
            !validate::is_list(&self.data_id)
        } else {
            validate::is_config_name_pattern(&self.data_id)
        };
        (!is_possible).then_some(self.data_id.as_str())
    }

    /// Whether the rule selects configs by their names. It does not if it covers all configs or the AI registry.
    pub fn selects_configs(&self) -> bool {
        let covers_all = [&self.group_name, &self.data_id]
            .iter()
            .all(|text| matches!(Pattern::blur(text), Pattern::Any));
        !covers_all && !AI_GROUPS.contains(&self.group_name.as_str())
    }

    /// Whether the rule applies to a config of its namespace.
    pub fn matches_config(&self, key: &ConfigKey) -> bool {
        let may_cover_group =
            self.group_name == key.group() || !APPLICATION_WRITTEN_GROUPS.contains(&key.group());
        may_cover_group
            && Pattern::blur(&self.group_name).matches(key.group())
            && Pattern::blur(&self.data_id).matches(key.data_id())
    }
}

/// The approval rules, by namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rules(BTreeMap<NamespaceId, Vec<Rule>>);

impl Rules {
    /// Replaces the approval rules of a namespace.
    pub fn set(&mut self, namespace: NamespaceId, rules: Vec<Rule>) {
        if rules.is_empty() {
            self.0.remove(&namespace);
        } else {
            self.0.insert(namespace, rules);
        }
    }

    /// Whether any rule requires approvals.
    pub fn any_requires_approval(&self) -> bool {
        self.0.values().flatten().any(|rule| rule.approvals > 0)
    }

    /// The approval rules of a namespace.
    pub fn for_namespace(&self, namespace: &NamespaceId) -> &[Rule] {
        self.0.get(namespace).map_or(&[], Vec::as_slice)
    }

    /// Number of approvals required to change this config.
    pub fn required_approvals(&self, key: &ConfigKey) -> u32 {
        if self.0.is_empty() {
            return 0;
        }
        let rules = self.for_namespace(&NamespaceId::new(key.namespace())).iter();
        let needed = rules
            .filter(|rule| rule.matches_config(key))
            .map(|rule| rule.approvals);
        needed.max().unwrap_or_default()
    }

    /// Number of approvals required to change this prompt or skill. Below feature level 4 this is always 0.
    pub fn required_approvals_for_resource(&self, key: &Key) -> u32 {
        let covers = |rule: &&Rule| {
            rule.covers_resources
                && rule.group_name == key.kind.as_str()
                && Pattern::blur(&rule.data_id).matches(&key.name)
        };
        let needed = self
            .for_namespace(&key.namespace)
            .iter()
            .filter(covers)
            .map(|rule| rule.approvals);
        needed.max().unwrap_or_default()
    }

    /// Whether a rule of this namespace requires approvals.
    pub fn namespace_requires_approval(&self, namespace: &NamespaceId) -> bool {
        self.for_namespace(namespace)
            .iter()
            .any(|rule| rule.approvals > 0)
    }

    /// Whether `new_rules` is at least as strict as the current rules of a namespace.
    pub fn is_at_least_as_strict(&self, namespace: &NamespaceId, new_rules: &[Rule]) -> bool {
        self.required_approvals_for_rule_change(namespace, new_rules) == 0
    }

    /// Number of approvals required to replace the rules: 0 if all current rules are preserved, otherwise as
    /// many as the strictest current rule requires.
    pub(super) fn required_approvals_for_rule_change(
        &self,
        namespace: &NamespaceId,
        new_rules: &[Rule],
    ) -> u32 {
        let is_preserved = |rule: &Rule| {
            let mut same_pattern_rules = new_rules
                .iter()
                .filter(|other| other.group_name == rule.group_name && other.data_id == rule.data_id);
            rule.approvals == 0 || same_pattern_rules.any(|other| other.approvals >= rule.approvals)
        };
        let current_rules = self.for_namespace(namespace);
        if current_rules.iter().all(is_preserved) {
            return 0;
        }
        let needed = current_rules.iter().map(|rule| rule.approvals);
        needed.max().unwrap_or_default()
    }
}
