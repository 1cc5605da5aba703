//! Reads the cluster state in the data directory of a starting node, before the node has contacted a peer.

use std::path::PathBuf;
use std::sync::Arc;

use raft::{EntryKind, Index};
use storage::{LogReader, Marker, OpenedStorage};

use crate::server::run_blocking;
use crate::service::base::readiness::OwnState;
use crate::service::cluster::Cluster;
use domain::access::DirectoryEdit;
use domain::state::{Command, Envelope, Reader};
use settings::Settings;

/// Maximum size of the log entries that are in memory at a time while the log is searched.
const BATCH_BYTES_MAX: usize = 4 << 20;

/// Describes the state in the data directory. `None` if the node has not loaded the cluster's state since it joined, or
/// since it discarded a corrupt one.
pub(crate) async fn find_own_state(
    opened: &OpenedStorage,
    reader: &Reader,
    settings: &Settings,
) -> anyhow::Result<Option<OwnState>> {
    let dir = settings.storage.dir.clone();
    let log = opened.reader.clone();
    let committed = opened.recovered.hard_state.commit;
    let applied = opened.recovered.applied;
    let last = opened.recovered.last.index;
    let is_on_in_tables = reader.access_directory().requires_authentication();
    run_blocking(move || {
        if committed == Index(0) {
            Marker::Loading.set(&dir, true)?;
        }
        if Marker::Loading.exists(&dir)? {
            return Ok(None);
        }
        let is_switched_on = last_switch_change(&log, applied, last)?.unwrap_or(is_on_in_tables);
        Ok(Some(OwnState {
            committed,
            is_switched_on,
        }))
    })
    .await?
}

/// The last change of the authentication switch after `applied`. After a crash, the tables are behind the log.
fn last_switch_change(log: &LogReader, applied: Index, last: Index) -> anyhow::Result<Option<bool>> {
    let mut position = applied;
    let mut found = None;
    while position < last {
        for entry in log.entries(position.next()..last.next(), BATCH_BYTES_MAX)? {
            position = entry.index();
            if entry.kind == EntryKind::Command
                && let Ok(Command::Access(edit)) =
                    Envelope::decode(&entry.payload).and_then(|envelope| envelope.command)
                && let DirectoryEdit::RequireLogins(is_required) = *edit
            {
                found = Some(is_required);
            }
        }
    }
    Ok(found)
}

/// Catches up with the leader, and then records that the data directory has the cluster's state.
pub(super) async fn catch_up(cluster: Arc<Cluster>, dir: PathBuf) {
    cluster.catch_up_after_start().await;
    let cleared = run_blocking(move || Marker::Loading.set(&dir, false)).await;
    if let Err(error) = cleared.and_then(|cleared| Ok(cleared?)) {
        tracing::warn!(%error, "after its next start, this node will serve no clients until it has found a leader");
    }
}
