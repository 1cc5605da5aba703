//! Imports data from other registries, item by item, as if clients had written it. The same rules, notifications and
//! auditing apply.

mod accounts;
mod configs;
mod job;
mod resources;
mod services;
mod source;

use std::sync::Arc;

use futures_util::future::join_all;
use migration::item::{Item, ItemName, Namespace};
use migration::last_synced::{Drift, sync_key_and_md5};
use migration::notice::Topic;
pub use migration::report::{ItemImportResult, Outcome};

pub use self::accounts::DryRunAccounts;
pub use self::job::{ImportJobs, JobStatus};
pub use self::source::ImportSource;
use super::access::{Access, ApiArea};
use super::ai::resources::AiResources;
use super::base::caller::Caller;
use super::config::Configs;
use super::follow::RegistrySync;
use super::namespace::Namespaces;
use super::naming::ServiceRegistry;
use domain::follow::{LastSyncedEntry, LastSyncedMd5Pair, RegistryId, SyncKey, instance_md5};
use domain::model::{Md5, NamespaceId};
use domain::state::Feature;
use engine::error::{Error, Result};
use engine::settings::HealthChecks;

/// Number of configs that are written concurrently.
const WRITE_CONCURRENCY: usize = 64;

/// Options of an import.
#[derive(Clone, Debug)]
pub struct ImportOptions {
    /// Whether existing items that differ are overwritten.
    pub overwrites: bool,
    /// Change message that is recorded in the history of each imported config.
    pub message: String,
    /// The registry for which the import records the last-synced state; `None` for a source that is not a
    /// registry, such as a zip file.
    pub registry: Option<RegistryId>,
    /// Whether to ignore the last-synced state, so that local changes since the last sync are treated like
    /// any other difference.
    pub ignores_base: bool,
    /// The user who runs the import, and the request options, such as dry run.
    pub caller: Caller,
    /// The users and roles that a dry run would have created so far.
    pub dry_run_accounts: Arc<DryRunAccounts>,
}

/// The action for an item, after comparing it with the local state.
pub(super) enum ImportStep {
    /// Leave the local state unchanged.
    Skip(ItemImportResult),
    /// Write the item.
    Write(Outcome),
}

impl ImportOptions {
    /// Decides whether to write or skip an imported item. `differences` is `None` if the item does not exist
    /// locally, and empty if it is identical.
    pub(super) fn decide_step(&self, differences: Option<String>) -> ImportStep {
        match differences {
            None => ImportStep::Write(Outcome::Created),
            Some(none) if none.is_empty() => ImportStep::Skip(Outcome::Equal.into()),
            Some(_) if self.overwrites => ImportStep::Write(Outcome::Changed),
            Some(what) => ImportStep::Skip(ItemImportResult::new(Outcome::Kept, what)),
        }
    }

    /// Writes an item, unless this is a dry run.
    pub(super) async fn write_unless_dry_run(
        &self,
        outcome: Outcome,
        write: impl Future<Output = Result<()>>,
    ) -> Result<ItemImportResult> {
        if !self.caller.release_options.is_dry_run {
            write.await?;
        }
        Ok(outcome.into())
    }
}

/// The config to which an item belongs. Items of one config are written sequentially.
fn owning_config((item, _): &(Item, Option<LastSyncedMd5Pair>)) -> Option<&ItemName> {
    match item {
        Item::Config(it) => Some(&it.name),
        Item::Variant(it) => Some(&it.config.name),
        _ => None,
    }
}

/// Writes imported items through the service layer.
#[derive(Debug)]
pub struct Importer {
    /// Imports users, roles and permissions.
    pub access: Arc<Access>,
    /// Imports configs and their gray versions.
    pub configs: Arc<Configs>,
    /// Imports namespaces.
    pub namespaces: Namespaces,
    /// Imports services and persistent instances.
    pub registry: Arc<ServiceRegistry>,
    /// Imports prompts and skills.
    pub resources: Arc<AiResources>,
    /// Stores the last-synced state of the imported items.
    pub follow: Arc<RegistrySync>,
}

impl Importer {
    /// Topics of import warnings that do not apply, because the settings of this node already cover them.
    pub fn suppressed_warning_topics(&self) -> Vec<Topic> {
        let mut met = match self.registry.health_checks() {
            // If all health checks are off, the general warning already covers HTTP checks.
            HealthChecks::Off => vec![Topic::HttpChecks],
            HealthChecks::Tcp => vec![Topic::HealthChecks],
            HealthChecks::All => vec![Topic::HealthChecks, Topic::HttpChecks],
        };
        if self.access.requires_auth(ApiArea::Applications) {
            met.push(Topic::Logins);
        }
        met
    }

    /// Imports items, and returns a result for each.
    ///
    /// # Errors
    /// A write failed that may succeed later, for example because there is no leader. Some items may have been written;
    /// the import can be repeated.
    pub async fn import(&self, items: Vec<Item>, options: &ImportOptions) -> Result<Vec<ItemImportResult>> {
        let Some(registry) = options
            .registry
            .filter(|_| self.follow.supports_last_synced_state())
        else {
            return self
                .import_all(items.into_iter().map(|item| (item, None)).collect(), options)
                .await;
        };
        let subjects: Vec<_> = items.iter().map(sync_key_and_md5).collect();
        let keys = subjects.iter().map(|it| Some(it.as_ref()?.0.clone()));
        let bases = self.follow.last_synced_entries(keys.collect()).await?;
        let used = bases
            .into_iter()
            .map(|base| base.filter(|_| !options.ignores_base));
        let done = self
            .import_all(items.into_iter().zip(used).collect(), options)
            .await?;
        if options.caller.release_options.is_dry_run {
            return Ok(done);
        }
        let md5s = subjects.into_iter().zip(&done).filter_map(|(subject, done)| {
            let (key, md5) = subject?;
            let is_written = matches!(done.outcome, Outcome::Created | Outcome::Changed);
            let is_agreed =
                done.outcome != Outcome::Refused && (is_written || self.local_md5(&key) == Some(md5));
            let md5s = LastSyncedMd5Pair::with_same_md5(md5);
            is_agreed.then(|| (key.clone(), Some(LastSyncedEntry { key, md5s, registry })))
        });
        self.follow.store_last_synced_state(md5s.collect()).await?;
        Ok(done)
    }

    /// MD5 of the local version of an item, as recorded in the last-synced state; `None` if there is none.
    fn local_md5(&self, about: &SyncKey) -> Option<Md5> {
        match about {
            SyncKey::Config(key) => self.configs.state.get(key).map(|entry| entry.md5),
            SyncKey::Namespace(id) => self
                .namespaces
                .get(id.as_public_str())
                .ok()
                .map(|_| LastSyncedMd5Pair::NAMESPACE_EXISTS.local),
            SyncKey::Persistent(service, at) | SyncKey::Copy(service, at) => {
                let it = self.registry.instance(service, at).ok()?.instance;
                Some(instance_md5(it.weight, it.enabled, it.metadata.iter()))
            }
        }
    }

    /// Imports items, each with its last-synced state.
    async fn import_all(
        &self,
        items: Vec<(Item, Option<LastSyncedMd5Pair>)>,
        options: &ImportOptions,
    ) -> Result<Vec<ItemImportResult>> {
        let mut done = Vec::with_capacity(items.len());
        let mut items = items.into_iter().peekable();
        while let Some(first) = items.next() {
            let mut groups = vec![vec![first]];
            while let Some(next) = items.next_if(|next| {
                let is_config = groups
                    .last()
                    .and_then(|group| owning_config(group.first()?))
                    .is_some();
                is_config && owning_config(next).is_some() && groups.len() < WRITE_CONCURRENCY
            }) {
                match groups.last_mut() {
                    Some(group) if group.first().and_then(owning_config) == owning_config(&next) => {
                        group.push(next)
                    }
                    _ => groups.push(vec![next]),
                }
            }
            let groups = groups.into_iter().map(|group| async {
                let mut done = Vec::with_capacity(group.len());
                for (item, base) in group {
                    done.push(self.import_one(item, base, options).await);
                }
                done
            });
            for one in join_all(groups).await.into_iter().flatten() {
                done.push(one?);
            }
        }
        Ok(done)
    }

    async fn import_one(
        &self,
        item: Item,
        base: Option<LastSyncedMd5Pair>,
        options: &ImportOptions,
    ) -> Result<ItemImportResult> {
        let drift = base.and_then(|base| {
            let (about, md5) = sync_key_and_md5(&item)?;
            Some(Drift::from_md5s(
                md5,
                self.local_md5(&about),
                Some((base.remote, base.local)),
            ))
        });
        let drift = drift.unwrap_or(Drift::None);
        if let Some(kept) = drift.result_if_skipped(options.overwrites) {
            return Ok(kept);
        }
        let done = match item {
            Item::Namespace(it) => self.import_namespace(it, options).await,
            Item::Config(it) => self.configs.import_config(*it, options).await,
            Item::Variant(it) => self.configs.import_gray_version(*it, options).await,
            Item::User(it) => self.access.import_user(&it, options).await,
            Item::Role(it) => self.access.import_role(&it, options).await,
            Item::Permission(it) => self.access.import_permission(&it, options).await,
            Item::Service(it) => {
                let may_await = self.configs.state.has_feature(Feature::ImportedServiceSettings);
                self.registry.import_service(it, may_await, options).await
            }
            Item::Instance(it) => self.registry.import_instance(it, options).await,
            Item::Resource(it) => Box::pin(self.import_resource(*it, options)).await,
        };
        match done {
            Err(error) if is_transient(&error) => Err(error),
            Err(error) => Ok(ItemImportResult::new(Outcome::Refused, error.to_string())),
            Ok(done) => Ok(drift.add_conflict_reason(done)),
        }
    }

    async fn import_namespace(&self, it: Namespace, options: &ImportOptions) -> Result<ItemImportResult> {
        let Namespace {
            id,
            name,
            description,
            ..
        } = it;
        let known = NamespaceId::new(&id);
        if known.is_default() {
            return Ok(Outcome::Equal.into());
        }
        let known = self.namespaces.get(known.as_public_str()).ok();
        // Most export files contain only the namespace ID, without a name or description.
        if known.is_some() && name == id && description.is_empty() {
            return Ok(Outcome::Equal.into());
        }
        let differences = known.map(
            |known| match (known.name == name, known.description == description) {
                (true, true) => String::new(),
                (false, _) => format!("the existing namespace is named {}", known.name),
                (true, false) => "its description differs".to_owned(),
            },
        );
        match options.decide_step(differences) {
            ImportStep::Skip(done) => Ok(done),
            ImportStep::Write(Outcome::Created) => {
                match self
                    .namespaces
                    .create(&id, &name, &description, &options.caller)
                    .await
                    .map(|()| Outcome::Created.into())
                {
                    // Create the namespace with its ID as its name; without it, its configs would be visible
                    // only to users who know the ID.
                    Err(Error::NamespaceIllegal(reason)) if name != id => {
                        self.namespaces
                            .create(&id, &id, &description, &options.caller)
                            .await?;
                        let reason = format!("the namespace was created with its ID as its name: {reason}");
                        Ok(ItemImportResult::new(Outcome::Created, reason))
                    }
                    done => done,
                }
            }
            ImportStep::Write(outcome) => {
                let write = self.namespaces.update(&id, &name, &description, &options.caller);
                options.write_unless_dry_run(outcome, write).await
            }
        }
    }
}

/// True for transient errors, which are unrelated to the item and may not recur on retry.
fn is_transient(error: &Error) -> bool {
    error.is_retryable() || matches!(error, Error::Indeterminate(_) | Error::Internal(_))
}
