//! The approval rules of linked namespaces. A change in a parent reaches the applications of its children, so the rules
//! of the parent must be at least as strict as theirs. The writers of the parent then approve such a change.

use super::{AI_GROUPS, Rule, Rules};
use crate::ai::prompts_and_skills::Kind;
use crate::application_data::is_dubbo_group;
use crate::config::Pattern;
use crate::model::NamespaceId;
use crate::namespace::{Link, Links, NamespaceError, Namespaces};

impl Rules {
    /// Sets or ends the link of a namespace, unless the new parent would bypass one of its rules.
    pub(crate) fn apply_link(
        &self,
        namespaces: &mut Namespaces,
        id: &NamespaceId,
        link: Option<Link>,
    ) -> Result<(), NamespaceError> {
        if let Some(Link { parent, .. }) = &link
            && namespaces.exists(parent)
            && !covers_all(self.for_namespace(parent), self.for_namespace(id))
        {
            return Err(NamespaceError::StricterRules);
        }
        namespaces.set_link(id, link)
    }

    /// Whether giving a namespace this link changes what applications get in a namespace with rules.
    pub(crate) fn link_requires_approval(
        &self,
        links: &Links,
        id: &NamespaceId,
        link: Option<&Link>,
    ) -> bool {
        if links.get(id.as_str()) == link {
            return false;
        }
        let mut affected = links.descendants(id.as_str());
        affected.push(id.clone());
        affected.iter().any(|id| self.namespace_requires_approval(id))
    }

    /// A child and its parent, if the child would have a stricter rule once `namespace` has `new_rules`.
    pub fn find_stricter_child(
        &self,
        links: &Links,
        namespace: &NamespaceId,
        new_rules: &[Rule],
    ) -> Option<(NamespaceId, NamespaceId)> {
        if let Some(link) = links.get(namespace.as_str())
            && !covers_all(self.for_namespace(&link.parent), new_rules)
        {
            return Some((namespace.clone(), link.parent.clone()));
        }

        let mut children = links.children(namespace.as_str());
        let child = children.find(|child| !covers_all(new_rules, self.for_namespace(child)))?;
        Some((child.clone(), namespace.clone()))
    }
}

fn covers_all(parent_rules: &[Rule], child_rules: &[Rule]) -> bool {
    let is_bypassed = |rule: &Rule| {
        // The groups `prompt` and `skill` can also have ordinary configs, which are inherited.
        let is_ai_storage = AI_GROUPS.contains(&&*rule.group_name) && Kind::parse(&rule.group_name).is_none();
        let protects_inherited_configs = rule.approvals > 0 && !is_ai_storage;
        protects_inherited_configs && !parent_rules.iter().any(|parent_rule| covers(parent_rule, rule))
    };
    !child_rules.iter().any(is_bypassed)
}

fn covers(parent_rule: &Rule, child_rule: &Rule) -> bool {
    let is_namespace_wide = Pattern::blur(&parent_rule.group_name) == Pattern::Any
        && Pattern::blur(&parent_rule.data_id) == Pattern::Any;
    // A namespace-wide rule skips what Dubbo writes for itself, but a rule that names the group does not.
    let covers_names = parent_rule.has_same_patterns(child_rule)
        || (is_namespace_wide && !is_dubbo_group(&child_rule.group_name));
    let keeps_role = child_rule.role().is_none() || parent_rule.role() == child_rule.role();
    covers_names && keeps_role && parent_rule.approvals >= child_rule.approvals
}
