//! Merges Dubbo's interface-to-application mapping configs.
//!
//! Each config in the group `mapping` is named after an interface and contains a comma-separated list of the
//! applications that provide it. On startup, an application adds itself on the side where it is registered.
//! So both registries change concurrently during a migration, and both changes are valid.

use std::collections::BTreeSet;

/// The config group of Dubbo's mappings.
pub const DUBBO_MAPPING_GROUP: &str = "mapping";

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
