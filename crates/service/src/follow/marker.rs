//! Reads and writes the marker: the remote config that names the only cluster that may sync with a registry.

use super::error::Result;
use crate::base::node::ThisNode;
use client::{Attributes, Client, Condition, NewConfig};
use domain::follow::{SyncSide, SyncTask};
use migration::item::MARKER_CONFIG;

/// The cluster that the marker config names.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum MarkerOwner {
    ThisCluster,
    /// The cluster from whose backup this one was restored. It may still be running.
    FormerCluster,
    OtherCluster(String),
    /// The marker is missing, as after a restore of the remote registry.
    Missing,
}

impl MarkerOwner {
    pub(super) async fn read(client: &mut Client, node: &ThisNode) -> Result<MarkerOwner> {
        Ok(match sync_owner_cluster(client).await? {
            None => MarkerOwner::Missing,
            Some(id) if id == node.cluster_id() => MarkerOwner::ThisCluster,
            Some(id) if node.cluster.former_id.as_ref() == Some(&id) => MarkerOwner::FormerCluster,
            Some(id) => MarkerOwner::OtherCluster(id),
        })
    }

    /// The message that explains why the sync is halted, and how to take over; `None` if the marker names this cluster.
    pub(super) fn halt_reason(&self, task: &SyncTask) -> Option<String> {
        let cause = match self {
            MarkerOwner::ThisCluster => return None,
            MarkerOwner::FormerCluster => {
                "this cluster was restored, and the sync still belongs to the original cluster".to_owned()
            }
            MarkerOwner::OtherCluster(id) => format!("cluster {id} has taken over the sync"),
            MarkerOwner::Missing => "the config rnacos.follow is missing, so the remote registry \
                may have been restored from a backup"
                .to_owned(),
        };
        Some(format!(
            "{cause}; to sync from this cluster, run `{}`",
            takeover_command(task)
        ))
    }
}

/// Builds the `--take-over` command line. It repeats the current options, because a takeover replaces them.
fn takeover_command(task: &SyncTask) -> String {
    let mut command = format!("rnacos follow nacos {} --take-over", task.redacted_url());
    if !task.user.is_empty() {
        command.push_str(&format!(" --remote-user {}", task.user));
    }
    if !task.namespaces.is_empty() {
        let ids = Vec::from_iter(task.namespaces.iter().map(ToString::to_string));
        command.push_str(&format!(" --namespaces {}", ids.join(",")));
    }
    if task.conflict_winner == SyncSide::Local {
        command.push_str(" --configs ours");
    }
    if task.decrypts {
        command.push_str(" --decrypt");
    }
    command
}

/// ID of the cluster that has claimed the remote registry for syncing, if any.
pub(super) async fn sync_owner_cluster(client: &mut Client) -> Result<Option<String>> {
    let marker = client.get_config(MARKER_CONFIG).await?;
    let first_line = marker.and_then(|marker| marker.content.lines().next().map(|id| id.trim().to_owned()));
    Ok(first_line.filter(|id| !id.is_empty()))
}

/// Writes the marker config that claims the remote registry for the cluster `id`.
pub(super) async fn acquire_sync_ownership(client: &mut Client, id: &str) -> Result<()> {
    let content = format!(
        "{id}\nThe rnacos cluster with this id follows this registry. `rnacos follow finish` removes this config.\n"
    );
    let attributes = Attributes {
        kind: "text".to_owned(),
        ..Attributes::default()
    };
    let marker = NewConfig {
        content: &content,
        attributes: &attributes,
        message: "",
        condition: Condition::Any,
    };
    Ok(client.publish(MARKER_CONFIG, marker).await?)
}

/// Deletes this cluster's marker config from the remote registry, so that another cluster may sync with it.
pub(super) async fn release_sync_ownership(client: &mut Client, id: &str) -> Result<()> {
    if sync_owner_cluster(client).await?.as_deref() == Some(id) {
        client.delete_config(MARKER_CONFIG).await?;
    }
    Ok(())
}
