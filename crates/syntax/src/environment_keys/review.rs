//! Finds the marked keys whose state in the target cannot simply be kept, and what the user has confirmed for them.

use std::collections::hash_map::Entry as MapEntry;

use super::alignment::{Alignment, Unpaired, UnpairedItem};
use super::merger::Exceptions;
use super::{Confirmed, HoldReason, Marks, Merged, Side, path};
use crate::hash::{HashMap, HashSet};
use crate::outline::{Key, Value};

/// All marked keys of both sides.
pub(super) struct Review<'a> {
    entries: Vec<Entry<'a>>,
}

/// A marked key or a marked list, with its values on both sides.
#[derive(Default)]
pub(super) struct Entry<'a> {
    pub(super) source: Vec<&'a Value>,
    pub(super) target: Vec<&'a Value>,
    /// Its list item, if only one side has that.
    pub(super) item: Option<UnpairedItem>,
    /// Why it needs a confirmation; `None` if it keeps the value of the target without one.
    doubt: Option<Doubt<'a>>,
    /// Meaningless without a doubt.
    answer: Answer,
    /// Whether only the target has it, and another key in doubt has its name in the source. That happens if both sides
    /// have appended a list item.
    shares_name: bool,
}

#[derive(Clone, Copy)]
enum Doubt<'a> {
    NoTargetValue,
    NoSourceItem,
    /// Both sides have items without a counterpart.
    UncertainItem,
    UncertainDocument,
    NoSourceDocument,
    MovedOutOfMark,
    /// With its spelling in the target.
    Respelled(&'a Key),
    Repeated(Side),
    /// With the key that a placeholder in its value names, and that the result would not have.
    LostPlaceholder(&'a Key),
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Answer {
    #[default]
    Open,
    Copied,
    Kept,
}

/// The values of a marked key or a marked list on one side, in all spellings.
struct Unit<'a> {
    /// The key of its first value.
    key: &'a Key,
    slot: Slot,
    values: Vec<&'a Value>,
    is_repeated: bool,
}

/// The document and the canonical key of a unit.
type Slot = (usize, String);

impl<'a> Review<'a> {
    pub(super) fn new(alignment: &Alignment<'a>, confirmed: Confirmed<'_>) -> Review<'a> {
        let mut review = Review {
            entries: pair_units(alignment),
        };
        review.find_shared_names();
        for entry in review.entries.iter_mut().filter(|entry| entry.doubt.is_some()) {
            entry.answer = entry.answer_in(confirmed);
        }
        review.keep_items_whole();
        review.find_lost_placeholders(alignment, confirmed);
        review
    }

    /// The keys that the user has confirmed as kept.
    pub(super) fn kept(&self) -> impl Iterator<Item = &Entry<'a>> {
        self.doubts().filter(|entry| entry.answer == Answer::Kept)
    }

    /// The keys that follow the source, or will once they are confirmed.
    pub(super) fn copied(&self) -> impl Iterator<Item = &Entry<'a>> {
        self.doubts().filter(|entry| entry.answer != Answer::Kept)
    }

    /// Whether every key that is confirmed as kept can be kept.
    pub(super) fn is_feasible(&self) -> bool {
        self.kept().all(Entry::can_be_kept)
    }

    pub(super) fn exceptions(&self) -> Exceptions {
        let mut exceptions = Exceptions::default();
        for entry in self.copied() {
            exceptions
                .copied
                .extend(entry.source.iter().map(|value| value.key.clone()));
            exceptions
                .dropped
                .extend(entry.target.iter().map(|value| value.key.clone()));
        }
        exceptions
    }

    /// Lists the keys in doubt, and holds the config back unless all of them are confirmed.
    pub(super) fn report(&self, confirmed: Confirmed<'_>, merged: &mut Merged) {
        let mut held = Vec::new();
        for entry in self.doubts() {
            let is_kept = entry.answer == Answer::Kept && entry.can_be_kept();
            for key in entry.keys() {
                let list = if is_kept {
                    &mut merged.kept_keys
                } else if entry.answer != Answer::Kept && entry.is_named(key, confirmed.copied) {
                    &mut merged.copied_keys
                } else {
                    &mut merged.held_keys
                };
                list.push(entry.name(key));
            }
            if !is_kept && entry.answer != Answer::Copied {
                held.push(entry);
            }
        }
        for list in [
            &mut merged.kept_keys,
            &mut merged.copied_keys,
            &mut merged.held_keys,
        ] {
            let mut seen = HashSet::default();
            list.retain(|name| seen.insert(name.clone()));
        }

        let with_reason = |reason| held.iter().find(|entry| entry.reason() == Some(reason));
        let reasons = [
            HoldReason::Ambiguous,
            HoldReason::NoTargetValue,
            HoldReason::NoSourceItem,
            HoldReason::MissingPlaceholder,
        ];
        let mut first_entries = reasons
            .into_iter()
            .filter_map(|reason| Some((reason, with_reason(reason)?)));
        let Some((reason, first)) = first_entries.next() else {
            return;
        };
        merged.content = Err(reason);

        // The reason describes only some of the keys, if others are held back for another one.
        let is_self_explanatory = matches!(reason, HoldReason::NoTargetValue | HoldReason::NoSourceItem);
        let explained = if is_self_explanatory && (first.answer != Answer::Kept) {
            first_entries.next().map(|(_, entry)| entry)
        } else {
            Some(first)
        };
        merged.cause = explained.map(|entry| entry.cause()).unwrap_or_default();
    }

    fn doubts(&self) -> impl Iterator<Item = &Entry<'a>> {
        self.entries.iter().filter(|entry| entry.doubt.is_some())
    }

    fn find_shared_names(&mut self) {
        let in_source = self.doubts().flat_map(|entry| &entry.source);
        let names = HashSet::from_iter(in_source.map(|value| path::canonical(&value.key.path)));
        for entry in self.entries.iter_mut().filter(|entry| entry.source.is_empty()) {
            let mut keys = entry.target.iter().map(|value| &value.key.path);
            entry.shares_name = !names.is_empty() && keys.any(|key| names.contains(&path::canonical(key)));
        }
    }

    /// An item of the target stays with all of its values if one of them is kept.
    fn keep_items_whole(&mut self) {
        let staying = HashSet::from_iter(self.kept().filter_map(Entry::target_item).map(UnpairedItem::key));
        for entry in &mut self.entries {
            if entry
                .target_item()
                .is_some_and(|item| staying.contains(&item.key()))
            {
                entry.answer = Answer::Kept;
            }
        }
    }

    /// Finds the values of the target that stay, although they name a key that only the target has, and that does not.
    fn find_lost_placeholders(&mut self, alignment: &Alignment<'a>, confirmed: Confirmed<'_>) {
        let mut users: HashMap<String, Vec<usize>> = HashMap::default();
        let mut removed = Vec::new();
        for (number, entry) in self.entries.iter().enumerate() {
            if entry.doubt.is_some() && entry.answer != Answer::Kept {
                removed.extend(&entry.target);
                continue;
            }
            for name in entry.target.iter().flat_map(|value| placeholders(&value.text)) {
                users.entry(path::canonical(name)).or_default().push(number);
            }
        }
        if users.is_empty() {
            return;
        }
        for value in &alignment.source.outline.values {
            users.remove(&path::canonical(&value.key.path));
        }

        removed.extend(&alignment.target.unmarked);
        while let Some(value) = removed.pop() {
            let value: &'a Value = value;
            for number in users
                .remove(&path::canonical(&value.key.path))
                .unwrap_or_default()
            {
                let entry = &mut self.entries[number];
                if entry.doubt.replace(Doubt::LostPlaceholder(&value.key)).is_some() {
                    continue;
                }
                entry.answer = entry.answer_in(confirmed);
                if entry.answer != Answer::Kept {
                    removed.extend(&entry.target);
                }
            }
        }
    }
}

impl<'a> Entry<'a> {
    /// Its list item, if only the target has that.
    pub(super) fn target_item(&self) -> Option<&UnpairedItem> {
        self.item.as_ref().filter(|_| self.source.is_empty())
    }

    /// Its list item, if only the source has that.
    pub(super) fn source_item(&self) -> Option<&UnpairedItem> {
        self.item.as_ref().filter(|_| !self.source.is_empty())
    }

    fn set_unpaired(&mut self, side: Side, unpaired: Unpaired) {
        self.doubt = Some(match (&unpaired, side) {
            (Unpaired::Item(item), _) if item.pairs.is_uncertain => Doubt::UncertainItem,
            (Unpaired::Item(_) | Unpaired::NoDocument, Side::Source) => Doubt::NoTargetValue,
            (Unpaired::Item(_), Side::Target) => Doubt::NoSourceItem,
            (Unpaired::NoDocument, Side::Target) => Doubt::NoSourceDocument,
            (Unpaired::UncertainDocument, _) => Doubt::UncertainDocument,
            (Unpaired::MovedOutOfMark, _) => Doubt::MovedOutOfMark,
        });
        if let Unpaired::Item(item) = unpaired {
            self.item = Some(item);
        }
    }

    /// The keys by which the user knows it.
    fn keys(&self) -> impl Iterator<Item = &'a Key> {
        let values = if self.source.is_empty() {
            &self.target
        } else {
            &self.source
        };
        values.iter().map(|value| &value.key)
    }

    fn name(&self, key: &Key) -> String {
        if self.shares_name {
            format!("{key} (target)")
        } else {
            key.to_string()
        }
    }

    /// Whether a confirmation has the reported name of a key, or covers the key in all documents.
    fn is_named(&self, key: &Key, confirmations: &[&Marks]) -> bool {
        let means_other_key =
            |mark: &&str| self.shares_name && path::canonical(mark) == path::canonical(&key.path);
        confirmations.iter().any(|marks| {
            !marks.matching(&key.path).iter().all(means_other_key) || marks.covers(&self.name(key))
        })
    }

    fn answer_in(&self, confirmed: Confirmed<'_>) -> Answer {
        if self.keys().any(|key| self.is_named(key, confirmed.kept)) {
            Answer::Kept
        } else if self.keys().all(|key| self.is_named(key, confirmed.copied)) {
            Answer::Copied
        } else {
            Answer::Open
        }
    }

    /// Whether the target's state can be restored by removing a key from the source, or by adding an item to it.
    fn can_be_kept(&self) -> bool {
        let can_renumber = !self.item.as_ref().is_some_and(|item| item.pairs.has_gaps);
        can_renumber
            && matches!(
                self.doubt,
                Some(Doubt::NoTargetValue | Doubt::NoSourceItem | Doubt::UncertainItem | Doubt::Respelled(_))
            )
    }

    fn reason(&self) -> Option<HoldReason> {
        Some(match self.doubt? {
            Doubt::NoTargetValue => HoldReason::NoTargetValue,
            Doubt::NoSourceItem => HoldReason::NoSourceItem,
            Doubt::LostPlaceholder(_) => HoldReason::MissingPlaceholder,
            _ => HoldReason::Ambiguous,
        })
    }

    fn cause(&self) -> String {
        let (Some(doubt), Some(key)) = (self.doubt, self.keys().next()) else {
            return String::new();
        };
        let key = self.name(key);
        if self.answer == Answer::Kept && self.item.as_ref().is_some_and(|item| item.pairs.has_gaps) {
            return format!("{key} cannot be kept, because the indexes of its list have gaps");
        }
        match doubt {
            Doubt::NoTargetValue => format!("the target has no value for {key}"),
            Doubt::NoSourceItem => format!("only the target has the list item of {key}"),
            Doubt::UncertainItem => format!(
                "the list item of {key} cannot be paired by a name that is text, or by its unmarked values"
            ),
            Doubt::UncertainDocument => {
                format!("the document of {key} cannot be paired, because several have the same profile")
            }
            Doubt::NoSourceDocument => format!("the source has no document with the profile of {key}"),
            Doubt::MovedOutOfMark => format!("the list item of {key} moves to a position that is not marked"),
            Doubt::Respelled(spelling) => format!("the target spells {key} as {}", spelling.path),
            Doubt::Repeated(side) => format!("{side} has {key} more than once"),
            Doubt::LostPlaceholder(lost) => {
                format!("{key} refers to {}, which only the target defines", lost.path)
            }
        }
    }
}

/// Joins each unit of the source with that of the target. The units that only the target has come last.
fn pair_units<'a>(alignment: &Alignment<'a>) -> Vec<Entry<'a>> {
    let mut target_units = Vec::new();
    let mut paired = HashMap::default();
    let mut unpaired = HashMap::default();
    for unit in units(alignment, &alignment.target.marked) {
        let in_source = alignment.translate(Side::Target, unit.key);
        match &in_source {
            Ok(key) if key == unit.key => {
                paired.insert(unit.slot.clone(), target_units.len());
            }
            Ok(key) => {
                paired.insert(slot(alignment, key), target_units.len());
            }
            Err(_) => {
                unpaired.insert(unit.slot.clone(), unit.key);
            }
        }
        target_units.push(Some((unit, in_source)));
    }

    let mut entries = Vec::new();
    for unit in units(alignment, &alignment.source.marked) {
        let is_respelled = |other: &Key| {
            other.path != unit.key.path && alignment.unit(&other.path) != alignment.unit(&unit.key.path)
        };
        let mut entry = Entry::default();
        match alignment.translate(Side::Source, unit.key) {
            Ok(key) if !alignment.target_has_value_for(&key) => entry.doubt = Some(Doubt::NoTargetValue),
            Ok(_) => entry.doubt = unit.is_repeated.then_some(Doubt::Repeated(Side::Source)),
            Err(unpaired) => entry.set_unpaired(Side::Source, unpaired),
        }

        if let Some((other, Ok(key))) = paired
            .get(&unit.slot)
            .and_then(|number| target_units[*number].take())
        {
            if unit.is_repeated {
                entry.doubt = Some(Doubt::Repeated(Side::Source));
            } else if other.is_repeated {
                entry.doubt = Some(Doubt::Repeated(Side::Target));
            } else if is_respelled(&key) {
                entry.doubt = Some(Doubt::Respelled(other.key));
            }
            entry.target = other.values;
        } else if entry.item.is_some()
            && let Some(other) = unpaired.get(&unit.slot).filter(|other| is_respelled(other))
        {
            // Lists with differently spelled names have no common items.
            entry.doubt = Some(Doubt::Respelled(other));
        }
        entry.source = unit.values;
        entries.push(entry);
    }

    for (unit, in_source) in target_units.into_iter().flatten() {
        let mut entry = Entry::default();
        match in_source {
            Ok(_) => entry.doubt = unit.is_repeated.then_some(Doubt::Repeated(Side::Target)),
            Err(unpaired) => entry.set_unpaired(Side::Target, unpaired),
        }
        entry.target = unit.values;
        entries.push(entry);
    }
    entries
}

fn units<'a>(alignment: &Alignment<'a>, marked: &[&'a Value]) -> Vec<Unit<'a>> {
    let mut units: Vec<Unit<'a>> = Vec::new();
    let mut numbers = HashMap::default();
    for &value in marked {
        let key = &value.key;
        let unit = match numbers.entry(slot(alignment, key)) {
            MapEntry::Occupied(known) => {
                let unit: &mut Unit<'a> = &mut units[*known.get()];
                unit.is_repeated |= alignment.unit(&key.path) != alignment.unit(&unit.key.path);
                unit
            }
            MapEntry::Vacant(unknown) => {
                let slot = unknown.key().clone();
                unknown.insert(units.len());
                units.push_mut(Unit {
                    key,
                    slot,
                    values: Vec::new(),
                    is_repeated: false,
                })
            }
        };
        unit.values.push(value);
    }
    for unit in units.iter_mut().filter(|unit| unit.values.len() > 1) {
        let keys = unit
            .values
            .iter()
            .map(|value| (path::canonical(&value.key.path), value.is_tag));
        unit.is_repeated |= HashSet::from_iter(keys).len() < unit.values.len();
    }
    units
}

fn slot(alignment: &Alignment<'_>, key: &Key) -> Slot {
    (key.document, path::canonical(alignment.unit(&key.path)))
}

/// The keys that the Spring placeholders of a value name. A default does not help, because the value would still
/// change.
fn placeholders(text: &str) -> impl Iterator<Item = &str> {
    let rests = text.split("${").skip(1);
    rests.filter_map(|rest| Some(rest.split_once(['}', ':'])?.0.trim_end_matches('\\')))
}
