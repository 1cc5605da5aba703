//! `rnacos export r-nacos FILE`: writes an r-nacos export file, which includes data that no r-nacos API accepts.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;
use tokio::sync::mpsc::{self, Receiver};

use super::READ_AHEAD_ITEMS;
use super::backup_items::read_backup;
use super::secrets::SecretFilter;
use crate::arguments::import::{ConflictPolicyArg, ExportSecretsArgs, MigrationOptions};
use crate::backup::download;
use crate::import::ignore_closed_channel;
use crate::import::report::output;
use crate::progress::{Progress, Unit};
use crate::{CommandResult, Context, Failure};
use engine::backup::Backup;
use engine::clock;
use engine::settings::Settings;
use engine::terminal::print_error;
use migration::item::SourceEvent;
use migration::live_server::read_data_missing_from_backup;
use migration::r_nacos::{ExportFileWriter, ItemWriteResult};
use migration::report::{ItemImportResult, Outcome, Report};
use migration::source::read_blocking;

pub(super) async fn export_to_file(
    file: &Path,
    how: &MigrationOptions,
    secrets: ExportSecretsArgs,
    settings: &Settings,
) -> CommandResult {
    if how.policy != ConflictPolicyArg::Overwrite && !how.dry_run && file.exists() {
        let reason = format!(
            "{} already exists; use `--policy overwrite` to replace it",
            file.display()
        );
        return Err(Failure::Failed(reason));
    }
    let mut context = Context::read_only(&how.server, settings)?;
    let dir = file
        .parent()
        .filter(|dir| !dir.as_os_str().is_empty())
        .unwrap_or(Path::new("."));
    // The file is readable only by its owner, because it contains password hashes.
    let written = NamedTempFile::new_in(dir).map_err(Failure::file_error_mapper(dir))?;
    let mut place = file.as_os_str().to_owned();
    place.push(".unfinished");
    let place = PathBuf::from(place);
    let with_users = if how.without_users { "false" } else { "true" };
    let params = [("users", with_users), ("secrets", with_users)];
    // The downloaded backup file is deleted when `unfinished` is dropped.
    let unfinished = download(&mut context.client, &params, place.clone()).await?;
    let backup = Backup::open(&place)?;

    let secrets = SecretFilter {
        source: context.client.clone(),
        args: secrets,
    };
    let (sender, receiver) = mpsc::channel(READ_AHEAD_ITEMS);
    let reading = async {
        let read = read_blocking(sender.clone(), move |each| read_backup(&backup, each)).await;
        ignore_closed_channel(read)?;
        ignore_closed_channel(read_data_missing_from_backup(&mut context.client, &sender).await)?;
        drop(sender);
        Ok::<_, Failure>(())
    };
    let taking = write_items(receiver, secrets, written.as_file());
    let (read, taken) = tokio::join!(Box::pin(reading), Box::pin(taking));
    // If the disk is full, the task that reads the items only sees a closed channel, so this error is checked first.
    let report = taken.map_err(Failure::file_error_mapper(file))?;
    read?;
    drop(unfinished);
    if !how.dry_run {
        written
            .as_file()
            .sync_all()
            .map_err(Failure::file_error_mapper(file))?;
        written
            .persist(file)
            .map_err(|error| Failure::file_error_mapper(file)(error.error))?;
        if !how.without_users {
            print_error(format!(
                "{} contains the password hashes of any exported users; store it securely",
                file.display()
            ));
        }
    }
    let is_incomplete = report.is_incomplete();
    Ok(output(&report, context.json, how.dry_run).with_failure_exit_code(is_incomplete))
}

async fn write_items(
    mut found: Receiver<SourceEvent>,
    mut secrets: SecretFilter,
    file: &File,
) -> io::Result<Report> {
    let progress = Progress::new(None, Unit::Items);
    let now_ms = clock::wall_ms().unsigned_abs();
    let mut writer = ExportFileWriter::new(BufWriter::new(file), now_ms)?;
    let mut report = Report::default();
    while let Some(found) = found.recv().await {
        match found {
            SourceEvent::Skipped(left) => report.add_skipped(left),
            SourceEvent::Configs(_) | SourceEvent::Notice(..) => continue,
            SourceEvent::Item(item) => {
                let Some(item) = secrets.apply(item, &mut report).await.map_err(io::Error::other)? else {
                    continue;
                };
                let shown = item.label();
                if let Some(written) = writer.write_item(item)? {
                    record_write_result(&mut report, shown, written);
                }
            }
        }
        progress.increment();
    }
    let (mut out, users) = writer.finish()?;
    out.flush()?;
    for (user, written) in users {
        record_write_result(&mut report, user, written);
    }
    Ok(report)
}

fn record_write_result(report: &mut Report, item: String, written: ItemWriteResult) {
    match written {
        ItemWriteResult::Skipped(left) => report.add_skipped(left),
        ItemWriteResult::WrittenWithout(lost) => {
            let reason = if lost.is_empty() {
                String::new()
            } else {
                format!("without {}", lost.join(", "))
            };
            report.add(item, ItemImportResult::new(Outcome::Created, reason));
        }
    }
}
