//! Imports data from other registries, item by item, as if clients had written it. The same rules, notifications and
//! auditing apply.

mod accounts;
mod administrators;
mod ai_entries;
mod configs;
mod initial;
mod job;
mod links;
mod newer_database;
mod prompts_and_skills;
mod revocations;
mod services;
mod source;
mod synced_items;

use std::sync::Arc;

use futures_util::future::join_all;
use migration::item::{Item, ItemName, Namespace};
use migration::notice::Topic;
use migration::report::{INTERRUPTED_REASON, UNCONFIRMED_REASON};
pub use migration::report::{ItemImportResult, Outcome};
use migration::sync::CHANGED_CONCURRENTLY;

pub use self::accounts::AccountImportState;
pub use self::job::{ImportJobs, JobStatus};
pub use self::newer_database::UnimportedChanges;
pub use self::source::ImportSource;
use self::synced_items::Tracking;
use crate::follow::{RegistryAddress, SyncDependencies};
use domain::model::{NamespaceId, Reason, validate};
use engine::cluster::BoxFuture;
use engine::error::{Error, Result};
use rnacos_service::access::{Access, ApiArea};
use rnacos_service::base::caller::Caller;
use rnacos_service::base::retry::retry_if_unwritten;
use settings::HealthChecks;

/// Number of configs that are written concurrently.
const WRITE_CONCURRENCY: usize = 64;

/// What an import has done with a list of items.
#[derive(Debug, Default)]
pub struct ImportedBatch {
    /// One result for each item, in the same order.
    pub results: Vec<ItemImportResult>,
    /// The error after which no more items were written.
    pub interruption: Option<String>,
}

impl ImportedBatch {
    fn record(&mut self, result: Result<ItemImportResult>) {
        let result = result.unwrap_or_else(|error| {
            self.interruption.get_or_insert_with(|| error.to_string());
            let reason = if error.is_retryable() {
                INTERRUPTED_REASON
            } else {
                UNCONFIRMED_REASON
            };
            ItemImportResult::new(Outcome::Refused, reason)
        });
        self.results.push(result);
    }
}

/// Options of an import.
#[derive(Clone, Debug)]
pub struct ImportOptions {
    /// Whether existing items that differ are overwritten.
    pub overwrites: bool,
    /// Change message that is recorded in the history of each imported config.
    pub message: String,
    /// The registry for which the import records the last-synced state; `None` for a source that is not a
    /// registry, such as a zip file.
    pub registry: Option<RegistryAddress>,
    /// The log index from before the source was read. An item that was synced later is not written.
    pub since: Option<u64>,
    /// Whether to ignore the last-synced state, so that local changes since the last sync are treated like
    /// any other difference.
    pub ignores_base: bool,
    /// The user who runs the import, and the request options, such as dry run.
    pub caller: Caller,
    /// State that the user, role and permission items of this import share.
    pub accounts: Arc<AccountImportState>,
    /// The environment-specific keys that the configs of a file may change.
    pub confirmations: Arc<planner::Confirmations>,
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
fn owning_config(item: &Item) -> Option<&ItemName> {
    match item {
        Item::Config(it) => Some(&it.name),
        Item::Gray(it) => Some(&it.config.name),
        _ => None,
    }
}

/// Writes imported items through the service layer.
#[derive(Debug)]
pub struct Importer {
    /// Imports users, roles and permissions.
    pub access: Arc<Access>,
    /// Imports all other items, and stores their sync bases.
    pub sync: Arc<SyncDependencies>,
}

impl Importer {
    /// Topics of import warnings that do not apply, because the settings of this node already cover them.
    pub fn suppressed_warning_topics(&self) -> Vec<Topic> {
        let mut met = match self.sync.registry.health_checks() {
            // If all health checks are off, the general warning already covers HTTP checks.
            HealthChecks::Off => vec![Topic::HttpChecks],
            HealthChecks::Tcp => vec![Topic::HealthChecks],
            HealthChecks::All => vec![Topic::HealthChecks, Topic::HttpChecks],
        };
        if self.access.requires_auth(ApiArea::Applications) {
            met.push(Topic::Logins);
        }
        if validate::allows_any_characters() {
            met.push(Topic::CheckedNames);
        }
        met
    }

    /// Imports items, and returns a result for each.
    ///
    /// # Errors
    /// The sync bases cannot be read. Or applications must log in, and an administrator would have a publicly known
    /// password. Or the client may have given up. In all cases, none of the items is written.
    pub fn import<'a>(
        &'a self,
        items: Vec<Item>,
        options: &'a ImportOptions,
    ) -> BoxFuture<'a, Result<ImportedBatch>> {
        Box::pin(async move {
            Box::pin(self.check_imported_administrators(&items, options)).await?;
            let options = &ImportOptions {
                caller: self.sync.configs.log.begin_import(&options.caller).await?,
                ..options.clone()
            };
            let tracking = retry_if_unwritten(|| self.track(&items, options)).await?;
            let mut done = self.import_all(items, tracking.as_ref(), options).await;
            if let Some(tracking) = tracking.filter(|_| !options.caller.release_options.is_dry_run)
                && let Err(error) = retry_if_unwritten(|| tracking.finish()).await
            {
                done.interruption.get_or_insert_with(|| error.to_string());
            }
            Ok(done)
        })
    }

    async fn import_all(
        &self,
        items: Vec<Item>,
        tracking: Option<&Tracking>,
        options: &ImportOptions,
    ) -> ImportedBatch {
        let count = items.len();
        let mut done = ImportedBatch::default();
        let mut items = items.into_iter().peekable();
        while let Some(first) = items.next_if(|_| done.interruption.is_none()) {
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
                for item in group {
                    done.push(retry_if_unwritten(|| self.import_one(item.clone(), tracking, options)).await);
                }
                done
            });
            for one in join_all(groups).await.into_iter().flatten() {
                done.record(one);
            }
        }
        let skipped = ItemImportResult::new(Outcome::Refused, INTERRUPTED_REASON);
        done.results.resize(count, skipped);
        done
    }

    async fn import_one(
        &self,
        item: Item,
        tracking: Option<&Tracking>,
        options: &ImportOptions,
    ) -> Result<ItemImportResult> {
        if let Some(kept) = self.keep_ai_entry(&item, tracking, options) {
            return Ok(kept);
        }
        let ai_note = ai_entries::describe_ai_config(&item);
        let without_beta = match &item {
            Item::Config(it) if it.has_no_beta => Some(it.name.clone()),
            _ => None,
        };
        let done = async {
            let mut done = match tracking {
                Some(tracking) => self.import_tracked(item, tracking, options).await?,
                None => self.write_item(item, options).await?,
            };
            if let Some(note) = ai_note
                && matches!(done.outcome, Outcome::Created | Outcome::Changed)
            {
                done.why =
                    Vec::from_iter([note, done.why].into_iter().filter(|it| !it.is_empty())).join("; ");
            }
            if let Some(name) = without_beta
                && let Some(stopped) = self.stop_beta(&name, tracking, options).await?
            {
                done.outcome = if done.outcome == Outcome::Refused {
                    done.outcome
                } else {
                    stopped.outcome
                };
                done.why = Vec::from_iter([done.why, stopped.why].into_iter().filter(|it| !it.is_empty()))
                    .join("; ");
            }
            Ok(done)
        };
        match done.await {
            Err(Error::CasMismatch) => Ok(ItemImportResult::new(Outcome::Kept, CHANGED_CONCURRENTLY)),
            Err(error) if error.reason() == Some(Reason::NameTaken) => {
                Ok(ai_entries::kept(error.to_string()))
            }
            Err(error) if !error.is_transient() => Ok(ItemImportResult {
                reason: error.reason(),
                ..ItemImportResult::new(Outcome::Refused, error.to_string())
            }),
            done => done,
        }
    }

    /// Writes an item if it is missing, or if it differs and the policy allows it.
    async fn write_item(&self, item: Item, options: &ImportOptions) -> Result<ItemImportResult> {
        match item {
            Item::Namespace(it) => self.import_namespace(it, options).await,
            Item::Config(it) => self.sync.import_config(*it, options).await,
            Item::Gray(it) => self.sync.import_gray_version(*it, options).await,
            Item::User(it) => self.import_user(&it, options).await,
            Item::Role(it) => self.import_role(&it, options).await,
            Item::Permission(it) => self.import_permission(&it, options).await,
            Item::Service(it) => self.sync.import_service(it, options).await,
            Item::Instance(it) => self.sync.import_instance(it, options).await,
            Item::Link(link) => self.import_link(&link, options).await,
            Item::Resource(it) => Box::pin(self.import_resource(*it, options)).await,
        }
    }

    async fn import_namespace(&self, it: Namespace, options: &ImportOptions) -> Result<ItemImportResult> {
        let Namespace {
            id,
            name,
            description,
            is_implicit,
        } = it;
        let known = NamespaceId::new(&id);
        if known.is_default() {
            return Ok(Outcome::Equal.into());
        }
        let known = self.sync.namespaces.get(known.as_public_str()).ok();
        // Most export files contain only the namespace ID, without a name or description.
        if let Some(known) = known.as_ref().filter(|_| name == id && description.is_empty()) {
            return Ok(if is_implicit || known.name == id {
                Outcome::Equal.into()
            } else {
                ItemImportResult::new(
                    Outcome::Equal,
                    format!("the existing namespace is named {}", known.name),
                )
            });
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
                    .sync
                    .namespaces
                    .create(&id, &name, &description, &options.caller)
                    .await
                    .map(|()| Outcome::Created.into())
                {
                    // Create the namespace with its ID as its name; without it, its configs would be visible
                    // only to users who know the ID.
                    Err(Error::NamespaceIllegal(reason)) if name != id => {
                        self.sync
                            .namespaces
                            .create(
                                &id,
                                &id,
                                &description,
                                &Caller {
                                    sync_guard: None,
                                    ..options.caller.clone()
                                },
                            )
                            .await?;
                        let reason = format!("the namespace was created with its ID as its name: {reason}");
                        Ok(ItemImportResult::new(Outcome::Created, reason))
                    }
                    done => done,
                }
            }
            ImportStep::Write(outcome) => {
                let write = self
                    .sync
                    .namespaces
                    .update(&id, &name, &description, &options.caller);
                options.write_unless_dry_run(outcome, write).await
            }
        }
    }
}
