//! `rnacos export r-nacos FILE`: writes an r-nacos export file, which includes data that no r-nacos API accepts.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;
use tokio::sync::mpsc::{self, Receiver};

use super::READ_AHEAD_ITEMS;
use super::backup_items::read_backup;
use super::secrets::SecretFilter;
use crate::arguments::import::{ExportSecretsArgs, MigrationOptions};
use crate::backup::download;
use crate::import::ignore_closed_channel;
use crate::import::report::output;
use crate::progress::{Progress, Unit};
use crate::{CommandResult, Context, Failure};
use engine::backup::Backup;
use engine::clock;
use engine::terminal::print_error;
use migration::item::SourceEvent;
use migration::live_server::read_data_missing_from_backup;
use migration::r_nacos::{ExportFileWriter, ItemWriteResult};
use migration::report::{ItemImportResult, Outcome, Report};
use migration::source::read_blocking;
use settings::Settings;

pub(super) async fn export_to_file(
    file: &Path,
    options: &MigrationOptions,
    secrets: ExportSecretsArgs,
    settings: &Settings,
) -> CommandResult {
    if !options.overwrites() && !options.dry_run && file.exists() {
        let reason = format!(
            "{} already exists; use `--policy overwrite` to replace it",
            file.display()
        );
        return Err(Failure::Failed(reason));
    }
    let mut context = Context::read_only(&options.server, settings)?;
    super::check_no_child(&mut context.client).await?;
    if !options.dry_run {
        crate::standard_streams::check_replaceable(file)?;
    }
    let dir = file
        .parent()
        .filter(|dir| !dir.as_os_str().is_empty())
        .unwrap_or(Path::new("."));
    // The file is readable only by its owner, because it contains password hashes.
    let temp_file = NamedTempFile::new_in(dir).map_err(Failure::file_error_mapper(dir))?;
    let mut backup_path = file.as_os_str().to_owned();
    backup_path.push(".unfinished");
    let backup_path = PathBuf::from(backup_path);
    let with_users = if options.without_users { "false" } else { "true" };
    let params = [("users", with_users), ("secrets", with_users)];
    // The downloaded backup file is deleted when `backup_file_guard` is dropped.
    let backup_file_guard = download(&mut context.client, &params, backup_path.clone()).await?;
    let backup = Backup::open(&backup_path)?;

    let secrets = SecretFilter {
        source: context.client.clone(),
        args: secrets,
    };
    let (sender, receiver) = mpsc::channel(READ_AHEAD_ITEMS);
    let reading = async {
        let read_result = read_blocking(sender.clone(), move |on_item| read_backup(&backup, on_item)).await;
        ignore_closed_channel(read_result)?;
        ignore_closed_channel(read_data_missing_from_backup(&mut context.client, &sender).await)?;
        drop(sender);
        Ok::<_, Failure>(())
    };
    let writing = write_items(receiver, secrets, temp_file.as_file());
    let (read_result, write_result) = tokio::join!(Box::pin(reading), Box::pin(writing));
    // If the disk is full, the task that reads the items only sees a closed channel, so this error is checked first.
    let report = write_result.map_err(Failure::file_error_mapper(file))?;
    read_result?;
    drop(backup_file_guard);
    if !options.dry_run {
        temp_file
            .as_file()
            .sync_all()
            .map_err(Failure::file_error_mapper(file))?;
        temp_file
            .persist(file)
            .map_err(|error| Failure::file_error_mapper(file)(error.error))?;
        if !options.without_users {
            print_error(format!(
                "{} contains the password hashes of any exported users; store it securely",
                file.display()
            ));
        }
    }
    let is_incomplete = report.is_incomplete();
    Ok(output(&report, context.json, options.dry_run).with_failure_exit_code(is_incomplete))
}

async fn write_items(
    mut events: Receiver<SourceEvent>,
    mut secrets: SecretFilter,
    file: &File,
) -> io::Result<Report> {
    let progress = Progress::new(None, Unit::Items);
    let now_ms = clock::wall_ms().unsigned_abs();
    let mut writer = ExportFileWriter::new(BufWriter::new(file), now_ms)?;
    let mut report = Report::default();
    while let Some(event) = events.recv().await {
        match event {
            SourceEvent::Skipped(skipped) => report.add_skipped(skipped),
            SourceEvent::Configs(_) | SourceEvent::Notice(..) | SourceEvent::Listed(_) => continue,
            SourceEvent::Item(item) => {
                let Some(item) = secrets.apply(item, &mut report).await.map_err(io::Error::other)? else {
                    continue;
                };
                let label = item.label();
                if let Some(result) = writer.write_item(item)? {
                    record_write_result(&mut report, label, result);
                }
            }
        }
        progress.increment();
    }
    let (mut out, users) = writer.finish()?;
    out.flush()?;
    for (user, result) in users {
        record_write_result(&mut report, user, result);
    }
    Ok(report)
}

fn record_write_result(report: &mut Report, item: String, result: ItemWriteResult) {
    match result {
        ItemWriteResult::Skipped(skipped) => report.add_skipped(skipped),
        ItemWriteResult::WrittenWithout(omitted) => {
            let reason = if omitted.is_empty() {
                String::new()
            } else {
                format!("without {}", omitted.join(", "))
            };
            report.add(item, ItemImportResult::new(Outcome::Created, reason));
        }
    }
}
