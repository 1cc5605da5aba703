//! Keeps a node that has lost its data from bootstrapping an empty cluster beside its backups.
//!
//! That cluster would tell applications that their configs are deleted. While the server is down, they keep them.

use std::path::PathBuf;

use anyhow::Context as _;

use crate::server::tasks::backups::backup_paths;
use engine::backup::{Backup, Manifest};
use engine::settings::Settings;

/// Checks that this node has no scheduled backup with a config.
pub(super) fn check_no_backups(settings: &Settings) -> anyhow::Result<()> {
    let Some(plan) = &settings.storage.backups else {
        return Ok(());
    };
    let node = settings.cluster.node_id;
    let paths = backup_paths(&plan.dir, node).with_context(|| {
        format!(
            "the data directory is empty, and {} cannot be checked for backups",
            plan.dir.display()
        )
    })?;
    let Some(backup) = newest_backup_with_data(paths) else {
        return Ok(());
    };
    anyhow::bail!(
        "the data directory {data} is empty, but this node has backups, so it does not bootstrap a new cluster. If \
         other members still have the data, join them instead (docs/operations/cluster.md#replace-a-node). If the \
         data is lost, run `rnacos restore {backup}` with the settings of this node (docs/operations/restore.md). To \
         start afresh, move the files rnacos-node{node}-*.backup into a subdirectory of {dir}",
        data = settings.storage.dir.display(),
        backup = backup.display(),
        dir = plan.dir.display()
    )
}

/// A file that this version cannot read may have configs too, so it counts if there is no better one.
fn newest_backup_with_data(mut paths: Vec<PathBuf>) -> Option<PathBuf> {
    paths.sort_by_cached_key(|path| Manifest::read(path).ok().map(|manifest| manifest.made_ms));
    let mut unreadable = None;
    for path in paths.into_iter().rev() {
        match Backup::open(&path).and_then(|backup| backup.has_config()) {
            Ok(true) => return Some(path),
            Ok(false) => {}
            Err(error) => {
                tracing::warn!(%error, file = %path.display(), "failed to read backup");
                unreadable.get_or_insert(path);
            }
        }
    }
    unreadable
}
