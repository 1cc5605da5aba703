//! Which configs only change through approved proposals.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::config::Pattern;
use crate::model::{ConfigKey, NamespaceId};

/// Maximum number of rules of a namespace.
pub const RULES_MAX: usize = 100;

/// Who has this role can change configs without an approval, if the request says why.
pub const EMERGENCY: &str = "ROLE_EMERGENCY";

/// Groups to which programs write by themselves. A rule holds for one of them only if it names it.
const OF_PROGRAMS: [&str; 7] = [
    "mapping",
    "mcp-server-versions",
    "mcp-server",
    "mcp-tools",
    "mcp-resources",
    "agent",
    "agent-version",
];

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
}

impl Rule {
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
