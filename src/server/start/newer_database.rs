//! Keeps a node from serving the data of an earlier trial, after Nacos was used again with its database.
//!
//! Only a single node refuses to start. A member of a larger cluster may be needed for a majority, so it reports a problem.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::wiring::ServiceBuildContext;
use crate::service::Services;
use crate::service::cluster::notices::Notice;
use domain::state::FEATURE_LEVEL_FLOOR;
use engine::clock;
use rnacos_sync::WithMigration as _;
use rnacos_sync::imports::UnimportedChanges;
use settings::{DataLocation, InitialData};

/// How long a starting node waits for its own election. Without one, as on a full disk, it starts without the comparison.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a database that has responded can delay the start.
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(60);
const CHECK_INTERVAL: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Fails if this is a single node, and the database is newer. A database that cannot be read prevents no start.
pub(super) async fn check_before_serving(
    services: &Services,
    from: &ServiceBuildContext<'_>,
    data: &InitialData,
) -> anyhow::Result<()> {
    if !matches!(data.location, DataLocation::Mysql(_)) || !from.handle.status().is_only_member() {
        return Ok(());
    }
    from.ports
        .startup
        .set_status("this node is comparing its data with the database of Nacos");

    let deadline = clock::now() + ELECTION_TIMEOUT;
    while from.handle.read_index(deadline).await.is_err() || from.reader.feature_level() < FEATURE_LEVEL_FLOOR
    {
        if clock::now() >= deadline {
            return Ok(());
        }
        sleep(POLL_INTERVAL).await;
    }
    services.cluster.readiness.begin_initial_import();

    match timeout(
        COMPARISON_TIMEOUT,
        services.migration().imports.find_unimported_changes(data),
    )
    .await
    {
        Ok(Ok(Some(changes))) if changes.is_database_newer => anyhow::bail!(
            "{}, so this node would serve outdated configs. To import the database again, move {} away. To keep the \
             data of this node and ignore the database, set RNACOS_INIT_DATA=none",
            changes.description,
            from.settings.storage.dir.display()
        ),
        Ok(Ok(_)) => {}
        Ok(Err(error)) => tracing::info!(%error, "starting without a comparison with the database of Nacos"),
        Err(error) => tracing::warn!(%error, "starting without a comparison with the database of Nacos"),
    }
    Ok(())
}

/// Compares the database with this cluster until it has no unimported changes.
pub(super) async fn watch(services: Arc<Services>, data: InitialData) {
    services.cluster.wait_until_caught_up().await;
    loop {
        match services.migration().imports.find_unimported_changes(&data).await {
            Ok(Some(changes)) => services
                .cluster
                .notices
                .set_newer_database(Some(notice(&changes))),
            Ok(None) => return services.cluster.notices.set_newer_database(None),
            // The database is usually shut down after a migration.
            Err(error) => tracing::debug!(%error, "failed to compare the database of Nacos"),
        }
        sleep(CHECK_INTERVAL).await;
    }
}

fn notice(changes: &UnimportedChanges) -> Notice {
    Notice {
        message: format!(
            "{}: review them with `rnacos import mysql URL --policy overwrite --dry-run`, or set RNACOS_INIT_DATA=none \
             to ignore the database",
            changes.description
        ),
        is_problem: changes.is_database_newer,
        is_node_specific: true,
    }
}
