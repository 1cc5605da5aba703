//! Keeps nodes that have lost their data from bootstrapping an empty cluster beside their backups.
//!
//! That cluster would have no configs, instances or users. While the server is down, applications keep what they have.
//! A backup counts unless it states that its cluster was empty. The schedule adds another one as soon as there is data.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::Context as _;

use crate::server::run_blocking;
use crate::server::tasks::backups::backup_paths;
use domain::model::format_date_time;
use engine::backup::Manifest;
use settings::Storage;

/// Whether other nodes must assume that this one has backups. A directory that cannot be read may have some.
pub(crate) async fn may_have_backups(settings: &Storage) -> bool {
    let Some(plan) = settings.backups.clone() else {
        return false;
    };
    let listed = run_blocking(move || backups_with_data(&plan.dir)).await;
    !matches!(listed, Ok(Ok(paths)) if paths.is_empty())
}

/// Checks that the backup directory of this node has no backup.
pub(crate) fn check_no_backups(settings: &Storage) -> anyhow::Result<()> {
    let Some(plan) = &settings.backups else {
        return Ok(());
    };
    let paths = backups_with_data(&plan.dir).with_context(|| {
        format!(
            "the data directory is empty, and {} cannot be checked for backups",
            plan.dir.display()
        )
    })?;
    if paths.is_empty() {
        return Ok(());
    }
    anyhow::bail!(
        "the data directory {data} is empty, but this node has backups, so it does not bootstrap a new cluster. If \
         they belong to another cluster, give this one its own RNACOS_BACKUP_DIR. If \
         other members still have the data, join them instead (docs/operations/cluster.md#replace-a-node). If the \
         data is lost, {advice} (docs/operations/restore.md). To start afresh, move the files *.backup into a \
         subdirectory of {dir}",
        data = settings.dir.display(),
        advice = restore_advice(paths),
        dir = plan.dir.display()
    )
}

/// Why the bootstrapping node must wait for an operator, given the addresses of the other nodes that have backups.
pub(crate) fn describe_backups_of_peers(addresses: &[String]) -> String {
    format!(
        "no new cluster is bootstrapped, because these nodes have lost their data and have backups, or cannot read \
         RNACOS_BACKUP_DIR: {}. If the backups belong to another cluster, give this one its own RNACOS_BACKUP_DIR. \
         Otherwise, restore a backup (docs/operations/restore.md). To start afresh, move their files \
         *.backup into a subdirectory",
        addresses.join(", ")
    )
}

/// An unreadable backup may have data.
fn backups_with_data(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = backup_paths(dir)?;
    paths.retain(|path| !Manifest::read(path).is_ok_and(|manifest| manifest.is_empty));
    Ok(paths)
}

/// Only the operator knows which cluster is the real one. A restored copy, for example, writes new backups of old data.
fn restore_advice(paths: Vec<PathBuf>) -> String {
    let newest = newest_of_each_cluster(paths);
    match newest.as_slice() {
        [] => "find a backup that `rnacos backup verify` accepts, and restore it".to_owned(),
        [(path, _)] => format!(
            "run `rnacos restore {}` with the settings of this node",
            path.display()
        ),
        several => {
            let described = Vec::from_iter(several.iter().map(|(path, manifest)| {
                format!(
                    "{} (cluster {}, log index {}, created {} UTC)",
                    path.display(),
                    manifest.cluster,
                    manifest.index,
                    format_date_time(manifest.made_ms)
                )
            }));
            format!(
                "compare the newest backups of {} clusters with `rnacos backup cat`, because a test copy can have a \
                 newer backup of older data. Then restore one with the settings of this node: {}",
                several.len(),
                described.join(", ")
            )
        }
    }
}

/// The readable backup with the latest log position in each cluster.
fn newest_of_each_cluster(paths: Vec<PathBuf>) -> Vec<(PathBuf, Manifest)> {
    let mut readable = Vec::new();
    for path in paths {
        match Manifest::read(&path) {
            Ok(manifest) => readable.push((path, manifest)),
            Err(error) => tracing::warn!(%error, file = %path.display(), "failed to read backup"),
        }
    }
    readable.sort_by_key(|(_, manifest)| (manifest.term, manifest.index, manifest.made_ms));

    let mut by_cluster = BTreeMap::new();
    for (path, manifest) in readable {
        by_cluster.insert(manifest.cluster.clone(), (path, manifest));
    }
    by_cluster.into_values().collect()
}
