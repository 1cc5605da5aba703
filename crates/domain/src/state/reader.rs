//! Read access to the state.

mod approvers;
mod audit;
mod follow;
mod history_scans;
mod inheritance;
mod legacy_rotation;
mod links;
mod lock;
mod mcp_names;
mod naming;
mod object_counts;
mod prompts_and_skills;
mod proposal;
mod push;
mod release;
mod repeated_proposal;
mod schedules;
mod secret;
mod trim;

pub use audit::AuditRows;
pub use inheritance::{ConfigReceivers, Receiver};
pub use naming::OverrideInfo;
pub use trim::HistoryTrimPlan;

use std::collections::HashMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};

use arc_swap::{ArcSwap, ArcSwapOption};
use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use raft::Index;
use storage::{RandomSeedHashBuilder, StorageError, Tables, TablesView, Verifier};

use super::OpenError;
use super::deletions::Deletions;
use super::digest::Digest;
use super::digest_history::{DigestAtIndex, DigestHistory};
use super::history_ranges::{self, OrphanedHistories};
use super::mcp_names::{McpNames, name_in};
use super::row_codec::{self, HistoryRowRange, RowError, StoredHistoryRow};
use crate::access::{Directory, VisibilityFilter};
use crate::config::batch::StoredConfigVersions;
use crate::config::{
    ConfigHistoryRow, ConfigId, Entry, EntryWithAuthor, GrayVersion, GrayVersions, HistoryId, Query, Store,
    VersionSelector,
};
use crate::follow::SyncTask;
use crate::kinds::document::Documents;
use crate::model::{Attributes, ConfigKey, Md5, NamespaceId, Page, PageRequest};
use crate::namespace::{Namespaces, Summary};
use crate::proposal::{ProposalIndex, Rules};
use crate::secret::Secrets;

/// The applied state, shared by any number of readers.
///
/// Configs and namespaces are read from memory, which cannot fail. Details and history are read from the tables: these
/// methods return a [`ReadError`] and may block on the disk or on a commit, so they must not be called on an async
/// thread. A reader sees at least all changes up to the index that [`Reader::applied_index`] has returned, because
/// changes become visible before the index is raised. It may see later changes as well.
pub struct Reader {
    view: ArcSwap<InMemoryState>,
    tables: Tables,
    applied: AtomicU64,
    level: AtomicU32,
    /// Set while a snapshot is being installed, during which the tables contain a mix of the old and the new state.
    reloading: AtomicBool,
    /// The approval rules: which configs can change only through approved proposals.
    rules: ArcSwap<Rules>,
    /// Index of all proposals, with their authors and timestamps.
    proposal_index: ArcSwap<ProposalIndex>,
    /// Recent state digests. The mutex is held for a few microseconds at a time.
    digest_history: Mutex<DigestHistory>,
}

impl fmt::Debug for Reader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reader")
            .field("applied", &self.applied_index())
            .finish_non_exhaustive()
    }
}

/// The in-memory part of the state. A snapshot replaces it atomically.
#[derive(Debug, Default)]
pub(super) struct InMemoryState {
    store: Store,
    deletions: Arc<Deletions>,
    mcp_names: RwLock<McpNames>,
    namespaces: ArcSwap<Namespaces>,
    /// Set before the first link becomes visible, and never cleared. Until then, nothing is looked up in ancestors.
    has_used_links: AtomicBool,
    /// Held for writing while changes become visible, once links are used; see `inheritance`.
    publishing: RwLock<()>,
    access: ArcSwap<Directory>,
    /// The current registry sync task, if any.
    sync_task: ArcSwapOption<SyncTask>,
    documents: ArcSwap<Documents>,
    secrets: ArcSwap<Secrets>,
}

/// Reason why reading from the tables failed.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The storage layer failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// A row cannot be decoded.
    #[error(transparent)]
    Row(#[from] RowError),
    /// A snapshot is being installed; the caller should try again.
    #[error("this node is installing a Raft snapshot; try again")]
    Reloading,
}

impl Reader {
    pub(super) fn new(tables: Tables, view: InMemoryState, point: DigestAtIndex, level: u32) -> Reader {
        let mut trail = DigestHistory::default();
        trail.reset(point);
        Reader {
            view: ArcSwap::from_pointee(view),
            tables,
            applied: AtomicU64::new(point.index.0),
            level: AtomicU32::new(level),
            reloading: AtomicBool::new(false),
            rules: ArcSwap::default(),
            proposal_index: ArcSwap::default(),
            digest_history: Mutex::new(trail),
        }
    }

    /// Index up to which all changes are visible.
    pub fn applied_index(&self) -> Index {
        Index(self.applied.load(Ordering::Acquire))
    }

    /// Returns whether the feature level of the cluster enables a feature.
    pub fn has_feature(&self, feature: super::Feature) -> bool {
        feature.is_enabled_at_level(self.feature_level())
    }

    /// The feature level of the cluster.
    pub fn feature_level(&self) -> u32 {
        self.level.load(Ordering::Acquire)
    }

    /// The last applied log entry and the state digest after it. `None` if no entry was applied yet, or while a
    /// snapshot is being installed.
    pub fn newest_digest(&self) -> Option<DigestAtIndex> {
        self.check_not_reloading(self.digest_history.lock().newest())
            .ok()
            .flatten()
    }

    /// The state digest after the log entry at this index. `None` if the entry is too old or not applied yet.
    pub fn digest_at_index(&self, index: Index) -> Option<DigestAtIndex> {
        self.check_not_reloading(self.digest_history.lock().digest_at_index(index))
            .ok()
            .flatten()
    }

    /// A point-in-time snapshot of all rows.
    pub(super) fn tables_snapshot(&self) -> Result<TablesView, ReadError> {
        self.check_not_reloading(self.tables.view())
    }

    /// Returns the stable version of a config.
    pub fn get(&self, key: &ConfigKey) -> Option<Arc<Entry>> {
        self.view.load().store.get(key)
    }

    /// Whether this cluster has deleted a config that has no stable version, or has withdrawn one of its gray versions
    /// from some clients. False again once the history of the config has expired.
    pub fn has_deleted(&self, key: &ConfigKey) -> bool {
        self.view.load().deletions.contains(key)
    }

    pub(super) fn deletions(&self) -> Arc<Deletions> {
        Arc::clone(&self.view.load().deletions)
    }

    /// Returns the gray versions of a config.
    pub fn gray_versions(&self, key: &ConfigKey) -> GrayVersions {
        self.view.load().store.gray_versions(key)
    }

    /// Returns the stable version and the gray versions of a config.
    pub fn all_versions(&self, key: &ConfigKey) -> StoredConfigVersions {
        StoredConfigVersions {
            stable: self.get(key),
            grays: self.gray_versions(key),
        }
    }

    /// When the oldest running gray release started, as Unix time in milliseconds; `None` if there is none.
    pub fn oldest_gray_release_ms(&self) -> Option<i64> {
        let oldest_of = |key: &ConfigKey| {
            let grays = self.gray_versions(key);
            grays.as_slice().iter().map(|gray| gray.created_ms).min()
        };
        self.keys_with_gray_versions().iter().filter_map(oldest_of).min()
    }

    /// Returns one gray version of a config.
    pub fn gray_version(&self, key: &ConfigKey, name: &str) -> Option<Arc<GrayVersion>> {
        self.gray_versions(key).by_name(name).cloned()
    }

    /// Returns the config with this ID.
    pub fn config_by_id(&self, id: ConfigId) -> Option<Arc<Entry>> {
        self.view.load().store.by_id(id)
    }

    /// Returns a page of the configs that match the query and that the caller may read, ordered by ID.
    pub fn search(&self, query: &Query, visible: &VisibilityFilter, page: PageRequest) -> Page<Arc<Entry>> {
        self.view.load().store.search(query, visible, page)
    }

    /// Calls `found` for each visible config that matches the query, until it returns an error; see
    /// [`Store::try_for_each`].
    ///
    /// # Errors
    /// Returns the first error that `found` returns.
    pub fn try_for_each<E>(
        &self,
        query: &Query,
        visible: &VisibilityFilter,
        found: impl FnMut(Arc<Entry>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.view.load_full().store.try_for_each(query, visible, found)
    }

    /// Calls `found` for each visible config that matches the query, ordered by ID.
    pub fn for_each(&self, query: &Query, visible: &VisibilityFilter, found: impl FnMut(Arc<Entry>)) {
        self.view.load_full().store.for_each(query, visible, found);
    }

    /// Calls `found` with the key of each config in a namespace. `found` must return quickly; see
    /// [`Store::for_each_key`].
    pub fn for_each_key(&self, namespace: &NamespaceId, found: impl FnMut(&ConfigKey)) {
        self.view.load_full().store.for_each_key(namespace, found);
    }

    /// Returns the namespaces that have configs, including those that were never created explicitly.
    pub fn config_namespaces(&self) -> Vec<NamespaceId> {
        self.view.load().store.namespaces()
    }

    /// Number of configs.
    pub fn config_count(&self) -> usize {
        self.view.load().store.len()
    }

    /// Returns the approximate memory usage of all configs and gray versions, in bytes.
    pub fn config_bytes(&self) -> usize {
        let view = self.view.load();
        view.store.memory_bytes() + view.secrets.load().ciphertext_bytes()
    }

    /// Returns the number of configs with gray versions.
    pub fn gray_config_count(&self) -> usize {
        self.view.load().store.gray_config_count()
    }

    /// All namespaces: the default one first, the others in order of creation.
    pub fn namespaces(&self) -> Vec<Summary> {
        let view = self.view.load();
        let namespaces = view.namespaces.load();
        let ids = namespaces.ordered_ids().into_iter();
        ids.filter_map(|id| namespaces.summary(&id, view.store.count_in_namespace(&id)))
            .collect()
    }

    /// Returns a namespace by ID, including the default one.
    pub fn namespace(&self, id: &NamespaceId) -> Option<Summary> {
        let view = self.view.load();
        view.namespaces
            .load()
            .summary(id, view.store.count_in_namespace(id))
    }

    /// A config with all its fields, from the tables.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn config_with_author(&self, key: &ConfigKey) -> Result<Option<EntryWithAuthor>, ReadError> {
        let row = self.tables.get(row_codec::CONFIGS, key.as_bytes())?;
        self.check_not_reloading(
            row.map(|row| row_codec::read_config(key.as_bytes(), row))
                .transpose()?,
        )
    }

    /// The user who last changed a config, from the tables.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn config_author(&self, key: &ConfigKey) -> Result<Option<String>, ReadError> {
        let row = self.tables.get(row_codec::CONFIGS, key.as_bytes())?;
        let author = row.map(row_codec::read_config_author).transpose()?;
        self.check_not_reloading(author)
    }

    /// Returns a page of a config's history, newest first, including changes to its gray versions.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn history(&self, key: &ConfigKey, page: PageRequest) -> Result<Page<ConfigHistoryRow>, ReadError> {
        self.history_page(key, page, std::convert::identity)
    }

    /// Like [`Reader::history`], for lists: each row has empty content.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn history_without_contents(
        &self,
        key: &ConfigKey,
        page: PageRequest,
    ) -> Result<Page<ConfigHistoryRow>, ReadError> {
        self.history_page(key, page, ConfigHistoryRow::without_content)
    }

    fn history_page(
        &self,
        key: &ConfigKey,
        page: PageRequest,
        keep: fn(ConfigHistoryRow) -> ConfigHistoryRow,
    ) -> Result<Page<ConfigHistoryRow>, ReadError> {
        let tables = self.tables()?;
        let head = read_history_row_range(&tables, key)?;
        let total = usize::try_from(head.len()).unwrap_or(usize::MAX);
        let positions = page.offset()..page.offset().saturating_add(page.size).min(total);
        let mut items = Vec::new();
        for position in positions {
            let row = read_history_row(&tables, key, head, head.next - 1 - position as u64)?;
            items.extend(row.map(keep));
        }
        self.check_not_reloading(Page::new(page, total, items))
    }

    /// Returns the newest history row of each deleted config whose key satisfies `wanted`, with empty content.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn deleted_configs(
        &self,
        wanted: impl Fn(&ConfigKey) -> bool,
    ) -> Result<Vec<ConfigHistoryRow>, ReadError> {
        let tables = self.tables()?;
        let mut found = Vec::new();
        for head in tables.scan(row_codec::HISTORY_RANGES, &[]) {
            let (key, head) = head?;
            let key = ConfigKey::from_bytes(&key).ok_or_else(|| history_error("malformed row key".into()))?;
            if self.get(&key).is_some() || !wanted(&key) {
                continue;
            }
            let head = row_codec::read_history_row_range(head)?;
            if head.oldest < head.next {
                let row = read_history_row(&tables, &key, head, head.next - 1)?;
                found.extend(row.map(ConfigHistoryRow::without_content));
            }
        }
        self.check_not_reloading(found)
    }

    /// Returns a row of a config's history by ID; `None` if the config has no such row.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn history_row(&self, key: &ConfigKey, id: HistoryId) -> Result<Option<ConfigHistoryRow>, ReadError> {
        let tables = self.tables()?;
        let head = read_history_row_range(&tables, key)?;
        let HistoryRowRange {
            mut oldest, mut next, ..
        } = head;
        // IDs ascend within a history, so a binary search finds the row.
        while oldest < next {
            let middle = oldest + (next - oldest) / 2;
            match read_history_rows(&tables, key, middle..next).next().transpose()? {
                Some((sequence, found)) if found.row.id == id => {
                    return self
                        .check_not_reloading(resolve_history_content(&tables, head, sequence, found)?);
                }
                Some((sequence, found)) if found.row.id < id => oldest = sequence + 1,
                _ => next = middle,
            }
        }
        self.check_not_reloading(None)
    }

    /// Returns the newest history row for the config or gray version with this ID.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn newest_history_row(
        &self,
        key: &ConfigKey,
        config: ConfigId,
    ) -> Result<Option<ConfigHistoryRow>, ReadError> {
        let tables = self.tables()?;
        let head = read_history_row_range(&tables, key)?;
        for found in read_history_rows(&tables, key, (head.oldest..head.next).rev()) {
            let (sequence, found) = found?;
            if found.row.config_id == config {
                return self.check_not_reloading(resolve_history_content(&tables, head, sequence, found)?);
            }
        }
        self.check_not_reloading(None)
    }

    /// Returns the attributes that a config or one of its gray versions had when it last had content with this MD5;
    /// `None` if its history has no such content.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn history_attributes(
        &self,
        key: &ConfigKey,
        md5: Md5,
    ) -> Result<Option<Arc<Attributes>>, ReadError> {
        let tables = self.tables()?;
        let head = read_history_row_range(&tables, key)?;
        for found in read_history_rows(&tables, key, (head.oldest..head.next).rev()) {
            let row = found?.1.row;
            if row.md5 == md5 {
                return self.check_not_reloading(Some(row.attributes));
            }
        }
        self.check_not_reloading(None)
    }

    /// Returns the earlier content of a config or one of its gray versions that has this MD5.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn history_content(&self, key: &ConfigKey, md5: Md5) -> Result<Option<Bytes>, ReadError> {
        let tables = self.tables()?;
        let head = read_history_row_range(&tables, key)?;
        for found in read_history_rows(&tables, key, (head.oldest..head.next).rev()) {
            let (sequence, found) = found?;
            if found.row.md5 == md5 {
                return self.check_not_reloading(
                    resolve_history_content(&tables, head, sequence, found)?.map(|row| row.content),
                );
            }
        }
        self.check_not_reloading(None)
    }

    /// Users, roles and permissions.
    pub fn access_directory(&self) -> Arc<Directory> {
        self.view.load().access.load_full()
    }

    /// Like [`Reader::access_directory`], for a short look. It does not write the reference count, which all cores share.
    pub fn borrow_access_directory(&self) -> arc_swap::Guard<Arc<Directory>> {
        self.view.load().access.load()
    }

    /// The [revision](Directory::revision) of [`Reader::access_directory`].
    pub fn access_revision(&self) -> u64 {
        self.borrow_access_directory().revision()
    }

    /// Returns the integrity verifier for the tables of this node.
    pub fn table_verifier(&self) -> &Verifier {
        self.tables.verifier()
    }

    /// Size of the state's tables on disk, in bytes.
    pub fn stored_bytes(&self) -> u64 {
        self.tables.size_bytes()
    }

    /// Returns the current registry sync task, from memory.
    pub fn sync_task(&self) -> Option<Arc<SyncTask>> {
        self.view.load().sync_task.load_full()
    }

    pub(super) fn set_sync_task(&self, task: Option<Arc<SyncTask>>) {
        self.view.load().sync_task.store(task);
    }

    /// The settings documents, such as webhooks, syntax rules and quotas, from memory.
    pub fn documents(&self) -> Arc<Documents> {
        self.view.load().documents.load_full()
    }

    pub(super) fn set_documents(&self, documents: Documents) {
        self.view.load().documents.store(Arc::new(documents));
    }

    pub(super) fn current_namespaces(&self) -> Arc<Namespaces> {
        self.view.load().namespaces.load_full()
    }

    /// Records the state digests of newly applied log entries.
    pub(super) fn record_digests(&self, points: Vec<DigestAtIndex>) {
        let mut trail = self.digest_history.lock();
        points.into_iter().for_each(|point| trail.push(point));
    }

    /// Makes the changes of a batch visible. The applied index is raised last, so a reader that sees the index also
    /// sees the changes.
    pub(super) fn publish_changes(
        &self,
        configs: HashMap<ConfigKey, Option<Arc<Entry>>, RandomSeedHashBuilder>,
        grays: HashMap<ConfigKey, GrayVersions, RandomSeedHashBuilder>,
        namespaces: Option<Namespaces>,
        access: Option<Directory>,
        applied: Index,
        level: u32,
    ) {
        let view = self.view.load();
        if namespaces
            .as_ref()
            .is_some_and(|all| all.links().were_ever_used())
        {
            view.has_used_links.store(true, Ordering::SeqCst);
        }
        let publishing = view.has_used_links().then(|| view.publishing.write());
        for (key, entry) in configs {
            view.store.set_stable_version(&key, entry);
        }
        for (key, versions) in grays {
            view.store.set_gray_versions(&key, versions);
        }
        if let Some(namespaces) = namespaces {
            view.namespaces.store(Arc::new(namespaces));
        }
        drop(publishing);
        if let Some(access) = access {
            view.access.store(Arc::new(access));
        }
        self.level.store(level, Ordering::Release);
        self.applied.store(applied.0, Ordering::Release);
    }

    pub(super) fn replace_in_memory_state(&self, view: InMemoryState, point: DigestAtIndex, level: u32) {
        self.digest_history.lock().reset(point);
        self.view.store(Arc::new(view));
        self.level.store(level, Ordering::Release);
        self.applied.store(point.index.0, Ordering::Release);
        self.set_reloading(false);
    }

    pub(super) fn set_reloading(&self, reloading: bool) {
        self.reloading.store(reloading, Ordering::SeqCst);
    }

    /// A consistent point-in-time view of the tables.
    fn tables(&self) -> Result<TablesView, ReadError> {
        let view = self.tables.view();
        self.check_not_reloading(view)
    }

    /// Returns `read`, or an error if a snapshot installation has started in the meantime, because the result may then
    /// mix the old and the new state.
    fn check_not_reloading<T>(&self, read: T) -> Result<T, ReadError> {
        if self.reloading.load(Ordering::SeqCst) {
            Err(ReadError::Reloading)
        } else {
            Ok(read)
        }
    }
}

impl InMemoryState {
    /// Loads the in-memory state from the tables and computes the state digest.
    pub(super) fn read(
        tables: &Tables,
        is_lone: bool,
    ) -> Result<(InMemoryState, OrphanedHistories, Digest), OpenError> {
        let store = Store::default();
        let mut entries = Vec::new();
        let mut digest = Digest::default();
        for row in tables.scan(row_codec::CONFIGS, &[]) {
            let (key, row) = row?;
            let entry = row_codec::read_config(&key, row)?.entry;
            digest += Digest::of_config(&entry);
            entries.push(Arc::new(entry));
        }
        let mut grays: HashMap<ConfigKey, Vec<Arc<GrayVersion>>> = HashMap::new();
        for row in tables.scan(row_codec::GRAY_VERSIONS, &[]) {
            let (key, row) = row?;
            let gray = row_codec::read_gray_version(&key, row)?;
            digest += Digest::of_gray_version(&gray);
            grays.entry(gray.key.clone()).or_default().push(Arc::new(gray));
        }
        for (key, gray_versions) in grays {
            store.set_gray_versions(&key, GrayVersions::new(gray_versions));
        }
        let deletions = Arc::new(Deletions::default());
        let orphans = history_ranges::load(tables, &mut entries, is_lone, |key, history| {
            deletions.load(key, history, &store.gray_versions(key));
        })?;
        // Sort by config ID, the order of the in-memory index, so that each insertion is an append.
        entries.sort_by_cached_key(|entry| entry.id);
        let mut mcp_names = McpNames::default();
        for entry in entries {
            if let Some(name) = name_in(&entry.key, Some(&entry.content)) {
                mcp_names.set(entry.key.clone(), Some(name));
            }
            store.set_stable_version(&entry.key.clone(), Some(entry));
        }
        let mut namespaces = Namespaces::default();
        for row in tables.scan(row_codec::NAMESPACES, &[]) {
            let (key, row) = row?;
            let malformed = |_cause| RowError {
                table: "namespaces",
                why: "malformed row key".into(),
            };
            let id = NamespaceId::new(std::str::from_utf8(&key).map_err(malformed)?);
            let namespace = row_codec::read_namespace(row)?;
            digest += Digest::of_namespace(&id, &namespace);
            namespaces.restore(id, namespace);
        }
        let mut access = Directory::default();
        for table in row_codec::access::TABLES {
            for row in tables.scan(table, &[]) {
                let (key, row) = row?;
                digest += Digest::of_row(table, &key, &row);
                access.apply_change(row_codec::access::read(table, &key, row)?);
            }
        }
        let followed = tables.get(row_codec::follow::SYNC_TASK, &row_codec::follow::sync_task_key())?;
        let followed = followed.map(row_codec::follow::read_sync_task).transpose()?;
        let mut documents = Documents::default();
        for row in tables.scan(row_codec::naming::SWITCHES, &[]) {
            let (key, row) = row?;
            let (name, text) = row_codec::naming::read_switch(&key, row)?;
            documents.set(&name, &text);
        }
        let mut secrets = Secrets::default();
        for row in tables.scan(row_codec::SECRETS, &[]) {
            let (key, row) = row?;
            digest += Digest::of_row(row_codec::SECRETS, &key, &row);
            let (id, secret) = row_codec::read_secret(&key, row)?;
            secrets.set(id, Some(secret));
        }
        let view = InMemoryState {
            documents: ArcSwap::from_pointee(documents),
            secrets: ArcSwap::from_pointee(secrets),
            store,
            deletions,
            mcp_names: RwLock::new(mcp_names),
            has_used_links: AtomicBool::new(namespaces.links().were_ever_used()),
            publishing: RwLock::default(),
            namespaces: ArcSwap::from_pointee(namespaces),
            access: ArcSwap::from_pointee(access),
            sync_task: ArcSwapOption::new(followed.map(|(task, _)| Arc::new(task))),
        };
        Ok((view, orphans, digest))
    }
}

fn read_history_row_range(tables: &TablesView, key: &ConfigKey) -> Result<HistoryRowRange, ReadError> {
    let row = tables.get(row_codec::HISTORY_RANGES, key.as_bytes())?;
    Ok(row
        .map(row_codec::read_history_row_range)
        .transpose()?
        .unwrap_or_default())
}

/// Reads a history row; `None` if the row or its content was lost to corruption.
fn read_history_row(
    tables: &TablesView,
    key: &ConfigKey,
    head: HistoryRowRange,
    sequence: u64,
) -> Result<Option<ConfigHistoryRow>, ReadError> {
    match read_history_rows(tables, key, sequence..=sequence)
        .next()
        .transpose()?
    {
        Some((_, stored)) => resolve_history_content(tables, head, sequence, stored),
        None => Ok(None),
    }
}

/// Reads the history rows with these sequence numbers, skipping rows lost to corruption.
fn read_history_rows<'a>(
    tables: &'a TablesView,
    key: &'a ConfigKey,
    sequences: impl Iterator<Item = u64> + 'a,
) -> impl Iterator<Item = Result<(u64, StoredHistoryRow), ReadError>> + 'a {
    let read = |sequence| -> Result<_, ReadError> {
        let row = tables.get(row_codec::HISTORY, &row_codec::history_key(key, sequence))?;
        let stored = row.map(|row| row_codec::read_history(key, row)).transpose()?;
        Ok(stored.map(|stored| (sequence, stored)))
    };
    sequences.filter_map(move |sequence| read(sequence).transpose())
}

/// Returns a history row with its content, which may be stored in a later row; see [`row_codec::encode_history_row`].
/// `None` if the content is lost.
fn resolve_history_content(
    tables: &TablesView,
    head: HistoryRowRange,
    sequence: u64,
    stored: StoredHistoryRow,
) -> Result<Option<ConfigHistoryRow>, ReadError> {
    let StoredHistoryRow { row, content_follows } = stored;
    if !content_follows {
        return Ok(Some(row));
    }
    let found =
        next_stable_content(tables, &row.key, sequence + 1..head.next)?.filter(|(md5, _)| *md5 == row.md5);
    Ok(found.map(|(_, content)| ConfigHistoryRow { content, ..row }))
}

/// Returns the content of the first of these history rows that belongs to the stable version, or the content
/// of the current config if there is none.
fn next_stable_content(
    tables: &TablesView,
    key: &ConfigKey,
    later: Range<u64>,
) -> Result<Option<(Md5, Bytes)>, ReadError> {
    for found in read_history_rows(tables, key, later) {
        let StoredHistoryRow { row, content_follows } = found?.1;
        if row.version == VersionSelector::Stable && !content_follows {
            return Ok(Some((row.md5, row.content)));
        }
    }
    let row = tables.get(row_codec::CONFIGS, key.as_bytes())?;
    let config = row
        .map(|row| row_codec::read_config(key.as_bytes(), row))
        .transpose()?;
    Ok(config.map(|config| (config.entry.md5, config.entry.content)))
}

fn history_error(why: String) -> RowError {
    RowError {
        table: "history",
        why,
    }
}
