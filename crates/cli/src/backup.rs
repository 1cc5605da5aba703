//! `rnacos backup …`.

mod restore;
mod restore_configs;

use std::io::{self, Write};
use std::path::{Path, PathBuf};

pub(super) use self::restore::restore;
use crate::arguments::backup::{BackupCommand, BackupFileCommand};
use crate::output::{format_count, warn};
use crate::progress::{Progress, Unit};
use crate::standard_streams::check_replaceable;
use crate::{CommandResult, Context, Failure, Output};
use client::{Client, StreamedResponse};
use domain::model::{ConfigKey, NamespaceId, format_date_time};
use engine::backup::{
    Backup, BackupError, BackupItemCounts, BackupSecrets, EntryWithAuthor, Manifest, PartialBackup,
    VerifiedBackup,
};
use engine::terminal::print_error;
use settings::Settings;

/// Path at which administrators can download a backup.
const BACKUP_API_PATH: &str = "/v3/console/rnacos/backup";

const STALE_BACKUP_WARNING: &str = "The node had no quorum or was not ready when the backup was created; other nodes may have had newer data.";

/// Warnings about the secrets that a backup contains.
const ALL_SECRETS_WARNING: &str = "The backup contains password hashes and the token signing key; store it securely. It also contains any webhooks \
     and the password of the remote registry used for sync.";
const SOME_SECRETS_WARNING: &str = "The backup contains password hashes, API token hashes, webhooks or the password of the remote registry used for \
     sync; store it securely.";
const NO_SECRETS_WARNING: &str =
    "The backup includes any passwords stored in configs, config history or service settings.";

pub(super) async fn run(command: &BackupCommand, settings: &Settings) -> CommandResult {
    match (&command.query, &command.file) {
        (Some(BackupFileCommand::Verify { file, json }), _) => verify(file, *json),
        (Some(BackupFileCommand::Ls { file, json }), _) => list(file, *json),
        (Some(BackupFileCommand::Cat { file, name, json }), _) => {
            let namespace = NamespaceId::from(Some(name.place.namespace.as_str()));
            let key = ConfigKey::new(&namespace, &name.place.group, &name.data_id);
            let mut content = None;
            for_each_config(&Backup::open(file)?, |config| {
                if config.entry.key == key {
                    content = Some(config.entry.content);
                }
            })?;
            let none = || {
                Failure::Failed(format!(
                    "config {} not found in the backup",
                    crate::config::full_name(name)
                ))
            };
            let content = content.ok_or_else(none)?;
            Ok(if *json {
                Output::json(&serde_json::json!({"content": String::from_utf8_lossy(&content)}))
            } else {
                Output::text(content)
            })
        }
        (None, Some(file)) => create_backup(command, file, settings).await,
        (None, None) => Err(Failure::Failed("a backup file is required".to_owned())),
    }
}

async fn create_backup(command: &BackupCommand, file: &Path, settings: &Settings) -> CommandResult {
    let mut context = Context::read_only(&command.server, settings)?;
    let is_for_others = command.without_users || command.without_secrets;
    let is_included = |is_left_out: bool| if is_left_out { "false" } else { "true" };
    let params = [
        ("users", is_included(command.without_users)),
        ("secrets", is_included(is_for_others)),
        ("allowStale", if command.allow_stale { "true" } else { "false" }),
    ];
    if file.as_os_str() == "-" {
        let streamed = context.client.request_streamed(BACKUP_API_PATH, &params).await?;
        let mut out = io::stdout().lock();
        copy_response_body(streamed, &mut out).await?;
        print_error(if is_for_others {
            NO_SECRETS_WARNING
        } else {
            ALL_SECRETS_WARNING
        });
        return Ok(Output::default());
    }
    check_replaceable(file)?;
    let mut unfinished = file.as_os_str().to_owned();
    unfinished.push(".unfinished");
    let unfinished = download(&mut context.client, &params, unfinished.into()).await?;
    let VerifiedBackup { manifest, counts, .. } = unfinished.verify()?;
    // A node of the previous release ignores the parameter.
    if !command.allow_stale && !manifest.is_current {
        return Err(Failure::Failed(format!(
            "no file was written. {STALE_BACKUP_WARNING} To back it up anyway, pass --allow-stale"
        )));
    }
    keep_irreplaceable_backup(file, &manifest)?;
    unfinished.persist(file)?;
    Ok(match counts {
        Some(counts) => backup_summary(command.server.json, &manifest, &counts),
        None => newer_backup_summary(command.server.json, &manifest),
    })
}

/// Renames `file` if it is the backup of another cluster, or has later changes. After a data loss, it may be the only copy of the data.
fn keep_irreplaceable_backup(file: &Path, new: &Manifest) -> Result<(), Failure> {
    if !file.is_file() {
        return Ok(());
    }
    // A file that is not a backup is replaced.
    let Ok(old) = Manifest::read(file) else {
        return Ok(());
    };
    let (suffix, reason) = if old.cluster != new.cluster {
        let id: String = old.cluster.chars().filter(char::is_ascii_hexdigit).collect();
        (format!(".cluster-{id}"), "was a backup of another cluster")
    } else if old.index > new.index {
        (format!(".index-{}", old.index), "had later changes")
    } else {
        return Ok(());
    };
    let mut kept = file.as_os_str().to_owned();
    kept.push(suffix);
    std::fs::rename(file, &kept).map_err(Failure::file_error_mapper(file))?;
    warn(format!(
        "{} {reason}, and is kept as {}",
        file.display(),
        kept.display()
    ));
    Ok(())
}

/// Describes a backup whose rows this version cannot decode.
fn newer_backup_summary(json: bool, manifest: &Manifest) -> Output {
    warn(format!(
        "only the checksums were verified, because the backup has feature level {}: run `rnacos backup verify` of \
         version {} or newer",
        manifest.feature_level, manifest.version
    ));
    if !manifest.is_current {
        print_error(STALE_BACKUP_WARNING);
    }
    if json {
        return Output::json(&serde_json::json!({"manifest": manifest}));
    }
    Output::text(format!(
        "saved the backup of {} UTC\n",
        format_date_time(manifest.made_ms)
    ))
}

/// Downloads a backup to a temporary file, which is deleted when the returned value is dropped.
pub(crate) async fn download(
    client: &mut Client,
    params: &[(&str, &str)],
    file: PathBuf,
) -> Result<PartialBackup, Failure> {
    let streamed = client.request_streamed(BACKUP_API_PATH, params).await?;
    let dir = file
        .parent()
        .filter(|dir| !dir.as_os_str().is_empty())
        .unwrap_or(Path::new("."));
    check_free_space(&streamed, dir)?;
    let mut unfinished = PartialBackup::create(file)?;
    copy_response_body(streamed, &mut unfinished).await?;
    Ok(unfinished)
}

/// Checks the free space before the download, so that a large backup does not fill the disk.
fn check_free_space(streamed: &StreamedResponse, dir: &Path) -> Result<(), Failure> {
    let header = streamed
        .headers
        .get("x-rnacos-bytes-max")
        .and_then(|value| value.to_str().ok());
    let needed = header
        .and_then(|value| value.parse::<u64>().ok())
        .unwrap_or_default();
    let free = storage::statvfs(dir)()
        .map_err(Failure::file_error_mapper(dir))?
        .free_bytes;
    if free < needed {
        return Err(Failure::Failed(format!(
            "not enough disk space in {}: {} MiB free, but the backup may need {} MiB",
            dir.display(),
            free >> 20,
            needed >> 20
        )));
    }
    Ok(())
}

async fn copy_response_body(mut streamed: StreamedResponse, out: &mut impl Write) -> Result<(), Failure> {
    let progress = Progress::new(None, Unit::Bytes);
    let mut received = 0;
    while let Some(bytes) = streamed.next_chunk().await? {
        received += bytes.len() as u64;
        progress.set_position(received);
        out.write_all(&bytes)
            .map_err(|error| Failure::Failed(error.to_string()))?;
    }
    out.flush().map_err(|error| Failure::Failed(error.to_string()))
}

/// Reads a backup file, and shows the progress.
fn read_with_progress<T>(backup: &Backup, work: impl FnOnce(&Backup) -> T) -> T {
    Progress::track_bytes_read(backup.size_bytes(), &backup.bytes_read_counter(), || work(backup))
}

fn for_each_config(backup: &Backup, found: impl FnMut(EntryWithAuthor)) -> Result<(), BackupError> {
    read_with_progress(backup, |backup| backup.for_each_config(found))
}

fn verify(file: &Path, json: bool) -> CommandResult {
    let backup = Backup::open(file)?;
    let counts = read_with_progress(&backup, Backup::verify)?;
    Ok(backup_summary(json, &backup.manifest, &counts))
}

fn backup_summary(json: bool, manifest: &Manifest, counts: &BackupItemCounts) -> Output {
    if json {
        let mut summary =
            serde_json::json!({"manifest": manifest, "counts": counts, "hasSecrets": counts.secrets > 0});
        if counts.config_secrets != BackupSecrets::default() {
            summary["configSecrets"] = serde_json::json!(counts.config_secrets);
        }
        return Output::json(&summary);
    }
    let mut text = format!(
        "valid backup: created {} UTC, node {} of cluster {}, log index {}, version {}\n{}, {}, {}, {}, {}, {}\n",
        format_date_time(manifest.made_ms),
        manifest.node,
        manifest.cluster,
        manifest.index,
        manifest.version,
        format_count(counts.configs, "config"),
        format_count(counts.gray_versions, "gray version"),
        format_count(counts.history, "historical version"),
        format_count(counts.namespaces, "namespace"),
        format_count(counts.instances, "persistent instance"),
        format_count(counts.users, "user"),
    );
    text.push_str(match (counts.secrets, manifest.with_secrets) {
        (0, _) => NO_SECRETS_WARNING,
        (_, Some(true)) => ALL_SECRETS_WARNING,
        _ => SOME_SECRETS_WARNING,
    });
    text.push_str(&config_secrets_hint(&counts.config_secrets));
    text.push('\n');
    if !manifest.is_current {
        text.push_str(STALE_BACKUP_WARNING);
        text.push('\n');
    }
    Output::text(text)
}

/// Describes what a restored cluster needs to serve the configs that use secrets. Empty if there are none.
fn config_secrets_hint(secrets: &BackupSecrets) -> String {
    let keys = Vec::from_iter(secrets.required_keys.iter().map(String::as_str)).join(", ");
    let included = (secrets.count > 0).then(|| {
        let count = format_count(secrets.count, "encrypted secret");
        format!("\nThe backup contains {count}. RNACOS_SECRETS_KEY_FILE needs the keys with these fingerprints: {keys}")
    });
    let missing = (!secrets.missing.is_empty()).then(|| {
        let names = secrets.missing.join(", ");
        format!("\nThe backup does not contain these secrets; after a restore, set them again with `rnacos secret set`: {names}")
    });
    included.into_iter().chain(missing).collect()
}

fn list(file: &Path, json: bool) -> CommandResult {
    let mut rows = Vec::new();
    for_each_config(&Backup::open(file)?, |config| {
        let entry = &config.entry;
        let key = &config.entry.key;
        let names = [
            key.public_namespace(),
            key.group(),
            key.data_id(),
            entry.md5_hex.as_str(),
        ];
        rows.push(names.map(str::to_owned));
    })?;
    let shown: Vec<_> = rows
        .iter()
        .map(|[namespace, group, data_id, md5]| {
            serde_json::json!({"namespace": namespace, "group": group, "dataId": data_id, "md5": md5})
        })
        .collect();
    Ok(Output::table(
        json,
        &shown,
        ["NAMESPACE", "GROUP", "DATA ID", "MD5"],
        &rows,
    ))
}

impl From<storage::OpenError> for Failure {
    fn from(error: storage::OpenError) -> Failure {
        BackupError::from(error).into()
    }
}
