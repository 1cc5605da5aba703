//! The report of what was imported and what was skipped.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::item::{Name, SkippedItem};
use crate::notice::{Notice, Notices};

/// The outcome of importing an item, or the predicted outcome in a dry run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(
    feature = "openapi",
    derive(schemars::JsonSchema),
    schemars(rename = "ImportOutcome")
)]
#[serde(rename_all = "camelCase")]
pub enum Outcome {
    /// The item was created.
    Created,
    /// The item replaced an existing one.
    Changed,
    /// The target already has an identical item.
    Equal,
    /// The target has a different item, which was left unchanged.
    Kept,
    /// The item cannot be stored.
    Refused,
}

impl Outcome {
    /// All outcomes, in report order.
    pub const ALL: [Outcome; 5] = [
        Outcome::Created,
        Outcome::Changed,
        Outcome::Equal,
        Outcome::Kept,
        Outcome::Refused,
    ];
}

/// The result of importing an item.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
pub struct ItemImportResult {
    /// The outcome for the item.
    pub outcome: Outcome,
    /// The reason for the outcome, or a description of the differences.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub why: String,
    /// Whether the target has a newer change than the source, in which case the difference is not a failure.
    #[serde(default, rename = "isNewer", skip_serializing_if = "std::ops::Not::not")]
    pub is_newer: bool,
}

impl ItemImportResult {
    /// Creates a result with a reason.
    pub fn new(outcome: Outcome, why: impl Into<String>) -> ItemImportResult {
        let why = why.into();
        ItemImportResult {
            outcome,
            why,
            is_newer: false,
        }
    }
}

impl From<Outcome> for ItemImportResult {
    fn from(outcome: Outcome) -> ItemImportResult {
        ItemImportResult::new(outcome, "")
    }
}

/// The counts of an import and the names of its items.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// Maximum number of names listed per outcome and for skipped items; `None` lists all. With a maximum, equal items
    /// are only counted, unless they have a remark.
    names_max: Option<usize>,
    /// Per outcome, the total number of items and the number listed in `items`.
    counts: BTreeMap<Outcome, (usize, usize)>,
    items: Vec<(String, ItemImportResult)>,
    left: Vec<SkippedItem>,
    left_count: usize,
    /// Whether any part of the source could not be read.
    has_failures: bool,
    /// Items that exist only in the target.
    surplus: Vec<SkippedItem>,
    /// Notices to read before migrating applications.
    pub notices: Notices,
    /// MD5s of the source's configs.
    pub md5s: BTreeMap<Name, String>,
    /// Labels of the items that have a newer change in the target.
    newer: BTreeSet<String>,
    /// The reason why the import was aborted.
    pub broken_off: Option<String>,
    /// Configs whose content differs in the target after the import; `None` if they were not compared.
    pub differing: Option<Vec<String>>,
}

/// The report of an import. While the import runs, it has only counts.
#[derive(Debug, Serialize)]
#[cfg_attr(
    feature = "openapi",
    derive(schemars::JsonSchema),
    schemars(rename = "ImportReport")
)]
#[serde(rename_all = "camelCase")]
pub struct ReportJson<'a> {
    dry_run: bool,
    counts: BTreeMap<Outcome, usize>,
    #[serde(flatten)]
    details: Option<ReportDetailsJson<'a>>,
}

/// The per-item details of an import report.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
struct ReportDetailsJson<'a> {
    items: Vec<ReportedItemJson<'a>>,
    left_out: &'a [SkippedItem],
    only_in_target: &'a [SkippedItem],
    notices: Vec<&'a Notice>,
    /// The reason why the import was aborted.
    broken_off: Option<&'a str>,
    /// Configs whose content differs after the import, or null if they were not compared.
    differing: Option<&'a [String]>,
}

/// An item with its outcome.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
struct ReportedItemJson<'a> {
    item: &'a str,
    outcome: Outcome,
    why: &'a str,
}

impl Report {
    /// Creates an empty report that lists at most this many items per outcome.
    pub fn with_listing_limit(names_max: usize) -> Report {
        Report {
            names_max: Some(names_max),
            ..Report::default()
        }
    }

    /// Adds an item with its result.
    pub fn add(&mut self, item: String, imported: ItemImportResult) {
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

    /// Adds a skipped item.
    pub fn add_skipped(&mut self, left: SkippedItem) {
        self.left_count += 1;
        self.has_failures |= left.is_failure;
        if self.names_max.is_none_or(|most| self.left.len() < most) {
            self.left.push(left);
        }
    }

    /// Adds an item that exists only in the target.
    pub fn add_target_only_item(&mut self, what: String, why: &str) {
        if self.names_max.is_none_or(|most| self.surplus.len() < most) {
            self.surplus.push(SkippedItem {
                what,
                why: why.to_owned(),
                is_failure: false,
            });
        }
    }

    /// Adds the target's configs that the source does not have, for example because they were deleted from the source
    /// after an earlier import.
    pub fn add_target_only_configs(&mut self, of_target: impl IntoIterator<Item = Name>) {
        let unread: BTreeSet<_> = self.left.iter().map(|left| left.what.clone()).collect();
        for name in of_target {
            let what = format!("config {name}");
            if !self.md5s.contains_key(&name) && !unread.contains(&what) {
                self.add_target_only_item(what, "exists only on this server");
            }
        }
    }

    /// Items that exist only in the target.
    pub fn target_only_items(&self) -> &[SkippedItem] {
        &self.surplus
    }

    /// The listed items, with their results.
    pub fn items(&self) -> &[(String, ItemImportResult)] {
        &self.items
    }

    /// The skipped items.
    pub fn skipped_items(&self) -> &[SkippedItem] {
        &self.left
    }

    /// Number of items with this outcome.
    pub fn count(&self, outcome: Outcome) -> usize {
        self.counts.get(&outcome).map_or(0, |(count, _)| *count)
    }

    /// Whether no result has been recorded yet.
    pub fn is_empty(&self) -> bool {
        self.counts.is_empty()
    }

    /// Whether any item conflicts with one in the target or cannot be stored.
    pub fn has_conflicts_or_rejections(&self) -> bool {
        self.count(Outcome::Kept) + self.count(Outcome::Refused) > 0
    }

    /// Whether any importable item was not imported.
    pub fn is_incomplete(&self) -> bool {
        self.count(Outcome::Refused) > 0
            || self.broken_off.is_some()
            || self.has_failures
            || self.differing.as_ref().is_some_and(|names| !names.is_empty())
    }

    /// Compares the configs with those of the target. `there` returns the MD5 of a config in the target.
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

    /// Number of configs that have a newer change in the target.
    pub fn newer_config_count(&self) -> usize {
        self.newer
            .iter()
            .filter(|item| item.starts_with("config "))
            .count()
    }

    /// The report as JSON, in the form of [`ReportJson`].
    pub fn to_json(&self, is_dry_run: bool) -> Value {
        let items = self.items.iter().map(|(item, it)| ReportedItemJson {
            item,
            outcome: it.outcome,
            why: &it.why,
        });
        let details = ReportDetailsJson {
            items: items.collect(),
            left_out: &self.left,
            only_in_target: &self.surplus,
            notices: self.notices.all(),
            broken_off: self.broken_off.as_deref(),
            differing: self.differing.as_deref(),
        };
        self.json_with(is_dry_run, Some(details))
    }

    /// Like [`Report::to_json`], with only the counts.
    pub fn counts_json(&self, is_dry_run: bool) -> Value {
        self.json_with(is_dry_run, None)
    }

    fn json_with(&self, dry_run: bool, details: Option<ReportDetailsJson<'_>>) -> Value {
        let counts = Outcome::ALL.map(|outcome| (outcome, self.count(outcome))).into();
        json!(ReportJson {
            dry_run,
            counts,
            details
        })
    }

    /// Total number of skipped items.
    pub fn skipped_count(&self) -> usize {
        self.left_count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brief_report_counts_all_items_and_lists_some() {
        let mut report = Report::with_listing_limit(2);
        for number in 0..5 {
            report.add(format!("config {number}"), Outcome::Created.into());
            report.add(format!("config e{number}"), Outcome::Equal.into());
            report.add_skipped(SkippedItem {
                what: format!("user {number}"),
                why: String::new(),
                is_failure: number == 4,
            });
        }
        report.add(
            "config r".to_owned(),
            ItemImportResult::new(Outcome::Refused, "it is too long"),
        );
        let named: Vec<_> = report.items().iter().map(|(item, _)| item.as_str()).collect();
        assert_eq!(named, ["config 0", "config 1", "config r"]);
        assert_eq!(
            (report.count(Outcome::Created), report.count(Outcome::Equal)),
            (5, 5)
        );
        assert_eq!((report.skipped_items().len(), report.skipped_count()), (2, 5));
        assert!(report.has_conflicts_or_rejections() && report.is_incomplete());
        assert_eq!(
            report.to_json(true)["counts"],
            json!({"created": 5, "changed": 0, "equal": 5, "kept": 0, "refused": 1})
        );
    }

    #[test]
    fn changed_or_missing_target_config_differs() {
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
