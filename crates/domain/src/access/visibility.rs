//! Filters lists by the caller's read permissions.

use std::sync::Arc;

use super::resource::{Action, Actions, Kind, Resource};
use crate::model::NamespaceId;
use crate::model::wildcard::matches;

/// The part of a list that the caller may see. Every function that builds a list takes this filter as an argument, so
/// that the check cannot be forgotten.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VisibilityFilter(Option<Vec<Arc<str>>>);

impl VisibilityFilter {
    /// No restriction: authentication is disabled, or the caller may read every resource in the list.
    pub fn allow_all() -> VisibilityFilter {
        VisibilityFilter(None)
    }

    /// A filter that hides every resource.
    pub fn deny_all() -> VisibilityFilter {
        VisibilityFilter(Some(Vec::new()))
    }

    /// Returns whether the caller may see any resource in this group.
    pub fn allows_any_in_group(&self, group: &str) -> bool {
        let Some(patterns) = &self.0 else {
            return true;
        };
        patterns.iter().any(|pattern| {
            let mut parts = pattern.splitn(3, ':').skip(1);
            match (parts.next(), parts.next()) {
                (Some(of_group), Some(_)) => matches(of_group, group),
                // A pattern without a separate group segment may still match the group through a `*` wildcard.
                _ => true,
            }
        })
    }

    /// Builds a filter for the resources of one kind that these permissions allow reading, in one namespace or in all.
    /// Returns `None` if they allow none.
    pub(super) fn from_permissions<'a>(
        permissions: impl Iterator<Item = (&'a Arc<str>, Actions)>,
        kind: Kind,
        namespace: Option<&str>,
    ) -> Option<VisibilityFilter> {
        let all = namespace.map(|namespace| Resource::all_in_namespace(kind, namespace).to_string());
        let mut patterns = Vec::new();
        for (pattern, actions) in permissions {
            // A list of secrets contains no values, so the write permission is also sufficient.
            if !(actions.includes_action(Action::Read) || kind == Kind::Secret)
                || !kind.accepts_pattern(pattern)
                || !pattern_may_match_namespace(pattern, kind, namespace)
            {
                continue;
            }
            if all.as_ref().is_some_and(|all| matches(pattern, all)) {
                return Some(VisibilityFilter::allow_all());
            }
            patterns.push(Arc::clone(pattern));
        }
        (!patterns.is_empty()).then_some(VisibilityFilter(Some(patterns)))
    }

    /// Restricts a list to the resources that match one pattern.
    pub fn from_pattern(pattern: &str) -> VisibilityFilter {
        VisibilityFilter(Some(vec![pattern.into()]))
    }

    /// Returns whether the caller may see every resource.
    pub fn is_unrestricted(&self) -> bool {
        self.0.is_none()
    }

    /// Returns whether the caller may see this resource.
    pub fn is_visible(&self, resource: &Resource<'_>) -> bool {
        let Some(patterns) = &self.0 else {
            return true;
        };
        let text = resource.to_match_string();
        patterns.iter().any(|pattern| matches(pattern, &text))
    }
}

/// Returns false if the pattern cannot match any resource of this kind in this namespace.
fn pattern_may_match_namespace(pattern: &str, kind: Kind, namespace: Option<&str>) -> bool {
    let mut parts = pattern.splitn(3, ':');
    let first = parts.next().unwrap_or_default();
    let _group = parts.next();
    let last = parts.next();
    // A pattern with fewer than three colon-separated segments can match only through a `*` wildcard.
    let Some(last) = last else {
        return pattern.contains('*');
    };
    let namespace = namespace.map(|namespace| match namespace {
        "" => NamespaceId::PUBLIC,
        namespace => namespace,
    });
    let of_kind = last.split_once('/').map_or(last, |(kind, _)| kind);
    namespace.is_none_or(|namespace| matches(first, namespace)) && matches(of_kind, kind.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filter_from_patterns(
        patterns: &[(&str, Actions)],
        namespace: Option<&str>,
    ) -> Option<VisibilityFilter> {
        let patterns: Vec<(Arc<str>, Actions)> = patterns
            .iter()
            .map(|(text, actions)| ((*text).into(), *actions))
            .collect();
        let rules = patterns.iter().map(|(text, actions)| (text, *actions));
        VisibilityFilter::from_permissions(rules, Kind::Config, namespace)
    }

    #[test]
    fn list_shows_only_matching_resources() {
        let all = filter_from_patterns(&[("dev:*:config/*", Actions::Read)], Some("dev"));
        assert!(all.is_some_and(|visible| visible.is_unrestricted()));
        let some = filter_from_patterns(
            &[
                ("dev:SHOP:*", Actions::Both),
                ("dev:*:config/shared-*", Actions::Read),
                ("dev:BANK:*", Actions::Write),
            ],
            Some("dev"),
        );
        let some = some.expect("something may be seen");
        let shows = |group, name| {
            some.is_visible(&Resource {
                namespace: "dev",
                group: Some(group),
                kind: Kind::Config,
                name: Some(name),
            })
        };
        assert!(shows("SHOP", "a") && shows("BANK", "shared-a"));
        assert!(!shows("BANK", "a"));
    }

    #[test]
    fn group_without_permission_is_hidden() {
        let some = filter_from_patterns(&[("dev:SHOP*:config/a", Actions::Read)], Some("dev"));
        let some = some.expect("something may be seen");
        assert!(
            some.allows_any_in_group("SHOP")
                && some.allows_any_in_group("SHOP-2")
                && !some.allows_any_in_group("BANK")
        );
        assert!(VisibilityFilter::from_pattern("d*").allows_any_in_group("BANK"));
        assert!(
            VisibilityFilter::allow_all().allows_any_in_group("BANK")
                && !VisibilityFilter::deny_all().allows_any_in_group("BANK")
        );
    }

    #[test]
    fn filter_is_none_without_read_permission() {
        for pattern in ["prod:*:*", "dev:*:naming/*", "dev"] {
            assert!(
                filter_from_patterns(&[(pattern, Actions::Both)], Some("dev")).is_none(),
                "{pattern}"
            );
        }
        for pattern in ["*", "*:*", "d*:SHOP:*", "dev:SHOP:c*", "dev:SHOP:*/x"] {
            assert!(
                filter_from_patterns(&[(pattern, Actions::Both)], Some("dev")).is_some(),
                "{pattern}"
            );
        }
        assert!(filter_from_patterns(&[("prod:SHOP:*", Actions::Read)], None).is_some());
    }
}
