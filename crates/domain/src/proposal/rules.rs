//! Which configs, prompts and skills only change through approved proposals.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::is_default;
use crate::access::{self, ADMINISTRATOR, Action, Directory, Resource};
use crate::ai::resource::{Key, Kind};
use crate::config::Pattern;
use crate::model::{ConfigKey, NamespaceId};

/// Maximum number of rules of a namespace.
pub const RULES_MAX: usize = 100;

/// Who has this role can change configs without an approval, if the request says why.
pub const EMERGENCY: &str = "ROLE_EMERGENCY";

/// Groups to which programs write by themselves, then those that stand for prompts and skills. A rule holds for one of them
/// only if it names it.
const NAMED_ONLY: [&str; 9] = [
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
pub const AI_GROUPS: &[&str] = NAMED_ONLY.split_at(1).1;

/// Configs of a group `prompt` or `skill` are configs like any other.
const OF_PROGRAMS: &[&str] = NAMED_ONLY.split_at(7).0;

/// Maximum number of names in a list of an [`Outlook`].
const NAMES_MAX: usize = 100;

/// A rule of a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Rule {
    /// Group, in which `*` stands for any characters; empty for all.
    pub group_name: String,
    /// Data id, in the same form.
    pub data_id: String,
    /// How many others must approve.
    pub approvals: u32,
    /// Whether it also covers the prompts or skills that its group names. `state` sets this from feature level 4 on, so an
    /// older rule covers only the configs of such a group.
    #[serde(skip_serializing_if = "is_default")]
    pub covers_resources: bool,
}

/// What rules mean for the people of a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Outlook {
    /// For each rule, the first users who could approve all that it covers.
    pub approvers: Vec<Vec<String>>,
    /// The first administrators. They approve lower rules.
    pub administrators: Vec<String>,
    /// Groups that no rule covers, because a rule must name them.
    pub left_open: Vec<&'static str>,
    /// Rules that too few people could satisfy.
    pub warnings: Vec<String>,
}

impl Outlook {
    /// What these rules of a namespace mean with these users.
    pub fn of(namespace: &NamespaceId, rules: &[Rule], directory: &Directory) -> Outlook {
        let users = |may: &dyn Fn(&str) -> bool| -> Vec<String> {
            let found = directory
                .users()
                .filter(|(name, user)| user.is_active() && may(name));
            found.take(NAMES_MAX).map(|(name, _)| name.to_owned()).collect()
        };
        let mut outlook = Outlook {
            administrators: users(&|name| directory.has_role(name, ADMINISTRATOR)),
            ..Outlook::default()
        };
        for rule in rules {
            let [group, name] = [&rule.group_name, &rule.data_id]
                .map(|text| if text.is_empty() { "*" } else { text.as_str() });
            let target = match rule.covers_resources {
                true => Resource::ai(namespace, Some(name)),
                false => Resource {
                    group: Some(group),
                    name: Some(name),
                    ..Resource::all(access::Kind::Config, namespace.as_str())
                },
            };
            let found = users(&|user| directory.permits(directory.roles_of(user), &target, Action::Write));
            let (count, needed) = (found.len(), rule.approvals as usize + 1);
            if rule.approvals > 0 && count < needed {
                let text = format!(
                    "too few users can approve changes to {group}/{name}: the rule requires {needed} users with \
                     write permission, including the author, and the cluster has {count}. Grant write permission to \
                     more users"
                );
                outlook.warnings.push(text);
            }
            if rule.approvals > 0 && !rule.covers_resources && Kind::parse(group).is_some() {
                let text = format!(
                    "the rule for group {group} applies only to configs. To include prompts and skills, set it again \
                     after the cluster reaches feature level 4"
                );
                outlook.warnings.push(text);
            }
            outlook.approvers.push(found);
        }
        let strictest = rules.iter().map(|rule| rule.approvals).max().unwrap_or_default();
        let (count, needed) = (outlook.administrators.len(), strictest as usize + 1);
        if strictest > 0 && count < needed {
            let text = format!(
                "relaxing these rules later requires {needed} administrators, and the cluster has {count}. To add one, \
                 assign the role {ADMINISTRATOR} in the console, or run `rnacos role add {ADMINISTRATOR} USER`"
            );
            outlook.warnings.push(text);
        }
        let is_named = |group: &str| {
            let covers =
                |rule: &&Rule| rule.approvals > 0 && rule.covers_resources == Kind::parse(group).is_some();
            rules.iter().filter(covers).any(|rule| rule.group_name == group)
        };
        outlook.left_open = NAMED_ONLY.into_iter().filter(|group| !is_named(group)).collect();
        outlook
    }
}

impl Rule {
    /// The rule as it is stored, at feature level 4 or below it.
    #[must_use]
    pub fn stored(&self, is_level_4: bool) -> Rule {
        Rule {
            covers_resources: is_level_4 && Kind::parse(&self.group_name).is_some(),
            ..self.clone()
        }
    }

    fn covers(&self, key: &ConfigKey) -> bool {
        let is_named = self.group_name == key.group() || !OF_PROGRAMS.contains(&key.group());
        is_named
            && Pattern::blur(&self.group_name).matches(key.group())
            && Pattern::blur(&self.data_id).matches(key.data_id())
    }
}

/// The rules of all namespaces that have any.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rules(BTreeMap<NamespaceId, Vec<Rule>>);

impl Rules {
    /// Replaces the rules of a namespace.
    pub fn set(&mut self, namespace: NamespaceId, rules: Vec<Rule>) {
        if rules.is_empty() {
            self.0.remove(&namespace);
        } else {
            self.0.insert(namespace, rules);
        }
    }

    /// Whether any rule asks for approvals.
    pub fn is_guarding(&self) -> bool {
        self.0.values().flatten().any(|rule| rule.approvals > 0)
    }

    /// The rules of a namespace.
    pub fn of(&self, namespace: &NamespaceId) -> &[Rule] {
        self.0.get(namespace).map_or(&[], Vec::as_slice)
    }

    /// How many others must approve a change of this config.
    pub fn needed(&self, key: &ConfigKey) -> u32 {
        if self.0.is_empty() {
            return 0;
        }
        let rules = self.of(&NamespaceId::new(key.namespace())).iter();
        let needed = rules.filter(|rule| rule.covers(key)).map(|rule| rule.approvals);
        needed.max().unwrap_or_default()
    }

    /// How many others must approve a change of this prompt or skill. Below feature level 4 this is always 0.
    pub fn needed_for_resource(&self, key: &Key) -> u32 {
        let covers = |rule: &&Rule| {
            rule.covers_resources
                && rule.group_name == key.kind.as_str()
                && Pattern::blur(&rule.data_id).matches(&key.name)
        };
        let needed = self
            .of(&key.namespace)
            .iter()
            .filter(covers)
            .map(|rule| rule.approvals);
        needed.max().unwrap_or_default()
    }

    /// Whether a rule of this namespace asks for approvals.
    pub fn guards(&self, namespace: &NamespaceId) -> bool {
        self.of(namespace).iter().any(|rule| rule.approvals > 0)
    }

    /// Whether these rules ask for everything that the present ones of a namespace ask for.
    pub fn are_kept_by(&self, namespace: &NamespaceId, wanted: &[Rule]) -> bool {
        self.needed_to_set(namespace, wanted) == 0
    }

    /// How many others must approve these rules of a namespace: as many as the strictest present one asks for, unless they
    /// keep all present ones.
    pub(super) fn needed_to_set(&self, namespace: &NamespaceId, wanted: &[Rule]) -> u32 {
        let keeps = |rule: &Rule| {
            let mut same = wanted
                .iter()
                .filter(|other| other.group_name == rule.group_name && other.data_id == rule.data_id);
            rule.approvals == 0 || same.any(|other| other.approvals >= rule.approvals)
        };
        let present = self.of(namespace);
        if present.iter().all(keeps) {
            return 0;
        }
        let needed = present.iter().map(|rule| rule.approvals);
        needed.max().unwrap_or_default()
    }
}
