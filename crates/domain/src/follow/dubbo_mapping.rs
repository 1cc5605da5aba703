//! Merges Dubbo's interface-to-application mapping configs.
//!
//! Each config in the group `mapping` is named after an interface and contains a comma-separated list of the
//! applications that provide it. On startup, an application adds itself on the side where it is registered.
//! So both registries change concurrently during a migration, and both changes are valid.

use std::collections::BTreeSet;

/// The content that a copy of a mapping gets in a target that has the mapping `existing`. It keeps every application
/// of the target. `None` if either content is not a list of applications.
pub fn keep_providers(copied: &str, existing: &str) -> Option<String> {
    if !is_application_list(copied) || !is_application_list(existing) {
        return None;
    }
    let copied_names = application_names(copied);
    let existing_names = application_names(existing);
    Some(if copied_names.is_subset(&existing_names) {
        existing.to_owned()
    } else if existing_names.is_subset(&copied_names) {
        copied.to_owned()
    } else {
        merge_application_lists(copied, existing)
    })
}

/// Whether the content is a list of application names. Users can have other configs in a group of the same name.
pub fn is_application_list(content: &str) -> bool {
    let is_name_character = |character: char| character.is_alphanumeric() || "._-".contains(character);
    content
        .split(',')
        .all(|name| name.trim().chars().all(is_name_character))
}

/// Returns the distinct names in a list of applications.
pub fn application_names(list: &str) -> BTreeSet<&str> {
    let names = list.split(',').map(str::trim);
    names.filter(|name| !name.is_empty()).collect()
}

/// Returns the union of both lists, sorted so that the result is the same in both registries.
pub fn merge_application_lists(remote_list: &str, local_list: &str) -> String {
    let mut names = application_names(remote_list);
    names.extend(application_names(local_list));
    names.into_iter().collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copy_keeps_the_providers_of_the_target() {
        let kept = |copied, existing| keep_providers(copied, existing);
        assert_eq!(kept("pay", "shop,pay").as_deref(), Some("shop,pay"));
        assert_eq!(kept("shop,pay", "pay").as_deref(), Some("shop,pay"));
        assert_eq!(kept("shop", "pay").as_deref(), Some("pay,shop"));
        assert_eq!(kept("a: 1", "pay"), None);
        assert_eq!(kept("pay", "a: 1"), None);
    }

    #[test]
    fn merge_returns_union_without_duplicates() {
        assert_eq!(
            merge_application_lists("order,pay", "shop, order,"),
            "order,pay,shop"
        );
        assert_eq!(merge_application_lists("", "shop"), "shop");
        let one = "b,a";
        let other = "c,a";
        assert_eq!(
            merge_application_lists(one, other),
            merge_application_lists(other, one)
        );
        assert_eq!(
            merge_application_lists(&merge_application_lists(one, other), one),
            merge_application_lists(one, other)
        );
    }
}
