//! `rnacos import …`: imports the data of another registry.
//!
//! A source produces a stream of items. They are sent in batches to the server, which returns a result for each.
//! Afterwards the MD5s of all configs are compared.

pub(crate) mod report;
pub(crate) mod sources;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;
use tokio::sync::mpsc::{self, Receiver};

use self::report::{add_failed_check, output};
use self::sources::ImportOrigin;
use crate::arguments::import::{ImportCommand, MigrationOptions};
use crate::last_synced::{self, NamedRegistry};
use crate::progress::{Progress, Unit};
use crate::{CommandResult, Context, Failure};
use client::{Client, ClientError, Reason};
use domain::api::promotion::{RestoreRequest, Selection};
use domain::follow::{RegistryId, resembling_registries};
use domain::model::validate;
use migration::account_batches;
use migration::batcher::{Batch, ImportBatcher, ImportFilter};
use migration::item::{Item, ItemName, SourceEvent, namespace_or_public};
use migration::notice::Topic;
use migration::report::{ImportResultsJson, ItemImportResult, Outcome, Report, UNCONFIRMED_REASON};
use migration::source::SourceError;
use settings::Settings;

/// The server's import route.
const IMPORT_API_PATH: &str = "/v3/console/rnacos/import";
/// The largest request that the server accepts. A large item has a request of its own.
const REQUEST_BYTES_MAX: usize = 32 << 20;
/// Number of attempts for a request that was not executed. A new leader is elected within two seconds.
const REQUEST_ATTEMPTS_MAX: u32 = 5;

/// The names of the final checks in a report.
pub(crate) const MD5_CHECK: &str = "comparison of the MD5s";
pub(crate) const TARGET_ONLY_CHECK: &str = "scan for items that exist only in the target registry";

/// The results of a request, and the failure that has interrupted it.
struct SentBatch {
    results: Vec<ItemImportResult>,
    interruption: Option<Failure>,
}

pub(super) async fn run(command: ImportCommand, settings: &Settings) -> CommandResult {
    let confirmed_keys = match &command {
        ImportCommand::Zip { confirm_key, .. } if !confirm_key.is_empty() => {
            Some(json!(confirm_key).to_string())
        }
        _ => None,
    };
    let (origin, how, filter) = source_and_options(command)?;
    let mut context = Context::open(&how.server, settings)?;
    if let ImportOrigin::Zip { namespace, .. } = &origin
        && !context.forces_namespace
    {
        crate::typo_hints::check_new_namespace(&mut context.client, namespace).await?;
    }
    if let ImportOrigin::Zip { file, namespace, .. } = &origin
        && !plans_files(&mut context.client, namespace).await?
    {
        let source = migration::archive::source_namespace(file);
        crate::namespace_keys::check_copy(&mut context, source.as_ref(), namespace, "").await?;
        if migration::archive::has_foreign_dubbo_configs(file, namespace) {
            return Err(Failure::Failed(
                "nothing was changed: the file has Dubbo's mappings or metadata of another namespace, and a node of 0.9 \
                 would import them; upgrade the node, or use its command line"
                    .to_owned(),
            ));
        }
    }
    if !context.forces_namespace {
        origin.check_namespaces(&filter).await?;
    }
    if !how.dry_run {
        context.confirm_write(&format!("import {origin}"))?;
    }
    let mut import = Import {
        client: context.client,
        message: format!("from {origin}"),
        registry: NamedRegistry::default(),
        since: None,
        ignores_base: how.ignore_base,
        filter,
        confirmed_keys,
        satisfied_topics: Vec::new(),
    };
    if import.filter.includes_users() {
        Box::pin(import.check_administrators(&origin, &how)).await?;
    }
    // A zip file is often an export for another environment, so it has no sync base.
    if !matches!(origin, ImportOrigin::Zip { .. }) {
        import.select_base(&origin, &how).await?;
    }
    if how.aborts_on_conflict() {
        let planned = import.import_all(&origin, &how, true).await?;
        if how.dry_run || planned.has_conflicts_or_rejections() || planned.is_incomplete() {
            let is_no = planned.has_conflicts_or_rejections() || planned.is_incomplete();
            return Ok(output(&planned, context.json, true).with_failure_exit_code(is_no));
        }
    }
    let mut report = import.import_all(&origin, &how, how.dry_run).await?;
    if !how.dry_run && report.abort_reason.is_none() {
        match config_md5s(&mut import.client, &report).await {
            Ok(here) => report.compare_with_target(|name| here.get(name)),
            Err(error) => add_failed_check(&mut report, MD5_CHECK, &error),
        }
    }
    let is_incomplete = report.is_incomplete();
    Ok(output(&report, context.json, how.dry_run).with_failure_exit_code(is_incomplete))
}

/// Whether the server protects the environment-specific keys from the contents of files. A node of 0.9 does not.
async fn plans_files(client: &mut Client, namespace: &str) -> Result<bool, Failure> {
    let request = RestoreRequest {
        source_namespace_id: namespace.to_owned(),
        target_namespace_id: namespace.to_owned(),
        configs: Vec::new(),
        selection: Selection::All,
        confirmed_keys: Vec::new(),
        at_ms: None,
    };
    Ok(client.plan_restore(request, &[]).await?.is_some())
}

/// Extracts the source, the options and the item filter from the command.
fn source_and_options(
    command: ImportCommand,
) -> Result<(ImportOrigin, MigrationOptions, ImportFilter), Failure> {
    let (origin, how, namespaces, decrypts) = match command {
        ImportCommand::Nacos {
            remote,
            namespaces,
            decrypt,
            how,
        } => (ImportOrigin::nacos(&remote)?, how, namespaces, decrypt),
        ImportCommand::Mysql {
            database,
            remote_user,
            remote_password,
            timezone,
            how,
        } => (
            ImportOrigin::mysql(database, remote_user, remote_password, timezone.as_deref())?,
            how,
            Vec::new(),
            false,
        ),
        ImportCommand::Sql {
            file,
            database,
            timezone,
            how,
        } => (
            ImportOrigin::sql(file, database, timezone.as_deref())?,
            how,
            Vec::new(),
            false,
        ),
        ImportCommand::RNacos { remote, how } => (ImportOrigin::r_nacos(&remote)?, how, Vec::new(), false),
        ImportCommand::Zip {
            file,
            namespace,
            decrypt,
            entries,
            confirm_key: _,
            how,
        } => (
            ImportOrigin::Zip {
                file,
                namespace,
                entries,
            },
            how,
            Vec::new(),
            decrypt,
        ),
    };
    let wanted = ImportFilter::new(namespaces.iter().map(String::as_str), how.without_users);
    Ok((origin, how, wanted.with_decryption(decrypts)))
}

struct Import {
    client: Client,
    message: String,
    registry: NamedRegistry,
    /// The revision of the sync base before the source was read.
    since: Option<String>,
    ignores_base: bool,
    filter: ImportFilter,
    /// The environment-specific keys that a zip file may change, as a JSON array.
    confirmed_keys: Option<String>,
    /// Topics of the import notices to suppress, because the server's settings already meet their requirements.
    satisfied_topics: Vec<Topic>,
}

impl Import {
    /// Sends the administrators in a dry run. Sources yield them last, but the server may refuse the whole import
    /// because of them.
    async fn check_administrators(
        &mut self,
        origin: &ImportOrigin,
        how: &MigrationOptions,
    ) -> Result<(), Failure> {
        let params = self.batch_params(how, true);
        for batch in account_batches::split(origin.administrators().await?, true) {
            if let Some(failure) = self.send(batch, &params).await?.interruption {
                return Err(failure);
            }
        }
        Ok(())
    }

    fn batch_params(&self, how: &MigrationOptions, dry_run: bool) -> [(&'static str, &'static str); 3] {
        let policy = if how.overwrites() { "OVERWRITE" } else { "SKIP" };
        [
            ("policy", policy),
            ("ignoreBase", if self.ignores_base { "true" } else { "false" }),
            ("dryRun", if dry_run { "true" } else { "false" }),
        ]
    }

    /// Selects the sync base of the source, after comparing the source with the bases of other addresses.
    async fn select_base(&mut self, origin: &ImportOrigin, how: &MigrationOptions) -> Result<(), Failure> {
        let address = origin.to_string();
        let stored = last_synced::read(&mut self.client).await?;
        let id = RegistryId::from_address(&address);
        let mut others = stored.unwrap_or_default();
        others
            .retain(|it| it.registry != id && self.filter.includes_namespace(it.key.namespace_id().as_str()));
        let md5s = origin.config_md5s(&self.filter, &others).await?;
        self.registry = NamedRegistry::new(
            &address,
            how,
            &resembling_registries(&others, |key| *md5s.get(key)?),
        );
        match self
            .registry
            .select_base(&mut self.client, !how.dry_run, false)
            .await
        {
            // The import request opens the base itself, or reports the missing permission.
            Err(ClientError::NotAllowed(_)) => {}
            selected => self.since = Some(selected?.revision.to_string()),
        }
        Ok(())
    }

    /// Runs one import pass over the entire source.
    async fn import_all(
        &mut self,
        origin: &ImportOrigin,
        how: &MigrationOptions,
        dry_run: bool,
    ) -> Result<Report, Failure> {
        // Read first: an item that a running sync copies in the meantime would look as if the source had deleted it.
        let inventory = if self.registry.address.is_empty() {
            None
        } else {
            Some(self.registry.inventory(&mut self.client).await)
        };

        let (sender, receiver) = mpsc::channel(origin.read_ahead_items());
        let wanted = self.filter.clone();
        let mut intake = ImportBatcher::new(wanted.clone(), Report::with_rule(how.difference_rule()));
        let taking = self.import_items(receiver, &mut intake, how, dry_run);
        let (read, taken) = tokio::join!(Box::pin(origin.read(&wanted, sender)), Box::pin(taking));
        // If the server rejects the import, the task that reads the source only sees a closed channel, so the server's
        // error is checked first.
        let advice = "relax the approval rule first, and restore it after the import";
        let taken = taken.map_err(|failure| crate::error_hints::replace_propose_hint(failure, advice));
        let copied = taken.and(read);

        match inventory.filter(|_| copied.is_ok()) {
            Some(Ok(inventory)) => {
                intake.report_missing_items(&inventory, matches!(origin, ImportOrigin::LiveServer(..)));
            }
            Some(Err(error)) => add_failed_check(&mut intake.report, TARGET_ONLY_CHECK, &error),
            None => {}
        }
        finish_report(copied, intake.report)
    }

    async fn import_items(
        &mut self,
        mut found: Receiver<SourceEvent>,
        intake: &mut ImportBatcher,
        how: &MigrationOptions,
        dry_run: bool,
    ) -> Result<(), Failure> {
        let progress = Progress::new(None, Unit::Items);
        let how = self.batch_params(how, dry_run);
        // While the server writes a batch, the next one is read.
        let (batches, full) = mpsc::channel(1);
        let taken = &mut *intake;
        let reading = async move {
            while let Some(found) = found.recv().await {
                let is_item = matches!(found, SourceEvent::Item(_));
                if let Some(batch) = taken.push_event(found)
                    && batches.send(batch).await.is_err()
                {
                    return;
                }
                if is_item {
                    progress.increment();
                }
            }
            for batch in taken.flush_remaining(dry_run) {
                if batches.send(batch).await.is_err() {
                    return;
                }
            }
        };
        let mut written = Vec::new();
        let (sent, ()) = tokio::join!(self.send_batches(full, &how, &mut written), reading);
        for (shown, results) in written {
            intake.record_results(shown, results);
        }
        intake.report.notices.remove(&self.satisfied_topics);
        sent
    }

    /// Sends batches until there are no more. Collects the names and results of all items.
    async fn send_batches(
        &mut self,
        mut batches: Receiver<Batch>,
        how: &[(&str, &str)],
        written: &mut Vec<(Vec<String>, Vec<ItemImportResult>)>,
    ) -> Result<(), Failure> {
        while let Some(batch) = batches.recv().await {
            let (items, shown) = batch.into_parts();
            let sent = self.send(items, how).await?;
            written.push((shown, sent.results));
            if let Some(failure) = sent.interruption {
                return Err(failure);
            }
        }
        Ok(())
    }

    /// Sends one batch. An error means that the server has not executed it.
    async fn send(&mut self, items: Vec<Item>, how: &[(&str, &str)]) -> Result<SentBatch, Failure> {
        let json = serde_json::to_vec(&items).map_err(|error| Failure::Failed(error.to_string()))?;
        let refuse_all = |reason: &str, interruption| SentBatch {
            results: vec![ItemImportResult::new(Outcome::Refused, reason); items.len()],
            interruption,
        };
        if json.len() > REQUEST_BYTES_MAX {
            let reason = format!("the item is too large ({} MiB)", json.len() >> 20);
            return Ok(refuse_all(&reason, None));
        }
        let params = [
            how,
            &[("message", self.message.as_str())],
            &self.registry.params(),
            self.since.as_deref().map(|since| ("since", since)).as_slice(),
            self.confirmed_keys
                .as_deref()
                .map(|keys| ("confirmedKeys", keys))
                .as_slice(),
        ]
        .concat();
        let mut attempt = 1;
        let response = loop {
            match self
                .client
                .post_import_items(IMPORT_API_PATH, &params, json.clone())
                .await
            {
                Ok(response) => break response,
                // A second attempt would report the items that this one has written as unchanged.
                Err(error @ ClientError::Unreachable(_))
                    if error.reason() != Some(Reason::ConnectionFailed)
                        && !how.contains(&("dryRun", "true")) =>
                {
                    return Ok(refuse_all(UNCONFIRMED_REASON, Some(error.into())));
                }
                Err(error) if attempt == REQUEST_ATTEMPTS_MAX || !error.is_transient() => {
                    return Err(error.into());
                }
                Err(_) => tokio::time::sleep(std::time::Duration::from_secs(1)).await,
            }
            attempt += 1;
        };
        // The topics are untyped, because a newer server may return some that this client does not know.
        let response: ImportResultsJson<serde_json::Value> = serde_json::from_value(response)
            .map_err(|error| Failure::Failed(format!("failed to parse the response: {error}")))?;
        let met = response.met.into_iter();
        self.satisfied_topics = met
            .filter_map(|topic| serde_json::from_value(topic).ok())
            .collect();
        Ok(SentBatch {
            results: response.results,
            interruption: response.broken_off.map(Failure::Failed),
        })
    }
}

/// Completes the report of a pass with its result, which is an error if it ended prematurely.
///
/// # Errors
/// The pass failed before it had handled any item.
pub(crate) fn finish_report(copied: Result<(), Failure>, mut report: Report) -> Result<Report, Failure> {
    match copied {
        Err(error) if report.is_empty() => Err(error),
        copied => {
            report.abort_reason = copied.err().map(|error| error.to_string());
            Ok(report)
        }
    }
}

/// Returns the MD5s of the server's configs in the namespaces that the report covers.
pub(crate) async fn config_md5s(
    client: &mut Client,
    report: &Report,
) -> client::Result<BTreeMap<ItemName, String>> {
    let namespaces: BTreeSet<_> = report.md5s.keys().map(|name| &name.namespace).collect();
    let mut there = BTreeMap::new();
    for namespace in namespaces {
        let configs = match client.configs(namespace_or_public(namespace), "", "").await {
            // The server has rejected the configs of this namespace too.
            Err(ClientError::Refused(_)) if validate::namespace_id(namespace).is_err() => continue,
            configs => configs?,
        };
        for config in configs {
            let name = ItemName::new(namespace, &config.group, &config.data_id);
            there.insert(name, config.md5().to_owned());
        }
    }
    Ok(there)
}

/// Converts the result of reading a source. A closed channel is not an error here, because the receiver reports the
/// cause.
pub(crate) fn ignore_closed_channel(read: Result<(), SourceError>) -> Result<(), Failure> {
    match read {
        Ok(()) | Err(SourceError::Stopped) => Ok(()),
        Err(SourceError::Client(error)) => Err(error.into()),
        Err(error) => Err(Failure::Failed(error.to_string())),
    }
}
