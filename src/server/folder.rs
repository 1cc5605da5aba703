//! The data folder at the start: it becomes part of a cluster, and is opened.

use raft::NodeId;
use storage::{Folder, Opened};

use super::formation::{self, FOUNDER_LISTENS, FormationPlan};
use super::gathering::{self, Anteroom, Gathered};
use super::{aside, blocking};
use engine::cluster::ClusterToken;
use engine::listener::Listener;
use engine::settings::Settings;

/// Initialises the data folder as part of a cluster. Returns the listener, which a founding node uses in the meantime.
pub(super) async fn form(
    settings: &Settings,
    token: &ClusterToken,
    mut grpc: Listener,
    feature_level: u32,
) -> anyhow::Result<(Folder, Listener)> {
    let dir = settings.storage.dir.clone();
    let mut folder = blocking(move || Folder::open(dir)).await??;
    match formation::plan(&folder, &settings.cluster)? {
        FormationPlan::Open => {}
        FormationPlan::Found {
            incarnation,
            cluster_id,
            begun,
        } => {
            if token.is_set() {
                grpc = listen_as_founder(settings, token, grpc, feature_level).await?;
            }
            formation::found(&mut folder, &settings.cluster, incarnation, cluster_id, begun)?;
        }
        FormationPlan::Join { incarnation, begun } => {
            let joining = formation::Joining {
                incarnation,
                begun,
                through: None,
                feature_level,
            };
            formation::join(&mut folder, &settings.cluster, token, joining).await?;
        }
        FormationPlan::Gather { incarnation, begun } => {
            let anteroom = Anteroom::open(&settings.cluster, token, grpc, feature_level);
            let gathered = gathering::gather(&settings.cluster, token, &anteroom.peers, !begun).await;
            grpc = anteroom.close().await?;
            let cluster = &settings.cluster;
            match gathered? {
                Gathered::Founder => {
                    formation::found(&mut folder, cluster, incarnation, formation::new_cluster(), false)?;
                }
                Gathered::Member(address) => {
                    let joining = formation::Joining {
                        incarnation,
                        begun,
                        through: Some(address),
                        feature_level,
                    };
                    formation::join(&mut folder, cluster, token, joining).await?;
                }
            }
        }
    }
    Ok((folder, grpc))
}

/// Listens for members of an existing cluster that list this node. It must not found a new cluster in that case. Their
/// requests are refused.
async fn listen_as_founder(
    settings: &Settings,
    token: &ClusterToken,
    grpc: Listener,
    feature_level: u32,
) -> anyhow::Result<Listener> {
    let anteroom = Anteroom::open(&settings.cluster, token, grpc, feature_level);
    tracing::info!(
        seconds = FOUNDER_LISTENS.as_secs(),
        "empty folder: listening for a cluster that counts this node as a member before founding one"
    );
    let mut conflicts = anteroom.peers.conflicts();
    let listed = tokio::time::timeout(FOUNDER_LISTENS, conflicts.wait_for(Option::is_some)).await;
    let conflict = listed
        .ok()
        .and_then(Result::ok)
        .and_then(|conflict| conflict.clone());
    let grpc = anteroom.close().await?;
    match conflict {
        Some(conflict) => anyhow::bail!(formation::conflict_sentence(&conflict, settings.cluster.node_id)),
        None => Ok(grpc),
    }
}

/// Opens the folder, and logs what was found in it.
pub(super) async fn open(folder: Folder, settings: &Settings) -> anyhow::Result<Opened> {
    let options = storage::Options {
        node_id: Some(NodeId(settings.cluster.node_id)),
        reserve_bytes: settings.storage.disk_reserve_bytes,
        ..storage::Options::default()
    };
    let opened = blocking(move || folder.start(options)).await??;
    for finding in &opened.findings {
        tracing::warn!("{finding}");
    }
    let dir = settings.storage.dir.clone();
    let kept = blocking(move || aside::bytes(&dir)).await?;
    if kept >= aside::WARN_FROM_BYTES {
        tracing::warn!("{}", aside::sentence(kept));
    }
    if let Some(since) = opened.recovered.suspicion {
        tracing::error!(
            since_boot = since.0,
            "this node may have lost what it acknowledged: it counts for nothing until a leader has seen it catch up"
        );
    }
    Ok(opened)
}
