//! Decides which version of an MCP server or agent is served to clients that name none.
//!
//! The *marked* version is the one that the summary stores as the latest. The *served* version is the first of these:
//!
//! 1. the marked version, if it runs;
//! 2. the most recently released online version that runs and was not rolled back;
//! 3. the most recently released online version that runs;
//! 4. the marked version, without an address.
//!
//! Nothing is stored. Every subscriber polls, so a [`VersionCatalog`] keeps the parsed summary, and the cost of a
//! query does not depend on the number of versions.

mod switches;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Range;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

use parking_lot::{Mutex, RwLock};
use serde_json::Value;

pub use self::switches::ReadTransport;
use self::switches::{ServedVersion, SwitchHistory};
use crate::naming::ServiceRegistry;
use domain::ai::{JsonObject, agent, array_field, format_utc_timestamp, mcp, string_field, summary};
use domain::config::Entry;
use domain::model::{ConfigKey, ServiceKey, parse_rfc3339_ms};
use domain::state::{Event, ReadError, Reader};
use engine::clock;
use engine::error::Result;

/// A summary that is modified this long after the stored time of a release has another change, in milliseconds. That time
/// is rounded down to seconds.
const RELEASE_DURATION_MAX_MS: i64 = 2_000;

/// The catalogs of the MCP servers and agents that were read, by the key of their summary. A catalog is dropped with
/// its summary, so there is at most one for each stored entry.
#[derive(Debug)]
pub struct VersionCatalogs {
    state: Arc<Reader>,
    slots: RwLock<HashMap<ConfigKey, CatalogSlot>>,
    /// When the cluster was restored from a backup, as Unix time in milliseconds; 0 if never.
    restored_ms: AtomicI64,
}

#[derive(Clone, Debug, Default)]
struct CatalogSlot {
    /// Replaced whenever a config of the entry changes. Contains `None` if the summary is invalid.
    catalog: Arc<OnceLock<Option<Arc<VersionCatalog>>>>,
    switches: Arc<Mutex<SwitchHistory>>,
}

impl VersionCatalogs {
    /// Creates an empty cache. The caller must forward state changes to it. Reads from storage, so call it from a
    /// blocking thread.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn open(state: Arc<Reader>) -> std::result::Result<VersionCatalogs, ReadError> {
        let catalogs = VersionCatalogs {
            state,
            slots: RwLock::default(),
            restored_ms: AtomicI64::new(0),
        };
        catalogs.reload()?;
        Ok(catalogs)
    }

    fn reload(&self) -> std::result::Result<(), ReadError> {
        let restored_ms = self.state.restore_time_ms();
        let stored = restored_ms.map(|ms| self.restored_ms.store(ms.cast_signed(), Relaxed));
        self.slots.write().clear();
        stored
    }

    /// Discards the catalogs of changed entries. Called on the Raft apply thread.
    pub fn on_change(&self, events: &[Event]) {
        for event in events {
            match event {
                Event::ConfigChanged { key, .. } => {
                    for summary in summaries_of_config(key) {
                        let mut slots = self.slots.write();
                        let Some(slot) = slots.get_mut(&summary) else {
                            continue;
                        };
                        slot.catalog = Arc::default();
                        if self.state.get(&summary).is_none() {
                            slots.remove(&summary);
                        }
                    }
                }
                Event::Reloaded { .. } => {
                    if let Err(error) = self.reload() {
                        tracing::error!(%error, "failed to read the time of the last restore: restart this node");
                    }
                }
                _ => {}
            }
        }
    }

    /// Returns the catalog of a summary config; `None` if the config is not a valid summary.
    pub(super) fn get(&self, entry: &Arc<Entry>) -> Option<Arc<VersionCatalog>> {
        let known = self.slots.read().get(&entry.key).cloned();
        let slot = known.unwrap_or_else(|| self.slots.write().entry(entry.key.clone()).or_default().clone());
        let parse = || {
            let summary = summary::parse_summary(&entry.content)?;
            Some(Arc::new(VersionCatalog {
                restored_ms: self.restored_ms.load(Relaxed),
                switches: Arc::clone(&slot.switches),
                ..VersionCatalog::new(Arc::clone(entry), summary)
            }))
        };

        let cached = slot.catalog.get_or_init(parse).clone();
        let is_current = |catalog: &Arc<VersionCatalog>| {
            catalog.entry.md5 == entry.md5 && catalog.entry.modified_ms == entry.modified_ms
        };
        if let Some(catalog) = cached.filter(is_current) {
            return Some(catalog);
        }
        // The state shows a change before its event arrives, and a publish of the same content has no event.
        if let Some(outdated) = self.slots.write().get_mut(&entry.key) {
            outdated.catalog = Arc::default();
        }
        parse()
    }
}

/// The keys of the summaries to which a config may belong. Names and versions can both contain hyphens.
fn summaries_of_config(key: &ConfigKey) -> Vec<ConfigKey> {
    let data_id = key.data_id();
    let prefixes = data_id.match_indices('-').filter_map(|(at, _)| data_id.get(..at));
    let summary_key = |group, data_id: &str| ConfigKey::new(&key.namespace_id(), group, data_id);
    match key.group() {
        mcp::MCP_SUMMARY_GROUP | agent::AGENT_SUMMARY_GROUP => vec![key.clone()],
        mcp::MCP_SERVER_GROUP => prefixes
            .map(|id| summary_key(mcp::MCP_SUMMARY_GROUP, &mcp::summary_data_id(id)))
            .collect(),
        agent::AGENT_CARD_GROUP => prefixes
            .map(|name| summary_key(agent::AGENT_SUMMARY_GROUP, name))
            .collect(),
        _ => Vec::new(),
    }
}

/// Where a version gets its addresses.
#[derive(Debug)]
pub(super) enum AddressSource {
    /// The version contains its address, or needs none. It counts as running.
    Fixed,
    /// The version runs while one of these services has a provider. An unreadable version has no service.
    Providers(Vec<ServiceKey>),
}

/// The versions of one MCP server or agent, indexed for queries.
#[derive(Debug)]
pub(super) struct VersionCatalog {
    /// The summary config.
    pub(super) entry: Arc<Entry>,
    /// The content of `entry`.
    pub(super) summary: JsonObject,
    marked: Option<Box<str>>,
    /// The position of each online version in `versionDetails`.
    online: HashMap<Box<str>, usize>,
    /// The drafts and offline versions.
    hidden: HashSet<Box<str>>,
    /// When the cluster was restored; 0 if never.
    restored_ms: i64,
    // The remaining fields are filled when a query first needs them.
    marked_source: OnceLock<AddressSource>,
    fallbacks: OnceLock<Fallbacks>,
    rendered_versions: OnceLock<RenderedVersions>,
    switches: Arc<Mutex<SwitchHistory>>,
}

/// The versions that can replace the marked one.
#[derive(Debug, Default)]
struct Fallbacks {
    /// In order of preference. The list ends with the first version that has a fixed address.
    versions: Vec<Box<str>>,
    has_fixed_address: bool,
    /// For each service, the position of the best version that uses it.
    by_service: BTreeMap<ServiceKey, usize>,
    /// The position of the best version with a provider, and the registry's change count at that time.
    last_result: Mutex<Option<(u64, Option<usize>)>>,
}

/// The JSON array `allVersions` of an MCP server, with no version flagged as the latest.
#[derive(Debug, Default)]
struct RenderedVersions {
    json: String,
    items: Vec<Range<usize>>,
}

impl VersionCatalog {
    fn new(entry: Arc<Entry>, summary: JsonObject) -> VersionCatalog {
        let summary = mcp::McpServerSummary(summary);
        let details = array_field(&summary.0, summary::VERSION_DETAILS_FIELD).iter();
        let online = details
            .enumerate()
            .filter_map(|(at, detail)| Some((string_field(detail.as_object()?, "version")?.into(), at)));
        VersionCatalog {
            entry,
            marked: summary.latest_version().map(Box::from),
            online: online.collect(),
            hidden: summary
                .hidden_versions()
                .map(|(version, _)| version.into())
                .collect(),
            summary: summary.0,
            marked_source: OnceLock::new(),
            fallbacks: OnceLock::new(),
            rendered_versions: OnceLock::new(),
            switches: Arc::default(),
            restored_ms: 0,
        }
    }

    /// Name of the MCP server or agent.
    pub(super) fn name(&self) -> &str {
        string_field(&self.summary, "name").unwrap_or_default()
    }

    /// The version that is stored as the latest.
    pub(super) fn marked(&self) -> Option<&str> {
        self.marked.as_deref()
    }

    /// Whether the version is a draft or offline.
    pub(super) fn is_hidden(&self, version: &str) -> bool {
        self.hidden.contains(version)
    }

    /// The stored details of an online version.
    pub(super) fn detail(&self, version: &str) -> Option<&JsonObject> {
        self.details().get(*self.online.get(version)?)?.as_object()
    }

    pub(super) fn is_rolled_back(&self, version: &str) -> bool {
        self.detail(version).is_some_and(summary::is_rolled_back)
    }

    fn details(&self) -> &[Value] {
        array_field(&self.summary, summary::VERSION_DETAILS_FIELD)
    }

    /// Returns the JSON array `allVersions` of an MCP server, in which `served` is flagged as the latest and, with
    /// `date_ms`, has that date.
    pub(super) fn render_all_versions(&self, served: Option<&str>, date_ms: Option<i64>) -> String {
        let rendered = self
            .rendered_versions
            .get_or_init(|| RenderedVersions::new(self.details()));
        let position = served.and_then(|served| self.online.get(served));
        let range = position.and_then(|at| rendered.items.get(*at));
        let Some((range, detail)) = range.zip(served.and_then(|served| self.detail(served))) else {
            return rendered.json.clone();
        };

        let mut detail = detail.clone();
        detail.insert(mcp::IS_LATEST_FIELD.to_owned(), true.into());
        if let Some(date_ms) = date_ms {
            // The Python SDK reads only the misspelled name.
            for field in ["release_date", "release_data"] {
                detail.insert(field.to_owned(), format_utc_timestamp(date_ms).into());
            }
        }
        let mut json = rendered.json.clone();
        json.replace_range(range.clone(), &Value::Object(detail).to_string());
        json
    }

    /// Records that a client gets `served` now. Returns the time of the switch to that version, if clients may have got
    /// it before. A response must contain that time; see [`switches`].
    pub(super) fn time_of_return(&self, served: &str, transport: ReadTransport) -> Option<i64> {
        let changed_ms = self.entry.modified_ms.max(self.restored_ms);
        let created = self
            .detail(served)
            .and_then(|detail| string_field(detail, "createdAt"));
        let released_ms = created.and_then(parse_rfc3339_ms);
        // Only the details of agents have that time. The date in an MCP response follows every change of the summary.
        let has_changed_since = match released_ms {
            Some(released_ms) => changed_ms > released_ms + RELEASE_DURATION_MAX_MS,
            None => changed_ms > self.entry.modified_ms,
        };
        let is_last = self.online.get(served).map(|at| at + 1) == Some(self.details().len());
        let served = ServedVersion {
            version: served,
            is_marked: self.marked() == Some(served),
            is_newest: is_last && !has_changed_since,
            summary_modified_ms: changed_ms,
        };
        let exists = |version: &str| self.online.contains_key(version) || self.is_hidden(version);
        let now_ms = clock::wall_ms();
        let mut switches = self.switches.lock();
        switches.observe(served, exists, now_ms);
        switches.time_of_return(transport, now_ms)
    }
}

impl RenderedVersions {
    fn new(details: &[Value]) -> RenderedVersions {
        let mut rendered = RenderedVersions::default();
        rendered.json.push('[');
        for detail in details {
            if !rendered.items.is_empty() {
                rendered.json.push(',');
            }
            let mut detail = detail.clone();
            if let Some(fields) = detail.as_object_mut() {
                fields.insert(mcp::IS_LATEST_FIELD.to_owned(), false.into());
            }
            let start = rendered.json.len();
            rendered.json.push_str(&detail.to_string());
            rendered.items.push(start..rendered.json.len());
        }
        rendered.json.push(']');
        rendered
    }
}

/// What operators see of a version, besides its stored details.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionStatus {
    /// Whether clients that name no version get this one.
    pub is_served: bool,
    /// Whether the version is stored as the latest, so that gateways use it.
    pub is_marked: bool,
    /// Whether the version has a fixed address or a provider.
    pub is_running: bool,
    /// Whether an operator has rolled the version back.
    pub is_rolled_back: bool,
    /// For the served version, the one that clients get if it is withdrawn.
    pub fallback: Option<String>,
}

/// An MCP server or agent, with access to its versions and their providers.
pub(super) trait VersionSelection {
    fn catalog(&self) -> &VersionCatalog;
    fn registry(&self) -> &ServiceRegistry;
    /// Reads the config of a version.
    fn address_source(&self, version: &str) -> AddressSource;

    /// The version for clients that name none.
    ///
    /// # Errors
    /// This node has not loaded all instances yet.
    fn served(&self) -> Result<Option<&str>> {
        select_version(self, self.catalog())
    }

    /// Like [`VersionSelection::served`], for responses that must not wait for the instances.
    fn served_or_marked(&self) -> Option<&str> {
        self.served().unwrap_or_else(|_loading| self.catalog().marked())
    }

    /// The status of a version. `served` must come from this entry.
    fn version_status(&self, version: &str, served: Option<&str>) -> VersionStatus {
        let catalog = self.catalog();
        let is_served = served == Some(version);
        VersionStatus {
            is_served,
            is_marked: catalog.marked() == Some(version),
            is_running: is_running(self.registry(), &self.address_source(version)),
            is_rolled_back: catalog.is_rolled_back(version),
            fallback: is_served.then(|| served_without(self, version)).flatten(),
        }
    }

    /// The versions that clients or gateways use now. A rollback records those that it replaces.
    ///
    /// # Errors
    /// See [`VersionSelection::served`].
    fn versions_in_use(&self) -> Result<Vec<&str>> {
        Ok(self
            .served()?
            .into_iter()
            .chain(self.catalog().marked())
            .collect())
    }
}

fn is_running(registry: &ServiceRegistry, source: &AddressSource) -> bool {
    match source {
        AddressSource::Fixed => true,
        AddressSource::Providers(services) => services.iter().any(|service| registry.has_provider(service)),
    }
}

fn select_version<'c, E: VersionSelection + ?Sized>(
    entry: &E,
    catalog: &'c VersionCatalog,
) -> Result<Option<&'c str>> {
    let registry = entry.registry();
    let marked_source = catalog.marked_source.get_or_init(|| match catalog.marked() {
        Some(marked) => entry.address_source(marked),
        None => AddressSource::Providers(Vec::new()),
    });
    if is_running(registry, marked_source) {
        return Ok(catalog.marked());
    }

    let fallbacks = catalog.fallbacks.get_or_init(|| Fallbacks::new(entry, catalog));
    if let Some(version) = fallbacks.best_with_provider(registry) {
        return Ok(Some(version));
    }
    if !fallbacks.has_fixed_address {
        return Ok(catalog.marked());
    }
    // A version without providers is no reason to switch while this node is still loading them.
    if let AddressSource::Providers(services) = marked_source {
        for service in services {
            registry.check_service_readable(service)?;
        }
    }
    Ok(fallbacks.versions.last().map(|version| &**version))
}

/// The version that is served after the withdrawal of another.
fn served_without<E: VersionSelection + ?Sized>(entry: &E, withdrawn: &str) -> Option<String> {
    let mut remaining = mcp::McpServerSummary(entry.catalog().summary.clone());
    remaining.remove_version(withdrawn);
    let catalog = VersionCatalog::new(Arc::clone(&entry.catalog().entry), remaining.0);
    let served = select_version(entry, &catalog).unwrap_or_else(|_loading| catalog.marked());
    served.map(str::to_owned)
}

impl Fallbacks {
    fn new<E: VersionSelection + ?Sized>(entry: &E, catalog: &VersionCatalog) -> Fallbacks {
        let mut versions = Vec::from_iter(summary::versions(&catalog.summary));
        versions.reverse();
        versions.sort_by_cached_key(|version| catalog.is_rolled_back(version));

        let mut fallbacks = Fallbacks::default();
        for (position, version) in versions.into_iter().enumerate() {
            fallbacks.versions.push(version.into());
            let AddressSource::Providers(services) = entry.address_source(version) else {
                fallbacks.has_fixed_address = true;
                break;
            };
            for service in services {
                fallbacks.by_service.entry(service).or_insert(position);
            }
        }
        fallbacks
    }

    fn best_with_provider(&self, registry: &ServiceRegistry) -> Option<&str> {
        let change_count = registry.change_count();
        let last_result = *self.last_result.lock();
        let position = match last_result {
            Some((counted, position)) if counted == change_count => position,
            _ => {
                let position = registry.lowest_rank_with_provider(&self.by_service);
                *self.last_result.lock() = Some((change_count, position));
                position
            }
        };
        self.versions.get(position?).map(|version| &**version)
    }
}
