//! Merges the configs by which Dubbo finds applications.
//!
//! Each config in the group `mapping` is named after an interface and lists the applications that offer it, separated by
//! commas. Applications add themselves when they start, on the side on which they are registered. So both sides change
//! at once while applications move, and both changes are right.

use std::collections::BTreeSet;

/// The group of these configs.
pub const GROUP: &str = "mapping";

/// The names of both lists. They are sorted, so that the result does not depend on the side.
pub fn merged(theirs: &str, ours: &str) -> String {
    let names = theirs.split(',').chain(ours.split(','));
    let names: BTreeSet<&str> = names.map(str::trim).filter(|name| !name.is_empty()).collect();
    names.into_iter().collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_of_both_lists_stands_once_in_the_merged_one() {
        assert_eq!(merged("order,pay", "shop, order,"), "order,pay,shop");
        assert_eq!(merged("", "shop"), "shop");
        let (one, other) = ("b,a", "c,a");
        assert_eq!(merged(one, other), merged(other, one));
        assert_eq!(merged(&merged(one, other), one), merged(one, other));
    }
}
