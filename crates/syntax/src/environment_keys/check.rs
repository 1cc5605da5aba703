//! Reads the target and the result of a merge as an application does, and compares their marked values.
//!
//! IMPORTANT: this module must not use the outlines or any part of the merger. A check that shares their parser or
//! their pairing cannot see what they get wrong. It takes only the marks, which define what is protected.

mod properties;
mod readers;
mod toml;
mod yaml;

use std::collections::BTreeMap;

use self::readers::{Properties, Property};
use super::Marks;
use crate::Format;
use crate::hash::{HashMap, HashSet};

/// The fields that can name a list item, in normalized form.
const NAME_FIELDS: [&str; 4] = ["id", "name", "key", "dataid"];

/// A content to compare.
pub(super) struct Version<'a> {
    pub(super) format: Format,
    pub(super) text: &'a str,
    /// The documents and keys of the values that may differ from the other version, because the user confirms that.
    pub(super) confirmed: Vec<(usize, &'a str)>,
}

/// Why a result is rejected.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Rejection {
    /// The parsers of this module cannot read a content.
    Unreadable,
    /// The value of this marked key was changed, added, removed or moved.
    Changed(String),
}

/// Compares the marked values. `target` is `None` for a new config.
pub(super) fn compare(
    target: Option<&Version<'_>>,
    result: &Version<'_>,
    marks: &Marks,
) -> Result<(), Rejection> {
    let read = |version| Properties::read(version, marks).ok_or(Rejection::Unreadable);
    let old = target.map(read).transpose()?.unwrap_or_default();
    let new = read(result)?;

    // A single document applies wherever the config is used.
    let has_profiles = old.conditions.len() > 1 || new.conditions.len() > 1;
    let old = definitions(&old, has_profiles);
    let new = definitions(&new, has_profiles);
    for name in old
        .keys()
        .chain(new.keys().filter(|name| !old.contains_key(*name)))
    {
        let [old, new] = [&old, &new].map(|all| all.get(name).map_or(&[][..], Vec::as_slice));
        for position in 0..old.len().max(new.len()) {
            match (old.get(position), new.get(position)) {
                (Some(old), Some(new)) if old.condition == new.condition => {
                    compare_nodes(&old.root, &new.root)?
                }
                (old, new) => reject_protected(old.or(new).map(|definition| &definition.root))?,
            }
        }
    }
    Ok(())
}

/// A value or a list in one document. A later document overrides it as a whole.
struct Definition<'a> {
    /// What selects the document; empty if it always applies.
    condition: &'a [String],
    root: Node<'a>,
}

/// A key, in all its spellings.
#[derive(Default)]
struct Node<'a> {
    values: Vec<&'a Property>,
    fields: BTreeMap<&'a str, Node<'a>>,
    items: BTreeMap<usize, Node<'a>>,
    /// The key of the first protected value within it.
    protected_key: Option<&'a str>,
}

/// The definitions with protected values, by their normalized names, in the order in which they override each other.
fn definitions(properties: &Properties, has_profiles: bool) -> BTreeMap<&str, Vec<Definition<'_>>> {
    let protected = properties.all.iter().filter(|property| property.is_protected);
    let names = HashSet::from_iter(protected.map(Property::head));
    let mut roots: BTreeMap<_, Node<'_>> = BTreeMap::new();
    for property in properties
        .all
        .iter()
        .filter(|property| names.contains(property.head()))
    {
        roots
            .entry((property.head(), property.document))
            .or_default()
            .insert(property);
    }

    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for ((name, document), root) in roots.into_iter().filter(|(_, root)| root.protected_key.is_some()) {
        let condition = properties.conditions.get(&document).filter(|_| has_profiles);
        let condition = condition.map_or(&[][..], Vec::as_slice);
        all.entry(name).or_default().push(Definition { condition, root });
    }
    // The documents of different profiles may change places, but not with one that always applies.
    for definitions in all.values_mut() {
        for conditional in definitions.split_mut(|definition| definition.condition.is_empty()) {
            conditional.sort_by_key(|definition| definition.condition);
        }
    }
    all
}

fn compare_nodes(old: &Node<'_>, new: &Node<'_>) -> Result<(), Rejection> {
    if old.protected_key.is_none() || new.protected_key.is_none() {
        return reject_protected([old, new]);
    }

    let [old_values, new_values] =
        [old, new].map(|node| Vec::from_iter(node.values.iter().filter(|value| value.is_protected)));
    let is_repeated = new_values.iter().filter(|value| !value.is_tag).count() > 1;
    let old_readings = old_values.iter().map(|value| value.reading());
    let are_equal = old_readings.eq(new_values.iter().map(|value| value.reading()));
    if let Some(value) = old_values.first().or(new_values.first())
        && (is_repeated || !are_equal)
    {
        return Err(Rejection::Changed(value.key.clone()));
    }

    for (name, field) in &old.fields {
        match new.fields.get(name) {
            Some(new_field) => compare_nodes(field, new_field)?,
            None => reject_protected([field])?,
        }
    }
    let added = new
        .fields
        .iter()
        .filter(|(name, _)| !old.fields.contains_key(*name));
    reject_protected(added.map(|(_, field)| field))?;

    reject_renumbered_fields(old, new)?;
    compare_items(
        Vec::from_iter(old.items.values()),
        Vec::from_iter(new.items.values()),
    )
}

/// Compares each item with the one that has the same label. Items with equal labels must keep their order.
fn compare_items(old: Vec<&Node<'_>>, new: Vec<&Node<'_>>) -> Result<(), Rejection> {
    let name_field = name_field(&old, &new);
    let mut by_label: BTreeMap<_, [Vec<&Node<'_>>; 2]> = BTreeMap::new();
    for (side, items) in [old, new].into_iter().enumerate() {
        for item in items.into_iter().filter(|item| item.protected_key.is_some()) {
            by_label.entry(item.label(name_field)).or_default()[side].push(item);
        }
    }
    for [old, new] in by_label.values() {
        for (old, new) in old.iter().zip(new) {
            compare_nodes(old, new)?;
        }
        reject_protected(
            old.iter()
                .skip(new.len())
                .chain(new.iter().skip(old.len()))
                .copied(),
        )?;
    }
    Ok(())
}

/// Spring can bind `routes.0` and `routes.1` to a list. They are compared by number, so no item may change its number.
fn reject_renumbered_fields(old: &Node<'_>, new: &Node<'_>) -> Result<(), Rejection> {
    if !old.fields.contains_key("0") {
        return Ok(());
    }
    let name_field = name_field(
        &Vec::from_iter(old.fields.values()),
        &Vec::from_iter(new.fields.values()),
    );
    let old_labels: HashMap<_, _> = old
        .fields
        .iter()
        .map(|(name, field)| (name, field.label(name_field)))
        .collect();
    let known = HashSet::from_iter(old_labels.values());
    let moved = new.fields.iter().filter(|(name, field)| {
        let label = field.label(name_field);
        old_labels.get(name) != Some(&label) && known.contains(&label)
    });
    reject_protected(moved.map(|(_, field)| field))
}

/// Rejects the result if nodes without a counterpart have a protected value.
fn reject_protected<'n, 'a: 'n>(nodes: impl IntoIterator<Item = &'n Node<'a>>) -> Result<(), Rejection> {
    match nodes.into_iter().find_map(|node| node.protected_key) {
        Some(key) => Err(Rejection::Changed(key.to_owned())),
        None => Ok(()),
    }
}

/// The first field that distinguishes all items of both lists, and not only by numbers.
fn name_field(old: &[&Node<'_>], new: &[&Node<'_>]) -> Option<&'static str> {
    let distinguishes = |items: &[&Node<'_>], field| {
        let names = HashSet::from_iter(items.iter().filter_map(|item| item.unmarked_field(field)));
        names.len() == items.len() && names.into_iter().any(is_name)
    };
    NAME_FIELDS
        .into_iter()
        .find(|field| distinguishes(old, field) && distinguishes(new, field))
}

/// Whether an application would read a value as text if it had no quotes.
fn is_name(value: &str) -> bool {
    let value = value.trim().to_ascii_lowercase();
    let number = value.trim_start_matches(['-', '+']).replace('_', "");
    let is_number = match number.split_at_checked(2) {
        Some(("0x" | "0o" | "0b", digits)) => digits.chars().all(|digit| digit.is_ascii_hexdigit()),
        _ => number.parse::<f64>().is_ok(),
    };
    !is_number && !["", "~", "null", "true", "false", "[]", "{}"].contains(&&*value)
}

impl<'a> Node<'a> {
    fn insert(&mut self, property: &'a Property) {
        let mut node = self;
        let mut elements = property.elements_after_head();
        loop {
            if property.is_protected {
                node.protected_key.get_or_insert(&property.key);
            }
            node = match elements.next() {
                Some((_, Some(index))) => node.items.entry(index).or_default(),
                Some((name, None)) => node.fields.entry(name).or_default(),
                None => return node.values.push(property),
            };
        }
    }

    fn unmarked_field(&self, name: &str) -> Option<&'a str> {
        let mut values = self.fields.get(name)?.values.iter().filter(|value| !value.is_tag);
        match (values.next(), values.next()) {
            (Some(value), None) if !value.is_marked => Some(&value.text),
            _ => None,
        }
    }

    /// What identifies a list item: its name, or else all of its unmarked values.
    fn label(&self, name_field: Option<&str>) -> Vec<(String, &'a str)> {
        let name = name_field.and_then(|field| self.unmarked_field(field));
        if let Some(name) = name.filter(|name| is_name(name)) {
            return vec![("name".to_owned(), name)];
        }
        let mut values = Vec::new();
        self.collect_unmarked("", &mut values);
        values
    }

    fn collect_unmarked(&self, path: &str, values: &mut Vec<(String, &'a str)>) {
        let unmarked = self.values.iter().filter(|value| !value.is_marked);
        values.extend(unmarked.map(|value| (path.to_owned(), &*value.text)));
        for (name, field) in &self.fields {
            field.collect_unmarked(&format!("{path}.{name}"), values);
        }
        for (index, item) in &self.items {
            item.collect_unmarked(&format!("{path}[{index}]"), values);
        }
    }
}

#[cfg(test)]
mod tests;
