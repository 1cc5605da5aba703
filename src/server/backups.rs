//! Automatic backups (`RNACOS_BACKUP_DIR`). They are made one at a time and verified, and the oldest ones are deleted.
//! File names contain the node id, so several nodes may use the same folder.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::service::backup::Backups;
use domain::model::date_time;
use engine::backup::{Backup, BackupScope, Unfinished};
use engine::clock;
use engine::settings::Backups as Plan;

/// Interval of the checks whether a backup is due.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// Time until the next attempt after a failure.
const AGAIN_AFTER_MS: i64 = 60_000;

/// Makes backups until its task is stopped.
pub(super) async fn make(backups: Arc<Backups>, plan: Plan) {
    let every_ms = i64::try_from(plan.every.as_millis()).unwrap_or(i64::MAX);
    let mut failed_ms = i64::MIN;
    loop {
        tokio::time::sleep(CHECK_EVERY).await;
        let now_ms = clock::wall_ms();
        if now_ms.saturating_sub(failed_ms) < AGAIN_AFTER_MS {
            continue;
        }
        let newest_ms = backups.results().good_ms;
        // After a start, the time of the newest backup is taken from the folder.
        let newest_ms = if newest_ms == 0 {
            newest(&backups, &plan)
        } else {
            newest_ms
        };
        if now_ms.saturating_sub(newest_ms) < every_ms {
            continue;
        }
        let is_current = backups.is_current().await;
        let (made_by, into) = (Arc::clone(&backups), plan.clone());
        let made = tokio::task::spawn_blocking(move || make_one(&made_by, &into, is_current)).await;
        let made = made.unwrap_or_else(|error| Err(error.to_string()));
        match &made {
            Ok((_, bytes)) => tracing::info!(dir = %plan.dir.display(), bytes, "made a backup"),
            Err(error) => {
                failed_ms = now_ms;
                tracing::error!(dir = %plan.dir.display(), "no backup could be made, it is tried again: {error}");
            }
        }
        backups.note(made);
    }
}

/// Time at which the newest backup of this node was started; 0 if there is none that can be read.
fn newest(backups: &Backups, plan: &Plan) -> i64 {
    let Some(path) = own(&plan.dir, backups.node_id()).pop() else {
        return 0;
    };
    let backup = match Backup::open(&path) {
        Ok(backup) => backup,
        Err(error) => {
            tracing::warn!(%error, "the newest backup cannot be read, so another one is made");
            return 0;
        }
    };
    backups.note(Ok((backup.manifest.made_ms, backup.size_bytes())));
    backup.manifest.made_ms
}

/// The backups of a node, oldest first.
fn own(dir: &Path, node: u64) -> Vec<PathBuf> {
    let beginning = format!("rnacos-node{node}-");
    let entries = match fs::read_dir(dir) {
        Ok(entries) => entries,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Vec::new(),
        Err(error) => {
            tracing::warn!(%error, folder = %dir.display(), "the backups cannot be listed, so old ones are not removed");
            return Vec::new();
        }
    };
    let mut found: Vec<PathBuf> = entries
        .flatten()
        .map(|entry| entry.path())
        .filter(|path| {
            let name = path
                .file_name()
                .and_then(|name| name.to_str())
                .unwrap_or_default();
            name.starts_with(&beginning) && name.ends_with(".backup")
        })
        .collect();
    found.sort();
    found
}

/// Makes a backup. Returns the time at which it was started and its size in bytes.
fn make_one(backups: &Backups, plan: &Plan, is_current: bool) -> Result<(i64, u64), String> {
    let node = backups.node_id();
    let at = |path: &Path| {
        let path = path.display().to_string();
        move |error: io::Error| format!("{path}: {error}")
    };
    fs::create_dir_all(&plan.dir).map_err(at(&plan.dir))?;
    let volume = storage::statvfs(&plan.dir)().map_err(at(&plan.dir))?;
    let needed = backups.bytes_max();
    // The folder may be on the same volume as the log, which needs some free space.
    let free = volume
        .free_bytes
        .saturating_sub(storage::RESERVE_BYTES.min(volume.total_bytes / 10));
    if free < needed {
        return Err(format!(
            "{free} bytes are free beside the reserve, {needed} may be needed"
        ));
    }
    let path = plan.dir.join(format!("rnacos-node{node}.unfinished"));
    let mut unfinished = Unfinished::create(path.clone()).map_err(|error| error.to_string())?;
    let scope = BackupScope {
        users: true,
        secrets: backups.with_secrets(),
    };
    let written = backups.write(is_current, scope, &mut unfinished);
    written.map_err(at(&path))?;
    let kept = unfinished.keep_as(|manifest| {
        let time = date_time(manifest.made_ms).replace(['-', ' ', ':'], "");
        plan.dir.join(format!("rnacos-node{node}-{time}.backup"))
    });
    let (manifest, _, bytes) = kept.map_err(|error| error.to_string())?;
    let all = own(&plan.dir, node);
    for old in all.iter().take(all.len().saturating_sub(plan.keep)) {
        fs::remove_file(old).map_err(at(old))?;
    }
    Ok((manifest.made_ms, bytes))
}
