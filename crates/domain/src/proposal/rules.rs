//! Approval rules: which configs, prompts and skills can only be changed through approved proposals.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::exemptions::LEVEL_8_EXEMPT_GROUPS;
use super::is_default;
use crate::ai::prompts_and_skills::{Key, Kind};
use crate::config::Pattern;
use crate::model::{ConfigKey, NamespaceId, validate};

/// Maximum number of approval rules of a namespace.
pub const RULES_MAX: usize = 100;

/// Users with this role can change configs without approval, if the request gives a reason.
pub const EMERGENCY_ROLE: &str = "ROLE_EMERGENCY";

/// The approver role with which a request lets every account with write permission approve. It is never stored.
const ANY_ROLE: &str = "*";

/// The groups that rules must name to cover MCP servers, agents, prompts and skills.
pub const AI_GROUPS: &[&str] = &[
    "mcp-server-versions",
    "mcp-server",
    "mcp-tools",
    "mcp-resources",
    "agent",
    "agent-version",
    "prompt",
    "skill",
];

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
    /// The role that approvers need, in addition to write permission. In a request, a new rule must name a role, or `*`
    /// for every account with write permission. Omitting it keeps the role of the stored rule with the same patterns,
    /// and `*` or an empty string removes that role.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub approver_role: Option<String>,
}

impl Rule {
    /// Returns the rule as it is stored: `covers_resources` is set for the groups `prompt` and `skill` if
    /// `has_proposal_checks` is true, which it is from feature level 4.
    #[must_use]
    pub fn to_stored_form(&self, has_proposal_checks: bool) -> Rule {
        Rule {
            covers_resources: has_proposal_checks && Kind::parse(&self.group_name).is_some(),
            approver_role: self.role().map(str::to_owned),
            ..self.clone()
        }
    }

    /// The role that approvers need; `None` if write permission is enough.
    pub fn role(&self) -> Option<&str> {
        self.approver_role.as_deref().filter(|role| !role.is_empty())
    }

    /// Replaces the approver role `*` of a request with the empty string, which means "no role" in the log.
    pub fn resolve_any_role(&mut self) {
        if self.role() == Some(ANY_ROLE) {
            self.approver_role = Some(String::new());
        }
    }

    /// Whether both rules have the same group and Data ID patterns.
    pub fn has_same_patterns(&self, other: &Rule) -> bool {
        self.group_name == other.group_name && self.data_id == other.data_id
    }

    /// Formats the patterns as `GROUP/DATA_ID`, with `*` for an empty one.
    pub fn describe_patterns(&self) -> String {
        let patterns = [&self.group_name, &self.data_id].map(|text| if text.is_empty() { "*" } else { text });
        patterns.join("/")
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

    /// Whether the rule applies to a config of its namespace. An exempt config is covered only by a rule that names its
    /// group.
    pub fn matches_config(&self, key: &ConfigKey, is_exempt: bool) -> bool {
        (!is_exempt || self.group_name == key.group())
            && Pattern::blur(&self.group_name).matches(key.group())
            && Pattern::blur(&self.data_id).matches(key.data_id())
    }
}

/// The approval rules of all namespaces.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rules {
    by_namespace: BTreeMap<NamespaceId, Vec<Rule>>,
    /// Whether wildcards skip application data, as they do from feature level 9. Otherwise they skip entire groups.
    pub(crate) skips_application_data: bool,
}

impl Rules {
    /// Replaces the approval rules of a namespace.
    pub fn set(&mut self, namespace: NamespaceId, rules: Vec<Rule>) {
        if rules.is_empty() {
            self.by_namespace.remove(&namespace);
        } else {
            self.by_namespace.insert(namespace, rules);
        }
    }

    /// Whether any rule requires approvals.
    pub fn any_requires_approval(&self) -> bool {
        self.by_namespace
            .values()
            .flatten()
            .any(|rule| rule.approvals > 0)
    }

    /// The approval rules of a namespace.
    pub fn for_namespace(&self, namespace: &NamespaceId) -> &[Rule] {
        self.by_namespace.get(namespace).map_or(&[], Vec::as_slice)
    }

    /// Whether only a rule that names the group covers a change of this config.
    pub fn is_exempt(&self, key: &ConfigKey, is_application_data: bool) -> bool {
        if self.skips_application_data {
            is_application_data
        } else {
            LEVEL_8_EXEMPT_GROUPS.contains(&key.group())
        }
    }

    /// The rules that require approvals for a change of this config. `is_application_data` is called only if its
    /// namespace has rules.
    pub(super) fn covering_config(
        &self,
        key: &ConfigKey,
        is_application_data: impl FnOnce() -> bool,
    ) -> Vec<&Rule> {
        if self.by_namespace.is_empty() {
            return Vec::new();
        }

        let rules = self.for_namespace(&NamespaceId::new(key.namespace()));
        let is_exempt = !rules.is_empty() && self.is_exempt(key, is_application_data());
        let covers = |rule: &&Rule| rule.approvals > 0 && rule.matches_config(key, is_exempt);
        rules.iter().filter(covers).collect()
    }

    /// The rules that require approvals for a change of this prompt or skill. Below feature level 4 there are none.
    pub(crate) fn covering_resource(&self, key: &Key) -> Vec<&Rule> {
        let covers = |rule: &&Rule| {
            rule.approvals > 0
                && rule.covers_resources
                && rule.group_name == key.kind.as_str()
                && Pattern::blur(&rule.data_id).matches(&key.name)
        };
        self.for_namespace(&key.namespace).iter().filter(covers).collect()
    }

    /// Number of approvals required to change this config.
    pub fn required_approvals(&self, key: &ConfigKey, is_application_data: impl FnOnce() -> bool) -> u32 {
        let covering = self.covering_config(key, is_application_data);
        covering
            .iter()
            .map(|rule| rule.approvals)
            .max()
            .unwrap_or_default()
    }

    /// Returns `new_rules`, in which each rule that omits its approver role has that of the stored rule with the same
    /// patterns. So a client that does not know about roles cannot remove one.
    pub fn with_stored_roles(&self, namespace: &NamespaceId, new_rules: &[Rule]) -> Vec<Rule> {
        let is_repeated = |stored: &Rule| {
            new_rules
                .iter()
                .any(|rule| rule.has_same_patterns(stored) && rule.role() == stored.role())
        };
        let mut omitted = Vec::from_iter(self.for_namespace(namespace));
        omitted.retain(|stored| stored.role().is_some() && !is_repeated(stored));

        let mut completed = new_rules.to_vec();
        for rule in completed.iter_mut().filter(|rule| rule.approver_role.is_none()) {
            let stored = omitted.iter().find(|stored| stored.has_same_patterns(rule));
            rule.approver_role = stored.and_then(|stored| stored.approver_role.clone());
        }
        completed
    }

    /// Whether `requested` has a new rule that names neither an approver role nor `*`.
    pub fn has_new_rule_without_role(&self, namespace: &NamespaceId, requested: &[Rule]) -> bool {
        let is_stored = |rule: &Rule| {
            let mut stored = self.for_namespace(namespace).iter();
            stored.any(|stored| stored.approvals > 0 && stored.has_same_patterns(rule))
        };
        requested
            .iter()
            .any(|rule| rule.approvals > 0 && rule.role().is_none() && !is_stored(rule))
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
        let new_rules = self.with_stored_roles(namespace, new_rules);
        let is_preserved = |rule: &Rule| {
            let is_as_strict = |other: &Rule| {
                let keeps_role = rule.role().is_none() || other.role() == rule.role();
                other.has_same_patterns(rule) && other.approvals >= rule.approvals && keeps_role
            };
            rule.approvals == 0 || new_rules.iter().any(is_as_strict)
        };
        let current_rules = self.for_namespace(namespace);
        if current_rules.iter().all(is_preserved) {
            return 0;
        }
        let needed = current_rules.iter().map(|rule| rule.approvals);
        needed.max().unwrap_or_default()
    }
}
