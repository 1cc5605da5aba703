//! Imports `RNACOS_INIT_DATA` into a new cluster.
//!
//! The bootstrapping node creates a marker file before the cluster exists, and deletes it after the import. In between,
//! it serves no client and admits no member, so nobody can see or change partial data, and a restart repeats the import.

use std::fmt::Display;
use std::fs::{self, File};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use storage::platform::sync_directory;

use super::newer_database;
use super::wiring::ServiceBuildContext;
use crate::server::run_blocking;
use crate::service::Services;
use rnacos_sync::WithMigration as _;
use settings::{DataLocation, Storage};

const MARKER_FILE: &str = "importing";
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Records that the cluster that is being bootstrapped needs its initial data.
pub(crate) fn mark_pending(settings: &Storage) -> io::Result<()> {
    if has_source(settings) {
        File::create(settings.dir.join(MARKER_FILE))?.sync_all()?;
        sync_directory(&settings.dir)?;
    }
    Ok(())
}

pub(super) async fn import_if_pending(
    services: &Arc<Services>,
    from: &ServiceBuildContext<'_>,
) -> anyhow::Result<()> {
    let settings = from.settings;
    let dir = from.settings.storage.dir.clone();
    let marker = dir.join(MARKER_FILE);
    if !marker.try_exists()? {
        if has_source(&settings.storage) {
            tracing::warn!(
                "the initial data is not imported, because the cluster already exists: only the node that bootstraps a \
                 cluster reads RNACOS_INIT_DATA or the database of Nacos. To copy it now, use `rnacos import`"
            );
        }
        if let Some(data) = settings.storage.initial_data.clone() {
            newer_database::check_before_serving(services, from, &data).await?;
            let tasks = from.observers.service_tasks(from.stopping);
            tasks.spawn(newer_database::watch(Arc::clone(services), data));
        }
        return Ok(());
    }
    let incomplete = |cause: &dyn Display| {
        anyhow::anyhow!(
            "the initial import is incomplete: {cause}\nCorrect its source, empty {}, and restart all nodes. Or set \
             RNACOS_INIT_DATA=none to start with the configs and users imported so far",
            dir.display()
        )
    };
    let Some(data) = &settings.storage.initial_data else {
        return Err(incomplete(&"RNACOS_INIT_DATA is not set"));
    };
    from.ports
        .startup
        .set_status("this node is importing its initial data; see its log");
    let level = from
        .tuning
        .feature_level
        .min(settings.cluster.feature_level_max.unwrap_or(u32::MAX));
    let deadline = engine::clock::now() + crate::server::INITIAL_SETUP_TIMEOUT;
    while from.reader.feature_level() < level || from.handle.read_index(deadline).await.is_err() {
        anyhow::ensure!(
            engine::clock::now() < deadline,
            "the node accepts no writes for the initial import: check its disk"
        );
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    services.cluster.readiness.begin_initial_import();
    let imported = services
        .migration()
        .imports
        .import_initial_data(data, settings.access.first_administrator.as_ref());
    Box::pin(imported).await.map_err(|error| incomplete(&error))?;
    Ok(run_blocking(move || fs::remove_file(marker).and_then(|()| sync_directory(&dir))).await??)
}

fn has_source(settings: &Storage) -> bool {
    settings
        .initial_data
        .as_ref()
        .is_some_and(|data| data.location != DataLocation::Nowhere)
}
