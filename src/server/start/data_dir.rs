//! Initializes the data directory as part of a cluster at startup, and opens it.

use std::sync::Arc;
use std::time::Duration;

use raft::{Incarnation, NodeId};
use storage::{DataDir, InitStage, Marker, OpenedStorage, VerificationReport};

use super::lost_data;
use crate::http::StartupState;
use crate::server::membership::bootstrap::{self, BootstrapDecision, BootstrapListener};
use crate::server::membership::formation::{self, BOOTSTRAP_PEER_WAIT, ClusterInitPlan};
use crate::server::run_blocking;
use crate::server::tasks::quarantine;
use domain::state::{Reader, State};
use engine::clock;
use engine::cluster::ClusterToken;
use engine::listener::Listener;
use settings::{Exposure, Settings};

/// Timeout for the lock on the data directory to be released after the server has stopped. This usually takes
/// milliseconds.
const LOCK_RELEASE_TIMEOUT: Duration = Duration::from_secs(10);

const CHECKING_STATUS: &str = "this node has an empty data directory and is checking for an existing cluster before it \
                               bootstraps a new one";

async fn lock_directory(settings: &Settings) -> anyhow::Result<DataDir> {
    if let Some(refusal) = &settings.cluster.start_refusal {
        anyhow::bail!("{refusal}");
    }
    let dir = settings.storage.dir.clone();
    Ok(run_blocking(move || DataDir::open(dir)).await??)
}

/// Initializes the data directory by bootstrapping or joining a cluster. Also returns the gRPC listener, which a
/// bootstrapping node uses to detect an existing cluster.
pub(crate) async fn bootstrap_or_join(
    settings: &Settings,
    token: &ClusterToken,
    mut grpc: Listener,
    feature_level: u32,
    startup: &StartupState,
) -> anyhow::Result<(DataDir, Listener)> {
    let mut directory = lock_directory(settings).await?;
    let dir = &mut directory;
    let cluster = &settings.cluster;
    let plan = formation::plan_cluster_init(dir, cluster)?;
    formation::check_platform(plan)?;
    if plan != ClusterInitPlan::Open {
        super::exposure::check_new_member(settings)?;
        formation::warn_if_ipv6_unreachable(settings).await;
    }
    let joining_node = |incarnation, is_resumed, member_address| formation::JoiningNode {
        incarnation,
        is_resumed,
        member_address,
        feature_level,
    };
    let bootstrap = |dir: &mut DataDir, incarnation, cluster_id, is_resumed| {
        lost_data::check_no_backups(&settings.storage)?;
        if let Some(refusal) = settings.missing_choice_refusal() {
            anyhow::bail!(refusal);
        }
        let prepare = || {
            Marker::Local.set(&settings.storage.dir, settings.access.exposure == Exposure::Local)?;
            Ok(super::initial_data::mark_pending(&settings.storage)?)
        };
        formation::bootstrap_cluster(dir, cluster, incarnation, cluster_id, is_resumed, prepare)
    };
    match plan {
        ClusterInitPlan::Open => {}
        ClusterInitPlan::Bootstrap {
            incarnation,
            cluster_id,
            is_resumed,
        } => {
            if token.is_set() {
                startup.set_status(CHECKING_STATUS);
                grpc =
                    listen_before_bootstrap(dir, incarnation, settings, token, grpc, feature_level).await?;
            }
            bootstrap(dir, incarnation, cluster_id, is_resumed)?;
        }
        ClusterInitPlan::Join {
            incarnation,
            is_resumed,
        } => {
            let joining = joining_node(incarnation, is_resumed, None);
            formation::join(dir, settings, token, joining, startup).await?;
        }
        ClusterInitPlan::Discover {
            incarnation,
            is_resumed,
        } => {
            let anteroom = BootstrapListener::open(settings, token, grpc, feature_level).await;
            let gathered =
                bootstrap::decide_bootstrap(settings, token, &anteroom, !is_resumed, startup).await;
            grpc = anteroom.close().await?;
            match gathered? {
                BootstrapDecision::Founder => {
                    let cluster_id = formation::new_cluster_id();
                    bootstrap(dir, incarnation, cluster_id, false)?;
                }
                BootstrapDecision::Member(address, cluster_id) => {
                    let joining = joining_node(incarnation, is_resumed, Some((address, cluster_id)));
                    join_winner(dir, settings, token, joining, startup).await?;
                }
            }
        }
    }
    Ok((directory, grpc))
}

/// Joins the selected cluster. That one may be abandoned and admit nobody, so the node switches if another becomes ready.
async fn join_winner(
    dir: &mut DataDir,
    settings: &Settings,
    token: &ClusterToken,
    mut joining: formation::JoiningNode,
    startup: &StartupState,
) -> anyhow::Result<()> {
    loop {
        let selected = joining.member_address.as_ref().map(|(_, cluster)| *cluster);
        let winner = tokio::select! {
            biased;
            joined = formation::join(dir, settings, token, joining.clone(), startup) => return joined,
            winner = bootstrap::wait_for_other_winner(selected.unwrap_or_default(), &settings.cluster, token) => winner,
        };
        joining.member_address = Some(winner);
        joining.is_resumed = true;
    }
}

/// Listens for members of an existing cluster that list this node, and for joining nodes that have backups. In both
/// cases it must not bootstrap a new cluster. Their requests are rejected.
async fn listen_before_bootstrap(
    dir: &mut DataDir,
    incarnation: Incarnation,
    settings: &Settings,
    token: &ClusterToken,
    grpc: Listener,
    feature_level: u32,
) -> anyhow::Result<Listener> {
    let anteroom = BootstrapListener::open(settings, token, grpc, feature_level).await;
    tracing::info!(
        seconds = BOOTSTRAP_PEER_WAIT.as_secs(),
        "the data directory is empty; checking whether this node is a member of an existing cluster before \
         bootstrapping a new one"
    );
    let mut conflicts = anteroom.peers.watch_bootstrap_conflicts();
    let listed = tokio::time::timeout(BOOTSTRAP_PEER_WAIT, conflicts.wait_for(Option::is_some)).await;
    let conflict = listed
        .ok()
        .and_then(Result::ok)
        .and_then(|conflict| conflict.clone());
    let with_backups = anteroom.peers.joiners_with_backups();
    let grpc = anteroom.close().await;

    let node = settings.cluster.node_id;
    if let Some(conflict) = conflict {
        // The calls end when the operator removes this member. From now on, the directory can only join a cluster.
        if dir.stage()? == InitStage::Empty {
            dir.begin_init(NodeId(node), incarnation, None)?;
        }
        anyhow::bail!(formation::conflict_message(&conflict, node));
    }
    lost_data::check_no_backups(&settings.storage)?;
    anyhow::ensure!(
        with_backups.is_empty(),
        lost_data::describe_backups_of_peers(&with_backups)
    );
    grpc
}

/// Opens the data directory and loads its state. A member of a multi-node cluster rebuilds a state that is
/// too corrupt to be loaded.
pub(crate) async fn load(
    dir: DataDir,
    settings: &Settings,
    level: u32,
) -> anyhow::Result<(OpenedStorage, State, Arc<Reader>)> {
    let mut opened = open(dir, settings, false).await?;
    let mut is_replaced = false;
    loop {
        let tables = opened.tables.clone();
        let verifier = opened.tables.verifier().clone();
        let error = match run_blocking(move || State::open_with_max_level(tables, level)).await? {
            Ok((state, reader)) => return Ok((opened, state, reader)),
            Err(domain::state::OpenError::Storage(error)) if !error.is_os_error() && !is_replaced => error,
            Err(error) => return Err(error.into()),
        };
        let VerificationReport { state: damage, .. } = run_blocking(move || verifier.verify_now()).await?;
        anyhow::ensure!(!damage.is_empty(), error);
        drop(opened);
        opened = open(reacquire_lock(settings).await?, settings, true).await?;
        is_replaced = true;
    }
}

/// Locks the data directory of a server that this process has just stopped.
pub(crate) async fn reacquire_lock(settings: &Settings) -> anyhow::Result<DataDir> {
    let deadline = clock::now() + LOCK_RELEASE_TIMEOUT;
    loop {
        let dir = settings.storage.dir.clone();
        match run_blocking(move || DataDir::open(dir)).await? {
            // Retry: the last task that uses the data directory is about to release the lock.
            Err(storage::OpenError::Locked { .. }) if clock::now() < deadline => {}
            taken => return Ok(taken?),
        }
    }
}

/// Opens the data directory and logs what it contains. See [`storage::Options::repairs_state`].
pub(crate) async fn open(
    directory: DataDir,
    settings: &Settings,
    repairs_state: bool,
) -> anyhow::Result<OpenedStorage> {
    let options = storage::Options {
        node_id: Some(NodeId(settings.cluster.node_id)),
        reserve_bytes: settings.storage.disk_reserve_bytes,
        repairs_state,
        layout: domain::state::STATE_REPAIR_LAYOUT,
        ..storage::Options::default()
    };
    let opened = run_blocking(move || directory.start(options)).await??;
    for finding in &opened.findings {
        tracing::warn!("{finding}");
    }
    let dir = settings.storage.dir.clone();
    let kept = run_blocking(move || quarantine::quarantine_size_bytes(&dir)).await?;
    if kept >= quarantine::WARNING_THRESHOLD_BYTES {
        tracing::warn!("{}", quarantine::warning_message(kept));
    }
    if let Some(since) = opened.recovered.suspicion {
        tracing::error!(
            since_boot = since.0,
            "this node may have lost acknowledged writes; it does not count towards a quorum until a leader confirms \
             that it has caught up"
        );
    }
    Ok(opened)
}
