//! Detects that Nacos was used again after its database was imported, for example after a trial of this server.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use super::initial::initial_options;
use super::{ImportJobs, ImportSource, Outcome};
use crate::follow::RegistryAddress;
use domain::follow::SyncKey;
use domain::model::{ConfigKey, Md5};
use domain::state::Reader;
use engine::cluster::BoxFuture;
use engine::error::{Error, Result};
use migration::item::ItemName;
use migration::report::Report;
use settings::InitialData;

/// Time after which a database counts as unreachable. It is usually shut down after a migration.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The MD5 that each config had in this cluster when it was last imported.
type ImportedConfigs = HashMap<ConfigKey, Md5>;

/// Config changes in the Nacos database that this cluster does not have.
#[derive(Clone, Debug)]
pub struct UnimportedChanges {
    /// Names the database and one of the changes.
    pub description: String,
    /// Whether the database was changed after the last publish in this cluster, so that Nacos was in use more recently.
    pub is_database_newer: bool,
}

impl ImportJobs {
    /// Compares the Nacos database with what was imported from it. `None` if it has no other config changes, or if
    /// `data` is no database.
    ///
    /// # Errors
    /// The database cannot be read, or this node has no leader.
    pub fn find_unimported_changes<'a>(
        &'a self,
        data: &'a InitialData,
    ) -> BoxFuture<'a, Result<Option<UnimportedChanges>>> {
        Box::pin(async move {
            let Some(source) = ImportSource::initial_database(data).map_err(Error::Invalid)? else {
                return Ok(None);
            };
            let name = source.to_string();
            let options = initial_options(&source);

            // Version 0.6 stored no sync base. Without one, the changes in this cluster would look like newer data.
            let follow = &self.importer.sync.follow;
            let database = options.registry.as_ref().map(RegistryAddress::id);
            let mut bases = follow.load_last_synced_state().await?;
            bases.retain(|base| Some(base.registry) == database);
            if bases.is_empty() {
                return Ok(None);
            }
            let imported: ImportedConfigs = bases
                .into_iter()
                .filter_map(|base| match base.key {
                    SyncKey::Config(key) => Some((key, base.md5s.local)),
                    _ => None,
                })
                .collect();

            let database_change_ms = tokio::time::timeout(RESPONSE_TIMEOUT, source.newest_config_change_ms())
                .await
                .map_err(|elapsed| Error::Unavailable(elapsed.to_string()))?
                .map_err(|error| Error::Unavailable(error.to_string()))?;
            let report = self.preview_unlisted(source, options).await?;

            let state = &follow.state;
            let example =
                first_written_config(&report).or_else(|| first_deleted_config(&report, &imported, state));
            Ok(example.map(|example| UnimportedChanges {
                description: format!("{name} has changes that were never imported, such as {example}"),
                is_database_newer: database_change_ms > newest_own_publish_ms(&imported, state),
            }))
        })
    }
}

fn first_written_config(report: &Report) -> Option<String> {
    let mut items = report.items().iter();
    let written = items.find(|(item, result)| {
        item.starts_with("config ") && matches!(result.outcome, Outcome::Created | Outcome::Changed)
    });
    written.map(|(item, _)| item.clone())
}

/// An imported config that this cluster still serves as it was, and that the database does not have.
fn first_deleted_config(report: &Report, imported: &ImportedConfigs, state: &Reader) -> Option<String> {
    let in_database: HashSet<ConfigKey> = report.md5s.keys().map(ItemName::config_key).collect();
    let deleted = imported.iter().filter(|(key, md5)| {
        !in_database.contains(*key) && state.get(key).is_some_and(|entry| entry.md5 == **md5)
    });
    deleted
        .map(|(key, _)| ItemName::new(key.public_namespace(), key.group(), key.data_id()))
        .min()
        .map(|name| format!("config {name} (deleted)"))
}

/// The time of the newest content that was published in this cluster instead of being imported from the database.
fn newest_own_publish_ms(imported: &ImportedConfigs, state: &Reader) -> Option<i64> {
    let mut keys = Vec::new();
    for namespace in state.config_namespaces() {
        state.for_each_key(&namespace, |key| keys.push(key.clone()));
    }

    let entries = keys.iter().filter_map(|key| state.get(key));
    let own = entries.filter(|entry| imported.get(&entry.key) != Some(&entry.md5));
    own.map(|entry| entry.modified_ms).max()
}
