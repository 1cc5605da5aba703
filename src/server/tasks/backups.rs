//! Automatic backups (`RNACOS_BACKUP_DIR`). They are created one at a time and verified, and the oldest ones are
//! deleted.
//!
//! Several nodes and clusters may use the same directory. A file belongs to this node only if its name contains the
//! node ID and its manifest the cluster ID. Backups are ordered by Raft log position, which a wrong clock cannot
//! affect.
//!
//! An empty backup does not keep a node from creating a new cluster. So the next backup is due as soon as there is data.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::server::run_blocking;
use crate::service::backup::Backups;
use crate::service::base::wall_clock::WallClock;
use domain::model::format_date_time;
use engine::backup::{Backup, BackupScope, Manifest, PartialBackup, VerifiedBackup};
use engine::clock;
use settings::Backups as Plan;

/// Interval between checks for a due backup.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Retry delay after a failed backup.
const RETRY_DELAY: Duration = Duration::from_secs(60);

/// How long a node may take to become ready before a due backup counts as failed.
const STARTUP_WAIT: Duration = Duration::from_secs(60);

/// A backup whose timestamp is more than this far in the future counts as future-dated. Smaller clock corrections are
/// normal.
const CLOCK_TOLERANCE_MS: i64 = 60_000;

/// Creates backups until its task is stopped.
pub(crate) async fn run_backup_schedule(backups: Arc<Backups>, plan: Plan, wall_clock: Arc<WallClock>) {
    let every_ms = i64::try_from(plan.every.as_millis()).unwrap_or(i64::MAX);
    let of_node = Arc::clone(&backups);
    let dir = plan.dir.clone();
    let resumed = run_blocking(move || resume_schedule(&of_node, &dir)).await;
    let mut is_newest_empty = resumed.unwrap_or_else(|error| {
        tracing::warn!(%error, "failed to list existing backups");
        false
    });
    let mut last = clock::now();
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        if !backups.has_node_been_ready() && last.elapsed() < STARTUP_WAIT {
            continue;
        }
        let age_ms = wall_clock
            .trusted_now_ms()
            .map(|now_ms| now_ms.saturating_sub(backups.results().good_ms));
        if age_ms.is_some_and(|age_ms| age_ms < -CLOCK_TOLERANCE_MS) {
            tracing::warn!(
                "the timestamp of the last backup is in the future, so the clock is or was wrong; creating a backup \
                 now"
            );
        } else if is_newest_empty && has_data(&backups).await {
            tracing::debug!("the cluster has got its first data; creating a backup now");
        } else if age_ms.is_none_or(|age_ms| age_ms < every_ms) && last.elapsed() < plan.every {
            // No backup is due. The monotonic clock is checked too, so that backups continue while the wall clock is
            // wrong.
            continue;
        }
        let started = clock::now();
        let created = create_current_backup(&backups, &plan).await;
        match created {
            Ok((manifest, bytes)) => {
                backups.record_result(Ok((manifest.made_ms, bytes)));
                is_newest_empty = manifest.is_empty;
                last = started;
                tracing::info!(dir = %plan.dir.display(), bytes, "created backup");
            }
            Err(error) => {
                tracing::error!(dir = %plan.dir.display(), "failed to create backup, will retry: {error}");
                backups.record_result(Err(error));
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }
}

async fn has_data(backups: &Arc<Backups>) -> bool {
    let backups = Arc::clone(backups);
    !matches!(run_blocking(move || backups.is_state_empty()).await, Ok(true))
}

/// Fails on a node that may lack data, because its backup would displace a better one.
async fn create_current_backup(backups: &Arc<Backups>, plan: &Plan) -> Result<(Manifest, u64), String> {
    if !backups.has_node_been_ready() {
        return Err("this node is not ready".to_owned());
    }
    if !backups.is_node_up_to_date().await {
        return Err("no quorum has confirmed that this node has all changes".to_owned());
    }
    let backups = Arc::clone(backups);
    let plan = plan.clone();
    let created = engine::blocking::spawn_blocking(move || create_backup(&backups, &plan)).await;
    created.unwrap_or_else(|error| Err(error.to_string()))
}

/// Continues the schedule from the newest backup of this node, and returns whether that backup is empty. Versions before
/// 0.8 also created stale ones.
fn resume_schedule(backups: &Backups, dir: &Path) -> bool {
    let files = list_backups(backups, dir);
    let Some(newest) = files.iter().rfind(|file| file.manifest.is_current) else {
        return false;
    };
    backups.record_result(Ok((newest.manifest.made_ms, newest.bytes)));
    newest.manifest.is_empty
}

/// A backup file in the directory.
struct BackupFileEntry {
    path: PathBuf,
    manifest: Manifest,
    bytes: u64,
}

/// The backups in a directory, of any node and cluster.
pub(crate) fn backup_paths(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = match fs::read_dir(dir) {
        Ok(entries) => entries,
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::NotFound | io::ErrorKind::NotADirectory
            ) =>
        {
            return Ok(Vec::new());
        }
        Err(error) => return Err(error),
    };
    let paths = entries.flatten().map(|entry| entry.path());
    Ok(paths
        .filter(|path| path.extension().is_some_and(|extension| extension == "backup"))
        .collect())
}

/// The readable backups of this node and cluster, oldest first.
fn list_backups(backups: &Backups, dir: &Path) -> Vec<BackupFileEntry> {
    let mut paths = backup_paths(dir).unwrap_or_else(|error| {
        tracing::warn!(%error, dir = %dir.display(), "failed to list backups; old backups were not deleted");
        Vec::new()
    });
    let prefix = format!("rnacos-node{}-", backups.node_id());
    paths.retain(|path| {
        path.file_name()
            .is_some_and(|name| name.to_string_lossy().starts_with(&prefix))
    });
    let open = |path: PathBuf| match Backup::open(&path) {
        Ok(backup) => Some(BackupFileEntry {
            path,
            bytes: backup.size_bytes(),
            manifest: backup.manifest,
        }),
        Err(error) => {
            tracing::warn!(%error, "failed to read backup; it is excluded from backup rotation");
            None
        }
    };
    let mut found: Vec<BackupFileEntry> = paths.into_iter().filter_map(open).collect();
    found.retain(|file| file.manifest.cluster == backups.cluster_id());
    // Backups at the same Raft log position have the same content. Among them, backups with a timestamp in the future
    // are deleted first.
    let future_ms = clock::wall_ms().saturating_add(CLOCK_TOLERANCE_MS);
    found.sort_by_key(|BackupFileEntry { manifest, .. }| {
        (
            manifest.term,
            manifest.index,
            manifest.made_ms < future_ms,
            manifest.made_ms,
        )
    });
    found
}

/// An unused path for a new backup. The default path may be taken after a clock jump, or if another cluster shares the
/// directory.
fn unused_backup_path(dir: &Path, node: u64, made_ms: i64) -> PathBuf {
    let time = format_date_time(made_ms).replace(['-', ' ', ':'], "");
    let mut path = dir.join(format!("rnacos-node{node}-{time}.backup"));
    let mut number = 1;
    while path.exists() {
        number += 1;
        path = dir.join(format!("rnacos-node{node}-{time}-{number}.backup"));
    }
    path
}

/// Creates a backup. Returns its manifest and its size in bytes.
fn create_backup(backups: &Backups, plan: &Plan) -> Result<(Manifest, u64), String> {
    let node = backups.node_id();
    let at = |path: &Path| {
        let path = path.display().to_string();
        move |error: io::Error| format!("{path}: {error}")
    };
    fs::create_dir_all(&plan.dir).map_err(at(&plan.dir))?;
    let volume = storage::statvfs(&plan.dir)().map_err(at(&plan.dir))?;
    let needed = backups.max_backup_bytes();
    // The backup directory may share a volume with the Raft log, which needs some free space.
    let free = volume
        .free_bytes
        .saturating_sub(storage::RESERVE_BYTES.min(volume.total_bytes / 10));
    if free < needed {
        return Err(format!(
            "not enough disk space: the backup needs up to {needed} bytes, but only {free} are free excluding reserved \
             space"
        ));
    }
    let path = plan.dir.join(format!("rnacos-node{node}.unfinished"));
    let mut unfinished = PartialBackup::create(path.clone()).map_err(|error| error.to_string())?;
    let scope = BackupScope {
        users: true,
        secrets: true,
    };
    let written = backups.write(true, scope, &mut unfinished);
    written.map_err(at(&path))?;
    let VerifiedBackup { manifest, bytes, .. } = unfinished.verify().map_err(|error| error.to_string())?;
    let final_path = unused_backup_path(&plan.dir, node, manifest.made_ms);
    unfinished
        .persist(&final_path)
        .map_err(|error| error.to_string())?;
    let mut older = list_backups(backups, &plan.dir);
    older.retain(|file| file.manifest != manifest);
    for old in older.iter().take((older.len() + 1).saturating_sub(plan.keep)) {
        fs::remove_file(&old.path).map_err(at(&old.path))?;
    }
    Ok((manifest, bytes))
}
