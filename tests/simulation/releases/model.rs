//! The expected state. It has no versions, pins or revisions: a namespace has one password, and all its configs use it.

use std::collections::{BTreeMap, BTreeSet};

use super::{Checked, check};

pub(super) type User = &'static str;
/// Namespace and Data ID.
pub(super) type Config = (&'static str, &'static str);
/// A config, and the name of its gray version or nothing.
pub(super) type Slot = (Config, &'static str);
pub(super) type Versions = BTreeMap<Slot, Version>;

pub(super) const USERS: [User; 3] = ["lead", "editor", "dba"];
pub(super) const NAMESPACES: [&str; 2] = ["prod", "test"];
pub(super) const CONFIGS: [Config; 3] = [("prod", "a"), ("prod", "b"), ("test", "a")];
pub(super) const GRAY: &str = "tag_t";
pub(super) const SECRET: &str = "db";
pub(super) const REFERENCE: &str = "${rnacos.secret.db}";

pub(super) fn slots() -> impl Iterator<Item = Slot> {
    CONFIGS
        .into_iter()
        .flat_map(|config| [(config, ""), (config, GRAY)])
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Version {
    pub(super) content: String,
    pub(super) description: String,
    /// The share of a gray version by percent; otherwise 0.
    pub(super) percent: u8,
}

/// What a user asks for.
#[derive(Clone, Debug)]
pub(super) enum Intent {
    Write(Vec<(Slot, Option<Version>)>),
    /// Passwords are numbered in the order of their creation.
    Rotate {
        namespace: &'static str,
        password: u32,
        undone: Option<u32>,
    },
}

impl Intent {
    /// The gray versions by percent that it publishes.
    pub(super) fn gray_steps(&self) -> BTreeSet<Slot> {
        let Intent::Write(writes) = self else {
            return BTreeSet::new();
        };
        writes
            .iter()
            .filter(|(_, new)| new.as_ref().is_some_and(|version| version.percent > 0))
            .map(|(slot, _)| *slot)
            .collect()
    }
}

/// Decides what a rollback does.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum LatestChange {
    /// A rollback restores the previous version.
    Stable,
    /// A publish that changed nothing, so a rollback changes nothing either.
    Repetition,
    /// A rollback is refused.
    Gray,
}

#[derive(Clone, Default)]
pub(super) struct Model {
    pub(super) versions: Versions,
    /// The versions from before the last change of each, as long as the history has that change.
    pub(super) previous: Versions,
    /// The latest change of each config in the history, other than a rotation of its stable version.
    pub(super) latest_changes: BTreeMap<Config, LatestChange>,
    /// Number of writes of each config.
    pub(super) writes: BTreeMap<Config, u32>,
    /// The current password of each namespace, and the newest that has taken effect.
    pub(super) secrets: BTreeMap<&'static str, (u32, u32)>,
    pub(super) passwords: u32,
    pub(super) permissions: BTreeSet<(User, &'static str)>,
    /// The config that needs an approval.
    pub(super) protected: Option<Config>,
}

impl Model {
    pub(super) fn may(&self, user: User, name: &'static str) -> bool {
        self.permissions.contains(&(user, name))
    }

    pub(super) fn uses_secret(&self, slot: Slot) -> bool {
        self.versions
            .get(&slot)
            .is_some_and(|it| it.content.contains(REFERENCE))
    }

    pub(super) fn changed_configs(&self, intent: &Intent) -> BTreeSet<Config> {
        match intent {
            Intent::Write(all) => all.iter().map(|(slot, _)| slot.0).collect(),
            Intent::Rotate { namespace, .. } => slots()
                .filter(|slot| slot.0.0 == *namespace && self.uses_secret(*slot))
                .map(|slot| slot.0)
                .collect(),
        }
    }

    pub(super) fn needs_approval(&self, intent: &Intent) -> Option<Config> {
        self.protected
            .filter(|it| self.changed_configs(intent).contains(it))
    }

    pub(super) fn permits(&self, user: User, intent: &Intent) -> bool {
        match intent {
            Intent::Write(_) => self.may_write_configs(user, intent),
            Intent::Rotate { .. } => self.may(user, SECRET),
        }
    }

    pub(super) fn may_write_configs(&self, user: User, intent: &Intent) -> bool {
        self.changed_configs(intent).iter().all(|it| self.may(user, it.1))
    }

    /// The versions that an operation would leave if it were allowed now.
    pub(super) fn versions_after(&self, intent: &Intent) -> Versions {
        let mut copy = Model {
            protected: None,
            ..self.clone()
        };
        copy.apply(intent, &[]).expect("a change of configs");
        copy.versions
    }

    pub(super) fn apply(&mut self, intent: &Intent, approvers: &[User]) -> Checked {
        let is_approved = self
            .needs_approval(intent)
            .is_none_or(|it| approvers.iter().any(|user| self.may(user, it.1)));
        check(is_approved, "R4: a config was changed without its approval")?;
        match intent {
            Intent::Write(all) => {
                self.record_latest_changes(all);
                for (slot, new) in all {
                    *self.writes.entry(slot.0).or_default() += 1;
                    let old = self.versions.remove(slot);
                    if new.is_none() {
                        let gray = (slot.0, GRAY);
                        self.previous.extend(self.versions.remove_entry(&gray));
                    }
                    let is_changed = old != *new;
                    if is_changed && let Some(replaced) = old {
                        self.previous.insert(*slot, replaced);
                    }
                    self.versions.extend(new.clone().map(|it| (*slot, it)));
                }
            }
            Intent::Rotate {
                namespace,
                password,
                undone,
            } => {
                for config in self.changed_configs(intent) {
                    if !self.uses_secret((config, "")) {
                        self.latest_changes.insert(config, LatestChange::Gray);
                    }
                }
                let (current, newest) = self.secrets.entry(namespace).or_default();
                check(
                    undone.map_or(*password > *newest, |it| it == *current),
                    "R2: a rotation has replaced a newer one",
                )?;
                (*current, *newest) = (*password, *password.max(newest));
            }
        }
        Ok(())
    }

    fn record_latest_changes(&mut self, writes: &[(Slot, Option<Version>)]) {
        for config in CONFIGS {
            // The deletion of a version that does not exist is not recorded.
            let write = |name| {
                let slot = (config, name);
                let mut recorded = writes
                    .iter()
                    .filter(|(_, new)| new.is_some() || self.versions.contains_key(&slot));
                recorded
                    .find(|(written, _)| *written == slot)
                    .map(|(_, new)| new.as_ref())
            };
            let deletes_only_gray =
                writes.contains(&((config, ""), None)) && self.versions.contains_key(&(config, GRAY));
            let content = |name| self.versions.get(&(config, name)).map(|version| &version.content);
            let change = match (write(""), write(GRAY)) {
                // With the API of Nacos, this stop is the second half of a promotion.
                (None, Some(None)) if content(GRAY) == content("") => continue,
                (_, Some(Some(_))) | (None, Some(None)) => LatestChange::Gray,
                (Some(new), _) if new == self.versions.get(&(config, "")) => LatestChange::Repetition,
                (Some(_), _) => LatestChange::Stable,
                (None, None) if deletes_only_gray => LatestChange::Gray,
                (None, None) => continue,
            };
            self.latest_changes.insert(config, change);
        }
    }

    /// The stable version after a rollback; `None` if the rollback must fail.
    pub(super) fn rollback_target(&self, config: Config) -> Option<&Version> {
        match self.latest_changes.get(&config)? {
            LatestChange::Stable => self.previous.get(&(config, "")),
            LatestChange::Repetition => self.versions.get(&(config, "")),
            LatestChange::Gray => None,
        }
    }

    /// Compares with the stored versions, and with what an application has read from each.
    pub(super) fn compare(&self, found: &BTreeMap<Slot, (Version, String)>) -> Checked {
        for slot in slots() {
            let (expected, found) = (self.versions.get(&slot), found.get(&slot));
            let password = self.secrets.get(slot.0.0).map_or(0, |it| it.0);
            let rule = match (expected, found) {
                (None, Some(_)) if !self.versions.contains_key(&(slot.0, "")) && slot.1 == GRAY => "R7",
                _ if expected != found.map(|it| &it.0) => "R1",
                (_, Some((it, read))) if it.content.replace(REFERENCE, &format!("pw{password}")) != *read => {
                    "R3"
                }
                _ => continue,
            };
            return Err(format!(
                "{rule}: {slot:?} is {found:?}, expected {expected:?} with pw{password}"
            ));
        }
        Ok(())
    }
}
