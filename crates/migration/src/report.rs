//! The report of what was imported and what was skipped.

use std::collections::{BTreeMap, BTreeSet};

use domain::model::Reason;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::difference::{Difference, DifferenceRule, Finding};
use crate::item::{ItemName, SkippedItem};
use crate::notice::{Notice, Notices, Topic};

/// The remark on a user who is created with a publicly known password.
pub const PUBLIC_PASSWORD_REASON: &str =
    "the password is publicly known or the same as the username: change it";
/// The remark on the administrator role of a user whose password is publicly known.
pub const PUBLIC_ADMINISTRATOR_REASON: &str =
    "not imported because an administrator must not have a publicly known password";
/// The remark on an item that an export deletes. Its outcome is [`Outcome::Changed`].
pub const DELETED_REASON: &str = "deleted from the target registry to match the source";

/// The remark on an item whose write was sent, but not confirmed. It is counted as skipped.
pub const UNCONFIRMED_REASON: &str =
    "the write was not confirmed, so the item may or may not have been copied";
/// The remark on an item that an interrupted import has not written. It is counted as skipped.
pub const INTERRUPTED_REASON: &str = "not copied, because the import was interrupted";

/// The outcome of importing an item, or the predicted outcome in a dry run.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema,
)]
#[schemars(rename = "ImportOutcome")]
#[serde(rename_all = "camelCase")]
pub enum Outcome {
    /// The item was created.
    Created,
    /// The item replaced an existing one.
    Changed,
    /// The target server already has an identical item.
    Equal,
    /// The target server has a different version of the item, which was left unchanged.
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct ItemImportResult {
    /// The outcome for the item.
    pub outcome: Outcome,
    /// The reason for the outcome, or a description of the differences.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub why: String,
    /// Whether the item was changed more recently in the import target than in the source, in which case the
    /// difference is not a failure.
    #[serde(default, rename = "isNewer", skip_serializing_if = "std::ops::Not::not")]
    pub is_newer: bool,
    /// Whether the target leaves the item out on purpose, so that it is no conflict.
    #[serde(default, rename = "isLeftOut", skip_serializing_if = "std::ops::Not::not")]
    pub is_left_out: bool,
    /// In the dry run of a config from a file, the diff of the content. A long diff is shortened.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub diff: String,
    /// The code of the error in `why`, if it has one. Only reports include it.
    #[serde(skip)]
    pub reason: Option<Reason>,
}

impl ItemImportResult {
    /// Creates a result with a reason.
    pub fn new(outcome: Outcome, why: impl Into<String>) -> ItemImportResult {
        let why = why.into();
        ItemImportResult {
            outcome,
            why,
            is_newer: false,
            is_left_out: false,
            diff: String::new(),
            reason: None,
        }
    }

    /// The difference that remains for the item with this label.
    fn difference(&self, label: &str) -> Option<Difference> {
        match self.outcome {
            _ if self.is_newer => Some(Difference::ChangedInTarget),
            // Accounts have no base, so nothing shows which side has changed a password.
            Outcome::Kept if label.starts_with("user ") => Some(Difference::Unrelated),
            Outcome::Kept => Some(Difference::Outdated),
            _ => None,
        }
    }
}

/// The result of importing a list of items.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "ImportResultsJson")]
pub struct ImportResultsJson<Topic> {
    /// One result per item, in the order of the request.
    pub results: Vec<ItemImportResult>,
    /// Migration warnings that do not apply, because this server already has the recommended settings.
    pub met: Vec<Topic>,
    /// Always true: the server stores the last-synced state of imported items.
    pub stores_base: bool,
    /// The error that has interrupted the import. The results show which items were written before it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub broken_off: Option<String>,
}

impl From<Outcome> for ItemImportResult {
    fn from(outcome: Outcome) -> ItemImportResult {
        ItemImportResult::new(outcome, "")
    }
}

/// The result of an import: item counts and names per outcome.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// Maximum number of item names listed per outcome and for skipped items; `None` lists all. If set, unchanged items
    /// are counted but not listed, unless their result has a reason.
    names_max: Option<usize>,
    /// Per outcome, the total number of items and the number listed in `items`.
    counts: BTreeMap<Outcome, (usize, usize)>,
    items: Vec<(String, ItemImportResult)>,
    skipped: Vec<SkippedItem>,
    skipped_count: usize,
    /// Whether any part of the source could not be read.
    has_failures: bool,
    /// A config or config file that the source could not read.
    pub unread_config: Option<String>,
    /// Items that exist only in the import target.
    target_only: Vec<SkippedItem>,
    /// Warnings that the operator should read before migrating applications.
    pub notices: Notices,
    /// MD5s of the source's configs.
    pub md5s: BTreeMap<ItemName, String>,
    /// Decides which differences fail the command.
    pub rule: DifferenceRule,
    /// Labels of the items that differ in the target without failing the command.
    accepted_differences: BTreeSet<String>,
    /// Number of items whose difference fails the command.
    outdated_count: usize,
    /// The reason why the import was aborted.
    pub abort_reason: Option<String>,
    /// Configs whose content differs in the target after the import; `None` if they were not compared.
    pub differing: Option<Vec<String>>,
}

/// The JSON form of an import report. While the import is running, it contains only counts.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[schemars(rename = "ImportReport")]
#[serde(rename_all = "camelCase")]
pub struct ReportJson<'a> {
    dry_run: bool,
    counts: BTreeMap<Outcome, usize>,
    #[serde(flatten)]
    details: Option<ReportDetailsJson<'a>>,
}

/// The per-item details of an import report.
#[derive(Debug, Serialize, schemars::JsonSchema)]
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

/// An item in the import report, with its outcome.
#[derive(Debug, Serialize, schemars::JsonSchema)]
struct ReportedItemJson<'a> {
    item: &'a str,
    outcome: Outcome,
    why: &'a str,
    /// In the dry run of a config from a file, the diff of the content.
    #[serde(skip_serializing_if = "str::is_empty")]
    diff: &'a str,
    /// The code of the error in `why`, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<Reason>,
}

impl Report {
    /// Creates an empty report that lists at most this many items per outcome.
    pub fn with_listing_limit(names_max: usize) -> Report {
        Report {
            names_max: Some(names_max),
            ..Report::default()
        }
    }

    /// Creates an empty report that lists all items, and judges their differences by `rule`.
    pub fn with_rule(rule: DifferenceRule) -> Report {
        Report {
            rule,
            ..Report::default()
        }
    }

    /// Records the import result of an item.
    pub fn add(&mut self, item: String, imported: ItemImportResult) {
        if [UNCONFIRMED_REASON, INTERRUPTED_REASON].contains(&imported.why.as_str()) {
            return self.add_skipped(SkippedItem {
                what: item,
                why: imported.why,
                is_failure: true,
            });
        }
        if imported.is_left_out {
            self.accepted_differences.insert(item.clone());
            return self.add_skipped(SkippedItem {
                what: item,
                why: imported.why,
                is_failure: false,
            });
        }
        let (count, named) = self.counts.entry(imported.outcome).or_default();
        *count += 1;
        if imported.why == PUBLIC_PASSWORD_REASON {
            self.notices.add(Topic::PublicPasswords, Some(item.clone()));
        }
        if imported.why == PUBLIC_ADMINISTRATOR_REASON {
            self.notices.add(Topic::PublicAdministrators, Some(item.clone()));
        }
        match imported.difference(&item) {
            Some(difference) if self.rule.is_failure(difference) => self.outdated_count += 1,
            Some(_) => drop(self.accepted_differences.insert(item.clone())),
            None => {}
        }
        let is_news = imported.outcome != Outcome::Equal || !imported.why.is_empty();
        if self.names_max.is_none_or(|max| is_news && *named < max) {
            *named += 1;
            self.items.push((item, imported));
        }
    }

    /// Adds a skipped item.
    pub fn add_skipped(&mut self, left: SkippedItem) {
        self.skipped_count += 1;
        self.has_failures |= left.is_failure;
        if left.is_failure && matches!(left.what.split(' ').next(), Some("config" | "file")) {
            self.unread_config = Some(left.what.clone());
        }
        if self.names_max.is_none_or(|max| self.skipped.len() < max) {
            self.skipped.push(left);
        }
    }

    /// Adds an item that exists only in the import target.
    pub fn add_target_only_item(&mut self, finding: Finding) {
        let is_failure = self.rule.is_failure(finding.difference);
        self.outdated_count += usize::from(is_failure);
        if self.names_max.is_none_or(|max| self.target_only.len() < max) {
            self.target_only.push(SkippedItem {
                what: finding.item,
                why: finding.reason,
                is_failure,
            });
        }
    }

    /// Number of items whose difference fails the command.
    pub fn outdated_count(&self) -> usize {
        self.outdated_count
    }

    /// Items that exist only in the import target.
    pub fn target_only_items(&self) -> &[SkippedItem] {
        &self.target_only
    }

    /// The items that the report lists by name, with their import results.
    pub fn items(&self) -> &[(String, ItemImportResult)] {
        &self.items
    }

    /// The skipped items.
    pub fn skipped_items(&self) -> &[SkippedItem] {
        &self.skipped
    }

    /// Number of items with this outcome.
    pub fn count(&self, outcome: Outcome) -> usize {
        self.counts.get(&outcome).map_or(0, |(count, _)| *count)
    }

    /// Whether no item has a result yet, not even an unknown one.
    pub fn is_empty(&self) -> bool {
        let is_unconfirmed = |skipped: &SkippedItem| skipped.why == UNCONFIRMED_REASON;
        self.counts.is_empty() && !self.skipped.iter().any(is_unconfirmed)
    }

    /// Whether any item conflicts with one in the target or cannot be stored.
    pub fn has_conflicts_or_rejections(&self) -> bool {
        self.count(Outcome::Kept) + self.count(Outcome::Refused) > 0
    }

    /// Whether any importable item was not imported, or the target keeps an outdated one.
    pub fn is_incomplete(&self) -> bool {
        self.count(Outcome::Refused) > 0
            || self.outdated_count > 0
            || self.abort_reason.is_some()
            || self.has_failures
            || self.differing.as_ref().is_some_and(|names| !names.is_empty())
    }

    /// Compares the MD5s of the source's configs with the import target. `there` returns the MD5 of a config
    /// in the target.
    pub fn compare_with_target<Md5: AsRef<str>>(&mut self, there: impl Fn(&ItemName) -> Option<Md5>) {
        let is_other = |(name, md5): &(&ItemName, &String)| {
            there(name).is_none_or(|there| there.as_ref() != md5.as_str())
        };
        let differing = self.md5s.iter().filter(is_other);
        let differing =
            differing.filter(|(name, _)| !self.accepted_differences.contains(&format!("config {name}")));
        self.differing = Some(differing.map(|(name, _)| name.to_string()).collect());
    }

    /// Returns a copy of the report with only the data that [`Report::compare_with_target`] needs.
    pub fn clone_for_comparison(&self) -> Report {
        Report {
            md5s: self.md5s.clone(),
            accepted_differences: self.accepted_differences.clone(),
            ..Report::default()
        }
    }

    /// Number of configs that differ in the target without failing the command.
    pub fn kept_config_count(&self) -> usize {
        self.accepted_differences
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
            diff: &it.diff,
            reason: it.reason,
        });
        let details = ReportDetailsJson {
            items: items.collect(),
            left_out: &self.skipped,
            only_in_target: &self.target_only,
            notices: self.notices.all(),
            broken_off: self.abort_reason.as_deref(),
            differing: self.differing.as_deref(),
        };
        self.build_json(is_dry_run, Some(details))
    }

    /// Like [`Report::to_json`], with only the counts.
    pub fn counts_json(&self, is_dry_run: bool) -> Value {
        self.build_json(is_dry_run, None)
    }

    fn build_json(&self, dry_run: bool, details: Option<ReportDetailsJson<'_>>) -> Value {
        let counts = Outcome::ALL.map(|outcome| (outcome, self.count(outcome))).into();
        json!(ReportJson {
            dry_run,
            counts,
            details
        })
    }

    /// Total number of skipped items.
    pub fn skipped_count(&self) -> usize {
        self.skipped_count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limited_report_counts_all_items_but_truncates_list() {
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
    fn comparison_reports_changed_and_missing_configs() {
        let mut report = Report::default();
        for name in ["same", "other", "none"] {
            report.md5s.insert(ItemName::new("", "g", name), "1".to_owned());
        }
        report.compare_with_target(|name| match &*name.name {
            "same" => Some("1"),
            "other" => Some("2"),
            _ => None,
        });
        let differing = report.differing.clone().expect("compared");
        assert_eq!(differing, ["public/g/none", "public/g/other"]);
        assert!(report.is_incomplete());
    }
}
