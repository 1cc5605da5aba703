//! Pairs the items of two lists, by an identity that is text, or by identical unmarked values.
//!
//! A number is no identity. It usually comes from a counter, and each environment has its own.

use std::collections::BTreeMap;

use super::path;
use crate::hash::{HashMap, HashSet};

/// The fields that name a list item, in canonical form.
const IDENTITY_FIELDS: [&str; 4] = [".id", ".name", ".key", ".dataid"];

/// The unmarked values of a list item, each with the rest of its key.
type Item<'a> = Vec<(&'a str, &'a str)>;
/// The items of a list, by their index.
pub(super) type List<'a> = BTreeMap<usize, Item<'a>>;

/// The result of comparing a list with that of the other side.
pub(super) struct Pairs {
    /// The index on the other side of each item that both lists have.
    pub(super) indexes: BTreeMap<usize, usize>,
    /// The number of items on the other side.
    pub(super) other_length: usize,
    /// Whether an item without a counterpart may have one that was edited, or that cannot be distinguished from
    /// another.
    pub(super) is_uncertain: bool,
    /// Whether a list skips an index. In properties, such indexes are the keys of a map, and must not change.
    pub(super) has_gaps: bool,
}

pub(super) fn pair_items(own: &List<'_>, other: &List<'_>) -> Pairs {
    let names = IDENTITY_FIELDS
        .into_iter()
        .find_map(|field| unique_names(own, field).zip(unique_names(other, field)));
    let own_identities = identities(own, names.as_ref().map(|(names, _)| &names[..]));
    let other_identities = identities(other, names.as_ref().map(|(_, names)| &names[..]));

    let has_gaps = |list: &List<'_>| !list.keys().copied().eq(0..list.len());
    let mut pairs = Pairs {
        indexes: BTreeMap::new(),
        other_length: other.len(),
        is_uncertain: false,
        has_gaps: has_gaps(own) || has_gaps(other),
    };
    if own_identities == other_identities {
        pairs.indexes = own.keys().copied().zip(other.keys().copied()).collect();
        return pairs;
    }

    let mut by_identity: HashMap<_, (Vec<usize>, Vec<usize>)> = HashMap::default();
    for (identity, index) in own_identities.iter().zip(own.keys()) {
        by_identity.entry(identity).or_default().0.push(*index);
    }
    for (identity, index) in other_identities.iter().zip(other.keys()) {
        by_identity.entry(identity).or_default().1.push(*index);
    }
    for (own_indexes, other_indexes) in by_identity.values() {
        if let ([own_index], [other_index]) = (&own_indexes[..], &other_indexes[..]) {
            pairs.indexes.insert(*own_index, *other_index);
        }
    }
    pairs.is_uncertain = pairs.indexes.len() < own.len().min(other.len());
    pairs
}

/// The value of a field in each item, if every item has its own, and they are not all numbers.
fn unique_names<'a>(list: &List<'a>, field: &str) -> Option<Vec<&'a str>> {
    let mut names = Vec::with_capacity(list.len());
    for item in list.values() {
        let mut values = item.iter().filter(|(rest, _)| path::canonical(rest) == field);
        let (Some((_, name)), None) = (values.next(), values.next()) else {
            return None;
        };
        names.push(*name);
    }
    let are_unique = HashSet::from_iter(&names).len() == names.len();
    (are_unique && names.iter().any(|name| is_text(name))).then_some(names)
}

/// What identifies each item: its name if that is text, or else all of its unmarked values.
fn identities<'a>(list: &List<'a>, names: Option<&[&'a str]>) -> Vec<Item<'a>> {
    let identities = list.values().enumerate().map(|(position, item)| match names {
        Some(names) if is_text(names[position]) => vec![("name", names[position])],
        _ => {
            let mut values = item.clone();
            values.sort_unstable();
            values
        }
    });
    identities.collect()
}

/// Whether a value is more than a number, a boolean or null. Quotes and tags do not turn a number into text.
fn is_text(value: &str) -> bool {
    let untagged = value.strip_prefix('!').and_then(|rest| rest.split_once(' '));
    let value = untagged.map_or(value, |(_, value)| value);
    let value = value.trim().trim_matches(['"', '\'']).to_ascii_lowercase();

    let digits = value.trim_start_matches(['+', '-']).replace('_', "");
    let has_radix = |prefix| {
        let rest = digits.strip_prefix(prefix);
        rest.is_some_and(|rest| rest.bytes().all(|byte| byte.is_ascii_hexdigit()))
    };
    let is_number = digits.parse::<f64>().is_ok() || ["0x", "0o", "0b"].into_iter().any(has_radix);
    !is_number && !matches!(&*value, "" | "~" | "null" | "true" | "false" | "{}" | "[]")
}
