//! Checks the writes of the commands against S1 to S3. It knows nothing about sync bases: it remembers which values
//! each side has had since a command last wrote a field.

use std::collections::BTreeMap;

use super::items::{Key, Value, all_keys};

pub(super) const LOCAL: usize = 0;
pub(super) const REMOTE: usize = 1;

/// The values of a field on one side, oldest first. `None`: the item did not exist.
type History = Vec<Option<String>>;

/// The histories of rnacos and the registry at one address.
#[derive(Clone)]
pub(super) struct Checker {
    fields: BTreeMap<(Key, &'static str), [History; 2]>,
    /// The instances that a client has registered in rnacos. Each registration may undo one remote deletion.
    registrations: BTreeMap<Key, u32>,
}

/// A write that discarded a change, and so must be reported.
pub(super) struct Conflict {
    /// The discarded content, which must be in the local history.
    pub(super) content: Option<String>,
}

pub(super) fn field(value: &Value, name: &str) -> Option<String> {
    value.as_ref().map(|fields| fields[name].clone())
}

impl Checker {
    pub(super) fn new() -> Checker {
        let fields = all_keys().flat_map(|key| key.fields().iter().map(move |(name, _)| (key, *name)));
        Checker {
            fields: fields.map(|field| (field, [vec![None], vec![None]])).collect(),
            registrations: BTreeMap::new(),
        }
    }

    fn histories(&mut self, key: Key) -> impl Iterator<Item = (&'static str, &mut [History; 2])> {
        self.fields
            .iter_mut()
            .filter(move |((of, _), _)| *of == key)
            .map(|((_, name), sides)| (*name, sides))
    }

    pub(super) fn user_wrote(&mut self, side: usize, key: Key, value: &Value) {
        for (name, sides) in self.histories(key) {
            sides[side].push(field(value, name));
            sides[side].dedup();
        }
    }

    pub(super) fn client_registered(&mut self, key: Key) {
        *self.registrations.entry(key).or_default() += 1;
    }

    /// An update has left fields that an older override hides. Their local changes have yet to be copied.
    pub(super) fn reopen_hidden_writes(&mut self, key: Key, before: &Value, after: &Value) {
        for (name, sides) in self.histories(key) {
            let shown = field(after, name);
            if field(before, name) == shown && sides[REMOTE].last() != Some(&shown) {
                sides[LOCAL].insert(0, shown);
            }
        }
    }

    /// Starts from the histories of a resembling registry, as a copied base does.
    pub(super) fn inherit(&mut self, other: &Checker) {
        for (own, other) in self
            .fields
            .values_mut()
            .flatten()
            .zip(other.fields.values().flatten())
        {
            own.splice(0..0, other.iter().cloned());
        }
    }

    /// A user has chosen a side, and so accepts the loss of whatever the other side has had.
    pub(super) fn user_chose(&mut self, side: usize, key: Key) {
        for (_, sides) in self.histories(key) {
            let discarded = sides[1 - side].clone();
            sides[side].splice(0..0, discarded);
        }
    }

    /// Whether only rnacos has changed the content since a command wrote this one.
    pub(super) fn would_revert_content(&self, key: Key, value: &Value) -> bool {
        let has_remote_change = self
            .fields
            .iter()
            .any(|((of, _), sides)| *of == key && sides[REMOTE].len() > 1);
        self.fields.get(&(key, "content")).is_some_and(|sides| {
            // A remote change of any field wins over a local deletion. `command_wrote` checks that conflict.
            if has_remote_change && sides[LOCAL].last() == Some(&None) {
                return false;
            }
            let content = field(value, "content");
            content.is_some() && sides[LOCAL].last() != Some(&content) && sides[REMOTE] == [content]
        })
    }

    /// Checks a write of a command to the side `target`. Fields for which `is_exempt` is true are only recorded.
    pub(super) fn command_wrote(
        &mut self,
        target: usize,
        key: Key,
        value: &Value,
        is_exempt: impl Fn(&str) -> bool,
    ) -> Result<Option<Conflict>, String> {
        let source = 1 - target;
        let has_item_changed = self.histories(key).any(|(_, sides)| sides[source].len() > 1);
        let recreates = target == REMOTE
            && value.is_some()
            && self
                .histories(key)
                .any(|(_, sides)| sides[REMOTE].last() == Some(&None));
        let registrations = self.registrations.entry(key).or_default();
        let copies_registration = recreates && *registrations > 0;
        *registrations -= u32::from(copies_registration);
        let has_item_changed = has_item_changed || copies_registration;
        let mut conflict = None;
        for (name, sides) in self.histories(key) {
            let (old, new) = (sides[target].last().cloned().flatten(), field(value, name));
            if old == new {
                continue;
            }
            if is_exempt(name) {
                sides[target].push(new);
                continue;
            }
            let fail = |rule: &str| {
                Err(format!(
                    "{rule}: {name} was {:?} in the source and {:?} in the target",
                    sides[source], sides[target]
                ))
            };
            let has_changed = sides[source].len() > 1 || (old.is_none() && has_item_changed);
            // An empty field has no value to lose. Against a deletion, this holds only if it has always been empty.
            let is_unset = old.as_deref() == Some("")
                && (new.is_some() || sides[target].ends_with(&[None, old.clone()]));
            match (
                &new,
                sides[source].contains(&new),
                sides[source].contains(&old) || (is_unset && sides[source].contains(&None)),
            ) {
                (None, false, _) => return fail("S3: deleted an item that exists in the source"),
                (Some(_), false, _) => return fail("S1: wrote a value that the source does not have"),
                _ if !has_changed => return fail("S1: reverted a change of one side"),
                (None, _, false) => return fail("S2: deleted a changed item"),
                (Some(_), _, false) => {
                    let found = conflict.get_or_insert(Conflict { content: None });
                    found.content = found.content.take().or(old.filter(|_| name == "content"));
                }
                _ => {}
            }
            // The command may have read any occurrence of the value.
            let read = sides[source].iter().position(|it| *it == new).unwrap_or_default();
            sides[source].drain(..read);
            sides[target] = vec![new];
        }
        Ok(conflict.filter(|_| !copies_registration))
    }
}
