//! `rnacos import …`: imports the data of another registry.
//!
//! A source produces a stream of items. They are sent in batches to the server, which returns a result for each.
//! Afterwards the MD5s of all configs are compared.

pub(crate) mod report;
pub(crate) mod sources;

use std::collections::{BTreeMap, BTreeSet};

use tokio::sync::mpsc::{self, Receiver};

use self::report::{output, print_conflicts};
use self::sources::ImportOrigin;
use crate::arguments::import::{ConflictPolicyArg, ImportCommand, MigrationOptions};
use crate::last_synced::{self, NamedRegistry};
use crate::output::warn;
use crate::progress::{Progress, Unit};
use crate::{CommandResult, Context, Failure};
use client::{Client, ClientError};
use domain::follow::{RegistryId, resembling_registries};
use engine::settings::Settings;
use migration::batcher::{Batch, ImportBatcher, ImportFilter};
use migration::item::{Item, ItemName, SourceEvent, namespace_or_public};
use migration::notice::Topic;
use migration::report::{ImportResultsJson, ItemImportResult, Outcome, Report};
use migration::source::SourceError;

/// The server's import route.
const IMPORT_API_PATH: &str = "/v3/console/rnacos/import";
/// The largest request that the server accepts. A large item has a request of its own.
const REQUEST_BYTES_MAX: usize = 32 << 20;
/// Number of attempts for a request. A new leader is elected within two seconds.
const REQUEST_ATTEMPTS_MAX: u32 = 5;

pub(super) async fn run(command: ImportCommand, settings: &Settings) -> CommandResult {
    let (origin, how, filter) = source_and_options(command)?;
    let mut context = Context::open(&how.server, settings)?;
    if let ImportOrigin::Zip { namespace, .. } = &origin
        && !context.forces_namespace
    {
        crate::typo_hints::check_new_namespace(&mut context.client, namespace).await?;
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
        satisfied_topics: Vec::new(),
    };
    if import.filter.includes_users() {
        Box::pin(import.check_administrators(&origin, how.policy)).await?;
    }
    // A zip file is often an export for another environment, so it has no sync base.
    if !matches!(origin, ImportOrigin::Zip { .. }) {
        import.select_base(&origin, &how).await?;
    }
    if how.policy == ConflictPolicyArg::Abort {
        let planned = import.import_all(&origin, &how, true).await?;
        if how.dry_run || planned.has_conflicts_or_rejections() || planned.is_incomplete() {
            let is_no = planned.has_conflicts_or_rejections() || planned.is_incomplete();
            return Ok(output(&planned, context.json, true).with_failure_exit_code(is_no));
        }
    }
    let mut report = import.import_all(&origin, &how, how.dry_run).await?;
    let is_whole = matches!(origin, ImportOrigin::LiveServer(..)) && report.abort_reason.is_none();
    if is_whole || !how.dry_run {
        let here = match config_md5s(&mut import.client, &report).await {
            // An imported administrator closes the admin API to this command.
            Err(ClientError::NotAllowed(reason)) if !how.dry_run => {
                warn(format_args!(
                    "the imported configs were not compared with the source: {reason}"
                ));
                return Ok(
                    output(&report, context.json, false).with_failure_exit_code(report.is_incomplete())
                );
            }
            listed => listed.inspect_err(|_| print_conflicts(&report))?,
        };
        if !how.dry_run {
            report.compare_with_target(|name| here.get(name));
        }
        if is_whole {
            report.add_target_only_configs(here.into_keys());
            let instances = persistent_instance_labels(&mut import.client, &report).await;
            let instances = instances.inspect_err(|_| print_conflicts(&report))?;
            report.add_target_only_instances(instances);
        }
    }
    let is_incomplete = report.is_incomplete();
    Ok(output(&report, context.json, how.dry_run).with_failure_exit_code(is_incomplete))
}

/// The server's persistent instances in the namespaces that were read from the source.
async fn persistent_instance_labels(client: &mut Client, report: &Report) -> Result<Vec<String>, Failure> {
    let mut labels = Vec::new();
    for namespace in &report.namespaces {
        let listed = client
            .all_services(namespace_or_public(namespace), client::Product::Own)
            .await?;
        for instance in listed.instances {
            if instance.ephemeral == Some(false) {
                let service = ItemName::new(namespace, &instance.group, &instance.service);
                labels.push(migration::item::instance_label(
                    &service,
                    &instance.ip,
                    instance.port,
                ));
            }
        }
    }
    Ok(labels)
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
    /// Topics of the import notices to suppress, because the server's settings already meet their requirements.
    satisfied_topics: Vec<Topic>,
}

impl Import {
    /// Sends the administrators in a dry run. Sources yield them last, but the server may refuse the whole import
    /// because of them.
    async fn check_administrators(
        &mut self,
        origin: &ImportOrigin,
        policy: ConflictPolicyArg,
    ) -> Result<(), Failure> {
        let administrators = origin.administrators().await?;
        if !administrators.is_empty() {
            self.send(administrators, &self.batch_params(policy, true))
                .await?;
        }
        Ok(())
    }

    fn batch_params(&self, policy: ConflictPolicyArg, dry_run: bool) -> [(&'static str, &'static str); 3] {
        let policy = match policy {
            ConflictPolicyArg::Overwrite => "OVERWRITE",
            ConflictPolicyArg::Abort | ConflictPolicyArg::Skip => "SKIP",
        };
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
        let (sender, receiver) = mpsc::channel(origin.read_ahead_items());
        let wanted = self.filter.clone();
        let taking = self.import_items(receiver, how.policy, dry_run);
        let (read, taken) = tokio::join!(Box::pin(origin.read(&wanted, sender)), Box::pin(taking));
        // If the server rejects the import, the task that reads the source only sees a closed channel, so the server's
        // error is checked first.
        let advice = "relax the approval rule first, and restore it after the import";
        finish_report(
            read,
            taken.map_err(|failure| crate::error_hints::replace_propose_hint(failure, advice))?,
        )
    }

    async fn import_items(
        &mut self,
        mut found: Receiver<SourceEvent>,
        policy: ConflictPolicyArg,
        dry_run: bool,
    ) -> Result<Report, Failure> {
        let progress = Progress::new(None, Unit::Items);
        let mut intake = ImportBatcher::new(self.filter.clone(), Report::default());
        let how = self.batch_params(policy, dry_run);
        // While the server writes a batch, the next one is read.
        let (batches, full) = mpsc::channel(1);
        let taken = &mut intake;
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
            for batch in taken.flush_remaining() {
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
        sent.inspect_err(|_| print_conflicts(&intake.report))?;
        intake.report.notices.remove(&self.satisfied_topics);
        Ok(intake.report)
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
            written.push((shown, self.send(items, how).await?));
        }
        Ok(())
    }

    async fn send(
        &mut self,
        items: Vec<Item>,
        how: &[(&str, &str)],
    ) -> Result<Vec<ItemImportResult>, Failure> {
        let json = serde_json::to_vec(&items).map_err(|error| Failure::Failed(error.to_string()))?;
        if json.len() > REQUEST_BYTES_MAX {
            let reason = format!("the item is too large ({} MiB)", json.len() >> 20);
            return Ok(vec![ItemImportResult::new(Outcome::Refused, reason); items.len()]);
        }
        let params = [
            how,
            &[("message", self.message.as_str())],
            &self.registry.params(),
            self.since.as_deref().map(|since| ("since", since)).as_slice(),
        ]
        .concat();
        let mut attempt = 1;
        let response = loop {
            match self
                .client
                .post_extension_json(IMPORT_API_PATH, &params, json.clone())
                .await
            {
                Ok(response) => break response,
                // Retrying is safe: items that were already written are now reported as equal.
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
        Ok(response.results)
    }
}

/// Completes the report of an import pass with the result of reading the source, which may have ended prematurely.
///
/// # Errors
/// The source failed before producing any item.
pub(crate) fn finish_report(read: Result<(), Failure>, mut report: Report) -> Result<Report, Failure> {
    match read {
        Err(error) if report.is_empty() => Err(error),
        read => {
            report.abort_reason = read.err().map(|error| error.to_string());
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
        for config in client.configs(namespace_or_public(namespace), "", "").await? {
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
