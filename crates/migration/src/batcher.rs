//! Filters the items that an import source yields and groups them into batches for writing to rnacos.

use std::collections::{BTreeMap, BTreeSet};

use domain::model::Md5;

use crate::inventory::{Inventory, SourceListing};
use crate::item::{Config, Item, Namespace, SkippedItem, SourceEvent, namespace_or_empty};
use crate::notice::Topic;
use crate::report::{ItemImportResult, Report};
use crate::{account_batches, name_rules};

/// Maximum number of items in a batch.
const ITEMS_MAX: usize = 500;
/// Maximum total content size of a batch, in bytes. A single item can be larger.
const BATCH_BYTES: usize = 4 << 20;
/// Size of an item excluding its content, in bytes.
const ITEM_OVERHEAD_BYTES: usize = 200;
/// Size of a metadata entry excluding its name and value, in bytes. It keeps a batch below the limit for JSON values.
const METADATA_ENTRY_OVERHEAD_BYTES: usize = 16;
/// Maximum number of changes in the history of a config. The server keeps fewer, depending on its settings.
const IMPORTED_VERSIONS_MAX: usize = 1_000;

/// Selects the part of a source to import.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ImportFilter {
    /// Namespace IDs, with an empty ID for the default namespace. An empty set selects all.
    namespaces: BTreeSet<String>,
    /// Whether users, roles and permissions are skipped.
    without_users: bool,
    /// Whether encrypted configs are imported as plaintext, if the source decrypts them.
    decrypts: bool,
    /// Whether a source may omit everything except users, roles and permissions.
    needs_only_accounts: bool,
}

impl ImportFilter {
    /// Selects all namespaces or only the given ones, with or without users.
    pub fn new<'a>(namespaces: impl IntoIterator<Item = &'a str>, without_users: bool) -> ImportFilter {
        let namespaces = namespaces.into_iter().map(namespace_or_empty);
        ImportFilter {
            namespaces: namespaces.map(str::to_owned).collect(),
            without_users,
            ..ImportFilter::default()
        }
    }

    /// Selects users, roles and permissions. A source that cannot read them separately also yields its other items.
    pub fn accounts() -> ImportFilter {
        ImportFilter {
            needs_only_accounts: true,
            ..ImportFilter::default()
        }
    }

    pub(crate) fn needs_only_accounts(&self) -> bool {
        self.needs_only_accounts
    }

    /// Sets whether encrypted configs are imported as plaintext.
    #[must_use]
    pub fn with_decryption(self, decrypts: bool) -> ImportFilter {
        ImportFilter { decrypts, ..self }
    }

    /// Whether encrypted configs are imported as plaintext.
    pub fn imports_plaintext(&self) -> bool {
        self.decrypts
    }

    /// The explicitly selected namespaces, with an empty ID for the default one.
    pub fn selected_namespaces(&self) -> impl Iterator<Item = &str> {
        self.namespaces.iter().map(String::as_str)
    }

    /// Whether a namespace is selected.
    pub fn includes_namespace(&self, id: &str) -> bool {
        self.namespaces.is_empty() || self.namespaces.contains(namespace_or_empty(id))
    }

    /// Whether users, roles and permissions are selected.
    pub fn includes_users(&self) -> bool {
        !self.without_users
    }

    fn includes_item(&self, item: &Item) -> bool {
        match item.namespace() {
            Some(id) => self.includes_namespace(id) && !item.is_sync_marker(),
            None => self.includes_users(),
        }
    }
}

/// Items that are imported with one request, and their names for the import report.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Batch {
    /// The items to write with one request.
    pub items: Vec<Item>,
    labels: Vec<String>,
}

/// Collects the items of an import source into batches.
#[derive(Debug, Default)]
pub struct ImportBatcher {
    /// Results of the import so far.
    pub report: Report,
    /// Number of items received from the import source.
    pub received: usize,
    /// Number of configs that the import source expects to yield.
    pub expected: usize,
    filter: ImportFilter,
    /// Namespaces received from the source.
    declared_namespaces: BTreeSet<String>,
    /// Namespaces that were received, or contain an item.
    used_namespaces: BTreeSet<String>,
    /// Namespaces whose IDs the report names as invalid.
    rejected_namespaces: BTreeSet<String>,
    listing: SourceListing,
    /// The users, roles and permissions, which are divided into batches at the end.
    accounts: Vec<Item>,
    batch: Batch,
    batch_bytes: usize,
}

impl ImportBatcher {
    /// Creates a batcher with an empty report.
    pub fn new(filter: ImportFilter, report: Report) -> ImportBatcher {
        ImportBatcher {
            filter,
            report,
            ..ImportBatcher::default()
        }
    }

    /// Adds an item from the source. Returns a batch if one is full.
    pub fn push_event(&mut self, found: SourceEvent) -> Option<Batch> {
        self.listing.record(&found);
        let mut item = match found {
            SourceEvent::Item(Item::User(it)) if it.password.is_empty() && self.filter.includes_users() => {
                let reason = "the source does not provide the password hash";
                return self.push_event(SkippedItem::skip_event(format!("user {}", it.user), reason));
            }
            SourceEvent::Item(item) if self.filter.includes_item(&item) => item,
            SourceEvent::Item(_) | SourceEvent::Listed(_) => return None,
            SourceEvent::Skipped(left) => {
                self.report.add_skipped(left);
                return None;
            }
            SourceEvent::Configs(count) => {
                self.expected += count;
                return None;
            }
            SourceEvent::Notice(topic, name) => {
                // A namespace that has only ephemeral instances yields no item.
                if let (Topic::Uncreated, Some(id)) = (topic, &name) {
                    self.check_namespace(id);
                }
                self.report.notices.add(topic, name);
                return None;
            }
        };
        self.received += 1;
        match &mut item {
            Item::Namespace(it) => drop(self.declared_namespaces.insert(it.id.clone())),
            Item::Config(it) => self.prepare_config(it),
            _ => {}
        }
        let Some(id) = item.namespace() else {
            self.accounts.push(item);
            return None;
        };
        if self.used_namespaces.insert(id.to_owned()) {
            self.check_namespace(id);
        }
        self.add(item)
    }

    /// Returns the remaining batches after the source has ended.
    pub fn flush_remaining(&mut self, is_dry_run: bool) -> Vec<Batch> {
        let is_known = |id: &&String| id.is_empty() || self.used_namespaces.contains(*id);
        let missing: Vec<_> = self
            .filter
            .namespaces
            .iter()
            .filter(|id| !is_known(id))
            .cloned()
            .collect();
        for id in missing {
            self.report.add_skipped(SkippedItem {
                what: format!("namespace {id}"),
                why: "the namespace has no data in the source".to_owned(),
                is_failure: true,
            });
        }
        // Create the namespaces that are in use but were never created. Nacos shows their configs only to users who
        // know the ID.
        let undeclared = self
            .used_namespaces
            .difference(&self.declared_namespaces)
            .filter(|id| !id.is_empty());
        let undeclared: Vec<_> = undeclared.cloned().collect();
        let mut batches = Vec::new();
        for id in undeclared {
            batches.extend(self.add(Item::Namespace(Namespace {
                is_implicit: true,
                name: id.clone(),
                id,
                description: String::new(),
            })));
        }
        batches.push(std::mem::take(&mut self.batch));
        batches.retain(|batch| !batch.items.is_empty());
        for items in account_batches::split(std::mem::take(&mut self.accounts), is_dry_run) {
            let labels = items.iter().map(Item::label).collect();
            batches.push(Batch { items, labels });
        }
        batches
    }

    /// Reports the items of this cluster that the source does not have. Call this only after a complete read.
    pub fn report_missing_items(&mut self, inventory: &Inventory, is_running: bool) {
        for finding in self.listing.find_missing(inventory, &self.filter, is_running) {
            self.report.add_target_only_item(finding);
        }
    }

    fn check_namespace(&mut self, id: &str) {
        if let Some(topic) = name_rules::check_namespace(id)
            && self.rejected_namespaces.insert(id.to_owned())
        {
            self.report.notices.add(topic, Some(format!("namespace {id}")));
        }
    }

    /// Records the results for the items of a batch.
    pub fn record_results(&mut self, labels: Vec<String>, results: Vec<ItemImportResult>) {
        for (label, imported) in labels.into_iter().zip(results) {
            self.report.add(label, imported);
        }
    }

    fn prepare_config(&mut self, config: &mut Config) {
        let dropped = config.truncate_history(IMPORTED_VERSIONS_MAX);
        if dropped > 0 {
            self.report.add_skipped(SkippedItem {
                what: format!("oldest versions of {} ({dropped})", config.name),
                why: "the config's history is too large".to_owned(),
                is_failure: false,
            });
        }
        if config.attributes.is_encrypted() {
            let name = Some(config.name.to_string());
            self.report.notices.add(Topic::StaysEncrypted, name);
        }
        let md5 = Md5::of(config.content.as_bytes()).to_string();
        self.report.md5s.insert(config.name.clone(), md5);
    }

    /// Adds an item to the batch, or returns the batch and starts a new one with the item.
    fn add(&mut self, item: Item) -> Option<Batch> {
        let bytes = ITEM_OVERHEAD_BYTES + item_content_bytes(&item);
        let is_full = self.batch_bytes + bytes > BATCH_BYTES || self.batch.items.len() >= ITEMS_MAX;
        let full = (is_full && !self.batch.items.is_empty()).then(|| {
            self.batch_bytes = 0;
            std::mem::take(&mut self.batch)
        });
        self.batch_bytes += bytes;
        self.batch.labels.push(item.label());
        self.batch.items.push(item);
        full
    }
}

impl Batch {
    /// Splits the batch into its items and their names, for [`ImportBatcher::record_results`].
    pub fn into_parts(self) -> (Vec<Item>, Vec<String>) {
        (self.items, self.labels)
    }
}

fn item_content_bytes(item: &Item) -> usize {
    let config = match item {
        Item::Config(it) => it,
        Item::Gray(it) => &it.config,
        Item::Resource(it) => return it.content.len() + it.settings.description.len() + it.message.len(),
        Item::Instance(instance) => return metadata_bytes(&instance.metadata),
        Item::Service(service) => {
            let clusters = service.clusters.values();
            let clusters = clusters.map(|cluster| ITEM_OVERHEAD_BYTES + metadata_bytes(&cluster.metadata));
            return metadata_bytes(&service.metadata) + clusters.sum::<usize>();
        }
        _ => return 0,
    };
    let history = config
        .history
        .iter()
        .map(|change| ITEM_OVERHEAD_BYTES + change.content.len());
    config.content.len() + config.attributes.schema.len() + history.sum::<usize>()
}

fn metadata_bytes(metadata: &BTreeMap<String, String>) -> usize {
    let entries = metadata
        .iter()
        .map(|(name, value)| METADATA_ENTRY_OVERHEAD_BYTES + name.len() + value.len());
    entries.sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::item::{ItemName, User};
    use crate::report::Outcome;

    fn test_config(namespace: &str, name: &str, bytes: usize) -> SourceEvent {
        SourceEvent::Item(Item::Config(Box::new(Config {
            name: ItemName::new(namespace, "g", name),
            content: "x".repeat(bytes),
            ..Config::default()
        })))
    }

    #[test]
    fn batch_is_limited_by_count_and_size() {
        let mut intake = ImportBatcher::default();
        let batches: Vec<_> = (0..=ITEMS_MAX)
            .filter_map(|number| intake.push_event(test_config("", &number.to_string(), 1)))
            .collect();
        assert_eq!(
            batches.iter().map(|batch| batch.items.len()).collect::<Vec<_>>(),
            [ITEMS_MAX]
        );
        let large = intake
            .push_event(test_config("", "large", 2 * BATCH_BYTES))
            .expect("the one before");
        assert_eq!(large.items.len(), 1);
        assert_eq!(
            intake
                .push_event(test_config("", "next", 1))
                .expect("the large one")
                .items
                .len(),
            1
        );
        assert_eq!(intake.flush_remaining(false).len(), 1);
        assert!(intake.flush_remaining(false).is_empty());
    }

    #[test]
    fn metadata_counts_toward_the_size_of_a_batch() {
        let service = Item::Service(crate::item::Service {
            name: ItemName::new("", "g", "s"),
            ephemeral: false,
            protect_threshold: 0.0,
            metadata: (0..2_000)
                .map(|number| (number.to_string(), String::new()))
                .collect(),
            selector: String::new(),
            clusters: BTreeMap::new(),
        });
        let mut batcher = ImportBatcher::default();
        let full = (0..=ITEMS_MAX).find_map(|_| batcher.push_event(service.clone().into()));
        assert!(full.expect("a batch").items.len() < 125);
    }

    #[test]
    fn only_selected_items_are_imported() {
        let mut intake = ImportBatcher::new(ImportFilter::new(["dev", "gone"], true), Report::default());
        let user = Item::User(User {
            user: "ann".to_owned(),
            password: "hash".to_owned(),
        });
        for found in [
            test_config("dev", "a", 1),
            test_config("", "b", 1),
            test_config("prod", "c", 1),
            user.into(),
        ] {
            assert!(intake.push_event(found).is_none());
        }
        let (items, labels) = intake.flush_remaining(false).pop().expect("a batch").into_parts();
        // The namespace is imported although the source did not list it.
        assert_eq!(labels, ["config dev/g/a", "namespace dev"]);
        intake.record_results(labels, items.iter().map(|_| Outcome::Created.into()).collect());
        assert_eq!(intake.report.count(Outcome::Created), 2);
        let left: Vec<_> = intake
            .report
            .skipped_items()
            .iter()
            .map(|left| left.what.as_str())
            .collect();
        assert_eq!(left, ["namespace gone"]);
        assert_eq!(intake.report.md5s.len(), 1);
    }
}
