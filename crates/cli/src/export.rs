//! `rnacos export …`: exports the data of an rnacos server to a file or to another registry.

mod accounts;
mod backup_items;
mod prompts_and_skills;
mod r_nacos_file;
mod remote_only;
mod secrets;
mod sync_bases;
mod synced;
mod target;

use std::io::Write as _;
use std::path::Path;

use tokio::sync::mpsc::{self, Receiver};

use self::remote_only::{LocalItems, Pruning, RemoteOnlyScan};
use self::secrets::SecretFilter;
use self::sync_bases::ExportBase;
use self::synced::{Clients, SyncedExport};
use self::target::TargetRegistry;
use crate::arguments::import::{ExportCommand, ExportSecretsArgs, MigrationOptions, RemoteRegistryArgs};
use crate::import::report::{add_failed_check, output};
use crate::import::sources::{remote_credentials, remote_registry_route};
use crate::import::{MD5_CHECK, config_md5s, finish_report, ignore_closed_channel};
use crate::progress::{Progress, Unit};
use crate::{CommandResult, Context, Failure, Output};
use client::{Client, ClientError, StreamedResponse, Transport, is_cipher_data_id};
use domain::kinds::{CopyOperation, CopyPolicy, StorageLocation, StoredKind};
use engine::terminal::print_error;
use migration::batcher::ImportFilter;
use migration::difference::DifferenceRule;
use migration::item::{Item, SkippedItem, SourceEvent};
use migration::live_server::{self, SourceProduct};
use migration::notice::Topic;
use migration::report::{ItemImportResult, Outcome, Report};
use migration::skipped_data;
use migration::sync::{RemoteRegistry, sync_key};
use settings::Settings;

/// Maximum number of items that have been read but not yet processed.
const READ_AHEAD_ITEMS: usize = 64;

pub(super) async fn run(command: ExportCommand, settings: &Settings) -> CommandResult {
    match command {
        ExportCommand::Zip {
            file,
            namespace,
            secrets,
            server,
        } => {
            let mut context = Context::read_only(&server, settings)?
                .check_namespaces(&[&namespace])
                .await?;
            crate::namespace::require_namespace(&mut context, &namespace).await?;
            let client = &mut context.client;
            crate::inheritance::warn_if_child(client, &namespace).await?;
            let mut excluded = items_excluded_from_zip(client, &namespace).await?;
            if secrets.resolve_secrets {
                secrets::write_resolved_zip(client, &namespace, &file).await?;
            } else {
                let params = [("namespaceId", namespace.as_str()), ("exportV2", "true")];
                save_download(
                    client
                        .request_streamed("/v3/admin/cs/config/export", &params)
                        .await?,
                    &file,
                )
                .await?;
                excluded.extend(secrets::configs_excluded_from_zip(client, &namespace).await?);
            }
            let mut message = format!(
                "exported the configs of namespace {namespace} to {}",
                file.display()
            );
            for skipped in excluded {
                message.push_str(&format!("\n- {skipped}"));
            }
            if ["/dev/stdout", "/dev/fd/1"]
                .map(Path::new)
                .contains(&file.as_path())
            {
                print_error(message);
                return Ok(Output::default());
            }
            Ok(Output::success(server.json, message))
        }
        ExportCommand::Nacos {
            remote,
            prune,
            yes,
            secrets,
            how: options,
        } => {
            let pruning = match (prune, yes) {
                (false, _) => Pruning::Off,
                (true, false) => Pruning::ExceptRunning,
                (true, true) => Pruning::IncludingRunning,
            };
            export_to_registry(
                &remote,
                &options,
                SourceProduct::Nacos,
                pruning,
                secrets,
                settings,
            )
            .await
        }
        ExportCommand::RNacos {
            remote,
            secrets,
            how: options,
        } if !is_server_address(&remote.at) => {
            r_nacos_file::export_to_file(Path::new(&remote.at), &options, secrets, settings).await
        }
        ExportCommand::RNacos {
            remote,
            secrets,
            how: options,
        } => {
            export_to_registry(
                &remote,
                &options,
                SourceProduct::RNacos,
                Pruning::Off,
                secrets,
                settings,
            )
            .await
        }
    }
}

/// Fails if a namespace has a parent, which no other registry can represent.
async fn check_no_child(source: &mut Client) -> Result<(), Failure> {
    let links = migration::links::listed_links(&source.namespaces().await?);
    migration::links::check_no_child(&links, |_| true).map_err(Failure::Failed)
}

/// Distinguishes a server address from a file name. An address has a scheme or a port.
fn is_server_address(destination: &str) -> bool {
    let host = destination.split('/').next().unwrap_or_default();
    let port = host.rsplit_once(':').map(|(_, port)| port.parse::<u16>());
    destination.contains("://") || matches!(port, Some(Ok(_)))
}

/// Saves a download. An existing file is replaced only when the new one is complete.
async fn save_download(mut streamed: StreamedResponse, file: &Path) -> Result<(), Failure> {
    let is_regular_file = file.symlink_metadata().is_ok_and(|metadata| metadata.is_file());
    let temp_file = file
        .parent()
        .filter(|_| is_regular_file)
        .map(tempfile::NamedTempFile::new_in);
    // Pipes and symlinks are written directly, as is a file in a directory where no temporary file can be created.
    let temp_file = temp_file.and_then(Result::ok);
    let path = temp_file.as_ref().map_or(file, |temp_file| temp_file.path());
    // Configs contain passwords. An existing file keeps its permissions.
    let mut options = storage::platform::private_file_options();
    let opened = options.write(true).create(true).truncate(true).open(path);
    let mut out = opened.map_err(Failure::file_error_mapper(file))?;
    crate::standard_streams::check_not_terminal(&out, &file.display().to_string())?;
    while let Some(chunk) = streamed.next_chunk().await? {
        out.write_all(&chunk).map_err(Failure::file_error_mapper(file))?;
    }
    // fsync(2) fails on pipes and devices.
    if out
        .metadata()
        .map_err(Failure::file_error_mapper(file))?
        .is_file()
    {
        out.sync_all().map_err(Failure::file_error_mapper(file))?;
    }
    let Some(temp_file) = temp_file else { return Ok(()) };
    let replaced = file.metadata().and_then(|old_metadata| {
        out.set_permissions(old_metadata.permissions())?;
        temp_file.persist(file).map_err(|failed| failed.error)
    });
    replaced.map(drop).map_err(Failure::file_error_mapper(file))
}

/// Lists the contents of a namespace other than configs, which a zip file does not include.
async fn items_excluded_from_zip(client: &mut Client, namespace: &str) -> Result<Vec<SkippedItem>, Failure> {
    let is_excluded = |kind: &StoredKind| {
        let is_config =
            *kind == StoredKind::Config || matches!(kind.storage_location(), StorageLocation::Groups(_));
        kind.is_namespaced() && !is_config && kind.copy_policy(CopyOperation::Export) == CopyPolicy::Copied
    };
    let excluded = StoredKind::ALL.iter().copied().filter(is_excluded);
    let excluded: Vec<_> = excluded
        .map(|kind| (kind, "a zip file can contain only configs"))
        .collect();
    Ok(skipped_data::skipped_namespace_data(client, namespace, CopyOperation::Export, &excluded).await?)
}

async fn export_to_registry(
    remote: &RemoteRegistryArgs,
    options: &MigrationOptions,
    kind: SourceProduct,
    pruning: Pruning,
    secrets: ExportSecretsArgs,
    settings: &Settings,
) -> CommandResult {
    let mut context = Context::read_only(&options.server, settings)?;
    check_no_child(&mut context.client).await?;
    let mut client = Client::new(
        Transport::with_route(remote_registry_route(remote)?, remote_credentials(remote)?)?
            .with_read_consistency(client::ReadConsistency::Linearizable),
    );
    let base = ExportBase::open(&mut context.client, &mut client, &remote.at, options).await?;
    if !base.exists() && !options.ignore_base && options.overwrites() {
        print_error(
            "warning: no earlier import or sync with the remote registry is recorded, so all remote items that \
             differ are overwritten, even if they are newer",
        );
    }
    let mut target = TargetRegistry::open(
        Clients {
            source: context.client,
            target: client,
        },
        kind,
    )
    .await?;
    if options.aborts_on_conflict() {
        let dry_run_report =
            copy_items_to_target(&base, &mut target, options, pruning, secrets, true).await?;
        if options.dry_run || dry_run_report.has_conflicts_or_rejections() || dry_run_report.is_incomplete() {
            let has_failed = dry_run_report.has_conflicts_or_rejections() || dry_run_report.is_incomplete();
            return Ok(output(&dry_run_report, context.json, true).with_failure_exit_code(has_failed));
        }
    }
    let mut report =
        copy_items_to_target(&base, &mut target, options, pruning, secrets, options.dry_run).await?;
    if !options.dry_run {
        if let Some(error) = base.failure.get() {
            let why = format!("the export recorded no base for some or all items: {error}");
            report.add_skipped(SkippedItem {
                what: "sync base".to_owned(),
                why,
                is_failure: false,
            });
        }
        if report.abort_reason.is_none()
            && let Err(error) = compare_configs(&mut target.clients.target, &mut report).await
        {
            add_failed_check(&mut report, MD5_CHECK, &error);
        }
    }
    let is_incomplete = report.is_incomplete();
    Ok(output(&report, context.json, options.dry_run).with_failure_exit_code(is_incomplete))
}

/// Compares the configs listed in the export report with the configs in the target registry.
async fn compare_configs(client: &mut Client, report: &mut Report) -> client::Result<()> {
    let mut target_md5s = config_md5s(client, report).await?;
    // The config list can show the MD5 of the ciphertext or an outdated MD5, so encrypted and mismatched configs are
    // read individually.
    for (name, md5) in &report.md5s {
        if !is_cipher_data_id(&name.name) && target_md5s.get(name).is_none_or(|listed| listed == md5) {
            continue;
        }
        match client.get_config(name.key()).await {
            Ok(Some(config)) if config.has_md5(md5) => drop(target_md5s.insert(name.clone(), md5.clone())),
            Err(error @ ClientError::Unreachable(_)) => return Err(error),
            _ => drop(target_md5s.remove(name)),
        }
    }
    report.compare_with_target(|name| target_md5s.get(name));
    Ok(())
}

/// Reads all items from the rnacos server and writes them to the target registry.
async fn copy_items_to_target(
    base: &ExportBase,
    target: &mut TargetRegistry,
    options: &MigrationOptions,
    pruning: Pruning,
    secrets: ExportSecretsArgs,
    dry_run: bool,
) -> Result<Report, Failure> {
    let (sender, receiver) = mpsc::channel(READ_AHEAD_ITEMS);
    let filter = ImportFilter::new([], options.without_users);
    let source_client = &mut target.clients.source.clone();
    let pass = &SyncedExport {
        base,
        product: target.product,
        info: target.info.clone(),
        remote: RemoteRegistry::new(target.product, &target.info),
        overwrites: options.overwrites(),
        ignores_base: options.ignore_base,
        dry_run,
    };
    let secrets = SecretFilter {
        source: source_client.clone(),
        args: secrets,
    };
    let reading = async {
        let read_result =
            live_server::read_live_server(source_client, SourceProduct::Nacos, &filter, &sender).await;
        drop(sender);
        ignore_closed_channel(read_result)
    };
    let mut local_items = LocalItems::default();
    let mut report = Report::with_rule(DifferenceRule {
        // If the target has lost all its data, the export must not skip its items and report success.
        distrusts_target: base.is_remote_emptied,
        ..options.difference_rule()
    });
    let writing = write_items(receiver, target, pass, &mut local_items, secrets, &mut report);
    let (read_result, mut write_result) = tokio::join!(Box::pin(reading), Box::pin(writing));
    if read_result.is_ok() && write_result.is_ok() {
        let mut clients = target.clients.clone();
        if pruning.is_on() {
            // With a stale read, an item that the source node has not received yet would be deleted in the target.
            clients
                .source
                .set_read_consistency(client::ReadConsistency::Linearizable);
        }
        write_result = Box::pin(
            RemoteOnlyScan {
                clients,
                pass,
                kind: target.kind,
                pruning,
            }
            .run(&local_items, &filter, &mut report),
        )
        .await;
    }
    base.store_remaining(&mut target.clients.source).await;
    finish_report(write_result.and(read_result), report)
}

async fn write_items(
    mut events: Receiver<SourceEvent>,
    target: &mut TargetRegistry,
    pass: &SyncedExport<'_>,
    local_items: &mut LocalItems,
    mut secrets: SecretFilter,
    report: &mut Report,
) -> Result<(), Failure> {
    let progress = Progress::new(None, Unit::Items);
    while let Some(event) = events.recv().await {
        match event {
            SourceEvent::Skipped(skipped) => {
                local_items.is_incomplete |= skipped.is_failure;
                report.add_skipped(skipped);
            }
            SourceEvent::Notice(topic @ Topic::OfflineInstances, name) => report.notices.add(topic, name),
            SourceEvent::Configs(_) | SourceEvent::Notice(..) | SourceEvent::Listed(_) => continue,
            // An import by 0.7 can have copied the marker.
            SourceEvent::Item(item) if item.is_sync_marker() => continue,
            SourceEvent::Item(item) => {
                local_items.add(&item);
                if let Some(reason) = target.unsupported_reason(&item) {
                    report.add_skipped(SkippedItem {
                        what: item.label(),
                        why: reason.to_owned(),
                        is_failure: false,
                    });
                    continue;
                }
                let uses_secrets = match &item {
                    Item::Config(config) => !config.attributes.secret_versions.is_empty(),
                    Item::Gray(gray) => !gray.config.attributes.secret_versions.is_empty(),
                    _ => false,
                };
                let was_synced = sync_key(&item).is_some_and(|key| pass.base.has_synced(&key));
                let label = item.label();
                let Some(item) = secrets.apply(item, report).await? else {
                    if was_synced {
                        let reason =
                            "the target may keep an earlier version; use --resolve-secrets to replace it";
                        report.add(label, ItemImportResult::new(Outcome::Kept, reason));
                    }
                    continue;
                };
                if let Item::Config(config) = &item {
                    let md5 = domain::model::Md5::of(config.content.as_bytes()).to_string();
                    report.md5s.insert(config.name.clone(), md5);
                }
                target.export_item(pass, item, uses_secrets, report).await?;
            }
        }
        progress.increment();
    }
    target.export_instances(pass, report).await
}

#[cfg(test)]
mod tests {
    use super::is_server_address;

    #[test]
    fn file_name_may_contain_colon() {
        for address in [
            "http://old",
            "old:8848",
            "user:secret@old:8848/nacos",
            "[::1]:8848",
        ] {
            assert!(is_server_address(address), "{address}");
        }
        for file in ["all.data", "all-10:00.data", "./10:00", r"C:\all.data"] {
            assert!(!is_server_address(file), "{file}");
        }
    }
}
