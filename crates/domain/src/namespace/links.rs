//! The links of namespaces to their parents. An application gets from the parent what its own namespace does not have.
//!
//! The results of commands depend on the limits in this file, so they can only change with a new feature level.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;

use super::NamespaceError;
use crate::model::NamespaceId;

/// Maximum number of namespaces in a chain from a child to its last ancestor.
pub const CHAIN_LENGTH_MAX: usize = 3;

/// Maximum number of descendants of a namespace.
pub const DESCENDANTS_MAX: usize = 500;

/// Maximum number of former ancestors that a namespace remembers. The oldest are dropped.
const FORMER_ANCESTORS_MAX: usize = 16;

/// The link of a namespace to its parent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    /// The namespace from which configs are inherited.
    pub parent: NamespaceId,
    /// Whether services are inherited too.
    pub services: bool,
}

/// The links of all namespaces. Lookups take a namespace ID as keys contain it: empty for the default namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Links {
    by_child: BTreeMap<Box<str>, Link>,
    /// The inverse of `by_child`. It has no empty sets.
    children: BTreeMap<Box<str>, BTreeSet<NamespaceId>>,
    /// A copy of [`Namespace::former_ancestors`](super::Namespace::former_ancestors). It has no empty lists.
    former_ancestors: BTreeMap<Box<str>, Vec<NamespaceId>>,
}

impl Links {
    /// Whether no namespace has a parent.
    pub fn is_empty(&self) -> bool {
        self.by_child.is_empty()
    }

    /// Whether any namespace has a parent, or has had one.
    pub fn were_ever_used(&self) -> bool {
        !self.by_child.is_empty() || !self.former_ancestors.is_empty()
    }

    /// The link of a namespace to its parent.
    pub fn get(&self, id: &str) -> Option<&Link> {
        self.by_child.get(id)
    }

    /// The IDs of all namespaces that have a parent.
    pub fn child_ids(&self) -> impl Iterator<Item = &str> {
        self.by_child.keys().map(AsRef::as_ref)
    }

    /// The namespaces from which a namespace inherits configs, nearest first.
    pub fn ancestors<'a>(&'a self, id: &str) -> impl Iterator<Item = &'a NamespaceId> + use<'a> {
        self.chain(id).map(|link| &link.parent)
    }

    /// The namespaces from which a namespace inherits services, nearest first.
    pub fn service_ancestors<'a>(&'a self, id: &str) -> impl Iterator<Item = &'a NamespaceId> + use<'a> {
        let with_services = self.chain(id).take_while(|link| link.services);
        with_services.map(|link| &link.parent)
    }

    /// The namespaces whose configs an application of this namespace may have received through links that have ended
    /// since. A namespace can occur twice.
    pub fn former_ancestors<'a>(&'a self, id: &str) -> impl Iterator<Item = &'a NamespaceId> + use<'a> {
        let own = self.former_ancestors.get(id);
        let of_ancestors = self
            .ancestors(id)
            .filter_map(|ancestor| self.former_ancestors.get(ancestor.as_str()));
        own.into_iter().chain(of_ancestors).flatten()
    }

    /// The current ancestors of a namespace, followed by the former ones.
    pub fn current_and_former_ancestors<'a>(
        &'a self,
        id: &str,
    ) -> impl Iterator<Item = &'a NamespaceId> + use<'a> {
        self.ancestors(id).chain(self.former_ancestors(id))
    }

    /// The namespaces that have this one as their parent.
    pub fn children<'a>(&'a self, id: &str) -> impl Iterator<Item = &'a NamespaceId> + use<'a> {
        self.children.get(id).into_iter().flatten()
    }

    /// Whether a namespace is a parent.
    pub fn has_children(&self, id: &str) -> bool {
        self.children.contains_key(id)
    }

    /// The namespaces that inherit the configs of this one. A parent comes before its children.
    pub fn descendants(&self, id: &str) -> Vec<NamespaceId> {
        self.descendants_through(id, |_| true)
    }

    /// The namespaces that inherit the services of this one. A parent comes before its children.
    pub fn service_descendants(&self, id: &str) -> Vec<NamespaceId> {
        self.descendants_through(id, |link| link.services)
    }

    /// Sets or ends a link without checking it. The link must not create a cycle.
    pub fn set(&mut self, id: &NamespaceId, link: Option<Link>) {
        if let Some(old) = self.by_child.remove(id.as_str())
            && let Some(siblings) = self.children.get_mut(old.parent.as_str())
        {
            siblings.remove(id);
            if siblings.is_empty() {
                self.children.remove(old.parent.as_str());
            }
        }

        if let Some(link) = link {
            let siblings = self.children.entry(link.parent.as_str().into()).or_default();
            siblings.insert(id.clone());
            self.by_child.insert(id.as_str().into(), link);
        }
    }

    pub(super) fn set_former_ancestors(&mut self, id: &NamespaceId, ancestors: &[NamespaceId]) {
        if ancestors.is_empty() {
            self.former_ancestors.remove(id.as_str());
        } else {
            self.former_ancestors
                .insert(id.as_str().into(), ancestors.to_vec());
        }
    }

    /// The former ancestors that a namespace has once its current link has ended.
    pub(super) fn former_ancestors_after_unlinking(&self, id: &NamespaceId) -> Vec<NamespaceId> {
        let mut seen = BTreeSet::from([id]);
        let all = self.current_and_former_ancestors(id.as_str());
        let distinct = all.filter(|ancestor| seen.insert(*ancestor));
        distinct.take(FORMER_ANCESTORS_MAX).cloned().collect()
    }

    /// Checks that giving a namespace this parent creates no cycle, and exceeds no limit.
    pub(super) fn check_parent(&self, id: &NamespaceId, parent: &NamespaceId) -> Result<(), NamespaceError> {
        let new_ancestors = Vec::from_iter(iter::once(parent).chain(self.ancestors(parent.as_str())));
        if new_ancestors.contains(&id) {
            return Err(NamespaceError::Cycle);
        }
        if new_ancestors.len() + self.height(id) > CHAIN_LENGTH_MAX {
            return Err(NamespaceError::ChainTooLong);
        }

        // The last ancestor has the most descendants. Their number does not change if it is an ancestor already.
        let root = new_ancestors.last().copied().unwrap_or(parent);
        let has_root = self.ancestors(id.as_str()).any(|ancestor| ancestor == root);
        let added = 1 + self.descendants(id.as_str()).len();
        if !has_root && self.descendants(root.as_str()).len() + added > DESCENDANTS_MAX {
            return Err(NamespaceError::TooManyDescendants);
        }
        Ok(())
    }

    /// The links from a namespace to its last ancestor.
    fn chain<'a>(&'a self, id: &str) -> impl Iterator<Item = &'a Link> + use<'a> {
        let links = iter::successors(self.get(id), |link| self.get(link.parent.as_str()));
        links.take(CHAIN_LENGTH_MAX - 1)
    }

    /// Number of namespaces in the longest chain from a descendant to this namespace.
    fn height(&self, id: &NamespaceId) -> usize {
        let heights = self.children(id.as_str()).map(|child| self.height(child));
        1 + heights.max().unwrap_or(0)
    }

    fn descendants_through(&self, id: &str, is_followed: fn(&Link) -> bool) -> Vec<NamespaceId> {
        let mut found = Vec::new();
        for child in self.children(id) {
            if self.get(child.as_str()).is_some_and(is_followed) {
                found.push(child.clone());
                found.extend(self.descendants_through(child.as_str(), is_followed));
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds links from `(child, parent, services)`.
    fn links(all: &[(&str, &str, bool)]) -> Links {
        let mut links = Links::default();
        for &(child, parent, services) in all {
            let parent = NamespaceId::new(parent);
            links.set(&NamespaceId::new(child), Some(Link { parent, services }));
        }
        links
    }

    fn names<'a>(ids: impl IntoIterator<Item = &'a NamespaceId>) -> Vec<String> {
        ids.into_iter().map(ToString::to_string).collect()
    }

    fn check(links: &Links, child: &str, parent: &str) -> Result<(), NamespaceError> {
        links.check_parent(&NamespaceId::new(child), &NamespaceId::new(parent))
    }

    #[test]
    fn services_stop_at_first_link_without_them() {
        let links = links(&[("ann", "dev", true), ("dev", "", false), ("bob", "dev", false)]);
        assert_eq!(names(links.ancestors("ann")), ["dev", "public"]);
        assert_eq!(names(links.service_ancestors("ann")), ["dev"]);
        assert_eq!(names(&links.descendants("")), ["dev", "ann", "bob"]);
        assert_eq!(names(&links.service_descendants("dev")), ["ann"]);
        assert_eq!(links.service_descendants(""), []);
    }

    #[test]
    fn ending_all_links_leaves_no_trace() {
        let mut links = links(&[("ann", "dev", true), ("ann", "test", false)]);
        assert!(!links.has_children("dev"));
        links.set(&NamespaceId::new("ann"), None);
        assert_eq!(links, Links::default());
    }

    #[test]
    fn cycles_and_long_chains_are_rejected() {
        let links = links(&[("ann", "dev", false), ("dev", "common", false)]);
        assert_eq!(check(&links, "x", "x"), Err(NamespaceError::Cycle));
        assert_eq!(check(&links, "common", "ann"), Err(NamespaceError::Cycle));
        assert_eq!(check(&links, "x", "ann"), Err(NamespaceError::ChainTooLong));
        assert_eq!(check(&links, "common", "x"), Err(NamespaceError::ChainTooLong));
        assert_eq!(check(&links, "dev", "x"), Ok(()));
        assert_eq!(check(&links, "x", "dev"), Ok(()));
    }

    #[test]
    fn descendants_are_limited_but_can_move_within_their_tree() {
        let ids: Vec<_> = (1..DESCENDANTS_MAX).map(|number| format!("n{number}")).collect();
        let mut all = Vec::from_iter(ids.iter().map(|id| (id.as_str(), "dev", false)));
        all.push(("dev", "common", false));
        let links = links(&all);
        assert_eq!(check(&links, "x", "dev"), Err(NamespaceError::TooManyDescendants));
        assert_eq!(check(&links, "n1", "common"), Ok(()));
        assert_eq!(check(&links, "dev", "x"), Ok(()));
    }
}
