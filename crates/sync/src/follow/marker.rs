//! Reads and writes the marker: the remote config that names the only cluster that may sync with a registry.
//!
//! Its first line is the ID of that cluster. Another line has a counter, which the sync raises after changes. So a
//! backup of the registry has either no marker, or a lower counter than the one that this cluster has stored.

use super::error::Result;
use client::{Attributes, Client, Condition, Config, NewConfig};
use domain::follow::{SyncSide, SyncTask};
use domain::injected_bugs::{self, ServerBug};
use migration::item::MARKER_CONFIG;
use rnacos_service::base::node::ThisNode;

const COUNTER_PREFIX: &str = "counter: ";

/// The marker config of a remote registry.
#[derive(Debug)]
pub(super) struct Marker {
    config: Config,
}

impl Marker {
    /// Returns `None` if there is no marker, or if it names no cluster.
    pub(super) async fn read(client: &mut Client) -> Result<Option<Marker>> {
        let marker = client
            .get_config(MARKER_CONFIG)
            .await?
            .map(|config| Marker { config });
        Ok(marker.filter(|marker| !marker.cluster_id().is_empty()))
    }

    fn cluster_id(&self) -> &str {
        self.config.content.lines().next().unwrap_or_default().trim()
    }

    /// The counter; 0 if the marker has no valid one.
    fn counter(&self) -> u64 {
        let mut lines = self.config.content.lines();
        let number = lines.find_map(|line| line.strip_prefix(COUNTER_PREFIX));
        number
            .and_then(|number| number.trim().parse().ok())
            .unwrap_or_default()
    }

    /// Whether the marker stems from a backup. Read `expected_counter` before the marker, because both are raised
    /// concurrently.
    pub(super) fn is_older_than(&self, expected_counter: u64) -> bool {
        self.counter() < expected_counter && !injected_bugs::is_enabled(ServerBug::MarkerCounterIgnored)
    }

    /// Raises the counter to at least `minimum`, and returns it. The write is conditional, so that it does not hide a
    /// restore or a takeover, and does not lower the counter if it arrives late.
    pub(super) async fn raise_counter(&self, client: &mut Client, minimum: u64) -> Result<u64> {
        let counter = self.counter().saturating_add(1).max(minimum);
        let condition = Condition::Replaces(Some(&self.config));
        write_marker(client, self.cluster_id(), counter, condition).await?;
        Ok(counter)
    }
}

/// The cluster that the marker config names.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum MarkerOwner {
    ThisCluster,
    /// The cluster from whose backup this one was restored. It may still be running.
    FormerCluster,
    OtherCluster(String),
    /// The marker is missing, as after a restore of the remote registry.
    Missing,
    /// The marker names this cluster, but stems from a backup that was taken during the sync.
    Outdated,
}

impl MarkerOwner {
    pub(super) async fn read(
        client: &mut Client,
        node: &ThisNode,
        expected_counter: u64,
    ) -> Result<MarkerOwner> {
        let marker = Marker::read(client).await?;
        Ok(MarkerOwner::of(marker.as_ref(), node, expected_counter))
    }

    pub(super) fn of(marker: Option<&Marker>, node: &ThisNode, expected_counter: u64) -> MarkerOwner {
        let Some(marker) = marker else {
            return MarkerOwner::Missing;
        };
        match marker.cluster_id() {
            id if id == node.cluster_id() && marker.is_older_than(expected_counter) => MarkerOwner::Outdated,
            id if id == node.cluster_id() => MarkerOwner::ThisCluster,
            id if node.cluster.former_id.as_deref() == Some(id) => MarkerOwner::FormerCluster,
            id => MarkerOwner::OtherCluster(id.to_owned()),
        }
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
            MarkerOwner::Outdated => "the config rnacos.follow is outdated, so the remote registry \
                was probably restored from a backup"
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
    let marker = Marker::read(client).await?;
    Ok(marker.map(|marker| marker.cluster_id().to_owned()))
}

/// Writes the marker config that claims the remote registry for the cluster `id`.
pub(super) async fn acquire_sync_ownership(client: &mut Client, id: &str, counter: u64) -> Result<()> {
    write_marker(client, id, counter, Condition::Any).await
}

async fn write_marker(client: &mut Client, id: &str, counter: u64, condition: Condition<'_>) -> Result<()> {
    let content = format!(
        "{id}\nThe rnacos cluster with this id follows this registry. `rnacos follow finish` removes this config.\n\
         {COUNTER_PREFIX}{counter}\n"
    );
    let attributes = Attributes {
        kind: "text".to_owned(),
        ..Attributes::default()
    };
    let marker = NewConfig {
        content: &content,
        attributes: &attributes,
        replaced: None,
        message: "",
        condition,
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
