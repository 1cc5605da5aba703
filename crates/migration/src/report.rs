//! What came along in an import and what did not.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::item::{Left, Name};
use crate::notice::Notices;

/// What became of an item or, in a dry run, would become of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Outcome {
    /// It was created.
    Created,
    /// It replaced another one.
    Changed,
    /// The same is in the target already.
    Equal,
    /// Another one is in the target, and was not changed.
    Kept,
    /// It cannot be stored.
    Refused,
}

impl Outcome {
    /// All of them, in the order of reports.
    pub const ALL: [Outcome; 5] = [
        Outcome::Created,
        Outcome::Changed,
        Outcome::Equal,
        Outcome::Kept,
        Outcome::Refused,
    ];
}

/// Result for an item.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Imported {
    /// What became of it.
    pub outcome: Outcome,
    /// The reason, or what differs.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub why: String,
    /// Whether the target has a newer change than the source, so that the difference is no failure.
    #[serde(default, rename = "isNewer", skip_serializing_if = "std::ops::Not::not")]
    pub is_newer: bool,
}

impl Imported {
    /// A result with its reason.
    pub fn new(outcome: Outcome, why: impl Into<String>) -> Imported {
        let why = why.into();
        Imported {
            outcome,
            why,
            is_newer: false,
        }
    }
}

impl From<Outcome> for Imported {
    fn from(outcome: Outcome) -> Imported {
        Imported::new(outcome, "")
    }
}

/// Counts of an import, and its items by name.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// Maximum number of names for each outcome, and of everything left out; `None`: all are named. With a maximum, equal
    /// items are only counted, unless there is something to say about them.
    names_max: Option<usize>,
    /// Number of items, and of those in `items`.
    counts: BTreeMap<Outcome, (usize, usize)>,
    items: Vec<(String, Imported)>,
    left: Vec<Left>,
    left_count: usize,
    /// Whether something could not be read.
    has_failures: bool,
    /// What only the target has.
    surplus: Vec<Left>,
    /// What to know before the move.
    pub notices: Notices,
    /// MD5s of the source's configs.
    pub md5s: BTreeMap<Name, String>,
    /// Labels of the items of which the target has a newer change.
    newer: BTreeSet<String>,
    /// Why the import ended too early.
    pub broken_off: Option<String>,
    /// Configs that have another text in the target afterwards; `None` if nobody has compared them.
    pub differing: Option<Vec<String>>,
}

impl Report {
    /// An empty report that names at most this number of items for each outcome.
    pub fn brief(names_max: usize) -> Report {
        Report {
            names_max: Some(names_max),
            ..Report::default()
        }
    }

    /// Adds an item with its result.
    pub fn add(&mut self, item: String, imported: Imported) {
        let (count, named) = self.counts.entry(imported.outcome).or_default();
        *count += 1;
        if imported.is_newer {
            self.newer.insert(item.clone());
        }
        let is_news = imported.outcome != Outcome::Equal || !imported.why.is_empty();
        if self.names_max.is_none_or(|most| is_news && *named < most) {
            *named += 1;
            self.items.push((item, imported));
        }
    }

    /// Adds something that is not taken over.
    pub fn leave(&mut self, left: Left) {
        self.left_count += 1;
        self.has_failures |= left.is_failure;
        if self.names_max.is_none_or(|most| self.left.len() < most) {
            self.left.push(left);
        }
    }

    /// Adds something that only the target has.
    pub fn add_surplus(&mut self, what: String, why: &str) {
        if self.names_max.is_none_or(|most| self.surplus.len() < most) {
            self.surplus.push(Left {
                what,
                why: why.to_owned(),
                is_failure: false,
            });
        }
    }

    /// Adds those of the target's configs that the source does not have, such as one that was deleted there after an earlier
    /// import.
    pub fn add_surplus_configs(&mut self, of_target: impl IntoIterator<Item = Name>) {
        let unread: BTreeSet<_> = self.left.iter().map(|left| left.what.clone()).collect();
        for name in of_target {
            let what = format!("config {name}");
            if !self.md5s.contains_key(&name) && !unread.contains(&what) {
                self.add_surplus(what, "exists only on this server");
            }
        }
    }

    /// What only the target has.
    pub fn surplus(&self) -> &[Left] {
        &self.surplus
    }

    /// The items that are named, with their results.
    pub fn items(&self) -> &[(String, Imported)] {
        &self.items
    }

    /// What is not taken over.
    pub fn left(&self) -> &[Left] {
        &self.left
    }

    /// Number of items with this outcome.
    pub fn count(&self, outcome: Outcome) -> usize {
        self.counts.get(&outcome).map_or(0, |(count, _)| *count)
    }

    /// Whether no item has a result yet.
    pub fn is_empty(&self) -> bool {
        self.counts.is_empty()
    }

    /// Whether something exists in the target and differs, or cannot be stored.
    pub fn has_obstacles(&self) -> bool {
        self.count(Outcome::Kept) + self.count(Outcome::Refused) > 0
    }

    /// Whether something did not come along that could have.
    pub fn is_incomplete(&self) -> bool {
        self.count(Outcome::Refused) > 0
            || self.broken_off.is_some()
            || self.has_failures
            || self.differing.as_ref().is_some_and(|names| !names.is_empty())
    }

    /// Compares the configs with those of the target, whose MD5s `there` knows.
    pub fn compare<Md5: AsRef<str>>(&mut self, there: impl Fn(&Name) -> Option<Md5>) {
        let is_other =
            |(name, md5): &(&Name, &String)| there(name).is_none_or(|there| there.as_ref() != md5.as_str());
        let differing = self.md5s.iter().filter(is_other);
        let differing = differing.filter(|(name, _)| !self.newer.contains(&format!("config {name}")));
        self.differing = Some(differing.map(|(name, _)| name.to_string()).collect());
    }

    /// A report with only what [`Report::compare`] needs.
    pub fn for_comparison(&self) -> Report {
        Report {
            md5s: self.md5s.clone(),
            newer: self.newer.clone(),
            ..Report::default()
        }
    }

    /// Number of configs of which the target has a newer change.
    pub fn newer_configs(&self) -> usize {
        self.newer
            .iter()
            .filter(|item| item.starts_with("config "))
            .count()
    }

    /// The report for programs.
    pub fn json(&self, is_dry_run: bool) -> Value {
        let counts = Outcome::ALL.map(|outcome| (outcome, self.count(outcome)));
        let items = self
            .items
            .iter()
            .map(|(item, it)| json!({"item": item, "outcome": it.outcome, "why": it.why}));
        json!({
            "dryRun": is_dry_run,
            "counts": BTreeMap::from(counts),
            "items": items.collect::<Vec<_>>(),
            "leftOut": self.left,
            "onlyInTarget": self.surplus,
            "notices": self.notices.all(),
            "brokenOff": self.broken_off,
            "differing": self.differing,
        })
    }

    /// Number of everything that is not taken over.
    pub fn left_count(&self) -> usize {
        self.left_count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_brief_report_counts_all_and_names_some() {
        let mut report = Report::brief(2);
        for number in 0..5 {
            report.add(format!("config {number}"), Outcome::Created.into());
            report.add(format!("config e{number}"), Outcome::Equal.into());
            report.leave(Left {
                what: format!("user {number}"),
                why: String::new(),
                is_failure: number == 4,
            });
        }
        report.add(
            "config r".to_owned(),
            Imported::new(Outcome::Refused, "it is too long"),
        );
        let named: Vec<_> = report.items().iter().map(|(item, _)| item.as_str()).collect();
        assert_eq!(named, ["config 0", "config 1", "config r"]);
        assert_eq!(
            (report.count(Outcome::Created), report.count(Outcome::Equal)),
            (5, 5)
        );
        assert_eq!((report.left().len(), report.left_count()), (2, 5));
        assert!(report.has_obstacles() && report.is_incomplete());
        assert_eq!(
            report.json(true)["counts"],
            json!({"created": 5, "changed": 0, "equal": 5, "kept": 0, "refused": 1})
        );
    }

    #[test]
    fn configs_differ_if_the_target_has_another_text_or_none() {
        let mut report = Report::default();
        for name in ["same", "other", "none"] {
            report.md5s.insert(Name::new("", "g", name), "1".to_owned());
        }
        report.compare(|name| match &*name.name {
            "same" => Some("1"),
            "other" => Some("2"),
            _ => None,
        });
        let differing = report.differing.clone().expect("compared");
        assert_eq!(differing, ["public/g/none", "public/g/other"]);
        assert!(report.is_incomplete());
    }
}
